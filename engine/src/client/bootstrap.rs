//! Where a client finds its cluster, and how it gets in.

use tribunal_security::Security;

use super::Refusal;
use crate::id::Endpoint;

/// `bootstrap.servers` and `security.protocol`. A list of addresses converts to one with PLAINTEXT.
pub struct Bootstrap {
    pub(super) servers: Vec<Endpoint>,
    pub(super) security: Security,
    pub(super) refusal: Refusal,
}

impl From<Vec<Endpoint>> for Bootstrap {
    fn from(servers: Vec<Endpoint>) -> Bootstrap {
        Bootstrap { servers, security: Security::default(), refusal: Refusal::default() }
    }
}
