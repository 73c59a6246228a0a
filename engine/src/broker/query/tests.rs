//! Answers of a broker that has applied hand-made metadata: two topics, one partition of them without a leader.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::broker::{Broker, BrokerSettings};
use crate::config::kafka::setting;
use crate::config::{BrokerConfig, KEYS, Key, Properties, Scope};
use crate::epoch::{BrokerEpoch, LeaderEpoch, PartitionEpoch};
use crate::error::ErrorCode;
use crate::id::{
    ConnectionId, CorrelationId, Endpoint, IncarnationId, NodeId, PartitionIndex, TopicId, TopicName,
    TopicPartition,
};
use crate::machine::{Effect, Effects, Input, Machine as _, RequestContext};
use crate::message::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, AlteredConfigs, ApiKey, ConfigChange,
    ConfigChanges, ConfigEntry, ConfigOperation, ConfigQuery, ConfigResource, ConfigResourceType,
    ConfigSource, ConfigType, DescribeClusterRequest, DescribeConfigsRequest, DescribeConfigsResponse,
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    ListConfigResourcesRequest, ListConfigResourcesResponse, Listener, LogsToMove, MetadataRequest,
    PushTelemetryRequest, PushTelemetryResponse, Request, Response, TopicRef,
};
use crate::metadata::{self, MetadataRecord, PartitionImage};
use crate::offset::Offset;
use crate::time::{Instant, Now, Timestamp};
use crate::variant::ProtocolVariant;
use crate::wire::{advertised, decode_request};

fn properties(given: &[(&str, &str)]) -> Properties {
    given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn topic_id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(number))
}

/// Broker 2 of brokers 2 and 3 (3 is fenced); `orders` with partitions 0 to 2, of which 2 has no leader; `users`
/// with one.
fn broker() -> Broker {
    let given = properties(&[("log.segment.bytes", "2000000"), ("min.insync.replicas", "2")]);
    let endpoint = |id: i32| Endpoint::new(&format!("host-{id}"), 9092);
    let settings = BrokerSettings {
        node: NodeId(2),
        cluster_id: "mini".to_owned(),
        endpoint: endpoint(2),
        rack: Some("a".to_owned()),
        incarnation: IncarnationId(Uuid::from_u128(7)),
        voters: BTreeMap::from([(NodeId(100), endpoint(100))]),
        config: BrokerConfig::from_properties(&given).expect("valid"),
        variant: ProtocolVariant::default(),
    };
    let mut broker = Broker::new(settings, Vec::new());
    let register = |id| MetadataRecord::RegisterBroker {
        broker: NodeId(id),
        incarnation: IncarnationId(Uuid::from_u128(7)),
        endpoint: endpoint(id),
        rack: None,
    };
    let partition = |topic, index, leader| MetadataRecord::Partition {
        topic: topic_id(topic),
        partition: PartitionIndex(index),
        state: PartitionImage {
            leader_epoch: LeaderEpoch(4),
            partition_epoch: PartitionEpoch(6),
            ..PartitionImage::new(vec![NodeId(2), NodeId(3)], vec![NodeId(2)], leader)
        },
    };
    let topic = |name, number| MetadataRecord::Topic { name: TopicName::new(name), id: topic_id(number) };
    let setting = |resource, name: &str, value: &str| MetadataRecord::Config {
        resource,
        name: name.to_owned(),
        value: Some(value.to_owned()),
    };
    let of_topic = metadata::ConfigResource::Topic(TopicName::new("orders"));
    let of_group = metadata::ConfigResource::Group("billing".to_owned());
    let of_metrics = metadata::ConfigResource::ClientMetrics("all".to_owned());
    let records = [
        register(2),
        register(3),
        MetadataRecord::UnfenceBroker { broker: NodeId(2), broker_epoch: BrokerEpoch(0) },
        topic("orders", 1),
        setting(of_topic, "max.message.bytes", "1234"),
        setting(of_group, "consumer.session.timeout.ms", "50000"),
        setting(of_metrics, "metrics", "*"),
        partition(1, 0, Some(NodeId(2))),
        partition(1, 1, Some(NodeId(2))),
        partition(1, 2, None),
        topic("users", 2),
        partition(2, 0, Some(NodeId(2))),
    ];
    for (offset, record) in (0..).map(Offset).zip(&records) {
        broker.image.replay(offset, record);
    }
    broker.metadata_fetch.published = true;
    broker
}

fn context() -> RequestContext {
    RequestContext {
        connection: ConnectionId(1),
        correlation: CorrelationId(1),
        api_version: 0,
        client_id: None,
        client_address: None,
        topic_ids: None,
        access: None,
    }
}

/// What the broker answers; none if it closes the connection.
fn ask(broker: &mut Broker, request: impl Into<Request>) -> Option<Response> {
    let mut effects = Effects::default();
    broker.on_query(&context(), request.into(), &mut effects);
    effects.drain().find_map(|effect| match effect {
        Effect::Respond { response, .. } => response,
        _ => None,
    })
}

fn answer<R: TryFrom<Response, Error = ApiKey>>(broker: &mut Broker, request: impl Into<Request>) -> R {
    R::try_from(ask(broker, request).expect("an answer")).expect("an answer to this request")
}

#[test]
fn the_controller_of_a_description_is_a_broker_that_is_described() {
    let request = DescribeClusterRequest {
        include_authorized_operations: true,
        endpoint_type: 1,
        include_fenced_brokers: false,
    };
    let response = broker().describe_cluster(&request);
    assert_eq!(response.error, ErrorCode::None);
    assert_eq!(response.controller, NodeId(2));
    assert_eq!(response.brokers.iter().map(|broker| broker.id).collect::<Vec<_>>(), [NodeId(2)]);
}

/// Metadata without a broker would leave clients with nobody to ask.
#[test]
fn nobody_is_served_before_the_broker_is_unfenced_for_the_first_time() {
    let mut broker = broker();
    let (node, broker_epoch) = (NodeId(2), BrokerEpoch(0));
    let is_served = |broker: &mut Broker| {
        let context = RequestContext {
            connection: ConnectionId(1),
            correlation: CorrelationId(1),
            api_version: 1,
            client_id: None,
            client_address: None,
            topic_ids: None,
            access: None,
        };
        let request =
            MetadataRequest { topics: None, allow_auto_topic_creation: false, ..MetadataRequest::default() };
        let now = Now { mono: Instant::START, wall: Timestamp(0) };
        let mut effects = Effects::default();
        broker.on_request(now, context, request.into(), &mut effects);
        effects.drain().any(|effect| matches!(effect, Effect::Respond { .. }))
    };
    broker.image.replay(Offset(10), &MetadataRecord::FenceBroker { broker: node, broker_epoch });
    assert!(!is_served(&mut broker));
    broker.image.replay(Offset(11), &MetadataRecord::UnfenceBroker { broker: node, broker_epoch });
    assert!(is_served(&mut broker));
    // Who has lost its session goes on serving what it may.
    broker.image.replay(Offset(12), &MetadataRecord::FenceBroker { broker: node, broker_epoch });
    assert!(is_served(&mut broker));
}

#[test]
fn a_broker_does_not_describe_controllers() {
    let error = |endpoint_type| {
        let request = DescribeClusterRequest { endpoint_type, ..DescribeClusterRequest::default() };
        broker().describe_cluster(&request).error
    };
    assert_eq!(error(2), ErrorCode::MismatchedEndpointType);
    assert_eq!(error(9), ErrorCode::UnsupportedEndpointType);
}

fn page(
    topics: &[&str],
    partitions_max: i32,
    cursor: Option<TopicPartition>,
) -> DescribeTopicPartitionsResponse {
    let topics = topics.iter().map(|name| TopicName::new(name)).collect();
    answer(&mut broker(), DescribeTopicPartitionsRequest { topics, partitions_max, cursor })
}

/// What stands on a page, as `orders/0`.
fn listed(page: &DescribeTopicPartitionsResponse) -> Vec<String> {
    let names = page.topics.iter().flat_map(|topic| {
        let name = topic.name.as_ref().expect("asked by name");
        topic.partitions.iter().map(move |partition| format!("{name}/{}", partition.partition))
    });
    names.collect()
}

#[test]
fn pages_follow_each_other_without_a_gap() {
    let mut cursor = None;
    let mut all = Vec::new();
    for _ in 0..10 {
        let page = page(&[], 2, cursor);
        all.push(listed(&page));
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(all, [vec!["orders/0", "orders/1"], vec!["orders/2", "users/0"]]);
}

#[test]
fn a_page_that_is_full_at_the_end_of_a_topic_points_to_the_next_topic() {
    let page = page(&[], 3, None);
    assert_eq!(listed(&page), ["orders/0", "orders/1", "orders/2"]);
    assert_eq!(page.next_cursor, Some(TopicPartition::new("users", 0)));
}

#[test]
fn a_page_of_no_partitions_still_has_one() {
    assert_eq!(listed(&page(&[], 0, None)), ["orders/0"]);
}

#[test]
fn topics_that_are_not_there_are_named_with_their_error() {
    let page = page(&["nobody", "no body", "users"], 10, None);
    let errors: Vec<ErrorCode> = page.topics.iter().map(|topic| topic.error).collect();
    let expected = [ErrorCode::InvalidTopicException, ErrorCode::UnknownTopicOrPartition, ErrorCode::None];
    assert_eq!(errors, expected);
}

#[test]
fn a_cursor_before_the_first_partition_is_refused() {
    let page = page(&["users"], 10, Some(TopicPartition::new("users", -1)));
    assert_eq!(page.topics[0].error, ErrorCode::InvalidRequest);
}

#[test]
fn q31_a_partition_without_a_leader_is_leader_not_available() {
    let broker = broker();
    let all = broker.metadata_response(&MetadataRequest {
        topics: None,
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    });
    let leaderless = &all.topics[0].partitions[2];
    assert_eq!((leaderless.error, leaderless.leader), (ErrorCode::LeaderNotAvailable, NodeId::NONE));
    assert_eq!(all.topics[0].partitions[0].error, ErrorCode::None);
    let described = page(&["orders"], 10, None);
    assert_eq!(described.topics[0].partitions[2].error, ErrorCode::LeaderNotAvailable);
}

#[test]
fn q10_the_controller_of_metadata_is_a_broker_in_it_or_none() {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    let mut broker = broker();
    let named = broker.metadata_response(&request);
    assert!(named.brokers.iter().any(|broker| broker.id == named.controller));
    let fence = MetadataRecord::FenceBroker { broker: NodeId(2), broker_epoch: BrokerEpoch(0) };
    broker.image.replay(Offset(10), &fence);
    let alone = broker.metadata_response(&request);
    assert_eq!((alone.controller, alone.brokers), (NodeId::NONE, Vec::new()));
}

#[test]
fn metadata_finds_topics_by_id() {
    let by_id = |id| TopicRef { name: None, id };
    let topics = Some(vec![by_id(topic_id(2)), by_id(topic_id(9))]);
    let response = broker().metadata_response(&MetadataRequest {
        topics,
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    });
    assert_eq!(response.topics[0].name, Some(TopicName::new("users")));
    assert_eq!(response.topics[1].error, ErrorCode::UnknownTopicId);
    assert_eq!(response.topics[1].id, topic_id(9));
}

#[test]
fn a_request_that_names_a_topic_by_id_passes_over_names_and_nothing_is_answered_twice() {
    let asked = |topics: &[(Option<&str>, TopicId)]| {
        let topic =
            |(name, id): &(Option<&str>, TopicId)| TopicRef { name: name.map(TopicName::new), id: *id };
        let topics = Some(topics.iter().map(topic).collect());
        let request = MetadataRequest { topics, ..MetadataRequest::default() };
        let request = crate::broker::metadata::without_repeats(request);
        let answered = broker().metadata_response(&request).topics.into_iter();
        answered.filter_map(|topic| Some(topic.name?.to_string())).collect::<Vec<_>>()
    };
    let (none, users) = (TopicId::ZERO, topic_id(2));
    assert_eq!(
        asked(&[(Some("orders"), none), (Some("users"), none), (Some("orders"), none)]),
        ["orders", "users"]
    );
    assert_eq!(asked(&[(Some("orders"), users), (None, users)]), ["users"]);
    assert_eq!(asked(&[(Some("orders"), none), (None, users)]), ["users"]);
}

fn configs(kind: ConfigResourceType, name: &str, keys: Option<&[&str]>) -> DescribeConfigsResponse {
    let keys = keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect());
    let resource = ConfigResource { kind, name: name.to_owned() };
    let resources = vec![ConfigQuery { resource, keys }];
    answer(
        &mut broker(),
        DescribeConfigsRequest { resources, include_synonyms: true, include_documentation: true },
    )
}

#[test]
fn a_missing_topic_has_a_code_and_no_words() {
    let response = configs(ConfigResourceType::Topic, "missing", None);
    let told = response.resources.first().map(|one| (one.error, one.error_message.as_deref()));
    assert_eq!(told, Some((ErrorCode::UnknownTopicOrPartition, Some(""))));
}

fn entries(kind: ConfigResourceType, name: &str) -> Vec<ConfigEntry> {
    let mut response = configs(kind, name, None);
    assert_eq!(response.resources[0].error, ErrorCode::None);
    response.resources.remove(0).configs
}

fn entry<'a>(entries: &'a [ConfigEntry], name: &str) -> &'a ConfigEntry {
    entries.iter().find(|entry| entry.name == name).unwrap_or_else(|| panic!("{name} is described"))
}

#[test]
fn q13_every_known_key_is_described_with_type_and_documentation() {
    for (kind, name, scope) in [
        (ConfigResourceType::Topic, "orders", Scope::Topic),
        (ConfigResourceType::Broker, "2", Scope::Broker),
    ] {
        let entries = entries(kind, name);
        // What Kafka no longer has, or hides, is read and not shown.
        let is_shown = |key: &&Key| setting(scope, key.name).is_some_and(|setting| !setting.is_hidden);
        for key in KEYS.iter().filter(|key| key.scope == scope).filter(is_shown) {
            let entry = entry(&entries, key.name);
            assert!(!matches!(entry.config_type, ConfigType::Unknown(_)), "{}", key.name);
            assert_eq!(entry.documentation.as_deref(), Some(key.doc));
            let has_default = setting(scope, key.name).is_some_and(|setting| setting.default.is_some());
            assert_eq!(entry.value.is_some(), has_default, "{}", key.name);
        }
    }
}

#[test]
fn q13_a_broker_says_where_it_is_advertised() {
    let entries = entries(ConfigResourceType::Broker, "2");
    assert_eq!(entry(&entries, "advertised.listeners").value.as_deref(), Some("PLAINTEXT://host-2:9092"));
    assert_eq!(entry(&entries, "replica.lag.time.max.ms").config_type, ConfigType::Long);
    for (name, is_read_only) in
        [("node.id", true), ("log.retention.ms", false), ("num.io.threads", false), ("log.dirs", true)]
    {
        assert_eq!(entry(&entries, name).is_read_only, is_read_only, "{name}");
    }
}

#[test]
fn a_topic_setting_comes_from_the_topic_then_the_broker_then_the_default() {
    let entries = entries(ConfigResourceType::Topic, "orders");
    let told = |name| {
        let entry = entry(&entries, name);
        let synonyms: Vec<_> = entry.synonyms.iter().map(|it| (it.name.as_str(), it.source)).collect();
        (entry.value.clone().expect("a value"), entry.source, synonyms)
    };
    let own =
        vec![("max.message.bytes", ConfigSource::DynamicTopic), ("message.max.bytes", ConfigSource::Default)];
    assert_eq!(told("max.message.bytes"), ("1234".to_owned(), ConfigSource::DynamicTopic, own));
    let inherited =
        vec![("log.segment.bytes", ConfigSource::StaticBroker), ("log.segment.bytes", ConfigSource::Default)];
    assert_eq!(told("segment.bytes"), ("2000000".to_owned(), ConfigSource::StaticBroker, inherited));
    let default = vec![("unclean.leader.election.enable", ConfigSource::Default)];
    assert_eq!(told("unclean.leader.election.enable"), ("false".to_owned(), ConfigSource::Default, default));
}

#[test]
fn a_group_setting_comes_from_the_group_then_the_broker_then_the_default() {
    let told = |group: &str, name| {
        let entries = entries(ConfigResourceType::Group, group);
        let entry = entry(&entries, name);
        assert!(entry.documentation.is_some(), "{name} is documented");
        let synonyms = entry.synonyms.iter().map(|it| (it.name.clone(), it.source)).collect::<Vec<_>>();
        (entry.value.clone().expect("a value"), entry.source, synonyms)
    };
    let name = "consumer.session.timeout.ms";
    let default = (format!("group.{name}"), ConfigSource::Default);
    let own = vec![(name.to_owned(), ConfigSource::Group), default.clone()];
    assert_eq!(told("billing", name), ("50000".to_owned(), ConfigSource::Group, own));
    assert_eq!(told("another", name), ("45000".to_owned(), ConfigSource::Default, vec![default]));
}

#[test]
fn what_has_settings_is_listed_by_kind() {
    let list = |kinds: &[ConfigResourceType]| {
        let request = ListConfigResourcesRequest { kinds: kinds.to_vec() };
        let response: ListConfigResourcesResponse = answer(&mut broker(), request);
        let names = response.resources.into_iter().map(|resource| resource.name).collect::<Vec<_>>();
        (response.error, names.join(" "))
    };
    let (metrics, group) = (ConfigResourceType::ClientMetrics, ConfigResourceType::Group);
    assert_eq!(list(&[metrics]), (ErrorCode::None, "all".to_owned()));
    assert_eq!(list(&[group, metrics]), (ErrorCode::None, "all billing".to_owned()));
    // Broker 3 is fenced.
    assert_eq!(list(&[]), (ErrorCode::None, "orders users 2 2 all billing".to_owned()));
    assert_eq!(
        list(&[group, ConfigResourceType::Unknown(5)]),
        (ErrorCode::UnsupportedVersion, String::new())
    );
}

#[test]
fn a_request_about_loggers_and_more_is_answered_as_one() {
    let mut broker = broker();
    broker.static_config.of_process.insert("root".to_owned(), "INFO".to_owned());
    let level = |operation, value: Option<&str>| {
        let name = "root".to_owned();
        ConfigChange { name, operation, value: value.map(str::to_owned) }
    };
    let changes = |kind, name: &str, change| ConfigChanges {
        resource: ConfigResource { kind, name: name.to_owned() },
        changes: vec![change],
    };
    let logger = |name, change| changes(ConfigResourceType::BrokerLogger, name, change);
    let set = || level(ConfigOperation::Set, Some("DEBUG"));
    let resources = vec![
        logger("2", set()),
        logger("2", level(ConfigOperation::Set, Some("LOUD"))),
        logger("3", set()),
        changes(ConfigResourceType::Group, "billing", set()),
    ];
    let mut effects = Effects::default();
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let now = Now { mono: Instant::START, wall: Timestamp(0) };
    broker.alter_with_loggers(now, context(), request, &mut effects);
    let (token, forwarded) = effects
        .drain()
        .find_map(|effect| match effect {
            Effect::Call { token, request: Request::IncrementalAlterConfigs(request), .. } => {
                Some((token, request))
            }
            _ => None,
        })
        .expect("the rest goes to the controller");
    assert_eq!(forwarded.resources.len(), 1);
    let altered =
        AlteredConfigs { resource: forwarded.resources[0].resource.clone(), ..AlteredConfigs::default() };
    let outcome = Ok(IncrementalAlterConfigsResponse { resources: vec![altered] }.into());
    broker.step(now, Input::Reply { token, outcome }, &mut effects);
    let answer = effects.drain().find_map(|effect| match effect {
        Effect::Respond { response: Some(Response::IncrementalAlterConfigs(response)), .. } => Some(response),
        _ => None,
    });
    let errors: Vec<ErrorCode> = answer.expect("an answer").resources.iter().map(|one| one.error).collect();
    let (refused, unknown) = (ErrorCode::InvalidRequest, ErrorCode::InvalidConfig);
    assert_eq!(errors, [refused, unknown, refused, ErrorCode::None]);
}

#[test]
fn only_the_keys_asked_about_are_described() {
    let response = configs(ConfigResourceType::Topic, "orders", Some(&["segment.bytes", "nothing"]));
    let names: Vec<&str> = response.resources[0].configs.iter().map(|entry| entry.name.as_str()).collect();
    assert_eq!(names, ["segment.bytes"]);
}

#[test]
fn many_topics_in_one_request_are_described_as_each_is_alone() {
    let mut broker = broker();
    let like_users = MetadataRecord::Topic { name: TopicName::new("guests"), id: topic_id(3) };
    broker.image.replay(Offset(12), &like_users);
    let mut queries = Vec::new();
    for name in ["users", "orders", "guests", "nobody", "no body"] {
        for kind in [ConfigResourceType::Topic, ConfigResourceType::Group] {
            for keys in [None, Some(vec!["max.message.bytes".to_owned()])] {
                queries.push(ConfigQuery { resource: ConfigResource { kind, name: name.to_owned() }, keys });
            }
        }
    }
    let mut describe = |queries: &[ConfigQuery]| {
        let resources = queries.to_vec();
        let request =
            DescribeConfigsRequest { resources, include_synonyms: true, include_documentation: false };
        answer::<DescribeConfigsResponse>(&mut broker, request).resources
    };
    assert_eq!(describe(&queries), queries.chunks(1).flat_map(describe).collect::<Vec<_>>());
}

#[test]
fn synonyms_and_documentation_come_only_if_asked_for() {
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: "orders".to_owned() };
    let resources = vec![ConfigQuery { resource, keys: None }];
    let request = DescribeConfigsRequest { resources, include_synonyms: false, include_documentation: false };
    let response: DescribeConfigsResponse = answer(&mut broker(), request);
    let bare = |entry: &ConfigEntry| entry.synonyms.is_empty() && entry.documentation.is_none();
    assert!(response.resources[0].configs.iter().all(bare));
}

#[test]
fn things_without_settings_here_are_refused_by_name() {
    let error = |kind, name: &str| configs(kind, name, None).resources[0].error;
    assert_eq!(error(ConfigResourceType::Topic, "nobody"), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(error(ConfigResourceType::Topic, "no body"), ErrorCode::InvalidTopicException);
    assert_eq!(error(ConfigResourceType::Broker, "3"), ErrorCode::InvalidRequest);
    assert_eq!(error(ConfigResourceType::BrokerLogger, "3"), ErrorCode::InvalidRequest);
    assert_eq!(error(ConfigResourceType::Group, ""), ErrorCode::InvalidRequest);
    assert_eq!(error(ConfigResourceType::ClientMetrics, ""), ErrorCode::InvalidRequest);
    assert_eq!(error(ConfigResourceType::Unknown(77), ""), ErrorCode::InvalidRequest);
}

#[test]
fn a_log_may_lie_where_it_lies_and_nowhere_else() {
    let partitions = |names: &[&str]| names.iter().map(|name| TopicPartition::new(name, 0)).collect();
    let told = |path: &str, names: &[&str]| {
        let directories = vec![LogsToMove { path: path.to_owned(), partitions: partitions(names) }];
        let request = AlterReplicaLogDirsRequest { directories };
        let response: AlterReplicaLogDirsResponse = answer(&mut broker(), request);
        response.logs.into_iter().map(|log| log.error).collect::<Vec<_>>()
    };
    // The broker of this test knows of replicas and hosts none.
    let errors = [ErrorCode::UnknownTopicOrPartition, ErrorCode::ReplicaNotAvailable];
    assert_eq!(told("data", &["nobody", "orders"]), errors);
    assert_eq!(told("elsewhere", &["orders"]), [ErrorCode::LogDirNotFound]);
    assert_eq!(told("data", &["x".repeat(245).as_str()]), [ErrorCode::InvalidTopicException]);
}

#[test]
fn a_client_without_an_id_gets_one_of_its_own_and_no_metrics_to_push() {
    let mut broker = broker();
    let mut subscribe = |client_instance_id| {
        let request = GetTelemetrySubscriptionsRequest { client_instance_id };
        answer::<GetTelemetrySubscriptionsResponse>(&mut broker, request)
    };
    let (first, second) = (subscribe(Uuid::nil()), subscribe(Uuid::nil()));
    assert_ne!(first.client_instance_id, second.client_instance_id);
    assert!(!first.client_instance_id.is_nil());
    assert_eq!(first.requested_metrics, Vec::<String>::new());
    let known = Uuid::from_u128(5);
    assert_eq!(subscribe(known).client_instance_id, known);
}

#[test]
fn pushed_metrics_are_taken_from_those_who_have_an_id() {
    let push = |id, subscription_id| {
        let request = PushTelemetryRequest {
            client_instance_id: Uuid::from_u128(id),
            subscription_id,
            terminating: false,
            compression_type: 0,
            metrics: bytes::Bytes::from_static(b"metrics"),
        };
        answer::<PushTelemetryResponse>(&mut broker(), request).error
    };
    assert_eq!(push(5, 0), ErrorCode::None);
    assert_eq!(push(0, 0), ErrorCode::InvalidRequest);
    assert_eq!(push(5, 1), ErrorCode::UnknownSubscriptionId);
}

/// Some request of an API in one of its versions: a header, then the same byte again and again. What a message does
/// not need is ignored.
fn some_request(key: i16) -> Request {
    let frames = (0..20i16).flat_map(|version| [0, 1].map(|filler| (version, filler)));
    let request = |(version, filler): (i16, u8)| {
        let numbers = [key, version, 0, 1, -1].map(i16::to_be_bytes).concat();
        let frame = [numbers, vec![0; usize::from(filler)], vec![filler; 200]].concat();
        decode_request(frame.into()).ok().map(|(_, request)| request)
    };
    frames.into_iter().find_map(request).unwrap_or_else(|| panic!("no request of API {key}"))
}

#[test]
fn every_api_a_broker_advertises_is_served() {
    for range in advertised(Listener::Broker) {
        let mut broker = broker();
        let mut effects = Effects::default();
        let now = Now { mono: Instant::START, wall: Timestamp(0) };
        broker.step(
            now,
            Input::Request { context: context(), request: some_request(range.key) },
            &mut effects,
        );
        let closed = effects.drain().any(|effect| matches!(effect, Effect::Close { .. }));
        assert!(!closed, "API {}", range.key);
    }
}
