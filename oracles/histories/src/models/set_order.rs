//! Whether the adds and reads of a set that only grows have one order that respects real time.
//!
//! In such an order the results of the reads are nested. They thus fix the order of all operations but those between the
//! same two results:
//!
//! ```text
//!   adds of 1 and 4  <  reads of {1, 4}  <  add of 2  <  reads of {1, 2, 4}  <  adds that no read has seen
//! ```
//!
//! A transitive order and the order of intervals contradict each other only if they do so on one pair of operations, so no
//! search is needed. Pairs with a read are the anomalies `unexpected`, `stale` and `lost`; this file has the pairs of adds.

use sim_ordered::CompactSort;

use super::elements::Elements;
use super::set::Read;
use crate::Anomaly;
use crate::value::brief;

const NAME: &str = "not-linearizable";

/// Two reads that are not nested, or a read that has an element without one that was acknowledged before its add began.
pub fn violation(elements: &Elements<'_>, reads: &[Read<'_>]) -> Option<Anomaly> {
    not_nested(elements, reads).or_else(|| skipped_add(elements, reads))
}

fn not_nested(elements: &Elements<'_>, reads: &[Read<'_>]) -> Option<Anomaly> {
    // An element that was added twice may be returned twice.
    let mut by_size: Vec<_> =
        reads.iter().map(|read| (read.elements.chunk_by(|a, b| a == b).count(), read)).collect();
    by_size.compact_sort_by_key(|(size, _)| *size);
    let only_in = |read: &Read<'_>, other: &Read<'_>| {
        read.elements.iter().find(|element| !other.has(**element)).map(|at| brief(elements.all[*at].value))
    };
    by_size.windows(2).find_map(|pair| {
        let (one, other) = (pair[0].1, pair[1].1);
        let (first, second) = (only_in(one, other)?, only_in(other, one)?);
        let explanation = format!(
            "{} returned {first} but not {second}, and {} returned {second} but not {first}. No order of the two adds \
             explains both.",
            one.operation, other.operation
        );
        Some(Anomaly::new(NAME, explanation, [one.operation, other.operation]))
    })
}

fn skipped_add(elements: &Elements<'_>, reads: &[Read<'_>]) -> Option<Anomaly> {
    let all = elements.all.iter().enumerate();
    let mut acknowledged: Vec<_> =
        all.filter_map(|(at, element)| Some((at, element.acknowledged()?))).collect();
    acknowledged.compact_sort_by_key(|(_, add)| add.completed);
    reads.iter().find_map(|read| {
        let (_, skipped) = *acknowledged.iter().find(|(element, _)| !read.has(*element))?;
        let mut seen = read.elements.iter().filter_map(|element| elements.all[*element].possible().next());
        let later = seen.find(|add| skipped.last_event() < add.invoked)?;
        let explanation = format!(
            "{skipped} was acknowledged before {later} began, but {} returned only the second of these elements.",
            read.operation
        );
        Some(Anomaly::new(NAME, explanation, [skipped, later, read.operation]))
    })
}
