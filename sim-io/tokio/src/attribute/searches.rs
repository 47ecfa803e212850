//! Carries the counts of the searches of crate `sim-calls` from each seed to the test, which reports their sums after a pass.

use std::collections::{BTreeMap, BTreeSet};

use sim_calls::parts::{BEFORE_SEARCH, Totals};
use sim_runner::refused::print_for_test;
use sim_runner::testing::Test;

/// A node process has only its output to send such lines, among those of the body.
const MARK: &str = "\u{1}sim-calls totals\t";

/// The lines of each seed that the test has not added yet.
pub(super) type Lines = BTreeMap<u64, String>;

/// In a node process, after its body has passed.
pub(super) fn print_lines() {
    Totals::take_lines().lines().for_each(|line| println!("{MARK}{line}"));
}

/// Moves such a line from the output of a node process to `lines`. Returns the part that the body has printed, if any.
pub(super) fn divert<'a>(output: &'a str, lines: &mut String) -> Option<&'a str> {
    let Some((of_body, line)) = output.split_once(MARK) else { return Some(output) };
    lines.extend([line, "\n"]);
    Some(of_body).filter(|text| !text.is_empty())
}

/// The searches of the seeds that have ended.
pub(super) struct Searches {
    totals: Totals,
    /// A check of determinism runs a seed several times.
    seeds: BTreeSet<u64>,
}

impl Searches {
    /// Before the first seed.
    pub(super) fn begin() -> Self {
        BEFORE_SEARCH.get_or_init(|| sim_io::disable_fail_points);
        Totals::begin_collecting();
        Self { totals: Totals::default(), seeds: BTreeSet::new() }
    }

    pub(super) fn add(&mut self, lines: Lines) {
        for (seed, lines) in lines {
            if self.seeds.insert(seed) {
                self.totals.add(&lines);
            }
        }
    }

    pub(super) fn report(&self, test: &Test) {
        for (summary, warnings) in self.totals.reports() {
            print!("{summary}");
            warnings.iter().for_each(|warning| print_for_test(&test.path(), warning));
        }
    }
}
