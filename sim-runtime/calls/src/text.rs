//! Makes the user's text fit for one line of a story.

use std::borrow::Cow;
use std::fmt::Write;

/// A name from a declaration, or from the text of a sequence.
pub(crate) type Name = Cow<'static, str>;

/// Escapes what could end a line or control a terminal.
pub(crate) fn printable(text: String) -> String {
    let is_unsafe = |letter: char| {
        letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(is_unsafe) {
        return text;
    }

    let mut escaped = String::new();
    for letter in text.chars() {
        if is_unsafe(letter) {
            escaped.extend(letter.escape_default());
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

/// The start of `text` with at most `most_letters`, and a mark if that is not all.
pub(crate) fn start_of(text: &str, most_letters: usize) -> (&str, &'static str) {
    let cut = if text.len() > most_letters { text.char_indices().nth(most_letters) } else { None };
    cut.map_or((text, ""), |(end, _)| (&text[..end], ".."))
}

/// The same, made printable.
pub(crate) fn excerpt(text: &str, most_letters: usize) -> String {
    let (start, mark) = start_of(text, most_letters);
    printable(format!("{start}{mark}"))
}

/// A number with commas between its thousands.
pub(crate) fn grouped(number: u64) -> String {
    if number < 1_000 {
        return number.to_string();
    }
    let mut text = grouped(number / 1_000);
    let _ = write!(text, ",{:03}", number % 1_000);
    text
}

/// "1 sequence", "2,000 sequences".
pub(crate) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(number), if number == 1 { "" } else { "s" })
}
