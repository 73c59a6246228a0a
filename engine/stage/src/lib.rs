//! A served cluster that can be observed and given faults: what `tribunal serve --control` and `tribunal try` run.
//!
//! Brokers and controllers listen on ports that nobody is told. Clients reach them through the `gateway`, which reads the Kafka
//! protocol, and they reach each other through `links`. So a client's ports outlive a crash, and the engine knows nothing of faults.
//! Everything but the nodes runs on the thread of the caller, inside [`tribunal_engine::client::block_on`].
//!
//! A fault lasts as long as its [`Hold`].
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod folder;
mod gateway;
mod groups;
pub mod http;
mod journal;
mod links;
mod nodes;
mod requests;
mod stage;
mod state;
mod witness;

pub use journal::{Entry, Fact};
pub use links::Party;
pub use requests::{RequestRule, Treatment};
pub use stage::{Hold, Options, Stage, sleep, spawn, within};
pub use state::{Group, NodeState, Partition, Session, State};
