//! The signs that a task node depends on a real thread: its wakes of such threads, and theirs of it.
//!
//! Not here: the probes that judge them (`simulation/pools/real_threads.rs` in crate `sim-io`).

use std::ffi::c_int;

use sim_io::simulation::pools::real_threads::{note_answer, note_real_wake};
use sim_runtime::export::is_exporting;

use super::escaped;
use super::node::FIRST_DESCRIPTOR_OF_PROBE;
use super::thread::TaskThread;
use crate::native::fiber::{Word, is_fiber};

/// What a `Mutex` of std and the locks of libc expect.
const CONTENDED: u32 = 2;
/// What parking_lot expects, for its locks and all else.
const PARKED: u32 = 1;

/// Code outside all worlds wakes the event loop that has this `eventfd`.
pub(super) fn note_event(descriptor: c_int) {
    // The thread of a run still drops values after its world.
    if escaped::is_thread_of_run() || is_fiber() || is_exporting() {
        return;
    }
    if descriptor >= FIRST_DESCRIPTOR_OF_PROBE {
        note_answer();
    } else {
        note_real_wake();
    }
}

impl TaskThread {
    /// The thread has woken a real one at `futex`, which may also be that of another run. The caller may be `malloc`.
    pub(super) fn note_wake_of_real_thread(&self, futex: u64) {
        if let Some(contact) = &self.node.contact {
            contact.note_wake();
            self.woken_futex.set(Some(futex));
        }
    }

    /// The thread is about to wait on `word`, which is none of libc's locks. Returns whether that has changed meanwhile.
    pub(super) fn await_real_thread(&self, word: Word) -> bool {
        let Some((contact, futex)) = self.node.contact.as_ref().zip(self.woken_futex.get()) else {
            return false;
        };
        // Seeds that share a lock wake each other all the time.
        if word.expected != CONTENDED && (word.expected != PARKED || contact.has_real_threads()) {
            contact.note_block();
        }

        // The run stands still meanwhile, so none of its own threads changes the word.
        let is_answered =
            contact.await_answer(futex, &|time| word.wait_in_reality(time) && word.has_changed());
        if is_answered {
            sim_guard::unwatched(note_answer);
        }
        is_answered
    }

    /// After the thread has run.
    #[inline]
    pub(super) fn let_real_threads_run(&self) {
        let futex = self.woken_futex.take();
        if let Some(contact) = self.node.contact.as_ref().filter(|contact| contact.is_probe()) {
            contact.pause_after_poll(futex);
        }
    }
}
