//! The user's settings files, as the part of every world that is not drawn.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use toml::{Table, Value};
use tribunal_engine::config::GroupProtocol;
use tribunal_scenario::Scenario;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::plan::Commit;
use tribunal_sim::judge::exhibit::quoted;
use tribunal_worlds::Own;

use crate::cli::starter::Files;
use crate::cli::{Streams, new};

#[derive(Args, Debug)]
pub(super) struct OwnFiles {
    /// Use these broker settings in every world
    #[arg(long, value_name = "FILE")]
    broker: Option<PathBuf>,
    /// Use this topic's partitions, replication factor and settings in every world
    #[arg(long, value_name = "FILE")]
    topic: Option<PathBuf>,
    /// Use these producer settings in every world
    #[arg(long, value_name = "FILE")]
    producer: Option<PathBuf>,
    /// Use these consumer settings in every world, for a group
    #[arg(long, value_name = "FILE")]
    consumer: Option<PathBuf>,
}

/// The files are wrong, and stderr says why.
pub(super) struct Invalid;

impl OwnFiles {
    fn all(&self) -> [Option<PathBuf>; 4] {
        [&self.broker, &self.topic, &self.producer, &self.consumer].map(Clone::clone)
    }

    /// As a command line has them.
    pub(super) fn options(&self) -> Vec<String> {
        let given = ["broker", "topic", "producer", "consumer"].into_iter().zip(self.all());
        given
            .filter_map(|(flag, path)| Some(format!("--{flag} {}", quoted(&path?.to_string_lossy()))))
            .collect()
    }

    /// The settings as `tribunal trial` reads them; `None` without files.
    pub(super) fn read(&self, streams: &mut Streams<'_>) -> io::Result<Result<Option<Own>, Invalid>> {
        if self.all().iter().all(Option::is_none) {
            return Ok(Ok(None));
        }
        let files = Files::of(self.all());
        let Some(((trial, warnings), _)) = new::read(&files, None, streams)? else { return Ok(Err(Invalid)) };
        write!(streams.err, "{}", crate::cli::warnings::in_short(&trial, &warnings, streams.err_style))?;
        let described = files.describe_broker_and_topic().map_err(io::Error::other)?;
        Ok(Ok(self.taken_from(&trial, described)))
    }

    fn taken_from(&self, trial: &Scenario, (has_broker, has_topic): (bool, bool)) -> Option<Own> {
        let (draft, plan) = (Draft::of(trial, 0, ""), trial.variants.first()?);
        let config = |path: &[&str]| -> Table {
            draft.get(&[path, &["config"]].concat()).and_then(Value::as_table).cloned().unwrap_or_default()
        };
        let text = |path: &[&str]| draft.get(path).and_then(Value::as_str).map(str::to_owned);
        let (topic, producer, consumer) =
            (plan.topics.first()?, plan.producers.first()?, plan.consumers.first()?);
        let (broker, member) = (&plan.cluster.config, consumer.config.membership.as_ref()?);
        let commit = consumer.group.as_ref()?.commit;
        let (commit, _) = Commit::NAMED.iter().find(|(_, it)| *it == commit)?;
        let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        Some(Own {
            broker: has_broker.then(|| config(&["cluster"])),
            topic: has_topic.then(|| config(&["topic", topic.name.as_str()])),
            producer: self.producer.as_ref().map(|_| config(&["producer", &producer.name])),
            consumer: self
                .consumer
                .as_ref()
                .map(|_| (config(&["consumer", &consumer.name]), (*commit).to_owned())),
            kafka: text(&["cluster", "kafka"]),
            producer_client: text(&["producer", &producer.name, "client"]),
            consumer_client: text(&["consumer", &consumer.name, "client"]),
            basis: tribunal_sim::report::swarm::basis(trial, plan),
            brokers: plan.cluster.brokers.into(),
            partitions: has_topic.then_some(topic.partitions.unsigned_abs()),
            replicas: topic.replication.unsigned_abs().into(),
            broker_session: millis(broker.broker_session_timeout),
            replica_lag: millis(broker.replica_lag_time_max),
            member_session: millis(match member.group_protocol {
                GroupProtocol::Classic => member.session_timeout,
                GroupProtocol::Consumer => broker.group.consumer_session_timeout,
            }),
        })
    }
}
