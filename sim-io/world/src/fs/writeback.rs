//! Changes of a file, and what they add to the journal of a file system like ext4.
//!
//! ```text
//!   write ──► page without a block ──writeback──► block and length, in the running transaction
//!         └─► page with a block: an append changes the length at once, an overwrite only the time
//! ```
//!
//! ext4 delays the allocation of a block until its page is written back. Here are the writebacks that a call causes: a sync,
//! `sync_file_range`, a direct write, and the two of `auto_da_alloc`, for a file that replaces another one by a rename or by
//! a cut to nothing. Those that the kernel makes by itself are drawn at a power loss (`ordered.rs`).
//!
//! Invariant: on a disk without a journal, a change only reaches the file's log.
//! Not here: commits (`journal.rs`).

use std::ops::Range;

use super::disk::Disk;
use super::journal::Entry;
use super::names::FileId;
use super::power::Covers;
use super::ranges::Ranges;
use super::sparse::{PAGE, whole_pages};

/// The times of files advance in ticks of the kernel, at its usual 250 Hz.
const TICK_NS: u64 = 4_000_000;

/// How long pages are in flight if nobody waits for them: about as long as a sync.
const IN_FLIGHT_NS: u64 = 5_000_000;

/// What ext4 knows of a file in memory only.
#[derive(Clone, Debug, Default)]
pub(super) struct CachedState {
    /// Pages that were written, and whose blocks have no data yet.
    new_pages: Ranges,
    /// It was cut to nothing, and has not been closed since.
    is_replaced: bool,
    /// The page whose tail a cut has zeroed, and the position of that cut. Its commit writes what the page holds then.
    cut_page: Option<(u64, u64)>,
    /// The tick of its time of modification, unless a program has read that time: the next write then gets a finer one.
    pub(super) modified_tick: Option<u64>,
}

impl Disk {
    /// Writes to a file.
    #[inline]
    pub(super) fn write(&mut self, id: FileId, offset: u64, bytes: &[u8]) {
        if !self.journal.is_active {
            return self.content_mut(id).write(offset, bytes, 0);
        }
        let range = offset..offset + bytes.len() as u64;
        let position = self.note_write(id, range.clone());
        self.content_mut(id).write(offset, bytes, position);
        if let Some((page, cut)) = self.inode(id).cached.cut_page
            && self.journal.is_running(cut)
            && whole_pages(&range).contains(&page)
        {
            self.attach_pages(id, page..page + PAGE, 0, 0);
        }
    }

    /// Returns the position of the write.
    fn note_write(&mut self, id: FileId, bytes: Range<u64>) -> u64 {
        let position = self.journal.next();
        let len = self.content_mut(id).len();
        if bytes.end > len && bytes.start < len.next_multiple_of(PAGE) && self.ends_in_written_block(id, len)
        {
            self.note_layout(id);
        } else if self.set_modified(id) {
            self.note_metadata(id);
        } else {
            self.journal.add();
        }
        self.set_modified(id);
        for pages in self.content_mut(id).visible().empty_pages(&whole_pages(&bytes)) {
            self.inode_mut(id).cached.new_pages.insert(pages);
        }
        position
    }

    /// Sets the time of modification, and returns whether it has changed.
    pub(super) fn set_modified(&mut self, id: FileId) -> bool {
        let tick = Some(self.journal.now_ns / TICK_NS);
        std::mem::replace(&mut self.inode_mut(id).cached.modified_tick, tick) != tick
    }

    /// Whether `len` is inside a block that has data on the disk, or on its way there.
    fn ends_in_written_block(&mut self, id: FileId, len: u64) -> bool {
        let page = whole_pages(&(len..len));
        self.content_mut(id).visible().has_data_in(&page) && !self.inode(id).cached.new_pages.overlaps(&page)
    }

    /// Cuts a file, or extends it by a hole. The length may be the one that it has.
    pub(super) fn set_len(&mut self, id: FileId, len: u64) {
        let (before, position) = (self.content_mut(id).len(), self.journal.next());
        // The commit of a cut waits for the page whose tail the cut has zeroed.
        let writes_last_page = self.journal.is_active && len < before && self.ends_in_written_block(id, len);
        if len != before {
            self.content_mut(id).set_len(len, position);
        }
        if !self.journal.is_active {
            return;
        }
        self.set_modified(id);
        let cached = &mut self.inode_mut(id).cached;
        cached.new_pages.remove(&(len.next_multiple_of(PAGE)..u64::MAX));
        cached.is_replaced |= len == 0;
        if len == before {
            return self.note_metadata(id);
        }
        if len < before {
            cached.cut_page = writes_last_page.then_some((len - len % PAGE, position));
        }
        self.note_layout(id);
        self.attach_pages(id, if writes_last_page { whole_pages(&(len..len)) } else { 0..0 }, 0, 0);
    }

    fn attach_pages(&mut self, id: FileId, pages: Range<u64>, len: u64, done_ns: u64) {
        let covers = Covers { id, upto: self.content_mut(id).next_ordinal() };
        self.journal.attach(Entry { covers, pages, len, done_ns });
    }

    /// Gives blocks to the new ones among `pages`, which are about to be written.
    pub(super) fn allocate(&mut self, id: FileId, pages: &Range<u64>) {
        let new_pages = &mut self.inode_mut(id).cached.new_pages;
        if new_pages.overlaps(pages) {
            new_pages.remove(pages);
            self.note_layout(id);
        }
    }

    /// Sends `pages` to the disk, whose cache keeps them until the next commit.
    pub(super) fn write_back(&mut self, id: FileId, pages: Range<u64>, waits: bool) {
        if self.journal.is_active && self.content_mut(id).has_pending_writes() {
            let last_new = self.inode(id).cached.new_pages.overlapping(&pages).next();
            let len = last_new.map_or(0, |new| new.end.min(pages.end).min(self.content_mut(id).len()));
            self.journal.add();
            self.allocate(id, &pages);
            self.attach_pages(id, pages, len, if waits { 0 } else { self.journal.now_ns + IN_FLIGHT_NS });
        }
    }

    /// Writes back a file that replaces another one, if some page of it has no block. Reserved room has blocks.
    pub(super) fn write_back_replacement(&mut self, id: FileId) {
        let Some(content) = self.content(id) else { return };
        let has_no_block = |pages: Range<u64>| !content.reserved.empty_pages(&pages).is_empty();
        if self.inode(id).cached.new_pages.overlapping(&(0..u64::MAX)).any(has_no_block) {
            self.write_back(id, 0..u64::MAX, false);
        }
    }

    /// An open file is closed.
    pub(super) fn close(&mut self, id: FileId) {
        if std::mem::take(&mut self.inode_mut(id).cached.is_replaced) {
            self.write_back_replacement(id);
        }
    }
}
