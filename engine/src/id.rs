//! Names of things: brokers, topics, partitions, connections, producers.
//!
//! Each id is a type of its own, so that a broker id is never taken for a partition index. Ids carry no
//! behaviour; they are ordered and hashable so that maps keyed by them iterate in one reproducible order.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;
use std::sync::Arc;

use uuid::Uuid;

macro_rules! integer_id {
    ($(#[$doc:meta])* $name:ident($inner:ty), default $default:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub struct $name(pub $inner);

        impl Default for $name {
            /// What Kafka's messages mean if they do not say it.
            fn default() -> Self {
                $name($default)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(formatter)
            }
        }
    };
}

integer_id! {
    /// `node.id`: a broker or a controller. Unique in a cluster.
    NodeId(i32), default -1
}
integer_id! {
    /// Index of a partition within its topic, from 0.
    PartitionIndex(i32), default 0
}
integer_id! {
    /// One accepted connection of one boot of one process. Never reused within a boot.
    ConnectionId(u64), default 0
}

impl ConnectionId {
    /// The low bits count the connections of a listener, the others say which listener it is.
    pub(crate) const COUNT_BITS: u32 = 48;

    /// Which of a broker's other listeners accepted it; `None` for the one that brokers use.
    pub(crate) fn other_listener(self) -> Option<usize> {
        usize::try_from(self.0 >> Self::COUNT_BITS).ok()?.checked_sub(1)
    }
}

integer_id! {
    /// Matches a reply with its request on one connection (Kafka's `correlation_id`).
    CorrelationId(i32), default 0
}
integer_id! {
    /// Kafka's `producer_id`; -1 when the producer is not idempotent.
    ProducerId(i64), default -1
}

impl NodeId {
    /// "No broker": the leader of a leaderless partition on the wire, the replica id of a consumer.
    pub const NONE: NodeId = NodeId(-1);
    /// The replica id of a tool that compares replicas: it reads from each of them.
    pub const DEBUGGER: NodeId = NodeId(-2);
}

impl ProducerId {
    /// The producer id of records written without idempotence.
    pub const NONE: ProducerId = ProducerId(-1);
}

/// Unique id of one boot of one broker process (KIP-631 `incarnation_id`).
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct IncarnationId(pub Uuid);

/// Unique id of a log directory, given when it was formatted (KIP-853, KIP-858): a disk that was replaced has another.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryId(pub Uuid);

impl DirectoryId {
    /// Nobody has said which (Kafka's `ReplicaKey.NO_DIRECTORY_ID`).
    pub const NONE: DirectoryId = DirectoryId(Uuid::nil());
}

impl fmt::Debug for DirectoryId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "DirectoryId({})", self.0)
    }
}

impl fmt::Display for DirectoryId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Unique id of a topic (KIP-516). A topic deleted and created again has a new one.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// "No topic id": requests of versions that name topics carry this.
    pub const ZERO: TopicId = TopicId(Uuid::nil());
    /// The reserved id of `__cluster_metadata` (Kafka's `Uuid.METADATA_TOPIC_ID`).
    pub const CLUSTER_METADATA: TopicId = TopicId(Uuid::from_u128(1));
}

impl fmt::Debug for TopicId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "TopicId({})", self.0)
    }
}

/// Name of a topic. Cheap to clone and to compare: the text is looked at only for long names that begin alike and are no clones.
#[derive(Clone, Default, Eq)]
pub struct TopicName {
    /// Its first bytes, filled up with zeros, as a number that sorts as they do.
    head: u64,
    text: Arc<str>,
}

const HEAD_BYTES: usize = size_of::<u64>();

impl PartialEq for TopicName {
    #[inline]
    fn eq(&self, other: &TopicName) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Hash for TopicName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl PartialOrd for TopicName {
    fn partial_cmp(&self, other: &TopicName) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for TopicName {
    #[inline]
    fn cmp(&self, other: &TopicName) -> Ordering {
        if self.head != other.head {
            self.head.cmp(&other.head)
        } else if self.text.len() <= HEAD_BYTES {
            self.text.len().cmp(&other.text.len())
        } else {
            compare_names(&self.text, &other.text)
        }
    }
}

/// The order of texts, for names that are most often clones of each other.
#[inline]
pub(crate) fn compare_names(one: &Arc<str>, another: &Arc<str>) -> Ordering {
    if Arc::ptr_eq(one, another) { Ordering::Equal } else { by_letters(one, another) }
}

/// One copy of this for all searches keeps each of them short.
#[inline(never)]
fn by_letters(one: &str, another: &str) -> Ordering {
    // A search among a broker's files passes those of `__consumer_offsets`: the first letter decides without a call.
    match (one.as_bytes(), another.as_bytes()) {
        ([one, ..], [another, ..]) if one != another => one.cmp(another),
        ([], _) | (_, []) => one.len().cmp(&another.len()),
        (one, another) => one.cmp(another),
    }
}

/// No legal name begins with it.
const ID_PREFIX: &str = "id:";

impl TopicName {
    /// The topic that holds the controller's log (KIP-595).
    pub const CLUSTER_METADATA: &'static str = "__cluster_metadata";
    /// The topic that keeps consumer groups and their offsets.
    pub const CONSUMER_OFFSETS: &'static str = "__consumer_offsets";
    /// The topic that keeps transactions.
    pub const TRANSACTION_STATE: &'static str = "__transaction_state";
    /// Longest legal name, in characters (Kafka `Topic.MAX_NAME_LENGTH`).
    pub const LENGTH_MAX: usize = 249;

    /// Wraps a name as it is. Use [`TopicName::check`] on names from outside.
    #[must_use]
    pub fn new(name: &str) -> Self {
        let head = std::array::from_fn(|at| name.as_bytes().get(at).copied().unwrap_or(0));
        TopicName { head: u64::from_be_bytes(head), text: Arc::from(name) }
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// What stands in the place of a name where a request names the topic by its id only.
    #[must_use]
    pub fn standing_for(id: TopicId) -> Self {
        TopicName::new(&format!("{ID_PREFIX}{}", id.0.simple()))
    }

    /// The id this stands for; `None` if it is a name.
    #[must_use]
    pub fn stands_for(&self) -> Option<TopicId> {
        Some(TopicId(Uuid::parse_str(self.text.strip_prefix(ID_PREFIX)?).ok()?))
    }

    /// Whether the topic belongs to the brokers: `__consumer_offsets` and `__transaction_state` (Kafka
    /// `Topic.isInternal`).
    #[must_use]
    pub fn is_internal(&self) -> bool {
        matches!(self.as_str(), Self::CONSUMER_OFFSETS | Self::TRANSACTION_STATE)
    }

    /// Kafka's rules for a topic name: 1 to 249 of `[a-zA-Z0-9._-]`, not `.` or `..`.
    ///
    /// # Errors
    /// A sentence that says which rule the name breaks.
    pub fn check(name: &str) -> Result<(), String> {
        if name.is_empty() {
            return Err("a topic name must not be empty".to_owned());
        }
        if name == "." || name == ".." {
            return Err(format!("`{name}` is not a legal topic name"));
        }
        if name.len() > Self::LENGTH_MAX {
            return Err(format!("a topic name has at most {} characters", Self::LENGTH_MAX));
        }
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        match name.chars().find(|c| !legal(*c)) {
            Some(c) => {
                Err(format!("`{c}` is not allowed in a topic name; use letters, digits, `.`, `_`, `-`"))
            }
            None => Ok(()),
        }
    }
}

impl From<&str> for TopicName {
    fn from(name: &str) -> TopicName {
        TopicName::new(name)
    }
}

impl From<&TopicName> for TopicName {
    fn from(name: &TopicName) -> TopicName {
        name.clone()
    }
}

impl fmt::Debug for TopicName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}", self.text)
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// One partition of one topic. Written `orders/0`.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition's index.
    pub partition: PartitionIndex,
}

impl TopicPartition {
    /// The partition `partition` of `topic`.
    #[must_use]
    pub fn new(topic: &str, partition: i32) -> Self {
        TopicPartition { topic: TopicName::new(topic), partition: PartitionIndex(partition) }
    }

    /// The single partition of the controller's log.
    #[must_use]
    pub fn cluster_metadata() -> Self {
        TopicPartition::new(TopicName::CLUSTER_METADATA, 0)
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.topic, self.partition)
    }
}

/// Where a process listens.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Endpoint {
    /// Host name or address.
    pub host: Arc<str>,
    /// TCP port.
    pub port: u16,
}

impl Endpoint {
    /// The endpoint `host:port`.
    #[must_use]
    pub fn new(host: &str, port: u16) -> Self {
        Endpoint { host: Arc::from(host), port }
    }
}

/// A text that is no address.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{0}` is not host:port, like 127.0.0.1:9092")]
pub struct EndpointError(pub String);

impl FromStr for Endpoint {
    type Err = EndpointError;

    /// Reads `host:port`; an IPv6 address stands in brackets.
    fn from_str(text: &str) -> Result<Endpoint, EndpointError> {
        let error = || EndpointError(text.to_owned());
        let (host, port) = text.trim().rsplit_once(':').ok_or_else(error)?;
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let host = bare.unwrap_or(host);
        if host.is_empty() || (bare.is_none() && host.contains(':')) {
            return Err(error());
        }
        Ok(Endpoint::new(host, port.parse().map_err(|_| error())?))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_compare_as_their_texts_do() {
        let starts = ["", "a", "payment", "payments", "payments.", "paymentä"];
        let texts = starts.map(|start| ["", "\0", "\0\0", "a", "s", "ä"].map(|end| [start, end].concat()));
        for one in texts.as_flattened() {
            for other in texts.as_flattened() {
                let names = (TopicName::new(one), TopicName::new(other));
                assert_eq!(
                    (names.0.cmp(&names.1), names.0 == names.1),
                    (one.cmp(other), one == other),
                    "{names:?}"
                );
                assert_eq!(by_letters(one, other), one.cmp(other), "{names:?}");
            }
        }
        assert_eq!(TopicName::default(), TopicName::new(""));
    }
}
