//! What expressions can ask of a run, one row each.
//!
//! To add a measure: a variant and a row here, and its value at the end of a run in `judge/measure/facts.rs`; if triggers
//! may use it, its value while the run goes on in `run/fault/facts.rs`, too.

use tribunal_engine::id::TopicPartition;

use super::ast::{MaxOf, Metric, ValueType, Window};
use crate::guarantee::Guarantee;
use crate::metric::KafkaMetric;

/// Something the run says.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Quantity {
    /// Virtual time since load began.
    Time,
    /// Records handed to producers so far.
    Sent,
    /// Records acknowledged so far.
    Acked,
    /// Records returned to consumers so far.
    Consumed,
    /// Members of the partition's committed ISR.
    Isr(TopicPartition),
    /// Records of the partition that no in-sync replica but the leader has.
    Unreplicated(TopicPartition),
    /// Records cut from the partition's replicas when they followed a new leader.
    Truncated(TopicPartition),
    /// Leader epoch of the partition.
    Epoch(TopicPartition),
    /// Records that the group of `[consumer.NAME]` has not committed: over its partitions, from the committed offset (or
    /// the start of the log) to the high watermark.
    Lag(String),
    /// Members of the group.
    Members(String),
    /// Rebalances of the group that have begun.
    Rebalances(String),
    /// The share of the load's time in which the group's partitions had nobody who worked on them because of rebalances.
    StoppedTime(String),
    /// The longest time the group was rebalancing: from the beginning of a rebalance to the end of it, or of the one that
    /// took its place.
    RebalanceDuration(String),
    /// How often members processed a record that the group had processed already.
    Repeated(String),
    /// How often a controller or a broker took a snapshot of the metadata in place of the metadata log.
    SnapshotsLoaded,
    /// From the start of the fault to the first acknowledgement after it.
    Rto(String),
    /// Longest time without an acknowledgement from the partition.
    Unavailable(TopicPartition),
    /// Acknowledged records that cannot be read at the end.
    Lost,
    /// Time between the first and the last acknowledgement of a lost record.
    LostWindow,
    /// A percentile of a latency, in hundredths of a percent: `p99.9(produce)` is 9990.
    Percentile(u16, Metric),
    /// The largest value something had.
    Max(MaxOf),
    /// Violations of a guarantee.
    Violations(Guarantee),
    /// Sends that failed, or whose end nobody knows.
    Failed,
    /// Acknowledged records that this fault lost.
    LostBy(String),
    /// Bytes that crossed from one rack to another.
    CrossRackBytes,
    /// Records per second that the cluster accepted from producers during the load.
    RecordsPerSecond,
    /// The same in bytes of values.
    BytesPerSecond,
    /// The longest time from the peak of a backlog of the group until it was gone.
    CatchUp(String),
    /// One of Kafka's metrics over all its sources, at its last sample.
    Sampled(KafkaMetric),
    /// Committed records in the output topics of `[stream.NAME]`.
    Results(String),
    /// Records that were too late for the windows of the stream.
    Late(String),
    /// The longest time from the timestamp of one of its results until a consumer had it.
    ResultDelay(String),
    /// Changes of a database that Kafka has acknowledged to `[connector.NAME]`.
    Captured(String),
    /// Of those, the ones after its stored position.
    Unstored(String),
    /// The bytes of the database's log that its slot holds.
    WalHeld(String),
    /// Further records of changes that were in their topic already.
    Duplicates(String),
    /// Acknowledged records of a topic that no other site has.
    Unmirrored(String),
    /// The acknowledged records that no other site got from the site that a fault took down.
    Rpo(String),
    /// The age of the oldest of them at that moment.
    RpoTime(String),
    /// The records that groups processed again in the site to which a `fail-over` moved them.
    RepeatedAfter(String),
    /// The acknowledged records that a group never processed, in any site.
    Unprocessed(String),
    /// Those that it processed after a later one.
    Reordered(String),
    /// The acknowledged records of a topic that one site has and another lacks after failovers.
    Diverged(String),
    /// The share of the time in which the processor of the busiest broker worked.
    ProcessorUse,
    /// The same of its disk.
    DiskUse,
    /// The same of its network, in the busier direction.
    NetworkUse,
    /// How many watchdogs report something.
    Slow,
    /// How many invariants of the protocol were violated.
    BrokenInvariants,
    /// The longest time without an acknowledgment while enough machines could reach each other.
    WriteStall,
    /// From the start of a fault to its end.
    Duration(String),
    /// The bytes that new replicas copied in a reassignment.
    Moved(String),
}

/// What a measure is about: it stands in the parentheses.
pub(super) enum About<'q> {
    /// There are none.
    Nothing,
    /// A partition.
    Partition(&'q TopicPartition),
    /// A consumer group.
    Group(&'q String),
    /// A stream.
    Stream(&'q String),
    /// A connector.
    Connector(&'q String),
    /// A topic.
    Topic(&'q String),
    /// A fault.
    Fault(&'q String),
    /// A guarantee.
    Guarantee(&'q Guarantee),
}

/// How a measure is made of what stands in the parentheses.
pub(super) enum Make {
    /// There are none.
    Nothing(fn() -> Quantity),
    /// Of a partition.
    Partition(fn(TopicPartition) -> Quantity),
    /// Of a consumer group.
    Group(fn(String) -> Quantity),
    /// Of a stream.
    Stream(fn(String) -> Quantity),
    /// Of a connector.
    Connector(fn(String) -> Quantity),
    /// Of a topic.
    Topic(fn(String) -> Quantity),
    /// Of a fault.
    Fault(fn(String) -> Quantity),
    /// Of a guarantee.
    Guarantee(fn(Guarantee) -> Quantity),
}

/// A measure with a name of its own.
pub(super) struct Row {
    /// As it is written.
    pub(super) name: &'static str,
    /// What it means, for the manual and `tribunal explain`.
    meaning: &'static str,
    value: ValueType,
    /// Whether the cluster knows it while the run goes on, so that a trigger can use it.
    while_running: bool,
    /// How it is made.
    pub(super) make: Make,
    /// What it is about, if it is this one.
    pub(super) about: fn(&Quantity) -> Option<About<'_>>,
}

macro_rules! sampled {
    ($metric:ident, $meaning:literal) => {
        Row {
            name: KafkaMetric::$metric.name(),
            meaning: $meaning,
            value: if KafkaMetric::$metric.is_latency() { ValueType::Duration } else { ValueType::Count },
            while_running: false,
            make: Make::Nothing(|| Quantity::Sampled(KafkaMetric::$metric)),
            about: |quantity| {
                (*quantity == Quantity::Sampled(KafkaMetric::$metric)).then_some(About::Nothing)
            },
        }
    };
}

macro_rules! row {
    ($name:literal, $variant:ident, Nothing, $value:ident, $running:literal, $meaning:literal) => {
        Row {
            name: $name,
            meaning: $meaning,
            value: ValueType::$value,
            while_running: $running,
            make: Make::Nothing(|| Quantity::$variant),
            about: |quantity| matches!(quantity, Quantity::$variant).then_some(About::Nothing),
        }
    };
    ($name:literal, $variant:ident, $about:ident, $value:ident, $running:literal, $meaning:literal) => {
        Row {
            name: $name,
            meaning: $meaning,
            value: ValueType::$value,
            while_running: $running,
            make: Make::$about(Quantity::$variant),
            about: |quantity| match quantity {
                Quantity::$variant(about) => Some(About::$about(about)),
                _ => None,
            },
        }
    };
}

/// Name, variant, what it is about, type of its value, whether triggers may use it, and what it means.
pub(super) const TABLE: &[Row] = &[
    row!("time", Time, Nothing, Duration, true, "simulated time since the load began"),
    row!("sent", Sent, Nothing, Count, true, "number of records sent"),
    row!("acked", Acked, Nothing, Count, true, "number of records acknowledged"),
    row!("failed", Failed, Nothing, Count, false, "number of sends that failed, or whose outcome is unknown"),
    row!(
        "consumed",
        Consumed,
        Nothing,
        Count,
        false,
        "number of records that consumers received, including the probe records at the end"
    ),
    row!(
        "records-per-second",
        RecordsPerSecond,
        Nothing,
        Count,
        false,
        "throughput: records that the cluster accepted from producers during the load, per second"
    ),
    row!(
        "bytes-per-second",
        BytesPerSecond,
        Nothing,
        Count,
        false,
        "the same in bytes of values, before compression"
    ),
    row!("isr", Isr, Partition, Count, true, "number of in-sync replicas"),
    row!(
        "unreplicated",
        Unreplicated,
        Partition,
        Count,
        true,
        "records that the leader has, but no other in-sync replica"
    ),
    row!(
        "truncated",
        Truncated,
        Partition,
        Count,
        true,
        "records that replicas truncated from their logs to match a new leader"
    ),
    row!("epoch", Epoch, Partition, Count, true, "leader epoch"),
    row!(
        "snapshots-loaded",
        SnapshotsLoaded,
        Nothing,
        Count,
        true,
        "how often a controller or broker loaded a snapshot of the metadata log"
    ),
    row!(
        "lag",
        Lag,
        Group,
        Count,
        true,
        "consumer lag: records between the committed offset and the high watermark, excluding probe records"
    ),
    row!(
        "catch-up",
        CatchUp,
        Group,
        Duration,
        false,
        "time from the peak of a backlog until it was gone; the longest, if there were several. See Backlogs in docs/measures.md"
    ),
    row!("members", Members, Group, Count, true, "number of members in the group"),
    row!("rebalances", Rebalances, Group, Count, true, "number of rebalances that have begun"),
    row!(
        "stopped-time",
        StoppedTime,
        Group,
        Share,
        false,
        "percentage of time in which members could not process records because of rebalances, or waited a \
         second or more for the coordinator to accept a commit"
    ),
    row!(
        "rebalance-duration",
        RebalanceDuration,
        Group,
        Duration,
        false,
        "longest time from the start of a rebalance to its end, or to the end of the one that replaced it. Includes the first, which waits for `group.initial.rebalance.delay.ms`"
    ),
    row!(
        "repeated",
        Repeated,
        Group,
        Count,
        false,
        "how often members processed a record that the group had already processed"
    ),
    row!(
        "results",
        Results,
        Stream,
        Count,
        false,
        "number of committed records in the output topic of the stream"
    ),
    row!("late", Late, Stream, Count, false, "number of records that arrived after their windows had closed"),
    row!(
        "result-delay",
        ResultDelay,
        Stream,
        Duration,
        false,
        "longest time from the timestamp of a result until a read_committed consumer received it"
    ),
    row!(
        "captured",
        Captured,
        Connector,
        Count,
        true,
        "number of the database's changes that Kafka has acknowledged"
    ),
    row!(
        "unstored",
        Unstored,
        Connector,
        Count,
        true,
        "number of captured changes that a restart of the worker would write again"
    ),
    row!(
        "wal-held",
        WalHeld,
        Connector,
        Count,
        true,
        "bytes of the database's log that the replication slot holds"
    ),
    row!(
        "duplicates",
        Duplicates,
        Connector,
        Count,
        false,
        "number of further records of changes that were already in their topic"
    ),
    row!(
        "unmirrored",
        Unmirrored,
        Topic,
        Count,
        true,
        "number of the topic's records that no other site has"
    ),
    row!(
        "rpo",
        Rpo,
        Fault,
        Count,
        false,
        "number of acknowledged records that no other site got from the site that the fault took down, or that the new site lacked at a `fail-over`"
    ),
    row!("rpo-time", RpoTime, Fault, Duration, false, "age of the oldest of those records at that moment"),
    row!(
        "repeated-after",
        RepeatedAfter,
        Fault,
        Count,
        false,
        "the part of `repeated` that is in the site to which a `fail-over` moved groups"
    ),
    row!(
        "unprocessed",
        Unprocessed,
        Group,
        Count,
        false,
        "with failovers: acknowledged records that it never processed"
    ),
    row!(
        "reordered",
        Reordered,
        Group,
        Count,
        false,
        "with failovers: records that it processed after later ones"
    ),
    row!(
        "diverged",
        Diverged,
        Topic,
        Count,
        false,
        "with failovers: records that one site has and another lacks at the end"
    ),
    row!(
        "rto",
        Rto,
        Fault,
        Duration,
        false,
        "recovery time: from the fault's start until every affected partition acknowledges a new record that is not lost later; the longest, if the fault repeats. For special cases, see Recovery time in docs/measures.md"
    ),
    row!(
        "duration",
        Duration,
        Fault,
        Duration,
        false,
        "time from the start of a fault or an operation to its end; the longest, if it repeats. A reassignment is extrapolated to the data that the cluster already holds"
    ),
    row!(
        "moved",
        Moved,
        Fault,
        Count,
        false,
        "number of bytes that new replicas copied in a `reassign`, `expand` or `drain`, extrapolated in the same way"
    ),
    row!(
        "unavailable",
        Unavailable,
        Partition,
        Duration,
        false,
        "longest time that a producer waited without any acknowledgement from this partition, including time after the load ends"
    ),
    row!(
        "lost",
        Lost,
        Nothing,
        Count,
        false,
        "number of acknowledged records that cannot be read at the end"
    ),
    row!(
        "lost",
        LostBy,
        Fault,
        Count,
        false,
        "number of those records that this fault lost, over all its repetitions. See Lost records in docs/measures.md"
    ),
    row!(
        "cross-rack-bytes",
        CrossRackBytes,
        Nothing,
        Count,
        false,
        "number of bytes that brokers, controllers and clients sent from one rack to another"
    ),
    row!(
        "lost-window",
        LostWindow,
        Nothing,
        Duration,
        false,
        "time from the first to the last acknowledgement of a lost record"
    ),
    row!(
        "processor-use",
        ProcessorUse,
        Nothing,
        Share,
        false,
        "use of the processor of the busiest broker; without a window, the highest of the averages outside faults and during each fault"
    ),
    row!(
        "disk-use",
        DiskUse,
        Nothing,
        Share,
        false,
        "the same of its disk; above 100% if writes pile up in the page cache"
    ),
    row!(
        "network-use",
        NetworkUse,
        Nothing,
        Share,
        false,
        "the same of its network, in the busier direction"
    ),
    row!("count", Violations, Guarantee, Count, false, "number of violations of the guarantee"),
    row!(
        "slow",
        Slow,
        Nothing,
        Count,
        false,
        "number of watchdogs that report a stall or needless work. See Watchdogs in docs/swarm.md"
    ),
    row!(
        "broken-invariants",
        BrokenInvariants,
        Nothing,
        Count,
        false,
        "number of protocol invariants that were violated, whether or not a client noticed. See docs/reference/invariants.md"
    ),
    row!(
        "write-stall",
        WriteStall,
        Nothing,
        Duration,
        false,
        "longest time that a partition acknowledged no write while its leader, or a replica that may replace it, could reach a majority of the controllers, enough followers and a producer. `unavailable(partition)` counts every outage"
    ),
    sampled!(RecordSendRate, "metric: records per second in produce requests, including retries"),
    sampled!(RecordErrorRate, "metric: records per second that failed and were not retried"),
    sampled!(
        RequestLatencyAvg,
        "metric: average time from a produce request to its response, of the slowest producer"
    ),
    sampled!(RecordsConsumedRate, "metric: records per second that polls returned"),
    sampled!(
        RecordsLag,
        "metric: largest distance from a consumer's position to the end of a partition, as of its last fetch"
    ),
    sampled!(CommitLatencyAvg, "metric: average time of an OffsetCommit request, of the slowest consumer"),
    sampled!(BytesInPerSec, "metric: bytes per second that producers wrote to brokers"),
    sampled!(BytesOutPerSec, "metric: bytes per second that brokers sent to consumers"),
    sampled!(UnderReplicatedPartitions, "metric: partitions with a leader and a replica out of sync"),
    sampled!(
        UnderMinIsrPartitions,
        "metric: partitions with a leader and fewer in-sync replicas than min.insync.replicas"
    ),
    sampled!(IsrShrinks, "metric: times that leaders shrank an ISR since their process started"),
    sampled!(OfflinePartitions, "metric: partitions without a leader"),
    sampled!(ActiveControllers, "metric: controllers that consider themselves active"),
    sampled!(GroupLag, "metric: records that all consumer groups have not committed"),
    sampled!(RecordSendTotal, "metric: records that producers have sent, including retries"),
    sampled!(RecordErrorTotal, "metric: records that failed and were not retried"),
    sampled!(RecordsConsumedTotal, "metric: records that polls have returned"),
    sampled!(BytesInTotal, "metric: bytes that producers wrote to brokers since those started"),
    sampled!(BytesOutTotal, "metric: bytes that brokers sent to consumers since they started"),
];

/// Every measure with a name of its own: its name as it is written, with what stands in the parentheses, and what it means.
pub fn measures() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    TABLE.iter().map(|row| (row.name, row.argument(), row.meaning))
}

/// The measures that a trigger can use, as they are written.
pub(crate) fn of_triggers() -> Vec<String> {
    let known = TABLE.iter().filter(|row| row.while_running);
    known.map(|row| format!("{}{}", row.name, row.argument())).collect()
}

impl Row {
    /// What follows its name.
    fn argument(&self) -> &'static str {
        match self.make {
            Make::Nothing(_) => "",
            Make::Partition(_) => "(orders/0)",
            Make::Group(_) => "(GROUP)",
            Make::Stream(_) => "(STREAM)",
            Make::Connector(_) => "(CONNECTOR)",
            Make::Topic(_) => "(TOPIC)",
            Make::Fault(_) => "(FAULT)",
            Make::Guarantee(_) => "(GUARANTEE)",
        }
    }
}

impl Quantity {
    /// Its row, with what it is about; `None` for percentiles and largest values, which are taken of something else.
    pub(super) fn row(&self) -> Option<(&'static Row, About<'_>)> {
        TABLE.iter().find_map(|row| Some((row, (row.about)(self)?)))
    }

    /// Type of its value.
    #[must_use]
    pub fn value_type(&self) -> ValueType {
        match self {
            Quantity::Max(MaxOf::Quantity(quantity)) => quantity.value_type(),
            _ => self.row().map_or(ValueType::Duration, |(row, _)| row.value),
        }
    }

    /// Whether the cluster knows it while the run goes on, so that a trigger can use it.
    #[must_use]
    pub fn is_known_at_run_time(&self) -> bool {
        self.row().is_some_and(|(row, _)| row.while_running)
    }

    /// Whether it can be measured over that part of the run: latencies while something lasts, the others at a moment.
    #[must_use]
    pub fn can_be_measured(&self, window: &Window) -> bool {
        match self.metric() {
            Some(Metric::Produce) => *window != Window::ByEnd,
            // A fault holds readers up for long after it has ended, and nothing says until when.
            Some(Metric::EndToEnd) => matches!(window, Window::Of(_)),
            None if matches!(self, Quantity::RecordsPerSecond | Quantity::BytesPerSecond) => {
                matches!(window, Window::Of(_) | Window::ByEnd)
            }
            None if matches!(self, Quantity::ProcessorUse | Quantity::DiskUse | Quantity::NetworkUse) => {
                !matches!(window, Window::Of(_))
            }
            None => *window == Window::ByEnd,
        }
    }

    /// The latency that it is a figure of.
    pub fn metric(&self) -> Option<Metric> {
        match self {
            Quantity::Percentile(_, metric) | Quantity::Max(MaxOf::Metric(metric)) => Some(*metric),
            _ => None,
        }
    }

    /// The consumer table whose group it is about.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        match (self, self.row()) {
            (Quantity::Max(MaxOf::Quantity(quantity)), _) => quantity.group(),
            (_, Some((_, About::Group(group)))) => Some(group),
            _ => None,
        }
    }

    /// The fault, if it is a figure of an operation.
    #[must_use]
    pub fn operation(&self) -> Option<&str> {
        match self {
            Quantity::Max(MaxOf::Quantity(quantity)) => quantity.operation(),
            Quantity::Duration(fault) | Quantity::Moved(fault) => Some(fault),
            _ => None,
        }
    }

    /// The stream that it is about.
    #[must_use]
    pub fn stream(&self) -> Option<&str> {
        match (self, self.row()) {
            (Quantity::Max(MaxOf::Quantity(quantity)), _) => quantity.stream(),
            (_, Some((_, About::Stream(stream)))) => Some(stream),
            _ => None,
        }
    }

    /// The connector that it is about.
    #[must_use]
    pub fn connector(&self) -> Option<&str> {
        match (self, self.row()) {
            (Quantity::Max(MaxOf::Quantity(quantity)), _) => quantity.connector(),
            (_, Some((_, About::Connector(connector)))) => Some(connector),
            _ => None,
        }
    }

    /// The topic that it is about.
    #[must_use]
    pub fn topic(&self) -> Option<&str> {
        match (self, self.row()) {
            (Quantity::Max(MaxOf::Quantity(quantity)), _) => quantity.topic(),
            (_, Some((_, About::Topic(topic)))) => Some(topic),
            _ => None,
        }
    }

    /// The partition it is about.
    #[must_use]
    pub fn partition(&self) -> Option<&TopicPartition> {
        match (self, self.row()) {
            (Quantity::Max(MaxOf::Quantity(quantity)), _) => quantity.partition(),
            (_, Some((_, About::Partition(partition)))) => Some(partition),
            _ => None,
        }
    }
}
