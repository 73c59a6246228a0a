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
                let first = format!(
                    "The output at {} should follow the one at {}, whose input has the same key. {advice}",
                    in_words(own),
                    in_words(before)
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
