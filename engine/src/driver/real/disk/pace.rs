//! Keeps a slow disk from holding up the thread that also sends heartbeats.
//!
//! Most system calls end in the page cache, sooner than another thread could be woken. On a busy disk each may take many
//! milliseconds, and a step may ask for thousands. The broker would miss its heartbeats and be fenced; its partitions would get other
//! leaders, which write thousands of files and are fenced in turn. So calls are timed, and when they have taken their share of the
//! loop's time, they are made on other threads.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::elsewhere;

/// Threads that make calls for a slow disk.
pub(super) const THREADS: usize = 16;
/// To hand a shorter call to another thread would cost the loop as much.
const COUNTS_FROM: Duration = Duration::from_micros(100);
/// The loop spends one part in so many of its time on calls that count.
const SHARE: u32 = 4;
/// How far ahead it may spend that share.
const CREDIT: Duration = Duration::from_secs(1);
/// A call that takes so long on another thread shows that the disk is still slow.
const STILL_SLOW: Duration = Duration::from_millis(50);

/// Decides on which thread system calls are made.
#[derive(Debug)]
pub(super) struct Pace {
    /// The loop has spent its share of the time until then.
    spent_until: Cell<Instant>,
    threads: Semaphore,
}

impl Pace {
    pub(super) fn new() -> Pace {
        Pace { spent_until: Cell::new(Instant::now()), threads: Semaphore::new(THREADS) }
    }

    fn is_slow(&self, now: Instant) -> bool {
        self.spent_until.get() > now + CREDIT
    }

    /// Counts a call that has kept the loop from `began` on.
    pub(super) fn spend(&self, began: Instant, took: Duration) {
        if took >= COUNTS_FROM {
            self.spent_until.update(|until| until.max(began) + took * SHARE);
        }
    }

    /// On a slow disk, waits until an operation may begin. Thousands that waited for a thread would each keep a file open.
    pub(super) async fn admit(&self) -> Option<SemaphorePermit<'_>> {
        if self.is_slow(Instant::now()) { self.threads.acquire().await.ok() } else { None }
    }

    /// Makes system calls that seldom wait for the device.
    pub(super) async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let began = Instant::now();
        if !self.is_slow(began) {
            let outcome = work();
            self.spend(began, began.elapsed());
            return outcome;
        }
        let outcome = elsewhere(work).await;
        if began.elapsed() >= STILL_SLOW {
            self.spent_until.update(|until| until.max(Instant::now() + 2 * CREDIT));
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loop_waits_for_a_slow_disk_for_a_third_of_a_second_and_tries_again_later() {
        let pace = Pace::new();
        let (start, call) = (Instant::now(), Duration::from_millis(10));
        let mut now = start;
        while !pace.is_slow(now) {
            pace.spend(now, call);
            now += call;
        }
        assert_eq!(now - start, Duration::from_millis(340));
        assert!(!pace.is_slow(now + SHARE * call));
    }

    #[test]
    fn calls_that_end_in_the_page_cache_never_make_a_disk_slow() {
        let (pace, start, call) = (Pace::new(), Instant::now(), Duration::from_micros(20));
        (0..100_000).for_each(|count| pace.spend(start + count * call, call));
        assert!(!pace.is_slow(start));
    }

    #[test]
    fn calls_for_a_slow_disk_are_made_on_other_threads() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let pace = Pace::new();
        let thread = || runtime.block_on(pace.call(|| Ok(std::thread::current().id()))).expect("an id");
        assert_eq!(thread(), std::thread::current().id());
        pace.spend(Instant::now(), Duration::from_secs(3_600));
        assert_ne!(thread(), std::thread::current().id());
    }
}
