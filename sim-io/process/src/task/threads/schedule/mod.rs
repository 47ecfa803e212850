//! Chooses the thread that runs: always the ready one with the highest rank. A policy only changes ranks.
//!
//! No policy finds all races, so each seed draws one. A *step* is a point or a wait, at each of which another thread can be chosen.
//!
//! | module | contents |
//! |---|---|
//! | `queue` | the ready threads and their ranks |
//! | `fairness` | ends long turns and spins, under every policy |
//! | `policy` | the list of policies, and how often a seed draws each |
//! | `sampling` | partial order sampling, a random walk, and priorities |
//! | `holds` | the policies that hold a thread until another uses its address |
//!
//! Invariants: the choices follow from the seed and the steps, and of addresses only from which ones are equal; no ready thread is
//! passed over for ever. Every point comes here, in users' builds without optimisation, so the loops are plain.

mod queue;
mod fairness;
mod policy;
mod sampling;
mod holds;

use sim_runtime::rng::mix;

use self::fairness::{LONG_SPIN, ROUNDS_OF_YIELD, Turn};
use self::policy::{Action, Policy};
use self::queue::RunQueue;
use crate::native::fiber::Access;

/// Another way to go on. See `certainty` in crate `sim-runner`.
#[derive(Copy, Clone, Debug)]
pub struct Continuation {
    /// The steps that it shares with the run.
    pub steps: u64,
    /// Tells it from the other reruns after those steps.
    pub number: u64,
}

pub(super) struct Schedule {
    queue: RunQueue,
    policy: Policy,
    /// Whether threads that are between polls run first, and without switches. Their way to a task has more operations than most tasks
    /// do, so those would otherwise seldom overlap. Not every seed does that, since a runtime also calls wakers there.
    hurries_runtime: bool,
    turn: Turn,
    /// The rounds after which a thread that spins gives way.
    longest_spin: u32,
    continuation: Option<Continuation>,
    pub(super) steps: u64,
}

impl Schedule {
    pub(super) fn new(seed: u64, has_switches: bool, continuation: Option<Continuation>) -> Self {
        let spins_long = has_switches && mix(seed, u64::MAX - 1).is_multiple_of(2);
        Self {
            queue: RunQueue::new(seed),
            policy: if has_switches { Policy::drawn(mix(seed, 0)) } else { Policy::NoSwitches },
            hurries_runtime: has_switches && !mix(seed, u64::MAX).is_multiple_of(4),
            turn: Turn::default(),
            longest_spin: if spins_long { LONG_SPIN } else { 0 },
            continuation,
            steps: 0,
        }
    }

    #[inline(always)]
    pub(super) fn has_switches(&self) -> bool {
        !matches!(self.policy, Policy::NoSwitches)
    }

    pub(super) fn end_switches(&mut self) {
        self.policy = Policy::NoSwitches;
        self.hurries_runtime = false;
        self.longest_spin = 0;
        for thread in 0..self.queue.thread_count() {
            self.queue.state(thread).is_hurried = false;
        }
    }

    /// Returns the number of a new thread, which is ready.
    pub(super) fn add(&mut self) -> usize {
        let thread = self.queue.add();
        self.wake(thread);
        thread
    }

    /// `None` unless `thread` is ready, and 0 unless it stands at a point.
    pub(super) fn next_address(&self, thread: usize) -> Option<u64> {
        self.queue.next_address(thread)
    }

    /// The thread that runs next.
    pub(super) fn best(&self) -> Option<usize> {
        self.queue.best()
    }

    pub(super) fn wake(&mut self, thread: usize) {
        self.queue.wake(thread);
    }

    /// All threads so far belong to a runtime.
    pub(super) fn note_runtime(&mut self) {
        for thread in 0..self.queue.thread_count() {
            self.set_between_polls(thread, true);
        }
    }

    /// Returns the former value.
    pub(super) fn set_between_polls(&mut self, thread: usize, is_between_polls: bool) -> bool {
        self.queue.set_hurried(thread, is_between_polls && self.hurries_runtime);
        std::mem::replace(&mut self.queue.state(thread).is_between_polls, is_between_polls)
    }

    /// The running `thread` waits or has ended.
    pub(super) fn block(&mut self, thread: usize) {
        self.step();
        self.queue.block(thread);
        self.policy.on_block(&mut self.queue, thread);

        let is_between_polls = self.queue.state(thread).is_between_polls;
        self.set_between_polls(thread, is_between_polls);
        self.turn = Turn::default();
    }

    /// The best `thread` is late, and waits instead of running. It may stand at a point.
    pub(super) fn postpone(&mut self, thread: usize) {
        // A policy that holds it lets it go there.
        self.note_operation(thread);
        self.block(thread);
    }

    /// The running `thread` is about to make an operation. Returns whether it still runs.
    pub(super) fn should_continue_at(&mut self, thread: usize, access: Access) -> bool {
        self.step();
        let (address, writes) = match access {
            Access::Read(address) => (address, false),
            Access::Write(address) => (address, true),
            Access::Pause => return self.should_continue_spin(thread, 1),
        };
        let state = self.queue.state(thread);
        self.turn.count_point(state.address == address);
        state.address = address;
        state.writes = writes;
        let is_hurried = state.is_hurried;

        let action = if self.turn.is_too_long() {
            Action::GiveWay
        } else if !self.has_switches() {
            return true;
        } else if self.turn.is_spin(writes) {
            return self.should_continue_spin(thread, 1);
        } else if is_hurried {
            Action::Compete
        } else {
            self.policy.before_operation(&mut self.queue, thread, self.turn.is_repeat())
        };
        self.should_continue(thread, action)
    }

    /// The running `thread` has nothing to do until another has run.
    pub(super) fn should_continue_after_yield(&mut self, thread: usize) -> bool {
        self.should_continue_spin(thread, ROUNDS_OF_YIELD)
    }

    /// Lets any ready thread run next.
    pub(super) fn should_continue_after_redraw(&mut self, thread: usize) -> bool {
        self.queue.redraw_ready();
        self.should_continue(thread, Action::Compete)
    }

    /// `thread` makes the operation before which it has stood.
    pub(super) fn note_operation(&mut self, thread: usize) {
        self.policy.on_operation(&mut self.queue, thread);
    }

    fn should_continue_spin(&mut self, thread: usize, rounds: u32) -> bool {
        let is_over = self.turn.count_spin(rounds) > self.longest_spin;
        self.should_continue(thread, if is_over { Action::GiveWay } else { Action::Compete })
    }

    #[inline(always)]
    fn should_continue(&mut self, thread: usize, action: Action) -> bool {
        let gives_way = matches!(action, Action::GiveWay);
        if gives_way {
            self.queue.demote(thread);
        }
        let continues = self.queue.is_still_best(thread);
        if gives_way || !continues {
            self.turn = Turn::default();
        }
        continues
    }

    #[inline(always)]
    fn step(&mut self) {
        if let Some(Continuation { steps, number }) = self.continuation
            && steps == self.steps
        {
            self.begin_continuation(number);
        }
        self.steps += 1;
    }

    fn begin_continuation(&mut self, number: u64) {
        self.queue.reseed(number);
        self.policy = Policy::drawn(self.queue.draw());
        for thread in 0..self.queue.thread_count() {
            self.queue.redraw(thread);
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_ordered::OrderedSet;

    use super::fairness::LONGEST_TURN;
    use super::holds::HoldAfterCheck;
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
                if !schedule.should_continue_at(thread, Access::Write(address(left[thread]))) {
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
            schedule.policy = Policy::HoldAfterCheck(HoldAfterCheck::new(2));
            (0..2).for_each(|_| _ = schedule.add());
            let thread = schedule.best().unwrap();
            let accesses = [Access::Read(8), Access::Write(16), Access::Read(24), last];
            !accesses.into_iter().all(|access| schedule.should_continue_at(thread, access))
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
                && (1..500).all(|word| schedule.should_continue_at(worker, Access::Write(8 * word)))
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
