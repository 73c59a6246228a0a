//! Links: one for each directed pair of hosts, with latency, bandwidth, loss and what is broken about it.
//!
//! A message leaves through the network card of its host, which sends one message after the other, travels for a
//! drawn time, and takes longer if it is lost: a lost message arrives when its retransmission does, one
//! retransmission timeout later, two more if that is lost too, and so on. A link knows nothing of connections;
//! their order is kept by `flow`.

use std::collections::BTreeSet;

use tribunal_engine::rng::Rng;
use tribunal_engine::time::Duration;

use super::host::HostId;
use super::latency::{Latency, nanos, transfer_nanos};
use super::wan::Sites;

/// Ethernet, IP and TCP headers that every message pays for, in bytes.
const HEADER_BYTES: u64 = 66;
/// A receiver takes bursts of so many nanoseconds of its bandwidth without delay. Only a lasting overload queues up.
const BURST: u64 = 10_000_000;
/// A message is never retransmitted more often than this before it arrives (Linux `tcp_retries2`).
const LOSSES_MAX: u32 = 15;
/// The longest retransmission timeout (Linux `TCP_RTO_MAX`).
const TIMEOUT_MAX: u64 = 120_000_000_000;

/// What the network is like where nothing is said about a link.
#[derive(Clone, Debug)]
pub struct NetworkSettings {
    /// Travel time of a message, one way.
    pub latency: Latency,
    /// Share of messages that are lost and arrive by retransmission; 0 to 1.
    pub loss: f64,
    /// First retransmission timeout; doubles with every loss (Linux `TCP_RTO_MIN`).
    pub retransmission_timeout: Duration,
    /// The same for the first message of a connection (RFC 6298, 2.1).
    pub connect_retransmission_timeout: Duration,
    /// Bytes a connection may have on the way or unread at its receiver, unless the processes set their socket buffers (Linux
    /// `tcp_rmem`, after scaling).
    pub window_bytes: u64,
}

impl Default for NetworkSettings {
    fn default() -> Self {
        NetworkSettings {
            latency: Latency::Fixed(Duration::from_micros(100)),
            loss: 0.0,
            retransmission_timeout: Duration::from_millis(200),
            connect_retransmission_timeout: Duration::from_secs(1),
            window_bytes: 4 << 20,
        }
    }
}

/// Names a network fault that can be healed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FaultId(u64);

/// Which messages a partition holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    /// Between the two sides, both ways.
    Full,
    /// From the first side to the second only.
    OneWay,
}

/// What makes a link slow.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct SlowLink {
    /// On top of the link's latency.
    pub extra: Latency,
    /// What the link carries; `None` for no limit of its own.
    pub bytes_per_second: Option<u64>,
    /// Share of messages lost, on top of the network's.
    pub loss: f64,
}

/// What a link has carried.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkTraffic {
    /// The sender.
    pub from: HostId,
    /// The receiver.
    pub to: HostId,
    /// Messages, handshakes included, acknowledgements not.
    pub packets: u64,
    /// Bytes in them, headers not counted.
    pub bytes: u64,
}

#[derive(Clone, Default)]
struct Link {
    latency: Option<Latency>,
    busy_until: u64,
    packets: u64,
    bytes: u64,
}

/// The network card of a host.
#[derive(Default)]
struct Card {
    bytes_per_second: Option<u64>,
    sending: Transfers,
    receiving: Transfers,
}

/// One direction of a network card.
#[derive(Default)]
struct Transfers {
    until: u64,
    /// Nanoseconds of all transfers so far.
    busy: u64,
}

impl Transfers {
    /// When a message that is given to it at `now` is through.
    fn add(&mut self, now: u64, bytes: u64, bytes_per_second: Option<u64>) -> u64 {
        let time = transfer_nanos(bytes + HEADER_BYTES, bytes_per_second);
        self.busy = self.busy.saturating_add(time);
        self.until = self.until.max(now).saturating_add(time);
        self.until
    }
}

/// A fault is kept by its sides and not in its links: a thousand clients on each side have a million, and use none of them.
struct Fault<T> {
    id: FaultId,
    from: BTreeSet<HostId>,
    to: BTreeSet<HostId>,
    what: T,
}

impl<T> Fault<T> {
    fn new(id: FaultId, from: &[HostId], to: &[HostId], what: T) -> Self {
        let [from, to] = [from, to].map(|side| side.iter().copied().collect());
        Fault { id, from, to, what }
    }

    #[cold]
    fn crosses(&self, from: HostId, to: HostId) -> bool {
        self.from.contains(&from) && self.to.contains(&to)
    }
}

/// All links of a simulation.
pub(crate) struct Links {
    settings: NetworkSettings,
    /// By sender, then by receiver; a row is as long as it had to be so far: most pairs of hosts never speak.
    links: Vec<Vec<Link>>,
    /// Whether any link has a latency of its own.
    has_own_latencies: bool,
    cards: Vec<Card>,
    /// The zone of each host, if there are zones.
    zones: Vec<Option<usize>>,
    between_zones: Option<Latency>,
    pub(crate) sites: Sites,
    partitions: Vec<Fault<Direction>>,
    slowed: Vec<Fault<SlowLink>>,
    last_fault: u64,
}

impl Links {
    pub(crate) fn new(settings: NetworkSettings) -> Self {
        Links {
            settings,
            links: Vec::new(),
            has_own_latencies: false,
            cards: Vec::new(),
            zones: Vec::new(),
            between_zones: None,
            sites: Sites::default(),
            partitions: Vec::new(),
            slowed: Vec::new(),
            last_fault: 0,
        }
    }

    /// Adds the host that comes next in number. All hosts are added before anything is sent.
    pub(crate) fn add_host(&mut self, send_bytes_per_second: Option<u64>) {
        self.links.push(Vec::new());
        self.cards.push(Card { bytes_per_second: send_bytes_per_second, ..Card::default() });
    }

    /// For how many nanoseconds a host's card has been sending, and receiving.
    pub(crate) fn busy(&self, host: HostId) -> (u64, u64) {
        let card = &self.cards[host.index()];
        (card.sending.busy, card.receiving.busy)
    }

    /// Gives the link its own latency.
    pub(crate) fn set_latency(&mut self, from: HostId, to: HostId, latency: Latency) {
        link_of(&mut self.links, from, to).latency = Some(latency);
        self.has_own_latencies = true;
    }

    /// Gives a latency to all links but those within one of these zones.
    pub(crate) fn set_zones(&mut self, zones: &[Vec<HostId>], between: Latency) {
        self.zones = vec![None; self.links.len()];
        for (zone, hosts) in zones.iter().enumerate() {
            hosts.iter().for_each(|host| self.zones[host.index()] = Some(zone));
        }
        self.between_zones = Some(between);
    }

    /// When a message of `bytes` bytes sent at `now` arrives.
    pub(crate) fn arrival(
        &mut self,
        now: u64,
        (from, to): (HostId, HostId),
        bytes: u64,
        opening: bool,
        rng: &mut Rng,
    ) -> u64 {
        let card = &mut self.cards[from.index()];
        let mut at = card.sending.add(now, bytes, card.bytes_per_second);
        let card = &mut self.cards[to.index()];
        let received = card.receiving.add(now, bytes, card.bytes_per_second).saturating_sub(BURST);
        let (mut loss, mut travel) = (self.settings.loss, self.latency(from, to).draw(rng));
        if !self.sites.is_empty() {
            let (left, lost) = self.sites.pass(at, (from, to), bytes + HEADER_BYTES);
            (at, loss) = (left, loss + lost);
        }
        let link = link_of(&mut self.links, from, to);
        link.packets += 1;
        link.bytes += bytes;
        for Fault { what: slow, .. } in self.slowed.iter().filter(|fault| fault.crosses(from, to)) {
            if slow.bytes_per_second.is_some() {
                let transfer = transfer_nanos(bytes + HEADER_BYTES, slow.bytes_per_second);
                link.busy_until = link.busy_until.max(at).saturating_add(transfer);
                at = link.busy_until;
            }
            travel = travel.saturating_add(slow.extra.draw(rng));
            loss += slow.loss;
        }
        if loss > 0.0 {
            travel = travel.saturating_add(self.retransmission_delay(loss, opening, rng));
        }
        at.saturating_add(travel).max(received)
    }

    /// When a message that is sent again at `again`, some time from now, arrives. It does not queue at the network
    /// card: what the card sends until then is not known yet, and must not wait for it.
    pub(crate) fn arrival_of_retransmission(
        &mut self,
        again: u64,
        (from, to): (HostId, HostId),
        rng: &mut Rng,
    ) -> u64 {
        link_of(&mut self.links, from, to).packets += 1;
        again.saturating_add(self.travel((from, to), rng))
    }

    /// How long a packet travels that neither queues nor is lost.
    pub(crate) fn travel(&mut self, (from, to): (HostId, HostId), rng: &mut Rng) -> u64 {
        let slowed = self.slowed.iter().filter(|fault| fault.crosses(from, to));
        let extra = slowed.map(|fault| fault.what.extra.draw(rng)).fold(0, u64::saturating_add);
        self.latency(from, to).draw(rng).saturating_add(extra)
    }

    fn latency(&mut self, from: HostId, to: HostId) -> Latency {
        if !self.sites.is_empty() {
            return link_of(&mut self.links, from, to)
                .latency
                .unwrap_or_else(|| self.sites.latency(from, to));
        }
        let zone = |host: HostId| self.zones.get(host.index()).copied().flatten();
        let between = self.between_zones.filter(|_| zone(from).is_none() || zone(from) != zone(to));
        let own = self.has_own_latencies.then(|| link_of(&mut self.links, from, to).latency);
        own.flatten().or(between).unwrap_or(self.settings.latency)
    }

    fn retransmission_delay(&self, loss: f64, opening: bool, rng: &mut Rng) -> u64 {
        let (mut delay, mut timeout) = (0u64, self.first_timeout(opening));
        for _ in 0..LOSSES_MAX {
            if !rng.chance(loss) {
                break;
            }
            delay = delay.saturating_add(timeout);
            timeout = timeout.saturating_mul(2).min(TIMEOUT_MAX);
        }
        delay
    }

    fn first_timeout(&self, opening: bool) -> u64 {
        nanos(if opening {
            self.settings.connect_retransmission_timeout
        } else {
            self.settings.retransmission_timeout
        })
        .max(1)
    }

    /// The first time at or after `now` at which a message sent at `sent` and never acknowledged is sent again.
    pub(crate) fn next_retransmission(&self, sent: u64, now: u64, opening: bool) -> u64 {
        let (mut at, mut timeout) = (sent, self.first_timeout(opening));
        while at < now {
            at = at.saturating_add(timeout);
            timeout = timeout.saturating_mul(2).min(TIMEOUT_MAX);
        }
        at
    }

    pub(crate) fn is_blocked(&self, from: HostId, to: HostId) -> bool {
        self.blocked_by(from, to).is_some()
    }

    /// The oldest partition that blocks a link.
    pub(crate) fn blocked_by(&self, from: HostId, to: HostId) -> Option<FaultId> {
        let blocks = |cut: &&Fault<Direction>| {
            cut.crosses(from, to) || cut.what == Direction::Full && cut.crosses(to, from)
        };
        self.partitions.iter().find(blocks).map(|cut| cut.id)
    }

    pub(crate) fn window_bytes(&self) -> u64 {
        self.settings.window_bytes
    }

    /// Blocks the links from one side to the other.
    pub(crate) fn partition(&mut self, from: &[HostId], to: &[HostId], direction: Direction) -> FaultId {
        let id = self.new_fault();
        self.partitions.push(Fault::new(id, from, to, direction));
        id
    }

    /// Makes the links from one side to the other slow.
    pub(crate) fn slow(&mut self, from: &[HostId], to: &[HostId], slow: SlowLink) -> FaultId {
        let id = self.new_fault();
        self.slowed.push(Fault::new(id, from, to, slow));
        id
    }

    /// Names a fault. One that holds connections needs no more: they are the network's business.
    pub(crate) fn new_fault(&mut self) -> FaultId {
        self.last_fault += 1;
        FaultId(self.last_fault)
    }

    /// Ends a fault. Nothing happens if it has ended.
    pub(crate) fn heal(&mut self, fault: FaultId) {
        self.partitions.retain(|partition| partition.id != fault);
        self.slowed.retain(|slowed| slowed.id != fault);
    }

    /// What every link that carried something has carried, by sender and receiver.
    pub(crate) fn traffic(&self) -> Vec<LinkTraffic> {
        let rows = self.links.iter().enumerate();
        let each =
            rows.flat_map(|(from, row)| row.iter().enumerate().map(move |(to, link)| (from, to, link)));
        let traffic = |(from, to, link): (usize, usize, &Link)| LinkTraffic {
            from: HostId::from_index(from),
            to: HostId::from_index(to),
            packets: link.packets,
            bytes: link.bytes,
        };
        each.filter(|(_, _, link)| link.packets > 0).map(traffic).collect()
    }
}

/// The link between two hosts.
fn link_of(links: &mut [Vec<Link>], from: HostId, to: HostId) -> &mut Link {
    let row = &mut links[from.index()];
    if row.len() <= to.index() {
        row.resize_with(to.index() + 1, Link::default);
    }
    &mut row[to.index()]
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: HostId = HostId::FIRST;

    fn links(settings: NetworkSettings, send_bytes_per_second: Option<u64>) -> (Links, HostId) {
        let mut links = Links::new(settings);
        links.add_host(send_bytes_per_second);
        links.add_host(send_bytes_per_second);
        (links, HostId::from_index(1))
    }

    fn fixed(micros: u64) -> NetworkSettings {
        NetworkSettings {
            latency: Latency::Fixed(Duration::from_micros(micros)),
            ..NetworkSettings::default()
        }
    }

    #[test]
    fn messages_of_one_host_queue_at_its_network_card() {
        let (mut links, b) = links(fixed(10), Some(1_000_000_000));
        let mut rng = Rng::from_seed(1);
        assert_eq!(links.arrival(0, (A, b), 934, false, &mut rng), 11_000);
        assert_eq!(links.arrival(0, (A, b), 934, false, &mut rng), 12_000);
        assert_eq!(links.arrival(0, (b, A), 934, false, &mut rng), 11_000);
    }

    #[test]
    fn a_retransmission_to_come_holds_up_nothing_that_is_sent_before_it() {
        let (mut links, b) = links(fixed(10), Some(1_000_000_000));
        let mut rng = Rng::from_seed(1);
        assert_eq!(links.arrival_of_retransmission(5_000_000_000, (A, b), &mut rng), 5_000_010_000);
        assert_eq!(links.arrival(0, (A, b), 934, false, &mut rng), 11_000);
    }

    #[test]
    fn a_lost_message_arrives_whole_timeouts_later() {
        let (mut links, b) = links(NetworkSettings { loss: 0.5, ..fixed(0) }, None);
        let mut rng = Rng::from_seed(1);
        let arrivals: Vec<u64> = (0..50).map(|_| links.arrival(0, (A, b), 1, false, &mut rng)).collect();
        assert!(arrivals.contains(&0) && arrivals.contains(&200_000_000) && arrivals.contains(&600_000_000));
    }

    #[test]
    fn a_link_opens_when_its_last_partition_heals() {
        let (mut links, b) = links(fixed(0), None);
        let first = links.partition(&[A], &[b], Direction::Full);
        let second = links.partition(&[A], &[b], Direction::OneWay);
        assert!(links.is_blocked(A, b) && links.is_blocked(b, A));
        for (fault, blocked) in [(first, true), (first, true), (second, false)] {
            links.heal(fault);
            assert_eq!((links.is_blocked(A, b), links.is_blocked(b, A)), (blocked, false));
        }
    }

    #[test]
    fn a_slow_link_adds_time_until_it_heals() {
        let (mut links, b) = links(fixed(10), None);
        let mut rng = Rng::from_seed(1);
        let extra = Latency::Fixed(Duration::from_micros(5));
        let fault = links.slow(&[A], &[b], SlowLink { extra, ..SlowLink::default() });
        assert_eq!(links.arrival(0, (A, b), 0, false, &mut rng), 15_000);
        links.heal(fault);
        assert_eq!(links.arrival(0, (A, b), 0, false, &mut rng), 10_000);
    }

    #[test]
    fn retransmissions_come_at_doubling_distances() {
        let (links, _) = links(fixed(0), None);
        let ms = 1_000_000;
        assert_eq!(links.next_retransmission(0, 1, false), 200 * ms);
        assert_eq!(links.next_retransmission(0, 200 * ms + 1, false), 600 * ms);
        assert_eq!(links.next_retransmission(0, 700 * ms, true), 1000 * ms);
    }
}
