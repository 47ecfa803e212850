//! The journal of a file system like ext4: which changes a sync commits, and where a power loss ends the journal.
//!
//! ```text
//!   names, lengths, blocks ──► ── durable ──┬── being committed ──┬── running transaction ──►
//!                                       committed              closed                     next
//! ```
//!
//! Each change has a position. A sync of a file waits for the transaction that last changed its inode, as Linux does with
//! `i_sync_tid` and `i_datasync_tid`. If that is committed already, the sync commits nothing. A sync of a folder always commits,
//! and so does a timer. The kernel may commit at any other time too, so a power loss keeps the journal up to any position
//! from `committed` on.
//!
//! A test compares these rules with a real ext4 (`sim-io/process/tests/it/ext4`).
//! Every state that the real disk leaves there must occur here. Every state of ours must have been observed, or be a mixture of
//! observed states, or have an older version of the last block of a file that was extended by a hole.
//!
//! Known differences, beside those in the manual: a real sync commits nothing for a file whose changes the kernel has already
//! committed by itself, and it makes all sent overwrites durable, since it flushes the disk's cache. A real hole is punched atomically.
//!
//! Invariants: `committed <= closed <= next`; on a disk without a journal, only changes of names have positions.
//! Not here: which calls change an inode (`writeback.rs`), the bytes that a power loss leaves (`ordered.rs`).

use std::ops::Range;

use sim_ordered::OrderedSet;
use sim_runtime::Handle;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;

use super::config::{FATE, NAME_FATE};
use super::disk::Disk;
use super::disks::State;
use super::names::{FileId, NameFates};
use super::power::Covers;
use super::volumes::DiskId;

/// The longest time for which a change stays uncommitted: Linux sets a timer of 5 s, and rounds it up to a whole second.
const COMMIT_AFTER_NS: u64 = 6_000_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Journal {
    /// See [`DiskConfig::journalled`](super::DiskConfig::journalled).
    pub(super) is_active: bool,
    /// The time of the current call.
    pub(super) now_ns: u64,
    committed: u64,
    closed: u64,
    next: u64,
    /// When the timer commits.
    due_ns: Option<u64>,
    /// Uncommitted, with their positions, oldest first.
    entries: Vec<(u64, Entry)>,
}

/// A change of a file that a commit makes durable.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The file, and its operations so far. The commit stores the cuts among them.
    pub(super) covers: Covers,
    /// The pages that were sent to the disk. The commit stores their blocks, and the length that they need.
    pub(super) pages: Range<u64>,
    /// The length that the file has on the disk at least, with the blocks that these pages were given.
    pub(super) len: u64,
    /// When the disk has written these pages.
    pub(super) done_ns: u64,
}

/// The positions up to which the syncs of an inode commit.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct SyncPositions {
    fsync: u64,
    fdatasync: u64,
}

/// A commit that has begun.
#[derive(Debug)]
pub(super) struct Commit {
    upto: u64,
    /// When it began, if it did not wait for data first. It overtakes the pages that are in flight then.
    overtakes_ns: Option<u64>,
    /// Data that is written with it.
    data: Vec<Covers>,
}

impl Journal {
    /// The position of the next change.
    pub(super) fn next(&self) -> u64 {
        self.next
    }

    /// Adds a change to the running transaction, and returns its position.
    pub(super) fn add(&mut self) -> u64 {
        self.due_ns.get_or_insert(self.now_ns + COMMIT_AFTER_NS);
        self.next += 1;
        self.next - 1
    }

    /// Whether no commit has begun for the change at `position`.
    pub(super) fn is_running(&self, position: u64) -> bool {
        position >= self.closed
    }

    /// Adds `entry` to the latest change.
    pub(super) fn attach(&mut self, entry: Entry) {
        self.entries.push((self.next - 1, entry));
    }

    /// The pages of a file that are in flight arrive.
    pub(super) fn wait_for_pages(&mut self, id: FileId) {
        let of_file = self.entries.iter_mut().filter(|(_, entry)| entry.covers.id == id);
        of_file.for_each(|(_, entry)| entry.done_ns = 0);
    }

    /// Begins to commit the transaction that ends at or after `position`, unless that is durable.
    fn begin_commit(&mut self, position: u64, waits_for_data: bool) -> Option<Commit> {
        if position > self.closed {
            self.closed = self.next;
        }
        let overtakes_ns = (!waits_for_data).then_some(self.now_ns);
        (position > self.committed).then(|| Commit { upto: self.closed, overtakes_ns, data: Vec::new() })
    }
}

impl State {
    /// A disk, after the commit that its timer has made since the last call. The timer is not one of the world: it
    /// would keep an idle run going.
    #[inline]
    pub(super) fn current_disk(&mut self, world: &Handle, at: DiskId) -> &mut Disk {
        let config = self.config(at.node);
        let (is_active, lies) = (config.journalled, config.lying_fsync);
        let is_held = is_active && self.disk(at.node).holds_syncs();
        let disk = self.disk_at(at);
        disk.journal.is_active = is_active;
        if is_active {
            let now_ns = world.now_ns();
            disk.journal.now_ns = now_ns;
            if disk.journal.due_ns.is_some_and(|due_ns| due_ns <= now_ns) && !lies && !is_held {
                disk.commit_now();
            }
        }
        disk
    }
}

impl Disk {
    /// Notes a change of an inode that `fdatasync` does not wait for: of its times, permissions or number of names.
    pub(super) fn note_metadata(&mut self, id: FileId) {
        if self.journal.is_active {
            self.inode_mut(id).syncs.fsync = self.journal.add() + 1;
        }
    }

    /// Notes a change that is needed to read a file: its creation, its length or its blocks.
    pub(super) fn note_layout(&mut self, id: FileId) {
        if self.journal.is_active {
            let upto = self.journal.add() + 1;
            self.inode_mut(id).syncs = SyncPositions { fsync: upto, fdatasync: upto };
        }
    }

    /// Begins the commit of a sync of `pages` of a file, if it needs one.
    pub(super) fn begin_file_commit(&mut self, id: FileId, pages: &Range<u64>, all: bool) -> Option<Commit> {
        self.allocate(id, pages);
        let SyncPositions { fsync, fdatasync } = self.inode(id).syncs;
        let waits_for_data = self.content_mut(id).has_pending_writes();
        self.journal.begin_commit(if all { fsync } else { fdatasync }, waits_for_data)
    }

    /// Begins the commit of a sync of a folder.
    pub(super) fn begin_folder_commit(&mut self) -> Option<Commit> {
        self.journal.begin_commit(self.journal.next, false)
    }

    /// Begins a commit that stores the data of all files too.
    pub(super) fn begin_full_commit(&mut self) -> Commit {
        let all = |id: FileId| Some(Covers { id, upto: self.content(id)?.next_ordinal() });
        let data: Vec<Covers> = self.files().filter_map(all).collect();
        data.iter().for_each(|file| self.allocate(file.id, &(0..u64::MAX)));
        self.journal.closed = self.journal.next;
        Commit { upto: self.journal.next, overtakes_ns: None, data }
    }

    /// Commits all changes at once.
    pub(super) fn commit_now(&mut self) {
        self.finish_commit(Commit { upto: self.journal.next, overtakes_ns: None, data: Vec::new() });
    }

    pub(super) fn finish_commit(&mut self, Commit { upto, overtakes_ns, data }: Commit) {
        for Covers { id, upto } in data {
            if self.content(id).is_some() {
                self.content_mut(id).land(upto);
            }
        }
        self.commit_entries(upto, overtakes_ns);
        for change in self.pending.take_oldest(self.pending.count_below(upto)) {
            self.make_durable(change);
        }
        let journal = &mut self.journal;
        journal.committed = journal.committed.max(upto);
        journal.closed = journal.closed.max(upto);
        journal.due_ns = (journal.committed < journal.next).then_some(journal.now_ns + COMMIT_AFTER_NS);
    }

    fn commit_entries(&mut self, upto: u64, overtakes_ns: Option<u64>) {
        let count = self.journal.entries.partition_point(|(position, _)| *position < upto);
        let mut files = OrderedSet::new();
        for (_, entry) in self.journal.entries.drain(..count).collect::<Vec<_>>() {
            let Covers { id, upto } = entry.covers;
            if self.content(id).is_none() {
                continue;
            }
            files.insert(id);
            self.content_mut(id).store_length(upto, &entry.pages);
            self.content_mut(id).synced.add_length(upto - 1, entry.len);
            if overtakes_ns.is_some_and(|began_ns| began_ns < entry.done_ns) {
                // New blocks read zero until a later transaction notes that they were written.
                self.note_layout(id);
                self.journal.attach(Entry { done_ns: 0, ..entry });
            } else {
                self.content_mut(id).store_pages(upto, &entry.pages);
            }
        }
        files.iter().for_each(|id| self.content_mut(*id).land_stored());
    }

    /// Ends the journal at a power loss. Returns the names that are kept and lost, and the position of the first lost change.
    pub(super) fn end_journal(&mut self, world: &Handle, key: u64) -> (NameFates, u64) {
        let names = world.sample_fixed(NAME_FATE, mix(key, u64::MAX));
        let all = self.pending.len() as u64;
        let lost = match names.split(0).range(0, 99) {
            0..25 => 0,
            25..50 => all,
            _ => names.split(1).range(0, all),
        };
        let kept = (all - lost) as usize;
        let last_kept = kept.checked_sub(1).and_then(|place| self.pending.position(place));
        let earliest = last_kept.map_or(self.journal.committed, |position| position + 1);
        let latest = self.pending.position(kept).unwrap_or(self.journal.next);
        let between = world.sample_fixed(FATE, mix(key, u64::MAX));
        let end = match between.split(0).range(0, 99) {
            0..50 => latest,
            50..65 => earliest,
            _ => between.split(1).range(earliest, latest),
        };
        self.commit_entries(end, None);
        let next = self.journal.next;
        let Journal { is_active, now_ns, .. } = self.journal;
        self.journal =
            Journal { is_active, now_ns, committed: next, closed: next, next, ..Journal::default() };
        (NameFates { kept: self.pending.take_oldest(kept), lost: self.pending.take_all() }, end)
    }
}
