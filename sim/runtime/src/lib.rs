//! The deterministic runtime: executor, clocks, processor, network, disk, trace.
//!
//! A [`Simulation`] is one thread, one seed, virtual time in nanoseconds, and hosts. Each host gives its process a
//! [`SimPlatform`], the engine's four traits. A run is a function of the program, the settings and the seed.
//!
//! | module       | owns                                                                        |
//! |--------------|-----------------------------------------------------------------------------|
//! | `simulation` | what a driver can do: hosts, crashes, power losses, partitions, run, look   |
//! | `program`    | the same in few words: hosts whose program starts at every boot             |
//! | `core`       | what the parts share, and the event loop                                    |
//! | `executor`   | tasks, wakers, the choice of the next task                                  |
//! | `timer`      | deadlines in true time                                                      |
//! | `clock`      | monotonic and wall clocks with offset and drift                             |
//! | `cpu`        | the cost of work, as a queue                                                |
//! | `codec`      | the cost of compression                                                     |
//! | `stall`      | processes that stand still for codecs or garbage collection                 |
//! | `network`    | when and whether packets arrive                                             |
//! | `stack`      | turmoil-net's stacks: listeners, and connections of a host with itself      |
//! | `ends`       | ports, and how far connections between hosts are opened or closed           |
//! | `signal`     | the packets that open and close a connection                                |
//! | `flow`       | the bytes of one direction of a connection, and their order                 |
//! | `window`     | socket buffers and acknowledgments of a flow                                |
//! | `tcp`        | turmoil-net's sockets, which carry the bytes on the turmoil network         |
//! | `link`       | latency, bandwidth, loss, partitions between two hosts                      |
//! | `wan`        | sites, and the pipe that the connections between two of them share          |
//! | `stream`     | sockets                                                                     |
//! | `disk`       | page cache, durability, device time, power loss, faults of the disk         |
//! | `trace`      | the hash over all events, and their lines                                   |
//! | `platform`   | the engine's traits over all this                                           |
//! | `stock`      | the same traits over stock `turmoil::Sim`, apart from all the above         |
//!
//! Outside the benches, which need it as the yardstick, this crate is the only place that names turmoil.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod clock;
mod codec;
mod core;
mod cpu;
mod disk;
mod ends;
mod executor;
mod flow;
mod host;
mod latency;
mod link;
mod network;
mod platform;
mod program;
mod signal;
mod simulation;
mod stack;
mod stall;
#[cfg(feature = "stock")]
pub mod stock;
mod stream;
mod tcp;
#[cfg(test)]
mod tests;
mod timer;
mod trace;
mod wan;
mod window;

pub use clock::{ClockSettings, SimClock, WALL_START_MS};
pub use cpu::{CodecTime, CpuSettings, Pauses};
pub use disk::{
    DiskFault, DiskFaultId, DiskScope, DiskSettings, FileStatus, Loss, PowerLoss, Promise, SimDisk,
};
pub use host::{HostId, HostSettings, HostStatus, Usage};
pub use latency::Latency;
pub use link::{Direction, FaultId, LinkTraffic, NetworkSettings, SlowLink};
pub use platform::{SimNetwork, SimPlatform, SimSpawner};
pub use simulation::{Paused, RuntimeSettings, SimHandle, Simulation};
pub use stream::{SimListener, SimStream};
#[cfg(feature = "tap")]
pub use tcp::tap;
pub use trace::{LineSink, TraceKind};
pub use wan::Wan;
pub use window::{HostBuffers, SocketBuffers};
