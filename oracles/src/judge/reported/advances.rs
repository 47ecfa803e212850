//! How far each server of any Raft has come, for the rule of progress.
//!
//! The indexes outlast a restart, because a server with a durable state machine does not report them again.

use sim_ordered::OrderedSet;

#[derive(Debug)]
pub(crate) struct Advances {
    pub servers: Vec<Advance>,
    /// The indexes that any server has applied.
    pub applied: OrderedSet<u64>,
    /// Those of them that a server has applied while it did not lead.
    applied_by_followers: OrderedSet<u64>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Advance {
    pub started_ns: u64,
    pub committed: u64,
    /// Also by a snapshot.
    pub applied: u64,
    pub latest_append: Option<LeaderAppend>,
}

/// A leader has appended an entry.
#[derive(Copy, Clone, Debug)]
pub(crate) struct LeaderAppend {
    pub term: u64,
    pub time_ns: u64,
    /// Its commit index then.
    pub commit: u64,
}

impl Advances {
    pub fn new(servers: usize) -> Self {
        Self {
            servers: vec![Advance::default(); servers],
            applied: OrderedSet::new(),
            applied_by_followers: OrderedSet::new(),
        }
    }

    pub fn commits(&mut self, at: usize, index: u64) {
        self.servers[at].committed = self.servers[at].committed.max(index);
    }

    pub fn restores(&mut self, at: usize, index: u64) {
        self.servers[at].applied = self.servers[at].applied.max(index);
    }

    /// Returns whether no server has applied this index before.
    pub fn applies(&mut self, at: usize, index: u64, is_leader: bool) -> bool {
        self.restores(at, index);
        if !is_leader {
            self.applied_by_followers.insert(index);
        }
        self.applied.insert(index)
    }

    /// The last index up to `commit` that every server must apply. No server need apply a no-op, and a follower need not apply a read.
    pub fn last_to_apply(&self, commit: u64) -> u64 {
        let indexes =
            if self.applied_by_followers.is_empty() { &self.applied } else { &self.applied_by_followers };
        indexes.range(..=commit).next_back().copied().unwrap_or(0)
    }
}
