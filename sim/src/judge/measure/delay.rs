//! Where the time went, in a run that has missed a bound on a latency. Only the records that took as long as the figure are looked at.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::Plan;
use tribunal_scenario::expr::{Comparison, Expr, Facts, Metric, Quantity, Term, Value, Window};
use tribunal_scenario::plan::ConsumerPlan;

use super::availability::committed;
use super::facts::is_about;
use super::{ON_ITS_WAY, RunFacts, Span, active, end_to_end};
use crate::evidence::history::{Progress, RecordId};
use crate::run::RunOutcome;

/// A sentence about the first latency of a condition that is above its bound; `None` if there is none, or nothing to say.
pub fn cause(plan: &Plan, facts: RunFacts<'_>, condition: &Expr) -> Option<String> {
    let (quantities, measured) = (condition.quantities(), facts.measured);
    let has = |wanted: Quantity| quantities.iter().any(|(quantity, _)| **quantity == wanted);
    let alarms = measured.alarms.iter().flatten().filter(|_| has(Quantity::Slow));
    let breaches = measured.breaches.iter().flatten().filter(|_| has(Quantity::BrokenInvariants));
    let stall = measured.write_stall.iter().filter(|it| has(Quantity::WriteStall) && !it.text.is_empty());
    let told: Vec<String> = (breaches.map(|it| format!("Invariant {}: {}", it.invariant, it.text)))
        .chain(alarms.map(|it| format!("Watchdog {}: {}", it.watchdog.name(), it.text)))
        .chain(stall.map(|it| it.text.clone()))
        .collect();
    if !told.is_empty() {
        return Some(told.join(" "));
    }
    let (quantity, window) = too_large(facts, condition, None)?;
    let Value::Duration(figure) = facts.value(quantity, window)? else { return None };
    match quantity.metric()? {
        Metric::Produce => of_writes(plan, facts, (quantity, window), figure),
        Metric::EndToEnd => {
            let has_it = |table: &&ConsumerPlan| {
                let own = facts.measured.end_to_end.get(&table.name);
                is_about(window, &table.name) && own.and_then(|all| all.figure(quantity)) == Some(figure)
            };
            of_reads(plan, facts, plan.consumers.iter().find(has_it)?, figure)
        }
    }
}

fn too_large<'a>(
    facts: RunFacts<'_>,
    condition: &'a Expr,
    window: Option<&'a Window>,
) -> Option<(&'a Quantity, Option<&'a Window>)> {
    match condition {
        Expr::Within(inner, window) => too_large(facts, inner, Some(window)),
        Expr::And(left, right) | Expr::Or(left, right) => {
            too_large(facts, left, window).or_else(|| too_large(facts, right, window))
        }
        Expr::Compare {
            left: Term::Quantity(quantity),
            comparison: comparison @ (Comparison::Less | Comparison::LessOrEqual),
            right,
        } => {
            let holds = comparison.holds(facts.value(quantity, window)?, right.value(&facts, window)?);
            (!holds && quantity.metric().is_some()).then_some((quantity, window))
        }
        Expr::Compare { .. } | Expr::Not(_) => None,
    }
}

/// `linger.ms` if that is most of the time, or the fault that held up most of the slow writes if those outside faults were far faster.
fn of_writes(
    plan: &Plan,
    facts: RunFacts<'_>,
    (quantity, window): (&Quantity, Option<&Window>),
    figure: Duration,
) -> Option<String> {
    let about = plan.writers().filter(|writer| is_about(window, writer.name));
    let latency = &facts.measured.latency;
    let lingers = about.filter(|writer| {
        // A record in the middle of its batch waits half of it. Where batches are full long before, most wait far less.
        let (linger, its) = (writer.config.linger, latency.of.get(writer.name).unwrap_or(&latency.all));
        (figure / 2..=figure.saturating_mul(2)).contains(&linger)
            && (linger <= figure || its.at_least(linger / 4) >= its.samples() / 2)
    });
    if let Some(writer) = lingers.max_by_key(|writer| writer.config.linger) {
        let linger = writer.config.linger.as_millis();
        let up_to = if writer.config.linger > figure { "up to " } else { "" };
        return Some(format!(
            "With linger.ms={linger}, a record of {} waits {up_to}that long for others to join its batch.",
            writer.name
        ));
    }
    // The figures of faults are those of all producers.
    let is_all =
        window.is_none_or(|window| matches!(window, Window::ByEnd | Window::Of(_)) && latency.of.is_empty());
    let calm = latency.outside_faults.figure(quantity).filter(|calm| is_all && *calm < figure / 2)?;
    let slow = latency.during.iter().map(|(fault, during)| (during.at_least(figure), fault));
    let (_, fault) = slow.filter(|(writes, _)| *writes > 0).max()?;
    Some(format!(
        "The fault `{fault}` delayed the slowest writes; outside fault periods, {quantity} was {}.",
        format::time(calm)
    ))
}

/// The part of their way on which the slow records spent most of their time.
fn of_reads(plan: &Plan, facts: RunFacts<'_>, table: &ConsumerPlan, figure: Duration) -> Option<String> {
    let (RunFacts { run, measured }, name) = (facts, &table.name);
    let commits = if table.config.read_committed { committed(&run.history) } else { BTreeMap::new() };
    let appended = LazyCell::new(|| appended(run));
    let (mut ways, [mut write, mut transaction, mut reader]) = (Vec::new(), [Duration::ZERO; 3]);
    // The figure is the upper end of a step of the histogram.
    let least = figure - figure / 500;
    end_to_end::each_of(plan, run, table, measured.end, |send, had| {
        if had.since(send.intended) >= least {
            let written = if is_unanswered(run, send.record) {
                (*appended).get(&send.record).copied()
            } else {
                send.completed
            };
            let written = written.map_or(had, |at| at.min(had));
            let ended = commits.get(&send.record).copied().flatten();
            let readable = ended.map_or(written, |at| at.clamp(written, had));
            ways.push(Span { start: send.intended, end: had });
            write += written.since(send.intended);
            transaction += readable.since(written);
            reader += had.since(readable);
        }
    });
    let missed = ways.iter().filter(|way| way.end >= measured.end).count();
    if missed > ways.len() / 2 && measured.missed.get(name).is_some_and(|missed| missed.skipped > 0) {
        return Some(format!(
            "The slowest records of {name} are those that it skipped: they count until the end of the run."
        ));
    }
    let most = write.max(transaction).max(reader);
    let each = most.checked_div(u32::try_from(ways.len()).ok()?)?;
    let what_for = if most == write {
        "to be written".to_owned()
    } else if most == transaction {
        "for their transaction to complete (isolation.level=read_committed)".to_owned()
    } else {
        at_the_reader(plan, table, each)
    };
    let fault = fault_on(run, &ways, measured.end)
        .map(|fault| format!(" Most of them were in transit during the fault `{fault}`."));
    Some(format!(
        "The slowest records of {name} waited {} on average {what_for}.{}",
        format::time(each),
        fault.unwrap_or_default()
    ))
}

fn is_unanswered(run: &RunOutcome, record: RecordId) -> bool {
    run.history.producers[record.producer as usize].acks == Acks::None
}

/// When records with acks=0 came into a log: their sends only tell when they left the client. One that has gone from there is taken
/// to have come at once; one that still waited at the end is left out.
fn appended(run: &RunOutcome) -> BTreeMap<RecordId, Instant> {
    let sends = run.history.measured_sends().filter(|(by, _)| by.acks == Acks::None);
    let mut all: BTreeMap<_, _> =
        sends.filter_map(|(_, send)| Some((send.record, send.completed?))).collect();
    for send in run.history.undelivered() {
        all.remove(&send.record);
    }
    for (name, records) in &run.history.final_reads {
        let appends = run.view.partitions.get(name).into_iter().flat_map(|state| &state.appends);
        let ends = Progress::of(appends.map(|append| (append.at, append.batch.last.next())));
        for (offset, record) in records {
            if let Some((known, at)) =
                record.and_then(|record| all.get_mut(&record)).zip(ends.passed(*offset))
            {
                *known = at.max(*known);
            }
        }
    }
    all
}

/// What written records may have waited for so long.
fn at_the_reader(plan: &Plan, table: &ConsumerPlan, time_each: Duration) -> String {
    let (config, wait) = (&table.config, table.config.fetch_max_wait);
    let work = table.group.as_ref().map_or(Duration::ZERO, |group| group.work.max());
    let of_a_poll = work.saturating_mul(u32::try_from(config.max_poll_records).unwrap_or(u32::MAX));
    if config.fetch_min_bytes > 1 && work < time_each / 2 && time_each <= wait + ON_ITS_WAY.min(wait) {
        format!(
            "for a fetch response: the broker delays it until fetch.min.bytes={} is reached, for up to \
             fetch.max.wait.ms={}",
            config.fetch_min_bytes,
            wait.as_millis()
        )
    } else if of_a_poll >= time_each / 2 {
        format!("to be read and processed, with up to {} of processing per record", format::time(work))
    } else if config.read_committed && plan.has_transactions() {
        "to be read, or for an earlier transaction to complete (isolation.level=read_committed)".to_owned()
    } else {
        "to be read, after they were written".to_owned()
    }
}

/// The fault that lasted while more than half of these records were on their way; of several, the one that most of them met.
fn fault_on<'a>(run: &'a RunOutcome, ways: &[Span], end: Instant) -> Option<&'a str> {
    /// A long run has millions of records and thousands of faults.
    const LOOKED_AT: usize = 200;
    let some: Vec<&Span> = ways.iter().step_by(ways.len().div_ceil(LOOKED_AT).max(1)).collect();
    let met = run.faults.chunk_by(|one, next| one.name == next.name).map(|firings| {
        let times: Vec<Span> = firings.iter().filter_map(|fault| active(fault, end)).collect();
        (
            some.iter().filter(|way| times.iter().any(|time| time.overlaps(way))).count(),
            firings[0].name.as_str(),
        )
    });
    met.max().filter(|(records, _)| *records > some.len() / 2).map(|(_, name)| name)
}
