//! The table of all counters of a campaign, and what was enabled and never happened.

use std::borrow::Cow;
use std::collections::BTreeMap;

use comfy_table::Cell;
use sim_io::FaultKind;
use sim_runner::exercised::{by_section, inapplicable, unreached};
use sim_runner::scenario::Scenario;
use sim_runtime::counter::{Counter, Section};
use sim_runtime::verdict::Category;

use crate::files::outcome::Outcome;
use crate::numbers::counted;
use crate::out::{Out, escaped};
use crate::say;
use crate::tabular::{left, print, right, table};

/// Prints all counters by section, then what was not covered.
pub(crate) fn print_coverage(scenario: &impl Scenario, outcome: &Outcome, out: &mut Out) {
    let mut rows = table(&["verdicts", "total", "per run"]);
    for category in Category::ALL {
        rows.add_row([indented(category.name()), right(outcome.count(category).to_string())]);
    }
    let mut sections = Vec::new();
    let is_sentence = |name| matches!(Counter::of_stored_name(name), Counter::Stack(_) | Counter::Needed(_));
    for (section, counters) in
        by_section(scenario, outcome.coverage.iter().filter(|(name, _)| !is_sentence(name)))
    {
        let mut counters: Vec<_> =
            counters.into_iter().map(|(name, total)| (in_words(name), total)).collect();
        counters.sort_unstable();
        sections.push((section, counters));
    }
    if !outcome.assertions_true.is_empty() {
        let counts = outcome.assertions_true.iter().map(|(message, times)| (escaped(message).into(), *times));
        sections.push(("assert_sometimes! was true", counts.collect()));
    }
    sections.push(("trace", vec![("records".into(), outcome.records), ("steps".into(), outcome.steps)]));
    for (section, counters) in sections {
        rows.add_row([left(section)]);
        for (name, total) in counters {
            rows.add_row([indented(&name), right(total.to_string()), right(average(total, outcome.runs))]);
        }
    }
    print(rows, out);
    say!(out);
    for line in &outcome.assertion_limits {
        say!(out, "{line}");
    }
    for gap in not_covered(outcome) {
        say!(out, "not covered: {}", escaped(&gap));
    }
    let is_of_datagrams = |name: &&str| Counter::of_stored_name(name).section() == Some(Section::Datagrams);
    for name in
        inapplicable(&outcome.coverage).filter(is_of_datagrams).filter(|_| outcome.enabled_faults.is_none())
    {
        say!(out, "not applicable: {name} (no datagrams were sent)");
    }
    say!(out);
}

/// The name of a row within a section.
fn indented(name: &str) -> Cell {
    left(&format!("  {name}"))
}

/// What was enabled and never happened.
pub(crate) fn not_covered(outcome: &Outcome) -> Vec<String> {
    let runs = counted(outcome.runs, "run");
    let assertions = outcome.assertions_unreached.iter();
    let assertions = assertions.map(|gap| format!("{gap} (assertion never reached or never true)"));
    // A user who enables faults by name has no say in the invariants and the other counters of the simulator.
    let is_by_name = outcome.enabled_faults.is_some();
    let events = outcome
        .events_missing
        .iter()
        .filter(|_| !is_by_name)
        .map(|event| format!("{event} (0 occurrences in {runs})"));
    let (fail_points, mut counters): (Vec<_>, Vec<_>) =
        unreached(&outcome.coverage).partition(|name| is_fail_point(name));
    let fail_points = fail_points.into_iter().map(|label| format!("{label} (never fired)"));
    let mut faults = None;
    if is_by_name {
        counters.retain(|name| !FaultKind::ALL.iter().any(|kind| kind.counters().contains(name)));
        counters.retain(|name| matches!(Counter::of_stored_name(name), Counter::Other(_) | Counter::Note(_)));
        // The fault `hold_threads` stands for it.
        counters.retain(|name| *name != sim_world::holds::COUNTER);
        let unstruck = outcome.fault_counts().into_iter().filter(|(_, count)| *count == 0);
        let names: Vec<_> = unstruck.map(|(name, _)| name).collect();
        faults = (!names.is_empty())
            .then(|| format!("{} (enabled, never took effect in {runs})", names.join(", ")));
    }
    let counters = counters.into_iter().map(|name| in_words(name).into_owned());
    let restarts = services_never_stopped(outcome);
    faults
        .into_iter()
        .chain(restarts)
        .chain(assertions)
        .chain(fail_points)
        .chain(events)
        .chain(counters)
        .collect()
}

pub(super) fn is_fail_point(counter: &str) -> bool {
    matches!(Counter::of_stored_name(counter), Counter::FailPoint(_))
}

/// A short campaign can have many kills and power losses, but none on the service that has the data.
fn services_never_stopped(outcome: &Outcome) -> Option<String> {
    let mut stops = BTreeMap::<_, u64>::new();
    for (counter, count) in outcome.coverage.counters() {
        if let Counter::Struck(service, "kills" | "power losses") = counter {
            let sum = stops.entry(service.to_owned()).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    // If none was stopped, the line about the faults says so.
    let has_any = stops.values().any(|count| *count > 0);
    let spared = stops.iter().filter(|(_, count)| has_any && **count == 0);
    let names: Vec<String> = spared.map(|(service, _)| format!("`{service}`")).collect();
    (!names.is_empty()).then(|| format!("a kill or a power loss of {}", names.join(", ")))
}

/// The name of a counter as it is shown.
fn in_words(counter: &str) -> Cow<'_, str> {
    Counter::of_stored_name(counter).shown()
}

/// Two decimals, without floats.
fn average(total: u64, runs: u64) -> String {
    let hundredths = u128::from(total) * 100 / u128::from(runs.max(1));
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn averages_have_two_decimals() {
        assert_eq!(average(5, 2), "2.50");
        assert_eq!(average(1, 3), "0.33");
        assert_eq!(average(7, 0), "7.00");
    }

    #[test]
    fn counters_are_shown_in_plain_words() {
        assert_eq!(in_words("flights lost"), "segments lost");
        assert_eq!(in_words("window hit: vote granted"), "vote granted: a node went down");
        assert_eq!(in_words("partitions"), "partitions");
    }
}
