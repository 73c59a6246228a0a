//! How far a campaign is, on stderr: a bar for a person, and for a log a line now and then.

#![expect(clippy::disallowed_types, reason = "the clock decides only when progress is shown")]

use std::fmt::Display;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use tribunal_results::format;
use tribunal_scenario::{Scenario, one_line};
use tribunal_sim::campaign::{CampaignOptions, Progress};
use tribunal_sim::run::Watch;

use super::streams::tell;

/// A log gets its first line after so long, so that a short campaign starts with its answer.
const FIRST_LINE: Duration = Duration::from_secs(5);
const BETWEEN_LINES: Duration = Duration::from_secs(10);

/// Shows how far a campaign is.
pub(super) struct Shown {
    bar: Option<ProgressBar>,
    name: String,
    /// The seconds of load of all runs together; zero if they are not known.
    load: u64,
    state: Mutex<State>,
}

struct State {
    progress: Progress,
    /// The seconds of load so far, also of the runs that have not ended.
    load: u64,
    /// What has come of the runs.
    result: String,
    next_line: Instant,
}

impl Shown {
    /// For `total` runs of unknown length; `terminal` says whether a person looks at it.
    pub(super) fn new(name: &str, total: usize, terminal: bool) -> Shown {
        Shown::with_load(name, total, 0, terminal)
    }

    /// For `total` runs of a campaign.
    pub(super) fn of(
        name: &str,
        scenario: &Scenario,
        options: &CampaignOptions,
        total: usize,
        terminal: bool,
    ) -> Arc<Shown> {
        let loads = options.variants.iter().map(|variant| scenario.variants[*variant].run.duration.as_secs());
        let load = format::total(loads).saturating_mul(total as u64) / options.variants.len().max(1) as u64;
        Arc::new(Shown::with_load(name, total, load, terminal))
    }

    fn with_load(name: &str, total: usize, load: u64, terminal: bool) -> Shown {
        let bar = terminal.then(|| {
            let bar = ProgressBar::new(load.saturating_add(total as u64));
            let style = ProgressStyle::with_template("  {bar:20} {eta} left, {wide_msg}");
            bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()).progress_chars("█▌·"));
            bar
        });
        let progress = Progress { total, ..Progress::default() };
        let state =
            State { progress, load: 0, result: String::new(), next_line: Instant::now() + FIRST_LINE };
        let shown = Shown { bar, name: name.to_owned(), load, state: Mutex::new(state) };
        // At once, not when the first run is over.
        shown.update(|_| ());
        shown
    }

    /// With this, runs show their progress before they end.
    pub(super) fn watch(self: &Arc<Shown>) -> Watch {
        let shown = Arc::clone(self);
        Watch {
            each_second: Some(Arc::new(move || shown.update(|state| state.load += 1))),
            ..Watch::default()
        }
    }

    /// Shows how many runs have ended.
    pub(super) fn show(&self, progress: Progress) {
        self.say(progress, &format!("{} with the verdict broken", progress.broken));
    }

    /// The same, with what has come of them.
    pub(super) fn say(&self, progress: Progress, result: &str) {
        self.update(|state| (state.progress, state.result) = (progress, format!(", {result}")));
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut state);
        if let Some(bar) = &self.bar {
            bar.set_message(self.words(&state));
            bar.set_position(state.load + state.progress.done as u64);
        } else if Instant::now() >= state.next_line {
            state.next_line = Instant::now() + BETWEEN_LINES;
            tell(&format!("{}: {}", self.name, self.words(&state)));
        }
    }

    /// `312 s of 600 s of load, 0 of 1 run`.
    fn words(&self, State { progress, load, result, .. }: &State) -> String {
        let load = match self.load {
            0 => String::new(),
            all => format!("{} s of {} s of load, ", format::count(all.min(*load)), format::count(all)),
        };
        format!("{load}{} of {}{result}", progress.done, format::plural(progress.total as u64, "run"))
    }

    /// Takes the bar away.
    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// Shows that something is tried, to a person only: nobody knows how many runs it takes.
pub(super) struct Trying(Option<ProgressBar>);

impl Trying {
    /// Shows nothing until the first run ends.
    pub(super) fn new(what: &str, terminal: bool) -> Trying {
        Trying(terminal.then(|| {
            let bar = ProgressBar::new_spinner().with_prefix(what.to_owned());
            let style = ProgressStyle::with_template("  {spinner} {prefix}: {pos} runs, {elapsed}{wide_msg}");
            bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
            bar
        }))
    }

    /// So many more runs ended.
    pub(super) fn show(&self, runs: usize) {
        if let Some(bar) = &self.0 {
            bar.inc(runs as u64);
        }
    }

    /// So many runs have ended in all, and this has come of them.
    pub(super) fn say(&self, runs: usize, result: &dyn Display) {
        if let Some(bar) = &self.0 {
            bar.set_position(runs as u64);
            bar.set_message(format!("; {}", one_line(&result.to_string())));
        }
    }

    /// Takes the line away.
    pub(super) fn finish(&self) {
        if let Some(bar) = &self.0 {
            bar.finish_and_clear();
        }
    }
}
