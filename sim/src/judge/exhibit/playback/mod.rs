//! The steps of the report's player: the key events, the moments around what the run is about, and the state after each.

mod focus;
mod logs;
mod members;

use tribunal_engine::time::Instant;
use tribunal_results::artifact::{BrokerLane, Playback, PlaybackStep, StoryStep};
use tribunal_scenario::Plan;

use super::isr::shown_partitions;
use crate::checker::group::{Group, groups};
use crate::judge::chain::Losses;
use crate::judge::promise::Judgement;
use crate::run::RunOutcome;

/// What the rest of the exhibit has found already.
pub(super) struct Found<'a> {
    pub(super) story: &'a [StoryStep],
    pub(super) losses: &'a Losses,
    pub(super) brokers: &'a [BrokerLane],
}

pub(super) fn playback(
    plan: &Plan,
    run: &RunOutcome,
    judgements: &[Judgement<'_>],
    found: &Found<'_>,
) -> Playback {
    let groups: Vec<Group<'_>> = groups(plan, &run.history, &run.view).collect();
    let focus = focus::of(run, judgements, found.losses, &groups);
    let named = focus.partition.as_ref().filter(|name| run.view.partitions.contains_key(name));
    let Some(partition) = named.or_else(|| shown_partitions(run).first().copied()) else {
        return Playback::default();
    };
    let reads_it = groups.iter().find(|group| group.partitions.contains(partition));
    let group = focus.group.map(|index| &groups[index]).or(reads_it).or(groups.first());
    let told = found.story.iter().map(|step| (Instant::from_nanos(step.at_ns), first_sentence(&step.text)));
    let mut moments: Vec<(Instant, String)> = told.collect();
    let is_told = |at: Instant| found.story.iter().any(|step| step.at_ns == at.as_nanos());
    moments.extend(focus.moments.iter().filter(|(at, _)| !is_told(*at)).cloned());
    moments.sort_by_key(|(at, _)| *at);
    let opens_at = focus.opens.map_or(0, |opens| moments.partition_point(|(at, _)| *at < opens));
    let logs = logs::Logs::of(run, partition, focus.offset.filter(|_| named.is_some()), found, judgements);
    let step = |(at, caption): (Instant, String)| {
        let mut step = PlaybackStep { at_ns: at.as_nanos(), caption, ..logs.at(at) };
        group.into_iter().for_each(|group| members::fill(&mut step, (plan, run), group, partition));
        step
    };
    Playback {
        partition: partition.to_string(),
        group: group.map(|group| group.table.name.clone()).unwrap_or_default(),
        opens_at: u32::try_from(opens_at).unwrap_or(0),
        steps: moments.into_iter().map(step).collect(),
    }
}

fn first_sentence(text: &str) -> String {
    text.split_inclusive(". ").next().unwrap_or(text).trim_end().to_owned()
}
