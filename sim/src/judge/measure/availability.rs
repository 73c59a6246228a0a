//! When partitions and clients could not write, and when consumers could not read.
//!
//! An outage begins with the first send that was wanted after the last acknowledgement, and ends with the next
//! acknowledgement. If no send comes for a tenth of a second while earlier ones still wait, it begins with the last acknowledgement.
//! The end of the load ends it for readers; writers wait on for the answers to what they have sent. So a client that
//! rests has no outage, and one that waits has. A send that has failed is still wanted. But if a long rest follows and the next
//! send gets through, the outage ends with the failure, or when there was a leader again: nothing shows how much longer it lasted.
//! If no send follows at all, it ends when the faults were over. An answer from before the outage ends the wait for it, but not the
//! outage of the partition ([`super::late_answers`]).
//!
//! A client does not wait while its process is paused, or after it ended. A send for which no partition could be chosen counts as wanted by every
//! partition of its topic. One without a key goes elsewhere while a partition has no leader: that partition was wanted all the
//! same, for as long as it has none. What a client keeps back is no partition's fault: records that linger for others, and those that wait
//! for their turn while the client gets answers, as they do in a client that is slower than its load.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::Plan;

use super::down::without_leader;
use super::group::held_up_by_a_transaction;
use super::in_sync::steps;
use super::late_answers::{Late, longer_reading};
use super::lingering::{LINGER_COUNTED, Lingering};
use super::outage_setting::below_minimum;
use super::pauses::Pauses;
use super::{Span, Started};
use crate::evidence::history::{History, Progress, Reader, RecordId, Send, TransactionEnd};
use crate::run::RunOutcome;

/// Outages shorter than this are not kept: they are latency.
const KEPT_MIN: Duration = Duration::from_millis(100);

/// So long without a send after a failure is a rest.
const REST_MIN: Duration = Duration::from_secs(1);

/// When somebody could not write.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Availability {
    /// The longest time without an acknowledgement while somebody waited; `None` if nothing was wanted.
    pub longest: Option<Span>,
    /// Every such time of a tenth of a second or more, by start.
    pub outages: Vec<Span>,
}

#[derive(Clone, Debug, Default)]
struct Observed {
    /// From when to when somebody wanted something, if nothing came.
    wanted: Vec<Span>,
    /// The waits of a tenth of a second or more, each until its own answer: an answer to another send does not end them.
    long: Vec<Span>,
    acked: Vec<Instant>,
    /// These are not in `acked`.
    late: Vec<Late>,
    /// The sends that failed: the start of their wish, and when they had their answer. Of those that began together, the one that
    /// failed last counts: `Reverse` sorts it first.
    failed: Vec<(Instant, Reverse<Instant>)>,
    /// When all that was sent under load had its answer; the end of the run if some never had.
    last_answer: Option<Instant>,
    /// When the last fault was over; `None` if none struck.
    healed: Option<Instant>,
}

impl Observed {
    /// The times in which one send was wanted.
    fn note(&mut self, wanted: &[Span], send: &Send, run: &RunOutcome, load: Span) {
        let failed = send.completed.filter(|_| send.acknowledged().is_none());
        for span in wanted {
            if span.start < load.end {
                self.last_answer = self.last_answer.max(send.completed.or_else(|| Some(run.end())));
            }
            self.wanted.push(*span);
            let own = Span { end: span.end.min(send.completed.unwrap_or_else(|| run.end())), ..*span };
            match self.long.last_mut() {
                _ if own.length() < KEPT_MIN => {}
                Some(last) if (last.start..=last.end).contains(&own.start) => {
                    last.end = last.end.max(own.end);
                }
                _ => self.long.push(own),
            }
            if let Some(failed) = failed.filter(|_| *span == lasting(span.start)) {
                self.failed.push((span.start, Reverse(failed)));
            }
        }
    }

    /// The same of a send with a late answer. It is wanted until that arrives, whenever it was given.
    fn note_late(&mut self, wanted: &[Span], late: Late, load: Span) {
        for span in wanted.iter().filter(|span| span.start < load.end) {
            self.last_answer = self.last_answer.max(Some(late.arrived));
            let whole = Span { end: span.end.min(late.arrived), ..*span };
            self.wanted.push(whole);
            self.wanted.extend(
                (whole.start..whole.end)
                    .contains(&late.silent_from)
                    .then_some(Span { start: late.silent_from, ..whole }),
            );
        }
        self.late.push(late);
    }

    /// The outages of writers, by the longer reading of late answers.
    fn of_writers(mut self, load: Span, usual: Duration) -> Availability {
        let late = std::mem::take(&mut self.late);
        if late.is_empty() {
            return self.until_answered(load);
        }
        let mut given = self.clone();
        given
            .acked
            .extend(late.iter().flat_map(|late| late.silent_until.into_iter().chain([late.silent_from])));
        self.acked.extend(late.iter().map(|late| late.arrived));
        let mut found = self.until_answered(load);
        for outage in
            longer_reading(std::mem::take(&mut found.outages), &given.until_answered(load).outages, usual)
        {
            found.note(outage);
        }
        found
    }

    /// Each client's sends come in order, and so do those that had no partition. A stable sort makes use of that.
    fn sort(&mut self) {
        self.wanted.sort();
        self.failed.sort();
        self.acked.sort();
    }

    /// Adds the sends that failed before they had a partition. They may be many, and each partition of their topic gets them.
    fn add_homeless(&mut self, homeless: &Observed) {
        self.last_answer = self.last_answer.max(homeless.last_answer);
        self.wanted.extend(&homeless.wanted);
        self.failed.extend(&homeless.failed);
    }

    /// What has failed for want of a leader would have failed until there was one, however long its client rests.
    fn add_leaderless(&mut self, gaps: &[Span]) {
        if gaps.is_empty() {
            return;
        }
        self.failed.sort();
        for gap in gaps {
            let first = self.failed.get(self.failed.partition_point(|(start, _)| *start < gap.start));
            let first = first.filter(|(start, _)| *start < gap.end);
            self.wanted.extend(first.map(|(start, _)| Span { start: *start, end: gap.end }));
        }
    }

    /// For writers: the end of the load does not end the wait for what they have sent.
    fn until_answered(mut self, load: Span) -> Availability {
        let next = self.acked.iter().copied().filter(|ack| *ack >= load.end).min();
        let end =
            next.into_iter().fold(self.last_answer.map_or(load.end, |last| last.max(load.end)), Instant::min);
        self.wanted.retain(|wish| wish.start < load.end);
        self.availability(Span { end, ..load })
    }

    /// What still waits after an acknowledgement is wanted anew, if no new send shows that soon: its client may wait for all answers
    /// before it sends more, as in a commit. The lists are sorted before and after.
    fn renew_long_waits(&mut self) {
        self.long.sort_unstable();
        let (mut long, mut until) = (self.long.iter().peekable(), Instant::START);
        let mut renewed = Vec::new();
        for (place, ack) in self.acked.iter().enumerate() {
            while let Some(one) = long.next_if(|one| one.start < *ack) {
                until = until.max(one.end);
            }
            let next_wish = || self.wanted.get(self.wanted.partition_point(|one| one.start < *ack));
            let is_far = |at: Instant| at.since(*ack) >= KEPT_MIN;
            if is_far(until)
                && self.acked.get(place + 1).is_none_or(|next| is_far(*next))
                && next_wish().is_none_or(|one| is_far(one.start))
            {
                renewed.push(Span { start: *ack, end: until });
            }
        }
        self.wanted.append(&mut renewed);
        self.wanted.sort();
    }

    fn availability(mut self, load: Span) -> Availability {
        self.sort();
        self.renew_long_waits();
        let mut found = Availability::default();
        let mut wanted = self.wanted.into_iter().peekable();
        let mut failures = self.failed.into_iter().peekable();
        let within = self.acked.into_iter().take_while(|ack| *ack <= load.end);
        for (next, is_answer) in within.map(|ack| (ack, true)).chain([(load.end, false)]) {
            let mut waited: Option<Span> = None;
            // Until when somebody had no answer at all.
            let mut unanswered = Instant::START;
            // What is wanted from an answer on waits for the next.
            while let Some(one) = wanted.next_if(|one| one.start < next) {
                let own = Span { start: one.start, end: one.end.min(next) };
                while failures.next_if(|(start, _)| *start < one.start).is_some() {}
                // A wish with an end of its own may begin with a send that fails, and is not that send.
                let failed = failures.peek().filter(|(start, _)| one == lasting(*start)).map(|(_, at)| at.0);
                let rest = own.start.since(unanswered);
                let gets_through = failed.is_none() && is_answer && next.since(own.start) < rest;
                if let Some(known) = waited.as_mut().filter(|_| gets_through && rest >= REST_MIN) {
                    known.end = known.end.min(unanswered.max(known.start));
                }
                unanswered = unanswered.max(failed.map_or(own.end, |failed| own.end.min(failed)));
                match &mut waited {
                    Some(known) if own.start <= known.end => known.end = known.end.max(own.end),
                    // Before this one nobody waited for a while.
                    _ => waited.replace(own).into_iter().for_each(|before| found.note(before)),
                }
            }
            let given_up = self.healed.map(|healed| healed.max(unanswered));
            if let Some((last, over)) = waited.as_mut().zip(given_up)
                && !is_answer
                && next.since(over) >= REST_MIN
            {
                last.end = last.end.min(over.max(last.start));
            }
            waited.into_iter().filter(|last| last.start < next).for_each(|last| found.note(last));
        }
        found
    }
}

/// A wish that nobody gives up.
fn lasting(from: Instant) -> Span {
    Span { start: from, end: Instant::from_nanos(u64::MAX) }
}

impl Availability {
    fn note(&mut self, outage: Span) {
        if self.longest.is_none_or(|longest| longest.length() < outage.length()) {
            self.longest = Some(outage);
        }
        if outage.length() >= KEPT_MIN {
            self.outages.push(outage);
        }
    }
}

/// Measures every consumer without a group: a record it has not read yet is wanted from its acknowledgement on, in each
/// partition of its own. So a consumer with nothing to read has no outage, nor one that has a record before its producer
/// has the answer. Who reads committed records wants those of a transaction once it is committed.
pub(super) fn readers(plan: &Plan, run: &RunOutcome, load: Span) -> BTreeMap<Explanation, Availability> {
    let mut readable: BTreeMap<&TopicPartition, Vec<&Send>> = BTreeMap::new();
    for (_, send) in run.history.load_sends() {
        if let Some((partition, _)) = send.acknowledged() {
            readable.entry(partition).or_default().push(send);
        }
    }
    let committed = committed(&run.history);
    let mut found: BTreeMap<Explanation, Availability> = BTreeMap::new();
    let steps = LazyCell::new(|| steps(&run.view, |partition| readable.contains_key(partition)));
    // A consumer that starts again is another reader, but nobody waits for the one that has ended.
    let mut consumers: BTreeMap<&str, Vec<&Reader>> = BTreeMap::new();
    for reader in run.history.readers.iter().filter(|reader| reader.name != "final") {
        consumers.entry(&reader.name).or_default().push(reader);
    }
    for lives in consumers.values() {
        let reader = lives[0];
        let mut reads: BTreeMap<u32, Vec<(Instant, Offset)>> = BTreeMap::new();
        for read in lives.iter().flat_map(|life| &life.reads) {
            let polls = reads.entry(read.partition).or_default();
            // Of the records that come together the last says it all.
            polls.pop_if(|(at, offset)| *at == read.at && *offset < read.offset);
            polls.push((read.at, read.offset));
        }
        for (index, partition) in (0..).zip(&reader.partitions) {
            let Some(wanted) = readable.get(partition) else { continue };
            let read = reads.remove(&index).unwrap_or_default();
            let progress = Progress::of(read.iter().map(|(at, offset)| (*at, offset.next())));
            let acked: Vec<Instant> = read.iter().map(|(at, _)| *at).collect();
            let table = plan.consumers.iter().find(|table| table.name == reader.name);
            let reads_committed = table.is_some_and(|table| table.config.read_committed);
            let reads = acked.clone();
            let missing = wanted.iter().filter_map(|send| {
                let (at, (_, offset)) = send.completed.zip(send.acknowledged())?;
                let at = match committed.get(&send.record).filter(|_| reads_committed) {
                    None => at,
                    Some(committed) => (*committed)?.max(at),
                };
                let read = offset.and_then(|offset| progress.passed(offset));
                read.is_none_or(|read| read > at).then(|| lasting(at))
            });
            let wanted = missing.collect();
            let one = Observed { wanted, acked, ..Observed::default() }.availability(load);
            let setting = table.zip(one.longest).and_then(|(table, span)| {
                let timeout = table.config.request_timeout;
                let of_transaction = || {
                    held_up_by_a_transaction(table, &run.finished(plan), span, load.end).map(Cause::millis)
                };
                let of_request =
                    || waited(&reads, span, timeout).then(|| Cause::millis(table.request_timeout_setting()));
                let of_replicas = || {
                    (span.length() >= KEPT_MIN)
                        .then(|| below_minimum(plan, (*steps).get(partition)?, partition, span))?
                };
                let of_quota = || {
                    let mut faults = run.faults.iter().filter_map(|fault| super::active(fault, load.end));
                    let is_it = span.length() >= KEPT_MIN && !faults.any(|fault| fault.overlaps(&span));
                    table.quota.filter(|_| is_it).map(|quota| Cause::setting("consumer_byte_rate", quota))
                };
                // Without a group it has no committed offset to begin at.
                let of_position = || {
                    (reads.is_empty() && table.config.auto_offset_reset == OffsetReset::None)
                        .then(|| Cause::setting("auto.offset.reset", table.offset_reset()))
                };
                of_position()
                    .or_else(of_transaction)
                    .or_else(of_quota)
                    .or_else(of_replicas)
                    .or_else(of_request)
            });
            let consumer = Cause::Consumer { name: reader.name.clone() };
            let name = match setting {
                Some(setting) => {
                    Explanation { text: format!("{consumer}: {setting}"), causes: vec![consumer, setting] }
                }
                None => consumer.into(),
            };
            let all = found.entry(name).or_default();
            if one.longest.map(|span| span.length()) > all.longest.map(|span| span.length()) {
                all.longest = one.longest;
            }
            all.outages.extend(one.outages);
        }
    }
    found
}

/// When the records of transactions were committed, as far as they were.
pub(super) fn committed(history: &History) -> BTreeMap<RecordId, Option<Instant>> {
    let records = history.transactions.iter().flat_map(|one| {
        let at = one.ended.filter(|_| one.end == TransactionEnd::Committed);
        one.records.clone().map(move |sequence| (RecordId { producer: one.producer, sequence }, at))
    });
    records.collect()
}

/// Whether a reader waited for one answer that never came: it got nothing for as long as `request.timeout.ms`, and then
/// went on at once.
fn waited(reads: &[Instant], outage: Span, timeout: Duration) -> bool {
    let before = reads.iter().rev().find(|read| **read < outage.end);
    let silence = before.map_or(Duration::ZERO, |before| outage.end.since(*before));
    reads.contains(&outage.end) && timeout <= silence && silence <= timeout + timeout / 5
}

/// By partition, and by client.
pub(super) type Found = (BTreeMap<TopicPartition, Availability>, BTreeMap<String, Availability>);

/// Measures every partition that was written and every client that wrote.
pub(super) fn measure(
    plan: &Plan,
    run: &RunOutcome,
    (load, usual): (Span, Duration),
    (pauses, lingering): (&Pauses, &Lingering),
    started: &Started,
) -> Found {
    let mut partitions: BTreeMap<TopicPartition, Observed> = BTreeMap::new();
    for topic in plan.topics.iter().filter(|topic| plan.writers().any(|one| *one.topic == topic.name)) {
        let added = run.view.added_partitions.keys().filter(|name| name.topic == topic.name).cloned();
        let names =
            (0..topic.partitions).map(|index| TopicPartition::new(topic.name.as_str(), index)).chain(added);
        partitions.extend(names.map(|name| (name, Observed::default())));
    }
    let mut clients: BTreeMap<&str, Observed> = BTreeMap::new();
    let mut homeless: BTreeMap<&TopicName, Observed> = BTreeMap::new();
    let leaderless = without_leader(&run.view);
    // When records were wanted that may go to any partition.
    let mut free: BTreeMap<&TopicName, Vec<Instant>> = BTreeMap::new();
    let mut taken: BTreeMap<&TopicName, Vec<Instant>> = BTreeMap::new();
    for (_, send) in run.history.load_sends() {
        if let (Some((partition, _)), Some(at)) = (send.acknowledged(), send.completed) {
            taken.entry(&partition.topic).or_default().push(at);
        }
    }
    for times in taken.values_mut() {
        times.sort();
        times.dedup();
        times.shrink_to_fit();
    }
    let load_producers = run.history.producers.iter().zip(&run.history.sends);
    for (producer, sends) in load_producers.filter(|(producer, _)| producer.table.is_some()) {
        let client = clients.entry(producer.name.as_str()).or_default();
        let table = plan.writers().find(|table| producer.table.as_deref() == Some(table.name));
        let mut answers: Vec<Instant> = sends
            .iter()
            .filter(|send| send.acknowledged().is_some())
            .filter_map(|send| send.completed)
            .collect();
        answers.sort();
        let mut free_of_it = Vec::new();
        let first = sends.first().map_or(0, |send| send.record.producer);
        let started = started.get(&first).copied().unwrap_or(Instant::START);
        for send in sends {
            // What a client wants before its first answer is its start; the answers show all the same that somebody can write.
            let since = run.history.wanted(send);
            let is_start = since < started;
            let mut wanted = if is_start { Vec::new() } else { pauses.waits(&producer.name, send, since) };
            let acked = send.acknowledged().zip(send.completed);
            // It waits for its turn until the last answer before the client was called.
            let earlier = answers.partition_point(|at| *at <= send.invoked).checked_sub(1);
            let turn = earlier.and_then(|last| answers.get(last)).copied().unwrap_or(Instant::START);
            let linger = lingering.at_most(send).saturating_sub(LINGER_COUNTED);
            for span in &mut wanted {
                span.start = span.start.max(turn).after(linger).min(span.end);
            }
            // A batch may go before its time.
            wanted.retain(|span| acked.is_none_or(|(_, at)| span.start < at));
            client.note(&wanted, send, run, load);
            if send.key.is_none() {
                free_of_it.extend(wanted.iter().map(|span| span.start));
                // Before the client was called no partition was chosen: an answer to anybody shows that the topic takes records.
                let of_topic = table.and_then(|table| taken.get(table.topic)).map_or(&[][..], Vec::as_slice);
                let until = of_topic.partition_point(|answer| *answer <= send.invoked);
                let before = until.checked_sub(1).and_then(|last| of_topic.get(last));
                for span in &mut wanted {
                    span.start = span.start.max(*before.unwrap_or(&span.start)).min(span.end);
                }
            }
            client.acked.extend(acked.map(|(_, at)| at));
            let chosen = table
                .zip(send.placed)
                .map(|(table, partition)| TopicPartition { topic: table.topic.clone(), partition });
            let partition = acked.map(|((partition, _), _)| partition).or(chosen.as_ref());
            match partition.and_then(|partition| partitions.get_mut(partition)) {
                Some(partition) if let Some(late) = Late::of(send, &run.view, usual) => {
                    partition.note_late(&wanted, late, load);
                }
                Some(partition) => {
                    partition.note(&wanted, send, run, load);
                    partition.acked.extend(acked.map(|(_, at)| at));
                }
                None if let Some(table) = table => {
                    homeless.entry(table.topic).or_default().note(&wanted, send, run, load);
                }
                None => {}
            }
        }
        if let Some(table) = table {
            free.entry(table.topic).or_default().append(&mut free_of_it);
        }
    }
    free.values_mut().for_each(|times| times.sort());
    homeless.values_mut().for_each(Observed::sort);
    let healed =
        run.faults.iter().filter_map(|fault| super::active(fault, load.end)).map(|time| time.end).max();
    let of = |found: Observed, healed| Observed { healed, ..found }.of_writers(load, usual);
    let of_partition = |(partition, mut observed): (TopicPartition, Observed)| {
        let gaps = leaderless.get(&partition).map_or(&[][..], Vec::as_slice);
        let free = free.get(&partition.topic).map_or(&[][..], Vec::as_slice);
        for gap in gaps {
            let first = free.get(free.partition_point(|at| *at < gap.start));
            observed
                .wanted
                .extend(first.filter(|at| **at < gap.end).map(|at| Span { start: *at, end: gap.end }));
        }
        if let Some(homeless) = homeless.get(&partition.topic) {
            observed.add_homeless(homeless);
        }
        observed.add_leaderless(gaps);
        (partition, of(observed, healed))
    };
    let partitions = partitions.into_iter().map(of_partition).collect();
    // A client that sends nothing more may be dead: its last failure ends its wait, whatever faults go on.
    let clients =
        clients.into_iter().map(|(name, found)| (name.to_owned(), of(found, Some(load.start)))).collect();
    (partitions, clients)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(values: &[u64]) -> Vec<Instant> {
        values.iter().map(|value| Instant::from_nanos(value * 1_000_000)).collect()
    }

    fn longest(wanted: &[u64], acked: &[u64]) -> Option<u64> {
        longest_of(millis(wanted).into_iter().map(lasting).collect(), acked)
    }

    fn longest_of(wanted: Vec<Span>, acked: &[u64]) -> Option<u64> {
        let load = Span { start: Instant::START, end: Instant::from_nanos(10_000_000_000) };
        let observed = Observed { wanted, acked: millis(acked), ..Observed::default() };
        observed.availability(load).longest.map(|span| span.length().as_millis() as u64)
    }

    #[test]
    fn a_client_that_is_switched_off_waits_no_longer() {
        let span = |from: u64, until: u64| {
            let ends = millis(&[from, until]);
            Span { start: ends[0], end: ends[1] }
        };
        let died = vec![span(10, 12), span(5_000, u64::MAX / 1_000_000)];
        assert_eq!(longest_of(died.clone(), &[5_004]), Some(4));
        let another_waits = [died, vec![span(11, u64::MAX / 1_000_000)]].concat();
        assert_eq!(longest_of(another_waits, &[5_004]), Some(4_994));
    }

    #[test]
    fn a_client_that_rests_has_no_outage() {
        assert_eq!(longest(&[0, 1_000, 9_000], &[2, 1_003, 9_002]), Some(3));
    }

    #[test]
    fn an_outage_counts_from_the_first_send_that_had_to_wait() {
        assert_eq!(longest(&[0, 10, 20, 5_000], &[1, 4_010, 4_011, 5_001]), Some(4_000));
    }

    #[test]
    fn an_outage_that_never_ends_lasts_until_the_load_ends() {
        assert_eq!(longest(&[0, 10, 4_000], &[1, 11]), Some(6_000));
    }

    #[test]
    fn a_writer_waits_beyond_the_load_for_its_answer() {
        let longest = |wanted: &[u64], acked: &[u64], last_answer: u64| {
            let wanted = millis(wanted).into_iter().map(lasting).collect();
            let ends = millis(&[10_000, last_answer]);
            let observed =
                Observed { wanted, acked: millis(acked), last_answer: Some(ends[1]), ..Observed::default() };
            let load = Span { start: Instant::START, end: ends[0] };
            observed.until_answered(load).longest.map(|span| span.length().as_millis())
        };
        assert_eq!(longest(&[0, 9_500], &[1, 18_000], 19_000), Some(8_500));
        assert_eq!(longest(&[0, 9_500], &[1], 14_500), Some(5_000), "it fails in the end");
        assert_eq!(longest(&[0, 11_000], &[1, 18_000], 1), Some(1), "that one was wanted after the load");
    }

    #[test]
    fn before_a_rest_an_outage_ends_with_the_last_failure() {
        let failing = |wanted: u64, failed: u64| {
            let times = millis(&[wanted, failed]);
            Observed {
                wanted: vec![lasting(times[0])],
                failed: vec![(times[0], Reverse(times[1]))],
                ..Observed::default()
            }
        };
        let longest = |homeless: [Observed; 2], leaderless: &[Span]| {
            let at = millis(&[9_000, 9_002, 10_000]);
            let mut all =
                Observed { wanted: vec![lasting(at[0])], acked: vec![at[1]], ..Observed::default() };
            homeless.iter().for_each(|one| all.add_homeless(one));
            all.add_leaderless(leaderless);
            all.availability(Span { start: Instant::START, end: at[2] })
                .longest
                .map(|it| it.length().as_millis())
        };
        assert_eq!(longest([failing(500, 900), failing(100, 200)], &[]), Some(800));
        assert_eq!(longest([failing(100, 200), failing(100, 700)], &[]), Some(600));
        assert_eq!(longest([failing(100, 700), failing(100, 200)], &[]), Some(600));
        let gap = millis(&[400, 3_000]);
        let leaderless = [Span { start: gap[0], end: gap[1] }];
        assert_eq!(longest([failing(500, 900), failing(100, 200)], &leaderless), Some(2_900));
    }

    #[test]
    fn what_is_wanted_from_an_answer_on_waits_for_the_next() {
        assert_eq!(longest(&[0, 10], &[10, 9_010]), Some(9_000));
    }

    #[test]
    fn nothing_wanted_is_no_outage_of_zero() {
        assert_eq!(longest(&[], &[]), None);
    }
}
