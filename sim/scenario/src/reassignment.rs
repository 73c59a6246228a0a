//! Reassignments of partitions, and the JSON in which `kafka-reassign-partitions` reads and writes them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_engine::id::{NodeId, TopicPartition};

use crate::tree::shorten;

/// The key of a fault that names a file with the JSON.
pub(crate) const FILE_KEY: &str = "reassignment-json-file";
/// The key that has the JSON itself.
pub(crate) const TEXT_KEY: &str = "reassignment-json";

/// What `--generate` and `--execute` print before the assignment that the cluster has.
const CURRENT: &str = "Current partition replica assignment";
/// What `--generate` prints before its proposal.
const PROPOSED: &str = "Proposed partition reassignment configuration";

/// The replicas of some partitions, the preferred leader first.
pub type Assignment = BTreeMap<TopicPartition, Vec<NodeId>>;

/// Where a reassignment puts replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Placement {
    /// Where the scenario says.
    Given(Assignment),
    /// Evenly on all brokers, after the targets have been added.
    Expand,
    /// Anywhere but on the targets.
    Drain,
}

#[derive(Serialize, Deserialize)]
struct Document {
    version: Option<i64>,
    partitions: Vec<Entry>,
}

/// `log_dirs` is not read: a simulated broker has one log directory.
#[derive(Serialize, Deserialize)]
struct Entry {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
}

/// Whether a text is a reassignment, or the output of the tool.
pub(crate) fn is_one(text: &str) -> bool {
    text.contains(CURRENT) || parse(text).is_ok()
}

/// Reads the JSON, or the proposal in the output of `--generate`. An error quotes nothing but the name of a partition.
pub(crate) fn parse(text: &str) -> Result<Assignment, String> {
    let document: Option<Result<Document, _>> = match text.split_once(PROPOSED) {
        Some((_, proposal)) => serde_json::Deserializer::from_str(proposal).into_iter().next(),
        None if text.contains(CURRENT) => {
            return Err(
                "it has the current assignment and no proposed one; to roll back, save only its JSON"
                    .to_owned(),
            );
        }
        None => Some(serde_json::from_str(text)),
    };
    let lines_before = text.split_once(PROPOSED).map_or(0, |(before, _)| before.matches('\n').count());
    let document = document.ok_or("its proposal is empty")?.map_err(|error| {
        format!(
            "line {}: expected one JSON object like {}",
            lines_before + error.line(),
            r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[4,2,3]}]}"#
        )
    })?;
    if let Some(version) = document.version.filter(|version| *version != 1) {
        return Err(format!("it has version {version}, and Kafka reads only version 1"));
    }
    let mut assignment = Assignment::new();
    for Entry { topic, partition, replicas } in document.partitions {
        let replicas = replicas.into_iter().map(NodeId).collect();
        if assignment.insert(TopicPartition::new(topic.as_str(), partition), replicas).is_some() {
            return Err(format!("it lists {}/{partition} twice", shorten(&topic)));
        }
    }
    if assignment.is_empty() { Err("it lists no partition".to_owned()) } else { Ok(assignment) }
}

/// The JSON of an assignment, in one line.
pub(crate) fn json(assignment: &Assignment) -> String {
    let entry = |(name, replicas): (&TopicPartition, &Vec<NodeId>)| Entry {
        topic: name.topic.to_string(),
        partition: name.partition.0,
        replicas: replicas.iter().map(|id| id.0).collect(),
    };
    let document = Document { version: Some(1), partitions: assignment.iter().map(entry).collect() };
    serde_json::to_string(&document).expect("it has only strings and numbers") + "\n"
}

/// Whether a text is exactly what [`json`] writes, and so has nothing to hide.
pub(crate) fn is_plain(text: &str) -> bool {
    parse(text).is_ok_and(|assignment| json(&assignment).trim_end() == text.trim_end())
}
