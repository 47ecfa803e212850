//! Decides which marked futures are dropped, and where.
//!
//! A future is known by its task, and by the number of marked futures that this task has begun before it. Its line is no part of
//! that, so a stored timeline drops the same future after an edit.
//!
//! Invariant: at least a quarter of the marked futures of a seed are spared, so a loop that tries again ends.

use std::borrow::Cow;
use std::cell::Cell;

use serde::{Deserialize, Serialize};

use super::log::Stack;
use crate::condition::{Override, Sample};
use crate::context;
use crate::decision::{self, DecisionKind, Pins};
use crate::device::DeviceApi;
use crate::handle::Handle;
use crate::query::{self, StackFrame, Topic};
use crate::rng::mix;
use crate::trace::FutureCancelled;

/// Counts the dropped futures.
const CANCELLED: &str = "futures cancelled";
crate::declare_counters!(Faults: CANCELLED);

/// The shares of marked futures that seeds choose for a drop. A program may have only one future that matters, such as the one
/// that fills a cache, so most shares are high. The low ones let it reach the states that need many finished calls.
const SHARES_PER_MILLION: [u32; 8] = [0, 60_000, 250_000, 500_000, 500_000, 750_000, 750_000, 750_000];

/// How many waits a future has is not known in advance. The chosen one is among the first 1, 2, 4, .., and each further doubling
/// has this chance. That gives the first wait 4 of 7 drops, the second 1 of 6, and leaves 1 of 14 for those after the eighth.
const DOUBLING_PER_MILLION: u32 = 600_000;
const MOST_DOUBLINGS: u64 = 16;

/// When a future is dropped within a wait.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// As by a `select!` whose other branch is ready.
    AtOnce,
    /// Other tasks may have joined the same queue meanwhile.
    AfterTurn,
    /// It may have been given a permit or a message, and never takes it.
    Woken,
}

impl Stage {
    pub(super) const ALL: [Self; 3] = [Self::AtOnce, Self::AfterTurn, Self::Woken];
}

/// Where a future is dropped.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Strike {
    /// From 1.
    pub(super) wait: u64,
    pub(super) stage: Stage,
}

impl Strike {
    /// Its value in a timeline, whose last decimal digit is the stage.
    pub(super) fn value(self) -> u64 {
        self.wait * 10 + self.stage as u64
    }

    fn of_value(value: u64) -> Option<Self> {
        Some(Self { wait: value / 10, stage: *Stage::ALL.get((value % 10) as usize)? })
            .filter(|it| it.wait > 0)
    }

    fn draw(sample: Sample) -> Self {
        let doublings =
            (0..MOST_DOUBLINGS).take_while(|n| sample.split(2 + n).chance(DOUBLING_PER_MILLION)).count();
        let stage = Stage::ALL[sample.split(1).range(0, 2) as usize];
        Self { wait: sample.split(0).range(1, 1 << doublings), stage }
    }
}

/// What the run wants of a future that it does not spare.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Fate {
    pub(super) key: u64,
    pub(super) strike: Option<Strike>,
    pub(super) reports_waits: bool,
}

/// What a marked future tells its run.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report<'a> {
    /// It is polled for the first time.
    Begins { file: Cow<'a, str>, line: u32, future: Cow<'a, str> },
    /// A wait has begun.
    Waits { key: u64, wait: u64 },
    /// The caller's stack may be that of the chosen wait.
    Stands { key: u64 },
    /// The moment of its drop has come.
    Due { key: u64, strike: Strike, is_woken: bool },
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    GoOn,
    Watch(Fate),
    Drop,
}

impl Report<'_> {
    pub(super) fn send(self) -> Reply {
        match context::try_current() {
            Some(world) if world.is_real() => Reply::GoOn,
            Some(world) => world.hear_of_future(self, None),
            None => query::ask(|| Topic::Future(self)).map_or(Reply::GoOn, |reply| reply.fate),
        }
    }
}

/// The state of cancellation in a run.
pub(crate) struct Cancellations {
    pins: Option<Pins>,
    is_permitted: Cell<bool>,
    /// Whether a marked future has begun while drops were permitted. `None` before the first.
    has_begun_in_time: Cell<Option<bool>>,
    /// The marked futures that were polled outside any task.
    outside_tasks: Cell<u64>,
}

impl Cancellations {
    pub(crate) fn new(overrides: &[Override]) -> Self {
        let pins = decision::pins(DecisionKind::Cancellation, overrides);
        Self {
            pins,
            is_permitted: Cell::new(true),
            has_begun_in_time: Cell::new(None),
            outside_tasks: Cell::new(0),
        }
    }

    pub(crate) fn is_permitted(&self) -> bool {
        self.is_permitted.get()
    }
}

#[doc(hidden)]
impl Handle {
    /// Sets whether [marked futures](crate::cancellable) may be dropped from now on, and fail points may fire. At first they may.
    pub fn permit_cancellation(&self, is_permitted: bool) {
        self.core.cancellations.is_permitted.set(is_permitted);
    }

    /// Whether a marked future has begun while it might be dropped. `None` if none has begun at all.
    pub fn has_marked_future_in_time(&self) -> Option<bool> {
        self.core.cancellations.has_begun_in_time.get()
    }

    /// How many marked futures were dropped in a run with this coverage.
    pub fn cancelled_in(coverage: &crate::device::Coverage) -> u64 {
        coverage.get(CANCELLED)
    }

    /// `stack` reads the frames of the caller, if that is in another process.
    pub(crate) fn hear_of_future(
        &self,
        report: Report<'_>,
        stack: Option<&dyn Fn() -> Vec<StackFrame>>,
    ) -> Reply {
        let Cancellations { is_permitted, has_begun_in_time, .. } = &self.core.cancellations;
        has_begun_in_time.set(has_begun_in_time.get().max(Some(is_permitted.get())));
        if !is_permitted.get() || self.is_in_experiment() {
            // So that the futures of a later phase have the same keys in each run.
            if let Report::Begins { .. } = report {
                self.next_key();
            }
            return Reply::GoOn;
        }

        let mut log = self.core.decisions.as_ref().map(|log| log.borrow_mut());
        let log = log.as_mut().map(|log| &mut log.cancellations);
        match (report, log) {
            (Report::Begins { file, line, future }, log) => {
                let key = self.next_key();
                let reports_waits = log.as_ref().is_some_and(|log| log.lists_waits());
                let fate = Fate { key, strike: self.strike_of(key), reports_waits };
                if let Some(log) = log {
                    log.note_begin(key, self.owner().node, format!("{file}:{line}"), &future);
                }
                if fate.strike.is_some() || reports_waits {
                    return Reply::Watch(fate);
                }
            }
            (Report::Due { key, strike, is_woken }, log) => {
                if let Some(log) = log {
                    log.note_drop(key, strike, is_woken, self.now_ns());
                }
                self.count(CANCELLED, 1);
                self.emit(FutureCancelled { wait: strike.wait });
                return Reply::Drop;
            }
            (Report::Waits { key, wait }, Some(log)) => log.note_wait(key, wait, self.now_ns()),
            (Report::Stands { key }, Some(log)) => log.note_stack(key, Stack::of_caller(stack)),
            (Report::Waits { .. } | Report::Stands { .. }, None) => {}
        }
        Reply::GoOn
    }

    fn next_key(&self) -> u64 {
        let Some(id) = self.core.current.get().task else {
            let count = &self.core.cancellations.outside_tasks;
            return mix(0, count.replace(count.get() + 1));
        };
        let task = &mut self.core.executor.borrow_mut().tasks[id as usize];
        task.marked_futures += 1;
        mix(task.instance, task.marked_futures.into())
    }

    fn strike_of(&self, key: u64) -> Option<Strike> {
        if let Some(pins) = &self.core.cancellations.pins
            && !self.is_in_continuation()
        {
            return Strike::of_value(*pins.get(&key)?);
        }

        // A report then says if no future was ever dropped.
        self.count(CANCELLED, 0);
        let condition = DecisionKind::Cancellation.condition();
        let share = self.sample_fixed(condition, 0).range(0, SHARES_PER_MILLION.len() as u64 - 1);
        let sample = self.sample_fixed(condition, key);
        sample.chance(SHARES_PER_MILLION[share as usize]).then(|| Strike::draw(sample))
    }
}
