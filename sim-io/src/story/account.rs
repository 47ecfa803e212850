//! [`Story`]: what happened in a run, why it is a failure, and the program's words, ready to be written.
//!
//! Not here: runs (`simulation/stories.rs`), forms (`columns.rs`, `lines.rs`, `page.rs`, `perfetto.rs`).

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;
use sim_runner::certainty::Certainty;
use sim_runtime::verdict::{Failure, Findings};

use super::causal_slice::{Limit, select_with};
use super::cause::Cause;
use super::certainty;
use super::columns::{Style, draw, faults, wrap};
use super::description::Program;
use super::diagnosis::Diagnosis;
use super::entries::TimelineEntries;
use super::evidence;
use super::lines::{as_plain_lines, json_lines_with};
use super::opening::{Opening, Restated};
use super::operations::TimedOperation;
use super::page::as_page;
use super::perfetto::as_trace_events;
use super::proof::Proof;

/// A summary indents its lines, which then have the width of a story.
const WIDTH_OF_SUMMARY: usize = 98;

/// The explanation of a run.
pub struct Story {
    /// What happened.
    pub entries: TimelineEntries,
    /// Why the run is a failure; empty for one that passes.
    pub proof: Proof,
    program: Box<dyn Program + Send>,
    /// What the program says about its failure, or else the lost change that has led to it.
    pub(crate) cause: Option<Cause>,
    pub(super) restated: Restated,
    pub(crate) diagnosis: Diagnosis,
    /// Operations of clients that left no records.
    pub(crate) operations: Vec<TimedOperation>,
    /// Only a story for which that was searched has it.
    pub(super) certainty: Option<Certainty>,
}

impl Story {
    /// For a terminal: the broken rule, its cause and its code, then the events that led to it in a column for each node, and the faults.
    pub fn lines(&self, limit: Limit, style: Style) -> Vec<String> {
        self.lines_after(&|opening| opening.paragraphs(style), limit, style)
    }

    /// The same explanation, which begins with `cause`.
    #[must_use]
    pub fn with_cause(mut self, cause: Cause) -> Self {
        let is_new = |record: &&u64| **record < self.entries.len() && !self.proof.roots.contains(record);
        let records = Vec::from_iter(cause.records.iter().filter(is_new).copied());
        self.proof.roots.extend(records);
        Self { cause: Some(cause), ..self }
    }

    /// The whole run as an HTML page that needs no other file.
    pub fn page(&self, title: &str) -> String {
        let told = select_with(&self.entries, &self.proof, &self.diagnosis, Limit::default(), BTreeSet::len);
        as_page(self, &told, title)
    }

    /// Puts the rule that was broken first before the failure, and notes what the report of the run says already.
    pub(crate) fn begin_with_origin(&mut self, found: &Findings) {
        self.proof.begin_with_origin(found, &self.entries);
        let sentences = |failure: Option<&Failure>| {
            failure.map(|it| evidence::sentences(it, &self.entries)).unwrap_or_default()
        };
        self.restated = Restated {
            heading: found.first().map(evidence::heading).unwrap_or_default(),
            first: sentences(found.origin().or(found.first())),
            harm: sentences(found.first()),
        };
    }

    /// The program's sentence, and that about a blocked wait. Without both, a rule that was broken earlier is the likeliest cause.
    pub(super) fn cause_in_words(&self) -> Option<String> {
        let code = &self.diagnosis.code;
        // A blocked wait may have cleared some of the nodes that the program has suspected.
        let own = self.cause.as_ref().filter(|it| code.blocked.is_none() || it.nodes == code.stuck);
        let sentences =
            Vec::from_iter(own.map(|it| it.sentence.as_str()).into_iter().chain(code.blocked.as_deref()));
        if sentences.is_empty() { self.diagnosis.first_breach().cloned() } else { Some(sentences.join(" ")) }
    }

    /// `begin` returns the paragraphs before the events.
    fn lines_after(
        &self,
        begin: &dyn Fn(&Opening) -> Vec<Vec<String>>,
        limit: Limit,
        style: Style,
    ) -> Vec<String> {
        let Self { entries, proof, diagnosis, .. } = self;
        let is_brief = !limit.all && limit.until.is_none();
        let mut opening = Opening::of(self);
        let certainty =
            Vec::from_iter(certainty::sentences(self).iter().flat_map(|it| wrap(it, style.width)));
        let overlap = diagnosis.overlap.iter().filter(|_| limit.until.is_none());
        let overlap = Vec::from_iter(overlap.flat_map(|overlap| overlap.lines(style.width)));

        if diagnosis.is_about_threads && is_brief {
            // A path that is broken cannot be opened.
            return joined(vec![diagnosis.observations.clone(), certainty]);
        }
        if diagnosis.whole_overlap().is_some() && is_brief {
            // The notes have commands, which the report prints without breaking their lines.
            opening.rule.truncate(1);
            opening.evidence.clear();
            return joined([begin(&opening), vec![overlap, certainty]].concat());
        }

        let faults = faults(entries, proof, diagnosis, style);
        // The code is not counted: the events of a story must not depend on the debug information of its executable.
        let other_lines =
            joined([Opening::without_code(self).paragraphs(style), vec![faults.clone()]].concat());
        // The evidence that follows the code gets an empty line and a heading.
        let room = (limit, other_lines.len() + if proof.roots.is_empty() { 0 } else { 2 });
        let events = draw(entries, proof, diagnosis, &*self.program, room, style);
        if limit.until.is_some_and(|until| proof.roots.iter().any(|root| *root > until)) {
            return events;
        }

        // Without other code, the step that has decided the failure is the best lead.
        let rest = match opening.code.is_empty() {
            true => vec![certainty, events, faults, overlap],
            false => vec![events, faults, overlap, certainty],
        };
        joined([begin(&opening), rest].concat())
    }
}

/// With an empty line between two paragraphs.
fn joined(mut paragraphs: Vec<Vec<String>>) -> Vec<String> {
    paragraphs.retain(|lines| !lines.is_empty());
    paragraphs.join(&String::new())
}

#[doc(hidden)]
impl Story {
    /// Of these entries, in the words of `program`.
    pub fn new(entries: TimelineEntries, proof: Proof, program: impl Program + Send + 'static) -> Self {
        Self {
            entries,
            proof,
            program: Box::new(program),
            cause: None,
            restated: Restated::default(),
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

    /// For a summary, after the evidence of the first broken rule: the cause and the code.
    pub fn summary_lines(&self) -> Vec<String> {
        Opening::of(self).summary(&self.restated, WIDTH_OF_SUMMARY)
    }

    /// Whether those lines begin with better words for that evidence, such as the lines at which the tasks of a hang wait.
    pub fn summary_has_evidence(&self) -> bool {
        Opening::of(self).has_own_words
    }

    /// [`Story::lines`] without all that such a summary has.
    pub fn lines_after_summary(&self, style: Style) -> Vec<String> {
        self.lines_after(&|opening| opening.after_summary(&self.restated, style), Limit::default(), style)
    }

    /// The same events as JSON, one a line; see [`crate::story::lines`].
    pub fn json_lines(&self, limit: Limit) -> Vec<String> {
        let shown = select_with(&self.entries, &self.proof, &self.diagnosis, limit, BTreeSet::len);
        json_lines_with(&self.entries, &shown, &self.proof, &self.diagnosis, self.cause_in_words())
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
