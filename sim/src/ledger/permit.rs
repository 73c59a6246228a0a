//! Which harm the settings permit. This is the only place that knows what Kafka promises about its logs, and it knows no guarantee.
//!
//! Settings come from the scenario, never from what the engine reports. A fault that a correct cluster survives permits nothing, and
//! neither does a state that only the engine brought about. The first row that fits wins.
//!
//! | Harm | Facts | Permit |
//! |---|---|---|
//! | dropped | | `acks=1`: it counts only for a producer that did not wait |
//! | lost, forked | the election was unclean, the scenario allows that, a fault or a timeout had taken the leader, and a copy was left | `unclean.leader.election.enable=true` |
//! | | a fault took the first record from this leader, and every replica of the last ISR of the minimum size has lost it or stopped uncleanly | the disk's fault if it had called the bytes durable; else the flush setting, the minimum ISR or the replication factor |
//! | | a fault took it from this leader, and there are no eligible replicas | `eligible.leader.replicas.version=0` |
//! | | a fault took it from this leader in a way that Kafka does not notice | that fault |
//! | | the others had deleted its offset | the retention setting |
//! | | the leader's log starts later, since before a permitted loss | that loss's permit |
//! | | a leader of the log served corrupted records, or metadata was lost | that entry's permit |
//! | lost, forked metadata | a voter restarted with damaged files and did not notice; the only one got a new disk | the disk's fault; `controllers=1` |
//! | corrupted | | the disk's fault |
//! | unavailable | a node cannot start, the replicas or voters that count are damaged, or a timeout rules out service | that fault or setting |
//! | | otherwise, but no log may be without a leader for longer than the recovery time after a fault | none needed: it passes |
//! | expired | the group had been empty for long enough | `offsets.retention.minutes` |
//! | misdecided | | the setting under which a late request has an effect, or `delete.retention.ms` if a replica missed a marker |
//! | expired, misdecided | the simulated version has a known bug that does this | `kafka` |

use std::collections::BTreeSet;

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::{EligibleLeaders, LastResort, TransactionProtocol};
use tribunal_scenario::Plan;
use tribunal_scenario::file_loss::FileLossKind;
use tribunal_scenario::plan::{Reached, Stops};

use tribunal_scenario::version::{Difference, EXPIRY_IN_REBALANCE, LATE_MARKER};

use super::entry::{Entry, Harm, Scope};
use super::facts::{Absence, Copy, Facts, Obstacle, RecordDamage};
use super::settings::{LogSettings, is_reassigned};
use super::{Evidence, Ledger};
use crate::evidence::damage::DamageKind;

/// The settings that permit some harm.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Permit {
    /// All that it takes together. Empty for [`Why::Passes`].
    pub settings: Vec<Setting>,
    /// How they lead to it.
    pub why: Why,
}

/// A setting, or what stands in its place where no setting protects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Setting {
    /// The setting of this name has this value.
    Value(&'static str, String),
    /// The minimum ISR under this name has this value.
    MinIsr(&'static str, usize),
    /// The setting of this name, whatever its value.
    Name(&'static str),
    /// The setting of this name has its default.
    Default(&'static str),
    /// A fault of a disk did this damage.
    Disk(DamageKind),
    /// This fault hit one broker after the other, before the ISR had recovered.
    TooSoon(FileLossKind),
    /// This fault hit a broker after a clean shutdown.
    AfterCleanShutdown(FileLossKind),
    /// A reassignment left fewer in-sync replicas than the minimum.
    Reassignment,
    /// A course of events, in words.
    Events(&'static str),
}

/// How settings lead to harm. `words` has a sentence for each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the sentence of each says what it is")]
pub enum Why {
    /// A fault or the load holds a log up for a while. That explains no violation: checkers allow for it themselves.
    Passes,
    NotReplicated,
    UncleanElection,
    NotFlushed,
    OnlyReplicaNotFlushed,
    OnlyInSyncNotFlushed,
    LastKnownLeaderNotFlushed,
    OnlyReplicaLostFiles,
    AllLostFiles,
    AllLostFilesInTurn,
    MinimumLostFiles,
    LastKnownLeaderLostFiles,
    TrustedWithoutFiles,
    NoEligibleReplicas,
    Disk(DamageKind),
    AbortedIndex(DamageKind),
    DivergedBelowLogStart,
    OnlyControllerLostDisk,
    VoterForgot,
    VotersLostDisks,
    VotersDamaged,
    QuorumLeaderCorrupted,
    CannotStart,
    OnlyRemovedAreEligible,
    NoLogIsWhole,
    SessionsTooShort,
    ControllersImpatient,
    OffsetsExpired,
    LoadedUncommitted,
    LateEnd,
    LateMarker,
    ExpiredInRebalance,
    UnverifiedWrite,
    MarkerRemoved,
}

fn value(name: &'static str, value: impl ToString + std::marker::Copy) -> Setting {
    Setting::Value(name, value.to_string())
}

fn by(setting: Setting, why: Why) -> Permit {
    Permit { settings: vec![setting], why }
}

fn by_disk(kind: DamageKind) -> Permit {
    by(Setting::Disk(kind), Why::Disk(kind))
}

/// Decides on an entry. `earlier` has the permits of its log's earlier entries, and of all entries of the metadata.
pub(super) fn permit(entry: &Entry, earlier: &Ledger, evidence: Evidence<'_>) -> Option<Permit> {
    let plan = evidence.plan;
    let inherited = |until: Instant| from_earlier_harm(entry, earlier, until);
    match (&entry.harm, &entry.facts, &entry.scope) {
        (Harm::Dropped(_), ..) => Some(by(value("acks", 1), Why::NotReplicated)),
        (_, Facts::Absent(absence), Scope::Log(log)) => {
            absent(entry, absence, LogSettings::of(plan, &log.topic), evidence)
                .or_else(|| behind_an_earlier_loss(entry, absence, earlier))
                .or_else(|| inherited(entry.at))
        }
        (_, Facts::BelowLogStart, Scope::Log(log)) => retention(
            LogSettings::of(plan, &log.topic),
            entry.at.after(plan.tolerance.clock + plan.most_backdated()),
        )
        .or_else(|| inherited(entry.at)),
        (Harm::Corrupted { is_index: true, .. }, Facts::Damage(kind), _) => {
            Some(by(Setting::Disk(*kind), Why::AbortedIndex(*kind)))
        }
        (_, Facts::Damage(kind), _) => Some(by_disk(*kind)),
        (Harm::Unavailable { until, .. }, Facts::Obstacle(obstacle), Scope::Log(log)) => {
            let until = until.unwrap_or(evidence.end);
            let passes = || {
                let is_overdue = matches!(obstacle, Obstacle::NoLeader(_) | Obstacle::AwaitsOperator)
                    && outlasts_faults(entry.at, until, evidence);
                let is_held_up =
                    || inherited(until).is_some() || is_cluster_held_up(earlier, plan, entry.at, until);
                (!is_overdue || is_held_up()).then_some(Permit { settings: Vec::new(), why: Why::Passes })
            };
            lasting(obstacle, log, until, evidence).or_else(passes)
        }
        (_, Facts::NoVoterLeft, _) => Some(by(value("controllers", 1), Why::OnlyControllerLostDisk)),
        // Votes are no metadata: a second leader of an epoch needs damage of its own.
        (Harm::Lost(_), Facts::VoterForgot(None), _) => inherited(entry.at),
        (_, Facts::VoterForgot(kind), _) => kind.map(|kind| by(Setting::Disk(kind), Why::VoterForgot)),
        (_, Facts::Expiry { members, empty_for }, Scope::Client(table)) => {
            expiry(plan, table, *members, *empty_for)
                .or_else(|| known_bug(plan, &EXPIRY_IN_REBALANCE, Why::ExpiredInRebalance))
        }
        (_, Facts::Inherited, _) => Some(by(
            Setting::Events("two transaction coordinator failovers in a row"),
            Why::LoadedUncommitted,
        )),
        (_, Facts::MarkerRemoved, Scope::Log(log)) => {
            let kept = LogSettings::of(plan, &log.topic).config.log.delete_retention_millis;
            Some(by(value("delete.retention.ms", kept), Why::MarkerRemoved))
        }
        (_, Facts::RepeatedEnd, Scope::Client(table)) => {
            let library = plan.writers().find(|writer| writer.name == table)?.library;
            let is_of_cluster = plan.protocol.transactions == TransactionProtocol::EpochOfProducer;
            Some(by(
                if is_of_cluster { value("transaction.version", 1) } else { value("client", library) },
                Why::LateEnd,
            ))
        }
        (_, Facts::RepeatedMarker, _) => known_bug(plan, &LATE_MARKER, Why::LateMarker),
        (_, Facts::AbandonedWrite, _) => {
            Some(by(value("transaction.partition.verification.enable", false), Why::UnverifiedWrite))
        }
        _ => None,
    }
}

/// The version of Kafka, if it has this bug.
fn known_bug(plan: &Plan, bug: &Difference, why: Why) -> Option<Permit> {
    let version = plan.cluster.kafka.version;
    version.has(bug).then(|| by(value("kafka", version), why))
}

/// Where an entry began: with the last copy that a fault took, unless the leader's successor simply never had the record.
pub(super) fn origin_of(entry: &Entry, permit: Option<&Permit>) -> Option<(NodeId, Instant)> {
    let Facts::Absent(absence) = &entry.facts else { return entry.origin };
    if permit.is_none_or(|permit| matches!(permit.why, Why::UncleanElection | Why::NotReplicated)) {
        return entry.origin;
    }
    let takings =
        absence.copies.iter().flat_map(|copy| copy.takings.iter().map(|taking| (copy.node, taking.at)));
    takings.max_by_key(|(node, at)| (*at, *node == absence.leader)).or(entry.origin)
}

/// What permits that a leader lacks a committed record.
fn absent(
    entry: &Entry,
    absence: &Absence,
    settings: LogSettings<'_>,
    evidence: Evidence<'_>,
) -> Option<Permit> {
    let protocol = &evidence.plan.protocol;
    let compares_logs = protocol.last_resort == LastResort::LongestLog;
    // With a flush for each record, a power loss takes only copies that do not count yet.
    let counts = |taking: &RecordDamage| {
        taking.kind != DamageKind::Unflushed || settings.config.log.flush_messages != 1
    };
    // `longest-log-leads` takes a log without its start for empty.
    let taken = |copy: &Copy| {
        let all = copy.takings.iter().copied().chain(copy.lost_start.filter(|_| compares_logs));
        all.filter(counts).max_by_key(|taking| {
            (taking.kind.is_disk_fault(), taking.kind != DamageKind::Unflushed, taking.at)
        })
    };
    let leader = absence.copies.iter().find(|copy| copy.node == absence.leader)?;
    let (own, lost) = (
        taken(leader).filter(|_| !leader.is_truncated),
        absence.copies.iter().filter_map(taken).collect::<Vec<_>>(),
    );
    let by_faults = || lost_copies(&lost, absence, settings, evidence.plan);

    let unclean = Some(by(value("unclean.leader.election.enable", true), Why::UncleanElection));
    let unclean = unclean.filter(|_| settings.config.unclean_leader_election_enable);
    if absence.is_unclean && unclean.is_some() && was_disturbed(absence.term_began, entry.at, evidence) {
        // If no copy was left, a clean election would have saved nothing.
        return if lost.len() >= absence.replicas { by_faults() } else { unclean };
    }
    let mut in_sync = absence.copies.iter().filter(|copy| copy.was_in_sync);
    let none_is_trusted = in_sync.all(|copy| copy.stopped_uncleanly || taken(copy).is_some());
    // `longest-log-leads` may elect a replica that never had the record.
    let is_explained = own.is_some()
        || compares_logs && !leader.is_truncated && lost.len() >= settings.min_isr.1.min(absence.replicas);
    let is_enough =
        absence.is_last_known || compares_logs || lost.len() >= settings.min_isr.1.min(absence.replicas);
    if none_is_trusted && is_explained && is_enough {
        return by_faults();
    }
    let own = own?;
    if protocol.eligible_leaders == EligibleLeaders::Off {
        return Some(by(value("eligible.leader.replicas.version", 0), Why::NoEligibleReplicas));
    }
    let is_trusted = own.after_clean_stop && !compares_logs && !absence.is_last_known;
    match own.kind {
        // A new disk has no mark of a clean shutdown.
        DamageKind::Removed(files) if is_trusted && files != FileLossKind::Disk => {
            Some(by(Setting::AfterCleanShutdown(files), Why::TrustedWithoutFiles))
        }
        kind if kind.is_disk_fault() && (is_trusted || own.looks_deleted) => Some(by_disk(kind)),
        // An unclean election has left this replica as the only one that the controller trusts.
        _ => unclean.filter(|_| absence.was_unclean),
    }
}

/// Names the setting, given that faults took these copies and no replica could be trusted.
fn lost_copies(
    lost: &[RecordDamage],
    absence: &Absence,
    settings: LogSettings<'_>,
    plan: &Plan,
) -> Option<Permit> {
    if let Some(taking) = lost.iter().find(|taking| taking.kind.is_disk_fault()) {
        return Some(by_disk(taking.kind));
    }
    let (replicas, min) = (absence.replicas, settings.min_isr.1.min(absence.replicas));
    let (replication, min_isr) =
        (value(settings.replication.0, replicas), Setting::MinIsr(settings.min_isr.0, min));
    let files = lost.iter().find_map(|taking| match taking.kind {
        DamageKind::Removed(files) => Some(files),
        _ => None,
    });
    let flush = |why| Permit { settings: flush_settings(settings, plan), why };
    Some(match files {
        Some(_) if replicas == 1 => by(replication, Why::OnlyReplicaLostFiles),
        Some(files) if lost.len() >= replicas && lost.iter().any(|it| it.at != lost[0].at) => {
            by(Setting::TooSoon(files), Why::AllLostFilesInTurn)
        }
        Some(_) if lost.len() >= replicas => by(replication, Why::AllLostFiles),
        Some(_) if lost.len() >= min => by(min_isr, Why::MinimumLostFiles),
        Some(_) => by(min_isr, Why::LastKnownLeaderLostFiles),
        None if lost.is_empty() => return None,
        None if replicas == 1 => Permit {
            settings: [vec![replication], flush_settings(settings, plan)].concat(),
            why: Why::OnlyReplicaNotFlushed,
        },
        None if min == 1 && lost.len() == 1 => by(min_isr, Why::OnlyInSyncNotFlushed),
        None if lost.len() >= min => flush(Why::NotFlushed),
        // A larger minimum loses them, too: no number of replicas protects what the last known leader had not flushed.
        None => flush(Why::LastKnownLeaderNotFlushed),
    })
}

/// What says when a log is flushed. A time that no broker looks at says nothing.
fn flush_settings(settings: LogSettings<'_>, plan: &Plan) -> Vec<Setting> {
    let (log, (count, time)) = (&settings.config.log, settings.flush);
    let by_count = match log.flush_messages {
        i64::MAX => Setting::Default("log.flush.interval.messages"),
        messages => value(count, messages),
    };
    let by_time = (plan.brokers_look_at_flush_ms() && log.flush_millis < i64::MAX)
        .then(|| value(time, log.flush_millis));
    by_time.into_iter().chain([by_count]).collect()
}

/// Whether something other than the engine can have cost a leader its term between the two.
fn was_disturbed(from: Instant, until: Instant, evidence: Evidence<'_>) -> bool {
    let recovery = evidence.plan.recovery_time();
    let mut faults = evidence.faults.iter().filter(|fault| fault.began.is_some_and(|began| began <= until));
    faults.any(|fault| fault.ended.is_none_or(|ended| from <= ended.after(recovery)))
        || evidence.plan.sessions_may_be_too_short()
}

/// A follower asks only for what comes after its log. If that starts later than a log that went back, it gets in sync without the
/// records in between.
fn behind_an_earlier_loss(entry: &Entry, absence: &Absence, earlier: &Ledger) -> Option<Permit> {
    absence.copies.iter().find(|copy| copy.node == absence.leader && copy.starts_later)?;
    let offsets = entry.harm.committed_places()?.offsets()?;
    let is_there = |one: &&Entry| {
        one.harm
            .committed_places()
            .is_some_and(|places| places.touches(&(offsets.start.plus(-1)..=offsets.end)))
    };
    earlier.of(&entry.scope).rfind(is_there)?.permit.clone()
}

/// Nothing can be promised about a log whose leader served corrupted records, or about any log once metadata is lost: controllers then
/// elect replicas that are not in sync, and give epochs and producer ids out again.
fn from_earlier_harm(entry: &Entry, earlier: &Ledger, until: Instant) -> Option<Permit> {
    let own = earlier
        .of(&entry.scope)
        .filter(|one| matches!(one.harm, Harm::Corrupted { is_index: false, is_served: true, .. }));
    let metadata = earlier
        .of_log(&TopicPartition::cluster_metadata())
        .filter(|one| one.harm.committed_places().is_some());
    own.chain(metadata).filter(|one| one.at <= until).find_map(|one| one.permit.clone())
}

/// The retention setting that can have deleted records by a time.
fn retention(settings: LogSettings<'_>, at: Instant) -> Option<Permit> {
    let log = Some(&settings.config.log).filter(|log| log.cleanup.delete)?;
    let is_old =
        u128::try_from(log.retention_millis).is_ok_and(|kept| kept <= at.since(Instant::START).as_millis());
    let by_size = || (log.retention_bytes >= 0).then(|| value("retention.bytes", log.retention_bytes));
    Some(by(
        is_old.then(|| value("retention.ms", log.retention_millis)).or_else(by_size)?,
        Why::DivergedBelowLogStart,
    ))
}

/// What permits that an obstacle stays when the faults are over.
fn lasting(
    obstacle: &Obstacle,
    log: &TopicPartition,
    until: Instant,
    evidence: Evidence<'_>,
) -> Option<Permit> {
    let (plan, config) = (evidence.plan, &evidence.plan.cluster.config);
    let compares_logs = plan.protocol.last_resort == LastResort::LongestLog;
    match obstacle {
        Obstacle::TooFewReplicas => None,
        Obstacle::NoLeader(_) if !is_reassigned(plan, log) => None,
        Obstacle::NoLeader(eligible) => {
            let moves = evidence.faults.iter().filter_map(|fault| {
                Some((fault.ended?, evidence.view.hits.assignment(plan, fault)?.get(log)?))
            });
            let (_, replicas) = moves.filter(|(ended, _)| *ended <= until).max_by_key(|(ended, _)| *ended)?;

            (!compares_logs
                && !eligible.is_empty()
                && eligible.iter().all(|broker| !replicas.contains(broker)))
            .then(|| by(Setting::Reassignment, Why::OnlyRemovedAreEligible))
        }
        Obstacle::AwaitsOperator => {
            compares_logs.then(|| by(value("protocol", "longest-log-leads"), Why::NoLogIsWhole))
        }
        Obstacle::CannotStart(kind) => Some(by(Setting::Disk(*kind), Why::CannotStart)),
        Obstacle::VotersReplaced => {
            Some(by(value("controllers", plan.cluster.controller_ids().count()), Why::VotersLostDisks))
        }
        Obstacle::VotersDamaged(kind) => Some(by(Setting::Disk(*kind), Why::VotersDamaged)),
        Obstacle::LeaderCorrupted => {
            Some(by(Setting::Disk(DamageKind::Corrupted), Why::QuorumLeaderCorrupted))
        }
        Obstacle::BrokerFenced => plan.sessions_may_be_too_short().then(|| {
            by(
                value("broker.session.timeout.ms", config.broker_session_timeout.as_millis()),
                Why::SessionsTooShort,
            )
        }),
        Obstacle::BrokerLockedOut => {
            let fetch = plan
                .controllers_are_impatient()
                .then_some(("controller.quorum.fetch.timeout.ms", config.quorum.fetch_timeout));
            let request = plan
                .controllers_give_fetches_up()
                .then_some(("controller.quorum.request.timeout.ms", config.quorum.request_timeout));
            fetch
                .or(request)
                .map(|(name, timeout)| by(value(name, timeout.as_millis()), Why::ControllersImpatient))
        }
    }
}

/// Whether there was a stretch without a fault between the two that is longer than recovery may take.
fn outlasts_faults(from: Instant, until: Instant, evidence: Evidence<'_>) -> bool {
    // Most outages are shorter than this part of the recovery time, which is quick to look up.
    if until.since(from) <= evidence.plan.cluster.config.broker_session_timeout {
        return false;
    }
    let recovery = evidence.plan.recovery_time();
    let faults =
        evidence.faults.iter().filter_map(|fault| Some((fault.began?, fault.ended.unwrap_or(evidence.end))));
    let faults: BTreeSet<_> = faults.filter(|(began, ended)| *began < until && from < *ended).collect();
    let mut calm_since = from;
    faults.into_iter().chain([(until, until)]).any(|(began, ended)| {
        let calm = began.since(calm_since);
        calm_since = calm_since.max(ended);
        calm > recovery
    })
}

/// Whether a lasting obstacle of the metadata, or a limit that is too tight, held up the whole cluster between the two.
fn is_cluster_held_up(earlier: &Ledger, plan: &Plan, from: Instant, until: Instant) -> bool {
    let lasts = |one: &Entry| {
        matches!(one.harm, Harm::Unavailable { until: ended, .. } if one.at <= until && ended.is_none_or(|ended| from <= ended))
            && one.permit.as_ref().is_some_and(|permit| permit.why != Why::Passes)
    };
    earlier.of_log(&TopicPartition::cluster_metadata()).any(lasts)
        || plan
            .tight_limits()
            .iter()
            .any(|limit| matches!(limit.stops, Stops::Cluster) && limit.reached == Reached::Always)
}

/// KIP-211: a classic group must have been empty for the whole retention. Groups of KIP-848 go by the age of the commit once nobody
/// reads the topic.
pub(super) fn expiry(
    plan: &Plan,
    table: &str,
    members: usize,
    empty_for: Option<Duration>,
) -> Option<Permit> {
    let membership = plan.consumers.iter().find(|one| one.name == table)?.config.membership.as_ref()?;
    let migrates =
        plan.faults.iter().flat_map(|fault| &fault.injections).any(|it| it.changes_protocol_of(table));
    let retention = match membership.group_protocol {
        GroupProtocol::Classic if !migrates => plan.cluster.config.group.offsets_retention,
        _ => Duration::ZERO,
    };
    (members == 0 && empty_for.is_none_or(|time| time + plan.tolerance.clock >= retention))
        .then(|| by(Setting::Name("offsets.retention.minutes"), Why::OffsetsExpired))
}
