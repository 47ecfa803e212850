//! The pending writes of a file that a sync of a range (`msync`, `O_DSYNC`) or a commit of the journal has made durable.
//!
//! Only a prefix of the pending log can land. A write behind an unsynced one stays in the log, and a power loss asks here
//! whether it must survive.

use std::ops::Range;

use sim_ordered::OrderedMap;

use super::sparse::PAGE;

#[derive(Clone, Debug, Default)]
pub(super) struct SyncedPages {
    /// By page number: the writes with a lower ordinal are durable in this page.
    upto: OrderedMap<u64, u64>,
    cuts_upto: u64,
    least_len: u64,
}

fn pages(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / PAGE..bytes.end.div_ceil(PAGE)
}

impl SyncedPages {
    /// The cuts with a lower ordinal are durable.
    pub(super) fn cuts_upto(&self) -> u64 {
        self.cuts_upto
    }

    /// The durable length is at least this, unless a further cut has happened.
    pub(super) fn least_len(&self) -> u64 {
        self.least_len
    }

    pub(super) fn add_cut(&mut self, ordinal: u64) {
        if ordinal >= self.cuts_upto {
            (self.cuts_upto, self.least_len) = (ordinal + 1, 0);
        }
    }

    /// The write `ordinal` has made the file at least `len` long.
    pub(super) fn add_length(&mut self, ordinal: u64, len: u64) {
        if ordinal >= self.cuts_upto {
            self.least_len = self.least_len.max(len);
        }
    }

    pub(super) fn add_write(&mut self, ordinal: u64, bytes: Range<u64>) {
        for page in pages(&bytes) {
            let upto = self.upto.entry(page).or_default();
            *upto = (*upto).max(ordinal + 1);
        }
    }

    /// Whether the write `ordinal` is durable at `offset`.
    #[inline]
    pub(super) fn has(&self, ordinal: u64, offset: u64) -> bool {
        self.upto.get(&(offset / PAGE)).is_some_and(|upto| ordinal < *upto)
    }

    pub(super) fn has_all(&self, ordinal: u64, bytes: Range<u64>) -> bool {
        pages(&bytes).all(|page| self.has(ordinal, page * PAGE))
    }

    /// The durable parts of the write `ordinal`, which covers `bytes`.
    pub(super) fn parts_of(&self, ordinal: u64, bytes: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let durable = self.upto.range(pages(&bytes)).filter(move |(_, upto)| ordinal < **upto);
        durable.map(move |(page, _)| bytes.start.max(page * PAGE)..bytes.end.min((page + 1) * PAGE))
    }

    #[inline]
    pub(super) fn clear(&mut self) {
        self.least_len = 0;
        if !self.upto.is_empty() {
            self.upto.clear();
        }
    }
}
