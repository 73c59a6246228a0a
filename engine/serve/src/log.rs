//! What a served cluster says on stderr, through `tracing`: one line a fact, with the process it is about.
//!
//! Changes of the cluster and records that a replica gives up are `info`, other changes of replicas `debug`, every batch and
//! watermark `trace`. What a person should look at is `warn` or `error`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};

use tracing::field::Field;
use tracing::{debug, error, info, trace, warn};
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tribunal_engine::broker::{STARTING, STOPPING};
use tribunal_engine::driver::real::EventListener;
use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::{DirectoryId, Endpoint, NodeId, TopicPartition};
use tribunal_engine::offset::Offset;

/// Where the manual tells how a cluster goes on with the metadata of one controller.
const MANUAL: &str = "\"When most controllers have lost their disks\" in docs/operate.md";

/// The log level.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum)]
pub enum Level {
    /// Errors only.
    Error,
    /// Also warnings.
    Warn,
    /// Also changes of cluster state.
    Info,
    /// Also changes of replica state.
    Debug,
    /// Also every batch.
    Trace,
}

/// Starts the log of this process on stderr. Once. A line that cannot be written is dropped, and the next one is tried again.
pub fn start_log(level: Level, colour: bool) {
    let level = match level {
        Level::Error => tracing::Level::ERROR,
        Level::Warn => tracing::Level::WARN,
        Level::Info => tracing::Level::INFO,
        Level::Debug => tracing::Level::DEBUG,
        Level::Trace => tracing::Level::TRACE,
    };
    let log = tracing_subscriber::fmt().with_writer(io::stderr).with_max_level(level).with_ansi(colour);
    // The subscriber would report a failed write on stderr too, and panic when that fails.
    let log = log.log_internal_errors(false);
    // Somebody else's log is as good as ours.
    let _ = log.with_target(false).fmt_fields(debug_fn(field)).try_init();
}

/// Names in a message come from files and from clients, and may contain escape sequences and line ends.
fn field(line: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    if field.name() != "message" {
        write!(line, " {field}=")?;
    }
    let text = format!("{value:?}");
    text.chars().try_for_each(|c| {
        if c.is_control() { write!(line, "{}", c.escape_default()) } else { line.write_char(c) }
    })
}

/// Writes what processes note into the log.
#[must_use]
pub fn hear() -> EventListener {
    hear_at(&[])
}

/// The same with commands that name these brokers.
#[must_use]
pub fn hear_at(bootstrap: &[Endpoint]) -> EventListener {
    let broker = bootstrap.first().map_or_else(|| "HOST:PORT".to_owned(), ToString::to_string);
    let (roles, denials) = (Mutex::new(BTreeMap::new()), Mutex::new(BTreeSet::new()));
    Arc::new(move |name, fact| match fact {
        Ok(event) if is_repeated(&roles, name, event) => debug!("{name}: {event}"),
        Ok(Event::Denied { what, .. } | Event::PeerRefused { cause: what }) if is_known(&denials, what) => {
            debug!("{name}: {what}");
        }
        Ok(event) => write(name, event, &broker),
        Err(trouble) => error!("{name}: {trouble}"),
    })
}

/// Whether a controller says again what it said last of the leader it follows. One that finds no leader believes in the last one again
/// and again, many times a second.
fn is_repeated(roles: &Mutex<BTreeMap<String, String>>, name: &str, event: &Event) -> bool {
    if !matches!(event, Event::QuorumRoleChanged { role: QuorumRole::Leader | QuorumRole::Follower, .. }) {
        return false;
    }
    let said = event.to_string();
    let mut roles = roles.lock().unwrap_or_else(PoisonError::into_inner);
    roles.insert(name.to_owned(), said.clone()).is_some_and(|before| before == said)
}

/// Whether a denial or a refusal is among the latest ones. A client or a node may ask again many times a second.
fn is_known(denials: &Mutex<BTreeSet<String>>, what: &str) -> bool {
    const KEPT: usize = 1000;
    let mut denials = denials.lock().unwrap_or_else(PoisonError::into_inner);
    if denials.len() >= KEPT {
        denials.clear();
    }
    !denials.insert(what.to_owned())
}

/// Why partitions have no leader, and what to do.
fn awaited(partitions: &[TopicPartition], of: &[NodeId], failed: &[NodeId], broker: &str) -> String {
    let (which, has) = match partitions {
        [one] => (one.to_string(), "has"),
        many => (format!("{} partitions ({})", many.len(), some(many.iter())), "have"),
    };
    let election = election_of(partitions, broker);
    let brokers = format!("broker {}", joined(of, " and broker "));
    if of.is_empty() {
        return format!(
            "{which} {has} no leader: the in-sync replicas have lost their logs. If you still have the old disk or a backup, \
             stop the cluster, copy the partition directories from it and restart. To continue with the longest remaining log \
             and lose the records it lacks, run: {election}"
        );
    }
    if !failed.is_empty() {
        return format!(
            "{which} {has} no leader and {has} to wait for {brokers}. The disk of broker {} is full or has failed; its logs may \
             still be intact. Free up space or repair the disk, then restart the broker",
            joined(failed, " and of broker "),
        );
    }
    format!(
        "{which} {has} no leader and {has} to wait for {brokers}, which may have records that the others lack. Start the \
         missing brokers. To continue without these records, run: {election}"
    )
}

/// Which logs end earlier than before this start, and what that means.
fn shrank(logs: &[(TopicPartition, Offset, Offset)]) -> String {
    const WHY: &str = "the power failed, or files were deleted or truncated. The missing records are replicated from other replicas, if there \
         are any";
    if let [(partition, from, to)] = logs {
        let now = match *to {
            Offset::ZERO => "is now empty".to_owned(),
            to => format!("now ends at offset {to}"),
        };
        return format!("the log of {partition} reached offset {from} before the restart and {now}: {WHY}");
    }
    let empty: Vec<&TopicPartition> =
        logs.iter().filter(|(.., to)| *to == Offset::ZERO).map(|(partition, ..)| partition).collect();
    let which = match empty.len() {
        0 => some(logs.iter().map(|(partition, ..)| partition)),
        count if count == logs.len() => format!("all of them now empty: {}", some(empty.into_iter())),
        count => format!("{count} of them now empty: {}", some(empty.into_iter())),
    };
    format!("{} logs are shorter than before the restart ({which}): {WHY}", logs.len())
}

/// A log with where it ended before this start, and where it ends.
pub(super) type LostRecords = (TopicPartition, Offset, Offset);

/// Which partitions go on without records that they had, and what can still be done.
pub(super) fn lost(logs: &[LostRecords]) -> String {
    let which = match logs {
        [(partition, from, to)] => format!("{partition} has lost its records from offset {to} up to {from}"),
        logs => {
            let partitions = some(logs.iter().map(|(partition, ..)| partition));
            format!(
                "{} partitions ({partitions}) have lost records that they had before the restart",
                logs.len()
            )
        }
    };
    format!(
        "{which}: no running broker has them, so they are permanently lost. If you have a backup of the partition directories, \
         stop the cluster, restore them on all brokers and restart"
    )
}

/// The first partitions of a list, those of users before our own.
fn some<'a>(partitions: impl Iterator<Item = &'a TopicPartition>) -> String {
    const SHOWN: usize = 3;
    let mut sorted: Vec<&TopicPartition> = partitions.collect();
    sorted.sort_by_key(|partition| partition.topic.is_internal());
    let shown: Vec<String> = sorted.iter().take(SHOWN).map(ToString::to_string).collect();
    let more = sorted.len().saturating_sub(SHOWN);
    if more == 0 { shown.join(", ") } else { format!("{} and {more} more", shown.join(", ")) }
}

/// What an operator types to go on with the longest log there is.
fn election_of(partitions: &[TopicPartition], broker: &str) -> String {
    let which = match partitions {
        [TopicPartition { topic, partition }] => format!("--topic {topic} --partition {partition}"),
        _ => "--all-topic-partitions".to_owned(),
    };
    format!("kafka-leader-election --bootstrap-server {broker} --election-type unclean {which}")
}

/// Why no controller is elected, if their logs are the reason, and what to do.
fn awaited_metadata(damaged: &[NodeId], ahead: &[NodeId], silent: &[NodeId]) -> String {
    let mut reasons = Vec::new();
    if !damaged.is_empty() {
        reasons.push(format!(
            "the metadata log of controller {} is missing, truncated or corrupt",
            joined(damaged, " and of controller ")
        ));
    }
    if !ahead.is_empty() {
        let have = if ahead.len() == 1 { "has" } else { "have" };
        let ahead = joined(ahead, " and controller ");
        reasons.push(format!("controller {ahead} {have} metadata that this one lacks"));
    }
    if !silent.is_empty() {
        reasons.push(format!("controller {} is not responding", joined(silent, " and controller ")));
    }
    let reasons = reasons.join("; ");
    if damaged.is_empty() && silent.is_empty() {
        return format!(
            "no controller can be elected: {reasons}, and no controller has all of it. Either the logs are corrupt, or \
             controllers were started from older backups without the newest metadata. Stop the cluster, replace the other \
             __cluster_metadata-0 directories with the newest one and restart. See {MANUAL}"
        );
    }
    format!(
        "no controller can be elected: {reasons}. Start all controllers. If they are all running, stop the cluster, restore the \
         newest __cluster_metadata-0 directories from a backup and restart. If there is no backup, see {MANUAL}"
    )
}

/// The directories of voters, for a person.
fn shown(directories: &BTreeMap<NodeId, DirectoryId>) -> String {
    let each: Vec<String> = directories.iter().map(|(voter, id)| format!("{voter}={id}")).collect();
    each.join(" ")
}

fn joined(nodes: &[NodeId], between: &str) -> String {
    let each: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    each.join(between)
}

fn write(name: &str, event: &Event, broker: &str) {
    match event {
        Event::StorageFailed { .. } => error!("{name}: {event}"),
        Event::QuorumVoters { votes: false, directory, directories } => warn!(
            "{name}: the quorum does not recognize this controller's directory id ({directory}; the voters have {}): its disk \
             was replaced or wiped. It does not vote or count toward commits until it has caught up and the leader has \
             registered the new directory. This happens automatically while the other controllers are running. Do not start a \
             controller with this id on the old disk again",
            shown(directories),
        ),
        Event::QuorumLost { voters } => error!(
            "{name}: the disks of controllers were lost: {}. The remaining controllers are not a majority, so no elections, \
             reads or writes are possible. Stop the cluster and restore the missing data directories, or the \
             __cluster_metadata-0 directories in them. If they cannot be restored, see {MANUAL}",
            joined(voters, ", "),
        ),
        Event::MetadataLost { from, to } => warn!(
            "{name}: its metadata log reached offset {from} before the restart and now ends at offset {to}: files in \
             __cluster_metadata-0 are truncated or corrupt. It fetches the missing records from another controller and cannot \
             become leader until then",
        ),
        Event::MetadataAwaited { damaged, ahead, silent } => {
            error!("{name}: {}", awaited_metadata(damaged, ahead, silent));
        }
        Event::MetadataRefused { controller, from, to } => error!(
            "{name}: the cluster has lost metadata: this node has metadata up to offset {from}, but the log of the active \
             controller {controller} diverges at offset {to} or earlier. Controllers were started from older backups or corrupt \
             logs without the newest metadata. This node leaves its files unchanged and does not join the cluster. Stop all \
             nodes, replace the other __cluster_metadata-0 directories with the newest one and start all nodes together. See \
             {MANUAL}",
        ),
        Event::QuorumVoters { .. } => info!("{name}: {event}"),
        Event::ReplicaSetAside { partition, directory, .. } => warn!(
            "{name}: the cluster metadata has no replica of {partition} on this broker: the topic was deleted while the broker \
             was offline, or the controllers have lost their metadata. Its files were moved to {directory}; nothing was deleted. \
             If the topic was deleted, delete that directory. Otherwise stop the cluster, restore the controllers' directories \
             and restart: the log is then restored automatically",
        ),
        Event::ForeignSetAside { partition, directory } => warn!(
            "{name}: a directory is named like partition {partition} but contains no log. It was moved to {directory} with all \
             its files. Keep other files out of the cluster's data directories",
        ),
        Event::LogsShrank { logs, for_good: false } => warn!("{name}: {}", shrank(logs)),
        Event::LogsShrank { logs, for_good: true } => warn!("{}", lost(logs)),
        Event::LeadersAwaited { partitions, of, failed } => {
            warn!("{name}: {}", awaited(partitions, of, failed, broker));
        }
        // Nobody must be told to delete this folder.
        Event::BatchDamaged { partition, at, .. } if *partition == TopicPartition::cluster_metadata() => {
            error!(
                "{name}: the metadata log of the active controller is corrupt at offset {at}: later records cannot be replicated"
            );
        }
        Event::BatchDamaged { partition, at, file: Some(file) } if partition.topic.is_internal() => {
            let TopicPartition { topic, partition: index } = partition;
            error!(
                "{name}: the log of {partition} is corrupt at offset {at} or later, in the file {file} on this broker. Each \
                 time a coordinator loads it, it loses the committed offsets or transactions after that point, including those \
                 written from now on. If another replica is in sync, stop the cluster, delete the directory {topic}-{index} on \
                 this broker and restart: it is replicated again. Otherwise see \"Corrupt records\" in docs/operate.md"
            );
        }
        Event::BatchDamaged { partition, at, file } => {
            let TopicPartition { topic, partition: index } = partition;
            let place = file.as_ref().map_or_else(
                || "on the leader, and followers cannot replicate past it".to_owned(),
                |file| format!("in the file {file} on this broker, and consumers cannot read past it"),
            );
            error!(
                "{name}: the log of {partition} is corrupt at offset {at}, {place}. If another replica has these records, stop \
                 the cluster, delete the directory {topic}-{index} on the affected broker and restart: it is replicated again. \
                 Otherwise move consumers past the corrupt offset",
            );
        }
        // Clients come early or stay long, and come back.
        Event::ConnectionClosed { reason, .. } if [STARTING, STOPPING].contains(&reason.as_str()) => {
            debug!("{name}: {event}");
        }
        Event::PeerRefused { .. } => error!("{name}: {event}"),
        Event::Denied { is_of_nodes: true, .. } => warn!(
            "{name}: {event}. If that is a node of this cluster, add it to `super.users`, separated by `;`"
        ),
        Event::Denied { .. } => info!("{name}: {event}"),
        Event::RecoveryCut { .. } | Event::ConnectionClosed { .. } => warn!("{name}: {event}"),
        // Some of them may have been acknowledged, with acks=1 or before an unclean election, and nothing else tells of that.
        Event::Truncated { partition, from, to, .. } => info!(
            "{name}: truncating {partition} from offset {from} to {to}: the leader does not have these records"
        ),
        Event::BrokerRegistered { .. }
        | Event::BrokerFenced { .. }
        | Event::BrokerUnfenced { .. }
        | Event::LeaderElected { .. }
        | Event::IsrChanged { .. }
        | Event::MetadataRead { .. }
        | Event::QuorumRoleChanged { role: QuorumRole::Leader | QuorumRole::Follower, .. } => {
            info!("{name}: {event}");
        }
        Event::Appended { .. }
        | Event::HighWatermark { .. }
        | Event::Acknowledged { .. }
        | Event::Deduplicated { .. }
        | Event::MetadataCommitted { .. } => {
            trace!("{name}: {event}");
        }
        // What concerns one replica or one broker alone.
        _ => debug!("{name}: {event}"),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::TruncationReason;

    use super::*;

    #[test]
    fn a_replica_that_gives_records_up_says_so_at_the_default_level() {
        let (said, writer) = io::pipe().expect("a pipe");
        let log =
            tracing_subscriber::fmt().with_writer(Arc::new(writer)).with_max_level(tracing::Level::INFO);
        let (partition, from, to) = (TopicPartition::new("orders", 0), Offset(20), Offset(7));
        let reason = TruncationReason::DivergingEpoch { epoch: LeaderEpoch(1), end: to };
        let event = Event::Truncated { partition, from, to, reason };
        tracing::subscriber::with_default(log.finish(), || write("broker-2", &event, ""));
        let said = io::read_to_string(said).expect("text");
        assert!(said.contains("broker-2: truncating orders/0 from offset 20 to 7"), "{said}");
    }

    #[test]
    fn controllers_that_each_lack_something_are_not_said_to_be_down() {
        let said = awaited_metadata(&[], &[NodeId(2), NodeId(3)], &[]);
        let expected = "no controller can be elected: controller 2 and controller 3 have metadata that this one lacks, and no controller \
                        has all of it.";
        assert!(said.starts_with(expected) && !said.contains("Start all controllers"), "{said}");
    }

    #[test]
    fn a_role_that_is_told_again_is_no_news() {
        let role = |epoch| Event::QuorumRoleChanged {
            role: QuorumRole::Follower,
            epoch: LeaderEpoch(epoch),
            leader: Some(NodeId(3)),
        };
        let roles = Mutex::default();
        let told = [("controller-1", 1), ("controller-1", 1), ("controller-2", 1), ("controller-1", 2)];
        let repeated = told.map(|(name, epoch)| is_repeated(&roles, name, &role(epoch)));
        assert_eq!(repeated, [false, true, false, false]);
    }

    #[test]
    fn whoever_waits_for_metadata_is_told_of_every_reason_there_is() {
        let said = awaited_metadata(&[NodeId(1), NodeId(3)], &[], &[NodeId(2)]);
        let expected = "no controller can be elected: the metadata log of controller 1 and of controller 3 is missing, truncated or \
             corrupt; controller 2 is not responding. Start all controllers.";
        assert!(said.starts_with(expected), "{said}");
    }

    fn partitions(count: i32) -> Vec<TopicPartition> {
        let offsets = (0..50).map(|index| TopicPartition::new("__consumer_offsets", index));
        offsets.chain((0..count).map(|index| TopicPartition::new("orders", index))).collect()
    }

    #[test]
    fn partitions_that_wait_for_the_same_reason_are_one_sentence_and_one_command() {
        let said = awaited(&partitions(4), &[], &[], "127.0.0.1:9092");
        assert_eq!(
            said,
            "54 partitions (orders/0, orders/1, orders/2 and 51 more) have no leader: the in-sync replicas have lost their \
             logs. If you still have the old disk or a backup, stop the cluster, copy the partition directories from it and \
             restart. To continue with the longest remaining log and lose the records it lacks, run: kafka-leader-election \
             --bootstrap-server 127.0.0.1:9092 --election-type unclean --all-topic-partitions"
        );
    }

    #[test]
    fn whoever_waits_for_a_full_disk_is_not_told_to_give_records_up() {
        let said = awaited(&partitions(1)[50..], &[NodeId(1), NodeId(2)], &[NodeId(2)], "127.0.0.1:9092");
        assert!(
            said.starts_with("orders/0 has no leader and has to wait for broker 1 and broker 2."),
            "{said}"
        );
        assert!(said.contains("The disk of broker 2 is full") && !said.contains("unclean"), "{said}");
    }

    #[test]
    fn partitions_that_lost_records_for_good_are_one_sentence() {
        let log = |index, to| (TopicPartition::new("orders", index), Offset(20), Offset(to));
        let said = lost(&[log(0, 7)]);
        assert!(
            said.starts_with("orders/0 has lost its records from offset 7 up to 20: no running broker"),
            "{said}"
        );
        let said = lost(&[log(0, 7), log(1, 0)]);
        assert!(said.starts_with("2 partitions (orders/0, orders/1) have lost records"), "{said}");
    }

    #[test]
    fn logs_that_came_back_empty_are_named_together() {
        let logs = |ends: &[i64]| {
            let log =
                |(index, to): (i32, &i64)| (TopicPartition::new("orders", index), Offset(20), Offset(*to));
            (0..).zip(ends).map(log).collect::<Vec<_>>()
        };
        assert!(shrank(&logs(&[7])).contains("before the restart and now ends at offset 7"));
        assert!(shrank(&logs(&[0])).contains("before the restart and is now empty"));
        let said = shrank(&logs(&[0, 0]));
        assert!(
            said.starts_with(
                "2 logs are shorter than before the restart (all of them now empty: orders/0, orders/1)"
            ),
            "{said}"
        );
        let said = shrank(&logs(&[7, 0, 7]));
        assert!(said.contains("(1 of them now empty: orders/1)"), "{said}");
    }
}
