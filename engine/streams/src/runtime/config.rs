//! The settings of an application, under the names of Kafka Streams.

use std::path::PathBuf;

use tribunal_engine::config::{Properties, Scope, key};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::{Error, OnUnreadable};

/// `processing.guarantee`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ProcessingGuarantee {
    /// No input is lost, but after a failure some is processed again: outputs repeat, and aggregates can count it twice.
    #[default]
    AtLeastOnce,
    /// Outputs, changelog records and offsets are committed in one transaction (`exactly_once_v2`).
    ExactlyOnce,
}

/// The runtime needs these values, so they cannot be set.
const FIXED: [(Scope, &str, &str); 3] = [
    (Scope::Consumer, "enable.auto.commit", "false"),
    (Scope::Consumer, "group.protocol", "classic"),
    // It gives the partitions of one task to one member.
    (Scope::Consumer, "partition.assignment.strategy", "org.apache.kafka.clients.consumer.RangeAssignor"),
];
const FIXED_FOR_EXACTLY_ONCE: [(Scope, &str, &str); 3] = [
    (Scope::Consumer, "isolation.level", "read_committed"),
    (Scope::Producer, "enable.idempotence", "true"),
    (Scope::Producer, "acks", "all"),
];

/// The settings of an application.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Config {
    /// `application.id`: the name of the consumer group, and the prefix of internal topics.
    pub application: String,
    /// `processing.guarantee`.
    pub guarantee: ProcessingGuarantee,
    /// `commit.interval.ms`, if it is set.
    pub commit_interval: Option<Duration>,
    /// `max.task.idle.ms`; `None` for -1.
    pub task_idle_max: Option<Duration>,
    /// `replication.factor` of internal topics; -1 for the broker's default.
    pub replication_factor: i16,
    /// `repartition.purge.interval.ms`.
    pub purge_interval: Duration,
    /// `state.dir`. Without it, state is kept in memory.
    pub state_directory: Option<PathBuf>,
    /// `deserialization.exception.handler` and `errors.dead.letter.queue.topic.name`.
    pub on_unreadable: OnUnreadable,
    /// The settings of its consumers, of its producer and of its internal topics, without their prefixes.
    pub consumer: Properties,
    /// See [`Config::consumer`].
    pub producer: Properties,
    /// See [`Config::consumer`].
    pub topic: Properties,
}

impl Config {
    /// Kafka Streams' defaults.
    #[must_use]
    pub fn new(application: &str) -> Config {
        Config {
            application: application.to_owned(),
            guarantee: ProcessingGuarantee::default(),
            commit_interval: None,
            task_idle_max: Some(Duration::ZERO),
            replication_factor: -1,
            purge_interval: Duration::from_secs(30),
            state_directory: None,
            on_unreadable: OnUnreadable::Stop,
            consumer: Properties::new(),
            producer: Properties::new(),
            topic: Properties::new(),
        }
    }

    /// Sets one of Kafka Streams' settings, or one of its clients' with or without the prefix `consumer.`, `producer.` or `topic.`.
    ///
    /// # Errors
    /// [`Error::Config`] if there is no such setting here, or the value is invalid.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), Error> {
        let expected = |what: &str| Error::Config(format!("{name}={value}: expected {what}"));
        let millis =
            || value.parse().map(Duration::from_millis).map_err(|_| expected("a number of milliseconds"));
        match name {
            "application.id" => value.clone_into(&mut self.application),
            "processing.guarantee" => {
                self.guarantee = match value {
                    "at_least_once" => ProcessingGuarantee::AtLeastOnce,
                    "exactly_once_v2" => ProcessingGuarantee::ExactlyOnce,
                    _ => return Err(expected("at_least_once or exactly_once_v2")),
                }
            }
            "commit.interval.ms" => self.commit_interval = Some(millis()?),
            "repartition.purge.interval.ms" => self.purge_interval = millis()?,
            "max.task.idle.ms" => self.task_idle_max = (value != "-1").then(millis).transpose()?,
            "replication.factor" => {
                let replicas = value.parse().ok().filter(|replicas| *replicas == -1 || *replicas > 0);
                self.replication_factor = replicas.ok_or_else(|| expected("a number of replicas, or -1"))?;
            }
            "state.dir" if cfg!(feature = "persistent") => self.state_directory = Some(value.into()),
            "state.dir" => {
                return Err(Error::Config("state.dir needs the Cargo feature `persistent`".to_owned()));
            }
            "errors.dead.letter.queue.topic.name" => {
                self.on_unreadable = OnUnreadable::DeadLetter(value.to_owned());
            }
            "deserialization.exception.handler" => match value.rsplit('.').next() {
                Some("LogAndFailExceptionHandler") => self.on_unreadable = OnUnreadable::Stop,
                Some("LogAndContinueExceptionHandler") if self.on_unreadable == OnUnreadable::Stop => {
                    self.on_unreadable = OnUnreadable::Skip;
                }
                Some("LogAndContinueExceptionHandler") => {}
                _ => return Err(expected("LogAndFailExceptionHandler or LogAndContinueExceptionHandler")),
            },
            _ => return self.set_of_client(name, value),
        }
        Ok(())
    }

    fn set_of_client(&mut self, name: &str, value: &str) -> Result<(), Error> {
        let scopes = [
            (Scope::Consumer, "consumer.", &mut self.consumer),
            (Scope::Producer, "producer.", &mut self.producer),
            (Scope::Topic, "topic.", &mut self.topic),
        ];
        let mut is_known = false;
        for (scope, prefix, properties) in scopes {
            let own = name.strip_prefix(prefix).or((scope != Scope::Topic).then_some(name));
            if let Some(own) = own.filter(|own| key(scope, own).is_some()) {
                properties.insert(own.to_owned(), value.to_owned());
                is_known = true;
            }
        }
        // The value may be a password.
        is_known.then_some(()).ok_or_else(|| {
            Error::Config(format!(
                "{name} is not a supported setting of a streams application or of its clients"
            ))
        })
    }

    /// Whether `processing.guarantee` is `exactly_once_v2`.
    #[must_use]
    pub fn is_exactly_once(&self) -> bool {
        self.guarantee == ProcessingGuarantee::ExactlyOnce
    }

    /// The time between commits: as set, or 100 ms with exactly-once processing and 30 s without.
    #[must_use]
    pub fn effective_commit_interval(&self) -> Duration {
        self.commit_interval.unwrap_or(Duration::from_millis(if self.is_exactly_once() {
            100
        } else {
            30_000
        }))
    }

    fn fixed(&self) -> impl Iterator<Item = &(Scope, &str, &str)> {
        FIXED.iter().chain(FIXED_FOR_EXACTLY_ONCE.iter().filter(|_| self.is_exactly_once()))
    }

    /// Looks for settings that contradict what the runtime needs.
    ///
    /// # Errors
    /// [`Error::Config`] with the first of them.
    pub fn check(&self) -> Result<(), Error> {
        TopicName::check(&self.application).map_err(|why| {
            Error::Config(format!("application.id must be usable in the name of a topic: {why}"))
        })?;
        if self.consumer.contains_key("group.id") || self.producer.contains_key("transactional.id") {
            return Err(Error::Config(
                "group.id and transactional.id follow from application.id, and cannot be set".to_owned(),
            ));
        }
        let differs = |(scope, name, needed): &&(Scope, &str, &str)| {
            let set = if *scope == Scope::Consumer { &self.consumer } else { &self.producer };
            set.get(*name).is_some_and(|value| value != needed && (*name, value.as_str()) != ("acks", "-1"))
        };
        self.fixed().find(differs).map_or(Ok(()), |(_, name, needed)| {
            Err(Error::Config(format!("{name} must be {needed}; remove the setting")))
        })
    }

    fn of_client<'a>(
        &'a self,
        scope: Scope,
        defaults: &[(&'a str, &'a str)],
        set: &'a Properties,
    ) -> Vec<(&'a str, &'a str)> {
        let set = set.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let fixed = self.fixed().filter(|fixed| fixed.0 == scope).map(|(_, name, value)| (*name, *value));
        defaults.iter().copied().chain(set).chain(fixed).collect()
    }

    /// The settings of the group's member. Later ones replace earlier ones.
    #[must_use]
    pub fn consumer_settings(&self) -> Vec<(&str, &str)> {
        let defaults = [
            ("group.id", self.application.as_str()),
            ("auto.offset.reset", "earliest"),
            ("max.poll.records", "1000"),
        ];
        self.of_client(Scope::Consumer, &defaults, &self.consumer)
    }

    /// The settings of the consumer that reads changelogs, outside the group.
    pub(super) fn restorer_settings(&self) -> Vec<(&str, &str)> {
        let mut settings = self.consumer_settings();
        settings.retain(|(name, _)| !name.starts_with("group."));
        settings.extend([
            ("auto.offset.reset", "earliest"),
            ("isolation.level", "read_committed"),
            ("max.poll.records", "10000"),
        ]);
        settings
    }

    /// The settings of the producer, without its `transactional.id`. Later ones replace earlier ones.
    #[must_use]
    pub fn producer_settings(&self) -> Vec<(&str, &str)> {
        self.of_client(
            Scope::Producer,
            &[("linger.ms", "100"), ("transaction.timeout.ms", "10000")],
            &self.producer,
        )
    }
}
