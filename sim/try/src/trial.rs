//! The phases of a trial: start, calm phase, recovery from each fault, drain and verdict.

use std::cell::{Cell, RefCell};
use std::ffi::OsString;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::client::{Consumer, NewTopic, Producer};
use tribunal_engine::driver::real::{RealPlatform, seed};
use tribunal_engine::id::TopicName;
use tribunal_results::application::{ApplicationTrial, Fault};
use tribunal_results::format::time;
use tribunal_stage::{Hold, Stage, State, sleep, spawn, within};

use crate::application::{Application, End, GRACE, VARIABLES};
use crate::evidence::{Evidence, Record};
use crate::input::{Input, first_number};
use crate::matching::Learned;
use crate::progress::{Now, Progress, Trouble};
use crate::verdict::{Case, Promise};

pub(crate) const TICK: Duration = Duration::from_millis(10);
pub(crate) const CALM: Duration = Duration::from_secs(5);
/// Outputs that have not come after so long are not waited for. Commits get longer than `auto.commit.interval.ms`.
const OUTPUTS_QUIET: Duration = Duration::from_secs(3);
const COMMITS_QUIET: Duration = Duration::from_secs(7);
/// How long a phase waits for an application that makes progress.
const RECOVERY_MAX: Duration = Duration::from_secs(20);
/// The time that it has to reach the end of its input.
pub const CATCH_UP_MAX: Duration = Duration::from_secs(180);
/// Longer than `transaction.timeout.ms`.
const READ_MAX: Duration = Duration::from_secs(80);
/// An instance without partitions, and an input that is not read, are waited for so long after the first fetch.
const STRAGGLERS_MAX: Duration = Duration::from_secs(20);
const LIST_INTERVAL: Duration = Duration::from_secs(1);
const PROBES_MAX: usize = 1000;
const LOG_TAIL_BYTES: u64 = 2000;

/// What is tried.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The program and its arguments.
    pub command: Vec<OsString>,
    /// At least one.
    pub inputs: Vec<Input>,
    /// More topics to create.
    pub topics: Vec<TopicName>,
    /// A shell command that lists what was processed.
    pub processed: Option<String>,
    /// What the application is held to.
    pub promise: Promise,
    /// How long it may make no progress on a healthy cluster.
    pub patience: Duration,
    /// Whether the session of a dead member takes its full time.
    pub is_real_time: bool,
    /// Where its output goes.
    pub folder: PathBuf,
}

/// A trial that runs. Each set of the stage's ports is an instance.
pub struct Trial {
    /// The cluster.
    pub stage: Stage,
    /// The processes.
    pub application: Rc<Application>,
    pub(crate) setup: Setup,
    pub(crate) producer: Producer<RealPlatform>,
    pub(crate) reader: Consumer<RealPlatform>,
    pub(crate) evidence: RefCell<Evidence>,
    pub(crate) progress: RefCell<Progress>,
    pub(crate) next_lines: Vec<Cell<usize>>,
    pub(crate) is_feeding: Cell<bool>,
    pub(crate) is_calm: Cell<bool>,
    /// The rate is divided by this, if the application could not keep up in the calm phase.
    pub(crate) slowdown: Cell<u32>,
    /// What has gone wrong on the trial's side.
    pub(crate) failure: RefCell<Option<String>>,
    learned: RefCell<Learned>,
    trouble: RefCell<Option<Trouble>>,
    /// `None` while progress is not judged.
    patience: Cell<Option<Duration>>,
    last_entry: Cell<u64>,
}

impl Trial {
    /// Creates the topics and starts the application.
    ///
    /// # Errors
    /// If a topic cannot be created.
    pub async fn start(stage: &Stage, setup: Setup) -> Result<Rc<Trial>, String> {
        let kafka = stage.kafka();
        let wanted = setup
            .inputs
            .iter()
            .map(|input| (&input.topic, input.partitions))
            .chain(setup.topics.iter().map(|topic| (topic, -1)));
        for (topic, partitions) in wanted {
            let created =
                kafka.admin().create_topic(NewTopic::new(topic.as_str(), partitions, -1)).await.into_result();
            created.map_err(|error| format!("cannot create the topic {topic}: {error}"))?;
        }
        let unlimited = i32::MAX.to_string();
        let writing = [
            ("metadata.max.age.ms", "500"),
            ("delivery.timeout.ms", &unlimited),
            ("max.block.ms", &unlimited),
            ("request.timeout.ms", "3000"),
        ];
        let reading = [
            ("isolation.level", "read_committed"),
            ("auto.offset.reset", "earliest"),
            ("metadata.max.age.ms", "1000"),
            ("request.timeout.ms", "3000"),
            ("fetch.max.wait.ms", "100"),
        ];
        let inputs = setup.inputs.iter().map(|input| input.topic.clone()).collect();
        let trial = Rc::new(Trial {
            stage: stage.clone(),
            application: Rc::new(Application::new(
                stage,
                setup.command.clone(),
                setup.folder.clone(),
                !setup.is_real_time,
            )),
            producer: kafka.producer(&writing).map_err(|error| error.to_string())?,
            reader: kafka.consumer(&reading).map_err(|error| error.to_string())?,
            evidence: RefCell::new(Evidence {
                first_number: first_number(seed()),
                inputs,
                ..Evidence::default()
            }),
            progress: RefCell::default(),
            next_lines: setup.inputs.iter().map(|_| Cell::new(0)).collect(),
            is_feeding: Cell::new(false),
            is_calm: Cell::new(true),
            slowdown: Cell::new(1),
            failure: RefCell::default(),
            learned: RefCell::default(),
            trouble: RefCell::default(),
            patience: Cell::new(None),
            last_entry: Cell::new(0),
            setup,
        });
        (0..trial.setup.inputs.len()).for_each(|input| spawn(Rc::clone(&trial).feed(input)));
        spawn(Rc::clone(&trial).read_outputs());
        let own = Rc::clone(&trial);
        spawn(async move {
            loop {
                own.look();
                sleep(TICK).await;
            }
        });
        Ok(trial)
    }

    fn with_now<T>(&self, look: impl FnOnce(&Now<'_>) -> T) -> T {
        look(&Now {
            at: self.stage.now(),
            state: &self.stage.state(),
            evidence: &self.evidence.borrow(),
            learned: &self.learned.borrow(),
            application: &self.application,
            is_reader_behind: self.is_reader_behind(),
            patience: self.patience.get().unwrap_or(self.setup.patience),
        })
    }

    fn look(&self) {
        self.application.supervise();
        for entry in self.stage.entries_after(self.last_entry.get()) {
            self.last_entry.set(entry.number);
            self.evidence
                .borrow_mut()
                .take(entry, |member| Some(self.stage.state().sessions.get(member)?.client));
        }
        let trouble = self
            .with_now(|now| self.progress.borrow_mut().look(now))
            .filter(|_| self.patience.get().is_some());
        let failure = self
            .stage
            .failure()
            .or_else(|| self.application.failure.borrow().clone())
            .or_else(|| self.failure.borrow().clone());
        if let Some(trouble) = failure
            .map(|why| Trouble::undecided(format!("The trial could not continue: {why}."), ""))
            .or(trouble)
        {
            self.trouble.borrow_mut().get_or_insert(trouble);
        }
    }

    /// Whether the trial must end early.
    #[must_use]
    pub fn is_in_trouble(&self) -> bool {
        self.trouble.borrow().is_some()
    }

    /// The input topics, in their order.
    pub fn inputs(&self) -> impl Iterator<Item = &TopicName> {
        self.setup.inputs.iter().map(|input| &input.topic)
    }

    /// The topics that the application has written to.
    #[must_use]
    pub fn outputs(&self) -> Vec<TopicName> {
        self.evidence.borrow().outputs.keys().cloned().collect()
    }

    /// The groups in which it reads its inputs, those with members first.
    #[must_use]
    pub fn groups(&self) -> Vec<String> {
        let mut groups: Vec<String> = self.evidence.borrow().groups.iter().cloned().collect();
        groups
            .sort_by_key(|id| self.stage.state().groups.get(id).is_none_or(|group| group.members.is_empty()));
        groups
    }

    /// A problem with what the application has written last.
    fn with_log(&self, problem: &str) -> String {
        let (path, mut tail) = (self.application.log(0), Vec::new());
        // Without a log, the problem alone is told.
        _ = File::open(&path).and_then(|mut file| {
            file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(LOG_TAIL_BYTES)))?;
            file.take(LOG_TAIL_BYTES).read_to_end(&mut tail)
        });
        let hints = self.unknown_topics().into_iter().map(|hint| format!("\n{hint}")).collect::<String>();
        match String::from_utf8_lossy(&tail).trim() {
            "" => format!("{problem}{hints}"),
            tail => format!("{problem}{hints}\nThe end of {}:\n{tail}", path.display()),
        }
    }

    fn unknown_topics(&self) -> Vec<String> {
        let (evidence, state) = (self.evidence.borrow(), self.stage.state());
        let unknown = evidence
            .unknown_topics
            .iter()
            .filter(|topic| state.partitions_of(topic.as_str()).next().is_none());
        unknown.map(|topic| format!("It has asked for the topic {topic}, which does not exist. Add --topic {topic}, or --input {topic}=FILE.")).collect()
    }

    fn unread_input(&self, state: &State) -> Option<&TopicName> {
        self.inputs().find(|topic| {
            state.partitions_of(topic.as_str()).map(|(_, own)| own.is_fetched).min() != Some(true)
        })
    }

    /// Waits until the application fetches from every input partition, so that where it begins without an offset does not matter.
    ///
    /// # Errors
    /// If it does not.
    pub async fn await_start(&self) -> Result<(), String> {
        let (began, limit) = (self.stage.now(), 2 * self.setup.patience);
        let exits = || {
            self.application
                .lives
                .borrow()
                .iter()
                .filter_map(|life| life.ended.clone())
                .map(|(_, how)| how)
                .collect::<Vec<End>>()
        };
        let has_failed = || self.is_in_trouble() || exits().len() > self.stage.clients();
        let is_ready = |state: &State| {
            let groups = || self.groups().into_iter().filter_map(|id| state.groups.get(&id));
            let is_whole = groups().all(|group| !group.is_rebalancing)
                && groups()
                    .map(|group| group.members.len())
                    .max()
                    .is_none_or(|members| members >= self.stage.clients());
            self.unread_input(state).is_none() && is_whole
        };
        if self.stage.wait(limit, |state| has_failed() || state.last_fetch().is_some()).await {
            self.stage.wait(STRAGGLERS_MAX, |state| has_failed() || is_ready(state)).await;
        }
        let state = self.stage.state();
        let problem = match (
            self.application.failure.borrow().clone(),
            exits().last(),
            self.unread_input(&state),
        ) {
            (Some(failure), ..) => return Err(failure),
            (.., None) => {
                self.patience.set(Some(self.setup.patience.max(3 * (self.stage.now() - began))));
                return Ok(());
            }
            (_, Some(how), _) => format!("the application {} before it read its input", how.words()),
            _ if state.last_request().is_none() => format!(
                "the application did not connect within {}. The brokers are at {}, without TLS or SASL. That address is in {}, and replaces {{bootstrap}} in the command",
                time(limit),
                self.stage.bootstrap(0),
                VARIABLES.join(", ")
            ),
            (.., Some(topic)) => {
                let mut read: Vec<&str> = state
                    .partitions
                    .iter()
                    .filter(|(_, own)| own.is_fetched)
                    .map(|(name, _)| name.topic.as_str())
                    .collect();
                read.dedup();
                let read = if read.is_empty() { "nothing".to_owned() } else { read.join(", ") };
                format!(
                    "the application does not read all partitions of {topic}; it reads {read}. Name its topic in --input TOPIC=FILE"
                )
            }
        };
        drop(state);
        Err(self.with_log(&problem))
    }

    /// Waits for a condition, and runs the user's command meanwhile. Returns whether the condition came true.
    async fn settle(&self, mut is_settled: impl FnMut(&Now<'_>) -> bool) -> bool {
        let until = self.stage.now() + CATCH_UP_MAX;
        while !self.is_in_trouble() && self.stage.now() < until {
            // It may fail as long as nothing is processed. The last time counts.
            _ = self.list_processed().await;
            if self
                .stage
                .wait(LIST_INTERVAL, |_| self.is_in_trouble() || self.with_now(&mut is_settled))
                .await
            {
                return !self.is_in_trouble();
            }
        }
        false
    }

    /// Feeds the application for a time, and waits until it has nothing more to write.
    async fn feed_and_settle(&self, time: Duration) {
        self.is_feeding.set(true);
        self.stage.wait(time, |_| self.is_in_trouble()).await;
        self.is_feeding.set(false);
        let is_settled = |now: &Now<'_>| {
            let (evidence, quiet) =
                (now.evidence, now.at - now.evidence.last_output.max(now.evidence.last_delivery));
            let has_all = |record: &Record| {
                !record.outputs.is_empty() && record.outputs.len() == evidence.written.len()
            };
            let wait = match evidence.records.iter().all(has_all) {
                true => OUTPUTS_QUIET / 6,
                false if evidence.written.is_empty() => COMMITS_QUIET,
                false => OUTPUTS_QUIET,
            };
            let is_read = evidence
                .records
                .iter()
                .all(|record| evidence.is_delivered(record) || evidence.is_skipped(record));
            // One that has exited by itself is about to get the same records again.
            let is_looping = now
                .application
                .lives
                .borrow()
                .iter()
                .any(|life| life.ended.as_ref().is_some_and(|(at, _)| now.at < *at + COMMITS_QUIET));
            is_read && !now.is_reader_behind && !is_looping && quiet > wait
        };
        if !self.settle(is_settled).await {
            self.trouble.borrow_mut().get_or_insert_with(Trial::too_slow);
        }
    }

    /// Feeds the application without faults, and learns what it writes.
    ///
    /// # Errors
    /// If it processes nothing, or the user's command fails.
    pub async fn calm(&self) -> Result<(), String> {
        let began = self.stage.now();
        self.feed_and_settle(CALM).await;
        let took = self
            .with_now(|now| now.evidence.last_output.max(now.evidence.last_delivery).saturating_sub(began));
        if took > 2 * CALM {
            self.slowdown.set(2 * u32::try_from(took.as_secs() / CALM.as_secs()).unwrap_or(1));
        }
        let has_worked = self.with_now(|now| {
            now.evidence.has_commits() || now.evidence.written.values().any(|written| *written > 0)
        });
        if self.is_in_trouble()
            && !has_worked
            && self.application.lives.borrow().iter().any(|life| life.ended.is_some())
        {
            return Err(self.with_log("the application exits before it has processed any record; check that it can read those of the input file"));
        }
        self.list_processed().await?;
        let records = self.evidence.borrow().records.len();
        let is_partial = Learned::new(&self.evidence.borrow(), records)
            .sinks
            .values()
            .any(|found| !found.is_usable && found.matched > 0);
        if is_partial {
            // The last outputs may be in a buffer that only further records empty.
            self.feed_and_settle(OUTPUTS_QUIET).await;
            self.list_processed().await?;
        }
        self.learned.replace(Learned::new(&self.evidence.borrow(), records));
        self.is_calm.set(false);
        self.is_feeding.set(true);
        Ok(())
    }

    fn too_slow() -> Trouble {
        Trouble::undecided(
            format!("The application was still behind its input after {}.", time(CATCH_UP_MAX)),
            "Lower --rate.",
        )
    }

    /// Waits until the application processes a record that is sent from now on, and returns how long that took.
    pub async fn await_recovery(&self) -> Option<Duration> {
        let (began, first) = (self.stage.now(), self.evidence.borrow().records.len());
        let has_recovered = |now: &Now<'_>| {
            let is_done = |record: &Record| {
                record.written.is_some()
                    || !now.learned.awaits_output(record) && now.evidence.is_delivered(record)
            };
            now.evidence.records[first..].iter().any(is_done)
        };
        loop {
            let is_only_slow = |now: &Now<'_>| {
                now.at > began + RECOVERY_MAX && now.at < now.evidence.last_progress() + OUTPUTS_QUIET
            };
            match self.with_now(|now| (has_recovered(now), is_only_slow(now))) {
                (true, _) => return Some(self.stage.now() - began),
                (_, is_slow) if is_slow || self.is_in_trouble() || !self.is_feeding.get() => return None,
                _ => sleep(TICK).await,
            }
        }
    }

    async fn drain(self: &Rc<Self>) {
        let is_drained = |now: &Now<'_>| {
            let (evidence, progress) = (now.evidence, self.progress.borrow());
            let quiet = now.at - evidence.last_progress();
            let has_committed = evidence.records.iter().all(|record| evidence.is_committed(record));
            let has_resumed = evidence.last_fault.as_ref().is_none_or(|(at, _)| evidence.last_commit > *at);
            (has_committed || quiet > COMMITS_QUIET)
                && (progress.open.is_empty() || has_resumed && progress.is_only_uncommitted(now))
                && !now.is_reader_behind
                && (quiet > OUTPUTS_QUIET
                    || now.learned.missing(evidence).is_empty() && now.learned.doubtful(evidence).is_empty())
        };
        let mut is_settled = self.settle(is_drained).await;
        let probes = self
            .with_now(|now| &now.learned.doubtful(now.evidence) | &now.learned.maybe_repeated(now.evidence));
        if is_settled && !probes.is_empty() {
            probes.into_iter().take(PROBES_MAX).for_each(|line| _ = self.send_line(line));
            sleep(LIST_INTERVAL).await;
            is_settled = self.settle(is_drained).await;
        }
        if !is_settled {
            self.trouble.borrow_mut().get_or_insert_with(Trial::too_slow);
        }
    }

    /// Lets the application catch up, stops it, and judges it. No fault may be active.
    pub async fn finish(self: &Rc<Self>, name: &str, seed: u64, faults: &[Fault]) -> ApplicationTrial {
        self.is_feeding.set(false);
        self.drain().await;
        self.patience.set(None);
        // One that has stopped working is not asked: what it commits on its way out would only be a consequence.
        let stops: Vec<Hold> = (0..self.stage.clients())
            .filter(|_| !self.is_in_trouble())
            .map(|instance| self.application.stop(instance))
            .collect();
        self.stage
            .wait(2 * GRACE, |_| {
                stops.is_empty()
                    || (0..self.stage.clients()).all(|instance| !self.application.is_running(instance))
            })
            .await;
        self.application.close();
        // Writes of its last moments are still being replicated.
        sleep(OUTPUTS_QUIET / 6).await;
        let has_read = self
            .stage
            .wait(READ_MAX, |state| {
                self.stage.failure().is_some() || state.is_healthy() && !self.is_reader_behind()
            })
            .await;
        let listed = self.list_processed().await;
        for group in self.groups() {
            let offsets = within(COMMITS_QUIET, self.stage.kafka().admin().list_group_offsets(&group))
                .await
                .and_then(|offsets| offsets.ok());
            let mut evidence = self.evidence.borrow_mut();
            for one in offsets
                .into_iter()
                .flatten()
                .filter(|one| self.inputs().any(|topic| *topic == one.partition.topic))
            {
                evidence.commit(self.stage.now(), one.partition, one.offset);
            }
        }
        let case = Case {
            promise: self.setup.promise,
            evidence: &self.evidence.borrow(),
            learned: &self.learned.borrow(),
            lives: &self.application.lives.borrow(),
            faults,
            trouble: self.trouble.take(),
            has_read_all: has_read && listed.is_ok(),
            is_cluster_at_fault: self.stage.state().has_lost_records || self.stage.failure().is_some(),
            end: self.stage.now(),
        };
        case.report(name, seed, self.notes(listed.err()))
    }

    fn notes(&self, list_failure: Option<String>) -> Vec<String> {
        let ids = self.setup.inputs.iter().flat_map(|input| {
            input.id_fields.iter().map(move |field| {
                format!("In {}, the number of each record is in its field {field}.", input.topic)
            })
        });
        let slow = self
            .application
            .lives
            .borrow()
            .iter()
            .any(|life| matches!(life.ended, Some((_, End::StopTimedOut))));
        let saved = self.application.saved_session.get().map(|session| {
            format!("In production, a killed member also stops its partitions for {} (session.timeout.ms). Here its session was ended at once.", time(session))
        });
        let slow = slow.then(|| {
            format!("The application did not exit within {} of SIGTERM, and was killed.", time(GRACE))
        });
        let slowdown = Some(self.slowdown.get()).filter(|factor| *factor > 1).map(|factor| {
            format!("It could not keep up in the calm phase, so the rate was divided by {factor}.")
        });
        ids.chain(slowdown)
            .chain(self.unknown_topics())
            .chain(slow)
            .chain(saved)
            .chain(list_failure.map(|why| format!("At the end, {why}.")))
            .collect()
    }

    /// Kills every process of the application.
    pub fn close(&self) {
        self.application.close();
    }
}
