//! Sentences that cite records and moments, for readers with and without the table of a story.
//!
//! ```text
//!   full:   n1 went down at 12.000 ms (#7)
//!   brief:  n1 went down at 0.012000 s
//! ```
//!
//! Invariant: both forms are built from the same values, so the quoted words of a program are never taken for a record or a moment.

use std::fmt;
use std::ops::AddAssign;

use sim_runtime::words::{millis, seconds};

/// The number of a record within a sentence: `#7`.
///
/// The sentences of a [`Proof`](super::Proof) are strings, and users' programs write them too. So the notation never changes, and
/// this type both writes and finds it.
#[derive(Copy, Clone, Debug)]
pub(super) struct Mention(pub u64);

impl Mention {
    const MARK: &str = "#";

    /// Splits `text` into pieces, each with the mention that follows it.
    pub(super) fn split(text: &str) -> Vec<(&str, Option<Self>)> {
        let mut pieces = Vec::new();
        let mut done = 0;
        for (start, mark) in text.match_indices(Self::MARK) {
            let before = &text[done..start];
            let after = &text[start + mark.len()..];
            let digits = after.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
            let Ok(record) = digits.parse::<u64>() else { continue };

            // `c2#4` is the name of an operation, and `#007` is a program's own number.
            if !before.ends_with(char::is_alphanumeric) && digits == record.to_string() {
                pieces.push((before, Some(Self(record))));
                done = start + mark.len() + digits.len();
            }
        }
        pieces.push((&text[done..], None));
        pieces
    }
}

impl fmt::Display for Mention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::MARK, self.0)
    }
}

/// A sentence, or a part of one. It is displayed in full.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Cited {
    pub full: String,
    pub brief: String,
    /// In the order in which the full form names them.
    pub records: Vec<u64>,
}

/// Like `format!`, for positional arguments that are text or [`Cited`]. A captured variable is plain text.
macro_rules! cited {
    ($format:literal, $($part:expr),+ $(,)?) => {
        $crate::story::cited::Cited::compose(
            &[$($crate::story::cited::Cited::from($part)),+],
            &|next| format!($format, $({ _ = stringify!($part); next() }),+),
        )
    };
}
pub(super) use cited;

/// Writes a sentence, given a function that returns its next part.
type Template<'a> = dyn Fn(&mut dyn FnMut() -> String) -> String + 'a;

impl Cited {
    /// A mention of a record, in words that only the full form has.
    pub(super) fn aside(record: u64, full: String) -> Self {
        Self { full, brief: String::new(), records: vec![record] }
    }

    /// ` (#7)`, which only the full form has.
    pub(super) fn record(record: u64) -> Self {
        Self::aside(record, format!(" ({})", Mention(record)))
    }

    /// `#7` in both forms, for a sentence that would be incomplete without it.
    pub(super) fn number(record: u64) -> Self {
        Self { records: vec![record], ..Mention(record).to_string().into() }
    }

    pub(super) fn moment(time_ns: u64) -> Self {
        Self { full: millis(time_ns) + " ms", brief: seconds(time_ns), records: Vec::new() }
    }

    pub(super) fn join(parts: Vec<Self>, separator: &str) -> Self {
        parts.into_iter().reduce(|all, part| cited!("{}{separator}{}", all, part)).unwrap_or_default()
    }

    pub(super) fn compose(parts: &[Self], template: &Template<'_>) -> Self {
        let form = |of: fn(&Self) -> &String| {
            let mut texts = parts.iter().map(of).cloned();
            template(&mut || texts.next().unwrap_or_default())
        };
        Self {
            full: form(|part| &part.full),
            brief: form(|part| &part.brief),
            records: parts.iter().flat_map(|part| &part.records).copied().collect(),
        }
    }
}

impl<T: AsRef<str>> From<T> for Cited {
    fn from(text: T) -> Self {
        Self { full: text.as_ref().to_owned(), brief: text.as_ref().to_owned(), records: Vec::new() }
    }
}

impl<T: Into<Self>> AddAssign<T> for Cited {
    fn add_assign(&mut self, more: T) {
        let more: Self = more.into();
        self.full += &more.full;
        self.brief += &more.brief;
        self.records.extend(more.records);
    }
}

impl fmt::Display for Cited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.full)
    }
}
