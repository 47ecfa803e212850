//! What is known of a stall: its servers, the traffic between them, and who is at fault.
//!
//! Not here: how that server is found (`stuck.rs`).

use sim_io::story::Cause;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

/// What a link has carried in the second half of a stall.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct Traffic {
    pub is_used: bool,
    pub has_arrivals: bool,
    pub has_entries: bool,
    pub has_snapshot: bool,
    /// Of the AppendEntries that have fitted the log of their receiver: the highest last index, and commit index up to that.
    pub fitting: u64,
    pub commit: u64,
    /// The highest index in a reply to one.
    pub matched: Option<u64>,
    pub has_refusals: bool,
    pub has_snapshot_replies: bool,
    pub has_vote_requests: bool,
}

/// A stall, as far as it is read.
#[derive(Debug)]
pub(super) struct Stalled {
    /// The servers that it concerns.
    pub servers: Vec<NodeId>,
    /// The one that had to advance the work, if the check says that.
    pub driver: Option<NodeId>,
    /// Otherwise a request without an answer may be one that its client has given up.
    pub concerns_clients: bool,
    /// The beginning of its second half, by which earlier work has ended.
    pub lasting_ns: u64,
    /// Since then, by sender and receiver.
    pub traffic: OrderedMap<(NodeId, NodeId), Traffic>,
    /// At the failure.
    pub found: Option<Finding>,
}

impl Stalled {
    pub fn new(
        servers: Vec<NodeId>,
        driver: Option<NodeId>,
        concerns_clients: bool,
        lasting_ns: u64,
    ) -> Self {
        Self { servers, driver, concerns_clients, lasting_ns, traffic: OrderedMap::new(), found: None }
    }

    pub fn traffic(&self, from: NodeId, to: NodeId) -> Traffic {
        self.traffic.get(&(from, to)).copied().unwrap_or_default()
    }
}

/// The servers that are stuck, and why.
#[derive(Debug)]
pub(super) struct Finding {
    pub nodes: Vec<NodeId>,
    pub cause: Cause,
    /// The work that waits, and what its server has received last.
    pub records: Vec<u64>,
}

impl Finding {
    pub fn new(nodes: &[NodeId], sentence: String, records: impl IntoIterator<Item = Option<u64>>) -> Self {
        let cause = Cause::new(sentence).stuck(nodes.iter().copied());
        Self { nodes: nodes.to_vec(), cause, records: records.into_iter().flatten().collect() }
    }
}
