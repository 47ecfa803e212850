//! [`OrderedMap`]: a sorted vector, which is cut into chunks when it grows.
//!
//! ```text
//!   earlier: [ [1 2 5] [8 9] ]   last: [12 14]
//! ```
//!
//! Invariants: keys rise through all chunks; no chunk has more than `CHUNK` entries; none is empty unless the map is.
//! Loops and slice patterns stand in for the adapters of `std`, each of which would be one more function for each type of entry.

use std::borrow::Borrow;
use std::fmt::{self, Debug};
use std::mem;
use std::ops::{Bound, Index, RangeBounds};

use crate::{Iter, IterMut};

/// A change moves up to so many entries, and a split moves all later chunks. This balances the two at a million entries.
const CHUNK: usize = if cfg!(test) { 4 } else { 128 };

/// A map with the methods and the order of `BTreeMap`.
#[derive(Clone)]
pub struct OrderedMap<K, V> {
    earlier: Vec<Vec<(K, V)>>,
    /// Apart from the others, so that a small map is one vector.
    last: Vec<(K, V)>,
    len: usize,
}

/// The place of an entry, or the end of the last chunk.
#[derive(Copy, Clone, PartialEq, PartialOrd)]
struct Place {
    chunk: usize,
    index: usize,
}

impl<K, V> OrderedMap<K, V> {
    pub const fn new() -> Self {
        Self { earlier: Vec::new(), last: Vec::new(), len: 0 }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.len == 0 { None } else { Some(self.remove_at(Place { chunk: 0, index: 0 })) }
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { front: &[], middle: &self.earlier, back: &self.last }
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { front: &mut [], middle: &mut self.earlier, back: &mut self.last }
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_dyn(&mut keep);
    }

    fn retain_dyn(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        let chunks = self.earlier.len() + 1;
        for chunk in 0..chunks {
            let entries = self.chunk_mut(chunk);
            let before = entries.len();
            entries.retain_mut(|(key, value)| keep(key, value));
            self.len -= before - entries.len();
        }
        for chunk in (0..chunks).rev() {
            self.tidy(chunk);
        }
    }

    fn chunk(&self, chunk: usize) -> &[(K, V)] {
        let earlier = self.earlier.as_slice();
        if chunk < earlier.len() { &earlier[chunk] } else { &self.last }
    }

    fn chunk_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        let earlier = self.earlier.as_mut_slice();
        if chunk < earlier.len() { &mut earlier[chunk] } else { &mut self.last }
    }

    fn value_mut(&mut self, Place { chunk, index }: Place) -> &mut V {
        &mut self.chunk_mut(chunk).as_mut_slice()[index].1
    }

    fn insert_at(&mut self, Place { mut chunk, mut index }: Place, key: K, value: V) -> &mut V {
        let entries = self.chunk_mut(chunk);
        if entries.len() == CHUNK {
            // Rising keys leave full chunks behind.
            let cut = if index == CHUNK { CHUNK } else { CHUNK / 2 };
            let upper = entries.split_off(cut);
            let lower = mem::replace(entries, upper);
            self.earlier.insert(chunk, lower);
            if index >= cut {
                (chunk, index) = (chunk + 1, index - cut);
            }
        }
        self.len += 1;
        self.chunk_mut(chunk).insert(index, (key, value));
        self.value_mut(Place { chunk, index })
    }

    fn remove_at(&mut self, Place { chunk, index }: Place) -> (K, V) {
        let entry = self.chunk_mut(chunk).remove(index);
        self.len -= 1;
        self.tidy(chunk);
        entry
    }

    /// Joins a chunk with a neighbour if it is empty or both are small, so that memory follows the number of entries.
    fn tidy(&mut self, chunk: usize) {
        if self.earlier.is_empty() {
            return;
        }
        let lower = chunk.min(self.earlier.len() - 1);
        let (below, above) = (self.chunk(lower).len(), self.chunk(lower + 1).len());
        if below == 0 || above == 0 || below + above <= CHUNK / 2 {
            let mut joined = self.earlier.remove(lower);
            let upper = self.chunk_mut(lower);
            joined.append(upper);
            *upper = joined;
        }
    }

    fn between(&self, start: Place, end: Place) -> Iter<'_, K, V> {
        let (first, last) = (self.chunk(start.chunk), self.chunk(end.chunk));
        if start.chunk == end.chunk {
            return Iter { front: &first[start.index..end.index], middle: &[], back: &[] };
        }
        let middle = &self.earlier.as_slice()[start.chunk + 1..end.chunk];
        Iter { front: &first[start.index..first.len()], middle, back: &last[0..end.index] }
    }
}

impl<K: Ord, V> OrderedMap<K, V> {
    /// The place of the first entry that is not less than `key`, and its value if it has that key.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> (Place, Option<&V>)
    where
        K: Borrow<Q>,
    {
        let earlier = self.earlier.as_slice();
        let (mut chunk, mut end) = (0, earlier.len());
        while chunk < end {
            let middle = (chunk + end) / 2;
            match earlier[middle].as_slice() {
                [.., (greatest, _)] if greatest.borrow() < key => chunk = middle + 1,
                _ => end = middle,
            }
        }
        let entries = self.chunk(chunk);
        let (mut index, mut end) = (0, entries.len());
        while index < end {
            let middle = (index + end) / 2;
            let (other, value) = &entries[middle];
            match other.borrow().cmp(key) {
                std::cmp::Ordering::Less => index = middle + 1,
                std::cmp::Ordering::Equal => return (Place { chunk, index: middle }, Some(value)),
                std::cmp::Ordering::Greater => end = middle,
            }
        }
        (Place { chunk, index }, None)
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        // Runs often ask maps that are empty, and this check is inlined.
        if self.len == 0 { None } else { self.find(key).1 }
    }

    pub(crate) fn get_key<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&K>
    where
        K: Borrow<Q>,
    {
        let (Place { chunk, index }, Some(_)) = self.find(key) else { return None };
        Some(&self.chunk(chunk)[index].0)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (place, Some(_)) = self.find(key) else { return None };
        Some(self.value_mut(place))
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            (place, Some(_)) => Some(mem::replace(self.value_mut(place), value)),
            (place, None) => {
                self.insert_at(place, key, value);
                None
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        if self.len == 0 {
            return None;
        }
        let (place, Some(_)) = self.find(key) else { return None };
        Some(self.remove_at(place).1)
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let (place, missing) = match self.find(&key) {
            (place, Some(_)) => (place, None),
            (place, None) => (place, Some(key)),
        };
        Entry { map: self, place, missing }
    }

    /// Unlike that of `BTreeMap`, a range that ends before it begins is empty.
    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V> {
        self.bounded(range.start_bound(), range.end_bound())
    }

    fn bounded(&self, start: Bound<&K>, end: Bound<&K>) -> Iter<'_, K, V> {
        let start = match start {
            Bound::Included(key) => self.find(key).0,
            Bound::Excluded(key) => self.after(key),
            Bound::Unbounded => Place { chunk: 0, index: 0 },
        };
        let end = match end {
            Bound::Included(key) => self.after(key),
            Bound::Excluded(key) => self.find(key).0,
            Bound::Unbounded => Place { chunk: self.earlier.len(), index: self.last.len() },
        };
        self.between(start, if end < start { start } else { end })
    }

    fn after(&self, key: &K) -> Place {
        match self.find(key) {
            (Place { chunk, index }, Some(_)) => Place { chunk, index: index + 1 },
            (place, None) => place,
        }
    }

    /// Removes and returns the entries from `key` on.
    pub fn split_off(&mut self, key: &K) -> Self {
        let Place { chunk, index } = self.find(key).0;
        let kept = self.between(Place { chunk: 0, index: 0 }, Place { chunk, index }).len();
        let upper = self.chunk_mut(chunk).split_off(index);
        let lower = mem::replace(self.chunk_mut(chunk), upper);
        let (earlier, last) = (self.earlier.split_off(chunk), mem::replace(&mut self.last, lower));
        let rest = Self { earlier, last, len: mem::replace(&mut self.len, kept) - kept };
        self.tidy(chunk);
        rest
    }
}

/// The place of a key, whether or not the map has it.
pub struct Entry<'a, K, V> {
    map: &'a mut OrderedMap<K, V>,
    place: Place,
    missing: Option<K>,
}

impl<'a, K, V> Entry<'a, K, V> {
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if self.missing.is_none() {
            change(self.map.value_mut(self.place));
        }
        self
    }

    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self.missing {
            Some(key) => self.map.insert_at(self.place, key, make()),
            None => self.map.value_mut(self.place),
        }
    }

    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Debug, V: Debug> Debug for OrderedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for OrderedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().zip(other).all(|(one, other)| one == other)
    }
}

impl<K: Eq, V: Eq> Eq for OrderedMap<K, V> {}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for OrderedMap<K, V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for OrderedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for OrderedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for OrderedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for OrderedMap<K, V> {
    type Item = (K, V);
    type IntoIter = std::vec::IntoIter<(K, V)>;

    fn into_iter(mut self) -> Self::IntoIter {
        let mut all = mem::take(self.chunk_mut(0));
        for chunk in 1..=self.earlier.len() {
            all.append(&mut mem::take(self.chunk_mut(chunk)));
        }
        all.into_iter()
    }
}

impl<'a, K, V> IntoIterator for &'a OrderedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut OrderedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

#[cfg(test)]
impl<K, V> OrderedMap<K, V> {
    pub(crate) fn assert_invariants(&self) {
        let sizes = || (0..=self.earlier.len()).map(|chunk| self.chunk(chunk).len());
        assert_eq!(sizes().sum::<usize>(), self.len);
        assert!(sizes().all(|size| (1..=CHUNK).contains(&size)) || self.earlier.is_empty() && self.len == 0);
    }
}
