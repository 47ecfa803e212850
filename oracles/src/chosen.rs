//! Entries that majorities hold: *accepted* and *chosen*.
//!
//! * accepted(n, j, T): the device of n durably held entry (j, T) at some instant while its durable term was T.
//! * chosen(i, t): some (j, T) with j ≥ i, whose log contains (i, t), was accepted by a quorum of the configuration in force.
//!
//! The condition "while its durable term was T" covers Figure 8: an entry of an older term can be overwritten although
//! a majority holds it.
//!
//! Invariants: an accepted or chosen entry stays so; the predecessors of a chosen entry are chosen.
//! Not here: when an entry or a term is durable (`replica.rs`, `cluster.rs`).

use raft_async::membership::{Configuration, Members};
use raft_async::types::ServerId;

use crate::dense::Dense;
use crate::log_tree::{LogTree, Prefix};
use crate::quorum::Quorums;

#[derive(Copy, Clone, Default, Debug)]
struct Mark {
    accepted_by: Members,
    chosen: bool,
}

/// Accepted and chosen entries of the tree of logs.
#[derive(Debug)]
pub struct Chosen {
    /// By prefix.
    marks: Dense<Mark>,
}

impl Default for Chosen {
    /// Only the empty log is chosen.
    fn default() -> Self {
        let mut marks = Dense::of(Mark::default());
        marks.entry(Prefix::EMPTY.slot()).chosen = true;
        Self { marks }
    }
}

impl Chosen {
    /// A server durably holds `prefix`, and the term of its last entry is the server's durable term.
    pub(crate) fn accept(&mut self, tree: &LogTree, prefix: Prefix, server: ServerId) {
        let mark = self.marks.entry(prefix.slot());
        if mark.accepted_by.contains(server) {
            return;
        }
        mark.accepted_by = mark.accepted_by.or(Members::one(server));
        if !tree.configuration(prefix).is_quorum(mark.accepted_by) {
            return;
        }
        let mut at = prefix;
        while !std::mem::replace(&mut self.marks.entry(at.slot()).chosen, true) {
            at = tree.parent(at);
        }
    }

    /// Whether the last entry of `prefix` is chosen. `configuration` is that of the server that asks: a leader that has
    /// appended a newer one already counts by it.
    pub(crate) fn is_chosen(&self, prefix: Prefix, configuration: &Configuration) -> bool {
        let mark = self.marks.get(prefix.slot());
        mark.chosen || configuration.is_quorum(mark.accepted_by)
    }

    /// The number of servers that have accepted the last entry of `prefix`.
    pub(crate) fn acceptors(&self, prefix: Prefix) -> usize {
        self.marks.get(prefix.slot()).accepted_by.len()
    }
}

#[cfg(test)]
mod tests {
    use raft_async::trace::{ConfigurationNamed, Group};

    use super::*;

    #[test]
    fn a_majority_chooses_an_entry_and_everything_before_it() {
        let mut tree = LogTree::default();
        let five = Configuration::of((1..=5).map(ServerId).collect());
        *tree.founders_mut() = five;
        let first = tree.grow(Prefix::EMPTY, 1, 0).0;
        let second = tree.grow(first, 2, 0).0;
        let other = tree.grow(first, 3, 0).0;
        let mut chosen = Chosen::default();
        for server in [1, 1, 4] {
            chosen.accept(&tree, second, ServerId(server));
        }
        assert!(!chosen.is_chosen(second, &five));
        chosen.accept(&tree, second, ServerId(5));
        assert!(chosen.is_chosen(second, &five) && chosen.is_chosen(first, &five));
        assert!(!chosen.is_chosen(other, &five));
        assert_eq!((chosen.acceptors(second), chosen.acceptors(first)), (3, 0));
    }

    /// An entry before the new configuration needs the old voters, or, for a leader that has left them, the new ones.
    #[test]
    fn the_configuration_of_a_log_decides() {
        let of = |ids: &[u16]| Configuration::of(ids.iter().copied().map(ServerId).collect());
        let mut tree = LogTree::default();
        *tree.founders_mut() = of(&[1, 2, 3]);
        let old = tree.grow(Prefix::EMPTY, 1, 0).0;
        let named = |group, low| ConfigurationNamed { digest: 9, group, low, high: 0 };
        tree.name_configuration(&named(Group::Voters, 0b11_0000));
        let new = tree.grow(old, 1, 9).0;
        let after = tree.grow(new, 1, 0).0;
        assert_eq!(*tree.configuration(after), of(&[4, 5]));

        let mut chosen = Chosen::default();
        for server in [4, 5] {
            chosen.accept(&tree, old, ServerId(server));
        }
        assert!(!chosen.is_chosen(old, &of(&[1, 2, 3])) && chosen.is_chosen(old, &of(&[4, 5])));
        for server in [4, 5] {
            chosen.accept(&tree, new, ServerId(server));
        }
        assert!(chosen.is_chosen(old, &of(&[1, 2, 3])), "what precedes a chosen entry is chosen");
    }
}
