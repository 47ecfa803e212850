//! Notes where threads are held and what the others do meanwhile, in a run that is explained or logged.
//!
//! | module | contents |
//! |---|---|
//! | `accesses` | watchpoints on the memory that a held thread is about to use, and breakpoints near its code |
//! | `calls` | the system calls that tell something |
//!
//! Invariant: it draws nothing, takes no virtual time and lets no other thread run.

pub(super) mod accesses;
pub(super) mod calls;

use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::remark::Topic;
use sim_world::holds::JOB;
use sim_world::thread_log::{Step, StepKind, ThreadLog};
use syscalls::Sysno;

use crate::inspect::{Location, ProcessView};
use crate::machine::Thread;
use crate::machine::absence::Absence;
use crate::machine::holds::Position;
use crate::native::operand::Operand;

/// So many calls are kept after the beginning of a hold, and after its end.
const CALLS_PER_HOLD: u32 = 400;

fn step(thread: &Thread, kind: StepKind, text: String, frames: Vec<String>) -> Step {
    let world = Handle::current();
    let call = ThreadLog::of(&world).census.borrow().calls;
    Step {
        call,
        time_ns: world.now_ns(),
        node: world.owner().node,
        thread: thread.id().0.unsigned_abs(),
        process: thread.process.id.0.unsigned_abs(),
        command: command_of(thread),
        kind,
        text,
        frames,
    }
}

fn command_of(thread: &Thread) -> String {
    let mut words = ProcessView(thread.process.clone()).command_line();
    if let Some(program) = words.first_mut() {
        *program = sim_world::holds::file_name(program).to_owned();
    }
    sim_runtime::secrets::current().masked(&words.join(" ")).into_owned()
}

fn note(thread: &Thread, kind: StepKind, text: String, frames: Vec<String>) {
    ThreadLog::of(&Handle::current()).steps.borrow_mut().push(step(thread, kind, text, frames));
}

/// A hold of a stopped thread begins.
pub(super) fn begin_hold(thread: &Thread, position: Position, lasts: Duration) {
    let world = Handle::current();
    let log = ThreadLog::of(&world);
    let is_in_focus = log.focus.get().is_some_and(|it| it.holds.contains(&log.census.borrow().holds.len()));
    log.census.borrow_mut().holds.push(world.record_count());
    end_absence(thread);
    if !is_in_focus && !world.keeps_remarks(Topic::Hold) {
        return;
    }
    let location = match position {
        Position::Start | Position::Job => Location::default(),
        Position::Reading => {
            let mut location = Location::of(thread, false);
            // The first frame is that of our vDSO.
            location.callers.drain(..location.callers.len().min(1));
            location
        }
        _ => Location::of(thread, false),
    };
    let is_native = matches!(position, Position::Site(_)) && location.interpreter.is_none();
    let operand = is_native.then(|| accesses::operand(thread, &location)).flatten();
    let moment = match (position, operand) {
        (Position::Start, _) => " at its start".to_owned(),
        (Position::Job, _) => format!(" before {JOB}"),
        (Position::Reading, _) => " before it reads a clock".to_owned(),
        (Position::Exit, _) => " before it ends its process".to_owned(),
        (Position::Call(number), _) => {
            format!(" after `{}`", Sysno::new(number as usize).map_or("?", |it| it.name()))
        }
        (_, Some(Operand::Read(_))) => " before a read".to_owned(),
        (_, Some(Operand::Written(_))) => " before a write".to_owned(),
        (_, Some(Operand::Passed(_))) => " before a call".to_owned(),
        (_, None) => String::new(),
    };
    // A job is late by some work of other threads, and not by a time.
    let length = if position == Position::Job { String::new() } else { format!(" for {lasts:.1?}") };
    let text = format!("is preempted{length}{moment}");
    world.remark(Topic::Hold, &|| {
        let caller = location.own_callers().next().or(location.callers.first());
        format!(
            "thread {} {text}{}",
            thread.id().0,
            caller.map(|it| format!(": {}", it.text)).unwrap_or_default()
        )
    });
    if is_in_focus {
        note(thread, StepKind::Held(lasts), text, location.frames());
        log.calls_left.set(CALLS_PER_HOLD);
        thread.absence.replace(Some(Absence {
            watched: accesses::to_watch(thread, &location, operand),
            accesses: 0,
            functions: accesses::functions_near(thread, &location).unwrap_or_default(),
            interpreter: location.interpreter,
            displaced_at: None,
            resumed: (0, 0),
        }));
    }
}

/// The hold has ended, or a wait for the lock of an interpreter.
pub(super) fn resume(thread: &Thread) {
    let is_back = thread.absence.borrow_mut().as_mut().is_some_and(|absence| {
        let world = Handle::current();
        let log = ThreadLog::of(&world);
        log.calls_left.set(CALLS_PER_HOLD);
        absence.resumed = (world.now_ns(), log.steps.borrow().len());
        absence.interpreter.is_none()
    });
    if is_back {
        end_absence(thread);
    }
}

/// Only the next call of an interpreter shows that it has gone on, so the step is dated back.
fn end_absence(thread: &Thread) {
    if let Some(Absence { resumed: (time_ns, steps), .. }) = thread.absence.take() {
        let released = Step { time_ns, ..step(thread, StepKind::Released, "goes on".to_owned(), Vec::new()) };
        ThreadLog::of(&Handle::current()).steps.borrow_mut().insert(steps, released);
    }
}

/// An absent thread makes a call for the lock of its interpreter. Returns whether it is where it has lost that lock.
fn is_displaced(thread: &Thread, is_wait: bool) -> bool {
    let location = Location::of(thread, false);
    let frames = location.own_frames();
    let is_in_place = thread.absence.borrow_mut().as_mut().and_then(|absence| {
        if is_wait && absence.displaced_at.is_none() {
            note(thread, StepKind::Displaced, "waits for the GIL".to_owned(), frames.clone());
            absence.watched = accesses::to_watch(thread, &location, None);
            absence.displaced_at = Some(frames.clone());
        }
        Some(*absence.displaced_at.as_ref()? == frames)
    });
    if is_in_place == Some(false) {
        end_absence(thread);
    }
    is_in_place == Some(true)
}
