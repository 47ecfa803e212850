//! Records about configurations, leases, pre-votes and successors, as causes of elections and reads.

use raft_async::trace as raft;
use sim_io::story::{Description, Weight};
use sim_ordered::OrderedMap;
use sim_runtime::trace::Record;

/// Numbers without another meaning are ordinals of records.
#[derive(Debug, Default)]
pub(super) struct Beliefs {
    servers: OrderedMap<u64, Server>,
    /// The term that its leader handed over last, and the record.
    handed_over: Option<(u64, u64)>,
}

#[derive(Debug, Default)]
struct Server {
    /// It has recovered, and has no role yet.
    is_starting: bool,
    /// Since when it takes a leader to be alive, and the reason in words.
    heard: Option<(u64, &'static str)>,
    pre_votes: Vec<u64>,
    lease: Option<u64>,
    /// The latest change of its configuration, and the latest cut or install of its log since then.
    configuration: Vec<u64>,
}

impl Beliefs {
    /// Must see every record. `name` gives the words for the digest of a configuration.
    pub fn describe(
        &mut self,
        at: u64,
        record: &Record,
        name: impl Fn(u64) -> String,
    ) -> Option<Description> {
        let server = self.servers.entry(record.node.0.into()).or_default();
        if record.get::<raft::Recovered>().is_some() {
            (server.is_starting, server.heard) = (true, None);
        } else if record.get::<raft::Became>().is_some() {
            server.is_starting = false;
        }

        let (weight, text) = if let Some(raft::LeaderHeard {}) = record.get() {
            // A server that starts acts as if it had heard one, since it may have before it went down.
            let (reason, text) = match server.is_starting {
                true => ("its start", "ignores candidates for a while after its start"),
                false => ("it heard a leader", "takes a leader to be alive"),
            };
            server.heard = Some((record.time_ns, reason));
            server.pre_votes.clear();
            (Weight::Detail, text.to_owned())
        } else if let Some(raft::ConfigurationAdopted { digest }) = record.get() {
            server.configuration = vec![at];
            let text = format!("now uses the configuration: {}", name(digest));
            return Some(Description::new(Weight::Scene, text).counted("configurations"));
        } else if let Some(raft::SnapshotConfigured { digest }) = record.get() {
            (Weight::Detail, format!("has a snapshot with the configuration: {}", name(digest)))
        } else if let Some(raft::PreVoteGranted { to }) = record.get() {
            let since = |(at_ns, reason): (u64, &str)| {
                format!(", {} ms after {reason}", (record.time_ns - at_ns) / 1_000_000)
            };
            let since = server.heard.map(since).unwrap_or_default();
            self.servers.entry(to).or_default().pre_votes.push(at);
            (Weight::Cause, format!("grants n{to} a pre-vote{since}"))
        } else if let Some(raft::LeaseUsed { term }) = record.get() {
            server.lease = Some(at);
            (Weight::Cause, format!("accepts a read because of its lease of term {term}"))
        } else if let Some(raft::SuccessorAsked { term }) = record.get() {
            self.handed_over = Some((term, at));
            (Weight::Scene, format!("asks another server to take over from term {term}"))
        } else {
            let repairs = record.get::<raft::LogTruncated>().is_some()
                || record.get::<raft::SnapshotInstalled>().is_some();
            if repairs && !server.configuration.is_empty() {
                server.configuration.splice(1.., [at]);
            }
            return None;
        };
        Some(Description::new(weight, text))
    }

    /// Why a server may campaign in `term`, and whom it asks.
    pub fn causes_of_candidacy(&mut self, node: u64, term: u64) -> Vec<u64> {
        let server = self.servers.entry(node).or_default();
        let asked = self.handed_over.filter(|(from, _)| from + 1 == term).map(|(_, at)| at);
        server.pre_votes.drain(..).chain(asked).chain(server.configuration.iter().copied()).collect()
    }

    /// The latest change of a server's configuration, which says what a quorum is.
    pub fn configuration(&self, node: u64) -> Option<u64> {
        self.servers.get(&node)?.configuration.first().copied()
    }

    /// The use of a lease since the last read of this server.
    pub fn take_lease(&mut self, node: u64) -> Option<u64> {
        self.servers.get_mut(&node)?.lease.take()
    }
}
