//! Orders the tasks of tokio in executables that have none of our code, names their tests, and reports their waits.
//!
//! ```text
//!   tokio ──a poll, a wake, a shutdown──► stub ──question──► TokioWatch ──► the run's ranks, freedoms and log of waits
//!     ▲                                                          │
//!     └──────────────────the calls to make instead───────────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `threads` | the test to which a thread belongs |
//! | `program` | answers the questions of one process |
//! | `runtime` | what is kept for one runtime or `LocalSet`, and which of its polls are ordered |
//! | `jobs` | the work that overtakes a late job of the blocking pool |
//! | `examined` | reports polls and wakers to a run that looks for the cause of a hang |
//! | `stacks` | the frames of one poll |
//! | `memory` | lets such a run read a program, and finds the tasks and jobs that have not begun |
//! | `work` | what the polls and calls of a test cost |
//! | `last_waits` | the stacks of a test that is about to use up its work |
//! | `suspect` | hands such a test over to the proof that it never ends |
//! | `running` | the names of the tests that are running, also without tokio |
//!
//! Invariant: a question takes no virtual time, and lets no other thread run. A hold can follow the one that begins a job.
//! Not here: the stub (`native::tokio`), and the scheduler that it drives (crate `sim-tasks`).

mod stacks;
pub(crate) mod memory;
mod examined;
mod threads;
mod runtime;
mod jobs;
mod program;
mod work;
mod last_waits;
mod suspect;
mod running;

use std::cell::RefCell;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::task::Waker;
use std::time::Duration;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::Handle;
use sim_runtime::freedom;
use sim_runtime::rng::hash_name;
use sim_runtime::waits::{self, RemoteProcess};

use self::jobs::Jobs;
pub(crate) use self::jobs::{Lag, Operation};
use self::program::Running;
use self::running::Harnesses;
pub(crate) use self::running::TestRole;
pub(crate) use self::stacks::{Frame, FrameReader};
pub(crate) use self::suspect::Suspect;
pub(crate) use self::threads::NewThread;
use self::threads::{Tests, WatchedThread};
use crate::abi::{Errno, Pid, Result, Tid};
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::native::tokio::{self, Program, Reach, Stub};
use crate::native::tracee::Tracee;
pub use crate::tokio_report::{Report, RunningTests, Test, has_tokio, is_tool};

/// So many polls take about as long as a system call, and as a reading of a clock does on average over all seeds.
const POLLS_PER_CALL: u64 = 16;
const POLLS_PER_READING: u64 = 4;

/// Sees the programs of one [`crate::Process`].
#[derive(Clone)]
pub struct TokioWatch(Rc<RefCell<State>>);

#[derive(Default)]
struct State {
    varies_order: bool,
    looks_for_recurrence: bool,
    spares_lone_threads: bool,
    is_only_for_tests: bool,
    /// The processes whose programs only build or start tests.
    tools: OrderedSet<Pid>,
    harnesses: Harnesses,
    focus: Option<u64>,
    /// Only those with a known tokio, and their threads.
    processes: OrderedMap<Pid, Running>,
    threads: OrderedMap<Tid, WatchedThread>,
    tests: Tests,
    jobs: Jobs,
    left_out: Vec<String>,
    /// Whether each of those programs has had the known layout so far.
    programs: OrderedMap<PathBuf, bool>,
    /// In polls: see [`TokioWatch::work`].
    work: u64,
    /// While time is skipped: the sum of the delays of each thread.
    skipped: Option<OrderedMap<Tid, Duration>>,
}

/// Whether the real file at `path` has tests of Rust and a known tokio.
#[expect(clippy::disallowed_methods, reason = "programs are real files")]
pub fn has_tests(path: &Path) -> bool {
    let file = path.is_file().then(|| File::open(path).ok()).flatten();
    file.and_then(|file| Program::of(&file)).is_some_and(|program| program.has_libtest)
}

/// The real executable and the address in its file, for the `code` of a step that a watch has reported.
pub fn executable_of(code: u64) -> Option<(PathBuf, u64)> {
    tokio::executable_of(code)
}

impl TokioWatch {
    /// In an examined run, it reports only the waits of the test whose name has the hash `focus`, if that is given. Each test
    /// may do work of the cost `work_of_each`.
    pub fn new(varies_order: bool, focus: Option<u64>, work_of_each: u64) -> Self {
        let mut state = State { varies_order, focus, ..State::default() };
        state.tests.work_of_each = work_of_each;
        Self(Rc::new(RefCell::new(state)))
    }

    /// Keeps the names of the tests that are running in `running`.
    pub fn tell(&self, running: RunningTests) {
        self.0.borrow_mut().harnesses.running = running;
    }

    /// From now on, Rust's harness gets no holds, and a test gets them only once it has a second thread or process.
    pub fn spare_lone_threads(&self) {
        self.0.borrow_mut().spares_lone_threads = true;
    }

    /// From now on, nextest, cargo and the like get no holds. A thread that has outlived its test, and keeps reading at the end of a
    /// file, becomes slow: it would make 100,000 calls for each second that the other tests wait. A site whose hold has caused a
    /// long spin gets no further ones.
    pub fn spend_only_on_tests(&self) {
        self.0.borrow_mut().is_only_for_tests = true;
    }

    pub(crate) fn is_only_for_tests(&self) -> bool {
        self.0.borrow().is_only_for_tests
    }

    /// Whether `thread` may be slowed because its test has ended.
    pub(crate) fn is_left_behind(&self, thread: Tid) -> bool {
        let state = self.0.borrow();
        let test = state.threads.get(&thread).and_then(|thread| thread.test);
        state.is_only_for_tests && test.is_some_and(|test| !state.tests.all[test].is_running)
    }

    pub(crate) fn is_spared(&self, process: Pid, thread: Tid) -> bool {
        let state = self.0.borrow();
        if state.is_only_for_tests && state.tools.contains(&process) {
            return true;
        }
        if !state.spares_lone_threads {
            return false;
        }

        let Some(thread) = state.threads.get(&thread) else { return false };
        if let Some(test) = thread.test {
            return !state.tests.all[test].has_threads;
        }
        let has_harness = state.processes.get(&thread.process).is_some_and(|it| it.stub.program.has_libtest);
        thread.may_be_test || has_harness && thread.id.0 == thread.process.0
    }

    /// What it has seen so far.
    pub fn report(&self) -> Report {
        let state = self.0.borrow();
        Report {
            tests: state.tests.all.clone(),
            all_tests: state.harnesses.all_tests(),
            has_unnamed_test: state.tests.has_unnamed,
            left_out: state.left_out.clone(),
            with_nodes: state.harnesses.with_nodes(),
            has_tasks: state.tests.has_tasks,
            has_jobs: state.jobs.has_any(),
            programs: state.programs.iter().map(|(path, is_known)| (path.clone(), *is_known)).collect(),
        }
    }

    /// The system calls of the programs with tokio. Their polls and readings of clocks count as parts of a call. What they do while a
    /// thread is held or delayed does not count, since they may only wait for that.
    pub fn work(&self) -> u64 {
        self.0.borrow().work / POLLS_PER_CALL
    }

    /// Lets the calls of busy threads take ever longer, or ends that. A loop that waits for a timer then reaches it after few calls.
    pub fn skip_time(&self, is_wanted: bool) {
        let skipped = &mut self.0.borrow_mut().skipped;
        *skipped = is_wanted.then(|| skipped.take().unwrap_or_default());
    }

    /// The time that a call of `thread` takes while time is skipped. Each delay is a sixteenth of that thread's earlier ones,
    /// so a thread with few calls is hardly affected, and a busy one passes ten minutes in 300 calls.
    pub(crate) fn delay(&self, thread: Tid) -> Option<Duration> {
        const SHORTEST: Duration = Duration::from_micros(10);
        const LONGEST: Duration = Duration::from_secs(10);

        let State { skipped, threads, .. } = &mut *self.0.borrow_mut();
        let sum = skipped.as_mut().filter(|_| threads.contains_key(&thread))?.entry(thread).or_default();
        let delay = (*sum / 16).clamp(SHORTEST, LONGEST);
        *sum += delay;
        Some(delay)
    }

    pub(crate) fn role_of(&self, thread: Tid) -> Option<TestRole> {
        self.0.borrow().harnesses.role_of(thread)
    }

    pub(crate) fn is_of_test(&self, thread: Tid) -> bool {
        self.0.borrow().threads.get(&thread).is_some_and(|thread| thread.test.is_some())
    }

    /// Whether the test of `thread` has used up its work.
    pub(crate) fn is_out_of_work(&self, thread: Tid) -> bool {
        let state = self.0.borrow();
        let test = state.threads.get(&thread).and_then(|thread| thread.test);
        test.is_some_and(|test| state.tests.all[test].work_left == 0)
    }

    /// Whether any program with a known tokio runs.
    pub(crate) fn has_threads(&self) -> bool {
        !self.0.borrow().threads.is_empty()
    }

    /// `thread` has read clocks so often.
    pub(crate) fn note_readings(&self, thread: Tid, readings: u32) {
        let State { processes, threads, tests, work, .. } = &mut *self.0.borrow_mut();
        let Some(thread) = threads.get_mut(&thread) else { return };
        *work += u64::from(readings) * POLLS_PER_READING;

        if let Some(process) = processes.get(&thread.process) {
            let cost = work::of_readings(process, thread, readings.into());
            tests.add_work(thread, cost);
            last_waits::begin_if_due(process, thread, tests);
        }
    }

    /// Ends the log of an examined run, if one of its threads is left. The processes hang, and may be killed next.
    pub fn conclude_examination(&self) {
        waits::passive::conclude();
        let State { processes, threads, .. } = &mut *self.0.borrow_mut();
        let has_workers = threads.values().any(|thread| thread.examined.is_some() && thread.has_run_job);

        let mut is_any_left = false;
        for thread in threads.values_mut().filter(|thread| thread.examined.is_some()) {
            is_any_left = true;
            if let Some(process) = processes.get_mut(&thread.process) {
                process.note_hang(thread, !has_workers);
            }
        }
        if is_any_left {
            RemoteProcess::conclude();
        }
    }

    /// `real` is stopped at the first instruction of the program in `file`.
    pub(crate) fn note_program(&self, real: &Tracee, thread: NewThread, path: &Path, file: &File) {
        let state = &mut *self.0.borrow_mut();
        if is_tool(path) {
            state.tools.insert(thread.process);
            return;
        }
        state.tools.remove(&thread.process);
        state.harnesses.note_program(thread.id, file);
        let Some(program) = Program::of(file) else { return };
        waits::note_runtime();

        let examination = RemoteProcess::open();
        let reach = match (examination, state.varies_order) {
            (Some(_), _) => Reach::AllWakers,
            (None, true) if freedom::may_want_stacks() => Reach::ClonesOfTasks,
            (None, true) => Reach::Order,
            (None, false) => Reach::Nothing,
        };
        let stub = Stub::install(real, program, reach);
        *state.programs.entry(path.to_owned()).or_insert(true) &= stub.is_ok();
        let Ok(stub) = stub else { return };

        memory::offer_executable(&stub);
        let process = Running::new(stub, path, state.varies_order, examination);
        let mut first = WatchedThread::new(thread);
        if !process.stub.program.has_libtest {
            process.examine(&mut first, false);
        }
        state.processes.insert(first.process, process);
        state.threads.insert(first.id, first);
    }

    /// `creator` has started a thread or a process, which has `memory`.
    pub(crate) fn note_clone(&self, creator: Tid, memory: Memory, child: &dyn Fn() -> NewThread) {
        let State { processes, threads, tests, harnesses, .. } = &mut *self.0.borrow_mut();
        harnesses.note_clone(creator, memory, child);
        let Some(creator) = threads.get(&creator) else { return };
        let Some(process) = processes.get(&creator.process) else { return };
        tests.note_concurrency(creator);
        if let Some(test) = creator.test {
            tests.all[test].has_threads = true;
        }

        let mut child = WatchedThread::new(child());
        child.test = creator.test;
        if child.process != creator.process {
            let fork = process.fork(memory);
            processes.insert(child.process, fork);
        } else if creator.examined.is_some() {
            process.examine(&mut child, true);
        } else {
            child.may_be_test = process.stub.program.has_libtest
                && creator.id.0 == creator.process.0
                && creator.test.is_none();
        }
        threads.insert(child.id, child);
    }

    /// `thread` has told Linux the `start` of its name.
    pub(crate) fn note_name(&self, thread: Tid, start: &[u8]) {
        let State { processes, threads, tests, focus, harnesses, .. } = &mut *self.0.borrow_mut();
        harnesses.note_name(thread, start);
        let Some(thread) = threads.get_mut(&thread) else { return };
        let Some(process) = processes.get(&thread.process) else { return };

        let name = tests.begin(thread, process, start);
        if name.is_some_and(|name| focus.is_none_or(|focus| focus == hash_name(name))) {
            process.examine(thread, false);
        }
    }

    /// See [`Report::left_out`].
    pub(crate) fn note_left_out(&self, test: &str) {
        self.0.borrow_mut().left_out.push(test.to_owned());
    }

    /// `thread` has tried to start a node: see [`Report::with_nodes`].
    pub(crate) fn note_node(&self, thread: Tid) {
        self.0.borrow_mut().harnesses.note_node(thread);
    }

    /// `thread` makes a system call.
    pub(crate) fn note_call(&self, thread: Tid, is_during_hold: bool) {
        let State { processes, threads, tests, jobs, work, .. } = &mut *self.0.borrow_mut();
        let Some(thread) = threads.get_mut(&thread) else { return };
        *work += POLLS_PER_CALL * u64::from(!is_during_hold);
        jobs.note(thread, Operation::Call);

        let Some(process) = processes.get_mut(&thread.process) else { return };
        if !is_during_hold {
            let cost = work::of_call(process, thread);
            tests.add_work(thread, cost);
            last_waits::begin_if_due(process, thread, tests);
        }
        if thread.examined.is_some() {
            process.note_call(thread);
        }
    }

    /// The key of the job that `thread` begins after its last question, if any.
    pub(crate) fn take_job(&self, thread: Tid) -> Option<u64> {
        let State { threads, tests, jobs, .. } = &mut *self.0.borrow_mut();
        let thread = threads.get_mut(&thread)?;
        if !std::mem::take(&mut thread.begins_job) {
            return None;
        }
        Some(jobs.begin(thread, tests))
    }

    /// That job is late from now on. `waker` is woken after the `lag`.
    pub(crate) fn hold_job(&self, thread: Tid, lag: Lag, waker: Waker) {
        let State { threads, jobs, .. } = &mut *self.0.borrow_mut();
        if let Some(thread) = threads.get(&thread) {
            jobs.hold(thread, lag, waker);
        }
    }

    pub(crate) fn release_job(&self, thread: Tid) {
        let State { threads, jobs, .. } = &mut *self.0.borrow_mut();
        if let Some(thread) = threads.get(&thread) {
            jobs.release(thread);
        }
    }

    /// See [`Jobs::note_delay`].
    pub(crate) fn note_delay(&self, thread: Tid, time: Duration) {
        let State { threads, jobs, .. } = &mut *self.0.borrow_mut();
        if let Some(thread) = threads.get(&thread) {
            jobs.note_delay(thread, time);
        }
    }

    /// See [`Jobs::busy_until_ns`].
    pub(crate) fn busy_until_ns(&self, thread: Tid) -> Option<u64> {
        let state = self.0.borrow();
        state.jobs.busy_until_ns(state.threads.get(&thread)?)
    }

    /// `thread` has ended, or starts another program.
    pub(crate) fn note_end(&self, thread: Tid) {
        let State { processes, threads, tests, jobs, harnesses, .. } = &mut *self.0.borrow_mut();
        harnesses.note_end(thread);
        let Some(mut thread) = threads.remove(&thread) else { return };
        jobs.forget(&thread);
        tests.end(&thread);

        if let Some(examined) = thread.examined.as_mut().filter(|_| Handle::try_current().is_some()) {
            examined.end_main();
        }
        if threads.values().all(|other| other.process != thread.process) {
            processes.remove(&thread.process);
        }
    }

    /// `call` is a question of the stub.
    pub(crate) fn answer(&self, thread: Tid, call: &SystemCall, is_during_hold: bool) -> Result<()> {
        let State { processes, threads, tests, programs, work, .. } = &mut *self.0.borrow_mut();
        let thread = threads.get_mut(&thread).ok_or(Errno(libc::EBADF))?;
        let process = processes.get_mut(&thread.process).ok_or(Errno(libc::EBADF))?;

        let result = process.answer(thread, tests, call);
        let polls = std::mem::take(&mut process.polls);
        if !is_during_hold && let Some(question) = process.stub.question(call) {
            *work += polls;
            let cost = work::of_question(process, thread, question.hook, polls);
            tests.add_work(thread, cost);
            last_waits::note_question(process, thread, tests, question.hook);
        }
        if !process.is_known {
            programs.insert(process.path.clone(), false);
        }
        result
    }
}
