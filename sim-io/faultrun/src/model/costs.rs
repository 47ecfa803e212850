//! What the parts of a run cost, as the pilot run has counted them. The unit is a system call, so the counts repeat exactly.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::NodeId;

/// A seed may spend so much, however quick its boot is. That is about a second.
const LEAST_BUDGET: u64 = 25_000;
/// A start of so many takes more than a CPU second.
pub(crate) const CALLS_OF_LARGE_START: u64 = 30_000;
/// The idle time of a cluster whose pilot run has ended early.
const UNMEASURED: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Costs {
    /// Until the cluster is ready.
    pub(crate) boot: u64,
    pub(crate) restarts: BTreeMap<NodeId, u64>,
    /// Of a workload, or of the HTTP client.
    pub(crate) operation: u64,
    pub(crate) idle_minute: Option<u64>,
    /// Of the whole pilot run.
    pub(crate) total: u64,
    /// Its real CPU time. It is only for the estimate of a seed, and decides nothing in a run.
    pub(crate) cpu_s: f64,
}

impl Costs {
    pub(crate) fn has_large_start(&self) -> bool {
        self.boot >= CALLS_OF_LARGE_START
    }

    /// For the rounds of a seed.
    pub(crate) fn budget_of_rounds(&self) -> u64 {
        self.boot.max(LEAST_BUDGET) * 3 / 2
    }

    /// For a long outage.
    pub(crate) fn budget(&self) -> u64 {
        (self.boot / 4).max(LEAST_BUDGET)
    }

    pub(crate) fn of_restart(&self, host: NodeId) -> u64 {
        self.restarts.get(&host).copied().unwrap_or(self.boot)
    }

    /// How long the cluster can be idle within the budget.
    pub(crate) fn affordable(&self) -> Duration {
        self.idle_minute.map_or(UNMEASURED, |calls| Duration::from_secs(60 * self.budget() / calls.max(1)))
    }

    pub(crate) fn of_waiting(&self, time: Duration) -> u64 {
        self.budget() * time.as_millis() as u64 / (self.affordable().as_millis() as u64).max(1)
    }

    /// The real time of an average seed with so many operations, and faults that go on for `duration`.
    pub(crate) fn time_of_seed(&self, operations: u64, duration: Duration) -> Option<Duration> {
        let calls = self.boot
            + self.budget_of_rounds()
            + self.budget()
            + self.of_waiting(duration)
            + operations * self.operation;
        Duration::try_from_secs_f64(self.cpu_s * calls as f64 / self.total as f64).ok()
    }
}
