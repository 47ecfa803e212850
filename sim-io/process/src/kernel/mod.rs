//! The operating system of a node process: answers its system calls from the simulation.
//!
//! ```text
//!   SystemCall ──Kernel::call──► the row of the call in this file ──► module that owns the object ──► Answer, or later
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `clocks` | clocks, and sleeps |
//! | `pace` | how long calls take that do not wait |
//! | `threads` | threads, and which of them goes on |
//! | `futex` | waits of threads for each other: locks, channels, joins |
//! | `descriptors` | numbers of open files, and what they stand for |
//! | `epoll` | `epoll_wait` and `poll` |
//! | `socket_calls` | calls on sockets |
//! | `socket` | TCP and UDP, on `sim_io::net` |
//! | `options` | `setsockopt` and `getsockopt` |
//! | `message` | addresses and messages as C has them |
//! | `signals` | signals that the process sends itself |
//! | `unix` | Unix sockets |
//! | `timer` | `timerfd` |
//! | `limits` | `getrlimit` and `setrlimit` |
//! | `pipe` | pipes, socket pairs, `eventfd` |
//! | `fifo` | named pipes |
//! | `files` | files and folders, on `sim_io::fs` |
//!
//! Invariants: a call takes no virtual time unless it waits, or `pace` says so; a call that is not in the table fails with ENOSYS and
//! is reported by its name.
//! Not here: how calls arrive, and whether the real kernel may run one (`native`).

mod clocks;
mod threads;
mod futex;
mod descriptors;
mod epoll;
mod socket;
mod socket_calls;
mod options;
mod message;
mod pipe;
mod fifo;
mod signals;
mod files;
mod timer;
mod limits;
mod pace;
mod unix;

use std::ffi::c_int;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::LocalBoxFuture;
use sim_io::nemesis::{FAULT_QUERY_BYTES, answer_fault_query};
use sim_io::simulation::Phase;
use sim_runtime::Handle;
use sim_runtime::ambient;
use sim_runtime::time::{Sleep, sleep};
use syscalls::Sysno;

use crate::host_call::HostCall;
use crate::input::Input;
use crate::memory::{Memory, zeroed};
use crate::native::grants::Grants;
use crate::native::policy::{Denial, is_real};
use crate::native::seccomp::{Answer, SystemCall};
use crate::output::Output;
use crate::program::Settings;
use clocks::{monotonic, timespec};
use descriptors::Descriptors;
use fifo::Fifos;
use files::{Files, is_about_locks};
use futex::Futexes;
use limits::Limits;
use pace::Pace;
pub(crate) use signals::Signal;
use signals::interrupted;
pub(crate) use threads::Threads;
use unix::Names;

/// The number of an error.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Errno(pub(crate) c_int);

pub(crate) type Result<T> = std::result::Result<T, Errno>;

impl From<io::Error> for Errno {
    fn from(error: io::Error) -> Self {
        Self(error.raw_os_error().unwrap_or(libc::EIO))
    }
}

/// What a call that waits remembers from one look to the next.
#[derive(Default)]
pub(crate) struct Wait {
    is_begun: bool,
    /// The thread is in the list of those that wait for others.
    is_queued: bool,
    /// Which thread it is, from 0.
    pub(crate) thread: i64,
    timer: Option<Pin<Box<Sleep>>>,
    /// How many bytes a call has written that waits for more room.
    written: u64,
    /// What the call does, where that takes time.
    operation: Option<LocalBoxFuture<'static, Result<i64>>>,
}

impl Wait {
    /// Begins what takes time. The call returns its result.
    fn operate(
        &mut self,
        operation: impl Future<Output = Result<i64>> + 'static,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        self.operation.insert(Box::pin(operation)).as_mut().poll(cx)
    }

    /// Whether `duration` has passed since the first look; never for `None`.
    fn is_over(&mut self, duration: Option<Duration>, cx: &mut Context<'_>) -> bool {
        let Some(duration) = duration else { return false };
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(duration)));
        duration.is_zero() || Future::poll(timer.as_mut(), cx).is_ready()
    }
}

/// How a node process ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Ended {
    /// Its main function returned, with an error or without.
    Returned(Option<String>),
    /// It called `exit` with this status.
    Exited(i32),
    /// A signal ended it.
    Killed(c_int),
}

/// The state of one process.
pub(crate) struct Kernel {
    memory: Memory,
    descriptors: Descriptors,
    files: Files,
    futexes: Futexes,
    /// Unix sockets that have names.
    names: Names,
    limits: Limits,
    fifos: Fifos,
    input: Input,
    output: Output,
    /// For what is read; kept, since it is needed at every call.
    buffer: Vec<u8>,
    /// Where the process reads its clocks, once it has said so.
    clocks_at: Option<u64>,
    /// The global time at which they were set last, and the phase.
    clocks_set: Option<(u64, Phase)>,
    /// A real file that the process has asked for in vain.
    pub(crate) hidden_file: Option<String>,
    /// The last hidden file that it tried to execute, or to open through a link.
    pub(crate) denied_file: Option<String>,
    pub(crate) ended: Option<Ended>,
    /// To be delivered before the call returns that sent it.
    pub(crate) sent: Option<Signal>,
    pace: Pace,
}

impl Kernel {
    pub(crate) fn new(memory: Memory, settings: Settings, grants: Rc<Grants>) -> Self {
        let Settings { input, changes_take_time, .. } = settings;
        Self {
            memory,
            descriptors: Descriptors::default(),
            files: Files::new(grants),
            futexes: Futexes::default(),
            names: Names::default(),
            limits: Limits::default(),
            fifos: Fifos::default(),
            input,
            output: Output::default(),
            buffer: Vec::new(),
            clocks_at: None,
            clocks_set: None,
            hidden_file: None,
            denied_file: None,
            ended: None,
            sent: None,
            pace: Pace::new(changes_take_time),
        }
    }

    /// Looks at a call, for the first time or again. `Pending` means that its thread sleeps; `cx` is woken when another look is
    /// worth it.
    pub(crate) fn call(&mut self, call: &SystemCall, wait: &mut Wait, cx: &mut Context<'_>) -> Poll<Answer> {
        if !wait.is_begun {
            if wait.timer.is_none() {
                const STANDARD_INPUT: u64 = libc::STDIN_FILENO as u64;
                let takes = match (call.number, call.arguments[0]) {
                    (libc::SYS_read, STANDARD_INPUT) => self.input.next_read_takes(),
                    _ => self.pace.time_of(call),
                };
                wait.timer = takes.map(|duration| Box::pin(sleep(duration)));
            }
            if wait.timer.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_pending()) {
                return Poll::Pending;
            }
            (wait.is_begun, wait.timer) = (true, None);
        }
        let answer = match &mut wait.operation {
            Some(operation) => operation.as_mut().poll(cx).map_ok(Answer::Value),
            None => {
                let done = self.dispatch(call, wait, cx);
                self.make_durable(call, done, wait, cx)
            }
        };
        let answer = match answer.is_pending().then(|| self.time_limit(call)).flatten() {
            Some((limit, error)) if wait.is_over(Some(limit), cx) => Poll::Ready(match wait.written {
                0 => Err(error),
                written => Ok(Answer::Value(written as i64)),
            }),
            _ => answer,
        };
        if answer == Poll::Ready(Err(Errno(libc::EPIPE))) {
            self.raise_broken_pipe(call, wait.thread);
        }
        answer.map(|result| result.unwrap_or_else(|Errno(number)| Answer::Error(number)))
    }

    /// Ends a call in which a thread sleeps, since that was signalled. `None` for calls that signals do not end.
    pub(crate) fn interrupt(&mut self, call: &SystemCall, wait: &Wait, cx: &Context<'_>) -> Option<Answer> {
        if wait.operation.is_some() {
            return None;
        }
        self.futexes.forget(cx.waker());
        Some(if wait.written > 0 { Answer::Value(wait.written as i64) } else { interrupted(call) })
    }

    fn dispatch(&mut self, call: &SystemCall, wait: &mut Wait, cx: &mut Context<'_>) -> Poll<Result<Answer>> {
        let [a, b, c, d, e, f] = call.arguments;
        let fd = a as c_int;
        if let Some(message) = HostCall::of(call) {
            return Poll::Ready(self.host_call(message, call).map(Answer::Value));
        }
        let Some(number) = Sysno::new(call.number as usize) else {
            return Poll::Ready(self.refuse(&format!("number {}", call.number)).map(Answer::Value));
        };
        let done = |result: Result<i64>| Poll::Ready(result.map(Answer::Value));
        let after = |result: Poll<Result<i64>>| result.map_ok(Answer::Value);
        match number {
            // Descriptors.
            Sysno::read
            | Sysno::readv
            | Sysno::pread64
            | Sysno::preadv
            | Sysno::lseek
            | Sysno::fstat
            | Sysno::fstatfs
            | Sysno::getdents64
            | Sysno::fadvise64
                if is_real(fd) =>
            {
                Poll::Ready(Ok(Answer::Native))
            }
            Sysno::mmap if is_real(e as c_int) => Poll::Ready(Ok(Answer::Native)),
            Sysno::read => after(self.read(fd, b, c, cx)),
            Sysno::write => after(self.write_whole(fd, (b, c), 0, wait, cx)),
            Sysno::readv => after(self.read_vectored(fd, b, c, cx)),
            Sysno::writev => after(self.write_vectored(fd, b, c, cx)),
            Sysno::close => self.close(fd),
            Sysno::fcntl if is_about_locks(b as c_int) => after(self.lock_range(fd, b as c_int, c, cx)),
            Sysno::fcntl => self.fcntl(fd, b as c_int, c),
            Sysno::ioctl => done(self.ioctl(fd, b, c)),
            Sysno::dup => done(self.descriptors.duplicate(fd, 0, 0).map(i64::from)),
            Sysno::eventfd2 => done(self.eventfd(a, b as c_int)),
            Sysno::timerfd_create => done(self.timerfd_create(a as libc::clockid_t, b as c_int)),
            Sysno::timerfd_settime => done(self.timerfd_settime(fd, b as c_int, c, d)),
            Sysno::timerfd_gettime => done(self.timerfd_settime(fd, 0, 0, b)),
            #[cfg(target_arch = "x86_64")]
            Sysno::pipe => done(self.pipe(a, 0)),
            Sysno::pipe2 => done(self.pipe(a, b as c_int)),

            // Readiness.
            #[cfg(target_arch = "x86_64")]
            Sysno::epoll_create => done(self.epoll_create(0)),
            Sysno::epoll_create1 => done(self.epoll_create(a as c_int)),
            Sysno::epoll_ctl => done(self.epoll_ctl(fd, b as c_int, c as c_int, d)),
            #[cfg(target_arch = "x86_64")]
            Sysno::epoll_wait => after(self.epoll_wait(fd, b, c as usize, d as c_int, wait, cx)),
            Sysno::epoll_pwait => after(self.epoll_wait(fd, b, c as usize, d as c_int, wait, cx)),
            #[cfg(target_arch = "x86_64")]
            Sysno::poll => {
                let timeout = u64::try_from(c as c_int).ok().map(Duration::from_millis);
                after(self.poll(a, b as usize, timeout, wait, cx))
            }
            Sysno::ppoll => after(self.poll(a, b as usize, self.optional_time(c)?, wait, cx)),

            // Sockets.
            Sysno::socket => done(self.socket(a as c_int, b as c_int)),
            Sysno::socketpair => done(self.socketpair(a as c_int, b as c_int, d)),
            Sysno::bind => done(self.bind(fd, b, c)),
            Sysno::listen => done(self.listen(fd)),
            Sysno::accept => after(self.accept(fd, b, c, 0, cx)),
            Sysno::accept4 => after(self.accept(fd, b, c, d as c_int, cx)),
            Sysno::connect => after(self.connect(fd, b, c, cx)),
            Sysno::getsockname => done(self.socket_name(fd, b, c, false)),
            Sysno::getpeername => done(self.socket_name(fd, b, c, true)),
            Sysno::getsockopt => done(self.socket_option(fd, b as c_int, c as c_int, d, e)),
            Sysno::setsockopt => done(self.set_socket_option(fd, b as c_int, c as c_int, d, e)),
            Sysno::shutdown => done(self.shutdown(fd, b as c_int)),
            Sysno::sendto if e == 0 => after(self.write_whole(fd, (b, c), d as c_int, wait, cx)),
            Sysno::sendto => after(self.send_to(fd, b, c, d as c_int, e, f, cx)),
            Sysno::recvfrom => after(self.receive_from(fd, b, c, d as c_int, e, f, cx)),
            Sysno::sendmsg => after(self.send_message(fd, b, c as c_int, cx)),
            Sysno::recvmsg => after(self.receive_message(fd, b, c as c_int, cx)),
            Sysno::sendmmsg => after(self.send_messages(fd, b, c as usize, d as c_int, cx)),
            Sysno::recvmmsg => after(self.receive_messages(fd, b, c as usize, d as c_int, cx)),

            // Threads.
            Sysno::futex => after(self.futex(a, b as c_int, c as u32, d, e, f as u32, wait, cx)),
            Sysno::sched_yield => done(Ok(0)),
            Sysno::set_robust_list => Poll::Ready(Ok(Answer::Native)),
            Sysno::sched_getaffinity => done(self.processors(b, c)),
            Sysno::sched_setaffinity => done(Ok(0)),

            // Time.
            Sysno::nanosleep => after(self.sleep(a, None, wait, cx)),
            Sysno::clock_nanosleep => {
                let absolute = (b as c_int == libc::TIMER_ABSTIME).then_some(a as libc::clockid_t);
                after(self.sleep(c, absolute, wait, cx))
            }
            Sysno::clock_gettime => done(self.clock_gettime(a as libc::clockid_t, b)),
            Sysno::clock_getres => done(self.memory.put(b, timespec(Duration::from_nanos(1))).map(|()| 0)),
            Sysno::gettimeofday => done(self.gettimeofday(a)),
            #[cfg(target_arch = "x86_64")]
            Sysno::time => done(self.time(a)),

            // The process.
            Sysno::execve => Poll::Ready(Ok(Answer::Native)),
            Sysno::getpid => done(Ok(PROCESS_ID)),
            // Only the first thread calls the second one. Nobody waits for its end.
            Sysno::gettid | Sysno::set_tid_address => done(Ok(PROCESS_ID + wait.thread)),
            Sysno::getppid => done(Ok(1)),
            Sysno::wait4 | Sysno::waitid => done(Err(Errno(libc::ECHILD))),
            Sysno::getrandom => done(self.random(a, b, c)),
            Sysno::uname => Poll::Ready(Ok(Answer::Native)),
            // The filter lets the harmless options of these two pass.
            Sysno::prctl => done(self.prctl(a as c_int)),
            Sysno::madvise => done(self.refuse_option(&format!("madvise, advice {}", c as c_int))),
            Sysno::prlimit64 => done(self.limit(b as u32, c, d)),
            #[cfg(target_arch = "x86_64")]
            Sysno::getrlimit => done(self.limit(a as u32, 0, b)),
            #[cfg(target_arch = "x86_64")]
            Sysno::setrlimit => done(self.limit(a as u32, b, 0)),
            Sysno::sysinfo => done(self.sysinfo(a)),
            Sysno::getrusage => done(self.memory.put_all(b, &[0_u8; size_of::<libc::rusage>()]).map(|()| 0)),
            Sysno::exit_group => self.end(Ended::Exited(a as i32)),
            Sysno::kill => done(self.signal((a as c_int).into(), None, b as c_int)),
            Sysno::tkill => done(self.signal(PROCESS_ID, Some(a as i64), b as c_int)),
            Sysno::tgkill => done(self.signal(a as i64, Some(b as i64), c as c_int)),
            // One thread less or more: see `Threads`.
            Sysno::exit => Poll::Ready(Ok(Answer::Native)),
            Sysno::clone | Sysno::clone3 => Poll::Ready(self.clone_call(call)),

            Sysno::getuid | Sysno::geteuid | Sysno::getgid | Sysno::getegid => done(Ok(USER)),

            _ => self.call_on_files(number, call, wait, cx),
        }
    }

    /// Another program has begun in the process.
    pub(crate) fn executed(&mut self) {
        self.clocks_at = None;
        self.futexes = Futexes::default();
        self.descriptors.execute();
        self.forget_mapped();
    }

    /// The process ends in this call. Nothing of it runs any more.
    fn end(&mut self, how: Ended) -> Poll<Result<Answer>> {
        self.ended.get_or_insert(how);
        Poll::Pending
    }

    /// Only threads are started, no processes.
    fn clone_call(&self, call: &SystemCall) -> Result<Answer> {
        let [flags, ..] = call.arguments;
        let flags = if call.number == libc::SYS_clone3 { self.memory.get::<u64>(flags)? } else { flags };
        if flags & libc::CLONE_THREAD as u64 == 0 {
            return self.refuse("clone, for another process").map(Answer::Value);
        }
        Ok(Answer::Native)
    }

    /// Where the real kernel writes 0 at the end of the thread that `call` starts.
    pub(crate) fn ends_at(&self, call: &SystemCall) -> u64 {
        let [arguments, _, _, fourth, fifth, _] = call.arguments;
        match call.number {
            libc::SYS_clone3 => {
                self.memory.get::<libc::clone_args>(arguments).map_or(0, |arguments| arguments.child_tid)
            }
            _ if cfg!(target_arch = "x86_64") => fourth,
            _ => fifth,
        }
    }

    /// The reading buffer, with `len` bytes of anything.
    fn take_buffer(&mut self, len: usize) -> Vec<u8> {
        let mut buffer = std::mem::take(&mut self.buffer);
        buffer.resize(len, 0);
        buffer
    }

    /// A call that this kernel does not have.
    fn refuse(&self, name: &str) -> Result<i64> {
        Handle::current().count("system calls that are not supported", 1);
        tracing::warn!(call = name, "a system call is not supported");
        Err(Errno(libc::ENOSYS))
    }

    /// The same for an option, with the error of a Linux that does not have it.
    fn refuse_option(&self, name: &str) -> Result<i64> {
        self.refuse(name).map_err(|_| Errno(libc::EINVAL))
    }

    /// Records that the policy has denied a call, and returns the error of that call.
    pub(crate) fn report_denial(&mut self, denial: &Denial) -> Errno {
        match denial {
            Denial::Fails(_) => {}
            Denial::Hidden(path) => {
                self.denied_file = Some(path.to_string_lossy().into_owned());
                self.hidden_file.clone_from(&self.denied_file);
            }
            Denial::Unlisted(name) => drop(self.refuse(name)),
        }
        denial.errno()
    }

    fn prctl(&self, option: c_int) -> Result<i64> {
        match option {
            // In a node, no parent ends, no core is dumped and no debugger attaches.
            libc::PR_SET_PDEATHSIG | libc::PR_SET_DUMPABLE | libc::PR_SET_PTRACER => Ok(0),
            _ => self.refuse_option(&format!("prctl, option {option}")),
        }
    }

    /// A message from our own code in the process.
    fn host_call(&mut self, message: HostCall, call: &SystemCall) -> Result<i64> {
        let [_, address, len, ..] = call.arguments;
        match message {
            HostCall::Clocks => self.clocks_at = Some(address),
            HostCall::Exported => {
                let exported = serde_json::from_slice(&self.memory.bytes(address, len as usize)?);
                Handle::current().import(exported.map_err(|_| Errno(libc::EINVAL))?);
            }
            HostCall::Fault => {
                let answer = answer_fault_query(&self.memory.bytes(address, FAULT_QUERY_BYTES)?);
                self.memory.write(address, &answer.ok_or(Errno(libc::EINVAL))?)?;
            }
            HostCall::Returned => {
                let error = self.memory.bytes(address, len as usize)?;
                let error = (!error.is_empty()).then(|| String::from_utf8_lossy(&error).into_owned());
                self.ended = Some(Ended::Returned(error));
            }
            // It has waited for a clock: see `time_of`. Nobody has asked for a stack.
            HostCall::Busy | HostCall::Stack => {}
        }
        Ok(0)
    }

    /// A machine with 8 GB of memory, most of which is free.
    fn sysinfo(&self, to: u64) -> Result<i64> {
        const GB: u64 = 1 << 30;
        let mut facts = zeroed::<libc::sysinfo>();
        (facts.uptime, facts.procs, facts.mem_unit) = (monotonic().as_secs() as _, 1, 1);
        (facts.totalram, facts.freeram) = (8 * GB, 6 * GB);
        self.memory.put(to, facts).map(|()| 0)
    }

    /// The last lines that the process has printed as errors.
    pub(crate) fn last_errors(&self) -> String {
        self.output.last_errors()
    }

    fn random(&self, to: u64, len: u64, flags: u64) -> Result<i64> {
        // What std asks for when it needs keys for its hash maps.
        let is_for_hash_keys = len == 16 && flags & u64::from(libc::GRND_INSECURE | libc::GRND_NONBLOCK) != 0;
        let source = if is_for_hash_keys { ambient::HostCall::HashKeys } else { ambient::HostCall::Entropy };
        let mut bytes = vec![0; len as usize];
        Handle::current().fill_with_entropy(source, &mut bytes);
        self.memory.write(to, &bytes)?;
        Ok(len as i64)
    }

    /// A machine with four processors.
    fn processors(&self, len: u64, to: u64) -> Result<i64> {
        const WORD: u64 = 8;
        if len < WORD {
            return Err(Errno(libc::EINVAL));
        }
        self.memory.put(to, 0b1111_u64)?;
        Ok(WORD as i64)
    }
}

/// Every process is the only one of its node.
pub(crate) const PROCESS_ID: i64 = 1_000;

/// The number of the user who runs it, and of the only group.
const USER: i64 = 1_000;
