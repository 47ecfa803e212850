//! The waits in a stall that do not end, and the holders of their locks.
//!
//! | a wait is *blocked* if | for example |
//! |---|---|
//! | it is for something that another owes, and its task has stood still | a lock, a reply, room in a channel |
//! | it is for a signal, its task has stood still, and the same task of no other server knows that line | a notification in an install |
//! | it is for a lock, and has lasted while other futures of its task have run | one of several writers in a `join!` |
//!
//! Not here: the tasks that only have no work (`idle.rs`).

use std::cell::LazyCell;
use std::cmp::Reverse;

use sim_ordered::CompactSort;
use sim_runtime::NodeId;
use sim_runtime::waits::{TaskKind, Until};

use super::Examiner;
use super::lost_work::StallPeriods;
use super::search::{Deadline, Limit, Search};
use super::tasks::{Located, Task, Tasks};

/// A wait that does not end.
pub(super) struct Blocked<'a> {
    pub(super) task: &'a Task,
    pub(super) wait: &'a Located,
    /// It has begun at this time, or earlier.
    pub(super) since_ns: u64,
    /// The task whose drop ends a wait for a lock.
    pub(super) holder: Option<&'a Task>,
}

impl Task {
    /// Whether it was not polled in the second half of a stall, and may have work.
    pub(super) fn stands_still(&self, periods: &StallPeriods) -> bool {
        let StallPeriods { whole_ns, lasting_ns, .. } = periods;
        self.log.polled_ns < lasting_ns.start && !self.is_idle(whole_ns.start, whole_ns.end)
    }
}

impl Examiner<'_> {
    /// The blocked waits on `nodes`. Those for locks come first, and among equals the latest.
    pub(super) fn blocked<'t>(
        &self,
        tasks: &'t Tasks,
        nodes: &[NodeId],
        periods: &StallPeriods,
    ) -> Vec<Blocked<'t>> {
        let middle_ns = periods.lasting_ns.start;
        let earlier = LazyCell::new(|| self.tasks(Until::Time(middle_ns)).filter(|(_, is_same)| *is_same));
        let has_lasted = |task: &Task, wait: &Located| {
            let then = earlier.as_ref().and_then(|(tasks, _)| tasks.all.get(&task.index));
            let was_granted =
                |it: &Located| it.key() == wait.key() && it.wait.end.is_some_and(|end| end.is_wake);
            then.is_some_and(|then| then.waits.iter().any(|it| it.key() == wait.key()))
                && !task.history.iter().any(was_granted)
        };

        let mut blocked = Vec::new();
        for task in tasks.all.values().filter(|task| task.is_shown() && nodes.contains(&task.log.owner.node))
        {
            let stands_still = task.stands_still(periods);
            let is_blocked = |wait: &&Located| match stands_still {
                true => wait.has_debtor() || wait.is_for_signal() && is_unusual(tasks, task, wait),
                false => wait.resource.is_lock() && has_lasted(task, wait),
            };
            let since_ns = task.log.polled_ns.min(middle_ns);
            let waits = task.waits.iter().filter(is_blocked);
            blocked.extend(waits.map(|wait| Blocked { task, wait, since_ns, holder: None }));
        }
        blocked.compact_sort_by_key(|it| {
            (!it.wait.resource.is_lock(), !it.wait.has_debtor(), Reverse(it.since_ns))
        });

        // The run may end with its failure, which leaves no time for an experiment.
        if let Some(first) = blocked.iter().find(|it| it.wait.resource.is_granted())
            && let Some((earlier, _)) = earlier.as_ref()
        {
            let node = first.task.log.owner.node;
            self.find_holders(tasks, earlier, node, &mut blocked);
        }
        blocked
    }

    /// Each experiment drops one task of `node` at the moment of the `earlier` tasks.
    fn find_holders<'t>(&self, tasks: &'t Tasks, earlier: &Tasks, node: NodeId, blocked: &mut [Blocked<'t>]) {
        let mut of_node = earlier.clone();
        of_node.all.retain(|_, task| task.log.owner.node == node);

        // A holder may be polled for other futures than the one that has the guard.
        let limit = Limit { deadline: Deadline::None, rests_since_ns: u64::MAX };
        let holders = Search { tasks: &of_node, run: &self.experimenter(), limit }.holders();
        for one in blocked.iter_mut().filter(|it| it.wait.resource.is_granted()) {
            let waits = of_node.all.get(&one.task.index).into_iter().flat_map(|task| &task.waits);
            let mut found = waits.filter(|it| it.key() == one.wait.key()).flat_map(|it| holders.of(it));
            one.holder = found.find_map(|index| tasks.all.get(index));
        }
    }
}

/// Whether the same task runs on other nodes, and has not waited at the line of `wait` there lately.
fn is_unusual(tasks: &Tasks, task: &Task, wait: &Located) -> bool {
    let origin = |task: &Task| match task.log.kind {
        TaskKind::Own(name, _, place) => Some((name, place)),
        TaskKind::Tokio(_) => None,
    };
    let knows = |task: &Task, wait: &Located| task.history.iter().any(|it| it.key() == wait.key());
    // The main tasks of different programs have one name.
    let is_peer = |other: &&Task| {
        other.log.owner.node != task.log.owner.node
            && origin(other).is_some_and(|it| origin(task) == Some(it))
            && task.history.iter().any(|it| knows(other, it))
    };

    let peers = Vec::from_iter(tasks.all.values().filter(is_peer));
    !peers.is_empty() && !peers.iter().any(|peer| knows(peer, wait))
}
