//! The topics of an application: those that must exist, and the internal ones that it creates.

use std::collections::BTreeMap;

use tribunal_engine::client::{Admin, ClientError, NewTopic, Outcome};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use super::Config;
use crate::{Error, OnUnreadable, Plan};

/// How long a topic may be missing from a broker's metadata before it counts as missing, in attempts and the time between them.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(250);

/// A topic that exists.
#[derive(Clone, Copy, Debug)]
pub(super) struct Topic {
    pub(super) id: u128,
    pub(super) partitions: i32,
}

pub(super) type Topics = BTreeMap<TopicName, Topic>;

pub(super) fn denied(topic: &TopicName) -> Error {
    cannot(format!("read the topic {topic}"))(ClientError::Broker(ErrorCode::TopicAuthorizationFailed))
}

pub(super) fn cannot(action: impl Into<String>) -> impl FnOnce(ClientError) -> Error {
    |error| Error::Cluster { action: action.into(), error }
}

/// Those of these topics that exist.
pub(super) async fn describe<P: Platform>(admin: &Admin<P>, names: &[TopicName]) -> Result<Topics, Error> {
    let described = admin
        .describe_topics(Some(names.to_vec()))
        .await
        .into_result()
        .map_err(cannot("reach the cluster"))?;
    let topics = described.into_iter().filter(|topic| !topic.partitions.is_empty()).filter_map(|topic| {
        Some((
            topic.name?,
            Topic { id: topic.id.0.as_u128(), partitions: i32::try_from(topic.partitions.len()).ok()? },
        ))
    });
    Ok(topics.collect())
}

/// All of these topics.
async fn await_all<P: Platform>(
    platform: &P,
    admin: &Admin<P>,
    names: &[TopicName],
) -> Result<Topics, Error> {
    let mut attempts = 0;
    loop {
        let topics = describe(admin, names).await?;
        let Some(missing) = names.iter().find(|name| !topics.contains_key(name)) else { return Ok(topics) };
        attempts += 1;
        if attempts == ATTEMPTS {
            return Err(Error::Topics(format!(
                "the topic {missing} does not exist; create it before the application starts"
            )));
        }
        platform.clock().sleep(PAUSE).await;
    }
}

/// The number of tasks of each sub-topology: that of the partitions of its sources. One that reads only repartition topics has
/// as many as the largest of those that write them.
fn task_counts(plan: &Plan, external: &BTreeMap<TopicName, i32>) -> Result<Vec<i32>, Error> {
    let mut counts = Vec::new();
    for part in &plan.sub_topologies {
        let mut known = part.sources.iter().filter_map(|name| Some((name, *external.get(name)?)));
        let first = known.next();
        if let Some(((one, count), (other, differs))) =
            first.zip(known.find(|(_, count)| first.is_some_and(|first| first.1 != *count)))
        {
            return Err(Error::Topics(format!(
                "{one} has {count} partitions and {other} has {differs}, but topics that are joined or merged need the same \
                 number; call `repartition` on one of their streams"
            )));
        }
        counts.push(first.map(|(_, count)| count));
    }
    let mut derived: Vec<i32> = counts.iter().map(|count| count.unwrap_or(1)).collect();
    for _ in 0..counts.len() {
        for (index, part) in
            plan.sub_topologies.iter().enumerate().filter(|(index, _)| counts[*index].is_none())
        {
            let writers = plan
                .sub_topologies
                .iter()
                .zip(&derived)
                .filter(|(writer, _)| part.sources.iter().any(|name| writer.sinks.contains(name)));
            derived[index] = writers.map(|(_, count)| *count).max().unwrap_or(1);
        }
    }
    Ok(derived)
}

/// The repartition and changelog topics that an application creates, if its sources have these numbers of partitions.
///
/// # Errors
/// [`Error::Topics`] if topics that are joined or merged have different numbers.
pub fn internal_topics(
    plan: &Plan,
    config: &Config,
    partitions: &BTreeMap<TopicName, i32>,
) -> Result<Vec<NewTopic>, Error> {
    let counts = task_counts(plan, partitions)?;
    let mut wanted = Vec::new();
    for (part, partitions) in plan.sub_topologies.iter().zip(counts) {
        // Records are deleted from a repartition topic once they are processed, whatever their timestamps.
        let repartition: &[_] =
            &[("cleanup.policy", "delete"), ("retention.ms", "-1"), ("segment.bytes", "52428800")];
        let own = part
            .sources
            .iter()
            .filter(|name| plan.repartition_topics.contains(name))
            .map(|name| (name.clone(), repartition));
        let changelogs =
            part.stores.iter().map(|store| (plan.changelog(store), &[("cleanup.policy", "compact")][..]));
        wanted.extend(
            own.chain(changelogs).map(|(name, settings)| new_topic(&name, partitions, settings, config)),
        );
    }
    Ok(wanted)
}

/// Checks the topics of a plan and creates the internal ones. Returns the internal ones.
pub(super) async fn prepare<P: Platform>(
    platform: &P,
    admin: &Admin<P>,
    plan: &Plan,
    config: &Config,
) -> Result<Topics, Error> {
    let used = plan.sub_topologies.iter().flat_map(|part| part.sources.iter().chain(&part.sinks));
    let mut external: Vec<TopicName> =
        used.filter(|name| !plan.repartition_topics.contains(name)).cloned().collect();
    if let OnUnreadable::DeadLetter(topic) = &config.on_unreadable {
        external.push(TopicName::new(topic));
    }
    external.sort();
    external.dedup();
    let external = await_all(platform, admin, &external).await?;
    let wanted = internal_topics(
        plan,
        config,
        &external.into_iter().map(|(name, topic)| (name, topic.partitions)).collect(),
    )?;
    let names: Vec<TopicName> = plan.internal_topics().collect();
    if names.is_empty() {
        return Ok(Topics::new());
    }
    let existing = describe(admin, &names).await?;
    let missing = wanted.iter().filter(|topic| !existing.contains_key(&TopicName::new(&topic.name)));
    let missing: Vec<NewTopic> = missing.cloned().collect();
    if !missing.is_empty() {
        for (name, outcome) in admin.create_topics(missing).await {
            // Another instance may have been faster. After an unknown outcome, the metadata tells.
            if let Outcome::Failed(error) = outcome
                && error != ClientError::Broker(ErrorCode::TopicAlreadyExists)
            {
                return Err(cannot(format!("create the topic {name}"))(error));
            }
        }
    }
    let topics = await_all(platform, admin, &names).await?;
    let has = |topic: &NewTopic| topics.get(&TopicName::new(&topic.name)).map_or(0, |found| found.partitions);
    match wanted.iter().find(|topic| has(topic) != topic.partitions) {
        Some(topic) => Err(Error::Topics(format!(
            "the internal topic {} has {} partitions, but its sources now need {}; reset the application",
            topic.name,
            has(topic),
            topic.partitions
        ))),
        None => Ok(topics),
    }
}

fn new_topic(name: &TopicName, partitions: i32, settings: &[(&str, &str)], config: &Config) -> NewTopic {
    let mut topic = NewTopic::new(name.as_str(), partitions, config.replication_factor);
    let set = config.topic.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    // The broker's time must not replace the event time.
    let all = settings.iter().copied().chain([("message.timestamp.type", "CreateTime")]).chain(set);
    topic.configs = all.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).collect();
    topic
}
