//! `set` and `set-full`: sets that only grow.
//!
//! Both take time in proportion to the size of the history, times a logarithm.

use serde_json::Value;
use sim_ordered::CompactSort;

use super::elements::Elements;
use super::final_reads::FinalReads;
use super::set_order;
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::{brief, some};
use crate::{Anomaly, Malformed, Options, Verdict};

/// A successful read, with the sorted indices of its elements.
pub struct Read<'a> {
    pub operation: &'a Operation<'a>,
    pub elements: Vec<usize>,
}

impl Read<'_> {
    pub fn has(&self, element: usize) -> bool {
        self.elements.binary_search(&element).is_ok()
    }
}

/// The successful reads in the order of their invocations, or the first element that was not added.
pub(super) fn reads<'a>(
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

/// `set`: the last final read of each server has every acknowledged element.
pub fn check(operations: &[Operation<'_>], notes: &mut Notes) -> Result<Verdict, Malformed> {
    let elements = Elements::inserted_by("add", operations)?;
    let reads = match reads(operations, &elements)? {
        Ok(reads) => reads,
        Err(anomaly) => return Ok(Verdict::Invalid(anomaly)),
    };
    if let Some(anomaly) = duplicate(&elements, &reads) {
        return Ok(Verdict::Invalid(anomaly));
    }
    let closing = writes_after_faults(operations);
    Ok(match final_states(&FinalReads::new(operations), &elements, &reads, &closing, notes) {
        Verdict::Valid if elements.all.iter().all(|element| element.acknowledged().is_none()) => {
            Verdict::Undecided("no add was acknowledged".to_owned())
        }
        verdict => verdict,
    })
}

/// The acknowledged writes that are marked as having begun after the faults.
pub(super) fn writes_after_faults<'a>(operations: &'a [Operation<'a>]) -> Vec<&'a Operation<'a>> {
    operations.iter().filter(|write| !write.is_read() && write.is_ok() && write.is_marked_final()).collect()
}

/// A final read that has none of the `closing` writes shows that the system has stopped, and not only lost some.
pub(super) fn final_states(
    finals: &FinalReads<'_>,
    elements: &Elements<'_>,
    reads: &[Read<'_>],
    closing: &[&Operation<'_>],
    notes: &mut Notes,
) -> Verdict {
    let read_of = |read: &Operation<'_>| {
        &reads[reads.partition_point(|earlier| earlier.operation.invoked < read.invoked)]
    };
    let verdict = finals.judge(notes, &mut |read| {
        let Some(mut anomaly) = lost(elements, reads, read_of(read)) else { return Verdict::Valid };
        let has_arrived =
            |write: &&Operation<'_>| elements.index(write.argument).is_some_and(|at| read_of(read).has(at));
        if let Some(first) = closing.first().filter(|_| !closing.iter().any(has_arrived)) {
            anomaly.name = Anomaly::STOPPED.to_owned();
            anomaly.explanation = format!(
                "the last writes, from {first} on, were acknowledged and have no effect. The first that is lost: {}",
                anomaly.explanation
            );
        }
        Verdict::Invalid(anomaly)
    });
    let mut is_seen = vec![false; elements.all.len()];
    reads.iter().flat_map(|read| &read.elements).for_each(|element| is_seen[*element] = true);
    let is_disputed = |at: &usize| is_seen[*at] && finals.last().any(|read| !read_of(read).has(*at));
    let disputed: Vec<_> = (0..is_seen.len()).filter(is_disputed).map(|at| elements.all[at].value).collect();
    let text = format!(
        "a read returned elements whose adds have unknown outcomes, and a final read lacks them: {}",
        some(disputed.iter().copied())
    );
    notes.add(NoteKind::Disagreement, disputed.len(), text);
    verdict
}

/// The acknowledged elements that a final read lacks.
fn lost(elements: &Elements<'_>, reads: &[Read<'_>], last: &Read<'_>) -> Option<Anomaly> {
    let acknowledged =
        || elements.all.iter().enumerate().filter_map(|(at, element)| Some((at, element.acknowledged()?)));
    let lost: Vec<_> = acknowledged().filter(|(at, _)| !last.has(*at)).collect();
    let &(first, add) = lost.first()?;
    let seen = reads.iter().rev().find(|read| read.has(first)).map(|read| read.operation);
    let explanation = format!(
        "{add} was acknowledged{}, but the final {} lacks it. Lost {} of {} acknowledged elements: {}.",
        seen.map(|read| format!(" and seen by {read}")).unwrap_or_default(),
        last.operation,
        lost.len(),
        acknowledged().count(),
        some(lost.iter().map(|(_, add)| add.argument)),
    );
    let involved = [add, last.operation].into_iter().chain(seen);
    Some(Anomaly::new(Anomaly::LOST, explanation, involved).affecting(lost.len()))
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

/// `set-full`: an element that was acknowledged or read does not disappear for good; if linearizable, all
/// operations have one order.
pub fn check_full(
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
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
    let not_linearizable = || missed("stale", true).or_else(|| set_order::violation(&elements, &reads));
    let anomaly = missed(Anomaly::LOST, false)
        .or_else(|| duplicate(&elements, &reads))
        .or_else(|| options.linearizable.then(not_linearizable).flatten());
    if let Some(anomaly) = anomaly {
        return Ok(Verdict::Invalid(anomaly));
    }
    if !sightings.iter().any(Sightings::is_stable) {
        return Ok(Verdict::Undecided(
            "no final read: no successful read shows that an element stays".to_owned(),
        ));
    }
    let unread = elements.all.iter().zip(&sightings);
    let unread = unread.filter(|(_, seen)| seen.known.is_some() && !seen.is_stable());
    let unread: Vec<&Value> = unread.map(|(element, _)| element.value).collect();
    let text = format!("no read began after these elements were added: {}", some(unread.iter().copied()));
    notes.add(NoteKind::UnreadWrite, unread.len(), text);
    // This model needs no final reads, but it judges those that the history has.
    let finals = FinalReads::new(operations);
    Ok(if finals.were_made() { final_states(&finals, &elements, &reads, &[], notes) } else { Verdict::Valid })
}

/// An element that a read has more often than it was added.
pub(super) fn duplicate(elements: &Elements<'_>, reads: &[Read<'_>]) -> Option<Anomaly> {
    reads.iter().find_map(|read| {
        let mut runs = read.elements.chunk_by(|a, b| a == b).map(|run| (&elements.all[run[0]], run.len()));
        let (element, copies) =
            runs.find(|(element, copies)| element.possible().nth(copies - 1).is_none())?;
        let add = element.possible().next()?;
        let explanation = format!("{} returned {copies} copies of the element of {add}", read.operation);
        Some(Anomaly::new("duplicated", explanation, [add, read.operation]))
    })
}
