//! A value that the tasks of one thread watch for changes.
//!
//! It replaces `tokio::sync::watch`, which wakes its receivers in a random order. Here they wake in the order in which they began to
//! wait. There is no closed state: when the last sender is dropped, the value stays as it is.

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;

use tokio::sync::Notify;

#[derive(Debug, Default)]
struct Shared<T> {
    value: RefCell<T>,
    version: Cell<u64>,
    changed: Notify,
    receivers: Cell<usize>,
}

/// Changes the value. Its clones share the value.
#[derive(Debug, Default)]
pub struct Sender<T> {
    shared: Rc<Shared<T>>,
}

/// Reads the value, and knows whether it has seen the latest change.
#[derive(Debug)]
pub struct Receiver<T> {
    shared: Rc<Shared<T>>,
    seen: Option<u64>,
}

impl<T> Sender<T> {
    /// A value without receivers.
    #[must_use]
    pub fn new(value: T) -> Sender<T> {
        let (value, changed) = (RefCell::new(value), Notify::new());
        Sender { shared: Rc::new(Shared { value, version: Cell::new(0), changed, receivers: Cell::new(0) }) }
    }

    /// A receiver that has seen the current value.
    #[must_use]
    pub fn subscribe(&self) -> Receiver<T> {
        Receiver::of(&self.shared, Some(self.shared.version.get()))
    }

    /// The current value. Do not hold it across an `await`.
    #[must_use]
    pub fn borrow(&self) -> Ref<'_, T> {
        self.shared.value.borrow()
    }

    /// Replaces the value, wakes the receivers, and returns the old value.
    pub fn send_replace(&self, mut value: T) -> T {
        self.send_if_modified(|old| {
            std::mem::swap(old, &mut value);
            true
        });
        value
    }

    /// Changes the value in place, and wakes the receivers if `modify` returns true.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = modify(&mut self.shared.value.borrow_mut());
        if is_modified {
            self.shared.version.update(|version| version + 1);
            self.shared.changed.notify_waiters();
        }
        is_modified
    }

    /// The number of receivers that exist.
    #[must_use]
    pub fn receiver_count(&self) -> usize {
        self.shared.receivers.get()
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Sender<T> {
        Sender { shared: Rc::clone(&self.shared) }
    }
}

impl<T> Receiver<T> {
    fn of(shared: &Rc<Shared<T>>, seen: Option<u64>) -> Receiver<T> {
        shared.receivers.update(|count| count + 1);
        Receiver { shared: Rc::clone(shared), seen }
    }

    /// The current value, which this does not mark as seen. Do not hold it across an `await`.
    #[must_use]
    pub fn borrow(&self) -> Ref<'_, T> {
        self.shared.value.borrow()
    }

    /// Whether there is a change that it has not seen.
    #[must_use]
    pub fn has_changed(&self) -> bool {
        self.seen != Some(self.shared.version.get())
    }

    /// Marks the current value as not seen.
    pub fn mark_changed(&mut self) {
        self.seen = None;
    }

    /// Marks the current value as seen.
    pub fn mark_unchanged(&mut self) {
        self.seen = Some(self.shared.version.get());
    }

    /// Waits for a change that it has not seen, and marks it as seen.
    pub async fn changed(&mut self) {
        if !self.has_changed() {
            self.shared.changed.notified().await;
        }
        self.mark_unchanged();
    }

    /// Waits until the value meets `condition`, which the current value may do, and marks it as seen.
    pub async fn wait_for(&mut self, mut condition: impl FnMut(&T) -> bool) {
        self.mark_unchanged();
        while !condition(&self.borrow()) {
            self.changed().await;
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Receiver<T> {
        Receiver::of(&self.shared, self.seen)
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.shared.receivers.update(|count| count - 1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream::FuturesUnordered;
    use futures_util::{FutureExt as _, StreamExt as _};

    use super::*;

    #[test]
    fn receivers_wake_in_the_order_in_which_they_began_to_wait() {
        let sender = Sender::new(0);
        let wait = |number: usize| {
            let mut receiver = sender.subscribe();
            async move { receiver.wait_for(|value| *value == 2).map(|()| number).await }
        };
        let mut waiting: FuturesUnordered<_> = (0..100).map(wait).collect();
        assert_eq!(waiting.next().now_or_never(), None);
        sender.send_replace(1);
        assert_eq!(waiting.next().now_or_never(), None);
        assert_eq!((sender.send_replace(2), sender.receiver_count()), (1, 100));
        assert_eq!(waiting.collect::<Vec<_>>().now_or_never(), Some((0..100).collect()));
        assert_eq!(sender.receiver_count(), 0);
    }

    #[test]
    fn a_change_is_seen_once() {
        let sender = Sender::new(1);
        let mut receiver = sender.subscribe();
        assert!(!sender.send_if_modified(|_| false));
        assert_eq!(receiver.changed().now_or_never(), None);
        sender.send_replace(2);
        assert_eq!((*receiver.borrow(), receiver.has_changed()), (2, true));
        assert_eq!(receiver.changed().now_or_never(), Some(()));
        assert!(!receiver.has_changed());
        receiver.mark_changed();
        assert!(receiver.clone().has_changed());
    }
}
