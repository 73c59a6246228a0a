//! `bench` and `new` against clusters that differ from a plain Kafka. A proxy in front of a served cluster gives their responses.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tribunal::client::{Kafka, NewTopic, block_on};
use tribunal::testing::Cluster;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::{
    ConfigEntry, CreateTopicsResponse, CreatedTopic, DeleteTopicsResponse, DeletedTopic, Request, Response,
};
use tribunal_engine::wire::{decode_request, decode_response, encode_response};
use tribunal_results::artifact::{Outcome, RunArtifact};

use crate::command::{done, folder, refused, tribunal};

/// Responds in place of the cluster, or returns `None` to pass the request on.
type Intercept = dyn Fn(&Request) -> Option<Response> + Send + Sync;

struct Proxy {
    intercept: Box<Intercept>,
    edit: fn(&mut Response),
    /// The port of the proxy for the port of each broker.
    ports: BTreeMap<u16, u16>,
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

impl Proxy {
    fn relay(&self, mut client: TcpStream, port: u16) -> io::Result<()> {
        let mut broker = TcpStream::connect(("127.0.0.1", port))?;
        client.set_nodelay(true)?;
        loop {
            let frame = read_frame(&mut client)?;
            let (header, request) = decode_request(frame.clone()).expect("a request");
            let mut response = if let Some(response) = (self.intercept)(&request) {
                response
            } else {
                broker.write_all(&[&(frame.len() as u32).to_be_bytes(), &frame[..]].concat())?;
                decode_response(header.key, header.version, read_frame(&mut broker)?).expect("a response").1
            };
            if let Response::Metadata(metadata) = &mut response {
                metadata
                    .brokers
                    .iter_mut()
                    .for_each(|one| one.endpoint.port = self.ports[&one.endpoint.port]);
            }
            (self.edit)(&mut response);
            let mut out = BytesMut::new();
            encode_response(header.key, header.version, header.correlation, &response, &mut out);
            client.write_all(&out)?;
        }
    }
}

struct StandIn {
    cluster: Cluster,
    folder: PathBuf,
    bootstrap: String,
}

impl StandIn {
    fn start(
        name: &str,
        intercept: impl Fn(&Request) -> Option<Response> + Send + Sync + 'static,
        edit: fn(&mut Response),
    ) -> StandIn {
        let settings = [("min.insync.replicas", "1"), ("offsets.topic.num.partitions", "1")];
        let cluster = Cluster::start(&settings).expect("a cluster");
        let listen = |server: &str| {
            let port: u16 = server.rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port");
            (port, TcpListener::bind("127.0.0.1:0").expect("a listener"))
        };
        let listeners: Vec<_> = cluster.bootstrap_servers().split(',').map(listen).collect();
        let ports = listeners
            .iter()
            .map(|(port, own)| (*port, own.local_addr().expect("an address").port()))
            .collect();
        let proxy = Arc::new(Proxy { intercept: Box::new(intercept), edit, ports });
        let bootstrap = format!("127.0.0.1:{}", proxy.ports[&listeners[0].0]);
        for (port, listener) in listeners {
            let proxy = proxy.clone();
            std::thread::spawn(move || {
                for client in listener.incoming().flatten() {
                    let proxy = proxy.clone();
                    std::thread::spawn(move || proxy.relay(client, port));
                }
            });
        }
        StandIn { cluster, folder: folder(name), bootstrap }
    }

    fn command(&self, start: &str) -> String {
        format!("{start} --bootstrap {}", self.bootstrap)
    }

    /// What a short measurement prints, and its result. On a busy machine, the generator can be the limit.
    fn measure(&self, arguments: &str) -> (String, RunArtifact) {
        let command = format!("bench {arguments} --rate 50/s --duration 300ms --warm-up 0 --yes --out out");
        let output = tribunal(&self.folder, &self.command(&command));
        let said = in_one_line(&String::from_utf8_lossy(&[output.stderr, output.stdout].concat()));
        let is_limited = output.status.code() == Some(3) && said.contains("The generator was the limit");
        assert!(output.status.success() || is_limited, "{said}");
        // The broker that is asked can learn of a deletion a moment later.
        let is_clean = |attempt: u64| {
            std::thread::sleep(Duration::from_millis(10 * attempt));
            let left = block_on(async {
                let admin = Kafka::connect(self.cluster.bootstrap_servers()).expect("an address").admin();
                admin.describe_topics(None).await.into_result().expect("topics")
            });
            left.iter().flat_map(|topic| &topic.name).all(TopicName::is_internal)
        };
        assert!((0..50).any(is_clean), "topics are left: {said}");
        let json = fs::read_to_string(self.folder.join("out/bench.json")).expect("a result");
        (said, serde_json::from_str(&json).expect("an artifact"))
    }
}

fn in_one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Writes `orders.toml`. `more` continues the table of its topic.
fn write_scenario(folder: &Path, more: &str) {
    let text = "format = 1\nname = 'Orders'\nrun.duration = '1s'\ncluster.brokers = 3\n\
                producer.shop = { topic = 'orders', rate = '50/s' }\n[topic.orders]\npartitions = 1\nreplication = 3\n";
    fs::write(folder.join("orders.toml"), format!("{text}{more}\n")).expect("written");
}

const MATRIX: &str = "config = { 'min.insync.replicas' = '${least}' }\n[matrix]\nleast = [1, 2]";

/// Responds to CreateTopics with an error for each topic.
fn refuse(topics: &[NewTopic], error: ErrorCode, message: &str) -> Response {
    let one = |topic: &NewTopic| CreatedTopic {
        name: topic.name.clone(),
        error,
        error_message: Some(message.to_owned()),
        ..CreatedTopic::default()
    };
    CreateTopicsResponse { topics: topics.iter().map(one).collect() }.into()
}

/// Redpanda's cluster id begins with its name. It lists `write.caching`, and none of Kafka's settings for replication.
fn as_redpanda(response: &mut Response) {
    let has = |name: &str| {
        !["min.insync.replicas", "unclean.leader.election.enable", "flush.messages"].contains(&name)
    };
    match response {
        Response::Metadata(metadata) => metadata.cluster_id = Some("redpanda.5f0e".to_owned()),
        Response::CreateTopics(created) => {
            created.topics.iter_mut().for_each(|topic| topic.configs.retain(|entry| has(&entry.name)));
        }
        Response::DescribeConfigs(described) => {
            for resource in &mut described.resources {
                resource.configs.retain(|entry| has(&entry.name));
                resource.configs.push(ConfigEntry {
                    name: "write.caching".to_owned(),
                    value: Some("true".to_owned()),
                    ..ConfigEntry::default()
                });
            }
        }
        _ => {}
    }
}

#[test]
fn redpanda_is_neither_copied_nor_calibrated() {
    let it = StandIn::start("real-redpanda-refused", |_| None, as_redpanda);
    for command in ["new copy", "trial", "bench --calibrate mine.toml --yes"] {
        let output = tribunal(&it.folder, &it.command(command));
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(2) && said.contains("cluster redpanda.5f0e is Redpanda"),
            "{said}"
        );
    }
    assert_eq!(fs::read_dir(&it.folder).expect("a folder").count(), 0);
    write_scenario(&it.folder, MATRIX);
    assert!(
        refused(&it.folder, &it.command("bench orders.toml --dry-run"))
            .contains("settings that Redpanda ignores")
    );
    write_scenario(
        &it.folder,
        "[fault.f]\nwhen = 'isr(orders/0) < 3'\naction = 'restart'\ntarget = 'producer shop'",
    );
    assert!(
        refused(&it.folder, &it.command("bench orders.toml --dry-run")).contains("a fault depends on `isr`")
    );
}

#[test]
fn redpanda_is_measured_as_redpanda() {
    let it = StandIn::start("real-redpanda", |_| None, as_redpanda);
    write_scenario(&it.folder, "config = { 'min.insync.replicas' = 3 }");
    let (said, artifact) = it.measure("orders.toml");
    assert!(
        said.contains("Measured on 3 Redpanda brokers")
            && said.contains("Redpanda ignores min.insync.replicas."),
        "{said}"
    );
    assert_eq!(said.matches("min.insync.replicas").count(), 1, "{said}");
    assert!(!said.contains("Simulat") && artifact.warnings.is_empty(), "{said}");
    let verdict = |guarantee| artifact.variants[0].verdict(guarantee).expect("a verdict");
    assert_eq!(verdict("no-acked-record-lost").luck.as_deref(), Some("write.caching=true"));
    assert_eq!(verdict("recovers").outcome, Outcome::NotTested);
}

/// Refuses every topic that has one of these settings, in words that do not name it.
fn policy(names: &'static [&'static str]) -> impl Fn(&Request) -> Option<Response> {
    move |request| {
        let Request::CreateTopics(request) = request else { return None };
        let is_refused = |topic: &NewTopic| names.iter().any(|name| topic.configs.contains_key(*name));
        request
            .topics
            .iter()
            .any(is_refused)
            .then(|| refuse(&request.topics, ErrorCode::PolicyViolation, "Not here"))
    }
}

#[test]
fn a_policy_decides_the_settings_that_bench_chose_and_never_those_of_the_user() {
    let it = StandIn::start("real-policy", policy(&["min.insync.replicas", "retention.ms"]), |_| {});
    let (said, artifact) = it.measure("--no-simulation");
    let notes = [
        "refuses min.insync.replicas=2, which `bench` chose, so topics get its min.insync.replicas=1.",
        "so topics get its retention.ms=604800000.",
    ];
    assert!(notes.iter().all(|note| said.contains(note)) && !said.contains("cleanup.policy"), "{said}");
    let luck =
        artifact.variants[0].verdict("no-acked-record-lost").and_then(|verdict| verdict.luck.as_deref());
    assert_eq!(luck, Some("min.insync.replicas=1"));
    assert!(
        in_one_line(&done(&it.folder, &it.command("bench --calibrate mine.toml --dry-run")))
            .contains(notes[0])
    );
    for setting in ["'min.insync.replicas' = 2", "'retention.ms' = 3600000"] {
        write_scenario(&it.folder, &format!("config = {{ {setting} }}"));
        assert!(
            refused(&it.folder, &it.command("bench orders.toml --dry-run"))
                .contains("POLICY_VIOLATION: Not here")
        );
    }
}

#[test]
fn a_refused_replication_factor_of_the_standard_load_becomes_that_of_the_cluster() {
    let only_two = |request: &Request| {
        let Request::CreateTopics(request) = request else { return None };
        let is_refused = request.topics[0].replication_factor == 3;
        is_refused.then(|| refuse(&request.topics, ErrorCode::InvalidReplicationFactor, "It must be 2"))
    };
    let it = StandIn::start("real-factor", only_two, |response| {
        if let Response::CreateTopics(created) = response {
            created.topics[0].replication_factor = 2;
        }
    });
    let plan = in_one_line(&done(&it.folder, &it.command("bench --dry-run")));
    assert!(plan.contains("× 2 replicas") && plan.contains("topics get its replication.factor=2"), "{plan}");
    write_scenario(&it.folder, "");
    assert!(refused(&it.folder, &it.command("bench orders.toml --dry-run")).contains("It must be 2"));
}

#[test]
fn a_quota_delays_the_check_the_creation_and_the_deletion_and_equal_topics_are_checked_once() {
    let (changes, checks) = (AtomicUsize::new(0), Arc::new(AtomicUsize::new(0)));
    let counted = checks.clone();
    let every_other = move |request: &Request| {
        let (error, is_throttled) =
            (ErrorCode::ThrottlingQuotaExceeded, || changes.fetch_add(1, Relaxed).is_multiple_of(2));
        match request {
            Request::CreateTopics(request) if is_throttled() => Some(refuse(&request.topics, error, "")),
            Request::CreateTopics(request) if request.validate_only => {
                counted.fetch_add(request.topics.len(), Relaxed);
                None
            }
            Request::DeleteTopics(request) if is_throttled() => {
                let topics = request.topics.iter().map(|topic| DeletedTopic {
                    name: topic.name.clone(),
                    id: topic.id,
                    error,
                    error_message: None,
                });
                Some(DeleteTopicsResponse { topics: topics.collect() }.into())
            }
            _ => None,
        }
    };
    let it = StandIn::start("real-quota", every_other, |_| {});
    write_scenario(
        &it.folder,
        "count = 3\n[matrix]\nlinger = ['usual', 'long']\n[matrix.set.linger.long.producer.shop]\nconfig = { 'linger.ms' = 6 }",
    );
    let (_, artifact) = it.measure("orders.toml --repeat 1 --no-simulation");
    assert_eq!((artifact.variants.len(), checks.load(Relaxed)), (2, 1));
}
