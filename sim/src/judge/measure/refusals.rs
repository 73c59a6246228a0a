//! Why sends failed: what the last attempt was told, with the setting behind it where there is one.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::config::{ProducerConfig, TimestampType};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_results::artifact::Refusal;
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{ProducerPlan, config_of_writer};

use super::transactions::timed_out;
use crate::evidence::history::{Send, SendFailure, SendOutcome, Transaction};
use crate::run::RunOutcome;

/// How many sends failed, or have no known end, by reason.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Refusals(BTreeMap<String, Refusal>);

impl Refusals {
    /// In alphabetical order.
    pub fn iter(&self) -> impl Iterator<Item = &Refusal> {
        self.0.values()
    }

    /// Adds those of another run or site.
    pub(crate) fn add(&mut self, other: &Refusals) {
        for one in other.iter() {
            self.count(Explanation { text: one.why.clone(), causes: one.causes.clone() }, one.sends);
        }
    }

    /// Adds sends that failed for this reason.
    pub fn count(&mut self, Explanation { text, causes }: Explanation, sends: u64) {
        self.0.entry(text).or_insert_with_key(|why| Refusal { why: why.clone(), causes, sends: 0 }).sends +=
            sends;
    }
}

pub(super) fn measure(plan: &Plan, run: &RunOutcome) -> Refusals {
    let mut refusals = Refusals::default();
    let shared = shared_ids(plan);
    let mut transactions: Vec<&Transaction> = run.history.transactions.iter().collect();
    transactions.sort_by_key(|one| (one.producer, one.records.start));
    for (producer, send) in run.history.measured_sends() {
        let failure = match &send.outcome {
            SendOutcome::Acknowledged { .. } => continue,
            SendOutcome::Failed(failure) | SendOutcome::Unknown(failure) => Some(failure),
            SendOutcome::Pending => None,
        };
        let why = failure.map_or_else(|| Cause::RunEnded.into(), SendFailure::explanation);
        let code = failure.and_then(SendFailure::code);
        let quota = plan.producers.iter().find(|table| Some(&table.name) == producer.table.as_ref());
        if let Some(quota) = quota.and_then(ProducerPlan::exceeded_quota) {
            let quota = Cause::setting("producer_byte_rate", quota);
            refusals.count(noted(why, Some((format!("the producer exceeds its quota, {quota}"), quota))), 1);
            continue;
        }
        let fenced = matches!(code, Some(ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced));
        if fenced && let Some((id, clients)) = shared.get(producer.name.as_str()) {
            let id = Cause::setting("transactional.id", id);
            refusals.count(
                noted(why, Some((format!("{clients} clients share {id} and fence each other"), id))),
                1,
            );
            continue;
        }
        let table = plan.writers().find(|table| Some(table.name) == producer.table.as_deref());
        let late = table.as_ref().filter(|_| fenced).and_then(|table| {
            let own = transactions.partition_point(|one| {
                (one.producer, one.records.start) <= (send.record.producer, send.record.sequence)
            });
            let own = transactions.get(own.checked_sub(1)?)?;
            let holds = own.producer == send.record.producer && own.records.contains(&send.record.sequence);
            timed_out(own, table.config).filter(|_| holds)
        });
        let note = late
            .map(|timeout| (format!("their transactions took longer than {timeout}"), timeout))
            .or_else(|| {
                let table = table?;
                of_the_topic(plan, (table.topic, table.config), send, (code, &why)).or_else(|| {
                    let retries = Cause::setting("retries", given_up(table.config, send)?);
                    Some((retries.to_string(), retries))
                })
            });
        refusals.count(noted(why, note), 1);
    }
    refusals
}

/// Words about a setting, and the setting.
type Note = (String, Cause);

fn noted(mut why: Explanation, note: Option<Note>) -> Explanation {
    if let Some((words, setting)) = note {
        why.text += &format!(" ({words})");
        why.causes.push(setting);
    }
    why
}

/// `retries`, if a send was given up because it had been tried so often: there was time left for another try.
fn given_up(config: &ProducerConfig, send: &Send) -> Option<u64> {
    let ended = send.completed.filter(|_| send.abandoned().is_none())?;
    let is_limited = config.retries < u64::from(i32::MAX.unsigned_abs());
    (is_limited && ended.since(send.invoked) < config.delivery_timeout).then_some(config.retries)
}

/// The clients, by name, whose `transactional.id` others use, too: the id, and how many clients there are with it.
fn shared_ids(plan: &Plan) -> BTreeMap<String, (String, usize)> {
    let mut clients: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for table in &plan.producers {
        let shares_id = table.transaction.is_some_and(|one| one.shares_id);
        for (number, host) in (0..).zip(table.hosts()) {
            if let Some(id) = config_of_writer(&table.config, number, shares_id).transactional_id {
                clients.entry(id).or_default().push(host);
            }
        }
    }
    for table in &plan.consumers {
        let Some(output) = &table.output else { continue };
        for (number, host) in (0..).zip(table.hosts()) {
            if let Some(id) = config_of_writer(&output.config, number, false).transactional_id {
                clients.entry(id).or_default().push(host);
            }
        }
    }
    let shared = clients.into_iter().filter(|(_, hosts)| hosts.len() > 1);
    shared
        .flat_map(|(id, hosts)| {
            let count = hosts.len();
            hosts.into_iter().map(move |host| (host, (id.clone(), count)))
        })
        .collect()
}

/// Some errors are a matter of a setting of the topic: that is said with them.
fn of_the_topic(
    plan: &Plan,
    (topic, config): (&TopicName, &ProducerConfig),
    send: &Send,
    (code, why): (Option<ErrorCode>, &Explanation),
) -> Option<Note> {
    let topic = plan.topics.iter().find(|one| one.name == *topic)?;
    let age_max = topic.config.log.timestamp_before_max_millis;
    // A send that an earlier attempt may have written tells that attempt's error, also when it is refused for its age.
    let is_too_old = || {
        let age = send.completed.filter(|_| send.abandoned().is_none()).map(|at| at.since(send.invoked));
        matches!(send.outcome, SendOutcome::Unknown(_))
            && topic.config.log.timestamp_type == TimestampType::CreateTime
            && !why.causes.iter().any(|cause| cause.is_setting("delivery.timeout.ms"))
            && given_up(config, send).is_none()
            && age.is_some_and(|age| age >= Duration::from_millis(age_max.unsigned_abs()))
    };
    if matches!(code, Some(ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend)) {
        let least = Cause::setting("min.insync.replicas", topic.config.min_insync_replicas);
        return Some((format!("{least} of {} replicas", topic.replication), least));
    }
    (age_max < i64::MAX && (code == Some(ErrorCode::InvalidTimestamp) || is_too_old())).then(|| {
        let limit = Cause::setting("message.timestamp.before.max.ms", age_max);
        (format!("the records were older than {limit}"), limit)
    })
}
