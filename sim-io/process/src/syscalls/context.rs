//! The context of a handler: its machine, process and thread, and the ways to wait.
//!
//! A handler waits with `.await`. Signals end only the waits of [`Context::interruptible`] and [`Context::wait`]. When the thread
//! is killed, the handler's future is dropped.

use std::ffi::{c_int, c_long};
use std::future::poll_fn;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::{Either, FutureExt, select};
use sim_runtime::Handle;
use sim_runtime::time::sleep;

use crate::abi::{Credentials, Errno, Fd, Ptr, Result, SigInfo, SigSet, Signal, Ucred, require};
use crate::machine::{Machine, Process, Thread};
use crate::native::memory::Memory;
use crate::native::policy::Denial;
use crate::native::seccomp::SystemCall;
use crate::objects::socket::Socket;
use crate::objects::{Object, OpenFile, refuse};

/// One system call of one thread.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) machine: Rc<Machine>,
    pub(crate) process: Rc<Process>,
    pub(crate) thread: Rc<Thread>,
    /// The thread's, at the start of the call.
    pub(crate) credentials: Rc<Credentials>,
    pub(crate) memory: Memory,
    pub(crate) call: SystemCall,
}

impl Context {
    /// The caller as the sender of a message.
    pub(crate) fn real_ids(&self) -> Ucred {
        Ucred {
            process: self.process.id,
            user: self.credentials.user.real,
            group: self.credentials.group.real,
        }
    }

    /// The caller as the peer of a connection.
    pub(crate) fn effective_ids(&self) -> Ucred {
        let Credentials { user, group, .. } = &*self.credentials;
        Ucred { process: self.process.id, user: user.effective, group: group.effective }
    }

    /// A signal that the caller sends.
    pub(crate) fn signal(&self, number: c_int, code: c_int) -> SigInfo {
        SigInfo::from_process(Signal(number), code, self.process.id, self.credentials.user.real)
    }

    /// The open file of `fd`. Fails with EBADF also for `O_PATH`, which `process.descriptors.get` accepts.
    pub(crate) fn file(&self, fd: Fd) -> Result<Rc<OpenFile>> {
        let file = self.process.descriptors.get(fd)?;
        require(!file.is_path_only(), libc::EBADF).map(|()| file)
    }

    /// The object of `fd`. Fails with the error `otherwise` if it is no `T`.
    pub(crate) fn object<T: Object>(&self, fd: Fd, otherwise: c_int) -> Result<Rc<T>> {
        self.file(fd)?.downcast_rc().ok_or(Errno(otherwise))
    }

    /// The lowest free descriptor, or EMFILE. A call with lasting effects asks before it has them.
    pub(crate) fn free_descriptor(&self) -> Result<Fd> {
        self.process.descriptors.lowest_free(Fd(0), self.process.limits.soft(libc::RLIMIT_NOFILE))
    }

    /// Opens `object` as the lowest free descriptor. `flags` are those of `open`: the access mode, `O_NONBLOCK`, `O_CLOEXEC`.
    pub(crate) fn open(&self, object: Rc<dyn Object>, flags: c_int) -> Result<Fd> {
        self.install(OpenFile::new(object, flags), flags & libc::O_CLOEXEC != 0)
    }

    /// Gives `file` the lowest free descriptor.
    pub(crate) fn install(&self, file: Rc<OpenFile>, closes_on_exec: bool) -> Result<Fd> {
        let fd = self.free_descriptor()?;
        self.process.descriptors.insert(fd, file, closes_on_exec).map(|()| fd)
    }

    /// Waits for `future`, or fails with EINTR when the thread has a signal to handle. A ready future wins,
    /// unless a stop of the process has ended the call.
    pub(crate) async fn interruptible<T>(&self, future: impl Future<Output = T>) -> Result<T> {
        let mut waiting = pin!(self.until_signal(future));
        poll_fn(|cx| {
            let poll = waiting.as_mut().poll(cx);
            let is_blocked = poll.is_pending() && !self.has_socket_timeout();
            self.thread.blocked_since_ns.set(is_blocked.then(|| Handle::current().now_ns()));
            poll
        })
        .await
    }

    async fn until_signal<T>(&self, future: impl Future<Output = T>) -> Result<T> {
        let (mut future, stops) = (pin!(future), self.process.stops.get());
        poll_fn(|cx| {
            if self.process.stops.get() != stops && self.ends_at_stop() {
                return Poll::Ready(Err(Errno(libc::EINTR)));
            }
            match future.as_mut().poll(cx) {
                Poll::Pending if self.thread.has_signal_to_handle() => Poll::Ready(Err(Errno(libc::EINTR))),
                poll => poll.map(Ok),
            }
        })
        .await
    }

    /// Whether the call fails with EINTR when its process is stopped and continued, as signal(7) lists. Other calls go on.
    fn ends_at_stop(&self) -> bool {
        match self.call.number {
            #[cfg(target_arch = "x86_64")]
            libc::SYS_epoll_wait => true,
            libc::SYS_epoll_pwait
            | libc::SYS_epoll_pwait2
            | libc::SYS_rt_sigtimedwait
            | libc::SYS_semop
            | libc::SYS_semtimedop
            | libc::SYS_io_getevents => true,
            _ => self.has_socket_timeout(),
        }
    }

    fn has_socket_timeout(&self) -> bool {
        let timeout = match self.call.number {
            libc::SYS_read
            | libc::SYS_readv
            | libc::SYS_recvfrom
            | libc::SYS_recvmsg
            | libc::SYS_recvmmsg
            | libc::SYS_accept
            | libc::SYS_accept4 => libc::SO_RCVTIMEO,
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_sendto
            | libc::SYS_sendmsg
            | libc::SYS_sendmmsg
            | libc::SYS_connect => libc::SO_SNDTIMEO,
            _ => return false,
        };
        let socket = self.object::<Socket>(Fd(self.call.arguments[0] as c_int), libc::ENOTSOCK);
        socket.is_ok_and(|socket| socket.timeout(timeout, false).is_some())
    }

    /// The same, with `Ok(None)` after `timeout`. As in Linux, a call with a timeout is never restarted.
    pub(crate) async fn wait<T>(
        &self,
        timeout: Option<Duration>,
        future: impl Future<Output = T>,
    ) -> Result<Option<T>> {
        /// A longer timeout never expires, and would overflow the clock.
        const CENTURY: Duration = Duration::from_secs(100 * 365 * 86_400);
        if timeout.is_some() {
            self.forbid_restart();
        }
        match timeout.filter(|timeout| *timeout < CENTURY) {
            None => self.interruptible(future).await.map(Some),
            Some(Duration::ZERO) => Ok(futures::future::poll_immediate(future).await),
            Some(timeout) => {
                let (future, timer) = (pin!(future), pin!(sleep(timeout + self.machine.lead())));
                let first = select(future, timer).map(|first| match first {
                    Either::Left((result, _)) => Some(result),
                    Either::Right(_) => None,
                });
                self.until_signal(first).await
            }
        }
    }

    /// EINTR reaches the program, although the row restarts.
    pub(crate) fn forbid_restart(&self) {
        self.thread.may_restart.set(false);
    }

    /// Replaces the signal mask until the call returns, as `ppoll` does. Does nothing if `mask` is null.
    pub(crate) fn set_temporary_mask(&self, mask: Ptr<SigSet>, size: usize) -> Result<()> {
        if !mask.is_null() {
            require(size == size_of::<SigSet>(), libc::EINVAL)?;
            self.thread.set_temporary_mask(self.memory.get(mask)?);
        }
        Ok(())
    }

    /// Sends `signal` to the calling thread, as Linux does with SIGPIPE and SIGXFSZ.
    pub(crate) fn raise(&self, signal: c_int) {
        self.thread.send_signal(self.signal(signal, libc::SI_USER));
    }

    /// Has Linux run another call in the thread, if the policy approves. With `lent`, the argument with that index is replaced by a
    /// real descriptor for that file. Afterwards the handler must answer with a value. `Answer::Native` and `Answer::NativeWith`
    /// are several times faster.
    pub(crate) fn native_call(
        &self,
        number: c_long,
        arguments: [u64; 6],
        lent: Option<(usize, BorrowedFd<'_>)>,
    ) -> Result<i64> {
        let lent = lent.map(|(index, file)| (index, file.as_raw_fd()));
        self.thread.real.call(number, arguments, lent).map_err(|denial| self.report_denial(&denial))
    }

    /// Records that the policy has denied a call, and returns the error of that call.
    pub(crate) fn report_denial(&self, denial: &Denial) -> Errno {
        if let Denial::Unlisted(name) = denial {
            refuse(name);
        }
        denial.errno()
    }
}
