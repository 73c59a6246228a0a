//! Files of the logs in which coordinators keep groups and transactions may be lost like those of any topic.
//!
//! Single batches of these logs are not recorded, so the excuse is proved by the brokers that held the log, and by the time.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::{Excuse, TOO_SOON};
use crate::evidence::view::What;
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

impl FinishedRun<'_> {
    /// Excuses that something is gone at `until` that was stored in this log at `from`: as many copies as it needs were lost, or a
    /// broker that had lost its copy was taken as the leader when nobody could be trusted (KIP-966).
    pub(super) fn coordinator_lost_files(
        &self,
        log: &TopicPartition,
        from: Instant,
        until: Instant,
    ) -> Option<Excuse> {
        let config = &self.plan.cluster.config;
        let (copies_name, least_name, least) = match log.topic.as_str() {
            TopicName::CONSUMER_OFFSETS => (
                "offsets.topic.replication.factor",
                "min.insync.replicas",
                config.topic_defaults.min_insync_replicas,
            ),
            _ => (
                "transaction.state.log.replication.factor",
                "transaction.state.log.min.isr",
                usize::try_from(config.transaction.state_log_min_isr).ok()?,
            ),
        };
        let holders = self.holders(log);
        let least = least.min(holders.len());
        let wiped: BTreeMap<NodeId, (Instant, FileLossKind)> =
            holders.iter().filter_map(|broker| Some((*broker, self.wiped(*broker, from, until)?))).collect();
        let (first, fault) = wiped.values().next()?;
        let dark = brokers_struck(self, from, until, |what| *what == What::PowerLost);
        let lost =
            holders.iter().filter(|broker| wiped.contains_key(broker) || dark.contains(broker)).count();
        let led = self.view.internal_gambles.iter().any(|gamble| {
            let is_after = wiped.get(&gamble.leader).is_some_and(|(at, _)| *at <= gamble.at);
            gamble.partition == *log && is_after && gamble.at <= until
        });
        if wiped.len() < holders.len() {
            let why = "As many brokers as a coordinator's log needs stopped uncleanly, and its next leader had lost its files.";
            return (lost >= least || led).then(|| Excuse::new(format!("{least_name}={least}"), why));
        }
        let setting = match wiped.values().all(|(at, _)| at == first) {
            true => format!("{copies_name}={}", holders.len()),
            false => format!("{} {TOO_SOON}", fault.name()),
        };
        Some(Excuse::new(setting, "Every copy of the coordinator's log was lost with its files."))
    }

    /// The brokers that ever were in sync for an internal partition.
    pub(super) fn holders(&self, log: &TopicPartition) -> BTreeSet<NodeId> {
        let in_sync = self.view.internal_moves.iter().filter_map(|happening| match &happening.what {
            What::Event(
                Event::LeaderElected { partition, isr, .. } | Event::IsrChanged { partition, isr, .. },
            ) if partition == log => Some(isr),
            _ => None,
        });
        in_sync.flatten().copied().collect()
    }

    /// The first time between the two that a broker lost files of all its partitions, and how.
    fn wiped(&self, broker: NodeId, from: Instant, until: Instant) -> Option<(Instant, FileLossKind)> {
        let name = format!("broker {broker}");
        self.faults.iter().filter(|fault| fault.targets.contains(&name)).find_map(|fault| {
            let Action::LoseFiles(loss) = &fault.planned(self.plan)?.1.action else { return None };
            let began = fault.began.filter(|began| loss.partition.is_none() && *began <= until)?;
            if fault.ended.is_some_and(|ended| ended < from) {
                return None;
            }
            // A fault may take its targets one after the other.
            let mut own =
                self.view.happenings.iter().filter(|one| one.node == Some(broker) && one.at >= began);
            let next = own.find(|one| {
                matches!(one.what, What::Crashed | What::PowerLost | What::Stopped | What::Started)
            });
            Some((next.map_or(began, |one| one.at), loss.kind))
        })
    }
}

/// The brokers to which something happened between the two.
pub(super) fn brokers_struck(
    run: &FinishedRun<'_>,
    from: Instant,
    until: Instant,
    by: impl Fn(&What) -> bool,
) -> BTreeSet<NodeId> {
    let happenings = run.view.happenings.iter();
    let within = happenings.filter(|happening| from <= happening.at && happening.at <= until);
    within.filter(|happening| by(&happening.what)).filter_map(|happening| happening.node).collect()
}
