//! Shrinks a failure that was found by attempts, such as a race between two requests, in one or two runs.
//!
//! ```text
//!   a lead from the file or the cache ──────────────┬──► one run of the narrowed timeline: its file and its story
//!   or else a run until the verdict is certain ─────┘
//! ```
//!
//! Not here: the general search, which takes over if the narrowed timeline lacks the failure (crate `sim-cli`).

use sim_cli::internal::files::Origin;
use sim_cli::internal::shortcut::{ExplainedRun, Shortcut, Shortened};
use sim_io::Scenario;
use sim_io::simulation::attempts::Lead;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runtime::verdict::{Category, Failure};

pub(super) const SHORTCUT: Shortcut = Shortcut {
    goal: "one pair of requests",
    applies: Core::makes_attempts,
    take: |simulation, origin, start| Narrower { simulation, origin, start }.narrow(),
};

struct Narrower<'a> {
    simulation: &'a Core,
    origin: &'a Origin,
    start: &'a CoreTimeline,
}

impl Narrower<'_> {
    fn narrow(&self) -> Shortened {
        let Self { simulation, start, .. } = *self;
        if simulation.demand(start).is_some() {
            let run = self.run(start.clone());
            return match run.report.findings.category() {
                verdict if !verdict.is_failure() => Shortened::NoFailure(run.report.into()),
                // A recorded run is slower, and can hang by real time where another would not.
                verdict if verdict == Category::Hung || run.has_compiled_holds => Shortened::Impossible,
                _ => Shortened::Done(run),
            };
        }

        // Since then, the user may have fixed that failure, or marked it as known in order to see the next.
        let earlier = self.origin.lead.clone().or_else(|| simulation.recall_lead(start));
        let mut followed = earlier.as_ref().and_then(|lead| self.follow(lead));
        if let Some(run) = followed.take_if(|run| run.report.findings.has_new_failure()) {
            return Shortened::Done(run);
        }

        let report = simulation.run_to_verdict(start);
        if !report.findings.category().is_failure() {
            return Shortened::NoFailure(report.into());
        }
        let lead = Lead::of(&report);
        if lead != earlier {
            followed = lead.and_then(|lead| self.follow(&lead));
        }
        followed.map_or(Shortened::Impossible, Shortened::Done)
    }

    /// A narrowed run with the failure of `lead`.
    fn follow(&self, lead: &Lead) -> Option<Box<ExplainedRun>> {
        let narrowed = self.simulation.narrowed(self.start, &lead.parameters)?;
        let is_alike =
            |run: &ExplainedRun| run.report.findings.first().map(Failure::fingerprint) == Some(lead.kind);

        let mut run = self.run(narrowed.clone());
        if run.has_compiled_holds {
            run = self.run(self.simulation.without_faults(&narrowed)?);
        } else if !is_alike(&run) {
            run = self.run(self.simulation.nearby(&narrowed, 0));
        }
        (is_alike(&run) && !run.has_compiled_holds).then_some(run)
    }

    fn run(&self, timeline: CoreTimeline) -> Box<ExplainedRun> {
        Box::new(ExplainedRun::of(self.simulation, self.origin, timeline))
    }
}
