//! Rot that stops a consumer group until a sound copy takes over. Nothing repairs a damaged batch: consumers and followers ask for it again and again.

use std::collections::BTreeSet;

use bytes::Bytes;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{RecordBatch, batches};
use tribunal_engine::time::{Duration, Instant};

use super::super::group::hanging_transaction_ahead;
use super::super::{Excuse, ROT, broken_disk};
use crate::checker::FinishedRun;
use crate::checker::group::Group;
use crate::checker::group::lag::Lag;
use crate::evidence::view::What;
use crate::scenario::plan::ConsumerPlan;

/// What a consumer comes to next in a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Next {
    Damage,
    Record,
    End,
}

/// Where a group stands in a partition, and how it reads there.
struct Place {
    position: Offset,
    read_committed: bool,
    /// A broker looks for the position from the entry of the index before it, and stumbles over damage so many bytes back.
    index_interval: usize,
}

impl FinishedRun<'_> {
    /// Excuses that a group stands still until then: wherever records wait, it has come to a damaged batch, or in some partitions to a
    /// transaction that may hang; or a log that it needs commits nothing more. Or that was so shortly before:
    /// a group needs a while to go on once a sound copy has taken over.
    pub(in crate::checker) fn stopped_by_rot(&self, table: &ConsumerPlan, until: Instant) -> Option<Excuse> {
        let group = self.group_of(table)?;
        let written = self.logs_written_by(table);
        let is_stopped = |before: Duration| {
            let at = Instant::START.after(until.since(Instant::START).saturating_sub(before));
            let waiting =
                group.partitions.iter().filter_map(|one| Some((one, self.waits_at_damage(group, one, at)?)));
            let (damaged, sound): (Vec<_>, Vec<_>) = waiting.partition(|(_, at_damage)| *at_damage);
            let cannot_read = !damaged.is_empty()
                && sound.iter().all(|(one, _)| hanging_transaction_ahead(self, group, one, at).is_some());
            cannot_read || written.iter().any(|log| self.followers_wait_at_damage(log, at))
        };
        // The step that ends a standstill is no part of it.
        [Duration::from_nanos(1), self.recovery_time()].into_iter().any(is_stopped).then(|| broken_disk(ROT))
    }

    /// Whether rot keeps the group from the next record of a partition; `None` if no record waits there.
    fn waits_at_damage(&self, group: &Group<'_>, name: &TopicPartition, at: Instant) -> Option<bool> {
        let lag = i64::try_from(Lag::in_partition(group, name).at(at)).ok().filter(|lag| *lag > 0)?;
        let state = self.partition(name)?;
        let position = state.readable.iter().rfind(|(since, _)| *since <= at)?.1.plus(-lag);
        // The lag goes by the highest commit. A coordinator that has lost it sends the group back.
        let told = self.history.committed_at_end.get(group.id);
        let back = told.map(|told| told.get(name).copied().unwrap_or(state.log_start));
        let (log, has_lost) =
            (self.log_of_group(group.id), |log, by| self.coordinator_lost(log, Instant::START, by).is_some());
        // What it tells at the end says nothing about a time before its first loss.
        let back = back.filter(|back| *back < position && (has_lost(&log, at) || !has_lost(&log, self.end)));
        back.and_then(|back| self.is_damaged_at(group, (name, back), at))
            .filter(|is_damaged| *is_damaged)
            .or_else(|| self.is_damaged_at(group, (name, position), at))
    }

    /// The same if the group is at this position.
    fn is_damaged_at(
        &self,
        group: &Group<'_>,
        (name, position): (&TopicPartition, Offset),
        at: Instant,
    ) -> Option<bool> {
        let (state, config) = (self.partition(name)?, &group.table.config);
        let topic = self.plan.topics.iter().find(|topic| topic.name == name.topic)?;
        let place = Place {
            position,
            read_committed: config.read_committed,
            index_interval: usize::try_from(topic.config.log.index_interval_bytes).ok()?,
        };
        // After a restart a leader may know a lower high watermark than there was.
        let has_all = state.legitimate_leader().is_some_and(|(_, it)| it.high_watermark <= place.position);
        // Both go by the last leader, so they say nothing about a time before its election.
        let is_held_back = has_all
            || self.needs_high_watermark_to_move(group.table, name)
            || self.had_election_since(name, at);
        if is_held_back && self.followers_wait_at_damage(name, at) {
            return Some(true);
        }
        let next = |broker: NodeId| {
            let log = self.replica_logs.get(&(name.clone(), broker))?;
            Some(place.next_in(log, state.replicas.get(&broker)?.end()))
        };
        let leader = state.legitimate_leader().map(|(leader, _)| leader);
        let led_by = self.leader_at(name, at);
        // A consumer that names its rack may be sent to a follower.
        let is_asked = |broker: &NodeId| led_by == Some(*broker) || !config.client_rack.is_empty();
        let mut rotten = self.rot_in(name, ".log").filter(|rot| rot.at <= at && is_asked(&rot.node));
        if rotten.any(|rot| self.lost_since(name, rot.node, place.position, at)) {
            return Some(true);
        }
        let mut asked = state.replicas.keys().copied().filter(is_asked);
        let at_damage =
            asked.any(|broker| self.rotted(name, broker, at) && next(broker) == Some(Next::Damage));
        (leader.and_then(next) != Some(Next::End)).then_some(at_damage)
    }

    /// Whether a replica has lost its copy of an offset since a time, and with it the proof of damage there: a restart cuts a log
    /// where it is damaged. The fault is proof enough then.
    fn lost_since(&self, name: &TopicPartition, broker: NodeId, offset: Offset, at: Instant) -> bool {
        self.partition(name).is_some_and(|state| {
            let mut cuts = state.cuts.iter().filter(|cut| cut.broker == broker && at <= cut.at);
            !state.replicas.contains_key(&broker) || cuts.any(|cut| cut.to <= offset)
        })
    }

    /// The same for the next batch of a follower that was behind at that time.
    fn lost_what_followers_needed(&self, name: &TopicPartition, leader: NodeId, at: Instant) -> bool {
        let Some(state) = self.partition(name) else { return false };
        let end = |broker: NodeId| {
            let last = state.appends.iter().rfind(|it| it.broker == broker && it.at <= at);
            last.map_or(Offset::ZERO, |it| it.batch.last.next())
        };
        let mut ends = state.replicas.keys().map(|broker| end(*broker));
        ends.any(|needed| needed < end(leader) && self.lost_since(name, leader, needed, at))
    }

    /// Whether a log has too few replicas in sync at a time, and followers cannot copy what has rotted at its leader.
    pub(in crate::checker::rule) fn followers_wait_at_damage(
        &self,
        log: &TopicPartition,
        at: Instant,
    ) -> bool {
        let (mut led_by, mut in_sync, mut is_told) = (None, &[][..], false);
        // Under the last leader: the followers that came to damage, and those of them that have left the ISR lately.
        let (mut told, mut dropped) = (BTreeSet::new(), BTreeSet::<NodeId>::new());
        for happening in self.happenings_of_log(log).iter().take_while(|happening| happening.at <= at) {
            let What::Event(event) = &happening.what else { continue };
            match event {
                Event::BatchDamaged { file: None, .. } => {
                    is_told = true;
                    told.extend(happening.node);
                }
                Event::LeaderElected { leader, isr, .. } => {
                    (led_by, in_sync) = (*leader, isr);
                    told.clear();
                    dropped.clear();
                }
                Event::IsrChanged { isr, .. } => {
                    // A follower that has all below the high watermark gets in again and again, and never helps to move it.
                    if at.since(happening.at) <= self.recovery_time() {
                        dropped.extend(in_sync.iter().filter(|it| told.contains(*it) && !isr.contains(it)));
                    }
                    in_sync = isr;
                }
                _ => {}
            }
        }
        // A rotten offset may go untold: a follower takes a batch that lies too far ahead for one behind a gap.
        let replicas = self.partition(log).into_iter().flat_map(|state| &state.replicas);
        let mut ends = replicas.filter(|(broker, _)| Some(**broker) != led_by).map(|(_, it)| it.end());
        let is_stuck = is_told
            || led_by.is_some_and(|leader| self.lost_what_followers_needed(log, leader, at))
            || ends
                .any(|end| self.misplaced(log, end).or_else(|| self.misplaced(log, end.plus(-1))).is_some());
        let copies = in_sync.iter().filter(|broker| !dropped.contains(broker)).count();
        is_stuck
            && copies < self.least_in_sync(log)
            && led_by.is_some_and(|leader| self.rotted(log, leader, at))
    }
}

impl Place {
    /// What comes next in the bytes of a log that ends at `end`. Of a log that was cut or set aside none may be left: then the fault has to do as proof.
    fn next_in(&self, log: &Bytes, end: Offset) -> Next {
        // Places in the log: of the last damage, and of the last batch that the group has passed.
        let (mut damage, mut passed) = (log.is_empty().then_some(0), 0);
        let (mut byte, mut offset, mut next) = (0, Offset::ZERO, Next::End);
        while byte < log.len() && next == Next::End {
            // The checksum does not cover the offsets.
            let fits = |batch: &RecordBatch| offset <= batch.base_offset() && batch.next_offset() <= end;
            let Some(batch) = batches(log.slice(byte..)).next().and_then(Result::ok).filter(fits) else {
                // Its length may be what has rotted, so the next batch may begin anywhere.
                damage = Some(byte);
                byte += 1;
                continue;
            };
            offset = batch.next_offset();
            if offset <= self.position {
                passed = byte;
            } else if self.is_given_a_record_of(&batch) {
                next = Next::Record;
            }
            byte += batch.size();
        }
        if damage.is_some_and(|damage| passed <= damage + self.index_interval) { Next::Damage } else { next }
    }

    /// Whether that is certain: a transaction may have been aborted.
    fn is_given_a_record_of(&self, batch: &RecordBatch) -> bool {
        let is_hidden = batch.is_control() || self.read_committed && batch.is_transactional();
        !is_hidden && batch.records().into_iter().flatten().flatten().any(|one| one.offset >= self.position)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::config::OffsetReset;
    use tribunal_engine::epoch::{LeaderEpoch, PartitionEpoch};
    use tribunal_engine::event::ElectionReason;
    use tribunal_engine::record::{BatchBuilder, Compression};
    use tribunal_engine::time::Timestamp;

    use super::*;
    use crate::checker::group::sample::GroupSample;
    use crate::evidence::view::Cut;
    use crate::scenario::Guarantee;

    const ROT: &str = "disk-corrupt (rare hardware)";

    /// Ten batches of one record each, and each longer than `index.interval.bytes`. A bit of these (batch, byte) is turned over.
    fn disk(rot: &[(i64, usize)]) -> Bytes {
        let batch = |base: i64| {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.push(Timestamp(0), None, Some([7_u8; 5_000].as_slice()), &[]);
            let batch = RecordBatch::parse(builder.build()).expect("a sound batch");
            let mut bytes = batch.with_position(Offset(base), LeaderEpoch(0)).to_bytes().to_vec();
            for (_, byte) in rot.iter().filter(|(rotten, _)| *rotten == base) {
                bytes[*byte] ^= 1;
            }
            bytes
        };
        (0..10).flat_map(batch).collect()
    }

    /// Broker 1 leads `orders/0`, where the group stands at 5 of 10 for a minute. Bits rot on the disk of `broker`.
    fn stands_still(broker: i32, rot: &[(i64, usize)]) -> GroupSample {
        let mut sample = GroupSample::new();
        sample.life("billing-0", "a");
        sample.drop_timeouts();
        let run = &mut sample.sample;
        run.elect(1, 0, &[1, 2]);
        run.append(1, 0, 9, 0, true);
        run.high_watermark(1, 10);
        run.replica_logs.insert((run.partition.clone(), NodeId(1)), disk(rot));
        run.rots(broker, "orders-0/0.log");
        sample.committed(20, 0, 5, ("a", 1, 1));
        sample
    }

    #[test]
    fn a_group_may_stand_still_at_a_rotten_batch_and_nowhere_else() {
        let verdict = |broker: i32, rot: &[(i64, usize)]| {
            stands_still(broker, rot).sample.judged(Guarantee::GroupsProgress)
        };
        for (byte, what) in [(100, "a value"), (9, "the length"), (3, "the offset")] {
            assert_eq!(verdict(1, &[(5, byte)]), ROT, "{what}");
            assert_eq!(verdict(1, &[(1, byte), (5, byte)]), ROT, "{what}, and before");
            assert_eq!(verdict(1, &[(1, byte)]), "Broken", "{what}, long passed");
            assert_eq!(verdict(1, &[(6, byte)]), "Broken", "{what}, behind a sound record");
        }
        assert_eq!(verdict(1, &[]), "Broken", "another file has rotted");
        assert_eq!(verdict(2, &[(5, 100)]), "Broken", "no fault explains the damage");
    }

    #[test]
    fn a_group_that_is_sent_back_to_rot_has_not_stood_there_before() {
        // The coordinator loses the commit, and tells offset 1 at the end.
        let waits_at_second_30 = |lost: u64| {
            let mut sample = stands_still(1, &[(1, 100)]);
            let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
            let partition = TopicPartition::new("__consumer_offsets", home.0);
            let (leader, isr) = (Some(NodeId(2)), vec![NodeId(2)]);
            let (epoch, reason) = (LeaderEpoch(1), ElectionReason::Unclean);
            let elected = Event::LeaderElected { partition, leader, epoch, isr, reason };
            sample.happens(lost, 100, What::Event(elected));
            let name = sample.sample.partition.clone();
            let told = [(name.clone(), Offset(1))].into();
            sample.sample.history.committed_at_end.insert("billing".to_owned(), told);
            let run = sample.sample.finished();
            let group = run.group_of(&run.plan.consumers[0]).expect("it has members");
            run.waits_at_damage(group, &name, Instant::START.after(Duration::from_secs(30)))
        };
        assert_eq!([20_000, 40_000].map(waits_at_second_30), [Some(true), Some(false)]);
    }

    #[test]
    fn a_group_may_still_stand_at_rot_just_after_a_sound_copy_has_taken_over() {
        // The run ends at second 60.
        let verdict = |elected: u64| {
            let mut sample = stands_still(1, &[(5, 100)]);
            let partition = sample.sample.partition.clone();
            sample.sample.append(2, 0, 9, 0, false);
            sample.sample.replica_logs.insert((partition.clone(), NodeId(2)), disk(&[]));
            let (leader, isr) = (Some(NodeId(2)), vec![NodeId(2), NodeId(1)]);
            let (epoch, reason) = (LeaderEpoch(1), ElectionReason::Preferred);
            sample.happens(
                elected,
                100,
                What::Event(Event::LeaderElected { partition, leader, epoch, isr, reason }),
            );
            sample.sample.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(59_000), ROT);
        assert_eq!(verdict(1_000), "Broken", "it has had time to read that copy");
    }

    #[test]
    fn the_fault_is_proof_enough_if_a_restart_has_cut_the_log_of_the_leader_since() {
        // No damage is on the disk at the end. A crash at second 58 leaves the log of a broker with so many records.
        let verdict = |rotten: i32, (crashed, left): (i32, i64)| {
            let mut sample = stands_still(rotten, &[]);
            sample.sample.append(2, 0, 9, 0, false);
            sample.has_a_fault((58_000, 59_000));
            let state = sample.sample.view.partitions.get_mut(&sample.sample.partition).expect("it is there");
            let at = Instant::START.after(Duration::from_secs(59));
            state.cuts.push(Cut {
                at,
                broker: NodeId(crashed),
                lost: Vec::new(),
                to: Offset(left),
                why: String::new(),
            });
            sample.sample.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(1, (1, 5)), ROT);
        assert_eq!(verdict(1, (1, 6)), "Broken", "the record that the group needs was sound");
        assert_eq!(verdict(1, (2, 5)), "Broken", "another log was cut");
        assert_eq!(verdict(2, (2, 5)), "Broken", "the group does not read from that broker");
    }

    #[test]
    fn a_follower_that_waits_at_damage_and_keeps_leaving_the_isr_does_not_count() {
        // Broker 1 leads. Broker 2 leaves the ISR and is back at once. The run ends at second 60.
        let is_blocked = |told_by: i32, left: u64| {
            let mut sample = stands_still(1, &[]);
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = 2;
            let partition = || TopicPartition::new("__consumer_offsets", 0);
            sample.sample.rots(1, "__consumer_offsets-0/0.log");
            let (one, both) = (vec![NodeId(1)], vec![NodeId(1), NodeId(2)]);
            let (leader, epoch, reason) = (Some(NodeId(1)), LeaderEpoch(0), ElectionReason::Created);
            let elected =
                Event::LeaderElected { partition: partition(), leader, epoch, isr: both.clone(), reason };
            sample.happens(30, 100, What::Event(elected));
            let damaged = Event::BatchDamaged { partition: partition(), at: Offset(3), file: None };
            sample.happens(40, told_by, What::Event(damaged));
            for isr in [one, both] {
                let changed =
                    Event::IsrChanged { partition: partition(), isr, partition_epoch: PartitionEpoch(1) };
                sample.happens(left, 100, What::Event(changed));
            }
            let run = sample.sample.finished();
            run.commits_nothing(&partition(), run.end).is_some()
        };
        assert!(is_blocked(2, 59_000));
        assert!(!is_blocked(2, 1_000), "it has stayed in sync since");
        assert!(!is_blocked(3, 59_000), "another one has come to the damage");
    }

    #[test]
    fn rot_in_one_partition_does_not_stop_a_group_in_another() {
        let mut sample = stands_still(1, &[(5, 100)]);
        let mut other = sample.sample.view.partitions[&sample.sample.partition].clone();
        other.readable = vec![(Instant::START, Offset(10))];
        sample.sample.view.partitions.insert(TopicPartition::new("orders", 1), other);
        assert_eq!(sample.sample.judged(Guarantee::GroupsProgress), "Broken");
    }

    #[test]
    fn a_group_may_wait_at_a_high_watermark_that_has_gone_back_while_followers_wait_at_damage() {
        // Broker 2 needs the leader's batch at offset 10, which says on the disk that it lies at `stored`.
        let verdict = |high_watermark: i64, is_told: bool, stored: i64| {
            let batch = |base: i64| {
                let mut builder = BatchBuilder::new(Compression::None);
                builder.push(Timestamp(0), None, None, &[]);
                let batch = RecordBatch::parse(builder.build()).expect("a sound batch");
                batch.with_position(Offset(base), LeaderEpoch(0))
            };
            let mut sample = stands_still(1, &[]);
            let run = &mut sample.sample;
            run.plan.consumers[0].config.auto_offset_reset = OffsetReset::Earliest;
            let partition = run.partition.clone();
            run.append(2, 0, 9, 0, false);
            run.event(
                1,
                Event::Appended { partition: partition.clone(), batch: batch(10).id(), as_leader: true },
            );
            let log = [disk(&[]), batch(stored).to_bytes()].concat();
            run.replica_logs.insert((partition.clone(), NodeId(1)), log.into());
            run.elect(1, 1, &[1]);
            run.high_watermark(1, high_watermark);
            if is_told {
                run.event(2, Event::BatchDamaged { partition, at: Offset(10), file: None });
            }
            run.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(5, true, 10), ROT);
        assert_eq!(verdict(5, false, 266), ROT, "the offset has rotted");
        assert_eq!(verdict(5, false, 10), "Broken", "no follower has come to damage");
        assert_eq!(verdict(6, true, 10), "Broken", "a record can be read");
    }

    #[test]
    fn a_new_leader_whose_followers_wait_at_damage_does_not_tell_where_its_log_ends() {
        let verdict = |reset: OffsetReset, end: i64| {
            let mut sample = stands_still(1, &[]);
            let run = &mut sample.sample;
            run.plan.consumers[0].config.auto_offset_reset = reset;
            (10..end).for_each(|offset| run.append(1, offset, offset, 0, true));
            run.elect(1, 1, &[1]);
            run.event(
                2,
                Event::BatchDamaged { partition: run.partition.clone(), at: Offset(10), file: None },
            );
            run.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(OffsetReset::Latest, 12), ROT);
        assert_eq!(verdict(OffsetReset::Latest, 10), "Broken", "all that it began with is committed");
        assert_eq!(verdict(OffsetReset::Earliest, 12), "Broken", "it tells where its log begins");
    }

    #[test]
    fn a_group_cannot_commit_while_rot_keeps_followers_out_of_the_isr() {
        let verdict = |broker: i32, isr: &[i32], is_told: bool| {
            let mut sample = stands_still(broker, &[]);
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = 2;
            let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
            let partition = TopicPartition::new("__consumer_offsets", home.0);
            sample.sample.rots(broker, &format!("__consumer_offsets-{}/0.log", home.0));
            if is_told {
                let damaged = Event::BatchDamaged { partition: partition.clone(), at: Offset(3), file: None };
                sample.happens(30, 3, What::Event(damaged));
            }
            let isr: Vec<NodeId> = isr.iter().copied().map(NodeId).collect();
            let (leader, epoch, reason) = (Some(NodeId(1)), LeaderEpoch(2), ElectionReason::LeaderLost);
            sample.happens(
                40,
                100,
                What::Event(Event::LeaderElected { partition, leader, epoch, isr, reason }),
            );
            sample.sample.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(1, &[1], true), ROT);
        assert_eq!(verdict(1, &[1, 2], true), "Broken", "enough are in sync");
        assert_eq!(verdict(1, &[1], false), "Broken", "no follower has come to damage");
        assert_eq!(verdict(2, &[1], true), "Broken", "the disk of the leader is sound");
    }
}
