//! Producers with `rate = "unlimited"`. Like `kafka-producer-perf-test --throughput -1`, each sends until its buffer is full, and
//! then another record for each that completes.
//!
//! Every send takes simulated time, so a run advances even if all sends fail at once. A run keeps every record in memory, so these
//! producers stop at a limit.

use std::cell::Cell;

use tribunal_engine::time::Duration;
use tribunal_results::format;
use tribunal_scenario::limits::{UNLIMITED_BYTES_MAX, UNLIMITED_RECORDS_MAX, unlimited_max};

use super::Load;
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::{History, RecordId};

/// How long an application takes to send one record.
pub(super) const SEND_TIME: Duration = Duration::from_micros(1);
/// The records of so long a time are sent at once, which saves a timer for each.
pub(super) const BURST: Duration = Duration::from_micros(100);

/// What all unlimited producers of a run have sent.
#[derive(Debug, Default)]
pub(super) struct Volume {
    records: Cell<u64>,
    bytes: Cell<u64>,
}

impl Load {
    /// Counts a record of an unlimited producer.
    pub(super) fn count_unlimited(&self, record: RecordId) {
        let (volume, mut history) = (&self.counts.unlimited, self.history.borrow_mut());
        let value = history.send(record).map_or(0, |send| history.value_bytes(send));
        volume.records.set(volume.records.get() + 1);
        volume.bytes.set(volume.bytes.get() + value + history.header_bytes(record));
        if volume.records.get() >= UNLIMITED_RECORDS_MAX || volume.bytes.get() >= UNLIMITED_BYTES_MAX {
            history.limit_reached.get_or_insert(self.handle.now());
        }
    }

    /// Whether unlimited producers may send another record.
    pub(super) fn is_open_for_unlimited(&self) -> bool {
        self.handle.now() < self.stop_at.get() && self.history.borrow().limit_reached.is_none()
    }
}

/// Why a run has not tested what it was meant to, if a fault began after the unlimited producers had stopped.
pub(in crate::run) fn fault_without_load(history: &History, faults: &[FaultRecord]) -> Option<String> {
    let reached = history.limit_reached?;
    let late = faults.iter().filter_map(|fault| Some((fault.began?, &fault.name)));
    let (began, name) = late.filter(|(began, _)| reached <= *began).min()?;
    Some(format!(
        "producers with rate = \"unlimited\" stopped at the limit of {}, {} before fault {name}; start the fault \
         sooner, or set a rate",
        unlimited_max(),
        format::time(began.since(reached))
    ))
}
