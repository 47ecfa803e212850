//! Repeats a failing run to look at its threads.
//!
//! Not here: what is told of them (`Race`).

use sim_io::simulation::{Core, CoreTimeline};
use sim_io::story::TimelineEntries;
use sim_runner::isolation::as_repeat;
use sim_runtime::verdict::{Failure, RunReport};
use sim_world::circumstances::Circumstances;
use sim_world::thread_log::{Focus, ThreadLog};

use super::Race;
use crate::fewer_holds::with_longest;

/// The lines that tell the race behind the failure in `report`. Empty if there is nothing to tell.
pub(crate) fn explain_race(
    core: &Core,
    timeline: &CoreTimeline,
    report: &RunReport,
    focus: Focus,
    is_shrunk: bool,
    entries: &TimelineEntries,
) -> Vec<String> {
    find_race(core, timeline, report, focus, is_shrunk).map(|race| race.lines(entries)).unwrap_or_default()
}

/// `None` if the run does not repeat `report`.
pub(crate) fn find_race(
    core: &Core,
    timeline: &CoreTimeline,
    report: &RunReport,
    focus: Focus,
    is_shrunk: bool,
) -> Option<Race> {
    let mut race = look_at(core, timeline, report, focus.clone())?;
    let chosen_calls = race.telling_calls();
    if chosen_calls.iter().any(|call| Some(*call) < focus.first_call) {
        race = look_at(core, timeline, report, Focus { chosen_calls, ..focus })?;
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
            as_repeat(|| core.record(&shorter, |run| failure(&run.report))) != failure(report);
    }
    Some(race)
}

fn look_at(core: &Core, timeline: &CoreTimeline, report: &RunReport, focus: Focus) -> Option<Race> {
    let holds = focus.holds.end;
    let looking =
        core.with_observer(move |world| _ = ThreadLog::of(&world.handle()).focus.set(focus.clone()));
    let (digest, steps) =
        as_repeat(|| looking.record(timeline, |run| (run.report.digest(), run.tape.contents.steps)));
    (digest == report.digest()).then_some(Race { steps, holds, needs_long_hold: false })
}
