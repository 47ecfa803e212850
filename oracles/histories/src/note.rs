//! Notes: what a history that is not invalid leaves open.

/// A limit of a verdict, or an observation that is no violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    pub kind: NoteKind,
    /// How many values, operations or servers it concerns; not 0.
    pub count: usize,
    /// A clause with the details.
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoteKind {
    /// A final read lacked acknowledged writes, and a later one had them.
    Late,
    UnreadServer,
    UnreadWrite,
    Disagreement,
    Undelivered,
    Redelivered,
    OutOfBudget,
    RepeatedJob,
}

impl NoteKind {
    /// The words under which a simulation counts it. A simulation knows how long a server may lag, and a history does
    /// not, so late values are for the simulation to count.
    pub fn event(self) -> Option<&'static str> {
        Some(match self {
            Self::Late => return None,
            Self::UnreadServer => "a server had no final read",
            Self::UnreadWrite => "no read checked an acknowledged write",
            Self::Disagreement => "reads disagreed about writes with unknown outcomes",
            Self::Undelivered => "an acknowledged value was missing after dequeues with unknown outcomes",
            Self::Redelivered => "a value was delivered more than once",
            Self::OutOfBudget => "the search gave up on a read",
            Self::RepeatedJob => "a history had a job that ran more than once",
        })
    }
}

/// The notes of a check, in the order in which they were made.
#[derive(Default)]
pub struct Notes(Vec<Note>);

impl Notes {
    /// Does nothing if `count` is 0.
    pub fn add(&mut self, kind: NoteKind, count: usize, text: String) {
        self.0.extend((count > 0).then_some(Note { kind, count, text }));
    }

    /// Adds the notes on one key.
    pub fn append(&mut self, prefix: &str, notes: Notes) {
        self.0
            .extend(notes.0.into_iter().map(|note| Note { text: format!("{prefix}{}", note.text), ..note }));
    }

    /// One note of each kind, with the details of the first.
    pub fn merged(mut self) -> Vec<Note> {
        let mut merged = Vec::new();
        while !self.0.is_empty() {
            let (mut first, before) = (self.0.remove(0), self.0.len());
            self.0.retain(|note| {
                first.count += if note.kind == first.kind { note.count } else { 0 };
                note.kind != first.kind
            });
            if self.0.len() < before {
                first.text += &format!(" (and {} more of this kind)", before - self.0.len());
            }
            merged.push(first);
        }
        merged
    }
}
