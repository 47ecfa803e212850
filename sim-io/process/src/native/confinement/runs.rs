//! Confines only the runs, in a process whose other code is free: that of a plain `#[test]`, or a program with a `main`.
//!
//! ```text
//!   caller ──pthread_create──► the parent, which has the filter ──► the thread of a run, or a worker
//! ```
//!
//! A filter belongs to a thread and its descendants. A new one for each run would take longer than a short seed.
//! The other threads of a test have none, and would do the work of a node on the real machine. So no task node starts beside one.

use std::sync::{LazyLock, OnceLock, mpsc};
use std::{env, process, thread};

use sim_diagnosis::pools::StartedThreads;
use sim_guard::real_threads::{Parent, unlisted};
use sim_guard::unwatched;
use sim_runner::{nested, variables};
use sim_runtime::Handle;
use sim_runtime::cargo::folder_of_tests;
use sim_runtime::export::is_exporting;
use sim_runtime::marks::HELP_IN_EVIDENCE;

use super::{INSTALLED, access, install, supervisor};
use crate::native::fiber::is_fiber;

/// A call for the parent. Its sender waits for `done`.
struct Job {
    create: *mut dyn FnMut(),
    done: mpsc::SyncSender<()>,
}

// SAFETY: `create` only calls `pthread_create`, while its owner waits.
unsafe impl Send for Job {}

struct Queue {
    /// A fork has only a copy of this value.
    process: u32,
    jobs: mpsc::Sender<Job>,
}

/// `None` if runs need no filter of their own. The error says what this machine lacks.
static QUEUE: OnceLock<Option<Result<Queue, String>>> = OnceLock::new();

/// The thread from which runs inherit their filter. The first call starts it.
pub fn parent_of_runs() -> Option<Parent> {
    if is_fiber() || is_exporting() {
        return None;
    }
    unwatched(|| {
        let queue = QUEUE.get_or_init(|| is_needed().then(start_parent)).as_ref()?.as_ref().ok()?;
        (queue.process == process::id()).then_some(call_on_parent as Parent)
    })
}

fn is_needed() -> bool {
    let is_supervised = || INSTALLED.get().is_some() || nested::outer().is_some() || supervisor::is_present();
    variables::is_unconfined() != Ok(true) && !is_supervised()
}

fn start_parent() -> Result<Queue, String> {
    let (jobs, received) = mpsc::channel::<Job>();
    let (sender, installed) = mpsc::sync_channel(1);
    let work = move || {
        let result = install();
        // The supervisor has then started too, and holds no lock that a fork could inherit.
        supervisor::is_present();
        sender.send(result).expect("its starter waits");

        for Job { create, done } in received {
            // SAFETY: the sender of the job keeps the closure until it gets the answer.
            unsafe { (*create)() };
            done.send(()).expect("the sender of the job waits");
        }
    };

    access::change(|_| {});
    let builder = thread::Builder::new().name("confined".to_owned());
    unlisted(|| builder.spawn(work)).expect("the system can start a thread");
    installed.recv().expect("the thread answers")?;
    Ok(Queue { process: process::id(), jobs })
}

fn call_on_parent(create: &mut dyn FnMut()) {
    let Some(Some(Ok(queue))) = QUEUE.get() else { unreachable!("the parent has been started") };
    // SAFETY: this changes only the lifetime, and the closure is not used after this function has returned.
    let create = unsafe { std::mem::transmute::<&mut dyn FnMut(), *mut (dyn FnMut() + 'static)>(create) };

    let (done, answer) = mpsc::sync_channel(1);
    unwatched(|| {
        queue.jobs.send(Job { create, done }).expect("the thread never ends");
        answer.recv().expect("each job has an answer");
    });
}

/// Whether only the threads of runs and their descendants have the filter.
pub(super) fn are_confined_alone() -> bool {
    matches!(QUEUE.get(), Some(Some(Ok(_))))
}

/// Why no task node may start, if this machine cannot confine the runs.
pub(crate) fn obstacle() -> Option<String> {
    let lack = QUEUE.get()?.as_ref()?.as_ref().err()?;
    Some(format!(
        "this machine cannot keep the run from changing real files: {lack}{HELP_IN_EVIDENCE}to do without that protection, set `SIM_UNCONFINED=1`"
    ))
}

/// Why no task node may start, if a test without the attribute has a thread to which that node could give work.
pub(crate) fn obstacle_of_test() -> Option<String> {
    static HAS_TESTS: LazyLock<bool> =
        LazyLock::new(|| env::current_exe().is_ok_and(|executable| folder_of_tests(&executable).is_some()));

    if !are_confined_alone() || !unwatched(|| *HAS_TESTS) {
        return None;
    }
    let thread = unwatched(|| StartedThreads::unconfined_thread(&Handle::current()))?;
    Some(format!(
        "the test has started {thread}. That thread is not confined, so it could change real files for a task node\
         {HELP_IN_EVIDENCE}give the test `#[sim_tokio::test]`, which confines all its threads, or end the thread before the run"
    ))
}
