//! The control port, and what `tribunal try` refuses. sim/try/tests/run.sh has trials of real applications.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use tribunal::client::{Kafka, ProducerRecord, block_on};
use tribunal::testing::{Cluster, Value, json};
use tribunal_stage::within;

const LONG: Duration = Duration::from_secs(60);

fn cluster() -> Cluster {
    let cluster =
        Cluster::start(&[("broker.session.timeout.ms", "2000"), ("broker.heartbeat.interval.ms", "200")])
            .expect("a cluster");
    drop(cluster.fault(&json!({ "action": "send", "topic": "orders", "record": "first" })).expect("written"));
    cluster.wait("acked == 1 and isr(orders/0) == 3", LONG).expect("replicated");
    cluster
}

fn state(cluster: &Cluster) -> Value {
    cluster.request("GET", "/v1/state", &Value::Null).expect("the state")
}

#[test]
fn a_leader_that_fails_in_any_way_is_replaced_and_returns_on_its_port() {
    let cluster = cluster();
    let cut = json!({ "action": "partition", "side-a": "leader(orders/0)", "side-b": "rest" });
    let others = ["crash", "pause", "restart"]
        .map(|action| json!({ "action": action, "target": "leader(orders/0)", "for": "60s" }));
    let new_disk = json!({ "action": "replace-disk", "target": "leader(orders/0)", "for": "60s" });
    for keys in others.iter().chain([&cut, &new_disk]) {
        let before = state(&cluster)["partitions"][0].clone();
        let fault = cluster.fault(keys).expect("a fault");
        cluster
            .wait(&format!("epoch(orders/0) > {} and isr(orders/0) < 3", before["epoch"]), LONG)
            .expect("another leader");
        drop(fault);
        let whole = "isr(orders/0) == 3 and isr(orders/1) == 3 and isr(orders/2) == 3 and isr(orders/3) == 3 and acked == 1";
        cluster.wait(whole, LONG).unwrap_or_else(|error| panic!("{keys}: {error}"));
    }
    for address in cluster.bootstrap_servers().split(',') {
        let described =
            block_on(async { Kafka::connect(address).expect("an address").admin().describe_cluster().await });
        let brokers = described.into_result().expect("a response").brokers;
        assert!(
            !brokers.is_empty()
                && brokers
                    .iter()
                    .all(|broker| cluster.bootstrap_servers().contains(&broker.endpoint.to_string()))
        );
    }
}

#[test]
fn a_fault_by_request_affects_its_topic_and_a_dropped_response_has_an_effect() {
    let cluster = cluster();
    drop(cluster.fault(&json!({ "action": "send", "topic": "other", "record": "first" })).expect("written"));
    block_on(async {
        let producer =
            Kafka::connect(cluster.bootstrap_servers()).expect("an address").producer(&[]).expect("valid");
        let send = |topic: &str| producer.send(ProducerRecord::new(topic, "x").partition(0));
        let refuse = json!({ "action": "refuse", "api": "Produce", "topic": "other", "error": "TOPIC_AUTHORIZATION_FAILED" });
        let refusal = cluster.fault(&refuse).expect("a fault");
        assert!(send("orders").await.error().is_none());
        assert!(
            send("other").await.error().expect("refused").to_string().contains("TOPIC_AUTHORIZATION_FAILED")
        );
        assert_eq!(refusal.affected().expect("known"), 1);
        let _dropping =
            cluster.fault(&json!({ "action": "drop-response", "api": "Produce" })).expect("a fault");
        assert!(within(Duration::from_secs(3), send("orders")).await.is_none());
        cluster.wait("acked == 4", LONG).expect("it was written");
    });
}

#[test]
fn a_reset_leaves_nothing_and_a_mistake_is_refused() {
    let cluster = cluster();
    let _crash = cluster.fault(&json!({ "action": "crash", "target": "all-brokers" })).expect("a fault");
    cluster.request("POST", "/v1/reset", &Value::Null).expect("reset");
    let now = state(&cluster);
    assert_eq!((&now["partitions"], &now["brokers"][2]), (&json!([]), &json!({ "id": 3, "state": "up" })));
    for (keys, says) in [
        (json!({ "action": "power-loss", "target": "broker 1" }), "can only be simulated"),
        (json!({ "action": "crash", "target": "leader(orders/0)" }), "does not exist"),
        (json!({ "action": "crash", "target": "consumer app" }), "use `tribunal try`"),
        (json!({ "action": "crash", "target": "broker 1", "fro": "1s" }), "unknown key `fro`"),
        (json!({ "action": "rebalance", "target": "consumer billing" }), "has no member"),
    ] {
        let problem = cluster.fault(&keys).expect_err(says).to_string();
        assert!(problem.contains(says), "{problem}");
    }
}

#[test]
fn records_are_written_and_read_in_pages() {
    let cluster = Cluster::start(&[]).expect("a cluster");
    let post = |path: &str, body: Value| cluster.request("POST", &format!("/v1/topics{path}"), &body);
    let get = |path: &str| cluster.request("GET", &format!("/v1/topics{path}"), &Value::Null);
    post("", json!({ "name": "orders", "partitions": 3, "config": { "retention.ms": -1 } }))
        .expect("created");
    let many = vec![json!({ "value": "text", "partition": 0 }); 10_000];
    post("/orders/records", json!({ "records": many })).expect("written");
    let last = json!({ "key": { "base64": "/wA=" }, "value": null, "headers": [["a", "b"], ["a", null]], "partition": 2 });
    let written = post("/orders/records", json!({ "records": [last] })).expect("written");
    assert_eq!(written, json!({ "records": [{ "partition": 2, "offset": 0 }] }));

    let page = get("/orders/records").expect("a page");
    assert_eq!((&page["records"][9999]["value"], &page["next"]), (&json!("text"), &json!("2-0")));
    let page = get("/orders/records?from=2-0").expect("a page");
    assert!(
        ["key", "value", "headers"].iter().all(|key| page["records"][0][key] == last[key])
            && page["next"].is_null()
    );

    for (refused, says) in [
        (post("", json!({ "name": "orders" })), "TOPIC_ALREADY_EXISTS"),
        (post("", json!({ "name": "other", "partition": 1 })), "unknown key `partition`"),
        (
            post("/orders/records", json!({ "records": [{ "value": 1 }] })),
            "record 0: `value` must be a string",
        ),
        (post("/orders/records", json!({ "records": [{ "partition": 3 }] })), "its last partition is 2"),
        (get("/orders/records?from=x"), "from=PARTITION-OFFSET"),
        (get("/other/records"), "there is no topic other"),
    ] {
        let problem = refused.expect_err(says).to_string();
        assert!(problem.contains(says), "{problem}");
    }
}

#[test]
fn the_port_refuses_web_pages_and_the_server_ends_with_its_input() {
    let temporary = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command
        .args(["serve", "--brokers=1", "--port=0", "--control=0", "--while-stdin", "--log-level=error"])
        .env("TMPDIR", temporary.path());
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("started");
    let line = BufReader::new(server.stdout.take().expect("piped"))
        .lines()
        .nth(1)
        .expect("two lines")
        .expect("text");
    let status = |headers: &str| {
        let (mut stream, mut response) = (
            TcpStream::connect(line.trim_start_matches("control: http://")).expect("connected"),
            String::new(),
        );
        write!(stream, "GET /v1/state HTTP/1.1\r\n{headers}\r\n\r\n").expect("sent");
        stream.read_to_string(&mut response).expect("a response");
        response[9..12].to_owned()
    };
    let headers = [
        "Host: localhost:1",
        "Host: shop.example",
        "Host: 127.0.0.1\r\nOrigin: null",
        "Host: 127.0.0.1\r\nSec-Fetch-Site: cross-site",
    ];
    assert_eq!(headers.map(status), ["200", "403", "403", "403"]);
    let folders = || temporary.path().read_dir().expect("a folder").count();
    assert_eq!(folders(), 1);
    assert!(server.wait().expect("it ends, because waiting closes its input").success());
    assert_eq!(folders(), 0);
}

#[test]
fn a_trial_without_an_application_or_an_input_says_what_to_add() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("orders"), "one\n").expect("written");
    for (arguments, says) in [
        ("--input orders=orders", "put its command after `--`"),
        ("-- true", "add --input TOPIC=FILE"),
        ("--input orders -- true", "write --input TOPIC=FILE"),
        ("--input orders=orders --port 0 -- ./missing", "cannot start `./missing`"),
    ] {
        let done = Command::new(env!("CARGO_BIN_EXE_tribunal"))
            .arg("try")
            .args(arguments.split(' '))
            .current_dir(folder.path())
            .output()
            .expect("it runs");
        let said = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.code() == Some(2) && said.contains(says), "{said}");
    }
}
