//! DescribeUserScramCredentials and AlterUserScramCredentials, and the users that a cluster begins with.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use aws_lc_rs::{digest, hmac};

use super::acls::RECORDS_MAX;
use crate::config::BrokerConfig;
use crate::error::ErrorCode;
use crate::message::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlteredUser,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, DescribedUser,
    ScramCredential, ScramMechanism, ScramUpsertion,
};
use crate::metadata::{MetadataImage, MetadataRecord};

const ITERATIONS: RangeInclusive<i32> = 4096..=16384;
const SALT_BYTES: RangeInclusive<usize> = 1..=1024;

type Refusal = (ErrorCode, &'static str);

const TWICE: Refusal = (ErrorCode::DuplicateResource, "The request names this user twice.");
const MISSING: Refusal = (ErrorCode::ResourceNotFound, "The user has no such credential.");

pub(crate) fn describe(
    image: &MetadataImage,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let mut users: BTreeMap<&String, usize> = BTreeMap::new();
    request.users.iter().flatten().for_each(|user| *users.entry(user).or_default() += 1);
    if users.is_empty() {
        users.extend(image.scram_credentials().values().flat_map(BTreeMap::keys).map(|user| (user, 1)));
    }
    let results = users.into_iter().map(|(user, count)| {
        let stored = image.scram_credentials().iter();
        let credentials: Vec<_> =
            stored.filter_map(|(mechanism, all)| Some((*mechanism, all.get(user)?.iterations))).collect();
        let (error, why) = match count {
            1 if credentials.is_empty() => MISSING,
            1 => {
                return DescribedUser {
                    user: user.clone(),
                    credentials,
                    error: ErrorCode::None,
                    error_message: Some(String::new()),
                };
            }
            _ => TWICE,
        };
        DescribedUser {
            user: user.clone(),
            error,
            error_message: Some(why.to_owned()),
            credentials: Vec::new(),
        }
    });
    DescribeUserScramCredentialsResponse {
        error: ErrorCode::None,
        error_message: Some(String::new()),
        results: results.collect(),
    }
}

pub(crate) fn alter(
    image: &MetadataImage,
    request: &AlterUserScramCredentialsRequest,
) -> (Vec<MetadataRecord>, AlterUserScramCredentialsResponse) {
    let deletions = request.deletions.iter().map(|(user, mechanism)| {
        let exists = image.scram_credentials().get(mechanism).is_some_and(|all| all.contains_key(user));
        (user, *mechanism, exists.then_some(None).ok_or(MISSING))
    });
    let upsertions =
        request.upsertions.iter().map(|new| (&new.user, new.mechanism, credential(new).map(Some)));
    let mut changes: BTreeMap<&String, Result<MetadataRecord, Refusal>> = BTreeMap::new();
    for (user, mechanism, credential) in deletions.chain(upsertions) {
        let change = if changes.contains_key(user) {
            Err(TWICE)
        } else if user.is_empty() {
            Err((ErrorCode::UnacceptableCredential, "The name of the user is empty."))
        } else if mechanism == ScramMechanism::Unknown {
            Err((
                ErrorCode::UnsupportedSaslMechanism,
                "The mechanism is neither SCRAM-SHA-256 nor SCRAM-SHA-512.",
            ))
        } else if changes.len() >= RECORDS_MAX {
            Err((ErrorCode::InvalidRequest, "One request can change at most 10000 users."))
        } else {
            credential.map(|credential| MetadataRecord::ScramCredential {
                user: user.clone(),
                mechanism,
                credential,
            })
        };
        changes.insert(user, change);
    }
    let results = changes.iter().map(|(user, change)| {
        let refusal = change.as_ref().err();
        let error = refusal.map_or(ErrorCode::None, |(error, _)| *error);
        AlteredUser { user: (*user).clone(), error, error_message: refusal.map(|(_, why)| (*why).to_owned()) }
    });
    let response = AlterUserScramCredentialsResponse { results: results.collect() };
    (changes.into_values().flatten().collect(), response)
}

/// RFC 5802, section 3.
fn credential(new: &ScramUpsertion) -> Result<ScramCredential, Refusal> {
    if !ITERATIONS.contains(&new.iterations) {
        return Err((ErrorCode::UnacceptableCredential, "The iterations must be between 4096 and 16384."));
    }
    if !SALT_BYTES.contains(&new.salt.len()) || new.salted_password.is_empty() {
        return Err((
            ErrorCode::UnacceptableCredential,
            "It needs a password, and a salt of 1 to 1024 bytes.",
        ));
    }
    let algorithm =
        if new.mechanism == ScramMechanism::Sha512 { hmac::HMAC_SHA512 } else { hmac::HMAC_SHA256 };
    let key = hmac::Key::new(algorithm, &new.salted_password);
    let stored_key = digest::digest(algorithm.digest_algorithm(), hmac::sign(&key, b"Client Key").as_ref());
    Ok(ScramCredential {
        salt: new.salt.to_vec(),
        iterations: new.iterations,
        stored_key: stored_key.as_ref().to_vec(),
        server_key: hmac::sign(&key, b"Server Key").as_ref().to_vec(),
    })
}

/// The initial credentials and ACLs, unless they were stored before.
pub(crate) fn initial(config: &BrokerConfig, image: &MetadataImage) -> Vec<MetadataRecord> {
    let is_new = |(user, mechanism, credential): &(String, ScramMechanism, ScramCredential)| {
        image.scram_credentials().get(mechanism).and_then(|all| all.get(user)) != Some(credential)
    };
    let Some(access) =
        config.access.as_ref().filter(|access| access.initial_credentials.first().is_some_and(is_new))
    else {
        return Vec::new();
    };
    let credentials = access.initial_credentials.iter().cloned().map(|(user, mechanism, credential)| {
        MetadataRecord::ScramCredential { user, mechanism, credential: Some(credential) }
    });
    credentials
        .chain(access.initial_acls.iter().cloned().map(|acl| MetadataRecord::Acl { acl, exists: true }))
        .collect()
}
