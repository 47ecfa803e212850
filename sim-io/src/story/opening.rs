//! The beginning of an explanation, in the order in which a reader needs it.
//!
//! ```text
//!   the broken rule ──► its cause ──► the code ──► further evidence ──► observations
//! ```
//!
//! Invariant: no sentence is in two parts.
//! Not here: the events and the faults (`columns.rs`), the page (`page.rs`).

use super::account::Story;
use super::code::Section;
use super::columns::{BOLD, RED, Style, wrap, wrap_between_words};
use super::proof::LEADS_TO;

/// The sentences of a proof that only say again what the report of the run says.
#[derive(Default)]
pub(crate) struct Restated {
    /// The name of the verdict's property, as a sentence begins with it.
    pub(crate) heading: String,
    /// Of the rule that was broken first, or else of the verdict.
    pub(crate) first: Vec<String>,
    /// Of the verdict, if that rule has led to it.
    pub(crate) harm: Vec<String>,
}

pub(super) struct Opening {
    pub(super) rule: Vec<String>,
    /// Whether `rule` says more than the report, and takes its place.
    pub(super) has_own_words: bool,
    pub(super) cause: Option<String>,
    pub(super) code: Section,
    pub(super) evidence: Vec<String>,
    pub(super) observations: Vec<String>,
}

impl Opening {
    pub(super) fn of(story: &Story) -> Self {
        Self::with(story, story.diagnosis.code.section(&story.entries))
    }

    /// The opening that an executable without symbols would have.
    pub(super) fn without_code(story: &Story) -> Self {
        Self::with(story, Section::default())
    }

    fn with(story: &Story, code: Section) -> Self {
        let Story { proof, diagnosis, restated, .. } = story;
        let has_own_words = restated.first.is_empty() || !proof.sentences.starts_with(&restated.first);
        let end_of_rule = if has_own_words { proof.sentences.len() } else { restated.first.len() };
        let (rule, evidence) = proof.sentences.split_at(end_of_rule);

        let cause = story.cause_in_words();
        let is_new =
            |sentence: &&String| Some(*sentence) != cause.as_ref() && !code.sentences.contains(sentence);
        let observations = diagnosis.observations.iter().filter(|it| Some(*it) != diagnosis.named_rule());
        Self {
            rule: rule.to_vec(),
            has_own_words: has_own_words && !rule.is_empty(),
            evidence: evidence.iter().filter(is_new).cloned().collect(),
            observations: observations.filter(is_new).cloned().collect(),
            cause,
            code,
        }
    }

    /// All parts, as paragraphs.
    pub(super) fn paragraphs(&self, style: Style) -> Vec<Vec<String>> {
        let mut first = painted(&self.rule, RED, style);
        first.extend(self.cause.iter().flat_map(|cause| wrap(&format!("Cause: {cause}"), style.width)));
        let observations = titled("Observations:", &self.observations, style);
        if self.cause.is_none() && self.code.is_empty() {
            first.extend(painted(&self.evidence, RED, style));
            return vec![first, observations];
        }

        let mut code = self.code.lines(style.width, &wrap);
        if !code.is_empty() {
            code.insert(0, style.paint(BOLD, self.code.heading));
        }
        vec![first, code, further_evidence(&self.evidence, style), observations]
    }

    /// The lines that a summary puts directly after the name of the broken rule.
    pub(super) fn summary(&self, restated: &Restated, width: usize) -> Vec<String> {
        let rule = self.rule.iter().filter(|_| self.has_own_words);
        let rule = rule.map(|it| it.strip_prefix(&restated.heading).unwrap_or(it).to_owned());
        let cause = self.cause.iter().map(|cause| format!("cause: {cause}"));
        let mut lines = Vec::from_iter(rule.chain(cause).flat_map(|it| wrap_between_words(&it, width)));
        lines.extend(self.code.lines(width, &wrap_between_words));
        lines
    }

    /// The paragraphs that such a summary lacks.
    pub(super) fn after_summary(&self, restated: &Restated, style: Style) -> Vec<Vec<String>> {
        let mut evidence = self.evidence.clone();
        if let Some(at) = evidence.iter().position(|sentence| sentence == LEADS_TO) {
            let harm = if evidence[at + 1..].starts_with(&restated.harm) { restated.harm.len() } else { 0 };
            evidence.drain(at..=at + harm);
        }
        vec![further_evidence(&evidence, style), titled("Observations:", &self.observations, style)]
    }
}

fn further_evidence(sentences: &[String], style: Style) -> Vec<String> {
    match sentences.first() {
        Some(first) if first == LEADS_TO => painted(sentences, RED, style),
        _ => titled("Further evidence:", sentences, style),
    }
}

fn painted(sentences: &[String], colour: &str, style: Style) -> Vec<String> {
    let lines = sentences.iter().flat_map(|sentence| wrap(sentence, style.width));
    lines.map(|line| style.paint(colour, &line)).collect()
}

/// Without sentences, it has no heading either.
pub(super) fn titled(heading: &str, sentences: &[String], style: Style) -> Vec<String> {
    let heading = sentences.first().map(|_| style.paint(BOLD, heading));
    heading.into_iter().chain(sentences.iter().flat_map(|sentence| wrap(sentence, style.width))).collect()
}
