//! Finds the node that is stuck in a stall, and tells only its code.
//!
//! ```text
//!   the suspects ──those with a blocked wait or a dropped future, or else all──► the stuck nodes
//! ```
//!
//! A healthy server repeats its heartbeats and has idle tasks too. Its stacks would only push those that matter off the screen.
//!
//! Not here: which waits are blocked (`blocked.rs`), the code that repeats or has ceased (`lost_work.rs`).

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::waits::{TaskKind, Until};
use sim_runtime::words::{listed, millis};

use super::blocked::Blocked;
use super::excerpt::{Excerpt, name_of};
use super::lost_work::{StallPeriods, tell_ceased, tell_repeated};
use super::tasks::{Located, Task, Tasks};
use super::{Examiner, View, dropped};
use crate::certainty::sites::{Actions, Site, Visit};

/// The blocked waits that are told, and the waits of one task.
const MOST_BLOCKED: usize = 3;
const MOST_OF_TASK: usize = 3;

/// Where the program's own state says that the work has stopped.
#[derive(Copy, Clone, Debug)]
pub struct Suspects<'a> {
    /// Without any, all nodes of the stall are suspected.
    pub nodes: &'a [NodeId],
    /// The name of the task that has work, and does not do it.
    pub task: Option<&'a str>,
}

/// The code behind a stall.
#[derive(Debug, Default)]
pub struct StallCode {
    /// The nodes that are stuck.
    pub nodes: Vec<NodeId>,
    /// A sentence about their first blocked wait.
    pub cause: Option<String>,
    /// Their waits, dropped futures and lost work.
    pub sentences: Vec<String>,
    /// Their other tasks that may have work.
    pub other_waits: Option<View>,
}

impl Examiner<'_> {
    /// The code behind `stall`, which is the failure. For `goes_down`, see [`Examiner::dropped_io`].
    pub fn of_stall(
        &self,
        stall: &Stall,
        suspects: Suspects<'_>,
        goes_down: &dyn Fn(NodeId, u64) -> bool,
    ) -> StallCode {
        let Some(failure) = self.report.findings.first() else { return StallCode::default() };
        let periods = StallPeriods::new(stall, failure.time_ns);
        let examined = self.tasks(Until::Time(failure.time_ns));
        let tasks = examined.as_ref().filter(|(_, is_same)| *is_same).map(|(tasks, _)| tasks);

        let mut nodes = if suspects.nodes.is_empty() { stall.nodes.clone() } else { suspects.nodes.to_vec() };
        let blocked = tasks.map(|tasks| self.blocked(tasks, &nodes, &periods)).unwrap_or_default();
        narrow(&mut nodes, blocked.iter().map(|it| it.task.log.owner.node));
        let drops = self.log_of_drops(&|node, at_ns| !nodes.contains(&node) || goes_down(node, at_ns));
        let drops = drops.filter(|log| !log.dropped.is_empty());
        if let Some(log) = drops.as_ref().filter(|_| blocked.is_empty()) {
            narrow(&mut nodes, log.dropped.iter().map(|it| log.tasks[it.task].owner.node));
        }

        let periods_ns = [periods.before_ns.clone(), periods.whole_ns.clone()];
        let sites = self.sites(&nodes, periods_ns, Actions::AlsoRecords);
        let sites = Vec::from_iter(&sites.all);
        let mut teller = Teller { excerpt: self.excerpt(), sites: &sites, told: Vec::new() };
        blocked.iter().take(MOST_BLOCKED).for_each(|it| teller.tell_blocked(it));
        drops.iter().for_each(|log| dropped::tell(log, &mut teller.excerpt));

        // The holder of a lock explains the rest.
        let own = tasks_of(tasks, &nodes);
        if blocked.iter().all(|it| it.holder.is_none()) {
            teller.tell_lost_work(&own, &nodes, suspects.task, &periods);
        }
        // Such a task may have missed a signal, but more often it only has no work. On one of several nodes, that is likelier still.
        let has_no_lead = teller.told.is_empty() && drops.is_none() && nodes.len() == 1;
        if let Some(task) = own.iter().find(|task| has_no_lead && task.stands_still(&periods)) {
            teller.tell_signalled(task);
        }

        let Teller { excerpt, told, .. } = teller;
        let cause = blocked.first().map(|first| self.cause(first));
        let other_waits = examined.and_then(|it| self.other_waits(it, &nodes, &told, &periods));
        StallCode { nodes, cause, sentences: excerpt.into_sentences(), other_waits }
    }

    fn cause(&self, Blocked { task, wait, holder, .. }: &Blocked<'_>) -> String {
        let held = match holder {
            Some(holder) if holder.index == task.index => " that it holds itself".to_owned(),
            Some(holder) => format!(" that {} holds", name_of(&holder.log)),
            None => String::new(),
        };
        let node = (self.node_name)(task.log.owner.node);
        format!("{node} is stuck: {} waits for {}{held}.", name_of(&task.log), wait.resource.words())
    }

    /// The view of the tasks of `nodes` that are neither idle nor `told`.
    fn other_waits(
        &self,
        (mut tasks, is_same): (Tasks, bool),
        nodes: &[NodeId],
        told: &[usize],
        periods: &StallPeriods,
    ) -> Option<View> {
        let is_meant = |task: &Task| task.is_shown() && nodes.contains(&task.log.owner.node);
        tasks.all.retain(|index, task| is_meant(task) && !told.contains(index));
        tasks.threads.retain(|(thread, _)| nodes.contains(&thread.owner.node));
        let all = tasks.all.len();

        tasks.all.retain(|_, task| !task.is_idle(periods.whole_ns.start, periods.whole_ns.end));
        let others = match all - tasks.all.len() {
            0 => String::new(),
            1 => "; 1 task is idle or still runs".to_owned(),
            count => format!("; {count} tasks are idle or still run"),
        };

        // The lines name nodes only if they have several.
        let nodes = OrderedSet::from_iter(tasks.all.values().map(|task| task.log.owner.node));
        if nodes.is_empty() {
            let headline = format!("no task is blocked{others}");
            return (all > 0 && told.is_empty()).then(|| View {
                headline,
                lines: Vec::new(),
                ..View::unknown()
            });
        }
        let nodes = listed(nodes.iter().map(|node| (self.node_name)(*node)), 5);
        let view = self.view((tasks, is_same), None)?;
        let further = if told.is_empty() { "" } else { "apart from those above, " };
        Some(View { headline: format!("{further}on {nodes}, {}{others}", view.headline), ..view })
    }
}

/// Keeps those of `nodes` that show a sign of the defect, if any does.
fn narrow(nodes: &mut Vec<NodeId>, with_sign: impl Iterator<Item = NodeId>) {
    let with_sign = OrderedSet::from_iter(with_sign);
    nodes.retain(|node| with_sign.is_empty() || with_sign.contains(node));
}

/// The tasks of `nodes`, the one that was polled last first.
fn tasks_of<'t>(tasks: Option<&'t Tasks>, nodes: &[NodeId]) -> Vec<&'t Task> {
    let mut own = Vec::from_iter(tasks.into_iter().flat_map(|tasks| tasks.all.values()));
    own.retain(|task| task.is_shown() && nodes.contains(&task.log.owner.node));
    own.compact_sort_by_key(|task| Reverse(task.log.polled_ns));
    own
}

struct Teller<'a> {
    excerpt: Excerpt<'a>,
    /// Those of the stuck nodes.
    sites: &'a [&'a Site],
    /// The tasks whose waits it has told.
    told: Vec<usize>,
}

impl Teller<'_> {
    fn tell_blocked(&mut self, &Blocked { task, wait, since_ns, holder }: &Blocked<'_>) {
        // One wait stands for all at its line, and a holder has been told with its waiter.
        if !self.excerpt.is_news(&wait.site.frames) && !self.told.is_empty() {
            return;
        }
        self.tell_wait(task, wait, since_ns);

        let Some(holder) = holder else { return };
        self.told.push(holder.index);
        let mut waits = Vec::from_iter(holder.waits.iter().filter(|it| it.wait.number != wait.wait.number));
        waits.compact_sort_by_key(|it| !it.has_debtor());

        let mut subject = format!("  The holder, {},", self.excerpt.task(&holder.log));
        for wait in waits.into_iter().take(MOST_OF_TASK) {
            let place = self.excerpt.place(&wait.site.frames, &wait.site.places);
            self.excerpt.say(format!("{subject} waits for {}{place}", wait.resource.words()));
            subject = "  It also".to_owned();
        }
    }

    fn tell_wait(&mut self, task: &Task, wait: &Located, since_ns: u64) {
        self.told.push(task.index);
        let wait = self.excerpt.wait(&task.log, wait.resource, &wait.site.frames, &wait.site.places);
        self.excerpt.say(format!("Since {} ms, {wait}", millis(since_ns)));
    }

    /// `suspect` is the name of the task that has work.
    fn tell_lost_work(
        &mut self,
        tasks: &[&Task],
        nodes: &[NodeId],
        suspect: Option<&str>,
        periods: &StallPeriods,
    ) {
        let is_suspect =
            |task: &&&Task| matches!(task.log.kind, TaskKind::Own(name, ..) if suspect == Some(name));
        if let Some(task) = tasks.iter().find(is_suspect).filter(|task| !self.told.contains(&task.index)) {
            self.tell_signalled(task);
        }

        let mut repeating = self.sites.to_vec();
        repeating.retain(|site| suspect.is_none() || site.task == suspect);
        // Beside a blocked task, the others only go on as they always do.
        if suspect.is_some() || self.told.is_empty() {
            tell_repeated(&repeating, nodes, periods, &mut self.excerpt);
        }
        tell_ceased(self.sites, periods, &mut self.excerpt);
    }

    /// A lost wake-up is the fault of the waiter or of the code that wakes it, so this tells both.
    fn tell_signalled(&mut self, task: &Task) {
        let Some((first, others)) = task.waits.split_first() else { return };
        self.tell_wait(task, first, task.log.polled_ns);
        for wait in others.iter().take(MOST_OF_TASK - 1) {
            let place = self.excerpt.place(&wait.site.frames, &wait.site.places);
            self.excerpt.say(format!("  It also waits for {}{place}", wait.resource.words()));
        }

        let is_of_task = |visit: &&Visit| {
            visit.woken.is_some_and(|woken| {
                let it = woken.task;
                it.owner == task.log.owner && TaskKind::Own(it.name, it.key, it.place) == task.log.kind
            })
        };
        let wakes = self.sites.iter().filter_map(|site| Some((*site, site.visits.iter().rfind(is_of_task)?)));
        if let Some((site, visit)) = wakes.max_by_key(|(_, visit)| visit.steps) {
            let waker = self.excerpt.site(site);
            self.excerpt
                .say(format!("  The last signal to it came at {} ms from {waker}", millis(visit.time_ns)));
        }
    }
}
