//! SCRAM credentials, and the requests that describe and alter them (KIP-554). No `Debug` output has a key.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;

use super::acls::codes;
use crate::codec::{Io, Outcome, Wire as _, wire};
use crate::error::ErrorCode;

codes! {
    /// The hash function of SCRAM.
    ScramMechanism { Sha256 = 1, Sha512 = 2 }
}

/// What is stored of a password. It verifies a login, and is not enough for one.
#[derive(Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of RFC 5802")]
pub struct ScramCredential {
    pub salt: Vec<u8>,
    pub iterations: i32,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// The credentials of each mechanism, by user. No map in it is empty.
pub type ScramCredentials = BTreeMap<ScramMechanism, BTreeMap<String, ScramCredential>>;

/// DescribeUserScramCredentials.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DescribeUserScramCredentialsRequest {
    /// None, or an empty list, stands for all.
    pub users: Option<Vec<String>>,
}

/// The response to DescribeUserScramCredentials.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DescribeUserScramCredentialsResponse {
    pub error: ErrorCode,
    pub error_message: Option<String>,
    pub results: Vec<DescribedUser>,
}

/// The credentials of one user.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct DescribedUser {
    pub user: String,
    pub error: ErrorCode,
    pub error_message: Option<String>,
    /// Each with its iterations.
    pub credentials: Vec<(ScramMechanism, i32)>,
}

/// AlterUserScramCredentials.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct AlterUserScramCredentialsRequest {
    pub deletions: Vec<(String, ScramMechanism)>,
    pub upsertions: Vec<ScramUpsertion>,
}

/// A new credential.
#[derive(Clone, Default, PartialEq)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct ScramUpsertion {
    pub user: String,
    pub mechanism: ScramMechanism,
    pub iterations: i32,
    pub salt: Bytes,
    /// It is enough for a login, so it is never stored.
    pub salted_password: Bytes,
}

impl fmt::Debug for ScramUpsertion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ScramUpsertion").field("user", &self.user).finish_non_exhaustive()
    }
}

/// The response to AlterUserScramCredentials.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct AlterUserScramCredentialsResponse {
    /// One for each user.
    pub results: Vec<AlteredUser>,
}

/// Whether a user's credential has changed.
#[derive(Clone, Default, PartialEq, Debug)]
#[expect(missing_docs, reason = "the names are Kafka's")]
pub struct AlteredUser {
    pub user: String,
    pub error: ErrorCode,
    pub error_message: Option<String>,
}

fn names_in_structs(io: &mut Io<'_>, names: &mut Option<Vec<String>>) -> Outcome {
    io.list_or_null(names, |name, io| name.exchange(io).and_then(|()| io.end()))
}

wire! {
    DescribeUserScramCredentialsRequest { users via names_in_structs }
    DescribeUserScramCredentialsResponse throttled(0..) { error, error_message, results }
    DescribedUser { user, error, error_message, credentials }
    AlterUserScramCredentialsRequest { deletions, upsertions }
    ScramUpsertion { user, mechanism, iterations, salt, salted_password }
    AlterUserScramCredentialsResponse throttled(0..) { results }
    AlteredUser { user, error, error_message }
}
