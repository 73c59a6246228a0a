//! Where the records of a mirrored topic were first written, and what a topic is called in another site.

use std::collections::{BTreeSet, VecDeque};

use tribunal_engine::id::TopicName;

use super::{FailOver, MirrorPlan, Plan, Sites};

/// The topic to which clients wrote the records of a topic.
#[derive(Clone, PartialEq, Debug)]
pub struct Lineage<'p> {
    /// Its site.
    pub site: usize,
    /// Its name there.
    pub topic: &'p TopicName,
    /// The mirrors that the records came through, the last one first. Each has the name of the topic that it reads.
    pub hops: Vec<(&'p MirrorPlan, &'p TopicName)>,
}

/// What a topic is called in the site `to`, by the fewest mirrors; `None` if no mirrors lead there.
pub(crate) fn copy_in(
    mirrors: &[MirrorPlan],
    (site, topic): (usize, &TopicName),
    to: usize,
) -> Option<TopicName> {
    let (mut next, mut seen) = (VecDeque::from([(site, topic.clone())]), BTreeSet::from([site]));
    while let Some((site, topic)) = next.pop_front() {
        if site == to {
            return Some(topic);
        }
        let onward = mirrors.iter().filter(|mirror| mirror.from == site && mirror.topics.contains(&topic));
        let onward = onward.filter(|mirror| seen.insert(mirror.to));
        next.extend(onward.map(|mirror| (mirror.to, mirror.flow.remote(&topic))));
    }
    None
}

/// The sites in which a topic can be written: its own first, then those to which its producers fail over.
pub(crate) fn writing_sites(fail_overs: &[FailOver], home: usize, topic: &TopicName) -> Vec<usize> {
    let producers = fail_overs.iter().filter(|table| table.group.is_none() && table.from == home);
    let moved = producers.filter(|table| table.to != home && table.topics.contains(topic));
    std::iter::once(home).chain(moved.map(|table| table.to).collect::<BTreeSet<_>>()).collect()
}

impl Sites {
    /// Where the records of a topic of `site` come from.
    #[must_use]
    pub fn lineage<'p>(&'p self, site: usize, topic: &'p TopicName) -> Lineage<'p> {
        let mut lineage = Lineage { site, topic, hops: Vec::new() };
        // No topic comes through a site twice.
        for _ in &self.names {
            let mut inbound = self.mirrors.iter().filter(|mirror| mirror.to == lineage.site);
            let hop = inbound.find_map(|mirror| {
                Some((mirror, mirror.topics.iter().find(|own| mirror.flow.remote(own) == *lineage.topic)?))
            });
            let Some((mirror, source)) = hop else { break };
            (lineage.site, lineage.topic) = (mirror.from, source);
            lineage.hops.push((mirror, source));
        }
        lineage
    }

    /// What a topic of a site is called in the site `to`; `None` if no mirrors lead there.
    #[must_use]
    pub fn copy_in(&self, original: (usize, &TopicName), to: usize) -> Option<TopicName> {
        copy_in(&self.mirrors, original, to)
    }

    /// The sites in which a topic of `home` can be written, that one first.
    #[must_use]
    pub fn writing_sites(&self, home: usize, topic: &TopicName) -> Vec<usize> {
        writing_sites(&self.fail_overs, home, topic)
    }
}

impl Plan {
    /// Whether producers or groups wrote the records of a topic of `site`, so that each names its send. Only the plan of the first
    /// site knows that.
    #[must_use]
    pub fn has_sends(&self, site: usize, topic: &TopicName) -> bool {
        let origin = self.sites.lineage(site, topic);
        let mut topics = self.each_site().nth(origin.site).into_iter().flat_map(Plan::topics_of_load);
        topics.any(|known| known.name == *origin.topic)
    }
}
