//! What a trial has shown, in words: what helped, at what price, and what it leaves open.

use tribunal_engine::config::{ProducerConfig, Scope, key};
use tribunal_results::artifact::Advice;
use tribunal_results::format;
use tribunal_scenario::plan::{Change, Client};
use tribunal_scenario::{Guarantee, Plan};

use super::problem::Kind;
use super::trial::{Found, Trial, Tried};
use crate::campaign::verdict;
use crate::judge::promise::risks;

impl Trial<'_> {
    /// Nothing if nothing helped against what may be normal.
    pub(super) fn advice(&self, found: Found) -> Option<Advice> {
        let Found { before, helped, others, at_a_loss, tried } = found;
        match (helped, at_a_loss) {
            (None, _) if self.problem.may_be_normal => None,
            (None, Some((changes, lost))) => Some(self.told_of_a_loss(&changes, lost, tried)),
            (helped, _) => Some(self.told(&before, helped, &others, tried)),
        }
    }

    /// Nothing is advised, but the change that ends the problem is named with what it loses.
    fn told_of_a_loss(&self, changes: &[usize], lost: u64, tried: u64) -> Advice {
        let changes: Vec<&str> = changes.iter().map(|index| self.candidates[*index].label.as_str()).collect();
        let (more, losses) = match self.was_read {
            true => (" more", format!("rose from {} to {}", format::count(self.lost), format::count(lost))),
            false => (
                "",
                format!(
                    "was {}; without the change, not all records can be read at the end, so they may be lost anyway",
                    format::count(lost)
                ),
            ),
        };
        let sentence = format!(
            "No safe fix found for {}{}: nothing helped without losing{more} records. With {}, {} in {}, \
             but the number of lost acknowledged records {losses} ({} tried).",
            self.problem.name,
            verdict::with(&self.plan().label),
            changes.join(" and "),
            self.problem.solved,
            format::plural(self.seeds.len() as u64, "run"),
            format::plural(tried, "change"),
        );
        Advice {
            variant: self.plan().label.clone(),
            solved: self.problem.solved.to_owned(),
            changes: Vec::new(),
            sentence,
        }
    }

    fn told(
        &self,
        before: &Tried,
        helped: Option<(Vec<usize>, Tried)>,
        others: &[usize],
        tried: u64,
    ) -> Advice {
        let runs = format::plural(self.seeds.len() as u64, "affected run");
        let budget = format!("{} tried", format::plural(tried, "change"));
        let label = self.plan().label.clone();
        let against = format!("for {}{}", self.problem.name, verdict::with(&label));
        let solved = match &helped {
            Some((_, after)) if self.problem.kind == Kind::ReadersWait => format!(
                "the longest consumer wait was {} instead of {}",
                format::duration(after.read_wait),
                format::duration(before.read_wait)
            ),
            Some((_, after)) if self.problem.kind == Kind::WritersWait => format!(
                "the longest write outage was {} instead of {}",
                format::duration(after.outage),
                format::duration(before.outage)
            ),
            _ => self.problem.solved.to_owned(),
        };
        let advice = |changes: Vec<String>, sentence: String| Advice {
            variant: label.clone(),
            solved: solved.clone(),
            changes,
            sentence,
        };
        let Some((changes, after)) = helped else {
            let sentence = if self.problem.kind == Kind::Overload {
                let largest = self
                    .candidates
                    .last()
                    .map_or_else(String::new, |one| format!(" {} did not help ({budget}).", one.label));
                format!(
                    "Advice {against}: reduce the processing time per record, or spread the records over \
                     more keys.{largest}"
                )
            } else if tried == 0 {
                format!("No fix found {against}: there is no setting left to try.")
            } else {
                let names: Vec<&str> = self.candidates.iter().map(|one| one.label.as_str()).collect();
                format!(
                    "No fix found {against}: none of these helped, alone or together: {} ({budget}).",
                    names.join(", ")
                )
            };
            return advice(Vec::new(), sentence);
        };
        let settings = self.settings(&changes);
        let are_settings = changes.iter().all(|index| self.candidates[*index].is_setting());
        let changes: Vec<String> =
            changes.iter().map(|index| self.candidates[*index].label.clone()).collect();
        let default = if settings.iter().all(is_default) { " (Kafka's default)" } else { "" };
        let topics_get = |name: &str, is: fn(&str) -> bool| {
            settings
                .iter()
                .any(|change| matches!(change, Change::Topic(one, value) if *one == name && is(value)))
        };
        let sets = |name: &str| topics_get(name, |value| value != "1");
        let mut notes = worse(before, &after).unwrap_or_default();
        for other in others {
            notes.push_str(&format!(" {} alone also worked.", self.candidates[*other].label));
        }
        if self.problem.about.contains(&Guarantee::NoAckedRecordLost) {
            notes.extend(self.plan().with(&settings).as_ref().and_then(risks_left));
        }
        if topics_get("min.insync.replicas", |value| value == "1") {
            notes.push_str(
                " This reduces durability: an acknowledged record may exist on only one broker, and is lost \
                 if that broker loses its data.",
            );
        }
        if topics_get("min.insync.replicas", |value| value == "2")
            && self.plan().topics.iter().any(|topic| topic.config.min_insync_replicas > 2)
        {
            notes.push_str(" This reduces durability: an acknowledged record may exist on only two brokers.");
        }
        let resets = |index: &usize| {
            let changes = self.candidates[*index].changes.iter();
            changes
                .into_iter()
                .any(|change| matches!(change, Change::Consumer("auto.offset.reset", "earliest")))
        };
        if settings.contains(&Change::Consumer("auto.offset.reset", "earliest")) || others.iter().any(resets)
        {
            notes.push_str(
                " With auto.offset.reset=earliest, a group without a committed offset starts at the oldest \
                 retained record and reprocesses what it had already processed.",
            );
        }
        if settings.iter().any(|change| matches!(change, Change::Producer("request.timeout.ms", _))) {
            notes.push_str(
                " With enable.idempotence=true (the default with acks=all), retries after a request timeout \
                 do not create duplicates.",
            );
        }
        if settings.iter().any(|change| matches!(change, Change::Broker("replica.lag.time.max.ms", "10000")))
        {
            notes.push_str(" A follower that lags for longer than that is removed from the ISR.");
        }
        let retries_sooner =
            settings.iter().any(|change| matches!(change, Change::Producer("socket.timeout.ms", _)));
        if retries_sooner && self.plan().writers().any(|writer| !writer.config.enable_idempotence) {
            notes
                .push_str(" Without enable.idempotence=true, a retry after a timeout can duplicate records.");
        }
        if sets("min.insync.replicas") && !self.is_a_variant(&settings) {
            notes.push_str(&format!(" {}", tribunal_results::ELIGIBLE_REPLICAS));
        }
        if sets("retention.ms") || sets("retention.bytes") {
            notes.push_str(" Longer retention needs more disk space.");
        }
        for change in &settings {
            if let Change::Producer(name, "10000")
            | Change::Consumer(name, "10000")
            | Change::Broker(name, "10000") = change
            {
                notes.extend(tribunal_results::price_of_shorter(name).map(|risk| format!(" {risk}")));
            }
        }
        if self.problem.kind == Kind::Overload
            && self.plan().with(&settings).is_some_and(|plan| plan.topics != self.plan().topics)
        {
            notes.push_str(" Adding partitions to an existing topic changes which partition a key maps to.");
        }
        let (late, acked) = after.late;
        if tribunal_results::heaped_up(late, acked) {
            notes.push_str(&format!(
                " With this change, {} of the records were still waiting for an acknowledgement when the \
                 load ended: try a longer load before you rely on it.",
                format::share(late, acked)
            ));
        }
        if after.is_behind() {
            let is_limited =
                self.plan().consumers.iter().any(|table| table.group.is_some() && table.quota.is_some());
            let quota = if is_limited { "a higher quota, " } else { "" };
            notes.push_str(&format!(
                " A group is still too slow for the load: it fell {} behind. It needs {quota}more members \
                 (and partitions for them), or less processing time per record.",
                format::plural(after.unread.0, "record")
            ));
        }
        let sentence = format!(
            "Fix {against}: {} {}{default}. {runs} {} repeated with this change, and {} ({budget}).{}{notes}",
            if are_settings { "set" } else { "use" },
            changes.join(" and "),
            if self.seeds.len() == 1 { "was" } else { "were" },
            solved,
            if self.is_a_variant(&settings) { String::new() } else { self.price(before, &after) },
        );
        advice(changes, sentence)
    }

    /// Whether another variant of the scenario has these settings: its price is in the comparison.
    fn is_a_variant(&self, changes: &[Change]) -> bool {
        let Some(changed) = self.plan().with(changes) else { return false };
        self.runs.scenario.variants.iter().any(|variant| {
            let producers = |plan: &Plan| -> Vec<ProducerConfig> {
                plan.producers.iter().map(|producer| producer.config.clone()).collect()
            };
            // Of producers only the settings count, not the load.
            let is_other = |client: &Client<'_>| !matches!(client, Client::Producer(_));
            producers(variant) == producers(&changed)
                && variant.clients().filter(is_other).eq(changed.clients().filter(is_other))
                && variant.sites.mirrors == changed.sites.mirrors
                && variant.topics == changed.topics
                && variant.sites.others.iter().map(|site| &site.topics).eq(changed
                    .sites
                    .others
                    .iter()
                    .map(|site| &site.topics))
                && variant.cluster.config == changed.cluster.config
        })
    }

    /// What the change costs.
    fn price(&self, before: &Tried, after: &Tried) -> String {
        // Who waits instead of giving up waits during faults.
        let of = |tried: &Tried| {
            let latency = &tried.latency;
            let all = self.problem.costs_during_faults;
            if all { latency.all.clone() } else { latency.outside_faults.clone() }
        };
        let (then, now) = (of(before), of(after));
        let known = then.samples() > 0 && now.samples() > 0 && !self.plan().is_scaled();
        let at = |hundredths| (now.nanos_at(hundredths), then.nanos_at(hundredths));
        let latency = known.then(|| [at(5_000), at(9_900)]);
        let what = match (known, self.problem.costs_during_faults) {
            (true, true) => "Effect on produce latency, including fault periods",
            (true, false) => "Effect on produce latency",
            (false, _) => "Side effect",
        };
        tribunal_results::price_of(latency, (after.outage, before.outage))
            .map_or_else(String::new, |price| format!(" {what}: {price}."))
    }
}

/// Everything besides latency that got worse with a change.
fn worse(before: &Tried, after: &Tried) -> Option<String> {
    let violated = after
        .violated
        .difference(&before.violated)
        .map(|guarantee| format!("“{}” is violated", guarantee.title()));
    let all: Vec<String> =
        violated.chain(tribunal_results::worse(&before.impact.whole, &after.impact.whole)).collect();
    (!all.is_empty()).then(|| format!(" But in these runs, {}.", all.join("; ")))
}

/// What is still missing for a promise: the change that was tried helps against the faults that ran, and no others.
fn risks_left(changed: &Plan) -> Option<String> {
    let (settings, safe): (Vec<String>, Vec<&str>) =
        risks(changed).into_iter().map(|risk| (risk.setting.to_string(), risk.safe)).unzip();
    (!safe.is_empty()).then(|| {
        format!(
            " With {}, other faults can still lose records: also set {}.",
            settings.join(" and "),
            safe.join(" and ")
        )
    })
}

/// Whether a change only takes back what somebody has set.
fn is_default(change: &Change) -> bool {
    let (scope, name, value) = match change {
        Change::Broker(name, value) => (Scope::Broker, name, value),
        Change::Topic(name, value) => (Scope::Topic, name, value),
        Change::Producer(name, value) => (Scope::Producer, name, value),
        Change::Consumer(name, value) => (Scope::Consumer, name, value),
        Change::Replication(_)
        | Change::Connector(..)
        | Change::Mirror(..)
        | Change::NoTolerance
        | Change::EligibleLeaders
        | Change::NoSlotLimit
        | Change::Brokers(_)
        | Change::ExactlyOnce
        | Change::Commit(_)
        | Change::Members { .. } => {
            return false;
        }
    };
    key(scope, name).is_some_and(|key| key.default == *value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::scenario;

    #[test]
    fn advice_against_lost_records_names_every_setting_that_still_allows_them() {
        let with = |least, unclean| {
            let changes = [
                Change::Producer("acks", "all"),
                Change::Topic("min.insync.replicas", least),
                Change::Topic("unclean.leader.election.enable", unclean),
            ];
            risks_left(&scenario("").variants[0].with(&changes).expect("legal settings"))
        };
        let left = with("1", "true").expect("two are left");
        assert!(
            left.ends_with("set min.insync.replicas=2 and unclean.leader.election.enable=false."),
            "{left}"
        );
        assert_eq!(with("2", "false"), None);
    }
}
