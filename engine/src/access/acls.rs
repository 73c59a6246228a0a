//! DescribeAcls, CreateAcls and DeleteAcls.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::rights::is_at;
use crate::config::BrokerConfig;
use crate::error::ErrorCode;
use crate::message::{
    Acl, AclFilter, AclOperation, AclPermission, CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest,
    DeleteAclsResponse, DeletedAcl, DeletedAcls, DescribeAclsResponse, DescribedAcls, PatternType,
    ResourcePattern, ResourceType,
};
use crate::metadata::{Acls, MetadataRecord};

/// The most records that one request may write, as in Kafka.
pub(super) const RECORDS_MAX: usize = 10_000;

type Refusal = (ErrorCode, Option<String>);

fn invalid(why: &str) -> Result<(), Refusal> {
    Err((ErrorCode::InvalidRequest, Some(why.to_owned())))
}

fn has_authorizer(config: &BrokerConfig) -> Result<(), Refusal> {
    let why = "There is no authorizer. Set authorizer.class.name, or start with --secure.";
    config.authorizer().map(drop).ok_or_else(|| (ErrorCode::SecurityDisabled, Some(why.to_owned())))
}

fn has_room(records: usize) -> Result<(), Refusal> {
    if records > RECORDS_MAX { invalid("One request can change at most 10000 ACLs.") } else { Ok(()) }
}

fn check_filter(filter: &AclFilter) -> Result<(), Refusal> {
    let is_unknown = filter.resource_type == ResourceType::Unknown
        || filter.pattern_type == PatternType::Unknown
        || filter.operation == AclOperation::Unknown
        || filter.permission == AclPermission::Unknown;
    if is_unknown { invalid("The filter has an unknown type, operation or permission.") } else { Ok(()) }
}

fn check_acl(Acl { pattern, entry }: &Acl) -> Result<(), Refusal> {
    if pattern.resource_type == ResourceType::Unknown
        || pattern.pattern_type == PatternType::Unknown
        || entry.operation == AclOperation::Unknown
        || entry.permission == AclPermission::Unknown
    {
        invalid("The ACL has an unknown type, operation or permission.")
    } else if pattern.resource_type == ResourceType::Cluster && pattern.name != ResourcePattern::CLUSTER {
        invalid("The name of the cluster resource is kafka-cluster.")
    } else if pattern.name.is_empty() {
        invalid("The name of the resource is empty.")
    } else if entry.host.is_empty()
        || entry.host.contains('/') && is_at(&entry.host, Ipv4Addr::LOCALHOST.into()).is_none()
    {
        invalid("A host is an address, a subnet such as 10.0.0.0/8, or *.")
    } else if !entry.principal.contains(':') {
        invalid("A principal has the form User:NAME.")
    } else {
        Ok(())
    }
}

pub(crate) fn describe(config: &BrokerConfig, acls: &Acls, filter: &AclFilter) -> DescribeAclsResponse {
    if let Err((error, error_message)) = has_authorizer(config).and(check_filter(filter)) {
        return DescribeAclsResponse { error, error_message, resources: Vec::new() };
    }
    let mut resources: Vec<DescribedAcls> = Vec::new();
    for Acl { pattern, entry } in acls.selected(filter) {
        match resources.last_mut() {
            Some(last) if last.pattern == pattern => last.entries.push(entry),
            _ => resources.push(DescribedAcls { pattern, entries: vec![entry] }),
        }
    }
    DescribeAclsResponse { error: ErrorCode::None, error_message: Some(String::new()), resources }
}

pub(crate) fn create(
    config: &BrokerConfig,
    acls: &Acls,
    request: &CreateAclsRequest,
) -> (Vec<MetadataRecord>, CreateAclsResponse) {
    let mut new = BTreeSet::new();
    // As in Kafka, a filter among them refuses all.
    let is_filter = |Acl { pattern, entry }: &Acl| {
        pattern.resource_type == ResourceType::Any
            || matches!(pattern.pattern_type, PatternType::Any | PatternType::Match)
            || entry.operation == AclOperation::Any
            || entry.permission == AclPermission::Any
    };
    let whole = match request.acls.iter().any(is_filter) {
        true => invalid("ANY and MATCH are for filters, so no ACL of this request is created."),
        false => has_room(request.acls.len()),
    };
    let results = request.acls.iter().map(|acl| {
        let checked = has_authorizer(config).and(whole.clone()).and(check_acl(acl));
        new.extend((checked.is_ok() && !acls.contains(acl)).then(|| acl.clone()));
        checked.err().unwrap_or((ErrorCode::None, Some(String::new())))
    });
    let response = CreateAclsResponse { results: results.collect() };
    (new.into_iter().map(|acl| MetadataRecord::Acl { acl, exists: true }).collect(), response)
}

pub(crate) fn delete(
    config: &BrokerConfig,
    acls: &Acls,
    request: &DeleteAclsRequest,
) -> (Vec<MetadataRecord>, DeleteAclsResponse) {
    let (mut gone, mut listed) = (BTreeSet::new(), 0);
    let results = request.filters.iter().map(|filter| {
        let selected = has_authorizer(config).and(check_filter(filter)).and_then(|()| {
            let selected: Vec<Acl> = acls.selected(filter).take(RECORDS_MAX + 1).collect();
            has_room(listed + selected.len()).map(|()| selected)
        });
        match selected {
            Ok(selected) => {
                listed += selected.len();
                gone.extend(selected.iter().cloned());
                let deleted = |acl| DeletedAcl { acl, ..DeletedAcl::default() };
                DeletedAcls { acls: selected.into_iter().map(deleted).collect(), ..DeletedAcls::default() }
            }
            Err((error, error_message)) => DeletedAcls { error, error_message, acls: Vec::new() },
        }
    });
    let response = DeleteAclsResponse { results: results.collect() };
    (gone.into_iter().map(|acl| MetadataRecord::Acl { acl, exists: false }).collect(), response)
}
