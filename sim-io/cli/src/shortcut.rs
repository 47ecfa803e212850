//! A program's own way to shrink some of its failures, in far fewer runs than a search.

use sim_io::simulation::{Core, CoreTimeline};
use sim_io::story::Story;
use sim_runtime::verdict::RunReport;

use crate::files::milestones::survey_with_story;
use crate::files::timeline::{CoreFile, Origin, TracedRun};

/// It is tried before the search.
#[derive(Copy, Clone, Debug)]
pub struct Shortcut {
    /// What it shrinks a failure to, in words.
    pub goal: &'static str,
    /// Whether it is worth trying for a timeline.
    pub applies: fn(&Core, &CoreTimeline) -> bool,
    /// Shrinks the timeline.
    pub take: fn(&Core, &Origin, &CoreTimeline) -> Shortened,
}

/// The result of a [`Shortcut`].
pub enum Shortened {
    /// The shrunk run, which has failed.
    Done(Box<ExplainedRun>),
    /// The timeline passes, or is undecided.
    NoFailure(Box<RunReport>),
    /// The failure needs the search.
    Impossible,
}

/// One run with its file and its explanation.
pub struct ExplainedRun {
    pub(crate) saved: CoreFile,
    pub(crate) story: Story,
    /// Its result.
    pub report: RunReport,
    /// Whether it has held a thread in compiled code.
    pub has_compiled_holds: bool,
}

impl ExplainedRun {
    /// Runs `timeline`.
    pub fn of(simulation: &Core, origin: &Origin, timeline: CoreTimeline) -> Self {
        let mut seen = None;
        let mut survey = |simulation: &Core, timeline: &CoreTimeline| {
            let (survey, story) = survey_with_story(simulation, timeline);
            seen = Some((survey.report.clone(), story, survey.struck.has_compiled_holds()));
            survey
        };
        let run = TracedRun::made_by(simulation, &timeline, &origin.watch, &mut survey);
        let saved = origin.file(simulation, timeline).with_run(simulation, run);

        let (report, story, has_compiled_holds) = seen.expect("the function was called");
        Self { saved, story, report, has_compiled_holds }
    }
}
