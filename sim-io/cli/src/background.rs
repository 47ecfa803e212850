//! Work on another thread, which the caller can watch and give up waiting for.
//!
//! A run cannot be ended from outside. One that is given up goes on until the process ends, and its node processes end with it.

use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use sim_runner::interruption::is_overdue;
use sim_runner::overrun::{self, Cutoff};
use sim_runtime::ambient::real_threads::unlisted;

use crate::status::Error;

/// The result of `work`, or `None` if a signal or `--time` leaves no time for it.
pub fn unless_interrupted<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<Option<T>, Error> {
    if is_overdue() {
        return Ok(None);
    }
    let work = Background::start(work)?;
    Ok(work.wait_while(|| !is_overdue()).then(|| work.finish()))
}

/// Work in progress.
pub struct Background<T> {
    thread: JoinHandle<T>,
    /// Closed when the work ends, also by a panic.
    ended: Receiver<()>,
}

impl<T: Send + 'static> Background<T> {
    /// # Errors
    /// If no thread can be started.
    /// Starts `work` on a new thread.
    ///
    pub fn start(work: impl FnOnce() -> T + Send + 'static) -> Result<Self, Error> {
        let (running, ended) = channel();
        let work = move || {
            let _running = running;
            work()
        };
        let thread = unlisted(|| thread::Builder::new().spawn(work));
        Ok(Self { thread: thread.map_err(|error| Error::System("start a thread", error))?, ended })
    }

    /// Waits while `goes_on` says so, which is asked ten times a second, and `--time` allows it.
    /// Returns whether the work has ended.
    pub fn wait_while(&self, mut goes_on: impl FnMut() -> bool) -> bool {
        while self.ended.recv_timeout(Duration::from_millis(100)) == Err(RecvTimeoutError::Timeout) {
            if !goes_on() || overrun::is_past(Cutoff::Saving) {
                return false;
            }
        }
        true
    }

    /// Waits for the result.
    pub fn finish(self) -> T {
        self.thread.join().unwrap_or_else(|payload| resume_unwind(payload))
    }
}
