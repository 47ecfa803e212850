//! Sends `SIGTERM` to a program whose node is asked to shut down, and judges how the program ends.

use std::task::{Context, Poll, ready};

use sim_runtime::Handle;
use sim_runtime::external::ExternalProgram;

use super::scheduler::Running;
use crate::abi::{Pid, SigInfo, Signal};
use crate::explanation::Explanation;
use crate::machine::{Ended, diagnosis};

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
        self.status = match ended {
            Ended::Returned(_) => None,
            Ended::Exited(status) => Some(status as u8),
            Ended::Killed(signal) => Some(128 + signal as u8),
        };
        // The status after SIGTERM varies: 0, 1 and 143 are all common.
        let has_obeyed = self.is_terminating
            && matches!(ended, Ended::Returned(None) | Ended::Exited(_) | Ended::Killed(libc::SIGTERM));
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

/// Signals the first process, or the daemons that it has left.
fn terminate(running: &Running) {
    tracing::info!("receives SIGTERM");
    let first = &running.first;
    let info = SigInfo::from_process(Signal(libc::SIGTERM), libc::SI_USER, Pid::INIT);
    for process in running.processes() {
        if process.id == first.id || first.has_ended() && process.parent.get() == Pid::INIT {
            process.send_signal(info);
        }
    }
}
