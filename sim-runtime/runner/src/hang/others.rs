//! The threads of processes, and the tasks of executors other than ours and tokio. They are shown, and tell whether a
//! `block_on` within tokio is the cause of a hang.
//!
//! ```text
//!   a passive run: which clones of wakers may be stored? ──► again, with their stacks ──► the waits of each task ──► lines
//! ```
//!
//! Invariant: a line says "waits" only if the task has as many stored clones as it has waits. Otherwise it says "may still wait".

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{ENDLESS_TEST, Failure};
use sim_runtime::waits::passive::{Stand, StandKind, StoredClone, Wanted};
use sim_runtime::waits::{Examination, Plan};
use sim_runtime::words::{counted, grouped, listed, millis};

use super::executors::is_run_by_tokio;
use super::site::{Place, Site};
use super::tasks::Tasks;
use super::text::at;
use super::{Examiner, View};
use crate::isolation::{Oversight, as_repeat, hung_after, isolated_under};

/// To read a stack takes about a millisecond.
const MOST_STACKS: usize = 2_000;
const MOST_LINES_OF_TASKS: usize = 12;
const MOST_LINES_OF_THREADS: usize = 8;
const MOST_NODES: usize = 5;

/// What a passive run has found beside the tasks of an examined one.
#[derive(Clone, Default)]
pub(super) struct Others {
    /// The nodes that it has seen.
    pub(super) nodes: Vec<NodeId>,
    /// Those on which such a task waits for the driver of tokio.
    pub(super) awaiting_driver: OrderedSet<NodeId>,
    pub(super) tasks: u64,
    threads: u64,
    pub(super) lines: Vec<String>,
}

impl Others {
    /// For a run that has no other task to show.
    pub(super) fn view(&self) -> Option<View> {
        let counts =
            [(self.tasks, "task"), (self.threads, "thread")].into_iter().filter(|(count, _)| *count > 0);
        let subject = Vec::from_iter(counts.map(|(count, noun)| counted(count, noun))).join(" and ");
        let headline = format!("{subject} {}", if self.tasks + self.threads == 1 { "waits" } else { "wait" });
        (!self.lines.is_empty()).then_some(View {
            headline,
            lines: self.lines.clone(),
            has_cause: false,
            is_early: false,
        })
    }
}

/// Tasks or threads with equal keys share a line. The lines have the order of their keys.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    is_of_library: bool,
    is_of_other_thread: bool,
    is_uncertain: bool,
    is_spawned: bool,
    /// The words before and after the verb.
    words: Vec<(String, String)>,
    awaits_driver: bool,
}

#[derive(Default)]
struct Group {
    count: u64,
    nodes: OrderedSet<NodeId>,
    since_ns: Option<u64>,
}

#[derive(Default)]
struct Groups(OrderedMap<Key, Group>);

impl Groups {
    fn add(&mut self, key: Key, stand: &Stand) {
        let group = self.0.entry(key).or_default();
        group.count += 1;
        group.nodes.insert(stand.node);
        group.since_ns = group.since_ns.into_iter().chain(stand.since_ns).min();
    }

    fn count(&self) -> u64 {
        self.0.values().map(|group| group.count).sum()
    }

    /// `lines_of` gets the words for the nodes and for the time of a group.
    fn lines(
        &self,
        (most, noun): (usize, &str),
        nodes: &dyn Fn(&OrderedSet<NodeId>) -> String,
        lines_of: fn(&Key, u64, &str, &str) -> Vec<String>,
    ) -> Vec<String> {
        let (mut lines, mut left_out) = (Vec::new(), self.count());
        for (key, group) in &self.0 {
            if lines.len() >= most {
                break;
            }
            let first = if group.count == 1 { "" } else { "the first " };
            let since =
                group.since_ns.map(|ns| format!(", {first}since {} ms", millis(ns))).unwrap_or_default();
            lines.extend(lines_of(key, group.count, &nodes(&group.nodes), &since));
            left_out -= group.count;
        }
        lines.extend((left_out > 0).then(|| format!("and {}", counted(left_out, noun))));
        lines
    }
}

/// A clone of a waker, with its stack within the poll of its task.
struct Wait<'a> {
    stand: &'a Stand,
    clone: StoredClone,
    site: Site,
}

impl Examiner<'_> {
    /// `tasks` are those of the examined run. Their lines are not repeated.
    pub(super) fn others(&self, failure: &Failure, tasks: Option<&Tasks>) -> Others {
        let hosts = &self.report.findings.hosts;
        let task_nodes = hosts.runtimes.iter().filter(|node| !hosts.programs.contains(node));
        let mut nodes = Vec::from_iter(hosts.rust_programs.iter().chain(task_nodes).copied());
        let Some(mut stands) = (!nodes.is_empty()).then(|| self.stands()).flatten() else {
            return Others::default();
        };

        let test = (failure.property == ENDLESS_TEST).then_some(&failure.shape);
        let is_of_other_test =
            |stand: &Stand| stand.test.as_ref().zip(test).is_some_and(|(its, test)| its != test);
        stands.retain(|stand| nodes.contains(&stand.node) && !is_of_other_test(stand));

        let shown = tasks.map(innermost_places).unwrap_or_default();
        let with_tasks =
            OrderedSet::from_iter(tasks.into_iter().flat_map(Tasks::shown).map(|it| it.log.owner.node));
        let is_new = |stand: &Stand, site: &Site| {
            let was_examined = with_tasks.contains(&stand.node) && is_run_by_tokio(&site.frames);
            !was_examined
                && site.places.first().is_some_and(|place| !shown.contains(&(stand.node, place.clone())))
        };
        let [waits, threads] = grouped_by_lines(&stands, &is_new);

        nodes.retain(|node| stands.iter().any(|stand| stand.node == *node));
        let has_several = OrderedSet::from_iter(nodes.iter().chain(&with_tasks)).len() > 1;
        let of_nodes = |nodes: &OrderedSet<NodeId>| match has_several {
            true => format!(" of {}", listed(nodes.iter().map(|node| (self.node_name)(*node)), MOST_NODES)),
            false => String::new(),
        };
        let mut lines = waits.lines((MOST_LINES_OF_TASKS, "further task"), &of_nodes, lines_of_tasks);
        lines.extend(threads.lines((MOST_LINES_OF_THREADS, "further thread"), &of_nodes, line_of_threads));

        let awaiting_driver = waits.0.iter().filter(|(key, _)| key.awaits_driver);
        let awaiting_driver = awaiting_driver.flat_map(|(_, group)| group.nodes.iter().copied()).collect();
        Others { nodes, awaiting_driver, tasks: waits.count(), threads: threads.count(), lines }
    }

    /// One run finds the clones that may be stored, and the next takes their stacks.
    fn stands(&self) -> Option<Vec<Stand>> {
        let census = self.passive_run(OrderedSet::new())?;
        let clones = Vec::from_iter(census.iter().filter_map(clone_of));
        if clones.is_empty() {
            return Some(census);
        }
        self.passive_run(clones.iter().take(MOST_STACKS).map(|clone| clone.number).collect())
    }

    /// `None` unless the run ends as the plain one has.
    fn passive_run(&self, stacks: OrderedSet<u64>) -> Option<Vec<Stand>> {
        let plan = Plan { passive: Some(Wanted::Waits(stacks)), ..Plan::default() };
        let (is_overdue, allowed) = (plan.bounds.is_overdue.clone(), hung_after().saturating_mul(2));
        let oversight = Oversight {
            on_age: &|age| is_overdue.store(age >= allowed, Ordering::Relaxed),
            last_words: &|| self.last_words(),
        };

        let run = self.run;
        let passive = move |context: RunContext| {
            let context = context.with_examination(Examination::new(plan));
            catch_unwind(AssertUnwindSafe(|| run(&context))).ok()
        };
        let findings = as_repeat(|| isolated_under(&oversight, passive))?.findings;
        let is_same = findings.first()?.fingerprint() == self.report.findings.first()?.fingerprint();
        is_same.then_some(findings.hosts.stands)
    }
}

fn innermost_places(tasks: &Tasks) -> OrderedSet<(NodeId, Place)> {
    let of_tasks = tasks.shown().flat_map(|task| {
        let sites = task.waits.iter().map(|wait| &wait.site).chain(&task.blocked_at);
        sites.map(|site| (task.log.owner.node, site))
    });
    let all = of_tasks.chain(tasks.threads.iter().map(|(thread, site)| (thread.owner.node, site)));
    all.filter_map(|(node, site)| Some((node, site.places.first()?.clone()))).collect()
}

fn clone_of(stand: &Stand) -> Option<StoredClone> {
    if let StandKind::Wait(clone) = stand.kind { Some(clone) } else { None }
}

/// The tasks and the threads.
fn grouped_by_lines(stands: &[Stand], is_new: &dyn Fn(&Stand, &Site) -> bool) -> [Groups; 2] {
    let stacks = Vec::from_iter(stands.iter().filter_map(|stand| Some((stand, stand.frames()?))));
    let has_lines = stacks.iter().any(|(_, frames)| frames.program_line().is_some());
    let is_of_library = |site: &Site| !site.places.iter().any(|place| place.is_of_program);

    let (mut waits, mut threads) = (Vec::new(), Groups::default());
    for (stand, frames) in &stacks {
        let site = Site::of_any_code(frames, has_lines);
        if let Some(clone) = clone_of(stand) {
            waits.push((site.is_of_spawned_task(), Wait { stand, clone, site: site.within_poll() }));
        } else if is_new(stand, &site) {
            let call = site.blocking_call().map(|function| format!(" in `{function}`")).unwrap_or_default();
            let key = Key {
                is_of_library: is_of_library(&site),
                is_of_other_thread: stand.test.is_none(),
                is_uncertain: false,
                is_spawned: !site.is_of_harness(),
                words: vec![(String::new(), call + &at(&site.places))],
                awaits_driver: false,
            };
            threads.add(key, stand);
        }
    }

    let mut tasks = Groups::default();
    for of_task in waits.chunk_by(|(_, one), (_, other)| one.clone.task == other.clone.task) {
        let (mut current, is_certain) = current_waits(&Vec::from_iter(of_task.iter().map(|(_, wait)| wait)));
        current.retain(|wait| is_new(wait.stand, &wait.site));
        current.compact_sort_by_key(|wait| wait.site.resource_of_any_executor());
        let Some(latest) = current.iter().max_by_key(|wait| wait.clone.number) else { continue };

        let is_spawned = of_task.iter().any(|(is_spawned, _)| *is_spawned);
        let function = latest.site.function().filter(|_| is_spawned).map(|name| format!(" (`{name}`)"));
        let words = |wait: &&Wait<'_>| {
            let resource = wait.site.resource_of_any_executor().words();
            (function.clone().unwrap_or_default(), format!("for {resource}{}", at(&wait.site.places)))
        };
        let key = Key {
            is_of_library: current.iter().all(|wait| is_of_library(&wait.site)),
            is_of_other_thread: latest.stand.test.is_none(),
            is_uncertain: !is_certain,
            is_spawned,
            words: current.iter().map(words).collect(),
            awaits_driver: current.iter().any(|wait| wait.site.resource_of_any_executor().is_of_driver()),
        };
        tasks.add(key, latest.stand);
    }
    [tasks, threads]
}

/// The latest of the `clones` of one task at each site that it has not left. Also returns whether all of those are still stored.
fn current_waits<'a, 'b>(clones: &[&'a Wait<'b>]) -> (Vec<&'a Wait<'b>>, bool) {
    let is_same = |one: &Wait<'_>, other: &Wait<'_>| {
        one.site.frames == other.site.frames || one.site.is_like(&other.site)
    };

    let mut current = Vec::<&Wait<'_>>::new();
    for (at, wait) in clones.iter().enumerate().rev() {
        let is_left = clones[at + 1..].iter().any(|later| wait.site.is_left_for(&later.site));
        if !is_left && !current.iter().any(|later| is_same(wait, later)) {
            current.push(wait);
        }
    }

    // The futures of a `join_all` store several clones at one site.
    let beside = |wait: &Wait<'_>, releases| {
        clones.iter().filter(|other| other.clone.releases == releases && is_same(wait, other)).count()
    };
    let most_stored =
        |wait: &&Wait<'_>| clones.iter().map(|other| beside(wait, other.clone.releases)).max().unwrap_or(1);
    let StoredClone { stored, is_woken, .. } = clones[0].clone;
    let is_certain =
        !is_woken && (current.len() == 1 || current.iter().map(most_stored).sum::<usize>() <= stored);
    (current, is_certain)
}

fn lines_of_tasks(key: &Key, count: u64, nodes: &str, since: &str) -> Vec<String> {
    let subject = match (count, key.is_spawned) {
        (1, true) => "a task".to_owned(),
        (1, false) => "the future in `block_on`".to_owned(),
        (_, true) => format!("{} tasks", grouped(count)),
        (_, false) => format!("{} futures in `block_on`", grouped(count)),
    };
    let (verb, link) = match (key.is_uncertain, count) {
        (true, _) => ("may still wait", "or"),
        (false, 1) => ("waits", "and"),
        (false, _) => ("wait", "and"),
    };

    let line = |(number, (function, what)): (usize, &(String, String))| match number {
        0 => format!("{subject}{nodes}{function} {verb} {what}{since}"),
        _ => format!("  {link} {what}"),
    };
    key.words.iter().enumerate().map(line).collect()
}

fn line_of_threads(key: &Key, count: u64, nodes: &str, since: &str) -> Vec<String> {
    let subject = match count {
        1 if key.is_spawned => format!("a thread{nodes} blocks"),
        1 => format!("the test's thread{nodes} blocks"),
        _ => format!("{} threads{nodes} block", grouped(count)),
    };
    key.words.iter().map(|(_, place)| format!("{subject}{place}{since}")).collect()
}
