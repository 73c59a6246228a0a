//! Waits for the application: after a fault, and until it has nothing left to do.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_results::format::time;
use tribunal_stage::sleep;

use super::{TICK, Trial};
use crate::application::{End, GRACE, Life};
use crate::evidence::{Record, Sink};
use crate::progress::{COMMIT_MAX, Now, Trouble};

/// Outputs that have not come after so long are not waited for. Commits get longer than `auto.commit.interval.ms`.
pub(super) const OUTPUTS_QUIET: Duration = Duration::from_secs(3);
pub(super) const COMMITS_QUIET: Duration = Duration::from_secs(7);
/// How long a fault waits for an application that makes progress.
const RECOVERY_MAX: Duration = Duration::from_secs(20);
/// The time that it has to reach the end of its input.
pub const CATCH_UP_MAX: Duration = Duration::from_secs(180);
/// How much longer a fault lasts for an application that keeps trying.
const ATTEMPTS_MAX: Duration = Duration::from_secs(15);
/// After so long, the partitions that have got no record are not waited for.
const SPREAD_MAX: Duration = Duration::from_millis(500);
const LIST_INTERVAL: Duration = Duration::from_secs(1);
const PROBES_MAX: usize = 1000;

impl Trial {
    /// Waits for a condition, and runs the user's command meanwhile. Returns whether the condition came true.
    pub(super) async fn settle(&self, mut is_settled: impl FnMut(&Now<'_>) -> bool) -> bool {
        let until = self.stage.now() + CATCH_UP_MAX.max(2 * self.setup.patience);
        while !self.is_in_trouble() && self.stage.now() < until {
            // It may fail as long as nothing is processed. The last time counts.
            _ = self.list_processed().await;
            // The open records are found once in a tick.
            sleep(2 * TICK).await;
            if self
                .stage
                .wait(LIST_INTERVAL, |_| self.is_in_trouble() || self.with_now(&mut is_settled))
                .await
            {
                return !self.is_in_trouble();
            }
        }
        let sentence = format!(
            "The application was still behind its input after {}.",
            time(CATCH_UP_MAX.max(2 * self.setup.patience))
        );
        self.trouble.borrow_mut().get_or_insert_with(|| Trouble::undecided(sentence, "Lower --rate."));
        false
    }

    /// Waits as long as the application keeps trying against a fault that began at `began`, until it has tried one record so often.
    /// `affected` counts all its attempts, and is `None` when the fault must end.
    pub(crate) async fn await_attempts(
        &self,
        attempts: u32,
        (began, is_fatal): (Duration, bool),
        affected: impl Fn() -> Option<u64>,
    ) {
        let mut last = (affected(), self.stage.now());
        // An application that gives up on a record which it has written before loses nothing, so such attempts do not count.
        let knows_records =
            is_fatal && self.learned.borrow().usable().any(|(sink, _)| sink.topic().is_some());
        let is_over = |_: &_| {
            let (evidence, now) = (self.evidence.borrow(), self.stage.now());
            if last.0 != affected() {
                last = (affected(), now);
            }
            // It may take the partitions in turn.
            let all = u64::from(attempts) * evidence.logs.read().count().max(1) as u64;
            let has_exited = |life: &Life| matches!(life.ended, Some((at, End::Exited(_))) if at > began);
            let Some(count) = last.0 else { return true };
            let (most, counted) = if knows_records { evidence.denials } else { (count.min(1) as u32, count) };
            most >= attempts
                || counted >= all
                || count > 0 && now > last.1 + OUTPUTS_QUIET
                || self.application.lives.borrow().iter().any(has_exited)
        };
        self.stage.wait(ATTEMPTS_MAX, is_over).await;
    }

    /// Whether records that were sent from `first` on have come through, and every group is back.
    fn has_recovered(&self, now: &Now<'_>, began: Duration, first: usize) -> bool {
        let (evidence, learned) = (now.evidence, now.learned);
        let is_done = |record: &Record| {
            let mut topics = record.sinks().filter_map(Sink::topic).map(Some).chain([None]);
            evidence.is_delivered(record) && !topics.any(|from| learned.awaits_output(record, from))
        };
        // In each partition that it knows, so that it is past what was delivered again.
        let mut partitions: BTreeMap<Option<&TopicPartition>, bool> = BTreeMap::new();
        for record in evidence.records[first..].iter().filter(|record| record.is_accepted) {
            let partition = record.places.first().map(|(partition, _)| partition);
            if partition.is_none_or(|partition| evidence.logs.partitions[partition].delivered > 0) {
                let is_through = partitions.entry(partition).or_default();
                *is_through = *is_through || is_done(record);
            }
        }
        let inputs =
            evidence.logs.read().filter(|(partition, _)| evidence.logs.inputs.contains(&partition.topic));
        let has_tried_all = partitions.len() >= inputs.count() || now.at > began + SPREAD_MAX;
        let has_worked = match self.setup.writes_by_itself() {
            true => evidence.last_output() > began,
            false => has_tried_all && partitions.into_values().min() == Some(true),
        };
        has_worked && evidence.logs.read().all(|(partition, _)| now.absent_group(&partition.topic).is_none())
    }

    /// An application may stop for good at an error that is not retriable, so that somebody looks at it. These instances have not exited.
    async fn revive(&self, fault: &str, fault_began: Duration) {
        let instances = self.round.borrow().instances.clone();
        let is_old = |instance: &usize| {
            self.application
                .lives
                .borrow()
                .iter()
                .any(|life| life.covers(*instance, fault_began) && life.ended.is_none())
        };
        let old: Vec<usize> = instances.into_iter().filter(is_old).collect();
        let stops: Vec<_> = old.iter().map(|instance| self.application.stop(*instance)).collect();
        self.revived_after.borrow_mut().extend(stops.first().map(|_| fault.to_owned()));
        self.stage
            .wait(2 * GRACE, |_| old.iter().all(|instance| !self.application.is_running(*instance)))
            .await;
    }

    /// Waits until the application processes a record that is sent from now on, and returns how long that took. `fatal` is the name and
    /// the beginning of a fault at which it may stop.
    pub(crate) async fn await_recovery(&self, mut fatal: Option<(&str, Duration)>) -> Option<Duration> {
        let (began, first) = (self.stage.now(), self.evidence.borrow().records.len());
        loop {
            let (now, last_work) = (self.stage.now(), self.last_work());
            let is_only_slow = now > began + RECOVERY_MAX && now < last_work + OUTPUTS_QUIET;
            if self.with_now(|now| self.has_recovered(now, began, first)) {
                return Some(now - began);
            } else if is_only_slow || self.is_in_trouble() || !self.is_feeding.get() {
                return None;
            } else if let Some((name, at)) = fatal.take_if(|_| now > began.max(last_work) + COMMITS_QUIET) {
                self.revive(name, at).await;
            }
            sleep(TICK).await;
        }
    }

    /// Waits until every group has committed every record, which is when an aggregate has written its results. Returns whether they
    /// have, or none commits at all.
    pub(super) async fn await_commits(&self) -> bool {
        let (never_commits, mut is_all) =
            (!self.is_calm.get() && !self.evidence.borrow().logs.has_commits(), false);
        let is_over = |now: &Now<'_>| {
            let (logs, quiet) = (&now.evidence.logs, now.at - now.evidence.last_progress());
            is_all = logs.is_all_committed() || !logs.has_commits();
            let wait = match logs.is_all_committed() {
                true => OUTPUTS_QUIET / 3,
                false if never_commits => OUTPUTS_QUIET,
                // A little sooner than the application would be said to have stalled.
                false => COMMIT_MAX - OUTPUTS_QUIET,
            };
            self.in_flight.get() == 0 && !now.is_reader_behind && quiet > wait
        };
        self.settle(is_over).await && is_all
    }

    /// Waits until the application has dealt with everything, and then has been quiet for a time.
    pub(super) async fn drain(&self, least_quiet: Duration) {
        let began = self.stage.now();
        let is_drained = |now: &Now<'_>| {
            let (evidence, progress) = (now.evidence, self.progress.borrow());
            let (logs, quiet) = (&evidence.logs, now.at - evidence.last_progress());
            if let Some(writes) = &evidence.writes {
                return writes.count(|fate| fate.found == 0) == 0 || now.at > began + now.patience;
            }
            let last_fault = evidence.last_fault.as_ref().map_or(Duration::ZERO, |(at, _)| *at);
            let has_resumed =
                |topic| logs.committers(topic).map(|group| group.last_commit).min() > Some(last_fault);
            // No commit tells when a service without inputs has done all that it will.
            let outputs_wait = if self.setup.load.is_some() { now.patience } else { COMMITS_QUIET };
            self.in_flight.get() == 0
                && quiet.min(now.at - began) >= least_quiet
                && (logs.is_all_committed() || quiet > COMMITS_QUIET)
                && progress.open.iter().all(|(partition, _)| has_resumed(&partition.topic))
                && progress.is_only_uncommitted(now)
                && !now.is_reader_behind
                && (quiet > outputs_wait
                    || now.learned.missing(evidence).is_empty() && now.learned.doubtful(evidence).is_empty())
        };
        self.settle(is_drained).await;
    }

    /// Stops feeding, and waits until every part of the application has caught up. No fault may be active.
    pub(crate) async fn catch_up(self: &Rc<Self>) {
        self.is_feeding.set(false);
        self.evidence.borrow_mut().writes.iter_mut().for_each(|writes| writes.is_closed = true);
        if !self.evidence.borrow().senders.is_empty() {
            // They show whether it gets past what a fault has sent.
            self.send_lines(self.probes(std::iter::empty())).await;
        }
        self.drain(Duration::ZERO).await;
        self.learn_late_topics().await;
        let probes = self
            .with_now(|now| &now.learned.doubtful(now.evidence) | &now.learned.maybe_repeated(now.evidence));
        if !probes.is_empty() {
            self.send_lines(probes.into_iter().take(PROBES_MAX)).await;
            self.drain(LIST_INTERVAL).await;
        }
    }
}
