//! How the tasks of a client wake each other: a flag with one waiter, and work that somebody waits for only for a time.
//!
//! It keeps polls few: a [`Signal`] raised ten times before its waiter runs wakes it once.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use tokio::sync::oneshot;

use crate::driver::{Alarm, Clock, Platform, Spawner as _};
use crate::time::Duration;

/// A flag that wakes its one waiter.
#[derive(Default)]
pub(super) struct Signal {
    raised: Cell<bool>,
    /// Kept from one wait to the next: it is nearly always the same.
    waker: RefCell<Option<Waker>>,
    waits: Cell<bool>,
}

impl Signal {
    /// Sets the flag and wakes the waiter.
    pub(super) fn raise(&self) {
        self.raised.set(true);
        if self.waits.take()
            && let Some(waker) = &*self.waker.borrow()
        {
            waker.wake_by_ref();
        }
    }

    /// Takes the flag, or remembers whom to wake. Only the last one who asked is woken.
    pub(super) fn poll(&self, context: &Context<'_>) -> Poll<()> {
        if self.raised.replace(false) {
            return Poll::Ready(());
        }
        let mut waker = self.waker.borrow_mut();
        if !waker.as_ref().is_some_and(|known| known.will_wake(context.waker())) {
            *waker = Some(context.waker().clone());
        }
        self.waits.set(true);
        Poll::Pending
    }

    /// Ends when it is raised or the alarm rings.
    pub(super) async fn or(&self, alarm: &mut Alarm<impl Clock>) {
        poll_fn(|context| {
            let signalled = self.poll(context).is_ready();
            let elapsed = alarm.poll(context).is_ready();
            if signalled || elapsed { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

/// What `work` gives, or `None` if it takes longer than `limit`.
pub(super) async fn within<C: Clock, T>(
    clock: &C,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    clock.timeout(limit, work).await.ok()
}

/// Work that goes on when its caller stops waiting. The next call waits for the same work.
pub(super) struct Lasting<T>(RefCell<Option<oneshot::Receiver<T>>>);

impl<T: 'static> Lasting<T> {
    pub(super) fn new() -> Self {
        Lasting(RefCell::new(None))
    }

    /// What the work gives that is under way, or else `work`; `None` if it takes longer than `limit`.
    pub(super) async fn within(
        &self,
        platform: &impl Platform,
        limit: Duration,
        work: impl Future<Output = T> + 'static,
    ) -> Option<T> {
        if self.0.borrow().is_some() {
            let late = poll_fn(|context| match &mut *self.0.borrow_mut() {
                Some(outcome) => Pin::new(outcome).poll(context).map(Result::ok),
                None => Poll::Ready(None),
            });
            let outcome = within(platform.clock(), limit, late).await?;
            self.0.take();
            return outcome;
        }
        // Nearly all of it ends in time, and needs no task.
        let mut work = Box::pin(work);
        let outcome = within(platform.clock(), limit, &mut work).await;
        if outcome.is_none() {
            let (promise, late) = oneshot::channel();
            self.0.replace(Some(late));
            platform.spawner().spawn("client-late-call", async move {
                // Whoever has closed the client does not want to know.
                let _ = promise.send(work.await);
            });
        }
        outcome
    }
}
