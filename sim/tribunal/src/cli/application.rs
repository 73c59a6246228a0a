//! `tribunal try`: a real application on trial.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures_util::future::{Either, select};
use tokio::sync::mpsc::unbounded_channel;
use tribunal_engine::client::block_on;
use tribunal_engine::driver::real::FileLimit;
use tribunal_engine::id::TopicName;
use tribunal_results::application::ApplicationTrial;
use tribunal_scenario::units;
use tribunal_serve::{ClusterPlan, Level, ServeError, ServerProperties, start_log, use_small_pages};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_stage::{Options, Stage};
use tribunal_try::faults::{INSTANCES_MAX, InputTable, STANDARD, TrialFile, told};
use tribunal_try::{INPUT_FILE, Input, Promise, Setup, Trial, faults};

use super::{Streams, application_result, files};

const PORT_DEFAULT: u16 = 9092;
/// 10 000 records a second.
const INTERVAL_MIN: Duration = Duration::from_micros(100);
/// Waits that only the brokers decide are shorter than in Kafka.
const SHORTENED: [(&str, &str); 8] = [
    ("group.initial.rebalance.delay.ms", "0"),
    ("broker.session.timeout.ms", "3000"),
    ("broker.heartbeat.interval.ms", "500"),
    ("group.consumer.min.heartbeat.interval.ms", "1000"),
    ("group.consumer.heartbeat.interval.ms", "1000"),
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
];

/// The arguments of `tribunal try`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal try --input orders=orders.jsonl -- python billing.py
  tribunal try --input orders=orders.jsonl --instances 2 --promise effectively-once -- java -jar billing.jar
  tribunal try --input orders=orders.jsonl --processed 'psql -At -c \"select id from payments\"' -- ./billing
  tribunal try --print > trial.toml         the standard trial as a file, to change it

It starts a cluster and your command, feeds it, refuses its outputs, kills it, crashes a leader, forces a rebalance,
and restarts it. That takes about a minute. The brokers are on 127.0.0.1:9092 if that is free, and their address is in
KAFKA_BOOTSTRAP_SERVERS. Your command really runs: point it at a test database. See docs/test-your-application.md.

Exit codes: 0 held, 1 broken, 2 invalid input or the application did not start, 3 undecided, 4 not tested, 130 interrupted")]
pub(super) struct Arguments {
    /// A trial of your own, instead of the standard one
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// A topic that the application reads, and a file with a record on each line. Can be repeated
    #[arg(long, value_name = "TOPIC=FILE")]
    input: Vec<String>,
    /// What the application is held to: at-least-once (the default), at-most-once or effectively-once
    #[arg(long, value_name = "PROMISE", value_parser = promise)]
    promise: Option<Promise>,
    /// A shell command that lists what was processed, with the id of an input on each line
    #[arg(long, value_name = "COMMAND")]
    processed: Option<String>,
    /// Number of processes. Default: 1
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(INSTANCES_MAX)))]
    instances: Option<u32>,
    /// Records for each input. Default: 50/s
    #[arg(long, value_name = "RATE", value_parser = |text: &str| units::rate(text).map(units::Rate::interval).map_err(|problem| told(&problem)))]
    rate: Option<Duration>,
    /// Another topic to create, for a client that does not create its outputs. Can be repeated
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// How long the application may make no progress on a healthy cluster. It has twice as long to start
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = |text: &str| units::duration(text).map_err(|problem| told(&problem)))]
    patience: Duration,
    /// Keep Kafka's timeouts, and let the session of a killed member take its time
    #[arg(long)]
    real_time: bool,
    /// Port of the first broker. Default: 9092, or free ports if that is in use. 0: any free ports
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Decides the times and targets that faults draw
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Directory for the report and the application's output
    #[arg(long, value_name = "DIR", default_value = "tribunal-out/try")]
    out: PathBuf,
    /// Also write JUnit XML to this file
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    /// Print the standard trial and exit
    #[arg(long, exclusive = true)]
    print: bool,
    /// The application. {bootstrap} and {instance} are replaced
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn promise(text: &str) -> Result<Promise, String> {
    let found = Promise::NAMED.iter().find(|(name, _)| *name == text).map(|(_, promise)| *promise);
    found.ok_or_else(|| {
        "expected at-least-once, at-most-once or effectively-once, which is Kafka's exactly-once".to_owned()
    })
}

fn topic(name: &str) -> Result<TopicName, String> {
    TopicName::check(name)
        .map(|()| TopicName::new(name))
        .map_err(|why| format!("`{name}` cannot be a topic: {why}"))
}

impl Arguments {
    fn trial_file(&self) -> Result<TrialFile, String> {
        let Some(path) = &self.file else { return TrialFile::parse(STANDARD) };
        let hint = if self.command.is_empty() && path.extension().is_none_or(|extension| extension != "toml")
        {
            "; put `--` before the command of the application"
        } else {
            ""
        };
        let text = FileLimit::SETTINGS
            .read_text(path)
            .map_err(|error| format!("{}{hint}", files::named(path, &error)))?;
        let mut file = TrialFile::parse(&text).map_err(|why| format!("{}: {why}{hint}", path.display()))?;
        for records in file.inputs.iter_mut().filter_map(|input| input.records.as_mut()) {
            *records = path.parent().unwrap_or(Path::new("")).join(&records);
        }
        Ok(file)
    }

    fn inputs(&self, mut tables: Vec<InputTable>) -> Result<Vec<Input>, String> {
        for given in &self.input {
            let (name, path) = given.split_once('=').ok_or_else(|| {
                format!("--input {given} lacks the topic or the file; write --input TOPIC=FILE")
            })?;
            match tables.iter_mut().find(|table| table.topic == name) {
                Some(table) => table.records = Some(path.into()),
                None => tables.push(InputTable {
                    topic: name.to_owned(),
                    records: Some(path.into()),
                    ..InputTable::default()
                }),
            }
        }
        if tables.is_empty() {
            return Err("there is no input; add --input TOPIC=FILE, with the topic that the application reads and a sample record on each line".to_owned());
        }
        let input = |table: InputTable| {
            let path = table
                .records
                .ok_or_else(|| format!("the input {0} has no records; add --input {0}=FILE", table.topic))?;
            let content = INPUT_FILE.read(&path).map_err(|error| files::named(&path, &error).to_string())?;
            let mut input =
                Input::new(topic(&table.topic)?, &content, table.key.as_deref().unwrap_or("${n}"))
                    .map_err(|why| format!("{}: {why}", path.display()))?;
            input.partitions = table.partitions.map_or(input.partitions, u32::cast_signed);
            input.interval = self.rate.or(table.interval).unwrap_or(input.interval);
            match (INTERVAL_MIN..=Duration::from_secs(1)).contains(&input.interval) {
                true => Ok(input),
                false => Err(format!("the rate of {} must be from 1/s to 10000/s", table.topic)),
            }
        };
        tables.into_iter().map(input).collect()
    }

    fn setup(&self, file: &TrialFile) -> Result<Setup, String> {
        let command = if self.command.is_empty() {
            file.command.iter().map(OsString::from).collect()
        } else {
            self.command.clone()
        };
        if command.is_empty() {
            return Err("there is no application; put its command after `--`, as in `tribunal try --input orders=orders.jsonl -- python billing.py`".to_owned());
        }
        if self.patience < Duration::from_secs(1) {
            return Err("--patience must be at least 1s".to_owned());
        }
        let inputs = self.inputs(file.inputs.clone())?;
        let mut topics = file
            .topics
            .iter()
            .chain(&self.topic)
            .map(|name| topic(name))
            .collect::<Result<std::collections::BTreeSet<_>, _>>()?;
        topics.retain(|topic| inputs.iter().all(|input| input.topic != *topic));
        Ok(Setup {
            command,
            inputs,
            topics: topics.into_iter().collect(),
            processed: self.processed.clone().or_else(|| file.processed.clone()),
            promise: self.promise.or(file.promise).unwrap_or_default(),
            patience: self.patience,
            is_real_time: self.real_time,
            folder: self.out.clone(),
        })
    }

    fn cluster(&self, file: &TrialFile) -> Result<ClusterPlan, String> {
        let mut properties = ServerProperties::default();
        file.config
            .iter()
            .try_for_each(|setting| properties.add_flag(setting))
            .map_err(|problem| problem.to_string())?;
        let in_sync = file.brokers.min(2).to_string();
        let own = [
            ("min.insync.replicas", in_sync.as_str()),
            ("transaction.state.log.min.isr", &in_sync),
            ("offsets.topic.num.partitions", "4"),
            ("transaction.state.log.num.partitions", "4"),
        ];
        // A minimum in the file could exclude the shorter value.
        let has_minimum = |name: &str| {
            name.strip_prefix("group.consumer.")
                .is_some_and(|rest| properties.get(&format!("group.consumer.min.{rest}")).is_some())
        };
        let shortened: Vec<_> =
            SHORTENED.into_iter().filter(|(name, _)| !self.real_time && !has_minimum(name)).collect();
        for (name, value) in own.into_iter().chain(shortened) {
            properties.add_default("try", name, value);
        }
        ClusterPlan::new(file.brokers, None, 0, properties, true)
            .map_err(|problems| problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
    }

    async fn stage(&self, file: &TrialFile, tell: &mut impl FnMut(&str)) -> Result<Stage, String> {
        let (plan, clients) = (self.cluster(file)?, self.instances.or(file.instances).unwrap_or(1) as usize);
        let options =
            |first_port| Options { first_port, clients, on_event: Arc::new(|_, _| {}), publish: None, access: tribunal_stage::Access::default() };
        let started = match Stage::start(&plan, options(self.port.unwrap_or(PORT_DEFAULT))).await {
            Err(ServeError::Listen { endpoint, .. }) if self.port.is_none() => {
                tell(&format!(
                    "warning: {endpoint} is in use. An application with that fixed address will connect to whatever is there"
                ));
                Stage::start(&plan, options(0)).await
            }
            started => started,
        };
        started.map_err(|error| error.to_string())
    }
}

async fn run(
    trial: &std::rc::Rc<Trial>,
    file: &TrialFile,
    seed: u64,
    tell: &mut impl FnMut(&str),
) -> Result<ApplicationTrial, String> {
    tell(&format!("the brokers are at {}; waiting for the application", trial.stage.bootstrap(0)));
    trial.await_start().await?;
    tell("calm phase");
    trial.calm().await?;
    let faults = faults::play(trial, file, seed, &mut *tell).await?;
    tell("waiting for the application to catch up");
    Ok(trial.finish(&file.name, seed, &faults).await)
}

/// Runs one trial.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    if arguments.print {
        return streams.show(STANDARD).map(|()| Exit::Met);
    }
    let (stop, mut stopped) = unbounded_channel();
    let mut tell = |text: &str| _ = writeln!(streams.err, "{text}");
    let tried = block_on(async {
        let file = arguments.trial_file()?;
        let setup = arguments.setup(&file)?;
        application_result::prepare(&arguments.out, arguments.junit.as_deref())
            .map_err(|error| error.to_string())?;
        use_small_pages();
        start_log(Level::Error, false);
        super::serve::on_interrupt(move || stop.send(()).is_ok());
        let stage = arguments.stage(&file, &mut tell).await?;
        let trial = Trial::start(&stage, setup).await.inspect_err(|_| stage.close())?;
        let result =
            match select(pin!(run(&trial, &file, arguments.seed, &mut tell)), pin!(stopped.recv())).await {
                Either::Left((result, _)) => result.map(Some),
                Either::Right(_) => Ok(None),
            };
        trial.close();
        stage.close();
        result
    });
    let junit = arguments.junit.as_deref();
    match tried {
        Ok(Some(result)) => {
            application_result::conclude(&result, (&arguments.out, junit), arguments.json, streams)
        }
        Ok(None) => {
            writeln!(streams.err, "tribunal: interrupted, so there is no verdict")?;
            application_result::not_run(Exit::Interrupted, junit)
        }
        Err(problem) => {
            super::refuse(streams, &problem).and_then(|exit| application_result::not_run(exit, junit))
        }
    }
}
