//! Faults that only nodes with processes can have.

use std::rc::Rc;
use std::time::Duration;

use sim_io::{ActiveFault, CustomFault, FaultName};
use sim_runtime::{Handle, NodeId, Owner};
use sim_world::holds::{HOLD_THREADS, LONGEST_US};

use crate::abi::{SigInfo, Signal};
use crate::machine::{Machine, Process};

/// Chooses among the processes of a node, in the order of their ids.
const NTH: &str = "process";

/// A start script puts servers into the background, and nobody expects it to restart them.
const SHELLS: [&str; 6] = ["ash", "bash", "busybox", "dash", "sh", "zsh"];

/// The custom fault `kill_process`: one process of a node gets `SIGKILL`, as from the OOM killer. The others go on.
///
/// It hits a process whose parent could replace it, such as a worker of a pool. So it exempts daemons, the commands of shell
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

/// The custom fault `hold_threads`: for a while, threads of a node are held between instructions and after system calls, as on a
/// busy machine. This finds races between threads, and tests that depend on timing. A hold lasts up to 200 ms of virtual time.
///
/// Shrinking keeps only the holds that the failure needs. On other processors than x86-64, threads are held only at calls.
///
/// ```
/// let simulation = sim_io::Simulation::new("pool").custom_fault(sim_process::hold_threads());
/// ```
pub fn hold_threads<P>() -> CustomFault<P> {
    CustomFault::new(HOLD_THREADS)
        .parameter(LONGEST_US, 1..=200_000)
        .describe(|_| "has threads preempted".to_owned())
        .on_begin(|_, fault| {
            let longest = Duration::from_micros(fault.value(LONGEST_US));
            Machine::shared_state().hold_faults.borrow_mut().insert(fault.node, (fault.id, longest));
        })
        .on_end(|_, fault| _ = Machine::shared_state().hold_faults.borrow_mut().remove(&fault.node))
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
