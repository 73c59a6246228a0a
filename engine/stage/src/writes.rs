//! Tells listeners what clients have tried to write.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::ProduceRequest;
use tribunal_engine::record::batches;

use crate::Stage;
use crate::witness::Witness;

pub(crate) type WriteListener = Rc<dyn Fn(&Write<'_>)>;

/// One partition of a produce request, and what came of it.
#[derive(Debug)]
pub struct Write<'a> {
    /// The index of the ports on which it came.
    pub client: usize,
    /// By the name of its topic.
    pub partition: TopicPartition,
    /// -1, 0 or 1.
    pub acks: i16,
    /// Whether it is part of a transaction.
    pub is_transactional: bool,
    /// `None` if the client got no response. With acks=0, `ErrorCode::None` says that the request was passed on.
    pub error: Option<ErrorCode>,
    /// When the request arrived.
    pub began: Duration,
    /// Those that can be decoded.
    pub records: &'a [WrittenRecord],
}

/// A record of a [`Write`].
#[derive(Clone, Debug)]
pub struct WrittenRecord {
    /// `None` is null.
    pub key: Option<Bytes>,
    /// `None` is null.
    pub value: Option<Bytes>,
    /// The values of its headers.
    pub headers: Vec<Bytes>,
}

impl Stage {
    /// Calls the listener for each partition of each produce request of a client, when its outcome is known. It may use the stage.
    pub fn on_write(&self, listener: impl Fn(&Write<'_>) + 'static) {
        self.0.write_listeners.borrow_mut().push(Rc::new(listener));
    }
}

impl Witness<'_> {
    /// Keeps a request until [`Witness::wrote`], if anybody listens.
    pub(crate) fn writes(&self, request: &ProduceRequest, began: Duration) {
        if !self.shared.write_listeners.borrow().is_empty() {
            self.writing.set(Some((request.clone(), began)));
        }
    }

    /// Tells of the request that was kept, if there is one.
    pub(crate) fn wrote(&self, error: impl Fn(&TopicPartition) -> Option<ErrorCode>) {
        let Some((request, began)) = self.writing.take() else { return };
        let listeners = self.shared.write_listeners.borrow().clone();
        for one in request.partitions {
            let records =
                batches(one.records.unwrap_or_default()).flatten().flat_map(|batch| batch.records());
            let records = records.flatten().flatten().map(|record| WrittenRecord {
                key: record.key,
                value: record.value,
                headers: record.headers.into_iter().filter_map(|(_, value)| value).collect(),
            });
            let write = Write {
                client: self.client,
                partition: self.named(&one.partition),
                acks: request.acks,
                is_transactional: request.transactional_id.is_some(),
                error: error(&one.partition),
                began,
                records: &records.collect::<Vec<_>>(),
            };
            listeners.iter().for_each(|listener| listener(&write));
        }
    }
}
