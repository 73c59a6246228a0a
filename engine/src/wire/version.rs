//! Which versions of each API we speak, and what we tell others about it. The table is in [`crate::message`].

use std::ops::RangeInclusive;

use crate::error::ErrorCode;
use crate::id::NodeId;
use crate::message::{
    ApiKey, ApiRange, ApiVersionsRequest, ApiVersionsResponse, FEATURES, Feature, KnownFeature, Listener,
    first_by_id, first_flexible_version, served_by, versions,
};
use crate::offset::Offset;

/// The versions of an API that we speak.
#[must_use]
pub fn supported_versions(key: ApiKey) -> RangeInclusive<i16> {
    versions(key)
}

/// Whether a version has compact lengths and tagged fields (KIP-482).
pub(super) fn is_flexible(key: ApiKey, version: i16) -> bool {
    version >= first_flexible_version(key)
}

/// The version to speak with a broker: the highest both know, or `None` if there is none.
///
/// Without an answer to ApiVersions it is the version our own brokers use among each other, our highest.
/// Fetch from version 13 on names topics by id only: a caller that does not know the id must stay at 12.
#[must_use]
pub fn client_version(key: ApiKey, broker: Option<&ApiVersionsResponse>) -> Option<i16> {
    let (first, last) = supported_versions(key).into_inner();
    // Clients of this engine know topics by their names.
    let ours = first..=first_by_id(key).map_or(last, |by_id| by_id - 1);
    let Some(broker) = broker else { return Some(*ours.end()) };
    let theirs = broker.apis.iter().find(|api| api.key == key.code())?;
    let highest = theirs.max.min(*ours.end());
    (highest >= theirs.min && ours.contains(&highest)).then_some(highest)
}

/// The protocol of transactions in use at a broker (`transaction.version`).
#[must_use]
pub fn transaction_version(broker: &ApiVersionsResponse) -> i16 {
    let feature = broker.features.iter().find(|feature| feature.name == KnownFeature::TRANSACTIONS);
    feature.map_or(0, |feature| feature.max)
}

/// What is served and not told of.
fn is_silent(key: ApiKey) -> bool {
    matches!(key, ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry)
}

/// The answer of a listener to "which versions do you speak?", ascending by key.
///
/// Produce is told from 0 though served from 3: librdkafka before 2.11.1 takes a higher start for a broker
/// without record batches v2, and never sends the old versions (KAFKA-18659). Telemetry of clients (KIP-714) is answered and
/// not told of: nothing here collects it, and Kafka is as silent without a plugin that does.
#[must_use]
pub fn advertised(listener: Listener) -> Vec<ApiRange> {
    ranges(listener, false)
}

/// The same, and on a served node also the APIs of security.
fn ranges(listener: Listener, has_security: bool) -> Vec<ApiRange> {
    let serves = |key: &ApiKey| {
        served_by(*key).contains(&listener) && !is_silent(*key) && (has_security || !key.is_of_security())
    };
    let range = |key: ApiKey| {
        let (min, max) = supported_versions(key).into_inner();
        ApiRange { key: key.code(), min: if key == ApiKey::Produce { 0 } else { min }, max }
    };
    ApiKey::ALL.into_iter().filter(serves).map(range).collect()
}

/// Whom a client reaches, as it may say it in ApiVersions.
#[derive(Clone, Copy)]
pub(crate) struct Reached<'a> {
    pub(crate) listener: Listener,
    pub(crate) has_security: bool,
    pub(crate) node: NodeId,
    pub(crate) cluster_id: &'a str,
    /// How far the metadata is read that says which features are in use.
    pub(crate) metadata: Offset,
    /// The level of each feature in use.
    pub(crate) level: &'a dyn Fn(&str) -> i16,
}

/// The first version that names the client's software.
const SOFTWARE: i16 = 3;

/// The answer to ApiVersions.
pub(crate) fn api_versions(
    version: i16,
    request: &ApiVersionsRequest,
    reached: Reached<'_>,
) -> ApiVersionsResponse {
    let refuse = |error| ApiVersionsResponse { error, ..ApiVersionsResponse::default() };
    let is_software = |text: &str| {
        let is_inner = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
        let ends = [text.bytes().next(), text.bytes().last()];
        text.bytes().all(is_inner)
            && ends.iter().all(|byte| byte.is_some_and(|byte| byte.is_ascii_alphanumeric()))
    };
    if version >= SOFTWARE
        && !(is_software(&request.client_software_name) && is_software(&request.client_software_version))
    {
        return refuse(ErrorCode::InvalidRequest);
    }
    match (request.cluster_id.as_deref(), request.node) {
        (None, NodeId::NONE) => {}
        (None, _) | (Some(_), NodeId::NONE) => return refuse(ErrorCode::InvalidRequest),
        (Some(cluster), node) if (cluster, node) == (reached.cluster_id, reached.node) => {}
        // The address has gone to somebody else (KIP-1242).
        _ => return refuse(ErrorCode::RebootstrapRequired),
    }
    let feature = |name: &str, min, max| Feature { name: name.to_owned(), min, max };
    ApiVersionsResponse {
        error: ErrorCode::None,
        apis: ranges(reached.listener, reached.has_security),
        supported_features: FEATURES.iter().map(|known| feature(known.name, known.min, known.max)).collect(),
        features_epoch: reached.metadata,
        features: FEATURES
            .iter()
            .map(|known| (known.name, (reached.level)(known.name)))
            .filter(|(_, level)| *level > 0)
            .map(|(name, level)| feature(name, level, level))
            .collect(),
        ..ApiVersionsResponse::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broker(key: ApiKey, min: i16, max: i16) -> ApiVersionsResponse {
        let apis = vec![ApiRange { key: key.code(), min, max }];
        ApiVersionsResponse { apis, ..ApiVersionsResponse::default() }
    }

    #[test]
    fn the_client_speaks_the_highest_version_both_know() {
        let version = |min, max| client_version(ApiKey::Fetch, Some(&broker(ApiKey::Fetch, min, max)));
        assert_eq!(version(0, 11), Some(11));
        assert_eq!(version(4, 99), Some(18));
        assert_eq!(version(18, 99), Some(18));
    }

    #[test]
    fn without_a_common_version_there_is_none() {
        let version = |min, max| client_version(ApiKey::Fetch, Some(&broker(ApiKey::Fetch, min, max)));
        assert_eq!(version(0, 3), None);
        assert_eq!(version(19, 20), None);
        assert_eq!(version(9, 5), None);
        assert_eq!(client_version(ApiKey::Produce, Some(&broker(ApiKey::Fetch, 0, 9))), None);
    }

    #[test]
    fn without_an_answer_it_is_our_highest_that_names_topics() {
        for key in ApiKey::ALL {
            let highest = first_by_id(key).map_or(*supported_versions(key).end(), |by_id| by_id - 1);
            assert_eq!(client_version(key, None), Some(highest));
        }
    }

    #[test]
    fn a_listener_advertises_what_it_serves_and_nothing_else() {
        for listener in [Listener::Broker, Listener::Controller] {
            let told: Vec<i16> = ranges(listener, true).iter().map(|range| range.key).collect();
            let is_told = |key: &ApiKey| served_by(*key).contains(&listener) && !is_silent(*key);
            let served = ApiKey::ALL.into_iter().filter(is_told);
            assert_eq!(told, served.map(ApiKey::code).collect::<Vec<_>>());
        }
    }

    #[test]
    fn an_advertised_range_has_a_version() {
        for range in [Listener::Broker, Listener::Controller].into_iter().flat_map(advertised) {
            assert!(range.min <= range.max, "API {}", range.key);
        }
    }
}
