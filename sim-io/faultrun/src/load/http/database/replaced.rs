//! The lines of SQLite's log. `REPLACE` deletes the rows in its way without a trigger, so they are logged before each write.
//!
//! ```text
//!   BeforeInsert ──► InTheWay .. ──► Inserted      the rows in the way are gone
//!                                └─► anything else  the insert was ignored, or has become an update
//! ```

use std::collections::BTreeMap;

use super::log::Entry;
use super::schema::Layout;
use super::value::Values;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Event {
    Inserted,
    Deleted,
    /// The next line is `UpdatedTo`.
    UpdatedFrom,
    UpdatedTo,
    BeforeInsert,
    BeforeUpdate,
    /// A row that has a unique value of the coming one.
    InTheWay,
}

impl Event {
    const ALL: [Self; 7] = [
        Self::Inserted,
        Self::Deleted,
        Self::UpdatedFrom,
        Self::UpdatedTo,
        Self::BeforeInsert,
        Self::BeforeUpdate,
        Self::InTheWay,
    ];

    /// One number for the event and its table keeps the triggers short. Each new connection has to parse them all.
    pub(super) fn code(self, table: usize) -> usize {
        table * Self::ALL.len() + self as usize
    }
}

/// Each line has its id, a code, and the values of a row.
pub(super) fn entries(layouts: &[Layout], lines: &[Values]) -> Option<Vec<Entry>> {
    let mut entries = Vec::new();
    let mut announced = BTreeMap::<usize, (Event, Vec<Values>)>::new();
    let mut updated = None;

    for line in lines {
        let code: usize = line.get(1)?.number()?;
        let table = code / Event::ALL.len();
        let layout = layouts.get(table)?;
        let row = line.get(2..2 + layout.columns.len())?.to_vec();
        let entry = |before, after| Entry { table, before, after, statement: None };

        match Event::ALL[code % Event::ALL.len()] {
            event @ (Event::BeforeInsert | Event::BeforeUpdate) => {
                _ = announced.insert(table, (event, Vec::new()))
            }
            Event::InTheWay => announced.get_mut(&table)?.1.push(row),
            Event::UpdatedFrom => updated = Some(row),
            Event::Deleted => {
                // With `recursive_triggers`, a replaced row does fire its trigger.
                announced.entry(table).and_modify(|(_, rows)| rows.retain(|other| *other != row));
                entries.push(entry(Some(row), None));
            }
            event @ (Event::Inserted | Event::UpdatedTo) => {
                let expected =
                    if event == Event::Inserted { Event::BeforeInsert } else { Event::BeforeUpdate };
                let replaced = announced.remove(&table).filter(|(event, _)| *event == expected);
                let mut before = updated.take();

                for old in replaced.into_iter().flat_map(|(_, rows)| rows) {
                    // To the application, a row that is replaced under its key was never deleted.
                    if before.is_none() && layout.key(&old) == layout.key(&row) {
                        before = Some(old);
                    } else if before.as_ref() != Some(&old) {
                        entries.push(entry(Some(old), None));
                    }
                }
                entries.push(entry(before, Some(row)));
            }
        }
    }
    Some(entries)
}
