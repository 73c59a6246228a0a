//! The facts of a mirror.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::config::Scope;
use tribunal_engine::id::TopicName;
use tribunal_mirror_model::Absence;
use tribunal_results::{Cause, Explanation, format};
use tribunal_scenario::plan::{MirrorPlan, socket_buffer};

use super::work::{End, Work, stops};
use super::{Facts, Harm, Pace, Site, When};
use crate::evidence::history::Written;
use crate::judge::measure::leaders_at;
use crate::judge::measure::sites::is_after_loss;

pub(super) fn facts(sites: &[Site<'_>], table: &MirrorPlan) -> Facts {
    let (source, target) = (sites[table.from], sites[table.to]);
    let usual =
        source.usual_fetch(&table.consumer) + table.producer.linger + source.plan.sites.round_trip() * 2;
    let mut facts = Facts { usual, ..Facts::default() };
    let (across, end) = (&source.run.history.across, source.measured.end);
    let Some(history) = across.mirrors.get(&table.name) else { return facts };
    for (queue, (partition, pair)) in (0..).zip(history.pairs.iter().flatten()) {
        let absent: BTreeMap<_, _> = pair.absent.iter().copied().collect();
        let mut in_order: Vec<&Written> = across.acknowledged.get(partition).into_iter().flatten().collect();
        if in_order.windows(2).any(|two| two[0].offset == two[1].offset) {
            in_order.sort_by_key(|one| one.at);
        }
        for written @ Written { offset, at: due, .. } in in_order {
            let given_up = |until| Work { due: *due, until, queue, end: End::GivenUp };
            // After a loss of records, another one may have taken its offset.
            let is_copied = history.copied_at(partition, *offset, written.record).is_some();
            let work = match (absent.get(offset).filter(|_| !is_copied), &across.lost) {
                (None, _) => {
                    history.safe_at(partition, written).map(|at| Work::new(queue, *due, Some(at), end))
                }
                (Some(Absence::Behind), Some((lost, _))) => {
                    Some(given_up(lost.after(Duration::from_nanos(1))))
                }
                (Some(Absence::Behind), None) => Some(Work::new(queue, *due, None, end)),
                (Some(Absence::Deleted { .. } | Absence::Missing), _) => {
                    facts.harm.push((Harm::Skipped, When::At(*due), 1));
                    Some(given_up(*due))
                }
            };
            facts.work.extend(work);
        }
        for copy in pair.copies.iter().filter(|copy| !is_after_loss(target.run, copy.since)) {
            let when = copy.since.map_or(When::Unknown, When::At);
            facts.harm.extend(copy.is_repeat.then(|| (Harm::Repeated, when.clone(), 1)));
            facts.harm.extend((!copy.is_whole).then_some((Harm::Wrong, when, 1)));
        }
        let late = pair.late.iter().map(|offset| pair.copied_at(*offset).map_or(When::Unknown, When::At));
        facts.harm.extend(late.map(|when| (Harm::Reordered, when, 1)));
    }
    facts.stops = stops(&facts.work, usual);
    facts.pace = socket_buffers(source, target, table).map_or(Pace::OfWork, Pace::LimitedBy);
    let journal = &history.journal;
    let waits = facts.work.iter().any(|one| one.end == End::Waiting) && target.recovered().is_some();
    facts.error = source.fatal(journal.failure.as_ref(), journal.failed_at).filter(|_| waits);
    facts
}

/// The socket buffers of the connections between the sites, if they let less through than producers write.
///
/// A connection carries one buffer in each round trip, and a mirror has one connection to each broker.
fn socket_buffers(source: Site<'_>, target: Site<'_>, table: &MirrorPlan) -> Option<Explanation> {
    let (far, own, brokers) = match table.site == table.from {
        true => (target, (Scope::Producer, &table.flow.worker.producer, "producer", "send"), "receive"),
        false => (source, (Scope::Consumer, &table.flow.consumer, "consumer", "receive"), "send"),
    };
    let (name, of_brokers) = (format!("{}.buffer.bytes", own.3), format!("socket.{brokers}.buffer.bytes"));
    let buffers = [
        (socket_buffer(own.0, own.1, &name), format!("{}.{name}", own.2)),
        (socket_buffer(Scope::Broker, &far.plan.cluster.properties, &of_brokers), of_brokers),
    ];
    let ends = [(table.from, table.to), (table.to, table.from)];
    let round_trip =
        source.plan.sites.wans.iter().find(|wan| ends.contains(&wan.between))?.latency.at(0.5) * 2;
    let Site { plan, run, measured } = source;
    let is_copied =
        |topic: &TopicName| table.topics.iter().any(|own| own == topic || table.flow.remote(own) == *topic);
    let leaders = leaders_at(&far.run.view, measured.load.start.after(measured.load.length() / 4));
    let brokers: BTreeSet<_> =
        leaders.iter().filter(|(name, _)| is_copied(&name.topic)).map(|(_, id)| id).collect();
    let sends = run.history.load_sends().map(|(_, send)| send);
    let sends =
        sends.filter(|send| send.acknowledged().is_some_and(|(to, _)| table.topics.contains(&to.topic)));
    let (bytes, last) = sends.fold((0, measured.load.start), |(bytes, last), send| {
        (bytes + run.history.bytes_of(plan, send), last.max(send.invoked))
    });
    let inflow = bytes as f64 / last.since(measured.load.start).as_secs_f64();
    let limit = |size: u64| size as f64 * brokers.len() as f64 / round_trip.as_secs_f64();
    let small: Vec<(String, u64)> = buffers
        .into_iter()
        .filter_map(|(size, name)| Some((name, size?)))
        .filter(|(_, size)| limit(*size) < inflow)
        .collect();
    let least = small.iter().map(|(_, size)| *size).min()?;
    let causes: Vec<Cause> = small.into_iter().map(|(name, size)| Cause::setting(name, size)).collect();
    let text = format!(
        "Its socket buffers ({}) let at most {}/s through at a round trip of {}, but producers write {}/s, so the RPO grows without bound.",
        Cause::listed(&causes),
        format::bytes(limit(least) as u64),
        format::time(round_trip),
        format::bytes(inflow as u64)
    );
    Some(Explanation { text, causes })
}
