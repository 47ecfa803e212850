//! Holds the ready tasks of one runtime or `LocalSet` back, and lets the run choose the next.
//!
//! ```text
//!   tokio's queue ──offer──► held ──the sentinel has come round: a turn──► the chosen task is polled
//!         ▲                                                                         │
//!         └────────────────────────────────the sentinel─────────────────────────────┘
//! ```
//!
//! tokio's queue cannot be read, but when the sentinel comes round, all tasks before it have been offered. The sentinel also keeps the
//! runtime from going to sleep, or from moving a paused clock.
//!
//! The main future cannot be polled from outside. Its wake is held instead, while the scheduler has a sentinel. If it is chosen, it is
//! woken, and the sentinel goes round until tokio has come to it.
//!
//! Invariant: a scheduler with held tasks has a sentinel.

use sim_ordered::OrderedMap;
use sim_runtime::freedom::{Freedom, RemoteFreedoms, RemotePoll, StepOutcome};
use sim_runtime::tokio_order::{self, Step, TestQueue, Turn};

use crate::abi::Tid;
use crate::native::tokio::{Call, Sentinel, Task};

const MAIN: u64 = 0;

/// After so many polls, tokio looks at its timers, its sockets, the tasks that have yielded, and the main future.
const EVENT_INTERVAL: u64 = 61;
/// The tasks that tokio finds then are offered in the further rounds.
pub(super) const ROUNDS_UNTIL_EVENTS: u64 = EVENT_INTERVAL + 2;

/// An ordered poll costs two system calls. So after the first polls of a scheduler, short windows are ordered, and the gaps between them
/// grow with the length of the test.
const FIRST_WINDOW: u64 = 4_096;
const LATER_WINDOWS: u64 = 256;
const MOST_PASSES: u64 = 8_192;

/// Who has won a turn.
pub(super) enum Chosen {
    Task(Task),
    /// The call that wakes the main future.
    Main(Call),
}

struct HeldWake {
    call: Call,
    turns: u64,
}

pub(super) struct Scheduler {
    /// `None` if it keeps tokio's order.
    queue: Option<TestQueue>,
    freedoms: Option<RemoteFreedoms>,
    /// The first that has run it.
    pub(super) thread: Tid,
    /// Only the budget of its tasks varies then, since a held task could wait behind one that blocks its thread.
    pub(super) has_threads: bool,
    /// By tokio's ids: the latest step of each task.
    steps: OrderedMap<u64, (Step, StepOutcome)>,
    /// By their numbers.
    held: OrderedMap<u64, Task>,
    /// The steps that the queue has not heard of.
    arrived: Vec<Step>,
    main: Option<HeldWake>,
    main_polls: u64,
    /// The calls of [`Self::rounds_after_main`].
    main_ends: u64,
    offers: u64,
    end_of_window: u64,
    /// The polls that are left of a gap, and that the stub does not count.
    gap: u64,
    /// Those that it was given last.
    passes: u64,
    /// The held tasks go back to tokio's queue, since a gap has begun.
    pub(super) is_releasing: bool,
    /// Its tasks are being shut down.
    pub(super) is_closed: bool,
    pub(super) sentinel: Option<Sentinel>,
}

impl Scheduler {
    pub(super) fn new(queue: Option<TestQueue>, thread: Tid, has_threads: bool) -> Self {
        Self {
            queue,
            freedoms: queue.and_then(RemoteFreedoms::of_run),
            thread,
            has_threads,
            steps: OrderedMap::new(),
            held: OrderedMap::new(),
            arrived: Vec::new(),
            main: None,
            main_polls: 0,
            main_ends: 0,
            offers: 0,
            end_of_window: FIRST_WINDOW,
            gap: 0,
            passes: 0,
            is_releasing: false,
            is_closed: false,
            sentinel: None,
        }
    }

    /// Counts an offer, and returns whether the run decides about it. Otherwise it is one of a gap.
    pub(super) fn takes_offer(&mut self) -> bool {
        if self.queue.is_none() || self.is_closed || self.has_threads && self.freedoms.is_none() {
            self.gap = u64::MAX;
        } else if self.gap == 0 && self.offers == self.end_of_window {
            self.gap = self.offers / 2 + self.held.len() as u64;
            self.offers += self.gap;
            self.end_of_window = self.offers + LATER_WINDOWS;
            self.is_releasing = self.sentinel.is_some();
        }

        let is_taken = self.gap == 0;
        self.offers += u64::from(is_taken);
        self.gap = self.gap.saturating_sub(1);
        is_taken
    }

    /// The polls of the gap that the stub is to count next. They count as work at once, so their number grows only gradually.
    pub(super) fn take_from_gap(&mut self) -> u64 {
        self.passes = (2 * self.passes + 1).min(MOST_PASSES).min(self.gap);
        self.gap -= self.passes;
        self.passes
    }

    /// Tasks are numbered as they are first offered, which is the order of their spawning.
    pub(super) fn next_step(&mut self, task: &Task) -> Step {
        let first = Step { task: self.steps.len() as u64 + 1, polls: 0, code: task.code };
        if let Some((step, _)) = self.steps.get_mut(&task.id) {
            step.polls += 1;
            return *step;
        }
        self.steps.insert(task.id, (first, StepOutcome::default()));
        first
    }

    pub(super) fn hold(&mut self, task: Task) {
        let step = self.next_step(&task);
        self.arrived.push(step);
        self.held.insert(step.task, task);
    }

    pub(super) fn hold_wake(&mut self, call: Call) {
        self.main.get_or_insert(HeldWake { call, turns: 0 });
    }

    /// tokio shuts down the task with this `id`. Returns it, if it is held.
    pub(super) fn close(&mut self, id: u64) -> Option<Task> {
        self.is_closed = true;
        let (step, _) = self.steps.get(&id)?;
        self.held.remove(&step.task)
    }

    /// The held tasks that have never been polled.
    pub(super) fn new_tasks(&self) -> impl Iterator<Item = &Task> {
        self.held.values().filter(|task| self.steps.get(&task.id).is_some_and(|(step, _)| step.polls == 0))
    }

    pub(super) fn holds_tasks(&self) -> bool {
        !self.held.is_empty()
    }

    /// `None` if nothing is ready.
    pub(super) fn choose(&mut self) -> Option<Chosen> {
        let queue = self.queue.filter(|_| !self.is_closed && (self.holds_tasks() || self.main.is_some()))?;

        // tokio lets later tasks overtake the main future, but not for ever.
        let step = Step { task: MAIN, polls: self.main_polls, code: 0 };
        let turns = self.main.as_mut().map(|main| {
            main.turns += 1;
            main.turns
        });
        self.arrived.extend((turns == Some(EVENT_INTERVAL)).then_some(step));
        let last = turns.filter(|turns| *turns < EVENT_INTERVAL).map(|_| step);

        match tokio_order::choose(Turn {
            queue: queue.number,
            arrived: std::mem::take(&mut self.arrived),
            last,
        }) {
            MAIN => {
                self.main_polls += 1;
                self.main.take().map(|main| Chosen::Main(main.call))
            }
            number => self.held.remove(&number).map(Chosen::Task),
        }
    }

    /// The rounds for a poll of the main future that has just ended or is about to begin, if the tasks that have yielded are to compete
    /// at once after it. The main future may be one of them.
    pub(super) fn rounds_after_main(&mut self) -> u64 {
        let step = Step { task: MAIN, polls: self.main_ends, code: 0 };
        self.main_ends += 1;

        let gathers = |freedoms: &mut RemoteFreedoms| {
            freedoms
                .before_poll(step, StepOutcome::default(), &|it| it == Freedom::Gather)
                .outcome
                .is_gather_due
        };
        if self.freedoms.as_mut().is_some_and(gathers) { ROUNDS_UNTIL_EVENTS } else { 0 }
    }

    /// The freedoms for the latest step of `task`.
    pub(super) fn freedoms_of(&mut self, task: &Task, has_budget: bool) -> RemotePoll {
        let (Some(freedoms), Some((step, outcome))) = (&mut self.freedoms, self.steps.get_mut(&task.id))
        else {
            return RemotePoll::default();
        };
        let is_possible = |freedom| if freedom == Freedom::Budget { has_budget } else { !self.has_threads };

        let poll = freedoms.before_poll(*step, *outcome, &is_possible);
        *outcome = poll.outcome;
        poll
    }
}
