//! `[cluster.cpu]`, and the bandwidth of networks and disks.

use std::time::Duration;

use crate::diagnostic::{Sink, TextProblem};
use crate::limits::{BANDWIDTH_MIN, CORES_MAX, CPU_COST_MAX, PAUSE_GAP_MIN, PAUSE_MAX};
use crate::profile::CpuModel;
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::units::{DurationRange, show};
use crate::{Plan, codes, units};

pub(super) const CPU: &TableKeys = &TableKeys::new(
    "cpu",
    "`[cluster.cpu]`",
    &[
        Key::new("cores", Type::Integer(1, CORES_MAX), "Number of cores of each broker and controller")
            .default("1")
            .note("The requests of one connection use one core at a time."),
        Key::new(
            "shared",
            Type::Boolean,
            "Whether brokers, controllers and clients share these cores, as on one machine",
        )
        .default("false"),
        Key::new(
            "per-request",
            Type::DURATION,
            "Processor time for each request or response that a broker receives",
        )
        .otherwise("from the profile"),
        Key::new("per-kib", Type::DURATION, "Processor time for each KiB of it: \"500ns\"")
            .otherwise("from the profile"),
        Key::new(
            "pause",
            Type::Distribution,
            "Length of a broker's recurring pauses, as for garbage collection",
        )
        .otherwise("no pauses")
        .note("For a long pause, use the fault `pause`."),
        Key::new("pause-every", Type::Text("duration or range"), "Time from the end of a pause to the next")
            .otherwise("`\"1s..3s\"`"),
    ],
);

const GAP_DEFAULT: DurationRange = DurationRange { min: Duration::from_secs(1), max: Duration::from_secs(3) };

/// The processor of the profile, with what `[cluster.cpu]` changes.
pub(super) fn cpu(sink: &mut Sink<'_>, cluster: &Section<'_>, profile: CpuModel) -> CpuModel {
    let Some((head, table)) =
        cluster.table(sink, "cpu").and_then(|entry| Some((entry.key_span, entry.node.table()?)))
    else {
        return profile;
    };
    let section = Section { path: "cluster.cpu", table, head };
    section.check_keys(sink, CPU);
    let [per_request, per_kib] = ["per-request", "per-kib"].map(|key| {
        let time = section.quantity(sink, key, "a duration", ["ns", "us"], units::duration)?;
        require(sink, &section, key, time <= CPU_COST_MAX, &format!("at most {}", show(CPU_COST_MAX)))?;
        u64::try_from(time.as_nanos()).ok()
    });
    let pause = section.distribution(sink, "pause").filter(|pause| {
        require(sink, &section, "pause", pause.max() <= PAUSE_MAX, &format!("at most {}", show(PAUSE_MAX)))
            .is_some()
    });
    let gap = section.duration_range(sink, "pause-every").filter(|gap| {
        require(
            sink,
            &section,
            "pause-every",
            gap.min >= PAUSE_GAP_MIN,
            &format!("at least {}", show(PAUSE_GAP_MIN)),
        )
        .is_some()
    });
    if gap.is_some() && section.entry("pause").is_none() {
        section.missing(sink, "pause", "pause = \"5ms..20ms\"");
    }
    let cores = section.integer(sink, "cores", 1, CORES_MAX).and_then(|cores| u16::try_from(cores).ok());
    CpuModel {
        nanos_per_request: per_request.unwrap_or(profile.nanos_per_request),
        nanos_per_kib: per_kib.unwrap_or(profile.nanos_per_kib),
        cores: cores.unwrap_or(profile.cores),
        is_shared: section.boolean(sink, "shared").unwrap_or(profile.is_shared),
        pauses: pause.map(|pause| (pause, gap.unwrap_or(GAP_DEFAULT))),
    }
}

/// The key `bandwidth` of a table, in bytes per second.
pub(super) fn bandwidth(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<u64> {
    let rate =
        section.quantity(sink, "bandwidth", "a rate in bytes", ["MB/s", "GB/s"], units::bytes_per_second)?;
    require(
        sink,
        section,
        "bandwidth",
        rate >= BANDWIDTH_MIN,
        &format!("at least {}kB/s", BANDWIDTH_MIN / 1000),
    )?;
    Some(rate)
}

/// `data-per-broker` is shared among the topics without `data`, so there has to be one.
pub(super) fn check_data(sink: &mut Sink<'_>, top: &Section<'_>, plan: &Plan) {
    if let Some(entry) = top.entry("cluster")
        && let Some(table) = entry.node.table()
        && plan.cluster.data_per_broker.is_some()
    {
        let section = Section { path: "cluster", table, head: entry.key_span };
        let is_shared = plan.topics.iter().any(|topic| topic.data.is_none());
        require(sink, &section, "data-per-broker", is_shared, "left out, because every topic has `data`");
    }
}

fn require(sink: &mut Sink<'_>, section: &Section<'_>, key: &str, holds: bool, expected: &str) -> Option<()> {
    if !holds {
        let message = format!("`{}` must be {expected}", section.path_of(key));
        sink.push(
            section.node(key)?.span,
            TextProblem::new(codes::BAD_RANGE, 0..0, message).label(format!("expected {expected}")),
        );
    }
    holds.then_some(())
}
