//! The warning of a test about the statics that a restart has not reset.
//!
//! Statics belong to the process, and its runs change them in any order. So their names are kept here, and enter no report.
//! Not here: how they are found (`simulation/statics.rs` in crate `sim-io`).

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use sim_runtime::Handle;
use sim_runtime::device::Coverage;

const RESTARTS: &str = "restarts of nodes without a process, which keep their statics";
sim_runtime::declare_counters!(Nodes: RESTARTS);

static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

/// A node starts again within the process of the test.
pub fn note_restart(world: &Handle) {
    world.count(RESTARTS, 1);
}

/// At such a restart, this static is not as it was before the first run.
pub fn note_change(name: &'static str) {
    NAMES.lock().unwrap_or_else(PoisonError::into_inner).insert(name);
}

pub(crate) fn warning(coverage: &Coverage) -> Option<String> {
    let names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let quoted = Vec::from_iter(names.iter().map(|name| format!("`{name}`")));

    (coverage.get(RESTARTS) > 0 && !names.is_empty()).then(|| {
        format!(
            "warning: not covered: the loss of statics at a restart: {} changed and survived a kill. Create the state of a node \
             within its future, or run the node with `on_tokio`",
            quoted.join(", ")
        )
    })
}
