//! [`Activity`]: a measure of a node's work that does not depend on the real machine.

use sim_runtime::NodeId;

use crate::machine::Machine;

/// The work of all programs of a node since its boot.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Activity {
    /// The system calls that the simulator has seen.
    pub calls: u64,
    /// The calls among them that execute a program.
    pub programs: u64,
    /// From files.
    pub read_bytes: u64,
}

impl Activity {
    /// Of all nodes, since the run began.
    pub fn of_run() -> Self {
        let [calls, programs, read_bytes] = Machine::activity_of_run();
        Self { calls, programs, read_bytes }
    }

    /// The threads that all processes of `node` have had.
    pub fn threads_started(node: NodeId) -> u32 {
        Machine::of(node).map_or(0, |machine| machine.used_ids.get().unsigned_abs())
    }

    /// The programs and scripts that `node` has started.
    pub fn programs_started(node: NodeId) -> Vec<std::path::PathBuf> {
        Machine::of(node)
            .map(|machine| machine.programs.borrow().iter().cloned().collect())
            .unwrap_or_default()
    }

    /// Of any node.
    pub fn of(node: NodeId) -> Self {
        let [calls, programs, read_bytes] = Machine::of(node).unwrap_or_default().activity([0; 3]);
        Self { calls, programs, read_bytes }
    }
}
