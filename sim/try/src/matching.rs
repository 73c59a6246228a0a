//! Which outputs an input should have, as learned from records that met no fault.
//!
//! The application may filter or route its inputs, as long as the line of the file decides that. A record lacks an output only if
//! another record from the same line has one, or the user has said that every record must have it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_engine::id::TopicName;

use crate::evidence::{Evidence, Line, Record, Sink};

/// What records without faults have shown of one sink.
#[derive(Clone, Debug)]
pub(crate) struct Match {
    /// Those records, how many of them were found in it, and the records that it got meanwhile.
    pub(crate) inputs: u64,
    pub(crate) matched: u64,
    pub(crate) written: u64,
    /// Whether the line of an input decides if it is there.
    pub(crate) is_usable: bool,
    is_required: bool,
    /// The outputs of each input of a line, where that number is constant.
    each: BTreeMap<Line, u32>,
    /// The lines that have none.
    filtered: BTreeSet<Line>,
    /// In a pipeline, the topic of the application from which its records come.
    pub(crate) source: Option<TopicName>,
}

impl Match {
    /// Whether the records of one line get different numbers of outputs.
    pub(crate) fn varies(&self) -> bool {
        self.each.is_empty()
    }

    /// Whether a record has fewer outputs than others of its line had.
    fn lacks(&self, record: &Record, sink: &Sink) -> bool {
        record.line.is_some_and(|line| {
            !self.filtered.contains(&line) && record.count(sink) < self.each.get(&line).copied().unwrap_or(1)
        })
    }

    /// The most outputs that a record of a line is known to have without faults. For a line that had none then, that of any other.
    fn most(&self, line: Line) -> Option<u32> {
        self.each.get(&line).or_else(|| self.each.values().min()).copied()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Learned {
    pub(crate) sinks: BTreeMap<Sink, Match>,
    calm_records: usize,
    /// The sinks for which records were sent again after the faults.
    examined: BTreeSet<Sink>,
    /// Whether outputs may wait for later inputs.
    pub(crate) buffers: bool,
    /// What the user has said of topics.
    required: BTreeSet<TopicName>,
    dead_letters: BTreeSet<TopicName>,
}

/// The last topic of the application from which each of these records was fetched before it was written to the sink.
fn source(evidence: &Evidence, records: &[&Record], sink: &Sink) -> Option<TopicName> {
    let writers = sink.topic().and_then(|topic| evidence.targets.get(topic)).map(|target| &target.instances);
    let last_fetch = |topic: &TopicName| {
        let fetched = |record: &&Record| {
            let at = evidence.logs.slot(record.places_in(Some(topic)).first()?)?.first_delivery?;
            record.output(sink)?.first_attempt.is_none_or(|attempt| at <= attempt).then_some(at)
        };
        let is_read_by_writer = evidence
            .logs
            .readers(topic)
            .any(|(_, group)| writers.is_none_or(|writers| !writers.is_disjoint(&group.instances)));
        let times =
            records.iter().filter(|record| record.has(sink)).map(fetched).collect::<Option<Vec<_>>>()?;
        times.into_iter().max().filter(|_| is_read_by_writer && sink.topic() != Some(topic))
    };
    evidence
        .outputs()
        .filter_map(|(topic, _)| Some((last_fetch(topic)?, topic)))
        .max()
        .map(|(_, topic)| topic.clone())
}

impl Learned {
    pub(crate) fn new(required: &BTreeSet<TopicName>, dead_letters: &BTreeSet<TopicName>) -> Learned {
        Learned { required: required.clone(), dead_letters: dead_letters.clone(), ..Learned::default() }
    }

    /// The sinks that were first written, or first had a number, after the last records without faults.
    pub(crate) fn unknown<'e>(&self, evidence: &'e Evidence) -> impl Iterator<Item = &'e Sink> {
        evidence.written.keys().filter(|sink| {
            let is_named = sink.topic().is_some_and(|topic| self.dead_letters.contains(topic));
            let has_changed =
                |found: &Match| found.matched == 0 && evidence.records.iter().any(|record| record.has(sink));
            !is_named && !self.examined.contains(sink) && self.sinks.get(sink).is_none_or(has_changed)
        })
    }

    fn of_sink(&self, evidence: &Evidence, window: Range<usize>, sink: &Sink, written: u64) -> Match {
        let mut calm: Vec<&Record> = evidence.records[window]
            .iter()
            .filter(|record| record.line.is_some() && evidence.is_delivered(record))
            .collect();
        let source = source(evidence, &calm, sink);
        calm.retain(|record| source.is_none() || !evidence.is_before_its_reader(record));
        let mut lines: BTreeMap<Option<Line>, (u64, u64)> = BTreeMap::new();
        for record in &calm {
            let (with, without) = lines.entry(record.line).or_default();
            *(if record.has(sink) { with } else { without }) += 1;
        }
        let mut counts: BTreeMap<Line, BTreeSet<u32>> = BTreeMap::new();
        for (line, record) in
            calm.iter().filter(|record| record.has(sink)).filter_map(|record| Some((record.line?, record)))
        {
            counts.entry(line).or_default().insert(record.count(sink));
        }
        // If one line varies, the others may be constant by chance.
        let is_constant = counts.values().all(|counts| counts.len() == 1);
        let is_required = sink.topic().is_some_and(|topic| self.required.contains(topic));
        Match {
            inputs: calm.len() as u64,
            matched: lines.values().map(|(with, _)| with).sum(),
            written,
            is_usable: !counts.is_empty()
                && (is_required || lines.values().all(|counts| matches!(counts, (_, 0) | (0, 2..)))),
            is_required,
            each: counts
                .iter()
                .filter(|_| is_constant)
                .filter_map(|(line, counts)| Some((*line, *counts.first()?)))
                .collect(),
            filtered: lines
                .iter()
                .filter(|(_, (with, _))| *with == 0 && !is_required)
                .filter_map(|(line, _)| *line)
                .collect(),
            source,
        }
    }

    /// Learns the unknown sinks from records that met no fault. `before` is what the sinks had until then; it is empty for the calm
    /// phase.
    pub(crate) fn learn(&mut self, evidence: &Evidence, window: Range<usize>, before: &BTreeMap<Sink, u64>) {
        if window.start == 0 {
            self.calm_records = window.end;
        }
        for sink in self.unknown(evidence).collect::<Vec<_>>() {
            let written = evidence.written[sink].saturating_sub(before.get(sink).copied().unwrap_or(0));
            // One that has records of the calm phase is an output, even if it has got none since.
            let is_early =
                written == 0 && evidence.records[..self.calm_records].iter().any(|record| record.has(sink));
            let found = self.of_sink(
                evidence,
                if is_early { 0..self.calm_records } else { window.clone() },
                sink,
                written,
            );
            if written > 0 || is_early || *sink == Sink::Listed || found.is_required {
                self.sinks.insert(sink.clone(), found);
            }
            if window.start > 0 {
                self.examined.insert(sink.clone());
            }
        }
    }

    pub(crate) fn usable(&self) -> impl Iterator<Item = (&Sink, &Match)> {
        self.sinks.iter().filter(|(_, found)| found.is_usable)
    }

    /// How many topics of the application lie before a sink.
    pub(crate) fn depth(&self, sink: &Sink) -> usize {
        let before = |sink: &Sink| self.sinks.get(sink)?.source.clone().map(Sink::Topic);
        std::iter::successors(before(sink), before).take(self.sinks.len()).count()
    }

    /// The sinks that a record is likely to reach next, from a topic of the application or else from its input. That is enough to wait
    /// for it, and not to blame anybody.
    pub(crate) fn next<'l>(
        &'l self,
        record: &'l Record,
        from: Option<&'l TopicName>,
    ) -> impl Iterator<Item = (&'l Sink, bool)> {
        let is_next = move |found: &Match| {
            found.source.as_ref() == from && record.line.is_some_and(|line| !found.filtered.contains(&line))
        };
        self.usable()
            .filter(move |(_, found)| is_next(found))
            .map(|(sink, found)| (sink, !self.buffers && *sink != Sink::Listed && found.filtered.is_empty()))
    }

    /// Whether a topic is still due to get a record from there.
    pub(crate) fn awaits_output(&self, record: &Record, from: Option<&TopicName>) -> bool {
        self.next(record, from).any(|(sink, is_prompt)| is_prompt && !record.has(sink))
    }

    /// The topics that the user has named, and those that only faults have brought up, unless records go on from there.
    pub(crate) fn dead_letter_queues(&self, evidence: &Evidence) -> BTreeSet<Sink> {
        let goes_on = |record: &Record, topic: &TopicName| {
            let fetched = record
                .places_in(Some(topic))
                .first()
                .and_then(|place| evidence.logs.slot(place)?.first_delivery);
            let is_later = |sink: &Sink| {
                let is_due_anyway = self.sinks.get(sink).is_some_and(|found| found.source.is_some());
                let written = record.output(sink).and_then(|output| output.last_attempt);
                sink.topic() != Some(topic) && !is_due_anyway && (*sink == Sink::Listed || written > fetched)
            };
            fetched.is_some() && record.sinks().any(is_later)
        };
        let is_for_retries = |topic: &TopicName| {
            evidence.logs.is_read(topic) && evidence.records.iter().any(|record| goes_on(record, topic))
        };
        let late =
            evidence.written.keys().filter(|sink| !self.sinks.contains_key(sink)).filter_map(Sink::topic);
        late.filter(|topic| !is_for_retries(topic))
            .chain(&self.dead_letters)
            .cloned()
            .map(Sink::Topic)
            .collect()
    }

    /// The sinks that each record may have to be in, and is not. One in a dead letter queue was dealt with.
    fn lacks<'l>(&'l self, evidence: &'l Evidence) -> impl Iterator<Item = (usize, &'l Sink, bool)> {
        let (queues, mut sinks) = (self.dead_letter_queues(evidence), self.usable().collect::<Vec<_>>());
        sinks.sort_by_key(|(sink, _)| self.depth(sink));
        let productive = evidence.productive();
        let mut all = Vec::new();
        for (index, record) in evidence.records.iter().enumerate() {
            let is_due = record.is_accepted && !queues.iter().any(|queue| record.has(queue));
            for (sink, found) in sinks.iter().filter(|(sink, found)| is_due && found.lacks(record, sink)) {
                if found.source.is_none() || !evidence.is_before_its_reader(record) {
                    all.push((index, *sink, found.is_required || productive.contains(&(record.line, sink))));
                }
            }
        }
        all.into_iter()
    }

    /// Each record that lacks an output, with the first sink that lacks it.
    pub(crate) fn missing(&self, evidence: &Evidence) -> BTreeMap<usize, Sink> {
        let mut missing = BTreeMap::new();
        for (record, sink, _) in self.lacks(evidence).filter(|(.., is_certain)| *is_certain) {
            missing.entry(record).or_insert_with(|| sink.clone());
        }
        missing
    }

    /// The lines that have had no output so far, and are not known to be filtered. Another record from each tells which it is.
    pub(crate) fn doubtful(&self, evidence: &Evidence) -> BTreeSet<Line> {
        self.lacks(evidence)
            .filter(|(.., is_certain)| !is_certain)
            .filter_map(|(record, ..)| evidence.records[record].line)
            .collect()
    }

    /// The records with more outputs than without faults, each with the first such sink; `None` if that cannot be told. Only lines of
    /// the calm phase are known to have that many, so of the others the record with the fewest counts.
    pub(crate) fn repeated(&self, evidence: &Evidence) -> Option<BTreeMap<usize, Sink>> {
        let (mut repeated, mut sinks) =
            (None, self.usable().filter(|(_, found)| !found.varies()).collect::<Vec<_>>());
        sinks.sort_by_key(|(sink, _)| std::cmp::Reverse(self.depth(sink)));
        for (sink, found) in sinks {
            let counts = || {
                let records = evidence.records.iter().enumerate().filter(|(_, record)| record.has(sink));
                records.filter_map(|(index, record)| Some((index, record.line?, record.count(sink))))
            };
            let mut fewest: BTreeMap<Line, u32> = BTreeMap::new();
            for (_, line, count) in counts() {
                fewest.entry(line).and_modify(|least| *least = count.min(*least)).or_insert(count);
            }
            let more = counts()
                .filter(|(_, line, count)| Some(*count) > found.most(*line).max(Some(fewest[line])))
                .map(|(index, ..)| (index, sink.clone()));
            repeated.get_or_insert_with(BTreeMap::new).extend(more);
        }
        repeated
    }

    /// The lines of which every record has more outputs than those of the calm phase.
    pub(crate) fn maybe_repeated(&self, evidence: &Evidence) -> BTreeSet<Line> {
        let has_more = |record: &Record| {
            self.usable().any(|(sink, found)| {
                record.line.and_then(|line| found.most(line)).is_some_and(|most| record.count(sink) > most)
            })
        };
        let lines = |more: bool| {
            let records = evidence
                .records
                .iter()
                .filter(|record| record.sinks().next().is_some() && has_more(record) == more);
            records.filter_map(|record| record.line).collect::<BTreeSet<_>>()
        };
        &lines(true) - &lines(false)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_engine::id::TopicPartition;

    use super::*;

    fn write(evidence: &mut Evidence, topic: &str, record: usize) {
        evidence.targets.entry(topic.into()).or_default();
        let place = (
            TopicPartition::new(topic, 0),
            evidence.written.get(&Sink::Topic(topic.into())).map_or(0, |count| *count as usize),
        );
        evidence.output(Duration::ZERO, &place, &BTreeSet::from([record]));
    }

    /// Adds a delivered record for each line, with so many outputs in a topic.
    fn add(evidence: &mut Evidence, topic: &str, records: &[(usize, u32)]) {
        for (line, outputs) in records {
            let (index, partition) = (evidence.records.len(), TopicPartition::new("in", 0));
            evidence.records.push(Record::new(Some((0, *line)), Duration::ZERO));
            evidence.acknowledged(index, (partition.clone(), index));
            evidence.logs.partitions.get_mut(&partition).unwrap().slots[index].first_delivery =
                Some(Duration::ZERO);
            (0..*outputs).for_each(|_| write(evidence, topic, index));
        }
    }

    fn after(calm: &[(usize, u32)], later: &[(usize, u32)]) -> (Learned, Evidence) {
        let (mut evidence, mut learned) = (Evidence::default(), Learned::default());
        add(&mut evidence, "out", calm);
        learned.learn(&evidence, 0..calm.len(), &BTreeMap::new());
        add(&mut evidence, "out", later);
        (learned, evidence)
    }

    #[test]
    fn a_filtered_line_lacks_nothing_and_another_does() {
        let (learned, evidence) = after(&[(0, 1), (1, 0), (0, 1), (1, 0)], &[(1, 0), (0, 0), (0, 2)]);
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [5]);
        assert_eq!(learned.repeated(&evidence).unwrap().into_keys().collect::<Vec<_>>(), [6]);
    }

    #[test]
    fn an_application_that_drops_some_records_of_a_line_cannot_be_judged() {
        let (learned, evidence) = after(&[(0, 1), (0, 0), (0, 1)], &[(0, 0), (0, 2)]);
        assert!(learned.missing(&evidence).is_empty() && learned.repeated(&evidence).is_none());
    }

    #[test]
    fn a_new_line_is_judged_only_when_another_record_of_it_has_told() {
        let (learned, mut evidence) = after(&[(0, 1), (0, 1)], &[(7, 0), (8, 0), (5, 2), (6, 2)]);
        assert!(
            learned.missing(&evidence).is_empty() && learned.repeated(&evidence) == Some(BTreeMap::new())
        );
        assert_eq!((learned.doubtful(&evidence).len(), learned.maybe_repeated(&evidence).len()), (2, 2));
        add(&mut evidence, "out", &[(7, 1), (8, 0), (5, 1), (6, 2)]);
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [2]);
        assert_eq!(learned.repeated(&evidence).unwrap().into_keys().collect::<Vec<_>>(), [4]);
    }

    #[test]
    fn a_late_topic_is_a_dead_letter_queue_only_if_it_gets_nothing_without_faults() {
        for is_output in [false, true] {
            let (mut learned, mut evidence) = after(&[(0, 1), (0, 1)], &[]);
            add(&mut evidence, "late", &[(0, 1)]);
            let before = evidence.written.clone();
            add(&mut evidence, "out", &[(0, 1), (0, 1)]);
            (3..5).filter(|_| is_output).for_each(|record| write(&mut evidence, "late", record));
            learned.learn(&evidence, 3..5, &before);
            assert_eq!(learned.missing(&evidence).len(), if is_output { 3 } else { 0 });
            assert_eq!(learned.unknown(&evidence).count(), 0);
        }
    }

    #[test]
    fn a_record_with_only_some_of_its_outputs_lacks_the_others() {
        let (learned, evidence) = after(&[(0, 3), (1, 2), (0, 3), (1, 2)], &[(0, 1), (1, 2), (0, 3), (1, 3)]);
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [4]);
        assert_eq!(learned.repeated(&evidence).unwrap().into_keys().collect::<Vec<_>>(), [7]);
    }

    #[test]
    fn every_line_must_reach_a_required_output() {
        let (mut evidence, mut learned) =
            (Evidence::default(), Learned { required: BTreeSet::from(["out".into()]), ..Learned::default() });
        add(&mut evidence, "out", &[(0, 1), (1, 0), (0, 1), (1, 0)]);
        learned.learn(&evidence, 0..4, &BTreeMap::new());
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [1, 3]);
    }
}
