//! The quota on creating and deleting partitions (`controller_mutation_rate`, KIP-599).
//!
//! A topic that the quota refuses is unchanged, so it is sent again after the time that the broker names.

use super::Admin;
use crate::client::outcome::Outcome;
use crate::driver::{Clock as _, Platform};
use crate::time::{Duration, Instant};

/// The wait after a refusal that names a shorter time, or none (`retry.backoff.ms`).
const BACKOFF: Duration = Duration::from_millis(100);

impl<P: Platform> Admin<P> {
    /// Sets how long one call may wait for the quota. The default is a minute, as in Java's admin client.
    #[doc(hidden)]
    #[must_use]
    pub fn with_quota_patience(mut self, patience: Duration) -> Self {
        self.quota_patience = patience;
        self
    }

    /// The time until a call sends its throttled topics again. `None` unless a call is waiting for that.
    #[doc(hidden)]
    #[must_use]
    pub fn quota_wait(&self) -> Option<Duration> {
        Some(self.retry_at.get().since(self.now())).filter(|left| !left.is_zero())
    }

    fn now(&self) -> Instant {
        self.clock.now().mono
    }

    /// Waits until the broker that throttled the last change reads requests again (KIP-219).
    pub(super) async fn quiet(&self) {
        if self.now() < self.quiet_until.get() {
            self.clock.sleep_until(self.quiet_until.get()).await;
        }
    }

    /// Repeats `attempt` for the topics that the quota refuses. They keep that refusal if the wait would be too long.
    pub(super) async fn within_quota<T: Clone, R>(
        &self,
        mut topics: Vec<T>,
        attempt: impl AsyncFn(Vec<T>) -> Outcome<Vec<R>>,
        is_throttled: fn(&R) -> bool,
        is_about: fn(&R, &T) -> bool,
    ) -> Outcome<Vec<R>> {
        let deadline = self.now().after(self.quota_patience);
        let (mut done, mut throttled) = (Vec::new(), Vec::new());
        loop {
            match attempt(topics.clone()).await {
                Outcome::Ok(mut results) => {
                    throttled = results.extract_if(.., |result| is_throttled(result)).collect();
                    done.append(&mut results);
                }
                // An attempt without effect changes nothing about what the earlier ones have done.
                Outcome::Failed(_) if !throttled.is_empty() => break,
                failure => return failure,
            }
            topics.retain(|topic| throttled.iter().any(|result| is_about(result, topic)));
            let retry_at = self.quiet_until.get().max(self.now().after(BACKOFF));
            if topics.is_empty() || retry_at > deadline {
                break;
            }
            self.retry_at.set(retry_at);
            self.clock.sleep_until(retry_at).await;
        }
        done.append(&mut throttled);
        Outcome::Ok(done)
    }
}
