//! What some requests have done to the rows of the base.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::context::database::{Row, RowChange, Table};
use crate::plan::words_of;

#[derive(Clone, Default)]
pub(crate) struct Effect {
    /// Each row that was written, in the order of the first writes. It may have its old values again.
    pub(crate) rows: Vec<WrittenRow>,
    pub(crate) changes: Vec<RowChange>,
}

#[derive(Clone)]
pub(crate) struct WrittenRow {
    pub(crate) table: Rc<Table>,
    pub(crate) id: RowId,
    /// `None` if the base lacks the row.
    pub(crate) base: Option<Row>,
    /// Its values after each write, or `None` after a delete.
    pub(crate) versions: Vec<Option<Row>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct RowId {
    pub(crate) table: String,
    pub(crate) key: Row,
}

impl RowId {
    pub(crate) fn of(table: &Table, row: &Row) -> Self {
        let mut key = row.clone();
        key.retain(|column, _| table.key.is_empty() || table.key.contains(column));
        Self { table: table.name.clone(), key }
    }
}

impl Effect {
    pub(crate) fn new(changes: Vec<RowChange>) -> Self {
        let mut rows = Vec::<WrittenRow>::new();
        // For the id and the presence of a row, its places in `rows`. A table without a key can have equal rows.
        let mut places = BTreeMap::<(RowId, bool), Vec<usize>>::new();

        for RowChange { table, before, after, .. } in &changes {
            let Some(values) = before.as_ref().or(after.as_ref()) else { continue };
            let id = RowId::of(table, values);
            let known = places.get_mut(&(id.clone(), before.is_some())).and_then(Vec::pop);
            let place = known.unwrap_or_else(|| {
                rows.push(WrittenRow {
                    table: table.clone(),
                    id,
                    base: before.clone(),
                    versions: Vec::new(),
                });
                rows.len() - 1
            });

            rows[place].versions.push(after.clone());
            let new_id = RowId::of(table, after.as_ref().unwrap_or(values));
            places.entry((new_id, after.is_some())).or_default().push(place);
        }
        Self { rows, changes }
    }

    /// The part that concerns the tables whose names are kept.
    pub(crate) fn of_tables(&self, is_kept: impl Fn(&str) -> bool) -> Self {
        let mut tables = self.tables();
        tables.retain(|table| is_kept(table));

        Self {
            rows: self.rows.iter().filter(|row| tables.contains(&*row.id.table)).cloned().collect(),
            changes: self.changes.iter().filter(|it| tables.contains(&*it.table.name)).cloned().collect(),
        }
    }

    pub(crate) fn tables(&self) -> BTreeSet<&str> {
        self.rows.iter().map(|row| row.id.table.as_str()).collect()
    }

    /// The rows that were inserted into `table`, and are still there.
    pub(crate) fn inserted<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a WrittenRow> {
        self.rows.iter().filter(move |row| row.id.table == table && row.is_inserted())
    }

    /// Whether it has deleted rows of `table`, and has inserted others.
    pub(crate) fn replaces_rows(&self, table: &str) -> bool {
        let has_delete = self.changes.iter().any(|it| it.table.name == table && it.after.is_none());
        has_delete && self.inserted(table).next().is_some()
    }

    /// The rows that differ from the base.
    pub(crate) fn changed(&self) -> impl Iterator<Item = &WrittenRow> {
        self.rows.iter().filter(|row| row.now() != row.base.as_ref())
    }

    /// The number of rows that `table` has gained.
    pub(crate) fn growth(&self, table: &str) -> isize {
        let rows = self.rows.iter().filter(|row| row.id.table == table);
        rows.map(|row| isize::from(row.is_added()) - isize::from(row.is_deleted())).sum()
    }

    pub(crate) fn row(&self, id: &RowId) -> Option<&WrittenRow> {
        self.rows.iter().find(|row| row.id == *id)
    }

    /// Whether it has done more than to set times, as a request does that only notes when its user was last seen.
    pub(crate) fn is_write(&self) -> bool {
        self.changed().any(WrittenRow::is_substantial)
    }
}

impl WrittenRow {
    pub(crate) fn now(&self) -> Option<&Row> {
        self.versions.last()?.as_ref()
    }

    pub(crate) fn is_added(&self) -> bool {
        self.base.is_none() && self.now().is_some()
    }

    /// Also true for a row that has the key of a deleted one.
    pub(crate) fn is_inserted(&self) -> bool {
        self.now().is_some() && (self.base.is_none() || self.versions.contains(&None))
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.base.is_some() && self.now().is_none()
    }

    /// The columns of an updated row that have other values, each with the old and the new one.
    pub(crate) fn updates(&self) -> impl Iterator<Item = (&str, Option<&str>, Option<&str>)> {
        let both = self.base.iter().zip(self.now());
        let cells = both.flat_map(|(base, now)| {
            now.iter().map(|(column, value)| (column.as_str(), value_of(base, column), value.as_deref()))
        });
        cells.filter(|(_, old, new)| old != new)
    }

    pub(crate) fn is_substantial(&self) -> bool {
        let is_later_time = |column: &str, old: Option<&str>| old.is_some() && is_time(column);
        self.is_added()
            || self.is_deleted()
            || self.updates().any(|(column, old, _)| !is_later_time(column, old))
    }
}

pub(crate) fn value_of<'a>(row: &'a Row, column: &str) -> Option<&'a str> {
    row.get(column)?.as_deref()
}

/// Whether `column` says when its row was last changed or used.
pub(crate) fn is_time(column: &str) -> bool {
    const WORDS: [&str; 11] = [
        "updated",
        "modified",
        "changed",
        "touched",
        "seen",
        "accessed",
        "activity",
        "used",
        "mtime",
        "timestamp",
        "lastseen",
    ];

    let words = words_of(column);
    let has = |list: &[&str]| words.iter().any(|word| list.contains(&word.as_str()));
    let is_flag = matches!(column, "used" | "seen") || has(&["is", "count", "times"]);
    !is_flag && (has(&WORDS) || (has(&["last"]) && has(&["login", "active", "at", "on", "time", "date"])))
}
