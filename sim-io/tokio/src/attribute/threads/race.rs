//! Finds the step of the threads that makes a failure certain, and where each thread stands there.
//!
//! A run has a thousand switches, of which a failure needs two or three. To remove the others one by one would move all later ones.

use sim_process::task::threads::{Continuation, Inquiry, Moment};
use sim_runner::certainty::{Trials, decisive_step, has_failure_like};

use super::{Failed, Forked, STEPS_OF_START, text};

struct Continuations<'a> {
    forked: &'a Forked,
    failed: &'a Failed,
}

impl Trials for Continuations<'_> {
    fn last_step(&self) -> u64 {
        self.failed.course.steps
    }

    fn usual_cost(&self) -> u64 {
        STEPS_OF_START + self.failed.course.steps
    }

    fn try_out(&self, steps: u64, number: u64) -> (bool, u64) {
        let inquiry = Inquiry { continuation: Some(Continuation { steps, number }), stacks: None };
        let (report, course) = self.forked.inquire(&self.failed.timeline, inquiry);
        let wanted = self.failed.report.findings.first();
        (wanted.is_some_and(|it| has_failure_like(&report.findings, it)), STEPS_OF_START + course.steps)
    }
}

/// The lines for the report. `None` if no step decides the failure.
pub(super) fn find(forked: &Forked, failed: &Failed) -> Option<String> {
    let rise = decisive_step(&Continuations { forked, failed })?;
    let inquiry = Inquiry { continuation: None, stacks: Some(Moment::Step(rise.after.steps)) };
    text::of_race(rise, &forked.inquire(&failed.timeline, inquiry).1.stands)
}
