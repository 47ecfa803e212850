//! `list-append` and `rw-register`: the isolation of transactions. The crate `transactions` checks it.

use serde_json::Value;
use sim_ordered::{OrderedMap, OrderedSet};
use transactions::{Initial, MicroOp, Names, Outcome, Settings, Transaction, check_with_settings};

use super::steps::{Numbers, steps};
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::{Anomaly, Kind, Malformed, Model, Options, Verdict};

/// Maximum number of transactions that an explanation lists with their processes and times.
const LISTED: usize = 12;

struct Words<'a> {
    numbers: Numbers<'a>,
    operations: &'a [Operation<'a>],
}

impl Names for Words<'_> {
    fn key(&self, key: i64) -> String {
        self.numbers.name(key)
    }

    fn value(&self, value: i64) -> String {
        self.numbers.name(value)
    }

    fn process(&self, process: u64) -> String {
        let mut invocations = self.operations.iter().map(Operation::invocation);
        let name = invocations
            .find(|event| event.process == process)
            .map(|event| event.client.clone().unwrap_or_else(|| event.process_name()));
        name.unwrap_or_default().escape_debug().to_string()
    }
}

pub fn check(
    model: Model,
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
    let initial = options.initial.map(Value::from);
    let (steps, mut numbers) = steps(model, operations)?;
    let initial = match &initial {
        _ if model == Model::ListAppend => Initial::Nothing,
        Some(value) => Initial::Value(numbers.number(value)),
        None if options.unrecorded_writes => Initial::Unknown,
        None => Initial::Nothing,
    };
    let settings = Settings { initial, budget: options.budget_nodes };
    let blind_spot = blind_spot(operations, &steps);
    note_unread_writes(operations, &steps, notes);
    let transaction = |(operation, steps): (&Operation<'_>, Vec<MicroOp>)| {
        let outcome = match operation.outcome {
            Kind::Ok => Outcome::Ok,
            Kind::Fail => Outcome::Fail,
            Kind::Info | Kind::Invoke => Outcome::Info,
        };
        let (invoked, completed) = (operation.invoked as u64, operation.last_event() as u64);
        Transaction::new(operation.invocation().process, outcome, invoked, completed, steps)
    };
    let history: Vec<Transaction> = operations.iter().zip(steps).map(transaction).collect();
    let report = check_with_settings(&history, options.level, &Words { numbers, operations }, settings)
        .map_err(|error| {
            let operation = &operations[error.transactions.last().copied().unwrap_or(0)];
            Malformed::new(operation.invoked, operation.invocation(), &error)
        })?;
    let mut anomalies = report.anomalies.iter().map(|found| {
        let mut explanation = format!("{}, which {} forbids.", found.kind.description(), options.level);
        for at in found.transactions.iter().take(LISTED) {
            explanation += &format!("\nT{at}: {}", operations[*at]);
        }
        explanation += &format!("\n{}", found.explanation);
        Anomaly::new(&found.name(), explanation, found.transactions.iter().map(|at| &operations[*at]))
    });
    Ok(match anomalies.next() {
        Some(first) => Verdict::Invalid(Anomaly { others: anomalies.collect(), ..first }),
        None if report.is_undecided() => Verdict::out_of_budget(&format!(
            "the search for an order of the writes that {} allows",
            options.level
        )),
        None => blind_spot.map_or(Verdict::Valid, |reason| Verdict::Undecided(reason.to_owned())),
    })
}

/// The key and the value of a write or an append.
fn written(step: &MicroOp) -> Option<(i64, i64)> {
    match step {
        MicroOp::Append { key, value } | MicroOp::Write { key, value } => Some((*key, *value)),
        _ => None,
    }
}

/// Why the history says nothing about any write.
fn blind_spot(operations: &[Operation<'_>], steps: &[Vec<MicroOp>]) -> Option<&'static str> {
    let all = || steps.iter().flatten();
    if all().all(|step| written(step).is_some()) {
        return Some("no committed transaction has a read");
    }
    let has_write = |steps: &[MicroOp]| steps.iter().any(|step| written(step).is_some());
    if operations.iter().zip(steps).any(|(operation, steps)| operation.is_ok() && has_write(steps)) {
        return None;
    }
    let writes: OrderedSet<_> = all().filter_map(written).collect();
    let shows_write = |step: &MicroOp| match step {
        MicroOp::Read { key, value: Some(value) } => writes.contains(&(*key, *value)),
        MicroOp::ReadList { list, .. } => !list.is_empty(),
        _ => false,
    };
    (!writes.is_empty() && !all().any(shows_write)).then_some("no write was acknowledged or read")
}

/// Notes the committed transactions that wrote to a key which no other one read afterwards.
fn note_unread_writes(operations: &[Operation<'_>], steps: &[Vec<MicroOp>], notes: &mut Notes) {
    let committed = || operations.iter().zip(steps).filter(|(operation, _)| operation.is_ok());
    // For each key, the ends of the two transactions that read it last. One of them can be the writer.
    let mut last_reads: OrderedMap<i64, [usize; 2]> = OrderedMap::new();
    for (operation, steps) in committed() {
        for read in steps.iter().filter(|step| written(step).is_none()) {
            let (ends, end) = (last_reads.entry(read.key()).or_default(), operation.last_event());
            if end > ends[0] {
                *ends = [end, ends[0]];
            } else if end < ends[0] {
                ends[1] = ends[1].max(end);
            }
        }
    }
    let is_read = |writer: &Operation<'_>, key| {
        let mut ends = last_reads.get(&key).into_iter().flatten();
        ends.any(|end| *end > writer.invoked && *end != writer.last_event())
    };
    let mut unread = committed()
        .filter(|(writer, steps)| steps.iter().filter_map(written).any(|(key, _)| !is_read(writer, key)));
    if let Some((first, _)) = unread.next() {
        let count = 1 + unread.count();
        let text = format!("no read checked a write of {count} of the committed transactions, first {first}");
        notes.add(NoteKind::UnreadWrite, count, text);
    }
}
