//! Whether the adds and reads of a counter have one order that respects real time.
//!
//! The search goes through the completions, and puts an operation into the order no earlier than some completion needs it.
//! Adds commute, so it is much smaller than a search that tries each subset of the adds with unknown outcomes:
//!
//! - A read that returned the present value takes its place at once.
//! - Of pending adds with the same amount, the one that completes first goes first.
//! - Unknown adds matter only where they make up the difference to a read, and only their number for each amount does.
//! - If no add is negative, a state is given up as soon as its value is too high for a read that is still to come.
//!
//! A first pass does not remember which unknown adds it has used. It is quick, and finds nearly every violation; the exact
//! pass would try all ways to explain the earlier reads before it gave up on a later one.

use sim_ordered::{CompactSort, OrderedSet};

use super::budget::{Budget, OutOfBudget};
use super::sums::Sums;
use crate::operation::Operation;

/// The first pass ignores the gaps between sums that have more ranges than this.
const RANGES: usize = 64;
/// A state costs this, and a step for each of its numbers, so that the budget also limits memory.
const STEPS_PER_STATE: usize = 4;

/// An operation with its amount or its result.
pub type Valued<'a> = (&'a Operation<'a>, i128);

/// The read at which the longest order ends, unless an order has all operations. No add has failed.
pub fn unexplained_read<'a>(
    adds: &[Valued<'a>],
    reads: &[Valued<'a>],
    initial: i128,
    budget: &mut Budget,
) -> Result<Option<Valued<'a>>, OutOfBudget> {
    let history = History::new(adds, reads, initial, budget)?;
    match history.search(Pass::Forgetful, initial, budget)? {
        None => history.search(Pass::Exact, initial, budget),
        found => Ok(found),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Forgetful,
    Exact,
}

struct History<'a> {
    /// The successful operations in the order of their completions. A *position* is an index of this.
    completions: Vec<Completion<'a>>,
    /// The amounts of the unknown adds, each once, in ascending order.
    amounts: Vec<i128>,
    /// For each number of unknown adds, what the first so many can do.
    unknown: Vec<Unknown>,
    only_grows: bool,
}

struct Completion<'a> {
    operation: &'a Operation<'a>,
    value: i128,
    /// The positions of the successful operations that are in progress just before it, in ascending order.
    pending: Vec<usize>,
    /// How many unknown adds began before it.
    unknown: usize,
    /// Of a read: its result less the initial value and the adds that were acknowledged before it began.
    slack: i128,
    /// Of the reads that begin after it, the position of the one with the least slack.
    tightest: Option<usize>,
}

struct Unknown {
    /// By amount.
    counts: Vec<u32>,
    sums: Sums,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    /// The first operation that is not in the order yet.
    position: usize,
    /// The later ones that are, in ascending order.
    early: Vec<usize>,
    value: i128,
    /// The part of the value that comes from unknown adds.
    unknown_sum: i128,
    /// By amount: how many unknown adds are in the order. Empty in the first pass.
    used: Vec<u32>,
    /// While unknown adds are being chosen: the value to reach.
    goal: Option<i128>,
}

impl Unknown {
    /// For none of the adds, for the first, for the first two, and so on.
    fn prefixes(
        adds: &[Valued<'_>],
        amounts: &[i128],
        budget: &mut Budget,
    ) -> Result<Vec<Self>, OutOfBudget> {
        let mut all = vec![Self { counts: vec![0; amounts.len()], sums: Sums::default() }];
        for (at, (_, amount)) in adds.iter().enumerate() {
            budget.spend(amounts.len())?;
            let counts = all[at].counts.iter().zip(amounts);
            let counts = counts.map(|(count, other)| count + u32::from(other == amount)).collect();
            let sums = all[at].sums.with(*amount);
            let sums = if sums.ranges() > RANGES { sums.without_gaps() } else { sums };
            all.push(Self { counts, sums });
        }
        Ok(all)
    }
}

impl<'a> Completion<'a> {
    /// Of the successful operations, which are `known`.
    fn all(
        mut known: Vec<Valued<'a>>,
        unknown_adds: &[Valued<'a>],
        initial: i128,
        budget: &mut Budget,
    ) -> Result<Vec<Self>, OutOfBudget> {
        known.compact_sort_by_key(|(operation, _)| operation.completed);
        let mut by_invocation: Vec<usize> = (0..known.len()).collect();
        by_invocation.compact_sort_by_key(|position| known[*position].0.invoked);
        let mut starting = by_invocation.iter().copied().peekable();
        let (mut all, mut in_progress) = (Vec::new(), Vec::new());
        let (mut certain, mut slacks) = (initial, vec![0; known.len()]);
        for (at, &(operation, value)) in known.iter().enumerate() {
            let has_begun = |other: &Operation<'_>| other.invoked < operation.last_event();
            while let Some(position) = starting.next_if(|position| has_begun(known[*position].0)) {
                in_progress.insert(in_progress.partition_point(|other| *other < position), position);
                slacks[position] = known[position].1 - certain;
            }
            budget.spend(in_progress.len())?;
            let (pending, unknown) =
                (in_progress.clone(), unknown_adds.partition_point(|(add, _)| has_begun(add)));
            all.push(Self { operation, value, pending, unknown, slack: slacks[at], tightest: None });
            in_progress.remove(0);
            certain += if operation.is_read() { 0 } else { value };
        }
        let mut tightest = None;
        for completion in all.iter_mut().rev() {
            let end = completion.operation.last_event();
            while let Some(later) = by_invocation.pop_if(|position| end < known[*position].0.invoked) {
                let read = known[later].0.is_read().then_some(later);
                tightest = read.into_iter().chain(tightest).min_by_key(|read| slacks[*read]);
            }
            completion.tightest = tightest;
        }
        Ok(all)
    }
}

impl<'a> History<'a> {
    fn new(
        adds: &[Valued<'a>],
        reads: &[Valued<'a>],
        initial: i128,
        budget: &mut Budget,
    ) -> Result<Self, OutOfBudget> {
        let (mut known, unknown_adds): (Vec<_>, Vec<Valued<'a>>) =
            adds.iter().filter(|(_, amount)| *amount != 0).partition(|(add, _)| add.is_ok());
        known.extend(reads);
        let mut amounts: Vec<i128> = unknown_adds.iter().map(|(_, amount)| *amount).collect();
        amounts.compact_sort();
        amounts.dedup();
        Ok(Self {
            completions: Completion::all(known, &unknown_adds, initial, budget)?,
            unknown: Unknown::prefixes(&unknown_adds, &amounts, budget)?,
            amounts,
            only_grows: adds.iter().all(|(_, amount)| *amount >= 0),
        })
    }

    /// `None` if there is an order.
    fn search(
        &self,
        pass: Pass,
        initial: i128,
        budget: &mut Budget,
    ) -> Result<Option<Valued<'a>>, OutOfBudget> {
        let used = vec![0; if pass == Pass::Exact { self.amounts.len() } else { 0 }];
        let start =
            State { position: 0, early: Vec::new(), value: initial, unknown_sum: 0, used, goal: None };
        let (mut stack, mut seen, mut furthest) = (vec![start], OrderedSet::new(), (0, false, 0));
        while let Some(mut state) = stack.pop() {
            self.advance(&mut state);
            if state.position == self.completions.len() {
                return Ok(None);
            }
            let passed = self.passed_read(&state);
            // An add always has a successor, so the furthest state waits for a read or has passed one.
            furthest = furthest.max((state.position, passed.is_none(), passed.unwrap_or(state.position)));
            if passed.is_some() || seen.contains(&state) {
                continue;
            }
            // The last successor is tried first.
            let successors = match state.goal {
                Some(goal) => self.unknown_adds(&state, goal),
                None => [self.goals(&state, pass), self.known_adds(&state)].concat(),
            };
            budget.spend(STEPS_PER_STATE + state.early.len() + state.used.len() + successors.len())?;
            stack.extend(successors);
            seen.insert(state);
        }
        let Completion { operation, value, .. } = self.completions[furthest.2];
        Ok(Some((operation, value)))
    }

    /// The pending operations that are not in the order yet.
    fn waiting(&self, state: &State) -> impl Iterator<Item = usize> {
        let pending = self.completions[state.position].pending.iter().copied();
        pending.filter(|position| state.early.binary_search(position).is_err())
    }

    /// A read that is not in the order yet, and whose result the counter has passed for good, or must pass before it.
    fn passed_read(&self, state: &State) -> Option<usize> {
        let mut later = self.waiting(state).chain(self.completions[state.position].tightest);
        later.find(|position| {
            let Completion { operation, value, slack, .. } = self.completions[*position];
            self.only_grows && operation.is_read() && (value < state.value || slack < state.unknown_sum)
        })
    }

    /// Puts the reads of the present value into the order, and moves past the completions that need nothing more.
    fn advance(&self, state: &mut State) {
        while state.goal.is_none() && state.position < self.completions.len() {
            for &position in &self.completions[state.position].pending {
                let Completion { operation, value, .. } = self.completions[position];
                if value == state.value && operation.is_read() {
                    state.put(position);
                }
            }
            if state.early.first() != Some(&state.position) {
                return;
            }
            state.early.remove(0);
            state.position += 1;
        }
    }

    /// The states after one more acknowledged add.
    fn known_adds(&self, state: &State) -> Vec<State> {
        let (mut amounts, mut states) = (Vec::new(), Vec::new());
        for position in self.waiting(state) {
            let Completion { operation, value: amount, .. } = self.completions[position];
            if !operation.is_read() && !amounts.contains(&amount) {
                amounts.push(amount);
                let mut next = State { value: state.value + amount, ..state.clone() };
                next.put(position);
                states.push(next);
            }
        }
        states.reverse();
        states
    }

    /// The states that explain a pending read by unknown adds, or set out to.
    fn goals(&self, state: &State, pass: Pass) -> Vec<State> {
        let sums = &self.unknown[self.completions[state.position].unknown].sums;
        let reads = self.waiting(state).map(|position| &self.completions[position]);
        let mut states = Vec::new();
        for read in reads.filter(|read| read.operation.is_read()) {
            let gap = read.value - state.value;
            if sums.contains(gap) && sums.contains(state.unknown_sum + gap) {
                states.push(match pass {
                    Pass::Forgetful => state.plus_unknown(gap),
                    Pass::Exact => State { goal: Some(read.value), ..state.clone() },
                });
            }
        }
        states.reverse();
        states
    }

    /// The states after one more unknown add from which the others may reach the goal.
    ///
    /// Where many adds never took effect, there are many ways to reach it, and the search succeeds without going back as long
    /// as some adds of each amount are left. So it prefers few adds, and amounts of which it has many.
    fn unknown_adds(&self, state: &State, goal: i128) -> Vec<State> {
        let Unknown { counts, sums } = &self.unknown[self.completions[state.position].unknown];
        let left = |at: usize| counts[at] - state.used[at];
        let all_left = || self.amounts.iter().enumerate().map(|(at, amount)| amount * i128::from(left(at)));
        let reach = all_left().map(|sum| sum.min(0)).sum::<i128>()..=all_left().map(|sum| sum.max(0)).sum();
        let gap = goal - state.value;
        let rest = |at: usize| gap - self.amounts[at];
        let is_useful = |at: &usize| left(*at) > 0 && reach.contains(&gap) && sums.contains(rest(*at));
        let mut choices: Vec<usize> = (0..self.amounts.len()).filter(is_useful).collect();
        choices.compact_sort_by_key(|&at| {
            let last = self.amounts.binary_search(&rest(at));
            let pairs =
                last.map_or(0, |last| if last == at { left(at) / 2 } else { left(at).min(left(last)) });
            (rest(at) == 0, pairs, rest(at).abs() < gap.abs(), left(at))
        });
        let after = |at: usize| {
            let mut next = state.plus_unknown(self.amounts[at]);
            next.used[at] += 1;
            next.goal = (rest(at) != 0).then_some(goal);
            next
        };
        choices.into_iter().map(after).collect()
    }
}

impl State {
    fn put(&mut self, position: usize) {
        if let Err(at) = self.early.binary_search(&position) {
            self.early.insert(at, position);
        }
    }

    fn plus_unknown(&self, sum: i128) -> Self {
        Self { value: self.value + sum, unknown_sum: self.unknown_sum + sum, ..self.clone() }
    }
}
