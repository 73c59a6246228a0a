//! Clients of one cluster with little ceremony: where it is, and Kafka's settings by their names.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use tribunal_engine::client::{Kafka, NewTopic, ProducerRecord, block_on};
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     block_on(async {
//!         let kafka = Kafka::connect("127.0.0.1:9092")?;
//!         kafka.admin().create_topic(NewTopic::new("orders", 3, 3)).await.into_result()?;
//!         let producer = kafka.producer(&[("acks", "all"), ("compression.type", "lz4")])?;
//!         producer.send(ProducerRecord::new("orders", "a book").key("customer-7")).await.into_result()?;
//!
//!         let consumer = kafka.consumer(&[("group.id", "billing"), ("auto.offset.reset", "earliest")])?;
//!         consumer.subscribe(["orders"], ())?;
//!         for record in consumer.poll(Duration::from_secs(30)).await {
//!             println!("{}@{}: {:?}", record.partition, record.offset, record.value);
//!         }
//!         consumer.commit_sync(None).await.into_result()?;
//!         Ok(())
//!     })
//! }
//! ```

use std::cell::RefCell;

use tribunal_security::{ClientSecurity, Security, is_setting};

use super::{Admin, Bootstrap, ClusterConfig, Consumer, ExactlyOnce, Producer, Refusal};
use crate::config::placeholders::{self, Unprovided};
use crate::config::{ConfigErrors, ConsumerConfig, ProducerConfig, Properties};
use crate::driver::Platform;
use crate::id::Endpoint;
use crate::rng::Rng;
use crate::variant::Sequencing;

/// A security setting is missing, invalid or not supported. The message has no secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct SecurityError(String);

/// Starts clients of one cluster.
pub struct Kafka<P: Platform> {
    platform: P,
    bootstrap: Vec<Endpoint>,
    security: ClientSecurity,
    refusal: Refusal,
    client_id: String,
    sequencing: Sequencing,
    rng: RefCell<Rng>,
}

impl<P: Platform> Kafka<P> {
    /// Clients that run on `platform` and ask these brokers first: those of a simulation, for example. What they leave to
    /// chance comes from `rng`.
    #[must_use]
    pub fn on(platform: P, bootstrap: Vec<Endpoint>, rng: Rng) -> Kafka<P> {
        Kafka {
            platform,
            bootstrap,
            security: ClientSecurity::default(),
            refusal: Refusal::default(),
            client_id: "tribunal".to_owned(),
            sequencing: Sequencing::Strict,
            rng: RefCell::new(rng),
        }
    }

    /// The `client.id` of clients that are started from now on.
    #[must_use]
    pub fn client_id(self, name: &str) -> Kafka<P> {
        Kafka { client_id: name.to_owned(), ..self }
    }

    /// TLS and SASL for clients that are started from now on, in Java's or librdkafka's names. Other settings are not used.
    ///
    /// # Errors
    /// There is no security setting, or one that is wrong. Only a file can have the placeholders of config providers.
    pub fn secured(self, settings: &[(&str, &str)]) -> Result<Kafka<P>, SecurityError> {
        let mut settings = properties(settings);
        settings.retain(|name, _| is_setting(name));
        let has_placeholder =
            |value: &str| placeholders::replace(value, Unprovided::Refused, |_, _, _| None).is_err();
        if let Some((name, _)) = settings.iter().find(|(_, value)| has_placeholder(value)) {
            return Err(SecurityError(format!(
                "`{name}` has a placeholder, which only `secured_by` resolves; pass the value itself"
            )));
        }
        self.secured_with(settings)
    }

    fn secured_with(self, settings: Properties) -> Result<Kafka<P>, SecurityError> {
        let security = Security::new(settings);
        match security.map_err(SecurityError)? {
            none if none == Security::default() => {
                Err(SecurityError("`security.protocol` is missing".to_owned()))
            }
            security => Ok(self.with_security(&security.into())),
        }
    }

    /// The same with settings that were read before. A kind of client that has none keeps its own.
    #[must_use]
    pub fn with_security(self, security: &ClientSecurity) -> Kafka<P> {
        let security = ClientSecurity {
            admin: security.admin.or(&self.security.admin),
            producer: security.producer.or(&self.security.producer),
            consumer: security.consumer.or(&self.security.consumer),
        };
        Kafka { security, ..self }
    }

    /// Tells when a broker has refused one of its clients, or one of a fork's.
    pub fn refusal(&self) -> &Refusal {
        &self.refusal
    }

    /// How producers that are started from now on treat sequence numbers. A simulation of Kafka's own programs needs Java's way.
    #[doc(hidden)]
    #[must_use]
    pub fn sequencing(self, sequencing: Sequencing) -> Kafka<P> {
        Kafka { sequencing, ..self }
    }

    /// Starts an admin client.
    #[must_use]
    pub fn admin(&self) -> Admin<P> {
        self.admin_with(ClusterConfig::default())
    }

    /// The same with other timeouts.
    #[doc(hidden)]
    #[must_use]
    pub fn admin_with(&self, config: ClusterConfig) -> Admin<P> {
        let (platform, bootstrap, rng) = self.next(&self.security.admin);
        Admin::start(platform, bootstrap, &self.client_id, config, rng)
    }

    /// The same with the timeouts of a consumer that has these settings.
    ///
    /// # Errors
    /// Every setting that does not exist or has a bad value.
    #[doc(hidden)]
    pub fn admin_like_consumer(&self, settings: &[(&str, &str)]) -> Result<Admin<P>, ConfigErrors> {
        Ok(self.admin_with(ClusterConfig::from(&ConsumerConfig::from_properties(&properties(settings))?)))
    }

    /// Starts a producer.
    ///
    /// # Errors
    /// Every setting that does not exist or has a bad value.
    pub fn producer(&self, settings: &[(&str, &str)]) -> Result<Producer<P>, ConfigErrors> {
        let config = ProducerConfig::from_properties(&properties(settings))?;
        Ok(self.producer_with(ProducerConfig { sequencing: self.sequencing, ..config }))
    }

    /// The same with settings that were read before.
    #[doc(hidden)]
    #[must_use]
    pub fn producer_with(&self, config: ProducerConfig) -> Producer<P> {
        let (platform, bootstrap, rng) = self.next(&self.security.producer);
        Producer::start(platform, bootstrap, &self.client_id, config, rng)
    }

    /// Starts a consumer.
    ///
    /// # Errors
    /// Every setting that does not exist or has a bad value.
    pub fn consumer(&self, settings: &[(&str, &str)]) -> Result<Consumer<P>, ConfigErrors> {
        Ok(self.consumer_with(ConsumerConfig::from_properties(&properties(settings))?))
    }

    /// The same with settings that were read before.
    #[doc(hidden)]
    #[must_use]
    pub fn consumer_with(&self, config: ConsumerConfig) -> Consumer<P> {
        let (platform, bootstrap, rng) = self.next(&self.security.consumer);
        Consumer::start(platform, bootstrap, &self.client_id, config, rng)
    }

    /// Starts a member of a group that writes what comes of its records in transactions. Its consumer reads committed records only,
    /// and commits nothing by itself, unless the settings say otherwise.
    ///
    /// # Errors
    /// Every setting that does not exist or has a bad value.
    pub fn exactly_once(
        &self,
        consumer: &[(&str, &str)],
        producer: &[(&str, &str)],
    ) -> Result<ExactlyOnce<P>, ConfigErrors> {
        let usual = [("enable.auto.commit", "false"), ("isolation.level", "read_committed")];
        let consumer: Vec<(&str, &str)> = usual.into_iter().chain(consumer.iter().copied()).collect();
        Ok(ExactlyOnce::new(self.consumer(&consumer)?, self.producer(producer)?))
    }

    /// The brokers that its clients ask first.
    pub fn bootstrap(&self) -> &[Endpoint] {
        &self.bootstrap
    }

    /// What its clients run on.
    pub fn platform(&self) -> &P {
        &self.platform
    }

    /// A number from its stream of randomness.
    pub fn random(&self) -> u64 {
        self.rng.borrow_mut().next_u64()
    }

    /// Another starter of clients for the same cluster, with a stream of randomness of its own.
    #[must_use]
    pub fn fork(&self) -> Kafka<P> {
        Kafka {
            platform: self.platform.clone(),
            bootstrap: self.bootstrap.clone(),
            security: self.security.clone(),
            refusal: self.refusal.child(),
            client_id: self.client_id.clone(),
            sequencing: self.sequencing,
            rng: RefCell::new(Rng::from_seed(self.random())),
        }
    }

    fn next(&self, security: &Security) -> (P, Bootstrap, Rng) {
        let bootstrap = Bootstrap {
            servers: self.bootstrap.clone(),
            security: security.clone(),
            refusal: self.refusal.child(),
        };
        (self.platform.clone(), bootstrap, Rng::from_seed(self.random()))
    }
}

fn properties(settings: &[(&str, &str)]) -> Properties {
    settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

#[cfg(feature = "serve")]
mod real {
    use std::fmt::Display;
    use std::path::Path;

    use super::{Kafka, SecurityError, is_setting};
    use crate::driver::real::{FileLimit, Providers, RealPlatform, seed};
    use crate::id::{Endpoint, EndpointError};
    use crate::rng::Rng;

    impl Kafka<RealPlatform> {
        /// Clients of the cluster at these addresses: Kafka's `bootstrap.servers`, `host:port,host:port`. Nothing is sent before
        /// a client is started, and clients live within [`block_on`].
        ///
        /// # Errors
        /// An address is not `host:port`.
        #[expect(clippy::disallowed_methods, reason = "these clients are real")]
        pub fn connect(bootstrap_servers: &str) -> Result<Kafka<RealPlatform>, EndpointError> {
            let bootstrap: Result<Vec<Endpoint>, _> = bootstrap_servers.split(',').map(str::parse).collect();
            Ok(Kafka::on(RealPlatform::of_client(), bootstrap?, Rng::from_seed(seed())))
        }

        /// [`Kafka::secured`] with the settings of a `client.properties` file, and the values of its `config.providers`.
        ///
        /// # Errors
        /// The file cannot be read, has no security setting, or has one that is wrong.
        pub fn secured_by(self, file: impl AsRef<Path>) -> Result<Kafka<RealPlatform>, SecurityError> {
            let file = file.as_ref();
            let located = |problem: &dyn Display| SecurityError(format!("{}: {problem}", file.display()));
            let settings = FileLimit::SETTINGS.read_settings(file).map_err(|error| located(&error))?;
            let mut settings = settings.into_iter().collect();
            let providers = Providers::take(&mut settings);
            settings.retain(|name, _| is_setting(name));
            let settings = providers.resolve(settings).map_err(|problems| located(&problems.join("; ")))?;
            self.secured_with(settings).map_err(|error| located(&error))
        }
    }

    /// Does `work`, and runs the clients that it starts, on this thread.
    ///
    /// # Panics
    /// If the system refuses a runtime, or within another one.
    pub fn block_on<T>(work: impl Future<Output = T>) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        tokio::task::LocalSet::new().block_on(&runtime.expect("the system gives a thread its runtime"), work)
    }
}

#[cfg(feature = "serve")]
pub use real::block_on;
