//! The stacks at which a calm run sends, writes, syncs and waits.
//!
//! Each of these actions costs a walk of the stack, so only the example of a loss is run in this way.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use sim_ordered::CompactSort;
use sim_runner::callers::{Shown, in_backtrace};
use sim_runtime::NodeId;
use sim_runtime::observer::{FiredTimer, RunObserver, SpawnedTask};
use sim_runtime::trace::Record;
use sim_runtime::waits::site_of_caller;

use super::meter::{Measure, costs_of};
use super::waits::task_in_words;

/// The stacks that are named of one task, of the code that wakes it, and of the waits in the slowest operations.
const MOST_OWN: usize = 3;
const MOST_WAKERS: usize = 2;
const MOST_WAITS: usize = 3;

/// A stack that makes less than one part in so many of a task's cost is left out.
const LEAST_PART: u64 = 10;

/// In thousandths of the time. It is added to the usual share of a wait, so that a short one is not a large growth.
const NEGLIGIBLE_SHARE: u64 = 50;
/// The share of a wait in the slowest operations is at least so much of its usual one.
const LEAST_GROWTH_PERCENT: u64 = 150;

/// One stack of the tasks with one name.
struct Site {
    task: String,
    backtrace: Backtrace,
}

#[derive(Copy, Clone)]
struct Task {
    node: NodeId,
    name: &'static str,
    /// The site of the same node that has woken it for its next poll.
    waker: Option<usize>,
    /// The site of the first wait of its latest poll, and the time.
    wait: Option<(usize, u64)>,
}

/// What a run has done at its sites.
#[derive(Default)]
pub(super) struct Sites {
    all: Vec<Site>,
    /// By the site, and the one that has woken its task.
    costs: BTreeMap<(Measure, usize, Option<usize>), u64>,
    waits_ns: Vec<(usize, Range<u64>)>,
}

#[derive(Default)]
struct State {
    now_ns: u64,
    /// By their slots.
    tasks: BTreeMap<u32, Task>,
    /// The slot of the task that is polled, and that task before the poll.
    polled: Option<(u32, Task)>,
    /// By the words for the task and the hash of the stack.
    places: BTreeMap<(String, Option<u64>), usize>,
    sites: Sites,
}

pub(super) struct SiteTaker {
    last_process: NodeId,
    state: RefCell<State>,
}

impl SiteTaker {
    pub(super) fn new(processes: u16) -> Self {
        Self { last_process: NodeId(processes), state: RefCell::default() }
    }

    pub(super) fn take(&self) -> Sites {
        self.state.take().sites
    }

    /// The site at which `task` is now.
    fn site(&self, state: &mut State, task: Task) -> usize {
        let key = (task_in_words(task.name, task.node <= self.last_process), site_of_caller(usize::MAX));
        if let Some(place) = state.places.get(&key) {
            return *place;
        }

        let place = state.sites.all.len();
        state.sites.all.push(Site { task: key.0.clone(), backtrace: Backtrace::force_capture() });
        state.places.insert(key, place);
        place
    }
}

impl RunObserver for SiteTaker {
    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        let task = Task { node: task.owner.node, name: task.name, waker: None, wait: None };
        self.state.borrow_mut().tasks.insert(slot, task);
    }

    fn on_wake(&self, slot: u32) {
        let state = &mut *self.state.borrow_mut();
        let Some((_, polled)) = state.polled.filter(|(polled, _)| *polled != slot) else { return };
        let site = self.site(state, polled);
        if let Some(woken) = state.tasks.get_mut(&slot).filter(|woken| woken.node == polled.node) {
            woken.waker.get_or_insert(site);
        }
    }

    fn on_poll(&self, slot: u32) {
        let state = &mut *self.state.borrow_mut();
        state.polled = state.tasks.get(&slot).map(|task| (slot, *task));
        let Some(task) = state.tasks.get_mut(&slot) else { return };
        task.waker = None;
        if let Some((site, since_ns)) = task.wait.take() {
            state.sites.waits_ns.push((site, since_ns..state.now_ns));
        }
    }

    fn on_idle(&self) {
        self.state.borrow_mut().polled = None;
    }

    fn on_wait(&self, _reason: &'static str) {
        let state = &mut *self.state.borrow_mut();
        let Some((slot, polled)) = state.polled else { return };
        let wait = (self.site(state, polled), state.now_ns);
        if let Some(task) = state.tasks.get_mut(&slot) {
            task.wait.get_or_insert(wait);
        }
    }

    fn on_record(&self, record: &Record) {
        let state = &mut *self.state.borrow_mut();
        let Some((_, polled)) = state.polled else { return };
        for (measure, amount) in costs_of(record) {
            let site = self.site(state, polled);
            *state.sites.costs.entry((measure, site, polled.waker)).or_default() += amount;
        }
    }

    fn on_timer(&self, deadline_ns: u64, _timer: FiredTimer) {
        let state = &mut *self.state.borrow_mut();
        state.now_ns = state.now_ns.max(deadline_ns);
    }
}

impl Sites {
    /// The code at which `task` makes most of `measure`. A writer only serves others, so the code that wakes it follows.
    pub(super) fn of_source(&self, measure: Measure, task: &str, shown: &mut Shown) -> Vec<String> {
        let mut own = BTreeMap::<usize, u64>::new();
        let mut wakers = BTreeMap::<usize, u64>::new();
        for (&(of, site, waker), amount) in &self.costs {
            if of == measure && self.all[site].task == task {
                *own.entry(site).or_default() += amount;
                waker.into_iter().for_each(|waker| *wakers.entry(waker).or_default() += amount);
            }
        }

        let total = own.values().sum::<u64>().max(1);
        let mut tell = |amounts: BTreeMap<usize, u64>, most: usize, is_waker: bool| {
            let mut amounts = Vec::from_iter(amounts);
            amounts.retain(|(_, amount)| amount * LEAST_PART >= total);
            amounts.compact_sort_by_key(|(_, amount)| Reverse(*amount));
            let line = |(site, amount): (usize, u64)| {
                let site = &self.all[site];
                let signal =
                    if is_waker { format!("after a signal of {}, ", site.task) } else { String::new() };
                Some(format!("{} % {signal}{}", 100 * amount / total, site.new_frames(shown)?))
            };
            Vec::from_iter(amounts.into_iter().filter_map(line).take(most))
        };
        [tell(own, MOST_OWN, false), tell(wakers, MOST_WAKERS, true)].concat()
    }

    /// The waits that take a far larger share of the periods `slow_ns` than of `whole_ns`. That of an idle task fills both.
    pub(super) fn of_slow_periods(&self, slow_ns: &[Range<u64>], whole_ns: Range<u64>) -> Vec<String> {
        let slow = self.shares(slow_ns);
        let usual = self.shares(&[whole_ns]);
        let growth = |site: &usize| 100 * slow[*site] / (usual[*site] + NEGLIGIBLE_SHARE);
        let mut grown =
            Vec::from_iter((0..self.all.len()).filter(|site| growth(site) >= LEAST_GROWTH_PERCENT));
        grown.compact_sort_by_key(|site| Reverse(growth(site)));

        let mut shown = Shown::default();
        let line = |site: usize| {
            let frames = self.all[site].new_frames(&mut shown)?;
            let [slow, usual] = [slow[site], usual[site]].map(|share| (share + 5) / 10);
            Some(format!("{slow} % against {usual} %: {} waits {frames}", self.all[site].task))
        };
        grown.into_iter().filter_map(line).take(MOST_WAITS).collect()
    }

    /// By site: the time that all tasks together wait there, in thousandths of these periods.
    fn shares(&self, periods_ns: &[Range<u64>]) -> Vec<u64> {
        let mut waited_ns = vec![0; self.all.len()];
        for (site, wait) in &self.waits_ns {
            let overlap =
                |period: &Range<u64>| wait.end.min(period.end).saturating_sub(wait.start.max(period.start));
            waited_ns[*site] += periods_ns.iter().map(overlap).sum::<u64>();
        }
        let length_ns: u64 = periods_ns.iter().map(|period| period.end - period.start).sum();
        waited_ns.into_iter().map(|waited_ns| 1_000 * waited_ns / length_ns.max(1)).collect()
    }
}

impl Site {
    /// `None` if it names no code that is not `shown`.
    fn new_frames(&self, shown: &mut Shown) -> Option<String> {
        let callers = in_backtrace(&self.backtrace.to_string());
        shown.is_news(&callers).then(|| shown.frames(&callers).join(", "))
    }
}
