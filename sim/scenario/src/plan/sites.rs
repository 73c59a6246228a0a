//! The sites of a plan, the network between them, their mirrors, and the clients that can fail over.
//!
//! Each site has a plan of its own, which is run and judged like any other. It has every fault of the scenario, but those that act
//! elsewhere are [`Action::Elsewhere`]. The plan of the first site holds the others.

use std::time::Duration;

use tribunal_engine::config::{ConsumerConfig, ProducerConfig};
use tribunal_engine::id::TopicName;
use tribunal_mirror::FlowConfig;

use super::{Client, ConsumerPlan, Injection, Plan};
use crate::action::Action;
use crate::distribution::Distribution;
use crate::target::Target;

/// What a plan has besides its own cluster. All of it is empty without `[site.NAME]`.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Sites {
    /// The names of all sites, in the order of the file. Other fields index them.
    pub names: Vec<String>,
    /// The site of this plan.
    pub own: usize,
    /// In the plan of the first site, those of the others.
    pub others: Vec<Plan>,
    /// The network between each two sites.
    pub wans: Vec<Wan>,
    /// The mirrors of all sites.
    pub mirrors: Vec<MirrorPlan>,
    /// Each table of any site that a fault moves, once for each site that it can move to.
    pub fail_overs: Vec<FailOver>,
    /// The topics of this site that mirrors write.
    pub mirrored: Vec<TopicName>,
    /// The site in which each fault acts.
    pub of_faults: Vec<usize>,
}

/// The network between two sites.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Wan {
    /// The sites.
    pub between: (usize, usize),
    /// The time of a message, one way.
    pub latency: Distribution,
    /// The bytes per second that all connections share in each direction.
    pub bandwidth: u64,
    /// The share of messages that are lost, and arrive by retransmission.
    pub loss: f64,
}

/// `[mirror.NAME]`: one flow in one process.
#[derive(Clone, PartialEq, Debug)]
pub struct MirrorPlan {
    /// Name of its table.
    pub name: String,
    /// The site that it reads.
    pub from: usize,
    /// The site that it writes.
    pub to: usize,
    /// The site in which it runs.
    pub site: usize,
    /// Its settings.
    pub flow: FlowConfig,
    /// Those of the opposite flow, which only writes heartbeats.
    pub opposite: FlowConfig,
    /// Those of its producer, with defaults.
    pub producer: ProducerConfig,
    /// Those of its consumer.
    pub consumer: ConsumerConfig,
    /// The topics that it copies, without heartbeats, by their names at the source.
    pub topics: Vec<TopicName>,
}

/// A table whose clients a fault moves to a site.
#[derive(Clone, PartialEq, Debug)]
pub struct FailOver {
    /// Its name.
    pub table: String,
    /// Its own site.
    pub from: usize,
    /// The one that it moves to. That is its own site if it fails back.
    pub to: usize,
    /// The topics that it writes or reads in its own site.
    pub topics: Vec<TopicName>,
    /// Of a group: its table as it runs there. A producer's table is in that site's plan.
    pub group: Option<ConsumerPlan>,
    /// The hosts of its clients there.
    pub hosts: Vec<String>,
}

/// The name of a mirror's host.
pub fn mirror_host(mirror: &str) -> String {
    format!("{mirror}-mirror")
}

impl MirrorPlan {
    /// The name of its host.
    #[must_use]
    pub fn host(&self) -> String {
        mirror_host(&self.name)
    }
}

impl Sites {
    /// The name of this plan's site; empty without sites.
    #[must_use]
    pub fn name(&self) -> &str {
        self.names.get(self.own).map_or("", String::as_str)
    }

    /// The mirrors that run in this site.
    pub(super) fn own_mirrors(&self) -> impl Iterator<Item = &MirrorPlan> {
        self.mirrors.iter().filter(|mirror| mirror.site == self.own)
    }

    /// The tables of other sites that can fail over to this one.
    pub fn arrivals(&self) -> impl Iterator<Item = &FailOver> {
        self.fail_overs.iter().filter(|table| table.to == self.own && table.from != self.own)
    }

    /// Whether a table is among them.
    #[must_use]
    pub fn is_guest(&self, table: &str) -> bool {
        self.arrivals().any(|guest| guest.table == table)
    }

    /// The table of a group as it runs after it has moved to a site, if it can.
    #[must_use]
    pub fn group_in(&self, table: &str, site: usize) -> Option<&ConsumerPlan> {
        self.fail_overs.iter().find(|moved| moved.table == table && moved.to == site)?.group.as_ref()
    }

    /// The hosts of the groups that are guests. Producers that fail over are clients of both sites.
    pub fn guest_hosts(&self) -> impl Iterator<Item = String> {
        self.arrivals().filter(|table| table.group.is_some()).flat_map(|table| table.hosts.clone())
    }

    /// The longest round trip between two sites.
    pub fn round_trip(&self) -> Duration {
        self.wans.iter().map(|wan| wan.latency.at(0.99) * 2).max().unwrap_or_default()
    }
}

impl Plan {
    /// The plan of each site, by index; without sites, this one.
    pub fn each_site(&self) -> impl Iterator<Item = &Plan> {
        std::iter::once(self).chain(&self.sites.others)
    }

    /// The consumer groups that read a topic of a mirror at its source. Only the plan of the first site knows them.
    pub fn groups_of<'p>(&'p self, mirror: &'p MirrorPlan) -> impl Iterator<Item = &'p ConsumerPlan> {
        let consumers = self.each_site().nth(mirror.from).into_iter().flat_map(|source| &source.consumers);
        consumers.filter(|table| {
            table.group.is_some() && table.topics.iter().any(|topic| mirror.topics.contains(topic))
        })
    }

    /// Whether a group of this site fails over, or a producer of its topics does.
    #[must_use]
    pub fn is_affected_by_moves(&self, table: &ConsumerPlan) -> bool {
        let mut own = self.sites.fail_overs.iter().filter(|moved| moved.from == self.sites.own);
        table.group.is_some()
            && own.any(|moved| match moved.group {
                Some(_) => moved.table == table.name,
                None => moved.topics.iter().any(|topic| table.topics.contains(topic)),
            })
    }

    /// Whether a mirror copies a topic that is written in transactions. Only the plan of the first site knows that.
    #[must_use]
    pub fn mirrors_transactions(&self, mirror: &MirrorPlan) -> bool {
        let mut clients = self.each_site().nth(mirror.from).into_iter().flat_map(Plan::clients);
        mirror.flow.is_enabled
            && clients.any(|client| {
                let has_transactions = match client {
                    Client::Stream(stream) => stream.config.is_exactly_once(),
                    _ => client.producer().is_some_and(|(config, _)| config.transactional_id.is_some()),
                };
                has_transactions && mirror.topics.iter().any(|topic| client.writes(topic))
            })
    }

    /// This plan with the topics, producers and consumers of all sites, to look names up.
    pub(crate) fn with_all_tables(&self) -> Plan {
        let mut all = self.clone();
        for site in std::mem::take(&mut all.sites.others) {
            all.topics.extend(site.topics);
            all.producers.extend(site.producers);
            all.consumers.extend(site.consumers);
        }
        all
    }
}

impl Injection {
    /// The strike as it was written, also in the plan of a site where it does not act.
    #[must_use]
    pub fn as_written(&self) -> &Injection {
        match &self.action {
            Action::Elsewhere { injection, .. } => injection,
            _ => self,
        }
    }

    /// Whether it is a `fail-over`, in any site.
    #[must_use]
    pub fn moves_clients(&self) -> bool {
        matches!(self.as_written().action, Action::FailOver { .. })
    }

    /// The site that it takes down as a whole, if it does.
    #[must_use]
    pub fn site_taken_down(&self) -> Option<&str> {
        let injection = self.as_written();
        match (&injection.action, injection.targets.0.as_slice()) {
            (Action::Crash | Action::PowerLoss, [Target::Site(site)]) if injection.stagger.is_none() => {
                Some(site)
            }
            _ => None,
        }
    }

    /// The same if it does not return during the load. Such a site is lost: it starts again only so that its logs can be read.
    #[must_use]
    pub fn site_lost(&self) -> Option<&str> {
        self.site_taken_down().filter(|_| self.duration.is_none())
    }
}

impl Action {
    /// If it acts on the network between whole sites: those on each side. An empty side stands for all other sites.
    #[must_use]
    pub fn between_sites(&self) -> Option<[Vec<&str>; 2]> {
        let [one, other] = match self {
            Action::Partition { side_a, side_b, .. } => [side_a.0.as_slice(), side_b.0.as_slice()],
            Action::SlowLink { link, .. } | Action::StallConnections { link } => {
                [&link.0, &link.1].map(std::slice::from_ref)
            }
            _ => return None,
        };
        let [one, other] = [one, other].map(|side| {
            let sites = side.iter().filter(|target| **target != Target::Rest);
            sites
                .map(|target| if let Target::Site(name) = target { Some(name.as_str()) } else { None })
                .collect::<Option<Vec<_>>>()
        });
        Some([one?, other?])
    }
}
