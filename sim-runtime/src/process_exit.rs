//! The end of the process in the middle of a run: says which seed caused it, and how to run that again.
//!
//! ```text
//!   std::process::exit ──────────► destructor of the thread's world ──┐
//!   abort, _exit, .. ──guard─────► Watcher::ends_process ─────────────┼──► standard error ──► abort
//!   panic that cannot unwind ────► panic hook ────────────────────────┘
//! ```
//!
//! Such a process reports no verdict, and its exit status may even be that of success. So it is aborted instead. The
//! text goes past the capture of the test harness, which would lose it.
//!
//! Not here: runs that hang (`monitor.rs`).

use std::backtrace::Backtrace;
use std::fmt;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use crate::frames::Frames;
use crate::wait_reasons::write_task;
use crate::world::Core;

/// The code that runs now, as reports name it. Allocates nothing.
pub(crate) struct CurrentCode<'a>(pub(crate) &'a Core);

impl fmt::Display for CurrentCode<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let current = self.0.current.get();
        match (current.task, self.0.executor.try_borrow()) {
            (Some(id), Ok(executor)) => write_task(f, executor.tasks.get(id as usize)),
            _ => write!(f, "code outside any task, on behalf of {}", current.owner.node),
        }
    }
}

/// Says why the process ends, and in which run. `details` are indented lines. Allocates nothing.
pub(crate) fn explain(core: &Core, why: fmt::Arguments<'_>, details: &str) {
    // An abort may follow, which explains itself again.
    static IS_EXPLAINED: AtomicBool = AtomicBool::new(false);
    if IS_EXPLAINED.swap(true, Ordering::Relaxed) {
        return;
    }
    let seed = core.seed;
    let started_by = core.progress.as_ref().and_then(|progress| progress.started_by()).unwrap_or("unnamed");
    // There is nobody left to hear of an error.
    let _ = write!(
        io::stderr().lock(),
        "\nerror: the process ends in the middle of a run: {why}\n{details}  in {}\n  \
         seed {seed}, {:.6} s of virtual time, started by thread `{started_by}`\n  \
         reproduce: run this seed alone: SIM_SEED={seed} for a test with the attribute `test`, \
         `run_seed({seed})` elsewhere\n",
        CurrentCode(core),
        core.now_ns.get() as f64 / 1e9,
    );
}

/// Ends the process as failed, because simulated code called `function`, which ends it.
pub(crate) fn end_process(core: &Core, function: &str, is_in_signal_handler: bool) -> ! {
    // A signal handler must not allocate.
    let line = if is_in_signal_handler { None } else { calling_line() };
    let details = line.map(|line| format!("  at {line}\n")).unwrap_or_default();
    explain(core, format_args!("the program called `{function}`"), &details);
    std::process::abort()
}

/// The line of the program that called the function which ends the process.
fn calling_line() -> Option<String> {
    let backtrace = Backtrace::force_capture().to_string();
    // The frames above are libc's and this crate's.
    let of_std = ["std::process::exit", "std::process::abort"];
    let callers = of_std.iter().find_map(|function| backtrace.split_once(function));
    Frames::parse(callers.map_or(&backtrace, |(_, callers)| callers)).program_line()
}
