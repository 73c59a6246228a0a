//! The times in which faults were felt, and which clients they touched.

use tribunal_engine::id::TopicName;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::Impact;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Client;

use super::{Site, Span, nanos};
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::judge::measure::injections::{sides, stops_process};
use crate::judge::measure::{UNDER_WAY, by_firing, felt};

/// One time that a fault fired.
#[derive(Clone)]
pub(super) struct Period<'a> {
    pub(super) fault: &'a FaultRecord,
    /// As it was written, also if it acts in another site.
    pub(super) action: &'a Action,
    is_elsewhere: bool,
    /// When it was active: once, or once for each machine. The end of the load ends it.
    active: Vec<Span>,
    /// Until the cluster had recovered from it.
    pub(super) felt: Span,
    /// Whether it stopped a process of the client on purpose.
    pub(super) stops_it: bool,
}

/// Those of one site.
pub(super) struct Periods<'a> {
    site: Site<'a>,
    pub(super) all: Vec<Period<'a>>,
}

impl<'a> Periods<'a> {
    pub(super) fn of(site: Site<'a>) -> Periods<'a> {
        let Site { plan, run, measured } = site;
        let recovery = by_firing(&measured.recoveries);
        let period = |fault: &'a FaultRecord| {
            let (_, injection) = fault.planned(plan)?;
            let until = |start: Instant, end: Instant| Span { start, end: end.min(measured.load.end) };
            let active = match run.view.hits.turns.get(&fault.label()) {
                Some(turns) => turns.iter().map(|turn| until(turn.from, turn.until)).collect(),
                None => {
                    vec![until(fault.began?, undone(site, fault).or(fault.ended).unwrap_or(measured.end))]
                }
            };
            Some(Period {
                fault,
                action: &injection.as_written().action,
                is_elsewhere: matches!(injection.action, Action::Elsewhere { .. }),
                active,
                felt: felt(plan, fault, measured.end, (recovery(fault), &measured.partitions))?,
                stops_it: false,
            })
        };
        Periods {
            site,
            all: run.faults.iter().filter(|fault| fault.struck != Some(0)).filter_map(period).collect(),
        }
    }

    /// Those that can have affected a client.
    pub(super) fn touching(&self, client: Client<'_>) -> Vec<Period<'a>> {
        let Site { plan, run, .. } = self.site;
        let (own, inputs) = (client.hosts(), client.inputs());
        let writers = || plan.clients().filter(|other| inputs.iter().any(|topic| other.writes(topic)));
        // An open transaction of a producer holds up those who read its topic.
        let needed: Vec<String> = writers().flat_map(Client::hosts).chain(own.iter().cloned()).collect();
        let is_mirror = matches!(client, Client::Mirror(_));
        let uses = |topic: &TopicName| is_mirror || inputs.contains(&topic) || client.writes(topic);
        let touches = |period: &&Period<'_>| match period.action {
            _ if period.is_elsewhere => is_mirror,
            Action::MoveLeader(partition) => partition.topic.is_internal() || uses(&partition.topic),
            Action::Reassign { .. } => {
                let mut moved = run.view.hits.assignment(plan, period.fault).into_iter().flatten();
                moved.any(|(partition, _)| partition.topic.is_internal() || uses(&partition.topic))
            }
            Action::AddPartitions { topic, .. } => uses(topic),
            _ => {
                // A fault of the network with only clients at one end leaves the other clients alone.
                let ends = sides(run, period.fault)
                    .map_or([&period.fault.targets[..], &[]], |sides| [&sides.a, sides.hit_on_b()]);
                let are_clients =
                    |end: &&[FaultTarget]| !end.is_empty() && end.iter().all(|one| one.client().is_some());
                !ends.iter().any(are_clients) || ends.iter().any(|end| hits(end, &needed))
            }
        };
        let with_intent = |period: &Period<'a>| Period {
            stops_it: stops_process(period.action) && hits(&period.fault.targets, &own),
            ..period.clone()
        };
        self.all.iter().filter(touches).map(with_intent).collect()
    }

    /// Notes how long the cluster needed after each fault of its site.
    pub(super) fn add_recovery(&self, impact: &mut Impact) {
        for period in self.all.iter().filter(|period| !period.is_elsewhere) {
            let account = impact.faults.entry(period.fault.name.clone()).or_default();
            account.recovery_ns = account.recovery_ns.max(Some(nanos(period.felt.length())));
        }
    }
}

/// A change of settings lasts until another fault changes one of them again.
fn undone(Site { plan, run, .. }: Site<'_>, fault: &FaultRecord) -> Option<Instant> {
    let change = |fault: &FaultRecord| match &fault.planned(plan)?.1.action {
        Action::AlterConfig(change) => Some(change),
        _ => None,
    };
    let own = change(fault)?;
    let is_about_the_same = |other: &&FaultRecord| {
        change(other)
            .is_some_and(|it| it.of == own.of && it.config.keys().any(|key| own.config.contains_key(key)))
    };
    run.faults
        .iter()
        .filter(is_about_the_same)
        .filter_map(|other| other.began)
        .filter(|at| Some(*at) > fault.began)
        .min()
}

fn hits(targets: &[FaultTarget], hosts: &[String]) -> bool {
    targets.iter().filter_map(FaultTarget::client).any(|name| hosts.iter().any(|host| host == name))
}

impl Period<'_> {
    /// Whether a stop began while it was felt.
    pub(super) fn has(&self, stop: Span) -> bool {
        self.felt.start <= stop.start.after(UNDER_WAY) && stop.start <= self.felt.end
    }

    /// Whether a stop lasted until this fault ended. One that did not cause it counts only if it was active for half of it.
    pub(super) fn is_outlasted_by(&self, stop: Span, is_its: bool) -> bool {
        self.active.iter().any(|active| {
            let shared = active.end.since(active.start.max(stop.start));
            let counts = is_its || !self.action.only_slows() && shared >= stop.length() / 2;
            counts && !shared.is_zero() && active.end <= stop.end.after(UNDER_WAY)
        })
    }
}

/// The same times without overlaps, in order.
pub fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    spans.dedup_by(|next, last| {
        let overlaps = next.start <= last.end;
        if overlaps {
            last.end = last.end.max(next.end);
        }
        overlaps
    });
    spans
}

/// What [`merged`] times leave of a time.
pub fn between(spans: &[Span], time: Span) -> Vec<Span> {
    let starts = [time.start].into_iter().chain(spans.iter().map(|span| span.end));
    let ends = spans.iter().map(|span| span.start).chain([time.end]);
    let gaps =
        starts.zip(ends).map(|(start, end)| Span { start: start.max(time.start), end: end.min(time.end) });
    gaps.filter(|gap| gap.start < gap.end).collect()
}
