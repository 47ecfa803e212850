//! Tells apart the ways in which one test has failed, so that a known one hides no other.

use super::failure::Failure;

/// One failed check, subtest or teardown of a test.
#[derive(PartialEq, Debug)]
pub struct Report<'a> {
    /// The parameters of its subtest, if that has no name of its own.
    pub subtest: Option<&'a str>,
    /// The message, and the place in the user's code.
    pub reason: Vec<&'a str>,
    /// The frames of the user's code that lead to that place, the outermost first.
    pub callers: Vec<&'a str>,
}

impl Report<'_> {
    /// A line of progress or of a summary has only a part of what the report says.
    fn is_part_of(&self, other: &Self) -> bool {
        let is_within = |part: &[&str], whole: &[&str]| part.iter().all(|line| whole.contains(line));
        let is_of_same = self.subtest == other.subtest || self.reason.is_empty() && self.subtest.is_none();
        is_of_same && is_within(&self.reason, &other.reason) && is_within(&self.callers, &other.callers)
    }
}

/// The reports in the `entries` of one test. Those of the entry `first` come first.
pub(super) fn of<'a>(first: &Failure<'a>, entries: &[Failure<'a>]) -> Vec<Report<'a>> {
    let mut reports: Vec<Report<'a>> = Vec::new();
    let is_listed = entries.iter().any(|entry| !entry.is_progress);
    let others = entries.iter().filter(|entry| !(is_listed && entry.is_progress));

    for entry in [first].into_iter().chain(others) {
        let reasons =
            if entry.checks.is_empty() { std::slice::from_ref(&entry.reason) } else { &entry.checks };
        for reason in reasons {
            let callers = if *reason == entry.reason { entry.callers.clone() } else { Vec::new() };
            let report = Report { subtest: entry.subtest, reason: reason.clone(), callers };
            if !reports.iter().any(|earlier| report.is_part_of(earlier)) {
                reports.push(report);
            }
        }
    }
    reports
}
