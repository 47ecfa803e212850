//! One version of a file's bytes. What was written takes memory, large holes do not.
//!
//! ```text
//!   0 ────────── head ──────────┬── hole ──┬─ page ─┬── hole ──► len
//! ```
//!
//! Most files are written from the beginning on: the head is all of them, and can be read as a slice. A write far behind
//! the head goes to pages of its own; they join the head when it reaches them.
//!
//! Invariants: the head ends at or before `len`; no page begins before the end of the head; page bytes at or behind `len`
//! are zero; what neither head nor page has reads zero.
//! Not here: which versions a file has (`content.rs`), how the head is held (`head.rs`).

use std::ops::Range;
use std::sync::OnceLock;

use sim_runtime::rng::{hash_bytes, mix};

use super::crash::SECTOR;
use super::head::{Head, Pages, cut_pages, read_pages, write_pages};
use super::ranges::Ranges;
use super::shared::SharedBytes;

pub(super) const PAGE_BYTES: usize = 4_096;
pub(super) const PAGE: u64 = PAGE_BYTES as u64;

/// A hole up to this long behind the head is held as zeros, so that the head stays the whole file.
const HELD_HOLE: u64 = 4 * PAGE;

/// Longer files are not copied or shown as a whole.
pub(super) const LARGEST_WHOLE: u64 = 1 << 32;

/// The pages that `bytes` touch, as a range of bytes. An empty range touches the page that it is inside of.
pub(super) fn whole_pages(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / PAGE * PAGE..bytes.end.next_multiple_of(PAGE)
}

/// The pages that lie within `bytes`, as a range of bytes.
pub(super) fn inner_pages(bytes: &Range<u64>) -> Range<u64> {
    bytes.start.next_multiple_of(PAGE)..bytes.end / PAGE * PAGE
}

/// See the head of the file.
#[derive(Clone, Debug, Default)]
pub(super) struct SparseBytes {
    head: Head,
    len: u64,
    pages: Pages,
    /// Bytes that were never written. They take no room on the disk, whether or not the head has zeros for them.
    holes: Ranges,
    /// The file as one slice, if it was asked for; the head when that is the whole file.
    whole: OnceLock<Vec<u8>>,
}

impl From<SharedBytes> for SparseBytes {
    fn from(bytes: SharedBytes) -> Self {
        Self { len: bytes.len(), head: bytes.into(), ..Self::default() }
    }
}

impl SparseBytes {
    #[inline]
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    #[inline]
    fn is_head(&self) -> bool {
        self.head.len() == self.len
    }

    /// The shared bytes that it began with, if it still equals them.
    pub(super) fn unchanged(&self) -> Option<&SharedBytes> {
        self.head.unchanged().filter(|_| self.is_head())
    }

    /// The bytes of its head that a clone copies.
    pub(super) fn unshared_head_bytes(&self) -> u64 {
        self.head.memory_bytes()
    }

    /// Makes copies of its head cheap.
    pub(super) fn share(&mut self) {
        self.head = self.head.to_shared().into();
    }

    /// Its head, the pages behind that, and its holes.
    #[cfg(unix)]
    pub(super) fn parts(&self) -> (SharedBytes, &Pages, Vec<Range<u64>>) {
        (self.head.to_shared(), &self.pages, self.holes.overlapping(&(0..u64::MAX)).collect())
    }

    /// The reverse of [`SparseBytes::parts`].
    #[cfg(unix)]
    pub(super) fn from_parts(len: u64, head: SharedBytes, pages: Pages, holes: Vec<Range<u64>>) -> Self {
        let mut bytes = Self { len, pages, ..head.into() };
        holes.into_iter().for_each(|hole| bytes.mark_hole(hole));
        bytes
    }

    /// All bytes, holes filled with zeros.
    ///
    /// # Panics
    /// If there are more than 4 GiB.
    #[inline]
    pub(super) fn whole(&self) -> &[u8] {
        self.head
            .as_slice()
            .filter(|_| self.is_head())
            .unwrap_or_else(|| self.whole.get_or_init(|| self.to_vec()))
    }

    /// The same, copied.
    pub(super) fn to_vec(&self) -> Vec<u8> {
        assert!(
            self.len <= LARGEST_WHOLE,
            "a file of {} bytes is too long to be copied as a whole",
            self.len
        );
        if let Some(all) = self.head.as_slice().filter(|_| self.is_head()) {
            return all.to_vec();
        }

        // Zeroed by the allocator: a hole stays untouched memory.
        let mut all = vec![0; self.len as usize];
        self.head.read(0, &mut all[..self.head.len() as usize]);
        for (start, bytes) in self.pages() {
            all[start as usize..start as usize + bytes.len()].copy_from_slice(bytes);
        }
        all
    }

    /// The bytes of each page, with the place of its first.
    fn pages(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let inside = |start: u64| (self.len - start).min(PAGE) as usize;
        self.pages.iter().map(move |(number, page)| (number * PAGE, &page[..inside(number * PAGE)]))
    }

    /// A hash of the bytes; of a file with large holes, of what is between them.
    pub(super) fn digest(&self) -> u64 {
        let head = hash_bytes(0, &self.head.bytes());
        if self.is_head() {
            return head;
        }
        self.pages().fold(mix(head, self.len), |digest, (start, page)| hash_bytes(mix(digest, start), page))
    }

    /// The numbers of the sectors that are not in large holes.
    pub(super) fn sectors(&self) -> impl Iterator<Item = u64> {
        let of = |bytes: Range<u64>| bytes.start / SECTOR..bytes.end.div_ceil(SECTOR);
        let pages = self.pages().flat_map(move |(start, page)| of(start..start + page.len() as u64));
        of(0..self.head.len()).chain(pages)
    }

    /// How many bytes of `range` a write would take new room for.
    pub(super) fn unwritten_in(&self, range: &Range<u64>) -> u64 {
        self.holes.bytes_in(range) + range.end.saturating_sub(range.start.max(self.len))
    }

    /// Whether a byte of `range` was written.
    pub(super) fn has_data_in(&self, range: &Range<u64>) -> bool {
        self.unwritten_in(range) < range.end - range.start
    }

    /// The runs of pages in `range` of which no byte was written.
    pub(super) fn empty_pages(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        if range.end - range.start == PAGE && self.has_data_in(range) {
            return Vec::new();
        }
        let mut data = Ranges::default();
        self.extents(range).into_iter().for_each(|extent| data.insert(extent));
        data.empty_pages(range)
    }

    /// How many bytes were written.
    pub(super) fn written(&self) -> u64 {
        self.len - self.holes.bytes_in(&(0..self.len))
    }

    /// The written parts of `range`, in order.
    pub(super) fn extents(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        self.holes.gaps_in(&(range.start..range.end.min(self.len)))
    }

    /// Counts `range`, which reads zero, as never written.
    pub(super) fn mark_hole(&mut self, range: Range<u64>) {
        self.holes.insert(range);
    }

    /// The memory that the bytes take. Shared ones take none.
    pub(super) fn memory_bytes(&self) -> u64 {
        self.head.memory_bytes() + self.pages.len() as u64 * PAGE
    }

    /// Frees the memory that a cut has left unused.
    pub(super) fn shrink(&mut self) {
        self.head.shrink();
    }

    /// Copies what there is from `offset` on; returns how much.
    #[inline]
    pub(super) fn read(&self, offset: u64, into: &mut [u8]) -> usize {
        if offset.checked_add(into.len() as u64).is_some_and(|end| end <= self.head.len()) {
            self.head.read(offset, into);
            return into.len();
        }
        self.read_behind_head(offset, into)
    }

    fn read_behind_head(&self, offset: u64, into: &mut [u8]) -> usize {
        let count = self.len.saturating_sub(offset).min(into.len() as u64) as usize;
        if count > 0 {
            let (in_head, behind) =
                into[..count].split_at_mut(self.head.len().saturating_sub(offset) as usize);
            self.head.read(offset.min(self.head.len()), in_head);
            behind.fill(0);
            read_pages(&self.pages, offset, &mut into[..count]);
        }
        count
    }

    /// Writes `bytes` at `offset`, most often at the end.
    #[inline]
    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) {
        if offset == self.len && self.head.as_slice().is_some_and(|head| head.len() as u64 == offset) {
            self.head.write(offset, bytes);
            self.len += bytes.len() as u64;
        } else {
            self.write_elsewhere(offset, bytes);
        }
    }

    fn write_elsewhere(&mut self, offset: u64, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let end = offset + bytes.len() as u64;
        self.whole.take();
        self.holes.insert(self.len..offset.max(self.len));
        self.holes.remove(&(offset..end));
        self.len = self.len.max(end);
        if offset > self.head.len() + HELD_HOLE {
            return write_pages(&mut self.pages, (offset, bytes), &|_, _| {});
        }
        self.join_pages_before(end);
        self.head.write(offset, bytes);
    }

    /// The head grows to `end`, or beyond, where pages are on its way.
    fn join_pages_before(&mut self, end: u64) {
        while let Some((number, _)) = self.pages.first_key_value()
            && number * PAGE <= end.max(self.head.len())
            && let Some((number, page)) = self.pages.pop_first()
        {
            let start = number * PAGE;
            self.head.set_len(start);
            self.head.write(start, &page[..(self.len - start).min(PAGE) as usize]);
        }
    }

    /// Cuts it, or extends it by a hole.
    pub(super) fn set_len(&mut self, len: u64) {
        self.whole.take();
        if len > self.len {
            self.holes.insert(self.len..len);
            if self.is_head() && len - self.len <= HELD_HOLE {
                self.head.set_len(len);
            }
        } else {
            self.holes.remove(&(len..u64::MAX));
            self.head.set_len(self.head.len().min(len));
            cut_pages(&mut self.pages, len);
        }
        self.len = len;
    }

    /// Becomes a copy of `other`, in the memory that it has.
    pub(super) fn copy_from(&mut self, other: &Self) {
        self.whole.take();
        self.head.copy_from(&other.head);
        self.pages.clone_from(&other.pages);
        self.holes.clone_from(&other.holes);
        self.len = other.len;
    }

    /// Flips a bit, if there is one.
    pub(super) fn flip(&mut self, bit: u64) {
        let mut byte = [0];
        if self.read(bit / 8, &mut byte) == 1 {
            self.write(bit / 8, &[byte[0] ^ 1 << (bit % 8)]);
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// Everything that can be asked, compared with a plain vector.
    fn compare(bytes: &SparseBytes, plain: &[u8], written: &[bool], stream: &mut Stream) {
        assert_eq!(bytes.len(), plain.len() as u64);
        assert!(bytes.whole() == plain && bytes.to_vec() == plain);
        assert_eq!(bytes.written(), written.iter().filter(|is| **is).count() as u64);
        let from = stream.below(plain.len() as u64 + 10) as usize;
        let mut into = vec![7; stream.below(30_000) as usize];
        let count = bytes.read(from as u64, &mut into);
        let there = &plain[from.min(plain.len())..];
        assert_eq!(into[..count], there[..into.len().min(there.len())]);
    }

    #[test]
    fn it_reads_as_a_vector_does_whatever_is_done_to_it() {
        for seed in 0..test_support::quick_or_full(15, 100) {
            let mut stream = Stream::derive(seed, "sparse bytes");
            let (mut bytes, mut plain, mut written) = (SparseBytes::default(), Vec::new(), Vec::new());
            for _ in 0..40 {
                let before = if stream.chance(300_000) { 200_000 } else { plain.len() as u64 + 100 };
                let at = stream.below(before) as usize;
                if stream.chance(200_000) {
                    bytes.set_len(at as u64);
                    plain.resize(at, 0);
                    written.resize(at, false);
                } else {
                    let new = vec![stream.range(1, 255) as u8; stream.below(9_000) as usize];
                    bytes.write(at as u64, &new);
                    if !new.is_empty() {
                        let end = at + new.len();
                        plain.resize(plain.len().max(end), 0);
                        written.resize(plain.len(), false);
                        plain[at..end].copy_from_slice(&new);
                        written[at..end].fill(true);
                    }
                }
                compare(&bytes, &plain, &written, &mut stream);
            }
            let mut copy = SparseBytes::default();
            copy.copy_from(&bytes);
            compare(&copy, &plain, &written, &mut stream);
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the shared file is a real one")]
    fn shared_bytes_cannot_be_told_from_written_ones() {
        let folder = tempfile::tempdir().expect("a folder");
        for seed in 0..test_support::quick_or_full(10, 100) {
            let mut stream = Stream::derive(seed, "shared bytes");
            let first: Vec<u8> = (0..stream.below(30_000)).map(|at| (at % 251) as u8 + 1).collect();
            let path = folder.path().join(seed.to_string());
            std::fs::write(&path, &first).expect("written");
            let mut shared = SparseBytes::from(SharedBytes::of_file(path.clone(), first.len() as u64));
            let mut own = SparseBytes::default();
            own.write(0, &first);
            assert_eq!(
                (shared.memory_bytes(), shared.unchanged().and_then(SharedBytes::path)),
                (0, Some(&*path))
            );
            for _ in 0..20 {
                let at = stream.below(own.len() + 20_000);
                let (cuts, new) = (stream.chance(200_000), vec![252; stream.below(9_000) as usize]);
                for bytes in [&mut shared, &mut own] {
                    if cuts { bytes.set_len(at) } else { bytes.write(at, &new) }
                }
                let from = stream.below(own.len() + 10);
                let observe = |bytes: &SparseBytes| {
                    let mut part = vec![7; 5_000];
                    let count = bytes.read(from, &mut part);
                    (bytes.digest(), bytes.sectors().count(), bytes.written(), count, part)
                };
                assert!(observe(&shared) == observe(&own) && shared.whole() == own.whole(), "seed {seed}");
                assert!(shared.unchanged().is_none() || own.whole() == first);
            }
            assert!(std::fs::read(path).expect("read") == first);
        }
    }

    #[test]
    fn a_write_to_shared_bytes_takes_the_memory_of_its_page() {
        let mut bytes = SparseBytes::from(SharedBytes::of(vec![1; 1 << 20]));
        bytes.write(500_000, b"x");
        assert_eq!(bytes.memory_bytes(), PAGE);
    }

    #[test]
    fn memory_is_for_what_was_written() {
        let mut bytes = SparseBytes::default();
        bytes.set_len(1 << 43);
        for n in 0..1_000 {
            bytes.write(n << 32, b"x");
        }
        assert_eq!((bytes.written(), bytes.pages.len(), bytes.head.len()), (1_000, 999, 1));
        assert_eq!(bytes.sectors().count(), 1 + 999 * PAGE_BYTES / SECTOR as usize);
    }
}
