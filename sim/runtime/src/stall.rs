//! Times in which a process stands still without a fault: while a client compresses, and while a broker collects garbage.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use tribunal_engine::record::CodecWork;

use super::codec;
use super::core::Runtime;
use super::host::HostId;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Turn {
    Ends,
    PauseBegins,
}

/// When stalls end and pauses begin.
#[derive(Default)]
pub(crate) struct Stalls(BinaryHeap<Reverse<(u64, HostId, Turn)>>);

impl Stalls {
    pub(crate) fn next(&self) -> Option<u64> {
        self.0.peek().map(|Reverse((at, ..))| *at)
    }
}

impl Runtime {
    /// Charges a host for what codecs have done in its task.
    #[inline]
    pub(crate) fn charge_codecs(&self, host: HostId) {
        if let Some(work) = CodecWork::take() {
            std::hint::cold_path();
            let until = self.hosts.borrow_mut()[host.index()]
                .cpu
                .charge_codecs(self.now_nanos(), codec::nanos(&work));
            until.into_iter().for_each(|until| self.stall(host, until));
        }
    }

    /// Schedules the first pause of a host that has pauses. Hosts that start together must not pause together.
    pub(crate) fn begin_pauses(&self, id: HostId) {
        let host = &mut self.hosts.borrow_mut()[id.index()];
        if let Some(pauses) = host.cpu.pauses() {
            let gap = pauses.gap.draw(&mut host.pause_rng);
            self.stalls.borrow_mut().0.push(Reverse((host.pause_rng.between(0, gap), id, Turn::PauseBegins)));
        }
    }

    fn stall(&self, id: HostId, until: u64) {
        let host = &mut self.hosts.borrow_mut()[id.index()];
        host.stalled_until = host.stalled_until.max(Some(until));
        self.stalls.borrow_mut().0.push(Reverse((until, id, Turn::Ends)));
    }

    /// Begins and ends what is due.
    #[cold]
    pub(crate) fn turn_stalls(&self, now: u64) {
        while self.stalls.borrow().next().is_some_and(|at| at <= now) {
            let Some(Reverse((_, id, turn))) = self.stalls.borrow_mut().0.pop() else { break };
            match turn {
                Turn::Ends => {
                    let host = &mut self.hosts.borrow_mut()[id.index()];
                    if host.stalled_until.take_if(|until| *until <= now).is_some() {
                        self.tasks.borrow_mut().resume(std::mem::take(&mut host.parked));
                    }
                }
                Turn::PauseBegins => self.pause_for_a_while(id, now),
            }
        }
    }

    fn pause_for_a_while(&self, id: HostId, now: u64) {
        let until = {
            let host = &mut self.hosts.borrow_mut()[id.index()];
            let Some(pauses) = host.cpu.pauses() else { return };
            let [length, gap] = [pauses.length, pauses.gap].map(|time| time.draw(&mut host.pause_rng));
            let until = now.saturating_add(length);
            self.stalls.borrow_mut().0.push(Reverse((
                until.saturating_add(gap.max(1)),
                id,
                Turn::PauseBegins,
            )));
            if !host.runs(host.boot) {
                return;
            }
            host.cpu.charge_pause(now, length);
            until
        };
        self.stall(id, until);
    }
}
