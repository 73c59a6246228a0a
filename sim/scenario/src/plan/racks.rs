//! Racks or availability zones: which machine is where.

use std::collections::BTreeMap;

use tribunal_engine::id::NodeId;

use super::{Client, ClusterPlan, Mode, Plan};
use crate::distribution::Distribution;

/// The racks of a cluster. Each list is dealt out in turn, and begins again when it is used up.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Racks {
    /// For the brokers.
    pub brokers: Vec<String>,
    /// For dedicated controllers.
    pub controllers: Vec<String>,
    /// For the clients of each table that names some.
    pub clients: BTreeMap<String, Vec<String>>,
    /// One-way latency within a rack. The cluster's network has the one between racks.
    pub latency: Distribution,
}

impl Racks {
    /// Each rack once, those of brokers first.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = Vec::new();
        for name in self.brokers.iter().chain(&self.controllers) {
            if !names.contains(&name.as_str()) {
                names.push(name);
            }
        }
        names
    }
}

fn dealt(racks: &[String], number: usize) -> Option<&str> {
    racks.get(number.checked_rem(racks.len())?).map(String::as_str)
}

impl ClusterPlan {
    /// The rack of a broker or controller, if there are racks.
    #[must_use]
    pub fn rack_of(&self, node: NodeId) -> Option<&str> {
        let racks = self.racks.as_ref()?;
        match self.controller_ids().position(|id| id == node).filter(|_| self.mode == Mode::Dedicated) {
            Some(number) => dealt(&racks.controllers, number),
            None => dealt(&racks.brokers, self.broker_ids().position(|id| id == node)?),
        }
    }

    /// The rack of the client with this number, from 0, of a table.
    #[must_use]
    pub fn rack_of_client(&self, table: &str, number: usize) -> Option<&str> {
        dealt(self.racks.as_ref()?.clients.get(table)?, number)
    }
}

impl Plan {
    /// The host of each client that is in a rack, with that rack.
    pub fn clients_in_racks(&self) -> Vec<(String, &str)> {
        let placed = self.clients().flat_map(|client| {
            client.hosts().into_iter().enumerate().filter_map(move |(number, host)| {
                let rack = match client {
                    Client::Connector(_) => self.cluster.rack_of_client(&host, 0),
                    Client::Mirror(_) => None,
                    _ => self.cluster.rack_of_client(client.name(), number),
                };
                Some((host, rack?))
            })
        });
        placed.collect()
    }
}
