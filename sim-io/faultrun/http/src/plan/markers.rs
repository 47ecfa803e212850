//! The words by which the client recognises its own items.

use super::request::MARKER_BYTES;

/// A marker has this prefix and five digits.
pub(crate) const PREFIX: &str = "frq";

pub(crate) fn marker(number: u64) -> String {
    format!("{PREFIX}{number:05}")
}

/// Whether `text` begins with a marker.
pub(crate) fn is_marker(text: &str) -> bool {
    let digits = text.get(PREFIX.len()..MARKER_BYTES as usize);
    text.starts_with(PREFIX) && digits.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))
}

pub(crate) fn has_marker(text: &str) -> bool {
    markers_in(text).next().is_some()
}

pub(crate) fn markers_in(text: &str) -> impl Iterator<Item = &str> {
    let rests = text.match_indices(PREFIX).map(|(at, _)| &text[at..]);
    rests.filter(|rest| is_marker(rest)).map(|rest| &rest[..MARKER_BYTES as usize])
}
