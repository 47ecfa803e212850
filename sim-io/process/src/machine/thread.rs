//! A thread: its state, and the parts that `clone` and `execve` keep.

use std::cell::{Cell, RefCell};
use std::ops::Deref;
use std::rc::Rc;
use std::task::Waker;

use super::absence::Absence;
use super::holds::ThreadHolds;
use super::pace::Polling;
use super::rounds::Rounds;
use super::signals::ThreadSignals;
use super::timing::Scheduling;
use super::{Process, Task, Work};
use crate::abi::{Credentials, Ptr, Tid};
use crate::native::tracee::Tracee;
use crate::objects::clock::CpuTime;

/// The thread of a task node has none. It is in no list, and makes no call that needs one (`task/support.rs`).
pub(crate) struct RealThread(Option<Tracee>);

impl Deref for RealThread {
    type Target = Tracee;

    fn deref(&self) -> &Tracee {
        self.0.as_ref().expect("only the threads of processes are traced")
    }
}

pub(crate) struct Thread {
    id: Cell<Tid>,
    pub(crate) task: Task,
    pub(crate) process: Rc<Process>,
    pub(crate) real: RealThread,
    pub(crate) waker: Waker,
    /// At most 15 bytes.
    pub(crate) name: RefCell<Vec<u8>>,
    pub(crate) cpu: Rc<CpuTime>,
    pub(crate) scheduling: Cell<Scheduling>,
    pub(crate) polling: Polling,
    pub(crate) rounds: Rounds,
    pub(crate) holds: ThreadHolds,
    pub(crate) absence: RefCell<Option<Absence>>,
    pub(crate) signals: ThreadSignals,
    /// Whether `SA_RESTART` applies to the current call.
    pub(crate) may_restart: Cell<bool>,
    /// The global time since which it waits in a call without a timeout.
    pub(crate) blocked_since_ns: Cell<Option<u64>>,
    /// The futex that is cleared and woken at its exit.
    pub(crate) exit_futex: Cell<Ptr<u32>>,
    /// The head of the list of robust mutexes that it holds.
    pub(crate) robust_list: Cell<Ptr<[u64; 3]>>,
    /// The size of its stack, if its creator has stated it.
    pub(crate) stack_bytes: Cell<u64>,
    credentials: RefCell<Rc<Credentials>>,
}

impl Thread {
    /// Adds a thread to `process`, which the scheduler will start. It inherits from `creator`.
    pub(crate) fn new(process: &Rc<Process>, real: Tracee, creator: Option<&Self>) -> Rc<Self> {
        let id = if process.thread_count() == 0 { Tid(process.id.0) } else { process.machine().new_id() };
        let thread = Self::unlisted(process, id, RealThread(Some(real)), creator);
        if id.0 == process.id.0 {
            process.credentials.replace(thread.credentials());
        }
        creator.inspect(|creator| creator.holds.is_parent.set(true));
        thread.register();
        process.launch.queue.push(Work::Start(thread.clone()));
        thread
    }

    pub(crate) fn of_task_node(process: &Rc<Process>) -> Rc<Self> {
        Self::unlisted(process, Tid(process.id.0), RealThread(None), None)
    }

    fn unlisted(process: &Rc<Process>, id: Tid, real: RealThread, creator: Option<&Self>) -> Rc<Self> {
        Rc::new(Self {
            id: Cell::new(id),
            task: Task(id),
            process: process.clone(),
            real,
            waker: process.launch.queue.waker(Task(id)),
            name: creator.map_or_else(|| b"main".to_vec().into(), |creator| creator.name.clone()),
            signals: ThreadSignals::new(creator.map(Self::mask).unwrap_or_default()),
            cpu: Rc::default(),
            scheduling: creator
                .map_or(Scheduling::new(process.launch.timing), |creator| {
                    creator.scheduling.get().inherited()
                })
                .into(),
            polling: Polling::default(),
            rounds: Rounds::default(),
            holds: ThreadHolds::default(),
            absence: RefCell::default(),
            may_restart: Cell::default(),
            blocked_since_ns: Cell::default(),
            exit_futex: Cell::default(),
            robust_list: Cell::default(),
            stack_bytes: Cell::default(),
            credentials: creator.map_or_else(|| process.credentials(), Self::credentials).into(),
        })
    }

    pub(crate) fn id(&self) -> Tid {
        self.id.get()
    }

    pub(crate) fn credentials(&self) -> Rc<Credentials> {
        self.credentials.borrow().clone()
    }

    /// As in Linux, another identity makes the process undumpable and clears the signal for the death of its parent.
    pub(crate) fn set_credentials(&self, new: Credentials) {
        let identity =
            |of: &Credentials| [of.user.effective, of.user.files, of.group.effective, of.group.files];
        if identity(&new) != identity(&self.credentials()) {
            self.process.space().is_undumpable.set(true);
            self.process.parent_death_signal.take();
        }
        self.credentials.replace(Rc::new(new));
        if self.id().0 == self.process.id.0 {
            self.process.credentials.replace(self.credentials());
        }
    }

    pub(crate) fn set_name(&self, name: &[u8]) {
        self.name.replace(name[..name.len().min(15)].to_vec());
    }

    /// Removes a thread that has ended.
    pub(crate) fn remove(&self) {
        self.unregister();
        self.process.launch.queue.push(Work::Remove(self.task));
        self.process.retarget_signals(!self.mask());
    }

    pub(super) fn executed(self: &Rc<Self>) {
        self.unregister();
        self.id.set(Tid(self.process.id.0));
        self.register();
        self.exit_futex.take();
        self.robust_list.take();
        self.stack_bytes.take();
        self.rounds.armed.take();
    }

    fn register(self: &Rc<Self>) {
        self.process.threads.borrow_mut().insert(self.id(), self.clone());
        self.process.machine().threads.borrow_mut().insert(self.id(), self.clone());
    }

    fn unregister(&self) {
        self.process.launch.tokio.iter().for_each(|watch| watch.note_end(self.id()));
        self.process.threads.borrow_mut().remove(&self.id());
        self.process.machine().threads.borrow_mut().remove(&self.id());
    }
}
