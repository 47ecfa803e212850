//! The simulation around the body of a test.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, TryFutureExt};
use sim_calls::parts::Totals;
use sim_io::runtime::Handle;
use sim_io::runtime::invariant::AtLimit;
use sim_io::simulation::Run;
use sim_io::{Category, Findings, Invariant, Node, Simulation, View};
use sim_process::AttemptReader;
use sim_runner::printed::{Printer, StandardStream};
use sim_runner::testing::{self, Test};
use sim_runner::variables::{self, TokioNode};
use tokio::runtime::Builder;

use super::body::Body;
use super::searches;
use crate::native::{self, Threading};

/// The work for a step of the executor. See `work` in crate `sim-runtime`.
const STEP_COST_OF_TASK: u64 = 6;
const STEP_COST_OF_PROCESS: u64 = 60;

/// The body as the only node of a machine as `#[tokio::test]` expects it: without faults or stalls, and the panic of a task is only
/// that task's result.
pub(super) fn simulation(test: &Test, body: &Arc<Body>, kind: TokioNode, threading: Threading) -> Simulation {
    let limit = testing::valid(variables::work_limit());
    let step_cost = if kind == TokioNode::Task { STEP_COST_OF_TASK } else { STEP_COST_OF_PROCESS };
    native::count_work();

    let of_node = body.clone();
    let of_watch = body.clone();
    let mut simulation = Simulation::new(test.name)
        .duration(Duration::ZERO)
        .survive_panics()
        .configure(|config| {
            config.hold_per_million = 0;
            config.long_hold_per_million = 0;
        })
        .at_phase(|_, _| Handle::current().permit_cancellation(true))
        .observe(move |run, world| world.attach(BodyWatch { body: of_watch.clone(), run: run.clone() }))
        .observe(move |_, world| world.handle().limit_work(limit, step_cost))
        .workloads(1, move |me| start(&me, of_node.clone(), kind, threading))
        .with_place_of_workloads(body.place);

    if let Some((year, month, day)) = body.settings.start_date {
        simulation = simulation.start_date(year, month, day);
    }
    simulation
}

fn start(
    me: &Node,
    body: Arc<Body>,
    kind: TokioNode,
    threading: Threading,
) -> impl Future<Output = Result<(), sim_process::ProcessError>> + use<> {
    me.shared::<OnceCell<AttemptReader>>().get_or_init(AttemptReader::of_current_node);
    let builder =
        body.settings.flavor.map_or(Builder::new_current_thread as fn() -> Builder, |it| it.builder);
    let environment = body.environment.clone();

    match kind {
        TokioNode::Task => {
            native::let_polls_take_time();
            if matches!(threading, Threading::Jobs) {
                native::watch_jobs();
            }
            native::run_in_task(builder, Some(environment), threading, Box::pin(body.in_node()))
                .map(Ok)
                .boxed_local()
        }
        TokioNode::Process => {
            let has_threads = body.settings.flavor.is_some_and(|flavor| flavor.has_threads);
            let printer = Printer::of_run();
            let lines = Rc::new(RefCell::new(String::new()));
            let of_output = lines.clone();
            let on_line = move |line: &str| {
                if let Some(line) = searches::divert(line, &mut of_output.borrow_mut()) {
                    printer.print(StandardStream::Output, format!("{line}\n").as_bytes());
                }
            };

            let of_process = body.clone();
            let main = async move {
                of_process.in_node().await;
                searches::print_lines();
            };
            crate::process(move || native::run_in_process(builder, Box::pin(main)))
                .as_test(&environment)
                .with_threads_of_tokio(has_threads)
                .on_line(on_line)
                .map_ok(move |()| {
                    body.note_searches(Handle::current().seed(), lines.take());
                    fail_if_unfinished();
                })
                .boxed_local()
        }
    }
}

fn fail_if_unfinished() {
    let world = Handle::current();
    if !world.has_passed_test() {
        let evidence = "the process exited with status 0 before the body of the test had ended";
        world.fail(Category::Crash, "the test failed", "", evidence.to_owned());
    }
}

/// Tells the [`Body`] what it has done in a run, and lets it wait for years. It cannot set a limit of time, as a simulation can, and
/// has one of work instead.
struct BodyWatch {
    body: Arc<Body>,
    run: Run,
}

impl Invariant for BodyWatch {
    fn name(&self) -> &'static str {
        "time limit"
    }

    fn concerns(&self, _kind: sim_io::runtime::trace::Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, _view: &View<'_>, _found: &mut Findings) {
        if let Some(attempts) = self.run.shared::<OnceCell<AttemptReader>>().get() {
            self.body.note_attempts(attempts.read());
        }
        self.body.note_searches(Handle::current().seed(), Totals::take_lines());
    }

    fn at_limit(&mut self, view: &View<'_>) -> Option<AtLimit> {
        const LONGEST: Duration = Duration::from_secs(10 * 365 * 86_400);

        let now = Duration::from_nanos(view.now_ns());
        let steps = Handle::current().steps_at_limit();
        Some(if now < LONGEST {
            AtLimit::Extend { until_ns: 2 * view.now_ns() }
        } else {
            let advice = match self.body.settings.flavor {
                Some(flavor) if flavor.starts_paused => "",
                _ => {
                    " (if it needs longer, add `start_paused = true`, or return a `Simulation` with a longer `grace`)"
                }
            };
            let seconds = now.as_secs();
            AtLimit::Stuck(format!(
                "the test has not ended after {seconds} s of virtual time and {steps} steps{advice}"
            ))
        })
    }
}
