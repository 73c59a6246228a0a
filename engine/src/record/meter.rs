//! Counts what the codecs of a thread have worked on, so that a simulation can charge processor time for it.

#![expect(clippy::disallowed_methods, reason = "a simulation resets the count before it lets a task run")]

use std::cell::Cell;

use super::Compression;

thread_local! {
    static WORK: Cell<CodecWork> = const { Cell::new(CodecWork::NONE) };
    /// A simulation asks after every poll, and nearly always there is nothing to copy.
    static HAS_WORK: Cell<bool> = const { Cell::new(false) };
}

/// What one codec has worked on in one direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CodecAmount {
    /// The number of batches.
    pub batches: u64,
    /// Their bytes without compression.
    pub bytes: u64,
}

/// What each codec has worked on, in the order of [`Compression::ALL`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CodecWork {
    /// What it has compressed.
    pub compressed: [CodecAmount; 5],
    /// What it has decompressed.
    pub decompressed: [CodecAmount; 5],
}

impl CodecWork {
    const NONE: CodecWork = {
        let nothing = [CodecAmount { batches: 0, bytes: 0 }; 5];
        CodecWork { compressed: nothing, decompressed: nothing }
    };

    /// The work of this thread since the last call, if there was any.
    #[inline]
    #[must_use]
    pub fn take() -> Option<CodecWork> {
        HAS_WORK.replace(false).then(|| WORK.replace(CodecWork::NONE))
    }
}

/// Counts a batch of so many bytes without compression.
pub(super) fn count(
    codec: Compression,
    bytes: usize,
    direction: fn(&mut CodecWork) -> &mut [CodecAmount; 5],
) {
    if codec == Compression::None {
        return;
    }
    let mut work = WORK.get();
    let Some(amount) = direction(&mut work).get_mut(usize::from(codec.code().unsigned_abs())) else { return };
    *amount = CodecAmount {
        batches: amount.batches.saturating_add(1),
        bytes: amount.bytes.saturating_add(bytes as u64),
    };
    WORK.set(work);
    HAS_WORK.set(true);
}
