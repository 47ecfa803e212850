//! How much the reads of a linearizable history show. Writes that nothing reads are linearizable whatever became of them.

use linearizability::read::FailedCas;
use serde_json::Value;
use sim_ordered::{OrderedMap, OrderedSet};

use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::{datum, integer, key_name};
use crate::{Kind, Model, Options};

/// Whether every operation of the model has a result that depends on the state.
fn has_no_blind_writes(model: Model) -> bool {
    matches!(model, Model::Mutex | Model::LinearizableSet)
}

fn shows_state(operation: &Operation<'_>, options: &Options) -> bool {
    let has_compared = operation.outcome == Kind::Fail && options.failed_cas == FailedCas::FoundAnother;
    match operation.f {
        "cas" => operation.is_ok() || has_compared,
        _ => operation.is_ok() && operation.is_read(),
    }
}

/// Why the history says nothing about any write.
pub fn blind_spot(model: Model, operations: &[Operation<'_>], options: &Options) -> Option<&'static str> {
    let writes = || operations.iter().filter(|operation| !operation.is_read());
    let mut reads = operations.iter().filter(|operation| shows_state(operation, options)).peekable();
    let is_initial =
        |value: &Value| value.is_null() || integer(value).is_some_and(|n| Some(n) == options.initial);
    if has_no_blind_writes(model) || writes().next().is_none() {
        None
    } else if reads.peek().is_none() {
        Some("no operation returned what the writes had stored")
    } else if !writes().any(Operation::is_ok) && reads.all(|read| is_initial(read.result)) {
        Some("no write was acknowledged or read")
    } else {
        None
    }
}

/// Notes the acknowledged writes whose loss would not have shown.
pub fn note_unread_writes(model: Model, operations: &[Operation<'_>], options: &Options, notes: &mut Notes) {
    if has_no_blind_writes(model) {
        return;
    }
    let key = |operation: &Operation<'_>| operation.key.map(key_name);
    let reads = operations.iter().filter(|operation| shows_state(operation, options));
    let writes = operations.iter().filter(|write| write.is_ok() && !write.is_read());
    let unread: Vec<&Operation<'_>> = if model == Model::FifoQueue {
        let delivered: OrderedSet<_> = reads.map(|dequeue| (key(dequeue), datum(dequeue.result))).collect();
        writes.filter(|enqueue| !delivered.contains(&(key(enqueue), datum(enqueue.argument)))).collect()
    } else {
        let mut last_reads = OrderedMap::new();
        for read in reads {
            let end = last_reads.entry(key(read)).or_insert(0);
            *end = read.last_event().max(*end);
        }
        writes.filter(|write| last_reads.get(&key(write)) < Some(&write.invoked)).collect()
    };
    if let Some(first) = unread.first() {
        let text = format!("no read checked {} of the acknowledged writes, first {first}", unread.len());
        notes.add(NoteKind::UnreadWrite, unread.len(), text);
    }
}
