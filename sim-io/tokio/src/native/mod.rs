//! Runs a tokio runtime in a task node or a process, so that a seed decides all that it does.
//!
//! | module | contents |
//! |---|---|
//! | `order` | drives the scheduler of crate `sim-tasks` for a runtime with one thread |
//! | `gather` | makes tokio offer the tasks that are ready outside its local queue |
//! | `workers` | polls the tasks of a runtime with several threads |
//! | `threads` | the program of a task node with threads |
//! | `jobs` | notices when the program's jobs of `spawn_blocking` overlap |
//! | `budget` | spends the cooperative budget of a task |
//! | `self_test` | tries the layout of tasks, and `order`, before they are used |
//! | `wakers` | our functions in the tables of wakers |
//! | `examined` | reports polls to a run that looks for the cause of a hang |
//! | `paused_clock` | whether tokio's clock is paused |
//! | `hooks` | our functions in the tables of tokio's tasks |
//! | `raw_task` | a reference to a task |
//! | `statics` | tokio's counters |
//! | `signal_pipe` | finds its pipe for signals |
//! | `own_runtimes` | the seeds of the runtimes that a task node builds itself |
//! | `executable` | tokio's symbols and tables in this process |
//! | `libc_calls` | the functions of libc that a task node calls most, and those that change files |
//! | `work` | what the polls of a body cost |
//!
//! Not here: what we assume of tokio's private code (`layout` in crate `sim-tasks`).
#![allow(unsafe_code, reason = "it calls private functions of tokio, and replaces some of libc")]

mod order;
mod gather;
mod workers;
mod threads;
mod jobs;
mod budget;
mod self_test;
mod wakers;
mod examined;
mod paused_clock;
mod hooks;
mod raw_task;
mod statics;
mod signal_pipe;
mod own_runtimes;
mod executable;
mod libc_calls;
mod work;

use std::cell::Cell;
use std::ffi::c_int;
use std::future::{pending, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::thread;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use sim_io::runtime::external::{needs_process, without_watchdog};
use sim_io::runtime::guest;
use sim_io::runtime::tokio_order::{self, Obstacle};
use sim_io::runtime::words::panic_message;
pub(crate) use sim_process::confinement;
use sim_process::fork_hooks::ForkHooks;
use sim_process::task;
pub(crate) use sim_process::task::{Threading, has_refused_thread};
use sim_process::test_environment::TestEnvironment;
use sim_tasks::freedoms::{self, Controls, Freedoms};
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};

use self::executable::Executable;
pub(crate) use self::hooks::let_polls_take_time;
pub(crate) use self::jobs::{has_had_job, have_jobs_overlapped, watch_jobs};
use self::statics::Statics;
pub(crate) use self::threads::prepare_threads;
pub(crate) use self::work::{count_work, poll_body};

type Main<'a> = Pin<&'a mut dyn Future<Output = ()>>;

/// tokio's own name for its threads.
const THREAD_NAME: &str = "tokio-rt-worker";

const CONTROLS: Controls = Controls {
    spend_budget: budget::leave,
    has_paused_clock: paused_clock::is_paused,
    defer: gather::defer_wake,
};

/// [`PREPARED`] is the first to use it.
static EXECUTABLE: LazyLock<Executable> = LazyLock::new(|| Executable::of_process().unwrap_or_default());

/// What this process has found out about its tokio.
struct Prepared {
    statics: Statics,
    can_reorder: bool,
}

static PREPARED: LazyLock<Prepared> = LazyLock::new(|| {
    let prepare = || {
        libc_calls::find_real_functions();
        sim_guard::watch::set_call_hook(libc_calls::answer);
        tokio_order::NAME_OF_CODE.get_or_init(|| sim_debug::future_polled_by);

        let statics = Statics::find();
        budget::measure();
        paused_clock::measure();
        Prepared { statics, can_reorder: self_test::install_hooks() }
    };
    // On another thread, so that the first run has the same thread-locals as later ones.
    let on_new_thread = || thread::scope(|scope| scope.spawn(prepare).join());
    without_watchdog(|| sim_guard::unwatched(on_new_thread)).expect("tokio can build a runtime")
});

/// The filter of a test comes before all constructors, so that it also holds for the threads that they start. Only std's own, which finds the
/// arguments, has a lower number.
#[used]
#[unsafe(link_section = ".init_array.00100")]
static BEFORE_MAIN: extern "C" fn() = {
    extern "C" fn install() {
        if std::env::var_os(confinement::FOLDER_VARIABLE).is_some() {
            // The test reports an error when it begins.
            let _ = confinement::install();
        }
    }
    install
};

inventory::submit! {
    sim_runner::confined::Confinement(confinement::parent_of_runs)
}

inventory::submit! {
    ForkHooks { before_fork, after_fork }
}

fn before_fork() -> Option<[c_int; 2]> {
    LazyLock::force(&PREPARED);
    task::SIGNAL_PIPE.get().copied()
}

fn after_fork() {
    PREPARED.statics.reset();
    own_runtimes::restore();
}

/// That of a node which shares its process with other runs.
pub(crate) const IN_TURNS: Threading = Threading::InTurns { on_start: seed_spawned_thread };

fn seed_spawned_thread() {
    let statics = &PREPARED.statics;
    statics.seeded(|| statics.seed_select_of_futures());
}

/// In a node process.
pub(crate) fn run_in_process(builder: fn() -> Builder, main: LocalBoxFuture<'_, ()>) {
    let mut main = examined::main_future(main);
    let runtime = build(builder().thread_name_fn(|| {
        gather::note_thread();
        THREAD_NAME.to_owned()
    }));
    let _unwinding = sim_process::UnwindingWatch;
    PREPARED.statics.seed_select_of_futures();
    if runtime.handle().runtime_flavor() == RuntimeFlavor::CurrentThread {
        hooks::let_jobs_begin_late();
        return block_on(&runtime, main.as_mut());
    }

    workers::block_on(&runtime, main.as_mut());
}

/// Returns only if `main` does.
pub(crate) async fn run_in_task(
    builder: fn() -> Builder,
    test: Option<Arc<TestEnvironment>>,
    threading: Threading,
    main: LocalBoxFuture<'static, ()>,
) {
    task::refuse_in_task("starts another task node");
    if !PREPARED.statics.can_seed() {
        needs_process(
            "cannot repeat `tokio::select!`: this executable is stripped, or its tokio is not supported",
        );
        return pending().await;
    }

    let main = examined::main_future(main);
    let has_returned = Rc::new(Cell::new(false));
    let flag = has_returned.clone();
    let (host, next_task_id, _turn): (fn(_, _) -> _, _, _) = match threading {
        Threading::Jobs => (host_runtime, PREPARED.statics.next_task_id(), None),
        Threading::InTurns { .. } => {
            own_runtimes::prepare();
            (host_runtime, PREPARED.statics.next_task_id(), None)
        }
        Threading::Any => (threads::host, Some(1), Some(threads::await_turn())),
    };
    let program = move || flag.set(report_panic(|| host(builder, main)) == Some(true));
    task::run(test, next_task_id, threading, Box::new(program)).await;
    if !has_returned.get() {
        pending().await
    }
}

/// The program of a task node. Returns whether `main` has returned.
fn host_runtime(builder: fn() -> Builder, mut main: LocalBoxFuture<'static, ()>) -> bool {
    let statics = &PREPARED.statics;
    let mut builder = statics.seeded(builder);
    builder
        // A new thread costs less than the wait of an idle one, and none is left at a kill.
        .thread_keep_alive(Duration::ZERO)
        // tokio asks for a name just before it starts a thread.
        .thread_name_fn(|| {
            task::permit_thread();
            THREAD_NAME.to_owned()
        })
        .on_thread_start(|| statics.seed_thread(&Handle::current()));
    let runtime = build(&mut builder);
    statics.seed_thread(runtime.handle());

    let has_returned = report_panic(|| block_on(&runtime, main.as_mut())).is_some() && !task::is_killed();

    // Destructors may spawn.
    let entered = runtime.enter();
    drop(main);
    drop(entered);
    hooks::drop_tasks_in_order(runtime, if has_returned { drop } else { Runtime::shutdown_background });
    has_returned
}

fn report_panic<T>(code: impl FnOnce() -> T) -> Option<T> {
    let result = catch_unwind(AssertUnwindSafe(code));
    if let Err(panic) = &result
        && !task::is_killed()
    {
        guest::end_with_panic(panic_message(&**panic));
    }
    result.ok()
}

fn build(builder: &mut Builder) -> Runtime {
    builder.enable_all().build().expect("the simulation has all that a runtime needs")
}

/// Runs a runtime of one thread in the seed's order, until `main` returns or its task node is killed.
fn block_on(runtime: &Runtime, main: Main<'_>) {
    if !PREPARED.can_reorder {
        tokio_order::note_obstacle(Obstacle::NotFound);
    }

    let is_reordered = PREPARED.can_reorder && !task::threads::has_switches();
    let chooser = is_reordered.then(order::Chooser::of_run).flatten();
    let freedoms = chooser.as_ref().and_then(|_| Freedoms::of_run(CONTROLS, true));
    order::with_order(runtime, chooser, freedoms, main, &mut |mut main| {
        let mut is_first_poll = true;
        runtime.block_on(pin!(poll_fn(|cx| {
            if std::mem::take(&mut is_first_poll) {
                task::begin_event_loop(cx.waker());
            }
            if hooks::begin_poll() { main.as_mut().poll(cx) } else { Poll::Ready(()) }
        })));
    });
}

/// See [`crate::keep_task_order`].
pub(crate) fn keep_order() {
    freedoms::renounce();
    order::keep();
    task::threads::end_switches();
    hooks::leave_foreign_runtimes_alone();
}
