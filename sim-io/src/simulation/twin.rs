//! A further node that runs the program of a process, with that process's id.
//!
//! Not here: when a twin runs, and who talks to it (`crate::byzantine`).

use std::cell::OnceCell;

use sim_runtime::{Handle, NodeId};
use sim_world::nemesis::CustomFaults;

use super::{Core, CoreRun, Node, Program};

impl Core {
    /// Lets the custom faults of a run add twins.
    pub(super) fn allow_twins(&self, run: &CoreRun) {
        if !self.custom_faults.table.custom.is_empty() {
            run.shared::<OnceCell<Program>>().get_or_init(|| self.process.clone());
        }
    }
}

/// Adds a twin of the process `id`, which is not booted yet.
pub(crate) fn add_twin(run: &CoreRun, id: NodeId) -> NodeId {
    let run = run.clone();
    let program = run.shared::<OnceCell<Program>>();
    let twin = Handle::current().add_node(&format!("twin of process {}", id.0), move || {
        tracing::info!(of = %id, "starts as a twin");
        // It finds the files of the original, as after a restart.
        let incarnation = Handle::current().incarnation(id) + 1;
        let main = program.get().expect("twins are allowed")(Node { id, incarnation, run: run.clone() });
        let may_fail = run.config().has_failing_disk(id);
        async move {
            if let Some(error) = main.await.filter(|_| !may_fail) {
                let evidence = format!("the twin of {id} returned {error}");
                Handle::current().fail_for_error("a process failed", evidence);
            }
        }
    });
    Handle::current().device::<CustomFaults>().twins.borrow_mut().insert(twin, id);
    twin
}
