//! The ready threads and their ranks. The one with the highest rank runs.
//!
//! ```text
//!   hurried │ drawn at random │ demoted, the latest one last
//! ```
//!
//! Invariants: `ready` has each thread with `is_ready` once; no rank is 0; a demoted thread ranks below all others.

use sim_runtime::rng::mix;

use super::holds::RecentReads;

/// The ranks of demoted threads count down from this.
const LOWEST_DRAWN: u64 = 1 << 32;
/// No other rank has this bit.
const HURRIED: u64 = 1 << 63;

#[derive(Copy, Clone, Default)]
pub(super) struct ThreadState {
    rank: u64,
    is_ready: bool,
    /// It runs before all threads that are not hurried.
    pub(super) is_hurried: bool,
    /// It is a thread of a runtime, and polls no task.
    pub(super) is_between_polls: bool,
    /// That of its latest operation, which it is about to make if another thread runs. 0 if it has waited since.
    pub(super) address: u64,
    pub(super) writes: bool,
    /// That operation is a read of the program.
    pub(super) has_just_checked: bool,
    /// The policy has seen one of its points since it has waited.
    pub(super) has_begun_work: bool,
    pub(super) recent_reads: RecentReads,
}

pub(super) struct RunQueue {
    /// By the number of a thread.
    threads: Vec<ThreadState>,
    ready: Vec<usize>,
    lowest_rank: u64,
    /// Whether the running thread may no longer have the highest rank. Most points change no rank, and skip the search.
    has_changed: bool,
    seed: u64,
    draws: u64,
}

impl RunQueue {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            threads: Vec::new(),
            ready: Vec::new(),
            lowest_rank: LOWEST_DRAWN,
            has_changed: false,
            seed,
            draws: 0,
        }
    }

    /// Returns the number of a new thread, which is not ready yet.
    pub(super) fn add(&mut self) -> usize {
        let rank = self.draw_rank();
        self.threads.push(ThreadState { rank, ..ThreadState::default() });
        self.threads.len() - 1
    }

    /// The number of threads that have ever been added.
    pub(super) fn thread_count(&self) -> usize {
        self.threads.len()
    }

    // Without optimisation, the index of a slice is one comparison, and that of a `Vec` is three calls.
    #[inline(always)]
    pub(super) fn state(&mut self, thread: usize) -> &mut ThreadState {
        &mut self.threads.as_mut_slice()[thread]
    }

    /// `None` unless `thread` is ready, and 0 unless it stands at a point.
    pub(super) fn next_address(&self, thread: usize) -> Option<u64> {
        let ThreadState { address, is_ready, .. } = self.threads[thread];
        is_ready.then_some(address)
    }

    /// Returns whether `thread` has waited.
    pub(super) fn wake(&mut self, thread: usize) -> bool {
        let has_waited = !std::mem::replace(&mut self.state(thread).is_ready, true);
        if has_waited {
            self.ready.push(thread);
            self.has_changed = true;
        }
        has_waited
    }

    /// Takes `thread` out of the queue, and forgets its operations.
    pub(super) fn block(&mut self, thread: usize) {
        let place = self.ready.iter().position(|other| *other == thread).expect("a running thread is ready");
        self.ready.swap_remove(place);

        let ThreadState { rank, is_between_polls, .. } = self.threads[thread];
        self.threads[thread] = ThreadState { rank, is_between_polls, ..ThreadState::default() };
    }

    /// Whether a thread other than the running one is ready.
    #[inline(always)]
    pub(super) fn has_rival(&self) -> bool {
        self.ready.as_slice().len() > 1
    }

    /// Whether the order of the next operations of two threads matters.
    #[inline(always)]
    pub(super) fn conflict(&self, thread: usize, other: usize) -> bool {
        let threads = self.threads.as_slice();
        threads[thread].address == threads[other].address && (threads[thread].writes || threads[other].writes)
    }

    /// The thread that runs next.
    pub(super) fn best(&self) -> Option<usize> {
        let threads = self.threads.as_slice();
        let mut best = None;
        let mut highest = 0;
        let mut rest = self.ready.as_slice();
        while let [thread, others @ ..] = rest {
            let ThreadState { rank, is_hurried, .. } = threads[*thread];
            let rank = if is_hurried { rank | HURRIED } else { rank };
            if rank > highest {
                best = Some(*thread);
                highest = rank;
            }
            rest = others;
        }
        best
    }

    /// Whether the running `thread` still has the highest rank.
    #[inline(always)]
    pub(super) fn is_still_best(&mut self, thread: usize) -> bool {
        if !self.has_changed {
            return true;
        }
        self.has_changed = false;
        matches!(self.best(), Some(best) if best == thread)
    }

    #[inline(always)]
    pub(super) fn set_hurried(&mut self, thread: usize, is_hurried: bool) {
        self.state(thread).is_hurried = is_hurried;
        self.has_changed = true;
    }

    /// Puts `thread` behind all others.
    pub(super) fn demote(&mut self, thread: usize) {
        assert!(self.lowest_rank > 1, "a run uses up its work long before its ranks");
        self.lowest_rank -= 1;
        self.state(thread).rank = self.lowest_rank;
        self.set_hurried(thread, false);
    }

    pub(super) fn redraw(&mut self, thread: usize) {
        self.state(thread).rank = self.draw_rank();
        self.has_changed = true;
    }

    pub(super) fn redraw_ready(&mut self) {
        for place in 0..self.ready.len() {
            self.redraw(self.ready[place]);
        }
    }

    /// Redraws each other ready thread whose next operation conflicts with that of `thread`.
    pub(super) fn redraw_conflicting(&mut self, thread: usize) {
        let mut place = 0;
        while place < self.ready.len() {
            let other = self.ready.as_slice()[place];
            if other != thread && self.conflict(thread, other) {
                self.redraw(other);
            }
            place += 1;
        }
    }

    /// One `number` gives the same later draws, however many have been made.
    pub(super) fn reseed(&mut self, number: u64) {
        self.seed = mix(!self.seed, number);
        self.draws = 0;
    }

    /// True for one call in `count`.
    #[inline(always)]
    pub(super) fn one_in(&mut self, count: u64) -> bool {
        self.draw().is_multiple_of(count)
    }

    #[inline(always)]
    pub(super) fn draw(&mut self) -> u64 {
        self.draws += 1;
        mix(self.seed, self.draws)
    }

    #[inline(always)]
    fn draw_rank(&mut self) -> u64 {
        self.draw() & !HURRIED | LOWEST_DRAWN
    }
}
