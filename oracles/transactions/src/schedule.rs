//! An order of the transactions that respects all edges, and is repaired when an edge is added.
//!
//! Under snapshot isolation a transaction has two *moments*, its snapshot and its commit. An rw edge leads from a
//! snapshot to a commit, and any other from a commit to a snapshot. The moments have a cycle exactly if the transactions
//! have one without two rw edges in a row. At the serializable levels both moments are the same.
//!
//! The repair is that of Marchetti-Spaccamela, Nanni and Rohnert: what the new edge leads to is moved behind its source.
//!
//! Not here: which edges are added (`search`).

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use crate::graph::{Edge, Graph, Reason};
use crate::history::{History, Transaction};

/// The snapshot or the commit of a node. A relay has both too, and passes each on.
type Moment = usize;

/// An edge, and the number of the search's choice that it belongs to, if it is not one of the graph.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    pub edge: Edge,
    pub choice: Option<u32>,
}

/// A moment that the search for a cycle has reached.
struct Visit {
    moment: Moment,
    /// The visit that it came from.
    parent: usize,
    /// `None` from the snapshot of a transaction to its commit.
    link: Option<Link>,
}

pub(crate) struct Schedule<'a> {
    graph: &'a Graph,
    /// The moments of a node: 1 or 2.
    width: usize,
    /// By moment: the links that were added from it.
    added: Vec<Vec<Link>>,
    order: Vec<u32>,
    /// By moment: its place in `order`.
    places: Vec<u32>,
    /// The same, before any repair.
    first_places: Vec<u32>,
    /// By moment. All are false between calls.
    is_reached: Vec<bool>,
    /// The edges followed and the moments moved so far.
    pub steps: u64,
}

/// The best guess of when a transaction took effect.
fn likely_commit(txn: &Transaction) -> u64 {
    if txn.is_ok() { txn.invoked.midpoint(txn.completed) } else { txn.invoked }
}

impl<'a> Schedule<'a> {
    /// Begins with the order that is closest to real time. The graph has no forbidden cycle.
    pub fn new(history: History, graph: &'a Graph, has_snapshots: bool) -> Self {
        let width = 1 + usize::from(has_snapshots);
        let count = width * graph.nodes();
        let mut schedule = Self {
            graph,
            width,
            added: vec![Vec::new(); count],
            order: Vec::with_capacity(count),
            places: vec![0; count],
            first_places: Vec::new(),
            is_reached: vec![false; count],
            steps: 0,
        };
        let mut waits_for = vec![0u32; count];
        (0..count).for_each(|moment| schedule.successors(moment, |next, _| waits_for[next] += 1));
        let ranked = |moment: Moment| {
            let is_commit = moment % width == width - 1;
            let txn = history.transactions.get(moment / width);
            Reverse((txn.map(|txn| if is_commit { likely_commit(txn) } else { txn.invoked }), moment))
        };
        let mut ready: BinaryHeap<_> = (0..count).filter(|&at| waits_for[at] == 0).map(ranked).collect();
        while let Some(Reverse((_, moment))) = ready.pop() {
            schedule.places[moment] = schedule.order.len() as u32;
            schedule.order.push(moment as u32);
            schedule.successors(moment, |next, _| {
                waits_for[next] -= 1;
                ready.extend((waits_for[next] == 0).then(|| ranked(next)));
            });
        }
        assert_eq!(schedule.order.len(), count, "a cycle that was not reported");
        schedule.first_places = schedule.places.clone();
        schedule
    }

    pub fn len(&self) -> usize {
        self.order.len()
    }

    /// The node that commits at this place.
    pub fn commit_at(&self, place: usize) -> Option<u32> {
        let moment = self.order[place] as Moment;
        (moment % self.width == self.width - 1).then_some((moment / self.width) as u32)
    }

    fn snapshot(&self, node: u32) -> Moment {
        self.width * node as usize
    }

    fn commit(&self, node: u32) -> Moment {
        self.snapshot(node) + self.width - 1
    }

    /// The moments that an edge connects. One from a relay is taken to continue an rw edge.
    fn ends(&self, Edge { from, to, reason }: Edge) -> (Moment, Moment) {
        match reason {
            Reason::Relay => (self.commit(from.txn), self.commit(to.txn)),
            _ if reason.is_rw() => (self.snapshot(from.txn), self.commit(to.txn)),
            _ => (self.commit(from.txn), self.snapshot(to.txn)),
        }
    }

    fn successors(&self, moment: Moment, mut visit: impl FnMut(Moment, Option<Link>)) {
        let node = (moment / self.width) as u32;
        if node < self.graph.transactions && moment != self.commit(node) {
            visit(self.commit(node), None);
        }
        for edge in self.graph.edges(node, 0) {
            let (from, to) = match edge.reason {
                Reason::Relay => (moment, self.snapshot(edge.to.txn) + moment % self.width),
                _ => self.ends(edge),
            };
            if from == moment {
                visit(to, Some(Link { edge, choice: None }));
            }
        }
        self.added[moment].iter().for_each(|&link| visit(self.ends(link.edge).1, Some(link)));
    }

    pub fn respects(&self, edge: Edge) -> bool {
        let (from, to) = self.ends(edge);
        self.places[from] < self.places[to]
    }

    /// By how many places the target of an edge came too early in the order at the beginning.
    pub fn strain(&self, edge: Edge) -> u64 {
        let (from, to) = self.ends(edge);
        self.first_places[from].saturating_sub(self.first_places[to]).into()
    }

    /// Adds a link, and returns the first place that has changed.
    ///
    /// # Errors
    /// With the cycle that it would close. Of several, that has the fewest added links.
    pub fn add(&mut self, link: Link) -> Result<Option<usize>, Vec<Link>> {
        let (from, to) = self.ends(link.edge);
        let (low, high) = (self.places[to] as usize, self.places[from] as usize);
        if low < high {
            let visits = self.reach(link);
            let is_cycle = self.is_reached[from];
            if !is_cycle {
                self.delay_reached(low, high);
            }
            visits.iter().for_each(|visit| self.is_reached[visit.moment] = false);
            if is_cycle {
                let parent = |&at: &usize| (at > 0).then(|| visits[at].parent);
                let path = std::iter::successors(Some(visits.len() - 1), parent);
                let mut cycle: Vec<Link> = path.filter_map(|at| visits[at].link).collect();
                cycle.reverse();
                return Err(cycle);
            }
        }
        self.added[from].push(link);
        Ok((low < high).then_some(low))
    }

    /// Removes the links of a choice from the source of an edge. The order stays as it is.
    pub fn remove(&mut self, edge: Edge, choice: u32) {
        let (from, _) = self.ends(edge);
        self.added[from].retain(|link| link.choice != Some(choice));
    }

    /// Marks what a link leads to, up to the place of its source. If the source is reached, it is the last visit.
    fn reach(&mut self, link: Link) -> Vec<Visit> {
        let (from, to) = self.ends(link.edge);
        let (mut visits, mut steps) = (Vec::new(), 0);
        // Moments behind edges of the graph, and those behind one more added link.
        let mut near = VecDeque::from([Visit { moment: to, parent: 0, link: Some(link) }]);
        let mut far = VecDeque::new();
        while !self.is_reached[from] {
            if near.is_empty() {
                std::mem::swap(&mut near, &mut far);
            }
            let Some(visit) = near.pop_front() else { break };
            if std::mem::replace(&mut self.is_reached[visit.moment], true) {
                continue;
            }
            self.successors(visit.moment, |moment, link| {
                steps += 1;
                if self.places[moment] <= self.places[from] && !self.is_reached[moment] {
                    let is_added = link.is_some_and(|link| link.choice.is_some());
                    let queue = if is_added { &mut far } else { &mut near };
                    queue.push_back(Visit { moment, parent: visits.len(), link });
                }
            });
            visits.push(visit);
        }
        self.steps += steps;
        visits
    }

    /// Moves the reached moments to the end of the places from `low` to `high`.
    fn delay_reached(&mut self, low: usize, high: usize) {
        let (late, mut moments): (Vec<u32>, Vec<u32>) =
            self.order[low..=high].iter().partition(|&&moment| self.is_reached[moment as usize]);
        moments.extend(late);
        for (place, moment) in (low..).zip(moments) {
            (self.order[place], self.places[moment as usize]) = (moment, place as u32);
        }
        self.steps += (high - low) as u64;
    }
}
