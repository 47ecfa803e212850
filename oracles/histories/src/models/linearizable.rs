//! The models whose promise is linearizability. The crate `linearizability` checks them.

use linearizability::models::{CasRegister, Kv, Mutex, Queue, Set};
use linearizability::read::raw;
use linearizability::read::{File, Format, Reading, Recorded};
use linearizability::{History, OpId, Spec, Violation, Wording, check_keys, check_until_violation, explain};
use serde_json::Value;

use crate::operation::Operation;
use crate::value::{brief, datum, is_miscoded_number, key_name, pair};
use crate::{Anomaly, Event, Kind, Malformed, Model, Options, Verdict};

/// Maximum number of operations whose processes an explanation names.
const NAMED: usize = 12;

pub fn check(
    model: Model,
    events: &[Event],
    operations: &[Operation<'_>],
    options: &Options,
) -> Result<Verdict, Malformed> {
    use linearizability::{Verdict as Found, check};
    let file = history(model, events, operations, options)?;
    let limits = linearizability::Options { budget_nodes: options.budget_nodes, ..Default::default() };
    let found = match &file.history {
        Recorded::Register { history, first } => check(&CasRegister { initial: *first }, history, &limits),
        Recorded::Kv(history) => check(&Kv, history, &limits),
        Recorded::Set(history) => check(&Set, history, &limits),
        Recorded::Queue(history) => check(&Queue, history, &limits),
        Recorded::Mutex(history) => check(&Mutex, history, &limits),
    };
    let violation = match found {
        Found::Linearizable(_) => return Ok(Verdict::Valid),
        Found::Undecided(_) => {
            return Ok(Verdict::out_of_steps("no result", options.budget_nodes));
        }
        Found::Violation(violation) => violation,
    };
    let is_small = violation.operations.len() <= NAMED || violation.culprits.is_empty();
    let ids = if is_small { &violation.operations } else { &violation.culprits };
    let ids = &ids[ids.len().saturating_sub(NAMED)..];
    let mut involved: Vec<&Operation<'_>> = ids.iter().map(|id| &operations[id.0 as usize]).collect();
    // In a simulated run, an operation has the number of its last record, as in the story of that run.
    let shown_id = |id: OpId| {
        let record = events[operations[id.0 as usize].last_event()].record;
        record.and_then(|record| record.try_into().ok()).map_or(id, OpId)
    };
    let actors: Vec<String> = ids
        .iter()
        .zip(&involved)
        .map(|(id, operation)| format!("{} by {}", shown_id(*id), operation.actor_and_server()))
        .collect();
    let key = if violation.key.is_empty() {
        String::new()
    } else {
        format!("key {}: ", violation.key.escape_debug())
    };
    let last = &operations[violation.last.0 as usize];
    let reads_register = matches!(model, Model::Register | Model::CasRegister) && last.is_read();
    let foreign_write = reads_register.then(|| write_to_other_key(last, operations)).flatten();

    let mut wording = Wording::with_names(&file.names);
    wording.shown_id = &shown_id;
    wording.is_written_elsewhere = foreign_write.is_some();
    let mut sentences = explained(&file, &violation, wording);
    if let Some(write) = foreign_write {
        let key = write.key.map(brief).unwrap_or_default();
        sentences += &format!(" {write} wrote {} to key {key}.", brief(last.result));
        involved.push(write);
    }
    if reads_register {
        let is_named = |write: &Operation<'_>| involved.iter().any(|other| other.invoked == write.invoked);
        if let Some(write) = last_write_before(last, operations).filter(|write| !is_named(write)) {
            sentences += &format!(" The last write that was acknowledged before that read is {write}.");
            involved.push(write);
        }
    }
    let explanation = format!("{key}{sentences} ({})", actors.join(", "));
    Ok(Verdict::Invalid(Anomaly::new("not-linearizable", explanation, involved)))
}

fn explained(file: &File, violation: &Violation<String>, wording: Wording<'_>) -> String {
    match &file.history {
        Recorded::Register { history, first } => {
            explain(&CasRegister { initial: *first }, history, violation, wording)
        }
        Recorded::Kv(history) => explain(&Kv, history, violation, wording),
        Recorded::Set(history) => explain(&Set, history, violation, wording),
        Recorded::Queue(history) => explain(&Queue, history, violation, wording),
        Recorded::Mutex(history) => explain(&Mutex, history, violation, wording),
    }
}

/// The operation that wrote the result of a register's `read` to another key, if none wrote it to the key of the read.
fn write_to_other_key<'a>(
    read: &Operation<'_>,
    operations: &'a [Operation<'a>],
) -> Option<&'a Operation<'a>> {
    let writes_it = |write: &&Operation<'_>| {
        let swap = pair(write.argument).filter(|_| write.f == "cas");
        !write.is_read() && swap.map_or(write.argument, |(_, new)| new) == read.result
    };
    let mut writes = operations.iter().filter(writes_it);
    let is_foreign = !read.result.is_null() && writes.clone().all(|write| write.key != read.key);
    writes.find(|write| is_foreign && write.outcome != Kind::Fail && write.invoked < read.last_event())
}

fn last_write_before<'a>(read: &Operation<'_>, operations: &'a [Operation<'a>]) -> Option<&'a Operation<'a>> {
    let writes = operations.iter().filter(|write| !write.is_read() && write.is_ok() && write.key == read.key);
    writes.filter(|write| write.last_event() < read.invoked).max_by_key(|write| write.last_event())
}

/// The verdict on each key; `None` for those after the first violation, unless `all_keys` is set.
///
/// It is here, so that the search for each model is compiled once, and always optimised.
pub fn verdicts_by_key(file: &File, limits: &linearizability::Options, all_keys: bool) -> KeyVerdicts {
    fn of<S: Spec>(
        spec: &S,
        history: &History<String, S::Input, S::Output>,
        limits: &linearizability::Options,
        all_keys: bool,
    ) -> KeyVerdicts {
        if all_keys {
            check_keys(spec, history, limits).into_iter().map(|(key, verdict)| (key, Some(verdict))).collect()
        } else {
            check_until_violation(spec, history, limits)
        }
    }
    match &file.history {
        Recorded::Register { history, first } => {
            of(&CasRegister { initial: *first }, history, limits, all_keys)
        }
        Recorded::Kv(history) => of(&Kv, history, limits, all_keys),
        Recorded::Set(history) => of(&Set, history, limits, all_keys),
        Recorded::Queue(history) => of(&Queue, history, limits, all_keys),
        Recorded::Mutex(history) => of(&Mutex, history, limits, all_keys),
    }
}

type KeyVerdicts = Vec<(String, Option<linearizability::Verdict<String>>)>;

/// The operations as calls of a sequential object. They keep their order, so an id is an index of `operations`.
pub fn history(
    model: Model,
    events: &[Event],
    operations: &[Operation<'_>],
    options: &Options,
) -> Result<File, Malformed> {
    refuse_miscoded_numbers(model, operations)?;
    // Where no empty list is ever stored, it is how a client reports a list that does not exist yet.
    let is_empty_list = |value: &Value| value.as_array().is_some_and(Vec::is_empty);
    let stores_empty_lists = operations
        .iter()
        .filter(|write| !write.is_read())
        .any(|write| is_empty_list(write.argument) || write.f == "cas" && is_empty_list(&write.argument[1]));
    let is_absent = |value: &Value| {
        matches!(model, Model::Kv | Model::List) && !stores_empty_lists && is_empty_list(value)
    };
    let mut calls: Vec<Option<raw::Event>> = vec![None; events.len()];
    for operation in operations {
        let key = operation.key.map(key_name).unwrap_or_default();
        for (at, value) in operation.events().zip([operation.argument, operation.result]) {
            let event = &events[at];
            let value = if is_absent(value) { &Value::Null } else { value };
            let kind = match event.kind {
                Kind::Invoke => raw::Kind::Invoke,
                Kind::Ok => raw::Kind::Ok,
                Kind::Fail => raw::Kind::Fail,
                Kind::Info => raw::Kind::Info,
            };
            let (process, f, key, time_ns) =
                (event.process_name(), event.f.clone(), key.clone(), event.time_ns);
            let (value, node, is_final) = (datum(value), event.node.clone(), event.is_final);
            calls[at] = Some(raw::Event { line: at, process, kind, f, key, value, time_ns, node, is_final });
        }
        if operation.is_ok()
            && raw::contradicts(operation.f, &datum(operation.result), &datum(operation.argument))
        {
            let (at, f) = (operation.last_event(), operation.f);
            let place = operation
                .invocation()
                .line
                .map_or("its invocation".to_owned(), |line| format!("line {line}"));
            let (argument, result) = (brief(operation.argument), brief(operation.result));
            let problem =
                format!("expected value {argument} of `{f}`, as in {place}, or none, found {result}");
            return Err(Malformed::new(at, &events[at], problem));
        }
    }
    let reading = Reading {
        format: Format::JsonLines,
        model: model.sequential().expect("the model is one of linearizability"),
        failed_cas: options.failed_cas,
        first: options.initial,
    };
    raw::history(calls.into_iter().flatten().collect(), &reading)
        .map_err(|error| Malformed::new(error.line, &events[error.line], error.what))
}

/// A register that was given only numbers does not return `"5"` or `[1, 5]`: its client does.
fn refuse_miscoded_numbers(model: Model, operations: &[Operation<'_>]) -> Result<(), Malformed> {
    let mut written = operations.iter().filter(|operation| !operation.is_read()).peekable();
    let is_number = |operation: &Operation<'_>| match (operation.f, pair(operation.argument)) {
        ("cas", Some((_, new))) => new.is_number(),
        _ => operation.argument.is_number(),
    };
    let holds_one_value = matches!(model, Model::Register | Model::CasRegister | Model::FifoQueue);
    if !holds_one_value || written.peek().is_none() || !written.all(is_number) {
        return Ok(());
    }
    match operations.iter().find(|read| read.is_read() && read.is_ok() && is_miscoded_number(read.result)) {
        Some(read) => Err(read.bad_result("a number or null")),
        None => Ok(()),
    }
}
