//! The blocks that files are made of. Replicas write the same bytes to files of the same name, so their disks keep one copy of a block,
//! however late one of them catches up.

#![expect(clippy::disallowed_methods, reason = "no result depends on what a thread keeps here")]

use std::cell::RefCell;
use std::fmt;
use std::rc::{Rc, Weak};

use bytes::Bytes;
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::storage::FileName;
use zstd::bulk::{Compressor, Decompressor};

/// The bytes of a block.
pub(super) const BLOCK: usize = 32 * 1024;
/// A block that does not get smaller than this stays as it is.
const PACKED_MAX: usize = BLOCK / 10 * 9;
/// The level of zstd. At it, zstd is nearly as fast as LZ4, leaves less than half as many bytes, and unpacks the filling of values three
/// times as fast.
const LEVEL: i32 = -1;

/// Bytes that never change.
#[derive(Debug)]
pub(super) struct Block(RefCell<Form>);

#[derive(Debug)]
enum Form {
    Plain(Bytes),
    Incompressible(Bytes),
    Packed(Box<[u8]>),
}

thread_local! {
    /// To make one takes longer than to unpack a block.
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

impl Block {
    pub(super) fn new(bytes: Bytes) -> Rc<Block> {
        Rc::new(Block(RefCell::new(Form::Plain(bytes))))
    }

    pub(super) fn bytes(&self) -> Bytes {
        match &*self.0.borrow() {
            Form::Plain(bytes) | Form::Incompressible(bytes) => bytes.clone(),
            Form::Packed(packed) => {
                let plain =
                    DECOMPRESSOR.with_borrow_mut(|decompressor| decompressor.decompress(packed, BLOCK));
                plain.expect("a block that was compressed here").into()
            }
        }
    }

    pub(super) fn is_packed(&self) -> bool {
        matches!(*self.0.borrow(), Form::Packed(_))
    }

    pub(super) fn equals(&self, other: &Block) -> bool {
        std::ptr::eq(self, other) || self.bytes() == other.bytes()
    }
}

/// The blocks of all disks of a simulation. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct SharedBlocks(Rc<RefCell<Known>>);

#[derive(Default)]
struct Known {
    /// The block that a disk last wrote at each place of a file.
    files: IndexedMap<FileName, Vec<Weak<Block>>>,
    /// Made when it is needed: most runs compress nothing.
    compressor: Option<Compressor<'static>>,
}

impl SharedBlocks {
    /// Replaces the blocks of a file from the `first` on with those of other disks that have the same bytes.
    pub(super) fn share(&self, file: &FileName, blocks: &mut [Rc<Block>], first: usize) {
        let files = &mut self.0.borrow_mut().files;
        let known = files.get_or_default(file);
        known.resize_with(known.len().max(blocks.len()), Weak::new);
        for (own, known) in blocks.iter_mut().zip(known).skip(first) {
            match known.upgrade().filter(|known| known.equals(own)) {
                Some(known) => *own = known,
                None => *known = Rc::downgrade(own),
            }
        }
    }

    /// Compresses a block for all files that have it, if that saves enough.
    pub(super) fn pack(&self, block: &Block) {
        let form = &mut *block.0.borrow_mut();
        let Form::Plain(plain) = form else { return };
        let compressor = &mut self.0.borrow_mut().compressor;
        let compressor =
            compressor.get_or_insert_with(|| Compressor::new(LEVEL).expect("zstd has this level"));
        let packed = compressor.compress(plain).expect("any bytes can be compressed");
        *form = if packed.len() > PACKED_MAX {
            Form::Incompressible(plain.clone())
        } else {
            Form::Packed(packed.as_slice().into())
        };
    }
}

impl fmt::Debug for SharedBlocks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SharedBlocks").finish_non_exhaustive()
    }
}
