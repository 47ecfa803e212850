//! Finds a table that gains more rows at once than in any order in series, although no claim is broken.
//!
//! Two requests that both succeed may rightly leave more history, whatever its table is called. The growth is suspicious if the server
//! refuses the second request in series, or if the table holds the data of a write.

use super::claims::{self, Claim};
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

        let bound = |alone: &Alone, table: &str| {
            let mut claim = claims::once(&alone.trial.whole_effect, table)?;
            if let Claim::Once { growth, .. } = &mut claim {
                // The server may refuse both requests.
                *growth = effects.iter().map(|effect| effect.growth(table)).fold(0, isize::max);
            }
            (self.refuses_repeat && !removes_address(alone) || holds_data(alone, table)).then_some(claim)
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

fn holds_data(alone: &Alone, table: &str) -> bool {
    let is_edit = alone.claims.iter().any(|claim| matches!(claim, Claim::Updated { .. }));
    let has_item = alone.claims.iter().any(|it| matches!(it, Claim::Added { .. }) && it.table() == table);
    has_item && !is_edit || alone.trial.effect.replaces_rows(table)
}
