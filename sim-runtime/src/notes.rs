//! The places of the notes and stacks in the evidence of a failure.
//!
//! Most notes are fields of [`Details`]. Some must travel as text: the error of a process passes through the user's code, which may
//! return it or panic with it. The run keeps each such note, and recognises it by its whole value.
//!
//! Invariant: no text is a note because it looks like one. Programs print `note:` too.

use sim_ordered::OrderedSet;

use crate::Handle;
use crate::details::Details;
use crate::stacks::as_note;
use crate::verdict::{Failure, Findings, NOTE};

/// The notes and stacks that a run has handed out as text, in their displayed form.
#[derive(Clone, Debug, Default)]
pub(crate) struct EmbeddedNotes {
    notes: OrderedSet<String>,
    stacks: OrderedSet<String>,
}

impl EmbeddedNotes {
    fn starts_in<'a>(&'a self, text: &'a str) -> impl Iterator<Item = usize> {
        let all = self.notes.iter().chain(self.stacks.iter());
        all.flat_map(|note| text.match_indices(note.as_str()).map(|(start, _)| start))
    }

    /// The part of `text` before the first of them.
    pub(crate) fn before_first<'a>(&self, text: &'a str) -> &'a str {
        &text[..self.starts_in(text).min().unwrap_or(text.len())]
    }
}

/// Displays `note` for the end of a text that may become evidence in the current run.
pub fn embed(note: &str) -> String {
    let text = format!("{NOTE}{note}");
    if let Some(world) = Handle::try_current() {
        world.core.embedded_notes.borrow_mut().notes.insert(text.clone());
    }
    text
}

/// The same for a [stack](crate::stacks).
pub fn embed_stack(stack: &str) -> String {
    let text = as_note(stack);
    if let Some(world) = Handle::try_current() {
        world.core.embedded_notes.borrow_mut().stacks.insert(text.clone());
    }
    text
}

#[doc(hidden)]
impl Findings {
    /// The offsets in the evidence of `failure` at which a note or a stack begins, in order. [`NOTE`] stands at each.
    pub fn note_starts(&self, failure: &Failure) -> Vec<usize> {
        let evidence = &failure.evidence;
        let mut starts: OrderedSet<usize> = self.embedded_notes.starts_in(evidence).collect();

        // The evidence of nondeterminism quotes another failure.
        for (quoted, details) in &self.details {
            if let Some(offset) = evidence.find(&quoted.evidence) {
                let mut start = offset + quoted.evidence.len();
                for note in details.displayed_notes().rev() {
                    start -= note.len();
                    starts.insert(start);
                }
            }
        }
        starts.into_iter().collect()
    }

    /// `failure` without the stacks in its evidence.
    pub fn without_stacks(&self, failure: &Failure) -> Failure {
        let evidence = Details { stacks: Vec::new(), ..self.details(failure) }.to_string();
        let evidence =
            self.embedded_notes.stacks.iter().fold(evidence, |text, stack| text.replace(stack, ""));
        Failure { evidence, ..failure.clone() }
    }
}
