//! Transactions of a producer with a `transactional.id`: all of their records count, or none.

use super::ownership::Standing;
use super::{Headers, Producer, ProducerRecord, RecordMetadata};
use crate::client::outcome::{ClientError, Outcome};
use crate::client::{GroupMetadata, OffsetMetadata, Offsets};
use crate::driver::Platform;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{PartitionIndex, ProducerId, TopicPartition};

/// Why no transaction can begin.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BeginError {
    /// The producer has no `transactional.id`.
    #[error("a transactional producer needs an id that it keeps across restarts: set transactional.id")]
    NoTransactionalId,
    /// Another producer has taken the `transactional.id`, or this one may not use it: it can do nothing any more.
    #[error("this producer may not write under its transactional.id any more: {0}")]
    Lost(ClientError),
    /// The coordinator has not answered within `max.block.ms`. Another attempt may succeed.
    #[error("the coordinator of the transactional.id does not answer: {0}")]
    Unanswered(ClientError),
    /// A login was refused, or a right is missing.
    #[error("{0}")]
    Refused(ClientError),
}

/// An open transaction. One that is dropped is aborted before the next one begins.
///
/// ```no_run
/// use tribunal_engine::client::{Kafka, Outcome, ProducerRecord, block_on};
///
/// fn main() -> Result<(), Box<dyn std::error::Error>> {
///     block_on(async {
///         let kafka = Kafka::connect("127.0.0.1:9092")?;
///         let mut producer = kafka.producer(&[("transactional.id", "transfers-0")])?;
///         let transfer = producer.begin().await?;
///         transfer.send(ProducerRecord::new("accounts", "-100").key("alice"));
///         transfer.send(ProducerRecord::new("accounts", "+100").key("bob"));
///         match transfer.commit().await {
///             Outcome::Ok(()) => println!("both are there"),
///             Outcome::Failed(why) => println!("neither is, and never will be: {why}"),
///             Outcome::Unknown(why) => println!("both are there, or neither is: {why}"),
///         }
///         Ok(())
///     })
/// }
/// ```
#[must_use = "a transaction that is dropped is aborted"]
pub struct Transaction<'a, P: Platform> {
    producer: &'a Producer<P>,
}

impl<P: Platform> Producer<P> {
    /// Takes the `transactional.id` over, if that is not done: what another producer with it has not committed is aborted, and it
    /// can write no more. [`Producer::begin`] does so, too; who reads records to work on does it before.
    ///
    /// # Errors
    /// Another producer has taken the id since, or the coordinator does not answer.
    pub async fn init_transactions(&mut self) -> Result<(), BeginError> {
        let ownership = self.shared.ownership.as_ref().ok_or(BeginError::NoTransactionalId)?;
        self.shared.make_ready(ownership).await
    }

    /// Begins a transaction. There is one at a time.
    ///
    /// # Errors
    /// Another producer has taken the `transactional.id`, or the coordinator does not answer.
    pub async fn begin(&mut self) -> Result<Transaction<'_, P>, BeginError> {
        self.init_transactions().await?;
        if let Some(ownership) = &self.shared.ownership {
            self.shared.open(ownership);
        }
        Ok(Transaction { producer: self })
    }

    /// Aborts a transaction that was dropped.
    pub(super) async fn end_what_is_open(&self) {
        let Some(ownership) = &self.shared.ownership else { return };
        if ownership.standing() == Standing::Open {
            self.shared.abandon(ownership).await;
        }
        if let Standing::Ending { commit } = ownership.standing() {
            // What is not answered now ends when `transaction.timeout.ms` has passed.
            let _ = self.shared.end(ownership, commit).await;
        }
    }
}

impl<P: Platform> Drop for Transaction<'_, P> {
    fn drop(&mut self) {
        // One that has ended is not open any more.
        self.producer.shared.fail_transaction(&ClientError::Broker(ErrorCode::TransactionAbortable));
    }
}

impl<P: Platform> Transaction<'_, P> {
    /// The producer id and epoch that it writes under: of two producers with one `transactional.id`, the one with the higher epoch
    /// has it.
    #[must_use]
    pub fn producer(&self) -> (ProducerId, i16) {
        let identity = self.producer.shared.state.borrow().accumulator.identity();
        identity.map_or((ProducerId::NONE, -1), |identity| (identity.id, identity.epoch))
    }

    /// Sends a record in the transaction. Its outcome says whether it is written; whether it counts is said by that of
    /// [`Transaction::commit`], which waits for all records.
    pub fn send(&self, record: ProducerRecord) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.producer.send(record)
    }

    /// Sends a record with headers.
    pub fn send_with_headers(
        &self,
        record: ProducerRecord,
        headers: Headers,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.producer.send_with_headers(record, headers)
    }

    /// Sends a record to the partition of `partition_key`: see [`Producer::send_partitioned_by`].
    pub fn send_partitioned_by(
        &self,
        record: ProducerRecord,
        headers: Headers,
        partition_key: &[u8],
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.producer.send_partitioned_by(record, headers, partition_key)
    }

    /// Sends a record and tells the partition as soon as it is chosen.
    pub fn send_placed<F: FnOnce(PartitionIndex) + 'static>(
        &self,
        record: ProducerRecord,
        headers: Headers,
        placed: F,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P, F> {
        self.producer.send_placed(record, headers, placed)
    }

    /// See [`Producer::flush`].
    pub async fn flush(&self) {
        self.producer.flush().await;
    }

    /// See [`Producer::leader_epoch`].
    #[must_use]
    pub fn leader_epoch(&self, partition: &TopicPartition) -> LeaderEpoch {
        self.producer.leader_epoch(partition)
    }

    /// Commits how far a consumer has come, with the transaction or not at all. The coordinator refuses that if the group does not
    /// count on this member any more.
    ///
    /// # Errors
    /// The offsets will not be committed, and so the transaction can only be aborted.
    pub async fn commit_offsets(&self, offsets: &Offsets, member: &GroupMetadata) -> Result<(), ClientError> {
        self.commit_offsets_with_metadata(offsets, &OffsetMetadata::new(), member).await
    }

    /// Like [`Transaction::commit_offsets`], with text for some of the partitions.
    ///
    /// # Errors
    /// The offsets will not be committed, and so the transaction can only be aborted.
    pub async fn commit_offsets_with_metadata(
        &self,
        offsets: &Offsets,
        metadata: &OffsetMetadata,
        member: &GroupMetadata,
    ) -> Result<(), ClientError> {
        let shared = &self.producer.shared;
        let Some(ownership) = &shared.ownership else {
            return Err(ClientError::Broker(ErrorCode::InvalidTxnState));
        };
        let added = shared.add_offsets(ownership, offsets, metadata, member).await;
        added.inspect_err(|error| shared.fail_transaction(error))
    }

    /// Waits until all records are written, and commits them: all or none.
    ///
    /// [`Outcome::Failed`]: one of them could not be written, or the offsets not be committed; the transaction is aborted.
    /// [`Outcome::Unknown`]: the coordinator has not answered within `max.block.ms`. The producer goes on asking, and the
    /// next [`Producer::begin`] waits for the answer.
    pub async fn commit(self) -> Outcome<()> {
        let shared = &self.producer.shared;
        let Some(ownership) = &shared.ownership else { return Outcome::Ok(()) };
        shared.flush().await;
        let failure = shared.state.borrow().open.as_ref().and_then(|open| open.failure.clone());
        let Some(error) = failure else { return shared.end(ownership, true).await };
        // Nobody has asked for a commit, so none can come.
        let _ = shared.end(ownership, false).await;
        Outcome::Failed(error)
    }

    /// Aborts the transaction: none of its records counts. If the coordinator does not answer in time, the next
    /// [`Producer::begin`] waits for it.
    pub async fn abort(self) {
        self.producer.end_what_is_open().await;
    }
}
