//! Waits until the application is at work, or says how far it has got.

use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_results::format::time;
use tribunal_stage::{Mismatch, State, sleep};

use super::{TICK, Trial};
use crate::application::{End, VARIABLES};

/// An instance without partitions, and an input that is not read, are waited for so long after the first fetch.
const STRAGGLERS_MAX: Duration = Duration::from_secs(20);
/// A process that has connected late is given so long to join a group, if it has one.
const JOIN_MAX: Duration = Duration::from_secs(4);
/// The load is tried so often until the service confirms it.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);

fn in_words(mismatch: &Mismatch) -> String {
    match mismatch {
        Mismatch::Tls => "began a TLS handshake, but the brokers are plain. Add --secure, or set its security.protocol=PLAINTEXT".to_owned(),
        Mismatch::Sasl => "wants SASL, but the brokers have no logins. Add --secure USER:PASSWORD, or set its security.protocol=PLAINTEXT".to_owned(),
        Mismatch::Distrust(why) => format!(
            "ended its TLS handshake ({why}). If it has a truststore or a CA of its own, give it the file in KAFKA_SSL_CA_LOCATION or {{ca}}"
        ),
        Mismatch::Mechanism(name) => format!("wants SASL with {name}. The trial has PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER"),
        Mismatch::UnknownUser(user) => format!("logs in as {user} with SCRAM, for which the brokers must know the password. Give --secure {user}:PASSWORD"),
        Mismatch::WrongPassword(user) => format!("logs in as {user} with another password than that of --secure"),
    }
}

impl Trial {
    /// A problem with the place of what an instance has written.
    pub(super) async fn with_log(&self, instance: usize, problem: &str) -> String {
        // Its last words are still in the pipe.
        sleep(10 * TICK).await;
        let (log, hints) = (self.application.log(instance), self.unknown_topics());
        let output = format!("Its output is in {}.", log.path.display());
        [problem.to_owned()].into_iter().chain(hints).chain([output]).collect::<Vec<_>>().join("\n")
    }

    pub(super) fn unknown_topics(&self) -> Vec<String> {
        let (evidence, state) = (self.evidence.borrow(), self.stage.state());
        let unknown = evidence
            .unknown_topics
            .iter()
            .filter(|topic| state.partitions_of(topic.as_str()).next().is_none());
        unknown.map(|topic| format!("It has asked for the topic {topic}, which does not exist. Add --topic {topic}, or --input {topic}=FILE.")).collect()
    }

    /// The processes that have ended by themselves, each with its instance.
    pub(super) fn exits(&self) -> Vec<(usize, End)> {
        let lives = self.application.lives.borrow();
        let ends = lives.iter().filter_map(|life| Some((life.instance, life.ended.clone()?.1)));
        ends.filter(|(_, how)| matches!(how, End::Exited(_))).collect()
    }

    /// An instance that speaks to the brokers in a way that they do not understand, and how.
    pub(super) fn mismatch(&self) -> Option<(usize, String)> {
        let state = self.stage.state();
        state.clients.iter().find_map(|(instance, own)| {
            Some((*instance, format!("{} {}", self.setup.who(*instance), in_words(own.mismatch.as_ref()?))))
        })
    }

    fn unread_input(&self, state: &State) -> Option<&TopicName> {
        self.inputs().find(|topic| {
            state.partitions_of(topic.as_str()).map(|(_, own)| own.is_fetched).min() != Some(true)
        })
    }

    /// An instance of a service that has sent no request yet. Instances with a fixed address all use the first ports.
    fn silent_service(&self, state: &State) -> Option<usize> {
        let has_spoken = |name: &str| {
            state
                .clients
                .iter()
                .any(|(instance, own)| own.last_request.is_some() && self.setup.service(*instance) == name)
        };
        (0..self.stage.clients()).find(|instance| !has_spoken(self.setup.service(*instance)))
    }

    /// Whether it has fetched, confirmed or written something.
    fn has_begun(&self, state: &State) -> bool {
        let evidence = self.evidence.borrow();
        match &self.setup.load {
            Some(_) => evidence.records.iter().any(|record| record.is_accepted),
            None if self.setup.inputs.is_empty() => !evidence.written.is_empty(),
            None => {
                self.inputs().any(|topic| state.partitions_of(topic.as_str()).any(|(_, own)| own.is_fetched))
            }
        }
    }

    fn lacks_input(&self, state: &State) -> bool {
        self.setup.writes_by_itself()
            && self.setup.services.len() == 1
            && state.clients.values().any(|own| own.wants_group)
            && self.evidence.borrow().targets.is_empty()
    }

    fn is_whole(&self, state: &State) -> bool {
        let evidence = self.evidence.borrow();
        let is_complete = |(id, reader): (&String, &crate::evidence::logs::Reader)| {
            let service = reader.instances.first().map(|instance| self.setup.service(*instance));
            let instances =
                self.setup.instances().filter(|(own, _)| Some(own.name.as_str()) == service).count();
            state
                .groups
                .get(id)
                .is_some_and(|group| !group.is_rebalancing && group.members.len() >= instances)
        };
        self.unread_input(state).is_none() && evidence.logs.groups.iter().all(is_complete)
    }

    fn how_far(&self, state: &State, instance: usize) -> String {
        let own = state.clients.get(&instance).cloned().unwrap_or_default();
        let mut read: Vec<&str> = state
            .partitions
            .iter()
            .filter(|(_, own)| own.is_fetched)
            .map(|(name, _)| name.topic.as_str())
            .collect();
        read.dedup();
        let joining = state
            .groups
            .iter()
            .find(|(_, group)| group.is_rebalancing || group.members.values().any(|own| !own.is_empty()));
        match (self.last_refusal.borrow().as_ref().filter(|_| !self.has_begun(state)), self.unread_input(state), joining) {
            (Some(why), ..) => format!("It has confirmed no record of --load: {why}"),
            _ if own.last_request.is_none() => format!(
                "It did not connect. The brokers are at {}. That address is in {}, and replaces {{bootstrap}} in the command",
                self.stage.bootstrap(instance),
                VARIABLES.join(", ")
            ),
            (_, Some(topic), _) if !read.is_empty() => {
                format!("It does not read all partitions of {topic}; it reads {}. Name its topic in --input TOPIC=FILE", read.join(", "))
            }
            (_, Some(_), Some((group, _))) => format!("It has connected and was joining its group {group}, but has fetched nothing yet"),
            (_, Some(topic), None) => format!("It has connected, but reads nothing. If its topic is not {topic}, name it in --input TOPIC=FILE"),
            (_, None, _) => "It has connected, but has written nothing. Give --input TOPIC=FILE if it reads a topic, or --load if it waits for requests".to_owned(),
        }
    }

    /// One command may start several services. If faults came before the slowest has started, it might never get that far. Returns the
    /// time that was spent in vain.
    async fn await_other_processes(&self, until: Duration) -> Duration {
        let (began, groups) = (self.stage.now(), self.evidence.borrow().logs.groups.len());
        while !self.application.unconnected().is_empty() {
            if self.stage.now() > until || self.is_in_trouble() {
                self.unconnected.replace(self.application.unconnected());
                return self.stage.now() - began;
            }
            sleep(PROBE_INTERVAL).await;
        }
        if self.stage.now() - began >= PROBE_INTERVAL {
            self.stage.wait(JOIN_MAX, |_| self.evidence.borrow().logs.groups.len() > groups).await;
            sleep(5 * PROBE_INTERVAL).await;
        }
        Duration::ZERO
    }

    /// Waits until the application fetches from every input partition, so that where it begins without an offset does not matter.
    ///
    /// # Errors
    /// If it does not.
    pub async fn await_start(self: &Rc<Self>) -> Result<(), String> {
        let (began, limit) = (self.stage.now(), self.setup.start_timeout);
        let has_failed = |state: &State| {
            self.is_in_trouble()
                || self.exits().len() > self.stage.clients()
                || self.mismatch().is_some()
                || self.lacks_input(state)
        };
        // A producer may connect only when it has something to write.
        let is_silent = |state: &State| self.silent_service(state).filter(|_| self.setup.load.is_none());
        while self.stage.now() < began + limit
            && !self
                .stage
                .wait(PROBE_INTERVAL, |state| {
                    has_failed(state) || self.has_begun(state) && is_silent(state).is_none()
                })
                .await
        {
            if self.setup.load.is_some() && self.in_flight.get() == 0 {
                self.send_line((0, 0));
            }
        }
        let mut idle = Duration::ZERO;
        if self.has_begun(&self.stage.state()) {
            idle = self.await_other_processes(began + limit / 2).await;
            self.stage.wait(STRAGGLERS_MAX, |state| has_failed(state) || self.is_whole(state)).await;
        }
        if let Some(failure) = self.failure() {
            return Err(failure);
        }
        let (instance, problem) = {
            let state = self.stage.state();
            let is_at_work = self.has_begun(&state) && self.unread_input(&state).is_none();
            let instance = is_silent(&state).unwrap_or(0);
            match (self.mismatch(), self.exits().pop()) {
                (Some(mismatch), _) => mismatch,
                _ if is_at_work && is_silent(&state).is_none() => {
                    self.patience.set(Some(self.setup.patience.max(3 * (self.stage.now() - began - idle))));
                    return Ok(());
                }
                _ if self.lacks_input(&state) => {
                    return Err("the application reads a topic, and there is no input; add --input TOPIC=FILE, with that topic and a sample record on each line".to_owned());
                }
                (_, Some((instance, how))) => {
                    let work = match &self.setup.load {
                        Some(_) => "confirmed a record",
                        None if self.setup.inputs.is_empty() => {
                            "wrote a record. If it reads a topic, add --input TOPIC=FILE"
                        }
                        None => "read its input",
                    };
                    (instance, format!("{} {} before it {work}", self.setup.who(instance), how.words()))
                }
                _ => (
                    instance,
                    format!(
                        "{} did not start within {}. {}. If it needs longer, raise --start-timeout, which is twice --patience unless it is given",
                        self.setup.who(instance),
                        time(self.stage.now() - began),
                        self.how_far(&state, instance)
                    ),
                ),
            }
        };
        Err(self.with_log(instance, &problem).await)
    }
}
