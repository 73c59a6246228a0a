//! Reading the metrics of a client from elsewhere.

use std::fmt;

/// Reads the metrics of a client that is in use elsewhere. It does not keep the client alive.
pub struct MetricsReader<M>(Box<dyn Fn() -> Option<M>>);

impl<M> MetricsReader<M> {
    pub(super) fn new(read: impl Fn() -> Option<M> + 'static) -> Self {
        MetricsReader(Box::new(read))
    }

    /// The metrics now; `None` once the client is gone.
    #[must_use]
    pub fn read(&self) -> Option<M> {
        (self.0)()
    }
}

impl<M> fmt::Debug for MetricsReader<M> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("MetricsReader")
    }
}
