//! What followed each fault: who noticed, who took over, when writes went on.
//!
//! The recovery time (RTO) of a fault: from its start until, on every partition it hit, a send that was *wanted after
//! the fault began* is acknowledged. Only partitions where one had to wait count: producers without keys write to
//! one partition for a while, so another can be back long before anybody finds out. For the same reason a send that is
//! first wanted when its partition has a new leader, or that a fault only slows, counts only with its own wait, unless it waited for a
//! change of the ISR, too.
//! The longest of these times is the RTO. If none had to wait, it is the longest that one of these sends took while the fault could
//! touch it. An outage that begins later may count instead ([`super::blame`]).
//!
//! A fault on a broker hits the partitions the broker led when the fault began; if it led none, those it has a replica of. If no
//! send waited where it led, one may have waited for it as a follower: that counts then. A fault on producers or on their links hits
//! the partitions of their topics. A reassignment or a change of leader hits its partition. Any other fault hits every partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_scenario::action::Action;
use tribunal_scenario::{Guarantee, Plan};

use super::in_sync::{Step, Steps};
use super::injections::{
    brokers, during, gone, later_turns, of_clients, set_apart, stops_process, topics_reached,
};
use super::lingering::Lingering;
use super::pauses::Pauses;
use super::sends::{Answers, Sends};
use super::{AT_ONCE, Availability, Span};
use crate::checker::Violation;
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::{RecordId, Send};
use crate::evidence::view::{ClusterEventKind, ClusterView};
use crate::run::RunOutcome;

/// What followed a fault, one of the times it fired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultRecovery {
    /// Its name.
    pub fault: String,
    /// Which time it fired, from 1; `None` for a fault that can only fire once.
    pub firing: Option<u32>,
    /// What people call it: its name, and which time if there can be several.
    pub label: String,
    /// When it began.
    pub began: Instant,
    /// Of a fault with `stagger`: from each strike after the first until that machine was back.
    pub later_turns: Vec<Span>,
    /// When it had ended, and the old session of a broker that started again was over.
    pub gone: Instant,
    /// Whether it makes machines or links slower and stops nothing.
    pub only_slows: bool,
    /// Whether it stops or pauses clients and nothing else: that seldom keeps another from writing.
    pub only_stops_clients: bool,
    /// The brokers it hit, also on side b of a partition; none if it only slows all of them alike.
    pub singled_out: Vec<NodeId>,
    /// The partitions it hit, sorted.
    pub partitions: Vec<TopicPartition>,
    /// Whether it moves these partitions and touches no other.
    pub only_moves: bool,
    /// When the controller fenced a broker it hit.
    pub detected: Option<Instant>,
    /// When the last partition that changed its leader got another one.
    pub new_leader: Option<Instant>,
    /// When the partition that decides the recovery time acknowledged a send that was wanted after the fault began.
    pub first_ack: Option<Instant>,
    /// From when the recovery time counts: the start of the fault, or the moment writes stopped if that was later; if nobody had
    /// to wait, or only after the election, that send.
    pub counts_from: Instant,
    /// Whether somebody had to wait.
    pub stopped: bool,
    /// When every partition it hit had its whole ISR back, having lost a part of it.
    pub isr_full: Option<Instant>,
    /// Whether anything was wanted in vain after it began; otherwise nothing shows that writes did not go on.
    pub wanted: bool,
}

impl FaultRecovery {
    pub(crate) fn has_hit(&self, partition: &TopicPartition) -> bool {
        self.partitions.binary_search(partition).is_ok()
    }

    pub(super) fn may_touch(&self, partition: &TopicPartition) -> bool {
        !self.only_moves || self.has_hit(partition)
    }

    /// The recovery time. `None` if nothing was written to its partitions afterwards, and nothing was wanted in vain; without end if
    /// nobody could write again.
    #[must_use]
    pub fn rto(&self) -> Option<Duration> {
        match self.first_ack {
            Some(at) => Some(at.since(self.counts_from)),
            None => self.wanted.then_some(Duration::MAX),
        }
    }
}

/// Who led each partition at `at`, as the controller had it.
#[must_use]
pub fn leaders_at(view: &ClusterView, at: Instant) -> BTreeMap<&TopicPartition, Option<NodeId>> {
    let mut leaders = BTreeMap::new();
    for cluster_event in view.cluster_events.iter().take_while(|cluster_event| cluster_event.at <= at) {
        if let ClusterEventKind::Event(Event::LeaderElected { partition, leader, .. }) = &cluster_event.what {
            leaders.insert(partition, *leader);
        }
    }
    leaders
}

/// The most that an acknowledgement takes when nothing is in its way: twice what the fastest tenth take, and a little.
pub(super) fn usual(run: &RunOutcome) -> Duration {
    const A_LITTLE: Duration = Duration::from_millis(100);
    let acked = run.history.load_sends().filter(|(_, send)| send.acknowledged().is_some());
    let mut took: Vec<Duration> =
        acked.filter_map(|(_, send)| Some(send.completed?.since(run.history.wanted(send)))).collect();
    let tenth = took.len() / 10;
    let fast = if took.is_empty() { Duration::ZERO } else { *took.select_nth_unstable(tenth).1 };
    fast * 2 + A_LITTLE
}

/// Every time a fault fired, in the order of the plan, then of time, and what followed at once.
pub(super) fn measure<'a>(
    plan: &Plan,
    run: &'a RunOutcome,
    (end, usual): (Instant, Duration),
    clients: (&Pauses, &Lingering),
    (outages, steps): (&BTreeMap<TopicPartition, Availability>, &Steps<'_>),
) -> (Vec<&'a FaultRecord>, Vec<FaultRecovery>) {
    let lost = lost(plan, run);
    let starts = run.faults.iter().filter_map(|fault| fault.began).collect();
    let known =
        Known { plan, run, usual, outages, steps, starts, isrs: isrs(plan, run), answers: Answers::of(run) };
    let fired = run.faults.iter().filter_map(|fault| Some((fault, fault.began?)));
    let fired = fired.filter(|(_, began)| *began <= end);
    let sends = Sends::since_each(run, fired.clone().map(|(_, began)| began), (usual, &lost), clients);
    fired.map(|(fault, began)| (fault, known.of_fault(fault, began, &sends[&began]))).unzip()
}

/// Acknowledged records that faults took. With acks=0 a record counts as acknowledged when it leaves the client, and a leader
/// that is cut off acknowledges with acks=1: neither shows that writes work again. What retention deleted was written, and so
/// was what a later fault of brokers took.
fn lost(plan: &Plan, run: &RunOutcome) -> BTreeSet<RecordId> {
    let finding = run.finding(Guarantee::NoAckedRecordLost);
    let violations = finding.into_iter().flat_map(|finding| &finding.violations);
    let finished = run.finished(plan);
    let was_due = |sent: &Send| {
        let (name, offset) = sent.acknowledged()?;
        let last = run.view.partitions.get(name)?.deletions.last()?;
        if let Some(offset) = offset.or_else(|| finished.removed_from(name, sent.record)) {
            return Some(offset < last.log_start);
        }
        // Where it was is not known (acks=0), only whether it was old enough.
        let topic = plan.topics.iter().find(|topic| topic.name == name.topic)?;
        let kept = Duration::from_millis(u64::try_from(topic.config.log.retention_millis).ok()?);
        Some(run.history.age(sent, &name.topic, last.at) >= kept)
    };
    let was_deleted = |violation: &Violation| {
        let sent = violation.record.and_then(|record| run.history.send(record));
        sent.is_some_and(|sent| was_due(sent) == Some(true) && !finished.was_lost_before_cleaning(sent))
    };
    let mut elections: BTreeMap<&TopicPartition, Vec<Instant>> = BTreeMap::new();
    for cluster_event in &run.view.cluster_events {
        if let ClusterEventKind::Event(Event::LeaderElected { partition, .. }) = &cluster_event.what {
            elections.entry(partition).or_default().push(cluster_event.at);
        }
    }
    let of_brokers = run.faults.iter().filter(|fault| !brokers(fault).is_empty());
    let mut faults: Vec<Instant> = Vec::new();
    for (fault, began) in of_brokers.filter_map(|fault| Some((fault, fault.began?))) {
        faults.extend(later_turns(plan, run, fault).iter().map(|turn| turn.start).chain([began]));
    }
    faults.sort_unstable();
    let next =
        |times: &[Instant], after: Instant| times.get(times.partition_point(|at| *at <= after)).copied();
    let was_taken_later = |violation: &Violation| {
        let sent = violation.record.and_then(|record| run.history.send(record));
        let Some(acked) = sent.and_then(|sent| sent.completed) else { return false };
        let elected = violation.partition.as_ref().and_then(|name| next(elections.get(name)?, acked));
        next(&faults, acked).is_some_and(|fault| elected.is_none_or(|elected| fault <= elected))
    };
    let violations = violations.filter(|violation| !was_taken_later(violation));
    violations.filter(|violation| !was_deleted(violation)).filter_map(|violation| violation.record).collect()
}

/// What is known of a run, for all its faults.
struct Known<'a> {
    plan: &'a Plan,
    run: &'a RunOutcome,
    /// See [`usual`].
    usual: Duration,
    outages: &'a BTreeMap<TopicPartition, Availability>,
    /// Of the partitions of the scenario.
    steps: &'a Steps<'a>,
    /// When faults began.
    starts: BTreeSet<Instant>,
    isrs: Vec<Isr<'a>>,
    answers: Answers<'a>,
}

/// One firing of a fault, while its recovery is looked for.
struct Firing<'a> {
    /// From its start for as long as what happens is its work.
    time: Span,
    only_slows: bool,
    /// What was wanted after it began.
    sends: &'a Sends<'a>,
}

/// Of the sends that were wanted after a fault began and that a partition took: the first wish, and the first acknowledgement.
struct Answered<'a> {
    partition: &'a TopicPartition,
    wanted: Instant,
    acked: Instant,
    has_waited: bool,
}

impl Known<'_> {
    fn of_fault(&self, fault: &FaultRecord, began: Instant, sends: &Sends<'_>) -> FaultRecovery {
        let Known { plan, run, .. } = *self;
        let topics = topics_reached(plan, run, fault);
        let action = fault.planned(plan).map(|(_, injection)| &injection.action);
        let moved = match action {
            Some(Action::MoveLeader(partition)) => Some(vec![partition.clone()]),
            _ => (run.view.hits.assignment(plan, fault))
                .map(|all| all.keys().filter(|name| !name.topic.is_internal()).cloned().collect()),
        };
        let only_moves = moved.is_some();
        let partitions = moved.unwrap_or_else(|| self.hit(fault, topics.as_deref(), began));
        let gone = gone(plan, run, fault, began);
        // What happens when it is gone and another one has begun is not its work.
        let next = self.starts.range(began..).find(|start| began < **start).copied();
        let until = next.map_or(Instant::from_nanos(u64::MAX), |next| next.max(gone));
        let only_slows = action.is_some_and(Action::only_slows);
        let firing = &Firing { time: Span { start: began, end: until }, only_slows, sends };
        let brokers = set_apart(run, fault);
        let detected = during(run, began, until).find_map(|cluster_event| match &cluster_event.what {
            ClusterEventKind::Event(Event::BrokerFenced { broker }) if brokers.contains(broker) => {
                Some(cluster_event.at)
            }
            _ => None,
        });
        let wanted = self.was_wanted(firing, &partitions, topics.as_deref());
        // A partition nobody writes to again cannot show that it recovered; it does not hold the others back.
        let answered: Vec<Answered<'_>> =
            partitions.iter().filter_map(|name| self.answered(firing, name)).collect();
        let held_up = answered.iter().filter(|one| one.has_waited);
        let last_held_up = held_up
            .map(|one| (one.acked, self.waited_since(firing, one)))
            .max_by_key(|(acked, from)| acked.since(*from))
            .or_else(|| Some((self.held_up_by_a_follower(firing, &brokers)?, began)));
        let first_ack = last_held_up.or_else(|| {
            let touches_until = if only_slows { gone } else { began.after(AT_ONCE) };
            let firsts = || answered.iter().map(|one| (one.acked, one.wanted));
            let touched = firsts().filter(|(_, wanted)| *wanted <= touches_until);
            touched.max_by_key(|(acked, wanted)| acked.since(*wanted)).or_else(|| firsts().min())
        });
        // A fault of clients takes no replica out of sync, and what others take out later is theirs.
        let of_clients = of_clients(fault);
        let over = fault.ended.unwrap_or(began).max(first_ack.map_or(began, |(acked, _)| acked));
        let isr_full = if of_clients { None } else { isr_full(&self.isrs, &partitions, (began, over), next) };
        FaultRecovery {
            fault: fault.name.clone(),
            firing: fault.firing,
            label: fault.label(),
            began,
            later_turns: later_turns(plan, run, fault),
            gone,
            only_slows,
            only_stops_clients: of_clients && action.is_some_and(stops_process),
            singled_out: if only_slows && brokers.len() >= plan.cluster.broker_ids().count() {
                Vec::new()
            } else {
                brokers
            },
            new_leader: partitions.iter().filter_map(|name| self.first_election(name, firing.time)).max(),
            partitions,
            only_moves,
            detected,
            first_ack: first_ack.map(|(acked, _)| acked),
            counts_from: first_ack.map_or(began, |(_, from)| from),
            stopped: last_held_up.is_some() || (first_ack.is_none() && wanted),
            isr_full,
            wanted,
        }
    }

    /// The partitions that a fault hit. `topics` are those to which it is limited, if it is.
    fn hit(&self, fault: &FaultRecord, topics: Option<&[&TopicName]>, began: Instant) -> Vec<TopicPartition> {
        let all = &self.run.view.partitions;
        if let Some(topics) = topics {
            return all.keys().filter(|name| topics.contains(&&name.topic)).cloned().collect();
        }
        let brokers = brokers(fault);
        if brokers.is_empty() || fault.targets.len() > brokers.len() {
            return all.keys().cloned().collect();
        }
        let was_led = |steps: &[Step<'_>]| {
            let before = steps[..steps.partition_point(|step| step.at < began)].last();
            before.and_then(|step| step.leader).is_some_and(|leader| brokers.contains(&leader))
        };
        let led = self.steps.iter().filter(|(_, steps)| was_led(steps));
        let led: Vec<TopicPartition> = led.map(|(name, _)| (*name).clone()).collect();
        if !led.is_empty() {
            return led;
        }
        let replicated =
            all.iter().filter(|(_, state)| state.replicas.keys().any(|one| brokers.contains(one)));
        replicated.map(|(name, _)| name.clone()).collect()
    }

    /// See [`FaultRecovery::wanted`].
    fn was_wanted(
        &self,
        firing: &Firing<'_>,
        partitions: &[TopicPartition],
        topics: Option<&[&TopicName]>,
    ) -> bool {
        let (until, (_, load_end)) = (firing.time.end, self.run.load());
        let is_reached = |table: &str| {
            topics.is_none_or(|topics| {
                self.plan.writers().any(|one| one.name == table && topics.contains(&one.topic))
            })
        };
        // A partition that records without a key avoid to the end was wanted all the same.
        let mut last = partitions.iter().filter_map(|name| Some((name, self.outages_of(name).last()?)));
        last.any(|(name, outage)| {
            outage.start <= until
                && outage.end >= load_end
                && self.answers.first_from(name, outage.end).is_none()
        }) || firing.sends.in_vain.iter().any(|(table, at)| *at <= until && is_reached(table))
    }

    /// When a partition took sends again; nothing if it never did, or if they waited for a later fault.
    fn answered<'p>(&self, firing: &Firing<'_>, partition: &'p TopicPartition) -> Option<Answered<'p>> {
        let (back, until) = (firing.sends.back.get(partition)?, firing.time.end);
        // Sends that were given up are not in `back`: its outage may have gone on until this one was wanted.
        let own = self.outages_of(partition).iter().filter(|it| it.start <= until);
        let own_until = own.map(|it| it.end).fold(until, Instant::max);
        let (wanted, acked, has_waited) = (back.wanted, back.acked?, back.has_waited(self.usual));
        (wanted <= own_until || !has_waited).then_some(Answered { partition, wanted, acked, has_waited })
    }

    /// From when the wait for a partition counts.
    fn waited_since(&self, firing: &Firing<'_>, answered: &Answered<'_>) -> Instant {
        let Answered { partition, wanted, acked, .. } = *answered;
        // Earlier sends may have been given up.
        let earlier = Span { start: firing.time.start, end: wanted };
        let mut own = self.outages_of(partition).iter();
        let was_out = own.any(|outage| outage.overlaps(&earlier) && outage.length() > acked.since(wanted));
        let was_led_anew =
            self.first_election(partition, firing.time).is_some_and(|elected| elected < wanted);
        let is_late = (firing.only_slows && !was_out || was_led_anew)
            && self.steps_within(partition, Span { start: wanted, end: acked }).next().is_none();
        if is_late { wanted } else { firing.time.start }
    }

    /// The last of the first acknowledgements that had to wait until one of these brokers had left an ISR.
    fn held_up_by_a_follower(&self, firing: &Firing<'_>, brokers: &[NodeId]) -> Option<Instant> {
        let waited = firing.sends.back.iter().filter(|(_, back)| back.has_waited(self.usual));
        let ended = waited.filter_map(|(name, back)| {
            let acked = back.acked?;
            let time = Span { start: firing.time.start.max(back.wanted), end: firing.time.end.min(acked) };
            let mut gone = self.steps_within(name, time).flat_map(|step| &step.gone);
            gone.any(|(broker, _)| brokers.contains(broker)).then_some(acked)
        });
        ended.max()
    }

    /// When a partition first got a leader within a time.
    fn first_election(&self, partition: &TopicPartition, time: Span) -> Option<Instant> {
        let mut within = self.steps_within(partition, time);
        within.find(|step| step.is_election && step.leader.is_some()).map(|step| step.at)
    }

    /// The changes of a partition's leader or ISR within a time, both ends included.
    fn steps_within(&self, partition: &TopicPartition, time: Span) -> impl Iterator<Item = &Step<'_>> {
        let all = self.steps.get(partition).map_or(&[][..], Vec::as_slice);
        all[all.partition_point(|step| step.at < time.start)..]
            .iter()
            .take_while(move |step| step.at <= time.end)
    }

    fn outages_of(&self, partition: &TopicPartition) -> &[Span] {
        self.outages.get(partition).map_or(&[], |found| &found.outages)
    }
}

/// From when on a partition had another ISR, and whether that lacked a replica.
type Isr<'a> = (Instant, &'a TopicPartition, bool);

fn isrs<'a>(plan: &Plan, run: &'a RunOutcome) -> Vec<Isr<'a>> {
    let full: BTreeMap<_, _> = plan
        .topics
        .iter()
        .filter_map(|topic| Some((&topic.name, usize::try_from(topic.replication).ok()?)))
        .collect();
    let changes = run.view.cluster_events.iter().filter_map(|cluster_event| match &cluster_event.what {
        ClusterEventKind::Event(
            Event::LeaderElected { partition, isr, .. } | Event::IsrChanged { partition, isr, .. },
        ) => Some((
            cluster_event.at,
            partition,
            full.get(&partition.topic).is_none_or(|full| isr.len() < *full),
        )),
        _ => None,
    });
    changes.collect()
}

/// When these sorted partitions had their whole ISR back, having lost a part of it between the two for the last time. What they
/// lose again after the `next` fault has begun is that one's.
fn isr_full(
    isrs: &[Isr<'_>],
    partitions: &[TopicPartition],
    (began, over): (Instant, Instant),
    next: Option<Instant>,
) -> Option<Instant> {
    let mut reduced: BTreeSet<&TopicPartition> = BTreeSet::new();
    let (mut lost_some, mut full_again) = (false, None);
    for &(at, partition, is_reduced) in isrs {
        if partitions.binary_search(partition).is_err() {
            continue;
        }
        match is_reduced {
            true => reduced.insert(partition),
            false => reduced.remove(partition),
        };
        if at >= began {
            let any = !reduced.is_empty();
            if lost_some && !any {
                (lost_some, full_again) = (false, Some(at));
            }
            let is_own = full_again.is_none() || next.is_none_or(|next| at < next);
            lost_some |= any && at <= over && is_own;
            if !lost_some && at > over {
                break;
            }
        }
    }
    full_again.filter(|_| !lost_some)
}
