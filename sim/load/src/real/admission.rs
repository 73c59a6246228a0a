//! Has the cluster check the topics of a measurement. If its policy refuses a setting that `bench` chose, the cluster chooses instead.

use tribunal_engine::client::{Admin, ClientError, NewTopic};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::CreatedTopic;
use tribunal_results::artifact::Product;
use tribunal_results::format;
use tribunal_scenario::plan::TopicPlan;

use super::created::Real;
use super::{Prepared, quota};
use crate::redpanda;
use crate::topics::{self, CLEANUP, MIN_INSYNC, REPLICATION, RETENTION};

/// Why the topics of a variant cannot be created.
pub(super) enum Obstacle {
    /// The cluster refuses their settings.
    Refused(String),
    /// Anything else.
    Other(String),
}

/// The responses with which clusters refuse a setting.
fn is_about_settings(code: ErrorCode) -> bool {
    use ErrorCode::{InvalidConfig, InvalidReplicationFactor, InvalidRequest, PolicyViolation};
    matches!(code, PolicyViolation | InvalidConfig | InvalidReplicationFactor | InvalidRequest)
}

fn reason(response: &CreatedTopic) -> String {
    match response.error_message.as_deref().filter(|message| !message.is_empty()) {
        Some(message) => format!("{}: {}", response.error, message.trim_end_matches('.')),
        None => response.error.to_string(),
    }
}

fn without(topic: &NewTopic, names: &[&str]) -> NewTopic {
    let mut topic = topic.clone();
    topic.configs.retain(|name, _| !names.contains(&name.as_str()));
    if names.contains(&REPLICATION) {
        topic.replication_factor = -1;
    }
    topic
}

/// A topic without its name. Each check uses up quota, so equal topics are checked once.
fn shape(topic: &NewTopic) -> NewTopic {
    NewTopic { name: String::new(), ..topic.clone() }
}

async fn check(admin: &Admin<Real>, topic: NewTopic) -> Result<CreatedTopic, Obstacle> {
    let why = match admin.validate_topics(vec![topic]).await.into_result().map(|mut all| all.pop()) {
        Ok(Some(response)) if response.error == ErrorCode::ThrottlingQuotaExceeded => {
            quota::explained(&ClientError::Broker(response.error))
        }
        Ok(Some(response)) => return Ok(response),
        Ok(None) => "its response names no topic".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(Obstacle::Other(format!("the cluster cannot check the topics: {why}")))
}

impl Prepared {
    /// Checks the topics of a variant, which also shows whether they may be created. `accepted` has the shapes that need no check.
    pub(super) async fn check_topics(
        &mut self,
        admin: &Admin<Real>,
        variant: usize,
        accepted: &mut Vec<NewTopic>,
    ) -> Result<(), Obstacle> {
        let (plan, brokers) = (self.scenario.variants[variant].clone(), self.cluster.brokers.len());
        if let Some(topic) = plan.topics.iter().find(|topic| topic.replication as usize > brokers) {
            let alive = format::plural(brokers as u64, "broker");
            return Err(Obstacle::Other(format!(
                "topic {} has a replication factor of {}, but the cluster has {alive}",
                topic.name, topic.replication
            )));
        }
        let to_create = |prepared: &Prepared| {
            topics::to_create(&prepared.workload(prepared.scenario.variants[variant].clone(), 999))
        };
        let mut all = to_create(self);
        all.iter()
            .try_for_each(|topic| TopicName::check(&topic.name))
            .map_err(|problem| Obstacle::Other(format!("--prefix gives an invalid topic name: {problem}")))?;
        for (index, own) in plan.topics.iter().enumerate() {
            if own.properties.get(RETENTION).is_some_and(|value| !topics::is_applied(RETENTION, value)) {
                self.options.notes.push(format!(
                    "An unlimited {RETENTION} is not applied, so that records that are left behind expire."
                ));
            }
            if accepted.contains(&shape(&all[index])) {
                continue;
            }
            let (left_out, response) = self.admit(admin, own, &all[index]).await?;
            for name in &left_out {
                self.leave_out(name, &all[index], &response)?;
            }
            if !left_out.is_empty() {
                all = to_create(self);
            }
            self.note_ignored(own, &response);
            accepted.push(shape(&all[index]));
        }
        Ok(())
    }

    /// The settings of a topic that the user did not ask for, in the order in which they are given up.
    fn choices(&self, own: &TopicPlan, topic: &NewTopic) -> Vec<&'static str> {
        let is_choice = |name: &&str| {
            let is_asked_for = *name == REPLICATION
                || own.properties.get(*name).is_some_and(|value| topics::is_applied(name, value));
            let is_set = *name == REPLICATION || topic.configs.contains_key(*name);
            is_set && (!is_asked_for || self.options.chosen.contains(name))
        };
        [MIN_INSYNC, CLEANUP, RETENTION, REPLICATION].into_iter().filter(is_choice).collect()
    }

    /// The fewest choices without which the cluster accepts a topic, and its response. Each policy words its refusals in its own way,
    /// so only a check can tell which setting it means.
    async fn admit(
        &self,
        admin: &Admin<Real>,
        own: &TopicPlan,
        topic: &NewTopic,
    ) -> Result<(Vec<&'static str>, CreatedTopic), Obstacle> {
        let choices = self.choices(own, topic);
        let subset = |bits: u32| {
            choices
                .iter()
                .enumerate()
                .filter(|(bit, _)| bits & (1 << bit) != 0)
                .map(|(_, name)| *name)
                .collect()
        };
        let mut subsets: Vec<Vec<&'static str>> = (0..1 << choices.len()).map(subset).collect();
        subsets.sort_by_key(Vec::len);
        let mut reasons = Vec::new();
        for left_out in subsets {
            let response = check(admin, without(topic, &left_out)).await?;
            match response.error {
                ErrorCode::None => return Ok((left_out, response)),
                code if code.is_denial() => {
                    return Err(Obstacle::Other(format!(
                        "this user may not create topics that begin with {}: {code}. Add a prefixed ACL, or pass --prefix",
                        self.options.prefix
                    )));
                }
                code if is_about_settings(code) => reasons.push(reason(&response)),
                _ => {
                    return Err(Obstacle::Other(format!(
                        "the cluster refuses topic {}: {}",
                        topic.name,
                        reason(&response)
                    )));
                }
            }
        }
        let rest = match &reasons[..] {
            [first, .., last] if first != last => {
                format!(". Without {}, which `bench` chose, it responds {last}", format::listed(&choices))
            }
            _ => String::new(),
        };
        Err(Obstacle::Refused(format!(
            "the cluster refuses topic {}: {}{rest}. Give the topic settings that it accepts, in a scenario or a driver file",
            topic.name, reasons[0]
        )))
    }

    /// Leaves a choice to the cluster in all topics, and notes the value that `response` says they get.
    fn leave_out(
        &mut self,
        name: &'static str,
        refused: &NewTopic,
        response: &CreatedTopic,
    ) -> Result<(), Obstacle> {
        let topics = self.scenario.variants.iter_mut().flat_map(|plan| &mut plan.topics);
        let (chosen, real) = if name == REPLICATION {
            let factor = response.replication_factor;
            if factor < 1 {
                return Err(Obstacle::Refused(format!(
                    "the cluster refuses a replication factor of {}, and does not report its own. Set it in a scenario or a driver file",
                    refused.replication_factor
                )));
            }
            topics.for_each(|topic| topic.replication = factor);
            (refused.replication_factor.to_string(), Some(factor.to_string()))
        } else {
            if self.options.chosen.contains(&name) {
                topics.for_each(|topic| _ = topic.properties.remove(name));
            }
            self.left_out.push(name);
            let real = response
                .configs
                .iter()
                .find(|entry| entry.name == name)
                .and_then(|entry| entry.value.clone());
            (refused.configs.get(name).cloned().flatten().unwrap_or_default(), real)
        };
        let refusal = format!("the cluster refuses {name}={chosen}, which `bench` chose");
        let result = match real {
            Some(real) if name == CLEANUP && real.contains("compact") => {
                return Err(Obstacle::Refused(format!(
                    "{refusal}, and would compact the topics, which `bench` cannot verify"
                )));
            }
            Some(real) => format!("so topics get its {name}={real}"),
            None => {
                "so topics are created without it. The cluster does not say which value they get".to_owned()
            }
        };
        self.options.notes.push(format::sentence(&format!("{refusal}, {result}")));
        Ok(())
    }

    /// A cluster can accept a setting that it does not have.
    fn note_ignored(&mut self, own: &TopicPlan, response: &CreatedTopic) {
        let asked_for = own.properties.keys().filter(|name| !self.options.chosen.contains(&name.as_str()));
        let notes = asked_for.filter_map(|name| {
            let is_listed = response.configs.is_empty() || response.configs.iter().any(|entry| entry.name == *name);
            if self.cluster.product() == Product::Redpanda && redpanda::IGNORED.contains(&name.as_str()) {
                Some(format!("Redpanda ignores {name}."))
            } else {
                (!is_listed).then(|| format!("The cluster accepts {name}, but lists no such setting for the topic, so it may have no effect."))
            }
        });
        let notes: Vec<String> = notes.collect();
        self.options.notes.extend(notes);
    }
}
