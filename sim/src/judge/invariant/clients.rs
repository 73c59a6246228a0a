//! What a client must check before it goes on, as brokers see it.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{ConnectionId, NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::transaction::{EPOCH_EACH, State};

use super::{Invariant, Moment};
use crate::evidence::journal::{Action, ConsumerRequest, Step};

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "consumer-validates-position",
        rule: "A consumer without a group that has read records sends OffsetForLeaderEpoch before it fetches in a new leader epoch.",
        source: "KIP-320",
        check: consumer_validates_position,
    },
    Invariant {
        name: "commit-waits-for-writes",
        rule: "With `transaction.version=2`, a producer commits a transaction only when all of its records are committed in their partitions.",
        source: "KIP-98, KIP-890",
        check: commit_waits_for_writes,
    },
];

/// What brokers have seen of a consumer in one partition, since it last asked for an offset.
#[derive(Default)]
struct Position {
    /// Its last fetch.
    fetch: Option<(NodeId, ConnectionId, Offset)>,
    /// The latest leader epoch in which it has read records, or else has validated its position after reading some.
    valid_in: Option<LeaderEpoch>,
}

#[derive(Default)]
pub(super) struct Consumers<'r>(BTreeMap<(&'r str, &'r TopicPartition), Position>);

impl<'r> Consumers<'r> {
    pub(super) fn take(&mut self, step: &'r Step) {
        let (Action::Asked { client, what }, Some(log)) = (&step.action, &step.log) else { return };
        let position = self.0.entry((client, log)).or_default();
        match *what {
            ConsumerRequest::Fetch { connection, epoch, offset } => {
                let before = position.fetch.replace((step.node, connection, offset));
                if before.is_some_and(|(node, same, lower)| {
                    (node, same) == (step.node, connection) && lower < offset
                }) {
                    position.valid_in = position.valid_in.max(Some(epoch));
                }
            }
            ConsumerRequest::OffsetForLeaderEpoch { epoch } => {
                position.valid_in = position.valid_in.map(|known| known.max(epoch));
            }
            ConsumerRequest::ListOffsets => *position = Position::default(),
        }
    }
}

fn consumer_validates_position(moment: &Moment<'_>) -> Option<String> {
    let Action::Asked { client, what: ConsumerRequest::Fetch { epoch, offset, .. } } = &moment.step.action
    else {
        return None;
    };
    let (name, _) = moment.log?;
    let valid_in = moment.memory.consumers.0.get(&(&**client, name))?.valid_in?;
    (valid_in < *epoch).then(|| {
        format!("got a fetch of {name} at {offset} in leader epoch {epoch} from {client}, which had validated its position only in epoch {valid_in}")
    })
}

/// With an epoch for each transaction, no late request of an earlier one can cause the decision.
fn commit_waits_for_writes(moment: &Moment<'_>) -> Option<String> {
    let (state, memory) = (moment.appended()?.1.transaction.as_deref()?, moment.memory);
    moment.led().filter(|_| state.state == State::PrepareCommit && state.version >= EPOCH_EACH)?;
    // Offsets have no sequence numbers, so a request that was given up can write them again at any time.
    state.partitions.iter().filter(|name| !name.topic.is_internal() && !memory.excused.has_lost(name)).find_map(|name| {
        let log = memory.ledger.log(name)?;
        let (leader, _) = log.replicas().find(|(node, _)| log.is_led_by(*node))?;
        let written = memory.leaders.get(name, leader)?.states.get(&state.producer)?;
        (written.open_since.is_some() && log.committed() <= written.last_offset).then(|| {
            format!(
                "was asked to commit a transaction of producer {}, whose record at {} of {name} was not committed",
                state.producer, written.last_offset
            )
        })
    })
}
