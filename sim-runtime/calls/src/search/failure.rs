//! The failures of a search, by their kinds.
//!
//! Two bugs can raise one alarm. So a *kind* also has the trigger of the shrunk story, as in `second call: send, after drain`.

use std::fmt;

use super::shrink::length;
use crate::alarm::{Alarm, Rule};
use crate::sequence::Attempt;
use crate::step::{CallId, Step};
use crate::story::Line;
use crate::text::Name;

/// What replays have shown of a failure.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Certainty {
    Confirmed,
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
        // The line of a panic, or the operation that ends the process or loses a token, tells bugs apart by itself.
        let needs_trigger = !matches!(alarm.rule, Rule::Panic | Rule::LostToken)
            && !alarm.rule.is_fatal()
            && !alarm.rule.is_of_store();
        let trigger = if needs_trigger && certainty == Certainty::Confirmed {
            trigger(&attempt.story, &alarm)
        } else {
            None
        };

        let mut kind = alarm.rule.name().to_owned();
        if !alarm.subject.is_empty() {
            kind = format!("{kind}: {}", alarm.subject);
        }
        if let Some(trigger) = &trigger {
            kind = format!("{kind}, after {trigger}");
        }
        let outlines = vec![own_triggers(&attempt.story)];
        Self { kind, alarm, trigger, seed, attempt, certainty, sequences: 1, outlines }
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
        format!("{}: {}", self.kind, self.alarm.evidence).contains(pattern)
    }
}

impl Trigger {
    pub(super) fn of(line: &Line, story: &[Line]) -> Option<Self> {
        let operation_of = |id: &CallId| {
            story.iter().find_map(|line| match &line.step {
                Some(Step::Call(call)) if call.id == *id => Some(call.operation.clone()),
                _ => None,
            })
        };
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
fn trigger(story: &[Line], alarm: &Alarm) -> Option<Trigger> {
    let mut triggers = own_triggers(story);
    triggers.retain(|trigger| !matches!(trigger, Trigger::Called(name) if *name == alarm.subject));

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
