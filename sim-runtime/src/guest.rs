//! Guest threads: code that runs within a poll of a task, but with a stack and thread-locals of its own.
//!
//! The threads of a task node (crate `sim-process`) are such guests. They use the world directly, as a task does.
//!
//! Invariant: a guest runs only while the thread of its world waits for it.
//! Not here: how the two take turns.

use std::cell::Cell;

use sim_guard::Clock;
use tracing_core::{Dispatch, dispatcher};

use crate::context;
pub use crate::context::{report_needs, take_lack_of_world, uses_of_world};
pub use crate::forked::ForkedReport;
use crate::handle::Handle;
use crate::process_exit;
use crate::query::{self, Topic};

/// What the world needs from the owner of a guest thread.
pub struct GuestHooks {
    /// Calls a function on the thread of the world.
    pub call_outside: fn(&mut dyn FnMut()),
    /// Whether the guest's program is over, so that it only runs to free its memory.
    pub is_over: fn() -> bool,
    /// After [`report_needs`]: the guest has called a function that works only in a simulation, such as our `sleep`.
    pub on_need: fn(),
}

thread_local! {
    static HOOKS: Cell<Option<&'static GuestHooks>> = const { Cell::new(None) };
}

/// Gives guest threads access to a world.
pub struct WorldAccess {
    world: Handle,
    /// All threads of a run share its spans.
    dispatch: Dispatch,
}

impl WorldAccess {
    /// To be called on the thread of `world`.
    pub fn to(world: Handle) -> Self {
        Self { world, dispatch: dispatcher::get_default(Dispatch::clone) }
    }

    /// Makes the calling thread a guest, until [`leave`].
    pub fn enter(&self, hooks: &'static GuestHooks) {
        HOOKS.set(Some(hooks));
        context::replace(Some(self.world.clone()));
        std::mem::forget(dispatcher::set_default(&self.dispatch));
    }
}

/// The calling guest will not run again.
pub fn leave() {
    context::replace(None);
}

/// `None` unless the caller is a guest.
pub(crate) fn hooks() -> Option<&'static GuestHooks> {
    HOOKS.get()
}

/// Calls `work`, which may run the code of other nodes, with the thread-locals of the world.
pub fn as_host(mut work: impl FnMut()) {
    match hooks() {
        Some(hooks) => (hooks.call_outside)(&mut work),
        None => work(),
    }
}

/// What a clock shows to the calling guest. Checks of determinism do not vary it.
pub fn read_clock_ns(clock: Clock) -> u64 {
    context::with(|world| world.core.read_clock_ns(clock)).expect("the caller is a guest")
}

/// The main future of the calling guest or node process has panicked. That ends the run, also if the program survives other panics.
pub fn end_with_panic(message: &str) {
    if let Some(world) = Handle::try_current() {
        world.note_unwinding(crate::unwinding::thread_of_guest());
    }
    query::ask_anywhere(Topic::FatalPanic(message.to_owned()));
}

/// The body of a test, in the calling guest or node process, has returned this error.
pub fn end_with_error(error: &str) {
    query::ask_anywhere(Topic::FailedTest(error.to_owned()));
}

/// The body of a test has returned without an error. The status of a process does not show that, since it can exit earlier.
pub fn note_pass() {
    query::ask_anywhere(Topic::PassedTest);
}

#[doc(hidden)]
impl Handle {
    /// Whether [`note_pass`] was called.
    pub fn has_passed_test(&self) -> bool {
        self.core.has_passed_test.get()
    }

    /// Ends the process as failed, because a guest has called `function`.
    pub fn end_process(&self, function: &str, is_in_signal_handler: bool) -> ! {
        process_exit::end_process(&self.core, function, is_in_signal_handler)
    }

    /// Lets virtual time pass within the current poll, while nothing else runs.
    pub fn take_time(&self, duration_ns: u64) {
        self.core.pass_until(self.now_ns() + duration_ns);
    }

    /// Adds a choice of a guest's own scheduler to the digest of the run.
    pub fn note_choice_of_guest(&self, choice: u64) {
        self.core.draws.note_choice(choice);
    }

    /// Calls `code`, whose events and failures do not count.
    pub fn unobserved(&self, code: impl FnOnce()) {
        let before = self.core.observing.replace(true);
        let failures = self.core.findings.borrow().failures.len();
        code();
        self.core.findings.borrow_mut().failures.truncate(failures);
        self.core.observing.set(before);
    }
}
