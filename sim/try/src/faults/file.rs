//! The file of a trial.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use toml::{Table, Value};
use tribunal_engine::config::nearest::suggest;
use tribunal_registry::JsonEncoding;
use tribunal_scenario::diagnostic::Lines;
use tribunal_scenario::plan::Trigger;
use tribunal_scenario::units;
use tribunal_serve::ClusterPlan;

use super::fault::Fault;
use super::keys::Keys;
use crate::{Hooks, Promise, Service};

/// What runs without a file.
pub const STANDARD: &str = include_str!("standard.toml");
/// The most instances of an application.
pub const INSTANCES_MAX: u32 = 16;
const DURATION_DEFAULT: Duration = Duration::from_secs(300);

/// `[input.TOPIC]`.
#[derive(Clone, Debug, Default)]
pub struct InputTable {
    /// The name of the topic.
    pub topic: String,
    /// The file with its records.
    pub records: Option<PathBuf>,
    /// The time between two records.
    pub interval: Option<Duration>,
    /// The template of its keys.
    pub key: Option<String>,
    /// The name and the template of each header.
    pub headers: Vec<(String, String)>,
    /// The file with the schema of its values.
    pub schema: Option<PathBuf>,
    /// And of its keys.
    pub key_schema: Option<PathBuf>,
    /// How its JSON stands for Avro values.
    pub json_encoding: Option<JsonEncoding>,
    /// The number of partitions.
    pub partitions: Option<u32>,
}

/// `[load]`.
#[derive(Clone, Debug, Default)]
pub struct LoadTable {
    /// A shell command, or an HTTP request.
    pub command: Option<String>,
    /// The time between two records.
    pub interval: Option<Duration>,
    /// Those of the request.
    pub headers: Vec<(String, String)>,
}

/// A validated file of `tribunal try`.
#[derive(Clone, Debug)]
pub struct TrialFile {
    /// The title of the report.
    pub name: String,
    /// No fault fires later.
    pub(crate) duration: Duration,
    /// The number of brokers.
    pub brokers: u16,
    /// Each as `KEY=VALUE`.
    pub config: Vec<String>,
    /// Whether its faults are repeated for each service, and for each step of a pipeline.
    pub(crate) is_for_each_service: bool,
    /// What `[app]` says of the processes. It also applies to each service that says nothing else.
    pub app: Service,
    /// Each `[service.NAME]`.
    pub services: Vec<Service>,
    /// The name and the address of each dependency.
    pub dependencies: Vec<(String, String)>,
    /// What drives an application without inputs.
    pub load: LoadTable,
    /// A command that judges its results.
    pub check: Option<String>,
    /// Whether its outputs must keep the order of each key.
    pub is_ordered: bool,
    /// The topics that every input must reach.
    pub outputs: Vec<String>,
    /// The topics in which a record counts as processed.
    pub dead_letters: Vec<String>,
    /// The delivery guarantee that it must keep.
    pub promise: Option<Promise>,
    /// A command that lists the records that it has processed.
    pub processed: Option<String>,
    /// Further topics to create.
    pub topics: Vec<String>,
    /// The topics that it reads.
    pub inputs: Vec<InputTable>,
    pub(crate) faults: Vec<Fault>,
}

fn interval(keys: &mut Keys) -> Result<Option<Duration>, String> {
    Ok(keys.parsed("rate", units::rate)?.map(units::Rate::interval))
}

fn input((topic, mut keys): (String, Keys)) -> Result<InputTable, String> {
    let input = InputTable {
        topic,
        records: keys.text("records")?.map(PathBuf::from),
        interval: interval(&mut keys)?,
        key: keys.text("key")?,
        headers: keys.pairs("headers")?,
        schema: keys.text("schema")?.map(PathBuf::from),
        key_schema: keys.text("key-schema")?.map(PathBuf::from),
        json_encoding: keys.choice("json-encoding", &JsonEncoding::NAMED)?,
        partitions: keys.number("partitions", 1..=1000)?,
    };
    keys.finish().map(|()| input)
}

/// A command is a list of words, or one line for a shell.
fn service(name: String, keys: &mut Keys) -> Result<Service, String> {
    let command = match keys.is_text("command") {
        true => keys.text("command")?.map(|line| Service::shell(&line)),
        false => keys.texts("command")?.map(|words| words.into_iter().map(OsString::from).collect()),
    };
    let hooks = Hooks {
        kill: keys.text("kill")?,
        stop: keys.text("stop")?,
        pause: keys.text("pause")?,
        resume: keys.text("resume")?,
    };
    Ok(Service {
        name,
        command: command.unwrap_or_default(),
        instances: keys.number("instances", 1..=INSTANCES_MAX)?,
        hooks,
    })
}

impl TrialFile {
    /// Reads the text of a file, or says what is wrong with it.
    pub fn parse(text: &str) -> Result<TrialFile, String> {
        let table = text.parse::<Table>().map_err(|error| {
            format!(
                "line {}: {}",
                Lines::new(text).line(error.span().unwrap_or_default().start),
                error.message()
            )
        })?;
        let mut top = Keys::new(table);
        top.number("format", 1..=1).and_then(|format| top.required("format", format))?;
        let (mut run, mut cluster, mut app) = (top.table("run")?, top.table("cluster")?, top.table("app")?);
        let mut load = top.table("load")?;
        let named = |(name, mut keys): (String, Keys)| {
            service(name, &mut keys).and_then(|service| keys.finish().map(|()| service))
        };
        let setting = |(name, value): (String, Value)| {
            format!("{name}={}", value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        };
        let file = TrialFile {
            name: top.text("name")?.unwrap_or_else(|| "A trial".to_owned()),
            duration: run.parsed("duration", units::duration)?.unwrap_or(DURATION_DEFAULT),
            brokers: cluster
                .number("brokers", 1..=ClusterPlan::BROKERS_MAX.into())?
                .map_or(3, |brokers| brokers as u16),
            config: cluster.table("config")?.into_table().into_iter().map(setting).collect(),
            is_for_each_service: run.flag("each-service")?,
            app: service(Service::APP.to_owned(), &mut app)?,
            services: top.named("service")?.into_iter().map(named).collect::<Result<_, _>>()?,
            dependencies: top.pairs("depends")?,
            load: LoadTable {
                command: load.text("command")?,
                interval: interval(&mut load)?,
                headers: load.pairs("headers")?,
            },
            check: app.text("check")?,
            is_ordered: app.flag("ordered")?,
            outputs: app.texts("outputs")?.unwrap_or_default(),
            dead_letters: app.texts("dead-letters")?.unwrap_or_default(),
            promise: app.choice("promise", &Promise::NAMED)?,
            processed: app.text("processed")?,
            topics: app.texts("topics")?.unwrap_or_default(),
            inputs: top.named("input")?.into_iter().map(input).collect::<Result<_, _>>()?,
            faults: top
                .named("fault")?
                .into_iter()
                .map(|(name, keys)| Fault::new(name, keys))
                .collect::<Result<_, _>>()?,
        };
        [top, run, cluster, app, load].into_iter().try_for_each(Keys::finish)?;
        file.faults.iter().try_for_each(|fault| file.check_after(fault))?;
        Ok(file)
    }

    /// Every chain of `after` must begin with a fault that fires by itself.
    fn check_after(&self, first: &Fault) -> Result<(), String> {
        let mut fault = first;
        for _ in &self.faults {
            let Trigger::After { fault: name, .. } = &fault.trigger else { return Ok(()) };
            let unknown = || {
                format!(
                    "`fault.{}.after`: there is no fault `{name}`; {}",
                    fault.name,
                    suggest(name, self.faults.iter().map(|fault| fault.name.as_str()))
                )
            };
            fault = self.faults.iter().find(|other| other.name == *name).ok_or_else(unknown)?;
        }
        Err(format!("`fault.{}.after`: these faults wait for each other; give one of them `at`", first.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_standard_trial_is_a_file() {
        assert_eq!(TrialFile::parse(STANDARD).expect("valid").faults.len(), 17);
    }

    #[test]
    fn a_mistake_is_told_with_its_place() {
        for (fault, says) in [
            (
                "at = '1s', action = 'power-loss', target = 'broker 1'",
                "`fault.x.action`: `power-loss` can only be simulated",
            ),
            ("at = '1s', action = 'crsh'", "did you mean `crash`"),
            ("at = '1s', action = 'crash', target = 'rack north'", "`rack north` is no target here"),
            ("at = '1s', action = 'crash', target = 'broker 1', fro = '1s'", "unknown key `fault.x.fro`"),
            (
                "at = '1s', action = 'refuse', api = 'Fetch', error = 'NOT_ENOUGH_REPLICAS'",
                "Fetch can be refused with only",
            ),
            ("action = 'crash', target = 'broker 1'", "exactly one of"),
            ("when = 'lost > 1', action = 'crash', target = 'broker 1'", "`lost` cannot be used"),
            ("after = 'x', action = 'crash', target = 'broker 1'", "wait for each other"),
            ("after = 'y', action = 'crash', target = 'broker 1'", "there is no fault `y`"),
            ("at = 1s", "line 2"),
        ] {
            let problem = TrialFile::parse(&format!("format = 1\nfault.x = {{ {fault} }}")).expect_err(fault);
            assert!(problem.contains(says), "{problem}");
        }
    }
}
