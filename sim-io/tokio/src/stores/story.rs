//! The story of some incarnations: their steps, where each crash came, what it undid, and what the store then showed.

use std::collections::BTreeMap;

use sim_calls::parts::{Attempt, Line, Step, Stop};
use sim_io::runtime::frames::Frames;
use sim_runner::callers::in_backtrace;
use sim_world::fs::{ChangeId, FileOperation};
use sim_world::moments::MomentAim;

use super::crash::{Crash, Incarnation, Part};
use super::declaration::Declaration;
use super::losses::{self, Loss};
use super::program::Stage;
use super::raft::Event;
use super::recording::Stack;
use super::replay::SCHEDULE;
use super::tester::{Failed, Tester};

const SHOWN_LOSSES: usize = 4;

pub(super) fn of_failure(tester: &mut Tester, failed: &Failed, schedule: u64, shows_code: bool) -> Attempt {
    let parts = failed.incarnation.parts();
    let losses =
        parts.iter().map(|part| part.crash.map(|crash| losses::of_crash(&tester.power_losses, crash)));
    let losses = Vec::from_iter(losses.map(Option::unwrap_or_default));
    let code = if shows_code { code_of(tester, &parts, &losses) } else { BTreeMap::new() };

    let teller = Teller { declaration: &tester.declaration, stops: &[], code, lines: Vec::new() };
    let story = teller.tell(&parts, &losses, schedule, Some(failed.breach.stage));
    Attempt { story, alarm: Some(failed.alarm.clone()), output: Vec::new() }
}

/// `stops` are those of the replayed story.
pub(super) fn of_pass(
    declaration: &Declaration,
    last: &Incarnation,
    stops: &[Stop],
    schedule: u64,
) -> Attempt {
    let teller = Teller { declaration, stops, code: BTreeMap::new(), lines: Vec::new() };
    Attempt { story: teller.tell(&last.parts(), &[], schedule, None), ..Attempt::default() }
}

/// Runs the incarnations again, to find the code of the changes that the story names. A power loss may undo one of an earlier incarnation.
fn code_of(
    tester: &mut Tester,
    parts: &[Part<'_>],
    losses: &[Vec<Loss>],
) -> BTreeMap<(usize, ChangeId), String> {
    let lost = losses.iter().flat_map(|losses| losses.iter().take(SHOWN_LOSSES)).map(|loss| loss.change.id);
    let at_crashes = parts.iter().filter_map(|part| part.crash?.point().operation.as_ref()?.change);
    let wanted = Vec::from_iter(lost.chain(at_crashes));

    let mut code = BTreeMap::new();
    for (depth, Part { recording, .. }) in parts.iter().enumerate().filter(|(_, part)| part.crash.is_some()) {
        if wanted.is_empty() {
            break;
        }
        let stacks = tester.run(&recording.plan, recording.start.as_ref(), &wanted).stacks;
        code.extend(stacks.into_iter().filter_map(|(id, stack)| Some(((depth, id), line_of(stack)?))));
    }
    code
}

/// The innermost function of the user, after the line of a dependency that it has called.
fn line_of(stack: Stack) -> Option<String> {
    let text = match stack {
        Stack::OfTask(backtrace) => backtrace.to_string(),
        Stack::OfProcess(text) => text,
    };
    // Without debug information, these pass for the user's code.
    let is_wrapper = |name: &String| {
        ["rustix::", "nix::", "memmap2::", "fs4::", "fs_err::"].iter().any(|it| name.starts_with(it))
    };
    let caller =
        in_backtrace(&text).into_iter().find(|caller| !caller.function.as_ref().is_some_and(is_wrapper))?;
    Some(match Frames::parse_without_libc(&text).dependency_line() {
        Some(line) => format!("{line}, called by {caller}"),
        None => caller.to_string(),
    })
}

struct Teller<'a> {
    declaration: &'a Declaration,
    /// They are told in place of those of the crashes. A power loss that finds nothing unsynced is run as a kill, but a pass is one of
    /// all crashes that the story stands for.
    stops: &'a [Stop],
    /// By the incarnation that has made the change.
    code: BTreeMap<(usize, ChangeId), String>,
    lines: Vec<Line>,
}

impl Teller<'_> {
    /// The last incarnation is told up to the stage in which it has `failed`.
    fn tell(
        mut self,
        parts: &[Part<'_>],
        losses: &[Vec<Loss>],
        schedule: u64,
        failed: Option<Stage>,
    ) -> Vec<Line> {
        if schedule != 1 {
            self.add(
                Some(Step::Choose { name: SCHEDULE.into(), value: schedule.to_string() }),
                String::new(),
            );
        }

        for (depth, part) in parts.iter().enumerate() {
            let end = part.crash.map_or(failed.unwrap_or(Stage::Read), |crash| crash.point().progress.stage);
            if depth > 0 {
                self.tell_open(part);
            }
            self.tell_steps(part, end);
            match (part.crash, part.recording.last_read()) {
                (Some(crash), _) => {
                    self.tell_crash(crash, depth, losses.get(depth).map_or(&[], Vec::as_slice))
                }
                (None, Some(contents)) if end == Stage::Read => {
                    self.add(None, format!("the store has {contents}"))
                }
                (None, _) => {}
            }
        }
        self.lines
    }

    fn tell_open(&mut self, part: &Part<'_>) {
        match (part.recording.reads.first().filter(|_| part.progress().has_opened()), part.crash) {
            (Some(contents), _) => self.add(None, format!("the store opens, and has {contents}")),
            (None, Some(_)) => {}
            (None, None) => self.add(None, "the store does not open".to_owned()),
        }
    }

    fn tell_steps(&mut self, part: &Part<'_>, end: Stage) {
        let events = &part.recording.events[..part.progress().events];
        for (index, (step, is_done)) in
            part.steps().enumerate().take_while(|(index, _)| Stage::Step(*index) <= end)
        {
            let mut remarks = Vec::new();
            for (_, event) in events.iter().filter(|(stage, _)| *stage == Stage::Step(index)) {
                if let Event::Begins(change) = event {
                    remarks.push(change.to_string());
                }
            }
            let has_failed =
                part.recording.problem.as_ref().is_some_and(|(stage, _)| *stage == Stage::Step(index));
            if !is_done {
                remarks.push(
                    if has_failed && part.progress().stage > Stage::Step(index) {
                        "fails"
                    } else {
                        "does not return"
                    }
                    .to_owned(),
                );
            }

            let operation =
                if let Step::Call(call) = step { self.declaration.operation(&call.operation) } else { None };
            let place = operation.and_then(|operation| operation.place);
            self.lines.push(Line {
                step: Some(step.clone()),
                remark: remarks.join("; "),
                place,
                ..Line::default()
            });
        }
        if end == Stage::Close {
            self.add(Some(Step::Close), String::new());
        }
    }

    fn tell_crash(&mut self, crash: &Crash, depth: usize, losses: &[Loss]) {
        let point = crash.point();
        let stage = match point.progress.stage {
            Stage::Open => format!("the {}", crash.stage_name()),
            Stage::Step(index) => match &crash.of.recording.steps[index].step {
                Step::Call(call) => call.id.to_string(),
                _ => "the wait".to_owned(),
            },
            Stage::Read | Stage::Close => "the close".to_owned(),
        };
        let stop = self.stops.get(depth).copied().unwrap_or(crash.stop());
        let remark = match &point.operation {
            _ if stop == Stop::Exit => String::new(),
            None => format!("after {stage}"),
            Some(operation) => {
                let when = if point.progress.is_done { "in the background of" } else { "within" };
                format!("{when} {stage}, after {}{}", in_words(operation), self.by(depth, operation.change))
            }
        };
        self.add(Some(Step::Stop(stop)), remark);

        for loss in losses.iter().take(SHOWN_LOSSES) {
            self.add(None, format!("{loss}{}", self.by(depth, Some(loss.change.id))));
        }
        if losses.len() > SHOWN_LOSSES {
            self.add(
                None,
                format!("not synced, and lost wholly or in part: {} more", losses.len() - SHOWN_LOSSES),
            );
        }
    }

    /// The code of a change that the incarnation at `depth` has made, or an earlier one.
    fn by(&self, depth: usize, change: Option<ChangeId>) -> String {
        let code = change.and_then(|id| (0..=depth).rev().find_map(|depth| self.code.get(&(depth, id))));
        code.map(|code| format!(", by {code}")).unwrap_or_default()
    }

    fn add(&mut self, step: Option<Step>, remark: String) {
        self.lines.push(Line { step, remark, ..Line::default() });
    }
}

fn in_words(FileOperation { kind, path, bytes, .. }: &FileOperation) -> String {
    let path =
        path.as_ref().map_or_else(|| "a file without a name".to_owned(), |path| path.display().to_string());
    let object = bytes.as_ref().map_or_else(|| path.clone(), |bytes| format!("bytes {bytes:?} of {path}"));
    MomentAim { kind: *kind, nth: 1, object: &object }.to_string()
}
