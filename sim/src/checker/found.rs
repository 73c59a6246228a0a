//! Collects the violations of one property.

use tribunal_scenario::Guarantee;

use super::{Case, Finding, Violation};

/// The violations of one property so far.
#[derive(Debug, Default)]
pub(super) struct Found(Vec<Violation>);

impl Found {
    /// Adds a violation.
    pub(super) fn add(&mut self, describe: impl FnOnce() -> Violation) {
        self.0.push(describe());
    }

    /// The finding; leaves nothing behind.
    pub(super) fn finding(&mut self, guarantee: Guarantee, checked: u64, unit: &'static str) -> Finding {
        Finding { guarantee, checked, unit, violations: std::mem::take(&mut self.0), undecided: None }
    }

    /// The same for what readers do. If the load wrote nothing, they have only read the probes of the end, which proves nothing.
    pub(super) fn finding_of_load(
        &mut self,
        run: &super::FinishedRun<'_>,
        guarantee: Guarantee,
        checked: u64,
        what: &'static str,
    ) -> Finding {
        let finding = self.finding(guarantee, checked, what);
        let mut sends = run.history.load_sends().peekable();
        let wrote_nothing = sends.peek().is_some() && sends.all(|(_, send)| send.acknowledged().is_none());
        if wrote_nothing && finding.violations.is_empty() {
            Finding { checked: 0, ..finding }
        } else {
            finding
        }
    }
}

impl Finding {
    /// That nothing was found proves nothing, if there is a reason why not everything could be seen.
    pub(super) fn undecided_if(self, reason: Option<String>) -> Finding {
        Finding { undecided: reason.filter(|_| self.violations.is_empty()), ..self }
    }
}

impl Violation {
    /// A violation of which only the sentence is known.
    pub(crate) fn saying(text: String) -> Violation {
        let case = Case::Plain;
        Violation { at: None, partition: None, offset: None, record: None, broker: None, case, text }
    }
}
