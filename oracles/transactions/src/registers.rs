//! Anomalies and dependencies of one register.
//!
//! A *version* is the last value that a transaction writes to the key. A read precedes the writers of all versions that
//! are known to be newer than the one it saw. There are no edges between writes, or a stale read would be reported as a
//! cycle of writes. The order that remains open is left to `search`.

use crate::chains::Chains;
use crate::graph::{Builder, Reason, Targets};
use crate::history::OpId;
use crate::key::KeyHistory;
use crate::level::{Isolation, Order};
use crate::order::place_in_process;
use crate::report::Report;

/// A step that wrote or read a version. Versions are positions in [`KeyHistory::writes`].
#[derive(Clone, Copy)]
struct Sighting {
    id: OpId,
    version: usize,
}

pub(crate) fn analyze(key: &KeyHistory, graph: &mut Builder, chains: &mut Chains, report: &mut Report) {
    key.check_presence(report);
    let (mut reads, mut initial_reads) = (Vec::new(), Vec::new());
    for read in &key.reads {
        match read.values.first().map(|&value| key.source(read, value, report)) {
            None if read.is_external => initial_reads.push(read.id),
            Some(Some(version)) if read.is_external && key.read_from(read, version, graph, report) => {
                reads.push(Sighting { id: read.id, version });
            }
            _ => {}
        }
    }
    if report.level.isolation() < Isolation::Snapshot {
        return;
    }

    let all: Vec<usize> = versions(key).map(|write| write.version).collect();
    connect(key, graph, &initial_reads, &all, Reason::Missed);

    reads.sort_by_key(|read| read.version);
    let updates = reads.iter().filter_map(|read| Some((read.version, version_by(key, read.id.txn)?)));
    let updates: Vec<_> = updates.collect();
    if report.anomalies.is_empty() {
        chains.add_key(graph, find_chains(key, &reads, &updates));
    }
    connect_pairs(key, graph, &reads, updates, Reason::Replaced);

    if report.level.order() >= Order::Process {
        let sightings = sightings(key);
        let pairs = process_pairs(key, &sightings).iter().map(|(a, b)| (a.version, b.version)).collect();
        connect_pairs(key, graph, &reads, pairs, Reason::ReplacedInProcess);
        if report.level.order() == Order::Realtime {
            connect_in_realtime(key, graph, &reads, &sightings, all);
        }
    }
}

/// The first and last write of each chain, and the reads of the last. `updates` has pairs of a version and the one that
/// replaced it. Without `lost-update` and `internal`, they neither branch nor join.
fn find_chains(
    key: &KeyHistory,
    reads: &[Sighting],
    updates: &[(usize, usize)],
) -> Vec<(OpId, OpId, Vec<OpId>)> {
    let (mut next, mut is_first) = (vec![None; key.writes.len()], vec![true; key.writes.len()]);
    for &(older, newer) in updates {
        (next[older], is_first[newer]) = (Some(newer), false);
    }
    let chain = |first: Sighting| {
        let mut last = first.version;
        while let Some(newer) = next[last] {
            last = newer;
        }
        (first.id, key.writes[last].id, reads_of(reads, last))
    };
    versions(key).filter(|write| is_first[write.version]).map(chain).collect()
}

/// `reads` is sorted by version.
fn reads_of(reads: &[Sighting], version: usize) -> Vec<OpId> {
    let reads = &reads[reads.partition_point(|read| read.version < version)..];
    reads.iter().take_while(|read| read.version == version).map(|read| read.id).collect()
}

fn versions(key: &KeyHistory) -> impl Iterator<Item = Sighting> {
    let last = key.writes.iter().enumerate().filter(|(_, write)| !write.failed && !write.has_next);
    last.map(|(version, write)| Sighting { id: write.id, version })
}

fn version_by(key: &KeyHistory, txn: u32) -> Option<usize> {
    key.writes_by(txn).next_back()
}

/// The writes of all versions, and their reads by other transactions.
fn sightings(key: &KeyHistory) -> Vec<Sighting> {
    let reads = key.reads.iter().filter(|read| read.is_external).filter_map(|read| {
        let version = key.write_of(*read.values.first()?)?;
        let write = key.writes[version];
        (!write.failed && !write.has_next && write.id.txn != read.id.txn)
            .then_some(Sighting { id: read.id, version })
    });
    versions(key).chain(reads).collect()
}

/// Adds edges from reads to the writers of `newer`, which is sorted.
fn connect(key: &KeyHistory, graph: &mut Builder, reads: &[OpId], newer: &[usize], reason: Reason) {
    let mut targets = Targets::new(newer.iter().map(|&version| key.writes[version].id).collect());
    for &read in reads {
        let own = version_by(key, read.txn).and_then(|own| newer.binary_search(&own).ok());
        targets.connect(graph, read, 0, [own, None], reason);
    }
}

/// For each pair of an older and a newer version, adds edges from the reads of the one to the writer of the other.
fn connect_pairs(
    key: &KeyHistory,
    graph: &mut Builder,
    reads: &[Sighting],
    mut pairs: Vec<(usize, usize)>,
    reason: Reason,
) {
    pairs.sort_unstable();
    pairs.dedup();
    for pairs in pairs.chunk_by(|a, b| a.0 == b.0) {
        let reads = reads_of(reads, pairs[0].0);
        connect(key, graph, &reads, &pairs.iter().map(|pair| pair.1).collect::<Vec<_>>(), reason);
    }
}

/// Pairs of different versions that a process saw in one transaction and in the next that used the key.
fn process_pairs(key: &KeyHistory, sightings: &[Sighting]) -> Vec<(Sighting, Sighting)> {
    let mut sorted: Vec<_> =
        sightings.iter().map(|s| (place_in_process(key.history, s.id.txn), *s)).collect();
    sorted.sort_unstable_by_key(|(place, sighting)| (*place, sighting.id.op));
    let mut pairs = Vec::new();
    for process in sorted.chunk_by(|a, b| a.0.0 == b.0.0) {
        let mut last: Option<Sighting> = None;
        for &(_, next) in process {
            let before = last.filter(|last| last.version != next.version && last.id.txn != next.id.txn);
            pairs.extend(before.map(|before| (before, next)));
            if key.history.txn(next.id.txn).is_ok() {
                last = Some(next);
            }
        }
    }
    pairs
}

/// A version is older than another if a transaction that saw it completed before one began that saw the other.
fn connect_in_realtime(
    key: &KeyHistory,
    graph: &mut Builder,
    reads: &[Sighting],
    sightings: &[Sighting],
    mut versions: Vec<usize>,
) {
    let mut first_completed = vec![u64::MAX; key.writes.len()];
    let mut last_invoked = vec![0; key.writes.len()];
    for &Sighting { id, version } in sightings {
        let txn = key.history.txn(id.txn);
        last_invoked[version] = txn.invoked.max(last_invoked[version]);
        if txn.is_ok() {
            first_completed[version] = txn.completed.min(first_completed[version]);
        }
    }
    versions.sort_by_key(|&version| last_invoked[version]);
    let mut positions = vec![None; key.writes.len()];
    for (position, &version) in versions.iter().enumerate() {
        positions[version] = Some(position);
    }
    let mut targets = Targets::new(versions.iter().map(|&version| key.writes[version].id).collect());
    for read in reads {
        let first = versions.partition_point(|&newer| last_invoked[newer] <= first_completed[read.version]);
        let except = [positions[read.version], version_by(key, read.id.txn).and_then(|own| positions[own])];
        targets.connect(graph, read.id, first, except, Reason::ReplacedInRealtime);
    }
}

/// Two steps whose order shows that the version which `read` saw is older than that of `write`. The reason is
/// [`Reason::ReplacedInProcess`] or [`Reason::ReplacedInRealtime`].
pub(crate) fn witnesses(key: &KeyHistory, read: OpId, write: OpId, reason: Reason) -> Option<(OpId, OpId)> {
    let history = key.history;
    let [older, newer] = [read, write].map(|id| key.write_of(history.op(id).values()[0]));
    let versions = (older?, newer?);
    let sightings = sightings(key);
    if reason == Reason::ReplacedInProcess {
        let pair =
            process_pairs(key, &sightings).into_iter().find(|(a, b)| (a.version, b.version) == versions);
        return pair.map(|(a, b)| (a.id, b.id));
    }
    let of = |version| sightings.iter().filter(move |sighting| sighting.version == version).map(|s| s.id);
    let committed = of(versions.0).filter(|id| history.txn(id.txn).is_ok());
    let first = committed.min_by_key(|id| history.txn(id.txn).completed)?;
    let second = of(versions.1).find(|id| history.txn(id.txn).invoked > history.txn(first.txn).completed)?;
    Some((first, second))
}
