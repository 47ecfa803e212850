//! The writes whose order the reads leave open.
//!
//! A transaction that reads a register and then writes it replaces what it read: from snapshot isolation on, no other
//! write comes in between. Such writes form a *chain*. An append that nobody read is a chain of its own. What remains
//! to be chosen is the order of the chains of each key.

use crate::graph::{Builder, Edge, Reason, node};
use crate::history::OpId;

/// Writes of one key that follow each other directly.
#[derive(Clone, Copy)]
pub(crate) struct Chain {
    /// The key, counted from 0.
    pub key: u32,
    pub first: OpId,
    pub last: OpId,
    /// A relay that the reads of the last write lead to, if there are any.
    pub readers: Option<u32>,
}

impl Chain {
    /// The edges that put this chain before another.
    pub fn edges_to(self, later: Chain) -> impl Iterator<Item = Edge> {
        let write = Edge { from: self.last, to: later.first, reason: Reason::AssumedOlder };
        let reads = |relay| Edge { from: node(relay), to: later.first, reason: Reason::Relay };
        self.readers.map(reads).into_iter().chain([write])
    }
}

/// The chains of the keys that have several.
#[derive(Default)]
pub(crate) struct Chains {
    pub all: Vec<Chain>,
    pub keys: u32,
}

impl Chains {
    /// Adds the chains of one key: the first write, the last, and the reads of the last.
    pub fn add_key(&mut self, graph: &mut Builder, chains: Vec<(OpId, OpId, Vec<OpId>)>) {
        if chains.len() < 2 {
            return;
        }
        for (first, last, reads) in chains {
            let readers = (!reads.is_empty()).then(|| graph.relays(1));
            if let Some(relay) = readers {
                reads.into_iter().for_each(|read| graph.add(read, node(relay), Reason::AssumedReplaced));
            }
            self.all.push(Chain { key: self.keys, first, last, readers });
        }
        self.keys += 1;
    }
}
