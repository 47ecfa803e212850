//! The interface between this crate, the expansions of its macros, and the simulator. It is no stable API.
//!
//! The simulator registers its [`Backend`] at link time. A cargo feature would also reach the production executables of a workspace, and
//! a registration at the first run would make a call depend on the tests that ran before it.

use std::fmt::Debug;

pub use inventory;

pub use crate::fail_point::{FailPoint, ListedFailPoint};
use crate::measure::Measure;
pub use crate::names::Role;
pub use crate::site::{Comparison, Duty, Listed, Shape, Site, crate_of};

/// The simulator's implementation of each kind of call.
pub struct Backend {
    /// An assertion is reached.
    pub assertion: fn(&'static Site, Hit<'_>),
    /// A fail point is reached. Returns whether it fires.
    pub fail_point: fn(&'static FailPoint) -> bool,
    /// A point is passed.
    pub point: fn(crate::names::Moment),
    /// A fact with this name is reported.
    pub fact: fn(&str, &[(&'static str, Field<'_>)]),
}

inventory::collect!(Backend);

impl Backend {
    /// `None` in an executable without the simulator.
    #[inline]
    pub(crate) fn linked() -> Option<&'static Self> {
        inventory::iter::<Self>.into_iter().next()
    }
}

/// The observation of an assertion that is reached.
pub struct Hit<'a> {
    /// Whether its condition is true.
    pub is_so: bool,
    /// The left side of a comparison, or the number of true conditions.
    pub mark: Option<i64>,
    /// The values of `assert_sometimes_each!`.
    pub values: Option<&'a [i64]>,
    /// The program's explanation, which may be empty, if the assertion has failed.
    pub failure: Option<String>,
}

/// A field of a fact. Only the backend formats it, so that a fact costs nothing in production.
#[derive(Copy, Clone)]
pub enum Field<'a> {
    /// A number.
    Number(u64),
    /// A value as it prints.
    Text(&'a dyn Debug),
    /// A hash of that text, for a large value that is only compared.
    Digest(&'a dyn Debug),
}

/// The names of the facts. They enter the digests of runs.
pub mod fact_names {
    #![expect(missing_docs, reason = "each belongs to the function of `facts` with a similar name")]

    pub const RECOVERS: &str = "recovers";
    pub const TERM: &str = "takes";
    pub const VOTES: &str = "votes";
    pub const ROLE: &str = "becomes";
    pub const APPENDS: &str = "appends";
    pub const TRUNCATES: &str = "truncates its log";
    pub const PERSISTS_VOTE: &str = "has persisted";
    pub const PERSISTS_LOG: &str = "has persisted its log";
    pub const COMMITS: &str = "commits";
    pub const APPLIES: &str = "applies";
    pub const SNAPSHOT: &str = "restores a snapshot";
    pub const MEMBERS: &str = "counts by";
    pub const ACKNOWLEDGES: &str = "acknowledges";
    pub const MATCHES: &str = "counts a copy";
    pub const EXECUTES: &str = "executes";
    pub const STATE: &str = "has a state";
}

/// The methods that the macros call.
impl Site {
    /// Observes a condition.
    #[inline]
    pub fn see(&'static self, is_so: bool, evidence: impl FnOnce() -> String) {
        self.report(is_so, None, None, evidence);
    }

    /// Compares two numbers.
    pub fn compare(
        &'static self,
        left: impl Measure,
        right: impl Measure,
        evidence: impl FnOnce() -> String,
    ) {
        let Shape::Number(comparison) = self.shape else {
            unreachable!("the macro of a comparison makes a site for numbers")
        };
        let (left, right) = (left.measure(), right.measure());

        self.report(comparison.holds(left, right), Some(left), None, || {
            let text = evidence();
            let rest = if text.is_empty() { text } else { format!(": {text}") };
            format!("{left} is not {comparison} {right}{rest}")
        });
    }

    /// Observes several conditions at once.
    pub fn see_together(&'static self, are_so: &[bool]) {
        let so = are_so.iter().filter(|is_so| **is_so).count();
        self.report(so == are_so.len(), Some(so as i64), None, String::new);
    }

    /// Observes a combination of values.
    pub fn see_values(&'static self, values: &[i64]) {
        self.report(true, None, Some(values), String::new);
    }

    #[inline]
    fn report(
        &'static self,
        is_so: bool,
        mark: Option<i64>,
        values: Option<&[i64]>,
        evidence: impl FnOnce() -> String,
    ) {
        if let Some(backend) = Backend::linked() {
            let fails = !is_so && self.duty == Duty::Always;
            (backend.assertion)(self, Hit { is_so, mark, values, failure: fails.then(evidence) });
        }
    }
}
