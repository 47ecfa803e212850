//! Repeats a pair in series after an attempt that looks wrong, and waits for caches and jobs.

use super::attempt::has_failed;
use super::expectation::Effects;
use super::race::Sighted;
use super::serial::{CONTROLS, Order, Serial, Unusable};
use super::snapshot::Snapshot;
use crate::items::store::{Reading, settling};

/// When an item is compared with the controls.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Look {
    /// Again and again, since a cache may be stale.
    UntilRight,
    /// When jobs have had their time.
    AtEnd,
}

impl Serial<'_, '_> {
    /// Returns the state of the subject, or its failing read, if that stays unlike new attempts in the `orders`.
    pub(super) async fn lasting_difference(
        &mut self,
        sighted: &Sighted<'_>,
        orders: &[Order],
        demand: Effects,
        look: Look,
    ) -> Result<Option<Reading<Snapshot>>, Unusable> {
        let mut controls = Vec::new();
        for order in orders.repeat(CONTROLS) {
            controls.extend(self.in_series(sighted.moves, order).await.ok().map(|control| (order, control)));
        }
        let is_complete = controls.len() == orders.len() * CONTROLS;

        // The controls are read at the beginning of the wait, and again when caches and queues have had all their time.
        let waiting = settling(self.target.stores[0]);
        let mut has_states = is_complete && self.renew_states(&controls, sighted.moves).await.is_ok();
        let mut is_over = false;
        let result = loop {
            let state = Snapshot::take(self.target, sighted.subject, sighted.moves).await;
            let may_end = has_states && (is_over || look == Look::UntilRight);
            if may_end && state.as_ref().is_ok_and(|state| self.explains(state, orders, demand)) {
                break Ok(None);
            }
            if is_over {
                // A race that has damaged the whole collection also breaks the attempts in series.
                let is_shown = state.as_ref().map_or_else(|call| has_failed(call), |_| has_states);
                break if is_shown { Ok(Some(state)) } else { Err(Unusable(None)) };
            }

            is_over = !waiting.pause().await;
            if is_over {
                has_states = is_complete && self.renew_states(&controls, sighted.moves).await.is_ok();
            }
        };

        for (_, control) in controls {
            self.target.clean_up(control).await;
        }
        result
    }
}
