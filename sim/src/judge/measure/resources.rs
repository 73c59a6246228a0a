//! How busy each machine was during the load: outside faults, and during each fault with the recovery from it.

use std::collections::BTreeMap;

use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::{MachineUse, Resources};
use tribunal_results::resources::{Resource, of_busiest_broker};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::expr::{Value, Window};

use super::Span;
use crate::evidence::fault::FaultRecord;
use crate::evidence::usage::Readings;
use crate::run::RunOutcome;

/// A shorter time does not show what a disk would have to write for ever, unless it is the whole load. Before any fault, a quarter does.
const LASTING_MIN: Duration = Duration::from_secs(4);

/// `felt` has each firing of a fault, with its name.
pub(super) fn measure(plan: &Plan, run: &RunOutcome, load: Span, felt: &[(&str, Span)]) -> Resources {
    let (readings, steady) = (&run.metrics.usage, load.start.after(plan.steady_from()));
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
        lasting: lasting(plan, run, load, steady).map_or_else(Default::default, |time| {
            let [from, middle] = [1, 2].map(|thirds| time.start.after(time.length() * thirds / 3));
            [Span { start: from, end: middle }, Span { start: middle, end: time.end }].map(|part| {
                let mut all = machines(plan, readings, &[part]);
                all.retain(|machine| !machine.is_client);
                all
            })
        }),
        shared_processor: plan.cluster.cpu.is_shared,
    };
    let mut resources = Resources::default();
    resources.add(&unsorted);
    resources
}

/// The last long time at the final rates in which no fault began or ended, and none was in a disk. Replicas may catch up at its start.
fn lasting(plan: &Plan, run: &RunOutcome, load: Span, steady: Instant) -> Option<Span> {
    let least = LASTING_MIN.min(load.length());
    let start = steady.max(load.start).min(load.start.after(load.length().saturating_sub(least)));
    let edges = run.faults.iter().flat_map(|fault| [fault.began, fault.ended]).flatten();
    let mut edges: Vec<Instant> =
        edges.filter(|at| (start..load.end).contains(at)).chain([start, load.end]).collect();
    edges.sort_unstable();
    let is_in_a_disk = |fault: &&FaultRecord| {
        fault.planned(plan).is_some_and(|(_, injection)| matches!(injection.action, Action::Disk(_)))
    };
    let first_fault = run.faults.iter().filter_map(|fault| fault.began).min();
    edges.array_windows().map(|&[start, end]| Span { start, end }).rfind(|time| {
        let middle = time.start.after(time.length() / 2);
        let is_long = time.length() >= least || Some(time.end) == first_fault && time.length() >= least / 4;
        is_long && !run.faults.iter().filter(is_in_a_disk).any(|fault| fault.is_active(middle))
    })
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
