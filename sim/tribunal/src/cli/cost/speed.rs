//! How fast this build simulates on this machine.
//!
//! Processors differ by a factor of two or more, and so do the tuned build, the release build and `cargo quick`. So estimates are made
//! for a reference machine, a 2 GHz Intel Xeon, and converted with the time of a short run.

#![expect(clippy::disallowed_types, reason = "the clock decides only the time that is printed")]

use std::panic::{catch_unwind, resume_unwind};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use tribunal_sim::run::{Interrupted, RunOptions, run};

const PROBE: &str = include_str!("probe.toml");
/// What a run of it takes on the reference machine.
const PROBE_ON_REFERENCE: Duration = Duration::from_millis(58);
/// The first run loads the code, and the speed of a virtual machine changes from one second to the next. So the probe runs several
/// times: for a hundredth of the estimate, within these limits.
const ATTEMPTS_MIN: usize = 3;
const ATTEMPTS_MAX: usize = 17;
/// A shorter estimate is not worth the probe.
const WORTH_PROBING: Duration = Duration::from_secs(2);

/// Measured once, so that the estimates of one command agree.
static SLOWNESS: OnceLock<f64> = OnceLock::new();

/// The time that this machine needs for what takes `time` on the reference machine.
pub(super) fn on_this_machine(time: Duration) -> Duration {
    if time < WORTH_PROBING {
        return time;
    }
    stretched(time, *SLOWNESS.get_or_init(|| slowness(time / 100)))
}

fn slowness(budget: Duration) -> f64 {
    match catch_unwind(|| probe(budget)) {
        Ok(time) => time.div_duration_f64(PROBE_ON_REFERENCE),
        // The command goes on, to end as it does after any Ctrl-C.
        Err(panic) if panic.is::<Interrupted>() => 1.0,
        Err(panic) => resume_unwind(panic),
    }
}

fn stretched(time: Duration, slowness: f64) -> Duration {
    Duration::try_from_secs_f64(time.as_secs_f64() * slowness).unwrap_or(Duration::MAX)
}

/// The median time of a run.
fn probe(budget: Duration) -> Duration {
    let (scenario, _) = tribunal_scenario::parse("probe.toml", PROBE).expect("the probe is a valid scenario");
    let attempt = |_| {
        let start = Instant::now();
        drop(run(&scenario.variants[0], 1, RunOptions::default()));
        start.elapsed()
    };
    let affordable = usize::try_from(budget.as_nanos() / PROBE_ON_REFERENCE.as_nanos()).unwrap_or(usize::MAX);
    let mut times: Vec<Duration> = (0..affordable.clamp(ATTEMPTS_MIN, ATTEMPTS_MAX)).map(attempt).collect();
    times.sort_unstable();
    times[times.len() / 2]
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
        assert_eq!(minute, stretched(60 * second, *SLOWNESS.get().expect("measured")));
        assert_eq!([stretched(second, 2.5), stretched(Duration::MAX, 2.5)], [second * 5 / 2, Duration::MAX]);
    }
}
