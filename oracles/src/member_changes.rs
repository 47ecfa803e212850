//! The rules for a leader that changes the voters (thesis, §4.1 and §4.3).
//!
//! Not here: how a change is noticed, in the included Raft (`decisions/leader.rs`) or in another (`judge/reported/members.rs`).

use raft_async::membership::{Configuration, Members};
use sim_runtime::NodeId;

use crate::property::Report;

pub(crate) const MEMBERS: &str = "change of members not permitted";

/// A leader has appended an entry with a new configuration.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Change {
    pub leader: NodeId,
    pub term: u64,
    pub index: u64,
    pub old: Configuration,
    pub new: Configuration,
    /// The leader had not committed the entry of `old`.
    pub is_previous_pending: bool,
    /// The design needs a commit in the leader's term before this change, and there was none.
    pub lacks_own_commit: bool,
}

impl Change {
    /// The rule that it breaks, as the end of a sentence about the leader.
    pub fn fault(&self) -> Option<&'static str> {
        if self.is_previous_pending {
            Some("has not committed the previous change")
        } else if !is_safe_step(self.old, self.new) {
            Some("a majority of the old voters and one of the new need not overlap")
        } else if self.lacks_own_commit {
            Some("has committed no entry of its term")
        } else {
            None
        }
    }

    pub fn report(&self, fault: &str, report: &mut Report<'_>) {
        let Self { leader, term, index, .. } = self;
        report.broken(
            MEMBERS,
            format_args!("in term {term}, {leader} changes the members with entry {index}, but {fault}"),
        );
    }
}

/// The one or two sets of which a quorum needs a majority.
fn sets(configuration: Configuration) -> impl Iterator<Item = Members> {
    [configuration.voters, configuration.next].into_iter().filter(|set| !set.is_empty())
}

pub(crate) fn has_same_voters(old: Configuration, new: Configuration) -> bool {
    let is_within = |one, other| sets(one).all(|set| sets(other).any(|it| it == set));
    is_within(old, new) && is_within(new, old)
}

/// Whether each quorum of `old` overlaps each quorum of `new`, because the majorities of two of their sets do.
fn is_safe_step(old: Configuration, new: Configuration) -> bool {
    sets(old).any(|one| sets(new).any(|other| majorities_overlap(one, other)))
}

fn majorities_overlap(one: Members, other: Members) -> bool {
    let needed_from_both =
        |set: Members, rest: Members| (set.len() / 2 + 1).saturating_sub(set.without(rest).len());
    needed_from_both(one, other) + needed_from_both(other, one) > one.and(other).len()
        && needed_from_both(one, other).min(needed_from_both(other, one)) > 0
}

#[cfg(test)]
mod tests {
    use raft_async::types::ServerId;

    use super::*;

    #[test]
    fn majorities_overlap_unless_two_of_them_are_disjoint() {
        const ALL: u16 = 1 << 5;
        let set =
            |bits: u16| -> Members { (1..=5).filter(|id| bits >> (id - 1) & 1 == 1).map(ServerId).collect() };
        let majorities = |bits: u16| {
            (0..ALL).filter(move |part| part & !bits == 0 && part.count_ones() > bits.count_ones() / 2)
        };

        for one in 1..ALL {
            for other in 1..ALL {
                let expected =
                    majorities(one).all(|first| majorities(other).all(|second| first & second != 0));
                assert_eq!(majorities_overlap(set(one), set(other)), expected, "{one:b} and {other:b}");
            }
        }
    }
}
