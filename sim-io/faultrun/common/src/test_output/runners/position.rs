//! A line of the output with its surroundings, and the parts of lines that several runners share.

use super::landmarks::{Landmark, Landmarks};

/// The report of a failure is searched this far.
pub(super) const REPORT_LINES: usize = 400;

#[derive(Copy, Clone)]
pub(super) struct Position<'a, 'm> {
    /// The whole output.
    lines: &'a [&'a str],
    pub(super) index: usize,
    landmarks: &'m Landmarks,
}

impl<'a, 'm> Position<'a, 'm> {
    pub(super) fn new(lines: &'a [&'a str], index: usize, landmarks: &'m Landmarks) -> Self {
        Self { lines, index, landmarks }
    }

    /// The nearest earlier line of a kind.
    pub(super) fn earlier(self, kind: &'static Landmark) -> Option<Self> {
        self.earlier_with(kind, "")
    }

    /// The same among those with this key.
    pub(super) fn earlier_with(self, kind: &'static Landmark, key: &str) -> Option<Self> {
        let [index, _] = self.landmarks.around(self.lines, self.index, kind, key);
        Some(Self { index: index?, ..self })
    }

    /// The nearest later line of a kind.
    pub(super) fn later(self, kind: &'static Landmark) -> Option<Self> {
        let [_, index] = self.landmarks.around(self.lines, self.index, kind, "");
        Some(Self { index: index?, ..self })
    }

    /// Whether both can belong to one report.
    pub(super) fn is_near(self, other: Self) -> bool {
        self.index.abs_diff(other.index) <= REPORT_LINES
    }

    /// The lines between an `earlier` one and this one, or none.
    pub(super) fn since(self, earlier: Option<Self>) -> &'a [&'a str] {
        earlier.map_or(&[], |earlier| &self.lines[earlier.index + 1..self.index])
    }

    pub(super) fn line(self) -> &'a str {
        self.lines[self.index]
    }

    /// Empty at the start of the output.
    pub(super) fn previous(self) -> &'a str {
        self.before().last().unwrap_or(&"")
    }

    /// Empty at the end of the output.
    pub(super) fn next(self) -> &'a str {
        self.rest().first().unwrap_or(&"")
    }

    /// All earlier lines. A search in them must end at the previous line of its own kind, or else use a [`Landmark`].
    pub(super) fn before(self) -> &'a [&'a str] {
        &self.lines[..self.index]
    }

    /// All later lines. The same holds for them.
    pub(super) fn rest(self) -> &'a [&'a str] {
        &self.lines[self.index + 1..]
    }

    /// The earlier lines that can belong to a report.
    pub(super) fn above(self) -> &'a [&'a str] {
        tail(self.before(), REPORT_LINES)
    }

    /// The later lines that can belong to a report.
    pub(super) fn below(self) -> &'a [&'a str] {
        head(self.rest(), REPORT_LINES)
    }

    /// The lines that are indented below this one.
    pub(super) fn nested(self) -> &'a [&'a str] {
        let depth = indentation(self.line());
        until(self.below(), |line| indentation(line) <= depth)
    }
}

pub(super) fn head<T>(items: &[T], count: usize) -> &[T] {
    &items[..items.len().min(count)]
}

pub(super) fn tail<T>(items: &[T], count: usize) -> &[T] {
    &items[items.len().saturating_sub(count)..]
}

/// The lines before the first one that `is_end`, or all of them.
pub(super) fn until<'a>(lines: &'a [&'a str], is_end: impl Fn(&str) -> bool) -> &'a [&'a str] {
    &lines[..lines.iter().position(|line| is_end(line)).unwrap_or(lines.len())]
}

/// The lines after the last one that `is_title`, or none.
pub(super) fn section<'a>(lines: &'a [&'a str], is_title: impl Fn(&str) -> bool) -> &'a [&'a str] {
    lines.iter().rposition(|line| is_title(line)).map_or(&[], |index| &lines[index + 1..])
}

pub(super) fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

pub(super) fn starts_with_any(line: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| line.starts_with(prefix))
}

pub(super) fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}

/// The `text` of `  7) text`.
pub(super) fn numbered(line: &str) -> Option<&str> {
    let line = line.trim_start();
    let rest = line.trim_start_matches(|letter: char| letter.is_ascii_digit());
    rest.strip_prefix(") ").filter(|_| rest.len() < line.len())
}
