//! Shows a statement of SQL without its texts, which may be secrets.

use sim_runtime::secrets;

use crate::plan::markers::has_marker;

/// `statement` on one line, without comments. Only the texts that the client has made up stay.
pub(super) fn without_texts(statement: &str) -> String {
    let mut shown = String::new();
    let mut rest = statement;

    while let Some(first) = rest.chars().next() {
        let has_escapes = shown.ends_with(['E', 'e']) && !ends_in_word(&shown[..shown.len() - 1]);
        let tag = dollar_tag(rest).filter(|_| !ends_in_word(&shown));

        let (length, replacement) = match (first, tag) {
            ('\'', _) => (quoted_length(rest, has_escapes), Some("'..'")),
            ('"' | '`', _) => (quoted_length(rest, false), None),
            (_, Some(tag)) => (length_until(rest, tag.len(), tag), Some("'..'")),
            _ if rest.starts_with("--") => (length_until(rest, 2, "\n"), Some(" ")),
            _ if rest.starts_with("/*") => (length_until(rest, 2, "*/"), Some(" ")),
            _ => (first.len_utf8(), None),
        };

        let (token, later) = rest.split_at(length);
        shown += replacement.filter(|_| !has_marker(token)).unwrap_or(token);
        rest = later;
    }
    let masked = secrets::current().masked(&shown).into_owned();
    Vec::from_iter(masked.split_whitespace()).join(" ")
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn ends_in_word(text: &str) -> bool {
    text.ends_with(is_of_word)
}

/// The `$$` or `$body$` with which `text` begins.
fn dollar_tag(text: &str) -> Option<&str> {
    let (name, _) = text.strip_prefix('$')?.split_once('$')?;
    let is_name = name.chars().all(is_of_word) && !name.starts_with(|it: char| it.is_ascii_digit());
    is_name.then(|| &text[..name.len() + 2])
}

/// The length of `text` up to the end of the first `ending` after `start`, or else its whole length.
fn length_until(text: &str, start: usize, ending: &str) -> usize {
    text[start..].find(ending).map_or(text.len(), |at| start + at + ending.len())
}

/// The length of the text or name in quotes with which `text` begins.
fn quoted_length(text: &str, has_escapes: bool) -> usize {
    let bytes = text.as_bytes();
    let quote = bytes[0];

    let mut at = 1;
    while let Some(&byte) = bytes.get(at) {
        let is_doubled = byte == quote && bytes.get(at + 1) == Some(&quote);
        if is_doubled || has_escapes && byte == b'\\' {
            at += 1;
        } else if byte == quote {
            return at + 1;
        }
        at += 1;
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_apostrophe_inverts_texts_and_code() {
        for (statement, expected) in [
            (
                r#"insert into t ("it's", `b'`) values ('x', 'y')"#,
                r#"insert into t ("it's", `b'`) values ('..', '..')"#,
            ),
            ("-- it's\nselect /* Ann's */ 'x''y', 'frq00001'", "select '..', 'frq00001'"),
            (r"select E'x\'y', date'z\', 'é'", "select E'..', date'..', '..'"),
            ("select $1, $a$it's$a$, $$x$$, 'cut", "select $1, '..', '..', '..'"),
        ] {
            assert_eq!(without_texts(statement), expected);
        }
    }
}
