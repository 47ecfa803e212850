//! Reports that cannot be meant as they are. The run fails with their likely cause, and not with a rule that they seem to break.

use raft_async::types::RoleKind;
use sim_runtime::NodeId;

use super::Reported;
use crate::fact::Fact;
use crate::facts::Role;
use crate::replica::HardState;

/// The model has room for every lower index.
pub(super) const MOST_ENTRIES: u64 = 1 << 22;

const UNKNOWN: &str = "a server that does not exist; the first is `NodeId(1)`";
const FROM_ZERO: &str = "a vote for the server before it as its own; the first server is `NodeId(1)`";
const SWAPPED: &str = "a term in place of an index; the index comes first, and then its term";

impl Reported {
    /// What is wrong with `fact`, as the end of the sentence "n1 reports ..".
    pub(super) fn mistake(&self, fact: Fact) -> Option<&'static str> {
        let server = self.cluster().server(self.at);
        let is_one_below = |vote: u64| vote != 0 && vote + 1 == u64::from(server.node().0);
        let begins_candidacy =
            |term| server.role == RoleKind::Candidate && server.hard == HardState { term, vote: 0 };
        let is_unknown = |node: u64| self.cluster().place(NodeId(node as u16)).is_none();

        match fact {
            _ if self.is_swapped(fact) => Some(SWAPPED),
            Fact::Vote { term, vote } if begins_candidacy(term) && is_one_below(vote) => Some(FROM_ZERO),
            Fact::Role(term, Role::Candidate)
                if server.hard.term == term && server.role != RoleKind::Candidate =>
            {
                is_one_below(server.hard.vote).then_some(FROM_ZERO)
            }
            Fact::Append { index, .. } | Fact::Apply { index, .. } | Fact::Truncate(index) => {
                (!(1..MOST_ENTRIES).contains(&index))
                    .then_some("an invalid index; the first entry must have index 1")
            }
            Fact::Vote { vote: node, .. } | Fact::Matched { follower: node, .. } => {
                is_unknown(node).then_some(UNKNOWN)
            }
            Fact::Members { configuration, .. } => {
                (!configuration.members().without(self.all()).is_empty()).then_some(UNKNOWN)
            }
            Fact::Execute { .. } if server.applied == 0 => {
                Some("`execute` without an entry; it must follow the `apply` of that entry")
            }
            Fact::Recover { .. } if !server.recovering => {
                Some("`recover` after another fact; it must come first, once at each start")
            }
            _ => None,
        }
    }

    /// Whether `fact` names an entry that cannot be meant, and is right with its index and term exchanged.
    fn is_swapped(&self, fact: Fact) -> bool {
        let server = self.cluster().server(self.at);
        let exists = |index, term| self.cluster().entry(self.at, index, term).is_some();

        match fact {
            _ if self.has_lost_track => false,
            Fact::Append { index, term, .. } if server.role == RoleKind::Leader => {
                index != term && (term, index) == (server.last_index() + 1, server.hard.term)
            }
            Fact::PersistLog { index, term }
            | Fact::Snapshot { index, term }
            | Fact::Recover { last_index: index, last_term: term, .. } => {
                self.has_entries && !exists(index, term) && exists(term, index)
            }
            _ => false,
        }
    }
}
