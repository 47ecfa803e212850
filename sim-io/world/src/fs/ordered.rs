//! What ext4's `data=ordered` guarantees for the bytes of one file at a power loss.
//!
//! The journal has ended at some position, and the kernel may have written back any part of the file before that.
//!
//! | block | contents |
//! |---|---|
//! | had data on the disk | is overwritten in place: each sector has any of its versions |
//! | new, inside the stored length: a hole, or reserved room | zeros, or a whole version of its page and perhaps later sectors |
//! | new, behind the stored length | the same, but the length grows only over pages that were written, from the first on |
//!
//! An append to a block that has data changes the length at once, so the appended bytes can read zero. Blocks that a lost cut
//! has freed keep their data.
//!
//! Not here: the draws, and the versions of a sector (`crash.rs`).

use std::ops::Range;

use sim_ordered::OrderedMap;

use super::content::{Change, Content, Op};
use super::crash::{Length, Piece};
use super::sparse::{PAGE, whole_pages};

/// The blocks of a file that pending operations touch, as the end of the journal finds them.
pub(super) struct Blocks {
    /// Those that have data, by page number: at least this many operations have landed in each. The others read zero.
    written: OrderedMap<u64, usize>,
    /// Of the file.
    pub(super) len: u64,
}

impl Blocks {
    /// `in_journal` operations were made before the end of the journal, and the durable bytes below `kept` were not cut. The
    /// kernel has written back as far as `length`, and `written_back` says how many operations it has written of a page
    /// inside the stored length.
    pub(super) fn new(
        content: &Content,
        pieces: &[Piece],
        (in_journal, kept): (usize, u64),
        length: Length,
        written_back: impl Fn(u64) -> usize,
    ) -> Self {
        let mut blocks = Self { written: OrderedMap::new(), len: length.bytes };
        for of_page in pieces.chunk_by(|a, b| a.page() == b.page()) {
            let page = of_page[0].page();
            let bytes = page * PAGE..(page + 1) * PAGE;
            let has_data = bytes.start < kept && content.durable.has_data_in(&bytes)
                || of_page.iter().any(|piece| piece.is_synced(content));
            let landed = match () {
                () if has_data && (bytes.end <= length.stored || length.bytes <= bytes.end) => 0,
                () if length.grows_over(&bytes) => length.steps,
                () if bytes.start < length.stored => written_back(page).min(in_journal),
                () => 0,
            };
            if has_data && bytes.contains(&length.stored) && length.bytes <= bytes.end {
                // Writeback changes the length only when it allocates.
                blocks.len = length.stored;
            }
            let is_written =
                |piece: &Piece| piece.op < landed && content.ops[piece.op].change == Change::Write;
            if has_data || of_page.iter().any(is_written) {
                blocks.written.insert(page, landed);
            }
            if !has_data && bytes.contains(&length.stored) && of_page.iter().any(is_written) {
                let len = content.length_after(landed.max(length.after_cuts));
                blocks.len = blocks.len.max(len.min(bytes.end));
            }
        }
        blocks.add_appends(content, length.after_cuts..in_journal);
        blocks
    }

    /// Adds to the length the appends among `ops` that begin in a block with data.
    fn add_appends(&mut self, content: &Content, ops: Range<usize>) {
        let mut len = content.length_after(ops.start);
        for op in &content.ops[ops] {
            let (last, after) = (whole_pages(&(len..len)), op.length_after(len));
            if after > len && op.offset < last.end && !last.is_empty() && self.landed(len / PAGE).is_some() {
                self.len = self.len.max(after.min(last.end));
            }
            len = after;
        }
    }

    /// How many operations have landed in a page at least; `None` if it reads zero.
    pub(super) fn landed(&self, page: u64) -> Option<usize> {
        self.written.get(&page).copied()
    }
}

/// Limits the writes that follow a lost cut to the blocks that the cut had left. `limits` has an entry for each operation.
pub(super) fn spare_freed_blocks(ops: &[Op], happened: usize, limits: &mut [u64]) {
    let mut left = u64::MAX;
    for (op, limit) in ops.iter().zip(limits).skip(happened) {
        if op.change == Change::SetLen && op.offset < op.len {
            left = left.min(op.offset.next_multiple_of(PAGE));
        }
        *limit = left.min(*limit);
    }
}
