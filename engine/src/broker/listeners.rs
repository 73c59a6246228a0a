//! A client is given the addresses of the listener that it came through (`advertised.listeners`).
//!
//! Handlers know one address of each broker, the one that brokers use. It is replaced here, in the answers that have one.

use std::hint::cold_path;

use super::Broker;
use crate::error::ErrorCode;
use crate::id::NodeId;
use crate::machine::Effects;
use crate::message::{MetadataBroker, Response};

/// The first version of Metadata whose clients know LISTENER_NOT_FOUND.
const KNOWS_LISTENERS: i16 = 6;

impl Broker {
    #[inline]
    pub(super) fn readdress(&self, effects: &mut Effects) {
        let listeners = &self.settings.config.other_listeners;
        if listeners.is_empty() {
            return;
        }
        cold_path();
        for (context, response) in effects.responses_mut() {
            if let Some((name, _)) =
                context.connection.other_listener().and_then(|index| listeners.get(index))
            {
                self.readdress_one(name, context.api_version, response);
            }
        }
    }

    /// A broker without a listener of that name does not exist for this client.
    fn readdress_one(&self, listener: &str, version: i16, response: &mut Response) {
        let address = |broker| self.image.other_listener(broker, listener).cloned();
        let replace = |brokers: &mut Vec<MetadataBroker>| {
            brokers.retain_mut(|broker| address(broker.id).map(|found| broker.endpoint = found).is_some());
        };
        match response {
            Response::Produce(response) => replace(&mut response.node_endpoints),
            Response::Fetch(response) => replace(&mut response.node_endpoints),
            Response::DescribeCluster(response) => {
                replace(&mut response.brokers);
                replace(&mut response.fenced_brokers);
            }
            Response::Metadata(response) => {
                replace(&mut response.brokers);
                let error = if version >= KNOWS_LISTENERS {
                    ErrorCode::ListenerNotFound
                } else {
                    ErrorCode::LeaderNotAvailable
                };
                for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                    if partition.leader != NodeId::NONE && address(partition.leader).is_none() {
                        (partition.leader, partition.error) = (NodeId::NONE, error);
                    }
                }
            }
            Response::FindCoordinator(response) => {
                for coordinator in &mut response.coordinators {
                    let Some((id, _)) = coordinator.node else { continue };
                    coordinator.node = address(id).map(|found| (id, found));
                    if coordinator.node.is_none() {
                        coordinator.error = ErrorCode::CoordinatorNotAvailable;
                    }
                }
            }
            _ => {}
        }
    }
}
