//! Reads the logs of all sites at the end of a run, and puts each mirrored partition beside its copy.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::config::TimestampType;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_mirror::Checkpoint;
use tribunal_mirror_model::{Content, Journal, Log, Pair};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::MirrorPlan;

use crate::evidence::history::{MirrorHistory, RecordId, Written};
use crate::run::RunOutcome;
use crate::run::phases::Run;
use crate::run::workload::read_logs;

const PATIENCE: Duration = Duration::from_secs(60);

type Records<T> = BTreeMap<TopicPartition, BTreeMap<Offset, T>>;

/// What was read in one site; `None` where that did not come to an end.
pub(super) struct Logs {
    /// The topics that it has of its own, and those that mirrors copy to it.
    all: Option<Records<Content>>,
    /// The sends that those records name.
    pub(super) sends: Option<Records<Option<RecordId>>>,
    /// The same as `all` with `read_committed`, if a mirror reads the site so.
    committed: Option<Records<Content>>,
    checkpoints: Records<Option<Checkpoint>>,
}

impl Logs {
    /// The send that the record at an offset names.
    fn named(&self, partition: &TopicPartition, offset: Offset) -> Option<RecordId> {
        *self.sends.as_ref()?.get(partition)?.get(&offset)?
    }
}

fn read_topics<T: 'static>(
    run: &mut Run<'_>,
    is_wanted: impl Fn(&TopicName) -> bool,
    is_committed: bool,
    keep: fn(&ConsumedRecord) -> T,
) -> Option<Records<T>> {
    let partitions = run
        .cluster
        .recorder()
        .view()
        .partitions
        .keys()
        .filter(|name| is_wanted(&name.topic))
        .cloned()
        .collect();
    let (progress, kept) = read_logs(&mut run.cluster, partitions, is_committed, keep);
    progress.wait(&mut run.cluster, PATIENCE);
    progress.is_done().then(|| kept.take())
}

/// Whether a topic has the records of applications, and not those that a mirror keeps for itself.
fn has_data(plan: &Plan, site: &Plan, topic: &TopicName) -> bool {
    let mut mirrors = plan.sites.mirrors.iter().filter(|mirror| mirror.to == site.sites.own);
    !site.sites.mirrored.contains(topic)
        || mirrors.any(|mirror| mirror.topics.iter().any(|own| mirror.flow.remote(own) == *topic))
}

pub(super) fn read(run: &mut Run<'_>, plan: &Plan) -> Logs {
    let site = run.site.plan;
    let has_data = |topic: &TopicName| has_data(plan, site, topic);
    let needs_committed = plan
        .sites
        .mirrors
        .iter()
        .any(|mirror| mirror.from == site.sites.own && mirror.consumer.read_committed);
    let has_checkpoints = |topic: &TopicName| {
        plan.sites.mirrors.iter().any(|mirror| mirror.flow.new_checkpoints_topic().name == topic.as_str())
    };
    let checkpoint =
        |record: &ConsumedRecord| Checkpoint::decode(record.key.as_ref()?, record.value.as_ref()?);
    let whole = |record: &ConsumedRecord| {
        (Content::of(record), RecordId::of_record(record.value.as_deref(), &record.headers))
    };
    let split = |(name, log): (TopicPartition, BTreeMap<Offset, (Content, Option<RecordId>)>)| {
        let has_sends = plan.has_sends(site.sites.own, &name.topic);
        let (all, sends): (BTreeMap<_, _>, BTreeMap<_, _>) = log
            .into_iter()
            .map(|(at, (content, id))| ((at, content), (at, id.filter(|_| has_sends))))
            .unzip();
        ((name.clone(), all), (name, sends))
    };
    let found = read_topics(run, has_data, false, whole);
    let (all, sends) =
        found.map(|logs| logs.into_iter().map(split).unzip::<_, _, Records<_>, Records<_>>()).unzip();
    Logs {
        all,
        sends,
        committed: needs_committed.then(|| read_topics(run, has_data, true, Content::of)).flatten(),
        checkpoints: read_topics(run, has_checkpoints, false, checkpoint).unwrap_or_default(),
    }
}

fn log(plan: &Plan, run: &RunOutcome, records: &Records<Content>, partition: &TopicPartition) -> Log {
    let Some(state) = run.view.partitions.get(partition) else { return Log::default() };
    let topic =
        run.altered.as_deref().unwrap_or(plan).topics.iter().find(|topic| topic.name == partition.topic);
    Log {
        records: records.get(partition).cloned().unwrap_or_default(),
        start: state.log_start,
        compacted_before: state.compacted_before,
        readable: state.readable.clone(),
        has_broker_time: topic
            .is_some_and(|topic| topic.config.log.timestamp_type == TimestampType::LogAppendTime),
    }
}

/// The records that were written in this site first. Where mirrors read committed records only, the others are left out.
fn acknowledged(plan: &Plan, run: &RunOutcome, logs: &Logs) -> BTreeMap<TopicPartition, Vec<Written>> {
    let mut all: BTreeMap<TopicPartition, Vec<Written>> = BTreeMap::new();
    for (_, send) in run.history.load_sends() {
        if let (Some((partition, Some(offset))), Some(at)) = (send.acknowledged(), send.completed) {
            all.entry(partition.clone()).or_default().push(Written { offset, at, record: Some(send.record) });
        }
    }
    all.values_mut().for_each(|own| own.sort_unstable());
    let Some(records) = logs.committed.as_ref().or(logs.all.as_ref()) else { return all };
    let is_untold = |topic: &TopicName| {
        let mut writers = plan.writers().filter(|writer| writer.topic == topic).peekable();
        writers.peek().is_none()
            || writers.any(|writer| writer.config.acks == tribunal_engine::message::Acks::None)
    };
    let probes: BTreeSet<_> = run
        .history
        .sends
        .iter()
        .zip(&run.history.producers)
        .filter(|(_, info)| info.table.is_none())
        .flat_map(|(sends, _)| sends)
        .filter_map(|send| send.acknowledged())
        .collect();
    for partition in
        run.view.partitions.keys().filter(|partition| !plan.sites.mirrored.contains(&partition.topic))
    {
        let (log, own) = (log(plan, run, records, partition), all.entry(partition.clone()).or_default());
        if logs.committed.is_some() && plan.has_transactions() {
            own.retain(|one| log.records.contains_key(&one.offset));
        }
        if is_untold(&partition.topic) {
            let (since, told) =
                (log.readable_since(), own.iter().map(|one| one.offset).collect::<BTreeSet<_>>());
            let is_new =
                |offset: &Offset| !told.contains(offset) && !probes.contains(&(partition, Some(*offset)));
            own.extend(log.records.keys().copied().filter(is_new).filter_map(|offset| {
                Some(Written { offset, at: since(offset)?, record: logs.named(partition, offset) })
            }));
            own.sort_unstable();
        }
    }
    all
}

fn pairs(
    plan: &Plan,
    mirror: &MirrorPlan,
    journal: &Journal,
    sites: &[RunOutcome],
    logs: &[Logs],
) -> Option<BTreeMap<TopicPartition, Pair>> {
    let (source, target, plans): (_, _, Vec<&Plan>) =
        (&sites[mirror.from], &sites[mirror.to], plan.each_site().collect());
    let here = logs.get(mirror.from)?;
    let here = if mirror.consumer.read_committed { &here.committed } else { &here.all }.as_ref()?;
    let there = logs.get(mirror.to)?.all.as_ref()?;
    let pair = |partition: &TopicPartition| {
        let original = log(plans[mirror.from], source, here, partition);
        let copy = log(
            plans[mirror.to],
            target,
            there,
            &mirror.flow.policy.remote_partition(&mirror.flow.source, partition),
        );
        let acknowledged = source.history.across.acknowledged.get(partition).into_iter().flatten();
        let due: BTreeSet<Offset> = match &source.history.across.lost {
            Some((lost, _)) => acknowledged.filter(|one| one.at <= *lost).map(|one| one.offset).collect(),
            None => acknowledged
                .map(|one| one.offset)
                .filter(|offset| *offset < original.start)
                .chain(original.records.keys().copied())
                .collect(),
        };
        (partition.clone(), Pair::new(journal, partition, &original, &copy, &due))
    };
    Some(
        source
            .view
            .partitions
            .keys()
            .filter(|partition| mirror.topics.contains(&partition.topic))
            .map(pair)
            .collect(),
    )
}

/// The name at the source of a partition that a mirror writes.
fn original(mirror: &MirrorPlan, remote: &TopicPartition) -> Option<TopicPartition> {
    let topic = mirror.topics.iter().find(|topic| mirror.flow.remote(topic) == remote.topic)?;
    Some(TopicPartition { topic: topic.clone(), partition: remote.partition })
}

/// See [`MirrorHistory::arrivals`].
fn arrivals(
    pair: &Pair,
    remote: &TopicPartition,
    target: &Logs,
) -> BTreeMap<(Offset, Option<RecordId>), Instant> {
    let last_first = pair.copies.iter().rev();
    last_first.filter_map(|copy| Some(((copy.of?, target.named(remote, copy.offset)), copy.since?))).collect()
}

/// Writes all that into the history of each source, with the journal of each mirror.
pub(super) fn note(
    plan: &Plan,
    sites: &mut [RunOutcome],
    mut journals: BTreeMap<String, Journal>,
    logs: &[Logs],
) {
    for ((site, run), logs) in plan.each_site().zip(sites.iter_mut()).zip(logs) {
        run.history.across.acknowledged = acknowledged(site, run, logs);
    }
    for mirror in &plan.sites.mirrors {
        let Some(journal) = journals.remove(&mirror.name) else { continue };
        let topic = TopicPartition::new(&mirror.flow.new_checkpoints_topic().name, 0);
        let stored = logs
            .get(mirror.to)
            .and_then(|logs| logs.checkpoints.get(&topic))
            .into_iter()
            .flat_map(BTreeMap::values)
            .flatten();
        let checkpoints = stored
            .filter_map(|one| {
                Some(Checkpoint { partition: original(mirror, &one.partition)?, ..one.clone() })
            })
            .collect();
        let pairs = pairs(plan, mirror, &journal, sites, logs);
        let arrivals = pairs.iter().flatten().map(|(partition, pair)| {
            let remote = mirror.flow.policy.remote_partition(&mirror.flow.source, partition);
            (partition.clone(), arrivals(pair, &remote, &logs[mirror.to]))
        });
        let history = MirrorHistory { arrivals: arrivals.collect(), pairs, journal, checkpoints };
        sites[mirror.from].history.across.mirrors.insert(mirror.name.clone(), history);
    }
}
