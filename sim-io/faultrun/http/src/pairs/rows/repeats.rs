//! Decides from a write that was sent twice in series whether it may take effect only once.

use super::amounts::{lacks_step, steps};
use super::claims::Claim;
use crate::plan::{has_word, noun, words_of};
use crate::writes::effect::{Effect, is_time};

/// A write alone, and twice in series.
pub(super) struct Repeat<'a> {
    pub(super) claims: &'a [Claim],
    pub(super) once: &'a Effect,
    pub(super) twice: &'a Effect,
}

impl Repeat<'_> {
    /// Whether the second request has left the subject of `claim` alone.
    pub(super) fn keeps(&self, claim: &Claim) -> bool {
        let is_stored_again =
            |it: &Claim| matches!(it, Claim::Added { table, .. } if self.adds_to(Some(table)));
        match claim {
            Claim::Once { table, .. } if self.replaces(table) => true,
            Claim::Once { needs_replacement: true, .. } => false,
            Claim::Once { table, .. } => {
                !self.adds_to(Some(table)) && !self.claims.iter().any(is_stored_again)
            }
            Claim::Moved { row, column, most } => steps(self.twice, row, column) == *most,
            _ => true,
        }
    }

    /// Whether `claim` counts only if the answer to the second request is a refusal.
    ///
    /// A server often ignores a second vote without a word. If a write sets a state, though, the row that it adds is its history,
    /// unless that is worth something.
    pub(super) fn needs_refusal(&self, claim: &Claim) -> bool {
        let is_ignored = !self.adds_to(None) && !sets_state(self.once);
        matches!(claim, Claim::Once { table, .. } if !is_ignored && !is_valuable(table) && !self.replaces(table))
    }

    /// The table and the column of an amount that the same requests have moved too seldom `at_once`.
    pub(super) fn unmoved_amount(&self, at_once: &Effect) -> Option<(&str, &str)> {
        self.claims.iter().find_map(|claim| {
            let Claim::Moved { row, column, .. } = claim else { return None };
            lacks_step([self.once, self.twice, at_once], row, column).then_some((&*row.table, &**column))
        })
    }

    /// Whether the second request inserts into `table`, or into any table.
    fn adds_to(&self, table: Option<&str>) -> bool {
        let inserts = |effect: &Effect| {
            let inserts = effect.changes.iter().filter(|change| change.before.is_none());
            inserts.filter(|change| table.is_none_or(|table| table == change.table.name)).count()
        };
        inserts(self.twice) > inserts(self.once)
    }

    /// Whether the second request deletes the rows that the first has inserted into `table`, and inserts as many.
    fn replaces(&self, table: &str) -> bool {
        self.adds_to(Some(table)) && self.twice.inserted(table).count() == self.once.inserted(table).count()
    }
}

fn is_valuable(table: &str) -> bool {
    const GOODS: &str = "order payment payout refund invoice charge credit transaction transfer reward redemption booking \
        reservation ticket shipment subscription membership member";

    words_of(table).last().is_some_and(|last| GOODS.split(' ').any(|known| noun(known) == noun(last)))
}

/// Whether `effect` changes more of the existing rows than their counters and times.
fn sets_state(effect: &Effect) -> bool {
    const STATES: &str = "status state is done closed completed archived published read active enabled";

    let is_state = |(column, _, new): (&str, _, Option<&str>)| {
        let is_number = new.is_some_and(|value| value.parse::<f64>().is_ok());
        !is_time(column) && (!is_number || has_word(column, STATES))
    };
    effect.changed().any(|row| row.updates().any(is_state))
}
