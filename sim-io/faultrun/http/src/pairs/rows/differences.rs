//! Finds the tables that end unlike in series although no claim is broken. The report lists them as notes.

use std::collections::{BTreeMap, BTreeSet};

use crate::plan::has_word;
use crate::writes::effect::{Effect, RowId, is_time};

/// A longer value may be a time or a token, which differs in each trial.
const LONGEST_STEADY_VALUE: usize = 7;

pub(super) fn tables<'a>(at_once: &'a Effect, in_series: &[&'a Effect]) -> BTreeSet<&'a str> {
    let rows = in_series.iter().copied().chain([at_once]).flat_map(Effect::changed);
    let mut tables = BTreeSet::from_iter(rows.map(|row| row.id.table.as_str()));

    tables.retain(|table| in_series.iter().all(|other| outline(other, table) != outline(at_once, table)));
    tables
}

/// What differs in `table`, as in "in `views`".
pub(super) fn in_words(at_once: &Effect, in_series: &Effect, table: &str) -> String {
    let [(growth, updates), (usual_growth, usual)] =
        [at_once, in_series].map(|effect| outline(effect, table));
    match updates.keys().chain(usual.keys()).find(|cell| updates.get(cell) != usual.get(cell)) {
        Some((_, column)) if growth == usual_growth => format!("in `{column}`"),
        _ => format!("with {growth:+} rows in place of {usual_growth:+}"),
    }
}

/// Whether some table has gained more rows by `one` effect than by the `other`.
pub(super) fn has_more_rows(one: &Effect, other: &Effect) -> bool {
    one.changed().any(|row| one.growth(&row.id.table) > other.growth(&row.id.table))
}

/// For each updated cell, its new value, if that is the same in each trial.
type Updates<'a> = BTreeMap<(&'a RowId, &'a str), Option<&'a str>>;

fn outline<'a>(effect: &'a Effect, table: &str) -> (isize, Updates<'a>) {
    let mut updates = Updates::new();
    for row in effect.changed().filter(|row| row.id.table == table) {
        for (column, _, new) in row.updates().filter(|(column, ..)| !is_time(column)) {
            let is_steady = |value: &&str| value.len() <= LONGEST_STEADY_VALUE && !has_word(column, "id");
            updates.insert((&row.id, column), new.filter(is_steady));
        }
    }
    (effect.growth(table), updates)
}
