//! The members of a cluster, and which of them decide (§6).
//!
//! ```text
//!   voters 1 2 3 ──learner 4──► voters 1 2 3, learner 4 ──caught up──► joint: 1 2 3 and 1 2 4 ──► voters 1 2 4
//! ```
//!
//! A configuration is an entry of the log. "A server always uses the latest configuration in its log, regardless of whether
//! the entry is committed" (§6).
//!
//! Not here: the log that holds configurations (`entries.rs`), the steps of a change (`rules.rs`, `server/change.rs`).

use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::rules::majority;
use crate::types::ServerId;
use std::cmp::Reverse;
use std::fmt;

/// A set of servers.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub struct Members([u64; 2]);

impl Members {
    /// No servers.
    pub const NONE: Self = Self([0; 2]);

    /// The highest id of a server.
    pub const MAX_ID: u16 = 127;

    /// The set of one server.
    ///
    /// # Panics
    /// If the id is above [`Members::MAX_ID`].
    pub fn one(server: ServerId) -> Self {
        assert!(server.0 <= Self::MAX_ID, "server {server}: ids end at {}", Self::MAX_ID);
        let mut words = [0; 2];
        words[usize::from(server.0 / 64)] = 1 << (server.0 % 64);
        Self(words)
    }

    /// The servers of either set.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self([self.0[0] | other.0[0], self.0[1] | other.0[1]])
    }

    /// The servers of both sets.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self([self.0[0] & other.0[0], self.0[1] & other.0[1]])
    }

    /// The servers of this set that are not in the other.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self([self.0[0] & !other.0[0], self.0[1] & !other.0[1]])
    }

    /// Whether the server is one of them.
    pub fn contains(self, server: ServerId) -> bool {
        server.0 <= Self::MAX_ID && self.0[usize::from(server.0 / 64)] >> (server.0 % 64) & 1 == 1
    }

    /// Their number.
    pub fn len(self) -> usize {
        // A loop over the set bits is a little shorter for five servers, but takes 12 % of a run with 50.
        (self.0[0].count_ones() + self.0[1].count_ones()) as usize
    }

    /// Whether there are none.
    pub fn is_empty(self) -> bool {
        self == Self::NONE
    }

    /// All of them, by id.
    pub fn iter(self) -> impl Iterator<Item = ServerId> {
        let mut left = u128::from(self.0[1]) << 64 | u128::from(self.0[0]);
        std::iter::from_fn(move || {
            let lowest = left.trailing_zeros() as u16;
            left &= left.wrapping_sub(1);
            (lowest <= Self::MAX_ID).then_some(ServerId(lowest))
        })
    }

    /// One bit for each id.
    pub fn words(self) -> [u64; 2] {
        self.0
    }

    /// The inverse of [`Members::words`].
    pub const fn from_words(words: [u64; 2]) -> Self {
        Self(words)
    }
}

impl FromIterator<ServerId> for Members {
    fn from_iter<I: IntoIterator<Item = ServerId>>(servers: I) -> Self {
        servers.into_iter().map(Self::one).fold(Self::NONE, Self::or)
    }
}

impl fmt::Debug for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter().map(|server| server.0)).finish()
    }
}

/// Lists the ids: `1, 2 and 3`.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.len().saturating_sub(1);
        for (at, server) in self.iter().enumerate() {
            let before = match at {
                0 => "",
                _ if at == last => " and ",
                _ => ", ",
            };
            write!(f, "{before}{server}")?;
        }
        Ok(())
    }
}

/// Who votes, and who only gets the log.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub struct Configuration {
    /// The servers whose majority decides.
    pub voters: Members,
    /// The next voters during a change, otherwise empty. "Agreement [...] requires separate majorities from both the old and
    /// new configurations" (§6).
    pub next: Members,
    /// "the new servers join the cluster as non-voting members" (§6).
    pub learners: Members,
}

impl Configuration {
    /// A configuration without learners that is not about to change.
    pub fn of(voters: Members) -> Self {
        Self { voters, ..Self::default() }
    }

    /// Whether it is a "joint consensus" of old and new voters.
    pub fn is_joint(&self) -> bool {
        !self.next.is_empty()
    }

    /// All servers that may vote.
    pub fn all_voters(&self) -> Members {
        self.voters.or(self.next)
    }

    /// All servers that get the log.
    pub fn members(&self) -> Members {
        self.all_voters().or(self.learners)
    }

    /// Whether these servers can decide without the others: they are a majority of the voters, and also of the next voters
    /// during a change.
    #[inline]
    pub(crate) fn has_quorum(&self, servers: Members, planted: Planted) -> bool {
        if planted.has(Mutant::JointUnionMajority) {
            return is_majority(servers, self.all_voters(), planted);
        }
        if planted.has(Mutant::LearnerCounts) {
            return is_majority(servers, self.members(), planted);
        }
        is_majority(servers, self.voters, planted)
            && (!self.is_joint() || is_majority(servers, self.next, planted))
    }

    /// The highest value that a quorum has reached. `reached` has the value of each server, and is reordered.
    pub(crate) fn reached_by_quorum<T: Copy + Ord + Default>(
        &self,
        reached: &mut [(T, ServerId)],
        planted: Planted,
    ) -> T {
        reached.sort_unstable_by_key(|(value, _)| Reverse(*value));
        let mut servers = Members::NONE;
        let value = reached.iter().find(|(_, server)| {
            servers = servers.or(Members::one(*server));
            self.has_quorum(servers, planted)
        });
        value.map(|(value, _)| *value).unwrap_or_default()
    }
}

#[inline]
fn is_majority(servers: Members, of: Members, planted: Planted) -> bool {
    servers.and(of).len() >= majority(of.len(), planted)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(ids: &[u16]) -> Members {
        ids.iter().copied().map(ServerId).collect()
    }

    #[test]
    fn a_set_has_each_server_once() {
        let set = servers(&[3, 1, 127, 3, 64]);
        assert_eq!(set.iter().map(|server| server.0).collect::<Vec<_>>(), [1, 3, 64, 127]);
        assert_eq!((set.len(), set.contains(ServerId(64)), set.contains(ServerId(2))), (4, true, false));
        assert!(!set.contains(ServerId(200)));
        assert_eq!(set.without(servers(&[1, 2])), servers(&[3, 64, 127]));
        assert_eq!(Members::from_words(set.words()), set);
        assert_eq!(set.to_string(), "1, 3, 64 and 127");
    }

    /// "Agreement (for elections and entry commitment) requires separate majorities from both the old and new
    /// configurations" (§6).
    #[test]
    fn a_joint_configuration_needs_both_majorities() {
        let joint =
            Configuration { voters: servers(&[1, 2, 3]), next: servers(&[3, 4, 5]), ..Default::default() };
        let has_quorum = |ids| joint.has_quorum(servers(ids), Planted::NONE);
        assert!(has_quorum(&[2, 3, 4]));
        assert!(!has_quorum(&[1, 2, 3]), "the old voters alone");
        assert!(!has_quorum(&[3, 4, 5]), "the new voters alone");
        assert!(!has_quorum(&[1, 2, 4]), "a majority of all, but not of the new ones");
    }

    #[test]
    fn learners_do_not_count() {
        let configuration =
            Configuration { learners: servers(&[4, 5]), ..Configuration::of(servers(&[1, 2, 3])) };
        assert!(!configuration.has_quorum(servers(&[1, 4, 5]), Planted::NONE));
        assert!(configuration.has_quorum(servers(&[1, 2]), Planted::NONE));
    }

    #[test]
    fn a_quorum_has_reached_what_its_slowest_server_has() {
        let reached = |configuration: Configuration, values: &[u64]| {
            let mut values: Vec<_> = values.iter().copied().zip((1..).map(ServerId)).collect();
            configuration.reached_by_quorum(&mut values, Planted::NONE)
        };
        let three = Configuration::of(servers(&[1, 2, 3]));
        assert_eq!(reached(three, &[9, 7, 5]), 7);
        assert_eq!(reached(three, &[9, 0, 0]), 0);
        assert_eq!(reached(three, &[1, 7, 5, 9]), 5, "the fourth server is no voter");
        assert_eq!(reached(Configuration { next: servers(&[4]), ..three }, &[9, 7, 5, 2]), 2);
        assert_eq!(reached(Configuration::of(servers(&[1])), &[9]), 9);
    }

    #[test]
    fn a_server_without_configuration_has_no_quorum() {
        assert!(!Configuration::default().has_quorum(servers(&[1, 2, 3]), Planted::NONE));
    }
}
