//! What is known of a run: what clients saw ([`history`]) and what machines said ([`view`]),
//! what faults did ([`fault`]) and what that took from disks ([`damage`]). Nothing here is judged.

pub mod damage;
pub mod fault;
pub mod history;
pub mod journal;
pub(crate) mod list;
pub mod metrics;
pub mod operation;
pub mod traffic;
pub mod usage;
pub mod view;
