//! Compares the epoch checkpoint with a segment that is not scanned at boot. The file has no checksum. A leader that believes a wrong
//! one tells its followers to cut off what they have just copied from it, again and again.
//!
//! Epochs only rise. So a few heads are enough: those around each place where the checkpoint lets an epoch begin, and the last one.

use super::epoch_cache::EpochCache;
use super::scan::read_bytes;
use super::segment::Segment;
use crate::offset::Offset;
use crate::record::{BatchHead, batch_heads};
use crate::storage::{Disk, DiskError};

/// Bytes asked for at a time: enough to get from one entry of the index to the next, unless `index.interval.bytes` was raised.
const READ_BYTES: u64 = 8 * 1024;

/// Where a batch begins that contradicts `stored`, if one does. `start` is the log start offset: no epoch is known before it.
pub(super) async fn disputed<D: Disk>(
    disk: &D,
    segment: &Segment,
    is_last: bool,
    stored: &EpochCache,
    start: Offset,
) -> Result<Option<Offset>, DiskError> {
    let differs = |head: &&BatchHead| {
        let mut ends = [head.base, head.next.plus(-1)].into_iter();
        ends.any(|offset| start <= offset && stored.epoch_at(offset) != Some(head.epoch))
    };
    let entries = stored.entries();
    for entry in entries.iter().filter(|it| segment.base <= it.start && (it.start <= segment.end || is_last))
    {
        let heads = heads_up_to(disk, segment, entry.start).await?;
        // Another epoch in any other head is damage of that head.
        let mut witnesses = heads.iter().filter(|head| entry.start < head.next || head.epoch == entry.epoch);
        if let Some(head) = witnesses.find(differs) {
            return Ok(Some(head.base));
        }
    }
    // The file may lack its last epochs.
    if is_last && entries.last().is_none_or(|last| last.start < segment.end) {
        return Ok(heads_up_to(disk, segment, segment.end)
            .await?
            .last()
            .filter(differs)
            .map(|head| head.base));
    }
    Ok(None)
}

/// The heads from one before `offset` to the first that reaches it. They end at damage, which is told when it is read.
async fn heads_up_to<D: Disk>(
    disk: &D,
    segment: &Segment,
    offset: Offset,
) -> Result<Vec<BatchHead>, DiskError> {
    let mut heads: Vec<BatchHead> = Vec::new();
    let mut position = segment.offsets.floor(offset.plus(-1));
    while position < segment.bytes {
        let known = heads.len();
        let content =
            read_bytes(disk, &segment.file, position, READ_BYTES.min(segment.bytes - position)).await?;
        for (_, head) in batch_heads(&content).map_while(Result::ok) {
            if head.base < heads.last().map_or(segment.base, |before| before.next) || head.next > segment.end
            {
                return Ok(heads);
            }
            let reaches = offset < head.next;
            position += head.size as u64;
            heads.push(head);
            if reaches {
                return Ok(heads);
            }
        }
        if heads.len() == known {
            break;
        }
    }
    Ok(heads)
}
