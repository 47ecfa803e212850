//! Sets of bytes of a file, as ranges.
//!
//! Invariant: the ranges are disjoint and not empty. Nearly always there is none.

use std::ops::Range;

use sim_ordered::OrderedMap;

use super::sparse::inner_pages;

/// A set of bytes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Ranges {
    /// End of each range, by its start.
    ends: OrderedMap<u64, u64>,
}

impl Ranges {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.ends.clear();
    }

    pub(super) fn insert(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.remove(&range);
            self.ends.insert(range.start, range.end);
        }
    }

    #[inline]
    pub(super) fn remove(&mut self, range: &Range<u64>) {
        if !self.is_empty() {
            self.cut_out(range);
        }
    }

    fn cut_out(&mut self, range: &Range<u64>) {
        loop {
            let Some(Range { start, end }) = self.overlapping(range).next() else { return };
            self.ends.remove(&start);
            if range.end < end {
                self.ends.insert(range.end, end);
            }
            if start < range.start {
                self.ends.insert(start, range.start);
            }
        }
    }

    /// The ranges that have a byte in common with `range`, the last first.
    pub(super) fn overlapping(&self, range: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let Range { start, end } = *range;
        let before_end = self.ends.range(..end).rev().map(|(from, to)| *from..*to);
        before_end.take_while(move |found| found.end > start)
    }

    #[inline]
    pub(super) fn overlaps(&self, range: &Range<u64>) -> bool {
        !self.is_empty() && self.overlapping(range).next().is_some()
    }

    /// The parts of `range` that are not in the set, in order.
    pub(super) fn gaps_in(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        let (mut gaps, mut end) = (Vec::new(), range.end);
        for found in self.overlapping(range) {
            gaps.push(found.end..end);
            end = found.start;
        }
        gaps.push(range.start..end);
        gaps.into_iter().rev().filter(|gap| !gap.is_empty()).collect()
    }

    /// The runs of pages in `range` that have no byte in the set.
    pub(super) fn empty_pages(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        self.gaps_in(range).iter().map(inner_pages).filter(|pages| !pages.is_empty()).collect()
    }

    /// How many bytes of `range` are in the set.
    pub(super) fn bytes_in(&self, range: &Range<u64>) -> u64 {
        self.overlapping(range).map(|found| found.end.min(range.end) - found.start.max(range.start)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_in_the_set_from_insert_to_remove() {
        let mut set = Ranges::default();
        set.insert(10..20);
        set.insert(30..40);
        set.insert(15..35);
        assert_eq!((set.bytes_in(&(0..100)), set.bytes_in(&(12..16))), (30, 4));
        set.remove(&(12..32));
        assert_eq!(set.ends, OrderedMap::from([(10, 12), (32, 35), (35, 40)]));
        assert!(set.overlaps(&(39..50)) && !set.overlaps(&(12..32)) && !set.overlaps(&(40..50)));
        set.remove(&(0..u64::MAX));
        assert!(set.is_empty());
    }
}
