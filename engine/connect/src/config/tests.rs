//! Settings as users write them.

use tribunal_engine::config::text::Text;

use super::{OffsetStorage, SinkConfig, parse};
use crate::capture::CaptureConfig;
use crate::{Converter, Error, PostgresConfig, Settings, WorkerConfig};

/// Kafka's connect-standalone.properties, without its comments.
const STANDALONE: &str = "bootstrap.servers=localhost:9092
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=true
value.converter.schemas.enable=false
offset.storage.file.filename=/tmp/connect.offsets
offset.flush.interval.ms=10000
plugin.path=libs/connect-file-4.1.0.jar
";

fn settings(text: &str) -> Settings {
    parse(&Text::decode(text.as_bytes()).unwrap()).unwrap().into_iter().collect()
}

fn worker(more: &str) -> Result<WorkerConfig, Error> {
    WorkerConfig::new(settings(&format!("{STANDALONE}{more}")))
}

#[test]
fn the_worker_of_kafkas_quickstart_is_read_with_kafkas_defaults() {
    let config = worker("producer.linger.ms=50").unwrap();
    assert_eq!(
        (config.key_converter, config.value_converter),
        (Converter::Json { schemas: true }, Converter::Json { schemas: false })
    );
    assert_eq!(
        (config.offsets, config.flush_interval.as_secs()),
        (OffsetStorage::File("/tmp/connect.offsets".to_owned()), 10)
    );
    assert_eq!([&config.producer["enable.idempotence"], &config.producer["linger.ms"]], ["false", "50"]);
}

#[test]
fn every_setting_that_is_not_supported_is_refused_by_name_and_no_password_is_shown() {
    let more = "group.id=a\nssl.protcol=TLS\noffset.flush.intervall.ms=1\noffset.flush.timeout.ms=soon\nproducer.acks=2\n\
        admin.override.ssl.key.password=hunter2\nkey.converter=io.confluent.connect.avro.AvroConverter\nexactly.once.source.support=enabled";
    let Err(Error::Config(problems)) = worker(more) else { panic!("accepted") };
    let names = more.lines().map(|line| line.split('=').next().unwrap());
    assert_eq!(problems.len(), names.clone().count(), "{problems:#?}");
    for name in names {
        assert!(
            problems.iter().any(|problem| problem.starts_with(&format!("`{name}"))),
            "{name}: {problems:#?}"
        );
    }
    let all = problems.join("\n");
    assert!(all.contains("did you mean `offset.flush.interval.ms`") && !all.contains("hunter2"), "{all}");
}

#[test]
fn a_connectors_clients_add_their_security_to_the_workers() {
    let login =
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=worker\nsasl.password=hunter2";
    let worker = worker(&format!("{login}\nproducer.sasl.username=writer")).unwrap();
    let sink =
        SinkConfig::new(&worker, &mut settings("name=a\ntopics=in\nconsumer.override.sasl.username=reader"));
    let of = &sink.connector.security;
    let logins = [&worker.own_security, &of.admin, &of.producer, &of.consumer]
        .map(|security| String::from_utf8(security.credentials().unwrap().begin().unwrap().1).unwrap());
    assert_eq!(logins, ["worker", "worker", "writer", "reader"].map(|user| format!("\0{user}\0hunter2")));
    assert!(!format!("{worker:?} {sink:?}").contains("hunter2"));
}

#[test]
fn a_sink_cannot_commit_early_or_read_its_own_dead_letters() {
    let mut given = settings(
        "name=a\ntopics=in\nerrors.deadletterqueue.topic.name=in\nconsumer.override.enable.auto.commit=true",
    );
    assert_eq!(SinkConfig::new(&worker("").unwrap(), &mut given).consumer["group.id"], "connect-a");
    let said = given.finish().unwrap_err().to_string();
    assert!(said.contains("must be false") && said.contains("must not be one of `topics`"), "{said}");
}

#[test]
fn debeziums_json_is_read_and_what_is_missing_or_unsupported_is_named() {
    let mut given = settings(
        r#"{"config": {"database.hostname": "db", "database.port": 5433, "database.password": "hunter2", "database.sslmode": "required",
            "topic.prefix": "shop", "table.include.list": "public.(", "message.key.columns": "x", "slot.name": "A", "tombstones.on.delete": false}}"#,
    );
    assert!(!CaptureConfig::new(&mut given).tombstones);
    PostgresConfig::new(&mut given);
    let Err(Error::Config(problems)) = given.finish() else { panic!("accepted") };
    let named: Vec<&str> =
        problems.iter().map(|problem| problem[1..].split(['`', '=']).next().unwrap()).collect();
    assert_eq!(
        named,
        [
            "slot.name",
            "database.sslmode",
            "database.user",
            "database.dbname",
            "table.include.list",
            "message.key.columns"
        ]
    );
}

#[test]
fn tuning_is_listed_and_a_former_name_is_refused_with_the_new_one() {
    let finish = |more: &str| {
        let known = "database.hostname=db\ndatabase.user=u\ndatabase.dbname=d\ntopic.prefix=shop\nmax.batch.size=2048\n";
        let mut given = settings(&format!("{known}{more}"));
        CaptureConfig::new(&mut given);
        PostgresConfig::new(&mut given);
        given.finish().map_err(|error| error.to_string())
    };
    assert_eq!(
        finish("database.server.name=shop\nheartbeat.interval.ms=10000").unwrap(),
        ["database.server.name", "heartbeat.interval.ms", "max.batch.size"]
    );
    assert_eq!(
        finish("schema.whitelist=sales").unwrap_err(),
        "`schema.whitelist` is now called `schema.include.list`; rename it"
    );
    assert!(
        finish("database.server.name=other").unwrap_err().contains("`topic.prefix`, which has another value")
    );
    assert!(worker("rest.port=8083\nconfig.storage.topic=configs\nmetrics.num.samples=2").is_ok());
}

#[test]
fn a_file_that_cannot_be_read_says_where_and_repeats_no_value() {
    for (text, expected) in [
        (r#"{"config": {"database.password": "hunter2" "a": 1}}"#, "line 1 column"),
        (r#"{"name": "a", "config": {"name": "b"}}"#, "`name` is given twice"),
        (r#"{"config": {"database.password": ["hunter2"]}}"#, "must be a string"),
        ("// the orders\n{\"database.password\": \"hunter2\"}", "invalid JSON: expected value at line 1"),
        ("transforms=\nA1->b.groups=\nhunter2", "line 3 is not of the form"),
        ("database.user=a\\\ndatabase.password=hunter2", "line 1 ends with a backslash"),
        ("database.passwordhunter2", "line 1 is not of the form"),
        ("name=a\ndatabase.password=hunter2\\uZZ", "line 2"),
    ] {
        let said = parse(&Text::decode(text.as_bytes()).unwrap()).unwrap_err().to_string();
        assert!(said.contains(expected) && !said.contains("hunter2"), "{said}");
    }
}

#[test]
fn only_the_comments_of_properties_can_be_latin_1() {
    let read = |bytes: &[u8]| parse(&Text::decode(bytes).unwrap());
    assert_eq!(read(b"# f\xfcr\r\ndatabase.user=j\\u00fcrgen\r\n").unwrap()["database.user"], "j\u{fc}rgen");
    let refused = read(b"name=a\r\ndatabase.user=j\xfcrgen\r\n").unwrap_err().to_string();
    assert!(refused.contains("line 2: the value has a byte that is not UTF-8"), "{refused}");
    let refused = read(b"{\n\"database.user\": \"j\xfcrgen\"}").unwrap_err().to_string();
    assert!(refused.contains("line 2 is not UTF-8"), "{refused}");
}
