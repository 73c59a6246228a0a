//! Keeps the token of an endpoint for all connections of a client, and renews it before it expires.
//!
//! A thread of its own fetches the tokens, so no event loop waits for the endpoint, and a login waits only if there is no valid
//! token. The thread starts with the first login, and ends when the settings are dropped.

#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "only real clients fetch tokens")]

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use tokio::sync::oneshot;

use super::NoToken;
use super::endpoint::{Endpoint, Token};

/// The share of a token's lifetime after which the next one is fetched. It is Java's default, and it comes before the new login of
/// a session that ends with the token.
const RENEWED_AFTER: f64 = 0.8;
/// The share after which no login begins with it, because it could expire before the broker reads it.
const USED_UNTIL: f64 = 0.95;
/// The least time between two renewals that no login waits for.
const PAUSE: Duration = Duration::from_secs(1);

/// A login that waits for a token.
type Waiter = oneshot::Sender<Result<(), NoToken>>;

pub(crate) struct Renewal {
    shared: Arc<Shared>,
    thread: OnceLock<std::io::Result<Sender<Waiter>>>,
}

struct Shared {
    endpoint: Endpoint,
    /// The latest token, and when it arrived by the wall clock, which also runs while the machine sleeps.
    latest: Mutex<Option<(Token, SystemTime)>>,
}

impl Renewal {
    pub(super) fn new(endpoint: Endpoint) -> Renewal {
        Renewal { shared: Arc::new(Shared { endpoint, latest: Mutex::new(None) }), thread: OnceLock::new() }
    }

    pub(super) fn endpoint(&self) -> &Endpoint {
        &self.shared.endpoint
    }

    pub(super) fn latest(&self) -> Option<String> {
        self.shared.latest().as_ref().map(|(token, _)| token.text.clone())
    }

    pub(super) async fn renew(&self) -> Result<(), NoToken> {
        if self.shared.time_until(USED_UNTIL).is_some() {
            return Ok(());
        }
        let failed = |cause: &dyn std::fmt::Display| {
            NoToken::Refused(format!("the thread that fetches tokens does not run: {cause}"))
        };
        let thread = self.thread.get_or_init(|| self.start()).as_ref().map_err(|error| failed(error))?;
        let (waiter, result) = oneshot::channel();
        thread.send(waiter).map_err(|error| failed(&error))?;
        result.await.map_err(|error| failed(&error))?
    }

    fn start(&self) -> std::io::Result<Sender<Waiter>> {
        let (shared, (sender, waiters)) = (Arc::clone(&self.shared), channel());
        std::thread::Builder::new().name("tokens".to_owned()).spawn(move || shared.keep_fresh(&waiters))?;
        Ok(sender)
    }
}

impl Shared {
    fn latest(&self) -> MutexGuard<'_, Option<(Token, SystemTime)>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The time until this share of the token's lifetime has passed, if that is still to come.
    fn time_until(&self, share: f64) -> Option<Duration> {
        let latest = self.latest();
        let (token, arrived) = latest.as_ref()?;
        token.lifetime.mul_f64(share).checked_sub(arrived.elapsed().ok()?).filter(|time| !time.is_zero())
    }

    fn keep_fresh(&self, waiters: &Receiver<Waiter>) {
        let mut next_renewal = Duration::MAX;
        loop {
            let first = match waiters.recv_timeout(next_renewal) {
                Ok(waiter) => Some(waiter),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => return,
            };
            // A login can have asked just before the latest token arrived.
            let result = if self.time_until(RENEWED_AFTER).is_some() { Ok(()) } else { self.fetch() };
            // A login that asks after it got this result needs a new one, so the list is complete before the first reply.
            let waiting: Vec<Waiter> = first.into_iter().chain(waiters.try_iter()).collect();
            for waiter in waiting {
                // A connection that was closed in the meantime needs no token.
                let _ = waiter.send(result.clone());
            }
            // After a failure, renewals go on while the old token is usable. From then on, only a login asks for one.
            next_renewal = match self.time_until(USED_UNTIL) {
                Some(_) => self.time_until(RENEWED_AFTER).unwrap_or_default().max(PAUSE),
                None => Duration::MAX,
            };
        }
    }

    fn fetch(&self) -> Result<(), NoToken> {
        let fetched = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                let fetched = runtime.block_on(self.endpoint.fetch());
                // The lookup of a host name cannot be cancelled, and must not be waited for after its timeout.
                runtime.shutdown_background();
                fetched
            }
            Err(error) => {
                Err(NoToken::Unavailable(format!("cannot ask {} for a token: {error}", self.endpoint)))
            }
        };
        let mut latest = self.latest();
        match fetched {
            Ok(token) => {
                *latest = Some((token, SystemTime::now()));
                Ok(())
            }
            Err(NoToken::Unavailable(cause)) if latest.is_none() => Err(NoToken::Refused(cause)),
            Err(failure) => Err(failure),
        }
    }
}
