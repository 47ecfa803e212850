//! Answers the questions of the stub in one process.

use std::path::{Path, PathBuf};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::tokio_order::{self, Obstacle};
use sim_runtime::waits::{RemoteProcess, TokioTask};
use sim_tasks::layout::header::SchedulerId;
use sim_tasks::layout::{Header, WakerKind};
use sim_tasks::scheduler::{Call, Event, ROUNDS_UNTIL_EVENTS};

use super::examined::{Examination, ExaminedThread, Place};
use super::runtime::{Chosen, MOST_PASSES, Runtime};
use super::threads::{Tests, WatchedThread};
use crate::abi::{Errno, Result};
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::native::tokio::{Budget, Hook, Question, RealWaker, Reply, Stub, Task, Wakers};

/// A process with a known tokio.
pub(super) struct Running {
    pub(super) stub: Stub,
    pub(super) path: PathBuf,
    /// Whether all of its tasks have had the expected layout.
    pub(super) is_known: bool,
    /// Those that have been made or let pass since this was last reset.
    pub(super) polls: u64,
    varies_order: bool,
    /// See [`Self::end_order`].
    has_ended_order: bool,
    /// Of each copy of tokio, once it is found.
    budgets: Vec<Option<Budget>>,
    runtimes: OrderedMap<SchedulerId, Runtime>,
    /// By the address of each sentinel.
    busy: OrderedMap<u64, SchedulerId>,
    /// See [`Self::count_place`].
    places: u64,
    /// See [`Stub::report_wakes_of_tasks`].
    reports_wakes: bool,
    /// The tasks that were woken early, and are not offered yet. Each has its address and its id, since addresses are used again.
    woken_early: OrderedSet<(u64, u64)>,
    examination: Option<Examination>,
}

impl Running {
    pub(super) fn new(stub: Stub, path: &Path, varies_order: bool, examined: Option<RemoteProcess>) -> Self {
        let is_known = examined.is_none() || stub.set_busy(true).is_ok();
        Self {
            budgets: vec![None; stub.copies()],
            stub,
            path: path.to_owned(),
            is_known,
            polls: 0,
            varies_order,
            has_ended_order: false,
            runtimes: OrderedMap::new(),
            busy: OrderedMap::new(),
            places: 0,
            reports_wakes: false,
            woken_early: OrderedSet::new(),
            examination: examined.map(Examination::new),
        }
    }

    /// The state of a child that has a copy of its memory. No runtime of tokio goes on there, but the child can build a new one.
    pub(super) fn fork(&self, memory: Memory) -> Self {
        let mut stub = self.stub.clone();
        stub.memory = memory;
        Self::new(stub, &self.path, self.varies_order, None)
    }

    /// From now on, `thread` reports its waits if the run is examined.
    pub(super) fn examine(&self, thread: &mut WatchedThread, is_in_background: bool) {
        thread.examined = self
            .examination
            .as_ref()
            .map(|it| it.of_thread(thread.id, thread.stack.clone(), thread.stack_end, is_in_background));
    }

    pub(super) fn note_call(&mut self, thread: &mut WatchedThread) {
        if let Some(is_in_poll) = self.is_in_poll(thread)
            && let (Some(examination), Some(examined)) = (&mut self.examination, &mut thread.examined)
        {
            examination.follow_main(examined, is_in_poll);
        }
    }

    /// `thread` has come to rest. If it blocks a main future that has never waited, that `shares_thread` with its tasks or not.
    pub(super) fn note_hang(&mut self, thread: &mut WatchedThread, shares_thread: bool) {
        self.find_budget(thread);
        self.note_call(thread);
        if self.is_in_poll(thread) == Some(true) {
            thread.examined.iter_mut().for_each(|examined| examined.begin_main(shares_thread));
        }
    }

    /// The budget of the poll that has just begun on `thread`.
    fn find_budget(&mut self, thread: &WatchedThread) -> Option<Budget> {
        for (copy, budget) in self.budgets.iter_mut().enumerate() {
            *budget = budget.or_else(|| self.stub.find_budget(copy, thread.pointer));
        }
        if let [only] = self.budgets[..] {
            return only;
        }

        // If a poll of one copy runs within a poll of another, nothing shows which is the inner one.
        let mut given = self.budgets.iter().flatten().filter(|it| self.stub.has_budget(**it, thread.pointer));
        match (given.next(), given.next()) {
            (Some(budget), None) => Some(*budget),
            _ => None,
        }
    }

    /// The operations that are left to the poll on `thread`.
    pub(super) fn budget_of(&mut self, thread: &WatchedThread) -> Option<u8> {
        let budget = self.find_budget(thread)?;
        self.stub.budget(budget, thread.pointer)
    }

    pub(super) fn is_examined(&self) -> bool {
        self.examination.is_some()
    }

    /// Gives all held tasks back to tokio, and lets all polls pass from now on.
    pub(super) fn end_order(&mut self) {
        self.has_ended_order = true;
        self.stub.watch_clones(Wakers::OfMainAndTasks, false);
        for runtime in self.runtimes.values_mut() {
            runtime.is_releasing = runtime.sentinel.is_some();
        }
    }

    /// `None` until a budget is found.
    fn is_in_poll(&self, thread: &WatchedThread) -> Option<bool> {
        let mut budgets = self.budgets.iter().flatten().peekable();
        budgets.peek()?;
        Some(budgets.any(|budget| self.stub.has_budget(*budget, thread.pointer)))
    }

    pub(super) fn answer(
        &mut self,
        thread: &mut WatchedThread,
        tests: &mut Tests,
        call: &SystemCall,
    ) -> Result<()> {
        let question = self.stub.question(call).ok_or(Errno(libc::EINVAL))?;
        thread.pointer = question.thread_pointer;

        let mut answer = Answer { process: self, thread, question: &question, reply: Reply::default() };
        match question.hook {
            Hook::Poll(table) => answer.offer(table, tests)?,
            Hook::Turn => answer.turn()?,
            Hook::Schedule(table) => answer.note_wake_of_task(table),
            Hook::Shutdown(table) => answer.shut_down(table),
            Hook::Wake(table) | Hook::WakeByRef(table) => answer.wake_directly(table),
            Hook::Clone(table) => answer.note_clone(table)?,
            Hook::Polled => answer.note_end_of_poll()?,
            Hook::CloneTracked | Hook::WakeTracked | Hook::WakeTrackedByRef | Hook::DropTracked => {
                answer.use_tracked()
            }
        }
        answer.deliver();

        let reply = answer.reply;
        reply.send(self.stub.memory, &question)
    }

    /// Holds the wake, if it is that of a main future whose scheduler has a sentinel.
    fn holds_wake(&mut self, thread: &WatchedThread, waker: &RealWaker) -> bool {
        let is_its_own = |id: &&SchedulerId| {
            let runtime = &self.runtimes[*id];
            id.has_waker(waker.data) && !runtime.scheduler.is_closed() && !self.has_lost_sentinel(runtime)
        };
        if waker.kind != WakerKind::Runtime {
            return false;
        }
        let Some(&id) = self.busy.values().find(is_its_own) else { return false };

        let event = if self.is_wake_early(thread) { Event::WakeMainEarly } else { Event::WakeMain };
        self.runtime(id).hold_wake(waker.wake_by_ref, event);
        true
    }

    /// Outside a poll, a wake comes from tokio's look at its events.
    fn is_wake_early(&self, thread: &WatchedThread) -> bool {
        self.stub.has_paused_clock(thread.pointer) && self.is_in_poll(thread) == Some(false)
    }

    /// A held task or a sentinel has taken a place in tokio's queue. A look is early only after 61 of those.
    fn count_place(&mut self, thread: &WatchedThread) -> Result<()> {
        /// To ask for a paused clock at each place would cost a read of memory.
        const PLACES_PER_CHECK: u64 = 8;

        self.places += 1;
        if self.places.is_multiple_of(PLACES_PER_CHECK) { self.expect_early_wakes(thread) } else { Ok(()) }
    }

    /// tokio may look at its events before the sentinel on `thread` is freed.
    fn expect_early_wakes(&mut self, thread: &WatchedThread) -> Result<()> {
        if self.reports_wakes || !self.stub.has_paused_clock(thread.pointer) {
            return Ok(());
        }
        self.reports_wakes = true;
        // Only the budget tells an early wake from one in a poll, and with many tasks, tokio looks before the first turn.
        self.find_budget(thread);
        self.stub.report_wakes_of_tasks()
    }

    fn runtime(&mut self, id: SchedulerId) -> &mut Runtime {
        self.runtimes.get_mut(&id).expect("one of its tasks has been offered")
    }

    /// Whether it has ended with a sentinel in its queue.
    fn has_lost_sentinel(&self, runtime: &Runtime) -> bool {
        runtime.sentinel.is_some_and(|sentinel| self.stub.is_dropped(&sentinel))
    }

    /// Whether what is kept under `id` cannot be of the scheduler that `thread` runs. Once a scheduler has ended, one of another copy of
    /// tokio can have both its number and its address.
    fn is_of_other_copy(&self, id: SchedulerId, thread: &WatchedThread) -> bool {
        let Some(kept) = self.runtimes.get(&id).filter(|_| self.stub.copies() > 1) else { return false };
        if kept.sentinel.is_some() {
            return self.has_lost_sentinel(kept);
        }
        if kept.has_threads {
            return !thread.has_run_job;
        }
        kept.scheduler.is_closed() || kept.thread != thread.id
    }

    fn free_sentinel(&mut self, id: SchedulerId) -> Result<()> {
        let runtime = self.runtime(id);
        assert!(!runtime.scheduler.has_sentinel(), "the scheduler still needs it");
        runtime.is_releasing = false;
        if let Some(sentinel) = runtime.sentinel.take() {
            self.busy.remove(&sentinel.address);
        }
        self.update_busy()
    }

    fn forget(&mut self, id: SchedulerId) -> Result<()> {
        self.runtimes.remove(&id);
        self.busy.retain(|_, busy| *busy != id);
        self.update_busy()
    }

    fn update_busy(&mut self) -> Result<()> {
        if self.busy.is_empty() {
            self.woken_early.clear();
        }
        self.stub.set_busy(!self.busy.is_empty() || self.examination.is_some())
    }

    /// Frees the places of the sentinels that will not come round.
    fn forget_ended(&mut self) -> Result<()> {
        let ended = self.busy.values().filter(|id| self.has_lost_sentinel(&self.runtimes[*id]));
        for id in Vec::from_iter(ended.copied()) {
            self.forget(id)?;
        }
        Ok(())
    }
}

/// The reply to one question, while it is put together.
struct Answer<'a> {
    process: &'a mut Running,
    thread: &'a mut WatchedThread,
    question: &'a Question,
    reply: Reply,
}

impl Answer<'_> {
    fn call_original(&mut self) {
        self.reply.calls.extend(self.process.stub.original(self.question.hook, self.question.argument));
    }

    fn examined(&mut self) -> Option<(&mut Examination, &mut ExaminedThread, Place<'_>)> {
        let place = Place { stub: &self.process.stub, question: self.question };
        Some((self.process.examination.as_mut()?, self.thread.examined.as_mut()?, place))
    }

    /// tokio wants to poll a task.
    fn offer(&mut self, table: usize, tests: &mut Tests) -> Result<()> {
        let Some(task) = self.process.stub.offered_task(table, self.question.argument) else {
            self.process.is_known = false;
            self.call_original();
            return Ok(());
        };
        tests.note_concurrency(self.thread);
        let Some(id) = task.scheduler else {
            self.thread.has_run_job = true;
            // Otherwise only an examined run would see the job, and would differ from the run that it examines.
            self.thread.begins_job = self.process.varies_order;
            self.poll(&task, TokioTask::Job { id: task.id, code: task.code });
            return Ok(());
        };

        tests.note_task(self.thread);
        let is_early = self.process.woken_early.remove(&(task.address, task.id));
        if self.process.has_ended_order {
            self.call_original();
            return self.process.stub.let_pass(id.owner, u64::MAX);
        }
        if self.process.is_of_other_copy(id, self.thread) {
            self.process.forget(id)?;
        }
        if !self.process.runtimes.contains_key(&id) {
            self.add_runtime(id, tests)?;
        }
        let Running { stub, runtimes, .. } = &mut *self.process;
        let runtime = runtimes.get_mut(&id).expect("it was added");
        if !runtime.takes_offer(&|| stub.has_paused_clock(self.thread.pointer)) {
            return self.pass(id, &task);
        }
        if runtime.has_threads || self.is_paused_local_set(id) {
            self.process.runtime(id).next_step(&task);
            return self.poll_with_freedoms(id, &task);
        }
        self.hold(id, task, is_early)
    }

    /// Tells the run if it is.
    fn is_paused_local_set(&mut self, id: SchedulerId) -> bool {
        let is_paused =
            self.process.runtime(id).is_local_set && self.process.stub.has_paused_clock(self.thread.pointer);
        if is_paused && !std::mem::replace(&mut self.process.runtime(id).has_noted_pause, true) {
            tokio_order::note_obstacle(Obstacle::PausedLocalSet);
        }
        is_paused
    }

    fn add_runtime(&mut self, id: SchedulerId, tests: &mut Tests) -> Result<()> {
        let has_threads = self.thread.has_run_job;
        if has_threads && self.process.varies_order {
            tokio_order::note_obstacle(Obstacle::Threads);
        }

        let queue = if self.process.varies_order { tests.open_queue(self.thread) } else { None };
        let mut runtime = Runtime::new(queue, self.thread.id, has_threads);
        runtime.is_local_set = self.process.stub.is_local_set(id.address, self.thread.pointer);
        self.process.runtimes.insert(id, runtime);
        self.process.forget_ended()
    }

    /// Polls `task` at once. The stub counts the next polls of the gap, unless those polls have to be reported.
    fn pass(&mut self, id: SchedulerId, task: &Task) -> Result<()> {
        self.poll_spawned(id, task);
        if self.thread.examined.is_some() {
            return Ok(());
        }
        let passes = self.process.runtime(id).take_from_gap();
        self.process.polls += passes;
        if passes > MOST_PASSES / 8 && self.process.find_budget(self.thread).is_some() {
            self.thread.samples.polls = passes + 1;
            self.reply.then = Some((Hook::Polled, task.address));
        }
        self.process.stub.let_pass(id.owner, passes)
    }

    fn hold(&mut self, id: SchedulerId, task: Task, is_early: bool) -> Result<()> {
        // The places for sentinels are limited, so a task is held only once its sentinel has one.
        let process = &mut *self.process;
        let existing = process.runtime(id).sentinel;
        let new = || process.stub.new_sentinel(&task, &|it| process.busy.contains_key(&it));
        let Some(sentinel) = existing.or_else(new) else { return self.pass(id, &task) };

        process.count_place(self.thread)?;
        let runtime = process.runtime(id);
        let step = runtime.next_step(&task);
        let event = if is_early { Event::OfferEarly(step, task) } else { Event::Offer(step, task) };
        let Call::SendSentinel = runtime.scheduler.on(event) else { return Ok(()) };
        assert!(existing.is_none(), "a scheduler has one sentinel");
        runtime.sentinel = Some(sentinel);
        let rounds = self.rounds_after_main(id);

        let process = &mut *self.process;
        process.busy.insert(sentinel.address, id);
        process.update_busy()?;
        process.stub.set_rounds(&sentinel, rounds)?;
        self.reply.calls.push(sentinel.schedule);
        Ok(())
    }

    fn rounds_after_main(&mut self, id: SchedulerId) -> u64 {
        let Running { stub, runtimes, .. } = &mut *self.process;
        let runtime = runtimes.get_mut(&id).expect("one of its tasks has been offered");
        runtime.rounds_after_main(&|| stub.has_paused_clock(self.thread.pointer))
    }

    /// A sentinel has come round.
    fn turn(&mut self) -> Result<()> {
        let Some(&id) = self.process.busy.get(&self.question.argument) else { return Ok(()) };
        self.process.count_place(self.thread)?;
        let runtime = self.process.runtime(id);
        if runtime.is_releasing {
            return self.release(id);
        }

        let sentinel = runtime.sentinel.expect("a busy scheduler has one");
        match runtime.take_turn() {
            // The stub does not ask again at the end of the poll, so the sentinel goes round in any case.
            Some(Chosen::Task(task)) => self.poll_with_freedoms(id, &task)?,
            Some(Chosen::Main(wake)) => {
                self.reply.calls.push(wake);
                if let Call::FreeSentinel = runtime.scheduler.on(Event::EndOfTurn) {
                    return self.process.free_sentinel(id);
                }
                let rounds = ROUNDS_UNTIL_EVENTS + self.rounds_after_main(id);
                self.process.stub.set_rounds(&sentinel, rounds)?;
                self.process.expect_early_wakes(self.thread)?;
            }
            None => return self.process.free_sentinel(id),
        }
        self.reply.calls.push(sentinel.schedule);
        Ok(())
    }

    /// Gives the held tasks back to tokio, in the order that the run chooses.
    fn release(&mut self, id: SchedulerId) -> Result<()> {
        while self.reply.room() > 0 {
            match self.process.runtime(id).take_turn() {
                Some(Chosen::Task(task)) => self.reply.calls.push(task.schedule),
                Some(Chosen::Main(wake)) => self.reply.calls.push(wake),
                None => return self.process.free_sentinel(id),
            }
        }
        self.reply.then = Some((Hook::Turn, self.question.argument));
        Ok(())
    }

    fn poll_with_freedoms(&mut self, id: SchedulerId, task: &Task) -> Result<()> {
        let budget = self.process.find_budget(self.thread);
        let Running { stub, runtimes, .. } = &mut *self.process;
        let runtime = runtimes.get_mut(&id).expect("one of its tasks has been offered");
        let plan = runtime.plan_of(task, budget.is_some(), &|| stub.has_paused_clock(self.thread.pointer));
        let sentinel = runtime.sentinel;

        if let Some((place, operations)) = budget.zip(plan.budget) {
            self.process.stub.set_budget(place, self.thread.pointer, operations.min(128) as u8)?;
        }
        if plan.outcome.is_gather_due
            && let Some(sentinel) = sentinel
        {
            self.process.stub.set_rounds(&sentinel, ROUNDS_UNTIL_EVENTS)?;
        }
        self.poll_spawned(id, task);
        self.thread.wanted_stacks = Some((task.address, plan.wanted));
        Ok(())
    }

    fn poll_spawned(&mut self, id: SchedulerId, task: &Task) {
        let shares_thread = !self.process.runtime(id).has_threads;
        self.poll(task, TokioTask::Spawned { id: task.id, code: task.code, shares_thread });
    }

    fn poll(&mut self, task: &Task, kind: TokioTask) {
        self.thread.wanted_stacks = None;
        self.process.polls += 1;
        let Some((examination, thread, place)) = self.examined() else {
            return self.reply.calls.push(task.poll);
        };

        // The clone keeps the task allocated, so that its state can be read afterwards.
        let calls = [
            place.stub.waker_of_task(task.address).clone,
            examination.begin_poll(thread, &place, task, kind),
        ];
        self.reply.calls.extend(calls);
        self.reply.then = Some((Hook::Polled, task.address));
    }

    fn note_end_of_poll(&mut self) -> Result<()> {
        self.examined().map_or(Ok(()), |(examination, thread, place)| examination.end_poll(thread, &place))
    }

    fn shut_down(&mut self, table: usize) {
        let is_in_poll = self.process.is_in_poll(self.thread);
        if let Some((examination, thread, place)) = self.examined() {
            examination.note_shutdown(thread, &place, is_in_poll);
        }
        self.call_original();

        let address = self.question.argument;
        if let Some((_, Header { scheduler: Some(scheduler), id })) = self.process.stub.header(table, address)
            && let Some(runtime) = self.process.runtimes.get_mut(&scheduler)
            && let Some(task) = runtime.close(address, id)
        {
            // To poll a task that has ended only drops the reference of its queue.
            self.reply.calls.push(task.poll);
        }
    }

    fn note_wake_of_task(&mut self, table: usize) {
        let process = &mut *self.process;
        let address = self.question.argument;
        // An examined process asks at all times, and must get the same order.
        if !process.busy.is_empty() && process.is_wake_early(self.thread) {
            process
                .woken_early
                .extend(process.stub.header(table, address).map(|(_, header)| (address, header.id)));
        }
        self.call_original();
    }

    /// A waker that is not tracked is woken.
    fn wake_directly(&mut self, table: usize) {
        let waker = self.process.stub.waker(table, self.question.argument);
        self.process.note_call(self.thread);
        if let Some((examination, thread, place)) = self.examined() {
            examination.note_direct_wake(thread, &place, waker);
        }
        self.process.examination.iter_mut().for_each(|examination| examination.note_wake(&waker));

        if !self.process.holds_wake(self.thread, &waker) {
            self.call_original();
        } else if self.question.hook == Hook::Wake(table) {
            self.reply.calls.push(waker.drop);
        }
    }

    fn note_clone(&mut self, table: usize) -> Result<()> {
        let waker = self.process.stub.waker(table, self.question.argument);
        if let Some((_, wanted)) = self.thread.wanted_stacks.as_ref().filter(|(task, _)| *task == waker.data)
        {
            wanted.note_wait(Some(&*self.thread.stack));
        }

        if self.thread.examined.is_some() {
            self.process.find_budget(self.thread);
            self.process.note_call(self.thread);
        }
        if let Some((examination, thread, place)) = self.examined() {
            self.reply.result = examination.track(thread, &place, waker)?;
        }
        Ok(())
    }

    fn use_tracked(&mut self) {
        self.process.note_call(self.thread);
        if let Some(examination) = &mut self.process.examination {
            self.reply.result = examination.use_tracked(self.thread.examined.as_mut(), self.question);
        } else if self.question.hook == Hook::CloneTracked {
            // In a fork, such a waker wakes nothing.
            self.reply.result = Some(Stub::tracked_waker(self.question.argument, false));
        }
    }

    /// Adds the calls for the real wakers behind the tracked ones. Those without room are left for the next reply.
    fn deliver(&mut self) {
        while self.reply.room() > 0
            && let Some(delivery) = self.process.examination.as_mut().and_then(Examination::next_delivery)
        {
            if !delivery.is_wake {
                self.reply.calls.push(delivery.waker.drop);
            } else if !self.process.holds_wake(self.thread, &delivery.waker) {
                self.reply.calls.push(delivery.waker.wake_by_ref);
            }
        }
    }
}
