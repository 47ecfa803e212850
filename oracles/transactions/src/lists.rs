//! Anomalies and dependencies of one list.
//!
//! Every read must be a prefix of the longest, which therefore gives the order of the appends. Appends that it lacks
//! come after it, in an unknown order. If the reads give no single order, only the dependencies of reads on their
//! newest element are used. `read-uncommitted` allows such reads, and there the longest still gives the order.

use crate::chains::Chains;
use crate::graph::{Builder, Reason, Targets};
use crate::history::OpId;
use crate::key::{KeyHistory, Read, Write};
use crate::level::Isolation;
use crate::report::{Kind, Report};

pub(crate) fn analyze(key: &KeyHistory, graph: &mut Builder, chains: &mut Chains, report: &mut Report) {
    let isolation = report.level.isolation();
    let Some(longest) = key.longest_read(isolation) else {
        let appends = key.writes.iter().filter(|write| !write.failed && !write.has_previous);
        return add_chains(&appends.map(|write| write.id).collect::<Vec<_>>(), graph, chains, isolation);
    };
    // For each write, the last read that was found to have it.
    let mut seen_by = vec![None; key.writes.len()];
    let mut is_ordered = true;
    for read in key.reads.iter().filter(|read| !longest.values.starts_with(read.values)) {
        is_ordered = false;
        check_elements(key, read, &mut seen_by, report);
        report.add(Kind::IncompatibleOrder, || {
            (vec![read.id.txn, longest.id.txn], divergence(key, read, longest))
        });
    }
    seen_by.fill(None);
    is_ordered &= check_elements(key, longest, &mut seen_by, report);

    let mut committed_reads = Vec::new();
    for read in key.reads.iter().filter(|read| read.is_external) {
        let newest = read.values.last().map(|&value| key.write_of(value));
        if newest.is_none_or(|at| at.is_some_and(|at| key.read_from(read, at, graph, report))) {
            committed_reads.push(read);
        }
    }
    if !is_ordered && !report.anomalies.is_empty() {
        return;
    }

    // Where uncommitted data may be read, a read does not prove that its writer committed.
    let counts = |write: &Write| match isolation {
        Isolation::Uncommitted => key.history.txn(write.id.txn).is_ok(),
        _ => !write.failed,
    };
    let order: Vec<(usize, Write)> = (longest.values.iter().enumerate())
        .filter_map(|(position, &value)| Some((position, key.writes[key.write_of(value)?])))
        .filter(|(_, write)| counts(write))
        .collect();
    let mut unread: Vec<_> = (key.writes.iter().zip(&seen_by))
        .filter(|(write, seen_by)| seen_by.is_none() && counts(write))
        .map(|(write, _)| write.id)
        .collect();
    unread.dedup_by_key(|id| id.txn);

    for pair in order.windows(2) {
        graph.add(pair[0].1.id, pair[1].1.id, Reason::NextAppend);
    }
    if let Some((_, last)) = order.last() {
        unread.iter().for_each(|&to| graph.add(last.id, to, Reason::UnreadAppend));
    }
    if isolation < Isolation::Snapshot {
        return;
    }
    add_chains(&unread, graph, chains, isolation);
    let mut targets = Targets::new(unread.clone());
    for read in committed_reads {
        match order.get(order.partition_point(|&(position, _)| position < read.values.len())) {
            Some((_, next)) => graph.add(read.id, next.id, Reason::Missed),
            None => {
                let own = unread.binary_search_by_key(&read.id.txn, |id| id.txn).ok();
                targets.connect(graph, read.id, 0, [own, None], Reason::Missed);
            }
        }
    }
}

/// Appends that nobody read fit any serial order. Under snapshot isolation, their transactions must not overlap.
fn add_chains(unread: &[OpId], graph: &mut Builder, chains: &mut Chains, isolation: Isolation) {
    if isolation == Isolation::Snapshot {
        chains.add_key(graph, unread.iter().map(|&append| (append, append, Vec::new())).collect());
    }
}

/// Checks each element of a read. Returns whether the list is a possible order of appends.
fn check_elements(key: &KeyHistory, read: &Read, seen_by: &mut [Option<OpId>], report: &mut Report) -> bool {
    let history = key.history;
    let mut is_possible = true;
    for &value in read.values {
        let Some(at) = key.source(read, value, report) else { continue };
        let write = key.writes[at];
        if seen_by[at].replace(read.id) == Some(read.id) {
            is_possible = false;
            report.add(Kind::DuplicateElements, || {
                let (wrote, saw) = (history.clause(write.id), history.clause(read.id));
                let text = format!("{wrote} once, but {saw}, which has it more than once.");
                (vec![write.id.txn, read.id.txn], text)
            });
        } else if write.has_previous && !write.failed && seen_by[at - 1] != Some(read.id) {
            is_possible = false;
            report.add(Kind::IncompatibleOrder, || {
                let previous = key.writes[at - 1].id;
                let (wrote, saw) = (history.clause(previous), history.clause(read.id));
                let (first, second) = (history.written(previous), history.written(write.id));
                let text = format!("{wrote} and then {second}, but {saw}, with no {first} before {second}.");
                (vec![write.id.txn, read.id.txn], text)
            });
        }
    }
    is_possible
}

/// Describes the first difference of two reads, neither of which is a prefix of the other.
fn divergence(key: &KeyHistory, a: &Read, b: &Read) -> String {
    let history = key.history;
    let at = a.values.iter().zip(b.values).take_while(|(a, b)| a == b).count();
    let [first, second] = [a, b].map(|read| history.names.value(read.values[at]));
    format!(
        "{}, and {}. Element {} is {first} in one and {second} in the other.",
        history.clause(a.id),
        history.clause(b.id),
        at + 1
    )
}
