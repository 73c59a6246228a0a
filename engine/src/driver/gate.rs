//! Keeps further requests in their sockets while the machine [is full](crate::machine::Machine::is_full).

use std::cell::Cell;

use tokio::sync::Notify;

#[derive(Default)]
pub(super) struct Gate {
    is_shut: Cell<bool>,
    opened: Notify,
}

impl Gate {
    pub(super) fn is_shut(&self) -> bool {
        self.is_shut.get()
    }

    pub(super) fn set_shut(&self, is_shut: bool) {
        if self.is_shut.replace(is_shut) && !is_shut {
            self.opened.notify_waiters();
        }
    }

    /// Waits if it is shut. All who wait pass when it opens, even if the first of them shuts it again: so nobody waits for ever
    /// behind busier clients.
    pub(super) async fn pass(&self) {
        if self.is_shut() {
            // On the heap, so that the task of every connection need not have room for it.
            Box::pin(self.opened.notified()).await;
        }
    }
}
