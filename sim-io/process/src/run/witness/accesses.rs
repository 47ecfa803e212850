//! Catches other threads at the memory that a held thread is about to use, with hardware watchpoints, as DataCollider does.

use sim_io::thread_log::{StepKind, ThreadLog};
use sim_runtime::Handle;

use super::note;
use crate::inspect::{Location, ProcessView, Watchpoint};
use crate::machine::{Machine, Thread};
use crate::native::operand::Operand;
use crate::native::spin::Interruption;
use crate::native::tracee::Event;
use crate::native::traps::{BREAKPOINTS, HardwareTraps, is_breakpoint};
use crate::run::watch::{Halt, until_halt};

/// Each takes a stack, and a thread may spin on the memory.
const MOST_ACCESSES: u32 = 200;

pub(super) fn operand(thread: &Thread, location: &Location) -> Option<Operand> {
    let (registers, mut code) = (thread.real.registers().ok()?, [0; 15]);
    ProcessView(thread.process.clone()).read(registers.instruction_pointer(), &mut code);
    Operand::of(&code, &registers, location.is_go())
}

/// The processor cannot watch reads alone, so a write hits two watchpoints. The first one has the words.
pub(super) fn to_watch(
    thread: &Thread,
    location: &Location,
    operand: Option<Operand>,
) -> Vec<(Watchpoint, String)> {
    let watch = |address, includes_reads, words: &str| {
        (Watchpoint { address, len: 1, includes_reads }, words.to_owned())
    };
    let mut watched = match operand {
        Some(Operand::Read(at)) => vec![watch(at, false, "writes the same memory")],
        Some(Operand::Written(at)) => {
            vec![watch(at, false, "writes the same memory"), watch(at, true, "reads the same memory")]
        }
        Some(Operand::Passed(at)) => vec![watch(at, true, "uses the first argument of that call")],
        None => (location.own_callers().filter_map(|caller| caller.object.as_ref()))
            .map(|object| watch(object.address, false, &format!("uses the same {}", object.name)))
            .collect(),
    };
    watched.dedup();
    watched.retain(|(it, _)| ProcessView(thread.process.clone()).read(it.address, &mut [0]) > 0);
    watched
}

/// None if the run itself needs the debug registers.
fn wanted(thread: &Thread) -> Vec<Watchpoint> {
    let mut wanted = Vec::new();
    if ThreadLog::of(&Handle::current()).focus.get().is_some()
        && ProcessView(thread.process.clone()).can_be_followed()
    {
        for other in thread.process.threads().iter().filter(|other| other.id() != thread.id()) {
            let absence = other.absence.borrow();
            let watched = absence.iter().filter(|it| it.accesses < MOST_ACCESSES).flat_map(|it| &it.watched);
            wanted.extend(watched.map(|(watchpoint, _)| *watchpoint));
        }
    }
    wanted.truncate(BREAKPOINTS);
    wanted
}

/// Whether the thread has to be stopped, and to be moved by [`run`].
pub(in crate::run) fn is_watching(thread: &Thread) -> bool {
    thread.real.has_traps() || !wanted(thread).is_empty()
}

/// As [`until_halt`], and notes the accesses on the way.
pub(in crate::run) async fn run(machine: &Machine, thread: &Thread) -> Result<Halt, Interruption> {
    loop {
        // Without its watchpoints, the thread runs all the same.
        let _ =
            thread.real.set_traps(HardwareTraps { watchpoints: wanted(thread), instructions: Vec::new() });
        let halt = until_halt(machine, thread).await;
        let is_hit = match &halt {
            Ok(Halt::Event(Event::Fault(fault))) => is_breakpoint(fault),
            Err(Interruption::Fault(fault)) => is_breakpoint(fault),
            // The simulator steps through a cycle.
            Ok(Halt::Spin(_)) => thread.real.set_traps(HardwareTraps::default()).map(|()| false)?,
            _ => false,
        };
        if !is_hit || !thread.real.has_traps() {
            return halt;
        }
        note_access(thread);
    }
}

fn note_access(thread: &Thread) {
    let (touched, location) = (thread.real.touched(), Location::of(thread, true));
    let frames =
        Some(location.own_frames()).filter(|own| !own.is_empty()).unwrap_or_else(|| location.frames());
    for held in thread.process.threads().iter().filter(|other| other.id() != thread.id()) {
        if let Some(absence) = held.absence.borrow_mut().as_mut()
            && let Some((_, words)) = absence.watched.iter().find(|(it, _)| touched.contains(it))
        {
            absence.accesses += 1;
            return note(thread, StepKind::Access(held.id().0.unsigned_abs()), words.clone(), frames);
        }
    }
}
