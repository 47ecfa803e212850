//! Picks the events of the program that explain a rise, with their functions and lines.
//!
//! The step of a rise only draws something, such as the delay of a message. The code that goes wrong runs a little later, or fails to
//! run. So the sites of the failing run are compared with those of continuations that pass.
//!
//! Invariant: every event names a function that no other does, unless it is the only one of the deciding step.

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::frames::Frames;

use super::sites::{Action, Site, Sites, Visit, sites};
use super::trial::{Continuation, Subject};
use super::{Rise, Settings};
use crate::callers::{Caller, of_program};

/// So many steps after a rise are compared. Each action in them costs a walk of the stack.
const COMPARED_STEPS: u64 = 3_000;
/// Without a rise, only one run is examined, and its start takes many steps.
const STEPS_FROM_START: u64 = 4 * COMPARED_STEPS;
/// The passing continuations that are compared. A site of only one of them may be its own accident.
const COMPARED_RUNS: usize = 3;
/// A site with more visits is routine, such as that of a heartbeat.
const MOST_VISITS: usize = 2;
/// Work has ceased if only routine follows for so long. Timeouts and retries are usually shorter.
const LULL_NS: u64 = 1_000_000_000;
/// The names of so many stacks are looked up for one list.
const MOST_CANDIDATES: usize = 60;

/// The lengths of the lists of [`Events`], and the frames of each event. Together they fill half a screen.
const MOST_DRAWS: usize = 2;
const MOST_FOLLOWING: usize = 2;
const MOST_LAST_WAKES: usize = 2;
const MOST_LAST_RECORDS: usize = 1;
const MOST_MISSING: usize = 2;
const MOST_CALLERS: usize = 6;

/// An action, with its place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// Its virtual time.
    pub time_ns: u64,
    /// The node that acts.
    pub node: NodeId,
    /// The name of the task, which may be empty. `None` for a timer or a device.
    pub task: Option<&'static str>,
    /// What it does.
    pub action: Action,
    /// The frames of the program, the innermost first. Outer frames that another event has are left out.
    pub callers: Vec<Caller>,
}

/// The events that explain a rise.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Events {
    /// Those of its step.
    pub deciding: Vec<Event>,
    /// Later ones of the failing run that are unusual.
    pub following: Vec<Event>,
    /// The last ones before the work of the failing run ceases, if it does. None of them occurs again.
    pub last: Vec<Event>,
    /// Those of passing reruns that the failing run lacks. Their records are not the run's.
    pub missing: Vec<Event>,
    /// The failing run was examined up to this time.
    pub until_ns: u64,
}

impl Events {
    /// `passing` are continuations after the earlier point of `rise`.
    pub(super) fn of(
        subject: &Subject<'_>,
        rise: Rise,
        passing: &[Continuation],
        settings: Settings<'_>,
    ) -> Self {
        let first = rise.before.steps;
        let end = subject.last_step().min(rise.after.steps + COMPARED_STEPS);
        let until_ns = subject.time_ns(end);

        let failing = sites(subject, first..end, None);
        let sites_of = |it: &Continuation| sites(subject, first..first + COMPARED_STEPS, Some(*it));
        let passing = Vec::from_iter(passing.iter().take(COMPARED_RUNS).map(sites_of));

        let mut picker = Picker::new(subject, settings);
        let deciding = if rise.is_one_step() { picker.deciding(&failing, first) } else { Vec::new() };
        let following = picker.pick(unusual(&failing, &passing), MOST_FOLLOWING);
        let last = picker.last(&failing, until_ns);
        let missing = picker.pick(missing(&failing, &passing, until_ns), MOST_MISSING);
        Self { deciding, following, last, missing, until_ns }
    }

    /// For a failure that is certain from the start. No continuation passes, but the work can still cease somewhere.
    pub(super) fn of_whole_run(subject: &Subject<'_>, settings: Settings<'_>) -> Self {
        let end = subject.last_step().min(STEPS_FROM_START);
        let until_ns = subject.time_ns(end);
        let last = Picker::new(subject, settings).last(&sites(subject, 0..end, None), until_ns);
        Self { last, until_ns, ..Self::default() }
    }
}

/// A visit that may be shown.
type Candidate<'a> = (&'a Site, Visit);

/// The sites that no passing run reaches, and then those that are no routine.
fn unusual<'a>(failing: &'a Sites, passing: &[Sites]) -> Vec<Candidate<'a>> {
    let of_passing = OrderedSet::from_iter(passing.iter().flat_map(|run| &run.all).map(|site| site.stack));
    let actions = failing.all.iter().filter(|site| !site.is_draw());
    let (own, shared): (Vec<_>, Vec<_>) = actions.partition(|site| !of_passing.contains(&site.stack));

    let rare = shared.into_iter().filter(|site| site.visits.len() <= MOST_VISITS);
    own.into_iter().chain(rare).map(|site| (site, site.first())).collect()
}

/// The last visits of sites before the first lull, the latest first. There are none without a lull.
fn ceased(failing: &Sites, until_ns: u64) -> Vec<Candidate<'_>> {
    let mut visits = Vec::from_iter(failing.all.iter().map(|site| (site, site.last())));
    visits.compact_sort_by_key(|(_, visit)| visit.steps);

    let next_ns = |place: usize| visits.get(place + 1).map_or(until_ns, |(_, next)| next.time_ns);
    let lull =
        (0..visits.len()).find(|place| next_ns(*place).saturating_sub(visits[*place].1.time_ns) >= LULL_NS);
    visits.truncate(lull.map_or(0, |place| place + 1));
    visits.compact_sort_by_key(|(_, visit)| Reverse(visit.steps));
    visits
}

/// The sites that all passing runs reach on one node by `until_ns`, and the failing run does not. Those with an effect come first.
fn missing<'a>(failing: &Sites, passing: &'a [Sites], until_ns: u64) -> Vec<Candidate<'a>> {
    let Some((first, others)) = passing.split_first() else { return Vec::new() };
    let is_missing = |site: &&Site| !failing.has(site) && others.iter().all(|run| run.has(site));

    let actions = first.all.iter().filter(|site| !site.is_draw() && site.first().time_ns <= until_ns);
    let (effects, others): (Vec<_>, Vec<_>) = actions.filter(is_missing).partition(|site| site.has_effect);
    effects.into_iter().chain(others).map(|site| (site, site.first())).collect()
}

struct Picker<'a> {
    /// The stacks on these nodes are the simulator's.
    processes: &'a [NodeId],
    is_server: &'a dyn Fn(NodeId) -> bool,
    /// The frames of the events so far.
    shown: Vec<Caller>,
}

impl<'a> Picker<'a> {
    fn new(subject: &'a Subject<'_>, settings: Settings<'a>) -> Self {
        let processes = &subject.report.findings.hosts.programs;
        Self { processes, is_server: settings.is_server, shown: Vec::new() }
    }

    /// The last wakes of tasks that are never woken again, and the last record, before the work ceases.
    fn last(&mut self, failing: &Sites, until_ns: u64) -> Vec<Event> {
        let ceased = ceased(failing, until_ns);
        let is_last_wake = |(site, visit): &Candidate<'_>| {
            let repeats = |other: &Site| {
                other.node == site.node
                    && other.last().action == visit.action
                    && other.last().steps > visit.steps
            };
            matches!(visit.action, Action::Wake(_)) && !failing.all.iter().any(repeats)
        };
        let wakes = ceased.iter().copied().filter(is_last_wake);
        let records = ceased.iter().copied().filter(|(_, visit)| matches!(visit.action, Action::Record(_)));

        let mut events = self.pick(wakes.collect(), MOST_LAST_WAKES);
        events.extend(self.pick(records.collect(), MOST_LAST_RECORDS));
        events.compact_sort_by_key(|event| event.time_ns);
        events
    }

    /// The draws of the step after `steps`. If the program has made none, a device, a fault or the order of tasks has decided.
    fn deciding(&mut self, failing: &Sites, steps: u64) -> Vec<Event> {
        let first_visits = failing.all.iter().map(|site| (site, site.first()));
        let of_step = Vec::from_iter(first_visits.take_while(|(_, visit)| visit.steps == steps));

        let draws = of_step.iter().copied().filter(|(site, _)| site.is_draw());
        let events = self.pick(draws.collect(), MOST_DRAWS);
        if !events.is_empty() {
            return events;
        }

        let record = of_step.iter().find(|(_, visit)| matches!(visit.action, Action::Record(_)));
        let event = record.or(of_step.first()).map(|candidate| self.event(*candidate));
        self.shown.extend(event.iter().flat_map(|event| event.callers.clone()));
        Vec::from_iter(event)
    }

    /// The first `candidates` that name another function, in the order of time. Those of servers are preferred.
    fn pick(&mut self, mut candidates: Vec<Candidate<'_>>, most: usize) -> Vec<Event> {
        candidates.retain(|(site, _)| site.task.is_some());
        let (servers, clients): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|(site, _)| (self.is_server)(site.node));

        let mut events = Vec::new();
        for candidate in servers.into_iter().chain(clients).take(MOST_CANDIDATES) {
            if events.len() == most {
                break;
            }
            let event = self.event(candidate);
            if event.callers.iter().any(|caller| !self.has_named(caller)) {
                self.shown.extend(event.callers.clone());
                events.push(event);
            }
        }
        events.compact_sort_by_key(|event| event.time_ns);
        events
    }

    fn has_named(&self, caller: &Caller) -> bool {
        self.shown.iter().any(|shown| shown.is_in_function_of(caller))
    }

    fn event(&self, (site, visit): Candidate<'_>) -> Event {
        let mut callers = match &site.backtrace {
            Some(backtrace) if !self.processes.contains(&site.node) => {
                of_program(&Frames::parse(&backtrace.to_string()))
            }
            _ => Vec::new(),
        };
        // Without lines, the closures of a fault look like functions of a program.
        if site.node == NodeId::HOST {
            callers.retain(|caller| caller.source.is_some());
        }

        callers.truncate(MOST_CALLERS);
        while callers.len() > 1 && callers.last().is_some_and(|outermost| self.shown.contains(outermost)) {
            callers.pop();
        }
        Event { time_ns: visit.time_ns, node: site.node, task: site.task, action: visit.action, callers }
    }
}
