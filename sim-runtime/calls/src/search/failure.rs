//! The failures of a search, by their kinds.
//!
//! Two bugs can raise one alarm. So a *kind* also has the trigger of the shrunk story, as in `second call: send, after drain`.

use super::shrink::length;
use crate::alarm::{Alarm, Rule};
use crate::sequence::Attempt;
use crate::step::{CallId, Step};

/// What replays have shown of a failure.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Certainty {
    Confirmed,
    /// It has happened, but no replay has failed.
    NotRepeated,
    /// It says that something never happens, and replays with more real time have passed.
    Doubtful,
}

pub(super) struct Failure {
    pub(super) kind: String,
    pub(super) alarm: Alarm,
    /// `None` for a replay.
    pub(super) seed: Option<u64>,
    /// The shortest one.
    pub(super) attempt: Attempt,
    pub(super) certainty: Certainty,
    /// The sequences that have failed in this way.
    pub(super) sequences: u64,
    /// The outlines of its shrunk stories.
    outlines: Vec<Vec<String>>,
}

impl Failure {
    pub(super) fn new(seed: Option<u64>, attempt: Attempt, certainty: Certainty) -> Self {
        let alarm = attempt.alarm.clone().expect("it has failed");
        let steps = attempt.steps();
        let mut kind = alarm.rule.name().to_owned();
        if !alarm.subject.is_empty() {
            kind = format!("{kind}: {}", alarm.subject);
        }
        // The line of a panic, or the operation that ends the process, tells bugs apart by itself.
        let has_trigger =
            certainty == Certainty::Confirmed && alarm.rule != Rule::Panic && !alarm.rule.is_fatal();
        if let Some(trigger) = trigger(&steps, &alarm).filter(|_| has_trigger) {
            kind = format!("{kind}, after {trigger}");
        }
        let outline = if has_trigger { outline(&steps) } else { Vec::new() };
        Self { kind, alarm, seed, attempt, certainty, sequences: 1, outlines: vec![outline] }
    }

    /// Whether `failed` has the same alarm, and the steps of one of its stories among its own. It then needs no shrinking.
    pub(super) fn explains(&self, failed: &Attempt) -> bool {
        if !failed.fails_like(&self.alarm) {
            return false;
        }
        let long = outline(&failed.steps());
        self.outlines.iter().any(|short| {
            let mut rest = long.iter();
            short.iter().all(|word| rest.any(|other| other == word))
        })
    }

    /// Adds another of its kind.
    pub(super) fn merge(&mut self, mut other: Self) {
        if other.rank() < self.rank() {
            std::mem::swap(self, &mut other);
        }
        self.sequences += other.sequences;
        self.outlines.append(&mut other.outlines);
    }

    /// The lowest is shown first.
    pub(super) fn rank(&self) -> (Certainty, usize) {
        (self.certainty, length(&self.attempt.steps()))
    }

    pub(super) fn matches(&self, pattern: &str) -> bool {
        format!("{}: {}", self.kind, self.alarm.evidence).contains(pattern)
    }
}

fn operation_of(steps: &[Step], id: CallId) -> &str {
    let name = steps.iter().find_map(|step| match step {
        Step::Call(call) if call.id == id => Some(&*call.operation),
        _ => None,
    });
    name.unwrap_or_default()
}

/// The steps of the user's code, without numbers and values.
fn outline(steps: &[Step]) -> Vec<String> {
    let word = |step: &Step| match step {
        Step::Call(call) => Some(format!("{}.{}", call.handle.kind, call.operation)),
        Step::PollWithNewWaker(id) => Some(format!("new waker {}", operation_of(steps, *id))),
        Step::Cancel(id) => Some(format!("cancel {}", operation_of(steps, *id))),
        Step::Release(id) => Some(format!("release {}", operation_of(steps, *id))),
        Step::Drop(handle) => Some(format!("drop {}", handle.kind)),
        _ => None,
    };
    steps.iter().filter_map(word).collect()
}

/// Each step of a shrunk story is needed. The rarest kind of step says most about the bug, and otherwise the last step does.
fn trigger(steps: &[Step], alarm: &Alarm) -> Option<String> {
    if steps.iter().any(|step| matches!(step, Step::PollWithNewWaker(_))) {
        return Some("a new waker".to_owned());
    }
    let cancelled = steps.iter().find_map(|step| if let Step::Cancel(id) = step { Some(*id) } else { None });
    if let Some(id) = cancelled {
        let name = operation_of(steps, id);
        return if alarm.rule == Rule::LostToken { None } else { Some(format!("a cancelled {name}")) };
    }

    steps.iter().rev().find_map(|step| match step {
        Step::Call(call) if call.operation != alarm.subject => Some(call.operation.to_string()),
        Step::Release(id) => Some(format!("a released {}", operation_of(steps, *id))),
        Step::Drop(handle) => Some(format!("a dropped {}", handle.kind)),
        _ => None,
    })
}
