//! What the partitions went through: how many stopped and for how long, and whether replication kept up.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_results::Explanation;
use tribunal_results::artifact::{Account, Impact, ObstacleKind, Stop};
use tribunal_scenario::action::Action;

use super::periods::{Period, Periods};
use super::{STOP_MIN, Site, nanos};
use crate::judge::measure::injections::{of_clients, stops_process};
use crate::judge::measure::{Measured, operation};

/// Adds the outages of all sites.
pub(super) fn add_outages(impact: &mut Impact, sites: &[Site<'_>], measured: &Measured) {
    let periods = Periods::of(sites[0]).all;
    let mut stopped: BTreeMap<Option<Option<&str>>, BTreeSet<&TopicPartition>> = BTreeMap::new();
    for outage in measured.outages.iter().filter(|outage| outage.span.length() >= STOP_MIN) {
        let is_its = |period: &Period<'_>| outage.fault.as_ref() == Some(&period.fault.label());
        let may_stop = |period: &&Period<'_>| match period.action {
            Action::Reassign { .. } | Action::MoveLeader(_) => period.action.may_move(&outage.partition),
            action => is_its(period) || !(of_clients(period.fault) && stops_process(action)),
        };
        let outlasted = periods
            .iter()
            .filter(may_stop)
            .find(|period| period.is_outlasted_by(outage.span, is_its(period)));
        let fault = periods.iter().find(|period| is_its(period)).map(|period| period.fault.name.as_str());
        let stop = Stop { length_ns: nanos(outage.span.length()), seed: sites[0].run.seed, fault: None };
        for part in [None, Some(fault)] {
            let partitions = stopped.entry(part).or_default();
            partitions.insert(&outage.partition);
            let cluster = &mut account(impact, part).cluster;
            cluster.stopped = partitions.len() as u64;
            cluster.stop = Stop::longer(cluster.stop.take(), Some(stop.clone()));
            let until =
                outlasted.map(|period| Stop { fault: Some(period.fault.name.clone()), ..stop.clone() });
            cluster.outage = Stop::longer(cluster.outage.take(), until);
        }
    }
    for account in impact.faults.values_mut().chain([&mut impact.whole, &mut impact.outside_faults]) {
        account.cluster.partitions = measured.partitions.len() as u64;
    }
}

/// That of the whole run, of the time outside faults, or of a fault.
fn account<'a>(impact: &'a mut Impact, part: Option<Option<&str>>) -> &'a mut Account {
    match part {
        None => &mut impact.whole,
        Some(None) => &mut impact.outside_faults,
        Some(Some(fault)) => impact.faults.entry(fault.to_owned()).or_default(),
    }
}

/// Notes the operations, and if followers cannot copy as fast as producers write.
pub(super) fn add_replication(impact: &mut Impact, site: Site<'_>) {
    let slow = site.measured.out_of_sync.as_ref().filter(|(_, time)| time.length() >= STOP_MIN);
    let slow = slow.map(|(partition, time)| {
        let text = tribunal_results::out_of_sync(&partition.to_string(), nanos(time.length()), site.run.seed);
        (None, Explanation { text, causes: Vec::new() })
    });
    impact.erased = impact.erased.take().or_else(|| operation::erased(site.plan, site.run));
    let operations = operation::of(site.plan, site.run);
    operations.iter().for_each(|(fault, operation)| impact.add_operation(fault, operation));
    let throttled = operations.iter().filter_map(|(fault, operation)| {
        let obstacle = operation.obstacle.as_ref().filter(|it| it.kind == ObstacleKind::TooSlow)?;
        Some((Some(*fault), obstacle.why.clone()))
    });
    for (fault, why) in slow.into_iter().chain(throttled) {
        for part in [None, Some(fault)] {
            let behind = &mut account(impact, part).cluster.behind;
            *behind = behind.take().max(Some(why.clone()));
        }
    }
}
