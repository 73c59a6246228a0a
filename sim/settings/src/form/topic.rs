//! The description of a topic, which several forms have.

use crate::Entry;
use crate::reader::Reader;

#[derive(Default)]
pub(super) struct Topic {
    pub(super) name: String,
    pub(super) line: usize,
    pub(super) partitions: Option<Entry>,
    pub(super) replicas: Option<Entry>,
    pub(super) placement: Vec<Vec<i32>>,
    pub(super) entries: Vec<Entry>,
}

/// Reads the chosen topic, or else the first that is not internal.
pub(super) fn read(reader: &mut Reader<'_>, mut topics: Vec<Topic>) {
    topics.sort_by_key(|topic| topic.name.starts_with('_'));
    let names: Vec<(&str, usize)> = topics.iter().map(|topic| (topic.name.as_str(), topic.line)).collect();
    let Some(chosen) = reader.choose("topic", &names) else { return };
    let topic = topics.swap_remove(chosen);
    reader.is_understood = true;
    (reader.reading.partitions, reader.reading.replicas) = (topic.partitions, topic.replicas);
    reader.reading.placement = topic.placement;
    reader.reading.topic = Some(topic.name);
    topic.entries.into_iter().for_each(|entry| reader.add(entry));
}
