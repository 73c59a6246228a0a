//! The end of a trial: the runs that totals are compared with, the last reads, and the verdict.

use std::rc::Rc;
use std::time::Duration;

use tribunal_results::application::{ApplicationTrial, Fault};
use tribunal_results::format::time;
use tribunal_stage::{Hold, sleep, within};

use super::Trial;
use super::catch_up::{COMMITS_QUIET, OUTPUTS_QUIET};
use crate::application::{End, GRACE};
use crate::evidence::totals::Field;
use crate::evidence::{Line, Sink, index};
use crate::feed::RECORDS_MAX;
use crate::verdict::{Case, Checked, Comparison, Runs};

/// Longer than `transaction.timeout.ms`.
const READ_MAX: Duration = Duration::from_secs(80);

impl Trial {
    /// Sends what came after the calm phase twice more, if the application has totals.
    async fn compare_totals(self: &Rc<Self>, tell: &mut impl FnMut(&str)) -> Option<Comparison> {
        let (calm, first) = self.calm_totals.take().filter(|_| self.setup.check.is_none())?;
        let running = calm.running();
        let is_judged = |field: &Field| {
            running.contains(field)
                || self
                    .learned
                    .borrow()
                    .sinks
                    .get(&Sink::Topic(field.0.clone()))
                    .is_some_and(|found| !found.is_usable)
        };
        let lines: Vec<Line> =
            self.evidence.borrow().records[first..].iter().filter_map(|record| record.line).collect();
        if !calm.fields.keys().any(is_judged)
            || first + 4 * lines.len() > RECORDS_MAX
            || !self.await_commits().await
        {
            return None;
        }
        tell("sending the same input twice without faults, to compare totals");
        let mut totals =
            [calm, self.evidence.borrow().totals.clone(), Default::default(), Default::default()];
        for after in &mut totals[2..] {
            self.send_lines(lines.iter().copied()).await;
            self.await_commits().await.then_some(())?;
            after.clone_from(&self.evidence.borrow().totals);
        }
        Some(Comparison::new(&Runs { totals, size: lines.len() as f64 / first as f64 }, is_judged))
    }

    async fn last_check(&self) -> Option<Checked> {
        self.setup.check.as_ref()?;
        match self.await_commits().await {
            true => self.check().await,
            false => {
                Some(Checked::Unknown("the application had not caught up, so it was not run".to_owned()))
            }
        }
    }

    /// The coordinators have the last word on what is committed.
    async fn read_offsets(&self) {
        for (group, _) in self.all_groups() {
            let offsets = within(COMMITS_QUIET, self.stage.kafka().admin().list_group_offsets(&group))
                .await
                .and_then(|offsets| offsets.ok());
            for one in offsets.into_iter().flatten() {
                self.evidence.borrow_mut().logs.commit(
                    self.stage.now(),
                    &group,
                    (one.partition, index(one.offset)),
                );
            }
        }
    }

    /// Stops the application, which has caught up, and judges it. `tell` hears what takes long.
    pub async fn finish(
        self: &Rc<Self>,
        name: &str,
        seed: u64,
        faults: &[Fault],
        mut tell: impl FnMut(&str),
    ) -> ApplicationTrial {
        let (comparison, checked) =
            (self.compare_totals(&mut tell).await.unwrap_or_default(), self.last_check().await);
        // One may have connected only when it had something to write.
        let unconnected =
            self.unconnected.take().first().map_or_else(Vec::new, |_| self.application.unconnected());
        self.patience.set(None);
        // One that has stopped working is not asked: what it commits on its way out would only be a consequence.
        let stops: Vec<Hold> = (0..self.stage.clients())
            .filter(|_| !self.is_in_trouble())
            .map(|instance| self.application.stop(instance))
            .collect();
        let has_stopped = |_: &_| {
            stops.is_empty()
                || (0..self.stage.clients()).all(|instance| !self.application.is_running(instance))
        };
        self.stage.wait(2 * GRACE, has_stopped).await;
        self.application.close().await;
        // Writes of its last moments are still being replicated.
        sleep(OUTPUTS_QUIET / 6).await;
        let has_read = self
            .stage
            .wait(READ_MAX, |state| {
                self.stage.failure().is_some() || state.is_healthy() && !self.is_reader_behind()
            })
            .await;
        let listed = self.list_processed().await;
        self.read_offsets().await;
        let trouble = self.trouble.take();
        let case = Case {
            setup: &self.setup,
            evidence: &self.evidence.borrow(),
            learned: &self.learned.borrow(),
            lives: &self.application.lives.borrow(),
            faults,
            dependencies: self
                .stage
                .dependencies()
                .iter()
                .map(|dependency| dependency.name.as_str())
                .collect(),
            revived_after: &self.revived_after.borrow(),
            unconnected,
            with_totals: &self.with_totals.borrow(),
            comparison,
            checked,
            // What a service has confirmed may still be on its way, if the trial has not waited for it.
            has_read_all: has_read && listed.is_ok() && (trouble.is_none() || !self.setup.inputs.is_empty()),
            trouble,
            is_cluster_at_fault: self.stage.state().has_lost_records || self.stage.failure().is_some(),
            end: self.stage.now(),
        };
        case.report(name, seed, self.notes(listed.err()))
    }

    fn notes(&self, list_failure: Option<String>) -> Vec<String> {
        let ids = self.setup.inputs.iter().flat_map(|input| {
            input.id_fields.iter().map(move |field| {
                format!("In {}, the number of each record is in its field {field}.", input.topic)
            })
        });
        let slow = self
            .application
            .lives
            .borrow()
            .iter()
            .any(|life| matches!(life.ended, Some((_, End::StopTimedOut))));
        let saved = self.application.saved_session.get().map(|session| {
            format!("In production, a killed member also stops its partitions for {} (session.timeout.ms). Here its session was ended at once.", time(session))
        });
        let slow = slow.then(|| {
            format!("The application did not exit within {} of SIGTERM, and was killed.", time(GRACE))
        });
        let slowdown = Some(self.slowdown.get()).filter(|factor| *factor > 1).map(|factor| {
            format!("It could not keep up in the calm phase, so the rate was divided by {factor}.")
        });
        ids.chain(slowdown)
            .chain(self.unknown_topics())
            .chain(slow)
            .chain(saved)
            .chain(list_failure.map(|why| format!("At the end, {why}.")))
            .collect()
    }
}
