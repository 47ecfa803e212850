//! Finds a table that gains more rows at once than in any order in series, although no claim is broken.
//!
//! Two requests that both succeed may rightly leave more history, whatever its table is called. The growth is suspicious if the server
//! refuses the second request in series, if the table holds the data of a write, or if other data differs too.

use super::claims::{self, Claim};
use super::differences;
use super::sent::Stored;
use super::trials::{Alone, Trial};
use crate::plan::markers::has_marker;
use crate::writes::effect::Effect;

/// What a pair does without a race.
pub(super) struct Usual<'a> {
    pub(super) alone: &'a [&'a Alone],
    pub(super) in_series: &'a [Trial],
    pub(super) refuses_repeat: bool,
}

impl Usual<'_> {
    /// A claim that every outcome without a race keeps, and that `at_once` breaks.
    pub(super) fn broken_by(&self, at_once: &Trial) -> Option<Claim> {
        let trials = self.alone.iter().map(|alone| &alone.trial).chain(self.in_series);
        let effects = Vec::from_iter(trials.map(|trial| &trial.whole_effect));

        // A server can ignore a repetition without a sign. A counter beside the table then shows that it has not.
        let in_series = Vec::from_iter(self.in_series.iter().map(|trial| &trial.effect));
        let changes_data = !differences::tables(&at_once.effect, &in_series).is_empty()
            && self.alone.iter().all(|alone| !is_edit(alone));

        let bound = |alone: &Alone, table: &str| {
            let mut claim = claims::once(&alone.trial.whole_effect, table)?;
            if let Claim::Once { growth, .. } = &mut claim {
                // The server may refuse both requests.
                *growth = effects.iter().map(|effect| effect.growth(table)).fold(0, isize::max);
            }
            let has_rule = (self.refuses_repeat || changes_data) && !removes_address(alone);
            (has_rule || holds_data(alone, table)).then_some(claim)
        };

        let mut bounds = self.alone.iter().flat_map(|alone| {
            alone.trial.whole_effect.tables().into_iter().filter_map(move |table| bound(alone, table))
        });
        bounds.find(|claim| !self.in_series.is_empty() && !claim.holds(&at_once.whole_effect))
    }
}

/// Whether the write inserts rows into a table that no claim against duplicates among `claims` watches.
pub(super) fn has_unclaimed_rows<'a>(
    whole: &Effect,
    claims: impl Iterator<Item = &'a Claim> + Clone,
) -> bool {
    let is_claimed = |table| claims.clone().any(|it| matches!(it, Claim::Once { .. }) && it.table() == table);
    whole.rows.iter().any(|row| row.is_inserted() && !is_claimed(row.id.table.as_str()))
}

/// Whether the write deletes or renames its item. A repetition then only misses that item, and no rule refuses it.
fn removes_address(alone: &Alone) -> bool {
    alone.claims.iter().any(|claim| match claim {
        Claim::Deleted { .. } | Claim::MarkedDeleted { .. } => true,
        Claim::Updated { value: Stored::Part(text), .. } => has_marker(text),
        _ => false,
    })
}

fn is_edit(alone: &Alone) -> bool {
    alone.claims.iter().any(|claim| matches!(claim, Claim::Updated { .. }))
}

fn holds_data(alone: &Alone, table: &str) -> bool {
    let has_item = alone.claims.iter().any(|it| matches!(it, Claim::Added { .. }) && it.table() == table);
    has_item && !is_edit(alone) || alone.trial.effect.replaces_rows(table)
}
