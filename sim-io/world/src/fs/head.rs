//! The bytes at the beginning of a file: a vector, or shared bytes with the pages that were written since.
//!
//! Invariant: both forms read the same after the same calls, so no run can tell them apart.
//! Not here: holes, and pages far behind the beginning (`sparse.rs`).

use std::borrow::Cow;

use sim_ordered::OrderedMap;

use super::shared::SharedBytes;
use super::sparse::{PAGE, PAGE_BYTES};

/// By number: page n begins at byte n × 4,096.
pub(super) type Pages = OrderedMap<u64, Box<[u8; PAGE_BYTES]>>;

/// Above this length, a vector grows by an eighth, where it would double.
const LARGE_BYTES: usize = 32 << 20;

#[derive(Clone, Debug)]
pub(super) enum Head {
    Own(Vec<u8>),
    Shared(Box<Overlay>),
}

#[derive(Clone, Debug)]
pub(super) struct Overlay {
    base: SharedBytes,
    /// The part of `base` that no cut has removed. Behind it, bytes without a page read zero.
    kept: u64,
    len: u64,
    /// Their bytes at or behind `len` are zero.
    written: Pages,
}

impl Default for Head {
    fn default() -> Self {
        Self::Own(Vec::new())
    }
}

impl From<SharedBytes> for Head {
    fn from(base: SharedBytes) -> Self {
        let len = base.len();
        Self::Shared(Box::new(Overlay { base, kept: len, len, written: OrderedMap::new() }))
    }
}

impl Head {
    #[inline]
    pub(super) fn len(&self) -> u64 {
        match self {
            Self::Own(bytes) => bytes.len() as u64,
            Self::Shared(overlay) => overlay.len,
        }
    }

    /// The bytes, unless they would have to be copied.
    #[inline]
    pub(super) fn as_slice(&self) -> Option<&[u8]> {
        if let Self::Own(bytes) = self { Some(bytes) } else { None }
    }

    pub(super) fn bytes(&self) -> Cow<'_, [u8]> {
        self.as_slice().map(Cow::Borrowed).unwrap_or_else(|| {
            let mut all = vec![0; self.len() as usize];
            self.read(0, &mut all);
            Cow::Owned(all)
        })
    }

    /// The shared bytes, if nothing has changed them.
    pub(super) fn unchanged(&self) -> Option<&SharedBytes> {
        let Self::Shared(overlay) = self else { return None };
        let Overlay { base, kept, len, written } = &**overlay;
        (written.is_empty() && [*kept, *len] == [base.len(); 2]).then_some(base)
    }

    /// All of it as shared bytes. They are a copy unless it is [unchanged](Self::unchanged).
    pub(super) fn to_shared(&self) -> SharedBytes {
        self.unchanged().cloned().unwrap_or_else(|| SharedBytes::of(self.bytes().into_owned()))
    }

    /// The memory that it does not share.
    pub(super) fn memory_bytes(&self) -> u64 {
        match self {
            Self::Own(bytes) => bytes.len() as u64,
            Self::Shared(overlay) => overlay.written.len() as u64 * PAGE,
        }
    }

    /// Frees the memory that a cut has left unused.
    pub(super) fn shrink(&mut self) {
        if let Self::Own(bytes) = self {
            bytes.shrink_to(2 * bytes.len());
        }
    }

    /// Fills `into`, which must end within the head.
    #[inline]
    pub(super) fn read(&self, offset: u64, into: &mut [u8]) {
        match self {
            Self::Own(bytes) => into.copy_from_slice(&bytes[offset as usize..][..into.len()]),
            Self::Shared(overlay) => overlay.read(offset, into),
        }
    }

    /// Writes `new`. A gap before it reads zero.
    #[inline]
    pub(super) fn write(&mut self, offset: u64, new: &[u8]) {
        let (start, end) = (offset as usize, offset as usize + new.len());
        match self {
            Self::Own(bytes) => {
                if end > LARGE_BYTES {
                    reserve_large(bytes, end);
                }
                if start == bytes.len() {
                    return bytes.extend_from_slice(new);
                }
                bytes.resize(bytes.len().max(end), 0);
                bytes[start..end].copy_from_slice(new);
            }
            Self::Shared(overlay) => overlay.write(offset, new),
        }
    }

    /// Cuts it, or extends it by zeros.
    pub(super) fn set_len(&mut self, len: u64) {
        match self {
            Self::Own(bytes) => bytes.resize(len as usize, 0),
            Self::Shared(_) if len == 0 => *self = Self::default(),
            Self::Shared(overlay) => {
                cut_pages(&mut overlay.written, len);
                (overlay.kept, overlay.len) = (overlay.kept.min(len), len);
            }
        }
    }

    /// Becomes a copy of `other`, in the memory that it has.
    pub(super) fn copy_from(&mut self, other: &Self) {
        match (self, other) {
            (Self::Own(bytes), Self::Own(other)) => bytes.clone_from(other),
            (this, Self::Own(other)) => *this = Self::Own(other.clone()),
            (this, Self::Shared(other)) => *this = Self::Shared(other.clone()),
        }
    }
}

#[cold]
fn reserve_large(bytes: &mut Vec<u8>, len: usize) {
    if len > bytes.capacity() {
        bytes.reserve_exact(len + len / 8 - bytes.len());
    }
}

/// Removes the bytes of `pages` at and behind `len`.
pub(super) fn cut_pages(pages: &mut Pages, len: u64) {
    drop(pages.split_off(&len.div_ceil(PAGE)));
    if let Some(last) = pages.get_mut(&(len / PAGE)) {
        last[(len % PAGE) as usize..].fill(0);
    }
}

/// Copies the bytes that `pages` have at `offset` to their places in `into`.
pub(super) fn read_pages(pages: &Pages, offset: u64, into: &mut [u8]) {
    let end = offset + into.len() as u64;
    for (number, page) in pages.range(offset / PAGE..end.div_ceil(PAGE)) {
        let start = number * PAGE;
        let (from, to) = (start.max(offset), (start + PAGE).min(end));
        into[(from - offset) as usize..(to - offset) as usize]
            .copy_from_slice(&page[(from - start) as usize..(to - start) as usize]);
    }
}

/// Writes `bytes` to `pages`. `fill` gets the offset and the zeroed bytes of each new page that they cover only in part.
pub(super) fn write_pages(
    pages: &mut Pages,
    (mut offset, mut bytes): (u64, &[u8]),
    fill: &dyn Fn(u64, &mut [u8]),
) {
    while !bytes.is_empty() {
        let from = (offset % PAGE) as usize;
        let (now, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES - from));
        let page = pages.entry(offset / PAGE).or_insert_with(|| {
            let mut page = Box::new([0; PAGE_BYTES]);
            if now.len() < PAGE_BYTES {
                fill(offset - from as u64, &mut page[..]);
            }
            page
        });
        page[from..from + now.len()].copy_from_slice(now);
        (offset, bytes) = (offset + now.len() as u64, rest);
    }
}

fn read_base(base: &SharedBytes, kept: u64, offset: u64, into: &mut [u8]) {
    let (old, zeros) = into.split_at_mut(kept.saturating_sub(offset).min(into.len() as u64) as usize);
    base.read(offset, old);
    zeros.fill(0);
}

impl Overlay {
    fn read(&self, offset: u64, into: &mut [u8]) {
        let mut pages = offset / PAGE..(offset + into.len() as u64).div_ceil(PAGE);
        if !pages.all(|page| self.written.contains_key(&page)) {
            read_base(&self.base, self.kept, offset, into);
        }
        read_pages(&self.written, offset, into);
    }

    fn write(&mut self, offset: u64, bytes: &[u8]) {
        let Self { base, kept, len, written } = self;
        write_pages(written, (offset, bytes), &|start, page| read_base(base, *kept, start, page));
        *len = (*len).max(offset + bytes.len() as u64);
    }
}
