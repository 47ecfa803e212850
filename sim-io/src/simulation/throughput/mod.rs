//! [`Simulation::compare_throughput`]: a fault of a minority must not stop the work.
//!
//! ```text
//!   operations  ▁▃▆▇▇▇▇▇▇▇▇▇▇▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▃▇▇▇▇▇▇▇▇▇
//!               start │ calm │  minority's fault │ afterwards, if there was a loss
//! ```
//!
//! A timeline has one entry for the whole comparison, which chooses its times and its nodes while it runs. With separate faults in the
//! plan, the leader would often be in the minority, and shrinking could remove the calm period.
//!
//! | module | contents |
//! |---|---|
//! | `fault` | that entry, and the faults that it stands for |
//! | `waits` | how long clients wait for each server |
//! | `watch` | the servers that clients use, and events that spoil a comparison |
//! | `comparison` | the periods, their rates, and the verdict |
//!
//! Not here: the seeds that have a comparison (`crate::draw`), the waits that grew (`sim_runner::hang`).

mod fault;
mod waits;
mod watch;
mod comparison;

use sim_runtime::World;
use sim_runtime::probe::Role;

pub(super) use self::comparison::Comparison;
use self::fault::MinorityFault;
pub(super) use self::fault::add_comparison;
use super::{Core, CoreRun, CoreTimeline, MS, Parameters, Simulation};

/// The name of the check, and the property of its failures.
pub(super) const THROUGHPUT: &str = "throughput";

/// The arguments of [`Simulation::compare_throughput`] that a run needs.
#[derive(Copy, Clone)]
pub(super) struct ThroughputCheck {
    leader: Option<Role>,
}

impl<P: Parameters> Simulation<P> {
    /// Checks that a fault of a minority of the processes does not stop the work, in so many percent of the seeds.
    ///
    /// Such a seed has no other faults. It measures the rate of operations in a calm period. Then a minority is cut off, is stopped, or
    /// has slow links or disks. The run fails if less than 40 % of the rate is left for ten [timeouts](Simulation::timeout), and the
    /// rate returns after the fault. The minority excludes the process that has the role `leader`, and those that clients use.
    /// If the clients use all, they lose time at the minority. A loss then counts only if they mostly wait for the other processes.
    ///
    /// Workloads must work at a steady pace for as long as the phase is [`Phase::Faults`](super::Phase::Faults). An operation counts when
    /// it is added to [`OPERATIONS_OK`](crate::checks::OPERATIONS_OK) or [`OPERATIONS_FAILED`](crate::checks::OPERATIONS_FAILED). The checks
    /// of [histories](crate::checks) do that, and other programs call [`Handle::count`](sim_runtime::Handle::count).
    ///
    /// ```
    /// use sim_io::{Simulation, probe::Role};
    ///
    /// const LEADER: Role = Role::new("leader");
    /// let simulation = Simulation::new("store").compare_throughput(10, Some(LEADER));
    /// ```
    ///
    /// # Panics
    /// If the share is more than 100, or it is called twice.
    #[must_use]
    #[track_caller]
    pub fn compare_throughput(mut self, percent_of_seeds: u32, leader: Option<Role>) -> Self {
        assert!(percent_of_seeds <= 100, "invalid share of {percent_of_seeds} %: must be at most 100");
        assert!(
            self.core.throughput.is_none(),
            "`compare_throughput` is called twice: a simulation has one such check"
        );

        self.core.choices.throughput_percent = percent_of_seeds;
        self.core.throughput = Some(ThroughputCheck { leader });
        self.core.custom_faults.add(fault::definition());
        self
    }
}

impl Core {
    /// By how much a comparison can lengthen the phase of faults.
    pub(super) fn longest_comparison_ns(&self, timeline: &CoreTimeline) -> u64 {
        if self.throughput.is_none() || MinorityFault::of(timeline).is_none() {
            return 0;
        }
        timeline.config.timeout_ms.saturating_mul(MS * comparison::LONGEST_STEPS as u64)
    }

    /// Declares the check, if the simulation or the timeline asks for it.
    pub(super) fn prepare_comparison(
        &self,
        timeline: &CoreTimeline,
        run: &CoreRun,
        world: &mut World,
    ) -> Option<Comparison> {
        let ThroughputCheck { leader } = self.throughput?;
        let fault = MinorityFault::of(timeline);
        if fault.is_none() && self.choices.throughput_percent == 0 {
            return None;
        }
        Some(Comparison::new(run, world, self.quorum.clone(), leader, fault))
    }
}
