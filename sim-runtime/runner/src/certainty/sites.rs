//! Collects the *sites* of a part of a run: the different stacks at which each node records, draws, wakes or waits.
//!
//! Invariant: no name or line is looked up here. That is slow, and few sites are shown.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::ops::{ControlFlow, Range};
use std::rc::Rc;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::observer::{ConditionRead, RunContext, RunObserver, SpawnedTask, StepView};
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::trace::{Kind, Record};
use sim_runtime::verdict::RunReport;
use sim_runtime::waits::site_of_caller;

use super::trial::{Continuation, Subject};
use crate::isolation::{as_repeat, isolated};

/// Lower kinds are those of the runtime and the devices.
const FIRST_KIND_OF_PROGRAMS: Kind = Kind(200);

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
pub(crate) struct Visit {
    /// The steps before it.
    pub(crate) steps: u64,
    pub(crate) time_ns: u64,
    pub(crate) action: Action,
    /// For a wake: the task that is woken.
    pub(crate) woken: Option<Polled>,
}

/// A task, with the time of its latest poll.
#[derive(Copy, Clone)]
pub(crate) struct Polled {
    pub(crate) task: SpawnedTask,
    pub(crate) at_ns: u64,
}

/// One stack of one node.
pub(crate) struct Site {
    pub(crate) node: NodeId,
    /// `None` for a timer or a device, which has no backtrace either.
    pub(crate) task: Option<&'static str>,
    /// A hash that is equal in all runs of this process.
    pub(crate) stack: u64,
    pub(crate) backtrace: Option<Backtrace>,
    /// It wakes a task or uses a device. Other sites only draw, wait, or make a record for an invariant.
    pub(crate) has_effect: bool,
    /// At least one, in order.
    pub(crate) visits: Vec<Visit>,
}

impl Site {
    pub(crate) fn first(&self) -> Visit {
        self.visits[0]
    }

    pub(crate) fn last(&self) -> Visit {
        self.visits[self.visits.len() - 1]
    }

    pub(super) fn is_draw(&self) -> bool {
        matches!(self.first().action, Action::Condition(_) | Action::Number)
    }
}

/// The sites of a run.
#[derive(Default)]
pub(crate) struct Sites {
    /// In the order of their first visits.
    pub(crate) all: Vec<Site>,
    /// By node and stack: the place in `all`.
    places: OrderedMap<(NodeId, u64), usize>,
}

impl Sites {
    pub(super) fn has(&self, site: &Site) -> bool {
        self.places.contains_key(&(site.node, site.stack))
    }
}

/// The actions whose sites are collected in periods.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Actions {
    EffectsAndWaits,
    /// A server that ignores a message has no effect, but may make a record.
    AlsoRecords,
}

/// The part of a run whose sites are collected.
enum Scope {
    /// The run ends after these.
    Steps(Range<u64>),
    /// Only what the tasks of these nodes do.
    Periods { nodes: Vec<NodeId>, periods_ns: [Range<u64>; 2], actions: Actions },
}

/// The sites of the steps that begin after a number of steps in `window`. All runs go through here, so that their stacks are equal.
pub(super) fn sites(subject: &Subject<'_>, window: Range<u64>, continuation: Option<Continuation>) -> Sites {
    let observer =
        move || SiteObserver { scope: Scope::Steps(window), continuation, state: RefCell::default() };
    subject
        .observe(observer, |observer| observer.state.take().sites)
        .map(|(_, sites)| sites)
        .unwrap_or_default()
}

/// The `actions` of `nodes` in two periods of the run of `report`. There are none if `run` does not repeat it.
pub(crate) fn sites_in_periods(
    run: &(dyn Fn(&RunContext) -> RunReport + Sync),
    report: &RunReport,
    nodes: Vec<NodeId>,
    periods_ns: [Range<u64>; 2],
    actions: Actions,
) -> Sites {
    let observed = |context: RunContext| {
        let scope = Scope::Periods { nodes, periods_ns, actions };
        let observer = Rc::new(SiteObserver { scope, continuation: None, state: RefCell::default() });
        let digest = run(&context.with_observer(observer.clone())).digest();
        (digest, observer.state.take().sites)
    };
    let (digest, sites) = as_repeat(|| isolated(observed));
    if digest == report.digest() { sites } else { Sites::default() }
}

struct SiteObserver {
    scope: Scope,
    continuation: Option<Continuation>,
    state: RefCell<State>,
}

#[derive(Default)]
struct State {
    steps: u64,
    now_ns: u64,
    records: u64,
    /// By slot.
    tasks: OrderedMap<u32, Polled>,
    polled: Option<SpawnedTask>,
    sites: Sites,
}

impl SiteObserver {
    /// `record` is given for an action that can have no task.
    fn note(&self, action: Action, record: Option<&Record>, woken: Option<Polled>) {
        let state = &mut *self.state.borrow_mut();
        let of_task = state.polled.map(|task| task.owner.node);
        let Some(node) = of_task.or(record.map(|record| record.node)) else { return };

        let time_ns = record.map_or(state.now_ns, |record| record.time_ns);
        let has_effect = woken.is_some() || record.is_some_and(|record| record.kind < FIRST_KIND_OF_PROGRAMS);
        let is_in_scope = match &self.scope {
            Scope::Steps(window) => window.contains(&state.steps),
            Scope::Periods { nodes, periods_ns, actions } => {
                let is_wanted_record = record.is_some() && *actions == Actions::AlsoRecords;
                let is_wanted = has_effect || is_wanted_record || matches!(action, Action::Wait(_));
                let is_telling = of_task.is_some() && is_wanted;
                is_telling && nodes.contains(&node) && periods_ns.iter().any(|it| it.contains(&time_ns))
            }
        };
        if !is_in_scope {
            return;
        }

        // The name of the task tells some sites apart on a system where stacks have no cheap hash.
        let task = state.polled.map(|task| task.name);
        let stack = mix(site_of_caller(usize::MAX).unwrap_or(0), hash_name(task.unwrap_or_default()));
        let visit = Visit { steps: state.steps, time_ns, action, woken };
        if let Some(place) = state.sites.places.get(&(node, stack)) {
            return state.sites.all[*place].visits.push(visit);
        }

        let backtrace = task.map(|_| Backtrace::force_capture());
        state.sites.places.insert((node, stack), state.sites.all.len());
        state.sites.all.push(Site { node, task, stack, backtrace, has_effect, visits: vec![visit] });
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
        match &self.scope {
            Scope::Steps(window) if state.steps >= window.end => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    }

    fn continuation(&self, steps: u64) -> Option<u64> {
        self.continuation?.number_after(steps)
    }

    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        let state = &mut *self.state.borrow_mut();
        state.tasks.insert(slot, Polled { task, at_ns: state.now_ns });
    }

    fn on_poll(&self, slot: u32) {
        let state = &mut *self.state.borrow_mut();
        state.polled = state.tasks.get(&slot).map(|polled| polled.task);
        if let Some(polled) = state.tasks.get_mut(&slot) {
            polled.at_ns = state.now_ns;
        }
    }

    fn on_idle(&self) {
        self.state.borrow_mut().polled = None;
    }

    fn on_wake(&self, slot: u32) {
        let woken = self.state.borrow().tasks.get(&slot).copied();
        self.note(Action::Wake(woken.map_or("", |woken| woken.task.name)), None, woken);
    }

    fn on_wait(&self, reason: &'static str) {
        self.note(Action::Wait(reason), None, None);
    }

    fn on_draw(&self, _: u64, _: u64) {
        self.note(Action::Number, None, None);
    }

    fn on_condition(&self, condition: ConditionRead) {
        self.note(Action::Condition(condition.name), None, None);
    }

    fn on_record(&self, record: &Record) {
        let ordinal = self.state.borrow().records;
        self.state.borrow_mut().records += 1;
        self.note(Action::Record(ordinal), Some(record), None);
    }
}
