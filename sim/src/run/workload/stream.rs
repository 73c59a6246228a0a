//! The instances of stream processing applications. Each is a process on a host of its own, which is started again if it fails.

use std::cell::{Cell, RefCell};
use std::error::Error;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::{Either, LocalBoxFuture, select};
use tribunal_engine::client::Kafka;
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::{Journal, Program, Recorder};
use tribunal_streams::{Application, Config};

use super::transactions::RESTART;
use super::{Busy, Load, Members, operator};
use crate::run::cluster::Cluster;

/// A user's async function. It starts its own clients, and runs until its process ends.
pub type Function =
    Arc<dyn Fn(Kafka<SimPlatform>) -> LocalBoxFuture<'static, Result<(), Box<dyn Error>>> + Send + Sync>;

/// What the instances of one application share with the run.
#[derive(Clone, Default)]
pub(super) struct Shared {
    pub(super) journal: Rc<RefCell<Journal>>,
    /// Each process holds it.
    pub(super) running: Busy,
}

struct Instance {
    host: String,
    stream: StreamPlan,
    config: Config,
    variant: ProtocolVariant,
    function: Option<Function>,
    members: Members,
    journal: Rc<RefCell<Journal>>,
}

/// Starts every instance of an application; those that faults add come later.
pub(super) fn start(load: &Load, cluster: &mut Cluster, plan: &Plan, stream: &StreamPlan) {
    let shared = Shared::default();
    let running = Rc::downgrade(&shared.running.0);
    for (number, host) in stream.hosts().into_iter().enumerate() {
        let mut config = stream.config.clone();
        config.consumer.entry("group.instance.id".to_owned()).and_modify(|id| *id = format!("{id}-{number}"));
        let instance = Rc::new(Instance {
            host: host.clone(),
            stream: stream.clone(),
            config,
            variant: plan.protocol,
            function: load.function.clone(),
            members: cluster.members().clone(),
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
            let kafka = Kafka::on(platform, bootstrap.clone(), rng.fork(&format!("boot/{}", boots.get())))
                .client_id(&instance.host);
            let (instance, running) = (Rc::clone(&instance), running.upgrade());
            Box::pin(async move {
                let _running = running;
                instance.supervise(&kafka).await;
            })
        };
        cluster.run_client(&host, Rc::new(process));
    }
    load.streams.borrow_mut().insert(stream.name.clone(), shared);
    load.history.borrow_mut().streams.entry(stream.name.clone()).or_default();
    if matches!(stream.program, Program::Steps(_)) {
        operator::time_results(load, cluster, plan, stream);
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
        let recorder = Rc::new(Recorder::new(Rc::clone(&self.journal)));
        let application = Application::with_config(self.config.clone(), move |builder| topology.0(builder))
            .with_variant(self.variant)
            .observed_by(recorder.clone())
            .on_event(move |event| recorder.hear(event));
        Ok(application.run_until(kafka, asked).await?)
    }
}

impl Load {
    /// The same load, whose streams without a topology run this function.
    pub(in crate::run) fn with_function(self, function: Function) -> Load {
        Load { function: Some(function), ..self }
    }

    /// Whether a process of an application runs.
    pub(in crate::run) fn runs_stream(&self, name: &str) -> bool {
        self.streams.borrow().get(name).is_some_and(|shared| shared.running.is_anybody())
    }

    /// Asks every instance to commit and to stop. `is_quiet` says whether functions have stopped writing.
    pub(in crate::run) fn stop_streams(&self, cluster: &Cluster, plan: &Plan, is_quiet: bool) {
        self.history.borrow_mut().streams.values_mut().for_each(|stream| stream.was_interrupted = !is_quiet);
        self.streams.borrow().values().for_each(|shared| shared.journal.borrow_mut().is_ending = true);
        plan.streams
            .iter()
            .flat_map(StreamPlan::hosts)
            .for_each(|host| cluster.members().ask_to_leave(&host));
    }
}
