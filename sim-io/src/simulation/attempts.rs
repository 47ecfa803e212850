//! Failures that a run looks for with many independent attempts, as it does for a race between two requests.
//!
//! ```text
//!   a seed makes attempts of many kinds ──its failure proposes──► a narrowed timeline, with attempts of one kind
//! ```
//!
//! Starting the servers costs as much as a hundred attempts. So shrinking goes straight to the narrowed timeline, and the check of a
//! fix counts attempts instead of runs.
//!
//! Invariant: a [`Lead`] only saves time. A run of its timeline must show the failure again.

use std::cell::OnceCell;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim_runner::conclusion::{Ending, Evidence};
use sim_runner::known::KnownFailures;
use sim_runner::scenario::Scenario;
use sim_runtime::Handle;
use sim_runtime::check::State;
use sim_runtime::verdict::{Failure, RunReport};
use sim_world::holds;

use super::struck::{Struck, must_strike};
use super::{Core, CoreTimeline, Parameters, Run, Simulation};
use crate::parts::SimplerParameters;

/// What a program knows of its attempts. Parameters are given as JSON.
pub trait Attempts: Send + Sync {
    /// The name of the check whose amount is the number of attempts that have held.
    fn check(&self) -> &'static str;
    /// Whether a run with these parameters makes attempts.
    fn are_made(&self, parameters: &Value) -> bool;
    /// `None` unless these parameters are narrowed.
    fn demand(&self, parameters: &Value) -> Option<Demand>;
    /// The same narrowed parameters with another number of attempts.
    fn with_number(&self, parameters: &Value, attempts: u64) -> Option<Value>;
    /// Keeps the lead of a timeline for later commands.
    fn remember(&self, timeline: &CoreTimeline, lead: &Lead);
    /// The reverse.
    fn recall(&self, timeline: &CoreTimeline) -> Option<Lead>;
}

/// The evidence that a fix needs.
#[derive(Clone, Debug)]
pub struct Demand {
    /// So many attempts must hold.
    pub attempts: u64,
    /// Explains that number to the user.
    pub reason: String,
}

/// The way from a failing timeline to its narrowed one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Lead {
    /// The fingerprint of the failure.
    pub kind: u64,
    /// The parameters that the failure proposes.
    pub parameters: Value,
}

impl Lead {
    /// The lead of the verdict of `report`, if that proposes parameters.
    pub fn of(report: &RunReport) -> Option<Self> {
        let failure = report.findings.first()?;
        let SimplerParameters(proposed) = failure.details().part::<SimplerParameters>()?;
        Some(Self { kind: failure.fingerprint(), parameters: serde_json::from_str(proposed).ok()? })
    }
}

/// The attempts of one run of a narrowed timeline.
#[derive(Copy, Clone, Default, Debug)]
pub struct AttemptCount {
    /// The attempts that have held.
    pub held: u64,
    /// Whether the run has neither failed nor passed. No other run makes up for that.
    pub is_undecided: bool,
}

/// Is set in a run that only has to find its verdict.
#[derive(Default)]
struct EarlyEnd(OnceCell<KnownFailures>);

/// Says that no later failure of `run` can outrank `failure`, unless that is marked as known.
pub fn note_verdict<P>(run: &Run<P>, failure: &Failure) {
    if run.shared::<EarlyEnd>().0.get().is_some_and(|known| !known.contains(failure)) {
        Handle::current().end_run();
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Declares that some runs make attempts.
    #[must_use]
    pub fn with_attempts(mut self, attempts: impl Attempts + 'static) -> Self {
        self.core.attempts = Some(Arc::new(attempts));
        self
    }
}

impl Core {
    /// Whether `timeline` makes attempts, and has no faults but holds at any place.
    pub fn makes_attempts(&self, timeline: &CoreTimeline) -> bool {
        self.attempts_of(timeline).is_some()
    }

    fn attempts_of(&self, timeline: &CoreTimeline) -> Option<&dyn Attempts> {
        let attempts =
            self.attempts.as_deref().filter(|it| it.are_made(&json!(timeline.config.parameters)))?;
        let has_faults = timeline.plan.faults.iter().any(must_strike);
        let has_chosen_holds = timeline.overrides.iter().any(holds::is_selection);
        (!has_faults && !has_chosen_holds).then_some(attempts)
    }

    /// `None` unless `timeline` is narrowed.
    pub fn demand(&self, timeline: &CoreTimeline) -> Option<Demand> {
        self.attempts_of(timeline)?.demand(&json!(timeline.config.parameters))
    }

    /// A narrowed `timeline` with another number of attempts.
    pub fn with_number_of_attempts(&self, timeline: &CoreTimeline, attempts: u64) -> Option<CoreTimeline> {
        let parameters =
            self.attempts_of(timeline)?.with_number(&json!(timeline.config.parameters), attempts)?;
        self.narrowed(timeline, &parameters)
    }

    /// `timeline` with other `parameters`. `None` unless those are valid and narrowed.
    pub fn narrowed(&self, timeline: &CoreTimeline, parameters: &Value) -> Option<CoreTimeline> {
        let mut narrowed = timeline.clone();
        narrowed.config.parameters = timeline.config.parameters.read(parameters).ok()?;
        (self.check(&narrowed).is_ok() && self.demand(&narrowed).is_some()).then_some(narrowed)
    }

    /// Runs `timeline` until its verdict is certain.
    pub fn run_to_verdict(&self, timeline: &CoreTimeline) -> RunReport {
        let mut ending = self.clone();
        let known = self.known.clone();
        ending.observers.push(Arc::new(move |run, _| _ = run.shared::<EarlyEnd>().0.set(known.clone())));
        ending.replay(timeline)
    }

    /// The lead that an earlier run of `timeline` has left.
    pub fn recall_lead(&self, timeline: &CoreTimeline) -> Option<Lead> {
        self.attempts_of(timeline)?.recall(timeline)
    }

    pub(super) fn remember_lead(&self, timeline: &CoreTimeline, report: &RunReport) {
        if let Some(attempts) = self.attempts_of(timeline)
            && self.demand(timeline).is_none()
            && let Some(lead) = Lead::of(report)
        {
            attempts.remember(timeline, &lead);
        }
    }

    /// The name of the check that counts attempts.
    pub fn check_of_attempts(&self) -> Option<&'static str> {
        self.attempts.as_ref().map(|attempts| attempts.check())
    }

    pub(super) fn count_attempts(&self, timeline: &CoreTimeline, report: &RunReport) -> AttemptCount {
        let Some(name) = self.demand(timeline).and(self.check_of_attempts()) else {
            return AttemptCount::default();
        };
        let check = report.findings.checks().into_iter().find(|check| check.name == name);
        let held = match check.map(|check| check.state) {
            Some(State::Held { amount, .. }) => amount,
            _ => 0,
        };
        AttemptCount { held, is_undecided: Evidence::of_run(report).conclude().ending == Ending::NotAPass }
    }
}

impl Struck {
    /// Whether threads were held in the program's own machine code. Each build has such holds at other places, which are the same in
    /// all attempts of a run. Many attempts then say no more than one.
    pub fn has_compiled_holds(&self) -> bool {
        !self.lines.is_empty() && !self.lines.iter().any(holds::HeldLine::is_interpreted)
    }
}
