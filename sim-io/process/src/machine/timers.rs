//! The timers of a process that send signals: those of `setitimer` and of `timer_create`. A child inherits none.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::rc::Rc;

use sim_ordered::OrderedMap;

use super::{Process, Thread};
use crate::abi::{Errno, Result, SigInfo, Signal, require};
use crate::objects::clock::{Clock, Timer};

pub(crate) struct PosixTimer {
    pub(crate) timer: Rc<Timer>,
    /// Those of the last signal that was taken.
    pub(crate) overruns: Cell<c_int>,
}

/// The signal of a POSIX timer.
pub(crate) struct Notification {
    pub(crate) signal: Signal,
    /// By default, the id of the timer.
    pub(crate) value: Option<u64>,
    /// By default, any thread.
    pub(crate) thread: Option<Rc<Thread>>,
}

#[derive(Default)]
pub(crate) struct Timers {
    interval: RefCell<OrderedMap<Signal, Rc<Timer>>>,
    posix: RefCell<OrderedMap<c_int, Rc<PosixTimer>>>,
    next_id: Cell<c_int>,
}

impl Timers {
    pub(crate) fn posix(&self, id: c_int) -> Result<Rc<PosixTimer>> {
        self.posix.borrow().get(&id).cloned().ok_or(Errno(libc::EINVAL))
    }

    /// A signal is no longer pending. Its timer runs again, and adds its overruns.
    pub(super) fn signal_taken(&self, mut info: SigInfo) -> SigInfo {
        if let Some(timer) = self.interval.borrow().get(&info.signal()) {
            timer.take_expirations();
        }
        if info.code == libc::SI_TIMER
            && let Ok(posix) = self.posix(info.pid)
        {
            posix
                .overruns
                .set(posix.timer.take_expirations().saturating_sub(1).try_into().unwrap_or(c_int::MAX));
            info.uid = posix.overruns.get().cast_unsigned();
        }
        info
    }

    pub(super) fn clear(&self) {
        drop((self.interval.take(), self.posix.take()));
    }
}

impl Process {
    /// `which` is one of `ITIMER_*`.
    pub(crate) fn interval_timer(self: &Rc<Self>, which: c_int) -> Result<Rc<Timer>> {
        let (signal, clock) = match which {
            libc::ITIMER_REAL => (Signal(libc::SIGALRM), Clock::Monotonic),
            libc::ITIMER_VIRTUAL => (Signal(libc::SIGVTALRM), Clock::Cpu(self.cpu.clone())),
            libc::ITIMER_PROF => (Signal(libc::SIGPROF), Clock::Cpu(self.cpu.clone())),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let create = || self.signalling_timer(clock, SigInfo::from_kernel(signal), None);
        Ok(self.timers.interval.borrow_mut().entry(signal).or_insert_with(create).clone())
    }

    /// Returns the id of the new timer.
    pub(crate) fn create_timer(
        self: &Rc<Self>,
        clock: Clock,
        notification: Option<Notification>,
    ) -> Result<c_int> {
        let (id, count) = (self.timers.next_id.get(), self.timers.posix.borrow().len());
        require(id < c_int::MAX && (count as u64) < self.limits.soft(libc::RLIMIT_SIGPENDING), libc::EAGAIN)?;
        self.timers.next_id.set(id + 1);
        let timer = match notification {
            Some(Notification { signal, value, thread }) => self.signalling_timer(
                clock,
                SigInfo::from_timer(signal, id, 0, value.unwrap_or(id as u64)),
                thread.as_ref(),
            ),
            None => Timer::new(&self.launch.timers, clock, || {}),
        };
        self.timers.posix.borrow_mut().insert(id, Rc::new(PosixTimer { timer, overruns: Cell::default() }));
        Ok(id)
    }

    pub(crate) fn delete_timer(&self, id: c_int) -> Result<()> {
        let posix = self.timers.posix(id)?;
        self.discard_timer_signal(id, &posix);
        self.timers.posix.borrow_mut().remove(&id);
        Ok(())
    }

    /// `execve` keeps only the interval timers.
    pub(super) fn delete_posix_timers(&self) {
        self.timers.posix.take().iter().for_each(|(id, posix)| self.discard_timer_signal(*id, posix));
    }

    /// Removes the pending signal of a timer that is set again or deleted.
    pub(crate) fn discard_timer_signal(&self, id: c_int, posix: &PosixTimer) {
        if posix.timer.has_expired() {
            for pending in
                self.threads.borrow().values().map(|thread| &thread.signals.pending).chain([&self.pending])
            {
                pending.retain(|info| (info.code, info.pid) != (libc::SI_TIMER, id));
            }
        }
    }

    fn signalling_timer(
        self: &Rc<Self>,
        clock: Clock,
        info: SigInfo,
        thread: Option<&Rc<Thread>>,
    ) -> Rc<Timer> {
        let (process, thread) = (Rc::downgrade(self), thread.map(Rc::downgrade));
        let counts_cpu_time = matches!(clock, Clock::Cpu(_));
        Timer::new(&self.launch.timers, clock, move || match (&thread, process.upgrade()) {
            (Some(thread), _) => thread.upgrade().into_iter().for_each(|thread| thread.send_signal(info)),
            (None, Some(process)) => {
                // Profilers expect the signal in the thread that has used the time.
                let running = process.machine().current_thread.borrow().upgrade().filter(|_| counts_cpu_time);
                process.send_signal_near(info, running.map(|thread| thread.id()));
            }
            (None, None) => {}
        })
    }
}
