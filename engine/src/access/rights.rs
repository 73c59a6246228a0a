//! Whether one client may do one operation on one resource.

use std::cell::OnceCell;
use std::net::IpAddr;

use crate::config::access::Authorizer;
use crate::event::Event;
use crate::machine::RequestContext;
use crate::message::{
    AclEntry, AclOperation, AclPermission, Operations, PatternType, ResourcePattern, ResourceType,
};
use crate::metadata::Acls;

/// The rights of one client.
pub(crate) struct Rights<'a> {
    user: &'a str,
    address: Option<IpAddr>,
    is_super_user: bool,
    allows_without_acl: bool,
    /// None while they are not known.
    acls: Option<&'a Acls>,
    /// The first thing that it has asked for in vain.
    denied: OnceCell<(AclOperation, ResourceType, String)>,
}

impl<'a> Rights<'a> {
    pub(super) fn new(
        authorizer: &Authorizer,
        acls: Option<&'a Acls>,
        context: &'a RequestContext,
    ) -> Rights<'a> {
        Rights {
            user: context.user(),
            address: context.client_address.map(|address| address.to_canonical()),
            is_super_user: authorizer.super_users.contains(context.user()),
            allows_without_acl: authorizer.allows_without_acl,
            acls,
            denied: OnceCell::new(),
        }
    }

    /// A deny wins over an allow. Without either, the answer depends on whether the resource has any ACL.
    pub(crate) fn has(&self, operation: AclOperation, kind: ResourceType, name: &str) -> bool {
        let Some(acls) = self.acls.filter(|_| !self.is_super_user) else { return self.is_super_user };
        let (mut is_allowed, mut has_acl) = (false, false);
        for entry in acls.of(kind, name) {
            has_acl = true;
            if covers(entry, operation) && self.is_meant(entry) {
                if entry.permission != AclPermission::Allow {
                    return false;
                }
                is_allowed = true;
            }
        }
        is_allowed || !has_acl && self.allows_without_acl
    }

    fn is_meant(&self, entry: &AclEntry) -> bool {
        let all = ResourcePattern::WILDCARD;
        entry.principal.strip_prefix("User:").is_some_and(|user| user == self.user || user == all)
            && (entry.host == all
                || self.address.is_some_and(|address| is_at(&entry.host, address) == Some(true)))
    }

    pub(super) fn has_on_cluster(&self, operation: AclOperation) -> bool {
        self.has(operation, ResourceType::Cluster, ResourcePattern::CLUSTER)
    }

    pub(crate) fn sees_topic(&self, name: &str) -> bool {
        self.has(AclOperation::Describe, ResourceType::Topic, name)
    }

    /// Whether there can be a topic that it may write to (KIP-679).
    pub(super) fn writes_some_topic(&self) -> bool {
        let names = |pattern_type| {
            self.acls.into_iter().flat_map(move |acls| acls.names(ResourceType::Topic, pattern_type))
        };
        // No ACL has the literal name of these.
        let unnamed = names(PatternType::Prefixed).chain([""]).map(|prefix| format!("{prefix}\0"));
        let mut topics = unnamed.chain(names(PatternType::Literal).map(str::to_owned));
        topics.any(|name| self.has(AclOperation::Write, ResourceType::Topic, &name))
    }

    /// Like [`Rights::has`], for what the client has asked for: a denial is logged.
    pub(crate) fn need(&self, operation: AclOperation, kind: ResourceType, name: &str) -> bool {
        let has = self.has(operation, kind, name);
        if !has {
            self.denied.get_or_init(|| (operation, kind, name.to_owned()));
        }
        has
    }

    pub(crate) fn denial(self) -> Option<Event> {
        let (operation, kind, name) = self.denied.into_inner()?;
        let from = self.address.map(|address| format!(" from {address}")).unwrap_or_default();
        let what = format!("User:{}{from} is denied {operation:?} on {kind:?} {name}", self.user);
        Some(Event::Denied { what, is_of_nodes: operation == AclOperation::ClusterAction })
    }

    /// Leaves those of a resource's operations that it has, if the client has asked for them.
    pub(super) fn limit(&self, operations: &mut Operations, kind: ResourceType, name: &str) {
        if *operations != Operations::default() {
            let lacks = |code: &i8| operations.0 & (1 << code) != 0 && !self.has((*code).into(), kind, name);
            operations.0 &=
                !(0..=AclOperation::TwoPhaseCommit as i8).filter(lacks).map(|code| 1 << code).sum::<i32>();
        }
    }
}

/// Whether an address is that of `host`, or in its subnet. None if `host` is neither an address nor a subnet.
pub(super) fn is_at(host: &str, address: IpAddr) -> Option<bool> {
    let bits = |address| match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()), 32),
        IpAddr::V6(address) => (address.to_bits(), 128u32),
    };
    let (network, prefix) =
        host.split_once('/').map_or((host, None), |(network, prefix)| (network, Some(prefix)));
    let ((network, width), (address, own_width)) = (bits(network.parse().ok()?), bits(address));
    let free = width.checked_sub(prefix.map_or(Ok(width), str::parse).ok()?)?;
    Some(width == own_width && (network ^ address).unbounded_shr(free) == 0)
}

/// An allow also covers the description of what it allows. A deny does not.
fn covers(entry: &AclEntry, asked: AclOperation) -> bool {
    use AclOperation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    let is_implied = matches!(
        (entry.operation, asked),
        (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
    );
    entry.operation == All
        || entry.operation == asked
        || is_implied && entry.permission == AclPermission::Allow
}
