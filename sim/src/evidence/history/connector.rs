//! What is known of a connector and its database.

use tribunal_capture_model::{FinalRead, Journal};
use tribunal_engine::time::Duration;

/// One connector.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectorHistory {
    /// What the database committed, and what the connector sent.
    pub journal: Journal,
    /// Its topics at the end; `None` if they could not be read.
    pub read: Option<FinalRead>,
    /// How long it ran at the end without a fault, and with every change captured.
    pub idle_for: Option<Duration>,
}
