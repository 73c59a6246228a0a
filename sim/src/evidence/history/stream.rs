//! What a stream processing application did, and what its topics hold at the end.

use tribunal_engine::time::Duration;
use tribunal_stream_model::{FinalRead, Journal};

/// One application in one run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StreamHistory {
    /// What its instances did.
    pub journal: Journal,
    /// Its topics and offsets after its instances had stopped; `None` if they could not be read.
    pub read: Option<FinalRead>,
    /// How long after its timestamp a consumer received each committed result.
    pub delays: Vec<Duration>,
    /// The input records of a user's program that were acknowledged.
    pub inputs_written: usize,
    /// It is a function that still wrote when the run had to end.
    pub was_interrupted: bool,
}
