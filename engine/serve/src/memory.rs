//! The memory of a process that serves.

/// Asks Linux for no huge pages in this process. Allocators take them for speed, and a simulation gains by that. A broker has a few
/// buffers of many sizes, each of which then holds 2 MiB: it needs half as much memory again, and is no faster.
pub fn use_small_pages() {
    // A kernel that refuses costs memory, nothing else.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}
