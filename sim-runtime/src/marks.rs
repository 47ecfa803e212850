//! The marks that begin advice in a text.
//!
//! Invariant: they are layout. No verdict, status or choice of content depends on finding one.
//! Not here: failures whose parts are fields (`details`).

/// Begins each piece of advice in the message of an error. Users' programs write it too, so it never changes.
pub const HELP: &str = "\nhelp: ";

/// The same in the evidence of a failure.
pub const HELP_IN_EVIDENCE: &str = "\n  help: ";
