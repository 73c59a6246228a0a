//! The stream processing applications of a plan.

use std::sync::Arc;

use tribunal_engine::config::{ConfigError, ConsumerConfig, ProducerConfig, Properties};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;
use tribunal_stream_model::Program;
use tribunal_streams::{Config, ProcessingGuarantee, RawRecord};

use super::{Plan, member_host};

type Checked<T> = Result<T, Vec<ConfigError>>;

/// Each guarantee with its name in scenario files.
pub const PROCESSING_GUARANTEES: &[(&str, ProcessingGuarantee)] = &[
    ("at-least-once", ProcessingGuarantee::AtLeastOnce),
    ("exactly-once", ProcessingGuarantee::ExactlyOnce),
];

/// A user's own program, for the `[stream.NAME]` that has no `steps`.
#[derive(Clone, PartialEq, Debug)]
pub struct OwnProgram {
    /// A topology or a function.
    pub program: Program,
    /// The records that are written during the load, at even intervals, each with its topic.
    pub input: Arc<[(TopicName, RawRecord)]>,
    /// The topics that a function writes. Those of a topology follow from it.
    pub outputs: Vec<TopicName>,
}

/// One application.
#[derive(Clone, PartialEq, Debug)]
pub struct StreamPlan {
    /// Name of its table.
    pub name: String,
    /// What its instances run.
    pub program: Program,
    /// Instances at first.
    pub instances: u32,
    /// Most instances that faults may add.
    pub added_max: u32,
    /// Its settings. The `application.id` is also that of its group.
    pub config: Config,
    /// Those of its consumer, with defaults.
    pub consumer: ConsumerConfig,
    /// Those of its producer.
    pub producer: ProducerConfig,
    /// The topics of the scenario that it reads.
    pub sources: Vec<TopicName>,
    /// The topics of the scenario that it writes.
    pub sinks: Vec<TopicName>,
    /// Its repartition topics.
    pub repartitions: Vec<TopicName>,
    /// Its changelog topics.
    pub changelogs: Vec<TopicName>,
    /// The input of a user's own program.
    pub input: Arc<[(TopicName, RawRecord)]>,
}

impl StreamPlan {
    /// Names of its hosts: one for each instance, those that faults may add at the end.
    #[must_use]
    pub fn hosts(&self) -> Vec<String> {
        (0..self.instances + self.added_max).map(|number| member_host(&self.name, number)).collect()
    }

    /// The id of its consumer group, unless it is a function with clients of its own.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        (!matches!(self.program, Program::Function(_))).then_some(&self.config.application)
    }

    /// The topics that its group reads.
    pub fn inputs(&self) -> impl Iterator<Item = &TopicName> {
        self.sources.iter().chain(&self.repartitions)
    }

    /// The topics that it writes.
    pub fn outputs(&self) -> impl Iterator<Item = &TopicName> {
        self.sinks.iter().chain(&self.repartitions).chain(&self.changelogs)
    }

    /// Every topic that it reads or writes.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.sources.iter().chain(self.outputs())
    }

    /// Whether only streams may use a topic, because its records are not those of producers.
    #[must_use]
    pub fn owns(&self, topic: &TopicName) -> bool {
        self.outputs().any(|own| own == topic)
            || !matches!(self.program, Program::Steps(_)) && self.sources.contains(topic)
    }

    /// Whether it writes one result for each window.
    #[must_use]
    pub fn has_final_results(&self) -> bool {
        matches!(&self.program, Program::Steps(steps) if steps.aggregate.as_ref().is_some_and(|aggregate| aggregate.is_final))
    }

    /// How long its input may take to be committed in every stage.
    fn time_for_commits(&self) -> Duration {
        let stages = u32::try_from(self.repartitions.len() + 1).unwrap_or(u32::MAX);
        let idle = self.config.task_idle_max.unwrap_or_default();
        (self.config.effective_commit_interval().saturating_add(idle).saturating_add(self.producer.linger))
            .saturating_mul(stages)
    }

    /// The settings of the consumer and of the producer that an application starts.
    pub(crate) fn clients(config: &Config) -> (Checked<ConsumerConfig>, Checked<ProducerConfig>) {
        let properties = |settings: Vec<(&str, &str)>| -> Properties {
            settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
        };
        let mut of_producer = config.producer_settings();
        of_producer
            .extend(config.is_exactly_once().then_some(("transactional.id", config.application.as_str())));
        (
            ConsumerConfig::from_properties(&properties(config.consumer_settings())),
            ProducerConfig::from_properties(&properties(of_producer)),
        )
    }
}

impl Plan {
    /// The application of a table.
    #[must_use]
    pub fn stream(&self, name: &str) -> Option<&StreamPlan> {
        self.streams.iter().find(|stream| stream.name == name)
    }

    /// How long streams may take to commit their input. Each may read the results of the one before.
    pub(super) fn time_for_streams(&self) -> Duration {
        self.streams.iter().map(StreamPlan::time_for_commits).fold(Duration::ZERO, Duration::saturating_add)
    }

    /// Changes the settings of every stream that accepts the change. A function has settings of its own.
    pub(super) fn change_streams(&mut self, change: impl Fn(&mut Config)) {
        for stream in self.streams.iter_mut().filter(|stream| stream.group().is_some()) {
            let mut config = stream.config.clone();
            change(&mut config);
            if let (Ok(()), (Ok(consumer), Ok(producer))) = (config.check(), StreamPlan::clients(&config)) {
                (stream.config, stream.consumer, stream.producer) = (config, consumer, producer);
            }
        }
    }
}
