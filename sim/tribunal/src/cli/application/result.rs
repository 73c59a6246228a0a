//! What `tribunal try` prints and writes.

use std::io;
use std::path::Path;

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use tribunal_results::application::{ApplicationTrial, Verdict};
use tribunal_sim::campaign::verdict::Exit;

use crate::cli::style::{hanging, pad};
use crate::cli::{Streams, ending, files};

const FAULTS_MAX: usize = 40;

fn exit(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Broken => Exit::NotMet,
        Verdict::Undecided => Exit::Inconclusive,
        Verdict::NotTested => Exit::NothingTested,
        Verdict::Allowed | Verdict::Held => Exit::Met,
    }
}

/// It is green only if the exit code is 0.
fn to_junit(trial: &ApplicationTrial) -> TestSuite {
    let case = |name: &str, verdict: Verdict, text: &str, counts: bool| {
        let mut status = match verdict {
            Verdict::Held | Verdict::Allowed => TestCaseStatus::success(),
            Verdict::Broken => TestCaseStatus::non_success(NonSuccessKind::Failure),
            _ if counts => TestCaseStatus::non_success(NonSuccessKind::Error),
            _ => TestCaseStatus::skipped(),
        };
        status.set_message(text);
        TestCase::new(name, status)
    };
    let mut suite = TestSuite::new(format!("tribunal try: {}", trial.name));
    suite.add_test_case(case(
        &trial.promise,
        trial.verdict,
        &format!("{} {}", trial.headline, trial.details.join(" ")),
        true,
    ));
    suite.add_test_cases(trial.checks.iter().map(|check| case(&check.id, check.verdict, &check.text, false)));
    suite
}

fn to_text(trial: &ApplicationTrial, report: Option<&Path>, streams: &Streams<'_>) -> String {
    let style = streams.style;
    let marked = |verdict: Verdict, text: &str| {
        style.outcome(verdict.outcome(), &format!("{} {text}", verdict.outcome().glyph()))
    };
    let paragraph = |text: &str| format!("{}\n", hanging(text, 2, style.width));
    let mut text = paragraph(&format!(
        "{}: {}",
        marked(trial.verdict, &trial.verdict.word().to_uppercase()),
        trial.headline
    ));
    text.extend(
        trial
            .details
            .iter()
            .filter(|detail| !detail.is_empty())
            .map(|detail| format!("  {}", paragraph(detail))),
    );
    text.push('\n');
    let width = trial
        .checks
        .iter()
        .map(|check| check.title.len())
        .chain(trial.faults.iter().map(|fault| fault.name.len()))
        .max()
        .unwrap_or(0)
        + 2;
    text.extend(trial.checks.iter().map(|check| {
        format!("{}{}\n", pad(&check.title, width), marked(check.verdict, check.verdict.word()))
    }));
    text.push('\n');
    text.extend(
        trial
            .faults
            .iter()
            .take(FAULTS_MAX)
            .map(|fault| format!("{}{}\n", pad(&fault.name, width), fault.result())),
    );
    if trial.faults.len() > FAULTS_MAX {
        text += "The report has the other faults.\n";
    }
    text.push('\n');
    text.extend(trial.notes.iter().map(|note| paragraph(note)));
    let report = report.map(|report| format!("report   {}\n", report.display())).unwrap_or_default();
    let (exit, meaning) = ending::last_line(exit(trial.verdict), trial.verdict.word(), streams);
    format!("{text}\n{report}exit {}: {meaning}\n", exit.code())
}

/// Writes the files, and prints the result.
pub(super) fn conclude(
    trial: &ApplicationTrial,
    folder: &Path,
    as_json: bool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let (json, suite) = (serde_json::to_string(trial)? + "\n", to_junit(trial));
    let page = tribunal_reports::render_application(trial);
    let report = files::write(folder, &page, ("try.json", &json), vec![suite.clone()], streams);
    streams.suites.push(suite);
    streams.show(&if as_json { json } else { to_text(trial, report.as_deref(), streams) })?;
    Ok(exit(trial.verdict))
}
