//! Waits for the rows that change after an answer, and tells them from those that change all the time.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Why;

use super::effect::{Effect, is_time};
use crate::client::call::Call;
use crate::context::Context;
use crate::context::database::{Database, RowChange};
use crate::plan::has_word;
use crate::plan::markers::has_marker;

/// The times after an answer at which the rows are read. Most workers poll at least every 15 seconds.
const LOOKS: [Duration; 4] =
    [Duration::from_millis(200), Duration::from_millis(1_500), Duration::from_secs(5), LONGEST_WAIT];
const LONGEST_WAIT: Duration = Duration::from_secs(20);
/// Idle servers cost CPU time too. So after this many writes, or this effort in waits, only a sign of jobs leads to a long wait.
const PATIENT_WRITES: usize = 8;
const PATIENT_EFFORT: u64 = 10_000;
/// After this effort, the lag of another write is no such sign. It may have been the work of a timer.
const MOST_EFFORT: u64 = 40_000;

#[derive(Default)]
pub(super) struct Jobs {
    /// Columns that change without a write, each with its table: when a page is viewed, or with the heartbeat of a worker.
    noisy_columns: RefCell<BTreeSet<(String, String)>>,
    /// Tables that gain or lose rows in the same way, such as tokens.
    noisy_tables: RefCell<BTreeSet<String>>,
    /// Tables to which a timer writes.
    timed_tables: RefCell<BTreeSet<String>>,
    /// The longest lag of any write.
    pub(super) longest: Cell<Duration>,
    writes: Cell<usize>,
    effort: Cell<u64>,
}

impl Jobs {
    /// Lets the jobs of earlier requests end, and makes the result the base.
    pub(super) async fn settle(&self, database: &dyn Database) -> Result<(), Why> {
        let changing = async || {
            sleep(LONGEST_WAIT).await;
            let changes = database.changes().await?;
            database.keep().await.map(|()| changes)
        };

        let first = changing().await?;
        if !first.is_empty() {
            let mut second = changing().await?;
            second.retain(|change| first.iter().any(|earlier| earlier.table == change.table));
            self.timed_tables.replace(second.iter().map(|change| change.table.name.clone()).collect());
            self.note_noise(&Effect::new(second));
        }
        Ok(())
    }

    /// Notices the jobs for which no write has waited long enough. The rows must be those of the base.
    pub(super) async fn await_stragglers(&self, database: &dyn Database) -> Result<(), Why> {
        sleep(LONGEST_WAIT).await;
        if !self.changes(database).await?.is_empty() {
            self.longest.set(LONGEST_WAIT);
        }
        Ok(())
    }

    pub(super) async fn changes(&self, database: &dyn Database) -> Result<Vec<RowChange>, Why> {
        Ok(self.without_noise(database.changes().await?))
    }

    pub(super) fn without_noise(&self, mut changes: Vec<RowChange>) -> Vec<RowChange> {
        changes.retain(|change| !self.is_noise(change));
        changes
    }

    /// The tables and columns whose changes are ignored, apart from times.
    pub(super) fn noise(&self) -> Vec<String> {
        let columns = self.noisy_columns.borrow();
        let columns = columns.iter().filter(|(_, column)| !is_time(column));
        let names = columns.map(|(table, column)| format!("`{table}.{column}`"));
        names.chain(self.noisy_tables.borrow().iter().map(|table| format!("`{table}`"))).collect()
    }

    /// No write has caused this `effect`.
    pub(super) fn note_noise(&self, effect: &Effect) {
        for row in &effect.rows {
            self.noisy_tables
                .borrow_mut()
                .extend((row.base.is_none() || row.versions.contains(&None)).then(|| row.id.table.clone()));
            self.noisy_columns
                .borrow_mut()
                .extend(row.updates().map(|it| (row.id.table.clone(), it.0.to_owned())));
        }
    }

    /// Whether the column also changes without a write.
    pub(super) fn is_noisy(&self, table: &str, column: &str) -> bool {
        self.noisy_columns.borrow().contains(&(table.to_owned(), column.to_owned()))
    }

    fn is_noise(&self, change: &RowChange) -> bool {
        let (Some(before), Some(after)) = (&change.before, &change.after) else {
            let mut values = change.before.iter().chain(&change.after).flat_map(|row| row.values().flatten());
            return self.noisy_tables.borrow().contains(&change.table.name)
                && !values.any(|it| has_marker(it));
        };
        let is_noisy = |column: &String| self.is_noisy(&change.table.name, column);

        let changed = || after.keys().filter(|column| before.get(*column) != after.get(*column));
        // A heartbeat may write the values that its row has already. A form that does so can undo another, so it must count.
        let is_heartbeat = before == after && self.timed_tables.borrow().contains(&change.table.name);
        let has_sign = is_heartbeat || changed().any(is_noisy);
        has_sign && changed().all(|column| is_noisy(column) || is_time(column))
    }

    /// The changes after `call` and its jobs, and the time that those have taken.
    pub(super) async fn outcome(
        &self,
        database: &dyn Database,
        call: &Call,
        context: &Context,
    ) -> Result<(Vec<RowChange>, Duration), Why> {
        let mut changes = self.changes(database).await?;
        let has_sign = call.status() == Some(202)
            || !self.longest.get().is_zero() && self.effort.get() < MOST_EFFORT
            || changes.iter().any(|it| has_word(&it.table.name, "job queue outbox task"));
        self.writes.set(self.writes.get() + usize::from(!changes.is_empty()));

        let may_have_jobs = self.writes.get() <= PATIENT_WRITES || call.reached.len() > 1;
        let is_patient = may_have_jobs && self.effort.get() < PATIENT_EFFORT;
        let looks = match call.is_accepted() {
            true if has_sign || is_patient => &LOOKS[..],
            true => &LOOKS[1..2],
            false => &[],
        };

        let began = context.effort();
        let mut lag = Duration::ZERO;
        let mut waited = Duration::ZERO;
        for look in looks {
            sleep(*look - waited).await;
            waited = *look;

            let later = self.changes(database).await?;
            if later.len() != changes.len() {
                lag = waited;
            }
            changes = later;
        }
        self.effort.set(self.effort.get() + context.effort().saturating_sub(began));
        self.longest.set(self.longest.get().max(lag));
        Ok((changes, lag))
    }
}
