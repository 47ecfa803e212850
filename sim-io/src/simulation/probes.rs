//! [`Simulation::probes`]: adds probing to the faults of a simulation.
//!
//! Not here: the calls, and when each is made (`sim_world::run`).

use std::sync::Arc;

use super::{AnyParameters, Core, CustomFault, Parameters, Probes, Simulation};
use crate::plan::PROBING;

impl<P: Parameters> Simulation<P> {
    /// Writes and reads at every server after outages: in the seeds of [`Simulation::rare_moments`], and after each injection of a sweep.
    /// Runs without workloads have no probes.
    ///
    /// # Panics
    /// If it is called twice, or a custom fault has the name of [`PROBING`].
    #[must_use]
    #[track_caller]
    pub fn probes(mut self, probes: Probes<P>) -> Self {
        self.core.set_probes(probes.erased());
        self
    }
}

impl Core {
    #[track_caller]
    fn set_probes(&mut self, probes: Probes<AnyParameters>) {
        let probing = probes.probing();
        let phrase = if probing.at_takeovers {
            "is probed (a write and reads after each takeover)"
        } else {
            "is probed (writes and reads around each outage)"
        };
        assert!(self.probes.is_none(), "`probes` is called twice: a simulation has one write and one read");
        self.choices.probing = Some(probing);
        self.probes = Some(Arc::new(probes));
        self.custom_faults
            .add(CustomFault::new(PROBING).weight(0).on_begin(|_, _| {}).describe(|_| phrase.to_owned()));
    }
}
