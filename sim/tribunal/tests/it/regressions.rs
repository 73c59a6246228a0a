//! Every file in `sim/tests/regressions`, with all its seeds.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal::{Outcome, trial};
use tribunal_scenario::expect::Claim;
use tribunal_scenario::expr::{Quantity, Term, Value};

/// The files are dealt out to this many tests, which run side by side.
const SHARES: usize = 4;

/// The length of `without-precondition.txt`. It may only go down.
const WITHOUT_PRECONDITION: usize = 130;

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/regressions")
}

fn files() -> Vec<PathBuf> {
    let entries = fs::read_dir(directory()).expect("the regressions");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "toml"));
    files.sort();
    assert!(files.len() >= SHARES, "{} regressions", files.len());
    files
}

fn check(share: usize) {
    let mut failures = Vec::new();
    for file in files().iter().skip(share).step_by(SHARES) {
        let judged = trial(file).run().unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
        if !judged.is_met() {
            failures.push(format!("an expectation is not met: tribunal run {}", file.display()));
        }
        // A broken guarantee also meets the expectation `breaks`. No regression has an injected bug, so none may be broken.
        let verdicts = judged.artifact().variants.iter().flat_map(|variant| &variant.verdicts);
        let broken = verdicts.filter(|verdict| verdict.outcome == Outcome::Broken);
        failures.extend(
            broken.map(|verdict| format!("{} is broken: tribunal run {}", verdict.guarantee, file.display())),
        );
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn first_quarter() {
    check(0);
}

#[test]
fn second_quarter() {
    check(1);
}

#[test]
fn third_quarter() {
    check(2);
}

#[test]
fn fourth_quarter() {
    check(3);
}

/// The value of `term` in a run in which nothing goes wrong, in the type of `other`. The amount of load is not known.
fn undisturbed(term: &Term, other: &Term) -> Option<Value> {
    use Quantity::{
        Acked, BytesPerSecond, Captured, Consumed, CrossRackBytes, Isr, Members, RecordsPerSecond, Results,
        Sent, Time,
    };
    match (term, other) {
        (Term::Constant(value), _) => Some(*value),
        (Term::Quantity(Time | Sent | Acked | Consumed | RecordsPerSecond | BytesPerSecond), _)
        | (Term::Quantity(CrossRackBytes | Results(_) | Captured(_) | Isr(_) | Members(_)), _)
        | (_, Term::Quantity(_)) => None,
        (_, Term::Constant(Value::Count(_))) => Some(Value::Count(0)),
        (_, Term::Constant(Value::Duration(_))) => Some(Value::Duration(Duration::ZERO)),
        (_, Term::Constant(Value::Share(_))) => Some(Value::Share(0)),
    }
}

/// Whether a run in which nothing goes wrong fails to meet the claim.
fn is_precondition(claim: &Claim) -> bool {
    let Some(condition) = claim.condition() else { return matches!(claim, Claim::Breaks { .. }) };
    let is_met = condition.combine(None, &mut |(left, comparison, right), _| {
        Some(comparison.holds(undisturbed(left, right)?, undisturbed(right, left)?))
    });
    is_met == Some(false)
}

#[test]
fn a_precondition_is_what_an_undisturbed_run_does_not_meet() {
    for (text, expected) in [
        ("breaks no-duplicates in some seed", true),
        ("happens acked >= 10 and truncated(orders/0) > 0", true),
        ("rto(cut) > 5s", true),
        ("holds no-duplicates", false),
        ("may break no-duplicates", false),
        ("happens acked >= 10", false),
        ("happens acked >= 10 or lost > 0", false),
        ("rto(cut) < 5s", false),
        ("lost == 0", false),
    ] {
        assert_eq!(is_precondition(&Claim::parse(text).expect("a claim")), expected, "{text}");
    }
}

#[test]
fn a_new_regression_states_its_precondition() {
    let list = fs::read_to_string(directory().join("without-precondition.txt")).expect("the list");
    let mut exempt: Vec<&str> = list.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(exempt.len(), WITHOUT_PRECONDITION, "the list may only shrink, and this number with it");
    for file in files() {
        let (scenario, _) = tribunal_scenario::load(&file).unwrap_or_else(|problems| panic!("{problems}"));
        if !scenario.expectations.iter().any(|expectation| is_precondition(&expectation.claim)) {
            let listed = exempt.iter().position(|name| file.file_stem().is_some_and(|stem| stem == *name));
            let advice = "has no precondition: see sim/tests/regressions/README.md";
            exempt.remove(listed.unwrap_or_else(|| panic!("{} {advice}", file.display())));
        }
    }
    assert!(exempt.is_empty(), "remove {exempt:?} from without-precondition.txt");
}
