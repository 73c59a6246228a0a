//! Who may do what on a served node. A simulated node has none of this.

use std::collections::BTreeSet;

use crate::message::{Acl, Introduction, ScramCredential, ScramMechanism};

/// The part of a node's security that its state machine decides. TLS and logins are the shell's.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct AccessConfig {
    /// With `authorizer.class.name`.
    pub authorizer: Option<Authorizer>,
    /// Whether the controller must be told whose request a broker forwards: anybody has a name, or there is an authorizer.
    pub names_clients: bool,
    /// The active controller stores these and `initial_acls`, if the first of them is not stored.
    pub initial_credentials: Vec<(String, ScramMechanism, ScramCredential)>,
    /// See `initial_credentials`.
    pub initial_acls: Vec<Acl>,
}

/// The settings of Kafka's `StandardAuthorizer`.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Authorizer {
    /// `super.users`, each without `User:`.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_without_acl: bool,
}

impl Authorizer {
    /// How a node with this authorizer, or without one, introduces itself to the nodes that it calls.
    pub(crate) fn introduction(authorizer: Option<&Authorizer>, node: String) -> Introduction {
        let Authorizer { super_users, allows_without_acl } = authorizer.cloned().unwrap_or_default();
        let super_users = super_users.into_iter().collect();
        Introduction { node, has_authorizer: authorizer.is_some(), allows_without_acl, super_users }
    }
}
