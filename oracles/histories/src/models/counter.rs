//! `counter`: each read lies between the least and the greatest possible sum.
//!
//! An add that was acknowledged before the read began counts. Any other add that was invoked before the read ended, and
//! did not fail, may count. Adds may be negative. That is Jepsen's check, and it does not compare reads with each other.
//! If the counter is linearizable, all operations must also have one order. If it is not, a read that is marked as final may
//! lag, and the last one of each server must be exact.

use sim_ordered::CompactSort;

use super::budget::{Budget, OutOfBudget};
use super::counter_order::{Valued, unexplained_read};
use super::final_reads::FinalReads;
use super::ledger::Ledger;
use super::transfers::Transfer;
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::integer;
use crate::{Anomaly, Kind, Malformed, Options, Verdict};

/// Maximum number of other operations that an explanation names.
const NAMED: usize = 8;

/// Running sums of the positive and of the negative adds, by the index of an event.
struct Totals<'a>(Vec<(usize, Sum<'a>)>);

#[derive(Clone, Copy, Default)]
struct Sum<'a> {
    positive: i128,
    negative: i128,
    latest: Option<&'a Operation<'a>>,
}

impl<'a> Totals<'a> {
    fn new(adds: impl Iterator<Item = (usize, &'a Operation<'a>, i128)>) -> Self {
        let mut adds: Vec<_> = adds.collect();
        adds.compact_sort_by_key(|(event, ..)| *event);
        let mut sum = Sum::default();
        let add = |(event, add, amount): (usize, &'a Operation<'a>, i128)| {
            sum.positive += amount.max(0);
            sum.negative += amount.min(0);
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

pub fn check(
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
    let (mut adds, mut reads) = (Vec::new(), Vec::new());
    for operation in operations {
        if !operation.is_read() {
            let amount =
                integer(operation.argument).ok_or_else(|| operation.bad_argument("a whole number"))?;
            adds.extend((operation.outcome != Kind::Fail).then_some((operation, i128::from(amount))));
        } else if operation.is_ok() {
            let value = integer(operation.result).ok_or_else(|| operation.bad_result("a whole number"))?;
            reads.push((operation, i128::from(value)));
        }
    }
    let initial = i128::from(options.initial.unwrap_or(0));
    let (may_lag, fresh): (Vec<_>, Vec<_>) =
        reads.iter().partition(|(read, _)| read.is_marked_final() && !options.linearizable);
    let anomaly = out_of_bounds(&adds, &fresh, initial);
    let mut verdict = anomaly.map_or(Verdict::Valid, Verdict::Invalid);
    if options.linearizable {
        verdict = verdict.and_then(|| one_order(&adds, &reads, initial, options));
    }
    let finals = FinalReads::new(operations);
    if finals.are_marked {
        verdict = verdict.and_then(|| match options.linearizable {
            true => finals.judge(notes, &mut |_| Verdict::Valid),
            false => ledger(&adds, &may_lag, initial).check(&finals, options, notes),
        });
    }
    let acknowledged = || adds.iter().filter(|(add, _)| add.is_ok()).map(|(add, _)| add.last_event());
    let (first_add, last_read) = (acknowledged().min(), reads.last().map(|(read, _)| read.invoked));
    let follows_an_add = first_add.is_some() && first_add < last_read;
    let unread = acknowledged().filter(|add| last_read < Some(*add)).count();
    notes.add(
        NoteKind::UnreadWrite,
        unread,
        format!("no read began after {unread} of the acknowledged adds"),
    );
    Ok(verdict.and_then(|| {
        if follows_an_add || reads.iter().any(|(_, value)| *value != initial) {
            Verdict::Valid
        } else {
            Verdict::Undecided("no successful read began after an acknowledged add".to_owned())
        }
    }))
}

fn out_of_bounds(adds: &[Valued<'_>], reads: &[Valued<'_>], initial: i128) -> Option<Anomaly> {
    let invoked = Totals::new(adds.iter().map(|&(add, amount)| (add.invoked, add, amount)));
    let acknowledged = adds.iter().filter(|(add, _)| add.is_ok());
    let acknowledged = Totals::new(acknowledged.map(|&(add, amount)| (add.last_event(), add, amount)));
    reads.iter().find_map(|&(read, value)| {
        let (certain, possible) = (acknowledged.before(read.invoked), invoked.before(read.last_event()));
        let least = initial + certain.positive + possible.negative;
        let greatest = initial + certain.negative + possible.positive;
        if (least..=greatest).contains(&value) {
            return None;
        }
        let name = if value < least { "read-too-low" } else { "read-too-high" };
        let range =
            if least == greatest { least.to_string() } else { format!("between {least} and {greatest}") };
        let latest = certain.latest.map(|add| format!(" The last acknowledged add before it was {add}."));
        let explanation =
            format!("{read} returned {value}, but the counter was {range}.{}", latest.unwrap_or_default());
        Some(Anomaly::new(name, explanation, certain.latest.into_iter().chain([read])))
    })
}

fn one_order(adds: &[Valued<'_>], reads: &[Valued<'_>], initial: i128, options: &Options) -> Verdict {
    let (read, value) = match unexplained_read(adds, reads, initial, &mut Budget(options.budget_nodes)) {
        Ok(Some(read)) => read,
        Ok(None) => return Verdict::Valid,
        Err(OutOfBudget) => {
            return Verdict::out_of_steps("no result", options.budget_nodes);
        }
    };
    let earlier = || reads.iter().copied().filter(|(other, _)| other.last_event() < read.invoked);
    let only_grows = adds.iter().all(|(_, amount)| *amount >= 0);
    if let Some((higher, its_value)) = earlier().rfind(|(_, other)| only_grows && *other > value) {
        let explanation = format!(
            "{higher} returned {its_value}, but the later {read} returned {value}, although no add is negative."
        );
        return Verdict::Invalid(Anomaly::new("not-linearizable", explanation, [higher, read]));
    }
    let previous = earlier().max_by_key(|(other, _)| other.invoked);
    let since = previous.map_or(0, |(previous, _)| previous.invoked);
    let is_near = |(other, _): &&Valued<'_>| {
        let may_follow = !other.is_ok() || since < other.last_event();
        may_follow && other.invoked < read.last_event() && other.invoked != read.invoked
    };
    let mut near: Vec<_> = adds.iter().chain(reads).filter(is_near).collect();
    near.compact_sort_by_key(|(other, _)| other.last_event());
    let (omitted, near) = near.split_at(near.len().saturating_sub(NAMED));
    let describe = |(other, value): &&Valued<'_>| match other.is_read() {
        true => format!("{other} with the result {value}"),
        false => other.to_string(),
    };
    let more =
        if omitted.is_empty() { String::new() } else { format!(", and {} earlier ones", omitted.len()) };
    let explanation = format!(
        "{read} returned {value}, which no order of the operations explains together with the other reads. Operations that \
         may come just before it: {}{more}.",
        near.iter().map(describe).collect::<Vec<_>>().join(", ")
    );
    let involved = near.iter().map(|(other, _)| *other).chain([read]);
    Verdict::Invalid(Anomaly::new("not-linearizable", explanation, involved))
}

/// An add is a transfer to account 0 from an account that stands for the clients.
fn ledger<'a>(adds: &[Valued<'a>], reads: &[Valued<'a>], initial: i128) -> Ledger<'a> {
    Ledger {
        initial: vec![initial, -initial],
        writes: adds.iter().map(|&(add, amount)| (add, Transfer { from: 1, to: 0, amount })).collect(),
        reads: reads.iter().map(|&(read, value)| (read.invoked, (read, vec![value, -value]))).collect(),
        noun: "adds",
        show: &|balances| balances[0].to_string(),
    }
}
