//! JUnit: a suite for each variant, a case for each guarantee and for each expectation of the scenario.
//!
//! Cases of guarantees never fail by themselves: whether a broken one is a failure is what expectations say, and a
//! promise nobody spoke of has an expectation of its own. Times are zero: virtual ones would mislead, real ones would
//! differ between runs, and some readers need one.
//!
//! A document is green only if the exit code is 0. If no expectation explains another code, a case with an error does.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use tribunal_results::artifact::{Expectation, ExpectationStatus, GuaranteeVerdict, Outcome, RunArtifact};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::judge::exhibit;
use tribunal_sim::report;

use super::words;

/// The suites of one campaign. `replayed` is the file from which its cases can be run again, if there is one.
pub(super) fn suites(artifact: &RunArtifact, exit: Exit, replayed: Option<&str>) -> Vec<TestSuite> {
    let scale = artifact.scale().map(|scale| format!(" at scale {scale}")).unwrap_or_default();
    let file = format!("{}{scale}", artifact.scenario.file);
    let mut suites = Vec::new();
    let mut expectations = TestSuite::new(format!("{file}: expectations"));
    for expectation in &artifact.expectations {
        expectations.add_test_case(of_expectation(artifact, expectation, replayed));
    }
    let is_told = exit == Exit::NotMet || exit == Exit::Inconclusive && expectations.errors > 0;
    if exit != Exit::Met && !is_told {
        expectations.add_test_case(without_verdict(exit));
    }
    suites.push(expectations);
    for variant in &artifact.variants {
        let label = if variant.label.is_empty() { String::new() } else { format!(" [{}]", variant.label) };
        let mut suite = TestSuite::new(format!("{file}{label}"));
        for verdict in &variant.verdicts {
            suite.add_test_case(of_verdict(verdict));
        }
        suites.push(suite);
    }
    suites
}

/// The suite of a scenario that did not run.
pub(super) fn not_run(file: &str, exit: Exit) -> TestSuite {
    ended(&format!("{file}: expectations"), exit, None)
}

/// A suite that explains an exit code for which there is no verdict.
pub(super) fn ended(name: &str, exit: Exit, problem: Option<&str>) -> TestSuite {
    let mut case = without_verdict(exit);
    if let Some(problem) = problem {
        case.status.set_description(problem);
    }
    let mut suite = TestSuite::new(name);
    suite.add_test_case(case);
    suite
}

/// A suite with what has failed beside the verdict, if anything has.
pub(super) fn undelivered<'a>(failures: impl IntoIterator<Item = &'a String>) -> Option<TestSuite> {
    let failures: Vec<&str> = failures.into_iter().map(String::as_str).collect();
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_message(*failures.first()?).set_description(failures.join("\n"));
    let mut suite = TestSuite::new("tribunal");
    suite.add_test_case(TestCase::new("the result is written", status));
    Some(suite)
}

/// Whether no case has a failure or an error.
pub(super) fn is_green(suites: &[TestSuite]) -> bool {
    suites.iter().all(|suite| suite.failures + suite.errors == 0)
}

pub(super) fn without_verdict(exit: Exit) -> TestCase {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_message(format!("exit {}: {}", exit.code(), exit.meaning()));
    TestCase::new("the scenario runs to a verdict", status)
}

/// The document of all suites.
pub(super) fn document(mut suites: Vec<TestSuite>) -> String {
    for suite in &mut suites {
        suite.set_time(Duration::ZERO);
        for case in &mut suite.test_cases {
            // GitLab shows the class, and never the name of the suite.
            case.set_classname(suite.name.clone()).set_time(Duration::ZERO);
        }
    }
    let mut report = Report::new("tribunal");
    report.set_time(Duration::ZERO).add_test_suites(suites);
    // The schema of Jenkins' xUnit plugin allows this count on a suite, but not on the root, which comes first.
    let skipped = format!(" skipped=\"{}\"", report.skipped);
    report
        .to_string()
        .map_or_else(|error| format!("<!-- {error} -->\n"), |text| text.replacen(&skipped, "", 1))
}

fn of_expectation(artifact: &RunArtifact, expectation: &Expectation, replayed: Option<&str>) -> TestCase {
    let failed = |kind| {
        let mut status = TestCaseStatus::non_success(kind);
        status.set_message(&expectation.sentence);
        let mut lines = vec![expectation.sentence.clone()];
        // A promise of which the scenario does not speak has no line.
        lines.extend((expectation.line > 0).then(|| {
            format!(
                "expected at {}",
                words::location(&artifact.scenario.file, &artifact.scenario.source, expectation.line)
            )
        }));
        let own = expectation.case.as_ref().map(|case| (case.variant.clone(), case.seed));
        // What is undecided has no run of its own.
        if let Some((file, (label, seed))) = replayed.zip(own.or_else(|| report::leading_case(artifact))) {
            lines
                .push(format!("replay: {}", artifact.at_scale(&exhibit::replay_command(file, &label, seed))));
        }
        status.set_description(lines.join("\n"));
        status
    };
    let status = match expectation.status {
        ExpectationStatus::Met => TestCaseStatus::success(),
        ExpectationStatus::NotMet => failed(NonSuccessKind::Failure),
        ExpectationStatus::Inconclusive => failed(NonSuccessKind::Error),
    };
    let on =
        if expectation.on.is_empty() { String::new() } else { format!(" on {}", expectation.on.join("; ")) };
    TestCase::new(format!("{}{on}", expectation.text), status)
}

fn of_verdict(verdict: &GuaranteeVerdict) -> TestCase {
    let mut status = TestCaseStatus::success();
    if verdict.outcome == Outcome::NotTested {
        status = TestCaseStatus::skipped();
        status.set_message(&verdict.explanation);
    }
    let mut case = TestCase::new(&verdict.guarantee, status);
    case.set_system_out(format!("{}: {}", verdict.outcome.word(), verdict.explanation));
    case
}
