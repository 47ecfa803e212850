//! What an examined run is asked for, and what it finds.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ops::Range;
use std::panic::Location;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use sim_ordered::{OrderedMap, OrderedSet};

use super::experiment::{Experiment, Trial};
use super::memory::QueueEntry;
use super::passive::Passive;
use super::polls::TokioTask;
use super::recorder::Recorder;
use super::times::WaitTime;
use super::transfers::Io;
use crate::cancel::Stack;
use crate::frames::Frames;
use crate::node::{NodeId, Owner};

/// The waits of one poll in so many are kept as samples. It is a prime, so that no short period of a loop hides among them.
pub const POLLS_PER_SAMPLE: u64 = 1_009;
/// Those of the latest so many such polls are sure to be there.
pub const SAMPLES: u64 = 8;

/// The nodes of a run whose code is not in tasks of our executor.
#[derive(Clone, Debug, Default)]
pub struct Hosts {
    /// Those with a tokio runtime whose tasks we know.
    pub runtimes: Vec<NodeId>,
    /// Those with a process.
    pub programs: Vec<NodeId>,
    /// Those among them whose process has code of Rust, if its stacks can be read.
    pub rust_programs: Vec<NodeId>,
    /// What a passive run has found.
    pub stands: Vec<super::passive::Stand>,
    /// Of their tests that have used up their work.
    pub last_waits: Vec<crate::work::LastWait>,
}

/// The moment whose waits a log shows.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub enum Until {
    /// The end of the run.
    #[default]
    End,
    /// Just before the poll with this [`TaskLog::latest_poll`].
    Poll(u64),
    /// After everything up to this virtual time.
    Time(u64),
}

/// An examined run may take another course than the plain one, and never come to rest. Each of these cuts it off before a poll.
#[derive(Clone, Debug, Default)]
pub struct Bounds {
    /// The number of that poll.
    pub poll: Option<u64>,
    /// The latest virtual time.
    pub time_ns: Option<u64>,
    /// Another thread sets it.
    pub is_overdue: Arc<AtomicBool>,
}

/// What an examined run is asked for.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// From the plain run. The tasks of our executor on those nodes only serve them, and are left out.
    pub hosts: Hosts,
    /// The log ends there.
    pub until: Until,
    /// The numbers of the waits whose stacks are taken. An earlier run without stacks tells which ones matter.
    pub stacks: Option<OrderedSet<u64>>,
    /// The numbers of the waits whose [`WaitLog::queues`] are looked for.
    pub queues: OrderedSet<u64>,
    /// Where the run is cut off.
    pub bounds: Bounds,
    /// It changes the end of the run.
    pub experiment: Option<Experiment>,
    /// The virtual times in which [`WaitLog::times`] are measured. With any, the stacks of all waits are taken.
    pub periods: Vec<Range<u64>>,
    /// The plain run has used up its work. To repeat all of that would take minutes, so this run has only its beginning.
    pub is_brief: bool,
    /// With this, the run is [passive](super::passive) and not examined. Of the other fields, only [`Bounds::is_overdue`] counts.
    pub passive: Option<super::passive::Wanted>,
}

impl Plan {
    /// The work that this run may do, if the plain one may do the `whole`.
    pub(crate) fn share_of_work(&self, whole: u64) -> u64 {
        /// The reports of its tasks cost more than their polls.
        const TIMES_PLAIN_WORK: u64 = 20;
        /// An examined poll takes several times as long, and a report needs up to 25 runs.
        const PARTS: u64 = 100;
        /// A test needs about so much to start its tasks.
        const LEAST: u64 = 100_000;

        if !self.is_brief {
            return whole.saturating_mul(TIMES_PLAIN_WORK);
        }
        let brief = (whole / PARTS).max(LEAST).min(whole);
        // These runs have to get beyond the moment that the first examined run has reached.
        let follows_first = self.stacks.is_some() || self.experiment.is_some();
        if follows_first { brief + brief / 4 } else { brief }
    }
}

/// The kinds of tasks.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum TaskKind {
    /// One of our executor, with the name and key of its builder and the line that has spawned it.
    Own(&'static str, u64, &'static Location<'static>),
    /// One of a tokio runtime.
    Tokio(TokioTask),
}

/// A task with its latest waits.
#[derive(Clone, Debug)]
pub struct TaskLog {
    /// Its node.
    pub owner: Owner,
    /// Node processes count from 1. Tasks within the simulator have 0.
    pub process: u32,
    /// Who runs it.
    pub kind: TaskKind,
    /// Whether the run cannot end before it.
    pub is_awaited: bool,
    /// How many polls it has begun. A task without any is still in a queue.
    pub polls: u64,
    /// The number of the latest of them among all polls of the run.
    pub latest_poll: u64,
    /// The [`WaitLog::finished_polls`] of its process when it last returned from one.
    pub finished_at: u64,
    /// When its latest poll began.
    pub polled_ns: u64,
    /// That poll has not returned.
    pub is_running: bool,
    /// The site at which it has then blocked last, if stacks are taken.
    pub blocked_at: Option<u64>,
    /// One of its waits has been woken since.
    pub is_woken: bool,
    /// It has returned, or was dropped.
    pub has_ended: bool,
    /// Those that last, and those that have ended during its latest polls. The oldest comes first.
    pub waits: Vec<Wait>,
    /// Older ones: see [`POLLS_PER_SAMPLE`].
    pub samples: Vec<Wait>,
}

impl TaskLog {
    /// Before its first poll.
    pub(super) fn new(owner: Owner, process: u32, kind: TaskKind) -> Self {
        Self {
            owner,
            process,
            kind,
            is_awaited: false,
            polls: 0,
            latest_poll: 0,
            finished_at: 0,
            polled_ns: 0,
            is_running: false,
            blocked_at: None,
            is_woken: false,
            has_ended: false,
            waits: Vec::new(),
            samples: Vec::new(),
        }
    }
}

/// One clone of a waker.
#[derive(Copy, Clone, Debug)]
pub struct Wait {
    /// The waits of a run count from 0.
    pub number: u64,
    /// The poll of its task that has made it, from 1.
    pub poll: u64,
    /// See [`super::track`].
    pub is_nested: bool,
    /// The task has woken itself, and has made no clone.
    pub is_yield: bool,
    /// From a primitive of the simulation.
    pub reason: Option<&'static str>,
    /// Its key in [`WaitLog::sites`].
    pub site: Option<u64>,
    /// `None` while its waker is stored.
    pub end: Option<WaitEnd>,
}

/// The first wake of a clone, or else its drop.
#[derive(Copy, Clone, Debug)]
pub struct WaitEnd {
    /// Otherwise it was dropped.
    pub is_wake: bool,
    /// Whether its own task was running.
    pub is_within_poll: bool,
    /// The polls that its task had begun.
    pub polls: u64,
    /// The number of the next wait of the run.
    pub next_wait: u64,
    /// The number of its next poll.
    pub next_poll: u64,
    /// When it happened.
    pub at_ns: u64,
}

/// A future that was dropped in the middle of I/O.
#[derive(Copy, Clone, Debug)]
pub struct DroppedIo {
    /// The index of its task.
    pub task: usize,
    /// What it did.
    pub io: Io,
    /// The number of its last wait.
    pub wait: u64,
    /// The site of that wait.
    pub site: Option<u64>,
    /// When that was noticed.
    pub at_ns: u64,
}

/// The result of an examined run.
#[derive(Debug, Default)]
pub struct WaitLog {
    /// In the order of their first polls, which is the same in each run. Other parts name a task by its index.
    pub tasks: Vec<TaskLog>,
    /// By their addresses, which differ between runs. Empty unless stacks are taken.
    pub blocked_threads: OrderedMap<usize, BlockedThread>,
    /// The stacks of waits.
    pub sites: OrderedMap<u64, Frames>,
    /// By [`TaskLog::process`]: the polls that have returned.
    pub finished_polls: Vec<u64>,
    /// The virtual time of the moment.
    pub now_ns: u64,
    /// The task whose spin has ended the run before the moment of the plan.
    pub spinning: Option<usize>,
    /// The latest ones.
    pub dropped: VecDeque<DroppedIo>,
    /// By the index of a task, and the site.
    pub times: OrderedMap<(usize, u64), WaitTime>,
    /// The steps of the experiment.
    pub trials: Vec<Trial>,
    /// By the number of a wait: its entry, by addresses in the head of the queue in which it has stood. Those differ between runs.
    pub queues: OrderedMap<u64, OrderedMap<u64, QueueEntry>>,
    /// The processes whose tasks are listed even if they have not begun.
    pub searched_processes: Vec<u32>,
    /// The number of the poll before which its [`Bounds`] have ended the run.
    pub cut_off_at: Option<u64>,
}

/// A thread that a task node has started, and that blocks outside any poll of a task.
#[derive(Copy, Clone, Debug)]
pub struct BlockedThread {
    /// Its node.
    pub owner: Owner,
    /// Its stack, in [`WaitLog::sites`].
    pub site: u64,
    /// When that call began to wait.
    pub since_ns: u64,
}

/// Passes a [`Plan`] to a world, and its log back. Clones share both.
#[derive(Clone)]
pub struct Examination {
    pub(super) plan: Rc<Plan>,
    pub(super) result: Rc<RefCell<(WaitLog, OrderedMap<u64, Stack>)>>,
}

impl Examination {
    /// For one run.
    pub fn new(plan: Plan) -> Self {
        Self { plan: Rc::new(plan), result: Rc::default() }
    }

    /// The part for a world that is examined, and that for a passive one.
    pub(crate) fn parts(&self) -> (Option<Box<RefCell<Recorder>>>, Option<Box<Passive>>) {
        let passive = Passive::of(&self.plan);
        (passive.is_none().then(|| Recorder::new(self.clone())), passive)
    }

    /// After the run, since it reads debug information.
    pub fn into_log(self) -> WaitLog {
        let (mut log, stacks) = self.result.take();
        log.sites.extend(stacks.iter().map(|(site, stack)| (*site, stack.frames())));
        log
    }
}
