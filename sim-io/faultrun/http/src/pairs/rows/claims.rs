//! What a write has done alone, and what another request must therefore not undo or repeat.

use std::collections::BTreeSet;

use super::amounts::{is_amount, steps};
use super::meeting::{DELETED, SWITCHES, main_table};
use super::sent::{SentValues, Stored};
use crate::context::database::Row;
use crate::plan::has_word;
use crate::plan::markers::markers_in;
use crate::plan::pairs::Guarantee;
use crate::writes::effect::{Effect, RowId, WrittenRow, value_of};

/// A second row with another value in such a column records a refusal, and is no duplicate.
const OUTCOMES: &str = "status state result outcome success succeeded failed rejected";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Claim {
    /// The row is gone, and no new row of its table has its `markers`.
    Deleted {
        row: RowId,
        markers: BTreeSet<String>,
    },
    /// The column no longer has the value of a `living` row.
    MarkedDeleted {
        row: RowId,
        column: String,
        living: Option<String>,
    },
    Updated {
        row: RowId,
        column: String,
        value: Stored,
    },
    /// Some row of the table has the value.
    Added {
        table: String,
        value: Stored,
    },
    /// The table grows by at most so many rows if the write is repeated.
    Once {
        table: String,
        growth: isize,
        outcomes: BTreeSet<Row>,
        /// It counts only if a repetition replaces the rows. Otherwise they are the record of an edit or a delete.
        needs_replacement: bool,
    },
    /// A number moves at most so many times if the write is repeated.
    Moved {
        row: RowId,
        column: String,
        most: usize,
    },
}

/// The claims of a write with this `effect`, those about its main table first.
pub(super) fn of(effect: &Effect, sent: &SentValues) -> Vec<Claim> {
    let mut claims = Vec::new();
    for written in &effect.rows {
        let once = once(effect, &written.id.table).filter(|_| written.is_inserted());
        let is_changed = written.now() != written.base.as_ref();
        let others = if is_changed { of_row(written, effect, sent) } else { Vec::new() };

        for claim in once.into_iter().chain(others) {
            if !claims.contains(&claim) {
                claims.push(claim);
            }
        }
    }

    // A copy of a sent value may be stale without harm.
    let fits = Vec::from_iter(claims.iter().filter_map(|claim| claim.fit(effect, sent)));
    let is_copy = |(value, own)| fits.iter().any(|(other, fit)| *other == value && *fit > own);
    claims.retain(|claim| !claim.fit(effect, sent).is_some_and(is_copy));

    // A write that stores something deletes only what it has used up or outdated, such as a token or an entry of a cache.
    if !sent.is_delete
        && claims.iter().any(|claim| matches!(claim, Claim::Updated { .. } | Claim::Added { .. }))
    {
        claims.retain(|claim| !matches!(claim, Claim::Deleted { .. }));
    }

    // The rows that an edit or a delete adds only record it.
    let is_edit =
        claims.iter().any(|claim| matches!(claim, Claim::Updated { .. } | Claim::MarkedDeleted { .. }));
    for claim in &mut claims {
        if let Claim::Once { needs_replacement, .. } = claim {
            *needs_replacement |= is_edit || sent.is_delete;
        }
    }

    let is_claimed = |row: &&WrittenRow| {
        claims.iter().any(|claim| claim.table() == row.id.table && !claim.needs_replacement())
    };
    let main = main_table(effect.changed().filter(is_claimed));

    // A row that belongs to no other, and goes together with an item, is an entry of a cache.
    let is_cached = |id: &RowId| {
        let is_aside = main.is_some_and(|main| main.name != id.table);
        is_aside && effect.row(id).is_some_and(|row| !has_references(row))
    };
    claims.retain(|claim| !matches!(claim, Claim::Deleted { row, .. } if is_cached(row)));
    claims.sort_by_key(|claim| main.is_none_or(|main| main.name != claim.table()));
    claims
}

/// The claim that `table` grows no more than by `effect`. `None` unless that has inserted a row with contents.
pub(super) fn once(effect: &Effect, table: &str) -> Option<Claim> {
    let new_rows = || effect.inserted(table).filter_map(|row| Some((row, row.now()?)));
    let growth = effect.growth(table);

    new_rows().any(|(written, new)| !is_mere_stamp(written, new)).then(|| Claim::Once {
        table: table.to_owned(),
        growth,
        outcomes: new_rows().map(|(_, new)| outcome_of(new)).collect(),
        needs_replacement: growth <= 0,
    })
}

fn has_references(written: &WrittenRow) -> bool {
    let mut columns = written.base.iter().flat_map(Row::keys);
    !written.table.references.is_empty() || columns.any(|it| it.ends_with("_id") || it.ends_with("Id"))
}

fn of_row(written: &WrittenRow, effect: &Effect, sent: &SentValues) -> Vec<Claim> {
    let table = &written.id.table;

    match (&written.base, written.now()) {
        // Many edits delete the children of their item, and insert them again.
        (Some(_), None) if rows_of(effect, table).any(WrittenRow::is_added) => Vec::new(),
        (Some(base), None) => {
            // A request may only mark its row, and leave the delete to a job.
            let first = WrittenRow { versions: written.versions[..1].to_vec(), ..written.clone() };
            let mut claims = if first.is_deleted() { Vec::new() } else { of_row(&first, effect, sent) };
            claims.retain(|claim| matches!(claim, Claim::MarkedDeleted { .. }));

            claims.insert(0, Claim::Deleted { row: written.id.clone(), markers: markers_of(base) });
            claims
        }
        (None, Some(new)) => {
            let mut values = sent.markers().map(|marker| Stored::Part(marker.to_owned()));
            let value = values.find(|value| has(new, value));
            Vec::from_iter(value.map(|value| Claim::Added { table: table.clone(), value }))
        }
        _ => {
            let claim = |(name, old, new): (&str, Option<&str>, Option<&str>)| {
                let row = written.id.clone();
                let column = name.to_owned();
                let is_set = !matches!(new, None | Some("" | "0" | "f" | "false"));
                let is_marked = (is_set && has_word(name, DELETED))
                    || new.is_some_and(|it| DELETED.split(' ').any(|word| it.eq_ignore_ascii_case(word)));
                let is_switched_off = sent.is_delete && has_word(name, SWITCHES);

                if is_marked || is_switched_off {
                    Some(Claim::MarkedDeleted { row, column, living: old.map(str::to_owned) })
                } else if let Some(value) = sent.stored_in(name, old, new) {
                    Some(Claim::Updated { row, column, value })
                } else {
                    let most = steps(effect, &row, name);
                    is_amount(name, old, new).then_some(Claim::Moved { row, column, most })
                }
            };
            written.updates().filter_map(claim).collect()
        }
    }
}

impl Claim {
    /// Whether only the same write can break it.
    pub(super) fn is_about_repeats(&self) -> bool {
        matches!(self, Self::Once { .. } | Self::Moved { .. })
    }

    pub(super) fn needs_replacement(&self) -> bool {
        matches!(self, Self::Once { needs_replacement: true, .. })
    }

    /// The text that it is about, with the best [`SentValues::fit`] of its cells.
    fn fit(&self, effect: &Effect, sent: &SentValues) -> Option<(Stored, (bool, bool))> {
        let (own, value) = match self {
            Self::Updated { column, value: value @ Stored::Part(_), .. } => (Some(column), value),
            Self::Added { value, .. } => (None, value),
            _ => return None,
        };
        let cells = effect.rows.iter().filter(|row| self.concerns(row)).filter_map(WrittenRow::now).flatten();
        let cells = cells
            .filter(|(column, cell)| own.is_none_or(|own| own == *column) && value.is_in(cell.as_deref()));
        let best = cells.filter_map(|(column, cell)| Some(sent.fit(column, cell.as_ref()?))).max()?;
        Some((value.clone(), best))
    }

    pub(super) fn table(&self) -> &str {
        match self {
            Self::Deleted { row, .. }
            | Self::MarkedDeleted { row, .. }
            | Self::Updated { row, .. }
            | Self::Moved { row, .. } => &row.table,
            Self::Added { table, .. } | Self::Once { table, .. } => table,
        }
    }

    pub(super) fn guarantee(&self) -> Guarantee {
        match self {
            Self::Deleted { .. } | Self::MarkedDeleted { .. } => Guarantee::StaysDeleted,
            Self::Updated { .. } => Guarantee::KeepsUpdates,
            Self::Added { .. } => Guarantee::KeepsItems,
            Self::Once { .. } => Guarantee::NoDuplicate,
            Self::Moved { .. } => Guarantee::ActsOnce,
        }
    }

    /// Whether the claim is about the row `written`.
    pub(super) fn concerns(&self, written: &WrittenRow) -> bool {
        let is_in_table = written.id.table == self.table();
        match self {
            Self::Deleted { row, markers } => {
                let is_copy =
                    written.is_added() && written.now().is_some_and(|new| markers_of(new) == *markers);
                written.id == *row || (is_in_table && is_copy && !markers.is_empty())
            }
            Self::MarkedDeleted { row, .. } | Self::Updated { row, .. } | Self::Moved { row, .. } => {
                written.id == *row
            }
            Self::Added { value, .. } => {
                is_in_table && written.versions.iter().flatten().any(|row| has(row, value))
            }
            Self::Once { .. } => is_in_table && written.is_inserted(),
        }
    }

    pub(super) fn holds(&self, effect: &Effect) -> bool {
        let mut finals = effect.rows.iter().filter(|row| self.concerns(row)).map(WrittenRow::now).peekable();
        match self {
            Self::Once { table, growth: most, outcomes, .. } => {
                let refusals = finals.flatten().filter(|row| !outcomes.contains(&outcome_of(row))).count();
                effect.growth(table) - refusals as isize <= *most
            }
            Self::Moved { row, column, most } => steps(effect, row, column) <= *most,
            Self::Added { .. } => finals.any(|row| self.is_met_by(row)),
            // A row that was not written still has the values of the base.
            _ => finals.peek().is_some() && finals.all(|row| row.is_none() || self.is_met_by(row)),
        }
    }

    /// Whether the claim was true at some time. That proves that the server has not refused the write.
    pub(super) fn was_committed(&self, effect: &Effect) -> bool {
        let mut versions = effect.rows.iter().filter(|row| self.concerns(row)).flat_map(|row| &row.versions);
        versions.any(|row| self.is_met_by(row.as_ref()))
    }

    fn is_met_by(&self, version: Option<&Row>) -> bool {
        let Some(row) = version else { return matches!(self, Self::Deleted { .. }) };
        match self {
            Self::Deleted { .. } => false,
            Self::MarkedDeleted { column, living, .. } => value_of(row, column) != living.as_deref(),
            Self::Updated { column, value, .. } => value.is_in(value_of(row, column)),
            Self::Added { value, .. } => has(row, value),
            Self::Once { .. } | Self::Moved { .. } => true,
        }
    }
}

/// Whether the `new` row has only its id and times, as that which numbers the versions of a history.
fn is_mere_stamp(written: &WrittenRow, new: &Row) -> bool {
    let is_stamp = |column: &str| column == "id" || column.ends_with("_at");
    let has_contents = new.iter().any(|(column, value)| value.is_some() && !is_stamp(column));
    !has_contents && written.table.references.is_empty() && markers_of(new).is_empty()
}

fn outcome_of(row: &Row) -> Row {
    let cells = row
        .iter()
        .filter(|(column, _)| has_word(column, OUTCOMES) && !has_word(column, "at on time date id token"));
    cells.map(|(column, value)| (column.clone(), value.clone())).collect()
}

fn rows_of<'a>(effect: &'a Effect, table: &'a str) -> impl Iterator<Item = &'a WrittenRow> {
    effect.rows.iter().filter(move |row| row.id.table == table)
}

fn has(row: &Row, value: &Stored) -> bool {
    row.values().any(|cell| value.is_in(cell.as_deref()))
}

fn markers_of(row: &Row) -> BTreeSet<String> {
    row.values().flatten().flat_map(|cell| markers_in(cell)).map(str::to_owned).collect()
}
