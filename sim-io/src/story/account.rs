//! [`Story`]: what happened in a run, why it is a failure, and the program's words, ready to be written.
//!
//! Not here: runs (`simulation/stories.rs`), forms (`columns.rs`, `lines.rs`, `page.rs`, `perfetto.rs`).

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;
use sim_runner::certainty::Certainty;

use super::causal_slice::{Limit, select_with};
use super::certainty;
use super::columns::{Style, draw, wrap};
use super::description::Program;
use super::diagnosis::Diagnosis;
use super::entries::TimelineEntries;
use super::lines::{as_plain_lines, json_lines_with};
use super::operations::TimedOperation;
use super::page::as_page;
use super::perfetto::as_trace_events;
use super::proof::Proof;

/// The explanation of a run.
pub struct Story {
    /// What happened.
    pub entries: TimelineEntries,
    /// Why the run is a failure; empty for one that passes.
    pub proof: Proof,
    program: Box<dyn Program + Send>,
    pub(crate) diagnosis: Diagnosis,
    /// Operations of clients that left no records.
    pub(crate) operations: Vec<TimedOperation>,
    /// Only a story for which that was searched has it.
    pub(super) certainty: Option<Certainty>,
}

impl Story {
    /// For a terminal: a column for each node, the events that led to the failure, and the evidence.
    pub fn lines(&self, limit: Limit, style: Style) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(found) = &self.certainty {
            let sentences = certainty::sentences(found, &self.entries);
            lines.extend(sentences.iter().flat_map(|sentence| wrap(sentence, style.width)));
            lines.push(String::new());
        }
        lines.extend(draw(&self.entries, &self.proof, &self.diagnosis, &*self.program, limit, style));
        lines
    }

    /// The whole run as an HTML page that needs no other file.
    pub fn page(&self, title: &str) -> String {
        let told = select_with(&self.entries, &self.proof, &self.diagnosis, Limit::default(), BTreeSet::len);
        as_page(self, &told, title)
    }
}

#[doc(hidden)]
impl Story {
    /// Of these entries, in the words of `program`.
    pub fn new(entries: TimelineEntries, proof: Proof, program: impl Program + Send + 'static) -> Self {
        Self {
            entries,
            proof,
            program: Box::new(program),
            diagnosis: Diagnosis::default(),
            operations: Vec::new(),
            certainty: None,
        }
    }

    /// The story with the result of a search of its run.
    #[must_use]
    pub fn with_certainty(self, certainty: Option<Certainty>) -> Self {
        Self { certainty, ..self }
    }

    /// What connects the failure with its faults, in sentences: lost writes, broken connections, the last steps of a killed node.
    pub fn observations(&self) -> &[String] {
        &self.diagnosis.observations
    }

    /// For a summary: the records of the violation, each with the innermost functions of the program that have made it. For a
    /// stall or a slowdown, it is the code that waits, repeats or has ceased.
    pub fn code_lines(&self) -> Vec<String> {
        self.diagnosis.code.summary(&self.entries)
    }

    /// The same events as JSON, one a line; see [`crate::story::lines`].
    pub fn json_lines(&self, limit: Limit) -> Vec<String> {
        let shown = select_with(&self.entries, &self.proof, &self.diagnosis, limit, BTreeSet::len);
        json_lines_with(&self.entries, &shown, &self.proof, &self.diagnosis)
    }

    /// Every record in a line, without columns.
    pub fn plain_lines(&self) -> Vec<String> {
        as_plain_lines(&self.entries)
    }

    /// The whole run in the trace event format of Chrome and Perfetto.
    pub fn trace_events(&self) -> Value {
        as_trace_events(&self.entries)
    }
}

/// [`Story::lines`], with the usual limits and without colours.
impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.lines(Limit::default(), Style::default());
        lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

impl fmt::Debug for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Story").field("proof", &self.proof).finish_non_exhaustive()
    }
}
