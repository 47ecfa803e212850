//! The marks between the parts of a text, where a released type holds only a string, and their readers.
//!
//! Invariant: writers and readers share these constants, so the words around them can change freely.
//! Not here: failures whose parts are fields (`details`).

/// Begins each piece of advice in the message of an error. Users' programs write it too, so it never changes.
pub const HELP: &str = "\nhelp: ";

/// The same in the evidence of a crash, which may have passed through the user's code as an error or a panic.
pub const HELP_IN_EVIDENCE: &str = "\n  help: ";

/// Separates the reasons of a stuck run. Those of an invariant come as one string.
pub(crate) const BETWEEN_CLAUSES: &str = "; ";

/// Whether a line of evidence begins advice.
pub fn is_help(line: &str) -> bool {
    line.starts_with(HELP_IN_EVIDENCE.trim_start_matches('\n'))
}

/// Splits the first line of the evidence of a stuck run.
pub fn clauses(line: &str) -> impl Iterator<Item = &str> {
    line.split(BETWEEN_CLAUSES)
}
