//! The operator waits until no partition is under-replicated, as before each step of a rolling restart.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::ElectLeadersRequest;
use tribunal_engine::time::Duration;
use tribunal_runtime::SimPlatform;

use super::reassign::describe;
use super::task::{Progress, admin, run};
use crate::evidence::operation::Awaited;
use crate::run::cluster::Cluster;

/// Each look describes all topics.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// The operator stops waiting when this is dropped.
pub(in crate::run) struct IsrWait {
    pub(in crate::run) progress: Progress,
    pub(in crate::run) awaited: Rc<RefCell<Awaited>>,
}

/// Waits until every partition has a leader and a complete ISR. Then a `restarted` broker leads the partitions that prefer it.
pub(in crate::run) fn wait_for_isrs(cluster: &mut Cluster, restarted: Option<NodeId>) -> IsrWait {
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/roll/{restarted:?}")));
    let awaited = Rc::new(RefCell::new(Awaited::Response));
    let shared = Rc::downgrade(&awaited);
    let progress = run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        loop {
            let partitions = describe(&admin, &platform).await;
            // Replicas that a reassignment is adding do not make a partition under-replicated.
            let lacking = partitions.iter().find_map(|(name, it)| {
                let is_out = |id: &&NodeId| it.leader == NodeId::NONE || !it.isr.contains(id);
                it.before.iter().find(is_out).map(|id| Awaited::Replica(name.clone(), *id))
            });
            match (shared.upgrade(), lacking) {
                (None, _) => return,
                (Some(awaited), Some(lacking)) => *awaited.borrow_mut() = lacking,
                (Some(_), None) => {
                    let own = partitions.into_iter().filter(|(_, it)| {
                        it.after.first() == restarted.as_ref() && Some(it.leader) != restarted
                    });
                    let own: Vec<TopicPartition> = own.map(|(name, _)| name).collect();
                    if !own.is_empty() {
                        // Whatever the response is: who leads now is seen in the cluster.
                        let _ = admin.elect_leaders(ElectLeadersRequest::PREFERRED, Some(own)).await;
                    }
                    return;
                }
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    });
    IsrWait { progress, awaited }
}
