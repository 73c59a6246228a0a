//! What served nodes tell each other about their authorization, in tagged fields of ApiVersions that only Tribunal has.

use crate::codec::wire;

/// A node's authorization settings. Clients and simulated nodes have the default, which is not sent.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Introduction {
    /// Its name, such as `broker-1`.
    pub node: String,
    /// Whether `authorizer.class.name` is set. Without it, the other settings have no effect and keep their defaults.
    pub has_authorizer: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_without_acl: bool,
    /// `super.users`, each without `User:`.
    pub super_users: Vec<String>,
}

/// The response to an [`Introduction`].
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Agreement {
    /// False if the node has ignored the introduction.
    pub is_compared: bool,
    /// How the two nodes differ, and what to do, for a person. Empty if they agree.
    pub difference: String,
}

wire! {
    Introduction { node, has_authorizer, allows_without_acl, super_users }
    Agreement { is_compared, difference }
}
