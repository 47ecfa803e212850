//! Holds in CPython and the JVM, where one site stands for many lines of the program.
//!
//! A few hits of a bytecode would all be in the libraries of its language. So now and then a thread is *followed*: all bytecodes keep
//! their breakpoints for its next hundreds of hits. In CPython, whose threads take turns anyway, they are followed together.

use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::rng::{hash_name, mix};
use sim_world::holds::FunctionSite;

use super::focus;
use super::pattern::{Pattern, pick};
use super::planting::{clear, set_again};
use crate::inspect::{InterpretedFunction, ProcessView, crash, is_standard_python};
use crate::machine::Thread;
use crate::machine::holds::Places;
use crate::native::code::enters_compiled_method;
use crate::native::seccomp::SystemCall;
use crate::native::spin::step_through;
use crate::native::traps::HardwareTraps;

/// New threads are followed for so many hits in all, before calls have to pay.
const FREE_HITS: u64 = 3_072;
/// A run with a focus follows threads so many times as long, and for so many more hits when they have reached it.
const FACTOR_OF_FOCUS: u64 = 3;
const HITS_AFTER_FOCUS: u64 = 256;
const TURNS_PER_FOLLOWING: u64 = 32;
/// From a call in the interpreter through a short compiled method.
const MOST_STEPS: u64 = 96;
/// Of the holds that are drawn for Python's standard library, one in so many happens. Each takes milliseconds.
const STANDARD_PER_HOLD: u64 = 32;
/// Other threads need no time, unless they are held themselves.
const SEQUEL: Duration = Duration::from_millis(2);

/// For how many more hits the thread is followed.
fn hits_left<'a>(thread: &Thread, places: &'a mut Places) -> &'a mut u64 {
    places.followed.entry((!places.has_python).then_some(thread.id())).or_insert(0)
}

/// The thread `is_new`, or has made a call.
pub(super) fn draw_following(
    thread: &Thread,
    places: &mut Places,
    pattern: Pattern,
    is_new: bool,
    is_paid: bool,
) {
    if !places.has_python && !places.has_java {
        return;
    }
    let id = thread.id().0 as u64;
    let factor = if focus::is_set() { FACTOR_OF_FOCUS } else { 1 };
    let free_hits = factor * if pattern.follows(id) { FREE_HITS } else { FREE_HITS / 16 };
    if is_new && places.followed_hits < free_hits
        || is_paid && places.turns.is_multiple_of(TURNS_PER_FOLLOWING)
    {
        *hits_left(thread, places) =
            factor * pick(mix(mix(pattern.0, places.turns), id), "followed", &[192, 384, 1_024]);
    }
    go_on_following(thread, places);
}

/// Other threads may have ended the turns of the bytecodes. They will do so again, which counts as hits of this one.
pub(super) fn go_on_following(thread: &Thread, places: &mut Places) {
    let resting = places.resting_bytecodes.len() as u64;
    if resting > 0
        && let left @ 1.. = hits_left(thread, places)
    {
        *left = left.saturating_sub(resting);
        places.resting_bytecodes.drain(..).for_each(|address| set_again(thread, address));
    }
}

/// Counts a hit, and returns whether the thread is followed. Otherwise the site rests.
pub(super) fn note_hit(thread: &Thread, places: &mut Places, address: u64) -> bool {
    let left = hits_left(thread, places);
    let is_followed = *left > 0 && thread.process.thread_count() > 1;
    *left = if is_followed { *left - 1 } else { 0 };
    places.followed_hits += u64::from(is_followed);
    if !is_followed {
        rest(thread, places, address);
    }
    is_followed
}

fn rest(thread: &Thread, places: &mut Places, address: u64) {
    clear(thread, address);
    places.resting_bytecodes.push(address);
}

/// Compiled methods have no sites, so some holds at their calls come a few instructions later. `bits` are those of the hit.
pub(super) fn prepare_java(thread: &Thread, places: &mut Places, address: u64, bits: u64) {
    if mix(bits, 5).is_multiple_of(4) && enters_compiled_method(&thread.real) == Some(true) {
        rest(thread, places, address);
        // A debugger's trap must not end the steps. A fault of the program comes again when it is resumed.
        let _ = thread.real.set_traps(HardwareTraps::default());
        let _ = step_through(&thread.real, 1 + (mix(bits, 6) % MOST_STEPS) as u32, &mut |_, _| {});
    }
}

/// Whether a hold that was drawn in CPython is worth its time.
pub(super) fn prepare_python(thread: &Thread, places: &mut Places, bits: u64) -> bool {
    // A second switch would wait for the end of a sequel.
    let is_held = Handle::current().now_ns() >= places.sequel_until_ns
        && (mix(bits, 5).is_multiple_of(STANDARD_PER_HOLD)
            || focus::is_set()
            || !function(thread, places).is_some_and(|function| is_standard_python(&function.file)));
    thread.holds.awaits_sequel.update(|awaits| awaits || is_held);
    is_held
}

/// The site of the focus that stands for the function which the thread runs, or else for its file.
pub(super) fn site_in_focus(thread: &Thread, places: &mut Places) -> Option<FunctionSite> {
    let InterpretedFunction { name, file } = function(thread, places)?;
    let [of_function, of_file] = [name.as_str(), ""].map(|name| FunctionSite::interpreted(name, &file));
    let focus = focus::sites();
    if !focus.contains(&of_function) {
        // The rest of the file gets a part of the holds, since a fix may have moved the race there.
        let has_turn = mix(Handle::current().seed(), hash_name(&name)).is_multiple_of(3);
        return (has_turn && focus.contains(&of_file)).then_some(of_file);
    }

    if places.followed_hits < 2 * FACTOR_OF_FOCUS * FREE_HITS {
        let left = hits_left(thread, places);
        *left = HITS_AFTER_FOCUS.max(*left);
    }
    Some(of_function)
}

/// The innermost function of a thread that is stopped in its interpreter.
fn function(thread: &Thread, places: &mut Places) -> Option<InterpretedFunction> {
    let (process, registers) = (ProcessView(thread.process.clone()), thread.real.registers().ok()?);
    let find = || {
        sim_runtime::external::without_watchdog(|| {
            (crash::reader()?.function_finder)(&process, registers.instruction_pointer())
        })
    };
    let finder = places.function_finder.get_or_insert_with(find).as_ref()?;

    // The view lists all mappings for each read if the process maps a shared file, as a JVM does. That made a run 30 times as slow.
    let memory = thread.process.memory;
    let read = |address, into: &mut [u8]| match memory.read(address, into) {
        Ok(()) => into.len(),
        Err(_) => process.read(address, into),
    };
    finder(&read, &registers.0)
}

/// In CPython, a hold only makes another thread demand the lock, and the thread would have it back as soon as that one waits. So
/// it is held again when it has passed the lock on.
pub(super) fn sequel(thread: &Thread, places: &mut Places, call: &SystemCall) -> Option<Duration> {
    if !thread.holds.awaits_sequel.take() || call.number != libc::SYS_futex {
        return None;
    }
    if !matches!(call.arguments[1] as i32 & libc::FUTEX_CMD_MASK, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET)
    {
        thread.holds.awaits_sequel.set(true);
        return None;
    }
    places.sequel_until_ns = Handle::current().now_ns() + SEQUEL.as_nanos() as u64;
    Some(SEQUEL)
}
