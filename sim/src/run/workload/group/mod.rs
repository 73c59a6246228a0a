//! Members of consumer groups: each polls, works on what it was given, and commits as the scenario says.
//!
//! A member is a process on a host of its own. It processes one record after the other in the loop that polls, as most
//! applications do, so that slow work delays its next poll; only with `commit = "auto-async"` another task does the
//! work. It obeys what faults ask of it ([`Members`]), and writes down what it saw ([`MemberRecorder`]).

mod listener;
mod pipeline;
mod recorder;
#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::ops::Range;
use std::pin::{Pin, pin};
use std::rc::Rc;

use futures_util::FutureExt as _;
use tokio::sync::Notify;
use tribunal_engine::client::{ConsumedRecord, Consumer, Offsets, Position};
use tribunal_engine::config::{ConsumerConfig, GroupProtocol};
use tribunal_engine::driver::{Clock as _, Platform as _, Spawner as _};
use tribunal_engine::id::{Endpoint, TopicPartition};
use tribunal_engine::rng::Rng;
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::distribution::Distribution;
use tribunal_scenario::plan::{Commit, ConsumerPlan, GroupPlan};

use self::listener::Listener;
use self::pipeline::{Answers, Ended, Output};
use self::recorder::MemberRecorder;
use super::consumer::config_of;
use super::transactions::RESTART;
use super::{Busy, Load, Members};
use crate::run::cluster::Cluster;

/// How long one poll waits for records.
const POLL: Duration = Duration::from_millis(500);
/// How long a member that leaves may take to say goodbye (Kafka's default of `close`).
const GOODBYE: Duration = Duration::from_secs(30);

/// What every boot of a member has in common.
#[derive(Clone)]
struct Member {
    load: Load,
    members: Members,
    bootstrap: Vec<Endpoint>,
    host: String,
    kind: ConsumerPlan,
    group: GroupPlan,
    config: ConsumerConfig,
    variant: ProtocolVariant,
    partitions: Vec<TopicPartition>,
    output: Option<Output>,
    /// Logs have markers, over which positions move without a record.
    has_markers: bool,
}

/// Starts every member of a group; those that faults add come later.
pub(super) fn start(load: &Load, cluster: &mut Cluster, plan: &Plan, kind: &ConsumerPlan) {
    let Some(group) = &kind.group else { return };
    let hosts = kind.hosts();
    for (number, host) in hosts.iter().cloned().enumerate() {
        let rack = plan.cluster.rack_of_client(&kind.name, number).map(str::to_owned);
        let member = Member {
            load: load.clone(),
            members: cluster.members().clone(),
            bootstrap: cluster.bootstrap(),
            host: host.clone(),
            config: config_of(kind, &host, rack.as_deref(), cluster.members()),
            kind: kind.clone(),
            group: group.clone(),
            variant: plan.protocol,
            partitions: Load::all_partitions_of(plan, &kind.topics),
            output: Output::new(load, kind, &host, number),
            has_markers: plan.has_transactions(),
        };
        // After it has failed back, it also reads the copies of what was written in other sites.
        let returned = plan.sites.group_in(&kind.name, plan.sites.own).map(|back| Member {
            kind: ConsumerPlan { topics: back.topics.clone(), ..kind.clone() },
            partitions: Load::all_partitions_of(plan, &back.topics),
            ..member.clone()
        });
        // A member that is added later reads the same topics as the first.
        let first = hosts[0].clone();
        let stream = cluster.rng().fork(&format!("consumer/{host}"));
        let boots = Cell::new(0_u64);
        let spread =
            if number < group.members as usize { start_spread(plan, &member.config) } else { Duration::ZERO };
        let process = move |platform: SimPlatform| {
            boots.set(boots.get() + 1);
            let member = returned.as_ref().filter(|_| member.members.has_moved(&first)).unwrap_or(&member);
            let stream = stream.fork(&format!("boot/{}", boots.get()));
            let guard = member.output.as_ref().map(|output| output.begin(boots.get() > 1));
            let is_late = boots.get() == 1 && !spread.is_zero();
            let late = is_late.then(|| stream.fork("start").duration(Duration::ZERO, spread));
            let config = config_of(&member.kind, &member.host, rack.as_deref(), &member.members);
            let life = live(Member { config, ..member.clone() }, platform.clone(), stream);
            let work: Pin<Box<dyn Future<Output = ()>>> = Box::pin(async move {
                let _guard = guard;
                if let Some(late) = late {
                    platform.clock().sleep(late).await;
                }
                life.await;
            });
            work
        };
        cluster.run_client(&host, Rc::new(process));
    }
}

/// Within how long the first members of a group start, before the load.
///
/// With KIP-848 a member learns of a change at its next heartbeat, and keeps the rhythm that it began with. Members that began in the
/// same millisecond would hand partitions over sooner than those of any real group. A classic rebalance sets all rhythms anew.
fn start_spread(plan: &Plan, config: &ConsumerConfig) -> Duration {
    match config.membership.as_ref().map(|membership| membership.group_protocol) {
        Some(GroupProtocol::Consumer) => plan.cluster.config.group.consumer_heartbeat_interval,
        Some(GroupProtocol::Classic) | None => Duration::ZERO,
    }
}

/// One boot of a member, until it is asked to leave or the group has no place for it.
async fn live(member: Member, platform: SimPlatform, stream: Rng) {
    let Some(output) = member.output.as_ref().filter(|_| member.group.commit == Commit::InTransaction) else {
        return read_on(&member, platform, &stream).await;
    };
    let (mut lives, mut fenced) = (0_u64, None);
    loop {
        lives += 1;
        let stream = stream.fork(&format!("life/{lives}"));
        match pipeline::exactly_once(&member, output, platform.clone(), &stream, fenced).await {
            Ended::Left => return,
            // Somebody starts it again.
            Ended::Fenced => {
                fenced = Some(member.load.handle.now());
                platform.clock().sleep(RESTART).await;
            }
        }
    }
}

/// A member that commits without a transaction.
async fn read_on(member: &Member, platform: SimPlatform, stream: &Rng) {
    let recorder = MemberRecorder::begin(&member.load, &member.group.id, &member.host, &member.partitions);
    let _end = recorder.end_guard();
    let rng = stream.fork("client");
    let consumer =
        Consumer::start(platform.clone(), member.bootstrap.clone(), &member.host, member.config.clone(), rng)
            .with_variant(member.variant);
    member.load.watch_consumer(&member.kind.name, &consumer);
    let uncommitted = Rc::new(RefCell::new(Offsets::new()));
    let listener = Listener::new(recorder.clone(), uncommitted.clone());
    consumer
        .subscribe(member.kind.topics.clone(), listener)
        .expect("the plan names the group, and a member that has just started was not refused");
    let writer = member.output.as_ref().map(|output| (output, output.producer(member, &platform, stream)));
    let worker = Rc::new(Worker::new(member, &recorder, platform.clone(), stream.fork("work")));
    let process = async |records: &[ConsumedRecord], deliveries: Range<usize>, insists: bool| {
        let Some((output, producer)) = &writer else { return worker.process(deliveries).await };
        // Each result is sent when its record is done, so that a member that dies may leave some of a poll behind.
        let mut answers = Answers::new(&member.load);
        for (delivery, record) in deliveries.zip(records) {
            answers.during(worker.process(delivery..delivery + 1)).await;
            answers.expect(record, output.send(&platform, producer, record));
        }
        loop {
            answers.during(output.flush(producer)).await;
            let unwritten = answers.rest().await;
            if !insists || unwritten.is_empty() {
                return;
            }
            // An application that must not lose anything sends it again.
            platform.clock().sleep(output.config.retry_backoff).await;
            for record in unwritten {
                answers.expect(record, output.send(&platform, producer, record));
            }
        }
    };
    if member.group.commit == Commit::AutoAsync {
        worker.clone().work_aside();
    }
    let mut passed = Offsets::new();
    while let Some(records) = poll(member, &consumer, &recorder).await {
        if recorder.was_refused() {
            break;
        }
        let deliveries = recorder.delivered(&records);
        let commits = matches!(member.group.commit, Commit::AfterProcessing | Commit::BeforeProcessing);
        if commits && member.has_markers && records.is_empty() {
            // Otherwise the group would seem to lag for ever.
            let moved = consumer.positions().into_iter().filter(|(partition, position)| {
                passed.get(partition).is_some_and(|before: &Position| before.offset < position.offset)
            });
            uncommitted.borrow_mut().extend(moved);
        }
        passed.extend(behind(&records));
        passed.extend(uncommitted.borrow().clone());
        match member.group.commit {
            Commit::AfterProcessing => {
                process(&records, deliveries, true).await;
                uncommitted.borrow_mut().extend(behind(&records));
                commit(&consumer, &recorder, &uncommitted).await;
            }
            Commit::BeforeProcessing => {
                let _in_hand = worker.holds(&deliveries);
                uncommitted.borrow_mut().extend(behind(&records));
                commit(&consumer, &recorder, &uncommitted).await;
                // Who could not commit leaves them to whoever gets them now.
                if uncommitted.borrow().is_empty() {
                    process(&records, deliveries, false).await;
                }
            }
            Commit::Auto | Commit::Never | Commit::InTransaction => worker.process(deliveries).await,
            Commit::AutoAsync => worker.hand_over(deliveries),
        }
    }
    // An automatic commit may end while the consumer closes.
    recorder.during(&consumer.handle(), consumer.close(GOODBYE)).await;
}

/// The next records; `None` when the member is to leave.
async fn poll(
    member: &Member,
    consumer: &Consumer<SimPlatform>,
    recorder: &MemberRecorder,
) -> Option<Vec<ConsumedRecord>> {
    let mut leave = pin!(member.members.leave_asked(&member.host).fuse());
    let mut records = pin!(recorder.during(consumer, consumer.poll(POLL)).fuse());
    futures_util::select_biased! {
        () = leave => None,
        records = records => Some(records),
    }
}

/// The positions behind the records.
fn behind(records: &[ConsumedRecord]) -> Offsets {
    let position = |record: &ConsumedRecord| {
        let next = Position { offset: record.offset.next(), leader_epoch: record.leader_epoch };
        (record.partition.clone(), next)
    };
    records.iter().map(position).collect()
}

/// How far a commit of the consumer's `positions` goes over the records. The position follows the last batch of a
/// fetch, as in Kafka, so it may lie before a record whose offset has rotted.
fn committed_behind(records: &[ConsumedRecord], positions: &Offsets) -> Offsets {
    let lower = |(partition, mut next): (TopicPartition, Position)| {
        next.offset = next.offset.min(positions.get(&partition)?.offset);
        Some((partition, next))
    };
    behind(records).into_iter().filter_map(lower).collect()
}

/// Commits what is not committed; what could not be is left for the callback that gives the partitions up.
async fn commit(consumer: &Consumer<SimPlatform>, recorder: &MemberRecorder, uncommitted: &RefCell<Offsets>) {
    let offsets = uncommitted.borrow().clone();
    if offsets.is_empty() {
        return;
    }
    let sent = recorder.commits(&offsets);
    let outcome = consumer.commit_sync(Some(offsets)).await;
    recorder.committed(sent, &outcome);
    if outcome.ok().is_some() {
        uncommitted.borrow_mut().clear();
    }
}

/// Works on records, one after the other.
struct Worker {
    platform: SimPlatform,
    members: Members,
    host: String,
    work: Distribution,
    rng: RefCell<Rng>,
    recorder: MemberRecorder,
    /// Records for the task that works beside the loop.
    queue: RefCell<VecDeque<Range<usize>>>,
    filled: Notify,
}

impl Worker {
    fn new(member: &Member, recorder: &MemberRecorder, platform: SimPlatform, rng: Rng) -> Worker {
        Worker {
            platform,
            members: member.members.clone(),
            host: member.host.clone(),
            work: member.group.work,
            rng: RefCell::new(rng),
            recorder: recorder.clone(),
            queue: RefCell::default(),
            filled: Notify::new(),
        }
    }

    async fn process(&self, deliveries: Range<usize>) {
        for delivery in deliveries {
            let planned = self.work.at(self.rng.borrow_mut().unit());
            let time = planned * self.members.work_factor(&self.host);
            // Probes come to all partitions at once. As work they could exceed timeouts that the load never does.
            if !time.is_zero() && !self.recorder.is_probe(delivery) {
                self.platform.clock().sleep(time).await;
            }
            self.recorder.processed(delivery);
        }
    }

    /// Makes the run wait for the work on these records.
    fn holds(&self, deliveries: &Range<usize>) -> Option<Busy> {
        (!deliveries.is_empty() && !self.work.max().is_zero()).then(|| self.recorder.takes_in_hand())
    }

    fn hand_over(&self, deliveries: Range<usize>) {
        if !deliveries.is_empty() {
            self.queue.borrow_mut().push_back(deliveries);
            self.filled.notify_one();
        }
    }

    fn work_aside(self: Rc<Self>) {
        let spawner = self.platform.spawner().clone();
        spawner.spawn("worker", async move {
            loop {
                let next = self.queue.borrow_mut().pop_front();
                match next {
                    Some(deliveries) => {
                        let _in_hand = self.holds(&deliveries);
                        self.process(deliveries).await;
                    }
                    None => self.filled.notified().await,
                }
            }
        });
    }
}
