//! Shrinks the failure of a test command, and names its cause.
//!
//! ```text
//!   does it pass in tokio's usual order? ──yes──► that test alone, with the fewest decisions
//!            │ no
//!   does it fail without holds? ──no──► fewer holds ──► the line of the last ones
//!            │ yes
//!   does it fail without delays? ──no──► one short delay ──► its line, and whether a second ends during it
//!            │ yes
//!   change the random bytes, the order of folders, the start and the seed, one at a time
//! ```
//!
//! A failure can need an order of tasks together with any of the others. It then has two causes.
//!
//! | module | contents |
//! |---|---|
//! | `runs` | makes each run once |
//! | `tasks` | failures that need an order of tokio's tasks |
//! | `order` | whether a failure needs an order of threads, or time |
//! | `holds` | from thousands of holds to a few |
//! | `delays` | from many delays to a short one |
//! | `clock` | at which times the test fails |
//! | `classes` | a short form of all this, for the report of a search |
//!
//! Invariant: a cause is named only if runs have shown it. After a stop, the causes are those that are known so far.

mod runs;
mod tasks;
mod order;
mod holds;
mod delays;
mod clock;
mod classes;

use std::sync::Arc;
use std::time::Duration;

use sim_io::diagnoser::causes::{Cause, Part};
use sim_io::simulation::{Core, CoreConfig, CoreTimeline};
use sim_runner::shrink::{Settings, Shrunk, Trials, Watch};
use sim_runtime::freedom::Occurrence;
use sim_runtime::rng::mix;
use sim_runtime::verdict::Category;
use sim_world::circumstances::Circumstances;
use sim_world::circumstances::calendar::{DAY, end_of};
use sim_world::holds::{is_hold, is_selection};
use sim_world::plan::Plan;

pub use self::classes::{Classification, Classifier, Sighting};
use self::holds::cause_in_holds;
use self::runs::{Observed, RunCache, Seen};
pub use self::tasks::{TestRun, need_of_empty_budget};
use crate::fewer_holds::shrink_holds;

/// A part does not matter if the failure stays under so many other values. One that fails a test half of the time passes for that
/// once in 64 times.
const OTHER_VALUES: u64 = 6;
/// Before holds are shrunk, so many other seeds are tried without them. Delays are fewer, and easier to explain.
const RUNS_WITHOUT_HOLDS: u64 = 8;
/// Holds and delays also change what the clock shows, and which random bytes a thread gets. So many runs try chance alone.
const RUNS_OF_CHANCE: u64 = 40;

/// What a run has besides holds and delays. Here, `Threads` stands for the seed.
const DRAWN: [Part; 4] = [Part::RandomBytes, Part::Time, Part::Threads, Part::FolderOrder];

/// [`Core::shrink`], which also names the causes if `start` is the timeline of a test command.
pub(crate) fn shrink_to_causes(
    core: &Core,
    start: CoreTimeline,
    settings: &Settings,
    watch: &Watch<CoreConfig, Plan>,
) -> Option<(Shrunk<CoreConfig, Plan>, Vec<Cause>)> {
    if Circumstances::of(&start.overrides).start.is_none() {
        return Some((core.shrink(start, settings, watch)?, Vec::new()));
    }

    let observed = Observed { core, cache: &RunCache::default(), kind: None, budget: None };
    let trials = Trials::new(&observed, start, settings, watch)?;
    // Real time has ended that run, so a comparison with others shows nothing.
    if trials.result().failure.category == Category::Hung {
        return Some((trials.result(), Vec::new()));
    }

    let mut inquiry = Inquiry { observed: &observed, trials };
    if let Some(cause) = inquiry.cause_in_tasks() {
        return Some((inquiry.trials.result(), vec![cause]));
    }

    let has_tokio = !inquiry.seen().report.findings.hosts.runtimes.is_empty();
    let is_usual = inquiry.keep_usual_order();
    let (shrunk, mut causes) = shrink_disturbances(core, &mut inquiry, settings, watch);
    if !is_usual && inquiry.passes_in_usual_order(&shrunk.timeline) {
        causes.push(tasks::cause_of_order(Occurrence::WithOtherOrder));
    } else if let Some(cause) = causes.last_mut()
        && has_tokio
        && (is_usual || !inquiry.trials.is_stopped())
    {
        cause.can_happen = Some(Occurrence::AsItIs);
    }
    Some((shrunk, causes))
}

/// For a failure that no order of tasks explains by itself.
fn shrink_disturbances(
    core: &Core,
    inquiry: &mut Inquiry<'_>,
    settings: &Settings,
    watch: &Watch<CoreConfig, Plan>,
) -> (Shrunk<CoreConfig, Plan>, Vec<Cause>) {
    if inquiry.needs_holds() {
        // The runs without holds may not have been made.
        if inquiry.trials.is_stopped() {
            return (inquiry.trials.result(), Vec::new());
        }
        inquiry.keep_test_of_late_jobs();
        inquiry.remove_most_holds();
        let shrunk = shrink_holds(core, inquiry.trials.result(), settings, watch);
        if !inquiry.fails_by_chance(&shrunk.timeline) {
            // After a stop, nothing has ruled out chance.
            let is_shown = !inquiry.trials.is_stopped() && inquiry.passes(&without_holds(&shrunk.timeline));
            let cause = is_shown.then(|| cause_in_holds(core, &shrunk.timeline));
            let interrupted = shrunk.interrupted || inquiry.trials.is_stopped();
            return (Shrunk { interrupted, ..shrunk }, Vec::from_iter(cause));
        }
    }

    let causes = if inquiry.needs_delays() { inquiry.causes_in_delays() } else { inquiry.other_causes() };
    (inquiry.trials.result(), causes)
}

/// The search for the causes of one failure.
struct Inquiry<'a> {
    observed: &'a Observed<'a>,
    trials: Trials<'a, Observed<'a>>,
}

impl Inquiry<'_> {
    /// The run of the best timeline.
    fn seen(&self) -> Arc<Seen> {
        self.observed.seen(self.trials.best()).expect("the best timeline has run")
    }

    /// Whether the test is seen to pass in `timeline`. A run that fails in another way may not have reached it.
    fn passes(&self, timeline: &CoreTimeline) -> bool {
        if self.observed.seen(timeline).is_none() {
            self.trials.fails(timeline);
        }

        let failure = self.trials.result().failure;
        self.observed.seen(timeline).is_some_and(|seen| seen.has_passed(&failure, &self.seen()))
    }

    fn changed(&self, change: impl FnOnce(&mut Circumstances)) -> CoreTimeline {
        changed(self.trials.best(), change)
    }

    /// Removes the holds if the failure can do without them, and otherwise the delays if it can do without those.
    fn needs_holds(&mut self) -> bool {
        let start = self.trials.best().clone();
        let unheld = without_holds(&start);
        if unheld == start {
            return false;
        }

        let undisturbed = changed(&unheld, |it| it.lateness = None);
        let mut candidates = vec![undisturbed, unheld.clone()];
        candidates.extend((0..RUNS_WITHOUT_HOLDS).map(|number| drawn_anew(&unheld, number)));
        if self.trials.keep_first(&candidates) {
            return false;
        }

        self.trials.keep_first(&[self.changed(|it| it.lateness = None)]);
        true
    }

    /// Searches without holds and delays, if those of `shrunk` may only have chosen its random values.
    fn fails_by_chance(&mut self, shrunk: &CoreTimeline) -> bool {
        // The end of a second or a day stays where it is.
        let on_other_day = |timeline, number| {
            let other = varied(timeline, Part::RandomBytes, number);
            changed(&other, |it| it.start = it.start.map(|start| start + DAY * (1 + number as u32 % 28)))
        };
        let passes = |number| self.trials.fails(&on_other_day(shrunk, number)) == Some(false);
        if !(0..3).any(passes) {
            return false;
        }

        let undisturbed = changed(&without_holds(shrunk), |it| it.lateness = None);
        let other = |number| varied(&varied(&undisturbed, Part::RandomBytes, number), Part::Time, number);
        self.trials.keep_first(&Vec::from_iter((0..RUNS_OF_CHANCE).map(other)))
    }

    /// For a failure without holds and delays.
    fn other_causes(&mut self) -> Vec<Cause> {
        let mut causes = Vec::new();
        if self.matters(Part::RandomBytes) {
            // Go's scheduler draws random numbers, and the order of threads decides which of them gets which bytes.
            let or_order = if self.matters(Part::Threads) { ", or on the order of its threads" } else { "" };
            causes.push(Part::RandomBytes.cause(format!(
                "depends on random bytes, such as the seed of a random generator or of a hash table's order{or_order}",
            )));
        }

        let by_name = self.changed(|it| it.folder_order = None);
        self.trials.keep_first(std::slice::from_ref(&by_name));
        if self.passes(&by_name) || self.matters(Part::FolderOrder) {
            causes.push(Part::FolderOrder.cause("depends on the order in which a folder lists its entries"));
        }
        if let Some(passing) = self.passing_time() {
            let words = self.times_of_failure(passing);
            // Any other change moves the reading of the clock by some microseconds.
            causes.retain(|_| words != clock::EXACT_VALUE);
            causes.push(Part::Time.cause(words));
        }

        // Until the clock is ruled out, the other parts may only have moved its readings.
        if self.trials.is_stopped() {
            let is_alone = causes.len() == 1;
            causes.retain(|cause| is_alone && cause.part == Part::Time);
            return causes;
        }

        // The order of threads also decides which of them gets which random bytes.
        if causes.is_empty() && self.matters(Part::Threads) {
            let or_time = if self.is_only_order() { "" } else { ", or on the time that they take" };
            causes.push(
                Part::Threads
                    .cause(format!("depends on the order in which its threads or processes run{or_time}")),
            );
        }

        let always_fails = |part| {
            (0..OTHER_VALUES)
                .all(|number| self.trials.fails(&varied(self.trials.best(), part, number)) == Some(true))
        };
        if causes.is_empty() && DRAWN.into_iter().all(always_fails) {
            causes.push(Part::Nothing.cause(
                "also fails at other times, and with other random bytes and other orders of folders and threads",
            ));
        }
        causes
    }

    fn matters(&self, part: Part) -> bool {
        self.passing_with_other(part).is_some()
    }

    fn passing_time(&self) -> Option<Duration> {
        Circumstances::of(&self.passing_with_other(Part::Time)?.overrides).start
    }

    /// A timeline that passes, and in which only `part` is different.
    fn passing_with_other(&self, part: Part) -> Option<CoreTimeline> {
        let mut others = (0..OTHER_VALUES).map(|number| varied(self.trials.best(), part, number));
        others.find(|other| self.passes(other))
    }
}

fn changed(timeline: &CoreTimeline, change: impl FnOnce(&mut Circumstances)) -> CoreTimeline {
    let mut changed = timeline.clone();
    Circumstances::change(&mut changed.overrides, change);
    changed
}

fn without_holds(timeline: &CoreTimeline) -> CoreTimeline {
    let mut plan = timeline.plan.clone();
    if !plan.faults.iter().any(is_hold) {
        return timeline.clone();
    }

    plan.faults.retain(|fault| !is_hold(fault));
    let mut unheld = timeline.with_plan(plan);
    unheld.overrides.retain(|edit| !is_selection(edit));
    unheld
}

fn undisturbed(timeline: &CoreTimeline) -> CoreTimeline {
    changed(&without_holds(timeline), |it| it.lateness = None)
}

fn with_other(timeline: &CoreTimeline, parts: &[Part], number: u64) -> CoreTimeline {
    parts.iter().fold(timeline.clone(), |timeline, part| varied(&timeline, *part, number))
}

fn under_seed(timeline: &CoreTimeline, number: u64) -> CoreTimeline {
    CoreTimeline { seed: mix(timeline.seed, number + 1) >> 1, ..timeline.clone() }
}

/// With another seed, and the circumstances of a seed without holds.
fn drawn_anew(timeline: &CoreTimeline, number: u64) -> CoreTimeline {
    changed(&under_seed(timeline, number), |it| {
        // Consecutive seeds have different styles of delays.
        let drawn =
            Circumstances::draw(timeline.seed.wrapping_add(number + 1), it.start.unwrap_or_default(), false);
        *it = Circumstances { max_delay: it.max_delay, selection: it.selection, ..drawn };
    })
}

/// With another value of one part.
fn varied(timeline: &CoreTimeline, part: Part, number: u64) -> CoreTimeline {
    let bits = mix(timeline.seed, number) >> 32;
    match part {
        Part::RandomBytes => changed(timeline, |it| it.random_bytes = Some(bits)),
        Part::FolderOrder => changed(timeline, |it| it.folder_order = Some(bits)),
        Part::Time => changed(timeline, |it| {
            // Other days, and times from all parts of the day.
            let share = DAY / OTHER_VALUES as u32;
            let within = Duration::from_nanos(mix(bits, 1) % share.as_nanos() as u64);
            let later = (5 * DAY + share) * (number % OTHER_VALUES) as u32 + within;
            it.start = it.start.map(|start| end_of(start, DAY) + later);
        }),
        Part::Threads | Part::Tasks | Part::Lateness | Part::Nothing => under_seed(timeline, number),
    }
}
