//! [`Simulation::progress`]: adds the judge of progress to each run.
//!
//! Not here: that judge (`sim_world::run`).

use std::sync::Arc;

use sim_world::run::{Obligations, watch_progress};

use super::{Health, Obligation, Parameters, Run, Simulation};

impl<P: Parameters> Simulation<P> {
    /// Judges progress while faults go on, so that a later restart or election does not hide a node that was stuck.
    ///
    /// `obligations` returns the work that is outstanding. It is called on the host until the workloads have finished, at intervals
    /// of twice the [timeout](Simulation::timeout). The run fails if it returns the same [`Obligation`] for longer than that allows,
    /// while its nodes and their links are sound.
    ///
    /// ```
    /// use sim_io::simulation::Obligation;
    /// use sim_io::{NodeId, Simulation};
    /// use std::{cell::Cell, time::Duration};
    ///
    /// #[derive(Default)]
    /// struct Offsets {
    ///     primary: Cell<u64>,
    ///     replica: Cell<u64>,
    /// }
    ///
    /// let simulation = Simulation::new("replication").progress(|run, _| {
    ///     let Offsets { primary, replica } = &*run.shared();
    ///     let (nodes, within) = ([NodeId(1), NodeId(2)], Duration::from_secs(2));
    ///     let is_behind = replica.get() < primary.get();
    ///     Vec::from_iter(is_behind.then(|| Obligation::new("the replica does not catch up", &nodes, replica.get(), within)))
    /// });
    /// ```
    #[must_use]
    pub fn progress(
        mut self,
        obligations: impl Fn(&Run<P>, &Health) -> Vec<Obligation> + Send + Sync + 'static,
    ) -> Self {
        let obligations: Obligations = Arc::new(move |run, health| obligations(&run.typed(), health));
        self.core.observers.push(Arc::new(move |run, world| watch_progress(run, world, obligations.clone())));
        self
    }
}
