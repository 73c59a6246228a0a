//! Tests of the rules, and of what the dialogue with Kafka covers.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::config::access::Authorizer;
use crate::id::{ConnectionId, CorrelationId};
use crate::message::{
    Acl, AclEntry, AclOperation, AclPermission, AlterUserScramCredentialsRequest, ApiKey, PatternType,
    ResourcePattern, ResourceType, ScramMechanism, ScramUpsertion, served_by,
};
use crate::metadata::MetadataRecord;
use crate::offset::Offset;

fn context() -> RequestContext {
    RequestContext {
        connection: ConnectionId(1),
        correlation: CorrelationId(1),
        api_version: 0,
        client_id: None,
        client_address: "::ffff:10.0.0.7".parse().ok(),
        topic_ids: None,
        access: Some(Access::of("ann".to_owned())),
    }
}

fn any_acl() -> impl Strategy<Value = Acl> {
    let one_of = |texts: &'static [&'static str]| prop::sample::select(texts).prop_map(str::to_owned);
    let pattern = (2..4i8, 3..5i8, "[aäö]{1,3}|\\*").prop_map(|(kind, pattern_type, name)| ResourcePattern {
        resource_type: kind.into(),
        pattern_type: pattern_type.into(),
        name,
    });
    let hosts = one_of(&["*", "10.0.0.7", "10.0.0.8", "10.0.0.0/29", "10.0.0.0/30"]);
    let entry = (
        one_of(&["User:ann", "User:*", "User:bob", "Group:ann"]),
        hosts,
        prop::sample::select(&[2i8, 3, 4, 8][..]),
        2..4i8,
    );
    (pattern, entry).prop_map(|(pattern, (principal, host, operation, permission))| Acl {
        pattern,
        entry: AclEntry { principal, host, operation: operation.into(), permission: permission.into() },
    })
}

/// The rules as Kafka's documentation states them, over a plain list.
fn expected(acls: &BTreeSet<Acl>, operation: AclOperation, topic: &str, allows_without_acl: bool) -> bool {
    let of_topic = acls.iter().filter(|Acl { pattern, .. }| {
        pattern.resource_type == ResourceType::Topic
            && match pattern.pattern_type {
                PatternType::Prefixed => topic.starts_with(&pattern.name),
                _ => ["*", topic].contains(&pattern.name.as_str()),
            }
    });
    let has = |permission, operations: &[AclOperation]| {
        of_topic.clone().any(|Acl { entry, .. }| {
            ["User:ann", "User:*"].contains(&entry.principal.as_str())
                && ["*", "10.0.0.7", "10.0.0.0/29"].contains(&entry.host.as_str())
                && entry.permission == permission
                && operations.contains(&entry.operation)
        })
    };
    let is_allowed = has(AclPermission::Allow, &[operation, AclOperation::All])
        || operation == AclOperation::Describe
            && has(AclPermission::Allow, &[AclOperation::Read, AclOperation::Write]);
    !has(AclPermission::Deny, &[operation, AclOperation::All]) && is_allowed
        || allows_without_acl && of_topic.count() == 0
}

proptest! {
    #[test]
    fn rights_follow_the_rules_after_any_changes_and_after_a_snapshot(
        changes in prop::collection::vec((any_acl(), prop::bool::weighted(0.8)), 0..40),
        removed: prop::sample::Index,
        topic in "[aäö]{1,4}",
        allows_without_acl: bool,
    ) {
        let (mut image, mut acls) = (MetadataImage::default(), BTreeSet::new());
        let again = (!changes.is_empty()).then(|| (removed.get(&changes).0.clone(), false));
        for (acl, exists) in changes.into_iter().chain(again) {
            if exists { acls.insert(acl.clone()) } else { acls.remove(&acl) };
            image.replay(Offset(0), &MetadataRecord::Acl { acl, exists });
        }
        prop_assert_eq!(&MetadataImage::of_snapshot(&image.records()), &image);
        let (context, authorizer) = (context(), Authorizer { allows_without_acl, ..Authorizer::default() });
        let rights = Rights::new(&authorizer, Some(image.acls()), &context);
        for operation in [AclOperation::Read, AclOperation::Describe, AclOperation::Delete] {
            prop_assert_eq!(rights.has(operation, ResourceType::Topic, &topic), expected(&acls, operation, &topic, allows_without_acl));
        }
    }
}

#[test]
fn until_the_acls_are_known_only_a_super_user_has_rights() {
    let has = |user: &str| {
        let authorizer = Authorizer { super_users: [user.to_owned()].into(), allows_without_acl: true };
        Rights::new(&authorizer, None, &context()).has_on_cluster(AclOperation::ClusterAction)
    };
    assert_eq!([has("ann"), has("bob")], [true, false]);
}

#[test]
fn no_record_and_no_debug_output_has_a_salted_password() {
    let secret = b"0123456789abcdefghijklmnopqrstuv";
    let (salt, salted_password) = (b"salt"[..].into(), secret[..].into());
    let new = ScramUpsertion {
        user: "ann".into(),
        mechanism: ScramMechanism::Sha256,
        iterations: 4096,
        salt,
        salted_password,
    };
    let request = AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions: vec![new] };
    let (records, _) = credentials::alter(&MetadataImage::default(), &request);
    assert!(
        matches!(&records[..], [record] if !record.encode().windows(secret.len()).any(|part| part == secret))
    );
    let shown = format!("{request:?} {records:?} {:?}", envelope::wrap(&context(), &request.clone().into()));
    assert!(!shown.contains("abcdef") && !shown.contains("key"), "{shown}");
}

/// `secured.sh` compares the responses of these steps with Kafka's.
#[test]
fn every_served_api_has_its_steps_in_the_dialogue_on_rights() {
    let dialogue = include_str!("../../tests/kafka/dialogues/rights.txt");
    for key in ApiKey::ALL {
        for listener in served_by(key) {
            for case in ["without a right", "with the right", "with a deny"] {
                let at = if *listener == Listener::Controller { " at a controller" } else { "" };
                let step = format!("== {key:?}{at} {case}");
                assert!(dialogue.lines().any(|line| line == step), "{step}");
            }
        }
    }
}
