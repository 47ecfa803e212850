//! Finds the allocation for an address within it.
//!
//! Not every owner keeps the address of an allocation's beginning: `Arc::into_raw` gives that of the data, an intrusive list keeps that
//! of a field, and some pointers have flags in their low bits. So the search looks for glibc's header before such an address.

use super::{ALIGNMENT, BYTES_PER_CALL, Block, Finder, WORD, are_counts, knows_allocator, len_in, word_at};

const PAGE: usize = 4_096;
/// An owner finds the beginning by a constant distance, which is an alignment or the offset of a field.
const LONGEST_DISTANCE: usize = 4 * PAGE;

impl Finder<'_> {
    /// The new allocations that `address` may belong to. `around` is that of [`Self::block_at`].
    pub(super) fn blocks_around(&mut self, address: usize, around: [usize; 2]) -> Vec<Block> {
        if is_in_executable(address) {
            return Vec::new();
        }
        if !knows_allocator() {
            return Vec::from_iter(self.block_at(address / WORD * WORD, around));
        }

        let exact = address.is_multiple_of(WORD).then(|| self.block_at(address, around)).flatten();
        let mut blocks = Vec::from_iter(exact);

        // The word before a field can look like a header, so even such an address may lie within an `Arc`.
        for start in self.beginnings(address, blocks.is_empty()).unwrap_or_default() {
            if self.seen.insert(start) {
                blocks.extend(self.block_at(start, [0, 0]));
            }
        }
        blocks
    }

    /// Of the allocations that may contain `address`: all that begin with counts, and the nearest if that is wanted.
    /// Any number can look like a header, and to follow each would lead to all data of the simulator.
    fn beginnings(&mut self, address: usize, mut wants_nearest: bool) -> Option<Vec<usize>> {
        let (first, bytes) = self.bytes_before(address)?;

        let mut found = Vec::new();
        for offset in (ALIGNMENT..bytes.len()).step_by(ALIGNMENT).rev() {
            let start = first + offset;
            let index = offset / WORD;
            let reaches_address =
                len_in(word_at(&bytes, index - 1)).is_some_and(|len| start + len - WORD > address);
            let is_wanted =
                || wants_nearest || are_counts(word_at(&bytes, index), word_at(&bytes, index + 1));
            if reaches_address && is_wanted() && self.allocation_len(start).is_some() {
                found.push(start);
                wants_nearest = false;
            }
        }
        Some(found)
    }

    /// The memory from a header at [`LONGEST_DISTANCE`], or from the beginning of the mapping, with its first address.
    fn bytes_before(&mut self, address: usize) -> Option<(usize, Vec<u8>)> {
        let unit = address / ALIGNMENT * ALIGNMENT;
        self.spend(BYTES_PER_CALL)?;
        self.memory.word(unit)?;

        let mut first = unit - LONGEST_DISTANCE - ALIGNMENT;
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
