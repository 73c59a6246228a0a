//! A measurement of a real cluster: threads, the user's hooks, and the list of what was created there.

mod admission;
mod created;
mod hooks;
mod machine;
mod prepare;
mod quota;
mod session;
mod survey;

pub use created::{Leftovers, clean, folder_of};
pub use hooks::HookFile;
pub use prepare::{Cluster, Faults, Options, Prepared};
pub use quota::QUOTA_WAIT_MAX;
pub use session::Measured;
