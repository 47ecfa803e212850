//! A real process that is dead although the simulator has not killed it.

use sim_runtime::Handle;
use sim_runtime::external::end_run_undecided;
use sim_runtime::verdict::KILLED_FROM_OUTSIDE;

use super::{Ended, Process, Thread};
use crate::abi::Signal;

impl Process {
    /// Linux sends other signals for faults of the program itself. A real SIGKILL comes from outside, and ends the run.
    pub(crate) fn note_death(&self, signal: Signal) {
        if signal.0 == libc::SIGKILL && !self.has_ended() {
            let evidence = format!(
                "process {} of {} got a SIGKILL that the simulation has not sent, so the run says nothing about the program\n  \
                 help: if the machine or the container was out of memory, give it more, or run fewer seeds at once (`--jobs`)",
                self.id.0,
                Handle::current().owner().node,
            );
            self.launch.with_program(|_| end_run_undecided(KILLED_FROM_OUTSIDE, evidence));
            self.launch.has_ended_run.set(true);
        }
        self.end(Ended::Killed(signal.0));
    }
}

impl Thread {
    /// The simulator could not make it go on. Its process ends as by `signal`, unless the reason is that it was dead.
    pub(crate) fn give_up(&self, signal: Signal) {
        match self.real.fatal_signal() {
            Some(real) => self.process.note_death(real),
            None => self.process.end(Ended::Killed(signal.0)),
        }
    }
}
