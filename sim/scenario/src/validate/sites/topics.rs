//! The topics that mirrors would create. They are part of a site's plan, so that faults and the ledger treat them like any other.

use tribunal_engine::client::NewTopic;
use tribunal_engine::id::TopicName;

use super::cannot_run;
use crate::diagnostic::{Sink, Span};
use crate::plan::{MirrorPlan, TopicPlan};
use crate::validate::Site;
use crate::validate::stream::internal_topic;

/// A message and its help.
type Problem = (String, String);

/// Adds them to the sites and to `mirrored`, until a mirror of a mirror adds no more.
pub(super) fn add(
    sink: &mut Sink<'_>,
    (mirrors, heads): (&mut [MirrorPlan], &[Span]),
    names: &[String],
    sites: &mut [Site],
    mirrored: &mut [Vec<TopicName>],
) {
    // No topic comes through a site twice.
    for _ in names {
        for (mirror, head) in mirrors.iter_mut().zip(heads).filter(|(mirror, _)| mirror.flow.is_enabled) {
            if let Err((message, help)) = add_those_of(mirror, names, sites, mirrored) {
                cannot_run(sink, *head, message, &help);
            }
        }
    }
}

fn add_those_of(
    mirror: &mut MirrorPlan,
    names: &[String],
    sites: &mut [Site],
    mirrored: &mut [Vec<TopicName>],
) -> Result<(), Problem> {
    let flow = &mirror.flow;
    let own = [
        (mirror.to, flow.new_offsets_topic().cloned(), "offset.storage.replication.factor"),
        (
            if flow.syncs_at_target { mirror.to } else { mirror.from },
            flow.emits_syncs.then(|| flow.new_syncs_topic()),
            "offset-syncs.topic.replication.factor",
        ),
        (
            mirror.to,
            flow.checkpoints.map(|_| flow.new_checkpoints_topic()),
            "checkpoints.topic.replication.factor",
        ),
        (
            mirror.to,
            flow.heartbeats.map(|_| flow.new_heartbeats_topic()),
            "heartbeats.topic.replication.factor",
        ),
        (
            mirror.from,
            flow.heartbeats.map(|_| flow.new_heartbeats_topic()),
            "heartbeats.topic.replication.factor",
        ),
    ];
    for (site, topic, setting) in
        own.into_iter().filter_map(|(site, topic, setting)| Some((site, topic?, setting)))
    {
        if !mirrored[site].iter().any(|known| known.as_str() == topic.name) {
            create(topic, setting, (&names[site], &mut sites[site], &mut mirrored[site]))?;
        }
    }
    let chosen: Vec<TopicPlan> =
        sites[mirror.from].load.topics.iter().filter(|topic| flow.mirrors(&topic.name)).cloned().collect();
    for topic in chosen {
        let (remote, is_heartbeats) =
            (flow.remote(&topic.name), flow.policy.is_heartbeats(topic.name.as_str()));
        if mirror.topics.contains(&topic.name) || is_heartbeats && mirrored[mirror.to].contains(&remote) {
            continue;
        }
        let mut new = NewTopic::new(remote.as_str(), topic.partitions, flow.replication);
        let copied = topic.properties.iter().filter(|(name, _)| flow.settings.accepts(name));
        new.configs = copied.map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        create(
            new,
            "replication.factor",
            (&names[mirror.to], &mut sites[mirror.to], &mut mirrored[mirror.to]),
        )?;
        mirror.topics.extend((!is_heartbeats).then_some(topic.name));
    }
    Ok(())
}

/// `setting` has given its replication factor.
fn create(
    mut topic: NewTopic,
    setting: &str,
    (name, site, mirrored): (&str, &mut Site, &mut Vec<TopicName>),
) -> Result<(), Problem> {
    let Some(cluster) = &site.cluster else { return Ok(()) };
    TopicName::check(&topic.name)
        .map_err(|problem| (problem, "shorten the name of the topic or of the site".to_owned()))?;
    if site.load.topic_names.contains(&topic.name) {
        let help = "exclude it from the mirror's `topics`, or rename it. With IdentityReplicationPolicy, a topic can be mirrored in one direction only";
        return Err((
            format!("the mirror would write `{}` in {name}, which has that topic already", topic.name),
            help.to_owned(),
        ));
    }
    if i32::from(topic.replication_factor) > i32::from(cluster.brokers) {
        let message = format!(
            "`{}` needs {} brokers, and {name} has {}",
            topic.name, topic.replication_factor, cluster.brokers
        );
        return Err((
            message,
            format!("lower \"{setting}\" in the mirror's `config`, or raise `brokers` in [site.{name}]"),
        ));
    }
    if topic.partitions < 1 {
        topic.partitions = cluster.config.num_partitions;
    }
    let planned = internal_topic(topic, cluster)?;
    mirrored.push(planned.name.clone());
    site.load.topic_names.push(planned.name.to_string());
    site.load.topics.push(planned);
    Ok(())
}
