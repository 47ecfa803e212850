//! Tells a [`Debugger`](crate::inspect::Debugger) what threads do, and moves them as it says.
//!
//! Invariant: a stop for the debugger draws nothing, takes no virtual time and lets no other thread run.

use std::rc::Rc;

use syscalls::Sysno;

use super::watch::{Halt, until_halt};
use super::witness::accesses;
use crate::abi::{Result, SigSet, Signal};
use crate::inspect::{Approach, Arrival, Ending, Move, ProcessView, Watchpoint, with_debugger};
use crate::machine::{Ended, Machine, Process, Thread};
use crate::native::seccomp::Answer;
use crate::native::spin::Interruption;
use crate::native::tracee::Event;
use crate::native::traps::{HardwareTraps, Instruction, Patches, instruction_at, is_breakpoint};
use crate::syscalls::Context;

type Moved<T> = std::result::Result<T, Interruption>;

/// The result of a [`Move`].
pub(super) enum Outcome {
    Arrived(Vec<Watchpoint>),
    Halted(Halt),
}

fn view(thread: &Thread) -> ProcessView {
    ProcessView(thread.process.clone())
}

fn id(thread: &Thread) -> u32 {
    thread.id().0.unsigned_abs()
}

/// Whether the thread has to be stopped when its call is answered.
pub(super) fn must_stop(thread: &Thread) -> bool {
    accesses::is_watching(thread)
        || with_debugger(|debugger| debugger.may_follow(&view(thread))) == Some(true)
}

/// Runs one stretch. `None` if neither a debugger nor an explanation needs traps.
pub(super) async fn run(machine: &Machine, thread: &Thread) -> Option<Moved<Halt>> {
    // The first thread of a program begins in a call.
    let begins = with_debugger(|debugger| {
        thread.real.pending_call().is_none().then(|| debugger.begin(&view(thread), id(thread)))
    });
    match begins {
        Some(is_followed) => Some(Box::pin(stretch(machine, thread, is_followed?)).await),
        None if accesses::is_watching(thread) => Some(Box::pin(accesses::run(machine, thread)).await),
        None => None,
    }
}

async fn stretch(machine: &Machine, thread: &Thread, is_followed: bool) -> Moved<Halt> {
    let mut by = Approach::Run;
    let halt = if is_followed {
        follow(machine, thread, &mut by).await
    } else {
        leave_if_abandoned(thread).await;
        thread.real.set_traps(HardwareTraps::default())?;
        until_halt(machine, thread).await
    };
    // The simulator steps through a cycle.
    if matches!(halt, Ok(Halt::Spin(_))) {
        thread.real.set_traps(HardwareTraps::default())?;
    }
    // The debugger sees a thread that has hit a breakpoint for holds before that instruction.
    let is_trap = matches!(&halt, Ok(Halt::Event(Event::Fault(fault))) if fault.number == libc::SIGTRAP);
    let trapped = is_trap.then(|| thread.real.registers().ok()).flatten();
    let trapped = trapped.filter(|it| is_planted(thread, it.instruction_pointer() - 1));
    if let Some(registers) = trapped {
        thread.real.set_registers(registers.with_instruction_pointer(registers.instruction_pointer() - 1))?;
    }
    with_debugger(|debugger| debugger.end(&view(thread), id(thread), by));
    trapped.map(|registers| thread.real.set_registers(registers)).transpose()?;
    halt
}

/// Whether a breakpoint for holds is at `address`.
fn is_planted(thread: &Thread, address: u64) -> bool {
    let mut own = [0];
    view(thread).read(address, &mut own) > 0 && thread.process.memory.get::<u8>(address) != Ok(own[0])
}

/// Sets `by` to the kind of the last move.
async fn follow(machine: &Machine, thread: &Thread, by: &mut Approach) -> Moved<Halt> {
    let mut arrival = Arrival { address: address(thread)?, by: Approach::Start, touched: Vec::new() };
    loop {
        let next = with_debugger(|debugger| debugger.arrive(&view(thread), id(thread), &arrival));
        leave_if_abandoned(thread).await;
        let outcome = match next.expect("a debugger stays until the run ends") {
            Move::Step(watchpoints) => {
                *by = Approach::Step;
                step(machine, thread, watchpoints).await?
            }
            Move::Run { watchpoints, instructions, patches } => {
                *by = Approach::Run;
                run_to_trap(machine, thread, HardwareTraps { watchpoints, instructions }, &patches).await?
            }
        };
        match outcome {
            // The next stretch of the thread begins at this address, and the debugger must not arrive twice.
            Outcome::Arrived(touched) if touched.is_empty() && is_planted(thread, address(thread)?) => {
                thread.real.set_traps(HardwareTraps::default())?;
                return until_halt(machine, thread).await;
            }
            Outcome::Arrived(touched) => arrival = Arrival { address: address(thread)?, by: *by, touched },
            Outcome::Halted(halt) => return Ok(halt),
        }
    }
}

fn address(thread: &Thread) -> Result<u64> {
    Ok(thread.real.registers()?.instruction_pointer())
}

async fn step(machine: &Machine, thread: &Thread, watchpoints: Vec<Watchpoint>) -> Moved<Outcome> {
    thread.real.set_traps(HardwareTraps { watchpoints, instructions: Vec::new() })?;
    match instruction_at(thread.process.memory, address(thread)?) {
        Instruction::Steppable => Ok(match thread.real.step()? {
            None => Outcome::Arrived(Vec::new()),
            Some(fault) if is_breakpoint(&fault) => Outcome::Arrived(thread.real.touched()),
            Some(fault) => Outcome::Halted(Halt::Event(Event::Fault(fault))),
        }),
        Instruction::Repeated(next) | Instruction::NotSteppable(next) => {
            finish_instruction(machine, thread, next, Vec::new()).await
        }
    }
}

async fn run_to_trap(
    machine: &Machine,
    thread: &Thread,
    traps: HardwareTraps,
    patches: &[u64],
) -> Moved<Outcome> {
    let watchpoints = traps.watchpoints.clone();
    thread.real.set_traps(traps)?;
    let touched = match until_trap(machine, thread, patches).await? {
        Outcome::Arrived(touched) if !touched.is_empty() => touched,
        other => return Ok(other),
    };
    // The processor reports a hit within `rep movs` after any number of further rounds.
    let Instruction::Repeated(next) = instruction_at(thread.process.memory, address(thread)?) else {
        return Ok(Outcome::Arrived(touched));
    };
    thread.real.set_traps(HardwareTraps { watchpoints, instructions: Vec::new() })?;
    finish_instruction(machine, thread, next, touched).await
}

/// Runs to the address `next`, and adds the hits on the way to `touched`.
async fn finish_instruction(
    machine: &Machine,
    thread: &Thread,
    next: u64,
    mut touched: Vec<Watchpoint>,
) -> Moved<Outcome> {
    while address(thread)? != next {
        match until_trap(machine, thread, &[next]).await? {
            Outcome::Arrived(more) => more.into_iter().for_each(|watchpoint| {
                if !touched.contains(&watchpoint) {
                    touched.push(watchpoint);
                }
            }),
            halted => return Ok(halted),
        }
    }
    Ok(Outcome::Arrived(touched))
}

pub(super) async fn until_trap(machine: &Machine, thread: &Thread, patches: &[u64]) -> Moved<Outcome> {
    let patches = Patches::insert(thread.process.memory, patches);
    let fault = match until_halt(machine, thread).await {
        Ok(Halt::Event(Event::Fault(fault))) => fault,
        Err(Interruption::Fault(fault)) => *fault,
        other => return other.map(Outcome::Halted),
    };
    Ok(if patches.undo_hit(&thread.real, &fault)? {
        Outcome::Arrived(Vec::new())
    } else if is_breakpoint(&fault) && thread.real.has_traps() {
        Outcome::Arrived(thread.real.touched())
    } else {
        Outcome::Halted(Halt::Event(Event::Fault(fault)))
    })
}

/// Never returns if the debugger has left.
async fn leave_if_abandoned(thread: &Thread) {
    if with_debugger(|debugger| debugger.has_left()) == Some(true) {
        thread.process.launch.has_ended_run.set(true);
        std::future::pending().await
    }
}

pub(super) fn note_result(ctx: &Context, result: &Result<Answer>) {
    with_debugger(|debugger| {
        let executes =
            [Sysno::execve, Sysno::execveat].iter().any(|call| i64::from(call.id()) == ctx.call.number);
        debugger.called(&view(&ctx.thread), id(&ctx.thread), executes && result.is_ok());
    });
}

/// `process` has ended, and is about to be released. `is_first` if it is the first of its program.
pub(super) fn note_exit(machine: &Machine, process: &Rc<Process>, is_first: bool) {
    with_debugger(|debugger| {
        let ending = match process.ended() {
            None | Some(Ended::Exited(0) | Ended::Returned(None)) => Ending::Success,
            Some(Ended::Exited(_) | Ended::Returned(Some(_))) => Ending::Error,
            Some(Ended::Killed(signal))
                if signal == libc::SIGABRT || SigSet::SYNCHRONOUS.contains(Signal(signal)) =>
            {
                Ending::Crash { signal, is_failure: is_first && process.launch.crash_is_failure }
            }
            Some(Ended::Killed(signal)) => Ending::Killed(signal),
        };
        let last = machine.current_thread.borrow().upgrade().filter(|it| Rc::ptr_eq(&it.process, process));
        if let Some(thread) = last.or_else(|| process.threads().into_iter().next()) {
            debugger.exits(&ProcessView(process.clone()), id(&thread), ending);
        }
    });
}
