//! All logs of a run, as one tree of prefixes.
//!
//! ```text
//!   ()──1:t1──2:t1──3:t2──4:t2          server A's log ends at 4:t2
//!              └────3:t3                server B's at 3:t3; they diverge after 2:t1
//! ```
//!
//! A log is identified by the node of its last entry. Equal logs share nodes, so the tree grows with the number of
//! different entries, and a copy of a log costs one word. Finding an entry of a log takes O(log n) with jump pointers
//! (Myers, "An applicative random-access stack", 1983).
//!
//! Each log has the configuration of its latest entry of that kind (§6).
//!
//! Invariants: nodes are never changed or removed; equal prefixes are one node.
//! Not here: the log of each server (`replica.rs`), entries that majorities hold (`chosen.rs`).

use raft_async::membership::{Configuration, Members};
use raft_async::trace::{ConfigurationNamed, Group, extend_log_digest};

use crate::dense::FIRST_ROOM;

/// A log, or the prefix of one: the node of its last entry.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Prefix(u32);

impl Prefix {
    /// The log without entries.
    pub const EMPTY: Self = Self(0);

    /// Position in lists with one element per prefix.
    pub(crate) fn slot(self) -> usize {
        self.0 as usize
    }
}

#[derive(Copy, Clone, Debug)]
struct Node {
    index: u64,
    term: u64,
    /// Digest of the last entry's command.
    command: u64,
    /// Digest of the whole log, as the servers compute it.
    digest: u64,
    parent: Prefix,
    /// An ancestor, chosen so that searches are logarithmic.
    jump: Prefix,
    /// Another prefix of the same length; `EMPTY` ends the list.
    sibling: Prefix,
    /// Ordinal of the record that created it.
    record: u64,
    /// Position of its configuration.
    configuration: u32,
}

/// The tree.
#[derive(Debug)]
pub struct LogTree {
    nodes: Vec<Node>,
    /// By index: the newest prefix of that length.
    newest: Vec<Prefix>,
    /// Ordinal of the current record, stored with new logs.
    pub record: u64,
    /// All configurations, each with the digest of its command. The first is that of a new cluster, with digest 0.
    configurations: Vec<(u64, Configuration)>,
}

impl Default for LogTree {
    fn default() -> Self {
        let empty = Node {
            index: 0,
            term: 0,
            command: 0,
            digest: 0,
            parent: Prefix::EMPTY,
            jump: Prefix::EMPTY,
            sibling: Prefix::EMPTY,
            record: 0,
            configuration: 0,
        };
        let (mut nodes, mut newest) = (Vec::with_capacity(FIRST_ROOM), Vec::with_capacity(FIRST_ROOM));
        nodes.push(empty);
        newest.push(Prefix::EMPTY);
        Self { nodes, newest, record: 0, configurations: vec![(0, Configuration::default())] }
    }
}

impl LogTree {
    /// The log `parent` with one more entry, and whether that log is new.
    pub fn grow(&mut self, parent: Prefix, term: u64, command: u64) -> (Prefix, bool) {
        let index = self.index(parent) + 1;
        let known = self.of_length(index).find(|p| {
            let node = self.node(*p);
            node.parent == parent && node.term == term && node.command == command
        });
        if let Some(known) = known {
            return (known, false);
        }
        let prefix = Prefix(u32::try_from(self.nodes.len()).expect("fewer than 2^32 entries in a run"));
        if self.newest.len() as u64 == index {
            self.newest.push(Prefix::EMPTY);
        }
        let sibling = std::mem::replace(&mut self.newest[index as usize], prefix);
        let digest = extend_log_digest(self.digest(parent), term, command);
        let jump = self.jump_from(parent);
        let record = self.record;
        let own = self.configurations.iter().skip(1).position(|(digest, _)| *digest == command);
        let configuration = own.map_or(self.node(parent).configuration, |own| own as u32 + 1);
        self.nodes.push(Node { index, term, command, digest, parent, jump, sibling, record, configuration });
        (prefix, true)
    }

    /// Names a group of a configuration, before the first entry with it.
    pub fn name_configuration(&mut self, named: &ConfigurationNamed) {
        let known = self.configurations.iter().position(|(digest, _)| *digest == named.digest);
        let at = known.unwrap_or_else(|| {
            self.configurations.push((named.digest, Configuration::default()));
            self.configurations.len() - 1
        });
        let (_, configuration) = &mut self.configurations[at];
        let members = Members::from_words([named.low, named.high]);
        match named.group {
            Group::Voters => configuration.voters = members,
            Group::Next => configuration.next = members,
            Group::Learners => configuration.learners = members,
        }
    }

    /// The configuration of a new cluster.
    pub(crate) fn founders_mut(&mut self) -> &mut Configuration {
        &mut self.configurations[0].1
    }

    /// The configuration in force for a server with this log.
    pub fn configuration(&self, prefix: Prefix) -> &Configuration {
        &self.configurations[self.node(prefix).configuration as usize].1
    }

    /// Merges two jumps of equal length into one, as in a skew binary counter.
    fn jump_from(&self, parent: Prefix) -> Prefix {
        let first = self.node(parent).jump;
        let second = self.node(first).jump;
        let length = |from: Prefix, to: Prefix| self.index(from) - self.index(to);
        if length(parent, first) == length(first, second) { second } else { parent }
    }

    fn node(&self, prefix: Prefix) -> &Node {
        &self.nodes[prefix.slot()]
    }

    /// All prefixes of a length, newest first.
    fn of_length(&self, index: u64) -> impl Iterator<Item = Prefix> {
        let mut next = self.newest.get(index as usize).copied().unwrap_or(Prefix::EMPTY);
        std::iter::from_fn(move || {
            let this = next;
            next = self.node(this).sibling;
            (this != Prefix::EMPTY).then_some(this)
        })
    }

    /// The number of its entries.
    pub fn index(&self, prefix: Prefix) -> u64 {
        self.node(prefix).index
    }

    /// The term of its last entry, 0 for none.
    pub fn term(&self, prefix: Prefix) -> u64 {
        self.node(prefix).term
    }

    /// The digest of the command of its last entry.
    pub fn command(&self, prefix: Prefix) -> u64 {
        self.node(prefix).command
    }

    /// The digest of all its entries.
    pub fn digest(&self, prefix: Prefix) -> u64 {
        self.node(prefix).digest
    }

    /// The record with which the first server had this log.
    pub fn record(&self, prefix: Prefix) -> u64 {
        self.node(prefix).record
    }

    /// The log without its last entry.
    pub fn parent(&self, prefix: Prefix) -> Prefix {
        self.node(prefix).parent
    }

    /// Its first `index` entries; `None` when it is shorter.
    pub fn first(&self, prefix: Prefix, index: u64) -> Option<Prefix> {
        if index > self.index(prefix) {
            return None;
        }
        let mut at = prefix;
        while self.index(at) > index {
            let node = self.node(at);
            at = if self.index(node.jump) >= index { node.jump } else { node.parent };
        }
        Some(at)
    }

    /// The longest log with which both begin.
    pub fn common(&self, a: Prefix, b: Prefix) -> Prefix {
        let shorter = self.index(a).min(self.index(b));
        let first = |log| self.first(log, shorter).expect("it is at least that long");
        let (mut a, mut b) = (first(a), first(b));
        while a != b {
            // Logs of equal length have jumps of equal length.
            let (last_a, last_b) = (self.node(a), self.node(b));
            (a, b) = if last_a.jump == last_b.jump {
                (last_a.parent, last_b.parent)
            } else {
                (last_a.jump, last_b.jump)
            };
        }
        a
    }

    /// Whether the log `whole` begins with `prefix`.
    pub fn begins_with(&self, whole: Prefix, prefix: Prefix) -> bool {
        self.first(whole, self.index(prefix)) == Some(prefix)
    }

    /// Another log that ends with an entry of the same index and term.
    pub(crate) fn rival(&self, prefix: Prefix) -> Option<Prefix> {
        let node = *self.node(prefix);
        self.of_length(node.index).find(|p| *p != prefix && self.term(*p) == node.term)
    }

    /// The log of this length and digest, if it exists.
    pub(crate) fn with_digest(&self, index: u64, digest: u64) -> Option<Prefix> {
        if index == 0 {
            return (digest == 0).then_some(Prefix::EMPTY);
        }
        self.of_length(index).find(|p| self.digest(*p) == digest)
    }

    /// A log that ends with this entry, if it exists.
    pub fn ending_with(&self, index: u64, term: u64) -> Option<Prefix> {
        self.of_length(index).find(|p| self.term(*p) == term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(tree: &mut LogTree, terms: &[u64]) -> Prefix {
        terms.iter().fold(Prefix::EMPTY, |at, term| tree.grow(at, *term, 7).0)
    }

    #[test]
    fn equal_logs_share_nodes() {
        let mut tree = LogTree::default();
        let a = log(&mut tree, &[1, 1, 2, 2]);
        assert_eq!(log(&mut tree, &[1, 1, 2, 2]), a);
        let b = log(&mut tree, &[1, 1, 3]);
        assert_eq!(tree.first(a, 2), tree.first(b, 2));
        assert_ne!(tree.first(a, 3), tree.first(b, 3));
        assert!(!tree.begins_with(a, b));
        assert_eq!(tree.first(b, 4), None);
        assert_eq!(tree.common(a, b), tree.first(a, 2).expect("it has four entries"));
        assert_eq!(tree.common(a, Prefix::EMPTY), Prefix::EMPTY);
        assert_eq!(tree.with_digest(3, tree.digest(b)), Some(b));
        assert_eq!(tree.ending_with(4, 2), Some(a));
    }

    #[test]
    fn a_rival_has_the_same_last_entry_and_other_predecessors() {
        let mut tree = LogTree::default();
        let a = log(&mut tree, &[1, 3]);
        assert_eq!(tree.rival(a), None);
        let b = log(&mut tree, &[2, 3]);
        assert_eq!(tree.rival(b), Some(a));
    }

    #[test]
    fn prefixes_are_found_in_logarithmic_time() {
        let mut tree = LogTree::default();
        let mut by_length = vec![Prefix::EMPTY];
        for n in 0..5_000 {
            let last = by_length[n];
            by_length.push(tree.grow(last, 1 + n as u64 / 100, n as u64).0);
        }
        let whole = by_length[5_000];
        for (index, prefix) in by_length.iter().enumerate() {
            assert_eq!(tree.first(whole, index as u64), Some(*prefix));
        }
        let mut steps = 0;
        let mut at = whole;
        while tree.index(at) > 1 {
            let node = tree.node(at);
            at = if tree.index(node.jump) >= 1 { node.jump } else { node.parent };
            steps += 1;
        }
        assert!(steps < 40, "{steps}");
    }

    #[test]
    fn digests_equal_those_of_the_servers() {
        use raft_async::entries::{Entries, Entry};
        use raft_async::types::{Command, Term};
        let entries: Entries =
            [1, 1, 4].iter().map(|t| Entry { term: Term(*t), command: Command::Noop }).collect();
        let mut tree = LogTree::default();
        let log = [1, 1, 4].iter().fold(Prefix::EMPTY, |at, t| tree.grow(at, *t, Command::Noop.digest()).0);
        assert_eq!(tree.digest(log), entries.digest());
    }
}
