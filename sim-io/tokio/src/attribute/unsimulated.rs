//! Runs a body once, as `#[tokio::test]` does: where nodes cannot run, for `SIM_TOKIO=native`, and under `faultrun test`.
//!
//! A body that turns out to call `sim-io` starts again as under `#[sim_io::test]`, which needs no node.

use std::panic::{AssertUnwindSafe, Location, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use sim_io::runtime::guest::take_lack_of_world;
use sim_runner::campaign::FailedRun;
use sim_runner::nested::Outer;
use sim_runner::refused::print_for_test;
use sim_runner::testing::{self, Supervision, Test};
use sim_runner::{should_panic, variables};
use tokio::runtime::Builder;

use super::Settings;
use super::body::{Main, future_of};

/// Parts of the messages with which tokio panics without a runtime.
const WITHOUT_RUNTIME: [&str; 2] = ["the context of a Tokio", "outside the Tokio runtime"];

/// Why bodies get no node. `None` if they do.
pub(super) fn reason() -> Option<&'static str> {
    #[cfg(nodes)]
    let of_system = None;
    #[cfg(not(nodes))]
    let of_system = Some(concat!("a node needs ", env!("NEEDS")));

    variables::wants_native_tokio().then_some("`SIM_TOKIO=native` asks for that").or(of_system)
}

pub(super) fn run(
    test: &Test,
    main: Main,
    settings: Settings,
    place: &'static Location<'static>,
    reason: &str,
) {
    // A user of Linux expects a simulation, and another C library or processor must not end that silently.
    if cfg!(target_os = "linux") && !variables::wants_native_tokio() {
        testing::end_without_verdict(format!(
            "not a pass: {reason}\n  help: to run the body once with real files and sockets, set `SIM_TOKIO=native`"
        ));
    }

    let Some(result) = run_once(&main, &settings) else {
        return run_on_our_executor(test, main, place, reason);
    };

    print_for_test(
        &test.path(),
        &format!(
            "warning: not covered: all seeds: the body has run once, with real files, sockets and time: {reason}"
        ),
    );
    end_with(result);
}

/// The seeds of the simulation around this process take the place of the test's own.
pub(super) fn run_nested(test: &Test, main: &Main, settings: Settings, outer: &Outer) {
    // `#[should_panic]` asks only for a failure in one seed, and the outer seeds choose the date.
    if should_panic::expected().is_some() || settings.start_date.is_some() {
        return outer.leave_out(&test.path());
    }

    let Some(result) = run_once(main, &settings) else { return outer.leave_out(&test.path()) };
    end_with(result);
}

/// Returns the error of the body, or its panic. `None` if it has failed after a call of `sim-io`.
fn run_once(main: &Main, settings: &Settings) -> Option<thread::Result<Option<String>>> {
    // Other tests run in this process too, so only this thread and those of the runtime count.
    let has_lacked_world = Arc::new(AtomicBool::new(false));
    let of_threads = has_lacked_world.clone();
    let note_thread = move || _ = of_threads.fetch_or(take_lack_of_world(), Ordering::Relaxed);
    take_lack_of_world();

    let builder = settings.flavor.map_or(Builder::new_current_thread as fn() -> Builder, |it| it.builder);
    let runtime =
        builder().enable_all().on_thread_stop(note_thread).build().expect("tokio can build a runtime");
    let result = catch_unwind(AssertUnwindSafe(|| runtime.block_on(future_of(main, settings))));
    // This waits for its threads.
    drop(runtime);

    let has_called_sim_io = take_lack_of_world() || has_lacked_world.load(Ordering::Relaxed);
    (matches!(result, Ok(None)) || !has_called_sim_io).then_some(result)
}

fn end_with(result: thread::Result<Option<String>>) {
    if let Some(error) = result.unwrap_or_else(|panic| resume_unwind(panic)) {
        testing::end_without_verdict(format!("Error: {error}"));
    }
}

fn run_on_our_executor(test: &Test, main: Main, place: &'static Location<'static>, reason: &str) {
    print_for_test(
        &test.path(),
        &format!(
            "note: the body calls `sim-io`, and runs as under `#[sim_io::test]`, with real files and without tokio's runtime: {reason}"
        ),
    );

    let help = |run: &FailedRun| {
        if !WITHOUT_RUNTIME.iter().any(|words| run.first.evidence.contains(words)) {
            return String::new();
        }
        "\n  note: only a node gives a body both `sim-io` and tokio's runtime\
         \n  help: add `seeds = 100` to the attribute, so that the test is ignored where nodes cannot run"
            .to_owned()
    };
    let supervision = Supervision { before_failure: Some(&help), ..Supervision::default() };
    testing::run_main_seeds(test, Box::new(move || main()), place, &supervision);
}
