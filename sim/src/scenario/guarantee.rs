//! The guarantees a run is judged by, one row each: the name, and what reports say of it.
//!
//! How each is checked, and which settings allow a violation, stands with its checker, which has a file of its own. Every
//! guarantee is checked in every run, those of consumer groups in runs that have one; a scenario's `expect` only says what
//! counts as a failure. To add one: a row here, its checker, and a line in the list of checkers.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::plan::Plan;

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
        definition: "Every record the cluster acknowledged can still be read when all faults are over, or made way as the topic's settings ask: for a later one of its key, or for its age or size if everybody had read it or no commit of its transaction was acknowledged.",
        how_checked: "Every acknowledged send is looked up in what fresh consumers read when all faults are over. A record that a new leader did not have is lost even if its key was written again; with acks=0 that shows only if consumers got all that was stored.",
        jepsen: "lost-write",
        needs: Needs::Nothing,
    }
    /// One producer's records keep their order within a partition.
    OrderPerPartition {
        name: "order-per-partition",
        title: "Order within a partition",
        definition: "Records that one producer sent to one partition one after the other are stored in that order.",
        how_checked: "For each producer and partition, the final read is compared with the order of the sends. Of what retention or compaction removed, the records that a consumer was given count, too.",
        jepsen: "nonmonotonic-send",
        needs: Needs::Nothing,
    }
    /// A record sent once is stored once.
    NoDuplicates {
        name: "no-duplicates",
        title: "No duplicates",
        definition: "A record that was sent once is stored at most once.",
        how_checked: "Each value is unique; the final read is searched for values that appear twice. Of what retention or compaction removed, the records that a consumer was given count, too.",
        jepsen: "duplicate",
        needs: Needs::Nothing,
    }
    /// An offset stands for one record, for every reader, for ever.
    OffsetMeansOneRecord {
        name: "offset-means-one-record",
        title: "An offset means one record",
        definition: "Whoever reads an offset of a partition, whenever and from whichever replica, finds the same record.",
        how_checked: "Every read of every consumer, and the final read, is compared offset by offset.",
        jepsen: "inconsistent-offsets",
        needs: Needs::Nothing,
    }
    /// A reader that reads on misses nothing.
    NoSkippedRecords {
        name: "no-skipped-records",
        title: "Readers skip no record",
        definition: "A consumer that reads on from its position gets every record between the first and the last it saw.",
        how_checked: "What each consumer was given is compared with the records between its first and its last offset.",
        jepsen: "poll-skip",
        needs: Needs::Nothing,
    }
    /// A partition has one owner in its group at a time.
    SingleOwnerPerGeneration {
        name: "single-owner-per-generation",
        title: "One owner per partition",
        definition: "No two members of a group own one partition at a time, as long as the coordinator counts both as members.",
        how_checked: "Members say from when to when they own a partition; two that the coordinator counts as members may not overlap.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A group that has passed a record has processed it.
    AtLeastOnceProcessing {
        name: "at-least-once-processing",
        title: "Groups skip no record",
        definition: "Every record that the committed position of a group has passed was processed by one of its members.",
        how_checked: "What members processed is compared with every record below the position their group has reached.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// Committed offsets only grow.
    CommitsNeverRegress {
        name: "commits-never-regress",
        title: "Commits never go back",
        definition: "The committed offset of a group in a partition never decreases.",
        how_checked: "Every commit a coordinator took is compared with the one before, over failovers.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// Who is no member any more cannot commit.
    ZombieCommitFenced {
        name: "zombie-commit-fenced",
        title: "Zombies cannot commit",
        definition: "A commit of a client that is no current member of the group is refused.",
        how_checked: "Coordinators say with which epoch a commit came and whether that epoch still counted.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A commit that was acknowledged is found again.
    AcknowledgedCommitSurvives {
        name: "acknowledged-commit-survives",
        title: "An acknowledged commit survives",
        definition: "Whoever takes a partition over starts where the last acknowledged commit says, or behind it.",
        how_checked: "The first record a new owner is given, and the committed offsets at the end, are compared with what was acknowledged.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// An assignment gives every partition to one member.
    AssignmentComplete {
        name: "assignment-complete",
        title: "Assignments are complete",
        definition: "An assignment that stands gives every subscribed partition to exactly one member, and no two members share a group.instance.id.",
        how_checked: "Every assignment a coordinator stored is held against the partitions subscribed to and the members of the group.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A rebalance comes to an end.
    RebalanceEnds {
        name: "rebalance-ends",
        title: "Rebalances end",
        definition: "A rebalance ends within the rebalance timeout (and, with KIP-848, the session timeout) after the last change that caused it.",
        how_checked: "From its start, and from every change that prolongs it, a rebalance is timed until the group is stable.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A group that has something to read gets further.
    GroupsProgress {
        name: "groups-progress",
        title: "Groups get further",
        definition: "A consumer group that has records to read and a member that runs commits further and further, and its last member does not give up.",
        how_checked: "Times without a further commit, while records wait and a member runs, are held against what the settings explain.",
        jepsen: "",
        needs: Needs::Group,
    }
    /// A transaction counts whole or not at all.
    TransactionsAtomic {
        name: "transactions-atomic",
        title: "Transactions count whole or not at all",
        definition: "Whoever reads committed records finds all records of a transaction or none, as its producer was told.",
        how_checked: "When all is over, the records of each transaction are looked up in what a reader of committed records finds.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// Readers of committed records get no others.
    NoAbortedRead {
        name: "no-aborted-read",
        title: "No read of what is not committed",
        definition: "A consumer with isolation.level=read_committed gets no record of a transaction that is open or aborted.",
        how_checked: "Every record such a consumer was given is looked up in what counts at the end, and in what its producer had asked for by then.",
        jepsen: "aborted-read",
        needs: Needs::Transactions,
    }
    /// One result of each record counts.
    ExactlyOnceProcessing {
        name: "exactly-once-processing",
        title: "Each record has one result",
        definition: "Of each record that a group has passed, exactly one of the records that its members wrote for it counts.",
        how_checked: "Below the offsets that a group has committed at the end, the results of each record are counted.",
        jepsen: "",
        needs: Needs::Output,
    }
    /// Who has lost its transactional.id commits nothing more.
    ZombieProducerFenced {
        name: "zombie-producer-fenced",
        title: "Zombies commit no transaction",
        definition: "A producer that has lost its transactional.id to another one commits nothing more.",
        how_checked: "Commits that were asked for after another producer had begun with the same id must be refused.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// No transaction stays open for ever.
    TransactionsEnd {
        name: "transactions-end",
        title: "Transactions end",
        definition: "A transaction whose producer does not end it is aborted when its timeout has passed.",
        how_checked: "When all is over, readers of committed records must get to the end of every partition within that time.",
        jepsen: "",
        needs: Needs::Transactions,
    }
    /// At most one broker leads a partition in one leader epoch.
    SingleLeaderPerEpoch {
        name: "single-leader-per-epoch",
        title: "One leader per epoch",
        definition: "In one leader epoch of a partition, at most one broker acts as its leader.",
        how_checked: "Every broker says when it takes a leadership; no epoch may have two.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// The controllers agree on what is committed, and keep it.
    MetadataQuorumSafe {
        name: "metadata-quorum-safe",
        title: "The controllers keep what they committed",
        definition: "Each epoch of the metadata quorum is led once, and metadata that was committed is never lost or replaced.",
        how_checked: "Every controller says when it leads and what it knows to be committed; nobody may contradict another.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// Replicas agree below the high watermark.
    ReplicasIdenticalBelowHighWatermark {
        name: "replicas-identical-below-hw",
        title: "Replicas agree below the high watermark",
        definition: "All replicas of a partition hold the same records below its high watermark.",
        how_checked: "When all is over, the logs on the disks of all replicas are compared byte by byte.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// The high watermark of a partition, as clients see it, never moves back.
    HighWatermarkNeverBack {
        name: "high-watermark-never-back",
        title: "The high watermark never moves back",
        definition: "The offset below which records of a partition count as committed never decreases.",
        how_checked: "Every high watermark a legitimate leader commits is compared with the one before.",
        jepsen: "",
        needs: Needs::Nothing,
    }
    /// After the faults the cluster serves again.
    Recovers {
        name: "recovers",
        title: "The cluster recovers",
        definition: "After all faults are healed every partition has a leader, accepts writes, and every replica catches up.",
        how_checked: "After the faults, each partition must have a leader, take a write, and bring every replica back.",
        jepsen: "",
        needs: Needs::Nothing,
    }
}

/// Guarantees of the format that are not built yet.
pub(crate) const NOT_BUILT: &[&str] = &["no-backwards-reads", "no-read-of-truncated-record"];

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

    /// The guarantees that a plan can be judged by: those of consumer groups need one, and those of transactions such.
    pub fn of(plan: &Plan) -> impl Iterator<Item = Guarantee> + use<> {
        let has_group = plan.consumers.iter().any(|consumer| consumer.group.is_some());
        let has_output = plan.consumers.iter().any(|consumer| consumer.output.is_some());
        let has_transactions = plan.has_transactions();
        let judges = move |guarantee: &Guarantee| match guarantee.row().needs {
            Needs::Nothing => true,
            Needs::Group => has_group,
            Needs::Transactions => has_transactions,
            Needs::Output => has_output,
        };
        Self::ALL.iter().copied().filter(judges)
    }

    /// Why a scenario that lacks what the guarantee is about cannot test it.
    #[must_use]
    pub(crate) fn why_untested(self) -> &'static str {
        match self.row().needs {
            Needs::Nothing => "nothing was there to judge",
            Needs::Group => "there is no consumer group (a consumer with `members`)",
            Needs::Transactions => "nobody writes in transactions",
            Needs::Output => {
                "no group writes results to a topic (`to` of a consumer); at-least-once-processing judges every group"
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
            assert!(!NOT_BUILT.contains(&guarantee.name()));
        }
    }
}
