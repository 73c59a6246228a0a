//! A served cluster that can be observed and given faults: what `tribunal serve --control` and `tribunal try` run.
//!
//! Brokers and controllers listen on ports that nobody is told. Clients reach them through the `gateway`, which reads the Kafka
//! protocol, and they reach each other through `links`. So a client's ports outlive a crash, and the engine knows nothing of faults.
//! Everything but the nodes runs on the thread of the caller, inside [`tribunal_engine::client::block_on`].
//!
//! A fault lasts as long as its [`Hold`].
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod access;
mod clients;
mod dependencies;
mod folder;
mod gateway;
mod groups;
mod held;
pub mod http;
mod journal;
mod links;
mod logins;
mod near;
mod nodes;
mod requests;
mod stage;
mod state;
mod trust;
mod witness;
mod writes;

pub use access::{Access, Address};
pub use clients::{ClientState, Mismatch};
pub use dependencies::{DEPENDENCIES_MAX, Dependency, DependencyFault};
pub use journal::{Entry, Fact};
pub use links::Party;
pub use requests::{RequestRule, Treatment};
pub use stage::{Hold, Options, Stage, sleep, spawn, within};
pub use state::{Group, NodeState, Partition, Session, State};
pub use trust::Trust;
pub use writes::{Write, WrittenRecord};
