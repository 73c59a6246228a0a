//! The errors that a broker returns to producers and consumers.

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::machine::RequestContext;
use tribunal_engine::message::{OffsetOutcome, Request, Response};
use tribunal_engine::metadata::MetadataImage;
use tribunal_engine::time::Instant;

use super::{Open, Pen, named};
use crate::evidence::journal::Refusal;

/// When each request arrived, and whether it is a transactional write.
#[derive(Default)]
pub(super) struct Refusals(Open<(Instant, bool)>);

impl Refusals {
    pub(super) fn take(&mut self, pen: &Pen, context: &RequestContext, request: &Request) {
        let is_transactional = match request {
            Request::Fetch(fetch) if fetch.replica.0 >= 0 => return,
            Request::Produce(produce) => produce.transactional_id.is_some(),
            _ => false,
        };
        self.0.add(context, (pen.site.handle.now(), is_transactional));
    }

    pub(super) fn respond(
        &mut self,
        pen: &Pen,
        context: &RequestContext,
        response: Option<&Response>,
        image: &MetadataImage,
    ) {
        let Some(((asked, is_transactional), response)) = self.0.take(context).zip(response) else { return };
        let note = |partition: Option<TopicPartition>, error: ErrorCode| {
            let (at, node, api) = (pen.site.handle.now(), pen.node, response.key());
            let refusal = Refusal { asked, at, node, api, partition, is_transactional, error };
            pen.site.recorder.write(|journal| journal.refusals.push(refusal));
        };
        let first = |all: &[OffsetOutcome]| all.iter().map(|it| it.error).find(|error| error.is_error());
        let error = match response {
            Response::Produce(produce) => {
                for part in produce.partitions.iter().filter(|part| part.error.is_error()) {
                    let TopicPartition { topic, partition } = &part.partition;
                    let by_id = topic.stands_for().and_then(|id| named(image, id, *partition));
                    note(by_id.or_else(|| Some(part.partition.clone())), part.error);
                }
                None
            }
            Response::Fetch(fetch) => {
                for topic in &fetch.topics {
                    for part in topic.partitions.iter().filter(|part| part.error.is_error()) {
                        note(named(image, topic.id, part.partition), part.error);
                    }
                }
                Some(fetch.error)
            }
            Response::OffsetCommit(it) => first(&it.partitions),
            Response::TxnOffsetCommit(it) => first(&it.partitions),
            Response::InitProducerId(it) => Some(it.error),
            Response::AddOffsetsToTxn(it) => Some(it.error),
            Response::EndTxn(it) => Some(it.error),
            Response::JoinGroup(it) => Some(it.error),
            Response::SyncGroup(it) => Some(it.error),
            Response::Heartbeat(it) => Some(it.error),
            Response::ConsumerGroupHeartbeat(it) => Some(it.error),
            _ => None,
        };
        error.filter(|error| error.is_error()).into_iter().for_each(|error| note(None, error));
    }
}
