//! What a broker receives, sends and writes.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use tribunal_engine::broker::Broker;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::group::{self, ConsumerRecord};
use tribunal_engine::id::{ConnectionId, CorrelationId, PartitionIndex, TopicId, TopicName, TopicPartition};
use tribunal_engine::log::directory_of;
use tribunal_engine::machine::{Effect, Lane, RequestContext};
use tribunal_engine::message::{FetchRequest, FetchResponse, OffsetOutcome, Request, Response};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{BatchWriter, EndMarker, RecordBatch, batch_heads, batches};
use tribunal_engine::storage::{DiskOp, FileName};
use tribunal_engine::transaction;

use super::{Open, Pen, named};
use crate::evidence::damage::log_in;
use crate::evidence::journal::{Action, Batch, ConsumerRequest};

/// What the response to a request will be about.
enum Asked {
    Records,
    ProducerId,
    /// The assignment of this member.
    Assignment(String),
    /// The record that a coordinator has appended for it.
    Write(TopicPartition, Offset),
}

#[derive(Default)]
pub(super) struct Messages {
    open: Open<Asked>,
    /// The request of this step, if a coordinator has yet to write for it, and the topic that it would write to.
    writing: Option<((ConnectionId, CorrelationId), &'static str)>,
    /// The two epochs in the last fetch of each partition that it follows.
    fetched_in: BTreeMap<(TopicId, PartitionIndex), [LeaderEpoch; 2]>,
}

impl Messages {
    pub(super) fn take(&mut self, pen: &Pen, context: &RequestContext, request: &Request, broker: &Broker) {
        let mut writes = |topic| self.writing = Some(((context.connection, context.correlation), topic));
        match request {
            Request::Fetch(fetch) if fetch.replica.0 >= 0 => return,
            Request::Fetch(_) => self.open.add(context, Asked::Records),
            Request::InitProducerId(init) if init.transactional_id.is_none() => {
                self.open.add(context, Asked::ProducerId);
            }
            Request::InitProducerId(_) | Request::AddOffsetsToTxn(_) | Request::EndTxn(_) => {
                writes(TopicName::TRANSACTION_STATE);
            }
            Request::SyncGroup(sync) => self.open.add(context, Asked::Assignment(sync.member_id.clone())),
            Request::OffsetCommit(_) | Request::TxnOffsetCommit(_) => writes(TopicName::CONSUMER_OFFSETS),
            _ => {}
        }
        of_consumer(pen, context, request, broker);
    }

    pub(super) fn end_step(&mut self) {
        self.writing = None;
    }

    pub(super) fn perform(&mut self, pen: &Pen, effect: &Effect, broker: &Broker) {
        match effect {
            Effect::Respond { context, response: Some(response) } => {
                self.respond(pen, context, response, broker);
            }
            Effect::Call { lane: Lane::Replication, request: Request::Fetch(fetch), .. } => {
                self.fetch(pen, fetch, broker);
            }
            Effect::Disk { op: DiskOp::Append { file, parts }, .. } if file.name.ends_with(".log") => {
                append(pen, file, parts);
            }
            Effect::Note(Event::Appended { partition, batch, as_leader: true }) => {
                if let Some((request, _)) =
                    self.writing.take_if(|(_, topic)| partition.topic.as_str() == *topic)
                {
                    self.open.0.insert(request, Asked::Write(partition.clone(), batch.base));
                }
            }
            Effect::Note(Event::Compacted { partition, from, to, .. }) => compact(pen, partition, *from..*to),
            Effect::Note(Event::HighWatermark { partition, high_watermark }) => {
                commit(pen, partition, *high_watermark, broker);
            }
            _ => {}
        }
    }

    fn respond(&mut self, pen: &Pen, context: &RequestContext, response: &Response, broker: &Broker) {
        self.writing.take_if(|(request, _)| *request == (context.connection, context.correlation));
        let has_any = |all: &[OffsetOutcome]| all.iter().any(|it| !it.error.is_error());
        match (self.open.take(context), response) {
            (Some(Asked::Records), Response::Fetch(fetched)) => serve(pen, fetched, broker),
            (Some(Asked::ProducerId), Response::InitProducerId(given)) if !given.error.is_error() => {
                pen.write(None, Action::GivesProducerId(given.producer_id));
            }
            (Some(Asked::Assignment(member)), Response::SyncGroup(given)) if !given.error.is_error() => {
                pen.write(None, Action::Assigns { member });
            }
            (Some(Asked::Write(log, offset)), response) => {
                let is_success = match response {
                    Response::InitProducerId(it) => !it.error.is_error(),
                    Response::AddOffsetsToTxn(it) => !it.error.is_error(),
                    Response::EndTxn(it) => !it.error.is_error(),
                    Response::OffsetCommit(it) => has_any(&it.partitions),
                    Response::TxnOffsetCommit(it) => has_any(&it.partitions),
                    _ => false,
                };
                if is_success {
                    pen.write(Some(log), Action::Confirms { api: response.key(), offset });
                }
            }
            _ => {}
        }
    }

    fn fetch(&mut self, pen: &Pen, fetch: &FetchRequest, broker: &Broker) {
        for topic in &fetch.topics {
            for part in &topic.partitions {
                let epochs = [part.current_leader_epoch, part.last_fetched_epoch];
                if self.fetched_in.insert((topic.id, part.partition), epochs) != Some(epochs) {
                    let log = named(broker.image(), topic.id, part.partition);
                    pen.write(log, Action::Fetches { last_epoch: part.last_fetched_epoch });
                }
            }
        }
    }
}

fn of_consumer(pen: &Pen, context: &RequestContext, request: &Request, broker: &Broker) {
    let Some(client) = context.client_id.as_ref().filter(|id| pen.site.consumers.contains(&***id)) else {
        return;
    };
    let note = |log, what| pen.write(log, Action::Asked { client: client.clone(), what });
    match request {
        Request::Fetch(fetch) => {
            for topic in &fetch.topics {
                for part in &topic.partitions {
                    let (epoch, offset) = (part.current_leader_epoch, part.fetch_offset);
                    let what = ConsumerRequest::Fetch { connection: context.connection, epoch, offset };
                    note(named(broker.image(), topic.id, part.partition), what);
                }
            }
        }
        Request::OffsetForLeaderEpoch(query) => {
            for part in &query.partitions {
                let what = ConsumerRequest::OffsetForLeaderEpoch { epoch: part.current_leader_epoch };
                note(Some(part.partition.clone()), what);
            }
        }
        Request::ListOffsets(query) => {
            query
                .partitions
                .iter()
                .for_each(|part| note(Some(part.partition.clone()), ConsumerRequest::ListOffsets));
        }
        _ => {}
    }
}

fn serve(pen: &Pen, fetched: &FetchResponse, broker: &Broker) {
    for topic in &fetched.topics {
        for part in &topic.partitions {
            if let Some((_, head)) = batch_heads(&part.records).map_while(Result::ok).last() {
                pen.write(named(broker.image(), topic.id, part.partition), Action::Serves { end: head.next });
            }
        }
    }
}

/// Looks at the disks when a leader commits records of a log that is flushed with every write.
fn commit(pen: &Pen, log: &TopicPartition, end: Offset, broker: &Broker) {
    let plan = &pen.site.plan;
    if plan.config_of(&log.topic).log.flush_messages == 1
        && let Some(replica) = broker.replicas().get(log).filter(|replica| replica.leader().is_ok())
    {
        let durable =
            pen.site.disks.borrow_mut().durable(plan.cluster.broker_ids(), replica.log().directory());
        pen.write(Some(log.clone()), Action::Commits { end, durable });
    }
}

/// The new segment has not replaced the old ones yet, so they show what earlier compactions did.
fn compact(pen: &Pen, log: &TopicPartition, offsets: Range<Offset>) {
    let left = pen.site.disks.borrow().batches(pen.node, &directory_of(log), offsets.clone());
    let kept = left.iter().filter(|batch| batch.is_transactional() && batch.record_count() > 0);
    let batches = kept.map(RecordBatch::base_offset).collect();
    pen.write(Some(log.clone()), Action::Keeps { end: offsets.end, batches });
}

/// A leader writes a batch before any follower can, and before compaction changes it.
fn append(pen: &Pen, file: &FileName, parts: &[Bytes]) {
    let Some(log) = log_in(&file.directory) else { return };
    let [has_transactions, has_groups] =
        [TopicName::TRANSACTION_STATE, TopicName::CONSUMER_OFFSETS].map(|topic| log.topic.as_str() == topic);
    pen.site.recorder.write(|journal| {
        let known = journal.batches.entry(log).or_default();
        for batch in batches(parts.concat().into()).map_while(Result::ok) {
            known.entry((batch.leader_epoch(), batch.base_offset())).or_insert_with(|| Batch {
                last: batch.last_offset(),
                writer: BatchWriter::from(&batch),
                last_sequence: batch.last_sequence(),
                marker: EndMarker::of(&batch),
                transaction: has_transactions.then(|| transaction_in(&batch)).flatten().map(Box::new),
                members: if has_groups && !batch.is_transactional() {
                    members_in(&batch)
                } else {
                    Vec::new()
                },
            });
        }
    });
}

fn transaction_in(batch: &RecordBatch) -> Option<transaction::Transaction> {
    let record = batch.records().ok()?.next()?.ok()?;
    transaction::Record::decode(record.key?, record.value).ok()??.value
}

fn members_in(batch: &RecordBatch) -> Vec<String> {
    let records = batch.records().into_iter().flatten().map_while(Result::ok);
    let stored =
        records.filter_map(|record| group::Record::decode(&record.key?, record.value.as_ref()).ok()?);
    let members = stored.flat_map(|record| match record {
        group::Record::Group { value: Some(group), .. } => {
            group.members.into_iter().map(|it| it.member_id).collect()
        }
        group::Record::Consumer { record: ConsumerRecord::Member(id, Some(_)), .. } => vec![id],
        _ => Vec::new(),
    });
    members.collect()
}
