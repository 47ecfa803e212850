//! What one run has to do with real threads, and how a probe gives them time.

use std::cell::{Cell, OnceCell, RefCell};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runtime::ambient::real_threads::{RealThread, await_rest, pause, sleeps};
use sim_runtime::switches::{has_started_real_threads, note_thread_of_test};
use sim_runtime::verdict::RunReport;

use super::known::Known;
use super::{LONGEST_PACE, Outcome, RealThreads, Signs, TIME_TO_BEGIN, WAKES};

/// A probe has so many pauses after wakes of one thread, and of all.
const PAUSES_FOR_THREAD: usize = 2;
const PAUSES_FOR_ALL: usize = 8;

const SHORTEST_PAUSE: Duration = Duration::from_millis(1);

/// The pauses of a probe.
#[derive(Copy, Clone, Default)]
pub(in crate::pools) struct Pauses {
    /// After a node has woken a real thread, and at the end.
    for_answer: Duration,
    after_poll: Duration,
    /// Real time passes so many times as fast as virtual time, until real threads are idle.
    pace: u32,
    /// At the end, until they are idle.
    for_late_answer: Duration,
}

impl Pauses {
    /// A failure is rare, and may be due to a slow answer.
    pub(super) fn for_repeat_of(report: &RunReport) -> Self {
        /// A short run has time to spare for a busy machine.
        const FASTEST_PACE: u128 = 10;

        let ms = Duration::from_millis;
        let per_poll = |all: Duration| all.div_f64(report.steps.max(1) as f64);
        let of_failure = Self { for_answer: ms(200), after_poll: per_poll(ms(1_000)), ..Self::default() };
        match Outcome::of(report) {
            Outcome::Pass => Self { for_answer: ms(30), after_poll: per_poll(ms(200)), ..Self::default() },
            Outcome::EarlyFailure => {
                let pace = LONGEST_PACE.as_nanos() / u128::from(report.virtual_ns.max(1));
                Self { pace: pace.min(FASTEST_PACE) as u32, ..of_failure }
            }
            Outcome::LateFailure => Self { pace: 1, for_late_answer: LONGEST_PACE, ..of_failure },
        }
    }
}

/// What the task nodes of one run have to do with real threads.
#[derive(Default)]
pub struct Contact {
    /// [`WAKES`] and [`sleeps`] at the start of its first task node.
    counts_before: Cell<Option<(u64, u64)>>,
    /// Set once one of them lives at the start of a task node.
    known: OnceCell<Arc<Known>>,
    has_given_work: Cell<bool>,
    probe: OnceCell<Probe>,
}

#[derive(Default)]
struct Probe {
    pauses: Pauses,
    /// How often it has paused for the thread at each futex.
    woken: RefCell<OrderedMap<u64, usize>>,
    /// What short pauses have added up to.
    due: Cell<Duration>,
    /// The virtual time with which it has kept pace, and the real time that this has taken.
    paced_ns: Cell<u64>,
    spent: Cell<Duration>,
    /// Real threads were idle, and no node has woken one since.
    has_idle_threads: Cell<bool>,
}

impl Contact {
    pub(super) fn make_probe(&self, pauses: Pauses) {
        self.probe.get_or_init(|| Probe { pauses, ..Probe::default() });
    }

    pub(in crate::pools) fn note_task_node(&self, of_simulation: &RealThreads) {
        if self.counts_before.get().is_none() {
            self.counts_before.set(Some((WAKES.load(Ordering::Relaxed), sleeps())));
        }
        if of_simulation.has_thread_of_test() {
            note_thread_of_test();
        }

        let of_closures =
            if has_started_real_threads() { RealThread::started_by_caller() } else { Vec::new() };
        if !of_simulation.known.observe(&of_closures) {
            return;
        }
        self.known.get_or_init(|| of_simulation.known.clone());
        if let Some(probe) = self.probe.get().filter(|_| !of_closures.is_empty()) {
            pause(TIME_TO_BEGIN);
            probe.has_idle_threads.set(false);
        }
    }

    /// Whether the run is a probe.
    pub fn is_probe(&self) -> bool {
        self.probe.get().is_some()
    }

    /// Whether the test or a closure has started a thread that lives.
    pub fn has_real_threads(&self) -> bool {
        self.known.get().is_some()
    }

    /// Before a poll of a task node. A probe lets real time catch up with the virtual one.
    pub fn keep_pace(&self, now_ns: u64) {
        let Some((probe, known)) = self.probe.get().zip(self.known.get()) else { return };
        let due = Duration::from_nanos(now_ns - probe.paced_ns.get()).saturating_mul(probe.pauses.pace);
        if due >= SHORTEST_PAUSE {
            probe.paced_ns.set(now_ns);
            probe.await_idle(known, due);
        }
    }

    /// After a poll of a task node, which may have woken a real thread at a `futex`. A probe pauses.
    pub fn note_poll(&self, futex: Option<u64>) {
        self.has_given_work.update(|has| has || futex.is_some());
        if let Some(probe) = self.probe.get().filter(|probe| !probe.pauses.for_answer.is_zero()) {
            futex.inspect(|futex| probe.pause_after_wake(*futex));
            probe.pause_after_poll();
        }
    }

    /// At the end of the run, while its nodes still wait.
    pub(in crate::pools) fn pause_at_end(&self, now_ns: u64) {
        let Some(probe) = self.probe.get() else { return };
        self.keep_pace(now_ns);
        self.known.get().inspect(|known| probe.await_idle(known, probe.pauses.for_late_answer));
        pause(probe.pauses.for_answer);
    }

    /// Each run with a writer of logs gives it work. So that is a sign only in a test, which cannot count its runs afterwards.
    pub(in crate::pools) fn signs(&self, is_test: bool) -> Signs {
        let Some((wakes_before, sleeps_before)) = self.counts_before.get() else { return Signs::default() };
        Signs {
            has_real_threads: self.has_real_threads(),
            has_wakes: WAKES.load(Ordering::Relaxed) > wakes_before,
            has_sleeps: sleeps() > sleeps_before,
            has_work: is_test && self.has_given_work.get(),
        }
    }
}

impl Probe {
    fn pause_after_wake(&self, futex: u64) {
        self.has_idle_threads.set(false);
        let mut woken = self.woken.borrow_mut();
        if woken.values().sum::<usize>() < PAUSES_FOR_ALL && woken.get(&futex) != Some(&PAUSES_FOR_THREAD) {
            *woken.entry(futex).or_default() += 1;
            pause(self.pauses.for_answer);
            await_rest();
        }
    }

    fn pause_after_poll(&self) {
        self.due.update(|due| due + self.pauses.after_poll);
        if self.due.get() >= SHORTEST_PAUSE {
            pause(self.due.take());
        }
    }

    /// All calls together take at most [`LONGEST_PACE`].
    fn await_idle(&self, known: &Known, limit: Duration) {
        let end = self.spent.get().saturating_add(limit).min(LONGEST_PACE);
        while self.spent.get() < end && !self.has_idle_threads.get() {
            self.has_idle_threads.set(known.active().is_none());
            pause(SHORTEST_PAUSE);
            self.spent.update(|spent| spent + SHORTEST_PAUSE);
        }
    }
}
