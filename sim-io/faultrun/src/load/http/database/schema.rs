//! The tables of a database, with what it takes to write their rows back.

use faultrun_http::context::database::{Row, Table};
use sim_runtime::check::Why;

use super::session::Session;
use super::value::{Value, joined, quoted};

/// The log table, and the beginning of the names of our triggers.
pub(super) const LOG: &str = "faultrun_log";

#[derive(Default)]
pub(super) struct Layout {
    /// Its quoted name.
    pub(super) sql: String,
    /// The partitions of a table share it.
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    /// As in [`Table::references`].
    pub(super) references: Vec<(String, String)>,
}

#[derive(Default)]
pub(super) struct Column {
    pub(super) sql: String,
    pub(super) name: String,
    pub(super) data_type: String,
    pub(super) is_key: bool,
    pub(super) is_generated: bool,
    /// It is restored, but the oracle does not get it.
    pub(super) is_hidden: bool,
}

/// The queries for the schema of one product.
pub(super) struct Catalog {
    /// The quotation mark of names.
    pub(super) mark: char,
    /// For each column, ordered by table: the table's quoted and plain names, and the column's name, type, `is_key` and `is_generated`.
    pub(super) columns: String,
    /// For each foreign key of one column: the plain names of its table, its column and the other table.
    pub(super) references: String,
}

impl Catalog {
    pub(super) async fn read(&self, session: &Session) -> Result<Vec<Layout>, Why> {
        let mut layouts = Vec::<Layout>::new();
        for row in session.query(&self.columns).await? {
            let [sql, table, name, data_type, is_key, is_generated] = &row[..] else {
                return Err(session.unreadable());
            };
            if layouts.last().is_none_or(|last| last.sql != sql.text()) {
                layouts.push(Layout { sql: sql.text(), name: table.text(), ..Layout::default() });
            }
            layouts.last_mut().expect("it was just added").columns.push(Column {
                sql: quoted(self.mark, &name.text()),
                name: name.text(),
                data_type: data_type.text(),
                is_key: is_key.is_true(),
                is_generated: is_generated.is_true(),
                is_hidden: false,
            });
        }

        for row in session.query(&self.references).await? {
            let [table, column, other] = &row[..] else { return Err(session.unreadable()) };
            let table = table.text();
            for layout in layouts.iter_mut().filter(|layout| layout.name == table) {
                layout.references.push((column.text(), other.text()));
            }
        }
        Ok(layouts)
    }
}

impl Layout {
    /// `prefix` precedes the names of tables.
    pub(super) fn table(&self, prefix: &str) -> Table {
        let references = self.references.iter().map(|(column, to)| (column.clone(), format!("{prefix}{to}")));
        Table {
            name: format!("{prefix}{}", self.name),
            key: self.columns.iter().filter(|it| it.is_key).map(|it| it.name.clone()).collect(),
            references: references.collect(),
        }
    }

    pub(super) fn row(&self, values: &[Value]) -> Row {
        let cells = self.columns.iter().zip(values).filter(|(column, _)| !column.is_hidden);
        cells.map(|(column, value)| (column.name.clone(), value.shown())).collect()
    }

    pub(super) fn has_key(&self) -> bool {
        self.columns.iter().any(|column| column.is_key)
    }

    /// The cells by which a row is known: those of the key, or else all stored ones.
    pub(super) fn identity<'a>(
        &'a self,
        values: &'a [Value],
    ) -> impl Iterator<Item = (&'a Column, &'a Value)> {
        let has_key = self.has_key();
        self.columns
            .iter()
            .zip(values)
            .filter(move |(it, _)| if has_key { it.is_key } else { !it.is_generated })
    }

    pub(super) fn key(&self, values: &[Value]) -> Vec<Value> {
        self.identity(values).map(|(_, value)| value.clone()).collect()
    }

    /// The two lists of an insert.
    pub(super) fn names_and_literals(&self, values: &[Value], literal: fn(&Value) -> String) -> [String; 2] {
        let cells = || self.columns.iter().zip(values).filter(|(column, _)| !column.is_generated);
        [joined(cells().map(|(column, _)| &column.sql), ","), joined(cells().map(|(_, it)| literal(it)), ",")]
    }
}
