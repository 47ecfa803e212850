//! Finds real threads on which task nodes depend, such as those of a pool that the test or the closure of a node has started.
//!
//! A run does not wait for such a thread, so real time decides when its answer comes. But a thread that only receives, as a writer of
//! logs does, is harmless. So a run with a `Sign` is repeated as a *probe*, which pauses to give real threads time. It shows a
//! dependence if a real thread wakes one of its nodes, or if further probes, which hold those threads, agree on another course.
//!
//! Invariant: a process has one probe at a time.
//! Not here: which threads a test has (`real_threads` in crate `sim-guard`); a node that blocks (`task/real.rs` in crate `sim-process`).

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runner::isolation::awaiting_other_runs;
use sim_runtime::ambient::real_threads::{RealThread, await_rest, pause, sleeps, with_hold};
use sim_runtime::external::START_THREADS_INSIDE;
use sim_runtime::frames::Frames;
use sim_runtime::switches::has_started_real_threads;
use sim_runtime::verdict::RunReport;

use super::StartedThreads;
use crate::simulation::Core;

/// A probe has so many pauses after wakes of one thread, and of all.
const PAUSES_FOR_THREAD: usize = 2;
const PAUSES_FOR_ALL: usize = 8;

/// A new thread gets this time to reach its first wait. Work that it finds there before needs no wake.
const TIME_TO_BEGIN: Duration = Duration::from_millis(10);

/// Runs can differ for other reasons, such as the order of addresses. Then so many rarely agree.
const HELD_PROBES: usize = 3;

/// How often real threads have woken the event loop of any task node.
static WAKES: AtomicU64 = AtomicU64::new(0);
static ONE_PROBE: Mutex<()> = Mutex::new(());
/// Where a real thread has woken a node of the current probe.
static ANSWER: Mutex<Option<Backtrace>> = Mutex::new(None);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The caller is a real thread that wakes the event loop of a task node, in any run but a probe.
pub fn note_real_wake() {
    WAKES.fetch_add(1, Ordering::Relaxed);
}

/// The same in a probe.
pub fn note_answer() {
    lock(&ANSWER).get_or_insert_with(Backtrace::force_capture);
}

/// Why a run may depend on a real thread.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    /// One has woken a task node meanwhile, maybe of another run.
    Wake,
    /// The run has failed while one lived.
    Failure,
    /// One has gone on by itself, as it does if it polls.
    Sleep,
    /// A node has woken one.
    Work,
}

impl Sign {
    /// Of one simulation. A harmless thread can give all but the first in every run.
    fn most_probes(self) -> u32 {
        match self {
            Self::Wake => 8,
            Self::Failure | Self::Sleep => 2,
            Self::Work => 1,
        }
    }
}

/// The pauses of a probe.
#[derive(Copy, Clone, Default)]
pub(in crate::simulation) struct Pauses {
    /// After a node has woken a real thread, and at the end.
    for_answer: Duration,
    after_poll: Duration,
}

impl Pauses {
    /// A failure is rare, and may be due to a slow answer.
    fn for_repeat_of(report: &RunReport) -> Self {
        let (for_answer_ms, all_polls_ms) =
            if report.findings.category().is_failure() { (200, 1_000) } else { (30, 200) };
        Self {
            for_answer: Duration::from_millis(for_answer_ms),
            after_poll: Duration::from_millis(all_polls_ms).div_f64(report.steps.max(1) as f64),
        }
    }
}

/// What the task nodes of one run have to do with real threads.
#[derive(Default)]
pub struct Contact {
    /// [`WAKES`] and [`sleeps`] at the start of its first task node.
    counts_before: Cell<Option<(u64, u64)>>,
    has_real_threads: Cell<bool>,
    has_given_work: Cell<bool>,
    /// Only a probe has the rest.
    pauses: Cell<Option<Pauses>>,
    /// How often it has paused for the thread at each futex.
    woken: RefCell<OrderedMap<u64, usize>>,
    /// What short pauses have added up to.
    due: Cell<Duration>,
}

impl Contact {
    pub(super) fn note_task_node(&self, of_simulation: &RealThreads) {
        if self.counts_before.get().is_none() {
            self.counts_before.set(Some((WAKES.load(Ordering::Relaxed), sleeps())));
        }
        let of_closures =
            if has_started_real_threads() { RealThread::started_by_caller() } else { Vec::new() };
        let threads = of_simulation.living().iter().chain(&of_closures);
        if threads.filter(|thread| thread.observe()).count() == 0 {
            return;
        }

        self.has_real_threads.set(true);
        if self.is_probe() && !of_closures.is_empty() {
            pause(TIME_TO_BEGIN);
        }
    }

    /// Whether the run is a probe.
    pub fn is_probe(&self) -> bool {
        self.pauses.get().is_some()
    }

    /// Whether the test or a closure has started a thread that lives.
    pub fn has_real_threads(&self) -> bool {
        self.has_real_threads.get()
    }

    /// After a poll of a task node, which may have woken a real thread at a `futex`. A probe pauses.
    pub fn note_poll(&self, futex: Option<u64>) {
        const SHORTEST: Duration = Duration::from_millis(1);

        self.has_given_work.update(|has| has || futex.is_some());
        let Some(pauses) = self.pauses.get().filter(|pauses| !pauses.for_answer.is_zero()) else { return };
        let mut woken = self.woken.borrow_mut();
        if let Some(futex) = futex
            && woken.values().sum::<usize>() < PAUSES_FOR_ALL
            && woken.get(&futex) != Some(&PAUSES_FOR_THREAD)
        {
            *woken.entry(futex).or_default() += 1;
            pause(pauses.for_answer);
            await_rest();
        }

        self.due.update(|due| due + pauses.after_poll);
        if self.due.get() >= SHORTEST {
            pause(self.due.take());
        }
    }

    /// At the end of the run, while its nodes still wait.
    pub(super) fn pause_at_end(&self) {
        self.pauses.get().inspect(|pauses| pause(pauses.for_answer));
    }

    /// Each run with a writer of logs gives it work. So that is a sign only in a test, which cannot count its runs afterwards.
    pub(super) fn signs(&self, is_test: bool) -> Signs {
        let Some((wakes_before, sleeps_before)) = self.counts_before.get() else { return Signs::default() };
        Signs {
            has_real_threads: self.has_real_threads.get(),
            has_wakes: WAKES.load(Ordering::Relaxed) > wakes_before,
            has_sleeps: sleeps() > sleeps_before,
            has_work: is_test && self.has_given_work.get(),
        }
    }
}

/// The [`Contact`] of a run that is over.
#[derive(Copy, Clone, Default)]
pub(super) struct Signs {
    has_real_threads: bool,
    has_wakes: bool,
    has_sleeps: bool,
    has_work: bool,
}

impl Signs {
    fn strongest(self, is_failure: bool) -> Option<Sign> {
        let all = [
            (self.has_wakes, Sign::Wake),
            (self.has_real_threads && is_failure, Sign::Failure),
            (self.has_real_threads && self.has_sleeps, Sign::Sleep),
            (self.has_real_threads && self.has_work, Sign::Work),
        ];
        all.into_iter().find_map(|(is_shown, sign)| is_shown.then_some(sign))
    }
}

/// The real threads of one simulation, and what its probes have shown.
pub(super) struct RealThreads {
    /// Those that the test had started when it gave the simulation its nodes.
    started: Vec<RealThread>,
    living: OnceLock<Vec<RealThread>>,
    /// For passes and for failures.
    probes: Mutex<OrderedMap<(Sign, bool), u32>>,
    dependence: OnceLock<String>,
}

impl Default for RealThreads {
    fn default() -> Self {
        let started = RealThread::started_by_caller();
        Self { started, living: OnceLock::new(), probes: Mutex::default(), dependence: OnceLock::new() }
    }
}

impl RealThreads {
    fn living(&self) -> &[RealThread] {
        self.living.get_or_init(|| {
            let living = Vec::from_iter(self.started.iter().copied().filter(|thread| thread.observe()));
            if !living.is_empty() {
                pause(TIME_TO_BEGIN);
            }
            living
        })
    }

    /// Describes a dependence that this run or an earlier one has shown. `probe` repeats this one.
    pub(super) fn dependence(
        &self,
        signs: Signs,
        report: &RunReport,
        probe: &dyn Fn(Pauses) -> RunReport,
    ) -> Option<String> {
        let is_failure = report.findings.category().is_failure();
        if let Some(sign) = signs.strongest(is_failure) {
            // Also a run without a probe of its own waits for that of another, which may explain its failure.
            awaiting_other_runs(|| {
                let _alone = lock(&ONE_PROBE);
                let mut probes = lock(&self.probes);
                let count = probes.entry((sign, is_failure)).or_default();
                if self.dependence.get().is_none() && *count < sign.most_probes() {
                    *count += 1;
                    let found = find_dependence(signs, report, probe);
                    found.map(|what| {
                        self.dependence.get_or_init(|| format!("{what}\n  help: {START_THREADS_INSIDE}"))
                    });
                }
            });
        }
        self.dependence.get().cloned()
    }
}

fn find_dependence(signs: Signs, report: &RunReport, probe: &dyn Fn(Pauses) -> RunReport) -> Option<String> {
    // Otherwise the work of the probe would queue behind that of earlier runs.
    pause(TIME_TO_BEGIN);
    await_rest();

    lock(&ANSWER).take();
    let slow = probe(Pauses::for_repeat_of(report));
    let answer = lock(&ANSWER).take();
    let seed = report.seed;
    if let Some(answer) = answer {
        let place =
            Frames::line_of_caller(&answer.to_string()).map(|line| format!(" at {line}")).unwrap_or_default();
        return Some(format!("a real thread wakes a node{place}, as a repeat of seed {seed} has shown"));
    }

    let course = |report: &RunReport| (report.virtual_ns, report.steps, report.findings.category());
    let held = || course(&with_hold(|| probe(Pauses::default())));
    let first = signs.has_real_threads.then(held).filter(|first| *first != course(&slow))?;
    (1..HELD_PROBES).all(|_| held() == first).then(|| {
        format!("a node depends on a real thread, since seed {seed} takes another course while such threads stand still")
    })
}

impl Core {
    /// The same simulation, whose runs are probes.
    pub(in crate::simulation) fn with_pauses(&self, pauses: Pauses) -> Self {
        let mut core = self.clone();
        core.observers.push(Arc::new(move |_, world| {
            world.handle().device::<StartedThreads>().contact.pauses.set(Some(pauses));
        }));
        core
    }
}
