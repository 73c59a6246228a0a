//! What a fault took from a file. A disk only reports it: the report is no event, and changes nothing.

use bytes::Bytes;
use tribunal_engine::storage::FileName;

use super::file::File;

/// What had been said of bytes that were not durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Promise {
    /// Nothing: they were never synced.
    None,
    /// A sync succeeded and did not write them.
    Lied,
    /// Their sync failed, so many nanoseconds into the run.
    Failed(u64),
}

/// A file had bytes that were not durable, or is gone.
#[derive(Clone, Debug)]
pub struct Loss {
    /// The file that lost them.
    pub file: FileName,
    /// What its process had been told about them.
    pub promise: Promise,
    /// Where an earlier sync ended, or 0.
    pub position: u64,
    /// The file as it was from there on.
    pub tail: Bytes,
    /// So many bytes of that are unchanged; `None` if the file was lucky and has them all.
    pub kept: Option<usize>,
}

/// Lets a fault strike that cannot change the bytes before `from`, and answers false if the file is gone. Reports what it took.
pub(super) fn observe(
    (name, file): (&FileName, &mut File),
    from: u64,
    strike: impl FnOnce(&mut File) -> bool,
) -> (bool, Option<Loss>) {
    let (tail, lied, failed) = (file.read(from, u64::MAX), file.lied, file.failed());
    let exists = strike(file);
    let left = if exists { file.read(from, u64::MAX) } else { Bytes::new() };
    let kept = tail.iter().zip(&left).take_while(|(before, after)| before == after).count();
    let promise = match failed {
        Some((_, at)) => Promise::Failed(at),
        None if lied.is_some_and(|end| from < end || !exists) => Promise::Lied,
        None => Promise::None,
    };
    let kept = (!exists || kept < tail.len()).then_some(kept);
    (
        exists,
        (!exists || !tail.is_empty()).then(|| Loss {
            file: name.clone(),
            promise,
            position: from,
            tail,
            kept,
        }),
    )
}
