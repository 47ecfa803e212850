//! Iterators over a part of a chunk, whole chunks, and a part of another.

use std::mem;

/// The entries of an [`OrderedMap`](crate::OrderedMap), or of a range of its keys.
pub struct Iter<'a, K, V> {
    pub(crate) front: &'a [(K, V)],
    pub(crate) middle: &'a [Vec<(K, V)>],
    pub(crate) back: &'a [(K, V)],
}

impl<K, V> Iter<'_, K, V> {
    /// Takes time for each chunk, so it is not the iterator's hint.
    pub(crate) fn len(&self) -> usize {
        self.front.len() + self.middle.iter().map(Vec::len).sum::<usize>() + self.back.len()
    }
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if let ([], [chunk, later @ ..]) = (self.front, self.middle) {
            (self.front, self.middle) = (chunk.as_slice(), later);
        }
        let part = if self.front.is_empty() { &mut self.back } else { &mut self.front };
        let [(key, value), rest @ ..] = *part else { return None };
        *part = rest;
        Some((key, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.front.len() + self.middle.len() + self.back.len(), None)
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if let ([], [earlier @ .., chunk]) = (self.back, self.middle) {
            (self.back, self.middle) = (chunk.as_slice(), earlier);
        }
        let part = if self.back.is_empty() { &mut self.front } else { &mut self.back };
        let [rest @ .., (key, value)] = *part else { return None };
        *part = rest;
        Some((key, value))
    }
}

/// The entries of an [`OrderedMap`](crate::OrderedMap), with values that can be changed.
pub struct IterMut<'a, K, V> {
    pub(crate) front: &'a mut [(K, V)],
    pub(crate) middle: &'a mut [Vec<(K, V)>],
    pub(crate) back: &'a mut [(K, V)],
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front.is_empty() {
            match mem::take(&mut self.middle) {
                [chunk, later @ ..] => (self.front, self.middle) = (chunk.as_mut_slice(), later),
                [] => self.front = mem::take(&mut self.back),
            }
        }
        let [(key, value), rest @ ..] = mem::take(&mut self.front) else { return None };
        self.front = rest;
        Some((key, value))
    }
}
