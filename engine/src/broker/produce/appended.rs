//! What becomes of records that a leader has appended: when they count as written, and when their writer is told of an error.

use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::TopicPartition;
use crate::message::Acks;
use crate::offset::Offset;
use crate::replica::Replica;
use crate::time::Timestamp;

/// Records appended and not yet acknowledged.
#[derive(Clone, Debug)]
pub(in crate::broker) struct Appended {
    pub(super) partition: TopicPartition,
    pub(super) epoch: LeaderEpoch,
    pub(super) base: Offset,
    pub(super) last: Offset,
    /// The broker's time, if the records carry it.
    pub(super) log_append_time: Timestamp,
}

impl Appended {
    /// The offset behind the records.
    pub(in crate::broker) fn end(&self) -> Offset {
        self.last.next()
    }

    /// Whether the leader has not written the records yet.
    pub(super) fn is_unwritten(&self, replica: Option<&Replica>) -> bool {
        replica.is_some_and(|it| it.leader().is_ok() && it.log().progress().submitted() <= self.last)
    }

    /// What became of the records, once it is known.
    pub(in crate::broker) fn outcome(
        &self,
        replica: Option<&Replica>,
        acks: Acks,
    ) -> Option<Result<(), ErrorCode>> {
        // A reassignment gives the same leader a new epoch. An error would make the producer write its records twice.
        let leads = |replica: &&Replica| {
            replica.leader().is_ok_and(|leader| (leader.since..=leader.epoch()).contains(&self.epoch))
        };
        let Some(replica) = replica.filter(leads) else {
            let error = replica.and_then(|replica| replica.leader().err());
            return Some(Err(error.unwrap_or(ErrorCode::NotLeaderOrFollower)));
        };
        let end = match acks {
            Acks::All => replica.high_watermark(),
            Acks::Leader | Acks::None => replica.log().progress().submitted(),
        };
        let is_unsafe = acks == Acks::All && !replica.has_enough_replicas();
        let outcome = if is_unsafe { Err(ErrorCode::NotEnoughReplicasAfterAppend) } else { Ok(()) };
        (end > self.last).then_some(outcome)
    }
}
