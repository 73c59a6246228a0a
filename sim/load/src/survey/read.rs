//! Asks a cluster what it consists of. Every request needs only DESCRIBE or DESCRIBE_CONFIGS, and creates nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tribunal_engine::client::admin::GroupDescription;
use tribunal_engine::client::{Admin, Kafka, Outcome};
use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::{
    ConfigEntry, ConfigResourceType, ConfigSource, Feature, KnownFeature, MetadataBroker, MetadataTopic,
};
use tribunal_engine::offset::Offset;
use tribunal_settings::version::{DIFFERENCES, Version};

use super::{Broker, Choice, Group, Survey, Topic, most_common, say, watch};
use crate::topics;

/// A broker that has just failed is still listed, and must not hold up the rest.
const RESPONSE_MAX: Duration = Duration::from_secs(20);
/// Groups whose offsets are fetched at a time.
const GROUPS_AT_ONCE: usize = 16;
const STRATEGY: &str = "partition.assignment.strategy";
/// The first level of `metadata.version` in each release (Kafka's `MetadataVersion`).
const RELEASES: [(i16, (u8, u8)); 13] = [
    (0, (3, 3)),
    (8, (3, 4)),
    (9, (3, 5)),
    (12, (3, 6)),
    (15, (3, 7)),
    (20, (3, 8)),
    (21, (3, 9)),
    (22, (4, 0)),
    (26, (4, 1)),
    (28, (4, 2)),
    (30, (4, 3)),
    (31, (4, 4)),
    (34, (4, 5)),
];

/// An admin client, and the brokers that are alive.
pub(super) struct Asker<'a, P: Platform> {
    pub(super) admin: Admin<P>,
    pub(super) platform: &'a P,
    pub(super) brokers: Vec<NodeId>,
}

impl<P: Platform> Asker<'_, P> {
    pub(super) async fn in_time<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        self.platform.clock().timeout(RESPONSE_MAX, request).await.ok()
    }

    pub(super) async fn ask<T>(&self, request: impl Future<Output = Outcome<T>>) -> Option<T> {
        self.in_time(request).await?.ok()
    }

    async fn settings(
        &self,
        kind: ConfigResourceType,
        names: Vec<String>,
    ) -> BTreeMap<String, Vec<ConfigEntry>> {
        self.in_time(topics::describe(&self.admin, kind, names.into_iter())).await.unwrap_or_default()
    }

    /// What groups have committed. They exist, so the search for their coordinators creates no topic.
    async fn committed(&self, groups: &[GroupDescription]) -> Vec<BTreeMap<TopicPartition, Offset>> {
        let mut all = Vec::new();
        for some in groups.chunks(GROUPS_AT_ONCE) {
            let each = some.iter().map(|group| async {
                let is_shown = group.members.iter().any(|member| !member.topics.is_empty());
                if is_shown {
                    None
                } else {
                    self.ask(self.admin.list_group_offsets(&group.listed.group_id)).await
                }
            });
            let each = join_all(each).await.into_iter().map(Option::unwrap_or_default);
            all.extend(
                each.map(|offsets| offsets.into_iter().map(|one| (one.partition, one.offset)).collect()),
            );
        }
        all
    }
}

/// Reads only its brokers and controllers, their settings and their version.
pub(crate) async fn read_brokers<P: Platform>(kafka: &Kafka<P>, alive: Vec<MetadataBroker>) -> Survey {
    let brokers = alive.iter().map(|broker| broker.id).collect();
    let asker = Asker { admin: kafka.admin(), platform: kafka.platform(), brokers };
    let mut survey = Survey::default();
    brokers_of(&asker, alive, &[], &mut survey).await;
    broker_settings(&asker, &mut survey).await;
    version(&asker, &mut survey).await;
    survey
}

/// Reads the cluster, and watches its offsets for `time`.
pub(crate) async fn read<P: Platform>(
    kafka: &Kafka<P>,
    time: Duration,
    is_chosen: Choice<'_>,
) -> Result<Survey, String> {
    let admin = kafka.admin();
    let metadata = admin
        .describe(None)
        .await
        .into_result()
        .map_err(|error| format!("cannot list the topics: {error}"))?;
    let brokers = metadata.brokers.iter().map(|broker| broker.id).collect();
    let asker = Asker { admin, platform: kafka.platform(), brokers };
    let mut survey = Survey::default();
    let topics = placement(&asker, &metadata.topics, is_chosen, &mut survey).await;
    hidden(&asker, is_chosen, &mut survey).await;
    brokers_of(&asker, metadata.brokers, &topics, &mut survey).await;
    let has_defaults = broker_settings(&asker, &mut survey).await;
    survey.keep(topics, is_chosen)?;
    topic_settings(&asker, has_defaults, &mut survey).await;
    version(&asker, &mut survey).await;
    let groups = groups(&asker, &mut survey).await;
    let before = asker.committed(&groups).await;
    watch::rates(&asker, &metadata.topics, time, &mut survey).await;
    let after = asker.committed(&groups).await;
    add_groups(groups.into_iter().zip(before.into_iter().zip(after)), &mut survey);
    Ok(survey)
}

/// Every topic, with the replicas that it has once its reassignments have ended.
async fn placement<P: Platform>(
    asker: &Asker<'_, P>,
    described: &[MetadataTopic],
    is_chosen: Choice<'_>,
    survey: &mut Survey,
) -> Vec<Topic> {
    let moves =
        asker.ask(asker.admin.list_partition_reassignments(None)).await.filter(|it| !it.error.is_error());
    if moves.is_none() {
        survey.assumed.push("no reassignment in progress, which could not be checked".to_owned());
    }
    let moves = moves.into_iter().flat_map(|response| response.partitions);
    // The broker that has described the topics may not know of a reassignment yet.
    let targets: BTreeMap<TopicPartition, Vec<NodeId>> = moves
        .map(|one| {
            (one.partition, one.replicas.into_iter().filter(|id| !one.removing.contains(id)).collect())
        })
        .collect();
    let moving: BTreeSet<&str> =
        targets.keys().map(|it| it.topic.as_str()).filter(|it| is_chosen(it)).collect();
    say(&mut survey.assumed, "that the reassignment of {} has ended", moving);
    let (mut topics, mut unread) = (Vec::new(), Vec::new());
    for (name, topic) in described.iter().filter_map(|topic| Some((topic.name.as_ref()?, topic))) {
        let mut partitions: Vec<_> = topic.partitions.iter().collect();
        partitions.sort_by_key(|one| one.partition);
        let replicas = partitions.into_iter().map(|one| {
            let target = targets.get(&TopicPartition { topic: name.clone(), partition: one.partition });
            target.unwrap_or(&one.replicas).iter().map(|id| id.0).collect()
        });
        if topic.partitions.is_empty() {
            unread.extend(is_chosen(name.as_str()).then_some(name));
        } else {
            topics.push(Topic::placed(name.to_string(), replicas.collect()));
        }
    }
    say(&mut survey.assumed, "no topic {}, which could not be described", unread);
    topics
}

/// Notes the topics that ACLs hide, or that they may hide some.
async fn hidden<P: Platform>(asker: &Asker<'_, P>, is_chosen: Choice<'_>, survey: &mut Survey) {
    let (hidden, blind_spot) = asker.admin.hidden_topics(RESPONSE_MAX).await;
    let chosen = hidden.iter().filter(|name| !name.as_str().starts_with("__") && is_chosen(name.as_str()));
    say(&mut survey.assumed, "no topic {}, which this user may not describe (DESCRIBE on topics)", chosen);
    survey.assumed.extend(blind_spot.map(|blind_spot| {
        let what = if blind_spot.hides_groups() { "topic or group" } else { "topic" };
        format!("that ACLs hide no {what} (to check that, {blind_spot})")
    }));
}

/// Also the controllers.
async fn brokers_of<P: Platform>(
    asker: &Asker<'_, P>,
    alive: Vec<MetadataBroker>,
    topics: &[Topic],
    survey: &mut Survey,
) {
    let fenced = asker.ask(asker.admin.list_fenced_brokers()).await.unwrap_or_default();
    // Kafka also remembers brokers that were removed, but those hold no replicas.
    let holders: BTreeSet<i32> = topics.iter().flat_map(|topic| &topic.replicas).flatten().copied().collect();
    let offline = holders.into_iter().filter(|id| !asker.brokers.contains(&NodeId(*id))).map(|id| {
        let rack = fenced.iter().find(|broker| broker.id.0 == id).and_then(|broker| broker.rack.clone());
        Broker { id, rack, is_offline: true }
    });
    let alive =
        alive.into_iter().map(|broker| Broker { id: broker.id.0, rack: broker.rack, is_offline: false });
    survey.brokers = alive.chain(offline).collect();
    let quorum = asker.ask(asker.admin.describe_quorum()).await.into_iter().flat_map(|it| it.partitions);
    survey.voters = quorum.flat_map(|quorum| quorum.voters).map(|voter| voter.replica.0).collect();
}

fn values(entries: Vec<ConfigEntry>, is_wanted: impl Fn(ConfigSource) -> bool) -> Properties {
    let wanted = entries.into_iter().filter(|entry| !entry.is_sensitive && is_wanted(entry.source));
    wanted.filter_map(|entry| Some((entry.name, entry.value?))).collect()
}

/// Takes the values that most brokers have. False if none shows its settings.
async fn broker_settings<P: Platform>(asker: &Asker<'_, P>, survey: &mut Survey) -> bool {
    let each =
        asker.brokers.iter().map(|id| asker.settings(ConfigResourceType::Broker, vec![id.to_string()]));
    let each = join_all(each).await.into_iter().flat_map(BTreeMap::into_values);
    let each: Vec<Properties> =
        each.map(|entries| values(entries, |source| source != ConfigSource::Default)).collect();
    if each.is_empty() {
        let what = "default broker settings, as they could not be read (DESCRIBE_CONFIGS on the cluster)";
        survey.assumed.insert(0, what.to_owned());
    }
    let mut differing = Properties::new();
    for name in each.iter().flat_map(Properties::keys).collect::<BTreeSet<_>>() {
        let usual = most_common(each.iter().map(|own| own.get(name))).flatten();
        survey.settings.extend(usual.map(|value| (name.clone(), value.clone())));
        let other = each.iter().map(|own| own.get(name)).find(|own| *own != usual);
        differing.extend(other.and_then(|other| other.or(usual)).map(|value| (name.clone(), value.clone())));
    }
    let differing =
        super::settings::taken(tribunal_engine::config::Scope::Broker, &differing, &mut BTreeSet::new());
    say(&mut survey.assumed, "the most common value of {} on all brokers", differing.keys());
    !each.is_empty()
}

/// Without the brokers' settings, a topic also gets those that it inherits.
async fn topic_settings<P: Platform>(asker: &Asker<'_, P>, has_defaults: bool, survey: &mut Survey) {
    let names = survey.topics.iter().map(|topic| topic.name.clone()).collect();
    let mut described = asker.settings(ConfigResourceType::Topic, names).await;
    let unread = survey.topics.iter().map(|topic| &topic.name).filter(|name| !described.contains_key(*name));
    let mut first = Vec::new();
    say(
        &mut first,
        "default settings for {}, as they could not be read (DESCRIBE_CONFIGS on topics)",
        unread,
    );
    survey.assumed.splice(..0, first);
    for setting in [topics::MIN_INSYNC, topics::UNCLEAN] {
        let lacking =
            described.iter().filter(|(_, entries)| entries.iter().all(|entry| entry.name != setting));
        let sentence = format!("Kafka's {setting} for {{}}, although the cluster has no such setting");
        say(&mut survey.assumed, &sentence, lacking.map(|(name, _)| name));
    }
    let is_own =
        |source| source == ConfigSource::DynamicTopic || !has_defaults && source != ConfigSource::Default;
    for topic in &mut survey.topics {
        topic.settings = values(described.remove(&topic.name).unwrap_or_default(), is_own);
    }
}

async fn version<P: Platform>(asker: &Asker<'_, P>, survey: &mut Survey) {
    let response = asker.ask(asker.admin.describe_features()).await.unwrap_or_default();
    let level = |all: &[Feature], name: &str| all.iter().find(|it| it.name == name).map(|it| it.max);
    let release = |all: &[Feature]| {
        let level = level(all, KnownFeature::METADATA)?;
        RELEASES
            .iter()
            .rfind(|(first, _)| *first <= level)
            .map(|(_, line)| Version { line: *line, patch: None })
    };
    let Some(used) = release(&response.features) else {
        let guess = Version::LAST_WITH_ZOOKEEPER;
        survey
            .assumed
            .push(format!("Kafka {guess} with KRaft, a guess: the cluster has no metadata.version"));
        survey.kafka = Some(guess);
        return;
    };
    let kafka = used.nearest();
    if let Some(brokers) = release(&response.supported_features).filter(|brokers| *brokers != kafka) {
        survey
            .assumed
            .push(format!("Kafka {kafka} for brokers of {brokers} with the metadata.version of {used}"));
    }
    if DIFFERENCES.iter().any(|one| Version { patch: Some(0), ..kafka }.has(one) != kafka.has(one)) {
        survey.assumed.push(format!("the last patch release of Kafka {kafka}"));
    }
    let has = |name, least| level(&response.features, name).is_some_and(|level| level >= least);
    let (has_eligible, has_epochs) =
        (has(KnownFeature::ELIGIBLE_LEADERS, 1), has(KnownFeature::TRANSACTIONS, 2));
    let (lacks_eligible, lacks_epochs) =
        (!has_eligible && kafka.line >= (4, 1), !has_epochs && kafka.line >= (4, 0));
    survey.protocol = lacks_eligible
        .then_some("no-eligible-leader-replicas")
        .or(lacks_epochs.then_some("transactions-without-epochs"));
    if lacks_eligible && lacks_epochs {
        survey.assumed.push("transaction.version=2, which the cluster does not use".to_owned());
    }
    if has_eligible && kafka.line < (4, 1) {
        survey.assumed.push("no eligible leader replicas, although the cluster has them".to_owned());
    }
    survey.kafka = Some(kafka);
}

/// Those of consumers.
async fn groups<P: Platform>(asker: &Asker<'_, P>, survey: &mut Survey) -> Vec<GroupDescription> {
    let each = join_all(asker.brokers.iter().map(|id| asker.ask(asker.admin.describe_groups_of(*id)))).await;
    let silent = asker.brokers.iter().zip(&each).filter(|(_, groups)| groups.is_none()).map(|(id, _)| id);
    say(&mut survey.assumed, "no groups on broker {}, as they could not be listed", silent);
    let by_id: BTreeMap<String, GroupDescription> =
        each.into_iter().flatten().flatten().map(|group| (group.listed.group_id.clone(), group)).collect();
    let is_readable = |group: &GroupDescription| {
        !group.error.is_error() && ["consumer", ""].contains(&group.listed.protocol_type.as_str())
    };
    let (groups, others): (Vec<_>, Vec<_>) = by_id.into_values().partition(is_readable);
    let others = others.into_iter().map(|group| group.listed.group_id);
    say(
        &mut survey.assumed,
        "no group {}, which this user cannot describe or which is no consumer group",
        others,
    );
    groups
}

type Committed = BTreeMap<TopicPartition, Offset>;

/// Adds those that have members, or that commit without any.
fn add_groups(groups: impl Iterator<Item = (GroupDescription, (Committed, Committed))>, survey: &mut Survey) {
    let (mut idle, mut unmanaged, mut own_assignor) = (Vec::new(), Vec::new(), Vec::new());
    let known: BTreeSet<&str> = survey.topics.iter().map(|topic| topic.name.as_str()).collect();
    for (GroupDescription { listed, assignor, members, .. }, (before, after)) in groups {
        let committed =
            after.iter().filter(|(it, offset)| !members.is_empty() || before.get(it) != Some(offset));
        let topics =
            members.iter().flat_map(|member| &member.topics).chain(committed.map(|(it, _)| &it.topic));
        let topics: BTreeSet<String> =
            topics.filter(|it| known.contains(it.as_str())).map(ToString::to_string).collect();
        let id = listed.group_id;
        if topics.is_empty() {
            idle.push(id);
            continue;
        }
        unmanaged.extend(members.is_empty().then(|| id.clone()));
        let mut settings = Vec::new();
        let is_classic = !listed.group_type.eq_ignore_ascii_case("consumer");
        settings.extend((!is_classic).then_some(("group.protocol", "consumer")));
        settings
            .extend(members.iter().any(|member| member.is_static).then_some(("group.instance.id", "member")));
        match (is_classic, assignor.as_str()) {
            (true, "range") | (false, "uniform") => {}
            (_, "") if members.is_empty() => {}
            (true, "roundrobin") => {
                settings.push((STRATEGY, "org.apache.kafka.clients.consumer.RoundRobinAssignor"));
            }
            (true, "sticky") => settings.push((STRATEGY, "org.apache.kafka.clients.consumer.StickyAssignor")),
            (true, "cooperative-sticky") => {
                settings.push((STRATEGY, "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"));
            }
            (false, "range") => settings.push(("group.remote.assignor", "range")),
            _ => own_assignor.push(id.clone()),
        }
        survey.groups.push(Group {
            id,
            members: members.len().max(1),
            topics,
            settings: settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            racks: members.into_iter().filter_map(|member| member.rack).collect(),
        });
    }
    say(&mut survey.left_out, "These groups read none of the topics while they were watched: {}.", idle);
    say(&mut survey.assumed, "one member in {}, which commits without members", unmanaged);
    say(&mut survey.assumed, "the default assignor in {}", own_assignor);
}
