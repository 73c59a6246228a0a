//! Signals. Every command takes them here.
//!
//! SIGINT, SIGTERM and SIGHUP each ask a command to stop, unless the process was started with that signal ignored. `nohup` ignores
//! SIGHUP, and a script ignores SIGINT for its background jobs.

#![expect(clippy::disallowed_types, reason = "the clock decides only whether two signals are one request")]

use std::io;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use futures_util::stream::{self, BoxStream, StreamExt as _};
use tokio::runtime::{Builder, Runtime};
#[cfg(unix)]
use tokio::signal::unix::{SignalKind, signal};
use tribunal_sim::campaign::verdict::Exit;

/// Signals within this time are one request: `timeout` signals the process, and then its whole group.
const ONE_REQUEST: Duration = Duration::from_secs(1);

/// The requests to stop so far.
#[derive(Default)]
struct Requests {
    count: u8,
    last: Option<Instant>,
}

impl Requests {
    /// The number of the request that a signal makes, from 1; `None` if it repeats the last one.
    fn hear(&mut self, now: Instant) -> Option<u8> {
        if self.last.is_some_and(|last| now - last < ONE_REQUEST) {
            return None;
        }
        (self.count, self.last) = (self.count.saturating_add(1), Some(now));
        Some(self.count)
    }
}

/// Calls `goes_on` with the number of each request to stop, on another thread. The process ends at once if it returns false.
pub(super) fn on_each_request(mut goes_on: impl FnMut(u8) -> bool + Send + 'static) -> io::Result<()> {
    let mut listen = move |ready: mpsc::Sender<()>| {
        let runtime = runtime()?;
        runtime.block_on(async {
            let (mut signals, mut requests) = (stop_signals()?, Requests::default());
            _ = ready.send(());
            while signals.next().await.is_some() {
                if requests.hear(Instant::now()).is_some_and(|number| !goes_on(number)) {
                    std::process::exit(Exit::Interrupted.code().into());
                }
            }
            Ok(())
        })
    };
    // The caller may be within another runtime, so this one lives on its own thread from the start.
    let (ready, is_ready) = mpsc::channel();
    let thread = std::thread::Builder::new().name("signals".to_owned()).spawn(move || listen(ready));
    let started = thread.and_then(|thread| match is_ready.recv() {
        Ok(()) => Ok(()),
        Err(_) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
    });
    started.map_err(|error| io::Error::other(format!("cannot handle signals: {error}")))
}

/// The first request calls `stop`, which returns whether anybody has heard it. The second ends the process.
pub(super) fn on_stop(stop: impl Fn() -> bool + Send + 'static) -> io::Result<()> {
    on_each_request(move |number| number == 1 && stop())
}

/// The first request interrupts the simulated runs, and raises the returned flag. The second ends the process.
pub(super) fn stop_flag() -> io::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    let raised = Arc::clone(&stop);
    on_stop(move || {
        raised.store(true, Ordering::Relaxed);
        tribunal_sim::run::interrupt();
        true
    })?;
    Ok(stop)
}

/// Makes a write beyond `ulimit -f` fail as it does on a full disk. Without a handler, SIGXFSZ ends the process.
pub(super) fn survive_size_limit() {
    // The handler stays when its listener and the runtime are gone.
    #[cfg(unix)]
    let _ = runtime().and_then(|runtime| {
        runtime.block_on(async { signal(SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw())) })
    });
}

fn runtime() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_io().build()
}

/// An item for each signal that asks to stop.
#[cfg(unix)]
fn stop_signals() -> io::Result<BoxStream<'static, ()>> {
    let mut heard = Vec::new();
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        if !is_ignored(kind) {
            let mut signal = signal(kind)?;
            heard.push(stream::poll_fn(move |context| signal.poll_recv(context)));
        } else if kind != SignalKind::hangup() {
            // Children inherit an ignored signal, but not a handler. They are to survive a lost terminal too, but `try` and the hooks of
            // `bench` must be able to stop them. So these signals get a handler that nobody listens to.
            drop(signal(kind)?);
        }
    }
    // It never ends, even if every signal is ignored: a command could take the end of its handler for a request.
    Ok(stream::select_all(heard).chain(stream::pending()).boxed())
}

#[cfg(not(unix))]
fn stop_signals() -> io::Result<BoxStream<'static, ()>> {
    let mut signal = tokio::signal::windows::ctrl_c()?;
    Ok(stream::poll_fn(move |context| signal.poll_recv(context)).boxed())
}

/// Only Linux tells this without unsafe code. Elsewhere, no signal counts as ignored.
#[cfg(unix)]
fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u128::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| (mask >> (kind.as_raw_value() - 1)) & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_within_a_second_are_one_request() {
        let (mut requests, first) = (Requests::default(), Instant::now());
        let heard = [0, 5, 1_000, 1_005, 2_500].map(|at| requests.hear(first + Duration::from_millis(at)));
        assert_eq!(heard, [Some(1), None, Some(2), None, Some(3)]);
    }
}
