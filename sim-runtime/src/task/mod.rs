//! Tasks: identity, spawning, joining, aborting.
//!
//! A task belongs to an incarnation of a node and has an **identity**: a hash of (node, the spawning task's
//! identity, its name and key). No counter enters it, so a task keeps its identity when others come and go;
//! two tasks with the same name and key under one parent share it. The default scheduler also tells those apart.
//! Unnamed tasks are named by their spawn place (file, line, column): name what should survive an edit.
//!
//! The crate `async-task` stores a task, counts references to it and makes its wakers. Files here: `future.rs` catches
//! panics, `table.rs` lists the tasks of a world, `inbox.rs` queues woken tasks.
//!
//! Invariants: a task is polled only by its world's thread; dropping a `JoinHandle` detaches the task.
//! Not here: which task runs next (`schedule.rs`), the end of tasks (`teardown.rs`).

mod future;
mod inbox;
mod table;

use std::future::Future;
use std::panic::Location;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

// Custom tasks spawn 2.6 times as fast, but gain only 3 % on a Raft seed, for 650 lines and `unsafe`.
use async_task::FallibleTask;

use self::future::{NoResult, TaskFuture};
pub(crate) use self::inbox::{OutsideWake, WorldNumber, is_any_woken_outside, take_woken_outside};
pub(crate) use self::table::{Metadata, Runnable, TaskEntry, TaskKey, TaskTable, TasksOfNode};
use crate::context;
use crate::executor::ExecutorState;
use crate::handle::Handle;
use crate::node::Owner;
use crate::observer::SpawnedTask;
use crate::rng::{hash_name, mix};
use crate::schedule::{TaskInfo, next_in_bucket};
pub use crate::yielding::yield_now;

/// Why a task gave no result.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum JoinError {
    /// It was aborted, or its node went down.
    #[error("the task was cancelled")]
    Cancelled,
    /// It panicked, with this message.
    #[error("the task panicked: {0}")]
    Panicked(String),
}

/// Waits for the result of a task. Dropping it detaches the task, which then runs on by itself.
///
/// # Cancel safety
/// Waiting on `&mut handle` is cancel safe: the result stays in the handle. Dropping the handle itself loses the result, and
/// does not stop the task; [`JoinHandle::abort`] does.
pub struct JoinHandle<T> {
    /// `None` if the task never started, and once the result was taken.
    task: Option<FallibleTask<Result<T, NoResult>, Metadata>>,
    /// Another task may use it after this one has ended.
    id: u32,
    handle: Handle,
}

impl<T> JoinHandle<T> {
    /// Drops the task at the await point where it stands, as soon as the executor gets to it.
    pub fn abort(&self) {
        if let Some(id) = self.running_task() {
            self.handle.abort_task(id);
        }
    }

    /// The id of the task, if it has not ended.
    pub(crate) fn running_task(&self) -> Option<u32> {
        (!self.is_finished()).then_some(self.id)
    }

    /// Whether it has returned, panicked or been dropped.
    #[inline]
    pub fn is_finished(&self) -> bool {
        self.task.as_ref().is_none_or(FallibleTask::is_finished)
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(id) = self.running_task() {
            self.handle.set_joiner(id, cx.waker());
            return Poll::Pending;
        }
        let Some(task) = &mut self.task else { return Poll::Ready(Err(JoinError::Cancelled)) };
        let result = ready!(Pin::new(task).poll(cx));
        // A drop would try to cancel the task first.
        if let Some(task) = self.task.take() {
            task.detach();
        }
        Poll::Ready(match result {
            Some(Ok(value)) => Ok(value),
            Some(Err(NoResult::Panicked(panic))) => {
                self.handle.withdraw_panic(&panic);
                Err(JoinError::Panicked(panic.text))
            }
            Some(Err(NoResult::Detached)) | None => Err(JoinError::Cancelled),
        })
    }
}

impl<T> Drop for JoinHandle<T> {
    fn drop(&mut self) {
        if let Some(id) = self.running_task() {
            self.handle.detach_task(id);
        }
        if let Some(task) = self.task.take() {
            task.detach();
        }
    }
}

impl<T> std::fmt::Debug for JoinHandle<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinHandle").field("finished", &self.is_finished()).finish()
    }
}

/// Starts a task on the caller's node incarnation.
///
/// # Panics
/// Outside a run.
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + 'static,
    F::Output: 'static,
{
    task("").spawn(future)
}

/// A task with a name: `task("replicator").key(3).spawn(..)`.
pub fn task(name: &'static str) -> Builder {
    Builder { name, key: 0 }
}

/// Names a task before it is spawned.
#[derive(Copy, Clone, Debug)]
#[must_use = "nothing runs before spawn()"]
pub struct Builder {
    name: &'static str,
    key: u64,
}

impl Builder {
    /// Tells tasks of one name apart: the peer that a replicator serves, say.
    pub fn key(self, key: u64) -> Self {
        Self { key, ..self }
    }

    /// Starts it on the caller's node incarnation. On a dead one nothing starts, and the handle says so.
    ///
    /// # Panics
    /// Outside a run.
    #[track_caller]
    pub fn spawn<F>(self, future: F) -> JoinHandle<F::Output>
    where
        F: Future + 'static,
        F::Output: 'static,
    {
        let handle = context::current();
        handle.spawn_task(handle.owner(), Location::caller(), self.name, self.key, future)
    }
}

impl Handle {
    /// Starts a task on `owner`. If that incarnation is dead nothing starts, and the handle says so.
    #[track_caller]
    pub fn spawn_on<F>(&self, owner: Owner, name: &'static str, key: u64, future: F) -> JoinHandle<F::Output>
    where
        F: Future + 'static,
        F::Output: 'static,
    {
        self.spawn_task(owner, Location::caller(), name, key, future)
    }

    /// The same, as if `place` had done it.
    pub(crate) fn spawn_task<F>(
        &self,
        owner: Owner,
        place: &'static Location<'static>,
        name: &'static str,
        key: u64,
        future: F,
    ) -> JoinHandle<F::Output>
    where
        F: Future + 'static,
        F::Output: 'static,
    {
        let core = &self.core;
        let mut executor = core.executor.borrow_mut();
        if !executor.is_live(owner) {
            drop(executor);
            return JoinHandle { task: None, id: 0, handle: self.clone() };
        }
        let name_hash = if name.is_empty() { core.hash_of_place(place) } else { hash_name(name) };
        let path = mix(u64::from(owner.node.0), self.current_identity());
        let info = TaskInfo { identity: mix(path, mix(name_hash, key)), owner };
        let instance = match core.current.get().task.and_then(|id| executor.tasks.get_mut(id as usize)) {
            Some(parent) => {
                parent.spawn = next_in_bucket(parent.spawn, self.now_ns());
                mix(info.identity ^ parent.instance, parent.spawn)
            }
            None => {
                core.spawn_outside_tasks.set(next_in_bucket(core.spawn_outside_tasks.get(), self.now_ns()));
                mix(info.identity, core.spawn_outside_tasks.get())
            }
        };
        let born = core.born.replace(core.born.get() + 1);
        let entry = executor.tasks.vacant_entry();
        let id = u32::try_from(entry.key()).expect("fewer than 2^32 tasks are alive at once");
        let metadata = Metadata { world: core.number, id, info };
        let builder = async_task::Builder::new().metadata(metadata);
        #[allow(unsafe_code, reason = "`spawn_local` compares the ids of threads, and a guest has its own")]
        // SAFETY: the future is `'static`. Only its world polls and drops it, since `inbox::schedule` hands a task to no other,
        // and a world is not `Send`.
        let (runnable, task) =
            unsafe { builder.spawn_unchecked(move |_| TaskFuture::new(id, future), inbox::schedule) };
        entry.insert(TaskEntry {
            waker: runnable.waker(),
            info,
            instance,
            step: 0,
            spawn: 0,
            marked_futures: 0,
            born,
            name,
            key,
            place,
            waiting: "its first poll",
            joiner: None,
            instant: 0,
            polls_at_instant: 0,
            is_aborted: false,
            is_detached: false,
        });
        let ExecutorState { nodes, tasks, .. } = &mut *executor;
        nodes[owner.node.index()].tasks.push(TaskKey { id, born }, tasks);
        drop(executor);
        core.observed(|observer| observer.on_spawn(id, SpawnedTask { owner, name, key, place }));
        if let Some(log) = &core.decisions {
            log.borrow_mut().order.note_spawn(SpawnedTask { owner, name, key, place });
        }
        core.schedule(runnable);
        JoinHandle { task: Some(task.fallible()), id, handle: self.clone() }
    }
}
