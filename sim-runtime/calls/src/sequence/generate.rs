//! Draws the steps of a sequence, each from those that the object allows at that moment.
//!
//! A seed first draws a *mix*, which leaves out some operations and some kinds of step. A bug that needs one operation three times is
//! likelier among few operations, and one that a `close` hides needs sequences without it.

use std::time::Duration;

use super::clock;
use super::pipes::PipeMix;
use super::world::{World, allows};
use crate::alarm::Alarm;
use crate::declare::operations::{Access, Role};
use crate::declare::shared::Handle;
use crate::random::Random;
use crate::step::{CallId, CallStep, HandleName, Step};

/// With more, a step would cost more in a long sequence than in a short one.
const MOST_OPEN_CALLS: usize = 16;
const MOST_HANDLES_OF_KIND: usize = 8;

/// A draw can be impossible, such as a cancellation while no call waits. After so many in a row, the object has nothing left to do.
const MOST_FAILED_DRAWS: usize = 40;

/// One draw takes one entry. Long waits are rare, because they are expensive beside a periodic task.
const WAITS_MS: [u64; 8] = [1, 1, 10, 100, 1_000, 1_000, 1_000, 10_000];

#[derive(Copy, Clone, PartialEq, Eq)]
enum StepKind {
    Call,
    PollWoken,
    PollAny,
    PollWithNewWaker,
    /// A call that was woken, and has not yet seen why, is where most cancellations go wrong.
    CancelWoken,
    CancelAny,
    Release,
    Drop,
    RunTasks,
    RunAll,
    Wait,
}

pub(super) struct Mix {
    steps: usize,
    most_waiting: usize,
    /// Indexes into the operations of the object.
    pub(super) operations: Vec<usize>,
    /// The kinds of step with their weights.
    weights: [(StepKind, usize); 11],
    total_weight: usize,
}

impl Mix {
    pub(super) fn draw(world: &World<'_>, random: &mut Random) -> Self {
        let declared = &world.object.operations;
        let quarters_left_out = if declared.len() < 3 { 0 } else { random.below(3) };
        let mut operations = Vec::with_capacity(declared.len());
        for (index, operation) in declared.iter().enumerate() {
            if operation.role != Role::Check && random.below(4) >= quarters_left_out {
                operations.push(index);
            }
        }

        // More operations can bring an object into more states, and with tasks it takes more steps to get there.
        let has_tasks = clock::has_tasks();
        let usual_steps = 10 + declared.len().min(20) + if has_tasks { 2 * declared.len().min(6) } else { 0 };
        let most_steps = world.setup.most_steps.unwrap_or(usual_steps);

        let mut weight = |weights: &[usize]| weights[random.below(weights.len())];
        let cancel = weight(&[0, 1, 1, 2]);
        let wait = if has_tasks { weight(&[0, 2]) } else { weight(&[0, 0, 0, 2]) };
        let weights = [
            (StepKind::Call, 10),
            (StepKind::PollWoken, weight(&[1, 2, 4])),
            (StepKind::PollAny, weight(&[0, 0, 0, 1])),
            (StepKind::PollWithNewWaker, weight(&[0, 0, 0, 1])),
            (StepKind::CancelWoken, cancel),
            (StepKind::CancelAny, cancel),
            (StepKind::Release, 2),
            (StepKind::Drop, weight(&[0, 0, 1, 3])),
            (StepKind::RunTasks, weight(&[1, 3, 6])),
            (StepKind::RunAll, weight(&[0, 1, 4])),
            (StepKind::Wait, if clock::HAS_TIME { wait } else { 0 }),
        ];
        Self {
            steps: most_steps - random.below(most_steps.saturating_sub(2).max(1)),
            most_waiting: [3, 4, 4, 6][random.below(4)],
            operations,
            total_weight: weights.iter().map(|entry| entry.1).sum(),
            weights,
        }
    }

    fn draw_kind(&self, random: &mut Random) -> StepKind {
        let mut rest = random.below(self.total_weight);
        let mut index = 0;
        while rest >= self.weights[index].1 {
            rest -= self.weights[index].1;
            index += 1;
        }
        self.weights[index].0
    }
}

pub(super) async fn apply_steps(world: &mut World<'_>) -> Result<(), Alarm> {
    let shared = world.shared.clone();
    // The choices of calls draw from the shared one.
    let mut random =
        Random::new(shared.random.borrow_mut().as_mut().map_or(0, |it| it.below(usize::MAX) as u64));
    let mix = Mix::draw(world, &mut random);
    let pipe_mix = PipeMix::draw(world, &mut random);

    let mut are_tasks_idle = false;
    for _ in 0..mix.steps {
        are_tasks_idle &= !pipe_mix.disturb(world, &mut random)?;
        let Some(step) =
            (0..MOST_FAILED_DRAWS).find_map(|_| draw_step(world, &mix, are_tasks_idle, &mut random))
        else {
            break;
        };
        let was_possible = world.apply(&step).await?;
        assert!(was_possible, "`{step}` was drawn from the possible steps");
        are_tasks_idle = matches!(step, Step::RunAll | Step::Wait(_));
    }

    // From here on, this sequence does what its replay does.
    shared.random.take();
    Ok(())
}

pub(super) fn draw_step(
    world: &World<'_>,
    mix: &Mix,
    are_tasks_idle: bool,
    random: &mut Random,
) -> Option<Step> {
    let kind = mix.draw_kind(random);
    let mut call = |holds: bool, must_be_woken: bool| {
        let mut candidates = Vec::new();
        for call in &world.calls {
            if call.holds() == holds && (!must_be_woken || call.waker.is_woken()) {
                candidates.push(call.id);
            }
        }
        random.pick(&candidates)
    };

    match kind {
        StepKind::PollWoken => call(false, true).map(Step::Poll),
        StepKind::PollAny => call(false, false).map(Step::Poll),
        StepKind::PollWithNewWaker => call(false, false).map(Step::PollWithNewWaker),
        StepKind::CancelWoken => call(false, true).filter(|id| world.may_cancel(*id)).map(Step::Cancel),
        StepKind::CancelAny => call(false, false).filter(|id| world.may_cancel(*id)).map(Step::Cancel),
        StepKind::Release => call(true, false).map(Step::Release),
        StepKind::Call => draw_call(world, mix, random),
        StepKind::Drop => {
            let kinds = world.shared.kinds.borrow();
            // Without the last handle, the rest of the sequence would be empty. The end drops it anyway.
            if kinds.iter().map(|kind| kind.handles.len()).sum::<usize>() < 2 {
                return None;
            }
            free_handle(&kinds[random.below(kinds.len())].handles, Access::Consuming, random).map(Step::Drop)
        }
        StepKind::RunTasks if !are_tasks_idle && clock::has_tasks() => Some(Step::RunTasks),
        StepKind::RunAll if !are_tasks_idle && clock::has_tasks() => Some(Step::RunAll),
        StepKind::RunTasks | StepKind::RunAll => None,
        StepKind::Wait => random.pick(&WAITS_MS).map(Duration::from_millis).map(Step::Wait),
    }
}

fn draw_call(world: &World<'_>, mix: &Mix, random: &mut Random) -> Option<Step> {
    let waiting = world.calls.iter().filter(|call| !call.holds()).count();
    if waiting >= mix.most_waiting || world.calls.len() >= MOST_OPEN_CALLS {
        return None;
    }

    let operation = &world.object.operations[random.pick(&mix.operations)?];
    let kinds = world.shared.kinds.borrow();
    if let Some(crowded) = kinds.iter().find(|kind| kind.handles.len() > MOST_HANDLES_OF_KIND)
        && let Some(handle) = free_handle(&crowded.handles, Access::Consuming, random)
    {
        return Some(Step::Drop(handle));
    }

    Some(Step::Call(CallStep {
        id: CallId(world.last_call.0 + 1),
        handle: free_handle(&kinds[operation.kind].handles, operation.access, random)?,
        operation: operation.name.into(),
        arguments: String::new(),
    }))
}

fn free_handle(handles: &[Handle], access: Access, random: &mut Random) -> Option<HandleName> {
    let (before, from) = handles.split_at(random.below(handles.len().max(1)));
    from.iter().chain(before).find(|handle| allows(handle, access)).map(|handle| handle.name.clone())
}
