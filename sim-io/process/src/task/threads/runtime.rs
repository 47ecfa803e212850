//! What the code around a runtime asks the threads of its node, and tells them. Outside such a node, nothing here has an effect.

use super::{POLL_NS, Skips, Threads};
use crate::task::thread::{TaskThread, with_current};

/// Calls `use_them` as code of the simulator, if the caller is a thread of a node with threads.
#[inline]
fn with_threads<R>(use_them: impl FnOnce(&Threads, &TaskThread) -> R) -> Option<R> {
    with_current(|thread| {
        let threads = thread.node.threads.as_ref()?;
        Some(sim_guard::unwatched(|| use_them(threads, thread)))
    })?
}

/// Whether the caller is a thread of a node with threads.
pub fn is_inside() -> bool {
    with_current(|thread| thread.node.threads.is_some()) == Some(true)
}

/// Whether the threads of the calling node switch at atomic operations in this run.
pub fn has_switches() -> bool {
    with_threads(|threads, _| threads.state.borrow().schedule.has_switches()) == Some(true)
}

/// Whether the caller's run is a continuation, of which only the kind of failure matters.
pub(in crate::task) fn is_continuation() -> bool {
    with_threads(|threads, _| threads.is_continuation) == Some(true)
}

/// From now on, a thread of the calling node runs until it waits.
pub fn end_switches() {
    with_threads(|threads, _| {
        threads.state.borrow_mut().schedule.end_switches();
        threads.lateness.borrow_mut().end();
        threads.progress.inspect(|progress| progress.has_switches.set(false));
    });
}

/// From now on, a sleep in the calling node ends only after its ready threads have run for that long: none is late, and no time is skipped.
pub(in crate::task) fn keep_time_exact() {
    with_threads(|threads, _| {
        threads.state.borrow_mut().skips = Skips::new(false);
        threads.lateness.borrow_mut().end();
    });
}

/// Lets any ready thread of the calling node run next.
pub fn offer_switch() {
    with_threads(|threads, thread| {
        if !threads.state.borrow_mut().schedule.should_continue_after_redraw(thread.member.number.get()) {
            threads.within_simulator(|| threads.suspend());
        }
    });
}

/// All threads of the calling node so far are those of its runtime.
pub fn note_runtime() {
    with_threads(|threads, _| threads.state.borrow_mut().schedule.note_runtime());
}

/// Calls `poll`, which polls the task that `task` names and returns whether it has ended. The main future has the name 0.
pub fn poll_task(task: usize, poll: impl FnOnce() -> bool) {
    let before = with_threads(|threads, thread| {
        thread.member.begin_stretch();
        let state = &mut *threads.state.borrow_mut();
        // Tasks that only yield would otherwise keep the timers and the limit of work from their turn.
        state.owed_ns += POLL_NS;
        (state.schedule.set_between_polls(thread.member.number.get(), false), threads.stacks.begin_poll(task))
    });
    let has_ended = poll();

    let Some((was_between_polls, outer)) = before else { return };
    with_threads(|threads, thread| {
        let schedule = &mut threads.state.borrow_mut().schedule;
        schedule.set_between_polls(thread.member.number.get(), was_between_polls);
        threads.progress.inspect(|progress| progress.steps_until_rest.set(schedule.steps));
        threads.stacks.end_poll(outer, has_ended);
    });
}

/// The waker of the task that the caller polls is being cloned.
#[inline]
pub fn note_wait() {
    with_threads(|threads, _| threads.stacks.note_wait());
}
