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

/// The plans and results of TAP's subtests are indented, and do not count.
fn lacks_planned_tests(lines: &[&str]) -> bool {
    let plan_of = |line: &&str| line.strip_prefix("1..")?.parse::<usize>().ok();
    let is_result = |line: &&&str| line.strip_prefix("not ").unwrap_or(line).split(' ').next() == Some("ok");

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
