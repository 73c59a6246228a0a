//! A plan with other rates: all of them at a scale, or those of its producers at a given total.
//!
//! At a scale, everything that is measured against the load shrinks with it: quotas, replication throttles, the room on a disk that
//! fills up, and the numbers of records in triggers. So a client still exceeds its quota, and a fault fires at about the same time.
//! The sizes of records, batches, buffers and segments stay, and so does the time that a record takes to process.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use tribunal_engine::config::throttle::ThrottleConfig;
use tribunal_engine::config::{BrokerConfig, Properties};

use super::{Pace, Plan, ProducerPlan, Scenario, THROTTLED_RATES, Trigger};
use crate::action::Action;
use crate::codes;
use crate::diagnostic::TextProblem;
use crate::disk_fault::DiskFaultKind;
use crate::expr::{Expr, MaxOf, Quantity, Term, Value};
use crate::units::{self, Rate};

const MILLION: u32 = 1_000_000;

/// The part of its rates at which a scenario runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Scale(u32);

impl Scale {
    /// The rates as they are written.
    pub const FULL: Scale = Scale(MILLION);
    /// The smallest scale.
    pub const LEAST: Scale = Scale(100);
    /// Round scales, the largest first.
    pub const ROUND: [Scale; 9] = [
        Scale(500_000),
        Scale(200_000),
        Scale(100_000),
        Scale(50_000),
        Scale(20_000),
        Scale(10_000),
        Scale(5_000),
        Scale(2_000),
        Scale(1_000),
    ];

    /// Reads `5%`.
    pub(crate) fn read(text: &str) -> Result<Scale, TextProblem> {
        let scale = units::share(text).map(|share| Scale(units::millionths(share)))?;
        let too_small = || {
            TextProblem::new(codes::BAD_RANGE, 0..text.len(), format!("`{text}` is out of range"))
                .label(format!("expected at least {}", Scale::LEAST))
        };
        if scale < Scale::LEAST { Err(too_small()) } else { Ok(scale) }
    }

    /// Its millionths; `None` at the full rates.
    #[must_use]
    pub fn millionths(self) -> Option<u32> {
        (self != Scale::FULL).then_some(self.0)
    }

    /// Its part of a count. What is not zero stays so.
    #[must_use]
    pub fn of(self, count: u64) -> u64 {
        u64::try_from((u128::from(count) * u128::from(self.0)).div_ceil(MILLION.into())).unwrap_or(count)
    }

    /// The count of which this is its part.
    #[must_use]
    pub fn whole_of(self, part: u64) -> u64 {
        part.saturating_mul(MILLION.into()) / u64::from(self.0)
    }

    fn factor(self) -> f64 {
        f64::from(self.0) / f64::from(MILLION)
    }
}

impl FromStr for Scale {
    type Err = String;

    fn from_str(text: &str) -> Result<Scale, String> {
        Scale::read(text.trim())
            .map_err(|_| format!("it must be a percentage from {} to 100%, such as 5%", Scale::LEAST))
    }
}

impl fmt::Display for Scale {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&units::percent(self.0))
    }
}

/// What a measure of a scaled run says about the full load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AtFullLoad {
    /// It follows from faults and timeouts, and is about the same.
    Same,
    /// It counts records. There would be more, unless there were none.
    More,
    /// It depends on capacity.
    Unknown,
}

impl Quantity {
    /// What its value in a scaled run says. That is nothing, unless it is listed here.
    #[must_use]
    pub fn at_full_load(&self) -> AtFullLoad {
        use Quantity as Q;
        match self {
            Q::Max(MaxOf::Quantity(inner)) => inner.at_full_load(),
            Q::Time | Q::Isr(_) | Q::Epoch(_) | Q::SnapshotsLoaded | Q::Members(_) | Q::Slow => {
                AtFullLoad::Same
            }
            Q::Rebalances(_) | Q::RebalanceDuration(_) | Q::StoppedTime(_) => AtFullLoad::Same,
            Q::Rto(_) | Q::Unavailable(_) | Q::WriteStall | Q::LostWindow => AtFullLoad::Same,
            Q::BrokenInvariants => AtFullLoad::More,
            Q::Sent | Q::Acked | Q::Consumed | Q::Results(_) | Q::Captured(_) => AtFullLoad::More,
            Q::Failed | Q::Lost | Q::LostBy(_) | Q::Violations(_) | Q::Truncated(_) => AtFullLoad::More,
            Q::Repeated(_) | Q::Late(_) | Q::Duplicates(_) => AtFullLoad::More,
            _ => AtFullLoad::Unknown,
        }
    }
}

impl Scenario {
    /// Whether it runs at a part of its rates, and so says nothing about capacity.
    #[must_use]
    pub fn is_scaled(&self) -> bool {
        self.run.scale != Scale::FULL
    }
}

impl Plan {
    /// Whether it runs at a part of its rates, and so says nothing about capacity.
    #[must_use]
    pub fn is_scaled(&self) -> bool {
        self.run.scale != Scale::FULL
    }

    /// The highest rate of all producers of this site together, in records per second; `None` if it is unlimited.
    #[must_use]
    pub fn peak_rate(&self) -> Option<f64> {
        let of_table = |table: &ProducerPlan| {
            (!table.is_unlimited()).then(|| table.rate.per_second() * f64::from(table.count))
        };
        self.producers.iter().map(of_table).sum()
    }

    /// Scales those producers by one factor, so that together they have this peak rate. `None` makes their rates unlimited.
    pub fn set_rate(&mut self, per_second: Option<f64>) {
        let Some(wanted) = per_second else {
            return self.producers.iter_mut().for_each(|table| table.pace = Pace::Unlimited);
        };
        let unlimited = self.producers.iter_mut().filter(|table| table.is_unlimited());
        unlimited.for_each(|table| table.pace = Pace::Constant);
        self.multiply_rates(wanted / self.peak_rate().unwrap_or(wanted));
    }

    fn multiply_rates(&mut self, factor: f64) {
        let multiply = |rate: &mut Rate| {
            let records = (rate.per_second() * factor * 1e6).ceil() as u64;
            *rate = Rate { records, per: Duration::from_secs(1_000_000) };
        };
        for table in &mut self.producers {
            multiply(&mut table.rate);
            if let Pace::Steps(steps) = &mut table.pace {
                steps.iter_mut().for_each(|step| multiply(&mut step.rate));
            }
        }
    }

    /// Applies a scale to a plan that has its full rates, in every site.
    pub fn scale_to(&mut self, scale: Scale) {
        if scale == Scale::FULL {
            return;
        }
        self.run.scale = scale;
        self.sites.others.iter_mut().for_each(|site| site.scale_to(scale));
        self.multiply_rates(scale.factor());
        for connector in &mut self.connectors {
            connector.workload.interval = connector.workload.interval.div_f64(scale.factor());
        }
        let of_producers = self.producers.iter_mut().flat_map(|table| &mut table.quota);
        let quotas = of_producers.chain(self.consumers.iter_mut().flat_map(|table| &mut table.quota));
        quotas.for_each(|quota| *quota = scale.of(*quota));
        if scale_throttles(&mut self.cluster.properties, scale)
            && let Ok(config) = BrokerConfig::from_properties(&self.cluster.properties)
        {
            self.cluster.config = config;
        }
        for fault in &mut self.faults {
            if let Trigger::When(condition) = &mut fault.trigger {
                scale_counts(condition, scale);
            }
            fault.injections.iter_mut().for_each(|injection| scale_action(&mut injection.action, scale));
        }
    }
}

/// Returns whether there was one.
fn scale_throttles(properties: &mut Properties, scale: Scale) -> bool {
    let mut found = false;
    for (_, value) in properties.iter_mut().filter(|(name, _)| THROTTLED_RATES.contains(&name.as_str())) {
        if let Some(rate) = value.trim().parse().ok().filter(|rate| *rate != ThrottleConfig::UNLIMITED) {
            (*value, found) = (scale.of(rate).to_string(), true);
        }
    }
    found
}

fn scale_action(action: &mut Action, scale: Scale) {
    match action {
        Action::AlterConfig(alteration) => _ = scale_throttles(&mut alteration.config, scale),
        Action::Reassign { throttle: Some(rate), .. } => *rate = scale.of(*rate),
        Action::Disk(disk) => {
            if let DiskFaultKind::Full { free } = &mut disk.kind {
                *free = scale.of(*free);
            }
        }
        Action::Elsewhere { injection, .. } => scale_action(&mut injection.action, scale),
        _ => {}
    }
}

/// Scales the constants that numbers of records or bytes are compared with.
fn scale_counts(condition: &mut Expr, scale: Scale) {
    match condition {
        Expr::And(left, right) | Expr::Or(left, right) => {
            scale_counts(left, scale);
            scale_counts(right, scale);
        }
        Expr::Not(inner) | Expr::Within(inner, _) => scale_counts(inner, scale),
        Expr::Compare {
            left: Term::Quantity(quantity), right: Term::Constant(Value::Count(count)), ..
        }
        | Expr::Compare {
            left: Term::Constant(Value::Count(count)), right: Term::Quantity(quantity), ..
        } => {
            if quantity.at_full_load() != AtFullLoad::Same {
                *count = scale.of(*count);
            }
        }
        Expr::Compare { .. } => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draft::Draft;
    use crate::{parse, planned, with_scale};

    const LARGE: &str = r#"format = 1
name = "Large"
run.duration = "60s"
cluster.properties = "leader.replication.throttled.rate=1000000"
topic.orders = { partitions = 2, replication = 3 }
producer.shop = { topic = "orders", count = 2, rate = [{ from = "0s", rate = "1000/s" }, { from = "9s", rate = "3000/s" }], quota = "2MB/s" }
consumer.billing = { topics = ["orders"], members = 1, work = "1ms", quota = "4MB/s" }
fault.crash = { when = "time >= 10s and acked >= 100000 and isr(orders/0) == 3 and 7 <= lag(billing)", action = "crash", target = "broker 1" }
fault.full = { at = "20s", action = "disk-full", target = "disk(broker 2)", free = "10MB" }
fault.limit = { at = "1s", action = "alter-config", target = "all-brokers", config = { "follower.replication.throttled.rate" = 2000000 } }
"#;

    fn at(scale: &str, text: &str) -> String {
        with_scale(text, scale.parse().expect("a scale"))
    }

    #[test]
    fn rates_quotas_throttles_and_counts_shrink_together() {
        let small = planned(&at("5%", LARGE)).variants.remove(0);
        let by_hand = LARGE
            .replace("=1000000", "=50000")
            .replace("2000000", "100000")
            .replace("2MB/s", "100kB/s")
            .replace("4MB/s", "200kB/s")
            .replace("10MB", "500kB")
            .replace(">= 100000", ">= 5000")
            .replace("7 <=", "1 <=");
        let by_hand = planned(&by_hand).variants.remove(0);
        assert!(small.is_scaled() && !by_hand.is_scaled());
        assert_eq!((&small.faults, &small.cluster), (&by_hand.faults, &by_hand.cluster));
        assert_eq!((&small.consumers, small.producers[0].quota), (&by_hand.consumers, Some(100_000)));
        assert_eq!(small.peak_rate().map(f64::round), Some(300.0));
    }

    #[test]
    fn the_last_scale_counts_and_a_draft_is_scaled_once() {
        assert_eq!(planned(&at("100%", &at("5%", LARGE))).variants, planned(LARGE).variants);
        let small = planned(&at("5%", LARGE));
        let again = planned(&Draft::of(&small, 0, "Again").to_string());
        assert_eq!(again.variants[0].cluster, small.variants[0].cluster);
        assert_eq!(again.variants[0].producers, small.variants[0].producers);
    }

    #[test]
    fn an_unlimited_rate_has_no_part() {
        let text = "format = 1\nname = 't'\nrun.duration = '1s'\ntopic.a = {}\nproducer.p = { topic = 'a', rate = 'unlimited' }";
        let problems = parse("t", &at("5%", text)).expect_err("refused").to_string();
        assert!(problems.contains("`producer.p` has an unlimited rate"), "{problems}");
        assert!(["0%", "0.001%", "101%", "5", "five"].iter().all(|text| text.parse::<Scale>().is_err()));
    }
}
