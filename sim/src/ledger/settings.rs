//! What the scenario says about a log. Logs differ only in the names of their settings.

use tribunal_engine::config::TopicConfig;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;

/// The settings of one log, from the scenario and never from a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogSettings<'a> {
    pub(super) config: &'a TopicConfig,
    /// The name of the replication factor, and its value.
    pub(super) replication: (&'static str, usize),
    /// The same of the minimum ISR.
    pub(super) min_isr: (&'static str, usize),
    /// The names of the flush settings by count and by time.
    pub(super) flush: (&'static str, &'static str),
}

impl<'a> LogSettings<'a> {
    pub(super) fn of(plan: &'a Plan, log: &TopicName) -> LogSettings<'a> {
        let (broker, count) = (&plan.cluster.config, |value: i64| usize::try_from(value).unwrap_or(1));
        let config = &broker.topic_defaults;
        let internal = |replication, min_isr| LogSettings {
            config,
            replication,
            min_isr,
            flush: ("log.flush.interval.messages", "log.flush.interval.ms"),
        };
        match plan.topics.iter().find(|topic| topic.name == *log) {
            Some(topic) => LogSettings {
                config: &topic.config,
                replication: ("replication.factor", count(topic.replication.into())),
                min_isr: ("min.insync.replicas", topic.config.min_insync_replicas),
                flush: ("flush.messages", "flush.ms"),
            },
            None if log.as_str() == TopicName::TRANSACTION_STATE => internal(
                (
                    "transaction.state.log.replication.factor",
                    count(broker.transaction.state_log_replication_factor.into()),
                ),
                ("transaction.state.log.min.isr", count(broker.transaction.state_log_min_isr.into())),
            ),
            None => internal(
                (
                    "offsets.topic.replication.factor",
                    count(broker.group.offsets_topic_replication_factor.into()),
                ),
                ("min.insync.replicas", config.min_insync_replicas),
            ),
        }
    }
}

/// Whether a fault may give the partition another number of replicas.
pub(super) fn is_reassigned(plan: &Plan, log: &TopicPartition) -> bool {
    let mut injections = plan.faults.iter().flat_map(|fault| &fault.injections);
    injections.any(|injection| {
        matches!(injection.action, Action::Reassign { .. }) && injection.action.may_move(log)
    })
}
