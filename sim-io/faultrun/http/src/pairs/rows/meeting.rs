//! Pairs each write with itself, and with the writes that share one of its rows. That keeps about a tenth of all pairs.

use std::collections::BTreeMap;

use crate::context::database::Table;
use crate::plan::markers::has_marker;
use crate::plan::{has_word, noun};
use crate::writes::effect::{Effect, WrittenRow};
use crate::writes::write::Write;

/// A column or a value with one of these words marks its row as deleted.
pub(super) const DELETED: &str = "deleted removed trashed discarded";
/// A delete may only change a column with one of these words.
pub(super) const SWITCHES: &str = "active status state archived hidden";

/// The places of the two `writes` of each pair, the most promising first.
pub(super) fn pairs(writes: &[Write]) -> Vec<[usize; 2]> {
    let mut mixed = Vec::new();
    // The pairs of one table mostly have one cause, so the tables take turns.
    let mut turns = BTreeMap::<_, usize>::new();

    for second in 0..writes.len() {
        for first in 0..second {
            let effects = [first, second].map(|place| &writes[place].effect);
            let Some(table) = main_table(shared_rows(effects)) else { continue };

            // The first attempt lets the second request overtake the first, which is how a delete gets undone.
            let deletes = effects.map(|effect| effect.changed().any(WrittenRow::is_deleted));
            let pair = if deletes == [true, false] { [second, first] } else { [first, second] };

            let turn = turns.entry((&table.name, deletes.iter().filter(|it| **it).count())).or_default();
            *turn += 1;
            mixed.push((deletes == [true; 2], *turn, pair));
        }
    }

    mixed.sort_unstable();
    let alike = (0..writes.len()).map(|place| [place; 2]);
    let mut pairs = Vec::from_iter(alike.chain(mixed.into_iter().map(|(.., pair)| pair)));
    pairs.sort_by_key(|pair| pair.iter().any(|place| writes[*place].is_of_admin()));
    pairs
}

/// The rows that both write. Without any, those that one deletes while the other refers to them.
pub(super) fn shared_rows([one, other]: [&Effect; 2]) -> Vec<&WrittenRow> {
    let is_shared = |row: &&WrittenRow| {
        // One that only sets a time may still write back all that it has read.
        let theirs = other.row(&row.id).filter(|theirs| theirs.base.is_some() && row.base.is_some());
        theirs.is_some_and(|theirs| row.is_substantial() || theirs.is_substantial())
    };
    let mut rows = Vec::from_iter(one.rows.iter().filter(is_shared));

    if rows.is_empty() {
        for (deleter, user) in [(one, other), (other, one)] {
            let is_needed = |parent: &&WrittenRow| user.changed().any(|child| refers_to(child, parent));
            rows.extend(deleter.changed().filter(|row| may_be_deleted(row)).filter(is_needed));
        }
    }
    rows
}

fn may_be_deleted(row: &WrittenRow) -> bool {
    row.is_deleted()
        || row.updates().any(|(column, ..)| has_word(column, DELETED) || has_word(column, SWITCHES))
}

fn refers_to(child: &WrittenRow, parent: &WrittenRow) -> bool {
    let mut cells = child.now().into_iter().flatten();
    cells.any(|(column, value)| {
        parent.id.key.values().eq([value]) && names(&child.table, column, &parent.table)
    })
}

/// Whether `column` of `table` has ids of the `other` table. Many applications declare no foreign keys.
fn names(table: &Table, column: &str, other: &Table) -> bool {
    let is_declared = table.references.iter().any(|(own, target)| own == column && *target == other.name);
    let stem = column.strip_suffix("_id").or(column.strip_suffix("Id")).filter(|stem| !stem.is_empty());
    is_declared || stem.is_some_and(|stem| noun(&other.name).ends_with(&noun(stem)))
}

/// The table after which a finding about `rows` is named: that of a new item with our text, or else one on which the others depend.
pub(super) fn main_table<'a>(rows: impl IntoIterator<Item = &'a WrittenRow>) -> Option<&'a Table> {
    let mut samples = Vec::<&WrittenRow>::new();
    for row in rows {
        if samples.iter().all(|known| known.id.table != row.id.table) {
            samples.push(row);
        }
    }

    let depends_on = |child: &WrittenRow, parent: &WrittenRow| {
        let mut columns = child.base.as_ref().or(child.now()).into_iter().flat_map(|row| row.keys());
        child.id.table != parent.id.table && columns.any(|column| names(&child.table, column, &parent.table))
    };
    let rank = |row: &&&WrittenRow| {
        let has_parent = samples.iter().any(|other| depends_on(row, other));
        let has_child = samples.iter().any(|other| depends_on(other, row));
        let mut values = row.now().into_iter().flat_map(|now| now.values().flatten());
        let is_new_item = row.is_added() && values.any(|value| has_marker(value));
        (!is_new_item, !has_child, has_parent)
    };
    samples.iter().min_by_key(rank).map(|row| &*row.table)
}
