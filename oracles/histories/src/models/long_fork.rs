//! `long-fork`: each key is written once, and no two reads see two writes in opposite orders.

use sim_ordered::OrderedMap;
use transactions::MicroOp;

use super::steps::{Numbers, steps};
use crate::operation::Operation;
use crate::{Anomaly, Kind, Malformed, Model, Verdict};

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
    if let Some(anomaly) = aborted_read(operations, &steps, &numbers) {
        return Ok(Verdict::Invalid(anomaly));
    }
    // By two keys: a read that saw the first and missed the second.
    let mut orders: OrderedMap<(i64, i64), &Operation<'_>> = OrderedMap::new();
    // By two keys: the first read of both.
    let (mut readers, mut has_compared) = (OrderedMap::new(), false);
    for (read, steps) in operations.iter().zip(&steps) {
        let reads: Vec<_> = reads_of_others(steps).collect();
        for (&(a, sees_a), &(b, sees_b)) in reads.iter().flat_map(|a| reads.iter().map(move |b| (a, b))) {
            has_compared =
                has_compared || a < b && *readers.entry((a, b)).or_insert(read.invoked) != read.invoked;
            if !sees_a || sees_b {
                continue;
            }
            if let Some(other) = orders.get(&(b, a)).filter(|other| other.invoked != read.invoked) {
                let (first, second) = (numbers.name(b), numbers.name(a));
                let explanation = format!(
                    "{other} saw the write of key {first} but not that of key {second}, and {read} saw the opposite"
                );
                return Ok(Verdict::Invalid(Anomaly::new("long-fork", explanation, [other, read])));
            }
            orders.entry((a, b)).or_insert(read);
        }
    }
    Ok(if has_compared {
        Verdict::Valid
    } else {
        Verdict::Undecided("no two reads have two keys in common".to_owned())
    })
}

fn writes(steps: &[MicroOp]) -> impl Iterator<Item = i64> {
    steps.iter().filter(|step| matches!(step, MicroOp::Write { .. })).map(MicroOp::key)
}

/// The keys that a transaction read before any write of its own to them, and whether each had a value.
fn reads_of_others(steps: &[MicroOp]) -> impl Iterator<Item = (i64, bool)> {
    steps.iter().enumerate().filter_map(|(at, step)| match *step {
        MicroOp::Read { key, value } if writes(&steps[..at]).all(|own| own != key) => {
            Some((key, value.is_some()))
        }
        _ => None,
    })
}

/// A read of a key all of whose writes have failed.
fn aborted_read(
    operations: &[Operation<'_>],
    steps: &[Vec<MicroOp>],
    numbers: &Numbers<'_>,
) -> Option<Anomaly> {
    let mut writers: OrderedMap<i64, &Operation<'_>> = OrderedMap::new();
    for (write, steps) in operations.iter().zip(steps) {
        for key in writes(steps) {
            let writer = writers.entry(key).or_insert(write);
            if write.outcome != Kind::Fail {
                *writer = write;
            }
        }
    }
    operations.iter().zip(steps).find_map(|(read, steps)| {
        reads_of_others(steps).find_map(|(key, is_seen)| {
            let write = *writers.get(&key).filter(|write| is_seen && write.outcome == Kind::Fail)?;
            let explanation = format!("{read} saw the write of key {} by {write}", numbers.name(key));
            Some(Anomaly::new("aborted-read", explanation, [write, read]))
        })
    })
}
