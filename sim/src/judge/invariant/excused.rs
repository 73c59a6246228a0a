//! Where the invariants do not apply: after harm that the settings or the hardware permit.

use std::collections::BTreeMap;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::Plan;

use crate::evidence::fault::first_faulty_disk;
use crate::evidence::journal::Step;
use crate::ledger::{Harm, Scope};
use crate::run::RunOutcome;

pub(super) struct Excused<'r> {
    /// From here on everything is: a disk misbehaves, or committed metadata is lost.
    all: Option<Instant>,
    /// The same for single logs, which have lost committed records.
    logs: BTreeMap<&'r TopicPartition, Instant>,
    /// Whether the coordinators of transactions may be wrong at some time.
    pub(super) transactions: bool,
}

impl<'r> Excused<'r> {
    pub(super) fn of(plan: &Plan, run: &'r RunOutcome) -> Excused<'r> {
        let (mut logs, mut transactions) = (BTreeMap::new(), false);
        for entry in run.ledger.entries().filter(|entry| entry.permit.is_some()) {
            match (&entry.harm, &entry.scope) {
                (Harm::Lost(_) | Harm::Forked(_) | Harm::Corrupted { .. }, Scope::Log(log)) => {
                    logs.entry(log).or_insert(entry.at);
                    transactions |= log.topic.as_str() == TopicName::TRANSACTION_STATE;
                }
                (Harm::Misdecided { .. }, _) => transactions = true,
                _ => {}
            }
        }
        let of_metadata = logs.get(&TopicPartition::cluster_metadata()).copied();
        Excused {
            all: first_faulty_disk(plan, &run.faults).into_iter().chain(of_metadata).min(),
            logs,
            transactions,
        }
    }

    /// Why some steps are not checked, if that is so.
    pub(super) fn reason(&self) -> Option<String> {
        let at = |at: &Instant| format::moment(at.as_nanos());
        let of_all = self.all.iter().map(|since| {
            format!(
                "invariants were not checked from {} on, after a faulty disk or a loss of metadata",
                at(since)
            )
        });
        let of_logs = self.logs.iter().map(|(log, since)| {
            format!(
                "invariants of {log} were not checked from {} on, after it had lost committed records",
                at(since)
            )
        });
        of_all.chain(of_logs).next()
    }

    /// Whether a log loses committed records at any time.
    pub(super) fn has_lost(&self, log: &TopicPartition) -> bool {
        self.logs.contains_key(log)
    }

    pub(super) fn covers(&self, step: &Step) -> bool {
        let of_log = step.log.as_ref().and_then(|log| self.logs.get(log));
        self.all.iter().chain(of_log).any(|from| *from <= step.at)
    }
}
