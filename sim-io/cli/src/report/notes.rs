//! What a reader should know of runs even if they pass: how much of their plan they carried out, and the counters that are notes.

use std::collections::BTreeMap;

use sim_runtime::counter::{Counter, WARNING};
use sim_runtime::device::Coverage;

use crate::numbers::{counted, grouped};
use crate::out::escaped;

/// The counters of a program that plans its operations ahead.
pub mod planned {
    /// The operations of the plan.
    pub const ALL: &str = "planned operations";
    /// Those that were acknowledged.
    pub const ACKNOWLEDGED: &str = "planned operations acknowledged";
    /// Those of them that were sent after the faults had ended.
    pub const ACKNOWLEDGED_AFTER_FAULTS: &str = "planned operations acknowledged after the faults";
}

/// A line for each note, and the stacks of crashes. A campaign has `first_seeds` for its notes.
pub fn event_lines(coverage: &Coverage, first_seeds: &BTreeMap<String, u64>) -> Vec<String> {
    [of_counters(coverage, first_seeds), warnings(coverage, first_seeds), stacks(coverage)].concat()
}

/// Each warning once, with the details of its first seed.
pub(super) fn warnings(coverage: &Coverage, first_seeds: &BTreeMap<String, u64>) -> Vec<String> {
    let mut by_headline = BTreeMap::new();
    for (counter, _) in coverage.counters().filter(|(_, count)| *count > 0) {
        let Counter::Note(note) = counter else { continue };
        let (headline, details) = note.split_once('\n').unwrap_or((note, ""));
        if headline.starts_with(WARNING) {
            let own = (first_seeds.get(note).copied(), details);
            let first = by_headline.entry(headline).or_insert(own);
            *first = own.min(*first);
        }
    }

    let mut lines = Vec::new();
    for (headline, (seed, details)) in by_headline {
        let seed = seed.map(|seed| format!(", first in seed {seed}")).unwrap_or_default();
        lines.push(format!("{}{seed}", escaped(headline)));
        lines.extend(details.lines().map(|line| format!("  {}", escaped(line))));
    }
    lines
}

/// The most frequent notes come first.
pub(super) fn of_counters(coverage: &Coverage, first_seeds: &BTreeMap<String, u64>) -> Vec<String> {
    let mut counters: Vec<_> = coverage.counters().filter(|(_, count)| *count > 0).collect();
    counters.sort_by_key(|(_, count)| std::cmp::Reverse(*count));

    let notes = counters.into_iter().filter_map(|(counter, count)| {
        let Counter::Note(note) = counter else { return None };
        let seed = first_seeds.get(note).map(|seed| format!(", first in seed {seed}")).unwrap_or_default();
        let line = format!("{} {}{seed}", escaped(&counter.shown()), counted(count, "time"));
        (!note.starts_with(WARNING)).then_some(line)
    });
    notes.collect()
}

/// A table whose rows can also be read alone: `db: kills 4    outages 1`. A service lacks the faults that it is spared.
pub(crate) fn faults_by_service(coverage: &Coverage) -> Vec<String> {
    let mut rows = BTreeMap::<_, Vec<_>>::new();
    for (counter, count) in coverage.counters() {
        if let Counter::Struck(service, family) = counter {
            let cell = format!("{} {:<4}", escaped(family), grouped(count));
            rows.entry(format!("{}:", escaped(service))).or_default().push(cell);
        }
    }
    let width = rows.keys().map(|name| name.chars().count()).max().unwrap_or(0);
    rows.iter().map(|(name, cells)| format!("  {name:<width$} {}", cells.join(" ").trim_end())).collect()
}

/// The most frequent stacks of crashes that no failure shows.
pub(super) fn stacks(coverage: &Coverage) -> Vec<String> {
    const SHOWN: usize = 3;
    let mut stacks: Vec<_> = coverage.counters().filter(|(it, _)| matches!(it, Counter::Stack(_))).collect();
    stacks.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut lines = Vec::new();
    for (stack, count) in stacks.iter().take(SHOWN) {
        let text = stack.shown();
        let (title, frames) = text.split_once('\n').unwrap_or_default();
        lines.push(format!("note: {} ({})", escaped(title), counted(*count, "time")));
        lines.extend(frames.lines().map(|frame| format!("  {}", escaped(frame))));
    }
    if stacks.len() > SHOWN {
        lines.push(format!("note: `--json` has {}", counted((stacks.len() - SHOWN) as u64, "more stack")));
    }
    lines
}

pub(super) fn acknowledged(coverage: &Coverage) -> Option<String> {
    let all = Some(coverage.get(planned::ALL)).filter(|all| *all > 0)?;
    let after_faults = match coverage.get(planned::ACKNOWLEDGED_AFTER_FAULTS) {
        0 => String::new(),
        count => format!(", {} of them after the faults", grouped(count)),
    };
    let acknowledged = grouped(coverage.get(planned::ACKNOWLEDGED));
    Some(format!("{acknowledged} of {} acknowledged{after_faults}", counted(all, "planned operation")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_shown_once_with_the_details_of_its_first_seed() {
        let mut coverage = Coverage::default();
        let mut first_seeds = BTreeMap::new();
        for (note, seed) in [("warning: busy\nat 1 s", 9), ("warning: busy\nat 2 s", 3)] {
            coverage.add(&Counter::Note(note).stored_name(), 1);
            first_seeds.insert(note.to_owned(), seed);
        }

        assert_eq!(event_lines(&coverage, &first_seeds), ["warning: busy, first in seed 3", "  at 2 s"]);
    }
}
