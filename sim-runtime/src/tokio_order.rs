//! Chooses which ready task of a tokio runtime is polled next.
//!
//! ```text
//!   runtime in a task node or a process ──Turn: its newly ready steps──► its Queue ──the task to poll──► runtime
//! ```
//!
//! Steps are ranked, pinned and logged as those of our own tasks are (`schedule.rs`, `executor/contests.rs`). They are numbered in
//! the order in which tokio would run them, so a run without decisions has tokio's own order.
//!
//! Invariant: no step is overtaken without end.
//! Not here: how tokio's tasks are held back (crate `sim-tasks`).

use std::cmp::Reverse;
use std::fmt;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use sim_ordered::{OrderedMap, OrderedSet};

use crate::decision::{self, DecisionKind, Pins};
use crate::device::Coverage;
use crate::freedom;
use crate::handle::Handle;
use crate::node::Owner;
use crate::query::{self, Topic};
use crate::rng::{hash_name, mix};
use crate::schedule::{Contender, Ranking, Schedule, TaskInfo, bucket_start_ns};

/// One seed in so many, from seed 1 on, keeps tokio's own order. Production has it most often, and chance hardly ever.
const OWN_ORDER_EVERY: u64 = 8;

/// tokio promises that each ready task runs in the end. A step waits for at most so many turns, and two for each ready step.
const LONGEST_WAIT: u64 = 128;

const REORDERED: &str = "tokio tasks that overtook others";
const NOT_FOUND: &str = "tokio runtimes whose tasks were not found";
const FOREIGN: &str = "tokio runtimes of the program's own";
const THREADS: &str = "tokio runtimes with threads";
const PAUSED_LOCAL_SET: &str = "tokio local sets with a paused clock";
crate::declare_counters!(Nodes: REORDERED, NOT_FOUND, FOREIGN, THREADS, PAUSED_LOCAL_SET);

/// One poll of a task.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Step {
    /// The tasks of a runtime count from 1. Its main future has 0.
    pub task: u64,
    /// How often the task was ready before.
    pub polls: u64,
    /// The address of the function that polls it. Only explanations use it.
    pub code: u64,
}

/// The question which task to poll.
#[derive(Serialize, Deserialize)]
pub struct Turn {
    /// From [`open_queue`].
    pub queue: u64,
    /// The steps that have become ready since the last turn.
    pub arrived: Vec<Step>,
    /// The main future, if it is woken and tokio would run all tasks first, also later ones.
    pub last: Option<Step>,
}

/// Why the tasks of a runtime keep their order.
#[derive(Copy, Clone, Serialize, Deserialize)]
pub enum Obstacle {
    /// The executable has no symbols, or tokio's private functions have changed.
    NotFound,
    /// The program has built the runtime.
    Foreign,
    /// It has several threads, where a held task could wait behind one that blocks.
    Threads,
    /// It is a `LocalSet`, and the clock is paused. See `scheduler` in crate `sim-tasks`.
    PausedLocalSet,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Open,
    Choose(Turn),
    Note(Obstacle),
}

/// Makes a queue for one scheduler of the calling node. `None` if this run keeps tokio's order.
pub fn open_queue() -> Option<u64> {
    ask(Request::Open)
}

/// The queue of a scheduler that belongs to one test of a suite.
#[derive(Copy, Clone)]
pub struct TestQueue {
    /// For [`Turn::queue`].
    pub number: u64,
    /// For [`Subject::OfTest`](freedom::Subject::OfTest).
    pub salt: u64,
}

/// Makes a queue for the scheduler that is number `ordinal` of its `test`. `None` if this run keeps tokio's order.
///
/// Its ranks and keys depend on neither the time nor other queues, so a test has the same order when it runs alone.
pub fn open_test_queue(test: Option<&str>, ordinal: u64) -> Option<TestQueue> {
    let salt = mix(hash_name(test.unwrap_or_default()), ordinal);
    let number = Handle::current().open_tokio_queue(Some((salt, test)))?;
    Some(TestQueue { number, salt })
}

/// Returns the task that runs next.
pub fn choose(turn: Turn) -> u64 {
    ask(Request::Choose(turn)).expect("a queue is open, and has a step")
}

/// Reports a runtime whose orders are not covered.
pub fn note_obstacle(obstacle: Obstacle) {
    ask(Request::Note(obstacle));
}

fn ask(request: Request) -> Option<u64> {
    query::ask_anywhere(Topic::TokioOrder(request))?.number
}

/// Names the future of a [`Step::code`].
pub static NAME_OF_CODE: OnceLock<fn(u64) -> Option<FutureName>> = OnceLock::new();

/// The future of a task. A `place` is a file and a line, as in `src/pool.rs:12`.
#[derive(Clone, Debug)]
pub enum FutureName {
    /// That of an `async fn`, or a type that implements `Future`.
    Item {
        /// As in `pool::refill`.
        path: String,
        /// Only full debug information has it.
        place: Option<String>,
    },
    /// An async block at this place.
    BlockAt(String),
    /// An async block in the function with this path.
    BlockIn(String),
}

impl fmt::Display for FutureName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Item { path, place: Some(place) } => write!(f, "`{path}` at {place}"),
            Self::Item { path, place: None } => write!(f, "`{path}`"),
            Self::BlockAt(place) => write!(f, "async block at {place}"),
            Self::BlockIn(function) => write!(f, "async block in `{function}`"),
        }
    }
}

/// Whether a task has overtaken another in these runs, or tokio has taken a freedom.
pub fn is_changed_in(coverage: &Coverage) -> bool {
    coverage.get(REORDERED) > 0 || freedom::is_taken_in(coverage)
}

/// The warning for runs that had an [`Obstacle`].
pub fn warning(coverage: &Coverage) -> Option<String> {
    let reasons = [
        (NOT_FOUND, "this executable is stripped, or its version of tokio is not supported"),
        (FOREIGN, "in a runtime of the program's own, only the order of threads varies"),
        (
            THREADS,
            "in a runtime with several threads or within a blocking job, each thread takes its tasks in tokio's order",
        ),
        (PAUSED_LOCAL_SET, "while the clock is paused, the tasks of a `LocalSet` keep tokio's order"),
    ];
    let (_, reason) = reasons.into_iter().find(|(counter, _)| coverage.get(counter) > 0)?;
    Some(format!("warning: not covered: all orders of tokio's tasks: {reason}"))
}

/// The ranks in a pinned order.
const WAITING: u64 = 0;
const LAST: u64 = 1;
const FREE: u64 = 2;

struct Ready {
    step: Step,
    rank: u64,
    since_turn: u64,
}

/// The ready steps of one runtime or `LocalSet`.
pub(crate) struct Queue {
    owner: Owner,
    /// Tells its steps from those of other queues.
    salt: u64,
    /// See [`open_test_queue`].
    is_of_test: bool,
    ranking: Ranking,
    pins: Option<Pins>,
    /// By the number of their arrival.
    ready: OrderedMap<u64, Ready>,
    by_rank: OrderedSet<(Reverse<u64>, u64)>,
    /// By the key of a step: the arrivals that are pinned behind it.
    waiting: OrderedMap<u64, Vec<u64>>,
    /// The latest [`Turn::last`], with its rank.
    last: Option<(Step, u64)>,
    arrivals: u64,
    turns: u64,
    /// When it was last empty. Steps that compete count as simultaneous, although polls can take time.
    busy_since_ns: u64,
    /// Tasks and steps are counted anew in each bucket of time, so that ranks do not depend on earlier buckets.
    contenders: OrderedMap<u64, Contender>,
    bucket_start_ns: u64,
}

impl Queue {
    /// Draws the ranks of later steps from `seed`, also if their order was pinned.
    pub(crate) fn rank_anew(&mut self, seed: u64) {
        self.ranking = Ranking::new(Schedule::Shuffled, seed);
        self.pins = None;
    }

    fn key(&self, step: Step) -> u64 {
        mix(mix(self.salt, step.task), step.polls)
    }

    fn draw_rank(&mut self, step: Step, now_ns: u64) -> u64 {
        let now_ns = if self.is_of_test { 0 } else { now_ns };
        let start_ns = bucket_start_ns(now_ns);
        if std::mem::replace(&mut self.bucket_start_ns, start_ns) != start_ns {
            self.contenders = OrderedMap::new();
        }

        let instance = mix(self.salt, self.contenders.len() as u64);
        let info = TaskInfo { identity: instance, owner: self.owner };
        let contender =
            self.contenders.entry(step.task).or_insert_with(|| Contender { info, instance, step: start_ns });
        contender.step += 1;
        self.ranking.rank(*contender, now_ns)
    }

    fn rank_of_arrival(&mut self, step: Step, now_ns: u64) -> u64 {
        let Some(pins) = &self.pins else { return self.draw_rank(step, now_ns) };
        let Some(awaited) = pins.get(&self.key(step)) else { return FREE };

        self.waiting.entry(*awaited).or_default().push(self.arrivals);
        WAITING
    }

    /// The rank of [`Turn::last`], if that is above all others.
    fn winning_rank(&mut self, step: Step, now_ns: u64) -> Option<u64> {
        let rank = match self.last {
            _ if self.pins.is_some() => LAST,
            Some((known, rank)) if known == step => rank,
            _ => self.draw_rank(step, now_ns),
        };
        self.last = Some((step, rank));

        let is_highest = self.by_rank.first().is_none_or(|(Reverse(other), _)| rank > *other);
        (is_highest && self.overdue().is_none()).then_some(rank)
    }

    fn push(&mut self, step: Step, rank: u64) {
        self.ready.insert(self.arrivals, Ready { step, rank, since_turn: self.turns });
        self.by_rank.insert((Reverse(rank), self.arrivals));
        self.arrivals += 1;
    }

    fn overdue(&self) -> Option<u64> {
        let (arrival, oldest) = self.ready.first_key_value()?;
        (self.turns - oldest.since_turn > LONGEST_WAIT + 2 * self.ready.len() as u64).then_some(*arrival)
    }

    /// The next step, with the number of its arrival.
    fn pop(&mut self) -> Option<(u64, Step)> {
        let arrival = self.overdue().or_else(|| self.by_rank.first().map(|(_, arrival)| *arrival))?;
        let Ready { step, rank, .. } = self.ready.remove(&arrival)?;
        self.by_rank.remove(&(Reverse(rank), arrival));
        self.turns += 1;

        // Only a pinned order has any.
        if self.waiting.is_empty() {
            return Some((arrival, step));
        }
        for freed in self.waiting.remove(&self.key(step)).unwrap_or_default() {
            let Some(ready) = self.ready.get_mut(&freed) else { continue };
            ready.rank = FREE;
            self.by_rank.remove(&(Reverse(WAITING), freed));
            self.by_rank.insert((Reverse(FREE), freed));
        }
        Some((arrival, step))
    }
}

impl Handle {
    pub(crate) fn order_tokio_tasks(&self, request: Request) -> Option<u64> {
        let counter = match request {
            Request::Open => return self.open_tokio_queue(None),
            Request::Choose(turn) => return self.choose_tokio_task(turn),
            Request::Note(Obstacle::NotFound) => NOT_FOUND,
            Request::Note(Obstacle::Foreign) => FOREIGN,
            Request::Note(Obstacle::Threads) => THREADS,
            Request::Note(Obstacle::PausedLocalSet) => PAUSED_LOCAL_SET,
        };
        self.count(counter, 1);
        self.count(REORDERED, 0);
        None
    }

    /// Whether this seed keeps tokio's order and takes no freedom, unless a timeline says otherwise.
    pub(crate) fn is_seed_with_own_order(&self) -> bool {
        self.seed() % OWN_ORDER_EVERY == 1 || self.core.options.schedule == Schedule::Fifo
    }

    /// `of_test` has the salt of a [`TestQueue`], and the name of its test.
    fn open_tokio_queue(&self, of_test: Option<(u64, Option<&str>)>) -> Option<u64> {
        let mut pins = decision::pins(DecisionKind::TokioOrder, &self.core.options.overrides)
            .or_else(|| self.is_seed_with_own_order().then(Pins::new));
        if self.is_in_continuation() {
            pins = None;
        }
        // The keys of freedoms name steps, which only a runtime with a queue counts.
        if pins.as_ref().is_some_and(Pins::is_empty) && !self.core.freedoms.has_pins() {
            return None;
        }

        let owner = self.owner();
        let mut queues = self.core.tokio_queues.borrow_mut();
        let earlier_of_owner = || queues.iter().filter(|queue| queue.owner == owner).count() as u64;
        let salt = mix(owner.bits(), of_test.map_or_else(earlier_of_owner, |(salt, _)| salt));
        queues.push(Queue {
            owner,
            salt,
            is_of_test: of_test.is_some(),
            ranking: Ranking::new(Schedule::Shuffled, self.seed_of_tokio()),
            pins,
            ready: OrderedMap::new(),
            by_rank: OrderedSet::new(),
            waiting: OrderedMap::new(),
            last: None,
            arrivals: 0,
            turns: 0,
            busy_since_ns: 0,
            contenders: OrderedMap::new(),
            bucket_start_ns: 0,
        });
        if let Some(log) = &self.core.decisions {
            log.borrow_mut()
                .tokio_order
                .open(owner.node, of_test.and_then(|(salt, test)| Some((salt, test?.to_owned()))));
        }
        Some(queues.len() as u64 - 1)
    }

    fn choose_tokio_task(&self, turn: Turn) -> Option<u64> {
        let place = turn.queue as usize;
        let now_ns = self.now_ns();
        let mut queues = self.core.tokio_queues.borrow_mut();
        let queue = queues.get_mut(place)?;
        let log = self.core.decisions.as_ref();
        if queue.ready.is_empty() {
            queue.busy_since_ns = now_ns;
        }

        let push = |queue: &mut Queue, step, rank| {
            if let Some(log) = log {
                log.borrow_mut().tokio_order.note_ready(place, queue.key(step), step, queue.busy_since_ns);
            }
            queue.push(step, rank);
        };
        for step in turn.arrived {
            let rank = queue.rank_of_arrival(step, now_ns);
            push(queue, step, rank);
        }
        if let Some(step) = turn.last
            && let Some(rank) = queue.winning_rank(step, now_ns)
        {
            push(queue, step, rank);
        }

        let (arrival, step) = queue.pop()?;
        if let Some(log) = log {
            log.borrow_mut().tokio_order.note_run(place, arrival);
        }
        let overtakes = queue.ready.first_key_value().is_some_and(|(oldest, _)| *oldest < arrival);
        // A count of 0 tells the report that tasks could have overtaken others. Once is enough for that.
        if overtakes || queue.turns == 1 {
            self.count(REORDERED, overtakes.into());
        }
        self.core.draws.note_choice(step.task);
        Some(step.task)
    }
}
