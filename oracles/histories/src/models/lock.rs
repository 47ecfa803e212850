//! `lock` and `fenced-lock`: locks whose holders can fail.
//!
//! Invariant: only an `acquire` that is `ok` can be part of a violation. One with an unknown outcome may hold the lock or not, and so
//! may a process that has invoked `release`, or has ended without it.

use sim_ordered::{CompactSort, OrderedMap};

use crate::operation::Operation;
use crate::value::integer;
use crate::{Anomaly, Malformed, Verdict};

fn process(operation: &Operation<'_>) -> u64 {
    operation.invocation().process
}

fn is_granted(operation: &Operation<'_>) -> bool {
    operation.f == "acquire" && operation.is_ok()
}

/// A history without a violation shows something only if two processes have asked for the lock.
fn if_contended(operations: &[Operation<'_>]) -> Verdict {
    let mut acquires = operations.iter().filter(|operation| operation.f == "acquire");
    match operations.iter().find(|operation| is_granted(operation)) {
        None => Verdict::Undecided("no `acquire` succeeded".to_owned()),
        Some(first) if acquires.all(|other| process(other) == process(first)) => {
            Verdict::Undecided("only one process asked for the lock".to_owned())
        }
        Some(_) => Verdict::Valid,
    }
}

/// `lock`: no `acquire` succeeds between a successful one of another process and the `release` that follows it.
pub fn check(operations: &[Operation<'_>]) -> Verdict {
    // Each grant, with the next operation of its process if that is a release.
    let mut grants: Vec<(&Operation<'_>, Option<&Operation<'_>>)> = Vec::new();
    let mut open: OrderedMap<u64, usize> = OrderedMap::new();
    for operation in operations {
        if let Some(grant) = open.remove(&process(operation)) {
            grants[grant].1 = Some(operation).filter(|next| next.f == "release");
        }
        if is_granted(operation) {
            open.insert(process(operation), grants.len());
            grants.push((operation, None));
        }
    }
    grants.compact_sort_by_key(|(acquire, _)| acquire.last_event());
    // If any grant falls into a hold, the next one does.
    for pair in grants.windows(2) {
        if let [(first, Some(release)), (second, _)] = *pair
            && second.last_event() < release.invoked
        {
            let explanation = format!(
                "{second} succeeded while another process held the lock, between its {first} and its {release}"
            );
            return Verdict::Invalid(Anomaly::new("two-holders", explanation, [first, second, release]));
        }
    }
    match if_contended(operations) {
        Verdict::Valid if grants.iter().all(|(_, release)| release.is_none()) => Verdict::Undecided(
            "no successful `acquire` was followed by a `release` of its process".to_owned(),
        ),
        verdict => verdict,
    }
}

/// `fenced-lock`: a token belongs to one process, and tokens do not decrease in real time. A process may get its token again, as from
/// a reentrant lock.
pub fn check_tokens(operations: &[Operation<'_>]) -> Result<Verdict, Malformed> {
    let mut grants: Vec<(&Operation<'_>, i64)> = Vec::new();
    for grant in operations.iter().filter(|operation| is_granted(operation)) {
        grants.push((grant, integer(grant.result).ok_or_else(|| grant.bad_result("a whole number"))?));
    }
    grants.compact_sort_by_key(|(grant, _)| grant.last_event());
    let mut owners: OrderedMap<i64, &Operation<'_>> = OrderedMap::new();
    // The grants with a greater token than all before them.
    let mut records: Vec<(&Operation<'_>, i64)> = Vec::new();
    for (grant, token) in grants {
        let ended = records.partition_point(|(earlier, _)| earlier.last_event() < grant.invoked);
        if let Some(&(earlier, greater)) = records[..ended].last().filter(|(_, other)| *other > token) {
            let explanation = format!("{grant} got the token {token}, after {earlier} had got {greater}");
            return Ok(Verdict::Invalid(Anomaly::new("stale-token", explanation, [earlier, grant])));
        }
        let owner = *owners.entry(token).or_insert(grant);
        if process(owner) != process(grant) {
            let explanation = format!("{owner} and {grant} both got the token {token}");
            return Ok(Verdict::Invalid(Anomaly::new("duplicate-token", explanation, [owner, grant])));
        }
        if records.last().is_none_or(|(_, greatest)| token > *greatest) {
            records.push((grant, token));
        }
    }
    Ok(if_contended(operations))
}
