//! Why a send was not acknowledged.

use tribunal_engine::client::{ClientError, ConnectionError};
use tribunal_engine::error::ErrorCode;
use tribunal_results::{Cause, Explanation};

/// Why a record is refused whatever state the cluster is in.
const REFUSED_ITSELF: [ErrorCode; 4] = [
    ErrorCode::MessageTooLarge,
    ErrorCode::InvalidRecord,
    ErrorCode::InvalidRecordState,
    ErrorCode::InvalidTimestamp,
];

/// Why a client is refused that has lost its `transactional.id`, its transaction or its place in the group: others may write.
const REFUSED_CLIENT: [ErrorCode; 6] = [
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::ProducerFenced,
    ErrorCode::UnknownMemberId,
    ErrorCode::IllegalGeneration,
    ErrorCode::StaleMemberEpoch,
    ErrorCode::FencedInstanceId,
];

/// Why a send failed, or why nobody knows its outcome.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SendFailure {
    /// What the producer returned.
    Error(ClientError),
    /// The record, or a batch, is larger than this `buffer.memory`.
    OverBuffer(usize),
    /// The process of its client ended first.
    ClientDied,
}

impl SendFailure {
    /// What a broker answered to the last attempt.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            SendFailure::Error(ClientError::Broker(code)) => Some(*code),
            SendFailure::Error(ClientError::DeliveryTimeout { last: Some(last), .. }) => match **last {
                ClientError::Broker(code) => Some(code),
                _ => None,
            },
            _ => None,
        }
    }

    /// Whether the record or its client is refused, while others would have been taken.
    pub(super) fn is_final(&self) -> bool {
        matches!(self, SendFailure::OverBuffer(_) | SendFailure::Error(ClientError::RecordTooLarge { .. }))
            || self
                .code()
                .is_some_and(|code| REFUSED_ITSELF.contains(&code) || REFUSED_CLIENT.contains(&code))
    }

    /// Whether it never got its turn.
    pub(crate) fn only_waited(&self) -> bool {
        matches!(self, SendFailure::Error(ClientError::DeliveryTimeout { last: None, .. }))
    }

    /// In the same words for all that failed alike, with the setting that ended it.
    pub fn explanation(&self) -> Explanation {
        match self {
            SendFailure::Error(error) => explanation(error),
            SendFailure::OverBuffer(bytes) => {
                larger("the record or batch.size is larger", Cause::setting("buffer.memory", bytes))
            }
            SendFailure::ClientDied => Cause::ClientDied.into(),
        }
    }
}

fn larger(what: &str, limit: Cause) -> Explanation {
    Explanation { text: format!("{what} than {limit}"), causes: vec![limit] }
}

fn explanation(error: &ClientError) -> Explanation {
    let timeout = || Cause::any_value("delivery.timeout.ms");
    let (text, causes) = match error {
        ClientError::DeliveryTimeout { last: Some(last), .. } => match &**last {
            ClientError::Connection(why) => {
                (format!("{} within delivery.timeout.ms", unanswered(why)), vec![timeout()])
            }
            last => {
                let Explanation { text, causes } = explanation(last);
                (format!("{text} until delivery.timeout.ms expired"), [causes, vec![timeout()]].concat())
            }
        },
        ClientError::DeliveryTimeout { last: None, .. } => (
            "not sent within delivery.timeout.ms: earlier records waited".to_owned(),
            vec![timeout(), Cause::EarlierRecords],
        ),
        ClientError::Blocked(_) => (
            "max.block.ms expired: no metadata, or buffer.memory is full".to_owned(),
            vec![Cause::any_value("max.block.ms")],
        ),
        ClientError::RecordTooLarge { bytes_max, .. } => {
            return larger("larger", Cause::setting("max.request.size", bytes_max));
        }
        ClientError::Broker(code) => return Cause::Error { name: code.name().to_owned() }.into(),
        other => (other.to_string(), Vec::new()),
    };
    Explanation { text, causes }
}

/// What a client lacked that tried again and again.
fn unanswered(why: &ConnectionError) -> &'static str {
    match why {
        ConnectionError::Connect(_) | ConnectionError::ConnectTimeout => "no connection to the broker",
        _ => "no response from the broker",
    }
}

#[cfg(test)]
impl SendFailure {
    /// A broker answered with this error.
    pub(crate) fn refused(code: ErrorCode) -> SendFailure {
        SendFailure::Error(ClientError::Broker(code))
    }

    /// No broker answered.
    pub(crate) fn unanswered() -> SendFailure {
        SendFailure::Error(ClientError::Connection(ConnectionError::Disconnected))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_record_that_ran_out_of_time_says_what_its_client_lacked() {
        let given_up = |last: ClientError| {
            explanation(&ClientError::DeliveryTimeout {
                after: Duration::from_secs(120),
                last: Some(Box::new(last)),
            })
            .text
        };
        assert_eq!(
            given_up(ClientError::Connection(ConnectionError::ConnectTimeout)),
            "no connection to the broker within delivery.timeout.ms"
        );
        assert_eq!(
            given_up(ClientError::Connection(ConnectionError::Disconnected)),
            "no response from the broker within delivery.timeout.ms"
        );
        assert_eq!(
            given_up(ClientError::Broker(ErrorCode::NotEnoughReplicas)),
            "NOT_ENOUGH_REPLICAS until delivery.timeout.ms expired"
        );
    }
}
