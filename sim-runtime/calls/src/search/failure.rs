//! The failures of a search, by their kinds.
//!
//! Two bugs can raise one alarm. So a *kind* also has the trigger of the shrunk story, as in `second call: send, after drain`.
//! A panic that needs no trigger says so, as in `panic: src/lib.rs:7, in load alone`. No other kind of its line then contains this one.

use std::fmt;

use super::shrink::length;
use crate::alarm::{Alarm, DECLARATION, Rule};
use crate::sequence::Attempt;
use crate::step::{CallId, Step};
use crate::story::Line;
use crate::text::Name;

/// What replays have shown of a failure.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Certainty {
    Confirmed,
    /// It is confirmed too, but the time limit has ended its shrinking. So its trigger is not known.
    NotShrunk,
    /// Only for a story that is printed early.
    BeingShrunk,
    /// It has happened on threads, where a replay would have other switches.
    NotReplayed,
    /// It has happened, but no replay has failed.
    NotRepeated,
    /// It says that something never happens, and replays with more real time have passed.
    Doubtful,
}

/// A step without its numbers and values.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Trigger {
    NewWaker,
    Cancelled(Name),
    Released(Name),
    Dropped(Name),
    Called(Name),
    /// A fault of a pipe, in words.
    Pipe(String),
}

pub(super) struct Failure {
    pub(super) kind: String,
    pub(super) alarm: Alarm,
    pub(super) trigger: Option<Trigger>,
    /// It is a panic without a trigger.
    pub(super) is_alone: bool,
    /// `None` for a replay.
    pub(super) seed: Option<u64>,
    /// The shortest one.
    pub(super) attempt: Attempt,
    pub(super) certainty: Certainty,
    /// The sequences that have failed in this way.
    pub(super) sequences: u64,
    /// The steps of each of its shrunk stories.
    outlines: Vec<Vec<Trigger>>,
}

impl Failure {
    pub(super) fn new(seed: Option<u64>, attempt: Attempt, certainty: Certainty) -> Self {
        let alarm = attempt.alarm.clone().expect("it has failed");
        // The operation that ends the process or loses a token tells bugs apart by itself.
        let needs_trigger = certainty == Certainty::Confirmed
            && alarm.rule != Rule::LostToken
            && !alarm.rule.is_fatal()
            && !alarm.rule.is_of_store();
        let is_panic = alarm.rule == Rule::Panic;
        let operation =
            if is_panic { last_operation(&attempt.story) } else { Some(alarm.subject.clone().into()) };
        let trigger = if needs_trigger { trigger(&attempt.story, operation.as_ref()) } else { None };
        let is_alone = is_panic && needs_trigger && trigger.is_none();

        let mut kind = short_kind(&alarm);
        if let Some(trigger) = &trigger {
            kind = format!("{kind}, after {trigger}");
        } else if is_alone {
            kind = format!("{kind}, in {} alone", operation.as_deref().unwrap_or(DECLARATION));
        }
        let outlines = vec![own_triggers(&attempt.story)];
        Self { kind, alarm, trigger, is_alone, seed, attempt, certainty, sequences: 1, outlines }
    }

    /// Whether `story` has the steps of one of its own, in their order. A trigger alone can be what each sequence needs to begin.
    pub(super) fn is_within(&self, story: &[Line]) -> bool {
        let long = Vec::from_iter(story.iter().filter_map(|line| Trigger::of(line, story)));
        self.outlines.iter().any(|short| {
            let mut rest = long.iter();
            short.iter().all(|step| rest.any(|other| other == step))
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
        let text = format!("{}: {}", self.kind, self.alarm.evidence);
        if self.alarm.rule != Rule::Panic {
            return text.contains(pattern);
        }
        // `after clear` must not accept `after clear_all`. For other rules, stored patterns may rely on that.
        let is_in_name = |letter: char| letter.is_alphanumeric() || letter == '_';
        let ends_with_name = |(start, _): (usize, &str)| {
            let end = start + pattern.len();
            end >= self.kind.len() || !text[end..].starts_with(is_in_name)
        };
        accepts_each_kind(pattern, &self.alarm) || text.match_indices(pattern).any(ends_with_name)
    }

    /// Whether `pattern` could match once it is shrunk, and so has its trigger.
    pub(super) fn may_match(&self, pattern: &str) -> bool {
        let start = [", after", "after ", ", in "].iter().find_map(|words| pattern.split_once(words));
        self.matches(start.map_or(pattern, |parts| parts.0)) || pattern.ends_with(" alone")
    }

    /// For a panic without a trigger: whether that `line` of `story` is like one of its own.
    pub(super) fn needs(&self, line: &Line, story: &[Line]) -> bool {
        Trigger::of(line, story).is_none_or(|step| self.outlines.iter().flatten().any(|own| *own == step))
    }
}

/// Whether `pattern` matches the panic `alarm` whatever its trigger, as one with only the line does.
pub(super) fn accepts_each_kind(pattern: &str, alarm: &Alarm) -> bool {
    alarm.rule == Rule::Panic && format!("{}: {}", short_kind(alarm), alarm.evidence).contains(pattern)
}

/// The kind without a trigger.
fn short_kind(alarm: &Alarm) -> String {
    let rule = alarm.rule.name();
    if alarm.subject.is_empty() { rule.to_owned() } else { format!("{rule}: {}", alarm.subject) }
}

fn operation_of(id: CallId, story: &[Line]) -> Option<Name> {
    story.iter().find_map(|line| match &line.step {
        Some(Step::Call(call)) if call.id == id => Some(call.operation.clone()),
        _ => None,
    })
}

/// That of the call which has run last. It has panicked, or has most likely given a task the work in which that has.
fn last_operation(story: &[Line]) -> Option<Name> {
    let id = story.iter().rev().find_map(|line| line.step.clone()?.call_mut().copied())?;
    operation_of(id, story)
}

impl Trigger {
    pub(super) fn of(line: &Line, story: &[Line]) -> Option<Self> {
        let operation_of = |id: &CallId| operation_of(*id, story);
        match line.step.as_ref()? {
            Step::PollWithNewWaker(_) => Some(Self::NewWaker),
            Step::Cancel(id) => operation_of(id).map(Self::Cancelled),
            Step::Release(id) => operation_of(id).map(Self::Released),
            Step::Drop(handle) => Some(Self::Dropped(handle.kind.clone())),
            Step::Pipe(step) => step.trigger().map(Self::Pipe),
            Step::Call(call) => Some(Self::Called(call.operation.clone())),
            _ => None,
        }
    }
}

fn own_triggers(story: &[Line]) -> Vec<Trigger> {
    story.iter().filter(|line| !line.is_implied).filter_map(|line| Trigger::of(line, story)).collect()
}

/// Each step of a shrunk story is needed. The rarest kind of step says most about the bug, and otherwise the last step does.
///
/// The calls of the `operation` that fails say nothing.
fn trigger(story: &[Line], operation: Option<&Name>) -> Option<Trigger> {
    let mut triggers = own_triggers(story);
    triggers.retain(|trigger| !matches!(trigger, Trigger::Called(name) if Some(name) == operation));

    let new_waker = triggers.iter().find(|trigger| **trigger == Trigger::NewWaker);
    let cancellation = triggers.iter().find(|trigger| matches!(trigger, Trigger::Cancelled(_)));
    let fault = triggers.iter().rfind(|trigger| matches!(trigger, Trigger::Pipe(_)));
    new_waker.or(cancellation).or(fault).or(triggers.last()).cloned()
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewWaker => f.write_str("a new waker"),
            Self::Cancelled(operation) => write!(f, "a cancelled {operation}"),
            Self::Released(operation) => write!(f, "a released {operation}"),
            Self::Dropped(kind) => write!(f, "a dropped {kind}"),
            Self::Called(operation) => f.write_str(operation),
            Self::Pipe(fault) => f.write_str(fault),
        }
    }
}
