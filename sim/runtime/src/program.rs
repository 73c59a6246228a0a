//! A simulation in few words: hosts with a program that starts at every boot, on a network and disks like those of one
//! rack.
//!
//! ```
//! use std::time::Duration;
//!
//! use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
//! use tribunal_engine::driver::{Clock as _, Network as _, Platform as _};
//! use tribunal_engine::storage::Disk as _;
//! use tribunal_runtime::{PowerLoss, SimPlatform, Simulation};
//!
//! async fn keeper(host: SimPlatform) {
//!     let listener = host.network().bind(&"keeper:7000".parse().unwrap()).await.unwrap();
//!     while let Ok(mut stream) = host.network().accept(&listener).await {
//!         while let Ok(byte) = stream.read_u8().await {
//!             let file = host.disk().file("data/bytes");
//!             file.append(vec![byte]).await.unwrap();
//!             file.sync().await.unwrap();
//!             stream.write_u8(byte).await.ok();
//!         }
//!     }
//! }
//!
//! async fn sender(host: SimPlatform) {
//!     let mut stream = host.network().connect(&"keeper:7000".parse().unwrap()).await.unwrap();
//!     for byte in 0..10 {
//!         stream.write_u8(byte).await.unwrap();
//!         let answer = host.clock().timeout(Duration::from_secs(1), stream.read_u8()).await;
//!         assert_eq!(answer.unwrap().unwrap(), byte);
//!     }
//! }
//!
//! let mut simulation = Simulation::lan(42);
//! let keeper = simulation.host("keeper", keeper);
//! simulation.host("sender", sender);
//! simulation.run_for(Duration::from_secs(1));
//! simulation.power_loss(keeper, PowerLoss::TornTail);
//! assert_eq!(simulation.read(keeper, "data/bytes").unwrap(), (0..10).collect::<Vec<u8>>());
//! ```

use std::pin::Pin;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_engine::time::Duration;

use super::disk::DiskSettings;
use super::host::{HostId, HostSettings};
use super::latency::Latency;
use super::link::NetworkSettings;
use super::platform::SimPlatform;
use super::simulation::{Paused, RuntimeSettings, Simulation};

/// What a host does from its boot on.
pub(crate) type Program = Rc<dyn Fn(SimPlatform) -> Pin<Box<dyn Future<Output = ()>>>>;

impl Simulation {
    /// An empty simulation of machines in one rack: a message travels 0.1 to 0.5 ms, a sync takes 0.2 to 10 ms. Everything
    /// random in it comes from `seed`.
    #[must_use]
    pub fn lan(seed: u64) -> Simulation {
        let (low, high) = (Duration::from_micros(100), Duration::from_micros(500));
        let network =
            NetworkSettings { latency: Latency::Uniform { low, high }, ..NetworkSettings::default() };
        Simulation::new(seed, RuntimeSettings { network, ..RuntimeSettings::default() })
    }

    /// Adds a machine that runs `program`, from now on and again after every boot.
    ///
    /// # Panics
    /// If the name is taken, or the simulation has begun.
    pub fn host<W: Future<Output = ()> + 'static>(
        &mut self,
        name: &str,
        program: impl Fn(SimPlatform) -> W + 'static,
    ) -> HostId {
        let sync = Latency::Tail {
            low: Duration::from_micros(200),
            mean_extra: Duration::from_micros(400),
            high: Duration::from_millis(10),
        };
        let disk = DiskSettings { sync, ..DiskSettings::default() };
        let host = self.add_host(name, HostSettings { disk, ..HostSettings::default() });
        self.on_boot(host, program);
        host
    }

    /// Runs `program` on a host, from now on and again after every boot.
    ///
    /// # Panics
    /// If the host's process does not run.
    pub fn on_boot<W: Future<Output = ()> + 'static>(
        &mut self,
        host: HostId,
        program: impl Fn(SimPlatform) -> W + 'static,
    ) {
        let program: Program = Rc::new(move |platform| Box::pin(program(platform)));
        self.run_program(host, &program);
        self.programs.entry(host).or_default().push(program);
    }

    pub(crate) fn run_program(&self, host: HostId, program: &Program) {
        self.spawn(host, "program", program(self.platform(host)));
    }

    /// Runs for so long, or until attention is asked for.
    pub fn run_for(&mut self, time: Duration) -> Paused {
        self.run_until(self.now().after(time))
    }

    /// What a file of a host holds now, seen from outside: `data/lines`.
    #[must_use]
    pub fn read(&self, host: HostId, path: &str) -> Option<Bytes> {
        self.file_content(host, &path.into())
    }
}
