//! The settings of producers and consumers.

use super::key::Scope::{Consumer, Producer};
use super::key::{BY_DURATION, INT_MAX, Key, Kind, LONG_MAX, integer, key};

const SETUP_DOC: &str = "Maximum time to establish a connection. Doubles with each consecutive failure, up to \
     socket.connection.setup.timeout.max.ms.";
const SETUP_MAX_DOC: &str = "Upper limit of the connection setup timeout after repeated failures.";

/// By scope.
pub(super) const KEYS: &[Key] = &[
    key(
        Producer,
        "acks",
        Kind::Word(&["all", "-1", "1", "0"]),
        "all",
        "Acknowledgments required before a write counts as successful: none (0), the leader's (1), or all in-sync replicas' \
         (all).",
    ),
    key(
        Producer,
        "batch.size",
        integer(0, INT_MAX),
        "16384",
        "Maximum size in bytes of a batch of records for one partition.",
    ),
    key(
        Producer,
        "linger.ms",
        integer(0, LONG_MAX),
        "5",
        "Maximum time the producer waits for more records before sending a batch.",
    ),
    key(
        Producer,
        "retries",
        integer(0, INT_MAX),
        "2147483647",
        "Maximum number of retries of a failed batch, within delivery.timeout.ms.",
    ),
    key(
        Producer,
        "retry.backoff.ms",
        integer(0, LONG_MAX),
        "100",
        "Initial wait before retrying a failed request. Doubles up to retry.backoff.max.ms.",
    ),
    key(Producer, "retry.backoff.max.ms", integer(0, LONG_MAX), "1000", "Maximum wait before a retry."),
    key(
        Producer,
        "send.buffer.bytes",
        integer(-1, INT_MAX),
        "131072",
        "Send buffer of each connection, which carries at most this much per round trip. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Producer,
        "receive.buffer.bytes",
        integer(-1, INT_MAX),
        "32768",
        "Receive buffer of each connection, which carries at most this much per round trip. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Producer,
        "max.in.flight.requests.per.connection",
        integer(1, INT_MAX),
        "5",
        "Maximum number of unacknowledged requests per connection. Above 1, retries may reorder records unless idempotence is \
         enabled.",
    ),
    key(
        Producer,
        "request.timeout.ms",
        integer(0, INT_MAX),
        "30000",
        "Maximum time to wait for a response before closing the connection and retrying the request.",
    ),
    key(
        Producer,
        "socket.timeout.ms",
        integer(10, INT_MAX),
        "60000",
        "Only in librdkafka: maximum time to wait for a response. There, request.timeout.ms only limits how long the leader \
         waits for replicas.",
    ),
    key(
        Producer,
        "delivery.timeout.ms",
        integer(0, INT_MAX),
        "120000",
        "Time after which an unacknowledged record is reported as failed, or its outcome as unknown.",
    ),
    key(
        Producer,
        "max.block.ms",
        integer(0, LONG_MAX),
        "60000",
        "Maximum time a send blocks for metadata or buffer space, and a transactional call for its coordinator.",
    ),
    key(Producer, "max.request.size", integer(0, INT_MAX), "1048576", "Maximum size of a produce request."),
    key(
        Producer,
        "buffer.memory",
        integer(0, LONG_MAX),
        "33554432",
        "Total bytes available for buffering records that are waiting to be sent.",
    ),
    key(
        Producer,
        "metadata.max.age.ms",
        integer(0, LONG_MAX),
        "300000",
        "Time after which the client refreshes its metadata.",
    ),
    key(
        Producer,
        "reconnect.backoff.ms",
        integer(0, LONG_MAX),
        "50",
        "Initial wait before reconnecting to a broker. Doubles up to reconnect.backoff.max.ms.",
    ),
    key(
        Producer,
        "reconnect.backoff.max.ms",
        integer(0, LONG_MAX),
        "1000",
        "Maximum wait before reconnecting to a broker.",
    ),
    key(Producer, "socket.connection.setup.timeout.ms", integer(0, LONG_MAX), "10000", SETUP_DOC),
    key(Producer, "socket.connection.setup.timeout.max.ms", integer(0, LONG_MAX), "30000", SETUP_MAX_DOC),
    key(
        Producer,
        "compression.type",
        Kind::Word(&["none", "gzip", "snappy", "lz4", "zstd"]),
        "none",
        "Compression codec for batches.",
    ),
    key(
        Producer,
        "partitioner.class",
        Kind::Word(&["", "org.apache.kafka.clients.producer.RoundRobinPartitioner"]),
        "",
        "Chooses a record's partition. By default, keys are hashed (murmur2), and records without a key stick to one \
         partition for `batch.size` bytes, preferring partitions with short queues. The alternative is round robin.",
    ),
    key(
        Producer,
        "partitioner.ignore.keys",
        Kind::Boolean,
        "false",
        "Ignores keys when choosing a partition.",
    ),
    key(
        Producer,
        "partitioner.adaptive.partitioning.enable",
        Kind::Boolean,
        "true",
        "Sends more of the records without a key to partitions with short queues.",
    ),
    key(
        Producer,
        "enable.idempotence",
        Kind::Boolean,
        "true",
        "Ensures that retries neither duplicate nor reorder records. If not set, it is disabled when acks is not all or \
         retries is 0. With more than 5 in-flight requests, Kafka requires it to be set to false; a run warns and disables \
         it.",
    ),
    key(
        Producer,
        "transactional.id",
        Kind::Text,
        "",
        "Identifies a transactional producer across restarts. A new producer with the same id ends any transaction that the \
         previous one left open.",
    ),
    key(
        Producer,
        "transaction.timeout.ms",
        integer(i32::MIN as i64, INT_MAX),
        "60000",
        "Time after which the coordinator aborts an open transaction. Must not exceed the brokers' `transaction.max.timeout.ms`.",
    ),
    key(
        Consumer,
        "auto.offset.reset",
        Kind::Word(&["earliest", "latest", "none", BY_DURATION]),
        "latest",
        "Where to start when there is no initial offset or the offset is out of range. `none` reports an error to the \
         application and waits; `by_duration:PT1H` starts with the records of the last hour.",
    ),
    key(
        Consumer,
        "fetch.min.bytes",
        integer(0, INT_MAX),
        "1",
        "Minimum number of bytes a broker waits for before responding to a fetch.",
    ),
    key(
        Consumer,
        "fetch.max.wait.ms",
        integer(0, INT_MAX),
        "500",
        "Maximum time a broker delays a fetch while waiting for new data.",
    ),
    key(
        Consumer,
        "fetch.max.bytes",
        integer(0, INT_MAX),
        "52428800",
        "Maximum number of bytes in a fetch response.",
    ),
    key(
        Consumer,
        "max.partition.fetch.bytes",
        integer(0, INT_MAX),
        "1048576",
        "Maximum number of bytes per partition in a fetch response.",
    ),
    key(
        Consumer,
        "send.buffer.bytes",
        integer(-1, INT_MAX),
        "131072",
        "Send buffer of each connection, which carries at most this much per round trip. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Consumer,
        "receive.buffer.bytes",
        integer(-1, INT_MAX),
        "65536",
        "Receive buffer of each connection, which carries at most this much per round trip. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Consumer,
        "client.rack",
        Kind::Text,
        "",
        "The consumer's rack. A broker may redirect the consumer to a replica in the same rack.",
    ),
    key(
        Consumer,
        "max.poll.records",
        integer(1, INT_MAX),
        "500",
        "Maximum number of records returned by one poll.",
    ),
    key(
        Consumer,
        "request.timeout.ms",
        integer(0, INT_MAX),
        "30000",
        "Maximum time to wait for a response before closing the connection.",
    ),
    key(
        Consumer,
        "socket.timeout.ms",
        integer(10, INT_MAX),
        "60000",
        "Only in librdkafka, in place of request.timeout.ms: maximum time to wait for a response, in addition to \
         fetch.max.wait.ms.",
    ),
    key(
        Consumer,
        "retry.backoff.ms",
        integer(0, LONG_MAX),
        "100",
        "Initial wait before retrying a failed request. Doubles up to retry.backoff.max.ms.",
    ),
    key(Consumer, "retry.backoff.max.ms", integer(0, LONG_MAX), "1000", "Maximum wait before a retry."),
    key(
        Consumer,
        "reconnect.backoff.ms",
        integer(0, LONG_MAX),
        "50",
        "Initial wait before reconnecting to a broker. Doubles up to reconnect.backoff.max.ms.",
    ),
    key(
        Consumer,
        "reconnect.backoff.max.ms",
        integer(0, LONG_MAX),
        "1000",
        "Maximum wait before reconnecting to a broker.",
    ),
    key(
        Consumer,
        "metadata.max.age.ms",
        integer(0, LONG_MAX),
        "300000",
        "Time after which the client refreshes its metadata.",
    ),
    key(
        Consumer,
        "isolation.level",
        Kind::Word(&["read_uncommitted", "read_committed"]),
        "read_uncommitted",
        "Which transactional records the consumer reads: all of them (read_uncommitted), or only committed ones, up to the \
         first open transaction (read_committed).",
    ),
    key(Consumer, "socket.connection.setup.timeout.ms", integer(0, LONG_MAX), "10000", SETUP_DOC),
    key(Consumer, "socket.connection.setup.timeout.max.ms", integer(0, LONG_MAX), "30000", SETUP_MAX_DOC),
];
