//! The view of a test that has used up its work: the tasks that keep running, and then those that wait.
//!
//! The tasks are taken from the beginning of the run, which costs a small part of the limit. The stacks of the run's last waits show
//! whether those are still the busy ones at its end.
//!
//! Not here: that limit (`work` in crate `sim-runtime`).

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::tokio_order::NAME_OF_CODE;
use sim_runtime::waits::{Experiment, Intervention, Plan, TaskKind, TaskLog, TokioTask, Until, WaitLog};
use sim_runtime::words::{counted, grouped};

use super::search::{Deadline, Holders, Limit};
use super::site::{Place, Resource, Site};
use super::tasks::{Task, Tasks};
use super::text::{Writer, at};
use super::{Examiner, View};

/// So many kinds of running tasks are shown, each with so many lines.
const MOST_KINDS: usize = 8;
const MOST_PLACES: usize = 3;

/// A task that has run in the last part of so many keeps running.
const PARTS_OF_RUN: u64 = 2;

impl Examiner<'_> {
    /// The view of a run whose test has used up its work. It has a cause only if the test cannot end.
    pub fn of_busy_run(&self) -> Option<View> {
        let failure = self.report.findings.first().filter(|first| sim_runtime::work::is_used_up(first))?;
        let waits = self.report.findings.hosts.last_waits.iter().filter(|wait| wait.shape == failure.shape);
        let mut last = Vec::<Site>::new();
        for site in waits.map(|wait| Site::of(&wait.frames())).filter(|site| !site.places.is_empty()) {
            if last.iter().all(|known| known.places[0] != site.places[0]) {
                last.push(site);
            }
        }
        last.compact_sort_by_key(|site| !site.places.iter().any(|place| place.is_of_program));

        self.of_beginning(&last).or_else(|| {
            let lines = Vec::from_iter(last.iter().take(MOST_KINDS).map(line_of_last_wait));
            let view =
                View { headline: "its last polls:".to_owned(), lines, has_cause: false, is_early: false };
            Some(view).filter(|view| !view.lines.is_empty())
        })
    }

    /// `None` also if other tasks are busy at the end, where the run has had its `last` waits.
    fn of_beginning(&self, last: &[Site]) -> Option<View> {
        let (census, _) = self.log(Plan::default())?;
        let latest = census.tasks.iter().max_by_key(|task| task.latest_poll)?;
        let polls = latest.latest_poll;

        // A task has no waits in the middle of a poll, which is the better moment only if that poll lasts.
        let has_no_further_poll = |log: &WaitLog| log.tasks.iter().all(|task| task.latest_poll <= polls);
        let is_in_long_poll =
            latest.is_running && self.longer_log().as_ref().is_some_and(has_no_further_poll);
        let stands_in_poll = is_in_long_poll || census.spinning.is_some() || polls == 1;
        let until = if stands_in_poll { Until::End } else { Until::Poll(polls) };
        let is_busy = |task: &TaskLog| task.latest_poll > polls / PARTS_OF_RUN || task.is_running;

        let (mut tasks, _) = self.tasks_after(&census, until)?;
        if self.may_have_cause(&tasks, &is_busy) {
            let limit = Limit { deadline: Deadline::None, rests_since_ns: tasks.now_ns / PARTS_OF_RUN };
            let view = self.view((tasks, true), Some(limit));
            if view.as_ref().is_some_and(View::has_cause) {
                return view;
            }
            tasks = self.tasks_after(&census, until)?.0;
        }

        tasks.spinning = None;
        let is_at = |task: &Task, site: &Site| places_of(task).iter().any(|it| it[0] == site.places[0]);
        let is_new = |site: &&Site| !tasks.all.values().any(|task| is_busy(&task.log) && is_at(task, site));
        let new = Vec::from_iter(last.iter().filter(is_new));
        if !new.is_empty() {
            tasks.all.retain(|_, task| !is_busy(&task.log) || last.iter().any(|site| is_at(task, site)));
        }
        let short_lived = short_lived(&census, &is_busy);
        if !last.is_empty() && new.len() == last.len() {
            return None;
        }

        let mut lines = running(&self.writer(&tasks), &is_busy);
        lines.extend(new.iter().take(MOST_KINDS).map(|site| format!("later, {}", line_of_last_wait(site))));
        lines.extend(short_lived);
        tasks.all.retain(|_, task| !is_busy(&task.log));
        lines.extend(self.writer(&tasks).view().into_iter().flat_map(|view| view.lines));

        let headline = format!("its tasks after the first {}:", counted(polls, "poll"));
        Some(View { headline, lines, has_cause: false, is_early: true })
    }

    /// The log of a run that goes on for as long as one with an experiment does.
    fn longer_log(&self) -> Option<WaitLog> {
        let nothing = Experiment {
            intervention: Intervention::Poll,
            tasks: Vec::new(),
            watched: Vec::new(),
            unreached: Vec::new(),
            after_polls: Vec::new(),
            after_waits: 0,
            timed: Vec::new(),
        };
        Some(self.log(Plan { experiment: Some(nothing), ..Plan::default() })?.0)
    }

    fn writer<'a>(&'a self, tasks: &'a Tasks) -> Writer<'a> {
        Writer {
            tasks,
            cause: None,
            holders: Holders::default(),
            others: Default::default(),
            node_name: self.node_name,
        }
    }

    /// Whether the test rests beside tasks that only follow their timers, as it would in a deadlock.
    fn may_have_cause(&self, tasks: &Tasks, is_busy: &dyn Fn(&TaskLog) -> bool) -> bool {
        let has_timer = |task: &Task| task.waits.iter().any(|wait| wait.resource == Resource::Timer);
        let is_ticker = |task: &Task| has_timer(task) && !task.log.is_awaited;
        let mut busy = tasks.all.values().filter(|task| is_busy(&task.log));
        if !busy.any(is_ticker) || tasks.spinning.is_some() {
            return false;
        }
        if tasks.awaited().any(|task| is_busy(&task.log) || has_timer(task)) {
            return false;
        }

        // A wake that comes in any case would seem to be the result of an experiment.
        let Some(later) = self.longer_log() else { return false };
        let mut resting = tasks.all.values().filter(|task| task.is_shown() && !is_busy(&task.log));
        resting.all(|task| later.tasks.get(task.index).is_some_and(|it| it.polls == task.log.polls))
    }
}

/// The lines of the tasks that keep running. The busiest of the program come first.
fn running(writer: &Writer<'_>, is_busy: &dyn Fn(&TaskLog) -> bool) -> Vec<String> {
    let mut kinds = OrderedMap::<_, Vec<&Task>>::new();
    for task in writer.tasks.all.values().filter(|task| task.is_shown() && is_busy(&task.log)) {
        kinds.entry((code_of(&task.log), places_of(task))).or_default().push(task);
    }

    let polls_of = |tasks: &[&Task]| tasks.iter().map(|task| task.log.polls).sum::<u64>();
    let mut kinds = Vec::from_iter(kinds.into_iter().map(|((_, places), tasks)| (places, tasks)));
    kinds.compact_sort_by_key(|(_, tasks)| (!tasks[0].is_of_program(), Reverse(polls_of(tasks))));

    let mut lines = Vec::new();
    for (places, tasks) in kinds.iter().take(MOST_KINDS) {
        let function = writer.function(tasks[0]);
        let subject = match tasks.len() {
            1 => format!("{}{function} keeps", writer.short_name(tasks[0])),
            count => format!("{} tasks{function} keep", grouped(count as u64)),
        };
        let first = places.first().map(|places| at(places)).unwrap_or_default();
        lines.push(format!("{subject} running{first}, after {}", counted(polls_of(tasks), "poll")));
        lines
            .extend(places.iter().skip(1).take(MOST_PLACES - 1).map(|places| format!("  and{}", at(places))));
    }

    let others: usize = kinds.iter().skip(MOST_KINDS).map(|(_, tasks)| tasks.len()).sum();
    if others > 0 {
        lines.push(format!("and {} more keep running", grouped(others as u64)));
    }
    lines
}

fn line_of_last_wait(site: &Site) -> String {
    let function = site.function().map(|name| format!(" (`{name}`)")).unwrap_or_default();
    format!("a task{function} keeps running{}", at(&site.places))
}

/// The different stacks of the latest polls of `task`.
fn places_of(task: &Task) -> Vec<&[Place]> {
    let sites = task.history.iter().rev().map(|wait| &wait.site).chain(&task.blocked_at);
    let mut all = Vec::new();
    for places in sites.map(|site| &site.places[..]) {
        if !places.is_empty() && !all.contains(&places) {
            all.push(places);
        }
    }
    all
}

/// The lines for tasks that are spawned again and again. Those that have ended have no waits.
fn short_lived(log: &WaitLog, is_busy: &dyn Fn(&TaskLog) -> bool) -> Vec<String> {
    let mut counts = OrderedMap::<u64, u64>::new();
    for code in log.tasks.iter().filter(|task| task.has_ended && is_busy(task)).filter_map(code_of) {
        *counts.entry(code).or_default() += 1;
    }

    let mut counts = Vec::from_iter(counts.into_iter().filter(|(_, count)| *count > 1));
    counts.compact_sort_by_key(|(_, count)| Reverse(*count));
    let line = |(code, _): (u64, u64)| {
        let name = NAME_OF_CODE.get().and_then(|name| name(code));
        format!("tasks{} keep starting and ending", name.map(|name| format!(" ({name})")).unwrap_or_default())
    };
    counts.into_iter().take(MOST_PLACES).map(line).collect()
}

fn code_of(task: &TaskLog) -> Option<u64> {
    match task.kind {
        TaskKind::Tokio(TokioTask::Spawned { code, .. }) => Some(code),
        _ => None,
    }
}
