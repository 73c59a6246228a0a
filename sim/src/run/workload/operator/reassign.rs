//! The operator moves partitions as `kafka-reassign-partitions` does: chooses replicas, sets the throttle, asks until the controller
//! agrees, waits until nothing is under way, and removes the throttle.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tokio::sync::Mutex;
use tribunal_engine::client::{Admin, Outcome};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::{AlterPartitionReassignmentsResponse, ElectLeadersRequest, Reassignment};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::reassignment::{Assignment, Placement};

use super::alter::alter;
use super::placement::{self, Brokers, Misfit};
use super::task::{LOOK_AGAIN, Progress, admin, run};
use super::throttle;
use crate::evidence::operation::Throttles;
use crate::run::cluster::Cluster;

/// A reassignment that has begun.
pub(in crate::run) struct Reassigning {
    pub(in crate::run) progress: Progress,
    pub(in crate::run) state: Rc<RefCell<State>>,
}

/// How far the operator is.
#[derive(Default)]
pub(in crate::run) struct State {
    /// The replicas of the partitions that move, before and after.
    pub(in crate::run) moves: Option<(Assignment, Assignment)>,
    pub(in crate::run) misfit: Option<Misfit>,
    /// The partitions that were still moving at the last look; `None` before the first.
    pub(in crate::run) under_way: Option<BTreeSet<TopicPartition>>,
}

/// A partition as the cluster describes it.
pub(super) struct Described {
    pub(super) leader: NodeId,
    pub(super) isr: Vec<NodeId>,
    /// Its replicas before and after a reassignment that is under way.
    pub(super) before: Vec<NodeId>,
    pub(super) after: Vec<NodeId>,
}

type Partitions = BTreeMap<TopicPartition, Described>;

/// Describes all partitions, including those of internal topics.
pub(super) async fn describe(admin: &Admin<SimPlatform>, platform: &SimPlatform) -> Partitions {
    loop {
        let listed = admin.list_partition_reassignments(None).await.ok().filter(|it| !it.error.is_error());
        if let Some((listed, topics)) = listed.zip(admin.describe_topics(None).await.ok()) {
            let mut all = Partitions::new();
            for (topic, partitions) in topics.into_iter().filter_map(|it| Some((it.name?, it.partitions))) {
                all.extend(partitions.into_iter().map(|it| {
                    let name = TopicPartition { topic: topic.clone(), partition: it.partition };
                    (
                        name,
                        Described {
                            leader: it.leader,
                            isr: it.isr,
                            before: it.replicas.clone(),
                            after: it.replicas,
                        },
                    )
                }));
            }
            for moving in listed.partitions {
                let without =
                    |ids: &[NodeId]| moving.replicas.iter().copied().filter(|id| !ids.contains(id)).collect();
                if let Some(known) = all.get_mut(&moving.partition) {
                    (known.before, known.after) = (without(&moving.adding), without(&moving.removing));
                }
            }
            return all;
        }
        platform.clock().sleep(LOOK_AGAIN).await;
    }
}

struct Task {
    placement: Placement,
    /// The brokers that it adds or drains.
    targets: Vec<NodeId>,
    /// Those that may get replicas.
    brokers: Brokers,
    throttle: Option<u64>,
    throttles: Rc<RefCell<Throttles>>,
    throttling: Rc<Mutex<()>>,
    state: Rc<RefCell<State>>,
}

/// Begins a reassignment. `targets` are the brokers that it has added, or drains.
pub(in crate::run) fn reassign(
    cluster: &mut Cluster,
    placement: &Placement,
    targets: &[NodeId],
    throttle: Option<u64>,
) -> Reassigning {
    let (mut state, mut stream) = (State::default(), format!("{targets:?}"));
    if let Placement::Given(all) = placement {
        all.keys().take(1).for_each(|first| stream = first.to_string());
        // Only a throttle and internal topics need a description of the cluster.
        let view = cluster.recorder().view();
        let known = |name: &TopicPartition| {
            Some((name.clone(), view.partitions.get(name)?.replicas.keys().copied().collect()))
        };
        let before: Option<Assignment> = all.keys().map(known).collect();
        state.moves = before.filter(|_| throttle.is_none()).map(|before| (before, all.clone()));
    }
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/reassign/{stream}")));
    let mut brokers = cluster.started_brokers();
    brokers.retain(|id, _| !cluster.drained.contains(id));
    let state = Rc::new(RefCell::new(state));
    let task = Task {
        placement: placement.clone(),
        targets: targets.to_vec(),
        brokers,
        throttle,
        throttles: Rc::clone(&cluster.throttles),
        throttling: Rc::clone(&cluster.throttling),
        state: Rc::clone(&state),
    };
    let progress = run(cluster, async move |platform: SimPlatform| {
        task.run(&admin(&platform, &bootstrap, &rng), &platform).await;
    });
    Reassigning { progress, state }
}

impl Task {
    async fn run(&self, admin: &Admin<SimPlatform>, platform: &SimPlatform) {
        let known = self.state.borrow().moves.clone();
        if let Some((_, assignment)) = known {
            return self.execute(admin, platform, &assignment).await;
        }
        let alive = self.alive(admin, platform).await;
        let partitions = describe(admin, platform).await;
        let assignment = match self.choose(&partitions, &alive) {
            Ok(assignment) => assignment,
            Err(misfit) => {
                self.state.borrow_mut().misfit = Some(misfit);
                return;
            }
        };
        let before = assignment.keys().map(|name| (name.clone(), partitions[name].before.clone())).collect();
        self.state.borrow_mut().moves = Some((before, assignment.clone()));
        if assignment.is_empty() {
            return;
        }
        let is_given = matches!(self.placement, Placement::Given(_));
        if let Some(rate) = self.throttle {
            // As with `--additional`, what is under way is throttled, too. A plan of our own throttles only what it copies.
            let moves = partitions.iter().filter_map(|(name, it)| {
                let after = assignment.get(name).unwrap_or(&it.after);
                let copies = after.iter().any(|id| !it.before.contains(id));
                (copies || is_given && assignment.contains_key(name)).then_some((
                    name,
                    &it.before[..],
                    &after[..],
                ))
            });
            let _turn = self.throttling.lock().await;
            let changes = throttle::set(moves, rate, &mut self.throttles.borrow_mut());
            alter(admin, platform, &changes, &self.throttles).await;
        }
        self.execute(admin, platform, &assignment).await;
        if self.throttle.is_some() {
            let _turn = self.throttling.lock().await;
            let changes = throttle::clear(&mut self.throttles.borrow_mut());
            alter(admin, platform, &changes, &self.throttles).await;
        }
        if !is_given {
            // Whatever the response is: who leads now is seen in the cluster.
            let _ = admin.elect_leaders(ElectLeadersRequest::PREFERRED, None).await;
        }
    }

    /// The brokers that are unfenced, as soon as those of an expansion are among them.
    async fn alive(&self, admin: &Admin<SimPlatform>, platform: &SimPlatform) -> Vec<NodeId> {
        loop {
            if let Some(cluster) = admin.describe_cluster().await.ok() {
                let alive: Vec<NodeId> = cluster.brokers.iter().map(|broker| broker.id).collect();
                if self.placement != Placement::Expand || self.targets.iter().all(|id| alive.contains(id)) {
                    return alive;
                }
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    }

    fn choose(&self, partitions: &Partitions, alive: &[NodeId]) -> Result<Assignment, Misfit> {
        let current: Assignment =
            partitions.iter().map(|(name, it)| (name.clone(), it.after.clone())).collect();
        match &self.placement {
            Placement::Given(all) => {
                // An internal topic exists only if a client needs it.
                let existing = all.iter().filter(|(name, _)| partitions.contains_key(name));
                Ok(existing.map(|(name, replicas)| (name.clone(), replicas.clone())).collect())
            }
            Placement::Expand => Ok(placement::spread(&current, &self.brokers)),
            Placement::Drain => placement::drain(&current, &self.targets, &self.brokers, alive),
        }
    }

    async fn execute(&self, admin: &Admin<SimPlatform>, platform: &SimPlatform, assignment: &Assignment) {
        let moves: Vec<Reassignment> = assignment
            .iter()
            .map(|(partition, replicas)| Reassignment {
                partition: partition.clone(),
                replicas: Some(replicas.clone()),
            })
            .collect();
        let accepted = |outcome: Outcome<AlterPartitionReassignmentsResponse>| {
            outcome
                .ok()
                .is_some_and(|it| !it.error.is_error() && it.partitions.iter().all(|it| !it.error.is_error()))
        };
        while !accepted(admin.alter_partition_reassignments(moves.clone()).await) {
            platform.clock().sleep(LOOK_AGAIN).await;
        }
        let mut under_way: Vec<TopicPartition> = assignment.keys().cloned().collect();
        loop {
            let listed = admin.list_partition_reassignments(Some(under_way.clone())).await.ok();
            if let Some(listed) = listed.filter(|it| !it.error.is_error()) {
                under_way = listed.partitions.into_iter().map(|it| it.partition).collect();
                self.state.borrow_mut().under_way = Some(under_way.iter().cloned().collect());
                if under_way.is_empty() {
                    return;
                }
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    }
}
