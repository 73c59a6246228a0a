//! What `mm2.properties` means, and which files are refused.

use tribunal_engine::time::Duration;

use super::*;

const TWO: &str = "clusters = east, west\neast.bootstrap.servers = a:9092\nwest.bootstrap.servers = b:9092, c:9092\neast->west.enabled = true\n";

fn read(text: &str) -> Result<MirrorConfig, Error> {
    let file = tribunal_engine::config::text::Text::decode(text.as_bytes()).expect("UTF-8");
    MirrorConfig::new(tribunal_connect::config::parse(&file)?)
}

fn flows(more: &str) -> Vec<FlowConfig> {
    read(&format!("{TWO}{more}")).unwrap_or_else(|error| panic!("{error}")).flows
}

#[track_caller]
fn refused(text: &str, expected: &str) {
    let said = read(text).expect_err("refused").to_string();
    assert!(said.contains(expected), "{said}");
}

#[test]
fn the_defaults_and_names_are_those_of_mirrormaker() {
    let [forth, back] = &flows("")[..] else { panic!("two flows") };
    assert_eq!(
        (forth.is_enabled, back.is_enabled, back.heartbeats),
        (true, false, Some(Duration::from_secs(1)))
    );
    assert_eq!(
        (forth.checkpoints, forth.sync_groups, forth.replication),
        (Some(Duration::from_secs(60)), None, 2)
    );
    let names = [forth.remote(&"orders".into()), forth.syncs_topic(), forth.checkpoints_topic()]
        .map(|name| name.to_string());
    assert_eq!(names, ["east.orders", "mm2-offset-syncs.west.internal", "east.checkpoints.internal"]);
    assert!(forth.settings.accepts("retention.ms") && !forth.settings.accepts("min.insync.replicas"));
    assert!(forth.groups.accepts("billing") && !forth.groups.accepts("console-consumer-7"));
}

#[test]
fn a_flow_wins_over_a_cluster_and_a_cluster_over_the_file() {
    let more = "west->east.enabled=true\nproducer.linger.ms=1\nwest.producer.linger.ms=2\neast.consumer.max.poll.records=7\n\
        replication.factor=3\nwest->east.replication.factor=1";
    let of = |flow: &FlowConfig| {
        (
            flow.worker.producer["linger.ms"].clone(),
            flow.consumer.contains_key("max.poll.records"),
            flow.replication,
        )
    };
    assert_eq!(
        flows(more).iter().map(of).collect::<Vec<_>>(),
        [("2".to_owned(), true, 3), ("1".to_owned(), false, 1)]
    );
}

#[test]
fn a_topic_that_came_through_the_target_is_not_copied_there() {
    let flow = &flows("")[0];
    let names = [
        "orders",
        "north.orders",
        "heartbeats",
        "west",
        "west.orders",
        "east.west.orders",
        "west.heartbeats",
        "__consumer_offsets",
    ];
    let copied: Vec<_> = names.into_iter().filter(|name| flow.mirrors(&(*name).into())).collect();
    assert_eq!(copied, ["orders", "north.orders", "heartbeats", "west"]);
    let chosen = &flows("topics = pay.*, orders\ntopics.exclude = payroll")[0];
    assert_eq!(
        ["payments", "payroll", "orders-2", "heartbeats"].map(|name| chosen.mirrors(&name.into())),
        [true, false, false, true]
    );
}

#[test]
fn the_identity_policy_keeps_names_and_refuses_a_loop() {
    let more = "replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy\n\
        west->east.enabled = true\nwest->east.topics = stock";
    let flow = &flows(more)[0];
    assert_eq!(
        ["orders", "heartbeats"].map(|name| flow.remote(&name.into()).to_string()),
        ["orders", "east.heartbeats"]
    );
    assert_eq!(["orders", "stock"].map(|name| flow.loop_of(&name.into()).is_some()), [false, true]);
}

#[test]
fn an_alias_with_the_separator_is_refused() {
    refused(
        &format!("{}replication.policy.separator = -", TWO.replace("east", "us-east")),
        "the alias `us-east` contains",
    );
}

#[test]
fn each_cluster_has_its_own_security() {
    let more = "security.protocol = SASL_PLAINTEXT\nsasl.mechanism = PLAIN\nsasl.password = p\nwest.security.protocol = PLAINTEXT\n\
        east.sasl.username = mirror\neast.consumer.sasl.username = reader";
    let security = read(&format!("{TWO}{more}")).unwrap().security;
    let first =
        |security: &tribunal_engine::client::Security| Some(security.credentials()?.begin().unwrap().1);
    assert_eq!(first(&security["east"].admin).unwrap(), b"\0mirror\0p");
    assert_eq!(first(&security["east"].consumer).unwrap(), b"\0reader\0p");
    assert_eq!(first(&security["west"].producer), None);
}

#[test]
fn mistakes_are_named() {
    for (more, expected) in [
        ("east->west.topic = a", "did you mean `topics`?"),
        ("east->wset.topics = a", "not about two of the `clusters`"),
        ("topics = (", "not a supported regular expression"),
        ("west.exactly.once.source.support = enabled", "at least once"),
        ("east.sasl.jaas.config = secret", "the cluster east: `security.protocol` is missing"),
        ("east->west.producer.override.sasl.jaas.config = secret", "security belongs to a cluster"),
        ("emit.checkpoints.interval.seconds = 0", "the shortest interval is 1"),
        ("east->west.enabled = false", "no flow is enabled"),
        ("west.bootstrap.servers = b", "HOST:PORT"),
        ("topics.blacklist = a", "`topics.exclude`"),
        ("east->west.groups.blacklist = a", "`groups.exclude`"),
        ("config.properties.blacklist = a", "`config.properties.exclude`"),
        ("source.cluster.alias = primary", "Rename `east` there"),
        ("errors.tolerance = all", "skips no record"),
        ("topic.filter.class = com.example.Filter", "only DefaultTopicFilter"),
        ("west.admin.sasl.mechanism = PLAIN", "the cluster west: `security.protocol` is missing"),
        ("producer.interceptor.classes = com.example.Encrypt", "interceptor.classes"),
        ("replication.policy.separator =", "IdentityReplicationPolicy"),
    ] {
        refused(&format!("{TWO}{more}"), expected);
    }
    refused("", "`clusters` must list");
    refused("clusters = a, b", "`a.bootstrap.servers` is missing");
}

#[test]
fn only_a_scenario_reads_uncommitted_records_by_default() {
    let level = |flow: &FlowConfig| flow.consumer.get("isolation.level").cloned();
    assert_eq!(level(&flows("")[0]).as_deref(), Some("read_committed"));
    assert_eq!(
        level(&flows("east.consumer.isolation.level = read_uncommitted")[0]).as_deref(),
        Some("read_uncommitted")
    );
    assert_eq!(
        level(&FlowConfig::of_scenario("east", "west", [("enabled", "true")].into_iter().collect()).unwrap()),
        None
    );
}

#[test]
fn only_the_internal_topics_of_kafka_and_of_mirrors_are_excluded() {
    let flow = &flows("topics = pay-internal, pay.internal, pay.replica, mm2-offsets.north.internal")[0];
    let excluded: Vec<_> = flow.topics.names().filter(|name| flow.exclusion_of(name).is_some()).collect();
    assert_eq!(excluded, ["mm2-offsets.north.internal", "pay.replica"]);
    assert!(flow.mirrors(&"pay-internal".into()) && flow.mirrors(&"pay.internal".into()));
}

#[test]
fn a_dot_in_a_name_matches_any_character() {
    let flow = &flows("topics = a.b")[0];
    assert_eq!(
        ["a.b", "a-b", "ab", "a.bc"].map(|name| flow.topics.accepts(name)),
        [true, true, false, false]
    );
}

#[test]
fn settings_without_an_effect_are_listed_once() {
    let more = "source.cluster.alias = east\ntarget.cluster.alias = west\ntasks.max = 4\neast->west.tasks.max = 8\n\
        sync.topic.acls.enabled = true\nwest.admin.request.timeout.ms = 9000\neast.consumer.metrics.num.samples = 3";
    let listed = Vec::from_iter(read(&format!("{TWO}{more}")).unwrap().without_effect);
    let expected = [
        "admin.request.timeout.ms",
        "consumer.metrics.num.samples",
        "source.cluster.alias",
        "sync.topic.acls.enabled",
        "target.cluster.alias",
        "tasks.max",
    ];
    assert_eq!(listed, expected);
}

#[test]
fn the_flows_of_many_clusters_share_a_long_list_of_topics() {
    let list = |count: usize, prefix: &str| {
        (0..count).map(|number| format!("{prefix}{number}")).collect::<Vec<_>>().join(",")
    };
    let servers: String = (0..32).map(|number| format!("c{number}.bootstrap.servers = a:9092\n")).collect();
    let text = format!(
        "clusters = {}\n{servers}c0->c1.enabled = true\ntopics = {}",
        list(32, "c"),
        list(20_000, "orders.")
    );
    let flows = read(&text).unwrap().flows;
    assert_eq!(flows.iter().filter(|flow| flow.topics.shares_lists_with(&flows[0].topics)).count(), 32 * 31);
    assert_eq!(["orders.19999", "orders.20000"].map(|name| flows[0].mirrors(&name.into())), [true, false]);
}
