//! Reads the facts that the released format of a campaign's result has only as text.
//!
//! Invariant: the texts here are those of releases, and never change.

use serde::{Deserialize, Serialize};

const NOTE: &str = "\n  note: ";

/// Releases up to 29202fd did not store `first_start`. They ended a note of the evidence with these words.
pub(super) const MARK_OF_FIRST_START: &str = "; to leave that out, set `first_start: saved` in `x-faultrun`";

pub(super) fn tells_of_first_start(evidence: &str) -> bool {
    evidence.contains(MARK_OF_FIRST_START)
}

/// The stored command for the replay of `seed`, with another subcommand. Only that line has the flags with their quotes.
pub(crate) fn with_subcommand(reproduce: &str, seed: u64, subcommand: &str) -> String {
    reproduce.replacen(&format!(" replay {seed}"), &format!(" {subcommand} {seed}"), 1)
}

/// The offsets of the notes in stored evidence.
///
/// In the released format, each [`NOTE`] begins one. The offsets are stored only where that is wrong, as for a program that prints
/// such a line. Releases refuse an unknown key, and so can still read all other results.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub(crate) struct NoteStarts(Option<Vec<usize>>);

impl NoteStarts {
    pub(crate) fn new(evidence: &str, starts: Vec<usize>) -> Self {
        Self((starts != Self::default().within(evidence)).then_some(starts))
    }

    pub(crate) fn is_implied(&self) -> bool {
        self.0.is_none()
    }

    /// The offsets. Those from a file may be invalid.
    pub(crate) fn within(&self, evidence: &str) -> Vec<usize> {
        self.0.clone().unwrap_or_else(|| evidence.match_indices(NOTE).map(|(start, _)| start).collect())
    }
}
