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
    earliest: Option<(Instant, Timer)>,
    /// The next is the last. They are most often wanted again after the earliest, as a timeout is after a linger.
    later: Vec<(Instant, Timer)>,
}

impl<C: Clock> Alarm<C> {
    /// An alarm that is not set.
    pub(crate) fn new(clock: C) -> Self {
        Alarm { clock, earliest: None, later: Vec::new() }
    }

    pub(crate) fn clock(&self) -> &C {
        &self.clock
    }

    pub(crate) fn now(&self) -> Instant {
        self.clock.now().mono
    }

    /// Asks to be woken at `deadline` or before.
    pub(crate) fn set(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else { return };
        if self.earliest.as_ref().is_none_or(|(earliest, _)| deadline < *earliest) {
            self.later.extend(self.earliest.replace((deadline, Box::pin(self.clock.sleep_until(deadline)))));
        }
    }

    /// Ready once for each time that it was set to. Then it has to be set again.
    pub(crate) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some((_, timer)) = &mut self.earliest else { return Poll::Pending };
        timer.as_mut().poll(context).map(|()| self.earliest = self.later.pop())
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

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{pending, ready};
    use std::pin::pin;
    use std::rc::Rc;
    use std::task::Waker;

    use super::*;
    use crate::time::{Now, Timestamp};

    /// A clock that the test moves, and that counts its timers.
    #[derive(Clone, Default)]
    struct Moved {
        nanos: Rc<Cell<u64>>,
        timers: Rc<Cell<usize>>,
    }

    impl Clock for Moved {
        fn now(&self) -> Now {
            Now { mono: Instant::from_nanos(self.nanos.get()), wall: Timestamp(0) }
        }

        fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> + 'static {
            self.timers.update(|timers| timers + 1);
            let clock = self.clone();
            poll_fn(move |_| if clock.now().mono < deadline { Poll::Pending } else { Poll::Ready(()) })
        }

        async fn work(&self, _work: crate::driver::Work) {}
    }

    impl Moved {
        /// Moves on until `work` is done; gives the time and what it gave.
        fn finish<T>(&self, work: impl Future<Output = T>) -> (u64, T) {
            let mut work = pin!(work);
            loop {
                if let Poll::Ready(done) = work.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                    return (self.nanos.get(), done);
                }
                assert!(self.nanos.replace(self.nanos.get() + 1) < 100, "it is never done");
            }
        }
    }

    #[test]
    fn only_a_time_before_all_others_costs_a_timer_and_each_timer_rings_once() {
        let clock = Moved::default();
        let mut alarm = Alarm::new(clock.clone());
        for deadline in [Some(30), Some(40), None, Some(10), Some(10), Some(20)] {
            alarm.set(deadline.map(Instant::from_nanos));
        }
        assert_eq!(clock.timers.get(), 2);
        for due in [10, 30] {
            assert_eq!(clock.finish(poll_fn(|context| alarm.poll(context))).0, due);
        }
    }

    #[test]
    fn work_is_given_up_at_its_own_deadline_whatever_was_set_before() {
        for other in [10, 20, 30] {
            let clock = Moved::default();
            let (mut alarm, deadline) = (Alarm::new(clock.clone()), Instant::from_nanos(20));
            alarm.set(Some(Instant::from_nanos(other)));
            assert_eq!(clock.finish(alarm.before(deadline, pin!(pending::<()>()))), (20, None));
            assert_eq!(clock.finish(alarm.before(deadline, pin!(ready(7)))), (20, Some(7)));
        }
    }
}
