//! Decides which run of a timeline counts: the one in which time skips ahead while threads compute, or the one at their real speed.
//!
//! A skip ends a stress test early, but it can also make a correct computation miss its timeout. So only a pass needs no second run.
//!
//! Invariant: the choice follows from the timeline, and all further runs of that timeline have the chosen speed.
//! Not here: the skips (`task/threads/skips.rs` in crate `sim-process`).

use sim_io::Category;
use sim_io::runtime::observer::RunContext;
use sim_io::runtime::verdict::{Failure, NEEDS_PROCESS, RunReport};
use sim_io::runtime::work;
use sim_io::simulation::CoreTimeline;
use sim_process::task::threads::{Course, Inquiry, Timing};
use sim_runner::certainty::has_failure_like;
use sim_runner::printed::{Printer, StandardStream};

use super::Forked;

const OF_DISCARDED_RUN: &str = "note: this output is from a run in which time has skipped ahead while threads computed. \
    The verdict is that of a second run, at their real speed\n";

const OF_UNCONFIRMED_RUN: &str = "\n  note: time has skipped ahead while threads computed, so their loops have made fewer rounds than on a \
    real machine. At the real speed, the run is too long";

/// The run that counts, for a timeline that has failed after a skip.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Speed {
    Real,
    /// The run at the real speed has the same failure, but is too long to examine.
    Fast,
    /// The run at the real speed is too long for a verdict.
    FastUnconfirmed,
}

impl Speed {
    /// `None` stands for any other timeline.
    pub(super) fn timing(speed: Option<Self>) -> Timing {
        Timing { skips_time: speed != Some(Self::Real), ..Timing::default() }
    }

    /// The lines for the report of its failure.
    pub(super) fn note(speed: Option<Self>) -> &'static str {
        if speed == Some(Self::FastUnconfirmed) { OF_UNCONFIRMED_RUN } else { "" }
    }
}

/// Makes the run of `timeline` that counts.
pub(super) fn run(
    forked: &Forked,
    timeline: &CoreTimeline,
    context: &RunContext,
    inquiry: Inquiry,
) -> (RunReport, Course) {
    let known = forked.speed_of(timeline);
    let (report, course) = forked.run_in_fork(timeline, context, inquiry, Speed::timing(known));
    let is_in_doubt = |failure: &&Failure| {
        // These two move the test to processes.
        let ends_stage = failure.property == NEEDS_PROCESS || failure.category == Category::Hung;
        // No missed timeout excuses a use after free.
        known.is_none() && course.has_skipped_time && !ends_stage && course.free.is_none()
    };
    let Some(failure) = report.findings.first().filter(is_in_doubt) else { return (report, course) };

    let (real_report, real_course) = forked.inquire_with(timeline, inquiry, Speed::timing(Some(Speed::Real)));
    let is_confirmed = has_failure_like(&real_report.findings, failure);
    let is_too_long =
        real_report.findings.first().is_some_and(|it| it.property == NEEDS_PROCESS || work::is_used_up(it));
    let speed = if work::is_used_up(failure) {
        Speed::Real
    } else if is_confirmed && real_course.steps > 2 * course.steps {
        Speed::Fast
    } else if is_too_long && !course.ends_busy {
        // The threads of a stress test have stopped by its end. Those that have missed a timeout still compute.
        Speed::FastUnconfirmed
    } else {
        Speed::Real
    };

    forked.note_speed(timeline, speed);
    if speed != Speed::Real {
        return (report, course);
    }
    if !is_confirmed {
        Printer::of_run().print(StandardStream::Error, OF_DISCARDED_RUN.as_bytes());
    }
    (real_report, real_course)
}
