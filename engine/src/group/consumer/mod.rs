//! Groups of KIP-848: members send heartbeats, the coordinator assigns.
//!
//! ```text
//! members, subscriptions, topics --change--> group epoch + 1 --assignor--> target assignment of that epoch
//! a member's heartbeat --> one step from what it owns to its target (`reconcile`) --> its member epoch
//! ```
//! Everything is stored ([`ConsumerGroup`], kinds 3 to 8 of the log): a heartbeat that changes something writes records,
//! and is answered when they are committed. Only deadlines ([`timers`]) are this boot's own. The rules are those of
//! Kafka's `GroupMetadataManager`, the steps those of its `CurrentAssignmentBuilder`.
//!
//! A group can also have members of the classic protocol ([`classic_join`], [`classic_member`]). That lets an application change
//! its protocol one consumer at a time: a classic group is converted when the first KIP-848 member joins ([`upgrade`]), and
//! converted back when the last one leaves ([`downgrade`]).
//!
//! The assignors do not consider racks.

mod admin;
mod assignment;
pub(super) mod assignor;
mod change;
mod classic_join;
mod classic_member;
mod downgrade;
mod draft;
mod heartbeat;
mod identity;
mod leave;
pub(super) mod pattern;
mod reconcile;
mod stored;
mod timers;
mod upgrade;

pub use assignment::{Assignment, Place};
pub use stored::{
    ClassicMetadata, ConsumerGroup, ConsumerMember, CurrentAssignment, MemberState, SubscribedTopic,
};

pub(super) use downgrade::Successor;
pub(super) use timers::Timers;

use std::collections::BTreeMap;

use crate::id::{TopicId, TopicName};

/// The topics of the cluster, as far as the coordinator's broker knows them.
pub trait Topics {
    /// A topic, if it exists.
    fn topic(&self, name: &TopicName) -> Option<SubscribedTopic>;

    /// The name of a topic, if it exists.
    fn name(&self, id: TopicId) -> Option<TopicName>;

    /// The names of all topics.
    fn names(&self) -> Vec<TopicName>;
}

/// The topics that a group has stored.
impl Topics for BTreeMap<TopicName, SubscribedTopic> {
    fn topic(&self, name: &TopicName) -> Option<SubscribedTopic> {
        self.get(name).copied()
    }

    fn name(&self, id: TopicId) -> Option<TopicName> {
        self.iter().find(|(_, topic)| topic.id == id).map(|(name, _)| name.clone())
    }

    fn names(&self) -> Vec<TopicName> {
        self.keys().cloned().collect()
    }
}
