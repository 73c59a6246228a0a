//! What the batches of a log say about their producers: the state of a replica that has seen each of them and never stopped.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, ProducerId, TopicPartition};
use tribunal_engine::offset::Offset;

use crate::evidence::journal::{Batch, Batches, ProducerState};
use crate::ledger::{Place, Places};

/// The batches that hold these records, in order.
pub(super) fn batches_at<'b>(
    records: &Places,
    all: Option<&'b Batches>,
) -> impl Iterator<Item = (Place, &'b Batch)> {
    let of_epochs = records
        .stretches()
        .iter()
        .filter_map(move |(epoch, offsets)| Some(all?.range((*epoch, offsets.start)..(*epoch, offsets.end))));
    of_epochs.flatten().map(|(&(epoch, offset), batch)| (Place { epoch, offset }, batch))
}

#[derive(Default)]
pub(super) struct Producers {
    pub(super) states: BTreeMap<ProducerId, ProducerState>,
    /// The producer, the first record and the marker of each aborted transaction.
    pub(super) aborted: Vec<(ProducerId, Offset, Offset)>,
}

impl Producers {
    /// `None` if one of the batches never reached a disk.
    pub(super) fn of(records: &Places, batches: Option<&Batches>) -> Option<Producers> {
        let (mut producers, mut next) = (Producers::default(), None);
        for (Place { offset: base, .. }, batch) in batches_at(records, batches) {
            if next.replace(batch.last.next()).is_some_and(|next| next != base) {
                return None;
            }
            producers.take(base, batch);
        }
        (next == records.offsets().map(|offsets| offsets.end)).then_some(producers)
    }

    fn take(&mut self, base: Offset, batch: &Batch) {
        let (id, epoch) = (batch.writer.producer, batch.writer.epoch);
        if id == ProducerId::NONE {
            return;
        }
        let before = self.states.get(&id);
        let open_since = before.and_then(|it| it.open_since);
        let state = match batch.marker {
            Some(marker) => {
                self.aborted.extend(open_since.filter(|_| !marker.commit).map(|first| (id, first, base)));
                ProducerState {
                    epoch,
                    last_offset: batch.last,
                    last_sequence: before
                        .and_then(|it| if it.epoch == epoch { it.last_sequence } else { Some(-1) }),
                    coordinator_epoch: Some(marker.coordinator_epoch),
                    open_since: None,
                }
            }
            None => ProducerState {
                epoch,
                last_offset: batch.last,
                last_sequence: Some(batch.last_sequence),
                coordinator_epoch: before.and_then(|it| it.coordinator_epoch),
                open_since: open_since.or(batch.writer.is_transactional.then_some(base)),
            },
        };
        self.states.insert(id, state);
    }
}

/// The producers in the log of each broker, as of its last time as the leader.
#[derive(Default)]
pub(super) struct OfLeaders<'r>(BTreeMap<(NodeId, &'r TopicPartition), Producers>);

impl<'r> OfLeaders<'r> {
    pub(super) fn begin(&mut self, log: &'r TopicPartition, leader: NodeId, known: Option<Producers>) {
        match known {
            Some(known) => self.0.insert((leader, log), known),
            None => self.0.remove(&(leader, log)),
        };
    }

    pub(super) fn append(
        &mut self,
        log: &'r TopicPartition,
        leader: NodeId,
        base: Offset,
        batch: Option<&Batch>,
    ) {
        match self.0.get_mut(&(leader, log)).zip(batch) {
            Some((producers, batch)) => producers.take(base, batch),
            None => self.begin(log, leader, None),
        }
    }

    /// `None` if it is not known.
    pub(super) fn get(&self, log: &'r TopicPartition, leader: NodeId) -> Option<&Producers> {
        self.0.get(&(leader, log))
    }
}
