//! The actions of faults, one row each: the name, what happens, its keys, how they are read, what it asks of hardware.
//!
//! To add an action: a variant and a row here, its effect in `run/fault/effect.rs`, and its test in `run/fault/tests.rs`. A key
//! that no other action has gets a row in [`KEYS`].
//!
//! [`Hardware`] says whether sound machines do this at all. A verdict under faults that only broken machines have says
//! something else than one under a power loss, so the report names the kind of every fault that struck.

use std::fmt;

use tribunal_engine::id::{NodeId, TopicPartition};

use super::diagnostic::Sink;
use super::disk_fault::{DiskFaultKind, DiskFaultPlan};
use super::distribution::Distribution;
use super::file_loss::{FileLoss, FileLossKind};
use super::read::Section;
use super::target::{Target, TargetExpr};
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
    /// The operator moves a partition to other replicas. Over when every one of them has all of it.
    Reassign {
        /// The partition.
        partition: TopicPartition,
        /// Where to, the preferred leader first.
        replicas: Vec<NodeId>,
    },
    /// The operator asks for the preferred leader of a partition. Over when the controller has answered.
    MoveLeader(TopicPartition),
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
    pub(in crate::scenario) read: Read,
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

/// The keys that only some actions have: the type besides text, and what it means. None may have the name of a key that every
/// fault has.
pub(in crate::scenario) const KEYS: &[(&str, &str, &str)] = &[
    ("target", "array", "Whom: \"broker 2\", \"leader(orders/0)\", \"all-brokers\""),
    ("side-a", "array", "One side of a partition of the network"),
    ("side-b", "array", "The other side; \"rest\" is everything else"),
    ("cut", "string", "full, or one-way: b cannot hear a"),
    ("latency", "object", "How much slower"),
    ("files", "string", "Which files of the disk: all, log, index, epoch-checkpoint or producer-snapshot"),
    ("partition", "string", "orders/0"),
    ("free", "string", "Room that is left on the disk"),
    ("share", "string", "Share of the operations that fail"),
    ("bits", "integer", "How many bits turn over"),
    ("replicas", "array", "The new replicas, the preferred leader first"),
    ("factor", "integer", "So many times slower"),
    ("stagger", "string", "One target after the other, so far apart"),
];

/// Every action that is built.
pub const TABLE: &[Row] = &[
    Row {
        name: "crash",
        meaning: "The process dies, its machine lives: peers see the connections close, the page cache stays. It starts again \
         when the fault ends.",
        keys: &["target", "stagger"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::Crash),
        read: |sink, section, names| validate::action::process(sink, section, names, Action::Crash, "crash"),
    },
    Row {
        name: "power-loss",
        meaning: "The machine goes dark: peers see silence, bytes that were not synced are lost as \
         `cluster.disk.on-power-loss` says. It boots when the fault ends.",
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
        meaning: "The process stops in good order, a broker with a controlled shutdown, and starts again: at once, or `for` so long \
         after it has stopped. A broker is let back in only when its old session is over (broker.session.timeout.ms). \
         A member of a consumer group leaves it, unless it has a group.instance.id. \
         A producer ends its transaction and waits for the answers to what it has taken, for at most a minute beyond the load.",
        keys: &["target", "stagger"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Restart),
        read: |sink, section, names| {
            validate::action::process(sink, section, names, Action::Restart, "be restarted")
        },
    },
    Row {
        name: "pause",
        meaning: "The process stands still, its connections stay: a long garbage collection, a stopped process.",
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
        meaning: "Messages between `side-a` and `side-b` do not arrive until the fault ends. With cut = \"one-way\" only b cannot \
         hear a.",
        keys: &["side-a", "side-b", "cut"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::Partition { .. }),
        read: validate::action::partition,
    },
    Row {
        name: "slow-link",
        meaning: "Messages between the two ends of `link(A, B)` take `latency` longer, both ways.",
        keys: &["target", "latency"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::SlowLink { .. }),
        read: validate::action::slow_link,
    },
    Row {
        name: "stall-connections",
        meaning: "What is on its way on the connections that stand between the two ends of `link(A, B)` arrives when the fault ends, and \
         new connections pass: a request that its sender has given up and sent again comes late.",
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
        "ENOSPC once `free` bytes (0B) are used up; the last write is cut where the room ended. The broker's process ends, as \
         Kafka's does, and starts again when the fault is over."
    ),
    disk!(
        "disk-slow",
        Legal,
        false,
        ["latency"],
        "Every write and flush takes `latency` longer, one after the other, as when the kernel holds writers back. \
         Reads come from the page cache."
    ),
    disk!("disk-stall", Legal, false, [], "Nothing on the disk ends before the fault does."),
    disk!("disk-read-error", Rare, false, ["share"], "A `share` (100%) of the reads fails with EIO."),
    disk!(
        "disk-corrupt",
        Rare,
        true,
        ["bits"],
        "So many `bits` (1) turn over, once and for good. A record batch with one has a wrong checksum from then on."
    ),
    disk!(
        "fsync-error",
        Rare,
        false,
        ["share"],
        "A `share` (100%) of the flushes fails with EIO. The broker's process ends, as Kafka's does, and starts again when the \
         fault is over. The kernel forgets the pages (fsyncgate): a later flush succeeds without them, and the next power loss \
         takes them."
    ),
    disk!(
        "fsync-lies",
        Illegal,
        false,
        ["share"],
        "A `share` (100%) of the flushes succeeds and makes nothing durable."
    ),
    lose_files!(
        Disk,
        "replace-disk",
        [],
        "The process dies, and its machine gets a new, empty disk. It starts again when the fault ends. With a target that is \
         down already, only the disk is replaced. A controller in the same process has no vote until it has caught up."
    ),
    lose_files!(
        Partitions,
        "delete-files",
        ["partition"],
        "The process dies, and somebody deletes the directories of its partitions, or of one `partition`. It starts again \
         when the fault ends."
    ),
    lose_files!(
        HalfOfSegment,
        "cut-file",
        ["partition"],
        "The process dies, and half of the last segment of its partitions, or of one `partition`, is gone, as after a repair of \
         the file system. It starts again when the fault ends."
    ),
    Row {
        name: "add",
        meaning: "New brokers: the targets, as `broker 4`, are not there from the beginning but start when the fault fires; `brokers` of [cluster] counts them. With \
         target = \"consumer billing\" one more member of that group.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Add),
        read: validate::operate::add,
    },
    Row {
        name: "remove",
        meaning: "Members of consumer groups leave in good order and never come back.",
        keys: &["target"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Remove),
        read: validate::operate::remove,
    },
    Row {
        name: "slow-work",
        meaning: "Members of consumer groups work `factor` times longer on each record until the fault ends: a poll that comes too \
         late for max.poll.interval.ms costs the member its partitions.",
        keys: &["target", "factor"],
        hardware: Hardware::Legal,
        ends_by_itself: false,
        is: |action| matches!(action, Action::SlowWork { .. }),
        read: validate::operate::slow_work,
    },
    Row {
        name: "reassign",
        meaning: "The operator moves `partition` to `replicas` = [4, 2, 3], the preferred leader first. It ends when every one of \
         them has all of it.",
        keys: &["partition", "replicas"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::Reassign { .. }),
        read: validate::operate::reassign,
    },
    Row {
        name: "move-leader",
        meaning: "The operator asks that the preferred replica of `partition` leads.",
        keys: &["partition"],
        hardware: Hardware::Legal,
        ends_by_itself: true,
        is: |action| matches!(action, Action::MoveLeader(_)),
        read: validate::operate::move_leader,
    },
];

/// Every action that is built: its name in scenario files, and what happens.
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
        matches!(self, Action::SlowLink { .. }) || matches!(self, Action::Disk(disk) if is_slow(disk))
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
            Action::Reassign { partition, replicas } => {
                let replicas: Vec<String> = replicas.iter().map(ToString::to_string).collect();
                format!("{name} {partition} to {}", replicas.join(", "))
            }
            Action::MoveLeader(partition) => format!("{name} of {partition}"),
            Action::SlowWork { factor } => format!("{name} (x{factor}) of {targets}"),
            _ => format!("{name} of {targets}"),
        }
    }

    /// Whether it ends by itself, at the latest when what it began is done.
    pub(crate) fn ends_by_itself(&self) -> bool {
        self.row().ends_by_itself
    }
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
