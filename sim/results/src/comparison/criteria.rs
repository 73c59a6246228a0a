//! The criteria on which variants are compared: where each figure comes from, which difference matters, and how it reads.
//!
//! A figure is ranked by its spread over the runs, and printed as the tables print it. Files of earlier releases have no spreads:
//! there, the figure of the table stands for every run.

use super::ranking::{Figure, Margin, Priority};
use crate::artifact::{
    ClientKind, Costs, GuaranteeVerdict, Outcome, Percentiles, RunArtifact, Spread, Variant,
};
use crate::backlog::{gets_through, heaped_up, left_of};
use crate::sends::{FAILED_MIN, because, failed_of, main_refusal};
use crate::variant::{
    ATOMIC, FIRST_QUESTION, SKIPPED, by_retention, end_to_end, is_of_progress, outage, was_down,
};
use crate::violations::title;
use crate::{Cause, connectors, format, readers, sites, streams};

/// One thing that variants are compared on.
#[derive(Clone, Copy)]
pub(super) enum Criterion<'a> {
    /// How often this guarantee was violated.
    Violations(&'a str),
    /// Whether the settings promise this guarantee, where it held.
    Promise(&'a str),
    Measure(&'static Measure),
}

/// A criterion other than a guarantee.
pub(super) struct Measure {
    priority: Priority,
    margin: Margin,
    /// The figure of all runs together; `None` if the variant has none.
    total: fn(&Variant) -> Option<u64>,
    spread: fn(&Costs) -> Spread,
    /// What follows the name of the variant.
    says: fn(&Variant, u64) -> String,
    pub(super) print: fn(u64) -> String,
    /// The value from which it is a problem, even if no variant does better.
    problem_from: Option<u64>,
}

const EXACTLY_ONCE: &str = "exactly-once-processing";
const SKIPPED_ALONE: &str = "no-skipped-records";

/// The guarantees about records, the most important first: what is said if one held, and if it did not.
const OF_RECORDS: &[(&str, &str, &str)] = &[
    (FIRST_QUESTION, "lost nothing", "lost records"),
    ("failover-skips-nothing", "skipped nothing in a failover", "skipped records in a failover"),
    ("mirror-is-complete", "mirrored every record", "did not mirror every record"),
    ("every-change-arrives", "captured every change", "missed changes"),
    ("topic-equals-table", "had topics equal to their tables", "had topics that differ from their tables"),
    (EXACTLY_ONCE, "processed each record exactly once", "did not process each record exactly once"),
    (ATOMIC, "kept transactions atomic", "broke transaction atomicity"),
    ("no-aborted-copy", "mirrored no aborted records", "mirrored aborted records"),
    ("no-duplicates", "wrote no duplicates", "wrote duplicates"),
    ("order-per-partition", "kept records in order", "reordered records"),
    ("order-per-key", "kept each key in one partition", "moved keys to other partitions"),
    (SKIPPED, "skipped nothing", "skipped records"),
    (SKIPPED_ALONE, "had no consumer skip records", "had consumers skip records"),
];

const MILLION: u64 = 1_000_000;
const HALF: Margin = Margin { percent: 50, absolute: 0 };
/// The phase of a heartbeat or a retry alone makes a difference of seconds.
const OF_WAITS: Margin = Margin { percent: 50, absolute: 3_000_000_000 };

/// A client that has stopped for good has the fewest duplicates and the shortest waits, so this ranks above those.
static ENDED: Measure = Measure {
    priority: Priority::Safety,
    margin: HALF,
    total: |variant| Some(variant.figures.impact.whole.total(|client| client.ended.is_some().into())),
    spread: |costs| costs.spreads.ended,
    says: |variant, _| match variant.figures.impact.whole.clients.iter().find(|client| client.ended.is_some())
    {
        Some(client) => format!("stopped {client} for good"),
        None => "kept every client working".to_owned(),
    },
    print: |clients| format::plural(clients, "client"),
    problem_from: Some(1),
};

/// Of streams, connectors and mirrors. The waits of producers and consumers have their own measures.
static STOP: Measure = Measure {
    priority: Priority::Availability,
    margin: OF_WAITS,
    total: |variant| {
        let others =
            variant.figures.impact.whole.clients.iter().filter(|client| client.kind >= ClientKind::Stream);
        others.map(|client| client.stop.as_ref().map_or(0, |stop| stop.length_ns)).max()
    },
    spread: |_| Spread::default(),
    says: |_, nanos| {
        format!("stopped its streams, connectors or mirrors for up to {}", format::duration(nanos))
    },
    print: format::duration,
    problem_from: None,
};

static BLOCKED: Measure = Measure {
    total: |variant| {
        let clients = variant.figures.impact.whole.clients.iter();
        Some(clients.filter_map(|client| Some(client.blocked.as_ref()?.length_ns)).max().unwrap_or(0))
    },
    says: |_, nanos| match nanos {
        0 => "never blocked in send()".to_owned(),
        _ => format!("blocked in send() for up to {}", format::duration(nanos)),
    },
    margin: HALF,
    ..STOP
};

static OPERATIONS: Measure = Measure {
    margin: HALF,
    total: |variant| {
        (!variant.figures.impact.operations.is_empty()).then(|| variant.obstacles().count() as u64)
    },
    says: |_, unfinished| match unfinished {
        0 => "had no operation that could not finish".to_owned(),
        _ => format!("did not finish {} under the load", format::plural(unfinished, "operation")),
    },
    print: |unfinished| format::plural(unfinished, "unfinished operation"),
    problem_from: Some(1),
    ..STOP
};

static FAILED_SENDS: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 25, absolute: 0 },
    total: |variant| {
        let figures = &variant.figures;
        let died = figures.refusals.iter().filter(|one| one.is(&Cause::ClientDied)).map(|one| one.sends);
        let (failed, all) = failed_of(figures);
        Some(millionths(failed.saturating_sub(format::total(died)), all))
    },
    spread: |costs| costs.spreads.failed_millionths,
    says: |variant, failed| match failed {
        0 => format!("had no failed sends in {}", format::plural(variant.seeds, "run")),
        _ if variant.seeds > 1 && variant.figures.costs.spreads.failed_millionths.least > 0 => {
            format!("had failed sends in every run, {} of all sends", share(failed))
        }
        _ => format!("failed {} of sends", share(failed)),
    },
    print: share,
    problem_from: Some(FAILED_MIN * 1_000),
};

static FAILED_TRANSACTIONS: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 25, absolute: MILLION / 100 },
    total: |variant| {
        let counts = variant.figures.transactions.as_ref()?;
        Some(millionths(counts.failed, counts.failed.saturating_add(counts.committed)))
    },
    spread: |costs| costs.spreads.uncommitted_millionths,
    says: |_, failed| format!("failed to commit {} of its transactions", share(failed)),
    print: share,
    problem_from: Some(MILLION / 20),
};

static PRODUCER_BACKLOG: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 25, absolute: MILLION / 20 },
    total: |variant| {
        let (left, all) = left_of(&variant.figures);
        Some(millionths(left, all))
    },
    spread: |costs| costs.spreads.queued_millionths,
    says: |variant, queued| match heaped_up(queued, MILLION) {
        true => gets_through(variant),
        false => "kept up with the offered load".to_owned(),
    },
    print: share,
    problem_from: Some(MILLION / 20),
};

/// Of producers with an unlimited rate. Smaller figures are better, so it is ranked by the time that a record takes.
static THROUGHPUT: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 10, absolute: 0 },
    total: |variant| variant.unlimited_throughput().map(|all| inverse(all.records_per_second)),
    spread: |costs| {
        let Spread { seeds, least, middle, most } = costs.spreads.unlimited_per_second;
        Spread { seeds, least: inverse(most), middle: inverse(middle), most: inverse(least) }
    },
    says: |variant, _| format!("reached {}", variant.unlimited_throughput().unwrap_or_default().in_words()),
    print: |picoseconds| format::rate(inverse(picoseconds)),
    problem_from: None,
};

/// Records per second as picoseconds per record, and the other way round.
fn inverse(value: u64) -> u64 {
    (MILLION * MILLION).checked_div(value).unwrap_or(2 * MILLION * MILLION)
}

/// The latency of an unlimited producer follows from its buffer and its throughput, and so do its requests.
fn is_paced(variant: &Variant) -> bool {
    variant.unlimited_throughput().is_none()
}

static CONSUMER_BACKLOG: Measure = Measure {
    priority: Priority::Availability,
    margin: HALF,
    total: |variant| {
        // A consumer that stalls or skips records can end without a backlog, but has not kept up.
        let skips = [SKIPPED, SKIPPED_ALONE].into_iter().filter_map(|id| variant.verdict(id));
        let mut settings = skips.flat_map(GuaranteeVerdict::allowing).filter_map(Cause::setting_name);
        let is_hidden = readers::stands_still(variant) || settings.any(|name| name.contains("retention."));
        Some(readers::most_behind(variant)).filter(|records| *records > 0 || !is_hidden)
    },
    spread: |costs| costs.spreads.behind,
    says: |_, behind| match behind {
        0 => "kept up with the producers".to_owned(),
        _ => format!("fell {} behind", records(behind)),
    },
    print: records,
    problem_from: Some(1),
};

/// Only where the load varies. The backlog after a fault follows from the waits that are ranked already.
static CATCH_UP: Measure = Measure {
    priority: Priority::Availability,
    margin: OF_WAITS,
    total: |variant| {
        let spread = variant.figures.costs.spreads.catch_up_ns;
        (spread.seeds > 0).then_some(spread.most)
    },
    spread: |costs| costs.spreads.catch_up_ns,
    says: |_, nanos| match nanos {
        0 => "had no backlog".to_owned(),
        u64::MAX => "never caught up with its backlog".to_owned(),
        _ => format!("took {} to catch up after the peak", format::duration(nanos)),
    },
    print: |nanos| if nanos == u64::MAX { "never".to_owned() } else { format::duration(nanos) },
    problem_from: None,
};

static LATE: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 25, absolute: MILLION / 1_000 },
    total: streams::most_late,
    spread: |costs| costs.spreads.late_millionths,
    says: |_, late| match late {
        0 => "dropped no record as late".to_owned(),
        _ => format!("dropped {} of the records as late", share(late)),
    },
    print: share,
    problem_from: Some(MILLION / 1_000),
};

static DUPLICATE_CHANGES: Measure = Measure {
    priority: Priority::Availability,
    margin: HALF,
    total: |variant| connectors::total(variant).map(|all| all.duplicates.div_ceil(variant.seeds.max(1))),
    spread: |costs| costs.spreads.duplicate_changes,
    says: |_, changes| format!("wrote {} again in an average run", format::plural(changes, "change")),
    print: |changes| format::plural(changes, "duplicate"),
    problem_from: None,
};

static REPEATED_ELSEWHERE: Measure = Measure {
    priority: Priority::Availability,
    margin: HALF,
    total: sites::repeated,
    spread: |costs| costs.spreads.repeated_elsewhere,
    says: |_, records| {
        format!("left {} to repeat after an average failover", format::plural(records, "record"))
    },
    print: |records| format::plural(records, "record"),
    problem_from: None,
};

static WRITE_OUTAGE: Measure = Measure {
    priority: Priority::Availability,
    margin: OF_WAITS,
    total: |variant| Some(outage(variant)),
    spread: |costs| costs.spreads.outage_ns,
    says: |_, nanos| format!("had a longest write outage of {}", format::duration(nanos)),
    print: format::duration,
    problem_from: None,
};

static STOPPED: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 50, absolute: MILLION / 100 },
    total: |variant| {
        variant.figures.groups.iter().filter_map(|group| group.stopped_millionths).max().map(u64::from)
    },
    spread: |costs| costs.spreads.stopped_millionths,
    says: |_, stopped| match stopped {
        0 => "never stopped its consumers".to_owned(),
        _ => format!("stopped its consumers {} of the time", exact_share(stopped)),
    },
    print: exact_share,
    problem_from: None,
};

pub(super) static CONSUMER_WAIT: Measure = Measure {
    priority: Priority::Availability,
    margin: OF_WAITS,
    total: |variant| Some(readers::wait(variant).map_or(0, |wait| wait.nanos)),
    spread: |costs| costs.spreads.read_wait_ns,
    says: |variant, nanos| {
        let is_cut = readers::wait(variant).is_some_and(|wait| wait.ends_with_the_load);
        let when = if is_cut { " during the load" } else { "" };
        format!("kept consumers waiting for up to {}{when}", format::duration(nanos))
    },
    print: format::duration,
    problem_from: None,
};

/// Named as a cost, but not ranked: at-least-once processing allows it, and output records have a guarantee of their own.
pub(super) static REPROCESSED: Measure = Measure {
    priority: Priority::Availability,
    margin: Margin { percent: 50, absolute: 10 },
    total: |variant| {
        let repeated = variant.figures.groups.iter().filter_map(|group| group.repeated);
        repeated.reduce(u64::saturating_add).filter(|_| variant.verdict(EXACTLY_ONCE).is_none())
    },
    spread: |costs| costs.spreads.repeated,
    says: |variant, repeated| {
        format!("reprocessed {} in {}", records(repeated), format::plural(variant.seeds, "run"))
    },
    print: records,
    problem_from: None,
};

pub(super) static PRODUCE_P50: Measure = Measure {
    priority: Priority::Latency,
    margin: Margin { percent: 10, absolute: 100_000 },
    total: |variant| outside_faults(variant).map(|latency| latency.p50_ns),
    spread: |costs| costs.p50_ns,
    says: produce_latency,
    print: format::duration,
    problem_from: None,
};

pub(super) static PRODUCE_P99: Measure = Measure {
    margin: Margin { percent: 25, absolute: 100_000 },
    total: |variant| outside_faults(variant).map(|latency| latency.p99_ns),
    spread: |costs| costs.p99_ns,
    ..PRODUCE_P50
};

/// It includes the faults, so it varies more.
static END_TO_END: Measure = Measure {
    margin: Margin { percent: 50, absolute: 100_000 },
    total: |variant| end_to_end(variant, |latency| latency.p99_ns).filter(|_| is_paced(variant)),
    spread: |costs| costs.end_to_end_ns,
    says: |_, nanos| format!("had an end-to-end p99 of {}", format::duration(nanos)),
    ..PRODUCE_P50
};

static RESULT_DELAY: Measure = Measure {
    margin: Margin { percent: 25, absolute: 10_000_000 },
    total: streams::longest_delay,
    spread: |costs| costs.spreads.result_delay_ns,
    says: |_, nanos| format!("had a median result delay of {}", format::duration(nanos)),
    ..PRODUCE_P50
};

/// Named as a cost, but not ranked. An outage saves requests, too.
pub(super) static REQUESTS: Measure = Measure {
    priority: Priority::Latency,
    margin: HALF,
    total: |variant| {
        let requests = variant.figures.costs.requests;
        (requests.seeds > 0 && !was_down(variant) && is_paced(variant)).then_some(requests.middle)
    },
    spread: |costs| costs.requests,
    says: |_, requests| format!("sent {} per run", format::plural(requests, "produce request")),
    print: format::count,
    problem_from: None,
};

/// An outage saves traffic, too.
static CROSS_RACK: Measure = Measure {
    priority: Priority::Latency,
    margin: Margin { percent: 20, absolute: 0 },
    total: |variant| {
        let bytes = variant.figures.costs.spreads.cross_rack_bytes;
        (bytes.seeds > 0 && !was_down(variant) && is_paced(variant)).then_some(bytes.middle)
    },
    spread: |costs| costs.spreads.cross_rack_bytes,
    says: |_, bytes| format!("sent {} between racks per run", format::bytes(bytes)),
    print: format::bytes,
    problem_from: None,
};

static MEASURES: [&Measure; 23] = [
    &ENDED,
    &FAILED_SENDS,
    &FAILED_TRANSACTIONS,
    &PRODUCER_BACKLOG,
    &THROUGHPUT,
    &CONSUMER_BACKLOG,
    &OPERATIONS,
    &CATCH_UP,
    &LATE,
    &BLOCKED,
    &WRITE_OUTAGE,
    &STOP,
    &STOPPED,
    &CONSUMER_WAIT,
    &REPROCESSED,
    &DUPLICATE_CHANGES,
    &REPEATED_ELSEWHERE,
    &RESULT_DELAY,
    &PRODUCE_P50,
    &PRODUCE_P99,
    &CROSS_RACK,
    &END_TO_END,
    &REQUESTS,
];

/// The criteria of a run, in the order in which the answer mentions them.
pub(super) fn of(artifact: &RunArtifact) -> Vec<Criterion<'_>> {
    let mut ids: Vec<&str> = OF_RECORDS.iter().map(|(id, ..)| *id).collect();
    for verdict in artifact.variants.iter().flat_map(|variant| &variant.verdicts) {
        if !ids.contains(&verdict.guarantee.as_str()) {
            ids.push(&verdict.guarantee);
        }
    }
    let violations = ids.iter().copied().map(Criterion::Violations);
    let promises = ids.iter().copied().map(Criterion::Promise);
    let mut all: Vec<Criterion<'_>> =
        violations.chain(promises).chain(MEASURES.into_iter().map(Criterion::Measure)).collect();
    all.retain(|criterion| !artifact.is_scaled() || !criterion.is_of_capacity());
    all.sort_by_key(|criterion| criterion.priority());
    all
}

impl Criterion<'_> {
    /// Whether its figure holds only for the load that ran.
    fn is_of_capacity(self) -> bool {
        self.priority() == Priority::Latency
            || [&PRODUCER_BACKLOG, &CONSUMER_BACKLOG, &CATCH_UP, &BLOCKED, &OPERATIONS]
                .iter()
                .any(|one| self.is(one))
    }

    pub(super) fn is(self, measure: &Measure) -> bool {
        matches!(self, Criterion::Measure(own) if std::ptr::eq(own, measure))
    }

    pub(super) fn priority(self) -> Priority {
        match self {
            Criterion::Violations(id) | Criterion::Promise(id) if is_of_progress(id) => {
                Priority::Availability
            }
            Criterion::Violations(_) | Criterion::Promise(_) => Priority::Safety,
            Criterion::Measure(measure) => measure.priority,
        }
    }

    pub(super) fn margin(self) -> Margin {
        match self {
            Criterion::Violations(_) | Criterion::Promise(_) => HALF,
            Criterion::Measure(measure) => measure.margin,
        }
    }

    /// The figure of all runs together.
    pub(super) fn total(self, variant: &Variant) -> Option<u64> {
        match self {
            Criterion::Violations(id) => {
                let verdict = variant.verdict(id).filter(|verdict| verdict.outcome != Outcome::NotTested)?;
                Some(if id == FIRST_QUESTION && by_retention(verdict) { 0 } else { verdict.occurrences })
            }
            Criterion::Promise(id) => {
                let verdict = variant.verdict(id).filter(|verdict| verdict.outcome == Outcome::Held)?;
                Some(verdict.luck.is_some().into())
            }
            Criterion::Measure(measure) => (measure.total)(variant),
        }
    }

    pub(super) fn figure(self, artifact: &RunArtifact, variant: &Variant) -> Option<Figure> {
        let total = self.total(variant)?;
        let costs = &variant.figures.costs;
        let of_runs = |spread: Spread| Figure { median: spread.middle, worst: spread.most };
        Some(match self {
            Criterion::Violations(id) if total > 0 => {
                let verdict = variant.verdict(id)?;
                let mean = total.div_ceil(verdict.seeds_affected.max(1));
                let median = if verdict.seeds_affected > variant.seeds / 2 { mean } else { 0 };
                let figure = costs.spreads.violations.get(id).copied();
                let figure = figure.map_or(Figure { median, worst: mean }, of_runs);
                // A rare violation is not chance if the variant's own settings allow it.
                Figure { median: figure.median.max(is_chosen(artifact, verdict).into()), ..figure }
            }
            Criterion::Measure(measure) if (measure.spread)(costs).seeds > 0 => {
                of_runs((measure.spread)(costs))
            }
            _ => Figure { median: total, worst: total },
        })
    }

    /// Whether something went wrong with the variant, however the others did.
    pub(super) fn is_problem(self, variant: &Variant) -> bool {
        let from = match self {
            Criterion::Violations(_) => Some(1),
            Criterion::Promise(_) => None,
            Criterion::Measure(measure) => measure.problem_from,
        };
        self.total(variant).zip(from).is_some_and(|(total, from)| total >= from)
    }

    /// `lost nothing in 10 runs`, to follow the name of the variant.
    pub(super) fn says(self, artifact: &RunArtifact, variant: &Variant) -> String {
        let total = self.total(variant).unwrap_or(0);
        match self {
            Criterion::Violations(id) => violations(artifact, variant, id, total),
            Criterion::Promise(id) if total == 0 => format!("guarantees “{}”", title(artifact, id)),
            Criterion::Promise(id) => format!("does not guarantee “{}”", title(artifact, id)),
            Criterion::Measure(measure) => (measure.says)(variant, total),
        }
    }

    /// What the run proves to be the cause, to follow [`says`](Self::says); empty if the name of the variant already says it.
    pub(super) fn cause(self, variant: &Variant) -> String {
        let is_an_axis =
            |cause: &Cause| variant.axes.iter().any(|axis| *cause == Cause::setting(&axis.axis, &axis.value));
        let with_new_cause =
            |id| variant.verdict(id).filter(|verdict| !verdict.causes.iter().all(is_an_axis));
        let cause = match self {
            _ if self.total(variant).unwrap_or(0) == 0 => None,
            Criterion::Violations(id) => {
                let settings = with_new_cause(id).and_then(|verdict| verdict.allowed_by.as_deref());
                settings.map(|settings| format!(" (allowed by {settings})"))
            }
            Criterion::Promise(id) => {
                let setting = with_new_cause(id).and_then(|verdict| verdict.luck.as_deref());
                setting.map(|setting| format!(" ({setting})"))
            }
            _ if self.is(&FAILED_SENDS) => main_refusal(&variant.figures).map(because),
            Criterion::Measure(_) => None,
        };
        cause.unwrap_or_default()
    }
}

/// Whether a variant left open if it loses records, or never tested a guarantee about records that another variant violated.
pub(super) fn is_untested(artifact: &RunArtifact, variant: &Variant) -> bool {
    let is_violated = |id| artifact.variants.iter().any(|other| Criterion::Violations(id).is_problem(other));
    variant.figures.impact.whole.total(|client| client.done) == 0 && variant.figures.acked == 0
        || OF_RECORDS.iter().filter_map(|(id, ..)| variant.verdict(id)).any(|verdict| {
            let is_open = verdict.guarantee == FIRST_QUESTION && verdict.undecided > 0;
            verdict.outcome == Outcome::NotTested && (is_open || is_violated(&verdict.guarantee))
        })
}

/// Whether the variants differ in a setting that allowed this violation.
fn is_chosen(artifact: &RunArtifact, verdict: &GuaranteeVerdict) -> bool {
    verdict.allowing().iter().any(|cause| {
        let Some(name) = cause.setting_name() else { return false };
        // The broker's setting is the default for a topic setting with another name.
        let names = [name, if name == "log.flush.interval.messages" { "flush.messages" } else { name }];
        let mut rows =
            artifact.configuration.iter().filter(|row| names.contains(&row.name.as_str())).peekable();
        if rows.peek().is_some() {
            return rows.any(|row| row.variant.is_some());
        }
        // The configuration lists neither feature versions, which the protocol sets, nor keys such as `commit`.
        if name.ends_with(".version") {
            return protocols_differ(artifact) || artifact.run.simulated.len() > 1;
        }
        let has_it = |variant: &Variant| {
            let own = variant.verdict(&verdict.guarantee);
            own.is_some_and(|own| own.causes.contains(cause))
        };
        cause.value().is_some() && !artifact.variants.iter().all(has_it)
    })
}

pub(super) fn protocols_differ(artifact: &RunArtifact) -> bool {
    artifact.run.causes.len() > 1
}

/// `skipped nothing in 4 runs`, or `skipped records in 2 of 4 runs, 12 in total`.
fn violations(artifact: &RunArtifact, variant: &Variant, id: &str, total: u64) -> String {
    let (held, violated) = match OF_RECORDS.iter().find(|(known, ..)| *known == id) {
        Some((_, held, violated)) => ((*held).to_owned(), (*violated).to_owned()),
        None => (format!("kept “{}”", title(artifact, id)), format!("violated “{}”", title(artifact, id))),
    };
    let (runs, verdict) = (format::plural(variant.seeds, "run"), variant.verdict(id));
    let unchecked = match variant.unchecked() {
        count @ 1.. if id == FIRST_QUESTION => format!(" ({} could not be read at the end)", records(count)),
        _ => String::new(),
    };
    if total == 0 {
        let luck = verdict.and_then(|verdict| verdict.luck.as_ref());
        let luck = luck.map(|setting| format!(", although {setting} does not guarantee this"));
        return format!("{held} in {runs}{unchecked}{}", luck.unwrap_or_default());
    }
    let affected = format::count(verdict.map_or(0, |verdict| verdict.seeds_affected));
    let total = match id {
        EXACTLY_ONCE => records(total),
        _ if OF_RECORDS.iter().any(|(known, ..)| *known == id) => format::count(total),
        _ => format::plural(total, "time"),
    };
    format!("{violated} in {affected} of {runs}, {total} in total{unchecked}")
}

fn outside_faults(variant: &Variant) -> Option<Percentiles> {
    Some(variant.figures.latency.outside_faults).filter(|latency| latency.samples > 0 && is_paced(variant))
}

fn produce_latency(variant: &Variant, _: u64) -> String {
    let latency = variant.figures.latency.outside_faults;
    let [p50, p99] = [latency.p50_ns, latency.p99_ns].map(format::duration);
    format!("had a produce latency of {p50} at p50 and {p99} at p99")
}

fn millionths(part: u64, whole: u64) -> u64 {
    let share = (u128::from(part) * u128::from(MILLION)).div_ceil(u128::from(whole.max(1)));
    u64::try_from(share).unwrap_or(u64::MAX)
}

fn share(millionths: u64) -> String {
    let less = if (1..MILLION / 2_000).contains(&millionths) { "less than " } else { "" };
    format!("{less}{}", format::share(millionths, MILLION))
}

fn exact_share(millionths: u64) -> String {
    format::millionths(u32::try_from(millionths).unwrap_or(u32::MAX))
}

fn records(count: u64) -> String {
    format::plural(count, "record")
}
