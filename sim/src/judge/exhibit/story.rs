//! The story of a run in a few sentences.
//!
//! Every candidate has a weight; if there are too many, the lightest go. What is told stays in the order of time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::artifact::StoryStep;
use tribunal_results::format;
use tribunal_scenario::action::{Action, Hardware, settings};
use tribunal_scenario::plan::Trigger;
use tribunal_scenario::{Guarantee, Plan};

use super::{Part, group_story, isr_story, result_story, transaction_story};
use crate::evidence::fault::{FaultRecord, FaultTarget, listed};
use crate::evidence::view::{ClusterEvent, ClusterEventKind, Phase};
use crate::judge::measure::{FaultRecovery, Measured, Span, leaders_at};
use crate::judge::promise::{Judgement, Verdict};
use crate::run::RunOutcome;

/// Sentences in a story.
const SENTENCES_MAX: usize = 9;

/// From so many further firings on, a story cannot tell them one by one.
const AGAIN_MANY: usize = 5;

struct Candidate {
    at: Instant,
    /// The larger, the longer it stays.
    weight: u8,
    text: String,
}

/// The sentences, by time.
pub(super) fn story(
    Part { plan, run, measured }: Part<'_>,
    whole: &Measured,
    judgements: &[Judgement<'_>],
) -> Vec<StoryStep> {
    let mut told: Vec<Candidate> = Vec::new();
    told.extend(load_began(plan, run));
    let mut again: Vec<Instant> =
        run.faults.iter().filter(|fault| is_again(fault.firing)).filter_map(|fault| fault.began).collect();
    again.sort_unstable();
    // Later ones than these have no chance, and a long run has thousands.
    let may_be_told = |fault: &&FaultRecord| {
        !is_again(fault.firing) || again.get(SENTENCES_MAX).is_none_or(|last| fault.began <= Some(*last))
    };
    told.extend(run.faults.iter().filter(may_be_told).flat_map(|fault| of_fault(plan, run, fault)));
    if again.len() >= AGAIN_MANY {
        told.extend(the_rest(run, &again).into_iter().chain(worst_of_the_rest(measured)));
    }
    told.extend(measured.recoveries.iter().flat_map(|recovery| of_recovery(measured, recovery)));
    told.extend(elections(run));
    told.extend(run.view.cluster_events.iter().filter_map(of_happening));
    told.extend(run.view.cluster_events.iter().filter_map(|cluster_event| of_disk(plan, cluster_event)));
    let of_groups = group_story::story(plan, run, &measured.groups);
    let of_groups =
        of_groups.into_iter().chain(transaction_story::story(run)).chain(isr_story::story(plan, run));
    let of_groups = of_groups.chain(result_story::story(plan, run, judgements));
    told.extend(of_groups.map(|(at, weight, text)| Candidate { at, weight, text }));
    told.extend(first_case(judgements));
    // A lost site is started again only to read its logs.
    let begins = |at: Instant| run.faults.iter().any(|fault| fault.began == Some(at));
    told.retain(|one| {
        run.history.across.lost.as_ref().is_none_or(|(lost, _)| one.at <= *lost || begins(one.at))
    });
    told.extend(failovers(run, whole).chain(ending(run, measured)));
    let mut told: Vec<(usize, Candidate)> = told.into_iter().enumerate().collect();
    // Of equal weights the first stays: the first of its kind is the one that explains.
    told.sort_by_key(|(_, one)| (Reverse(one.weight), one.at));
    told.truncate(SENTENCES_MAX);
    told.sort_by_key(|(index, one)| (one.at, *index));
    told.into_iter().map(|(_, one)| StoryStep { at_ns: one.at.as_nanos(), text: one.text }).collect()
}

/// Of a fault that fires again and again, the first time explains.
fn is_again(firing: Option<u32>) -> bool {
    firing.is_some_and(|number| number > 1)
}

/// That the run goes on like its beginning: `again` are the moments of all further firings, in their order.
fn the_rest(run: &RunOutcome, again: &[Instant]) -> Option<Candidate> {
    let (times, last) = (format::count(again.len() as u64), seconds(run.began(Phase::Load)?, *again.last()?));
    let text = format!("Faults fire {times} more times from here on, the last one after {last} of load.");
    Some(Candidate { at: *again.first()?, weight: 98, text })
}

/// The longest outage, if a further firing is behind it.
fn worst_of_the_rest(measured: &Measured) -> Option<Candidate> {
    let (partition, outage) = measured.longest_outage()?;
    let label = measured.fault_behind(outage)?;
    measured.recoveries.iter().find(|one| one.label == label && one.stopped && is_again(one.firing))?;
    let time = seconds(outage.start, outage.end);
    let text = format!(
        "The longest outage follows fault {label}: {partition} is unavailable for writes for {time}."
    );
    Some(Candidate { at: outage.start, weight: 88, text })
}

fn list(brokers: &[NodeId]) -> String {
    let mut ids: Vec<String> = brokers.iter().map(NodeId::to_string).collect();
    ids.sort();
    format!("{{{}}}", ids.join(", "))
}

fn seconds(from: Instant, to: Instant) -> String {
    format::time(to.since(from))
}

fn load_began(plan: &Plan, run: &RunOutcome) -> Option<Candidate> {
    let at = run.began(Phase::Load)?;
    let producers = plan.producers.iter().map(|producer| u64::from(producer.count)).sum();
    let clients = [
        (producers, "producer"),
        (plan.connectors.len() as u64, "connector"),
        (plan.streams.len() as u64, "stream"),
    ];
    let clients =
        clients.into_iter().filter(|(count, _)| *count > 0).map(|(count, noun)| format::plural(count, noun));
    let clients = Some(format::listed(clients)).filter(|clients| !clients.is_empty())?;
    let partitions =
        run.view.partitions.keys().filter(|name| !run.view.added_partitions.contains_key(name)).count()
            as u64;
    let leaders = leaders_at(&run.view, at);
    let first = leaders.iter().find_map(|(partition, leader)| Some((*partition, (*leader)?)));
    let leader =
        first.map_or_else(String::new, |(partition, leader)| format!("; broker {leader} leads {partition}"));
    let text =
        format!("Load begins: {clients} writing to {}{leader}.", format::plural(partitions, "partition"),);
    Some(Candidate { at, weight: 30, text })
}

/// The action's name, and what it asks of hardware if that is more than sound machines do.
fn described(action: &Action) -> String {
    if let Action::AlterConfig(alteration) = action {
        return format!("{}, {}", action.name(), settings(&alteration.config));
    }
    match action.hardware() {
        Hardware::Legal => action.name().to_owned(),
        hardware => format!("{}, {}", action.name(), hardware.label()),
    }
}

fn of_fault(plan: &Plan, run: &RunOutcome, fault: &FaultRecord) -> Vec<Candidate> {
    let Some(at) = fault.began else { return Vec::new() };
    let planned = fault.planned(plan);
    let action = planned.map_or_else(String::new, |(_, injection)| described(&injection.action));
    let because = match planned.map(|(planned, _)| &planned.trigger) {
        Some(Trigger::When(condition)) => {
            let load = run.began(Phase::Load).unwrap_or(at);
            format!(" after {} of load, because {condition}", seconds(load, at))
        }
        Some(Trigger::At(_) | Trigger::After { .. } | Trigger::Every { .. }) | None => String::new(),
    };
    let (begins, ends) = if is_again(fault.firing) { (45, 20) } else { (100, 40) };
    let hit: Vec<&FaultTarget> =
        match run.view.hits.turns.get(&fault.label()).filter(|turns| !turns.is_empty()) {
            Some(turns) => turns.iter().map(|turn| &turn.target).collect(),
            None => fault.targets.iter().collect(),
        };
    let before = Instant::from_nanos(at.as_nanos().saturating_sub(1));
    let leaders = leaders_at(&run.view, before);
    let led = leaders
        .iter()
        .filter(|(_, leader)| leader.is_some_and(|leader| hit.contains(&&FaultTarget::Broker(leader))));
    let led: Vec<&TopicPartition> = led.map(|(partition, _)| *partition).collect();
    let who = if hit.len() > 1 { "They" } else { "It" };
    let led = match led.as_slice() {
        [] => String::new(),
        [only] => format!(" {who} led {only}."),
        [first, rest @ ..] => {
            format!(" {who} led {first} and {}.", format::plural(rest.len() as u64, "more partition"))
        }
    };
    let spared = match fault.targets.len() - hit.len() {
        0 => String::new(),
        spared => format!(" The fault does not reach {spared} of its {} targets.", fault.targets.len()),
    };
    let targets = listed(hit.iter().copied());
    let in_turns = planned.is_some_and(|(_, injection)| injection.is_in_turns()) && hit.len() > 1;
    let in_turns = if in_turns { " one after the other" } else { "" };
    let text = format!("Fault {} ({action}) hits {targets}{in_turns}{because}.{led}{spared}", fault.label());
    let mut told = vec![Candidate { at, weight: begins, text }];
    if let Some(ended) = fault.ended.filter(|ended| *ended > at) {
        let struck = fault.struck.map_or_else(String::new, |struck| {
            format!(
                " It affected {}.",
                format::plural(struck, planned.and_then(|(_, it)| it.action.counts()).unwrap_or("operation"))
            )
        });
        let text = format!("Fault {} ends after {}.{struck}", fault.label(), seconds(at, ended));
        told.push(Candidate { at: ended, weight: ends, text });
    }
    told
}

fn of_recovery(measured: &Measured, recovery: &FaultRecovery) -> Vec<Candidate> {
    let mut told = Vec::new();
    let since = |at| seconds(recovery.began, at);
    let lighter = if is_again(recovery.firing) { 40 } else { 0 };
    if let Some(at) = recovery.detected {
        let text =
            format!("The controller fences the broker, {} after fault {} began.", since(at), recovery.label);
        told.push(Candidate { at, weight: 60 - lighter, text });
    }
    // Where nobody had to wait, writes never stopped.
    let ends_an_outage = |at: &Instant| {
        let mut outages =
            measured.partitions.values().chain(measured.clients.values()).flat_map(|it| &it.outages);
        outages.any(|outage| outage.overlaps(&Span { start: recovery.counts_from, end: *at }))
    };
    if let Some(at) = recovery.first_ack.filter(|at| recovery.stopped && ends_an_outage(at)) {
        let all = if recovery.partitions.len() > 1 { " on all affected partitions" } else { "" };
        let text = if recovery.counts_from == recovery.began {
            format!("Writes resume{all} {} after fault {} began.", since(at), recovery.label)
        } else {
            let stopped = seconds(recovery.counts_from, at);
            format!("Writes resume {stopped} after fault {} stopped them.", recovery.label)
        };
        told.push(Candidate { at, weight: 70 - lighter, text });
    }
    if let Some(at) = recovery.isr_full {
        let text =
            format!("All replicas are back in the ISR {} after fault {} began.", since(at), recovery.label);
        told.push(Candidate { at, weight: 50 - lighter, text });
    }
    told
}

/// Elections of one moment in one sentence.
fn elections(run: &RunOutcome) -> Vec<Candidate> {
    let mut told: Vec<Candidate> = Vec::new();
    let mut more = 0_u64;
    let mut in_sync: BTreeMap<&TopicPartition, &[NodeId]> = BTreeMap::new();
    for cluster_event in &run.view.cluster_events {
        if let ClusterEventKind::Event(Event::IsrChanged { partition, isr, .. }) = &cluster_event.what {
            in_sync.insert(partition, isr);
        }
        let ClusterEventKind::Event(Event::LeaderElected { partition, leader, epoch, isr, reason }) =
            &cluster_event.what
        else {
            continue;
        };
        let before = in_sync.insert(partition, isr);
        let was_in_sync = leader.is_none_or(|leader| before.is_none_or(|before| before.contains(&leader)));
        if *reason == ElectionReason::Created {
            continue;
        }
        if let Some(last) = told.last_mut().filter(|last| last.at == cluster_event.at) {
            more += 1;
            if more == 1 {
                last.text.push_str(" Other partitions change leader at the same time.");
            }
            continue;
        }
        more = 0;
        let isr = list(isr);
        let text = match (leader, reason) {
            (None, _) => {
                format!(
                    "{partition} has no leader: no replica that can be elected is available (epoch \
                     {epoch})."
                )
            }
            (Some(leader), ElectionReason::Unclean) => format!(
                "Broker {leader} is elected leader of {partition} in epoch {epoch} from outside the ISR: an unclean election."
            ),
            (Some(leader), ElectionReason::EligibleReplicaReturned) => {
                format!(
                    "Broker {leader} is back and leads {partition} again, in epoch {epoch} with ISR {isr}."
                )
            }
            (Some(leader), ElectionReason::LastKnownLeader) => format!(
                "Broker {leader}, the last known leader of {partition}, is elected in epoch {epoch} with \
                 whatever its log still holds: no replica was in sync or eligible."
            ),
            (Some(leader), ElectionReason::Preferred) => format!(
                "Broker {leader} takes over {partition} in epoch {epoch} as its preferred replica, ISR {isr}."
            ),
            (Some(leader), ElectionReason::Reassigned) => {
                format!("{partition} is reassigned: broker {leader} leads it in epoch {epoch}, ISR {isr}.")
            }
            (Some(leader), ElectionReason::LeaderLost) if !was_in_sync => format!(
                "Broker {leader} is elected leader of {partition} in epoch {epoch}: it is not in the ISR, but an eligible leader replica, which has every acknowledged record."
            ),
            (Some(leader), ElectionReason::LeaderLost | ElectionReason::Created) => {
                format!(
                    "Broker {leader} is elected leader of {partition} in epoch {epoch}, ISR {isr}: a clean election."
                )
            }
        };
        let weight = if *reason == ElectionReason::Unclean { 95 } else { 80 };
        told.push(Candidate { at: cluster_event.at, weight, text });
    }
    told
}

fn of_happening(cluster_event: &ClusterEvent) -> Option<Candidate> {
    let node = cluster_event.node?;
    let (weight, text) = match &cluster_event.what {
        // A controller that follows a new leader cuts only what was never committed.
        ClusterEventKind::Event(Event::Truncated { partition, .. })
            if partition.topic.as_str() == TopicName::CLUSTER_METADATA =>
        {
            return None;
        }
        ClusterEventKind::Event(Event::Truncated { partition, from, to, .. }) => {
            let records = u64::try_from(from.since(*to)).unwrap_or(0);
            let records = format::plural(records, "record");
            (
                90,
                format!(
                    "Broker {node} truncates its log of {partition} from offset {from} to {to}, dropping \
                     {records}. Only acknowledged records count as lost."
                ),
            )
        }
        ClusterEventKind::Event(Event::GroupConverted { group, classic, .. }) => {
            let protocol = if *classic { "classic" } else { "consumer" };
            (70, format!("The coordinator converts group {group} to group.protocol={protocol}."))
        }
        ClusterEventKind::Event(Event::RecoveryCut {
            partition, at, reason: Event::MISSING_START, ..
        }) => (
            85,
            format!(
                "Broker {node} is missing the start of its log of {partition}: it has no segment before \
                 offset {at}."
            ),
        ),
        ClusterEventKind::Event(Event::RecoveryCut { partition, at, bytes, reason }) => {
            let size = format::bytes(*bytes);
            (
                85,
                format!(
                    "Broker {node} finds a corrupt tail in its log of {partition} ({reason}) and truncates \
                     {size} at offset {at}."
                ),
            )
        }
        ClusterEventKind::Event(Event::LogShrank { partition, from, to }) => (
            85,
            format!(
                "Broker {node} finds records missing from its log of {partition}: it ends at offset {to}, \
                 but had reached {from} at the last checkpoint."
            ),
        ),
        ClusterEventKind::Event(Event::ForeignSetAside { partition, .. }) => (
            85,
            format!(
                "Broker {node} does not recognize the files of {partition} as a log, and moves them aside \
                 unchanged."
            ),
        ),
        ClusterEventKind::Event(Event::LeaderAwaited { partition, of }) if !of.is_empty() => (
            85,
            format!(
                "The leader election for {partition} waits for replicas {}, which may have the latest \
                 records.",
                list(of)
            ),
        ),
        // That the process ends because of it says more.
        ClusterEventKind::Event(Event::StorageFailed { partition }) => {
            (45, format!("Broker {node} gets a disk error on its log of {partition}."))
        }
        _ => return None,
    };
    Some(Candidate { at: cluster_event.at, weight, text })
}

/// A process ended because of its disk. It told nobody: what it led waits for the end of its session.
fn of_disk(plan: &Plan, cluster_event: &ClusterEvent) -> Option<Candidate> {
    let node = cluster_event.node.filter(|_| cluster_event.what == ClusterEventKind::DiskFailed)?;
    let text = if plan.cluster.broker_ids().any(|id| id == node) {
        let session = plan.cluster.config.broker_session_timeout.as_millis();
        format!(
            "Broker {node} exits because its disk failed. The partitions it led get new leaders when its \
             session expires (broker.session.timeout.ms={session})."
        )
    } else {
        format!("Controller {node} exits because its disk failed.")
    };
    Some(Candidate { at: cluster_event.at, weight: 86, text })
}

/// The first case of what the verdict is about. Lost records have steps of their own, and much else follows from them.
fn first_case(judgements: &[Judgement<'_>]) -> Option<Candidate> {
    let violated =
        |judgement: &&Judgement<'_>| matches!(judgement.verdict, Verdict::Broken | Verdict::Allowed(_));
    let is_lost = |judgement: &Judgement<'_>| judgement.finding.guarantee == Guarantee::NoAckedRecordLost;
    let broken = judgements.iter().find(|one| one.verdict == Verdict::Broken);
    let judgement = broken.or_else(|| judgements.iter().find(violated)).filter(|one| !is_lost(one))?;
    let cases = || judgement.finding.violations.iter().filter_map(|one| Some((one.at?, one)));
    let (at, first) = cases().min_by_key(|(at, _)| *at)?;
    let count = match judgement.finding.violated() {
        1 => String::new(),
        all => format!(" It is the first of {}.", format::plural(all, "case")),
    };
    let text = format!("{}{count}", format::sentence(&first.text));
    Some(Candidate { at, weight: 97, text })
}

/// When the clients of a lost site work again in another one.
fn failovers<'a>(run: &'a RunOutcome, whole: &'a Measured) -> impl Iterator<Item = Candidate> + 'a {
    whole.across.figures.losses.iter().filter_map(|loss| {
        let began = run.faults.iter().find(|fault| fault.name == loss.fault)?.began?;
        let time = *whole.across.rto.get(&loss.fault).filter(|time| **time < whole.end.since(began))?;
        let text = format!(
            "The clients that failed over work again, {} after site {} was lost.",
            format::time(time),
            loss.site
        );
        Some(Candidate { at: began.after(time), weight: 99, text })
    })
}

/// What became of the records of producers. The player adds the account of all clients.
fn ending(run: &RunOutcome, measured: &Measured) -> Option<Candidate> {
    let at = run.began(Phase::FinalRead).unwrap_or(measured.end);
    let text = match (&run.abandoned, measured.lost) {
        (Some(why), _) => format!("The run ends early: {why}."),
        (None, Some(lost @ 1..)) => {
            // Results of probes can be lost, and are not counted otherwise.
            let all = format::count(measured.counts.acked.max(lost));
            format!("The final read cannot find {} of {all}.", format::plural(lost, "acknowledged record"))
        }
        (None, _) => return None,
    };
    Some(Candidate { at, weight: 99, text })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::measure::measure;
    use crate::judge::promise::judge_all;
    use crate::sample::{finding, outcome, scenario, with_finding};

    #[test]
    fn the_first_case_of_the_verdict_is_told() {
        let scenario = scenario("");
        let plan = &scenario.variants[0];
        let run = with_finding(outcome(1), finding(Guarantee::SingleLeaderPerEpoch, 300, 3));
        let measured = &measure(plan, &run);
        let story = story(Part { plan, run: &run, measured }, measured, &judge_all(plan, &run));
        let told = story.iter().find(|step| step.text.starts_with("Violation 0 of single-leader-per-epoch."));
        let told = told.unwrap_or_else(|| panic!("{story:?}"));
        assert_eq!(told.at_ns, 17_000_000_000);
        assert!(told.text.ends_with("It is the first of 3 cases."), "{}", told.text);
    }
}
