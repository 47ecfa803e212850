//! [`Process`]: the main future of a node that is a process of its own.
//!
//! ```text
//!   poll ──► a woken thread's call ──► Kernel ──answer──► the thread runs ──► its next call ──► ..
//!     └── no thread is woken: `Pending`; their wakers wake the task
//! ```
//!
//! Invariant: while the simulation runs, the process sleeps, and the other way round.

use std::ffi::c_int;
use std::fmt;
use std::io;
use std::mem;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::Command;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use sim_io::simulation::Outcome;
use sim_runner::isolation;
use syscalls::Sysno;

use crate::exec::finish_exec;
use crate::hang::await_process;
use crate::input::Input;
use crate::kernel::{Ended, Kernel, Threads};
use crate::native::grants::{Grants, Program};
use crate::native::policy::Reply;
use crate::native::seccomp::{Answer, SystemCall};
use crate::ptrace::Traced;
use crate::spin::{Observed, await_call, observe, observe_spinning};
use crate::start::{Main, Started, start};

/// Runs `main` as the program of a node, in a process of its own.
///
/// Return the result from the closure that is passed to `Simulation::processes` or `Simulation::workloads`.
pub fn process<T: Outcome>(main: impl FnOnce() -> T + 'static) -> Process {
    Process { state: State::New(Some(Box::new(move || main().error()))), settings: Settings::default() }
}

/// Runs an executable as the program of a node. It can be written in any language.
///
/// Program, arguments, environment variables and working directory are taken from `command`. Its other settings are ignored. The
/// program does not inherit the environment variables of the test, so that runs are the same on every machine.
///
/// The program cannot start other processes. It can replace itself with a program in the system's folders, such as `/usr/bin`, in
/// the `PATH` of `command`, or in a path given to [`Process::reads`].
///
/// ```no_run
/// # use std::process::Command;
/// # use sim_io::simulation::Simulation;
/// Simulation::new("cache").processes(1, |_| sim_process::exec(Command::new("redis-server").args(["--port", "6379"])));
/// ```
pub fn exec(command: &mut Command) -> Process {
    let mut copy = Command::new(command.get_program());
    copy.args(command.get_args()).env_clear();
    copy.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(folder) = command.get_current_dir() {
        copy.current_dir(folder);
    }
    let mut node = process(move || -> io::Result<()> {
        let error = copy.exec();
        let program = copy.get_program().to_string_lossy();
        Err(io::Error::new(error.kind(), format!("cannot start {program}: {error}")))
    });
    node.settings.program = Some(Program::of(command));
    node
}

/// The main future of a node that is a process of its own. Dropping it kills the process.
pub struct Process {
    state: State,
    settings: Settings,
}

#[derive(Default)]
pub(crate) struct Settings {
    /// Real files and folders that the program may read.
    readable: Vec<PathBuf>,
    /// The executable, if the node runs one.
    program: Option<Program>,
    pub(crate) input: Input,
    pub(crate) changes_take_time: bool,
}

impl Process {
    /// Lets the program read and execute the real file at the absolute `path`, or all files in a real folder.
    ///
    /// Otherwise, a program sees only the files on the simulated disk of its node. There, `/tmp` and the home folder exist, and the
    /// home folder is the working directory. Real files cannot be written. If their content differs between two machines, runs may
    /// differ, too. They must not change during a run.
    ///
    /// `path` may be a symbolic link. Links inside the folder are followed, also to files outside it. Real devices, named pipes
    /// and sockets cannot be opened, and the folders of other processes in `/proc` stay hidden.
    ///
    /// ```no_run
    /// # use sim_process::process;
    /// # fn main_of_service() {}
    /// let service = process(main_of_service).reads("/etc/ssl").reads(concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures"));
    /// ```
    ///
    /// Shared libraries, time zones and the program's own executable can always be read. Local time is UTC unless the program sets
    /// `TZ`. `/etc/hosts` contains the names of all nodes.
    #[must_use]
    pub fn reads(mut self, path: impl Into<PathBuf>) -> Self {
        self.settings.readable.push(path.into());
        self
    }

    /// Sets what the program reads from its standard input, line by line. By default, that is empty.
    ///
    /// Each line is an event with the name `stdin` when the program reads it, as `stdout` is for what it prints.
    ///
    /// ```no_run
    /// # use std::process::Command;
    /// let calculator = sim_process::exec(&mut Command::new("bc")).input(["1 + 1", "2 * 3"]);
    /// ```
    #[must_use]
    pub fn input(
        mut self,
        lines: impl IntoIterator<Item: Into<String>, IntoIter: 'static> + 'static,
    ) -> Self {
        self.settings.input = Input::new(lines.into_iter().map(Into::into));
        self
    }

    /// Has each system call that changes a file take a microsecond, so that a crash can come between two of them.
    ///
    /// By default, a program does everything at once until it waits for something, and crashes come while it waits.
    #[must_use]
    pub fn crashes_between_calls(mut self) -> Self {
        self.settings.changes_take_time = true;
        self
    }
}

enum State {
    New(Option<Main>),
    Running(Box<Running>),
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process").finish_non_exhaustive()
    }
}

/// A node process failed: it returned an error, exited with a status other than 0, or was killed by a signal.
pub struct ProcessError(String);

impl fmt::Debug for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ProcessError {}

impl Future for Process {
    type Output = Result<(), ProcessError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let running = match &mut self.state {
            State::Running(running) => running,
            State::New(main) => {
                let main = main.take().expect("a future is not polled after its end");
                let settings = mem::take(&mut self.settings);
                self.state = State::Running(Box::new(Running::start(main, settings)?));
                return self.poll(cx);
            }
        };
        let ended = ready!(running.poll(cx));
        let errors = running.kernel.last_errors();
        let with_errors = |text: String| {
            let text = if errors.is_empty() { text } else { format!("{text}; it printed:\n{errors}") };
            Err(ProcessError(with_help(text, running.kernel.denied_file.as_deref())))
        };
        Poll::Ready(match ended {
            Ended::Returned(None) | Ended::Exited(0) => Ok(()),
            Ended::Returned(Some(error)) => {
                Err(ProcessError(with_help(error, running.kernel.hidden_file.as_deref())))
            }
            Ended::Exited(status) => with_errors(format!("exit status {status}")),
            Ended::Killed(signal) => with_errors(format!("signal {signal}")),
        })
    }
}

fn with_help(error: String, hidden_file: Option<&str>) -> String {
    let Some(path) = hidden_file else { return error };
    format!(
        "{error}; help: {path} exists outside the simulation: to let the node read it, add `.reads({path:?})`"
    )
}

struct Running {
    kernel: Kernel,
    threads: Threads,
    process: Rc<Started>,
}

impl Running {
    fn start(main: Main, settings: Settings) -> Result<Self, ProcessError> {
        let grants =
            Rc::new(sim_guard::unwatched(|| Grants::new(&settings.readable, settings.program.as_ref())));
        let process = sim_guard::unwatched(|| start(main, &grants))
            .map_err(|error| ProcessError(format!("cannot start a node process: {error}")))?;
        let mut threads = Threads::default();
        threads.expect(0);
        Ok(Self {
            kernel: Kernel::new(process.memory(), settings, grants),
            threads,
            process: Rc::new(process),
        })
    }

    fn poll(&mut self, cx: &Context<'_>) -> Poll<Ended> {
        let task = self.threads.process.clone();
        task.task.register(cx.waker());
        task.is_polled.store(true, Ordering::Relaxed);
        await_process(Some(self.process.clone()));
        let ended = self.run();
        await_process(None);
        self.kernel.collect_mapped();
        task.is_polled.store(false, Ordering::Relaxed);
        ended
    }

    fn run(&mut self) -> Poll<Ended> {
        loop {
            if !self.wait_until_all_call() {
                // Something that the kernel does by itself, as at an access to memory that is not there.
                return Poll::Ready(Ended::Killed(libc::SIGKILL));
            }
            let Some(thread) = self.threads.next_woken() else { return Poll::Pending };
            let Some(call) = thread.call else { continue };
            let waker = thread.waker.clone();
            let mut cx = Context::from_waker(&waker);
            let answer = match self.kernel.call(&call, &mut thread.wait, &mut cx) {
                Poll::Pending if thread.is_signalled => self.kernel.interrupt(&call, &thread.wait, &cx),
                Poll::Pending => None,
                Poll::Ready(answer) => Some(answer),
            };
            if answer.is_some() {
                thread.call = None;
            }
            if let Some(signal) = self.kernel.sent.take()
                && let Some(id) = self.kernel.deliver(signal, &self.threads.ids())
            {
                self.threads.signal(id);
            }
            if let Some(ended) = self.kernel.ended.take() {
                return Poll::Ready(ended);
            }
            if let Some(answer) = answer
                && self.finish(&call, answer).is_err()
            {
                return Poll::Ready(Ended::Killed(libc::SIGKILL));
            }
        }
    }

    /// Waits until no thread runs: one does, or two while one of them has just been started. False if the process has ended.
    fn wait_until_all_call(&mut self) -> bool {
        if !self.wait_until_all_stop() {
            return false;
        }
        // What they wait for may have happened.
        for id in self.threads.due_spinning() {
            let spinning = self.threads.get(id).and_then(|thread| thread.spinning.take());
            let Some(spinning) = spinning else { continue };
            let observed = isolation::outside(|| observe_spinning(&self.process, id, spinning));
            if !self.note(id, observed) || !self.wait_until_all_stop() {
                return false;
            }
        }
        true
    }

    /// The same, but those that spin are not looked at again.
    fn wait_until_all_stop(&mut self) -> bool {
        while self.threads.running() > 0 {
            let alone = self.threads.running_alone().map(|thread| thread.id);
            let observed = isolation::outside(|| match alone {
                Some(thread) => observe(&self.process, thread, &self.threads.spinning_at()),
                None => await_call(&self.process),
            });
            if !self.note(alone.unwrap_or_default(), observed) {
                return false;
            }
        }
        true
    }

    /// Notes what thread `id` does, or which one makes a call. False if the process has ended.
    fn note(&mut self, id: c_int, observed: Observed) -> bool {
        match observed {
            Observed::Calls(call) => self.threads.stop(call, self.process.memory()),
            Observed::Spins(spinning) => {
                if let Some(thread) = self.threads.get(id) {
                    thread.spinning = Some(spinning);
                }
            }
            Observed::Runs => {}
            Observed::Ended => return false,
        }
        true
    }

    /// Has `call` return, and its thread go on.
    fn finish(&mut self, call: &SystemCall, answer: Answer) -> io::Result<()> {
        self.kernel.update_clocks();
        let reply = self.process.policy.check(call, answer);
        let reply = reply.unwrap_or_else(|denial| Reply::error(call, self.kernel.report_denial(&denial)));
        match (Sysno::new(call.number as usize), reply.answer()) {
            (Some(Sysno::execve), _) => return self.execute(call, reply),
            (Some(Sysno::exit), _) => {
                let ends_at = self.threads.remove(call.thread);
                self.process.reply(reply);
                self.kernel.thread_ended(ends_at);
                return Ok(());
            }
            (Some(Sysno::clone | Sysno::clone3), Answer::Native) => {
                self.threads.expect(self.kernel.ends_at(call));
            }
            _ => {}
        }
        self.process.reply(reply);
        Ok(())
    }

    /// Has another program begin in the process. Returns when it has, or when the call has failed.
    fn execute(&mut self, call: &SystemCall, reply: Reply) -> io::Result<()> {
        // Every attempt draws, so that the run does not depend on whether the policy or Linux refuses it.
        let mut random = [0; 16];
        rand_core::Rng::fill_bytes(&mut sim_runtime::rng(), &mut random);
        if reply.answer() != Answer::Native {
            self.process.reply(reply);
            return Ok(());
        }
        let thread = Traced::stop(self.process.id, call.thread)?;
        self.process.listener.reply(reply);
        if finish_exec(thread, random)? {
            self.kernel.executed();
            self.threads.keep(call.thread, self.process.id);
        }
        Ok(())
    }
}
