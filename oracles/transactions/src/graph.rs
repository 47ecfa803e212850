//! The dependency graph. An edge says that one transaction precedes another, and why.
//!
//! The first nodes are the transactions. The others are *relays*, which keep the graph small where many transactions
//! precede many others: an edge to a relay stands for an edge to each transaction behind it.
//!
//! Invariant: no transaction reaches itself through relays alone.
//!
//! A transaction with unknown outcome may have edges to it like any other. It has edges from it only if one of its
//! writes was read, so it is on a cycle only if it committed or a read saw uncommitted data.

use std::ops::Range;

use crate::history::OpId;
use crate::level::Order;

/// Why the source of an edge precedes its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// A list has the target's element after the source's.
    NextAppend,
    /// The longest read of a list has the source's element, and not the target's.
    UnreadAppend,
    /// The target read the source's write.
    ReadFrom,
    /// The source read a list without the target's element, or the initial state of a register that the target wrote.
    Missed,
    /// The source read a value that the target read too, and then replaced.
    Replaced,
    /// The source read a value that some process saw before it saw the target's.
    ReplacedInProcess,
    /// The source read a value that was there before a transaction began that saw the target's.
    ReplacedInRealtime,
    /// The search has put the source's write before the target's.
    AssumedOlder,
    /// The source read a value that the search has put before the target's.
    AssumedReplaced,
    /// One process ran the source, then the target.
    Process,
    /// The source completed before the target began.
    Realtime,
    /// The source is a relay.
    Relay,
}

impl Reason {
    /// Whether it is one of Adya's anti-dependencies: a read misses a write.
    pub fn is_rw(self) -> bool {
        use Reason::*;
        matches!(self, Missed | Replaced | ReplacedInProcess | ReplacedInRealtime | AssumedReplaced)
    }

    /// The order that a level must respect for the edge to exist.
    pub fn order(self) -> Order {
        match self {
            Self::Process | Self::ReplacedInProcess => Order::Process,
            Self::Realtime | Self::ReplacedInRealtime => Order::Realtime,
            _ => Order::None,
        }
    }
}

/// An edge between two steps. Relays, and edges that concern whole transactions, have step 0.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Edge {
    pub from: OpId,
    pub to: OpId,
    pub reason: Reason,
}

/// An end of an edge that is no particular step.
pub(crate) fn node(txn: u32) -> OpId {
    OpId { txn, op: 0 }
}

/// A graph to which edges are added.
pub(crate) struct Builder {
    transactions: u32,
    nodes: u32,
    edges: Vec<Edge>,
}

impl Builder {
    pub fn new(transactions: u32) -> Self {
        Self { transactions, nodes: transactions, edges: Vec::new() }
    }

    /// Adds an edge, unless both ends are in the same transaction.
    pub fn add(&mut self, from: OpId, to: OpId, reason: Reason) {
        if from.txn != to.txn {
            self.edges.push(Edge { from, to, reason });
        }
    }

    /// Adds relays, and returns the first.
    pub fn relays(&mut self, count: usize) -> u32 {
        self.nodes += count as u32;
        self.nodes - count as u32
    }

    pub fn finish(self) -> Graph {
        let mut starts = vec![0; self.nodes as usize + 1];
        for edge in &self.edges {
            starts[edge.from.txn as usize] += 1;
        }
        for node in 1..starts.len() {
            starts[node] += starts[node - 1];
        }
        let mut arcs = vec![(0, node(0), Reason::Relay); self.edges.len()];
        for edge in self.edges.iter().rev() {
            let start = &mut starts[edge.from.txn as usize];
            *start -= 1;
            arcs[*start] = (edge.from.op, edge.to, edge.reason);
        }
        Graph { transactions: self.transactions, starts, arcs }
    }
}

/// Writes of different transactions, to ranges of which a read can have edges. A range at either end costs one
/// edge, and any other a logarithmic number. Relays are added when a long range first needs them.
pub(crate) struct Targets {
    writes: Vec<OpId>,
    /// The first relays of two chains, in which relay `i` leads to the writes up to `i`, and to those from `i` on.
    chains: [Option<u32>; 2],
    /// The first relay of a segment tree.
    tree: Option<u32>,
}

impl Targets {
    pub fn new(writes: Vec<OpId>) -> Self {
        Self { writes, chains: [None; 2], tree: None }
    }

    /// Adds edges to the writes from position `first` on, except those at two positions.
    pub fn connect(
        &mut self,
        graph: &mut Builder,
        from: OpId,
        first: usize,
        mut except: [Option<usize>; 2],
        reason: Reason,
    ) {
        except.sort_unstable();
        let mut start = first;
        for end in except.into_iter().flatten().chain([self.writes.len()]) {
            if end >= start {
                self.connect_range(graph, from, start..end, reason);
                start = end + 1;
            }
        }
    }

    fn connect_range(&mut self, graph: &mut Builder, from: OpId, range: Range<usize>, reason: Reason) {
        if range.len() <= 4 {
            return self.writes[range].iter().for_each(|&to| graph.add(from, to, reason));
        }
        let (writes, count) = (&self.writes, self.writes.len());
        if range.start == 0 || range.end == count {
            let is_suffix = range.end == count;
            let chain = *self.chains[usize::from(is_suffix)].get_or_insert_with(|| {
                let chain = graph.relays(count);
                (chain..).zip(writes).for_each(|(relay, &to)| graph.add(node(relay), to, Reason::Relay));
                for low in chain..chain + count as u32 - 1 {
                    let (from, to) = if is_suffix { (low, low + 1) } else { (low + 1, low) };
                    graph.add(node(from), node(to), Reason::Relay);
                }
                chain
            });
            let entry = if is_suffix { range.start } else { range.end - 1 };
            return graph.add(from, node(chain + entry as u32), reason);
        }
        // Position 1 is the root, `i` has the children `2i` and `2i + 1`, and the writes begin at `count`.
        let at = |tree: u32, i: usize| if i < count { node(tree + i as u32) } else { writes[i - count] };
        let tree = *self.tree.get_or_insert_with(|| {
            let tree = graph.relays(count);
            (2..2 * count).for_each(|i| graph.add(at(tree, i / 2), at(tree, i), Reason::Relay));
            tree
        });
        let (mut low, mut high) = (range.start + count, range.end + count);
        while low < high {
            if low % 2 == 1 {
                graph.add(from, at(tree, low), reason);
            }
            if high % 2 == 1 {
                graph.add(from, at(tree, high - 1), reason);
            }
            (low, high) = (low.div_ceil(2), high / 2);
        }
    }
}

/// A graph with the edges of each node side by side.
pub(crate) struct Graph {
    pub transactions: u32,
    starts: Vec<usize>,
    /// Edges without their source node.
    arcs: Vec<(u32, OpId, Reason)>,
}

impl Graph {
    pub fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    pub fn size(&self) -> usize {
        self.arcs.len()
    }

    /// The edges from a node, without the first `skip`.
    pub fn edges(&self, txn: u32, skip: usize) -> impl Iterator<Item = Edge> {
        let arcs = &self.arcs[self.starts[txn as usize] + skip..self.starts[txn as usize + 1]];
        arcs.iter().map(move |&(op, to, reason)| Edge { from: OpId { txn, op }, to, reason })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relays_lead_to_exactly_the_writes_that_are_meant() {
        for count in [3, 16, 21] {
            for choice in 0..(count + 1) * count * count {
                let (first, a, b) = (choice / count / count, choice / count % count, choice % count);
                let reader = count as u32;
                let mut builder = Builder::new(reader + 1);
                let mut targets = Targets::new((0..reader).map(node).collect());
                targets.connect(&mut builder, node(reader), first, [Some(a), Some(b)], Reason::Missed);

                let (graph, mut pending, mut reached) = (builder.finish(), vec![reader], Vec::new());
                while let Some(at) = pending.pop() {
                    pending.extend(graph.edges(at, 0).map(|edge| edge.to.txn));
                    reached.extend((at < reader).then_some(at as usize));
                }
                reached.sort_unstable();
                assert!(
                    reached.into_iter().eq((first..count).filter(|&at| at != a && at != b)),
                    "{first} {a} {b}"
                );
            }
        }
    }
}
