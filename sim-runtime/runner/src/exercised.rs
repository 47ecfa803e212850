//! What many runs did, and what they never did, in words.
//!
//! A test that passes has exercised something, or nothing: this says which. Tests print it when `SIM_REPORT` is set.
//! Not here: what was found (`campaign.rs`).

use std::collections::BTreeMap;

use sim_runtime::counter::{Counter, Section};
use sim_runtime::device::Coverage;
use sim_runtime::verdict::Category;
use sim_runtime::words::{counted, listed, printable};

use crate::campaign::Summary;
use crate::fail_points::never_fired;
use crate::scenario::Scenario;

/// More names than this on one line are only counted.
const SHOWN: usize = 30;

/// What `summary` covers: verdicts, events, moments and counters by section, each on one line, then a line for
/// everything that was enabled and did not occur.
pub fn exercised(scenario: &impl Scenario, summary: &Summary) -> Vec<String> {
    let counters =
        || summary.coverage.iter().filter(|(name, _)| !is_in(Section::Moments, name) && !is_fact(name));
    let sections = by_section(scenario, counters().filter(|(_, count)| *count > 0));
    let verdicts = Category::ALL.iter().map(|category| (category.name(), summary.count(*category)));
    let seconds = summary.virtual_ns / 1_000_000_000;
    let mut lines = vec![format!(
        "{}: {}; {seconds} s of virtual time",
        counted(summary.runs, "run"),
        list(verdicts.filter(|(_, runs)| *runs > 0))
    )];
    let mut add = |title: &str, text: String| {
        if !text.is_empty() {
            lines.push(format!("{title}: {text}"));
        }
    };
    let checks = summary.checks.rows().iter();
    add("runs in which each check held", list(checks.map(|row| (row.name.as_str(), row.held))));
    add("events", list(summary.events.events()));
    for (section, counters) in sections {
        add(section, list(counters.into_iter()));
    }
    add("marks", list(moments_opened(summary).filter(|(_, count)| *count > 0)));
    add("marks at which a node went down", list(moments_hit(summary).filter(|(_, count)| *count > 0)));
    lines.extend(not_covered(scenario, summary));
    lines
}

/// Counters by their section in reports ([`Scenario::section`]).
pub fn by_section<'a>(
    scenario: &impl Scenario,
    counters: impl Iterator<Item = (&'a str, u64)>,
) -> BTreeMap<&'static str, Vec<(&'a str, u64)>> {
    let mut sections: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (name, count) in counters {
        sections.entry(scenario.section(name)).or_default().push((name, count));
    }
    sections
}

/// What was enabled in some run and occurred in none, a line each.
fn not_covered(scenario: &impl Scenario, summary: &Summary) -> Vec<String> {
    let is_fail_point = |name| matches!(Counter::of_stored_name(name), Counter::FailPoint(_));
    let counters =
        unreached(&summary.coverage).filter(|name| !is_in(Section::Moments, name) && !is_fail_point(name));
    let counters = counters.map(|name| format!("{name} (enabled, 0 occurrences)"));
    let moments = moments_hit(summary).filter(|(_, count)| *count == 0);
    let moments = moments.map(|(name, _)| format!("node down during {name:?}"));
    let assertions = summary.assertions.gaps(&scenario.asserting());
    let events = summary.events.missing_lines(summary.runs);
    let all = counters.chain(moments).chain(never_fired(&summary.coverage)).chain(assertions).chain(events);
    all.map(|what| format!("not covered: {what}")).collect()
}

/// Counters that were enabled and stayed at 0, without those that are [`inapplicable`].
pub fn unreached(coverage: &Coverage) -> impl Iterator<Item = &str> {
    never(coverage).filter(|name| !is_inapplicable(coverage, name) && !is_fact(name))
}

/// Counters that were enabled and that these runs could not reach, because they used no datagrams, or no connections.
pub fn inapplicable(coverage: &Coverage) -> impl Iterator<Item = &str> {
    never(coverage).filter(|name| is_inapplicable(coverage, name))
}

fn never(coverage: &Coverage) -> impl Iterator<Item = &str> {
    coverage.iter().filter(|(_, count)| *count == 0).map(|(name, _)| name)
}

/// Whether it belongs to a device that no run has used.
fn is_inapplicable(coverage: &Coverage, name: &str) -> bool {
    let is_unused = |section| !coverage.iter().any(|(other, count)| count > 0 && is_in(section, other));
    let needs_connections = matches!(
        Counter::of_stored_name(name),
        Counter::CustomFault("moment: caller gone" | "moment: caller gives up")
    );
    needs_connections && is_unused(Section::Streams)
        || [Section::Datagrams, Section::Streams].into_iter().any(|it| is_in(it, name) && is_unused(it))
}

fn is_fact(name: &str) -> bool {
    matches!(Counter::of_stored_name(name), Counter::Needed(_))
}

fn is_in(section: Section, name: &str) -> bool {
    Counter::of_stored_name(name).section() == Some(section)
}

fn moments_opened(summary: &Summary) -> impl Iterator<Item = (&str, u64)> {
    summary.coverage.counters().filter_map(|(counter, count)| match counter {
        Counter::WindowOpened(moment) => Some((moment, count)),
        _ => None,
    })
}

fn moments_hit(summary: &Summary) -> impl Iterator<Item = (&str, u64)> {
    summary.coverage.counters().filter_map(|(counter, count)| match counter {
        Counter::WindowHit(moment) => Some((moment, count)),
        _ => None,
    })
}

fn list<'a>(counts: impl Iterator<Item = (&'a str, u64)>) -> String {
    listed(counts.map(|(name, count)| format!("{name} {count}")), SHOWN)
}

fn is_asked() -> bool {
    std::env::var_os("SIM_REPORT").is_some_and(|value| !value.is_empty() && value != "0")
}

/// After a pass of several seeds. The harness captures these lines, since one test need not reach all fail points of a crate.
pub(crate) fn print_unfired(test: &str, summary: &Summary) {
    if summary.runs > 1 && !is_asked() {
        never_fired(&summary.coverage).for_each(|gap| println!("{test}: not covered: {}", printable(&gap)));
    }
}

/// Prints what a test exercised when the variable `SIM_REPORT` is set to something else than 0.
pub(crate) fn print_if_asked(test: &str, scenario: &impl Scenario, summary: &Summary) {
    if is_asked() {
        println!("{test}: {}", printable(&exercised(scenario, summary).join("\n  ")));
        println!("  digest of all runs: {:016x}", summary.digest);
        println!("  digest of what libraries logged: {:016x}", summary.library_events);
    }
}

/// For the invariants that had nothing to look at: the events that they may have meant.
pub(crate) fn blind_invariants(summary: &Summary) -> Vec<String> {
    let blind = summary.events.blind();
    let missing = summary.events.missing().zip(summary.events.missing_lines(summary.runs));
    let mut lines: Vec<String> =
        missing.filter(|((invariant, _), _)| blind.contains(invariant)).map(|(_, line)| line).collect();
    if !lines.is_empty() {
        lines.push("  help: ask for events that must not occur with `View::unexpected`".to_owned());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_that_is_on_and_zero_is_unreached_and_one_that_is_off_is_not() {
        let mut coverage = Coverage::default();
        coverage.add("partitions", 0);
        coverage.add("pauses", 3);
        assert!(unreached(&coverage).eq(["partitions"]));
    }

    #[test]
    fn what_cannot_happen_without_datagrams_is_no_gap() {
        sim_runtime::declare_counters!(Datagrams: "datagrams sent", "datagrams lost in a burst");
        let mut coverage = Coverage::default();
        coverage.add("datagrams lost in a burst", 0);
        coverage.add("pauses", 0);
        assert!(unreached(&coverage).eq(["pauses"]));
        assert!(inapplicable(&coverage).eq(["datagrams lost in a burst"]));
        coverage.add("datagrams sent", 1);
        assert_eq!(inapplicable(&coverage).count(), 0);
    }
}
