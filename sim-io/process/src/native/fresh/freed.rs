//! Knows which blocks of the program's heap are free, and can delay their reuse. Only a fork for a test with threads turns it on.
//!
//! ```text
//!   free ──marks the block──► ring of its size class ──oldest block──► heap ──malloc removes the mark──► program
//! ```
//!
//! The marks lie outside the blocks. A tag within a block would be cheaper, but a copy of it can stay on a stack, and return into the
//! reused block as padding. Each size class has its own ring and its own count, which keeps the invariant of `size_classes`.
//!
//! Invariants: a block has a mark only from its `free` until its next allocation; nothing here calls the program's allocator, which may
//! count its calls. Every point and every free comes here, in users' builds without optimisation, so the code is plain.
//! Not here: which seeds delay reuse, and the failure (`task/threads/freed.rs`).

use std::alloc::{Layout, alloc, dealloc};
use std::hint::black_box;
use std::ptr::null_mut;

use super::heap::{self, PROGRAM_START};
use super::size_classes::{FIRST_SLAB_BYTES, SLOTS, SPAN_BYTES, block_bytes};

/// A ring holds fewer blocks if they are longer than this, so that its memory is bounded.
const BYTES_OF_HELD_BLOCK: usize = 512;

/// Only one thread at a time runs a node, and only that thread uses the program's heap meanwhile. A lock would slow each point.
static mut STATE: State =
    State { is_on: false, held_blocks: 0, wanted: 0, on_wanted: || {}, classes: [Class::UNUSED; SLOTS] };

struct State {
    is_on: bool,
    held_blocks: usize,
    wanted: u64,
    on_wanted: fn(),
    classes: [Class; SLOTS],
}

struct Class {
    /// 0 until the first free.
    block_bytes: usize,
    frees: usize,
    /// By the number of a block: the number of its free, or 0.
    marks: Table,
    /// The addresses of the blocks that the heap has not got back yet.
    ring: Table,
}

impl Class {
    const UNUSED: Self = Self { block_bytes: 0, frees: 0, marks: Table::EMPTY, ring: Table::EMPTY };
}

/// Words that are 0 until they are set.
struct Table {
    words: *mut u64,
    len: usize,
}

impl Table {
    const EMPTY: Self = Self { words: null_mut(), len: 0 };
    /// The tables of eight classes then share a page.
    const LEAST_LEN: usize = 64;

    /// Returns the former value.
    #[inline(always)]
    fn replace(&mut self, index: usize, value: u64) -> u64 {
        if index >= self.len {
            self.grow((index + 1).next_power_of_two().max(Self::LEAST_LEN));
        }
        // SAFETY: the index is within the table.
        let word = unsafe { &mut *self.words.add(index) };
        let former = *word;
        *word = value;
        former
    }

    fn grow(&mut self, len: usize) {
        let words = heap::zeros_of_simulator(len * size_of::<u64>()).cast::<u64>();
        assert!(!words.is_null(), "no memory for a table of {len} freed blocks");
        if self.len > 0 {
            // SAFETY: the new table is longer, and nothing else refers to the old one.
            unsafe {
                words.copy_from_nonoverlapping(self.words, self.len);
                heap::free(self.words.cast());
            }
        }
        *self = Self { words, len };
    }
}

/// Where an address of the program's heap lies.
struct Location {
    class: usize,
    /// Those of the earlier slabs of its class, each of which is half as long as the next.
    bytes_before_slab: usize,
    offset_in_slab: usize,
}

impl Location {
    #[inline(always)]
    fn of(address: usize) -> Self {
        let offset = address - PROGRAM_START;
        let shift = usize::BITS - 1 - (offset / SLOTS).leading_zeros();
        Self {
            class: (offset >> shift) % SLOTS,
            bytes_before_slab: (1 << shift) - FIRST_SLAB_BYTES,
            offset_in_slab: offset & ((1 << shift) - 1),
        }
    }

    /// No two blocks of a class have the same. The end of a slab may be unused, so the two parts are divided separately.
    #[inline(always)]
    fn number_of_block(&self, block_bytes: usize) -> usize {
        self.bytes_before_slab / block_bytes + self.offset_in_slab / block_bytes
    }
}

/// See [`super::watch_frees`].
pub(super) fn watch(held_blocks: usize, wanted: u64, on_wanted: fn()) {
    // SAFETY: see the static.
    unsafe {
        STATE.held_blocks = held_blocks;
        STATE.wanted = wanted;
        STATE.on_wanted = on_wanted;
        STATE.is_on = true;
    }
}

#[inline(always)]
pub(super) fn is_on() -> bool {
    // SAFETY: see the static.
    unsafe { STATE.is_on }
}

/// The word with the mark of the block that has `address`. Null if it has never had a mark.
#[inline(always)]
fn mark_at(address: usize) -> *mut u64 {
    const FIRST_BLOCK: usize = PROGRAM_START + SLOTS * FIRST_SLAB_BYTES;
    const LAST_BYTE: usize = PROGRAM_START + SPAN_BYTES - 1;
    let FIRST_BLOCK..=LAST_BYTE = address else { return null_mut() };

    let location = Location::of(address);
    let state = &raw const STATE;
    // SAFETY: see the static.
    let class = unsafe { &(*state).classes[location.class] };
    if class.block_bytes == 0 {
        return null_mut();
    }
    let number = location.number_of_block(class.block_bytes);
    // SAFETY: the index is within the table.
    if number < class.marks.len { unsafe { class.marks.words.add(number) } } else { null_mut() }
}

/// The number of the free of the block that has `address`. 0 if that is in use, or is no block of the program.
#[inline(always)]
pub(in crate::native) fn free_at(address: u64) -> u64 {
    let mark = mark_at(address as usize);
    // SAFETY: it is a word of a table.
    if mark as usize == 0 { 0 } else { unsafe { *mark } }
}

/// The heap has handed `block` out, which may be null or the simulator's.
#[inline(always)]
pub(super) fn note_allocation(block: *mut u8) {
    let mark = mark_at(block as usize);
    if mark as usize != 0 {
        // SAFETY: it is a word of a table.
        unsafe { *mark = 0 };
    }
}

/// Marks `block` of the program's heap. Returns the block that the heap gets back now, or null.
pub(super) fn exchange(block: *mut u8) -> *mut u8 {
    let location = Location::of(block as usize);
    let state = &raw mut STATE;
    // SAFETY: see the static. The allocations meanwhile are the simulator's, for which `mark_at` returns at once.
    let State { held_blocks, wanted, on_wanted, classes, .. } = unsafe { &mut *state };
    let class = &mut classes[location.class];
    if class.block_bytes == 0 {
        class.block_bytes = block_bytes(location.class);
    }

    let earlier_frees = class.frees;
    class.frees += 1;
    let free = (class.frees * SLOTS + location.class) as u64;
    class.marks.replace(location.number_of_block(class.block_bytes), free);

    let is_long = class.block_bytes > BYTES_OF_HELD_BLOCK;
    let ring_len =
        if is_long { *held_blocks * BYTES_OF_HELD_BLOCK / class.block_bytes } else { *held_blocks };
    let released = match ring_len {
        0 => block,
        _ => class.ring.replace(earlier_frees % ring_len, block as u64) as *mut u8,
    };

    if free == *wanted {
        on_wanted();
    }
    released
}

/// See [`super::are_frees_seen`]. An allocator may keep only blocks of some lengths or alignments to itself, so it tries many.
pub(super) fn are_frees_seen() -> bool {
    let is_seen = |(len, align)| {
        let layout = Layout::from_size_align(len, align).expect("it is small");
        // SAFETY: the length is not zero, and the block is freed once.
        unsafe {
            let block = black_box(alloc(layout));
            if !block.is_null() {
                dealloc(block, layout);
            }
            free_at(block as u64) != 0
        }
    };

    heap::begin_program();
    watch(0, 0, || {});
    let short = (1..=64).map(|words| (8 * words, 8));
    let powers = (0..=20).flat_map(|power| [(1 << power, 1), (1 << power, 1 << power.min(12))]);
    short.chain(powers).all(is_seen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_of_a_block_has_its_number_and_no_other_block_has() {
        for class in [0, 2, 6, 63, 64, 70, 81, 90] {
            let bytes = block_bytes(class);
            let first_slab_bytes = bytes.next_power_of_two().max(FIRST_SLAB_BYTES);
            let mut numbers = Vec::new();
            for slab_bytes in (0..4).map(|doublings| first_slab_bytes << doublings) {
                let slab = PROGRAM_START + (SLOTS + class) * slab_bytes;
                for block in (0..slab_bytes / bytes).map(|index| slab + index * bytes) {
                    let [first, last] = [block, block + bytes - 1].map(Location::of);
                    assert_eq!([first.class, last.class], [class; 2]);
                    assert_eq!(first.number_of_block(bytes), last.number_of_block(bytes));
                    numbers.push(first.number_of_block(bytes));
                }
            }
            assert!(numbers.is_sorted_by(|a, b| a < b), "class {class}");
        }
    }
}
