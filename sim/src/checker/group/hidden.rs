//! Offsets at which a consumer has no record of the load to get: markers of transactions, aborted records, probes.
//!
//! An offset does not mean one record for the whole run. A new leader may put another one there before anybody could read the first, and
//! after a log is lost the offset becomes readable a second time. So each time counts by itself, by what the leader had there then.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::Group;
use crate::evidence::history::{RecordId, Send, SendOutcome};
use crate::evidence::view::{Append, ClusterEventKind, ClusterView, PartitionView};

/// Of each partition some offsets, each with a moment at which it became readable.
pub(super) type Hidden<'a> = BTreeMap<&'a TopicPartition, Vec<(Instant, Offset)>>;

fn at_the_end() -> Instant {
    Instant::from_nanos(u64::MAX)
}

/// What tells a record from all others of its partition. The epoch is unknown if no leader told of it.
type Place = (Offset, Option<LeaderEpoch>);

/// Some records of each partition.
struct Chosen<'a> {
    view: &'a ClusterView,
    logs: BTreeMap<&'a TopicPartition, Log<'a>>,
}

struct Log<'a> {
    state: &'a PartitionView,
    /// The moves of the readable end, cut where it went back.
    climbs: Vec<&'a [(Instant, Offset)]>,
    places: BTreeSet<Place>,
}

impl Log<'_> {
    /// Each time that an offset became readable, and the epoch of what lay there.
    fn arrivals(&self, offset: Offset) -> impl Iterator<Item = (Instant, Option<LeaderEpoch>)> {
        self.climbs.iter().enumerate().filter_map(move |(number, climb)| {
            let passed = climb.partition_point(|(_, end)| *end <= offset);
            // If the end did not go back so far, the record is still the old one.
            let (at, _) = climb.get(passed).filter(|_| passed > 0 || number == 0)?;
            Some((*at, self.epoch_on_arrival(offset, *at)))
        })
    }

    fn epoch_on_arrival(&self, offset: Offset, at: Instant) -> Option<LeaderEpoch> {
        let moves = &self.state.high_watermarks;
        let later = moves.get(moves.partition_point(|one| one.at < at)..)?;
        let teller = later.iter().find(|one| offset < one.to)?.broker;
        Some(self.state.held(teller, offset, at)?.batch.epoch)
    }

    /// The record that was readable at an offset at a time, or else the first that ever was.
    fn place(&self, offset: Offset, at: Instant) -> Place {
        let arrival = self.arrivals(offset).reduce(|known, next| if next.0 <= at { next } else { known });
        (offset, arrival.and_then(|(_, epoch)| epoch))
    }

    fn hidden(&self) -> Vec<(Instant, Offset)> {
        let times = self.places.iter().flat_map(|&(offset, epoch)| {
            let own = self.arrivals(offset).filter(move |(_, found)| found.is_none() || *found == epoch);
            own.map(move |(at, _)| (at, offset))
        });
        times.collect()
    }
}

impl<'a> Chosen<'a> {
    fn new(view: &'a ClusterView) -> Chosen<'a> {
        Chosen { view, logs: BTreeMap::new() }
    }

    fn log(&mut self, name: &TopicPartition) -> Option<&mut Log<'a>> {
        let (name, state) = self.view.partitions.get_key_value(name)?;
        Some(self.logs.entry(name).or_insert_with(|| {
            let climbs = state.readable.chunk_by(|(_, end), (_, next)| end < next).collect();
            Log { state, climbs, places: BTreeSet::new() }
        }))
    }

    /// Adds the record of a send, if it was acknowledged.
    fn add(&mut self, send: &Send) {
        let Some(((name, Some(offset)), at)) = send.acknowledged().zip(send.completed) else { return };
        let Some(log) = self.log(name) else { return };
        log.places.insert(log.place(offset, at));
    }

    fn hidden(self) -> Hidden<'a> {
        self.logs.into_iter().map(|(name, log)| (name, log.hidden())).collect()
    }
}

/// The markers of transactions.
pub(super) fn markers(view: &ClusterView) -> Hidden<'_> {
    let mut chosen = Chosen::new(view);
    for cluster_event in &view.cluster_events {
        let ClusterEventKind::Event(Event::TransactionEnded { partition, at, .. }) = &cluster_event.what
        else {
            continue;
        };
        let Some((log, broker)) = chosen.log(partition).zip(cluster_event.node) else { continue };
        let written = log.state.held(broker, *at, cluster_event.at);
        log.places.extend(written.map(|append| (*at, Some(append.batch.epoch))));
    }
    chosen.hidden()
}

/// The probes that test recovery, and what groups have made of them.
pub(super) fn probes<'a>(group: &Group<'a>) -> Hidden<'a> {
    let history = group.history;
    let own = history.producers.iter().zip(&history.sends).filter(|(info, _)| info.table.is_none());
    let mut chosen = Chosen::new(group.cluster);
    let results = history.of_probes.iter().filter_map(|record| history.send(*record));
    own.flat_map(|(_, sends)| sends).chain(results).for_each(|send| chosen.add(send));
    chosen.hidden()
}

/// The aborted records that a group is not given: all if it reads only committed ones, or else those that compaction has removed.
pub(super) fn aborted<'a>(group: &Group<'a>) -> Hidden<'a> {
    let (history, read_committed) = (group.history, group.table.config.read_committed);
    let is_read = |name: &TopicPartition| {
        group.table.topics.contains(&name.topic) && (read_committed || history.compacted.contains(name))
    };
    if !read_committed && !history.compacted.iter().any(is_read) {
        return Hidden::new();
    }
    let mut chosen = Chosen::new(group.cluster);
    let uncommitted = history.uncommitted();
    let left = history.final_reads.values().flatten().filter_map(|(_, record)| *record);
    let left: BTreeSet<RecordId> = left.filter(|record| uncommitted.contains_key(record)).collect();
    let may_be_gone =
        |send: &Send| !matches!(send.outcome, SendOutcome::Failed(_)) && !left.contains(&send.record);
    // When those were sent whose place their producer was never told.
    let mut untold: BTreeMap<TopicPartition, Vec<Instant>> = BTreeMap::new();
    for send in uncommitted.keys().filter_map(|record| history.send(*record)) {
        let topic = history.writer(group.plan, send.record.producer).map(|writer| writer.topic);
        match (send.acknowledged(), topic.zip(send.placed)) {
            (Some((name, _)), _) if is_read(name) => chosen.add(send),
            (None, Some((topic, partition))) if may_be_gone(send) => {
                untold
                    .entry(TopicPartition { topic: topic.clone(), partition })
                    .or_default()
                    .push(send.invoked);
            }
            // A record with headers may have gone to any partition.
            (None, None) if may_be_gone(send) && !history.headers_of(send.record).is_empty() => {
                for name in group.partitions.iter().filter(|name| Some(&name.topic) == topic) {
                    untold.entry(name.clone()).or_default().push(send.invoked);
                }
            }
            _ => {}
        }
    }
    // What is still there shows how its transaction ended, and where it is.
    for (name, records) in history.final_reads.iter().filter(|(name, _)| is_read(name)) {
        let Some(log) = chosen.log(name) else { continue };
        for (offset, record) in records {
            let Some(is_certain) = record.and_then(|record| uncommitted.get(&record)) else { continue };
            let is_shown = || history.committed_read.as_ref()?.shows(name, *offset);
            let place = log.place(*offset, at_the_end());
            match read_committed && (*is_certain || is_shown() == Some(false)) {
                true => log.places.insert(place),
                false => log.places.remove(&place),
            };
        }
    }
    untold.retain(|name, _| is_read(name));
    let mut known = Chosen::new(group.cluster);
    let is_beside_untold = |send: &&Send| send.acknowledged().is_some_and(|(to, _)| untold.contains_key(to));
    history.sends.iter().flatten().filter(is_beside_untold).for_each(|send| known.add(send));
    for (name, sent) in untold {
        let places = known.log(&name).map(|log| unexplained(group, &name, log, sent)).unwrap_or_default();
        chosen.log(&name).into_iter().for_each(|log| log.places.extend(&places));
    }
    chosen.hidden()
}

/// Where records may have been that were sent at these times and are gone: for each the next place of which nothing else is known.
/// `log` has the places of the acknowledged ones.
fn unexplained(
    group: &Group<'_>,
    name: &TopicPartition,
    log: &mut Log<'_>,
    mut sent: Vec<Instant>,
) -> Vec<Place> {
    let left =
        group.history.final_reads.get(name).into_iter().flatten().map(|(offset, _)| (at_the_end(), *offset));
    let given = group.deliveries_of(name).map(|(_, one)| (one.at, one.offset));
    for (at, offset) in left.chain(given).chain(group.markers().get(name).into_iter().flatten().copied()) {
        log.places.insert(log.place(offset, at));
    }
    sent.sort_unstable();
    let mut sent = sent.into_iter().peekable();
    let mut found = Vec::new();
    for Append { at, batch, .. } in &log.state.appends {
        for place in (batch.base.0..=batch.last.0).map(|offset| (Offset(offset), Some(batch.epoch))) {
            let was_readable = || log.arrivals(place.0).any(|(_, epoch)| epoch == place.1);
            if !log.places.contains(&place) && was_readable() {
                log.places.insert(place);
                found.extend(sent.next_if(|sent| sent <= at).map(|_| place));
            }
        }
    }
    found
}
