//! A quorum survives the loss of fewer than half of its disks. It does not survive one that forgets: Raft relies on voters that
//! still have what they have acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::quorum::QUORUM_STATE;
use tribunal_engine::time::{Duration, Instant};

use super::super::{Case, Finding, FinishedRun, Pending, Violation};
use super::coordinator::brokers_struck;
use super::{Excuse, ROT, blame_disk};
use crate::evidence::view::{Happening, Phase, What};
use crate::scenario::Guarantee;
use crate::scenario::disk_fault::{DiskFaultKind, FileKind};
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

/// So many elections while one broker waits for its registration are no ordinary failover.
const MANY_ELECTIONS: usize = 10;

impl FinishedRun<'_> {
    /// Excuses that the cluster stands still for good: most controllers have new disks or spoiled files, and nobody leads them; or the only
    /// one has a new disk, and leads without the metadata; or none leads for long enough to let a broker in; or the others cannot copy
    /// the leader's log.
    pub(in crate::checker) fn quorum_lost(&self) -> Option<Excuse> {
        self.quorum_lost_by(self.end)
    }

    /// The same at a time, by the faults that had begun then. A later one may have ended it.
    pub(in crate::checker) fn quorum_lost_by(&self, at: Instant) -> Option<Excuse> {
        self.disks_lost_by(at)
            .or_else(|| self.too_few_whole_logs(at))
            .or_else(|| self.too_few_start(at))
            .or_else(|| self.broker_locked_out(at))
            .or_else(|| self.voters_wait_at_damage(at))
    }

    /// So many voters have come to a batch that rotted at the leader that it has no majority, and it has decided
    /// nothing since.
    fn voters_wait_at_damage(&self, at: Instant) -> Option<Excuse> {
        let log = TopicPartition::cluster_metadata();
        let (mut leader, mut waiting, mut since) = (None, BTreeSet::new(), at);
        for happening in self.view.happenings.iter().take_while(|it| it.at <= at) {
            let What::Event(event) = &happening.what else { continue };
            match event {
                Event::QuorumRoleChanged { role: QuorumRole::Leader, .. } => {
                    leader = happening.node;
                    waiting.clear();
                }
                Event::BatchDamaged { partition, .. } if *partition == log => {
                    waiting.extend(happening.node);
                    since = happening.at;
                }
                _ => {}
            }
        }
        // What lay before the damage may still be committed with the next fetch.
        let since = since.after(self.plan.cluster.config.quorum.fetch_timeout);
        let mut later = self.view.happenings.iter().filter(|it| (since..=at).contains(&it.at));
        let decides = later.any(|it| matches!(&it.what, What::Event(event) if event.tells_of_metadata()));
        // A new disk counts for no majority before the others have decided to take it in.
        let is_out = |voter: &&NodeId| waiting.contains(*voter) || self.does_not_vote_yet(**voter, at);
        let out = self.view.voters.keys().filter(is_out).count();
        let is_stuck = !decides && !waiting.is_empty() && out * 2 >= self.view.voters.len();
        (is_stuck && self.rotted(&log, leader?, at)).then(|| {
            blame_disk(
                ROT,
                "The active controller's metadata log was corrupted on disk. The other controllers cannot replicate it and, as in Kafka, keep retrying the fetch without electing a new leader, so no more metadata is committed.",
            )
        })
    }

    /// A broker that started again could not register while one controller followed the other, and the cluster has not had its
    /// time to recover since.
    fn broker_locked_out(&self, at: Instant) -> Option<Excuse> {
        let quorum = &self.plan.cluster.config.quorum;
        let (name, timeout) = if self.plan.controllers_are_impatient() {
            ("fetch", quorum.fetch_timeout)
        } else if self.plan.controllers_give_fetches_up() {
            ("request", quorum.request_timeout)
        } else {
            return None;
        };
        let happenings = || self.view.happenings.iter().filter(move |it| it.at <= at);
        let starts: BTreeMap<NodeId, Instant> = happenings()
            .filter(|it| it.what == What::Started)
            .filter_map(|it| Some((it.node?, it.at)))
            .collect();
        let is_locked_out = |(node, started): (NodeId, Instant)| {
            let registrations = happenings().filter_map(|it| match &it.what {
                What::Event(Event::BrokerRegistered { broker, broker_epoch }) if *broker == node => {
                    Some((it.at, *broker_epoch))
                }
                _ => None,
            });
            // The next controller may tell of the old registration once more.
            let (before, after): (Vec<_>, Vec<_>) = registrations.partition(|(when, _)| *when < started);
            let Some((_, old)) = before.last() else { return false };
            let back = after.iter().find(|(_, epoch)| epoch > old).map_or(at, |(when, _)| *when);
            let elections = happenings().filter(|it| (started..back).contains(&it.at)).filter(|it| {
                matches!(it.what, What::Event(Event::QuorumRoleChanged { role: QuorumRole::Leader, .. }))
            });
            elections.count() >= MANY_ELECTIONS && at.since(back) < self.recovery_time()
        };
        starts.into_iter().any(is_locked_out).then(|| {
            Excuse::new(
                format!("controller.quorum.{name}.timeout.ms={}", timeout.as_millis()),
                "An idle quorum leader responds to a fetch after 500 ms, and the other controllers replace it before then. Each new leader restarts all broker sessions, so the session of a crashed broker never expires and the broker cannot register when it restarts.",
            )
        })
    }

    /// Excuses that the cluster has not come to rest at a time: sessions end between two heartbeats, and it has not had its time to
    /// recover since a broker was fenced.
    pub(in crate::checker) fn fenced_again_and_again(&self, at: Instant) -> Option<Excuse> {
        if !self.plan.sessions_may_be_too_short() {
            return None;
        }
        let mut earlier = self.view.happenings.iter().filter(|it| it.at <= at);
        let last = earlier.rfind(|it| matches!(it.what, What::Event(Event::BrokerFenced { .. })))?;
        let session = self.plan.cluster.config.broker_session_timeout.as_millis();
        (at.since(last.at) < self.recovery_time()).then(|| {
            Excuse::new(
                format!("broker.session.timeout.ms={session}"),
                "A broker's session expires before its next heartbeat arrives (broker.heartbeat.interval.ms plus network latency). Healthy brokers are fenced repeatedly, so leaders and coordinators keep changing.",
            )
        })
    }

    /// The same, if brokers were fenced so often after the load that the cluster never had this much time.
    pub(in crate::checker) fn never_calm_for(&self, needed: Duration) -> Option<Excuse> {
        let healed = self.view.began(Phase::Settle)?;
        let fencings = self
            .view
            .happenings
            .iter()
            .filter(|it| healed <= it.at && matches!(it.what, What::Event(Event::BrokerFenced { .. })));
        let times: Vec<Instant> =
            [healed].into_iter().chain(fencings.map(|it| it.at)).chain([self.end]).collect();
        self.fenced_again_and_again(self.end)
            .filter(|_| times.windows(2).all(|pair| pair[1].since(pair[0]) < needed))
    }

    /// Most controllers, or the only one, have lost their disks.
    fn disks_lost_by(&self, at: Instant) -> Option<Excuse> {
        let voters = &self.view.voters;
        let lost = voters.keys().filter(|id| self.disk_replaced(**id, at).is_some());
        if voters.len() == 1 {
            let why = "The only controller lost its disk, and with it all metadata. It restarts empty, without any topics.";
            return (lost.count() == 1).then(|| Excuse::new("controllers=1", why));
        }
        // Of an earlier time only those count that the quorum had not taken in.
        let ends_with_a_leader = self.view.active_controller().is_some();
        let lost = lost.filter(|id| !ends_with_a_leader || self.does_not_vote_yet(**id, at));
        (lost.count() > voters.len() / 2 && self.lacks_a_leader(at)).then(|| {
            Excuse::new(
                format!("controllers={}", voters.len()),
                "A majority of the controllers lost their disks, each before the others had replicated the metadata again. None can prove that it has all the metadata, so none is elected. Replace one disk at a time.",
            )
        })
    }

    /// Most voters have a damaged log, or a new disk with which they do not vote yet. The vote of a damaged one counts only if all
    /// agree: they cannot while one does not vote, nor for a whole log that lacks what the others know to be committed.
    /// If no voter has that, those with a spoiled disk count as damaged, too: they may have lost it before they had noted it.
    fn too_few_whole_logs(&self, at: Instant) -> Option<Excuse> {
        let voters = &self.view.voters;
        let (new, old): (Vec<NodeId>, Vec<NodeId>) =
            voters.keys().partition(|id| self.does_not_vote_yet(**id, at));
        let damaged: BTreeMap<NodeId, DiskFaultKind> =
            old.iter().filter_map(|id| Some((*id, self.still_lacks_metadata(*id, at)?))).collect();
        let is_behind = |voter: &NodeId| {
            self.since_the_last_decision(*voter, at).any(|it| {
                matches!(&it.what, What::Event(Event::MetadataAwaited { ahead, .. }) if !ahead.is_empty())
            })
        };
        let all_lack = old.iter().all(|id| damaged.contains_key(id) || is_behind(id));
        let may_have_lost = |id: &&NodeId| {
            damaged.contains_key(id)
                || all_lack && self.spoiled(**id, ".log", &(Instant::START..=at)).is_some()
        };
        let is_stuck = self.lacks_a_leader(at)
            && new.len() + old.iter().filter(may_have_lost).count() > voters.len() / 2
            && (!new.is_empty() || all_lack);
        Some(blame_disk(
            *damaged.values().next().filter(|_| is_stuck)?,
            "A majority of the controllers lost committed metadata through corruption or disk loss. None can prove that it has all the metadata, so none is elected.",
        ))
    }

    /// A voter cannot start, and with those that have a new disk or a damaged log it is most of them.
    fn too_few_start(&self, at: Instant) -> Option<Excuse> {
        let voters = &self.view.voters;
        let is_out = |voter: &&NodeId| {
            self.does_not_vote_yet(**voter, at)
                || self
                    .fails_to_start(**voter, at)
                    .or_else(|| self.still_lacks_metadata(**voter, at))
                    .is_some()
        };
        let fault = voters.keys().find_map(|voter| self.fails_to_start(*voter, at));
        fault
            .map(does_not_start)
            .filter(|_| voters.keys().filter(is_out).count() > voters.len() / 2 && self.lacks_a_leader(at))
    }

    /// Whether nobody leads the quorum at the end, or nobody did at a time: a later fault may have ended that.
    fn lacks_a_leader(&self, at: Instant) -> bool {
        let led = |voter: &NodeId| {
            let mut own =
                self.view.happenings.iter().rev().filter(|it| it.node == Some(*voter) && it.at <= at);
            let last = own.find_map(|it| match it.what {
                What::Event(Event::QuorumRoleChanged { role, .. }) => Some(role == QuorumRole::Leader),
                What::Crashed | What::PowerLost | What::Stopped | What::Started => Some(false),
                _ => None,
            });
            last == Some(true)
        };
        self.view.active_controller().is_none() || !self.view.voters.keys().any(led)
    }

    /// The fault that has cost a voter committed metadata by a time, if the quorum has decided nothing since.
    fn still_lacks_metadata(&self, voter: NodeId, at: Instant) -> Option<DiskFaultKind> {
        let mut own = self.since_the_last_decision(voter, at);
        let lost = own.find(|it| matches!(it.what, What::Event(Event::MetadataLost { .. })))?;
        self.spoiled(voter, ".log", &(Instant::START..=lost.at))
    }

    /// What a voter has told by a time since the quorum last decided something, the latest first.
    fn since_the_last_decision(&self, voter: NodeId, at: Instant) -> impl Iterator<Item = &Happening> {
        let earlier = self.view.happenings.iter().rev().filter(move |it| it.at <= at);
        let undecided =
            earlier.take_while(|it| !matches!(&it.what, What::Event(event) if event.tells_of_metadata()));
        undecided.filter(move |it| it.node == Some(voter))
    }

    /// When a voter's disk was last replaced by a time.
    fn disk_replaced(&self, voter: NodeId, at: Instant) -> Option<Instant> {
        let names = ["broker", "controller"].map(|role| format!("{role} {voter}"));
        let own = self.faults.iter().filter(|fault| names.iter().any(|name| fault.targets.contains(name)));
        let replacements = own.filter_map(|fault| match &fault.planned(self.plan)?.1.action {
            Action::LoseFiles(loss) if loss.kind == FileLossKind::Disk => {
                fault.began.filter(|began| *began <= at)
            }
            _ => None,
        });
        replacements.max()
    }

    /// Whether a voter's disk was replaced by a time, and the quorum has not taken the new one in since.
    fn does_not_vote_yet(&self, voter: NodeId, at: Instant) -> bool {
        self.disk_replaced(voter, at).is_some_and(|replaced| {
            let mut later = self
                .view
                .happenings
                .iter()
                .filter(|it| it.node == Some(voter) && (replaced..=at).contains(&it.at));
            !later.any(|it| matches!(it.what, What::Event(Event::QuorumVoters { votes: true, .. })))
        })
    }

    /// The fault of its disk that may have spoiled a voter's files by the end of this time: bits rotted and it started within the
    /// time, or flushes lied or failed and it lost its power. Disks of controllers that are no brokers have no faults.
    /// Rot counts only in files that have `kind` in their name.
    fn spoiled(&self, voter: NodeId, kind: &str, time: &RangeInclusive<Instant>) -> Option<DiskFaultKind> {
        let log = TopicPartition::cluster_metadata();
        let rot =
            self.rot_in(&log, kind).filter(|rot| rot.node == voter).map(|rot| (rot.at, ROT, What::Started));
        let flushes = self
            .bad_flushes(&log, voter, FileKind::Log)
            .map(|(time, fault)| (*time.start(), fault, What::PowerLost));
        rot.chain(flushes).find_map(|(began, fault, shown_by)| {
            let shown = brokers_struck(self, began.max(*time.start()), *time.end(), |what| *what == shown_by);
            shown.contains(&voter).then_some(fault)
        })
    }

    /// Excuses that the quorum contradicts itself: before the last election a voter came back with spoiled files. One that
    /// has noticed its loss must not help the wrong candidate, and excuses nothing.
    pub(in crate::checker) fn voter_forgot(&self, contradiction: &Violation) -> Option<Excuse> {
        let at = contradiction.at?;
        // Without an offset it is a second leader of an epoch. Epochs and votes have a file of their own, which no cut log changes.
        let kind = if contradiction.offset.is_some() { "" } else { QUORUM_STATE };
        let mut earlier = self.view.happenings.iter().rev().filter(|it| it.at <= at);
        let elected = earlier
            .find(|it| {
                matches!(it.what, What::Event(Event::QuorumRoleChanged { role: QuorumRole::Leader, .. }))
            })?
            .at;
        let noticed = brokers_struck(self, Instant::START, elected, |what| {
            matches!(what, What::Event(Event::MetadataLost { .. }))
        });
        let mut unaware = self.view.voters.keys().filter(|voter| !noticed.contains(*voter));
        let fault = unaware.find_map(|voter| self.spoiled(*voter, kind, &(Instant::START..=elected)))?;
        Some(blame_disk(
            fault,
            "A controller restarted without metadata that it had acknowledged, and voted as if it had never had it. Kafka does not detect this, so the quorum lost what it had already decided.",
        ))
    }

    /// What excuses the violations of a guarantee once a spoiled disk has made the quorum contradict itself. Controllers that
    /// have forgotten what they decided elect replicas that are not in sync, and give epochs and producer ids out again.
    ///
    /// Why not only where the forgotten metadata is about the partition, its coordinator or its brokers: the view does not
    /// tell how far the harm reaches. No event tells of producer ids, and one that is given out twice makes any partition take
    /// new records for retries. And a broker that has applied the forgotten records may read on at the same offset of the
    /// new log without a word: it misses whatever stands before, and counts epochs otherwise than the controllers.
    pub(crate) fn after_contradiction(
        &self,
        findings: &[Finding],
        guarantee: Guarantee,
    ) -> impl Fn(&Violation) -> Option<Excuse> + use<> {
        let quorum = findings.iter().find(|finding| finding.guarantee == Guarantee::MetadataQuorumSafe);
        let first = quorum.and_then(|quorum| quorum.violations.first());
        let forgotten = first.and_then(|first| Some((first.at?, self.voter_forgot(first)?)));
        move |violation: &Violation| {
            let (since, excuse) = forgotten.as_ref()?;
            // What lasts too long is dated by its start, but it is its end that must come after the contradiction.
            let until = match &violation.case {
                Case::Standstill(standstill) => Some(standstill.until),
                Case::Overdue(_, due) => Some(*due),
                _ => violation.at,
            };
            let is_later = until.is_none_or(|at| at >= *since);
            let is_reached = match guarantee {
                // These are dated by the acknowledgement, and the record may have gone at any later time.
                Guarantee::NoAckedRecordLost | Guarantee::OffsetMeansOneRecord => true,
                Guarantee::TransactionsAtomic => {
                    is_later || matches!(&violation.case, Case::Torn(torn) if torn.is_missing)
                }
                // The coordinator took what it knew to be stale, whatever the metadata says.
                Guarantee::ZombieCommitFenced => false,
                // Votes are no metadata: a second leader of an epoch needs evidence of its own.
                Guarantee::MetadataQuorumSafe => is_later && violation.offset.is_some(),
                _ => is_later,
            };
            is_reached.then(|| excuse.clone())
        }
    }

    /// Excuses what is pending at a time for want of a node whose controller cannot read its spoiled files.
    pub(in crate::checker) fn voter_cannot_start(&self, pending: &Pending, at: Instant) -> Option<Excuse> {
        let fails_to_start = |voter: &NodeId| Some((*voter, self.fails_to_start(*voter, at)?));
        let down: Vec<(NodeId, DiskFaultKind)> = self.view.voters.keys().filter_map(fails_to_start).collect();
        let state = pending.partition().and_then(|partition| self.view.partitions.get(partition));
        let is_missed = |voter: NodeId| match pending.follower() {
            Some(follower) => follower == voter,
            None => state.is_none_or(|state| state.replicas.contains_key(&voter)),
        };
        let is_majority = down.len() > self.view.voters.len() / 2;
        let (_, fault) = down.iter().find(|(voter, _)| is_majority || is_missed(*voter))?;
        Some(does_not_start(*fault))
    }

    /// Excuses that a log commits nothing at a time: too few replicas are in sync, and the node of another one cannot start.
    pub(super) fn replica_cannot_start(&self, log: &TopicPartition, at: Instant) -> Option<Excuse> {
        let in_sync = Some(self.in_sync_at(log, at)).filter(|isr| isr.len() < self.least_in_sync(log))?;
        let mut missing = self.holders(log).into_iter().filter(|broker| !in_sync.contains(broker));
        missing.find_map(|broker| self.fails_to_start(broker, at)).map(does_not_start)
    }

    /// The fault because of which a voter ends at every start until a time.
    fn fails_to_start(&self, voter: NodeId, at: Instant) -> Option<DiskFaultKind> {
        let own = || self.view.happenings.iter().filter(|it| it.node == Some(voter) && it.at <= at);
        let ran = own().rfind(|it| matches!(it.what, What::Event(Event::QuorumRoleChanged { .. })))?.at;
        // A disk that fails ends a process once: it is started again when the disk is sound.
        let again = own().filter(|it| it.at > ran && it.what == What::DiskFailed).count() > 1;
        self.spoiled(voter, "", &(ran..=at)).filter(|_| again)
    }
}

fn does_not_start(fault: DiskFaultKind) -> Excuse {
    blame_disk(
        fault,
        "The disk corrupted a controller's quorum-state file or metadata snapshot. In Kafka the controller then cannot start, nor can a broker in the same process, until an operator repairs the files.",
    )
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::{BrokerEpoch, LeaderEpoch};
    use tribunal_engine::id::DirectoryId;
    use tribunal_engine::offset::Offset;
    use tribunal_engine::time::Duration;

    use super::*;
    use crate::checker::Recovery;
    use crate::checker::metadata_quorum_safe::MetadataQuorumSafe;
    use crate::checker::sample::Sample;
    use crate::checker::transaction::Torn;
    use crate::judge::promise::{Verdict, judge};

    const LIES: &str = "fsync-lies (faulty hardware)";

    fn role(role: QuorumRole) -> Event {
        Event::QuorumRoleChanged { role, epoch: LeaderEpoch(1), leader: None }
    }

    #[test]
    fn a_node_that_cannot_start_stops_only_logs_that_need_its_replica() {
        let is_excused = |spoiled: i32, before: &[i32], isr: &[i32]| {
            let mut sample = Sample::new();
            sample.elect(1, 0, before);
            sample.event(spoiled, role(QuorumRole::Follower));
            sample.rots(spoiled, "__cluster_metadata-0/quorum-state");
            for _ in 0..2 {
                sample.process(spoiled, What::Started);
                sample.process(spoiled, What::DiskFailed);
            }
            sample.elect(1, 1, isr);
            let run = sample.finished();
            run.replica_cannot_start(&sample.partition, run.end).is_some()
        };
        assert!(is_excused(3, &[1, 3], &[1]));
        assert!(!is_excused(3, &[1, 2, 3], &[1, 2]), "enough are in sync");
        assert!(!is_excused(3, &[1, 2], &[1]), "it has no replica");
    }

    #[test]
    fn a_short_fetch_timeout_excuses_only_while_elections_keep_a_broker_out() {
        // Broker 2 starts again in the first second. After the elections a controller may tell of a registration.
        let allowed = |timeout: u64, elections: usize, told: Option<i64>, second: u64| {
            let registered =
                |epoch: i64| Event::BrokerRegistered { broker: NodeId(2), broker_epoch: BrokerEpoch(epoch) };
            let mut sample = Sample::new();
            sample.plan.cluster.controllers = 3;
            sample.plan.cluster.config.quorum.fetch_timeout = Duration::from_millis(timeout);
            sample.event(100, registered(5));
            sample.process(2, What::Started);
            (0..elections).for_each(|_| sample.event(100, role(QuorumRole::Leader)));
            if let Some(epoch) = told {
                sample.event(100, registered(epoch));
            }
            let at = Instant::START.after(Duration::from_secs(second));
            sample.finished().quorum_lost_by(at).map(|excuse| excuse.setting)
        };
        let setting = Some("controller.quorum.fetch.timeout.ms=400".to_owned());
        assert_eq!(allowed(400, 10, None, 600), setting);
        assert_eq!(allowed(400, 10, Some(5), 600), setting, "that was its old registration");
        assert_eq!(allowed(400, 10, Some(9), 2), setting, "it has only just got in");
        assert_eq!(allowed(400, 10, Some(9), 600), None, "there was time to recover");
        assert_eq!(allowed(400, 2, None, 600), None, "a controller had time to let it in");
        assert_eq!(allowed(500, 10, None, 600), None, "the setting does not explain the elections");
    }

    #[test]
    fn a_request_timeout_within_a_held_fetch_excuses_only_while_elections_keep_a_broker_out() {
        let allowed = |timeout: u64, elections: usize| {
            let mut sample = Sample::new();
            sample.plan.cluster.controllers = 3;
            sample.plan.cluster.config.quorum.request_timeout = Duration::from_millis(timeout);
            sample.event(100, Event::BrokerRegistered { broker: NodeId(2), broker_epoch: BrokerEpoch(5) });
            sample.process(2, What::Started);
            (0..elections).for_each(|_| sample.event(100, role(QuorumRole::Leader)));
            let at = Instant::START.after(Duration::from_secs(600));
            sample.finished().quorum_lost_by(at).map(|excuse| excuse.setting)
        };
        assert_eq!(allowed(500, 10).as_deref(), Some("controller.quorum.request.timeout.ms=500"));
        assert_eq!((allowed(500, 2), allowed(2000, 10)), (None, None));
    }

    #[test]
    fn a_session_shorter_than_a_heartbeat_excuses_only_while_brokers_are_fenced() {
        let allowed = |session: u64, is_fenced: bool, second: u64| {
            let mut sample = Sample::new();
            sample.plan.cluster.config.broker_session_timeout = Duration::from_millis(session);
            sample.plan.cluster.config.broker_heartbeat_interval = Duration::from_secs(2);
            if is_fenced {
                sample.event(100, Event::BrokerFenced { broker: NodeId(2) });
            }
            let at = Instant::START.after(Duration::from_secs(second));
            sample.finished().fenced_again_and_again(at).map(|excuse| excuse.setting)
        };
        assert_eq!(allowed(1000, true, 2).as_deref(), Some("broker.session.timeout.ms=1000"));
        assert_eq!(allowed(1000, true, 600), None, "there was time to recover");
        assert_eq!(allowed(1000, false, 2), None, "nobody was fenced");
        assert_eq!(allowed(9000, true, 2), None, "the setting does not explain it");
    }

    /// Three voters. A fault strikes the disk of the first, and then this happens to it.
    fn struck(action: &str, then: &[What]) -> Sample {
        let mut sample = Sample::new();
        sample.plan.run.settle = sample.plan.recovery_time();
        (1..=3).for_each(|voter| sample.event(voter, role(QuorumRole::Unattached)));
        sample.disk_fault(action, &[1], 1);
        if action == "disk-corrupt" {
            sample.rots(1, "__cluster_metadata-0/0.log");
        }
        for what in then {
            sample.process(1, what.clone());
        }
        sample
    }

    #[test]
    fn nobody_need_be_elected_while_one_voter_has_a_new_disk_and_another_a_rotten_log() {
        let setting = |action: &str, replaced: i32, then: Option<Event>| {
            let lost = What::Event(Event::MetadataLost { from: Offset(5), to: Offset(0) });
            let mut sample = struck(action, &[What::Crashed, What::Started, lost]);
            // The plan has room for one fault. The rot stays in the view.
            sample.faults.clear();
            sample.fault("action = \"replace-disk\", target = \"broker 2\"", &[replaced], None);
            if let Some(event) = then {
                sample.event(2, event);
            }
            sample.finished().quorum_lost().map(|excuse| excuse.setting)
        };
        let (rot, decision) =
            ("disk-corrupt", Event::BrokerRegistered { broker: NodeId(2), broker_epoch: BrokerEpoch(9) });
        assert_eq!(setting(rot, 2, None).as_deref(), Some("disk-corrupt (rare hardware)"));
        assert_eq!(setting(rot, 1, None), None, "two voters have all");
        assert_eq!(setting("disk-full", 2, None), None, "nothing explains the loss");
        assert_eq!(setting(rot, 2, Some(decision)), None, "there was a leader to copy from");
        let votes = Event::QuorumVoters {
            directories: BTreeMap::new(),
            directory: DirectoryId::default(),
            votes: true,
        };
        assert_eq!(setting(rot, 2, Some(votes)), None, "the new disk has caught up");
    }

    #[test]
    fn two_damaged_voters_must_elect_the_third_unless_it_is_behind() {
        let is_allowed = |ahead: &[NodeId]| {
            let lost = || What::Event(Event::MetadataLost { from: Offset(5), to: Offset(0) });
            let mut sample = struck("disk-corrupt", &[What::Crashed, What::Started, lost()]);
            sample.rots(2, "__cluster_metadata-0/0.log");
            [What::Crashed, What::Started, lost()].into_iter().for_each(|what| sample.process(2, what));
            sample.event(
                3,
                Event::MetadataAwaited { damaged: Vec::new(), ahead: ahead.to_vec(), silent: Vec::new() },
            );
            sample.finished().quorum_lost().is_some()
        };
        assert_eq!((is_allowed(&[NodeId(1)]), is_allowed(&[])), (true, false));
    }

    #[test]
    fn a_voter_with_a_spoiled_disk_may_have_lost_what_only_another_had_noted() {
        let is_allowed = |spoiled: &[i32], behind: &[i32]| {
            let lost = What::Event(Event::MetadataLost { from: Offset(5), to: Offset(0) });
            let mut sample = struck("disk-corrupt", &[What::Crashed, What::Started, lost]);
            for voter in spoiled {
                sample.rots(*voter, "__cluster_metadata-0/0.log");
                [What::Crashed, What::Started].into_iter().for_each(|what| sample.process(*voter, what));
            }
            for voter in behind {
                let ahead = vec![NodeId(1)];
                sample
                    .event(*voter, Event::MetadataAwaited { damaged: Vec::new(), ahead, silent: Vec::new() });
            }
            sample.finished().quorum_lost().is_some()
        };
        assert!(is_allowed(&[2], &[2, 3]));
        assert!(!is_allowed(&[], &[2, 3]), "one of two sound disks must have what was committed");
        assert!(!is_allowed(&[2], &[2]), "the third has it");
    }

    #[test]
    fn the_quorum_may_stand_still_while_most_voters_wait_at_rot_in_the_log_of_the_leader() {
        let is_allowed = |leader: i32, waiting: &[i32], then: Option<Event>| {
            let mut sample = struck("disk-corrupt", &[]);
            sample.plan.cluster.config.quorum.fetch_timeout = Duration::ZERO;
            sample.event(leader, role(QuorumRole::Leader));
            for voter in waiting {
                let partition = TopicPartition::cluster_metadata();
                sample.event(*voter, Event::BatchDamaged { partition, at: Offset(5), file: None });
            }
            if let Some(event) = then {
                sample.event(leader, event);
            }
            sample.finished().quorum_lost().is_some()
        };
        assert!(is_allowed(1, &[2, 3], None));
        assert!(!is_allowed(1, &[2, 2], None), "the third makes a majority");
        assert!(!is_allowed(2, &[1, 3], None), "the disk of the leader is sound");
        assert!(!is_allowed(1, &[2, 3], Some(role(QuorumRole::Leader))), "there was an election");
        let decided = Event::BrokerRegistered { broker: NodeId(2), broker_epoch: BrokerEpoch(9) };
        assert!(!is_allowed(1, &[2, 3], Some(decided)), "they have got past it");
    }

    #[test]
    fn metadata_may_be_lost_only_by_an_election_after_a_voter_came_back_with_spoiled_files() {
        let allowed = |action: &str, then: &[What]| {
            let mut sample = struck(action, then);
            sample.event(3, role(QuorumRole::Leader));
            sample.process(1, What::PowerLost);
            sample.process(1, What::Started);
            let (at, offset) = (Some(sample.tick()), Some(Offset(5)));
            let violation = Violation { at, offset, ..Violation::saying(String::new()) };
            sample.allows(&MetadataQuorumSafe::default(), &violation).map(|excuse| excuse.setting)
        };
        let (crash, dark) = ([What::Crashed, What::Started], [What::PowerLost, What::Started]);
        assert_eq!(allowed("disk-corrupt", &crash).as_deref(), Some("disk-corrupt (rare hardware)"));
        assert_eq!(allowed("fsync-lies", &dark).as_deref(), Some(LIES));
        assert_eq!(allowed("disk-corrupt", &[]), None, "it read its files only after the election");
        assert_eq!(allowed("fsync-lies", &crash), None, "the page cache had everything");
        assert_eq!(allowed("disk-full", &dark), None);
        let noticed = What::Event(Event::MetadataLost { from: Offset(5), to: Offset(0) });
        assert_eq!(allowed("disk-corrupt", &[What::Started, noticed]), None);
    }

    #[test]
    fn only_rot_in_the_votes_explains_a_second_leader_of_an_epoch() {
        let is_allowed = |file: &str| {
            let mut sample = Sample::new();
            (1..=3).for_each(|voter| sample.event(voter, role(QuorumRole::Unattached)));
            sample.rots(1, &format!("__cluster_metadata-0/{file}"));
            sample.process(1, What::Started);
            sample.event(1, role(QuorumRole::Leader));
            let violation = Violation { at: Some(sample.tick()), ..Violation::saying(String::new()) };
            sample.allows(&MetadataQuorumSafe::default(), &violation).is_some()
        };
        assert_eq!([QUORUM_STATE, "0.log"].map(is_allowed), [true, false]);
    }

    #[test]
    fn what_comes_after_metadata_that_was_really_lost_has_the_same_excuse() {
        let is_allowed = |lost_at: Option<u64>| {
            let mut sample = struck("fsync-lies", &[What::PowerLost, What::Started]);
            sample.event(3, role(QuorumRole::Leader));
            // This is found at second 60.
            sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
            let mut run = sample.outcome();
            let quorum = run.findings.iter_mut().find(|it| it.guarantee == Guarantee::MetadataQuorumSafe);
            quorum.expect("a finding").violations.extend(lost_at.map(|second| Violation {
                at: Some(Instant::from_nanos(second * 1_000_000_000)),
                ..Violation::saying(String::new())
            }));
            let finding = run.finding(Guarantee::Recovers).expect("a finding");
            matches!(judge(&sample.plan, &run, finding), Verdict::Allowed { .. })
        };
        assert_eq!([Some(1), Some(61), None].map(is_allowed), [true, false, false]);
    }

    #[test]
    fn forgotten_metadata_excuses_only_what_metadata_can_reach() {
        let violation = |second: u64, offset: Option<i64>| Violation {
            at: Some(Instant::START.after(Duration::from_secs(second))),
            offset: offset.map(Offset),
            ..Violation::saying(String::new())
        };
        // The quorum contradicts itself at second 10.
        let is_excused = |action: &str, guarantee: Guarantee, found: &Violation| {
            let mut sample = struck(action, &[What::Crashed, What::Started]);
            sample.event(3, role(QuorumRole::Leader));
            let mut findings = sample.outcome().findings;
            let quorum = findings.iter_mut().find(|it| it.guarantee == Guarantee::MetadataQuorumSafe);
            quorum.expect("a finding").violations.push(violation(10, Some(5)));
            let aftermath = sample.finished().after_contradiction(&findings, guarantee);
            aftermath(found).is_some()
        };
        let is_allowed =
            |action, guarantee, second, offset| is_excused(action, guarantee, &violation(second, offset));
        let rot = "disk-corrupt";
        let overdue = |due: u64| {
            let case = Case::Overdue("billing".to_owned(), Instant::START.after(Duration::from_secs(due)));
            is_excused(rot, Guarantee::RebalanceEnds, &Violation { case, ..violation(1, None) })
        };
        assert_eq!((overdue(11), overdue(9)), (true, false), "it counts when it was due, not when it began");
        let torn = |is_missing: bool| {
            let place = (TopicPartition::new("orders", 0), Offset(7));
            let case =
                Case::Torn(Torn { place, reads_all: false, is_missing, transaction: 0, counted: None });
            is_excused(rot, Guarantee::TransactionsAtomic, &Violation { case, ..violation(9, Some(7)) })
        };
        assert_eq!((torn(true), torn(false)), (true, false), "an earlier commit may have been lost since");
        assert!(is_allowed(rot, Guarantee::SingleLeaderPerEpoch, 11, None));
        assert!(!is_allowed(rot, Guarantee::SingleLeaderPerEpoch, 9, None), "it came first");
        assert!(is_allowed(rot, Guarantee::NoAckedRecordLost, 9, Some(7)), "it was acknowledged then");
        assert!(!is_allowed("disk-full", Guarantee::NoAckedRecordLost, 11, Some(7)), "nothing was spoiled");
        assert!(!is_allowed(rot, Guarantee::ZombieCommitFenced, 11, Some(7)));
        assert!(is_allowed(rot, Guarantee::MetadataQuorumSafe, 11, Some(7)));
        assert!(!is_allowed(rot, Guarantee::MetadataQuorumSafe, 11, None), "the votes are sound");
    }

    #[test]
    fn a_node_that_cannot_read_its_spoiled_files_excuses_only_its_own_absence() {
        let judged = |stop: What, last: What, pending: &Pending| {
            let halts =
                [stop, What::Started, What::DiskFailed, What::Started, What::DiskFailed, What::Started, last];
            let mut sample = struck("fsync-lies", &halts);
            sample.recovery = Recovery::Pending(vec![pending.clone()]);
            sample.judged(Guarantee::Recovers)
        };
        let orders = || TopicPartition::new("orders", 0);
        let own = &Pending::OutOfSync(orders(), NodeId(1));
        assert_eq!(judged(What::PowerLost, What::DiskFailed, own), LIES);
        assert_eq!(judged(What::PowerLost, What::DiskFailed, &Pending::NoLeader(orders())), LIES);
        assert_eq!(
            judged(What::PowerLost, What::DiskFailed, &Pending::OutOfSync(orders(), NodeId(2))),
            "Broken"
        );
        assert_eq!(judged(What::Crashed, What::DiskFailed, own), "Broken", "the lies took nothing");
        let runs = What::Event(role(QuorumRole::Unattached));
        assert_eq!(judged(What::PowerLost, runs, own), "Broken", "it has started");
    }
}
