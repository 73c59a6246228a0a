//! How fast this build simulates on this machine.
//!
//! Processors differ by a factor of two or more, and so do the tuned build, the release build and `cargo quick`. So estimates are made
//! for a reference machine, a 2 GHz Intel Xeon, and converted with the time of one short run.

#![expect(clippy::disallowed_types, reason = "the clock decides only the time that is printed")]

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tribunal_sim::run::{RunOptions, run};

const PROBE: &str = include_str!("probe.toml");
/// What a run of it takes on the reference machine.
const PROBE_ON_REFERENCE: Duration = Duration::from_millis(58);
/// The first run loads the code, and another process may interrupt any of them.
const ATTEMPTS: usize = 3;
/// A shorter estimate is not worth the probe.
const WORTH_PROBING: Duration = Duration::from_secs(2);

static SLOWNESS: LazyLock<f64> = LazyLock::new(|| probe().div_duration_f64(PROBE_ON_REFERENCE));

/// The time that this machine needs for what takes `time` on the reference machine.
pub(super) fn on_this_machine(time: Duration) -> Duration {
    if time < WORTH_PROBING { time } else { stretched(time, *SLOWNESS) }
}

fn stretched(time: Duration, slowness: f64) -> Duration {
    Duration::try_from_secs_f64(time.as_secs_f64() * slowness).unwrap_or(Duration::MAX)
}

fn probe() -> Duration {
    let (scenario, _) = tribunal_scenario::parse("probe.toml", PROBE).expect("the probe is a valid scenario");
    let attempt = |_| {
        let start = Instant::now();
        drop(run(&scenario.variants[0], 1, RunOptions::default()));
        start.elapsed()
    };
    (0..ATTEMPTS).map(attempt).min().unwrap_or(PROBE_ON_REFERENCE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_estimates_are_converted_alike_and_short_ones_stay() {
        let second = Duration::from_secs(1);
        assert_eq!(on_this_machine(second), second);
        let (minute, hour) = (on_this_machine(60 * second), on_this_machine(3_600 * second));
        assert!((hour.div_duration_f64(minute) - 60.0).abs() < 0.01);
        assert_eq!(minute, stretched(60 * second, *SLOWNESS));
        assert_eq!([stretched(second, 2.5), stretched(Duration::MAX, 2.5)], [second * 5 / 2, Duration::MAX]);
    }
}
