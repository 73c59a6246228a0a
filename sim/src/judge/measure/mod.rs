//! The figures of one run, in exact virtual time.
//!
//! **Latency** is of acknowledged sends, from the intended start to the acknowledgement; as the client thread saw it,
//! it counts from the real call. A send that failed has no latency: it is counted beside. **Outside faults** are the
//! sends whose whole time, from when they were wanted (the intended start, or the end of their client's last `wait`) to the
//! acknowledgement, overlaps with no fault and with no time in which the cluster
//! recovered from one: until writes go on, also where they stopped only after a while, every replica is in sync again, and the
//! fetches that were under way then have returned. All others are **during faults**. So a send that was on its way when the fault struck counts as hit by
//! it, and one that was wanted while the cluster was still coming back does, too. So does one that waited for its turn in a
//! client that a fault had held up, until that client has caught up ([`held_up`]). What a client sends before it has got
//! its first answer is its start (connections, metadata, a producer id) and has no latency, unless a fault struck first or it took
//! far longer than a start does.
//!
//! Nothing here judges. What cannot be known because nothing of the kind happened is absent, never zero.

mod availability;
mod blame;
mod connectors;
mod counts;
mod delay;
mod doubt;
mod down;
mod end_to_end;
mod facts;
mod group;
mod held_up;
mod impact;
pub(crate) mod in_sync;
mod injections;
mod joined;
mod late_answers;
mod latency;
mod lingering;
mod loss;
mod moves;
mod operation;
mod outage_setting;
mod pauses;
mod recovery;
mod refusals;
mod resources;
mod sends;
mod sites;
mod streams;
mod throttle;
mod throughput;
mod transactions;
mod unread;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use availability::Availability;
pub use blame::Outage;
pub use counts::Counts;
pub use delay::cause;
pub use doubt::decide;
pub use end_to_end::Missed;
pub use facts::RunFacts;
pub use group::{Backlog, GroupFigures, Overload};
use held_up::Turns;
pub use impact::{ClientEvents, Fate, Harm, STOP_MIN, between, has_grown, merged};
pub(crate) use joined::add_to;
pub use latency::Latencies;
use lingering::Lingering;
pub(crate) use loss::by_firing as losses_by_firing;
use pauses::Pauses;
pub use recovery::{FaultRecovery, leaders_at};
pub use refusals::Refusals;
use serde::{Deserialize, Serialize};
pub use sites::Across;
pub(crate) use sites::exposure;
pub use streams::StreamFigures;
pub use throughput::Throughput;
pub use transactions::TransactionCounts;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::Explanation;
use tribunal_results::artifact::{Impact, Resources};
use tribunal_scenario::expr::Window;
use tribunal_scenario::{Guarantee, Plan};

use crate::checker::Finding;
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::{ProducerInfo, Send, SendOutcome};
use crate::evidence::traffic::RackTraffic;
use crate::evidence::view::Phase;
use crate::judge::invariant::Breach;
use crate::judge::watchdog::{Alarm, Stall};
use crate::run::RunOutcome;

/// How long before a fault a send that it hits may have been wanted.
const UNDER_WAY: Duration = Duration::from_millis(100);

/// How soon after a fault the first send must be wanted for it to show what the fault did.
const AT_ONCE: Duration = Duration::from_secs(1);

/// What a record may take besides the waits that settings ask for, and still be on its way.
const ON_ITS_WAY: Duration = Duration::from_secs(1);

/// The most that a client's start takes besides its round trips and its `linger.ms`. What takes longer waits for the cluster.
const START_MAX: Duration = Duration::from_secs(5);
const START_ROUND_TRIPS: u32 = 30;

/// A stretch of virtual time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Span {
    /// From.
    pub start: Instant,
    /// To.
    pub end: Instant,
}

impl From<(u64, u64)> for Span {
    fn from((start, end): (u64, u64)) -> Span {
        Span { start: Instant::from_nanos(start), end: Instant::from_nanos(end) }
    }
}

impl From<Span> for (u64, u64) {
    fn from(span: Span) -> (u64, u64) {
        (span.start.as_nanos(), span.end.as_nanos())
    }
}

impl Span {
    /// Its length.
    #[must_use]
    pub fn length(&self) -> Duration {
        self.end.since(self.start)
    }

    /// Whether they have a moment in common.
    pub fn overlaps(&self, other: &Span) -> bool {
        self.start <= other.end && other.start <= self.end
    }
}

/// Produce latency of one run or of many.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ProduceLatency {
    /// Every acknowledged send.
    pub all: Latencies,
    /// Those no fault touched.
    pub outside_faults: Latencies,
    /// Those some fault touched.
    pub during_faults: Latencies,
    /// Every acknowledged send, from the moment the client was called.
    pub client_thread: Latencies,
    /// Those one fault touched, by the fault's name.
    pub during: BTreeMap<String, Latencies>,
    /// Those of each producer's table, if there are several.
    pub of: BTreeMap<String, Latencies>,
}

impl ProduceLatency {
    /// Those that a quantity with this window is about.
    pub fn within(&self, window: Option<&Window>) -> Option<&Latencies> {
        match window {
            None | Some(Window::ByEnd) => Some(&self.all),
            Some(Window::OutsideFaults) => Some(&self.outside_faults),
            Some(Window::During(fault)) => self.during.get(fault),
            // The only one that writes has no figures apart.
            Some(Window::Of(_)) if self.of.is_empty() => Some(&self.all),
            Some(Window::Of(producer)) => self.of.get(producer),
        }
    }

    /// Adds the values of `other`. The order of additions does not matter.
    pub fn add(&mut self, other: &ProduceLatency) {
        self.all.add(&other.all);
        self.outside_faults.add(&other.outside_faults);
        self.during_faults.add(&other.during_faults);
        self.client_thread.add(&other.client_thread);
        for (fault, latencies) in &other.during {
            self.during.entry(fault.clone()).or_default().add(latencies);
        }
        for (producer, latencies) in &other.of {
            self.of.entry(producer.clone()).or_default().add(latencies);
        }
    }
}

/// The figures of one run.
#[derive(Clone, PartialEq, Debug)]
pub struct Measured {
    /// The load, from its start to its end.
    pub load: Span,
    /// When the run ended.
    pub end: Instant,
    /// How records ended.
    pub counts: Counts,
    /// What the cluster accepted during the load, by the name of the producer's table.
    pub throughput: BTreeMap<String, Throughput>,
    /// Produce latency.
    pub latency: ProduceLatency,
    /// For how long the sends had waited that had no answer when the run ended.
    pub unanswered: ProduceLatency,
    /// From the moment a record was due until a consumer had it, by the name of the consumer's table.
    pub end_to_end: BTreeMap<String, Latencies>,
    /// What consumers did not have when the run ended, by the same name. For those records `end_to_end` has only a lower limit.
    pub missed: BTreeMap<String, Missed>,
    /// When partitions could not be written, by partition.
    pub partitions: BTreeMap<TopicPartition, Availability>,
    /// What decided how long the longest of these times was, if anything explains it: a setting, or machines that were down.
    pub outage_setting: Option<Explanation>,
    /// The longest time before any fault in which a follower was too far behind for the ISR, and its partition.
    pub out_of_sync: Option<(TopicPartition, Span)>,
    /// When clients could not write, by client.
    pub clients: BTreeMap<String, Availability>,
    /// When consumers without a group read nothing although there was something to read, by the consumer and what it waited for.
    pub readers: BTreeMap<Explanation, Availability>,
    /// The records that consumers without a group had not read when the run ended, by consumer; only of those that were behind.
    pub unread: BTreeMap<String, u64>,
    /// Why sends failed or have no known end.
    pub refusals: Refusals,
    /// How transactions ended.
    pub transactions: TransactionCounts,
    /// What followed each fault that fired, in the order of the plan.
    pub recoveries: Vec<FaultRecovery>,
    /// The consumer groups, by the name of their table.
    pub groups: BTreeMap<String, GroupFigures>,
    /// Acknowledged records that cannot be read at the end; `None` if that was not checked.
    pub lost: Option<u64>,
    /// From the first to the last acknowledgement of a lost record; zero if none was lost.
    pub lost_window: Option<Duration>,
    /// How many of the lost records each fault lost, by its name. Every fault that fired is there, unless `lost` is `None`.
    pub lost_by_fault: BTreeMap<String, u64>,
    /// Every outage of a partition, with its fault.
    pub outages: Vec<Outage>,
    /// What every client went through. It is empty in [`Measured::sites`].
    pub impact: Impact,
    /// When they did.
    pub client_events: Vec<ClientEvents>,
    /// How busy the machines were.
    pub resources: Resources,
    /// What crossed racks, if there are some.
    pub between_racks: Option<RackTraffic>,
    /// The stream processing applications, by the name of their table.
    pub streams: BTreeMap<String, StreamFigures>,
    /// The connectors, by the name of their table.
    pub connectors: BTreeMap<String, tribunal_results::artifact::ConnectorFigures>,
    /// What is between sites.
    pub across: Across,
    /// With sites, the figures of each one alone.
    pub sites: Vec<Measured>,
    /// What the watchdogs report; `None` unless an expectation asks for it.
    pub alarms: Option<Vec<Alarm>>,
    /// The invariants that were violated; `None` unless an expectation asks for them.
    pub breaches: Option<Vec<Breach>>,
    /// The measure `write-stall`, likewise.
    pub write_stall: Option<Stall>,
}

impl Measured {
    /// Whether some records, changes or results could not be looked for at the end.
    #[must_use]
    pub fn is_loss_unknown(&self) -> bool {
        self.lost.is_none() && self.counts.acked > 0 || self.connectors.values().any(|one| one.is_incomplete)
    }

    /// The longest time in which a partition could not be written, and which.
    #[must_use]
    pub fn longest_outage(&self) -> Option<(&TopicPartition, Span)> {
        longest(&self.partitions)
    }

    /// The longest time in which one client could not write, and which.
    #[must_use]
    pub fn longest_client_outage(&self) -> Option<(&String, Span)> {
        longest(&self.clients)
    }

    /// The longest time in which a consumer without a group read nothing, and which.
    #[must_use]
    pub fn longest_read_outage(&self) -> Option<(&Explanation, Span)> {
        longest(&self.readers)
    }

    /// The longest time for which records waited for a reader because of a timeout, and that timeout: `session.timeout.ms=45000`.
    #[must_use]
    pub fn longest_read_wait(&self) -> Option<(Duration, Explanation)> {
        let alone = self
            .longest_read_outage()
            .and_then(|(who, span)| Some((span.length(), who.causes.get(1)?.clone().into())));
        let groups = self.groups.values().flat_map(|group| {
            let missed = group.takeovers.max().zip(group.session.as_ref());
            let missed = missed.filter(|(time, session)| {
                let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
                tribunal_results::lasted(session, nanos) || group.sessions_in_a_row().is_some()
            });
            group
                .longest_standstill
                .zip(group.standstill_setting.clone())
                .into_iter()
                .chain(missed.map(|(time, session)| (time, session.clone().into())))
        });
        groups.chain(alone).max()
    }

    /// The fault behind an outage of writes or reads; `None` if all were over by then.
    #[must_use]
    pub fn fault_behind(&self, outage: Span) -> Option<&str> {
        match self.outages.iter().find(|known| known.span == outage) {
            Some(known) => known.fault.as_deref(),
            None => Some(&blame::behind(&self.recoveries, None, outage, &[], &[])?.label),
        }
    }

    /// The longest outage of a partition that each fault caused, by its label; the empty label has those without a known fault.
    #[must_use]
    pub fn outage_by_firing(&self) -> BTreeMap<&str, Span> {
        let mut longest = BTreeMap::new();
        for Outage { fault, span, .. } in &self.outages {
            let known = longest.entry(fault.as_deref().unwrap_or_default()).or_insert(*span);
            *known = std::cmp::max_by_key(*span, *known, Span::length);
        }
        longest
    }

    /// What followed one time that a fault fired; `None` if it did not.
    #[must_use]
    pub fn recovery(&self, fault: &FaultRecord) -> Option<&FaultRecovery> {
        self.recoveries
            .iter()
            .find(|recovery| recovery.fault == fault.name && recovery.firing == fault.firing)
    }

    /// The longest recovery time of a fault, of all the times it fired; `None` if there was nothing to recover.
    #[must_use]
    pub fn rto(&self, fault: &str) -> Option<Duration> {
        let own = self.recoveries.iter().filter(|recovery| recovery.fault == fault);
        self.across.rto.get(fault).copied().or_else(|| own.filter_map(FaultRecovery::rto).max())
    }
}

/// The longest outage, and whose it is. The first of equal ones, so that the answer does not depend on the order of a search.
fn longest<Who>(all: &BTreeMap<Who, Availability>) -> Option<(&Who, Span)> {
    let longest = all.iter().filter_map(|(who, found)| Some((who, found.longest?)));
    longest.reduce(|best, next| if next.1.length() > best.1.length() { next } else { best })
}

/// When a fault was active; `None` if it never fired.
#[must_use]
pub fn active(fault: &FaultRecord, end: Instant) -> Option<Span> {
    let start = fault.began?;
    Some(Span { start, end: fault.ended.unwrap_or(end).max(start) })
}

/// When the run ended.
#[must_use]
pub fn end_of(run: &RunOutcome) -> Instant {
    run.began(Phase::Done).or_else(|| run.phases.last().map(|(_, at)| *at)).unwrap_or(Instant::START)
}

/// Takes the figures of a run.
#[must_use]
pub fn measure(plan: &Plan, run: &RunOutcome) -> Measured {
    let measured =
        if plan.sites.names.is_empty() { measure_site(plan, run) } else { joined::of_sites(plan, run) };
    let (impact, client_events) = impact::of(plan, run, &measured);
    Measured { impact, client_events, ..measured }
}

fn measure_site(plan: &Plan, run: &RunOutcome) -> Measured {
    let (start, load_end) = run.load();
    let load = Span { start, end: load_end };
    let end = end_of(run);
    let pauses = Pauses::of(plan, run, end);
    let lingering = Lingering::of(plan, &run.history);
    let started = started(plan, run);
    let usual = recovery::usual(run);
    let (partitions, clients) =
        availability::measure(plan, run, (load, usual), (&pauses, &lingering), &started);
    let steps = in_sync::steps(&run.view, |partition| !partition.topic.is_internal());
    let at_once = recovery::measure(plan, run, (end, usual), (&pauses, &lingering), (&partitions, &steps));
    let recoveries = blame::with_late_outages(plan, run, at_once, (&partitions, &steps), usual);
    let losses = run.finding(Guarantee::NoAckedRecordLost).filter(|finding| finding.checked > 0);
    let (end_to_end, missed) = end_to_end::measure(plan, run, &started, end);
    let felt = all_felt(plan, run, end, (&recoveries, &partitions));
    let (latency, unanswered) = latency_of(run, end, &felt, &started);
    let mut measured = Measured {
        load,
        end,
        counts: counts::measure(plan, run, &pauses, &started),
        throughput: throughput::measure(plan, run),
        latency,
        unanswered,
        end_to_end,
        missed,
        partitions,
        outage_setting: None,
        out_of_sync: in_sync::longest_behind(
            &steps,
            run.faults.iter().filter_map(|fault| fault.began).fold(end, Instant::min),
        ),
        clients,
        readers: availability::readers(plan, run, load),
        unread: unread::measure(plan, &run.history, end),
        refusals: refusals::measure(plan, run),
        transactions: transactions::measure(plan, run, load),
        recoveries,
        groups: group::measure(plan, run, end),
        lost: losses.map(Finding::violated),
        lost_window: losses.map(loss::window),
        resources: resources::measure(plan, run, load, &felt),
        between_racks: run.between_racks,
        streams: streams::of(plan, run),
        connectors: connectors::of(plan, run),
        across: Across::default(),
        sites: Vec::new(),
        alarms: None,
        breaches: None,
        write_stall: None,
        lost_by_fault: losses.map(|_| loss::by_fault(plan, run)).unwrap_or_default(),
        outages: Vec::new(),
        impact: Impact::default(),
        client_events: Vec::new(),
    };
    if let Some((partition, span)) = measured.longest_outage() {
        let steps = steps.get(partition).map_or(&[][..], Vec::as_slice);
        measured.outage_setting = outage_setting::of(plan, run, (partition, steps), span);
    }
    measured.outages = blame::each(plan, run, &measured, &steps);
    measured
}

/// The time of an acknowledged send, from its intended start.
fn acknowledged(send: &Send) -> Option<Span> {
    send.acknowledged()?;
    Some(Span { start: send.intended, end: send.completed? })
}

/// What [`Measured::recovery`] answers, for whoever asks it of every firing: a run may have thousands.
pub(super) fn by_firing<'a>(all: &'a [FaultRecovery]) -> impl Fn(&FaultRecord) -> Option<&'a FaultRecovery> {
    let all: BTreeMap<_, _> = all.iter().rev().map(|one| ((one.fault.as_str(), one.firing), one)).collect();
    move |fault| all.get(&(fault.name.as_str(), fault.firing)).copied()
}

/// When partitions could not be written.
type Outages = BTreeMap<TopicPartition, Availability>;

/// When a fault was felt: while it was active, until writes went on and every replica was in sync again, and until the fetches
/// of followers had returned that were under way then: a new leader waits for them.
fn felt(
    plan: &Plan,
    fault: &FaultRecord,
    end: Instant,
    (own, outages): (Option<&FaultRecovery>, &Outages),
) -> Option<Span> {
    let span = active(fault, end)?;
    let again = own.and_then(|recovery| recovery.first_ack).max(own.and_then(|recovery| recovery.isr_full));
    let whole = again.map_or(span.end, |again| again.max(span.end));
    // Writes may have stopped again since, and a client that was refused waits before it tries once more.
    let hit = own.into_iter().flat_map(|recovery| &recovery.partitions).filter_map(|name| outages.get(name));
    let since =
        hit.flat_map(|found| &found.outages).filter(|one| span.start <= one.start && one.start <= whole);
    let whole = since.map(|one| one.end).fold(whole, Instant::max);
    Some(Span { end: whole.after(plan.cluster.config.replica_fetch_wait_max), ..span })
}

/// When each client got its first answer: until then it was starting.
type Started = BTreeMap<u32, Instant>;

/// Without the clients that a fault struck before, and those that waited, or worked off their start, far longer than a start takes.
/// With a warm-up, all have started when it ends.
fn started(plan: &Plan, run: &RunOutcome) -> Started {
    if !plan.run.warm_up.is_zero() {
        let at = run.load().0.after(plan.run.warm_up);
        return (0..).zip(&run.history.producers).map(|(client, _)| (client, at)).collect();
    }
    let struck = run.faults.iter().filter_map(|fault| fault.began).min();
    let mut started = BTreeMap::new();
    for (_, send) in run.history.load_sends() {
        if let Some(at) = send.completed.filter(|_| send.acknowledged().is_some()) {
            let known = started.entry(send.record.producer).or_insert(at);
            *known = at.min(*known);
        }
    }
    let longest = START_MAX + plan.round_trip() * START_ROUND_TRIPS;
    started.retain(|client, at| {
        let linger = run.history.writer(plan, *client).map_or(Duration::ZERO, |writer| writer.config.linger);
        let sends = &run.history.sends[*client as usize];
        let first = sends.first().map_or(*at, |send| send.intended);
        // A client that is too slow for its load needs most of the run for what was due in its start, before it is even called.
        let last =
            sends.iter().take_while(|send| send.intended < *at).last().map_or(*at, |send| send.invoked);
        let is_calm_until = |until: Instant| struck.is_none_or(|struck| until < struck);
        let is_too_slow = last.since(*at) > longest && is_calm_until(at.after(longest));
        is_calm_until(*at) && at.since(first) <= longest + linger && !is_too_slow
    });
    started
}

/// When each firing was felt, with the name of its fault.
fn all_felt<'a>(
    plan: &Plan,
    run: &'a RunOutcome,
    end: Instant,
    (recoveries, outages): (&[FaultRecovery], &Outages),
) -> Vec<(&'a str, Span)> {
    let recovery = by_firing(recoveries);
    let of_firing = |fault: &'a FaultRecord| {
        Some((fault.name.as_str(), felt(plan, fault, end, (recovery(fault), outages))?))
    };
    run.faults.iter().filter_map(of_firing).collect()
}

/// Of acknowledged sends, and so far of those without an answer.
fn latency_of(
    run: &RunOutcome,
    end: Instant,
    faults: &[(&str, Span)],
    started: &Started,
) -> (ProduceLatency, ProduceLatency) {
    let (mut latency, mut unanswered) = (ProduceLatency::default(), ProduceLatency::default());
    for (fault, _) in faults {
        latency.during.entry((*fault).to_owned()).or_default();
    }
    let table = |producer: &ProducerInfo| producer.table.clone();
    let tables: BTreeSet<String> = run.history.producers.iter().filter_map(table).collect();
    let spans: Vec<Span> = faults.iter().map(|(_, felt)| *felt).collect();
    let mut turns = Turns::new(&spans);
    for (info, send) in run.history.measured_sends() {
        let hit = turns.hit(send, run.history.wanted(send), end);
        let (latency, span) = match acknowledged(send) {
            Some(span) => (&mut latency, span),
            None if send.outcome == SendOutcome::Pending => {
                (&mut unanswered, Span { start: send.intended, end })
            }
            None => continue,
        };
        if started.get(&send.record.producer).is_some_and(|started| send.intended < *started) {
            continue;
        }
        latency.all.record(span.length());
        if let Some(table) = info.table.as_ref().filter(|_| tables.len() > 1) {
            match latency.of.get_mut(table) {
                Some(its) => its.record(span.length()),
                None => latency.of.entry(table.clone()).or_default().record(span.length()),
            }
        }
        latency.client_thread.record(span.end.since(send.invoked));
        // The times a fault fired stand one after the other: a send counts once for each fault.
        for times in hit.chunk_by(|one, next| faults[*one].0 == faults[*next].0) {
            latency.during.entry(faults[times[0]].0.to_owned()).or_default().record(span.length());
        }
        let side = if hit.is_empty() { &mut latency.outside_faults } else { &mut latency.during_faults };
        side.record(span.length());
    }
    (latency, unanswered)
}

#[cfg(test)]
mod tests;
