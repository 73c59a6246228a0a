//! Read, process, write: what comes of each record counts once, whoever fails when.

use super::{
    BeginError, ClientError, ConsumedRecord, Consumer, Offsets, Outcome, Producer, RebalanceListener,
    SubscribeError, Transaction,
};
use crate::driver::Platform;
use crate::id::TopicName;
use crate::time::Duration;

/// What became of a round.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Round {
    /// No record came.
    Idle,
    /// What came of so many records counts, and the group has come past them.
    Committed(usize),
    /// Nothing of the round counts: its records come again. Without an error the work wanted it so.
    Aborted(Option<ClientError>),
    /// All of it counts, or nothing: the coordinator has not answered within `max.block.ms`. The next round finds out, and goes on
    /// from there.
    Unknown(ClientError),
}

/// A member of a group that writes what comes of its records in transactions with their offsets (KIP-98, KIP-447).
///
/// After an abort it goes back to what the group has committed; Kafka's own consumer stays where it is, and whoever forgets to
/// take it back loses records.
///
/// ```no_run
/// use std::time::Duration;
///
/// use tribunal_engine::client::{Kafka, ProducerRecord, block_on};
///
/// fn main() -> Result<(), Box<dyn std::error::Error>> {
///     block_on(async {
///         let kafka = Kafka::connect("127.0.0.1:9092")?;
///         let mut billing = kafka.exactly_once(
///             &[("group.id", "billing"), ("auto.offset.reset", "earliest")],
///             &[("transactional.id", "billing-0")],
///         )?;
///         billing.subscribe(["orders"], ())?;
///         loop {
///             let round = billing.round(Duration::from_secs(1), async |transaction, orders| {
///                 for order in orders {
///                     drop(transaction.send(ProducerRecord::new("invoices", order.value.unwrap_or_default())));
///                 }
///                 true
///             });
///             println!("{:?}", round.await?);
///         }
///     })
/// }
/// ```
pub struct ExactlyOnce<P: Platform> {
    consumer: Consumer<P>,
    producer: Producer<P>,
    /// The consumer has read on from what does not count, or may not.
    is_astray: bool,
    /// The positions that were committed last.
    committed: Offsets,
}

impl<P: Platform> ExactlyOnce<P> {
    /// A consumer that commits nothing by itself and reads committed records only, and a producer with a `transactional.id`.
    #[must_use]
    pub fn new(consumer: Consumer<P>, producer: Producer<P>) -> Self {
        ExactlyOnce { consumer, producer, is_astray: false, committed: Offsets::new() }
    }

    /// Reads those partitions of `topics` that the group gives it.
    ///
    /// # Errors
    /// There is no `group.id`, or the group has refused the member.
    pub fn subscribe(
        &self,
        topics: impl IntoIterator<Item: Into<TopicName>>,
        listener: impl RebalanceListener<P> + 'static,
    ) -> Result<(), SubscribeError> {
        self.consumer.subscribe(topics, listener)
    }

    /// The consumer.
    pub fn consumer(&self) -> &Consumer<P> {
        &self.consumer
    }

    /// Waits for records, for at most `max_wait`, and does `work` with them in a transaction; it is committed with their offsets if
    /// `work` gives true.
    ///
    /// # Errors
    /// Another producer has the `transactional.id`, its coordinator does not answer, a login is refused, or a right is missing.
    pub async fn round<W>(&mut self, max_wait: Duration, work: W) -> Result<Round, BeginError>
    where
        W: AsyncFnOnce(&Transaction<'_, P>, Vec<ConsumedRecord>) -> bool,
    {
        let records = self.poll(max_wait).await?;
        match self.process(records, work).await? {
            Round::Aborted(Some(error)) if error.is_denial() => Err(BeginError::Refused(error)),
            round => Ok(round),
        }
    }

    /// The first half of a round: the next records, as soon as there is one; none after `max_wait`.
    ///
    /// # Errors
    /// Another producer has the `transactional.id`, its coordinator does not answer, or the consumer is refused.
    pub async fn poll(&mut self, max_wait: Duration) -> Result<Vec<ConsumedRecord>, BeginError> {
        // Whoever had the id before has ended what it began when this ends: its offsets are committed, or never will be.
        self.producer.init_transactions().await?;
        if self.is_astray {
            if let Outcome::Failed(error) | Outcome::Unknown(error) = self.consumer.rewind().await {
                return Err(BeginError::Unanswered(error));
            }
            self.is_astray = false;
        }
        let records = self.consumer.poll(max_wait).await;
        if records.is_empty() {
            if let Some(error) = self.consumer.refusal() {
                return Err(BeginError::Refused(error));
            }
            self.pass_markers().await?;
        }
        // Until they are processed.
        self.is_astray = !records.is_empty();
        Ok(records)
    }

    /// The second half of a round: does `work` with these records in a transaction, and commits it with their offsets if `work`
    /// gives true.
    ///
    /// # Errors
    /// Another producer has the `transactional.id`, or its coordinator does not answer.
    pub async fn process<W>(&mut self, records: Vec<ConsumedRecord>, work: W) -> Result<Round, BeginError>
    where
        W: AsyncFnOnce(&Transaction<'_, P>, Vec<ConsumedRecord>) -> bool,
    {
        if records.is_empty() {
            return Ok(Round::Idle);
        }
        let count = records.len();
        let transaction = self.producer.begin().await?;
        if !work(&transaction, records).await {
            transaction.abort().await;
            return Ok(Round::Aborted(None));
        }
        let positions = self.consumer.positions();
        Ok(match commit(transaction, &self.consumer, &positions).await {
            Outcome::Ok(()) => {
                (self.is_astray, self.committed) = (false, positions);
                Round::Committed(count)
            }
            Outcome::Failed(error) => Round::Aborted(Some(error)),
            Outcome::Unknown(error) => Round::Unknown(error),
        })
    }

    /// Commits positions that have moved without a record: over the end of a transaction, or over one that was aborted. Otherwise
    /// the group would seem to lag for ever.
    async fn pass_markers(&mut self) -> Result<(), BeginError> {
        let positions = self.consumer.positions();
        let has_moved = positions.iter().any(|(partition, position)| {
            self.committed.get(partition).is_some_and(|committed| committed.offset < position.offset)
        });
        if has_moved {
            let transaction = self.producer.begin().await?;
            if commit(transaction, &self.consumer, &positions).await == Outcome::Ok(()) {
                self.committed = positions;
            }
        }
        Ok(())
    }

    /// Ends the consumer in good order, and leaves the group.
    pub async fn close(self, limit: Duration) {
        self.consumer.close(limit).await;
        self.producer.close().await;
    }
}

/// Commits the transaction with these offsets of the consumer's group.
async fn commit<P: Platform>(
    transaction: Transaction<'_, P>,
    consumer: &Consumer<P>,
    positions: &Offsets,
) -> Outcome<()> {
    if let Some(member) = consumer.group_metadata() {
        // A refusal is the reason why the commit fails.
        let _ = transaction.commit_offsets(positions, &member).await;
    }
    transaction.commit().await
}
