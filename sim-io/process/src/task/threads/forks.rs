//! Makes a run with threads in a fork, where it has fresh statics and can crash alone.
//!
//! Not here: how a fork is made and watched (`native/fork.rs`).

use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Continuation, Stand};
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
}

/// What a run is asked for, beside its report.
#[derive(Copy, Clone, Default, Debug)]
pub struct Inquiry {
    /// `None` for the run of the seed.
    pub continuation: Option<Continuation>,
    /// For [`Course::stands`].
    pub stacks: Option<Moment>,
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
    hung_after: Duration,
    run: &dyn Fn() -> T,
) -> io::Result<(Ending<T>, Course)> {
    let (ending, progress) = fork::call(Purpose::Run { hung_after }, &mut || {
        INQUIRY.set(inquiry);
        serde_json::to_vec(&(run(), STANDS.take())).expect("it is plain data")
    })?;

    let mut course = Course {
        steps: progress.steps.get(),
        steps_until_rest: progress.steps_until_rest.get(),
        has_switches: progress.has_switches.get(),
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
pub fn report_in_fork<T: Serialize + DeserializeOwned>(report: &dyn Fn() -> T) -> Option<T> {
    match fork::call(Purpose::Report, &mut || serde_json::to_vec(&report()).expect("it is plain data")) {
        Ok((fork::Ending::Returned(bytes), _)) => serde_json::from_slice(&bytes).ok(),
        _ => None,
    }
}
