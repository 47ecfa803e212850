//! Finds the lines that readers look for at any distance, such as a title or a summary.
//!
//! Invariant: the output is read once for each kind of such lines, however many readers ask.

use std::cell::RefCell;
use std::collections::BTreeMap;

/// A kind of lines. It must be a `static`, since its address identifies it.
pub(super) enum Landmark {
    Any(fn(&str) -> bool),
    /// Each has a key, such as the name of a test.
    Keyed(fn(&str) -> Option<&str>),
}

impl Landmark {
    fn key<'a>(&self, line: &'a str) -> Option<&'a str> {
        match self {
            Self::Any(is_one) => is_one(line).then_some(""),
            Self::Keyed(key) => key(line),
        }
    }
}

/// The indices of lines in ascending order, by their keys.
type Places = BTreeMap<String, Vec<usize>>;

/// The landmarks of one output.
#[derive(Default)]
pub(super) struct Landmarks(RefCell<BTreeMap<*const Landmark, Places>>);

impl Landmarks {
    /// The nearest lines of a kind before and after that with `index`.
    pub(super) fn around(
        &self,
        lines: &[&str],
        index: usize,
        kind: &'static Landmark,
        key: &str,
    ) -> [Option<usize>; 2] {
        let mut all = self.0.borrow_mut();
        let places = all.entry(kind).or_insert_with(|| {
            let mut places = Places::new();
            for (index, line) in lines.iter().enumerate() {
                if let Some(key) = kind.key(line) {
                    places.entry(key.to_owned()).or_default().push(index);
                }
            }
            places
        });

        let places = places.get(key).map_or(&[][..], Vec::as_slice);
        let (earlier, rest) = places.split_at(places.partition_point(|place| *place < index));
        [earlier.last().copied(), rest.iter().copied().find(|place| *place > index)]
    }
}
