//! Gives the run each race when it is confirmed, and orders the races when the run ends, however it ends.

use std::cell::RefCell;

use sim_io::{Category, Findings};
use sim_runtime::verdict::Failure;
use sim_runtime::{Handle, World};

use super::PROPERTY;
use super::race::Race;
use crate::load::Context;
use crate::model::parameters::Pairs;
use crate::services::at_end::AtEnd;

/// A shrunk run has only one pair, and so can afford to try it at many more offsets.
const TRIES_WHEN_SHRUNK: u32 = 200;

/// The shapes of the races in which a request has only failed.
#[derive(Default)]
struct MereErrors(RefCell<Vec<String>>);

pub(super) fn add(context: &Context, race: &Race) {
    let opening = match super::has_holds(context) {
        false => "no fault is needed: the two requests only overlap",
        true => {
            "no fault is needed: the two requests overlap, and threads may have been held for some milliseconds"
        }
    };
    let mut details = race.details.clone();
    details.notes.insert(0, opening.to_owned());
    details.simpler_parameters = Some(with_one_pair(context, &race.shape));

    if !race.has_wrong_data {
        context.run.shared::<MereErrors>().0.borrow_mut().push(race.shape.clone());
    }
    Handle::current().fail_with(Category::Invariant, PROPERTY, &race.shape, details);
}

/// The parameters, as JSON, of a run that only looks for the failure with this `shape`.
fn with_one_pair(context: &Context, shape: &str) -> String {
    let mut parameters = context.run.parameters().clone();
    parameters.pairs =
        parameters.pairs.map(|plan| Pairs { tries: TRIES_WHEN_SHRUNK, only: Some(shape.to_owned()), ..plan });
    serde_json::Value::from(parameters).to_string()
}

pub(crate) fn watch(context: &Context, world: &mut World) {
    let Some(plan) = context.run.parameters().pairs.clone() else { return };
    let context = context.clone();

    world.attach(AtEnd(PROPERTY, move |found: &mut Findings| {
        put_in_order(&context, &plan, found);
    }));
}

/// The race that the plan looks for comes first, and then wrong data. Otherwise the earlier failure stays ahead.
fn put_in_order(context: &Context, plan: &Pairs, found: &mut Findings) {
    let errors = context.run.shared::<MereErrors>();
    let rank = |failure: &Failure| {
        let is_wanted = Some(&failure.shape) == plan.only.as_ref();
        (failure.category != Category::Invariant, !is_wanted, errors.0.borrow().contains(&failure.shape))
    };
    found.failures.sort_by_key(rank);
}
