//! What faults may do to a cluster, whatever it is made of.
//!
//! The simulated cluster is one [`World`]; a cluster of real processes can be another, so that one plan drives both.

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::{DiskFaultId, FaultId, HostId, SlowLink};
use tribunal_scenario::action::Cut;
use tribunal_scenario::disk_fault::{DiskFaultKind, DiskFaultPlan};
use tribunal_scenario::distribution::Distribution;
use tribunal_scenario::file_loss::{FileLoss, FileLossKind};
use tribunal_scenario::plan::{Client, FIRST_CONTROLLER, OnPowerLoss, ProducerPlan};

use super::sites::direction;
use super::{Cluster, models};
use crate::evidence::damage::DamageKind;
use crate::evidence::fault::FaultTarget;
use crate::evidence::view::{BitFlip, ClusterEventKind, ClusterView};
use crate::run::workload::SlowWork;

/// How long a broker that is asked to stop waits for the controller's leave: the grace period of an orchestrator.
/// Kafka alone would wait five minutes.
const STOP_PATIENCE: Duration = Duration::from_secs(30);

/// A machine of the world.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Host {
    /// A broker or a controller.
    Node(NodeId),
    /// A client, by the name of its host.
    Client(String),
}

impl Host {
    /// What it is in the record of a fault.
    pub(crate) fn target(&self) -> FaultTarget {
        match self {
            Host::Node(node) if node.0 >= FIRST_CONTROLLER => FaultTarget::Controller(*node),
            Host::Node(node) => FaultTarget::Broker(*node),
            Host::Client(name) => FaultTarget::Client(name.clone()),
        }
    }
}

/// A network fault that can be ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NetworkFault(pub(super) Vec<FaultId>);

/// A fault of disks that can be mended, and what it has struck already.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DiskFault {
    active: Vec<(HostId, DiskFaultId)>,
    struck: u64,
}

/// What faults can do and see.
pub trait World {
    /// True time.
    fn now(&self) -> Instant;
    /// What is known of the cluster.
    fn observe<R>(&self, look: impl FnOnce(&ClusterView) -> R) -> R;
    /// Every machine.
    fn hosts(&self) -> Vec<Host>;
    /// Every broker.
    fn brokers(&self) -> Vec<NodeId>;
    /// Every controller, active or not; in combined mode they are brokers as well.
    fn controllers(&self) -> Vec<NodeId>;
    /// Every machine in a rack.
    fn rack(&self, _name: &str) -> Vec<Host> {
        Vec::new()
    }
    /// The process dies; its machine lives.
    fn crash(&mut self, host: &Host);
    /// The process is asked to stop in good order; it may take its time. A member of a group leaves it, unless it is
    /// static; a producer sends what it has; a consumer without a group has nobody to say goodbye to and dies.
    fn stop(&mut self, host: &Host);
    /// True while the process of the machine runs, or is paused.
    fn is_up(&self, host: &Host) -> bool;
    /// The machine goes dark and loses what it had not synced, as the plan's disk model says.
    fn power_loss(&mut self, host: &Host);
    /// True while the process of the machine runs and is not paused.
    fn is_running(&self, host: &Host) -> bool;
    /// The machines of `[consumer.NAME]`; of a group those of every member that has ever started.
    fn members(&self, consumer: &str) -> Vec<Host>;
    /// The machines of `[producer.NAME]`, by name.
    fn producers(&self, table: &str) -> Vec<Host>;
    /// The machine of the member that the group has next; `None` if it may have no more.
    fn next_member(&self, consumer: &str) -> Option<Host>;
    /// The broker that coordinates the group of `[consumer.NAME]`, if there is one.
    fn coordinator(&self, consumer: &str) -> Option<NodeId>;
    /// The broker that coordinates the transactions of the first client of a table, if there is one.
    fn transaction_coordinator(&self, table: &str) -> Option<NodeId>;
    /// A member of a group works so many times longer on each record.
    fn work_slowly(&mut self, host: &Host, factor: u32) -> SlowWork;
    /// It does not any more.
    fn work_as_planned(&mut self, host: &Host, slow: SlowWork);
    /// Starts the process of a machine that is down. Clients come back without their memory.
    fn start(&mut self, host: &Host);
    /// The process stands still.
    fn pause(&mut self, host: &Host);
    /// It goes on.
    fn resume(&mut self, host: &Host);
    /// Messages from one side to the other are held (both ways, or one).
    fn partition(&mut self, from: &[Host], to: &[Host], cut: Cut) -> NetworkFault;
    /// Messages between the sides take longer, both ways.
    fn slow_link(&mut self, one: &[Host], other: &[Host], latency: Distribution) -> NetworkFault;
    /// What is on its way on the connections between the sides arrives when the fault ends; new ones pass.
    fn stall_connections(&mut self, one: &[Host], other: &[Host]) -> NetworkFault;
    /// Ends a network fault.
    fn heal(&mut self, fault: NetworkFault);
    /// Something is wrong with the disks of `hosts`.
    fn break_disks(&mut self, hosts: &[Host], fault: &DiskFaultPlan) -> DiskFault;
    /// The process dies, if it runs, and files of its machine are gone.
    fn lose_files(&mut self, host: &Host, loss: &FileLoss);
    /// Mends a fault of disks. Answers how many operations (or bits, if they rotted) it struck.
    fn mend_disks(&mut self, fault: DiskFault) -> u64;
    /// Starts a process again that ended because its disk failed, as its operator does once the disk is mended.
    fn restart_if_logs_failed(&mut self, host: &Host);
}

/// Whether a directory is that of a replica, and of the wanted one if one is named. The controllers' log is none.
fn is_log(name: &str, wanted: &Option<String>) -> bool {
    let is_metadata = name.starts_with(TopicName::CLUSTER_METADATA);
    !name.is_empty() && !is_metadata && wanted.as_ref().is_none_or(|wanted| wanted == name)
}

impl Cluster {
    pub(super) fn host_id(&self, host: &Host) -> HostId {
        match host {
            Host::Node(node) => self.nodes[node],
            Host::Client(name) => self.client(name),
        }
    }

    pub(super) fn host_ids(&self, hosts: &[Host]) -> Vec<HostId> {
        hosts.iter().map(|host| self.host_id(host)).collect()
    }

    /// Who keeps a machine down, or starts it, decides when its process comes back.
    fn forget_return(&mut self, host: &Host) {
        if let Host::Node(node) = host {
            self.halts.forget_return(*node);
        }
    }

    pub(super) fn lose_power(&mut self, host: &Host, model: OnPowerLoss) {
        self.forget_return(host);
        self.simulation.power_loss(self.host_id(host), models::power_loss(model));
        self.note_host(host, ClusterEventKind::PowerLost);
        self.report_losses(host, self.host_id(host), None);
    }

    fn note_host(&self, host: &Host, what: ClusterEventKind) {
        if let Host::Node(node) = host {
            self.note(Some(*node), what);
        }
    }
}

impl World for Cluster {
    fn now(&self) -> Instant {
        Cluster::now(self)
    }

    fn observe<R>(&self, look: impl FnOnce(&ClusterView) -> R) -> R {
        look(&self.recorder.view())
    }

    fn hosts(&self) -> Vec<Host> {
        let nodes = self.nodes.keys().copied().map(Host::Node);
        nodes.chain(self.clients.keys().cloned().map(Host::Client)).collect()
    }

    fn brokers(&self) -> Vec<NodeId> {
        self.plan.cluster.broker_ids().filter(|id| !self.future_brokers.contains(id)).collect()
    }

    fn controllers(&self) -> Vec<NodeId> {
        self.plan.cluster.controller_ids().collect()
    }

    fn rack(&self, name: &str) -> Vec<Host> {
        let nodes = self.nodes.keys().filter(|node| self.plan.cluster.rack_of(**node) == Some(name));
        let nodes = nodes.filter(|node| !self.future_brokers.contains(node));
        let clients = self.plan.clients_in_racks().into_iter().filter(|(_, rack)| *rack == name);
        nodes.copied().map(Host::Node).chain(clients.map(|(host, _)| Host::Client(host))).collect()
    }

    fn crash(&mut self, host: &Host) {
        self.forget_return(host);
        self.simulation.crash(self.host_id(host));
        self.note_host(host, ClusterEventKind::Crashed);
    }

    fn stop(&mut self, host: &Host) {
        match host {
            Host::Node(node) => {
                self.halts.forget_return(*node);
                if let Some(shutdown) = self.shutdowns.remove(node) {
                    shutdown.request(STOP_PATIENCE);
                }
            }
            Host::Client(name) if self.is_member(name) || self.is_producer(name) => {
                self.members.ask_to_leave(name);
            }
            Host::Client(_) => self.crash(host),
        }
    }

    fn is_up(&self, host: &Host) -> bool {
        Cluster::is_up(self, self.host_id(host))
    }

    fn is_running(&self, host: &Host) -> bool {
        let id = self.host_id(host);
        Cluster::is_up(self, id) && !self.simulation.is_paused(id)
    }

    fn members(&self, consumer: &str) -> Vec<Host> {
        let hosts = self.plan.reader(consumer).map(Client::hosts).unwrap_or_default();
        hosts.into_iter().filter(|host| !self.late_clients.contains(host)).map(Host::Client).collect()
    }

    fn producers(&self, table: &str) -> Vec<Host> {
        let tables = self.plan.producers.iter().filter(|one| one.name == table);
        let own: Vec<String> = tables.flat_map(ProducerPlan::hosts).collect();
        self.hosts()
            .into_iter()
            .filter(|host| matches!(host, Host::Client(name) if own.contains(name)))
            .collect()
    }

    fn next_member(&self, consumer: &str) -> Option<Host> {
        let late = self.plan.reader(consumer)?.late_hosts();
        late.into_iter().find(|host| self.late_clients.contains(host)).map(Host::Client)
    }

    fn coordinator(&self, consumer: &str) -> Option<NodeId> {
        let group = self.plan.reader(consumer)?.group()?;
        let count = self.plan.cluster.config.group.offsets_topic_num_partitions;
        let partition = TopicPartition {
            topic: TopicName::new(TopicName::CONSUMER_OFFSETS),
            partition: partition_of_group(group, count),
        };
        self.observe(|view| view.internal_leaders.get(&partition).copied().flatten())
    }

    fn transaction_coordinator(&self, table: &str) -> Option<NodeId> {
        let partition = TopicPartition {
            topic: TopicName::new(TopicName::TRANSACTION_STATE),
            partition: partition_of_group(
                &self.plan.first_transactional_id(table)?,
                self.plan.cluster.config.transaction.state_log_num_partitions,
            ),
        };
        self.observe(|view| view.internal_leaders.get(&partition).copied().flatten())
    }

    fn work_slowly(&mut self, host: &Host, factor: u32) -> SlowWork {
        match host {
            Host::Client(name) => self.members.work_slowly(name, factor),
            Host::Node(node) => panic!("{node} is no member of a group"),
        }
    }

    fn work_as_planned(&mut self, host: &Host, slow: SlowWork) {
        if let Host::Client(name) = host {
            self.members.work_as_planned(name, slow);
        }
    }

    fn power_loss(&mut self, host: &Host) {
        self.lose_power(host, self.plan.cluster.on_power_loss);
    }

    fn start(&mut self, host: &Host) {
        let id = self.host_id(host);
        let waits = matches!(host, Host::Node(node) if self.halts.must_wait(*node) || self.future_brokers.contains(node));
        if waits || Cluster::is_up(self, id) {
            return;
        }
        self.simulation.boot(id);
        match host {
            Host::Node(node) => self.start_process(*node),
            Host::Client(name) => {
                self.late_clients.remove(name);
                self.start_client(name);
            }
        }
    }

    fn pause(&mut self, host: &Host) {
        self.simulation.pause(self.host_id(host));
        self.note_host(host, ClusterEventKind::Paused);
    }

    fn resume(&mut self, host: &Host) {
        self.simulation.resume(self.host_id(host));
        self.note_host(host, ClusterEventKind::Resumed);
    }

    fn partition(&mut self, from: &[Host], to: &[Host], cut: Cut) -> NetworkFault {
        NetworkFault(vec![self.simulation.partition(
            &self.host_ids(from),
            &self.host_ids(to),
            direction(cut),
        )])
    }

    fn slow_link(&mut self, one: &[Host], other: &[Host], latency: Distribution) -> NetworkFault {
        let slow = SlowLink { extra: models::latency(latency), ..SlowLink::default() };
        let (one, other) = (self.host_ids(one), self.host_ids(other));
        NetworkFault(vec![
            self.simulation.slow_link(&one, &other, slow),
            self.simulation.slow_link(&other, &one, slow),
        ])
    }

    fn stall_connections(&mut self, one: &[Host], other: &[Host]) -> NetworkFault {
        let (one, other) = (self.host_ids(one), self.host_ids(other));
        NetworkFault(vec![self.simulation.stall_connections(&one, &other)])
    }

    fn heal(&mut self, fault: NetworkFault) {
        for fault in fault.0 {
            self.simulation.heal(fault);
        }
    }

    fn break_disks(&mut self, hosts: &[Host], fault: &DiskFaultPlan) -> DiskFault {
        let scope = models::disk_scope(fault);
        let mut broken = DiskFault::default();
        for (machine, host) in hosts.iter().zip(self.host_ids(hosts)) {
            if let DiskFaultKind::Corrupt { bits } = fault.kind {
                for (file, _) in self.simulation.corrupt_disk(host, &scope, bits) {
                    broken.struck += 1;
                    self.report_files(machine, [file.clone()], DamageKind::Corrupted);
                    if let Host::Node(node) = machine {
                        self.recorder.take_rot(BitFlip { at: self.now(), node: *node, file });
                    }
                }
            } else if let Some(kind) = models::disk_fault(fault.kind) {
                let id = self.simulation.disk_fault(host, kind, scope.clone());
                if models::makes_operations_fail(fault.kind) {
                    self.halts.disk_fails(host, id);
                }
                broken.active.push((host, id));
            }
        }
        broken
    }

    fn lose_files(&mut self, host: &Host, loss: &FileLoss) {
        if self.is_up(self.host_id(host)) {
            self.crash(host);
        }
        self.forget_return(host);
        let id = self.host_id(host);
        let directory = loss.partition.as_ref().map(Cluster::log_directory);
        let (files, kind) =
            (self.simulation.files(id).into_iter().map(|status| status.file), DamageKind::Removed(loss.kind));
        match loss.kind {
            FileLossKind::Disk => {
                self.simulation.replace_disk(id);
                self.report_files(host, files, kind);
                if let Host::Node(node) = host {
                    *self.disks_replaced.entry(*node).or_default() += 1;
                    self.halts.disk_replaced(*node);
                }
            }
            FileLossKind::Partitions => {
                self.simulation.delete_directories(id, |name| is_log(name, &directory));
                self.report_files(host, files.filter(|file| is_log(&file.directory, &directory)), kind);
            }
            FileLossKind::HalfOfSegment => {
                self.simulation.cut_last_files(id, |name| is_log(name, &directory));
                self.report_losses(host, id, Some(kind));
            }
        }
    }

    fn mend_disks(&mut self, fault: DiskFault) -> u64 {
        let mended = fault.active.into_iter().map(|(host, id)| {
            self.halts.fault_ended(host, id);
            self.simulation.mend_disk(host, id)
        });
        fault.struck + mended.sum::<u64>()
    }

    fn restart_if_logs_failed(&mut self, host: &Host) {
        if let Host::Node(node) = host {
            self.start_if_mended(*node);
        }
    }
}
