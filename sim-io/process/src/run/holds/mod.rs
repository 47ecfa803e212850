//! Holds threads at seeded places, as a busy machine does, so that other threads and timers overtake them.
//!
//! ```text
//!   start of a thread, end of a call, breakpoint ──► place ──conditions──► the thread sleeps in virtual time
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `pattern` | the probabilities |
//! | `planting` | breakpoints in programs, libraries and the interpreter of a JVM |
//!
//! A site has its breakpoint for a few hits, and then rests. System calls pay for further turns, so holds go on throughout a long
//! run, and take a bounded share of its real time.
//! Invariant: a hit without a hold takes no virtual time, and lets no other thread run.

mod pattern;
mod planting;

use std::time::Duration;

use sim_io::holds::{COUNTER, Decision, HIT, Hold, Holds, PATTERN, PLACE};
use sim_runtime::Handle;
use sim_runtime::condition::Condition;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;
use sim_runtime::time::sleep;

use super::witness;
use crate::abi::SigInfo;
use crate::machine::holds::{MachineHolds, Place, Places, Position, Window};
use crate::machine::{Machine, Thread};
use crate::native::code::{Trap, enters_compiled_method};
use crate::native::seccomp::SystemCall;
use crate::native::spin::step_through;
use crate::native::traps::HardwareTraps;
use pattern::{Pattern, happens, hits_per_turn, pick};

/// In calls: what they can have paid in advance, and what they pay afterwards.
const COST: std::ops::RangeInclusive<i64> = -1_024..=1_024;
const CALLS_PER_HIT: i64 = 3;
/// New threads of a JVM are followed for so many hits in all, before calls have to pay.
const FREE_FOLLOWED_HITS: u64 = 2_048;
/// From a call in the interpreter through a short compiled method.
const MOST_STEPS: u64 = 96;

/// Beyond this delay, holds become ever shorter: their sum would exceed the timeouts of a correct test.
const FREE_DELAY_NS: u64 = 400_000_000;
const DELAY_PER_HALVING_NS: u64 = 25_000_000;
/// A long test has more time.
const FORGIVEN_PER_CALL_NS: i64 = 200_000;
const WAITS: [i64; 4] =
    [libc::SYS_futex, libc::SYS_sched_yield, libc::SYS_nanosleep, libc::SYS_clock_nanosleep];

/// With `switches_at_atomics`, no timer should win.
const LONGEST_SWITCH: Duration = Duration::from_nanos(100);
const SWITCHES: &str = "threads switched at an atomic instruction";

/// A hold that begins once its thread is stopped.
pub(super) struct Due(Position, Hold);

fn decide(condition: Condition, key: u64) -> Option<Decision> {
    let sample = Handle::current().sample_fixed(condition, key);
    (!sample.is_disabled()).then(|| Decision { key, bits: sample.bits() })
}

fn window(machine: &Machine, thread: &Thread) -> Option<Window> {
    let of_fault = machine.shared.hold_faults.borrow().get(&machine.files.node).copied();
    let switches = thread.process.launch.timing.switches_at_atomics.then_some((u64::MAX, LONGEST_SWITCH));
    let (fault, longest) = of_fault.or(switches)?;
    Some(Window { pattern: decide(PATTERN, fault)?, longest })
}

/// The thread is new, or its `call` is about to be answered. With a result, it must be stopped for [`hold`].
pub(super) fn draw(machine: &Machine, thread: &Thread, call: Option<&SystemCall>) -> Option<Due> {
    let window = window(machine, thread)?;
    let (process, space, shared) = (&thread.process, thread.process.space(), &machine.holds);
    let places = &mut *space.holds.places.borrow_mut();
    if places.window != Some(window) {
        *places = Places { window: Some(window), ..Places::default() };
        Handle::current().count(counter(thread), 0);
    }
    // Threads that wait for a held one make many calls. If those paid, holds would cause ever more holds.
    let is_due_to_hold = Handle::current().now_ns() <= shared.until_ns.get()
        && call.is_some_and(|call| WAITS.contains(&call.number));
    let calls = if is_due_to_hold { 1 } else { -1 };
    pay(shared, calls);
    shared.delay_ns.update(|delay_ns| delay_ns.saturating_add_signed(calls * FORGIVEN_PER_CALL_NS));
    if !places.are_mappings_known && (process.thread_count() > 1 || space.holds.has_forked.get()) {
        planting::plant(thread, places, Pattern(window.pattern.bits));
        places.are_mappings_known = true;
    }
    places.are_mappings_known &= match call {
        Some(call) => call.number != libc::SYS_mmap || call.arguments[2] & libc::PROT_EXEC as u64 == 0,
        None => !places.awaits_interpreter,
    };
    // The first thread of a program begins in a call.
    if machine.thread_count() < 2 || call.is_none() && thread.real.pending_call().is_some() {
        return None;
    }
    let is_paid = shared.cost.get() < 0;
    if is_paid {
        give_turn(thread, places, window);
    }
    if is_paid || call.is_none() && places.followed_hits < FREE_FOLLOWED_HITS {
        follow(thread, places, window);
    }
    note_hit(thread, places, window, call.map_or(Position::Start, |call| Position::Call(call.number)))
}

/// Other threads go on while a process exits, and may find its state destroyed.
pub(super) fn before_exit(machine: &Machine, thread: &Thread) -> Option<Due> {
    let window = window(machine, thread).filter(|_| thread.process.thread_count() > 1)?;
    note_hit(thread, &mut thread.process.space().holds.places.borrow_mut(), window, Position::Exit)
}

fn pay(shared: &MachineHolds, calls: i64) {
    shared.cost.update(|cost| (cost + calls).clamp(*COST.start(), *COST.end()));
}

/// Sets the breakpoint of a resting site again.
fn give_turn(thread: &Thread, places: &mut Places, window: Window) {
    if let Some(index) = mix(window.pattern.bits, places.turns).checked_rem(places.resting.len() as u64) {
        places.turns += 1;
        let (process, address) = (&thread.process, places.resting.swap_remove(index as usize));
        process.space().holds.breakpoints.borrow_mut().set_again(&process.code_memory(), address);
    }
}

/// A few hits of a bytecode would all be in the libraries of Java. So one thread has all of them, for a longer time.
fn follow(thread: &Thread, places: &mut Places, window: Window) {
    let bits = mix(window.pattern.bits, places.followed_hits);
    thread.holds.followed_for.update(|hits| hits.max(pick(bits, "followed", &[64, 256, 1_024])));
    set_bytecodes_again(thread, places);
}

fn set_bytecodes_again(thread: &Thread, places: &mut Places) {
    for address in places.resting_bytecodes.drain(..) {
        thread
            .process
            .space()
            .holds
            .breakpoints
            .borrow_mut()
            .set_again(&thread.process.code_memory(), address);
    }
}

/// To be called just before a thread runs.
pub(super) fn pass_breakpoint(thread: &Thread) {
    if let Some(address) = thread.holds.at_site.take() {
        // Other threads may have ended their turns.
        if thread.holds.followed_for.get() > 0 {
            set_bytecodes_again(thread, &mut thread.process.space().holds.places.borrow_mut());
        }
        thread.process.space().holds.breakpoints.borrow_mut().pass(&thread.process.code_memory(), address);
    }
}

/// To be called as soon as it has halted. With a result, its `fault` is not the program's.
pub(super) fn note_halt(thread: &Thread, fault: Option<&SigInfo>) -> Option<Trap> {
    let space = thread.process.space();
    let mut breakpoints = space.holds.breakpoints.borrow_mut();
    let is_concerned = breakpoints.is_passing() || fault.is_some() && !breakpoints.is_empty();
    is_concerned.then(|| breakpoints.note_halt(&thread.process.code_memory(), &thread.real, fault))?
}

/// The thread has hit the breakpoint of a site.
pub(super) fn at_site(machine: &Machine, thread: &Thread, address: u64) -> Option<Due> {
    let (space, position) = (thread.process.space(), Position::Site(address));
    let places = &mut *space.holds.places.borrow_mut();
    let clear = || space.holds.breakpoints.borrow_mut().clear(&thread.process.code_memory(), address);
    let window = window(machine, thread).filter(|window| places.window == Some(*window));
    let decided =
        window.and_then(|_| places.all.get_mut(&position)).and_then(|it| Some((decide(PLACE, it.key)?, it)));
    let (Some(window), Some((decision, place))) = (window, decided) else {
        clear();
        return None;
    };
    pay(&machine.holds, CALLS_PER_HIT);
    let (id, is_alone, is_bytecode) = (thread.id().0, machine.thread_count() < 2, place.is_bytecode);
    let is_followed = is_bytecode && thread.holds.followed_for.get() > 0;
    thread.holds.followed_for.update(|hits| hits - u64::from(is_followed));
    places.followed_hits += u64::from(is_followed);
    // The first hit of a thread does not count, so that a place can hold all of them.
    let own_bit = 1 << (id.unsigned_abs() % u128::BITS);
    place.hits_of_turn += u64::from(!is_followed && place.threads & own_bit != 0);
    place.threads |= own_bit;
    if is_alone
        || place.hits_of_turn
            >= hits_per_turn(place, decision.bits, machine.holds.cost.get() > COST.end() / 2)
    {
        place.hits_of_turn = 0;
        if is_bytecode { &mut places.resting_bytecodes } else { &mut places.resting }.push(address);
        clear();
    }
    // During its hold, the site can get another turn.
    thread.holds.at_site.set(Some(address));
    let due =
        note_hit(thread, places, window, position).filter(|_| !is_alone && is_followed == is_bytecode)?;
    // Compiled methods have no sites, so some holds come a few instructions later.
    if is_followed
        && mix(due.1.hit.bits, 3).is_multiple_of(4)
        && enters_compiled_method(&thread.real) == Some(true)
    {
        clear();
        places.resting_bytecodes.push(address);
        // A debugger's trap must not end the steps. A fault of the program comes again when it is resumed.
        let _ = thread.real.set_traps(HardwareTraps::default());
        let _ = step_through(&thread.real, 1 + (mix(due.1.hit.bits, 0) % MOST_STEPS) as u32, &mut |_, _| {});
    }
    Some(due)
}

/// Counts a hit, and returns its hold if it has one.
fn note_hit(thread: &Thread, places: &mut Places, window: Window, position: Position) -> Option<Due> {
    let key = match position {
        Position::Site(address) => address,
        Position::Call(number) => number as u64,
        Position::Start => u64::MAX,
        Position::Exit => u64::MAX - 1,
    };
    let counted = places.all.entry(position).or_insert(Place { key, ..Place::default() });
    counted.hits += 1;
    let (pattern, place) = (Pattern(window.pattern.bits), decide(PLACE, counted.key)?);
    let process = mix(Handle::current().owner().node.0.into(), thread.process.id.0 as u64);
    let hit = decide(HIT, mix(mix(mix(window.pattern.key, process), place.key), counted.hits))?;
    let is_parent = thread.holds.is_parent.get();
    happens(hit.bits, pattern.probability(position, counted, place.bits, is_parent)).then(|| {
        let lasts = pattern.length(position, [place.bits, hit.bits], is_parent).min(window.longest);
        Due(position, Hold { pattern: window.pattern, place, hit, lasts })
    })
}

fn counter(thread: &Thread) -> &'static str {
    if thread.process.launch.timing.switches_at_atomics { SWITCHES } else { COUNTER }
}

pub(super) async fn hold(machine: &Machine, thread: &Thread, Due(position, mut hold): Due) {
    let (world, shared) = (Handle::current(), &machine.holds);
    let (now_ns, until_ns) = (world.now_ns(), shared.until_ns.get());
    let delay_ns = shared.delay_ns.get().saturating_sub(now_ns.saturating_sub(until_ns) / 4);
    let halvings = (delay_ns.saturating_sub(FREE_DELAY_NS) / DELAY_PER_HALVING_NS).min(20);
    hold.lasts = (hold.lasts / (1 << halvings)).max(LONGEST_SWITCH);
    shared.until_ns.set(until_ns.max(now_ns + hold.lasts.as_nanos() as u64));
    shared.delay_ns.set(delay_ns + shared.until_ns.get() - until_ns.max(now_ns));
    world.count(counter(thread), 1);
    Holds::of(&world).0.borrow_mut().push(hold);
    witness::begin_hold(thread, position, hold.lasts);
    sleep(hold.lasts).await;
    witness::resume(thread);
}
