//! What the state after two requests at once must have in common with one after the same requests in series.

use super::serial::{BOTH_ORDERS, Order, Serial};
use super::snapshot::{Key, Snapshot, is_doubled, is_of_server};

/// What is demanded of the members that an action changes. They may be random, and two actions may share one run.
#[derive(Copy, Clone)]
pub(super) enum Effects {
    Ignored,
    /// An action has succeeded twice that does so once in series. They must be as after one.
    Once,
    /// Such an action was refused the second time. No number may have changed by twice as much as after one.
    NotDoubled,
    /// An action and an update have succeeded. They must not all be as before.
    Kept,
    /// An action that may be repeated has succeeded twice. Those that are numbers should be as after both.
    Counted,
}

impl Serial<'_, '_> {
    /// What `state` must have in common with the outcome of `order`.
    pub(super) fn expected(&self, order: Order, state: &Snapshot, demand: Effects) -> Snapshot {
        let mut expected = self.states[order].clone();
        expected.values.retain(|key, _| !self.varying.contains(key));

        let initial = |key: &Key| self.initial.as_ref().and_then(|initial| initial.values.get(key));
        let is_effect = |key: &Key, value: &String| is_of_server(key, value) && initial(key) != Some(value);
        let mut effects = expected.values.iter().filter(|(key, value)| is_effect(key, value));
        let compares_effects = match demand {
            Effects::Ignored => false,
            Effects::Once | Effects::NotDoubled | Effects::Counted => true,
            Effects::Kept => effects.all(|(key, _)| state.values.get(key) == initial(key)),
        };

        let is_compared = |key: &Key, value: &String| {
            let is_exempt = match demand {
                Effects::Counted => value.parse::<f64>().is_err(),
                Effects::NotDoubled => !is_doubled([initial(key), Some(value), state.values.get(key)]),
                _ => false,
            };
            compares_effects && is_effect(key, value) && !is_exempt
        };
        expected.values.retain(|key, value| !is_of_server(key, value) || is_compared(key, value));
        expected
    }

    pub(super) fn explains(&self, state: &Snapshot, orders: &[Order], demand: Effects) -> bool {
        let mut known = orders.iter().filter(|order| self.states.contains_key(*order));
        known.any(|order| state.differences(&self.expected(order, state, demand)).next().is_none())
    }
}

/// A request that was not acknowledged may be missing.
pub(super) fn possible_orders([has_first, has_second]: [bool; 2]) -> Vec<Order> {
    let shorter: [(Order, bool); 3] =
        [(&[0], !has_second), (&[1], !has_first), (&[], !has_first && !has_second)];
    let possible = shorter.into_iter().filter(|(_, is_possible)| *is_possible).map(|(order, _)| order);
    BOTH_ORDERS.into_iter().chain(possible).collect()
}
