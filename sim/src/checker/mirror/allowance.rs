//! What allows that a copy differs from its source: the terms of the mirror or of a group, or permitted harm in either site.

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_mirror_model::Absence;
use tribunal_results::Cause;
use tribunal_scenario::plan::{ConsumerPlan, MirrorPlan};
use tribunal_scenario::{Guarantee, Plan};

use super::Mirror;
use crate::checker::rule::{Reach, Subject, create_time};
use crate::checker::{AllowedBy, FinishedRun};
use crate::evidence::history::Start;
use crate::ledger::{Harm, Scope};

/// What allows that acknowledged records are lost with their site.
pub(crate) fn lost_with_site(site: &str) -> AllowedBy {
    AllowedBy::new(
        Cause::SiteLoss { name: site.to_owned() },
        "A mirror copies a record only after it was acknowledged, so the last ones are lost with their site.",
    )
}

/// Permitted harm to one of these logs of a site.
pub(super) fn harm_in(run: &FinishedRun<'_>, logs: &[TopicPartition]) -> Option<AllowedBy> {
    let subject = logs.iter().fold(Subject::new(Reach::Clients, run.end).read_at_the_end(), Subject::within);
    let AllowedBy { causes, sentence } = run.follows(&subject)?.allowed_by;
    Some(AllowedBy::all(causes, format!("This follows from a loss in {}. {sentence}", run.plan.sites.name())))
}

/// Harm to a partition or to its copy, or the loss of what the mirror's producer did not wait for.
pub(super) fn of_harm(mirror: &Mirror<'_, '_>, partition: &TopicPartition) -> Option<AllowedBy> {
    let remote = mirror.remote(partition);
    let is_its = |scope: &Scope| matches!(scope, Scope::Log(log) if *log == remote);
    let was_dropped = || {
        mirror
            .target
            .ledger
            .entries()
            .any(|entry| matches!(entry.harm, Harm::Dropped(_)) && is_its(&entry.scope))
    };
    let unacknowledged = match mirror.plan.producer.acks {
        Acks::All => None,
        Acks::None => Some(AllowedBy::new(
            Cause::setting("producer.acks", 0),
            "The mirror goes on without knowing whether its records were written.",
        )),
        _ => was_dropped().then(|| {
            AllowedBy::new(
                Cause::setting("producer.acks", 1),
                "The mirror goes on before its records are replicated, so a new leader can lack them.",
            )
        }),
    };
    unacknowledged
        .or_else(|| harm_in(mirror.target, std::slice::from_ref(&remote)))
        .or_else(|| harm_in(mirror.source, std::slice::from_ref(partition)))
}

pub(super) fn of_absence(
    mirror: &Mirror<'_, '_>,
    partition: &TopicPartition,
    absence: Absence,
) -> Option<AllowedBy> {
    let (flow, journal) = (&mirror.plan.flow, &mirror.history.journal);
    let is_new = mirror.source.view.added_partitions.contains_key(partition);
    let terms = match absence {
        Absence::Deleted { was_passed } if !was_passed || journal.reported.contains(partition) => {
            Some(retention(mirror, partition))
        }
        Absence::Behind if mirror.source.history.across.lost.is_some() => Some(lost_with_site(&flow.source)),
        Absence::Behind if flow.fails_on_loss && !journal.reported.is_empty() => Some(AllowedBy::new(
            Cause::setting("on.source.loss", "fail"),
            "The mirror stops when the source no longer has the records that it was to copy next.",
        )),
        Absence::Behind if is_new && journal.overlooks(partition) => {
            let setting = flow.refresh_topics.map_or_else(
                || Cause::setting("refresh.topics.enabled", false),
                |interval| Cause::setting("refresh.topics.interval.seconds", interval.as_secs()),
            );
            Some(AllowedBy::new(
                setting,
                "The mirror finds a new partition only when it next looks for topics.",
            ))
        }
        _ if flow.starts_at_end => Some(AllowedBy::new(
            Cause::setting("consumer.auto.offset.reset", "latest"),
            "A mirror that has stored no offset begins at the end of the source.",
        )),
        // Nothing says that it would not have caught up.
        Absence::Behind => return None,
        _ => None,
    };
    terms.or_else(|| of_harm(mirror, partition))
}

fn retention(mirror: &Mirror<'_, '_>, partition: &TopicPartition) -> AllowedBy {
    let mut absent = mirror.pairs.get(partition).into_iter().flat_map(|pair| &pair.absent);
    let first = absent.find(|(_, absence)| matches!(absence, Absence::Deleted { .. }));
    let by_timestamp = first.and_then(|(offset, _)| {
        let (_, send) = *mirror.source.acknowledged_within(partition, *offset..offset.next()).first()?;
        mirror.source.retention(partition, *offset, send).filter(|by| by.causes.contains(&create_time()))
    });
    if let Some(allowed_by) = by_timestamp {
        return allowed_by;
    }
    let topic = mirror.source.plan.topics.iter().find(|topic| topic.name == partition.topic);
    let own = ["retention.bytes", "retention.ms"]
        .into_iter()
        .find_map(|name| Some(Cause::setting(name, topic?.properties.get(name)?)));
    AllowedBy::new(
        own.unwrap_or_else(|| Cause::events("the retention of the source")),
        "Retention deletes records whether or not they are mirrored.",
    )
}

/// The setting with which the mirror's producer may write a record after a later one.
fn reorders(mirror: &MirrorPlan) -> Option<Cause> {
    let (config, given) = (&mirror.producer, &mirror.flow.worker.producer);
    let in_flight = config.max_in_flight_requests_per_connection;
    let gives_up = ["delivery.timeout.ms", "retries", "max.block.ms"].into_iter().find_map(|name| {
        let limit =
            given.get(name)?.parse::<u64>().ok().filter(|limit| *limit < i32::MAX.unsigned_abs().into())?;
        Some(Cause::setting(format!("producer.{name}"), limit))
    });
    (in_flight > 1 && !config.enable_idempotence)
        .then(|| Cause::setting("producer.max.in.flight.requests.per.connection", in_flight))
        .or(gives_up)
}

pub(super) fn of_disorder(mirror: &Mirror<'_, '_>, partition: &TopicPartition) -> Option<AllowedBy> {
    let why = "The mirror's producer can write later records before one that it has to send again.";
    reorders(mirror.plan).map(|setting| AllowedBy::new(setting, why)).or_else(|| of_harm(mirror, partition))
}

/// The setting with which the mirror reads records before their transaction has ended.
fn reads_uncommitted(mirror: &MirrorPlan) -> Option<Cause> {
    (!mirror.consumer.read_committed).then(|| Cause::setting("consumer.isolation.level", "read_uncommitted"))
}

pub(super) fn of_aborted(mirror: &Mirror<'_, '_>, partition: &TopicPartition) -> Option<AllowedBy> {
    let why = "The mirror copies records whether or not their transaction commits. The copies belong to no transaction, so even read_committed consumers of the other site receive them.";
    reads_uncommitted(mirror.plan)
        .map(|setting| AllowedBy::new(setting, why))
        .or_else(|| harm_in(mirror.source, std::slice::from_ref(partition)))
}

/// A translation needs the order of the copy, the offset syncs, the checkpoints, and the group's logs.
pub(super) fn of_translation(
    mirror: &Mirror<'_, '_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<AllowedBy> {
    let flow = &mirror.plan.flow;
    let own = [flow.new_syncs_topic(), flow.new_checkpoints_topic()]
        .map(|topic| TopicPartition::new(&topic.name, 0));
    let in_site =
        |run: &FinishedRun<'_>| harm_in(run, &[own[0].clone(), own[1].clone(), run.log_of_group(group)]);
    let is_disordered = mirror.pairs.get(partition).is_some_and(|pair| !pair.late.is_empty());
    let of_copy = if is_disordered { of_disorder(mirror, partition) } else { of_harm(mirror, partition) };
    of_copy.or_else(|| in_site(mirror.target)).or_else(|| in_site(mirror.source))
}

pub(super) fn of_start(
    mirror: &Mirror<'_, '_>,
    table: &ConsumerPlan,
    partition: &TopicPartition,
    start: Start,
) -> Option<AllowedBy> {
    if !start.is_reset {
        return of_translation(mirror, &table.group.as_ref()?.id, partition);
    }
    let flow = &mirror.plan.flow;
    let unsynced = match flow.sync_groups.zip(flow.checkpoints) {
        None => vec![Cause::setting("sync.group.offsets.enabled", false)],
        Some((sync, emit)) => vec![
            Cause::setting("emit.checkpoints.interval.seconds", emit.as_secs()),
            Cause::setting("sync.group.offsets.interval.seconds", sync.as_secs()),
        ],
    };
    let why =
        "A group without a synced offset that the other site still has begins where its reset policy says.";
    Some(AllowedBy::all(
        [vec![Cause::setting("auto.offset.reset", table.offset_reset())], unsynced].concat(),
        why,
    ))
}

/// No offset is synced for the topic that producers write after their failover.
pub(super) fn of_new_topic(table: &ConsumerPlan) -> Option<AllowedBy> {
    let why = "The group has no offset for the topic that producers write in that site, and skips what they wrote before it began.";
    (table.config.auto_offset_reset == OffsetReset::Latest)
        .then(|| AllowedBy::new(Cause::setting("auto.offset.reset", table.offset_reset()), why))
}

/// The setting because of which a guarantee is not promised.
pub(super) fn unpromised(plan: &Plan, mirror: &MirrorPlan, guarantee: Guarantee) -> Option<Cause> {
    let target = plan.each_site().nth(mirror.to)?;
    let remote = || {
        target
            .topics
            .iter()
            .filter(|topic| mirror.topics.iter().any(|own| mirror.flow.remote(own) == topic.name))
    };
    let risks = [
        (mirror.producer.acks != Acks::All, Cause::setting("producer.acks", mirror.producer.acks)),
        (remote().any(|topic| topic.replication == 1), Cause::setting("replication.factor", 1)),
        (
            remote().any(|topic| topic.config.min_insync_replicas == 1),
            Cause::setting("min.insync.replicas", 1),
        ),
    ];
    match guarantee {
        Guarantee::MirrorIsComplete => {
            risks.into_iter().find(|(is_there, _)| *is_there).map(|(_, setting)| setting)
        }
        Guarantee::NoAbortedCopy => reads_uncommitted(mirror).filter(|_| plan.mirrors_transactions(mirror)),
        Guarantee::MirrorKeepsOrder => reorders(mirror),
        _ => None,
    }
}
