//! Moves through the life of one program, in both directions.
//!
//! Going back is a new replay. `reverse-continue` takes one to find the last hit, and one to stop there. The position before a
//! write takes another, which looks for the instruction that ran last.

use sim_io::simulation::{Core, CoreTimeline};
use sim_process::inspect::{Ending, ProcessView, Watchpoint};
use sim_runtime::verdict::RunReport;

use super::registers::{RIP, RSP};
use crate::replay::{Hit, Leg, Noting, Order, Position, Program, ProgramId, Reason, Replay, Stop, Traps};

/// Why the program has stopped.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Event {
    Breakpoint,
    Watchpoint(Watchpoint),
    Step,
    /// The process dies of this signal of Linux.
    Signal(i32),
    Interrupted,
    /// There is nothing earlier, or nothing later.
    Beginning,
    End,
}

/// Says whether the user has pressed Ctrl-C.
pub(super) type Interrupt<'a> = &'a mut dyn FnMut() -> bool;

struct Interrupted;

pub(super) struct Traveller {
    core: Core,
    timeline: CoreTimeline,
    /// `None` only while it is replaced.
    replay: Option<Replay>,
    pub(super) stop: Stop,
    program: ProgramId,
    /// The thread that gdb is told about.
    pub(super) thread: u32,
    is_at_end: bool,
}

impl Traveller {
    pub(super) fn new(
        core: &Core,
        timeline: &CoreTimeline,
        replay: Replay,
        stop: Stop,
        program: Program,
        thread: u32,
    ) -> Self {
        let is_own = stop.thread.is_some_and(|(process, _)| process == program.process);
        let is_at_end = is_own && matches!(stop.reason, Reason::Ended(_)) || stop.is_end_of_run;
        let (core, timeline, id) = (core.clone(), timeline.clone(), program.id);
        let stop = Stop { program: Some(program), ..stop };
        Self { core, timeline, replay: Some(replay), stop, program: id, thread, is_at_end }
    }

    /// Whether the reason of the stop is about this program, and not another one.
    pub(super) fn has_caused_stop(&self) -> bool {
        self.stop.thread.map(|(process, _)| process) == self.stop.program.as_ref().map(|it| it.process)
    }

    fn replay(&mut self) -> &mut Replay {
        self.replay.as_mut().expect("there is a replay")
    }

    /// `None` if the process does not exist, as when a replay has diverged.
    pub(super) fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&ProcessView) -> T + Send + 'static,
    ) -> Option<T> {
        let program = self.stop.program.clone()?;
        self.replay.as_ref()?.look(move |_| program.view().as_ref().map(look))
    }

    pub(super) fn finish(self) -> RunReport {
        self.replay.expect("there is a replay").finish()
    }

    pub(super) fn forward(
        &mut self,
        traps: Traps,
        step: Option<u32>,
        is_alone: bool,
        interrupt: Interrupt<'_>,
    ) -> Event {
        if self.is_at_end {
            return Event::End;
        }
        let order = Order::Forward { program: self.program, traps, step, is_alone };
        self.replay().order(order);
        let stop = self.replay().stop(interrupt);
        self.note(stop);
        match self.stop.reason {
            Reason::Breakpoint => Event::Breakpoint,
            Reason::Watchpoint(watchpoint) => Event::Watchpoint(watchpoint),
            Reason::Step | Reason::Arrived => Event::Step,
            Reason::Interrupted => Event::Interrupted,
            Reason::Ended(Ending::Crash { signal, .. } | Ending::Killed(signal)) => Event::Signal(signal),
            Reason::Ended(Ending::Success | Ending::Error) | Reason::RunEnded => Event::End,
            Reason::Replaced => {
                let last = self.stop.program.as_ref().and_then(Program::latest);
                self.go(Position::end_of(last.map_or(self.program.0, |(stretch, _)| stretch)));
                self.is_at_end = true;
                Event::End
            }
        }
    }

    pub(super) fn reverse_continue(&mut self, traps: Traps, interrupt: Interrupt<'_>) -> Event {
        self.backward(|this| {
            if !traps.breakpoints.is_empty() || !traps.watchpoints.is_empty() {
                this.travel(this.stop.position.clone(), Noting::LastHit(traps), interrupt)?;
            }
            let Some(Hit { reason, thread, position, address_after }) = this.stop.hit.take() else {
                return Ok(None);
            };
            let position = match address_after {
                Some(address) => this.predecessor(position, vec![address], interrupt)?,
                None => position,
            };
            let event =
                if let Reason::Watchpoint(it) = reason { Event::Watchpoint(it) } else { Event::Breakpoint };
            Ok(Some((position, thread, event)))
        })
    }

    /// Undoes one instruction of `thread`. If that has written watched memory, the event says so.
    pub(super) fn reverse_step(&mut self, thread: u32, traps: &Traps, interrupt: Interrupt<'_>) -> Event {
        let values = |this: &Self| {
            let watchpoints = traps.watchpoints.clone();
            this.look(move |process| {
                watchpoints.iter().map(|it| word(process, it.address, it.len)).collect::<Vec<_>>()
            })
        };
        let later = values(self).unwrap_or_default();
        let event = self.backward(|this| {
            let is_in_stretch =
                this.stop.position.last().is_some() && this.stop.thread.is_some_and(|it| it.1 == thread);
            let finished = this.stop.program.as_ref().and_then(|program| program.finished.get(&thread));
            let Some(from) =
                is_in_stretch.then(|| this.stop.position.clone()).or(finished.copied().map(Position::end_of))
            else {
                return Ok(None);
            };
            // At the start of a function, the call is the instruction before the return address.
            let addresses = this.look(move |process| {
                let registers = process.threads().into_iter().find(|it| it.id() == thread)?.registers()?;
                Some(vec![registers[RIP], word(process, registers[RSP], 8)])
            });
            Ok(Some((
                this.predecessor(from, addresses.flatten().unwrap_or_default(), interrupt)?,
                thread,
                Event::Step,
            )))
        });
        let changed =
            values(self).unwrap_or_default().into_iter().zip(later).position(|(old, new)| old != new);
        changed
            .filter(|_| event == Event::Step)
            .map_or(event, |index| Event::Watchpoint(traps.watchpoints[index]))
    }

    /// Goes to the position that `find` returns, or to the beginning. After an interruption, it is where it was.
    fn backward(
        &mut self,
        find: impl FnOnce(&mut Self) -> Result<Option<(Position, u32, Event)>, Interrupted>,
    ) -> Event {
        let (origin, thread) = (self.stop.position.clone(), self.thread);
        self.stop.hit = None;
        let (position, thread, event) = match find(self) {
            Ok(Some((position, thread, event))) => (position, Some(thread), event),
            Ok(None) => (Position::start_of(self.program.0), None, Event::Beginning),
            Err(Interrupted) => (origin, Some(thread), Event::Interrupted),
        };
        self.go(position);
        self.thread = thread.unwrap_or(self.thread);
        event
    }

    /// The position one instruction before `position`. That instruction probably ends at one of `addresses`.
    fn predecessor(
        &mut self,
        position: Position,
        addresses: Vec<u64>,
        interrupt: Interrupt<'_>,
    ) -> Result<Position, Interrupted> {
        if position.last() == Some(Leg::Step) {
            return Ok(position.without_last());
        }
        let noting = |steps_from| Noting::Predecessor { addresses: addresses.clone(), steps_from };
        self.travel(position.clone(), noting(None), interrupt)?;
        if !self.stop.has_stepped {
            // It was a jump, so all instructions since the last stop are stepped through.
            self.travel(position, noting(Some(self.stop.position.len().saturating_sub(1))), interrupt)?;
        }
        Ok(self.stop.position.without_last())
    }

    fn go(&mut self, position: Position) {
        let _never_interrupted = self.travel(position, Noting::Nothing, &mut || false);
    }

    fn travel(&mut self, to: Position, noting: Noting, interrupt: Interrupt<'_>) -> Result<(), Interrupted> {
        self.replay = None;
        self.replay = Some(Replay::start(
            &self.core,
            &self.timeline,
            Order::Travel { program: self.program, to, noting },
        ));
        let stop = self.replay().stop(interrupt);
        self.note(stop);
        if self.stop.reason == Reason::Interrupted { Err(Interrupted) } else { Ok(()) }
    }

    fn note(&mut self, stop: Stop) {
        self.is_at_end = matches!(stop.reason, Reason::Ended(_) | Reason::RunEnded);
        self.thread = stop.thread.map_or(self.thread, |(_, thread)| thread);
        self.stop = stop;
    }
}

/// The number in `len` bytes. Memory that is not there counts as zeros.
pub(super) fn word(process: &ProcessView, address: u64, len: u8) -> u64 {
    let mut bytes = [0; 8];
    process.read(address, &mut bytes[..len.into()]);
    u64::from_le_bytes(bytes)
}
