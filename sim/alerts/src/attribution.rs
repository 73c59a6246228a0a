//! Which alerts of one run belong to which fault.

use std::collections::BTreeSet;
use std::ops::Range;

use tribunal_results::artifact::FindingKind;

use crate::promtool::State;
use crate::{Evaluation, Rules};

/// A shorter outage of writes is not worth an alert.
pub const OUTAGE_MIN_NS: u64 = 5_000_000_000;
/// Nor is a shorter delay of consumers.
pub const CONSUMER_DELAY_MIN_NS: u64 = 10_000_000_000;

/// One time that a fault fired, and what it really did. Times are from the start of the run.
#[derive(Clone, Debug, Default)]
pub struct Incident {
    /// The name of the fault; empty for losses without a known one.
    pub fault: String,
    /// When the fault was active.
    pub active_ns: Range<u64>,
    /// When it had ended, and so had the losses, the outage and the growing delay that it caused.
    pub impact_until_ns: u64,
    /// When the cluster and its consumers had recovered.
    pub recovered_ns: u64,
    /// Acknowledged records that it lost.
    pub lost: u64,
    /// When the first of them was lost.
    pub lost_at_ns: u64,
    /// The longest time for which a partition was unavailable for writes.
    pub outage_ns: u64,
    /// By how much the oldest unread record got older than before any fault.
    pub consumer_delay_ns: u64,
}

impl Incident {
    fn has_impact(&self) -> bool {
        self.lost > 0 || self.outage_ns >= OUTAGE_MIN_NS || self.consumer_delay_ns >= CONSUMER_DELAY_MIN_NS
    }
}

/// One run, with its alerts and its faults.
#[derive(Clone, Debug, Default)]
pub struct Run {
    /// The label of its variant.
    pub variant: String,
    /// Its seed.
    pub seed: u64,
    /// When the load ended. Traffic stops then, which is no reason for an alert.
    pub load_end_ns: u64,
    /// By start.
    pub incidents: Vec<Incident>,
    /// What the rules did.
    pub evaluation: Evaluation,
}

/// A time in which a rule was firing.
#[derive(Clone, Debug)]
pub(crate) struct Alert {
    pub(crate) rule: usize,
    /// When its condition became true.
    pub(crate) onset_ns: u64,
    pub(crate) firing_ns: Range<u64>,
}

impl Run {
    /// The times in which a rule was in one state.
    pub(crate) fn stretches(&self, rule: usize, state: State) -> Vec<Range<u64>> {
        let mut at = self.evaluation.start_ns;
        let chunks =
            self.evaluation.states.get(&rule).into_iter().flat_map(|all| all.chunk_by(PartialEq::eq));
        let stretch = |chunk: &[State]| {
            let from = at;
            at += chunk.len() as u64 * self.evaluation.interval_ns;
            (chunk[0] == state).then_some(from..at)
        };
        chunks.filter_map(stretch).collect()
    }

    /// The times in which a rule was firing.
    fn all_alerts(&self, rules: &Rules, rule: usize) -> impl Iterator<Item = Alert> {
        let waited = rules.all[rule].for_ns.next_multiple_of(self.evaluation.interval_ns.max(1));
        let alert = move |firing_ns: Range<u64>| Alert {
            rule,
            onset_ns: firing_ns.start.saturating_sub(waited),
            firing_ns,
        };
        self.stretches(rule, State::Firing).into_iter().map(alert)
    }

    /// Whether an alert has no fault, and ended before the range of its rule was full of samples.
    fn is_premature(&self, rules: &Rules, alert: &Alert) -> bool {
        let filled = self.evaluation.start_ns.saturating_add(rules.all[alert.rule].range_ns);
        alert.firing_ns.end <= filled && self.cause(alert.onset_ns).is_none()
    }

    /// Whether a rule was still firing prematurely when the first fault began.
    pub(crate) fn starts_firing(&self, rules: &Rules, rule: usize) -> bool {
        let first_fault = self.incidents.first().map_or(0, |incident| incident.active_ns.start);
        self.all_alerts(rules, rule)
            .any(|alert| self.is_premature(rules, &alert) && alert.firing_ns.end > first_fault)
    }

    /// The alerts of all rules but the `unusable` ones, without those that the start or the end of the load caused.
    pub(crate) fn alerts(&self, rules: &Rules, unusable: &BTreeSet<usize>) -> Vec<Alert> {
        let active = self.evaluation.states.keys().filter(|rule| !unusable.contains(rule));
        let alerts = active
            .flat_map(|rule| self.all_alerts(rules, *rule))
            .filter(|alert| !self.is_premature(rules, alert));
        alerts
            .filter(|alert| alert.onset_ns <= self.load_end_ns || self.cause(alert.onset_ns).is_some())
            .collect()
    }

    /// Whether an incident can be the reason why a condition became true at this time: during its impact, or during the
    /// recovery unless another fault has begun since. A scrape has values of the interval before it. A condition that was true
    /// in the first scrape has no such reason.
    pub(crate) fn explains(&self, incident: &Incident, onset_ns: u64) -> bool {
        let later = self.incidents.partition_point(|other| other.active_ns.start <= incident.active_ns.end);
        let is_superseded = self.incidents.get(later).is_some_and(|next| next.active_ns.start < onset_ns);
        let recovered = if is_superseded { 0 } else { incident.recovered_ns };
        let until = incident.impact_until_ns.max(recovered).saturating_add(2 * self.evaluation.interval_ns);
        onset_ns > self.evaluation.start_ns && (incident.active_ns.start..=until).contains(&onset_ns)
    }

    /// Of the incidents that explain an onset, one with an impact, and then the latest.
    pub(crate) fn cause(&self, onset_ns: u64) -> Option<usize> {
        let possible = self.incidents.iter().enumerate().filter(|(_, one)| self.explains(one, onset_ns));
        possible.max_by_key(|(_, one)| (one.has_impact(), one.active_ns.start)).map(|(index, _)| index)
    }

    /// The result of an incident, and its alerts. One with an impact also counts as detected while the alert of another
    /// fault is still firing.
    pub(crate) fn judge<'a>(
        &self,
        index: usize,
        alerts: &'a [(Alert, Option<usize>)],
    ) -> (FindingKind, Vec<&'a Alert>) {
        let incident = &self.incidents[index];
        let is_own = |(alert, cause): &&(Alert, Option<usize>)| {
            let overlaps = alert.firing_ns.start <= incident.impact_until_ns
                && incident.active_ns.start < alert.firing_ns.end;
            *cause == Some(index)
                || incident.has_impact()
                    && cause.is_some()
                    && (overlaps || self.explains(incident, alert.onset_ns))
        };
        let mut own: Vec<&Alert> = alerts.iter().filter(is_own).map(|(alert, _)| alert).collect();
        own.dedup_by_key(|alert| alert.rule);
        let kind = match (incident.lost > 0, incident.has_impact(), own.is_empty()) {
            (true, _, true) => FindingKind::MissedLoss,
            (true, _, false) => FindingKind::DetectedLoss,
            (false, true, true) => FindingKind::MissedOutage,
            (false, true, false) => FindingKind::DetectedOutage,
            (false, false, true) => FindingKind::Quiet,
            (false, false, false) => FindingKind::AlertWithoutImpact,
        };
        (kind, own)
    }
}
