//! One file: the bytes a reader sees and the bytes a power loss leaves.
//!
//! Both share a prefix, `synced`. Behind it the reader sees unsynced appends; the platter still has `cut`, the
//! durable bytes that a truncation took from the reader and no sync has made durable yet.
//!
//! The kernel writes by itself what has waited for long enough, so the time of the first unsynced change is noted.
//!
//! A sync that failed leaves `gone` behind: bytes below `synced` that the page cache calls clean and the platter does
//! not have. They stay readable; a power loss takes them. A page that is written again goes to the platter whole, so
//! the next sync that has something to write to it mends it.

use std::ops::Range;

use bytes::Bytes;

use super::content::Content;
use super::writeback;

/// What the kernel writes at a time.
pub(super) const PAGE: u64 = 4096;

/// A file of a simulated disk.
#[derive(Debug, Default)]
pub(super) struct File {
    /// What a reader sees.
    pub(super) seen: Content,
    /// How many bytes of it, from the start, are durable.
    pub(super) synced: u64,
    /// Durable bytes behind `synced` that a reader no longer sees.
    pub(super) cut: Content,
    /// Whether the name itself survives a power loss.
    pub(super) named: bool,
    /// Bytes below `synced` that never reached the platter; ascending, apart from each other.
    gone: Vec<Range<u64>>,
    /// When it was first changed since all of it was last written.
    dirty_since: Option<u64>,
    /// When the sync failed that left the first of `gone` behind.
    failed_at: u64,
    /// Up to where a sync that lied has called the file durable.
    pub(super) lied: Option<u64>,
}

impl File {
    /// A file whose content and name are durable.
    pub(super) fn durable(content: &[u8]) -> Self {
        let mut seen = Content::default();
        seen.append(content);
        File { synced: seen.length(), seen, named: true, ..File::default() }
    }

    pub(super) fn length(&self) -> u64 {
        self.seen.length()
    }

    pub(super) fn synced(&self) -> u64 {
        self.synced
    }

    /// Where the bytes begin that a failed sync left behind, and when it failed.
    pub(super) fn failed(&self) -> Option<(u64, u64)> {
        Some((self.gone.first()?.start, self.failed_at))
    }

    /// No power loss changes the bytes before this position.
    pub(super) fn safe(&self) -> u64 {
        self.failed().map_or(self.synced, |(start, _)| start.min(self.synced)) * u64::from(self.named)
    }

    /// Bytes a sync would have to write.
    pub(super) fn unsynced(&self) -> u64 {
        self.length() - self.synced
    }

    pub(super) fn append(&mut self, part: &[u8]) {
        self.seen.append(part);
    }

    /// Notes that it changes now.
    pub(super) fn is_written(&mut self, now: u64) {
        self.dirty_since.get_or_insert(now);
    }

    /// The kernel writes the file if that is due, and otherwise what exceeds the limit of dirty bytes.
    pub(super) fn write_back(&mut self, now: u64, dirty_limit: u64) {
        if self.dirty_since.is_some_and(|since| writeback::due(since) <= now) {
            self.sync(self.length());
        } else if self.unsynced() > dirty_limit {
            self.sync(self.length() - dirty_limit);
        }
    }

    pub(super) fn read(&mut self, position: u64, length: u64) -> Bytes {
        self.seen.read(position, length)
    }

    /// Cuts the file at `now`.
    pub(super) fn truncate_at(&mut self, length: u64, now: u64) {
        self.is_written(now);
        self.truncate(length);
    }

    pub(super) fn truncate(&mut self, length: u64) {
        self.lied = self.lied.map(|end| end.min(length));
        if length < self.synced {
            let mut cut = self.seen.split_off(length);
            let older = std::mem::take(&mut self.cut);
            match self.gone.iter().find(|gone| gone.end > length) {
                // The platter ends where the first lost page began.
                Some(gone) => cut.truncate(gone.start.saturating_sub(length)),
                None => {
                    cut.truncate(self.synced - length);
                    cut.extend(older);
                }
            }
            self.cut = cut;
            self.synced = length;
            self.keep_gone(length);
        } else {
            self.seen.truncate(length);
        }
    }

    /// Makes the first `end` bytes durable (as far as they still exist), and every truncation.
    pub(super) fn sync(&mut self, end: u64) {
        let end = end.min(self.length());
        if end > self.synced {
            // The pages of the new bytes are written whole, with what an earlier sync had failed to write.
            self.keep_gone(self.synced / PAGE * PAGE);
            self.synced = end;
        }
        let synced = self.synced;
        self.lied = self.lied.filter(|end| synced < *end);
        self.dirty_since = self.dirty_since.filter(|_| synced < self.seen.length());
        self.cut = Content::default();
        self.named = true;
    }

    /// A sync of the first `end` bytes failed: they count as clean from now on and are not on the platter. What
    /// waits behind a truncation that is not durable either goes on waiting with it.
    pub(super) fn sync_failed(&mut self, end: u64, now: u64) {
        let end = end.min(self.length());
        if end > self.synced && self.cut.length() == 0 {
            if self.gone.is_empty() {
                self.failed_at = now;
            }
            self.gone.push(self.synced..end);
            self.synced = end;
        }
    }

    /// New content that a reader sees and the platter has not: a power loss may bring back what was durable before.
    pub(super) fn replaced(self, content: &[u8], now: u64) -> Self {
        let mut old = self;
        old.truncate_at(0, now);
        old.append(content);
        old.lied = Some(old.length());
        old
    }

    /// What a power loss leaves of the bytes that a failed sync did not write: zeros, or the end of the file if
    /// nothing durable is behind them.
    pub(super) fn lose_gone(&mut self) {
        while let Some(gone) = self.gone.pop() {
            if gone.end >= self.length() {
                self.seen.truncate(gone.start);
                self.synced = self.synced.min(gone.start);
            } else {
                self.seen.zero(gone.start, gone.end - gone.start);
            }
        }
    }

    /// Forgets lost bytes from `to` on.
    fn keep_gone(&mut self, to: u64) {
        for gone in &mut self.gone {
            gone.end = gone.end.min(to);
        }
        self.gone.retain(|gone| gone.start < gone.end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncation_keeps_the_durable_end_until_a_sync() {
        let mut file = File::durable(b"0123456789");
        file.append(b"unsynced");
        file.truncate(6);
        file.truncate(4);
        file.append(b"ab");
        assert_eq!(file.read(0, 100), Bytes::from_static(b"0123ab"));
        assert_eq!(file.cut.read(0, 100), Bytes::from_static(b"456789"));
        assert_eq!(file.unsynced(), 2);
        file.sync(6);
        assert_eq!((file.unsynced(), file.cut.length()), (0, 0));
    }

    #[test]
    fn the_kernel_writes_the_whole_file_when_its_first_change_is_old_enough() {
        const SECOND: u64 = 1_000_000_000;
        let file = || {
            let mut file = File::default();
            for (second, part) in [(1, &b"ab"[..]), (20, b"cd"), (34, b"ef")] {
                file.is_written(second * SECOND);
                file.append(part);
            }
            file
        };
        let synced = |now: u64, dirty_limit: u64| {
            let mut file = file();
            file.write_back(now, dirty_limit);
            (file.synced(), file.named)
        };
        assert_eq!(synced(35 * SECOND - 1, 6), (0, false));
        assert_eq!(synced(35 * SECOND, 6), (6, true));
        assert_eq!(synced(34 * SECOND, 4), (2, true), "more than the limit never waits");
        let mut cut = file();
        cut.sync(6);
        cut.truncate_at(1, 40 * SECOND);
        cut.write_back(69 * SECOND, 6);
        assert_eq!(cut.cut.read(0, 9), Bytes::from_static(b"bcdef"), "the truncation is younger");
        cut.write_back(70 * SECOND, 6);
        assert_eq!(cut.cut.length(), 0);
    }

    #[test]
    fn a_failed_sync_makes_pages_clean_that_the_platter_never_gets() {
        let mut file = File::durable(b"durable");
        file.append(b"lost");
        file.sync_failed(11, 0);
        assert_eq!((file.unsynced(), file.read(0, 100)), (0, Bytes::from_static(b"durablelost")));
        file.sync(11);
        file.lose_gone();
        assert_eq!(file.read(0, 100), Bytes::from_static(b"durable"));
    }

    #[test]
    fn a_lost_page_reads_as_zeros_before_what_a_later_sync_wrote() {
        let mut file = File::default();
        let page = usize::try_from(PAGE).expect("a small number");
        file.append(&vec![1; page]);
        file.sync_failed(PAGE, 0);
        file.append(b"later");
        file.sync(PAGE + 5);
        file.lose_gone();
        assert_eq!(file.read(0, PAGE), Bytes::from(vec![0; page]));
        assert_eq!(file.read(PAGE, 9), Bytes::from_static(b"later"));
    }

    #[test]
    fn a_page_that_is_written_again_is_written_whole() {
        let mut file = File::default();
        file.append(b"first");
        file.sync_failed(5, 0);
        file.append(b"second");
        file.sync(11);
        file.lose_gone();
        assert_eq!(file.read(0, 100), Bytes::from_static(b"firstsecond"));
    }

    #[test]
    fn a_truncation_into_lost_pages_leaves_nothing_of_them_to_come_back() {
        let mut file = File::durable(b"0123456789");
        file.append(b"lost");
        file.sync_failed(14, 0);
        file.truncate(4);
        assert_eq!(file.cut.read(0, 100), Bytes::from_static(b"456789"));
        file.sync(4);
        file.lose_gone();
        assert_eq!(file.read(0, 100), Bytes::from_static(b"0123"));
    }
}
