//! Seeded runs in which consumers restart with either protocol, while the log stalls or rejects writes and coordinators fail.

use super::clients::{Client, Protocol};
use super::*;
use crate::group::StoredGroup;
use crate::rng::Rng;

const SEEDS: u64 = 400;
const STEPS: usize = 1500;
const SECOND: Duration = Duration::from_secs(1);

struct Run {
    seed: u64,
    rng: Rng,
    bench: Bench,
    /// The protocol of the classic members.
    classic: Protocol,
    clients: Vec<Client>,
    /// This client takes no steps.
    paused: Option<usize>,
    /// According to the events.
    is_rebalancing: bool,
    /// Numbers of upgrades and downgrades.
    conversions: [usize; 2],
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut rng = Rng::from_seed(seed);
        let policy = if rng.chance(0.85) { "bidirectional" } else { "upgrade" };
        let interval = if rng.chance(0.5) { "0" } else { "1000" };
        let bench = Bench::migrating(&[
            ("group.consumer.migration.policy", policy),
            ("group.consumer.assignment.interval.ms", interval),
            ("group.consumer.session.timeout.ms", "12000"),
            ("group.consumer.min.session.timeout.ms", "12000"),
        ]);
        let classic = if rng.chance(0.6) { Protocol::Cooperative } else { Protocol::Eager };
        let client = |slot| Client::new(classic, rng.chance(0.3).then(|| format!("i{slot}")), String::new());
        let clients = (0..2 + seed % 3).map(client).collect();
        Run { seed, rng, bench, classic, clients, paused: None, is_rebalancing: false, conversions: [0; 2] }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.rng.below(bound as u64)).expect("a small number")
    }

    fn random_step(&mut self, number: usize) {
        let slot = self.below(self.clients.len());
        match self.below(200) {
            0..5 => {
                if self.rng.chance(0.8) {
                    self.clients[slot].close(&mut self.bench);
                }
                let protocol = if self.rng.chance(0.35) { Protocol::Consumer } else { self.classic };
                self.clients[slot] =
                    Client::new(protocol, self.clients[slot].instance.clone(), format!("n{number}"));
            }
            5 => {
                let kept = self.below(self.bench.log.len() - self.bench.committed + 1);
                self.bench.fail_over_with(kept);
            }
            6..9 => self.bench.commits = self.rng.chance(0.6),
            9..11 => self.bench.refuses = self.rng.chance(0.15),
            11..14 => self.bench.fail_next(ErrorCode::RequestTimedOut),
            // A classic group reassigns the partitions of a static member that is late, without removing it.
            14 => self.paused = Some(slot).filter(|slot| self.clients[*slot].instance.is_none()),
            15 => self.paused = None,
            16..40 => self.bench.commit_next(),
            40..50 => self.second(),
            _ => self.step(slot),
        }
        self.check();
    }

    fn step(&mut self, slot: usize) {
        if self.paused != Some(slot) {
            self.clients[slot].step(&mut self.bench);
        }
        self.check();
    }

    fn second(&mut self) {
        self.bench.advance(SECOND);
        self.check();
        (0..self.clients.len()).for_each(|slot| self.step(slot));
    }

    /// Follows the events, and checks that no partition has two owners among the members.
    fn check(&mut self) {
        for event in self.bench.take_events() {
            match event {
                Event::GroupMemberLeft { member, .. } => {
                    self.clients.iter_mut().filter(|client| client.id == member).for_each(Client::removed);
                }
                Event::GroupLoaded { members, stable, .. } => {
                    let is_absent = |client: &&mut Client| members.iter().all(|(id, _)| *id != client.id);
                    self.clients.iter_mut().filter(is_absent).for_each(Client::removed);
                    self.is_rebalancing &= !stable;
                }
                Event::GroupRebalanceBegan { .. } => self.is_rebalancing = true,
                Event::GroupStable { .. } => self.is_rebalancing = false,
                Event::GroupConverted { classic, .. } => self.conversions[usize::from(classic)] += 1,
                _ => {}
            }
        }
        let owned = self.owned();
        assert!(
            owned.is_sorted_by(|one, next| one < next),
            "seed {}: two owners in {:#?}",
            self.seed,
            self.clients
        );
    }

    fn owned(&self) -> Vec<i32> {
        let members = self.clients.iter().filter(|client| !client.is_zombie);
        let mut owned: Vec<i32> = members.flat_map(|client| client.owned.clone()).collect();
        owned.sort_unstable();
        owned
    }

    /// The faults end, and every client gets its share.
    fn converge(&mut self) {
        (self.bench.commits, self.bench.refuses, self.paused) = (true, false, None);
        (0..150).for_each(|_| self.second());
        let Run { seed, clients, bench, .. } = &*self;
        assert_eq!(self.owned(), Vec::from_iter(0..PARTITIONS), "seed {seed}: {clients:#?}");
        assert!(clients.iter().all(|client| !client.owned.is_empty()), "seed {seed}: {clients:#?}");
        assert_eq!(bench.told, clients.iter().map(|client| client.id.clone()).collect(), "seed {seed}");
        assert!(!self.is_rebalancing, "seed {seed}: the end of the last rebalance was not reported");
        if bench.config.consumer_migration_policy.allows_downgrade() {
            let is_classic = clients.iter().all(|client| client.protocol != Protocol::Consumer);
            assert_eq!(bench.state().is_some(), is_classic, "seed {seed}");
        }
    }

    /// A coordinator that loads the log from its bytes, after compaction, finds the same group and disturbs nobody.
    fn reload(&mut self) {
        let before = self.bench.shard.stored().group(GROUP).map(persisted);
        let mut compacted: Vec<(Vec<u8>, Option<Vec<u8>>)> = Vec::new();
        for (key, value) in self.bench.log.iter().flatten().map(Record::encode) {
            compacted.retain(|(older, _)| *older != key);
            compacted.push((key, value));
        }
        let decode = |(key, value): (Vec<u8>, Option<Vec<u8>>)| {
            Record::decode(&key.into(), value.map(Bytes::from).as_ref())
                .expect("intact")
                .expect("a known kind")
        };
        (self.bench.log, self.bench.committed) = (vec![compacted.into_iter().map(decode).collect()], 1);
        self.bench.fail_over();
        assert_eq!(self.bench.shard.stored().group(GROUP).map(persisted), before, "seed {}", self.seed);
        for _ in 0..30 {
            self.second();
            assert!(!self.is_rebalancing && self.owned().len() == 6, "seed {}", self.seed);
        }
    }
}

/// What the records of a group say, without what is derived from their history.
fn persisted(group: &StoredGroup) -> String {
    let consumer = group.consumer.as_ref();
    let consumer =
        consumer.map(|it| (it.epoch, it.target_epoch, &it.topics, &it.members, &it.targets, &it.current));
    format!("{:?} {consumer:?}", group.metadata)
}

#[test]
fn no_partition_has_two_owners_and_the_group_converges_and_survives_a_failover() {
    let (mut upgrades, mut downgrades) = (0, 0);
    for seed in 0..SEEDS {
        let mut run = Run::new(seed);
        (0..STEPS).for_each(|number| run.random_step(number));
        run.converge();
        run.reload();
        upgrades += run.conversions[0] as u64;
        downgrades += run.conversions[1] as u64;
    }
    assert!(upgrades > SEEDS && downgrades > SEEDS, "only {upgrades} upgrades and {downgrades} downgrades");
}
