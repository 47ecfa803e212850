//! Reads text files as editors and shells save them: UTF-8, or UTF-8 or UTF-16 with a byte order mark.

use std::io::{self, ErrorKind};
use std::path::Path;

/// Returns the text of a file, without its byte order mark.
#[expect(clippy::disallowed_methods, reason = "the file is a real one")]
pub fn read_text(file: &Path) -> io::Result<String> {
    decode(&std::fs::read(file)?)
        .ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "expected text in UTF-8 or UTF-16"))
}

/// The same for its bytes. `None` if they are no such text.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    (!is_malformed).then(|| text.into_owned())
}
