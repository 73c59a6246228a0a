//! How far a campaign is, on stderr: a bar for a person, a line for each tenth for a log.

use std::fmt::Display;
use std::io::Write as _;
use std::sync::atomic::{AtomicUsize, Ordering};

use indicatif::{ProgressBar, ProgressStyle};
use tribunal_scenario::one_line;
use tribunal_sim::campaign::Progress;

use super::printable::Printable;

/// Shows how far a campaign is.
pub(super) struct Shown {
    bar: Option<ProgressBar>,
    tenth: AtomicUsize,
    name: String,
}

impl Shown {
    /// For a campaign of `total` runs; `terminal` says whether a person looks at it.
    pub(super) fn new(name: &str, total: usize, terminal: bool) -> Shown {
        let bar = terminal.then(|| {
            let bar = ProgressBar::new(total as u64);
            let template = "  {bar:30} {pos}/{len} runs, {eta} left, {msg}";
            let style =
                ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
            bar.set_style(style.progress_chars("█▌·"));
            // At once, not when the first run is over.
            bar.tick();
            bar
        });
        Shown { bar, tenth: AtomicUsize::new(0), name: name.to_owned() }
    }

    /// Shows it.
    pub(super) fn show(&self, progress: Progress) {
        let message = format!(
            "{} s of virtual time, {} with the verdict broken",
            progress.simulated_ns / 1_000_000_000,
            progress.broken
        );
        self.say(progress, message);
    }

    /// Shows how many runs have ended, with this message.
    pub(super) fn say(&self, progress: Progress, message: String) {
        if let Some(bar) = &self.bar {
            bar.set_position(progress.done as u64);
            bar.set_message(message);
            return;
        }
        let tenth = progress.done * 10 / progress.total.max(1);
        if self.tenth.fetch_max(tenth, Ordering::Relaxed) < tenth {
            log(&format!("{}: {} of {} runs, {message}", self.name, progress.done, progress.total));
        }
    }

    /// Takes the bar away.
    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// Writes a line of progress. Progress that nobody reads is no reason to stop.
pub(super) fn log(line: &str) {
    let _ = writeln!(Printable(std::io::stderr()), "{line}");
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
