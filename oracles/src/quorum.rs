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
