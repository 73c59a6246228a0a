//! Requests that wait for their [preparation](crate::machine::Machine::preparation), which runs on another thread.
//!
//! Those of one connection reach the machine in their order: one that overlaps with an earlier one waits behind it, also if it needs no
//! preparation itself. Other connections wait only if they need a thread, too, and none is free.

use std::cell::Cell;
use std::collections::VecDeque;
use std::rc::Rc;

use super::mailbox::Mailbox;
use super::node::Mail;
use super::platform::Spawner;
use crate::id::ConnectionId;
use crate::machine::{Input, Preparation, Prepared};
use crate::sorted::SortedMap;
use crate::time::Duration;

/// A shorter preparation is left to the step while nobody else waits. Handing a millisecond of work to another thread costs a lone
/// producer up to a third of its throughput.
const LONG: Duration = Duration::from_millis(5);

struct Waiting<M> {
    request: Input,
    /// It came before the machine was asked to stop.
    holds_stop: bool,
    /// Shared with the task that waits for the other thread, until that has filled it.
    prepared: Rc<Cell<Option<Prepared<M>>>>,
}

impl<M> Waiting<M> {
    fn is_ready(&self) -> bool {
        Rc::strong_count(&self.prepared) == 1
    }
}

pub(super) struct Preparing<M> {
    /// Oldest first; none is empty.
    waiting: SortedMap<ConnectionId, VecDeque<Waiting<M>>>,
    /// Gets [`Mail::Prepared`] when the oldest request of a connection may be ready.
    inbox: Mailbox<Mail>,
    /// The machine is to stop. No preparation begins any more.
    is_stopping: bool,
    /// The input that tells it so. It waits for the requests that came before it: a producer with acks=0 may have sent one and gone.
    stop: Option<Input>,
}

impl<M: 'static> Preparing<M> {
    pub(super) fn new(inbox: Mailbox<Mail>) -> Preparing<M> {
        Preparing { waiting: SortedMap::new(), inbox, is_stopping: false, stop: None }
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Keeps a stop while earlier requests wait here, and mails it again after them. Gives it back if none does.
    pub(super) fn hold_stop(&mut self, stop: Input) -> Option<Input> {
        self.is_stopping = true;
        self.stop = Some(stop);
        self.due_stop()
    }

    /// Later requests do not hold it up: those of a busy producer never end.
    fn due_stop(&mut self) -> Option<Input> {
        self.stop
            .take_if(|_| !self.waiting.values().filter_map(VecDeque::front).any(|oldest| oldest.holds_stop))
    }

    fn mail_due_stop(&mut self) {
        if let Some(input) = self.due_stop() {
            self.inbox.send(Mail::Input { input, received: None });
        }
    }

    /// Whether a request is to be kept here: its preparation is worth another thread, or it has to wait behind others.
    pub(super) fn keeps(&self, connection: ConnectionId, preparation: Option<&Preparation<M>>) -> bool {
        match preparation {
            Some(preparation) => {
                preparation.takes >= LONG || !self.waiting.is_empty() || !self.inbox.is_empty()
            }
            None => self.waiting.contains_key(&connection),
        }
    }

    /// Keeps a request, and begins its preparation.
    pub(super) fn add(
        &mut self,
        spawner: &impl Spawner,
        connection: ConnectionId,
        request: Input,
        preparation: Option<Preparation<M>>,
    ) {
        let prepared = Rc::new(Cell::new(None));
        if let Some(preparation) = preparation {
            let (threads, inbox, prepared) = (spawner.clone(), self.inbox.clone(), prepared.clone());
            spawner.spawn("preparation", async move {
                prepared.set(Some(threads.compute(preparation.work).await));
                drop(prepared);
                inbox.send(Mail::Prepared { connection });
            });
        }
        let waiting = Waiting { request, holds_stop: !self.is_stopping, prepared };
        self.waiting.get_or_default(&connection).push_back(waiting);
    }

    /// The oldest request of a connection, if it is ready, with what was prepared for it.
    pub(super) fn take(&mut self, connection: ConnectionId) -> Option<(Input, Option<Prepared<M>>)> {
        let waiting = self.waiting.get_mut(&connection)?;
        let Waiting { request, prepared, .. } = waiting.pop_front_if(|oldest| oldest.is_ready())?;
        match waiting.front() {
            None => drop(self.waiting.remove(&connection)),
            Some(next) if next.is_ready() => self.inbox.send(Mail::Prepared { connection }),
            Some(_) => {}
        }
        self.mail_due_stop();
        Some((request, prepared.take()))
    }

    /// Drops the requests of a connection that is over. None of them was answered, so its client cannot count on any.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.waiting.remove(&connection);
        self.mail_due_stop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::test_platform::TestPlatform;

    #[test]
    fn a_stop_waits_for_the_requests_before_it_and_not_for_those_behind() {
        let (inbox, platform, connection) = (Mailbox::new(), TestPlatform::default(), ConnectionId(1));
        let mut preparing = Preparing::<()>::new(inbox.clone());
        let stops = || {
            let mails = std::iter::from_fn(|| inbox.take());
            mails.filter(|mail| matches!(mail, Mail::Input { input: Input::Shutdown { .. }, .. })).count()
        };
        let stop = Input::Shutdown { patience: Duration::ZERO };
        (0..2).for_each(|_| preparing.add(&platform, connection, Input::Tick, None));
        assert_eq!(preparing.hold_stop(stop.clone()), None);
        for due in [0, 1, 0] {
            preparing.add(&platform, connection, Input::Tick, None);
            assert!(preparing.take(connection).is_some());
            assert_eq!(stops(), due);
        }
        assert_eq!(preparing.hold_stop(stop.clone()), Some(stop), "it is not kept a second time");
    }
}
