//! Tells from its operations which models a history may be of.

use serde_json::Value;
use sim_ordered::OrderedSet;

use crate::models::steps::{Verb, step};
use crate::operation::{Operation, are_pairs, can_be_pairs, operations, take_keys};
use crate::value::{integer, pair};
use crate::{Event, Malformed, Model};

/// The models that these operations are usual for; none if the history does not tell. Several models may share their
/// operations and differ in their verdicts, so one of them alone must not accuse a system.
///
/// # Errors
/// If the events cannot be paired.
pub fn models(events: &[Event]) -> Result<Vec<Model>, Malformed> {
    let mut operations = operations(events)?;
    if let Some(models) = of_transactions(&operations) {
        return Ok(models);
    }
    if are_pairs(Model::Set, &operations) {
        take_keys(&mut operations)?;
    }
    let functions: OrderedSet<&str> = operations.iter().map(|operation| operation.f).collect();
    let has = |names: &[&str]| names.iter().any(|name| functions.contains(name));
    let reads = || operations.iter().filter(|read| read.is_read() && read.is_ok());
    let some_read_is = |test: fn(&Value) -> bool| reads().any(|read| test(read.result));
    Ok(if has(&["acquire", "release"]) {
        vec![Model::Mutex]
    } else if has(&["submit"]) {
        vec![Model::Jobs]
    } else if has(&["generate"]) {
        vec![Model::UniqueIds]
    } else if has(&["drain"]) {
        vec![Model::TotalQueue]
    } else if has(&["enqueue", "dequeue"]) {
        vec![Model::FifoQueue, Model::TotalQueue]
    } else if has(&["transfer"]) {
        vec![Model::Bank]
    } else if has(&["add", "contains", "remove"]) {
        let is_keyed_count =
            |read: &Operation<'_>| pair(read.result).is_some_and(|(_, count)| count.is_number());
        if is_linearizable_set(events) {
            vec![Model::LinearizableSet]
        } else if some_read_is(Value::is_number) || reads().next().is_none() && repeats_numbers(&operations) {
            vec![Model::Counter]
        } else if has(&["read"]) && reads().all(is_keyed_count) && can_be_pairs(Model::Counter, &operations) {
            Vec::new()
        } else {
            vec![Model::Set, Model::SetFull]
        }
    } else if has(&["append"]) && some_read_is(Value::is_string) {
        // Only Porcupine's strings can be split into the parts that were appended.
        let is_part = |text: &str| text.starts_with("x ") && text.find('y') == Some(text.len() - 1);
        let mut appends = operations.iter().filter(|operation| operation.f == "append");
        let appended: OrderedSet<_> =
            appends.clone().map(|append| append.key.map(Value::to_string)).collect();
        if appends.all(|append| append.argument.as_str().is_some_and(is_part)) {
            vec![Model::List]
        } else if reads()
            .any(|read| read.result.is_string() && appended.contains(&read.key.map(Value::to_string)))
        {
            Vec::new()
        } else {
            vec![Model::Kv]
        }
    } else if has(&["get", "put", "append", "delete"]) {
        vec![Model::Kv]
    } else if has(&["write", "cas"]) {
        vec![Model::CasRegister]
    } else if functions.iter().any(|f| *f != "read") || some_read_is(Value::is_array) {
        Vec::new()
    } else if some_read_is(Value::is_object) {
        vec![Model::Bank]
    } else {
        vec![Model::CasRegister]
    })
}

/// Whether a set is asked about single elements, and not read as a whole.
pub fn is_linearizable_set(events: &[Event]) -> bool {
    let asks = |event: &Event| ["contains", "remove"].contains(&event.f.as_str()) || event.value.is_boolean();
    events.iter().any(asks) && events.iter().all(|event| event.f != "read")
}

/// Whether the values may be `[key, value]` pairs although no invocation of a read shows it. [`check`](crate::check())
/// takes them as plain values, unless [`Options::pairs`](crate::Options::pairs) is set.
pub fn may_have_pairs(model: Model, events: &[Event]) -> bool {
    operations(events).is_ok_and(|operations| {
        let is_read = operations.iter().any(|operation| operation.is_read() && operation.is_ok());
        is_read && can_be_pairs(model, &operations) && !are_pairs(model, &operations)
    })
}

/// Whether all adds are of numbers, and some of the same. The elements of a set are different.
fn repeats_numbers(operations: &[Operation<'_>]) -> bool {
    let adds = operations.iter().filter(|operation| !operation.is_read());
    let numbers: Option<Vec<i64>> = adds.map(|add| integer(add.argument)).collect();
    numbers.is_some_and(|numbers| numbers.iter().collect::<OrderedSet<_>>().len() < numbers.len())
}

fn of_transactions(operations: &[Operation<'_>]) -> Option<Vec<Model>> {
    let (mut verbs, mut reads_lists) = (Vec::new(), false);
    for operation in operations {
        for asked in operation.argument.as_array()? {
            let (verb, ..) = step(asked)?;
            if !verbs.contains(&verb) {
                verbs.push(verb);
            }
        }
        let answers = operation.result.as_array().into_iter().flatten();
        reads_lists |=
            answers.filter_map(step).any(|(verb, _, value)| verb == Verb::Read && value.is_array());
    }
    if verbs.is_empty() {
        None
    } else if verbs.contains(&Verb::Append) || reads_lists && !verbs.contains(&Verb::Write) {
        Some(vec![Model::ListAppend])
    } else if operations.iter().all(|operation| operation.f == "txn") {
        Some(vec![Model::RwRegister])
    } else {
        Some(vec![Model::LongFork, Model::RwRegister])
    }
}
