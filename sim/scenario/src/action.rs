//! The actions of faults, one row each: the name, what happens, its keys, how they are read, what it asks of hardware.
//!
//! To add an action: a variant and a row here, its effect in `run/fault/effect.rs`, and its test in `run/fault/tests.rs`. A key
//! that no other action has gets a row in [`KEYS`].
//!
//! [`Hardware`] says whether sound machines do this at all. A verdict under faults that only broken machines have says
//! something else than one under a power loss, so the report names the kind of every fault that struck.

use std::fmt;

use tribunal_engine::config::Properties;
use tribunal_engine::id::{TopicName, TopicPartition};

use super::diagnostic::Sink;
use super::disk_fault::{DiskFaultKind, DiskFaultPlan, FileKind};
use super::distribution::Distribution;
use super::file_loss::{FileLoss, FileLossKind};
use super::limits::{BITS_MAX, BROKERS_MAX, FACTOR_MAX, PARTITIONS_MAX, TIMES_MAX};
use super::plan::{Alteration, Altered, Injection};
use super::read::Section;
use super::reassignment::{FILE_KEY, Placement, TEXT_KEY};
use super::request_fault::{RequestFault, RequestFaultKind};
use super::schema::{Key, TableKeys, Type};
use super::target::{Target, TargetExpr};
use super::units;
use super::validate::{self, Names};

/// How a fault stands to the contract of the hardware.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Hardware {
    /// Sound hardware does it.
    Legal,
    /// Sound hardware does it seldom, and says so or can be found out.
    Rare,
    /// Only broken hardware, or firmware that cheats, does it.
    Illegal,
}

impl Hardware {
    /// Each with its name.
    pub const NAMED: &'static [(Hardware, &'static str)] =
        &[(Hardware::Legal, "legal"), (Hardware::Rare, "rare"), (Hardware::Illegal, "illegal")];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Hardware::NAMED.iter().find(|(hardware, _)| *hardware == self).map_or("", |(_, name)| name)
    }

    /// The words that users read. [`Hardware::name`] is what `run.json` stores.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Hardware::Legal => "normal hardware",
            Hardware::Rare => "rare hardware",
            Hardware::Illegal => "faulty hardware",
        }
    }
}

impl fmt::Display for Hardware {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// What a fault does.
#[derive(Clone, PartialEq, Debug)]
pub enum Action {
    /// The process dies, the machine lives: peers see the connections close, the page cache stays. It starts again
    /// when the fault ends.
    Crash,
    /// The machine goes dark: peers see silence, unsynced bytes are lost as the disk model says.
    PowerLoss,
    /// An orderly stop and, after the fault's duration, a start.
    Restart,
    /// The same for one node after another, each when every ISR is complete again.
    RollingRestart,
    /// The process stands still; its connections stay.
    Pause,
    /// Messages between the two sides are lost.
    Partition {
        /// One side.
        side_a: TargetExpr,
        /// The other; [`Target::Rest`] is everything that is not in `side_a`.
        side_b: TargetExpr,
        /// Which direction.
        cut: Cut,
    },
    /// Messages between two targets take this long, both ways.
    SlowLink {
        /// One end and the other.
        link: (Target, Target),
        /// Latency of each message while the fault lasts.
        latency: Distribution,
    },
    /// What is on its way on the connections between two targets arrives when the fault ends; new connections pass.
    StallConnections {
        /// One end and the other.
        link: (Target, Target),
    },
    /// Something is wrong with the disks of the targets.
    Disk(DiskFaultPlan),
    /// The process dies, and files are gone when it starts again, when the fault ends.
    LoseFiles(FileLoss),
    /// The targets are new machines: they are not there until the fault fires. Of a group, its next member.
    Add,
    /// Members of groups leave in good order and never come back.
    Remove,
    /// Members of groups work so many times longer on each record.
    SlowWork {
        /// So many times.
        factor: u32,
    },
    /// The operator moves partitions to other replicas. Over when every one of them has caught up.
    Reassign {
        /// Which, and where to.
        placement: Placement,
        /// The replication throttle meanwhile, in bytes per second.
        throttle: Option<u64>,
    },
    /// The operator asks for the preferred leader of a partition. Over when the controller has answered.
    MoveLeader(TopicPartition),
    /// The operator changes settings of a topic or of brokers. Over when the controller has answered.
    AlterConfig(Alteration),
    /// The operator raises the number of partitions of a topic. Over when the controller has answered.
    AddPartitions {
        /// The topic.
        topic: TopicName,
        /// How many it has afterwards.
        partitions: i32,
    },
    /// The targets refuse or delay requests of clients, or do not respond to them.
    Requests(RequestFault),
    /// The wall clocks of the targets are wrong until the fault ends.
    ClockJump {
        /// So far ahead, or behind if it is negative.
        millis: i64,
    },
    /// Both clocks of the targets run at another rate.
    ClockDrift {
        /// Microseconds gained in a second, or lost if it is negative.
        ppm: i64,
    },
    /// The targets take longer for each request.
    SlowCpu {
        /// So many times.
        factor: u32,
    },
    /// The clients of the targets stop for good, and start in another site.
    FailOver {
        /// That site.
        to: String,
    },
    /// Databases lose their replication slots.
    DropSlot,
    /// A strike that does not act in the site of this plan.
    Elsewhere {
        /// The site in which it acts; `None` if it acts between sites.
        site: Option<String>,
        /// The strike as it was written.
        injection: Box<Injection>,
    },
}

/// Direction of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cut {
    /// Neither side hears the other.
    Full,
    /// Side b cannot hear side a; side a still hears side b.
    OneWay,
}

/// Reads the keys of an action: what it does, and whom it hits.
type Read = fn(&mut Sink<'_>, &Section<'_>, &Names<'_>) -> Option<(Action, TargetExpr)>;

/// Everything about one action but its effect.
pub struct Row {
    /// Its name in scenario files.
    pub name: &'static str,
    /// What happens.
    pub meaning: &'static str,
    /// Its keys besides those of every fault; each stands in [`KEYS`].
    pub keys: &'static [&'static str],
    /// What it asks of hardware.
    pub hardware: Hardware,
    /// Whether it ends by itself, at the latest when what it began is done.
    ends_by_itself: bool,
    is: fn(&Action) -> bool,
    /// How it is read.
    pub(crate) read: Read,
}

/// An action on disks: its name is that of the fault, and it has keys of its own besides those that say where.
macro_rules! disk {
    ($name:literal, $hardware:ident, $ends_by_itself:literal, [$($key:literal),*], $meaning:literal) => {
        Row {
            name: $name,
            meaning: $meaning,
            keys: &["target", "files", "partition", $($key),*],
            hardware: Hardware::$hardware,
            ends_by_itself: $ends_by_itself,
            is: |action| matches!(action, Action::Disk(fault) if fault.kind.name() == $name),
            read: |sink, section, names| validate::disk::action(sink, section, names, $name),
        }
    };
}

/// An action that takes files from a broker that is down.
macro_rules! lose_files {
    ($kind:ident, $name:literal, [$($key:literal),*], $meaning:literal) => {
        Row {
            name: $name,
            meaning: $meaning,
            keys: &["target", "stagger", $($key),*],
            hardware: Hardware::Rare,
            ends_by_itself: false,
            is: |action| matches!(action, Action::LoseFiles(loss) if loss.kind == FileLossKind::$kind),
            read: |sink, section, names| {
                validate::disk::loss(sink, section, names, FileLossKind::$kind)
            },
        }
    };
}

/// An action on the requests of clients.
macro_rules! requests {
    ($kind:pat, $name:literal, $read:ident, [$($key:literal),*], $meaning:literal) => {
        Row {
            name: $name,
            meaning: $meaning,
            keys: &["api", $($key,)* "client", "topic", "target", "share", "requests"],
            hardware: Hardware::Legal,
            ends_by_itself: false,
            is: |action| matches!(action, Action::Requests(RequestFault { kind: $kind, .. })),
            read: validate::request::$read,
        }
    };
}

/// The keys that only some actions have. None may have the name of a key that every fault has.
pub(crate) const KEYS: &TableKeys = &TableKeys::new(
    "fault",
    "Keys of actions",
    &[
        Key::new(
            "target",
            Type::Names("[target](../scenario-format.md#targets), or list of them"),
            "What the fault affects: \"broker 2\", \"leader(orders/0)\", \"all-brokers\"",
        )
        .otherwise("required; `all-brokers` for `rolling-restart` and faults by request")
        .note("In a fault by request, these are the brokers that get the requests."),
        Key::new(
            "side-a",
            Type::Names("[target](../scenario-format.md#targets), or list of them"),
            "One side of the network partition",
        )
        .otherwise("required"),
        Key::new(
            "side-b",
            Type::Names("[target](../scenario-format.md#targets), or list of them"),
            "The other side; \"rest\" is everything else",
        )
        .otherwise("required"),
        Key::new(
            "cut",
            Type::Word(|| vec!["full", "one-way"]),
            "full, or one-way: messages from side-a to side-b are blocked",
        )
        .default("\"full\""),
        Key::new("latency", Type::Distribution, "Added latency").otherwise("required"),
        Key::new(
            "files",
            Type::Word(|| FileKind::NAMED.iter().map(|(_, name, _)| *name).collect()),
            "Which files are affected: all, log, index, epoch-checkpoint or producer-snapshot",
        )
        .default("\"all\""),
        Key::new("partition", Type::TEXT, "A topic partition, such as orders/0")
            .otherwise("all; required for `move-leader`, and for `reassign` without JSON"),
        Key::new("free", Type::SIZE, "Free space left on the disk").default("\"0B\""),
        Key::new("share", Type::PERCENTAGE, "Percentage of operations or requests that are affected")
            .default("\"100%\""),
        Key::new("bits", Type::Integer(1, BITS_MAX), "Number of bits to flip").default("1"),
        Key::new("replicas", Type::Replicas, "The new replicas, the preferred leader first")
            .otherwise("required without JSON"),
        Key::new(
            FILE_KEY,
            Type::TEXT,
            "A file for kafka-reassign-partitions, or the output of its --generate",
        )
        .note("`log_dirs` has no effect."),
        Key::new(TEXT_KEY, Type::TEXT, "The content of such a file"),
        Key::new("brokers", Type::Integer(1, BROKERS_MAX), "Number of brokers to add").otherwise("required"),
        Key::new(
            "throttle",
            Type::Text("bytes per second"),
            "Replication throttle of each broker: \"50MB/s\"",
        )
        .otherwise("none")
        .note("It is set and removed as by kafka-reassign-partitions."),
        Key::new("factor", Type::Integer(2, FACTOR_MAX), "Factor by which processing time grows")
            .otherwise("required"),
        Key::new("stagger", Type::Text("duration or range"), "Delay between one target and the next")
            .otherwise("all targets at once")
            .note(
                "Only actions on processes have it: see [rolling \
                 faults](../scenario-format.md#rolling-faults).",
            ),
        Key::new("config", Type::Settings(None), "The Kafka settings that change")
            .otherwise("required for `alter-config`")
            .note("See [changes during a run](../scenario-format.md#changes-during-a-run)."),
        Key::new("partitions", Type::Integer(1, PARTITIONS_MAX), "The new number of partitions")
            .otherwise("required"),
        Key::new(
            "api",
            Type::Names("string, or list of strings"),
            "The API whose requests are affected, such as Produce, or a list of them",
        )
        .otherwise("required")
        .note(
            "[Faults by request](../scenario-format.md#faults-by-request) lists the APIs and their \
                 errors.",
        ),
        Key::new("error", Type::TEXT, "The error code of the response, such as NOT_ENOUGH_REPLICAS")
            .otherwise("the first that the API has"),
        Key::new(
            "client",
            Type::Names("[target](../scenario-format.md#targets), or list of them"),
            "The clients whose requests are affected: \"producer shop\"",
        )
        .otherwise("all"),
        Key::new("topic", Type::TEXT, "The topic whose requests are affected").otherwise("all").note(
            "Only clients that write or read it are affected. A refused Fetch or ListOffsets still \
                 returns their other topics.",
        ),
        Key::new("requests", Type::Integer(1, TIMES_MAX), "Number of requests after which the fault ends")
            .otherwise("no limit")
            .note("Only this many are affected, and the fault ends when none of them is still held."),
        Key::new(
            "by",
            Type::Distribution,
            "How much: the delay of a request, the jump of a clock, or its drift as a percentage",
        )
        .otherwise("required")
        .note("Only `delay` takes a range or a distribution. A jump or a drift can be negative."),
        Key::new("to", Type::TEXT, "The site to which the clients fail over").otherwise("required"),
    ],
);

/// Every action.
pub const TABLE: &[Row] = &[
    Row {
        name: "crash",
        meaning: "The process is killed but the machine stays up: peers see their connections close, and the \
                  page cache survives. The process restarts when the fault ends.",
        keys: &["target", "stagger"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::Crash),
        read: |sink, section, names| validate::action::process(sink, section, names, Action::Crash, "crash"),
    },
    Row {
        name: "power-loss",
        meaning: "The machine loses power: peers get no response, and unflushed data is lost according to \
                  `cluster.disk.on-power-loss`. The machine boots when the fault ends.",
        keys: &["target", "stagger"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::PowerLoss),
        read: |sink, section, names| {
            validate::action::process(sink, section, names, Action::PowerLoss, "lose power")
        },
    },
    Row {
        name: "restart",
        meaning: "Graceful shutdown, then a start, immediately or after `for`. A broker rejoins once its old \
                  session expires (broker.session.timeout.ms). A consumer without group.instance.id leaves \
                  its group. A producer ends its transaction and awaits pending responses, until at most a \
                  minute after the load ends. With `config`, producers or consumers start with other settings.",
        keys: &["target", "stagger", "config"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Restart),
        read: |sink, section, names| {
            validate::action::process(sink, section, names, Action::Restart, "be restarted")
        },
    },
    Row {
        name: "rolling-restart",
        meaning: "Restarts brokers one at a time, each down for `for`, the active controller last. Before each \
                  restart and after the last, it waits until every ISR is complete. A broker that is back leads \
                  its preferred partitions again.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::RollingRestart),
        read: validate::operations::rolling_restart,
    },
    Row {
        name: "pause",
        meaning: "The process is paused and its connections stay open, as in a long garbage collection or \
                  after SIGSTOP.",
        keys: &["target", "stagger"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::Pause),
        read: |sink, section, names| {
            validate::action::process(sink, section, names, Action::Pause, "be paused")
        },
    },
    Row {
        name: "partition",
        meaning: "Network partition: messages between `side-a` and `side-b` do not arrive until the fault \
                  ends. With cut = \"one-way\", only those from `side-a` to `side-b` are blocked.",
        keys: &["side-a", "side-b", "cut"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::Partition { .. }),
        read: validate::action::partition,
    },
    Row {
        name: "slow-link",
        meaning: "Messages between the two ends of `link(A, B)` take `latency` longer, in both directions.",
        keys: &["target", "latency"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::SlowLink { .. }),
        read: validate::action::slow_link,
    },
    Row {
        name: "stall-connections",
        meaning: "Traffic on existing connections of `link(A, B)` is held until the fault ends; new \
                  connections work. A request that timed out can therefore arrive after its retry.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::StallConnections { .. }),
        read: validate::action::stall_connections,
    },
    disk!(
        "disk-full",
        Legal,
        false,
        ["free"],
        "Writes fail with ENOSPC once `free` bytes (default 0B) are used; the last write is partial. The \
         broker exits, as in Kafka, and restarts when the fault ends."
    ),
    disk!(
        "disk-slow",
        Legal,
        false,
        ["latency"],
        "Writes and flushes run one at a time and each takes `latency` longer, as when the kernel throttles \
         writes. Reads are served from the page cache."
    ),
    disk!("disk-stall", Legal, false, [], "No disk operation completes until the fault ends."),
    disk!("disk-read-error", Rare, false, ["share"], "A `share` of reads (default 100%) fails with EIO."),
    disk!(
        "disk-corrupt",
        Rare,
        true,
        ["bits"],
        "Permanently flips `bits` bits (default 1) on disk. An affected record batch fails its checksum from \
         then on."
    ),
    disk!(
        "fsync-error",
        Rare,
        false,
        ["share"],
        "A `share` of flushes (default 100%) fails with EIO. The broker exits, as in Kafka, and restarts \
         when the fault ends. Later flushes succeed but skip those pages (fsyncgate), so the next power loss \
         loses them."
    ),
    disk!(
        "fsync-lies",
        Illegal,
        false,
        ["share"],
        "A `share` of flushes (default 100%) reports success without making the data durable."
    ),
    lose_files!(
        Disk,
        "replace-disk",
        [],
        "The process is killed, if running, and restarts with an empty disk when the fault ends. A \
         controller in the same process cannot vote until it has caught up."
    ),
    lose_files!(
        Partitions,
        "delete-files",
        ["partition"],
        "The process is killed and the directories of all its partitions, or of one `partition`, are \
         deleted. It restarts when the fault ends."
    ),
    lose_files!(
        HalfOfSegment,
        "cut-file",
        ["partition"],
        "The process is killed and loses half the last segment of each partition, or of one `partition`, as \
         after a file system repair. It restarts when the fault ends."
    ),
    Row {
        name: "add",
        meaning: "Starts a new broker, such as `broker 4`, which `brokers` in [cluster] must include. With \
                  target = \"consumer billing\", adds a member to that group.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Add),
        read: validate::operate::add,
    },
    Row {
        name: "remove",
        meaning: "Members of consumer groups shut down gracefully and do not return.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Remove),
        read: validate::operate::remove,
    },
    Row {
        name: "slow-work",
        meaning: "Members of consumer groups take `factor` times longer to process each record until the \
                  fault ends. A member that exceeds max.poll.interval.ms loses its partitions.",
        keys: &["target", "factor"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::SlowWork { .. }),
        read: validate::operate::slow_work,
    },
    Row {
        name: "reassign",
        meaning: "Reassigns `partition` to `replicas`, such as [4, 2, 3], with the preferred leader first, \
                  or the partitions of Kafka's JSON. Ends when all of these replicas have caught up.",
        keys: &["partition", "replicas", FILE_KEY, TEXT_KEY, "throttle", "target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Reassign { placement: Placement::Given(_), .. }),
        read: validate::operations::reassign,
    },
    Row {
        name: "expand",
        meaning: "Adds `brokers` brokers to those of [cluster], in its racks in turn. Then it spreads the replicas and \
                  preferred leaders of all topics evenly, without reducing the racks of any partition.",
        keys: &["brokers", "throttle", "target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Reassign { placement: Placement::Expand, .. }),
        read: validate::operations::expand,
    },
    Row {
        name: "drain",
        meaning: "Moves every replica off the target brokers, including those of internal topics, and keeps each \
                  partition in as many racks as possible. The brokers keep running.",
        keys: &["target", "throttle"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Reassign { placement: Placement::Drain, .. }),
        read: validate::operations::drain,
    },
    Row {
        name: "move-leader",
        meaning: "Triggers a preferred leader election for `partition`.",
        keys: &["partition"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::MoveLeader(_)),
        read: validate::operate::move_leader,
    },
    Row {
        name: "alter-config",
        meaning: "Sets `config` for `topic NAME`, `all-brokers` or `broker N`, as kafka-configs --alter does.",
        keys: &["target", "config"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::AlterConfig(_)),
        read: validate::alter::config,
    },
    Row {
        name: "add-partitions",
        meaning: "Raises the number of partitions of `topic NAME` to `partitions`. Clients notice when they refresh their metadata.",
        keys: &["target", "partitions"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::AddPartitions { .. }),
        read: validate::alter::add_partitions,
    },
    requests!(
        RequestFaultKind::Refuse(_),
        "refuse",
        refuse,
        ["error"],
        "Brokers answer requests of `api` with `error`, and the requests have no effect."
    ),
    requests!(
        RequestFaultKind::Delay(_),
        "delay",
        delay,
        ["by"],
        "Brokers handle requests of `api` later by `by`, or when the fault ends. Later requests on the same connection wait."
    ),
    requests!(
        RequestFaultKind::DropResponse,
        "drop-response",
        drop_response,
        [],
        "Brokers handle requests of `api` but do not respond. The connection stays silent until the client gives up, and is \
         closed when the fault ends."
    ),
    Row {
        name: "clock-jump",
        meaning: "The wall clock jumps by `by`, such as \"2h\" or \"-5m\", and is corrected when the fault ends. Timestamps and \
                  retention follow it; request and session timeouts do not.",
        keys: &["target", "by"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::ClockJump { .. }),
        read: validate::machine::clock_jump,
    },
    Row {
        name: "clock-drift",
        meaning: "The wall clock and all timers run faster by `by`, from \"-50%\" to \"50%\". The wall clock is corrected when \
                  the fault ends.",
        keys: &["target", "by"],
        hardware: Hardware::Rare,
        ends_by_itself: false,
        is: |action| matches!(action, Action::ClockDrift { .. }),
        read: validate::machine::clock_drift,
    },
    Row {
        name: "slow-cpu",
        meaning: "Brokers or controllers take `factor` times longer for each request, and requests queue up.",
        keys: &["target", "factor"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::SlowCpu { .. }),
        read: validate::machine::slow_cpu,
    },
    Row {
        name: "fail-over",
        meaning: "Producers and consumer groups stop where they are, and start in the site `to`, which may be their own. A producer writes to a \
                  topic of the same name. A group reads that topic and the mirrored ones, from the offsets that it has there.",
        keys: &["target", "to"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::FailOver { .. }),
        read: validate::sites::fail_over::action,
    },
    Row {
        name: "drop-slot",
        meaning: "`database NAME` loses its replication slot, as by pg_drop_replication_slot, or by a failover to a standby that \
                  lacks it. The connection that streams from it ends.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::DropSlot),
        read: validate::operate::drop_slot,
    },
];

/// Every action: its name in scenario files, and what happens.
pub const ACTIONS: &[(&str, &str)] = &named();

const fn named() -> [(&'static str, &'static str); TABLE.len()] {
    let mut named = [("", ""); TABLE.len()];
    let mut index = 0;
    while index < named.len() {
        named[index] = (TABLE[index].name, TABLE[index].meaning);
        index += 1;
    }
    named
}

impl Action {
    fn row(&self) -> &'static Row {
        if let Action::Elsewhere { injection, .. } = self {
            return injection.action.row();
        }
        TABLE.iter().find(|row| (row.is)(self)).expect("every action has a row")
    }

    /// Its name in scenario files.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.row().name
    }

    /// Whether it makes machines or links slower and stops nothing.
    #[must_use]
    pub fn only_slows(&self) -> bool {
        let is_slow = |disk: &DiskFaultPlan| matches!(disk.kind, DiskFaultKind::Slow { .. });
        matches!(
            self,
            Action::SlowLink { .. }
                | Action::SlowCpu { .. }
                | Action::Requests(RequestFault { kind: RequestFaultKind::Delay(_), .. })
        ) || matches!(self, Action::Disk(disk) if is_slow(disk))
    }

    /// What it asks of hardware.
    #[must_use]
    pub fn hardware(&self) -> Hardware {
        self.row().hardware
    }

    /// What it does to these targets, in the words of scenario files.
    #[must_use]
    pub fn told(&self, targets: &TargetExpr) -> String {
        let name = self.name();
        match self {
            Action::Partition { side_a, side_b, cut } => {
                let cut = if *cut == Cut::OneWay { "one-way" } else { "full" };
                format!("{name} ({cut}) between {side_a} and {side_b}")
            }
            Action::SlowLink { link: (a, b), latency } => format!("{name} ({latency}) between {a} and {b}"),
            Action::StallConnections { link: (a, b) } => format!("{name} between {a} and {b}"),
            Action::Disk(fault) => {
                let disks: Vec<String> = targets.0.iter().map(|host| format!("disk({host})")).collect();
                format!("{fault} of {}", disks.join(", "))
            }
            Action::Reassign { placement, throttle } => {
                let what = match placement {
                    Placement::Given(all) => match all.first_key_value().filter(|_| all.len() == 1) {
                        Some((partition, replicas)) => {
                            let replicas: Vec<String> = replicas.iter().map(ToString::to_string).collect();
                            format!("{partition} to {}", replicas.join(", "))
                        }
                        None => format!("{} partitions", all.len()),
                    },
                    Placement::Expand => format!("by {targets}"),
                    Placement::Drain => format!("of {targets}"),
                };
                let throttle = throttle.map(|rate| format!(", throttled to {rate}B/s"));
                format!("{name} {what}{}", throttle.unwrap_or_default())
            }
            Action::MoveLeader(partition) => format!("{name} of {partition}"),
            Action::SlowWork { factor } | Action::SlowCpu { factor } => {
                format!("{name} (x{factor}) of {targets}")
            }
            Action::AlterConfig(Alteration { config, .. }) => {
                format!("{name} ({}) of {}", settings(config), self.subject().unwrap_or_default())
            }
            Action::AddPartitions { topic, partitions } => {
                format!("{name} (to {partitions}) of topic {topic}")
            }
            Action::Requests(fault) => format!("{name} {fault} at {targets}"),
            Action::ClockJump { millis } => {
                let by = units::show(std::time::Duration::from_millis(millis.unsigned_abs()));
                format!("{name} ({}{by}) of {targets}", if *millis < 0 { "-" } else { "+" })
            }
            Action::ClockDrift { ppm } => format!("{name} ({:+}%) of {targets}", *ppm as f64 / 1e4),
            Action::FailOver { to } => format!("{name} of {targets} to {to}"),
            Action::Elsewhere { site, injection } => {
                let site = site.as_ref().filter(|_| !matches!(injection.targets.0[..], [Target::Site(_)]));
                format!(
                    "{}{}",
                    injection.action.told(&injection.targets),
                    site.map(|site| format!(" in {site}")).unwrap_or_default()
                )
            }
            _ => format!("{name} of {targets}"),
        }
    }

    /// What it changes, if that is no machine.
    pub fn subject(&self) -> Option<String> {
        match self {
            Action::AddPartitions { topic, .. }
            | Action::AlterConfig(Alteration { of: Altered::Topic(topic), .. }) => {
                Some(format!("topic {topic}"))
            }
            Action::AlterConfig(Alteration { of: Altered::AllBrokers, .. }) => {
                Some("the settings of all brokers".to_owned())
            }
            Action::AlterConfig(Alteration { of: Altered::Broker(id), .. }) => {
                Some(format!("the settings of broker {id}"))
            }
            _ => self.between_sites().map(|[one, other]| {
                let other = if other.is_empty() { "the other sites".to_owned() } else { other.join(" or ") };
                format!("the WAN between {} and {other}", one.join(" or "))
            }),
        }
    }

    /// What is counted to tell whether it had an effect, if something is.
    pub fn counts(&self) -> Option<&'static str> {
        match self {
            Action::Disk(_) => Some("disk operation"),
            Action::Requests(_) => Some("request"),
            Action::AlterConfig(_) => Some("setting"),
            Action::Elsewhere { injection, .. } => injection.action.counts(),
            _ => None,
        }
    }

    /// Whether it can move replicas or the leader of a partition.
    #[must_use]
    pub fn may_move(&self, partition: &TopicPartition) -> bool {
        match self {
            Action::Reassign { placement: Placement::Given(all), .. } => all.contains_key(partition),
            Action::Reassign { .. } => true,
            Action::MoveLeader(own) => own == partition,
            _ => false,
        }
    }

    /// Whether it harms nothing but what depends on the time of day, or on a machine's timers.
    pub fn is_of_clocks(&self) -> bool {
        matches!(self, Action::ClockJump { .. } | Action::ClockDrift { .. })
    }

    /// Whether it ends by itself, at the latest when what it began is done.
    pub fn ends_by_itself(&self) -> bool {
        self.row().ends_by_itself
    }
}

/// `acks=all, linger.ms=5`.
pub fn settings(config: &Properties) -> String {
    config.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::super::disk_fault::DiskFaultKind;
    use super::*;

    #[test]
    fn every_kind_of_hardware_has_a_name() {
        for hardware in [Hardware::Legal, Hardware::Rare, Hardware::Illegal] {
            assert!(!hardware.name().is_empty());
        }
    }

    #[test]
    fn every_action_on_disks_is_explained() {
        for (name, hardware) in DiskFaultKind::NAMED {
            let row = TABLE.iter().find(|row| row.name == *name).expect("a row");
            assert_eq!(row.hardware, *hardware, "{name}");
        }
    }
}
