//! What Linux writes to the device without being asked, and how it slows writers that are faster than the device.

use crate::latency::transfer_nanos;

/// `vm.dirty_expire_centisecs`, in nanoseconds.
const EXPIRE: u64 = 30_000_000_000;
/// `vm.dirty_writeback_centisecs`, in nanoseconds.
const INTERVAL: u64 = 5_000_000_000;

/// When the kernel writes a file that was first changed at `dirty_since`. It keeps one time for each file, and then writes all of it.
pub(super) fn due(dirty_since: u64) -> u64 {
    dirty_since.saturating_add(EXPIRE).next_multiple_of(INTERVAL)
}

/// The writes that the device has not caught up with.
#[derive(Debug)]
pub(crate) struct Dirty {
    /// Writers wait while there are more bytes than this (`vm.dirty_ratio`).
    pub(crate) limit: u64,
    /// When the device will have written everything.
    drained: u64,
}

impl Dirty {
    pub(super) fn unlimited() -> Dirty {
        Dirty { limit: u64::MAX, drained: 0 }
    }

    /// When a write of `bytes` bytes that begins now may return.
    pub(super) fn admit(&mut self, now: u64, bytes: u64, bytes_per_second: Option<u64>) -> u64 {
        if self.limit == u64::MAX {
            return now;
        }
        self.drained = self.drained.max(now).saturating_add(transfer_nanos(bytes, bytes_per_second));
        self.drained.saturating_sub(transfer_nanos(self.limit, bytes_per_second)).max(now)
    }

    /// The machine has lost its page cache.
    pub(super) fn clear(&mut self) {
        self.drained = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn a_file_is_written_at_the_first_interval_after_it_has_expired() {
        assert_eq!([0, 1, 5 * SECOND].map(due), [30 * SECOND, 35 * SECOND, 35 * SECOND]);
    }

    #[test]
    fn writes_are_free_up_to_the_limit_and_then_take_the_time_of_the_device() {
        let mut dirty = Dirty { limit: 200, drained: 0 };
        let returns = [0; 4].map(|now| dirty.admit(now, 100, Some(100)) / SECOND);
        assert_eq!(returns, [0, 0, 1, 2]);
        assert_eq!(dirty.admit(10 * SECOND, 100, Some(100)), 10 * SECOND);
    }
}
