//! Shrinks a failure that was found by attempts, such as a race between two requests, in one or two runs.
//!
//! ```text
//!   a lead from the file or the cache ──────────────┬──► one run of the narrowed timeline: its file and its story
//!   or else a run until the verdict is certain ─────┘
//! ```
//!
//! Not here: the general search, which takes over if the narrowed timeline lacks the failure (`shrinking.rs`).

use sim_io::simulation::attempts::Lead;
use sim_io::simulation::{Core, CoreTimeline};
use sim_io::story::Story;
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::{Category, Failure, RunReport};

use crate::files::milestones::survey_with_story;
use crate::files::timeline::{CoreFile, Origin, TracedRun};

pub(super) enum Narrowing {
    Done(Box<NarrowedRun>),
    /// The timeline passes, or is undecided.
    NoFailure(Box<RunReport>),
    /// The failure needs more than its own attempts.
    Impossible,
}

pub(super) struct NarrowedRun {
    pub(super) saved: CoreFile,
    pub(super) report: RunReport,
    pub(super) story: Story,
    has_compiled_holds: bool,
}

pub(super) struct Narrower {
    pub(super) simulation: Core,
    pub(super) origin: Origin,
    pub(super) start: CoreTimeline,
}

impl Narrower {
    pub(super) fn narrow(&self) -> Narrowing {
        let Self { simulation, start, .. } = self;
        if simulation.demand(start).is_some() {
            let run = self.run(start.clone());
            return match run.report.findings.category() {
                verdict if !verdict.is_failure() => Narrowing::NoFailure(run.report.into()),
                // A recorded run is slower, and can hang by real time where another would not.
                verdict if verdict == Category::Hung || run.has_compiled_holds => Narrowing::Impossible,
                _ => Narrowing::Done(run),
            };
        }

        // Since then, the user may have fixed that failure, or marked it as known in order to see the next.
        let earlier = self.origin.lead.clone().or_else(|| simulation.recall_lead(start));
        let mut followed = earlier.as_ref().and_then(|lead| self.follow(lead));
        if let Some(run) = followed.take_if(|run| run.report.findings.has_new_failure()) {
            return Narrowing::Done(run);
        }

        let report = simulation.run_to_verdict(start);
        if !report.findings.category().is_failure() {
            return Narrowing::NoFailure(report.into());
        }
        let lead = Lead::of(&report);
        if lead != earlier {
            followed = lead.and_then(|lead| self.follow(&lead));
        }
        followed.map_or(Narrowing::Impossible, Narrowing::Done)
    }

    /// A narrowed run with the failure of `lead`.
    fn follow(&self, lead: &Lead) -> Option<Box<NarrowedRun>> {
        let narrowed = self.simulation.narrowed(&self.start, &lead.parameters)?;
        let is_alike =
            |run: &NarrowedRun| run.report.findings.first().map(Failure::fingerprint) == Some(lead.kind);

        let mut run = self.run(narrowed.clone());
        if run.has_compiled_holds {
            run = self.run(self.simulation.without_faults(&narrowed)?);
        } else if !is_alike(&run) {
            run = self.run(self.simulation.nearby(&narrowed, 0));
        }
        (is_alike(&run) && !run.has_compiled_holds).then_some(run)
    }

    fn run(&self, timeline: CoreTimeline) -> Box<NarrowedRun> {
        let Self { simulation, origin, .. } = self;
        let mut seen = None;
        let mut survey = |simulation: &Core, timeline: &CoreTimeline| {
            let (survey, story) = survey_with_story(simulation, timeline);
            seen = Some((survey.report.clone(), story, survey.struck.has_compiled_holds()));
            survey
        };
        let run = TracedRun::made_by(simulation, &timeline, &origin.watch, &mut survey);
        let saved = origin.file(simulation, timeline).with_run(simulation, run);

        let (report, story, has_compiled_holds) = seen.expect("the function was called");
        Box::new(NarrowedRun { saved, report, story, has_compiled_holds })
    }
}
