//! How the outcome of a record reaches its sender: through a future, or in a queue of reports.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use tokio::sync::oneshot;

use super::{Headers, Producer, ProducerRecord, RecordMetadata};
use crate::client::outcome::Outcome;
use crate::driver::Platform;
use crate::id::{PartitionIndex, TopicPartition};
use crate::offset::Offset;
use crate::time::Now;

/// The outcome of a record, with the tag that it was sent with. An acknowledgment has its partition and its offset.
pub type Report = (usize, Outcome<(PartitionIndex, Option<Offset>)>);

/// The reports that nobody has taken yet.
#[derive(Default)]
pub(super) struct Reports {
    queue: RefCell<Vec<Report>>,
    waiting: RefCell<Option<Waker>>,
}

/// Where the outcome of one record goes.
pub(super) enum Promise {
    Future(oneshot::Sender<Outcome<RecordMetadata>>),
    Report(Rc<Reports>, usize),
}

impl Promise {
    /// One whose outcome nobody wants.
    #[cfg(test)]
    pub(super) fn ignored() -> Promise {
        Promise::Future(oneshot::channel().0)
    }

    pub(super) fn keep(self, outcome: Outcome<RecordMetadata>) {
        match self {
            // Whoever dropped the future does not want to know.
            Promise::Future(future) => _ = future.send(outcome),
            Promise::Report(reports, tag) => {
                reports.push((tag, outcome.map(|written| (written.partition.partition, written.offset))));
            }
        }
    }

    /// The same for a record that was acknowledged. A report needs no copy of the topic's name.
    pub(super) fn succeed(self, partition: &TopicPartition, offset: Option<Offset>) {
        match self {
            Promise::Future(_) => {
                self.keep(Outcome::Ok(RecordMetadata { partition: partition.clone(), offset }));
            }
            Promise::Report(reports, tag) => reports.push((tag, Outcome::Ok((partition.partition, offset)))),
        }
    }
}

impl Reports {
    fn push(&self, report: Report) {
        self.queue.borrow_mut().push(report);
        self.waiting.take().into_iter().for_each(Waker::wake);
    }
}

#[doc(hidden)]
impl<P: Platform> Producer<P> {
    /// Sends a record without allocating a future or reading the clock. [`Producer::poll_reports`] has its outcome. Returns its partition, unless
    /// it has failed or is blocked.
    pub fn send_tagged(
        &self,
        record: ProducerRecord,
        headers: Headers,
        tag: usize,
        now: Now,
    ) -> Option<PartitionIndex> {
        self.shared.accept(
            (record, headers),
            None,
            None,
            Promise::Report(self.shared.reports.clone(), tag),
            now,
        )
    }

    /// Waits for outcomes of [`Producer::send_tagged`], and adds them to `reports` in the order in which they came.
    pub fn poll_reports(&self, context: &Context<'_>, reports: &mut Vec<Report>) -> Poll<()> {
        let own = &self.shared.reports;
        if own.queue.borrow().is_empty() {
            own.waiting.replace(Some(context.waker().clone()));
            return Poll::Pending;
        }
        reports.append(&mut own.queue.borrow_mut());
        Poll::Ready(())
    }

    /// Whether a record waits for metadata or for room in the buffer. Kafka's `send` would not have returned yet.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        !self.shared.state.borrow().blocked.is_empty()
    }
}
