//! The logs in which coordinators keep groups and transactions may lose records like those of any topic.
//!
//! Single batches of these logs are not recorded, so the excuse is proved by the brokers that held the log, and by the time.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::copies::trusted_without_files;
use super::restart::clean_stop;
use super::unclean::unclean;
use super::{Excuse, ROT, TOO_SOON, blame_disk, broken_disk};
use crate::evidence::view::{Gamble, What};
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

/// A coordinator's log during the time in which it may have lost something.
struct Log<'a> {
    name: TopicPartition,
    /// When that was stored.
    from: Instant,
    /// When it was gone.
    until: Instant,
    /// The brokers that had a copy.
    holders: BTreeSet<NodeId>,
    /// The leaders that it got in that time though they may have lacked records.
    gambles: Vec<&'a Gamble>,
    /// The setting that says how many copies there are, and its value.
    copies: (&'static str, usize),
    /// The same for how many have a record before it counts.
    least: (&'static str, usize),
}

impl<'a> FinishedRun<'a> {
    /// The log in which the coordinator of a group keeps it.
    pub(in crate::checker) fn log_of_group(&self, group: &str) -> TopicPartition {
        let home = partition_of_group(group, self.plan.cluster.config.group.offsets_topic_num_partitions);
        TopicPartition::new(TopicName::CONSUMER_OFFSETS, home.0)
    }

    /// The same for a `transactional.id`.
    pub(super) fn log_of_transactions(&self, id: &str) -> TopicPartition {
        let home = partition_of_group(id, self.plan.cluster.config.transaction.state_log_num_partitions);
        TopicPartition::new(TopicName::TRANSACTION_STATE, home.0)
    }

    /// By when something was in a log in which it counted at `counted`. A broker that was in sync then, though it had stopped and
    /// was not back yet, had copied it before it stopped.
    pub(super) fn copied_by(&self, log: &TopicPartition, counted: Instant) -> Instant {
        let moves = || self.happenings_of_log(log).iter();
        let gone_since = |broker: &NodeId| {
            let mut own = self.general_happenings().iter().rev().filter(|one| one.node == Some(*broker));
            let stop =
                own.find(|one| one.at < counted && matches!(one.what, What::Crashed | What::PowerLost))?;
            let back = moves()
                .filter(|one| one.node == Some(*broker) && one.at > stop.at)
                .find(|one| matches!(&one.what, What::Event(Event::Recovered { .. })))?;
            (back.at > counted).then_some(stop.at)
        };
        self.in_sync_at(log, counted).iter().filter_map(gone_since).min().unwrap_or(counted)
    }

    /// Excuses that something is gone at `until` that was stored in this log at `from`.
    pub(super) fn coordinator_lost(
        &self,
        log: &TopicPartition,
        from: Instant,
        until: Instant,
    ) -> Option<Excuse> {
        let log = self.log(log, from, until);
        let mut elections = log.gambles.iter().filter(|gamble| gamble.why == ElectionReason::Unclean);
        let has_given_up = elections.clone().any(|election| !self.had_the_longest(&log, election));
        has_given_up
            .then(unclean)
            .or_else(|| self.lost_power(&log))
            .or_else(|| self.lost_its_files(&log))
            .or_else(|| self.read_rot(&log))
            .or_else(|| self.lost_to_rot(&log))
            .or_else(|| self.last_in_sync_came_back(&log))
            .or_else(|| self.led_without_its_files(&log))
            .or_else(|| elections.next().map(|_| unclean()))
    }

    /// Whether all brokers with a copy were down together just before an election, and none came back with more than the one that
    /// won it. No other leader would have saved anything then.
    fn had_the_longest(&self, log: &Log<'_>, election: &Gamble) -> bool {
        let outage = |broker: &NodeId| {
            let mut own = self.general_happenings().iter().filter(|it| it.node == Some(*broker));
            let stop = own.rfind(|it| {
                it.at <= election.at && matches!(it.what, What::Crashed | What::PowerLost | What::Stopped)
            })?;
            self.happenings_of_log(&log.name).iter().find_map(|it| match it.what {
                What::Event(Event::Recovered { end, .. }) if it.node == stop.node && stop.at < it.at => {
                    Some((stop.at..it.at, end))
                }
                _ => None,
            })
        };
        let (Some((_, won)), Some(all)) =
            (outage(&election.leader), log.holders.iter().map(outage).collect::<Option<Vec<_>>>())
        else {
            return false;
        };
        let last_stop = all.iter().map(|(down, _)| down.start).fold(log.from, Instant::max);
        all.iter().any(|(down, _)| election.at.since(down.end) <= self.recovery_time())
            && all.iter().all(|(down, end)| down.contains(&last_stop) && *end <= won)
    }

    /// Excuses that a coordinator of transactions did not know at `until` what another had answered. That one took over between
    /// `from` and `answered`, and loaded its whole log, as Kafka's does: the end of it was never committed, and a later one lacked it.
    pub(super) fn loaded_uncommitted(
        &self,
        log: &TopicPartition,
        from: Instant,
        answered: Instant,
        until: Instant,
    ) -> Option<Excuse> {
        let (mut loaded, mut committed) = (Offset::ZERO, Offset::ZERO);
        for one in self.happenings_of_log(log).iter().take_while(|one| one.at <= until) {
            match &one.what {
                What::Event(Event::HighWatermark { high_watermark, .. }) => {
                    committed = committed.max(*high_watermark);
                }
                What::Event(Event::BecameLeader { start, .. }) => {
                    if (committed..loaded).contains(start) {
                        return Some(Excuse::new(
                            "two transaction coordinator failovers in a row",
                            "A new transaction coordinator responds based on its whole log, including entries that are not yet committed. The next coordinator lacked those entries and did not complete the transaction the same way. No Kafka setting prevents this.",
                        ));
                    }
                    if (from..=answered).contains(&one.at) {
                        loaded = *start;
                    }
                }
                _ => {}
            }
        }
        None
    }

    /// Excuses what a coordinator did not know after it had stumbled over rot since `from`, if the next one took
    /// over so shortly before `until` that clients were still recovering. That one may have a sound copy.
    pub(super) fn misread_until_lately(
        &self,
        log: &TopicPartition,
        from: Instant,
        until: Instant,
    ) -> Option<Excuse> {
        let then = self.general_happenings().iter().rev().filter(|one| from <= one.at && one.at <= until);
        let mut loads = then.filter(
            |one| matches!(&one.what, What::Event(Event::GroupsLoaded { partition, .. }) if partition == log),
        );
        let (last, before) = (loads.next()?.at, loads.next()?.at);
        // Loading ends at the damage, so both are told at once.
        self.read_rot(&self.log(log, before, before)).filter(|_| until.since(last) <= self.recovery_time())
    }

    /// Excuses that something is gone that a broker stored at `at`: an unclean election had taken the log from it
    /// without its knowing. Alone in sync, it needed nobody who could have told it.
    pub(super) fn deposed_uncleanly(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<Excuse> {
        let before = self.happenings_of_log(log).iter().rev().filter(|one| one.at <= at);
        let elections = before.filter_map(|one| match &one.what {
            What::Event(Event::LeaderElected { leader, reason, .. }) => Some((*leader, *reason)),
            _ => None,
        });
        let mut since_its_own = elections.take_while(|(leader, _)| *leader != Some(broker));
        since_its_own.any(|(_, reason)| reason == ElectionReason::Unclean).then(unclean)
    }

    /// The same if it is not known who stored it: such a broker still wrote to the log between the two.
    pub(super) fn written_by_the_deposed(
        &self,
        log: &TopicPartition,
        from: Instant,
        until: Instant,
    ) -> Option<Excuse> {
        let mut then = self.happenings_of_log(log).iter().filter(|one| from <= one.at && one.at <= until);
        then.find_map(|one| match &one.what {
            What::Event(Event::Appended { .. }) => self.deposed_uncleanly(log, one.node?, one.at),
            _ => None,
        })
    }

    /// [`Log::copies`] and [`Log::least`] of one of these logs.
    pub(super) fn replication_of(&self, name: &TopicPartition) -> [(&'static str, usize); 2] {
        let config = &self.plan.cluster.config;
        let count = |value: i64| usize::try_from(value).unwrap_or(usize::MAX);
        let (copies, least) = match name.topic.as_str() {
            TopicName::CONSUMER_OFFSETS => (
                (
                    "offsets.topic.replication.factor",
                    count(config.group.offsets_topic_replication_factor.into()),
                ),
                ("min.insync.replicas", config.topic_defaults.min_insync_replicas),
            ),
            _ => (
                (
                    "transaction.state.log.replication.factor",
                    count(config.transaction.state_log_replication_factor.into()),
                ),
                ("transaction.state.log.min.isr", count(config.transaction.state_log_min_isr.into())),
            ),
        };
        [copies, (least.0, least.1.min(copies.1))]
    }

    fn log(&self, name: &TopicPartition, from: Instant, until: Instant) -> Log<'a> {
        let [copies, least] = self.replication_of(name);
        let then = |gamble: &&Gamble| gamble.partition == *name && from <= gamble.at && gamble.at <= until;
        let gambles = self.view.internal_gambles.iter().filter(then).collect();
        Log { name: name.clone(), from, until, holders: self.holders(name), gambles, copies, least }
    }

    /// As many brokers as a record needs lost their power. Or as many stopped uncleanly, so that the controller trusted none of
    /// them, and the last known leader, which it took then, had lost its power (KIP-966).
    fn lost_power(&self, log: &Log<'_>) -> Option<Excuse> {
        if self.plan.cluster.config.topic_defaults.log.flush_messages == 1 {
            return None;
        }
        let struck =
            |until: Instant, by: fn(&What) -> bool| &brokers_struck(self, log.from, until, by) & &log.holders;
        let dark = |until: Instant| struck(until, |what| *what == What::PowerLost);
        let ((copies_name, copies), (least_name, least)) = (log.copies, log.least);
        let brokers = usize::from(self.plan.cluster.brokers);
        let setting = match copies == least && copies < brokers {
            true => format!("{copies_name}={copies}"),
            false => format!("{least_name}={least}"),
        };
        let lost = dark(log.until).len();
        if lost >= copies && (copies > least || copies >= brokers) {
            let names = ("log.flush.interval.messages", "log.flush.interval.ms");
            return Some(Excuse::new(
                self.flush_settings(&self.plan.cluster.config.topic_defaults.log, names),
                "Every broker with a replica lost power before the coordinator's writes were flushed to disk: Kafka does not wait for fsync.",
            ));
        }
        if lost >= least {
            return Some(Excuse::new(
                setting,
                "As many brokers as must acknowledge a write to the coordinator's log lost power before flushing it to disk: Kafka does not wait for fsync.",
            ));
        }
        let was_taken = log.gambles.iter().any(|gamble| {
            let stopped = struck(gamble.at, |what| matches!(what, What::Crashed | What::PowerLost));
            dark(gamble.at).contains(&gamble.leader) && stopped.len() >= least
        });
        was_taken.then(|| {
            Excuse::new(
                setting,
                "As many brokers as must acknowledge a write to the coordinator's log shut down uncleanly. Kafka then considers none of them eligible and elects the last known leader (KIP-966), which had lost records in a power failure.",
            )
        })
    }

    /// As many copies as a record needs were lost with their files, or a broker that had lost its copy was taken as the leader
    /// when nobody could be trusted (KIP-966).
    fn lost_its_files(&self, log: &Log<'_>) -> Option<Excuse> {
        let Log { from, until, ref holders, copies: (copies_name, _), least: (least_name, least), .. } = *log;
        let wiped: BTreeMap<NodeId, (Instant, FileLossKind)> =
            holders.iter().filter_map(|broker| Some((*broker, self.wiped(*broker, from, until)?))).collect();
        let (first, fault) = wiped.values().next()?;
        let dark = brokers_struck(self, from, until, |what| *what == What::PowerLost);
        let lost =
            holders.iter().filter(|broker| wiped.contains_key(broker) || dark.contains(broker)).count();
        let led = log
            .gambles
            .iter()
            .any(|gamble| wiped.get(&gamble.leader).is_some_and(|(at, _)| *at <= gamble.at));
        if wiped.len() < holders.len() {
            let why = "As many brokers as must acknowledge a write to the coordinator's log shut down uncleanly, and the next leader of that log had lost its files.";
            return (lost >= least || led).then(|| Excuse::new(format!("{least_name}={least}"), why));
        }
        let setting = match wiped.values().all(|(at, _)| at == first) {
            true => format!("{copies_name}={}", holders.len()),
            false => format!("{} {TOO_SOON}", fault.name()),
        };
        Some(Excuse::new(setting, "Every replica of the coordinator's log lost its files."))
    }

    /// A broker lost files after a clean stop, or set its log aside for rot. It was still eligible, and was elected. A new disk has no
    /// mark of a clean stop.
    fn led_without_its_files(&self, log: &Log<'_>) -> Option<Excuse> {
        let was_trusted = |broker: NodeId, lost: Instant| {
            clean_stop(&self.ends_since_read(&log.name, broker, lost).1).is_some()
                && self
                    .elected_on_trust(&log.name, broker, lost)
                    .is_some_and(|at| (log.from..=log.until).contains(&at))
        };
        log.holders.iter().find_map(|&broker| {
            let mut losses = self.file_losses(&log.name, broker);
            let lost = losses
                .find(|(time, fault)| *fault != FileLossKind::Disk && was_trusted(broker, *time.start()));
            lost.map(|(_, fault)| trusted_without_files(fault)).or_else(|| {
                let set_aside = self.set_aside_for_rot(&log.name, broker, log.until)?;
                was_trusted(broker, set_aside).then(|| broken_disk(ROT))
            })
        })
    }

    /// A coordinator could not read its copy, in which bits had rotted. One copy is enough: it looks at no other.
    fn read_rot(&self, log: &Log<'_>) -> Option<Excuse> {
        let mut then =
            self.general_happenings().iter().filter(|one| log.from <= one.at && one.at <= log.until);
        let stumbled = then.any(|one| {
            matches!(&one.what, What::Event(Event::GroupRecordSkipped { partition, .. }) if *partition == log.name)
                && one.node.is_some_and(|node| self.rotted(&log.name, node, one.at))
        });
        stumbled.then(|| {
            blame_disk(ROT,
                "The coordinator's log was corrupted on disk, and a coordinator reads only its local replica. In Tribunal it loses everything after the corruption; in Kafka it may also accept the corrupt record, or fail to load.",
            )
        })
    }

    /// Copies were cut where bits had rotted: as many as a record needs, with those that lost their power. Or that of the last
    /// known leader, which was taken because so many had stopped uncleanly (KIP-966).
    fn lost_to_rot(&self, log: &Log<'_>) -> Option<Excuse> {
        let cut = self.cut_by_rot(log, log.until);
        if cut.is_empty() {
            return None;
        }
        let struck =
            |until: Instant, by: fn(&What) -> bool| &brokers_struck(self, log.from, until, by) & &log.holders;
        let mut lost = cut;
        if self.plan.cluster.config.topic_defaults.log.flush_messages != 1 {
            lost.extend(struck(log.until, |what| *what == What::PowerLost));
        }
        let was_taken = log.gambles.iter().any(|gamble| {
            let stopped = struck(gamble.at, |what| matches!(what, What::Crashed | What::PowerLost));
            self.cut_by_rot(log, gamble.at).contains(&gamble.leader) && stopped.len() >= log.least.1
        });
        (lost.len() >= log.least.1 || was_taken).then(|| broken_disk(ROT))
    }

    /// The brokers on whose disks bits had rotted, and that came back by `until` with less of this log.
    fn cut_by_rot(&self, log: &Log<'_>, until: Instant) -> BTreeSet<NodeId> {
        let then =
            self.happenings_of_log(&log.name).iter().filter(|one| log.from <= one.at && one.at <= until);
        let cut = then.filter_map(|one| match &one.what {
            // A process may die between its cut and the word of it: then the next one only misses the records.
            What::Event(
                Event::RecoveryCut { partition, .. }
                | Event::LogShrank { partition, .. }
                | Event::ReplicaSetAside { partition, .. },
            ) => one.node.filter(|node| log.holders.contains(node) && self.rotted(partition, *node, one.at)),
            _ => None,
        });
        cut.collect()
    }

    /// Without eligible leader replicas it is enough that the last one in sync comes back without what it had.
    fn last_in_sync_came_back(&self, log: &Log<'_>) -> Option<Excuse> {
        let excuse = self.last_in_sync_lost()?;
        let flushes = self.plan.cluster.config.topic_defaults.log.flush_messages == 1;
        let has_lost = |broker: NodeId, at: Instant| {
            let dark = brokers_struck(self, log.from, at, |what| *what == What::PowerLost);
            !flushes && dark.contains(&broker)
                || self.wiped(broker, log.from, at).is_some()
                || self.cut_by_rot(log, at).contains(&broker)
        };
        let mut in_sync = &[][..];
        let mut moves =
            self.happenings_of_log(&log.name).iter().take_while(|happening| happening.at <= log.until);
        let came_back = moves.any(|happening| match &happening.what {
            What::Event(Event::LeaderElected { isr, .. } | Event::IsrChanged { isr, .. }) => {
                in_sync = isr;
                false
            }
            What::Event(Event::Recovered { .. }) => {
                happening.node.is_some_and(|node| in_sync == [node] && has_lost(node, happening.at))
            }
            _ => false,
        });
        came_back.then_some(excuse)
    }

    /// The first time between the two that a broker lost files of all its partitions, and how.
    fn wiped(&self, broker: NodeId, from: Instant, until: Instant) -> Option<(Instant, FileLossKind)> {
        let name = format!("broker {broker}");
        let all = self.faults.iter().filter(|fault| fault.targets.contains(&name)).filter_map(|fault| {
            let Action::LoseFiles(loss) = &fault.planned(self.plan)?.1.action else { return None };
            let began = fault.began.filter(|began| loss.partition.is_none() && *began <= until)?;
            if fault.ended.is_some_and(|ended| ended < from) {
                return None;
            }
            // A fault may take its targets one after the other.
            let mut own =
                self.general_happenings().iter().filter(|one| one.node == Some(broker) && one.at >= began);
            let next = own.find(|one| {
                matches!(one.what, What::Crashed | What::PowerLost | What::Stopped | What::Started)
            });
            Some((next.map_or(began, |one| one.at), loss.kind))
        });
        all.min_by_key(|(at, _)| *at)
    }
}

/// The brokers to which something happened between the two. `by` sees only happenings that are not about a partition.
pub(super) fn brokers_struck(
    run: &FinishedRun<'_>,
    from: Instant,
    until: Instant,
    by: impl Fn(&What) -> bool,
) -> BTreeSet<NodeId> {
    let happenings = run.general_happenings().iter();
    let within = happenings.filter(|happening| from <= happening.at && happening.at <= until);
    within.filter(|happening| by(&happening.what)).filter_map(|happening| happening.node).collect()
}
