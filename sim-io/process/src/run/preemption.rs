//! Switches of threads at atomic instructions, for programs that ask for them.
//!
//! ```text
//!   after a few calls: single steps ──► addresses ──after many calls──► breakpoints ──hit──► other threads run
//! ```
//!
//! Invariant: every choice comes from the seed, the calls and the instructions; none from real time.
//! Not here: instructions and breakpoints (`native::atomics`).

use std::time::Duration;

use rand_core::Rng;
use sim_runtime::time::sleep;
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, rng};

use crate::abi::Errno;
use crate::machine::Thread;
use crate::native::atomics::{self, BREAKPOINTS};
use crate::native::spin::Interruption;

/// The first search follows one in so many calls. Each further one is half as likely, because a step takes 20 µs.
const CALLS_PER_FIRST_SEARCH: u32 = 4;
const CALLS_PER_NEW_BREAKPOINTS: u32 = 4;
/// After so many hits, a thread runs without breakpoints: it may be in a loop.
const MOST_HITS: u32 = 32;
const HITS_PER_SWITCH: u32 = 4;
/// All other threads run until they wait.
const SWITCH_TAKES: Duration = Duration::from_nanos(100);

/// What happens before a thread goes on after a call.
#[derive(Copy, Clone)]
pub(super) enum Preparation {
    Search,
    NewBreakpoints,
}

fn one_in(count: u32) -> bool {
    rng().next_u32().is_multiple_of(count)
}

/// The thread must be stopped for the result.
pub(super) fn draw(thread: &Thread) -> Option<Preparation> {
    let process = &thread.process;
    if !process.launch.timing.switches_at_atomics || process.thread_count() < 2 {
        return None;
    }
    let searches = process.launch.atomics.searches.get();
    if one_in(CALLS_PER_FIRST_SEARCH << searches.min(24)) {
        return Some(Preparation::Search);
    }
    one_in(CALLS_PER_NEW_BREAKPOINTS).then_some(Preparation::NewBreakpoints)
}

pub(super) fn prepare(thread: &Thread, preparation: Preparation) -> Result<(), Interruption> {
    let known = &thread.process.launch.atomics;
    let mut addresses = known.addresses.borrow_mut();
    if matches!(preparation, Preparation::Search) {
        known.searches.set(known.searches.get() + 1);
        set_breakpoints(thread, &[]);
        atomics::search(&thread.real, |address| {
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        })?;
    }
    let any = |_| addresses[rng().next_u32() as usize % addresses.len()];
    let chosen: Vec<u64> = (0..BREAKPOINTS.min(addresses.len())).map(any).collect();
    thread.breakpoint_hits.take();
    Handle::current().count("threads switched at an atomic instruction", 0);
    set_breakpoints(thread, &chosen);
    Ok(())
}

fn set_breakpoints(thread: &Thread, addresses: &[u64]) {
    match atomics::set_breakpoints(&thread.real, addresses) {
        // A thread that is dead is noticed when it is resumed.
        Ok(()) | Err(Errno(libc::ESRCH)) => {}
        Err(errno) => {
            let evidence = format!("cannot set a hardware breakpoint: {}", std::io::Error::from(errno));
            Handle::current().fail(Category::Undecided, "switches_at_atomics", "", evidence);
        }
    }
}

/// The thread has stopped at a breakpoint.
pub(super) async fn hit(thread: &Thread) {
    if thread.breakpoint_hits.replace(thread.breakpoint_hits.get() + 1) == MOST_HITS {
        set_breakpoints(thread, &[]);
    }
    if one_in(HITS_PER_SWITCH) {
        Handle::current().count("threads switched at an atomic instruction", 1);
        sleep(SWITCH_TAKES).await;
    }
}
