//! Chooses the thread that runs: always the ready one with the highest rank. A policy only changes ranks.
//!
//! No policy finds all races, so each seed draws one. A *step* is a point or a wait, at each of which another thread can be chosen.
//!
//! Invariants: the choices follow from the seed and the steps, and of addresses only from which ones are equal; no ready thread is
//! passed over for ever. Every point comes here, in users' builds without optimisation, so the loops are plain.

use sim_runtime::rng::mix;

use crate::native::fiber::Access;

/// A thread that uses one address so often in a row waits for another thread to change it.
const REPEATS_OF_SPIN: u32 = 16;
/// Locks spin for about a hundred rounds before they wait. In half of the seeds, a thread goes on for this long before it gives way, so
/// that the code after the spin runs too, while the owner of the lock is held. A yield counts as several rounds.
const PATIENCE: u32 = 400;
const ROUNDS_OF_YIELD: u32 = 25;
/// After so many points in a row, a thread lets the others run.
const LONGEST_TURN: u32 = 10_000;

/// The ranks of threads that have given way count down from this.
const LOWEST_DRAWN: u64 = 1 << 32;
/// No other rank has this bit.
const HURRIED: u64 = 1 << 63;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Policy {
    /// A thread runs until it waits.
    Calm,
    /// Each operation has a rank of its own (partial order sampling). With `redraws_conflicts`, those that wait for the same address
    /// get new ones, so that none is postponed only because its first rank was low.
    Operations { redraws_conflicts: bool },
    /// At one point in so many, all threads get new ranks.
    Walk { one_in: u64 },
    /// At one point in so many, the running thread falls behind all others and stays there, as in PCT.
    Priorities { one_in: u64 },
    /// At one point in so many, the running thread is held, unless one is. Another thread that uses its address mostly releases it,
    /// and is held in its place. So a thread meets a window of one operation, however long the way to that is.
    Holds { one_in: u64 },
    /// The same, but only where a thread returns to an address that it has read, and whose value it may rely on. Such points are few,
    /// so each hold replaces the previous one, and the first use of its address ends it.
    Returns { one_in: u64 },
}

impl Policy {
    fn drawn(bits: u64) -> Self {
        // Sixteenths, by how often each has found public races.
        let rest = bits / 16;
        match bits % 16 {
            0..=3 => Self::Operations { redraws_conflicts: true },
            4 => Self::Operations { redraws_conflicts: false },
            5..=6 => Self::Walk { one_in: 2 << (rest % 8) },
            // The length of a run is not known in advance, so these span runs of some dozen to ten thousand points.
            7..=9 => Self::Priorities { one_in: 8 << (rest % 9) },
            10..=12 => Self::Holds { one_in: 4 << (rest % 4) },
            _ => Self::Returns { one_in: 2 << (rest % 2) },
        }
    }
}

/// Another way to go on. See `certainty` in crate `sim-runner`.
#[derive(Copy, Clone, Debug)]
pub struct Continuation {
    /// The steps that it shares with the run.
    pub steps: u64,
    /// Tells it from the other reruns after those steps.
    pub number: u64,
}

#[derive(Copy, Clone, Default)]
struct Seat {
    rank: u64,
    /// Of its latest operation, which it is about to make if another thread runs. 0 if it has waited since.
    address: u64,
    writes: bool,
    /// The addresses of its latest reads since it has waited, for [`Policy::Returns`].
    checked: [u64; 4],
    is_ready: bool,
    /// It is a thread of a runtime, and polls no task.
    is_between_polls: bool,
    /// It runs before all that are not. See [`Schedule::hurries_runtime`].
    is_hurried: bool,
}

impl Seat {
    /// Whether it has just read the address of its next operation. Notes that operation.
    fn has_checked(&mut self) -> bool {
        let [a, b, c, d] = self.checked;
        let is_known = self.address == a || self.address == b || self.address == c || self.address == d;
        if !self.writes && !is_known {
            self.checked = [self.address, a, b, c];
        }
        is_known
    }
}

pub(super) struct Schedule {
    policy: Policy,
    /// Whether threads that are between polls run first, and without switches. Their way to a task has more operations than most tasks
    /// do, so those would otherwise seldom overlap. Not every seed does that, since a runtime also calls wakers there.
    hurries_runtime: bool,
    seed: u64,
    draws: u64,
    continuation: Option<Continuation>,
    /// By the number of a thread.
    seats: Vec<Seat>,
    ready: Vec<usize>,
    lowest: u64,
    /// See [`Policy::Holds`].
    held: Option<usize>,
    /// The running thread has released the held one, and takes its place at its next point.
    is_hold_due: bool,
    /// Whether the running thread may no longer have the highest rank.
    has_changed: bool,
    /// The points of the running thread since another has run, and how many of the latest were at one address.
    turn: u32,
    repeats: u32,
    /// The rounds for which it has spun, and after how many it gives way.
    spins: u32,
    patience: u32,
    pub(super) steps: u64,
}

impl Schedule {
    pub(super) fn new(seed: u64, has_switches: bool, continuation: Option<Continuation>) -> Self {
        Self {
            policy: if has_switches { Policy::drawn(mix(seed, 0)) } else { Policy::Calm },
            hurries_runtime: has_switches && !mix(seed, u64::MAX).is_multiple_of(4),
            seed,
            draws: 0,
            continuation,
            seats: Vec::new(),
            ready: Vec::new(),
            lowest: LOWEST_DRAWN,
            held: None,
            is_hold_due: false,
            has_changed: false,
            turn: 0,
            repeats: 0,
            spins: 0,
            patience: if has_switches && mix(seed, u64::MAX - 1).is_multiple_of(2) { PATIENCE } else { 0 },
            steps: 0,
        }
    }

    pub(super) fn has_switches(&self) -> bool {
        !matches!(self.policy, Policy::Calm)
    }

    pub(super) fn end_switches(&mut self) {
        self.policy = Policy::Calm;
        (self.hurries_runtime, self.patience) = (false, 0);
        self.seats.iter_mut().for_each(|seat| seat.is_hurried = false);
    }

    /// Returns the number of a new thread, which is ready.
    pub(super) fn add(&mut self) -> usize {
        self.seats.push(Seat::default());
        let thread = self.seats.len() - 1;
        self.seats[thread].rank = self.draw_rank();
        self.wake(thread);
        thread
    }

    /// `None` unless `thread` is ready, and 0 unless it stands at a point.
    pub(super) fn next_address(&self, thread: usize) -> Option<u64> {
        let Seat { address, is_ready, .. } = self.seats[thread];
        if is_ready { Some(address) } else { None }
    }

    pub(super) fn wake(&mut self, thread: usize) {
        if !std::mem::replace(&mut self.seats[thread].is_ready, true) {
            self.ready.push(thread);
            self.has_changed = true;
        }
    }

    /// All threads so far belong to a runtime.
    pub(super) fn note_runtime(&mut self) {
        for thread in 0..self.seats.len() {
            self.set_between_polls(thread, true);
        }
    }

    /// Returns the former value.
    pub(super) fn set_between_polls(&mut self, thread: usize, is_between_polls: bool) -> bool {
        let seat = &mut self.seats.as_mut_slice()[thread];
        seat.is_hurried = is_between_polls && self.hurries_runtime;
        self.has_changed = true;
        std::mem::replace(&mut seat.is_between_polls, is_between_polls)
    }

    /// The running `thread` waits or has ended.
    pub(super) fn block(&mut self, thread: usize) {
        self.step();
        let place = self.ready.iter().position(|other| *other == thread).expect("a running thread is ready");
        self.ready.swap_remove(place);

        let keeps_rank = matches!(self.policy, Policy::Priorities { .. });
        let rank = if keeps_rank { self.seats[thread].rank } else { self.draw_rank() };
        let is_between_polls = self.seats[thread].is_between_polls;
        self.seats[thread] = Seat { rank, ..Seat::default() };
        self.set_between_polls(thread, is_between_polls);
        (self.turn, self.repeats, self.spins, self.is_hold_due) = (0, 0, 0, false);
    }

    /// The running `thread` is about to make an operation. Returns whether it still runs.
    pub(super) fn goes_on_at(&mut self, thread: usize, access: Access) -> bool {
        self.step();
        let (address, writes) = match access {
            Access::Read(address) => (address, false),
            Access::Write(address) => (address, true),
            Access::Pause => return self.goes_on_spinning(thread, 1),
        };
        let seat = &mut self.seats.as_mut_slice()[thread];
        self.repeats = if seat.address == address { self.repeats + 1 } else { 0 };
        self.turn += 1;
        (seat.address, seat.writes) = (address, writes);

        let (policy, is_hurried) = (self.policy, seat.is_hurried);
        // A read that is followed at once by a write is mostly a compare-and-swap, which relies on nothing.
        let returns = matches!(policy, Policy::Returns { .. }) && seat.has_checked() && self.repeats == 0;
        match policy {
            _ if self.turn > LONGEST_TURN => self.give_way(thread),
            Policy::Calm => return true,
            _ if self.repeats > REPEATS_OF_SPIN || self.spins > 0 && self.repeats > 0 && !writes => {
                return self.goes_on_spinning(thread, 1);
            }
            _ if is_hurried => {}
            Policy::Operations { .. } => self.redraw(thread),
            Policy::Walk { one_in } if self.draw().is_multiple_of(one_in) => self.redraw_all(),
            Policy::Priorities { one_in } if self.draw().is_multiple_of(one_in) => self.give_way(thread),
            Policy::Holds { one_in } if self.held.is_none() && self.ready.len() > 1 => {
                if std::mem::take(&mut self.is_hold_due) || self.draw().is_multiple_of(one_in) {
                    self.held = Some(thread);
                    self.give_way(thread);
                }
            }
            Policy::Returns { one_in } if self.ready.len() > 1 => {
                if std::mem::take(&mut self.is_hold_due) || returns && self.draw().is_multiple_of(one_in) {
                    self.held = Some(thread);
                    self.give_way(thread);
                }
            }
            Policy::Walk { .. }
            | Policy::Priorities { .. }
            | Policy::Holds { .. }
            | Policy::Returns { .. } => {}
        }
        self.goes_on(thread)
    }

    /// The running `thread` has nothing to do until another has run.
    pub(super) fn goes_on_after_yield(&mut self, thread: usize) -> bool {
        self.goes_on_spinning(thread, ROUNDS_OF_YIELD)
    }

    fn goes_on_spinning(&mut self, thread: usize, rounds: u32) -> bool {
        self.spins += rounds;
        if self.spins > self.patience {
            self.give_way(thread);
        }
        self.goes_on(thread)
    }

    /// Any ready thread may run next.
    pub(super) fn goes_on_by_chance(&mut self, thread: usize) -> bool {
        self.redraw_all();
        self.goes_on(thread)
    }

    /// `thread` makes the operation before which it has stood.
    pub(super) fn note_operation(&mut self, thread: usize) {
        match (self.policy, self.held) {
            (Policy::Operations { redraws_conflicts: true }, _) => {
                let mut place = 0;
                while place < self.ready.len() {
                    let other = self.ready.as_slice()[place];
                    if other != thread && self.conflict(thread, other) {
                        self.redraw(other);
                    }
                    place += 1;
                }
            }
            // All others have come to wait.
            (_, Some(held)) if held == thread => {
                self.held = None;
                self.redraw(thread);
            }
            (policy, Some(held))
                if self.conflict(thread, held)
                    && (matches!(policy, Policy::Returns { .. }) || !self.draw().is_multiple_of(4)) =>
            {
                self.held = None;
                self.redraw(held);
                self.is_hold_due = true;
            }
            _ => {}
        }
    }

    /// Whether the order of the next operations of two threads matters.
    #[inline(always)]
    fn conflict(&self, thread: usize, other: usize) -> bool {
        let seats = self.seats.as_slice();
        seats[thread].address == seats[other].address && (seats[thread].writes || seats[other].writes)
    }

    /// The thread that runs next.
    pub(super) fn best(&self) -> Option<usize> {
        let seats = self.seats.as_slice();
        let mut best = None;
        let mut highest = 0;
        let mut rest = self.ready.as_slice();
        while let [thread, others @ ..] = rest {
            let Seat { rank, is_hurried, .. } = seats[*thread];
            let rank = if is_hurried { rank | HURRIED } else { rank };
            if rank > highest {
                (best, highest) = (Some(*thread), rank);
            }
            rest = others;
        }
        best
    }

    fn goes_on(&mut self, thread: usize) -> bool {
        if !self.has_changed {
            return true;
        }
        self.has_changed = false;
        let goes_on = matches!(self.best(), Some(best) if best == thread);
        if !goes_on {
            (self.turn, self.repeats, self.spins) = (0, 0, 0);
        }
        goes_on
    }

    #[inline(always)]
    fn step(&mut self) {
        if let Some(Continuation { steps, number }) = self.continuation
            && steps == self.steps
        {
            // One number gives the same draws after whichever step it begins.
            (self.seed, self.draws) = (mix(!self.seed, number), 0);
            self.policy = Policy::drawn(self.draw());
            self.held = None;
            for thread in 0..self.seats.len() {
                self.redraw(thread);
            }
        }
        self.steps += 1;
    }

    fn give_way(&mut self, thread: usize) {
        self.lowest -= 1;
        let seat = &mut self.seats.as_mut_slice()[thread];
        (seat.rank, seat.is_hurried) = (self.lowest, false);
        self.has_changed = true;
        (self.turn, self.repeats, self.spins) = (0, 0, 0);
    }

    fn redraw(&mut self, thread: usize) {
        self.seats.as_mut_slice()[thread].rank = self.draw_rank();
        self.has_changed = true;
    }

    fn redraw_all(&mut self) {
        for place in 0..self.ready.len() {
            self.redraw(self.ready[place]);
        }
    }

    #[inline(always)]
    fn draw_rank(&mut self) -> u64 {
        self.draw() & !HURRIED | LOWEST_DRAWN
    }

    #[inline(always)]
    fn draw(&mut self) -> u64 {
        self.draws += 1;
        mix(self.seed, self.draws)
    }
}

#[cfg(test)]
mod tests {
    use sim_ordered::OrderedSet;

    use super::*;

    /// The threads in the order in which they make their operations. Each has so many, on the addresses from `address`.
    fn order(mut schedule: Schedule, lengths: &[u64], address: fn(u64) -> u64) -> Vec<usize> {
        let mut left = lengths.to_vec();
        let mut stands = vec![false; left.len()];
        lengths.iter().for_each(|_| _ = schedule.add());

        let mut order = Vec::new();
        while let Some(thread) = schedule.best() {
            loop {
                if std::mem::take(&mut stands[thread]) {
                    schedule.note_operation(thread);
                    order.push(thread);
                    left[thread] -= 1;
                }
                if left[thread] == 0 {
                    schedule.block(thread);
                    break;
                }
                stands[thread] = true;
                if !schedule.goes_on_at(thread, Access::Write(address(left[thread]))) {
                    break;
                }
            }
        }
        order
    }

    #[test]
    fn the_seeds_reach_every_order_of_a_few_operations_and_calm_ones_only_whole_threads() {
        let orders = |has_switches| {
            let of_seed = |seed| order(Schedule::new(seed, has_switches, None), &[3, 3], |_| 8);
            OrderedSet::from_iter((0..2_000).map(of_seed))
        };
        assert_eq!(orders(true).len(), 20);
        assert_eq!(Vec::from_iter(orders(false)), [[0, 0, 0, 1, 1, 1], [1, 1, 1, 0, 0, 0]]);
    }

    #[test]
    fn some_seeds_hold_a_thread_only_where_it_relies_on_a_read() {
        let is_held = |seed, last| {
            let mut schedule = Schedule::new(seed, true, None);
            schedule.policy = Policy::Returns { one_in: 2 };
            (0..2).for_each(|_| _ = schedule.add());
            let thread = schedule.best().unwrap();
            let accesses = [Access::Read(8), Access::Write(16), Access::Read(24), last];
            !accesses.into_iter().all(|access| schedule.goes_on_at(thread, access))
        };
        assert!((0..50).any(|seed| is_held(seed, Access::Write(8))));
        assert!(!(0..50).any(|seed| is_held(seed, Access::Write(16)) || is_held(seed, Access::Write(24))));
    }

    #[test]
    fn no_policy_passes_a_thread_over_for_ever() {
        for (seed, has_switches) in (0..24).map(|seed| (seed, seed > 0)) {
            let order = order(Schedule::new(seed, has_switches, None), &[30_000, 30_000], |left| 8 * left);
            let longest = order.chunk_by(|a, b| a == b).rev().skip(1).map(<[_]>::len).max().unwrap();
            assert!(longest <= LONGEST_TURN as usize + 1, "seed {seed}: {longest}");
        }
    }

    #[test]
    fn most_seeds_let_a_runtime_reach_its_next_poll_without_a_switch() {
        let reaches_poll = |seed| {
            let mut schedule = Schedule::new(seed, true, None);
            let (_, worker) = (schedule.add(), schedule.add());
            schedule.set_between_polls(worker, true);
            schedule.best() == Some(worker)
                && (1..500).all(|word| schedule.goes_on_at(worker, Access::Write(8 * word)))
        };
        let count = (0..200).filter(|seed| reaches_poll(*seed)).count();
        assert!((135..175).contains(&count), "{count}");
    }

    #[test]
    fn a_continuation_shares_its_steps_with_the_run() {
        for seed in 0..50 {
            let run =
                |continuation| order(Schedule::new(seed, true, continuation), &[40, 40, 40], |it| 8 * it);
            let (plain, continued) =
                (run(None), [0, 1, 2, 3, 4, 5].map(|number| run(Some(Continuation { steps: 30, number }))));

            // Each thread stands before one operation, whose step has been made.
            assert!(continued.iter().all(|order| order[..27] == plain[..27]), "seed {seed}");
            assert!(continued.iter().any(|order| *order != plain), "seed {seed}");
        }
    }
}
