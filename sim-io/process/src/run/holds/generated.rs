//! Stops threads in code that a program generates, such as the interpreter and the compiled methods of a JVM.
//!
//! ```text
//!   return addresses, learned instructions ──► hardware breakpoints ──hit──► some single steps ──► more learned instructions
//! ```
//!
//! Such code has no table of functions, and its owner reads and moves it. A hardware breakpoint changes no memory, and one at a
//! wrong address is never hit.

use sim_runtime::rng::mix;

use crate::machine::Thread;
use crate::machine::holds::Places;
use crate::native::spin::step_through;
use crate::native::traps::BREAKPOINTS;
use crate::run::loops;

const STOPS: u32 = 16;
/// About four instructions of a bytecode.
const MOST_STEPS: u64 = 32;
const MOST_LEARNED: usize = 2_048;
/// The frames of a system call take less.
const STACK_WORDS: usize = 256;

/// A number below `count`. It does not depend on other threads.
pub(super) fn draw(thread: &Thread, places: &Places, count: u64) -> u64 {
    let nth = thread.holds.draws.replace(thread.holds.draws.get() + 1);
    mix(mix(places.window.map_or(0, |window| window.pattern.bits), thread.id().0 as u64), nth) % count
}

fn is_generated(places: &Places, address: u64) -> bool {
    places.generated.iter().any(|range| range.contains(&address))
}

/// Lets a stopped thread stop several times in the generated code that it runs next.
pub(super) fn follow(thread: &Thread, places: &Places) {
    let memory = thread.process.memory;
    let stack = thread.real.registers().and_then(|it| memory.array::<u64>(it.stack_pointer(), STACK_WORDS));
    let returns = stack.into_iter().flatten().filter(|word| is_generated(places, *word));
    thread.holds.stops_left.set(STOPS);
    choose_stops(thread, places, returns.take(BREAKPOINTS / 2).collect());
}

fn choose_stops(thread: &Thread, places: &Places, mut stops: Vec<u64>) {
    while stops.len() < BREAKPOINTS.min(places.learned.len()) {
        stops.push(places.learned[draw(thread, places, places.learned.len() as u64) as usize]);
    }
    thread.holds.stops.replace(stops);
}

/// Moves a thread on from one of its stops. Returns its new address, and the number of steps.
pub(super) fn walk(thread: &Thread, places: &mut Places) -> Option<(u64, u64)> {
    loops::arm(thread);
    let (steps, mut seen) = (draw(thread, places, MOST_STEPS), Vec::new());
    // A fault of its own comes again when it is resumed.
    let _ = step_through(&thread.real, steps as u32, &mut |_, address| seen.push(address));
    seen.retain(|address| is_generated(places, *address));
    places.learned.extend(seen.into_iter().skip(1));
    places.learned.drain(..places.learned.len().saturating_sub(MOST_LEARNED));
    thread.holds.stops_left.update(|left| left.saturating_sub(1));
    if thread.holds.stops_left.get() > 0 {
        choose_stops(thread, places, Vec::new());
    }
    Some((thread.real.registers().ok()?.instruction_pointer(), steps))
}
