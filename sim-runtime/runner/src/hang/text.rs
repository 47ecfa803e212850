//! The words of a view: its cause first, and then one screen of tasks.

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::tokio_order::{FutureName, NAME_OF_CODE};
use sim_runtime::waits::{TaskKind, TokioTask};
use sim_runtime::words::{counted, grouped, millis};

use super::View;
use super::causes::{Cause, is_loop};
use super::futurelock::{abandoned, left_when_woken};
use super::lost_wake::Doubt;
use super::others::Others;
use super::search::Holders;
use super::site::{Place, Resource};
use super::tasks::{Located, Task, Tasks};
use sim_runtime::frames::with_slashes;

/// A view has about so many lines of tasks.
const MOST_LINES: usize = 18;
/// A task shows so many lines at which it waits.
const MOST_WAITS: usize = 3;

/// tokio's default for `max_blocking_threads`.
const THREADS_OF_POOL: usize = 512;

const HELP_FOR_LINES: &str = "help: this executable has no debug information, so it has no lines: build it with \
    `CARGO_PROFILE_DEV_DEBUG=line-tables-only`, or with `CARGO_PROFILE_RELEASE_DEBUG` for `--release`";

impl Task {
    /// Whether it has a frame of the program, and not only those of libraries.
    pub(super) fn is_of_program(&self) -> bool {
        self.places().any(|place| place.is_of_program) || self.places().next().is_none()
    }

    /// The simulator's own tasks are not.
    pub(super) fn is_shown(&self) -> bool {
        match self.log.kind {
            TaskKind::Own(.., spawned_at) => {
                self.places().next().is_some() || !sim_runtime::frames::is_of_simulator(spawned_at)
            }
            TaskKind::Tokio(_) => true,
        }
    }

    fn places(&self) -> impl Iterator<Item = &Place> {
        self.waits.iter().map(|wait| &wait.site).chain(&self.blocked_at).flat_map(|site| &site.places)
    }
}

pub(super) struct Writer<'a> {
    pub(super) tasks: &'a Tasks,
    pub(super) cause: Option<Cause>,
    pub(super) holders: Holders,
    pub(super) others: Others,
    /// The name of a node, if the view needs it.
    pub(super) node_name: &'a dyn Fn(NodeId) -> String,
}

/// Tasks that differ only in their names.
struct Group<'a> {
    first: &'a Task,
    count: u64,
    nodes: OrderedSet<NodeId>,
}

impl Writer<'_> {
    pub(super) fn view(&self) -> Option<View> {
        let groups = self.groups();
        let all: u64 = groups.iter().map(|group| group.count).sum();
        if all == 0 {
            return None;
        }

        let mut lines = Vec::from_iter(self.evidence());
        let mut shown = 0;
        for group in &groups {
            let of_group = self.lines_of(group);
            if lines.len() + of_group.len() > MOST_LINES {
                break;
            }
            lines.extend(of_group);
            shown += group.count;
        }
        lines.extend((shown < all).then(|| format!("and {} more", grouped(all - shown))));
        lines.extend(self.others.lines.iter().cloned());
        lines.extend(self.lines_of_threads());

        let mut places = self.tasks.all.values().flat_map(Task::places);
        lines.extend(
            (!places.any(|place| place.is_line) && self.has_stacks()).then(|| HELP_FOR_LINES.to_owned()),
        );

        lines.extend(self.tasks.spinning.map(|_| {
            let now_ms = millis(self.tasks.now_ns);
            format!(
                "note: these are the waits at {now_ms} ms, since a spin in a process is too slow to follow"
            )
        }));

        if self.tasks.is_cut_off {
            let now_ms = millis(self.tasks.now_ns);
            lines.push(format!(
                "note: these are the waits at {now_ms} ms, since the run that looks for them takes too long or goes another way"
            ));
        }
        // In a `Simulation`, the queued jobs of a task node cannot be told from those of other runs.
        let jobs = self.tasks.all.values().filter(|task| task.is_job() && task.log.process == 0);
        if jobs.count() >= THREADS_OF_POOL {
            lines.push(format!(
                "note: tokio's pool has {THREADS_OF_POOL} threads, so any further job is queued"
            ));
        }

        let all = all + self.others.tasks;
        let count = if all == 1 { "1 task waits".to_owned() } else { format!("{} tasks wait", grouped(all)) };
        Some(View {
            headline: self.headline().unwrap_or(count),
            lines,
            has_cause: self.cause.is_some(),
            is_early: self.tasks.spinning.is_some() || self.tasks.is_cut_off,
        })
    }

    fn has_stacks(&self) -> bool {
        self.tasks.all.values().any(|task| task.is_shown() && !task.waits.is_empty())
    }

    fn task(&self, index: usize) -> &Task {
        &self.tasks.all[&index]
    }

    fn headline(&self) -> Option<String> {
        let name = |index: &usize| self.short_name(self.task(*index));
        Some(match self.cause.as_ref()? {
            Cause::Blocks(task) => format!("{} blocks the only thread of its runtime", name(task)),
            Cause::Futurelock(task, woken) => {
                format!(
                    "futurelock: {} no longer polls a future that was given {}",
                    name(task),
                    woken.resource.words()
                )
            }
            Cause::Loop(task) => format!("{} is in a loop that yields and never waits", name(task)),
            Cause::LostWake(task) => {
                format!("lost wake-up: {} can go on, but nothing has woken it", name(task))
            }
            Cause::Circle(tasks) => format!("{} wait for each other", counted(tasks.len() as u64, "task")),
        })
    }

    /// The evidence for the cause, unless the lines of the tasks have it.
    fn evidence(&self) -> Option<String> {
        match self.cause.as_ref()? {
            Cause::Futurelock(_, woken) => {
                let at_ms = millis(woken.wait.end?.at_ns);
                Some(format!("that future was woken at {at_ms} ms, and stands{}", at(&woken.site.places)))
            }
            Cause::LostWake(task) if self.task(*task).log.is_woken => {
                Some("one more poll ends its wait; a waker that it has stored was called, but no longer reaches it".to_owned())
            }
            Cause::LostWake(_) => {
                Some("one more poll ends its wait, so its waker was not stored or not called".to_owned())
            }
            Cause::Blocks(_) | Cause::Loop(_) | Cause::Circle(_) => None,
        }
    }

    /// What is known of a task that goes on after one more poll, and may have missed no wake.
    pub(super) fn note_of(&self, doubt: Doubt) -> String {
        let name = |index: usize| self.short_name(self.task(index));
        let (task, but) = match doubt {
            Doubt::AnyPoll(task) => (task, "its future may end at any such poll".to_owned()),
            Doubt::WakeToCome { task, by } => {
                (task, format!("{} may not have come to its wake yet", name(by)))
            }
        };
        format!("note: one more poll of {} ends its wait, but {but}", name(task))
    }

    fn culprits(&self) -> &[usize] {
        match &self.cause {
            Some(
                Cause::Blocks(task) | Cause::Futurelock(task, _) | Cause::Loop(task) | Cause::LostWake(task),
            ) => std::slice::from_ref(task),
            Some(Cause::Circle(tasks)) => tasks,
            None => self.tasks.spinning.as_slice(),
        }
    }

    /// The culprits come first, and the idle tasks of libraries last.
    fn groups(&self) -> Vec<Group<'_>> {
        let waits = self.tasks.all.values().flat_map(|task| &task.waits);
        let holding = OrderedSet::from_iter(waits.filter_map(|wait| self.named_holder(wait)));
        let mut groups = OrderedMap::new();
        for task in self.tasks.all.values().filter(|task| task.is_shown()) {
            let culprit = self.culprits().iter().position(|index| *index == task.index);
            let waits = Vec::from_iter(task.waits.iter().map(Located::key));
            let rank = (
                culprit.unwrap_or(usize::MAX),
                task.blocked_at.is_none(),
                task.has_begun() || !task.is_job(),
                !task.is_of_program(),
                waits.first().map_or(Resource::Unknown, |(resource, _)| *resource),
            );
            // A task that another line names must be found.
            let apart = holding.contains(&task.index).then_some(task.index);
            let key = (
                rank,
                waits,
                task.blocked_at.as_ref().map(|site| &site.places),
                self.origin(task),
                apart,
                task.has_begun(),
            );

            let group = groups.entry(key).or_insert_with(|| Group {
                first: task,
                count: 0,
                nodes: OrderedSet::new(),
            });
            group.count += 1;
            group.nodes.insert(task.log.owner.node);
        }

        let mut ranked = Vec::from_iter(groups.into_iter().map(|((rank, ..), group)| (rank, group)));
        ranked.compact_sort_by_key(|(rank, group)| {
            (*rank, group.first.log.owner.node, group.first.number, group.first.index)
        });
        ranked.into_iter().map(|(_, group)| group).collect()
    }

    /// Equal for tasks that run the same code.
    fn origin(&self, task: &Task) -> (u64, &'static str) {
        match task.log.kind {
            TaskKind::Own(name, _, place) => (place.line().into(), name),
            TaskKind::Tokio(TokioTask::Spawned { code, .. }) => (code, ""),
            TaskKind::Tokio(TokioTask::Main { .. }) => (0, "main"),
            TaskKind::Tokio(TokioTask::Job { .. }) if task.has_begun() => (0, "job"),
            TaskKind::Tokio(TokioTask::Job { code, .. }) => (code, "job"),
        }
    }

    pub(super) fn short_name(&self, task: &Task) -> String {
        let name = own_name(task.log.kind).unwrap_or_else(|| format!("task {}", task.number));
        name + &self.of_nodes(&OrderedSet::from_iter([task.log.owner.node]))
    }

    fn of_nodes(&self, nodes: &OrderedSet<NodeId>) -> String {
        let mut shown =
            self.tasks.all.values().filter(|task| task.is_shown()).map(|task| task.log.owner.node);
        let first = shown.next();
        if shown.chain(self.others.nodes.iter().copied()).all(|node| Some(node) == first) {
            return String::new();
        }
        format!(" of {}", sim_runtime::words::listed(nodes.iter().map(|node| (self.node_name)(*node)), 5))
    }

    /// The function of a spawned task, in brackets.
    pub(super) fn function(&self, task: &Task) -> String {
        let code = match task.log.kind {
            TaskKind::Tokio(TokioTask::Spawned { code, .. }) => code,
            TaskKind::Tokio(TokioTask::Job { code, .. }) if !task.has_begun() => code,
            _ => return String::new(),
        };
        let of_code = NAME_OF_CODE.get().and_then(|name| name(code)).map(|name| match name {
            // Its waits have better lines.
            FutureName::Item { path, .. } if task.places().next().is_some() => format!("`{path}`"),
            name => name.to_string(),
        });
        let of_stack = || Some(format!("`{}`", task.waits.first()?.site.function()?));
        of_code.or_else(of_stack).map(|name| format!(" ({name})")).unwrap_or_default()
    }

    fn lines_of(&self, Group { first: task, count, nodes }: &Group<'_>) -> Vec<String> {
        let is_one = *count == 1;
        let name = match task.log.kind {
            _ if is_one => self.short_name(task),
            TaskKind::Own(name, ..) if !name.is_empty() => {
                format!("{} tasks `{name}`{}", grouped(*count), self.of_nodes(nodes))
            }
            _ if task.is_job() => {
                format!("{} jobs of `spawn_blocking`{}", grouped(*count), self.of_nodes(nodes))
            }
            _ => format!("{} tasks{}", grouped(*count), self.of_nodes(nodes)),
        };
        let subject = name + &self.function(task);
        let verb = |word: &str| if is_one { format!("{word}s") } else { word.to_owned() };
        let since =
            format!("{} {} ms", if is_one { "since" } else { "the first since" }, millis(task.log.polled_ns));

        if !task.has_begun() {
            let state = if is_one { "is queued, and has" } else { "are queued, and have" };
            return vec![format!("{subject} {state} not begun")];
        }
        if self.tasks.spinning == Some(task.index) {
            let place = task.blocked_at.as_ref().map(|site| at(&site.places)).unwrap_or_default();
            return vec![format!("{subject} spins{place}")];
        }
        if let Some(site) = &task.blocked_at {
            let call = site.blocking_call().map(|function| format!(" in `{function}`")).unwrap_or_default();
            return vec![format!("{subject} {}{call}{}, {since}", verb("block"), at(&site.places))];
        }
        if task.log.is_running {
            return vec![format!("{subject} {} within a poll, {since}", verb("stand"))];
        }
        if task.waits.is_empty() {
            let waits = format!("{subject} {}", verb("wait"));
            let last = task.history.last().map(|wait| &wait.site.places).filter(|places| !places.is_empty());
            return vec![match last {
                Some(places) => format!(
                    "{waits} without a clone of its waker, {since}; it made the last one{}",
                    at(places)
                ),
                None => format!("{waits} and has not cloned its waker, so its line is unknown, {since}"),
            }];
        }

        if let Some(turn) =
            task.waits.iter().find(|wait| wait.resource == Resource::Turn).filter(|_| is_loop(task))
        {
            let polls = grouped(task.log.polls);
            return vec![format!(
                "{subject} {}{}, after {polls} polls",
                verb("yield"),
                at(&turn.site.places)
            )];
        }

        let mut lines = Vec::new();
        for (number, waits) in by_line(&task.waits).into_iter().take(MOST_WAITS).enumerate() {
            let resources = Vec::from_iter(waits.iter().map(|wait| wait.resource.words())).join(" or ");
            let what = format!("for {resources}{}", at(&waits[0].site.places));
            let held =
                String::from_iter(waits.iter().filter(|_| is_one).filter_map(|wait| self.holder(wait)));
            lines.push(match number {
                0 => format!("{subject} {} {what}, {since}{held}", verb("wait")),
                _ => format!("  and {what}{held}"),
            });
        }
        lines.extend(self.hint(task));
        lines
    }

    /// A set of tasks has many that would do.
    fn named_holder(&self, wait: &Located) -> Option<usize> {
        self.holders.of(wait).first().copied().filter(|_| wait.resource != Resource::AnyTask)
    }

    fn holder(&self, wait: &Located) -> Option<String> {
        let holder = self.short_name(self.task(self.named_holder(wait)?));
        Some(match wait.resource {
            Resource::Mutex => format!("; {holder} holds it"),
            Resource::RwLock => format!("; {holder} holds it, or is ahead in its queue"),
            Resource::Permit => format!("; {holder} holds one"),
            Resource::Task => format!("; that is {holder}"),
            Resource::Message | Resource::Reply | Resource::Change => format!("; {holder} holds the sender"),
            Resource::Room => format!("; {holder} holds the receiver, or has reserved the room"),
            Resource::Closing => format!("; {holder} holds the receiver"),
            Resource::Channel | Resource::Pipe => format!("; {holder} holds the other end"),
            room if room.words() == Resource::Room.words() => format!("; {holder} holds the receiver"),
            _ => format!("; the end of {holder} would wake it"),
        })
    }

    /// A fact that suggests a futurelock, but is no evidence for one.
    fn hint(&self, task: &Task) -> Option<String> {
        if self.cause.is_some() {
            return None;
        }

        let is_suspect = |woken: &&Located| {
            woken.resource.is_granted()
                && task.waits.iter().any(|wait| wait.resource == woken.resource)
                && left_when_woken(task, woken).is_some()
        };
        if let Some(woken) = task.history.iter().rfind(is_suspect) {
            let resource = woken.resource.words();
            let place = at(&woken.site.places);
            return Some(format!(
                "  while it waited elsewhere, it was given {resource} for its future{place}"
            ));
        }

        let lock = task.waits.iter().find(|wait| wait.resource.is_lock())?;
        let is_within_function = |woken: &&Located| {
            let pairs = woken.site.places.iter().rev().zip(lock.site.places.iter().rev());
            // A bare `sleep` holds no guard.
            woken.site.places.len() >= pairs.take_while(|(one, other)| one == other).count() + 2
        };
        let woken = abandoned(task).rfind(is_within_function)?;
        Some(format!(
            "  it no longer polls a future that was woken at {} ms, and stands{}; whether that holds the lock is not known",
            millis(woken.wait.end?.at_ns),
            at(&woken.site.places)
        ))
    }
}

/// `None` for a spawned task of tokio, which has only a number.
pub(super) fn own_name(kind: TaskKind) -> Option<String> {
    Some(match kind {
        TaskKind::Own("", _, place) => {
            format!("the task spawned at {}:{}", with_slashes(place.file()), place.line())
        }
        TaskKind::Own(name, 0, _) => format!("task `{name}`"),
        TaskKind::Own(name, key, _) => format!("task `{name}({key})`"),
        TaskKind::Tokio(TokioTask::Main { .. }) => "the main future".to_owned(),
        TaskKind::Tokio(TokioTask::Job { .. }) => "a job of `spawn_blocking`".to_owned(),
        TaskKind::Tokio(TokioTask::Spawned { .. }) => return None,
    })
}

/// The waits of a `select!` or `join!` share their lines.
fn by_line(waits: &[Located]) -> Vec<Vec<&Located>> {
    let mut lines = Vec::<Vec<&Located>>::new();
    for wait in waits {
        match lines.iter_mut().find(|line| line[0].site.places == wait.site.places) {
            Some(line) => line.push(wait),
            None => lines.push(vec![wait]),
        }
    }
    lines
}

/// Begins with a space, unless it is empty.
pub(super) fn at(places: &[Place]) -> String {
    let Some((innermost, callers)) = places.split_first() else { return String::new() };
    let callers = Vec::from_iter(callers.iter().map(|place| place.text.as_str())).join(", ");
    let from = if callers.is_empty() { callers } else { format!(" (from {callers})") };
    format!(" {} {}{from}", if innermost.is_line { "at" } else { "in" }, innermost.text)
}
