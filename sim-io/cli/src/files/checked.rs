//! What runs have checked and what they have not, in the words of a result.

use sim_runner::conclusion::why_open;
use sim_runtime::check::{CheckRow, CheckTable, Reason};
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;

/// The checks that have judged something, in words. Results of releases up to 29202fd have them as counters.
pub(crate) fn checked(checks: &CheckTable, coverage: &Coverage) -> Vec<String> {
    let in_words = |row: &CheckRow| match &row.scope {
        Some(scope) => format!("{}: {scope}", row.name),
        None => row.name.clone(),
    };
    let rows = checks.rows().iter().filter(|row| row.judged() > 0).map(in_words);
    let counted = coverage.counters().filter_map(|(counter, _)| match counter {
        Counter::Checked(text) => Some(text.to_owned()),
        _ => None,
    });
    rows.chain(counted).collect()
}

/// The same for those that have judged nothing.
pub(crate) fn not_checked(checks: &CheckTable, coverage: &Coverage) -> Vec<String> {
    let rows = checks.rows().iter().filter(|row| is_unchecked(row));
    let rows = rows.map(|row| format!("{}: {}", row.name, why_open(row)));
    rows.chain(not_checked_by_counters(coverage)).collect()
}

/// Whether a check has judged nothing, for another reason than that failures have ended its runs.
pub(crate) fn is_unchecked(row: &CheckRow) -> bool {
    let reason = row.example.as_ref().and_then(|example| example.reason);
    row.judged() == 0 && reason != Some(Reason::NotReached)
}

pub(crate) fn not_checked_by_counters(coverage: &Coverage) -> Vec<String> {
    let properties = coverage.counters().filter_map(|counted| match counted {
        (Counter::NotChecked(property), _) | (Counter::Needed(property), 0) => Some(property.to_owned()),
        _ => None,
    });
    properties.collect()
}
