//! Where a run cannot vouch for a figure: it is missing because everything failed, or it is only a lower limit.
//!
//! A figure that is missing because nothing of the kind happened is no doubt: the other seeds decide. But a seed in which every write
//! failed must not leave the decision to those in which none did.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::action::Action;
use tribunal_scenario::disk_fault::DiskFaultKind;
use tribunal_scenario::expr::{Comparison, Expr, Facts, MaxOf, Metric, Quantity, Term, Value, Window};
use tribunal_scenario::plan::{AtFullLoad, Commit, ConsumerPlan, ProducerPlan};
use tribunal_scenario::{Guarantee, Plan};

use super::facts::is_about;
use super::injections::{barrier, brokers, writers};
use super::transactions::unsent;
use super::{FaultRecovery, Latencies, ON_ITS_WAY, RunFacts, Span, active, by_firing, leaders_at};
use crate::checker::Recovery;
use crate::checker::group::groups;
use crate::checker::group::groups_progress::ends_in_a_slow_poll;
use crate::evidence::fault::{FaultRecord, FaultTarget, Sides};
use crate::evidence::history::{ProducerInfo, Send, UNDELIVERED};
use crate::judge::{invariant, watchdog};

/// Whether a condition holds; `None` if nothing of the kind happened.
///
/// # Errors
/// Why the run cannot tell, if the answer depends on a figure that is in doubt.
pub fn decide(plan: &Plan, facts: RunFacts<'_>, condition: &Expr) -> Result<Option<bool>, String> {
    let (doubts, mut why) = (Doubts { plan, facts }, None);
    let holds = condition.combine(None, &mut |(left, comparison, right), window| {
        let [(left, of_left), (right, of_right)] =
            [left, right].map(|term| doubts.range_at_full_load(term, window));
        let holds = left.zip(right).and_then(|(left, right)| for_all(&left, comparison, &right));
        if holds.is_none() {
            why = why.take().or(of_left).or(of_right);
        }
        holds
    });
    why.filter(|_| holds.is_none()).map_or(Ok(holds), Err)
}

/// The answer, if it is the same for all values of both ranges.
fn for_all(
    left: &RangeInclusive<Value>,
    comparison: Comparison,
    right: &RangeInclusive<Value>,
) -> Option<bool> {
    let extremes = [(left.start(), right.end()), (left.end(), right.start())];
    let [one, other] = extremes.map(|(left, right)| comparison.holds(*left, *right));
    let is_equality = matches!(comparison, Comparison::Equal | Comparison::NotEqual);
    let may_be_equal_between = left.start() < right.end() && right.start() < left.end();
    (one == other && !(is_equality && may_be_equal_between)).then_some(one)
}

struct Doubt {
    /// The most that the figure may be. Without a figure only `why` counts.
    at_most: Value,
    why: String,
}

const WITHOUT_END: Value = Value::Duration(Duration::MAX);
const ANY_NUMBER: Value = Value::Count(u64::MAX);

struct Doubts<'a> {
    plan: &'a Plan,
    facts: RunFacts<'a>,
}

impl Doubts<'_> {
    /// The same as [`Doubts::range`], for the rates that the scenario's bounds are about.
    fn range_at_full_load(
        &self,
        term: &Term,
        window: Option<&Window>,
    ) -> (Option<RangeInclusive<Value>>, Option<String>) {
        let (range, why) = self.range(term, window);
        let quantity = match term {
            Term::Quantity(quantity) if self.plan.is_scaled() => quantity,
            _ => return (range, why),
        };
        let scaled =
            format!("the rates were scaled to {}, and {quantity} depends on them", self.plan.run.scale);
        match (quantity.at_full_load(), range) {
            (AtFullLoad::Unknown, _) => (None, Some(scaled)),
            (AtFullLoad::More, Some(range)) if *range.start() != Value::Count(0) => {
                (Some(*range.start()..=ANY_NUMBER), Some(scaled))
            }
            (_, range) => (range, why),
        }
    }

    /// The values that a term may have, and why it is in doubt, if it is.
    fn range(&self, term: &Term, window: Option<&Window>) -> (Option<RangeInclusive<Value>>, Option<String>) {
        if let Term::Quantity(
            Quantity::Rpo(_)
            | Quantity::RpoTime(_)
            | Quantity::RepeatedAfter(_)
            | Quantity::Unprocessed(_)
            | Quantity::Reordered(_)
            | Quantity::Diverged(_),
        ) = term
            && self.facts.measured.across.is_incomplete
        {
            return (None, Some("the topics of a mirror could not be read at the end".to_owned()));
        }
        if let Term::Quantity(Quantity::Rto(fault)) = term
            && !self.facts.measured.across.rto.contains_key(fault)
            && let Some((so_far, why)) = self.recovery_cut_short(fault)
        {
            return (Some(Value::Duration(so_far)..=WITHOUT_END), Some(why));
        }
        if let Term::Quantity(Quantity::CatchUp(table)) = term
            && let Some(backlog) = self.facts.measured.groups.get(table).and_then(|group| group.backlog)
            && backlog.never_gone > 0
        {
            let why = format!("{table} still had a backlog when the run ended; increase `duration`");
            return (Some(Value::Duration(backlog.catch_up)..=WITHOUT_END), Some(why));
        }
        if let Term::Quantity(quantity) = term
            && let Some(fault) = quantity.operation()
            && let Some(operation) = self.facts.measured.impact.operations.get(fault)
            && operation.is_lower_limit()
            && let Some(least) = self.facts.value(quantity, None).filter(|least| *least != WITHOUT_END)
        {
            let most = if matches!(least, Value::Count(_)) { ANY_NUMBER } else { WITHOUT_END };
            let why = operation.obstacle.as_ref().map_or_else(
                || format!("{fault} had not finished when the load ended; increase `duration`"),
                |obstacle| obstacle.why.text.clone(),
            );
            return (Some(least..=most), Some(why));
        }
        if let Term::Quantity(Quantity::Lost) = term
            && let Some(why) = &self.facts.measured.impact.erased
        {
            return (term.value(&self.facts, window).map(|least| least..=ANY_NUMBER), Some(why.clone()));
        }
        let doubt = match term {
            Term::Quantity(quantity) if self.facts.measured.sites.is_empty() => self.doubt(quantity, window),
            Term::Quantity(Quantity::Rto(fault)) if self.facts.measured.across.rto.contains_key(fault) => {
                None
            }
            Term::Quantity(quantity) => {
                let mut sites = self.plan.each_site().zip(self.facts.each_site());
                sites.find_map(|(plan, facts)| Doubts { plan, facts }.doubt(quantity, window))
            }
            Term::Constant(_) => None,
        };
        // Another consumer may be slower for certain.
        let at_most = |least: Value| doubt.as_ref().map(|doubt| doubt.at_most).filter(|most| *most > least);
        let range = term.value(&self.facts, window).map(|least| least..=at_most(least).unwrap_or(least));
        (range, doubt.map(|doubt| doubt.why))
    }

    fn doubt(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Doubt> {
        match (quantity.metric(), quantity) {
            (Some(Metric::Produce), _) => self.of_writes(quantity, window),
            (Some(Metric::EndToEnd), _) => {
                let tables = self.plan.consumers.iter().filter(|table| is_about(window, &table.name));
                let doubts = tables.filter_map(|table| self.of_reads(table, quantity));
                doubts.reduce(|worst, next| if next.at_most > worst.at_most { next } else { worst })
            }
            (_, Quantity::Max(MaxOf::Quantity(inner))) => self.doubt(inner, None),
            (_, Quantity::Lag(table)) => self.of_lag(table),
            (_, Quantity::CatchUp(table)) => self.of_backlog(table),
            (_, Quantity::Repeated(table) | Quantity::Rebalances(table)) => {
                self.of_new_attempts(table, quantity)
            }
            (_, Quantity::Results(name) | Quantity::Late(name) | Quantity::ResultDelay(name)) => {
                Some(Doubt {
                    at_most: if matches!(quantity, Quantity::ResultDelay(_)) {
                        WITHOUT_END
                    } else {
                        ANY_NUMBER
                    },
                    why: self.facts.stream(name)?.incomplete.clone()?,
                })
            }
            (_, Quantity::Duplicates(name)) => self.facts.connector(name)?.is_incomplete.then(|| Doubt {
                at_most: ANY_NUMBER,
                why: format!("connector {name} had not caught up when the run ended, or its topics no longer had every record"),
            }),
            (_, Quantity::Unavailable(partition)) => self.of_outage(partition),
            (_, Quantity::WriteStall) => self.facts.measured.partitions.keys().find_map(|it| self.of_outage(it)),
            (_, Quantity::BrokenInvariants) => {
                Some(Doubt { at_most: ANY_NUMBER, why: invariant::unchecked(self.plan, self.facts.run)? })
            }
            (_, Quantity::Slow) => {
                Some(Doubt { at_most: ANY_NUMBER, why: watchdog::unwatched(self.plan, self.facts.run)? })
            }
            (_, Quantity::Rto(fault)) => self.of_recovery(fault),
            (_, Quantity::Lost | Quantity::LostBy(_)) => self.of_loss(ANY_NUMBER),
            (_, Quantity::LostWindow) => self.of_loss(WITHOUT_END),
            (_, Quantity::Violations(guarantee)) => Some(Doubt {
                at_most: ANY_NUMBER,
                why: self.facts.run.finding(*guarantee)?.undecided.clone()?,
            }),
            _ => None,
        }
    }

    fn of_writes(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Doubt> {
        let RunFacts { run, measured } = self.facts;
        if self.facts.value(quantity, window).is_some() {
            // What was never sent was due last.
            let is_meant = |table: &ProducerPlan| {
                !matches!(window, Some(Window::During(_))) && is_about(window, &table.name)
            };
            return self.of_unfinished(
                measured.latency.within(window)?,
                measured.unanswered.within(window),
                is_meant,
                quantity,
            );
        }
        let is_hit = |send: &Send, name: Option<&String>| {
            let own = Span { start: send.intended, end: send.completed.unwrap_or(measured.end) };
            let faults = run.faults.iter().filter(|fault| name.is_none_or(|name| fault.name == *name));
            faults.filter_map(|fault| active(fault, measured.end)).any(|fault| fault.overlaps(&own))
        };
        let counts = |(by, send): &(&ProducerInfo, &Send)| match window {
            Some(Window::Of(producer)) => by.table.as_ref() == Some(producer),
            Some(Window::During(fault)) => is_hit(send, Some(fault)),
            Some(Window::OutsideFaults) => !is_hit(send, None),
            Some(Window::ByEnd) | None => true,
        };
        let failed = run
            .history
            .measured_sends()
            .filter(|(_, send)| send.acknowledged().is_none())
            .filter(counts)
            .count();
        (failed > 0).then(|| Doubt {
            at_most: WITHOUT_END,
            why: format!(
                "no such write was acknowledged, and {} failed",
                format::plural(failed as u64, "send")
            ),
        })
    }

    /// The slowest records of all may be missing from the `known` ones: sends that were `open` when the run ended, unless they were
    /// only just made, and records that producers with transactions never got to.
    fn of_unfinished<'o>(
        &self,
        known: &Latencies,
        open: impl IntoIterator<Item = &'o Latencies>,
        is_meant: impl Fn(&ProducerPlan) -> bool,
        quantity: &Quantity,
    ) -> Option<Doubt> {
        let linger = self.plan.writers().map(|writer| writer.config.linger).max()?;
        let just_made = ON_ITS_WAY + linger + self.plan.round_trip() * 2;
        let open =
            open.into_iter().filter(|waits| waits.max() > Some(just_made)).map(Latencies::samples).sum();
        let unsent = unsent(self.plan, self.facts.run, self.facts.measured.load, is_meant);
        let why = match (open, unsent) {
            (0, 0) => return None,
            (_, 0) => format!(
                "{} had no response when the run ended; increase `settle`",
                format::plural(open, "send")
            ),
            _ => format!(
                "transactions were too slow for the load, and about {} were never sent",
                format::plural(unsent, "record")
            ),
        };
        let mut at_worst = known.clone();
        (0..open + unsent).for_each(|_| at_worst.record(Duration::MAX));
        Some(Doubt { at_most: Value::Duration(at_worst.figure(quantity)?), why })
    }

    fn of_reads(&self, table: &ConsumerPlan, quantity: &Quantity) -> Option<Doubt> {
        let (measured, name) = (self.facts.measured, &table.name);
        let known =
            measured.missed.get(name).map(|missed| &missed.at_worst).or(measured.end_to_end.get(name));
        let writers = self.plan.writers().filter(|one| table.topics.contains(one.topic));
        let open =
            writers.filter_map(|one| measured.unanswered.within(Some(&Window::Of(one.name.to_owned()))));
        let is_meant = |producer: &ProducerPlan| table.topics.contains(&producer.topic);
        if let Some(doubt) = known.and_then(|known| self.of_unfinished(known, open, is_meant, quantity)) {
            return Some(doubt);
        }
        if let Some(missed) = measured.missed.get(name) {
            let mut undelivered = self.facts.run.history.undelivered().filter_map(Send::acknowledged);
            let is_undelivered = undelivered.any(|(partition, _)| table.topics.contains(&partition.topic));
            let lacked = format!(
                "{name} was still missing {} when the run ended",
                format::plural(missed.records, "record")
            );
            let why = match (missed.skipped, &table.group) {
                _ if is_undelivered => UNDELIVERED.to_owned(),
                (1.., _) => format!(
                    "{name} skipped {}, and those have no latency",
                    format::plural(missed.skipped, "record")
                ),
                (0, Some(_)) => format!("{lacked}; if it was still processing, increase `settle`"),
                (0, None) => format!(
                    "{lacked}; a run waits only for consumer groups, so set `members` or increase \
                     `duration`"
                ),
            };
            return Some(Doubt { at_most: Value::Duration(missed.at_worst.figure(quantity)?), why });
        }
        (!measured.end_to_end.contains_key(name) && self.sent_for(table).next().is_some()).then(|| Doubt {
            at_most: WITHOUT_END,
            why: format!(
                "records were sent to the topics of {name}, but it received none that counts toward latency"
            ),
        })
    }

    /// The sends to the topics of a consumer.
    fn sent_for(&self, table: &ConsumerPlan) -> impl Iterator<Item = &Send> {
        let writers = self.plan.writers().filter(|one| table.topics.contains(one.topic));
        let writers: BTreeSet<&str> = writers.map(|one| one.name).collect();
        let history = &self.facts.run.history;
        let clients = history.producers.iter().zip(&history.sends);
        let own =
            clients.filter(move |(by, _)| by.table.as_deref().is_some_and(|name| writers.contains(name)));
        own.flat_map(|(_, sends)| sends).filter(|send| !history.is_probe(send.record))
    }

    /// With `auto.offset.reset=latest` a group has no position to count from before it has read.
    fn of_lag(&self, name: &str) -> Option<Doubt> {
        let measured = self.facts.measured;
        let has_worked = measured.groups.get(name)?.processed > 0;
        let why = if let Some(missed) = measured.missed.get(name).filter(|_| !has_worked) {
            format!("{name} processed none of {}", format::plural(missed.records, "record"))
        } else {
            let table = self.plan.consumers.iter().find(|table| table.name == name)?;
            let any_written = self.sent_for(table).map(|send| send.acknowledged().is_some()).max()?;
            (!any_written).then(|| {
                format!("no write to the topics of {name} was acknowledged, so it had nothing to consume")
            })?
        };
        Some(Doubt { at_most: ANY_NUMBER, why })
    }

    /// A group that gets no new records catches up sooner than one under load.
    fn of_backlog(&self, name: &str) -> Option<Doubt> {
        let backlog = self.facts.measured.groups.get(name)?.backlog.unwrap_or_default();
        let why = match backlog.gone_after_load {
            0 => self.of_lag(name)?.why,
            _ => format!("the backlog of {name} was gone only after the load had ended; increase `duration`"),
        };
        Some(Doubt { at_most: WITHOUT_END, why })
    }

    /// A group that cannot commit a poll in time joins again and begins anew, for as long as the run lasts.
    fn of_new_attempts(&self, name: &str, quantity: &Quantity) -> Option<Doubt> {
        let (plan, run) = (self.plan, self.facts.run);
        self.facts.measured.groups.get(name).filter(|figures| figures.lag_at_end > Some(0))?;
        let group = groups(plan, &run.history, &run.view).find(|group| group.table.name == name)?;
        let never_repeats = group.table.group.as_ref()?.commit == Commit::BeforeProcessing;
        let may_grow = !(never_repeats && matches!(quantity, Quantity::Repeated(_)));
        (may_grow && ends_in_a_slow_poll(&group, &run.finished(plan))).then(|| Doubt {
            at_most: ANY_NUMBER,
            why: format!(
                "{name} had taken too long to process a poll and had not caught up when the run ended; \
                 increase `settle`"
            ),
        })
    }

    fn of_outage(&self, partition: &TopicPartition) -> Option<Doubt> {
        let RunFacts { run, measured } = self.facts;
        let is_lossy = !measured.recoveries.is_empty() && measured.lost != Some(0);
        let may_have_stopped = || is_lossy || run.faults.iter().any(|fault| self.holds_up(fault, partition));
        self.of_refusals([partition])
            .or_else(|| self.of_unanswered(&partition.topic).filter(|_| may_have_stopped()))
    }

    /// The recovery time so far, if it may be without end only because the run ended while sends waited, or the load before the
    /// cluster was back; and what to do.
    fn recovery_cut_short(&self, name: &str) -> Option<(Duration, String)> {
        let RunFacts { run, measured } = self.facts;
        measured.rto(name).filter(|time| *time == Duration::MAX)?;
        let still_waited =
            run.finding(Guarantee::Recovers)?.undecided.is_some() && measured.unanswered.all.samples() > 0;
        let (seen_until, why) = match run.recovery {
            Recovery::After(_) => (
                measured.load.end,
                "the cluster recovered, but no write of the load succeeded to show when; increase \
                 `duration`, or end the fault sooner",
            ),
            _ if still_waited => {
                (measured.end, "writes were still pending when the run ended; increase `settle`")
            }
            _ => return None,
        };
        let own = measured.recoveries.iter().filter(|one| one.fault == name && one.rto().is_some());
        // Sends may wait in vain beyond the load.
        let out_until = |one: &FaultRecovery| {
            let last = one.partitions.iter().filter_map(|name| measured.partitions.get(name)?.outages.last());
            last.map(|outage| outage.end).fold(seen_until, Instant::max)
        };
        let so_far =
            own.map(|one| one.first_ack.unwrap_or_else(|| out_until(one)).since(one.counts_from)).max()?;
        Some((so_far, why.to_owned()))
    }

    fn of_recovery(&self, name: &str) -> Option<Doubt> {
        let RunFacts { run, measured } = self.facts;
        let recovery = by_firing(&measured.recoveries);
        let firings = run.faults.iter().filter(|fault| fault.name == name);
        let firings = || firings.clone().filter_map(|fault| Some((fault, recovery(fault)?)));
        self.of_refusals(firings().flat_map(|(_, recovery)| &recovery.partitions)).or_else(|| {
            // Records that are lost show how long writes stopped.
            firings().filter(|(_, recovery)| !recovery.stopped).find_map(|(fault, recovery)| {
                recovery
                    .partitions
                    .iter()
                    .find_map(|one| self.of_unanswered(&one.topic).filter(|_| self.holds_up(fault, one)))
            })
        })
    }

    /// A refusal comes at once, and nobody waits after it.
    fn of_refusals<'p>(&self, partitions: impl IntoIterator<Item = &'p TopicPartition>) -> Option<Doubt> {
        let RunFacts { run, measured } = self.facts;
        let written: BTreeSet<&TopicName> = run
            .history
            .measured_sends()
            .filter_map(|(_, send)| Some(&send.acknowledged()?.0.topic))
            .collect();
        let was_wanted =
            |partition| measured.partitions.get(partition).is_some_and(|found| found.longest.is_some());
        let refused = partitions
            .into_iter()
            .find(|partition| !written.contains(&partition.topic) && was_wanted(*partition))?;
        Some(Doubt { at_most: WITHOUT_END, why: format!("no write to {} was acknowledged", refused.topic) })
    }

    /// If all who write to a topic have acks=0.
    fn of_unanswered(&self, topic: &TopicName) -> Option<Doubt> {
        let mut writers = self.plan.writers().filter(|one| one.topic == topic).peekable();
        (writers.peek().is_some() && writers.all(|one| one.config.acks == Acks::None)).then(|| Doubt {
            at_most: WITHOUT_END,
            why: "with acks=0 no producer waits for a response, so an outage shows only as lost records"
                .to_owned(),
        })
    }

    /// Whether a fault may keep records from a partition's leader for a while and lose none: they wait in the sockets.
    fn holds_up(&self, fault: &FaultRecord, partition: &TopicPartition) -> bool {
        let (plan, run) = (self.plan, self.facts.run);
        let leader = fault.began.and_then(|began| *leaders_at(&run.view, began).get(partition)?);
        let (Some(leader), Some((_, injection))) = (leader, fault.planned(plan)) else { return false };
        let stands_still = match &injection.action {
            Action::Disk(disk) => matches!(disk.kind, DiskFaultKind::Stall),
            action => matches!(action, Action::Pause),
        };
        let is_cut_off = |sides: &Sides| {
            writers(plan, run, &partition.topic)
                .iter()
                .any(|writer| sides.separate(writer, &FaultTarget::Broker(leader)))
        };
        stands_still && brokers(fault).contains(&leader)
            || barrier(plan, run, fault, Duration::MAX).is_some_and(is_cut_off)
    }

    fn of_loss(&self, at_most: Value) -> Option<Doubt> {
        Some(Doubt { at_most, why: self.facts.run.history.why_unseen()? })
    }
}
