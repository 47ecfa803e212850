//! What a read of the store gives, in a form that can leave its process.

use std::fmt::{self, Debug, Write};
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};
use sim_io::runtime::words::{counted, listed, shortened};

use super::digest;
use super::raft::Seen;

const SHOWN_ITEMS: usize = 5;
const SHOWN_LETTERS: usize = 48;
/// Of a long text or list of bytes within an item. A value of `Call::bytes` has told its call by then.
const SHOWN_BYTES: usize = 12;
/// Of the value of an item. Each read keeps them, and a process sends them.
const KEPT_BYTES: usize = 64 << 10;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Contents {
    Items(Vec<Item>),
    Log(Seen),
}

impl Contents {
    pub(super) fn items(&self) -> &[Item] {
        match self {
            Self::Items(items) => items,
            Self::Log(_) => unreachable!("a model judges the log of a Raft"),
        }
    }

    /// A further sentence on the first difference from `other`. It is empty if the texts of both contents show that difference.
    pub(super) fn hidden_difference(&self, other: &Self) -> String {
        let mut pairs = self.items().iter().zip(other.items()).enumerate();
        match pairs.find(|(_, (item, other))| !item.is_like(other)) {
            Some((_, (item, other))) if item.text == other.text => item.difference(other),
            Some((index, (item, other))) if index >= SHOWN_ITEMS => {
                format!(". Item {} is {} in place of {}", index + 1, item.text, other.text)
            }
            _ => String::new(),
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Items(items) if items.is_empty() => f.write_str("no item"),
            Self::Items(items) => {
                let texts = items.iter().map(|item| item.text.clone());
                write!(f, "{}: {}", counted(items.len() as u64, "item"), listed(texts, SHOWN_ITEMS))
            }
            Self::Log(seen) => fmt::Display::fmt(seen, f),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Item {
    digest: u64,
    /// The beginning of its `Debug` text.
    pub(super) text: String,
    /// The longest text or list of bytes within it, with one character for each byte. `Hash` gives these at once, whereas `Debug` would
    /// format each byte at each read.
    value: String,
}

impl Item {
    pub(super) fn of(value: &(impl Hash + Debug)) -> Self {
        let mut start = Start(String::new());
        // The error only ends the formatting of a long value.
        let is_whole = write!(start, "{value:?}").is_ok();
        let mut longest = Longest::default();
        value.hash(&mut longest);
        Self { digest: digest(value), text: readable(&start.0, is_whole), value: longest.into_text() }
    }

    /// A further sentence on how it differs from an item with the same text.
    pub(super) fn difference(&self, other: &Self) -> String {
        let place = if self.value == other.value {
            "in a part that is not shown".to_owned()
        } else {
            let equal = self.value.chars().zip(other.value.chars()).take_while(|(one, other)| one == other);
            let offset = equal.count();
            format!(
                "from byte {offset} of their value on: {} in place of {}",
                self.at(offset),
                other.at(offset)
            )
        };
        format!(". The two items {} differ {place}", self.text)
    }

    /// The bytes of its value from `offset` on.
    fn at(&self, offset: usize) -> String {
        let bytes = Vec::from_iter(self.value.chars().skip(offset).map(|letter| letter as u8));
        match bytes.split_at_checked(SHOWN_BYTES) {
            _ if bytes.is_empty() => "its end".to_owned(),
            Some((shown, [_, ..])) => format!("\"{}...\"", shown.escape_ascii()),
            _ => format!("\"{}\"", bytes.escape_ascii()),
        }
    }

    /// Its text can show an address, or something else that `Hash` leaves out.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

pub(super) fn are_alike(one: &[Item], other: &[Item]) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| one.is_like(other))
}

/// Takes the longest slice that a value hashes.
#[derive(Default)]
struct Longest(Vec<u8>);

impl Longest {
    fn into_text(self) -> String {
        if self.0.is_ascii() {
            String::from_utf8(self.0).expect("it is ASCII")
        } else {
            self.0.into_iter().map(char::from).collect()
        }
    }
}

impl Hasher for Longest {
    fn write(&mut self, bytes: &[u8]) {
        let kept = &bytes[..bytes.len().min(KEPT_BYTES)];
        if kept.len() > self.0.len() {
            self.0 = kept.to_vec();
        }
    }

    /// The length of a list is no value.
    fn write_usize(&mut self, _: usize) {}

    fn finish(&self) -> u64 {
        0
    }
}

/// Takes the beginning of a text.
struct Start(String);

impl Write for Start {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        const MOST_BYTES: usize = 2 * SHOWN_LETTERS;
        let room = text.floor_char_boundary(MOST_BYTES - self.0.len());
        self.0.push_str(&text[..room]);
        if room < text.len() { Err(fmt::Error) } else { Ok(()) }
    }
}

/// Shows lists of printable bytes as text.
fn readable(debug: &str, is_whole: bool) -> String {
    let mut parts = debug.split('[');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (list, rest) = part.split_once(']').unwrap_or((part, ""));
        let numbers = list.split(", ").take(SHOWN_BYTES + 1);
        let letters =
            numbers.map_while(|number| number.parse().ok().filter(|byte| (b' '..=b'~').contains(byte)));
        let letters = String::from_iter(letters.map(char::from));

        let is_all = letters.len() == list.split(", ").count() && part.contains(']');
        if letters.len() > SHOWN_BYTES || is_all && letters.len() > 1 {
            let _ = write!(text, "b{:?}{rest}", shortened(&letters, SHOWN_BYTES));
        } else {
            let _ = write!(text, "[{part}");
        }
    }
    let has_mark = text.ends_with("...\"");
    shortened(&if is_whole || has_mark { text } else { text + "..." }, SHOWN_LETTERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_shown_as_text_and_long_items_are_cut() {
        let long = b"value@3 abcdefghijklmnopqrstuvwxyz".repeat(100);
        assert_eq!(Item::of(&(b"k1".to_vec(), &long)).text, r#"(b"k1", b"value@3 abcd...""#);
        assert_eq!(Item::of(&[1, 2, 300]).text, "[1, 2, 300]");
        assert_eq!(Item::of(&"é".repeat(500)).text.chars().count(), SHOWN_LETTERS + 3);
        assert!(!Item::of(&long).is_like(&Item::of(&&long[..3_000])));
    }

    #[test]
    fn a_difference_that_the_texts_hide_is_told() {
        let long = "abcdefghij".repeat(100);
        let of = |value: &[u8], last: u8| {
            let numbers = [1, 2, 3, 4, 5, last].map(|number| Item::of(&number));
            Contents::Items([&[Item::of(&("key", value, last > 7))], &numbers[..]].concat())
        };
        let expected = of(long.as_bytes(), 6);
        let told = |value: &[u8], last| of(value, last).hidden_difference(&expected);

        let damaged = [&long.as_bytes()[..998], &[0xff, 0]].concat();
        assert!(told(&damaged, 6).ends_with(r#"byte 998 of their value on: "\xff\x00" in place of "ij""#));
        assert!(
            told(&damaged[..500], 6)
                .ends_with(r#"500 of their value on: its end in place of "abcdefghijab...""#)
        );
        assert!(told(long.as_bytes(), 8).ends_with("differ in a part that is not shown"));
        assert_eq!(told(long.as_bytes(), 7), ". Item 7 is 7 in place of 6");
        assert_eq!(told(b"other", 6), "");
    }
}
