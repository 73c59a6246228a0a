//! In which site the clients of each table are. A `fail-over` stops them there, and starts them in its site as soon as it can.

use std::collections::BTreeMap;

use tribunal_engine::rng::Rng;
use tribunal_scenario::plan::Injection;
use tribunal_scenario::target::Target;

use super::holds::Holds;
use super::target::resolve_one;
use crate::evidence::history::Move;
use crate::run::cluster::{Cluster, Host, World};

/// The tables that have left their own site at some time.
#[derive(Default)]
pub(super) struct Moves {
    tables: BTreeMap<String, Table>,
    /// In order, each with the table's own site.
    pub(super) all: Vec<(usize, Move)>,
}

struct Table {
    site: usize,
    /// They have the same names in every site.
    hosts: Vec<Host>,
    /// Those that have not started in that site yet.
    waiting: Vec<Host>,
}

impl Moves {
    /// Moves the tables of a fault, except those that are in `to` already. `cluster` is their own site. Returns the machines that
    /// were asked to stop, with their sites.
    pub(super) fn begin(
        &mut self,
        (fault, injection): (&str, &Injection),
        (to, is_down): (usize, bool),
        rng: &mut Rng,
        cluster: &mut Cluster,
        holds: &mut [Holds],
    ) -> Vec<(usize, Host)> {
        let (home, mut leaving) = (cluster.site(), Vec::new());
        for target in &injection.targets.0 {
            let (Target::Producer(name) | Target::Consumer(name)) = target else { continue };
            let table = self.tables.entry(name.clone()).or_insert(Table {
                site: home,
                hosts: Vec::new(),
                waiting: Vec::new(),
            });
            let from = std::mem::replace(&mut table.site, to);
            if from == to {
                continue;
            }
            if from == home {
                table.hosts = resolve_one(target, cluster, rng);
                table.hosts.sort();
            }
            // Members that faults have added have a machine only in their own site.
            let [here, there] = [from, to].map(|site| {
                cluster.at(site, |cluster| {
                    table.hosts.iter().filter(|host| cluster.has(host)).cloned().collect::<Vec<_>>()
                })
            });
            let waiting = std::mem::replace(&mut table.waiting, there);
            for host in here.iter().filter(|host| !waiting.contains(host)) {
                holds[from].take_down(host);
            }
            leaving.extend(here.into_iter().map(|host| (from, host)));
            let (table, fault, at) = (name.clone(), fault.to_owned(), cluster.now());
            self.all.push((home, Move { table, fault, at, from, to, is_down, works: None, resumed: None }));
        }
        leaving.sort();
        leaving.iter().for_each(|(site, host)| cluster.at(*site, |cluster| cluster.stop(host)));
        leaving
    }

    /// Starts the clients that wait, unless their site is down or their last process there is still stopping.
    pub(super) fn arrive(
        &mut self,
        is_down: impl Fn(usize) -> bool,
        cluster: &mut Cluster,
        holds: &mut [Holds],
    ) {
        for (_, one) in &self.all {
            let Some(table) = self.tables.get_mut(&one.table) else { continue };
            if table.waiting.is_empty() || is_down(table.site) {
                continue;
            }
            cluster.at(table.site, |cluster| {
                let ready: Vec<Host> =
                    table.waiting.extract_if(.., |host| !World::is_up(cluster, host)).collect();
                for host in &ready {
                    cluster.expect_after_a_move(host);
                    holds[cluster.site()].let_up(host, cluster);
                }
            });
        }
    }

    /// Whether some clients have yet to start.
    pub(super) fn is_waiting(&self) -> bool {
        self.tables.values().any(|table| !table.waiting.is_empty())
    }
}
