//! The bytes of one file: the visible version, the durable version, and the pending writes between them.
//!
//! ```text
//!   write, set_len ──► visible ──(pending log)──fsync done──► durable
//!                                     │
//!                                power loss ──► `crash.rs` decides how much of the log has landed
//! ```
//!
//! Pending operations are kept in order with a copy of their bytes, because a power loss may leave any version
//! that a sector had since the last sync. The log's buffers are reused: no allocation a write.
//!
//! Invariants: durable plus all pending operations is visible, but for the ranges in `lost`; what lands is
//! always a prefix of the log, so that syncs which overtake each other do no harm.
//! Not here: how long an fsync takes (`syncs.rs`), what a power loss leaves (`crash.rs`).

use std::ops::Range;

use super::disk::Side;
use super::ranges::Ranges;
use super::shared::SharedBytes;
use super::sparse::SparseBytes;
use super::synced_pages::SyncedPages;

/// What a pending operation is.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    /// Bytes were written.
    Write,
    /// Bytes were written, and a failed fsync has let go of them: only their effect on the length is left.
    Dropped,
    /// The length was set.
    SetLen,
}

/// A change that is visible and not durable.
#[derive(Copy, Clone, Debug)]
pub(super) struct Op {
    pub(super) change: Change,
    /// First byte of a write; the new length of a `SetLen`.
    pub(super) offset: u64,
    /// Bytes of a write; the old length of a `SetLen`.
    pub(super) len: u64,
    /// Where its bytes are, counted from the first byte that was ever logged.
    at: u64,
    /// In the journal, if there is one.
    pub(super) position: u64,
}

impl Op {
    /// The length of a file that was `before` long.
    pub(super) fn length_after(&self, before: u64) -> u64 {
        match self.change {
            Change::SetLen => self.offset,
            Change::Write | Change::Dropped => before.max(self.offset + self.len),
        }
    }

    /// The bytes that are the latest once it is durable.
    fn makes_latest(&self) -> Range<u64> {
        match self.change {
            Change::SetLen => self.offset.saturating_sub(BEFORE_CUT)..self.offset,
            Change::Write | Change::Dropped => self.offset..self.offset + self.len,
        }
    }

    /// The bytes of `range` that it writes, if there are any.
    fn writes_in(&self, range: &Range<u64>) -> Option<Range<u64>> {
        let common = self.offset.max(range.start)..(self.offset + self.len).min(range.end);
        (self.change == Change::Write && !common.is_empty()).then_some(common)
    }

    /// The bytes that differ from what they were, or may.
    pub(super) fn touches(&self) -> Range<u64> {
        match self.change {
            Change::SetLen => self.offset..self.len.max(self.offset),
            Change::Write | Change::Dropped => self.offset..self.offset + self.len,
        }
    }
}

/// The bytes of one file.
#[derive(Clone, Debug)]
pub(super) struct Content {
    visible: SparseBytes,
    pub(super) durable: SparseBytes,
    pub(super) ops: Vec<Op>,
    log: Vec<u8>,
    /// Ordinal of `ops[0]`.
    first: u64,
    /// Position of `log[0]`.
    log_first: u64,
    /// No pending operation touches a byte below this.
    low: u64,
    /// Visible bytes that are neither durable nor pending: a failed fsync reported them clean.
    lost: Ranges,
    /// What the latest fsync made durable; where it cut the file, the bytes before the cut are the latest.
    latest: Range<u64>,
    /// Bytes that have their room on the disk, written or not. They can be behind the end.
    pub(super) reserved: Ranges,
    pub(super) synced: SyncedPages,
}

/// How many bytes before a cut count as the latest.
const BEFORE_CUT: u64 = 8 * 1024;

impl Default for Content {
    fn default() -> Self {
        Self {
            visible: SparseBytes::default(),
            durable: SparseBytes::default(),
            ops: Vec::new(),
            log: Vec::new(),
            first: 0,
            log_first: 0,
            low: u64::MAX,
            lost: Ranges::default(),
            latest: 0..0,
            reserved: Ranges::default(),
            synced: SyncedPages::default(),
        }
    }
}

impl From<SharedBytes> for Content {
    /// They are durable.
    fn from(bytes: SharedBytes) -> Self {
        Self { visible: bytes.clone().into(), durable: bytes.into(), ..Self::default() }
    }
}

impl Content {
    /// What programs see.
    #[inline]
    pub(super) fn visible(&self) -> &SparseBytes {
        &self.visible
    }

    /// One side of it.
    pub(super) fn side(&self, side: Side) -> &SparseBytes {
        match side {
            Side::Visible => &self.visible,
            Side::Durable => &self.durable,
        }
    }

    /// The visible length.
    #[inline]
    pub(super) fn len(&self) -> u64 {
        self.visible.len()
    }

    /// The room that it takes on the disk.
    pub(super) fn used_bytes(&self) -> u64 {
        self.visible.written() + self.only_reserved_in(&(0..u64::MAX))
    }

    /// How many bytes of `range` are reserved and not written.
    fn only_reserved_in(&self, range: &Range<u64>) -> u64 {
        let common = |found: Range<u64>| found.start.max(range.start)..found.end.min(range.end);
        self.reserved.overlapping(range).map(|found| self.visible.unwritten_in(&common(found))).sum()
    }

    /// How many bytes of `range` have no room on the disk yet.
    pub(super) fn unallocated_in(&self, range: &Range<u64>) -> u64 {
        self.visible.unwritten_in(range) - self.only_reserved_in(range)
    }

    /// The visible bytes, for changes that no sync or power loss needs to know.
    pub(super) fn visible_mut(&mut self) -> &mut SparseBytes {
        &mut self.visible
    }

    /// The memory that pending operations take.
    pub(super) fn pending_bytes(&self) -> u64 {
        (self.log.len() + size_of_val(&self.ops[..])) as u64
    }

    /// Frees the memory that cuts and syncs have left unused.
    pub(super) fn shrink(&mut self) {
        self.visible.shrink();
        self.durable.shrink();
        self.log.shrink_to(2 * self.log.len());
        self.ops.shrink_to(2 * self.ops.len());
    }

    /// How many of `count` bytes at `offset` can be written when there is room for `room` more on the disk. What was
    /// written before has its room.
    pub(super) fn fitting(&self, offset: u64, count: u64, room: u64) -> u64 {
        let fits = |count: u64| self.unallocated_in(&(offset..offset + count)) <= room;
        if fits(count) {
            return count;
        }
        let (mut fitting, mut too_many) = (0, count);
        while fitting + 1 < too_many {
            let middle = fitting.midpoint(too_many);
            *(if fits(middle) { &mut fitting } else { &mut too_many }) = middle;
        }
        fitting
    }

    /// Writes `bytes`; a gap between the old end and `offset` reads zero.
    #[inline]
    pub(super) fn write(&mut self, offset: u64, bytes: &[u8], position: u64) {
        self.visible.write(offset, bytes);
        let at = self.log_first + self.log.len() as u64;
        self.log.extend_from_slice(bytes);
        self.push(Op { change: Change::Write, offset, len: bytes.len() as u64, at, position });
    }

    /// Cuts the file, or extends it by zeros.
    pub(super) fn set_len(&mut self, len: u64, position: u64) {
        let at = self.log_first + self.log.len() as u64;
        self.push(Op { change: Change::SetLen, offset: len, len: self.len(), at, position });
        self.visible.set_len(len);
    }

    #[inline]
    fn push(&mut self, op: Op) {
        self.low = self.low.min(op.offset);
        self.ops.push(op);
    }

    /// The bytes of a pending write.
    pub(super) fn bytes(&self, op: &Op) -> &[u8] {
        let start = (op.at - self.log_first) as usize;
        &self.log[start..start + op.len as usize]
    }

    /// The ordinal of the first pending operation.
    pub(super) fn first_ordinal(&self) -> u64 {
        self.first
    }

    /// Whether a sync has data to write.
    pub(super) fn has_pending_writes(&self) -> bool {
        self.ops.iter().any(|op| op.change == Change::Write)
    }

    /// The length after the first `steps` pending operations.
    pub(super) fn length_after(&self, steps: usize) -> u64 {
        self.ops[..steps].iter().fold(self.durable.len(), |length, op| op.length_after(length))
    }

    /// The ordinal of the next operation: an fsync that begins now covers all below.
    #[inline]
    pub(super) fn next_ordinal(&self) -> u64 {
        self.first + self.ops.len() as u64
    }

    /// How many pending operations have an ordinal below `upto`.
    pub(super) fn pending_below(&self, upto: u64) -> usize {
        (upto.saturating_sub(self.first) as usize).min(self.ops.len())
    }

    /// An fsync that covered the ordinals below `upto` is done.
    pub(super) fn land(&mut self, upto: u64) {
        let landing = self.pending_below(upto);
        for at in 0..landing {
            let op = self.ops[at];
            let range = op.makes_latest();
            let before = if at == 0 { range.clone() } else { self.latest.clone() };
            self.latest = before.start.min(range.start)..before.end.max(range.end);
            match op.change {
                Change::Write => {
                    let from = (op.at - self.log_first) as usize;
                    self.durable.write(op.offset, &self.log[from..from + op.len as usize]);
                    self.lost.remove(&op.touches());
                }
                Change::Dropped => {
                    self.durable.set_len(op.length_after(self.durable.len()));
                    self.lost.insert(op.touches());
                    for part in self.synced.parts_of(self.first + at as u64, op.touches()) {
                        let from = (op.at - self.log_first + part.start - op.offset) as usize;
                        self.durable.write(part.start, &self.log[from..][..(part.end - part.start) as usize]);
                        self.lost.remove(&part);
                    }
                }
                Change::SetLen => {
                    self.durable.set_len(op.offset);
                    self.synced.add_cut(self.first + at as u64);
                    self.lost.remove(&(op.offset..u64::MAX));
                }
            }
        }
        self.forget(landing);
    }

    /// An fsync that covered the ordinals below `upto` failed: the kernel has marked the pages clean. Lengths
    /// stay pending, for they are in the file system's journal.
    pub(super) fn drop_data(&mut self, upto: u64) {
        let dropping = self.pending_below(upto);
        for op in &mut self.ops[..dropping] {
            if op.change == Change::Write {
                op.change = Change::Dropped;
            }
        }
    }

    /// A sync of the whole pages `range`, which covered the ordinals below `upto`, is done. It stores the length that these
    /// pages need, and no data of other pages.
    pub(super) fn land_range(&mut self, upto: u64, range: &Range<u64>) {
        self.store_length(upto, range);
        self.store_pages(upto, range);
        self.land_stored();
    }

    /// Notes that the operations below `upto` are durable in the whole pages `range`.
    pub(super) fn store_pages(&mut self, upto: u64, range: &Range<u64>) {
        for (ordinal, op) in (self.first..).zip(&self.ops[..self.pending_below(upto)]) {
            if let Some(written) = op.writes_in(range) {
                self.synced.add_write(ordinal, written);
            }
        }
    }

    /// Notes that the cuts below `upto` are durable, and the length that the writes to `range` among them need.
    pub(super) fn store_length(&mut self, upto: u64, range: &Range<u64>) {
        for (ordinal, op) in (self.first..).zip(&self.ops[..self.pending_below(upto)]) {
            if op.change == Change::SetLen {
                self.synced.add_cut(ordinal);
            } else if let Some(written) = op.writes_in(range) {
                self.synced.add_length(ordinal, written.end);
            }
        }
    }

    /// Lands the oldest operations, as far as each is wholly durable.
    pub(super) fn land_stored(&mut self) {
        let synced = &self.synced;
        let is_durable = |(ordinal, op): &(u64, &Op)| match op.change {
            Change::SetLen => *ordinal < synced.cuts_upto(),
            Change::Write => synced.has_all(*ordinal, op.touches()),
            Change::Dropped => *ordinal < synced.cuts_upto() || op.touches().end <= synced.least_len(),
        };
        let durable = (self.first..).zip(&self.ops).take_while(is_durable).count();
        if durable > 0 {
            self.land(self.first + durable as u64);
        }
    }

    /// As [`Content::drop_data`], for the writes within `range`.
    pub(super) fn drop_range(&mut self, upto: u64, range: &Range<u64>) {
        let dropping = self.pending_below(upto);
        for op in &mut self.ops[..dropping] {
            if op.change == Change::Write && range.start <= op.offset && op.offset + op.len <= range.end {
                op.change = Change::Dropped;
            }
        }
    }

    fn forget(&mut self, count: usize) {
        self.first += count as u64;
        if count == self.ops.len() {
            self.log_first += self.log.len() as u64;
            self.ops.clear();
            self.log.clear();
            self.low = u64::MAX;
            self.synced.clear();
            return;
        }
        self.ops.drain(..count);
        let logged = (self.ops[0].at - self.log_first) as usize;
        self.log.drain(..logged);
        self.log_first += logged as u64;
        self.low = self.ops.iter().map(|op| op.offset).min().unwrap_or(u64::MAX);
    }

    /// Whether the visible bytes of `range` are on the platter, whatever a power loss does.
    pub(super) fn is_durable(&self, range: &Range<u64>) -> bool {
        let overlaps = |other: Range<u64>| other.start < range.end && range.start < other.end;
        range.end <= self.durable.len()
            && range.end <= self.len()
            && (range.end <= self.low || !self.ops.iter().rev().any(|op| overlaps(op.touches())))
            && !self.lost.overlaps(range)
    }

    /// Whether the latest fsync made some of these bytes durable.
    pub(super) fn is_latest(&self, range: &Range<u64>) -> bool {
        self.latest.start < range.end && range.start < self.latest.end
    }

    /// Whether a power loss could change anything.
    pub(super) fn is_settled(&self) -> bool {
        self.ops.is_empty() && self.lost.is_empty()
    }

    /// After a power loss: what is on the platter is all there is. A cut that was under way may have landed, and then
    /// what was before it is the latest.
    pub(super) fn reread(&mut self) {
        for cut in self.ops.iter().filter(|op| op.change == Change::SetLen) {
            let range = cut.makes_latest();
            self.latest = self.latest.start.min(range.start)..self.latest.end.max(range.end);
        }
        self.forget(self.ops.len());
        self.lost.clear();
        self.visible.copy_from(&self.durable);
    }

    /// A bit of the platter flips, and nothing is cached.
    pub(super) fn flip(&mut self, bit: u64) {
        self.durable.flip(bit);
        self.visible.flip(bit);
    }
}
