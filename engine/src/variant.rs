//! Knobs of the protocol. The other value of most is a historic bug, that of a few is better than Kafka.
//!
//! Kafka's value is the default. Each knob is read in one place. The museum of bugs turns one of them and shows
//! which checker catches it (`kafka` issue numbers and KIPs in the doc comments). `tribunal serve` runs
//! [`ProtocolVariant::SERVED`]; a scenario runs what it names.

/// Which replicas the high watermark waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum HighWatermarkQuorum {
    /// Every member of the maximal ISR: the committed ISR and the one proposed to the controller (KIP-497).
    #[default]
    MaximalIsr,
    /// The committed ISR only: a proposed member may be elected without the data (scenarios/museum/README.md B18).
    CommittedIsr,
    /// Like the maximal ISR, less the member with the highest id that is not the leader: an off-by-one member.
    IgnoreOneMember,
}

/// How a follower finds where its log parts from the leader's.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Truncation {
    /// By the diverging epoch and its end: it goes back epoch by epoch until the logs agree (KIP-279, KIP-595).
    #[default]
    DivergingEpoch,
    /// To the end offset the leader names, whatever epoch that offset belongs to (KIP-101; KAFKA-6361).
    OffsetOnly,
    /// To its own high watermark, on every new leader epoch (KIP-101 scenario 1, KAFKA-1211).
    ToHighWatermark,
}

/// What a stream processing application does wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum StreamsBug {
    /// Nothing.
    #[default]
    None,
    /// Operators begin without a stream time whenever their task starts, as in Kafka Streams (KAFKA-20099).
    OperatorTimeForgotten,
    /// With at-least-once processing, offsets are committed while outputs are still in the producer.
    CommitBeforeFlush,
    /// A left or outer join does not wait for a match before it reports that there is none (KAFKA-10847).
    EagerLeftResults,
    /// Stores keep the changes of a transaction that was aborted.
    StateNotWiped,
}

/// What a mirror does wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum MirrorBug {
    /// Nothing.
    #[default]
    None,
    /// It translates an offset by its distance from the last sync, as if the target had every offset of the source (KAFKA-12468).
    TranslateByDifference,
    /// After a restart it does not read its earlier checkpoints (KAFKA-15905).
    RestartForgetsTranslation,
    /// It writes an offset sync only every `offset.lag.max` records, so the end of a slow topic has none (KAFKA-15906).
    SyncOnlyEveryHundred,
    /// It copies records without their headers.
    HeadersDropped,
    /// If the source has deleted its position, it goes on at the start of the log without a word.
    ResetToEarliest,
}

/// What a connector that captures a database does wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum CaptureBug {
    /// Nothing.
    #[default]
    None,
    /// It confirms to the slot what it has read, and trusts the slot's position when it starts (DBZ-1766).
    ConfirmBeforeAcknowledged,
    /// After a restart it skips changes whose own position is before the stored one, though they were committed later (DBZ-8312).
    ResumeByLargestLsn,
    /// It streams from the end of the log as it is after the snapshot (DBZ-2288).
    SkipBetweenSnapshotAndStream,
}

/// What a node gets wrong when it rebuilds its state from a snapshot or a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LoadingBug {
    /// Nothing.
    #[default]
    None,
    /// Snapshots of the metadata lack the eligible leader replicas.
    EligibleReplicasNotInSnapshot,
    /// A group coordinator loads committed offsets without their leader epochs.
    OffsetEpochNotLoaded,
    /// A transaction coordinator takes the last change of a transaction for its start.
    TransactionStartNotLoaded,
}

/// How the metadata quorum keeps what it has committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum QuorumMemory {
    /// As KRaft does today.
    #[default]
    Safe,
    /// A leader that restarts leads its old epoch on, and followers cut whatever it has lost (KAFKA-10527,
    /// KAFKA-12460).
    LeaderRestartsInItsEpoch,
    /// A voter forgets its vote with its process, and may vote twice in one epoch.
    VoteForgotten,
    /// As the safe one, and every node writes down what it knows to be committed: metadata logs that were cut, damaged or
    /// replaced by older copies do not win over a whole one.
    CommittedNoted,
}

impl QuorumMemory {
    /// A leader that restarts does not resign.
    #[must_use]
    pub fn leads_its_old_epoch(self) -> bool {
        self == QuorumMemory::LeaderRestartsInItsEpoch
    }

    /// Epoch and vote are on disk before they are told.
    #[must_use]
    pub fn is_written(self) -> bool {
        self != QuorumMemory::VoteForgotten
    }

    /// A follower cuts its log below its high watermark, where the safe one stops the process.
    #[must_use]
    pub fn may_cut_committed(self) -> bool {
        matches!(self, QuorumMemory::LeaderRestartsInItsEpoch | QuorumMemory::VoteForgotten)
    }

    /// Nodes write down what they know to be committed.
    #[must_use]
    pub fn notes_committed(self) -> bool {
        self == QuorumMemory::CommittedNoted
    }
}

/// Whether the controller keeps eligible leader replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum EligibleLeaders {
    /// Yes (KIP-966 part 1; `eligible.leader.replicas.version` = 1, as new clusters have it from Kafka 4.1 on).
    #[default]
    Kept,
    /// No: the last member of an ISR stays in it, whatever it has lost meanwhile (scenarios/museum/README.md B24, last replica
    /// standing).
    Off,
}

/// Who leads a partition when nobody is in sync or eligible any more, because all of them stopped uncleanly.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LastResort {
    /// The last known leader, with whatever it still has (KAFKA-19522).
    #[default]
    LastKnownLeader,
    /// Whoever of them has the longest log, once enough of them have said how long theirs is.
    /// And writes do not wait for a follower that has come back without its log.
    LongestLog,
}

/// When a follower compares its log with the leader's.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Reconciliation {
    /// With every fetch (KIP-595).
    #[default]
    EveryFetch,
    /// Once in each leader epoch (KIP-101, KIP-279).
    EveryEpoch,
    /// Once when the leader is another broker: epochs that were missed in between are not noticed (KAFKA-7164).
    LeaderChange,
}

/// When a follower may join the ISR.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum IsrJoin {
    /// It has reached the high watermark and the offset at which the leader's epoch began.
    #[default]
    ReachedEpochStart,
    /// It has reached the high watermark, which may be stale on a new leader (KAFKA-7128).
    ReachedHighWatermark,
}

/// Which answers to AlterPartition make a leader forget its proposal.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum IsrRollback {
    /// Those that prove that the controller did not apply it.
    #[default]
    DefiniteErrors,
    /// Every failure, a lost answer too: the controller may have applied it (scenarios/museum/README.md B19).
    AnyError,
}

/// When the new leader of a partition begins to answer its followers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LeaderStart {
    /// When its leader epoch is on disk. A broker that gets many partitions at once syncs them one after the other; a
    /// follower that asks too early is refused, and comes again after `replica.fetch.backoff.ms`.
    #[default]
    EpochSynced,
    /// When it knows that it leads.
    AtOnce,
}

/// When a leader takes its changes of ISRs to a new active controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ControllerChange {
    /// When the old one has refused them, or has been silent for `controller.socket.timeout.ms`.
    #[default]
    AfterFailure,
    /// When it hears of the new one. Controllers also take turns to stand for election, so that their votes do not split. And
    /// they take a broker back as soon as it has stopped in order, where Kafka's wait for the end of its session.
    AtOnce,
}

/// How many syncs a leader makes for the batches for which `flush.messages` asks for one. Those of a follower are always shared.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Flushes {
    /// One each.
    #[default]
    Each,
    /// Those that come while one waits for its sync share the next (group commit). None counts until it is on disk.
    /// Small batches share their writes in the same way. So that there is something to share, several requests of an idempotent
    /// producer are served at once.
    Shared,
}

/// Which batches of a producer a replica recognizes among those that it knows only from a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SnapshotBatches {
    /// The last one, which is all that Kafka's snapshots hold.
    #[default]
    Last,
    /// As many as the producer can have in flight.
    InFlight,
}

/// Which end of a partition a new leader reports in Fetch responses while its high watermark is stale.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum StaleEnd {
    /// That high watermark, although it can be below records that were acknowledged.
    #[default]
    HighWatermark,
    /// The start offset of its epoch, so that a client that reads to the end does not stop early.
    EpochStart,
}

/// How an idempotent producer treats its sequence numbers. Unlike the other knobs, it belongs to a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Sequencing {
    /// It never risks a duplicate or a gap: the first batch of an epoch is sent alone, and a batch that may be written keeps its
    /// number.
    #[default]
    Strict,
    /// As the Java client does, with KAFKA-15591 and KAFKA-14034.
    Java,
}

/// When the offsets of a group are forgotten.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum OffsetExpiry {
    /// Of a group without members; of a stable group only those of topics it does not read (KIP-211, KAFKA-13636).
    #[default]
    GroupEmptyAndStable,
    /// Also while the group rebalances and nobody knows yet which topics it will read (KAFKA-13636).
    GroupEmpty,
    /// When the commit is old, whoever lives (KAFKA-4682).
    CommitAge,
}

/// The newest protocol of transactions that brokers speak (`transaction.version`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TransactionProtocol {
    /// 2: each transaction has an epoch of its own (KIP-890).
    #[default]
    EpochEach,
    /// 1: a producer keeps its epoch until another one takes its id.
    EpochOfProducer,
}

impl TransactionProtocol {
    /// Its number.
    #[must_use]
    pub fn version(self) -> i16 {
        match self {
            TransactionProtocol::EpochEach => 2,
            TransactionProtocol::EpochOfProducer => 1,
        }
    }
}

/// In which epoch a `transactional.id` begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum FirstEpoch {
    /// 0.
    #[default]
    Zero,
    /// Near the last one, so that a run of seconds sees what otherwise comes after 32 000 transactions.
    NearTheLast,
}

/// A check that a variant may leave out.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Guard {
    /// The check is made.
    #[default]
    On,
    /// The check is left out.
    Off,
}

/// The knobs. `ProtocolVariant::default()` is the safe protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ProtocolVariant {
    /// Which replicas the high watermark waits for.
    pub high_watermark_quorum: HighWatermarkQuorum,
    /// How followers truncate.
    pub truncation: Truncation,
    /// Who may lead when the ISR is empty.
    pub eligible_leaders: EligibleLeaders,
    /// Who leads when nobody is eligible any more.
    pub last_resort: LastResort,
    /// When followers look whether they must truncate.
    pub reconciliation: Reconciliation,
    /// A reader's idea of the leader epoch is compared with the leader's own (KIP-320).
    pub leader_epoch_check: Guard,
    /// A follower drops answers to fetches it would not make any more (KAFKA-13207).
    pub late_response_check: Guard,
    /// The high watermark stays while the ISR is smaller than `min.insync.replicas` (KAFKA-15583).
    pub strict_min_isr: Guard,
    /// When followers join the ISR.
    pub isr_join: IsrJoin,
    /// When leaders forget an ISR they proposed.
    pub isr_rollback: IsrRollback,
    /// When new leaders answer their followers.
    pub leader_start: LeaderStart,
    /// When leaders turn to a new controller.
    pub controller_change: ControllerChange,
    /// Whether batches share their syncs.
    pub flushes: Flushes,
    /// Which retries a replica recognizes after a restart.
    pub snapshot_batches: SnapshotBatches,
    /// Which end a new leader reports to consumers.
    pub stale_end: StaleEnd,
    /// The controller compares leader, leader epoch and partition epoch of a proposed ISR with its own (KIP-497).
    pub partition_epoch_check: Guard,
    /// The controller compares the broker epochs of the members of a proposed ISR with the registered ones (KIP-903).
    pub broker_epoch_check: Guard,
    /// What the metadata quorum forgets.
    pub quorum_memory: QuorumMemory,
    /// A new leader knows of idempotent producers what their batches in its log say (KIP-98).
    pub producer_state: Guard,
    /// A sticky assignor believes only members that own partitions of the newest generation (KAFKA-12984), and a member
    /// that drops out of its group while it joins owns nothing any more (KAFKA-12983). Without it the
    /// client is the old one on both sides: it looked after what it had lost once, when it began to join, and if it was
    /// refused after that it joined anew and claimed what it had owned before.
    pub assignor_generation_check: Guard,
    /// When offsets expire.
    pub offset_expiry: OffsetExpiry,
    /// Who commits for a group must be a member of its current generation.
    pub commit_generation_check: Guard,
    /// The new member id of a static member that came back is stored before it is told (KAFKA-10284).
    pub static_persist: Guard,
    /// Members that joined and do not ask for their assignment are taken out (KAFKA-12890).
    pub sync_timer: Guard,
    /// A partition that a member was to give up and gets back keeps its owner (KIP-848, KAFKA-16147).
    pub epoch_on_reassign: Guard,
    /// A voter of the metadata quorum is its id and its directory: one whose disk was replaced is another (KIP-853).
    pub directory_id: Guard,
    /// The protocol of transactions.
    pub transactions: TransactionProtocol,
    /// Who ends a transaction must have its epoch (KAFKA-9600).
    pub transaction_owner_check: Guard,
    /// The coordinator aborts a transaction that takes too long in the next epoch, so that its producer cannot go on as if
    /// nothing had happened (KAFKA-6119).
    pub transaction_timeout_fencing: Guard,
    /// Where each transaction has an epoch of its own, a leader ends one only for a later epoch than its records have
    /// (KAFKA-19446).
    pub transaction_marker_check: Guard,
    /// Where each transaction has an epoch of its own, a leader takes the end of one again that it has already
    /// (KAFKA-19999).
    pub transaction_marker_retry: Guard,
    /// What a coordinator has said of a transaction lets no record in once the transaction has ended (KAFKA-14884).
    pub transaction_guard: Guard,
    /// A leader takes no end of a transaction from a coordinator that another one has replaced (KAFKA-9144).
    pub coordinator_epoch_check: Guard,
    /// An id whose state could not be written is free again (KAFKA-5351, KAFKA-16352).
    pub transaction_write_failure: Guard,
    /// Where ids begin.
    pub first_epoch: FirstEpoch,
    /// An epoch that could not be written is not used up (KAFKA-9666).
    pub epoch_write_failure: Guard,
    /// Readers of committed records stop at the first open transaction (KIP-98).
    pub last_stable_offset: Guard,
    /// Where they stop is found by one high watermark, whatever it becomes meanwhile (KAFKA-9807).
    pub stable_offset_race: Guard,
    /// Compaction keeps the end of a transaction for as long as its records (KAFKA-14055).
    pub marker_compaction: Guard,
    /// Offsets that are part of a transaction count when it is committed (KIP-98).
    pub pending_offsets: Guard,
    /// The end of a transaction is answered when its offsets are settled (KAFKA-17507).
    pub offsets_settled: Guard,
    /// A leader removes followers that lag from the ISR, also those that the controller has not fenced.
    pub isr_shrink: Guard,
    /// A leader accepts writes while it waits for the controller to change the ISR.
    pub writes_during_isr_change: Guard,
    /// The bug in rebuilding state.
    pub loading: LoadingBug,
    /// The bug of stream processing applications.
    pub streams: StreamsBug,
    /// The bug of connectors that capture a database.
    pub capture: CaptureBug,
    /// The bug of mirrors.
    pub mirror: MirrorBug,
}

impl ProtocolVariant {
    /// The protocol as Kafka runs it today: the base of every named variant.
    pub const SAFE: ProtocolVariant = ProtocolVariant {
        high_watermark_quorum: HighWatermarkQuorum::MaximalIsr,
        truncation: Truncation::DivergingEpoch,
        reconciliation: Reconciliation::EveryFetch,
        leader_epoch_check: Guard::On,
        late_response_check: Guard::On,
        strict_min_isr: Guard::On,
        isr_join: IsrJoin::ReachedEpochStart,
        isr_rollback: IsrRollback::DefiniteErrors,
        leader_start: LeaderStart::EpochSynced,
        controller_change: ControllerChange::AfterFailure,
        flushes: Flushes::Each,
        snapshot_batches: SnapshotBatches::Last,
        stale_end: StaleEnd::HighWatermark,
        partition_epoch_check: Guard::On,
        broker_epoch_check: Guard::On,
        quorum_memory: QuorumMemory::Safe,
        eligible_leaders: EligibleLeaders::Kept,
        last_resort: LastResort::LastKnownLeader,
        producer_state: Guard::On,
        assignor_generation_check: Guard::On,
        offset_expiry: OffsetExpiry::GroupEmptyAndStable,
        commit_generation_check: Guard::On,
        static_persist: Guard::On,
        sync_timer: Guard::On,
        epoch_on_reassign: Guard::On,
        directory_id: Guard::On,
        transactions: TransactionProtocol::EpochEach,
        transaction_owner_check: Guard::On,
        transaction_timeout_fencing: Guard::On,
        transaction_marker_check: Guard::On,
        transaction_marker_retry: Guard::On,
        transaction_guard: Guard::On,
        coordinator_epoch_check: Guard::On,
        transaction_write_failure: Guard::On,
        first_epoch: FirstEpoch::Zero,
        epoch_write_failure: Guard::On,
        last_stable_offset: Guard::On,
        stable_offset_race: Guard::On,
        marker_compaction: Guard::On,
        pending_offsets: Guard::On,
        offsets_settled: Guard::On,
        isr_shrink: Guard::On,
        writes_during_isr_change: Guard::On,
        loading: LoadingBug::None,
        streams: StreamsBug::None,
        capture: CaptureBug::None,
        mirror: MirrorBug::None,
    };

    /// What `tribunal serve` runs: Kafka's protocol, with elections that a lost disk does not win, leaders that start at
    /// once, and group commit.
    pub const SERVED: ProtocolVariant = ProtocolVariant {
        leader_start: LeaderStart::AtOnce,
        controller_change: ControllerChange::AtOnce,
        flushes: Flushes::Shared,
        snapshot_batches: SnapshotBatches::InFlight,
        stale_end: StaleEnd::EpochStart,
        last_resort: LastResort::LongestLog,
        quorum_memory: QuorumMemory::CommittedNoted,
        ..ProtocolVariant::SAFE
    };

    /// Every variant that has a name, with the sentence that explains it; the first is the safe one.
    pub const NAMED: &'static [(&'static str, ProtocolVariant, &'static str)] = &[
        ("safe", Self::SAFE, "the protocol as Kafka implements it today"),
        (
            "longest-log-leads",
            Self::SERVED,
            "not a bug, but what `tribunal serve` runs. After unclean shutdowns the replica with the longest log becomes \
             leader, whereas Kafka elects the last leader with what is left of its log. New leaders respond to followers \
             immediately, whereas Kafka's fsync a file first, and they do not wait for an unresponsive controller. Small \
             batches share writes, several requests of an idempotent producer are served at once, and with `flush.messages` \
             batches share fsyncs. Restarted brokers recognize more retries, and new leaders report no stale end of a partition",
        ),
        (
            "transactions-without-epochs",
            ProtocolVariant { transactions: TransactionProtocol::EpochOfProducer, ..Self::SAFE },
            "not a bug, but the protocol that many clients still use: a producer's transactions share an epoch \
             (`transaction.version=1`)",
        ),
        (
            "high-watermark-ignores-one-member",
            ProtocolVariant { high_watermark_quorum: HighWatermarkQuorum::IgnoreOneMember, ..Self::SAFE },
            "the leader advances the high watermark without waiting for one of the in-sync replicas",
        ),
        (
            "truncate-to-high-watermark",
            ProtocolVariant { truncation: Truncation::ToHighWatermark, ..Self::SAFE },
            "in a new leader epoch, a follower truncates its log to its own lagging high watermark (KIP-101, KAFKA-1211)",
        ),
        (
            "high-watermark-over-committed-isr",
            ProtocolVariant { high_watermark_quorum: HighWatermarkQuorum::CommittedIsr, ..Self::SAFE },
            "the leader advances the high watermark without the replica it has just proposed for the ISR (KIP-497, KIP-966 \
             6.5.2)",
        ),
        (
            "truncate-to-offset-only",
            ProtocolVariant {
                truncation: Truncation::OffsetOnly,
                reconciliation: Reconciliation::EveryEpoch,
                ..Self::SAFE
            },
            "a follower truncates to the offset that the leader returns without checking which epoch ends there (KIP-279, \
             KAFKA-6361)",
        ),
        (
            "reconcile-on-leader-change-only",
            ProtocolVariant { reconciliation: Reconciliation::LeaderChange, ..Self::SAFE },
            "a follower that missed epochs does not check for divergence if the leader is the same broker (KAFKA-7164)",
        ),
        (
            "unfenced-fetches",
            ProtocolVariant {
                leader_epoch_check: Guard::Off,
                reconciliation: Reconciliation::EveryEpoch,
                ..Self::SAFE
            },
            "a leader counts fetches from a follower that does not know the current leader epoch (KIP-320, KAFKA-6880)",
        ),
        (
            "late-responses-truncate",
            ProtocolVariant { late_response_check: Guard::Off, ..Self::SAFE },
            "a broker that has become leader truncates on a late response to a fetch that it sent as a follower (KAFKA-13207)",
        ),
        (
            "isr-join-below-epoch-start",
            ProtocolVariant { isr_join: IsrJoin::ReachedHighWatermark, ..Self::SAFE },
            "a follower joins the ISR of a new leader whose high watermark is still stale (KAFKA-7128)",
        ),
        (
            "isr-rollback-on-any-error",
            ProtocolVariant { isr_rollback: IsrRollback::AnyError, ..Self::SAFE },
            "a leader rolls back a proposed ISR when the response is lost, although the controller may have committed it \
             (KIP-497)",
        ),
        (
            "no-partition-epoch-check",
            ProtocolVariant { partition_epoch_check: Guard::Off, ..Self::SAFE },
            "the controller accepts an ISR change from a leader with stale partition state (KIP-497)",
        ),
        (
            "no-broker-epoch-check",
            ProtocolVariant { broker_epoch_check: Guard::Off, ..Self::SAFE },
            "a broker that restarted with an empty disk joins the ISR based on the data it had before (KIP-903, KAFKA-14139)",
        ),
        (
            "quorum-leader-restarts-in-its-epoch",
            ProtocolVariant { quorum_memory: QuorumMemory::LeaderRestartsInItsEpoch, ..Self::SAFE },
            "a restarted controller remains leader in its old epoch and reuses offsets (KAFKA-10527)",
        ),
        (
            "quorum-vote-forgotten",
            ProtocolVariant { quorum_memory: QuorumMemory::VoteForgotten, ..Self::SAFE },
            "a controller does not persist its vote and can vote twice in one epoch",
        ),
        (
            "zombie-ends-transaction",
            ProtocolVariant { transaction_owner_check: Guard::Off, ..Self::SAFE },
            "a fenced producer ends the transaction of its successor (KAFKA-9600)",
        ),
        (
            "timed-out-producer-goes-on",
            ProtocolVariant { transaction_timeout_fencing: Guard::Off, ..Self::SAFE },
            "a producer whose transaction timed out and was aborted keeps writing, and commits the remaining records \
             (KAFKA-6119)",
        ),
        (
            "late-marker-ends-transaction",
            ProtocolVariant { transaction_marker_check: Guard::Off, ..Self::SAFE },
            "a delayed duplicate of a transaction marker ends the producer's next transaction (KAFKA-19446)",
        ),
        (
            "marker-refused-when-repeated",
            ProtocolVariant { transaction_marker_retry: Guard::Off, ..Self::SAFE },
            "a leader rejects a transaction marker that it already has, so the coordinator never completes the transaction \
             (KAFKA-19999)",
        ),
        (
            "outdated-answer-opens-transaction",
            ProtocolVariant {
                transaction_guard: Guard::Off,
                transactions: TransactionProtocol::EpochOfProducer,
                ..Self::SAFE
            },
            "with `transaction.version=1`, a leader accepts records of a transaction that has ended since the leader asked to \
             verify it (KAFKA-14884)",
        ),
        (
            "old-coordinator-ends-transaction",
            ProtocolVariant {
                coordinator_epoch_check: Guard::Off,
                transactions: TransactionProtocol::EpochOfProducer,
                ..Self::SAFE
            },
            "with `transaction.version=1`, a former coordinator ends the producer's next transaction (KAFKA-9144)",
        ),
        (
            "failed-write-blocks-producer",
            ProtocolVariant { transaction_write_failure: Guard::Off, ..Self::SAFE },
            "after one failed write, a coordinator returns CONCURRENT_TRANSACTIONS forever (KAFKA-5351, KAFKA-16352)",
        ),
        (
            "epochs-nearly-used-up",
            ProtocolVariant { first_epoch: FirstEpoch::NearTheLast, ..Self::SAFE },
            "not a bug, but what happens after 32 000 transactions: a producer's epoch is exhausted, and it gets a new \
             producer id",
        ),
        (
            "failed-writes-use-up-epochs",
            ProtocolVariant {
                first_epoch: FirstEpoch::NearTheLast,
                epoch_write_failure: Guard::Off,
                ..Self::SAFE
            },
            "every attempt to write a new producer epoch bumps it, until the epochs are exhausted (KAFKA-9666)",
        ),
        (
            "committed-read-to-high-watermark",
            ProtocolVariant { last_stable_offset: Guard::Off, ..Self::SAFE },
            "read_committed consumers also receive records of open transactions",
        ),
        (
            "stable-offset-read-twice",
            ProtocolVariant { stable_offset_race: Guard::Off, ..Self::SAFE },
            "a read_committed consumer that fetches while the high watermark advances receives records of a transaction that \
             has just begun (KAFKA-9807)",
        ),
        (
            "marker-compacted-before-records",
            ProtocolVariant { marker_compaction: Guard::Off, ..Self::SAFE },
            "compaction removes a transaction marker but keeps the transaction's records (KAFKA-14055)",
        ),
        (
            "offsets-count-before-commit",
            ProtocolVariant { pending_offsets: Guard::Off, ..Self::SAFE },
            "offsets sent in a transaction take effect before it commits, and even if it aborts",
        ),
        (
            "offsets-settled-late",
            ProtocolVariant { offsets_settled: Guard::Off, ..Self::SAFE },
            "the producer sees a transaction end before its offsets are applied, and the next transaction's offsets are \
             applied with them (KAFKA-17507)",
        ),
        (
            "no-eligible-leader-replicas",
            ProtocolVariant { eligible_leaders: EligibleLeaders::Off, ..Self::SAFE },
            "the last replica standing remains leader even after losing unflushed records (KIP-966)",
        ),
        (
            "producer-state-not-rebuilt",
            ProtocolVariant { producer_state: Guard::Off, ..Self::SAFE },
            "a new leader has no producer state and accepts an idempotent producer's retry as a new batch",
        ),
        (
            "stale-owned-partitions",
            ProtocolVariant { assignor_generation_check: Guard::Off, ..Self::SAFE },
            "a consumer that drops out while rejoining claims its old partitions, and the sticky assignor accepts the claim \
             (KAFKA-12984)",
        ),
        (
            "offsets-expire-while-rebalancing",
            ProtocolVariant { offset_expiry: OffsetExpiry::GroupEmpty, ..Self::SAFE },
            "a coordinator expires old offsets of a group that is rebalancing (KAFKA-13636)",
        ),
        (
            "offsets-expire-by-commit-age",
            ProtocolVariant { offset_expiry: OffsetExpiry::CommitAge, ..Self::SAFE },
            "a coordinator expires the offsets of an active group that rarely commits (KIP-211, KAFKA-4682)",
        ),
        (
            "no-commit-generation-check",
            ProtocolVariant { commit_generation_check: Guard::Off, ..Self::SAFE },
            "a consumer that was removed from its group resumes and overwrites the offsets of its successor",
        ),
        (
            "static-member-not-stored",
            ProtocolVariant { static_persist: Guard::Off, ..Self::SAFE },
            "a new coordinator loads a static member's old member id and fences the active instance (KAFKA-10284)",
        ),
        (
            "no-sync-timer",
            ProtocolVariant { sync_timer: Guard::Off, ..Self::SAFE },
            "a member that never sends SyncGroup blocks the group forever (KAFKA-12890)",
        ),
        (
            "owner-forgotten-on-reassignment",
            ProtocolVariant { epoch_on_reassign: Guard::Off, ..Self::SAFE },
            "a partition that was being revoked and is assigned back to its owner is also given to another member (KAFKA-16147)",
        ),
        (
            "no-directory-id",
            ProtocolVariant { directory_id: Guard::Off, ..Self::SAFE },
            "a controller that restarted with an empty disk votes as if it still had its data (KIP-853)",
        ),
        (
            "lagging-follower-stays-in-isr",
            ProtocolVariant { isr_shrink: Guard::Off, ..Self::SAFE },
            "a leader never shrinks the ISR, so writes wait for a follower that only the controller can still reach",
        ),
        (
            "writes-refused-during-isr-change",
            ProtocolVariant { writes_during_isr_change: Guard::Off, ..Self::SAFE },
            "a leader returns NOT_ENOUGH_REPLICAS while an ISR change is pending, although the ISR is large enough",
        ),
        (
            "snapshot-omits-eligible-replicas",
            ProtocolVariant { loading: LoadingBug::EligibleReplicasNotInSnapshot, ..Self::SAFE },
            "a controller writes metadata snapshots without the eligible leader replicas",
        ),
        (
            "offset-epoch-not-loaded",
            ProtocolVariant { loading: LoadingBug::OffsetEpochNotLoaded, ..Self::SAFE },
            "a new group coordinator loads committed offsets without their leader epochs, so consumers cannot detect truncation",
        ),
        (
            "transaction-start-not-loaded",
            ProtocolVariant { loading: LoadingBug::TransactionStartNotLoaded, ..Self::SAFE },
            "a new transaction coordinator counts a transaction's timeout from its last change instead of its start",
        ),
        (
            "operator-time-forgotten",
            ProtocolVariant { streams: StreamsBug::OperatorTimeForgotten, ..Self::SAFE },
            "after a rebalance, a streams application accepts a late record for a window that has closed (KAFKA-20099)",
        ),
        (
            "commit-before-flush",
            ProtocolVariant { streams: StreamsBug::CommitBeforeFlush, ..Self::SAFE },
            "a streams application with at-least-once processing commits offsets before its results are acknowledged",
        ),
        (
            "eager-left-results",
            ProtocolVariant { streams: StreamsBug::EagerLeftResults, ..Self::SAFE },
            "a left or outer join of streams reports a record as unmatched while its match can still arrive (KAFKA-10847)",
        ),
        (
            "state-not-wiped",
            ProtocolVariant { streams: StreamsBug::StateNotWiped, ..Self::SAFE },
            "a streams application keeps the state changes of an aborted transaction, and applies them again",
        ),
        (
            "confirm-before-acknowledged",
            ProtocolVariant { capture: CaptureBug::ConfirmBeforeAcknowledged, ..Self::SAFE },
            "a connector lets the database discard changes that Kafka has not acknowledged yet (DBZ-1766)",
        ),
        (
            "resume-by-largest-lsn",
            ProtocolVariant { capture: CaptureBug::ResumeByLargestLsn, ..Self::SAFE },
            "after a restart, a connector skips the changes of a transaction that was open at its stored position (DBZ-8312)",
        ),
        (
            "skip-between-snapshot-and-stream",
            ProtocolVariant { capture: CaptureBug::SkipBetweenSnapshotAndStream, ..Self::SAFE },
            "a connector misses the changes that are committed while it takes its snapshot (DBZ-2288)",
        ),
        (
            "translate-by-difference",
            ProtocolVariant { mirror: MirrorBug::TranslateByDifference, ..Self::SAFE },
            "a mirror translates a group's offset past records that the group has not processed (KAFKA-12468)",
        ),
        (
            "restart-forgets-translation",
            ProtocolVariant { mirror: MirrorBug::RestartForgetsTranslation, ..Self::SAFE },
            "after a restart, a mirror writes a checkpoint that is older than its last one (KAFKA-15905)",
        ),
        (
            "sync-only-every-hundred",
            ProtocolVariant { mirror: MirrorBug::SyncOnlyEveryHundred, ..Self::SAFE },
            "a mirror never translates the last offsets of a slow topic, so a group repeats them after a failover (KAFKA-15906)",
        ),
        (
            "headers-dropped",
            ProtocolVariant { mirror: MirrorBug::HeadersDropped, ..Self::SAFE },
            "a mirror copies records without their headers",
        ),
        (
            "reset-to-earliest",
            ProtocolVariant { mirror: MirrorBug::ResetToEarliest, ..Self::SAFE },
            "a mirror silently leaves out the records that the source deleted before it read them",
        ),
    ];

    /// The variant of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<ProtocolVariant> {
        Self::NAMED.iter().find(|(known, ..)| *known == name).map(|(_, variant, _)| *variant)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_the_safe_protocol() {
        assert_eq!(ProtocolVariant::default(), ProtocolVariant::SAFE);
    }

    #[test]
    fn every_other_named_variant_differs_from_the_safe_one() {
        for (name, variant, _) in &ProtocolVariant::NAMED[1..] {
            assert_ne!(*variant, ProtocolVariant::SAFE, "{name}");
        }
    }
}
