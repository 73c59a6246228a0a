//! What a load needs of the machine that it runs on, and how its clients get into the cluster.

use std::task::{Context, Poll};

use futures_util::future::LocalBoxFuture;
use tribunal_engine::client::{ClientSecurity, Kafka};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::id::Endpoint;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};

use crate::client::Pausable;

/// The clients of one thread.
pub(crate) type Job<P> = Box<dyn FnOnce(P) -> LocalBoxFuture<'static, ()> + Send>;

/// A real machine, or a simulated one.
pub(crate) trait Host: 'static {
    type Platform: Platform;

    /// The platform of this thread.
    fn platform(&self) -> &Self::Platform;

    /// How many threads the clients may have.
    fn threads(&self) -> usize;

    /// Runs a job on a platform of its own, which has the same clock.
    fn spawn(&self, job: Job<Self::Platform>) -> Result<(), String>;

    /// The most exact timer that there is.
    fn timer(platform: &Self::Platform) -> Box<dyn Timer> {
        Box::new(ClockTimer::new(platform.clock().clone()))
    }

    /// The processor time of the calling thread.
    fn processor_time() -> Duration {
        Duration::ZERO
    }
}

/// A timer that is set again and again.
pub(crate) trait Timer {
    fn poll_until(&mut self, context: &mut Context<'_>, deadline: Instant) -> Poll<()>;
}

/// The timer of a platform.
pub(crate) struct ClockTimer<C> {
    clock: C,
    set: Option<(Instant, LocalBoxFuture<'static, ()>)>,
}

impl<C> ClockTimer<C> {
    pub(crate) fn new(clock: C) -> ClockTimer<C> {
        ClockTimer { clock, set: None }
    }
}

impl<C: Clock> Timer for ClockTimer<C> {
    fn poll_until(&mut self, context: &mut Context<'_>, deadline: Instant) -> Poll<()> {
        self.set.take_if(|(at, _)| *at != deadline);
        let (_, sleep) =
            self.set.get_or_insert_with(|| (deadline, Box::pin(self.clock.sleep_until(deadline))));
        sleep.as_mut().poll(context).map(|()| self.set = None)
    }
}

/// Where the cluster is, and who the clients are.
#[derive(Clone)]
pub struct Access {
    /// `bootstrap.servers`.
    pub servers: Vec<Endpoint>,
    /// TLS and SASL.
    pub security: ClientSecurity,
    /// The `client.id` of every client.
    pub client_id: String,
}

impl Access {
    pub(crate) fn kafka<P: Platform>(&self, platform: Pausable<P>, rng: Rng) -> Kafka<Pausable<P>> {
        Kafka::on(platform, self.servers.clone(), rng)
            .with_security(&self.security)
            .client_id(&self.client_id)
    }
}
