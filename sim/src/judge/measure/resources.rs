//! How busy each machine was during the load: outside faults, and during each fault with the recovery from it.

use std::collections::BTreeMap;

use tribunal_results::artifact::{MachineUse, Resources};
use tribunal_results::resources::{Resource, of_busiest_broker};
use tribunal_scenario::Plan;
use tribunal_scenario::expr::{Value, Window};

use super::Span;
use crate::evidence::usage::Readings;

/// `felt` has each firing of a fault, with its name.
pub(super) fn measure(plan: &Plan, readings: &Readings, load: Span, felt: &[(&str, Span)]) -> Resources {
    let end = load.end.min(load.start.after(plan.run.duration));
    let load = Span { start: load.start.after(plan.run.warm_up).min(end), end };
    let mut of_faults: BTreeMap<&str, Vec<Span>> = BTreeMap::new();
    for (fault, span) in felt {
        of_faults.entry(fault).or_default().push(*span);
    }
    let all = joined(load, felt.iter().map(|(_, span)| *span).collect());
    let starts = std::iter::once(load.start).chain(all.iter().map(|span| span.end));
    let calm = starts
        .zip(all.iter().map(|span| span.start).chain([load.end]))
        .map(|(start, end)| Span { start, end });
    let faults = of_faults
        .into_iter()
        .map(|(fault, spans)| (fault.to_owned(), machines(plan, readings, &joined(load, spans))));
    let unsorted = Resources {
        outside_faults: machines(plan, readings, &calm.collect::<Vec<_>>()),
        faults: faults.filter(|(_, machines)| !machines.is_empty()).collect(),
        shared_processor: plan.cluster.cpu.is_shared,
    };
    let mut resources = Resources::default();
    resources.add(&unsorted);
    resources
}

/// The parts of these spans that are within the load, ascending and without overlaps.
fn joined(load: Span, mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    let mut covered = load.start;
    let clipped = spans.into_iter().filter_map(|span| {
        let span = Span { start: span.start.max(covered), end: span.end.min(load.end) };
        covered = covered.max(span.end);
        (span.start < span.end).then_some(span)
    });
    clipped.collect()
}

fn machines(plan: &Plan, readings: &Readings, spans: &[Span]) -> Vec<MachineUse> {
    let spans: Vec<_> =
        spans.iter().filter(|span| span.start < span.end).map(|span| (span.start, span.end)).collect();
    if spans.is_empty() {
        return Vec::new();
    }
    let site = match plan.sites.name() {
        "" => String::new(),
        site => format!(" in {site}"),
    };
    let brokers = readings.brokers.iter().map(|(id, machine)| MachineUse {
        name: format!("broker {id}{site}"),
        ..readings.within(machine, &spans)
    });
    let clients = plan.clients().filter(|_| !readings.clients.is_empty()).filter_map(|client| {
        let hosts = client.hosts().into_iter().filter_map(|host| readings.clients.get(&host));
        let busiest =
            hosts.map(|machine| readings.within(machine, &spans)).max_by_key(|it| it.processor_ns)?;
        Some(MachineUse {
            name: format!("{} {}{site}", client.kind(), client.name()),
            is_client: true,
            ..busiest
        })
    });
    brokers.chain(clients).collect()
}

/// The use of a resource of the busiest broker. Without a window, it is that of the period in which it was highest.
pub(super) fn value(resources: &Resources, resource: Resource, window: Option<&Window>) -> Option<Value> {
    let meant = resources.periods().filter(|(fault, _)| match window {
        Some(Window::OutsideFaults) => fault.is_none(),
        Some(Window::During(name)) => *fault == Some(name.as_str()),
        _ => true,
    });
    meant.filter_map(|(_, machines)| of_busiest_broker(machines, resource)).max().map(Value::Share)
}
