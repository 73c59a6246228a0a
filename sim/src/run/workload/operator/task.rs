//! A task on the operator's host, and what the run knows of it.

use std::cell::Cell;
use std::rc::Rc;

use tribunal_engine::client::{Admin, ClusterConfig};
use tribunal_engine::config::{ProducerConfig, Properties};
use tribunal_engine::id::Endpoint;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::plan::OPERATOR;

use crate::run::cluster::Cluster;

/// How long the operator waits before it asks again.
pub(super) const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// The fresh consumers of the final read have so long, and more while they get further: a long log on a far link takes its time.
pub(in crate::run) const FINAL_READ: Duration = Duration::from_secs(60);
/// One that has not got further for so long is stuck. It is more than their `request.timeout.ms`.
const STUCK: Duration = Duration::from_secs(40);

/// A task of the operator and how far it is.
#[derive(Clone, Default)]
pub struct Progress(Rc<State>);

#[derive(Default)]
struct State {
    is_done: Cell<bool>,
    was_refused: Cell<bool>,
    /// The least that it had left to do, and since when.
    least_left: Cell<Option<(u64, Instant)>>,
}

impl Progress {
    /// Of a task that has nothing to do.
    pub(super) fn done() -> Progress {
        Progress(Rc::new(State { is_done: Cell::new(true), ..State::default() }))
    }

    /// True when the task is over.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.0.is_done.get()
    }

    /// Whether the cluster has refused it for good.
    pub(in crate::run) fn was_refused(&self) -> bool {
        self.0.was_refused.get()
    }

    pub(super) fn is_refused(&self) {
        self.0.was_refused.set(true);
    }

    /// Lets time pass until the task is done, or stuck after it has had so much time.
    pub(in crate::run) fn wait(&self, cluster: &mut Cluster, time: Duration) {
        let mut deadline = cluster.now().after(time);
        while !cluster.run_while(deadline, |_| !self.is_done())
            && let Some((_, got_further)) = self.0.least_left.get()
            && deadline < got_further.after(STUCK)
        {
            deadline = got_further.after(STUCK);
        }
    }

    pub(super) fn has_left(&self, left: u64, now: Instant) {
        if self.0.least_left.get().is_none_or(|(least, _)| left < least) {
            self.0.least_left.set(Some((left, now)));
        }
    }
}

pub(super) fn run(cluster: &mut Cluster, task: impl AsyncFn(SimPlatform) + 'static) -> Progress {
    run_long(cluster, async move |platform, _| task(platform).await)
}

/// A task that takes as long as the scenario is large, and tells how much it has left.
pub(super) fn run_long(
    cluster: &mut Cluster,
    task: impl AsyncFn(SimPlatform, Progress) + 'static,
) -> Progress {
    let progress = Progress::default();
    let (done, task) = (progress.clone(), Rc::new(task));
    cluster.run_client(
        OPERATOR,
        Rc::new(move |platform| {
            let (done, task) = (done.clone(), task.clone());
            Box::pin(async move {
                task(platform, done.clone()).await;
                done.0.is_done.set(true);
            })
        }),
    );
    progress
}

pub(super) fn admin(platform: &SimPlatform, bootstrap: &[Endpoint], rng: &Rng) -> Admin<SimPlatform> {
    let config = ClusterConfig::from(
        &ProducerConfig::from_properties(&Properties::new()).expect("defaults are valid"),
    );
    Admin::start(platform.clone(), bootstrap.to_vec(), OPERATOR, config, rng.clone())
}
