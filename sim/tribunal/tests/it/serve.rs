//! `tribunal serve` as a user meets it: real sockets, real files, exit codes.

use std::fs;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tribunal_engine::client::{Admin, ClusterConfig, Consumer, Outcome, Position, Producer, ProducerRecord};
use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties};
use tribunal_engine::driver::real::{FileDisk, LocalSpawner, RealPlatform, TcpNetwork};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{Endpoint, PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::{NewTopic, RecordsToDelete};
use tribunal_engine::offset::Offset;
use tribunal_engine::rng::Rng;

/// Longest any wait of a test may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// An empty folder for the files of one test.
fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("serve").join(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn serve(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.arg("serve").args(arguments).stdin(Stdio::null());
    command
}

/// A served cluster; killed if the test fails before it stops it.
pub(crate) struct Served {
    child: Child,
    pub(crate) bootstrap: Vec<Endpoint>,
}

impl Served {
    /// Starts a cluster and waits for its ready line.
    pub(crate) fn start(arguments: &[&str]) -> Served {
        Served::started(serve(arguments))
    }

    /// The same, with only so many files open at a time: `limit` is what `ulimit` is told.
    fn start_with_files(limit: &str, arguments: &[&str]) -> Served {
        let mut command = Command::new("sh");
        let limited = format!("ulimit {limit} && exec \"$0\" serve \"$@\"");
        command.args(["-c", &limited, env!("CARGO_BIN_EXE_tribunal")]).args(arguments);
        Served::started(command)
    }

    fn started(mut command: Command) -> Served {
        let mut child = command
            .args(["--log-level", "warn"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary runs");
        let mut line = String::new();
        let stdout = child.stdout.as_mut().expect("a pipe");
        BufReader::new(stdout).read_line(&mut line).expect("a line");
        let Some(list) = line.trim_end().strip_prefix("ready: bootstrap.servers=") else {
            let mut said = String::new();
            let stderr = child.stderr.as_mut().expect("a pipe");
            stderr.read_to_string(&mut said).expect("text");
            panic!("no ready line but {line:?}: {said}");
        };
        let endpoint = |text: &str| {
            let (host, port) = text.rsplit_once(':').expect("host:port");
            Endpoint::new(host, port.parse().expect("a port"))
        };
        let bootstrap = list.split(',').map(endpoint).collect();
        Served { child, bootstrap }
    }

    /// Stops it as a user would; its exit code and what it said on stderr.
    pub(crate) fn stop(mut self) -> (Option<i32>, String) {
        interrupt(&self.child);
        let mut said = String::new();
        self.child.stderr.take().expect("a pipe").read_to_string(&mut said).expect("text");
        (self.child.wait().expect("it ends").code(), said)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // It has ended already unless a test failed.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// SIGTERM, by the command every system has: there is no safe call for it in std.
fn interrupt(child: &Child) {
    let status = Command::new("kill").args(["-TERM", &child.id().to_string()]).status();
    assert!(status.expect("kill runs").success(), "the signal is sent");
}

/// Exit code and stderr of a cluster that does not start.
fn refused(arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = serve(arguments);
    command.args(["--log-level", "error"]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut served = Served { child: command.spawn().expect("the binary runs"), bootstrap: Vec::new() };
    let (mut line, mut said) = (String::new(), String::new());
    BufReader::new(served.child.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    assert_eq!(line, "", "nothing is ready");
    served.child.stderr.take().expect("a pipe").read_to_string(&mut said).expect("text");
    (served.child.wait().expect("it ends").code(), said)
}

/// Runs a client on real sockets.
fn client<T>(work: impl AsyncFnOnce(RealPlatform) -> T) -> T {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build().expect("a runtime");
    let tasks = tokio::task::LocalSet::new();
    let disk = FileDisk::new(Path::new("."), |_| ());
    runtime.block_on(tasks.run_until(async {
        work(RealPlatform::new(TcpNetwork::default(), disk, LocalSpawner::default())).await
    }))
}

async fn create(platform: &RealPlatform, bootstrap: &[Endpoint], topic: &str) {
    create_with(platform, bootstrap, topic, 3, 1).await;
}

async fn create_one(platform: &RealPlatform, bootstrap: &[Endpoint], topic: &str) {
    create_with(platform, bootstrap, topic, 1, 1).await;
}

async fn create_with(
    platform: &RealPlatform,
    bootstrap: &[Endpoint],
    topic: &str,
    replicas: i16,
    min_insync: u8,
) {
    let config = ClusterConfig::default();
    let admin = Admin::start(platform.clone(), bootstrap.to_vec(), "test", config, Rng::from_seed(1));
    let new = NewTopic {
        name: topic.to_owned(),
        partitions: 1,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs: [("min.insync.replicas".to_owned(), Some(min_insync.to_string()))].into(),
    };
    let created = admin.create_topics(vec![new]).await;
    assert!(matches!(created[topic], Outcome::Ok(_)), "{created:?}");
}

async fn produce(platform: &RealPlatform, bootstrap: &[Endpoint], topic: &str, values: &[String]) {
    let config = ProducerConfig::from_properties(&Properties::new()).expect("defaults");
    let producer = Producer::start(platform.clone(), bootstrap.to_vec(), "test", config, Rng::from_seed(2));
    for value in values {
        let value = Some(Bytes::from(value.clone()));
        let topic = TopicName::new(topic);
        let record =
            ProducerRecord { topic, partition: Some(PartitionIndex(0)), key: None, value, timestamp: None };
        let sent = producer.send(record).await;
        assert!(matches!(sent, Outcome::Ok(_)), "{sent:?}");
    }
}

async fn consume(platform: &RealPlatform, bootstrap: &[Endpoint], topic: &str, count: usize) -> Vec<String> {
    let given: Properties = [("auto.offset.reset".to_owned(), "earliest".to_owned())].into();
    let config = ConsumerConfig::from_properties(&given).expect("settings");
    let consumer = Consumer::start(platform.clone(), bootstrap.to_vec(), "test", config, Rng::from_seed(3));
    consumer.assign(vec![TopicPartition::new(topic, 0)]);
    let mut values = Vec::new();
    while values.len() < count {
        let records = consumer.poll(PATIENCE).await;
        assert!(!records.is_empty(), "only {} of {count} records can be read", values.len());
        for record in records {
            let value = record.value.expect("every record has a value").to_vec();
            values.push(String::from_utf8(value).expect("text"));
        }
    }
    values
}

fn values(prefix: &str) -> Vec<String> {
    (0..20).map(|number| format!("{prefix}-{number}")).collect()
}

#[test]
fn a_restart_keeps_every_record() {
    let data = folder("restart").join("data");
    let arguments = ["--port", "0", "--data", data.to_str().expect("UTF-8")];
    let first = Served::start(&arguments);
    client(async |platform| {
        create(&platform, &first.bootstrap, "orders").await;
        produce(&platform, &first.bootstrap, "orders", &values("first")).await;
    });
    assert_eq!(first.stop(), (Some(0), String::new()));
    for broker in ["broker-1", "broker-2", "broker-3"] {
        assert!(data.join(broker).join(".kafka_cleanshutdown").exists(), "{broker} is marked as closed");
        assert!(data.join(broker).join("orders-0/00000000000000000000.log").exists(), "{broker} has the log");
    }
    let second = Served::start(&arguments);
    let read = client(async |platform| {
        produce(&platform, &second.bootstrap, "orders", &values("second")).await;
        consume(&platform, &second.bootstrap, "orders", 40).await
    });
    assert_eq!(read, [values("first"), values("second")].concat());
    assert_eq!(second.stop().0, Some(0));
}

#[test]
fn without_data_nothing_is_left_behind() {
    let temporary = folder("temporary");
    let mut command = serve(&["--port", "0", "--brokers", "1", "--log-level", "warn"]);
    let mut child =
        command.env("TMPDIR", &temporary).stdout(Stdio::piped()).spawn().expect("the binary runs");
    let mut line = String::new();
    BufReader::new(child.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    let entries = || fs::read_dir(&temporary).expect("a folder").count();
    assert!(line.starts_with("ready: "), "{line}");
    assert_eq!(entries(), 1, "data is under the folder for temporary files");
    interrupt(&child);
    assert!(child.wait().expect("it ends").success());
    assert_eq!(entries(), 0);
}

#[test]
fn a_taken_port_is_named_and_nothing_is_left() {
    let taken = TcpListener::bind(("127.0.0.1", 0)).expect("a free port");
    let port = taken.local_addr().expect("an address").port();
    let data = folder("taken").join("data");
    let (code, said) = refused(&["--port", &port.to_string(), "--data", data.to_str().expect("UTF-8")]);
    assert_eq!(code, Some(2));
    let expected = format!("tribunal: cannot listen on 127.0.0.1:{port}: ");
    assert!(said.starts_with(&expected) && said.contains("choose another --port"), "{said}");
    assert!(!data.exists(), "nothing was made");
}

#[test]
fn a_node_whose_port_is_taken_leaves_no_directory() {
    let taken = TcpListener::bind(("127.0.0.1", 0)).expect("a free port");
    let port = taken.local_addr().expect("an address").port();
    let folder = folder("taken-node");
    let file = folder.join("server.properties");
    let text = format!(
        "process.roles=broker\nnode.id=5\nlisteners=PLAINTEXT://127.0.0.1:{port}\n\
         controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@127.0.0.1:1\nlog.dirs={}\n",
        folder.join("data").display()
    );
    fs::write(&file, text).expect("written");
    let (code, said) = refused(&["--node", "5", "--config", file.to_str().expect("UTF-8")]);
    assert_eq!(code, Some(2));
    assert!(said.starts_with(&format!("tribunal: cannot listen on 127.0.0.1:{port}: ")), "{said}");
    assert!(said.contains("`listeners` in the file"), "{said}");
    assert!(!folder.join("data").exists(), "nothing was made");
}

#[test]
fn two_signals_within_moments_are_one_wish_to_stop() {
    let data = folder("signals").join("data");
    let served = Served::start(&["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")]);
    interrupt(&served.child);
    assert_eq!(served.stop(), (Some(0), String::new()));
    assert!(data.join("broker-1/.kafka_cleanshutdown").exists(), "it is marked as closed");
}

#[test]
fn a_log_that_is_deleted_after_a_clean_stop_comes_back_from_the_others() {
    let data = folder("deleted-log").join("data");
    let arguments = ["--port", "0", "--brokers", "3", "--data", data.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        create_with(&platform, &served.bootstrap, "orders", 3, 2).await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    served.stop();
    // One of them led, one stopped last.
    for victim in 1..=3 {
        let log = data.join(format!("broker-{victim}/orders-0"));
        fs::remove_dir_all(&log).expect("the log of a replica");
        let served = Served::start(&arguments);
        let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", 20).await);
        assert_eq!(read, values("one"), "without the log of broker {victim}");
        let in_log = || fs::metadata(log.join("00000000000000000000.log")).map_or(0, |file| file.len());
        client(async |platform| {
            for _ in (0..3_000).take_while(|_| in_log() == 0) {
                platform.clock().sleep(Duration::from_millis(10)).await;
            }
        });
        let (code, said) = served.stop();
        assert_eq!(code, Some(0), "{said}");
        assert!(
            said.contains("the log of orders/0 reached offset 20 before the restart and is now empty"),
            "{said}"
        );
    }
}

/// Who leads without its first files would make the others delete theirs, and readers would never get past a hole.
#[test]
fn segments_that_are_missing_come_back_from_the_others() {
    let data = folder("missing-segments").join("data");
    let arguments = [
        &["--port", "0", "--data", data.to_str().expect("UTF-8")][..],
        &["--config", "log.segment.bytes=1048576", "--config", "log.retention.check.interval.ms=200"],
    ]
    .concat();
    let written: Vec<String> = (0..14).map(|number| format!("{number}-{}", "x".repeat(300_000))).collect();
    let served = Served::start(&arguments);
    client(async |platform| {
        create(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &written).await;
    });
    served.stop();
    let segments = |broker: &str| {
        let files = fs::read_dir(data.join(broker).join("orders-0")).expect("the log of a replica");
        let files = files.map(|file| file.expect("a file").path());
        let mut files: Vec<PathBuf> =
            files.filter(|file| file.extension().is_some_and(|it| it == "log")).collect();
        files.sort();
        files
    };
    let size = |broker: &str| -> u64 {
        segments(broker).iter().map(|file| fs::metadata(file).map_or(0, |file| file.len())).sum()
    };
    let whole = size("broker-1");
    for (broker, place) in [("broker-1", 0), ("broker-2", 1), ("broker-3", 0), ("broker-1", 1)] {
        fs::remove_file(&segments(broker)[place]).expect("removed");
        let served = Served::start(&arguments);
        let read = client(async |platform| {
            let read = consume(&platform, &served.bootstrap, "orders", written.len()).await;
            for _ in (0..3_000).take_while(|_| size(broker) < whole) {
                platform.clock().sleep(Duration::from_millis(10)).await;
            }
            read
        });
        assert!(read == written, "without segment {place} of {broker}");
        served.stop();
        assert_eq!(["broker-1", "broker-2", "broker-3"].map(size), [whole; 3], "{broker} {place}");
    }
}

/// What was committed is noted from time to time, and outlives a process that was killed.
#[test]
fn a_log_that_is_deleted_after_a_kill_is_missed_too() {
    let data = folder("deleted-after-kill").join("data");
    let arguments = [
        &["--port", "0", "--data", data.to_str().expect("UTF-8")][..],
        &["--config", "replica.high.watermark.checkpoint.interval.ms=100"],
        &["--config", "broker.session.timeout.ms=2000", "--config", "broker.heartbeat.interval.ms=500"],
    ]
    .concat();
    let served = Served::start(&arguments);
    let noted = || fs::read_to_string(data.join("broker-2/high-watermark-checkpoint")).unwrap_or_default();
    client(async |platform| {
        create_with(&platform, &served.bootstrap, "orders", 3, 2).await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
        for _ in (0..3_000).take_while(|_| !noted().contains("orders 0 20 ")) {
            platform.clock().sleep(Duration::from_millis(10)).await;
        }
    });
    drop(served);
    fs::remove_dir_all(data.join("broker-2/orders-0")).expect("the log of a replica");
    let served = Served::start(&arguments);
    let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", 20).await);
    assert_eq!(read, values("one"));
    let (_, said) = served.stop();
    assert!(
        said.contains("the log of orders/0 reached offset 20 before the restart and is now empty"),
        "{said}"
    );
}

/// The metadata still has the killed broker as one that serves. Who waits for the ready line must not have to try again.
#[test]
fn after_a_kill_records_can_be_read_as_soon_as_the_cluster_is_ready() {
    let data = folder("ready-after-kill").join("data");
    let arguments = [
        &["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")][..],
        &["--config", "broker.session.timeout.ms=2000", "--config", "broker.heartbeat.interval.ms=500"],
    ]
    .concat();
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    drop(served);
    let served = Served::start(&arguments);
    let mut stream = connect(&served.bootstrap[0]);
    stream.write_all(&request(1, 4, 1, &fetch_of_orders(0))).expect("sent");
    let fetched = answer(&mut stream);
    assert!(String::from_utf8_lossy(&fetched).contains("one-19"), "the first fetch has every record");
}

#[test]
fn a_cluster_that_may_open_too_few_files_says_so() {
    let limited = "ulimit -n 40 && exec \"$0\" serve --port 0";
    let mut command = Command::new("sh");
    let output = command.args(["-c", limited, env!("CARGO_BIN_EXE_tribunal")]).output().expect("it runs");
    let said = String::from_utf8(output.stderr).expect("UTF-8");
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(said.contains("only 40 files may be open") && said.lines().count() == 1, "{said}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_log_waits_for_a_file_descriptor_and_stays_online() {
    let mut served = Served::start_with_files("-n 60", &["--port", "0", "--brokers", "1", "--judge"]);
    let to = &served.bootstrap[0];
    let mut known = connect(to);
    // Metadata 4 of a topic that is to be created: its first file cannot be opened.
    let topic = [&1i32.to_be_bytes()[..], &6i16.to_be_bytes(), b"orders", &[1]].concat();
    known.write_all(&request(3, 4, 1, &[&0i32.to_be_bytes()[..], &[0]].concat())).expect("sent");
    answer(&mut known);
    let idle: Vec<TcpStream> = (0..100).map(|_| connect(to)).collect();
    let open_files = format!("/proc/{}/fd", served.child.id());
    let has_free = || fs::read_dir(&open_files).expect("its open files").count() < 60;
    client(async |platform| {
        for _ in (0..1_000).take_while(|_| has_free()) {
            platform.clock().sleep(Duration::from_millis(10)).await;
        }
    });
    known.write_all(&request(3, 4, 2, &topic)).expect("sent");
    answer(&mut known);
    let mut lines =
        BufReader::new(served.child.stderr.as_mut().expect("a pipe")).lines().map_while(Result::ok);
    let shortage =
        lines.find(|line| line.contains(" yet: Too many open files")).expect("there is a shortage");
    drop(idle);
    let read = client(async |platform| {
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
        consume(&platform, &served.bootstrap, "orders", 20).await
    });
    assert_eq!(read, values("one"));
    let (code, said) = served.stop();
    assert_eq!(code, Some(0), "{said}");
    assert!(shortage.contains("`ulimit -n`"), "it says what helps: {shortage}");
}

/// A new connection on which a request was answered.
fn answered(to: &Endpoint) -> TcpStream {
    let mut stream = connect(to);
    stream.write_all(&request(18, 0, 1, &[])).expect("sent");
    answer(&mut stream);
    stream
}

/// Whether a connection stays open and gets no byte for so long.
fn stays_silent(stream: &TcpStream, duration: Duration) -> bool {
    stream.set_read_timeout(Some(duration)).expect("set");
    let peeked = stream.peek(&mut [0]);
    stream.set_read_timeout(Some(PATIENCE)).expect("set");
    peeked.is_err_and(|error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut))
}

#[test]
#[cfg(target_os = "linux")]
fn a_low_soft_limit_of_open_files_is_raised() {
    let served = Served::start_with_files("-S -n 60", &["--port", "0", "--brokers", "1"]);
    let open: Vec<TcpStream> = (0..100).map(|_| answered(&served.bootstrap[0])).collect();
    drop(open);
    assert_eq!(served.stop(), (Some(0), String::new()));
}

#[test]
fn a_connection_beyond_max_connections_waits_until_another_is_closed() {
    let served = Served::start(&["--port", "0", "--brokers", "1", "--config", "max.connections=10"]);
    let to = &served.bootstrap[0];
    let mut open: Vec<TcpStream> = (0..10).map(|_| answered(to)).collect();
    let mut waiting = connect(to);
    waiting.write_all(&request(18, 0, 1, &[])).expect("sent");
    assert!(stays_silent(&waiting, Duration::from_millis(500)), "the eleventh connection is not served yet");
    open.pop();
    assert!(!answer(&mut waiting).is_empty());
}

#[test]
fn an_idle_connection_is_closed_and_an_older_one_that_is_in_use_is_not() {
    let served =
        Served::start(&["--port", "0", "--brokers", "1", "--config", "connections.max.idle.ms=2000"]);
    let to = &served.bootstrap[0];
    let (mut in_use, mut idle) = (answered(to), answered(to));
    let has_ended = (0..200).any(|_| {
        let has_ended = !stays_silent(&idle, Duration::from_millis(100));
        in_use.write_all(&request(18, 0, 1, &[])).expect("sent");
        answer(&mut in_use);
        has_ended
    });
    assert!(has_ended, "the idle connection is closed within 20 s");
    assert_eq!(idle.read(&mut [0]).expect("an orderly end"), 0);
}

#[test]
fn a_directory_in_use_is_refused() {
    let data = folder("locked").join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    let first = Served::start(&arguments);
    let (code, said) = refused(&arguments);
    assert_eq!(code, Some(2));
    assert!(said.contains("broker-1 is in use by another process"), "{said}");
    assert_eq!(first.stop().0, Some(0));
}

#[test]
fn a_directory_of_another_node_is_refused_and_stays_as_it_is() {
    let data = folder("other-node").join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    assert_eq!(Served::start(&arguments).stop().0, Some(0));
    let meta = data.join("broker-1/meta.properties");
    let text = fs::read_to_string(&meta).expect("readable").replace("node.id=1", "node.id=7");
    fs::write(&meta, &text).expect("written");
    let (code, said) = refused(&arguments);
    assert_eq!(code, Some(2));
    assert!(said.contains("belongs to node 7, not to node 1"), "{said}");
    assert_eq!(fs::read_to_string(&meta).expect("readable"), text);
}

#[test]
fn a_directory_of_apache_kafka_is_refused_as_such_and_stays_as_it_is() {
    for (name, meta, also) in [
        ("kafka-4", "node.id=1\ndirectory.id=o6z2BQsa06vUZwLB_w5vNw\nversion=1\n", None),
        ("kafka-3", "node.id=1\nversion=1\n", Some("bootstrap.checkpoint")),
        ("kafka-zookeeper", "broker.id=1\nversion=0\n", Some("replication-offset-checkpoint")),
    ] {
        let (file, data) = (folder(name).join("server.properties"), folder(&format!("{name}-data")));
        let meta = format!("cluster.id=4L6g3nShT-eMCtK--X86sw\n{meta}");
        fs::write(data.join("meta.properties"), &meta).expect("written");
        also.into_iter().for_each(|name| fs::write(data.join(name), "").expect("written"));
        let settings = format!(
            "process.roles=broker\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.voters=2@127.0.0.1:1\nlog.dirs={}\n",
            data.display()
        );
        fs::write(&file, settings).expect("written");
        let (code, said) = refused(&["--node", "1", "--config", file.to_str().expect("UTF-8")]);
        assert_eq!(code, Some(2));
        assert!(
            said.contains("it is a data directory of Apache Kafka") && !said.contains("corrupt"),
            "{said}"
        );
        assert_eq!(fs::read_to_string(data.join("meta.properties")).expect("readable"), meta);
        assert_eq!(fs::read_dir(&data).expect("readable").count(), 1 + also.iter().count());
    }
}

#[test]
fn every_bad_setting_is_named_at_once_with_its_place() {
    let file = folder("settings").join("server.properties");
    fs::write(&file, "# cluster\nnum.partition=4\nmin.insync.replicas=none\nauthorizer.class.name=A\n")
        .expect("written");
    let name = file.to_str().expect("UTF-8");
    let (code, said) = refused(&["--config", name, "--config", "fetch.max.bytes=1", "--config", "node.id=1"]);
    assert_eq!(code, Some(2));
    for expected in [
        &format!("{name}:2: unknown broker setting `num.partition`\n  help: did you mean `num.partitions`?"),
        &format!("{name}:3: `min.insync.replicas` = `none`: expected a whole number"),
        &format!("{name}:4: `authorizer.class.name` cannot be used here\n  help: add --secure"),
        "--config node.id=1: `node.id` cannot be used here\n  help: this is a per-node setting",
        "--config fetch.max.bytes=1: `fetch.max.bytes` = `1`: expected a number from 1024",
    ] {
        assert!(said.contains(expected), "{expected}\nis not in\n{said}");
    }
}

#[test]
fn a_cluster_that_would_delete_its_data_refuses_log_dirs() {
    let folder = folder("log-dirs");
    let (file, data, named) = (folder.join("server.properties"), folder.join("data"), folder.join("named"));
    let given = ["--port", "0", "--brokers", "1", "--config", file.to_str().expect("UTF-8")];
    for name in ["log.dirs", "log.dir"] {
        fs::write(&file, format!("{name}={}\n", named.display())).expect("written");
        for more in [&[][..], &["--control", "0"]] {
            let (code, said) = refused(&[&given, more].concat());
            assert!(
                code == Some(2) && said.contains(&format!(":1: `{name}`")) && said.contains("--data DIR"),
                "{said}"
            );
        }
        for more in [["--config", "log.dirs="], ["--data", data.to_str().expect("UTF-8")]] {
            assert_eq!(Served::start(&[&given[..], &more].concat()).stop().0, Some(0));
        }
    }
    assert!(data.exists() && !named.exists());
}

#[test]
fn a_name_in_the_log_has_no_control_character() {
    let file = folder("controls").join("a\u{1b}[31m\n\u{9b}\r.properties");
    fs::write(&file, "not a setting\n").expect("written");
    let served = Served::start(&["--port", "0", "--brokers", "1", "--config", file.to_str().expect("UTF-8")]);
    let (_, said) = served.stop();
    assert!(said.contains(r"a\u{1b}[31m\n\u{9b}\r.properties:1") && said.lines().count() == 1, "{said:?}");
}

#[test]
fn a_file_is_read_however_it_was_saved_and_whatever_else_it_has() {
    let folder = folder("saved");
    let latin1: &[u8] = b"# f\xfcr jede Bestellung\nmin.insync.replicas=2\n";
    let utf16: Vec<u8> =
        "\u{feff}min.insync.replicas=2\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (index, content) in [
        latin1,
        "\u{feff}# saved with a byte-order mark\nmin.insync.replicas=\\u0032\n".as_bytes(),
        &utf16,
        b"log.cleanup.policy=compact, delete\nunclean.leader.election.enable=False\n",
        b"broker.id=2\nzookeeper.connect=zk:2181\nlisteners=PLAINTEXT://:9092\nlog.retention.hours=48\nplugin.x=y\n",
    ]
    .into_iter()
    .enumerate()
    {
        let file = folder.join(format!("{index}.properties"));
        fs::write(&file, content).expect("written");
        let served = Served::start(&["--port", "0", "--brokers", "1", "--config", file.to_str().expect("UTF-8")]);
        let (code, said) = served.stop();
        let warnings = usize::from(content == utf16);
        assert_eq!((code, said.lines().count()), (Some(0), warnings), "{index}: {said}");
        assert_eq!(said.matches("Kafka ignores every setting of a UTF-16 file").count(), warnings);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_served_cluster_takes_no_huge_pages() {
    let (file, _) = lone_node(&folder("small-pages"));
    let served = Served::start(&["--node", "1", "--config", file.to_str().expect("UTF-8")]);
    let status = fs::read_to_string(format!("/proc/{}/status", served.child.id())).expect("it runs");
    assert!(status.contains("THP_enabled:\t0"), "{status}");
    served.stop();
}

#[test]
fn listeners_between_semicolons_are_named_as_such() {
    let file = folder("semicolon").join("server.properties");
    let text = "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.voters=1@127.0.0.1:9093\nlog.dirs=/data\n\
                listeners=PLAINTEXT://127.0.0.1:9092;CONTROLLER://127.0.0.1:9093\n";
    fs::write(&file, text).expect("written");
    let (code, said) = refused(&["--node", "1", "--config", file.to_str().expect("UTF-8")]);
    assert_eq!(code, Some(2));
    assert!(said.contains(":5: listeners are separated by `;`"), "{said}");
}

#[test]
fn a_second_listener_whose_port_is_taken_stops_the_node() {
    let taken = TcpListener::bind(("127.0.0.1", 0)).expect("a free port");
    let address = taken.local_addr().expect("an address");
    let (file, data) = lone_node(&folder("second-listener"));
    let text = fs::read_to_string(&file).expect("readable");
    let text = text.replace(",CONTROLLER://", &format!(",X://{address},CONTROLLER://"))
        + "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,X:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
    fs::write(&file, text).expect("written");
    let (code, said) = refused(&["--node", "1", "--config", file.to_str().expect("UTF-8")]);
    assert!(code == Some(2) && said.contains(&format!("cannot listen on {address}")), "{said}");
    assert!(!data.exists(), "nothing was made");
}

/// Writes the file of node 1, which is the whole cluster. Gives that file and its data directory.
fn lone_node(folder: &Path) -> (PathBuf, PathBuf) {
    let (broker, controller) = (free_port(), free_port());
    let (file, data) = (folder.join("1.properties"), folder.join("data"));
    let text = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\nlog.dirs={}\n",
        data.display()
    );
    fs::write(&file, text).expect("written");
    (file, data)
}

/// A port that no other test gets, and that lies below those which the system gives to connections and to `--port 0`.
pub(crate) fn free_port() -> u16 {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    // Two runs of the tests at the same time begin in different places.
    let first = 20_000 + u16::try_from(std::process::id() % 100).expect("below 100") * 100;
    let mut ports = std::iter::repeat_with(|| first + TAKEN.fetch_add(1, Ordering::Relaxed));
    ports.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok()).expect("a free port")
}

#[test]
fn what_was_committed_can_be_read_before_enough_replicas_are_back() {
    let folder = folder("committed");
    let (controller, port) = (free_port(), free_port());
    let other = free_port();
    let start = |node: u8, roles: &str, listeners: &str| {
        let file = folder.join(format!("{node}.properties"));
        let text = format!(
            "process.roles={roles}\nnode.id={node}\nlisteners={listeners}\ncontroller.listener.names=CONTROLLER\n\
             controller.quorum.voters=1@127.0.0.1:{controller}\nlog.dirs={}\n",
            folder.join(format!("data-{node}")).display()
        );
        fs::write(&file, text).expect("written");
        Served::start(&["--node", &node.to_string(), "--config", file.to_str().expect("UTF-8")])
    };
    let both = format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}");
    let first = start(1, "broker,controller", &both);
    let second = start(2, "broker", &format!("PLAINTEXT://127.0.0.1:{other}"));
    client(async |platform| {
        create_with(&platform, &first.bootstrap, "orders", 2, 2).await;
        produce(&platform, &first.bootstrap, "orders", &values("one")).await;
    });
    assert_eq!((second.stop().0, first.stop().0), (Some(0), Some(0)));
    let first = start(1, "broker,controller", &both);
    // A follower hears a moment later that the last record is committed, and the leader was stopped before.
    let read = client(async |platform| consume(&platform, &first.bootstrap, "orders", 19).await);
    assert_eq!(read, values("one")[..read.len()]);
    assert_eq!(first.stop().0, Some(0));
}

#[test]
fn a_folder_that_only_has_the_name_of_a_log_keeps_its_files() {
    let data = folder("photos").join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    Served::start(&arguments).stop();
    let broker = data.join("broker-1");
    let photos = broker.join("photos-2024");
    fs::create_dir(&photos).expect("a folder");
    fs::write(photos.join("holiday.jpg"), "sea").expect("written");
    fs::write(photos.join("00000000000000000000.log"), "the log of a journey").expect("written");
    // The topic `letters` could be created, and deleted with all that is in its folder.
    fs::create_dir(broker.join("letters-0")).expect("a folder");
    fs::write(broker.join("letters-0/one.txt"), "dear").expect("written");
    let (code, said) = Served::start(&arguments).stop();
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("a directory is named like partition photos/2024 but contains no log"), "{said}");
    assert!(!broker.join("letters-0").exists(), "it is set aside, too");
    let entries = fs::read_dir(&broker).expect("a folder").map(|entry| entry.expect("an entry").path());
    let kept: Vec<_> = entries.filter(|path| path.to_string_lossy().contains("photos-2024")).collect();
    let [kept] = &kept[..] else { panic!("one folder: {kept:?}") };
    assert_eq!(fs::read_to_string(kept.join("holiday.jpg")).expect("it is there"), "sea");
    let log = fs::read_to_string(kept.join("00000000000000000000.log"));
    assert_eq!(log.expect("it is there"), "the log of a journey");
}

#[test]
fn a_log_that_was_set_aside_comes_back_when_the_cluster_knows_it_again() {
    let folder = folder("set-aside");
    let (file, data) = lone_node(&folder);
    let arguments = ["--node", "1", "--config", file.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    served.stop();
    let (metadata, kept) = (data.join("__cluster_metadata-0"), folder.join("kept"));
    fs::rename(&metadata, &kept).expect("moved away");
    line_with(&arguments, "the cluster has lost metadata");
    assert!(data.join("orders-0").exists(), "nothing is done before somebody decides");
    let decide = || fs::remove_file(data.join("committed-metadata")).expect("removed");
    decide();
    // Twice: what is set aside is tried again, and set aside again.
    for _ in 0..2 {
        let (_, said) = Served::start(&arguments).stop();
        assert!(said.contains("the cluster metadata has no replica of orders/0 on this broker"), "{said}");
        assert!(!data.join("orders-0").exists());
    }
    fs::remove_dir_all(&metadata).expect("removed");
    fs::rename(&kept, &metadata).expect("moved back");
    decide();
    let served = Served::start(&arguments);
    let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", 20).await);
    assert_eq!(read, values("one"));
    assert_eq!(served.stop(), (Some(0), String::new()));
}

#[test]
fn a_cluster_that_goes_on_with_older_metadata_keeps_the_records_of_later_epochs() {
    let folder = folder("older-metadata");
    let data = folder.join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    let write = |word: &str| {
        let served = Served::start(&arguments);
        client(async |platform| {
            if word == "one" {
                create_one(&platform, &served.bootstrap, "orders").await;
            }
            produce(&platform, &served.bootstrap, "orders", &values(word)).await;
        });
        served.stop();
    };
    let broker = data.join("broker-1");
    let (metadata, old) = (broker.join("__cluster_metadata-0"), folder.join("old"));
    write("one");
    fs::create_dir(&old).expect("a folder");
    for entry in fs::read_dir(&metadata).expect("a folder").flatten() {
        fs::copy(entry.path(), old.join(entry.file_name())).expect("copied");
    }
    // Each start takes a leader epoch and a block of producer ids.
    write("two");
    write("three");
    fs::remove_dir_all(&metadata).expect("removed");
    fs::rename(&old, &metadata).expect("moved back");
    for note in ["committed-metadata", "__cluster_metadata-0/committed-metadata", ".kafka_cleanshutdown"] {
        fs::remove_file(broker.join(note)).expect("removed");
    }
    write("four");
    let served = Served::start(&arguments);
    let all = ["one", "two", "three", "four"].map(values).concat();
    let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", all.len()).await);
    assert_eq!(read, all);
}

#[test]
fn a_cluster_whose_metadata_is_gone_does_not_begin_anew_over_its_topics() {
    let data = folder("no-metadata").join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    served.stop();
    let metadata = data.join("broker-1/__cluster_metadata-0");
    fs::rename(&metadata, data.join("kept")).expect("moved away");
    let (code, said) = refused(&arguments);
    assert_eq!(code, Some(2));
    assert!(said.contains("the controllers' metadata is gone"), "{said}");
    fs::rename(data.join("kept"), &metadata).expect("moved back");
    assert_eq!(Served::start(&arguments).stop(), (Some(0), String::new()));
}

#[test]
fn controllers_that_lost_the_disks_of_a_majority_say_so() {
    let data = folder("majority").join("data");
    let arguments = ["--port", "0", "--data", data.to_str().expect("UTF-8")];
    Served::start(&arguments).stop();
    for lost in ["broker-1", "broker-2"] {
        fs::remove_dir_all(data.join(lost)).expect("removed");
    }
    let said = lost_majority(&arguments);
    assert!(said.contains("controller-3: the disks of controllers were lost: 1, 2."), "{said}");
}

/// Writes records, stops in order, and starts again without what each broker loses in turn: every record is read.
fn whole_copies_replace(name: &str, lose: impl Fn(&Path)) {
    let data = folder(name).join("data");
    let arguments = ["--port", "0", "--data", data.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        create(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    served.stop();
    let brokers = ["broker-1", "broker-2", "broker-3"];
    let log = |broker: &str| fs::read(data.join(broker).join("orders-0/00000000000000000000.log")).ok();
    let whole = brokers.map(log).into_iter().flatten().max_by_key(Vec::len);
    for broker in brokers {
        lose(&data.join(broker));
        let served = Served::start(&arguments);
        let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", 20).await);
        assert_eq!(read, values("one"), "without what {broker} had");
        // Otherwise the last turn could take the only copy.
        client(async |platform| {
            let deadline = platform.clock().now().mono.after(PATIENCE);
            while log(broker) != whole {
                assert!(platform.clock().now().mono < deadline, "{broker} does not copy the log");
                platform.clock().sleep(Duration::from_millis(10)).await;
            }
        });
        served.stop();
    }
}

/// After an orderly stop one broker alone is in sync. Without its folder the partition does not wait for an operator: the mark
/// of the stop says how far the log went, and the other copies go as far.
#[test]
fn a_log_that_was_deleted_after_an_orderly_stop_is_replaced_by_a_whole_copy() {
    whole_copies_replace("whole-copy", |broker| {
        fs::remove_dir_all(broker.join("orders-0")).expect("removed");
    });
}

/// The same when the disk is gone, with the mark of the stop: the brokers that are left have been told how far it went.
#[test]
fn a_disk_that_is_lost_after_an_orderly_stop_is_replaced_by_a_whole_copy() {
    whole_copies_replace("whole-disk", |broker| {
        for entry in fs::read_dir(broker).expect("a data directory") {
            let path = entry.expect("an entry").path();
            // The controller keeps its vote: this is about the broker.
            if !path.ends_with("__cluster_metadata-0") && !path.ends_with("meta.properties") {
                if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
                    .expect("removed");
            }
        }
    });
}

/// By Kafka's rule the empty log would lead, and give the offsets of the lost records to others.
#[test]
fn a_node_of_its_own_does_not_lead_with_a_log_that_was_deleted() {
    let folder = folder("node-without-log");
    let (file, data) = lone_node(&folder);
    let arguments = ["--node", "1", "--config", file.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("one")).await;
    });
    served.stop();
    fs::remove_dir_all(data.join("orders-0")).expect("removed");
    let served = Served::start(&arguments);
    let mut stream = connect(&served.bootstrap[0]);
    stream.write_all(&request(1, 4, 1, &fetch_of_orders(0))).expect("sent");
    assert_eq!(answer(&mut stream)[28..30], 6_i16.to_be_bytes(), "the error is NOT_LEADER_OR_FOLLOWER");
}

/// The loss of one log makes the stop an unclean one for all of them, and a log without records has no epoch to show.
#[test]
fn a_log_whose_records_were_all_deleted_leads_again_though_another_was_lost() {
    let (file, data) = lone_node(&folder("emptied-log"));
    let arguments = ["--node", "1", "--config", file.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| {
        for topic in ["orders", "other"] {
            create_one(&platform, &served.bootstrap, topic).await;
            // Enough for an index: without one the segment is scanned, and its epochs are found.
            produce(&platform, &served.bootstrap, topic, &values(&"long".repeat(100))).await;
        }
        let config = ClusterConfig::default();
        let admin = Admin::start(platform, served.bootstrap.clone(), "test", config, Rng::from_seed(1));
        let all = RecordsToDelete { partition: TopicPartition::new("orders", 0), before: Offset(20) };
        let deleted = admin.delete_records(vec![all]).await;
        assert!(deleted.values().all(|start| matches!(start, Outcome::Ok(Offset(20)))), "{deleted:?}");
    });
    served.stop();
    fs::remove_dir_all(data.join("other-0")).expect("removed");
    let served = Served::start(&arguments);
    let read = client(async |platform| {
        produce(&platform, &served.bootstrap, "orders", &values("two")).await;
        consume(&platform, &served.bootstrap, "orders", 20).await
    });
    assert_eq!(read, values("two"));
}

/// Bytes of a batch that no checksum covers.
const MAGIC_BYTE: usize = 16;
const HIGH_BYTE_OF_THE_OFFSET: usize = 3;

fn spoil_the_eleventh_batch(file: &Path, byte: usize) {
    let mut log = fs::read(file).expect("the log");
    // The length of a batch follows on its offset.
    let mut damaged = 0;
    for _ in 0..10 {
        let length = log[damaged + 8..damaged + 12].try_into().expect("four bytes");
        damaged += 12 + usize::try_from(u32::from_be_bytes(length)).expect("short");
    }
    log[damaged + byte] = 9;
    fs::write(file, log).expect("written");
}

#[test]
fn a_coordinator_says_that_damage_has_cost_it_committed_offsets() {
    assert_eq!(committed_after_damage("damaged-offsets", MAGIC_BYTE, 5_242_880), Offset(10));
}

#[test]
fn a_coordinator_says_that_a_damaged_offset_has_sent_it_behind_its_log() {
    assert_eq!(committed_after_damage("moved-offsets", HIGH_BYTE_OF_THE_OFFSET, 1), Offset(10));
}

/// What is left of 400 commits if the eleventh is damaged and the coordinator reads so many bytes at a time. It must tell of that.
fn committed_after_damage(name: &str, byte: usize, buffer: usize) -> Offset {
    let data = folder(name).join("data");
    let (one, buffer) = ("offsets.topic.num.partitions=1", format!("offsets.load.buffer.size={buffer}"));
    let path = data.to_str().expect("UTF-8");
    let arguments = ["--port", "0", "--brokers", "1", "--config", one, "--config", &buffer, "--data", path];
    let orders = || TopicPartition::new("orders", 0);
    let member = |platform: RealPlatform, served: &Served| {
        let given: Properties = [("group.id".to_owned(), "billing".to_owned())].into();
        let config = ConsumerConfig::from_properties(&given).expect("settings");
        Consumer::start(platform, served.bootstrap.clone(), "test", config, Rng::from_seed(3))
    };
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        let consumer = member(platform, &served);
        // So many that the next start does not read the whole log, and cut it at the damage.
        for offset in 1..=400 {
            let position = Position { offset: Offset(offset), leader_epoch: LeaderEpoch::NONE };
            assert_eq!(consumer.commit_sync(Some([(orders(), position)].into())).await, Outcome::Ok(()));
        }
    });
    served.stop();
    spoil_the_eleventh_batch(&data.join("broker-1/__consumer_offsets-0/00000000000000000000.log"), byte);
    let served = Served::start(&arguments);
    let found = client(async |platform| member(platform, &served).committed(vec![orders()]).await);
    let Outcome::Ok(found) = found else { panic!("{found:?}") };
    let (_, said) = served.stop();
    let expected = "the log of __consumer_offsets/0 is corrupt at offset 10 or later";
    assert_eq!(said.matches(expected).count(), 1, "{said}");
    found[&orders()].expect("a committed offset").offset
}

#[test]
fn damage_in_the_middle_of_a_log_is_told_with_its_place() {
    let data = folder("damage").join("data");
    let arguments = ["--port", "0", "--brokers", "1", "--data", data.to_str().expect("UTF-8")];
    // A small log is read as a whole at the start.
    let written: Vec<String> = (0..20).map(|number| format!("{number}-{}", "x".repeat(2_000))).collect();
    let served = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &written).await;
    });
    served.stop();
    let file = data.join("broker-1/orders-0/00000000000000000000.log");
    spoil_the_eleventh_batch(&file, MAGIC_BYTE);
    let served = Served::start(&arguments);
    let read = client(async |platform| consume(&platform, &served.bootstrap, "orders", 10).await);
    assert_eq!(read, written[..10]);
    let mut stream = connect(&served.bootstrap[0]);
    stream.write_all(&request(1, 4, 1, &fetch_of_orders(10))).expect("sent");
    answer(&mut stream);
    let (_, said) = served.stop();
    let expected =
        "the log of orders/0 is corrupt at offset 10, in the file orders-0/00000000000000000000.log";
    assert_eq!(said.matches(expected).count(), 1, "{said}");
}

/// What the controllers say when nothing can be elected any more.
fn lost_majority(arguments: &[&str]) -> String {
    line_with(arguments, "controllers were lost")
}

/// The first line with these words of a cluster that does not get ready.
fn line_with(arguments: &[&str], words: &str) -> String {
    let child = serve(arguments).stderr(Stdio::piped()).spawn().expect("the binary runs");
    let mut served = Served { child, bootstrap: Vec::new() };
    let lines = BufReader::new(served.child.stderr.take().expect("a pipe")).lines();
    let (tell, said) = std::sync::mpsc::channel();
    let wanted = words.to_owned();
    std::thread::spawn(move || tell.send(lines.map_while(Result::ok).find(|line| line.contains(&wanted))));
    said.recv_timeout(PATIENCE).ok().flatten().unwrap_or_else(|| panic!("no line has {words:?}"))
}

#[test]
fn controllers_without_their_metadata_do_not_vote_and_do_again_when_it_is_back() {
    let folder = folder("metadata-of-a-majority");
    let data = folder.join("data");
    let arguments = ["--port", "0", "--data", data.to_str().expect("UTF-8")];
    let served = Served::start(&arguments);
    client(async |platform| create_one(&platform, &served.bootstrap, "orders").await);
    served.stop();
    for lost in [[2, 3], [1, 3]] {
        let places = lost.map(|id| {
            let log = data.join(format!("broker-{id}/__cluster_metadata-0"));
            (log, folder.join(format!("kept-{id}")))
        });
        for (log, kept) in &places {
            fs::rename(log, kept).expect("moved away");
        }
        let said = lost_majority(&arguments);
        let [one, other] = lost;
        assert!(said.contains(&format!("the disks of controllers were lost: {one}, {other}.")), "{said}");
        for (log, kept) in &places {
            fs::remove_dir_all(log).and_then(|()| fs::rename(kept, log)).expect("moved back");
        }
    }
    let served = Served::start(&arguments);
    client(async |platform| produce(&platform, &served.bootstrap, "orders", &values("one")).await);
    assert_eq!(served.stop(), (Some(0), String::new()));
}

/// Nobody wrote down how many controllers there are, and only the first one's metadata is left.
#[test]
fn one_controller_does_not_decide_alone_over_what_three_wrote() {
    let data = folder("alone").join("data");
    let arguments = ["--port", "0", "--data", data.to_str().expect("UTF-8")];
    Served::start(&arguments).stop();
    fs::remove_file(data.join("controllers")).expect("removed");
    for lost in ["broker-2", "broker-3"] {
        fs::remove_dir_all(data.join(lost).join("__cluster_metadata-0")).expect("removed");
    }
    let (code, said) = refused(&arguments);
    assert_eq!(code, Some(2));
    assert!(said.contains("was written by the controllers 1, 2, 3, but only one is being started"), "{said}");
}

#[test]
fn a_node_of_its_own_serves_from_a_file_of_kafka() {
    let folder = folder("node");
    let (broker, controller) = (free_port(), free_port());
    let file = folder.join("server.properties");
    let text = format!(
        "process.roles=broker,controller\nnode.id=5\n\
         listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}\n\
         controller.listener.names=CONTROLLER\ncontroller.quorum.voters=5@127.0.0.1:{controller}\n\
         log.dirs={}\n",
        folder.join("data").display()
    );
    fs::write(&file, text).expect("written");
    let name = file.to_str().expect("UTF-8");
    let node = Served::start(&["--node", "5", "--config", name]);
    assert_eq!(node.bootstrap, [Endpoint::new("127.0.0.1", broker)]);
    assert_eq!(node.stop(), (Some(0), String::new()));
    let (code, said) = refused(&["--node", "6", "--config", name]);
    assert_eq!(code, Some(2));
    assert!(said.contains(&format!("{name}:2: `node.id` is 5, but --node is 6")), "{said}");
}

/// A controller that takes connections as `overrides` says, and where it listens.
fn controller_for(name: &str, overrides: &str) -> (Child, Endpoint) {
    let folder = folder(name);
    let port = free_port();
    let text = format!(
        "process.roles=controller\ncontroller.quorum.voters=1@127.0.0.1:{port}\n\
         listeners=CONTROLLER://127.0.0.1:{port}\ncontroller.listener.names=CONTROLLER\nlog.dirs={}\n\
         max.connections.per.ip=0\nmax.connections.per.ip.overrides={overrides}\n",
        folder.join("data").display()
    );
    let file = folder.join("server.properties");
    fs::write(&file, text).expect("written");
    let mut command = serve(&["--node", "1", "--config", file.to_str().expect("UTF-8")]);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");
    (child, Endpoint::new("127.0.0.1", port))
}

#[test]
fn a_controller_talks_to_those_it_was_told_only() {
    let versions = request(18, 0, 1, &[]);
    for (name, overrides, served) in [("strangers", "10.0.0.9:5", 0), ("own", "localhost:2", 2)] {
        let (child, to) = controller_for(name, overrides);
        let (mut node, mut line) = (Served { child, bootstrap: Vec::new() }, String::new());
        BufReader::new(node.child.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
        assert!(line.starts_with("ready"), "{line:?}");
        let mut open = Vec::new();
        for _ in 0..served {
            let mut stream = connect(&to);
            stream.write_all(&versions).expect("sent");
            assert!(!answer(&mut stream).is_empty());
            open.push(stream);
        }
        send_and_be_closed(&to, &versions);
        send_and_be_closed(&to, &versions);
        if !open.is_empty() {
            drop(open);
            let again = || {
                let mut stream = connect(&to);
                stream.write_all(&versions).is_ok() && stream.read_exact(&mut [0; 4]).is_ok()
            };
            assert!((0..1_000).any(|_| again()), "a place that was left is free");
        }
        let (code, said) = node.stop();
        assert_eq!(code, Some(0), "{said}");
        let told = format!("127.0.0.1 may have {served} connections (max.connections.per.ip)");
        assert_eq!(said.matches(&told).count(), 1, "{said}");
    }
}

/// Sends bytes on a connection of their own and waits until the broker closes it.
fn send_and_be_closed(to: &Endpoint, bytes: &[u8]) {
    let mut stream = TcpStream::connect((&*to.host, to.port)).expect("the broker listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("set");
    // The broker may have closed before all of it is sent.
    let _ = stream.write_all(bytes);
    let mut answer = Vec::new();
    match stream.read_to_end(&mut answer) {
        Ok(_) => assert_eq!(answer, b"", "nothing is answered"),
        Err(error) => assert_eq!(error.kind(), ErrorKind::ConnectionReset, "{error}"),
    }
}

#[test]
fn hostile_bytes_close_their_connection_with_one_line_and_harm_nobody() {
    let served = Served::start(&["--port", "0"]);
    let victim = &served.bootstrap[0];
    let frame = |body: &[u8]| [&u32::try_from(body.len()).expect("short").to_be_bytes(), body].concat();
    let hostile: Vec<Vec<u8>> = vec![
        // A frame above socket.request.max.bytes, a negative one, one too short for a header.
        0x7fff_ffff_u32.to_be_bytes().to_vec(),
        0xffff_ffff_u32.to_be_bytes().to_vec(),
        frame(&[0, 3]),
        // An unknown API, an unknown version of Metadata.
        frame(&[0x7f, 0, 0, 0, 0, 0, 0, 7, 0xff, 0xff]),
        frame(&[0, 3, 0x7f, 0, 0, 0, 0, 7, 0xff, 0xff, 0]),
        // Metadata 1 with an array of four thousand million topics.
        frame(&[0, 3, 0, 1, 0, 0, 0, 7, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff]),
        // An HTTP client that came to the wrong port.
        b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec(),
    ];
    let read = client(async |platform| {
        create(&platform, &served.bootstrap, "orders").await;
        produce(&platform, &served.bootstrap, "orders", &values("before")).await;
        for bytes in &hostile {
            send_and_be_closed(victim, bytes);
        }
        produce(&platform, &served.bootstrap, "orders", &values("after")).await;
        consume(&platform, &served.bootstrap, "orders", 40).await
    });
    assert_eq!(read, [values("before"), values("after")].concat());
    let (code, said) = served.stop();
    assert_eq!(code, Some(0));
    let lines: Vec<&str> = said.lines().filter(|line| line.contains("broker-1: closed ")).collect();
    assert_eq!(lines.len(), hostile.len(), "{said}");
}

/// One request frame: its length, its header with the client id `curious`, its body.
fn request(key: i16, version: i16, correlation: i32, body: &[u8]) -> Vec<u8> {
    let mut frame = [&key.to_be_bytes()[..], &version.to_be_bytes(), &correlation.to_be_bytes()].concat();
    frame.extend_from_slice(&7_i16.to_be_bytes());
    frame.extend_from_slice(b"curious");
    frame.extend_from_slice(body);
    [&u32::try_from(frame.len()).expect("short").to_be_bytes()[..], &frame].concat()
}

/// Reads one answer, without its length.
fn answer(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("an answer");
    let mut answer = vec![0; usize::try_from(u32::from_be_bytes(length)).expect("short")];
    stream.read_exact(&mut answer).expect("a whole answer");
    answer
}

fn connect(to: &Endpoint) -> TcpStream {
    let stream = TcpStream::connect((&*to.host, to.port)).expect("the broker listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("set");
    stream
}

/// The body of Fetch 4 of orders/0 from this offset on, which waits 300 ms for bytes.
fn fetch_of_orders(from: i64) -> Vec<u8> {
    let mut fetch = Vec::new();
    fetch.extend([-1, 300, 1, 1 << 20].iter().flat_map(|number: &i32| number.to_be_bytes()));
    fetch.push(0);
    fetch.extend([0, 0, 0, 1, 0, 6].iter().chain(b"orders").chain(&[0, 0, 0, 1, 0, 0, 0, 0]));
    fetch.extend(from.to_be_bytes());
    fetch.extend((1_i32 << 20).to_be_bytes());
    fetch
}

#[test]
fn q26_requests_in_flight_are_answered_in_their_order() {
    let served = Served::start(&["--port", "0", "--brokers", "1"]);
    client(async |platform| create_one(&platform, &served.bootstrap, "orders").await);
    // A fetch that waits for bytes that never come, then two requests that need no wait.
    let three =
        [request(1, 4, 1, &fetch_of_orders(0)), request(18, 0, 2, &[]), request(3, 1, 3, &[0; 4])].concat();
    let mut stream = connect(&served.bootstrap[0]);
    stream.write_all(&three).expect("sent");
    let order: Vec<u8> = (0..3).map(|_| answer(&mut stream)[3]).collect();
    assert_eq!(order, [1, 2, 3]);
    assert_eq!(served.stop().0, Some(0));
}

#[test]
fn q27_clients_are_told_an_address_and_not_a_name() {
    let served = Served::start(&["--port", "0"]);
    assert!(served.bootstrap.iter().all(|endpoint| &*endpoint.host == "127.0.0.1"), "{:?}", served.bootstrap);
    let mut stream = connect(&served.bootstrap[0]);
    // Metadata 1 of no topic.
    stream.write_all(&request(3, 1, 7, &[0; 4])).expect("sent");
    let told = answer(&mut stream);
    assert_eq!(told.windows(9).filter(|part| part == b"127.0.0.1").count(), 3, "{told:?}");
    assert_eq!(served.stop().0, Some(0));
}

#[test]
fn q28_the_line_of_a_closed_connection_names_api_version_and_client() {
    let served = Served::start(&["--port", "0", "--brokers", "1"]);
    send_and_be_closed(&served.bootstrap[0], &request(999, 4, 7, &[]));
    let (code, said) = served.stop();
    assert_eq!(code, Some(0));
    let expected = "broker-1: closed client=\"curious\" API 999 is not known (version 4)";
    assert!(said.contains(expected), "{said}");
}

#[test]
fn a_cluster_keeps_the_controllers_it_began_with() {
    let data = folder("controllers").join("data");
    let data = data.to_str().expect("UTF-8");
    let start = |more: &[&str]| Served::start(&[&["--port", "0", "--data", data], more].concat()).stop();
    assert_eq!(start(&["--controllers", "1"]), (Some(0), String::new()));
    assert_eq!(start(&[]), (Some(0), String::new()));
    let (code, said) = refused(&["--port", "0", "--data", data, "--controllers", "3"]);
    assert_eq!(code, Some(2));
    assert!(said.contains("was started with 1 controller, and now it would have 3"), "{said}");
}

#[test]
fn a_cluster_that_lacks_controllers_is_refused() {
    let data = folder("fewer-brokers").join("data");
    let data = data.to_str().expect("UTF-8");
    assert_eq!(Served::start(&["--port", "0", "--data", data]).stop().0, Some(0));
    let (code, said) = refused(&["--port", "0", "--data", data, "--brokers", "1"]);
    assert_eq!(code, Some(2));
    assert!(said.contains("start it with --brokers 3 or more, and without --controllers"), "{said}");
}

#[test]
fn brokers_are_assigned_to_racks_in_turn() {
    let served = Served::start(&["--port", "0", "--racks", "east, west"]);
    let mut stream = connect(&served.bootstrap[0]);
    // Metadata 1 of no topic. A broker's rack follows its port.
    stream.write_all(&request(3, 1, 7, &[0; 4])).expect("sent");
    let response = answer(&mut stream);
    for (broker, rack) in served.bootstrap.iter().zip(["east", "west", "east"]) {
        let expected = [&broker.port.to_be_bytes(), &[0, 4], rack.as_bytes()].concat();
        assert!(response.windows(expected.len()).any(|part| part == expected), "{broker}: {response:?}");
    }
    assert_eq!(served.stop().0, Some(0));
}

#[test]
fn racks_that_cannot_be_assigned_are_refused() {
    let long = "r".repeat(256);
    for (arguments, expected) in [
        (["--racks", "a,,b"], "--racks: the name of a rack must have 1 to 255 bytes"),
        (["--racks", &long], "--racks: the name of a rack must have 1 to 255 bytes"),
        (["--racks", "a,b,c,d"], "--racks: 4 racks are named, but --brokers is 3"),
        (["--config", "broker.rack=a"], "use --racks a,b,c"),
    ] {
        let (code, said) = refused(&[&["--port", "0"], &arguments[..]].concat());
        assert_eq!(code, Some(2));
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn more_controllers_than_brokers_are_refused() {
    let (code, said) = refused(&["--port", "0", "--controllers", "5"]);
    assert_eq!(code, Some(2));
    let expected = "--controllers 5: every controller is also a broker, but --brokers is 3";
    assert!(said.contains(expected), "{said}");
}

#[test]
fn brokers_find_their_controller_and_give_each_client_the_addresses_of_its_listener() {
    let (folder, port) = (folder("listeners"), free_port());
    fs::write(folder.join("provided"), format!("controller=127.0.0.1:{port}")).expect("written");
    let start = |node: u8, roles: &str, more: &str| {
        let (file, folder) = (folder.join(format!("{node}.properties")), folder.display());
        let (outside, inside) = (free_port(), free_port());
        let text = format!(
            "process.roles={roles}\nlog.dirs={folder}/{node}a,{folder}/{node}b\nlog.cleanup.interval.mins=1\n\
             config.providers=file\n\
             config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
             controller.quorum.bootstrap.servers=${{file:{folder}/provided:controller}}\n\
             listeners=outside://127.0.0.1:{outside},INSIDE://127.0.0.1:{inside}{more}\n\
             advertised.listeners=OUTSIDE://outside-{node}.invalid:1,INSIDE://127.0.0.1:{inside}\n\
             listener.security.protocol.map=OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
             controller.listener.names=CONTROLLER\ninter.broker.listener.name=INSIDE\n"
        );
        fs::write(&file, text).expect("written");
        let served = Served::start(&["--node", &node.to_string(), "--config", file.to_str().expect("UTF-8")]);
        (served, Endpoint::new("127.0.0.1", outside), Endpoint::new("127.0.0.1", inside))
    };
    let _first = start(1, "broker,controller", &format!(",CONTROLLER://127.0.0.1:{port}"));
    let (second, outside, inside) = start(2, "broker", "");
    assert_eq!(second.bootstrap, [Endpoint::new("outside-2.invalid", 1)]);
    let addresses = |at: &Endpoint| {
        let mut stream = connect(at);
        stream.write_all(&request(3, 1, 1, &[0; 4])).expect("sent");
        let metadata = String::from_utf8_lossy(&answer(&mut stream)).into_owned();
        ["outside-1.invalid", "outside-2.invalid", "127.0.0.1"].map(|host| metadata.matches(host).count())
    };
    assert_eq!((addresses(&outside), addresses(&inside)), ([1, 1, 0], [0, 0, 2]));
    // Both replicas are needed, so the brokers reach each other.
    let bootstrap = [inside];
    client(async |platform| {
        create_with(&platform, &bootstrap, "orders", 2, 2).await;
        produce(&platform, &bootstrap, "orders", &values("a")).await;
    });
    let mut controller = connect(&Endpoint::new("127.0.0.1", port));
    controller.write_all(&request(32, 1, 1, b"\0\0\0\x01\x02\0\x06orders\xff\xff\xff\xff\0")).expect("sent");
    let settings = String::from_utf8_lossy(&answer(&mut controller)).into_owned();
    assert!(settings.contains("min.insync.replicas\0\x012"), "a controller describes settings: {settings:?}");
}

#[test]
fn a_single_node_finds_its_data_after_its_file_has_changed() {
    let folder = folder("changed-file");
    let file = folder.join("server.properties");
    let write = |[first, second]: [&str; 2]| {
        let (broker, controller, folder) = (free_port(), free_port(), folder.display());
        let text = format!(
            "process.roles=broker,controller\nlog.dirs={folder}/{first},{folder}/{second}\n\
             listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=127.0.0.1:{controller}\n"
        );
        fs::write(&file, text).expect("written");
    };
    let arguments = ["--node", "1", "--config", file.to_str().expect("UTF-8")];
    write(["a", "b"]);
    let node = Served::start(&arguments);
    client(async |platform| {
        create_one(&platform, &node.bootstrap, "orders").await;
        produce(&platform, &node.bootstrap, "orders", &values("a")).await;
    });
    assert_eq!(node.stop().0, Some(0));
    write(["b", "a"]);
    let node = Served::start(&arguments);
    assert!(!folder.join("b").exists());
    assert_eq!(client(async |platform| consume(&platform, &node.bootstrap, "orders", 20).await), values("a"));
    assert_eq!(node.stop().0, Some(0));
}
