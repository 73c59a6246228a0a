//! The faults of one kind that are held, for connections that wait for one to begin or end.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tokio::sync::Notify;

use crate::Hold;

/// What a fault has affected.
type Count = Rc<Cell<u64>>;

pub(crate) struct Held<T> {
    faults: RefCell<Vec<(T, Count)>>,
    changed: Notify,
}

/// The faults that have counted one connection.
#[derive(Default)]
pub(crate) struct Hits(RefCell<Vec<Count>>);

impl<T: PartialEq + 'static> Held<T> {
    pub(crate) fn new() -> Rc<Held<T>> {
        Rc::new(Held { faults: RefCell::default(), changed: Notify::new() })
    }

    pub(crate) fn add(self: &Rc<Self>, fault: T) -> Hold {
        let (held, count) = (Rc::clone(self), Count::default());
        self.faults.borrow_mut().push((fault, Rc::clone(&count)));
        self.changed.notify_waiters();
        Hold::new(Rc::clone(&count), move || {
            held.faults.borrow_mut().retain(|(_, other)| !Rc::ptr_eq(other, &count));
            held.changed.notify_waiters();
        })
    }

    /// Whether such a fault is held. It then counts the connection, once.
    pub(crate) fn hits(&self, fault: &T, hits: &Hits) -> bool {
        let (faults, mut counted) = (self.faults.borrow(), hits.0.borrow_mut());
        counted.retain(|count| faults.iter().any(|(_, own)| Rc::ptr_eq(own, count)));
        for (_, count) in faults.iter().filter(|(own, _)| own == fault) {
            if !counted.iter().any(|known| Rc::ptr_eq(known, count)) {
                count.update(|count| count + 1);
                counted.push(Rc::clone(count));
            }
        }
        faults.iter().any(|(own, _)| own == fault)
    }

    /// Looks at the condition now, and whenever a fault begins or ends.
    pub(crate) async fn until(&self, condition: impl Fn() -> bool) {
        while !condition() {
            self.changed.notified().await;
        }
    }
}
