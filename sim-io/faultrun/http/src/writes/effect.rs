//! What some requests have done to the rows of the base.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::context::database::{Row, RowChange, Table};
use crate::plan::{noun, words_of};

/// Tables with one of these words at the end of their names are about other rows, or about the server. Applications repeat or lose
/// their rows without harm.
const BOOKKEEPING: &str = "session cache log logentry history audit trail journal activity event version revision change \
    notification job queue outbox stat statistic counter visit attempt bucket tokenbucket throttle lock";
/// These words say the same wherever they stand, as in `journal_details`.
const BOOKKEEPING_ANYWHERE: [&str; 7] = ["histor", "audit", "journal", "cache", "queue", "changelog", "fts"];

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

    /// Leaves out sessions, logs and the like, unless one of the `paths` of the requests names them.
    pub(crate) fn without_bookkeeping(mut self, paths: &[&str]) -> Self {
        let mut tables = BTreeSet::from_iter(self.rows.iter().map(|row| row.id.table.clone()));
        tables.retain(|table| !is_bookkeeping(table, paths));

        self.rows.retain(|row| tables.contains(&row.id.table));
        self.changes.retain(|change| tables.contains(&change.table.name));
        self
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

fn is_bookkeeping(table: &str, paths: &[&str]) -> bool {
    let is_named =
        |word: &str| paths.iter().flat_map(|path| words_of(path)).any(|it| noun(&it) == noun(word));
    let words = words_of(table);

    let last = words.last().filter(|last| BOOKKEEPING.split(' ').any(|known| noun(known) == noun(last)));
    let others = words.iter().filter(|word| BOOKKEEPING_ANYWHERE.iter().any(|known| word.starts_with(known)));
    last.into_iter().chain(others).any(|word| !is_named(word))
}
