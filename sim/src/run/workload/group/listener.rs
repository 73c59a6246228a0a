//! A member's callbacks: they write down what it owns, and commit what it has processed before it gives that up.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_engine::client::{Callback, Consumer, Offsets, RebalanceListener};
use tribunal_engine::id::TopicPartition;
use tribunal_runtime::SimPlatform;

use super::commit;
use super::recorder::MemberRecorder;

/// The callbacks of one boot of a member.
pub(super) struct Listener {
    recorder: MemberRecorder,
    /// Positions that the member wanted to commit and could not.
    uncommitted: Rc<RefCell<Offsets>>,
}

impl Listener {
    pub(super) fn new(recorder: MemberRecorder, uncommitted: Rc<RefCell<Offsets>>) -> Listener {
        Listener { recorder, uncommitted }
    }
}

impl RebalanceListener<SimPlatform> for Listener {
    fn assigned(&self, consumer: Consumer<SimPlatform>, partitions: Vec<TopicPartition>) -> Callback {
        let recorder = self.recorder.clone();
        Box::pin(async move { recorder.owns(consumer.group_metadata().as_ref(), &partitions) })
    }

    fn revoked(&self, consumer: Consumer<SimPlatform>, partitions: Vec<TopicPartition>) -> Callback {
        let (recorder, uncommitted) = (self.recorder.clone(), self.uncommitted.clone());
        recorder.note_events(consumer.take_events());
        Box::pin(async move {
            commit(&consumer, &recorder, &uncommitted).await;
            uncommitted.borrow_mut().retain(|partition, _| !partitions.contains(partition));
            recorder.gives_up(&partitions, false);
        })
    }

    fn lost(&self, consumer: Consumer<SimPlatform>, partitions: Vec<TopicPartition>) -> Callback {
        self.recorder.note_events(consumer.take_events());
        self.uncommitted.borrow_mut().retain(|partition, _| !partitions.contains(partition));
        let recorder = self.recorder.clone();
        Box::pin(async move { recorder.gives_up(&partitions, true) })
    }
}
