//! Finds the value of an operation in the bytes of a message: as text, or as text within base64.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

/// A shorter value occurs in many messages by chance.
const SHORTEST_VALUE: usize = 3;
/// A shorter run of its characters is more likely a word.
const SHORTEST_BASE64: usize = 16;
/// A word of hexadecimal digits that is longer than the value by more than this is a hash or an id.
const AROUND_VALUE: usize = 2;

/// Whether a value is distinct enough to be looked for.
pub(super) fn is_telling(value: &str) -> bool {
    value.len() >= SHORTEST_VALUE && value.contains(|c: char| c.is_ascii_digit())
}

pub(super) fn has_value(bytes: &[u8], value: &str) -> bool {
    let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    let mut runs = bytes.split(|byte| !is_base64(byte)).filter(|run| run.len() >= SHORTEST_BASE64);
    has_text(bytes, value) || runs.any(|run| has_text(&from_base64(run), value))
}

/// Whether the bytes have the value, and not as part of a longer number, a fraction, a hash, or a length of RESP.
pub(super) fn has_text(bytes: &[u8], value: &str) -> bool {
    let is_alone = |at: usize| {
        let (before, after) = (&bytes[..at], &bytes[at + value.len()..]);
        let is_hex = |byte: &&u8| byte.is_ascii_hexdigit();
        let around = before.iter().rev().take_while(is_hex).count() + after.iter().take_while(is_hex).count();
        around <= AROUND_VALUE
            && !matches!(before, [.., b'0'..=b'9'] | [.., b'0'..=b'9', b'.'] | [.., b'\n', b'$'])
            && !after.first().is_some_and(u8::is_ascii_digit)
    };
    !value.is_empty()
        && bytes
            .windows(value.len())
            .enumerate()
            .any(|(at, window)| window == value.as_bytes() && is_alone(at))
}

/// A run may be cut off anywhere, and its padding is not part of it.
fn from_base64(run: &[u8]) -> Vec<u8> {
    const LENIENT: GeneralPurpose =
        GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

    // One letter after the last group of four holds less than a byte.
    let len = run.len() - usize::from(run.len() % 4 == 1);
    LENIENT.decode(&run[..len]).expect("a run has only letters of base64")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_found_as_text_and_in_base64_but_not_within_other_numbers() {
        for text in ["1012", "job:1012", "\x04a1012\x12", r#"{"body": "W1sxMDEyXSwge30sIHt9XQ=="}"#] {
            assert!(has_value(text.as_bytes(), "1012"), "{text}");
        }
        for text in
            ["", "10120", "21012", "0.1012", "9fe1012abc", "*1\r\n$1012\r\n", "W1sxMDEzXSwge30sIHt9XQ=="]
        {
            assert!(!has_value(text.as_bytes(), "1012"), "{text}");
        }
        for len in SHORTEST_BASE64..=22 {
            assert!(has_value(&b"W1sxMDEyXSwge30sIHt9XQ"[..len], "1012"), "cut after {len} letters");
        }
    }
}
