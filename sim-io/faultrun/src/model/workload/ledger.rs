//! The operations of a run that change the system, and which of their effects a final read lacks.

use std::collections::{BTreeMap, BTreeSet};

use histories::{Anomaly, Verdict};
use serde::Deserialize;
use serde_json::{Value, json};
use sim_io::checks::histories::{Event, Kind, Level};

use super::{Operation, Workload};

/// What the clients of a run have learned.
#[derive(Default)]
pub(crate) struct Ledger {
    changes: Vec<Change>,
    /// The values that were acknowledged last.
    pub(super) registers: BTreeMap<u64, i64>,
    /// Acknowledged appends, by key.
    lists: BTreeMap<u64, BTreeSet<i64>>,
    /// The key of the write or append that was acknowledged last.
    pub(super) last_key: u64,
}

/// A write, or a removal from the queue.
struct Change {
    operation: Operation,
    /// `Info` until it has ended.
    outcome: Kind,
    result: Value,
}

/// The place of an operation in the ledger. A read has none.
pub(crate) struct Entry(Option<usize>);

/// The acknowledged writes that a final read lacks.
#[derive(Copy, Clone)]
pub(crate) struct Shortfall {
    /// At least so many.
    pub(crate) writes: usize,
    /// Dequeues with unknown outcomes can have taken all of them.
    pub(crate) is_explained: bool,
}

impl Ledger {
    pub(crate) fn begin(&mut self, operation: &Operation) -> Entry {
        if !operation.is_write() && !matches!(operation, Operation::Dequeue | Operation::Drain) {
            return Entry(None);
        }
        self.changes.push(Change { operation: operation.clone(), outcome: Kind::Info, result: Value::Null });
        Entry(Some(self.changes.len() - 1))
    }

    /// For an operation whose outcome is known.
    pub(crate) fn end(&mut self, entry: Entry, outcome: Kind, result: &Value) {
        let Some(change) = entry.0.map(|index| &mut self.changes[index]) else { return };
        (change.outcome, change.result) = (outcome, result.clone());
        match (&change.operation, outcome) {
            (Operation::Transaction(steps), Kind::Ok) => {
                for (key, value) in steps.iter().filter_map(|(key, appended)| Some((*key, (*appended)?))) {
                    self.lists.entry(key).or_default().insert(value);
                    self.last_key = key;
                }
            }
            (Operation::Write { key, value } | Operation::Cas { key, new: value, .. }, Kind::Ok) => {
                self.registers.insert(*key, *value);
                self.last_key = *key;
            }
            _ => {}
        }
    }

    /// For the `result` of a final read.
    pub(crate) fn shortfall(&self, workload: Workload, result: &Value) -> Shortfall {
        let writes = match workload {
            Workload::Register | Workload::Lock { .. } | Workload::UniqueIds => 0,
            Workload::ListAppend(_) => self.lost_appends(workload, result).len(),
            Workload::Queue { .. } => self.undelivered(),
            Workload::Set { .. } | Workload::Counter { .. } | Workload::Bank | Workload::Jobs { .. } => {
                let verdict = self.verdict(workload, &Operation::Read, result);
                let first = verdict.as_ref().and_then(Verdict::anomaly);
                let mut anomalies = first.into_iter().chain(first.iter().flat_map(|first| &first.others));
                anomalies.find(|anomaly| Anomaly::is_loss(&anomaly.name)).map_or(0, |loss| loss.count)
            }
        };
        // The result of a drain is among the changes.
        let is_explained = matches!(workload, Workload::Queue { .. })
            && self.verdict(workload, &Operation::Drain, &json!([])) == Some(Verdict::Valid);
        Shortfall { writes, is_explained }
    }

    /// The acknowledged appends that the `result` of a final read lacks, where that is a violation.
    ///
    /// A level without real time explains a lost append by a read of an old state, so durability needs this check of its own.
    pub(crate) fn lost_appends(&self, workload: Workload, result: &Value) -> Vec<i64> {
        let Workload::ListAppend(level) = workload else { return Vec::new() };
        let allows_lost_updates = [Level::ReadUncommitted, Level::ReadCommitted].contains(&level);
        let mut lost = Vec::new();
        for step in result.as_array().into_iter().flatten() {
            let list = BTreeSet::deserialize(&step[2]).unwrap_or_default();
            // An update is lost to another one, which stays.
            if let Some(appended) = step[1].as_u64().and_then(|key| self.lists.get(&key))
                && (list.is_empty() || !allows_lost_updates)
            {
                lost.extend(appended.difference(&list));
            }
        }
        lost
    }

    /// The number of acknowledged values that no `dequeue` or `drain` has returned.
    fn undelivered(&self) -> usize {
        let (mut enqueued, mut delivered) = (BTreeSet::new(), BTreeSet::new());
        for Change { operation, result, .. } in
            self.changes.iter().filter(|change| change.outcome == Kind::Ok)
        {
            match operation {
                Operation::Enqueue(value) => enqueued.extend([*value]),
                _ => delivered.extend(
                    result.as_array().into_iter().flatten().chain([result]).filter_map(Value::as_i64),
                ),
            }
        }
        enqueued.difference(&delivered).count()
    }

    /// The verdict on a history in which all changes are concurrent, and `read` follows them.
    fn verdict(&self, workload: Workload, read: &Operation, result: &Value) -> Option<Verdict> {
        let changes = || self.changes.iter().zip(1..);
        let invocations = changes().map(|(Change { operation, .. }, process)| {
            Event::new(process, Kind::Invoke, operation.name(), operation.in_history())
        });
        let completions = changes().map(|(Change { operation, outcome, result }, process)| {
            Event::new(process, *outcome, operation.name(), result.clone())
        });
        let last = [(Kind::Invoke, Value::Null), (Kind::Ok, result.clone())].map(|(kind, value)| {
            let mut event = Event::new(0, kind, read.name(), value);
            event.is_final = true;
            event
        });
        let (model, options) = workload.model();
        histories::check(model, &invocations.chain(completions).chain(last).collect::<Vec<_>>(), &options)
            .ok()
    }
}
