//! Whether outputs keep the order of each input key.

use std::collections::BTreeMap;

use tribunal_results::application::Verdict;
use tribunal_results::format::plural;

use super::{Case, Finding};
use crate::evidence::logs::{Place, in_words};
use crate::evidence::{Record, Sink};

/// The records that have no output after that of the record before them, each with that output. Records may come again.
fn early<'r>(records: &[&'r Record], sink: &Sink) -> Vec<(&'r Place, &'r Place)> {
    let (mut found, mut last): (_, Option<&Place>) = (Vec::new(), None);
    for places in records.iter().filter_map(|record| Some(&record.output(sink)?.places)) {
        let is_next = |place: &&Place| last.is_none_or(|last| last.0 == place.0 && last.1 <= place.1);
        match places.iter().find(is_next) {
            Some(place) => last = Some(place),
            None => found.extend(places.first().zip(last)),
        }
    }
    found
}

impl Case<'_> {
    pub(super) fn order(&self) -> Finding {
        let name = ("keeps-order", "It keeps the order of each key");
        let mut keys: BTreeMap<_, Vec<&Record>> = BTreeMap::new();
        for record in &self.evidence.records {
            // A key that has moved to a new partition has no order across the two.
            if let (Some(key), [(partition, _)]) =
                (record.key.as_ref().filter(|key| !key.is_empty()), &record.places[..])
            {
                keys.entry((partition, key)).or_default().push(record);
            }
        }
        let sinks = || self.learned.usable().map(|(sink, _)| sink).filter(|sink| sink.topic().is_some());
        let pairs = || sinks().flat_map(|sink| keys.values().map(move |records| (records, sink)));
        let has_grown =
            self.faults.iter().any(|fault| fault.action == "add-partitions" && fault.affected > 0);
        let mut found: Vec<_> = pairs().flat_map(|(records, sink)| early(records, sink)).collect();
        found.retain(|(own, before)| !has_grown || own.0 == before.0);
        match found.first() {
            Some((own, before)) => {
                let advice = match own.0 == before.0 {
                    true => {
                        "Process the records of a key one after the other, and write with enable.idempotence=true."
                    }
                    false => {
                        "Partitions have no order among each other, so give the outputs the key of their input."
                    }
                };
                let number = |place: &Place| {
                    self.evidence
                        .logs
                        .slot(place)
                        .and_then(|slot| slot.record)
                        .map(|record| format!(", with the number {}", self.evidence.number(record)))
                        .unwrap_or_default()
                };
                let first = format!(
                    "The output at {}{}, should follow the one at {}{}, whose input has the same key. {advice}",
                    in_words(own),
                    number(own),
                    in_words(before),
                    number(before)
                );
                let text = format!(
                    "The application wrote the outputs of {} out of order.",
                    plural(found.len() as u64, "record")
                );
                Finding::new(name, Verdict::Broken, text).counted(found.len() as u64).because([first])
            }
            None if pairs()
                .any(|(records, sink)| records.iter().filter(|record| record.has(sink)).count() > 1) =>
            {
                Finding::new(name, Verdict::Held, "The outputs of each key are in the order of their inputs.")
            }
            None => Finding::new(
                name,
                Verdict::NotTested,
                "No two inputs with the same key were found in a topic.",
            )
            .because([
                "Use a key that repeats, such as --key 'key-${k}', and copy an input's id into its output.",
            ]),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use tribunal_engine::id::TopicPartition;

    use super::*;
    use crate::evidence::Evidence;

    /// The records of one key that are out of order, if their outputs are written like this.
    fn out_of_order(written: &[usize]) -> usize {
        let records =
            vec![Record::new(Some((0, 0)), Duration::ZERO); written.iter().max().map_or(0, |last| last + 1)];
        let mut evidence = Evidence { records, ..Evidence::default() };
        evidence.targets.entry("out".into()).or_default();
        for (offset, record) in written.iter().enumerate() {
            evidence.output(
                Duration::ZERO,
                &(TopicPartition::new("out", 0), offset),
                &BTreeSet::from([*record]),
            );
        }
        early(&evidence.records.iter().collect::<Vec<_>>(), &Sink::Topic("out".into())).len()
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn repeats_after_a_crash_are_in_order_and_a_swap_is_not(lives in prop::collection::vec((1..20usize, 0..20usize), 1..8)) {
            let (mut written, mut committed) = (Vec::new(), 0);
            for (processed, uncommitted) in lives {
                written.extend(committed..committed + processed);
                committed += processed.saturating_sub(uncommitted);
            }
            prop_assert_eq!(out_of_order(&written), 0);
            let next = written.iter().max().map_or(0, |last| last + 1);
            written.extend([next + 1, next]);
            prop_assert_eq!(out_of_order(&written), 1);
        }
    }
}
