//! Reports polls and wakers to a run that looks for the cause of a hang.
//!
//! A clone of a waker is replaced with a number, whose functions are hooks. The waker behind that number is here, where the run tracks
//! it as any other, and its wakes and its drop become calls of the real one.
//!
//! No hook comes before or after a poll of a main future. tokio gives a thread a budget for the time of a poll, so that is looked at
//! whenever the thread makes a call or uses a waker.
//!
//! Not here: what the run does with the reports (`waits` in crate `sim-runtime`).

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::query::StackReader;
use sim_runtime::waits::{RemoteProcess, RemoteThread, RemoteWait, Step, TokioTask};
use sim_tasks::layout::WakerKind;

use super::stacks;
use crate::abi::{Result, Tid};
use crate::native::tokio::{Call, Hook, Question, RealWaker, Stub, Task};

/// A thread at a hook.
pub(super) struct Place<'a> {
    pub(super) stub: &'a Stub,
    pub(super) question: &'a Question,
}

/// A wake or the drop of a real waker.
pub(super) struct Delivery {
    pub(super) waker: RealWaker,
    pub(super) is_wake: bool,
}

#[derive(Clone, Default)]
struct Deliveries(Arc<Mutex<VecDeque<Delivery>>>);

impl Deliveries {
    fn lock(&self) -> MutexGuard<'_, VecDeque<Delivery>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, waker: RealWaker, is_wake: bool) {
        self.lock().push_back(Delivery { waker, is_wake });
    }
}

/// Owns one clone of a real waker.
struct Proxy(RealWaker, Deliveries);

impl Wake for Proxy {
    fn wake(self: Arc<Self>) {
        self.1.add(self.0, true);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.1.add(self.0, false);
    }
}

pub(super) struct ExaminedThread {
    remote: RemoteThread,
    /// Stands for the address of its main future. No task has so small an address.
    main: u64,
    /// That of its latest `block_on`.
    main_waker: Option<RealWaker>,
    /// The test has started it, and may not wait for it.
    is_in_background: bool,
    /// Whether the log has its main future.
    has_main: bool,
    /// The upper ends of its stack and of the stacks of the spawned tasks that it polls.
    floors: Vec<u64>,
}

impl ExaminedThread {
    fn is_in_main(&self) -> bool {
        self.remote.running() == Some(self.main)
    }

    /// Does nothing within a poll.
    pub(super) fn begin_main(&mut self, shares_thread: bool) {
        if self.remote.running().is_none() {
            self.has_main = true;
            // An experiment cannot drop it, so that ends without an effect. Nor can it skip a poll.
            let is_in_background = self.is_in_background;
            let kind =
                TokioTask::Main { shares_thread: shares_thread && !is_in_background, is_in_background };
            if self.remote.begin_poll(self.main, kind) == Step::Drop {
                self.remote.end_poll(true);
            }
        }
    }

    /// Its main future has returned.
    pub(super) fn end_main(&mut self) {
        if self.has_main {
            self.begin_main(false);
        }
        if self.is_in_main() {
            self.remote.end_poll(true);
            (self.main_waker, self.has_main) = (None, false);
        }
    }
}

/// The examination of one process.
pub(super) struct Examination {
    process: RemoteProcess,
    /// By their numbers, each with the count of its copies in the process.
    tracked: OrderedMap<u64, (Waker, u64)>,
    clones: u64,
    is_data_first: bool,
    deliveries: Deliveries,
    /// By [`ExaminedThread::main`].
    main_wakers: OrderedMap<u64, RealWaker>,
    /// The data of those that were woken since their latest poll.
    woken: OrderedSet<u64>,
}

impl Examination {
    pub(super) fn new(process: RemoteProcess) -> Self {
        Self {
            process,
            tracked: OrderedMap::new(),
            clones: 0,
            is_data_first: false,
            deliveries: Deliveries::default(),
            main_wakers: OrderedMap::new(),
            woken: OrderedSet::new(),
        }
    }

    pub(super) fn of_thread(
        &self,
        id: Tid,
        stack: StackReader,
        stack_end: u64,
        is_in_background: bool,
    ) -> ExaminedThread {
        let remote = RemoteThread::new(self.process, stack);
        ExaminedThread {
            remote,
            main: id.0.unsigned_abs().into(),
            main_waker: None,
            is_in_background,
            has_main: false,
            floors: vec![stack_end],
        }
    }

    pub(super) fn next_delivery(&mut self) -> Option<Delivery> {
        let delivery = self.deliveries.lock().pop_front()?;
        if delivery.is_wake {
            self.note_wake(&delivery.waker);
        }
        Some(delivery)
    }

    pub(super) fn note_wake(&mut self, waker: &RealWaker) {
        if matches!(waker.kind, WakerKind::Runtime | WakerKind::Thread) {
            self.woken.insert(waker.data);
        }
    }

    /// Begins or ends a poll of the main future, so that the log agrees with the thread.
    pub(super) fn follow_main(&mut self, thread: &mut ExaminedThread, is_in_poll: bool) {
        if thread.is_in_main() && !is_in_poll {
            // Without a hook, no further task of an experiment can be woken. Its main futures come last.
            thread.remote.end_poll(false);
        } else if let Some(waker) = thread.main_waker.filter(|it| is_in_poll && self.woken.contains(&it.data))
        {
            self.begin_main(thread, waker);
        }
    }

    /// The thread uses `waker`, which is that of a main future, outside any other poll.
    fn begin_main(&mut self, thread: &mut ExaminedThread, waker: RealWaker) {
        if thread.remote.running().is_none() {
            self.woken.remove(&waker.data);
            self.main_wakers.insert(thread.main, waker);
            thread.main_waker = Some(waker);
            thread.begin_main(waker.kind == WakerKind::Runtime);
        }
    }

    fn begin_main_if_its_own(
        &mut self,
        thread: &mut ExaminedThread,
        place: &Place<'_>,
        waker: RealWaker,
    ) -> bool {
        let is_of_main = match waker.kind {
            WakerKind::Runtime => {
                place.stub.is_waker_of_current_runtime(waker.data, place.question.thread_pointer)
            }
            kind => kind == WakerKind::Thread,
        };
        if is_of_main {
            self.begin_main(thread, waker);
        }
        is_of_main
    }

    fn finish_poll(&mut self, thread: &mut ExaminedThread, stub: &Stub, has_ended: bool) {
        if let Some(address) = thread.remote.end_poll(has_ended) {
            let waker = self.main_wakers.get(&address).copied();
            self.deliveries.add(waker.unwrap_or_else(|| stub.waker_of_task(address)), true);
        }
    }

    /// Returns the call that polls `task`, or that drops it in an experiment.
    pub(super) fn begin_poll(
        &mut self,
        thread: &mut ExaminedThread,
        place: &Place<'_>,
        task: &Task,
        mut kind: TokioTask,
    ) -> Call {
        // Only the tasks of a `LocalSet` run within a poll of the main future.
        let is_of_runtime =
            thread.main_waker.zip(task.scheduler).is_some_and(|(waker, it)| it.has_waker(waker.data));
        if thread.is_in_main() && is_of_runtime {
            self.finish_poll(thread, place.stub, false);
        }

        if let TokioTask::Spawned { shares_thread, .. } = &mut kind {
            *shares_thread &= !thread.is_in_background;
        }
        thread.floors.push(place.question.frame);
        match thread.remote.begin_poll(task.address, kind) {
            Step::Poll => task.poll,
            Step::Drop => task.shutdown,
            Step::Skip => place.stub.waker_of_task(task.address).drop,
        }
    }

    pub(super) fn end_poll(&mut self, thread: &mut ExaminedThread, place: &Place<'_>) -> Result<()> {
        let address = place.question.argument;
        thread.floors.pop();
        self.finish_poll(thread, place.stub, place.stub.has_task_ended(address)?);
        self.deliveries.add(place.stub.waker_of_task(address), false);
        Ok(())
    }

    pub(super) fn note_shutdown(
        &mut self,
        thread: &mut ExaminedThread,
        place: &Place<'_>,
        is_in_poll: Option<bool>,
    ) {
        if is_in_poll == Some(false) {
            thread.end_main();
        }
        self.process.forget_task(place.question.argument);
    }

    /// A future that wakes itself without a clone of its waker yields.
    pub(super) fn note_direct_wake(
        &mut self,
        thread: &mut ExaminedThread,
        place: &Place<'_>,
        waker: RealWaker,
    ) {
        let is_of_main = self.begin_main_if_its_own(thread, place, waker) && thread.is_in_main();
        if is_of_main || thread.remote.running() == Some(waker.data) {
            let site = site_of(thread, place);
            thread.remote.note_self_wake(&wait_at(place, &waker, &site));
        }
        if is_of_main {
            self.finish_poll(thread, place.stub, false);
        }
    }

    /// The thread has cloned `waker`. Returns the waker that takes the place of that clone, if it is a wait.
    pub(super) fn track(
        &mut self,
        thread: &mut ExaminedThread,
        place: &Place<'_>,
        waker: RealWaker,
    ) -> Result<Option<[u64; 2]>> {
        let is_of_join_set =
            !self.begin_main_if_its_own(thread, place, waker) && waker.kind == WakerKind::Runtime;
        if is_of_join_set || thread.remote.running().is_none() {
            return Ok(None);
        }

        self.clones += 1;
        self.is_data_first = place.stub.is_data_first(place.question)?;
        let stored = Stub::tracked_waker(self.clones, self.is_data_first);

        let site = site_of(thread, place);
        let proxy = Arc::new(Proxy(waker, self.deliveries.clone()));
        let tracked =
            thread.remote.track(proxy.into(), &RemoteWait { stored, ..wait_at(place, &waker, &site) });
        if thread.is_in_main() && thread.remote.is_before_experiment() {
            self.finish_poll(thread, place.stub, false);
        }

        self.tracked.insert(self.clones, (tracked, 1));
        Ok(Some(stored))
    }

    /// Any thread can use a tracked waker. Returns the result of a clone.
    pub(super) fn use_tracked(
        &mut self,
        thread: Option<&mut ExaminedThread>,
        question: &Question,
    ) -> Option<[u64; 2]> {
        let Question { hook, argument: number, .. } = *question;
        let (waker, copies) = self.tracked.get_mut(&number)?;
        let waker = waker.clone();
        match hook {
            Hook::CloneTracked => *copies += 1,
            Hook::WakeTracked | Hook::DropTracked => *copies -= 1,
            _ => {}
        }
        if *copies == 0 {
            self.tracked.remove(&number);
        }

        let use_it = move || match hook {
            Hook::WakeTracked => waker.wake(),
            Hook::WakeTrackedByRef => waker.wake_by_ref(),
            _ => drop(waker),
        };
        match thread {
            Some(thread) => thread.remote.within(use_it),
            None => use_it(),
        }
        (hook == Hook::CloneTracked).then(|| Stub::tracked_waker(number, self.is_data_first))
    }
}

fn site_of<'a>(thread: &ExaminedThread, place: &Place<'a>) -> impl Fn() -> Option<u64> + use<'a> {
    let (stub, start, floor) = (place.stub, place.question.frame, thread.floors.last().copied());
    move || stacks::site(stub, start, floor?)
}

fn wait_at<'a>(place: &Place<'_>, waker: &RealWaker, site: &'a dyn Fn() -> Option<u64>) -> RemoteWait<'a> {
    RemoteWait {
        waker: waker.data,
        stack: place.question.frame,
        stored: [0; 2],
        is_nested: waker.kind == WakerKind::Nested,
        site,
    }
}
