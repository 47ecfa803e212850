//! Threads that wait for another one without a system call, as in a spin lock.
//!
//! ```text
//!   one thread runs ──same state again and again──► it spins: stopped, but for a moment after some calls of other threads
//!          ▲                                                                         │
//!          └───────────────────────────────────another state─────────────────────────┘
//! ```
//!
//! Invariants: one thread runs at a time; time counts only while the thread has a processor, so that other work on the machine makes no
//! difference.
//!
//! Not covered: a loop that counts without an end how often it waited. It is reported as one that hangs.

use std::ffi::c_int;
use std::io;
use std::time::Duration;

use sim_guard::unwatched;

use crate::native::seccomp::{Next, SystemCall};
use crate::ptrace::{Registers, Traced, instruction_pointer, stack_pointer};
use crate::start::Started;

/// A thread is looked at each time it has run for as long.
const LOOKS_EACH: Duration = Duration::from_micros(500);
/// It spins when it was in the state of an earlier look as often.
const REPEATS: usize = 2;
/// What is remembered of one that computes.
const MOST_STATES: usize = 100;
/// How long one that spins runs, until it is looked at again.
const MOMENT: Duration = Duration::from_micros(100);

/// What a thread does next.
pub(crate) enum Observed {
    /// It makes a call.
    Calls(SystemCall),
    Spins(Spinning),
    /// It spins no more, and runs.
    Runs,
    /// It has ended, with the process.
    Ended,
}

/// A thread that has stopped. It runs when this is dropped.
struct Stopped {
    traced: Traced,
    /// How long it has had a processor.
    time: Duration,
    state: State,
}

/// Of a thread between two instructions: one that computes is hardly twice in the same.
#[derive(PartialEq)]
struct State {
    registers: Registers,
    /// The end of its stack.
    locals: Vec<u8>,
}

/// A thread that spins: it has stopped in one of these states.
pub(crate) struct Spinning {
    traced: Traced,
    time: Duration,
    states: Vec<State>,
}

impl State {
    /// The next instruction.
    fn place(&self) -> u64 {
        instruction_pointer(&self.registers)
    }
}

impl Spinning {
    /// The instructions at which it was seen.
    pub(crate) fn places(&self) -> impl Iterator<Item = u64> {
        self.states.iter().map(State::place)
    }
}

/// Waits until any thread makes a call.
pub(crate) fn await_call(process: &Started) -> Observed {
    process.listener.next().map_or(Observed::Ended, Observed::Calls)
}

/// Waits until a thread makes a call, or `thread` turns out to spin: it does if it is at one of `places`, where others spin.
pub(crate) fn observe(process: &Started, thread: c_int, places: &[u64]) -> Observed {
    let (mut states, mut repeats, mut time) = (Vec::new(), 0, Duration::MAX);
    loop {
        let stopped = match let_run(process, thread, time, LOOKS_EACH) {
            Ok(stopped) => stopped,
            Err(observed) => return observed,
        };
        time = stopped.time;
        repeats += usize::from(states.contains(&stopped.state));
        let is_where_others_spin = places.contains(&stopped.state.place());
        if states.len() == MOST_STATES {
            states.clear();
        }
        states.push(stopped.state);
        if repeats == REPEATS || is_where_others_spin {
            return Observed::Spins(Spinning { traced: stopped.traced, time, states });
        }
    }
}

/// Has a thread go on that spins, and waits until it turns out to do so still, or no more.
pub(crate) fn observe_spinning(process: &Started, thread: c_int, spinning: Spinning) -> Observed {
    let Spinning { traced, time, states } = spinning;
    drop(traced);
    match let_run(process, thread, time, MOMENT) {
        Ok(Stopped { traced, time, state }) if states.contains(&state) => {
            Observed::Spins(Spinning { traced, time, states })
        }
        Ok(_) => Observed::Runs,
        Err(observed) => observed,
    }
}

/// Has `thread` run for about `duration`, and stops it, unless one makes a call before. It has had a processor for `time` until now.
fn let_run(
    process: &Started,
    thread: c_int,
    mut time: Duration,
    duration: Duration,
) -> Result<Stopped, Observed> {
    loop {
        match process.listener.next_within(duration) {
            Next::Call(call) => return Err(Observed::Calls(call)),
            Next::Ended => return Err(Observed::Ended),
            Next::Nothing => {}
        }
        // One that nobody may stop runs on.
        let Ok(stopped) = stop(process, thread) else { continue };
        // To stop and to go on takes time, too. One that had to wait for a processor has done nothing else.
        if stopped.time.saturating_sub(time) >= duration / 2 {
            return Ok(stopped);
        }
        time = stopped.time;
    }
}

/// # Errors
/// Those of the kernel, as of a thread that has ended.
fn stop(process: &Started, thread: c_int) -> io::Result<Stopped> {
    /// Functions without a frame of their own have their variables there.
    const BELOW_STACK: u64 = 128;
    let mut traced = Traced::stop(process.id, thread)?;
    traced.wait()?;
    let registers = traced.registers()?;
    let locals = process.memory().bytes(stack_pointer(&registers) - BELOW_STACK, 1_024).unwrap_or_default();
    Ok(Stopped { traced, time: processor_time(process.id, thread), state: State { registers, locals } })
}

/// How long a thread has had a processor. Exact if it has stopped.
fn processor_time(process: c_int, thread: c_int) -> Duration {
    let text = unwatched(|| std::fs::read_to_string(format!("/proc/{process}/task/{thread}/schedstat")));
    let ns = text.ok().and_then(|text| text.split(' ').next()?.parse().ok());
    ns.map_or(Duration::ZERO, Duration::from_nanos)
}
