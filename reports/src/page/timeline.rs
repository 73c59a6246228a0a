//! The block of panels over one time axis: faults, brokers, ISR, results, latency, groups, lag.

use maud::{Html, html};
use tribunal_results::artifact::{BrokerState, Exhibit, IsrTrack, LagTrack, ReplicaRole, Variant};
use tribunal_results::format;

use super::parts::{self, Figure, numbers, words};
use super::{groups, metrics};
use crate::chart::{self, Run};

/// ISR panels on one page: the partitions that changed most come first in the artifact.
const ISR_PANELS_MAX: usize = 8;
/// A drawing with more lanes of brokers is closed: it fills the screen, and the panels below it say what came of them.
const BROKER_LANES_OPEN_MAX: usize = 12;
/// Panels of consumer groups on one page.
const GROUP_PANELS_MAX: usize = 4;
/// Lag panels on one page.
const LAG_PANELS_MAX: usize = 4;

/// The block of the run that is shown open.
pub(super) fn section(index: usize, variant: &Variant, exhibit: &Exhibit) -> Html {
    html! {
        section aria-labelledby="timeline" {
            h2 id="timeline" { "Timeline: " (parts::run_name(variant, exhibit)) }
            p.muted {
                "All panels share one time axis. Faults are tinted bands or, if there are many, a strip at the top of each panel; "
                "the numbers refer to the key events."
            }
            (body(index, exhibit, true))
        }
    }
}

/// The panels. One in which nothing happens is left out.
pub(super) fn body(index: usize, exhibit: &Exhibit, with_metrics: bool) -> Html {
    let run = Run::new(index, exhibit);
    html! {
        div.timeline id=(format!("timeline-{index}")) data-run=(index) tabindex="0" role="group"
            aria-label=(format!("Panels over time, seed {}", exhibit.seed)) {
            p.readout aria-live="off" {}
            (faults(run, exhibit))
            @if exhibit.impact.longest_stop() > 0 { (stops(run, exhibit)) }
            (super::sites::panels(run, exhibit))
            (super::connectors::panels(run, exhibit))
            @if brokers_change(exhibit) { (brokers(run, exhibit)) }
            (partitions(run, exhibit))
            @if !exhibit.outcomes.is_empty() { (outcomes(run, exhibit)) }
            @if let Some(drawing) = chart::latency(run) { (latency(exhibit, drawing)) }
            (owners(run, exhibit))
            (lags(run, exhibit))
            @if with_metrics { (super::resources::panels(run, exhibit)) (metrics::panels(run, exhibit)) }
        }
    }
}

fn stops(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let account = &exhibit.impact;
    let says = format!(
        "{} of {} stopped. The longest stop of a partition or a client was {}.",
        format::count(account.cluster.stopped),
        format::plural(account.cluster.partitions, "partition"),
        format::duration(account.longest_stop())
    );
    Figure {
        title: "Stops",
        shows: "Which partitions accepted no writes, and which clients got no further.",
        says: &says,
        reading: "A lane is a partition, a topic or a client. In a large cluster several share one, as in t0 +3. The darker it \
                  is, the more of its partitions or clients are stopped. Stops under a second are left out.",
        drawing: chart::stops(run, &says),
        table: None,
    }
    .panel()
}

/// The owners of the partitions of the first group, and those of the others on demand.
fn owners(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let mut panels = exhibit
        .groups
        .iter()
        .take(GROUP_PANELS_MAX)
        .enumerate()
        .map(|(number, track)| groups::panel(run, number, track));
    html! {
        @if let Some(first) = panels.next() { (first) }
        @if panels.len() > 0 {
            details.folded {
                summary { "The owners in " (format::plural(panels.len() as u64, "more group")) }
                @for panel in panels { (panel) }
            }
        }
    }
}

/// Whether a broker changed its state or its role after the load began.
fn brokers_change(exhibit: &Exhibit) -> bool {
    let load = exhibit.phases.get(1).map_or(0, |phase| phase.start_ns);
    exhibit.brokers.iter().any(|lane| {
        lane.states.iter().any(|state| state.start_ns > load)
            || lane.roles.iter().any(|role| role.start_ns > load)
    })
}

/// The smallest ISR, and those of the other partitions on demand. They come in the order of their changes, which decides
/// among equals.
fn partitions(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let end = exhibit.duration_ns;
    let least = |track: &IsrTrack| track.steps.iter().map(|step| step.members.len()).min();
    let mut shown: Vec<(usize, &IsrTrack)> = exhibit.isr.iter().take(ISR_PANELS_MAX).enumerate().collect();
    shown.retain(|(_, track)| track.steps.len() > 1);
    shown.sort_by_key(|(_, track)| least(track).unwrap_or(usize::MAX));
    html! {
        @if let Some((number, track)) = shown.first() { (isr(run, *number, track, end)) }
        @if shown.len() > 1 {
            details.folded {
                summary { "The ISR of " (format::plural(shown.len() as u64 - 1, "more partition")) }
                @for (number, track) in &shown[1..] { (isr(run, *number, track, end)) }
                @if exhibit.isr.len() > shown.len() {
                    p.axisnote.small { (shown.len()) " of " (exhibit.isr.len()) " partitions shown; \
                        run.json has all of them." }
                }
            }
        }
    }
}

/// The lag of the group that was furthest behind, and those of the others on demand.
fn lags(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let behind = |track: &LagTrack| track.windows.iter().map(|window| window.records).max();
    let mut shown: Vec<(usize, &LagTrack)> = exhibit.lag.iter().take(LAG_PANELS_MAX).enumerate().collect();
    shown.retain(|(_, track)| behind(track) > Some(0));
    shown.sort_by_key(|(_, track)| std::cmp::Reverse(behind(track)));
    html! {
        @if let Some((number, track)) = shown.first() { (lag(run, *number, track)) }
        @if shown.len() > 1 {
            details.folded {
                summary { "The lag of " (format::plural(shown.len() as u64 - 1, "more consumer")) }
                @for (number, track) in &shown[1..] { (lag(run, *number, track)) }
            }
        }
    }
}

fn faults(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let says = match exhibit.faults.as_slice() {
        [] => "No fault fired in this run.".to_owned(),
        [only] => format!(
            "{} ({} {}) lasted {} from {}.",
            only.name,
            only.action,
            only.target,
            format::duration(only.end_ns.saturating_sub(only.start_ns)),
            format::moment(only.start_ns)
        ),
        [first, ..] => format!(
            "{} fired; the first, {}, began at {}.",
            format::plural(exhibit.faults.len() as u64, "fault"),
            first.name,
            format::moment(first.start_ns)
        ),
    };
    let body = html! {
        tbody {
            @for fault in &exhibit.faults {
                tr {
                    th scope="row" { code { (fault.name) } } td { (fault.action) } td { (fault.target) }
                    td.number { (format::moment(fault.start_ns)) } td.number { (format::moment(fault.end_ns)) }
                    td { (hardware(&fault.hardware)) } td.number { (fault.struck.map_or_else(|| "–".to_owned(), format::count)) }
                }
            }
        }
    };
    let columns = [
        words("Fault"),
        words("Action"),
        words("Target"),
        numbers("From"),
        numbers("To"),
        words("Hardware"),
        numbers("Disk operations affected"),
    ];
    let table = parts::table("untitled", "Faults of this run", &columns, &body);
    Figure {
        title: "Faults",
        shows: "The phases of the run, its key events, and when each fault was active.",
        says: &says,
        reading: "Each fault has a lane. The hatching shows its type: diagonal for a crash, crossed for the \
                  network, dashed for a disk, vertical for a pause. The target is resolved when the fault \
                  fires. Hardware is normal (expected of working machines), rare (an infrequent but \
                  detectable error), or faulty (the device violates its contract).",
        drawing: chart::fault_band(run, &says),
        table: (!exhibit.faults.is_empty()).then_some(table),
    }
    .panel()
}

/// Artifacts store the classes of hardware under their first names.
fn hardware(stored: &str) -> &str {
    match stored {
        "legal" => "normal",
        "illegal" => "faulty",
        other => other,
    }
}

fn brokers(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let downs = exhibit
        .brokers
        .iter()
        .flat_map(|broker| &broker.states)
        .filter(|state| state.state == BrokerState::Down)
        .count() as u64;
    let mut epochs: Vec<(&str, i32)> = exhibit
        .brokers
        .iter()
        .flat_map(|broker| &broker.roles)
        .filter(|role| role.role == ReplicaRole::Leader)
        .map(|role| (role.partition.as_str(), role.epoch))
        .collect();
    epochs.sort_unstable();
    epochs.dedup();
    let mut partitions: Vec<&str> = epochs.iter().map(|(partition, _)| *partition).collect();
    partitions.dedup();
    let changes = (epochs.len() - partitions.len().min(epochs.len())) as u64;
    let says = format!(
        "{}, {}.",
        if downs == 0 {
            "No broker went down".to_owned()
        } else {
            format!("A broker was down {}", format::plural(downs, "time"))
        },
        format::plural(changes, "leader change")
    );
    let figure = Figure {
        title: "Brokers",
        shows: "Which brokers were leaders, which were in-sync followers, and which were down.",
        says: &says,
        reading: "A solid bar is the leader, a light bar an in-sync follower, a dashed outline an \
                  out-of-sync follower, and a hatched bar a broker that is down. The leader epoch increases \
                  with every election.",
        drawing: chart::broker_lanes(run, &says),
        table: None,
    };
    if chart::broker_lanes_of(exhibit) > BROKER_LANES_OPEN_MAX { figure.folded() } else { figure.panel() }
}

fn isr(run: Run<'_>, number: usize, track: &IsrTrack, end: u64) -> Html {
    let least = track.steps.iter().map(|step| step.members.len()).min().unwrap_or(0);
    let below = track
        .steps
        .iter()
        .enumerate()
        .filter(|(_, step)| (step.members.len() as u64) < u64::from(track.min_insync_replicas))
        .map(|(index, step)| {
            track.steps.get(index + 1).map_or(end, |next| next.at_ns).saturating_sub(step.at_ns)
        });
    let below = format::total(below);
    let says = format!(
        "At its smallest, the ISR of {} had {least} of {} replicas; it was below min.insync.replicas={} for {}.",
        track.partition,
        track.replicas,
        track.min_insync_replicas,
        format::duration(below)
    );
    let body = html! {
        tbody {
            @for step in &track.steps {
                tr { td.number { (format::moment(step.at_ns)) } td { (members(&step.members)) } }
            }
        }
    };
    let name = format!("ISR changes of {}", track.partition);
    let table = parts::table("untitled", &name, &[numbers("At"), words("ISR")], &body);
    Figure {
        title: &format!("ISR of {}", track.partition),
        shows: "How many replicas are close enough to the leader to take over without loss.",
        says: &says,
        reading: "The solid line is the size of the ISR, and the dashed line is min.insync.replicas. In the \
                  shaded areas the partition is under min ISR: writes with acks=all are rejected, and other \
                  writes are accepted with less durability.",
        drawing: chart::isr(run, number, track, &says),
        table: Some(table),
    }
    .panel()
}

fn members(brokers: &[i32]) -> String {
    let names: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    format!("{{{}}}", names.join(", "))
}

fn outcomes(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let sum = |pick: fn(&tribunal_results::artifact::OutcomeWindow) -> u64| {
        format::total(exhibit.outcomes.iter().map(pick))
    };
    let (acked, failed, unknown) = (sum(|w| w.acked), sum(|w| w.failed), sum(|w| w.unknown));
    let says = format!(
        "{} acknowledged, {} failed, {} with unknown outcome.",
        format::count(acked),
        format::count(failed),
        format::count(unknown)
    );
    Figure {
        title: "Writes",
        shows: "Records per time window by outcome, and the periods in which no write succeeded.",
        says: &says,
        reading: "From bottom to top: acknowledged, unknown outcome, failed. A gap is a window in which no \
                  send completed. The strip below shows each outage with its duration and the affected \
                  partition or client.",
        drawing: chart::outcomes(run, &says),
        table: None,
    }
    .panel()
}

fn latency(exhibit: &Exhibit, drawing: Html) -> Html {
    let says = chart::latency_sentence(exhibit);
    Figure {
        title: "Latency",
        shows: "Median, 99th percentile and maximum of each window, from the scheduled send time, on a logarithmic scale.",
        says: &says,
        reading: "Each step on the vertical axis is a factor of ten. A gap means that nothing completed in \
                  that window: the delay shows up in the records that complete later.",
        drawing,
        table: None,
    }
    .panel()
}

fn lag(run: Run<'_>, number: usize, track: &LagTrack) -> Html {
    let worst = track.max;
    let last = track.windows.last().map_or(0, |window| window.records);
    let says = format!(
        "In this run, the max lag of {} was {}, at {}. It was {} at the end.",
        track.group,
        format::plural(worst.map_or(0, |worst| worst.records), "record"),
        format::moment(worst.map_or(0, |worst| worst.start_ns)),
        format::plural(last, "record")
    );
    let aged = track.windows.iter().any(|window| window.age_ns > 0);
    Figure {
        title: &format!("Consumer lag: {}", track.group),
        shows: "How far the group is behind, in records and in time.",
        says: &says,
        reading: "The first line counts committed records the group has not read, the second is the age of \
                  the oldest of them. Both should reach zero by the end of the drain phase.",
        drawing: html! {
            (chart::lag_records(run, number, track, &says))
            @if aged { (chart::lag_age(run, number, track, &says)) }
        },
        table: None,
    }
    .panel()
}
