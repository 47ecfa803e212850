//! The marks between the parts of a text, where a released type holds only a string, and their readers.
//!
//! Invariant: writers and readers share these constants, so the words around them can change freely.
//! Not here: failures whose parts are fields (`details`).

use std::fmt;

use crate::NodeId;

/// Begins each piece of advice in the message of an error. Users' programs write it too, so it never changes.
pub const HELP: &str = "\nhelp: ";

/// The same in the evidence of a crash, which may have passed through the user's code as an error or a panic.
pub const HELP_IN_EVIDENCE: &str = "\n  help: ";

/// Separates the reasons of a stuck run. Those of an invariant come as one string.
pub(crate) const BETWEEN_CLAUSES: &str = "; ";

/// Stands before the place of a panic, in our evidence as in the output of any Rust program.
pub const PANICKED_AT: &str = "panicked at ";

/// Whether a line of evidence begins advice. See [`HELP_IN_EVIDENCE`] for why that is no field.
pub fn is_help(line: &str) -> bool {
    line.starts_with(HELP_IN_EVIDENCE.trim_start_matches('\n'))
}

/// Splits the first line of the evidence of a stuck run. Its first reasons may be the user's.
pub fn clauses(line: &str) -> impl Iterator<Item = &str> {
    line.split(BETWEEN_CLAUSES)
}

/// Follows the name of a task of `node`, before the number of its incarnation.
pub(crate) fn of_node(node: NodeId) -> impl fmt::Display {
    fmt::from_fn(move |f| write!(f, " of {node} (incarnation "))
}

/// The first line of a stuck run without the tasks that drive and judge the run. Stored results have only the line.
pub fn without_tasks_of_host(line: &str) -> String {
    let of_host = of_node(NodeId::HOST).to_string();
    Vec::from_iter(clauses(line).filter(|clause| !clause.contains(&of_host))).join(BETWEEN_CLAUSES)
}
