//! A failure in parts. Its evidence is rendered from them, and stories and debuggers read them.
//!
//! Not here: finding the cause in the output of a program (crate `sim-process`).

use std::fmt;
use std::ops::Range;

use crate::stacks::as_note;
use crate::verdict::{Category, NOTE};
use crate::words::without_numbers;
use crate::{Handle, NodeId};

/// Stands in the shape of an exit whose cause was not printed. Such a kind may have any number of causes. The words of a cause
/// have no comma, so no program can print this into a shape.
pub const UNKNOWN_CAUSE: &str = ", cause unknown";

/// Why a program has ended, in its own words.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cause {
    /// For people.
    pub line: String,
    /// For kinds: without times, numbers and ids.
    pub words: String,
}

/// The parts of a failure; see [`Handle::fail_with`](crate::Handle::fail_with). It is displayed as its evidence.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Details {
    /// What happened. `exit` continues it.
    pub sentence: String,
    /// The node that has failed.
    pub node: Option<NodeId>,
    /// How its program ended: `exit status 2`.
    pub exit: Option<String>,
    /// Why it ended.
    pub cause: Option<Cause>,
    /// The last lines that it printed.
    pub output: Option<String>,
    /// Further facts.
    pub notes: Vec<String>,
    /// What the user can do.
    pub advice: Vec<String>,
    /// The [stacks](crate::stacks) of processes that crashed before.
    pub stacks: Vec<String>,
    /// Its kinds in earlier releases, as category, property and shape. Users' patterns and timelines still have them.
    pub former_kinds: Vec<(Category, String, String)>,
    /// For the story of a stuck run: the sentence without the main task, which always waits.
    pub abridged: Option<String>,
    /// The reason for which an invariant has called the run stuck. The sentence adds the waiting tasks to it.
    pub why_stuck: Option<String>,
    /// Whether its run has made the first start of a cluster, which most runs have behind them. Reports list such failures apart.
    #[doc(hidden)]
    pub is_of_first_start: bool,
    /// If two overlapping requests have caused it: the time from which a client has sent them, and no other. Such a failure does not
    /// follow from the others of its run.
    #[doc(hidden)]
    pub overlap_from_ns: Option<u64>,
    /// If the program has lost most of its throughput.
    #[doc(hidden)]
    pub slowdown: Option<Slowdown>,
    /// The parameters, as JSON, of a smaller run that should have the same failure. Shrinking tries them.
    #[doc(hidden)]
    pub simpler_parameters: Option<String>,
    /// If some nodes have not advanced their work.
    #[doc(hidden)]
    pub stall: Option<Stall>,
    /// For a failed test: one line with its name and the way in which it fails, which other seeds and unrelated edits leave alone.
    /// Patterns of known failures match it.
    pub signature: Option<String>,
    /// Whether its run has made all its other checks in spite of it.
    pub spares_other_checks: bool,
}

/// Two periods of a run with very different throughput.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Slowdown {
    /// The processes that no fault has struck.
    pub healthy: Vec<NodeId>,
    /// The period with the usual throughput.
    pub calm_ns: Range<u64>,
    /// The period with the least.
    pub slow_ns: Range<u64>,
}

/// Work that has not advanced.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stall {
    /// Those that had to advance it. The first is the one that drives it.
    pub nodes: Vec<NodeId>,
    /// When it was first seen as it is.
    pub since_ns: u64,
}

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

    /// Adds a kind that an earlier release gave this failure.
    #[must_use]
    pub fn formerly(mut self, category: Category, property: &str, shape: &str) -> Self {
        self.former_kinds.push((category, property.to_owned(), shape.to_owned()));
        self
    }

    /// The texts with which the evidence ends.
    pub(crate) fn displayed_notes(&self) -> impl DoubleEndedIterator<Item = String> {
        let notes = self.notes.iter().chain(&self.advice).map(|note| format!("{NOTE}{note}"));
        notes.chain(self.stacks.iter().map(|stack| as_note(stack)))
    }

    /// The sentence with the exit.
    pub fn headline(&self) -> String {
        match &self.exit {
            Some(exit) => format!("{} {exit}", self.sentence),
            None => self.sentence.clone(),
        }
    }
}

impl fmt::Display for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.headline())?;
        self.output.iter().try_for_each(|output| write!(f, "; it printed:\n{output}"))?;
        self.displayed_notes().try_for_each(|note| f.write_str(&note))
    }
}

#[doc(hidden)]
impl Handle {
    /// Keeps the kind of an exit, since users' code passes its error on as any type.
    pub fn note_exit(&self, error: String, kind: String) {
        self.core.findings.borrow_mut().last_exit = Some((error, kind));
    }

    /// The main function of the current node has returned an error, which `evidence` quotes.
    pub fn fail_for_error(&self, property: &str, evidence: String) {
        let exit = self.core.findings.borrow_mut().last_exit.take();
        let shape = exit.and_then(|(error, kind)| {
            Some(format!("{} {kind}", without_numbers(evidence.split_once(&error)?.0)))
        });
        let former = without_numbers(&evidence);
        let details =
            Details::new(evidence).on(self.owner().node).formerly(Category::Crash, property, &former);
        self.fail_with(Category::Crash, property, &shape.unwrap_or_default(), details);
    }
}
