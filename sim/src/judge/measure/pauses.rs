//! Times in which a client's process stood still on purpose. It waits for nobody then: what it wanted it wants again when it
//! goes on.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;

use super::Span;
use crate::evidence::history::Send;
use crate::run::RunOutcome;

/// The pauses of each client, by start.
pub(super) struct Pauses(BTreeMap<String, Vec<Span>>);

impl Pauses {
    /// Those that faults of the plan made.
    pub(super) fn of(plan: &Plan, run: &RunOutcome, end: Instant) -> Pauses {
        let mut pauses: BTreeMap<String, Vec<Span>> = BTreeMap::new();
        for fault in &run.faults {
            let is_pause =
                fault.planned(plan).is_some_and(|(_, injection)| matches!(injection.action, Action::Pause));
            for target in fault.targets.iter().filter(|_| is_pause) {
                let Some((client, (start, ended))) =
                    target.client().zip(run.view.hits.time_of(fault, target))
                else {
                    continue;
                };
                let span = Span { start, end: ended.unwrap_or(end).max(start) };
                pauses.entry(client.to_owned()).or_default().push(span);
            }
        }
        pauses.values_mut().for_each(|spans| spans.sort());
        Pauses(pauses)
    }

    /// Those of one client.
    pub(super) fn of_client(&self, client: &str) -> &[Span] {
        self.0.get(client).map_or(&[], Vec::as_slice)
    }

    /// From when on a client last waited for a send: it wants it again when it goes on.
    pub(super) fn since(&self, client: &str, send: &Send, wanted: Instant) -> Instant {
        match self.0.contains_key(client) {
            true => self.waits(client, send, wanted).last().map_or(wanted, |last| last.start),
            false => wanted,
        }
    }

    /// The times in which a client waited for a send, if nothing came: from `wanted` on, without pauses.
    pub(super) fn waits(&self, client: &str, send: &Send, wanted: Instant) -> Vec<Span> {
        let until = send.abandoned().unwrap_or(Instant::from_nanos(u64::MAX));
        let mut waits = vec![Span { start: wanted, end: until }];
        for pause in self.0.get(client).into_iter().flatten() {
            let is_open = send.completed.is_none_or(|completed| completed > pause.start);
            let Some(last) = waits.last_mut().filter(|last| is_open && last.start < pause.end) else {
                continue;
            };
            let rest = Span { start: pause.end, end: last.end };
            if last.start < pause.start {
                last.end = pause.start.min(last.end);
                waits.push(rest);
            } else {
                last.start = pause.end;
            }
        }
        waits.retain(|wait| wait.start <= wait.end);
        waits
    }
}
