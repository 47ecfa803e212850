//! `counter`: each read lies between the least and the greatest possible sum.
//!
//! An add that was acknowledged before the read began counts. Any other add that was invoked before the read ended, and
//! did not fail, may count. Adds may be negative.

use sim_ordered::CompactSort;

use crate::operation::Operation;
use crate::value::integer;
use crate::{Anomaly, Kind, Malformed, Options, Verdict};

/// Running sums of the positive and of the negative adds, by the index of an event.
struct Sums<'a>(Vec<(usize, Sum<'a>)>);

#[derive(Clone, Copy, Default)]
struct Sum<'a> {
    positive: i128,
    negative: i128,
    latest: Option<&'a Operation<'a>>,
}

impl<'a> Sums<'a> {
    fn new(adds: impl Iterator<Item = (usize, &'a Operation<'a>, i64)>) -> Self {
        let mut adds: Vec<_> = adds.collect();
        adds.compact_sort_by_key(|(event, ..)| *event);
        let mut sum = Sum::default();
        let add = |(event, add, amount): (usize, &'a Operation<'a>, i64)| {
            sum.positive += i128::from(amount.max(0));
            sum.negative += i128::from(amount.min(0));
            sum.latest = Some(add);
            (event, sum)
        };
        Self(adds.into_iter().map(add).collect())
    }

    fn before(&self, event: usize) -> Sum<'a> {
        let count = self.0.partition_point(|(at, _)| *at < event);
        self.0[..count].last().map(|(_, sum)| *sum).unwrap_or_default()
    }
}

pub fn check(operations: &[Operation<'_>], options: &Options) -> Result<Verdict, Malformed> {
    let (mut adds, mut reads) = (Vec::new(), Vec::new());
    for operation in operations {
        if !operation.is_read() {
            let amount =
                integer(operation.argument).ok_or_else(|| operation.bad_argument("a whole number"))?;
            adds.extend((operation.outcome != Kind::Fail).then_some((operation, amount)));
        } else if operation.is_ok() {
            let value = integer(operation.result).ok_or_else(|| operation.bad_result("a whole number"))?;
            reads.push((operation, i128::from(value)));
        }
    }
    let invoked = Sums::new(adds.iter().map(|&(add, amount)| (add.invoked, add, amount)));
    let acknowledged = adds.iter().filter(|(add, _)| add.is_ok());
    let acknowledged = Sums::new(acknowledged.map(|&(add, amount)| (add.last_event(), add, amount)));
    let initial = i128::from(options.initial.unwrap_or(0));
    let mut has_seen_an_add = false;
    for &(read, value) in &reads {
        let (certain, possible) = (acknowledged.before(read.invoked), invoked.before(read.last_event()));
        has_seen_an_add |= certain.latest.is_some() || value != initial;
        let least = initial + certain.positive + possible.negative;
        let greatest = initial + certain.negative + possible.positive;
        if (least..=greatest).contains(&value) {
            continue;
        }
        let name = if value < least { "read-too-low" } else { "read-too-high" };
        let range =
            if least == greatest { least.to_string() } else { format!("between {least} and {greatest}") };
        let latest = certain.latest.map(|add| format!(" The last acknowledged add before it was {add}."));
        let explanation =
            format!("{read} returned {value}, but the counter was {range}.{}", latest.unwrap_or_default());
        return Ok(Verdict::Invalid(Anomaly::new(
            name,
            explanation,
            certain.latest.into_iter().chain([read]),
        )));
    }
    Ok(if has_seen_an_add {
        Verdict::Valid
    } else {
        Verdict::Undecided("no successful read began after an acknowledged add".to_owned())
    })
}
