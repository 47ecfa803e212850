//! Finds the cause of a hang, where the log or an experiment has evidence for one.
//!
//! | cause | evidence |
//! |---|---|
//! | a call blocks the runtime | a poll on the thread of the test has not returned for a long time, and keeps other work from running |
//! | a loop that never waits | a task that the run awaits has yielded in all sampled polls, and no other task waits for something else |
//! | futurelock | a future that its task has left was given a lock, and a task that the run needs stands in the queue of that lock |
//! | lost wake-up | further polls of a task let an awaited task end or reach another `.await`, and do not do so when its wait has just begun |
//! | tasks wait for each other | to drop one ends the wait of the next, no task outside could end those waits, and the run needs them |
//!
//! If the run, or a task on the way to the cause, awaits several things at once, each of them must lead to the cause.
//!
//! Invariant: no rule concludes anything from an experiment that has failed, or from the poll in which a time limit has fallen.
//! Not here: the words (`text.rs`).

use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::waits::{POLLS_PER_SAMPLE, SAMPLES, TaskKind, TokioTask};

use super::futurelock::Futurelock;
use super::lost_wake::Doubt;
use super::others::Others;
use super::search::{Deadline, Holders, MOST_SUSPECTS, Search};
use super::site::Resource;
use super::tasks::{Located, Task};

/// A task that yields is taken for a loop only after so many polls.
const POLLS_OF_LOOP: u64 = 10_000;

/// Tasks are named by their indices.
pub(super) enum Cause {
    Blocks(usize),
    /// The task, and the wait that was woken.
    Futurelock(usize, Located),
    Loop(usize),
    LostWake(usize),
    /// Each waits for the next, and the last for the first.
    Circle(Vec<usize>),
}

/// The result of a search.
#[derive(Default)]
pub(super) struct Diagnosis {
    pub(super) cause: Option<Cause>,
    pub(super) holders: Holders,
    /// Only without a cause.
    pub(super) doubt: Option<Doubt>,
}

impl Search<'_> {
    /// `find_others` is called only for a task that blocks in `block_on`.
    pub(super) fn diagnosis<'a>(&self, find_others: &dyn Fn() -> &'a Others) -> Diagnosis {
        if let Some(task) = self.tasks.all.values().find(|task| blocks_thread_of_test(task)) {
            // No experiment can run beside it.
            let cause = self.stops_other_work(task, find_others).then_some(Cause::Blocks(task.index));
            return Diagnosis { cause, ..Diagnosis::default() };
        }

        let holders = self.holders();
        let mut doubt = None;
        let cause = (self.futurelock(&holders))
            .or_else(|| self.endless_loop(&holders).map(Cause::Loop))
            .or_else(|| self.lost_wake(&holders)?.map_err(|it| doubt = Some(it)).ok().map(Cause::LostWake))
            .or_else(|| self.circle(&holders).map(Cause::Circle));

        match cause {
            Some(cause) if self.explains_each_wait(&cause, &holders) => {
                Diagnosis { cause: Some(cause), holders, doubt: None }
            }
            _ => Diagnosis { cause: None, holders, doubt },
        }
    }

    /// A test may watch a task for its exit while it waits for something else. Whatever stops that task is then not why the test hangs.
    fn explains_each_wait(&self, cause: &Cause, holders: &Holders) -> bool {
        let blamed = match cause {
            Cause::Circle(tasks) => &tasks[..],
            Cause::Blocks(task) | Cause::Futurelock(task, _) | Cause::Loop(task) | Cause::LostWake(task) => {
                std::slice::from_ref(task)
            }
        };
        let leads_to_cause = |wait: &&Located| {
            let reached = self.reached(holders.of(wait).to_vec(), holders, &|task| !task.log.is_awaited);
            blamed.iter().any(|task| reached.contains(task))
        };

        let is_held_by_test =
            |wait: &Located| holders.of(wait).iter().any(|index| self.tasks.all[index].log.is_awaited);

        let between = self.reached(self.awaited(), holders, &|task| !blamed.contains(&task.index));
        between.iter().filter(|index| !blamed.contains(index)).all(|index| {
            let task = &self.tasks.all[index];
            // The inbox of a server stays empty because the test hangs.
            let counts = |wait: &&Located| {
                !self.is_harmless_timer(wait) && (task.log.is_awaited || !is_held_by_test(wait))
            };
            let waits = Vec::from_iter(self.waits_of(task).filter(counts));
            if waits.iter().any(leads_to_cause) {
                return waits.iter().all(leads_to_cause);
            }
            // An experiment has then shown that the test needs the blamed task, but not for which of its waits.
            !task.log.is_awaited || waits.len() <= 1
        })
    }

    /// Whether it matters that `blocked` keeps its thread. Otherwise it would wait as long on another one.
    fn stops_other_work<'a>(&self, blocked: &Task, find_others: &dyn Fn() -> &'a Others) -> bool {
        let Some(site) = &blocked.blocked_at else { return false };
        // A time limit can fall into any short call.
        if blocked.log.polled_ns > self.limit.rests_since_ns {
            return false;
        }

        let is_beside = |task: &&Task| {
            task.index != blocked.index
                && (task.log.owner, task.log.process) == (blocked.log.owner, blocked.log.process)
        };
        let others = || self.tasks.all.values().filter(is_beside);
        let is_starved = |task: &Task| {
            let needs_driver = task.waits.iter().any(|wait| wait.resource.is_of_driver());
            // A task that has not begun holds no lock.
            let is_queued = !task.has_begun() && !site.is_lock();
            !task.is_job() && (is_queued || task.log.is_woken || needs_driver)
        };
        if others().any(is_starved) || site.has_other_futures() {
            return true;
        }
        // The future in `block_on` may itself wait for a timer or a socket of the runtime that it has stopped.
        if site.is_block_on() && find_others().awaiting_driver.contains(&blocked.log.owner.node) {
            return true;
        }

        // A spawned task stops the main future. In a `Simulation`, the tasks of a task node are not seen before they begin.
        let may_have_unseen = blocked.log.process == 0 && !self.tasks.searched_processes.contains(&0);
        let may_stop_task = !blocked.log.is_awaited || may_have_unseen;
        may_stop_task && !site.is_lock() && !site.is_join() && !others().any(Task::is_job)
    }

    fn futurelock(&self, holders: &Holders) -> Option<Cause> {
        let futurelocks = self.futurelocks(holders);
        let needed = self.reached(self.awaited(), holders, &|_| true);

        // The lock may be for a side job of a task that waits for something else too.
        let needs_lock = |it: &Futurelock<'_>| {
            it.task.index == it.victim.index
                || self.waits_of(it.victim).filter(|wait| !self.is_harmless_timer(wait)).count() == 1
                || self.is_released_by([self.awaited(), vec![it.victim.index]].concat(), it.task)
        };
        let futurelocks = Vec::from_iter(futurelocks.into_iter().filter(needs_lock));

        let found = futurelocks.iter().find(|it| needed.contains(&it.victim.index)).or_else(|| {
            futurelocks.iter().take(MOST_SUSPECTS).find(|it| self.is_released_by(self.awaited(), it.victim))
        })?;
        Some(Cause::Futurelock(found.task.index, found.woken.clone()))
    }

    fn endless_loop(&self, holders: &Holders) -> Option<usize> {
        let needed = self.reached(self.awaited(), holders, &|_| true);
        let looping = self.tasks.all.values().find(|task| is_loop(task) && needed.contains(&task.index))?;

        // The loop may only look for the result of another future or task, which hangs or sleeps for a reason of its own.
        let is_of_loop = |wait: &Located| {
            matches!(wait.resource, Resource::Turn | Resource::Set) || self.is_harmless_timer(wait)
        };
        let will_go_on = |task: &&Task| self.waits_of(task).any(|wait| self.is_harmless_timer(wait));
        let is_alone = self.waits_of(looping).all(is_of_loop)
            && self.independent_of(looping.index, holders).iter().all(will_go_on);
        is_alone.then_some(looping.index)
    }

    /// Before a deadline, a timer that is too long can be the reason of a wait, unless it only limits that.
    fn is_harmless_timer(&self, wait: &Located) -> bool {
        wait.resource == Resource::Timer && (!self.has_deadline() || wait.site.is_of_timeout())
    }

    /// Whether `task` rests, and each of its waits has a holder.
    fn is_held_up(&self, task: &Task, holders: &Holders) -> bool {
        let mut waits = self.waits_of(task).peekable();
        self.rests(task) && waits.peek().is_some() && waits.all(|wait| !holders.of(wait).is_empty())
    }

    /// Whether something other than its known holders may still end a wait of `task`.
    fn may_go_on(&self, task: &Task, holders: &Holders) -> bool {
        let all = || self.tasks.all.values().filter(|task| task.is_shown());
        let has_timer = |task: &Task| self.waits_of(task).any(|wait| wait.resource == Resource::Timer);
        let is_open = |wait: &Located| match wait.resource {
            // Any one of several holders would do, and a task can add a permit after a timer.
            Resource::Permit | Resource::AnyTask => !holders.is_complete || all().any(has_timer),
            // It may have missed an earlier one.
            Resource::Notification => true,
            // It may have subscribed too late for its only message.
            _ if wait.site.is_subscription() => task.wakes_at(wait) == 0,
            resource => resource.is_signal() && !all().all(|task| self.is_held_up(task, holders)),
        };

        let may_wait_in_vain = task.log.is_awaited && self.limit.deadline == Deadline::MayBeExpected;
        may_wait_in_vain || self.waits_of(task).any(is_open)
    }

    /// The shortest circle that no task outside it can break, and that the run waits for.
    fn circle(&self, holders: &Holders) -> Option<Vec<usize>> {
        let task = |index: &usize| &self.tasks.all[index];
        let held_up = self.tasks.all.values().filter(|task| self.is_held_up(task, holders));
        let held_up = OrderedSet::from_iter(held_up.map(|task| task.index));

        let is_stuck = |index: &usize| held_up.contains(index) && !self.may_go_on(task(index), holders);

        let holders_of =
            |index: &usize| self.waits_of(task(index)).flat_map(|wait| holders.of(wait)).copied();
        let successors =
            |index: usize| Vec::from_iter(holders_of(&index).filter(|next| held_up.contains(next)));
        let is_closed =
            |circle: &Vec<usize>| self.reached(circle.clone(), holders, &|_| true).iter().all(is_stuck);

        let resources = |circle: &[usize]| {
            Vec::from_iter(
                circle.iter().flat_map(|index| self.waits_of(task(index))).map(|wait| wait.resource),
            )
        };
        let has_only_locks =
            |circle: &[usize]| resources(circle).iter().all(|it| it.is_lock() || it.is_task());
        // A client and the idle server that has not answered it form a circle too, whatever the reason is. A task that waits for the
        // end of an idle one whose inbox it keeps open is the reason.
        let has_idle_server = |circle: &[usize]| {
            let resources = resources(circle);
            resources.iter().any(|it| it.is_inbox())
                && resources.iter().filter(|it| !it.is_task()).count() > 1
        };

        let starts =
            OrderedSet::from_iter(held_up.iter().flat_map(holders_of).filter(|it| held_up.contains(it)));
        let circles = starts.iter().filter_map(|start| shortest_circle(*start, &successors));
        let mut circles = Vec::from_iter(circles.filter(|circle| !has_idle_server(circle)).filter(is_closed));
        circles.compact_sort_by_key(|circle| (!has_only_locks(circle), circle.len(), circle[0]));

        // One with a channel may be two idle tasks that serve each other, and their drop would wake a task that only watches them.
        let needed = self.reached(self.awaited(), holders, &|task| held_up.contains(&task.index));
        let releases_test = |circle: &[usize]| {
            let holder = circle.iter().map(task).find(|task| !task.log.is_awaited);
            has_only_locks(circle) && holder.is_some_and(|holder| self.is_released_by(self.awaited(), holder))
        };
        let is_needed = |circle: &Vec<usize>| needed.contains(&circle[0]) || releases_test(circle);

        // Each circle is found once from each of its tasks.
        let mut seen = OrderedSet::new();
        let distinct = circles.into_iter().filter(|circle| seen.insert(circle.iter().min().copied()));
        distinct
            .take(MOST_SUSPECTS)
            .find(|circle| is_needed(circle) && self.are_wakes_releases(circle, holders))
    }

    /// Whether each task of `circle` gets what it waits for at the drop of the next one, and is not only woken.
    fn are_wakes_releases(&self, circle: &[usize], holders: &Holders) -> bool {
        circle.iter().zip(circle.iter().cycle().skip(1)).all(|(waiter, holder)| {
            let waits = || self.waits_of(&self.tasks.all[waiter]);
            let mut for_permits =
                waits().filter(|wait| wait.resource == Resource::Permit && holders.of(wait).contains(holder));
            if for_permits.any(|wait| self.is_turned_away_by(wait, *holder)) {
                return false;
            }

            let may_wait_again = waits().any(|wait| wait.resource.is_signal() || wait.resource.is_inbox());
            !may_wait_again || self.is_released_by(vec![*waiter], &self.tasks.all[holder])
        })
    }
}

fn shortest_circle(start: usize, successors: &dyn Fn(usize) -> Vec<usize>) -> Option<Vec<usize>> {
    let mut paths = vec![vec![start]];
    let mut seen = OrderedSet::new();
    let mut at = 0;
    while let Some(path) = paths.get(at).cloned() {
        for next in successors(*path.last()?) {
            if next == start && path.len() > 1 {
                return Some(path);
            }
            if next != start && seen.insert(next) {
                paths.push([&path[..], &[next]].concat());
            }
        }
        at += 1;
    }
    None
}

fn blocks_thread_of_test(task: &Task) -> bool {
    use TokioTask::{Main, Spawned};
    let shares_thread = matches!(
        task.log.kind,
        TaskKind::Tokio(Main { shares_thread: true, .. } | Spawned { shares_thread: true, .. })
    );
    // The task that runs a `LocalSet` is within the poll of that set's task, and has no stack of its own.
    shares_thread && task.blocked_at.is_some()
}

pub(super) fn is_loop(task: &Task) -> bool {
    let has_yielded = |poll: u64| {
        task.history
            .iter()
            .chain(&task.samples)
            .any(|it| it.wait.poll == poll && it.resource == Resource::Turn)
    };
    let polls = task.log.polls;
    if polls < POLLS_OF_LOOP {
        return false;
    }

    // The last polls alone may be a short loop into which the time limit has fallen.
    let sampled = (0..SAMPLES).map(|age| ((polls - 1) / POLLS_PER_SAMPLE - age) * POLLS_PER_SAMPLE);
    (polls - 3..polls).chain(sampled).all(has_yielded)
}
