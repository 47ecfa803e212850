//! One thing that was found wrong, with all that is known about it.
//!
//! Invariant: the evidence is the text of the details. Only [`Failure::new`] and [`Failure::amend`] write it.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{COPIED_VALUE, Category, KILLED_FROM_OUTSIDE, MEMORY_LIMIT, NEEDS_PROCESS, UNFIT_MACHINE};
use crate::details::Details;
use crate::rng::{hash_bytes, mix};
use crate::secrets::Masking;
use crate::words::without_numbers;

/// The shape of a failure that is a broken premise.
pub(super) const BROKEN_PREMISE: &str = "a premise is broken";

/// One thing that was found wrong. Failures are equal if their public fields are.
#[derive(Clone, Serialize, Deserialize)]
pub struct Failure {
    /// What kind of thing.
    pub category: Category,
    /// The property that is violated.
    pub property: String,
    /// What violations of one cause have in common: roles and relations, no numbers. Where it is empty, the words of the
    /// evidence are taken for it.
    pub shape: String,
    /// What happened, for people: the text of its [details](Self::details). To change it, [amend](Self::amend) those.
    pub evidence: String,
    /// Global virtual time at which it was noticed.
    pub time_ns: u64,
    /// How many records there were then.
    pub record: u64,
    // Boxed, since failures are moved around in results and enums.
    details: Box<Details>,
    pub(super) compared: Box<Compared>,
    /// What its run has masked. `None` until the report is made.
    #[serde(skip)]
    pub(crate) masking: Option<Arc<Masking>>,
}

/// What an invariant looked at when it found a violation: for the explanation of the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Compared {
    /// Records that it named; see [`Findings::because`](super::Findings::because).
    pub records: Vec<u64>,
    /// Names of the events that it asked for at that step. Kept only in a run that keeps its trace.
    pub names: Vec<String>,
    /// The harm, if it has measured that.
    pub(super) harm: Option<u64>,
}

impl Failure {
    /// A failure at time 0. A `String` serves as details that have only a sentence.
    pub fn new(category: Category, property: &str, shape: &str, details: impl Into<Details>) -> Self {
        let details = Box::new(details.into());
        Self {
            category,
            property: property.to_owned(),
            shape: shape.to_owned(),
            evidence: details.to_string(),
            time_ns: 0,
            record: 0,
            details,
            compared: Box::default(),
            masking: None,
        }
    }

    /// Sets the virtual time at which it was noticed, and the number of records then.
    #[must_use]
    pub fn at(self, time_ns: u64, record: u64) -> Self {
        Self { time_ns, record, ..self }
    }

    /// A number for (category, property, shape): failures that share it are taken for one kind.
    pub fn fingerprint(&self) -> u64 {
        let of_evidence = self.shape.is_empty().then(|| without_numbers(&self.evidence));
        fingerprint(self.category, &self.property, of_evidence.as_ref().unwrap_or(&self.shape))
    }

    /// Whether it has the fingerprint `stored`, or had it in an earlier release.
    pub(super) fn is_of_kind(&self, stored: u64) -> bool {
        let was = |(category, property, shape): &(Category, String, String)| {
            fingerprint(*category, property, shape) == stored
        };
        self.fingerprint() == stored
            || self.details.former_kinds.iter().any(was)
            || self.formerly_masked().iter().any(|former| former.fingerprint() == stored)
    }
}

#[doc(hidden)]
impl Failure {
    /// Its parts. Code reads these, and never parses the evidence.
    pub fn details(&self) -> &Details {
        &self.details
    }

    /// Changes its parts, and renders the evidence from them.
    pub fn amend(&mut self, change: impl FnOnce(Details) -> Details) {
        *self.details = change(std::mem::take(&mut *self.details));
        self.evidence = self.details.to_string();
    }

    /// A copy without the stacks, which depend on the real machine.
    #[must_use]
    pub fn without_stacks(&self) -> Self {
        let mut failure = self.clone();
        failure.amend(|mut details| {
            details.stacks.clear();
            details
        });
        failure
    }

    /// What was looked at when it was found.
    pub fn compared(&self) -> &Compared {
        &self.compared
    }

    /// Whether the real machine has ended the run, at a moment that does not follow from the seed.
    pub fn is_from_machine(&self) -> bool {
        [KILLED_FROM_OUTSIDE, MEMORY_LIMIT, UNFIT_MACHINE, NEEDS_PROCESS, COPIED_VALUE]
            .contains(&self.property.as_str())
    }

    /// Whether it is a broken premise, which need not have done harm.
    pub fn is_of_premise(&self) -> bool {
        self.shape == BROKEN_PREMISE
    }
}

fn fingerprint(category: Category, property: &str, shape: &str) -> u64 {
    hash_bytes(hash_bytes(mix(0, category as u64), property.as_bytes()), shape.as_bytes())
}

impl PartialEq for Failure {
    fn eq(&self, other: &Self) -> bool {
        (self.category, self.time_ns, self.record) == (other.category, other.time_ns, other.record)
            && self.property == other.property
            && self.shape == other.shape
            && self.evidence == other.evidence
    }
}

impl Eq for Failure {}

/// Leaves out the details, which the evidence shows. The check of determinism compares this text.
impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Failure")
            .field("category", &self.category)
            .field("property", &self.property)
            .field("shape", &self.shape)
            .field("evidence", &self.evidence)
            .field("time_ns", &self.time_ns)
            .field("record", &self.record)
            .finish()
    }
}
