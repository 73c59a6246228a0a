//! The phases of a trial: `start`, the calm phase (`learning`), the `rounds` of faults, each with its `catch_up`, and the `end`.

mod catch_up;
mod end;
mod learning;
mod reading;
mod rounds;
mod sending;
mod start;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::File;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::client::{Consumer, NewTopic, Producer};
use tribunal_engine::driver::real::{RealPlatform, seed};
use tribunal_engine::id::TopicName;
use tribunal_process::private;
use tribunal_registry::Registry;
use tribunal_stage::{Stage, http, sleep, spawn};

pub use self::catch_up::CATCH_UP_MAX;
pub(crate) use self::rounds::Round;
pub(crate) use self::sending::Burst;
use crate::application::{Application, Environment};
use crate::evidence::Evidence;
use crate::evidence::numbers::first_number;
use crate::evidence::totals::Totals;
use crate::evidence::writes::Writes;
use crate::feed::Maker;
use crate::log::Log;
use crate::matching::Learned;
use crate::progress::{Now, Progress, Trouble};
use crate::setup::Setup;

const TICK: Duration = Duration::from_millis(10);
/// What `--check` reads.
const INPUTS_FILE: &str = "check-inputs.jsonl";
/// What `--check`, `--processed` and `--load` print when they fail.
const COMMAND_LOG: &str = "commands.log";

/// A trial that runs. Each set of the stage's ports is an instance.
pub struct Trial {
    /// The cluster.
    pub stage: Stage,
    pub(crate) application: Rc<Application>,
    pub(crate) setup: Setup,
    /// What `app` and `outputs` mean at the moment.
    pub(crate) round: RefCell<Round>,
    registry: Rc<Registry>,
    /// What every command of the user is told.
    environment: Environment,
    makers: Vec<Maker>,
    producer: Producer<RealPlatform>,
    reader: Consumer<RealPlatform>,
    /// The inputs, for `--check`.
    inputs_file: Option<File>,
    command_log: Log,
    evidence: RefCell<Evidence>,
    progress: RefCell<Progress>,
    learned: RefCell<Learned>,
    /// The totals at the end of the calm phase, and its records.
    calm_totals: RefCell<Option<(Totals, usize)>>,
    next_lines: Vec<Cell<usize>>,
    /// The records that are on their way to their input, or to the service.
    in_flight: Cell<usize>,
    /// Why the service has last not confirmed one.
    last_refusal: RefCell<Option<String>>,
    is_feeding: Cell<bool>,
    is_calm: Cell<bool>,
    /// The rate is divided by this, if the application could not keep up in the calm phase.
    slowdown: Cell<u32>,
    /// The faults after which the trial had to restart the application.
    revived_after: RefCell<BTreeSet<String>>,
    /// The processes that were waited for, and had not connected to the brokers.
    unconnected: RefCell<Vec<String>>,
    /// The topics that had running totals in the calm phase.
    with_totals: RefCell<BTreeSet<TopicName>>,
    trouble: RefCell<Option<Trouble>>,
    /// What has gone wrong on the trial's side.
    failure: RefCell<Option<String>>,
    /// `None` while progress is not judged.
    patience: Cell<Option<Duration>>,
    last_entry: Cell<u64>,
}

async fn serve_registry(stage: &Stage, registry: &Rc<Registry>, port: u16) -> std::io::Result<u16> {
    let registry = Rc::clone(registry);
    http::serve(stage.address(), port, None, async move |call: http::Call| {
        registry.respond(&call.method, &call.path, &call.body)
    })
    .await
}

async fn create_topics(stage: &Stage, setup: &Setup) -> Result<(), String> {
    let inputs = || setup.inputs.iter().map(|input| (&input.topic, input.partitions));
    let others = &(&setup.topics | &setup.outputs) | &setup.dead_letters;
    let others = others.iter().filter(|topic| inputs().all(|(input, _)| input != *topic));
    for (topic, partitions) in inputs().chain(others.map(|topic| (topic, -1))) {
        let created = stage
            .kafka()
            .admin()
            .create_topic(NewTopic::new(topic.as_str(), partitions, -1))
            .await
            .into_result();
        created.map_err(|error| format!("cannot create the topic {topic}: {error}"))?;
    }
    Ok(())
}

impl Trial {
    /// Creates the topics and starts the application.
    ///
    /// # Errors
    /// If an input does not fit its schema, or a topic or a file cannot be created.
    pub async fn start(stage: &Stage, setup: Setup) -> Result<Rc<Trial>, String> {
        let registry = Rc::new(Registry::with_level(setup.compatibility));
        let makers =
            setup.inputs.iter().map(|input| Maker::new(input, &registry)).collect::<Result<_, _>>()?;
        for (subject, schema) in &setup.schemas {
            registry.register(subject, schema).map_err(|why| format!("the schema of {subject}: {why}"))?;
        }
        let port = match serve_registry(stage, &registry, setup.registry_port).await {
            Ok(port) => port,
            Err(_) => serve_registry(stage, &registry, 0)
                .await
                .map_err(|error| format!("cannot serve the schema registry: {error}"))?,
        };
        let environment = Environment::of_registry(
            &format!("http://{}", stage.address().with_port(port)),
            setup.has_schemas(),
        );
        create_topics(stage, &setup).await?;
        let (kafka, unlimited) = (stage.kafka(), i32::MAX.to_string());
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
        let mut evidence = Evidence {
            first_number: first_number(seed()),
            writes: setup.writes_by_itself().then(Writes::default),
            ..Evidence::default()
        };
        evidence.logs.inputs = setup.inputs.iter().map(|input| input.topic.clone()).collect();
        let path = setup.folder.join(INPUTS_FILE);
        let inputs_file = setup.check.as_ref().map(|_| private::create(&path)).transpose();
        let trial = Rc::new(Trial {
            stage: stage.clone(),
            application: Rc::new(Application::new(stage, &setup, &environment)?),
            round: RefCell::new(Round::whole(&setup)),
            registry,
            environment,
            makers,
            producer: kafka.producer(&writing).map_err(|error| error.to_string())?,
            reader: kafka.consumer(&reading).map_err(|error| error.to_string())?,
            inputs_file: inputs_file.map_err(|error| format!("{}: {error}", path.display()))?,
            command_log: Log::create(setup.folder.join(COMMAND_LOG))?,
            evidence: RefCell::new(evidence),
            progress: RefCell::default(),
            learned: RefCell::new(Learned::new(&setup.outputs, &setup.dead_letters)),
            calm_totals: RefCell::default(),
            next_lines: setup.intervals().map(|_| Cell::new(0)).collect(),
            in_flight: Cell::new(0),
            last_refusal: RefCell::default(),
            is_feeding: Cell::new(false),
            is_calm: Cell::new(true),
            slowdown: Cell::new(1),
            revived_after: RefCell::default(),
            unconnected: RefCell::default(),
            with_totals: RefCell::default(),
            trouble: RefCell::default(),
            failure: RefCell::default(),
            patience: Cell::new(None),
            last_entry: Cell::new(0),
            setup,
        });
        (0..trial.next_lines.len()).for_each(|input| spawn(Rc::clone(&trial).feed(input)));
        spawn(Rc::clone(&trial).read_outputs());
        let own = Rc::clone(&trial);
        stage.on_write(move |write| own.hear_write(write));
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
            setup: &self.setup,
            state: &self.stage.state(),
            evidence: &self.evidence.borrow(),
            learned: &self.learned.borrow(),
            application: &self.application,
            is_reader_behind: self.is_reader_behind(),
            is_driven: self.setup.inputs.is_empty() && self.is_feeding.get(),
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
        if let Some(trouble) = self
            .failure()
            .map(|why| Trouble::undecided(format!("The trial could not continue: {why}."), ""))
            .or(trouble)
        {
            self.trouble.borrow_mut().get_or_insert(trouble);
        }
    }

    fn failure(&self) -> Option<String> {
        self.stage
            .failure()
            .or_else(|| self.application.failure.borrow().clone())
            .or_else(|| self.failure.borrow().clone())
    }

    /// Whether the trial must end early.
    pub(crate) fn is_in_trouble(&self) -> bool {
        self.trouble.borrow().is_some()
    }

    /// The input topics, in their order.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &TopicName> {
        self.setup.inputs.iter().map(|input| &input.topic)
    }

    /// Kills every process of the application.
    pub async fn close(&self) {
        self.application.close().await;
    }
}
