//! Polls the threads of a program that are woken, and releases its processes when they have ended.

use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};

use futures::future::LocalBoxFuture;
use sim_io::fs::Disks;
use sim_ordered::OrderedMap;
use sim_runtime::Handle;
use sim_runtime::counter::RANDOM_ADDRESSES;

use super::parking::Parking;
use super::thread::live;
use super::{call_trace, debugged};
use crate::abi::{Fd, Signal};
use crate::input::Input;
use crate::machine::{Ended, Launch, Machine, Process, Role, Task, Thread, Work};
use crate::native::layout::are_addresses_random;
use crate::native::rdrand::Replacements;
use crate::native::start::{Main, start};
use crate::native::tracee::Tracee;
use crate::native::tsc_switch::Trapping;
use crate::objects::OpenFile;
use crate::objects::pipe::PipeEnd;
use crate::objects::stdio::StandardStream;
use crate::syscalls::table;
use crate::time_shares;

/// A program and its descendants. Dropping it kills them.
pub(crate) struct Running {
    pub(crate) launch: Rc<Launch>,
    pub(crate) first: Rc<Process>,
    threads: OrderedMap<Task, (Rc<Thread>, LocalBoxFuture<'static, ()>)>,
    pub(crate) machine: Rc<Machine>,
    /// How the last process ended, if it was in a session of its own.
    daemon_ended: Option<Ended>,
    parking: Rc<Parking>,
}

impl Running {
    pub(crate) fn start(main: Main, launch: Launch, input: Input, pipe: Option<PipeEnd>) -> io::Result<Self> {
        let tree = time_shares::measure(|| sim_guard::unwatched(|| start(main, table::unsupervised())))?;
        let real = Tracee::first(tree).map_err(|errno| {
            io::Error::other(format!("cannot trace it with ptrace: {}", io::Error::from(errno)))
        })?;
        if are_addresses_random() {
            Handle::current().count(RANDOM_ADDRESSES.interned(), 1);
        }
        // The first call scans our whole executable, which is no hang of the program.
        sim_runtime::external::without_watchdog(Replacements::in_own_code).apply(real.memory(), 0);
        if launch.executable.is_none() {
            crate::inspect::crash::note_program(None);
        }
        let (machine, launch) = (Machine::current(), Rc::new(launch));
        let first = Process::new(&machine, launch.clone(), real.memory(), Rc::default(), None);
        for (number, (stream, access)) in (0..).zip(StandardStream::all(input, pipe, &launch.output)) {
            first.descriptors.insert(Fd(number), OpenFile::new(stream, access), false)?;
        }
        Thread::new(&first, real, None);
        Ok(Self {
            launch,
            first,
            threads: OrderedMap::new(),
            machine,
            daemon_ended: None,
            parking: Rc::default(),
        })
    }

    /// Runs threads until all of them wait, or the program has ended.
    pub(crate) fn poll(&mut self, cx: &Context<'_>) -> Poll<Ended> {
        time_shares::measure(|| self.run_threads(cx))
    }

    fn run_threads(&mut self, cx: &Context<'_>) -> Poll<Ended> {
        self.launch.timers.expire();
        let mut trapping = None;
        while let Some(work) = self.launch.queue.next(cx.waker()) {
            trapping.get_or_insert_with(Trapping::begin);
            self.perform(work);
            self.machine.spinners.wake_changed();
            if self.launch.has_ended_run.get() {
                self.kill();
                return Poll::Pending;
            }
            // The first process of a daemon exits with 0.
            let may_go_on = self.launch.role == Role::Ordinary && !self.threads.is_empty();
            if let Some(ended) = self.first.ended().filter(|ended| *ended != Ended::Exited(0) || !may_go_on) {
                let ended = self.daemon_ended.take().unwrap_or(ended);
                self.kill();
                return Poll::Ready(ended);
            }
        }
        self.machine.files.cache.write_back_some();
        self.launch.timers.wait(cx.waker());
        Poll::Pending
    }

    /// The processes of this program that have not ended.
    pub(crate) fn processes(&self) -> impl Iterator<Item = Rc<Process>> {
        let processes = self.machine.processes().into_iter();
        processes.filter(|process| Rc::ptr_eq(&process.launch, &self.launch) && !process.has_ended())
    }

    fn perform(&mut self, work: Work) {
        match work {
            Work::Start(thread) => {
                thread.waker.wake_by_ref();
                let life = live(self.machine.clone(), thread.clone(), self.parking.clone());
                self.threads.insert(thread.task, (thread, Box::pin(life)));
            }
            // SIGCONT wakes the threads of a stopped process again.
            Work::Poll(task) => {
                if let Some((thread, life)) =
                    self.threads.get_mut(&task).filter(|(thread, _)| thread.process.may_run())
                {
                    self.machine.current_thread.replace(Rc::downgrade(thread));
                    thread.process.note_running();
                    note_thread(Some(thread.id().0.unsigned_abs()));
                    let _ = life.as_mut().poll(&mut Context::from_waker(&thread.waker));
                    note_thread(None);
                    // Nothing may access their memory any more, since Linux can reuse their real ids.
                    for (memory, signal) in thread.real.take_lost_processes() {
                        let lost = self.processes().find(|process| process.memory.0 == memory.0);
                        lost.into_iter().for_each(|process| process.note_death(signal));
                    }
                }
            }
            Work::Remove(task) => drop(self.threads.remove(&task)),
            Work::Release(process) => {
                call_trace::exit(&process);
                process.note_status();
                process.note_shell_limit(process.id == self.first.id);
                crate::inspect::crash::note_crash(&process);
                debugged::note_exit(&self.machine, &process, process.id == self.first.id);
                if let Some(receive) = &self.launch.end_listener
                    && !self.first.has_ended()
                    && let Some(end) = process.child_end()
                {
                    receive(end);
                }
                let threads = process.threads();
                // Their calls hold open files and places in queues.
                threads.iter().for_each(|thread| drop(self.threads.remove(&thread.task)));
                process.release();
                self.note_end(&process);
            }
        }
    }

    /// The crash of a descendant is an event, since its parent may hide it.
    fn note_end(&mut self, process: &Process) {
        // A program that fails takes its descendants with it, and has a line of its own.
        let has_failed = self.first.ended().is_some_and(|ended| ended != Ended::Exited(0));
        if let Some(ended @ Ended::Killed(_)) =
            process.ended().filter(|_| process.id != self.first.id && !has_failed)
        {
            call_trace::log_exit(process, &ended);
        }
        if let Some(Ended::Killed(signal)) = process.ended()
            && process.id != self.first.id
            && Signal(signal).is_crash()
        {
            tracing::warn!(pid = process.id.0, signal, "a child process crashed");
            if let Some(receive) = &self.launch.crash_listener {
                receive(&String::from_utf8_lossy(&process.last_name.borrow()), &Signal(signal).to_string());
            }
        }
        if self.threads.is_empty() && process.session != self.first.session {
            self.daemon_ended = process.ended();
        }
    }

    fn kill(&mut self) {
        self.processes().for_each(|process| process.end(Ended::Killed(libc::SIGKILL)));
        while let Some(work) = self.launch.queue.next_urgent() {
            self.perform(work);
        }
    }
}

/// Stories say which thread changed a file.
fn note_thread(thread: Option<u32>) {
    if let Some(world) = Handle::try_current() {
        world.device::<Disks>().note_thread(&world, thread);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
    }
}
