//! Simpler rates for the producers of a case, and steps that fit a shorter load.

use std::time::Duration;

use toml::Value;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::plan::{Pace, ProducerPlan};
use tribunal_scenario::units;

use super::firings::time;

/// With fewer records a second a log is no easier to read, and a fault has less to hit.
const RATE_MIN: u64 = 10;
/// The rates that are tried in the place of an unlimited one.
const FOR_UNLIMITED: [u64; 4] = [RATE_MIN, 100, 1_000, 10_000];

/// Constant rates for a producer, in records per second, the lowest first.
pub(super) fn simpler(producer: &ProducerPlan) -> Vec<u64> {
    let highest = producer.rate.records / producer.rate.per.as_secs().max(1);
    let slower = [RATE_MIN, highest / 2 / RATE_MIN * RATE_MIN]
        .into_iter()
        .filter(|it| (RATE_MIN..highest).contains(it));
    match producer.pace {
        Pace::Constant => slower.collect(),
        Pace::Steps(_) => slower.chain([highest.max(1)]).collect(),
        Pace::Unlimited => FOR_UNLIMITED.to_vec(),
    }
}

/// Ends the load at `end`. The steps that would begin later are removed.
pub(super) fn end_load(draft: &mut Draft, end: Duration) {
    draft.set(&["run", "duration"], time(end));
    let begins = |step: &Value| units::duration(step.get("from")?.as_str()?.trim()).ok();
    let producers: Vec<String> = draft.keys(&["producer"]).into_iter().map(str::to_owned).collect();
    for name in &producers {
        let path = ["producer", name, "rate"];
        if let Some(mut steps) = draft.get(&path).and_then(Value::as_array).cloned() {
            steps.retain(|step| begins(step).is_none_or(|from| from < end));
            draft.set(&path, steps);
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_scenario::Scenario;

    use super::*;
    use crate::sample::planned;

    const PEAK: &str = r#"[{ from = "0s", rate = "10/s" }, { from = "20s", rate = "8kB/s", ramp = "5s" }, { from = "40s", rate = "0/s" }]"#;

    fn with_rate(rate: &str) -> Scenario {
        planned(&format!(
            "format = 1\nname = \"t\"\nrun.duration = \"60s\"\ntopic.orders.partitions = 1\n\
             producer.shop = {{ topic = \"orders\", rate = {rate} }}"
        ))
    }

    #[test]
    fn every_form_of_rate_is_tried_as_a_constant_one() {
        let tried = |rate| simpler(&with_rate(rate).variants[0].producers[0]);
        assert_eq!(tried("\"8kB/s\""), [10, 40]);
        assert_eq!(tried(PEAK), [10, 40, 80]);
        assert_eq!(tried("\"unlimited\""), FOR_UNLIMITED);
    }

    #[test]
    fn a_shorter_load_keeps_the_steps_that_begin_in_it() {
        let scenario = with_rate(PEAK);
        let mut draft = Draft::of(&scenario, 0, "shorter");
        end_load(&mut draft, Duration::from_secs(40));
        let Pace::Steps(all) = &scenario.variants[0].producers[0].pace else { panic!("no steps") };
        assert_eq!(planned(&draft.to_string()).variants[0].producers[0].pace, Pace::Steps(all[..2].to_vec()));
    }
}
