//! Sends the stop signal to a program whose node is asked to shut down, and judges how the program ends.

use std::task::{Context, Poll, ready};

use sim_runtime::Handle;
use sim_runtime::external::ExternalProgram;

use super::call_trace;
use super::scheduler::Running;
use crate::abi::{Pid, ROOT, SigInfo, Signal, USER};
use crate::explanation::Explanation;
use crate::machine::{Ended, Launch, Role, diagnosis};

/// A program with the part that a service manager plays for it.
pub(crate) struct Supervised {
    /// `None` when the program has ended.
    running: Option<Running>,
    is_terminating: bool,
    /// As a shell reports it, when the program has ended.
    pub(crate) status: Option<u8>,
}

impl Supervised {
    pub(crate) fn new(running: Running) -> Self {
        running.launch.program.replace(Some(ExternalProgram::register(Handle::current())));
        Self { running: Some(running), is_terminating: false, status: None }
    }

    /// Runs the program, and returns its error. A server that ends on request takes its node down instead, as a kill does: the code
    /// that awaits it must not take it for finished.
    pub(crate) fn poll(&mut self, cx: &Context<'_>) -> Poll<Result<(), Explanation>> {
        let Some(running) = &mut self.running else { return Poll::Pending };
        let launch = running.launch.clone();
        if !self.is_terminating
            && launch.with_program(|program| program.poll_shutdown(cx)) == Some(Poll::Ready(()))
        {
            self.is_terminating = true;
            terminate(running);
        }
        let ended = ready!(running.poll(cx));
        launch.output.borrow_mut().finish();
        call_trace::log_exit(&running.first, &ended);
        self.status = match ended {
            Ended::Returned(_) => None,
            Ended::Exited(status) => Some(status as u8),
            Ended::Killed(signal) => Some(128 + signal as u8),
        };
        if ended == Ended::Killed(libc::SIGABRT) && Handle::current().is_aborting_for_panic() {
            return Poll::Pending;
        }
        // The status after SIGTERM varies: 0, 1 and 143 are all common.
        let has_obeyed = self.is_terminating
            && match ended {
                Ended::Returned(None) | Ended::Exited(_) => true,
                Ended::Returned(Some(_)) => false,
                Ended::Killed(libc::SIGKILL) if has_lost_command(running) => true,
                Ended::Killed(signal) => Signal(signal) == stop_signal(&launch),
            };
        let error = diagnosis::error_of(&ended, &running.machine, &launch).filter(|_| !has_obeyed);
        match launch.program.take() {
            Some(program) if has_obeyed && !program.is_expected_to_end() => {
                self.running = None;
                program.shut_down();
                Poll::Pending
            }
            _ => Poll::Ready(error.map_or(Ok(()), Err)),
        }
    }
}

impl Drop for Supervised {
    fn drop(&mut self) {
        // The machine may keep the launch, and the program holds the world.
        if let Some(running) = &self.running {
            running.launch.program.take();
        }
    }
}

fn stop_signal(launch: &Launch) -> Signal {
    launch.stop_signal.unwrap_or(Signal(libc::SIGTERM))
}

/// Whether the program ran beside the command of a container, whose end has killed it.
fn has_lost_command(running: &Running) -> bool {
    running.launch.role == Role::Ordinary && running.machine.container.has_stopped.get()
}

/// Signals the first process, or the daemons that it has left.
fn terminate(running: &Running) {
    let (first, signal) = (&running.first, stop_signal(&running.launch));
    tracing::info!("receives {signal}");
    // Process 1 ignores SIGKILL only from inside its container.
    if signal == Signal(libc::SIGKILL) {
        return running.processes().for_each(|process| process.end(Ended::Killed(libc::SIGKILL)));
    }
    let user = if running.machine.container.is_in_use.get() { ROOT } else { USER };
    let info = SigInfo::from_process(signal, libc::SI_USER, first.parent.get(), user);
    for process in running.processes() {
        if process.id == first.id || first.has_ended() && process.parent.get() == Pid::INIT {
            process.send_signal(info);
        }
    }
}
