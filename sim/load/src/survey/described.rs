//! A survey from the output of `kafka-topics --describe`.

use std::collections::BTreeSet;

use tribunal_settings::{Entry, TopicDescription};

use super::{Broker, Choice, Group, Survey, Topic, say};

/// The fewest brokers, and the members of the group that stands for the consumers.
const THREE: usize = 3;

/// The brokers of a cluster of which only some replicas are known.
#[derive(Clone, Debug)]
pub struct BrokerIds {
    /// Their ids, in ascending order.
    pub all: Vec<i32>,
    /// The ids that had to be guessed, in the words of the headline. They decide which broker gets which rack.
    pub assumed: Option<String>,
}

impl BrokerIds {
    /// The `known` ids, and as many more as it takes to have `needed`. Ids are usually consecutive, and often start at 1, 101 or 1001.
    #[must_use]
    pub fn of(known: &BTreeSet<i32>, needed: usize) -> BrokerIds {
        let (first, last) = (*known.first().unwrap_or(&1), *known.last().unwrap_or(&1));
        let usual = first.saturating_sub(1) / 100 * 100 + 1;
        let fits = usize::try_from(last.saturating_sub(usual)).is_ok_and(|span| span < needed);
        let start = if fits { usual.min(first) } else { first };
        let free = (start..=i32::MAX).filter(|id| !known.contains(id));
        let guessed: BTreeSet<i32> = free.take(needed.saturating_sub(known.len())).collect();
        let mut assumed = Vec::new();
        if !known.is_empty() {
            say(&mut assumed, "that the brokers without a replica are {}", &guessed);
        }
        BrokerIds { all: known.union(&guessed).copied().collect(), assumed: assumed.pop() }
    }
}

/// `3 in place of 1`, if some of these partitions do not have `replication` replicas.
#[must_use]
pub fn changed_replication(replicas: &[Vec<i32>], replication: usize) -> Option<String> {
    let real: BTreeSet<usize> = replicas.iter().map(Vec::len).filter(|real| *real != replication).collect();
    let real: Vec<String> = real.iter().map(ToString::to_string).collect();
    (!real.is_empty()).then(|| format!("{replication} in place of {}", real.join(" or ")))
}

impl Survey {
    /// That of these topics, on brokers that are in `racks` in turn.
    ///
    /// # Errors
    /// What a scenario cannot hold.
    pub fn of_description(
        described: Vec<TopicDescription>,
        racks: &[String],
        is_chosen: Choice<'_>,
    ) -> Result<Survey, String> {
        let mut survey = Survey::default();
        let moving = described.iter().filter(|topic| !topic.leaving.is_empty() && is_chosen(&topic.name));
        say(&mut survey.assumed, "that the reassignment of {} has ended", moving.map(|topic| &topic.name));
        let topics: Vec<Topic> = described.into_iter().map(topic).collect::<Result<_, _>>()?;
        let known: BTreeSet<i32> =
            topics.iter().flat_map(|topic| &topic.replicas).flatten().copied().collect();
        let needed = topics.iter().map(|topic| topic.replication).fold(racks.len().max(THREE), usize::max);
        let ids = BrokerIds::of(&known, needed);
        survey.assumed.extend(ids.assumed.filter(|_| !racks.is_empty()));
        survey.brokers = (ids.all.into_iter().enumerate())
            .map(|(index, id)| Broker {
                id,
                rack: racks.get(index % racks.len().max(1)).cloned(),
                is_offline: false,
            })
            .collect();
        survey.keep(topics, is_chosen)?;
        let unplaced = survey.topics.iter().filter(|topic| topic.replicas.is_empty());
        say(&mut survey.assumed, "a new placement of {}", unplaced.map(|topic| &topic.name));
        survey
            .assumed
            .push(format!("{} brokers, and one group that reads every topic", survey.brokers.len()));
        let topics = survey.topics.iter().map(|topic| topic.name.clone()).collect();
        survey.groups.push(Group { id: "readers".to_owned(), members: THREE, topics, ..Group::default() });
        Ok(survey)
    }
}

fn topic(described: TopicDescription) -> Result<Topic, String> {
    let TopicDescription { name, line, mut placement, leaving, entries, partitions, replicas } = described;
    let number = |entry: Option<Entry>| {
        let number = entry.and_then(|entry| entry.value.parse::<u16>().ok()).filter(|number| *number > 0);
        number
            .map(usize::from)
            .ok_or_else(|| format!("line {line} has no valid PartitionCount and ReplicationFactor"))
    };
    let (partitions, replication) = (number(partitions)?, number(replicas)?);
    for (index, replicas) in placement.iter_mut().enumerate() {
        replicas.retain(|id| !leaving.contains(&(index, *id)));
    }
    let settings = entries.into_iter().map(|entry| (entry.name, entry.value)).collect();
    Ok(if placement.len() == partitions && placement.iter().all(|replicas| !replicas.is_empty()) {
        Topic { settings, ..Topic::placed(name, placement) }
    } else {
        Topic { name, partitions, replication, settings, ..Topic::default() }
    })
}
