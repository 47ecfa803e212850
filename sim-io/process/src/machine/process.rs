//! A process and its address space: their state, and the parts that `fork` and `execve` keep.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

use sim_ordered::{OrderedMap, OrderedSet};

use super::descriptors::Descriptors;
use super::futexes::Futexes;
use super::holds::SpaceHolds;
use super::limits::Limits;
use super::readings::ShownClocks;
use super::signals::{Actions, Pending};
use super::timers::Timers;
use super::usage::Usage;
use super::{Launch, Machine, Role, Thread};
use crate::abi::{Credentials, Pid, SetIds, Signal, Tid};
use crate::child_end::StandardPipes;
use crate::native::memory::Memory;
use crate::objects::WaitQueue;
use crate::objects::aio::AioContexts;
use crate::objects::clock::CpuTime;
use crate::objects::fs::Location;

/// How a process ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Ended {
    /// The function given to [`crate::process`] returned, with an error or without.
    Returned(Option<String>),
    /// It called `exit` with this status.
    Exited(i32),
    /// A signal ended it.
    Killed(c_int),
}

/// A change of a process that its parent can wait for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Change {
    Exited(c_int),
    Killed(Signal),
    Stopped(Signal),
    Continued,
}

/// The program that a process runs.
#[derive(Default, Debug)]
pub(crate) struct Image {
    /// Its path in the node. `None` for the test's own executable, before any `execve`.
    pub(crate) executable: Option<PathBuf>,
    /// The program and its linker with their paths, if they were copied from the disk. Debuggers read them.
    pub(crate) copies: Vec<(PathBuf, Rc<std::fs::File>)>,
    /// The address at which its first stack begins, once a process has asked for it.
    pub(crate) stack_start: Cell<Option<u64>>,
}

/// The memory of a process. `fork` copies it, `vfork` shares it, and `execve` replaces it.
#[derive(Default)]
pub(crate) struct AddressSpace {
    pub(crate) image: Rc<Image>,
    /// The file of that program, if it is a simulated one. It may have lost its name.
    pub(crate) program: RefCell<Option<Location>>,
    /// Address and length of memory that the simulator has mapped for the arguments of `execve`.
    pub(crate) scratch: Cell<(u64, u64)>,
    /// Those in private memory.
    pub(crate) futexes: Futexes,
    pub(crate) aio: AioContexts,
    pub(crate) holds: SpaceHolds,
    pub(crate) wakers: RefCell<crate::native::wakers::WakerWatch>,
    pub(super) shown_clocks: ShownClocks,
    /// Its real memory, unless a thread has run since that was measured.
    pub(super) occupied_bytes: Cell<Option<u64>>,
    /// `PR_SET_DUMPABLE`. The real process stays dumpable, so that the simulator can access its memory.
    pub(crate) is_undumpable: Cell<bool>,
}

impl AddressSpace {
    pub(crate) fn fork(&self) -> Self {
        self.holds.has_forked.set(true);
        Self {
            holds: self.holds.clone(),
            image: self.image.clone(),
            program: self.program.clone(),
            scratch: self.scratch.clone(),
            is_undumpable: self.is_undumpable.clone(),
            ..Self::default()
        }
    }
}

pub(crate) struct Process {
    pub(crate) id: Pid,
    machine: Weak<Machine>,
    pub(crate) launch: Rc<Launch>,
    pub(crate) memory: Memory,
    pub(super) space: RefCell<Rc<AddressSpace>>,
    pub(super) threads: RefCell<OrderedMap<Tid, Rc<Thread>>>,
    /// Those of its first thread. They outlast that thread.
    pub(super) credentials: RefCell<Rc<Credentials>>,
    pub(crate) descriptors: Descriptors,
    /// The working directory.
    pub(crate) folder: RefCell<Location>,
    /// The root folder, after a `chroot`.
    pub(crate) root: RefCell<Option<Location>>,
    pub(crate) umask: Cell<u32>,
    /// The uptime at its start.
    pub(crate) started: std::time::Duration,
    pub(crate) limits: Limits,
    pub(crate) usage: Usage,
    /// `oom_score_adj`. It has no effect.
    pub(crate) oom_adjustment: Cell<c_int>,

    pub(crate) parent: Cell<Pid>,
    /// The thread of the parent that has made it.
    pub(crate) creator: Cell<Option<Tid>>,
    /// The program that its parent ran then.
    pub(crate) creator_image: Option<Rc<Image>>,
    pub(super) children: RefCell<OrderedSet<Pid>>,
    pub(crate) group: Cell<Pid>,
    pub(crate) session: Cell<Pid>,
    /// It adopts the orphans among its descendants.
    pub(crate) is_subreaper: Cell<bool>,
    pub(crate) has_executed: Cell<bool>,
    /// The pipes at its last `execve`. Many programs close them before they exit.
    pub(super) first_pipes: Cell<Option<StandardPipes>>,
    /// The place of its program in [`Launch::program_tree`].
    pub(super) program_index: Cell<Option<usize>>,

    pub(crate) cpu: Rc<CpuTime>,
    /// Of the children that it has waited for.
    pub(crate) children_cpu: CpuTime,
    pub(crate) timers: Timers,

    pub(crate) actions: Actions,
    pub(crate) pending: Pending,
    /// Sent to the parent at the exit.
    pub(crate) exit_signal: Cell<Option<Signal>>,
    /// Received at the exit of the creator.
    pub(crate) parent_death_signal: Cell<Option<Signal>>,

    pub(super) is_stopped: Cell<bool>,
    /// How often it has been stopped.
    pub(crate) stops: Cell<u64>,
    pub(super) ended: RefCell<Option<Ended>>,
    /// The name of its first thread, once it is a zombie.
    pub(crate) last_name: RefCell<Vec<u8>>,
    /// The last change, until the parent has waited for it. An exit stays.
    pub(crate) change: Cell<Option<Change>>,
    /// Notified at its `execve` and its exit.
    pub(crate) changed: WaitQueue,
    pub(crate) child_changed: WaitQueue,
}

impl Process {
    /// Adds a process without threads to `machine`. It inherits from `parent` as in `fork`, or leads a new session.
    pub(crate) fn new(
        machine: &Rc<Machine>,
        launch: Rc<Launch>,
        memory: Memory,
        space: Rc<AddressSpace>,
        parent: Option<&Self>,
    ) -> Rc<Self> {
        let next = Pid(machine.new_id().0);
        let id = if parent.is_none() && launch.role == Role::ProcessOne { Pid::INIT } else { next };
        let process = Rc::new(Self {
            id,
            machine: Rc::downgrade(machine),
            credentials: RefCell::new(launch.credentials.clone()),
            launch,
            memory,
            space: RefCell::new(space),
            threads: RefCell::default(),
            descriptors: Descriptors::new(id, parent.map(|parent| &parent.descriptors)),
            folder: parent.map_or_else(|| machine.files.root().into(), |parent| parent.folder.clone()),
            root: parent.map(|parent| parent.root.clone()).unwrap_or_default(),
            umask: Cell::new(parent.map_or(0o022, |parent| parent.umask.get())),
            started: crate::objects::clock::Clock::Monotonic.now(),
            limits: parent.map(|parent| parent.limits.clone()).unwrap_or_default(),
            usage: Usage::default(),
            oom_adjustment: parent.map(|parent| parent.oom_adjustment.clone()).unwrap_or_default(),
            parent: Cell::new(machine.outside_parent()),
            creator: Cell::default(),
            creator_image: parent.map(|parent| parent.space().image.clone()),
            children: RefCell::default(),
            group: Cell::new(parent.map_or(id, |parent| parent.group.get())),
            session: Cell::new(parent.map_or(id, |parent| parent.session.get())),
            is_subreaper: Cell::default(),
            has_executed: Cell::default(),
            first_pipes: Cell::default(),
            program_index: parent.map(|parent| parent.program_index.clone()).unwrap_or_default(),
            actions: parent.map(|parent| parent.actions.clone()).unwrap_or_default(),
            cpu: Rc::default(),
            children_cpu: CpuTime::default(),
            timers: Timers::default(),
            pending: Pending::default(),
            exit_signal: Cell::new(Some(Signal(libc::SIGCHLD))),
            parent_death_signal: Cell::default(),
            is_stopped: Cell::default(),
            stops: Cell::default(),
            ended: RefCell::default(),
            last_name: RefCell::default(),
            change: Cell::default(),
            changed: WaitQueue::default(),
            child_changed: WaitQueue::default(),
        });
        machine.processes.borrow_mut().insert(id, process.clone());
        if parent.is_none() {
            machine.enter_container(&process);
        }
        process
    }

    pub(crate) fn machine(&self) -> Rc<Machine> {
        self.machine.upgrade().expect("a machine outlives its programs")
    }

    pub(crate) fn space(&self) -> Rc<AddressSpace> {
        self.space.borrow().clone()
    }

    pub(crate) fn credentials(&self) -> Rc<Credentials> {
        self.credentials.borrow().clone()
    }

    /// In the order of their ids.
    pub(crate) fn threads(&self) -> Vec<Rc<Thread>> {
        self.threads.borrow().values().cloned().collect()
    }

    pub(crate) fn thread_count(&self) -> usize {
        self.threads.borrow().len()
    }

    pub(crate) fn ended(&self) -> Option<Ended> {
        self.ended.borrow().clone()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.borrow().is_some()
    }

    /// Whether it has ended and released everything but its id.
    pub(crate) fn is_zombie(&self) -> bool {
        matches!(self.change.get(), Some(Change::Exited(_) | Change::Killed(_)))
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.get()
    }

    pub(crate) fn may_run(&self) -> bool {
        !self.is_stopped() && !self.has_ended()
    }

    /// Before it leaves its address space by an exit or `execve`.
    pub(crate) fn close_aio(&self) {
        if Rc::strong_count(&self.space.borrow()) == 1 {
            self.space().aio.close_all();
        }
    }

    /// `caller` has started a new program, and is the only thread from now on.
    pub(crate) fn executed(&self, caller: &Rc<Thread>, image: Image, set_ids: SetIds) {
        self.threads().iter().filter(|thread| !Rc::ptr_eq(thread, caller)).for_each(|thread| thread.remove());
        caller.executed();
        self.close_aio();
        self.space.replace(Rc::new(AddressSpace { image: Rc::new(image), ..AddressSpace::default() }));
        caller.set_credentials(caller.credentials().executed(set_ids));
        self.space().is_undumpable.set(caller.credentials().is_elevated());
        self.delete_posix_timers();
        self.actions.reset_handlers();
        self.descriptors.close_on_exec();
        self.exit_signal.set(Some(Signal(libc::SIGCHLD)));
        self.has_executed.set(true);
        self.first_pipes.set(Some(self.standard_pipes()));
        self.changed.notify(crate::objects::Events::empty());
    }
}
