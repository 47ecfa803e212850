//! Tables that handlers read and write, and whose changes the client reads and undoes.
//!
//! A statement takes no time and commits at once, so the statements between two `await`s of a handler form a transaction.
//! Not here: constraints. A handler that checks and writes without an `await` behaves as with a unique key.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use faultrun_http::context::database::{Database, Pending, Row, RowChange, Table};

/// Columns with their values. A filter matches the rows that have them all.
pub(crate) type Columns<'a> = &'a [(&'a str, &'a str)];

/// The values of one row. A handler reads and writes `NULL` as [`NULL`].
pub(crate) type Record = BTreeMap<String, String>;

pub(crate) const NULL: &str = "\\N";

/// A table comes into being with its first row. Its key is `id`, and a column such as `team_id` refers to the table `teams`.
#[derive(Clone)]
pub(crate) struct FakeDatabase(pub(super) Rc<RefCell<Contents>>);

#[derive(Default)]
pub(super) struct Contents {
    tables: BTreeMap<String, Rc<Table>>,
    rows: BTreeMap<String, Vec<Record>>,
    /// The last id of each table. Like a sequence of PostgreSQL, it is not restored.
    sequences: BTreeMap<String, u64>,
    /// The rows of the base, for each table that has changed since.
    base: BTreeMap<String, Vec<Record>>,
    changes: Vec<RowChange>,
    is_locked: bool,
}

impl FakeDatabase {
    /// Lets each restore fail.
    pub(crate) fn lock(&self) {
        self.0.borrow_mut().is_locked = true;
    }

    pub(crate) fn select(&self, table: &str, filter: Columns<'_>) -> Vec<Record> {
        let contents = self.0.borrow();
        contents.rows.get(table).into_iter().flatten().filter(|row| matches(row, filter)).cloned().collect()
    }

    pub(crate) fn find(&self, table: &str, filter: Columns<'_>) -> Option<Record> {
        self.0.borrow().rows.get(table)?.iter().find(|row| matches(row, filter)).cloned()
    }

    /// Returns the id of the row. That is the next number, unless `values` have one.
    pub(crate) fn insert(&self, table: &str, values: Columns<'_>) -> String {
        let mut contents = self.0.borrow_mut();
        let sequence = contents.sequences.entry(table.to_owned()).or_default();
        *sequence += 1;

        let row = with(Record::from([("id".to_owned(), sequence.to_string())]), values);
        contents.write(table, None, Some(&row), format!("INSERT INTO {table} SET {}", listed(values, ", ")));
        row["id"].clone()
    }

    /// Returns the number of rows that match.
    pub(crate) fn update(&self, table: &str, filter: Columns<'_>, values: Columns<'_>) -> usize {
        let statement =
            format!("UPDATE {table} SET {} WHERE {}", listed(values, ", "), listed(filter, " AND "));
        let rows = self.select(table, filter);
        for row in &rows {
            self.0.borrow_mut().write(table, Some(row), Some(&with(row.clone(), values)), statement.clone());
        }
        rows.len()
    }

    /// Returns the number of rows that match.
    pub(crate) fn delete(&self, table: &str, filter: Columns<'_>) -> usize {
        let statement = format!("DELETE FROM {table} WHERE {}", listed(filter, " AND "));
        let rows = self.select(table, filter);
        for row in &rows {
            self.0.borrow_mut().write(table, Some(row), None, statement.clone());
        }
        rows.len()
    }
}

impl Contents {
    fn write(&mut self, name: &str, before: Option<&Record>, after: Option<&Record>, statement: String) {
        let rows = self.rows.entry(name.to_owned()).or_default();
        self.base.entry(name.to_owned()).or_insert_with(|| rows.clone());
        match rows.iter().position(|row| Some(row) == before) {
            Some(place) => drop(rows.splice(place..=place, after.cloned())),
            None => rows.extend(after.cloned()),
        }

        let table = self.tables.entry(name.to_owned()).or_insert_with(|| {
            let reference =
                |column: &String| Some((column.clone(), format!("{}s", column.strip_suffix("_id")?)));
            let references = after.into_iter().flat_map(Record::keys).filter_map(reference).collect();
            Rc::new(Table { name: name.to_owned(), key: vec!["id".to_owned()], references })
        });
        self.changes.push(RowChange {
            table: table.clone(),
            before: before.map(to_row),
            after: after.map(to_row),
            statement: Some(statement),
        });
    }
}

impl Database for FakeDatabase {
    fn changes(&self) -> Pending<'_, Vec<RowChange>> {
        Box::pin(async { Ok(self.0.borrow().changes.clone()) })
    }

    fn keep(&self) -> Pending<'_, ()> {
        Box::pin(async {
            let Contents { base, changes, .. } = &mut *self.0.borrow_mut();
            base.clear();
            changes.clear();
            Ok(())
        })
    }

    fn restore(&self) -> Pending<'_, ()> {
        Box::pin(async {
            let Contents { rows, base, changes, is_locked, .. } = &mut *self.0.borrow_mut();
            if *is_locked {
                return Err("the database is locked".into());
            }
            rows.append(base);
            changes.clear();
            Ok(())
        })
    }
}

fn matches(row: &Record, filter: Columns<'_>) -> bool {
    filter.iter().all(|(column, value)| row.get(*column).map_or(NULL, String::as_str) == *value)
}

fn with(mut row: Record, values: Columns<'_>) -> Record {
    row.extend(values.iter().map(|(column, value)| (column.to_string(), value.to_string())));
    row
}

fn to_row(record: &Record) -> Row {
    record.iter().map(|(column, value)| (column.clone(), (value != NULL).then(|| value.clone()))).collect()
}

fn listed(columns: Columns<'_>, separator: &str) -> String {
    Vec::from_iter(columns.iter().map(|(column, value)| format!("{column} = '{value}'"))).join(separator)
}
