//! The replicas of one partition at any time.

use std::collections::BTreeSet;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{BrokerLane, BrokerState, PlaybackStep, RecordAtStep, ReplicaAtStep};
use tribunal_scenario::Guarantee;

use super::Found;
use crate::checker::no_acked_record_lost::Lost;
use crate::evidence::view::{ClusterEventKind, PartitionView};
use crate::judge::chain::log_at;
use crate::judge::promise::{self, Judgement};
use crate::run::RunOutcome;

/// Offsets that are drawn.
const OFFSETS_MAX: usize = 10;

pub(super) struct Logs<'a> {
    run: &'a RunOutcome,
    name: &'a TopicPartition,
    state: &'a PartitionView,
    brokers: &'a [BrokerLane],
    /// The offset that the run is about.
    focus: Option<Offset>,
    /// The offset and the epoch of the acknowledged records that are lost, as far as they are known.
    lost: BTreeSet<(Offset, i32)>,
}

impl<'a> Logs<'a> {
    pub(super) fn of(
        run: &'a RunOutcome,
        name: &'a TopicPartition,
        focus: Option<Offset>,
        found: &Found<'a>,
        judgements: &[Judgement<'_>],
    ) -> Logs<'a> {
        let state = &run.view.partitions[name];
        let violations = promise::on(judgements, Guarantee::NoAckedRecordLost)
            .into_iter()
            .flat_map(|one| &one.finding.violations);
        let all =
            violations.filter_map(|one| Lost::of(&run.history, one)).filter(|lost| lost.partition == name);
        let acknowledged = all.filter_map(|lost| {
            let given = state
                .acknowledgements_between(lost.offset?, lost.send.invoked, lost.send.completed)
                .next()?;
            Some((lost.offset?, given.epoch.0))
        });
        let mut lost: BTreeSet<(Offset, i32)> = acknowledged.collect();
        // With acks=0, no response names an offset.
        let traced = found.losses.chains.iter().filter(|chain| chain.partition == *name);
        lost.extend(traced.filter_map(|chain| Some((chain.offset?, chain.epoch?.0))));
        for grid in found.losses.grid.iter().filter(|grid| grid.partition == *name) {
            let cells =
                grid.moments.iter().flat_map(|moment| &moment.rows).flat_map(|row| (0..).zip(&row.cells));
            lost.extend(cells.filter_map(|(column, cell)| {
                cell.as_ref().filter(|cell| cell.lost).map(|cell| (grid.first.plus(column), cell.epoch.0))
            }));
        }
        Logs { run, name, state, brokers: found.brokers, focus, lost }
    }

    /// A step with the partition's part filled in.
    pub(super) fn at(&self, at: Instant) -> PlaybackStep {
        let (mut step, mut replicas) = (PlaybackStep::default(), BTreeSet::new());
        for cluster_event in
            self.run.view.cluster_events.iter().take_while(|cluster_event| cluster_event.at <= at)
        {
            let ClusterEventKind::Event(event) = &cluster_event.what else { continue };
            match event {
                Event::LeaderElected { partition, leader, epoch, isr, .. } if partition == self.name => {
                    (step.leader, step.epoch) = (leader.map(|leader| leader.0), epoch.0);
                    step.isr = isr.iter().map(|broker| broker.0).collect();
                }
                Event::IsrChanged { partition, isr, .. } if partition == self.name => {
                    step.isr = isr.iter().map(|broker| broker.0).collect();
                }
                Event::BecameLeader { partition, .. } | Event::BecameFollower { partition, .. }
                    if partition == self.name =>
                {
                    replicas.extend(cluster_event.node);
                }
                Event::ReplicaRemoved { partition, .. } if partition == self.name => {
                    replicas.retain(|broker| Some(*broker) != cluster_event.node);
                }
                _ => {}
            }
        }
        step.isr.sort_unstable();
        let logs: Vec<_> = replicas
            .into_iter()
            .map(|broker| (broker, self.start(broker, at), log_at(self.state, broker, at)))
            .collect();
        let ends: Vec<Offset> = logs
            .iter()
            .map(|(_, start, log)| log.last().map_or(*start, |last| last.last.next().max(*start)))
            .collect();
        let offsets = self.offsets(&ends);
        for ((broker, start, log), end) in logs.iter().zip(ends) {
            let record = |offset: &Offset| {
                let batch = log.get(log.partition_point(|batch| batch.last < *offset))?;
                let epoch = batch.epoch.0;
                (batch.base.max(*start) <= *offset)
                    .then(|| RecordAtStep { epoch, lost: self.lost.contains(&(*offset, epoch)) })
            };
            let (state, started_ns) = self.process(*broker, at);
            let moves =
                &self.state.high_watermarks[..self.state.high_watermarks.partition_point(|one| one.at <= at)];
            let last = moves
                .iter()
                .rev()
                .take_while(|one| one.at.as_nanos() >= started_ns)
                .find(|one| one.broker == *broker);
            step.replicas.push(ReplicaAtStep {
                broker: broker.0,
                state,
                log_end: number(end),
                high_watermark: (state != BrokerState::Down)
                    .then(|| number(last.map_or(*start, |one| one.to).min(end))),
                records: offsets.iter().map(record).collect(),
            });
        }
        PlaybackStep { offsets: offsets.into_iter().map(number).collect(), ..step }
    }

    /// Those around the focus once a log has reached it, then the last of each log, then what precedes the longest log's end.
    fn offsets(&self, ends: &[Offset]) -> BTreeSet<Offset> {
        let end = ends.iter().max().copied().unwrap_or(Offset::ZERO);
        let around = self
            .focus
            .into_iter()
            .filter(|focus| *focus < end)
            .flat_map(|focus| (-2..=3).map(move |by| focus.plus(by)));
        let last = [-1, -2].into_iter().flat_map(|by| ends.iter().map(move |end| end.plus(by)));
        let wanted = [end.plus(-1)]
            .into_iter()
            .chain(around)
            .chain(last)
            .chain((1..=OFFSETS_MAX as i64).map(|by| end.plus(-by)));
        let mut offsets = BTreeSet::new();
        for offset in wanted.filter(|offset| (Offset::ZERO..end).contains(offset)) {
            if offsets.len() < OFFSETS_MAX {
                offsets.insert(offset);
            }
        }
        offsets
    }

    fn start(&self, broker: NodeId, at: Instant) -> Offset {
        let last = self.state.deletions.iter().rfind(|one| one.broker == broker && one.at <= at);
        last.map_or(Offset::ZERO, |one| one.log_start)
    }

    /// The state of a broker, and since when its process has run: a high watermark does not outlive it.
    fn process(&self, broker: NodeId, at: Instant) -> (BrokerState, u64) {
        let states = self.brokers.iter().filter(|lane| lane.broker == broker.0).flat_map(|lane| &lane.states);
        states.take_while(|one| one.start_ns <= at.as_nanos()).fold(
            (BrokerState::Up, 0),
            |(_, started), one| {
                (one.state, if one.state == BrokerState::Down { one.end_ns } else { started })
            },
        )
    }
}

fn number(offset: Offset) -> u64 {
    u64::try_from(offset.0).unwrap_or(0)
}
