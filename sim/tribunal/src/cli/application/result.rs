//! What `tribunal try` prints and writes.

use std::path::Path;
use std::{fs, io};

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use tribunal_results::application::{ApplicationTrial, Verdict};
use tribunal_sim::campaign::verdict::Exit;

use crate::cli::style::{Style, hanging, pad};
use crate::cli::{Streams, files, junit};

const FILES: [&str; 3] = ["report.html", "try.json", "junit.xml"];
const FAULTS_MAX: usize = 40;

/// Fails before the trial, and not after it, if its files cannot be written.
pub(super) fn prepare(folder: &Path, junit: Option<&Path>) -> io::Result<()> {
    files::check_writable(folder)?;
    junit
        .and_then(Path::parent)
        .filter(|parent| !parent.as_os_str().is_empty())
        .map_or(Ok(()), files::check_writable)
}

pub(super) fn not_run(exit: Exit, junit: Option<&Path>) -> io::Result<Exit> {
    junit
        .map_or(Ok(()), |path| files::put(path, &junit::document(vec![junit::not_run("tribunal try", exit)])))
        .map(|()| exit)
}

fn exit(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Broken => Exit::NotMet,
        Verdict::Undecided => Exit::Inconclusive,
        Verdict::NotTested => Exit::NothingTested,
        Verdict::Allowed | Verdict::Held => Exit::Met,
    }
}

/// It is green only if the exit code is 0.
fn to_junit(trial: &ApplicationTrial) -> String {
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
    junit::document(vec![suite])
}

fn to_text(trial: &ApplicationTrial, report: &Path, style: Style) -> String {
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
    format!(
        "{text}\nreport   {}\nexit {}: {}\n",
        report.display(),
        exit(trial.verdict).code(),
        trial.verdict.word()
    )
}

/// Writes the files, and prints the result.
pub(super) fn conclude(
    trial: &ApplicationTrial,
    (folder, junit): (&Path, Option<&Path>),
    as_json: bool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let (paths, json, xml) =
        (FILES.map(|name| folder.join(name)), serde_json::to_string(trial)? + "\n", to_junit(trial));
    let text = to_text(trial, &paths[0], streams.style);
    streams.show(if as_json { &json } else { &text })?;
    fs::create_dir_all(folder).map_err(|error| files::named(folder, &error))?;
    paths
        .iter()
        .zip([&tribunal_reports::render_application(trial), &json, &xml])
        .try_for_each(|(path, text)| files::put(path, text))?;
    junit.map_or(Ok(()), |path| files::put(path, &xml))?;
    Ok(exit(trial.verdict))
}
