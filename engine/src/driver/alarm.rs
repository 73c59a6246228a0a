//! A timer for deadlines that change all the time and are seldom reached.
//!
//! To set a timer of the platform and take it back costs more than to wake up too early now and then. So an [`Alarm`] takes none
//! back, and sets a new one only for a time before all that it has. Whoever it wakes has to look at the clock.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::platform::Clock;
use crate::time::Instant;

type Timer = Pin<Box<dyn Future<Output = ()>>>;

pub(crate) struct Alarm<C: Clock> {
    clock: C,
    /// The earliest is the last. The others are most often wanted again after it, as a timeout is after a linger.
    timers: Vec<(Instant, Timer)>,
}

impl<C: Clock> Alarm<C> {
    /// An alarm that is not set.
    pub(crate) fn new(clock: C) -> Self {
        Alarm { clock, timers: Vec::new() }
    }

    pub(crate) fn now(&self) -> Instant {
        self.clock.now().mono
    }

    /// Asks to be woken at `deadline` or before.
    pub(crate) fn set(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else { return };
        if self.timers.last().is_none_or(|(earliest, _)| deadline < *earliest) {
            self.timers.push((deadline, Box::pin(self.clock.sleep_until(deadline))));
        }
    }

    /// Ready once for each time that it was set to. Then it has to be set again.
    pub(crate) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        match self.timers.pop_if(|(_, timer)| timer.as_mut().poll(context).is_ready()) {
            Some(_) => Poll::Ready(()),
            None => Poll::Pending,
        }
    }

    /// What `work` gives, or `None` if it is not done at `deadline`.
    pub(crate) fn before<T>(
        &mut self,
        deadline: Instant,
        mut work: Pin<&mut impl Future<Output = T>>,
    ) -> impl Future<Output = Option<T>> {
        poll_fn(move |context| {
            if let Poll::Ready(done) = work.as_mut().poll(context) {
                return Poll::Ready(Some(done));
            }
            loop {
                self.set(Some(deadline));
                std::task::ready!(self.poll(context));
                if self.now() >= deadline {
                    return Poll::Ready(None);
                }
            }
        })
    }
}
