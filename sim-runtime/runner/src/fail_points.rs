//! What a test says about its fail points: those that never fired in a pass, and those that a failure needs.

use sim_runtime::counter::Counter;
use sim_runtime::decision::DecisionKind;
use sim_runtime::device::Coverage;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::words::counted;

use crate::isolation::as_repeat;
use crate::scenario::{Scenario, Timeline};

/// A note names so many fail points.
const MOST_NAMED: usize = 5;

const HELP: &str = "
  help: to see the firings that it needs, run the command below with `SIM_SHRINK=1`. If the test expects no rare path, call `disable_fail_points()`";

fn counts(coverage: &Coverage) -> impl Iterator<Item = (&str, u64)> {
    coverage.iter().filter(|(name, _)| matches!(Counter::of_stored_name(name), Counter::FailPoint(_)))
}

/// A line for each fail point that no run has fired.
pub(crate) fn never_fired(coverage: &Coverage) -> impl Iterator<Item = String> {
    counts(coverage).filter(|(_, count)| *count == 0).map(|(label, _)| format!("{label} (never fired)"))
}

/// The notes for the failure in `report`. `None` unless `timeline` passes without its fail points.
pub(crate) fn note<S: Scenario>(
    scenario: &S,
    mut timeline: Timeline<S::Config, S::Plan>,
    report: &RunReport,
) -> Option<String> {
    let fired = Vec::from_iter(counts(&report.coverage).filter(|(_, count)| *count > 0));
    if fired.is_empty() {
        return None;
    }

    DecisionKind::FailPoint.pin(&mut timeline.overrides, []);
    if as_repeat(|| scenario.replay(&timeline)).findings.category() != Category::Pass {
        return None;
    }

    let mut text = "\n  note: this seed passes without its fail points:".to_owned();
    for (label, count) in fired.iter().take(MOST_NAMED) {
        text += &format!("\n    {label} fired {}", counted(*count, "time"));
    }
    if fired.len() > MOST_NAMED {
        text += &format!("\n    and {} more", fired.len() - MOST_NAMED);
    }
    Some(text + HELP)
}
