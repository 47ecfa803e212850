//! The lines in which a host has lately named an error. A stack or an access log pushes them out of its last lines.

use std::collections::VecDeque;

use sim_io::story::output::{Severity, TRACEBACK, severity};
use sim_runtime::words::shortened;

const MOST_LINES: usize = 16;
const LINE_CHARS: usize = 300;

/// How surely a line names the cause of an error.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Clarity {
    Complaint,
    Exception,
}

/// The greatest is the clearest, and of those the latest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ErrorLine {
    pub(crate) clarity: Clarity,
    time_ns: u64,
    pub(crate) text: String,
}

#[derive(Default)]
pub(crate) struct ErrorLines {
    recent: VecDeque<ErrorLine>,
    is_in_traceback: bool,
}

impl ErrorLines {
    pub(super) fn note(&mut self, line: &str, time_ns: u64) {
        let Some(clarity) = self.clarity_of(line) else { return };
        if self.recent.len() == MOST_LINES {
            self.recent.pop_front();
        }
        self.recent.push_back(ErrorLine { clarity, time_ns, text: shortened(line.trim(), LINE_CHARS) });
    }

    pub(crate) fn clearest_since(&self, from_ns: u64) -> Option<ErrorLine> {
        let lines = self.recent.iter().filter(|line| line.time_ns >= from_ns);
        lines.max_by_key(|line| line.clarity).cloned()
    }

    fn clarity_of(&mut self, line: &str) -> Option<Clarity> {
        if line.starts_with([' ', '\t']) {
            return None;
        }

        // Python names its exception after the frames, and that name can be any.
        let ends_traceback =
            std::mem::replace(&mut self.is_in_traceback, line.ends_with(':') && line.contains(TRACEBACK));
        if self.is_in_traceback {
            None
        } else if ends_traceback || names_exception(line) {
            Some(Clarity::Exception)
        } else {
            let may_complain = ["rror", "RROR", "FATAL", "panic"].iter().any(|part| line.contains(part));
            (may_complain && severity(line) >= Severity::Error).then_some(Clarity::Complaint)
        }
    }
}

/// False for the `Internal Server Error` of an access log.
fn names_exception(line: &str) -> bool {
    let is_class = |ending: &str| {
        line.match_indices(ending).any(|(at, _)| {
            let has_prefix = line[..at].ends_with(char::is_alphanumeric);
            let after = &line[at + ending.len()..];
            (has_prefix || at == 0) && !after.starts_with(char::is_alphanumeric)
        })
    };
    is_class("Error") || is_class("Exception") || ["Uncaught ", "panic"].iter().any(|it| line.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exception_outranks_its_frames_and_the_access_log() {
        for (before, exception) in [
            ("Traceback (most recent call last):\n  raise KeyError(x)", "shop.Team.DoesNotExist: no team"),
            ("ERROR in app", "IntegrityError('UNIQUE constraint failed')"),
            ("", "Error: SQLITE_BUSY"),
            ("java.lang.RuntimeException: outer", "Caused by: org.h2.JdbcSQLException: duplicate"),
            ("", "ActiveRecord::RecordNotUnique (PG::UniqueViolation: ERROR: duplicate key)"),
        ] {
            let mut lines = ErrorLines::default();
            lines.note("OldError: of an earlier request", 1);
            let after = if exception.starts_with("Active") { "" } else { "500 Internal Server Error" };
            let output = format!("{before}\n{exception}\n    at a.Error(b)\n{after}");
            output.lines().for_each(|line| lines.note(line, 2));

            assert_eq!(lines.clearest_since(2).unwrap().text, exception);
            assert_eq!(lines.clearest_since(3), None);
        }
    }
}
