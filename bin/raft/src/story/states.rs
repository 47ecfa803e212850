//! The state of each server that a stall concerns.

use sim_runtime::NodeId;

use super::describer::{Describer, Leader};
use super::history::History;
use super::words::{self, Call};

/// Maximum number of unanswered requests that are named.
const MOST_REQUESTS: usize = 3;

impl Describer {
    /// Notes the state of each server if the record at `at` is the last before the failure. The run may go on after that.
    pub(super) fn note_states(&mut self, at: u64) {
        if self.failed_at == Some(at + 1) {
            self.states = (1..=self.servers).map(|node| (NodeId(node), self.state_of(node.into()))).collect();

            let oldest = |node: u16| Some((NodeId(node), self.open_requests(node.into()).first()?.0));
            self.unanswered = (1..=self.servers).filter_map(oldest).collect();

            if let Some(mut stalled) = self.stalled.take() {
                stalled.found = self.find_stuck(&stalled);
                self.stalled = Some(stalled);
            }
        }
    }

    /// A sentence for each server among `nodes`.
    pub(super) fn states_of(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().filter_map(|node| Some(format!("  {node} {}.", self.states.get(node)?))).collect()
    }

    /// The latest election of one of `nodes` before the failure.
    pub(super) fn election_among(&self, nodes: &[NodeId]) -> Option<u64> {
        let is_meant = |leader: &&Leader| {
            nodes.contains(&NodeId(leader.node as u16)) && Some(leader.at) < self.failed_at
        };
        self.leaders.iter().rfind(is_meant).map(|leader| leader.at)
    }

    /// The receipt of the oldest request that one of `nodes` had not answered at the failure.
    pub(super) fn unanswered_among(&self, nodes: &[NodeId]) -> Option<u64> {
        nodes.iter().filter_map(|node| self.unanswered.get(node)).min().copied()
    }

    /// The requests that a server has not answered, each with its receipt, the oldest first.
    pub(super) fn open_requests(&self, node: u64) -> Vec<(u64, Call)> {
        let requests = self.nodes.get(&node).into_iter().flat_map(|history| history.life.requests.iter());
        let open = requests.filter(|(_, request)| !request.is_answered);
        let mut open = Vec::from_iter(open.map(|(call, request)| (request.receipt.received, *call)));
        open.sort_unstable();
        open
    }

    fn state_of(&self, node: u64) -> String {
        let server = self.replica(node);
        if !server.up {
            return "is down".to_owned();
        }
        let history = self.nodes.get(&node);
        let state = format!(
            "is {} in term {}: its log ends {}, is durable up to {}, committed up to {} and applied up to {}",
            words::role(server.role),
            server.hard.term,
            self.last_entry(server.log()),
            history.map_or(0, History::durable),
            // A restart forgets the commit index, but not the snapshot.
            server.commit.max(server.applied),
            server.applied,
        );

        let oldest = self.open_requests(node).into_iter().take(MOST_REQUESTS);
        let open = Vec::from_iter(oldest.map(|(_, call)| self.operation(call)));
        if open.is_empty() { state } else { format!("{state}. It has not answered {}", open.join(", ")) }
    }
}
