//! Skips the output of tests that a runner quotes. It can look like a failure, or be that of another runner.

use super::{cpp, python, rust};

/// A part of the output that belongs to tests.
struct Quote {
    starts_after: fn(&str) -> bool,
    ends_at: fn(&str) -> bool,
    /// Whether a line in between is the runner's own.
    is_own: fn(&str) -> bool,
}

const QUOTES: [Quote; 4] = [
    Quote { starts_after: python::is_capture_title, ends_at: python::ends_capture, is_own: |_| false },
    Quote { starts_after: rust::is_capture_title, ends_at: rust::ends_capture, is_own: |_| false },
    Quote {
        starts_after: rust::is_nextest_start,
        ends_at: rust::is_nextest_summary,
        is_own: rust::is_nextest_status,
    },
    Quote { starts_after: cpp::is_ctest_start, ends_at: cpp::is_ctest_summary, is_own: cpp::is_ctest_result },
];

/// The indices of the other lines.
pub(super) fn unquoted(lines: &[&str]) -> impl Iterator<Item = usize> {
    let mut open: Option<&Quote> = None;
    let is_unquoted = move |index: &usize| {
        let line = lines[*index];
        if let Some(quote) = open.filter(|quote| !(quote.ends_at)(line)) {
            return (quote.is_own)(line);
        }
        open = QUOTES.iter().find(|quote| (quote.starts_after)(line));
        true
    };
    (0..lines.len()).filter(is_unquoted)
}
