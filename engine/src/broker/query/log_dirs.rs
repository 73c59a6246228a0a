//! DescribeLogDirs and AlterReplicaLogDirs (KIP-113): how large the logs of this broker are, and where they lie.
//!
//! A broker has one log directory, so that a log is where it shall be or cannot go there. The room on its file system is not
//! known.

use std::collections::BTreeSet;

use std::collections::BTreeMap;
use std::path::Path;

use crate::broker::Broker;
use crate::error::ErrorCode;
use crate::id::TopicPartition;
use crate::message::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, DescribeLogDirsRequest, DescribeLogDirsResponse,
    LogDirectory, LogSize, LogsToMove, MovedLog,
};
use crate::replica::Replica;

/// The one log directory, if nobody has said where it is: paths are relative to it everywhere else.
const LOG_DIR: &str = "data";
/// What Kafka puts behind the name of a log that it moves: a point, an id, `-future`.
const MOVING_SUFFIX_BYTES: usize = 40;
/// The longest name of a file.
const FILE_NAME_BYTES_MAX: usize = 255;
/// "Unknown", where bytes are meant.
const UNKNOWN_BYTES: i64 = -1;

impl Broker {
    pub(super) fn describe_log_dirs(&self, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
        let named: Option<BTreeSet<_>> = request.partitions.as_ref().map(|named| named.iter().collect());
        let asked = |partition: &TopicPartition| named.as_ref().is_none_or(|named| named.contains(partition));
        let logs = self.replicas.iter().filter(|(partition, _)| asked(partition));
        let directory = LogDirectory {
            error: ErrorCode::None,
            path: self.log_directory().to_owned(),
            logs: logs.map(|(partition, replica)| size(partition, replica)).collect(),
            total_bytes: UNKNOWN_BYTES,
            usable_bytes: UNKNOWN_BYTES,
            is_cordoned: false,
        };
        DescribeLogDirsResponse { error: ErrorCode::None, directories: vec![directory] }
    }

    fn log_directory(&self) -> &str {
        self.static_config.of_process.get("log.dirs").map_or(LOG_DIR, String::as_str)
    }

    pub(super) fn alter_replica_log_dirs(
        &self,
        request: &AlterReplicaLogDirsRequest,
    ) -> AlterReplicaLogDirsResponse {
        // Of a log that is named twice the last word counts.
        let mut logs = BTreeMap::new();
        for LogsToMove { path, partitions } in &request.directories {
            for partition in partitions {
                logs.insert(partition, self.may_lie_in(path, partition));
            }
        }
        let moved =
            |(partition, error): (&TopicPartition, _)| MovedLog { partition: partition.clone(), error };
        AlterReplicaLogDirsResponse { logs: logs.into_iter().map(moved).collect() }
    }

    fn may_lie_in(&self, path: &str, partition: &TopicPartition) -> ErrorCode {
        if partition.to_string().len() + MOVING_SUFFIX_BYTES > FILE_NAME_BYTES_MAX {
            ErrorCode::InvalidTopicException
        } else if Path::new(path) != Path::new(self.log_directory()) {
            ErrorCode::LogDirNotFound
        } else if self.replicas.contains_key(partition) {
            ErrorCode::None
        } else if self.image.partition(partition).is_some() {
            ErrorCode::ReplicaNotAvailable
        } else {
            ErrorCode::UnknownTopicOrPartition
        }
    }
}

fn size(partition: &TopicPartition, replica: &Replica) -> LogSize {
    let lag = replica.high_watermark().since(replica.log().end_offset());
    LogSize {
        partition: partition.clone(),
        bytes: i64::try_from(replica.log().size_bytes()).unwrap_or(i64::MAX),
        offset_lag: lag.max(0),
        is_future: false,
    }
}
