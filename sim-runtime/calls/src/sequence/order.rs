//! Looks for an order of a sequence's calls in which a new object gives the same results, one call after the other.
//!
//! The object is its own model, as in Lincheck. An *event* is a call up to its result or its guard, the release of a guard, or the drop
//! of a handle. An order must keep an event before each one that began after its end. A call that waits stays open meanwhile.
//!
//! An object cannot be copied, so each branch of the search begins with a new one.

use super::rest::Quiet;
use super::world::{Polled, World};
use super::{Care, Plan, new_shared};
use crate::alarm::{Alarm, Rule};
use crate::step::{CallId, Step};
use crate::story::Line;

/// After so many objects, the sequence is not judged.
const MOST_OBJECTS: usize = 200;

/// A result with such a start claims that the call has taken effect.
const SUCCESSES: [&str; 4] = ["Ok", "Some", "()", "true"];

#[derive(Clone, PartialEq, Eq)]
enum End {
    Open,
    Cancelled,
    With(Polled),
}

struct Event {
    call: Option<CallId>,
    /// In the story.
    line: usize,
    began: usize,
    ended: usize,
    end: End,
    /// Another call has waited at its start. A `try_lock` may then refuse, and a length may be anything.
    has_rival: bool,
}

impl Event {
    /// Whether an order may leave it out.
    fn is_optional(&self) -> bool {
        match &self.end {
            End::Cancelled => true,
            End::With(Polled::Returns(result)) => {
                let is_immediate = self.ended == self.began + 1;
                self.has_rival && is_immediate && !SUCCESSES.iter().any(|start| result.starts_with(start))
            }
            _ => false,
        }
    }
}

#[derive(Default)]
pub(super) struct History {
    events: Vec<Event>,
    now: usize,
    /// One for each event.
    steps: Vec<Step>,
    choices: Vec<Step>,
}

impl History {
    pub(super) fn begin(&mut self, call: CallId, line: usize, has_rival: bool) {
        self.now += 1;
        self.events.push(Event {
            call: Some(call),
            line,
            began: self.now,
            ended: usize::MAX,
            end: End::Open,
            has_rival,
        });
    }

    pub(super) fn end(&mut self, call: CallId, polled: &Polled) {
        self.close(call, End::With(polled.clone()));
    }

    pub(super) fn cancel(&mut self, call: CallId) {
        self.close(call, End::Cancelled);
    }

    fn close(&mut self, call: CallId, end: End) {
        self.now += 1;
        let event =
            self.events.iter_mut().rev().find(|event| event.call == Some(call)).expect("it has begun");
        event.ended = self.now;
        event.end = end;
    }

    pub(super) fn note_drop(&mut self, line: usize) {
        self.now += 1;
        let end = End::With(Polled::Returns(String::new()));
        self.events.push(Event { call: None, line, began: self.now, ended: self.now, end, has_rival: false });
    }

    /// The story has the arguments that the calls have chosen.
    pub(super) fn with_steps(mut self, story: &[Line]) -> Self {
        self.steps = self.events.iter().filter_map(|event| story[event.line].step.clone()).collect();
        let steps = story.iter().filter_map(Line::own_step);
        self.choices = steps.filter(|step| matches!(step, Step::Choose { .. })).cloned().collect();
        self
    }

    /// Whether no two events overlap, so that they are their own order.
    fn is_sequential(&self) -> bool {
        self.events.iter().all(|event| event.ended <= event.began + 1 && event.end != End::Cancelled)
    }
}

/// Returns whether the search has come to a decision.
pub(super) async fn expect_order(world: &World<'_>, history: &History) -> Result<bool, Alarm> {
    if history.is_sequential() {
        return Ok(true);
    }
    world.enter("the sequential order");

    let mut prefixes = vec![Vec::new()];
    for _ in 0..MOST_OBJECTS {
        let Some(prefix) = prefixes.pop() else {
            let evidence =
                "a new object gives these results in no order of one call after the other".to_owned();
            return Err(Alarm::new(Rule::Order, "", evidence));
        };

        let plan = Plan::Steps(&history.choices, Care::Quick);
        let mut model = World::new(world.setup, new_shared(plan, None), plan);
        let fits = try_order(&mut model, history, prefix, &mut prefixes).await;
        model.drop_object();
        match fits {
            Ok(true) => return Ok(true),
            Ok(false) => {}
            // The alarm belongs to other steps than the story has, and a sequence with those will raise it.
            Err(_) => return Ok(false),
        }
    }
    Ok(false)
}

/// Follows `order`, and then the first event that may come next each time. The other branches are added to `prefixes`.
async fn try_order(
    model: &mut World<'_>,
    history: &History,
    mut order: Vec<usize>,
    prefixes: &mut Vec<Vec<usize>>,
) -> Result<bool, Alarm> {
    model.declare().await?;
    let events = &history.events;
    // For each event that has begun, its index in the model's history.
    let mut twins: Vec<Option<usize>> = vec![None; events.len()];

    for placed in 0.. {
        let Some(of_model) = &model.history else { return Ok(false) };
        let end_in_model = |event: usize| twins[event].map(|twin| &of_model.events[twin].end);
        let has_ended = |event: usize| matches!(end_in_model(event), Some(End::With(_)));
        let differs = |event: usize| {
            has_ended(event)
                && events[event].end != End::Cancelled
                && end_in_model(event) != Some(&events[event].end)
        };
        if (0..events.len()).any(differs) {
            return Ok(false);
        }

        if placed == order.len() {
            let is_over = |event: usize| {
                if twins[event].is_some() { has_ended(event) } else { events[event].is_optional() }
            };
            let still_waits = |event: usize| twins[event].is_some() && events[event].end == End::Open;
            if (0..events.len()).all(|event| is_over(event) || still_waits(event)) {
                return Ok(true);
            }

            let may_begin = |event: &usize| {
                let Event { began, ended, .. } = events[*event];
                let is_too_late = order.iter().any(|placed| events[*placed].began > ended);
                let is_too_early =
                    (0..events.len()).any(|other| events[other].ended < began && !is_over(other));
                twins[*event].is_none() && !is_too_late && !is_too_early
            };
            let mut next = Vec::from_iter((0..events.len()).filter(may_begin));
            next.sort_by_key(|event| events[*event].is_optional());
            let Some((first, others)) = next.split_first() else { return Ok(false) };
            prefixes.extend(others.iter().rev().map(|other| [&order[..], &[*other]].concat()));
            order.push(*first);
        }

        let event = order[placed];
        twins[event] = Some(of_model.events.len());
        if !model.apply(&history.steps[event]).await? {
            return Ok(false);
        }
        model.rest(Quiet::SECOND).await?;

        // A cancelled call that takes effect gives its guard back at once.
        let is_cancelled =
            |id: CallId| events.iter().any(|it| it.call == Some(id) && it.end == End::Cancelled);
        while let Some(index) = model.calls.iter().position(|call| call.holds() && is_cancelled(call.id)) {
            model.calls.remove(index);
            model.rest(Quiet::SECOND).await?;
        }
    }
    unreachable!("an order has each event at most once")
}
