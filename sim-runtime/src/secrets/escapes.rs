//! Undoes the escapes of URLs, string literals and markup, and remembers where they were.
//!
//! Encoders disagree on which characters they escape, and how. So no list of the encoded forms of a secret is complete, but one
//! decoder reads them all.

use std::ops::Range;

/// The length of a pair of surrogates, such as `\ud83d\ude00`.
const LONGEST_ESCAPE_BYTES: usize = 12;

pub(super) const SCHEMES: [Scheme; 3] = [
    Scheme { introducer: b'%', read: percent },
    Scheme { introducer: b'\\', read: backslash },
    Scheme { introducer: b'&', read: entity },
];

pub(super) struct Scheme {
    introducer: u8,
    /// Reads the bytes after the introducer. Returns their meaning, and how many belong to the escape.
    read: fn(&[u8]) -> Option<(Unit, usize)>,
}

enum Unit {
    Byte(u8),
    Char(char),
}

#[derive(Default)]
pub(super) struct Unescaped {
    pub(super) bytes: Vec<u8>,
    /// The end of each escape, in `bytes` and in the original.
    ends: Vec<(usize, usize)>,
}

impl Scheme {
    /// Returns `None` if `text` has no such escape. A text that `is_cut` can end within one, which is dropped.
    pub(super) fn undo(&self, text: &[u8], is_cut: bool) -> Option<Unescaped> {
        let mut plain = Unescaped::default();
        let mut done = 0;
        for (at, _) in text.iter().enumerate().filter(|(_, byte)| **byte == self.introducer) {
            let rest = &text[at + 1..];
            let escape = (self.read)(rest);
            let may_be_cut = is_cut && rest.len() < LONGEST_ESCAPE_BYTES;
            if at < done || (escape.is_none() && !may_be_cut) {
                continue;
            }

            plain.bytes.extend_from_slice(&text[done..at]);
            match escape {
                Some((Unit::Byte(byte), _)) => plain.bytes.push(byte),
                Some((Unit::Char(letter), _)) => plain.bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
                None => {}
            }
            done = escape.map_or(text.len(), |(_, length)| at + 1 + length);
            plain.ends.push((plain.bytes.len(), done));
        }
        if done == 0 {
            return None;
        }

        plain.bytes.extend_from_slice(&text[done..]);
        Some(plain)
    }
}

impl Unescaped {
    /// The place in the original of these whole characters.
    pub(super) fn origin(&self, place: Range<usize>) -> Range<usize> {
        let origin = |at: usize| {
            let earlier = &self.ends[..self.ends.partition_point(|(end, _)| *end <= at)];
            earlier.last().map_or(at, |(end, original)| original + (at - end))
        };
        origin(place.start)..origin(place.end)
    }
}

fn number(digits: &[u8], radix: u32) -> Option<u32> {
    u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()
}

fn byte(digits: &[u8], radix: u32) -> Option<Unit> {
    u8::try_from(number(digits, radix)?).ok().map(Unit::Byte)
}

fn character(digits: &[u8], radix: u32) -> Option<Unit> {
    char::from_u32(number(digits, radix)?).map(Unit::Char)
}

fn before(text: &[u8], end: u8) -> Option<&[u8]> {
    Some(&text[..text.iter().take(LONGEST_ESCAPE_BYTES).position(|byte| *byte == end)?])
}

fn percent(text: &[u8]) -> Option<(Unit, usize)> {
    Some((byte(text.get(..2)?, 16)?, 2))
}

/// Reads the escapes of JSON, C, Python, Go, Rust, MySQL and shells.
fn backslash(text: &[u8]) -> Option<(Unit, usize)> {
    Some(match text {
        [b'u', b'{', rest @ ..] => {
            let digits = before(rest, b'}')?;
            (character(digits, 16)?, digits.len() + 3)
        }
        [b'u', ..] => {
            let unit = |at: usize| Some(number(text.get(at..at + 4)?, 16)? as u16);
            let letter = char::decode_utf16([1, 7].into_iter().map_while(unit)).next()?.ok()?;
            (Unit::Char(letter), 6 * letter.len_utf16() - 1)
        }
        [b'U', ..] => (character(text.get(1..9)?, 16)?, 9),
        [b'x', ..] => (byte(text.get(1..3)?, 16)?, 3),
        [b'0'..=b'3', ..] => (byte(text.get(..3)?, 8)?, 3),
        [b'n', ..] => (Unit::Byte(b'\n'), 1),
        [b'r', ..] => (Unit::Byte(b'\r'), 1),
        [b't', ..] => (Unit::Byte(b'\t'), 1),
        [other, ..] if other.is_ascii_punctuation() || *other == b' ' => (Unit::Byte(*other), 1),
        _ => return None,
    })
}

fn entity(text: &[u8]) -> Option<(Unit, usize)> {
    let name = before(text, b';')?;
    let unit = match name {
        b"amp" => Unit::Byte(b'&'),
        b"lt" => Unit::Byte(b'<'),
        b"gt" => Unit::Byte(b'>'),
        b"quot" => Unit::Byte(b'"'),
        b"apos" => Unit::Byte(b'\''),
        [b'#', b'x' | b'X', digits @ ..] => character(digits, 16)?,
        [b'#', digits @ ..] => character(digits, 10)?,
        _ => return None,
    };
    Some((unit, name.len() + 1))
}
