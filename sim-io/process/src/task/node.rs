//! The state of a task node, and that of all task nodes of a run.

use std::cell::{Cell, OnceCell, RefCell};
use std::ffi::c_int;
use std::ops::Range;
use std::rc::{Rc, Weak};
use std::sync::{Arc, OnceLock};
use std::task::Waker;

use sim_diagnosis::pools::StartedThreads;
use sim_diagnosis::pools::real_threads::Contact;
use sim_runner::printed::Printer;
use sim_runtime::device::{Device, DeviceId};
use sim_runtime::guest::WorldAccess;
use sim_runtime::{Handle, JoinHandle};
use sim_world::moments::NodeTurns;

use super::futex::Waiters;
use super::thread::TaskThread;
use super::threads::Threads;
use super::{Threading, spawned};
use crate::abi::{Fd, Result, SigAction, Signal};
use crate::machine::{Launch, Machine, Process, Thread};
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::objects::epoll::Epoll;
use crate::objects::eventfd::EventFd;
use crate::run::call_trace;
use crate::syscalls::Context;
use crate::test_environment::TestEnvironment;
use crate::vfs::{self, FileSettings};

/// The descriptors of task nodes begin here, above all real ones. Each start of a node has its own range, so a number tells its owner.
pub const FIRST_DESCRIPTOR: c_int = 1 << 24;
const DESCRIPTORS_EACH: c_int = 1 << 16;

/// A real thread that wakes a node gives only a descriptor, which all runs have. So a probe for such threads begins at a later range.
const FIRST_PLACE_OF_PROBE: usize = 1 << 14;
pub(super) const FIRST_DESCRIPTOR_OF_PROBE: c_int =
    FIRST_DESCRIPTOR + FIRST_PLACE_OF_PROBE as c_int * DESCRIPTORS_EACH;

/// The descriptors of tokio's real pipe for signals.
pub static SIGNAL_PIPE: OnceLock<[c_int; 2]> = OnceLock::new();

/// One start of a task node.
pub(super) struct TaskNode {
    pub(super) world: Handle,
    pub(super) all: Rc<TaskNodes>,
    pub(super) access: WorldAccess,
    /// For its handlers. To them, all its threads are one.
    pub(super) context: Context,
    pub(super) descriptors: Range<c_int>,
    /// Its disk is prepared when it first names a file. Most nodes never do, and that takes longer than a short run.
    has_files: Cell<bool>,
    pub(super) test: Option<Arc<TestEnvironment>>,
    pub(super) printer: Printer,
    /// See [`super::begin_event_loop`].
    pub(super) event_loop: OnceCell<Waker>,
    pub(super) epoll: OnceCell<Rc<Epoll>>,
    /// As in its [`Launch`], but nearer for each call.
    pub(super) traces_calls: bool,
    pub(super) turns: NodeTurns,
    pub(super) threading: Threading,
    /// With real threads. The body of a test has none.
    pub(super) contact: Option<Rc<Contact>>,
    /// The tasks of its further threads.
    pub(super) jobs: RefCell<Vec<JoinHandle<()>>>,
    /// Those of [`Threading::Any`], which are all within the task of the first.
    pub(super) threads: Option<Threads>,
    pub(super) is_over: Cell<bool>,
}

impl TaskNode {
    pub(super) fn new(test: Option<Arc<TestEnvironment>>, threading: Threading) -> Rc<Self> {
        let world = Handle::current();
        let all = world.device::<TaskNodes>();
        sim_runtime::switches::note_task_node();
        let contact = test.is_none().then(|| sim_guard::unwatched(|| StartedThreads::note_task_node(&world)));
        let is_probe = contact.as_ref().is_some_and(|contact| contact.is_probe());
        let place = all.free_place(if is_probe { FIRST_PLACE_OF_PROBE } else { 0 });
        let first = FIRST_DESCRIPTOR + place as c_int * DESCRIPTORS_EACH;
        let descriptors = first..first + DESCRIPTORS_EACH;

        let machine = Machine::current();
        let traces_calls = call_trace::is_wanted(false).unwrap_or(false);
        let launch = Launch { traces_calls, ..Launch::default() };
        let process = Process::new(&machine, Rc::new(launch), Memory::OWN, Rc::default(), None);
        // Signals, debuggers and reports look for real processes in the machine's list.
        process.reap();
        machine.task_process.replace(Rc::downgrade(&process));
        machine.check_of_proc.set(Some(super::check_entry_of_proc));
        process.descriptors.confine_to(descriptors.clone());
        process
            .actions
            .set(Signal(libc::SIGPIPE), SigAction { handler: libc::SIG_IGN, ..SigAction::default() });

        let context = Context {
            machine,
            thread: Thread::of_task_node(&process),
            credentials: process.credentials(),
            process,
            memory: Memory::OWN,
            call: SystemCall::planned(0, 0, [0; 6]),
        };
        let node = Rc::new(Self {
            threads: if matches!(threading, Threading::Any) { Some(Threads::new(&world)) } else { None },
            threading,
            contact,
            epoll: OnceCell::new(),
            traces_calls,
            turns: NodeTurns::of_current_node(&world),
            access: WorldAccess::to(world.clone()),
            world,
            all,
            context,
            descriptors,
            has_files: Cell::new(false),
            test,
            printer: Printer::of_run(),
            event_loop: OnceCell::new(),
            jobs: RefCell::default(),
            is_over: Cell::new(false),
        });
        node.all.nodes.borrow_mut()[place] = Rc::downgrade(&node);
        node
    }

    pub(super) fn begin_event_loop(&self, waker: &Waker) {
        self.event_loop.get_or_init(|| waker.clone());
        if let Ok(epoll) = self.context.object(Fd(self.descriptors.start), libc::EINVAL) {
            self.epoll.get_or_init(|| epoll);
        }
    }

    pub(super) fn prepare_files(&self) -> Result<()> {
        if !self.has_files.replace(true) {
            let mut settings = FileSettings::default();
            self.test.iter().for_each(|test| settings.add_test(test));
            self.context.process.folder.replace(vfs::prepare(&self.context.machine, &settings)?);
        }
        Ok(())
    }

    /// Does what Linux does at the end of a process.
    pub(super) fn release(&self) {
        self.jobs.take().iter().for_each(JoinHandle::abort);
        self.context.process.descriptors.close_all();
    }
}

/// The task nodes of a world.
#[derive(Default)]
pub(super) struct TaskNodes {
    /// In the order of their descriptors.
    nodes: RefCell<Vec<Weak<TaskNode>>>,
    pub(super) waiters: Waiters,
    /// Threads that were killed in the middle of the program's code.
    pub(super) interrupted: RefCell<Vec<Rc<TaskThread>>>,
    /// One of those has woken a futex.
    pub(super) has_woken: Cell<bool>,
}

impl TaskNodes {
    /// A range is used again only when all others have been, since a waker of a dead node may still name it.
    fn free_place(&self, first: usize) -> usize {
        const PLACES: usize = ((c_int::MAX - FIRST_DESCRIPTOR) / DESCRIPTORS_EACH) as usize;
        let mut nodes = self.nodes.borrow_mut();
        if nodes.len() == PLACES {
            return nodes
                .iter()
                .position(|node| node.strong_count() == 0)
                .expect("fewer task nodes run at once");
        }

        let place = nodes.len().max(first);
        nodes.resize(place + 1, Weak::new());
        place
    }

    /// `None` unless `descriptor` is an `eventfd`, or its node is gone.
    pub(super) fn signal_event(&self, descriptor: c_int) -> Option<()> {
        let place =
            usize::try_from(descriptor.checked_sub(FIRST_DESCRIPTOR)?).ok()? / DESCRIPTORS_EACH as usize;
        let node = self.nodes.borrow().get(place)?.upgrade();
        if let Some(node) = node.filter(|node| !node.is_over.get()) {
            node.context.process.descriptors.get(Fd(descriptor)).ok()?.downcast::<EventFd>()?.signal();
        }
        Some(())
    }
}

impl Device for TaskNodes {
    const ID: DeviceId = DeviceId(13);

    fn new(_world: &Handle) -> Self {
        Self::default()
    }

    fn fire(&self, _world: &Handle, _token: u64) {}

    /// A stack cannot be unwound through C, so interrupted threads have to run on to free their memory. Now that changes no verdict.
    fn clear(&self) {
        /// Two threads could wake each other for ever.
        const MOST_ROUNDS_WITHOUT_END: u32 = 100;

        let mut threads = self.interrupted.take();
        let mut rounds_without_end = 0;
        Handle::current().unobserved(|| {
            // One may wait for a lock that another holds.
            while rounds_without_end < MOST_ROUNDS_WITHOUT_END {
                let ended = threads.extract_if(.., |thread| thread.run_to_end()).count();
                if !self.has_woken.take() && ended == 0 {
                    break;
                }
                rounds_without_end = if ended == 0 { rounds_without_end + 1 } else { 0 };
            }
        });
        spawned::note_left_behind(threads.iter().filter(|thread| thread.is_spawned()).count());
    }
}
