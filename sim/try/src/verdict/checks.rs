//! The checks that every promise has.

use tribunal_results::application::Verdict;
use tribunal_results::format::{count, plural};

use super::{Case, Checked, Finding};
use crate::evidence::logs::Log;
use crate::progress::Trouble;

impl Case<'_> {
    pub(super) fn users_check(&self) -> Option<Finding> {
        let name = ("check-passes", "The command of --check passes");
        Some(match self.checked.as_ref()? {
            Checked::Passed => Finding::new(name, Verdict::Held, "It passed after the faults."),
            Checked::Failed(why) => Finding::new(
                name,
                Verdict::Broken,
                "The command of --check fails after the faults, and passed before them.",
            )
            .because([format!("It ended with {why}.")]),
            Checked::Unknown(why) => Finding::new(
                name,
                Verdict::Undecided,
                "The command of --check gave no answer after the faults.",
            )
            .because([format!("It must exit with 0 or 1, but: {why}.")]),
        })
    }

    pub(super) fn keeps_working(&self) -> Finding {
        let name = ("keeps-working", "It keeps working");
        match &self.trouble {
            Some(Trouble { verdict, sentence, detail }) => {
                Finding::new(name, *verdict, sentence).because([detail])
            }
            None => Finding::new(name, Verdict::Held, "It was processing records after the last fault."),
        }
    }

    pub(super) fn commits(&self) -> Finding {
        let (name, all) = (("commits-its-progress", "It commits its progress"), &self.evidence.logs);
        let inputs = all
            .partitions
            .iter()
            .filter(|(partition, log)| all.inputs.contains(&partition.topic) && !log.slots.is_empty());
        let logs: Vec<&Log> = inputs.map(|(_, log)| log).collect();
        let lives_of = |log: &Log| {
            self.lives
                .iter()
                .filter(|life| {
                    log.slots[0].deliveries.iter().any(|(at, instance)| life.covers(*instance, *at))
                })
                .count()
        };
        let is_one_behind =
            |log: &&Log| log.delivered == log.slots.len() && log.committed == Some(log.delivered - 1);
        let found = match all.has_commits() {
            false if self.trouble.is_none() && !all.groups.is_empty() && logs.iter().any(|log| lives_of(log) > 1) => {
                Finding::new(name, Verdict::Broken, "The application never commits, so every new process reads its input from the beginning.")
                    .because(["Enable auto-commit, or commit the offsets after processing."])
            }
            false => Finding::new(name, Verdict::NotTested, "It has committed no offset."),
            true if !all.has_committed_all && logs.len() > 1 && logs.iter().all(is_one_behind) => {
                Finding::new(name, Verdict::Broken, "The application commits one offset too few: its lag stays at 1 in every partition.").because([
                    "Commit the offset of the next record, which is that of the last processed record plus one. Otherwise every rebalance repeats a record.",
                ])
            }
            true => Finding::new(name, Verdict::Held, "Its offsets follow what it has read."),
        };
        Finding { is_optional: true, ..found }
    }

    pub(super) fn faults_reach_it(&self) -> Finding {
        let name = ("faults-reach-it", "The faults reach it");
        let has_reached = |name: &str| self.reached().any(|fault| fault.name == name);
        let mut missed: Vec<&str> = self
            .faults
            .iter()
            .filter(|fault| !fault.optional && !has_reached(&fault.name))
            .map(|fault| fault.name.as_str())
            .collect();
        missed.dedup();
        let reached = count(self.reached().count() as u64);
        match missed.as_slice() {
            [] => Finding::new(
                name,
                Verdict::Held,
                format!("{reached} of {} did.", plural(self.faults.len() as u64, "fault")),
            ),
            _ => Finding::new(
                name,
                Verdict::NotTested,
                format!("These faults did not reach the application: {}.", missed.join(", ")),
            )
            .because(
                self.faults.iter().find(|fault| !fault.optional && fault.span_ns.is_none()).map(|fault| {
                    format!(
                        "The fault {} did not fire. Check its trigger, or raise `duration` in [run].",
                        fault.name
                    )
                }),
            ),
        }
    }
}
