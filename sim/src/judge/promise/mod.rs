//! What a configuration promises, and whether a violation breaks the promise.
//!
//! A checker says what happened; this says whether Kafka, configured so and hit by these faults, ever promised that
//! it would not. The answer is given for each lost record, each displaced record and each copy of its own, since
//! producers of one run may use different settings: one broken promise outweighs any number of allowed ones.
//! Whether the author of a scenario expected it is not asked here.
//!
//! An election or a loss counts only if it came before the harm was certain. For a lost record that is when the first leader began
//! without it; for a duplicate, the second write; for a transaction, the marker that stayed; for double results, the end of the
//! last one; for a skip, when the group passed. An unclean election reaches only as far as older leaders wrote, or as long, and is
//! not named if every replica had lost the record. A transaction that stays open is put down to an election or a loss only if its
//! marker, or what its coordinator had stored, went with it. After a power loss, rot or a bad flush is named only if it can have
//! struck where the log was cut.
//!
//! Some rules cannot date the harm, and take what happened until the end of the run: those for a read that the log never came up to
//! again, for a record that compaction removed in favour of one that was lost, and for `recovers`, which is about that end.
//!
//! | what happened | under | verdict |
//! |---|---|---|
//! | acknowledged record lost | acks=0 | allowed: nobody waited for a broker |
//! | | acks=1, another leader was elected after the acknowledgement, or the leader's own log was cut | allowed: the leader's copy was the only promise |
//! | | acks=1 otherwise | broken |
//! | | any acks, before an unclean election of the partition | allowed: `unclean.leader.election.enable=true` |
//! | | acks=all, as many replicas as `min.insync.replicas` lost their unsynced bytes with their machines' power | allowed: `min.insync.replicas` if that is 1, else the flush settings (broken with `flush.messages=1`); if a flush had failed or lied there before, that fault of the disk |
//! | | acks=all, fewer replicas did, even the only one in sync | broken: those that left the ISR are eligible to lead (KIP-966) |
//! | | acks=all, as many replicas as `min.insync.replicas` stopped uncleanly (by a crash of the process alone, too) before one was back in sync, and the last known leader, elected then, had lost its copy with the power | allowed: the flush settings (KIP-966) |
//! | | acks=all, the same with copies that were cut because bits had rotted, also after a clean stop | allowed: `disk-corrupt` |
//! | | any acks, the offset of its batch rotted on a leader's disk, or that of an earlier one to a later place | allowed: `disk-corrupt`, also where readers skip it or disagree |
//! | | acks=all, a full, slow, stalled or unreadable disk | broken: an error is told before anything is acknowledged |
//! | | acks=all otherwise | broken |
//! | | a compacted topic, a later record of its key is there, and no leader gave it up before it was compacted | not lost: `cleanup.policy=compact` keeps the last of each key |
//! | | the same, and that later record was lost as above, or a marker was, so that one of the two counts as aborted | allowed: what allows that loss |
//! | | in a transaction, taken for the retry of an older batch because the coordinator had lost that epoch as below | allowed: what allows that loss |
//! | | a leader still has it, above the high watermark of a cluster that has not recovered | not judged |
//! | | its partition cannot be read at the end, or it still waits in a connection (acks=0) | undecided |
//! | | any acks, deleted when it was older than `retention.ms`, or with `retention.bytes` set | not lost if every group and consumer of the partition had read it; else allowed: that setting |
//! | order reversed | idempotence, one session of the producer | broken, but after an unclean election or a loss with the power as above |
//! | | the same, after the partition had time to forget the producer | allowed: `producer.id.expiration.ms` |
//! | | the same, by a leader that copied the log when retention had deleted the producer's last batch | allowed: `retention.ms` or `retention.bytes` |
//! | | idempotence, two sessions | allowed: the restart of the producer, which no setting mends |
//! | | acks=0 | allowed |
//! | | several requests in flight and retries | allowed: `enable.idempotence=false`, `max.in.flight.requests.per.connection` |
//! | | one request in flight or no retries, and one of the two was never acknowledged, or does not stand where it was acknowledged | allowed: `enable.idempotence=false` |
//! | | otherwise | broken |
//! | record stored twice | idempotence | broken, but after an unclean election or a loss with the power as above |
//! | | the same, after the partition had time to forget the producer | allowed: `producer.id.expiration.ms` |
//! | | the same, by a leader that copied the log when retention had deleted the producer's last batch | allowed: `retention.ms` or `retention.bytes` |
//! | | retries | allowed: `enable.idempotence=false` |
//! | | no retries | broken |
//! | offset held another record than acknowledged | wherever the loss of that record is allowed | allowed |
//! | | retention had taken it, and a replica went back behind it when it lost later records as above | allowed: what allows that loss |
//! | two readers disagree about an offset | unclean election, or committed records lost with their machines' power as above | allowed |
//! | | otherwise | broken |
//! | record skipped | unclean election of the partition | allowed |
//! | | otherwise | broken |
//! | skipped, disagreed about, or read though never committed | a client got a record at an offset where no leader put it, after bits rotted in a log | allowed: `disk-corrupt` |
//! | record of a group never processed | `commit = "before-processing"`, or auto-commit with processing in another task | allowed: at most once is what they promise |
//! | | `auto.offset.reset=latest`, and the group never had a committed offset there | allowed |
//! | | the same, after its offsets expired when it had been empty for so long | allowed: `offsets.retention.minutes` and `auto.offset.reset=latest` |
//! | | the same, after its committed offset was lost as below | allowed: that setting and `auto.offset.reset=latest` |
//! | | nobody was given it, and by then compaction had removed it from some replica | allowed: `cleanup.policy=compact` |
//! | | an unclean election, or a loss with the power as above, took the record's place in the log | allowed |
//! | | otherwise: auto-commit in the poll loop, commits after processing, any rebalance protocol | broken |
//! | two owners of a partition | the older is static, and work or a fault (of itself, of its coordinator, or of a copy that its commit waited for) kept it from a rebalance (KIP-848: from polling) for `max.poll.interval.ms` | allowed: `group.instance.id` and `max.poll.interval.ms` |
//! | record with several results | its group's offsets expired in between, and it began again before the record | allowed: `offsets.retention.minutes` and `auto.offset.reset` |
//! | record processed twice | anything | not judged: it is what at least once means, and is counted |
//! | group stands still | bits rotted where it has to read on, or keep followers out of the ISR of a log that it needs; if the leader's log was cut there later, the rot is proof enough | allowed: `disk-corrupt` |
//! | | a fault came later, and the end of a transaction that it waits for may have been lost by then | allowed: what allows that loss |
//! | group stands still, or a transaction does not end | a log that it needs has too few replicas in sync, and the node of another cannot start | allowed: the fault of the disk |
//! | cluster or group stands still | most controllers cannot start, have a new disk or a damaged log; or half of them cannot copy the leader's log or have a new disk | allowed: the fault of the disk |
//! | commit that was acknowledged not found | expired when the group had been empty for so long | allowed: `offsets.retention.minutes` |
//! | | as many brokers with a copy as `min.insync.replicas` (of `__consumer_offsets`) lost their power, and nothing is flushed by count; an unclean election of `__consumer_offsets` | allowed: that setting |
//! | | every broker with a copy lost its power, and nothing is flushed by count | allowed: the flush setting |
//! | | as many stopped uncleanly, and the last known leader, elected then, had lost its copy with the power | allowed: `min.insync.replicas` (KIP-966) |
//! | | the same with copies that were cut or set aside because bits had rotted; or a coordinator could not read its rotten copy | allowed: `disk-corrupt` |
//! | | a broker lost its files after a clean stop, or set its log aside for rot, and was elected all the same | allowed: that fault |
//! | | no eligible leader replicas, and the last one in sync lost its power or its files | allowed: `eligible.leader.replicas.version=0` |
//! | | otherwise | broken |
//! | a producer commits after another took its `transactional.id` | the log of the coordinator lost the newer epochs like a commit | allowed: what allows that loss |
//! | | otherwise | broken |
//! | committed offset goes back | the log it counts in lost records, as above | allowed |
//! | | otherwise | broken |
//! | transaction counts otherwise than its producer was told, or stays open | its marker was lost like a record; the log of its coordinator lost it like a commit | allowed: what allows that loss |
//! | | a coordinator answered from the uncommitted end of its log, which the next one lacked | allowed: two changes of the coordinator in a row |
//! | | it is read otherwise than its marker says, and a replica has read its indexes back after bits rotted | allowed: `disk-corrupt` |
//! | | it was aborted and is read, a flush of an index lied, and the power failed when a recovery point could have been noted | allowed: `fsync-lies` |
//! | | else, if the final read takes a record otherwise than its marker says, in a log that was never cleaned | broken, whatever was lost |
//! | partition left to nobody, and a group that stands still there | cooperative, and the static member that had to give it up came back under a new id in that generation | allowed: `group.instance.id` and `partition.assignment.strategy` |
//! | any other two owners of a partition, a zombie's commit taken, any other assignment with holes, a rebalance without end | eager, cooperative, KIP-848, static membership | broken |
//! | two leaders in one epoch | anything | broken |
//! | two leaders of the quorum in one epoch, or committed metadata lost or replaced | before the election a voter started after bits had rotted in its metadata (for two leaders: in `quorum-state`), or lost its power after flushes had lied or failed | allowed: that fault of the disk, which also allows lost records and what is violated from then on, except a zombie's commit or a second leader of the quorum |
//! | | otherwise | broken: controllers sync before they count |
//! | replicas differ below the high watermark | while the cluster runs, after an unclean election or a loss with the power as above | allowed: followers cut what differs when they fetch |
//! | | bits rotted in one of the logs | allowed: `disk-corrupt` |
//! | | on the disks at the end, or otherwise | broken |
//! | high watermark back | unclean election, or a loss with the power as above | allowed |
//! | | otherwise | broken |
//! | not recovered | bits rotted in the records of that partition, or of a coordinator if no leader or replica is missed: nothing repairs them | allowed: `disk-corrupt` |
//! | | a node is missed that cannot start, because rot, or flushes that lied or failed, have spoiled the files of its controller | allowed: that fault of the disk |
//! | | most controllers lost their disks | allowed: `controllers` |
//! | | a broker cannot register again, because controllers depose every idle leader | allowed: `controller.quorum.fetch.timeout.ms` |
//! | | brokers are fenced between two heartbeats | allowed: `broker.session.timeout.ms`, also where groups stand still, rebalance without end, or transactions stay open |
//! | | writes have heaped up and still get through, or did until the probe began; the new replica of a reassignment still copies | undecided: raise `settle` |
//! | | `longest-log-leads`, and all that were last in sync or eligible lost their logs or the starts of them, or never had a record that another has; or one is known to be short, and a log without its start has newer records | allowed: an operator must elect |
//! | | a group waits for offsets of a transaction whose end a coordinator lost | allowed: what allows that loss |
//! | | sends are stuck, and none of this concerns a log that their client needs | broken |
//! | | otherwise | broken: all other faults are healed by then |
//!
//! What other settings rule out is off: `enable.idempotence` is what the producer does. Planted bugs of the protocol
//! promise what the safe protocol promises.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) use crate::checker::TOO_SOON;
pub(crate) use crate::checker::no_acked_record_lost::risks;
use crate::checker::{self, Excuse, Finding, FinishedRun, Violation};
use crate::run::RunOutcome;
use crate::scenario::{Guarantee, Plan};

/// The answer for one guarantee in one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// It was tested and nothing violated it.
    Held,
    /// It was violated although the configuration promises it.
    Broken,
    /// It was violated, and the configuration allows that.
    Allowed {
        /// The setting that allows it: `acks=1`. Several are joined by `, `.
        setting: String,
        /// Why, in a sentence for each setting.
        sentence: String,
    },
    /// The run was too short to tell, or logs could not be read at the end.
    Undecided {
        /// What was still pending, and which key of the scenario to raise; or which log.
        reason: String,
    },
    /// The run says nothing about it.
    NotTested {
        /// Why not.
        reason: String,
    },
}

/// What one finding of a run means.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judgement<'a> {
    /// What was found.
    pub finding: &'a Finding,
    /// For each violation the rule that allows it; `None` where none does.
    pub excuses: Vec<Option<Excuse>>,
    /// What they come to.
    pub verdict: Verdict,
}

/// Judges everything that was found in a run of this plan, in the order of the findings.
#[must_use]
pub fn judge_all<'a>(plan: &Plan, run: &'a RunOutcome) -> Vec<Judgement<'a>> {
    // One loss breaks several guarantees, and what the rules have worked out for one holds for the others.
    let finished = run.finished(plan);
    run.findings.iter().map(|finding| judgement(&finished, run, finding)).collect()
}

/// The judgement on one guarantee.
#[must_use]
pub fn on<'a, 'b>(judgements: &'b [Judgement<'a>], guarantee: Guarantee) -> Option<&'b Judgement<'a>> {
    judgements.iter().find(|judgement| judgement.finding.guarantee == guarantee)
}

/// Judges what a checker found in a run of this plan.
#[must_use]
pub fn judge(plan: &Plan, run: &RunOutcome, finding: &Finding) -> Verdict {
    judgement(&run.finished(plan), run, finding).verdict
}

fn judgement<'a>(finished: &FinishedRun<'_>, run: &RunOutcome, finding: &'a Finding) -> Judgement<'a> {
    let checker = checker::of(finding.guarantee);
    let aftermath = finished.after_contradiction(&run.findings, finding.guarantee);
    let excuse =
        |violation: &Violation| checker.allowed_by(finished, violation).or_else(|| aftermath(violation));
    let excuses: Vec<Option<Excuse>> = finding.violations.iter().map(excuse).collect();
    let verdict = match excuses.is_empty() {
        true => clean(finished, run, finding),
        false => sum_up(&excuses),
    };
    Judgement { finding, excuses, verdict }
}

fn sum_up(excuses: &[Option<Excuse>]) -> Verdict {
    let mut reasons: BTreeMap<&Excuse, usize> = BTreeMap::new();
    for excuse in excuses {
        match excuse {
            Some(excuse) => *reasons.entry(excuse).or_default() += 1,
            None => return Verdict::Broken,
        }
    }
    // The reason with the most cases first.
    let mut reasons: Vec<(&Excuse, usize)> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut settings: Vec<&str> = Vec::new();
    // A case may need several settings.
    for setting in reasons.iter().flat_map(|(excuse, _)| excuse.setting.split(", ")) {
        if !settings.contains(&setting) {
            settings.push(setting);
        }
    }
    let sentences: Vec<&str> = reasons.iter().map(|(excuse, _)| excuse.sentence.as_str()).collect();
    Verdict::Allowed { setting: settings.join(", "), sentence: sentences.join(" ") }
}

/// A fault of disks that changed no operation tests nothing, and it is what the scenario wanted to test. Of one that fires many
/// times it is enough that one of them did.
fn disk_fault_without_effect(plan: &Plan, run: &RunOutcome) -> Option<String> {
    let fired = || run.faults.iter().filter(|fault| fault.began.is_some());
    let struck = fired().filter(|fault| fault.struck != Some(0));
    let effective: BTreeSet<_> = struck.map(|fault| (&fault.name, fault.strike)).collect();
    let idle = fired().filter(|fault| !effective.contains(&(&fault.name, fault.strike)));
    let mut idle = idle.filter_map(|fault| Some((fault, fault.planned(plan)?)));
    let (fault, (_, strike)) = idle.find(|(_, (planned, _))| !planned.optional)?;
    Some(format!("fault {} ({}) affected no disk operation", fault.name, strike.action.name()))
}

fn clean(finished: &FinishedRun<'_>, run: &RunOutcome, finding: &Finding) -> Verdict {
    if let Some(why) = &run.abandoned {
        return Verdict::NotTested { reason: format!("the run ended early: {why}") };
    }
    if let Some(reason) = disk_fault_without_effect(finished.plan, run) {
        return Verdict::NotTested { reason };
    }
    if let Some(reason) = &finding.undecided {
        return Verdict::Undecided { reason: reason.clone() };
    }
    if finding.checked > 0 {
        return Verdict::Held;
    }
    Verdict::NotTested { reason: checker::of(finding.guarantee).nothing_seen(finished) }
}

#[cfg(test)]
mod tests;
