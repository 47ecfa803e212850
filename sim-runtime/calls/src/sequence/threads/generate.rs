//! Draws a sequence for threads: a few steps that bring the object into some state, and then steps in parallel.
//!
//! Nothing follows those, since a later step could cure what a race has left behind. A story is not shrunk either, so it must be short.

use super::super::generate::{Mix, draw_step};
use super::super::pipes::PipeMix;
use super::super::world::{World, allows};
use super::parts::Part;
use crate::alarm::Alarm;
use crate::declare::operations::Access;
use crate::declare::shared::Handle;
use crate::random::Random;
use crate::step::{CallId, CallStep, HandleName, Step, Thread};

/// They can fill a small object, and let two calls wait.
const MOST_FIRST_STEPS: usize = 6;

/// One draw takes one entry. Most races need two threads, one of which makes two steps, such as a send and the drop of its handle.
const THREADS: [usize; 4] = [2, 2, 2, 3];
const MOST_STEPS_OF_PARTS: [usize; 4] = [1, 2, 2, 3];

/// After so many impossible draws in a row, a thread has nothing left to do.
const MOST_FAILED_DRAWS: usize = 20;

pub(in crate::sequence) async fn apply_steps(world: &mut World<'_>) -> Result<(), Alarm> {
    let shared = world.shared.clone();
    let mut random = shared.random.borrow_mut().as_mut().expect("it has a seed").split();
    let mix = Mix::draw(world, &mut random);
    let pipe_mix = PipeMix::draw(world, &mut random);
    let threads = &Thread::ALL[..THREADS[random.below(THREADS.len())]];

    let most_steps = world.setup.most_steps.unwrap_or(MOST_FIRST_STEPS);
    // Short ones are likelier: they cost less, and leave fewer calls whose ends could cure a lost wake-up.
    let longest = 1 + random.below(most_steps);
    for _ in 0..random.below(longest + 1) {
        pipe_mix.disturb(world, &mut random)?;
        let Some(step) = (0..MOST_FAILED_DRAWS).find_map(|_| draw_step(world, &mix, false, &mut random))
        else {
            break;
        };
        world.apply_on(threads[random.below(threads.len())], &step).await?;
    }

    let most_steps = MOST_STEPS_OF_PARTS[random.below(MOST_STEPS_OF_PARTS.len())];
    let mut draft = Draft { world, mix: &mix, random, last_call: world.last_call, claims: Vec::new() };
    let parts = threads
        .iter()
        .map(|thread| draft.part(*thread, most_steps))
        .filter(|part| !part.steps.is_empty())
        .collect();
    world.apply_in_parallel(parts)?;

    // The calls of the oracles choose what the calls before them have chosen.
    shared.random.take();
    Ok(())
}

/// The steps in parallel, before any has run. So it guesses whether a new call will wait or hold, and its thread skips a wrong guess.
struct Draft<'a> {
    world: &'a World<'a>,
    mix: &'a Mix,
    random: Random,
    last_call: CallId,
    /// The uses of handles so far.
    claims: Vec<(Thread, HandleName, Access)>,
}

impl Draft<'_> {
    fn part(&mut self, thread: Thread, most_steps: usize) -> Part {
        let mut part = Part { thread, steps: Vec::new() };
        for _ in 0..=self.random.below(most_steps) {
            let step = (0..MOST_FAILED_DRAWS).find_map(|_| self.step(&part));
            part.steps.extend(step);
        }
        part
    }

    /// A step on an open call has more weight than a new call, since only its own thread can make it.
    fn step(&mut self, part: &Part) -> Option<Step> {
        match self.random.below(32) {
            0..6 => self.call(part.thread),
            6 => self.drop(part.thread),
            7..13 => self.drop_after_call(part),
            // Also without a wake-up, as in a task that `select!` has woken for something else.
            13..19 => self.own_call(part, false).map(Step::Poll),
            19..21 => self.own_call(part, false).map(Step::PollWithNewWaker),
            21..25 => self.own_call(part, false).filter(|id| self.may_cancel(part, *id)).map(Step::Cancel),
            _ => self.own_call(part, true).map(Step::Release),
        }
    }

    fn call(&mut self, thread: Thread) -> Option<Step> {
        let operation = &self.world.object.operations[self.random.pick(&self.mix.operations)?];
        let handle = self.claim_any(thread, operation.kind, operation.access)?;
        self.last_call.0 += 1;
        let operation = operation.name.into();
        Some(Step::Call(CallStep { id: self.last_call, handle, operation, arguments: String::new() }))
    }

    fn drop(&mut self, thread: Thread) -> Option<Step> {
        let kind = self.random.below(self.world.shared.kinds.borrow().len().max(1));
        self.claim_any(thread, kind, Access::Consuming).map(Step::Drop)
    }

    /// As a task does that ends after its last call.
    fn drop_after_call(&mut self, part: &Part) -> Option<Step> {
        let Step::Call(call) = part.steps.last()? else { return None };
        let kinds = self.world.shared.kinds.borrow();
        let handle = kinds.iter().flat_map(|kind| &kind.handles).find(|handle| handle.name == call.handle)?;
        self.claim(part.thread, handle, Access::Consuming).map(Step::Drop)
    }

    fn claim_any(&mut self, thread: Thread, kind: usize, access: Access) -> Option<HandleName> {
        let kinds = self.world.shared.kinds.borrow();
        let handles = &kinds.get(kind)?.handles;
        let handle = handles.get(self.random.below(handles.len().max(1)))?;
        self.claim(thread, handle, access)
    }

    /// The name of `handle`, if it is free now, and no other thread takes it away.
    fn claim(&mut self, thread: Thread, handle: &Handle, access: Access) -> Option<HandleName> {
        let handles: usize = self.world.shared.kinds.borrow().iter().map(|kind| kind.handles.len()).sum();
        // Without the only handle, the other threads could make no call.
        if access == Access::Consuming && handles < 2 && self.world.calls.is_empty() {
            return None;
        }

        let is_in_way = |(claimant, name, claimed): &(Thread, HandleName, Access)| {
            let is_shared = *claimed == Access::Shared && access == Access::Shared;
            *name == handle.name
                && if *claimant == thread { *claimed == Access::Consuming } else { !is_shared }
        };
        if self.claims.iter().any(is_in_way) || !allows(handle, access) {
            return None;
        }
        self.claims.push((thread, handle.name.clone(), access));
        Some(handle.name.clone())
    }

    fn may_cancel(&self, part: &Part, id: CallId) -> bool {
        let starts_it = |step: &Step| match step {
            Step::Call(call) if call.id == id => self
                .world
                .operation_of(call)
                .is_ok_and(|it| self.world.object.operations[it].may_be_cancelled),
            _ => false,
        };
        self.world.may_cancel(id) || part.steps.iter().any(starts_it)
    }

    /// A call of the thread of `part` that `holds` a guard or waits, or may do so by then.
    fn own_call(&mut self, part: &Part, holds: bool) -> Option<CallId> {
        let world = self.world;
        let is_own = |id: &CallId| world.thread_of(*id) == Some(part.thread);
        let open = world.calls.iter().filter(|call| call.holds() == holds).map(|call| call.id);
        let mut candidates = Vec::from_iter(open.filter(is_own));
        for step in &part.steps {
            match step {
                // Most objects have no guards, and many calls never wait.
                Step::Call(call) if self.random.below(3) == 0 => candidates.push(call.id),
                Step::Cancel(id) | Step::Release(id) => candidates.retain(|other| other != id),
                _ => {}
            }
        }
        self.random.pick(&candidates)
    }
}
