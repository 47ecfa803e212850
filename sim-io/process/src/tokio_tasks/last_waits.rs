//! Takes the stacks at which a test clones its wakers, just before it has used up its work.
//!
//! Not here: what a report does with them (`hang` in crate `sim-runner`).

use sim_runtime::work::{self, LAST_WAITS};

use super::program::Running;
use super::threads::{Tests, WatchedThread};
use crate::native::tokio::{Hook, Wakers};

/// The name of the test of `thread`, if stacks are still to be taken of it.
fn due_test<'a>(process: &Running, thread: &WatchedThread, tests: &'a Tests) -> Option<&'a str> {
    let test = &tests.all[thread.test?];
    let is_due = work::is_ending(test.work_left, tests.work_of_each) && thread.samples.waits < LAST_WAITS;
    if is_due && !process.is_examined() { Some(&test.name) } else { None }
}

/// Another thread may have ended the reports of clones, so this is done at each call.
pub(super) fn begin_if_due(process: &Running, thread: &WatchedThread, tests: &Tests) {
    if due_test(process, thread, tests).is_some() {
        process.stub.watch_clones(Wakers::OfMainAndTasks, true);
    }
}

pub(super) fn note_question(process: &Running, thread: &mut WatchedThread, tests: &Tests, hook: Hook) {
    let Hook::Clone(_) = hook else { return begin_if_due(process, thread, tests) };
    let Some(test) = due_test(process, thread, tests) else { return };

    work::note_last_wait_of(test, &thread.stack);
    thread.samples.waits += 1;
    if thread.samples.waits == LAST_WAITS {
        process.stub.watch_clones(Wakers::OfMainAndTasks, false);
    }
}
