//! Sets of System V semaphores, their waiting threads, and the adjustments of `SEM_UNDO`.
//!
//! Invariants: as in Linux, the change that lets a waiting thread go on also performs its operations, oldest thread first. So a
//! value that is 0 for an instant ends a wait for 0. Like segments, sets survive a kill and end with a power loss.
//! Not here: permissions and times (`syscalls::semaphores`).

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::rc::{Rc, Weak};

use libc::{sembuf, semid_ds};
use sim_ordered::OrderedMap;

use super::{Machine, Process, Thread};
use crate::abi::{Errno, Pid, Result, require};

/// `SEMVMX`.
pub(crate) const MAX_VALUE: c_int = 32_767;
/// `SEMMSL` and `SEMMNI`: the most semaphores of a set, and the most sets.
pub(crate) const MAX_COUNT: usize = 32_000;
/// `SEMMNS`: the most semaphores of a node. Linux allows a thousand times as many, which would take 8 GB.
pub(crate) const MAX_TOTAL: usize = 1_024_000;
/// `SEMOPM`.
pub(crate) const MAX_OPERATIONS: usize = 500;

/// The sets of a node, by id. No id is used twice.
#[derive(Default)]
pub(crate) struct Semaphores {
    pub(crate) sets: RefCell<OrderedMap<c_int, Rc<SemaphoreSet>>>,
    pub(crate) used_ids: Cell<c_int>,
}

#[derive(Copy, Clone, Default)]
pub(crate) struct Semaphore {
    pub(crate) value: c_int,
    /// The id of the last process that has used it.
    pub(crate) user: c_int,
}

/// One `semop`. It waits until it has a result or is dropped.
pub(crate) struct Attempt {
    thread: Rc<Thread>,
    operations: Vec<sembuf>,
    /// The operation that cannot be performed yet.
    obstacle: Cell<Option<sembuf>>,
    pub(crate) result: Cell<Option<Result<()>>>,
}

pub(crate) struct SemaphoreSet {
    pub(crate) status: Cell<semid_ds>,
    pub(crate) members: RefCell<Vec<Semaphore>>,
    /// The amounts that the exit of a process adds, by the index of the semaphore.
    adjustments: RefCell<OrderedMap<(Pid, usize), c_int>>,
    waiting: RefCell<Vec<Weak<Attempt>>>,
}

impl SemaphoreSet {
    pub(crate) fn new(status: semid_ds) -> Self {
        let members = vec![Semaphore::default(); status.sem_nsems as usize].into();
        Self { status: status.into(), members, adjustments: RefCell::default(), waiting: RefCell::default() }
    }

    /// Every index in `operations` must be valid.
    pub(crate) fn operate(&self, thread: &Rc<Thread>, operations: Vec<sembuf>) -> Rc<Attempt> {
        let (obstacle, result) = Default::default();
        let attempt = Rc::new(Attempt { thread: thread.clone(), operations, obstacle, result });
        attempt.result.set(self.perform(&attempt));
        self.waiting.borrow_mut().push(Rc::downgrade(&attempt));
        self.serve_waiting();
        attempt
    }

    /// Performs all operations or none. `None` if the thread has to wait.
    fn perform(&self, attempt: &Attempt) -> Option<Result<()>> {
        let (mut members, mut adjustments) = (self.members.borrow_mut(), self.adjustments.borrow_mut());
        let (process, mut changes) = (attempt.thread.process.id, Vec::<(usize, c_int, c_int)>::new());
        for operation in &attempt.operations {
            let (index, amount) = (usize::from(operation.sem_num), c_int::from(operation.sem_op));
            let has = |flag| c_int::from(operation.sem_flg) & flag != 0;
            let (_, value, adjustment) =
                changes.iter().copied().rfind(|change| change.0 == index).unwrap_or_else(|| {
                    (index, members[index].value, adjustments.get(&(process, index)).copied().unwrap_or(0))
                });
            if value + amount < 0 || amount == 0 && value != 0 {
                attempt.obstacle.set(Some(*operation));
                return has(libc::IPC_NOWAIT).then_some(Err(Errno(libc::EAGAIN)));
            }
            let adjustment = if has(libc::SEM_UNDO) { adjustment - amount } else { adjustment };
            if value + amount > MAX_VALUE || i16::try_from(adjustment).is_err() {
                return Some(Err(Errno(libc::ERANGE)));
            }
            changes.push((index, value + amount, adjustment));
        }
        for (index, value, adjustment) in changes {
            members[index] = Semaphore { value, user: process.0 };
            match adjustment {
                0 => adjustments.remove(&(process, index)),
                _ => adjustments.insert((process, index), adjustment),
            };
        }
        Some(Ok(()))
    }

    /// Those of a stopped process stay, but do not count.
    fn waiting(&self) -> Vec<Rc<Attempt>> {
        let mut waiting = self.waiting.borrow_mut();
        waiting.retain(|it| it.upgrade().is_some_and(|it| it.result.get().is_none()));
        waiting.iter().filter_map(Weak::upgrade).filter(|it| it.thread.process.may_run()).collect()
    }

    fn serve_waiting(&self) {
        while let Some((result, attempt)) =
            self.waiting().into_iter().find_map(|it| Some((self.perform(&it)?, it)))
        {
            attempt.finish(result);
        }
    }

    /// The number of threads that wait for the semaphore `index` to become zero, or else to grow.
    pub(crate) fn count_waiting(&self, index: usize, for_zero: bool) -> usize {
        let is_meant = |it: sembuf| usize::from(it.sem_num) == index && (it.sem_op == 0) == for_zero;
        self.waiting().iter().filter(|attempt| attempt.obstacle.get().is_some_and(is_meant)).count()
    }

    /// Sets the semaphores from the index `first` on, and clears their adjustments.
    pub(crate) fn set_values(&self, first: usize, values: &[u16], process: Pid) -> Result<()> {
        require(values.iter().all(|value| c_int::from(*value) <= MAX_VALUE), libc::ERANGE)?;
        for (member, value) in self.members.borrow_mut()[first..].iter_mut().zip(values) {
            *member = Semaphore { value: (*value).into(), user: process.0 };
        }
        self.adjustments.borrow_mut().retain(|(_, index), _| !(first..first + values.len()).contains(index));
        self.serve_waiting();
        Ok(())
    }

    pub(crate) fn note_removed(&self) {
        self.waiting().iter().for_each(|attempt| attempt.finish(Err(Errno(libc::EIDRM))));
    }
}

impl Attempt {
    fn finish(&self, result: Result<()>) {
        self.result.set(Some(result));
        self.thread.waker.wake_by_ref();
    }
}

impl Machine {
    pub(crate) fn semaphores(&self) -> Rc<Semaphores> {
        let boot = (self.files.node, self.files.disk.power_losses());
        self.shared.semaphores.borrow_mut().entry(boot).or_default().clone()
    }
}

impl Process {
    /// Applies its adjustments, at its end.
    pub(super) fn undo_semaphores(&self) {
        for set in self.machine().semaphores().sets.borrow().values() {
            set.adjustments.borrow_mut().retain(|(process, index), adjustment| {
                if *process == self.id {
                    let member = &mut set.members.borrow_mut()[*index];
                    *member = Semaphore {
                        value: (member.value + *adjustment).clamp(0, MAX_VALUE),
                        user: self.id.0,
                    };
                }
                *process != self.id
            });
            set.serve_waiting();
        }
    }
}
