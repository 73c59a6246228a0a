//! Variants that differ in their faults, their load or their hardware are events. Nobody chooses among them, so each has its cost.

use crate::artifact::{AxisValue, ClientImpact, GuaranteeVerdict, RunArtifact, Variant};
use crate::{Cause, format, readers};

/// The most events that the headline names.
const NAMED_MAX: usize = 4;

impl Variant {
    /// Whether the values of an axis are events, and not settings.
    pub(crate) fn is_event(&self, axis: &AxisValue) -> bool {
        axis.of_faults || self.figures.costs.condition_axes.contains(&axis.axis)
    }

    /// The records that were acknowledged and are gone, or that clients skipped or dropped. One that a producer lost and a group
    /// therefore skipped counts once.
    pub(crate) fn missing(&self) -> u64 {
        let account = &self.figures.impact.whole;
        account.clients.iter().map(ClientImpact::missing).fold(account.harm().lost, u64::max)
    }

    /// The longest time from the start of a fault until everything had recovered from it.
    pub(crate) fn recovery(&self) -> Option<u64> {
        self.figures.impact.faults.values().filter_map(|account| account.recovery_ns).max()
    }

    /// The settings that are proven to allow its violations, to limit its clients, or to decide how long they waited.
    pub(crate) fn settings_to_change(&self) -> Vec<&str> {
        let account = &self.figures.impact.whole;
        let limits = account
            .clients
            .iter()
            .filter_map(|it| it.behind.as_ref()?.why.as_ref())
            .chain(&account.cluster.behind);
        let outage = self.figures.longest_outage.iter().filter(|_| account.cluster.stop.is_some());
        let causes = (self.verdicts.iter().flat_map(GuaranteeVerdict::allowing))
            .chain(limits.flat_map(|why| &why.causes))
            .chain(self.figures.refusals.iter().flat_map(|refusal| &refusal.causes))
            .chain(outage.flat_map(|outage| &outage.causes))
            .chain(readers::wait(self).and_then(|wait| wait.cause));
        let blocked = account.clients.iter().any(|it| it.blocked.is_some()).then_some("buffer.memory");
        let mut names = Vec::new();
        for name in causes.filter_map(Cause::setting_name).chain(blocked) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names
    }
}

/// Whether some axis of a run has events.
pub(crate) fn has_events(artifact: &RunArtifact) -> bool {
    artifact.variants.len() > 1
        && artifact.variants.iter().any(|one| one.axes.iter().any(|axis| one.is_event(axis)))
}

/// The cost of each variant, the highest first, if they are nothing but events.
pub(crate) fn costs(artifact: &RunArtifact) -> Option<String> {
    if !has_events(artifact)
        || artifact.variants.iter().any(|one| !one.axes.iter().all(|axis| one.is_event(axis)))
    {
        return None;
    }
    let mut all: Vec<&Variant> = artifact.variants.iter().collect();
    all.sort_by_key(|one| std::cmp::Reverse((one.missing(), one.figures.impact.whole.longest_stop())));
    let cost = |variant: &&Variant| {
        let account = &variant.figures.impact.whole;
        let lost = match variant.missing() {
            0 if variant.unchecked() > 0 => "may have lost records".to_owned(),
            0 => "lost nothing".to_owned(),
            lost => format!("lost {}", format::plural(lost, "record")),
        };
        let latency = variant.figures.latency.all;
        let rest = match (account.clients.iter().find(|it| it.behind.is_some()), account.longest_stop()) {
            (Some(client), _) => format!(", but {client} did not keep up"),
            (None, 0) if latency.samples == 0 || artifact.is_scaled() => String::new(),
            (None, 0) => format!(", with a produce p99 of {}", format::duration(latency.p99_ns)),
            (None, stop) => format!(" and stopped clients for up to {}", format::duration(stop)),
        };
        format!("{} {lost}{rest}", variant.label)
    };
    let named: Vec<String> = all.iter().take(NAMED_MAX).map(cost).collect();
    let more = if all.len() > NAMED_MAX {
        format!("; the table has {} more", all.len() - NAMED_MAX)
    } else {
        String::new()
    };
    Some(format!("The variants are events, not settings to choose from: {}{more}.", named.join("; ")))
}
