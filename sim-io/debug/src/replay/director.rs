//! Carries out the orders for one replay, on the thread of the run.
//!
//! Not here: the moves within a stretch (`course`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender};

use sim_io::simulation::debugging::At;
use sim_process::inspect::{Approach, Arrival, Debugger, Ending, Move, ProcessView};
use sim_runtime::{Handle, Occasion, World};

use super::course::{Course, Values};
use super::orders::{Exit, Hit, Message, Noting, Order, Reason, Scene, Stop, Traps};
use super::position::{Leg, Position};
use super::programs::{ProcessId, Program, ProgramId, Programs};
use super::wait_for;

pub(super) struct Director {
    order: Order,
    messages: Receiver<Message>,
    stops: Sender<Stop>,
    interrupt: Arc<AtomicBool>,
    programs: Programs,
    course: Course,
    values: Values,
    hit: Option<Hit>,
    exits: [Option<Exit>; 2],
    is_end_of_run: bool,
}

/// Where in the run a stop is.
enum Place<'a> {
    BetweenSteps(&'a mut World),
    /// After the last stretch, and perhaps for a thread.
    BetweenStretches(Option<(ProcessId, u32)>),
    /// Just before the stretch that has been counted.
    BeforeStretch,
    InStretch(ProcessId, u32),
}

fn id_of(process: &ProcessView) -> ProcessId {
    (Handle::current().owner().node, process.id())
}

impl Director {
    pub(super) fn new(
        order: Order,
        messages: Receiver<Message>,
        stops: Sender<Stop>,
        interrupt: Arc<AtomicBool>,
    ) -> Self {
        let (programs, course, values, hit, exits, is_end_of_run) = Default::default();
        Self { order, messages, stops, interrupt, programs, course, values, hit, exits, is_end_of_run }
    }

    pub(super) fn inspect(&mut self, world: &mut World, occasion: Occasion) {
        let is_end = occasion == Occasion::End;
        self.is_end_of_run = is_end;
        let reason = match self.order {
            Order::Finish | Order::Leave => None,
            Order::Reach { at, .. } if has_come(at, Some((world, is_end))) => Some(Reason::Arrived),
            _ => is_end.then_some(Reason::RunEnded),
        };
        if let Some(reason) = reason {
            self.stop(reason, Place::BetweenSteps(world));
        }
        if self.has_left() {
            world.abandon();
        }
    }

    fn target_id(&self) -> Option<ProgramId> {
        match self.order {
            Order::Forward { program, .. } | Order::Travel { program, .. } => Some(program),
            _ => None,
        }
    }

    fn target(&self) -> Option<&Program> {
        let id = self.target_id()?;
        self.programs.all().find(|program| program.id == id)
    }

    fn is_target(&self, process: ProcessId) -> bool {
        self.target_id().is_some_and(|id| self.programs.of(process).is_some_and(|program| program.id == id))
    }

    fn traps(&self) -> Option<&Traps> {
        match &self.order {
            Order::Forward { traps, .. } | Order::Travel { noting: Noting::LastHit(traps), .. } => {
                Some(traps)
            }
            _ => None,
        }
    }

    fn destination(&self) -> Option<&Position> {
        if let Order::Travel { to, .. } = &self.order { Some(to) } else { None }
    }

    fn is_interrupted(&self) -> bool {
        self.target_id().is_some() && self.interrupt.swap(false, Ordering::Relaxed)
    }

    /// Whether the moment of the order has come in the middle of a step.
    fn has_come_in_step(&self) -> bool {
        matches!(self.order, Order::Reach { at, only_between_steps: false } if has_come(at, None))
    }

    /// Notes a watchpoint whose memory has changed outside the program's stretches, as by `read`. Returns the reason for a stop.
    fn note_outside_write(&mut self, process: &ProcessView, thread: Option<u32>) -> Option<Reason> {
        let reason = Reason::Watchpoint(self.values.take_changed(process)?);
        let (stretch, latest) = self.target()?.latest()?;
        let (thread, position) = (thread.unwrap_or(latest), Position::end_of(stretch));
        self.hit = Some(Hit { reason, thread, position, address_after: None });
        Some(reason)
    }

    fn remember_values(&mut self, process: &ProcessView) {
        self.values = Values::read(process, self.traps().map_or(&[], |traps| &traps.watchpoints));
    }

    /// Reports a stop, and serves looks until the next order.
    fn stop(&mut self, reason: Reason, place: Place<'_>) {
        let next = self.programs.stretch + 1;
        let (position, thread, world) = match place {
            Place::BetweenSteps(world) => (Position::start_of(next), None, Some(world)),
            Place::BetweenStretches(thread) => (Position::start_of(next), thread, None),
            Place::BeforeStretch => (Position::start_of(next - 1), None, None),
            Place::InStretch(process, thread) => {
                (self.course.position.clone(), Some((process, thread)), None)
            }
        };
        if position.last().is_none()
            && reason != Reason::Replaced
            && let Some(process) = self.target().and_then(Program::view)
        {
            self.note_outside_write(&process, None);
        }
        let handle = Handle::current();
        let stop = Stop {
            reason,
            position,
            thread,
            is_end_of_run: self.is_end_of_run,
            has_stepped: self.course.has_stepped,
            hit: self.hit.take(),
            program: self.target().cloned(),
            time_ns: handle.now_ns(),
            records: handle.record_count(),
            recorder: match self.order {
                Order::Reach { at: At::Record(record), .. } => handle.node_of_record(record),
                _ => None,
            },
            failure: handle.first_failure(),
            exits: self.exits,
        };
        // If the other end is gone, so is the sender of messages.
        let _ = self.stops.send(stop);
        let mut scene = Scene { world, programs: &self.programs };
        self.order = loop {
            match wait_for(&self.messages) {
                Some(Message::Look(look)) => look(&mut scene),
                Some(Message::Order(order)) => break order,
                None => break Order::Leave,
            }
        };
        if let Some(process) = self.target().and_then(Program::view) {
            self.remember_values(&process);
        }
    }

    /// The reason for which the user's traps stop at `arrival`. It is noted as a hit, unless the search ends at that breakpoint.
    fn note_hit(&mut self, process: &ProcessView, thread: u32, arrival: &Arrival) -> Option<Reason> {
        let traps = self.traps()?;
        let touched = arrival.touched.iter().find(|it| traps.watchpoints.contains(it)).copied();
        let is_breakpoint = traps.active_breakpoints(process).any(|address| address == arrival.address);
        let mut reason = touched.map(Reason::Watchpoint);
        let position = &self.course.position;
        if let Some(reason) = reason {
            self.hit = Some(match arrival.by {
                Approach::Step => {
                    Hit { reason, thread, position: position.without_last(), address_after: None }
                }
                _ => Hit { reason, thread, position: position.clone(), address_after: Some(arrival.address) },
            });
        } else if arrival.by == Approach::Start {
            reason = self.note_outside_write(process, Some(thread));
        }
        if is_breakpoint && !self.course.is_complete() {
            let position = self.course.position.clone();
            self.hit = Some(Hit { reason: Reason::Breakpoint, thread, position, address_after: None });
        }
        reason.or(is_breakpoint.then_some(Reason::Breakpoint))
    }
}

/// `between` is the world between two steps, and whether the run has ended.
fn has_come(at: At, between: Option<(&World, bool)>) -> bool {
    let (handle, is_end) = (Handle::current(), between.is_some_and(|(_, is_end)| is_end));
    match (at, between) {
        (At::Failure, _) => handle.first_failure().is_some(),
        // A failure names the number of the next record.
        (At::Record(record), _) => handle.record_count() + u64::from(is_end) > record,
        (At::End, _) => is_end,
        (At::Time(time_ns), _) if is_end => handle.now_ns() / 1_000 >= time_ns / 1_000,
        (At::Time(time_ns), Some((world, _))) => {
            world.next_step_ns().is_some_and(|next_ns| next_ns > time_ns)
        }
        (At::Time(_), None) => false,
    }
}

impl Debugger for Director {
    fn may_follow(&mut self, process: &ProcessView) -> bool {
        let next = self.programs.stretch + 1;
        self.destination().is_some_and(|to| to.stretch == next)
            || self.traps().is_some()
                && (self.target_id() == Some(ProgramId(next)) || self.is_target(id_of(process)))
    }

    fn begin(&mut self, process: &ProcessView, _thread: u32) -> bool {
        let process = id_of(process);
        self.programs.begin_stretch(process);
        let stretch = self.programs.stretch;
        let route = self.destination().filter(|to| to.stretch == stretch);
        let is_followed = self.is_target(process) && (route.is_some() || self.traps().is_some());
        let is_destination = route.is_some();
        self.course = Course::new(stretch, route);
        if !self.is_target(process) && is_destination {
            self.stop(Reason::Arrived, Place::BeforeStretch);
        } else if !self.is_target(process) && self.is_interrupted() {
            self.stop(Reason::Interrupted, Place::BeforeStretch);
        }
        is_followed
    }

    fn arrive(&mut self, process: &ProcessView, thread: u32, arrival: &Arrival) -> Move {
        self.course.note(arrival);
        let hit = self.note_hit(process, thread, arrival);
        let reason = match self.order {
            Order::Forward { step, .. } if step == Some(thread) => {
                hit.filter(|hit| *hit != Reason::Breakpoint).or(Some(Reason::Step))
            }
            Order::Forward { step, is_alone, .. } => hit.filter(|_| step.is_none() || !is_alone),
            _ => self.course.is_complete().then_some(Reason::Arrived),
        };
        if let Some(reason) = reason.or_else(|| self.is_interrupted().then_some(Reason::Interrupted)) {
            self.course.mark(arrival);
            self.stop(reason, Place::InStretch(id_of(process), thread));
            self.course.forget_route();
        }
        let (steps, anchors) = match &self.order {
            Order::Forward { step, .. } => (*step == Some(thread), &[][..]),
            Order::Travel { noting: Noting::Predecessor { addresses, steps_from }, .. } => {
                (steps_from.is_some_and(|from| self.course.position.len() >= from), &addresses[..])
            }
            _ => (false, &[][..]),
        };
        let traps = self.traps().cloned().unwrap_or_default();
        self.course.next_move(process, arrival.address, &traps, anchors, steps)
    }

    fn end(&mut self, process: &ProcessView, thread: u32, by: Approach) {
        let id = id_of(process);
        self.programs.end_stretch(id, thread);
        if !self.is_target(id) {
            return;
        }
        self.remember_values(process);
        if self.destination().is_some_and(|to| to.stretch == self.programs.stretch) {
            self.course.position.push(Leg::End);
            self.course.has_stepped = by == Approach::Step;
            self.stop(Reason::Arrived, Place::InStretch(id, thread));
        }
    }

    fn called(&mut self, process: &ProcessView, thread: u32, has_executed: bool) {
        let id = id_of(process);
        if has_executed {
            if self.is_target(id) {
                self.stop(Reason::Replaced, Place::BetweenStretches(None));
            }
            self.programs.remove(id);
        } else if self.has_come_in_step() {
            self.stop(Reason::Arrived, Place::BetweenStretches(Some((id, thread))));
        }
    }

    fn exits(&mut self, process: &ProcessView, thread: u32, ending: Ending) {
        let process = id_of(process);
        let exit =
            Exit { process, ending, time_ns: Handle::current().now_ns(), stretch: self.programs.stretch };
        match ending {
            Ending::Crash { .. } => self.exits = [Some(exit); 2],
            Ending::Error => self.exits[1] = Some(exit),
            Ending::Success | Ending::Killed(_) => {}
        }
        let is_wanted = match self.order {
            Order::Reach { at: At::Failure, only_between_steps: false } => {
                matches!(ending, Ending::Crash { is_failure: true, .. })
            }
            Order::ReachExit(wanted) => wanted == exit,
            _ => self.is_target(process),
        };
        if is_wanted || self.has_come_in_step() {
            self.stop(Reason::Ended(ending), Place::BetweenStretches(Some((process, thread))));
        }
        self.programs.remove(process);
    }

    fn has_left(&self) -> bool {
        matches!(self.order, Order::Leave)
    }
}
