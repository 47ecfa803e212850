//! Finds the step of a run after which its failure is certain.
//!
//! ```text
//!   the run:   ──────────────┬──────────── step ┬──────────────────────► symptom
//!   continuations:           ├─► passes         ├─► fails
//!                            ├─► fails          ├─► fails
//!                            └─► passes         └─► fails
//! ```
//!
//! A *continuation* repeats the run up to a step, and then draws all chance anew (`continuation.rs` in crate `sim-runtime`). A
//! bisection finds the first step after which nearly all continuations fail as the run does.
//!
//! | module | contents |
//! |---|---|
//! | `trial` | one continuation, and whether it fails in the same way |
//! | `search` | the steps that are tried, within a budget |
//! | `sites` | the different stacks at which the tasks of a run act |
//! | `events` | what the program does at a step, and what passing continuations do in its place |
//!
//! Invariant: the result is a function of the timeline, unless [`Settings::must_stop`] ends the search. The budget counts steps and
//! records, and no real time.
//! Not here: the words and the plot (`story` in crate `sim-io`).

mod trial;
mod search;
pub(crate) mod sites;
mod events;

use sim_runtime::NodeId;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure};

pub use self::events::{Event, Events};
use self::search::{OfExecutor, Search};
pub use self::sites::Action;
use self::trial::Subject;
pub use self::trial::has_failure_like;
use crate::scenario::{Scenario, Timeline, run_in};

/// How to search.
#[derive(Copy, Clone)]
pub struct Settings<'a> {
    /// Whether a run takes seconds, whatever its steps. The search then makes few runs.
    pub is_costly: bool,
    /// Whether a node runs the program under test. Its events are shown before those of clients.
    pub is_server: &'a dyn Fn(NodeId) -> bool,
    /// Is asked before each rerun.
    pub must_stop: &'a dyn Fn() -> bool,
}

/// The reruns after one step.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Point {
    /// The steps that they share with the run.
    pub steps: u64,
    /// The virtual time of the last of those.
    pub time_ns: u64,
    /// How many were run.
    pub runs: u32,
    /// How many of them fail in the same way.
    pub failed: u32,
}

impl Point {
    /// The share that fails, from 0 to 100.
    pub fn percent(&self) -> u32 {
        100 * self.failed / self.runs.max(1)
    }
}

/// Two points between which the share of failing reruns rises.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Rise {
    /// The earlier point.
    pub before: Point,
    /// The later point.
    pub after: Point,
}

impl Rise {
    /// Whether one step lies between the points.
    pub fn is_one_step(&self) -> bool {
        self.after.steps == self.before.steps + 1
    }

    /// Whether the shares differ by more than chance does. One or two passing reruns are a large share of a small sample.
    fn is_clear(&self) -> bool {
        const LEAST_PASSES: u32 = 4;
        self.is_great() && self.before.runs - self.before.failed >= LEAST_PASSES
    }

    /// A smaller rise does not explain a failure.
    fn is_great(&self) -> bool {
        const LEAST_PERCENT: u32 = 34;
        self.after.percent().saturating_sub(self.before.percent()) >= LEAST_PERCENT
    }
}

/// The ways in which a failing run can go on after each of its steps.
pub trait Trials {
    /// No later step matters for the failure.
    fn last_step(&self) -> u64;

    /// What most reruns cost. A unit is about a microsecond in a build for tests.
    fn usual_cost(&self) -> u64;

    /// Runs the rerun with this `number` after so many `steps`. Returns whether it fails in the same way, and its cost.
    fn try_out(&self, steps: u64, number: u64) -> (bool, u64);

    /// The virtual time after so many steps, for a plot.
    fn time_ns(&self, _steps: u64) -> u64 {
        0
    }
}

/// The one step that does most to make a failure certain, for a run whose steps are not those of its executor. `None` if it fails
/// whatever its steps are, or if the budget is too small.
pub fn decisive_step(trials: &dyn Trials) -> Option<Rise> {
    let mut search = Search::new(trials, &|| false);
    let last = search.find_onset()?;
    if !last.is_great() {
        search.fill_plot(last.before.steps, &|steps| steps);
    }
    let rise = search.find_greater_rise(last).unwrap_or(last);
    Some(rise).filter(|rise| rise.is_one_step() && rise.after.percent() > rise.before.percent())
}

/// When a failure has become certain.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Onset {
    /// Nearly all reruns fail, even those that share no step with the run.
    FromStart(Point),
    /// Within this rise, which is clear and ends before the instant of the symptom.
    Within(Rise),
    /// By small steps. These are the last reruns of which several pass, and most of them fail already.
    Gradual(Point),
    /// No earlier than the instant of the symptom. These are the last reruns of which several pass.
    AtSymptom(Point),
    /// The search has ended too soon to say.
    Unknown,
}

/// Why a search has ended early.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Cut {
    /// The runs are too long for its budget.
    Budget,
    /// By [`Settings::must_stop`].
    Stopped,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Certainty {
    /// The failure that reruns are compared with: the first broken rule, or else the verdict.
    pub failure: Failure,
    /// When it has become certain.
    pub onset: Onset,
    /// A clear rise before an onset that has none. The events are then those of this rise.
    pub earlier_rise: Option<Rise>,
    /// What the program does there.
    pub events: Events,
    /// The shares over time, for a plot.
    pub points: Vec<Point>,
    /// All reruns.
    pub runs: u64,
    /// `None` if the search is complete. A budget that ends only the plot is no cut.
    pub cut: Option<Cut>,
}

/// Searches the run of `timeline`. `None` if it passes, or if its failure cannot be repeated at will.
pub fn find<S: Scenario + ?Sized>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    settings: Settings<'_>,
) -> Option<Certainty> {
    find_in(Subject::of(&|context: &RunContext| run_in(scenario, timeline, context))?, settings)
}

/// Not generic, so that a scenario does not compile the search again.
fn find_in(subject: Subject<'_>, settings: Settings<'_>) -> Option<Certainty> {
    if matches!(subject.failure.category, Category::Hung | Category::Nondeterministic) {
        return None;
    }

    let trials = OfExecutor { subject: &subject, settings };
    let mut search = Search::new(&trials, settings.must_stop);
    let last_rise = search.find_onset();
    let cut = search.cut();
    search.fill_plot(subject.failure.time_ns, &|time_ns| subject.steps_until(time_ns));

    let onset = search.onset(last_rise, subject.failure.time_ns);
    let earlier_rise = last_rise.and_then(|rise| search.find_greater_rise(rise));
    let is_stopped = search.cut() == Some(Cut::Stopped);
    let events = match (onset, earlier_rise, last_rise) {
        (Onset::Unknown, ..) | (Onset::Gradual(_), None, _) => Events::default(),
        (_, Some(rise), _) | (_, None, Some(rise)) => {
            Events::of(&subject, rise, &search.passing(rise.before.steps), settings)
        }
        (_, None, None) => Events::of_whole_run(&subject, settings),
    };

    Some(Certainty {
        failure: subject.failure.clone(),
        onset,
        earlier_rise,
        events,
        points: search.points(),
        runs: search.runs(),
        cut: if is_stopped { Some(Cut::Stopped) } else { cut },
    })
}
