//! Reads text files as editors and shells save them: UTF-8, or UTF-8 or UTF-16 with a byte order mark.

use std::io::{self, ErrorKind};
use std::path::Path;

/// Returns the text of a file, without its byte order mark.
#[expect(clippy::disallowed_methods, reason = "the file is a real one")]
pub(crate) fn read_text(file: &Path) -> io::Result<String> {
    decode(&std::fs::read(file)?)
        .ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "expected text in UTF-8 or UTF-16"))
}

pub(crate) fn decode(bytes: &[u8]) -> Option<String> {
    let utf_16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (pairs, []) => char::decode_utf16(pairs.iter().copied().map(unit)).map(Result::ok).collect(),
        _ => None,
    };
    match bytes {
        [0xff, 0xfe, text @ ..] => utf_16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf_16(text, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => String::from_utf8(text.to_vec()).ok(),
    }
}
