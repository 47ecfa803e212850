//! Answers the system calls of a task node, with the handlers of node processes.

use std::cell::Cell;
use std::ffi::{c_int, c_long};
use std::rc::Rc;
use std::thread;
use std::time::Duration;

use futures::FutureExt;
use sim_runner::printed::StandardStream;
use sim_runtime::Handle;
use sim_runtime::time::sleep;

use super::Threading;
use super::node::{FIRST_DESCRIPTOR, SIGNAL_PIPE, TaskNode};
use super::support::{self, EPOLL_WAIT, Support};
use super::thread::{Killed, TaskThread, Wait};
use crate::abi::time::from_timespec;
use crate::abi::{Errno, Fd, Ptr, Result};
use crate::native::confinement::node_paths;
use crate::native::fiber::{map_file, write_to_terminal};
use crate::native::fork;
use crate::native::seccomp::{Answer, SystemCall};
use crate::objects::clock::Clock;
use crate::objects::eventfd::EventFd;
use crate::objects::refuse;
use crate::run::call_trace;
use crate::syscalls::attempts::note_attempt;
use crate::syscalls::table::{Kind, Row};
use crate::syscalls::{Context, table};

/// So many calls in a row that find nothing take [`SPIN_TAKES`]. Otherwise a loop of `yield_now` would wait for a timer for ever. The
/// ratio is about the speed of such a loop in reality.
const CALLS_OF_SPIN: u32 = 250;
const SPIN_TAKES: Duration = Duration::from_millis(1);
/// So many spins in a row keep that ratio. A loop that merely has much to do then meets its timeouts, as it does in reality.
const SPINS_AT_REAL_SPEED: u32 = 1_000;
/// The body of a test has more, so that a long loop which ends keeps that ratio for about half of its limit of work.
const SPINS_OF_TEST_AT_REAL_SPEED: u32 = 3_000;
/// Afterwards, the time doubles with so many spins, so that a long wait ends within seconds.
const SPINS_UNTIL_DOUBLED: u32 = 8;
/// A spin then takes 25 days, so that an endless loop reaches any limit within 400,000 calls.
const MOST_DOUBLINGS: u32 = 31;
/// The limit of work ends the loop of a test, and not that of time, which is twice this. So from here on its spins are short again.
const END_OF_LONG_SPINS_NS: u64 = 5 * 365 * 86_400 * 1_000_000_000;

/// The work for a call of a test. See `work` in crate `sim-runtime`.
const CALL_COST: u64 = 5;
/// Only the executor can end a run at its limit of work, so it gets a turn after so many calls without a wait.
const CALLS_OF_TURN: u32 = 4_096;

/// A killed thread that makes more calls does not mean to end.
const MOST_FAILED_CALLS: u32 = 1_000;

/// What a thread has done since it last waited.
#[derive(Default)]
pub(super) struct Pace {
    fruitless_calls: Cell<u32>,
    /// Apart from those, since a lock that another run holds also causes a few.
    pub(super) yields: Cell<u32>,
    pub(super) spins: Cell<u32>,
    failed_calls: Cell<u32>,
    /// All calls of a test.
    calls: Cell<u32>,
}

impl Pace {
    #[inline]
    pub(super) fn note_wait(&self) {
        self.fruitless_calls.set(0);
        self.yields.set(0);
        self.spins.set(0);
        self.calls.set(0);
    }
}

const FOREIGN_DESCRIPTOR: &str = "uses a file or socket that it has not opened";

/// Whether a request of `ioctl` is one with which programs look for a terminal. Under the test harness, they find none.
fn is_for_terminals(request: u64) -> bool {
    [libc::TCGETS, libc::TCGETS2, libc::TIOCGWINSZ].contains(&u64::from(request as u32))
}

const fn error(number: c_int) -> i64 {
    -(number as i64)
}

impl TaskThread {
    /// An error is its negated number.
    pub(super) fn answer(&self, number: c_long, arguments: [u64; 6]) -> i64 {
        let result = match number {
            libc::SYS_futex => {
                return self.wait_on_futex(arguments).map_or_else(|Errno(number)| error(number), |()| 0);
            }
            libc::SYS_write if self.wakes_event_loop(arguments) => return size_of::<u64>() as i64,
            _ if self.node.is_over.get() => Err(Killed),
            libc::SYS_sched_yield => {
                self.node.threads.iter().for_each(|threads| threads.give_way(self));
                self.yield_to_real_threads();
                self.count_towards_spin(&self.pace.yields, Wait::Call).map(|()| 0)
            }
            _ => self.answer_alive(number, arguments),
        };
        result.unwrap_or_else(|Killed| self.answer_killed(number, arguments))
    }

    /// The longest wait of a call with which std, tokio or parking_lot sleeps. `None` for any other call, and for one without a timeout.
    pub(super) fn timeout_of(&self, number: c_long, arguments: [u64; 6]) -> Option<Duration> {
        let time_at = |address| {
            from_timespec(self.node.context.memory.get(Ptr::<libc::timespec>::new(address)).ok()?).ok()
        };
        let [first, second, third, fourth, ..] = arguments;
        let timeout = match number {
            libc::SYS_futex => self.limit_of_wait(second as c_int, Ptr::new(fourth)).ok()??,
            libc::SYS_nanosleep => time_at(first)?,
            libc::SYS_clock_nanosleep if second as c_int & libc::TIMER_ABSTIME == 0 => time_at(third)?,
            libc::SYS_clock_nanosleep => {
                let clock =
                    if first as c_int == libc::CLOCK_REALTIME { Clock::Wall } else { Clock::Monotonic };
                time_at(third)?.saturating_sub(clock.now())
            }
            EPOLL_WAIT => Duration::from_millis((fourth as c_int).try_into().ok()?),
            _ => return None,
        };
        (!timeout.is_zero()).then_some(timeout)
    }

    /// Carries out the `write` of a waker, which may be that of another node. False for any other write.
    fn wakes_event_loop(&self, [descriptor, address, len, ..]: [u64; 6]) -> bool {
        let is_wake =
            self.adds_one(address, len) && self.node.all.signal_event(descriptor as c_int).is_some();
        if is_wake {
            self.check_event(descriptor as c_int);
        }
        is_wake
    }

    /// Whether these bytes are what a waker writes.
    fn adds_one(&self, address: u64, len: u64) -> bool {
        len == 8 && self.node.context.memory.get::<u64>(address) == Ok(1)
    }

    fn answer_alive(&self, number: c_long, arguments: [u64; 6]) -> std::result::Result<i64, Killed> {
        let node = &*self.node;
        let is_event_loop = number == EPOLL_WAIT && arguments[0] as c_int == node.descriptors.start;
        if node.test.is_some() {
            self.count_work(if is_event_loop { Wait::EventLoop } else { Wait::Call })?;
        }
        let shortcut = match (number, node.epoll.get()) {
            (libc::SYS_sendto | libc::SYS_recvfrom, _) => self.transfer_at_once(number, arguments),
            (_, Some(epoll)) if is_event_loop => Some(self.wait_for_events(epoll, arguments)?),
            _ => None,
        };
        let value = match shortcut {
            Some(value) => value,
            None => self.call_handler(number, arguments)?,
        };
        if node.traces_calls && shortcut.is_some() {
            self.trace_shortcut(number, arguments, value);
        }

        let has_no_events = value == 0 && support::is_poll(number);
        if has_no_events || value == error(libc::EAGAIN) {
            let wait = if is_event_loop { Wait::EventLoop } else { Wait::Call };
            self.count_towards_spin(&self.pace.fruitless_calls, wait)?;
        }
        Ok(value)
    }

    fn count_work(&self, wait: Wait) -> std::result::Result<(), Killed> {
        let pace = &self.pace;
        sim_runtime::work::add(CALL_COST);
        pace.calls.set(pace.calls.get() + 1);
        if pace.calls.get() < CALLS_OF_TURN {
            return Ok(());
        }

        // That turn ends no spin.
        let counters = [&pace.fruitless_calls, &pace.yields, &pace.spins];
        let counts = counters.map(Cell::get);
        self.wait(wait, sim_runtime::yield_now())?;
        for (counter, count) in counters.into_iter().zip(counts) {
            counter.set(count);
        }
        pace.calls.set(0);
        Ok(())
    }

    /// Apart from the shortcuts, which would pay for its large frame.
    #[inline(never)]
    fn call_handler(&self, number: c_long, arguments: [u64; 6]) -> std::result::Result<i64, Killed> {
        let node = &*self.node;
        let call = SystemCall::planned(0, number, arguments);
        let Some(row) = table::row(number) else { return Ok(error(refuse(call.name()).0)) };
        let handler = match (support::of(row, arguments), row.handler) {
            (Support::NeedsProcess(what), _) => self.refuse(what),
            (Support::EndsProcess, _) => self.refuse_exit(None),
            (Support::Simulated, Some(handler)) => handler,
            _ => self.refuse(&format!("makes the system call `{}`", call.name())),
        };

        let is_foreign = |(kind, argument): (&Kind, u64)| {
            *kind == Kind::Fd && argument as c_int >= 0 && !node.descriptors.contains(&(argument as c_int))
        };
        match row.arguments.iter().zip(arguments).position(is_foreign) {
            Some(0) => return Ok(self.answer_for_foreign_descriptor(number, arguments)),
            Some(_) => self.refuse(FOREIGN_DESCRIPTOR),
            None => {}
        }
        self.check_indirect_uses(number, arguments);
        if self.names_file(row, arguments)
            && let Err(Errno(number)) = node.prepare_files()
        {
            return Ok(error(number));
        }

        if node.turns.is_due() {
            self.wait(Wait::Call, sim_world::moments::system_call_turn())?;
        }
        let context = || Context { call, ..node.context.clone() };
        let result = if node.traces_calls {
            let ctx = context();
            self.wait(
                Wait::Call,
                async move { call_trace::call(&ctx, Some(row), handler(ctx.clone())).await },
            )
        } else {
            self.wait(Wait::Call, handler(context()))
        };
        let result = result?;

        note_attempt(&node.context.machine.attempts, &call, &result);
        // The files of a test's body are copies of the real ones, and no value leaves its node.
        if node.test.is_none() {
            node_paths::note_call(number, arguments, result.is_ok());
        }
        Ok(self.value_of(result, &call))
    }

    /// A traced call takes its shortcut too, so that the run stays the same.
    #[cold]
    fn trace_shortcut(&self, number: c_long, arguments: [u64; 6], value: i64) {
        let ctx = Context { call: SystemCall::planned(0, number, arguments), ..self.node.context.clone() };
        let answer = if value < 0 { Answer::Error(-value as c_int) } else { Answer::Value(value) };
        call_trace::call(&ctx, table::row(number), async { Ok(answer) }).now_or_never();
    }

    fn value_of(&self, result: Result<Answer>, call: &SystemCall) -> i64 {
        match result {
            Ok(Answer::Value(value)) => value,
            Ok(Answer::Error(number)) | Err(Errno(number)) => error(number),
            Ok(Answer::NativeWith { descriptor, .. }) if call.number == libc::SYS_mmap => {
                map_file(call.arguments, descriptor)
            }
            Ok(_) => self.refuse(&format!("makes the system call `{}`", call.name())),
        }
    }

    /// Refuses the uses of descriptors that the arguments alone do not show.
    fn check_indirect_uses(&self, number: c_long, [first, second, _, flags, fifth, _]: [u64; 6]) {
        let TaskNode { context, descriptors, .. } = &*self.node;
        let is_writable =
            |descriptor| context.file(Fd(descriptor as c_int)).is_ok_and(|file| file.is_writable());
        match number {
            _ if support::has_list_of_descriptors(number) => {
                let descriptor =
                    |index| context.memory.get::<c_int>(first + index * size_of::<libc::pollfd>() as u64);
                if (0..second)
                    .map_while(|index| descriptor(index).ok())
                    .any(|it| it >= 0 && !descriptors.contains(&it))
                {
                    self.refuse(FOREIGN_DESCRIPTOR);
                }
            }
            // `mprotect` could make this mapping writable, and Linux runs that call unseen.
            libc::SYS_mmap if flags as c_int & libc::MAP_SHARED != 0 && is_writable(fifth) => {
                self.refuse("maps a file that it has opened for writing")
            }
            _ => {}
        }
    }

    fn names_file(&self, row: &Row, arguments: [u64; 6]) -> bool {
        let is_unix_socket = row.number == syscalls::Sysno::socket && arguments[0] as c_int == libc::AF_UNIX;
        is_unix_socket || row.number == syscalls::Sysno::getcwd || row.arguments.contains(&Kind::Path)
    }

    pub(super) fn count_towards_spin(
        &self,
        calls: &Cell<u32>,
        wait: Wait,
    ) -> std::result::Result<(), Killed> {
        calls.set(calls.get() + 1);
        if calls.get() >= CALLS_OF_SPIN {
            let spins = self.pace.spins.get();
            let at_real_speed = match self.node.test {
                None => SPINS_AT_REAL_SPEED,
                Some(_)
                    if Handle::try_current().is_some_and(|world| world.now_ns() < END_OF_LONG_SPINS_NS) =>
                {
                    SPINS_OF_TEST_AT_REAL_SPEED
                }
                Some(_) => u32::MAX,
            };
            let doublings = spins.saturating_sub(at_real_speed) / SPINS_UNTIL_DOUBLED;
            self.wait(wait, sleep(SPIN_TAKES * (1 << doublings.min(MOST_DOUBLINGS))))?;
            self.pace.spins.set(spins + 1);
        }
        Ok(())
    }

    /// The descriptor is a real one, or belongs to another task node.
    fn answer_for_foreign_descriptor(&self, number: c_long, arguments: [u64; 6]) -> i64 {
        if let Some(printed) = self.print(number, arguments) {
            return printed;
        }

        let descriptor = arguments[0] as c_int;
        let command = arguments[1] as c_int;
        match (number, descriptor) {
            (libc::SYS_read | libc::SYS_readv, 0) => 0,
            (libc::SYS_ioctl, 0..=2) if is_for_terminals(arguments[1]) => error(libc::ENOTTY),

            // Each runtime of tokio listens to a copy of one pipe, for signals. No signal comes here.
            (libc::SYS_fcntl, _)
                if command == libc::F_DUPFD_CLOEXEC && self.may_be_signal_pipe(descriptor) =>
            {
                let silent = self.node.context.open(Rc::new(EventFd::new(0, false)), libc::O_NONBLOCK);
                silent.map_or_else(|Errno(number)| error(number), |descriptor| descriptor.0.into())
            }

            // This node has dropped the last handle to the runtime of another, whose descriptors were closed at its end.
            (libc::SYS_fcntl, FIRST_DESCRIPTOR..) if command == libc::F_GETFD => 0,
            (libc::SYS_close, FIRST_DESCRIPTOR..) => 0,

            (libc::SYS_write, _) if self.adds_one(arguments[1], arguments[2]) => {
                self.refuse_wake_of_real_runtime(descriptor);
                self.refuse(FOREIGN_DESCRIPTOR)
            }
            _ => self.refuse(FOREIGN_DESCRIPTOR),
        }
    }

    /// The node's own runtime is built before any code of the program runs. A thread can build further ones.
    fn may_be_signal_pipe(&self, descriptor: c_int) -> bool {
        let has_threads = !matches!(self.node.threading, Threading::Jobs);
        self.node.event_loop.get().is_none()
            || has_threads && SIGNAL_PIPE.get().is_some_and(|pipe| pipe.contains(&descriptor))
    }

    /// `None` unless the call writes to the standard output or error.
    fn print(&self, number: c_long, arguments: [u64; 6]) -> Option<i64> {
        let [descriptor, address, len, ..] = arguments;
        let stream = match descriptor as c_int {
            libc::STDOUT_FILENO => StandardStream::Output,
            libc::STDERR_FILENO => StandardStream::Error,
            _ => return None,
        };
        if self.node.printer.is_direct() {
            // The caller holds std's lock of that stream.
            return write_to_terminal(number, arguments);
        }

        let memory = self.node.context.memory;
        let part = |index| memory.get::<[u64; 2]>(address + index * size_of::<libc::iovec>() as u64);
        let parts = match number {
            libc::SYS_write => Ok(vec![[address, len]]),
            libc::SYS_writev => (0..len).map(part).collect(),
            _ => return None,
        };
        let print_part = |total, [address, len]: [u64; 2]| {
            let bytes = memory.bytes(address, len as usize)?;
            if !fork::print(stream, &bytes) {
                self.node.printer.print(stream, &bytes);
            }
            Ok(total + len as i64)
        };
        let total = parts.and_then(|parts| parts.into_iter().try_fold(0, print_part));
        Some(total.unwrap_or_else(|Errno(number)| error(number)))
    }

    #[cold]
    fn answer_killed(&self, number: c_long, arguments: [u64; 6]) -> i64 {
        // std and tokio panic if these fail.
        let cannot_fail =
            matches!(number, libc::SYS_close | libc::SYS_epoll_ctl | libc::SYS_prctl | libc::SYS_gettid);
        if cannot_fail || number == libc::SYS_fcntl && arguments[1] as c_int == libc::F_GETFD {
            return 0;
        }

        self.pace.failed_calls.update(|calls| calls + 1);
        match number {
            _ if self.pace.failed_calls.get() > MOST_FAILED_CALLS => self.abandon(),
            EPOLL_WAIT => {
                self.node.event_loop.get().inspect(|waker| waker.wake_by_ref());
                0
            }
            libc::SYS_exit_group => self.abandon(),
            // A pool may complain about the panic below.
            libc::SYS_write if self.is_spawned() && matches!(arguments[0], 1 | 2) => arguments[2] as i64,
            // At an error, std's `sleep` panics, and so frees the thread without running on. A second panic would abort.
            libc::SYS_nanosleep | libc::SYS_clock_nanosleep if thread::panicking() => 0,
            _ => self.print(number, arguments).unwrap_or(error(libc::EIO)),
        }
    }
}
