//! What each client needs. How far harm reaches follows from this wiring, and not from the guarantee: a loss in the transaction log
//! can make a record vanish from a topic. Everybody needs the metadata.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_scenario::plan::{Client, ConnectorPlan, ConsumerPlan, StreamPlan};

use crate::checker::FinishedRun;
use crate::ledger::Scope;

/// The logs and the state that the clients of a table depend on.
#[derive(Clone, Debug, Default)]
pub(super) struct Needs<'a> {
    pub(super) topics: BTreeSet<&'a TopicName>,
    /// The logs of coordinators, and the clients whose transactions and offsets matter.
    pub(super) state: BTreeSet<Scope>,
}

impl<'a> Needs<'a> {
    /// What each table needs to write: its topic, and for transactions the logs of their coordinators.
    pub(super) fn of_writers(run: &FinishedRun<'a>) -> BTreeMap<&'a str, Needs<'a>> {
        let count = run.plan.cluster.config.transaction.state_log_num_partitions;
        let log = |id: &str| {
            Scope::Log(TopicPartition::new(TopicName::TRANSACTION_STATE, partition_of_group(id, count).0))
        };
        let all = run.plan.writers().map(|writer| {
            let mut needs = Needs { topics: [writer.topic].into(), ..Needs::default() };
            if writer.config.transactional_id.is_some() {
                needs.state.extend(run.plan.transactional_ids(writer.name).map(|id| log(&id)));
                let group = run.plan.consumers.iter().find(|table| table.name == writer.name);
                needs.state.extend(group.and_then(|table| log_of_group(run, table)));
                needs.state.insert(Scope::Client(writer.name.to_owned()));
            }
            (writer.name, needs)
        });
        all.collect()
    }

    /// What a table needs for all its work. Producers only write, and a mirror is judged with the ledgers of both its sites.
    pub(super) fn of(
        run: &FinishedRun<'a>,
        client: Client<'a>,
        writers: &BTreeMap<&str, Needs<'a>>,
    ) -> Option<Needs<'a>> {
        match client {
            Client::Consumer(table) => Some(Needs::of_reader(run, table, writers)),
            Client::Stream(table) => Some(Needs::of_stream(run, table, writers)),
            Client::Connector(table) => Some(Needs::of_connector(run, table)),
            Client::Producer(_) | Client::Mirror(_) => None,
        }
    }

    /// What a consumer needs: its input, its group, and what it needs to write. If the outcome of transactions decides what it is
    /// given, it also needs what their writers need.
    fn of_reader(
        run: &FinishedRun<'a>,
        table: &'a ConsumerPlan,
        writers: &BTreeMap<&str, Needs<'a>>,
    ) -> Needs<'a> {
        let mut needs = writers.get(table.name.as_str()).cloned().unwrap_or_default();
        needs.topics.extend(&table.topics);
        needs.state.extend(log_of_group(run, table).into_iter().chain([Scope::Client(table.name.clone())]));
        let is_compacted = |topic: &TopicName| run.history.compacted.iter().any(|log| log.topic == *topic);
        for writer in run.plan.writers().filter(|writer| table.topics.contains(writer.topic)) {
            if table.config.read_committed || table.output.is_some() || is_compacted(writer.topic) {
                needs
                    .state
                    .extend(writers.get(writer.name).into_iter().flat_map(|its| its.state.iter().cloned()));
            }
        }
        needs
    }

    /// What a connector needs: its topics, and that of its offsets.
    fn of_connector(run: &FinishedRun<'a>, connector: &ConnectorPlan) -> Needs<'a> {
        let topics = run.plan.topics.iter().map(|topic| &topic.name).filter(|topic| connector.writes(topic));
        Needs { topics: topics.collect(), ..Needs::default() }
    }

    /// What a stream needs: all its topics and its group. Its transactional ids are random, and those of others decide what it
    /// reads, so any log of transactions may matter.
    fn of_stream(
        run: &FinishedRun<'a>,
        stream: &'a StreamPlan,
        writers: &BTreeMap<&str, Needs<'a>>,
    ) -> Needs<'a> {
        let mut needs = Needs { topics: stream.topics().collect(), ..Needs::default() };
        needs.state.extend(stream.group().map(|group| Scope::Log(run.log_of_group(group))));
        needs.state.insert(Scope::Client(stream.name.clone()));
        let feeds = run.plan.writers().filter(|writer| stream.sources.contains(writer.topic));
        needs.state.extend(
            feeds.filter_map(|writer| writers.get(writer.name)).flat_map(|its| its.state.iter().cloned()),
        );
        let matters = |other: &StreamPlan| {
            other.name == stream.name || other.sinks.iter().any(|topic| stream.sources.contains(topic))
        };
        if run.plan.streams.iter().any(|other| other.config.is_exactly_once() && matters(other)) {
            let logs = 0..run.plan.cluster.config.transaction.state_log_num_partitions;
            needs.state.extend(
                logs.map(|index| Scope::Log(TopicPartition::new(TopicName::TRANSACTION_STATE, index))),
            );
        }
        needs
    }
}

fn log_of_group(run: &FinishedRun<'_>, table: &ConsumerPlan) -> Option<Scope> {
    Some(Scope::Log(run.log_of_group(&table.group.as_ref()?.id)))
}

impl FinishedRun<'_> {
    /// The log in which the coordinator of a group keeps it.
    pub(in crate::checker) fn log_of_group(&self, group: &str) -> TopicPartition {
        let home = partition_of_group(group, self.plan.cluster.config.group.offsets_topic_num_partitions);
        TopicPartition::new(TopicName::CONSUMER_OFFSETS, home.0)
    }
}
