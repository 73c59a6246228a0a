//! The guarantees a run is judged by, one row each: the name, and what reports say of it.
//!
//! How each is checked, and which settings allow a violation, stands with its checker, which has a file of its own. Every
//! guarantee is checked in every run, those of consumer groups in runs that have one; a scenario's `expect` only says what
//! counts as a failure. To add one: a row here, its checker, and a line in the list of checkers.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::plan::{Client, Plan, StreamPlan};

/// What a row says.
struct Row {
    name: &'static str,
    title: &'static str,
    definition: &'static str,
    how_checked: &'static str,
    /// What Jepsen's Kafka workload calls a violation; empty where it has no name for it.
    jepsen: &'static str,
    needs: Needs,
}

/// What a plan must have to be judged by a guarantee.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Needs {
    Nothing,
    /// A consumer group.
    Group,
    /// Transactions.
    Transactions,
    /// A consumer group whose members write.
    Output,
    /// A stream.
    Stream,
    /// A stream with final results.
    FinalResults,
    /// A stream with state stores.
    Stores,
    /// A connector.
    Connector,
    /// A mirror.
    Mirror,
    /// A mirror, and a group that reads its topics.
    MirroredGroup,
    /// A mirror of a topic that is written in transactions.
    MirroredTransactions,
    /// Records with keys, and a fault that can send a key to another partition.
    MovableKeys,
    /// Nothing, but in a scenario that has only connectors, their own guarantees take its place.
    Producers,
}

macro_rules! guarantees {
    ($($(#[$doc:meta])* $variant:ident { $($field:ident: $value:expr),* $(,)? })*) => {
        /// A guarantee that is built.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        pub enum Guarantee {
            $($(#[$doc])* $variant,)*
        }

        impl Guarantee {
            /// Every guarantee that is built, in the order of the report.
            pub const ALL: &'static [Guarantee] = &[$(Guarantee::$variant),*];

            const fn row(self) -> &'static Row {
                match self {
                    $(Guarantee::$variant => &Row { $($field: $value),* },)*
                }
            }
        }
    };
}

guarantees! {
    /// An acknowledged record is readable at the end.
    NoAckedRecordLost {
        name: "no-acked-record-lost",
        title: "No acknowledged record is lost",
        definition: "Every acknowledged record is readable after all faults end, unless compaction replaced it, or retention deleted it after all consumers read it or with no acknowledged commit of its transaction.",
        how_checked: "New consumers look for every acknowledged record after all faults end. A record missing from a new leader is lost even if its key was rewritten; with acks=0, detecting that requires that consumers received everything stored.",
        jepsen: "lost-write",
        needs: Needs::Producers,
    }
    /// One producer's records keep their order within a partition.
    OrderPerPartition {
        name: "order-per-partition",
        title: "Order within a partition",
        definition: "Records from one producer to one partition are stored in the order they were sent.",
        how_checked: "For each producer and partition, the final read is compared with the send order. Records removed by retention or compaction count if a consumer received them.",
        jepsen: "nonmonotonic-send",
        needs: Needs::Producers,
    }
    /// One producer's records of a key stay in one partition.
    OrderPerKey {
        name: "order-per-key",
        title: "Order within a key",
        definition: "Records with one key from one producer go to one partition, so that consumers receive them in order.",
        how_checked: "The partition of each acknowledged record is compared with that of the previous one with its key and producer. Only scenarios that add partitions or change a partitioner are checked.",
        jepsen: "",
        needs: Needs::MovableKeys,
    }
    /// A record sent once is stored once.
    NoDuplicates {
        name: "no-duplicates",
        title: "Producers write no duplicates",
        definition: "A record that was sent once is stored at most once.",
        how_checked: "Each value is unique; the final read is searched for values that appear twice. Records removed by retention or compaction count if a consumer received them.",
        jepsen: "duplicate",
        needs: Needs::Producers,
    }
    /// An offset stands for one record, for every reader, for ever.
    OffsetMeansOneRecord {
        name: "offset-means-one-record",
        title: "One record per offset",
        definition: "Every read of a given offset in a partition returns the same record, at any time and \
            from any replica.",
        how_checked: "All consumer reads and the final read are compared offset by offset.",
        jepsen: "inconsistent-offsets",
        needs: Needs::Producers,
    }
    /// A reader that reads on misses nothing.
    NoSkippedRecords {
        name: "no-skipped-records",
        title: "Consumers skip no records",
        definition: "A consumer that reads sequentially receives every record between the first and the last one it saw.",
        how_checked: "The records each consumer received are compared with the records between its first and \
            last offset.",
        jepsen: "poll-skip",
        needs: Needs::Producers,
    }
    /// A partition has one owner in its group at a time.
    SingleOwnerPerGeneration {
        name: "single-owner-per-generation",
        title: "One owner per partition",
        definition: "No two members of a group own the same partition at the same time, as long as the \
            coordinator considers both to be members.",
        how_checked: "Members report when they gain and lose each partition. These periods must not overlap \
            for members that the coordinator considers active.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A group that has passed a record has processed it.
    AtLeastOnceProcessing {
        name: "at-least-once-processing",
        title: "Consumer groups skip no records",
        definition: "Every record before a group's committed offset was processed by one of its members. A stream lacks no result, and its aggregates lack no input.",
        how_checked: "The records that members processed are compared with all records before the position \
            their group reached.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// Committed offsets only grow.
    CommitsNeverRegress {
        name: "commits-never-regress",
        title: "Committed offsets never move back",
        definition: "The committed offset of a group in a partition never decreases.",
        how_checked: "Every commit that a coordinator accepts is compared with the previous one, across \
            coordinator failovers.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// Who is no member any more cannot commit.
    ZombieCommitFenced {
        name: "zombie-commit-fenced",
        title: "Zombie consumers cannot commit",
        definition: "An offset commit from a client that is not a current member of the group is rejected.",
        how_checked: "Coordinators report the epoch of each commit and whether that epoch was still valid.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A commit that was acknowledged is found again.
    AcknowledgedCommitSurvives {
        name: "acknowledged-commit-survives",
        title: "An acknowledged commit survives",
        definition: "A partition's new owner starts at or after the last acknowledged commit.",
        how_checked: "The first record a new owner receives and the final committed offsets are compared with the acknowledged commits.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// An assignment gives every partition to one member.
    AssignmentComplete {
        name: "assignment-complete",
        title: "Assignments are complete",
        definition: "A stable assignment gives every subscribed partition to exactly one member, and no two members share a group.instance.id.",
        how_checked: "Every assignment a coordinator stored is checked against the subscribed partitions and the group's members.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A rebalance comes to an end.
    RebalanceEnds {
        name: "rebalance-ends",
        title: "Rebalances complete",
        definition: "A rebalance completes within the rebalance timeout (and, with KIP-848, the session \
            timeout) after the last change that caused it.",
        how_checked: "Each rebalance is timed until the group is stable, from its start and from every \
            change that extends it.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A group that has something to read gets further.
    GroupsProgress {
        name: "groups-progress",
        title: "Consumer groups make progress",
        definition: "A consumer group with unread records and a running member keeps advancing its committed \
            offsets, and its last member does not exit with a fatal error.",
        how_checked: "Periods in which committed offsets do not advance, despite unread records and a \
            running member, are compared with the delays that the settings explain.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A transaction counts whole or not at all.
    TransactionsAtomic {
        name: "transactions-atomic",
        title: "Transactions are atomic",
        definition: "A read_committed consumer sees either all records of a transaction or none, matching \
            the outcome reported to the producer.",
        how_checked: "At the end of the run, the records of each transaction are looked up in a read_committed final read.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// Readers of committed records get no others.
    NoAbortedRead {
        name: "no-aborted-read",
        title: "No aborted or uncommitted reads",
        definition: "A consumer with isolation.level=read_committed receives no records from open or aborted transactions.",
        how_checked: "Every record such a consumer received must be committed at the end, and its producer \
            must have requested the commit before the read.",
        jepsen: "aborted-read",
        needs: Needs::Transactions,
    }
    /// One result of each record counts.
    ExactlyOnceProcessing {
        name: "exactly-once-processing",
        title: "Each record is processed exactly once",
        definition: "Every input record before a group's committed offset has exactly one committed output record. In a stream, it counts once in every result.",
        how_checked: "Output records are counted for each input record before the group's final committed offsets.",
        jepsen: "",
        needs: Needs::Output,
    }
    /// Who has lost its transactional.id commits nothing more.
    ZombieProducerFenced {
        name: "zombie-producer-fenced",
        title: "Zombie producers cannot commit",
        definition: "A producer cannot commit a transaction after another producer has taken over its \
            transactional.id.",
        how_checked: "Commits requested after another producer initialized with the same transactional.id \
            must be rejected.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// No transaction stays open for ever.
    TransactionsEnd {
        name: "transactions-end",
        title: "No hanging transactions",
        definition: "A transaction that its producer does not complete is aborted after its timeout.",
        how_checked: "At the end of the run, read_committed consumers must reach the end of every partition \
            within that timeout.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// A stream computes what its input says.
    ResultsEqualModel {
        name: "results-equal-model",
        title: "Stream results are correct",
        definition: "The committed results of a stream equal those that follow from its committed input: keys, values, timestamps, and the order within a key.",
        how_checked: "For each task, a simple model computes the results from the records in its input partitions. A user's own program is compared with a run without faults.",
        jepsen: "",
        needs: Needs::Stream,
    }
    /// A window closes once.
    OneFinalResult {
        name: "one-final-result",
        title: "One final result per window",
        definition: "A stream that emits results only for closed windows writes at most one for each key and window.",
        how_checked: "The committed records of its output topic are counted by key and window.",
        jepsen: "",
        needs: Needs::FinalResults,
    }
    /// State can be restored.
    StateEqualsChangelog {
        name: "state-equals-changelog",
        title: "State equals its changelog",
        definition: "After a commit, each state store of a stream has the entries that a new owner would restore from its changelog.",
        how_checked: "When the instances stop at the end of the run, their stores are compared with the committed records of the changelog topics.",
        jepsen: "",
        needs: Needs::Stores,
    }
    /// A topic is a copy of its table.
    TopicEqualsTable {
        name: "topic-equals-table",
        title: "The topic equals the table",
        definition: "The last record of each key in a connector's topic is the row that the table has, or a deletion if it has none.",
        how_checked: "Once the connector has stored the position of the last change, its topics are read and compared with the tables, row for row.",
        jepsen: "",
        needs: Needs::Connector,
    }
    /// A connector misses no change.
    EveryChangeArrives {
        name: "every-change-arrives",
        title: "Every change arrives",
        definition: "Every change that the database committed after the slot was created, and before the stored position, is in its topic. So is every change that a lost slot would have held.",
        how_checked: "The database's log is compared with the records of the topics at the end of the run.",
        jepsen: "",
        needs: Needs::Connector,
    }
    /// The changes of a row keep their order.
    ChangesInOrder {
        name: "changes-in-order",
        title: "Changes keep their order for each key",
        definition: "The records of a key follow the order of the commits. A replay may begin again at an earlier change, but leaves none out.",
        how_checked: "The records of each key are compared with the database's log. Those of snapshots are not counted.",
        jepsen: "",
        needs: Needs::Connector,
    }
    /// A connector repeats no change.
    NoChangeTwice {
        name: "no-change-twice",
        title: "No change is written twice",
        definition: "Each change of the database has at most one record in its topic.",
        how_checked: "The records of the topics are counted by change. Those of snapshots are not counted.",
        jepsen: "",
        needs: Needs::Connector,
    }
    /// The database can free its log.
    SlotMovesOn {
        name: "slot-moves-on",
        title: "The replication slot advances",
        definition: "After the faults, the replication slot reaches the end of the database's log, so the database can free it.",
        how_checked: "The run waits for two offset flushes after the last change was captured, and for every timeout of the connection.",
        jepsen: "",
        needs: Needs::Connector,
    }
    /// A mirror misses no record.
    MirrorIsComplete {
        name: "mirror-is-complete",
        title: "The mirror is complete",
        definition: "Every record of a mirrored topic is in the same partition of the other site, once the mirror has caught up.",
        how_checked: "After the faults, the run waits for the mirror, and reads both logs. Of a lost site, the records count that it had acknowledged.",
        jepsen: "",
        needs: Needs::Mirror,
    }
    /// A mirror keeps the order of a partition.
    MirrorKeepsOrder {
        name: "mirror-keeps-order",
        title: "The mirror keeps the order",
        definition: "The records of a mirrored partition are in the order of the source. A replay may begin again at an earlier record, but never jumps ahead.",
        how_checked: "The first copy of each record must come after the first copies of all earlier ones.",
        jepsen: "",
        needs: Needs::Mirror,
    }
    /// A copy equals its original.
    MirrorCopiesAllOfIt {
        name: "mirror-copies-all-of-it",
        title: "The mirror copies records whole",
        definition: "A mirrored record has the key, value, headers, timestamp and partition of the original.",
        how_checked: "Each record of the remote topic is compared with the one that the mirror read. Timestamps are not compared if the target's brokers set them.",
        jepsen: "",
        needs: Needs::Mirror,
    }
    /// A mirror leaves aborted records out.
    NoAbortedCopy {
        name: "no-aborted-copy",
        title: "The mirror copies no aborted records",
        definition: "No record of an aborted transaction has a copy in the other site, where every consumer would receive it.",
        how_checked: "The records of aborted transactions in the source are looked up among the copies.",
        jepsen: "",
        needs: Needs::MirroredTransactions,
    }
    /// A translated offset is never too high.
    FailoverSkipsNothing {
        name: "failover-skips-nothing",
        title: "A failover skips nothing",
        definition: "After any number of failovers, a group has processed every acknowledged record that was not lost.",
        how_checked: "Each acknowledged record is followed through all sites. For every checkpoint, each record after the group's offset must have a copy from there on.",
        jepsen: "",
        needs: Needs::MirroredGroup,
    }
    /// A translated offset only grows.
    TranslationNeverBack {
        name: "translation-never-back",
        title: "Checkpoints never move back",
        definition: "The checkpoint of a group in a partition never decreases, unless the group's own offset does.",
        how_checked: "The topic of the checkpoints is read at the end of the run, and each is compared with the previous one.",
        jepsen: "",
        needs: Needs::MirroredGroup,
    }
    /// At most one broker leads a partition in one leader epoch.
    SingleLeaderPerEpoch {
        name: "single-leader-per-epoch",
        title: "One leader per epoch",
        definition: "In one leader epoch of a partition, at most one broker acts as its leader.",
        how_checked: "Brokers report when they become leader; no epoch may have two leaders.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// The controllers agree on what is committed, and keep it.
    MetadataQuorumSafe {
        name: "metadata-quorum-safe",
        title: "Committed metadata is never lost",
        definition: "Each epoch of the metadata quorum has at most one leader, and committed metadata is \
            never lost or replaced.",
        how_checked: "Controllers report when they become leader and which metadata they know to be \
            committed; the reports must not conflict.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// Replicas agree below the high watermark.
    ReplicasIdenticalBelowHighWatermark {
        name: "replicas-identical-below-hw",
        title: "Replicas agree below the high watermark",
        definition: "All replicas of a partition hold the same records below its high watermark.",
        how_checked: "At the end of the run, the on-disk logs of all replicas are compared byte by byte.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// The high watermark of a partition, as clients see it, never moves back.
    HighWatermarkNeverBack {
        name: "high-watermark-never-back",
        title: "The high watermark never moves back",
        definition: "The offset below which records of a partition count as committed never decreases.",
        how_checked: "Every high watermark set by a legitimate leader is compared with the previous one.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// After the faults the cluster serves again.
    Recovers {
        name: "recovers",
        title: "The cluster recovers",
        definition: "After all faults end, every partition has a leader and accepts writes, and every replica catches up.",
        how_checked: "After the faults, each partition must have a leader, accept a write, and have all its \
            replicas in sync.",
        jepsen: "",
        needs: Needs::Nothing,
    }
}

impl Guarantee {
    /// The name in scenario files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// The name in tables.
    #[must_use]
    pub fn title(self) -> &'static str {
        self.row().title
    }

    /// What it says, in a sentence.
    #[must_use]
    pub fn definition(self) -> &'static str {
        self.row().definition
    }

    /// What is observed to judge it, in a sentence.
    #[must_use]
    pub fn how_checked(self) -> &'static str {
        self.row().how_checked
    }

    /// What Jepsen's Kafka workload calls a violation, where it has a name for it.
    #[must_use]
    pub fn jepsen_name(self) -> Option<&'static str> {
        Some(self.row().jepsen).filter(|name| !name.is_empty())
    }

    /// Whether it is about consumer groups.
    #[must_use]
    pub fn is_about_groups(self) -> bool {
        matches!(self.row().needs, Needs::Group | Needs::Output)
    }

    /// Whether it compares two sites.
    #[must_use]
    pub fn is_across_sites(self) -> bool {
        matches!(self.row().needs, Needs::Mirror | Needs::MirroredGroup | Needs::MirroredTransactions)
    }

    /// The guarantees that a plan can be judged by: those of consumer groups need one, and those of transactions such.
    pub fn of(plan: &Plan) -> impl Iterator<Item = Guarantee> + use<> {
        let of_streams = |guarantee: Guarantee| {
            plan.clients().any(|client| matches!(client, Client::Stream(stream) if guarantee.judges(stream)))
        };
        let judged = Self::ALL
            .iter()
            .copied()
            .filter(|guarantee| guarantee.judges_clients_of(plan) || of_streams(*guarantee));
        judged.collect::<Vec<_>>().into_iter()
    }

    /// Whether it applies to a stream.
    fn judges(self, stream: &StreamPlan) -> bool {
        match self.row().needs {
            Needs::FinalResults => stream.has_final_results(),
            Needs::Stores => !stream.changelogs.is_empty(),
            Needs::Stream | Needs::Output => true,
            _ => self == Guarantee::AtLeastOnceProcessing,
        }
    }

    /// Whether it applies to a plan, leaving its streams aside.
    pub fn judges_clients_of(self, plan: &Plan) -> bool {
        match self.row().needs {
            Needs::Nothing => true,
            Needs::Group => plan.consumers.iter().any(|consumer| consumer.group.is_some()),
            Needs::Transactions => plan.has_transactions(),
            Needs::Output => plan.consumers.iter().any(|consumer| consumer.output.is_some()),
            Needs::Stream | Needs::FinalResults | Needs::Stores => false,
            Needs::Producers => plan.connectors.is_empty() || !plan.producers.is_empty(),
            Needs::Connector => !plan.connectors.is_empty(),
            Needs::MovableKeys => plan.keyed_writers().any(|writer| plan.can_move_keys(writer)),
            // The first site's run has the findings of all mirrors.
            Needs::Mirror => {
                plan.sites.own == 0 && plan.sites.mirrors.iter().any(|mirror| mirror.flow.is_enabled)
            }
            Needs::MirroredTransactions => {
                plan.sites.own == 0
                    && plan.sites.mirrors.iter().any(|mirror| plan.mirrors_transactions(mirror))
            }
            Needs::MirroredGroup => {
                let has_moves = |site: &Plan| site.consumers.iter().any(|it| site.is_affected_by_moves(it));
                plan.sites.own == 0
                    && (plan.sites.mirrors.iter().any(|mirror| plan.groups_of(mirror).next().is_some())
                        || plan.each_site().any(has_moves))
            }
        }
    }

    /// Why a scenario that lacks what the guarantee is about cannot test it.
    #[must_use]
    pub fn why_untested(self) -> &'static str {
        match self.row().needs {
            Needs::Nothing => "there was nothing to check",
            Needs::Group => "there is no consumer group (a consumer with `members`)",
            Needs::Stream => "there is no [stream.NAME]",
            Needs::Producers => {
                "it is about producers; a connector has every-change-arrives, changes-in-order and no-change-twice"
            }
            Needs::Connector => "there is no [connector.NAME]",
            Needs::Mirror => "there is no [mirror.NAME]",
            Needs::MirroredGroup => "no consumer group reads a mirrored topic",
            Needs::MirroredTransactions => "no mirrored topic is written in transactions",
            Needs::MovableKeys => {
                "no fault adds partitions to the topic of a producer with `keys`, or changes its partitioner"
            }
            Needs::FinalResults => "no stream has emit = \"closed\"",
            Needs::Stores => "no stream has an aggregate or a join",
            Needs::Transactions => "no producer uses transactions",
            Needs::Output => {
                "no group writes output records (`to` of a consumer); at-least-once-processing checks every group"
            }
        }
    }

    /// The guarantee of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<Guarantee> {
        Self::ALL.iter().find(|guarantee| guarantee.name() == name).copied()
    }
}

impl fmt::Display for Guarantee {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_guarantee_is_found_by_its_name() {
        for guarantee in Guarantee::ALL {
            assert_eq!(Guarantee::named(guarantee.name()), Some(*guarantee));
        }
    }
}
