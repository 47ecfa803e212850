//! Makes `--time` cover the whole command.
//!
//! A search abandons its runs, and then reports. The work before it, such as a build or a pilot run, has nothing to report and can
//! block anywhere, so a timer ends the process.
//!
//! Not here: when each kind of work ends (`sim_runner::overrun`).

use std::sync::OnceLock;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use sim_runner::overrun::{self, Cutoff, TimeLimit};
use sim_runtime::ambient::real_threads::unlisted;

use super::report_files;
use crate::out::print_news;
use crate::status::{Diagnostic, Error, Status, has_find};
use crate::watch;

type Remark = Box<dyn Fn() -> Option<String> + Send + Sync>;
static LAST_REMARK: OnceLock<Remark> = OnceLock::new();

/// Limits the command on this thread until it is dropped.
#[derive(Default)]
pub struct Deadline {
    _limit: Option<TimeLimit>,
    /// The timer of the preparation, which ends when the sender is dropped.
    timer: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Deadline {
    /// Begins the limit, if there is one.
    pub fn begin(time: Option<Duration>) -> Result<Self, Error> {
        let Some(time) = time else { return Ok(Self::default()) };
        let limit = TimeLimit::begin(time, end_process);
        let patience = overrun::time_until(Cutoff::Runs).expect("the limit has begun");

        let (is_preparing, prepared) = channel();
        let (is_starting, started) = channel::<()>();
        let watch = move || {
            drop(is_starting);
            if prepared.recv_timeout(patience) == Err(RecvTimeoutError::Timeout) {
                end_process();
            }
        };
        let timer = unlisted(|| thread::Builder::new().spawn(watch));
        let timer = timer.map_err(|error| Error::System("start a thread", error))?;

        // A thread takes locks while it starts, and the first run may fork this process.
        let _ = started.recv();
        Ok(Self { _limit: Some(limit), timer: Some((is_preparing, timer)) })
    }

    /// From now on, the command keeps to the limit by itself.
    pub fn end_preparation(&mut self) {
        if let Some((is_preparing, timer)) = self.timer.take() {
            drop(is_preparing);
            timer.join().expect("the timer does not panic");
        }
    }
}

/// The time in which new runs may still start, if the command has a limit.
pub(super) fn time_left() -> Option<Duration> {
    overrun::time_until(Cutoff::Search)
}

/// If the time runs out before the search, the line of `remark` says what has taken it.
pub fn explain_late_start(remark: Remark) {
    LAST_REMARK.get_or_init(|| remark);
}

fn end_process() -> ! {
    let (cause, status) = if has_find() {
        let cause = "a run has failed, but `--time` ran out before the report was complete".to_owned();
        print_news(&cause);
        (cause, Status::Failed)
    } else {
        let step = watch::current_step().unwrap_or_else(|| watch::PREPARING.to_owned());
        let cause = format!("`--time` ran out before the search began, while {step}");
        if let Some(remark) = LAST_REMARK.get().and_then(|remark| remark()) {
            print_news(&remark);
        }
        print_news(&format!(
            "not a pass: {cause}\nhelp: if the program is only slow to start, raise `--time`"
        ));
        (cause, Status::NotAPass)
    };

    report_files::note_error(&Diagnostic::new(cause));
    std::process::exit(status as i32)
}
