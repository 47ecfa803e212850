//! What the sequences of a search have done.

use crate::text::Name;

/// The calls of one operation.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Calls {
    pub(crate) started: u64,
    /// They have returned, or come to hold a guard.
    pub(crate) ended: u64,
    /// Their first poll has not ended them.
    pub(crate) waited: u64,
    pub(crate) cancelled: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct OperationRow {
    pub(crate) kind: Name,
    pub(crate) name: Name,
    pub(crate) calls: Calls,
}

/// A check that does not come to a decision in every sequence.
#[derive(Clone, Debug)]
pub(crate) struct CheckRow {
    pub(crate) name: Name,
    /// The user has asked for it, so a search in which it judges nothing is no pass.
    pub(crate) is_asked_for: bool,
    pub(crate) judged: u64,
}

#[derive(Default, Debug)]
pub(crate) struct Counts {
    pub(crate) sequences: u64,
    /// They have ended at an alarm of an oracle that is switched off.
    pub(crate) cut_short: u64,
    pub(crate) operations: Vec<OperationRow>,
    pub(crate) checks: Vec<CheckRow>,
    /// Most declarations list their operations in the same order each time, so the search for a row begins after the previous one.
    next_row: usize,
}

impl Counts {
    pub(crate) fn add_operation(&mut self, new: OperationRow) {
        let rows = &mut self.operations;
        let mut indexes = (self.next_row..rows.len()).chain(0..self.next_row);
        let Some(index) =
            indexes.find(|index| rows[*index].name == new.name && rows[*index].kind == new.kind)
        else {
            return rows.push(new);
        };

        self.next_row = index + 1;
        let calls = &mut rows[index].calls;
        calls.started += new.calls.started;
        calls.ended += new.calls.ended;
        calls.waited += new.calls.waited;
        calls.cancelled += new.calls.cancelled;
    }

    pub(crate) fn add_check(&mut self, new: CheckRow) {
        match self.checks.iter_mut().find(|row| row.name == new.name) {
            Some(row) => row.judged += new.judged,
            None => self.checks.push(new),
        }
    }
}
