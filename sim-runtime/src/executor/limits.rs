//! Runs that do not end by themselves: stuck ones, livelocks, and those that reach the time limit.
//!
//! Reports tell one stuck run or livelock from another by its *kind*. Shrinking removes nodes and moves times, and has to
//! leave the kind as it is. So a kind names one task, and neither times nor counts.
//!
//! Not here: hanging polls (`monitor.rs`), and the limit of work (`work.rs`).

use super::state::ExecutorState;
use crate::details::{Details, Passage, Stuck};
use crate::handle::Handle;
use crate::invariant::AtLimit;
use crate::node::NodeId;
use crate::task::TaskEntry;
use crate::verdict::Category;
use crate::wait_reasons::{MAIN, WaitingList, waiting_list};
use crate::words::without_numbers;
use crate::world::{Core, World};

const BETWEEN_CLAUSES: &str = "; ";

#[doc(hidden)]
impl Handle {
    /// In [`Invariant::at_limit`](crate::invariant::Invariant::at_limit): the polls and timers of the run so far.
    pub fn steps_at_limit(&self) -> u64 {
        self.core.steps_at_limit.get()
    }
}

impl World {
    /// Nothing can run: ever again (`is_dry`), or before the time limit.
    #[cold]
    pub(super) fn halt(&mut self, is_dry: bool) {
        if !is_dry {
            self.reach_limit();
        } else if !self.schedule_woken_outside() {
            self.end_as_stuck("nothing can run again", "");
        }
    }

    /// Ends or extends the run. The first invariant with an answer decides.
    pub(super) fn reach_limit(&mut self) {
        let core = &self.handle.core;
        // A task that blocked may have moved time beyond the limit.
        let now_ns = core.now_ns.get().max(core.limit_ns.get());
        core.now_ns.set(now_ns);
        core.steps_at_limit.set(self.steps);
        if self.handle.end_if_work_is_used_up(self.steps) {
            return;
        }
        let mut decided = None;
        self.ask_invariants(|invariant, view, _| {
            if decided.is_none() {
                decided = invariant.at_limit(view);
            }
        });
        let core = &self.handle.core;
        if let Some(AtLimit::Extend { until_ns }) = decided
            && until_ns > now_ns
        {
            return core.limit_ns.set(until_ns);
        }
        match decided {
            Some(AtLimit::Undecided(why)) => {
                self.handle.fail(Category::Undecided, "time limit", "", why);
                core.end();
            }
            Some(AtLimit::Stuck(why)) => self.end_as_stuck("time limit", &why),
            Some(AtLimit::Extend { .. }) | None => self.end_as_stuck("time limit", ""),
        }
    }

    fn end_as_stuck(&self, property: &str, why: &str) {
        let core = &self.handle.core;
        let WaitingList { all, abridged } = waiting_list(core);
        let reason = (!why.is_empty()).then(|| why.to_owned());
        let why = if why.is_empty() { String::new() } else { format!("{why}{BETWEEN_CLAUSES}") };

        let mut details = Details::new(why + &all.join(BETWEEN_CLAUSES));
        let abridged = reason.iter().cloned().chain(abridged).collect();
        details.stuck = Some(Stuck { reason, abridged });
        for device in self.handle.devices() {
            for passage in device.describe() {
                match passage {
                    Passage::Text(lines) if lines.is_empty() => {}
                    Passage::Text(lines) => details.sequel.push(Passage::Text(format!("\n{lines}"))),
                    remark => details.sequel.push(remark),
                }
            }
        }
        self.handle.fail_with(Category::Stuck, property, &kind_of_stuck(core), details);
        core.end();
    }

    #[cold]
    pub(super) fn end_as_livelock(&self) {
        let core = &self.handle.core;
        let evidence = format!("tasks at the time: {}", waiting_list(core).all.join(BETWEEN_CLAUSES));
        let shape = kind_of_livelock(core, self.instants);
        self.handle.fail(Category::Livelock, "too many steps while time hardly moves", &shape, evidence);
        core.end();
    }
}

/// The state of the first node, in alphabetical order, that should have ended; of one that goes on only if all do. Without
/// such nodes, the state of the main task of the run.
pub(super) fn kind_of_stuck(core: &Core) -> String {
    let executor = core.executor.borrow();
    let any_expected = executor.nodes.iter().any(|node| node.is_expected_to_end);
    let is_awaited = |task: &&TaskEntry| {
        let node = task.info.owner.node;
        let is_expected = executor.nodes[node.index()].is_expected_to_end;
        task.name == MAIN && if any_expected { is_expected } else { node == NodeId::HOST }
    };
    let mains = executor.tasks.iter().map(|(_, task)| task).filter(is_awaited);
    let (_, kind) = mains.map(|task| state_of(&executor, task)).min().unwrap_or_default();
    without_numbers(&kind)
}

/// Whether a timer will wake a main task, and a description of its state.
fn state_of(executor: &ExecutorState, task: &TaskEntry) -> (bool, String) {
    let name = &executor.nodes[task.info.owner.node.index()].name;
    // Whoever tries again and again waits for something else each time.
    if executor.timers.any_wakes(&task.waker, task.born) {
        (true, format!("{name} goes on and does not end"))
    } else {
        (false, format!("{name} waits for {}", task.waiting))
    }
}

/// Where the busiest tasks of this instant were spawned: the first such place.
pub(super) fn kind_of_livelock(core: &Core, instant: u32) -> String {
    let executor = core.executor.borrow();
    let now = || executor.tasks.iter().map(|(_, task)| task).filter(|task| task.instant == instant);
    let most = now().map(|task| task.polls_at_instant).max().unwrap_or(0);
    // Tasks that wake each other are polled equally often, give or take one.
    let busy = now().filter(|task| task.polls_at_instant > most / 2);
    busy.map(|task| task.place.to_string()).min().unwrap_or_default()
}

/// Where a task was spawned.
pub(super) fn place_of(core: &Core, id: u32) -> String {
    core.executor.borrow().tasks.get(id as usize).map(|task| task.place.to_string()).unwrap_or_default()
}
