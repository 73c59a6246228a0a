//! The simulated twin of a real run: the same load on the observed brokers, with the faults at their real times.

use std::time::Duration;

use toml::{Table, Value};
use tribunal_engine::record::Compression;
use tribunal_results::format;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::plan::{FaultPlan, Injection, Network, ProducerPlan, Trigger};
use tribunal_scenario::units::DurationRange;
use tribunal_scenario::{Plan, Scenario};

use super::RealRun;
use crate::topics::MIN_INSYNC;
use crate::value::HEAD_BYTES;

/// The keys of `[cluster]` that describe hardware. They stay, and the observed cluster replaces the others.
pub(super) const HARDWARE: [&str; 7] =
    ["profile", "latency", "latency-between-racks", "client-latency", "bandwidth", "cpu", "disk"];

/// How much all runs of a twin simulate together.
#[derive(Clone, Copy)]
pub(super) struct Size {
    pub(super) records: f64,
    pub(super) bytes: f64,
    pub(super) seeds: u64,
}

/// Clients take some round trips to start, and a real run has a warm-up for that. A simulated load lasts at least so many.
pub(super) const ROUND_TRIPS_MIN: u32 = 100;
const DURATION_MIN: Duration = Duration::from_millis(200);

/// The scenario of a real run on the observed `cluster`, with these figures of `hardware` over its own.
pub(super) fn scenario(
    written: &Scenario,
    run: &RealRun,
    cluster: &Table,
    hardware: &Table,
) -> Result<Scenario, String> {
    let mut draft = Draft::of(written, run.variant, &written.name);
    let mut table = draft.get(&["cluster"]).and_then(Value::as_table).cloned().unwrap_or_default();
    table.retain(|key, _| HARDWARE.contains(&key));
    table.extend(hardware.clone().into_iter().filter(|(key, _)| HARDWARE.contains(&key.as_str())));
    table.extend(cluster.clone());
    let racks = cluster.get("racks").and_then(Value::as_array).cloned().unwrap_or_default();
    if racks.is_empty() {
        table.remove("latency-between-racks");
    }
    draft.set(&["cluster"], table);
    for kind in ["producer", "consumer"] {
        for name in draft.keys(&[kind]).into_iter().map(str::to_owned).collect::<Vec<_>>() {
            if draft.get(&[kind, &name, "rack"]).is_some_and(|rack| !racks.contains(rack)) {
                draft.remove(&[kind, &name, "rack"]);
            }
        }
    }
    if run.plan.faults.is_empty() {
        draft.remove(&["fault"]);
    }
    let (mut scenario, _) =
        tribunal_scenario::parse(&written.file_name, &draft.to_string()).map_err(|problems| {
            format!("the scenario does not fit this cluster: {}", super::first_error(&problems))
        })?;
    let plan = &mut scenario.variants[0];
    plan.run.network = Network::Direct;
    plan.producers.iter_mut().zip(&run.plan.producers).for_each(|(table, real)| load_as(table, real));
    let inherited = plan.cluster.config.topic_defaults.min_insync_replicas;
    for ((topic, real), settings) in plan.topics.iter_mut().zip(&run.plan.topics).zip(&run.settings) {
        // The cluster can have refused or overridden what the scenario says.
        (topic.replication, topic.properties) = (real.replication, real.properties.clone());
        topic
            .properties
            .extend(settings.value(MIN_INSYNC).map(|least| (MIN_INSYNC.to_owned(), least.to_owned())));
        topic.config.min_insync_replicas =
            topic.properties.get(MIN_INSYNC).and_then(|least| least.parse().ok()).unwrap_or(inherited);
    }
    plan.faults = faults(plan, run);
    crate::set_duration(&mut scenario, run.plan.run.duration);
    Ok(scenario)
}

/// The command line can have changed rates and sizes, and real values are random unless the scenario says otherwise.
fn load_as(table: &mut ProducerPlan, real: &ProducerPlan) {
    (table.rate, table.pace) = (real.rate, real.pace.clone());
    table.value_size.min = real.value_size.min.max(HEAD_BYTES as u64);
    table.value_size.max = real.value_size.max.max(HEAD_BYTES as u64);
    table.compresses_to =
        real.compresses_to.or((table.config.compression != Compression::None).then_some(1_000_000));
}

/// One fault for each real firing.
fn faults(plan: &Plan, run: &RealRun) -> Vec<FaultPlan> {
    let fired = run.firings.iter().enumerate().map(|(number, firing)| {
        let fault = &plan.faults[firing.fault];
        let written = &fault.injections[firing.injection];
        let is_timed = written.stagger.is_none() && firing.has_ended;
        let duration =
            written.duration.map(|own| if is_timed { DurationRange::exactly(firing.lasted) } else { own });
        let is_only = run.firings.iter().filter(|other| other.fault == firing.fault).count() == 1;
        FaultPlan {
            name: if is_only { fault.name.clone() } else { format!("{} #{}", fault.name, number + 1) },
            trigger: Trigger::At(DurationRange::exactly(firing.at)),
            chance: 1.0,
            injections: vec![Injection { duration, ..written.clone() }],
            ..fault.clone()
        }
    });
    fired.collect()
}

/// Shortens the load to fit into `size`, and returns the number of seeds. With faults, it keeps its length and has fewer seeds.
pub(super) fn shorten(scenario: &mut Scenario, run: &RealRun, size: Size) -> Result<u64, String> {
    let plan = &scenario.variants[0];
    let value = plan
        .producers
        .iter()
        .map(|table| table.value_size.min.midpoint(table.value_size.max))
        .max()
        .unwrap_or(0);
    let records = size.records.min(size.bytes / value.max(1) as f64);
    let (full, rate) =
        (plan.run.duration, (run.sample.rate as f64).max(plan.peak_rate().unwrap_or(0.0)).max(1.0));
    if plan.faults.is_empty() {
        let least = DURATION_MIN.max(plan.cluster.slowest_latency().at(0.5) * 2 * ROUND_TRIPS_MIN);
        let fitting = Duration::from_secs_f64((records / rate / size.seeds as f64).min(full.as_secs_f64()));
        // Steps of a rate count from the start, so a shorter load would lack some.
        let is_steady =
            plan.producers.iter().all(|table| !matches!(table.pace, tribunal_scenario::plan::Pace::Steps(_)));
        crate::set_duration(scenario, if is_steady { fitting.max(least).min(full) } else { full });
    }
    match (records / (rate * scenario.run.duration.as_secs_f64())).round() as u64 {
        0 => Err(format!(
            "it would take more than {}. Use a lower --rate or a shorter --duration",
            format::plural(records as u64, "record")
        )),
        seeds => Ok(seeds.min(size.seeds)),
    }
}
