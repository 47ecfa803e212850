//! Lets other threads run while one waits in a loop that makes no call and is no cycle, such as one that counts its rounds.
//!
//! ```text
//!   first run:  silent until it would be hung ──► place in the loop ──► the run ends
//!   next runs:  breakpoint at the place ──► many hits without a call ──► held for a growing time, again and again
//! ```
//!
//! Invariant: real time decides only that a run starts again. Where and for how long a thread is held follows from its hits.
//! Not here: cycles (`native::spin`), and what a seed has found (`sim_runtime::waiting_loops`).

use std::io::Write;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand_core::Rng;
use sim_runtime::time::sleep;
use sim_runtime::waiting_loops::WaitingLoop;
use sim_runtime::words::escaped;
use sim_runtime::{Handle, rng};

use crate::machine::Thread;
use crate::native::spin::{Interruption, place_in_loop, step_through};
use crate::native::traps::BREAKPOINTS;

/// The loop may also do work that ends by itself.
const FREE_ROUNDS: u32 = 1_024;
const ROUNDS_PER_STAY: u32 = 128;
const SHORTEST_STAY: Duration = Duration::from_micros(10);
/// A thread that nothing has released in this time runs freely again, so that a long computation or an endless loop is `hung`.
const LONGEST_WAIT: Duration = Duration::from_secs(2);
/// The thread may hold a lock at the place itself, so it is held up to so many instructions later.
const MOST_STEPS: u32 = 128;
/// The real time without a call after which a thread is first compared with the loops of other seeds.
const FIRST_COMPARISON: Duration = Duration::from_millis(250);

/// Returns the loops that any run of this process has found. They only shorten the real time until another run finds its own.
fn familiar_loops() -> MutexGuard<'static, Vec<WaitingLoop>> {
    static FAMILIAR: Mutex<Vec<WaitingLoop>> = Mutex::new(Vec::new());
    FAMILIAR.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wanted_places(thread: &Thread) -> Vec<u64> {
    if thread.rounds.waited.get() < LONGEST_WAIT { thread.process.loop_places() } else { Vec::new() }
}

/// Whether the thread has to be stopped for [`arm`].
pub(super) fn must_arm(thread: &Thread) -> bool {
    *thread.rounds.armed.borrow() != wanted_places(thread)
}

/// Sets the breakpoints of a thread, unless it runs.
pub(super) fn arm(thread: &Thread) {
    let places = wanted_places(thread);
    if *thread.rounds.armed.borrow() != places && thread.real.set_breakpoints(&places).is_ok() {
        thread.rounds.armed.replace(places);
    }
}

/// The thread has stopped at one of its breakpoints.
pub(super) async fn hit(thread: &Thread) {
    let rounds = &thread.rounds;
    rounds.count.update(|count| count + 1);
    if rounds.count.get() < FREE_ROUNDS || !rounds.count.get().is_multiple_of(ROUNDS_PER_STAY) {
        return;
    }
    Handle::current().count("threads held in a loop that waits", 1);
    // A fault of its own comes again when it is resumed.
    let _ = step_through(&thread.real, rng().next_u32() % MOST_STEPS, &mut |_, _| {});
    let stay = (rounds.waited.get() / 4).max(SHORTEST_STAY);
    rounds.waited.update(|waited| waited + stay);
    thread.use_cpu(stay);
    sleep(stay).await;
}

/// Looks for a new loop in one stretch of a thread.
pub(super) struct Search {
    next_comparison: Duration,
}

impl Default for Search {
    fn default() -> Self {
        Self { next_comparison: FIRST_COMPARISON }
    }
}

impl Search {
    /// The running thread has made no call for `waited` more. If it is in a new loop, this ends the run and never returns.
    pub(super) async fn look(&mut self, thread: &Thread, waited: Duration) -> Result<(), Interruption> {
        let (process, launch) = (&thread.process, &thread.process.launch);
        let silent_for = launch.silent_for.get() + waited;
        let is_hung = launch
            .with_program(|program| program.hung_after())
            .flatten()
            .is_some_and(|limit| silent_for >= limit);
        if !is_hung && silent_for < self.next_comparison {
            return Ok(());
        }
        self.next_comparison = silent_for * 2;
        let (program, known) = (process.program_name(), process.loop_places());
        let can_hold = cfg!(target_arch = "x86_64")
            && Handle::current().waiting_loops().is_some()
            && known.len() < BREAKPOINTS
            && *thread.rounds.armed.borrow() == known;
        let may_be_familiar = familiar_loops().iter().any(|other| other.program == program);
        if !can_hold || !(is_hung || may_be_familiar) {
            return Ok(());
        }
        if let Some(fault) = thread.real.stop()? {
            return Err(Interruption::Fault(fault.into()));
        }
        let address = place_in_loop(&thread.real)?.filter(|address| !known.contains(address));
        let found = address.map(|address| WaitingLoop { program, address });
        let is_familiar = found.as_ref().is_some_and(|found| familiar_loops().contains(found));
        let Some(found) = found.filter(|_| is_hung || is_familiar) else {
            thread.real.resume();
            return Ok(());
        };
        if !is_familiar {
            announce(thread, silent_for);
            familiar_loops().push(found.clone());
        }
        launch.with_program(|program| program.end_run_at_loop(found));
        launch.has_ended_run.set(true);
        std::future::pending().await
    }
}

/// Output that the run has printed so far comes again.
fn announce(thread: &Thread, silent_for: Duration) {
    let (seed, seconds) = (Handle::current().seed(), silent_for.as_secs());
    let name = escaped(&String::from_utf8_lossy(&thread.name.borrow()));
    // Past the capture of the test harness. A closed standard error must not fail the run.
    let _ = writeln!(
        std::io::stderr(),
        "note: the thread `{name}` has run for {seconds} s without a system call; seed {seed} starts again, and other threads run in that loop"
    );
}
