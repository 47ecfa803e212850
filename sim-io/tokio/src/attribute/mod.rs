//! Runs a test with the attribute [`test`](macro@crate::test). The body of an `async fn` begins in a task node, and starts again in another
//! kind of node if it needs to.
//!
//! | module | contents |
//! |---|---|
//! | `confined` | the process of a test, which cannot change the real machine |
//! | `folders` | the build folders, and the real folders of which a body gets copies |
//! | `body` | the body with the surroundings of its test, and what it has done |
//! | `node` | the simulation around it |
//! | `stage` | where it runs next |
//! | `threads` | its seeds as forks, if it has threads |
//! | `searches` | the sums of its searches of generated calls |
//! | `unsimulated` | runs it without a node |
//! | `notes` | tells of a file, a server or a date that may have decided the verdict |
//!
//! Invariant: a test that has crashed, or has failed with fresh statics, does not pass.

mod confined;
mod folders;
mod body;
mod node;
mod stage;
#[cfg_attr(not(nodes), path = "no_threads.rs")]
mod threads;
mod searches;
mod unsimulated;
mod notes;

use std::cell::RefCell;
use std::env;
use std::panic::Location;
use std::sync::Arc;

use futures::FutureExt;
use sim_io::runtime::verdict::{ENDS_ITS_PROCESS, NEEDS_PROCESS, PANIC};
use sim_io::runtime::words::printable;
use sim_io::simulation::Core;
use sim_io::{Category, Scenario, Simulation};
use sim_runner::campaign::FailedRun;
use sim_runner::isolation::as_repeat;
use sim_runner::testing::{self, Outcome, Supervision, Test};
use sim_runner::variables::{self, TokioNode};
use sim_runner::{alone, nested, should_panic};
pub use tokio::runtime::Builder;

use self::body::Body;
use self::searches::Searches;
pub(crate) use self::stage::Stage;
use self::stage::{Ending, Reason};
use self::threads::Forked;
use crate::native::{self, Threading};

/// Carries the [`Stage`] into the next process.
pub(crate) const STAGE: &str = "SIM_TOKIO_STAGE";

/// Tells the crate `sim-calls`, which links none of ours, that the body's clock and tasks are simulated.
pub(crate) const IN_NODE: &str = "SIM_TOKIO_IN_NODE";

pub(crate) const CRASH_IS_UNEXPLAINED: &str = "the test crashes in a task node, but in no process
  note: an error in unsafe code can depend on the layout of memory, or on statics that earlier seeds have used
  help: `SIM_TOKIO=task` repeats the crash, also in a debugger, and `SIM_TOKIO=process` runs only processes";

const FAILURE_IS_UNEXPLAINED: &str = "the test fails in a task node with fresh statics, but in no process
  help: `SIM_TOKIO=task` shows the failure, and `SIM_TOKIO=process` runs only processes";

/// What the attribute knows of a body, beside its [`Test`].
#[derive(Copy, Clone)]
pub struct Settings {
    /// `None` if the attribute has no argument that needs a node.
    pub flavor: Option<Flavor>,
    /// The year, the month and the day.
    pub start_date: Option<(i32, u32, u32)>,
    /// What the test has that needs a simulation, such as "`seeds`".
    pub simulated: Option<&'static str>,
    /// Whether the attribute has the argument `seeds`.
    pub names_seeds: bool,
    /// `CARGO_MANIFEST_DIR`.
    pub package_folder: &'static str,
    pub build_folders: BuildFolders,
}

/// `CARGO_TARGET_TMPDIR` and `OUT_DIR`, if cargo has set them.
pub type BuildFolders = [Option<&'static str>; 2];

/// The arguments of `#[tokio::test]`.
#[derive(Copy, Clone)]
pub struct Flavor {
    /// It is written in the test's crate, whose features of tokio it may need.
    pub builder: fn() -> Builder,
    pub has_threads: bool,
    pub is_local: bool,
    pub starts_paused: bool,
}

/// Runs the seeds of a test that returns its simulation.
pub fn run_scenario<S>(test: &Test, scenario: fn() -> S, build_folders: BuildFolders)
where
    S: Scenario + Send + Sync + 'static,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    confined::run(test, build_folders, || testing::run_scenario(test, scenario));
}

/// Runs a test that runs its simulations itself.
pub fn run_once(test: &Test, main: fn(), build_folders: BuildFolders) {
    testing::valid(variables::check_for_runs());
    confined::run(test, build_folders, || testing::run_once(test, main));
}

/// Runs the seeds of an `async fn`.
#[track_caller]
pub fn run<F>(test: &Test, main: fn() -> F, settings: Settings)
where
    F: Future<Output: Outcome> + 'static,
{
    run_body(test, Arc::new(move || main().map(Outcome::error).boxed_local()), settings);
}

#[track_caller]
fn run_body(test: &Test, main: body::Main, settings: Settings) {
    let place = Location::caller();
    let chosen = testing::valid(variables::check_for_runs().and(variables::tokio_node()));

    if let Some(outer) = nested::outer() {
        return unsimulated::run_nested(test, &main, settings, outer);
    }

    // Before the test gets a process of its own, which takes `ptrace`.
    let reason = unsimulated::reason().filter(|_| chosen.is_none());
    if let (Some(reason), None) = (reason, settings.simulated) {
        return unsimulated::run(test, main, settings, place, reason);
    }

    confined::run(test, settings.build_folders, || {
        if let (Some(_), Some(what)) = (reason, settings.simulated)
            && cfg!(nodes)
            && env::var_os(STAGE).is_none()
        {
            eprintln!("{}: note: the body stays in the simulation, which its {what} needs", test.path());
        }

        let body = Body::new(main, settings, place);
        let stage = env::var_os(STAGE).and_then(|name| Stage::named(name.to_str()?));
        let has_threads = settings.flavor.is_some_and(|flavor| flavor.has_threads);
        let stage = match (stage, chosen) {
            (Some(stage), _) => stage,
            (None, Some(TokioNode::Process)) => Stage::Processes,
            (None, _) if has_threads => Stage::Threads,
            (None, _) => Stage::Tasks,
        };
        let stage = if stage.has_threads() { stage_for_threads(test, stage, chosen) } else { stage };
        // A user who asks for one kind of node gets no other.
        Attempt { test, body, stage, may_move: chosen.is_none() }.run();
    });
}

/// Returns why the seeds of `test` cannot be forks.
fn check_for_forks(test: &Test) -> Result<(), &'static str> {
    if test.check_determinism > 0 {
        Err("it has threads and `check_determinism`")
    } else if variables::debug().is_some() {
        Err("it has threads, and `SIM_DEBUG` is set")
    } else {
        Ok(())
    }
}

/// Prepares this process for a `stage` with threads, or returns the stage that takes its place.
fn stage_for_threads(test: &Test, stage: Stage, chosen: Option<TokioNode>) -> Stage {
    match (check_for_forks(test).and_then(|()| threads::prepare(test)), chosen) {
        (Ok(()), _) => stage,
        (Err(why), _) if stage == Stage::RacingJobs => {
            notes::warn_of_jobs(test, why);
            Stage::JobsInTurns
        }
        (Err(why), None) => {
            eprint!("{}", note_of_processes(test, why));
            Stage::Processes
        }
        (Err(why), Some(_)) => {
            should_panic::reject();
            testing::end_without_verdict(format!(
                "not a pass: the test needs a process: {why}\n  help: run it without `SIM_TOKIO=task`"
            ))
        }
    }
}

/// The seeds of a test in one stage.
struct Attempt<'a> {
    test: &'a Test,
    body: Arc<Body>,
    stage: Stage,
    may_move: bool,
}

impl Attempt<'_> {
    fn run(&self) {
        let Self { test, body, stage, may_move } = self;
        let node = self.node();
        let forked = stage.has_threads().then(|| self.forked());
        let searches = RefCell::new(Searches::begin());
        let after_pass = || {
            searches.borrow_mut().add(body.take_searches());
            self.review_pass();
        };
        let supervision = Supervision {
            is_serial: matches!(stage, Stage::Tasks | Stage::Alone(_) | Stage::JobsInTurns),
            only_seed: if let Stage::Alone(seed) = stage { Some(*seed) } else { None },
            affordable_seeds: None,
            is_body: true,
            node: Some(node),
            may_start_again: *may_move,
            after_pass: Some(&after_pass),
            before_failure: Some(&|run| self.review_failure(run, forked.as_ref())),
        };

        #[allow(unsafe_code, reason = "a body inherits the variables of its process")]
        // SAFETY: this process has only one test, whose first run has not begun.
        unsafe {
            env::set_var(IN_NODE, "1");
        }
        if node == TokioNode::Task && forked.is_none() && *may_move {
            let note = note_of_processes(test, "a task node has crashed");
            alone::start_again_after_crash(&note, &[(STAGE, &Stage::AfterCrash.name())]);
        }
        match &forked {
            Some(forked) => forked.run_seeds(test, supervision),
            None => testing::run_supervised_seeds(test, self.core(node), &supervision),
        }

        // Only now, so that these seeds report whatever needs no threads. Their reports say more, and they can be shrunk.
        if *stage == Stage::Tasks && native::have_jobs_overlapped() {
            match check_for_forks(test) {
                Ok(()) => self.start_again_if_due(Ending::PassesWithJobs, ""),
                Err(why) => notes::warn_of_jobs(test, why),
            }
        }

        let unexplained = match stage {
            Stage::AfterCrash => Some(CRASH_IS_UNEXPLAINED),
            Stage::AfterFailure => Some(FAILURE_IS_UNEXPLAINED),
            _ => None,
        };
        if let Some(message) = unexplained {
            should_panic::reject();
            testing::end_without_verdict(format!("not a pass: {message}"));
        }
        searches.borrow().report(test);
        notes::tell_of_copied_files(test, &body.copied_files());
        notes::warn_of_lacking_files(test, &body.lacking_files());
    }

    fn simulation(&self, node: TokioNode) -> Simulation {
        let threading = if self.stage.has_threads() { Threading::Any } else { Threading::Jobs };
        node::simulation(self.test, &self.body, node, threading)
    }

    fn forked(&self) -> Forked {
        // Otherwise each fork would initialise the simulator's statics anew.
        let empty = Body::new(Arc::new(|| async { None }.boxed_local()), self.body.settings, self.body.place);
        let simulation = node::simulation(self.test, &empty, TokioNode::Task, Threading::Any);
        as_repeat(|| simulation.replay(&simulation.timeline(1)));

        Forked::new(self.core(TokioNode::Task), self.body.clone())
    }

    fn core(&self, node: TokioNode) -> Core {
        self.simulation(node).into_core().for_test(self.test)
    }

    fn node(&self) -> TokioNode {
        match self.stage {
            Stage::Tasks | Stage::Alone(_) | Stage::Threads | Stage::RacingJobs | Stage::JobsInTurns => {
                TokioNode::Task
            }
            Stage::Processes | Stage::AfterCrash | Stage::AfterFailure => TokioNode::Process,
        }
    }

    /// After each run that passes.
    fn review_pass(&self) {
        self.start_again_if_due(Ending::Passes, "");

        // The command that reproduces a race has one seed, and the jobs may have overlapped only in others.
        let is_one_seed = matches!(variables::seed(), Ok(Some(_)));
        if is_one_seed && native::has_had_job() && check_for_forks(self.test).is_ok() {
            self.start_again_if_due(Ending::PassesWithJobs, "");
        }
    }

    /// Returns the notes for its report, unless the failure may be due to this stage.
    fn review_failure(&self, run: &FailedRun, forked: Option<&Forked>) -> String {
        let FailedRun { seed, first, .. } = run;
        let is_first_seed = *seed == testing::first_seed(self.test);
        let has_fresh_statics = is_first_seed && self.test.check_determinism == 0;
        let ending = match first.category {
            _ if first.property == NEEDS_PROCESS && first.shape == ENDS_ITS_PROCESS => Ending::EndsItsProcess,
            _ if first.property == NEEDS_PROCESS && native::has_refused_thread() => Ending::StartsThread,
            _ if first.property == NEEDS_PROCESS => Ending::NeedsProcess,
            Category::Nondeterministic => Ending::DoesNotRepeat { seed: *seed, has_fresh_statics },
            Category::Hung if native::has_had_job() => Ending::HangsWithJobs,
            Category::Hung => Ending::Hangs,
            _ => Ending::Fails { seed: *seed, has_fresh_statics },
        };
        let ending = forked.and_then(|forked| forked.ending_of(run)).unwrap_or(ending);
        self.start_again_if_due(ending, first.evidence.lines().next().unwrap_or_default());

        // Under `#[tokio::test]`, a body that hangs or crashes does not satisfy `#[should_panic]`. Our assertions count as panics.
        let is_panic = first.property == PANIC || first.category == Category::Invariant;
        let lacking_files = self.body.lacking_files();
        if !is_panic || notes::is_due_to_lacking_file(first, &lacking_files) || notes::is_due_to_sim_io(first)
        {
            should_panic::reject();
        }
        // With its real server, the body might not panic.
        if self.body.lacks_server() {
            should_panic::reject_unless_named();
        }
        // Not in the report, which a test with `#[should_panic]` does not show.
        notes::tell_of_copied_files(self.test, &self.body.copied_files());

        let may_be_date =
            is_first_seed && first.category == Category::Crash && should_panic::expected().is_none();
        let of_date = may_be_date.then(|| {
            notes::of_date(self.simulation(self.node()), |simulation| match forked {
                Some(_) => Forked::new(simulation.into_core(), self.body.clone()).run_one(*seed),
                None => simulation.run_seed(*seed),
            })
        });
        forked.map(|forked| forked.examine(run)).unwrap_or_default()
            + &notes::of_lacking_files(&lacking_files)
            + if self.body.lacks_server() { notes::OF_LACKING_SERVER } else { "" }
            + if notes::is_due_to_sim_io(first) { notes::OF_SIM_IO } else { "" }
            + &of_date.unwrap_or_default()
    }

    fn start_again_if_due(&self, ending: Ending, evidence: &str) {
        let Some((stage, reason)) = stage::next(self.stage, ending) else { return };
        // With or without threads, it is still a task node.
        if !self.may_move
            && !matches!(reason, Reason::StartsThread | Reason::JobsCannotRace | Reason::JobNeverWaits)
        {
            return;
        }

        let test = self.test;
        let note = match reason {
            Reason::MayUseStatics | Reason::StartsThread => String::new(),
            Reason::JobsCannotRace => {
                notes::warn_of_jobs(test, evidence);
                String::new()
            }
            Reason::DoesNotRepeat => {
                note_of_processes(test, "a seed with threads does not repeat in a task node")
            }
            Reason::UsesStatics => {
                note_of_processes(test, "the test depends on statics, which its seeds would share")
            }
            Reason::JobNeverWaits => format!(
                "{}: note: the test starts again with threads, because a job or a task never waits\n  \
                 help: with `flavor = \"multi_thread\"`, it has them from the start\n",
                test.path()
            ),
            Reason::Refusal => note_of_processes(test, evidence),
            Reason::NeverYields => note_of_processes(test, "a task never yields, and may wait for a thread"),
        };
        eprint!("{note}");
        alone::start_again(&[(STAGE, &stage.name())])
    }
}

fn note_of_processes(test: &Test, why: &str) -> String {
    format!("{}: note: each seed runs as a process, which is slower: {}\n", test.path(), printable(why))
}
