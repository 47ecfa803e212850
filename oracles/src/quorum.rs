//! The checks' own rule for quorums. With that of the server, a defect in it would move every check along.

use raft_async::membership::{Configuration, Members};

/// A configuration as the paper reads it.
pub trait Quorums {
    /// Whether `servers` are a majority of the voters, and during a change also of the next voters (§6).
    fn is_quorum(&self, servers: Members) -> bool;
}

impl Quorums for Configuration {
    #[inline]
    fn is_quorum(&self, servers: Members) -> bool {
        let is_majority = |of: Members| 2 * servers.and(of).len() > of.len();
        is_majority(self.voters) && (self.next.is_empty() || is_majority(self.next))
    }
}

#[cfg(test)]
mod tests {
    use raft_async::types::ServerId;

    use super::*;

    fn of(ids: &[u16]) -> Members {
        ids.iter().copied().map(ServerId).collect()
    }

    #[test]
    fn half_of_the_voters_with_a_learner_are_no_quorum() {
        let configuration = Configuration { voters: of(&[1, 2, 3, 4]), next: of(&[]), learners: of(&[5]) };
        assert!(!configuration.is_quorum(of(&[1, 2, 5])));
        assert!(configuration.is_quorum(of(&[1, 2, 3])));
    }

    #[test]
    fn a_change_needs_both_majorities() {
        let configuration = Configuration { voters: of(&[1, 2, 3]), next: of(&[3, 4, 5]), learners: of(&[]) };
        assert!(!configuration.is_quorum(of(&[1, 2, 3])));
        assert!(!configuration.is_quorum(of(&[3, 4, 5])));
        assert!(configuration.is_quorum(of(&[2, 3, 4])));
    }
}
