//! Faults: when they fire, whom they hit, how they end.
//!
//! The schedule is part of the plan, the moment and the victims are found at run time: a trigger fires on the state
//! of the cluster, a target is resolved when its fault fires. Both draw from the fault's own random stream.
//!
//! A fault may fire many times, and a time may begin while an earlier one is under way: a machine that several keep
//! down or stopped comes back with the last of them. When load ends everything that is under way ends: who is down is
//! started, who stands still goes on, slow members work as planned; who was added stays, who was removed stays away.
//!
//! What each action does is in `effect`; when load ends, partitioned messages arrive, with the retransmission, and brokers that
//! ended because of their disks start again.

mod effect;
mod facts;
mod firing;
mod holds;
mod moves;
mod roll;
mod schedule;
mod target;
mod transfer;
mod turns;

pub use facts::RunningFacts;
pub use schedule::Schedule;

#[cfg(test)]
mod tests;
