//! Moves idle threads from their system calls into `ptrace` stops.
//!
//! Linux searches the list of all unanswered calls at each call: beside 1,000 idle threads, a call takes eight times as long.
//!
//! Invariant: parking has no effect that a program or the run can observe.

use std::cell::{Cell, RefCell};

use sim_ordered::OrderedMap;

use crate::abi::Tid;
use crate::machine::Machine;

/// A thread is idle when others have made so many calls since its last. By then it has cost about as much as parking does.
const IDLE_AFTER_CALLS: u64 = 512;
/// A shorter list costs next to nothing.
const MIN_THREADS: usize = 16;

#[derive(Default)]
pub(super) struct Parking {
    calls: Cell<u64>,
    /// The number of the last call of each thread that is not parked.
    last_calls: RefCell<OrderedMap<Tid, u64>>,
}

impl Parking {
    pub(super) fn note_call(&self, machine: &Machine, caller: Tid) {
        if machine.thread_count() < MIN_THREADS {
            return;
        }
        let (now, mut last_calls) = (self.calls.replace(self.calls.get() + 1), self.last_calls.borrow_mut());
        last_calls.insert(caller, now);
        if now.is_multiple_of(IDLE_AFTER_CALLS) {
            last_calls.retain(|id, last| {
                let is_idle = now - *last >= IDLE_AFTER_CALLS;
                if is_idle {
                    // It fails only for a thread that has ended.
                    let _ = machine.thread(*id).and_then(|thread| thread.real.hold());
                }
                !is_idle
            });
        }
    }
}
