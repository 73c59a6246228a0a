//! The times in which a cluster has to work, and how long it may take to get there.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Reached;

use crate::evidence::fault::{FaultRecord, first_faulty_disk};
use crate::evidence::history::{History, Send};
use crate::judge::measure::Span;
use crate::ledger::{Harm, Why};
use crate::run::RunOutcome;

/// Steps of a recovery that each take a round trip: elections, metadata, connections, fetches.
const ROUND_TRIPS: u32 = 30;
/// Time for work and disks.
const SLACK: Duration = Duration::from_secs(1);

/// A time without faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct Quiet {
    pub(super) span: Span,
    /// Whether no fault has fired yet, so there is nothing to recover from.
    pub(super) is_first: bool,
}

impl Quiet {
    /// Whether a moment is in it, and at least `patience` after the last fault.
    pub(super) fn has_settled(&self, at: Instant, patience: Duration) -> bool {
        let from = if self.is_first { self.span.start } else { self.span.start.after(patience) };
        from < at && at < self.span.end
    }
}

/// From when on a stall may follow from what the settings or the hardware permit.
pub(super) fn permitted_harm(plan: &Plan, run: &RunOutcome) -> Option<Instant> {
    let lasting = run.ledger.entries().filter(|entry| {
        !matches!(entry.harm, Harm::Dropped(_))
            && entry.permit.as_ref().is_some_and(|permit| permit.why != Why::Passes)
    });
    let is_tight = plan.tight_limits().iter().any(|limit| limit.reached == Reached::Always)
        || plan.producers.iter().any(|table| table.exceeded_quota().is_some());
    let from_the_start = (is_tight || run.abandoned.is_some()).then_some(Instant::START);
    let began = lasting.map(|entry| entry.at).chain(first_faulty_disk(plan, &run.faults));
    began
        .chain(from_the_start)
        .chain(first_expired_id(plan, run))
        .chain(first_overtaken(plan, &run.history))
        .min()
}

/// When a producer first found that its `transactional.id` had expired. That ends it, as in Kafka.
fn first_expired_id(plan: &Plan, run: &RunOutcome) -> Option<Instant> {
    let earliest = plan.cluster.config.transaction.id_expiration.saturating_sub(plan.tolerance.clock);
    let mut refusals = run.view.journal.refusals.iter();
    let first = refusals
        .find(|it| it.error == ErrorCode::InvalidProducerIdMapping && earliest < it.at.since(Instant::START));
    first.map(|it| it.at)
}

/// When an idempotent producer first had a later record acknowledged while it waited for one that never was. Kafka's retries that one
/// until `delivery.timeout.ms`, and others wait behind it (KAFKA-15591, KAFKA-9199).
pub(super) fn first_overtaken(plan: &Plan, history: &History) -> Option<Instant> {
    let of_producer = |sends: &Vec<Send>| {
        history.writer(plan, sends.first()?.record.producer).filter(|it| it.config.enable_idempotence)?;
        // By partition, when the last unacknowledged send ended so far.
        let mut unacknowledged = BTreeMap::new();
        sends.iter().find_map(|send| {
            if send.acknowledged().is_none() {
                unacknowledged.insert(send.placed, send.completed);
                return None;
            }
            let ended = *unacknowledged.get(&send.placed)?;
            send.completed.filter(|at| ended.is_none_or(|ended| *at < ended))
        })
    };
    history.sends.iter().filter_map(of_producer).min()
}

/// The times between the start of the load and `until` in which none of these faults begins or ends, each with those that are active.
pub(super) fn steady<'r>(
    run: &RunOutcome,
    faults: impl Iterator<Item = &'r FaultRecord>,
    until: Option<Instant>,
) -> Vec<(Span, Vec<&'r FaultRecord>)> {
    let (start, end) = (run.load().0, until.unwrap_or_else(|| run.end()));
    let mut changes = vec![(end, None)];
    for fault in faults {
        let Some(began) = fault.began else { continue };
        changes.extend([(began, Some(fault)), (fault.ended.unwrap_or(end).max(began), Some(fault))]);
    }
    changes.sort_by_key(|(at, _)| *at);
    let (mut times, mut since, mut active) = (Vec::new(), start, Vec::<&FaultRecord>::new());
    for (at, fault) in changes {
        let span = Span { start: since, end: at.min(end) };
        if span.start < span.end {
            times.push((span, active.clone()));
        }
        since = at;
        match active.iter().position(|known| fault.is_some_and(|fault| std::ptr::eq(*known, fault))) {
            Some(place) => _ = active.remove(place),
            None => active.extend(fault),
        }
    }
    times
}

/// Those without any fault.
pub(super) fn of(run: &RunOutcome, until: Option<Instant>) -> Vec<Quiet> {
    let first = run.faults.iter().filter_map(|fault| fault.began).min();
    let calm = steady(run, run.faults.iter(), until).into_iter().filter(|(_, active)| active.is_empty());
    calm.map(|(span, _)| Quiet { span, is_first: first.is_none_or(|first| span.end <= first) }).collect()
}

/// How long it may take until every partition is served again: the quorum elects a leader, a session ends, a follower leaves the ISR,
/// and a request that nobody will respond to times out.
pub(super) fn recovery(plan: &Plan) -> Duration {
    let broker = &plan.cluster.config;
    let election =
        broker.quorum.fetch_timeout + (broker.quorum.election_timeout + broker.quorum.backoff_max) * 2;
    let writers = plan.writers().map(|it| it.config).map(|it| {
        it.request_timeout.max(it.socket_connection_setup_timeout).max(it.socket_connection_setup_timeout_max)
            + it.reconnect_backoff_max
            + it.retry_backoff_max
            + it.linger
    });
    let readers = plan.consumers.iter().map(|it| &it.config).map(|it| {
        it.request_timeout.max(it.socket_connection_setup_timeout).max(it.socket_connection_setup_timeout_max)
            + it.reconnect_backoff_max
            + it.retry_backoff_max
            + it.fetch_max_wait
    });
    let brokers =
        broker.controller_socket_timeout.max(broker.replica_socket_timeout) + broker.replica_fetch_backoff;
    let request = writers.chain(readers).fold(brokers, Duration::max);
    election
        + broker.broker_session_timeout
        + broker.replica_lag_time_max * 3 / 2
        + request
        + plan.round_trip() * ROUND_TRIPS
        + plan.tolerance.wait
        + SLACK
}

/// The same, and until a transaction that nobody ends is aborted.
pub(super) fn recovery_of_clients(plan: &Plan) -> Duration {
    let transactional = plan.writers().filter(|writer| plan.first_transactional_id(writer.name).is_some());
    let timeout = transactional.map(|writer| writer.config.transaction_timeout).max();
    let aborted =
        |timeout| timeout + plan.cluster.config.transaction.abort_timed_out_interval + plan.tolerance.clock;
    recovery(plan) + timeout.map_or(Duration::ZERO, aborted)
}
