//! Makes a run with threads in a fork, where it has fresh statics and can crash alone.
//!
//! Not here: how a fork is made and watched (`native/fork.rs`).

use std::cell::{Cell, RefCell};
use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Continuation, Delay, Stand};
use crate::native::fork::{self, Purpose};
use crate::signal_names::signal_name;

/// When stacks are taken.
#[derive(Copy, Clone, Debug)]
pub enum Moment {
    /// When this step has chosen its thread. The run ends there.
    Step(u64),
    /// At the end of the run.
    End,
    /// At the end of a run that has used up its work, and without those of the tasks that wait.
    EndOfWork,
    /// At an atomic operation on freed memory. There are two stands: the operation, and then the free.
    UseAfterFree {
        /// Unlike the run of the seed, this one reuses hardly any memory.
        avoids_reuse: bool,
        /// The [`Course::free`] of an equal run. With 0, no stacks are taken.
        free: u64,
    },
}

/// What a run is asked for, beside its report.
#[derive(Copy, Clone, Default, Debug)]
pub struct Inquiry {
    /// `None` for the run of the seed.
    pub continuation: Option<Continuation>,
    /// For [`Course::stands`].
    pub stacks: Option<Moment>,
}

/// How time passes for the threads of a fork. Outside a fork, it is the default.
#[derive(Copy, Clone, Default, Debug)]
pub struct Timing {
    /// Whether it skips ahead while they compute without a rest.
    pub skips_time: bool,
    /// Whether no ready thread is late, whatever the seed.
    pub is_punctual: bool,
}

/// What the threads of a run have done.
#[derive(Clone, Default, Debug)]
pub struct Course {
    /// Their points and waits.
    pub steps: u64,
    /// Those until the last poll of a task had ended.
    pub steps_until_rest: u64,
    /// Whether they could switch at each point.
    pub has_switches: bool,
    /// See [`Timing::skips_time`].
    pub has_skipped_time: bool,
    /// Whether one of them was ready at the end of the run.
    pub ends_busy: bool,
    /// `None` if no thread was late.
    pub delay: Option<Delay>,
    /// The number of the free whose memory a thread has used, which ends a run.
    pub free: Option<u64>,
    /// At the moment of the inquiry.
    pub stands: Vec<Stand>,
}

/// How a fork has ended.
pub enum Ending<T> {
    /// With the result of its function.
    Returned(T),
    /// With the name of a signal, or with an exit status.
    Died(String),
    /// It has made no step for too long.
    Hung,
}

thread_local! {
    /// On the thread of a run in a fork.
    static INQUIRY: Cell<Inquiry> = Cell::default();
    static STANDS: RefCell<Vec<Stand>> = RefCell::default();
}

/// Only a fork sets this.
static TIMING: OnceLock<Timing> = OnceLock::new();

pub(super) fn timing() -> Timing {
    TIMING.get().copied().unwrap_or_default()
}

pub(super) fn inquiry() -> Inquiry {
    INQUIRY.get()
}

pub(super) fn answer(stands: Vec<Stand>) {
    STANDS.set(stands);
}

/// On the thread of a run: has a fork call `run`, which makes that run. It may use nothing on the stack of another thread.
///
/// # Errors
/// If the system cannot fork.
pub fn run_in_fork<T: Serialize + DeserializeOwned>(
    inquiry: Inquiry,
    timing: Timing,
    hung_after: Duration,
    run: &dyn Fn() -> T,
) -> io::Result<(Ending<T>, Course)> {
    let (ending, progress) = fork::call(Purpose::Run { hung_after }, &mut || {
        INQUIRY.set(inquiry);
        TIMING.get_or_init(|| timing);
        serde_json::to_vec(&(run(), STANDS.take())).expect("it is plain data")
    })?;

    let delay = Delay {
        step: progress.step_of_delay.get(),
        thread: progress.late_thread.get(),
        duration_ns: progress.delay_ns.get(),
    };
    let mut course = Course {
        steps: progress.steps.get(),
        steps_until_rest: progress.steps_until_rest.get(),
        has_switches: progress.has_switches.get(),
        has_skipped_time: progress.has_skipped_time.get(),
        ends_busy: progress.ends_busy.get(),
        delay: (delay.duration_ns > 0).then_some(delay),
        free: (progress.free.get() != 0).then(|| progress.free.get()),
        stands: Vec::new(),
    };
    let ending = match ending {
        fork::Ending::Returned(bytes) => {
            let result;
            (result, course.stands) = serde_json::from_slice(&bytes)?;
            Ending::Returned(result)
        }
        fork::Ending::Signal(signal) => Ending::Died(signal_name(signal)),
        fork::Ending::Status(status) => Ending::Died(format!("status {status}")),
        fork::Ending::Hung => Ending::Hung,
    };
    Ok((ending, course))
}

/// While no run is under way: has a fork call `report`, whose first run then has fresh statics. `None` if the fork dies.
pub fn report_in_fork<T: Serialize + DeserializeOwned>(timing: Timing, report: &dyn Fn() -> T) -> Option<T> {
    let mut work = || {
        TIMING.get_or_init(|| timing);
        serde_json::to_vec(&report()).expect("it is plain data")
    };
    match fork::call(Purpose::Report, &mut work) {
        Ok((fork::Ending::Returned(bytes), _)) => serde_json::from_slice(&bytes).ok(),
        _ => None,
    }
}
