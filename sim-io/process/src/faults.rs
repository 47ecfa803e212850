//! Faults that only nodes with processes can have.

use std::rc::Rc;
use std::time::Duration;

use sim_io::{ActiveFault, CustomFault, FaultName};
use sim_runtime::{Handle, NodeId, Owner};

use crate::abi::{SigInfo, Signal};
use crate::machine::{Machine, Process};

/// Chooses among the processes of a node, in the order of their ids.
const NTH: &str = "process";

/// The custom fault `kill_process`: one process of a node gets `SIGKILL`, as from the OOM killer. The others go on.
///
/// It strikes the descendants of a program. The end of the program itself is the fault [`Kill`](sim_io::FaultKind::Kill).
///
/// ```
/// let simulation = sim_io::Simulation::new("workers").custom_fault(sim_process::kill_process().per_run(0.5));
/// ```
pub fn kill_process<P>() -> CustomFault<P> {
    const INSTANT: Duration = Duration::from_millis(1);
    CustomFault::new(FaultName::new("kill_process"))
        .parameter(NTH, 0..=59)
        .lasts(INSTANT..=INSTANT)
        .only_on(|_, node| !Handle::current().is_paused(node) && !descendants(node).is_empty())
        .describe(describe)
        .on_begin(|_, fault| kill(fault))
}

fn descendants(node: NodeId) -> Vec<Rc<Process>> {
    let mut processes = Machine::of(node).map(|machine| machine.processes()).unwrap_or_default();
    processes.retain(|process| !process.has_ended() && process.launch.first.get() != Some(process.id));
    processes
}

fn victim(fault: &ActiveFault) -> Rc<Process> {
    let mut processes = descendants(fault.node);
    processes.swap_remove(fault.value(NTH) as usize % processes.len())
}

fn describe(fault: &ActiveFault) -> String {
    let victim = victim(fault);
    let name = victim.threads().first().map(|thread| thread.name.borrow().clone()).unwrap_or_default();
    format!("loses its process {} (`{}`) to SIGKILL", victim.id.0, name.escape_ascii())
}

fn kill(fault: &ActiveFault) {
    let (world, node, victim) = (Handle::current(), fault.node, Rc::downgrade(&victim(fault)));
    let kill = async move {
        if let Some(victim) = victim.upgrade().filter(|victim| !victim.has_ended()) {
            victim.send_signal(SigInfo::from_kernel(Signal(libc::SIGKILL)));
        }
    };
    drop(world.spawn_on(
        Owner { node, incarnation: world.incarnation(node) },
        "kill_process",
        fault.id,
        kill,
    ));
}
