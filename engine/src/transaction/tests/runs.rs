//! Random runs of a coordinator that has to answer as the model does.

use std::collections::VecDeque;

use super::model::Id;
use super::*;
use crate::config::TransactionConfig;

const IDS: [&str; 2] = ["shop", "bank"];

/// Whom a request says it is from, seen from the owner of the id.
#[derive(Clone, Copy, Debug)]
enum Claim {
    Owner,
    /// So many epochs after the owner's.
    Epoch(i16),
    /// The producer before, in the last epoch there is.
    Predecessor,
    Stranger,
}

#[derive(Clone, Debug)]
enum Ask {
    Init(Option<Claim>, i32),
    Add(Claim, i32),
    Verify(Claim, i32),
    End(Claim, bool),
}

#[derive(Clone, Debug)]
enum Step {
    /// For an id; the sender speaks the protocol with an epoch for each transaction, if the cluster does.
    Ask(usize, bool, Ask),
    /// The oldest record on its way is committed.
    Commit,
    /// A partition gets, or has, the newest end of an id.
    ReportListener(usize, i32),
    /// Seconds.
    Pass(u64),
    /// Another broker leads the partition. It has so many of the records that were on their way.
    FailOver(usize),
}

fn claim() -> impl Strategy<Value = Claim> {
    prop_oneof![
        12 => Just(Claim::Owner),
        5 => Just(Claim::Epoch(-1)),
        1 => Just(Claim::Epoch(-2)),
        1 => Just(Claim::Epoch(1)),
        1 => Just(Claim::Predecessor),
        1 => Just(Claim::Stranger),
    ]
}

fn ask() -> impl Strategy<Value = Ask> {
    let timeout = prop_oneof![8 => Just(60_000), 1 => Just(0), 1 => Just(900_001)];
    prop_oneof![
        3 => (prop::option::of(claim()), timeout).prop_map(|(claim, timeout)| Ask::Init(claim, timeout)),
        4 => (claim(), 0..2).prop_map(|(claim, partition)| Ask::Add(claim, partition)),
        1 => (claim(), 0..2).prop_map(|(claim, partition)| Ask::Verify(claim, partition)),
        4 => (claim(), any::<bool>()).prop_map(|(claim, commit)| Ask::End(claim, commit)),
    ]
}

/// A step, and whether the log refuses records meanwhile.
fn step() -> impl Strategy<Value = (Step, bool)> {
    let step = prop_oneof![
        12 => (0..IDS.len(), any::<bool>(), ask()).prop_map(|(id, epoch_each, ask)| Step::Ask(id, epoch_each, ask)),
        16 => Just(Step::Commit),
        8 => (0..IDS.len(), 0..2).prop_map(|(id, partition)| Step::ReportListener(id, partition)),
        3 => (10_u64..80).prop_map(Step::Pass),
        1 => Just(Step::Pass(8 * 86_400)),
        1 => (0_usize..3).prop_map(Step::FailOver),
    ];
    (step, prop::bool::weighted(0.05))
}

/// A coordinator beside its model.
struct Run {
    version: i16,
    shard: Shard,
    model: [Id; 2],
    log: Vec<Record>,
    /// What follows when the last records of the log are committed.
    way: VecDeque<Then>,
    is_log_shut: bool,
    answers: Vec<(Ticket, Answer)>,
    ends: Vec<End>,
    /// The newest end of each id.
    sent: [Option<End>; 2],
    now: Now,
    count: u64,
}

fn shard(version: i16) -> Shard {
    // Whenever time passes, everything is looked through.
    let config = BrokerConfig::from_properties(&Properties::new()).expect("defaults").transaction;
    Shard::new(
        TransactionConfig { remove_expired_interval: config.abort_timed_out_interval, ..config },
        version,
    )
}

fn place(id: &str) -> usize {
    IDS.iter().position(|known| *known == id).expect("one of ours")
}

impl Run {
    /// One id is not known yet, the other has this epoch.
    fn new(version: i16, epoch: i16) -> Run {
        let now = Now { mono: Instant::START, wall: Timestamp(1_000_000) };
        let old =
            Transaction { epoch, timeout_ms: 60_000, updated: now.wall, ..Transaction::new(ProducerId(0)) };
        let mut run = Run {
            version,
            shard: shard(version),
            model: [Id::new(None), Id::new(Some(old.clone()))],
            log: vec![Record { id: IDS[1].to_owned(), value: Some(old) }],
            way: VecDeque::new(),
            is_log_shut: false,
            answers: Vec::new(),
            ends: Vec::new(),
            sent: [None, None],
            now,
            count: 0,
        };
        run.take_over();
        run
    }

    /// A new coordinator reads the log.
    fn take_over(&mut self) {
        self.shard = shard(self.version);
        for record in &self.log {
            let (key, value) = record.encode();
            let read = Record::decode(key, value).expect("sound").expect("of this kind");
            assert_eq!(&read, record);
            self.shard.replay(&read);
        }
        let mut out = Outcome::default();
        self.shard.start(self.now, &mut out);
        self.carry_out(out);
    }

    fn carry_out(&mut self, out: Outcome) {
        self.answers.extend(out.answers);
        self.ends.extend(out.ends);
        for write in out.writes {
            if self.is_log_shut {
                let mut next = Outcome::default();
                self.shard.failed(self.now, write.then, ErrorCode::NotEnoughReplicas, &mut next);
                self.carry_out(next);
            } else {
                self.shard.replay(&write.record);
                self.log.push(write.record);
                self.way.push_back(write.then);
            }
        }
    }

    fn owner(&self, id: usize, claim: Claim) -> (ProducerId, i16) {
        let unused = Transaction::new(ProducerId(0));
        let stored = self.model[id].stored.as_ref().unwrap_or(&unused);
        match claim {
            Claim::Owner => (stored.producer, stored.epoch),
            Claim::Epoch(more) => (stored.producer, stored.epoch.saturating_add(more)),
            Claim::Predecessor => (stored.previous, i16::MAX - 1),
            Claim::Stranger => (ProducerId(999), stored.epoch),
        }
    }

    fn ask(&mut self, id: usize, epoch_each: bool, ask: &Ask) {
        self.count += 1;
        let (now, ticket, fresh) = (self.now, Ticket(self.count), ProducerId(1000 + self.count as i64));
        let version = if epoch_each && self.version == 2 { 2 } else { 0 };
        let (mut out, mut spare) = (Outcome::default(), Some(fresh));
        let name = IDS[id].to_owned();
        let decided = match *ask {
            Ask::Init(claim, timeout) => {
                let named = claim
                    .map(|claim| self.owner(id, claim))
                    .filter(|(producer, epoch)| *producer != ProducerId::NONE && *epoch >= 0);
                let (producer_id, producer_epoch) = named.unwrap_or((ProducerId::NONE, -1));
                let request = InitProducerIdRequest {
                    transactional_id: Some(name),
                    transaction_timeout_ms: timeout,
                    producer_id,
                    producer_epoch,
                };
                self.shard.init(now, ticket, &request, &mut spare, &mut out);
                self.model[id].init(now.wall, named, timeout, fresh, self.version)
            }
            Ask::Add(claim, partition) | Ask::Verify(claim, partition) => {
                let owner = self.owner(id, claim);
                let partition = TopicPartition::new("orders", partition);
                let adding = PartitionsToAdd {
                    transactional_id: name,
                    producer_id: owner.0,
                    producer_epoch: owner.1,
                    verify_only: matches!(ask, Ask::Verify(..)),
                    partitions: vec![partition.clone()],
                };
                if adding.verify_only {
                    let outcome = self.shard.verify(&adding)[0].error;
                    return assert_eq!(outcome, self.model[id].verify(owner, &partition), "it is verified");
                }
                self.shard.add(now, ticket, &adding, version, &mut out);
                self.model[id].add(now.wall, owner, partition, version)
            }
            Ask::End(claim, committed) => {
                let owner = self.owner(id, claim);
                let request = EndTxnRequest {
                    transactional_id: name,
                    producer_id: owner.0,
                    producer_epoch: owner.1,
                    committed,
                };
                self.shard.end(now, ticket, &request, version, &mut spare, &mut out);
                match version {
                    2 => self.model[id].end_epoch(now.wall, owner, committed, fresh),
                    _ => self.model[id].end(now.wall, owner, committed),
                }
            }
        };
        self.model[id].answer(ticket, decided);
        self.carry_out(out);
    }

    fn commit(&mut self) {
        let Some(then) = self.way.pop_front() else { return };
        self.model[place(&then.id)].commit(self.now.wall);
        let mut out = Outcome::default();
        self.shard.committed(self.now, then, &mut out);
        self.carry_out(out);
    }

    fn tell(&mut self, id: usize, partition: i32) {
        let Some(end) = self.sent[id].clone() else { return };
        let partition = TopicPartition::new("orders", partition);
        let owner = (end.producer, end.epoch);
        let mut out = Outcome::default();
        self.shard.told(self.now, &end.id, owner, std::slice::from_ref(&partition), &mut out);
        self.model[id].told(self.now.wall, owner, partition);
        self.carry_out(out);
    }

    fn pass(&mut self, time: Duration) {
        self.now.mono = self.now.mono.after(time);
        self.now.wall.0 += i64::try_from(time.as_millis()).expect("short");
        let mut out = Outcome::default();
        self.shard.tick(self.now, &mut out);
        self.carry_out(out);
        let (now, version) = (self.now.wall, self.version);
        self.model.iter_mut().for_each(|id| id.pass(now, version));
    }

    fn fail_over(&mut self, kept: usize) {
        let lost = self.way.len().saturating_sub(kept);
        let is_kept = |id: &str| self.way.iter().take(kept).any(|then| then.id == id);
        let kept_ids = IDS.map(is_kept);
        let mut out = Outcome::default();
        Shard::resign(self.way.drain(..), &mut out);
        self.answers.extend(out.answers);
        self.log.truncate(self.log.len() - lost);
        self.take_over();
        for (id, is_kept) in self.model.iter_mut().zip(kept_ids) {
            id.fail_over(self.now.wall, is_kept);
        }
    }

    fn step(&mut self, step: &Step, is_log_shut: bool) {
        self.is_log_shut = is_log_shut;
        self.model.iter_mut().for_each(|id| id.is_log_shut = is_log_shut);
        match *step {
            Step::Ask(id, epoch_each, ref ask) => self.ask(id, epoch_each, ask),
            Step::Commit => self.commit(),
            Step::ReportListener(id, partition) => self.tell(id, partition),
            Step::Pass(seconds) => self.pass(Duration::from_secs(seconds)),
            Step::FailOver(kept) => self.fail_over(kept),
        }
        self.compare();
    }

    fn compare(&mut self) {
        self.shard.invariants();
        let mut answers = std::mem::take(&mut self.answers);
        answers.sort_by_key(|(ticket, _)| *ticket);
        let mut expected: Vec<_> = self.model.iter_mut().flat_map(|id| id.answers.drain(..)).collect();
        expected.sort_by_key(|(ticket, _)| *ticket);
        assert_eq!(answers, expected, "it answers as the model does");
        assert!(
            answers.iter().all(|(_, answer)| answer.epoch < i16::MAX),
            "the epoch that fences is nobody's"
        );
        let ends = std::mem::take(&mut self.ends);
        for (place, id) in IDS.into_iter().enumerate() {
            let model = &mut self.model[place];
            assert_eq!(
                self.shard.stored().get(id),
                model.stored.as_ref(),
                "{id}: it stores what the model does"
            );
            assert_eq!(self.shard.describe(id).partitions, model.open(), "{id}: partitions wait for the end");
            let expected: Vec<End> =
                model.ends.drain(..).map(|end| End { id: id.to_owned(), ..end }).collect();
            let ends: Vec<End> = ends.iter().filter(|end| end.id == id).cloned().collect();
            assert_eq!(ends, expected, "{id}: it ends transactions as the model does");
            self.sent[place] = ends.last().cloned().or(self.sent[place].take());
        }
    }

    /// The log takes every record, and each partition every end.
    fn settle(&mut self) {
        // A record that was refused is tried again.
        self.step(&Step::Pass(10), false);
        for _ in 0..2 {
            while !self.way.is_empty() {
                self.step(&Step::Commit, false);
            }
            for (id, partition) in (0..IDS.len()).flat_map(|id| (0..2).map(move |partition| (id, partition)))
            {
                self.step(&Step::ReportListener(id, partition), false);
            }
        }
    }
}

#[test]
fn a_record_that_is_refused_changes_nothing() {
    let mut run = Run::new(2, 5);
    let init = |claim| Step::Ask(1, true, Ask::Init(claim, 60_000));
    run.step(&init(Some(Claim::Owner)), false);
    run.step(&Step::Commit, false);
    run.step(&init(None), true);
    // The owner did not hear of its new epoch, and asks again.
    run.step(&init(Some(Claim::Epoch(-1))), false);
    run.step(&Step::Commit, false);
    assert_eq!(run.shard.stored()[IDS[1]].epoch, 6);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(1000) })]

    /// Whatever is asked, and whenever another broker takes over: it is answered as by the model, the log adds up to the state,
    /// and every transaction that is decided ends.
    #[test]
    fn a_coordinator_answers_as_the_tables_say(steps in prop::collection::vec(step(), 1..100), version in 1_i16..=2, epoch in 32_764_i16..=32_766) {
        let mut run = Run::new(version, epoch);
        steps.iter().for_each(|(step, is_log_shut)| run.step(step, *is_log_shut));
        run.settle();
        let is_ending = run.shard.stored().values().any(|stored| stored.state.is_ending());
        prop_assert!(!is_ending, "an outcome never arrives");
    }
}
