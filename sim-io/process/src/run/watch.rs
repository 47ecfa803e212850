//! Waits while a thread runs, answers its `rdtsc` and `rdrand`, and holds it while it spins.
//!
//! Invariant: real time decides when a thread is looked at, never where it is held or what the run does.

use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::FutureExt;
use rand_core::Rng;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, rng};

use super::holds::{self, Due};
use super::{debugged, hang, loops, passive};
use crate::abi::Signal;
use crate::machine::pace::Probe;
use crate::machine::{Machine, Thread};
use crate::native::code::Trap;
use crate::native::rdrand::Draw;
use crate::native::spin::{Cycle, Detector, Interruption, Snapshot};
use crate::native::tracee::{Event, LOOK_EVERY};
use crate::native::traps::is_breakpoint;
use crate::native::tsc::Reading;
use crate::objects::clock::Clock;

/// How long a held thread stays at one position of a cycle that others can observe.
const SHORTEST_STAY: Duration = Duration::from_micros(10);
const LONGEST_STAY: Duration = Duration::from_millis(100);
/// A thread that waits for the lock without writing to it is kept back for this long, as by a time slice on a busy machine.
const LINGERING: Duration = Duration::from_millis(20);
/// After a call, a spin runs for 10 to 20 ms of real time until it is found. So many wake-ups take as long.
const COST_OF_FIRST_LOOKS: u64 = 300;

/// Lets the thread run, and returns its next event. `None` if it is stopped, and is to handle its signals and go on.
/// At a breakpoint, a hold can become `due`.
pub(super) async fn next_event(machine: &Machine, thread: &Thread, due: &mut Option<Due>) -> Option<Event> {
    let event = loop {
        let event = match run(machine, thread, due).await {
            Ok(event) => event,
            Err(Interruption::Fault(info)) => Some(Event::Fault(*info)),
            Err(Interruption::Killed) => Some(Event::Killed(Signal(libc::SIGKILL))),
        };
        match &event {
            Some(Event::Fault(info)) if passive::pass_waker(thread, info).await => {}
            _ => break event,
        }
    };
    check_memory(machine, thread).await;
    machine.spinners.wake_changed();
    if let Some(Event::Fault(info)) = &event
        && let Some(reading) = Reading::of(&thread.real, info)
    {
        // A thread that is dead is noticed when it is resumed.
        let _ = reading.finish(&thread.real, thread.read_time_stamp(), thread.scheduling.get().processor());
        pace(thread, Probe::Reading).await;
        return None;
    }
    if let Some(Event::Fault(info)) = &event
        && let Some(draw) = Draw::of(&thread.real, info)
    {
        let mut bytes = [0; 8];
        crate::random::fill("rdrand", &mut bytes, |bytes| {
            bytes.copy_from_slice(&rng().next_u64().to_ne_bytes())
        });
        let _ = draw.finish(&thread.real, u64::from_ne_bytes(bytes));
        pace(thread, Probe::Reading).await;
        return None;
    }
    if matches!(&event, Some(Event::Fault(info)) if is_breakpoint(info)) {
        loops::hit(thread).await;
        return None;
    }
    event
}

async fn run(
    machine: &Machine,
    thread: &Thread,
    due: &mut Option<Due>,
) -> Result<Option<Event>, Interruption> {
    holds::pass_breakpoint(thread);
    loops::arm(thread);
    let halt = match debugged::run(machine, thread).await {
        Some(halt) => halt,
        None => until_halt(machine, thread).await,
    };
    let fault = match &halt {
        Ok(Halt::Event(Event::Fault(info))) => Some(info),
        Err(Interruption::Fault(info)) => Some(&**info),
        _ => None,
    };
    if let Some(trap) = holds::note_halt(thread, fault) {
        if let Trap::Hit(address) = trap {
            *due = holds::at_site(machine, thread, address);
        }
        return Ok(None);
    }
    match halt? {
        Halt::Event(event) => Ok(Some(event)),
        Halt::Spin(cycle) => hold(machine, thread, cycle).await.map(|()| None),
    }
}

/// The reason why a thread has stopped running.
pub(super) enum Halt {
    Event(Event),
    Spin(Cycle),
}

/// No other thread runs meanwhile.
pub(super) async fn until_halt(machine: &Machine, thread: &Thread) -> Result<Halt, Interruption> {
    thread.real.resume();
    let has_spun = thread.polling.spun.get().is_some();
    if !has_spun && let Some(event) = thread.real.wait_briefly() {
        return Ok(Halt::Event(event));
    }
    let (mut detector, mut search) = (Detector::default(), loops::Search::default());
    let began = real_time();
    let mut patience = if has_spun { detector.interval() } else { LOOK_EVERY };
    loop {
        if let Some(event) = thread.real.wait(patience) {
            return Ok(Halt::Event(event));
        }
        check_memory(machine, thread).await;
        // Otherwise nothing could end a spin, and the thread is reported as hung, with its stack.
        let may_be_released =
            machine.thread_count() > 1 || !thread.process.launch.timers.is_empty() || has_cpu_timers(thread);
        if may_be_released {
            search.look(thread, patience).await?;
        }
        hang::note_silence(thread, patience).await;
        if may_be_released {
            if let Some(cycle) =
                detector.look(&thread.real, &|| machine.enforce_memory_limit(&thread.process))?
            {
                if !has_spun {
                    hang::note_spin_after_call(thread, real_time() - began).await;
                }
                return Ok(Halt::Spin(cycle));
            }
            thread.real.resume();
            patience = detector.interval();
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "it only tells when a run is hung")]
fn real_time() -> Instant {
    sim_guard::unwatched(Instant::now)
}

/// Never returns if the node exceeds its limit.
async fn check_memory(machine: &Machine, thread: &Thread) {
    machine.enforce_memory_limit(&thread.process);
    if thread.process.launch.has_ended_run.get() {
        std::future::pending().await
    }
}

/// Holds a spinning thread at a seeded position of its cycle, until its memory changes or it has a signal.
///
/// A cycle that changes shared memory may hold a lock at that position. It moves on by one store from time to time, and looks at its
/// memory only then: two such threads would otherwise wake each other for ever.
///
/// Each time that a poller finds the lock taken, the cycle must be found anew, which is dear. So in a long series of spins, the thread
/// stays longer at each position, for as long as no other thread changes its memory.
async fn hold(machine: &Machine, thread: &Thread, mut cycle: Cycle) -> Result<(), Interruption> {
    Handle::current().count("threads held in a spin", 1);
    holds::spins::note(thread, &cycle);
    let follows_call = thread.polling.spun.get().is_none();
    machine
        .wait_totals
        .add_work(cycle.cost_in_wake_ups() + if follows_call { COST_OF_FIRST_LOOKS } else { 0 });
    let lingers = follows_call
        && thread.polling.series.count()
        && cycle.changes_shared_memory()
        && !has_cpu_timers(thread);

    let mut position = rng().next_u32() as usize;
    loop {
        cycle.move_to(&thread.real, position)?;
        let snapshot = Rc::new(cycle.snapshot(thread.process.memory));
        let (spun, begin) = (thread.polling.spun.get().unwrap_or_default(), Clock::Monotonic.now());
        let stays_for_a_time = cycle.changes_shared_memory() || has_cpu_timers(thread);
        let mut stay = stays_for_a_time.then(|| sleep((spun / 4).clamp(SHORTEST_STAY, LONGEST_STAY)));
        poll_fn(|cx| match &mut stay {
            _ if thread.has_signal_to_handle() => Poll::Ready(()),
            Some(stay) => stay.poll_unpin(cx),
            None if snapshot.has_changed() => Poll::Ready(()),
            None => {
                machine.spinners.wait(&snapshot, cx.waker());
                Poll::Pending
            }
        })
        .await;

        let stayed = Clock::Monotonic.now() - begin;
        if lingers {
            linger(machine, thread, &snapshot).await;
        }
        thread.polling.series.note_held();

        let held = Clock::Monotonic.now() - begin;
        thread.polling.spun.set(Some(spun + stayed));
        thread.use_cpu(held);
        machine.wait_totals.add_spin(held);
        if thread.has_signal_to_handle() || !thread.process.may_run() || snapshot.has_changed() {
            pace(thread, Probe::Yield).await;
            return Ok(());
        }
        position = cycle.after_next_store();
    }
}

async fn linger(machine: &Machine, thread: &Thread, snapshot: &Rc<Snapshot>) {
    let mut stay = sleep(LINGERING);
    poll_fn(|cx| {
        if thread.has_signal_to_handle() || snapshot.has_changed() {
            return Poll::Ready(());
        }
        machine.spinners.wait(snapshot, cx.waker());
        stay.poll_unpin(cx)
    })
    .await;
}

pub(super) fn has_cpu_timers(thread: &Thread) -> bool {
    thread.cpu.has_timers()
        || thread.process.cpu.has_timers()
        || thread.process.limits.soft(libc::RLIMIT_CPU) != libc::RLIM_INFINITY
}

async fn pace(thread: &Thread, probe: Probe) {
    if let Some(delay) = thread.polling.count(probe, thread.process.machine().lead()) {
        thread.use_cpu(delay);
        thread.process.machine().wait_totals.add_spin(delay);
        sleep(delay).await;
    }
}
