//! Why sends failed: what the last attempt was told, with the setting behind it where there is one.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::config::{ProducerConfig, TimestampType};
use tribunal_engine::id::TopicName;
use tribunal_results::artifact::Refusal;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{ProducerPlan, config_of_writer};

use super::transactions::timed_out;
use crate::evidence::history::{Send, SendOutcome, Transaction};
use crate::run::RunOutcome;

/// How many sends failed, or have no known end, by reason.
pub(super) fn measure(plan: &Plan, run: &RunOutcome) -> BTreeMap<String, u64> {
    let mut refusals: BTreeMap<String, u64> = BTreeMap::new();
    let shared = shared_ids(plan);
    let mut transactions: Vec<&Transaction> = run.history.transactions.iter().collect();
    transactions.sort_by_key(|one| (one.producer, one.records.start));
    for (producer, send) in run.history.measured_sends() {
        let why = match &send.outcome {
            SendOutcome::Acknowledged { .. } => continue,
            SendOutcome::Failed(why) | SendOutcome::Unknown(why) => why.as_str(),
            SendOutcome::Pending => Refusal::UNTIL_THE_END,
        };
        let quota = plan.producers.iter().find(|table| Some(&table.name) == producer.table.as_ref());
        if let Some(quota) = quota.and_then(ProducerPlan::exceeded_quota) {
            let why = format!("{why} (the producer exceeds its quota, producer_byte_rate={quota})");
            *refusals.entry(why).or_default() += 1;
            continue;
        }
        let fenced = ["INVALID_PRODUCER_EPOCH", "PRODUCER_FENCED"].iter().any(|code| why.contains(code));
        if fenced && let Some((id, clients)) = shared.get(producer.name.as_str()) {
            let why = format!("{why} ({clients} clients share transactional.id={id} and fence each other)");
            *refusals.entry(why).or_default() += 1;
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
        if let Some(late) = late {
            *refusals.entry(format!("{why} (their transactions took longer than {late})")).or_default() += 1;
            continue;
        }
        let why = explained(plan, table.as_ref().map(|table| (table.topic, table.config)), send, why);
        let why = match table.and_then(|table| given_up(table.config, send)) {
            Some(retries) if !why.contains('(') => format!("{why} (retries={retries})"),
            _ => why,
        };
        *refusals.entry(why).or_default() += 1;
    }
    refusals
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
fn explained(plan: &Plan, writer: Option<(&TopicName, &ProducerConfig)>, send: &Send, why: &str) -> String {
    let Some((topic, config)) = writer else { return why.to_owned() };
    let Some(topic) = plan.topics.iter().find(|one| one.name == *topic) else { return why.to_owned() };
    let age_max = topic.config.log.timestamp_before_max_millis;
    // A send that an earlier attempt may have written tells that attempt's error, also when it is refused for its age.
    let is_too_old = || {
        let age = send.completed.filter(|_| send.abandoned().is_none()).map(|at| at.since(send.invoked));
        matches!(send.outcome, SendOutcome::Unknown(_))
            && topic.config.log.timestamp_type == TimestampType::CreateTime
            && !why.contains("delivery.timeout.ms")
            && given_up(config, send).is_none()
            && age.is_some_and(|age| age >= Duration::from_millis(age_max.unsigned_abs()))
    };
    if why.contains("NOT_ENOUGH_REPLICAS") {
        let (least, replicas) = (topic.config.min_insync_replicas, topic.replication);
        format!("{why} (min.insync.replicas={least} of {replicas} replicas)")
    } else if age_max < i64::MAX && (why.contains("INVALID_TIMESTAMP") || is_too_old()) {
        format!("{why} (the records were older than message.timestamp.before.max.ms={age_max})")
    } else {
        why.to_owned()
    }
}
