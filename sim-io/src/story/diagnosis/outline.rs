//! Chooses the [`Outline`] of a failure from its proof and its diagnosis.
//!
//! | events | source |
//! |---|---|
//! | those that show the violation | the proof |
//! | the loss or the stop that caused it | the best observation |
//! | otherwise, the fault that is nearest to the failure | the records; its text says why it was chosen |

use std::collections::BTreeSet;

use sim_runtime::trace::{Down, NodeDown};
use sim_runtime::words::{seconds, shortened};

use super::losses::NOT_SHOWN;
use super::premises::ORIGIN;
use super::{Case, Diagnosis};
use crate::records::FaultBegan;
use crate::story::description::{Origin, Span};
use crate::story::labels::Label;
use crate::story::outline::{Outline, OutlineEvent};
use crate::story::page::is_steering;
use crate::story::rows::{Row, arrange};

/// With a fault and its loss, these make five lines.
const MOST_ROOTS: usize = 3;
/// Enough for a loss of data with its file. A read of many values is cut.
const LONGEST_EVENT: usize = 110;
const LONGEST_CAUSE: usize = 300;

impl Case<'_> {
    pub(crate) fn outline(&self, diagnosis: &Diagnosis) -> Outline {
        if diagnosis.whole_overlap().is_some() {
            // The evidence has both requests, and the last events of the run are unrelated.
            return Outline::default();
        }
        let observation = self.best_observation(diagnosis);

        let mut shown = self.roots_in_outline();
        shown.extend(observation.map(|text| self.faults_cited_in(text)).unwrap_or_default());
        let has_fault = shown.iter().any(|at| self.entries[*at].description.origin == Origin::Fault);
        let nearest_fault = if has_fault { None } else { self.nearest_fault() };
        shown.extend(nearest_fault.as_ref().map(|(at, _)| *at));

        let event = |row: Row| {
            let text = without_records(row.text.strip_prefix("fault: ").unwrap_or(&row.text));
            let remark = match &nearest_fault {
                Some((at, remark)) if *at == row.ordinal => format!(" [{remark}]"),
                _ => String::new(),
            };
            OutlineEvent { at_ns: row.time_ns, text: shortened(&text, LONGEST_EVENT) + &remark }
        };
        // The title of the failure names that rule already.
        let cause = observation.filter(|text| !text.starts_with(ORIGIN));
        let rows = arrange(self.entries, &shown, &Default::default(), false);
        Outline {
            events: rows.into_iter().map(event).collect(),
            cause: cause.map(|text| shortened(&without_records(text), LONGEST_CAUSE)),
        }
    }

    /// The first observation about an event of the violation, or else the first of all.
    fn best_observation<'d>(&self, diagnosis: &'d Diagnosis) -> Option<&'d str> {
        let all = diagnosis.observations.iter().map(String::as_str);
        let mut about_failure = all.filter(|text| !text.starts_with(NOT_SHOWN));

        let cites_root = |text: &&str| records_in(text).any(|at| self.proof.roots.contains(&at));
        let about_violation = about_failure.clone().find(cites_root).filter(|_| self.is_violation());
        about_violation.or_else(|| about_failure.next())
    }

    /// The last root usually contradicts the first ones. Printed lines are left out, since the evidence has them.
    fn roots_in_outline(&self) -> BTreeSet<u64> {
        let is_telling = |root: &&u64| {
            let is_printed = self.entries[**root].description.is(Label::LogLine);
            let is_named_by_check = self.is_violation() || self.subject.has_own_words;
            !is_printed && !self.is_summary(**root) && (is_named_by_check || !self.has_processes())
        };
        let roots: BTreeSet<u64> = self.proof.roots.iter().filter(is_telling).copied().collect();
        roots.iter().take(MOST_ROOTS - 1).chain(roots.last()).copied().collect()
    }

    /// Whether `root` ends an operation that took no time. A client reports its own conclusions so, and has sent nothing.
    fn is_summary(&self, root: u64) -> bool {
        let operation = self.operations.iter().find(|operation| operation.ends == Some(root));
        operation
            .is_some_and(|operation| self.entries[operation.begins].time_ns == self.entries[root].time_ns)
    }

    /// The first stop or loss of data that an observation names. A loss comes with its power loss.
    fn faults_cited_in(&self, observation: &str) -> Vec<u64> {
        let is_fault = |at: &u64| self.entries.is_loss(*at) || self.is_forced_stop(*at);
        let Some(cited) = records_in(observation).filter(|at| *at < self.end).find(is_fault) else {
            return Vec::new();
        };
        let causes = self.entries[cited].description.causes.iter().copied();
        causes.filter(|cause| self.is_forced_stop(*cause)).chain([cited]).collect()
    }

    fn is_forced_stop(&self, at: u64) -> bool {
        self.record(at).get::<NodeDown>().is_some_and(|down| down.how != Down::Exit)
    }

    /// The fault to look at first if no observation names one, and the reason for this choice.
    fn nearest_fault(&self) -> Option<(u64, String)> {
        let is_real = |at: &u64| !matches!(&self.entries[*at].description.span, Span::Begins(_, name) if is_steering(name));
        let faults: Vec<u64> = self.faults().filter(is_real).collect();
        if let [only] = faults[..] {
            return Some((only, "the only fault so far".to_owned()));
        }

        let node = self.details.node.filter(|node| *node <= self.subject.last_server);
        let is_of_node = |at: &u64| Some(self.entries[*at].node) == node;
        if self.is_violation() {
            let after_first_root = *self.proof.roots.iter().min()?..self.end;
            let stop = after_first_root.filter(is_of_node).find(|at| self.is_forced_stop(*at))?;
            return Some((stop, "its first stop after that".to_owned()));
        }

        let strikes_node = |at: &&u64| {
            let struck = &self.entries[**at].description.struck;
            self.record(**at).get::<FaultBegan>().is_some() && node.is_some_and(|node| struck.contains(&node))
        };
        let has_exited = !self.failure.category.is_about_progress();
        match faults.iter().rfind(strikes_node).filter(|_| has_exited) {
            Some(last) => Some((*last, "the last fault of this host".to_owned())),
            None => Some((*faults.last()?, format!("the last of {} faults", faults.len()))),
        }
    }
}

/// The numbers that follow `#` in a sentence of a story.
fn records_in(sentence: &str) -> impl Iterator<Item = u64> {
    sentence.split('#').skip(1).filter_map(|rest| rest[..digits_at_start(rest)].parse().ok())
}

fn digits_at_start(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

/// A sentence of a story for a reader without its table: it lacks the numbers of records, and has its moments in seconds.
fn without_records(sentence: &str) -> String {
    let mut text = String::new();
    let mut rest = sentence;
    while let Some((before, after)) = rest.split_once('#') {
        let after_number = &after[digits_at_start(after)..];
        let is_record = after_number.len() < after.len() && after_number.starts_with(')');
        let before_parentheses = before.strip_suffix(" (").or_else(|| before.strip_suffix(" (before "));

        match (before_parentheses, before.strip_suffix(", ")) {
            (Some(before), _) if is_record => {
                text += before;
                rest = &after_number[1..];
            }
            (None, Some(before)) if is_record => {
                text += before;
                rest = after_number;
            }
            _ => {
                text += &rest[..=before.len()];
                rest = after;
            }
        }
    }
    ["at ", "since "].into_iter().fold(text + rest, |text, preposition| in_seconds(&text, preposition))
}

/// Replaces each `12.000 ms` that follows `preposition` with `0.012000 s`.
fn in_seconds(sentence: &str, preposition: &str) -> String {
    let moment_at_start = |text: &'_ str| {
        let (number, _) = text.split_once(" ms")?;
        let (ms, us) = number.split_once('.').filter(|(_, us)| us.len() == 3)?;
        let us: u64 = format!("{ms}{us}").parse().ok()?;
        Some((seconds(us.checked_mul(1_000)?), number.len() + " ms".len()))
    };
    let converted = |part: &str| match moment_at_start(part) {
        Some((moment, length)) => moment + &part[length..],
        None => part.to_owned(),
    };
    let mut parts = sentence.split(preposition);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + preposition + &converted(part))
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn sentences_lose_their_records_and_keep_other_text() {
        for (sentence, expected) in [
            ("n1 wrote (at 12.000 ms, #7), and fell (#9).", "n1 wrote (at 0.012000 s), and fell."),
            ("it read that file (before #52), 1.500 ms later", "it read that file, 1.500 ms later"),
            ("`PUT /a#3 (#x)` at noon", "`PUT /a#3 (#x)` at noon"),
        ] {
            assert_eq!(without_records(sentence), expected);
        }
        assert_eq!(Vec::from_iter(records_in("(#7) # (at 1.000 ms, #9)")), [7, 9]);
    }

    #[test]
    fn any_text_can_be_shortened() {
        let parts = ["#", " (", ")", ", ", "at ", "1", ".", "000", " ms", "é", "99999999999999999"];
        let mut stream = Stream::derive(1, "sentences");
        for _ in 0..2_000 {
            let text: String = (0..10).map(|_| *stream.pick(&parts)).collect();
            assert_eq!(without_records(&text).matches('é').count(), text.matches('é').count(), "{text}");
            assert!(records_in(&text).count() <= text.matches('#').count());
        }
    }
}
