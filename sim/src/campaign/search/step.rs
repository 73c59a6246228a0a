//! The plans of the steps of a simulated search.
//!
//! A step measures a steady state. It has none of the scenario's faults; instead, each set of racks or brokers that a fault takes down
//! is a [`Condition`] of its own. There, the brokers and controllers crash first, and no record is sent until the others have taken
//! over. Clients in those racks keep running, so that the load stays the same.
//!
//! ```text
//! | failover | clients connect | warm-up at the rate | measured |
//! ```

use std::slice;
use std::time::Duration;

use tribunal_results::format;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::expr::Quantity;
use tribunal_scenario::limits::{UNLIMITED_BYTES_MAX, UNLIMITED_RECORDS_MAX};
use tribunal_scenario::plan::{FaultPlan, Injection, Mode, Pace, RateStep, Trigger, late_brokers};
use tribunal_scenario::target::{Target, TargetExpr};
use tribunal_scenario::units::{DurationRange, Rate};

use super::{Bound, HOLD, SAMPLES_ABOVE_MIN};

const SECOND: Duration = Duration::from_secs(1);
/// What a failover takes besides the timeouts of brokers and controllers.
const TAKEOVER: Duration = Duration::from_secs(6);
/// For so long each producer sends at most at this rate, so that its start leaves no backlog.
const CONNECTING: (Duration, Rate) = (Duration::from_secs(2), Rate { records: 20, per: SECOND });
/// The warm-up is this part of the measured time.
const WARM_UP_DIVISOR: u32 = 4;
/// A step has so many records, unless the scenario's load is shorter; but at least the second number.
const RECORDS: (f64, f64) = (20_000.0, 2_000.0);
/// A step is never shorter, and is not made longer than the second time to get its records.
const LENGTH: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(120));
/// A step is at least so many times as long as a record is meant to wait.
const WAITS: u32 = 20;

/// Why a plan cannot be searched with this bound.
#[must_use]
pub fn unsearchable(plan: &Plan, bound: &Bound) -> Option<&'static str> {
    if !plan.sites.names.is_empty() {
        Some("it has sites; search a scenario with one cluster")
    } else if plan.producers.is_empty() {
        Some("it has no producer whose rate could rise")
    } else {
        (!bound.fits(plan)).then_some("it has no client whose latency the bound is about")
    }
}

/// A variant with everything up, or with some machines down.
#[derive(Clone, Debug)]
pub struct Condition {
    pub(super) plan: Plan,
    /// The time before the first record.
    failover: Duration,
}

impl Condition {
    /// Those of a variant. The first has everything up.
    #[must_use]
    pub fn all_of(variant: &Plan) -> Vec<Condition> {
        let mut plan = variant.clone();
        plan.expectations.clear();
        // Brokers that a fault would add stay away.
        plan.faults.retain(|fault| !late_brokers(slice::from_ref(fault)).is_empty());
        for fault in &mut plan.faults {
            fault.trigger = Trigger::At(DurationRange::exactly(tribunal_scenario::units::DURATION_MAX));
            fault.optional = true;
        }
        let broker = &plan.cluster.config;
        let failover = broker.quorum.fetch_timeout
            + broker.quorum.election_timeout
            + broker.broker_session_timeout
            + TAKEOVER;
        let mut all = vec![Condition { plan: plan.clone(), failover: Duration::ZERO }];
        for (fault, down) in variant.faults.iter().filter_map(|fault| Some((fault, taken_down(fault)?))) {
            let comma = if plan.label.is_empty() { "" } else { ", " };
            let label = format!("{}{comma}{} down", plan.label, format::listed(down));
            if all.iter().all(|known| known.plan.label != label) {
                let mut plan = Plan { label, ..plan.clone() };
                plan.faults.push(lasting_crash(variant, fault, down));
                all.push(Condition { plan, failover });
            }
        }
        all
    }

    /// The least time in which a backlog shows.
    fn shortest(&self) -> Duration {
        let plan = &self.plan;
        let lingers = plan.writers().map(|writer| writer.config.linger);
        let waiting = plan.consumers.iter().filter(|table| table.config.fetch_min_bytes > 1);
        let waits =
            lingers.chain(waiting.map(|table| table.config.fetch_max_wait)).chain([plan.round_trip()]);
        // Brokers let a client exceed its quota until their windows are full.
        let has_quota = plan.producers.iter().any(|table| table.quota.is_some())
            || plan.consumers.iter().any(|table| table.quota.is_some());
        let broker = &plan.cluster.config;
        let windows = u32::try_from(broker.quota_window_num).unwrap_or(u32::MAX).saturating_mul(2);
        let of_quotas = has_quota.then(|| broker.quota_window_size.saturating_mul(windows));
        // Each step meets a pause of every broker.
        let of_pauses = plan.cluster.cpu.pauses.map(|(length, gap)| length.max() + gap.max);
        waits
            .map(|wait| wait.saturating_mul(WAITS))
            .chain(of_quotas)
            .chain(of_pauses)
            .fold(LENGTH.0, Duration::max)
    }

    /// The most records that a step may measure, so that the one which confirms it fits in a run.
    fn records_max(&self) -> f64 {
        let sizes = self.plan.producers.iter();
        let sizes =
            sizes.map(|table| table.value_size.min.midpoint(table.value_size.max) + table.header_bytes());
        let records = UNLIMITED_RECORDS_MAX.min(UNLIMITED_BYTES_MAX / sizes.fold(1, u64::max));
        records as f64 / f64::from(HOLD) / (1.0 + 1.0 / f64::from(WARM_UP_DIVISOR))
    }

    /// The highest rate that a run can hold.
    pub(super) fn rate_max(&self) -> f64 {
        (self.records_max() / self.shortest().as_secs_f64()).floor().max(1.0)
    }

    /// The measured time of a step at this rate.
    pub(super) fn length(&self, rate: f64, bound: &Bound) -> Duration {
        let needed = bound.quantities().into_iter().filter_map(|(quantity, _)| match quantity {
            Quantity::Percentile(hundredths, _) => Some(
                SAMPLES_ABOVE_MIN as f64 * 5_000.0 / f64::from(10_000_u16.saturating_sub(*hundredths).max(1)),
            ),
            _ => None,
        });
        let time_for = |records: f64| Duration::from_millis((records * 1e3 / rate) as u64);
        let least = time_for(needed.fold(RECORDS.1, f64::max)).min(LENGTH.1);
        let wanted = time_for(RECORDS.0).min(self.plan.run.duration).max(least);
        wanted.min(time_for(self.records_max())).max(self.shortest())
    }

    /// Whether a step is within the limits of a run.
    pub(super) fn allows(&self, rate: u64, length: Duration) -> bool {
        let most = self.records_max().max(self.shortest().as_secs_f64()) * f64::from(HOLD);
        rate > 0 && rate as f64 * length.as_secs_f64() <= most * 1.5
    }

    /// The plan of a step that measures this rate for so long.
    pub(super) fn step(&self, rate: u64, length: Duration) -> Plan {
        let mut plan = self.plan.clone();
        plan.set_rate(Some(rate as f64));
        let (connected, slow) = (self.failover + CONNECTING.0, CONNECTING.1);
        for table in &mut plan.producers {
            let first = if table.rate.per_second() < slow.per_second() { table.rate } else { slow };
            let steps = [(self.failover, first), (connected, table.rate)];
            table.pace =
                Pace::Steps(steps.map(|(from, rate)| RateStep { from, rate, ramp: Duration::ZERO }).into());
        }
        plan.run.warm_up = connected + length / WARM_UP_DIVISOR;
        plan.run.duration = plan.run.warm_up + length;
        plan
    }
}

/// The racks and brokers that a fault stops or cuts off all at once, if it names nothing else.
fn taken_down(fault: &FaultPlan) -> Option<&[Target]> {
    let [injection] = &fault.injections[..] else { return None };
    let TargetExpr(targets) = match &injection.action {
        Action::Crash | Action::PowerLoss | Action::Pause if injection.stagger.is_none() => {
            &injection.targets
        }
        Action::Partition { side_a, side_b, .. } if side_b.0 == [Target::Rest] => side_a,
        _ => return None,
    };
    targets.iter().all(|target| matches!(target, Target::Rack(_) | Target::Broker(_))).then_some(targets)
}

/// The fault with which the brokers and controllers among the targets are down from the start.
fn lasting_crash(plan: &Plan, fault: &FaultPlan, down: &[Target]) -> FaultPlan {
    let (cluster, late) = (&plan.cluster, plan.late_brokers());
    let is_in_rack =
        |node| cluster.rack_of(node).is_some_and(|rack| down.contains(&Target::Rack(rack.to_owned())));
    let brokers = cluster.broker_ids().filter(|id| is_in_rack(*id) || down.contains(&Target::Broker(*id)));
    let controllers =
        cluster.controller_ids().filter(|id| cluster.mode == Mode::Dedicated && is_in_rack(*id));
    let brokers = brokers.filter(|id| !late.contains(id)).map(Target::Broker);
    let targets = TargetExpr(brokers.chain(controllers.map(|id| Target::OneController(id.0))).collect());
    let injection =
        Injection { action: Action::Crash, targets, duration: None, ..fault.injections[0].clone() };
    FaultPlan {
        trigger: Trigger::At(DurationRange::exactly(SECOND)),
        chance: 1.0,
        injections: vec![injection],
        optional: false,
        ..fault.clone()
    }
}
