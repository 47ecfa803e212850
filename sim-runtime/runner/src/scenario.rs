//! Timelines as data, and what can run one.
//!
//! ```text
//!   seed ──config(seed)──► config ──plan(seed, config)──► plan ──┐
//!                                             overrides ─────────┴─► Timeline ──run──► RunReport
//! ```
//!
//! A timeline is everything that a run depends on. Configuration and plan are derived from the seed before the
//! run, each from its own stream; they are plain values, so one fault can be taken out and the rest stays.
//! Campaign, replay, shrinking and exploring are written against [`Scenario`] and know no protocol.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_runtime::condition::Override;
use sim_runtime::node::NodeId;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Failure, RunReport};

use crate::explore::{General, Signature};
use crate::isolation::isolated;
use crate::known::KnownFailures;
use crate::refused;
use crate::shrink::LargeReduction;
use crate::testing::{self, Test};
use crate::variables::Logged;

/// Everything that a run is a function of.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timeline<C, P> {
    /// Seeds fields and streams.
    pub seed: u64,
    /// What is run: nodes, clients, rates, timeouts.
    pub config: C,
    /// What goes wrong: when, what, where.
    pub plan: P,
    /// Edits of the fields.
    #[serde(default)]
    pub overrides: Vec<Override>,
}

impl<C: Clone, P> Timeline<C, P> {
    /// Returns a copy with another plan.
    #[must_use]
    pub fn with_plan(&self, plan: P) -> Self {
        Self { seed: self.seed, config: self.config.clone(), plan, overrides: self.overrides.clone() }
    }
}

/// A program under test with its world and its judges.
///
/// A wrapper around another scenario must forward [`timeline`](Self::timeline) and [`edit_timeline`](Self::edit_timeline). Otherwise its
/// runs lack the overrides that the inner one draws, and a guided search cannot change their faults.
pub trait Scenario: Sync {
    /// What is run.
    type Config: Clone + Serialize + DeserializeOwned + Send + Sync;
    /// What goes wrong.
    type Plan: Clone + Serialize + DeserializeOwned + Send + Sync;

    /// The configuration of `seed`, from a stream of its own.
    fn config(&self, seed: u64) -> Self::Config;

    /// The fault plan of `seed` for that configuration, from a stream of its own.
    fn plan(&self, seed: u64, config: &Self::Config) -> Self::Plan;

    /// Makes a world with [`RunContext::world`], runs the timeline in it and returns the report.
    ///
    /// Callers use [`Scenario::replay`] and [`Scenario::run_seed`], which start a new thread for the run.
    fn run(&self, timeline: &Timeline<Self::Config, Self::Plan>, context: &RunContext) -> RunReport;

    /// Runs `timeline` and explains it: what happened, one line each. By default there are no lines.
    fn explain(&self, timeline: &Timeline<Self::Config, Self::Plan>) -> (RunReport, Vec<String>) {
        (self.replay(timeline), Vec::new())
    }

    /// Explains a failing timeline that was shrunk. Returns the timeline that is explained: it may lack faults that turn out
    /// not to matter.
    fn explain_shrunk(
        &self,
        timeline: Timeline<Self::Config, Self::Plan>,
    ) -> (Timeline<Self::Config, Self::Plan>, Vec<String>) {
        let lines = self.explain(&timeline).1;
        (timeline, lines)
    }

    /// Runs `timeline` and explains it as an HTML page, where there is one.
    fn page(&self, timeline: &Timeline<Self::Config, Self::Plan>) -> Option<String> {
        let _ = timeline;
        None
    }

    /// Runs `timeline`, and returns the lines of its log.
    ///
    /// # Errors
    /// If it has no log, or no node of a given name.
    #[doc(hidden)]
    fn log_lines(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        logged: &Logged,
    ) -> Result<Vec<String>, String> {
        let _ = (timeline, logged);
        Err("this test has no log: expected a test that returns a `Simulation`".to_owned())
    }

    /// The timeline with nothing that goes wrong, by plan, configuration or override, and with everything else as it is.
    ///
    /// It is the control of shrinking: if a failing timeline passes without its faults, so does all that shrinking makes of
    /// it. Otherwise a program without the defect could fail there too, as one whose clients start too late to finish.
    /// `None` where there is no such timeline: then nothing is controlled.
    fn without_faults(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
    ) -> Option<Timeline<Self::Config, Self::Plan>> {
        let _ = timeline;
        None
    }

    /// Plans that are one step simpler than `plan`, the most promising first; for shrinking.
    fn simpler(&self, plan: &Self::Plan) -> Vec<Self::Plan> {
        let _ = plan;
        Vec::new()
    }

    /// Timelines that are one step simpler than `timeline`, which fails as `failure` says; the most promising first.
    /// Each must be smaller in some respect, so that shrinking comes to an end.
    fn reductions(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        failure: &Failure,
    ) -> Vec<Timeline<Self::Config, Self::Plan>> {
        let _ = failure;
        self.simpler(&timeline.plan).into_iter().map(|plan| timeline.with_plan(plan)).collect()
    }

    /// Those of the reductions that remove much at once. Each is tried under many more seeds before shrinking ends.
    fn coarse_reductions(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        failure: &Failure,
    ) -> Vec<Timeline<Self::Config, Self::Plan>> {
        let _ = (timeline, failure);
        Vec::new()
    }

    /// Reductions that make a run much shorter or its explanation much simpler, with what each removes.
    /// [`shrink_large_first`](crate::shrink::shrink_large_first) tries them before all others. Each must be smaller in some respect.
    fn large_reductions(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        failure: &Failure,
    ) -> Vec<LargeReduction<Self::Config, Self::Plan>> {
        let _ = (timeline, failure);
        Vec::new()
    }

    /// The same timeline with everything that waits for a moment fixed to the moment that came, for shrinking; then with
    /// some of it. They need not be exact: those that fail otherwise are not used.
    fn concrete(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
    ) -> Vec<Timeline<Self::Config, Self::Plan>> {
        let _ = timeline;
        Vec::new()
    }

    /// The crates, as in paths, whose assertions are those of the program: a report lists which of these were never
    /// reached. See [`sim_runtime::assert`].
    fn asserting(&self) -> Vec<&str> {
        Vec::new()
    }

    /// The title under which reports list a counter of the coverage.
    fn section(&self, counter: &str) -> &'static str {
        let _ = counter;
        "other"
    }

    /// What a state of the program is to a search; that of any program by default.
    fn signature(&self) -> Box<dyn Signature> {
        Box::new(General::default())
    }

    /// A change of the plan that a search may try after a moment on `node` at `at_ns`, for [`Scenario::edit_timeline`]: a
    /// fault more, less, elsewhere in time. Plain data, without absolute times; none where the plan has nothing to change.
    fn plan_edit(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        node: NodeId,
        at_ns: u64,
        stream: &mut Stream,
    ) -> Option<Value> {
        let _ = (timeline, node, at_ns, stream);
        None
    }

    /// Returns `timeline` with its plan changed as `edit` says after a moment on `node` at `at_ns`, and the same before.
    /// Returns `None` if the edit is not understood.
    fn edit_timeline(
        &self,
        timeline: &Timeline<Self::Config, Self::Plan>,
        node: NodeId,
        at_ns: u64,
        edit: &Value,
    ) -> Option<Timeline<Self::Config, Self::Plan>> {
        let _ = (timeline, node, at_ns, edit);
        None
    }

    /// From when on nothing is worth a search any more: the faults are over.
    fn explored_until_ns(&self, timeline: &Timeline<Self::Config, Self::Plan>) -> u64 {
        let _ = timeline;
        u64::MAX
    }

    /// The timeline of a bare seed.
    fn timeline(&self, seed: u64) -> Timeline<Self::Config, Self::Plan> {
        let config = self.config(seed);
        let plan = self.plan(seed, &config);
        Timeline { seed, config, plan, overrides: Vec::new() }
    }

    /// Runs `timeline` on a new thread.
    ///
    /// # Panics
    /// If the scenario does, or makes its world outside of its context.
    fn replay(&self, timeline: &Timeline<Self::Config, Self::Plan>) -> RunReport {
        isolated(|context| run_in(self, timeline, &context))
    }

    /// Runs a bare seed on a new thread.
    ///
    /// # Panics
    /// As [`Scenario::replay`].
    fn run_seed(&self, seed: u64) -> RunReport {
        isolated(|context| run_in(self, &self.timeline(seed), &context))
    }

    /// Whether its worlds get the overrides of their timelines, and shrinking may spend runs on single
    /// [decisions](sim_runtime::decision).
    #[doc(hidden)]
    fn has_cheap_decisions(&self) -> bool {
        false
    }

    /// The patterns with which it marks the reports of its runs. `None` if it cannot have any.
    #[doc(hidden)]
    fn known_failures(&self) -> Option<&KnownFailures> {
        None
    }

    /// The body of the attribute `test`. A scenario that wraps another one passes it on, so that tests do not compile the
    /// campaign, shrinking and the check of determinism again.
    #[doc(hidden)]
    fn run_as_test(self, test: &Test)
    where
        Self: Sized + Send + 'static,
        Self::Config: PartialEq,
        Self::Plan: PartialEq,
    {
        testing::run_seeds(test, self);
    }
}

/// Runs `timeline` on this thread.
///
/// # Panics
/// If the scenario does, or makes its world outside of `context`.
pub fn run_in<S: Scenario + ?Sized>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    context: &RunContext,
) -> RunReport {
    let report = scenario.run(timeline, context);
    context.expect_world();
    refused::collect(&report.coverage);
    report
}
