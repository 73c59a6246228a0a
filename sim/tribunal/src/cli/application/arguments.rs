//! The command line of `tribunal try`.

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tribunal_registry::{JsonEncoding, Level};
use tribunal_scenario::units;
use tribunal_try::Promise;
use tribunal_try::faults::{INSTANCES_MAX, told};

/// The arguments of `tribunal try`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal try --input orders=orders.jsonl -- python billing.py
  tribunal try --input orders=orders.jsonl --instances 2 --promise effectively-once -- java -jar billing.jar
  tribunal try --input orders=orders.jsonl --processed 'psql -At -c \"select id from payments\"' -- ./billing
  tribunal try --input orders=orders.jsonl --depends db=127.0.0.1:5432 --schema order.avsc -- ./billing
  tribunal try --input orders=orders.jsonl --service billing=./billing --service shipping=./shipping
  tribunal try --load 'POST http://127.0.0.1:8080/orders {\"id\": \"${uuid}\"}' -- ./api
  tribunal try --print > trial.toml         the standard trial as a file, to change it

It starts a cluster and your command, feeds it, refuses its outputs, kills it, crashes a leader, forces a rebalance,
and restarts it. That takes about a minute. The brokers are on 127.0.0.1:9092 if that is free, and their address is in
KAFKA_BOOTSTRAP_SERVERS. Your command really runs: point it at a test database. See docs/test-your-application.md
and docs/test-your-services.md.

Exit codes: 0 held, 1 broken, 2 invalid input or the application did not start, 3 undecided, 4 not tested, 130 interrupted")]
pub(in crate::cli) struct Arguments {
    /// A trial of your own, instead of the standard one
    #[arg(value_name = "FILE")]
    pub(super) file: Option<PathBuf>,
    /// A topic that the application reads, and a file with a record on each line. Can be repeated
    #[arg(long, value_name = "TOPIC=FILE")]
    pub(super) input: Vec<String>,
    /// The key of each input, such as 'customer-${k}' or '${.customer}'. Default: the record's number
    #[arg(long, value_name = "TEMPLATE")]
    pub(super) key: Option<String>,
    /// A header of each input, or of the request of --load. Can be repeated
    #[arg(long, value_name = "NAME=TEMPLATE")]
    pub(super) header: Vec<String>,
    /// Register this .avsc, .proto or .json file for a topic, and encode the JSON of its input. subject:NAME=FILE names any subject. Can be repeated
    #[arg(long, value_name = "[TOPIC=]FILE")]
    pub(super) schema: Vec<String>,
    /// How the inputs write Avro's bytes and decimals: plain (as text and digits) or avro (a character for each byte). Needed if a line fits both
    #[arg(long, value_name = "ENCODING", value_parser = json_encoding)]
    pub(super) json_encoding: Option<JsonEncoding>,
    /// The compatibility level of the schema registry, such as NONE or FULL. Default: BACKWARD
    #[arg(long, value_name = "LEVEL")]
    pub(super) compatibility: Option<Level>,
    /// Instead of --input: a shell command or 'POST http://HOST/PATH BODY' with ${uuid}, for each record. What it confirms must be written
    #[arg(long, value_name = "COMMAND")]
    pub(super) load: Option<String>,
    /// A topic that every input must reach. Can be repeated
    #[arg(long, value_name = "TOPIC")]
    pub(super) output: Vec<String>,
    /// A topic in which a record counts as processed. Can be repeated
    #[arg(long, value_name = "TOPIC")]
    pub(super) dead_letters: Vec<String>,
    /// Outputs must keep the order of each input key
    #[arg(long)]
    pub(super) ordered: bool,
    /// A shell command that judges the results when the application has caught up: 0 is right, 1 is wrong
    #[arg(long, value_name = "COMMAND")]
    pub(super) check: Option<String>,
    /// A TCP server of the application, such as its database, to give faults to. Can be repeated
    #[arg(long, value_name = "NAME=HOST:PORT")]
    pub(super) depends: Vec<String>,
    /// One of several services, and its shell command, instead of COMMAND. Can be repeated
    #[arg(long, value_name = "NAME=COMMAND")]
    pub(super) service: Vec<String>,
    /// Accept TLS and SASL. SCRAM needs the application's user and password. Can be repeated
    #[arg(long, value_name = "USER:PASSWORD", num_args = 0..=1, default_missing_value = "")]
    pub(super) secure: Vec<String>,
    /// The address of this machine for an application in a container. Whoever reaches it needs no login
    #[arg(long, value_name = "HOST")]
    pub(super) advertise: Option<String>,
    /// The address to listen on, if that of --advertise is a name
    #[arg(long, value_name = "IP", requires = "advertise")]
    pub(super) listen: Option<IpAddr>,
    /// A shell command that takes the place of SIGKILL, such as `docker kill billing-{instance}`
    #[arg(long, value_name = "COMMAND")]
    pub(super) kill: Option<String>,
    /// The same for SIGTERM
    #[arg(long, value_name = "COMMAND")]
    pub(super) stop: Option<String>,
    /// The same for SIGSTOP
    #[arg(long, value_name = "COMMAND")]
    pub(super) pause: Option<String>,
    /// The same for SIGCONT
    #[arg(long, value_name = "COMMAND")]
    pub(super) resume: Option<String>,
    /// What the application is held to: at-least-once (the default), at-most-once or effectively-once
    #[arg(long, value_name = "PROMISE", value_parser = promise)]
    pub(super) promise: Option<Promise>,
    /// A shell command that lists what was processed, with the id of an input on each line
    #[arg(long, value_name = "COMMAND")]
    pub(super) processed: Option<String>,
    /// Number of processes of each service. Default: 1
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(INSTANCES_MAX)))]
    pub(super) instances: Option<u32>,
    /// Records for each input. Default: 50/s, and 20/s for --load
    #[arg(long, value_name = "RATE", value_parser = |text: &str| units::rate(text).map(units::Rate::interval).map_err(|problem| told(&problem)))]
    pub(super) rate: Option<Duration>,
    /// Another topic to create, for a client that does not create its outputs. Can be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) topic: Vec<String>,
    /// How long the application may make no progress on a healthy cluster.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration)]
    pub(super) patience: Duration,
    /// How long it may take to start. Default: twice --patience
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(super) start_timeout: Option<Duration>,
    /// Keep Kafka's timeouts, and let the session of a killed member take its time
    #[arg(long)]
    pub(super) real_time: bool,
    /// Port of the first broker. Default: 9092, or free ports if that is in use. 0: any free ports
    #[arg(long, value_name = "PORT")]
    pub(super) port: Option<u16>,
    /// Decides the times and targets that faults draw
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(super) seed: u64,
    /// Directory for the report and the application's output
    #[arg(long, value_name = "DIR", default_value = "tribunal-out/try")]
    pub(super) out: PathBuf,
    /// Also write JUnit XML to this file
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Print the standard trial and exit
    #[arg(long, exclusive = true)]
    pub(super) print: bool,
    /// The application. {bootstrap} and {instance} are replaced
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

fn promise(text: &str) -> Result<Promise, String> {
    let found = Promise::NAMED.iter().find(|(name, _)| *name == text).map(|(_, promise)| *promise);
    found.ok_or_else(|| {
        "expected at-least-once, at-most-once or effectively-once, which is Kafka's exactly-once".to_owned()
    })
}

fn json_encoding(text: &str) -> Result<JsonEncoding, String> {
    let found = JsonEncoding::NAMED.iter().find(|(name, _)| *name == text).map(|(_, encoding)| *encoding);
    found.ok_or_else(|| "expected plain or avro".to_owned())
}

fn duration(text: &str) -> Result<Duration, String> {
    match units::duration(text).map_err(|problem| told(&problem))? {
        time if (Duration::from_secs(1)..=Duration::from_secs(86_400)).contains(&time) => Ok(time),
        _ => Err("it must be at least 1s, and at most 24h".to_owned()),
    }
}
