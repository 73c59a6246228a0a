//! What faults change about a running cluster besides its processes, links and disks: settings, clocks and the handling of requests.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties};
use tribunal_engine::id::NodeId;
use tribunal_engine::rng::Rng;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Alteration, restarted_with};
use tribunal_scenario::request_fault::RequestFault;

use super::requests::ActiveRequestFault;
use super::speeds::Speed;
use super::{Cluster, Host, World as _, models};

impl Cluster {
    /// The plan by which the run is judged, if faults have changed its settings or partitions.
    pub(in crate::run) fn altered_plan(&self) -> Option<Plan> {
        let mut plan = self.weakened.as_ref().map_or(Cow::Borrowed(&self.plan), Cow::Borrowed);
        let view = self.recorder.view();
        for (index, topic) in self.plan.topics.iter().enumerate() {
            if let Some(count) = view
                .added_partitions
                .keys()
                .filter(|name| name.topic == topic.name)
                .map(|name| name.partition.0 + 1)
                .max()
            {
                plan.to_mut().topics[index].partitions = count;
            }
        }
        (self.weakened.is_some() || matches!(plan, Cow::Owned(_))).then(|| plan.into_owned())
    }

    /// The operator is about to change settings.
    pub(in crate::run) fn expect_alteration(&mut self, alteration: &Alteration) {
        let weakened = self.weakened.get_or_insert_with(|| self.plan.clone());
        weakened.weaken(alteration);
        self.recorder.take_alteration(self.simulation.now(), weakened, alteration);
    }

    /// The operator is about to throttle a reassignment.
    pub(in crate::run) fn expect_throttle(&mut self, rate: u64) {
        self.weakened.get_or_insert_with(|| self.plan.clone()).weaken_by_throttle(rate);
    }

    /// Starts a broker of an expansion.
    pub(in crate::run) fn add_broker(&mut self, id: NodeId) {
        if self.future_brokers.remove(&id) {
            self.start(&Host::Node(id));
        }
    }

    /// The brokers that have been started at some time, each with its rack.
    pub(in crate::run) fn started_brokers(&self) -> BTreeMap<NodeId, Option<String>> {
        let started = self.plan.cluster.broker_ids().filter(|id| self.boots.contains_key(id));
        started.map(|id| (id, self.plan.cluster.rack_of(id).map(str::to_owned))).collect()
    }

    /// How long the load lasts.
    pub(in crate::run) fn load_duration(&self) -> std::time::Duration {
        self.plan.run.duration
    }

    /// A client will start with these changes to its settings.
    pub(in crate::run) fn reconfigure(&mut self, host: &Host, changes: &Properties) {
        let (Host::Client(name), false) = (host, changes.is_empty()) else { return };
        let producer = self.plan.producers.iter().find(|table| table.hosts().contains(name));
        let consumer = self.plan.consumers.iter().find(|table| table.hosts().contains(name));
        let table =
            producer.map(|it| (&it.name, &it.properties)).or(consumer.map(|it| (&it.name, &it.properties)));
        let Some((table, first)) = table else { return };
        let is_valid = |given: &Properties| match producer {
            Some(_) => ProducerConfig::from_properties(given).is_ok(),
            None => ConsumerConfig::from_properties(given).is_ok(),
        };
        // Each fault was checked against the table. One that contradicts an earlier fault replaces it.
        let on_top = self.members.settings(name).map(|before| restarted_with(&before, changes));
        let settings = on_top.filter(is_valid).unwrap_or_else(|| restarted_with(first, changes));
        let buffers = match consumer {
            Some(table) => {
                models::client_buffers(table.output.as_ref().map(|to| &to.properties), Some(&settings))
            }
            None => models::client_buffers(Some(&settings), None),
        };
        self.simulation.set_socket_buffers(self.clients[name], buffers);
        self.weakened.get_or_insert_with(|| self.plan.clone()).weaken_client(table, &settings);
        self.members.reconfigure(name, settings);
    }

    /// Begins or ends a fault of a machine's clocks or processor.
    pub(in crate::run) fn set_speed(&mut self, host: &Host, speed: Speed, is_active: bool) {
        let host = self.host_id(host);
        self.speeds.set(&mut self.simulation, host, speed, is_active);
    }

    /// The clients that send the requests that a fault is about.
    pub(in crate::run) fn senders(&self, fault: &RequestFault) -> Vec<Host> {
        let names: BTreeSet<String> =
            fault.apis.iter().flat_map(|api| fault.senders(&self.plan, *api)).collect();
        names.into_iter().map(Host::Client).collect()
    }

    /// Lets the brokers among `hosts` interfere with requests of the clients among them.
    pub(in crate::run) fn intercept(
        &mut self,
        fault: &RequestFault,
        hosts: &[Host],
        rng: Rng,
    ) -> Rc<ActiveRequestFault> {
        let brokers = self.plan.cluster.broker_ids().filter(|id| hosts.contains(&Host::Node(*id))).collect();
        let clients = fault.apis.iter().map(|api| {
            let senders = fault.senders(&self.plan, *api).into_iter();
            (*api, senders.filter(|name| hosts.contains(&Host::Client(name.clone()))).collect())
        });
        self.requests.begin(ActiveRequestFault::new(fault, brokers, clients.collect(), rng))
    }

    /// Ends a fault by request. Answers how many requests it affected.
    pub(in crate::run) fn stop_intercepting(&mut self, fault: &Rc<ActiveRequestFault>) -> u64 {
        self.requests.end(fault)
    }
}
