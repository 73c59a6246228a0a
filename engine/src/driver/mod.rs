//! The shell: what runs a machine on sockets, disks and clocks.
//!
//! It reads frames, feeds `step`, performs effects. It makes no protocol decision: replacing it (simulation,
//! turmoil, tokio) changes no behaviour. Futures are `!Send`: one machine is one thread, one core loop.
//!
//! [`node::run`] is the loop. Around it, each a task of its own: one per accepted connection (`connection`), one
//! per outgoing conversation (`peer`), one per directory of the disk (`files`). They talk to the loop through its
//! [`mailbox`]. [`boot`] recovers what is on disk and starts a broker or a controller.

mod alarm;
mod boot;
mod connection;
mod files;
mod gate;
mod intercept;
mod limits;
mod mailbox;
mod node;
pub(crate) mod opening;
mod peer;
pub(crate) mod platform;
mod preparing;
#[cfg(feature = "serve")]
pub mod real;
mod refusal;
mod security;
mod shutdown;
#[cfg(test)]
pub(crate) mod test_platform;
pub mod watch;

pub(crate) use alarm::Alarm;
pub use boot::{BootError, start_broker, start_controller};
pub use intercept::{Interception, Interceptor, Until};
pub use limits::ConnectionLimits;
pub use node::{Node, Observer};
pub use peer::call_once;
pub use platform::{Clock, Network, Platform, Spawner, Work};
pub use refusal::refuse;
pub use security::ProcessSecurity;
pub use shutdown::ShutdownSignal;
