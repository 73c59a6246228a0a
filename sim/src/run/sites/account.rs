//! Follows each acknowledged record through the stays of a group, by its identity.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::records::{Place, Records, State};
use crate::evidence::history::{Account, Handling, MemberLife, Miss, Missed, Processed, Start, Stay};

/// What the members of a group did between two moves.
pub(super) struct Visit<'a> {
    pub(super) site: usize,
    /// Those that it reads there.
    pub(super) topics: &'a [TopicName],
    pub(super) lives: Vec<&'a MemberLife>,
    /// When the site was lost. It starts again only to be read, so nothing counts after that.
    pub(super) lost: Option<Instant>,
    /// Of the last visit: the offsets that the group has there at the end.
    pub(super) committed: BTreeMap<TopicPartition, Offset>,
}

/// A position of a member, and how it came to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Reset,
    Given,
    Processed,
    Committed,
}

impl<'a> Visit<'a> {
    fn counts(&self, at: Instant) -> bool {
        self.lost.is_none_or(|lost| at <= lost)
    }

    /// By time.
    fn steps(&self) -> Vec<(Instant, Step, Offset, &'a TopicPartition)> {
        let mut all = Vec::new();
        for &life in &self.lives {
            let resets = life.resets.iter().map(|one| (one.at, Step::Reset, one.to, one.partition));
            let given = life.deliveries.iter().map(|one| (one.at, Step::Given, one.offset, one.partition));
            let done = life
                .deliveries
                .iter()
                .filter_map(|one| Some((one.processed?, Step::Processed, one.offset.next(), one.partition)));
            let commits =
                life.commits.iter().map(|one| (one.sent, Step::Committed, one.offset, one.partition));
            let steps = resets.chain(given).chain(done).chain(commits).filter(|(at, ..)| self.counts(*at));
            all.extend(
                steps
                    .filter_map(|(at, step, offset, index)| Some((at, step, offset, life.partition(index)?))),
            );
        }
        all.sort_unstable();
        all
    }

    /// When the group first had partitions.
    pub(super) fn works(&self) -> Option<Instant> {
        let owned = self.lives.iter().flat_map(|life| &life.ownerships);
        owned.map(|one| one.from).min().filter(|at| self.counts(*at))
    }

    /// When it first processed a record.
    pub(super) fn resumed(&self) -> Option<Instant> {
        let given = self.lives.iter().flat_map(|life| &life.deliveries);
        given.filter_map(|one| one.processed).min().filter(|at| self.counts(*at))
    }

    /// Up to where it is done with each partition at present.
    pub(super) fn positions(&self) -> BTreeMap<&TopicPartition, Offset> {
        let mut positions: BTreeMap<_, _> =
            self.committed.iter().map(|(name, offset)| (name, *offset)).collect();
        positions.extend(self.steps().into_iter().map(|(_, _, offset, partition)| (partition, offset)));
        positions
    }

    /// Where it began, and how far it came in each partition.
    fn stay(&self) -> (Stay, BTreeMap<TopicPartition, Offset>) {
        let (mut stay, mut ends) = (Stay { site: self.site, ..Stay::default() }, BTreeMap::new());
        let idle = self.committed.iter().map(|(partition, offset)| (Step::Committed, *offset, partition));
        let steps = self.steps().into_iter().map(|(_, step, offset, partition)| (step, offset, partition));
        for (step, offset, partition) in steps.chain(idle) {
            let is_reset = step == Step::Reset;
            stay.reset.extend(is_reset.then(|| partition.clone()));
            stay.starts.entry(partition.clone()).or_insert(Start { offset, is_reset });
            let end = ends.entry(partition.clone()).or_insert(offset);
            *end = offset.max(*end);
        }
        (stay, ends)
    }

    /// When its last member ended, if all have.
    fn ended(&self) -> Option<Instant> {
        self.lives.iter().try_fold(Instant::START, |last, life| Some(last.max(life.ended?)))
    }

    /// Where it can read a record.
    fn place(&self, records: &Records<'_>, record: usize) -> Option<(TopicPartition, Place)> {
        self.topics.iter().find_map(|topic| {
            let place = records.holder(self.site, topic)?.places.get(&record)?;
            Some((
                TopicPartition { topic: topic.clone(), partition: records.all[record].partition.partition },
                *place,
            ))
        })
    }
}

/// `has_sends` says whether the values in a topic of a site name their sends, and `left` are the sites that were not lost.
pub(super) fn of(
    records: &Records<'_>,
    visits: &[Visit<'_>],
    has_sends: impl Fn(usize, &TopicName) -> bool,
    left: &[usize],
) -> Account {
    let (stays, ends): (Vec<_>, Vec<_>) = visits.iter().map(Visit::stay).unzip();
    let mut account = Account { stays, ..Account::default() };
    let (mut times, mut latest) = (vec![0_u64; records.all.len()], BTreeMap::new());
    let mut elsewhere = BTreeSet::new();
    for (done, given, stay, index) in processed(records, visits, has_sends) {
        let record = &records.all[index];
        let at = record.written.at;
        let newest = latest.entry((record.producer, record.partition)).or_insert(at);
        let how = match times[index] {
            0 if at < *newest => Handling::Late,
            0 => Handling::InOrder,
            _ => Handling::Again,
        };
        *newest = at.max(*newest);
        times[index] += 1;
        account.stays[stay].processed.push(Processed { given, done, how });
        if record.site == visits[0].site && record.site != visits[stay].site {
            elsewhere.extend(record.written.record);
        }
    }
    for (index, (record, times)) in records.all.iter().zip(times).enumerate() {
        match times {
            0 => account.missed.extend(miss(records, index, (visits, &ends), left).map(|why| Missed {
                site: record.site,
                partition: record.partition.clone(),
                offset: record.written.offset,
                at: record.written.at,
                why,
            })),
            1 => account.once += 1,
            _ => account.repeatedly += 1,
        }
    }
    Account { processed_elsewhere: elsewhere, ..account }
}

/// Each time that a record was processed, in order: when it was done and given, and the indexes of the visit and of the record.
fn processed(
    records: &Records<'_>,
    visits: &[Visit<'_>],
    has_sends: impl Fn(usize, &TopicName) -> bool,
) -> Vec<(Instant, Instant, usize, usize)> {
    let mut all = Vec::new();
    for (stay, visit) in visits.iter().enumerate() {
        let holders = visit.topics.iter().filter_map(|topic| {
            Some((topic, (records.holder(visit.site, topic)?, has_sends(visit.site, topic))))
        });
        let holders: BTreeMap<_, _> = holders.collect();
        for life in &visit.lives {
            all.extend(life.deliveries.iter().enumerate().filter_map(|(index, one)| {
                let (done, partition) =
                    (one.processed.filter(|at| visit.counts(*at))?, life.partition(one.partition)?);
                let (holder, has_sends) = holders.get(&partition.topic)?;
                let named =
                    one.record.or_else(|| life.unrecognised.get(&index).copied()).filter(|_| *has_sends);
                Some((done, one.at, stay, records.find(holder, (partition.partition, one.offset), named)?))
            }));
        }
    }
    // The records of one poll can be done at the same instant, and keep their order.
    all.sort_by_key(|(done, ..)| *done);
    all
}

/// Why the group never processed a record; `None` if a later one with its key has replaced it.
fn miss(
    records: &Records<'_>,
    record: usize,
    (visits, ends): (&[Visit<'_>], &[BTreeMap<TopicPartition, Offset>]),
    left: &[usize],
) -> Option<Miss> {
    if left
        .iter()
        .flat_map(|site| records.places(*site, record))
        .any(|place| place.state == State::Superseded)
    {
        return None;
    }
    for (stay, (visit, ends)) in visits.iter().zip(ends).enumerate() {
        let Some((partition, Place { offset, since, state })) = visit.place(records, record) else {
            continue;
        };
        let is_last = stay + 1 == visits.len() && visit.lost.is_none();
        // After a loss of records, a later one can take an offset that the group has passed.
        let was_there = is_last || visit.ended().zip(since).is_none_or(|(ended, since)| since <= ended);
        if was_there && ends.get(&partition).is_some_and(|end| offset < *end)
            || is_last && state == State::Deleted
        {
            return Some(Miss::Skipped { stay, partition, offset });
        }
        if is_last {
            return Some(Miss::Waiting);
        }
    }
    Some(if left.iter().any(|site| records.is_kept(*site, record)) { Miss::Stranded } else { Miss::Lost })
}
