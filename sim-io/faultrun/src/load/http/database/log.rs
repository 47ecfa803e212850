//! The entries of a log table, and the deletes and inserts that undo them.

use std::collections::{BTreeMap, BTreeSet};

use super::value::Values;

/// A form that changes more rows is a bulk operation. Each attempt would have to read them all, and write them back.
pub(super) const MAX_CHANGES: usize = 5_000;
/// No change takes more than four lines of a log table.
pub(super) const MAX_LINES: usize = 4 * MAX_CHANGES + 1;

#[derive(PartialEq, Debug)]
pub(super) struct Entry {
    /// The index of its layout.
    pub(super) table: usize,
    pub(super) before: Option<Values>,
    pub(super) after: Option<Values>,
    pub(super) statement: Option<String>,
}

pub(super) struct Log {
    /// Of the lines that were read, in their order. A transaction that commits later can add lines between them.
    pub(super) ids: Vec<u64>,
    pub(super) entries: Vec<Entry>,
}

/// Rows with the indexes of their tables. All deletes come first, so that no insert breaks a unique key.
#[derive(Default, PartialEq, Debug)]
pub(super) struct Undo<'a> {
    pub(super) deletes: Vec<(usize, &'a Values)>,
    pub(super) inserts: Vec<(usize, &'a Values)>,
}

impl Log {
    pub(super) fn tables(&self) -> BTreeSet<usize> {
        self.entries.iter().map(|entry| entry.table).collect()
    }

    /// Counts how often each version of a row has come and gone. Unlike a replay in reverse, this needs no key, and does not
    /// depend on the order in which nested triggers have written their entries.
    pub(super) fn undo(&self) -> Undo<'_> {
        let mut surplus = BTreeMap::<(usize, &Values), isize>::new();
        for entry in &self.entries {
            for (row, change) in [(&entry.before, -1), (&entry.after, 1)] {
                if let Some(row) = row {
                    *surplus.entry((entry.table, row)).or_default() += change;
                }
            }
        }

        let mut undo = Undo::default();
        for (row, count) in surplus {
            let rows = if count > 0 { &mut undo.deletes } else { &mut undo.inserts };
            rows.extend(std::iter::repeat_n(row, count.unsigned_abs()));
        }
        undo
    }
}
