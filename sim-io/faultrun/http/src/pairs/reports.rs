//! Gives the run each race when it is confirmed, and orders the races when the run ends, however it ends.

use std::cell::RefCell;
use std::rc::Rc;

use sim_io::parts::{Overlap, SimplerParameters};
use sim_io::{Category, Findings};
use sim_runtime::Handle;
use sim_runtime::check::CheckHandle;
use sim_runtime::counter::WARNING;
use sim_runtime::verdict::Failure;
use sim_world::test_results::TestLog;

use super::proof;
use super::race::Race;
use crate::checks::scope;
use crate::client::call::Call;
use crate::context::Context;
use crate::context::world::note;
use crate::plan::pairs::{FailedPair, Guarantee, Pairs};

/// The name of the check, and the property of its failures.
pub const PROPERTY: &str = scope::PAIRS;

pub(super) const LEFT_TO_LATER_SEEDS: &str =
    "a pair of requests was left to later seeds, to limit the time of one";

/// The name of a guarantee of `pair` among the parts of a check. Timelines store it.
pub(super) fn name_of_part(pair: &str, guarantee: Guarantee) -> String {
    format!("{pair}: {}", serde_json::json!(guarantee).as_str().unwrap_or_default())
}

pub(crate) fn check() -> CheckHandle {
    Handle::current().check(PROPERTY)
}

/// The shapes of the races in which a request has only failed.
#[derive(Default)]
struct MereErrors(RefCell<Vec<String>>);

/// The pair that is being sent, and the number of its attempt.
#[derive(Default)]
struct CurrentPair(RefCell<Option<(FailedPair, u32)>>);

/// The notes about a race of the present attempt that is still being confirmed.
#[derive(Default)]
struct Unconfirmed(RefCell<Vec<String>>);

/// Keeps a `race` for the report of an exit that may prevent its confirmation.
pub(super) fn note_unconfirmed(context: &Context, race: &Race, calls: &[Rc<Call>]) {
    let opening = format!("seen before the exit, but not yet confirmed: {PROPERTY}: {}", race.shape);
    let notes = [opening].into_iter().chain(calls.iter().map(|call| call.note()));
    context.shared::<Unconfirmed>().0.replace(notes.collect());
}

pub(super) fn note_current(context: &Context, attempt: Option<(FailedPair, u32)>) {
    context.shared::<CurrentPair>().0.replace(attempt);
    context.shared::<Unconfirmed>().0.take();
}

/// Reports a `race` that has taken so many `tries`. Without a `pair`, only its whole seed shows it again.
pub(super) fn add(context: &Context, pair: Option<FailedPair>, race: &Race, tries: u32) {
    context.shared::<Unconfirmed>().0.take();

    // A race that needs the other pairs too gets no plan of its own, which would have the guarantees.
    let log = TestLog::of(&Handle::current());
    if let Some(pair) = &pair {
        for guarantee in &pair.guarantees {
            log.needs_part(&race.shape, &name_of_part(&pair.name, *guarantee));
        }
    }

    let opening = match context.has_holds {
        _ if !race.details.has::<Overlap>() => "no fault and no race is needed",
        false => "no fault is needed: the two requests only overlap",
        true => {
            "no fault is needed: the two requests overlap, and threads may have been preempted for some milliseconds"
        }
    };
    let mut details = race.details.clone();
    details.notes.insert(0, opening.to_owned());
    if let Some(simpler) = pair.and_then(|pair| with_one_pair(context, pair, &race.shape, tries)) {
        details = details.with(simpler);
    }

    let failure = Failure::new(Category::Invariant, PROPERTY, &race.shape, details.clone());
    Handle::current().fail_with(failure.category, PROPERTY, &race.shape, details);

    if race.has_wrong_data {
        context.note_verdict(&failure);
    } else {
        context.shared::<MereErrors>().0.borrow_mut().push(failure.shape);
    }
}

/// Reports a `race` that is no failure.
pub(super) fn warn(race: &Race) {
    let details = &race.details;
    note(&format!("{WARNING}{}\n{}", details.sentence, details.notes.join("\n")));
}

/// The parameters of a run that only looks for the failure with this `shape`.
fn with_one_pair(context: &Context, pair: FailedPair, shape: &str, tries: u32) -> Option<SimplerParameters> {
    context
        .parameters_with(proof::narrowed(context.pairs.as_ref()?, pair, shape, tries))
        .map(SimplerParameters)
}

/// Call it when a run has ended. `exited` is the property of a server's exit.
pub fn conclude(context: &Context, exited: &str, found: &mut Findings) {
    let Some(plan) = &context.pairs else { return };
    propose_for_exit(context, exited, found);
    put_in_order(context, plan, found);
}

/// An exit that has ended the run during a pair probably needs only that pair.
fn propose_for_exit(context: &Context, exited: &str, found: &mut Findings) {
    let Some((pair, tries)) = context.shared::<CurrentPair>().0.take() else { return };
    let Some(exit) = found.failures.iter_mut().find(|failure| failure.property == exited) else { return };

    let shape = format!("{}: {exited}", pair.name);
    exit.amend(|mut details| {
        if let Some(simpler) = with_one_pair(context, pair, &shape, tries) {
            details = details.with(simpler);
        }
        details.notes(context.shared::<Unconfirmed>().0.take())
    });
}

/// The race that the plan looks for comes first, and then wrong data. Otherwise the earlier failure stays ahead.
fn put_in_order(context: &Context, plan: &Pairs, found: &mut Findings) {
    let errors = context.shared::<MereErrors>();
    let rank = |failure: &Failure| {
        let is_wanted = Some(&failure.shape) == plan.only.as_ref();
        (failure.category != Category::Invariant, !is_wanted, errors.0.borrow().contains(&failure.shape))
    };
    found.failures.sort_by_key(rank);
}
