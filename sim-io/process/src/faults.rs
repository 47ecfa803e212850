//! Faults that only nodes with processes can have.

use std::rc::Rc;
use std::time::Duration;

use sim_io::{ActiveFault, CustomFault, FaultName};
use sim_runtime::{Handle, NodeId, Owner};

use crate::abi::{SigInfo, Signal};
use crate::machine::{Machine, Process};

/// Chooses among the processes of a node, in the order of their ids.
const NTH: &str = "process";

/// A start script puts servers into the background, and nobody expects it to restart them.
const SHELLS: [&str; 6] = ["ash", "bash", "busybox", "dash", "sh", "zsh"];

/// The custom fault `kill_process`: one process of a node gets `SIGKILL`, as from the OOM killer. The others go on.
///
/// It strikes a process whose parent could replace it, such as a worker of a pool. So it spares daemons, the commands of shell
/// scripts, and the program itself, whose end is the fault [`Kill`](sim_io::FaultKind::Kill).
///
/// ```
/// let simulation = sim_io::Simulation::new("workers").custom_fault(sim_process::kill_process().per_run(0.5));
/// ```
pub fn kill_process<P>() -> CustomFault<P> {
    const INSTANT: Duration = Duration::from_millis(1);
    CustomFault::new(FaultName::new("kill_process"))
        .parameter(NTH, 0..=59)
        .lasts(INSTANT..=INSTANT)
        .only_on(|_, node| !Handle::current().is_paused(node) && !supervised(node).is_empty())
        .describe(describe)
        .on_begin(|_, fault| kill(fault))
}

fn supervised(node: NodeId) -> Vec<Rc<Process>> {
    let mut processes = Machine::of(node).map(|machine| machine.processes()).unwrap_or_default();
    processes.retain(|process| !process.has_ended() && is_supervised(process));
    processes
}

/// Whether the program that has started it is still its parent, and could replace it.
fn is_supervised(process: &Process) -> bool {
    let (Some(creator), Some(parent)) = (&process.creator_image, process.parent_process()) else {
        return false;
    };
    let name = creator.executable.as_ref().and_then(|path| path.file_name());
    Rc::ptr_eq(creator, &parent.space().image)
        && !name.is_some_and(|name| SHELLS.iter().any(|shell| name == *shell))
}

fn victim(fault: &ActiveFault) -> Rc<Process> {
    let mut processes = supervised(fault.node);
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
