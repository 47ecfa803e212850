//! Runs an `async fn` with the attribute [`test`](macro@crate::test). Each arrow starts the test again, in a new process:
//!
//! ```text
//!   trial ──asks for no runtime──► plain ──asks for one after all──┐
//!     └──asks for a runtime──► tasks ◄─────────────────────────────┘
//!                                ├──needs a process, or does not repeat──► processes
//!                                └──a seed fails──► alone ──passes───────► processes
//! ```
//!
//! Invariant: a failure is reported only if its seed also fails with fresh statics.

use std::future::{pending, poll_fn};
use std::panic::{AssertUnwindSafe, Location, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use std::{env, mem};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_io::runtime::invariant::AtLimit;
use sim_io::runtime::verdict::NEEDS_PROCESS;
use sim_io::runtime::words::{panic_message, printable};
use sim_io::runtime::{Handle, guest};
use sim_io::{Category, Findings, Invariant, Scenario, Simulation, View};
use sim_runner::alone;
use sim_runner::campaign::FailedRun;
use sim_runner::testing::{self, Outcome, Supervision, Test};
use sim_runner::variables::{self, TokioNode};
pub use tokio::runtime::Builder;

use crate::native;

/// Carries the [`Stage`] into the next process.
const STAGE: &str = "SIM_TOKIO_STAGE";

/// Parts of the messages with which tokio panics without a runtime.
const WITHOUT_RUNTIME: [&str; 2] = ["the context of a Tokio", "outside the Tokio runtime"];

/// The arguments of `#[tokio::test]`.
#[derive(Copy, Clone)]
pub struct Flavor {
    /// It is written in the test's crate, whose features of tokio it may need.
    pub builder: fn() -> Builder,
    pub has_threads: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Stage {
    /// The body runs on our executor, as with `sim_io::test`.
    Plain,
    Tasks,
    /// One seed that has failed after others.
    Alone,
}

impl Stage {
    fn variable(self) -> (&'static str, &'static str) {
        match self {
            Self::Plain => (STAGE, "plain"),
            Self::Tasks => (STAGE, "tasks"),
            Self::Alone => (STAGE, "alone"),
        }
    }

    fn current() -> Option<Self> {
        let value = env::var_os(STAGE)?;
        [Self::Plain, Self::Tasks, Self::Alone].into_iter().find(|stage| value == stage.variable().1)
    }
}

/// Makes the future of a test, whose output is its error.
type Body = Arc<dyn Fn() -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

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
    let kind = testing::valid(variables::tokio_node());
    let builder = flavor.map_or(Builder::new_current_thread as fn() -> Builder, |flavor| flavor.builder);
    let simulation = simulation(test, body.clone(), kind.unwrap_or(TokioNode::Task), builder);

    alone::run(&test.path(), || match (kind, Stage::current(), flavor) {
        (Some(TokioNode::Process), _, _) => simulation.run_as_test(test),
        (Some(TokioNode::Task), stage, _) => run_in_tasks(test, simulation, stage),
        (None, Some(_), _) => run_plain(test, body, place),
        (None, None, Some(Flavor { has_threads: true, .. })) => {
            start_as_processes(test, "its runtime has threads")
        }
        (None, None, flavor) if flavor.is_some() || asks_for_runtime(test, body.clone()) => start_as_tasks(),
        (None, None, _) => alone::start_again(&[Stage::Plain.variable()]),
    });
}

fn start_as_tasks() -> ! {
    alone::start_again(&[TokioNode::Task.variable(), Stage::Tasks.variable()])
}

fn start_as_processes(test: &Test, why: &str) -> ! {
    eprintln!("{}: note: each seed runs as a process, which is slower: {}", test.path(), printable(why));
    alone::start_again(&[TokioNode::Process.variable()])
}

fn lacks_runtime(message: &str) -> bool {
    WITHOUT_RUNTIME.iter().any(|words| message.contains(words))
}

/// Polls the body without a runtime, in a task node. On the real machine, tokio would connect a socket before it misses its runtime.
fn asks_for_runtime(test: &Test, body: Body) -> bool {
    /// For a body that begins by yielding.
    const POLLS: usize = 100;
    static ASKS: AtomicBool = AtomicBool::new(false);

    let trial = move |_| {
        let mut main = body();
        let poll = move || {
            let mut context = Context::from_waker(Waker::noop());
            let polled = catch_unwind(AssertUnwindSafe(|| {
                (0..POLLS).any(|_| main.poll_unpin(&mut context).is_ready())
            }));
            ASKS.store(polled.is_err_and(|panic| lacks_runtime(panic_message(&*panic))), Ordering::Relaxed);
            // Its destructors could panic or block.
            mem::forget(main);
        };
        native::run_confined(readable(), Box::new(poll))
    };
    undisturbed(test).workloads(1, trial).run_seed(1);
    ASKS.load(Ordering::Relaxed)
}

fn run_plain(test: &Test, body: Body, place: &'static Location<'static>) {
    let make = Box::new(move || {
        let main = body();
        // `tokio::select!` needs no runtime.
        async { native::seed_this_thread() }.then(|()| main).boxed_local()
    });
    let before_failure = |run: &FailedRun| {
        if lacks_runtime(&run.first.evidence) {
            start_as_tasks();
        }
    };
    let supervision = Supervision { is_serial: false, before_failure: Some(&before_failure) };
    testing::run_main_seeds(test, make, place, &supervision);
}

/// Without a `stage`, the user has asked for task nodes, and gets no others.
fn run_in_tasks(test: &Test, simulation: Simulation, stage: Option<Stage>) {
    const USES_STATICS: &str = "the test depends on statics, which the seeds of task nodes share";
    let before_failure = |FailedRun { seed, first, .. }: &FailedRun| match first.category {
        _ if stage.is_none() => {}
        _ if first.property == NEEDS_PROCESS => {
            start_as_processes(test, first.evidence.lines().next().unwrap_or_default())
        }
        Category::Nondeterministic => start_as_processes(test, USES_STATICS),
        Category::Hung => start_as_processes(test, "a task never yields, and may wait for a thread"),
        _ if stage == Some(Stage::Tasks) => {
            let seeds = format!("{seed}..{}", seed.saturating_add(1));
            alone::start_again(&[TokioNode::Task.variable(), Stage::Alone.variable(), ("SIM_SEEDS", &seeds)])
        }
        _ => {}
    };

    let supervision = Supervision { is_serial: true, before_failure: Some(&before_failure) };
    simulation.into_core().run_as_supervised_test(test, &supervision);
    if stage == Some(Stage::Alone) {
        start_as_processes(test, USES_STATICS);
    }
}

/// Tests read their fixtures from the folder of their package.
fn readable() -> Vec<PathBuf> {
    vec![PathBuf::from(".")]
}

/// The body as the only node.
#[track_caller]
fn simulation(test: &Test, body: Body, kind: TokioNode, builder: fn() -> Builder) -> Simulation {
    undisturbed(test).workloads(1, move |_| {
        let mut main = with_fatal_failures(body()).boxed_local();
        match kind {
            TokioNode::Task => native::run_in_task(builder, readable(), main).map(Ok).boxed_local(),
            TokioNode::Process => {
                let process = crate::process(move || native::run_in_process(builder, main.as_mut()));
                readable().into_iter().fold(process, |process, path| process.reads(path)).boxed_local()
            }
        }
    })
}

/// A machine as `#[tokio::test]` expects it: without faults or stalls, and the panic of a task is only that task's result.
fn undisturbed(test: &Test) -> Simulation {
    Simulation::new(test.name)
        .duration(Duration::ZERO)
        .survive_panics()
        .configure(|config| {
            config.hold_per_million = 0;
            config.long_hold_per_million = 0;
        })
        .at_phase(|_, _| Handle::current().permit_cancellation(true))
        .observe(|_, world| world.attach(TimeLimit))
}

async fn with_fatal_failures(mut main: LocalBoxFuture<'static, Option<String>>) {
    let poll = |cx: &mut Context<'_>| match catch_unwind(AssertUnwindSafe(|| main.poll_unpin(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    };
    match poll_fn(poll).await {
        Ok(None) => return,
        Ok(Some(error)) => guest::end_with_error(&error),
        Err(panic) => guest::end_with_panic(panic_message(&*panic)),
    }
    pending().await
}

/// Lets a test wait for as long as that costs little. It cannot set a limit, as a simulation can.
struct TimeLimit;

impl Invariant for TimeLimit {
    fn name(&self) -> &'static str {
        "time limit"
    }

    fn concerns(&self, _kind: sim_io::runtime::trace::Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn at_limit(&mut self, view: &View<'_>) -> Option<AtLimit> {
        const MOST_STEPS: u64 = 50_000;
        const LONGEST: Duration = Duration::from_secs(10 * 365 * 86_400);

        let now = Duration::from_nanos(view.now_ns());
        let steps = Handle::current().steps_at_limit();
        Some(if steps < MOST_STEPS && now < LONGEST {
            AtLimit::Extend { until_ns: 2 * view.now_ns() }
        } else {
            AtLimit::Stuck(format!(
                "the test has not ended after {} s of virtual time and {steps} steps",
                now.as_secs()
            ))
        })
    }
}
