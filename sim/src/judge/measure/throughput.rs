//! The records and bytes per second that the cluster accepted from each producer.
//!
//! Records count if they were acknowledged during the load, or with acks=0 appended by the leader. What still waited in a buffer does
//! not. Bytes are those of values before compression, as in `kafka-producer-perf-test`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ProducerPlan;

use super::counts::unwritten_at;
use crate::evidence::history::{RecordId, Send};
use crate::run::RunOutcome;

/// What the clients of one producer wrote, in one run or in many.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Throughput {
    /// The number of records.
    pub records: u64,
    /// The size of their values.
    pub bytes: u64,
    /// The time in which they were written.
    pub time: Duration,
    /// Whether its rate is unlimited.
    pub is_unlimited: bool,
    /// When it stopped at the limit for unlimited rates, measured from the start of the load. Of many runs the earliest.
    pub limit_reached: Option<Duration>,
}

impl Throughput {
    /// Records per second.
    #[must_use]
    pub fn records_per_second(&self) -> u64 {
        self.per_second(self.records)
    }

    /// Bytes per second.
    #[must_use]
    pub fn bytes_per_second(&self) -> u64 {
        self.per_second(self.bytes)
    }

    fn per_second(&self, count: u64) -> u64 {
        let nanos = self.time.as_nanos();
        let rate = (u128::from(count) * 1_000_000_000 + nanos / 2).checked_div(nanos).unwrap_or(0);
        u64::try_from(rate).unwrap_or(u64::MAX)
    }

    /// Adds that of another run. The order of additions does not matter.
    pub fn add(&mut self, other: &Throughput) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.time += other.time;
        self.is_unlimited |= other.is_unlimited;
        self.limit_reached = self.limit_reached.into_iter().chain(other.limit_reached).min();
    }
}

/// By the name of the producer's table.
pub(super) fn measure(plan: &Plan, run: &RunOutcome) -> BTreeMap<String, Throughput> {
    let (start, end) = run.load();
    // The phase lasts longer if its end waits for a process that is stopping.
    let end = end.min(start.after(plan.run.duration));
    let start = start.after(plan.run.warm_up).min(end);
    let of_table = |table: &ProducerPlan| {
        let clients = run.history.producers.iter().zip(&run.history.sends);
        let own = clients.filter(|(client, _)| client.table.as_ref() == Some(&table.name));
        let acked = own.flat_map(|(_, sends)| sends).filter(|send| send.acknowledged().is_some());
        let stopped = run.history.limit_reached.filter(|_| table.is_unlimited());
        // After the limit, the buffers drain at full speed.
        let last = stopped.and_then(|_| acked.clone().filter_map(|send| send.completed).max());
        let mut throughput = until(run, acked, (start, last.map_or(end, |last| last.min(end))));
        throughput.is_unlimited = table.is_unlimited();
        throughput.limit_reached = stopped.map(|at| at.since(start));
        (table.name.clone(), throughput)
    };
    plan.producers.iter().map(of_table).collect()
}

fn until<'a>(
    run: &RunOutcome,
    acked: impl Iterator<Item = &'a Send>,
    (start, end): (Instant, Instant),
) -> Throughput {
    let mut unwritten: Option<BTreeSet<RecordId>> = None;
    let mut throughput = Throughput { time: end.since(start), ..Throughput::default() };
    for send in acked.filter(|send| send.completed.is_none_or(|at| (start..=end).contains(&at))) {
        let has_no_response = matches!(send.acknowledged(), Some((_, None)));
        if has_no_response
            && unwritten.get_or_insert_with(|| unwritten_at(run, end).collect()).contains(&send.record)
        {
            continue;
        }
        throughput.records += 1;
        throughput.bytes += run.history.value_bytes(send);
    }
    throughput
}
