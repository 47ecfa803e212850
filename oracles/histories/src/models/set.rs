//! `set` and `set-full`: sets that only grow.
//!
//! Both take time in proportion to the size of the history, times a logarithm.

use serde_json::Value;
use sim_ordered::CompactSort;

use super::elements::Elements;
use crate::operation::Operation;
use crate::value::{brief, some};
use crate::{Anomaly, Malformed, Options, Verdict};

/// A successful read, with the sorted indices of its elements.
struct Read<'a> {
    operation: &'a Operation<'a>,
    elements: Vec<usize>,
}

impl Read<'_> {
    fn has(&self, element: usize) -> bool {
        self.elements.binary_search(&element).is_ok()
    }
}

/// The successful reads in the order of their invocations, or the first element that was not added.
fn reads<'a>(
    operations: &'a [Operation<'a>],
    elements: &Elements<'_>,
) -> Result<Result<Vec<Read<'a>>, Anomaly>, Malformed> {
    let mut results: Vec<(&Operation<'_>, &[Value])> = Vec::new();
    for read in operations.iter().filter(|operation| operation.is_read() && operation.is_ok()) {
        let values = read.result.as_array().ok_or_else(|| read.bad_result("an array of elements"))?;
        elements.check_types(read, values)?;
        results.push((read, values));
    }
    let resolve = |(operation, values): (&'a Operation<'a>, &[Value])| {
        let indices = values.iter().map(|value| elements.source(operation, value));
        let mut elements = indices.collect::<Result<Vec<_>, _>>()?;
        elements.compact_sort();
        Ok(Read { operation, elements })
    };
    Ok(results.into_iter().map(resolve).collect())
}

/// `set`: the final read has every acknowledged element.
pub fn check(operations: &[Operation<'_>]) -> Result<Verdict, Malformed> {
    let elements = Elements::inserted_by("add", operations)?;
    let reads = match reads(operations, &elements)? {
        Ok(reads) => reads,
        Err(anomaly) => return Ok(Verdict::Invalid(anomaly)),
    };
    let Some(last) = reads.last().filter(|read| elements.precede(read.operation)) else {
        return Ok(Verdict::Undecided(
            "no final read: no successful read began after all adds had ended".to_owned(),
        ));
    };
    let acknowledged =
        || elements.all.iter().enumerate().filter_map(|(at, element)| Some((at, element.acknowledged()?)));
    let lost: Vec<_> = acknowledged().filter(|(at, _)| !last.has(*at)).collect();
    let Some(&(first, add)) = lost.first() else {
        let is_empty = acknowledged().next().is_none();
        return Ok(if is_empty {
            Verdict::Undecided("no add was acknowledged".to_owned())
        } else {
            Verdict::Valid
        });
    };
    let seen = reads.iter().rev().find(|read| read.has(first)).map(|read| read.operation);
    let explanation = format!(
        "{add} was acknowledged{}, but the final {} lacks it. Lost {} of {} acknowledged elements: {}.",
        seen.map(|read| format!(" and seen by {read}")).unwrap_or_default(),
        last.operation,
        lost.len(),
        acknowledged().count(),
        some(lost.iter().map(|(_, add)| add.argument)),
    );
    Ok(Verdict::Invalid(
        Anomaly::new("lost", explanation, [add, last.operation].into_iter().chain(seen))
            .affecting(lost.len()),
    ))
}

/// What the reads show of an element. "Last" is by invocation.
#[derive(Clone, Copy, Default)]
struct Sightings<'a> {
    /// The first operation to complete that proves its existence: an add or a read.
    known: Option<&'a Operation<'a>>,
    last_present: Option<&'a Operation<'a>>,
    last_absent: Option<&'a Operation<'a>>,
}

impl<'a> Sightings<'a> {
    /// The proof of its existence, and a later read that lacks it.
    fn missed(&self) -> Option<(&'a Operation<'a>, &'a Operation<'a>)> {
        self.known.zip(self.last_absent).filter(|(known, absent)| known.last_event() < absent.invoked)
    }

    /// Whether the last read has it.
    fn is_stable(&self) -> bool {
        self.last_present.map(|read| read.invoked) > self.last_absent.map(|read| read.invoked)
    }
}

fn sightings<'a>(elements: &Elements<'a>, reads: &[Read<'a>]) -> Vec<Sightings<'a>> {
    let known =
        elements.all.iter().map(|element| Sightings { known: element.acknowledged(), ..Default::default() });
    let mut all: Vec<Sightings<'a>> = known.collect();
    // The elements that all later reads have.
    let mut present: Vec<usize> = (0..all.len()).collect();
    for read in reads.iter().rev() {
        for &element in &read.elements {
            let Sightings { known, last_present, .. } = &mut all[element];
            last_present.get_or_insert(read.operation);
            if known.is_none_or(|known| read.operation.completed < known.completed) {
                *known = Some(read.operation);
            }
        }
        present.retain(|&element| {
            let has_it = read.has(element);
            if !has_it {
                all[element].last_absent = Some(read.operation);
            }
            has_it
        });
    }
    all
}

/// `set-full`: an element that was acknowledged or read does not disappear for good; if linearizable, not at all.
pub fn check_full(operations: &[Operation<'_>], options: &Options) -> Result<Verdict, Malformed> {
    let elements = Elements::inserted_by("add", operations)?;
    let reads = match reads(operations, &elements)? {
        Ok(reads) => reads,
        Err(anomaly) => return Ok(Verdict::Invalid(anomaly)),
    };
    let sightings = sightings(&elements, &reads);
    let missed = |name: &'static str, is_stable: bool| {
        let all = elements.all.iter().zip(&sightings).filter(|(_, seen)| seen.is_stable() == is_stable);
        let all: Vec<_> = all.filter_map(|(element, seen)| Some((element.value, seen.missed()?))).collect();
        let &(value, (known, absent)) = all.first()?;
        let proof = if known.is_read() {
            format!("returned {}", brief(value))
        } else {
            "was acknowledged".to_owned()
        };
        let explanation = format!(
            "{known} {proof}, but the {} {absent} lacks it. Elements {name}, {} of {}: {}.",
            if is_stable { "later" } else { "last" },
            all.len(),
            elements.all.len(),
            some(all.iter().map(|(value, _)| *value)),
        );
        Some(Anomaly::new(name, explanation, [known, absent]).affecting(all.len()))
    };
    let stale = || missed("stale", true).filter(|_| options.linearizable);
    Ok(match missed("lost", false).or_else(|| duplicate(&elements, &reads)).or_else(stale) {
        Some(anomaly) => Verdict::Invalid(anomaly),
        None if sightings.iter().any(Sightings::is_stable) => Verdict::Valid,
        None => {
            Verdict::Undecided("no final read: no successful read shows that an element stays".to_owned())
        }
    })
}

/// An element that a read has more often than it was added.
fn duplicate(elements: &Elements<'_>, reads: &[Read<'_>]) -> Option<Anomaly> {
    reads.iter().find_map(|read| {
        let mut runs = read.elements.chunk_by(|a, b| a == b).map(|run| (&elements.all[run[0]], run.len()));
        let (element, copies) =
            runs.find(|(element, copies)| element.possible().nth(copies - 1).is_none())?;
        let add = element.possible().next()?;
        let explanation = format!("{} returned {copies} copies of the element of {add}", read.operation);
        Some(Anomaly::new("duplicated", explanation, [add, read.operation]))
    })
}
