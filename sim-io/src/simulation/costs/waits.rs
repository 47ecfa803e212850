//! How long the tasks of a calm run wait, by their names and by what they wait for, and how much they send, write and sync.
//!
//! A baseline needs these times of every run, so they are taken without stacks. Only a loss pays for the lines: a further run
//! takes the stacks of a few typical waits.
//!
//! The measure is the share of the time. With fewer operations, every idle task waits longer for each of them.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runner::callers::{Shown, in_backtrace};
use sim_runtime::NodeId;
use sim_runtime::observer::{FiredTimer, RunObserver, SpawnedTask};
use sim_runtime::trace::Record;
use sim_runtime::waits::Hosts;

use super::meter::{Measure, Readings, costs_of};
use crate::simulation::CoreConfig;

/// Smaller shares, in thousandths, are not worth their room in a result.
const LEAST_SHARE: u64 = 5;

/// The stacks that are taken of one kind of wait.
const STACKS: u64 = 12;

/// The places that are named for it.
const MOST_PLACES: usize = 2;

/// A bit for each of [`State::reasons`]. A `select!` waits for several.
type Reasons = u64;

/// The tasks of one node that have the same name.
struct Group {
    node: NodeId,
    name: &'static str,
    waited_ns: Vec<(Reasons, u64)>,
    costs: BTreeMap<Measure, u64>,
}

/// A task since its latest poll.
#[derive(Copy, Clone, Default)]
struct Task {
    group: usize,
    reasons: Reasons,
    polled_ns: u64,
    /// The number of that poll in the run.
    poll: u64,
}

#[derive(Default)]
struct State {
    now_ns: u64,
    polls: u64,
    /// The slot of the task that is polled.
    current: Option<usize>,
    /// By their slots.
    tasks: Vec<Task>,
    groups: Vec<Group>,
    group_of: OrderedMap<(NodeId, &'static str), usize>,
    reasons: Vec<&'static str>,
    /// Each wait with its length, if they are kept.
    ended: Option<Vec<(Task, u64)>>,
}

/// Adds up the waits that end after the first operation.
pub(super) struct WaitTimer {
    last_process: NodeId,
    readings: Rc<Readings>,
    state: RefCell<State>,
}

impl WaitTimer {
    pub(super) fn new(processes: u16, readings: Rc<Readings>) -> Self {
        Self { last_process: NodeId(processes), readings, state: RefCell::default() }
    }

    /// Prepares it for [`WaitTimer::typical_polls`].
    pub(super) fn keeping_polls(mut self) -> Self {
        self.state.get_mut().ended = Some(Vec::new());
        self
    }

    /// See [`CalmRun::waits`](super::CalmRun::waits).
    pub(super) fn shares(&self, config: &CoreConfig, hosts: &Hosts) -> BTreeMap<String, u64> {
        let state = self.state.borrow();
        let period_ns = state.now_ns - self.readings.first_ns.get().unwrap_or(state.now_ns);
        // On the other nodes, our tasks only serve the program.
        let is_own =
            |node| node != NodeId(0) && !hosts.programs.contains(&node) && !hosts.runtimes.contains(&node);

        let mut each_ns = BTreeMap::<String, u64>::new();
        for group in state.groups.iter().filter(|group| is_own(group.node)) {
            let nodes = if group.node <= self.last_process { config.processes } else { config.workloads };
            for (reasons, waited_ns) in &group.waited_ns {
                *each_ns.entry(self.words(&state, group, *reasons)).or_default() +=
                    waited_ns / u64::from(nodes.max(1));
            }
        }
        let shares = each_ns.into_iter().map(|(wait, time_ns)| (wait, 1_000 * time_ns / period_ns.max(1)));
        shares.filter(|(_, share)| *share >= LEAST_SHARE).collect()
    }

    /// See [`CalmRun::sources`](super::CalmRun::sources).
    pub(super) fn sources(&self) -> BTreeMap<Measure, BTreeMap<String, u64>> {
        let mut sources = BTreeMap::<Measure, BTreeMap<String, u64>>::new();
        for group in &self.state.borrow().groups {
            for (measure, amount) in &group.costs {
                let task = task_in_words(group.name, group.node <= self.last_process);
                *sources.entry(*measure).or_default().entry(task).or_default() +=
                    1_000 * amount / self.readings.operations().max(1);
            }
        }
        sources
    }

    /// The polls that begin such waits, evenly spaced over the time of all of them. A long wait can occur several times.
    pub(super) fn typical_polls(&self, wait: &str) -> Vec<u64> {
        let state = self.state.borrow();
        let mut ended = Vec::from_iter(state.ended.iter().flatten());
        ended.retain(|(task, _)| self.words(&state, &state.groups[task.group], task.reasons) == wait);
        let total_ns: u64 = ended.iter().map(|(_, waited_ns)| waited_ns).sum();

        let mut polls = Vec::new();
        let mut passed_ns = 0;
        for (task, waited_ns) in ended {
            passed_ns += waited_ns;
            polls.resize((passed_ns * STACKS / total_ns) as usize, task.poll);
        }
        polls
    }

    fn words(&self, state: &State, group: &Group, reasons: Reasons) -> String {
        let named = state.reasons.iter().enumerate().filter(|(bit, _)| reasons >> bit & 1 == 1);
        let mut named = Vec::from_iter(named.map(|(_, reason)| *reason));
        named.compact_sort();

        let task = task_in_words(group.name, group.node <= self.last_process);
        format!("{task} waits for {}", named.join(" or "))
    }
}

pub(super) fn task_in_words(name: &str, is_of_server: bool) -> String {
    let task = if name.is_empty() { "a task".to_owned() } else { format!("task `{name}`") };
    format!("{task} of a {}", if is_of_server { "server" } else { "client" })
}

impl RunObserver for WaitTimer {
    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        let State { tasks, groups, group_of, .. } = &mut *self.state.borrow_mut();
        let group = *group_of.entry((task.owner.node, task.name)).or_insert(groups.len());
        if group == groups.len() {
            groups.push(Group {
                node: task.owner.node,
                name: task.name,
                waited_ns: Vec::new(),
                costs: BTreeMap::new(),
            });
        }

        tasks.resize(tasks.len().max(slot as usize + 1), Task::default());
        tasks[slot as usize] = Task { group, ..Task::default() };
    }

    fn on_poll(&self, slot: u32) {
        let state = &mut *self.state.borrow_mut();
        state.polls += 1;
        state.current = None;
        let Some(task) = state.tasks.get_mut(slot as usize) else { return };
        let before = *task;
        *task = Task { group: before.group, reasons: 0, polled_ns: state.now_ns, poll: state.polls };
        state.current = Some(slot as usize);

        let Some(first_ns) = self.readings.first_ns.get() else { return };
        let waited_ns = state.now_ns.saturating_sub(before.polled_ns.max(first_ns));
        if before.reasons == 0 || waited_ns == 0 {
            return;
        }
        let totals = &mut state.groups[before.group].waited_ns;
        match totals.iter_mut().find(|(reasons, _)| *reasons == before.reasons) {
            Some((_, total_ns)) => *total_ns += waited_ns,
            None => totals.push((before.reasons, waited_ns)),
        }
        if let Some(ended) = &mut state.ended {
            ended.push((before, waited_ns));
        }
    }

    fn on_idle(&self) {
        self.state.borrow_mut().current = None;
    }

    fn on_wait(&self, reason: &'static str) {
        let state = &mut *self.state.borrow_mut();
        let Some(slot) = state.current else { return };
        let bit = state.reasons.iter().position(|known| *known == reason).unwrap_or_else(|| {
            state.reasons.push(reason);
            state.reasons.len() - 1
        });
        state.tasks[slot].reasons |= 1_u64.checked_shl(bit as u32).unwrap_or(0);
    }

    fn on_record(&self, record: &Record) {
        let state = &mut *self.state.borrow_mut();
        let Some(slot) = state.current.filter(|_| self.readings.first_ns.get().is_some()) else { return };
        for (measure, amount) in costs_of(record) {
            *state.groups[state.tasks[slot].group].costs.entry(measure).or_default() += amount;
        }
    }

    fn on_timer(&self, deadline_ns: u64, _timer: FiredTimer) {
        let state = &mut *self.state.borrow_mut();
        state.now_ns = state.now_ns.max(deadline_ns);
    }
}

/// Takes the stack of the first wait of some polls.
pub(super) struct StackTaker {
    wanted: Vec<u64>,
    polls: Cell<u64>,
    stacks: RefCell<BTreeMap<u64, Backtrace>>,
}

impl StackTaker {
    pub(super) fn new(wanted: Vec<u64>) -> Self {
        Self { wanted, polls: Cell::new(0), stacks: RefCell::default() }
    }

    /// By their polls. Their names are looked up when they are printed, which reads files.
    pub(super) fn take(&self) -> BTreeMap<u64, Backtrace> {
        self.stacks.take()
    }
}

impl RunObserver for StackTaker {
    fn on_poll(&self, _slot: u32) {
        self.polls.set(self.polls.get() + 1);
    }

    fn on_wait(&self, _reason: &'static str) {
        if self.wanted.contains(&self.polls.get()) {
            self.stacks.borrow_mut().entry(self.polls.get()).or_insert_with(Backtrace::force_capture);
        }
    }
}

/// The words for the most frequent stacks of `polls`.
pub(super) fn places(polls: &[u64], stacks: &BTreeMap<u64, Backtrace>) -> Vec<String> {
    let mut counts = BTreeMap::<String, usize>::new();
    for place in polls.iter().filter_map(|poll| place(stacks.get(poll)?)) {
        *counts.entry(place).or_default() += 1;
    }

    let mut counts = Vec::from_iter(counts);
    counts.compact_sort_by_key(|(_, count)| Reverse(*count));
    counts.retain(|(_, count)| *count > 1);
    counts.into_iter().take(MOST_PLACES).map(|(place, _)| place).collect()
}

fn place(stack: &Backtrace) -> Option<String> {
    let text = stack.to_string();
    let callers = Shown::default().frames(&in_backtrace(&text));
    // Our lock is built of a notification, which is the reason that it gives.
    let is_lock = ["sync::mutex", "sync/mutex"].iter().any(|module| text.contains(module));
    let resource = if is_lock { "for a Mutex, " } else { "" };
    (!callers.is_empty()).then(|| format!("{resource}{}", callers.join(", ")))
}
