//! Signature of a cluster state, for the guided search.
//!
//! ```text
//!   records ──► model of the cluster ──► relations between servers ──► a number
//! ```
//!
//! It counts servers that are down, leaders, and candidates in the newest term; terms; logs that end differently; and
//! the distance of the worst log from the best. For the last entry of the best log, it counts the servers that have
//! it, its distance from the commit index, and the servers that lack committed entries. Counts are capped, and server
//! ids are not included. Open windows are left out: with them nearly every state is new (22,632 instead of 2,220 in
//! 300 runs), and then novelty gives no guidance.

use oracles::internal::{Cluster, Event, LogTree, Prefix, Replica, decode};
use raft_async::trace::{Became, VoteReplySent};
use raft_async::types::RoleKind;
use sim_runner::explore::Signature;
use sim_runtime::observer::StepView;
use sim_runtime::rng::mix;
use sim_runtime::trace::Record;

/// Computes signatures during a run.
#[derive(Debug)]
pub(super) struct StateSignature {
    /// The servers that have recovered at least once.
    cluster: Cluster,
    /// The latest signature, unless the state has changed since.
    latest: Option<u64>,
}

impl Default for StateSignature {
    fn default() -> Self {
        Self { cluster: Cluster::new(&[]), latest: None }
    }
}

impl Signature for StateSignature {
    fn record(&mut self, record: &Record) -> Option<&'static str> {
        let event = Event::of(record.kind)?;
        if event == Event::Recovered && self.cluster.place(record.node).is_none() {
            self.cluster.add(record.node);
        }
        self.cluster.observe(record);
        let name = name(event, record);
        if name.is_some() && event != Event::VoteReplySent {
            self.latest = None;
        }
        name
    }

    fn state(&mut self, world: &StepView<'_>) -> u64 {
        if let Some(latest) = self.latest {
            return latest;
        }
        let nodes = world.nodes();
        let servers = nodes.iter().filter_map(|seen| {
            let server = self.cluster.server(self.cluster.place(seen.node)?);
            Some(Server::of(server, seen.is_up, &self.cluster.tree))
        });
        let state = relations(&servers.collect::<Vec<_>>(), &self.cluster.tree);
        self.latest = Some(state);
        state
    }
}

/// The name of an event, if edit scripts of the search refer to it.
fn name(event: Event, record: &Record) -> Option<&'static str> {
    Some(match event {
        Event::Became => match decode::<Became>(record).role {
            RoleKind::Follower => "becomes follower",
            RoleKind::Candidate => "becomes candidate",
            RoleKind::Leader => "becomes leader",
        },
        Event::HardStateWritten => "writes term and vote",
        Event::EntryAppended => "appends an entry",
        Event::LogTruncated => "cuts its log",
        Event::CommitAdvanced => "commits",
        Event::NodeUp => "boots",
        Event::Recovered => "recovers",
        Event::NodeDown => "goes down",
        Event::VoteReplySent if decode::<VoteReplySent>(record).granted == 1 => "grants a vote",
        Event::VoteReplySent => "refuses a vote",
        _ => return None,
    })
}

/// The part of a server's state that counts.
#[derive(Copy, Clone, Debug)]
struct Server {
    /// `None` if it is down.
    role: Option<RoleKind>,
    term: u64,
    log: Prefix,
    /// Term and index of the last entry.
    last: (u64, u64),
    commit: u64,
}

impl Server {
    fn of(server: &Replica, is_up: bool, tree: &LogTree) -> Self {
        let log = server.log();
        let last = (tree.term(log), tree.index(log));
        Self { role: is_up.then_some(server.role), term: server.hard.term, log, last, commit: server.commit }
    }
}

/// The relations between the servers, as a number.
fn relations(servers: &[Server], tree: &LogTree) -> u64 {
    let best = servers.iter().max_by_key(|server| server.last);
    let (best_log, best_last) = best.map_or((Prefix::EMPTY, (0, 0)), |best| (best.log, best.last));
    let newest = servers.iter().map(|server| server.term).max().unwrap_or(0);
    let committed = servers.iter().map(|server| server.commit).max().unwrap_or(0);
    let with_role = |role: RoleKind| servers.iter().filter(move |server| server.role == Some(role));
    let shared = |server: &Server| tree.index(tree.common(server.log, best_log));
    let is_continued = |log: Prefix| servers.iter().any(|s| s.log != log && tree.begins_with(s.log, log));
    let ends = different(servers.iter().filter(|s| !is_continued(s.log)).map(|server| server.last));
    let divergence = servers.iter().map(|server| server.last.1 - shared(server)).max().unwrap_or(0);
    let part = |count: usize| match count {
        0 | 1 => count,
        _ if count * 2 <= servers.len() => 2,
        _ if count < servers.len() => 3,
        _ => 4,
    };
    let parts = [
        servers.iter().filter(|server| server.role.is_none()).count().min(3),
        with_role(RoleKind::Leader).count().min(2),
        with_role(RoleKind::Candidate).filter(|server| server.term == newest).count().min(2),
        different(servers.iter().map(|server| server.term)).min(3),
        ends.min(3),
        divergence.min(2) as usize,
        part(servers.iter().filter(|server| server.last == best_last).count()),
        best_last.1.saturating_sub(committed).min(2) as usize,
        part(servers.iter().filter(|server| shared(server) < committed).count()),
    ];
    parts.into_iter().fold(0, |hash, part| mix(hash, part as u64))
}

/// The number of different values.
fn different<T: Ord>(all: impl Iterator<Item = T>) -> usize {
    all.collect::<std::collections::BTreeSet<T>>().len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signature(logs: [&[u64]; 3]) -> u64 {
        let mut tree = LogTree::default();
        let servers = logs.map(|terms| {
            let log = terms.iter().fold(Prefix::EMPTY, |log, term| tree.grow(log, *term, 0).0);
            let last = (tree.term(log), tree.index(log));
            Server { role: Some(RoleKind::Follower), term: 3, log, last, commit: 1 }
        });
        relations(&servers, &tree)
    }

    #[test]
    fn a_signature_depends_on_how_logs_diverge_not_on_server_ids_or_lengths() {
        let diverged = signature([&[1, 1, 2], &[1, 1, 3], &[1, 1]]);
        assert_eq!(diverged, signature([&[1, 1], &[1, 1, 2], &[1, 1, 3]]));
        assert_ne!(diverged, signature([&[1, 1, 3], &[1, 1, 3], &[1, 1]]));
        assert_ne!(diverged, signature([&[1, 2, 2], &[1, 1, 3], &[1, 1]]));
        assert_ne!(signature([&[1, 1, 2], &[1], &[1]]), signature([&[1, 1, 2], &[1], &[2]]));
    }
}
