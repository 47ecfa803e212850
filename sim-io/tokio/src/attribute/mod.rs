//! Runs an `async fn` with the attribute [`test`](macro@crate::test). Its body begins in a task node, and starts again elsewhere if it
//! needs to.
//!
//! | module | contents |
//! |---|---|
//! | `folders` | the real folders of which a body gets copies |
//! | `body` | the body with the surroundings of its test, and what it has done |
//! | `node` | the simulation around it |
//! | `stage` | where it runs next |
//! | `unsimulated` | runs it without a node |
//! | `notes` | tells of a file or a date that may have decided the verdict |
//!
//! Invariant: a test that has crashed, or has failed with fresh statics, does not pass.

mod folders;
mod body;
mod node;
mod stage;
mod unsimulated;
mod notes;

use std::env;
use std::panic::Location;
use std::sync::Arc;

use futures::FutureExt;
use sim_io::Category;
use sim_io::runtime::verdict::{ENDS_ITS_PROCESS, NEEDS_PROCESS, PANIC};
use sim_io::runtime::words::printable;
use sim_runner::campaign::FailedRun;
use sim_runner::testing::{self, Outcome, Supervision, Test};
use sim_runner::variables::{self, TokioNode};
use sim_runner::{alone, nested, should_panic};
pub use tokio::runtime::Builder;

use self::body::Body;
use self::stage::{Ending, Reason, Stage};

/// These carry the [`Stage`] into the next process, and whether the body has used its runtime.
const STAGE: &str = "SIM_TOKIO_STAGE";
const USES_RUNTIME: &str = "SIM_TOKIO_USES_RUNTIME";

/// Tells the crate `sim-calls`, which links none of ours, that the body's clock and tasks are simulated.
const IN_NODE: &str = "SIM_TOKIO_IN_NODE";

const CRASH_IS_UNEXPLAINED: &str = "not a pass: the test crashes in a task node, but in no process
  note: an error in unsafe code can depend on the layout of memory, or on statics that earlier seeds have used
  help: `SIM_TOKIO=task` repeats the crash, also in a debugger, and `SIM_TOKIO=process` runs only processes";

const FAILURE_IS_UNEXPLAINED: &str =
    "not a pass: the test fails in a task node with fresh statics, but in no process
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
    /// `CARGO_MANIFEST_DIR`.
    pub package_folder: &'static str,
    /// `CARGO_TARGET_TMPDIR` and `OUT_DIR`, if cargo has set them.
    pub build_folders: [Option<&'static str>; 2],
}

/// The arguments of `#[tokio::test]`.
#[derive(Copy, Clone)]
pub struct Flavor {
    /// It is written in the test's crate, whose features of tokio it may need.
    pub builder: fn() -> Builder,
    pub has_threads: bool,
    pub is_local: bool,
    pub starts_paused: bool,
}

/// Runs the seeds of a test.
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

    alone::run(&test.path(), || {
        if let (Some(_), Some(what)) = (reason, settings.simulated)
            && cfg!(nodes)
            && env::var_os(STAGE).is_none()
        {
            eprintln!("{}: note: the body stays in the simulation, which its {what} needs", test.path());
        }

        let body = Body::new(main, settings, place);
        if settings.flavor.is_some() || env::var_os(USES_RUNTIME).is_some_and(|value| value == "1") {
            body.note_use_of_runtime();
        }

        let stage = env::var_os(STAGE).and_then(|name| Stage::named(name.to_str()?));
        let has_threads = settings.flavor.is_some_and(|flavor| flavor.has_threads);
        let stage = match (stage, chosen) {
            (Some(stage), _) => stage,
            (None, Some(TokioNode::Task)) => Stage::Tasks,
            (None, Some(TokioNode::Process)) => Stage::Processes,
            (None, None) if has_threads => {
                eprint!("{}", note_of_processes(test, "its runtime has threads"));
                Stage::Processes
            }
            (None, None) => Stage::Tasks,
        };
        // A user who asks for one kind of node gets no other.
        Attempt { test, body, stage, may_move: chosen.is_none() }.run();
    });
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
        let supervision = Supervision {
            is_serial: self.node() == Some(TokioNode::Task),
            only_seed: if let Stage::Alone(seed) = stage { Some(*seed) } else { None },
            is_body: true,
            node: self.node(),
            may_start_again: *may_move,
            after_pass: Some(&|| self.start_again_if_due(Ending::Passes, "")),
            before_failure: Some(&|run| self.review_failure(run)),
        };

        let Some(node) = self.node() else {
            let of_runs = body.clone();
            let make = move || of_runs.clone().without_runtime().boxed_local();
            return testing::run_main_seeds(test, Box::new(make), body.place, &supervision);
        };
        #[allow(unsafe_code, reason = "a body inherits the variables of its process")]
        // SAFETY: this process has only one test, whose first run has not begun.
        unsafe {
            env::set_var(IN_NODE, "1");
        }
        if node == TokioNode::Task && *may_move {
            let note = note_of_processes(test, "a task node has crashed");
            alone::start_again_after_crash(&note, &self.variables(&Stage::AfterCrash.name()));
        }
        node::simulation(test, body, node).into_core().run_as_supervised_test(test, &supervision);

        let unexplained = match stage {
            Stage::AfterCrash => Some(CRASH_IS_UNEXPLAINED),
            Stage::AfterFailure => Some(FAILURE_IS_UNEXPLAINED),
            _ => None,
        };
        if let Some(message) = unexplained {
            should_panic::reject();
            testing::end_without_verdict(message.to_owned());
        }
        notes::warn_of_lacking_files(test, &body.lacking_files());
    }

    fn node(&self) -> Option<TokioNode> {
        match self.stage {
            Stage::Tasks | Stage::Alone(_) => Some(TokioNode::Task),
            Stage::Processes | Stage::AfterCrash | Stage::AfterFailure => Some(TokioNode::Process),
            Stage::RealMachine => None,
        }
    }

    /// Returns the notes for its report, unless the failure may be due to this stage.
    fn review_failure(&self, run: &FailedRun) -> String {
        let FailedRun { seed, first, .. } = run;
        let is_first_seed = *seed == testing::first_seed(self.test);
        let has_fresh_statics = is_first_seed && self.test.check_determinism == 0;
        let ending = match first.category {
            _ if first.property == NEEDS_PROCESS && first.shape == ENDS_ITS_PROCESS => Ending::EndsItsProcess,
            _ if first.property == NEEDS_PROCESS => Ending::NeedsProcess,
            Category::Nondeterministic => Ending::DoesNotRepeat { seed: *seed, has_fresh_statics },
            Category::Hung => Ending::Hangs,
            _ => Ending::Fails { seed: *seed, has_fresh_statics },
        };
        self.body.note_failure(first);
        self.start_again_if_due(ending, first.evidence.lines().next().unwrap_or_default());

        let Some(node) = self.node() else {
            self.reject_foreign_deadlock(run);
            return String::new();
        };
        // Under `#[tokio::test]`, a body that hangs or crashes does not satisfy `#[should_panic]`. Our assertions count as panics.
        let is_panic = first.property == PANIC || first.category == Category::Invariant;
        let lacking_files = self.body.lacking_files();
        if !is_panic || notes::is_due_to_lacking_file(first, &lacking_files) {
            should_panic::reject();
        }

        let may_be_date =
            is_first_seed && first.category == Category::Crash && should_panic::expected().is_none();
        let of_date =
            may_be_date.then(|| notes::of_date(node::simulation(self.test, &self.body, node), *seed));
        notes::of_lacking_files(&lacking_files) + &of_date.unwrap_or_default()
    }

    /// On the real machine, a hang satisfies `#[should_panic]` only in a body that is written for `sim-io`.
    fn reject_foreign_deadlock(&self, run: &FailedRun) {
        let never_ends = matches!(run.first.category, Category::Stuck | Category::Livelock | Category::Hung);
        if never_ends && !self.body.conduct().calls_sim_io {
            should_panic::reject_unless_named();
        }
    }

    fn start_again_if_due(&self, ending: Ending, evidence: &str) {
        let conduct = self.body.conduct();
        let Some((stage, reason)) = stage::next(self.stage, ending, conduct).filter(|_| self.may_move) else {
            return;
        };

        let test = self.test;
        let note = match reason {
            Reason::CallsSimIo => note_of_real_machine(test, "it calls `sim-io`"),
            Reason::LacksFileOrServer => note_of_real_machine(
                test,
                "it has failed without a file or a server that the simulation lacks",
            ),
            Reason::MissesRuntime => {
                format!("{}: note: the body returns to a node: it needs a runtime\n", test.path())
            }
            Reason::MayUseStatics => String::new(),
            Reason::UsesStatics => {
                note_of_processes(test, "the test depends on statics, which its seeds would share")
            }
            Reason::Refusal => note_of_processes(test, evidence),
            Reason::NeverYields => note_of_processes(test, "a task never yields, and may wait for a thread"),
        };
        eprint!("{note}");
        alone::start_again(&self.variables(&stage.name()))
    }

    /// The variables of the process for the stage with this name.
    fn variables<'a>(&self, stage: &'a str) -> [(&'a str, &'a str); 2] {
        [(STAGE, stage), (USES_RUNTIME, if self.body.conduct().uses_runtime { "1" } else { "0" })]
    }
}

fn note_of_processes(test: &Test, why: &str) -> String {
    format!("{}: note: each seed runs as a process, which is slower: {}\n", test.path(), printable(why))
}

fn note_of_real_machine(test: &Test, why: &str) -> String {
    format!(
        "{}: note: the body runs with the real files and sockets of this machine: it uses no tokio runtime, and {why}\n",
        test.path()
    )
}
