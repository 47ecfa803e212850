//! The rules that a pair obeys in series, which the fix of its race must keep.
//!
//! A race is a difference from the outcomes in series. An edit that makes those wrong too, such as the removal of a guard, removes the
//! difference and leaves the harm. So a timeline stores these rules. It stores no states, since a fix may add or rename members.

use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};
use sim_world::test_results::TestLog;

use super::moves::{Move, Role, TEXTS};
use super::reports::{check, name_of_part};
use super::serial::{BOTH_ORDERS, Serial};
use super::snapshot::{Aspect, Snapshot, is_of_server};
use crate::items::store::settling;
use crate::plan::pairs::FailedPair;
use crate::plan::pairs::Guarantee::{self, *};

const ALL: [Guarantee; 8] = [
    NoDuplicate,
    KeepsItems,
    StaysDeleted,
    KeepsUpdates,
    SameInBothOrders,
    KeepsEffect,
    RefusesRepeat,
    ActsOnce,
];

/// Makes the check undecided if the `present` pair has `lost` a guarantee of the `stored` one, or has fewer effects.
pub(super) fn compare(stored: Option<&FailedPair>, present: &FailedPair, lost: Option<Guarantee>) {
    let has_fewer_effects = present.effects < stored.and_then(|pair| pair.effects);
    if let Some(lost) = lost.or(has_fewer_effects.then_some(KeepsEffect)) {
        return check().undecided(Reason::Inconclusive, why_lost(present, lost));
    }

    let log = TestLog::of(&Handle::current());
    for guarantee in stored.into_iter().chain([present]).flat_map(|pair| &pair.guarantees) {
        log.has_part(&name_of_part(&present.name, *guarantee));
    }
}

fn why_lost(pair: &FailedPair, guarantee: Guarantee) -> Why {
    let harm = match guarantee {
        // A claim is also lost if the write no longer makes it.
        _ if !pair.writes.is_empty() => "the rows change in another way than before",
        NoDuplicate => "the item is duplicated",
        KeepsItems => "a created item is lost",
        StaysDeleted => "a deleted item is back",
        KeepsUpdates => "an update is lost",
        SameInBothOrders => "the item's values depend on the order",
        KeepsEffect => "an effect of the action is lost",
        RefusesRepeat => "the action succeeds twice",
        ActsOnce => "the action takes effect twice",
    };
    Why::with_help(
        format!("{}: {harm} even one after the other, so the race cannot be seen", pair.name),
        "restore what the requests did one after the other; if the change is intended, delete the timeline",
    )
}

impl Serial<'_, '_> {
    pub(super) fn guarantees(&self, moves: &[Move; 2]) -> Vec<Guarantee> {
        ALL.into_iter().filter(|guarantee| self.obeys(*guarantee, moves) == Some(true)).collect()
    }

    /// Those of the `needed` guarantees that do not hold, even after caches and jobs have had their time.
    pub(super) async fn lost_guarantees(
        &mut self,
        needed: &[Guarantee],
        moves: &[Move; 2],
    ) -> Vec<Guarantee> {
        let mut lost = needed.to_vec();
        lost.retain(|guarantee| self.obeys(*guarantee, moves) == Some(false));
        if lost.is_empty() {
            return lost;
        }

        let mut controls = Vec::new();
        for order in BOTH_ORDERS {
            controls.extend(self.in_series(moves, order).await.ok().map(|control| (order, control)));
        }
        let waiting = settling(self.target.stores[0]);
        while waiting.pause().await {}

        // Attempts at once are first read without that wait, so they need the early states.
        let early_states = self.states.clone();
        if self.renew_states(&controls, moves).await.is_ok() {
            lost.retain(|guarantee| self.obeys(*guarantee, moves) == Some(false));
        }
        self.states = early_states;

        for (_, control) in controls {
            self.target.clean_up(control).await;
        }
        lost
    }

    /// `None` if `guarantee` says nothing about such a pair.
    fn obeys(&self, guarantee: Guarantee, moves: &[Move; 2]) -> Option<bool> {
        let states @ [forward, backward] = BOTH_ORDERS.map(|order| &self.states[order]);
        let values = states.iter().flat_map(|state| &state.values);
        let mut copies = values.filter(|(key, _)| key.aspect == Aspect::Copies).map(|(_, count)| count);

        Some(match (guarantee, moves.each_ref().map(|own| own.role)) {
            (StaysDeleted, [_, Role::Delete]) => copies.all(|count| count == "0"),
            (_, [_, Role::Delete]) => return None,
            (NoDuplicate, _) => copies.all(|count| count == "0" || count == "1"),
            (KeepsItems, _) => copies.all(|count| count != "0"),
            (KeepsUpdates, [Role::Update, Role::Update]) => states.into_iter().all(has_both_updates),
            // An update that follows the action may be refused.
            (KeepsUpdates, [Role::Action, Role::Update]) => has_other_text(backward, self.initial.as_ref()?),
            (SameInBothOrders, [Role::Action | Role::Read, Role::Update] | [Role::Create, _]) => {
                let differs = has_other_text(forward, backward) || has_other_text(backward, forward);
                self.refuses_second || !differs
            }
            // Only an update that follows the action can undo it.
            (KeepsEffect, [Role::Action, Role::Update]) => self.has_effect(forward),
            (RefusesRepeat, [Role::Action, Role::Action]) => self.refuses_second,
            (ActsOnce, [Role::Action, Role::Action]) => self.acts_once,
            _ => return None,
        })
    }

    fn has_effect(&self, state: &Snapshot) -> bool {
        let mut changed = self.initial.iter().flat_map(|initial| initial.differences(state));
        changed.any(|key| is_of_server(key, &state.values[key]) && !self.varying.contains(key))
    }
}

fn has_both_updates(state: &Snapshot) -> bool {
    TEXTS.iter().all(|text| state.values.values().any(|value| value.contains(text)))
}

/// Whether `state` has a text of the client that `other` lacks.
fn has_other_text(state: &Snapshot, other: &Snapshot) -> bool {
    other.differences(state).any(|key| key.aspect != Aspect::Copies && !is_of_server(key, &state.values[key]))
}
