//! One variant: verdicts and figures over all its seeds.

use std::time::Duration;

use tribunal_results::Cause;
use tribunal_results::artifact::{
    AxisValue, Costs, CrossRackBytes, Curve, CurvePoint, FaultOutage, Figures, Impact, Latency, LimitReached,
    LongestOutage, RecoveryTime, Refusal, Slowed, Spread, Spreads, StreamFigures, Throughput,
    TransactionFigures, Variant, WorstSeed,
};
use tribunal_scenario::action::Action;
use tribunal_scenario::limits::unlimited_max;
use tribunal_scenario::plan::ProducerPlan;
use tribunal_scenario::{Guarantee, Plan, Scenario};

use crate::campaign::{OutageFound, RunFigures, Totals, VariantResult, verdict};
use crate::judge::exhibit::{group_figures, percentiles};
use crate::judge::measure::{self, Latencies, ProduceLatency};

pub(super) fn variant(scenario: &Scenario, result: &VariantResult) -> Variant {
    let plan = &scenario.variants[result.variant];
    let axes = scenario.axes.iter().filter_map(|axis| {
        let value = plan.axis_values.get(&axis.name)?;
        let of_faults = changes_nothing_in(scenario, &axis.name, same_but_for_faults);
        Some(AxisValue { axis: axis.name.clone(), value: value.clone(), of_faults })
    });
    let faults: Vec<&str> = plan.faults.iter().map(|fault| fault.name.as_str()).collect();
    let conditions = scenario.axes.iter().filter(|axis| {
        changes_nothing_in(scenario, &axis.name, same_choices)
            || pairs(scenario, &axis.name).any(|(one, other)| !same_events(one, other))
    });
    let costs = Costs {
        spreads: spreads(result, plan),
        condition_axes: conditions.map(|axis| axis.name.clone()).collect(),
        ..costs(&result.totals, plan)
    };
    Variant {
        label: plan.label.clone(),
        axes: axes.collect(),
        seeds: result.summaries().count() as u64,
        simulated_ns: result.totals.simulated_ns,
        verdicts: verdict::guarantees(result),
        figures: Figures {
            costs,
            unmet: verdict::unmet(scenario, result),
            ..figures(&result.totals, &faults)
        },
        exhibit: result.exhibit.clone(),
    }
}

fn same_but_for_faults(one: &Plan, other: &Plan) -> bool {
    one.cluster == other.cluster
        && one.topics == other.topics
        && one.clients().eq(other.clients())
        && one.sites.others.len() == other.sites.others.len()
        && one
            .sites
            .others
            .iter()
            .zip(&other.sites.others)
            .all(|(one, other)| same_but_for_faults(one, other))
        && one.protocol == other.protocol
        && (!same_events(one, other) || throttles(one).eq(throttles(other)))
}

/// The operator chooses them, although they are keys of faults.
fn throttles(plan: &Plan) -> impl Iterator<Item = Option<u64>> {
    plan.faults.iter().flat_map(|fault| &fault.injections).map(|one| match one.as_written().action {
        Action::Reassign { throttle, .. } => throttle,
        _ => None,
    })
}

/// Whether two plans differ only in conditions: the load, the hardware and the faults.
fn same_choices(one: &Plan, other: &Plan) -> bool {
    let mut other = other.clone();
    let (cluster, like) = (&mut other.cluster, one.cluster.clone());
    (cluster.profile, cluster.network, cluster.cpu) = (like.profile, like.network, like.cpu);
    cluster.data_per_broker = like.data_per_broker;
    other.topics.iter_mut().zip(&one.topics).for_each(|(topic, like)| topic.data = like.data);
    (cluster.disk, cluster.on_power_loss, cluster.client_latency) =
        (like.disk, like.on_power_loss, like.client_latency);
    for (producer, like) in other.producers.iter_mut().zip(&one.producers) {
        (producer.count, producer.rate, producer.keys) = (like.count, like.rate, like.keys);
        (producer.value_size, producer.compresses_to) = (like.value_size, like.compresses_to);
        (producer.pace, producer.tombstones) = (like.pace.clone(), like.tombstones);
        producer.headers.clone_from(&like.headers);
        producer.disorder = like.disorder;
    }
    other
        .connectors
        .iter_mut()
        .zip(&one.connectors)
        .for_each(|(connector, like)| connector.workload.clone_from(&like.workload));
    other.streams.iter_mut().zip(&one.streams).for_each(|(stream, like)| stream.added_max = like.added_max);
    for (consumer, like) in other.consumers.iter_mut().zip(&one.consumers) {
        if let Some((group, like)) = consumer.group.as_mut().zip(like.group.as_ref()) {
            (group.work, group.added_max) = (like.work, like.added_max);
        }
    }
    same_but_for_faults(one, &other)
}

/// Whether the same happens for the same time in two plans. Targets may differ with the design, and a failover is a response.
fn same_events(one: &Plan, other: &Plan) -> bool {
    let events = |plan: &Plan| {
        let injections = plan
            .faults
            .iter()
            .flat_map(|fault| fault.injections.iter().map(move |one| (fault, one.as_written())));
        let events = injections.filter(|(_, one)| !matches!(one.action, Action::FailOver { .. }));
        events.map(|(fault, one)| (fault.name.clone(), one.action.name(), one.duration)).collect::<Vec<_>>()
    };
    events(one) == events(other)
}

/// The pairs of variants that differ only on this axis.
fn pairs<'a>(scenario: &'a Scenario, axis: &'a str) -> impl Iterator<Item = (&'a Plan, &'a Plan)> {
    let others = move |plan: &'a Plan| plan.axis_values.iter().filter(move |(name, _)| *name != axis);
    scenario.variants.iter().enumerate().flat_map(move |(place, one)| {
        let later = scenario.variants.iter().skip(place + 1);
        later.filter(move |other| others(one).eq(others(other))).map(move |other| (one, other))
    })
}

/// Whether all variants that differ only on this axis are the same by `is_same`.
fn changes_nothing_in(scenario: &Scenario, axis: &str, is_same: fn(&Plan, &Plan) -> bool) -> bool {
    let mut alike = pairs(scenario, axis).map(|(one, other)| is_same(one, other));
    alike.next() == Some(true) && alike.all(|is_same| is_same)
}

fn sites(totals: &Totals) -> tribunal_results::artifact::SiteFigures {
    let mut sites = totals.sites.clone();
    sites
        .mirrors
        .iter_mut()
        .for_each(|(name, mirror)| mirror.latency = totals.replication.get(name).map(percentiles));
    sites
}

fn figures(totals: &Totals, faults: &[&str]) -> Figures {
    let load_ms = u64::try_from(totals.load.as_millis()).unwrap_or(u64::MAX);
    Figures {
        acked: totals.counts.acked,
        failed: totals.counts.failed,
        unknown: totals.counts.unknown,
        lost: totals.lost,
        resources: totals.resources.clone(),
        cross_rack_bytes: totals.between_racks.map(|all| CrossRackBytes {
            replication: all.replication,
            producers: all.producers,
            consumers: all.consumers,
        }),
        lost_by_fault: totals
            .lost_by_fault
            .iter()
            .filter(|_| totals.lost > 0)
            .map(|(fault, lost)| (fault.clone(), *lost))
            .collect(),
        outage_by_fault: faults.iter().chain(&[""]).filter_map(|fault| fault_outage(fault, totals)).collect(),
        worst_loss: totals.worst_loss.map(|(seed, records)| WorstSeed { seed, records }),
        latency: latency(&totals.latency),
        longest_outage: totals.longest_outage.as_ref().map(outage),
        longest_read_outage: totals.longest_read_outage.as_ref().map(outage),
        unread: totals.unread.clone(),
        end_to_end: totals
            .end_to_end
            .iter()
            .map(|(consumer, all)| (consumer.clone(), percentiles(all)))
            .collect(),
        refusals: refusals(totals),
        transactions: transactions(totals),
        recovery_times: faults.iter().filter_map(|fault| recovery(fault, totals)).collect(),
        groups: group_figures(&totals.groups),
        streams: totals.streams.iter().map(|(name, one)| (name.clone(), stream(one))).collect(),
        connectors: totals.connectors.clone(),
        sites: sites(totals),
        acked_late: totals.counts.late,
        acked_per_second: (totals.counts.acked - totals.counts.late - totals.counts.afterwards)
            .saturating_mul(1_000)
            .checked_div(load_ms)
            .unwrap_or(0),
        throughput: totals
            .throughput
            .iter()
            .map(|(producer, one)| (producer.clone(), throughput(one)))
            .collect(),
        unmet: None,
        costs: Costs::default(),
        impact: impact(totals),
    }
}

/// With the latency during each operation, over all runs.
fn impact(totals: &Totals) -> Impact {
    let mut impact = totals.impact.clone();
    for (fault, operation) in &mut impact.operations {
        operation.latency = totals.latency.during.get(fault).map(percentiles).unwrap_or_default();
    }
    impact
}

fn stream(measured: &measure::StreamFigures) -> StreamFigures {
    let mut figures = StreamFigures::default();
    (figures.inputs, figures.results, figures.late) = (measured.inputs, measured.results, measured.late);
    (figures.unmatched, figures.idle_ns) =
        (measured.unmatched, u64::try_from(measured.idle.as_nanos()).unwrap_or(u64::MAX));
    figures.looked_up = measured.looked_up;
    (figures.restored, figures.delay) = (measured.restored, percentiles(&measured.delay));
    figures
}

fn fault_outage(fault: &str, totals: &Totals) -> Option<FaultOutage> {
    let longest_ns = u64::try_from(totals.outage_by_fault.get(fault)?.as_nanos()).unwrap_or(u64::MAX);
    (!fault.is_empty() || longest_ns > 0).then(|| FaultOutage { fault: fault.to_owned(), longest_ns })
}

fn throughput(measured: &measure::Throughput) -> Throughput {
    Throughput {
        records_per_second: measured.records_per_second(),
        bytes_per_second: measured.bytes_per_second(),
        unlimited: measured.is_unlimited,
        limit_reached: measured.limit_reached.map(|after| LimitReached {
            after_ns: u64::try_from(after.as_nanos()).unwrap_or(u64::MAX),
            limit: unlimited_max(),
        }),
    }
}

/// Of values in ascending order.
fn spreads(result: &VariantResult, plan: &Plan) -> Spreads {
    let of = |pick: fn(&RunFigures) -> u64| Spread::of(result.totals.runs.iter().map(pick).collect());
    let mut spreads = Spreads::default();
    for guarantee in Guarantee::ALL.iter().copied() {
        let violated =
            result.summaries().map(|run| run.judged(guarantee).map_or(0, |judged| judged.violated));
        let violated = Spread::of(violated.collect());
        if violated.most > 0 {
            spreads.violations.insert(guarantee.name().to_owned(), violated);
        }
    }
    spreads.failed_millionths = of(|run| run.failed_millionths);
    spreads.uncommitted_millionths = of(|run| run.uncommitted_millionths);
    spreads.queued_millionths = of(|run| run.queued_millionths);
    spreads.behind = of(|run| run.behind);
    spreads.outage_ns = of(|run| run.outage_ns);
    spreads.stopped_millionths = of(|run| run.stopped_millionths);
    spreads.read_wait_ns = of(|run| run.read_wait_ns);
    spreads.repeated = of(|run| run.repeated);
    (spreads.missing, spreads.stop_ns, spreads.ended) =
        (of(|run| run.missing), of(|run| run.stop_ns), of(|run| run.ended));
    if plan.producers.iter().any(ProducerPlan::is_unlimited) {
        spreads.unlimited_per_second = of(|run| run.unlimited_per_second);
    }
    if plan.producers.iter().any(ProducerPlan::has_steps) && !result.totals.groups.is_empty() {
        spreads.catch_up_ns = of(|run| run.catch_up_ns);
    }
    if !result.totals.sites.failovers.is_empty() {
        spreads.repeated_elsewhere = of(|run| run.repeated_elsewhere);
    }
    if !plan.connectors.is_empty() {
        spreads.duplicate_changes = of(|run| run.duplicate_changes);
    }
    if !plan.streams.is_empty() {
        (spreads.late_millionths, spreads.result_delay_ns) =
            (of(|run| run.late_millionths), of(|run| run.result_delay_ns));
    }
    if result.totals.between_racks.is_some() {
        spreads.cross_rack_bytes = of(|run| run.cross_rack_bytes);
    }
    spreads
}

fn costs(totals: &Totals, plan: &Plan) -> Costs {
    let slow = plan
        .faults
        .iter()
        .filter(|fault| fault.injections.iter().all(|injection| injection.action.only_slows()));
    let slowed = slow.filter_map(|fault| {
        let latencies = totals.latency.during.get(&fault.name).filter(|found| found.samples() > 0)?;
        Some(Slowed { fault: fault.name.clone(), latency: percentiles(latencies) })
    });
    Costs {
        p50_ns: Spread::of(totals.costs.p50.clone()),
        p99_ns: Spread::of(totals.costs.p99.clone()),
        end_to_end_ns: Spread::of(totals.costs.end_to_end.clone()),
        requests: Spread::of(totals.costs.requests.clone()),
        slowed: slowed.collect(),
        longest_out_of_sync: totals.longest_out_of_sync.as_ref().map(outage),
        longest_client_outage: totals.longest_client_outage.as_ref().map(outage),
        ..Costs::default()
    }
}

fn outage(found: &OutageFound) -> LongestOutage {
    LongestOutage {
        seed: found.seed,
        start_ns: found.span.start.as_nanos(),
        end_ns: found.span.end.as_nanos(),
        who: found.who.clone(),
        fault: found.fault.clone(),
        setting: found.setting.clone(),
        causes: found.causes.clone(),
    }
}

fn refusals(totals: &Totals) -> Vec<Refusal> {
    let mut refusals: Vec<Refusal> = totals.refusals.iter().cloned().collect();
    // Records that waited behind others say nothing of the reason.
    let waited = |refusal: &Refusal| refusal.causes.last() == Some(&Cause::EarlierRecords);
    refusals.sort_by_key(|refusal| (waited(refusal), std::cmp::Reverse(refusal.sends)));
    refusals
}

/// Absent where there were none.
fn transactions(totals: &Totals) -> Option<TransactionFigures> {
    let counts = &totals.transactions;
    let failed = counts.failures();
    // Of equally frequent reasons the first by name.
    let why = counts.failed.iter().max_by_key(|(why, count)| (**count, std::cmp::Reverse(*why)));
    let why = why.map(|(why, _)| why.clone());
    let figures = TransactionFigures {
        committed: counts.committed,
        aborted: counts.aborted,
        failed,
        why,
        unsent: counts.unsent,
    };
    (figures != TransactionFigures::default()).then_some(figures)
}

fn recovery(fault: &str, totals: &Totals) -> Option<RecoveryTime> {
    let times = totals.recovery.get(fault)?;
    let never = times.partition_point(|time| *time < Duration::MAX);
    let recovered = times.get(..never).unwrap_or_default();
    let nanos = |time: &Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    Some(RecoveryTime {
        fault: fault.to_owned(),
        recovered: recovered.len() as u64,
        never: (times.len() - never) as u64,
        // The lower median: a recovery time that was measured, not one between two.
        p50_ns: recovered.get(recovered.len().saturating_sub(1) / 2).map(nanos),
        max_ns: recovered.last().map(nanos),
    })
}

fn latency(latency: &ProduceLatency) -> Latency {
    Latency {
        all: percentiles(&latency.all),
        outside_faults: percentiles(&latency.outside_faults),
        during_faults: percentiles(&latency.during_faults),
        client_thread: percentiles(&latency.client_thread),
        curve: curve(&latency.all),
        client_thread_curve: curve(&latency.client_thread),
    }
}

fn curve(latencies: &Latencies) -> Curve {
    let points = latencies.curve().into_iter();
    let points = points.map(|(at_or_below, value_ns)| CurvePoint { at_or_below, value_ns });
    Curve { samples: latencies.samples(), points: points.collect() }
}
