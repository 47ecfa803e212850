//! Finds out whether the body of a test needs a tokio runtime, by polling it without one.
//!
//! That happens in a node. On the real machine, the body would write files and connect sockets before tokio misses its runtime.

use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use futures::FutureExt;
use sim_io::Scenario;
use sim_io::runtime::Handle;
use sim_io::runtime::verdict::NEEDS_PROCESS;
use sim_io::runtime::words::panic_message;
use sim_runner::testing::Test;
use sim_runner::variables::TokioNode;
use tokio::runtime::Builder;

use super::node::{Body, readable, simulation, undisturbed};
use crate::native;

/// Parts of the messages with which tokio panics without a runtime.
const WITHOUT_RUNTIME: [&str; 2] = ["the context of a Tokio", "outside the Tokio runtime"];

/// For a body that begins by yielding.
const POLLS: usize = 100;

/// How far a body has come. A process reports it as its exit status.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Reach {
    NeedsRuntime = 80,
    NeedsProcess,
    Passes,
    Fails,
    Waits,
}

pub(super) fn lacks_runtime(message: &str) -> bool {
    WITHOUT_RUNTIME.iter().any(|words| message.contains(words))
}

pub(super) fn in_task(test: &Test, body: &Body) -> Reach {
    let reach = poll_in_task(test, body.clone(), false);

    // A crate that calls `Handle::try_current` fails in its own words.
    let is_cured = || matches!(poll_in_task(test, body.clone(), true), Reach::Passes | Reach::Waits);
    // A body that tests tokio's budget for polls must also be woken by the runtime.
    let passes = || {
        let simulation = simulation(test, body.clone(), TokioNode::Task, Builder::new_current_thread);
        simulation.run_seed(1).findings.first().is_none()
    };
    if reach == Reach::Fails && (is_cured() || passes()) { Reach::NeedsRuntime } else { reach }
}

fn poll_in_task(test: &Test, body: Body, has_runtime: bool) -> Reach {
    let reach = Arc::new(OnceLock::new());
    let slot = reach.clone();
    let node = move |_| {
        let slot = slot.clone();
        let body = body.clone();
        let trial = move || {
            slot.get_or_init(|| poll(&body));
            Handle::current().end_run();
        };
        if has_runtime {
            native::run_in_task(Builder::new_current_thread, readable(), Box::pin(async move { trial() }))
                .boxed_local()
        } else {
            native::run_confined(readable(), Box::new(trial)).boxed_local()
        }
    };

    let failures = undisturbed(test).workloads(1, node).run_seed(1).findings.failures;
    let is_refused = failures.iter().any(|failure| failure.property == NEEDS_PROCESS);
    if is_refused { Reach::NeedsProcess } else { reach.get().copied().unwrap_or(Reach::Waits) }
}

pub(super) fn in_process(test: &Test, body: Body) -> Reach {
    fn exit(reach: Reach) {
        std::process::exit(reach as i32)
    }

    let status = Arc::new(OnceLock::new());
    let slot = status.clone();
    let node = move |_| {
        let slot = slot.clone();
        let body = body.clone();
        let process = crate::process(move || {
            // A destructor may abort before the panic is caught.
            panic::set_hook(Box::new(|info| {
                if lacks_runtime(panic_message(info.payload())) {
                    exit(Reach::NeedsRuntime);
                }
            }));
            exit(poll(&body));
        });
        let process = readable().into_iter().fold(process, |process, path| process.reads(path));
        process.map(move |result| _ = slot.set(result.err().and_then(|error| error.status())))
    };

    undisturbed(test).workloads(1, node).run_seed(1);
    let is_reported = |reach: &Reach| status.get() == Some(&Some(*reach as u8));
    [Reach::NeedsRuntime, Reach::Passes, Reach::Waits].into_iter().find(is_reported).unwrap_or(Reach::Fails)
}

fn poll(body: &Body) -> Reach {
    // It is never dropped, since its destructors could panic or block.
    let main = Box::leak(Box::new(body()));
    let mut context = Context::from_waker(Waker::noop());
    let polls = || (0..POLLS).map(|_| main.poll_unpin(&mut context)).find(Poll::is_ready);

    match catch_unwind(AssertUnwindSafe(polls)) {
        Err(panic) if lacks_runtime(panic_message(&*panic)) => Reach::NeedsRuntime,
        Ok(Some(Poll::Ready(None))) => Reach::Passes,
        Ok(None) => Reach::Waits,
        Ok(Some(_)) | Err(_) => Reach::Fails,
    }
}
