//! The instances of stream processing applications. Each is a process on a host of its own, which is started again if it fails.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::error::Error;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::{Either, LocalBoxFuture, select};
use tribunal_engine::client::Kafka;
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_engine::variant::Sequencing;
use tribunal_runtime::{SimHandle, SimPlatform};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::{Journal, Program, Recorder};
use tribunal_streams::{Application, Config};

use super::transactions::RESTART;
use super::{Busy, FINAL_READ, Load, Members, Workload, operator};
use crate::evidence::history::History;
use crate::evidence::view::GroupView;
use crate::run::cluster::Cluster;

/// A user's async function. It starts its own clients, and runs until its process ends.
pub type Function =
    Arc<dyn Fn(Kafka<SimPlatform>) -> LocalBoxFuture<'static, Result<(), Box<dyn Error>>> + Send + Sync>;

/// The applications of a site.
pub(super) struct Streams {
    /// What those without a topology run.
    function: Option<Function>,
    /// By the names of their tables.
    started: RefCell<BTreeMap<String, Shared>>,
    /// Whether functions had stopped writing before the final read.
    is_quiet: Cell<bool>,
}

/// What the instances of one application share with the run.
#[derive(Default)]
struct Shared {
    journal: Rc<RefCell<Journal>>,
    /// Each process holds it.
    running: Busy,
}

struct Instance {
    host: String,
    stream: StreamPlan,
    config: Config,
    variant: ProtocolVariant,
    function: Option<Function>,
    members: Members,
    handle: SimHandle,
    journal: Rc<RefCell<Journal>>,
}

impl Workload for Streams {
    fn start_before_load(&self, load: &Load, cluster: &mut Cluster, plan: &Plan) {
        plan.streams.iter().for_each(|stream| self.start(load, cluster, plan, stream));
    }

    fn start_load(&self, load: &Load, cluster: &mut Cluster, plan: &Plan, _stop_at: Instant) {
        for stream in plan.streams.iter().filter(|stream| !stream.input.is_empty()) {
            operator::write_input(load, cluster, plan, stream);
        }
    }

    /// Whether an application that runs has not committed the ends of its inputs. An offset past an end is that of a lost record.
    fn is_busy(&self, cluster: &Cluster, plan: &Plan) -> bool {
        let view = cluster.recorder().view();
        let is_behind = |group: &GroupView| {
            let is_ahead = |(name, offset): (&TopicPartition, &Offset)| {
                view.partitions.get(name).is_some_and(|state| state.readable_end() < *offset)
            };
            group.lag_now() > 0 || group.committed.iter().any(is_ahead)
        };
        let mut running = plan.streams.iter().filter(|stream| self.runs(stream));
        running.any(|stream| stream.group().and_then(|id| view.groups.get(id)).is_some_and(is_behind))
    }

    fn after_settle(&self, _load: &Load, cluster: &mut Cluster, plan: &Plan, _healed: Instant) {
        self.is_quiet.set(wait_for_functions(cluster, plan));
    }

    /// Asks every instance to commit and to stop first, so that offsets, results and state are of one moment.
    fn final_read(&self, load: &Load, cluster: &mut Cluster, plan: &Plan) {
        let was_interrupted = !self.is_quiet.get();
        load.history
            .borrow_mut()
            .streams
            .values_mut()
            .for_each(|stream| stream.was_interrupted = was_interrupted);
        self.started.borrow().values().for_each(|shared| shared.journal.borrow_mut().is_ending = true);
        plan.streams
            .iter()
            .flat_map(StreamPlan::hosts)
            .for_each(|host| cluster.members().ask_to_leave(&host));
        let patience = plan.bearable(plan.transactions_end_within()) + FINAL_READ;
        let deadline = cluster.now().after(patience);
        if cluster.run_while(deadline, |_| plan.streams.iter().any(|stream| self.runs(stream))) {
            for stream in &plan.streams {
                operator::read_stream(load, cluster, plan, stream).wait(cluster, patience);
            }
        }
    }

    fn finish(&self, history: &mut History) {
        for (name, shared) in self.started.borrow().iter() {
            history.streams.entry(name.clone()).or_default().journal = shared.journal.take();
        }
    }
}

impl Streams {
    pub(super) fn new(function: Option<Function>) -> Streams {
        Streams { function, started: RefCell::default(), is_quiet: Cell::new(false) }
    }

    /// Whether a process of an application runs.
    fn runs(&self, stream: &StreamPlan) -> bool {
        self.started.borrow().get(&stream.name).is_some_and(|shared| shared.running.is_anybody())
    }

    /// Starts every instance of an application; those that faults add come later.
    fn start(&self, load: &Load, cluster: &mut Cluster, plan: &Plan, stream: &StreamPlan) {
        let shared = Shared::default();
        let running = Rc::downgrade(&shared.running.0);
        for (number, host) in stream.hosts().into_iter().enumerate() {
            let mut config = stream.config.clone();
            config
                .consumer
                .entry("group.instance.id".to_owned())
                .and_modify(|id| *id = format!("{id}-{number}"));
            let instance = Rc::new(Instance {
                host: host.clone(),
                stream: stream.clone(),
                config,
                variant: plan.protocol,
                function: self.function.clone(),
                members: cluster.members().clone(),
                handle: load.handle.clone(),
                journal: Rc::clone(&shared.journal),
            });
            let (bootstrap, rng, boots, running) = (
                cluster.bootstrap(),
                cluster.rng().fork(&format!("stream/{host}")),
                Cell::new(0_u64),
                running.clone(),
            );
            let process = move |platform: SimPlatform| -> Pin<Box<dyn Future<Output = ()>>> {
                boots.set(boots.get() + 1);
                let kafka =
                    Kafka::on(platform, bootstrap.clone(), rng.fork(&format!("boot/{}", boots.get())))
                        .client_id(&instance.host)
                        .sequencing(Sequencing::Java);
                let (instance, running) = (Rc::clone(&instance), running.upgrade());
                Box::pin(async move {
                    let _running = running;
                    instance.supervise(&kafka).await;
                })
            };
            cluster.run_client(&host, Rc::new(process));
        }
        self.started.borrow_mut().insert(stream.name.clone(), shared);
        load.history.borrow_mut().streams.entry(stream.name.clone()).or_default();
        if matches!(stream.program, Program::Steps(_)) {
            operator::time_results(load, cluster, plan, stream);
        }
    }
}

impl Instance {
    async fn supervise(&self, kafka: &Kafka<SimPlatform>) {
        while !self.members.must_leave(&self.host) {
            match self.run(kafka).await {
                // A function that has returned is not called again.
                Ok(()) => self.members.leave_asked(&self.host).await,
                Err(error) => {
                    self.journal.borrow_mut().failure = Some(error.to_string());
                    self.journal.borrow_mut().failed_at = Some(self.handle.now());
                    kafka.platform().clock().sleep(RESTART).await;
                }
            }
        }
    }

    async fn run(&self, kafka: &Kafka<SimPlatform>) -> Result<(), Box<dyn Error>> {
        let asked = self.members.leave_asked(&self.host);
        let Some(topology) = self.stream.program.topology() else {
            let function = self.function.as_ref().ok_or("the function was not given to the run")?;
            return match select(function(kafka.fork()), pin!(asked)).await {
                Either::Left((ended, _)) => ended,
                Either::Right(_) => Ok(()),
            };
        };
        let handle = self.handle.clone();
        let recorder = Rc::new(Recorder::new(Rc::clone(&self.journal), move || handle.now()));
        let application = Application::with_config(self.config.clone(), move |builder| topology.0(builder))
            .with_variant(self.variant)
            .observed_by(recorder.clone())
            .on_event(move |event| recorder.hear(event));
        Ok(application.run_until(kafka, asked).await?)
    }
}

/// A function does not say when it is done, so it runs until it has written nothing for as long as a recovery may take. Returns
/// whether that happened before the deadline.
fn wait_for_functions(cluster: &mut Cluster, plan: &Plan) -> bool {
    let functions = plan.streams.iter().filter(|stream| matches!(stream.program, Program::Function(_)));
    let topics: Vec<_> = functions.flat_map(StreamPlan::topics).collect();
    let ends = |cluster: &Cluster| -> Vec<Offset> {
        let view = cluster.recorder().view();
        view.partitions
            .iter()
            .filter(|(name, _)| topics.contains(&&name.topic))
            .map(|(_, state)| state.readable_end())
            .collect()
    };
    let quiet: Duration = plan.recovery_time().max(plan.transactions_end_within());
    let deadline: Instant = cluster.now().after(plan.settle_max() + quiet * 2);
    let (mut known, mut since) = (ends(cluster), cluster.now());
    topics.is_empty()
        || cluster.run_while(deadline, |cluster| {
            let now = ends(cluster);
            if now != known {
                (known, since) = (now, cluster.now());
            }
            cluster.now().since(since) < quiet
        })
}
