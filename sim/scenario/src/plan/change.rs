//! The same plan with other settings: what a person would change in the configuration, to see what comes of it.

use std::time::Duration;

use tribunal_engine::config::{
    BrokerConfig, ConsumerConfig, ProducerConfig, Properties, Scope, TopicConfig, librdkafka,
};
use tribunal_engine::variant::{EligibleLeaders, Guard};
use tribunal_streams::ProcessingGuarantee;

use super::{Commit, MirrorPlan, Plan};
use crate::action::Action;

/// One setting, everywhere it applies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// A setting of everybody who writes.
    Producer(&'static str, &'static str),
    /// A setting of every consumer and member.
    Consumer(&'static str, &'static str),
    /// A setting of every topic.
    Topic(&'static str, &'static str),
    /// A setting of every broker.
    Broker(&'static str, &'static str),
    /// So many replicas of every topic, if there are so many brokers.
    Replication(i16),
    /// So many brokers, if there are fewer.
    Brokers(u16),
    /// Exactly-once processing in every stream.
    ExactlyOnce,
    /// Eligible leader replicas, which a cluster has from Kafka 4.0 on.
    EligibleLeaders,
    /// When groups commit.
    Commit(Commit),
    /// So many members in the group of this consumer table, and at least as many partitions of each topic that it reads.
    Members {
        /// Index into [`Plan::consumers`].
        table: usize,
        /// How many.
        count: u16,
    },
    /// A setting of the producer of every connector.
    Connector(&'static str, &'static str),
    /// `errors.tolerance=none` for every connector.
    NoTolerance,
    /// `max_slot_wal_keep_size=-1` for every database.
    NoSlotLimit,
    /// A setting of the consumer of every mirror, with the prefix `consumer.`, or of its producer, with `producer.`.
    Mirror(&'static str, &'static str),
}

impl Plan {
    /// The plan with these changes; `None` if nothing is different then, or if the settings contradict each other.
    #[must_use]
    pub fn with(&self, changes: &[Change]) -> Option<Plan> {
        let mut plan = self.clone();
        for change in changes {
            plan.change(*change)?;
            // A table's index is one of the first site.
            for site in plan.sites.others.iter_mut().filter(|_| !matches!(change, Change::Members { .. })) {
                site.change(*change)?;
            }
        }
        (plan.in_force() != self.in_force() || plan.other_timeouts() != self.other_timeouts()).then_some(plan)
    }

    /// The timeouts that are only in the texts of settings.
    fn other_timeouts(&self) -> Vec<Duration> {
        let of_writers =
            self.writers_with_properties().filter_map(|(_, given)| librdkafka::ack_timeout(given));
        of_writers.chain([self.cluster.config.request_timeout()]).collect()
    }

    /// The plan without the texts of settings: a default that is written out is no other setting.
    fn in_force(&self) -> Plan {
        let mut plan = self.clone();
        plan.sites.others = self.sites.others.iter().map(Plan::in_force).collect();
        plan.cluster.properties.clear();
        plan.cluster.config.given.clear();
        plan.topics.iter_mut().for_each(|topic| topic.properties.clear());
        plan.producers.iter_mut().for_each(|table| table.properties.clear());
        let moved = plan.sites.fail_overs.iter_mut().filter_map(|table| table.group.as_mut());
        for table in plan.consumers.iter_mut().chain(moved) {
            table.properties.clear();
            table.output.iter_mut().for_each(|output| output.properties.clear());
        }
        for stream in &mut plan.streams {
            stream.config.consumer.clear();
            stream.config.producer.clear();
        }
        plan
    }

    fn change(&mut self, change: Change) -> Option<()> {
        let set = |properties: &mut Properties, name: &str, value: &str| {
            properties.insert(name.to_owned(), value.to_owned());
        };
        match change {
            Change::Producer(name, value) => {
                for table in &mut self.producers {
                    set_for_client(Scope::Producer, &mut table.properties, name, value);
                    table.config = ProducerConfig::from_properties(&table.properties).ok()?;
                }
                for output in self.consumers.iter_mut().filter_map(|table| table.output.as_mut()) {
                    set_for_client(Scope::Producer, &mut output.properties, name, value);
                    output.config = ProducerConfig::from_properties(&output.properties).ok()?;
                }
                self.change_streams(|config| {
                    set_for_client(Scope::Producer, &mut config.producer, name, value);
                });
            }
            Change::Connector(name, value) => {
                for table in &mut self.connectors {
                    set(&mut table.worker.producer, name, value);
                    set(&mut table.source.connector.producer, name, value);
                    table.producer = ProducerConfig::from_properties(&table.worker.producer).ok()?;
                }
            }
            Change::EligibleLeaders => {
                (self.protocol.eligible_leaders, self.protocol.strict_min_isr) =
                    (EligibleLeaders::Kept, Guard::On);
            }
            Change::NoTolerance => {
                for table in
                    self.connectors.iter_mut().filter(|table| table.source.connector.errors.tolerates)
                {
                    set(&mut table.given, "errors.tolerance", "none");
                    table.source.connector.errors.tolerates = false;
                }
            }
            Change::NoSlotLimit => {
                self.connectors.iter_mut().for_each(|table| table.workload.slot_limit = None);
            }
            Change::Mirror(name, value) => {
                for MirrorPlan { flow, producer, consumer, .. } in &mut self.sites.mirrors {
                    let (client, name) = name.split_once('.')?;
                    set(
                        if client == "producer" { &mut flow.worker.producer } else { &mut flow.consumer },
                        name,
                        value,
                    );
                    *producer = ProducerConfig::from_properties(&flow.worker.producer).ok()?;
                    *consumer = ConsumerConfig::from_properties(&flow.consumer).ok()?;
                }
            }
            Change::ExactlyOnce => {
                self.change_streams(|config| config.guarantee = ProcessingGuarantee::ExactlyOnce);
            }
            Change::Consumer(name, value) => {
                let moved = self.sites.fail_overs.iter_mut().filter_map(|table| table.group.as_mut());
                for table in self.consumers.iter_mut().chain(moved) {
                    set_for_client(Scope::Consumer, &mut table.properties, name, value);
                    table.config = ConsumerConfig::from_properties(&table.properties).ok()?;
                }
                self.change_streams(|config| set(&mut config.consumer, name, value));
            }
            Change::Topic(name, value) => {
                for topic in &mut self.topics {
                    set(&mut topic.properties, name, value);
                }
                // A fault would take the change back.
                for injection in self.faults.iter_mut().flat_map(|fault| &mut fault.injections) {
                    if let Action::AlterConfig(alteration) = &mut injection.action {
                        alteration.config.entry(name.to_owned()).and_modify(|own| value.clone_into(own));
                    }
                }
                self.read_topics()?;
            }
            Change::Broker(name, value) => {
                // A `throttle` would take the change back.
                for injection in self.faults.iter_mut().flat_map(|fault| &mut fault.injections) {
                    if let Action::Reassign { throttle: Some(rate), .. } = &mut injection.action
                        && name.ends_with(".replication.throttled.rate")
                    {
                        *rate = value.parse().ok()?;
                    }
                }
                set(&mut self.cluster.properties, name, value);
                self.cluster.config = BrokerConfig::from_properties(&self.cluster.properties).ok()?;
                self.read_topics()?;
            }
            Change::Replication(replicas) => {
                if i32::from(replicas) > i32::from(self.cluster.brokers) {
                    return None;
                }
                for topic in &mut self.topics {
                    if topic.replication < replicas {
                        (topic.replication, topic.replicas) = (replicas, Vec::new());
                    }
                }
            }
            Change::Brokers(brokers) => {
                if self.cluster.brokers >= brokers {
                    return None;
                }
                self.cluster.brokers = brokers;
            }
            Change::Members { table, count } => {
                let table = self.consumers.get_mut(table)?;
                // Its internal topics would need as many partitions.
                if self
                    .streams
                    .iter()
                    .flat_map(|stream| &stream.sources)
                    .any(|topic| table.topics.contains(topic))
                {
                    return None;
                }
                table.group.as_mut()?.members = count.into();
                for topic in self.topics.iter_mut().filter(|topic| table.topics.contains(&topic.name)) {
                    if topic.partitions < count.into() {
                        (topic.partitions, topic.replicas) = (count.into(), Vec::new());
                    }
                }
            }
            Change::Commit(Commit::InTransaction) => {
                // Only who writes has something to commit with.
                for table in self.consumers.iter_mut().filter(|table| table.output.is_some()) {
                    let (Some(group), Some(output)) = (&mut table.group, &mut table.output) else { continue };
                    group.commit = Commit::InTransaction;
                    if !output.properties.contains_key("transactional.id") {
                        set_for_client(
                            Scope::Producer,
                            &mut output.properties,
                            "transactional.id",
                            &table.name,
                        );
                    }
                    if librdkafka::is_client(&table.properties) {
                        librdkafka::fill_in(Scope::Producer, &mut output.properties);
                    }
                    output.config = ProducerConfig::from_properties(&output.properties).ok()?;
                    set(&mut table.properties, "enable.auto.commit", "false");
                    set(&mut table.properties, "isolation.level", "read_committed");
                    table.config = ConsumerConfig::from_properties(&table.properties).ok()?;
                }
            }
            Change::Commit(commit) => {
                self.consumers.iter_mut().filter_map(|table| table.group.as_mut()).for_each(|group| {
                    group.commit = commit;
                });
            }
        }
        Some(())
    }

    pub(super) fn read_topics(&mut self) -> Option<()> {
        let defaults = self.cluster.config.topic_defaults;
        for topic in &mut self.topics {
            topic.config = TopicConfig::from_properties(&topic.properties, defaults).ok()?;
        }
        Some(())
    }
}

/// Changes a setting of a client, if its library has it.
fn set_for_client(scope: Scope, properties: &mut Properties, name: &str, value: &str) {
    if librdkafka::is_client(properties) {
        librdkafka::change(scope, properties, name, value);
    } else if name != librdkafka::SOCKET_TIMEOUT {
        properties.insert(name.to_owned(), value.to_owned());
    }
}
