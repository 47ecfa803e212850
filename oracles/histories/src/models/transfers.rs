//! Whether some of a collection of transfers change the accounts by given amounts.
//!
//! This is subset sum over vectors, which is NP-complete, but the usual instances are easy. The transfers between two
//! accounts form one edge, whose flow is one of their [`Sums`]. If an edge could carry any amount between its least and its
//! greatest sum, this would be a flow problem. The search solves that problem, and where the flow of an edge lies in a gap
//! between two sums, it tries the sums below and those above. Many small transfers leave few gaps, and few transfers leave
//! few choices.

use sim_ordered::OrderedMap;

use super::budget::{Budget, OutOfBudget};
use super::sums::Sums;

/// An edge whose sums have so many ranges takes no further transfer, and a parallel edge begins.
const RANGES: usize = 512;

/// An amount of either sign, between accounts that are numbered from 0.
#[derive(Clone, Copy)]
pub struct Transfer {
    pub from: usize,
    pub to: usize,
    pub amount: i128,
}

impl Transfer {
    pub fn apply(self, balances: &mut [i128]) {
        balances[self.from] -= self.amount;
        balances[self.to] += self.amount;
    }
}

/// Transfers that may each have taken effect or not.
pub struct Transfers {
    edges: Vec<Edge>,
    /// By pair of accounts: the edge that takes further transfers.
    open: OrderedMap<(usize, usize), usize>,
    /// By account: the greatest common divisor of its amounts. Flows do not show that even amounts have no odd sum.
    divisors: Vec<i128>,
}

struct Edge {
    from: usize,
    to: usize,
    sums: Sums,
}

/// A node of the search: a flow for each edge, within bounds that are sums of the edge.
#[derive(Clone)]
struct Flow {
    amounts: Vec<i128>,
    bounds: Vec<(i128, i128)>,
    /// By account: how much more it must receive.
    needs: Vec<i128>,
}

impl Transfers {
    pub fn new(accounts: usize) -> Self {
        Self { edges: Vec::new(), open: OrderedMap::new(), divisors: vec![0; accounts] }
    }

    pub fn add(&mut self, Transfer { from, to, amount }: Transfer) {
        if from == to {
            return;
        }
        let (from, to, amount) = if from < to { (from, to, amount) } else { (to, from, -amount) };
        let open = self.open.get(&(from, to)).copied().filter(|at| self.edges[*at].sums.ranges() < RANGES);
        let at = open.unwrap_or_else(|| {
            self.open.insert((from, to), self.edges.len());
            self.edges.push(Edge { from, to, sums: Sums::default() });
            self.edges.len() - 1
        });
        self.edges[at].sums = self.edges[at].sums.with(amount);
        for account in [from, to] {
            self.divisors[account] = gcd(self.divisors[account], amount.abs());
        }
    }

    /// Whether a subset of the transfers changes each account by its amount in `changes`.
    pub fn can_make(&self, changes: &[i128], budget: &mut Budget) -> Result<bool, OutOfBudget> {
        let divides = |(divisor, change): (&i128, &i128)| gcd(*divisor, change.abs()) == *divisor;
        if changes.iter().sum::<i128>() != 0 || !self.divisors.iter().zip(changes).all(divides) {
            return Ok(false);
        }
        let bounds = self.edges.iter().map(|edge| edge.sums.bounds()).collect();
        let mut stack = vec![Flow { amounts: vec![0; self.edges.len()], bounds, needs: changes.to_vec() }];
        while let Some(mut flow) = stack.pop() {
            if !self.meet_needs(&mut flow, budget)? {
                continue;
            }
            budget.spend(self.edges.len())?;
            // The edge with the fewest choices is the likeliest to end a branch.
            let in_gap = |(at, edge): (usize, &Edge)| Some((at, edge.sums.around(flow.amounts[at])?));
            let in_gaps = self.edges.iter().enumerate().filter_map(in_gap);
            let Some((at, (below, above))) =
                in_gaps.min_by_key(|(at, _)| self.edges[*at].sums.gaps(flow.bounds[*at]))
            else {
                return Ok(true);
            };
            let (least, greatest) = flow.bounds[at];
            let mut branches = [(below, (least, below)), (above, (above, greatest))];
            // The nearer sum first.
            if flow.amounts[at] - below <= above - flow.amounts[at] {
                branches.reverse();
            }
            for (amount, bounds) in branches {
                let mut branch = flow.clone();
                branch.bounds[at] = bounds;
                self.send(&mut branch, at, amount - flow.amounts[at]);
                stack.push(branch);
            }
        }
        Ok(false)
    }

    fn send(&self, flow: &mut Flow, edge: usize, amount: i128) {
        flow.amounts[edge] += amount;
        flow.needs[self.edges[edge].from] += amount;
        flow.needs[self.edges[edge].to] -= amount;
    }

    /// Sends money along shortest paths (Edmonds and Karp) until no account needs any. Returns whether the bounds allow it.
    fn meet_needs(&self, flow: &mut Flow, budget: &mut Budget) -> Result<bool, OutOfBudget> {
        while let Some(sink) = flow.needs.iter().position(|need| *need > 0) {
            let Some((source, path)) = self.path_to(sink, flow, budget)? else { return Ok(false) };
            let rooms = path.iter().map(|&(edge, sign)| flow.room(edge, sign));
            let amount = rooms.fold(flow.needs[sink].min(-flow.needs[source]), i128::min);
            path.into_iter().for_each(|(edge, sign)| self.send(flow, edge, sign * amount));
        }
        Ok(true)
    }

    /// The nearest account with money to spare, and the edges that have room for it.
    fn path_to(
        &self,
        sink: usize,
        flow: &Flow,
        budget: &mut Budget,
    ) -> Result<Option<(usize, Vec<Hop>)>, OutOfBudget> {
        budget.spend(flow.needs.len())?;
        // By account: the first hop from it towards the sink, and where that leads.
        let mut hops: Vec<Option<(Hop, usize)>> = vec![None; flow.needs.len()];
        let (mut reached, mut next) = (vec![sink], 0);
        while let Some(&account) = reached.get(next) {
            if flow.needs[account] < 0 {
                let path = std::iter::successors(hops[account], |(_, towards)| hops[*towards]);
                return Ok(Some((account, path.map(|(hop, _)| hop).collect())));
            }
            next += 1;
            budget.spend(self.edges.len())?;
            for (at, edge) in self.edges.iter().enumerate() {
                let (other, sign) = match account {
                    _ if account == edge.to => (edge.from, 1),
                    _ if account == edge.from => (edge.to, -1),
                    _ => continue,
                };
                if other != sink && hops[other].is_none() && flow.room(at, sign) > 0 {
                    hops[other] = Some(((at, sign), account));
                    reached.push(other);
                }
            }
        }
        Ok(None)
    }
}

/// An edge, and 1 for its direction or -1 for the opposite one.
type Hop = (usize, i128);

impl Flow {
    fn room(&self, edge: usize, sign: i128) -> i128 {
        let (least, greatest) = self.bounds[edge];
        if sign > 0 { greatest - self.amounts[edge] } else { self.amounts[edge] - least }
    }
}

fn gcd(a: i128, b: i128) -> i128 {
    if b == 0 { a } else { gcd(b, a % b) }
}
