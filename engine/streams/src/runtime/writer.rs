//! Writes what tasks have produced, and commits it with their offsets.

use std::collections::VecDeque;
use std::rc::Rc;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use tribunal_engine::client::{
    BeginError, ClientError, Consumer, Headers, Kafka, Offsets, Outcome, Producer, ProducerRecord,
    RecordMetadata,
};
use tribunal_engine::driver::Platform;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::time::Timestamp;
use tribunal_engine::variant::StreamsBug;

use super::epochs::Epochs;
use super::{Application, Failure, Observer};
use crate::{Error, Output, RawRecord};

/// With so many bytes of output, a transaction is committed early. Without transactions, so many are sent before the writer waits.
const UNCONFIRMED_BYTES_MAX: usize = 8 << 20;
/// What a record takes besides its key and value.
const OVERHEAD_BYTES: usize = 64;

type Sent = LocalBoxFuture<'static, Outcome<RecordMetadata>>;

/// The changes of one store in one commit.
pub(super) type Changes = (TopicPartition, Vec<RawRecord>);

pub(super) struct Writer<P: Platform> {
    producer: Producer<P>,
    is_transactional: bool,
    /// The outputs of the next transaction. It is open only while it is committed, so a crash seldom holds up readers.
    held: Vec<Output>,
    /// Without transactions: the outputs whose outcome was not seen yet, each with its size.
    sent: VecDeque<(Sent, usize)>,
    bytes: usize,
    observer: Option<Rc<dyn Observer>>,
    bug: StreamsBug,
}

fn for_producer(
    topic: TopicName,
    partition: Option<PartitionIndex>,
    record: RawRecord,
) -> (ProducerRecord, Headers) {
    let RawRecord { key, value, timestamp, headers } = record;
    (ProducerRecord { topic, partition, key, value, timestamp: Some(Timestamp(timestamp)) }, headers)
}

/// A failure is fatal if the same records would fail again.
pub(super) fn failure(action: &str, error: ClientError) -> Failure {
    let is_fatal = match &error {
        ClientError::RecordTooLarge { .. } => true,
        ClientError::Broker(code) => {
            code.is_denial()
                || matches!(
                    code,
                    ErrorCode::MessageTooLarge
                        | ErrorCode::RecordListTooLarge
                        | ErrorCode::InvalidRecord
                        | ErrorCode::InvalidTimestamp
                        | ErrorCode::InvalidTransactionTimeout
                        | ErrorCode::OffsetMetadataTooLarge
                        | ErrorCode::FencedInstanceId
                        | ErrorCode::UnsupportedVersion
                )
        }
        _ => false,
    };
    let error = Error::Cluster { action: action.to_owned(), error };
    if is_fatal { Failure::Fatal(error) } else { Failure::Passing(error) }
}

pub(super) fn done<T>(action: &str, outcome: Outcome<T>) -> Result<T, Failure> {
    outcome.into_result().map_err(|error| failure(action, error))
}

fn cannot_begin(error: BeginError) -> Failure {
    match error {
        BeginError::Lost(error) | BeginError::Unanswered(error) | BeginError::Refused(error) => {
            failure("begin a transaction", error)
        }
        other => Failure::Fatal(Error::Config(other.to_string())),
    }
}

/// Sends the changes of each store, and keeps the outcomes by store.
fn send_changes(changes: Vec<Changes>, send: impl Fn(ProducerRecord, Headers) -> Sent) -> Vec<Vec<Sent>> {
    let of_store = |(changelog, records): Changes| {
        let records = records
            .into_iter()
            .map(|record| for_producer(changelog.topic.clone(), Some(changelog.partition), record));
        records.map(|(record, headers)| send(record, headers)).collect()
    };
    changes.into_iter().map(of_store).collect()
}

/// The offset after the last record of each store; `None` if it had none.
async fn ends(stores: Vec<Vec<Sent>>) -> Result<Vec<Option<i64>>, Failure> {
    let mut ends = Vec::new();
    for records in stores {
        let mut end = None;
        for sent in records {
            end = done("write to a changelog", sent.await)?.offset.map(|offset| offset.0 + 1);
        }
        ends.push(end);
    }
    Ok(ends)
}

impl<P: Platform> Writer<P> {
    pub(super) fn new(
        kafka: &Kafka<P>,
        application: &Application,
        transactional_id: &str,
    ) -> Result<Writer<P>, Error> {
        let config = &application.config;
        let mut settings = config.producer_settings();
        settings.extend(config.is_exactly_once().then_some(("transactional.id", transactional_id)));
        let producer = kafka.producer(&settings).map_err(|errors| Error::Config(errors.to_string()))?;
        Ok(Writer {
            producer,
            is_transactional: config.is_exactly_once(),
            held: Vec::new(),
            sent: VecDeque::new(),
            bytes: 0,
            observer: application.observer.clone(),
            bug: application.bug,
        })
    }

    /// Ends whatever an earlier producer with the same `transactional.id` has left open.
    pub(super) async fn prepare(&mut self) -> Result<(), Failure> {
        if self.is_transactional {
            self.producer.init_transactions().await.map_err(cannot_begin)
        } else {
            Ok(())
        }
    }

    pub(super) fn write(&mut self, output: Output) {
        let record = &output.record;
        let bytes = OVERHEAD_BYTES
            + [&record.key, &record.value].into_iter().flatten().map(|field| field.len()).sum::<usize>();
        self.bytes += bytes;
        if self.is_transactional {
            return self.held.push(output);
        }
        let (record, headers) = for_producer(output.topic, None, output.record);
        let sent = match output.partition_key {
            Some(key) => self.producer.send_partitioned_by(record, headers, &key).boxed_local(),
            None => self.producer.send_with_headers(record, headers).boxed_local(),
        };
        self.sent.push_back((sent, bytes));
    }

    /// Whether outputs wait for a commit, or for their outcome.
    pub(super) fn has_outputs(&self) -> bool {
        self.bytes > 0
    }

    /// Whether a transaction should be committed before its time.
    pub(super) fn is_full(&self) -> bool {
        self.is_transactional && self.bytes >= UNCONFIRMED_BYTES_MAX
    }

    /// Looks at the outcomes that have come, and waits for more while too much is under way.
    pub(super) async fn keep_up(&mut self) -> Result<(), Failure> {
        self.confirm(UNCONFIRMED_BYTES_MAX).await
    }

    async fn confirm(&mut self, bytes_left_max: usize) -> Result<(), Failure> {
        while let Some((sent, bytes)) = self.sent.front_mut() {
            let outcome = if self.bytes > bytes_left_max { Some(sent.await) } else { sent.now_or_never() };
            let Some(outcome) = outcome else { break };
            self.bytes -= *bytes;
            self.sent.pop_front();
            done("write an output record", outcome)?;
        }
        Ok(())
    }

    /// Commits the outputs, the changes and the offsets, where `before` are those of the last commit. Returns the new end of each
    /// changelog that was written.
    pub(super) async fn commit(
        &mut self,
        consumer: &Consumer<P>,
        changes: Vec<Changes>,
        [before, offsets]: [&Offsets; 2],
        epochs: &mut Epochs,
    ) -> Result<Vec<Option<i64>>, Failure> {
        if self.is_transactional {
            return self.commit_transaction(consumer, changes, offsets, epochs).await;
        }
        // Outputs come first. A changelog that says that a window has closed is otherwise the end of its result.
        if self.bug == StreamsBug::CommitBeforeFlush {
            done("commit offsets", consumer.commit_with_metadata(offsets, &epochs.metadata()).await)?;
        }
        self.producer.flush().await;
        self.confirm(0).await?;
        let changed =
            || changes.iter().filter(|(_, records)| !records.is_empty()).map(|(changelog, _)| changelog);
        if changed().next().is_some() {
            // Nothing fences a producer without transactions. This keeps most zombies from overwriting their successor's state.
            done("commit offsets", consumer.commit_with_metadata(before, &epochs.metadata()).await)?;
            self.observer.iter().for_each(|observer| observer.writes_changelogs(&mut changed()));
        }
        let sent = send_changes(changes, |record, headers| {
            self.producer.send_with_headers(record, headers).boxed_local()
        });
        self.producer.flush().await;
        let ends = ends(sent).await?;
        epochs.advance(|changelog| self.producer.leader_epoch(changelog));
        done("commit offsets", consumer.commit_with_metadata(offsets, &epochs.metadata()).await)?;
        Ok(ends)
    }

    async fn commit_transaction(
        &mut self,
        consumer: &Consumer<P>,
        changes: Vec<Changes>,
        offsets: &Offsets,
        epochs: &mut Epochs,
    ) -> Result<Vec<Option<i64>>, Failure> {
        let transaction = self.producer.begin().await.map_err(cannot_begin)?;
        self.bytes = 0;
        for output in self.held.drain(..) {
            let (record, headers) = for_producer(output.topic, None, output.record);
            match output.partition_key {
                Some(key) => drop(transaction.send_partitioned_by(record, headers, &key)),
                None => drop(transaction.send_with_headers(record, headers)),
            }
        }
        let sent = send_changes(changes, |record, headers| {
            transaction.send_with_headers(record, headers).boxed_local()
        });
        if let Some(member) = consumer.group_metadata() {
            // The offsets are sent beside the records, and once more if those went to a new leader. A refusal is the reason why the
            // commit fails.
            while transaction.commit_offsets_with_metadata(offsets, &epochs.metadata(), &member).await.is_ok()
            {
                transaction.flush().await;
                if !epochs.advance(|changelog| transaction.leader_epoch(changelog)) {
                    break;
                }
            }
        }
        done("commit a transaction", transaction.commit().await)?;
        ends(sent).await
    }
}
