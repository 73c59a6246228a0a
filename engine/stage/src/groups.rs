//! What is done to consumer groups from outside: a forced rebalance, and the early end of a dead member's session.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::driver::call_once;
use tribunal_engine::driver::real::{RealPlatform, seed};
use tribunal_engine::id::Endpoint;
use tribunal_engine::message::{ConsumerGroupHeartbeatRequest, LeaveGroupRequest, LeavingMember, Request};

use crate::stage::LOOPBACK;
use crate::{NodeState, Session, Stage, sleep, within};

/// Two heartbeats, so that members have given up their partitions.
const GUEST_STAYS: Duration = Duration::from_secs(2);
const REQUEST_MAX: Duration = Duration::from_secs(2);
/// A rebalance needs a heartbeat of a member.
const REBALANCE_MAX: Duration = Duration::from_secs(20);
const RETRY: Duration = Duration::from_millis(200);
const RETRIES_MAX: u32 = 50;
const LEAVES: i32 = -1;

fn heartbeat(group: &str, member: &str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: member.to_owned(),
        member_epoch,
        ..Default::default()
    }
}

impl Stage {
    /// Sends a request to the coordinator of a group. What came of it shows in the state.
    async fn tell_coordinator(&self, group: &str, request: Request) {
        let exchange = async {
            let broker = self.state().coordinator(group)?;
            let endpoint = Endpoint::new(LOOPBACK, self.0.broker_ports[&broker]);
            self.state().nodes.get(&broker).filter(|state| **state != NodeState::Down)?;
            call_once(&RealPlatform::of_client(), endpoint, self.0.security.clone(), request).await.ok()
        };
        within(REQUEST_MAX, exchange).await;
    }

    /// Makes a group rebalance, and returns whether it did. Classic members are told to rejoin. With KIP-848, another member comes and
    /// goes.
    pub async fn rebalance(&self, id: &str) -> bool {
        let Some(group) = self.state().groups.get(id).filter(|group| !group.members.is_empty()).cloned()
        else {
            return false;
        };
        let is_classic = |member: &String| {
            self.state().sessions.get(member).is_some_and(|session| session.timeout.is_some())
        };
        if group.members.keys().all(is_classic) {
            self.0.must_rejoin.borrow_mut().extend(group.members.keys().cloned());
        } else {
            let (guest, topics) = (
                format!("tribunal-{:016x}", seed()),
                group.members.values().flatten().map(|partition| partition.topic.clone()),
            );
            let join = ConsumerGroupHeartbeatRequest {
                rebalance_timeout: Some(REBALANCE_MAX),
                subscribed_topic_names: Some(topics.collect::<BTreeSet<_>>().into_iter().collect()),
                topic_partitions: Some(Vec::new()),
                ..heartbeat(id, &guest, 0)
            };
            self.tell_coordinator(id, join.into()).await;
            sleep(GUEST_STAYS).await;
            self.tell_coordinator(id, heartbeat(id, &guest, LEAVES).into()).await;
        }
        let has_begun = self
            .wait(REBALANCE_MAX, |state| {
                state.groups.get(id).is_some_and(|now| now.rebalances > group.rebalances)
            })
            .await;
        self.0.must_rejoin.borrow_mut().retain(|member| !group.members.contains_key(member));
        has_begun
    }

    /// Removes the members of a client whose process, started at `began`, has ended, as the end of their sessions would. Static
    /// members stay. Returns the session timeout that this has saved.
    pub async fn expire_members(&self, client: usize, began: Duration) -> Option<Duration> {
        sleep(RETRY).await;
        // An application with a fixed address uses the first ports in all its instances.
        let is_dead = |own: &Session| {
            [0, client].contains(&own.client)
                && !own.is_static
                && own.closed.get().is_some_and(|closed| closed >= began)
        };
        let mut dead = self.state().sessions.clone();
        dead.retain(|_, session| is_dead(session));
        let saved = dead.values().filter_map(|session| session.timeout).max();
        for _ in 0..RETRIES_MAX {
            for (member, Session { group, timeout, .. }) in &dead {
                let members = vec![LeavingMember { member_id: member.clone(), ..Default::default() }];
                let leave = match timeout {
                    Some(_) => LeaveGroupRequest { group_id: group.clone(), members }.into(),
                    None => heartbeat(group, member, LEAVES).into(),
                };
                self.tell_coordinator(group, leave).await;
            }
            sleep(RETRY).await;
            dead.retain(|member, own| {
                self.state().groups.get(&own.group).is_some_and(|group| group.members.contains_key(member))
            });
            if dead.is_empty() {
                break;
            }
        }
        saved
    }
}
