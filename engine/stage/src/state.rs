//! The cluster as it is now, from the events of its nodes and from what passes the gateway.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use tribunal_engine::broker::partition_of_group;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicId, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;

use crate::{ClientState, Fact};

/// What the processes of a node do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeState {
    /// They run.
    Up,
    /// They do not respond.
    Paused,
    /// They shut down gracefully.
    Stopping,
    /// They do not run.
    Down,
}

/// A partition, as its brokers have reported it.
#[derive(Clone, Debug)]
pub struct Partition {
    /// It may be down; see [`State::leader`].
    pub leader: Option<NodeId>,
    /// Its leader epoch.
    pub epoch: i32,
    /// The brokers that have it.
    pub replicas: BTreeSet<NodeId>,
    /// Those that are in sync.
    pub isr: Vec<NodeId>,
    /// The high watermark.
    pub end: Offset,
    /// Whether a client has asked for its records.
    pub is_fetched: bool,
}

impl Default for Partition {
    fn default() -> Partition {
        Partition {
            leader: None,
            epoch: 0,
            replicas: BTreeSet::new(),
            isr: Vec::new(),
            end: Offset::ZERO,
            is_fetched: false,
        }
    }
}

/// A consumer group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The partitions of each member.
    pub members: BTreeMap<String, Vec<TopicPartition>>,
    /// Whether a rebalance is in progress.
    pub is_rebalancing: bool,
    /// How many have begun.
    pub rebalances: u64,
    /// Its offsets.
    pub committed: BTreeMap<TopicPartition, Offset>,
}

/// What the gateway knows of a member.
#[derive(Clone, Debug)]
pub struct Session {
    /// Its group.
    pub group: String,
    /// The index of the ports that it uses.
    pub client: usize,
    /// Its `session.timeout.ms`. With KIP-848 the broker decides that.
    pub timeout: Option<Duration>,
    /// Whether it has a `group.instance.id`.
    pub is_static: bool,
    /// When the connection of its last request was closed.
    pub closed: Rc<Cell<Option<Duration>>>,
}

/// Everything that is known without asking a node.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// Every node is a broker.
    pub nodes: BTreeMap<NodeId, NodeState>,
    /// Those that are also controllers.
    pub controllers: Vec<NodeId>,
    /// The latest leader of the quorum.
    controller: Option<(LeaderEpoch, NodeId)>,
    /// Also those of internal topics.
    pub partitions: BTreeMap<TopicPartition, Partition>,
    /// By their ids.
    pub groups: BTreeMap<String, Group>,
    /// By member id.
    pub sessions: BTreeMap<String, Session>,
    /// Open connections of clients to each broker.
    pub connections: BTreeMap<NodeId, u64>,
    /// By the index of their ports, from their first connection on.
    pub clients: BTreeMap<usize, ClientState>,
    /// When a client was last told to wait for an open transaction.
    pub last_unstable: Option<Duration>,
    /// The offsets that fetch responses have carried.
    pub delivered: u64,
    /// Whether a partition has lost records that consumers could read.
    pub has_lost_records: bool,
    pub(crate) topic_names: BTreeMap<TopicId, TopicName>,
}

impl State {
    /// When any client last sent a request.
    #[must_use]
    pub fn last_request(&self) -> Option<Duration> {
        self.clients.values().filter_map(|client| client.last_request).max()
    }

    /// When any client last fetched.
    #[must_use]
    pub fn last_fetch(&self) -> Option<Duration> {
        self.clients.values().filter_map(|client| client.last_fetch).max()
    }

    /// Whether a node runs.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.nodes.get(&node) == Some(&NodeState::Up)
    }

    fn unless_down(&self, node: NodeId) -> Option<NodeId> {
        (self.nodes.get(&node) != Some(&NodeState::Down)).then_some(node)
    }

    /// The leader of a partition, unless it is down.
    #[must_use]
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.unless_down(self.partitions.get(partition)?.leader?)
    }

    /// The active controller, unless it is down.
    #[must_use]
    pub fn controller(&self) -> Option<NodeId> {
        self.unless_down(self.controller?.1)
    }

    /// The partitions of a topic.
    pub fn partitions_of<'s>(
        &'s self,
        topic: &'s str,
    ) -> impl Iterator<Item = (&'s TopicPartition, &'s Partition)> {
        self.partitions.iter().filter(move |(name, _)| name.topic.as_str() == topic)
    }

    /// The coordinator of a group, unless it is down.
    #[must_use]
    pub fn coordinator(&self, group: &str) -> Option<NodeId> {
        let count = self.partitions_of(TopicName::CONSUMER_OFFSETS).last()?.0.partition.0 + 1;
        self.leader(&TopicPartition::new(TopicName::CONSUMER_OFFSETS, partition_of_group(group, count).0))
    }

    /// Whether all nodes run, and all replicas are in sync.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        let is_whole = |partition: &Partition| {
            partition.leader.is_some() && partition.isr.len() >= partition.replicas.len()
        };
        self.nodes.keys().all(|node| self.is_up(*node)) && self.partitions.values().all(is_whole)
    }

    /// The records after the offsets of a group, in the partitions that it reads or has offsets for.
    #[must_use]
    pub fn lag(&self, group: &Group) -> u64 {
        let read: BTreeSet<&TopicPartition> =
            group.members.values().flatten().chain(group.committed.keys()).collect();
        let lag = |name: &TopicPartition| {
            let committed = group.committed.get(name).map_or(0, |offset| offset.0.max(0));
            u64::try_from(self.partitions.get(name)?.end.0 - committed).ok()
        };
        read.into_iter().filter_map(lag).sum()
    }

    /// Whether [`State::take`] has a use for an event.
    pub(crate) fn wants(event: &Event) -> bool {
        use Event::{
            BecameFollower, BecameLeader, GroupAssigned, GroupLoaded, GroupMemberJoined, GroupMemberLeft,
            GroupMemberOwns, GroupRebalanceBegan, GroupStable, HighWatermark, IsrCommitted, OffsetCommitted,
            QuorumRoleChanged, ReplicaRemoved,
        };
        matches!(
            event,
            BecameLeader { .. }
                | BecameFollower { .. }
                | IsrCommitted { .. }
                | HighWatermark { .. }
                | ReplicaRemoved { .. }
                | QuorumRoleChanged { .. }
                | GroupRebalanceBegan { .. }
                | GroupMemberJoined { .. }
                | GroupMemberLeft { .. }
                | GroupAssigned { .. }
                | GroupMemberOwns { .. }
                | GroupStable { .. }
                | GroupLoaded { .. }
                | OffsetCommitted { .. }
        )
    }

    /// Takes an event of a node, and returns what it means for the journal.
    pub(crate) fn take(&mut self, node: NodeId, event: Event) -> Vec<Fact> {
        match event {
            Event::BecameLeader { partition, epoch, isr, start } => {
                let own = self.partitions.entry(partition.clone()).or_default();
                own.replicas.extend(isr.iter().chain([&node]));
                if epoch.0 >= own.epoch {
                    self.has_lost_records |= start < own.end;
                    (own.leader, own.epoch, own.isr, own.end) =
                        (Some(node), epoch.0, isr, own.end.min(start));
                    return vec![Fact::Leader { partition, broker: node }];
                }
            }
            Event::BecameFollower { partition, epoch, leader, .. } => {
                let own = self.partitions.entry(partition).or_default();
                own.replicas.insert(node);
                if epoch.0 > own.epoch && leader.is_none() {
                    (own.leader, own.epoch) = (None, epoch.0);
                }
            }
            Event::IsrCommitted { partition, isr, .. } => {
                if let Some(own) = self.partitions.get_mut(&partition).filter(|own| own.leader == Some(node))
                {
                    own.isr = isr;
                }
            }
            Event::HighWatermark { partition, high_watermark } => {
                if let Some(own) = self.partitions.get_mut(&partition).filter(|own| own.leader == Some(node))
                {
                    own.end = own.end.max(high_watermark);
                }
            }
            Event::ReplicaRemoved { partition, .. } => {
                let own = self.partitions.entry(partition.clone()).or_default();
                own.replicas.remove(&node);
                if own.replicas.is_empty() {
                    self.partitions.remove(&partition);
                }
            }
            Event::QuorumRoleChanged { epoch, leader: Some(leader), .. } => {
                self.controller = self.controller.max(Some((epoch, leader)));
            }
            other => return self.take_of_group(other),
        }
        Vec::new()
    }

    fn group(&mut self, id: &str) -> &mut Group {
        self.groups.entry(id.to_owned()).or_default()
    }

    fn assign(&mut self, group: &str, member: String, partitions: Vec<TopicPartition>) -> Fact {
        let own = self.group(group).members.entry(member.clone()).or_default();
        own.clone_from(&partitions);
        Fact::Assigned { group: group.to_owned(), member, partitions }
    }

    fn take_of_group(&mut self, event: Event) -> Vec<Fact> {
        let fact = match event {
            Event::GroupRebalanceBegan { group, .. } => {
                let own = self.group(&group);
                (own.is_rebalancing, own.rebalances) = (true, own.rebalances + 1);
                Some(Fact::Rebalance { group })
            }
            Event::GroupMemberJoined { group, member, .. } => {
                self.group(&group).members.entry(member.clone()).or_default();
                Some(Fact::Joined { group, member })
            }
            Event::GroupMemberLeft { group, member, why } => {
                self.group(&group).members.remove(&member);
                self.sessions.remove(&member);
                Some(Fact::Left { group, member, why })
            }
            // With KIP-848 this is only the target; members report what they own.
            Event::GroupAssigned { group, assignments, .. } => {
                let is_classic = |member: &String| {
                    self.sessions.get(member).is_some_and(|session| session.timeout.is_some())
                };
                let own: Vec<_> = assignments.into_iter().filter(|(member, _)| is_classic(member)).collect();
                return own
                    .into_iter()
                    .map(|(member, partitions)| self.assign(&group, member, partitions))
                    .collect();
            }
            Event::GroupMemberOwns { group, member, partitions, .. } => {
                Some(self.assign(&group, member, partitions))
            }
            Event::GroupStable { group, .. } => {
                self.group(&group).is_rebalancing = false;
                None
            }
            Event::GroupLoaded { group, members, stable, .. } => {
                let own = self.group(&group);
                let mut before = std::mem::take(&mut own.members);
                own.members = members
                    .into_iter()
                    .map(|(member, _)| (member.clone(), before.remove(&member).unwrap_or_default()))
                    .collect();
                own.is_rebalancing = !stable;
                None
            }
            Event::OffsetCommitted { group, partition, offset, member, .. } => {
                self.group(&group).committed.insert(partition.clone(), offset);
                Some(Fact::Commit { group, member, partition, offset, error: ErrorCode::None })
            }
            _ => None,
        };
        fact.into_iter().collect()
    }

    /// As the control port gives it, without internal topics.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let ids = |nodes: &mut dyn Iterator<Item = &NodeId>| nodes.map(|node| node.0).collect::<Value>();
        let brokers = self
            .nodes
            .iter()
            .map(|(node, state)| json!({ "id": node.0, "state": format!("{state:?}").to_lowercase() }));
        let partitions = self.partitions.iter().filter(|(name, _)| !name.topic.is_internal()).map(|(name, own)| {
            json!({
                "topic": name.topic.as_str(), "partition": name.partition.0, "leader": self.leader(name).map(|node| node.0),
                "replicas": ids(&mut own.replicas.iter()), "isr": ids(&mut own.isr.iter()), "epoch": own.epoch, "end": own.end.0,
            })
        });
        let groups = self.groups.iter().map(|(id, group)| {
            let names = |own: &[TopicPartition]| own.iter().map(ToString::to_string).collect::<Value>();
            let state = match (group.members.is_empty(), group.is_rebalancing) {
                (true, _) => "empty",
                (_, true) => "rebalancing",
                _ => "stable",
            };
            let own = json!({
                "state": state, "lag": self.lag(group), "rebalances": group.rebalances,
                "members": group.members.iter().map(|(member, own)| (member.clone(), names(own))).collect::<Value>(),
                "committed": group.committed.iter().map(|(name, offset)| (name.to_string(), offset.0)).collect::<Value>(),
            });
            (id.clone(), own)
        });
        json!({
            "brokers": brokers.collect::<Value>(), "controller": self.controller().map(|node| node.0),
            "partitions": partitions.collect::<Value>(), "groups": groups.collect::<Value>(),
        })
    }
}
