//! Many sequences of one declaration, and their report.
//!
//! ```text
//!   Search ──► seeds ──► runner ──► failing sequences ──► shrinking ──► kinds of failure ──► report
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `variables` | `SIM_SEED` and the like |
//! | `plain` | a search in a plain test |
//! | `simulated` | one under `#[sim_tokio::test]` |
//! | `totals` | the sum of those over the seeds of a test |
//! | `of_store` | one for the crash test of a store |
//! | `campaign` | runs the seeds, and groups their failures |
//! | `runner` | where a sequence runs |
//! | `parent`, `worker`, `messages` | the process in which it runs in a plain test |
//! | `shrink` | makes a failing sequence shorter |
//! | `failure` | the kind of a failure |
//! | `time_limit` | ends a search and its shrinking |
//! | `first_failure` | prints it while the search goes on |
//! | `report` | the words for the user |

mod variables;
mod plain;
#[cfg(feature = "tokio")]
mod simulated;
#[cfg(any(feature = "tokio", feature = "stores"))]
pub(crate) mod totals;
#[cfg(feature = "stores")]
pub(crate) mod of_store;
mod campaign;
pub(crate) mod runner;
mod parent;
mod worker;
mod messages;
mod shrink;
mod failure;
mod time_limit;
mod first_failure;
mod report;

use std::panic::Location;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use self::campaign::Campaign;
use self::report::Report;
use crate::alarm::Oracle;
use crate::declare::object::Object;
use crate::sequence::Setup;
use crate::step::{CallStep, Step, parse_sequence};

/// They take about a second in a debug build.
const MOST_PARKS: u64 = 30_000;

/// Runs generated sequences of calls against the object of a declaration, and fails the test if one breaks a rule.
///
/// In a plain test, call [`run`](Self::run). In an async test, await the search instead, which needs the feature `tokio`. Under
/// `#[sim_tokio::test]`, it then runs in the simulator. With `flavor = "multi_thread"`, its calls
/// [overlap on threads](crate::Operations::on_threads).
#[must_use = "a search does nothing until you run or await it"]
pub struct Search {
    setup: Setup,
    options: Options,
}

struct Options {
    sequences: Option<u64>,
    time_limit: Option<Duration>,
    known: Vec<String>,
    stories: Vec<String>,
    /// The declaration is a closure with values, so that another run of the test could make another object.
    has_captures: bool,
    place: &'static Location<'static>,
}

impl Search {
    /// Takes the `declaration`, which makes a new object for each sequence, and lists its handles and their operations.
    #[track_caller]
    pub fn new(declaration: impl AsyncFn(&mut Object) + Send + Sync + 'static) -> Self {
        let has_captures = size_of_val(&declaration) > 0;
        let declaration = Arc::new(declaration);
        let setup = Setup {
            declaration: Box::new(move |object| {
                let declaration = declaration.clone();
                Box::pin(async move { declaration(object).await })
            }),
            without: Vec::new(),
            most_steps: None,
            most_parks: MOST_PARKS,
            time_for_threads: || variables::HUNG_AFTER,
        };
        Self {
            setup,
            options: Options {
                sequences: None,
                time_limit: None,
                known: Vec::new(),
                stories: Vec::new(),
                has_captures,
                place: Location::caller(),
            },
        }
    }

    /// Sets the number of sequences. A plain test has 10,000, one for each seed. Under `#[sim_tokio::test]`, each seed has 100,
    /// or 10 with `multi_thread`.
    pub fn sequences(mut self, count: u64) -> Self {
        self.options.sequences = Some(count);
        self
    }

    /// Sets the real time after which a plain test begins no further sequence. Shrinking can take as long again.
    ///
    /// The default is 30 s, but a search whose number of sequences is set runs all of them. `SIM_SEARCH_TIME` takes precedence. A pass
    /// warns if the limit has ended it, and needs 100 sequences then. Under `#[sim_tokio::test]`, the simulator limits the work instead.
    pub fn time_limit(mut self, time: Duration) -> Self {
        self.options.time_limit = Some(time);
        self
    }

    /// Sets the most steps of a sequence. The default is 11 to 42, and grows with the number of operations.
    ///
    /// With `multi_thread`, it sets the most steps before those in parallel, and the default is 6.
    pub fn steps(mut self, most: usize) -> Self {
        self.setup.most_steps = Some(most);
        self
    }

    /// Switches an oracle off, for all operations. To accept one failure only, use [`known_failure`](Self::known_failure).
    pub fn without(mut self, oracle: Oracle) -> Self {
        self.setup.without.push(oracle);
        self
    }

    /// Accepts the failures whose kind or rule contains `pattern`. The test then only warns of them, and searches for others.
    pub fn known_failure(mut self, pattern: &str) -> Self {
        self.options.known.push(pattern.to_owned());
        self
    }

    /// Runs the steps of `story`, as a report has printed them, in place of generated ones. It fails also for a known failure.
    ///
    /// Each call adds one story.
    pub fn replay(mut self, story: &str) -> Self {
        self.options.stories.push(story.to_owned());
        self
    }

    /// Runs the search, and prints what it has done.
    ///
    /// The sequences run in another process, which starts this test again, and runs it up to this call. So the test itself must not
    /// rely on what they change.
    ///
    /// # Panics
    /// With the report, if a sequence fails, if the search has checked too little, or if the declaration is invalid.
    pub fn run(self) {
        plain::run(self);
    }
}

impl Search {
    /// Returns the steps of its stories.
    fn check(&self) -> Result<Vec<Vec<Step>>, String> {
        if self.options.sequences == Some(0) || self.setup.most_steps == Some(0) {
            return Err("invalid number of sequences or steps: must be greater than zero".to_owned());
        }
        if self.options.time_limit == Some(Duration::ZERO) {
            return Err("invalid time limit: must be greater than zero".to_owned());
        }
        parse_stories(&self.options.stories, &self.options.known)
    }
}

/// Also checks the patterns of the `known` failures.
fn parse_stories(stories: &[String], known: &[String]) -> Result<Vec<Vec<Step>>, String> {
    if known.iter().any(|pattern| pattern.trim().is_empty()) {
        return Err("invalid known failure: expected a part of its text".to_owned());
    }
    stories.iter().map(|story| parse_sequence(story)).collect()
}

/// The report of the first story that fails, or else of all.
async fn replay(campaign: &mut Campaign<'_>, stories: &[Vec<Step>]) -> Result<Report, String> {
    let mut all = Report { error: None, summary: String::new(), warnings: Vec::new() };
    for steps in stories {
        let mut report = replay_story(campaign, steps).await?;
        if report.error.is_some() {
            return Ok(report);
        }
        all.summary.push_str(&report.summary);
        all.warnings.append(&mut report.warnings);
    }
    Ok(all)
}

async fn replay_story(campaign: &mut Campaign<'_>, steps: &[Step]) -> Result<Report, String> {
    let attempt = campaign.replay(steps).await?;
    if !campaign.failures.is_empty() {
        return Ok(Report::of(campaign, None));
    }

    // After a fix, a poll or a cancellation often finds its call ended. But a call that is missing leaves a part of the story untested.
    let played = attempt.steps();
    let is_played = |wanted: &CallStep| {
        played.iter().any(
            |step| matches!(step, Step::Call(call) if call.id == wanted.id && has_arguments(call, wanted)),
        )
    };
    let mut warnings = Vec::new();
    for step in steps {
        if matches!(step, Step::Call(call) if !is_played(call)) {
            warnings.push(format!("warning: not covered: `{step}`, which lacks its handle or its arguments"));
        }
    }
    Ok(Report {
        error: None,
        summary: format!("the replay passes\n{}", report::story(&attempt.story)),
        warnings,
    })
}

/// One of them may have made further choices.
fn has_arguments(played: &CallStep, wanted: &CallStep) -> bool {
    played.arguments.starts_with(&wanted.arguments) || wanted.arguments.starts_with(&played.arguments)
}

/// A thread of its own is outside any runtime of the test. Unoptimised futures need much stack.
fn search_thread() -> thread::Builder {
    thread::Builder::new().name("sim-calls".to_owned()).stack_size(8 << 20)
}
