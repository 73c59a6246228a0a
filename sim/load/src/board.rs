//! What the clients of a run share across threads.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU8, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_sim::evidence::history::RecordId;

use crate::client::Reading;
use crate::host::Access;
use crate::value::Values;
use crate::workload::{Place, Role, Workload};

/// How often the user has asked to stop.
#[derive(Clone, Default)]
pub struct Interrupts(Arc<AtomicU8>);

impl Interrupts {
    /// Counts one more, and returns their number.
    pub fn raise(&self) -> u8 {
        self.0.update(Relaxed, Relaxed, |count| count.saturating_add(1)).saturating_add(1)
    }

    /// Their number.
    #[must_use]
    pub fn count(&self) -> u8 {
        self.0.load(Relaxed)
    }
}

/// The bytes that all runs together may still write.
pub(crate) struct Budget {
    pub(crate) limit: u64,
    left: AtomicU64,
}

impl Budget {
    pub(crate) fn new(limit: u64) -> Budget {
        Budget { limit, left: limit.into() }
    }

    /// Whether there was room for so many.
    pub(crate) fn take(&self, bytes: u64) -> bool {
        self.left.try_update(Relaxed, Relaxed, |left| left.checked_sub(bytes)).is_ok()
    }

    pub(crate) fn give_back(&self, bytes: u64) {
        self.left.fetch_add(bytes, Relaxed);
    }

    pub(crate) fn left(&self) -> u64 {
        self.left.load(Relaxed)
    }
}

/// The times of a load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    /// The start of the warm-up, from which reports count.
    pub(crate) origin: Instant,
    /// Records that are scheduled from here on are timed.
    pub(crate) start: Instant,
    pub(crate) end: Instant,
    /// How long after the end overdue records are still sent.
    pub(crate) grace: Duration,
}

/// What one client shows of itself.
#[derive(Default)]
pub(crate) struct Status {
    pub(crate) is_running: AtomicBool,
    /// For a consumer, one more than the partitions in which it has a position; 0 until it has joined its group.
    pub(crate) positions: AtomicUsize,
    pub(crate) sent: AtomicU64,
    pub(crate) acked: AtomicU64,
    pub(crate) failed: AtomicU64,
    /// The highest produce latency since the progress line last took it, in nanoseconds.
    pub(crate) slowest: AtomicU64,
}

pub(crate) struct Board {
    pub(crate) workload: Arc<Workload>,
    pub(crate) access: Access,
    pub(crate) rng: Rng,
    pub(crate) values: Values,
    pub(crate) budget: Arc<Budget>,
    pub(crate) is_over_budget: AtomicBool,
    pub(crate) schedule: OnceLock<Schedule>,
    /// By client.
    pub(crate) status: Vec<Status>,
    /// The number of partitions of each topic.
    pub(crate) partitions: Vec<AtomicI32>,
    /// Whether consumers leave a backlog alone.
    pub(crate) holds_consumers: AtomicBool,
    /// Why the run cannot go on: a refused login or a missing right.
    pub(crate) failure: OnceLock<String>,
    /// By consumer table.
    readings: Vec<Mutex<Reading>>,
}

impl Board {
    pub(crate) fn new(workload: Arc<Workload>, access: Access, seed: u64, budget: Arc<Budget>) -> Board {
        let rng = Rng::from_seed(seed);
        Board {
            values: Values::new(workload.producers(), workload.style.sizes.clone(), rng.fork("values")),
            is_over_budget: false.into(),
            schedule: OnceLock::new(),
            status: workload.clients.iter().map(|_| Status::default()).collect(),
            partitions: workload.plan.topics.iter().map(|topic| topic.partitions.into()).collect(),
            holds_consumers: false.into(),
            failure: OnceLock::new(),
            readings: workload.plan.consumers.iter().map(|_| Mutex::default()).collect(),
            workload,
            access,
            rng,
            budget,
        }
    }

    pub(crate) fn reading(&self, table: usize) -> MutexGuard<'_, Reading> {
        self.readings[table].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the run, unless something else has.
    pub(crate) fn fail(&self, why: impl FnOnce() -> String) {
        self.failure.get_or_init(why);
    }

    /// The id and the scheduled time of a record that a producer of this run has sent.
    pub(crate) fn recognize(&self, record: &ConsumedRecord) -> Option<(RecordId, Instant)> {
        let (id, scheduled) = self.values.read(record.value.as_ref()?)?;
        (id.sequence < self.status[id.producer as usize].sent.load(Relaxed)).then_some((id, scheduled))
    }

    /// The sum of a count over all clients.
    pub(crate) fn total(&self, count: fn(&Status) -> &AtomicU64) -> u64 {
        self.status.iter().map(|status| count(status).load(Relaxed)).sum()
    }

    /// The clients with some role.
    pub(crate) fn clients(&self, has: impl Fn(Role) -> bool) -> impl Iterator<Item = (usize, &Status)> {
        self.status.iter().enumerate().filter(move |(client, _)| has(self.workload.clients[*client]))
    }

    /// The partitions that a consumer table reads.
    pub(crate) fn places_of(&self, table: usize) -> impl Iterator<Item = Place> {
        let topics = self.workload.plan.consumers[table].topics.iter().map(|name| self.workload.topic(name));
        topics.flat_map(|topic| {
            (0..self.partitions[topic].load(Relaxed)).map(move |partition| (topic, partition))
        })
    }

    /// The acknowledged records that a consumer table has not processed.
    pub(crate) fn lag(&self, table: usize) -> u64 {
        let (plan, topics) = (&self.workload.plan, &self.workload.plan.consumers[table].topics);
        let writes =
            |role| matches!(role, Role::Producer(own) if topics.contains(&plan.producers[own].topic));
        let acked: u64 = self.clients(writes).map(|(_, status)| status.acked.load(Relaxed)).sum();
        acked.saturating_sub(self.reading(table).done)
    }
}
