//! The release of Apache Kafka that a file declares, by a version or by the tag of an image.

use crate::Version;

/// Images whose tags start with Kafka's version.
const OF_APACHE: [&str; 4] = ["apache/kafka", "apache/kafka-native", "bitnami/kafka", "bitnamilegacy/kafka"];
/// Those whose tags start with the version of Confluent Platform.
const OF_CONFLUENT: [&str; 4] = [
    "confluentinc/confluent-local",
    "confluentinc/cp-enterprise-kafka",
    "confluentinc/cp-kafka",
    "confluentinc/cp-server",
];

/// The setting of a broker that uses ZooKeeper, and the one that makes it a KRaft node even so, as during a migration.
pub(crate) const ZOOKEEPER: &str = "zookeeper.connect";
pub(crate) const ROLES: &str = "process.roles";
/// What kept an upgraded cluster with ZooKeeper on the protocol of an older release.
pub(crate) const PROTOCOL: &str = "inter.broker.protocol.version";

/// A release of Apache Kafka. It can be older or newer than any that is simulated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Release {
    /// Its numbers.
    pub version: Version,
    /// The line that declares it, from 1.
    pub line: usize,
}

impl Release {
    /// Of `3.7`, `3.7.1-debian-12`, or Confluent's `7.7.0-ccs`.
    pub(crate) fn of_version(version: &str, line: usize) -> Option<Release> {
        let version = version.trim();
        if version.ends_with("-ccs") || version.ends_with("-ce") {
            return Release::of_confluent(version, line);
        }
        numbers(version).map(|version| Release { version, line })
    }

    /// Of an image such as `docker.io/apache/kafka:3.7.0`. Other people's images number their tags as they like, so they give none.
    pub(crate) fn of_image(image: &str, line: usize) -> Option<Release> {
        let (name, tag) = image.split('@').next()?.rsplit_once(':')?;
        let is =
            |known: &str| name.strip_suffix(known).is_some_and(|host| host.is_empty() || host.ends_with('/'));
        if OF_APACHE.into_iter().any(is) {
            Release::of_version(tag, line)
        } else if OF_CONFLUENT.into_iter().any(is) {
            Release::of_confluent(tag, line)
        } else if is("wurstmeister/kafka") {
            // Scala's version comes first.
            Release::of_version(tag.rsplit('-').next()?, line)
        } else if is("strimzi/kafka") {
            Release::of_version(tag.split_once("-kafka-")?.1, line)
        } else {
            None
        }
    }

    /// The release whose protocols a cluster has, if its brokers are of `release` and its features of `features`.
    pub(crate) fn held_back(release: Option<Release>, features: Option<Release>) -> Option<Release> {
        release.into_iter().chain(features).min_by_key(|one| one.version.line)
    }

    /// Of a version of Confluent Platform.
    fn of_confluent(version: &str, line: usize) -> Option<Release> {
        let of_kafka = match numbers(version)?.line {
            (4, minor @ 0..=1) => (1, minor),
            (5, minor @ 0..=5) => (2, minor),
            (6, minor @ 0..=2) => (2, minor + 6),
            (7, minor @ 0..=9) => (3, minor),
            (8, minor) => (4, minor),
            _ => return None,
        };
        Some(Release { version: Version { line: of_kafka, patch: None }, line })
    }
}

/// The numbers that a version starts with.
fn numbers(version: &str) -> Option<Version> {
    let mut parts = version.split('-').next()?.split('.').map(str::parse);
    Some(Version {
        line: (parts.next()?.ok()?, parts.next()?.ok()?),
        patch: parts.next().and_then(Result::ok),
    })
}
