//! The run's part of an examined run: answers its tasks, and writes the log of their waits.
//!
//! Invariant: the recorder holds no waker and runs no code of a program, so a waker may report to it at any time.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, Ordering};

use serde::{Deserialize, Serialize};
use sim_ordered::{OrderedMap, OrderedSet};

use super::experiment::Course;
use super::log::{
    BlockedThread, Bounds, DroppedIo, Examination, POLLS_PER_SAMPLE, SAMPLES, TaskKind, TaskLog, Until, Wait,
    WaitEnd, WaitLog,
};
use super::memory::{MemoryReader, StoredWaker};
use super::polls::{self, Step, TokioTask};
use super::transfers::{Io, WaitMark};
use super::{site, times};
use crate::cancel::Stack;
use crate::context;
use crate::device::DeviceApi;
use crate::handle::Handle;
use crate::node::NodeId;
use crate::query::{self, StackReader, Topic};
use crate::wait_reasons::MAIN;

/// A wait that has ended is kept for so many polls of its task. They show whether the task has come back to a future that was woken.
const KEPT_POLLS: u64 = 4;
const KEPT_DROPS: usize = 64;

/// A task of a node process spins once it has ended so many of its own waits in a row, and the run then ends. A round of a spin takes
/// nanoseconds in a plain run, and several system calls in an examined one, so to follow it to the end would take minutes. So does any task
/// after an experiment has begun, which can start a spin that the plain run does not have.
const ROUNDS_OF_SPIN: u64 = 2_000;

/// Names a task while it lives.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct TaskId {
    pub(super) process: u32,
    pub(super) address: usize,
}

#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WaitId {
    /// A static can keep a waker for a later run.
    run: u32,
    task: usize,
    pub(super) number: u64,
    pub(super) wants_queue: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Open { is_process: bool },
    Begin { task: TaskId, kind: TokioTask },
    End { task: TaskId, has_ended: bool },
    Gone { task: TaskId },
    Blocks { task: TaskId, site: u64 },
    Cloned { task: TaskId, is_nested: bool },
    Stands { wait: WaitId, site: u64 },
    Stores { wait: WaitId, waker: [u64; 2], stack: u64 },
    Yields { wait: WaitId },
    Woken { wait: WaitId, by: Option<TaskId> },
    Dropped { wait: WaitId },
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) enum Reply {
    #[default]
    Nothing,
    Process(u32),
    Step {
        step: Step,
        keeps_waker: bool,
    },
    Wait {
        wait: WaitId,
        wants_stack: bool,
    },
    /// The address of a task of the same process.
    Wake(usize),
}

impl Request {
    /// Its work, if a node process sends it. Stacks are free, so that a run which takes them gets as far as one that does not.
    pub(crate) fn cost(&self) -> u64 {
        if matches!(self, Self::Stands { .. } | Self::Blocks { .. }) { 0 } else { 50 }
    }

    pub(super) fn send(self) -> Reply {
        match context::try_current() {
            Some(world) => world.hear_of_wait(self, None),
            None => query::ask(|| Topic::Wait(self)).map_or(Reply::Nothing, |reply| reply.wait),
        }
    }
}

pub(crate) struct Recorder {
    examination: Examination,
    run: u32,
    log: WaitLog,
    stacks: OrderedMap<u64, Stack>,
    /// The indices of the tasks that live.
    indices: OrderedMap<TaskId, usize>,
    /// By the index of a task: its address, and the number of its waits after the old ones were last removed.
    places: Vec<(usize, usize)>,
    /// By the index of a running task in a node process: reads the stack of its thread.
    threads: OrderedMap<usize, StackReader>,
    /// By the numbers of waits, also of old ones.
    sites: OrderedMap<u64, u64>,
    /// By the index of a task: the waits that it has ended itself since it last woke another task, or was woken.
    rounds: OrderedMap<usize, u64>,
    /// By the number of a process.
    memories: OrderedMap<u32, Rc<dyn MemoryReader>>,
    /// By the index of a running task: its latest wait, whose queue is not known yet.
    stored: OrderedMap<usize, (u64, StoredWaker)>,
    /// By the number of a wait whose entry in a queue is still to be read again: its process.
    queued_in: OrderedMap<u64, u32>,
    polls: u64,
    waits: u64,
    course: Option<Course>,
    is_concluded: bool,
}

impl Recorder {
    pub(crate) fn new(examination: Examination) -> Box<RefCell<Self>> {
        static RUNS: AtomicU32 = AtomicU32::new(0);

        Box::new(RefCell::new(Self {
            run: RUNS.fetch_add(1, Ordering::Relaxed),
            log: WaitLog { finished_polls: vec![0], ..WaitLog::default() },
            stacks: OrderedMap::new(),
            indices: OrderedMap::new(),
            places: Vec::new(),
            threads: OrderedMap::new(),
            sites: OrderedMap::new(),
            rounds: OrderedMap::new(),
            memories: OrderedMap::new(),
            stored: OrderedMap::new(),
            queued_in: OrderedMap::new(),
            polls: 0,
            waits: 0,
            course: examination.plan.experiment.clone().map(Course::new),
            is_concluded: false,
            examination,
        }))
    }

    pub(crate) fn plan(&self) -> &super::Plan {
        &self.examination.plan
    }

    fn takes_stacks(&self) -> bool {
        self.examination.plan.stacks.is_some()
    }

    fn has_seen_enough(&self) -> bool {
        self.log.spinning.is_some() || self.course.as_ref().is_some_and(Course::is_over)
    }

    fn is_past_moment(&self, begins_poll: bool, now_ns: u64) -> bool {
        match self.examination.plan.until {
            Until::End => false,
            Until::Poll(number) => begins_poll && self.polls + 1 >= number,
            Until::Time(until_ns) => now_ns > until_ns,
        }
    }

    fn is_out_of_bounds(&self, now_ns: u64) -> bool {
        let Bounds { poll, time_ns, is_overdue } = &self.examination.plan.bounds;
        poll.is_some_and(|poll| self.polls + 1 >= poll)
            || time_ns.is_some_and(|time_ns| now_ns > time_ns)
            || is_overdue.load(Ordering::Relaxed)
    }

    /// The task at `index` has stored its latest clone by now, and no other waiter has come after it.
    fn find_queue(&mut self, index: usize) {
        if let Some((wait, stored)) = self.stored.remove(&index) {
            self.log.queues.insert(wait, stored.queue());
            self.queued_in.insert(wait, self.log.tasks[index].process);
        }
    }

    /// Notes the permits that `wait` lacks now, unless that was done before.
    fn read_entry_again(&mut self, wait: u64) {
        let Some(process) = self.queued_in.remove(&wait) else { return };
        for entry in self.log.queues.get_mut(&wait).into_iter().flat_map(|queue| queue.values_mut()) {
            entry.read_again(&*self.memories[&process]);
        }
    }

    fn begin_poll(&mut self, id: TaskId, new: &dyn Fn() -> TaskLog, now_ns: u64) -> (usize, Reply) {
        let index = *self.indices.entry(id).or_insert_with(|| {
            self.log.tasks.push(new());
            self.places.push((id.address, 0));
            self.places.len() - 1
        });
        let task = &mut self.log.tasks[index];
        times::add(&mut self.log.times, &self.examination.plan.periods, index, task, now_ns);
        let step = self.course.as_mut().map_or(Step::Poll, |course| course.begin_poll(index, task));

        // A task may have thousands of waits that last, so not each poll looks at them.
        let (_, kept) = &mut self.places[index];
        if task.waits.len() > 2 * *kept + 16 {
            forget_old_waits(task);
            *kept = task.waits.len();
        }

        self.polls += 1;
        task.polls += 1;
        task.latest_poll = self.polls;
        task.polled_ns = now_ns;
        task.is_running = true;
        task.is_woken = false;
        task.blocked_at = None;
        (index, Reply::Step { step, keeps_waker: self.course.is_some() })
    }

    fn end_poll(&mut self, id: TaskId, has_ended: bool) -> Option<Reply> {
        let index = *self.indices.get(&id)?;
        self.find_queue(index);
        self.log.tasks[index].is_running = false;
        self.threads.remove(&index);
        if has_ended {
            self.end_task(id);
        }

        let polls = self.log.finished_polls.get_mut(id.process as usize)?;
        *polls += 1;
        self.log.tasks[index].finished_at = *polls;
        let next = self.course.as_mut()?.end_poll(index, &mut self.log.tasks, *polls)?;
        Some(Reply::Wake(self.places[next].0))
    }

    fn end_task(&mut self, id: TaskId) {
        if let Some(index) = self.indices.remove(&id) {
            let task = &mut self.log.tasks[index];
            task.has_ended = true;
            // The waits of an awaited task show whether a timer has ended it.
            if !task.is_awaited {
                task.waits = Vec::new();
                task.samples = Vec::new();
            }
        }
    }

    fn begin_wait(&mut self, id: TaskId, is_nested: bool) -> Option<Reply> {
        let index = *self.indices.get(&id)?;
        self.find_queue(index);
        let number = self.waits;
        self.waits += 1;

        let task = &mut self.log.tasks[index];
        let poll = task.polls;
        task.waits.push(Wait {
            number,
            poll,
            is_nested,
            is_yield: false,
            reason: None,
            site: None,
            end: None,
        });

        let plan = &self.examination.plan;
        let is_planned =
            !plan.periods.is_empty() || plan.stacks.as_ref().is_some_and(|it| it.contains(&number));
        let is_of_trial = self.course.as_mut().is_some_and(|course| course.trial_of(index).is_some());
        let wants_queue = self.examination.plan.queues.contains(&number);
        let wait = WaitId { run: self.run, task: index, number, wants_queue };
        Some(Reply::Wait { wait, wants_stack: is_planned || is_of_trial })
    }

    fn wait(&mut self, id: WaitId) -> Option<&mut Wait> {
        let waits = &mut self.log.tasks.get_mut(id.task).filter(|_| id.run == self.run)?.waits;
        let at = waits.binary_search_by_key(&id.number, |wait| wait.number).ok()?;
        Some(&mut waits[at])
    }

    fn end_wait(&mut self, id: WaitId, is_wake: bool, at_ns: u64) -> Option<()> {
        let task = self.log.tasks.get(id.task)?;
        let end = WaitEnd {
            is_wake,
            is_within_poll: task.is_running,
            polls: task.polls,
            next_wait: self.waits,
            next_poll: self.polls + 1,
            at_ns,
        };
        self.wait(id)?.end.get_or_insert(end);
        Some(())
    }

    /// A task has woken itself, or has dropped a clone of its waker within the poll that made it.
    fn count_round(&mut self, index: usize) {
        let is_in_experiment = self.course.as_ref().is_some_and(|course| !course.trials.is_empty());
        if self.log.tasks[index].process == 0 && !is_in_experiment {
            return;
        }
        let rounds = self.rounds.entry(index).or_default();
        *rounds += 1;
        if *rounds == ROUNDS_OF_SPIN {
            self.log.spinning = Some(index);
        }
    }

    fn drop_wait(&mut self, id: WaitId, now_ns: u64) -> Option<()> {
        let wait = *self.wait(id)?;
        let task = &self.log.tasks[id.task];
        if wait.end.is_none() && task.is_running && wait.poll == task.polls {
            self.count_round(id.task);
        }
        self.end_wait(id, false, now_ns)
    }

    fn wake(&mut self, id: WaitId, by: Option<usize>, now_ns: u64) -> Option<()> {
        if by == Some(id.task) {
            self.count_round(id.task);
        } else {
            for index in by.into_iter().chain([id.task]) {
                self.rounds.remove(&index);
            }
        }

        self.end_wait(id, true, now_ns);
        self.log.tasks.get(id.task).filter(|task| id.run == self.run && !task.has_ended)?;
        self.read_entry_again(id.number);
        if let Some(course) = &mut self.course {
            course.note_wake(by, id.task, &self.log.tasks, id.number);
        }
        self.log.tasks[id.task].is_woken = true;
        Some(())
    }

    /// Returns the site whose stack is still unknown, if the request names one.
    fn note_site(&mut self, request: &Request) -> Option<u64> {
        let site = match *request {
            Request::Blocks { task, site } if self.takes_stacks() => {
                self.log.tasks[*self.indices.get(&task)?].blocked_at = Some(site);
                site
            }
            Request::Stands { wait, site } => {
                self.wait(wait)?.site = Some(site);
                self.sites.insert(wait.number, site);
                let trial = self.course.as_mut().and_then(|course| course.trial_of(wait.task));
                trial.into_iter().for_each(|trial| trial.sites.push(site));
                site
            }
            _ => return None,
        };
        (!self.stacks.contains_key(&site)).then_some(site)
    }

    fn answer(&mut self, request: Request, now_ns: u64) -> Option<Reply> {
        match request {
            Request::Open { is_process: true } => {
                self.log.finished_polls.push(0);
                return Some(Reply::Process(self.log.finished_polls.len() as u32 - 1));
            }
            Request::End { task, has_ended } => return self.end_poll(task, has_ended),
            Request::Cloned { task, is_nested } => return self.begin_wait(task, is_nested),
            Request::Gone { task } => self.end_task(task),
            Request::Stores { wait, waker, stack } => {
                let memory = self.memories.get(&self.log.tasks.get(wait.task)?.process)?.clone();
                self.stored.insert(wait.task, (wait.number, StoredWaker::new(memory, waker, stack)));
            }
            Request::Yields { wait } => {
                self.wait(wait)?.is_yield = true;
                self.wake(wait, Some(wait.task), now_ns)?;
            }
            Request::Woken { wait, by } => {
                self.wake(wait, by.and_then(|by| self.indices.get(&by).copied()), now_ns)?;
            }
            Request::Dropped { wait } => self.drop_wait(wait, now_ns)?,
            Request::Open { .. }
            | Request::Begin { .. }
            | Request::Blocks { .. }
            | Request::Stands { .. } => {}
        }
        None
    }
}

fn forget_old_waits(task: &mut TaskLog) {
    let polls = task.polls;
    let is_old = |wait: &mut Wait| wait.end.is_some_and(|end| end.polls + KEPT_POLLS <= polls);
    let old = task.waits.extract_if(.., is_old);

    task.samples.extend(old.filter(|wait| wait.poll.is_multiple_of(POLLS_PER_SAMPLE)));
    task.samples.retain(|wait| wait.poll + (SAMPLES + 1) * POLLS_PER_SAMPLE > polls);
}

/// Lets an examined run read the latest process that it has heard of, or else the simulator's own. The first offer counts.
pub fn offer_memory(is_process: bool, memory: &dyn Fn() -> Rc<dyn MemoryReader>) {
    context::with(|world| {
        let Some(recorder) = world.core.waits.as_deref() else { return };
        let recorder = &mut *recorder.borrow_mut();
        let latest = recorder.log.finished_polls.len().saturating_sub(1) as u32;
        if !is_process || latest > 0 {
            recorder.memories.entry(if is_process { latest } else { 0 }).or_insert_with(memory);
        }
    });
}

/// Adds the tasks of `process` that have not begun. Only a poll or a job that has not returned keeps one waiting for long.
fn add_new_tasks(log: &mut WaitLog, process: u32, memory: &dyn MemoryReader) {
    let of_process = || log.tasks.iter().filter(|task| task.process == process);
    let Some(owner) = of_process().find(|task| task.is_running && !task.has_ended).map(|task| task.owner)
    else {
        return;
    };

    let id_of = |task: &TaskLog| match task.kind {
        TaskKind::Tokio(TokioTask::Spawned { id, .. } | TokioTask::Job { id, .. }) => Some(id),
        _ => None,
    };
    let begun = OrderedSet::from_iter(of_process().filter_map(id_of));
    let Some(new_tasks) = memory.new_tasks(&begun) else { return };
    log.searched_processes.push(process);
    log.tasks.extend(new_tasks.into_iter().map(|kind| TaskLog::new(owner, process, TaskKind::Tokio(kind))));
}

#[doc(hidden)]
impl Handle {
    /// `stack` reads the frames of the thread that asks, if that is in a node process.
    pub(crate) fn hear_of_wait(&self, request: Request, stack: Option<&StackReader>) -> Reply {
        if matches!(request, Request::Open { .. }) {
            add_once(&mut self.core.hosts.borrow_mut().runtimes, self.owner().node);
        }
        let Some(recorder) = self.recorder(matches!(request, Request::Begin { .. })) else {
            return Reply::Nothing;
        };

        if let Request::Begin { task, kind } = request {
            let new =
                || self.new_task_log(task, TaskKind::Tokio(kind), matches!(kind, TokioTask::Main { .. }));
            let mut recorder = recorder.borrow_mut();
            let (index, reply) = recorder.begin_poll(task, &new, self.now_ns());
            recorder.threads.extend(stack.map(|stack| (index, stack.clone())));
            return reply;
        }

        let new_site = recorder.borrow_mut().note_site(&request);
        if let Some(site) = new_site {
            let stack = Stack::of_caller(stack.map(|read| &**read as _));
            recorder.borrow_mut().stacks.insert(site, stack);
        }

        let reply = recorder.borrow_mut().answer(request, self.now_ns());
        if recorder.borrow().has_seen_enough() {
            self.conclude_examination();
            self.core.end();
        }
        reply.unwrap_or_default()
    }

    /// `None` unless the run is examined, and has not passed its moment.
    fn recorder(&self, begins_poll: bool) -> Option<&RefCell<Recorder>> {
        let recorder = self.core.waits.as_deref()?;
        if begins_poll && recorder.borrow().is_out_of_bounds(self.now_ns()) {
            let next_poll = recorder.borrow().polls + 1;
            recorder.borrow_mut().log.cut_off_at = Some(next_poll);
            self.conclude_examination();
            self.core.end();
        }
        if recorder.borrow().is_concluded {
            return None;
        }
        if recorder.borrow().is_past_moment(begins_poll, self.now_ns()) {
            self.conclude_examination();
            return None;
        }
        Some(recorder)
    }

    fn new_task_log(&self, id: TaskId, kind: TaskKind, is_main: bool) -> TaskLog {
        let owner = self.owner();
        let nodes = &self.core.executor.borrow().nodes;
        let is_awaited = match owner.node {
            NodeId::HOST => !nodes.iter().any(|node| node.is_expected_to_end),
            node => nodes[node.index()].is_expected_to_end,
        };
        TaskLog { is_awaited: is_main && is_awaited, ..TaskLog::new(owner, id.process, kind) }
    }

    /// The body of a test has failed.
    pub(crate) fn note_failure_of_body(&self) {
        if let Some(recorder) = self.core.waits.as_deref() {
            recorder.borrow_mut().course.iter_mut().for_each(Course::note_end_of_run);
        }
    }

    /// Whether an experiment causes the polls from now on, so that they must not decide the fate of a marked future.
    pub(crate) fn is_in_experiment(&self) -> bool {
        let recorder = self.core.waits.as_deref();
        recorder.is_some_and(|recorder| recorder.borrow().course.as_ref().is_some_and(Course::has_begun))
    }

    /// See [`super::RemoteThread::is_before_experiment`].
    pub(super) fn is_before_experiment(&self, process: u32) -> bool {
        let Some(recorder) = self.recorder(false).map(RefCell::borrow) else { return false };
        let Some(experiment) = &recorder.examination.plan.experiment else { return false };

        let polls = recorder.log.finished_polls.get(process as usize).map(|finished| finished + 1);
        let is_last_wait = experiment.after_polls.get(process as usize).copied() == polls
            && experiment.after_waits == recorder.waits;
        is_last_wait || recorder.course.as_ref().is_some_and(|course| course.polls_in(process))
    }

    /// The task of our executor in this slot is about to be polled. `None` if it is left out.
    pub(super) fn begin_own_poll(&self, slot: usize) -> Option<(TaskId, Reply)> {
        let node = self.owner().node;
        let hosts = &self.core.waits.as_deref()?.borrow().examination.plan.clone().hosts;
        if hosts.runtimes.contains(&node) || hosts.programs.contains(&node) {
            return None;
        }

        let (task, kind, is_main) = {
            let entry = &self.core.executor.borrow().tasks[slot];
            let task = TaskId { process: 0, address: entry.waker.data().addr() };
            (task, TaskKind::Own(entry.name, entry.key, entry.place), entry.name == MAIN)
        };
        let new = || self.new_task_log(task, kind, is_main);
        let (_, reply) = self.recorder(true)?.borrow_mut().begin_poll(task, &new, self.now_ns());
        Some((task, reply))
    }

    /// Ends the log of an examined run, and hands it over.
    pub(crate) fn conclude_examination(&self) {
        self.conclude_passive_run();
        let Some(recorder) = self.core.waits.as_deref() else { return };
        if std::mem::replace(&mut recorder.borrow_mut().is_concluded, true) {
            return;
        }

        let (examination, mut log, mut stacks, threads) = {
            let recorder = &mut *recorder.borrow_mut();
            for wait in Vec::from_iter(recorder.queued_in.keys().copied()) {
                recorder.read_entry_again(wait);
            }
            let mut log = std::mem::take(&mut recorder.log);
            if let Some(course) = recorder.course.take() {
                log.trials = course.trials;
            }
            let stacks = std::mem::take(&mut recorder.stacks);
            (recorder.examination.clone(), log, stacks, std::mem::take(&mut recorder.threads))
        };

        log.now_ns = match examination.plan.until {
            Until::Time(until_ns) => until_ns.min(self.now_ns()),
            Until::End | Until::Poll(_) => self.now_ns(),
        };
        for (index, task) in log.tasks.iter_mut().enumerate() {
            let has_exited = task.process > 0 && !self.runs_external_program(task.owner.node);
            task.has_ended |= has_exited || !self.is_live(task.owner);
            if !task.has_ended {
                times::add(&mut log.times, &examination.plan.periods, index, task, log.now_ns);
            }
            forget_old_waits(task);
        }
        log.blocked_threads.retain(|_, thread| self.is_live(thread.owner));

        // To hold a thread for its stack changes the run, so that is done only at its end.
        let is_at_end = examination.plan.until == Until::End || log.spinning.is_some();
        let reads_threads = examination.plan.stacks.is_some() && is_at_end;
        for (index, read) in threads.iter().filter(|_| reads_threads) {
            let site = u64::MAX - *index as u64;
            stacks.insert(site, Stack::OfProcess(read()));
            log.tasks[*index].blocked_at = Some(site);
        }

        let memories = std::mem::take(&mut recorder.borrow_mut().memories);
        for (process, memory) in memories.iter().filter(|_| reads_threads) {
            add_new_tasks(&mut log, *process, &**memory);
        }
        examination.result.replace((log, stacks));
    }

    /// The polls that have begun, in an examined run.
    pub(super) fn examined_polls(&self) -> u64 {
        self.core.waits.as_ref().map_or(0, |recorder| recorder.borrow().polls)
    }

    /// `None` unless a task of an examined run is polled.
    #[inline]
    pub fn latest_wait(&self) -> Option<WaitMark> {
        let recorder = self.core.waits.as_ref()?.borrow();
        let task = *recorder.indices.get(&polls::running_task()?)?;
        Some(WaitMark { task, wait: recorder.log.tasks.get(task)?.waits.last()?.number })
    }

    /// The future that has waited at `mark` was dropped. That counts only within a poll, and only while its node lives: a
    /// fault that aims at a call takes nodes down in the middle of a poll.
    #[cold]
    pub fn note_dropped_io(&self, io: Io, WaitMark { task, wait }: WaitMark) {
        let Some(recorder) = self.recorder(false).filter(|_| polls::is_watched()) else { return };
        let recorder = &mut *recorder.borrow_mut();
        if !recorder.log.tasks.get(task).is_some_and(|task| self.is_live(task.owner)) {
            return;
        }

        if recorder.log.dropped.len() == KEPT_DROPS {
            recorder.log.dropped.pop_front();
        }
        let site = recorder.sites.get(&wait).copied();
        recorder.log.dropped.push_back(DroppedIo { task, io, wait, site, at_ns: self.now_ns() });
    }

    /// Calls `block`, in which the calling thread of a task node waits. The thread is no job, and has this `address`.
    pub fn as_blocked_thread(&self, address: usize, since_ns: u64, block: impl FnOnce()) {
        let recorder = || self.recorder(false).filter(|it| it.borrow().takes_stacks());

        // The task that it polls has a line of its own.
        if let Some(recorder) = recorder().filter(|_| !polls::is_watched()) {
            let site = site::of_caller(usize::MAX).unwrap_or_default();
            if !recorder.borrow().stacks.contains_key(&site) {
                let stack = Stack::of_caller(None);
                recorder.borrow_mut().stacks.insert(site, stack);
            }
            let thread = BlockedThread { owner: self.owner(), site, since_ns };
            recorder.borrow_mut().log.blocked_threads.insert(address, thread);
        }

        block();

        if let Some(recorder) = recorder() {
            recorder.borrow_mut().log.blocked_threads.remove(&address);
        }
    }

    /// The current node runs a process.
    pub(crate) fn note_host_of_program(&self) {
        add_once(&mut self.core.hosts.borrow_mut().programs, self.owner().node);
    }

    /// Whether `node` has started a process in this run.
    pub fn is_host_of_program(&self, node: NodeId) -> bool {
        self.core.hosts.borrow().programs.contains(&node)
    }
}

impl crate::world::Core {
    /// A primitive of the simulation has just cloned the waker of the running task of our executor, for `reason`.
    pub(crate) fn note_reason_of_wait(&self, slot: u32, reason: &'static str) {
        let Some(recorder) = self.waits.as_deref() else { return };
        let address = self.executor.borrow().tasks[slot as usize].waker.data().addr();

        let recorder = &mut *recorder.borrow_mut();
        let index = recorder.indices.get(&TaskId { process: 0, address });
        let Some(task) = index.and_then(|index| recorder.log.tasks.get_mut(*index)) else { return };
        if let Some(wait) = task.waits.last_mut().filter(|wait| wait.poll == task.polls) {
            wait.reason = Some(reason);
        }
    }
}

pub(super) fn add_once(nodes: &mut Vec<NodeId>, node: NodeId) {
    if !nodes.contains(&node) {
        nodes.push(node);
    }
}
