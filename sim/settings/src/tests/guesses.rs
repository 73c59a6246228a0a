//! What a file leaves open is refused, or reported as an assumption.

use tribunal_engine::config::Scope::{self, Broker, Consumer, Producer};

use super::{check, reading};
use crate::{Assumed, RemarkKind, Source, decode, incomplete, read, split_choice, without_secrets};

/// `setting:VARIABLE` for each default of a placeholder, then the other assumptions.
fn assumed(name: &str, text: &str, scope: Scope) -> String {
    let reading = reading(name, text, scope);
    let defaults =
        reading.entries.iter().filter_map(|it| Some(format!("{}:{}", it.name, it.assumed.as_ref()?)));
    let others = reading.assumptions.iter().map(|it| match &it.assumed {
        Assumed::Part { kind, name } => format!("{kind}={name}@{}", it.line),
        Assumed::NothingFrom { key } => format!("{key}@{}", it.line),
        Assumed::Other(what) => what.clone(),
    });
    defaults.chain(others).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_default_of_a_placeholder_is_assumed_but_a_property_of_the_file_is_not() {
    for (text, expected) in [
        ("spring.kafka.producer.acks=${ACKS:all}", "acks:ACKS"),
        ("spring.kafka.producer.acks=${shop.level}\nshop.level=${LEVEL:1}", "acks:LEVEL"),
        ("spring.kafka.producer.acks=${shop.level:${LEVEL:1}}\nshop.level=0", ""),
        ("producer.acks=${ACKS:all}", "acks:ACKS"),
        ("mp.messaging.outgoing.a.acks=${ACKS:all}", "acks:ACKS"),
        ("KAFKA_PRODUCER_ACKS=${ACKS:-all}", "acks:ACKS"),
    ] {
        assert_eq!(assumed("p", text, Producer), expected, "{text}");
    }
}

#[test]
fn a_part_that_nobody_chose_is_assumed_and_so_is_what_is_not_read() {
    let profiles = "spring.kafka.producer.acks: all\n---\nspring.config.activate.on-profile: prod\nspring.kafka.producer.acks: 1";
    assert_eq!(assumed("a.yml", profiles, Producer), "profile=default@3");
    assert_eq!(assumed("a.yml#prod", profiles, Producer), "");
    let by_variable =
        "spring.profiles.active=${STAGE:dev}\nspring.kafka.producer.acks=1\nspring.config.import=b.yml";
    assert_eq!(assumed("p", by_variable, Producer), "profile=dev@1 spring.config.import@3");
    assert_eq!(assumed(".env", "SPRING_KAFKA_PRODUCER_ACKS=1", Producer), "the application's own files@1");
    let brokers = |second: u8| {
        format!(
            "services:\n  a: {{ environment: {{ KAFKA_NODE_ID: 1, KAFKA_NUM_PARTITIONS: 2 }}, env_file: x }}\n  \
             b: {{ environment: {{ KAFKA_NODE_ID: 2, KAFKA_NUM_PARTITIONS: {second} }} }}"
        )
    };
    assert_eq!(assumed("c.yml", &brokers(2), Broker), "env_file@2");
    assert_eq!(assumed("c.yml", &brokers(3), Broker), "service=a@2 env_file@2");
}

#[test]
fn a_variable_without_a_value_is_a_placeholder() {
    for variables in
        ["[KAFKA_NODE_ID=1, KAFKA_NUM_PARTITIONS, hunter2]", "{ KAFKA_NODE_ID: 1, KAFKA_NUM_PARTITIONS: }"]
    {
        let text = format!("services: {{ a: {{ environment: {variables} }} }}");
        check("c.yml", &text, Broker, "num.partitions=${KAFKA_NUM_PARTITIONS}@1");
    }
    let values = "extraEnvVars: [{ name: KAFKA_CFG_NUM_PARTITIONS, valueFrom: { secretKeyRef: hunter2 } }]";
    check("values.yaml", values, Broker, "num.partitions=${KAFKA_CFG_NUM_PARTITIONS}@1");
}

#[test]
fn the_last_profile_of_quarkus_wins_and_a_parent_is_refused() {
    let text = "%b.mp.messaging.outgoing.c.acks=0\n%a.mp.messaging.outgoing.c.acks=all\n";
    assert_eq!(reading("p#a,b", text, Producer).value("acks"), Some("0"));
    assert_eq!(reading("p#b,a", text, Producer).value("acks"), Some("all"));
    let parent = reading("p#a", &format!("quarkus.config.profile.parent=b\n{text}"), Producer);
    assert_eq!(parent.remarks[0].kind, RemarkKind::Unsupported);
}

#[test]
fn what_spring_boot_replaces_or_ignores_names_the_right_property() {
    let help =
        |text: &str| reading("p", text, Consumer).remarks.into_iter().map(|it| it.help).collect::<String>();
    let common = "spring.kafka.properties.isolation.level=read_committed";
    for text in [common, "spring.kafka.consumer.isolation.level=read_committed"] {
        assert!(help(text).contains("`spring.kafka.consumer.isolation-level`"), "{text}");
    }
    assert_eq!(help(&format!("{common}\nspring.kafka.consumer.isolation-level=read_committed")), "");
    let variable = reading(".env", "SPRING_KAFKA_CONSUMER_ISOLATION_LEVEL=read_committed", Consumer);
    assert_eq!((variable.value("isolation.level"), variable.remarks.len()), (Some("read_committed"), 0));
    let text = "spring.kafka.streams.processing-guarantee=exactly_once_v2";
    let streams = crate::read_streams(Source { file: "p", text, choice: "" });
    assert!(streams.remarks[0].help.contains("`spring.kafka.streams.properties.processing.guarantee`"));
}

#[test]
fn a_form_with_blocks_or_sections_is_not_taken_for_properties() {
    for (text, line, why) in [
        ("a.producer {\n  acks = 0\n  key = hunter2\n}\nb.producer {\n  acks = all\n}", 1, "HOCON"),
        ("acks = all\nclicks { acks = 0 }", 2, "HOCON"),
        ("acks = all\nclicks = { acks = 0 }", 2, "HOCON"),
        ("clicks\n{\n  acks = 0\n}", 2, "HOCON"),
        (
            "locals {\n}\nresource \"aws_msk_configuration\" \"a\" {\n  num.partitions=4\n}",
            3,
            "kafka-configs --describe",
        ),
        ("# INI\n[clicks]\nacks=0\n[invoices]\nacks=all", 2, "sections"),
        ("<beans>\nacks=0\n</beans>", 1, "XML"),
        ("if a; then\nKAFKA_ACKS=0\nelse\nKAFKA_ACKS=all\nfi", 5, "conditions"),
        ("clicks:\n\tacks: 0\ninvoices:\n\tacks: all\nb=1", 1, "not valid YAML"),
    ] {
        let problem = decode("a.conf", text.as_bytes()).expect_err(text);
        assert!(problem.starts_with(&format!("line {line}: ")) && problem.contains(why), "{problem}");
        // A text in a scenario is not decoded.
        let hidden = without_secrets("", text);
        assert!(!hidden.contains("hunter2") && without_secrets("", &hidden) == hidden, "{hidden}");
        let reading = read(Source { file: "", text: &hidden, choice: "" }, Producer);
        assert!(reading.entries.is_empty() && problem.ends_with(&reading.remarks[0].message), "{reading:?}");
    }
    let braces = "# a {\nacks=0\nshop.json={ \"a\": 1 }\nshop.list=a,\\\n  [b]\nshop.pattern=%d{HH} ${x}";
    check("p", braces, Producer, "acks=0@2");
    check("p", "{\n  \"acks\": \"0\"\n}", Producer, "acks=0@2");
}

#[test]
fn a_file_in_a_config_map_is_named() {
    let text = "kind: ConfigMap\nmetadata: { name: brokers }\ndata:\n  log4j.yaml: a\n  server.properties: |\n    \
        min.insync.replicas=2\n    a=hunter2";
    let remarks = reading("k.yaml", text, Broker).remarks;
    assert_eq!(remarks.iter().map(|it| it.kind).collect::<Vec<_>>(), [RemarkKind::NothingRead]);
    assert!(
        remarks[0].help.contains("configmap brokers -o jsonpath='{.data.server\\.properties}'"),
        "{remarks:?}"
    );
}

#[test]
fn the_client_of_dotnet_is_librdkafka() {
    let text = r#"{ "Db": { "Key": "hunter2" }, "Kafka": { "BootstrapServers": "a:1",
        "Reader": { "GroupId": "Billing", "AutoOffsetReset": "Earliest", "IsolationLevel": "ReadUncommitted" },
        "Writer": { "Acks": "Leader", "MessageTimeoutMs": 9000, "SaslPassword": "hunter2" },
        "Careful": { "GroupId": "a", "EnableAutoOffsetStore": false },
        "Plain": { "linger.ms": 7, "acks": "all" } } }"#;
    let consumer = "group.id=Billing@2 auto.offset.reset=earliest@2 isolation.level=read_uncommitted@2";
    check("a.json#Kafka.Reader", text, Consumer, consumer);
    check("a.json", text, Producer, "acks=1@3 message.timeout.ms=9000@3 Partial@3");
    check("a.json#Kafka.Plain", text, Producer, "linger.ms=7@5 acks=all@5");
    let [plain, careful] =
        ["a.json#Kafka.Reader", "a.json#Kafka.Careful"].map(|name| reading(name, text, Consumer));
    assert!(plain.is_of_librdkafka && plain.commits_early && !careful.commits_early);
    check("appsettings.json", r#"{ "Kafka": { "Acks": "None" } }"#, Producer, "acks=0@1");
    let above =
        r#"{ "Kafka": { "BootstrapServers": "a:1", "RequestTimeoutMs": 5, "Writer": { "Acks": "All" } } }"#;
    assert_eq!(assumed("a.json", above, Producer), "section=Kafka.Writer@1");
}

#[test]
fn a_file_is_incomplete_if_its_program_also_loads_one_beside_it() {
    let spring =
        "spring.profiles: { active: prod, group.prod: eu }\nspring.kafka.producer.acks: ${shop.safety:all}";
    let compose = "services: { a: { environment: { KAFKA_NODE_ID: 1, KAFKA_DEFAULT_REPLICATION_FACTOR: '${RF:-3}' } } }";
    let acks = "spring.kafka.producer.acks: 1";
    for (name, text, (other, content), expected) in [
        (
            "a/application.yml",
            spring,
            ("a/application-eu.yml", acks),
            "a/application-eu.yml overrides a/application.yml",
        ),
        (
            "application.yml",
            spring,
            ("application-prod.properties", "shop.safety=1"),
            "ProducerConfig values",
        ),
        ("application.yml", spring, ("application-dev.yml", acks), ""),
        ("application.yml", acks, ("application-production.yml", acks), "pass application.yml#default"),
        ("application.yml#default", spring, ("application-prod.yml", acks), ""),
        ("application.yml", spring, ("application-prod.yml", "server.port: 1"), ""),
        ("application.yml", spring, ("application.properties", acks), "also loads application.properties"),
        (
            "application-prod.yml",
            acks,
            ("application.yml", spring),
            "application-prod.yml overrides application.yml",
        ),
        ("application.yml", spring, (".env", "shop.safety=1"), ""),
        ("a/kafka.yml", compose, ("a/.env", "DB=hunter2\nRF=1"), "Compose takes `RF` from a/.env"),
        ("compose.yml", compose, (".env", "#RF=1\nRFC=1"), ""),
        ("compose.yml", compose, ("compose.override.yaml", "KAFKA_NUM_PARTITIONS"), "docker compose config"),
        (
            "appsettings.json",
            "{}",
            ("appsettings.Production.json", "Kafka"),
            "also loads appsettings.Production.json",
        ),
    ] {
        let (file, choice) = split_choice(name).unwrap_or((name, ""));
        let source = Source { file, text: &without_secrets(file, text), choice };
        let why = incomplete(source, &|name| (name == other).then(|| content.to_owned())).unwrap_or_default();
        assert!(why.contains(expected) && why.is_empty() == expected.is_empty(), "{name}, {other}: {why}");
    }
}

#[test]
fn what_can_override_or_replace_the_settings_that_were_read_is_an_assumption() {
    let assumed = |name, text: &str, scope| format!("{:?}", reading(name, text, scope).assumptions);
    let service =
        |lines: &str| format!("services:\n  a:\n    image: apache/kafka:${{V:-3.9.0}}\n    {lines}");
    let broker = service(
        "command: [start, --override, password=hunter2]\n    environment: { KAFKA_NUM_PARTITIONS: 2 }",
    );
    let said = assumed("c.yml", &broker, Broker);
    assert!(said.contains("\"command\"") && said.contains("the default of ${V}"), "{said}");
    let client =
        service("environment: { SPRING_KAFKA_PRODUCER_ACKS: all, JAVA_TOOL_OPTIONS: -Dpassword=hunter2 }");
    assert!(assumed("c.yml", &client, Producer).contains("JAVA_TOOL_OPTIONS"));
    let strimzi = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nspec: { kafka: { storage: { type: ephemeral } } }";
    assert!(assumed("k.yml", strimzi, Broker).contains("ephemeral"));

    let start = |acks| format!("ProducerConfig values:\n\tacks = {acks}\n\tclient.id = producer-1\n");
    for name in ["log", "log#producer-1"] {
        check(name, &(start(0) + &start(1)), Producer, "acks=1@5");
        assert!(assumed(name, &(start(0) + &start(1)), Producer).contains("last start, at line 4"));
    }
    assert_eq!(assumed("log", &start(1).repeat(2), Producer), "[]");
}

#[test]
fn only_a_file_with_shared_names_leaves_the_library_open() {
    let is_open = |text| reading("p", text, Producer).fits_both_libraries;
    assert!(is_open("acks=all\nmessage.max.bytes=1000000"));
    for text in ["acks=1\nmax.block.ms=5", "acks=1\nmessage.timeout.ms=5000", "spring.kafka.producer.acks=1"]
    {
        assert!(!is_open(text), "{text}");
    }
    assert_eq!(
        crate::librdkafka::translate(Producer, "queue.buffering.max.ms", "0.5"),
        ("linger.ms", "1".to_owned())
    );
}
