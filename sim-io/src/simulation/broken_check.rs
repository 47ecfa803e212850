//! The check that a stored failure has broken, and whether a later run has made that check.
//!
//! An edit can remove a check and leave the bug. So a run without the failure is evidence of a fix only if the same check has held.
//! A failure that no check has found, such as a panic, can be seen in any run.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_runtime::World;
use sim_runtime::assert::Duty;
use sim_runtime::check::{Check, Need, Reason, State};
use sim_runtime::verdict::{Category, Failure, Findings, RunReport};

use super::{Core, CoreTimeline};
use crate::test_results::{BrokenTest, Mention, TestCounts, TestLog, TestResults};

/// What must be judged again to show that a failure is fixed. Timeline files store it.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BrokenCheck {
    /// The names of the checks to which the failure belongs. That of an HTTP collection has its path.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// The message of the assertion, since all assertions share one check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assertion: Option<String>,
    /// The test, since all tests of a command share one check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<BrokenTest>,
    /// For a file that names no check: the kind of its failure, whose check each run looks up.
    #[serde(skip)]
    pub(crate) property: Option<(Category, String)>,
}

/// A run that may have made the check.
pub(super) struct LaterRun<'a> {
    pub(super) report: &'a RunReport,
    pub(super) tests: &'a [TestResults],
    /// The checks that were still watching when a shrunk timeline ended early.
    pub(super) cut_off: &'a [String],
    /// Whether shrinking has shown that the failure needs no operation.
    pub(super) lacks_operations: bool,
}

impl BrokenCheck {
    /// The check of the first failure in `report`. `tests` are the results of the same run.
    pub fn of(report: &RunReport, tests: &[TestResults]) -> Option<Self> {
        let failure = report.findings.first().filter(|first| first.category.is_failure())?;
        let mut sites = report.assertions.iter().map(|(site, _)| site);
        if let Some(site) = sites.find(|site| site.duty == Duty::Always && site.message == failure.property) {
            // A correct program need not come to the others, such as `assert_unreachable!`.
            let assertion = site.must_be_reached.then(|| failure.property.clone());
            return Some(Self { assertion, ..Self::default() });
        }

        let names = owners(&report.findings, &failure.property);
        let results = tests.iter().rfind(|results| names.iter().any(|name| name == results.check));
        let test = results.map(|results| {
            let failed = results.failed.iter().find(|(shape, _)| *shape == failure.shape);
            BrokenTest { name: failed.map(|(_, name)| name.clone()), counts: results.counts }
        });

        // A plain program has neither names nor totals.
        let test = test.filter(|test| *test != BrokenTest::default());
        Some(Self { names, test, ..Self::default() })
    }

    pub(super) fn has_held_in(&self, run: &LaterRun<'_>) -> bool {
        let checks = run.report.findings.checks();
        let has_held = |check: &Check| match check.state {
            State::Held { .. } => true,
            // Another test may have a known failure.
            State::Broken => self.test.is_some(),
            State::Undecided(reason, _) => reason == Reason::NothingToJudge && run.lacks_operations,
            State::NotApplicable(_) => run.cut_off.contains(&check.name),
        };
        let holds = |name: &String| checks.iter().any(|check| check.name == *name && has_held(check));

        let has_property = self.property.as_ref().is_none_or(|(category, property)| {
            let owners = owners(&run.report.findings, property);
            let needs_check = matches!(category, Category::Invariant | Category::Linearizability);
            if owners.is_empty() && needs_check {
                // An invariant can report a property that is not its name, so any of them may be the one.
                return checks.iter().any(|check| check.need >= Need::Expected && has_held(check));
            }
            owners.iter().all(holds)
        });
        let has_assertion = self.assertion.as_ref().is_none_or(|message| {
            let mut sites = run.report.assertions.iter();
            sites.any(|(site, hits)| {
                site.duty == Duty::Always && site.message == message && hits.reached() > 0
            })
        });
        let has_test =
            self.test.as_ref().is_none_or(|test| run.tests.iter().any(|results| test.is_judged_in(results)));

        self.names.iter().all(holds) && has_property && has_assertion && has_test
    }
}

impl Core {
    /// Finds out whether the present program has `test`, if the runner has not named it in the `replayed` results of `timeline`.
    /// Totals alone do not show that a new test has taken its place.
    ///
    /// `property` and `fingerprint` are those of its failure. They identify a test whose name the file withholds.
    pub fn look_for_test(
        &self,
        test: &mut BrokenTest,
        timeline: &CoreTimeline,
        replayed: &[TestResults],
        (property, fingerprint): (&str, u64),
    ) {
        let mut mentions_in = |commands: &[TestResults]| {
            let mut names = commands.iter().flat_map(|results| &results.named).map(|result| &result.name);
            if test.name.is_none() {
                test.name =
                    names.find(|name| violation(property, name).fingerprint() == fingerprint).cloned();
            }
            Vec::from_iter(commands.iter().map(|results| test.mention_in(results)))
        };
        if !mentions_in(replayed).contains(&Mention::Unknown) {
            return;
        }

        let ask = |world: &mut World| TestLog::of(&world.handle()).wants_names.set(true);
        let (_, verbose) = self.run_with_strikes(timeline, Box::new(ask));
        let mentions = mentions_in(&verbose.tests);

        if let Some(place) = mentions.iter().position(|mention| *mention == Mention::Judged) {
            // Other tests may have come and gone. Go counts packages in place of tests if it is quiet, so the lower number counts.
            let quiet = replayed.get(place).and_then(|results| results.counts);
            let both = verbose.tests[place].counts.zip(quiet);
            test.counts = both.map(|(named, quiet)| TestCounts { ran: named.ran.min(quiet.ran), ..named });
        } else if mentions.contains(&Mention::Missing) {
            // Without totals to compare, only a run that names the test counts.
            test.counts = None;
        }
    }
}

/// A failure that has only a kind.
fn violation(property: &str, shape: &str) -> Failure {
    Failure {
        category: Category::Invariant,
        property: property.to_owned(),
        shape: shape.to_owned(),
        evidence: String::new(),
        time_ns: 0,
        record: 0,
    }
}

/// The declared checks that a failure with `property` breaks.
fn owners(findings: &Findings, property: &str) -> Vec<String> {
    let mut findings = findings.clone();
    findings.failures.clear();
    let declared = findings.checks().len();

    findings.failures.push(violation(property, ""));
    let checks = findings.checks().into_iter().take(declared);
    checks.filter(|check| check.state == State::Broken).map(|check| check.name).collect()
}

impl fmt::Display for BrokenCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { test: Some(BrokenTest { name: Some(name), .. }), .. } => write!(f, "the test `{name}`"),
            Self { test: Some(_), .. } => f.write_str("the test that had failed"),
            Self { assertion: Some(message), .. } => write!(f, "the assertion \"{message}\""),
            Self { property: Some((_, property)), .. } => write!(f, "the check of \"{property}\""),
            Self { names, .. } => write!(f, "the check \"{}\"", names.join("\" with \"")),
        }
    }
}
