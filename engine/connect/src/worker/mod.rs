//! The worker: it runs connectors side by side, each with one task, until it is stopped or one of them fails.

mod acknowledged;
mod dead_letters;
mod offsets;
mod sink_task;
mod source_task;
mod sweep;
mod topics;
mod written;

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tribunal_engine::client::{Admin, ClientError, ClientSecurity, Consumer, Kafka, Outcome, Producer};
use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform, watch};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::{Duration, Instant};

use self::offsets::OffsetStore;
use crate::capture::{Capture, CaptureConfig};
use crate::config::{SinkConfig, SourceConfig, is_class, log_without_effect};
use crate::{Error, FileSink, FileSource, Postgres, PostgresConfig, Settings, Sink, Source, WorkerConfig};

/// The wait before a call is repeated after [`Error::Retriable`].
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Why a worker has stopped.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{}{error}", connector.as_ref().map(|name| format!("connector {name}: ")).unwrap_or_default())]
pub struct Failed {
    /// The connector that failed; `None` if the worker could not start, or a broker has refused it.
    pub connector: Option<String>,
    /// Why.
    pub error: Error,
}

/// What the tasks of a worker share.
struct Shared<P: Platform> {
    kafka: Kafka<P>,
    admin: Admin<P>,
    config: WorkerConfig,
    offsets: OffsetStore<P>,
    stopping: watch::Sender<bool>,
}

type Task<P> = Box<dyn FnOnce(Rc<Shared<P>>) -> LocalBoxFuture<'static, Result<(), Error>>>;

/// A standalone worker.
pub struct Worker<P: Platform> {
    kafka: Kafka<P>,
    config: WorkerConfig,
    tasks: Vec<(String, Task<P>)>,
}

impl<P: Platform> Worker<P> {
    /// A worker without connectors. It uses the cluster of `kafka`, and does nothing before it runs.
    #[must_use]
    pub fn new(kafka: &Kafka<P>, config: WorkerConfig) -> Worker<P> {
        Worker {
            kafka: kafka.fork().with_security(&config.own_security.clone().into()),
            config,
            tasks: Vec::new(),
        }
    }

    /// Adds the built-in connector that `connector.class` names.
    ///
    /// # Errors
    /// [`Error::Config`] with every setting that is missing, invalid or not supported.
    pub fn add(&mut self, mut settings: Settings) -> Result<(), Error> {
        let (class, platform) = (settings.required("connector.class"), self.kafka.platform().clone());
        let is = |known: &str| is_class(&class, known, "Connector");
        if is("org.apache.kafka.connect.file.FileStreamSourceConnector") {
            self.add_source(FileSource::new(platform.clock().clone(), &mut settings), settings)
        } else if is("org.apache.kafka.connect.file.FileStreamSinkConnector") {
            self.add_sink(FileSink::new(&mut settings), settings)
        } else if is(PostgresConfig::CLASS) || class == "PostgresSource" {
            let (capture, clock) = (CaptureConfig::new(&mut settings), platform.clock().clone());
            let own = PostgresConfig::new(&mut settings);
            let config = SourceConfig::new(&self.config, &mut settings);
            let database = Postgres::new(platform, own, &capture, config.connector.key_converter);
            self.push_source(Capture::new(clock, database, capture), config, settings)
        } else {
            if !class.is_empty() {
                let known = format!(
                    "the connectors are FileStreamSource, FileStreamSink and {}",
                    PostgresConfig::CLASS
                );
                settings.invalid("connector.class", &class, known);
            }
            Err(settings.abandon())
        }
    }

    /// Adds a source. The settings are those that it has not taken itself; they must have a `name`.
    ///
    /// # Errors
    /// As for [`Worker::add`].
    pub fn add_source(&mut self, source: impl Source + 'static, mut settings: Settings) -> Result<(), Error> {
        let config = SourceConfig::new(&self.config, &mut settings);
        self.push_source(source, config, settings)
    }

    fn push_source(
        &mut self,
        source: impl Source + 'static,
        config: SourceConfig,
        settings: Settings,
    ) -> Result<(), Error> {
        let name = config.connector.name.clone();
        self.push(name, settings, Box::new(|shared| source_task::run(shared, config, source).boxed_local()))
    }

    /// Adds a sink. The settings are those that it has not taken itself; they must have a `name` and `topics`.
    ///
    /// # Errors
    /// As for [`Worker::add`].
    pub fn add_sink(&mut self, sink: impl Sink + 'static, mut settings: Settings) -> Result<(), Error> {
        let config = SinkConfig::new(&self.config, &mut settings);
        let name = config.connector.name.clone();
        self.push(name, settings, Box::new(|shared| sink_task::run(shared, config, sink).boxed_local()))
    }

    fn push(&mut self, name: String, mut settings: Settings, task: Task<P>) -> Result<(), Error> {
        if self.tasks.iter().any(|(other, _)| *other == name) {
            settings.invalid("name", &name, "another connector has this name");
        }
        log_without_effect(&format!("connector {name}"), &settings.finish()?);
        self.tasks.push((name, task));
        Ok(())
    }

    /// Runs the connectors until `stop` ends, or all sources are exhausted. Then they store their offsets. The worker outlasts any
    /// outage of the cluster.
    ///
    /// # Errors
    /// The first connector that fails, or a refused login. The others are stopped in the same way, so a supervisor can restart the worker.
    pub async fn run_until(self, stop: impl Future<Output = ()>) -> Result<(), Failed> {
        let Worker { kafka, config, tasks } = self;
        let kafka = kafka
            .with_security(&ClientSecurity { admin: config.security.admin.clone(), ..Default::default() });
        let (admin, offsets) = (kafka.admin(), OffsetStore::default());
        let shared = Rc::new(Shared { kafka, admin, config, offsets, stopping: watch::Sender::new(false) });
        let run = async {
            let Some(opened) = shared.unless_stopped(shared.offsets.open(&shared)).await else {
                return Ok(());
            };
            opened.map_err(|error| Failed { connector: None, error })?;
            let mut running: FuturesUnordered<_> = tasks
                .into_iter()
                .map(|(name, task)| task(Rc::clone(&shared)).map(|ended| (name, ended)))
                .collect();
            let mut result = Ok(());
            while let Some((name, ended)) = running.next().await {
                match ended {
                    Ok(()) => tracing::info!("connector {name} has stopped"),
                    Err(error) if result.is_ok() => {
                        shared.stopping.send_replace(true);
                        result = Err(Failed { connector: Some(name), error });
                    }
                    Err(error) => tracing::error!("connector {name}: {error}"),
                }
            }
            result
        };
        let refusal = shared.kafka.refusal();
        let result = match select(pin!(refusal.unless(stop)), pin!(run)).await {
            Either::Left((_, run)) => {
                shared.stopping.send_replace(true);
                run.await
            }
            Either::Right((result, _)) => result,
        };
        refusal
            .error()
            .map_or(result, |error| Err(Failed { connector: None, error: Error::Fatal(error.to_string()) }))
    }
}

impl<P: Platform> Shared<P> {
    fn clock(&self) -> &P::Clock {
        self.kafka.platform().clock()
    }

    fn now(&self) -> Instant {
        self.clock().now().mono
    }

    /// What `work` gives, unless the worker stops first.
    async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stopping = self.stopping.subscribe();
        match select(pin!(stopping.wait_for(|stopping| *stopping)), pin!(work)).await {
            Either::Left(_) => None,
            Either::Right((result, _)) => Some(result),
        }
    }

    /// Repeats a call of a connector until it succeeds or fails for good.
    async fn retry<T>(
        &self,
        name: &str,
        mut call: impl AsyncFnMut() -> Result<T, Error>,
    ) -> Result<T, Error> {
        loop {
            match call().await {
                Err(Error::Retriable(problem)) => self.back_off(name, &problem).await,
                result => return result,
            }
        }
    }

    async fn back_off(&self, name: &str, problem: &str) {
        tracing::warn!("connector {name}: {problem}; trying again");
        self.clock().sleep(RETRY_BACKOFF).await;
    }

    fn producer(
        &self,
        client: &str,
        settings: &Properties,
        security: &ClientSecurity,
    ) -> Result<Producer<P>, Error> {
        let kafka = self.kafka.fork().with_security(security).client_id(client);
        kafka.producer(&pairs(settings)).map_err(|errors| Error::Config(vec![errors.to_string()]))
    }

    fn consumer(
        &self,
        client: &str,
        settings: &Properties,
        security: &ClientSecurity,
    ) -> Result<Consumer<P>, Error> {
        let kafka = self.kafka.fork().with_security(security).client_id(client);
        kafka.consumer(&pairs(settings)).map_err(|errors| Error::Config(vec![errors.to_string()]))
    }
}

/// Fails if a fetch would fail again in the same way.
fn check_fetch(partition: &TopicPartition, error: ErrorCode) -> Result<(), Error> {
    let advice = match error {
        ErrorCode::TopicAuthorizationFailed => "Allow Read on the topic",
        ErrorCode::CorruptMessage => "A batch is corrupt; restore it, or move the offset past it",
        _ => {
            tracing::warn!("cannot read {partition}: {error}; trying again");
            return Ok(());
        }
    };
    Err(Error::Fatal(format!("cannot read {partition}: {error}. {advice}")))
}

fn all<T>(results: impl Iterator<Item = Result<T, ClientError>>) -> Outcome<Vec<T>> {
    results.collect::<Result<_, _>>().map_or_else(Outcome::Failed, Outcome::Ok)
}

fn pairs(settings: &Properties) -> Vec<(&str, &str)> {
    settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}
