//! `long-fork`: each key is written once, and no two reads see two writes in opposite orders.

use sim_ordered::OrderedMap;
use transactions::MicroOp;

use super::steps::steps;
use crate::operation::Operation;
use crate::{Anomaly, Malformed, Model, Verdict};

/// Maximum number of steps of a transaction. The check looks at all pairs of them.
const STEPS: usize = 64;

pub fn check(operations: &[Operation<'_>]) -> Result<Verdict, Malformed> {
    let (steps, numbers) = steps(Model::LongFork, operations)?;
    let mut values = OrderedMap::new();
    for (operation, steps) in operations.iter().zip(&steps) {
        if steps.len() > STEPS {
            return Err(operation.bad_argument(&format!("at most {STEPS} steps")));
        }
        for step in steps {
            if let MicroOp::Write { key, value } | MicroOp::Read { key, value: Some(value) } = step
                && *values.entry(*key).or_insert(*value) != *value
            {
                return Err(operation
                    .bad_result(&format!("steps with only one value for key {}", numbers.name(*key))));
            }
        }
    }
    // By two keys: a read that saw the first and missed the second.
    let mut orders: OrderedMap<(i64, i64), &Operation<'_>> = OrderedMap::new();
    let mut reads = 0;
    for (read, steps) in operations.iter().zip(&steps) {
        let keys = |is_seen: bool| {
            let is_it = move |step: &&MicroOp| matches!(step, MicroOp::Read { value, .. } if value.is_some() == is_seen);
            steps.iter().filter(is_it).map(MicroOp::key)
        };
        reads += usize::from(keys(true).chain(keys(false)).count() > 1);
        for (seen, missed) in keys(true).flat_map(|seen| keys(false).map(move |missed| (seen, missed))) {
            if let Some(other) = orders.get(&(missed, seen)).filter(|other| other.invoked != read.invoked) {
                let (first, second) = (numbers.name(missed), numbers.name(seen));
                let explanation = format!(
                    "{other} saw the write of key {first} but not that of key {second}, and {read} saw the opposite"
                );
                return Ok(Verdict::Invalid(Anomaly::new("long-fork", explanation, [other, read])));
            }
            orders.entry((seen, missed)).or_insert(read);
        }
    }
    Ok(if reads > 1 {
        Verdict::Valid
    } else {
        Verdict::Undecided("fewer than two reads of several keys".to_owned())
    })
}
