//! Shows a passive run (`waits::passive` in crate `sim-runtime`) the wakers of the executors that a task node runs beside tokio.
//!
//! Their functions are replaced only once such a run begins, and so after a failure.
//! Invariant: noting a call makes no atomic operation outside such a run, since a thread could switch there.

use sim_runtime::waits::passive::{self, WakerCall, WakerUse};

use super::thread::with_current;
use crate::native::own_wakers;

/// Before a task node begins.
pub(super) fn watch_if_wanted() {
    if passive::wants_waits() {
        sim_guard::unwatched(|| own_wakers::replace(note));
    }
}

fn note(purpose: WakerUse, data: *const ()) {
    if !passive::wants_waits() {
        return;
    }
    let stack = (&raw const purpose).addr() as u64;
    let call = WakerCall { purpose, waker: data.addr() as u64, stack, test: &|| None, in_process: None };

    let is_of_node = with_current(|thread| thread.as_simulator(|| passive::note_waker(0, &call))).is_some();
    // A task of the simulator can wake that of a node.
    if !is_of_node && purpose != WakerUse::Clone {
        passive::note_waker(0, &call);
    }
}
