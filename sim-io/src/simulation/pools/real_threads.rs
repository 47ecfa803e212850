//! Finds real threads on which task nodes depend, such as those of a pool that the test or the closure of a node has started.
//!
//! A run does not wait for such a thread, so real time decides when its answer comes. But a thread that only receives, as a writer of
//! logs does, is harmless. So a run with a [`Sign`] is repeated as a *probe*, which pauses to give real threads time. It shows a
//! dependence if a real thread ends a wait of its nodes, or if one polls and the pauses change the course of the run.
//!
//! Invariant: a process has one probe at a time.
//! Not here: which threads a test has (`real_threads` in crate `sim-guard`); the waits and wakes (`task/real.rs` in crate `sim-process`).

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runner::isolation::awaiting_other_runs;
use sim_runtime::ambient::real_threads::{RealThread, is_any_at_work, pause, sleeps};
use sim_runtime::frames::Frames;
use sim_runtime::switches::has_started_real_threads;
use sim_runtime::verdict::RunReport;

use super::StartedThreads;
use crate::simulation::Core;

/// A probe has so many pauses after wakes of one thread, and of all.
const PAUSES_FOR_THREAD: usize = 2;
const PAUSES_FOR_ALL: usize = 8;

/// How long it waits for threads that are at work: once before it begins, and once for all its pauses.
const TIME_FOR_WORK: Duration = Duration::from_secs(3);
const PART_OF_PAUSE: Duration = Duration::from_millis(10);

/// A new thread gets this time to reach its first wait. Work that it finds there before needs no wake.
const TIME_TO_BEGIN: Duration = Duration::from_millis(10);

/// A thread that releases a lock ends a wait too, but gives no answer.
const FUNCTIONS_OF_LOCKS: [&str; 4] = ["_contended", "raw_mutex::", "raw_rwlock::", "sys::sync::once"];

const HELP: &str = "help: start threads and pools within the node's future, as in `on_tokio_task(async { let pool = Pool::new(); .. })`";

/// How often real threads have woken the event loop of any task node.
static WAKES: AtomicU64 = AtomicU64::new(0);
static ONE_PROBE: Mutex<()> = Mutex::new(());
/// Where real threads have ended waits of the current probe.
static ANSWERS: Mutex<Option<Vec<Backtrace>>> = Mutex::new(None);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A real thread wakes the event loop of a task node. Only for a probe can it tell the run.
pub fn note_real_wake() {
    WAKES.fetch_add(1, Ordering::Relaxed);
}

/// The caller is a real thread that ends a wait of the probe, or is the one that has waited.
pub fn note_answer() {
    if let Some(answers) = lock(&ANSWERS).as_mut().filter(|answers| answers.len() < PAUSES_FOR_ALL) {
        answers.push(Backtrace::force_capture());
    }
}

/// Why a run may depend on a real thread.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    /// One has woken a task node meanwhile, maybe of another run.
    Wake,
    /// A node has woken one, and then blocked.
    Wait,
    /// The run has failed while one lived.
    Failure,
    /// One has gone on by itself, as it does if it polls.
    Sleep,
}

impl Sign {
    /// Of one simulation. A harmless thread can give the last two in every run.
    fn most_probes(self) -> u32 {
        match self {
            Self::Wake | Self::Wait => 8,
            Self::Failure | Self::Sleep => 2,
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
    has_woken: Cell<bool>,
    has_blocked: Cell<bool>,
    /// Only a probe has the rest.
    pauses: Cell<Option<Pauses>>,
    /// The futexes for which it has paused.
    woken: RefCell<OrderedMap<u64, usize>>,
    /// Of [`TIME_FOR_WORK`].
    spent: Cell<Duration>,
    /// What short polls have added up to.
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

    /// A node wakes a real thread. The caller may be `malloc`.
    pub fn note_wake(&self) {
        self.has_woken.set(true);
    }

    /// It blocks right after that.
    pub fn note_block(&self) {
        self.has_blocked.set(true);
    }

    /// Gives the thread that a node has woken at `futex` time for its answer, if the run is a probe. `wait` takes at most the given time, and
    /// returns whether the answer has come. So does this.
    pub fn await_answer(&self, futex: u64, wait: &dyn Fn(Duration) -> bool) -> bool {
        let Some(pauses) = self.pauses.get() else { return false };
        let mut woken = self.woken.borrow_mut();
        if woken.values().sum::<usize>() == PAUSES_FOR_ALL || woken.get(&futex) == Some(&PAUSES_FOR_THREAD) {
            return false;
        }
        *woken.entry(futex).or_default() += 1;

        let mut is_answered = wait(pauses.for_answer);
        while !is_answered && is_any_at_work() && self.spent.get() < TIME_FOR_WORK {
            self.spent.update(|spent| spent + PART_OF_PAUSE);
            is_answered = wait(PART_OF_PAUSE);
        }
        is_answered
    }

    /// After a poll of a task node in a probe, which may have woken a real thread at a `futex`.
    pub fn pause_after_poll(&self, futex: Option<u64>) {
        const SHORTEST: Duration = Duration::from_millis(1);

        // The real thread notes its answer itself.
        let wait = |time| {
            pause(time);
            false
        };
        futex.inspect(|futex| _ = self.await_answer(*futex, &wait));

        self.due.update(|due| due + self.pauses.get().unwrap_or_default().after_poll);
        if self.due.get() >= SHORTEST {
            pause(self.due.take());
        }
    }

    /// At the end of the run, while its nodes still wait.
    pub(super) fn pause_at_end(&self) {
        self.pauses.get().inspect(|pauses| pause(pauses.for_answer));
    }

    pub(super) fn signs(&self) -> Signs {
        let Some((wakes_before, sleeps_before)) = self.counts_before.get() else { return Signs::default() };
        let has_real_threads = self.has_real_threads.get();
        Signs {
            has_real_threads,
            is_woken: WAKES.load(Ordering::Relaxed) > wakes_before,
            has_blocked: self.has_blocked.get(),
            // A thread that gets its work by a wake may have timeouts too, as a writer does that flushes now and then.
            may_be_polled: has_real_threads && sleeps() > sleeps_before && !self.has_woken.get(),
        }
    }
}

/// The [`Contact`] of a run that is over.
#[derive(Copy, Clone, Default)]
pub(super) struct Signs {
    has_real_threads: bool,
    is_woken: bool,
    has_blocked: bool,
    may_be_polled: bool,
}

impl Signs {
    fn strongest(self, is_failure: bool) -> Option<Sign> {
        let all = [
            (self.is_woken, Sign::Wake),
            (self.has_blocked, Sign::Wait),
            (self.has_real_threads && is_failure, Sign::Failure),
            (self.may_be_polled, Sign::Sleep),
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
        probe: &dyn Fn(Pauses) -> (RunReport, Signs),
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
                    self.probe(report, probe);
                }
            });
        }
        self.dependence.get().cloned()
    }

    fn probe(&self, report: &RunReport, probe: &dyn Fn(Pauses) -> (RunReport, Signs)) {
        // Otherwise the work of the probe would queue behind that of earlier runs.
        let mut waited = Duration::ZERO;
        while waited.is_zero() || is_any_at_work() && waited < TIME_FOR_WORK {
            pause(PART_OF_PAUSE);
            waited += PART_OF_PAUSE;
        }

        lock(&ANSWERS).replace(Vec::new());
        let (slow, signs) = probe(Pauses::for_repeat_of(report));
        let answers = lock(&ANSWERS).take().unwrap_or_default();

        let is_answer = |stack: &String| !FUNCTIONS_OF_LOCKS.iter().any(|name| stack.contains(name));
        let course = |report: &RunReport| (report.virtual_ns, report.steps);
        let seed = report.seed;
        let what = if let Some(stack) = answers.iter().map(Backtrace::to_string).find(is_answer) {
            let place = Frames::line_of_caller(&stack).map(|line| format!(", at {line}")).unwrap_or_default();
            format!("a real thread ends the wait of a node in seed {seed}{place}")
        } else if signs.may_be_polled && course(&probe(Pauses::default()).0) != course(&slow) {
            format!("a real thread polls, and seed {seed} takes another course if that thread gets more time")
        } else {
            return;
        };
        self.dependence.get_or_init(|| {
            format!(
                "{what}. A thread that the test or the closure of a node has started belongs to no node: it has your machine's \
                 files, sockets and clock, and no seed repeats it\n  {HELP}"
            )
        });
    }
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
