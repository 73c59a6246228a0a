//! Access control lists, and the requests that describe, create and delete them (KIP-140, KIP-290).

use crate::codec::{Io, Outcome, Wire, wire};
use crate::error::ErrorCode;

/// Enums of one byte, in which 0 and any other unknown code is `Unknown`.
macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident { $($variant:ident = $code:literal),* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
        #[repr(i8)]
        #[expect(missing_docs, reason = "the names are Kafka's")]
        pub enum $name {
            #[default]
            Unknown = 0,
            $($variant = $code,)*
        }

        impl From<i8> for $name {
            fn from(code: i8) -> $name {
                match code { $($code => $name::$variant,)* _ => $name::Unknown }
            }
        }

        impl $crate::codec::Wire for $name {
            fn exchange(&mut self, io: &mut $crate::codec::Io<'_>) -> $crate::codec::Outcome {
                let mut code = *self as i8;
                $crate::codec::Wire::exchange(&mut code, io).map(|()| *self = code.into())
            }
        }
    )*};
}
pub(super) use codes;

codes! {
    /// What an ACL is about. `Any` is for filters.
    ResourceType { Any = 1, Topic = 2, Group = 3, Cluster = 4, TransactionalId = 5, DelegationToken = 6, User = 7 }
    /// How an ACL names resources. `Any` and `Match` are for filters.
    PatternType { Any = 1, Match = 2, Literal = 3, Prefixed = 4 }
    /// What is done with a resource. `Any` is for filters.
    AclOperation {
        Any = 1, All = 2, Read = 3, Write = 4, Create = 5, Delete = 6, Alter = 7, Describe = 8, ClusterAction = 9,
        DescribeConfigs = 10, AlterConfigs = 11, IdempotentWrite = 12, CreateTokens = 13, DescribeTokens = 14,
        TwoPhaseCommit = 15
    }
    /// Whether an ACL allows or denies. `Any` is for filters.
    AclPermission { Any = 1, Deny = 2, Allow = 3 }
}

/// The resources that an ACL is about.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct ResourcePattern {
    pub resource_type: ResourceType,
    pub pattern_type: PatternType,
    pub name: String,
}

impl ResourcePattern {
    /// The name of the only resource of the type `Cluster`.
    pub const CLUSTER: &str = "kafka-cluster";
    /// As a literal name, a user's name or a host, it stands for all.
    pub const WILDCARD: &str = "*";
}

/// Who may, or may not, do what from where.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct AclEntry {
    pub principal: String,
    pub host: String,
    pub operation: AclOperation,
    pub permission: AclPermission,
}

/// One ACL.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct Acl {
    pub pattern: ResourcePattern,
    pub entry: AclEntry,
}

/// Selects ACLs. `None` selects all.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct AclFilter {
    pub resource_type: ResourceType,
    pub name: Option<String>,
    pub pattern_type: PatternType,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: AclOperation,
    pub permission: AclPermission,
}

/// DescribeAcls.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DescribeAclsRequest {
    /// Which ones.
    pub filter: AclFilter,
}

/// The response to DescribeAcls.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DescribeAclsResponse {
    pub error: ErrorCode,
    pub error_message: Option<String>,
    pub resources: Vec<DescribedAcls>,
}

/// The ACLs of one pattern.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DescribedAcls {
    pub pattern: ResourcePattern,
    pub entries: Vec<AclEntry>,
}

/// CreateAcls.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreateAclsRequest {
    /// One that exists stays as it is.
    pub acls: Vec<Acl>,
}

/// The response to CreateAcls.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreateAclsResponse {
    /// For each ACL, an error and its message.
    pub results: Vec<(ErrorCode, Option<String>)>,
}

/// DeleteAcls.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DeleteAclsRequest {
    /// Which ones.
    pub filters: Vec<AclFilter>,
}

/// The response to DeleteAcls.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DeleteAclsResponse {
    /// One for each filter.
    pub results: Vec<DeletedAcls>,
}

/// What one filter has deleted.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DeletedAcls {
    pub error: ErrorCode,
    pub error_message: Option<String>,
    pub acls: Vec<DeletedAcl>,
}

/// One ACL that a filter has selected.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DeletedAcl {
    pub error: ErrorCode,
    pub error_message: Option<String>,
    pub acl: Acl,
}

impl Wire for DescribeAclsRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.filter.exchange(io)
    }
}

wire! {
    AclFilter { resource_type, name, pattern_type, principal, host, operation, permission }
    AclEntry { principal, host, operation, permission }
    Acl {
        pattern.resource_type, pattern.name, pattern.pattern_type, entry.principal, entry.host, entry.operation,
        entry.permission,
    }
    DescribeAclsResponse throttled(0..) { error, error_message, resources }
    DescribedAcls { pattern.resource_type, pattern.name, pattern.pattern_type, entries }
    CreateAclsRequest { acls }
    CreateAclsResponse throttled(0..) { results }
    DeleteAclsRequest { filters }
    DeleteAclsResponse throttled(0..) { results }
    DeletedAcls { error, error_message, acls }
    DeletedAcl {
        error, error_message, acl.pattern.resource_type, acl.pattern.name, acl.pattern.pattern_type, acl.entry.principal,
        acl.entry.host, acl.entry.operation, acl.entry.permission,
    }
}
