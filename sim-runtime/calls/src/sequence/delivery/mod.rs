//! The oracle of delivery: what was sent and flushed arrives, once and in order.
//!
//! ```text
//!   the calls of the sequence ──► log ──► messages ──► once and in order?
//!                                  ▲          │
//!                 receiving calls of the oracle ◄── is one missing, and has nothing excused that?
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `log` | the start, the end and the result of each call |
//! | `messages` | what those calls have sent and received |
//! | `excuses` | decides whether a missing message had to arrive |

pub(super) mod log;
mod messages;
mod excuses;

use self::excuses::Roles;
use self::log::{Entry, Log};
use self::messages::Messages;
use super::oracles::{count, rest_without_guards};
use super::world::World;
use crate::alarm::{Alarm, Rule};
use crate::declare::operations::Access;
use crate::step::{CallId, CallStep, HandleName, Step};

/// A reader with a tiny buffer needs more. Its sequence is not judged for losses then.
const MOST_ADDED_CALLS: usize = 300;

/// What a handle says when the oracle asks it for more.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Answer {
    Waits,
    /// With an error, the end of its stream, or nothing for now.
    Ends,
    /// Another call uses the handle, or the oracle has made too many.
    Unknown,
}

pub(super) async fn expect_delivery(world: &mut World<'_>) -> Result<(), Alarm> {
    if world.delivery.is_none() {
        return Ok(());
    }
    let is_judged = judge(world).await?;
    count(world, "the delivery".into(), true, is_judged);
    Ok(())
}

/// If the kind of the operation `send` seems to have a flush that the declaration has not marked.
fn hint_at_flush(world: &World<'_>, send: usize) -> Option<String> {
    let operations = &world.object.operations;
    let mut of_kind = operations.iter().filter(|operation| operation.kind == operations[send].kind);
    if of_kind.clone().any(|operation| operation.flushes) {
        return None;
    }

    let flush = of_kind.find(|operation| operation.name.contains("flush"))?;
    Some(format!(". If messages wait for `{}`, mark that operation with `flushes()`", flush.name))
}

/// Returns whether a message had to arrive, and all that had to have arrived.
async fn judge(world: &mut World<'_>) -> Result<bool, Alarm> {
    let mut calls_left = MOST_ADDED_CALLS;
    let mut has_had_all_timers = false;
    // Those of the latest round, if nothing has happened in it.
    let mut last_answers: Option<Vec<Answer>> = None;
    loop {
        let Some(messages) = Messages::of(world)? else { return Ok(false) };
        messages.expect_order(world)?;
        let roles = Roles::of(world, &messages);
        let has_ended = last_answers.as_ref().is_some_and(|answers| answers.contains(&Answer::Ends));
        let Some((missing, promise)) = roles.first_missing(&messages, has_ended) else {
            return Ok(messages.has_kept_promise(world));
        };

        if last_answers.is_some() {
            if has_had_all_timers {
                let send = log(world).entry(missing.origin.call).operation;
                let hint = hint_at_flush(world, send).unwrap_or_default();
                let evidence = missing.evidence_of_loss(promise, has_ended) + &hint;
                return Err(Alarm::new(Rule::Undelivered, world.object.operations[send].name, evidence));
            }
            has_had_all_timers = true;
        }
        let receivers = roles.receivers();
        let wanted = messages.missing_units(world);
        let progress_before = progress(world);
        if has_had_all_timers {
            rest_without_guards(world).await?;
        }

        let mut answers = Vec::new();
        for (operation, handle) in receivers.iter().cloned() {
            make_way(world, operation, &handle, &receivers).await?;
            answers.push(drain(world, operation, handle, progress_before + wanted, &mut calls_left).await?);
        }
        if progress(world) > progress_before {
            last_answers = None;
            has_had_all_timers = false;
        } else if answers.contains(&Answer::Unknown) {
            return Ok(false);
        } else {
            last_answers = Some(answers);
        }
    }
}

fn log<'a>(world: &'a World<'_>) -> &'a Log {
    world.delivery.as_ref().expect("the declaration requires delivery")
}

/// The number of tokens and bytes that have arrived.
fn progress(world: &World<'_>) -> usize {
    let log = log(world);
    let bytes: usize = log.contents.lock().received.iter().map(|(_, bytes)| bytes.len()).sum();
    bytes + log.entries.iter().map(|entry| entry.received_tokens().count()).sum::<usize>()
}

/// Cancels the other receiving calls on `handle` that keep `operation` from starting.
async fn make_way(
    world: &mut World<'_>,
    operation: usize,
    handle: &HandleName,
    receivers: &[(usize, HandleName)],
) -> Result<(), Alarm> {
    let is_shared = |operation: usize| world.object.operations[operation].access == Access::Shared;
    let is_in_way = |entry: &&Entry| {
        let is_other_receiver =
            entry.operation != operation && receivers.iter().any(|it| it.0 == entry.operation);
        let can_overlap = is_shared(operation) && is_shared(entry.operation);
        entry.is_open() && entry.handle == *handle && is_other_receiver && !can_overlap
    };
    for id in Vec::from_iter(log(world).entries.iter().filter(is_in_way).map(|entry| entry.id)) {
        world.apply(&Step::Cancel(id)).await?;
    }
    Ok(())
}

/// Takes the call `id` out of the story if it is the last line, and only says what the line before it says.
fn forget_repetition(world: &World<'_>, id: CallId) {
    let mut story = world.shared.story.borrow_mut();
    if let [.., before, last] = &story.lines[..]
        && let (Some(Step::Call(first)), Some(Step::Call(second))) = (&before.step, &last.step)
        && *second == (CallStep { id, ..first.clone() })
        && before.remark == last.remark
    {
        let line = story.lines.len() - 1;
        story.cut(line);
    }
}

/// Calls a receiving operation until it has nothing more, or the [`progress`] has reached its `goal`.
async fn drain(
    world: &mut World<'_>,
    operation: usize,
    handle: HandleName,
    goal: usize,
    calls_left: &mut usize,
) -> Result<Answer, Alarm> {
    // A result without a message may be a ping, and each call of the sequence may have caused one.
    let most_empty = log(world).entries.iter().filter(|it| it.operation != operation).count();
    let mut empty = 0;
    loop {
        if log(world)
            .entries
            .iter()
            .any(|it| it.operation == operation && it.handle == handle && it.is_open())
        {
            return Ok(Answer::Waits);
        }
        let progress_before = progress(world);
        let id = CallId(world.last_call.0 + 1);
        let name = world.object.operations[operation].name.into();
        let step = CallStep { id, handle: handle.clone(), operation: name, arguments: String::new() };
        if *calls_left == 0 || progress_before >= goal || !world.start(operation, &step) {
            return Ok(Answer::Unknown);
        }
        *calls_left -= 1;
        world.check_invariants()?;
        if world.has_waiting_call() {
            world.run_ready().await?;
        }

        let entry = log(world).entry(id);
        if progress(world) == progress_before && !entry.is_open() {
            empty += 1;
            forget_repetition(world, id);
            if entry.ends_stream || empty > most_empty {
                return Ok(Answer::Ends);
            }
        }
    }
}
