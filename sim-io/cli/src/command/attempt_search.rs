//! Checks the fix of a failure that was found by attempts. The replay has made some, and a few short runs make as many again.
//!
//! Not here: the number that is needed, which the program derives (`attempts` in crate `sim-io`).

use sim_io::simulation::attempts::{AttemptCount, Demand};
use sim_io::simulation::struck::Struck;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign::Summary;

use crate::numbers::{counted, grouped};

/// A race can depend on something that is chosen once in a run, such as the seed of a hash table. With the replay, so many runs find
/// nine in ten of the races that occur in one run of five. Each costs a start of the application.
const FURTHER_RUNS: u64 = 10;

pub(super) struct AttemptSearch {
    pub(super) demand: Demand,
    /// The attempts so far.
    pub(super) count: AttemptCount,
}

impl AttemptSearch {
    /// `None` if runs must be counted for `timeline`.
    pub(super) fn after_replay(simulation: &Core, timeline: &CoreTimeline, replay: &Struck) -> Option<Self> {
        let demand = simulation.demand(timeline).filter(|_| !replay.has_compiled_holds())?;
        Some(Self { demand, count: replay.attempts })
    }

    /// The attempts of each further run. Together they suffice, since the replay of a whole seed makes none.
    pub(super) fn per_run(&self) -> u64 {
        self.demand.attempts.div_ceil(FURTHER_RUNS)
    }

    fn missing(&self) -> u64 {
        self.demand.attempts.saturating_sub(self.count.held)
    }

    /// The number of further runs. None can make up for a replay that is undecided.
    pub(super) fn runs(&self) -> u64 {
        if self.count.is_undecided { 0 } else { FURTHER_RUNS }
    }

    pub(super) fn add(&mut self, simulation: &Core, runs: &Summary) {
        let row = simulation.check_of_attempts().and_then(|name| runs.checks.get(name));
        self.count.held += row.map_or(0, |row| row.amount);
    }

    /// Says why the attempts do not show a fix.
    pub(super) fn gap(&self) -> Option<String> {
        if self.missing() > 0 {
            let needed = counted(self.demand.attempts, "attempt");
            return Some(format!(
                "only {} of {needed} showed that the pair was judged and held",
                grouped(self.count.held)
            ));
        }
        self.count.is_undecided.then(|| "the replay is undecided".to_owned())
    }
}
