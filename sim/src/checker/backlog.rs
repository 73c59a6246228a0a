//! Whether what is pending at the end of a run is a backlog of writes that still moves, or is stuck.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::id::{NodeId, PartitionIndex, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::{FinishedRun, Pending};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{Send, SendOutcome};
use crate::evidence::view::{PartitionView, Phase, holds};

/// How it stood with writes that still got through when the time to settle was over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Writes {
    /// Every send without an outcome was only just made.
    KeepUp,
    /// Some had waited for long, behind others, or a follower had not come to them yet.
    HeapedUp,
}

/// The last moments of the time to settle.
pub(super) struct Ending<'a, 'r> {
    run: &'a FinishedRun<'r>,
    /// When it was over.
    over: Instant,
    /// What moved within so long before is not stuck: a quarter of the time that recovery may take.
    stretch: Duration,
}

impl<'a, 'r> Ending<'a, 'r> {
    /// `None` if the run did not come to its final read.
    pub(super) fn of(run: &'a FinishedRun<'r>) -> Option<Ending<'a, 'r>> {
        Some(Ending { run, over: settled(run)?, stretch: run.recovery_time() / 4 })
    }

    /// Whether it was in the last stretch, or later.
    pub(super) fn is_late(&self, at: Instant) -> bool {
        self.over.since(at) <= self.stretch
    }

    fn is_recent(&self, at: Instant) -> bool {
        at <= self.over && self.is_late(at)
    }

    /// Whether something happened in each of the last three stretches. What was stuck until just now moves in the last one, too.
    fn is_steady(&self, times: impl Iterator<Item = Instant> + Clone) -> bool {
        let ages = times.filter(|at| *at <= self.over).map(|at| self.over.since(at));
        (0..3).all(|back| {
            ages.clone().any(|age| (self.stretch * back..=self.stretch * (back + 1)).contains(&age))
        })
    }

    /// Whether writes under way can explain it.
    pub(super) fn is_under_way(&self, what: &Pending) -> bool {
        let history = self.run.history;
        match what {
            Pending::Sends(_) => true,
            // Under a backlog the replicas are level only now and then, and the probe waits for such a moment.
            Pending::Probe => {
                let mut probes = history.sends.iter().flatten().filter(|send| !history.is_load(send.record));
                probes.next().is_some_and(|first| self.is_recent(first.invoked))
            }
            Pending::Behind { partition, follower: (_, first), .. }
            | Pending::Uncommitted { partition, high_watermark: first, .. } => self.moves(partition, *first),
            Pending::OutOfSync(partition, follower) => {
                self.run.partition(partition).is_some_and(|state| self.catches_up(state, *follower))
            }
            Pending::Operation(_) => self.reassignments_move(),
            Pending::NoLeader(_) | Pending::Rebalance(_) => false,
        }
    }

    /// Whether all that the operator has not ended are reassignments, each with a new replica that copies.
    fn reassignments_move(&self) -> bool {
        let unfinished =
            self.run.faults.iter().filter(|fault| fault.began.is_some() && fault.ended.is_none());
        let copies = unfinished.map(|fault| {
            let mut moves = self.run.view.hits.assignment(self.run.plan, fault).into_iter().flatten();
            moves.any(|(partition, replicas)| {
                let state = self.run.partition(partition);
                state.is_some_and(|state| replicas.iter().any(|replica| self.catches_up(state, *replica)))
            })
        });
        copies.min() == Some(true)
    }

    /// A lag is no standstill if the high watermark has moved, or if the first batch that waits has only just been written.
    fn moves(&self, partition: &TopicPartition, first: Offset) -> bool {
        let Some(state) = self.run.partition(partition) else { return false };
        let leader = state.legitimate_leader().map(|(leader, _)| leader);
        let written =
            state.appends.iter().rfind(|it| Some(it.broker) == leader && holds(&it.batch, first, None));
        state.readable.iter().any(|(at, _)| self.is_recent(*at))
            || written.is_some_and(|it| self.is_recent(it.at))
    }

    /// Whether a follower copied all the time without cutting its log, and what it copied last had waited for long.
    fn catches_up(&self, state: &PartitionView, follower: NodeId) -> bool {
        let cut = state.cuts.iter().rfind(|it| it.broker == follower && it.at <= self.over).map(|it| it.at);
        let mut own = state
            .appends
            .iter()
            .filter(|it| it.broker == follower && cut < Some(it.at) && it.at <= self.over);
        let has_waited = |batch| {
            state.appends.iter().find(|it| it.batch == batch).is_some_and(|it| !self.is_recent(it.at))
        };
        self.is_steady(own.clone().map(|it| it.at))
            && own.next_back().is_some_and(|last| has_waited(last.batch))
    }

    fn acknowledged(&self) -> impl Iterator<Item = &'a Send> {
        self.run.history.load_sends().map(|(_, send)| send).filter(|send| send.acknowledged().is_some())
    }

    fn answered_lately(&self) -> impl Iterator<Item = &'a Send> {
        self.acknowledged().filter(|send| send.completed.is_some_and(|at| self.is_recent(at)))
    }

    /// The queues in which a send got through that had waited for long.
    fn backlogs(&self) -> BTreeSet<(u32, &'a TopicPartition)> {
        self.answered_lately().filter(|send| !self.is_recent(send.invoked)).filter_map(queue).collect()
    }

    /// The clients whose sends still get through, to each partition and to any.
    fn served(&self) -> BTreeSet<(u32, Option<PartitionIndex>)> {
        let run = self.run;
        let mut served: BTreeSet<_> = self
            .answered_lately()
            .flat_map(|send| [(send.record.producer, send.placed), (send.record.producer, None)])
            .collect();
        // A broker takes the requests of a connection one by one. Behind the backlog of one partition, the retries for its others
        // may time out again and again.
        let leader = |name: &TopicPartition| Some(run.partition(name)?.legitimate_leader()?.0);
        for (producer, busy) in self.backlogs() {
            let beside =
                run.view.partitions.keys().filter(|it| it.topic == busy.topic && leader(it) == leader(busy));
            served.extend(beside.map(|it| (producer, Some(it.partition))));
        }
        served
    }

    /// The sends that have waited for long, of clients that get nothing through.
    pub(super) fn stuck(&self) -> Vec<&'a Send> {
        let (served, mut waiting) = (self.served(), waiting_within_quota(self.run));
        waiting
            .retain(|send| !self.is_recent(send.invoked) && !served.contains(&(send.record.producer, None)));
        waiting
    }

    /// What allows that the clients of a table get nothing through, though the cluster may be well.
    pub(super) fn held_up_by_its_own(&self, table: &str) -> Option<Allowance> {
        let run = self.run;
        let own = run.stopped_by_a_limit(Some(table)).or_else(|| run.retries_in_vain(table));
        own.map(Allowance::from).or_else(|| {
            let group = run.plan.consumers.iter().find(|it| it.name == table)?;
            let subject = Subject::new(Reach::Coordination, self.over).written_by([table]);
            run.judge(&subject, || run.restarts_for_refused_writes(group, self.over))
        })
    }

    /// `None` if something is pending that writes under way do not explain, or if any of them were stuck.
    pub(super) fn writes(&self, pending: &[Pending]) -> Option<Writes> {
        let run = self.run;
        if !pending.iter().all(|what| self.is_under_way(what)) {
            return None;
        }
        let served = self.served();
        let mut state = if pending.iter().any(Pending::is_copy) { Writes::HeapedUp } else { Writes::KeepUp };
        let mut stuck = BTreeSet::new();
        for send in waiting_within_quota(run) {
            // An old send must be in a queue that moves. A new one may be its client's first for the partition.
            let is_old = !self.is_recent(send.invoked);
            if !served.contains(&(send.record.producer, send.placed.filter(|_| is_old))) {
                stuck.insert(run.producer(send.record.producer)?.name);
            } else if is_old {
                state = Writes::HeapedUp;
            }
        }
        // Who is stuck for a known reason says nothing about the backlog of the others.
        if !stuck.iter().all(|table| self.held_up_by_its_own(table).is_some()) {
            return None;
        }
        let was_worked_off = || {
            let backlogs = self.backlogs();
            let of_backlogs =
                self.acknowledged().filter(|send| queue(send).is_some_and(|it| backlogs.contains(&it)));
            let answers: Vec<Instant> = of_backlogs.filter_map(|send| send.completed).collect();
            let is_copied =
                |state: &PartitionView| state.replicas.keys().any(|replica| self.catches_up(state, *replica));
            self.is_steady(answers.iter().copied()) || run.view.partitions.values().any(is_copied)
        };
        match state {
            Writes::HeapedUp => Some(state),
            // Without a backlog it is the cluster that took so long.
            Writes::KeepUp if pending.contains(&Pending::Probe) => {
                was_worked_off().then_some(Writes::HeapedUp)
            }
            Writes::KeepUp => stuck.is_empty().then_some(state),
        }
    }
}

/// The client of an acknowledged send, and its partition.
fn queue(send: &Send) -> Option<(u32, &TopicPartition)> {
    Some((send.record.producer, send.acknowledged()?.0))
}

/// When the time to settle was over.
pub(super) fn settled(run: &FinishedRun<'_>) -> Option<Instant> {
    run.view.began(Phase::FinalRead)
}

/// The sends that had no outcome when the time to settle was over, but for those of clients that send more than their quota. They may get
/// one during the final read.
pub(super) fn waiting_within_quota<'a>(run: &'a FinishedRun<'_>) -> Vec<&'a Send> {
    let at = settled(run).unwrap_or(run.end);
    let was_open = |send: &Send| {
        send.invoked <= at
            && (send.outcome == SendOutcome::Pending || send.completed.is_some_and(|ended| ended > at))
    };
    let is_over = |table: &str| {
        let own = run.plan.producers.iter().find(|producer| producer.name == table);
        own.is_some_and(|producer| producer.exceeded_quota().is_some())
    };
    let waiting = run.history.load_sends().filter(|(_, send)| was_open(send));
    waiting.filter(|(info, _)| !info.table.as_deref().is_some_and(is_over)).map(|(_, send)| send).collect()
}
