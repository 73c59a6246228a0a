//! Tiny runs made by hand, for tests: a history as clients saw it, and a script of events for a view.
//!
//! One partition, `orders/0`, three replicas, two of them as `min.insync.replicas` unless changed. Every event
//! comes a millisecond after the one before.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tribunal_engine::epoch::{LeaderEpoch, PartitionEpoch};
use tribunal_engine::event::{BatchId, ElectionReason, Event, TruncationReason};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Instant, Timestamp};
use tribunal_scenario::action::Action;
use tribunal_scenario::disk_fault::DiskFaultKind;
use tribunal_scenario::{Guarantee, Plan};

use super::{AllowedBy, Checker, Finding, FinishedRun, Known, Recovery, Violation};
use crate::evidence::damage::{Damage, DamageKind};
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::evidence::history::{
    History, ProducerInfo, Read, Reader, RecordId, Send, SendFailure, SendOutcome,
};
use crate::evidence::view::{BitFlip, ClusterEvent, ClusterEventKind, ClusterView, PartitionView, Phase};
use crate::judge::promise::{Verdict, judge};
use crate::ledger::{Evidence, Ledger, Listener};
use crate::run::RunOutcome;

/// A scenario with one producer table; `changes` replaces parts of the text.
pub(crate) fn plan(changes: &[(&str, &str)]) -> Plan {
    let mut text = r#"format = 1
name = "Sample"
hypothesis = "None."
expect = [{ that = "holds no-acked-record-lost" }]
[run]
duration = "10s"
settle = "10s"
seeds = "1"
[cluster]
brokers = 3
[topic.orders]
partitions = 1
replication = 3
config = { "min.insync.replicas" = 2 }
[producer.checkout]
topic = "orders"
count = 1
rate = "50/s"
value-size = "200B"
config = { "enable.idempotence" = false, acks = "all", "max.in.flight.requests.per.connection" = 5, "retries" = 10 }
[consumer.audit]
topics = ["orders"]
"#
    .to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "the sample has no `{from}`");
        text = text.replace(from, to);
    }
    let (mut scenario, _) = tribunal_scenario::parse("sample.toml", &text)
        .unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
    scenario.variants.remove(0)
}

/// What the ledger hears.
enum Heard {
    ClusterEvent(ClusterEvent),
    Damage(Damage),
    Start(Instant, NodeId, Offset),
}

const END_NANOS: u64 = 60_000_000_000;

/// A run made by hand.
pub(crate) struct Sample {
    pub(crate) partition: TopicPartition,
    pub(crate) history: History,
    pub(crate) view: ClusterView,
    pub(crate) replica_logs: BTreeMap<(TopicPartition, NodeId), Bytes>,
    pub(crate) recovery: Recovery,
    pub(crate) plan: Plan,
    pub(crate) faults: Vec<FaultRecord>,
    checker: Option<Box<dyn Checker>>,
    heard: Vec<Heard>,
    now: u64,
    /// The next producer that sends has waited since then: for the acknowledgement that was given.
    waiting_since: Option<Instant>,
}

impl Sample {
    /// A run in which nothing happened.
    pub(crate) fn new() -> Sample {
        let partition = TopicPartition::new("orders", 0);
        let mut view = ClusterView::default();
        let mut state = PartitionView::new(2);
        for broker in 1..=3 {
            state.replicas.insert(NodeId(broker), crate::evidence::view::ReplicaView::new());
        }
        view.partitions.insert(partition.clone(), state);
        Sample {
            partition,
            history: History::default(),
            view,
            replica_logs: BTreeMap::new(),
            recovery: Recovery::After(Duration::ZERO),
            plan: plan(&[]),
            faults: Vec::new(),
            checker: None,
            heard: Vec::new(),
            now: 0,
            waiting_since: None,
        }
    }

    /// A run in which two producers sent five records each, and this log is what was found at the end.
    pub(crate) fn of_two_producers(log: &[(i64, u32, u64)]) -> Sample {
        let mut sample = Sample::new();
        for _ in 0..2 {
            let producer = sample.producer(Acks::All);
            for _ in 0..5 {
                sample.unknown(producer);
            }
        }
        sample.log_is(log);
        sample
    }

    /// The same, with a checker that sees every event.
    pub(crate) fn watching(checker: impl Checker + 'static) -> Sample {
        Sample { checker: Some(Box::new(checker)), ..Sample::new() }
    }

    /// What the watching checker found.
    pub(crate) fn finding(&mut self) -> Finding {
        let mut checker = self.checker.take().expect("the sample watches");
        checker.finish(&self.finished())
    }

    /// What a checker finds that sees only the end.
    pub(crate) fn finish(&self, mut checker: impl Checker) -> Finding {
        checker.finish(&self.finished())
    }

    /// What allows a violation.
    pub(crate) fn allows(&self, checker: &impl Checker, violation: &Violation) -> Option<AllowedBy> {
        checker.allowance(&self.finished(), violation).map(|allowance| allowance.allowed_by)
    }

    /// The ledger of all that has happened, under the plan as it is now.
    pub(crate) fn ledger(&self) -> Ledger {
        let mut listener = Listener::new(&self.plan);
        for broker in 1..=i32::from(self.plan.topics[0].replication) {
            let what = ClusterEventKind::Event(Event::Recovered {
                partition: self.partition.clone(),
                end: Offset::ZERO,
            });
            listener.hear(&ClusterEvent { at: Instant::START, node: Some(NodeId(broker)), what });
        }
        for heard in &self.heard {
            match heard {
                Heard::ClusterEvent(cluster_event) => listener.hear(cluster_event),
                Heard::Damage(damage) => listener.take_damage(std::slice::from_ref(damage)),
                Heard::Start(at, broker, start) => listener.take_start(*at, &self.partition, *broker, *start),
            }
        }
        listener.close(Evidence {
            plan: &self.plan,
            history: &self.history,
            view: &self.view,
            faults: &self.faults,
            end: Instant::from_nanos(END_NANOS),
        })
    }

    pub(crate) fn finished(&self) -> FinishedRun<'_> {
        FinishedRun {
            plan: &self.plan,
            history: &self.history,
            view: &self.view,
            ledger: Box::leak(Box::new(self.ledger())),
            faults: &self.faults,
            replica_logs: &self.replica_logs,
            recovery: &self.recovery,
            end: Instant::from_nanos(END_NANOS),
            known: Known::default(),
        }
    }

    /// The run as the runner would hand it over, with what every checker that needs no events finds.
    pub(crate) fn outcome(&self) -> RunOutcome {
        RunOutcome {
            sites: Vec::new(),
            seed: 1,
            history: self.history.clone(),
            view: self.view.clone(),
            ledger: self.ledger(),
            findings: super::all(&self.plan)
                .iter_mut()
                .map(|checker| checker.finish(&self.finished()))
                .collect(),
            recovery: self.recovery.clone(),
            faults: self.faults.clone(),
            phases: vec![
                (Phase::Load, Instant::START),
                (Phase::FinalRead, Instant::from_nanos(50_000_000_000)),
            ],
            replica_logs: self.replica_logs.clone(),
            trace_hash: 0,
            event_count: 0,
            abandoned: None,
            altered: None,
            between_racks: None,
            metrics: crate::evidence::metrics::Samples::default(),
        }
    }

    /// The setting that allows all violations of a guarantee; otherwise the verdict: `Held`, `Broken`.
    pub(crate) fn judged(&self, guarantee: Guarantee) -> String {
        let run = self.outcome();
        match judge(&self.plan, &run, run.finding(guarantee).expect("every guarantee has a finding")) {
            Verdict::Allowed(by) => by.listed(),
            other => format!("{other:?}"),
        }
    }

    // ---- what clients saw ----

    /// A producer of the table `checkout`; gives its index.
    pub(crate) fn producer(&mut self, acks: Acks) -> u32 {
        let index = self.history.producers.len();
        let table = Some("checkout".to_owned());
        self.history.producers.push(ProducerInfo { name: format!("checkout-{index}"), table, acks });
        self.history.sends.push(Vec::new());
        u32::try_from(index).expect("few producers")
    }

    /// Its next send, acknowledged at `offset`.
    pub(crate) fn acked(&mut self, producer: u32, offset: i64) -> RecordId {
        let (partition, offset) = (self.partition.clone(), Some(Offset(offset)));
        self.send(producer, SendOutcome::Acknowledged { partition, offset })
    }

    /// Its next send, acknowledged as acks=0 is.
    pub(crate) fn acked_without_offset(&mut self, producer: u32) -> RecordId {
        let partition = self.partition.clone();
        self.send(producer, SendOutcome::Acknowledged { partition, offset: None })
    }

    /// Its next send, whose end is unknown.
    pub(crate) fn unknown(&mut self, producer: u32) -> RecordId {
        self.send(producer, SendOutcome::Unknown(SendFailure::unanswered()))
    }

    fn send(&mut self, producer: u32, outcome: SendOutcome) -> RecordId {
        let invoked = self.waiting_since.take().unwrap_or_else(|| self.tick());
        let completed = Some(self.tick());
        let sends = &mut self.history.sends[producer as usize];
        let record = RecordId { producer, sequence: sends.len() as u64 };
        sends.push(Send {
            record,
            intended: invoked,
            invoked,
            placed: Some(self.partition.partition),
            completed,
            outcome,
            key: None,
            size: 200,
            timestamp: Timestamp(0),
        });
        record
    }

    /// A reader that was given these (offset, producer, sequence), one each second.
    pub(crate) fn reader(&mut self, name: &str, reads: &[(i64, u32, u64)]) {
        let read = |(second, (offset, producer, sequence)): (u64, &(i64, u32, u64))| Read {
            at: Instant::from_nanos((second + 1) * 1_000_000_000),
            partition: 0,
            offset: Offset(*offset),
            leader_epoch: LeaderEpoch(0),
            record: Some(RecordId { producer: *producer, sequence: *sequence }),
        };
        self.history.readers.push(Reader {
            name: name.to_owned(),
            partitions: vec![self.partition.clone()],
            reads: (0..).zip(reads).map(read).collect(),
            resets: Vec::new(),
        });
    }

    /// The final read found these (offset, producer, sequence).
    pub(crate) fn log_is(&mut self, records: &[(i64, u32, u64)]) {
        let entry = |(offset, producer, sequence): &(i64, u32, u64)| {
            (Offset(*offset), Some(RecordId { producer: *producer, sequence: *sequence }))
        };
        self.history.final_reads.insert(self.partition.clone(), records.iter().map(entry).collect());
    }

    // ---- what machines said ----

    /// A millisecond later.
    pub(crate) fn tick(&mut self) -> Instant {
        self.now += 1_000_000;
        Instant::from_nanos(self.now)
    }

    /// The only fault of the plan, with these keys, strikes brokers now. One of disks changes so many operations.
    pub(crate) fn fault(&mut self, keys: &str, brokers: &[i32], struck: Option<u64>) {
        self.plan.faults =
            plan(&[("[run]", &format!("fault.one = {{ at = \"1s\", {keys} }}\n[run]"))]).faults;
        let (name, began) = ("one".to_owned(), Some(self.tick()));
        let targets = brokers.iter().map(|broker| FaultTarget::Broker(NodeId(*broker))).collect();
        self.faults.push(FaultRecord {
            name,
            firing: None,
            injection: 0,
            began,
            ended: began,
            targets,
            struck,
        });
        if let Action::LoseFiles(loss) = self.plan.faults[0].injections[0].action.clone() {
            brokers
                .iter()
                .for_each(|broker| self.damage(*broker, &self.segment(), DamageKind::Removed(loss.kind)));
        }
    }

    /// Such a fault of their disks. Rot strikes the records of the partition.
    pub(crate) fn disk_fault(&mut self, action: &str, brokers: &[i32], struck: u64) {
        self.fault(&format!("action = \"{action}\", target = \"disk(all-brokers)\""), brokers, Some(struck));
        for broker in brokers.iter().filter(|_| action == "disk-corrupt" && struck > 0) {
            self.rots(*broker, "orders-0/0.log");
        }
    }

    /// A bit rots in a file of a broker.
    pub(crate) fn rots(&mut self, broker: i32, file: &str) {
        let at = self.tick();
        self.view.rot.push(BitFlip { at, node: NodeId(broker), file: file.into() });
        self.damage(broker, file, DamageKind::Corrupted);
    }

    /// A disk reports damage that may be anywhere in a file.
    pub(crate) fn damage(&mut self, broker: i32, file: &str, kind: DamageKind) {
        let at = Instant::from_nanos(self.now);
        self.report(Damage::anywhere(at, NodeId(broker), file.into(), kind));
    }

    pub(crate) fn report(&mut self, damage: Damage) {
        self.heard.push(Heard::Damage(damage));
    }

    /// The file with the records of the partition.
    pub(crate) fn segment(&self) -> String {
        format!("{}-{}/0.log", self.partition.topic, self.partition.partition)
    }

    /// A log that was just read back starts at this offset.
    pub(crate) fn starts_at(&mut self, broker: i32, start: i64) {
        let at = self.tick();
        self.heard.push(Heard::Start(at, NodeId(broker), Offset(start)));
    }

    /// The next event comes just after so many milliseconds.
    pub(crate) fn time_is(&mut self, millis: u64) {
        self.now = millis * 1_000_000;
    }

    /// Sets `min.insync.replicas` of the topic.
    pub(crate) fn needs_in_sync(&mut self, min: usize) {
        self.plan.topics[0].config.min_insync_replicas = min;
        self.view
            .partitions
            .values_mut()
            .for_each(|state| (state.min_insync_replicas, state.highest_min_insync_replicas) = (min, min));
    }

    pub(crate) fn take(&mut self, cluster_event: ClusterEvent) {
        self.view.take(&cluster_event);
        if let Some(checker) = &mut self.checker {
            checker.on_happening(&self.view, &cluster_event);
        }
        self.heard.push(Heard::ClusterEvent(cluster_event));
    }

    /// The scenario allows unclean elections, a fault cuts the leader off, and a broker is elected from outside the ISR.
    pub(crate) fn elects_uncleanly(&mut self, leader: i32, epoch: i32) {
        self.plan.topics[0].config.unclean_leader_election_enable = true;
        self.plan.cluster.config.topic_defaults.unclean_leader_election_enable = true;
        self.fault("action = \"pause\", target = \"broker 1\"", &[1], None);
        self.elect_because(ElectionReason::Unclean, leader, epoch, &[leader]);
    }

    /// Nobody is eligible, so the controller elects the last known leader.
    pub(crate) fn elects_last_known(&mut self, leader: i32, epoch: i32) {
        self.elect_because(ElectionReason::LastKnownLeader, leader, epoch, &[leader]);
    }

    /// Something happened to a process.
    pub(crate) fn process(&mut self, broker: i32, what: ClusterEventKind) {
        let at = self.tick();
        self.take(ClusterEvent { at, node: Some(NodeId(broker)), what });
    }

    /// A broker said something.
    pub(crate) fn event(&mut self, broker: i32, event: Event) {
        self.process(broker, ClusterEventKind::Event(event));
    }

    /// The controller elects a leader, and the leader takes over.
    pub(crate) fn elect(&mut self, leader: i32, epoch: i32, isr: &[i32]) {
        self.elect_because(ElectionReason::LeaderLost, leader, epoch, isr);
    }

    /// The same for a given reason.
    pub(crate) fn elect_because(&mut self, reason: ElectionReason, leader: i32, epoch: i32, isr: &[i32]) {
        let isr = isr.iter().map(|broker| NodeId(*broker)).collect();
        let (partition, epoch_id) = (self.partition.clone(), LeaderEpoch(epoch));
        let leader_id = Some(NodeId(leader));
        self.event(100, Event::LeaderElected { partition, leader: leader_id, epoch: epoch_id, isr, reason });
        self.became_leader(leader, epoch);
    }

    /// A log of the coordinators has a committed record, and its next leader begins without it at this time. If `by_power`, all
    /// replicas have lost it in a power failure; otherwise nothing explains it.
    pub(crate) fn loses(&mut self, when: u64, partition: &TopicPartition, by_power: bool) {
        self.time_is(when - 1);
        let at = Instant::from_nanos(self.now);
        let mut tell = |broker: i32, event: Event| {
            self.take(ClusterEvent { at, node: Some(NodeId(broker)), what: ClusterEventKind::Event(event) });
        };
        let (all, log, epoch) = ([1, 2, 3].map(NodeId).to_vec(), || partition.clone(), LeaderEpoch(70));
        let (leader, batch) = (Some(NodeId(1)), BatchId { base: Offset(0), last: Offset(0), epoch, crc: 0 });
        tell(
            100,
            Event::LeaderElected {
                partition: log(),
                leader,
                epoch,
                isr: all.clone(),
                reason: ElectionReason::Created,
            },
        );
        tell(1, Event::BecameLeader { partition: log(), epoch, start: Offset(0), isr: all });
        (1..=3).for_each(|broker| {
            tell(broker, Event::Appended { partition: log(), batch, as_leader: broker == 1 });
        });
        tell(1, Event::HighWatermark { partition: log(), high_watermark: Offset(1) });
        for broker in (1..=3).filter(|_| by_power) {
            self.take(ClusterEvent { at, node: Some(NodeId(broker)), what: ClusterEventKind::PowerLost });
            self.damage(
                broker,
                &format!("{}-{}/0.log", partition.topic, partition.partition),
                DamageKind::Unflushed,
            );
        }
        let (epoch, isr, reason) = (LeaderEpoch(71), vec![NodeId(1)], ElectionReason::LastKnownLeader);
        self.time_is(when - 1);
        self.event(1, Event::Recovered { partition: log(), end: Offset(0) });
        self.time_is(when - 1);
        self.event(100, Event::LeaderElected { partition: log(), leader, epoch, isr: isr.clone(), reason });
        self.time_is(when - 1);
        self.event(1, Event::BecameLeader { partition: log(), epoch, start: Offset(0), isr });
    }

    /// The controller changes the ISR.
    pub(crate) fn in_sync(&mut self, isr: &[i32]) {
        let (partition, isr) = (self.partition.clone(), isr.iter().copied().map(NodeId).collect());
        self.event(100, Event::IsrChanged { partition, isr, partition_epoch: PartitionEpoch(0) });
    }

    /// A broker takes the leadership.
    pub(crate) fn became_leader(&mut self, broker: i32, epoch: i32) {
        let partition = self.partition.clone();
        let state = &self.view.partitions[&partition];
        let start =
            state.replicas.get(&NodeId(broker)).map_or(Offset::ZERO, crate::evidence::view::ReplicaView::end);
        let isr = state.committed.as_ref().map(|committed| committed.isr.clone()).unwrap_or_default();
        self.event(broker, Event::BecameLeader { partition, epoch: LeaderEpoch(epoch), start, isr });
    }

    /// A broker appends one batch; its content is the same wherever offsets and epoch are the same.
    pub(crate) fn append(&mut self, broker: i32, base: i64, last: i64, epoch: i32, as_leader: bool) {
        let crc = u32::try_from(base * 31 + i64::from(epoch)).expect("small");
        let batch = BatchId { base: Offset(base), last: Offset(last), epoch: LeaderEpoch(epoch), crc };
        let partition = self.partition.clone();
        self.event(broker, Event::Appended { partition, batch, as_leader });
    }

    /// A broker's high watermark moves.
    pub(crate) fn high_watermark(&mut self, broker: i32, to: i64) {
        let partition = self.partition.clone();
        self.event(broker, Event::HighWatermark { partition, high_watermark: Offset(to) });
    }

    /// A leader acknowledges.
    pub(crate) fn acknowledge(&mut self, broker: i32, offset: i64, epoch: i32, acks: Acks, isr: &[i32]) {
        let isr = isr.iter().map(|broker| NodeId(*broker)).collect();
        let (partition, epoch) = (self.partition.clone(), LeaderEpoch(epoch));
        let (base, last) = (Offset(offset), Offset(offset));
        self.waiting_since = Some(self.tick());
        self.event(broker, Event::Acknowledged { partition, base, last, epoch, acks, isr });
    }

    /// A broker compacts what lies before `to`.
    pub(crate) fn compacts(&mut self, broker: i32, to: i64) {
        let (partition, from, to) = (self.partition.clone(), Offset::ZERO, Offset(to));
        self.event(broker, Event::Compacted { partition, from, to, bytes_before: 2, bytes_after: 1 });
    }

    /// A broker truncates.
    pub(crate) fn truncate(&mut self, broker: i32, to: i64) {
        let partition = self.partition.clone();
        let from = self.view.partitions[&partition].replicas[&NodeId(broker)].end();
        let to = Offset(to);
        let reason = TruncationReason::DivergingEpoch { epoch: LeaderEpoch(0), end: to };
        self.event(broker, Event::Truncated { partition, from, to, reason });
    }

    /// A broker stops in good order. When it is back it sets its log aside, and begins an empty one.
    pub(crate) fn comes_back_without_its_log(&mut self, broker: i32) {
        self.process(broker, ClusterEventKind::Stopped);
        self.process(broker, ClusterEventKind::Started);
        let (partition, directory) = (self.partition.clone(), "orders-0.1-stray".to_owned());
        self.event(broker, Event::ReplicaSetAside { partition, end: Offset(1), directory });
        self.event(broker, Event::Recovered { partition: self.partition.clone(), end: Offset::ZERO });
    }

    /// A machine loses power and comes back with its log up to `end`. Nothing of it was durable.
    pub(crate) fn power_cycle(&mut self, broker: i32, end: i64) {
        self.process(broker, ClusterEventKind::PowerLost);
        let mut actions = self.plan.faults.iter().map(|fault| &fault.injections[0].action);
        let lied = actions.any(|action| matches!(action, Action::Disk(disk) if matches!(disk.kind, DiskFaultKind::FsyncLies { .. })));
        self.damage(
            broker,
            &self.segment(),
            if lied { DamageKind::FlushLied } else { DamageKind::Unflushed },
        );
        self.process(broker, ClusterEventKind::Started);
        let partition = self.partition.clone();
        self.event(broker, Event::Recovered { partition, end: Offset(end) });
    }
}
