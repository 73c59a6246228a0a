//! Repeats runs after a campaign. That proves what caused the longest outage of a variant where its run does not show it.

use std::time::Duration;

use tribunal_results::Cause;
use tribunal_results::artifact::{Exhibit, ExpectationStatus};
use tribunal_scenario::plan::{Change, TopicPlan, Trigger};
use tribunal_scenario::units::DurationRange;
use tribunal_scenario::{Plan, Scenario};

use super::{Campaign, OutageFound, Rank, Runner, pool, verdict};
use crate::judge::measure::{Outage, Span, measure};
use crate::judge::{exhibit, summary};

/// The most faults that are tried for one variant.
const FAULTS_MAX: usize = 3;

/// The headline does not mention a shorter outage.
const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// Names the fault of each such outage if several can have caused it, and the throttle that decided its length if no other setting
/// did. What no run proves is not named.
pub fn prove(scenario: &Scenario, campaign: &mut Campaign, runner: &Runner<'_>) {
    let is_partial = campaign.partial;
    if !is_partial {
        show_failures(scenario, campaign, runner);
    }
    for result in &mut campaign.variants {
        let Some(outage) = result.totals.longest_outage.as_mut().filter(|it| it.span.length() >= OUTAGE_MIN)
        else {
            continue;
        };
        let (plan, found) = (&scenario.variants[result.variant], outage.clone());
        let is_gone = |plan: &Plan| !is_partial && is_gone(&found, plan, runner);
        if !found.suspects.is_empty() {
            // The first suspect is the one that is blamed already, with the number of its firing.
            outage.fault =
                match found.suspects.iter().take(FAULTS_MAX).position(|name| is_gone(&without(plan, name))) {
                    Some(0) => found.fault.clone(),
                    other => other.map(|place| found.suspects[place].clone()),
                };
        }
        let throttled = plan.with_throttles();
        if found.setting.is_none() && throttled.topics.iter().any(TopicPlan::is_throttled) {
            let rates = &throttled.cluster.config.throttle;
            let throttles = [
                ("leader.replication.throttled.rate", rates.leader_rate),
                ("follower.replication.throttled.rate", rates.follower_rate),
            ];
            let decides = |name| {
                plan.with(&[Change::Broker(name, "9223372036854775807")]).is_some_and(|plan| is_gone(&plan))
            };
            outage.causes.extend(
                throttles
                    .into_iter()
                    .find(|(name, _)| decides(name))
                    .map(|(name, rate)| Cause::setting(name, rate)),
            );
            outage.setting = outage.causes.first().map(Cause::to_string);
        }
    }
}

/// Which run fails an expectation worst is known only when all have ended. The headline names it, so its variant shows it.
fn show_failures(scenario: &Scenario, campaign: &mut Campaign, runner: &Runner<'_>) {
    let mut unmet = verdict::expectations(scenario, campaign);
    unmet.retain(|one| one.status == ExpectationStatus::NotMet);
    for result in &mut campaign.variants {
        let plan = &scenario.variants[result.variant];
        let seeds =
            || unmet.iter().flat_map(|one| &one.case).filter(|it| it.variant == plan.label).map(|it| it.seed);
        let is_broken = result.summaries().any(|run| run.rank == Rank::Broken);
        let shown = result.exhibit.as_ref().map(|exhibit| exhibit.seed);
        let Some(seed) = seeds().next().filter(|seed| !is_broken && Some(*seed) != shown) else { continue };
        let again = pool::unless_it_panics(|| {
            let run = runner(plan, seed);
            let (measured, judgements, summary) = summary::judge(scenario, plan, &run);
            exhibit::exhibit(scenario, plan, &run, &measured, &summary, &judgements)
        });
        if let Some(Ok(exhibit)) = again {
            result.exhibit = Some(Exhibit { why: "the run that fails an expectation".to_owned(), ..exhibit });
        }
    }
}

/// The same plan, in which a fault never fires.
fn without(plan: &Plan, fault: &str) -> Plan {
    let mut plan = plan.clone();
    let never = Trigger::At(DurationRange::exactly(plan.run.duration * 2));
    plan.faults.iter_mut().filter(|own| own.name == fault).for_each(|own| own.trigger = never.clone());
    plan
}

/// Whether the same seed of another plan has no outage of that partition that is half as long, at about that time.
fn is_gone(outage: &OutageFound, plan: &Plan, runner: &Runner<'_>) -> bool {
    let length = outage.span.length();
    let is_same = |other: &Outage| {
        let longer = Span { end: other.span.end.after(length), ..other.span };
        other.partition.to_string() == outage.who
            && other.span.length() >= length / 2
            && longer.overlaps(&outage.span)
    };
    let is_gone = || {
        let run = runner(plan, outage.seed);
        run.abandoned.is_none() && !measure(plan, &run).outages.iter().any(is_same)
    };
    matches!(pool::unless_it_panics(is_gone), Some(Ok(true)))
}
