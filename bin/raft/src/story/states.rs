//! The state of each server that a stall concerns.

use sim_runtime::NodeId;

use super::describer::{Describer, Leader};
use super::history::History;
use super::words;

/// Maximum number of unanswered requests that are named.
const MOST_REQUESTS: usize = 3;

impl Describer {
    /// Notes the state of each server if the record at `at` is the last before the failure. The run may go on after that.
    pub(super) fn note_states(&mut self, at: u64) {
        if self.failed_at == Some(at + 1) {
            self.states = (1..=self.servers).map(|node| (NodeId(node), self.state_of(node.into()))).collect();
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

        let requests = history.into_iter().flat_map(|history| history.life.requests.iter());
        let open = requests.filter(|(_, request)| !request.is_answered).take(MOST_REQUESTS);
        let open = Vec::from_iter(open.map(|(call, _)| self.operation(*call)));
        if open.is_empty() { state } else { format!("{state}. It has not answered {}", open.join(", ")) }
    }
}
