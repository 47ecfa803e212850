//! The threads of a watched process, and their tests.
//!
//! Rust's harness starts a thread for each test, and gives it the name of that test. The threads that a test starts belong to it.

use sim_ordered::OrderedMap;
use sim_runtime::query::StackReader;
use sim_runtime::tokio_order::{self, TestQueue};
use sim_tasks::freedoms::WantedStacks;

use super::Test;
use super::examined::ExaminedThread;
use super::program::Running;
use super::stacks::{FrameReader, reader_of_poll};
use super::work::Samples;
use crate::abi::{Pid, Tid};

/// Linux keeps so many bytes of the name of a thread.
pub(super) const NAME_BYTES: usize = 15;

/// Whether the name of a thread can be that of a test. The constructor of a library can start threads before the harness does.
pub(super) fn is_path(name: &[u8]) -> bool {
    name.iter().all(|byte| byte.is_ascii_alphanumeric() || b"_:#".contains(byte) || !byte.is_ascii())
}

pub(crate) struct NewThread {
    pub(crate) id: Tid,
    pub(crate) process: Pid,
    /// The address of its thread-local variables, and the upper end of its stack. Both are 0 for the first thread of a program.
    pub(crate) pointer: u64,
    pub(crate) stack_end: u64,
    pub(crate) frames: FrameReader,
}

pub(super) struct WatchedThread {
    pub(super) id: Tid,
    pub(super) process: Pid,
    /// See [`NewThread`]. A question tells the pointer, too.
    pub(super) pointer: u64,
    pub(super) stack_end: u64,
    pub(super) stack: StackReader,
    /// The harness has started it, and it has no name yet.
    pub(super) may_be_test: bool,
    /// The index of the test to which it belongs.
    pub(super) test: Option<usize>,
    is_thread_of_harness: bool,
    /// Each worker of a runtime with several threads is a job of `spawn_blocking`.
    pub(super) has_run_job: bool,
    /// Whether the reply to its last question begins a job.
    pub(super) begins_job: bool,
    /// With the address of the task that it has polled last.
    pub(super) wanted_stacks: Option<(u64, WantedStacks)>,
    pub(super) examined: Option<ExaminedThread>,
    pub(super) samples: Samples,
}

impl WatchedThread {
    pub(super) fn new(NewThread { id, process, pointer, stack_end, frames }: NewThread) -> Self {
        Self {
            id,
            process,
            pointer,
            stack_end,
            stack: reader_of_poll(frames),
            may_be_test: false,
            test: None,
            is_thread_of_harness: false,
            has_run_job: false,
            begins_job: false,
            wanted_stacks: None,
            examined: None,
            samples: Samples::default(),
        }
    }
}

#[derive(Default)]
pub(super) struct Tests {
    pub(super) all: Vec<Test>,
    pub(super) has_unnamed: bool,
    /// Whether tokio has offered any task, also outside a test.
    pub(super) has_tasks: bool,
    /// See [`Test::work_left`].
    pub(super) work_of_each: u64,
    /// By the index of a test: the schedulers that it has had.
    schedulers: OrderedMap<Option<usize>, u64>,
}

impl Tests {
    /// `thread` has got a name with this `start`. Returns the name of its test, if that begins now.
    pub(super) fn begin(
        &mut self,
        thread: &mut WatchedThread,
        process: &Running,
        start: &[u8],
    ) -> Option<&str> {
        if !std::mem::take(&mut thread.may_be_test) || !is_path(start) {
            return None;
        }

        let name = match start.len() {
            NAME_BYTES => process.stub.whole_name(thread.pointer, start),
            _ => String::from_utf8(start.to_vec()).ok(),
        };
        self.has_unnamed |= name.is_none();
        self.all.push(Test {
            name: name?,
            program: process.path.clone(),
            is_concurrent: false,
            has_threads: false,
            has_tasks: false,
            is_running: true,
            work_left: self.work_of_each,
            is_endless: false,
        });

        thread.test = Some(self.all.len() - 1);
        thread.is_thread_of_harness = true;
        self.all.last().map(|test| &*test.name)
    }

    pub(super) fn end(&mut self, thread: &WatchedThread) {
        if let Some(test) = thread.test.filter(|_| thread.is_thread_of_harness) {
            self.all[test].is_running = false;
        }
    }

    /// `thread` starts a task, a thread or a process.
    pub(super) fn note_concurrency(&mut self, thread: &WatchedThread) {
        if let Some(test) = thread.test {
            self.all[test].is_concurrent = true;
        }
    }

    pub(super) fn add_work(&mut self, thread: &WatchedThread, cost: u64) {
        if let Some(test) = thread.test.map(|test| &mut self.all[test]).filter(|test| test.is_running) {
            test.work_left = test.work_left.saturating_sub(cost);
        }
    }

    pub(super) fn note_task(&mut self, thread: &WatchedThread) {
        self.has_tasks = true;
        if let Some(test) = thread.test {
            self.all[test].has_tasks = true;
        }
    }

    /// The queue for a new scheduler on `thread`. `None` if the run keeps tokio's order.
    pub(super) fn open_queue(&mut self, thread: &WatchedThread) -> Option<TestQueue> {
        let count = self.schedulers.entry(thread.test).or_default();
        *count += 1;
        tokio_order::open_test_queue(thread.test.map(|test| &*self.all[test].name), *count)
    }
}
