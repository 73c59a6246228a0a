//! Each form is read as its program reads it, also after the secrets are removed.

mod guesses;
mod release;
mod spring;

use proptest::prelude::*;
use tribunal_engine::config::Scope::{self, Broker, Consumer, Producer, Topic};

use super::{
    Reading, RemarkKind, Source, Unsupported, decode, read, split_choice, unsupported, without_secrets,
};
use crate::names::counts;

/// Reads `FILE` or `FILE#CHOICE` as a scenario does. Every secret in these tests is `hunter2`.
fn reading(name: &str, text: &str, scope: Scope) -> Reading {
    let (file, choice) = split_choice(name).unwrap_or((name, ""));
    let text = decode(file, text.as_bytes()).expect("readable");
    let hidden = without_secrets(file, &text);
    assert!(!hidden.contains("hunter2"), "{hidden}");
    assert_eq!(hidden.split('\n').count(), text.split('\n').count(), "{hidden}");
    assert_eq!(without_secrets(file, &hidden), hidden);
    let [plain, reading] = [&text, &hidden].map(|text| read(Source { file, text, choice }, scope));
    let settings = |reading: &Reading| shown(&Reading { remarks: Vec::new(), ..reading.clone() }, scope);
    assert_eq!(
        (settings(&plain), plain.remarks.len()),
        (settings(&reading), reading.remarks.len()),
        "{hidden}"
    );
    assert_eq!((plain.release, plain.zookeeper), (reading.release, reading.zookeeper), "{hidden}");
    reading
}

/// `name=value@line` of the settings that apply, then the kind and line of each remark.
fn shown(reading: &Reading, scope: Scope) -> String {
    let applies = |entry: &&super::Entry| {
        let last = reading.entries.iter().rfind(|other| other.name == entry.name);
        counts(scope, &entry.name, &entry.value) && last == Some(entry)
    };
    let entries =
        reading.partitions.iter().chain(&reading.replicas).chain(reading.entries.iter().filter(applies));
    let entries = entries.map(|entry| format!("{}={}@{}", entry.name, entry.value, entry.line));
    let remarks = reading.remarks.iter().map(|remark| format!("{:?}@{}", remark.kind, remark.line));
    entries.chain(remarks).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn check(name: &str, text: &str, scope: Scope, expected: &str) {
    assert_eq!(shown(&reading(name, text, scope), scope), expected, "{name}, {scope}");
}

#[test]
fn a_known_setting_under_an_unknown_prefix_or_spelling_is_refused_unless_the_prefix_is_chosen() {
    let text = "bootstrap.servers=a:1\napp.queue.acks=0\napp.queue.lingerMs=7\nssl.key.password=hunter2\n";
    check("p", text, Producer, "UnknownName@2 UnknownName@3");
    check("p#app.queue", text, Producer, "acks=0@2 linger.ms=7@3");
    check("p#other", text, Producer, "NothingRead@1");
    check("p", "acks=1\nlinger_ms=7", Producer, "acks=1@1 UnknownName@2");
    check(
        "p",
        "producer.override.acks=0\nproducer.acks=1\nkafka.retries=2",
        Producer,
        "retries=2@3 acks=0@1",
    );
    let others = "acks=1\nconsumer.request.timeout.ms=5\nschema.registry.request.timeout.ms=5\nmy.acks=often";
    check("p", others, Producer, "acks=1@1");
    check(
        "p",
        "log.retention.hours=1\nconfluent.tier.segment.bytes=9\nlistener.name.a.max.connections=5",
        Broker,
        "log.retention.hours=1@1",
    );
}

#[test]
fn a_file_without_a_setting_of_the_scope_is_refused_even_if_it_is_empty() {
    check("p", "# a comment\ncolour=blue\n", Producer, "NothingRead@2");
    check("p", "num.partitions=3", Producer, "NothingRead@1");
    check("a.yml", "server:\n  colour: blue", Broker, "NothingRead@1");
    for scope in [Broker, Topic, Producer, Consumer] {
        for (file, text) in [("p", "# only a comment\n#acks=1\n"), ("p", ""), ("a.yml", "")] {
            check(file, text, scope, "NothingRead@1");
        }
    }
    check("p", "bootstrap.servers=a:1", Producer, "");
}

#[test]
fn a_properties_file_keeps_only_the_values_that_are_read() {
    let text = "# the old key was hunter2\nshop.key=hunter2\nlevel=0\nother=a,\\\n  hunter2\nproducer.acks=${level}\nretries=\\\n  2";
    check("p", text, Producer, "retries=2@7 acks=0@6");
}

#[test]
fn a_value_is_kept_only_for_the_placeholder_of_a_simulated_setting() {
    let settings = [
        ("stripe.key", "hunter2"),
        ("billing.stripe", "${stripe.key}"),
        ("billing.name", "${stripe.key}"),
        ("mail.credentials", "hunter2"),
        ("spring.kafka.properties.sasl.jaas.config", "x ${mail.credentials}"),
        ("hook", "https://example.com/hunter2"),
        ("spring.kafka.properties.sasl.oauthbearer.token.endpoint.url", "${hook}"),
        ("shop.level", "${shop.safety:1}"),
        ("shop.safety", "0"),
        ("spring.kafka.producer.acks", "${shop.level}"),
    ];
    for (file, sign) in [("p", "="), ("a.yml", ": ")] {
        let text = settings.map(|(name, value)| format!("{name}{sign}{value}\n")).concat();
        check(file, &text, Producer, "acks=0@10");
    }
}

#[test]
fn a_name_that_only_ends_like_a_setting_keeps_no_value() {
    for name in
        ["oauth.client.id", "shop.name", "shop.image", "sms.retries", "mail.connector", "shop.topic.prefix"]
    {
        for (file, sign) in [("p", "="), ("a.yml", ": ")] {
            check(
                file,
                &format!("spring.kafka.producer.acks{sign}0\n{name}{sign}hunter2"),
                Producer,
                "acks=0@1",
            );
        }
    }
    let compose = "services:\n  kafka:\n    environment: { KAFKA_NODE_ID: 1, OAUTH_CLIENT_ID: hunter2, DB_NAME: hunter2 }";
    check("c.yml", compose, Broker, "");
    check(
        "p#shop",
        "shop.group.id=billing\nshop.fetch-max-wait=1s",
        Consumer,
        "group.id=billing@1 fetch.max.wait.ms=1000@2",
    );
}

#[test]
fn a_line_that_is_not_understood_is_hidden() {
    for (line, remark) in [
        ("hunter2", RemarkKind::Ignored),
        ("hunter2 and more", RemarkKind::Ignored),
        ("hunter2==", RemarkKind::Ignored),
        ("ssl.key.passwordhunter2", RemarkKind::Ignored),
        ("=hunter2", RemarkKind::Invalid),
        ("shop.key=hunter2\\u", RemarkKind::Invalid),
    ] {
        for file in ["p", ""] {
            let hidden = without_secrets(file, &format!("acks=1\n{line}\n"));
            assert!(!hidden.contains("hunter"), "{hidden}");
            assert_eq!(without_secrets(file, &hidden), hidden);
            let reading = read(Source { file, text: &hidden, choice: "" }, Producer);
            assert_eq!(shown(&reading, Producer), format!("acks=1@1 {remark:?}@2"), "{line}");
        }
    }
    check("a.yml", "acks: 1\nshop: { key: hunter2=x, password:hunter2 }", Producer, "acks=1@1");
    check("p", "acks=1\nclient.id=a\\\\\n# hunter2", Producer, "acks=1@1");
}

#[test]
fn an_equals_sign_in_a_value_is_read() {
    check("a.yml", "group.id: dGVhbQ==", Consumer, "group.id=dGVhbQ==@1");
    let nested = "spring:\n  kafka:\n    consumer:\n      group-id: \"dGVhbQ==\"\n";
    check("a.yml", nested, Consumer, "group.id=dGVhbQ==@4 enable.auto.commit=false@4");
}

#[test]
fn a_byte_order_mark_hides_the_first_setting_of_a_properties_file_as_in_java() {
    check(
        "p",
        "\u{feff}isolation.level=read_committed\nmax.poll.records=5",
        Consumer,
        "max.poll.records=5@2 Ignored@1",
    );
    check("p", "\u{feff}# password hunter2\nacks=1", Producer, "acks=1@2");
    check("a.yml", "\u{feff}acks: 1 # enough", Producer, "acks=1@1");
    let utf16 = |text: &str| {
        "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect::<Vec<u8>>()
    };
    assert!(decode("p", &utf16("acks=1")).expect_err("Java cannot read it").contains("UTF-16"));
    assert!(decode("p", &utf16("Topic: a PartitionCount: 1 ReplicationFactor: 1\r\n")).is_ok());
}

#[test]
fn latin_1_is_refused_in_yaml_and_in_a_property_that_is_used() {
    let text =
        decode("p", b"# f\xfcr\r\ngreeting=Gr\xfc\xdfe\r\nmax.poll.records=5\r\nclient.rack=z\xfcrich\r\n")
            .expect("a text");
    let reading = read(Source { file: "p", text: &text, choice: "" }, Consumer);
    assert_eq!((reading.value("max.poll.records"), reading.value("client.rack")), (Some("5"), None));
    let [remark] = &reading.remarks[..] else { panic!("{:?}", reading.remarks) };
    assert_eq!((remark.kind, remark.line), (RemarkKind::Invalid, 4));
    assert!(remark.message.contains("`client.rack`: the value has a byte that is not UTF-8"), "{remark:?}");
    let refused = decode("a.yml", b"acks: 1\ngroup.id: b\xfcro\n").expect_err("YAML is Unicode");
    assert_eq!(refused, "line 2 is not UTF-8; save the file as UTF-8");
}

#[test]
fn a_log_has_the_settings_that_differ_from_the_defaults() {
    let log = "connecting with hunter2\napp-1  | 12:00 INFO ProducerConfig - ProducerConfig values: \napp-1  | \tacks = 1\n\
        app-1  | \tclient.id = one\napp-1  | \tenable.idempotence = true\napp-1  | \ttransactional.id = null\n\
        app-1  | \tplugin.key = hunter2\n\nINFO AdminClientConfig values:\n\tretries = 7\nINFO ProducerConfig values:\n\tacks = 0\n\
        \tclient.id = two\nINFO ConsumerConfig values:\n\tenable.auto.commit = true\n\tgroup.protocol = consumer\n\
        \tsession.timeout.ms = 45000\n\tpartition.assignment.strategy = [class org.apache.kafka.clients.consumer.RangeAssignor, \
        class org.apache.kafka.clients.consumer.CooperativeStickyAssignor]\nINFO set retries = 3\n";
    check("log", log, Producer, "acks=1@3 Partial@2");
    check("log#two", log, Producer, "acks=0@12");
    check("log", log, Consumer, "enable.auto.commit=true@15 group.protocol=consumer@16");
    check("log", "\tacks = 1\n\ttransactional.id = null\n", Producer, "acks=1@1");
    assert_eq!(reading("log", log, Broker).remarks[0].kind, RemarkKind::NothingRead);
}

#[test]
fn spring_boot_has_units_placeholders_precedence_and_profiles() {
    let text = "level: 0\nspring:\n  datasource: { url: 'jdbc:x?p=hunter2', retries: 4 }\n  kafka:\n    producer:\n      \
        properties: { \"[linger.ms]\": 9 }\n      acks: ${level:1} # é hunter2\n      batchSize: 16KB\n    properties.linger.ms: 1\n    \
        consumer:\n      fetch-max-wait: PT2S\n      isolation-level: READ-COMMITTED\n---\nspring.config.activate.on-profile: prod\n\
        spring.kafka.producer.acks: ${ACKS:all}\n";
    check("a.yml", text, Producer, "acks=0@7 batch.size=16384@8 linger.ms=9@6 Partial@14");
    check("a.yml#prod", text, Producer, "batch.size=16384@8 acks=all@15 linger.ms=9@6");
    let consumer = "fetch.max.wait.ms=2000@11 isolation.level=read_committed@12 enable.auto.commit=false@6";
    check("a.yml#default", text, Consumer, consumer);
    let properties = "spring.profiles.active=b\nspring.kafka.producer.acks=1\n#---\nspring.profiles=b\nspring.kafka.producer.acks=0";
    check("p", properties, Producer, "acks=0@5");
}

#[test]
fn what_spring_boot_ignores_is_refused() {
    for name in
        ["producer.enable-idempotence=false", "producer.ack=1", "acks=1", "producer.properties.linger-ms=1"]
    {
        check("p", &format!("spring.kafka.{name}"), Producer, "UnknownName@1");
    }
    check("p", "spring.kafka.producer.retries=1\nshop.kafka.acks=0", Producer, "retries=1@1 UnknownName@2");
    check("p", "spring.cloud.stream.kafka.binder.brokers=a", Producer, "Unsupported@1");
}

#[test]
fn a_channel_of_smallrye_has_its_own_defaults() {
    let text = "kafka.retries=1\nmp.messaging.outgoing.mail.connector=smallrye-amqp\nmp.messaging.outgoing.a.topic=a\n\
        mp.messaging.outgoing.\"b.c\".retries=2\n%prod.mp.messaging.outgoing.\"b.c\".acks=all\n%dev.mp.messaging.outgoing.\"b.c\".acks=0\n\
        mp.messaging.incoming.in.max.poll.records=10\n";
    check("p#prod", text, Producer, "retries=1@1 acks=1@3 reconnect.backoff.max.ms=10000@3 Partial@3");
    check("p#b.c", text, Producer, "retries=2@4 acks=all@5 reconnect.backoff.max.ms=10000@4 Partial@5");
    check("p#b.c,dev", text, Producer, "retries=2@4 acks=0@6 reconnect.backoff.max.ms=10000@4");
    check(
        "p#prod",
        text,
        Consumer,
        "max.poll.records=10@7 enable.auto.commit=false@7 reconnect.backoff.max.ms=10000@7",
    );
    check("p", "mp.messaging.incoming.in.topic=a", Producer, "NothingRead@1");
    let never = reading("a.yml", "mp.messaging.incoming.in: { commit-strategy: ignore }", Consumer);
    assert_eq!(never.remarks[0].kind, RemarkKind::Unsupported);
}

#[test]
fn compose_has_anchors_lists_and_services_that_are_not_brokers() {
    let text = "x-copies: &copies 2\nx-common: &common\n  KAFKA_MIN_INSYNC_REPLICAS: *copies\n  KAFKA_NUM_PARTITIONS: 5\nservices:\n  \
        db: { image: postgres, command: run hunter2, environment: [PG=hunter2, KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS=a] }\n  \
        c: { environment: { KAFKA_PROCESS_ROLES: controller } }\n  a:\n    image: apache/kafka\n    environment:\n      <<: *common\n      \
        KAFKA_NUM_PARTITIONS: ${N:-6}\n      KAFKA_OPTS: >-\n        -Dx=hunter2\n        hunter2\n  b:\n    image: bitnami/kafka:3\n    \
        environment:\n      - KAFKA_CFG_NUM_PARTITIONS=7\n      - KAFKA_MIN_INSYNC_REPLICAS=2\n    env_file: more.env\n  \
        app: { environment: { SPRING_KAFKA_PRODUCER_ACKS: 0 } }\n";
    check("c.yml", text, Broker, "min.insync.replicas=2@1 num.partitions=6@12 Partial@8");
    check("c.yml#b", text, Broker, "num.partitions=7@19 UnknownName@20 Partial@21");
    check("c.yml", text, Producer, "acks=0@22");
    check("c.yml#db", text, Broker, "NothingRead@1");
}

#[test]
fn an_environment_file_has_quotes_comments_and_other_variables() {
    let text = "export KAFKA_MIN_INSYNC_REPLICAS=\"2\"\nKAFKA_CFG_LOG_RETENTION_HOURS=1 # short\nexport DB_URL=hunter2\nKAFKA_ACKS=0\n";
    check(".env", text, Broker, "min.insync.replicas=2@1 log.retention.hours=1@2");
    check(".env", text, Producer, "acks=0@4");
    check(".env", "KAFKA_NODE_ID=1\nBROKER_MIN_INSYNC_REPLICAS=2", Broker, "UnknownName@2");
}

#[test]
fn helm_values_have_maps_texts_variables_and_topics() {
    let text = "kafka:\n  logFlushIntervalMessages: _10000\n  sasl: { client: { passwords: [hunter2] } }\n  extraConfig: |\n    \
        min.insync.replicas=2\n    sasl.jaas.config=x \\\n      password=\"hunter2\";\n    num.partitions=2\n  controller:\n    \
        overrideConfiguration: { num.partitions: 4 }\n    extraEnvVars:\n      - { name: KAFKA_CFG_LOG_RETENTION_HOURS, value: \"1\" }\n      \
        - { name: TOKEN_2, value: hunter2 }\n  broker: { extraConfig: num.partitions=9 }\n  provisioning:\n    numPartitions: 8\n    \
        topics: [{ name: a, config: { retention.ms: 5 } }]\n";
    let broker = "log.flush.interval.messages=10000@2 min.insync.replicas=2@5 num.partitions=4@10 log.retention.hours=1@12";
    check("values.yaml", text, Broker, broker);
    check("values.yaml", text, Topic, "partitions=8@16 replication.factor=1@17 retention.ms=5@17");
    check(
        "values.yaml",
        "cp-kafka:\n  configurationOverrides: { num.partitions: 2 }\n  own: { min.insync.replicas: 2 }",
        Broker,
        "num.partitions=2@2 UnknownName@3",
    );
}

#[test]
fn strimzi_has_clusters_and_topics() {
    let text = "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nspec: { kafka: { storage: { type: ephemeral }, config: { min.insync.replicas: 2 } } }\n---\n\
        kind: Secret\ndata: { a: hunter2== }\n---\nkind: List\nitems:\n- kind: KafkaTopic\n  metadata: { name: a }\n  \
        spec: { partitions: 6, replicas: 2, config: { cleanup.policy: compact } }\n- kind: KafkaTopic\n  spec: { topicName: b, replicas: 1 }\n";
    check("k.yaml", text, Broker, "min.insync.replicas=2@3 Partial@3");
    check(
        "k.yaml",
        text,
        Topic,
        "partitions=6@12 replication.factor=2@12 cleanup.policy=compact@12 Partial@10",
    );
    check("k.yaml#b", text, Topic, "replication.factor=1@14");
    check("k.yaml", text, Producer, "NothingRead@1");
}

#[test]
fn the_output_of_the_tools_describes_topics_and_brokers() {
    let text = "$ describe --password hunter2\nTopic: __consumer_offsets\tPartitionCount: 50\tReplicationFactor: 3\tConfigs: \n\
        Topic: a\tTopicId: x\tPartitionCount: 2\tReplicationFactor: 2\tConfigs: cleanup.policy=compact,delete,retention.ms=5\n\
        \tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1,2\tIsr: 1,2\nAll configs for topic a are:\n  \
        min.insync.replicas=1 sensitive=false synonyms={DEFAULT_CONFIG:min.insync.replicas=1}\nAll configs for broker 1 are:\n  \
        log.retention.ms=null sensitive=false synonyms={}\n  default.replication.factor=1 sensitive=false synonyms={}\n  \
        my.key=hunter2 sensitive=false synonyms={STATIC_BROKER_CONFIG:my.key=hunter2}\n";
    let topic = "partitions=2@3 replication.factor=2@3 cleanup.policy=compact,delete@3 retention.ms=5@3 min.insync.replicas=1@6 Partial@3";
    check("t.txt", text, Topic, topic);
    check("t.txt", text, Broker, "default.replication.factor=1@9");
    check("t.txt", "Configs for topic 'a' are retention.ms=5", Topic, "retention.ms=5@1");
}

#[test]
fn broken_output_of_the_tools_is_refused_with_its_line() {
    let topic = "Topic: a\tPartitionCount: 1\tReplicationFactor: 1\tConfigs: retention.ms=5";
    let partition = "\tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1";
    for (text, line) in [
        (format!("{topic},\nunclean.leader.election.enable=true\n{partition}"), 2),
        (format!("{topic},\nunclean.leader.election.enable=true"), 2),
        (format!("{topic}\n000\n{partition}"), 2),
        (format!("{topic}\n{}", partition.replace("Replicas: 1", "Replicas: 1\n,2")), 3),
        (format!("{}\n{partition}", topic.replace("Factor", "\nFactor")), 1),
        (format!("10:00:00 {topic}\n10:00:00 {partition}"), 1),
        (format!("\n{partition}"), 2),
    ] {
        let why = decode("t.txt", text.as_bytes()).expect_err(&text);
        assert!(why.starts_with(&format!("line {line}: ")) && why.contains("> topics.txt"), "{text}\n{why}");
    }
    let session = format!("$ kafka-topics --bootstrap-server=a:1 --describe\n{topic}\n{partition}\n$");
    assert!(decode("t.txt", session.as_bytes()).is_ok());
}

#[test]
fn librdkafka_commits_before_processing_unless_the_application_stores_offsets() {
    let is_early = |text: &str| reading("p", &format!("group.id=a\n{text}"), Consumer).commits_early;
    assert!(is_early("sasl.username=a") && is_early("fetch.wait.max.ms=5"));
    assert!(
        !is_early("")
            && !is_early("enable.auto.offset.store=false")
            && !is_early("sasl.mechanisms=PLAIN\nkey.deserializer=a")
    );
}

#[test]
fn a_setting_that_is_not_simulated_matters_only_if_it_changes_something() {
    let is_refused =
        |scope, name, value| matches!(unsupported(scope, name, value), Some(Unsupported::Guarantee(_)));
    assert!(is_refused(Consumer, "spring.kafka.streams.properties.processing.guarantee", "exactly_once_v2"));
    assert!(
        is_refused(Producer, "CONNECT_OFFSET_STORAGE_TOPIC", "a")
            && is_refused(Broker, "controlled.shutdown.enable", "false")
    );
    assert!(matches!(unsupported(Broker, "num.replica.fetchers", "4"), Some(Unsupported::Effect(_))));
    for (scope, name, value) in
        [(Broker, "num.replica.fetchers", "1"), (Consumer, "processing.guarantee", "at_least_once")]
    {
        assert_eq!(unsupported(scope, name, value), None);
    }
}

#[test]
fn yaml_has_limits() {
    let level = |n: u32| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(9));
    let aliases = format!("a0: &a0 x\n{}", (1..20).map(level).collect::<String>());
    for (text, why) in [
        (aliases, "aliases expand"),
        ("- ".repeat(100_000), "levels deep"),
        ("a: {{ b }}\n- c".to_owned(), "render it"),
    ] {
        let problem = decode("a.yml", text.as_bytes()).expect_err("refused");
        assert!(problem.contains(why), "{problem}");
    }
}

const PIECES: &[&str] = &[
    "\n",
    "\n  ",
    "\n\t",
    " ",
    ": ",
    "=",
    " = ",
    "- ",
    "&a ",
    "*a",
    "<<",
    "|",
    "{",
    "}",
    "[",
    "]",
    "\"",
    "#",
    "${",
    "é",
    ".",
    ",",
    "%",
    "1",
    "---",
    "null",
    "acks",
    "services",
    "environment",
    "KAFKA_",
    "spring.kafka.",
    "mp.messaging.outgoing.",
    "extraConfig",
    "spring.profiles.",
    "spring.config.activate.on-profile",
    "BootstrapServers",
    "!",
    "(",
    "Topic:",
    "PartitionCount:",
    "ReplicationFactor:",
    " sensitive=",
    "ProducerConfig values:",
    "Configs for topic a are",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3_000))]

    #[test]
    fn any_text_is_read_without_a_panic_and_keeps_its_lines(
        pieces in prop::collection::vec(prop::sample::select(PIECES), 0..24),
        file in prop::sample::select(&["p", "a.yml"][..]),
    ) {
        let text = pieces.concat();
        let hidden = without_secrets(file, &text);
        prop_assert_eq!(hidden.matches('\n').count(), text.matches('\n').count());
        for scope in [Broker, Topic, Producer, Consumer] {
            let reading = read(Source { file, text: &hidden, choice: "" }, scope);
            prop_assert!(reading.entries.iter().all(|entry| entry.line >= 1));
        }
    }
}

#[test]
fn the_settings_of_streams_are_found_behind_the_prefixes_of_frameworks() {
    let found = |file: &str, text: &str| {
        let reading = super::read_streams(Source { file, text: &without_secrets(file, text), choice: "" });
        let entries = reading.entries.iter().map(|entry| format!("{}={}", entry.name, entry.value));
        entries
            .chain(reading.remarks.iter().map(|remark| format!("{:?}", remark.kind)))
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(
        found("a.properties", "application.id=a\nproducer.acks=1"),
        "application.id=a producer.acks=1"
    );
    let quarkus =
        "quarkus.kafka-streams.application-id=a\nkafka-streams.commit.interval.ms=5\nquarkus.http.port=80";
    assert_eq!(found("a.properties", quarkus), "commit.interval.ms=5 application.id=a");
    let spring = "spring.kafka.streams.properties[linger.ms]=1\nspring.kafka.properties.linger.ms=2\nspring.kafka.producer.acks=0";
    assert_eq!(found("a.properties", spring), "linger.ms=2 linger.ms=1");
    assert_eq!(found("a.properties", "server.port=80"), "NothingRead");
}

#[test]
fn a_hidden_value_keeps_its_anchor() {
    let text = "services:\n  kafka:\n    image: apache/kafka\n    environment:\n      KAFKA_MIN_INSYNC_REPLICAS: 2\n      \
        KAFKA_SSL_KEY_PASSWORD: &pw hunter2\n      KAFKA_SSL_KEYSTORE_PASSWORD: *pw\n";
    let said = shown(&reading("compose.yml", text, Broker), Broker);
    assert!(said.contains("min.insync.replicas=2@5"), "{said}");
}
