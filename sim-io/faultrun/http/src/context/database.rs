//! The database behind a server, as far as the client uses it: it reads which rows have changed, and undoes those changes.
//!
//! Invariant: only a run without faults opens a database, and the disks of such a run are never saved.

use std::collections::BTreeMap;
use std::rc::Rc;

use futures::future::LocalBoxFuture;
use sim_runtime::check::Why;

/// The result of a call to a database. The error says what has failed, and what the user can do about it.
pub type Pending<'a, T> = LocalBoxFuture<'a, Result<T, Why>>;

/// A connection that records the changes of all tables. The *base* is the rows at its opening, or at the last [`keep`](Self::keep).
pub trait Database {
    /// The committed changes since the base. Those of one row are in their order, and a change that another has undone is among them.
    fn changes(&self) -> Pending<'_, Vec<RowChange>>;

    /// Makes the present rows the base.
    fn keep(&self) -> Pending<'_, ()>;

    /// Brings the rows of the base back. Later rows may or may not get the ids of those that it removes.
    fn restore(&self) -> Pending<'_, ()>;

    /// The number of the application's connections that it has closed at its opening, since their open transactions were in its way.
    fn closed_connections(&self) -> usize {
        0
    }
}

#[derive(PartialEq, Eq, Debug)]
pub struct Table {
    /// With its schema, unless that is the usual one.
    pub name: String,
    /// The columns of its primary key. Without one, a row is known by all its values.
    pub key: Vec<String>,
    /// The foreign keys that consist of one column: that column, and the name of the other table.
    pub references: Vec<(String, String)>,
}

/// The value of each column as text, or `None` for `NULL`.
pub type Row = BTreeMap<String, Option<String>>;

/// One insert, update or delete of one row.
#[derive(Clone, Debug)]
pub struct RowChange {
    pub table: Rc<Table>,
    /// `None` for an insert.
    pub before: Option<Row>,
    /// `None` for a delete.
    pub after: Option<Row>,
    /// The statement that has made it, if the database tells.
    pub statement: Option<String>,
}
