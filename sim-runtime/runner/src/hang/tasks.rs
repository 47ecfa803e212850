//! The tasks of a log, each with the waits at which it stands.

use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::waits::{BlockedThread, TaskKind, TaskLog, TokioTask, Until, Wait, WaitLog};

use super::site::{Place, Resource, Site};

/// A wait whose stack is known.
#[derive(Clone)]
pub(super) struct Located {
    pub(super) wait: Wait,
    pub(super) site: Rc<Site>,
    pub(super) resource: Resource,
}

impl Located {
    /// Equal for waits that a reader cannot tell apart.
    pub(super) fn key(&self) -> (Resource, &[Place]) {
        (self.resource, &self.site.places)
    }
}

/// A task that has not ended.
#[derive(Clone)]
pub(super) struct Task {
    /// Its place in the log.
    pub(super) index: usize,
    pub(super) log: TaskLog,
    /// For a spawned task of tokio: its place in the order of spawning, from 1.
    pub(super) number: usize,
    /// All that the log has kept, the oldest first.
    pub(super) history: Vec<Located>,
    /// See [`TaskLog::samples`].
    pub(super) samples: Vec<Located>,
    /// Those at which it stands, in the order of [`Resource`].
    pub(super) waits: Vec<Located>,
    /// Its poll has not returned, and stands here.
    pub(super) blocked_at: Option<Rc<Site>>,
}

impl Task {
    pub(super) fn is_job(&self) -> bool {
        matches!(self.log.kind, TaskKind::Tokio(TokioTask::Job { .. }))
    }

    pub(super) fn has_begun(&self) -> bool {
        self.log.polls > 0
    }

    /// When the first of its clones was woken since its latest poll began.
    pub(super) fn woken_ns(&self) -> Option<u64> {
        let ends = self.log.waits.iter().filter_map(|wait| wait.end);
        ends.filter(|end| end.is_wake && end.polls == self.log.polls).map(|end| end.at_ns).min()
    }

    /// How often it was woken at the line of `wait` in its latest polls.
    pub(super) fn wakes_at(&self, wait: &Located) -> usize {
        let is_woken = |it: &&Located| it.key() == wait.key() && it.wait.end.is_some_and(|end| end.is_wake);
        self.history.iter().filter(is_woken).count()
    }

    fn is_main_in_background(&self) -> bool {
        matches!(self.log.kind, TaskKind::Tokio(TokioTask::Main { is_in_background: true, .. }))
    }
}

#[derive(Clone)]
pub(super) struct Tasks {
    /// By their indices.
    pub(super) all: OrderedMap<usize, Task>,
    /// They are only shown: no cause depends on them.
    pub(super) threads: Vec<(BlockedThread, Rc<Site>)>,
    pub(super) finished_polls: Vec<u64>,
    pub(super) now_ns: u64,
    /// See [`WaitLog::spinning`].
    pub(super) spinning: Option<usize>,
    /// See [`WaitLog::cut_off_at`].
    pub(super) is_cut_off: bool,
    /// See [`WaitLog::searched_processes`].
    pub(super) searched_processes: Vec<u32>,
    /// The moment that they show.
    pub(super) until: Until,
}

pub(super) fn sites_of(log: &WaitLog) -> OrderedMap<u64, Rc<Site>> {
    log.sites.iter().map(|(key, frames)| (*key, Rc::new(Site::of(frames)))).collect()
}

impl Tasks {
    pub(super) fn of(log: WaitLog, until: Until) -> Self {
        let sites = sites_of(&log);
        let numbers = numbers_of(&log.tasks);
        let locate = |wait: &Wait| {
            let site = sites.get(&wait.site?)?.clone();
            let resource =
                if wait.is_yield { Resource::Turn } else { site.resource(wait.is_nested, wait.reason) };
            Some(Located { wait: *wait, site, resource })
        };

        let mut all = OrderedMap::new();
        for (index, task) in log.tasks.into_iter().enumerate().filter(|(_, task)| !task.has_ended) {
            let history = Vec::from_iter(task.waits.iter().filter_map(locate));
            let blocked_at =
                task.blocked_at.filter(|_| task.is_running).and_then(|key| sites.get(&key).cloned());
            let waits = if task.is_running { Vec::new() } else { current_waits(&history, task.polls) };
            let samples = task.samples.iter().filter_map(locate).collect();
            all.insert(
                index,
                Task { index, number: numbers[index], log: task, history, samples, waits, blocked_at },
            );
        }

        // A worker of a runtime is a job too. It is idle, or has the stack of the task that it polls.
        let blocked = all.values().filter(|task| !task.is_job()).filter_map(|task| task.blocked_at.clone());
        let blocked = Vec::from_iter(blocked);
        all.retain(|_, task| {
            let is_own = |site: &Rc<Site>| {
                !site.places.is_empty() && blocked.iter().all(|it| it.places != site.places)
            };
            !task.is_job() || !task.has_begun() || task.blocked_at.as_ref().is_some_and(is_own)
        });

        // The runtime of another thread may be a server that never ends. Only a test without a main future of its own is taken to wait for it.
        if all.values().any(|task| task.log.is_awaited && !task.is_main_in_background()) {
            for task in all.values_mut().filter(|task| task.is_main_in_background()) {
                task.log.is_awaited = false;
            }
        }

        let with_site = |thread: &BlockedThread| Some((*thread, sites.get(&thread.site)?.clone()));
        let is_cut_off = log.cut_off_at.is_some();
        Self {
            all,
            threads: log.blocked_threads.values().filter_map(with_site).collect(),
            finished_polls: log.finished_polls,
            now_ns: log.now_ns,
            spinning: log.spinning,
            is_cut_off,
            searched_processes: log.searched_processes,
            until,
        }
    }

    pub(super) fn shown(&self) -> impl Iterator<Item = &Task> {
        self.all.values().filter(|task| task.is_shown())
    }

    pub(super) fn awaited(&self) -> impl Iterator<Item = &Task> {
        self.all.values().filter(|task| task.log.is_awaited)
    }
}

/// tokio's ids also count the tasks of other runs and nodes.
fn numbers_of(tasks: &[TaskLog]) -> Vec<usize> {
    let id_of = |(index, task): (usize, &TaskLog)| match task.kind {
        TaskKind::Tokio(TokioTask::Spawned { id, .. }) => Some(((task.owner, task.process), id, index)),
        _ => None,
    };
    let mut spawned = Vec::from_iter(tasks.iter().enumerate().filter_map(id_of));
    spawned.compact_sort_by_key(|((owner, process), id, _)| (owner.node, owner.incarnation, *process, *id));

    let mut numbers = vec![0; tasks.len()];
    for of_runtime in spawned.chunk_by(|one, other| one.0 == other.0) {
        for (number, (.., index)) in (1..).zip(of_runtime) {
            numbers[*index] = number;
        }
    }
    numbers
}

/// The waits at which a task stands after its poll with the number `polls`.
pub(super) fn current_waits(history: &[Located], polls: u64) -> Vec<Located> {
    // A clone counts also if another task has replaced it since. One that its own poll has dropped was only borrowed.
    let is_of_last_poll = |it: &&Located| {
        let is_borrowed =
            it.wait.end.is_some_and(|end| !end.is_wake && end.is_within_poll && end.polls == polls);
        it.wait.poll == polls && !is_borrowed
    };
    // A set polls only those of its futures that were woken.
    let is_in_set = |it: &&Located| it.wait.is_nested && it.wait.end.is_none();

    let mut waits = Vec::from_iter(history.iter().filter(|it| is_of_last_poll(it) || is_in_set(it)));
    if waits.is_empty() {
        // A future may keep the waker of an earlier poll. A clone that the task has dropped itself is of a wait that it has left.
        let is_kept = |it: &&Located| it.wait.end.is_none_or(|end| !end.is_wake && !end.is_within_poll);
        waits.extend(history.iter().rfind(is_kept));
    }

    // The latest wait at each site stands for the others.
    let mut seen = Vec::<&Located>::new();
    for wait in waits.into_iter().rev() {
        let is_obsolete = |later: &&Located| later.key() == wait.key() || wait.site.is_left_for(&later.site);
        if !seen.iter().any(is_obsolete) {
            seen.push(wait);
        }
    }

    let passes_on = |outer: &Located| {
        let is_within =
            |inner: &&Located| inner.key() != outer.key() && inner.site.places.ends_with(&outer.site.places);
        match outer.resource {
            Resource::Set => seen.iter().any(|inner| inner.wait.is_nested || is_within(inner)),
            Resource::Unknown => seen.iter().any(is_within),
            _ => false,
        }
    };
    let mut waits = Vec::from_iter(seen.iter().filter(|wait| !passes_on(wait)).map(|wait| (*wait).clone()));
    waits.compact_sort_by_key(|it| (it.resource, it.wait.number));
    waits
}
