//! Runs an `async fn` with the attribute [`test`](macro@crate::test). Each arrow starts the test again, in a new process:
//!
//! ```text
//!   trial ──needs no runtime──► plain ──needs one after all──┐
//!     └──needs a runtime──► tasks ◄──────────────────────────┘
//!                             ├──needs a process, crashes, or does not repeat──► processes
//!                             └──a seed fails──► that seed alone ──passes──────► processes
//! ```
//!
//! Invariants: the failure of a task node is reported only if its seed also fails with fresh statics; a test that has crashed does
//! not pass.

mod trial;
mod node;

use std::env;
use std::future::poll_fn;
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_io::Category;
use sim_io::runtime::Handle;
use sim_io::runtime::verdict::{ENDS_ITS_PROCESS, NEEDS_PROCESS, PANIC};
use sim_io::runtime::words::printable;
use sim_runner::campaign::FailedRun;
use sim_runner::testing::{self, Outcome, Supervision, Test};
use sim_runner::variables::{self, TokioNode};
use sim_runner::{alone, should_panic};
pub use tokio::runtime::Builder;
use tokio::task::LocalSet;

use self::node::Body;
use self::trial::Reach;
use crate::native;

/// These carry the [`Stage`] into the next process, and the seed that it is to run alone.
const STAGE: &str = "SIM_TOKIO_STAGE";
const SUSPECT: &str = "SIM_TOKIO_SUSPECT";

const USES_STATICS: &str = "the test depends on statics, which its seeds would share";

const CRASH_IS_UNEXPLAINED: &str = "not a pass: the test crashes in a task node, but in no process
  note: an error in unsafe code can depend on the layout of memory, or on statics that earlier seeds have used
  help: `SIM_TOKIO=task` repeats the crash, also in a debugger, and `SIM_TOKIO=process` runs only processes";

/// Whether the body of this process's test has used tasks or timers of `sim-io`.
static USES_SIMULATOR: AtomicBool = AtomicBool::new(false);

/// The arguments of `#[tokio::test]`.
#[derive(Copy, Clone)]
pub struct Flavor {
    /// It is written in the test's crate, whose features of tokio it may need.
    pub builder: fn() -> Builder,
    pub has_threads: bool,
    pub is_local: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Stage {
    /// The first trial has needed a process.
    SecondTrial,
    /// The body runs on our executor, as with `sim_io::test`.
    Plain,
    /// The same for a body that has passed its trial without any executor, and so can move to processes.
    PlainForNow,
    /// The same for a body that starts threads or programs, for which our executor does not wait.
    PlainWithThreads,
    Tasks,
    /// A task node has ended the test's process. Node processes may show the seed and the stack.
    AfterCrash,
}

impl Stage {
    const ALL: [Self; 6] = [
        Self::SecondTrial,
        Self::PlainWithThreads,
        Self::Plain,
        Self::PlainForNow,
        Self::Tasks,
        Self::AfterCrash,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::SecondTrial => "second trial",
            Self::Plain => "plain",
            Self::PlainForNow => "plain for now",
            Self::PlainWithThreads => "plain with threads",
            Self::Tasks => "tasks",
            Self::AfterCrash => "after a crash",
        }
    }

    fn current() -> Option<Self> {
        let name = env::var_os(STAGE)?;
        Self::ALL.into_iter().find(|stage| name == stage.name())
    }

    fn start(self, suspect: Option<u64>) -> ! {
        let suspect = suspect.map(|seed| seed.to_string()).unwrap_or_default();
        let mut variables = vec![(STAGE, self.name()), (SUSPECT, &suspect)];
        variables.extend((self == Self::Tasks).then_some(TokioNode::Task.variable()));
        alone::start_again(&variables)
    }
}

/// Runs the seeds of a test. `flavor` is `None` if it has none of tokio's arguments.
#[track_caller]
pub fn run<F>(test: &Test, main: fn() -> F, flavor: Option<Flavor>)
where
    F: Future<Output: Outcome> + 'static,
{
    run_body(test, Arc::new(move || main().map(Outcome::error).boxed_local()), flavor);
}

#[track_caller]
fn run_body(test: &Test, body: Body, flavor: Option<Flavor>) {
    let place = Location::caller();
    let body = if flavor.is_some_and(|flavor| flavor.is_local) { with_local_set(body) } else { body };
    let kind = testing::valid(variables::check_for_runs().and(variables::tokio_node()));
    let builder = flavor.map_or(Builder::new_current_thread as fn() -> Builder, |flavor| flavor.builder);
    let simulation =
        node::simulation(test, body.clone(), kind.unwrap_or(TokioNode::Task), builder).into_core();
    let usual = Supervision {
        is_serial: kind == Some(TokioNode::Task),
        is_body: true,
        before_failure: Some(if kind.is_some() { &accept_only_panics } else { &reject_plain_deadlock }),
        only_seed: None,
    };

    alone::run(&test.path(), || match (kind, Stage::current()) {
        (None, None) => first_stage(test, &body, flavor).start(None),
        (None, Some(Stage::SecondTrial)) => second_stage(test, body).start(None),
        (None, Some(stage)) => supervise(test, stage, usual, |supervision| {
            let make = move || run_plain(body()).boxed_local();
            testing::run_main_seeds(test, Box::new(make), place, supervision);
        }),
        (Some(TokioNode::Task), Some(stage)) => {
            alone::start_again_after_crash(&note(test, "a task node has crashed"), &after_crash());
            supervise(test, stage, usual, |supervision| simulation.run_as_supervised_test(test, supervision));
        }
        (Some(TokioNode::Process), Some(Stage::AfterCrash)) => {
            simulation.run_as_supervised_test(test, &usual);
            should_panic::reject();
            testing::end_without_verdict(CRASH_IS_UNEXPLAINED.to_owned());
        }
        // Processes are the last resort, and a user who asks for task nodes gets no others.
        (Some(_), _) => simulation.run_as_supervised_test(test, &usual),
    });
}

/// Lets every task call `spawn_local`, as tokio's `LocalRuntime` does. Our oldest tokio has no stable one.
fn with_local_set(body: Body) -> Body {
    Arc::new(move || {
        let main = body();
        Box::pin(async {
            let tasks = LocalSet::new();
            let _entered = tasks.enter();
            tasks.run_until(main).await
        })
    })
}

/// Runs a body without a runtime.
async fn run_plain(mut main: LocalBoxFuture<'static, Option<String>>) -> Option<String> {
    // `tokio::select!` needs no runtime.
    native::seed_this_thread();

    let world = Handle::current();
    poll_fn(|cx| {
        let poll = main.poll_unpin(cx);
        USES_SIMULATOR.fetch_or(world.now_ns() > 0 || world.spawned_tasks() > 1, Ordering::Relaxed);
        poll
    })
    .await
}

/// Under `#[tokio::test]`, a body that hangs or crashes does not satisfy `#[should_panic]`. Our assertions count as panics.
fn accept_only_panics(run: &FailedRun) {
    if run.first.property != PANIC && run.first.category != Category::Invariant {
        should_panic::reject();
    }
}

/// A body may be written for tokio although it needs no runtime, as one that only uses `tokio::sync`.
fn reject_plain_deadlock(run: &FailedRun) {
    let never_ends = matches!(run.first.category, Category::Stuck | Category::Livelock | Category::Hung);
    if never_ends && !USES_SIMULATOR.load(Ordering::Relaxed) {
        should_panic::reject_unless_named();
    }
}

fn first_stage(test: &Test, body: &Body, flavor: Option<Flavor>) -> Stage {
    match flavor {
        Some(Flavor { has_threads: true, .. }) => start_as_processes(test, "its runtime has threads"),
        Some(_) => Stage::Tasks,
        None => match trial::in_task(test, body) {
            Reach::NeedsRuntime => Stage::Tasks,
            Reach::NeedsProcess => Stage::SecondTrial,
            Reach::Passes => Stage::PlainForNow,
            Reach::Fails | Reach::Waits => Stage::Plain,
        },
    }
}

fn second_stage(test: &Test, body: Body) -> Stage {
    match trial::in_process(test, body) {
        Reach::NeedsRuntime => Stage::Tasks,
        Reach::Passes | Reach::Waits => Stage::PlainWithThreads,
        Reach::Fails | Reach::NeedsProcess => Stage::Plain,
    }
}

/// Calls `run_seeds`, and starts the test again if its failure may be due to this `stage`.
fn supervise(test: &Test, stage: Stage, usual: Supervision<'_>, run_seeds: impl FnOnce(&Supervision<'_>)) {
    let suspect = env::var_os(SUSPECT).and_then(|seed| seed.to_str()?.parse().ok());
    let start_again_if_due = |FailedRun { seed, first, .. }: &FailedRun| match first.category {
        _ if stage != Stage::Tasks && trial::lacks_runtime(&first.evidence) => Stage::Tasks.start(None),
        _ if stage == Stage::Plain => {}
        _ if stage == Stage::PlainWithThreads => start_as_processes(test, "it starts a thread or a program"),
        _ if first.property == NEEDS_PROCESS && first.shape == ENDS_ITS_PROCESS => {
            eprint!("{}", note(test, first.evidence.lines().next().unwrap_or_default()));
            alone::start_again(&after_crash())
        }
        _ if first.property == NEEDS_PROCESS => {
            start_as_processes(test, first.evidence.lines().next().unwrap_or_default())
        }
        Category::Nondeterministic => start_as_processes(test, USES_STATICS),
        Category::Hung if stage == Stage::Tasks => {
            start_as_processes(test, "a task never yields, and may wait for a thread")
        }
        Category::Hung => {}
        _ if suspect.is_none() => stage.start(Some(*seed)),
        _ => {}
    };
    let before_failure = |run: &FailedRun| {
        start_again_if_due(run);
        usual.before_failure.inspect(|see| see(run));
    };

    run_seeds(&Supervision { only_seed: suspect, before_failure: Some(&before_failure), ..usual });
    if suspect.is_some() {
        start_as_processes(test, USES_STATICS);
    }
}

fn after_crash() -> [(&'static str, &'static str); 2] {
    [TokioNode::Process.variable(), (STAGE, Stage::AfterCrash.name())]
}

fn note(test: &Test, why: &str) -> String {
    format!("{}: note: each seed runs as a process, which is slower: {}\n", test.path(), printable(why))
}

fn start_as_processes(test: &Test, why: &str) -> ! {
    eprint!("{}", note(test, why));
    alone::start_again(&[TokioNode::Process.variable()])
}
