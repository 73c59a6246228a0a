//! The simulation beside a measurement, in words and tables.

use crate::TextTable;
use crate::artifact::{Beside, BesideFigure, Spread, Unit};
use crate::format::{self, THIN_SPACE};

/// Larger tables of several variants have only these figures.
const VARIANTS_IN_FULL: usize = 3;
const LEADING: [&str; 3] = ["throughput", "produce p50", "produce p99"];

impl BesideFigure {
    /// The median of one side, and its range if the runs differ: `4.01 ms (3.98 ms to 4.10 ms)`.
    fn in_words(&self, side: Spread) -> String {
        let print = match self.unit {
            Unit::PerSecond => format::rate,
            Unit::Nanoseconds => format::duration,
            Unit::Records => format::count,
        };
        match [side.least, side.middle, side.most].map(print) {
            _ if side.seeds == 0 => "–".to_owned(),
            [least, middle, most] if least == most => middle,
            [least, middle, most] => format!("{middle} ({least} to {most})"),
        }
    }

    /// By how many percent the simulated median exceeds the measured one.
    #[must_use]
    pub fn error_percent(&self) -> Option<i64> {
        let [measured, simulated] = [self.measured, self.simulated].map(|side| i128::from(side.middle));
        let is_known = self.measured.seeds > 0 && self.simulated.seeds > 0 && measured > 0;
        is_known
            .then(|| i64::try_from((simulated * 200 + measured) / (2 * measured) - 100).unwrap_or(i64::MAX))
    }
}

/// The figures and verdicts of both sides. `is_brief` leaves out what many variants have no room for.
#[must_use]
pub fn table(all: &[Beside], is_brief: bool) -> TextTable {
    let is_brief = is_brief && all.len() > VARIANTS_IN_FULL;
    let mut rows = Vec::new();
    for one in all.iter().filter(|one| one.not_simulated.is_none()) {
        let name = |figure: &str| {
            if one.variant.is_empty() { figure.to_owned() } else { format!("{}: {figure}", one.variant) }
        };
        for figure in one.figures.iter().filter(|it| !is_brief || LEADING.contains(&it.name.as_str())) {
            let error = figure
                .error_percent()
                .map_or_else(|| "–".to_owned(), |percent| format!("{percent:+}{THIN_SPACE}%"));
            rows.push(vec![
                name(&figure.name),
                figure.in_words(figure.measured),
                figure.in_words(figure.simulated),
                error,
            ]);
        }
        if !one.measured_verdicts.is_empty() || !one.simulated_verdicts.is_empty() {
            let verdicts =
                |side: &[String]| if side.is_empty() { "none violated".to_owned() } else { side.join(", ") };
            rows.push(vec![
                name("guarantees"),
                verdicts(&one.measured_verdicts),
                verdicts(&one.simulated_verdicts),
                "–".to_owned(),
            ]);
        }
    }
    TextTable { columns: &["Figure", "Measured", "Simulated", "Difference"], rows }
}

/// What the simulation was, and why a variant has none.
#[must_use]
pub fn sentences(all: &[Beside]) -> Vec<String> {
    let simulated = || all.iter().filter(|one| one.not_simulated.is_none());
    let basis = simulated().max_by_key(|one| one.duration_ns).map(|longest| {
        let hardware = match longest.has_own_hardware {
            true => "",
            false => " The simulation is not calibrated: use --calibrate, and then --profile.",
        };
        format!(
            "Simulated with this cluster's brokers and settings, in up to {} of {}. Latencies are outside faults. A difference changes no verdict.{hardware}",
            format::plural(simulated().map(|one| one.seeds).max().unwrap_or(0), "run"),
            format::duration(longest.duration_ns)
        )
    });
    let missing = all.iter().filter_map(|one| {
        let which = if one.variant.is_empty() { String::new() } else { format!(" with {}", one.variant) };
        Some(format::sentence(&format!("not simulated{which}: {}", one.not_simulated.as_ref()?)))
    });
    basis.into_iter().chain(missing).collect()
}
