//! How far a measurement is, on stderr: one line that changes for a person, and for a log a line now and then.

use std::cell::{Cell, RefCell};

use indicatif::{ProgressBar, ProgressStyle};
use tribunal_load::Progress;
use tribunal_results::format;
use tribunal_scenario::one_line;

use crate::cli::streams::tell;

/// A log gets a line when the phase changes, and after so many seconds.
const BETWEEN_LINES: u32 = 10;

pub(super) struct Shown {
    bar: Option<ProgressBar>,
    last: RefCell<(String, &'static str)>,
    skipped: Cell<u32>,
}

impl Shown {
    pub(super) fn new(terminal: bool) -> Shown {
        let style =
            ProgressStyle::with_template("  {wide_msg}").unwrap_or_else(|_| ProgressStyle::default_spinner());
        Shown {
            bar: terminal.then(|| ProgressBar::no_length().with_style(style)),
            last: RefCell::default(),
            skipped: Cell::new(0),
        }
    }

    /// It is called once a second.
    pub(super) fn show(&self, progress: &Progress) {
        let line = one_line(&line(progress));
        if let Some(bar) = &self.bar {
            return bar.set_message(line);
        }
        let now = (progress.run.clone(), progress.phase);
        if self.last.replace(now.clone()) != now
            || self.skipped.replace(self.skipped.get() + 1) + 1 >= BETWEEN_LINES
        {
            self.skipped.set(0);
            tell(&line);
        }
    }

    pub(super) fn finish(&self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
    }
}

fn line(progress: &Progress) -> String {
    let Progress { run, phase, time, acked: (acked, per_second), .. } = progress;
    let run = if run.is_empty() { String::new() } else { format!("{run}: ") };
    let Some((elapsed, planned)) = time else { return format!("{run}{phase}") };
    let planned = planned.map(|time| format!(" of {}", time.as_secs())).unwrap_or_default();
    if progress.read > 0 {
        return format!(
            "{run}{phase}, {} of {}",
            format::count(progress.read),
            format::plural(*acked, "record")
        );
    }
    let mut parts = vec![format!("{run}{phase} {}{planned} s", elapsed.as_secs()), format::rate(*per_second)];
    parts.extend((*per_second > 0).then(|| format!("slowest {}", format::time(progress.slowest))));
    parts.push(format!("lag {}", format::count(progress.lag)));
    parts.extend((progress.failed > 0).then(|| format!("{} failed", format::count(progress.failed))));
    parts.extend(
        (progress.leader_changes > 0).then(|| format::plural(progress.leader_changes, "leader change")),
    );
    parts.join(", ")
}
