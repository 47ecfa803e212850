//! The pipes of a sequence: draws and applies their steps, and looks for a missing flush.

use std::sync::Arc;

use super::oracles::rest_without_guards;
use super::world::World;
use crate::alarm::{Alarm, Rule};
use crate::declare::operations::Access;
use crate::pipe::connection::{Connection, Side, Usage};
use crate::pipe::step::{Fault, Io, PipeStep};
use crate::random::Random;
use crate::step::{CallId, Step};
use crate::text::counted;

/// One draw takes one entry. Most bugs need a stalled write or flush.
const FAULTS: [(Io, Fault); 14] = [
    (Io::Read, Fault::Stall),
    (Io::Write, Fault::Stall),
    (Io::Write, Fault::Stall),
    (Io::Flush, Fault::Stall),
    (Io::Flush, Fault::Stall),
    (Io::Read, Fault::Shorten(1)),
    (Io::Read, Fault::Shorten(7)),
    (Io::Write, Fault::Shorten(1)),
    (Io::Write, Fault::Shorten(7)),
    (Io::Write, Fault::Shorten(0)),
    (Io::Read, Fault::Fail),
    (Io::Write, Fault::Fail),
    (Io::Flush, Fault::Fail),
    (Io::Read, Fault::Close),
];

/// Within a header, within the smallest value, just after it, and within a large one.
const AFTER_BYTES: [usize; 12] = [0, 0, 0, 0, 1, 2, 3, 5, 10, 21, 25, 150];

/// The steps on pipes that a seed draws. They come on top of its other steps.
pub(super) struct PipeMix {
    /// One precedes every so many other steps, on average.
    interval: usize,
    faults: Vec<(Io, Fault)>,
}

impl PipeMix {
    /// Without a pipe, it draws no number.
    pub(super) fn draw(world: &World<'_>, random: &mut Random) -> Self {
        if world.object.pipes.is_empty() {
            return Self { interval: 1, faults: Vec::new() };
        }
        // Little happens on a broken pipe, so most seeds keep it whole.
        let may_break = random.below(3) == 0;
        let faults =
            FAULTS.into_iter().filter(|(_, fault)| (may_break || !fault.breaks()) && random.below(2) == 0);
        Self { faults: faults.collect(), interval: [2, 3, 6][random.below(3)] }
    }

    /// Returns whether it has applied a step.
    pub(super) fn disturb(&self, world: &mut World<'_>, random: &mut Random) -> Result<bool, Alarm> {
        let Some(step) = self.draw_step(world, random) else { return Ok(false) };
        world.apply_to_pipe(&step)
    }

    fn draw_step(&self, world: &World<'_>, random: &mut Random) -> Option<PipeStep> {
        if self.faults.is_empty() || random.below(self.interval) > 0 {
            return None;
        }
        let pipe = &world.object.pipes[random.below(world.object.pipes.len())];
        let side = random.below(2);
        let end = pipe.names[side].into();
        let (is_held_up, is_breakable) =
            pipe.with(|state| (state.ends[side].is_held_up(), state.is_breakable));
        if is_held_up && random.below(3) > 0 {
            return Some(PipeStep::Resume(end));
        }

        let (io, fault) = random.pick(&self.faults).filter(|(_, fault)| is_breakable || !fault.breaks())?;
        let after_bytes = if fault.can_be_late(io) { random.pick(&AFTER_BYTES)? } else { 0 };
        Some(PipeStep::Disturb { end, io, fault, after_bytes })
    }
}

impl World<'_> {
    fn ends(&self) -> Vec<(Arc<Connection>, Side)> {
        self.object.pipes.iter().flat_map(|pipe| [(pipe.clone(), 0), (pipe.clone(), 1)]).collect()
    }

    /// Returns whether the step was possible.
    pub(super) fn apply_to_pipe(&mut self, step: &PipeStep) -> Result<bool, Alarm> {
        let name = step.end();
        let Some((pipe, side)) = self.ends().into_iter().find(|(pipe, side)| pipe.names[*side] == name)
        else {
            return Err(Alarm::invalid(format!("the declaration has no pipe with the end `{name}`")));
        };
        let is_possible = pipe.with(|state| match step {
            PipeStep::Disturb { fault, .. } => state.is_breakable || !fault.breaks(),
            PipeStep::Resume(_) => state.ends[side].has_stall(),
        });
        if !is_possible {
            return Ok(false);
        }

        // No order of calls explains what a fault does.
        self.history = None;
        let line = self.tell(Step::Pipe(step.clone()), name);
        self.shared.story.borrow_mut().edit(line, |line| line.remark = step.remark().to_owned());
        pipe.with(|state| match *step {
            PipeStep::Disturb { io, fault, after_bytes, .. } => state.add_fault(side, io, fault, after_bytes),
            PipeStep::Resume(_) => state.resume(side),
        });
        Ok(true)
    }

    /// No stall lasts for ever, so the oracles judge an object without any.
    pub(super) fn resume_pipes(&mut self) -> Result<(), Alarm> {
        for (pipe, side) in self.ends() {
            self.apply_to_pipe(&PipeStep::Resume(pipe.names[side].into()))?;
        }
        Ok(())
    }

    /// Of all pipes together.
    pub(super) fn usage_of_pipes(&self) -> Usage {
        let mut all = Usage::default();
        for usage in self.object.pipes.iter().map(|pipe| pipe.with(|state| state.usage.clone())) {
            all.has_failed |= usage.has_failed;
            all.readers.extend(usage.readers);
            all.refused.extend(usage.refused);
        }
        all
    }

    /// Bytes that lie in a pipe explain most calls that wait and most messages that are missing.
    pub(super) fn note_unflushed_bytes(&self) {
        for (pipe, side) in self.ends() {
            let held = pipe.with(|state| state.could_flush(side).then(|| state.ends[side].held.len()));
            if let Some(held) = held {
                let bytes = counted(held as u64, "byte");
                let note = format!("{} has written {bytes} without a flush.", pipe.names[side]);
                self.shared.story.borrow_mut().note(&note);
            }
        }
    }

    /// A call that has written bytes of `side` which are not flushed, and waits, as does a read that could depend on them.
    fn call_without_flush(&self, pipe: &Connection, side: Side) -> Option<CallId> {
        pipe.with(|state| {
            let reader = |side: Side| state.ends[side].reader.as_ref().map(|reader| reader.1);
            let awaits_answer =
                reader(side).is_some_and(|actor| actor.is_none_or(|id| self.waiting_call(id).is_some()));
            let mut writers = state.ends[side].writers.iter().flatten().copied();
            let is_stuck = |id: &CallId| {
                self.waiting_call(*id).is_some() && (awaits_answer || reader(1 - side) == Some(Some(*id)))
            };
            writers.find(is_stuck).filter(|_| state.could_flush(side))
        })
    }

    /// Whether a call waits beside bytes of `side` that no caller has chosen to leave unflushed, as with `write` or `feed`. That is
    /// certain only while no call has ended, apart from those that consume their handle, as a handshake does.
    fn has_unwanted_bytes(&self, pipe: &Connection, side: Side) -> bool {
        let mut others = self.object.operations.iter().filter(|it| it.access != Access::Consuming);
        self.has_waiting_call()
            && others.all(|it| it.calls.ended + it.calls.cancelled == 0)
            && pipe.with(|state| {
                let end = &state.ends[side];
                state.could_flush(side) && !end.writers.is_empty() && !end.is_dropped
            })
    }
}

/// Fails if a call waits for ever because bytes lie in a pipe.
pub(super) async fn expect_flushes(world: &mut World<'_>) -> Result<(), Alarm> {
    if !world.setup.checks(Rule::Unflushed) {
        return Ok(());
    }
    for (pipe, side) in world.ends() {
        if world.call_without_flush(&pipe, side).is_none() && !world.has_unwanted_bytes(&pipe, side) {
            continue;
        }
        // A timer may still flush them.
        rest_without_guards(world).await?;

        let end = pipe.names[side];
        let bytes = counted(pipe.with(|state| state.ends[side].held.len()) as u64, "byte");
        if let Some(id) = world.call_without_flush(&pipe, side) {
            let index = world.waiting_call(id).expect("it waits");
            world.failed_call = Some(id);
            let evidence =
                format!("{id} has written to {end}, and waits to read, but has not flushed {bytes}");
            return Err(Alarm::new(Rule::Unflushed, world.name_of(index), evidence));
        }
        if !world.has_unwanted_bytes(&pipe, side) {
            continue;
        }

        let waiting =
            Vec::from_iter((0..world.calls.len()).map(|it| (world.calls[it].id, world.name_of(it))));
        world.shared.story.borrow_mut().note(&format!("The oracle flushes {end}."));
        pipe.with(|state| state.pass_on_held_bytes(side));
        world.run_ready().await?;
        if let Some((id, name)) = waiting.into_iter().find(|(id, _)| world.waiting_call(*id).is_none()) {
            let evidence = format!("{id} waits for ever, because nothing flushes {bytes} of {end}");
            return Err(Alarm::new(Rule::Unflushed, name, evidence));
        }
    }
    Ok(())
}
