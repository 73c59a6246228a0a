//! What a reassignment moved, whether it can finish under the load, and what it would take with the data that is already there.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::NodeId;
use tribunal_engine::time::Duration;
use tribunal_results::artifact::{Extrapolation, Obstacle, ObstacleKind, Operation, OperationEnd};
use tribunal_results::{Cause, Explanation, format};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::THROTTLED_RATES;

use super::capacity::{Capacity, Limit, Usage};
use super::{Firing, existing, nanos, obstacle};
use crate::evidence::fault::FaultRecord;
use crate::evidence::operation::Transfer;
use crate::evidence::view::ClusterEventKind;
use crate::run::RunOutcome;

/// The throttle that is proposed is this much above the load.
const HEADROOM: f64 = 1.5;

struct Reassignment<'a> {
    firing: Firing<'a>,
    transfer: &'a Transfer,
    capacity: Capacity<'a>,
}

/// What the new replicas of a reassignment take of each limit: their bytes with the existing data, and their inflow.
pub(super) type Share<'a> = (&'a FaultRecord, BTreeMap<Limit, (f64, f64)>);

/// Those of all reassignments, if there is existing data.
pub(super) fn shares<'a>(plan: &Plan, run: &'a RunOutcome) -> Vec<Share<'a>> {
    let one = |fault: &'a FaultRecord| {
        let own = Reassignment::new(
            Firing { plan, run, fault, name: "" },
            run.view.hits.transfers.get(&fault.label())?,
        );
        let taken = own.capacity.limits.iter().map(|(limit, usage)| {
            let copies = || usage.copies.iter().copied();
            (*limit, (copies().map(|copy| own.size(copy)).sum(), copies().map(|copy| own.inflow(copy)).sum()))
        });
        Some((fault, taken.collect()))
    };
    run.faults.iter().filter(|_| plan.has_data()).filter_map(one).collect()
}

pub(super) fn complete(
    firing: Firing<'_>,
    transfer: &Transfer,
    shares: &[Share<'_>],
    operation: Operation,
) -> Operation {
    let Firing { run, fault, name, .. } = firing;
    let moved_bytes = Some(transfer.copies.iter().map(|copy| copy.copied).sum());
    let operation = Operation { steps: transfer.copies.len() as u64, moved_bytes, ..operation };
    if let Some((partition, replicas, left)) = &transfer.misfit {
        let text =
            format!("{name} moved nothing: {partition} needs {replicas} brokers, and it would leave {left}");
        let remedy = "Drain fewer brokers, add some first, or lower the replication factor.";
        let obstacle = Some(obstacle(ObstacleKind::Refused, text, remedy));
        return Operation { end: OperationEnd::Unfinished, obstacle, ..operation };
    }
    let was_started = |id| {
        run.view.cluster_events.iter().any(|it| it.what == ClusterEventKind::Started && it.node == Some(id))
    };
    let brokers: BTreeSet<NodeId> = transfer.copies.iter().map(|copy| copy.broker).collect();
    if let Some(id) = brokers.into_iter().find(|id| !was_started(*id)) {
        let text = format!("{name} did not finish, because broker {id} was never added");
        let obstacle = Some(obstacle(ObstacleKind::Undecided, text, ""));
        return Operation { end: OperationEnd::Unfinished, obstacle, ..operation };
    }
    let end = match fault.ended.zip(transfer.load_ended) {
        Some((ended, load_ended)) if ended <= load_ended => OperationEnd::UnderLoad,
        Some((ended, load_ended)) => OperationEnd::AfterLoad(nanos(ended.since(load_ended))),
        None => OperationEnd::Unfinished,
    };
    let mut own = Reassignment::new(firing, transfer);
    let seen = if end == OperationEnd::UnderLoad { None } else { own.seen_obstacle() };
    own.share(shares);
    let (mut extrapolated, mut computed) =
        own.extrapolation().map_or((None, None), |(it, why)| (Some(it), why));
    if let Some(other) = existing::disturbance(firing, transfer)
        && let Some(without) = extrapolated.take()
    {
        let time = without.duration_ns.map_or_else(
            || "never finish".to_owned(),
            |nanos| format!("take about {}", format::long_duration(nanos)),
        );
        let text = format!(
            "it is unknown how long {name} takes with the existing data: without {other}, it would {time}"
        );
        computed = Some(obstacle(
            ObstacleKind::Undecided,
            text,
            "Describe a lasting condition in `[cluster]`, or end the fault with `for`.",
        ));
    }
    let obstacle = [computed, seen].into_iter().flatten().max_by_key(|obstacle| obstacle.kind);
    Operation { end, extrapolated, obstacle, ..operation }
}

impl<'a> Reassignment<'a> {
    fn new(firing: Firing<'a>, transfer: &'a Transfer) -> Self {
        let since = transfer.times.first().copied().or(transfer.planned).unwrap_or(firing.run.load().0);
        Reassignment { firing, transfer, capacity: Capacity::of(firing, transfer, since) }
    }

    /// The bytes that a new replica has to catch up with, including the existing data.
    fn size(&self, copy: usize) -> f64 {
        let copy = &self.transfer.copies[copy];
        (self.firing.plan.data_per_replica(&copy.partition.topic) + copy.size) as f64
    }

    fn inflow(&self, copy: usize) -> f64 {
        self.capacity.inflows.get(&self.transfer.copies[copy].partition).copied().unwrap_or(0.0)
    }

    /// Adds what the reassignments take that would run at the same time. Each is taken to end with the last of them.
    fn share(&mut self, shares: &[Share<'_>]) {
        let Firing { plan, fault, .. } = self.firing;
        let overlaps = |other: &FaultRecord| {
            other != fault && !existing::follows(plan, other, fault) && !existing::follows(plan, fault, other)
        };
        for (limit, (bytes, inflow)) in
            shares.iter().filter(|(other, _)| overlaps(other)).flat_map(|(_, all)| all)
        {
            if let Some(usage) = self.capacity.limits.get_mut(limit) {
                usage.of_others += bytes;
                usage.load += inflow;
            }
        }
    }

    /// The limits whose load is at least their rate, the most overloaded first.
    fn overloaded(&self) -> Vec<(Limit, &Usage)> {
        let all = self.capacity.limits.iter().filter(|(_, usage)| usage.load >= usage.rate);
        let mut all: Vec<_> = all.map(|(limit, usage)| (*limit, usage)).collect();
        all.sort_by(|(_, one), (_, other)| (other.load * one.rate).total_cmp(&(one.load * other.rate)));
        all
    }

    /// The bytes that some new replicas lacked at each sample.
    fn gaps(&self, copies: &[usize]) -> Vec<u64> {
        let at = |sample: usize| copies.iter().map(|copy| self.transfer.copies[*copy].gaps[sample]).sum();
        (0..self.transfer.times.len()).map(at).collect()
    }

    /// Whether their gap was no smaller in the last quarter of the samples than in the one before; `None` if there were too few. The
    /// first half does not count, because a throttle lets a burst through at first.
    fn is_losing(&self, copies: &[usize]) -> Option<bool> {
        let throttle = &self.firing.plan.cluster.config.throttle;
        let window = throttle.window_size.saturating_mul(u32::try_from(throttle.window_num).ok()?);
        let (times, gaps) = (&self.transfer.times, self.gaps(copies));
        let quarter = gaps.len() / 4;
        if times.last()?.since(*times.first()?) < window || quarter == 0 {
            return None;
        }
        let mut quarters =
            gaps.rchunks(quarter).map(|gaps| gaps.iter().map(|gap| u128::from(*gap)).sum::<u128>());
        let (last, before) = (quarters.next()?, quarters.next()?);
        Some(last > 0 && last >= before)
    }

    /// What the samples show of one that had not finished when the load ended. One whose gap shrinks is only long.
    fn seen_obstacle(&self) -> Option<Obstacle> {
        let name = self.firing.name;
        let mut throttles = self.overloaded();
        throttles.retain(|(limit, _)| matches!(limit, Limit::Throttle(..)));
        if let Some((limit, usage)) =
            throttles.iter().find(|(_, usage)| self.is_losing(&usage.copies) == Some(true))
        {
            return Some(self.too_slow(*limit, usage, ""));
        }
        let all: Vec<usize> = (0..self.transfer.copies.len()).collect();
        let gaps = self.gaps(&all);
        let why = if !throttles.is_empty() {
            "its throttle is below what followers fetch, but the load ended too soon to tell"
        } else if self.is_losing(&all) == Some(true) && gaps.last() >= gaps.first() {
            "new replicas were not catching up when the load ended"
        } else {
            return None;
        };
        let text = format!("it is unknown whether {name} can finish under this load: {why}");
        Some(obstacle(ObstacleKind::Undecided, text, "Increase `duration`, and end other faults earlier."))
    }

    /// `how` says if that is computed and was not seen.
    fn too_slow(&self, limit: Limit, usage: &Usage, how: &str) -> Obstacle {
        let name = self.firing.name;
        // Throttles and the load are scaled alike, and the user has written them in full.
        let full = |rate: f64| self.firing.plan.run.scale.whole_of(rate as u64);
        let [rate, load, inflow] =
            [usage.rate, usage.load, usage.inflow].map(|it| format!("{}/s", format::bytes(full(it))));
        let start = format!("{name} cannot finish under this load{how}");
        let Limit::Throttle(side, broker) = limit else {
            return obstacle(
                ObstacleKind::TooSlow,
                format!("{start}: it is limited by {limit} to {rate}, and needs {load}"),
                "",
            );
        };
        let cause = Cause::setting(THROTTLED_RATES[side as usize], full(usage.rate));
        let needed = match usage.rate < usage.inflow || load == inflow {
            true => format!("the inflow of {inflow}"),
            false => {
                format!("the {load} that followers fetch of an inflow of {inflow}")
            }
        };
        let text = format!("{start}: its throttle of {rate} ({cause} on broker {broker}) is below {needed}");
        let is_throttle = |limit: &Limit| matches!(limit, Limit::Throttle(..));
        let throttles = self.capacity.limits.iter().filter(|(limit, _)| is_throttle(limit));
        let most = throttles.map(|(_, usage)| usage.load).fold(0.0, f64::max);
        let counts =
            if most > usage.inflow { "Replicas in sync count against a throttle, too. " } else { "" };
        let remedy = match self.overloaded().into_iter().find(|(limit, _)| !is_throttle(limit)) {
            Some((limit, _)) => format!("No throttle would finish: the load also exceeds {limit}."),
            None if self.firing.plan.is_scaled() => {
                format!(
                    "{counts}The throttle and the inflow are both scaled to {}.",
                    self.firing.plan.run.scale
                )
            }
            None => {
                format!(
                    "{counts}A throttle of {}/s would finish.",
                    format::bytes(round_up(full(most * HEADROOM)))
                )
            }
        };
        Obstacle { kind: ObstacleKind::TooSlow, why: Explanation { text, causes: vec![cause] }, remedy }
    }

    /// The slowest limit decides: its backlog over the rate that the load leaves. `None` without earlier data, and at a scale.
    fn extrapolation(&self) -> Option<(Extrapolation, Option<Obstacle>)> {
        let (Firing { plan, fault, .. }, copies) = (self.firing, &self.transfer.copies);
        let has_data = copies.iter().any(|copy| plan.data_per_replica(&copy.partition.topic) > 0);
        // Without a sample, the throttles are not known.
        if !has_data || self.transfer.times.is_empty() || plan.is_scaled() {
            return None;
        }
        let there: f64 = (0..copies.len()).map(|copy| self.size(copy)).sum();
        if let Some((limit, usage)) = self.overloaded().first() {
            let never =
                Extrapolation { duration_ns: None, moved_bytes: there as u64, limit: limit.to_string() };
            return Some((never, Some(self.too_slow(*limit, usage, " (extrapolated)"))));
        }
        let (mut times, mut slowest) = (vec![0.0_f64; copies.len()], None);
        for (limit, usage) in &self.capacity.limits {
            let bytes = usage.copies.iter().map(|copy| self.size(*copy)).sum::<f64>() + usage.of_others;
            let time = bytes / (usage.rate - usage.load);
            usage.copies.iter().for_each(|copy| times[*copy] = time.max(times[*copy]));
            slowest = slowest.filter(|(most, _)| *most >= time).or(Some((time, limit)));
        }
        let (seconds, limit) = slowest?;
        let shared = if self.capacity.limits[limit].of_others > 0.0 {
            ", which other reassignments share"
        } else {
            ""
        };
        let meanwhile: f64 = times.iter().enumerate().map(|(copy, time)| self.inflow(copy) * time).sum();
        let before = self.transfer.planned?.since(fault.began?);
        let duration = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX).saturating_add(before);
        let moved_bytes = (there + meanwhile) as u64;
        Some((
            Extrapolation {
                duration_ns: Some(nanos(duration)),
                moved_bytes,
                limit: format!("{limit}{shared}"),
            },
            None,
        ))
    }
}

/// The next number with two significant digits.
fn round_up(value: u64) -> u64 {
    let step = 10_u64.pow(value.max(1).ilog10().saturating_sub(1));
    value.div_ceil(step) * step
}
