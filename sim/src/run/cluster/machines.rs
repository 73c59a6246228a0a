//! Builds the simulation of a plan: its hosts, and the network between them.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::NodeId;
use tribunal_runtime::{
    HostId, HostSettings, Latency, LineSink, NetworkSettings, RuntimeSettings, Simulation,
};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Client, FIRST_CONTROLLER, Network};

use super::sites::in_site;
use super::{OPERATOR, host_name, models};
use crate::evidence::traffic::RackTraffic;

/// A simulation in which nothing runs yet.
pub(super) struct Machines {
    pub(super) simulation: Simulation,
    pub(super) nodes: BTreeMap<NodeId, HostId>,
    pub(super) clients: BTreeMap<String, HostId>,
}

/// The latency within a rack, and that between any other hosts of a site.
fn latencies(plan: &Plan) -> (Latency, Latency) {
    let between = models::latency(plan.cluster.network.latency);
    (plan.cluster.racks.as_ref().map_or(between, |racks| models::latency(racks.latency)), between)
}

/// A simulation without hosts.
pub(super) fn simulation(plan: &Plan, seed: u64, trace: Option<LineSink>) -> Simulation {
    let network = NetworkSettings { latency: latencies(plan).0, ..models::network(&plan.cluster.network) };
    let mut simulation = Simulation::new(seed, RuntimeSettings { network, ..RuntimeSettings::default() });
    simulation.record_trace(trace);
    if plan.run.network == Network::Turmoil {
        simulation.use_turmoil();
    }
    simulation
}

impl Machines {
    /// Adds the hosts of a site.
    pub(super) fn add(mut simulation: Simulation, plan: &Plan, clients: &[String]) -> Machines {
        let buffers = models::node_buffers(&plan.cluster.properties);
        let mut nodes = BTreeMap::new();
        for id in plan.cluster.broker_ids().chain(plan.cluster.controller_ids()) {
            let machine = models::host(&plan.cluster, id.0 < FIRST_CONTROLLER);
            let host = *nodes
                .entry(id)
                .or_insert_with(|| simulation.add_host(&in_site(plan, &host_name(id)), machine));
            simulation.set_socket_buffers(host, buffers);
            simulation.limit_dirty_bytes(host, plan.cluster.dirty_limit);
        }
        let mut clients: BTreeMap<String, HostId> = clients
            .iter()
            .map(|name| (name.clone(), simulation.add_host(&in_site(plan, name), models::client_host())))
            .collect();
        let mut hosts = nodes.values().chain(clients.values()).copied();
        if let Some(first) = hosts.next().filter(|_| plan.cluster.cpu.is_shared) {
            hosts.for_each(|host| simulation.share_processor(first, host));
        }
        // The final read is no part of the load.
        clients.insert(
            OPERATOR.to_owned(),
            simulation.add_host(&in_site(plan, OPERATOR), HostSettings::default()),
        );
        if let Some(latency) = plan.cluster.client_latency.map(models::latency) {
            let [nodes, clients] =
                [nodes.values().copied().collect::<Vec<_>>(), clients.values().copied().collect()];
            simulation.set_latency(&nodes, &clients, latency);
            simulation.set_latency(&clients, &nodes, latency);
        }
        let mut machines = Machines { simulation, nodes, clients };
        machines.set_client_buffers(plan);
        let placed = racks_of(plan, (&machines.nodes, &machines.clients));
        let hosts_in =
            |name: &str| placed.iter().filter(|(_, rack)| **rack == name).map(|(host, _)| *host).collect();
        let zones: Vec<Vec<HostId>> =
            plan.cluster.racks.iter().flat_map(|racks| racks.names()).map(hosts_in).collect();
        if !plan.sites.names.is_empty() {
            machines.simulation.add_site(&zones, latencies(plan));
        } else if plan.cluster.racks.is_some() {
            machines.simulation.set_zones(&zones, latencies(plan).1);
        }
        machines
    }

    fn set_client_buffers(&mut self, plan: &Plan) {
        let guests = plan.sites.arrivals().filter_map(|table| table.group.as_ref()).map(Client::Consumer);
        for client in plan.clients().chain(guests) {
            let buffers = models::client_buffers(
                client.producer().map(|(_, given)| given),
                client.consumer().map(|(_, given)| given),
            );
            for host in client.kafka_hosts().iter().filter_map(|name| self.clients.get(name)) {
                self.simulation.set_socket_buffers(*host, buffers);
            }
        }
    }
}

/// The hosts of brokers and controllers, and of clients.
type Hosts<'a> = (&'a BTreeMap<NodeId, HostId>, &'a BTreeMap<String, HostId>);

fn racks_of<'p>(plan: &'p Plan, (nodes, clients): Hosts<'_>) -> BTreeMap<HostId, &'p str> {
    let of_nodes = nodes.iter().filter_map(|(node, host)| Some((*host, plan.cluster.rack_of(*node)?)));
    let of_clients =
        plan.clients_in_racks().into_iter().filter_map(|(name, rack)| Some((*clients.get(&name)?, rack)));
    of_nodes.chain(of_clients).collect()
}

pub(super) fn traffic_between_racks(
    plan: &Plan,
    simulation: &Simulation,
    hosts @ (_, clients): Hosts<'_>,
) -> Option<RackTraffic> {
    plan.cluster.racks.as_ref()?;
    let racks = racks_of(plan, hosts);
    let [producers, consumers] = [false, true].map(|reads| {
        let names =
            plan.clients().filter(|client| client.consumer().is_some() == reads).flat_map(Client::hosts);
        names.filter_map(|name| clients.get(&name).copied()).collect::<BTreeSet<_>>()
    });
    let mut traffic = RackTraffic::default();
    for link in simulation.traffic() {
        if racks.get(&link.from).zip(racks.get(&link.to)).is_some_and(|(from, to)| from != to) {
            let is_of =
                |clients: &BTreeSet<HostId>| clients.contains(&link.from) || clients.contains(&link.to);
            match (is_of(&producers), is_of(&consumers)) {
                (true, _) => traffic.producers += link.bytes,
                (_, true) => traffic.consumers += link.bytes,
                _ => traffic.replication += link.bytes,
            }
        }
    }
    Some(traffic)
}

#[cfg(test)]
mod tests {
    use tribunal_runtime::tap;

    use crate::run::{RunOptions, run};
    use crate::sample::planned;

    #[test]
    fn every_record_of_a_run_passes_through_turmoils_packets() {
        let text = r#"
format = 1
name = "packets"
run = { duration = "1s", network = "turmoil" }
topic.orders = { replication = 3 }
producer.shop = { topic = "orders", rate = "50/s" }
consumer.audit = { topics = ["orders"] }
"#;
        let packets_of =
            |text: &str| tap::during(|| run(&planned(text).variants[0], 1, RunOptions::default()));
        let (outcome, flows) = packets_of(text);
        let streams: Vec<Vec<u8>> = flows
            .values()
            .map(|segments| segments.iter().flat_map(|one| one.payload.clone()).collect())
            .collect();
        let sends = &outcome.history.sends[0];
        assert!(sends.len() > 30);
        for send in sends {
            let value = send.record.to_value(send.size);
            let carriers =
                streams.iter().filter(|stream| stream.windows(value.len()).any(|part| part == value));
            assert_eq!(carriers.count(), 5, "to the leader, two followers, the consumer and the final read");
        }
        // turmoil-net has acknowledged all but the last segments before the end of the run.
        let acknowledged = flows.iter().flat_map(|((from, to), segments)| {
            let back = &flows[&(*to, *from)];
            let data = segments.iter().filter(|one| !one.payload.is_empty());
            data.map(|one| {
                back.iter().any(|ack| ack.payload.is_empty() && ack.ack == one.seq + one.payload.len() as u32)
            })
        });
        let (with, without): (Vec<bool>, Vec<bool>) = acknowledged.partition(|is| *is);
        assert!(without.len() * 20 < with.len(), "{} of {}", without.len(), with.len());
        assert!(packets_of(&text.replace("turmoil", "direct")).1.is_empty());
    }
}
