//! A record on its way from the history to a client.

use futures_util::FutureExt as _;
use futures_util::future::Either;
use tribunal_engine::client::{Headers, Outcome, Producer, ProducerRecord, RecordMetadata, Transaction};
use tribunal_runtime::SimPlatform;

use super::Load;
use crate::evidence::history::RecordId;

/// A record that the history has, and its client does not have yet.
pub(super) struct Outgoing {
    pub(super) id: RecordId,
    pub(super) record: ProducerRecord,
    pub(super) headers: Headers,
    pub(super) load: Load,
}

impl Outgoing {
    /// Sends it without a transaction.
    pub(super) fn send(
        self,
        producer: &Producer<SimPlatform>,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<> {
        let Outgoing { id, record, headers, load } = self;
        match headers.is_empty() {
            true => Either::Left(producer.send_placed(record, move |partition| load.placed(id, partition))),
            false => Either::Right(placed_by_response(producer.send_with_headers(record, headers), load, id)),
        }
    }

    /// Sends it in a transaction.
    pub(super) fn send_in(
        self,
        transaction: &Transaction<'_, SimPlatform>,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<> {
        let Outgoing { id, record, headers, load } = self;
        match headers.is_empty() {
            true => {
                Either::Left(transaction.send_placed(record, move |partition| load.placed(id, partition)))
            }
            false => {
                Either::Right(placed_by_response(transaction.send_with_headers(record, headers), load, id))
            }
        }
    }
}

/// A client does not report which partition it chose for a record with headers, so only an acknowledgment shows that.
fn placed_by_response<F: Future<Output = Outcome<RecordMetadata>>>(
    sent: F,
    load: Load,
    id: RecordId,
) -> impl Future<Output = Outcome<RecordMetadata>> + use<F> {
    sent.inspect(move |outcome| {
        if let Outcome::Ok(written) = outcome {
            load.placed(id, written.partition.partition);
        }
    })
}
