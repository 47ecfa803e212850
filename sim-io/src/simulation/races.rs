//! Repeats a failing run to look at its threads.
//!
//! Not here: what is told of them (`story/race.rs`).

use std::sync::Arc;

use sim_runner::isolation::as_repeat;
use sim_runtime::verdict::{Failure, RunReport};

use super::fewer_holds::with_longest;
use super::{Core, CoreTimeline};
use crate::circumstances::Circumstances;
use crate::story::race::Race;
use crate::thread_log::{Focus, ThreadLog};

impl Core {
    /// `None` if the run does not repeat `report`.
    pub(super) fn find_race(
        &self,
        timeline: &CoreTimeline,
        report: &RunReport,
        focus: Focus,
        is_shrunk: bool,
    ) -> Option<Race> {
        let mut race = self.look_at(timeline, report, focus.clone())?;
        let chosen_calls = race.telling_calls();
        if chosen_calls.iter().any(|call| Some(*call) < focus.first_call) {
            race = self.look_at(timeline, report, Focus { chosen_calls, ..focus })?;
        }
        // With many holds, any change can hide the failure.
        if let Some(lasts) = race.long_hold().filter(|_| is_shrunk && race.shows_all_holds()) {
            let mut shorter = with_longest(timeline, (lasts.as_micros() as u64 / 2).max(1));
            Circumstances::change(&mut shorter.overrides, |it| {
                let pinned = it.lateness.iter_mut().flat_map(|lateness| &mut lateness.pinned);
                pinned.flat_map(|all| all.values_mut()).for_each(|delay| *delay = (lasts / 2).min(*delay));
            });
            let failure = |report: &RunReport| report.findings.first().map(Failure::fingerprint);
            race.needs_long_hold =
                as_repeat(|| self.record(&shorter, |run| failure(&run.report))) != failure(report);
        }
        Some(race)
    }

    fn look_at(&self, timeline: &CoreTimeline, report: &RunReport, focus: Focus) -> Option<Race> {
        let (mut looking, holds) = (self.clone(), focus.holds.end);
        looking
            .observers
            .push(Arc::new(move |_, world| _ = ThreadLog::of(&world.handle()).focus.set(focus.clone())));
        let (digest, steps) =
            as_repeat(|| looking.record(timeline, |run| (run.report.digest(), run.tape.contents.steps)));
        (digest == report.digest()).then_some(Race { steps, holds, needs_long_hold: false })
    }
}
