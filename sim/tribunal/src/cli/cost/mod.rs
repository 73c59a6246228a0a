//! What a campaign will take, before it runs: whoever forgot a zero wants to hear it now and not in an hour.

mod run;
mod speed;
mod work;

use std::fmt;
use std::time::Duration;

use tribunal_scenario::plan::{ProducerPlan, Scale};
use tribunal_scenario::units::show;
use tribunal_scenario::{Plan, Scenario};
use tribunal_sim::campaign::CampaignOptions;

use self::run::of_run;
use self::speed::on_this_machine;
use super::words;

/// From here on a campaign is announced.
const LONG: Duration = Duration::from_secs(600);
const LARGE: u64 = 4 << 30;

/// From here on `check` proposes a scale, which aims at half of this time.
const MINUTES: Duration = Duration::from_secs(120);
/// A scaled run keeps so many records, so that its faults have something to hit.
const SCALED_RECORDS_MIN: u64 = 10_000;

/// What a campaign will take.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct Cost {
    /// Records of all runs.
    records: u64,
    /// Processor time of all runs on the reference machine. Warnings and proposals go by it, so that they are the same everywhere.
    time: Duration,
    /// Memory of the largest run.
    bytes: u64,
    jobs: u64,
}

impl Cost {
    /// That of a campaign with these options.
    pub(super) fn of(scenario: &Scenario, options: &CampaignOptions) -> Cost {
        let seeds = options.seeds.len() as u64;
        let runs = options.variants.len() as u64 * seeds;
        let mut cost = Cost { jobs: (options.jobs as u64).clamp(1, runs.max(1)), ..Cost::default() };
        for plan in options.variants.iter().map(|variant| &scenario.variants[*variant]) {
            let (records, time, bytes) = of_run(plan);
            cost.records = cost.records.saturating_add(records.saturating_mul(seeds));
            cost.time =
                cost.time.saturating_add(time.saturating_mul(u32::try_from(seeds).unwrap_or(u32::MAX)));
            cost.bytes = cost.bytes.max(bytes);
        }
        cost
    }

    /// For a campaign that takes minutes or much memory: the largest round scale at which it does not, and its cost there. If none
    /// is enough, the smallest that leaves enough records. `None` unless that halves the cost.
    pub(super) fn proposal(scenario: &Scenario, options: &CampaignOptions) -> Option<(Scale, Cost)> {
        let full = Cost::of(scenario, options);
        let mut producers =
            scenario.variants.iter().flat_map(Plan::each_site).flat_map(|plan| &plan.producers);
        if full.time < MINUTES && full.bytes <= LARGE || producers.any(ProducerPlan::is_unlimited) {
            return None;
        }
        let at = |scale: Scale| {
            let mut scaled = scenario.clone();
            scaled.variants.iter_mut().for_each(|plan| plan.scale_to(scale));
            (scale, Cost::of(&scaled, options))
        };
        let least = SCALED_RECORDS_MIN.saturating_mul((options.variants.len() * options.seeds.len()) as u64);
        let usable: Vec<_> =
            Scale::ROUND.map(at).into_iter().filter(|(_, cost)| cost.records >= least).collect();
        let enough = usable.iter().find(|(_, cost)| cost.time <= MINUTES / 2 && cost.bytes <= LARGE / 2);
        let helps = |(_, cost): &(Scale, Cost)| cost.time <= full.time / 2 || cost.bytes <= full.bytes / 2;
        enough.or(usable.last()).copied().filter(helps)
    }

    /// A warning, if it will take long or much.
    pub(super) fn warning(&self) -> Option<String> {
        let (wall, bytes) = (self.wall(), self.bytes.saturating_mul(self.jobs));
        (wall > LONG || bytes > LARGE).then(|| {
            format!(
                "this will take about {} and {} of memory; Ctrl-C stops it with a partial result",
                rounded(on_this_machine(wall)),
                size(bytes)
            )
        })
    }

    fn wall(&self) -> Duration {
        self.time / u32::try_from(self.jobs).unwrap_or(u32::MAX)
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let records = words::counted(usize::try_from(self.records).unwrap_or(usize::MAX), "record");
        let (time, memory) = (rounded(on_this_machine(self.time)), size(self.bytes));
        write!(formatter, "about {records}, {time} of CPU time, {memory} of memory per parallel run")
    }
}

/// How many of the `wanted` runs of a scenario fit into the available memory at once. One is always started.
pub(super) fn jobs_that_fit(scenario: &Scenario, wanted: usize) -> usize {
    let Ok(mut system) = sysinfo::System::new() else { return wanted };
    system.refresh_memory();
    let of_container =
        system.cgroup_limits().map_or(u64::MAX, |limits| limits.total_memory.saturating_sub(limits.rss));
    jobs_within(system.available_memory().min(of_container), scenario, wanted)
}

fn jobs_within(memory: u64, scenario: &Scenario, wanted: usize) -> usize {
    let largest = scenario.variants.iter().map(|plan| of_run(plan).2).fold(1, u64::max);
    // An estimate can be a third too low.
    let fitting = memory / largest.saturating_add(largest / 2);
    usize::try_from(fitting).unwrap_or(usize::MAX).min(wanted).max(1)
}

/// Two digits are all that an estimate is worth.
fn two_digits(number: u64) -> u64 {
    let unit = 10_u64.pow(number.max(10).ilog10() - 1);
    number.saturating_add(unit / 2) / unit * unit
}

fn rounded(time: Duration) -> String {
    let seconds = time.saturating_add(Duration::from_millis(500)).as_secs().max(1);
    let unit = match seconds {
        0..600 => 1,
        600..10_800 => 60,
        _ => 3_600,
    };
    show(Duration::from_secs(two_digits(seconds.saturating_add(unit / 2) / unit).saturating_mul(unit)))
}

fn size(bytes: u64) -> String {
    let tenths = bytes.div_ceil((1 << 30) / 10);
    match tenths {
        0..10 => format!("{} MiB", bytes.div_ceil(10 << 20) * 10),
        10..100 => format!("{}.{} GiB", tenths / 10, tenths % 10),
        _ => format!("{} GiB", two_digits(tenths / 10)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cost(duration: &str, rate: &str) -> Cost {
        cost_with(duration, rate, "")
    }

    fn cost_with(duration: &str, rate: &str, more: &str) -> Cost {
        let scenario = scenario(duration, rate, more);
        Cost::of(&scenario, &CampaignOptions::of(&scenario, 2))
    }

    fn scenario(duration: &str, rate: &str, more: &str) -> Scenario {
        let text = format!(
            "format = 1\nname = \"t\"\n[run]\nduration = \"{duration}\"\nseeds = \"1..10\"\n[topic.orders]\nreplication = 3\n\
             [producer.shop]\ntopic = \"orders\"\nrate = \"{rate}\"\nvalue-size = \"1000B\"\n{more}"
        );
        tribunal_scenario::parse("t", &text).expect("a scenario").0
    }

    #[test]
    fn what_connectors_and_mirrors_write_is_counted() {
        let of = |name: &str| crate::library::find(name.as_ref()).expect("a lesson").0.variants.remove(0);
        let captured = of("offset-flush");
        assert!(captured.producers.is_empty() && of_run(&captured).0 > 1_000);
        let mut mirrored = of("checkpoint-interval");
        let with_mirror = of_run(&mirrored).0;
        mirrored.sites.mirrors.clear();
        assert_eq!(with_mirror, 2 * of_run(&mirrored).0);
    }

    #[test]
    fn a_scale_is_proposed_only_where_it_saves_minutes() {
        let proposed = |duration, rate| {
            let scenario = scenario(duration, rate, "");
            Cost::proposal(&scenario, &CampaignOptions::of(&scenario, 2)).map(|(scale, _)| scale.to_string())
        };
        assert_eq!(proposed("60s", "100000/s").as_deref(), Some("2%"));
        assert_eq!(
            [proposed("40s", "100/s"), proposed("100h", "1/m"), proposed("100h", "unlimited")],
            [None, None, None]
        );
    }

    #[test]
    fn no_more_runs_start_at_once_than_fit_into_memory() {
        let large = scenario("60s", "100000/s", "");
        let each = of_run(&large.variants[0]).2;
        assert_eq!(
            [each / 2, 5 * each, 100 * each].map(|memory| jobs_within(memory, &large, 16)),
            [1, 3, 16]
        );
        assert_eq!(jobs_within(5 * each, &scenario("40s", "100/s", ""), 16), 16);
        assert!(jobs_that_fit(&large, usize::MAX) < 100_000);
    }

    #[test]
    fn corruption_takes_no_more_memory() {
        let corrupt =
            "[fault]\nbit = { at = \"1s\", action = \"disk-corrupt\", target = \"disk(broker 1)\" }";
        let logs = 60 * 10_000 * 1_000 * 3;
        assert!(
            cost("60s", "10000/s").bytes < logs / 2 && cost_with("60s", "10000/s", corrupt).bytes < logs / 2
        );
    }

    #[test]
    fn an_unlimited_rate_is_estimated_from_the_network_and_never_above_its_limit() {
        let records = |duration| cost(duration, "unlimited").records / 10;
        assert!((30_000..150_000).contains(&records("2s")), "{}", records("2s"));
        assert!((999_000..=1_000_000).contains(&records("100h")), "{}", records("100h"));
        assert_eq!(cost("40s", "100kB/s"), cost("40s", "100/s"));
    }

    #[test]
    fn a_campaign_of_seconds_is_not_announced_and_one_of_hours_is() {
        let short = cost("40s", "100/s");
        assert_eq!((short.records, short.warning()), (40_000, None));
        assert!(cost("100h", "100/s").warning().is_some_and(|warning| warning.contains("h and ")));
        assert!(cost("60s", "100000/s").warning().is_some_and(|warning| warning.contains("GiB")));
    }
}
