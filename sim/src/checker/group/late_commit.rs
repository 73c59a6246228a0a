//! A commit that arrives after its member has sent it again, or has given it up.
//!
//! The first request lay with a broker that hung, and the member went on over another connection. Kafka keeps the order of requests
//! within a connection only.

use tribunal_engine::event::Event;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;

use super::Group;
use crate::checker::{AllowedBy, FinishedRun};
use crate::evidence::history::{Commit, CommitOutcome};
use crate::evidence::view::ClusterEventKind;

/// What allows that a commit of this offset took effect after a time, although it was sent before.
pub(super) fn arrived_after(
    group: &Group<'_>,
    (partition, offset): (&TopicPartition, Offset),
    since: Instant,
) -> Option<AllowedBy> {
    let config = &group.table.config;
    // What was answered sooner was sent once. The jitter takes up to a fifth off a backoff.
    let backoff = config.retry_backoff.min(config.retry_backoff_max) * 4 / 5;
    let sent_again = |commit: &Commit| {
        let answered = commit.answered.filter(|_| commit.outcome == CommitOutcome::Acknowledged);
        answered.is_none_or(|answered| answered.since(commit.sent) >= backoff)
    };
    let mut commits = group.commits_sent(partition);
    commits.any(|(_, commit)| commit.offset == offset && commit.sent < since && sent_again(commit)).then(|| {
        AllowedBy::new(
            Cause::millis(group.table.request_timeout_setting()),
            "The member had already continued on another connection when the coordinator handled this request. Kafka preserves the order of requests only within one connection.",
        )
    })
}

/// The furthest commit that a position can come from. Markers may lie between the two.
pub(super) fn last_sent_up_to(
    group: &Group<'_>,
    partition: &TopicPartition,
    position: Offset,
) -> Option<Offset> {
    group.commits_sent(partition).map(|(_, commit)| commit.offset).filter(|offset| *offset <= position).max()
}

/// What allows that a group was found at this position, although it had come further by `since`. A coordinator that is replaced
/// before a late commit is replicated reports nothing, and its successor may load it.
pub(super) fn loaded_by_a_successor(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    (partition, found): (&TopicPartition, Offset),
    (since, until): (Instant, Instant),
) -> Option<AllowedBy> {
    let home = TopicPartition::new(TopicName::CONSUMER_OFFSETS, group.view?.home?.0);
    let mut moves = run.view.internal_moves.iter().filter(|it| (since..=until).contains(&it.at));
    let has_successor = moves.any(|it| {
        matches!(&it.what, ClusterEventKind::Event(Event::LeaderElected { partition, .. }) if *partition == home)
    });
    arrived_after(group, (partition, last_sent_up_to(group, partition, found)?), since)
        .filter(|_| has_successor)
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::ElectionReason;
    use tribunal_engine::id::NodeId;
    use tribunal_scenario::Guarantee;

    use super::super::sample::GroupSample;
    use super::*;

    /// A member commits 3, which takes `millis`, and then 5. At the end the group is at `found`.
    fn verdict(millis: u64, has_successor: bool, found: i64) -> String {
        let mut sample = GroupSample::new();
        let life = sample.life("billing-0", "a");
        for (offset, sent, answered) in [(3, 10, 10 + millis), (5, 500, 501)] {
            sample.commits(life, 0, offset, (sent, Some(answered)));
            sample.committed(answered, 0, offset, ("a", 1, 1));
        }
        if has_successor {
            let elected = Event::LeaderElected {
                partition: sample.home(),
                leader: Some(NodeId(2)),
                epoch: LeaderEpoch(1),
                isr: vec![NodeId(2)],
                reason: ElectionReason::LeaderLost,
            };
            sample.happens(600, 2, ClusterEventKind::Event(elected));
        }
        sample.sample.time_is(700);
        sample.answers_at_the_end(&[(0, found)]);
        sample.sample.judged(Guarantee::AcknowledgedCommitSurvives)
    }

    #[test]
    fn a_successor_may_load_only_a_commit_that_was_sent_twice() {
        assert_eq!(verdict(85, true, 3), "request.timeout.ms=30000");
        assert_eq!(verdict(70, true, 3), "Broken", "it was sent once");
        assert_eq!(verdict(85, false, 3), "Broken", "the coordinator would have reported it");
        assert_eq!(verdict(85, true, 2), "Broken", "nobody committed that");
    }
}
