//! Overrides for the runs that show whether a failure needs a poll that begins without any budget.

use crate::condition::{Override, Set};
use crate::decision::DecisionKind;
use crate::rng::mix;

const EMPTY_BUDGET: &str = "tokio empty budget";
const DRAWS: &str = "tokio draws";

fn set(overrides: &mut Vec<Override>, condition: &str, set: Set) {
    overrides.retain(|edit| edit.condition != condition);
    overrides.push(Override { condition: condition.to_owned(), key: None, from_ns: 0, to_ns: u64::MAX, set });
}

/// Each poll then has the budget for at least one operation. All other decisions are drawn as before.
pub fn forbid_empty_budgets(overrides: &mut Vec<Override>) {
    set(overrides, EMPTY_BUDGET, Set::Disabled);
}

/// The run then draws another order and other freedoms for each `number`. The rest of its seed stays.
pub fn draw_anew(overrides: &mut Vec<Override>, number: u64) {
    overrides.retain(|edit| !DecisionKind::Freedom.has(edit) && !DecisionKind::TokioOrder.has(edit));
    set(overrides, DRAWS, Set::Bits(number));
}

/// What the overrides of a run say about those two.
pub(crate) struct Controls {
    pub(crate) least_budget: u64,
    draws: Option<u64>,
}

impl Controls {
    pub(crate) fn of(overrides: &[Override]) -> Self {
        let mut controls = Self { least_budget: 0, draws: None };
        for edit in overrides {
            match (edit.condition.as_str(), edit.set) {
                (EMPTY_BUDGET, Set::Disabled) => controls.least_budget = 1,
                (DRAWS, Set::Bits(number)) => controls.draws = Some(number),
                _ => {}
            }
        }
        controls
    }

    /// The seed of tokio's orders and freedoms in a run with this `seed`.
    pub(crate) fn seed(&self, seed: u64) -> u64 {
        self.draws.map_or(seed, |number| mix(seed, number))
    }
}
