//! The real mirror on a host of its own. One that fails is started again.

use std::cell::Ref;

use futures_util::future::join;
use tribunal_engine::client::Kafka;
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_mirror::Flow;
use tribunal_mirror_model::Shared;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{ConsumerPlan, MirrorPlan};

use super::connector::run;
use super::{Counts, Load, group};
use crate::evidence::history::History;
use crate::run::cluster::Cluster;

/// How long a supervisor waits before it starts the process again.
const RESTART: Duration = Duration::from_secs(10);

impl Counts {
    /// The offset after the highest one of a partition that another site has.
    pub(crate) fn mirrored(&self, partition: &TopicPartition) -> Offset {
        self.mirrors
            .borrow()
            .values()
            .map(|shared| shared.journal().reached(partition))
            .max()
            .unwrap_or(Offset::ZERO)
    }
}

impl Load {
    /// Starts a mirror that reads the site of this load.
    pub(in crate::run) fn start_mirror(&self, cluster: &mut Cluster, plan: &Plan, mirror: &MirrorPlan) {
        let shared = Shared::default();
        self.counts.mirrors.borrow_mut().insert(mirror.name.clone(), shared.clone());
        let bootstraps = [mirror.from, mirror.to].map(|site| cluster.of(site).bootstrap());
        let (host, members) = (mirror.host(), cluster.of(mirror.site).members().clone());
        let (own, variant, handle) = (mirror.clone(), plan.protocol, self.handle.clone());
        cluster.at(mirror.site, |cluster| {
            run(cluster, &mirror.host(), async move |platform, rng| {
                let [source, target] = [0, 1].map(|side| {
                    Kafka::on(platform.clone(), bootstraps[side].clone(), rng.fork(&format!("side/{side}")))
                        .client_id(&host)
                });
                let copy = async {
                    while !members.must_leave(&host) {
                        shared.begin_life();
                        let flow = Flow::new(own.flow.clone(), &source, &target)
                            .observed_by(shared.clone())
                            .with_variant(variant);
                        if let Err(error) = flow.run_until(members.leave_asked(&host)).await {
                            shared.fail(error.to_string(), handle.now());
                            platform.clock().sleep(RESTART).await;
                        }
                    }
                };
                let heartbeats =
                    Flow::new(own.opposite.clone(), &target, &source).run_until(members.leave_asked(&host));
                // Its topic exists, so it cannot fail.
                _ = join(copy, heartbeats).await;
            });
        });
    }

    /// Prepares the members of a group that a fault may start in this site.
    pub(in crate::run) fn await_group(&self, cluster: &mut Cluster, plan: &Plan, table: &ConsumerPlan) {
        group::start(self, cluster, plan, table);
    }

    /// The journal of a mirror that reads the site of this load.
    pub(in crate::run) fn mirror(&self, name: &str) -> Option<Shared> {
        self.counts.mirrors.borrow().get(name).cloned()
    }

    /// What its clients have seen so far.
    pub(in crate::run) fn history(&self) -> Ref<'_, History> {
        self.history.borrow()
    }

    /// Whether a member has started, and none has had a partition.
    pub(in crate::run) fn awaits_assignment(&self) -> bool {
        let lives = &self.history.borrow().members;
        lives.iter().any(|life| life.ended.is_none()) && lives.iter().all(|life| life.ownerships.is_empty())
    }
}
