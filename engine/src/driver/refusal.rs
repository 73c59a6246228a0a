//! The response that refuses a client's request with an error.

use super::Interception;
use crate::error::ErrorCode;
use crate::id::{TopicId, TopicName};
use crate::message::{FetchedPartition, Request, Response, any_refusal};
use crate::offset::Offset;

/// A read is refused only for `topic`, if there is one. Any other request is refused as a whole.
#[must_use]
pub fn refuse(
    request: &Request,
    error: ErrorCode,
    topic: Option<(TopicName, Option<TopicId>)>,
) -> Interception {
    match request {
        // Within a fetch session only the broker knows which partitions are meant.
        Request::Fetch(_) | Request::ListOffsets(_) => {
            Interception::Amend(Box::new(move |response| refuse_reads(response, error, topic.as_ref())))
        }
        // Kafka tells a producer that waits for no response by closing the connection.
        other => Interception::Respond(any_refusal(other, error, error.name()).map(Box::new)),
    }
}

fn refuse_reads(response: &mut Response, error: ErrorCode, topic: Option<&(TopicName, Option<TopicId>)>) {
    let is_meant = |name: Option<&TopicName>, id| {
        topic.is_none_or(|wanted| name == Some(&wanted.0) || wanted.1 == Some(id))
    };
    match response {
        Response::Fetch(fetch) => {
            let topics = fetch.topics.iter_mut().filter(|topic| is_meant(topic.name.as_ref(), topic.id));
            for part in topics.flat_map(|topic| &mut topic.partitions) {
                *part = FetchedPartition { error, ..FetchedPartition::new(part.partition) };
            }
        }
        Response::ListOffsets(list) => {
            for part in
                list.partitions.iter_mut().filter(|part| is_meant(Some(&part.partition.topic), TopicId::ZERO))
            {
                (part.error, part.offset) = (error, Offset::NONE);
            }
        }
        _ => {}
    }
}
