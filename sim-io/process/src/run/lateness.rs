//! Delays a thread at the end of a wait or before it reads a clock, as a busy machine does. It needs no second thread.
//!
//! Invariants: a moment without a delay has no effect on the program. Delays share the time that holds may take.
//! Not here: which style a seed has (`sim_world::circumstances`).

use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::time::sleep;
use sim_world::circumstances::{COUNTER, Current, Delay, LONGEST_DELAY, Style};
use sim_world::holds::file_name;

use super::holds::pick;
use super::witness;
use crate::inspect::{Caller, Location};
use crate::machine::holds::Position;
use crate::machine::{Machine, Thread};
use crate::native::host_call::HostCall;
use crate::native::seccomp::SystemCall;
use crate::native::vdso::{self, WatchedClock};
use crate::objects::clock::Clock;

/// A call that takes less has not waited.
const SHORTEST_WAIT: Duration = Duration::from_micros(500);
/// Later moments get fewer delays, or a loop would have all of them.
const FREQUENT_MOMENTS: u64 = 32;

/// A delay that begins once its thread is stopped.
pub(super) struct Due {
    position: Position,
    key: u64,
    lasts: Duration,
    /// It is dropped unless a line of the project reads the clock. A test runner reads it far more often.
    is_only_for_project: bool,
}

#[derive(Copy, Clone)]
enum Moment {
    WakeUp,
    Reading(WatchedClock),
}

/// Whether the present run can have delays.
pub(super) fn is_set() -> bool {
    Current::of(&Handle::current()).given.borrow().lateness.is_some()
}

/// The thread's `call` is about to be answered, and has taken `waited`.
pub(super) fn draw(machine: &Machine, thread: &Thread, call: &SystemCall, waited: Duration) -> Option<Due> {
    let (moment, position) = match HostCall::of(call) {
        Some(HostCall::Reading) => (Moment::Reading(vdso::clock_of(call)), Position::Reading),
        None if waited >= SHORTEST_WAIT => (Moment::WakeUp, Position::Call(call.number)),
        _ => return None,
    };

    let current = Current::of(&Handle::current());
    let given = current.given.borrow();
    let lateness = given.lateness.as_ref().filter(|it| it.is_for_all_threads || thread.has_no_rival())?;
    let kind = match moment {
        Moment::WakeUp if lateness.style == Style::WakeUps => 0,
        Moment::WakeUp => return None,
        Moment::Reading(clock) => {
            current.watched_readings.update(|readings| readings + 1);
            1 + clock as u64
        }
    };

    let kind = mix(thread.process.id.0 as u64, kind);
    let number = current.count(kind);
    let key = mix(kind, number);
    if let Some(pinned) = &lateness.pinned {
        return Some(Due { position, key, lasts: *pinned.get(&key)?, is_only_for_project: false });
    }

    let is_only_for_project = matches!(lateness.style, Style::Readings | Style::Seconds)
        && thread.process.program_name().starts_with("python");
    let lasts = length(lateness.style, key, number, is_only_for_project)?;
    let lasts = given.max_delay.map_or(lasts, |most| lasts.min(most));
    machine.holds.has_time_for(lasts).then_some(Due { position, key, lasts, is_only_for_project })
}

/// Draws the delay of the moment with this key, which is the `number`th of its kind.
fn length(style: Style, key: u64, number: u64, is_only_for_project: bool) -> Option<Duration> {
    let seed = Handle::current().seed();
    let bits = mix(mix(seed, hash_name("delay")), key);

    let rarity = match style {
        Style::Milliseconds => return Some(Duration::from_micros(1_000 + bits % 100)),
        _ if is_only_for_project => pick(seed, "delays", &[2, 4]) * (1 + number / (8 * FREQUENT_MOMENTS)),
        Style::WakeUps => pick(seed, "delays", &[1, 2, 4, 12]) * (1 + number / FREQUENT_MOMENTS).min(16),
        Style::Readings | Style::Seconds => {
            pick(seed, "delays", &[2, 2, 6, 24]) * (1 + number / FREQUENT_MOMENTS).min(16)
        }
    };
    if !bits.is_multiple_of(rarity) {
        return None;
    }

    if style == Style::Seconds {
        let left = Duration::from_nanos(u64::from(1_000_000_000 - Clock::Wall.now().subsec_nanos()));
        // The first reading of a process has none before it.
        return (left <= LONGEST_DELAY && number > 1).then_some(left);
    }
    let longest_us = 1_000 * pick(seed, "longest delay", &[4, 16, 32, 64, 200, 200]);
    let most_us = longest_us >> (mix(bits, 1) % 3);
    Some(Duration::from_micros(most_us - mix(bits, 2) % (most_us / 2)))
}

pub(super) async fn delay(machine: &Machine, thread: &Thread, due: Due) {
    let Due { position, key, lasts, is_only_for_project } = due;
    let world = Handle::current();
    let current = Current::of(&world);

    let location = (is_only_for_project || current.wants_lines.get()).then(|| Location::of(thread, false));
    let own = || location.iter().flat_map(Location::own_callers);
    let of_project = own().find(|caller| is_of_project(caller));
    let is_known = location.iter().flat_map(|it| &it.callers).any(|caller| caller.is_interpreted);
    if is_only_for_project && is_known && of_project.is_none() {
        return;
    }

    let lasts = machine.holds.allow(lasts);
    let line = of_project.or(own().next()).filter(|caller| caller.line > 0);
    let line = line.map(|caller| format!("{}:{}", file_name(&caller.file), caller.line));
    current.delays.borrow_mut().push(Delay { key, lasts, line });
    current.last_pause.replace(location.as_ref().and_then(Location::as_pause_in_dependency));
    world.count(COUNTER, 1);

    witness::begin_hold(thread, position, lasts);
    sleep(lasts).await;
    witness::resume(thread);
}

/// Whether it is neither in an installed package of Python, nor in the script that starts one.
fn is_of_project(caller: &Caller) -> bool {
    !caller.file.contains("-packages/") && !caller.file.contains("/bin/")
}
