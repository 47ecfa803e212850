//! Judges an object after the last step of its sequence.
//!
//! | in this order | rule |
//! |---|---|
//! | at each rest | one more poll ends no call |
//! | while guards are held | the same call anew ends no sooner than one that waits |
//! | the guards are released | no flush is missing, calls that must end do, and the user's checks hold |
//! | again | the same call anew |
//! | the receivers are emptied | what was sent and flushed has arrived |
//! | everything is dropped | no token is left |
//! | on new objects | a sequential order has the same results |
//!
//! Invariant: before an alarm says that something never happens, the object has had [`Quiet::HOUR`] for it.
//! Not here: the rules that hold after every poll (`world.rs`).

use super::rest::Quiet;
use super::threads::wake_ups;
use super::world::{Polled, World, allows};
use super::{Care, clock, delivery, order, pipes};
use crate::alarm::{Alarm, Rule};
use crate::counts::{CheckRow, Counts};
use crate::declare::operations::{Access, Operation, Role};
use crate::step::{CallId, CallStep, HandleName, Step};
use crate::text::Name;

/// An operation that takes a guard again after each release would never let the object rest.
const MOST_RELEASES: usize = 200;

pub(super) async fn judge(world: &mut World<'_>, counts: &mut Counts) -> Result<(), Alarm> {
    world.is_judging = true;
    world.shared.story.borrow_mut().note("The object comes to rest, and the oracles begin.");
    world.resume_pipes()?;
    rest_and_poll(world, Quiet::SECOND).await?;
    let history = world.history.take().map(|history| history.with_steps(&world.shared.story.borrow().lines));

    if first_holder(world).is_some() {
        call_anew(world).await?;
    }
    release_guards(world).await?;
    pipes::expect_flushes(world).await?;
    expect_ends(world).await?;
    run_checks(world).await?;
    call_anew(world).await?;
    delivery::expect_delivery(world).await?;

    if world.object.most_units.is_some() {
        count(world, "the limit on holders".into(), true, world.has_had_holder);
    }
    if let Some(threads) = &world.threads {
        count(world, "steps in parallel".into(), false, threads.has_overlapped);
    }
    let is_sequential = world.object.is_sequential;
    let lines_before_end = drop_everything(world, counts).await?;

    if is_sequential {
        world.shared.story.borrow_mut().cut(lines_before_end);
        let is_judged = match history {
            Some(history) => order::expect_order(world, &history).await?,
            None => false,
        };
        count(world, "the sequential order".into(), world.threads.is_none(), is_judged);
    }
    Ok(())
}

pub(super) fn count(world: &mut World<'_>, name: Name, is_asked_for: bool, is_judged: bool) {
    world.checks.push(CheckRow { name, is_asked_for, judged: is_judged.into() });
}

fn first_holder(world: &World<'_>) -> Option<CallId> {
    world.calls.iter().find(|call| call.holds()).map(|call| call.id)
}

fn waiting_calls(world: &World<'_>) -> Vec<CallId> {
    world.calls.iter().filter(|call| !call.holds()).map(|call| call.id).collect()
}

/// Comes to rest, and gives each call that waits one more poll.
async fn rest_and_poll(world: &mut World<'_>, quiet: Quiet) -> Result<(), Alarm> {
    // A timer that is due just after the poll looks like its effect. It is not due then in both runs of a suspected sequence.
    world.rest(if world.care > Care::Quick { quiet.slightly_longer() } else { quiet }).await?;
    if !world.setup.checks(Rule::LostWakeUp) || !world.has_waiting_call() {
        return Ok(());
    }

    if world.threads.is_some() {
        return wake_ups::poll_once_more(world, waiting_calls(world)).await;
    }

    let mut polled = Vec::new();
    for id in waiting_calls(world) {
        // The poll of an earlier call may have woken this one.
        let Some(index) = world.waiting_call(id).filter(|index| !world.calls[*index].waker.is_woken()) else {
            continue;
        };
        let name = world.name_of(index);
        if world.poll_quietly(index) != Polled::Waits {
            world.check_invariants()?;
            return Err(Alarm::unwoken(name, id));
        }
        polled.push((id, name));
    }

    // The poll may only have brought a call to its next wait. Unless that is noticed here, this oracle cures the bug.
    world.run_ready().await?;
    let Some((id, name)) = polled.into_iter().find(|(id, _)| world.waiting_call(*id).is_none()) else {
        return Ok(());
    };
    world.is_suspicion = true;
    let evidence = format!(
        "nothing has woken {id}, but after one more poll of each call that waits, it goes on and ends"
    );
    Err(Alarm::new(Rule::LostWakeUp, name, evidence))
}

async fn release_guards(world: &mut World<'_>) -> Result<(), Alarm> {
    for _ in 0..MOST_RELEASES {
        let Some(id) = first_holder(world) else { return Ok(()) };
        world.apply(&Step::Release(id)).await?;
        if first_holder(world).is_some() {
            world.rest_if_woken().await?;
        } else {
            rest_and_poll(world, Quiet::SECOND).await?;
        }
    }
    Err(endless_guards())
}

fn endless_guards() -> Alarm {
    Alarm::invalid(format!("a call still takes guards after {MOST_RELEASES} releases: expected it to end"))
}

/// Lets all timers run out. The calls that they end may take guards.
pub(super) async fn rest_without_guards(world: &mut World<'_>) -> Result<(), Alarm> {
    for _ in 0..MOST_RELEASES {
        rest_and_poll(world, Quiet::HOUR).await?;
        if first_holder(world).is_none() {
            return Ok(());
        }
        release_guards(world).await?;
    }
    Err(endless_guards())
}

async fn expect_ends(world: &mut World<'_>) -> Result<(), Alarm> {
    let late_call = |world: &World<'_>| {
        world.calls.iter().position(|call| world.object.operations[call.operation].role == Role::MustEnd)
    };
    if late_call(world).is_some() {
        rest_without_guards(world).await?;
    }

    let Some(index) = late_call(world) else { return Ok(()) };
    let id = world.calls[index].id;
    world.failed_call = Some(id);
    let evidence = format!("{id} must end, but waits for ever, although no call holds a guard");
    Err(Alarm::new(Rule::NeverEnds, world.name_of(index), evidence))
}

async fn run_checks(world: &mut World<'_>) -> Result<(), Alarm> {
    let has_checks = world.object.operations.iter().any(|it| it.role == Role::Check);
    let spares_timers = has_checks && is_ticking_on_threads(world).await?;
    if world.care > Care::Quick && has_checks && !spares_timers {
        rest_without_guards(world).await?;
    }

    for index in 0..world.object.operations.len() {
        let Operation { kind, name, role: Role::Check, .. } = world.object.operations[index] else {
            continue;
        };
        let handles = Vec::from_iter(
            world.shared.kinds.borrow()[kind]
                .handles
                .iter()
                .filter(|handle| allows(handle, Access::Shared))
                .map(|handle| handle.name.clone()),
        );
        count(world, format!("the check `{name}`").into(), true, !handles.is_empty());

        for handle in handles {
            let mut has_held = holds(world, index, &handle).await?;
            if !has_held && spares_timers {
                rest_without_guards(world).await?;
                has_held = holds(world, index, &handle).await?;
            }
            if !has_held {
                // A check can change the object, so where a second run is possible, it is not simply tried again later.
                world.is_suspicion = true;
                let evidence =
                    format!("the check returns false for {handle}, at rest and with no guard held");
                return Err(Alarm::new(Rule::Check, name, evidence));
            }
        }
    }
    Ok(())
}

/// Whether timers still fire at rest. On threads no sequence runs twice, so each would wait for all of them, and use up its seed's budget.
async fn is_ticking_on_threads(world: &mut World<'_>) -> Result<bool, Alarm> {
    if world.threads.is_none() || !clock::has_tasks() {
        return Ok(false);
    }
    let parks_before = clock::parks();
    world.rest(Quiet::SECOND).await?;
    Ok(clock::parks() > parks_before)
}

/// Runs a check on a handle.
async fn holds(world: &mut World<'_>, check: usize, handle: &HandleName) -> Result<bool, Alarm> {
    let id = CallId(world.last_call.0 + 1);
    let operation = world.object.operations[check].name.into();
    let lines_before = world.shared.story.borrow().lines.len();
    if !world.start(check, &CallStep { id, handle: handle.clone(), operation, arguments: String::new() }) {
        return Ok(true);
    }
    world.check_invariants()?;

    for quiet in [Quiet::MOMENT, Quiet::HOUR] {
        if world.waiting_call(id).is_some() {
            world.rest(quiet).await?;
        }
    }
    if world.waiting_call(id).is_some() {
        world.failed_call = Some(id);
        let name = world.object.operations[check].name;
        return Err(Alarm::new(Rule::Check, name, format!("at rest, the check of {handle} waits for ever")));
    }

    // A check that has ended at once has changed nothing, and its alarm says the rest.
    let mut story = world.shared.story.borrow_mut();
    if story.lines.len() == lines_before + 1 {
        story.cut(lines_before);
    }
    Ok(world.has_check_held)
}

/// A call that can end, but waits in a queue that nobody looks at, is not ended by one more poll. The same call anew overtakes it, or
/// sets the queue moving, and waits in its place. In a fair queue it does neither, unless the first call is cancelled.
async fn call_anew(world: &mut World<'_>) -> Result<(), Alarm> {
    if !world.setup.checks(Rule::SecondCall) || !world.has_waiting_call() {
        return Ok(());
    }
    if is_ticking_on_threads(world).await? {
        count(world, "the second call beside a periodic task".into(), false, false);
        return Ok(());
    }
    if world.care > Care::Quick {
        rest_and_poll(world, Quiet::HOUR).await?;
    }

    // Fair queues are those of locks and pools. A barrier has no guards, and may count a cancelled call as arrived.
    let may_have_fair_queue = first_holder(world).is_some();
    world.could_replace_calls |= may_have_fair_queue;
    for id in waiting_calls(world) {
        let Some(index) = world.waiting_call(id) else { continue };
        let call = &world.calls[index];
        let access = world.object.operations[call.operation].access;
        // A call that has had a guard waits for something else than its start does. Each comparison cancels a call.
        if access == Access::Consuming || call.was_released || !world.may_cancel(id) {
            continue;
        }

        if access == Access::Shared {
            compare_with_twin(world, id, Twin::Joins).await?;
        }
        if access == Access::Exclusive || (may_have_fair_queue && world.replaces_calls) {
            compare_with_twin(world, id, Twin::Replaces).await?;
        }
    }
    Ok(())
}

/// The same call anew.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Twin {
    /// It is cancelled afterwards.
    Joins,
    /// The first call is cancelled before it.
    Replaces,
}

async fn compare_with_twin(world: &mut World<'_>, id: CallId, twin: Twin) -> Result<(), Alarm> {
    let Some(index) = world.waiting_call(id) else { return Ok(()) };
    let name = world.name_of(index);
    let call = &world.calls[index];
    let operation = call.operation;
    let Some(Step::Call(first)) = world.shared.story.borrow().lines[call.state.line].step.clone() else {
        unreachable!("that line starts the call")
    };

    let has_holder = first_holder(world).is_some();
    let second = CallStep { id: CallId(world.last_call.0 + 1), ..first };
    if twin == Twin::Replaces {
        world.apply(&Step::Cancel(id)).await?;
    }
    if !world.start(operation, &second) {
        return Ok(());
    }
    world.check_invariants()?;

    let only_waiting = |world: &World<'_>| {
        let does_first_wait = twin == Twin::Replaces || world.waiting_call(id).is_some();
        let does_second_wait = world.waiting_call(second.id).is_some();
        (does_first_wait != does_second_wait).then_some(if does_first_wait { id } else { second.id })
    };
    // An object that is full or closes may turn one call away, and still serve the other later.
    let is_refused = |world: &World<'_>| world.refused.contains(&id) || world.refused.contains(&second.id);
    if clock::has_tasks() || world.care > Care::Quick {
        world.rest(Quiet::SECOND).await?;
    } else {
        world.rest_if_woken().await?;
    }
    if only_waiting(world).is_some() && !is_refused(world) {
        world.rest(Quiet::HOUR).await?;
    }

    if only_waiting(world).is_some() && is_refused(world) {
        count(world, format!("a `{name}` that waits while its second call is refused").into(), false, false);
    } else if let Some(waiting) = only_waiting(world) {
        world.failed_call = Some(waiting);
        world.is_suspicion = true;
        let evidence = if waiting == id {
            let how_long = if has_holder { "" } else { " for ever" };
            format!("{id} waits{how_long}, although the same call anew ends")
        } else {
            format!("{id} waits until the same call anew takes its place")
        };
        return Err(Alarm::new(Rule::SecondCall, name, evidence));
    }
    if twin == Twin::Joins {
        world.apply(&Step::Cancel(second.id)).await?;
        world.rest_if_woken().await?;
    }
    Ok(())
}

/// Returns the length of the story before that.
async fn drop_everything(world: &mut World<'_>, counts: &mut Counts) -> Result<usize, Alarm> {
    let line = world.shared.story.borrow_mut().note("All calls and handles are dropped.");
    world.add_counts_to(counts);
    world.drop_object();
    if clock::has_tasks() {
        // Most tasks end in one turn, which costs less than a timer.
        clock::run_tasks().await;
    }
    world.rest(Quiet::MOMENT).await?;

    let ledger = world.shared.ledger;
    if !world.setup.checks(Rule::Leaked) || !ledger.accounts().has_tokens() {
        return Ok(line);
    }
    if ledger.accounts().living_token().is_some() {
        world.rest(Quiet::SECOND).await?;
    }

    // A task that outlives all handles may still have a token.
    let living = ledger.accounts().living_token();
    let is_judged = living.is_none() || !clock::has_tasks();
    count(world, "leaks of tokens".into(), false, is_judged);
    match living {
        Some(token) if is_judged => Err(Alarm::new(
            Rule::Leaked,
            "",
            format!("token{token} is never dropped, although no task is left"),
        )),
        _ => Ok(line),
    }
}
