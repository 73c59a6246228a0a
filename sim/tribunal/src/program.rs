//! Puts a user's own topology or async function on trial.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::error::Error;
use std::fmt::{self, Write as _};
use std::ops::RangeInclusive;
use std::sync::Arc;

use tribunal_engine::client::Kafka;
use tribunal_engine::id::TopicName;
use tribunal_results::artifact::{GuaranteeVerdict, RunArtifact, Variant};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::OwnProgram;
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::run::workload::Function;
use tribunal_sim::run::{self, RunOptions};
use tribunal_stream_model::{Program, Results, Topology};
use tribunal_streams::{Builder, ProcessingGuarantee, RawRecord, ToField};

use crate::{Diagnostics, Guarantee, Judged, Outcome};

/// The name of the program's table in its scenario.
const APP: &str = "app";
/// The most violations that the message of a test shows.
const EXAMPLES_MAX: usize = 3;

/// Puts a topology on trial. Its results must be those that it computes from the same records without a fault.
///
/// ```
/// use tribunal::streams::{Builder, ProcessingGuarantee};
///
/// fn count(builder: &Builder) {
///     builder.stream::<String, String>("clicks").group_by_key().count("counts").to_stream().to("totals");
/// }
///
/// # fn counts_survive_faults() {
/// tribunal::trial_of_topology(count)
///     .input("clicks", (0..500).map(|at| (format!("user-{}", at % 20), "home", at)))
///     .guarantee(ProcessingGuarantee::ExactlyOnce)
///     .expect_met();
/// # }
/// ```
#[must_use]
pub fn trial_of_topology(topology: impl Fn(&Builder) + Send + Sync + 'static) -> ProgramTrial {
    ProgramTrial::new(Program::Topology(Topology(Arc::new(topology))), None)
}

/// Puts an async function on trial that starts its own clients. Each instance calls it when its process starts, and again after it
/// has failed. The keys and values in its [`output`](ProgramTrial::output) topics must be those of a run without faults.
#[must_use]
pub fn trial_of_function<Work, Failure>(
    function: impl Fn(Kafka<SimPlatform>) -> Work + Send + Sync + 'static,
) -> ProgramTrial
where
    Work: Future<Output = Result<(), Failure>> + 'static,
    Failure: Into<Box<dyn Error>>,
{
    let function: Function = Arc::new(move |kafka| {
        let work = function(kafka);
        Box::pin(async move { work.await.map_err(Into::into) })
    });
    ProgramTrial::new(Program::Function(None), Some(function))
}

/// Why a program cannot be put on trial.
#[derive(Debug)]
#[non_exhaustive]
pub enum ProgramError {
    /// Its topology, its settings or its faults are invalid.
    Scenario(Diagnostics),
    /// Its input or its results without faults are unusable, for this reason.
    Unusable(String),
}

impl fmt::Display for ProgramError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProgramError::Scenario(problems) => formatter.write_str(&problems.render(false, 100)),
            ProgramError::Unusable(why) => formatter.write_str(why),
        }
    }
}

impl Error for ProgramError {}

/// A program, its input, and what happens to it.
pub struct ProgramTrial {
    program: Program,
    function: Option<Function>,
    /// In the order in which topics were first named.
    input: Vec<(TopicName, VecDeque<RawRecord>)>,
    outputs: Vec<TopicName>,
    settings: BTreeMap<String, String>,
    partitions: u16,
    instances: u16,
    faults: String,
    seeds: Option<SeedSet>,
    jobs: Option<usize>,
    /// The first input record that could not be serialized.
    problem: Option<String>,
}

impl ProgramTrial {
    fn new(program: Program, function: Option<Function>) -> ProgramTrial {
        // Several faults must fit into the load.
        let short = [("session.timeout.ms", "6000"), ("heartbeat.interval.ms", "1000")];
        let trial = ProgramTrial {
            settings: BTreeMap::new(),
            input: Vec::new(),
            outputs: Vec::new(),
            partitions: 3,
            instances: 2,
            faults: include_str!("standard_faults.toml").to_owned(),
            seeds: None,
            jobs: None,
            problem: None,
            program,
            function,
        };
        if trial.function.is_none() { trial.settings(&short) } else { trial }
    }

    /// Adds records for a topic: the key, the value and the timestamp in milliseconds. All input is spread evenly over 50 simulated
    /// seconds. Each topic keeps its order, and topics are merged by timestamp.
    #[must_use]
    pub fn input<K: ToField, V: ToField>(
        mut self,
        topic: &str,
        records: impl IntoIterator<Item = (K, V, i64)>,
    ) -> ProgramTrial {
        let known = self.input.iter().position(|(name, _)| name.as_str() == topic).unwrap_or_else(|| {
            self.input.push((TopicName::new(topic), VecDeque::new()));
            self.input.len() - 1
        });
        for (key, value, timestamp) in records {
            match (key.to_field(), value.to_field()) {
                _ if timestamp < 0 => {
                    self.problem = Some(format!("a record for {topic} has a negative timestamp"));
                }
                (Ok(key), Ok(value)) => {
                    self.input[known].1.push_back(RawRecord { key, value, timestamp, headers: Vec::new() });
                }
                (Err(error), _) | (_, Err(error)) => {
                    self.problem = Some(format!("cannot serialize a record for {topic}: {error}"));
                }
            }
        }
        self
    }

    /// Names a topic that a function writes. The topics of a topology are known.
    #[must_use]
    pub fn output(mut self, topic: &str) -> ProgramTrial {
        self.outputs.push(TopicName::new(topic));
        self
    }

    /// The `processing.guarantee` of a topology, or what a function promises. The default is at least once, which allows repeats.
    #[must_use]
    pub fn guarantee(self, guarantee: ProcessingGuarantee) -> ProgramTrial {
        let value =
            if guarantee == ProcessingGuarantee::ExactlyOnce { "exactly_once_v2" } else { "at_least_once" };
        self.settings(&[("processing.guarantee", value)])
    }

    /// Settings of a topology, under the names of Kafka Streams. `session.timeout.ms` is 6 000 unless it is given here.
    #[must_use]
    pub fn settings(mut self, settings: &[(&str, &str)]) -> ProgramTrial {
        self.settings.extend(settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        self
    }

    /// The number of partitions of every topic; 3 unless given.
    #[must_use]
    pub fn partitions(self, partitions: u16) -> ProgramTrial {
        ProgramTrial { partitions, ..self }
    }

    /// The number of instances at first; 2 unless given.
    #[must_use]
    pub fn instances(self, instances: u16) -> ProgramTrial {
        ProgramTrial { instances, ..self }
    }

    /// Replaces the standard faults with these `[fault.NAME]` tables of a scenario. The instances are `stream app`.
    #[must_use]
    pub fn faults(self, tables: &str) -> ProgramTrial {
        ProgramTrial { faults: tables.to_owned(), ..self }
    }

    /// Runs these seeds instead of 1 to 10.
    #[must_use]
    pub fn seeds(self, seeds: RangeInclusive<u64>) -> ProgramTrial {
        ProgramTrial { seeds: Some(SeedSet::Range(*seeds.start(), *seeds.end())), ..self }
    }

    /// Runs so many seeds at the same time; one on each core unless given.
    #[must_use]
    pub fn jobs(self, jobs: usize) -> ProgramTrial {
        ProgramTrial { jobs: Some(jobs), ..self }
    }

    /// Runs every seed.
    ///
    /// # Errors
    /// The trial cannot begin.
    pub fn run(mut self) -> Result<Judged, ProgramError> {
        let (text, input) = (self.scenario(), self.merged_input());
        let unusable = self
            .problem
            .or_else(|| input.is_empty().then(|| "the program has no input; call `input`".to_owned()));
        let lacks_output = (self.function.is_some() && self.outputs.is_empty())
            .then(|| "the function has no output topic; call `output`".to_owned());
        unusable.or(lacks_output).map_or(Ok(()), |why| Err(ProgramError::Unusable(why)))?;
        let own = OwnProgram { program: self.program, input: input.into(), outputs: self.outputs };
        let (mut scenario, warnings) =
            tribunal_scenario::parse_for("program.toml", &text, &own).map_err(ProgramError::Scenario)?;
        let runner = |plan: &Plan, seed| match &self.function {
            Some(function) => run::run_function(plan, seed, function),
            None => run::run(plan, seed, RunOptions::default()),
        };
        if let Some(function) = &self.function {
            for plan in &mut scenario.variants {
                plan.streams[0].program = Program::Function(Some(Arc::new(without_faults(plan, function)?)));
            }
        }
        let mut judged = Judged::of(&scenario, &warnings, (self.seeds, self.jobs), &runner);
        // A program whose results could not be compared has not passed.
        if judged.exit == Exit::Met
            && judged.artifact.variants.iter().any(|variant| undecided(variant).is_some())
        {
            judged.exit = Exit::Inconclusive;
        }
        judged.is_of_program = true;
        Ok(judged)
    }

    /// Runs it, and fails the test unless its results were compared and are what its guarantee promises.
    ///
    /// # Panics
    /// With what went wrong, the seed, and where the report is.
    pub fn expect_met(self) {
        let judged = self.run().unwrap_or_else(|error| panic!("{error}"));
        assert!(judged.is_met(), "{}", judged.explanation());
    }

    fn merged_input(&mut self) -> Vec<(TopicName, RawRecord)> {
        let next = || {
            let waiting = self.input.iter_mut().filter(|(_, records)| !records.is_empty());
            let (topic, records) = waiting.min_by_key(|(_, records)| records[0].timestamp)?;
            Some((topic.clone(), records.pop_front()?))
        };
        std::iter::from_fn(next).collect()
    }

    /// The names of the topics that must exist. An invalid topology has none, and is reported with its scenario.
    fn topics(&self) -> BTreeSet<String> {
        let plan =
            self.program.topology().and_then(|topology| tribunal_streams::Plan::of(APP, &*topology.0).ok());
        let used = plan.iter().flat_map(|plan| {
            let all = plan.sub_topologies.iter().flat_map(|part| part.sources.iter().chain(&part.sinks));
            all.filter(|topic| !plan.repartition_topics.contains(*topic))
        });
        let named = used
            .chain(self.input.iter().map(|(topic, _)| topic))
            .chain(&self.outputs)
            .map(TopicName::to_string);
        named.chain(self.settings.get("errors.dead.letter.queue.topic.name").cloned()).collect()
    }

    fn scenario(&self) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        let kind = if self.function.is_some() { "function" } else { "topology" };
        let mut text = format!(
            "# The program is a Rust {kind}, so only its test can repeat a run.\nformat = 1\nname = \"A {kind} under faults\"\n\n\
             [run]\nduration = \"50s\"\nseeds = \"1..10\"\nnetwork = \"direct\"\n\n\
             [cluster]\nbrokers = 3\nconfig = {{ \"default.replication.factor\" = 3, \"min.insync.replicas\" = 2, \"log.retention.ms\" = -1 }}\n"
        );
        for topic in self.topics() {
            let _ = write!(text, "\n[topic.{}]\npartitions = {}\n", quoted(&topic), self.partitions);
        }
        let _ = write!(text, "\n[stream.{APP}]\ninstances = {}\n\n[stream.{APP}.config]\n", self.instances);
        for (name, value) in &self.settings {
            let _ = writeln!(text, "{} = {}", quoted(name), quoted(value));
        }
        format!("{text}\n{}", self.faults)
    }
}

/// What a function writes without faults. It must be the same with two seeds.
fn without_faults(plan: &Plan, function: &Function) -> Result<Results, ProgramError> {
    let mut calm = Plan { faults: Vec::new(), ..plan.clone() };
    calm.streams[0].added_max = 0;
    let results = |seed: u64| -> Result<Results, String> {
        let history =
            run::run_function(&calm, seed, function).history.streams.remove(APP).unwrap_or_default();
        let failure =
            history.journal.failure.map(|error| format!("; it failed: {error}")).unwrap_or_default();
        let read = history
            .read
            .filter(|_| !history.was_interrupted)
            .ok_or_else(|| format!("it never stops writing{failure}"))?;
        let of = |topic: &TopicName| {
            let content = |record: &RawRecord| RawRecord {
                key: record.key.clone(),
                value: record.value.clone(),
                ..RawRecord::default()
            };
            let mut records: Vec<RawRecord> = read.records(topic).map(content).collect();
            records.sort_by(|one, other| (&one.key, &one.value).cmp(&(&other.key, &other.value)));
            (topic.clone(), records)
        };
        let all: Results = plan.streams[0].sinks.iter().map(of).collect();
        if all.values().all(Vec::is_empty) {
            Err(format!("it writes nothing to its output topics{failure}"))
        } else {
            Ok(all)
        }
    };
    let same = results(1).and_then(|first| match results(2)? == first {
        true => Ok(first),
        false => Err("its results differ from run to run; keep clocks, random numbers and the order between partitions out of them".to_owned()),
    });
    same.map_err(|why| {
        ProgramError::Unusable(format!("the function cannot be judged, because even without faults {why}"))
    })
}

/// What went wrong with a program, for the message of its test.
pub(crate) fn explanation(artifact: &RunArtifact) -> String {
    let mut text = String::new();
    for variant in &artifact.variants {
        let broken = variant.verdicts.iter().find(|verdict| verdict.outcome == Outcome::Broken);
        let (runs, open) = (variant.seeds, undecided(variant));
        if let Some(verdict) = broken {
            let _ = writeln!(
                text,
                "{} is broken in {} of {runs} runs:",
                verdict.guarantee,
                verdict.with_outcome().seeds
            );
            verdict.examples.iter().take(EXAMPLES_MAX).for_each(|example| _ = writeln!(text, "  {example}"));
            let _ = writeln!(
                text,
                "  usual causes: state outside a store, a clock, a random number, a commit before the write"
            );
            verdict
                .first_seed
                .into_iter()
                .for_each(|seed| _ = writeln!(text, "  to repeat one of them: .seeds({seed}..={seed})"));
        } else if let Some(verdict) = open {
            let _ = writeln!(text, "the results could not be compared: {}", verdict.explanation);
        } else {
            let _ = writeln!(text, "{}", tribunal_results::headline(artifact).sentence);
        }
    }
    text
}

/// The verdict on the results, if some run could not compare them.
fn undecided(variant: &Variant) -> Option<&GuaranteeVerdict> {
    let verdict = variant.verdict(Guarantee::ResultsEqualModel.name())?;
    (verdict.undecided > 0 || verdict.outcome == Outcome::NotTested).then_some(verdict)
}
