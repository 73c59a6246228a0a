//! Commands with closed or full streams, on a full disk, and with ignored signals.

mod files;
mod signals;
mod streams;

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tribunal::client::{Kafka, NewTopic, ProducerRecord, TopicPartition, block_on};

use crate::serve::{Served, free_port};

const TRIBUNAL: &str = env!("CARGO_BIN_EXE_tribunal");
const PATIENCE: Duration = Duration::from_secs(300);

/// It exits with 1, in a simulation and on a cluster.
const FAILS: &str = r#"
format = 1
name = "Fails"
expect = [{ that = "acked > 1000000" }]
run = { duration = "1s", seeds = 1 }
cluster.brokers = 1
topic.t = { partitions = 1, replication = 1 }
producer.p = { topic = "t", rate = "50/s" }
"#;
const TRIAL: &str = r#"
format = 1
cluster.brokers = 1
fault.nap = { at = "0s", action = "pause", target = "consumer app", for = "100ms" }
"#;
const WORKER: &str =
    "key.converter=StringConverter\nvalue.converter=StringConverter\noffset.storage.file.filename=offsets\n";
/// Its application writes one record and then no more.
const TRY: &str = "try trial.toml --port 0 --patience 1s --start-timeout 2m -- sh app.sh";
const BENCH: &str = "--yes --no-simulation --warm-up 0 --threads 1";

/// An empty folder but for the inputs of the commands. The file `source` copies the lines of `in` into a topic with the folder's name.
fn prepared(name: &str) -> PathBuf {
    let folder = crate::command::folder(&format!("surroundings-{name}"));
    let application = format!(
        "cat /proc/$$/status > status\n\
         printf 'bootstrap.servers=%s\\n{WORKER}' \"$KAFKA_BOOTSTRAP_SERVERS\" > worker\n\
         exec '{TRIBUNAL}' connect worker source\n"
    );
    for (file, text) in [
        ("fails.toml", FAILS),
        ("passes.toml", &FAILS.replace("1000000", "1")),
        ("trial.toml", TRIAL),
        ("app.sh", &application),
        ("source", &format!("name=a\nconnector.class=FileStreamSource\nfile=in\ntopic={name}\n")),
        ("in", "first\n"),
        (
            "small",
            "default.replication.factor=1\noffsets.topic.num.partitions=1\nreplica.fetch.wait.max.ms=5000\n",
        ),
    ] {
        fs::write(folder.join(file), text).expect("written");
    }
    folder
}

/// The command with these arguments, which can have redirections. The shell runs `before` first. No signal is ignored until then, however
/// the tests were started.
fn command(folder: &Path, before: &str, arguments: &str) -> Command {
    let mut command = Command::new("env");
    command.args(["--default-signal", "sh", "-c", &format!("{before}\nexec \"$0\" {arguments}"), TRIBUNAL]);
    command.current_dir(folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

#[expect(clippy::disallowed_types, reason = "the clock only ends a test that fails")]
fn wait_for(what: &str, mut holds: impl FnMut() -> bool) {
    let began = std::time::Instant::now();
    while !holds() {
        assert!(began.elapsed() < PATIENCE, "the test has waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A process that is killed if its test fails.
struct Started(Child);

impl Started {
    fn new(command: &mut Command) -> Started {
        Started(command.spawn().expect("the command starts"))
    }

    /// With stdout and stderr in one pipe, for [`Started::said`].
    fn heard(folder: &Path, before: &str, arguments: &str) -> Started {
        Started::new(command(folder, before, &format!("2>&1 {arguments}")).stdout(Stdio::piped()))
    }

    /// Waits until something holds, and fails if the process ends before.
    fn until(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        wait_for(what, || {
            assert_eq!(self.0.try_wait().expect("a status"), None, "it has ended before {what}");
            holds()
        });
    }

    fn signal(&self, name: &str) {
        let sent = Command::new("kill").args(["-s", name, &self.0.id().to_string()]).status();
        assert!(sent.expect("kill runs").success());
    }

    fn exit(&mut self) -> Option<i32> {
        wait_for("it ends", || self.0.try_wait().expect("a status").is_some());
        self.0.wait().expect("a status").code()
    }

    /// Its exit code, and what it has printed.
    fn said(mut self) -> (Option<i32>, String) {
        let mut said = String::new();
        self.0.stdout.take().expect("a pipe").read_to_string(&mut said).expect("text");
        (self.exit(), said)
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

/// The exit code that belongs to the verdict of [`TRY`]: it is broken, or undecided if the machine was busy.
fn code_of_trial(folder: &Path) -> i32 {
    let result =
        fs::read(folder.join("tribunal-out/try/try.json")).expect("the trial has written its result");
    match serde_json::from_slice::<serde_json::Value>(&result).expect("JSON")["verdict"].as_str() {
        Some("broken") => 1,
        Some("undecided") => 3,
        other => panic!("the verdict is {other:?}"),
    }
}

/// A cluster of one broker, and its address.
fn cluster() -> (Served, String) {
    let served = Served::start(&["--port", "0", "--brokers", "1"]);
    let address = served.bootstrap[0].to_string();
    (served, address)
}

fn create(bootstrap: &str, topic: &str) {
    block_on(async {
        let admin = Kafka::connect(bootstrap).expect("an address").admin();
        admin.create_topic(NewTopic::new(topic, 1, 1)).await.into_result().expect("created");
    });
}

fn write(bootstrap: &str, topic: &str, value: &str) {
    block_on(async {
        let producer = Kafka::connect(bootstrap).expect("an address").producer(&[("acks", "all")]);
        let sent = producer.expect("a producer").send(ProducerRecord::new(topic, value.to_owned())).await;
        sent.into_result().expect("written");
    });
}

/// The first values of a topic.
fn values(bootstrap: &str, topic: &str) -> Vec<bytes::Bytes> {
    block_on(async {
        let consumer =
            Kafka::connect(bootstrap).expect("an address").consumer(&[("auto.offset.reset", "earliest")]);
        let consumer = consumer.expect("a consumer");
        consumer.assign(vec![TopicPartition::new(topic, 0)]);
        let records = consumer.poll(Duration::from_secs(1)).await;
        records.into_iter().filter_map(|record| record.value).collect()
    })
}

/// A command that runs until it is stopped.
#[derive(Clone, Copy, Debug)]
enum Service {
    Serve,
    Connect,
    Mirror,
}

impl Service {
    /// Starts it with `start`, which gets a folder and the arguments. It has to carry a record, and another one after `between`. `name` is
    /// unique among those who use the two clusters.
    fn works(
        self,
        name: &str,
        [east, west]: [&str; 2],
        start: impl FnOnce(&Path, &str) -> Started,
        between: impl FnOnce(&Started),
    ) -> Started {
        let folder = prepared(name);
        let put = |file: &str, text: &str| fs::write(folder.join(file), text).expect("written");
        let port = free_port();
        let own = format!("127.0.0.1:{port}");
        let (arguments, (cluster, topic)) = match self {
            Service::Serve => {
                let controller = format!("127.0.0.1:{}", free_port());
                let node = format!(
                    "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://{own},CONTROLLER://{controller}\n\
                     controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{controller}\nlog.dirs=data\n"
                );
                put("node", &node);
                ("serve --node 1 --config node", (own.as_str(), name.to_owned()))
            }
            Service::Connect => {
                put("worker", &format!("bootstrap.servers={east}\n{WORKER}"));
                create(east, name);
                ("connect worker source", (east, name.to_owned()))
            }
            Service::Mirror => {
                let factors =
                    ["", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic.", "offset.storage."]
                        .map(|prefix| format!("{prefix}replication.factor=1\n"));
                let (source, target) = (format!("from-{name}"), format!("to-{name}"));
                let settings = format!(
                    "clusters={source},{target}\n{source}.bootstrap.servers={east}\n{target}.bootstrap.servers={west}\n\
                     {source}->{target}.enabled=true\ntopics={name}\nemit.heartbeats.enabled=false\n\
                     heartbeats.replication.enabled=false\noffset.storage.partitions=1\n"
                );
                put("mirror", &(settings + &factors.concat()));
                create(east, name);
                ("mirror mirror", (west, format!("{source}.{name}")))
            }
        };
        let mut process = start(&folder, arguments);
        if let Service::Serve = self {
            process.until("it listens", || std::net::TcpStream::connect(&own).is_ok());
            create(&own, name);
        }
        let carry = |process: &mut Started, value: &str| {
            match self {
                Service::Serve => write(&own, name, value),
                Service::Connect => append(&folder.join("in"), &format!("{value}\n")),
                Service::Mirror => write(east, name, value),
            }
            process.until(&format!("{topic} has the record {value}"), || {
                values(cluster, &topic).iter().any(|one| one == value)
            });
        };
        carry(&mut process, "before");
        between(&process);
        carry(&mut process, "after");
        process
    }
}

fn append(file: &Path, text: &str) {
    let mut file = fs::File::options().append(true).open(file).expect("a file");
    std::io::Write::write_all(&mut file, text.as_bytes()).expect("written");
}

/// Waits until the `bench` with this output directory has written a record.
fn await_load(bench: &mut Started, out: &Path, bootstrap: &str) {
    let topic = || {
        let list: serde_json::Value =
            serde_json::from_slice(&fs::read(out.join("created.json")).ok()?).ok()?;
        let (name, id) = list["topics"].as_object()?.iter().next()?;
        id.is_string().then(|| name.clone())
    };
    bench.until("its load begins", || topic().is_some_and(|topic| !values(bootstrap, &topic).is_empty()));
}
