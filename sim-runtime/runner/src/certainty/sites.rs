//! Collects the *sites* of a part of a run: the different stacks at which each node records, draws, wakes or waits.
//!
//! Invariant: no name or line is looked up here. That is slow, and few sites are shown.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::ops::{ControlFlow, Range};

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::observer::{ConditionRead, RunObserver, SpawnedTask, StepView};
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::trace::Record;
use sim_runtime::waits::site_of_caller;

use super::trial::{Continuation, Subject};

/// What a task or a device does.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Action {
    /// It makes the record with this ordinal.
    Record(u64),
    /// It reads the condition of this name.
    Condition(&'static str),
    /// It draws a random number.
    Number,
    /// It wakes the task of this name, which may be empty.
    Wake(&'static str),
    /// It begins to wait for this.
    Wait(&'static str),
}

/// One action at a site.
#[derive(Copy, Clone)]
pub(super) struct Visit {
    /// The steps before it.
    pub(super) steps: u64,
    pub(super) time_ns: u64,
    pub(super) action: Action,
}

/// One stack of one node.
pub(super) struct Site {
    pub(super) node: NodeId,
    /// `None` for a timer or a device, which has no backtrace either.
    pub(super) task: Option<&'static str>,
    /// A hash that is equal in all runs of this process.
    pub(super) stack: u64,
    pub(super) backtrace: Option<Backtrace>,
    pub(super) first: Visit,
    pub(super) last: Visit,
    pub(super) visits: u32,
}

impl Site {
    pub(super) fn is_draw(&self) -> bool {
        matches!(self.first.action, Action::Condition(_) | Action::Number)
    }
}

/// The sites of a run.
#[derive(Default)]
pub(super) struct Sites {
    /// In the order of their first visits.
    pub(super) all: Vec<Site>,
    /// By node and stack: the place in `all`.
    places: OrderedMap<(NodeId, u64), usize>,
}

impl Sites {
    pub(super) fn has(&self, site: &Site) -> bool {
        self.places.contains_key(&(site.node, site.stack))
    }
}

/// The sites of the steps that begin after a number of steps in `window`. All runs go through here, so that their stacks are equal.
pub(super) fn sites(subject: &Subject<'_>, window: Range<u64>, continuation: Option<Continuation>) -> Sites {
    let observer = move || SiteObserver { window, continuation, state: RefCell::default() };
    subject
        .observe(observer, |observer| observer.state.take().sites)
        .map(|(_, sites)| sites)
        .unwrap_or_default()
}

struct SiteObserver {
    window: Range<u64>,
    continuation: Option<Continuation>,
    state: RefCell<State>,
}

#[derive(Default)]
struct State {
    steps: u64,
    now_ns: u64,
    records: u64,
    /// By slot.
    tasks: OrderedMap<u32, SpawnedTask>,
    polled: Option<SpawnedTask>,
    sites: Sites,
}

impl SiteObserver {
    /// `record` is given for an action that can have no task.
    fn note(&self, action: Action, record: Option<&Record>) {
        let state = &mut *self.state.borrow_mut();
        if !self.window.contains(&state.steps) {
            return;
        }
        let of_task = state.polled.map(|task| task.owner.node);
        let Some(node) = of_task.or(record.map(|record| record.node)) else { return };

        // The name of the task tells some sites apart on a system where stacks have no cheap hash.
        let task = state.polled.map(|task| task.name);
        let stack = mix(site_of_caller(usize::MAX).unwrap_or(0), hash_name(task.unwrap_or_default()));
        let time_ns = record.map_or(state.now_ns, |record| record.time_ns);
        let visit = Visit { steps: state.steps, time_ns, action };
        if let Some(place) = state.sites.places.get(&(node, stack)) {
            let site = &mut state.sites.all[*place];
            site.last = visit;
            site.visits += 1;
            return;
        }

        let backtrace = task.map(|_| Backtrace::force_capture());
        state.sites.places.insert((node, stack), state.sites.all.len());
        state.sites.all.push(Site { node, task, stack, backtrace, first: visit, last: visit, visits: 1 });
    }
}

impl RunObserver for SiteObserver {
    fn observes_steps(&self) -> bool {
        true
    }

    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        let mut state = self.state.borrow_mut();
        state.steps = world.steps();
        state.now_ns = world.now_ns();
        if state.steps < self.window.end { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn continuation(&self, steps: u64) -> Option<u64> {
        self.continuation?.number_after(steps)
    }

    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        self.state.borrow_mut().tasks.insert(slot, task);
    }

    fn on_poll(&self, slot: u32) {
        let mut state = self.state.borrow_mut();
        state.polled = state.tasks.get(&slot).copied();
    }

    fn on_idle(&self) {
        self.state.borrow_mut().polled = None;
    }

    fn on_wake(&self, slot: u32) {
        let name = self.state.borrow().tasks.get(&slot).map_or("", |task| task.name);
        self.note(Action::Wake(name), None);
    }

    fn on_wait(&self, reason: &'static str) {
        self.note(Action::Wait(reason), None);
    }

    fn on_draw(&self, _: u64, _: u64) {
        self.note(Action::Number, None);
    }

    fn on_condition(&self, condition: ConditionRead) {
        self.note(Action::Condition(condition.name), None);
    }

    fn on_record(&self, record: &Record) {
        let ordinal = self.state.borrow().records;
        self.state.borrow_mut().records += 1;
        self.note(Action::Record(ordinal), Some(record));
    }
}
