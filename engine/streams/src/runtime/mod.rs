//! Runs a topology against a cluster, with our consumer and producer, on any platform.

mod active;
mod config;
mod epochs;
mod instance;
mod observer;
mod reset;
mod restore;
mod topics;
mod writer;

use std::io;
use std::rc::Rc;

use tribunal_engine::client::{Admin, Kafka};
use tribunal_engine::driver::Platform;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::variant::{ProtocolVariant, StreamsBug};

pub use config::{Config, ProcessingGuarantee};
pub use observer::Observer;
pub use topics::internal_topics;

use crate::{Backend, Builder, Dropped, Error, MemoryBackend, OnUnreadable, Plan};

/// What an instance goes through.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// Its stores are restored, and it processes these partitions.
    Running {
        /// The partitions of its tasks.
        partitions: Vec<TopicPartition>,
        /// The changelog records that it had to read.
        restored: u64,
    },
    /// It has committed.
    Committed {
        /// The records that it has processed since the commit before, including those of repartition topics.
        records: u64,
        /// Those of them that had no effect.
        dropped: Dropped,
    },
    /// It drops its uncommitted work, and goes on from the last commit.
    Restarting {
        /// What went wrong.
        reason: Error,
    },
    /// A source no longer has the records at its position, because of retention or an unclean election.
    InputLost {
        /// The partition.
        partition: TopicPartition,
        /// The position before.
        from: i64,
        /// Where it goes on.
        to: i64,
    },
    /// A fetch from a source or a changelog has failed with an error that may pass, and is repeated.
    FetchFailed {
        /// The partition.
        partition: TopicPartition,
        /// What the broker has answered.
        error: ErrorCode,
    },
}

/// Why an instance cannot go on as it is.
enum Failure {
    /// It starts again from the last commit.
    Passing(Error),
    /// It stops.
    Fatal(Error),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Fatal(error)
    }
}

type OpenBackend = Rc<dyn Fn(&TopicPartition) -> io::Result<Box<dyn Backend>>>;

/// A topology and its settings. Each call of [`Application::run`] is one instance, on the calling thread; instances with the same
/// `application.id` share the work.
#[derive(Clone)]
pub struct Application {
    config: Config,
    topology: Rc<dyn Fn(&Builder)>,
    listener: Rc<dyn Fn(&Event)>,
    backend: Option<OpenBackend>,
    observer: Option<Rc<dyn Observer>>,
    bug: StreamsBug,
}

impl Application {
    /// With this `application.id`, and Kafka Streams' defaults.
    pub fn new(id: &str, topology: impl Fn(&Builder) + 'static) -> Application {
        Application::with_config(Config::new(id), topology)
    }

    /// With these settings.
    pub fn with_config(config: Config, topology: impl Fn(&Builder) + 'static) -> Application {
        Application {
            config,
            topology: Rc::new(topology),
            listener: Rc::new(|_| {}),
            backend: None,
            observer: None,
            bug: StreamsBug::None,
        }
    }

    /// Sets `processing.guarantee`.
    #[must_use]
    pub fn guarantee(mut self, guarantee: ProcessingGuarantee) -> Application {
        self.config.guarantee = guarantee;
        self
    }

    /// Sets what happens to a record that cannot be read.
    #[must_use]
    pub fn on_unreadable(mut self, action: OnUnreadable) -> Application {
        self.config.on_unreadable = action;
        self
    }

    /// Changes settings by their names; see [`Config::set`].
    ///
    /// # Errors
    /// The first that does not exist or has an invalid value.
    pub fn settings(mut self, settings: &[(&str, &str)]) -> Result<Application, Error> {
        settings.iter().try_for_each(|(name, value)| self.config.set(name, value))?;
        Ok(self)
    }

    /// Calls a function for each [`Event`], for example to log it.
    #[must_use]
    pub fn on_event(self, listener: impl Fn(&Event) + 'static) -> Application {
        Application { listener: Rc::new(listener), ..self }
    }

    /// Keeps the state of each changelog partition in a backend of your own.
    #[must_use]
    pub fn backend(
        self,
        open: impl Fn(&TopicPartition) -> io::Result<Box<dyn Backend>> + 'static,
    ) -> Application {
        Application { backend: Some(Rc::new(open)), ..self }
    }

    /// Tells an observer what the instance does.
    #[must_use]
    pub fn observed_by(self, observer: Rc<dyn Observer>) -> Application {
        Application { observer: Some(observer), ..self }
    }

    /// Takes the injected bug of `variant`, if it has one for streams.
    #[must_use]
    pub fn with_variant(self, variant: ProtocolVariant) -> Application {
        Application { bug: variant.streams, ..self }
    }

    /// Its topics and stores.
    ///
    /// # Errors
    /// The settings or the topology are invalid.
    pub fn plan(&self) -> Result<Plan, Error> {
        self.config.check()?;
        Plan::of(&self.config.application, &*self.topology)
    }

    /// Creates the internal topics, joins the group and processes records.
    ///
    /// # Errors
    /// Only for what would fail again: see [`Error`]. Once it has started, it outlasts any outage of the cluster.
    pub async fn run<P: Platform>(&self, kafka: &Kafka<P>) -> Result<(), Error> {
        self.run_until(kafka, std::future::pending()).await
    }

    /// The same until `stop` ends. Then it commits, and leaves the group.
    ///
    /// # Errors
    /// As for [`Application::run`].
    pub async fn run_until<P: Platform>(
        &self,
        kafka: &Kafka<P>,
        stop: impl Future<Output = ()>,
    ) -> Result<(), Error> {
        let kafka = kafka.fork();
        let refusal = kafka.refusal().clone();
        let ended = refusal.unless(instance::run(self.clone(), kafka, stop)).await;
        ended.map_err(|error| Error::Cluster { action: "go on".to_owned(), error })?
    }

    /// Sets the offsets of all sources to their start and deletes the internal topics, so that the next run processes everything
    /// again. Instances discard their local state by themselves. Output topics keep their records.
    ///
    /// # Errors
    /// An instance is still running, or the cluster refuses. A reset that has failed can be repeated.
    pub async fn reset<P: Platform>(&self, kafka: &Kafka<P>) -> Result<(), Error> {
        reset::reset(self, kafka).await
    }

    fn admin<P: Platform>(&self, kafka: &Kafka<P>) -> Result<Admin<P>, Error> {
        let admin = kafka.admin_like_consumer(&self.config.consumer_settings());
        admin.map_err(|errors| Error::Config(errors.to_string()))
    }

    fn tell(&self, event: &Event) {
        (self.listener)(event);
    }

    /// As in Kafka Streams, a missing permission or a batch that cannot be read is fatal.
    fn fetch_failed(&self, partition: TopicPartition, error: ErrorCode) -> Result<(), Error> {
        let may_pass = error.is_retriable() || error == ErrorCode::UnknownServerError;
        if !may_pass || error == ErrorCode::CorruptMessage {
            return Err(Error::Fetch { partition, error });
        }
        self.tell(&Event::FetchFailed { partition, error });
        Ok(())
    }

    fn open_backend(&self, changelog: &TopicPartition) -> io::Result<Box<dyn Backend>> {
        if let Some(open) = &self.backend {
            return open(changelog);
        }
        #[cfg(feature = "persistent")]
        if let Some(directory) = &self.config.state_directory {
            let file = format!("{}-{}.redb", changelog.topic, changelog.partition);
            return Ok(Box::new(crate::FileBackend::open(
                &directory.join(&self.config.application).join(file),
            )?));
        }
        Ok(Box::new(MemoryBackend::default()))
    }
}
