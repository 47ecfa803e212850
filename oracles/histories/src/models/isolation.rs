//! `list-append` and `rw-register`: the isolation of transactions. The crate `transactions` checks it.

use serde_json::Value;
use transactions::{Initial, MicroOp, Names, Outcome, Settings, Transaction, check_with_settings};

use super::steps::{Numbers, steps};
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
        let name = invocations.find(|event| event.process == process).map(|event| event.process_name());
        name.unwrap_or_default().escape_debug().to_string()
    }
}

pub fn check(model: Model, operations: &[Operation<'_>], options: &Options) -> Result<Verdict, Malformed> {
    let initial = options.initial.map(Value::from);
    let (steps, mut numbers) = steps(model, operations)?;
    let initial = match &initial {
        _ if model == Model::ListAppend => Initial::Nothing,
        Some(value) => Initial::Value(numbers.number(value)),
        None if options.unrecorded_writes => Initial::Unknown,
        None => Initial::Nothing,
    };
    let settings = Settings { initial, budget: options.budget_nodes };
    let has_reads =
        steps.iter().flatten().any(|step| matches!(step, MicroOp::Read { .. } | MicroOp::ReadList { .. }));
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
        None if report.is_undecided() => Verdict::Undecided(format!(
            "the search for an order of the writes that {} allows has used up its budget",
            options.level
        )),
        None if has_reads => Verdict::Valid,
        None => Verdict::Undecided("no committed transaction has a read".to_owned()),
    })
}
