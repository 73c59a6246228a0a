//! A measurement of a real cluster: threads, the user's hooks, and the list of what was created there.

mod admission;
mod created;
mod hook_file;
mod hooks;
mod machine;
mod prepare;
mod quota;
mod session;
mod survey;

pub use created::{Due, Leftovers, clean, folder_of};
pub use hook_file::HookFile;
pub use hooks::{HOOK_OUTPUT_BYTES, end_faults};
pub use prepare::{Cluster, Faults, Options, Prepared};
pub use quota::QUOTA_WAIT_MAX;
pub use session::Measured;
