//! The results of a check.

use std::fmt;

use sim_ordered::CompactSort;

use crate::operation::Operation;

/// The verdict on a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The model explains the history.
    Valid,
    /// It does not.
    Invalid(Anomaly),
    /// The history shows too little, for this reason. It is not a pass.
    Undecided(String),
    /// This search was too long. That is undecided too.
    OverBudget(String),
}

/// A violation of a model.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Anomaly {
    /// Its kind, such as `lost`, `wrong-total` or `G-single`. It contains no values.
    pub name: String,
    /// The operations that show it, with their processes and times.
    pub explanation: String,
    /// The indices of their events, in ascending order.
    pub events: Vec<usize>,
    /// How many elements are affected, where the model counts them; otherwise 1.
    pub count: usize,
    /// Anomalies of other kinds in the same history, one of each. Only the checkers of transactions and of jobs look for them.
    pub others: Vec<Anomaly>,
}

impl Anomaly {
    /// The name for a read that lacks acknowledged writes at the end.
    pub const LOST: &'static str = "lost";

    /// The same, if the read has none of the writes after the faults.
    pub(crate) const STOPPED: &'static str = "stopped";

    /// Whether an anomaly of this name is about missing writes. Only those can be undone by a later read.
    pub fn is_loss(name: &str) -> bool {
        [Self::LOST, Self::STOPPED].contains(&name)
    }

    pub(crate) fn new<'a, 'h: 'a>(
        name: &str,
        explanation: String,
        operations: impl IntoIterator<Item = &'a Operation<'h>>,
    ) -> Self {
        let mut events: Vec<usize> = operations.into_iter().flat_map(Operation::events).collect();
        events.compact_sort();
        events.dedup();
        Self { name: name.to_owned(), explanation, events, count: 1, others: Vec::new() }
    }

    pub(crate) fn affecting(self, count: usize) -> Self {
        Self { count, ..self }
    }
}

impl Verdict {
    /// For a search that has ended with `result` after its budget of `steps`.
    pub(crate) fn out_of_steps(result: &str, steps: u64) -> Self {
        Self::OverBudget(format!("{result} after {steps} search steps"))
    }

    /// For a `search` that has another kind of budget.
    pub(crate) fn out_of_budget(search: &str) -> Self {
        Self::OverBudget(format!("{search} has used up its budget"))
    }

    /// The worse of this verdict and that of a further check, which an invalid history does not need.
    pub(crate) fn and_then(self, check: impl FnOnce() -> Verdict) -> Verdict {
        match self {
            Verdict::Invalid(_) => self,
            Verdict::Valid => check(),
            Verdict::Undecided(_) | Verdict::OverBudget(_) => {
                Some(check()).filter(|other| other.anomaly().is_some()).unwrap_or(self)
            }
        }
    }

    /// The anomaly of an invalid history.
    pub fn anomaly(&self) -> Option<&Anomaly> {
        match self {
            Verdict::Invalid(anomaly) => Some(anomaly),
            Verdict::Valid | Verdict::Undecided(_) | Verdict::OverBudget(_) => None,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Valid => f.write_str("valid"),
            Verdict::Invalid(anomaly) => write!(f, "invalid ({}): {}", anomaly.name, anomaly.explanation),
            Verdict::Undecided(reason) | Verdict::OverBudget(reason) => write!(f, "undecided: {reason}"),
        }
    }
}

/// An event that does not fit the model or the events before it. It is a defect of the client, and says nothing about
/// the system under test.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct Malformed {
    /// The index of the event.
    pub event: usize,
    /// What was expected, and the event.
    pub message: String,
}

impl Malformed {
    pub(crate) fn new(index: usize, event: &crate::Event, problem: impl fmt::Display) -> Self {
        Self { event: index, message: format!("{problem}: {event}") }
    }
}
