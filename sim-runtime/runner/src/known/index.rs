//! Finds all patterns in a text, in a time that hardly depends on their number.
//!
//! Of the patterns with which a text begins, the longest is the last one that does not sort after that text. An automaton would
//! search faster, but tests build this crate without optimisation, and each of their processes would have to construct it.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

/// Patterns, each with a number.
#[derive(Clone, Debug)]
pub(super) struct Index {
    /// Invariant: no key is empty.
    places: BTreeMap<Vec<u8>, usize>,
    is_first_byte: [bool; 256],
}

impl Default for Index {
    fn default() -> Self {
        Self { places: BTreeMap::new(), is_first_byte: [false; 256] }
    }
}

impl Index {
    pub(super) fn insert(&mut self, pattern: &str, place: usize) {
        self.is_first_byte[usize::from(pattern.as_bytes()[0])] = true;
        self.places.insert(pattern.into(), place);
    }

    pub(super) fn place_of(&self, pattern: &str) -> Option<usize> {
        self.places.get(pattern.as_bytes()).copied()
    }

    /// The number of a pattern for each of its occurrences.
    pub(super) fn find_in(&self, text: &str) -> Vec<usize> {
        let text = text.as_bytes();
        let mut found = Vec::new();
        for start in (0..text.len()).filter(|start| self.is_first_byte[usize::from(text[*start])]) {
            let mut rest = &text[start..];
            while let Some((pattern, place)) =
                self.places.range::<[u8], _>((Unbounded, Included(rest))).next_back()
            {
                let common = pattern.iter().zip(rest).take_while(|(one, other)| one == other).count();
                if common == pattern.len() {
                    found.push(*place);
                }
                rest = &rest[..common.min(pattern.len() - 1)];
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn it_finds_what_a_search_for_each_pattern_finds() {
        let mut random = Stream::derive(1, "index");
        let mut text = |most: u64| {
            let len = 1 + random.below(most);
            String::from_iter((0..len).map(|_| ['a', 'b', 'é'][random.below(3) as usize]))
        };
        for _ in 0..300 {
            let mut patterns = Vec::from_iter((0..12).map(|_| text(5)));
            patterns.sort();
            patterns.dedup();
            let mut index = Index::default();
            patterns.iter().enumerate().for_each(|(place, pattern)| index.insert(pattern, place));

            let text = text(20);
            let found = index.find_in(&text);
            for (place, pattern) in patterns.iter().enumerate() {
                assert_eq!(found.contains(&place), text.contains(pattern), "{pattern} in {text}");
            }
        }
    }
}
