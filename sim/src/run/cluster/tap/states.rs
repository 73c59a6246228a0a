//! The state that nodes keep in memory, when they have rebuilt it.
//!
//! The metadata and the state of coordinators are too large for the journal. So the first node that reaches an offset leaves a copy
//! here, and the journal only gets how others differ from that.

use std::collections::BTreeMap;
use std::fmt::Debug;

use tribunal_engine::broker::Broker;
use tribunal_engine::controller::Controller;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::group::StoredGroup;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::log::PartitionLog;
use tribunal_engine::machine::Effect;
use tribunal_engine::metadata::{MetadataImage, PartitionImage};
use tribunal_engine::offset::Offset;
use tribunal_engine::transaction::Transaction;

use super::Pen;
use crate::evidence::journal::{Action, ProducerState, ReplicaState};

/// The copies of the metadata that are kept. A node that is further behind is compared when it has caught up.
const IMAGES_MAX: usize = 32;

/// What a coordinator has of its log.
#[derive(PartialEq, Debug)]
enum Stored {
    /// Each with the partitions that have offsets in open transactions.
    Groups(BTreeMap<String, (StoredGroup, Vec<TopicPartition>)>),
    Transactions(BTreeMap<String, Transaction>),
}

impl Stored {
    fn of(broker: &Broker, log: &TopicPartition) -> Option<Stored> {
        if log.topic.as_str() == TopicName::TRANSACTION_STATE {
            return broker.stored_transactions(log.partition).cloned().map(Stored::Transactions);
        }
        let stored = broker.stored_groups(log.partition)?;
        let groups = stored.groups().iter().map(|(name, group)| {
            (
                name.clone(),
                (group.without_history(), stored.pending_partitions(name).cloned().collect::<Vec<_>>()),
            )
        });
        // Compaction leaves nothing of a group that has nothing.
        let groups =
            groups.filter(|(_, (group, pending))| *group != StoredGroup::default() || !pending.is_empty());
        Some(Stored::Groups(groups.collect()))
    }
}

/// The state of the nodes that got to each offset first.
#[derive(Default)]
pub(super) struct Live {
    metadata: BTreeMap<Offset, MetadataImage>,
    /// By the end of the log and the epoch of its last record. A new leader has everything below the high watermark.
    coordinators: BTreeMap<TopicPartition, BTreeMap<(Offset, Option<LeaderEpoch>), Stored>>,
}

/// What has to be read of one process at the end of a step.
#[derive(Default)]
pub(super) struct States {
    /// The end of the metadata that its broker and its controller had when they were last read.
    metadata: [Offset; 2],
    /// The logs that were recovered, truncated or got a leader.
    rebuilt: Vec<TopicPartition>,
    /// The logs that a coordinator has loaded or written to.
    coordinated: Vec<TopicPartition>,
}

impl States {
    pub(super) fn perform(&mut self, effect: &Effect) {
        let (list, log) = match effect {
            Effect::Note(
                Event::Recovered { partition, .. }
                | Event::Truncated { partition, .. }
                | Event::BecameLeader { partition, .. },
            ) => (&mut self.rebuilt, partition),
            Effect::Note(
                Event::GroupsLoaded { partition, .. }
                | Event::TransactionsLoaded { partition, .. }
                | Event::Appended { partition, as_leader: true, .. },
            ) if partition.topic.is_internal() => (&mut self.coordinated, partition),
            _ => return,
        };
        if list.last() != Some(log) {
            list.push(log.clone());
        }
    }

    pub(super) fn read_broker(&mut self, pen: &Pen, broker: &Broker) {
        read_metadata(pen, &mut self.metadata[0], (broker.image(), broker.metadata_end()));
        self.rebuilt.retain(|name| {
            let Some(log) = broker.replicas().get(name).map(|replica| replica.log()) else { return false };
            if !log.is_cutting() {
                pen.write(Some(name.clone()), Action::Holds(Box::new(state_of(log))));
            }
            log.is_cutting()
        });
        self.coordinated.drain(..).for_each(|log| read_coordinator(pen, broker, log));
    }

    pub(super) fn read_controller(&mut self, pen: &Pen, controller: &Controller) {
        read_metadata(pen, &mut self.metadata[1], controller.committed());
    }
}

fn state_of(log: &PartitionLog) -> ReplicaState {
    let producers = log.producers().active().map(|(id, last)| {
        let (coordinator_epoch, open_since) = log.producers().transaction_of(id);
        let state = ProducerState {
            epoch: last.epoch,
            last_offset: last.last_offset,
            last_sequence: Some(last.last_sequence),
            coordinator_epoch: Some(coordinator_epoch),
            open_since,
        };
        (id, state)
    });
    ReplicaState {
        epochs: log.epochs().clone(),
        producers: producers.collect(),
        aborted: log.aborted_transactions().collect(),
    }
}

fn read_metadata(pen: &Pen, read: &mut Offset, (image, end): (&MetadataImage, Offset)) {
    if std::mem::replace(read, end) == end {
        return;
    }
    let images = &mut pen.site.live.borrow_mut().metadata;
    if let Some(live) = images.get(&end) {
        let compared = Action::Compared { offset: end, difference: difference(image, live) };
        return pen.write(Some(TopicPartition::cluster_metadata()), compared);
    }
    match images.last_key_value() {
        Some((newest, _)) if end < *newest => return,
        Some((_, before)) => note_reassignments(pen, before, image),
        None => {}
    }
    images.insert(end, image.clone());
    if images.len() > IMAGES_MAX {
        images.pop_first();
    }
}

/// No event says which replicas a partition has.
fn note_reassignments(pen: &Pen, before: &MetadataImage, after: &MetadataImage) {
    for (topic, partition, now) in after.partitions().filter(|(.., now)| !now.is_reassigning()) {
        let old = before.topic_by_id(topic.id).and_then(|topic| topic.partitions.get(&partition));
        let Some(PartitionImage { replicas, adding, .. }) = old else { continue };
        let is_added = |replica: &&NodeId| adding.contains(replica) || !replicas.contains(replica);
        let added: Vec<NodeId> = now.replicas.iter().filter(is_added).copied().collect();
        if !added.is_empty() {
            pen.write(
                Some(TopicPartition { topic: topic.name.clone(), partition }),
                Action::Reassigned { added },
            );
        }
    }
}

fn read_coordinator(pen: &Pen, broker: &Broker, log: TopicPartition) {
    let Some((replica, own)) = broker.replicas().get(&log).zip(Stored::of(broker, &log)) else { return };
    let (end, mut live) = (replica.log().end_offset(), pen.site.live.borrow_mut());
    let (known, key) =
        (live.coordinators.entry(log.clone()).or_default(), (end, replica.log().epoch_of_last_record()));
    if let Some(live) = known.get(&key) {
        return pen.write(Some(log), Action::Compared { offset: end, difference: difference(&own, live) });
    }
    known.insert(key, own);
    known.retain(|(end, _), _| replica.high_watermark() <= *end);
}

/// The first value in which two states differ, with the path to it.
fn difference<T: PartialEq + Debug>(own: &T, live: &T) -> Option<String> {
    if own == live {
        return None;
    }
    let (own, live) = (format!("{own:#?}"), format!("{live:#?}"));
    let (place, (one, other)) =
        own.lines().zip(live.lines()).enumerate().find(|(_, (one, other))| one != other)?;
    let depth = |line: &str| line.len() - line.trim_start().len();
    let value = |line: &str| {
        let open = if line.ends_with(['[', '{', '(']) { "..." } else { "" };
        format!("{}{open}", line.trim().trim_end_matches(','))
    };
    let (mut path, mut before) = (Vec::new(), "");
    for line in own.lines().take(place) {
        path.retain(|(outer, _)| *outer < depth(line));
        // The number of a key such as `PartitionIndex(0)` has a line of its own.
        let name = line.split_once(": ").map(|(name, _)| if name.trim() == ")" { before } else { name });
        path.push((depth(line), name));
        before = line;
    }
    path.retain(|(outer, _)| *outer < depth(one).max(depth(other)));
    let names: Vec<String> = path.iter().filter_map(|(_, name)| name.map(value)).collect();
    Some(format!("{} has `{}` instead of `{}`", names.join("."), value(one), value(other)))
}
