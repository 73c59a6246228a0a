//! Consumer groups, as the page shows them: figures over all seeds, and the lanes and the lag of one run.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_results::artifact::{
    Backlog, GroupCauses, GroupFigures, GroupTrack, OwnerInterval, OwnerLane, RebalanceBand,
};
use tribunal_scenario::Plan;

use super::percentiles;
use crate::checker::group::{Group, groups};
use crate::judge::measure;
use crate::run::RunOutcome;

/// The figures of every group of a variant.
#[must_use]
pub fn figures(groups: &BTreeMap<String, measure::GroupFigures>) -> Vec<GroupFigures> {
    let one = |(table, figures): (&String, &measure::GroupFigures)| GroupFigures {
        group: table.clone(),
        rebalances: figures.rebalances,
        rebalance_time: percentiles(&figures.rebalance_time),
        stopped_millionths: figures.stopped_share(),
        moved: figures.moved,
        takeover: percentiles(&figures.takeovers),
        takeover_sessions: figures.sessions_in_a_row(),
        processed: figures.processed,
        redelivered: figures.redelivered,
        repeated: Some(figures.repeated),
        by_zombies: figures.by_zombies,
        skipped: Some(figures.skipped),
        max_lag: figures.max_lag.map(|(records, _)| records),
        max_lag_age_ns: figures.max_lag.map(|(_, age)| u64::try_from(age.as_nanos()).unwrap_or(u64::MAX)),
        backlog: figures.backlog.map(backlog),
        lag_at_end: figures.lag_at_end,
        unread_at_end: figures.unread_at_end.filter(|_| figures.unread_at_end != figures.lag_at_end),
        fell_behind: figures.fell_behind,
        too_slow_for: figures.too_slow_for,
        without_members_ns: figures.without_members.and_then(|time| time.as_nanos().try_into().ok()),
        rebalance_under_load_ns: figures.rebalance_under_load.as_nanos().try_into().ok(),
        rebalance_setting: figures
            .session
            .as_ref()
            .map(Cause::to_string)
            .filter(|_| figures.rebalance_waited_for_session),
        gave_up: figures.gave_up.clone(),
        overload: figures.overload.as_ref().map(measure::Overload::reason),
        standstill_ns: figures
            .longest_standstill
            .map(|time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)),
        standstill_setting: figures.standstill_setting.as_ref().map(|why| why.text.clone()),
        session: figures.session.as_ref().map(Cause::to_string),
        causes: GroupCauses {
            standstill: figures.standstill_setting.iter().flat_map(|why| why.causes.clone()).collect(),
            session: figures.session.clone(),
        },
        quota: figures.quota,
        result_time: (figures.results.samples() > 0).then(|| percentiles(&figures.results)),
    };
    groups.iter().map(one).collect()
}

fn backlog(found: measure::Backlog) -> Backlog {
    Backlog {
        peak_lag: found.peak,
        catch_up_ns: found.catch_up.as_nanos().try_into().ok().filter(|_| found.never_gone == 0),
        runs_gone_after_load: found.gone_after_load,
        runs_never_gone: found.never_gone,
        load_varies: found.load_varies,
    }
}

/// Owners and rebalances of every group of a run.
pub(super) fn tracks(plan: &Plan, run: &RunOutcome, end: Instant) -> Vec<GroupTrack> {
    groups(plan, &run.history, &run.view).map(|group| track(&group, end)).collect()
}

fn track(group: &Group<'_>, end: Instant) -> GroupTrack {
    let mut members: Vec<&str> = Vec::new();
    for life in &group.lives {
        if !members.contains(&life.name.as_str()) {
            members.push(&life.name);
        }
    }
    let mut all: BTreeMap<&TopicPartition, Vec<OwnerInterval>> = BTreeMap::new();
    for life in &group.lives {
        let member = members.iter().position(|name| *name == life.name).unwrap_or(0);
        let last = life.ended.unwrap_or(end);
        for own in &life.ownerships {
            let Some(partition) = life.partition(own.partition) else { continue };
            let until = own.until.unwrap_or(last).min(last);
            let left = group.view.and_then(|view| view.left(&own.member, own.from));
            all.entry(partition).or_default().push(OwnerInterval {
                member: u32::try_from(member).unwrap_or(u32::MAX),
                epoch: own.epoch,
                start_ns: own.from.as_nanos(),
                end_ns: until.as_nanos(),
                zombie_from_ns: left.map(|left| left.at).filter(|at| *at < until).map(Instant::as_nanos),
            });
        }
    }
    let lane = |partition: &TopicPartition| {
        let mut owners = all.get(partition).cloned().unwrap_or_default();
        owners.sort_by_key(|owner| (owner.start_ns, owner.end_ns));
        OwnerLane { partition: partition.to_string(), owners }
    };
    GroupTrack {
        group: group.table.name.clone(),
        partitions: group.partitions.iter().map(lane).collect(),
        rebalances: rebalances(group, end),
        members: members.iter().map(|name| (*name).to_owned()).collect(),
    }
}

fn rebalances(group: &Group<'_>, end: Instant) -> Vec<RebalanceBand> {
    let all = group.view.map_or(&[][..], |view| view.rebalances.as_slice());
    let next = |index: usize| all.get(index + 1).map(|next| next.began);
    all.iter()
        .enumerate()
        .map(|(index, rebalance)| RebalanceBand {
            epoch: rebalance.epoch,
            why: rebalance.why.clone(),
            start_ns: rebalance.began.as_nanos(),
            end_ns: rebalance.ended.or(next(index)).unwrap_or(end).as_nanos(),
            ended: rebalance.ended.is_some(),
        })
        .collect()
}
