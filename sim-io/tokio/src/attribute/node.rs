//! The simulation around the body of a test.

use std::future::{pending, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::LocalBoxFuture;
use futures::{FutureExt, TryFutureExt};
use sim_io::runtime::invariant::AtLimit;
use sim_io::runtime::words::panic_message;
use sim_io::runtime::{Handle, guest};
use sim_io::{Category, Findings, Invariant, Simulation, View};
use sim_runner::should_panic;
use sim_runner::testing::Test;
use sim_runner::variables::TokioNode;
use tokio::runtime::Builder;

use crate::native;

/// Makes the future of a test, whose output is its error.
pub(super) type Body = Arc<dyn Fn() -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

/// Tests read their fixtures from the folder of their package.
pub(super) fn readable() -> Vec<PathBuf> {
    vec![PathBuf::from(".")]
}

/// The body as the only node.
#[track_caller]
pub(super) fn simulation(test: &Test, body: Body, kind: TokioNode, builder: fn() -> Builder) -> Simulation {
    let expected_panic = should_panic::expected().unwrap_or_default();
    undisturbed(test).workloads(1, move |_| {
        let mut main = with_fatal_failures(body(), expected_panic).boxed_local();
        match kind {
            TokioNode::Task => {
                native::let_polls_take_time();
                native::run_in_task(builder, readable(), main).map(Ok).boxed_local()
            }
            TokioNode::Process => {
                let process = crate::process(move || native::run_in_process(builder, main.as_mut()));
                let process = readable().into_iter().fold(process, |process, path| process.reads(path));
                process.map_ok(|()| fail_if_unfinished()).boxed_local()
            }
        }
    })
}

/// A machine as `#[tokio::test]` expects it: without faults or stalls, and the panic of a task is only that task's result.
pub(super) fn undisturbed(test: &Test) -> Simulation {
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

fn fail_if_unfinished() {
    let world = Handle::current();
    if !world.has_passed_test() {
        let evidence = "the process exited with status 0 before the body of the test had ended";
        world.fail(Category::Crash, "the test failed", "", evidence.to_owned());
    }
}

/// A panic is reported as such only if it has the text `expected_panic`.
async fn with_fatal_failures(mut main: LocalBoxFuture<'static, Option<String>>, expected_panic: &str) {
    let poll = |cx: &mut Context<'_>| match catch_unwind(AssertUnwindSafe(|| main.poll_unpin(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    };
    match poll_fn(poll).await {
        Ok(None) => return guest::note_pass(),
        Ok(Some(error)) => guest::end_with_error(&error),
        Err(panic) => match panic_message(&*panic) {
            message if message.contains(expected_panic) => guest::end_with_panic(message),
            message => guest::end_with_error(&format!("the panic {message:?}: expected {expected_panic:?}")),
        },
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
                "the test has not ended after {} s of virtual time and {steps} steps \
                 (if it needs longer, add `start_paused = true`, or return a `Simulation` with a longer `grace`)",
                now.as_secs()
            ))
        })
    }
}
