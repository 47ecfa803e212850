//! Indents the lines that Compose accepts and the YAML standard does not.
//!
//! Inside brackets and quotes, Compose's parser lets a line begin in any column. Ours follows the standard, and wants it to the right
//! of its key. Spaces at the beginning of such a line mean nothing, so adding some changes no value and no line number.

use std::collections::BTreeSet;

use saphyr_parser::ScanError;

pub(crate) struct Repairs {
    /// Reaches beyond every key of the text, also after its documents have become a list.
    margin: String,
    /// The first line of each repair, and whether it was that of a quoted scalar.
    made: BTreeSet<(usize, bool)>,
}

impl Repairs {
    pub(crate) fn new(text: &str) -> Self {
        let columns =
            text.lines().map(|line| line.len() - line.trim_start_matches([' ', '-', '?', ':']).len());
        Self { margin: " ".repeat(columns.max().unwrap_or(0) + 4), made: BTreeSet::new() }
    }

    /// `None` if more indentation does not cure `error`.
    pub(crate) fn repair(&mut self, text: &str, error: &ScanError) -> Option<String> {
        let (line, column) = (error.marker().line().checked_sub(1)?, error.marker().col());
        let mut lines: Vec<_> = text.split_inclusive('\n').collect();
        let (indented, is_quoted) = match error.info() {
            "invalid indentation" | "invalid indentation in flow construct" => (line..line + 1, false),
            "invalid indentation in quoted scalar" => {
                let scalar = lines.get(line..)?.iter().flat_map(|line| line.chars()).skip(column);
                (line + 1..line + 1 + line_breaks_in_quotes(scalar)?, true)
            }
            _ => return None,
        };
        let rest = lines.split_off(indented.end.min(lines.len()));
        let middle = lines.split_off(indented.start.min(lines.len()));
        // The caller limits the size, but only of a text that fits in memory.
        let is_small = middle.len().saturating_mul(self.margin.len()) <= super::reading::MAX_FILE_BYTES;
        (is_small && self.made.insert((line, is_quoted))).then(|| {
            lines.extend(middle.into_iter().flat_map(|line| [self.margin.as_str(), line]).chain(rest));
            lines.concat()
        })
    }
}

/// `text` begins with the opening quote.
fn line_breaks_in_quotes(text: impl Iterator<Item = char>) -> Option<usize> {
    let (mut text, mut breaks) = (text.peekable(), 0);
    let quote = text.next()?;
    loop {
        match text.next()? {
            '\n' => breaks += 1,
            '\\' if quote == '"' => breaks += usize::from(text.next()? == '\n'),
            '\'' if quote == '\'' && text.next_if_eq(&'\'').is_some() => {}
            next if next == quote => return Some(breaks),
            _ => {}
        }
    }
}
