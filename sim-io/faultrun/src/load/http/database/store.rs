//! One database with its client: the steps that all products share.
//!
//! A background job can write while rows are restored. A lock against that could deadlock with the application. So the restore
//! looks at the log again before it commits, and begins anew if that has grown.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use faultrun_http::context::database::{RowChange, Table};
use sim_io::time::sleep;
use sim_runtime::check::Why;

use super::closings::Closings;
use super::log::{Entry, Log, MAX_CHANGES, MAX_LINES};
use super::schema::Layout;
use super::session::Session;
use super::value::{Value, Values};

/// The pause doubles, so the attempts span ten seconds.
const RESTORE_ATTEMPTS: u32 = 10;
const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// An application that opens a new transaction each time is given up after so many rounds.
const MOST_CLOSINGS: usize = 3;

/// The SQL of one product, for the tables of one database.
pub(super) trait Dialect {
    fn layouts(&self) -> &[Layout];

    /// Creates the log table and the triggers. Each list of statements runs only if those before it have succeeded.
    fn install(&self) -> Vec<Vec<String>>;

    /// If `error` says that a statement of [`Self::install`] has waited for a lock in vain: queries for the ids of the idle
    /// connections that hold it, of which the first with a result counts. `kill` closes a connection.
    fn lock_holders(&self, _error: &Why) -> Vec<String> {
        Vec::new()
    }

    /// Selects the first [`MAX_LINES`] of the log. Each begins with its id.
    fn read(&self) -> String;

    /// `None` if the lines do not fit the layouts.
    fn entries(&self, lines: &[Values]) -> Option<Vec<Entry>>;

    /// Removes the lines of `log`, and leaves the rows as they are.
    fn keep(&self, log: &Log) -> Vec<String>;

    /// Begins a transaction, undoes `log`, and removes its lines. Selects the number of other lines that may concern its rows.
    fn restore(&self, log: &Log) -> Vec<String>;
}

pub(super) struct Store {
    /// Of the database on its server, or of its file.
    name: String,
    session: Session,
    dialect: Box<dyn Dialect>,
    /// One for each layout, once the recording has begun.
    tables: Vec<Rc<Table>>,
}

impl Store {
    /// `None` for a database without tables.
    pub(super) fn new(name: &str, session: Session, dialect: impl Dialect + 'static) -> Option<Self> {
        let has_tables = !dialect.layouts().is_empty();
        has_tables.then(|| Self {
            name: name.to_owned(),
            session,
            dialect: Box::new(dialect),
            tables: Vec::new(),
        })
    }

    pub(super) fn title(&self) -> &str {
        &self.session.title
    }

    /// Begins to record. `taken` has the names of the tables of other databases, and gets those of this one.
    pub(super) async fn begin(
        &mut self,
        taken: &mut BTreeSet<String>,
        closings: &Closings,
    ) -> Result<(), Why> {
        let layouts = self.dialect.layouts();
        let mut prefix = String::new();
        while layouts.iter().any(|layout| taken.contains(&format!("{prefix}{}", layout.name))) {
            prefix = format!("{}.{prefix}", self.name);
        }
        self.tables = layouts.iter().map(|layout| Rc::new(layout.table(&prefix))).collect();
        taken.extend(self.tables.iter().map(|table| table.name.clone()));

        let mut rounds = 0;
        for statements in self.dialect.install() {
            while let Err(error) = self.session.run(&statements).await {
                rounds += 1;
                if rounds > MOST_CLOSINGS || !self.close_lock_holders(&error, closings).await {
                    return Err(error);
                }
            }
        }
        // A job may have written while only some tables had their triggers.
        self.keep().await
    }

    /// Returns whether it has closed a connection.
    async fn close_lock_holders(&self, error: &Why, closings: &Closings) -> bool {
        let mut has_closed = false;
        for query in self.dialect.lock_holders(error) {
            // The account may lack the right for one query, or for one connection.
            let ids = self.session.query(&query).await.unwrap_or_default();
            for id in ids.iter().flatten().filter_map(Value::number::<u64>) {
                closings.add();
                has_closed |= self.session.query(&format!("kill {id}")).await.is_ok();
            }
            if has_closed {
                break;
            }
        }
        has_closed
    }

    pub(super) async fn changes(&self) -> Result<Vec<RowChange>, Why> {
        let change = |Entry { table, before, after, statement }| {
            let row = |values: Values| self.dialect.layouts()[table].row(&values);
            RowChange {
                table: self.tables[table].clone(),
                before: before.map(row),
                after: after.map(row),
                statement,
            }
        };
        Ok(self.log().await?.entries.into_iter().map(change).collect())
    }

    pub(super) async fn keep(&self) -> Result<(), Why> {
        let log = self.log().await?;
        if !log.ids.is_empty() {
            self.session.run(&self.dialect.keep(&log)).await?;
        }
        Ok(())
    }

    pub(super) async fn restore(&self) -> Result<(), Why> {
        let mut error = None;
        for attempt in 0..RESTORE_ATTEMPTS {
            let log = self.log().await?;
            if log.ids.is_empty() {
                return Ok(());
            }

            let late_lines = self.session.run(&self.dialect.restore(&log)).await;
            if late_lines.as_ref().is_ok_and(|counts| !counts.iter().flatten().any(Value::is_true)) {
                error = self.session.query("commit").await.err();
                if error.is_none() {
                    return Ok(());
                }
            } else {
                error = late_lines.err();
            }

            if self.session.query("rollback").await.is_err() {
                break;
            }
            sleep(FIRST_PAUSE * (1 << attempt)).await;
        }

        let why = error.unwrap_or_else(|| self.session.error("the application writes without a pause"));
        Err(format!("cannot restore the rows of {}", why.text).into())
    }

    async fn log(&self) -> Result<Log, Why> {
        let too_many = || {
            let text = format!("more than {MAX_CHANGES} rows have changed, which is too many to restore");
            Why::with_help(self.session.error(&text).text, "start the application with less data")
        };

        let lines = self.session.query(&self.dialect.read()).await?;
        if lines.len() >= MAX_LINES {
            return Err(too_many());
        }

        let ids: Option<_> = lines.iter().map(|line| line.first()?.number::<u64>()).collect();
        let Some((ids, entries)) = ids.zip(self.dialect.entries(&lines)) else {
            return Err(self.session.error("the application has changed the columns of a table"));
        };
        if entries.len() > MAX_CHANGES { Err(too_many()) } else { Ok(Log { ids, entries }) }
    }
}
