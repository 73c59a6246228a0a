//! One start of a consumer, or of a member of a group: it polls, works on each record, and commits as its table says.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::join;
use tokio::sync::mpsc;
use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent};
use tribunal_engine::config::ConsumerConfig;
use tribunal_engine::driver::{Platform, Spawner as _};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::plan::{Commit, ConsumerPlan};
use tribunal_sim::evidence::history::RecordId;
use tribunal_sim::judge::measure::{STOP_MIN, Span};

use super::{Pausable, Process, Series};
use crate::host::Timer;
use crate::timing::{Timing, second_of};
use crate::value::PROBE;
use crate::workload::Place;

/// The longest that a poll waits, and so the longest until a client sees that it has to stop.
const POLL: Duration = Duration::from_millis(100);
/// The time that a member has to commit and leave.
const CLOSE: Duration = Duration::from_secs(5);
/// With `commit = "auto-async"`, so many polls can wait for the task that processes them.
const QUEUE_POLLS: usize = 1_000;

/// With more commits under way, the next is left out. Otherwise a slow coordinator would leave a queue that outlasts the member.
const OPEN_COMMITS_MAX: u32 = 5;

/// A record that was received.
#[derive(Clone, Copy)]
struct Received {
    place: Place,
    offset: i64,
    /// Absent unless it is one of the load.
    record: Option<(RecordId, Instant)>,
    is_probe: bool,
}

struct Member<'a, P: Platform> {
    process: &'a Process<P>,
    table: usize,
    own: &'a ConsumerPlan,
    consumer: Consumer<Pausable<P>>,
    timing: Rc<RefCell<Timing>>,
    /// The commits that it does not wait for, and that have not ended.
    open_commits: Cell<u32>,
    has_joined: Cell<bool>,
    has_finished: Cell<bool>,
}

pub(super) async fn live<P: Platform>(
    process: &Process<P>,
    (table, number): (usize, u32),
    timer: impl Fn() -> Box<dyn Timer>,
) {
    let (workload, settings) = (&process.board.workload, process.settings.borrow().clone());
    let own = &workload.plan.consumers[table];
    let mut config = match ConsumerConfig::from_properties(&settings) {
        Ok(config) if settings != own.properties => config,
        _ => own.config.clone(),
    };
    let commit = own.group.as_ref().map_or(Commit::Never, |group| group.commit);
    config.membership = config.membership.zip(workload.group_id(own)).map(|(mut membership, id)| {
        membership.group_id = id;
        membership.group_instance_id = membership.group_instance_id.map(|name| format!("{name}-{number}"));
        membership.enable_auto_commit = matches!(commit, Commit::Auto | Commit::AutoAsync);
        membership
    });
    let consumer = process.kafka().consumer_with(config);
    let topics = own.topics.iter().map(|name| &workload.topics[workload.topic(name)]);
    if own.group.is_some()
        && let Err(error) = consumer.subscribe(topics, ())
    {
        return process.board.fail(|| format!("consumer {} cannot subscribe: {error}", own.name));
    }
    let member = Member {
        process,
        table,
        own,
        consumer: consumer.handle(),
        timing: process.timing(Series::EndToEnd(table)),
        open_commits: Cell::new(0),
        has_joined: Cell::new(own.group.is_none()),
        has_finished: Cell::new(false),
    };
    let work = own.group.as_ref().map(|group| group.work).filter(|work| !work.max().is_zero());
    let worker = RefCell::new(work.map(|work| (work, timer(), process.rng("work"))));
    let process_all = async |records: &[Received]| {
        let Some((work, mut timer, mut rng)) = worker.take() else { return member.processed(records) };
        let mut done = process.now();
        for record in records {
            done = done
                .max(process.resumed.get())
                .after(work.at(rng.unit()).saturating_mul(process.slow_work.get()));
            poll_fn(|context| timer.poll_until(context, done)).await;
            member.processed(std::slice::from_ref(record));
        }
        worker.replace(Some((work, timer, rng)));
    };
    let (queue, mut queued) = mpsc::channel::<Vec<Received>>(QUEUE_POLLS);
    let polls = async {
        let queue = queue;
        while !process.must_stop.get() {
            let Some(records) = member.poll().await else { continue };
            match commit {
                Commit::AutoAsync => _ = queue.send(records).await,
                Commit::BeforeProcessing => {
                    member.commit().await;
                    process_all(&records).await;
                }
                Commit::AfterProcessing => {
                    process_all(&records).await;
                    member.commit().await;
                }
                Commit::Auto | Commit::Never | Commit::InTransaction => process_all(&records).await,
            }
            process.platform.spawner().take_turns().await;
        }
    };
    let in_the_background = async {
        while let Some(records) = queued.recv().await {
            process_all(&records).await;
        }
    };
    join(polls, in_the_background).await;
    member.has_finished.set(true);
    consumer.close(CLOSE).await;
}

impl<P: Platform> Member<'_, P> {
    /// `None` if there was no record.
    async fn poll(&self) -> Option<Vec<Received>> {
        let (board, status) = (&self.process.board, &self.process.board.status[self.process.index]);
        if self.own.group.is_none() {
            let count = self
                .own
                .topics
                .iter()
                .map(|name| board.partitions[board.workload.topic(name)].load(Relaxed) as usize);
            if status.positions.load(Relaxed) != count.sum::<usize>() + 1 {
                self.consumer.assign(
                    board.places_of(self.table).map(|place| board.workload.in_cluster(place)).collect(),
                );
            }
        }
        if board.workload.style.backlog.is_some() {
            let set = if board.holds_consumers.load(Relaxed) { Consumer::pause } else { Consumer::resume };
            self.consumer.assignment().iter().for_each(|partition| _ = set(&self.consumer, partition));
        }
        let polled = self.consumer.poll(POLL).await;
        let has_events = self.take_events();
        if self.has_joined.get() && (has_events || polled.is_empty()) {
            status.positions.store(self.consumer.positions().len() + 1, Relaxed);
        }
        (!polled.is_empty()).then(|| self.received(&polled))
    }

    /// Whether there were any.
    fn take_events(&self) -> bool {
        let (board, events) = (&self.process.board, self.consumer.take_events());
        let (name, has_events) = (&self.own.name, !events.is_empty());
        for event in events {
            let reading = &mut *board.reading(self.table);
            match event {
                ConsumerEvent::Reset { partition, from, to } => {
                    let Some(place) = board.workload.place_in_cluster(&partition) else { continue };
                    let read = reading.partitions.entry(place).or_default();
                    read.resets.push(from.filter(|from| *from < to).map_or(0, |from| from.0)..to.0);
                    (read.received_to, read.processed_to, read.probed_to) = (to.0, to.0, to.0);
                }
                // The topic is new, so an application with `auto.offset.reset=none` would have been given its start.
                ConsumerEvent::NoOffset { partition, lost: None } => {
                    _ = self.consumer.seek(&partition, Offset::ZERO);
                }
                ConsumerEvent::NoOffset { .. } => {
                    reading.error = Some("its offset is out of range, and auto.offset.reset=none".to_owned());
                }
                ConsumerEvent::Assigned { .. } => self.has_joined.set(true),
                ConsumerEvent::Lost { .. } => reading.interruptions.push(self.process.now()),
                ConsumerEvent::TopicDenied { topic } => {
                    board.fail(|| {
                        format!("consumer {name} cannot describe topic {topic}: TOPIC_AUTHORIZATION_FAILED")
                    });
                }
                ConsumerEvent::Refused { error } => board.fail(|| error.to_string()),
                ConsumerEvent::FetchFailed { partition, error } if error.is_denial() => {
                    board.fail(|| format!("consumer {name} cannot read {partition}: {error}"));
                }
                ConsumerEvent::GroupFailed { error }
                    if error.is_denial() || board.schedule.get().is_none() =>
                {
                    board.fail(|| format!("consumer {name} cannot join its group: {error}"));
                }
                ConsumerEvent::GroupFailed { error } => reading.error = Some(error.to_string()),
                ConsumerEvent::Committed { .. } => self.open_commits.update(|open| open.saturating_sub(1)),
                ConsumerEvent::Truncated { .. }
                | ConsumerEvent::FetchFailed { .. }
                | ConsumerEvent::Revoked { .. } => {}
            }
        }
        has_events
    }

    fn received(&self, polled: &[ConsumedRecord]) -> Vec<Received> {
        let (board, mut all) = (&self.process.board, Vec::with_capacity(polled.len()));
        for records in polled.chunk_by(|one, next| one.partition == next.partition) {
            let Some(place) = board.workload.place_in_cluster(&records[0].partition) else { continue };
            all.extend(records.iter().map(|one| {
                let record = board.recognize(one);
                let is_probe = record.is_none() && one.value.as_deref() == Some(PROBE);
                Received { place, offset: one.offset.0, record, is_probe }
            }));
        }
        let reading = &mut *board.reading(self.table);
        reading.consumed += all.len() as u64;
        for records in all.chunk_by(|one, next| one.place == next.place) {
            let read = reading.partitions.entry(records[0].place).or_default();
            for Received { offset, record, .. } in records {
                read.received_to = offset + 1;
                if let Some((record, _)) = record {
                    read.trail.push((*offset, *record));
                    reading.received.insert(*record);
                }
            }
        }
        all
    }

    fn processed(&self, all: &[Received]) {
        let (board, now) = (&self.process.board, self.process.now());
        let Some(schedule) = board.schedule.get() else { return };
        let (reading, timing) = (&mut *board.reading(self.table), &mut *self.timing.borrow_mut());
        let second = second_of(schedule.origin, now);
        for records in all.chunk_by(|one, next| one.place == next.place) {
            let read = reading.partitions.entry(records[0].place).or_default();
            for Received { offset, record, is_probe, .. } in records {
                read.processed_to = offset + 1;
                match record {
                    None if *is_probe => read.probed_to = offset + 1,
                    None => {}
                    Some((record, _)) if !reading.processed.insert(*record) => reading.repeated += 1,
                    Some((_, scheduled)) => {
                        reading.done += 1;
                        if *scheduled >= schedule.start {
                            timing.record(second, now.since(*scheduled));
                        }
                        let start =
                            read.progressed.replace(now).map_or(*scheduled, |last| last.max(*scheduled));
                        if now.since(start) >= STOP_MIN {
                            read.stops.push(Span { start, end: now });
                        }
                    }
                }
            }
        }
    }

    /// A commit that fails leads to records that are processed again, and those are counted.
    async fn commit(&self) {
        if !self.process.board.workload.style.commits_async {
            self.consumer.commit_sync(None).await;
        } else if self.open_commits.get() < OPEN_COMMITS_MAX {
            self.open_commits.update(|open| open + 1);
            self.consumer.commit_async(None);
        }
    }
}

impl<P: Platform> Drop for Member<'_, P> {
    fn drop(&mut self) {
        let board = &self.process.board;
        board.status[self.process.index].positions.store(0, Relaxed);
        let mut reading = board.reading(self.table);
        reading.throttled += self.consumer.setbacks().throttled;
        if !self.has_finished.get() && self.process.is_over.get() {
            reading.is_cut_short = true;
        } else if !self.has_finished.get() {
            reading.interruptions.push(self.process.now());
        }
    }
}
