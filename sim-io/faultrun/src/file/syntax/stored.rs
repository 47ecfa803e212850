//! Rewrites the text beyond the YAML standard that stored cluster files may have, and the parser refuses.
//!
//! | form | rewritten as |
//! |---|---|
//! | a control character, such as the escape of a colour | a stand-in, which is replaced again in the value |
//! | `\|` or `>` at the start of a word in brackets | the same |
//! | an alias of an anchor in an earlier document | one list with an item for each document |
//!
//! Invariant: no line changes its number.

use std::collections::BTreeSet;

use saphyr_parser::ScanError;

/// A stand-in is this far above its character, in the last plane of Unicode, which is for private use.
const STAND_IN_OFFSET: u32 = 0x10_0000;

#[derive(Default)]
pub(super) struct Rewrites {
    /// The characters that have a stand-in.
    replaced: BTreeSet<char>,
    /// Whether the text has become a list of its documents.
    pub(super) is_list: bool,
}

impl Rewrites {
    pub(super) fn without_controls(&mut self, text: &str) -> String {
        let is_control = |letter: char| {
            matches!(letter, '\u{fffe}' | '\u{ffff}') || letter.is_control() && !"\t\n\u{85}".contains(letter)
        };
        text.chars().map(|letter| if is_control(letter) { self.replace(letter) } else { letter }).collect()
    }

    /// `None` if `error` has another cause.
    pub(super) fn repair(&mut self, text: &str, error: &ScanError) -> Option<String> {
        match error.info() {
            "unexpected character: `|'" | "unexpected character: `>'" => {
                let lines_before = text.split_inclusive('\n').take(error.marker().line().checked_sub(1)?);
                let line_start: usize = lines_before.map(str::len).sum();
                let (offset, letter) = text[line_start..].char_indices().nth(error.marker().col())?;

                let (before, after) = text.split_at(line_start + offset);
                let after = after.strip_prefix(['|', '>'])?;
                Some(format!("{before}{}{after}", self.replace(letter)))
            }
            "while parsing node, found unknown anchor" if !self.is_list => {
                let list = as_list(text)?;
                self.is_list = true;
                Some(list)
            }
            _ => None,
        }
    }

    /// Returns a scalar as the file has it.
    pub(super) fn original(&self, scalar: &str) -> String {
        self.replaced
            .iter()
            .fold(scalar.to_owned(), |scalar, letter| scalar.replace(stand_in(*letter), &letter.to_string()))
    }

    fn replace(&mut self, letter: char) -> char {
        self.replaced.insert(letter);
        stand_in(letter)
    }
}

fn stand_in(letter: char) -> char {
    char::from_u32(STAND_IN_OFFSET + u32::from(letter))
        .expect("only characters of the first plane are replaced")
}

/// `None` if the text has no mark between documents.
fn as_list(text: &str) -> Option<String> {
    text.lines().find_map(after_mark)?;

    let mut list = String::new();
    for line in text.split_inclusive('\n') {
        let margin = if list.is_empty() { "- " } else { "  " };
        match after_mark(line) {
            Some(rest) => list.extend(["- ", rest]),
            // A directive, such as `%YAML 1.2`.
            None if line.starts_with('%') => list.extend([margin, "#", line]),
            None => list.extend([margin, line]),
        }
    }
    Some(list)
}

/// The rest of a line that begins or ends a document.
fn after_mark(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---").or_else(|| line.strip_prefix("..."))?;
    (rest.is_empty() || rest.starts_with([' ', '\t', '\n'])).then_some(rest)
}
