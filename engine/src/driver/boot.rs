//! Boot: recover what is on disk, then run. Plain async code; nothing is promised to anybody yet.
//!
//! Recovery is a boxed future, and gives a boxed node. Otherwise its locals would be in the stack frame of the loop, whose twenty pages
//! would be probed one by one each time that the node wakes up.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use futures_util::FutureExt;

use super::limits::ConnectionLimits;
use super::node::{Node, Observer};
use super::platform::{Clock, Platform};
use super::shutdown::ShutdownSignal;
use crate::broker::{
    Broker, BrokerSettings, HighWatermarks, LostLogs, UnfitMetadata, WholeLogs, read_committed_metadata,
};
use crate::config::TopicConfig;
use crate::controller::{Controller, ControllerSettings};
use crate::epoch::BrokerEpoch;
use crate::event::Event;
use crate::id::{Endpoint, IncarnationId, TopicName, TopicPartition};
use crate::log::{
    CleanShutdown, ClosedLog, Found, PartitionLog, RecoveryPoints, name_before_stray, stray_directory,
};
use crate::message::{Listener, Reach};
use crate::offset::Offset;
use crate::quorum::{Quorum, QuorumError};
use crate::storage::{Disk, DiskError, DiskOp, FileName};
use crate::time::Now;
use crate::variant::LastResort;

/// Why a process could not start.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// A partition's log could not be read.
    #[error("the logs cannot be read: {0}")]
    Disk(#[from] DiskError),
    /// The controller's log could not be read.
    #[error(transparent)]
    Quorum(#[from] QuorumError),
    /// A broker cannot apply what the controllers sent.
    #[error(transparent)]
    Metadata(#[from] UnfitMetadata),
    /// The port is taken, or the address is not ours.
    #[error("cannot listen: {0}")]
    Listen(#[from] io::Error),
}

/// Recovers every log of a broker and runs it until `shutdown` was requested and it has stopped.
///
/// # Errors
/// If it could not start, or the controllers sent metadata that cannot be applied.
pub async fn start_broker<P: Platform>(
    platform: P,
    settings: BrokerSettings,
    observer: Rc<dyn Observer<Broker>>,
    shutdown: &ShutdownSignal,
) -> Result<(), BootError> {
    let others = settings.config.other_listeners.iter().map(|(_, endpoint)| endpoint);
    let endpoints = [&settings.endpoint].into_iter().chain(others).cloned().collect();
    let (mut node, mark) = recover_broker(platform.clone(), settings, observer).boxed_local().await?;
    let ended = node.run_to_end(endpoints, shutdown).await;
    // A broker that never registered has not touched its logs: its last stop is still a clean one, as in Kafka, which takes
    // the mark only after the registration.
    if !ended.as_ref().is_ok_and(|broker| broker.has_registered()) {
        put_back(platform.disk(), mark.as_ref()).await;
    }
    ended?.unfit_metadata().map_or(Ok(()), |error| Err(error.into()))
}

/// The broker, and the mark of its last clean stop if that is believed.
async fn recover_broker<P: Platform>(
    platform: P,
    settings: BrokerSettings,
    observer: Rc<dyn Observer<Broker>>,
) -> Result<(Box<Node<P, Broker>>, Option<CleanShutdown>), DiskError> {
    let defaults = settings.config.topic_defaults;
    let left = CleanShutdown::take(platform.disk()).await?;
    let found = if left.is_some() { Found::Closed } else { Found::Open };
    let points = RecoveryPoints::read(platform.disk()).await?;
    let partitions = find_logs(&platform, settings.incarnation, &*observer).await?;
    let (mut logs, cut) = recover_logs(&platform, &partitions, defaults, found, &points, &*observer).await?;
    let believed = left.as_ref().filter(|left| !has_cut_whole_log(left, &logs, &cut));
    let mut previous_epoch = believed.map_or(BrokerEpoch::NONE, |left| left.broker_epoch);
    let mut high_watermarks = HighWatermarks::read(platform.disk()).await?;
    let mut shrunk = BTreeMap::new();
    let (mut whole, mut lost) = (WholeLogs::default(), LostLogs::default());
    // Kafka believes the mark whatever became of the logs.
    let is_strict = settings.variant.last_resort == LastResort::LongestLog;
    if is_strict {
        whole = WholeLogs::read(platform.disk()).await?;
        let is_empty = left.is_none() && partitions.is_empty() && high_watermarks.is_empty();
        lost = LostLogs::read(platform.disk(), is_empty).await?;
    }
    let mut committed = None;
    if settings.variant.quorum_memory.notes_committed() {
        committed = read_committed_metadata(platform.disk()).await?;
    }
    if let Some(left) = left.as_ref().filter(|_| is_strict) {
        let changed = changed(left, &logs);
        if !changed.is_empty() {
            previous_epoch = BrokerEpoch::NONE;
            let there = logs.extract_if(.., |log| changed.contains(log.partition()));
            let there: Vec<TopicPartition> = there.map(|log| log.partition().clone()).collect();
            logs.extend(
                recover_logs(&platform, &there, defaults, Found::Changed, &points, &*observer).await?.0,
            );
            tell_lost(left, &logs, platform.clock().now(), &*observer);
        }
        let had = |partition: &TopicPartition| {
            let ClosedLog { end, whole, .. } = left.logs.get(partition)?;
            Some((partition.clone(), Reach { last_epoch: (*whole)?, end: *end }))
        };
        shrunk = changed.iter().filter_map(had).collect();
        high_watermarks.forget(&changed);
    }
    // Kafka opens no log before the registration, and leaves the mark until then: a crash while it waits is no unclean stop.
    let mark = left.filter(|left| left.broker_epoch == previous_epoch);
    let has_mark = !is_strict && mark.is_some();
    if has_mark {
        put_back(platform.disk(), mark.as_ref()).await;
    }
    let frame_bytes_max = settings.config.socket_request_max_bytes;
    let (limits, access) = (ConnectionLimits::of(&settings.config), settings.config.access.clone());
    let name = format!("broker-{}", settings.node);
    let broker = Broker::new(settings, logs)
        .with_previous_epoch(previous_epoch)
        .with_mark(has_mark)
        .with_high_watermarks(high_watermarks)
        .with_shrunk_logs(shrunk)
        .with_whole_logs(whole)
        .with_lost_logs(lost)
        .with_committed_metadata(committed)
        .with_recovery_points(points);
    let node = Node::new(platform, broker, Listener::Broker, name, frame_bytes_max, observer);
    Ok((Box::new(node.with_connection_limits(limits).with_access(access.as_deref())), mark))
}

/// Leaves the mark of the last clean stop on the disk again.
async fn put_back<D: Disk>(disk: &D, mark: Option<&CleanShutdown>) {
    if let Some(mark) = mark {
        // If the disk refuses, the next start is an unclean one, and no more.
        let _ = disk.execute(mark.leave()).await;
    }
}

/// Recovers the metadata log and runs the controller until `shutdown` was requested and it has stopped. In combined
/// mode a broker of the same id runs on the same platform, in directories of its own and on an endpoint of its own;
/// both are started, neither knows the other.
///
/// # Errors
/// If it could not start, its disk failed, or its metadata log cannot be applied.
pub async fn start_controller<P: Platform>(
    platform: P,
    settings: ControllerSettings,
    endpoint: Endpoint,
    observer: Rc<dyn Observer<Controller>>,
    shutdown: &ShutdownSignal,
) -> Result<(), BootError> {
    let mut node = recover_controller(platform, settings, observer).boxed_local().await?;
    let controller = node.run_to_end(vec![endpoint], shutdown).await?;
    controller.failure().map_or(Ok(()), |error| Err(error.into()))
}

async fn recover_controller<P: Platform>(
    platform: P,
    settings: ControllerSettings,
    observer: Rc<dyn Observer<Controller>>,
) -> Result<Box<Node<P, Controller>>, QuorumError> {
    let quorum = Quorum::recover(platform.disk(), settings.quorum()).await?;
    let (name, frame_bytes_max) =
        (format!("controller-{}", settings.node), settings.config.socket_request_max_bytes);
    let (limits, access) = (ConnectionLimits::of(&settings.config), settings.config.access.clone());
    let controller = Controller::new(settings, quorum);
    let node = Node::new(platform, controller, Listener::Controller, name, frame_bytes_max, observer);
    Ok(Box::new(node.with_connection_limits(limits).with_access(access.as_deref())))
}

/// The partitions whose logs are on the disk. Folders that only have the name of a log are set aside.
async fn find_logs<P: Platform>(
    platform: &P,
    incarnation: IncarnationId,
    observer: &dyn Observer<Broker>,
) -> Result<Vec<TopicPartition>, DiskError> {
    let disk = platform.disk();
    let mut partitions = Vec::new();
    for directory in bring_back_strays(disk, disk.directories().await?).await? {
        let Some(partition) = partition_of(&directory) else { continue };
        let files = disk.list(&directory).await?;
        if PartitionLog::is_foreign(disk, &directory, &files).await? {
            let to = stray_directory(&directory, incarnation, 0);
            rename(disk, &directory, &to).await?;
            let event = Event::ForeignSetAside { partition, directory: to };
            observer.note(platform.clock().now(), &event);
        } else {
            partitions.push(partition);
        }
    }
    Ok(partitions)
}

/// The logs, and how many bytes were cut from those that were damaged.
async fn recover_logs<P: Platform>(
    platform: &P,
    partitions: &[TopicPartition],
    defaults: TopicConfig,
    found: Found,
    points: &RecoveryPoints,
    observer: &dyn Observer<Broker>,
) -> Result<(Vec<PartitionLog>, BTreeMap<TopicPartition, u64>), DiskError> {
    let (mut logs, mut cuts) = (Vec::new(), BTreeMap::new());
    for partition in partitions {
        let (disk, partition) = (platform.disk(), partition.clone());
        let recovered = PartitionLog::recover_found(disk, partition.clone(), defaults.log, found, points);
        let (log, cut) = recovered.await?;
        if let Some(cut) = cut {
            cuts.insert(partition.clone(), cut.bytes);
            let event = Event::RecoveryCut { partition, at: cut.at, bytes: cut.bytes, reason: cut.reason };
            observer.note(platform.clock().now(), &event);
        }
        if log.lacks_start() {
            let (partition, at) = (log.partition().clone(), log.start_offset());
            let event = Event::RecoveryCut { partition, at, bytes: 0, reason: Event::MISSING_START };
            observer.note(platform.clock().now(), &event);
        }
        logs.push(log);
    }
    Ok((logs, cuts))
}

/// Gives logs that were set aside their names back, unless something else has them now: the controllers may have their
/// metadata again. What the cluster still does not know is set aside once more. Returns the folders as they are called
/// then.
async fn bring_back_strays<D: Disk>(disk: &D, directories: Vec<String>) -> Result<Vec<String>, DiskError> {
    let mut strays: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for directory in &directories {
        if let Some(name) = name_before_stray(directory).filter(|name| partition_of(name).is_some()) {
            strays.entry(name).or_default().push(directory);
        }
    }
    // Which of several is meant is for a person to say.
    strays.retain(|name, strays| strays.len() == 1 && directories.iter().all(|other| other != name));
    let mut back: BTreeMap<String, String> = BTreeMap::new();
    for (name, strays) in strays {
        for stray in strays {
            let Some(partition) = partition_of(name) else { continue };
            if !PartitionLog::has_owner(disk, stray).await? {
                continue;
            }
            // What was noted under its name since may be another log's.
            disk.execute(PartitionLog::distrust(stray, &partition)).await?;
            // A folder without a file of a log can be in the way: then it stays aside.
            if rename(disk, stray, name).await.is_ok() {
                back.insert(stray.to_owned(), name.to_owned());
            }
        }
    }
    Ok(directories.into_iter().map(|directory| back.remove(&directory).unwrap_or(directory)).collect())
}

async fn rename<D: Disk>(disk: &D, from: &str, to: &str) -> Result<(), DiskError> {
    let file = FileName::new(&from.into(), "");
    disk.execute(DiskOp::Rename { file, to: to.into() }).await?;
    Ok(())
}

/// Whether recovery has cut a log of which no byte was missing. Kafka scans no log after a clean stop and would have kept
/// the records behind the damage: who has dropped them must not stay eligible to lead.
fn has_cut_whole_log(
    left: &CleanShutdown,
    logs: &[PartitionLog],
    cut: &BTreeMap<TopicPartition, u64>,
) -> bool {
    logs.iter().any(|log| {
        let found = cut.get(log.partition()).map(|bytes| log.kept_bytes().saturating_add(*bytes));
        let closed = left.logs.get(log.partition());
        closed.is_some_and(|closed| log.end_offset() < closed.end && found.is_some() && found == closed.bytes)
    })
}

/// The logs that are not as they were closed.
fn changed(left: &CleanShutdown, logs: &[PartitionLog]) -> Vec<TopicPartition> {
    let logs: BTreeMap<_, _> = logs.iter().map(|log| (log.partition(), log)).collect();
    let is_changed = |(partition, closed): &(&TopicPartition, &ClosedLog)| match logs.get(partition) {
        Some(log) => !closed.is(log),
        None => closed.end > Offset::ZERO,
    };
    left.logs.iter().filter(is_changed).map(|(partition, _)| partition.clone()).collect()
}

/// Tells of logs that end earlier than when they were closed.
fn tell_lost(left: &CleanShutdown, logs: &[PartitionLog], now: Now, observer: &dyn Observer<Broker>) {
    let logs: BTreeMap<_, _> = logs.iter().map(|log| (log.partition(), log)).collect();
    for (partition, closed) in &left.logs {
        // One that does not say whose it is belongs to the topic of that name.
        let its_own = |log: &&&PartitionLog| match (closed.topic, log.topic_id()) {
            (Some(closed), Some(found)) => closed == found,
            _ => true,
        };
        let to = logs.get(partition).filter(its_own).map_or(Offset::ZERO, |log| log.end_offset());
        if to < closed.end {
            let (partition, from) = (partition.clone(), closed.end);
            observer.note(now, &Event::LogShrank { partition, from, to });
        }
    }
}

/// The partition a directory belongs to: `orders-0`. Directories that are no partition's are left alone.
fn partition_of(directory: &str) -> Option<TopicPartition> {
    let (topic, index) = directory.rsplit_once('-')?;
    let index: i32 = index.parse().ok()?;
    (TopicName::check(topic).is_ok() && index >= 0 && topic != TopicName::CLUSTER_METADATA)
        .then(|| TopicPartition::new(topic, index))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::config::LogConfig;
    use crate::id::TopicId;
    use crate::log::LogIo;
    use crate::time::{Instant, Timestamp};

    #[derive(Default)]
    struct Heard(RefCell<Vec<String>>);

    impl Observer<Broker> for Heard {
        fn note(&self, _now: Now, event: &Event) {
            self.0.borrow_mut().push(event.to_string());
        }

        fn stepped(&self, _now: Now, _broker: &Broker) {}
    }

    /// What is told of a log that ends at 1, does not say whose it is, and ended at `end` when it was closed.
    fn told_of(end: i64) -> Vec<String> {
        let partition = TopicPartition::new("orders", 0);
        let mut log = PartitionLog::new(partition.clone(), LogConfig::default());
        log.restart_at(Offset(1), &mut LogIo::default());
        let topic = Some(TopicId(uuid::Uuid::from_u128(7)));
        let closed = ClosedLog { end: Offset(end), whole: None, topic, bytes: None };
        let left = CleanShutdown { broker_epoch: BrokerEpoch(1), logs: [(partition, closed)].into() };
        let heard = Heard::default();
        tell_lost(&left, &[log], Now { mono: Instant::START, wall: Timestamp(0) }, &heard);
        heard.0.take()
    }

    #[test]
    fn a_stop_is_not_clean_if_recovery_itself_has_cut_records() {
        let has_cut = |end: i64, cut: Option<u64>| {
            let partition = TopicPartition::new("orders", 0);
            let log = PartitionLog::new(partition.clone(), LogConfig::default());
            let cut: BTreeMap<_, _> = cut.map(|bytes| (partition.clone(), bytes)).into_iter().collect();
            let closed = ClosedLog { end: Offset(end), whole: None, topic: None, bytes: Some(100) };
            let left = CleanShutdown { broker_epoch: BrokerEpoch(1), logs: [(partition, closed)].into() };
            has_cut_whole_log(&left, &[log], &cut)
        };
        assert!(has_cut(5, Some(100)));
        assert!(!has_cut(5, Some(50)), "somebody has shortened the file, which Kafka does not notice");
        assert!(!has_cut(5, None), "or deleted it");
        assert!(!has_cut(0, Some(100)), "no record went");
    }

    #[test]
    fn a_log_that_lost_nothing_but_the_name_of_its_topic_is_not_said_to_be_shorter() {
        assert_eq!(told_of(1), Vec::<String>::new());
        assert_eq!(told_of(5).len(), 1);
    }
}
