//! Sites: groups of hosts with a network of their own, and between each two a pipe that all their connections share.

use std::collections::BTreeMap;

use super::host::HostId;
use super::latency::{Latency, transfer_nanos};

/// The network between two sites.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Wan {
    /// Travel time of a message, one way.
    pub latency: Latency,
    /// What it carries in each direction.
    pub bytes_per_second: u64,
    /// Share of messages that are lost and arrive by retransmission.
    pub loss: f64,
}

/// The site of each host. Empty if there are no sites.
#[derive(Default)]
pub(crate) struct Sites {
    /// Its site, and its zone there.
    hosts: Vec<(usize, Option<usize>)>,
    /// Of each site: the latency within a zone, and all others.
    latencies: Vec<(Latency, Latency)>,
    /// By sender and receiver, with the time until which it is sending.
    pipes: BTreeMap<(usize, usize), (Wan, u64)>,
}

impl Sites {
    pub(crate) fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// Makes a site of the hosts that were added since the last one. There are `count` in all now.
    pub(crate) fn add(&mut self, count: usize, zones: &[Vec<HostId>], latencies: (Latency, Latency)) {
        self.hosts.resize(count, (self.latencies.len(), None));
        self.latencies.push(latencies);
        for (zone, hosts) in zones.iter().enumerate() {
            hosts.iter().for_each(|host| self.hosts[host.index()].1 = Some(zone));
        }
    }

    pub(crate) fn connect(&mut self, (one, other): (usize, usize), wan: Wan) {
        self.pipes.extend([((one, other), (wan, 0)), ((other, one), (wan, 0))]);
    }

    #[cold]
    pub(crate) fn latency(&self, from: HostId, to: HostId) -> Latency {
        let ((site, zone), (other, other_zone)) = (self.hosts[from.index()], self.hosts[to.index()]);
        match self.pipes.get(&(site, other)) {
            Some((wan, _)) => wan.latency,
            None if zone.is_some() && zone == other_zone => self.latencies[site].0,
            None => self.latencies[site].1,
        }
    }

    /// When a message that comes to the pipe at `at` has left it, and how likely it is lost.
    #[cold]
    pub(crate) fn pass(&mut self, at: u64, (from, to): (HostId, HostId), bytes: u64) -> (u64, f64) {
        let Some((wan, busy_until)) =
            self.pipes.get_mut(&(self.hosts[from.index()].0, self.hosts[to.index()].0))
        else {
            return (at, 0.0);
        };
        *busy_until = at.max(*busy_until).saturating_add(transfer_nanos(bytes, Some(wan.bytes_per_second)));
        (*busy_until, wan.loss)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_connections_between_two_sites_share_one_pipe_in_each_direction() {
        let [a, b, c] = [0, 1, 2].map(HostId::from_index);
        let [near, far] = [1, 40].map(|millis| Latency::Fixed(Duration::from_millis(millis)));
        let mut sites = Sites::default();
        sites.add(2, &[], (near, near));
        sites.add(3, &[], (near, near));
        sites.connect((0, 1), Wan { latency: far, bytes_per_second: 1_000_000, loss: 0.0 });
        assert_eq!(
            [(a, c), (b, c), (c, a), (a, b)].map(|link| sites.pass(0, link, 1000).0),
            [1_000_000, 2_000_000, 1_000_000, 0]
        );
        assert_eq!([sites.latency(a, b), sites.latency(c, b)], [near, far]);
    }
}
