//! Explains a violation in sentences.
//!
//! ```text
//!   put#12(7), begun at 10 ms, was done at 20 ms. put#50(8), begun at 95 ms after put#12 was done, was done at
//!   100 ms. get#66, begun at 130 ms after put#50 was done, saw 7, done at 140 ms. 7 was seen again after 8 had
//!   replaced it, but it was written only once.
//! ```
//!
//! Invariants: names come from the specification, ids are by default positions in the history; times are the recorder's, else event indices.
//! Not here: which operations matter (`evidence.rs`), reasons (`reason.rs`).

use crate::case::{Atom, CaseOp, atoms};
use crate::history::{History, Moment, OpId, Operation, Outcome};
use crate::ranks;
use crate::read::Names;
use crate::spec::{Phrase, Spec};
use crate::verdict::Violation;

/// Maximum number of sentences.
const SENTENCES: usize = 8;

/// Maximum number of operations that are named. Others are counted.
const NAMES: usize = 12;

/// What a caller knows beyond the history, and wants an explanation to say.
#[derive(Clone, Copy)]
pub struct Wording<'a> {
    /// The id under which the reader knows an operation.
    pub shown_id: &'a dyn Fn(OpId) -> OpId,
    /// Whether the value that the last operation has seen was written to another key.
    pub is_written_elsewhere: bool,
    /// The values of the file from which the history was read.
    names: Option<&'a Names>,
}

impl<'a> Wording<'a> {
    /// For the history of a file, whose values are called as in that file.
    pub fn with_names(names: &'a Names) -> Self {
        Self { names: Some(names), ..Self::default() }
    }

    fn value_name(self, spec: &impl Spec, value: u64) -> String {
        let of_file = self.names.and_then(|names| names.value(value));
        of_file.map_or_else(|| spec.value_name(value), str::to_owned)
    }

    fn phrase<S: Spec>(self, spec: &S, input: &S::Input, output: Option<&S::Output>) -> Phrase {
        spec.phrase(input, output, &|value| self.value_name(spec, value))
    }
}

impl Default for Wording<'_> {
    fn default() -> Self {
        Self { shown_id: &|id| id, is_written_elsewhere: false, names: None }
    }
}

/// Explains a `violation` of `history`: the culprits, or, where there are none, the last operations of the window, one sentence each.
pub fn explain<K: PartialEq, S: Spec>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    violation: &Violation<K>,
    wording: Wording<'_>,
) -> String {
    let small = violation.operations.len() <= SENTENCES / 2;
    let told =
        if small || violation.culprits.is_empty() { &violation.operations } else { &violation.culprits };
    let told = &told[told.len().saturating_sub(SENTENCES)..];
    let explainer = Explainer { spec, history, wording, all: &violation.operations };
    let mut sentences: Vec<String> = (0..told.len()).map(|at| explainer.sentence(told, at)).collect();
    sentences.extend(
        violation.reason.as_ref().map(|(reason, parties)| explainer.reason(*reason, parties, violation.last)),
    );
    let rest: Vec<String> =
        violation.operations.iter().filter(|id| !told.contains(id)).map(|id| explainer.name(*id)).collect();
    sentences.push(match (told.len(), &rest[..]) {
        (_, []) if violation.reason.is_some() => String::new(),
        (1, []) => "Nothing can explain that answer.".to_owned(),
        (_, []) => {
            "No order of these operations explains every answer, and no other operation helps.".to_owned()
        }
        (_, rest) if rest.len() <= NAMES => {
            format!("With {}, which belong to it, no order explains every answer.", rest.join(", "))
        }
        (_, rest) => {
            format!("With {} more operations that belong to it, no order explains every answer.", rest.len())
        }
    });
    let answered = explainer.operation(violation.last).returned.map_or_else(String::new, at_time);
    sentences.push(format!(
        "Without the answer of {} {answered}, all that had been answered by then can be explained.",
        explainer.name(violation.last),
    ));
    sentences.retain(|sentence| !sentence.is_empty());
    sentences.join(" ")
}

/// Unknown operations that a legal order has, in sentences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conditions {
    /// A sentence for each of the first ones.
    pub sentences: Vec<String>,
    /// The number of others.
    pub more: usize,
}

/// The unknown operations in a legal order of a key, the first `most` of them in sentences.
///
/// Where the order was forced ("ranks"), no order does without them: `linearizable only if unknown put#17(5) took
/// effect between 10 ms and 30 ms`, which is from its invocation to the first return of an operation that saw it. Where
/// it was searched for, others might do as well: `in the order found, unknown put#17(5) took effect between 20 ms and
/// 30 ms`, the time that this order leaves it. O(n log n) for n operations of the key, and O(n) a sentence.
pub fn conditions<K: PartialEq, S: Spec>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    order: &[OpId],
    most: usize,
    wording: Wording<'_>,
) -> Conditions {
    let explainer = Explainer { spec, history, wording, all: order };
    let is_unknown = |id: &OpId| !matches!(explainer.operation(*id).outcome, Outcome::Ok(_));
    let unknown: Vec<usize> = (0..order.len()).filter(|at| is_unknown(&order[*at])).collect();
    let told = &unknown[..unknown.len().min(most)];
    let Some(first) = told.first() else { return Conditions { sentences: Vec::new(), more: unknown.len() } };
    let is_forced = {
        let key = &explainer.operation(order[*first]).key;
        let of_key = (0..history.len() as u32).map(OpId).filter(|id| explainer.operation(*id).key == *key);
        let ops: Vec<_> = of_key.filter_map(|id| CaseOp::of(id, explainer.operation(id))).collect();
        ranks::judge(spec, &ops).is_some()
    };
    let sentence = |at: &usize| {
        let id = order[*at];
        let operation = explainer.operation(id);
        let phrase = explainer.phrase(&operation.input, None);
        let (from, until) =
            if is_forced { (operation.invoked, explainer.shown_at(id)) } else { explainer.room(order, *at) };
        let when = match until {
            Some(until) => format!("between {} and {}", time(from), time(until)),
            None => format!("after {}", time(from)),
        };
        let how = if is_forced { "linearizable only if" } else { "in the order found," };
        format!("{how} unknown {} took effect {when}", spec.introduction(id, &phrase))
    };
    Conditions { sentences: told.iter().map(sentence).collect(), more: unknown.len() - told.len() }
}

/// A short description of an operation: `get#66 saw 7`.
pub(crate) fn label<K, S: Spec>(
    spec: &S,
    id: OpId,
    operation: &Operation<K, S::Input, S::Output>,
    wording: Wording<'_>,
) -> String {
    let output = match &operation.outcome {
        Outcome::Ok(output) => Some(output),
        Outcome::Failed | Outcome::Unknown => None,
    };
    let phrase = wording.phrase(spec, &operation.input, output);
    let introduction = spec.introduction(id, &phrase);
    let saw = phrase.saw.map_or_else(String::new, |saw| format!(" saw {saw}"));
    format!("{introduction}{saw}")
}

pub(crate) struct Explainer<'a, K, S: Spec> {
    pub spec: &'a S,
    pub history: &'a History<K, S::Input, S::Output>,
    pub wording: Wording<'a>,
    /// Operations that may have seen the effect of an unknown operation.
    all: &'a [OpId],
}

impl<K, S: Spec> Explainer<'_, K, S> {
    pub fn operation(&self, id: OpId) -> &Operation<K, S::Input, S::Output> {
        &self.history.operations()[id.0 as usize]
    }

    pub fn phrase(&self, input: &S::Input, output: Option<&S::Output>) -> Phrase {
        self.wording.phrase(self.spec, input, output)
    }

    pub fn value_name(&self, value: u64) -> String {
        self.wording.value_name(self.spec, value)
    }

    pub fn name(&self, id: OpId) -> String {
        let phrase = self.phrase(&self.operation(id).input, None);
        self.spec.operation_name((self.wording.shown_id)(id), &phrase)
    }

    /// Describes operation `told[at]`, and the last of the others that ended before it.
    fn sentence(&self, told: &[OpId], at: usize) -> String {
        let id = told[at];
        let operation = self.operation(id);
        let output = match &operation.outcome {
            Outcome::Ok(output) => Some(output),
            Outcome::Failed | Outcome::Unknown => None,
        };
        let phrase = self.phrase(&operation.input, output);
        let introduction = self.spec.introduction((self.wording.shown_id)(id), &phrase);
        let done_before = told.iter().filter(|other| self.precedes(**other, id));
        let after = done_before.max_by_key(|other| self.operation(**other).returned.map(|at| at.event));
        let after = after.map_or_else(String::new, |other| format!(" after {} was done", self.name(*other)));
        let outcome = match (operation.returned, output, phrase.saw) {
            (Some(at), Some(_), Some(saw)) => format!("saw {saw}, done {}", at_time(at)),
            (Some(at), Some(_), None) => format!("was done {}", at_time(at)),
            _ => match self.seen_by(id) {
                Some(by) => format!(
                    "never answered, and took effect before {} was done {}, which shows it",
                    self.name(by),
                    self.operation(by).returned.map_or_else(String::new, at_time)
                ),
                None => "never answered".to_owned(),
            },
        };
        format!("{introduction}, begun {}{after}, {outcome}.", at_time(operation.invoked))
    }

    /// The first operation to return that saw the written value.
    fn seen_by(&self, id: OpId) -> Option<OpId> {
        let written: Vec<Atom> = atoms(self.spec.footprint(&self.operation(id).input, None).writes).collect();
        let sees = |other: &&OpId| match &self.operation(**other).outcome {
            Outcome::Ok(output) if **other != id && !self.precedes(**other, id) => {
                let print = self.spec.footprint(&self.operation(**other).input, Some(output));
                atoms(print.sees).any(|atom| written.contains(&atom))
            }
            _ => false,
        };
        let returned = |other: &&OpId| self.operation(**other).returned.map(|at| at.event);
        self.all.iter().filter(sees).min_by_key(returned).copied()
    }

    /// The time when the effect of an operation was certainly visible.
    fn shown_at(&self, id: OpId) -> Option<Moment> {
        self.seen_by(id).and_then(|by| self.operation(by).returned)
    }

    /// When an operation may have taken effect if this is the order: after all before it in the order were invoked,
    /// before one after it returned.
    fn room(&self, order: &[OpId], at: usize) -> (Moment, Option<Moment>) {
        let invoked = order[..=at].iter().map(|id| self.operation(*id).invoked);
        let returned = order[at..].iter().filter_map(|id| {
            let operation = self.operation(*id);
            operation.returned.filter(|_| matches!(operation.outcome, Outcome::Ok(_)))
        });
        let from = invoked.max_by_key(|at| at.event).expect("it is in the order itself");
        (from, returned.min_by_key(|at| at.event))
    }

    pub fn precedes(&self, first: OpId, second: OpId) -> bool {
        let first = self.operation(first);
        let done = first.returned.filter(|_| matches!(first.outcome, Outcome::Ok(_)));
        done.is_some_and(|done| done.event < self.operation(second).invoked.event)
    }
}

/// `at 90 ms`, `at 90.25 ms`, `at event 17`.
pub(crate) fn at_time(moment: Moment) -> String {
    format!("at {}", time(moment))
}

fn time(moment: Moment) -> String {
    let Some(ns) = moment.time_ns else { return format!("event {}", moment.event) };
    let (ms, below) = (ns / 1_000_000, ns % 1_000_000);
    let decimals = format!("{below:06}");
    match decimals.trim_end_matches('0') {
        "" => format!("{ms} ms"),
        decimals => format!("{ms}.{decimals} ms"),
    }
}
