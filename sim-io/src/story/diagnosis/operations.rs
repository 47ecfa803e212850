//! The operations of clients whose calls are shown: those of the violation, and the slowest one before it with its rivals.
//!
//! The second rule is for a value that many operations change, such as a counter. A check then names only the read that saw the damage.

use sim_runtime::words::counted;

use super::{Case, Diagnosis, HELPFUL, NEEDED, TELLING, calls};
use crate::story::cited::{Cited, cited};
use crate::story::operations::{Completion, completion};
use crate::story::spans::TimelineSpan;

const MOST_CALLS: usize = 6;
const MOST_RIVALS: usize = 2;
/// The damage is looked for since so many earlier reads. One may have missed it, because of a write in progress.
const EARLIER_READS: usize = 2;

/// With `is_explained`, another rule has found a cause.
pub(super) fn tell(case: &Case<'_>, is_explained: bool, diagnosis: &mut Diagnosis) {
    let roots: Vec<&TimelineSpan> = case.root_operations().collect();
    let Some((last, earlier)) = roots.split_last() else { return };
    // A read shows only that a worker has not done its part.
    if case.promise().is_none() || case.workers().next().is_none() {
        show(case, last, if earlier.is_empty() { TELLING } else { HELPFUL }, diagnosis);
    }
    let promised =
        case.promise().and_then(|promise| case.operation_at(case.entries[promise.root].node, promise.root));
    match promised {
        Some(promised) => show(case, promised, NEEDED, diagnosis),
        None if is_explained || !case.is_violation() => {}
        None => {
            earlier.last().into_iter().for_each(|previous| show(case, previous, HELPFUL, diagnosis));
            show_slowest(case, last, diagnosis);
        }
    }
}

/// The record with which an operation ends, or the last one before the failure.
pub(super) fn end_of(case: &Case<'_>, operation: &TimelineSpan) -> u64 {
    operation.ends.unwrap_or(u64::MAX).min(case.end.saturating_sub(1))
}

/// Its first word.
pub(super) fn function(operation: &TimelineSpan) -> &str {
    operation.name.split(' ').next().unwrap_or_default()
}

/// The places of what its client sent during an operation, and of what it got without a request.
pub(super) fn calls_of(case: &Case<'_>, operation: &TimelineSpan) -> Vec<usize> {
    let is_own = |place: &usize| {
        let message = &case.traffic[*place];
        let is_unasked = message.to == operation.node && message.request.is_none();
        (message.from == operation.node || is_unasked)
            && message.last > operation.begins
            && message.at <= end_of(case, operation)
    };
    (0..case.traffic.len()).filter(is_own).collect()
}

fn show(case: &Case<'_>, operation: &TimelineSpan, steps: u32, diagnosis: &mut Diagnosis) {
    diagnosis.choose(operation.ends.filter(|end| *end < case.end).unwrap_or(operation.begins), steps);
    let mut places = calls_of(case, operation);
    places.retain(|place| case.traffic[*place].is_readable());
    calls::show_some(case, &places, MOST_CALLS, steps, diagnosis);
    calls::show_faults(case, operation.begins..=end_of(case, operation), diagnosis);
}

fn show_slowest(case: &Case<'_>, read: &TimelineSpan, diagnosis: &mut Diagnosis) {
    let is_ok = |operation: &TimelineSpan| completion(case.entries, operation) == Completion::Ok;
    let mut reads = case.operations.iter().rev().filter(|other| {
        function(other) == function(read) && is_ok(other) && end_of(case, other) < read.begins
    });
    let since = reads.nth(EARLIER_READS - 1).map_or(0, |earlier| earlier.begins);
    let writes = || {
        case.operations.iter().filter(move |other| {
            function(other) != function(read)
                && completion(case.entries, other) != Completion::Fail
                && end_of(case, other) > since
        })
    };
    let took_ns =
        |operation: &&TimelineSpan| case.entries[end_of(case, operation)].time_ns - operation.from_ns;
    let Some(slowest) = writes().max_by_key(took_ns) else { return };
    show(case, slowest, TELLING, diagnosis);
    diagnosis.choose(slowest.begins, TELLING);
    let overlaps = |other: &&TimelineSpan| {
        other.node != slowest.node
            && is_ok(other)
            && other.begins < end_of(case, slowest)
            && end_of(case, other) > slowest.begins
    };
    let rivals: Vec<&TimelineSpan> =
        case.operations.iter().filter(|other| function(other) != function(read)).filter(overlaps).collect();
    for (nth, rival) in rivals.iter().take(MOST_RIVALS).enumerate() {
        show(case, rival, if nth == 0 { TELLING } else { HELPFUL }, diagnosis);
    }
    if let Some(first) = rivals.first() {
        diagnosis.observe(cited!(
            "`{}` of {}{} took {}, and overlaps {} of other clients, such as `{}` of {}{}.",
            &slowest.name,
            case.who(slowest.begins),
            Cited::record(end_of(case, slowest)),
            case.between(slowest.begins, end_of(case, slowest)),
            counted(rivals.len() as u64, "successful write"),
            &first.name,
            case.who(first.begins),
            Cited::record(end_of(case, first))
        ));
    }
}
