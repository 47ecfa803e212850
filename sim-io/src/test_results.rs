//! What a test runner has reported in a run, and whether that shows that a certain test has run.
//!
//! The exit status of a runner says nothing about a test that it has skipped, or that is gone. Names decide where the runner prints
//! them. Otherwise its totals are compared with those of a run that had the test.
//!
//! Not here: reading the output of runners (crate `faultrun`).

use std::cell::{Cell, RefCell};

use serde::{Deserialize, Serialize};

/// The results of the test commands of one run. They enter no digest.
#[derive(Default, Debug)]
pub struct TestLog {
    /// Whether anything reads the results. The runs of a campaign save the work.
    pub is_wanted: Cell<bool>,
    /// Whether runners should be asked to name each test. That changes the run, so its verdict is not used.
    pub wants_names: Cell<bool>,
    /// One entry for each command that has decided a check.
    pub commands: RefCell<Vec<TestResults>>,
}

/// The results of one command.
#[derive(Clone, Default, Debug)]
pub struct TestResults {
    /// The check that the command decides.
    pub check: &'static str,
    /// `None` if the output has no totals.
    pub counts: Option<TestCounts>,
    /// The tests that the output names.
    pub named: Vec<NamedResult>,
    /// The shape of each failure that stands for one test, and the name of that test.
    pub failed: Vec<(String, String)>,
}

/// The totals of a runner.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestCounts {
    /// The tests that have passed or failed.
    pub ran: u64,
    /// The tests that were skipped.
    pub skipped: u64,
}

/// One test in the output of a runner.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedResult {
    /// The name that a failure of the test would have, or its end.
    pub name: String,
    /// Whether the name may lack the titles of the suites around the test.
    pub is_partial: bool,
    /// False for a test that was skipped, or whose failure the runner would excuse.
    pub is_judged: bool,
}

/// The test of a stored failure.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BrokenTest {
    /// `None` if the runner has not named it, or if the name may quote a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The totals of a run that had the test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<TestCounts>,
}

/// What the names in an output say about one test.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Mention {
    Judged,
    /// A test with such a name was judged, but it may be another one.
    Ambiguous,
    /// It was skipped, or the output names all tests and lacks it.
    Missing,
    Unknown,
}

impl BrokenTest {
    pub(crate) fn mention_in(&self, results: &TestResults) -> Mention {
        let Some(name) = &self.name else { return Mention::Unknown };
        let fits = |result: &&NamedResult| {
            let suites = name.strip_suffix(&result.name);
            suites.is_some_and(|suites| suites.is_empty() || (result.is_partial && suites.ends_with(' ')))
        };
        let fitting = Vec::from_iter(results.named.iter().filter(fits));

        if fitting.is_empty() {
            let named = results.named.iter().filter(|result| result.is_judged).count() as u64;
            let names_all = results.counts.is_some_and(|counts| named >= counts.ran);
            return if names_all { Mention::Missing } else { Mention::Unknown };
        }

        if fitting.iter().all(|result| result.is_judged && result.name == *name) {
            Mention::Judged
        } else if fitting.iter().any(|result| result.is_judged) {
            Mention::Ambiguous
        } else {
            Mention::Missing
        }
    }

    /// Whether `results` show that the test was judged.
    pub(crate) fn is_judged_in(&self, results: &TestResults) -> bool {
        let both = self.counts.zip(results.counts);
        let lacks_none = both.map(|(then, now)| now.ran >= then.ran && now.skipped <= then.skipped);

        match self.mention_in(results) {
            Mention::Judged => true,
            Mention::Ambiguous => lacks_none.unwrap_or(true),
            Mention::Unknown => lacks_none.unwrap_or(false),
            Mention::Missing => false,
        }
    }
}
