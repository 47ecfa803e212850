//! Chooses the thread that runs: always the ready one with the highest rank. A policy only changes ranks.
//!
//! No policy finds all races, so the seeds have different ones. A *step* is a point or a wait, at each of which another thread can be chosen.
//!
//! | module | contents |
//! |---|---|
//! | `queue` | the ready threads and their ranks |
//! | `fairness` | ends long turns and spins, under every policy |
//! | `focus` | the points that a policy sees: all, or those of the program |
//! | `strategy` | which seed has which policy and focus |
//! | `policy` | the list of policies |
//! | `sampling` | the policies that change ranks by chance, by turns, or at a wake |
//! | `holds` | the policies that hold a thread until another uses its address |
//! | `sites` | counts the uses of each place in the program |
//!
//! Invariants: the choices follow from the seed and the steps, and of addresses and sites only from which ones are equal; no ready thread is
//! passed over for ever. Every point comes here, in users' builds without optimisation, so the loops are plain.

mod queue;
mod fairness;
mod focus;
mod strategy;
mod policy;
mod sampling;
mod holds;
mod sites;

use self::fairness::{LONG_SPIN, ROUNDS_OF_YIELD, STEPS_OF_RANKS, Turn};
use self::focus::Focus;
use self::policy::{Action, Point, Policy};
use self::queue::RunQueue;
use self::sites::SiteCounts;
use self::strategy::Strategy;
use crate::native::fiber::{Access, Origin};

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
    focus: Focus,
    /// The points until another strategy follows, or 0.
    opening_left: u32,
    sites: SiteCounts,
    turn: Turn,
    /// The rounds after which a thread that spins gives way.
    longest_spin: u32,
    continuation: Option<Continuation>,
    pub(super) steps: u64,
}

impl Schedule {
    /// `number` is that of the run's seed, and `seed` is a hash of it.
    pub(super) fn new(
        number: u64,
        seed: u64,
        has_switches: bool,
        continuation: Option<Continuation>,
    ) -> Self {
        let mut schedule = Self {
            queue: RunQueue::new(seed),
            policy: Policy::NoSwitches,
            focus: Focus::NONE,
            opening_left: 0,
            sites: SiteCounts::new(),
            turn: Turn::default(),
            longest_spin: 0,
            continuation,
            steps: 0,
        };
        if has_switches {
            let bits = schedule.queue.draw();
            schedule.follow(Strategy::of_seed(number, bits));
            schedule.longest_spin = if schedule.queue.one_in(2) { LONG_SPIN } else { 0 };
        }
        schedule
    }

    #[inline(always)]
    pub(super) fn has_switches(&self) -> bool {
        !matches!(self.policy, Policy::NoSwitches)
    }

    pub(super) fn end_switches(&mut self) {
        self.policy = Policy::NoSwitches;
        self.set_focus(Focus::NONE);
        self.longest_spin = 0;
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
        if self.queue.wake(thread) {
            self.policy.on_wake();
            let is_hurried = self.focus.hurries_on_wake(self.queue.state(thread).is_between_polls);
            self.queue.set_hurried(thread, is_hurried);
        }
    }

    /// All threads so far belong to a runtime.
    pub(super) fn note_runtime(&mut self) {
        for thread in 0..self.queue.thread_count() {
            self.set_between_polls(thread, true);
        }
    }

    /// Returns the former value.
    pub(super) fn set_between_polls(&mut self, thread: usize, is_between_polls: bool) -> bool {
        self.queue.set_hurried(thread, self.focus.hurries_between_polls(is_between_polls));
        std::mem::replace(&mut self.queue.state(thread).is_between_polls, is_between_polls)
    }

    /// The running `thread` waits or has ended.
    pub(super) fn block(&mut self, thread: usize) {
        self.step();
        self.queue.block(thread);
        self.policy.on_block(&mut self.queue, thread);
        self.turn = Turn::default();
    }

    /// The best `thread` is late, and waits instead of running. It may stand at a point.
    pub(super) fn postpone(&mut self, thread: usize) {
        // A policy that holds it lets it go there.
        self.note_operation(thread);
        self.block(thread);
    }

    /// Whether the origin of the next point of `thread` matters. It takes time to find.
    #[inline(always)]
    pub(super) fn needs_origin(&mut self, thread: usize) -> bool {
        // A continuation can change the focus at that very point.
        let may_focus = self.focus.needs_origins() || matches!(self.continuation, Some(Continuation { .. }));
        may_focus && !self.queue.state(thread).is_between_polls
    }

    /// The running `thread` is about to make an operation. Returns whether it still runs.
    pub(super) fn should_continue_at(&mut self, thread: usize, access: Access, origin: Origin) -> bool {
        self.step();
        let (address, writes) = match access {
            Access::Read(address) => (address, false),
            Access::Write(address) => (address, true),
            Access::Pause => return self.should_continue_spin(thread, 1),
        };
        let state = self.queue.state(thread);
        let is_repeat = state.address == address;
        state.address = address;
        state.writes = writes;
        self.turn.count_point(is_repeat);
        if !self.has_switches() {
            return !self.turn.is_too_long() || self.should_continue(thread, Action::GiveWay);
        }

        let is_seen = self.focus.sees(&mut self.queue, thread, origin, is_repeat);
        let is_spin = self.turn.is_spin(writes);
        // A loop of writes may also be work, such as counting, with a window in any round.
        let may_have_window = writes || !is_spin;
        let action = if self.turn.is_too_long() || is_spin && self.turn.count_spin(1) > self.longest_spin {
            Action::GiveWay
        } else if is_seen && may_have_window {
            if self.opening_left > 0 {
                self.advance_opening();
            }
            let site = if let Origin::Program { site } = origin { site } else { 0 };
            let point = Point { thread, site, is_repeat: self.turn.is_repeat() };
            self.policy.before_operation(&mut self.queue, &mut self.sites, point)
        } else {
            Action::Compete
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
    #[inline(always)]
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
        if self.steps & (STEPS_OF_RANKS - 1) == 0 && self.has_switches() {
            self.queue.redraw_ready();
        }
    }

    fn begin_continuation(&mut self, number: u64) {
        self.queue.reseed(number);
        let number = self.queue.draw();
        let bits = self.queue.draw();
        self.follow(Strategy::of_seed(number, bits));
        for thread in 0..self.queue.thread_count() {
            self.queue.redraw(thread);
        }
    }

    /// Counts a point that an opening sees.
    fn advance_opening(&mut self) {
        // What a test prepares on one thread is not part of it.
        self.opening_left -= u32::from(self.queue.has_rival());
        if self.opening_left == 0 {
            let bits = self.queue.draw();
            self.follow(Strategy::after_opening(bits));
            // The opening has left them all demoted.
            self.queue.redraw_ready();
        }
    }

    fn follow(&mut self, Strategy { policy, scope, opening_points }: Strategy) {
        self.policy = policy;
        self.opening_left = opening_points;
        let focus = Focus::new(scope, self.queue.draw());
        self.set_focus(focus);
    }

    fn set_focus(&mut self, focus: Focus) {
        for thread in 0..self.queue.thread_count() {
            let state = self.queue.state(thread);
            state.is_hurried = focus.hurries_between_polls(state.is_between_polls);
        }
        self.focus = focus;
    }
}

#[cfg(test)]
mod tests;
