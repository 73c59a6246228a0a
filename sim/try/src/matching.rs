//! Which outputs an input should have, as learned in the calm phase.
//!
//! The application may filter or route its inputs, as long as the line of the file decides that. A record lacks an output only if
//! another record from the same line has one.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::{Evidence, Line, Record, Sink};

/// What the calm phase has shown of one sink.
#[derive(Clone, Debug)]
pub(crate) struct Match {
    /// The inputs that were found in it, and the records that it had.
    pub(crate) matched: u64,
    pub(crate) written: u64,
    /// Whether the line of an input decides if it is there.
    pub(crate) is_usable: bool,
    /// The outputs of each input, if that number is constant.
    pub(crate) each: Option<u32>,
    /// The lines that have none.
    filtered: BTreeSet<Line>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Learned {
    /// The records of the calm phase.
    pub(crate) inputs: u64,
    pub(crate) sinks: BTreeMap<Sink, Match>,
    /// Whether outputs may wait for later inputs.
    pub(crate) buffers: bool,
}

impl Learned {
    /// From the first `records`.
    pub(crate) fn new(evidence: &Evidence, records: usize) -> Learned {
        let calm = || {
            evidence.records[..records]
                .iter()
                .filter(|record| evidence.is_delivered(record))
                .filter_map(|record| Some((record.line?, record)))
        };
        let of_sink = |(sink, written): (&Sink, &u64)| {
            let mut lines: BTreeMap<Line, (u64, u64)> = BTreeMap::new();
            for (line, record) in calm() {
                let (with, without) = lines.entry(line).or_default();
                *(if record.outputs.contains_key(sink) { with } else { without }) += 1;
            }
            let counts: BTreeSet<u32> =
                calm().filter_map(|(_, record)| record.outputs.get(sink).copied()).collect();
            let found = Match {
                matched: lines.values().map(|(with, _)| with).sum(),
                written: *written,
                is_usable: !counts.is_empty()
                    && lines.values().all(|counts| matches!(counts, (_, 0) | (0, 2..))),
                each: counts.first().copied().filter(|_| counts.len() == 1),
                filtered: lines.iter().filter(|(_, (with, _))| *with == 0).map(|(line, _)| *line).collect(),
            };
            (sink.clone(), found)
        };
        Learned {
            inputs: calm().count() as u64,
            sinks: evidence.written.iter().map(of_sink).collect(),
            buffers: records < evidence.records.len(),
        }
    }

    pub(crate) fn usable(&self) -> impl Iterator<Item = (&Sink, &Match)> {
        self.sinks.iter().filter(|(_, found)| found.is_usable)
    }

    /// Whether a record is likely to get an output in a topic. That is enough to wait for it, and not to blame anybody.
    pub(crate) fn awaits_output(&self, record: &Record) -> bool {
        record.line.is_some()
            && !self.buffers
            && self.usable().any(|(sink, found)| *sink != Sink::Listed && found.filtered.is_empty())
    }

    /// A record that is in a topic which only faults have brought up, such as a dead letter queue, was dealt with.
    fn lacks<'l>(&'l self, record: &'l Record) -> impl Iterator<Item = (&'l Sink, &'l Match)> {
        let is_set_aside = record.outputs.keys().any(|sink| !self.sinks.contains_key(sink));
        self.usable().filter(move |(sink, _)| !is_set_aside && !record.outputs.contains_key(sink))
    }

    fn productive(evidence: &Evidence) -> BTreeSet<(Line, &Sink)> {
        evidence
            .records
            .iter()
            .flat_map(|record| record.outputs.keys().filter_map(|sink| Some((record.line?, sink))))
            .collect()
    }

    /// Each record that lacks an output, with a sink that lacks it.
    pub(crate) fn missing(&self, evidence: &Evidence) -> BTreeMap<usize, Sink> {
        let productive = Learned::productive(evidence);
        let lacking = |(index, record): (usize, &Record)| {
            let line = record.line.filter(|_| record.place.is_some())?;
            let (sink, _) = self.lacks(record).find(|(sink, found)| {
                !found.filtered.contains(&line) && productive.contains(&(line, sink))
            })?;
            Some((index, sink.clone()))
        };
        evidence.records.iter().enumerate().filter_map(lacking).collect()
    }

    /// The lines that have had no output so far, and are not known to be filtered. Another record from each tells which it is.
    pub(crate) fn doubtful(&self, evidence: &Evidence) -> BTreeSet<Line> {
        let productive = Learned::productive(evidence);
        let is_open = |record: &Record, line: Line| {
            self.lacks(record)
                .any(|(sink, found)| !found.filtered.contains(&line) && !productive.contains(&(line, sink)))
        };
        evidence
            .records
            .iter()
            .filter_map(|record| record.line.filter(|line| is_open(record, *line)))
            .collect()
    }

    /// The records with more outputs than in the calm phase; `None` if that cannot be told. Only lines of the calm phase are known
    /// to have that many, so of the others the record with the fewest counts.
    pub(crate) fn repeated(&self, evidence: &Evidence) -> Option<BTreeSet<usize>> {
        let mut repeated = None;
        for (sink, each) in self.usable().filter_map(|(sink, found)| Some((sink, found.each?))) {
            let counts = || {
                evidence
                    .records
                    .iter()
                    .enumerate()
                    .filter_map(|(index, record)| Some((index, record.line?, *record.outputs.get(sink)?)))
            };
            let mut fewest: BTreeMap<Line, u32> = BTreeMap::new();
            for (_, line, count) in counts() {
                fewest.entry(line).and_modify(|least| *least = count.min(*least)).or_insert(count);
            }
            let more =
                counts().filter(|(_, line, count)| *count > each.max(fewest[line])).map(|(index, ..)| index);
            repeated.get_or_insert_with(BTreeSet::new).extend(more);
        }
        repeated
    }

    /// The lines of which every record has more outputs than those of the calm phase.
    pub(crate) fn maybe_repeated(&self, evidence: &Evidence) -> BTreeSet<Line> {
        let has_more = |record: &Record| {
            self.usable()
                .any(|(sink, found)| found.each.is_some_and(|each| record.outputs.get(sink) > Some(&each)))
        };
        let lines = |more: bool| {
            evidence
                .records
                .iter()
                .filter(|record| !record.outputs.is_empty() && has_more(record) == more)
                .filter_map(|record| record.line)
                .collect::<BTreeSet<_>>()
        };
        &lines(true) - &lines(false)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_engine::id::TopicPartition;
    use tribunal_engine::offset::Offset;

    use super::*;

    /// Adds a delivered record for each line, with so many outputs in a topic.
    fn add(evidence: &mut Evidence, topic: &str, records: &[(usize, u32)]) {
        for (line, outputs) in records {
            let (index, partition) = (evidence.records.len(), TopicPartition::new("in", 0));
            evidence.records.push(Record { line: Some((0, *line)), ..Record::default() });
            evidence.acknowledged(index, partition.clone(), Offset(index as i64));
            evidence.logs.get_mut(&partition).unwrap().slots[index].first_delivery = Some(Duration::ZERO);
            (0..*outputs)
                .for_each(|_| evidence.output(Duration::ZERO, &topic.into(), BTreeSet::from([index])));
        }
    }

    fn after(calm: &[(usize, u32)], later: &[(usize, u32)]) -> (Learned, Evidence) {
        let mut evidence = Evidence::default();
        add(&mut evidence, "out", calm);
        let learned = Learned::new(&evidence, evidence.records.len());
        add(&mut evidence, "out", later);
        (learned, evidence)
    }

    #[test]
    fn a_filtered_line_lacks_nothing_and_another_does() {
        let (learned, evidence) = after(&[(0, 1), (1, 0), (0, 1), (1, 0)], &[(1, 0), (0, 0), (0, 2)]);
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [5]);
        assert_eq!(learned.repeated(&evidence), Some(BTreeSet::from([6])));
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
            learned.missing(&evidence).is_empty() && learned.repeated(&evidence) == Some(BTreeSet::new())
        );
        assert_eq!((learned.doubtful(&evidence).len(), learned.maybe_repeated(&evidence).len()), (2, 2));
        add(&mut evidence, "out", &[(7, 1), (8, 0), (5, 1), (6, 2)]);
        assert_eq!(learned.missing(&evidence).into_keys().collect::<Vec<_>>(), [2]);
        assert_eq!(learned.repeated(&evidence), Some(BTreeSet::from([4])));
    }

    #[test]
    fn a_record_in_a_dead_letter_queue_is_not_lost() {
        let (learned, mut evidence) = after(&[(0, 1), (0, 1)], &[]);
        add(&mut evidence, "dead-letters", &[(0, 1)]);
        assert!(learned.missing(&evidence).is_empty());
    }
}
