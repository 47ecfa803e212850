//! Notes and exits that reach a failure through the user's code.
//!
//! Notes are fields of [`Details`] from the start, with one exception. The user's code may return the error of a process as any type, or
//! panic with it, and only its text is left then. So the run keeps what it has handed out, and takes it out of the text of each failure
//! once, for the report.
//!
//! Invariant: no text is a note because it looks like one. Programs print `note:` too.

use sim_ordered::OrderedSet;

use crate::Handle;
use crate::details::{Details, Passage};
use crate::verdict::{Category, NOTE};
use crate::words::without_numbers;

/// What a run has handed out as text.
#[derive(Debug, Default)]
pub(crate) struct Embedded {
    notes: OrderedSet<String>,
    last_exit: Option<Exit>,
}

/// An exit of a node process.
#[derive(Debug)]
struct Exit {
    error: String,
    kind: String,
    has_unknown_cause: bool,
}

impl Embedded {
    /// The text before the first note in `text`, that note, and the text after it.
    fn split_once<'a>(&self, text: &'a str) -> Option<(&'a str, &'a str, &'a str)> {
        text.match_indices(NOTE).find_map(|(start, _)| {
            let rest = &text[start + NOTE.len()..];
            let notes = self.notes.iter().filter(|note| rest.starts_with(note.as_str()));
            let (note, after) = rest.split_at(notes.map(String::len).max()?);
            Some((&text[..start], note, after))
        })
    }

    /// The part of `text` before the first note.
    pub(crate) fn before_first_note<'a>(&self, text: &'a str) -> &'a str {
        self.split_once(text).map_or(text, |(before, ..)| before)
    }

    fn passages(&self, mut text: &str) -> Vec<Passage> {
        let mut passages = Vec::new();
        while let Some((before, note, after)) = self.split_once(text) {
            passages.extend([Passage::Text(before.to_owned()), Passage::Note(note.to_owned())]);
            text = after;
        }
        passages.push(Passage::Text(text.to_owned()));
        passages.retain(|passage| !matches!(passage, Passage::Text(text) if text.is_empty()));
        passages
    }

    /// Makes a passage of each note in the sentence and the sequel. The displayed text stays the same.
    pub(crate) fn separate(&self, mut details: Details) -> Details {
        let rest = details.sentence.split_off(self.before_first_note(&details.sentence).len());
        let sequel = [Passage::Text(rest)].into_iter().chain(details.sequel);
        details.sequel = Vec::from_iter(sequel.flat_map(|passage| match passage {
            Passage::Text(text) => self.passages(&text),
            remark => vec![remark],
        }));
        details
    }
}

/// Displays `note` for the end of an error that the user's code may turn into evidence in the current run.
pub fn embed(note: &str) -> String {
    if let Some(world) = Handle::try_current() {
        world.core.embedded.borrow_mut().notes.insert(note.to_owned());
    }
    format!("{NOTE}{note}")
}

#[doc(hidden)]
impl Handle {
    /// Keeps the kind of an exit, since users' code passes its error on as any type.
    pub fn note_exit(&self, error: String, kind: String, has_unknown_cause: bool) {
        self.core.embedded.borrow_mut().last_exit = Some(Exit { error, kind, has_unknown_cause });
    }

    /// The main function of the current node has returned an error, which `evidence` quotes.
    pub fn fail_for_error(&self, property: &str, evidence: String) {
        let exit = self.core.embedded.borrow_mut().last_exit.take();
        let quoted = exit.and_then(|Exit { error, kind, has_unknown_cause }| {
            let (opening, _) = evidence.split_once(&error)?;
            Some((format!("{} {kind}", without_numbers(opening)), has_unknown_cause))
        });
        let (shape, has_unknown_cause) = quoted.unwrap_or_default();

        let former = without_numbers(&evidence);
        let details = Details::new(evidence)
            .on(self.owner().node)
            .with_unknown_cause(has_unknown_cause)
            .formerly(Category::Crash, property, &former);
        self.fail_with(Category::Crash, property, &shape, details);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_notes_of_the_run_are_separated() {
        let notes = ["ours", "ours too"].map(str::to_owned).into();
        let embedded = Embedded { notes, last_exit: None };
        let details = Details::new(format!("it fails{NOTE}its own{NOTE}ours too, it says"))
            .followed_by(format!("{NOTE}ours"));

        let separated = embedded.separate(details.clone());
        assert_eq!(separated.to_string(), details.to_string());
        assert_eq!(separated.sentence, format!("it fails{NOTE}its own"));
        let [first, text, second] = ["ours too", ", it says", "ours"].map(str::to_owned);
        assert_eq!(separated.sequel, [Passage::Note(first), Passage::Text(text), Passage::Note(second)]);
    }
}
