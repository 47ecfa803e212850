//! The crashes of a story.
//!
//! A story does not say at which file operation a crash comes, since an edit of the store moves those. It stands for all crash points of
//! the step before the crash, and for all their results.

use std::collections::BTreeSet;
use std::rc::Rc;

use sim_calls::parts::{Alarm, Attempt, Sequences, Step, Stop};

use super::crash::{Crash, Incarnation, Way};
use super::declaration::{Declaration, Survives};
use super::program::{Plan, Stage};
use super::story;
use super::tester::{Failed, HANDLE, Tester, Verdict};

/// The choice of a story that decides the order of tasks and threads, random bytes, and the results of power losses.
pub(super) const SCHEDULE: &str = "schedule";
pub(super) const SCHEDULES: u64 = 1_000;

/// While shrinking, a crash that is not the last is tried in so many ways. All of them would multiply the runs.
const WAYS_WHILE_SHRINKING: usize = 2;

/// Each incarnation has other random bytes, as a real one does.
pub(super) fn seed_of_run(schedule: u64, depth: usize) -> u64 {
    schedule + SCHEDULES * depth as u64
}

/// The crashes with which an alarm was last raised. A replay tries them first.
pub(super) struct Hint {
    alarm: Alarm,
    /// The name of its stage, the number of its point there, and its way.
    crashes: Vec<(String, u64, Way)>,
}

impl Hint {
    pub(super) fn of(failed: &Failed) -> Self {
        let crashes =
            failed.incarnation.parts().into_iter().filter_map(|part| part.crash).map(Self::key).collect();
        Self { alarm: failed.alarm.clone(), crashes }
    }

    fn key(crash: &Crash) -> (String, u64, Way) {
        (crash.stage_name().to_owned(), crash.point().number, crash.way)
    }
}

/// The steps of one incarnation.
#[derive(Default)]
struct Section {
    steps: Vec<Step>,
    /// Its stop comes within the close, or after it.
    closes: bool,
    stop: Option<Stop>,
}

/// Returns the schedule too. The shrinker tries steps that mean nothing here, which are left out unless this `is_strict`.
fn sections(
    declaration: &Declaration,
    steps: &[Step],
    is_strict: bool,
) -> Result<(u64, Vec<Section>), String> {
    let mut schedule = 1;
    let mut sections = vec![Section::default()];
    for step in steps {
        let section = sections.last_mut().expect("it is not empty");
        match step {
            Step::Choose { name, value } if name == SCHEDULE => {
                let number = value.parse().ok().filter(|number| (1..=SCHEDULES).contains(number));
                schedule =
                    number.ok_or_else(|| format!("invalid step `{step}`: expected 1 to {SCHEDULES}"))?;
            }
            Step::Call(call)
                if call.handle.to_string() != HANDLE || declaration.operation(&call.operation).is_none() =>
            {
                return Err(format!("invalid step `{step}`: the store has no such operation"));
            }
            Step::Call(_) | Step::Wait(_) | Step::DiskError(_) if section.closes && is_strict => {
                return Err(format!(
                    "invalid step `{step}`: expected `start again` or a crash after `close`"
                ));
            }
            Step::Call(_) | Step::Wait(_) | Step::DiskError(_) => {
                section.closes = false;
                section.steps.push(step.clone());
            }
            Step::Close => section.closes = true,
            Step::Stop(stop) => {
                section.closes |= *stop == Stop::Exit;
                section.stop = Some(*stop);
                sections.push(Section::default());
            }
            _ if is_strict => return Err(format!("invalid step `{step}`: expected a step of a store")),
            _ => {}
        }
    }
    Ok((schedule, sections))
}

/// With `shows_code`, the story of a failure names the lines that have made its changes, which takes further runs.
pub(super) fn run(tester: &mut Tester, steps: &[Step], wants: Option<&Alarm>, shows_code: bool) -> Attempt {
    let (schedule, sections) = match sections(&tester.declaration, steps, wants.is_none()) {
        Ok(parsed) => parsed,
        Err(error) => return Attempt { alarm: Some(Alarm::invalid(error)), ..Attempt::default() },
    };

    let stops = Vec::from_iter(sections.iter().filter_map(|section| section.stop));
    let mut replay = Replay { tester, schedule, sections, wants, is_shrinking: !shows_code, deepest: None };
    match replay.follow(None, 0) {
        Some(failed) => {
            let tester = replay.tester;
            tester.hints.retain(|hint| !hint.alarm.is_like(&failed.alarm));
            tester.hints.push(Hint::of(&failed));
            story::of_failure(tester, &failed, schedule, shows_code)
        }
        None => {
            let reached = replay.deepest.as_ref().map_or(0, |(depth, _)| *depth);
            if let Some(stop) = replay.sections[reached].stop.filter(|_| wants.is_none()) {
                let text = format!("the store does not come to the step `{}` of the story", Step::Stop(stop));
                replay.tester.obstacle.get_or_insert(text);
            }
            replay
                .deepest
                .map(|(_, last)| story::of_pass(&replay.tester.declaration, &last, &stops, schedule))
                .unwrap_or_default()
        }
    }
}

struct Replay<'a> {
    tester: &'a mut Tester,
    schedule: u64,
    sections: Vec<Section>,
    wants: Option<&'a Alarm>,
    /// It then gives up when the work for shrinking is spent.
    is_shrinking: bool,
    /// The story of a pass is that of this incarnation.
    deepest: Option<(usize, Rc<Incarnation>)>,
}

impl Replay<'_> {
    fn follow(&mut self, after: Option<&Crash>, depth: usize) -> Option<Failed> {
        if self.is_shrinking && self.wants.is_some_and(|alarm| !self.tester.may_shrink(alarm)) {
            return None;
        }

        let is_last = depth + 1 == self.sections.len();
        let steps = self.sections[depth].steps.clone();
        // As in a search.
        let has_last_read =
            depth > 0 || is_last || self.tester.declaration.promise_of_close() == Survives::Nothing;
        let plan = Plan {
            steps,
            draws: None,
            seed: seed_of_run(self.schedule, depth),
            is_reference: false,
            has_last_read,
        };
        let disk = after.map(|crash| self.tester.power_losses.disk_after(crash).0);
        let (incarnation, _) = self.tester.start(after.zip(disk.as_ref()), &plan, !is_last);

        match self.tester.judge(&incarnation) {
            Verdict::Fails(failed) if self.wants.is_none_or(|alarm| alarm.is_like(&failed.alarm)) => {
                return Some(failed);
            }
            Verdict::Unknown => return None,
            _ => {}
        }
        if self.deepest.as_ref().is_none_or(|(deepest, _)| *deepest < depth) {
            self.deepest = Some((depth, incarnation.clone()));
        }
        self.crashes(&incarnation, depth).iter().find_map(|crash| self.follow(Some(crash), depth + 1))
    }

    /// Those that the section at `depth` allows, each disk once, and the likeliest first.
    fn crashes(&self, incarnation: &Rc<Incarnation>, depth: usize) -> Vec<Crash> {
        let Section { steps, closes, stop: Some(stop) } = &self.sections[depth] else { return Vec::new() };
        let stage = match steps.len().checked_sub(1) {
            _ if *closes => Stage::Close,
            Some(last) => Stage::Step(last),
            None => Stage::Open,
        };

        // A store that gives up at an error of the disk is dropped, so the crash comes there in place of any later step.
        let recording = &incarnation.recording;
        let has_given_up =
            recording.has_disk_error && recording.problem.as_ref().is_some_and(|(at, _)| *at <= stage);
        let stages = [stage, if has_given_up { Stage::Close } else { stage }];

        let mut crashes =
            incarnation.crashes((*stop == Stop::PowerLoss).then_some(&self.tester.power_losses));
        crashes.retain(|crash| stages.contains(&crash.point().progress.stage));
        crashes.retain(|crash| match stop {
            Stop::Exit if has_given_up => crash.way == Way::Kill && crash.point().operation.is_none(),
            Stop::Exit => crash.stop() == Stop::Exit,
            Stop::Kill => crash.way == Way::Kill,
            // One that finds nothing unsynced is a kill.
            Stop::PowerLoss => crash.way != Way::Kill || crash.point().disk.unsynced() == (false, false),
        });

        let hint =
            self.tester.hints.iter().find(|hint| self.wants.is_some_and(|alarm| alarm.is_like(&hint.alarm)));
        let is_hinted = |crash: &Crash| hint.is_some_and(|hint| hint.crashes.contains(&Hint::key(crash)));
        crashes.sort_by_cached_key(|crash| (!is_hinted(crash), crash.point().operation.is_some()));

        let is_last = depth + 2 == self.sections.len();
        let mut seen = BTreeSet::new();
        crashes.retain(|crash| {
            let disk = self.tester.power_losses.disk_after(crash).0;
            let unsynced = if is_last { 0 } else { disk.digest_of_unsynced() };
            seen.insert(super::digest((disk.digest(), unsynced, crash.point().progress)))
        });
        if self.wants.is_some() && !is_last {
            crashes.truncate(WAYS_WHILE_SHRINKING);
        }
        crashes
    }
}
