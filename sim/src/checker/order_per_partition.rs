//! `order-per-partition`: the records of one producer stand in a partition in the order in which they were sent.
//!
//! Source: Jepsen's `nonmonotonic-send`: two successive sends of one process to one key land in reverse order; O1.
//! The order of the sends is the order of the calls of one client; the order of the log is that of the final read,
//! with what consumers were given before retention or compaction removed it.
//!
//! Why not stricter: a record that is there twice counts where it stands first (the second copy is `no-duplicates`).
//! Records that are missing are skipped (`no-acked-record-lost`). Nothing is said about records of different
//! producers or of different partitions: Kafka promises no order between them. Neighbours are compared, so that
//! one displaced record counts once or twice and not once for each record it passed.

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Plan};

use super::found::Found;
use super::rule::record;
use super::{AllowedBy, Case, Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{RecordId, Send};

/// Two records of one producer in one partition that stand the wrong way round.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Inversion {
    /// Where.
    pub partition: TopicPartition,
    /// The one that was sent first, and where it stands.
    pub first: (RecordId, Offset),
    /// The next that was sent and is there, and where it stands.
    pub second: (RecordId, Offset),
}

/// How many pairs of neighbours were compared, and those that stand the wrong way round.
fn inversions(run: &FinishedRun<'_>) -> (u64, Vec<Inversion>) {
    let mut checked = 0;
    let mut inversions = Vec::new();
    for partition in run.history.final_reads.keys() {
        let mut placed: Vec<_> =
            run.stored_in(partition).filter(|(record, _)| run.history.is_load(*record)).collect();
        placed.sort_unstable();
        placed.dedup_by_key(|(record, _)| *record);
        for pair in placed.windows(2) {
            let [first, second] = pair else { continue };
            if first.0.producer != second.0.producer {
                continue;
            }
            checked += 1;
            if second.1 < first.1 {
                inversions.push(Inversion { partition: partition.clone(), first: *first, second: *second });
            }
        }
    }
    (checked, inversions)
}

/// The checker.
#[derive(Debug, Default)]
pub struct OrderPerPartition;

impl Checker for OrderPerPartition {
    fn guarantee(&self) -> Guarantee {
        Guarantee::OrderPerPartition
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (checked, inversions) = inversions(run);
        let mut found = Found::default();
        for inversion in inversions {
            found.add(|| {
                let Inversion { partition, first, second } = &inversion;
                let text = format!(
                    "{} was sent before {} but is stored after it in {partition} (offsets {} and {})",
                    first.0, second.0, first.1, second.1
                );
                Violation {
                    at: run.history.send(first.0).and_then(|send| send.completed),
                    partition: Some(partition.clone()),
                    offset: Some(first.1),
                    record: Some(first.0),
                    case: Case::Inversion(inversion),
                    ..Violation::saying(text)
                }
            });
        }
        found
            .finding(self.guarantee(), checked, "pairs of records from the same producer")
            .undecided_if(run.history.why_unread(|_| true))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Inversion(pair) = &violation.case else { return None };
        let writer = run.producer(pair.first.0.producer)?;
        // It was certain when the later of the two was written.
        let subject = run.written_at(&pair.partition, pair.second.1..=pair.first.1).written_by([writer.name]);
        let ((record, offset), partition) = (pair.first, &pair.partition);
        if !writer.config.enable_idempotence {
            let follows = || run.follows(&Subject::new(Reach::Present, run.end).within(partition));
            return without_idempotence(run, writer.config, pair).map(Allowance::from).or_else(follows);
        }
        if run.history.session(record) != run.history.session(pair.second.0) {
            let why = "Idempotence preserves order only within one producer session. A restarted producer has a new producer id, and requests from its previous session may arrive late.";
            return Some(AllowedBy::new(Cause::ProducerRestart, why).into());
        }
        run.judge(&subject, || {
            run.producer_forgotten(record, partition, &(Offset::ZERO..=offset))
                .or_else(|| run.overtaken(record, partition))
        })
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        record::repeats_unnoticed(plan)
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no producer had two records in one partition at the end".to_owned()
    }
}

/// The setting that allows it for a producer without idempotence.
fn without_idempotence(
    run: &FinishedRun<'_>,
    config: &ProducerConfig,
    pair: &Inversion,
) -> Option<AllowedBy> {
    if config.acks == Acks::None {
        return Some(AllowedBy::new(
            Cause::setting("acks", 0),
            "With acks=0, the producer does not detect a broken connection in time, so records sent on a new connection may overtake those still in flight on the old one.",
        ));
    }
    if record::repeats(config) && config.max_in_flight_requests_per_connection > 1 {
        return Some(AllowedBy::all(
            vec![
                Cause::setting("enable.idempotence", false),
                Cause::setting(
                    "max.in.flight.requests.per.connection",
                    config.max_in_flight_requests_per_connection,
                ),
            ],
            "Without idempotence, a request that is retried after an error is written after the requests that were in flight with it.",
        ));
    }
    // One request at a time keeps the order of what is acknowledged, and of nothing else: a request the client gave
    // up may arrive after the next one, and a first copy may be lost and a late second one stay.
    let in_place = |(record, offset): (RecordId, Offset)| {
        let send = run.history.send(record);
        send.and_then(Send::acknowledged).is_some_and(|(_, acked)| acked == Some(offset))
    };
    (!in_place(pair.first) || !in_place(pair.second)).then(|| {
        AllowedBy::new(
            Cause::setting("enable.idempotence", false),
            "Without idempotence, the leader cannot distinguish a delayed copy of an old request from a new request.",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    fn of_log(log: &[(i64, u32, u64)]) -> Finding {
        Sample::of_two_producers(log).finish(OrderPerPartition)
    }

    #[test]
    fn records_in_the_order_of_their_sends_are_held() {
        let finding = of_log(&[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
        assert_eq!((finding.checked, finding.violated()), (2, 0));
    }

    #[test]
    fn two_records_the_wrong_way_round_are_found() {
        let finding = of_log(&[(0, 0, 0), (1, 0, 2), (2, 0, 1)]);
        assert_eq!(finding.violated(), 1);
        assert_eq!(finding.violations[0].record, Some(RecordId { producer: 0, sequence: 1 }));
        assert_eq!(finding.violations[0].offset, Some(Offset(2)));
    }

    #[test]
    fn records_of_different_producers_have_no_order() {
        assert_eq!(of_log(&[(0, 1, 3), (1, 0, 0), (2, 1, 4), (3, 0, 1)]).violated(), 0);
    }

    #[test]
    fn a_missing_record_does_not_disturb_the_order() {
        assert_eq!(of_log(&[(0, 0, 0), (1, 0, 4)]).violated(), 0);
    }

    #[test]
    fn a_second_copy_that_comes_later_is_no_inversion() {
        assert_eq!(of_log(&[(0, 0, 0), (1, 0, 1), (2, 0, 0)]).violated(), 0);
    }

    #[test]
    fn a_single_record_tests_nothing() {
        assert_eq!(of_log(&[(0, 0, 0), (1, 1, 0)]).checked, 0);
    }
}
