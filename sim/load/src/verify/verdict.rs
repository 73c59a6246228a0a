//! From the findings of a run to its verdict on each guarantee that clients can observe.

use std::collections::BTreeMap;

use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::Product;
use tribunal_results::{Cause, format};
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::Commit;
use tribunal_sim::checker::{self, AllowedBy};
use tribunal_sim::judge::promise::{Verdict, sum_up};
use tribunal_sim::judge::summary::{EXAMPLES_MAX, Judged};

use super::allowed::Ruling;
use super::{Case, Evidence, Findings, Kind, Violations};
use crate::{nanos, redpanda};

/// The guarantees that clients can observe, each with what is counted and how it is checked.
const OBSERVED: [(Guarantee, &str, &str); 7] = [
    (
        Guarantee::NoAckedRecordLost,
        "acknowledged records",
        "After the load, a probe is written to each partition. A new consumer reads up to it, and must find every acknowledged value unchanged.",
    ),
    (
        Guarantee::OrderPerPartition,
        "pairs of records from the same producer",
        "For each producer and partition, the final read is compared with the send order.",
    ),
    (
        Guarantee::NoDuplicates,
        "records",
        "Each value is unique; the final read is searched for values that appear twice.",
    ),
    (
        Guarantee::OffsetMeansOneRecord,
        "acknowledgments and reads",
        "Acknowledgments and the reads of consumers are compared with the final read, offset by offset.",
    ),
    (
        Guarantee::NoSkippedRecords,
        "records",
        "The records that each consumer received are compared with the final read, up to its position.",
    ),
    (
        Guarantee::AtLeastOnceProcessing,
        "records",
        "The records that members processed are compared with the final read, up to the position or the committed offset of their group.",
    ),
    (
        Guarantee::Recovers,
        "partitions",
        "After the faults, each partition must accept a write with acks=all, return it to a new consumer, and have all its replicas in sync.",
    ),
];

/// `None` if clients cannot observe it.
pub(crate) fn how_checked(guarantee: Guarantee) -> Option<&'static str> {
    OBSERVED.iter().find(|(known, ..)| *known == guarantee).map(|(.., how)| *how)
}

/// `untested` says why the run does not show that anything holds.
pub(crate) fn verdicts(evidence: &Evidence<'_>, findings: &Findings, untested: Option<&str>) -> Vec<Judged> {
    let consumers = &evidence.workload.plan.consumers;
    let applies = |guarantee| match guarantee {
        Guarantee::NoSkippedRecords => !consumers.is_empty(),
        Guarantee::AtLeastOnceProcessing => consumers.iter().any(|table| table.group.is_some()),
        _ => true,
    };
    let observed = OBSERVED.into_iter().filter(|(guarantee, ..)| applies(*guarantee));
    observed.map(|(guarantee, unit, _)| evidence.judge(findings, (guarantee, unit), untested)).collect()
}

impl Evidence<'_> {
    fn judge(
        &self,
        findings: &Findings,
        (guarantee, unit): (Guarantee, &'static str),
        untested: Option<&str>,
    ) -> Judged {
        let (mut broken, mut allowed, mut doubt) = (Vec::new(), Vec::new(), None);
        // Each combination of settings is explained once, with its first event.
        let mut reasons: BTreeMap<Vec<Cause>, AllowedBy> = BTreeMap::new();
        for (case, violations) in findings.cases.iter().filter(|(case, _)| case.kind.guarantee() == guarantee)
        {
            match self.rule(case) {
                Ruling::Broken => broken.push((case, violations)),
                Ruling::Allowed(by) => {
                    allowed.push((case, violations));
                    reasons.entry(by.causes.clone()).or_insert(by);
                }
                Ruling::Undecided(why) => doubt.get_or_insert((0, why)).0 += violations.count,
            }
        }
        let checked = match guarantee {
            Guarantee::Recovers => self.logs.len() as u64,
            _ => findings.checked.get(&guarantee).copied().unwrap_or(0),
        };
        let checked = checked.saturating_sub(doubt.as_ref().map_or(0, |(count, _)| *count));
        let what = if guarantee == Guarantee::NoAckedRecordLost { "missing" } else { "affected" };
        let doubt = doubt.map(|(count, why)| format!("{why}; {what}: {}", format::plural(count, "record")));
        let doubt = doubt.or_else(|| self.gap(findings, guarantee));
        let mut reasons: Vec<Option<AllowedBy>> = reasons.into_values().map(Some).collect();
        let is_hidden = guarantee == Guarantee::Recovers && self.view.product == Product::Redpanda;
        let untested = untested.or(is_hidden.then_some(redpanda::HAS_NO_ISR));
        let verdict = match (doubt.or_else(|| self.unread()), untested) {
            _ if !broken.is_empty() => Verdict::Broken,
            (doubt, _) if !reasons.is_empty() => {
                let last = reasons.iter_mut().flatten().last().zip(doubt);
                last.into_iter()
                    .for_each(|(by, doubt)| by.sentence += &format!(" There may be more: {doubt}."));
                sum_up(&reasons)
            }
            (Some(reason), _) => Verdict::Undecided { reason },
            (None, Some(reason)) => Verdict::NotTested { reason: reason.to_owned() },
            (None, None) if checked == 0 => {
                Verdict::NotTested { reason: format!("there were no {unit} to check") }
            }
            (None, None) => Verdict::Held,
        };
        let decisive = if broken.is_empty() { &allowed } else { &broken };
        let sent = |(_, violations): &(&Case, &Violations)| {
            let at = self.sends[violations.record.producer as usize].time_of(violations.record.sequence);
            Instant::from_nanos(nanos(at.since(self.origin)))
        };
        Judged {
            guarantee,
            verdict,
            checked,
            unit,
            violated: broken.iter().chain(&allowed).map(|(_, violations)| violations.count).sum(),
            first_at: decisive.first().map(sent),
            examples: decisive
                .iter()
                .take(EXAMPLES_MAX)
                .map(|(case, violations)| self.example(case, violations))
                .collect(),
            luck: self.luck(guarantee),
            follows_from: None,
        }
    }

    /// What was not seen, and is needed to say that a guarantee holds.
    fn gap(&self, findings: &Findings, guarantee: Guarantee) -> Option<String> {
        match guarantee {
            // Nothing was read then, and that is the reason to give.
            _ if self.view.deleted.is_some() => None,
            Guarantee::NoSkippedRecords | Guarantee::AtLeastOnceProcessing if findings.deleted_unread > 0 => {
                Some(format!(
                    "records were deleted before a consumer got to them: {}",
                    format::count(findings.deleted_unread)
                ))
            }
            Guarantee::AtLeastOnceProcessing => {
                self.workload.plan.consumers.iter().zip(self.readings).find_map(|(own, reading)| {
                    let should_commit = own.group.as_ref()?.commit != Commit::Never && reading.done > 0;
                    if reading.are_commits_unknown {
                        Some(format!("the committed offsets of group {} could not be read", own.name))
                    } else {
                        (should_commit && reading.committed.is_empty())
                            .then(|| format!("group {} has no committed offset", own.name))
                    }
                })
            }
            Guarantee::Recovers => {
                let mut partitions = self.view.partitions.iter();
                let (place, absent) = partitions.find_map(|(place, seen)| {
                    Some((place, seen.replicas.iter().find(|id| !seen.isr().contains(id))?))
                })?;
                let (partition, settle) =
                    (self.workload.in_scenario(*place), format::time(self.workload.settle()));
                let role = match self.view.product {
                    Product::Kafka => "in the ISR",
                    Product::Redpanda => "as a replica",
                };
                Some(format!("broker {absent} was not back {role} of {partition} {settle} after the load"))
            }
            _ => None,
        }
    }

    /// Why some partition could not be verified.
    fn unread(&self) -> Option<String> {
        let mut unread = self.logs.iter().filter_map(|(place, log)| Some((place, log.unread.as_ref()?)));
        let (place, why) = unread.next()?;
        let more = Some(unread.count() as u64).filter(|more| *more > 0);
        let more = more
            .map(|more| format!(", nor could {}", format::plural(more, "more partition")))
            .unwrap_or_default();
        Some(format!("{} could not be verified{more}: {why}", self.workload.in_scenario(*place)))
    }

    /// The setting because of which a guarantee is not promised. Those of topics are the cluster's, not the scenario's.
    fn luck(&self, guarantee: Guarantee) -> Option<Cause> {
        let producers = &self.workload.plan.producers;
        let acks = |acks, value: u8| {
            producers.iter().any(|table| table.config.acks == acks).then(|| Cause::setting("acks", value))
        };
        match guarantee {
            Guarantee::NoAckedRecordLost => {
                (acks(Acks::None, 0).or_else(|| acks(Acks::Leader, 1))).or_else(|| {
                    producers.iter().find_map(|table| self.weakness(self.workload.topic(&table.topic)))
                })
            }
            Guarantee::NoDuplicates | Guarantee::OrderPerPartition | Guarantee::AtLeastOnceProcessing => {
                checker::of(guarantee).unpromised(&self.workload.plan)
            }
            _ => None,
        }
    }

    fn example(&self, case: &Case, Violations { count, record, offset }: &Violations) -> String {
        let partition = self.workload.in_scenario(case.place);
        let at = offset
            .map_or_else(|| format!("in {partition}"), |offset| format!("at offset {offset} of {partition}"));
        let consumer = |table: usize| &self.workload.plan.consumers[table].name;
        let what = match case.kind {
            Kind::Lost | Kind::Deleted => format!("was acknowledged {at}, and is not in the final read"),
            Kind::Duplicate => format!("was sent once, and is stored again {at}"),
            Kind::Reordered { .. } => format!("is stored {at}, after a record that was sent later"),
            Kind::Replaced { was_read: false } => {
                format!("was acknowledged {at}, where another record is now")
            }
            Kind::Replaced { was_read: true } => format!("was received {at}, where another record is now"),
            Kind::Skipped(table) => {
                format!("is stored {at}, and consumer {} passed it without receiving it", consumer(table))
            }
            Kind::Unprocessed(table) => {
                format!("is stored {at}, and group {} passed it without processing it", consumer(table))
            }
        };
        let sent = self.moment(self.sends[record.producer as usize].time_of(record.sequence));
        let more = if *count > 1 {
            format!(" The same is true of {} after it.", format::count(count - 1))
        } else {
            String::new()
        };
        format!(
            "Record {} of {}, sent at {sent}, {what}.{more}",
            record.sequence,
            self.workload.name(record.producer as usize)
        )
    }
}
