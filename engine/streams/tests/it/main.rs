//! Topologies in the test driver. The runtime is tested in a simulated cluster, in the package `tribunal`.

mod behavior;
mod recorded;
mod released;
mod topologies;
