//! Searches for a limit: the highest rate that meets a [`Bound`], and the least value of a number that passes.
//!
//! [`Search`] decides which rate to try next, here and in `tribunal bench`. [`find_rates`] simulates its steps.

mod bound;
mod least;
mod rate;
mod simulated;
mod step;

pub use bound::{Bound, SAMPLES_ABOVE_MIN, bench_latency, has_enough};
pub use least::{VALUES_MAX, next_value};
pub use rate::{HOLD, Search};
pub use simulated::{find_rates, shown};
pub use step::{Condition, unsearchable};
