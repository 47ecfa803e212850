//! Warns of a panic that ends only its task, in a test that passes.
//!
//! tokio hands such a panic to the `JoinHandle`, which a program may never look at. One that the first seed has too is taken for a part
//! of the test. Any other needs an unusual run, and is likely a bug.

use sim_ordered::OrderedMap;
use sim_runtime::verdict::RunReport;
use sim_runtime::words::{printable, shortened};

/// A test warns of so many places.
const MOST_WARNINGS: usize = 3;
const LONGEST_MESSAGE: usize = 200;

/// By the place of a panic: the lowest seed that has it, and its message there.
#[derive(Default)]
pub(crate) struct SurvivedPanics(OrderedMap<String, (u64, String)>);

impl SurvivedPanics {
    pub(crate) fn add(&mut self, report: &RunReport) {
        for (place, message) in &report.findings.survived_panics {
            if self.0.get(place).is_none_or(|(seed, _)| report.seed < *seed) {
                self.0.insert(place.clone(), (report.seed, message.clone()));
            }
        }
    }

    /// Each warning with its seed.
    pub(crate) fn warnings(&self, first_seed: u64) -> impl Iterator<Item = (u64, String)> {
        let unusual = self.0.iter().filter(move |(_, (seed, _))| *seed != first_seed);
        unusual.take(MOST_WARNINGS).map(move |(place, (seed, message))| {
            let message = shortened(message.lines().next().unwrap_or_default(), LONGEST_MESSAGE);
            let warning =
                format!("warning: seed {seed} passes, but a task panics at {place}, as none does in seed {first_seed}: {message}");
            (*seed, printable(&warning))
        })
    }
}
