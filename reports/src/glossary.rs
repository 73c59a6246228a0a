//! The words of verdicts and reports, each in a few sentences, with the name Kafka's documentation uses.
//!
//! One list for everybody who explains: the page shows all of it, the command line looks words up.

/// A word and what it means.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Word {
    /// As it is written.
    pub word: &'static str,
    /// How people ask for it besides, in small letters.
    pub also: &'static [&'static str],
    /// What it means.
    pub meaning: &'static str,
    /// Where Kafka's documentation has it; empty if it has not.
    pub kafka: &'static str,
}

/// Every word, in the order of the alphabet.
pub const WORDS: &[Word] = &[
    Word {
        word: "acknowledged",
        also: &[],
        meaning: "The producer got the answer that the record is written. With acks=0 brokers send no \
                  answer: a record counts as acknowledged once it is sent.",
        kafka: "producer callback",
    },
    Word {
        word: "acks",
        also: &["acks=0", "acks=1", "acks=all"],
        meaning: "How many replicas must have a record before the producer gets the answer that it is \
                  written: none (0), the leader (1), or every replica in the ISR (all). Fewer is faster and \
                  promises less.",
        kafka: "producer configuration `acks`",
    },
    Word {
        word: "allowed",
        also: &[],
        meaning: "The guarantee did not hold, and a setting permits that. The report names the setting, \
                  because changing it is the remedy.",
        kafka: "",
    },
    Word {
        word: "at least once",
        also: &["at-least-once"],
        meaning: "Every record is processed, but after a crash some are processed again. A consumer group \
                  works like this if it commits offsets after processing.",
        kafka: "message delivery semantics",
    },
    Word {
        word: "at most once",
        also: &["at-most-once"],
        meaning: "No record is processed twice, but after a crash some are never processed. A consumer group \
                  works like this if it commits offsets before processing.",
        kafka: "message delivery semantics",
    },
    Word {
        word: "batch",
        also: &["batches", "record batch"],
        meaning: "Records of one partition that a producer sends together. Larger batches let more records \
                  through, but a record may wait longer before it is sent.",
        kafka: "`batch.size`, `linger.ms`",
    },
    Word {
        word: "broken",
        also: &[],
        meaning: "The settings promise this guarantee, but it did not hold in at least one seed.",
        kafka: "",
    },
    Word {
        word: "broker",
        also: &["brokers", "cluster", "node", "server"],
        meaning: "A Kafka server that stores records and answers producers and consumers. Brokers and \
                  controllers together are a cluster, and each of them is a node.",
        kafka: "`process.roles`",
    },
    Word {
        word: "committed offset",
        also: &["commit", "commits", "offset commit", "auto commit"],
        meaning: "The offset of the next record that a consumer group has to process in a partition. A \
                  member that takes over the partition starts there. By default consumers commit \
                  automatically, every 5 seconds.",
        kafka: "`enable.auto.commit`, `auto.commit.interval.ms`",
    },
    Word {
        word: "compaction",
        also: &["log compaction", "compacted topic"],
        meaning: "Kafka keeps the newest record of each key and removes older ones in the background. A \
                  compacted topic therefore holds the latest value of every key.",
        kafka: "`cleanup.policy=compact`",
    },
    Word {
        word: "consumer group",
        also: &["group", "group.id", "member", "members"],
        meaning: "Consumers that share the partitions of their topics: each partition is read by one member \
                  at a time. Committed offsets record how far the group has come.",
        kafka: "`group.id`",
    },
    Word {
        word: "controller",
        also: &["controllers", "active controller"],
        meaning: "A process that decides which broker leads each partition and which replicas are in the \
                  ISR. One controller is active, and the others replace it if it fails. In Tribunal, \
                  controllers are separate from the brokers by default, but one process can be both.",
        kafka: "`process.roles`",
    },
    Word {
        word: "cooperative rebalance",
        also: &["cooperative", "eager", "cooperative-sticky"],
        meaning: "A rebalance in which members keep the partitions that stay theirs and give up only those \
                  that move. In an eager rebalance all members give up all partitions first, so that all \
                  work stops. A cooperative member reads on, but cannot commit while it waits for the rebalance: \
                  if it closes then, those records are processed again.",
        kafka: "`partition.assignment.strategy`, KIP-429",
    },
    Word {
        word: "coordinator",
        also: &["group coordinator"],
        meaning: "The broker that looks after a consumer group: the leader of the partition of \
                  `__consumer_offsets` that the group's id belongs to. Another broker takes over when it dies.",
        kafka: "group coordinator",
    },
    Word {
        word: "crash, power loss",
        also: &["crash", "power loss", "power failure"],
        meaning: "After a crash only the process is gone: what it wrote is still in the page cache and \
                  reaches the disk. A power loss stops the whole machine, and data that was not on the disk \
                  yet is lost.",
        kafka: "",
    },
    Word {
        word: "eligible leader replica (ELR)",
        also: &[
            "eligible leader replica",
            "eligible leader replicas",
            "elr",
            "eligible.leader.replicas.version",
        ],
        meaning: "A replica that has left the ISR but is known to have every committed record. If the ISR is \
                  empty, it can become leader without loss. Clusters created with Kafka 4.1 or later have \
                  this by default.",
        kafka: "`eligible.leader.replicas.version`, KIP-966",
    },
    Word {
        word: "end-to-end",
        also: &["end-to-end p50", "end-to-end p99"],
        meaning: "The time from the moment a record was due at its producer until a consumer has read it, or a \
                  group has processed it, faults included. What it never got to counts until the end of the run. \
                  Of several consumers the table has the slowest.",
        kafka: "",
    },
    Word {
        word: "epoch",
        also: &["leader epoch"],
        meaning: "The number of a leadership: every election raises it. A replica that knows a newer epoch refuses a \
                  leader of an older one.",
        kafka: "leader epoch, KIP-101",
    },
    Word {
        word: "exactly once",
        also: &["exactly-once", "eos"],
        meaning: "Each record counts once in the results that a consumer group writes to Kafka, even after a \
                  crash. For this, results and offsets are committed in one transaction, and readers of the \
                  results use isolation.level=read_committed.",
        kafka: "processing.guarantee=exactly_once_v2",
    },
    Word {
        word: "fenced",
        also: &["fence", "fences", "fencing"],
        meaning: "Shut out because it may be out of date. A broker: the controller has stopped hearing from it, takes \
                  it out of every ISR, and it leads nothing until it registers again. A producer or a member of a \
                  group: another one has its transactional.id or its place by now, and it is refused.",
        kafka: "`broker.session.timeout.ms`, PRODUCER_FENCED, FENCED_MEMBER_EPOCH",
    },
    Word {
        word: "final read",
        also: &[],
        meaning: "At the end of a run a new consumer reads every partition from its start. An acknowledged \
                  record that it does not find is lost.",
        kafka: "",
    },
    Word {
        word: "flush (fsync)",
        also: &["flush", "fsync", "sync"],
        meaning: "Forcing the data of a file from memory to the disk, so that it survives a power loss. By \
                  default Kafka leaves this to the operating system and relies on replicas.",
        kafka: "`flush.messages`, `flush.ms`",
    },
    Word {
        word: "generation",
        also: &["member epoch", "group epoch"],
        meaning: "The number of a consumer group's current assignment. Every rebalance raises it, and \
                  commits with an older number are refused. In the newer group protocol (KIP-848) each \
                  member has an epoch instead.",
        kafka: "KIP-848, classic group protocol",
    },
    Word {
        word: "guarantee",
        also: &[],
        meaning: "Something that Kafka promises if the settings are right, for example that no acknowledged \
                  record is lost. Tribunal checks the guarantees in every run and gives a verdict on each.",
        kafka: "",
    },
    Word {
        word: "hardware",
        also: &["legal", "rare", "illegal", "legal hardware", "rare hardware", "illegal hardware"],
        meaning: "What a fault asks of machines. Legal: sound ones do it, and a configuration has to live with it (a \
                  crash, a power loss that takes what was not synced, a full or slow disk, a partition). Rare: sound \
                  disks do it seldom, and report it or leave a wrong checksum (a read error, an fsync that fails, a \
                  bit that rots). Illegal: only a disk that breaks its contract does it (it calls durable what is \
                  not).",
        kafka: "",
    },
    Word {
        word: "heartbeat, session timeout",
        also: &["heartbeat", "heartbeats", "session timeout"],
        meaning: "Each member of a consumer group regularly sends a heartbeat to the coordinator. If none \
                  arrives within the session timeout, the member is considered dead and its partitions go to \
                  others.",
        kafka: "`heartbeat.interval.ms`, `session.timeout.ms`",
    },
    Word {
        word: "held",
        also: &[],
        meaning: "The guarantee was tested and was not broken in any seed. This is evidence, not proof, and \
                  more seeds make it stronger: after 30 seeds it may still break in up to 10 % of runs, \
                  after 300 seeds in up to 1 % (see rule of three).",
        kafka: "",
    },
    Word {
        word: "high watermark (HW)",
        also: &["high watermark", "hw"],
        meaning: "The first offset that is not yet on every replica of the ISR. Consumers read only below it.",
        kafka: "high watermark, `replica.high.watermark.checkpoint.interval.ms`",
    },
    Word {
        word: "idempotence",
        also: &["idempotent", "idempotent producer"],
        meaning: "The leader recognises a batch that the producer sends again, and stores it only once. This \
                  is on by default and needs acks=all.",
        kafka: "`enable.idempotence`",
    },
    Word {
        word: "in-flight requests",
        also: &["in flight", "in-flight", "in-flight request"],
        meaning: "Requests that a client has sent and that have no answer yet. Without idempotence, a retry \
                  can change the order of records if more than one request is in flight.",
        kafka: "`max.in.flight.requests.per.connection`",
    },
    Word {
        word: "intended start",
        also: &[],
        meaning: "When the load plan wanted a record to be sent, even if the client was still waiting for an earlier \
                  one. Latency from there shows what a user waits; from the real send it hides the waiting.",
        kafka: "",
    },
    Word {
        word: "ISR",
        also: &["in sync", "in-sync replica", "in-sync replicas"],
        meaning: "In-sync replicas: the replicas that follow the leader closely enough to take over without loss. The \
                  leader is always one of them.",
        kafka: "`replica.lag.time.max.ms`",
    },
    Word {
        word: "KIP",
        also: &["kips", "kafka improvement proposal"],
        meaning: "Kafka Improvement Proposal: a public document that describes a change to Kafka and the \
                  reasons for it. KIP-848, for example, describes the newer protocol of consumer groups.",
        kafka: "Kafka Improvement Proposals",
    },
    Word {
        word: "KRaft",
        also: &["raft", "zookeeper", "metadata", "metadata log"],
        meaning: "Kafka's way of storing its metadata, such as topics and leaders: the controllers replicate \
                  it among themselves in a log. It replaced ZooKeeper, which Kafka 4.0 and later cannot use.",
        kafka: "KIP-500, KIP-595",
    },
    Word {
        word: "lag",
        also: &["consumer lag"],
        meaning: "What a consumer group has still to do: the records between its committed offset and the high \
                  watermark, over all partitions. Its age is how long the oldest of them has waited. The records with which \
                  Tribunal tests recovery at the end do not count. A group that never commits stands behind \
                  the last record that it has processed.",
        kafka: "`records-lag`",
    },
    Word {
        word: "last known leader",
        also: &[],
        meaning: "The broker that was the last to lead a partition which now has no leader. If no replica is \
                  in sync or eligible any more, this broker becomes leader again when it returns. Records \
                  that it lost, for example in a power loss, are then gone.",
        kafka: "KIP-966",
    },
    Word {
        word: "last stable offset (LSO)",
        also: &["last stable offset", "lso"],
        meaning: "The offset at which the oldest unfinished transaction begins, or the high watermark if \
                  there is none. Consumers with isolation.level=read_committed read only below it.",
        kafka: "`isolation.level`",
    },
    Word {
        word: "leader, follower",
        also: &["leader", "follower", "election", "leader election", "failover"],
        meaning: "One replica of a partition takes all writes, the others copy it. When the leader dies, the \
                  controller elects another.",
        kafka: "replication",
    },
    Word {
        word: "log end offset (LEO)",
        also: &["log end offset", "leo"],
        meaning: "The offset the next record will get. What is between the high watermark and the log end is not \
                  committed yet.",
        kafka: "log end offset",
    },
    Word {
        word: "log offline",
        also: &["offline", "kafka_storage_error"],
        meaning: "A log whose disk failed: the broker answers KAFKA_STORAGE_ERROR for it. Kafka goes on with its other \
                  log directories (`log.dirs`), and its process ends when the last one has failed.",
        kafka: "KIP-112",
    },
    Word {
        word: "log start offset",
        also: &["earliest offset"],
        meaning: "The lowest offset from which a partition can still be read. It rises when old records are \
                  deleted.",
        kafka: "`auto.offset.reset=earliest`",
    },
    Word {
        word: "log, segment",
        also: &["log", "logs", "segment", "segments", "log segment"],
        meaning: "Each replica of a partition is stored as a log: new records are added only at its end. The \
                  log consists of several files, the segments. Old records are deleted by whole segments.",
        kafka: "`segment.bytes`, `segment.ms`",
    },
    Word {
        word: "lost record",
        also: &["lost", "loss", "data loss", "lost records"],
        meaning: "A record that was acknowledged but cannot be read when all faults are over. A record that \
                  was never acknowledged does not count as lost.",
        kafka: "",
    },
    Word {
        word: "members stopped",
        also: &["stopped"],
        meaning: "The share of their time in which members of a consumer group could not work, because of a \
                  rebalance, or because they waited a second or more for their coordinator to take a commit. A member \
                  that the group has no work for is not stopped. Tables show the share of all seeds together.",
        kafka: "",
    },
    Word {
        word: "min.insync.replicas",
        also: &["min isr", "under min isr"],
        meaning: "With acks=all, a write is refused unless at least this many replicas are in the ISR. With \
                  any acks, consumers get no new records while there are fewer. A value above the number of \
                  replicas counts as that number.",
        kafka: "`min.insync.replicas`",
    },
    Word {
        word: "network partition",
        also: &["network split"],
        meaning: "A fault of the network: machines are running, but messages between some of them do not \
                  arrive. It has nothing to do with the partitions of a topic.",
        kafka: "",
    },
    Word {
        word: "not promised",
        also: &[],
        meaning: "The guarantee held in these runs, but with the named setting Kafka does not promise it. It \
                  may break in other runs.",
        kafka: "",
    },
    Word {
        word: "not tested",
        also: &[],
        meaning: "Nothing happened that could have broken the guarantee, so the run says nothing about it. \
                  The report gives the reason.",
        kafka: "",
    },
    Word {
        word: "offset",
        also: &[],
        meaning: "The position of a record in its partition. One offset means one record, for every reader and for \
                  ever.",
        kafka: "offset",
    },
    Word {
        word: "outage",
        also: &["longest outage"],
        meaning: "Time in which no write succeeded: from the first record that was to be sent after the last \
                  acknowledgement until the next acknowledgement. If sends fail, and the next one comes much later and gets \
                  through, it ends with the last failure, or when there is a leader again. \
                  A record without a key goes to another partition \
                  while one has no leader; that one still has an outage.",
        kafka: "",
    },
    Word {
        word: "outside faults",
        also: &[],
        meaning: "Only records that were sent and acknowledged while no fault was active and the cluster had recovered \
                  from the last one: writes went on, every replica was in sync again, and the client had caught up with \
                  what waited for its turn or for an answer meanwhile.",
        kafka: "",
    },
    Word {
        word: "page cache",
        also: &[],
        meaning: "Memory in which the operating system keeps the data of files. What Kafka writes is there \
                  first and reaches the disk later. A power loss in between destroys it, a crash of the \
                  process does not.",
        kafka: "`flush.messages`, `flush.ms`",
    },
    Word {
        word: "partition",
        also: &["partitions", "topic partition"],
        meaning: "A part of a topic. Partitions let several brokers and consumers share the work. Kafka \
                  keeps the order of records within a partition, but not between partitions.",
        kafka: "`num.partitions`",
    },
    Word {
        word: "percentile",
        also: &["percentiles", "median", "p50", "p90", "p99", "p99.9"],
        meaning: "A p99 of 20 ms means that 99 of 100 measured times were 20 ms or less. p50 is the median: \
                  half of them were shorter.",
        kafka: "",
    },
    Word {
        word: "poll interval",
        also: &["poll"],
        meaning: "The time between two calls with which a consumer fetches records (poll). If it exceeds \
                  max.poll.interval.ms, usually because processing takes too long, the consumer loses its \
                  partitions.",
        kafka: "`max.poll.interval.ms`",
    },
    Word {
        word: "preferred leader",
        also: &["preferred replica"],
        meaning: "The first replica in a partition's list of replicas. Kafka regularly gives leadership back \
                  to it, so that all brokers lead about equally many partitions.",
        kafka: "`auto.leader.rebalance.enable`",
    },
    Word {
        word: "processed again",
        also: &["processed twice", "repeated"],
        meaning: "A member of a consumer group processed a record that had been processed before. Whatever \
                  the application does for each record, such as sending an e-mail, then happens twice.",
        kafka: "at least once delivery",
    },
    Word {
        word: "producer id, sequence number",
        also: &["producer id", "pid", "sequence number", "sequence numbers"],
        meaning: "Each idempotent producer gets an id and numbers its records in each partition. From both, \
                  the leader recognises a batch that it has already stored.",
        kafka: "`enable.idempotence`, KIP-98",
    },
    Word {
        word: "producer, consumer",
        also: &["producer", "producers", "consumer", "consumers", "client", "clients"],
        meaning: "The programs that use Kafka, also called clients. A producer writes records to topics, and \
                  a consumer reads them.",
        kafka: "producer, consumer",
    },
    Word {
        word: "quorum",
        also: &["majority"],
        meaning: "The majority of the controllers, such as 2 of 3. Without it they cannot decide anything, \
                  for example elect a new leader for a partition.",
        kafka: "`controller.quorum.voters`",
    },
    Word {
        word: "read_committed",
        also: &["read committed", "read_uncommitted"],
        meaning: "Consumers with this isolation.level get the records of committed transactions only, and wait at the first open one. Others also get those that are aborted.",
        kafka: "consumer configuration `isolation.level`",
    },
    Word {
        word: "rebalance",
        also: &["rebalances", "rebalancing", "assignment"],
        meaning: "The partitions are assigned anew to the members of a consumer group, because a member \
                  joined, left or died, or because the topics changed.",
        kafka: "`partition.assignment.strategy`, `group.protocol`",
    },
    Word {
        word: "record",
        also: &["records", "message", "messages", "event", "key"],
        meaning: "One message in Kafka: a value, usually with a key, and a timestamp. By default, records \
                  with the same key go to the same partition. In a report, p0#370 is record 370 of \
                  producer 0.",
        kafka: "record, message or event",
    },
    Word {
        word: "record to result",
        also: &["record to result p50 / p99"],
        meaning: "For a group that writes what it has processed: the time from the send of a record until a reader gets \
                  its result.",
        kafka: "",
    },
    Word {
        word: "recovery",
        also: &["log recovery"],
        meaning: "After a stop that was not clean a broker reads its logs from the last known good point and cuts the \
                  first record batch that is damaged, with everything behind it. What it cut comes back from the \
                  leader, if the leader has it.",
        kafka: "log recovery",
    },
    Word {
        word: "redelivered",
        also: &["delivered again"],
        meaning: "A member of a consumer group received a record that a member had received before. This \
                  happens when the first one dies, or loses the partition, before it commits.",
        kafka: "at least once delivery",
    },
    Word {
        word: "replica",
        also: &["replicas"],
        meaning: "A copy of a partition on one broker. One replica is the leader, and the others follow it.",
        kafka: "replication",
    },
    Word {
        word: "replication factor",
        also: &["replication", "replication.factor"],
        meaning: "The number of replicas of each partition. With 3, there is still one copy when two brokers \
                  have failed.",
        kafka: "`default.replication.factor`",
    },
    Word {
        word: "retention",
        also: &["log retention"],
        meaning: "How long, or up to what size, a topic keeps its records. After that the oldest are \
                  deleted, even if no consumer has read them. The default is 7 days.",
        kafka: "`retention.ms`, `retention.bytes`",
    },
    Word {
        word: "retry",
        also: &["duplicate", "duplicates"],
        meaning: "A producer sends a batch again because it got an error or no answer. If the first attempt \
                  was written after all, the records are stored twice, unless idempotence is on.",
        kafka: "`retries`, `delivery.timeout.ms`",
    },
    Word {
        word: "RPO",
        also: &["recovery point"],
        meaning: "Recovery point: what was lost, as a span of time before the fault.",
        kafka: "",
    },
    Word {
        word: "RTO",
        also: &["recovery time"],
        meaning: "Recovery time: from the start of a fault until every partition it hit has acknowledged a \
                  record that was to be sent after that start. If writes stop later and for longer while the fault lasts, \
                  it is that time. A record that comes when the partition is well again counts only with its own wait.",
        kafka: "",
    },
    Word {
        word: "rule of three",
        also: &["confidence", "95 % confidence"],
        meaning: "If something happened in none of n seeds, it happens in fewer than 3/n of all runs, with \
                  95 % confidence. For example, none of 200 seeds means below 1.5 %, not never.",
        kafka: "",
    },
    Word {
        word: "scenario",
        also: &["scenarios"],
        meaning: "A file that describes a test: a cluster, its settings and load, the faults, and the \
                  results you expect.",
        kafka: "",
    },
    Word {
        word: "seed",
        also: &["seeds", "deterministic"],
        meaning: "The number from which everything random in a run follows. The same binary, scenario and seed give \
                  the same run.",
        kafka: "",
    },
    Word {
        word: "standstill",
        also: &["longest standstill", "stands still"],
        meaning: "Time in which a consumer group had records to read, at least one member ran, and the group made \
                  no progress: no committed offset rose.",
        kafka: "",
    },
    Word {
        word: "static membership",
        also: &["group.instance.id", "static member", "static members"],
        meaning: "A member with a name that outlives its process: when it comes back within the session timeout it \
                  gets its partitions back without a rebalance.",
        kafka: "`group.instance.id`, KIP-345",
    },
    Word {
        word: "takeover",
        also: &["takeover max", "takeover p50"],
        meaning: "From the death of a process that owned a partition of its group to the moment another member \
                  owns it. The session timeout is most of it. A static member that stops in good order counts, too: \
                  its group waits for it. So does the time since an owner hung or was cut off, if its session ended by that, \
                  and the time since a partition was assigned to a member that was dead already.",
        kafka: "`session.timeout.ms`",
    },
    Word {
        word: "tombstone",
        also: &["tombstones"],
        meaning: "A record with a key but no value, which marks the key as deleted. Compaction then removes \
                  the older records of this key, and later the tombstone too.",
        kafka: "`delete.retention.ms`",
    },
    Word {
        word: "topic",
        also: &["topics"],
        meaning: "A named stream of records, for example orders. Producers write to it, and consumers read \
                  from it. It is divided into partitions.",
        kafka: "topic",
    },
    Word {
        word: "transaction",
        also: &["transactions", "aborted"],
        meaning: "Records, and offsets of a group, that count together or not at all. One that its producer does not end is aborted after transaction.timeout.ms.",
        kafka: "producer configuration `transactional.id`",
    },
    Word {
        word: "transaction coordinator",
        also: &["__transaction_state"],
        meaning: "The broker that keeps track of a producer's transactions and finishes them even after a \
                  crash. If it fails, another broker takes over.",
        kafka: "`transactional.id`, KIP-98",
    },
    Word {
        word: "transaction.version",
        also: &["transaction version"],
        meaning: "Which protocol of transactions brokers and clients speak. 2, from Kafka 4.0 on: each transaction has an epoch of its own, and what comes late does no harm. 1, of many clients still: a late request to end one transaction may end the next.",
        kafka: "`transaction.version`, KIP-890",
    },
    Word {
        word: "truncation",
        also: &[],
        meaning: "A replica cuts the end of its log where it differs from the log of the new leader. What was only \
                  there is gone.",
        kafka: "KIP-101, KIP-595",
    },
    Word {
        word: "unclean election",
        also: &["unclean leader election", "clean election", "clean elections"],
        meaning: "A replica outside the ISR becomes leader because no other is left. The partition lives on and may \
                  lose records.",
        kafka: "`unclean.leader.election.enable`",
    },
    Word {
        word: "undecided",
        also: &[],
        meaning: "The run was too short to tell, or a log could not be read at its end. The result names the key to raise, or the log.",
        kafka: "",
    },
    Word {
        word: "under-replicated",
        also: &["under-replicated partition", "under-replicated partitions"],
        meaning: "Some replicas of the partition are not in the ISR, for example because their broker is \
                  down. Until they catch up, fewer copies protect new records.",
        kafka: "metric `UnderReplicatedPartitions`",
    },
    Word {
        word: "unknown",
        also: &["unknown fate", "of unknown fate"],
        meaning: "The producer never learned whether the record was written, for example because the answer \
                  did not arrive in time. The record may be stored once or not at all, and without \
                  idempotence even twice.",
        kafka: "",
    },
    Word {
        word: "unread at the end",
        also: &["unread at the end, without a group"],
        meaning: "The records that a group had not processed, or a consumer without one had not read, when the run ended, in the worst seed.",
        kafka: "consumer lag",
    },
    Word {
        word: "variant",
        also: &[],
        meaning: "One combination of the values of the matrix. All variants run with the same seeds.",
        kafka: "",
    },
    Word {
        word: "verdict",
        also: &[],
        meaning: "What became of a guarantee: held, broken, allowed by a setting, undecided, or not tested.",
        kafka: "",
    },
    Word {
        word: "virtual time",
        also: &[],
        meaning: "The clock of the simulation. A second of it takes as long as its events need to compute.",
        kafka: "",
    },
    Word {
        word: "wait for a readable record",
        also: &["longest wait for a readable record"],
        meaning: "Time in which a consumer without a group got nothing, although a record for it was acknowledged, \
                  and committed if it reads only such. With acks=0 or 1 that includes the wait for the replicas: \
                  brokers hand out only what all in sync have. It counts until the load ends.",
        kafka: "",
    },
    Word {
        word: "zombie",
        also: &["zombie commit"],
        meaning: "A member of a consumer group that the coordinator has removed but that still works, for \
                  instance after a long pause. Other members process its records again, and its commits must \
                  be refused.",
        kafka: "ILLEGAL_GENERATION, FENCED_MEMBER_EPOCH",
    },
];

/// The word somebody asks for, in any case.
#[must_use]
pub fn find(asked: &str) -> Option<&'static Word> {
    let asked = asked.to_lowercase();
    WORDS.iter().find(|word| word.word.to_lowercase() == asked || word.also.contains(&asked.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_stand_in_the_order_of_the_alphabet() {
        assert!(WORDS.windows(2).all(|pair| pair[0].word.to_lowercase() < pair[1].word.to_lowercase()));
    }

    #[test]
    fn a_word_is_found_by_what_people_call_it() {
        for (asked, word) in [
            ("HW", "high watermark (HW)"),
            ("isr", "ISR"),
            ("Illegal", "hardware"),
            ("seed", "seed"),
            ("ELR", "eligible leader replica (ELR)"),
            ("session timeout", "heartbeat, session timeout"),
            ("fsync", "flush (fsync)"),
        ] {
            assert_eq!(find(asked).map(|found| found.word), Some(word));
        }
        assert_eq!(find("nothing"), None);
    }

    #[test]
    fn the_figures_that_the_terminal_shows_are_found_by_their_names() {
        let of_groups = crate::GROUP_FIGURES.iter().filter(|figure| figure.leads).map(|figure| figure.name);
        for name in of_groups.chain(["longest outage", "longest wait for a readable record"]) {
            assert!(find(name).is_some(), "{name}");
        }
    }

    #[test]
    fn nothing_is_called_by_two_words() {
        let mut names: Vec<String> = WORDS.iter().map(|word| word.word.to_lowercase()).collect();
        names.extend(WORDS.iter().flat_map(|word| word.also).map(|also| (*also).to_owned()));
        let all = names.len();
        names.sort();
        names.dedup();
        assert_eq!(names.len(), all);
    }
}
