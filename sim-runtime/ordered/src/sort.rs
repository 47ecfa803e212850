//! [`CompactSort`]: a stable sort that is compiled once. It sorts indices, and then swaps the elements into their places.

use std::cmp::Ordering;

/// Up to so many elements are sorted by insertion, without an allocation.
const FEW: usize = 12;

/// `sort`, `sort_by` and `sort_by_key` of slices, with the same results.
pub trait CompactSort<T> {
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|one, other| key(one).cmp(&key(other)));
    }

    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        sort(self.len(), &mut Slice { elements: self, compare });
    }
}

/// All that the sort knows of its elements.
trait Sortable {
    fn compare(&mut self, one: usize, other: usize) -> Ordering;

    fn swap(&mut self, one: usize, other: usize);
}

struct Slice<'a, T, F> {
    elements: &'a mut [T],
    compare: F,
}

impl<T, F: FnMut(&T, &T) -> Ordering> Sortable for Slice<'_, T, F> {
    fn compare(&mut self, one: usize, other: usize) -> Ordering {
        (self.compare)(&self.elements[one], &self.elements[other])
    }

    fn swap(&mut self, one: usize, other: usize) {
        self.elements.swap(one, other);
    }
}

fn sort(len: usize, elements: &mut dyn Sortable) {
    if len <= FEW {
        for mut at in 1..len {
            while at > 0 && elements.compare(at - 1, at).is_gt() {
                elements.swap(at - 1, at);
                at -= 1;
            }
        }
        return;
    }
    let mut sources: Vec<usize> = (0..len).collect();
    sources.sort_by(|one, other| elements.compare(*one, *other));
    // Follows each cycle of the permutation. A place that is done is its own source.
    for start in 0..len {
        let mut at = start;
        while sources[at] != start {
            let source = std::mem::replace(&mut sources[at], at);
            elements.swap(at, source);
            at = source;
        }
        sources[at] = at;
    }
}
