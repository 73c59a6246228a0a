//! The times without faults, which show what the application writes: the calm phase, and a short one for each topic that comes later.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use tribunal_results::application::Verdict;

use super::Trial;
use super::catch_up::{COMMITS_QUIET, OUTPUTS_QUIET};
use crate::application::GRACE;
use crate::evidence::{Line, Record, Sink};
use crate::matching::Learned;
use crate::progress::Now;
use crate::verdict::Checked;

pub(super) const CALM: Duration = Duration::from_secs(5);
/// A later time without faults has so many lines at most, and so many records at least.
const LATE_LINES_MAX: usize = 200;
const LATE_RECORDS_MIN: usize = 60;

impl Trial {
    /// An instance that has exited, and how, if the application cannot process anything.
    fn dead_on_arrival(&self) -> Option<(usize, String)> {
        let (evidence, exits) = (self.evidence.borrow(), self.exits());
        let has_written = |instance: usize| {
            evidence.targets.values().any(|target| target.instances.contains(&instance))
                || evidence.written.get(&Sink::Listed) > Some(&0)
        };
        // One that works in batches exits after its commit.
        let (instance, how) = exits.iter().find(|(instance, how)| {
            let has_committed = evidence
                .logs
                .groups
                .values()
                .any(|group| group.instances.contains(instance) && !group.last_commit.is_zero());
            let is_fed = evidence
                .logs
                .partitions
                .values()
                .flat_map(|log| &log.slots)
                .any(|slot| slot.deliveries.iter().any(|(_, to)| to == instance));
            let fails_again = !how.words().contains("status: 0")
                && exits.iter().filter(|(other, _)| other == instance).count() > 1;
            is_fed && !has_written(*instance) && (!has_committed || fails_again)
        })?;
        let who = self.setup.who(*instance);
        Some((
            *instance,
            format!(
                "{who} {} before it had processed any record; check that it can read those of the input file. For Avro, Protobuf or JSON Schema, add --schema FILE",
                how.words()
            ),
        ))
    }

    /// Feeds the application for a time, and waits until it has nothing more to write.
    async fn feed_and_settle(&self, time: Duration) {
        let cannot_work = || self.mismatch().or_else(|| self.dead_on_arrival()).is_some();
        self.is_feeding.set(true);
        self.stage.wait(time, |_| self.is_in_trouble() || cannot_work()).await;
        self.is_feeding.set(false);
        let is_settled = |now: &Now<'_>| {
            let (evidence, quiet) =
                (now.evidence, now.at - now.evidence.last_output().max(now.evidence.logs.last_delivery));
            let accepted = || evidence.records.iter().filter(|record| record.is_accepted);
            let has_all = |record: &Record| {
                !evidence.written.is_empty() && record.sinks().count() == evidence.written.len()
            };
            let lacks_required = self
                .setup
                .outputs
                .iter()
                .any(|topic| !evidence.written.contains_key(&Sink::Topic(topic.clone())));
            let wait = match accepted().all(has_all) {
                _ if lacks_required => self.setup.start_timeout,
                true => OUTPUTS_QUIET / 6,
                false if evidence.written.is_empty() => COMMITS_QUIET,
                false => OUTPUTS_QUIET,
            };
            let is_read = self.progress.borrow().open.iter().all(|place @ (partition, _)| {
                // A group that has begun at the end of a topic of the application will never get those records.
                let log = &evidence.logs.partitions[partition];
                evidence.logs.slot(place).is_some_and(|slot| slot.first_delivery.is_some())
                    || log.was_asked_for_end && log.delivered == 0
            });
            // One that has exited by itself is about to get the same records again.
            let is_looping = now
                .application
                .lives
                .borrow()
                .iter()
                .any(|life| life.ended.as_ref().is_some_and(|(at, _)| now.at < *at + COMMITS_QUIET));
            let last_sent = accepted().next_back().map_or(Duration::ZERO, |record| record.sent);
            self.in_flight.get() == 0
                && is_read
                && !now.is_reader_behind
                && !is_looping
                && quiet.min(now.at - last_sent) > wait
        };
        if !self.setup.writes_by_itself() {
            self.settle(|now| cannot_work() || is_settled(now)).await;
        }
    }

    fn learn_calm(&self, records: usize) {
        let mut learned = Learned::new(&self.setup.outputs, &self.setup.dead_letters);
        learned.learn(&self.evidence.borrow(), 0..records, &BTreeMap::new());
        learned.buffers = records < self.evidence.borrow().records.len();
        self.learned.replace(learned);
    }

    /// A consumer that has subscribed to a topic before it was there may look again only after five minutes.
    async fn restart_idle_services(&self) {
        let is_at_work = |instance: &usize| {
            self.setup
                .instances_of(self.setup.service(*instance))
                .any(|other| self.evidence.borrow().is_active(other))
        };
        let idle: Vec<usize> = (0..self.stage.clients())
            .filter(|instance| self.setup.services.len() > 1 && !is_at_work(instance))
            .collect();
        let stops: Vec<_> = idle.iter().map(|instance| self.application.stop(*instance)).collect();
        self.stage
            .wait(2 * GRACE, |_| idle.iter().all(|instance| !self.application.is_running(*instance)))
            .await;
        drop(stops);
        if !idle.is_empty() {
            self.stage
                .wait(self.setup.start_timeout, |_| self.is_in_trouble() || idle.iter().all(is_at_work))
                .await;
            self.feed_and_settle(OUTPUTS_QUIET).await;
        }
    }

    /// What shows that the trial is set up wrongly, with the instance whose log may say more.
    fn misfit(&self) -> Option<(usize, String)> {
        let (evidence, state) = (self.evidence.borrow(), self.stage.state());
        let has_worked = evidence.logs.has_commits() || evidence.written.values().any(|written| *written > 0);
        let stuck = self.trouble.borrow().as_ref().filter(|trouble| !has_worked && trouble.verdict == Verdict::Broken).map(|trouble| {
            format!("the application has processed no record; check that it can read those of the input file. {}", trouble.sentence)
        });
        let empty = || {
            let topic = self
                .setup
                .outputs
                .iter()
                .find(|topic| !evidence.written.contains_key(&Sink::Topic((*topic).clone())))?;
            let others = tribunal_results::format::listed(evidence.written.keys());
            Some(format!(
                "the application wrote nothing to {topic} without any fault; check --output. It wrote to: {others}"
            ))
        };
        let bypassed = || {
            let is_unused =
                |name: &String| state.clients.values().all(|client| !client.dependencies.contains(name));
            let name = self
                .stage
                .dependencies()
                .iter()
                .map(|dependency| &dependency.name)
                .find(|name| is_unused(name))?;
            Some(format!(
                "the application has not connected to {name} through its proxy, so no fault would reach it. Put the address of --depends into \
                 its environment or its command, or use {{{name}}}"
            ))
        };
        let general = || {
            stuck
                .or_else(|| empty().or_else(bypassed).filter(|_| !self.is_in_trouble()))
                .map(|problem| (0, problem))
        };
        self.mismatch().or_else(|| self.dead_on_arrival()).or_else(general)
    }

    /// Feeds the application without faults, and learns what it writes.
    ///
    /// # Errors
    /// If it processes nothing, or a command of the user fails.
    pub async fn calm(&self) -> Result<(), String> {
        let began = self.stage.now();
        self.feed_and_settle(CALM).await;
        let took = self.with_now(|now| {
            now.evidence.last_output().max(now.evidence.logs.last_delivery).saturating_sub(began)
        });
        if took > 2 * CALM && self.setup.outputs.is_empty() {
            self.slowdown.set(2 * u32::try_from(took.as_secs() / CALM.as_secs()).unwrap_or(1));
        }
        if self.mismatch().or_else(|| self.dead_on_arrival()).is_none() {
            self.restart_idle_services().await;
        }
        if let Some((instance, problem)) = self.misfit() {
            return Err(self.with_log(instance, &problem).await);
        }
        self.list_processed().await?;
        let records = self.evidence.borrow().records.len();
        self.learn_calm(records);
        if self.learned.borrow().sinks.values().any(|found| !found.is_usable && found.matched > 0) {
            // The last outputs may be in a buffer that only further records empty.
            self.feed_and_settle(OUTPUTS_QUIET).await;
            self.list_processed().await?;
            self.learn_calm(records);
        }
        if self.may_aggregate() && self.await_commits().await {
            self.list_processed().await?;
            self.learn_calm(records);
            self.calm_totals.replace(Some(
                self.with_now(|now| (now.evidence.totals.clone(), now.evidence.records.len())),
            ));
        }
        if let Some(Checked::Failed(why) | Checked::Unknown(why)) =
            self.check().await.filter(|_| !self.is_in_trouble())
        {
            return Err(format!("the command of --check fails without any fault: {why}"));
        }
        self.evidence
            .borrow_mut()
            .writes
            .iter_mut()
            .for_each(|writes| writes.has_equal_records = writes.count(|fate| fate.found > 1) > 0);
        self.with_totals.replace(self.evidence.borrow().totals.growing());
        self.application.count_processes();
        self.is_calm.set(false);
        Ok(())
    }

    /// Whether results may show only in totals, and only after a commit.
    fn may_aggregate(&self) -> bool {
        let (evidence, learned) = (self.evidence.borrow(), self.learned.borrow());
        let has_unmatched = learned.usable().next().is_none()
            || learned.sinks.iter().any(|(sink, found)| *sink != Sink::Listed && !found.is_usable);
        !self.setup.inputs.is_empty()
            && (self.setup.check.is_some() || has_unmatched || !evidence.totals.running().is_empty())
    }

    /// The lines of the calm phase and these, so often that each shows where it goes and every partition gets some.
    pub(super) fn probes(&self, more: impl Iterator<Item = Line>) -> Vec<Line> {
        let calm = (0..self.next_lines.len())
            .flat_map(|input| (0..self.calm_lines(input)).map(move |line| (input, line)));
        let lines: BTreeSet<Line> =
            more.collect::<BTreeSet<_>>().into_iter().take(LATE_LINES_MAX).chain(calm).collect();
        lines.iter().copied().cycle().take(LATE_RECORDS_MIN.max(3 * lines.len())).collect()
    }

    /// Sends records without faults again as long as there are new topics, to tell outputs from dead letter queues.
    pub(super) async fn learn_late_topics(self: &Rc<Self>) {
        while !self.is_in_trouble() && !self.setup.writes_by_itself() {
            let (lines, first, before) = {
                let evidence = self.evidence.borrow();
                let late: Vec<&Sink> = self.learned.borrow().unknown(&evidence).collect();
                if late.is_empty() {
                    return;
                }
                let there = evidence.records.iter().filter(|record| late.iter().any(|sink| record.has(sink)));
                (
                    self.probes(there.filter_map(|record| record.line)),
                    evidence.records.len(),
                    evidence.written.clone(),
                )
            };
            self.send_lines(lines).await;
            self.drain(OUTPUTS_QUIET).await;
            _ = self.list_processed().await;
            let evidence = self.evidence.borrow();
            self.learned.borrow_mut().learn(&evidence, first..evidence.records.len(), &before);
        }
    }
}
