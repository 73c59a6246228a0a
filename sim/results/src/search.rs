//! What the searches of `tribunal run` have found, in words and as expectations.

use crate::artifact::{
    Expectation, ExpectationStatus, LeastSearch, RateSearch, RateStep, RunArtifact, Subject, TriedValue,
    ValueResult, Variant,
};
use crate::format;

impl RunArtifact {
    /// Whether its variants are the steps of a simulated search, and nothing to choose from.
    #[must_use]
    pub fn is_search(&self) -> bool {
        !self.searches.is_empty() || self.least.is_some()
    }

    /// The searches for a rate, simulated or measured.
    pub fn rate_searches(&self) -> impl Iterator<Item = &RateSearch> {
        self.searches.iter().chain(self.bench.iter().flat_map(|bench| &bench.searches))
    }

    /// The variants that decide the exit code. A search for the least value is meant to try some that fail.
    #[must_use]
    pub fn deciding_variants(&self) -> Vec<&Variant> {
        let decides = |variant: &&Variant| {
            self.least.as_ref().is_none_or(|search| {
                let value = search.deciding().map(|one| one.value.to_string());
                variant
                    .axes
                    .iter()
                    .any(|axis| axis.axis == search.axis && Some(&axis.value) == value.as_ref())
            })
        };
        self.variants.iter().filter(decides).collect()
    }

    /// That each search finds its answer. One that does not must not end with exit code 0.
    #[must_use]
    pub fn expectations_of_searches(&self) -> Vec<Expectation> {
        let expectation = |text, on: &str, status, sentence| Expectation {
            text,
            causes: Vec::new(),
            subject: Some(Subject::Impact),
            line: 0,
            on: (!on.is_empty()).then(|| on.to_owned()).into_iter().collect(),
            status,
            measured: None,
            sentence,
            case: None,
            cause: None,
        };
        let of_rates = self.searches.iter().map(|search| {
            let status =
                if search.is_decided() { ExpectationStatus::Met } else { ExpectationStatus::Inconclusive };
            expectation(format!("--find-rate '{}'", search.bound), &search.variant, status, search.result())
        });
        let of_least = self.least.iter().map(|search| {
            expectation(format!("--find-least {}", search.key), "", search.status(), search.sentence())
        });
        of_rates.chain(of_least).collect()
    }
}

impl RateSearch {
    /// Its result, its limit, and what happened at the lowest rate that failed.
    pub(crate) fn in_full(&self, artifact: &RunArtifact) -> String {
        let shown = artifact.variants.iter().find(|variant| variant.label == self.variant);
        let bottleneck = shown.and_then(Variant::bottleneck);
        [self.sentence()]
            .into_iter()
            .chain(self.lowest_failure())
            .chain(bottleneck)
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// `At 4250/s, producer shop fell behind.`
    fn lowest_failure(&self) -> Option<String> {
        let mut lowest =
            self.steps.iter().filter(|step| Some(step.requested_per_second) == self.failed_per_second);
        let (rate, why) =
            lowest.find_map(|step| Some((step.requested_per_second, step.failure.as_ref()?)))?;
        Some(format::sentence(&format!("at {}, {why}", format::rate(rate))))
    }

    /// The step whose run a simulated search shows: the highest that passed, or else the last. The last is also the one that
    /// confirmed the rate, or that stopped the search.
    #[must_use]
    pub fn shown(&self) -> Option<&RateStep> {
        let passed = self.steps.iter().filter(|step| step.failure.is_none());
        let is_last = self.highest_per_second.is_some() || self.limit == crate::artifact::Limit::Stopped;
        passed.max_by_key(|step| step.requested_per_second).filter(|_| !is_last).or(self.steps.last())
    }
}

impl LeastSearch {
    fn with(&self, result: ValueResult) -> impl Iterator<Item = &TriedValue> {
        self.tried.iter().filter(move |one| one.result == result)
    }

    /// The least value that passed.
    #[must_use]
    pub fn least(&self) -> Option<u64> {
        self.with(ValueResult::Passed).next().map(|one| one.value)
    }

    /// That value, or else the highest that ran.
    #[must_use]
    pub fn deciding(&self) -> Option<&TriedValue> {
        self.with(ValueResult::Passed)
            .next()
            .or_else(|| self.tried.iter().rfind(|one| one.result != ValueResult::Invalid))
    }

    /// The first value that might pass, and is less than all that did.
    fn undecided(&self) -> Option<&TriedValue> {
        self.with(ValueResult::Undecided).find(|one| self.least().is_none_or(|least| one.value < least))
    }

    /// The value just below the least one, if it was tried.
    fn below(&self) -> Option<&TriedValue> {
        let value = self.least()?.checked_sub(1)?;
        self.tried.iter().find(|one| one.value == value)
    }

    /// It is met if a value passed and the one below it did not, and not met if every value that was tried failed.
    #[must_use]
    pub fn status(&self) -> ExpectationStatus {
        match self.least() {
            _ if self.undecided().is_some() => ExpectationStatus::Inconclusive,
            Some(least) if least <= 1 || self.below().is_some() => ExpectationStatus::Met,
            Some(_) => ExpectationStatus::Inconclusive,
            None => ExpectationStatus::NotMet,
        }
    }

    /// The values of the range, up to the least one, that were not tried.
    fn untried(&self) -> u64 {
        let last = self.least().unwrap_or(self.to);
        let tried = self.tried.iter().filter(|one| one.value <= last).count() as u64;
        last.saturating_sub(self.from).saturating_add(1).saturating_sub(tried)
    }

    /// Its result.
    #[must_use]
    pub fn sentence(&self) -> String {
        let LeastSearch { key, from, to, .. } = self;
        match (self.least(), self.status()) {
            (Some(least), ExpectationStatus::Met) => format!("The least {key} that passes is {least}."),
            (Some(least), _) => format!("The least {key} that passes is not known; {least} passes."),
            (None, ExpectationStatus::NotMet) if self.untried() == 0 => {
                format!("No {key} from {from} to {to} passes.")
            }
            (None, _) => format!("No {key} from {from} to {to} was seen to pass."),
        }
    }

    /// Why the next value does not pass, and what was left out.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let failed = if self.least().is_some() { self.below() } else { self.deciding() };
        let mut all: Vec<String> =
            self.undecided().or(failed).map(|one| one.why.clone()).into_iter().collect();
        match self.least() {
            Some(2..) if self.below().is_none() && self.untried() == 0 => {
                all.push("It is the first value of the range; start the range lower.".to_owned());
            }
            Some(least) => {
                let again = self.with(ValueResult::Failed).find(|one| one.value > least);
                all.extend(again.map(|one| format!("More is not always better: {} fails again.", one.value)));
            }
            None => {}
        }
        if self.untried() > 0 {
            let which = if self.least().is_some() { "smaller value" } else { "value" };
            let untried = format::plural(self.untried(), which);
            all.push(format!("The search skipped {untried}; a narrower range tries each."));
        }
        all
    }
}
