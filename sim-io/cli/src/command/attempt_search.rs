//! Checks the fix of a failure that was found by attempts. The replay has made some, and one further run makes those that are missing.
//!
//! Not here: the number that is needed, which the program derives (`attempts` in crate `sim-io`).

use sim_io::simulation::attempts::{AttemptCount, Demand};
use sim_io::simulation::struck::Struck;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign::Summary;

use crate::numbers::{counted, grouped};

pub(super) struct AttemptSearch {
    pub(super) demand: Demand,
    /// The attempts so far.
    pub(super) count: AttemptCount,
}

impl AttemptSearch {
    /// `None` if runs must be counted for `timeline`.
    pub(super) fn after_replay(simulation: &Core, timeline: &CoreTimeline, replay: &Struck) -> Option<Self> {
        let mut demand = simulation.demand(timeline).filter(|_| !replay.has_compiled_holds())?;
        if replay.holds.is_some() {
            // A seed has one style of holds, which may not fit the edited code.
            demand.attempts += demand.attempts / 2;
            demand.reason += "; half as many again are for other holds of threads";
        }
        Some(Self { demand, count: replay.attempts })
    }

    /// The attempts that a further run must make.
    pub(super) fn missing(&self) -> u64 {
        self.demand.attempts.saturating_sub(self.count.held)
    }

    /// The number of further runs. None can make up for a replay that is undecided.
    pub(super) fn runs(&self) -> u64 {
        (self.missing() > 0 && !self.count.is_undecided).into()
    }

    pub(super) fn add(&mut self, simulation: &Core, runs: &Summary) {
        let row = simulation.check_of_attempts().and_then(|name| runs.checks().get(name));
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
