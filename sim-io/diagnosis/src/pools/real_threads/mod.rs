//! Finds real threads on which task nodes depend, such as those of a pool that the test or the closure of a node has started.
//!
//! A run does not wait for such a thread, so real time decides when its answer comes. But a thread that only receives, as a writer of
//! logs does, is harmless. So a run with a `Sign` is repeated as a *probe*, which pauses to give real threads time. It shows a
//! dependence if a real thread wakes one of its nodes, or if further probes, which hold those threads, agree on another course.
//!
//! The probe of a failure gives those threads as much real time as the run has virtual time, unless they are idle. If that would take
//! too long, the failure is *late*, and stands only if they are idle after the probe.
//!
//! Invariant: a process has one probe at a time.
//! Not here: which threads a test has (`real_threads` in crate `sim-guard`); a node that blocks (`task/real.rs` in crate `sim-process`).

mod contact;
mod known;

use std::backtrace::Backtrace;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use sim_io::simulation::Core;
use sim_ordered::{OrderedMap, OrderedSet};
use sim_runner::isolation::awaiting_other_runs;
use sim_runtime::ambient::real_threads::{EndOfWait, RealThread, await_rest, pause, with_hold};
use sim_runtime::external::{START_THREADS_INSIDE, without_watchdog};
use sim_runtime::frames::Frames;
use sim_runtime::verdict::{Failure, RunReport};

pub use self::contact::Contact;
pub(super) use self::contact::Pauses;
use self::known::Known;
use super::{StartedThreads, note_of_failure};

/// The real time that a probe spends on keeping pace with virtual time.
const LONGEST_PACE: Duration = Duration::from_secs(3);

/// A new thread gets this time to reach its first wait. Work that it finds there before needs no wake.
const TIME_TO_BEGIN: Duration = Duration::from_millis(10);

/// A pool that the test has dropped may not have joined its threads. They get so many times [`TIME_TO_BEGIN`] to end.
const PAUSES_TO_END: u32 = 100;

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
    /// For one [`Kind`] of run. A harmless thread can give all but the first in every run.
    fn most_probes(self) -> u32 {
        match self {
            Self::Wake => 8,
            Self::Failure | Self::Sleep => 2,
            Self::Work => 1,
        }
    }
}

/// How a run has ended.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Pass,
    EarlyFailure,
    /// It came after [`LONGEST_PACE`], or nodes wait for something that may still come.
    LateFailure,
}

impl Outcome {
    fn of(report: &RunReport) -> Self {
        let category = report.findings.category();
        if !category.is_failure() {
            Self::Pass
        } else if category.is_about_progress() || Duration::from_nanos(report.virtual_ns) > LONGEST_PACE {
            Self::LateFailure
        } else {
            Self::EarlyFailure
        }
    }
}

/// Runs that share their probes.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    outcome: Outcome,
    fingerprint: Option<u64>,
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

/// What a probe can show, with its description.
enum Finding {
    /// It concerns all runs.
    Dependence(String),
    /// Real threads may have needed more time. That concerns the failures of one [`Kind`].
    Doubt(String),
}

/// The real threads of one simulation, and what its probes have shown.
pub(super) struct RealThreads {
    /// At first, those that the test had started when it gave the simulation its nodes.
    known: Arc<Known>,
    has_thread_of_test: OnceLock<bool>,
    /// libtest runs no test on the main thread.
    is_of_main: bool,
    /// A thread without the filter that has had its time to end.
    lasting: OnceLock<RealThread>,
    probes: Mutex<Probes>,
    dependence: OnceLock<String>,
}

#[derive(Default)]
struct Probes {
    fingerprints: OrderedSet<u64>,
    counts: OrderedMap<(Sign, Kind), u32>,
    doubts: OrderedMap<Kind, String>,
}

impl Probes {
    fn kind_of(&mut self, report: &RunReport) -> Kind {
        /// A message can differ in each seed. Later failures share their probes, which take seconds.
        const MOST_FINGERPRINTS: usize = 8;

        let fingerprint = report.findings.first().map(Failure::fingerprint);
        if self.fingerprints.len() < MOST_FINGERPRINTS {
            self.fingerprints.extend(fingerprint);
        }
        Kind {
            outcome: Outcome::of(report),
            fingerprint: fingerprint.filter(|it| self.fingerprints.contains(it)),
        }
    }
}

impl Default for RealThreads {
    fn default() -> Self {
        Self {
            known: Arc::new(Known::started_by_caller()),
            has_thread_of_test: OnceLock::new(),
            is_of_main: std::thread::current().name() == Some("main"),
            lasting: OnceLock::new(),
            probes: Mutex::default(),
            dependence: OnceLock::new(),
        }
    }
}

impl RealThreads {
    pub(super) fn add_those_of_caller(&self) {
        self.known.add_those_of_caller();
    }

    /// The first answer stays, so that runs agree.
    fn has_thread_of_test(&self) -> bool {
        *self.has_thread_of_test.get_or_init(|| {
            self.known.observe(&[]) && {
                pause(TIME_TO_BEGIN);
                self.known.observe(&[])
            }
        })
    }

    /// Describes a thread of a test that lives, and lacks the seccomp filter of runs.
    pub(super) fn unconfined_thread(&self) -> Option<String> {
        if self.is_of_main {
            return None;
        }

        let mut thread = self.known.unconfined()?;
        for _ in 0..PAUSES_TO_END {
            if self.lasting.get().is_some_and(|lasting| lasting.lives()) {
                break;
            }
            pause(TIME_TO_BEGIN);
            thread = self.known.unconfined()?;
        }
        self.lasting.get_or_init(|| thread);

        let line =
            thread.start().and_then(|start| without_watchdog(|| Frames::line_of_caller(&start.to_string())));
        let place = line.map(|line| format!(" at {line}")).unwrap_or_default();
        Some(format!("the real thread `{}`{place}", thread.name().escape_debug()))
    }

    /// Why real threads make this run undecided, if they do. `probe` repeats it.
    pub(super) fn evidence(
        &self,
        signs: Signs,
        report: &RunReport,
        probe: &dyn Fn(Pauses) -> RunReport,
    ) -> Option<String> {
        let sign = signs.strongest(report.findings.category().is_failure());
        // Also a run without a probe of its own waits for that of another, which may explain its failure.
        let doubt = sign.and_then(|sign| awaiting_other_runs(|| self.doubt(sign, signs, report, probe)));

        let help = format!("\n  help: {START_THREADS_INSIDE}");
        if let Some(dependence) = self.dependence.get() {
            return Some(format!("{dependence}{help}{}", note_of_failure(report).unwrap_or_default()));
        }
        let (doubt, failure) = doubt.zip(report.findings.first())?;
        Some(format!(
            "{doubt}{help}\n  note: if no node needs a real thread, this failure is true: {}: {}",
            failure.property, failure.evidence
        ))
    }

    /// Makes a probe, unless there have been enough. Returns why failures like this one are in doubt.
    fn doubt(
        &self,
        sign: Sign,
        signs: Signs,
        report: &RunReport,
        probe: &dyn Fn(Pauses) -> RunReport,
    ) -> Option<String> {
        let _alone = lock(&ONE_PROBE);
        let mut probes = lock(&self.probes);
        let kind = probes.kind_of(report);
        let Probes { counts, doubts, .. } = &mut *probes;

        let count = counts.entry((sign, kind)).or_default();
        if self.dependence.get().is_none() && !doubts.contains_key(&kind) && *count < sign.most_probes() {
            *count += 1;
            match self.examine(signs, report, probe)? {
                Finding::Dependence(what) => _ = self.dependence.set(what),
                Finding::Doubt(why) => _ = doubts.insert(kind, why),
            }
        }
        doubts.get(&kind).cloned()
    }

    fn examine(
        &self,
        signs: Signs,
        report: &RunReport,
        probe: &dyn Fn(Pauses) -> RunReport,
    ) -> Option<Finding> {
        // Otherwise the work of the probe would queue behind that of earlier runs.
        pause(TIME_TO_BEGIN);
        let has_backlog = await_rest() == EndOfWait::Timeout;

        lock(&ANSWER).take();
        let slow = probe(Pauses::for_repeat_of(report));
        let answer = lock(&ANSWER).take();
        let seed = report.seed;
        if let Some(answer) = answer {
            let line = Frames::line_of_caller(&answer.to_string());
            let place = line.map(|line| format!(" at {line}")).unwrap_or_default();
            let what = format!("a real thread wakes a node{place}, as a repeat of seed {seed} has shown");
            return Some(Finding::Dependence(what));
        }
        if !signs.has_real_threads {
            return None;
        }

        let of_active_thread = || {
            let name = self.known.active()?.name();
            Some(format!(
                "the real thread `{}` works, sleeps or waits for input, so a node may have needed its answer",
                name.escape_debug()
            ))
        };
        let doubt = match Outcome::of(report) {
            Outcome::Pass => None,
            _ if Outcome::of(&slow) == Outcome::Pass => {
                Some(format!("seed {seed} does not fail if real threads get more time"))
            }
            Outcome::EarlyFailure if !has_backlog => None,
            Outcome::EarlyFailure | Outcome::LateFailure => of_active_thread(),
        };
        if differs_while_held(&slow, probe) {
            return Some(Finding::Dependence(format!(
                "a node depends on a real thread, since seed {seed} takes another course while such threads stand still"
            )));
        }
        doubt.map(Finding::Doubt)
    }
}

/// Whether probes that hold real threads agree on another course than `slow`.
fn differs_while_held(slow: &RunReport, probe: &dyn Fn(Pauses) -> RunReport) -> bool {
    let course = |report: &RunReport| (report.virtual_ns, report.steps, report.findings.category());
    let held = || course(&with_hold(|| probe(Pauses::default())));
    let first = held();
    first != course(slow) && (1..HELD_PROBES).all(|_| held() == first)
}

/// The same simulation, whose runs are probes.
pub(super) fn with_pauses(core: &Core, pauses: Pauses) -> Core {
    core.with_observer(move |world| world.handle().device::<StartedThreads>().contact.make_probe(pauses))
}
