//! The clusters of several sites in one simulation.
//!
//! A [`Cluster`] is always one site, and carries the others. Whoever lets time pass does so for all of them, and
//! [`Cluster::focus`] exchanges it for another.

use std::rc::Rc;

use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_runtime::{Direction, HostId, LineSink, SlowLink, Wan};
use tribunal_scenario::Plan;
use tribunal_scenario::action::{Action, Cut};
use tribunal_scenario::plan::OnPowerLoss;

use super::machines::{self, Machines};
use super::{CONTROLLER_PORT, Cluster, Host, NetworkFault, PORT, Recorder, host_name, models};
use crate::evidence::view::ClusterEventKind;

/// What a machine of a site is called in the simulation.
pub(super) fn in_site(plan: &Plan, host: &str) -> String {
    match plan.sites.name() {
        "" => host.to_owned(),
        site => format!("{site}.{host}"),
    }
}

impl Cluster {
    /// The first site of a plan, with the others. Each has its recorder.
    pub(in crate::run) fn of_sites(
        plan: &Plan,
        seed: u64,
        recorders: Vec<Rc<Recorder>>,
        trace: Option<LineSink>,
    ) -> Cluster {
        let mut simulation = machines::simulation(plan, seed, trace);
        let mut clusters = Vec::new();
        for (site, recorder) in plan.each_site().zip(recorders) {
            clusters.push(Cluster::on(
                Machines::add(simulation.share(), site, &site.client_hosts()),
                site,
                seed,
                recorder,
            ));
        }
        let wans = plan.sites.wans.iter().map(|wan| {
            (
                wan.between,
                Wan {
                    latency: models::latency(wan.latency),
                    bytes_per_second: wan.bandwidth,
                    loss: wan.loss,
                },
            )
        });
        simulation.connect_sites(wans.collect());
        let first = clusters.remove(0);
        Cluster { simulation, others: clusters, ..first }
    }

    /// The index of its site.
    pub(in crate::run) fn site(&self) -> usize {
        self.plan.sites.own
    }

    /// Becomes the cluster of a site.
    pub(in crate::run) fn focus(&mut self, site: usize) {
        if let Some(place) = self.others.iter().position(|other| other.site() == site) {
            let mut others = std::mem::take(&mut self.others);
            std::mem::swap(self, &mut others[place]);
            self.others = others;
        }
    }

    /// Does something with the cluster of a site.
    pub(in crate::run) fn at<T>(&mut self, site: usize, act: impl FnOnce(&mut Cluster) -> T) -> T {
        let before = self.site();
        self.focus(site);
        let result = act(self);
        self.focus(before);
        result
    }

    /// The cluster of a site.
    pub(in crate::run) fn of(&self, site: usize) -> &Cluster {
        self.others.iter().find(|other| other.site() == site).unwrap_or(self)
    }

    /// This one and the others.
    pub(in crate::run) fn all(&self) -> impl Iterator<Item = &Cluster> {
        std::iter::once(self).chain(&self.others)
    }

    pub(in crate::run) fn site_named(&self, name: &str) -> usize {
        self.plan.sites.names.iter().position(|known| known == name).unwrap_or(0)
    }

    /// The name under which other hosts reach a host of this site.
    pub(in crate::run) fn address(&self, host: &str) -> String {
        in_site(&self.plan, host)
    }

    pub(super) fn endpoint(&self, node: NodeId) -> Endpoint {
        Endpoint::new(&self.address(&host_name(node)), PORT)
    }

    pub(super) fn controller_endpoint(&self, node: NodeId) -> Endpoint {
        Endpoint::new(&self.address(&host_name(node)), CONTROLLER_PORT)
    }

    /// Other sites hear when a fault begins and ends. To them, its targets are not their own machines.
    pub(super) fn tell_other_sites(&self, what: &ClusterEventKind) {
        for other in &self.others {
            match what {
                ClusterEventKind::FaultBegan { fault, action, targets } => {
                    // The list names its site once.
                    let mut targets = targets.clone();
                    if let Some(first) = targets.first_mut() {
                        *first = first.seen_from_elsewhere(self.plan.sites.name());
                    }
                    other.note(
                        None,
                        ClusterEventKind::FaultBegan {
                            fault: fault.clone(),
                            action: action.clone(),
                            targets,
                        },
                    );
                }
                ClusterEventKind::FaultEnded { .. } => other.note(None, what.clone()),
                _ => {}
            }
        }
    }

    /// The machines of these sites, or of all but `except` if there are none.
    fn hosts_in(&self, sites: &[&str], except: &[&str]) -> Vec<HostId> {
        let is_meant =
            |name: &str| if sites.is_empty() { !except.contains(&name) } else { sites.contains(&name) };
        let clusters = self.all().filter(|cluster| is_meant(cluster.plan.sites.name()));
        let mut hosts: Vec<HostId> = clusters
            .flat_map(|cluster| cluster.nodes.values().chain(cluster.clients.values()))
            .copied()
            .collect();
        hosts.sort_unstable();
        hosts
    }

    /// Begins an action on the network between whole sites; `None` if it is another one.
    pub(in crate::run) fn disturb_wan(&mut self, action: &Action) -> Option<NetworkFault> {
        let [one, other] = action.between_sites()?;
        let (one, other) = (self.hosts_in(&one, &[]), self.hosts_in(&other, &one));
        Some(NetworkFault(match action {
            Action::Partition { cut, .. } => vec![self.simulation.partition(&one, &other, direction(*cut))],
            Action::SlowLink { latency, .. } => {
                let slow = SlowLink { extra: models::latency(*latency), ..SlowLink::default() };
                vec![
                    self.simulation.slow_link(&one, &other, slow),
                    self.simulation.slow_link(&other, &one, slow),
                ]
            }
            _ => vec![self.simulation.stall_connections(&one, &other)],
        }))
    }

    /// Extends a partition of these machines to all other sites.
    pub(in crate::run) fn cut_from_other_sites(
        &mut self,
        hosts: &[Host],
        cut: Cut,
        fault: &mut NetworkFault,
    ) {
        if !self.others.is_empty() {
            let others = self.hosts_in(&[], &[self.plan.sites.name()]);
            fault.0.push(self.simulation.partition(&self.host_ids(hosts), &others, direction(cut)));
        }
    }

    /// A machine of a site that is lost goes dark. It starts again only to show what it had, so its disk keeps everything.
    pub(in crate::run) fn lose_with_its_site(&mut self, host: &Host) {
        self.lose_power(host, OnPowerLoss::KeepAll);
    }

    /// The next process of a client is that of a table which has failed over to this site.
    pub(in crate::run) fn expect_after_a_move(&self, host: &Host) {
        if let Host::Client(name) = host {
            self.members.note_move(name);
        }
    }

    /// Whether this site has a machine for a client.
    pub(in crate::run) fn has(&self, host: &Host) -> bool {
        matches!(host, Host::Client(name) if self.clients.contains_key(name))
    }
}

pub(super) fn direction(cut: Cut) -> Direction {
    match cut {
        Cut::Full => Direction::Full,
        Cut::OneWay => Direction::OneWay,
    }
}
