//! The processor of a host: some cores, and one queue.
//!
//! Work takes a fixed cost per request and a cost per byte, on the core that is free first. This is what makes latency under load a
//! real queue. The time of codecs is known only after their work is done, so it keeps that core and that connection busy afterwards.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_engine::id::ConnectionId;
use tribunal_engine::time::Duration;

use super::host::HostId;
use super::latency::{Latency, nanos};

/// What work costs. The default costs nothing, and then nothing ever sleeps for it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CpuSettings {
    /// For each request.
    pub cost_per_request: Duration,
    /// For each byte of it, in picoseconds (1000 is one gigabyte per second).
    pub picoseconds_per_byte: u64,
    /// Multiplies every cost: 1 is the machine as it is, 4 is four times slower.
    pub slowdown: f64,
    /// The number of requests that it works on at a time.
    pub cores: u16,
    /// How compression takes time.
    pub codecs: CodecTime,
    /// The pauses of its process, as for garbage collection.
    pub pauses: Option<Pauses>,
}

impl Default for CpuSettings {
    fn default() -> Self {
        CpuSettings {
            cost_per_request: Duration::ZERO,
            picoseconds_per_byte: 0,
            slowdown: 1.0,
            cores: 1,
            codecs: CodecTime::Free,
            pauses: None,
        }
    }
}

/// How compression takes time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CodecTime {
    /// It takes none.
    Free,
    /// It occupies one core, as in a broker.
    OnOneCore,
    /// The whole process waits for it, as in a client with one thread.
    Blocking,
}

/// Recurring pauses of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pauses {
    /// How long each lasts.
    pub length: Latency,
    /// The time from the end of one to the start of the next.
    pub gap: Latency,
}

/// A connection to a host.
pub(crate) type Sender = Option<(HostId, ConnectionId)>;

#[derive(Clone, Copy, Debug, Default)]
struct Core {
    free_at: u64,
    /// Whose request it worked on last.
    sender: Sender,
}

/// The cores of a machine, which several hosts may share.
#[derive(Debug)]
struct Cores {
    each: Vec<Core>,
    /// Nanoseconds of work that they were given, all together.
    busy: u64,
}

impl Cores {
    /// The core that still works for the sender, or else the one that is free first.
    fn choose(&self, start: u64, sender: Sender) -> usize {
        let rank =
            |core: &Core| (sender.is_none() || core.sender != sender || core.free_at <= start, core.free_at);
        (0..self.each.len()).min_by_key(|index| rank(&self.each[*index])).unwrap_or(0)
    }

    /// When the core is done with `cost` nanoseconds more.
    fn occupy(&mut self, index: usize, start: u64, cost: u64) -> u64 {
        self.busy = self.busy.saturating_add(cost);
        let core = &mut self.each[index];
        core.free_at = core.free_at.max(start).saturating_add(cost);
        core.free_at
    }
}

/// The processor as one host uses it.
#[derive(Debug)]
pub(crate) struct Cpu {
    settings: CpuSettings,
    request_nanos: u64,
    cores: Rc<RefCell<Cores>>,
    /// The core of its latest request.
    latest: usize,
    /// Until when its process waits for requests to be done.
    waits_until: u64,
    /// Nanoseconds for which codecs have blocked its process.
    blocked: u64,
}

impl Cpu {
    pub(crate) fn new(settings: CpuSettings) -> Self {
        let cores = Cores { each: vec![Core::default(); settings.cores.max(1).into()], busy: 0 };
        Cpu {
            settings,
            request_nanos: nanos(settings.cost_per_request),
            cores: Rc::new(RefCell::new(cores)),
            latest: 0,
            waits_until: 0,
            blocked: 0,
        }
    }

    /// A processor with these settings on the same cores.
    pub(crate) fn shared_with(&self, other: &Cpu) -> Cpu {
        Cpu { cores: Rc::clone(&self.cores), ..Cpu::new(other.settings) }
    }

    pub(crate) fn pauses(&self) -> Option<Pauses> {
        self.settings.pauses
    }

    /// Queues the work of a request of `bytes` bytes, whose turn has come at `now`; answers when it is done. If it has only waited for
    /// earlier requests, another core may have begun when it `arrived`.
    pub(crate) fn charge(&mut self, now: u64, bytes: usize, arrived: u64, sender: Sender) -> u64 {
        let moved = (bytes as u64).saturating_mul(self.settings.picoseconds_per_byte) / 1000;
        let cost = self.slowed(self.request_nanos.saturating_add(moved));
        if cost == 0 {
            return now;
        }
        let start = if now > self.waits_until { now } else { arrived.min(now) };
        let cores = &mut *self.cores.borrow_mut();
        self.latest = if cores.each.len() > 1 { cores.choose(start, sender) } else { 0 };
        cores.each[self.latest].sender = sender;
        let done = cores.occupy(self.latest, start, cost).max(now);
        self.waits_until = self.waits_until.max(done);
        done
    }

    /// Queues the time of codecs; answers until when the whole process has to wait, if it has to.
    pub(crate) fn charge_codecs(&mut self, now: u64, nanos: u64) -> Option<u64> {
        let (cost, cores) = (self.slowed(nanos), &mut *self.cores.borrow_mut());
        match self.settings.codecs {
            CodecTime::Free => None,
            CodecTime::OnOneCore => {
                cores.occupy(self.latest, now, cost);
                None
            }
            CodecTime::Blocking => {
                self.blocked = self.blocked.saturating_add(cost);
                Some(cores.occupy(cores.choose(now, None), now, cost))
            }
        }
    }

    /// A pause occupies every core, or one of those that other hosts share.
    pub(crate) fn charge_pause(&mut self, now: u64, length: u64) {
        let (is_shared, cores) = (self.is_shared(), &mut *self.cores.borrow_mut());
        let first = cores.choose(now, None);
        for index in if is_shared { first..first + 1 } else { 0..cores.each.len() } {
            cores.occupy(index, now, length);
        }
    }

    fn is_shared(&self) -> bool {
        Rc::strong_count(&self.cores) > 1
    }

    /// For how long its average core has been busy, or its one thread if codecs block that.
    pub(crate) fn busy(&self) -> u64 {
        let cores = self.cores.borrow();
        if self.settings.codecs == CodecTime::Blocking {
            self.blocked
        } else {
            cores.busy / cores.each.len() as u64
        }
    }

    /// Changes the speed from the next request on.
    pub(crate) fn set_slowdown(&mut self, slowdown: f64) {
        self.settings.slowdown = slowdown;
    }

    /// Forgets queued work: the process that wanted it is gone.
    pub(crate) fn reset(&mut self) {
        self.waits_until = 0;
        if !self.is_shared() {
            self.cores.borrow_mut().each.fill(Core::default());
        }
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "a cost of nanoseconds fits a double, and the cast back saturates"
    )]
    #[expect(clippy::float_cmp, reason = "exactly 1 is the value that means: leave the cost alone")]
    fn slowed(&self, cost: u64) -> u64 {
        if self.settings.slowdown == 1.0 {
            cost
        } else {
            (cost as f64 * self.settings.slowdown.max(0.0)) as u64
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cpu(cores: u16) -> Cpu {
        Cpu::new(CpuSettings {
            cost_per_request: Duration::from_micros(10),
            picoseconds_per_byte: 1000,
            cores,
            codecs: CodecTime::OnOneCore,
            ..CpuSettings::default()
        })
    }

    #[test]
    fn work_waits_for_the_work_before_it() {
        let mut cpu = cpu(1);
        assert_eq!(cpu.charge(0, 100, 0, None), 10_100);
        assert_eq!(cpu.charge(50, 0, 50, None), 20_100);
        assert_eq!(cpu.charge(100_000, 0, 100_000, None), 110_000);
    }

    #[test]
    fn a_slow_processor_takes_longer() {
        let mut cpu = cpu(1);
        cpu.set_slowdown(3.0);
        assert_eq!(cpu.charge(0, 0, 0, None), 30_000);
    }

    #[test]
    fn free_work_is_done_at_once_even_behind_other_work() {
        let mut cpu = Cpu::new(CpuSettings::default());
        assert_eq!(cpu.charge(7, 1 << 30, 7, None), 7);
    }

    #[test]
    fn codecs_delay_the_next_request_of_their_connection_and_no_other() {
        let [own, other] = [1, 2].map(|id| Some((HostId::FIRST, ConnectionId(id))));
        let mut cpu = cpu(4);
        assert_eq!(cpu.charge(0, 0, 0, own), 10_000);
        assert_eq!(cpu.charge_codecs(10_000, 500_000), None);
        assert_eq!(cpu.charge(20_000, 0, 20_000, other), 30_000);
        assert_eq!(cpu.charge(40_000, 0, 40_000, own), 520_000);
    }

    #[test]
    fn hosts_that_share_a_core_wait_for_each_other_even_after_a_crash() {
        let mut one = cpu(1);
        let mut other = one.shared_with(&cpu(8));
        assert_eq!(one.charge(0, 0, 0, None), 10_000);
        other.reset();
        assert_eq!((other.charge(0, 0, 0, None), one.busy()), (20_000, 20_000));
    }

    proptest! {
        #[test]
        fn requests_that_arrive_together_are_spread_over_the_cores(cores in 1..16_u16, requests in 1..100_u64) {
            let mut cpu = cpu(cores);
            let done = (0..requests).fold(0, |now, _| cpu.charge(now, 0, 0, None));
            prop_assert_eq!(done, requests.div_ceil(cores.into()) * 10_000);
            prop_assert_eq!(cpu.busy(), requests * 10_000 / u64::from(cores));
        }
    }
}
