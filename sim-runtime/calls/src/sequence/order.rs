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
use crate::text::printable;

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
    /// `None` for a drop or a cancelled call, which have none to compare.
    fn result(&self) -> Option<Polled> {
        match &self.end {
            End::Open => Some(Polled::Waits),
            End::With(polled) if self.call.is_some() => Some(polled.clone()),
            _ => None,
        }
    }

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

/// How the orders that do not fit differ from a history.
struct Differences {
    /// For each event, the other results that it has had.
    results: Vec<Vec<Polled>>,
    /// For each event, whether any order has given it its own result.
    has_fitted: Vec<bool>,
    /// Of the order in which most events fit: their number, an event that does not, and its result.
    closest: Option<(usize, usize, Polled)>,
}

impl Differences {
    fn new(history: &History) -> Self {
        let events = history.events.len();
        Self { results: vec![Vec::new(); events], has_fitted: vec![false; events], closest: None }
    }

    /// Adds an order with the `results` of the events that it has begun. Unless it `is_stuck`, those that wait might yet end.
    fn add(&mut self, history: &History, results: &[Option<Polled>], is_stuck: bool) {
        let mut fitting = 0;
        let mut different = None;
        for (index, (event, result)) in history.events.iter().zip(results).enumerate() {
            let Some((own, result)) = event.result().zip(result.as_ref()) else { continue };
            if own == *result {
                self.has_fitted[index] = true;
                fitting += 1;
            } else if is_stuck || *result != Polled::Waits {
                if !self.results[index].contains(result) {
                    self.results[index].push(result.clone());
                }
                different.get_or_insert((index, result));
            }
        }
        if let Some((index, result)) = different
            && self.closest.as_ref().is_none_or(|closest| closest.0 < fitting)
        {
            self.closest = Some((fitting, index, result.clone()));
        }
    }

    /// Names a call that no order explains, or else one that the closest order does not.
    fn explain(&self, history: &History) -> Option<String> {
        let (_, closest, result) = self.closest.as_ref()?;
        let never_fits = |index: &usize| !self.has_fitted[*index] && !self.results[*index].is_empty();
        let (index, results, orders) =
            match [*closest].into_iter().chain(0..self.results.len()).find(never_fits) {
                Some(index) => (index, &self.results[index][..], "each sequential order"),
                None => (*closest, std::slice::from_ref(result), "the sequential order that fits most calls"),
            };

        let event = &history.events[index];
        let when = if matches!(history.steps[index], Step::Release(_)) { " after its release" } else { "" };
        let others = Vec::from_iter(results.iter().map(Polled::remark)).join(" or ");
        Some(printable(format!(
            "{} {}{when}, but it {others} in {orders}",
            event.call?,
            event.result()?.remark()
        )))
    }
}

/// Returns whether the search has come to a decision.
pub(super) async fn expect_order(world: &World<'_>, history: &History) -> Result<bool, Alarm> {
    if history.is_sequential() {
        return Ok(true);
    }
    world.enter("the sequential order");

    let mut prefixes = vec![Vec::new()];
    let mut differences = Differences::new(history);
    for _ in 0..MOST_OBJECTS {
        let Some(prefix) = prefixes.pop() else {
            // Users' patterns may match this part.
            let mut evidence =
                "a new object gives these results in no order of one call after the other".to_owned();
            evidence.extend(differences.explain(history).map(|call| format!(": {call}")));
            return Err(Alarm::new(Rule::Order, "", evidence));
        };

        let plan = Plan::Steps(&history.choices, Care::Quick);
        let mut model = World::new(world.setup, new_shared(plan, None), plan);
        let fits = try_order(&mut model, history, prefix, &mut prefixes, &mut differences).await;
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
    differences: &mut Differences,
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
        let results = || Vec::from_iter(twins.iter().map(|twin| of_model.events[(*twin)?].result()));
        if (0..events.len()).any(differs) {
            differences.add(history, &results(), false);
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
            let Some((first, others)) = next.split_first() else {
                differences.add(history, &results(), true);
                return Ok(false);
            };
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
