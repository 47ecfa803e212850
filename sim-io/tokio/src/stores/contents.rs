//! What a read of the store gives, in a form that can leave its process.

use std::fmt::{self, Debug, Write};
use std::hash::Hash;

use serde::{Deserialize, Serialize};
use sim_io::runtime::words::{counted, listed, shortened};

use super::digest;
use super::raft::Seen;

const SHOWN_ITEMS: usize = 5;
const SHOWN_LETTERS: usize = 48;
/// Of a long text or list of bytes within an item. A value of `Call::bytes` has told its call by then.
const SHOWN_BYTES: usize = 12;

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
}

impl Item {
    pub(super) fn of(value: &(impl Hash + Debug)) -> Self {
        let mut start = Start(String::new());
        // The error only ends the formatting of a long value.
        let is_whole = write!(start, "{value:?}").is_ok();
        Self { digest: digest(value), text: readable(&start.0, is_whole) }
    }

    /// Its text can show an address, or something else that `Hash` leaves out.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

pub(super) fn are_alike(one: &[Item], other: &[Item]) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| one.is_like(other))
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
}
