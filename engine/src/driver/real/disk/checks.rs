//! Looks through a segment of an earlier process when it is first sent to somebody: a disk may have changed it since.
//!
//! Records are sent without being read here, and not every client checks their CRCs. So each such file is read once more, on a
//! thread of its own and one file at a time. Nothing waits for it: readers get what is there, as from Kafka, and damage is told
//! soon after. What this process has written itself is not looked at.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use tokio::sync::Notify;

use super::{FileDisk, elsewhere};
use crate::offset::Offset;
use crate::record::batches;
use crate::storage::FileName;

/// Bytes that are read at a time.
const READ_BYTES: u64 = 1 << 20;
/// A batch that claims to be longer is damaged: no request may be as long, unless somebody wants it so.
const BATCH_BYTES_MAX: u64 = 256 << 20;

/// Which files were looked through.
#[derive(Debug, Default)]
pub(super) struct Checks {
    /// Those, those that wait for it, and those that this process made, each with the number of its check: the name may have
    /// meant another file before.
    known: BTreeMap<FileName, u64>,
    count: u64,
    waiting: VecDeque<Check>,
    /// Wakes who looks through files.
    wakes: Rc<Notify>,
    /// The process is about to end, and does not wait for this.
    pub(super) ends: Arc<AtomicBool>,
}

#[derive(Debug)]
struct Check {
    number: u64,
    name: FileName,
    /// Opened when it is its turn: thousands may wait.
    path: PathBuf,
    /// How long it was.
    length: u64,
}

impl Checks {
    /// The file is ours from its first byte on.
    pub(super) fn made(&mut self, name: &FileName) {
        self.known.insert(name.clone(), 0);
    }

    /// The file is cut, or its name means another one from now on: what is found in it says nothing any more.
    pub(super) fn forget(&mut self, name: &FileName) {
        self.known.remove(name);
    }
}

impl FileDisk {
    /// A file is about to be sent: it is looked through if that was not done yet.
    pub(super) async fn check_once(&self, name: &FileName) -> io::Result<()> {
        if self.0.checks.borrow().known.contains_key(name) {
            return Ok(());
        }
        let length = self.open(name).await?.metadata()?.len();
        let mut checks = self.0.checks.borrow_mut();
        checks.count += 1;
        let check = Check { number: checks.count, name: name.clone(), path: self.path(name), length };
        checks.known.insert(name.clone(), check.number);
        checks.waiting.push_back(check);
        checks.wakes.notify_one();
        Ok(())
    }

    /// Looks through the files that wait for it, and tells of damage. Does not end.
    pub async fn check_files(&self) {
        let (wakes, ends) = {
            let checks = self.0.checks.borrow();
            (checks.wakes.clone(), checks.ends.clone())
        };
        loop {
            let next = self.0.checks.borrow_mut().waiting.pop_front();
            let Some(check) = next else {
                wakes.notified().await;
                continue;
            };
            let (name, number, ends) = (check.name.clone(), check.number, ends.clone());
            // One that cannot be read is told of by who needs it.
            if let Ok(Some(at)) = elsewhere(move || check.first_damage(&ends)).await
                && self.0.checks.borrow().known.get(&name) == Some(&number)
            {
                (self.0.trouble)(&format!(
                    "{} is corrupt at offset {at}: the data differs from what was written. Consumers with `check.crcs` stop \
                     there; others may receive corrupt records. If another replica has these records, stop the cluster, delete \
                     the directory {} on this broker and restart: it is replicated again",
                    self.path(&name).display(),
                    name.directory
                ));
            }
        }
    }

    /// Ends what nobody needs any more when the process ends.
    pub fn end_checks(&self) {
        self.0.checks.borrow().ends.store(true, Ordering::Relaxed);
    }
}

impl Check {
    /// The offset of the first batch of a segment that is not as it was written.
    fn first_damage(&self, ends: &AtomicBool) -> io::Result<Option<Offset>> {
        // It is named after its first offset.
        let base = self.name.name.split('.').next().and_then(|base| base.parse().ok());
        let mut next = base.map_or(Offset::ZERO, Offset);
        let (mut position, mut want) = (0, READ_BYTES);
        let file = File::open(&self.path)?;
        while position < self.length && !ends.load(Ordering::Relaxed) {
            let left = self.length - position;
            let mut taken = 0;
            for batch in batches(read_at(&file, position, want.min(left))?) {
                let Ok(batch) = batch else { return Ok(Some(next)) };
                taken += batch.size() as u64;
                next = batch.next_offset();
            }
            if taken == 0 && want >= left.min(BATCH_BYTES_MAX) {
                return Ok(Some(next));
            }
            position += taken;
            want = if taken == 0 { want * 2 } else { READ_BYTES };
        }
        Ok(None)
    }
}

fn read_at(mut file: &File, position: u64, length: u64) -> io::Result<Bytes> {
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.seek(SeekFrom::Start(position))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes.into())
}
