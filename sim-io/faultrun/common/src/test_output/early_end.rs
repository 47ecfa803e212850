//! Tells from its output that a test runner has ended before its last test. A pipe can hide the exit status of its crash.

use super::{runners, totals};

/// Whether the runner that has printed `lines` has not come to its end.
pub fn has_stopped_early(lines: &[&str]) -> bool {
    has_ended_early(&Vec::from_iter(runners::own_lines(lines)), totals::of_output(lines).is_some())
}

/// `has_totals` says whether the `lines` have the totals of a runner.
fn has_ended_early(lines: &[&str], has_totals: bool) -> bool {
    lacks_planned_tests(lines) || (!has_totals && lines.iter().any(|line| is_beginning(line)))
}

/// Whether a script has printed a failure in TAP, and no plan shows that it has then come to its end.
pub fn has_unplanned_failure(lines: &[&str]) -> bool {
    let lines = Vec::from_iter(runners::own_lines(lines));
    let has_failed = lines.iter().any(|line| line.starts_with("not ok"));
    let has_bailed_out = lines.iter().any(|line| line.starts_with("Bail out!"));

    let planned = lines.iter().filter_map(plan_of).fold(0, usize::saturating_add);
    has_failed && (has_bailed_out || planned < lines.iter().filter(is_result).count())
}

/// The plans and results of TAP's subtests are indented, and do not count.
fn plan_of(line: &&str) -> Option<usize> {
    line.strip_prefix("1..")?.split(' ').next()?.parse().ok()
}

/// Go prints a tab after the `ok` of a package.
fn is_result(line: &&&str) -> bool {
    line.trim_prefix("not ").split(' ').next() == Some("ok") && !line.starts_with("ok  \t")
}

fn lacks_planned_tests(lines: &[&str]) -> bool {
    // A plan after its results shows the end, and the first of those may not have been kept.
    let begins_with_plan =
        lines.iter().take_while(|line| !is_result(line)).any(|line| plan_of(line).is_some());
    let planned = lines.iter().filter_map(plan_of).fold(0, usize::saturating_add);
    begins_with_plan && planned > lines.iter().filter(is_result).count()
}

/// Whether it is a line of a runner that always ends with totals.
fn is_beginning(line: &str) -> bool {
    let of_pytest = line.starts_with('=') && line.trim_matches(['=', ' ']) == "test session starts";
    let of_unittest = line.starts_with("test") && line.contains(") ...");
    let of_google_test = line.starts_with("[ RUN      ] ");

    of_pytest || of_unittest || of_google_test
}
