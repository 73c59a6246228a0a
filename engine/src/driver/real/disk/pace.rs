//! Keeps a slow disk from holding up the thread that also sends heartbeats.
//!
//! Most system calls end in the page cache, sooner than another thread could be woken. On a busy disk each may take many
//! milliseconds, and a step may ask for thousands. The broker would miss its heartbeats and be fenced; its partitions would get other
//! leaders, which write thousands of files and are fenced in turn. So calls are timed, and when they have taken their share of the
//! loop's time, they are made on other threads. Files that are open and busy have threads of their own, and stay on
//! the loop longest: a producer must not wait while the files of a thousand other partitions are made.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::elsewhere;

/// Threads that make calls for a slow disk: so many for files that are open, and as many for the others.
pub(super) const THREADS: usize = 16;
/// To hand a shorter call to another thread would cost the loop as much.
const COUNTS_FROM: Duration = Duration::from_micros(100);
/// The loop spends one part in so many of its time on calls that count.
const SHARE: u32 = 4;
/// A call that takes so long on another thread shows that the disk is still slow.
const STILL_SLOW: Duration = Duration::from_millis(50);

/// What a call or an operation is about.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Target {
    /// A file that is open and was used of late.
    Open,
    /// One that has to be looked up, made or closed, or a directory.
    Other,
}

impl Target {
    /// How far ahead the loop may spend its share on it.
    fn credit(self) -> Duration {
        match self {
            Target::Open => Duration::from_secs(1),
            Target::Other => Duration::from_millis(20),
        }
    }
}

/// Decides on which thread system calls are made.
#[derive(Debug)]
pub(super) struct Pace {
    /// The loop has spent its share of the time until then.
    spent_until: Cell<Instant>,
    for_open: Semaphore,
    for_others: Semaphore,
    #[cfg(test)]
    is_never_slow: Cell<bool>,
}

impl Pace {
    pub(super) fn new() -> Pace {
        Pace {
            spent_until: Cell::new(Instant::now()),
            for_open: Semaphore::new(THREADS),
            for_others: Semaphore::new(THREADS),
            #[cfg(test)]
            is_never_slow: Cell::new(false),
        }
    }

    /// For a test that keeps the other threads busy: on a busy machine its calls would wait for them for ever.
    #[cfg(test)]
    pub(super) fn never_slow(&self) {
        self.is_never_slow.set(true);
    }

    fn is_slow(&self, target: Target, now: Instant) -> bool {
        #[cfg(test)]
        if self.is_never_slow.get() {
            return false;
        }
        self.spent_until.get() > now + target.credit()
    }

    /// Counts a call that has kept the loop from `began` on.
    pub(super) fn spend(&self, began: Instant, took: Duration) {
        if took >= COUNTS_FROM {
            self.spent_until.update(|until| until.max(began) + took * SHARE);
        }
    }

    /// On a slow disk, waits until an operation may begin. Thousands that waited for a thread would each keep a file open.
    pub(super) async fn admit(&self, target: Target) -> Option<SemaphorePermit<'_>> {
        if !self.is_slow(target, Instant::now()) {
            return None;
        }
        let threads = match target {
            Target::Open => &self.for_open,
            Target::Other => &self.for_others,
        };
        threads.acquire().await.ok()
    }

    /// Makes system calls that seldom wait for the device.
    pub(super) async fn call<T: Send + 'static>(
        &self,
        target: Target,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let began = Instant::now();
        if !self.is_slow(target, began) {
            let outcome = work();
            self.spend(began, began.elapsed());
            return outcome;
        }
        let outcome = elsewhere(work).await;
        if began.elapsed() >= STILL_SLOW {
            self.spent_until.update(|until| until.max(Instant::now() + 2 * target.credit()));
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
        while !pace.is_slow(Target::Open, now) {
            pace.spend(now, call);
            now += call;
        }
        assert_eq!(now - start, Duration::from_millis(340));
        assert!(!pace.is_slow(Target::Open, now + SHARE * call));
    }

    #[test]
    fn other_files_leave_the_loop_first_and_open_ones_do_not_queue_behind_them() {
        use futures_util::FutureExt as _;
        let (pace, start) = (Pace::new(), Instant::now());
        pace.spend(start, Duration::from_millis(10));
        assert!(pace.is_slow(Target::Other, start) && !pace.is_slow(Target::Open, start));
        pace.spend(start, Duration::from_secs(3_600));
        let admitted: Vec<_> =
            (0..=THREADS).filter_map(|_| pace.admit(Target::Other).now_or_never()).collect();
        assert_eq!(admitted.len(), THREADS);
        assert!(pace.admit(Target::Open).now_or_never().is_some());
    }

    #[test]
    fn calls_that_end_in_the_page_cache_never_make_a_disk_slow() {
        let (pace, start, call) = (Pace::new(), Instant::now(), Duration::from_micros(20));
        (0..100_000).for_each(|count| pace.spend(start + count * call, call));
        assert!(!pace.is_slow(Target::Other, start));
    }

    #[test]
    fn calls_for_a_slow_disk_are_made_on_other_threads() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let pace = Pace::new();
        let thread =
            || runtime.block_on(pace.call(Target::Open, || Ok(std::thread::current().id()))).expect("an id");
        assert_eq!(thread(), std::thread::current().id());
        pace.spend(Instant::now(), Duration::from_secs(3_600));
        assert_ne!(thread(), std::thread::current().id());
    }
}
