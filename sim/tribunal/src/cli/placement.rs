//! The real placement of a topic's replicas, for the scenario of `new` and `trial`.

use std::collections::BTreeSet;

use tribunal_load::survey::BrokerIds;
use tribunal_settings::Reading;

/// The replicas of each partition, on brokers that are numbered from 1.
pub(super) struct Placement {
    replicas: Vec<Vec<usize>>,
    /// The real id of each broker.
    ids: Vec<i32>,
    /// Which of them were guessed, if the racks depend on that.
    pub(super) assumed: Option<String>,
}

impl Placement {
    /// `None` unless the file lists as many replicas for every partition, on at most `brokers_max` brokers. `racks` is the
    /// number of entries of `--racks`, which also counts brokers without a replica.
    pub(super) fn of(topic: &Reading, racks: u8, brokers_max: u8) -> Option<Placement> {
        let listed = &topic.placement;
        let is_even = |replicas: &Vec<i32>| {
            replicas.len() == listed[0].len() && BTreeSet::from_iter(replicas).len() == replicas.len()
        };
        if topic.partitions.as_ref()?.value.parse() != Ok(listed.len()) || !listed.iter().all(is_even) {
            return None;
        }
        let mut known: BTreeSet<i32> = listed.iter().flatten().copied().collect();
        if *known.first()? >= 1 && *known.last()? <= brokers_max.into() {
            known = (1..=*known.last()?).collect();
        }
        let BrokerIds { all: ids, assumed } = BrokerIds::of(&known, racks.into());
        let number = |id: &i32| ids.partition_point(|other| other <= id);
        let replicas = listed.iter().map(|replicas| replicas.iter().map(number).collect()).collect();
        (ids.len() <= brokers_max.into()).then_some(Placement { replicas, ids, assumed })
    }

    pub(super) fn brokers(&self) -> u8 {
        u8::try_from(self.ids.len()).unwrap_or(u8::MAX)
    }

    /// The line of the topic's table.
    pub(super) fn key(&self) -> String {
        format!("replicas = {:?}\n", self.replicas)
    }

    /// Says which broker is which, if their numbers are not their real ids.
    pub(super) fn renumbering(&self) -> Option<String> {
        let ids: Vec<String> = self.ids.iter().map(ToString::to_string).collect();
        (1..)
            .zip(&self.ids)
            .any(|(number, id)| number != *id)
            .then(|| format!("broker ids {} numbered from 1", ids.join(", ")))
    }
}
