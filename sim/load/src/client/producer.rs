//! One start of a producing client: an open loop that times each record from its schedule.
//!
//! While the producer's buffer is full, nothing is handed to it. So overdue records take no memory, and their wait still counts.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};

use bytes::BytesMut;
use tribunal_engine::client::producer::Report;
use tribunal_engine::client::{Headers, Outcome, Producer, ProducerRecord, Setbacks};
use tribunal_engine::config::{ProducerConfig, librdkafka};
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::id::TopicName;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::Cause;
use tribunal_sim::evidence::history::{RecordId, SendFailure};
use tribunal_sim::judge::measure::{STOP_MIN, Span};
use tribunal_sim::run::workload::KeyChoice;

use super::schedule::Pacer;
use super::{Pausable, Process, Sends, Series};
use crate::board::Schedule;
use crate::host::Timer;
use crate::timing::{Timing, second_of};
use crate::workload::RECORD_OVERHEAD_BYTES;

/// After so many bytes of the budget, or of records in one go, other tasks get their turn.
const BURST_BYTES: u64 = 128 << 10;
/// The least and the most time between two sends of a fast schedule. It is a twentieth of `linger.ms`, and counts as delay.
const PAUSE: (Duration, Duration) = (Duration::from_micros(50), Duration::from_micros(250));
/// How often a producer that waits for the cluster looks at its state.
const IDLE: Duration = Duration::from_millis(5);

/// A record without an outcome.
#[derive(Clone, Copy)]
struct Pending {
    sequence: u64,
    scheduled: Instant,
    sent: Instant,
    bytes: u32,
    partition: Option<i32>,
}

struct Sending<'a, P: Platform> {
    process: &'a Process<P>,
    producer: Producer<Pausable<P>>,
    sends: &'a RefCell<Sends>,
    schedule: Schedule,
    timer: Box<dyn Timer>,
    topic: TopicName,
    keys: (KeyChoice, Rng),
    headers: Headers,
    /// What each record counts against the budget besides its key and value, and how many copies it has.
    cost: (u64, u64),
    /// What it has taken from the budget and not used.
    credit: u64,
    linger: Duration,
    /// By tag; `free` has the tags that are not in use.
    pending: Vec<Option<Pending>>,
    free: Vec<usize>,
    reports: Vec<Report>,
    buffer: BytesMut,
    setbacks: Setbacks,
    produce: Rc<RefCell<Timing>>,
    service: Rc<RefCell<Timing>>,
    delay: Rc<RefCell<Timing>>,
}

pub(super) async fn live<P: Platform>(
    process: &Process<P>,
    table: usize,
    timer: Box<dyn Timer>,
    sends: &RefCell<Sends>,
) {
    let (workload, settings) = (&process.board.workload, process.settings.borrow().clone());
    let own = &workload.plan.producers[table];
    let config = match ProducerConfig::from_properties(&settings) {
        Ok(config) if settings != own.properties => config,
        _ => own.config.clone(),
    };
    let (topic, linger) = (workload.topic(&own.topic), config.linger);
    let producer = process.kafka().producer_with(config).with_ack_timeout(librdkafka::ack_timeout(&settings));
    producer.expect_topics([&workload.topics[topic]]);
    let schedule = *poll_fn(|_| process.board.schedule.get().map_or(Poll::Pending, Poll::Ready)).await;
    let from = if process.starts.get() == 1 { schedule.origin } else { process.now() };
    let pacer = Pacer::new(own, workload.style.is_even, schedule, from, process.rng("schedule"));
    let first = sends.borrow().counts.sent;
    sends.borrow_mut().sessions.push(first);
    let mut sending = Sending {
        process,
        producer,
        sends,
        schedule,
        timer,
        topic: workload.topics[topic].clone(),
        keys: (KeyChoice::new(own.keys), process.rng("keys")),
        headers: own
            .headers
            .iter()
            .map(|(name, value)| (name.clone().into(), Some(value.clone().into())))
            .collect(),
        cost: (
            own.header_bytes() + RECORD_OVERHEAD_BYTES,
            workload.plan.topics[topic].replication.unsigned_abs().into(),
        ),
        credit: 0,
        linger,
        pending: Vec::new(),
        free: Vec::new(),
        reports: Vec::new(),
        buffer: BytesMut::new(),
        setbacks: Setbacks::default(),
        produce: process.timing(Series::Produce(table)),
        service: process.timing(Series::Service),
        delay: process.timing(Series::GeneratorDelay),
    };
    sending.follow(pacer).await;
    while sending.free.len() < sending.pending.len() {
        sending.wait(process.now().after(IDLE)).await;
        sending.take_reports();
    }
}

impl<P: Platform> Sending<'_, P> {
    /// Sends the records of the schedule.
    async fn follow(&mut self, mut pacer: Pacer) {
        let pause = (self.linger / 20).clamp(PAUSE.0, PAUSE.1);
        // Since when the buffer is full, and since when it is not.
        let (mut blocked, mut free, mut last) = (None, Instant::START, Instant::START);
        loop {
            let now = self.take_reports();
            if self.process.must_stop.get() {
                self.schedule.end = self.schedule.end.min(now);
            }
            let Schedule { start, end, grace, .. } = self.schedule;
            let is_over =
                pacer.next >= end || now >= if pacer.is_unlimited() { end } else { end.after(grace) };
            if (is_over || !self.producer.is_blocked())
                && let Some(since) = blocked.take()
            {
                let (sends, block) = (&mut *self.sends.borrow_mut(), Span { start: since, end: now });
                sends.blocks.extend((block.length() >= STOP_MIN).then_some(block));
                sends.blocked += now.since(start.max(since));
                free = now;
            }
            if is_over {
                return self.leave_unsent(pacer, now);
            } else if self.producer.is_blocked() {
                blocked.get_or_insert(now);
                self.wait(now.after(IDLE)).await;
            } else if pacer.next > now {
                self.wait(pacer.next.max(last.after(pause))).await;
            } else if self.burst(&mut pacer, now, free.max(self.process.resumed.get())) {
                last = now;
                if self.producer.is_blocked() {
                    blocked = Some(self.process.now());
                } else if pacer.next <= now {
                    self.process.platform.spawner().give_way().await;
                }
            } else {
                return self.process.board.is_over_budget.store(true, Relaxed);
            }
        }
    }

    /// Returns at the deadline, or when anything else happens.
    async fn wait(&mut self, deadline: Instant) {
        let mut has_waited = false;
        poll_fn(|context| {
            let is_ready = std::mem::replace(&mut has_waited, true)
                || self.producer.poll_reports(context, &mut self.reports).is_ready()
                || self.timer.poll_until(context, deadline).is_ready();
            if is_ready { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Sends some of the records that are due. It could have sent them since `free`. False if the budget is used up.
    fn burst(&mut self, pacer: &mut Pacer, now: Instant, free: Instant) -> bool {
        let (board, sends, delay) =
            (&self.process.board, &mut *self.sends.borrow_mut(), &mut *self.delay.borrow_mut());
        let (second, status) = (second_of(self.schedule.origin, now), &board.status[self.process.index]);
        sends.note_time(now);
        let (mut burst, clocks) = (0, self.process.platform.clock().now());
        while burst < BURST_BYTES
            && pacer.next <= now
            && pacer.next < self.schedule.end
            && !self.producer.is_blocked()
        {
            let (sequence, scheduled) = (sends.counts.sent, pacer.take(now));
            let key = self.keys.0.draw(&mut self.keys.1).map(|key| {
                self.buffer.extend_from_slice(b"key-");
                self.buffer.extend_from_slice(itoa::Buffer::new().format(key).as_bytes());
                self.buffer.len()
            });
            board.values.write(
                RecordId { producer: self.process.index as u32, sequence },
                scheduled,
                &mut self.buffer,
            );
            let mut value = self.buffer.split().freeze();
            let cost = (value.len() as u64 + self.cost.0) * self.cost.1;
            if self.credit < cost {
                let Some(more) =
                    [cost + BURST_BYTES / 8, cost].into_iter().find(|bytes| board.budget.take(*bytes))
                else {
                    status.sent.store(sends.counts.sent, Relaxed);
                    return false;
                };
                self.credit += more;
            }
            (self.credit, burst) = (self.credit - cost, burst + cost);
            let key = key.map(|length| value.split_to(length));
            let (bytes, tag) = (value.len() as u32, self.free.pop().unwrap_or(self.pending.len()));
            let record = ProducerRecord {
                topic: self.topic.clone(),
                partition: None,
                key,
                value: Some(value),
                timestamp: None,
            };
            let partition =
                self.producer.send_tagged(record, self.headers.clone(), tag, clocks).map(|index| index.0);
            let pending = Some(Pending { sequence, scheduled, sent: now, bytes, partition });
            match self.pending.get_mut(tag) {
                Some(place) => *place = pending,
                None => self.pending.push(pending),
            }
            sends.counts.sent += 1;
            if scheduled >= self.schedule.start {
                sends.scheduled += 1;
                delay.record(second, now.since(scheduled.max(free)));
            }
        }
        status.sent.store(sends.counts.sent, Relaxed);
        true
    }

    /// Notes the outcomes that have come, and returns the time.
    fn take_reports(&mut self) -> Instant {
        let now = self.process.now();
        let sends = &mut *self.sends.borrow_mut();
        let setbacks = self.producer.setbacks();
        sends.note_setbacks(std::mem::replace(&mut self.setbacks, setbacks), setbacks, now);
        _ = self.producer.poll_reports(&Context::from_waker(Waker::noop()), &mut self.reports);
        if self.reports.is_empty() {
            return now;
        }
        let (Schedule { origin, start, end, .. }, mut counts) = (self.schedule, [0; 3]);
        let (second, producer) = (second_of(origin, now), self.process.index as u32);
        let (produce, service) = (&mut *self.produce.borrow_mut(), &mut *self.service.borrow_mut());
        let (is_timed, mut oldest) = ((start..end).contains(&now), now);
        for (tag, outcome) in self.reports.drain(..) {
            let Some(Pending { sequence, scheduled, sent, bytes, partition }) = self.pending[tag].take()
            else {
                continue;
            };
            self.free.push(tag);
            let (kind, error) = match outcome {
                Outcome::Ok((partition, offset)) => {
                    let acks = sends.acks.entry(partition.0).or_default();
                    acks.push(RecordId { producer, sequence }, offset.map(|offset| offset.0));
                    // The time before the start, and in a pause of this client, is not the cluster's.
                    acks.end_wait(sent.after(self.linger).max(start).max(self.process.resumed.get()), now);
                    if scheduled >= start {
                        produce.record(second, now.since(scheduled));
                        service.record(second, now.since(sent));
                    }
                    if is_timed {
                        sends.achieved = (sends.achieved.0 + 1, sends.achieved.1 + u64::from(bytes));
                    }
                    (counts[0], oldest) = (counts[0] + 1, oldest.min(scheduled));
                    continue;
                }
                Outcome::Failed(error) => (1, error),
                Outcome::Unknown(error) => (2, error),
            };
            counts[kind] += 1;
            partition.into_iter().for_each(|partition| sends.acks.entry(partition).or_default().fail(sent));
            if error.is_denial() {
                self.process.board.fail(|| format!("cannot write to topic {}: {error}", self.topic));
            }
            sends.refusals.count(SendFailure::Error(error).explanation(), 1);
        }
        self.count(sends, second, counts);
        self.process.board.status[self.process.index]
            .slowest
            .fetch_max(crate::nanos(now.since(oldest)), Relaxed);
        sends.counts.requests += u64::from(counts[0] > 0);
        now
    }

    fn count(&self, sends: &mut Sends, second: u64, counts @ [acked, failed, unknown]: [u64; 3]) {
        sends.outcomes.entry(second).or_default().iter_mut().zip(counts).for_each(|(sum, more)| *sum += more);
        let (own, status) = (&mut sends.counts, &self.process.board.status[self.process.index]);
        (own.acked, own.failed, own.unknown) =
            (own.acked + acked, own.failed + failed, own.unknown + unknown);
        status.acked.store(own.acked, Relaxed);
        status.failed.store(own.failed + own.unknown, Relaxed);
    }

    /// Records that never got their turn count with the time that they have waited.
    fn leave_unsent(&self, pacer: Pacer, now: Instant) {
        let (times, stride) = pacer.rest(self.schedule.end);
        let timed = times.iter().filter(|scheduled| **scheduled >= self.schedule.start);
        let waits: Vec<Duration> = timed.map(|scheduled| now.since(*scheduled)).collect();
        let sends = &mut *self.sends.borrow_mut();
        sends.unsent += times.len() as u64 * stride;
        sends.scheduled += waits.len() as u64 * stride;
        self.produce.borrow_mut().record_times(second_of(self.schedule.origin, now), &waits, stride);
    }
}

impl<P: Platform> Drop for Sending<'_, P> {
    /// What is still pending may be written or not.
    fn drop(&mut self) {
        self.process.board.budget.give_back(self.credit);
        if std::thread::panicking() {
            return;
        }
        let now = self.take_reports();
        let (sends, second) = (&mut *self.sends.borrow_mut(), second_of(self.schedule.origin, now));
        let left = (self.pending.len() - self.free.len()) as u64;
        if left > 0 && self.process.is_over.get() {
            for one in self.pending.iter().flatten() {
                one.partition
                    .into_iter()
                    .for_each(|partition| sends.acks.entry(partition).or_default().fail(one.sent));
                if one.scheduled >= self.schedule.start {
                    self.produce.borrow_mut().record(second, now.since(one.scheduled));
                }
            }
            sends.unanswered += left;
            sends.refusals.count(Cause::RunEnded.into(), left);
        } else if left > 0 {
            sends.died += left;
            sends.refusals.count(Cause::ClientDied.into(), left);
        }
        self.count(sends, second, [0, 0, left]);
        sends.acks.values_mut().for_each(|acks| acks.close(now));
    }
}
