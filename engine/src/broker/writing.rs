//! Hands the disk operations of logs to the shell, and gathers small appends ([`Turn::Gathering`]).
//!
//! While such an append is under way, those behind it become one. It is handed over when the first has ended, or before any other
//! change of its log, so the order stays. No batch is fetched or acknowledged before its append has ended.
//!
//! What is handed over stays in memory until it is written, so it is counted ([`Unwritten`]).

use std::ops::{AddAssign, SubAssign};

use super::{Broker, DiskWait, IN_BACKGROUND, PASSING};
use crate::id::TopicPartition;
use crate::log::{LogCompletion, LogIo, Turn};
use crate::machine::{Effect, Effects};
use crate::storage::{DiskOp, DiskOutcome, DiskToken};

/// A larger write would save next to nothing, and keep everybody else waiting.
const GATHERED_BYTES_MAX: u64 = 256 << 10;

/// With more in its queues, the disk does not keep up. Until then it has enough to write between two syncs.
const UNWRITTEN_BYTES_MAX: u64 = 4 << 20;

/// With a larger backlog the broker reads no more requests. That each request waits for its write is not enough: clients give up and
/// connect again, and coordinators answer when their time is up.
const BACKLOG_BYTES_MAX: u64 = 64 << 20;

/// Appends in the disk's queues.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Unwritten {
    bytes: u64,
    /// Those of them that leaders added when the disk was behind already. What followers copy is left out: it has a limit of its own,
    /// and would not become less if clients waited.
    backlog: u64,
}

impl Unwritten {
    pub(super) fn is_too_much(self) -> bool {
        self.backlog > BACKLOG_BYTES_MAX
    }
}

impl AddAssign for Unwritten {
    fn add_assign(&mut self, other: Unwritten) {
        self.bytes += other.bytes;
        self.backlog += other.backlog;
    }
}

impl SubAssign for Unwritten {
    fn sub_assign(&mut self, other: Unwritten) {
        self.bytes -= other.bytes;
        self.backlog -= other.backlog;
    }
}

/// The appends of a log that wait for the end of an earlier one.
#[derive(Debug)]
pub(super) struct Gathered {
    behind: DiskToken,
    appends: LogIo,
    bytes: u64,
}

impl Broker {
    pub(super) fn submit(&mut self, partition: &TopicPartition, mut io: LogIo, effects: &mut Effects) {
        if !io.has_room() {
            return;
        }
        io.take_each(|op, completion, turn| {
            if turn == Turn::Gathering
                && let Some(gathered) = self.gathered.get_mut(partition)
                && gathered.bytes + op.bytes() <= GATHERED_BYTES_MAX
            {
                gathered.bytes += op.bytes();
                gathered.appends.join(op, completion);
                return;
            }
            self.write_gathered(partition, Turn::InOrder, effects);
            self.hand_over(partition, (op, completion), turn, effects);
        });
        self.spare_io = io;
    }

    /// An operation of a log has ended: what was gathered behind it is next, unless it has failed and left a hole.
    pub(super) fn after_write(
        &mut self,
        (token, bytes): (DiskToken, Unwritten),
        partition: &TopicPartition,
        outcome: &DiskOutcome,
        effects: &mut Effects,
    ) {
        self.unwritten -= bytes;
        if self.gathered.get(partition).is_some_and(|gathered| gathered.behind == token) {
            match outcome {
                Ok(_) => self.write_gathered(partition, Turn::Gathering, effects),
                Err(_) => drop(self.gathered.remove(partition)),
            }
        }
    }

    /// Hands over what was gathered for a log. Its turn says whether more may be gathered behind it.
    pub(super) fn write_gathered(&mut self, partition: &TopicPartition, turn: Turn, effects: &mut Effects) {
        let Some(mut gathered) = self.gathered.remove(partition) else { return };
        gathered.appends.drain().for_each(|append| self.hand_over(partition, append, turn, effects));
    }

    fn hand_over(
        &mut self,
        partition: &TopicPartition,
        (op, completion): (DiskOp, LogCompletion),
        turn: Turn,
        effects: &mut Effects,
    ) {
        let DiskToken(number) = self.disk_token();
        let token = DiskToken(match turn {
            Turn::InOrder | Turn::Gathering => number,
            Turn::Passing => number | PASSING,
            Turn::Background => number | IN_BACKGROUND,
        });
        if turn == Turn::Gathering {
            self.gathered
                .insert(partition.clone(), Gathered { behind: token, appends: LogIo::default(), bytes: 0 });
        }
        self.taking_over.begins(token, partition, completion);
        let bytes = if matches!(op, DiskOp::Append { .. }) { op.bytes() } else { 0 };
        let leads = || self.replicas.get(partition).is_some_and(|replica| replica.leader().is_ok());
        let unwritten =
            Unwritten { bytes, backlog: if self.is_disk_behind() && leads() { bytes } else { 0 } };
        self.unwritten += unwritten;
        self.disk.insert(token, DiskWait::Log(partition.clone(), completion, unwritten));
        effects.push(Effect::Disk { token, op });
    }

    /// Whether appends come faster than the disk takes them.
    pub(super) fn is_disk_behind(&self) -> bool {
        self.unwritten.bytes > UNWRITTEN_BYTES_MAX
    }

    /// Whatever is gathered waits for something that will end, and what has ended does not count as unwritten.
    pub(super) fn writing_invariants(&self) {
        let mut sum = Unwritten::default();
        for wait in self.disk.values() {
            if let DiskWait::Log(.., unwritten) = wait {
                sum += *unwritten;
            }
        }
        assert_eq!(self.unwritten, sum);
        for (partition, Gathered { behind, .. }) in self.gathered.iter() {
            let waits = matches!(self.disk.get(behind), Some(DiskWait::Log(of, ..)) if of == partition);
            assert!(waits, "{partition}: appends are gathered behind nothing");
        }
    }
}
