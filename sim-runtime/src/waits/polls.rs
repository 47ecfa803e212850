//! The task's part of an examined run: reports its polls, and the fate of each clone of its waker.

use std::cell::Cell;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;

use super::recorder::{Reply, Request, TaskId, WaitId};
use super::site;
use crate::export::is_exporting;
use crate::task::{Runnable, TaskEntry};
use crate::world::Core;
use crate::{Handle, context, reporting_waker};

/// The name of the function below which a stack has no frame of the polled task.
pub const POLL_FRAME: &str = "poll_examined";

/// The number of this node process in its run, if that is examined.
static PROCESS: OnceLock<Option<u32>> = OnceLock::new();

/// By the addresses of their tasks. An experiment wakes them.
static WAKERS: Mutex<OrderedMap<usize, Waker>> = Mutex::new(OrderedMap::new());
/// Their number, so that other runs need not take the lock.
static KEPT_WAKERS: AtomicU32 = AtomicU32::new(0);

#[derive(Copy, Clone)]
pub(super) struct Running {
    pub(super) task: TaskId,
    /// The stack address of its [`POLL_FRAME`].
    floor: usize,
    /// The clone that it has made last in this poll, unless it has woken something since.
    latest_clone: Option<(Origin, u64)>,
    /// The clone of its own that it has woken last in this poll, unless it has used another since.
    latest_wake: Option<Origin>,
}

impl Running {
    pub(super) fn new(task: TaskId, floor: usize) -> Self {
        Self { task, floor, latest_clone: None, latest_wake: None }
    }
}

/// Equal for the clones of one waker that one `.await` makes in different polls.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) waker: usize,
    /// The bytes of stack above the [`POLL_FRAME`].
    pub(super) depth: usize,
}

/// What a thread knows about its poll.
#[derive(Default)]
pub(super) struct PollState {
    pub(super) running: Option<Running>,
    postponed: Option<Arc<Tracked>>,
}

impl PollState {
    /// Exchanges it with that of the calling thread.
    pub(super) fn swap(&mut self) {
        self.running = RUNNING.replace(self.running);
        self.postponed = POSTPONED.replace(self.postponed.take());
    }
}

thread_local! {
    static RUNNING: Cell<Option<Running>> = const { Cell::new(None) };
    /// A wake that is left out if the running task replaces that clone next: see [`Tracked`].
    static POSTPONED: Cell<Option<Arc<Tracked>>> = const { Cell::new(None) };
    /// The waker that the current task of our executor gets in place of its own, or null.
    static LENT: Cell<*const Waker> = const { Cell::new(std::ptr::null()) };
}

/// A task of a tokio runtime.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TokioTask {
    /// The future in `block_on`. A task `shares_thread` if its runtime has only one, and that is the thread of the test.
    Main { shares_thread: bool, is_in_background: bool },
    /// `id` grows in the order of spawning. `code` is as in [`crate::tokio_order::Step`].
    Spawned { id: u64, code: u64, shares_thread: bool },
    /// A job of `spawn_blocking`.
    Job { id: u64, code: u64 },
}

/// What is to be done with a task.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Step {
    /// As in any run.
    Poll,
    /// An experiment wants its future dropped.
    Drop,
    /// An experiment wants none of its code to run. The run ends before the task would be needed.
    Skip,
}

/// The calling node runs tasks of tokio.
pub fn note_runtime() {
    if is_exporting() {
        process();
    } else {
        Request::Open { is_process: false }.send();
    }
}

/// The number of the calling node process in an examined run, or 0 within the simulator. `None` in any other run.
fn process() -> Option<u32> {
    if !is_exporting() {
        return context::with(|world| world.core.waits.is_some())?.then_some(0);
    }
    *PROCESS.get_or_init(|| match (Request::Open { is_process: true }).send() {
        Reply::Process(number) => Some(number),
        _ => None,
    })
}

/// Whether the caller's run is examined.
#[inline]
pub fn is_examined() -> bool {
    process().is_some()
}

/// Whether this thread polls a task of an examined run.
#[inline]
pub(crate) fn is_watched() -> bool {
    RUNNING.get().is_some()
}

pub(super) fn running_task() -> Option<TaskId> {
    RUNNING.get().map(|running| running.task)
}

/// Lets `step` poll or drop the task at `address`, which is its own until it ends. `step` returns whether it has ended.
pub fn poll_tokio_task(address: usize, kind: TokioTask, waker: &Waker, step: &mut dyn FnMut(Step) -> bool) {
    let task = TaskId { process: process().unwrap_or_default(), address };
    poll_examined(task, Request::Begin { task, kind }.send(), waker, step);
}

#[inline(never)]
fn poll_examined(task: TaskId, reply: Reply, waker: &Waker, step: &mut dyn FnMut(Step) -> bool) {
    /// The tasks of a `LocalSet` run within a poll of the main future, which may panic.
    struct Polled {
        task: TaskId,
        outer: Option<Running>,
        has_ended: bool,
    }

    impl Drop for Polled {
        fn drop(&mut self) {
            let Self { task, outer, has_ended } = *self;
            deliver_postponed();
            RUNNING.set(None);
            if has_ended {
                release_waker(task.address);
            }
            if let Reply::Wake(address) = (Request::End { task, has_ended }).send() {
                let waker = wakers().get(&address).cloned();
                waker.into_iter().for_each(Waker::wake);
            }
            RUNNING.set(outer);
        }
    }

    let mut polled = Polled { task, outer: RUNNING.take(), has_ended: true };
    let Reply::Step { step: next, keeps_waker } = reply else {
        polled.has_ended = step(Step::Poll);
        return;
    };
    if keeps_waker {
        let former = wakers().insert(task.address, waker.clone());
        KEPT_WAKERS.fetch_add(former.is_none().into(), Ordering::Relaxed);
    }

    let floor = (&raw const polled).addr();
    RUNNING.set(Some(Running::new(task, floor)));
    polled.has_ended = step(next);
}

/// In an examined run: the future of the task at `address` was dropped outside its polls.
pub fn forget_task(address: usize) {
    release_waker(address);
    Request::Gone { task: TaskId { process: process().unwrap_or_default(), address } }.send();
}

fn release_waker(address: usize) {
    if KEPT_WAKERS.load(Ordering::Relaxed) > 0 {
        let waker = wakers().remove(&address);
        KEPT_WAKERS.fetch_sub(waker.is_some().into(), Ordering::Relaxed);
    }
}

fn wakers() -> MutexGuard<'static, OrderedMap<usize, Waker>> {
    WAKERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A clone of a waker that reports its wake and its drop.
///
/// `will_wake` is false for it, so a future replaces it in each poll. Some futures, such as those of hyper's client, wake the clone that
/// they replace. A plain run would have kept it, and this one would poll the task for ever. So that wake is left out:
///
/// | order | left out |
/// |---|---|
/// | the clone, then the wake | always |
/// | the wake, then the clone | from the second time in a row, since a task that sends itself a message does the same once |
struct Tracked {
    wait: WaitId,
    task: TaskId,
    waker: Waker,
    origin: Origin,
    /// The task has woken its previous clone of this origin just before it made this one.
    follows_wake: bool,
}

impl Tracked {
    fn deliver(&self) {
        // What the inner waker does to reach its task is no wait.
        let running = RUNNING.take();
        Request::Woken { wait: self.wait, by: running.map(|running| running.task) }.send();
        self.waker.wake_by_ref();
        RUNNING.set(running.map(|running| Running { latest_clone: None, latest_wake: None, ..running }));
    }
}

pub(super) fn deliver_postponed() {
    if let Some(postponed) = POSTPONED.take() {
        postponed.deliver();
    }
}

impl Wake for Tracked {
    fn wake(self: Arc<Self>) {
        let latest_clone = RUNNING.get().and_then(|running| running.latest_clone);
        let is_replaced =
            latest_clone.is_some_and(|(origin, number)| origin == self.origin && number != self.wait.number);
        if !is_replaced {
            self.wake_by_ref();
        }
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let Some(running) = RUNNING.get() else { return self.deliver() };
        deliver_postponed();

        let is_own = running.task == self.task;
        if is_own && self.follows_wake {
            POSTPONED.set(Some(self.clone()));
        } else {
            self.deliver();
        }
        RUNNING.set(Some(Running {
            latest_clone: None,
            latest_wake: is_own.then_some(self.origin),
            ..running
        }));
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        Request::Dropped { wait: self.wait }.send();
    }
}

/// Returns a fresh `clone` of a waker, which is a wait if an examined task has made it. A waker `is_nested` if it belongs to one of
/// several futures of the task, as those of a `FuturesUnordered` do.
#[inline]
pub fn track(clone: Waker, is_nested: bool) -> Waker {
    let Some(running) = RUNNING.get() else { return clone };
    let depth = running.floor.wrapping_sub((&raw const running).addr());
    let origin = Origin { waker: clone.data().addr(), depth };
    let begun = Cell::new(None);
    let tracked = track_from(running, origin, clone, &|| {
        begun.set(begin_wait(running, is_nested));
        begun.get()
    });

    if let Some(wait) = begun.get().filter(|wait| wait.wants_queue) {
        let waker =
            [tracked.data().addr(), std::ptr::from_ref(tracked.vtable()).addr()].map(|word| word as u64);
        Request::Stores { wait, waker, stack: (&raw const depth).addr() as u64 }.send();
    }
    tracked
}

/// `begin` reports the wait.
pub(super) fn track_from(
    running: Running,
    origin: Origin,
    clone: Waker,
    begin: &dyn Fn() -> Option<WaitId>,
) -> Waker {
    let follows_wake = running.latest_wake == Some(origin);
    if follows_wake {
        POSTPONED.set(None);
    } else {
        deliver_postponed();
    }

    let Some(wait) = begin() else { return clone };
    RUNNING.set(Some(Running { latest_clone: Some((origin, wait.number)), latest_wake: None, ..running }));
    Arc::new(Tracked { wait, task: running.task, waker: clone, origin, follows_wake }).into()
}

fn begin_wait(Running { task, floor, .. }: Running, is_nested: bool) -> Option<WaitId> {
    let Reply::Wait { wait, wants_stack } = (Request::Cloned { task, is_nested }).send() else { return None };
    if wants_stack {
        Request::Stands { wait, site: site::of_caller(floor).unwrap_or(wait.number) }.send();
    }
    Some(wait)
}

/// The task at `address`, or the running one, is woken without a clone of its waker. If it does that itself, it yields.
pub fn note_self_wake(address: Option<usize>) {
    let running = RUNNING.get().filter(|running| address.is_none_or(|it| it == running.task.address));
    if let Some(wait) = running.and_then(|running| begin_wait(running, false)) {
        Request::Yields { wait }.send();
    }
}

/// The calling thread of a task node is about to block.
#[inline]
pub fn note_block() {
    if let Some(Running { task, floor, .. }) = RUNNING.get() {
        Request::Blocks { task, site: site::of_caller(floor).unwrap_or_default() }.send();
    }
}

/// Calls `poll` so that the clones of `waker` are waits. The caller has made that waker, so no runtime reports them.
pub fn lend(waker: &Waker, poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>) -> Poll<()> {
    reporting_waker::lend_with(waker, &|| note_self_wake(None), &|clone| track(clone, false), poll)
}

/// Calls `poll` with the context for the future of a task of our executor.
#[inline(always)]
pub(crate) fn with_lent_waker<R>(cx: &Context<'_>, poll: impl FnOnce(&mut Context<'_>) -> R) -> R {
    #[allow(unsafe_code, reason = "`async-task` passes no other waker than its own")]
    // SAFETY: `Handle::poll_examined_task` sets the pointer only around a poll, during which the waker lives.
    let lent = unsafe { LENT.get().as_ref() };
    poll(&mut Context::from_waker(lent.unwrap_or(cx.waker())))
}

/// Whether the current task of our executor has got `waker` in place of its own.
pub(crate) fn is_lent(waker: &Waker) -> bool {
    !LENT.get().is_null()
        && with_lent_waker(&Context::from_waker(waker), |lent| lent.waker().data() == waker.data())
}

impl Handle {
    /// Polls a task of our executor in an examined run.
    #[cold]
    pub(crate) fn poll_examined_task(&self, runnable: Runnable) {
        let id = runnable.metadata().id as usize;
        let Some((task, reply)) = self.begin_own_poll(id) else {
            runnable.run();
            return;
        };
        let (waker, born) = {
            let TaskEntry { waker, born, .. } = &self.core.executor.borrow().tasks[id];
            (waker.clone(), *born)
        };

        let mut runnable = Some(runnable);
        poll_examined(task, reply, &waker, &mut |step| {
            let _ = lend(&waker, &mut |cx| {
                let runnable = runnable.take().expect("a poll has one step");
                LENT.set(cx.waker());
                match step {
                    Step::Poll => _ = runnable.run(),
                    Step::Drop => self.drop_task(runnable),
                    Step::Skip => runnable.schedule(),
                }
                LENT.set(std::ptr::null());
                Poll::Pending
            });
            self.core.executor.borrow().tasks.get(id).is_none_or(|entry| entry.born != born)
        });
    }
}

impl Core {
    /// The future of a task of our executor was dropped.
    #[inline]
    pub(crate) fn forget_examined_task(&self, entry: &TaskEntry) {
        let address = entry.waker.data().addr();
        if self.waits.is_some() && RUNNING.get().is_none_or(|running| running.task.address != address) {
            forget_task(address);
        }
    }
}
