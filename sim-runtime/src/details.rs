//! A failure in parts. Code reads the parts, and the evidence is rendered from them:
//!
//! ```text
//!   db-1 exits with exit status 2; it printed:     sentence, and the beginning of the sequel
//!   cannot open /data/log                          sequel
//!     note: it was failing to reach db-2           notes, then advice
//!     when the time ran out: main waits for a lock postscripts
//!     note: stack of `db` on n1                    stacks
//! ```
//!
//! The fields are what the executor knows. An upper layer attaches its own facts as a [`Part`].

use std::any::Any;
use std::fmt;
use std::ops::Range;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::marks::HELP_IN_EVIDENCE;
use crate::stacks;
use crate::verdict::{Category, NOTE};

/// The parts of a [`Failure`](crate::verdict::Failure). It is displayed as its evidence.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Details {
    /// What happened.
    pub sentence: String,
    /// What follows the sentence, such as quoted output or the state of devices.
    pub sequel: Vec<Passage>,
    /// Further facts.
    pub notes: Vec<String>,
    /// What the user can do.
    pub advice: Vec<String>,
    /// What further runs have found out.
    pub postscripts: Vec<String>,
    /// The stacks of processes that crashed or hang. They come last, since they are long and say less.
    pub stacks: Vec<String>,
    /// The node that has failed.
    pub node: Option<NodeId>,
    /// If the failure is a panic.
    pub panic: Option<Panic>,
    /// If the sentence is the executor's list of waiting tasks.
    pub stuck: Option<Stuck>,
    /// Whether its shape stands for any number of causes, as that of an exit whose cause was not printed.
    pub has_unknown_cause: bool,
    /// Whether a node process of its run has called a function that needs a world. It has none, so that function has panicked.
    pub has_lacked_world: bool,
    /// Its kinds in earlier releases, as category, property and shape. Users' patterns and timelines still have them.
    pub former_kinds: Vec<(Category, String, String)>,
    /// Words of its text, each with those that earlier releases had in their place. Users' patterns may quote these.
    #[serde(default)]
    pub former_words: Vec<(String, String)>,
    /// At most one of each type.
    #[serde(skip)]
    parts: Vec<Arc<dyn Part>>,
}

/// A fact that an upper layer attaches to a failure, and finds again by its type.
///
/// A part is not displayed, and does not leave its process.
pub trait Part: Any + fmt::Debug + Send + Sync + RefUnwindSafe {}

/// A piece of the text of a failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Passage {
    /// Displayed as it is.
    Text(String),
    /// Displayed on a new line, after `note:`.
    Note(String),
    /// Displayed on a new line, after `help:`.
    Help(String),
}

impl fmt::Display for Passage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Note(note) => write!(f, "{NOTE}{note}"),
            Self::Help(help) => write!(f, "{HELP_IN_EVIDENCE}{help}"),
        }
    }
}

/// A panic of simulated code.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Panic {
    /// As in `src/lib.rs:3:5`.
    pub place: String,
    /// Its payload, with our notes and help for it.
    pub message: String,
    /// The place of the last panic that the program survived before this one.
    pub earlier_place: Option<String>,
}

/// A run that the executor has ended as stuck.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Stuck {
    /// The reason for which an invariant has called the run stuck. The sentence adds the waiting tasks to it.
    pub reason: Option<String>,
    /// The clauses of the sentence: that reason, and the waiting tasks without the main task, which always waits.
    pub abridged: Vec<String>,
}

/// Work that has not advanced. `sim-world` reports it and `sim-runner` explains it, and neither crate knows the other.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stall {
    /// The nodes that had to advance it. The first is the one that drives it.
    pub nodes: Vec<NodeId>,
    /// When it was first seen as it is.
    pub since_ns: u64,
}

impl Part for Stall {}

impl Details {
    /// With nothing but a sentence.
    pub fn new(sentence: String) -> Self {
        Self { sentence, ..Self::default() }
    }

    /// Names the node that has failed.
    #[must_use]
    pub fn on(self, node: NodeId) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Sets [`Details::has_unknown_cause`].
    #[must_use]
    pub fn with_unknown_cause(self, has_unknown_cause: bool) -> Self {
        Self { has_unknown_cause, ..self }
    }

    /// Adds `text` to the sequel.
    #[must_use]
    pub fn followed_by(mut self, text: String) -> Self {
        self.sequel.push(Passage::Text(text));
        self
    }

    /// Adds the whole text of `other` to the sequel. Its notes and stacks stay notes.
    #[must_use]
    pub fn quoting(mut self, other: &Self) -> Self {
        self.sequel.extend(other.passages());
        self.former_words.extend_from_slice(&other.former_words);
        self
    }

    /// Adds notes.
    #[must_use]
    pub fn notes(mut self, notes: impl IntoIterator<Item = String>) -> Self {
        self.notes.extend(notes);
        self
    }

    /// Adds advice.
    #[must_use]
    pub fn advice(mut self, advice: impl IntoIterator<Item = String>) -> Self {
        self.advice.extend(advice);
        self
    }

    /// Adds a postscript.
    #[must_use]
    pub fn postscript(mut self, text: String) -> Self {
        self.postscripts.push(text);
        self
    }

    /// Adds a kind that an earlier release gave this failure.
    #[must_use]
    pub fn formerly(mut self, category: Category, property: &str, shape: &str) -> Self {
        self.former_kinds.push((category, property.to_owned(), shape.to_owned()));
        self
    }

    /// Notes that earlier releases wrote `former` in place of `words`.
    #[must_use]
    pub fn formerly_worded(mut self, words: String, former: String) -> Self {
        self.former_words.push((words, former));
        self
    }

    /// Attaches `part`, in place of an earlier one of its type.
    #[must_use]
    pub fn with<T: Part>(mut self, part: T) -> Self {
        self.parts.retain(|other| downcast::<T>(other).is_none());
        self.parts.push(Arc::new(part));
        self
    }

    /// The attached part of this type.
    pub fn part<T: Part>(&self) -> Option<&T> {
        self.parts.iter().find_map(downcast)
    }

    /// Whether a part of this type is attached.
    pub fn has<T: Part>(&self) -> bool {
        self.part::<T>().is_some()
    }

    /// Replaces each text by what `change` makes of it. Former kinds, former words and attached parts stay as they are.
    #[must_use]
    pub fn map_texts(mut self, change: impl Fn(&str) -> String) -> Self {
        let mut texts = vec![&mut self.sentence];
        for Passage::Text(text) | Passage::Note(text) | Passage::Help(text) in &mut self.sequel {
            texts.push(text);
        }
        for list in [&mut self.notes, &mut self.advice, &mut self.postscripts, &mut self.stacks] {
            texts.extend(list);
        }
        texts.extend(self.panic.as_mut().map(|panic| &mut panic.message));
        if let Some(Stuck { reason, abridged }) = &mut self.stuck {
            texts.extend(reason.iter_mut().chain(abridged));
        }

        for text in texts {
            *text = change(text);
        }
        self
    }

    /// For the explanation of a stuck run: a line for each clause of the abridged sentence, and the sequel.
    pub fn abridged(&self) -> Option<String> {
        let sentence = self.stuck.as_ref()?.abridged.join("\n");
        Some(Self { sequel: self.sequel.clone(), ..Self::new(sentence) }.to_string())
    }

    /// The offsets in the displayed text at which a note or a stack begins, in order. [`NOTE`] stands at each.
    pub fn note_starts(&self) -> Vec<usize> {
        let notes = self.ranges().filter(|(passage, _)| matches!(passage, Passage::Note(_)));
        notes.map(|(_, range)| range.start).collect()
    }

    /// The ranges of the displayed text that are notes, stacks or help, in order.
    pub fn remarks(&self) -> Vec<Range<usize>> {
        let remarks = self.ranges().filter(|(passage, _)| !matches!(passage, Passage::Text(_)));
        remarks.map(|(_, range)| range).collect()
    }

    /// Each passage with its place in the displayed text.
    fn ranges(&self) -> impl Iterator<Item = (Passage, Range<usize>)> {
        self.passages().scan(0, |end, passage| {
            let start = *end;
            *end += passage.to_string().len();
            Some((passage, start..*end))
        })
    }

    /// The whole text, in order.
    fn passages(&self) -> impl Iterator<Item = Passage> {
        let sentence = [Passage::Text(self.sentence.clone())].into_iter();
        let notes = self.notes.iter().chain(&self.advice).cloned().map(Passage::Note);
        let postscripts =
            self.postscripts.iter().map(|text| Passage::Text(format!("\n  {}", text.replace('\n', "\n  "))));
        let stacks = self.stacks.iter().map(|stack| Passage::Note(stacks::in_words(stack)));

        sentence.chain(self.sequel.iter().cloned()).chain(notes).chain(postscripts).chain(stacks)
    }
}

fn downcast<T: Part>(part: &Arc<dyn Part>) -> Option<&T> {
    (&**part as &dyn Any).downcast_ref()
}

impl From<String> for Details {
    fn from(sentence: String) -> Self {
        Self::new(sentence)
    }
}

impl fmt::Display for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.passages().try_for_each(|passage| passage.fmt(f))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_notes_and_stacks_have_starts_also_in_a_quotation() {
        let mut exit = Details::new("db exits".to_owned())
            .followed_by(format!("; it printed:{NOTE}its own"))
            .notes(["a fact".to_owned()])
            .postscript("main waits\nfor a lock".to_owned());
        exit.stacks.push("db\n#0 main".to_owned());
        let quotation = Details::new("first: ".to_owned()).quoting(&exit);

        let text = quotation.to_string();
        assert_eq!(
            text,
            "first: db exits; it printed:\n  note: its own\n  note: a fact\n  main waits\n  for a lock\n  \
             note: stack of db\n    #0 main"
        );
        let first_lines = quotation.note_starts().into_iter().map(|start| text[start..].lines().nth(1));
        assert_eq!(Vec::from_iter(first_lines.flatten()), ["  note: a fact", "  note: stack of db"]);
    }

    #[test]
    fn no_text_is_a_remark_because_it_looks_like_one() {
        let mut details = Details::new(format!("it printed:{HELP_IN_EVIDENCE}its own"));
        details.sequel = vec![Passage::Help("ours".to_owned()), Passage::Note("a fact".to_owned())];

        let text = details.to_string();
        let remarks = details.remarks().into_iter().map(|range| &text[range]);
        assert_eq!(Vec::from_iter(remarks), ["\n  help: ours", "\n  note: a fact"]);
    }

    #[test]
    fn a_part_replaces_only_that_of_its_type() {
        #[derive(Debug)]
        struct Mark;
        impl Part for Mark {}

        let stall = |since_ns| Stall { nodes: Vec::new(), since_ns };
        let details = Details::default().with(stall(1));
        assert!(!details.has::<Mark>());

        let details = details.with(Mark).with(stall(2));
        assert!(details.has::<Mark>());
        assert_eq!(details.part(), Some(&stall(2)));
    }
}
