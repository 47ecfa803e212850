//! Holds threads at seeded places, as a busy machine does, so that other threads and timers overtake them.
//!
//! ```text
//!   start of a thread, end of a call, breakpoint ──► place ──conditions──► the thread sleeps in virtual time
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `pattern` | the probabilities |
//! | `planting` | breakpoints in programs and libraries |
//! | `generated` | breakpoints in generated code |
//!
//! A site has its breakpoint for a few hits, and then rests. System calls pay for further turns, so holds go on throughout a long
//! run, and take a bounded share of its real time.
//! Invariant: a hit without a hold takes no virtual time, and lets no other thread run.

mod pattern;
mod planting;
mod generated;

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
use crate::native::code::Trap;
use crate::native::seccomp::SystemCall;
use pattern::{Pattern, happens, hits_per_turn};

/// The hits that calls can have paid for in advance, and those that they pay for afterwards.
const COST: std::ops::RangeInclusive<i64> = -512..=128;
/// The first hit of a thread does not count towards the turn of a site, up to so many hits.
const MOST_THREADS: u64 = 256;
const CALLS_PER_WALK: u64 = 8;

/// Beyond this delay, holds are short: their sum would exceed the timeouts of a correct test.
const MOST_DELAY_NS: u64 = 500_000_000;
const SHORTENING: u32 = 128;
/// A long test has more time.
const FORGIVEN_PER_CALL_NS: u64 = 200_000;

/// With `switches_at_atomics`, no timer should win.
const LONGEST_SWITCH: Duration = Duration::from_nanos(100);
const SWITCHES: &str = "threads switched at an atomic instruction";

/// What happens to a thread once it is stopped.
#[derive(Copy, Clone)]
pub(super) struct Due {
    hold: Option<(Position, Hold)>,
    is_followed: bool,
}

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

/// The thread is new, or its `call` is about to be answered. With a result, it must be stopped for [`perform`].
pub(super) fn draw(machine: &Machine, thread: &Thread, call: Option<&SystemCall>) -> Option<Due> {
    let window = window(machine, thread)?;
    let (process, space, shared) = (&thread.process, thread.process.space(), &machine.holds);
    let places = &mut *space.holds.places.borrow_mut();
    if places.window != Some(window) {
        *places = Places { window: Some(window), ..Places::default() };
        Handle::current().count(counter(thread), 0);
    }
    pay(shared, -1);
    shared.delay_ns.update(|delay_ns| delay_ns.saturating_sub(FORGIVEN_PER_CALL_NS));
    if !places.are_mappings_known && (process.thread_count() > 1 || space.holds.has_forked.get()) {
        planting::plant(thread, places, Pattern(window.pattern.bits));
        places.are_mappings_known = true;
    }
    places.started_threads += u32::from(call.is_none());
    places.are_mappings_known &= match call {
        Some(call) => call.number != libc::SYS_mmap || call.arguments[2] & libc::PROT_EXEC as u64 == 0,
        // Anonymous memory is mapped without the simulator.
        None => places.started_threads < 4 || !places.started_threads.is_power_of_two(),
    };
    // The first thread of a program begins in a call.
    if machine.thread_count() < 2 || call.is_none() && thread.real.pending_call().is_some() {
        return None;
    }
    let is_paid = shared.cost.get() < 0;
    if is_paid {
        give_turn(thread, places, window);
    }
    let is_followed = !places.generated.is_empty()
        && (call.is_none() || is_paid && generated::draw(thread, places, CALLS_PER_WALK) == 0);
    let position = call.map_or(Position::Start, |call| Position::Call(call.number));
    let hold = note_hit(thread, places, window, position).map(|hold| (position, hold));
    (hold.is_some() || is_followed).then_some(Due { hold, is_followed })
}

pub(super) async fn perform(machine: &Machine, thread: &Thread, due: Due) {
    if due.is_followed {
        generated::follow(thread, &thread.process.space().holds.places.borrow());
    }
    if let Some((position, drawn)) = due.hold {
        hold(machine, thread, position, drawn).await;
    }
}

fn pay(shared: &MachineHolds, hits: i64) {
    shared.cost.update(|cost| (cost + hits).clamp(*COST.start(), *COST.end()));
}

/// Sets the breakpoint of a resting site again.
fn give_turn(thread: &Thread, places: &mut Places, window: Window) {
    if let Some(index) = mix(window.pattern.bits, places.turns).checked_rem(places.resting.len() as u64) {
        places.turns += 1;
        let (process, address) = (&thread.process, places.resting.swap_remove(index as usize));
        process.space().holds.breakpoints.borrow_mut().set_again(&process.code_memory(), address);
    }
}

/// To be called just before a thread runs.
pub(super) fn pass_breakpoint(thread: &Thread) {
    if let Some(address) = thread.holds.at_site.take() {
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
    pay(&machine.holds, 1);
    let (id, is_alone) = (thread.id().0, machine.thread_count() < 2);
    place.hits_of_turn += u64::from(id <= place.youngest || place.hits > MOST_THREADS);
    place.youngest = place.youngest.max(id);
    if is_alone || place.hits_of_turn >= hits_per_turn(decision.bits) {
        place.hits_of_turn = 0;
        places.resting.push(address);
        clear();
    }
    // During its hold, the site can get another turn.
    thread.holds.at_site.set(Some(address));
    let hold = note_hit(thread, places, window, position).filter(|_| !is_alone)?;
    Some(Due { hold: Some((position, hold)), is_followed: false })
}

/// The thread has hit a hardware breakpoint in generated code.
pub(super) fn at_stop(machine: &Machine, thread: &Thread) -> Option<Due> {
    thread.holds.stops.take();
    let space = thread.process.space();
    let places = &mut *space.holds.places.borrow_mut();
    let window = window(machine, thread).filter(|window| places.window == Some(*window))?;
    let (address, steps) = generated::walk(thread, places)?;
    pay(&machine.holds, 1 + steps as i64 / 4);
    let position = Position::Generated(address);
    Some(Due { hold: Some((position, note_hit(thread, places, window, position)?)), is_followed: false })
}

/// Counts a hit, and returns its hold if it has one.
fn note_hit(thread: &Thread, places: &mut Places, window: Window, position: Position) -> Option<Hold> {
    let key = match position {
        Position::Site(address) | Position::Generated(address) => address,
        Position::Call(number) => number as u64,
        Position::Start => u64::MAX,
    };
    let counted = places.all.entry(position).or_insert(Place { key, ..Place::default() });
    counted.hits += 1;
    let (pattern, place) = (Pattern(window.pattern.bits), decide(PLACE, counted.key)?);
    let process = mix(Handle::current().owner().node.0.into(), thread.process.id.0 as u64);
    let hit = decide(HIT, mix(mix(mix(window.pattern.key, process), place.key), counted.hits))?;
    happens(hit.bits, pattern.probability(position, counted, place.bits)).then(|| {
        let lasts = pattern.length(place.bits, hit.bits).min(window.longest);
        Hold { pattern: window.pattern, place, hit, lasts }
    })
}

fn counter(thread: &Thread) -> &'static str {
    if thread.process.launch.timing.switches_at_atomics { SWITCHES } else { COUNTER }
}

async fn hold(machine: &Machine, thread: &Thread, position: Position, mut hold: Hold) {
    let (world, shared) = (Handle::current(), &machine.holds);
    let (now_ns, until_ns) = (world.now_ns(), shared.until_ns.get());
    let delay_ns = shared.delay_ns.get().saturating_sub(now_ns.saturating_sub(until_ns) / 4);
    if delay_ns > MOST_DELAY_NS {
        hold.lasts = (hold.lasts / SHORTENING).max(LONGEST_SWITCH);
    }
    shared.until_ns.set(until_ns.max(now_ns + hold.lasts.as_nanos() as u64));
    shared.delay_ns.set(delay_ns + shared.until_ns.get() - until_ns.max(now_ns));
    world.count(counter(thread), 1);
    Holds::of(&world).0.borrow_mut().push(hold);
    witness::begin_hold(thread, position, hold.lasts);
    sleep(hold.lasts).await;
    witness::resume(thread);
}
