//! Finds the `Rc` or `Arc` for an address within it.
//!
//! Not every owner keeps the address of an allocation's beginning: `Arc::into_raw` gives that of the data, an intrusive list keeps that
//! of a field, and some pointers have flags in their low bits. So the search looks for glibc's header and two counts before each address.
//!
//! Every old reference is such an address too, and those lead to all data of the simulator. So the contents of these allocations are
//! searched last, with a budget of their own whose end does not make a search partial.

use super::{ALIGNMENT, BYTES_PER_CALL, Block, Finder, WORD, are_counts, knows_allocator, len_in, word_at};

const PAGE: usize = 4_096;
/// An owner finds the beginning by a constant distance, which is an alignment or the offset of a field.
const LONGEST_DISTANCE: usize = 4 * PAGE;
/// For an address that has a header itself. The padding before aligned data can have an old one.
const LONGEST_PADDING: usize = 256;

impl Finder<'_> {
    /// The same as [`Self::block_at`], but it also notes the counts that may belong to `address`.
    pub(super) fn follow(&mut self, address: usize, around: [usize; 2]) -> Option<Block> {
        if is_in_executable(address) {
            return None;
        }
        if !knows_allocator() {
            return self.block_at(address / WORD * WORD, around);
        }

        let block = address.is_multiple_of(WORD).then(|| self.block_at(address, around)).flatten();
        self.note_counts_before(address, if block.is_some() { LONGEST_PADDING } else { LONGEST_DISTANCE });
        block
    }

    /// Searches the allocations that have been noted, the nearest to the value first. Returns the addresses of their counts, and of those
    /// that it finds in them.
    pub(super) fn search_enclosing(&mut self, budget: usize) -> Vec<usize> {
        self.search.budget = budget;
        let mut found = Vec::new();
        let mut next = 0;
        while let Some(&start) = self.enclosing.get(next) {
            if self.search.budget > 0 && self.seen.insert(start) {
                let block = self.block_at(start, [0, 0]);
                let blocks = self.with_allocations(Vec::from_iter(block));
                found.extend(blocks.iter().filter(|block| block.has_counts()).map(|block| block.address));
            }
            next += 1;
        }
        found.append(&mut self.enclosing);
        found
    }

    fn note_counts_before(&mut self, address: usize, distance: usize) {
        let Some((first, bytes)) = self.bytes_before(address, distance) else { return };
        let words = bytes.as_chunks::<WORD>().0;

        for index in (2..words.len()).step_by(ALIGNMENT / WORD).rev() {
            let start = first + index * WORD;
            let Some(len) = len_in(usize::from_ne_bytes(words[index - 1])) else { continue };
            if start + len - WORD > address
                && are_counts(word_at(&bytes, index), word_at(&bytes, index + 1))
                && !self.seen.contains(&start)
                && self.allocation_len(start).is_some()
            {
                self.enclosing.push(start);
            }
        }
    }

    /// The memory from a header at `distance`, or from the beginning of the mapping, with its first address.
    fn bytes_before(&mut self, address: usize, distance: usize) -> Option<(usize, Vec<u8>)> {
        let unit = address / ALIGNMENT * ALIGNMENT;
        self.spend(BYTES_PER_CALL)?;
        self.memory.word(unit)?;

        let mut first = unit - distance - ALIGNMENT;
        while first <= unit {
            if let Some(bytes) = self.memory.read(first..unit + ALIGNMENT) {
                return Some((first, bytes));
            }
            first = (first + 1).next_multiple_of(PAGE);
        }
        None
    }
}

/// As the address of a literal, a static or a vtable is.
fn is_in_executable(address: usize) -> bool {
    // The linker defines both.
    unsafe extern "C" {
        static __ehdr_start: u8;
        static _end: u8;
    }
    ((&raw const __ehdr_start).addr()..(&raw const _end).addr()).contains(&address)
}
