//! Holds threads at seeded places, as a busy machine does, so that other threads and timers overtake them.
//!
//! ```text
//!   start of a thread, end of a call, breakpoint ──► place ──conditions──► the thread sleeps in virtual time
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `pattern` | the probabilities |
//! | `budget` | the limits on hits and delays |
//! | `focus` | holds by the names of functions |
//! | `planting` | the sites that get a breakpoint |
//! | `bytecodes` | CPython and the JVM |
//! | `spins` | holds that make other threads spin |
//! | `late_jobs` | the jobs of tokio's blocking pool |
//!
//! A site has its breakpoint for a *turn* of a few hits, and then rests until the budget allows another.
//! Invariant: a hit without a hold takes no virtual time, and lets no other thread run.

mod pattern;
mod budget;
mod focus;
mod planting;
mod bytecodes;
pub(super) mod late_jobs;
pub(super) mod spins;

use std::time::Duration;

pub(super) use pattern::pick;
use pattern::{Pattern, happens, hits_per_turn};
use sim_runtime::Handle;
use sim_runtime::condition::Condition;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;
use sim_runtime::time::sleep;
use sim_world::holds::{COUNTER, Decision, FunctionSite, HIT, Hold, Holds, PATTERN, PLACE};

use super::{lateness, witness};
use crate::abi::SigInfo;
use crate::machine::holds::{Interpreter, Place, Places, Position, Window};
use crate::machine::timing::Switches;
use crate::machine::{Machine, Thread};
use crate::native::code::{IS_DECODED, Trap};
use crate::native::seccomp::SystemCall;

/// The counter of a program with `switches_at_atomics`.
const SWITCHES: &str = "threads switched at an atomic instruction";

/// A hold that begins once its thread is stopped.
pub(super) enum Due {
    Hold(Position, Hold),
    /// See [`bytecodes::sequel`].
    Sequel(Duration),
    Delay(lateness::Due),
    LateJob(late_jobs::LateJob),
}

fn decide(condition: Condition, key: u64) -> Option<Decision> {
    let sample = Handle::current().sample_fixed(condition, key);
    (!sample.is_disabled()).then(|| Decision { key, value: sample.bits() })
}

/// That of all holds but those of late jobs.
fn window(machine: &Machine, thread: &Thread) -> Option<Window> {
    any_window(machine, thread).filter(|_| !late_jobs::is_set())
}

fn any_window(machine: &Machine, thread: &Thread) -> Option<Window> {
    let of_fault = machine.shared.hold_faults.borrow().get(&machine.files.node).copied();
    let has_switches = match thread.process.launch.timing.switches {
        Switches::None => false,
        Switches::Always => true,
        Switches::AsFreedom => !Handle::current().has_renounced_freedoms(),
    };
    let switches = has_switches.then_some((u64::MAX, budget::SHORTEST));
    let (fault, longest) = of_fault.or(switches)?;
    Some(Window { fault, pattern: decide(PATTERN, machine.files.node.0.into())?, longest })
}

/// The thread is new, or its `call` is about to be answered. With a result, it must be stopped for [`hold`].
pub(super) fn draw(machine: &Machine, thread: &Thread, call: Option<&SystemCall>) -> Option<Due> {
    let Some(window) = window(machine, thread) else {
        // Calls also pay for delays.
        let has_delays = || machine.holds.delay_ns.get() > 0 && lateness::is_set();
        call.filter(|_| has_delays()).inspect(|call| machine.holds.note_call(call));
        return None;
    };
    let (space, pattern) = (thread.process.space(), Pattern(window.pattern.value));
    let places = &mut *space.holds.places.borrow_mut();
    if places.window != Some(window) {
        planting::begin_window(thread, places, window);
        Handle::current().count(counter(thread), 0);
    }
    call.inspect(|call| machine.holds.note_call(call));
    // This also puts off the breakpoints, which cost a short test more than its run, until a test has a second thread.
    if thread.is_spared() {
        return None;
    }
    if !places.are_mappings_known && (thread.process.thread_count() > 1 || space.holds.has_forked.get()) {
        if !IS_DECODED {
            sim_runtime::switches::note_unavailable();
        }
        planting::plant(thread, places, pattern);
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
    if let Some(lasts) = call.and_then(|call| bytecodes::sequel(thread, places, call)) {
        return Some(Due::Sequel(lasts.min(window.longest)));
    }
    if machine.holds.is_paid() {
        places.turns += 1;
        if let Some(index) = mix(pattern.0, places.turns).checked_rem(places.resting.len() as u64) {
            planting::set_again(thread, places.resting.swap_remove(index as usize));
        }
    }
    bytecodes::draw_following(thread, places, pattern, call.is_none(), machine.holds.is_paid());
    let position = call.map_or(Position::Start, |call| Position::Call(call.number));
    Some(Due::Hold(position, note_hit(thread, places, window, position)?))
}

/// Other threads go on while a process exits, and may find its state destroyed.
pub(super) fn before_exit(machine: &Machine, thread: &Thread) -> Option<Due> {
    let window = window(machine, thread).filter(|_| !thread.has_no_rival())?;
    let hold =
        note_hit(thread, &mut thread.process.space().holds.places.borrow_mut(), window, Position::Exit)?;
    Some(Due::Hold(Position::Exit, hold))
}

/// To be called just before a thread runs.
pub(super) fn pass_breakpoint(thread: &Thread) {
    if let Some(address) = thread.holds.at_site.take() {
        let space = thread.process.space();
        bytecodes::go_on_following(thread, &mut space.holds.places.borrow_mut());
        space.holds.breakpoints.borrow_mut().pass(&thread.process.code_memory(), address);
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
    let window = window(machine, thread).filter(|window| places.window == Some(*window));
    let decided =
        window.and_then(|_| places.all.get_mut(&position)).and_then(|it| Some((decide(PLACE, it.key)?, it)));
    let (Some(window), Some((decision, place))) = (window, decided) else {
        planting::clear(thread, address);
        return None;
    };
    machine.holds.note_hit();
    // During its hold, the site can get another turn.
    thread.holds.at_site.set(Some(address));
    let interpreter = place.interpreter;
    let may_hold = if interpreter.is_some() {
        bytecodes::note_hit(thread, places, address)
    } else {
        // The first hit of a thread does not count, so that a place can hold all of them.
        let (own_bit, is_alone) = (
            1 << (thread.id().0.unsigned_abs() % u128::BITS),
            machine.thread_count() < 2 || thread.is_spared(),
        );
        place.hits_of_turn += u64::from(place.threads & own_bit != 0);
        place.threads |= own_bit;
        if is_alone || place.hits_of_turn >= hits_per_turn(decision.value, machine.holds.is_costly()) {
            place.hits_of_turn = 0;
            places.resting.push(address);
            planting::clear(thread, address);
        }
        !is_alone
    };
    if !may_hold || places.stalling.contains(&address) {
        return None;
    }
    if interpreter.is_none() {
        return Some(Due::Hold(position, note_hit(thread, places, window, position)?));
    }

    let site = if focus::is_set() { Some(bytecodes::site_in_focus(thread, places)?) } else { None };
    let hold = Hold { site, ..note_hit(thread, places, window, position)? };
    if interpreter == Some(Interpreter::Java) {
        bytecodes::prepare_java(thread, places, address, hold.hit.value);
    } else if !bytecodes::prepare_python(thread, places, hold.hit.value) {
        return None;
    }
    Some(Due::Hold(position, hold))
}

/// Counts a hit, and returns its hold if it has one.
fn note_hit(thread: &Thread, places: &mut Places, window: Window, position: Position) -> Option<Hold> {
    let key = match position {
        Position::Site(address) => address,
        Position::Call(number) => number as u64,
        Position::Start => u64::MAX,
        Position::Exit => u64::MAX - 1,
        Position::Reading | Position::Job => return None,
    };
    let counted = places.all.entry(position).or_insert(Place { key, ..Place::default() });
    counted.hits += 1;
    let (pattern, place) = (Pattern(window.pattern.value), decide(PLACE, counted.key)?);
    let process = mix(window.pattern.key, thread.process.id.0 as u64);
    let key_of_hit = |place: u64| mix(mix(mix(window.fault, process), place), counted.hits);
    let hit = decide(HIT, key_of_hit(place.key))?;
    let is_parent = thread.holds.is_parent.get();
    let probability = match counted.interpreter {
        Some(Interpreter::Python) if focus::is_set() => pattern.probability_in_python_function(),
        _ if pattern.is_aimed(thread) => pattern.probability_when_aimed(position),
        _ => pattern.probability(position, counted, place.value, is_parent),
    };
    happens(hit.value, probability).then(|| {
        let bits = [place.value, hit.value, thread.id().0 as u64];
        let lasts = if pattern.is_aimed(thread) {
            pattern.length_when_aimed(hit.value)
        } else {
            pattern.length(position, counted.interpreter, bits, is_parent).min(window.longest)
        };
        let focused_place = match position {
            Position::Site(_) => counted.site.map(FunctionSite::key),
            _ => Some(place.key),
        };
        Hold {
            pattern: window.pattern,
            place,
            hit,
            lasts,
            site: counted.site,
            focused_keys: focused_place.map(|place| [place, key_of_hit(place)]),
        }
    })
}

fn counter(thread: &Thread) -> &'static str {
    if thread.process.launch.timing.switches == Switches::None { COUNTER } else { SWITCHES }
}

pub(super) async fn hold(machine: &Machine, thread: &Thread, due: Due) {
    match due {
        Due::Hold(position, hold) => {
            let lasts = machine.holds.allow(hold.lasts);
            begin(thread, position, Hold { lasts, ..hold });
            let space = thread.process.space();
            let site = if let Position::Site(address) = position { Some(address) } else { None };
            space.holds.places.borrow_mut().held.extend(site);
            sleep(lasts).await;
            space.holds.places.borrow_mut().held.retain(|held| Some(*held) != site);
        }
        Due::LateJob(job) => {
            begin(thread, Position::Job, job.hold);
            job.wait(thread).await;
        }
        Due::Delay(due) => return lateness::delay(machine, thread, due).await,
        Due::Sequel(lasts) => return sleep(machine.holds.allow(lasts)).await,
    }
    witness::resume(thread);
}

/// Tells the run about a hold.
fn begin(thread: &Thread, position: Position, hold: Hold) {
    let world = Handle::current();
    world.count(counter(thread), 1);
    Holds::of(&world).all.borrow_mut().push(hold);
    if thread.process.launch.timing.switches != Switches::None {
        world.note_switch(hold.place, hold.hit);
    }
    if !matches!(position, Position::Start | Position::Job) {
        focus::note_line(thread);
    }
    witness::begin_hold(thread, position, hold.lasts);
}
