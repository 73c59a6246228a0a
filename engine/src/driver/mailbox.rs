//! A queue between tasks of one thread: many senders, one receiver. Allocates only to grow.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

/// The sending side; cheap to clone. A mailbox never fills up: what bounds it is what the senders may have in
/// flight (a few requests a connection, one call a lane, the operations of one step a directory).
#[derive(Debug)]
pub(super) struct Mailbox<T>(Rc<RefCell<State<T>>>);

#[derive(Debug)]
struct State<T> {
    queue: VecDeque<T>,
    /// Kept from one wait to the next: it is nearly always the same.
    receiver: Option<Waker>,
    waits: bool,
}

impl<T> Clone for Mailbox<T> {
    fn clone(&self) -> Self {
        Mailbox(self.0.clone())
    }
}

impl<T> Mailbox<T> {
    pub(super) fn new() -> Mailbox<T> {
        Mailbox(Rc::new(RefCell::new(State { queue: VecDeque::new(), receiver: None, waits: false })))
    }

    /// Adds an item and wakes the receiver.
    pub(super) fn send(&self, item: T) {
        let mut state = self.0.borrow_mut();
        if state.queue.is_empty() {
            // Begins at the front again, which is still in the processor's cache. By itself the queue goes round all its room.
            state.queue.clear();
        }
        state.queue.push_back(item);
        if std::mem::take(&mut state.waits)
            && let Some(receiver) = &state.receiver
        {
            receiver.wake_by_ref();
        }
    }

    /// The next item. One receiver at a time. An item leaves the queue only when it is returned, so that giving up
    /// the wait loses nothing.
    pub(super) fn receive(&self) -> impl Future<Output = T> {
        poll_fn(|context| {
            let mut state = self.0.borrow_mut();
            state.queue.pop_front().map_or_else(|| state.wait(context), Poll::Ready)
        })
    }

    /// Waits until there is an item, and leaves it there.
    pub(super) fn filled(&self) -> impl Future<Output = ()> {
        poll_fn(|context| self.poll_look(context, |_| ()))
    }

    /// What `look` says of the next item, which stays there; without one, the task is woken when one comes.
    pub(super) fn poll_look<R>(&self, context: &Context<'_>, look: impl FnOnce(&T) -> R) -> Poll<R> {
        let mut state = self.0.borrow_mut();
        match state.queue.front() {
            Some(item) => Poll::Ready(look(item)),
            None => state.wait(context),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.borrow().queue.is_empty()
    }

    /// The next item, if one is there.
    pub(super) fn take(&self) -> Option<T> {
        self.0.borrow_mut().queue.pop_front()
    }
}

impl<T> State<T> {
    fn wait<R>(&mut self, context: &Context<'_>) -> Poll<R> {
        if self.receiver.as_ref().is_none_or(|known| !known.will_wake(context.waker())) {
            self.receiver = Some(context.waker().clone());
        }
        self.waits = true;
        Poll::Pending
    }
}
