//! The methods with which a simulation says whom its faults strike, and how long the longest ones are.
//!
//! Not here: the draws (`draw/targets.rs`, `draw/long_outage.rs`).

use std::sync::Arc;
use std::time::Duration;

use sim_runtime::NodeId;

use super::{Core, CustomFault, LONGEST, Parameters, Simulation};
use crate::draw::Longest;
use crate::plan::{FaultKind, IDLE};

/// Faults for applications, whose processes differ.
impl<P: Parameters> Simulation<P> {
    /// Built-in faults of these kinds leave `nodes` and their links alone. That also holds in sweeps and stored timelines, and
    /// [`FaultKind::Kill`] includes the steps of a rolling deploy.
    ///
    /// ```
    /// use sim_io::{FaultKind, NodeId, PlanConfig, Simulation};
    ///
    /// let (database, worker, mock) = (NodeId(1), NodeId(2), NodeId(3));
    /// let simulation = Simulation::new("shop")
    ///     .faults(PlanConfig::all())
    ///     .spare(&[mock], &FaultKind::ALL)
    ///     .strike_only(&[worker], &[FaultKind::PowerOff])
    ///     .service(&[database])
    ///     .service(&[worker]);
    /// ```
    #[must_use]
    pub fn spare(mut self, nodes: &[NodeId], kinds: &[FaultKind]) -> Self {
        kinds.iter().for_each(|kind| self.core.custom_faults.table.reach.spare(*kind, nodes));
        self
    }

    /// Built-in faults of these kinds hit only `nodes`, and links with one end among them. A further call adds nodes. It
    /// enables no kind.
    #[must_use]
    pub fn strike_only(mut self, nodes: &[NodeId], kinds: &[FaultKind]) -> Self {
        kinds.iter().for_each(|kind| self.core.custom_faults.table.reach.choose(*kind, nodes));
        self
    }

    /// Declares that these processes do the same job. With two or more services, the built-in faults of every other seed, on
    /// average, hit only some of them. Otherwise the restart of a worker would often cure what an outage of its database has caused.
    #[must_use]
    pub fn service(mut self, processes: &[NodeId]) -> Self {
        self.core.choices.services.push(processes.to_vec());
        self
    }

    /// Seeds 3, 7, 11 and so on end their faults with one outage of up to `longest`, or with a time in which nothing happens.
    /// Their faults last longer by that time. It finds the limits of retries, and connections and leases that expire.
    ///
    /// For most of that time, the custom fault [`IDLE`] is active on the workloads. A workload that waits while
    /// `IDLE.is_active()` keeps the run cheap, and its operations for the time afterwards. Retries may have backed off for as long as
    /// the outage, so allow for that in [`Simulation::grace`].
    ///
    /// # Panics
    /// If `longest` is more than six hours, it is called twice, or a custom fault has the name of [`IDLE`].
    #[must_use]
    #[track_caller]
    pub fn long_outages(self, longest: Duration) -> Self {
        assert!(longest <= LONGEST / 4, "invalid outage of {longest:?}: must be at most six hours");
        self.long_outages_of(Arc::new(move || longest))
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// A rolling deploy restarts these processes, whether or not kills may strike them.
    #[must_use]
    pub fn deploy_only(mut self, nodes: Vec<NodeId>) -> Self {
        self.core.custom_faults.table.reach.deployed = Some(nodes);
        self
    }

    /// Lists the faults that the user has enabled, so that a campaign reports only those as not covered. A name is that of a
    /// [`FaultKind`] or of a custom fault, `rolling_deploy` or `long_outage`.
    #[must_use]
    pub fn enabled_faults(mut self, names: Vec<String>) -> Self {
        self.core.enabled_faults = Some(names);
        self
    }

    /// [`Simulation::long_outages`] with a limit that is costly to find.
    #[must_use]
    #[track_caller]
    pub fn long_outages_of(mut self, longest: Arc<dyn Fn() -> Duration + Send + Sync>) -> Self {
        self.core.set_long_outages(longest);
        self
    }
}

impl Core {
    #[track_caller]
    fn set_long_outages(&mut self, longest: Longest) {
        self.choices.longest_outage = Some(longest);
        let idle = CustomFault::new(IDLE).weight(0).on_begin(|_, _| {});
        self.custom_faults.add(idle.describe(|_| "is idle".to_owned()));
    }
}
