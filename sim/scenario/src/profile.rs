//! Profiles: documented sets of network, disk and CPU figures, chosen by `cluster.profile`.
//!
//! They are round figures of a magnitude that is public knowledge, not measurements of one product: a verdict about
//! safety does not depend on them, a latency figure is only as good as they are and is reported with the profile's
//! name. A scenario can override each figure, and `tribunal bench --calibrate` measures them.
//!
//! | profile | network one way | bandwidth | fsync | a request costs | stands for |
//! |---|---|---|---|---|---|
//! | `lan` | 0.1 - 0.5 ms | 10 Gbit/s | 0.2 ms, p99 2 ms | 20 us + 0.5 us/KiB | one rack, NVMe with power-loss protection |
//! | `cloud-3az` | 0.3 - 1.5 ms | 5 Gbit/s | 2 ms, p99 15 ms | 40 us + 1 us/KiB | three zones of a region, network volumes |
//! | `laptop` | 0.02 - 0.1 ms | 20 Gbit/s | 4 ms, p99 30 ms | 250 us + 1 us/KiB | all on one consumer machine |
//!
//! Where the magnitudes come from: round trips below 1 ms in a rack and 1 to 2 ms between zones of a region are what
//! cloud providers state for their regions; a flash device with power-loss protection acknowledges a flush from its
//! buffer in tenths of a millisecond while consumer devices and network volumes need milliseconds; a broker handles
//! some tens of thousands of small requests a second on a core, which gives tens of microseconds each.
//!
//! A leader that dies loses acknowledged records (`acks=1`) about as often as one of Apache Kafka 4.4.0 with three brokers on two
//! cores. At 1 000 records/s Kafka lost some in 4 of 25 kills on an idle machine, and `lan` in 10 of 50 seeds. On a busy machine
//! Kafka did in 7 of 12; `laptop` charges more for a request to come near that, and loses some in 18 of 50. At 100 records/s Kafka
//! did in 2 of 25, and neither profile in any of 50.

use super::distribution::Distribution;
use super::units::DurationRange;

/// The network between two hosts that are not in the same rack.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NetworkModel {
    /// One-way latency of each message.
    pub latency: Distribution,
    /// Bytes per second of each host, each direction.
    pub bandwidth: u64,
}

/// The disk of a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskModel {
    /// Duration of an fsync beyond the writing itself.
    pub fsync: Distribution,
    /// Bytes per second.
    pub bandwidth: u64,
}

/// What work costs on a host's processor. Work queues, so latency under load is queueing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CpuModel {
    /// Nanoseconds for each request, whatever its size.
    pub nanos_per_request: u64,
    /// Nanoseconds for each KiB of a request or a response.
    pub nanos_per_kib: u64,
    /// The number of requests that it works on at a time.
    pub cores: u16,
    /// Whether all brokers, controllers and clients of a site share these cores.
    pub is_shared: bool,
    /// How long each pause of a broker lasts, and the time between two.
    pub pauses: Option<(Distribution, DurationRange)>,
}

impl CpuModel {
    const fn one_core(nanos_per_request: u64, nanos_per_kib: u64) -> CpuModel {
        CpuModel { nanos_per_request, nanos_per_kib, cores: 1, is_shared: false, pauses: None }
    }
}

/// A named set of figures.
#[derive(PartialEq, Eq, Debug)]
pub struct Profile {
    /// Name in scenario files.
    pub name: &'static str,
    /// What it stands for.
    pub description: &'static str,
    /// The network.
    pub network: NetworkModel,
    /// The disks.
    pub disk: DiskModel,
    /// The processors.
    pub cpu: CpuModel,
}

impl Profile {
    /// The profile of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Profile> {
        PROFILES.iter().find(|profile| profile.name == name)
    }

    /// One-way latency within a rack and between racks: at most that of `lan`, and at least that of `cloud-3az`.
    pub(crate) fn latencies_with_racks(&self) -> (Distribution, Distribution) {
        let [own, lan, zones] = [self, &PROFILES[0], &PROFILES[1]].map(|profile| profile.network.latency);
        (if own.max() < lan.max() { own } else { lan }, zones)
    }

    /// The profile of a scenario that names none: `lan`.
    #[must_use]
    pub fn default_profile() -> &'static Profile {
        &PROFILES[0]
    }
}

/// Every profile; the first is the default.
pub static PROFILES: &[Profile] = &[
    Profile {
        name: "lan",
        description: "one rack, 10 Gbit/s, SSDs with power-loss protection",
        network: NetworkModel { latency: Distribution::micros(100, 500), bandwidth: 1_250_000_000 },
        disk: DiskModel { fsync: Distribution::shape_micros(200, 2_000, 10_000), bandwidth: 1_000_000_000 },
        cpu: CpuModel::one_core(20_000, 500),
    },
    Profile {
        name: "cloud-3az",
        description: "three availability zones in one region, 5 Gbit/s, network volumes",
        network: NetworkModel { latency: Distribution::micros(300, 1_500), bandwidth: 625_000_000 },
        disk: DiskModel { fsync: Distribution::shape_micros(2_000, 15_000, 80_000), bandwidth: 250_000_000 },
        cpu: CpuModel::one_core(40_000, 1_000),
    },
    Profile {
        name: "laptop",
        description: "all processes on one laptop or desktop machine",
        network: NetworkModel { latency: Distribution::micros(20, 100), bandwidth: 2_500_000_000 },
        disk: DiskModel { fsync: Distribution::shape_micros(4_000, 30_000, 150_000), bandwidth: 500_000_000 },
        cpu: CpuModel::one_core(250_000, 1_000),
    },
];
