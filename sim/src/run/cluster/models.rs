//! From the figures of a plan to the settings of the runtime.

use std::f64::consts::LN_2;
use std::sync::Arc;

use tribunal_engine::config::{Properties, Scope};
use tribunal_engine::time::Duration;
use tribunal_runtime::{
    CodecTime, CpuSettings, DiskFault, DiskScope, DiskSettings, HostBuffers, HostSettings, Latency,
    NetworkSettings, Pauses, PowerLoss, SocketBuffers,
};
use tribunal_scenario::disk_fault::{DiskFaultKind, DiskFaultPlan};
use tribunal_scenario::distribution::Distribution;
use tribunal_scenario::plan::{ClusterPlan, OnPowerLoss, socket_buffer};
use tribunal_scenario::profile::NetworkModel;

use super::Cluster;

/// Writing to and reading from the page cache: what a system call and a copy cost.
const PAGE_CACHE_OPERATION: Duration = Duration::ZERO;
const PAGE_CACHE_PICOSECONDS_PER_BYTE: u64 = 0;

pub(super) fn network(model: &NetworkModel) -> NetworkSettings {
    NetworkSettings { latency: latency(model.latency), ..NetworkSettings::default() }
}

/// Only brokers pause: a controller's heap is small.
pub(super) fn host(cluster: &ClusterPlan, is_broker: bool) -> HostSettings {
    let pauses = cluster.cpu.pauses.filter(|_| is_broker);
    HostSettings {
        cpu: CpuSettings {
            cost_per_request: Duration::from_nanos(cluster.cpu.nanos_per_request),
            picoseconds_per_byte: cluster.cpu.nanos_per_kib * 1000 / 1024,
            slowdown: 1.0,
            cores: cluster.cpu.cores,
            codecs: CodecTime::OnOneCore,
            pauses: pauses.map(|(length, gap)| Pauses {
                length: latency(length),
                gap: latency(Distribution::Range(gap)),
            }),
        },
        disk: DiskSettings {
            operation: PAGE_CACHE_OPERATION,
            picoseconds_per_byte: PAGE_CACHE_PICOSECONDS_PER_BYTE,
            sync: latency(cluster.disk.fsync),
            write_bytes_per_second: Some(cluster.disk.bandwidth),
        },
        send_bytes_per_second: Some(cluster.network.bandwidth),
        ..HostSettings::default()
    }
}

/// Only codecs take time on a client's machine.
pub(super) fn client_host() -> HostSettings {
    HostSettings {
        cpu: CpuSettings { codecs: CodecTime::Blocking, ..CpuSettings::default() },
        ..HostSettings::default()
    }
}

/// A broker's other connections carry little, so all that it opens get the buffers of a follower.
pub(super) fn node_buffers(given: &Properties) -> HostBuffers {
    let size = |name| socket_buffer(Scope::Broker, given, name);
    HostBuffers {
        accepted: SocketBuffers {
            send: size("socket.send.buffer.bytes"),
            receive: size("socket.receive.buffer.bytes"),
        },
        opened: SocketBuffers { send: None, receive: size("replica.socket.receive.buffer.bytes") },
    }
}

/// A host that reads and writes has the consumer's receive buffer and the producer's send buffer: those limit its records.
pub(super) fn client_buffers(producer: Option<&Properties>, consumer: Option<&Properties>) -> HostBuffers {
    let (producer, consumer) =
        (producer.map(|given| (Scope::Producer, given)), consumer.map(|given| (Scope::Consumer, given)));
    let size = |client: Option<(Scope, &Properties)>, name| {
        client.and_then(|(scope, given)| socket_buffer(scope, given, name))
    };
    let opened = SocketBuffers {
        send: size(producer.or(consumer), "send.buffer.bytes"),
        receive: size(consumer.or(producer), "receive.buffer.bytes"),
    };
    HostBuffers { opened, ..HostBuffers::default() }
}

pub(super) fn power_loss(model: OnPowerLoss) -> PowerLoss {
    match model {
        OnPowerLoss::KeepAll => PowerLoss::KeepAll,
        OnPowerLoss::UnsyncedSuffix => PowerLoss::LoseUnsynced,
        OnPowerLoss::TornLastBatch => PowerLoss::TornTail,
        OnPowerLoss::RandomSubset => PowerLoss::LosePages,
    }
}

/// The fault of the runtime; none for rot, which is not one of a time.
pub(super) fn disk_fault(kind: DiskFaultKind) -> Option<DiskFault> {
    Some(match kind {
        DiskFaultKind::Full { free } => DiskFault::Full { free },
        DiskFaultKind::Slow { latency: slower } => DiskFault::Slow { extra: latency(slower) },
        DiskFaultKind::Stall => DiskFault::Stall,
        DiskFaultKind::ReadError { share } => DiskFault::ReadError { share },
        DiskFaultKind::FsyncError { share } => DiskFault::SyncError { share },
        DiskFaultKind::FsyncLies { share } => DiskFault::SyncLie { share },
        DiskFaultKind::Corrupt { .. } => return None,
    })
}

/// Whether operations fail while the fault lasts; others only take longer, or succeed and should not.
pub(super) fn makes_operations_fail(kind: DiskFaultKind) -> bool {
    match kind {
        DiskFaultKind::Full { .. } | DiskFaultKind::ReadError { .. } | DiskFaultKind::FsyncError { .. } => {
            true
        }
        DiskFaultKind::Slow { .. }
        | DiskFaultKind::Stall
        | DiskFaultKind::FsyncLies { .. }
        | DiskFaultKind::Corrupt { .. } => false,
    }
}

pub(super) fn disk_scope(fault: &DiskFaultPlan) -> DiskScope {
    let directory = fault.partition.as_ref().map(|partition| Arc::from(Cluster::log_directory(partition)));
    DiskScope { directory, endings: fault.files.endings() }
}

/// A shape by percentiles becomes a floor with an exponential tail through its median and its 99th percentile.
pub(super) fn latency(distribution: Distribution) -> Latency {
    match distribution {
        Distribution::Range(range) if range.min == range.max => Latency::Fixed(range.min),
        Distribution::Range(range) => Latency::Uniform { low: range.min, high: range.max },
        Distribution::Shape { p50, p99, max } => {
            let mean_extra = p99.saturating_sub(p50).div_f64(libm::log(100.0) - LN_2);
            let low = p50.saturating_sub(mean_extra.mul_f64(LN_2));
            Latency::Tail { low, mean_extra, high: max }
        }
    }
}
