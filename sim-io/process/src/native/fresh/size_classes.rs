//! An allocator in which the address of a block depends only on earlier blocks of the same size class.
//!
//! Inherited tables, such as std's map of threads, grow at moments that depend on the test process. In a general allocator, one such
//! block would move all later ones.
//!
//! ```text
//!   start + SLOTS * n: │ class 0 │ class 1 │ .. │    one row of slabs for each slab size n = 16 KiB, 32 KiB, ..
//! ```

use std::ffi::c_int;
use std::ptr::null_mut;

/// The addresses that one heap takes.
pub(super) const SPAN_BYTES: usize = 2 * SLOTS * MAX_BYTES;
const MAX_BYTES: usize = 1 << 33;
pub(super) const SLOTS: usize = 256;
pub(super) const FIRST_SLAB_BYTES: usize = 16 << 10;

/// Classes are 16 bytes apart up to this size. Above it, there are four for each doubling.
const SMALL_BYTES: usize = 1_024;
const SMALL_CLASSES: usize = SMALL_BYTES / 16;
/// A free block of this size returns its pages to Linux.
const LARGE_BYTES: usize = 1 << 20;

fn class_of(len: usize) -> usize {
    let last = len.saturating_sub(1);
    if last < SMALL_BYTES {
        return last / 16;
    }
    SMALL_CLASSES + 4 * (last / SMALL_BYTES).ilog2() as usize + (last >> (last.ilog2() - 2)) % 4
}

pub(super) fn block_bytes(class: usize) -> usize {
    match class.checked_sub(SMALL_CLASSES) {
        None => 16 * (class + 1),
        Some(above) => (SMALL_BYTES / 4 * (5 + above % 4)) << (above / 4),
    }
}

fn class_at(block: *mut u8) -> usize {
    let offset = block as usize % SPAN_BYTES;
    (offset >> (offset / SLOTS).ilog2()) % SLOTS
}

/// Of a block of any [`Heap`].
pub(super) fn usable_bytes(block: *mut u8) -> usize {
    block_bytes(class_at(block))
}

#[derive(Copy, Clone)]
struct Class {
    /// The last freed block, which holds the address of the one before; or 0.
    free: usize,
    /// The unused rest of the newest slab.
    next: usize,
    end: usize,
    slab_bytes: usize,
}

pub(super) struct Heap {
    start: usize,
    has_first_row: bool,
    classes: [Class; SLOTS],
}

impl Heap {
    pub(super) const fn at(start: usize) -> Self {
        assert!(start.is_multiple_of(SPAN_BYTES));
        Self {
            start,
            has_first_row: false,
            classes: [Class { free: 0, next: 0, end: 0, slab_bytes: 0 }; SLOTS],
        }
    }

    /// Returns null if there is no memory. A block whose length is a power of two is aligned to it.
    pub(super) fn allocate(&mut self, len: usize, is_zeroed: bool) -> *mut u8 {
        if len > MAX_BYTES {
            return null_mut();
        }
        let index = class_of(len);
        let (class, bytes) = (&mut self.classes[index], block_bytes(index));
        if class.free != 0 {
            let block = class.free as *mut u8;
            // SAFETY: the block is mapped and unused. Except for the link, `free` has zeroed a large one.
            unsafe {
                class.free = block.cast::<usize>().replace(0);
                if is_zeroed && bytes < LARGE_BYTES {
                    block.write_bytes(0, len);
                }
            }
            return block;
        }
        if class.next + bytes > class.end && !self.add_slab(index) {
            return null_mut();
        }
        self.classes[index].next += bytes;
        (self.classes[index].next - bytes) as *mut u8
    }

    /// # Safety
    /// The block is from this heap, and is not used again.
    pub(super) unsafe fn free(&mut self, block: *mut u8) {
        let index = class_at(block);
        let (class, bytes) = (&mut self.classes[index], block_bytes(index));
        // SAFETY: see above. A large block consists of whole pages.
        unsafe {
            if bytes >= LARGE_BYTES && libc::madvise(block.cast(), bytes, libc::MADV_DONTNEED) != 0 {
                block.write_bytes(0, bytes);
            }
            block.cast::<usize>().write(class.free);
        }
        class.free = block as usize;
    }

    fn add_slab(&mut self, index: usize) -> bool {
        let slab_bytes = (2 * self.classes[index].slab_bytes)
            .max(block_bytes(index).next_power_of_two())
            .max(FIRST_SLAB_BYTES);
        let row = self.start + SLOTS * slab_bytes;
        let next = row + index * slab_bytes;
        let is_mapped = if slab_bytes == FIRST_SLAB_BYTES {
            self.has_first_row = self.has_first_row || map(row, (class_of(slab_bytes) + 1) * slab_bytes);
            self.has_first_row
        } else {
            slab_bytes <= MAX_BYTES && map(next, slab_bytes)
        };
        if is_mapped {
            self.classes[index] = Class { free: 0, next, end: next + slab_bytes, slab_bytes };
        }
        is_mapped
    }
}

fn map(start: usize, len: usize) -> bool {
    const FLAGS: c_int =
        libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE | libc::MAP_NORESERVE;
    // SAFETY: no mapping is replaced.
    unsafe {
        libc::mmap(start as _, len, libc::PROT_READ | libc::PROT_WRITE, FLAGS, -1, 0) != libc::MAP_FAILED
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn blocks_are_disjoint_aligned_and_zeroed() {
        let (mut heap, mut random) = (Heap::at(8 * SPAN_BYTES), Stream::derive(1, "heap"));
        let (mut ends, mut blocks) = (BTreeMap::new(), Vec::new());
        for _ in 0..5_000 {
            let power = 1 << random.below(22);
            let len = if random.chance(300_000) { power } else { random.range(1, power) } as usize;
            let block = heap.allocate(len, true);
            let (start, end) = (block as usize, block as usize + usable_bytes(block));
            assert!((len..=len + len / 4 + 15).contains(&(end - start)), "{len} bytes");
            assert_eq!(start % if len.is_power_of_two() { len.max(16) } else { 16 }, 0, "{len} bytes");
            assert!(ends.range(..end).next_back().is_none_or(|(_, other_end)| *other_end <= start));
            ends.insert(start, end);
            blocks.push(block);
            // SAFETY: both bytes are in the block, and each block is freed once.
            unsafe {
                assert_eq!([block.read(), block.add(len - 1).replace(1)], [0, 0], "{len} bytes");
                if blocks.len() > 300 {
                    let freed = blocks.swap_remove(random.below(300) as usize);
                    ends.remove(&(freed as usize));
                    heap.free(freed);
                }
            }
        }
        assert!(class_of(MAX_BYTES) < SLOTS && heap.allocate(MAX_BYTES + 1, false).is_null());
    }
}
