//! Bytes of an open file that are sent on without being read.
//!
//! Owns only which bytes of which file. Nobody here reads them: a disk that can hands a range out, and the network
//! of the same platform sends it (`sendfile`). The open file stays readable when its name means another file, or none.

use std::fs::File;
use std::sync::Arc;

/// Tells a disk that ranges of a file live. Clones of one lease belong to one open file.
pub type Lease = Arc<()>;

/// Bytes of an open file. They do not change while the range lives: who hands one out sees to that.
#[derive(Clone, Debug)]
pub struct FileRange {
    /// None only while the range is dropped: the real disk may have it closed on another thread.
    pub(crate) file: Option<Arc<File>>,
    position: u64,
    length: usize,
    _lease: Lease,
}

impl FileRange {
    /// `length` bytes of `file` from `position` on.
    #[must_use]
    pub fn new(file: Arc<File>, position: u64, length: usize, lease: Lease) -> FileRange {
        FileRange { file: Some(file), position, length, _lease: lease }
    }

    /// The open file.
    ///
    /// # Panics
    /// Never: a range has its file as long as it lives.
    #[must_use]
    pub fn file(&self) -> &File {
        self.file.as_deref().expect("a range has its file")
    }

    /// The first byte.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.position
    }

    /// How many bytes.
    #[must_use]
    pub fn length(&self) -> usize {
        self.length
    }
}

impl PartialEq for FileRange {
    fn eq(&self, other: &FileRange) -> bool {
        std::ptr::eq(self.file(), other.file())
            && (self.position, self.length) == (other.position, other.length)
    }
}

impl Eq for FileRange {}
