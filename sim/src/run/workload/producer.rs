//! Producing clients: each sends its records at their scheduled times, and writes down every send with its outcome.
//!
//! One that is asked to stop does what an application does: it takes no more records, ends its transaction, and closes its client,
//! which sends what it has.

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{Either, select};
use futures_util::stream::{FuturesUnordered, StreamExt};
use futures_util::{FutureExt, select_biased};
use tribunal_engine::client::{BeginError, ClientError, Outcome, Producer, RecordMetadata, Transaction};
use tribunal_engine::config::{ProducerConfig, librdkafka};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::id::Endpoint;
use tribunal_engine::message::Acks;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant, Now, Timestamp};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Library, Pace, ProducerPlan, TransactionPlan, config_of_writer};

use super::arrivals::Arrivals;
use super::keys::KeyChoice;
use super::outgoing::Outgoing;
use super::transactions::{Draft, RESTART};
use super::unlimited::BURST;
use super::{Load, Members};
use crate::evidence::history::{ProducerInfo, RecordId, SendFailure, SendOutcome};
use crate::run::cluster::Cluster;

/// What a client does, the same after each of its boots.
#[derive(Clone)]
struct Client {
    load: Load,
    /// Tells when it is to stop.
    members: Members,
    kind: ProducerPlan,
    config: ProducerConfig,
    keys: KeyChoice,
    arrivals: Arrivals,
    /// With an unlimited rate, how many records may wait for their outcome.
    window: Option<usize>,
    name: String,
    index: u32,
    most_records: usize,
    bootstrap: Vec<Endpoint>,
    /// Draws the schedule; never reset, so that a restart does not repeat it.
    rng: std::cell::RefCell<Rng>,
    boots: std::cell::Cell<u64>,
    /// How long after the load it begins transactions. The run goes on for long enough to end the last one.
    backlog: Duration,
}

/// How long at most after the end of the load transactions are begun for records that were due before.
const BACKLOG_MAX: Duration = Duration::from_secs(10);

/// How many records one client of a kind sends in a run at most. The gaps between them are drawn: six standard deviations
/// more than the mean are nearly always enough.
pub(super) fn most_records(plan: &Plan, kind: &ProducerPlan) -> usize {
    let load = plan.run.duration;
    let intervals = match kind.pace {
        Pace::Constant => load.as_nanos() / kind.rate.interval().as_nanos().max(1),
        Pace::Steps(_) | Pace::Unlimited => (kind.mean_rate(load) * load.as_secs_f64()) as u128,
    };
    usize::try_from(intervals + 6 * intervals.isqrt() + 1).unwrap_or(usize::MAX)
}

pub(super) fn start(load: &Load, cluster: &mut Cluster, plan: &Plan, kind: &ProducerPlan, number: u32) {
    let name = format!("{}-{number}", kind.name);
    let info = ProducerInfo { name: name.clone(), table: Some(kind.name.clone()), acks: kind.config.acks };
    let index = load.add_producer(info);
    load.history.borrow_mut().noise.extend(kind.compresses_to.map(|millionths| (index, millionths)));
    let headers = kind.headers.iter().map(|(name, value)| (name.clone().into(), Some(value.clone().into())));
    load.history.borrow_mut().headers.extend((!kind.headers.is_empty()).then(|| (index, headers.collect())));
    let client = Rc::new(Client {
        load: load.clone(),
        members: cluster.members().clone(),
        kind: kind.clone(),
        config: config_of_writer(&kind.config, number, kind.transaction.is_some_and(|one| one.shares_id)),
        keys: KeyChoice::new(kind.keys),
        arrivals: Arrivals::new(kind, load.handle.now(), load.stop_at.get()),
        window: kind.is_unlimited().then(|| kind.records_per_buffer()),
        index,
        most_records: most_records(plan, kind),
        bootstrap: cluster.bootstrap(),
        rng: std::cell::RefCell::new(cluster.rng().fork(&format!("workload/{}/{number}", kind.name))),
        boots: std::cell::Cell::new(0),
        backlog: BACKLOG_MAX.min(plan.settle_max() / 2),
        name: name.clone(),
    });
    let client = std::cell::RefCell::new(client);
    let process = move |platform| -> std::pin::Pin<Box<dyn Future<Output = ()>>> {
        client.replace_with(|before| before.with_its_settings(number));
        Box::pin(client.borrow().clone().run(platform))
    };
    cluster.run_client(&name, Rc::new(process));
}

impl Client {
    /// The client with the settings that a fault has given it.
    fn with_its_settings(self: &Rc<Self>, number: u32) -> Rc<Client> {
        let Some(properties) = self.members.settings(&self.name) else { return Rc::clone(self) };
        let table =
            ProducerConfig::from_properties(&properties).expect("the settings of the fault are valid");
        let config = config_of_writer(&table, number, self.kind.transaction.is_some_and(|one| one.shares_id));
        // Its records are judged by the weakest `acks` that it has had.
        let acks = &mut self.load.history.borrow_mut().producers[self.index as usize].acks;
        if *acks == Acks::All || config.acks == Acks::None {
            *acks = config.acks;
        }
        Rc::new(Client {
            config,
            kind: ProducerPlan { properties, config: table, ..self.kind.clone() },
            ..Client::clone(self)
        })
    }

    async fn run(self: Rc<Self>, platform: SimPlatform) {
        self.boots.set(self.boots.get() + 1);
        if self.boots.get() > 1 {
            self.load.begins_anew(self.index);
        }
        let _guard = self.load.death_guard(self.index);
        let stream = self.rng.borrow().fork(&format!("client/{}", self.boots.get()));
        if let Some(transactions) = self.kind.transaction {
            let _busy = self.load.counts.in_transactions.clone();
            return self.run_in_transactions(&platform, transactions, &stream).await;
        }
        let producer = self.producer(&platform, stream);
        let mut sends = FuturesUnordered::new();
        let mut next = self.after(self.load.handle.now());
        while next < self.load.stop_at.get() && self.comes_to(next, &platform, &mut sends).await {
            let record = self.draft(platform.clock().now(), next);
            sends.push(told(record.id, &self.config, record.send(&producer)));
            platform.clock().finish_codecs().await;
            next = self.after(next);
        }
        let flush = async {
            self.members.leave_asked(&self.name).await;
            self.load.flush(self.index, &producer).await;
        };
        let answers = async {
            while let Some((record, outcome)) = sends.next().await {
                self.load.completed(record, outcome);
            }
        };
        if let Either::Right(((), answers)) = select(pin!(answers), pin!(flush)).await {
            answers.await;
        }
    }

    /// Waits for the time of the next record, and writes down the answers meanwhile. False if it is asked to stop before.
    async fn comes_to<F: Future<Output = (RecordId, SendOutcome)>>(
        &self,
        next: Instant,
        platform: &SimPlatform,
        sends: &mut FuturesUnordered<F>,
    ) -> bool {
        if let Some(window) = self.window {
            return self.gets_room(next, window, platform, sends).await;
        }
        let mut alarm = pin!(platform.clock().sleep(next.since(self.load.handle.now())).fuse());
        let mut asked = pin!(self.members.leave_asked(&self.name).fuse());
        loop {
            select_biased! {
                // Answers first: with a backlog it is always time for the next record.
                (record, outcome) = sends.select_next_some() => self.load.completed(record, outcome),
                () = asked => return false,
                () = alarm => return true,
            }
        }
    }

    /// The same with an unlimited rate: it waits until fewer than `window` records have no outcome, or the load is over.
    async fn gets_room<F: Future<Output = (RecordId, SendOutcome)>>(
        &self,
        next: Instant,
        window: usize,
        platform: &SimPlatform,
        sends: &mut FuturesUnordered<F>,
    ) -> bool {
        while self.load.is_open_for_unlimited() {
            let (now, has_room) = (self.load.handle.now(), sends.len() < window);
            if has_room && next.since(now) <= BURST {
                return true;
            }
            let until = if has_room { next } else { self.load.stop_at.get() };
            let mut alarm = pin!(platform.clock().sleep(until.since(now)).fuse());
            let mut asked = pin!(self.members.leave_asked(&self.name).fuse());
            select_biased! {
                () = asked => break,
                (record, outcome) = sends.select_next_some() => self.load.completed(record, outcome),
                () = alarm => {}
            }
        }
        false
    }

    fn producer(&self, platform: &SimPlatform, rng: Rng) -> Producer<SimPlatform> {
        let config = Library::of(&self.kind.properties, self.kind.java).producer(self.config.clone());
        let producer = Producer::start(platform.clone(), self.bootstrap.clone(), &self.name, config, rng)
            .with_ack_timeout(librdkafka::ack_timeout(&self.kind.properties));
        self.load.watch_producer(&self.kind.name, producer)
    }

    /// The time of the record after the one that was scheduled for `last`.
    fn after(&self, last: Instant) -> Instant {
        self.arrivals.after(last, self.load.handle.now(), &mut self.rng.borrow_mut())
    }

    /// Whether another transaction begins for the record that is due at `next`. One transaction after the other may be slower than
    /// what is asked for: that ends some time after the load.
    fn goes_on(&self, next: Instant) -> bool {
        let stop = self.load.stop_at.get();
        next < stop
            && self.load.handle.now() < stop.after(self.backlog)
            && !self.members.must_leave(&self.name)
            && (self.window.is_none() || self.load.is_open_for_unlimited())
    }

    /// Writes one transaction after the other. A producer that has lost its name is started again after a while.
    async fn run_in_transactions(&self, platform: &SimPlatform, plan: TransactionPlan, stream: &Rng) {
        let mut next = self.after(self.load.handle.now());
        let mut lives = 0_u64;
        while self.goes_on(next) {
            lives += 1;
            let producer = self.producer(platform, stream.fork(&format!("life/{lives}")));
            next = self.write_transactions(platform, plan, producer, next).await;
            if self.goes_on(next) {
                platform.clock().sleep(RESTART).await;
                self.load.begins_anew(self.index);
            }
        }
    }

    /// Writes until the load stops, or another producer has the name. Gives when the next record is due.
    async fn write_transactions(
        &self,
        platform: &SimPlatform,
        plan: TransactionPlan,
        mut producer: Producer<SimPlatform>,
        mut next: Instant,
    ) -> Instant {
        let id = self.config.transactional_id.clone().unwrap_or_default();
        while self.goes_on(next) {
            let due = platform.clock().sleep(next.since(self.load.handle.now()));
            if let Either::Left(_) = select(pin!(self.members.leave_asked(&self.name)), pin!(due)).await {
                break;
            }
            let transaction = match producer.begin().await {
                Ok(transaction) => transaction,
                Err(BeginError::Lost(_)) => return next,
                Err(_) => {
                    rest_after_refusal(platform, &self.config).await;
                    continue;
                }
            };
            let number = self.load.began(self.index, &id, &transaction);
            next = self.write_one(platform, plan, transaction, number, next).await;
        }
        producer.close().await;
        next
    }

    async fn write_one(
        &self,
        platform: &SimPlatform,
        plan: TransactionPlan,
        transaction: Transaction<'_, SimPlatform>,
        number: usize,
        mut next: Instant,
    ) -> Instant {
        let (records, aborts) = {
            let mut rng = self.rng.borrow_mut();
            let records = rng.between(u64::from(plan.records.0), u64::from(plan.records.1));
            (records, rng.chance(plan.abort))
        };
        let wait = plan.wait.at(self.rng.borrow_mut().unit());
        let mut sends = FuturesUnordered::new();
        for place in 0..records {
            // An application does not leave its transaction open while it has nothing to send.
            let pauses = || self.arrivals.pauses(self.load.handle.now(), next);
            if place > 0 && (pauses() || !self.comes_to(next, platform, &mut sends).await)
                || next >= self.load.stop_at.get()
            {
                break;
            }
            let record = self.draft(platform.clock().now(), next);
            self.load.sent_in(number, record.id);
            sends.push(told(record.id, &self.config, record.send_in(&transaction)));
            platform.clock().finish_codecs().await;
            next = self.after(next);
        }
        // What is sent is sent: an application that changes its mind looks at the answers first.
        while (aborts || !wait.is_zero())
            && let Some((record, outcome)) = sends.next().await
        {
            self.load.completed(record, outcome);
        }
        if !wait.is_zero() {
            platform.clock().sleep(wait).await;
            self.load.history.borrow_mut().rested.entry(self.index).or_default().push(self.load.handle.now());
        }
        let end = async {
            if aborts {
                transaction.abort().await;
                return None;
            }
            self.load.asks_for_commit(number);
            Some(transaction.commit().await)
        };
        let mut end = pin!(end.fuse());
        let outcome = loop {
            select_biased! {
                (record, outcome) = sends.select_next_some() => self.load.completed(record, outcome),
                outcome = end => break outcome,
            }
        };
        self.load.ended(number, outcome.as_ref());
        while let Some((record, outcome)) = sends.next().await {
            self.load.completed(record, outcome);
        }
        next
    }

    /// What is due during a `wait` counts from its end: the scenario asks for it. A longer delay is a backlog, and counts.
    fn after_wait(&self, due: Instant) -> Option<Instant> {
        let wait = self.kind.transaction?.wait.max();
        let rested = *self.load.history.borrow().rested.get(&self.index)?.last()?;
        Some(rested.clamp(due, due.after(wait)))
    }

    /// The timestamp of a record that is sent now.
    fn event_time(&self, now: Now) -> Timestamp {
        let mut rng = self.rng.borrow_mut();
        let late = self.kind.disorder.filter(|disorder| rng.below(1_000_000) < disorder.millionths.into());
        let by = late
            .map_or(0, |disorder| i64::try_from(disorder.by.at(rng.unit()).as_millis()).unwrap_or(i64::MAX));
        if by == 0 { now.wall } else { Timestamp(now.wall.0.saturating_sub(by).max(0)) }
    }

    /// The next record of the schedule.
    fn draft(&self, now: Now, intended: Instant) -> Outgoing {
        let (size, key) = {
            let mut rng = self.rng.borrow_mut();
            let size = rng.between(self.kind.value_size.min, self.kind.value_size.max);
            let key = self.keys.draw(&mut rng);
            let is_tombstone = self.kind.tombstones > 0 && rng.below(1_000_000) < self.kind.tombstones.into();
            ((!is_tombstone).then(|| usize::try_from(size).unwrap_or(usize::MAX)), key)
        };
        // A closed loop has no schedule that a record could be late for.
        let intended = match self.window {
            Some(_) => self.load.handle.now(),
            None => self.after_wait(intended).unwrap_or(intended),
        };
        let timestamp = self.event_time(now);
        let draft = Draft { topic: self.kind.topic.clone(), intended, key, size, timestamp };
        super::room_for(&mut self.load.history.borrow_mut().sends[self.index as usize], self.most_records);
        let record = self.load.hand_out(self.index, draft);
        if timestamp < now.wall {
            let by = Duration::from_millis(now.wall.0.abs_diff(timestamp.0));
            self.load.history.borrow_mut().backdated.insert(record.id, by);
        }
        if self.window.is_some() {
            self.load.count_unlimited(record.id);
        }
        record
    }
}

/// An application waits a moment before it tries again to begin a transaction. With `max.block.ms=0` no time would pass otherwise.
pub(super) async fn rest_after_refusal(platform: &SimPlatform, config: &ProducerConfig) {
    platform.clock().sleep(config.retry_backoff.max(Duration::from_millis(1))).await;
}

/// What becomes of a record that is sent.
pub(super) fn told<F: Future<Output = Outcome<RecordMetadata>>>(
    record: RecordId,
    config: &ProducerConfig,
    sent: F,
) -> impl Future<Output = (RecordId, SendOutcome)> + use<F> {
    let buffer = config.buffer_memory;
    sent.map(move |outcome| match outcome {
        // The error has the limit, and not its name.
        Outcome::Failed(ClientError::RecordTooLarge { bytes_max, .. }) if bytes_max == buffer => {
            (record, SendOutcome::Failed(SendFailure::OverBuffer(buffer)))
        }
        outcome => (record, outcome_of(outcome)),
    })
}

pub(super) fn outcome_of(outcome: Outcome<RecordMetadata>) -> SendOutcome {
    match outcome {
        Outcome::Ok(RecordMetadata { partition, offset }) => SendOutcome::Acknowledged { partition, offset },
        Outcome::Failed(error) => SendOutcome::Failed(SendFailure::Error(error)),
        Outcome::Unknown(error) => SendOutcome::Unknown(SendFailure::Error(error)),
    }
}
