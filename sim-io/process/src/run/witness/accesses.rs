//! Catches other threads at the memory that a held thread is about to use, with hardware watchpoints, as DataCollider does.

use std::fs::File;
use std::rc::Rc;

use sim_runtime::Handle;
use sim_world::thread_log::{StepKind, ThreadLog};

use super::note;
use crate::inspect::{Location, ProcessView, Watchpoint};
use crate::machine::{Machine, Thread};
use crate::native::code::code_of;
use crate::native::operand::Operand;
use crate::native::spin::Interruption;
use crate::native::traps::{BREAKPOINTS, HardwareTraps};
use crate::run::debugged::{Outcome, until_trap};
use crate::run::watch::Halt;

/// Each takes a stack, and a thread may spin on the memory.
const MOST_ACCESSES: u32 = 200;
/// On each side. Their breakpoints are set anew for each stretch.
const NEAR_FUNCTIONS: usize = 24;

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

/// The starts of the functions around that of a held thread, in the same package. The memory of a race is often not that of
/// the next instruction, but the code that shares it is near.
#[expect(clippy::disallowed_methods, reason = "programs are real files")]
pub(super) fn functions_near(thread: &Thread, location: &Location) -> Option<Vec<u64>> {
    let address = location.own_callers().next()?.address;
    let mapping =
        ProcessView(thread.process.clone()).mappings().into_iter().find(|it| it.range.contains(&address))?;
    let file = sim_guard::unwatched(|| File::open(mapping.real.as_ref()?).ok())?;
    let (code, base) = (code_of(&file), mapping.range.start.wrapping_sub(mapping.offset));
    let (before, after) =
        code.functions.split_at(code.functions.partition_point(|it| it.offset <= address.wrapping_sub(base)));
    let package = before.last()?.package;
    let before = before.iter().rev().filter(|it| it.package == package).take(NEAR_FUNCTIONS);
    let near = before.chain(after.iter().filter(|it| it.package == package).take(NEAR_FUNCTIONS));
    Some(near.filter(|it| !it.sites(&file).is_empty()).map(|it| base.wrapping_add(it.offset)).collect())
}

/// Watchpoints, and the addresses of breakpoints. None if the run itself needs the debug registers.
fn wanted(thread: &Thread) -> (Vec<Watchpoint>, Vec<u64>) {
    let (mut watchpoints, mut functions) = (Vec::new(), Vec::new());
    if ThreadLog::of(&Handle::current()).focus.get().is_some()
        && ProcessView(thread.process.clone()).can_be_followed()
    {
        for other in others(thread) {
            if let Some(absence) = other.absence.borrow().as_ref().filter(|it| it.accesses < MOST_ACCESSES) {
                watchpoints.extend(absence.watched.iter().map(|(watchpoint, _)| *watchpoint));
                functions.extend(&absence.functions);
            }
        }
    }
    watchpoints.truncate(BREAKPOINTS);
    (watchpoints, functions)
}

fn others(thread: &Thread) -> impl Iterator<Item = Rc<Thread>> {
    thread.process.threads().into_iter().filter(|other| other.id() != thread.id())
}

/// Whether the thread has to be stopped, and to be moved by [`run`].
pub(in crate::run) fn is_watching(thread: &Thread) -> bool {
    thread.real.has_traps() || wanted(thread) != Default::default()
}

/// Runs one stretch, and notes the accesses on the way.
pub(in crate::run) async fn run(machine: &Machine, thread: &Thread) -> Result<Halt, Interruption> {
    loop {
        let (watchpoints, functions) = wanted(thread);
        // Without its watchpoints, the thread runs all the same.
        let _ = thread.real.set_traps(HardwareTraps { watchpoints, instructions: Vec::new() });
        match until_trap(machine, thread, &functions).await? {
            Outcome::Arrived(touched) if touched.is_empty() => {
                note_entry(thread, thread.real.registers()?.instruction_pointer())
            }
            Outcome::Arrived(touched) => note_access(thread, &touched),
            Outcome::Halted(halt) => {
                // The simulator steps through a cycle.
                if matches!(halt, Halt::Spin(_)) {
                    thread.real.set_traps(HardwareTraps::default())?;
                }
                return Ok(halt);
            }
        }
    }
}

fn note_entry(thread: &Thread, address: u64) {
    for held in others(thread) {
        held.absence.borrow_mut().iter_mut().for_each(|it| it.functions.retain(|start| *start != address));
    }
    let location = Location::of(thread, false);
    if let Some(caller) = location.own_callers().next().filter(|it| it.address == address) {
        note(thread, StepKind::Entry, format!("enters {}", caller.text), Vec::new());
    }
}

fn note_access(thread: &Thread, touched: &[Watchpoint]) {
    let location = Location::of(thread, true);
    let frames =
        Some(location.own_frames()).filter(|own| !own.is_empty()).unwrap_or_else(|| location.frames());
    for held in others(thread) {
        if let Some(absence) = held.absence.borrow_mut().as_mut()
            && let Some((_, words)) = absence.watched.iter().find(|(it, _)| touched.contains(it))
        {
            absence.accesses += 1;
            return note(thread, StepKind::Access(held.id().0.unsigned_abs()), words.clone(), frames);
        }
    }
}
