//! Quotes the words of the commands that reports print.
//!
//! `shlex` does not serve here. It leaves control characters in a word, and a report cannot print those.

use crate::words::is_unprintable;

/// `text` as one word for a shell, with quotes only if it needs them.
pub fn word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./=,:+".contains(c);
    // zsh replaces `=name` by the path of that program.
    let is_bare = !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain);

    if is_bare { text.to_owned() } else { quoted(text) }
}

/// The command that consists of `words`.
pub fn line<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(words.into_iter().map(word)).join(" ")
}

/// `text` in quotes, on one line.
pub fn quoted(text: &str) -> String {
    if !text.chars().any(is_unprintable) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }

    // A quote is written as a number, so that the word is still only text for a shell that lacks `$'..'`.
    let escape = |byte: u8| match byte {
        b'\n' => r"\n".to_owned(),
        b'\r' => r"\r".to_owned(),
        b' '..=b'~' if !br"'\!".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    };
    format!("$'{}'", String::from_iter(text.bytes().map(escape)))
}
