//! How busy processors, disks and networks were.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The use of each machine during the load, over all seeds. Measurements of real clusters and older files have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Resources {
    /// While no fault was active, and the cluster was not recovering from one.
    pub outside_faults: Vec<MachineUse>,
    /// During each fault and the recovery from it, by its name.
    pub faults: BTreeMap<String, Vec<MachineUse>>,
    /// The brokers in the last two parts of the last long time in which no rate changed, and no fault began or ended.
    pub lasting: [Vec<MachineUse>; 2],
    /// Whether all machines share one processor, so that each broker has the figure of all.
    pub shared_processor: bool,
}

/// For how much of a time each part of a machine was busy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineUse {
    /// `broker 2`, or `producer checkout` for the busiest of its clients.
    pub name: String,
    /// A client has only the processor time of its codecs.
    pub is_client: bool,
    /// The whole time.
    pub time_ns: u64,
    /// Its average core.
    pub processor_ns: u64,
    /// Its disk. It exceeds the whole time if writes pile up in the page cache.
    pub disk_ns: u64,
    /// Its network, sending.
    pub sending_ns: u64,
    /// Its network, receiving.
    pub receiving_ns: u64,
}

impl Resources {
    /// Whether nothing was measured.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.outside_faults.is_empty() && self.faults.is_empty()
    }

    /// Adds other runs or sites. The order of additions does not matter.
    pub fn add(&mut self, other: &Resources) {
        add(&mut self.outside_faults, &other.outside_faults);
        for (fault, machines) in &other.faults {
            add(self.faults.entry(fault.clone()).or_default(), machines);
        }
        self.lasting.iter_mut().zip(&other.lasting).for_each(|(all, more)| add(all, more));
        self.shared_processor |= other.shared_processor;
    }
}

fn add(all: &mut Vec<MachineUse>, more: &[MachineUse]) {
    // Broker 10 comes after broker 9.
    fn order(machine: &MachineUse) -> (bool, usize, &str) {
        (machine.is_client, machine.name.len(), &machine.name)
    }
    for machine in more {
        match all.binary_search_by(|known| order(known).cmp(&order(machine))) {
            Err(place) => all.insert(place, machine.clone()),
            Ok(place) => {
                let known = &mut all[place];
                known.time_ns = known.time_ns.saturating_add(machine.time_ns);
                known.processor_ns = known.processor_ns.saturating_add(machine.processor_ns);
                known.disk_ns = known.disk_ns.saturating_add(machine.disk_ns);
                known.sending_ns = known.sending_ns.saturating_add(machine.sending_ns);
                known.receiving_ns = known.receiving_ns.saturating_add(machine.receiving_ns);
            }
        }
    }
}
