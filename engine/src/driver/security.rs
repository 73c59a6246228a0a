//! TLS and SASL of one served process. A simulation has none.

use tribunal_security::Security;
use tribunal_security::server::ListenerSecurity;

use crate::machine::Lane;

/// What a process requires of its clients, and how it connects to other processes. The default is PLAINTEXT everywhere.
#[derive(Clone, Default, Debug)]
pub struct ProcessSecurity {
    /// One for each listener, in the order of its sockets.
    pub listeners: Vec<ListenerSecurity>,
    /// For the listener that brokers use.
    pub to_brokers: Security,
    /// For the controllers' listener.
    pub to_controllers: Security,
}

impl ProcessSecurity {
    pub(super) fn of_lane(&self, lane: Lane) -> &Security {
        match lane {
            Lane::Replication | Lane::Transactions | Lane::Markers => &self.to_brokers,
            Lane::Control | Lane::Metadata | Lane::Forwarding | Lane::Isr => &self.to_controllers,
        }
    }
}
