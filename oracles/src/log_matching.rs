//! Log matching: "if two logs contain an entry with the same index and term, then the logs are identical in all
//! entries up through the given index" (§5.3, Figure 3).
//!
//! Equal logs are one node of the tree, so a violation is a second node with the same index and term. Only a new log
//! can cause one, so the replication of a known log needs no check.

use raft_async::trace::EntryWritten;

use crate::cluster::Cluster;
use crate::disk_state::DiskState;
use crate::log_tree::Prefix;
use crate::property::{Property, Report};

/// Server `at` has `log`, which is new, or the result of a change in the middle.
pub(crate) fn holds(cluster: &Cluster, at: usize, log: Prefix, report: &mut Report<'_>) {
    let tree = &cluster.tree;
    let Some(rival) = tree.rival(log) else { return };
    let same_entry = tree.command(rival) == tree.command(log);
    let shape = if same_entry {
        "one entry follows two different logs"
    } else {
        "two entries have one index and term"
    };
    report.because([tree.record(rival)]).violation(Property::LogMatching, shape, || {
        let (node, index, term) = (cluster.server(at).node(), tree.index(log), tree.term(log));
        let parts = (1..=index).find(|i| tree.first(log, *i) != tree.first(rival, *i)).unwrap_or(index);
        let other = cluster.servers().iter().find(|s| s.log_to(index) == Some(rival));
        let other = other.map_or_else(|| "a log from before".to_owned(), |s| format!("that of {}", s.node()));
        format!("the log of {node} and {other} both have entry {index} of term {term}, yet they differ from entry {parts} on")
    });
}

/// Server `at` writes an entry. Its files are a log, too: the one that it has after a crash. They may lag behind the log in
/// memory, but must not continue a removed tail with new entries. A server can repair that before any disk is decoded, so it is
/// checked at the write.
pub(crate) fn writes(
    cluster: &Cluster,
    at: usize,
    entry: &EntryWritten,
    disks: &impl DiskState,
    report: &mut Report<'_>,
) {
    let (server, tree) = (cluster.server(at), &cluster.tree);
    let Some((index, term, location)) = server.last_written else { return };
    if index + 1 != entry.index {
        return;
    }
    let Some(log) = cluster.entry(at, entry.index, entry.term) else { return };
    let (node, expected) = (server.node(), tree.term(tree.parent(log)));
    if term != expected && location.is_durable(node, disks) {
        let shape = "an entry is written behind one that it does not follow";
        report.because([tree.record(log)]).violation(Property::LogMatching, shape, || {
            format!(
                "{node} writes entry {} of term {} behind one of term {term}, but it follows one of term {expected}",
                entry.index, entry.term
            )
        });
    }
}

/// Server `at` recovered a log that was not in the trace.
pub(crate) fn recovers(cluster: &Cluster, at: usize, report: &mut Report<'_>) {
    let mut log = cluster.server(at).log();
    while log != Prefix::EMPTY {
        holds(cluster, at, log, report);
        log = cluster.tree.parent(log);
    }
}
