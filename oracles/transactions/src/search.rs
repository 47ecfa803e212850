//! Searches for an order of the chains of each key that gives no forbidden cycle. The problem is NP-complete.
//!
//! A sweep runs the transactions in the order of a [`Schedule`]. Where two chains of a key overlap, the search guesses
//! which is the earlier, and adds the edges for that. A cycle refutes the latest guess that it rests on. Only that guess
//! and its consequences are taken back (Ginsberg's dynamic backtracking), so distant parts of a history stay solved.
//! A sweep that reaches the end is an execution; a cycle that rests on no guess proves that there is none.

use crate::chains::{Chain, Chains};
use crate::cycles::Cycle;
use crate::graph::{Edge, Graph, Reason};
use crate::history::History;
use crate::schedule::{Link, Schedule};

pub(crate) enum Finding {
    /// An execution explains the history.
    Execution,
    /// Each order of the chains has one of these cycles.
    Cycles(Vec<Cycle>),
    OutOfSteps,
}

/// The graph has no forbidden cycle.
pub(crate) fn run(
    history: History,
    graph: &Graph,
    chains: Chains,
    has_snapshots: bool,
    budget: u64,
) -> Finding {
    let Chains { all: mut chains, keys } = chains;
    // A transaction with unknown outcome that precedes nothing is taken to have failed.
    chains.retain(|chain| {
        history.txn(chain.first.txn).is_ok() || graph.edges(chain.first.txn, 0).next().is_some()
    });
    if chains.is_empty() {
        return Finding::Execution;
    }
    chains.sort_unstable_by_key(|chain| chain.first);
    let mut search = Search {
        schedule: Schedule::new(history, graph, has_snapshots),
        sweep: Sweep::new(&chains, graph.transactions, keys),
        choices: Vec::new(),
        standing: Vec::new(),
        pending: Vec::new(),
        conflicts: Vec::new(),
    };
    loop {
        if search.schedule.steps + search.sweep.steps > budget {
            return Finding::OutOfSteps;
        }
        let Some(link) = search.pending.pop() else {
            let Some([a, b]) = search.sweep.next_overlap(&search.schedule) else { return Finding::Execution };
            // The guess stays close to real time. With the present order, the errors of earlier guesses would add up:
            // some histories of 50 clients then take five times as many steps.
            let cost = |a: Chain, b| a.edges_to(b).map(|edge| search.schedule.strain(edge)).sum::<u64>();
            let pair = if cost(a, b) <= cost(b, a) { [a, b] } else { [b, a] };
            search.choose(pair, vec![search.choices.len() as u32], None);
            continue;
        };
        match search.schedule.add(link) {
            Ok(changed) => changed.into_iter().for_each(|place| search.sweep.rewind(place)),
            Err(cycle) => {
                search.pending.push(link);
                if !search.backtrack(cycle) {
                    return Finding::Cycles(search.proof());
                }
            }
        }
    }
}

/// The order of two chains of a key.
struct Choice {
    pair: [Chain; 2],
    /// The guesses that it rests on, in ascending order. A guess rests on itself.
    guesses: Vec<u32>,
    /// The conflict that refuted the opposite order, unless it is a guess.
    cause: Option<usize>,
}

struct Search<'a> {
    schedule: Schedule<'a>,
    sweep: Sweep<'a>,
    choices: Vec<Choice>,
    /// The choices that have not been taken back, in ascending order.
    standing: Vec<u32>,
    /// Their links that the schedule does not have yet.
    pending: Vec<Link>,
    /// The cycles that were met.
    conflicts: Vec<Vec<Link>>,
}

impl Search<'_> {
    fn choose(&mut self, pair: [Chain; 2], guesses: Vec<u32>, cause: Option<usize>) {
        let choice = self.choices.len() as u32;
        self.pending.extend(pair[0].edges_to(pair[1]).map(|edge| Link { edge, choice: Some(choice) }));
        self.choices.push(Choice { pair, guesses, cause });
        self.standing.push(choice);
    }

    fn choices_in(&self, cycle: &[Link]) -> impl Iterator<Item = &Choice> {
        cycle.iter().filter_map(|link| Some(&self.choices[link.choice? as usize]))
    }

    /// Reverses the latest guess that a cycle rests on. Returns whether there is one.
    fn backtrack(&mut self, cycle: Vec<Link>) -> bool {
        let mut guesses: Vec<u32> = self.choices_in(&cycle).flat_map(|by| &by.guesses).copied().collect();
        self.schedule.steps += guesses.len() as u64;
        guesses.sort_unstable();
        guesses.dedup();
        self.conflicts.push(cycle);
        let Some(wrong) = guesses.pop() else { return false };

        for choice in self.standing.split_off(self.standing.partition_point(|&choice| choice < wrong)) {
            self.schedule.steps += 1;
            let Choice { pair, guesses, .. } = &mut self.choices[choice as usize];
            if guesses.binary_search(&wrong).is_err() {
                self.standing.push(choice);
                continue;
            }
            *guesses = Vec::new();
            pair[0].edges_to(pair[1]).for_each(|edge| self.schedule.remove(edge, choice));
            self.pending.retain(|link| link.choice != Some(choice));
        }
        let [earlier, later] = self.choices[wrong as usize].pair;
        self.choose([later, earlier], guesses, Some(self.conflicts.len() - 1));
        true
    }

    /// The last conflict, after those that forced its choices.
    fn proof(&self) -> Vec<Cycle> {
        let mut is_needed = vec![false; self.conflicts.len()];
        is_needed[self.conflicts.len() - 1] = true;
        let mut cycles = Vec::new();
        for (at, links) in self.conflicts.iter().enumerate().rev() {
            if is_needed[at] {
                self.choices_in(links).filter_map(|by| by.cause).for_each(|cause| is_needed[cause] = true);
                cycles.push(without_relays(links));
            }
        }
        cycles.reverse();
        cycles
    }
}

fn without_relays(links: &[Link]) -> Cycle {
    let mut edges: Vec<Edge> = links.iter().map(|link| link.edge).collect();
    let lowest = (0..edges.len()).min_by_key(|&at| edges[at].from.txn);
    edges.rotate_left(lowest.unwrap_or(0));
    let runs = edges.chunk_by(|_, next| next.reason == Reason::Relay);
    runs.map(|run| Edge { to: run[run.len() - 1].to, ..run[0] }).collect()
}

/// Follows a schedule, and knows the latest chain of each key.
struct Sweep<'a> {
    /// Sorted by their first transaction.
    chains: &'a [Chain],
    /// By transaction: its first position in `chains`.
    starts: Vec<u32>,
    /// No chains overlap before this place.
    place: usize,
    /// By key: a position in `chains`.
    latest: Vec<Option<u32>>,
    /// The place, the key and the former value of each change of `latest`.
    undo: Vec<(usize, u32, Option<u32>)>,
    /// The places that it has had to pass again.
    steps: u64,
}

impl<'a> Sweep<'a> {
    fn new(chains: &'a [Chain], transactions: u32, keys: u32) -> Self {
        let start = |txn| chains.partition_point(|chain| chain.first.txn < txn) as u32;
        let starts = (0..=transactions).map(start).collect();
        Self { chains, starts, place: 0, latest: vec![None; keys as usize], undo: Vec::new(), steps: 0 }
    }

    /// The first chain that begins before the one before it has ended, after that one.
    fn next_overlap(&mut self, schedule: &Schedule) -> Option<[Chain; 2]> {
        while self.place < schedule.len() {
            let node = schedule.commit_at(self.place).map(|node| node as usize);
            let starts = node.and_then(|node| self.starts.get(node..node + 2));
            for at in starts.map_or(0..0, |starts| starts[0]..starts[1]) {
                let chain = self.chains[at as usize];
                let former = self.latest[chain.key as usize].replace(at);
                self.undo.push((self.place, chain.key, former));
                if let Some(former) = former.map(|former| self.chains[former as usize])
                    && former.edges_to(chain).any(|edge| !schedule.respects(edge))
                {
                    self.rewind(self.place);
                    return Some([former, chain]);
                }
            }
            self.place += 1;
        }
        None
    }

    fn rewind(&mut self, place: usize) {
        self.steps += self.place.saturating_sub(place) as u64;
        self.place = self.place.min(place);
        while let Some((_, key, former)) = self.undo.pop_if(|change| change.0 >= place) {
            self.latest[key as usize] = former;
        }
    }
}
