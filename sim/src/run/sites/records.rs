//! The acknowledged records of a topic and of its namesakes in other sites, each with its places in every site.

use std::collections::BTreeMap;

use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_mirror_model::{Exposure, Pair};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Lineage;

use super::compared::Logs;
use crate::evidence::history::{RecordId, Written};
use crate::run::RunOutcome;

/// An acknowledged record.
pub(super) struct Record<'a> {
    /// The site in which it was written.
    pub(super) site: usize,
    pub(super) partition: &'a TopicPartition,
    pub(super) written: Written,
    /// The name of the client that sent it, which is the same in every site.
    pub(super) producer: Option<&'a str>,
}

/// What has become of a record in one topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    /// Retention has deleted it.
    Deleted,
    /// Compaction has removed it.
    Superseded,
    Kept,
}

/// Where a topic has or had a record. One that the topic lost has no place.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// Of several copies, that of the last.
    pub(super) offset: Offset,
    /// When it could first be read.
    pub(super) since: Option<Instant>,
    pub(super) state: State,
}

/// A topic of one site that has some of the records.
pub(super) struct Holder<'a> {
    pub(super) site: usize,
    pub(super) topic: &'a TopicName,
    lineage: Lineage<'a>,
    /// By the index of the record.
    pub(super) places: BTreeMap<usize, Place>,
}

/// Those of some topics of one site.
pub(super) struct Records<'a> {
    sites: &'a [RunOutcome],
    pub(super) all: Vec<Record<'a>>,
    by_send: BTreeMap<(usize, RecordId), usize>,
    by_offset: BTreeMap<(usize, &'a TopicName, PartitionIndex, Offset), usize>,
    pub(super) holders: Vec<Holder<'a>>,
}

impl<'a> Records<'a> {
    /// `None` if the logs of a site could not be read.
    pub(super) fn of(
        plan: &'a Plan,
        (home, topics): (usize, &[TopicName]),
        sites: &'a [RunOutcome],
        logs: &[Logs],
    ) -> Option<Records<'a>> {
        let is_meant = |site: usize, topic: &TopicName| {
            topics.contains(topic) && plan.sites.writing_sites(home, topic).contains(&site)
        };
        let (by_send, by_offset) = (BTreeMap::new(), BTreeMap::new());
        let mut records = Records { sites, all: Vec::new(), by_send, by_offset, holders: Vec::new() };
        for (site, run) in sites.iter().enumerate() {
            let (history, uncommitted) = (&run.history, run.history.uncommitted());
            let is_due = |record: RecordId| !history.is_probe(record) && !uncommitted.contains_key(&record);
            let own = history.across.acknowledged.iter().filter(|(name, _)| is_meant(site, &name.topic));
            for (partition, all) in own {
                for written in all.iter().filter(|written| written.record.is_none_or(is_due)) {
                    let sender = written.record.and_then(|id| history.producers.get(id.producer as usize));
                    let producer = sender.map(|info| info.name.as_str());
                    records.add(Record { site, partition, written: *written, producer });
                }
            }
        }
        for (site, own) in plan.each_site().enumerate() {
            for topic in own.topics.iter().map(|topic| &topic.name) {
                let lineage = plan.sites.lineage(site, topic);
                if is_meant(lineage.site, lineage.topic) {
                    let mut holder = Holder { site, topic, lineage, places: BTreeMap::new() };
                    holder.places = records.places_in(&holder, logs.get(site)?)?;
                    records.holders.push(holder);
                }
            }
        }
        Some(records)
    }

    fn add(&mut self, record: Record<'a>) {
        let Record { site, partition, written, .. } = record;
        let index = self.all.len();
        // With acks=0, a record is known from the log, which may have it twice.
        if written.record.is_none_or(|id| *self.by_send.entry((site, id)).or_insert(index) == index) {
            self.by_offset.insert((site, &partition.topic, partition.partition, written.offset), index);
            self.all.push(record);
        }
    }

    /// The topic of a site, if it has any of them.
    pub(super) fn holder(&self, site: usize, topic: &TopicName) -> Option<&Holder<'a>> {
        self.holders.iter().find(|holder| holder.site == site && holder.topic == topic)
    }

    /// The index of the record at an offset of a topic. The send that it names decides, because offsets can be used again.
    pub(super) fn find(
        &self,
        holder: &Holder<'a>,
        (partition, offset): (PartitionIndex, Offset),
        named: Option<RecordId>,
    ) -> Option<usize> {
        let Lineage { site, topic, hops } = &holder.lineage;
        if let Some(id) = named {
            return self.by_send.get(&(*site, id)).copied();
        }
        let offset = (0..hops.len())
            .try_fold(offset, |copy, hop| self.pair(holder, hop, partition)?.original(copy))?;
        self.by_offset.get(&(*site, *topic, partition, offset)).copied()
    }

    fn pair(&self, holder: &Holder<'a>, hop: usize, partition: PartitionIndex) -> Option<&'a Pair> {
        let (mirror, topic) = holder.lineage.hops.get(hop)?;
        let pairs = self.sites[mirror.from].history.across.mirrors.get(&mirror.name)?.pairs.as_ref()?;
        pairs.get(&TopicPartition { topic: (*topic).clone(), partition })
    }

    fn places_in(&self, holder: &Holder<'a>, logs: &Logs) -> Option<BTreeMap<usize, Place>> {
        let (run, kept, mut places) = (&self.sites[holder.site], logs.sends.as_ref()?, BTreeMap::new());
        for (name, log) in run.view.partitions.iter().filter(|(name, _)| name.topic == *holder.topic) {
            let own = run.history.across.acknowledged.get(name).into_iter().flatten();
            let copies = self.pair(holder, 0, name.partition).into_iter().flat_map(|pair| &pair.copies);
            let written = own.map(|one| (one.offset, one.record, Some(one.at)));
            for (offset, sent, since) in written.chain(copies.map(|copy| (copy.offset, None, copy.since))) {
                let (named, state) = match kept.get(name).and_then(|log| log.get(&offset)) {
                    Some(named) if sent.is_none_or(|sent| *named == Some(sent)) => (*named, State::Kept),
                    None if offset < log.log_start => (sent, State::Deleted),
                    None if offset < log.compacted_before => (sent, State::Superseded),
                    _ => continue,
                };
                let Some(index) = self.find(holder, (name.partition, offset), named) else { continue };
                let place = places.entry(index).or_insert(Place { offset, since, state });
                (place.offset, place.state) = (offset, state.max(place.state));
            }
        }
        Some(places)
    }

    /// The places of a record in a site.
    pub(super) fn places(&self, site: usize, record: usize) -> impl Iterator<Item = &Place> {
        let own = self.holders.iter().filter(move |holder| holder.site == site);
        own.filter_map(move |holder| holder.places.get(&record))
    }

    /// Whether a site has a record at the end.
    pub(super) fn is_kept(&self, site: usize, record: usize) -> bool {
        self.places(site, record).any(|place| place.state == State::Kept)
    }

    /// The number of records that one site has at the end, and that the other one never got or has lost.
    pub(super) fn only_in(&self, has: usize, lacks: usize) -> u64 {
        let is_only =
            |record: &usize| self.is_kept(has, *record) && self.places(lacks, *record).next().is_none();
        (0..self.all.len()).filter(is_only).count() as u64
    }

    /// Since when a site had a copy of a record at `at`, if it lost that copy later.
    fn lost_after(&self, site: usize, record: &Record<'a>, at: Instant) -> Option<Instant> {
        let is_direct_copy = |holder: &&Holder<'a>| {
            let from = &holder.lineage;
            holder.site == site
                && from.hops.len() == 1
                && from.site == record.site
                && *from.topic == record.partition.topic
        };
        let pair = self.pair(self.holders.iter().find(is_direct_copy)?, 0, record.partition.partition)?;
        pair.lost_copies(record.written.offset).iter().find(|(_, until)| at < *until).map(|(since, _)| *since)
    }

    /// The records that a site had acknowledged by `stopped` and the other one did not have at `at`, and the age of the oldest.
    pub(super) fn behind(
        &self,
        (from, to): (usize, usize),
        stopped: Instant,
        at: Instant,
    ) -> (u64, Duration) {
        let own = self.all.iter().enumerate().filter(|(_, record)| record.site == from);
        let arrived = |index: usize| {
            let kept = self.places(to, index).filter_map(|place| place.since);
            kept.chain(self.lost_after(to, &self.all[index], at)).min()
        };
        // Compaction may remove a record before it is mirrored.
        let is_due = |index: usize| {
            arrived(index).is_some() || self.places(from, index).all(|place| place.state != State::Superseded)
        };
        let due = own.filter(|(index, _)| is_due(*index));
        due.map(|(index, record)| (record.written.at, arrived(index)))
            .collect::<Exposure>()
            .lost(stopped, Some(at))
    }
}
