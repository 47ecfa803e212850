//! Counts the crashes that seeds have tried and left out, and says whether that is enough for a pass.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use sim_calls::parts::{Coverage, Step, Stop};
use sim_io::runtime::words::{counted, escaped, grouped, listed};
use sim_runner::variables::TokioNode;

use super::crash::Crash;
use super::declaration::{Declaration, Survives};
use super::program::Stage;
use super::recording::Recording;

const SHOWN_CLASSES: usize = 5;

/// What a seed has done with a crash.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Result {
    Holds,
    /// No reference has its contents, and it breaks no rule.
    Unsure,
    Fails,
    /// An earlier one has the same disk and the same promises.
    Equal,
    /// The work was spent.
    Not,
}

#[derive(Copy, Clone, Default)]
struct Row {
    kills: u64,
    power_losses: u64,
    equal: u64,
    not_tried: u64,
}

#[derive(Default)]
pub(super) struct Tally {
    pub(super) seeds: u64,
    runs: u64,
    /// By the level of the crash, and the name of the row.
    rows: BTreeMap<(usize, String), Row>,
    /// The classes of first crashes, each with whether one was tried.
    classes: BTreeMap<String, bool>,
    /// The first crashes after the creation that were tried, and those of them that have failed.
    tried: u64,
    failed: u64,
    /// The crashes of all levels with [`Result::Unsure`].
    unsure: u64,
    thinned: u64,
    called: BTreeSet<String>,
    has_changed_contents: bool,
    has_changed_files: bool,
    has_disk_error: bool,
}

impl Tally {
    pub(super) fn note_run(&mut self, recording: &Recording) {
        self.runs += 1;
        self.thinned += recording.thinned;
        self.has_disk_error |= recording.has_disk_error;
        self.has_changed_contents |= recording.reads.iter().any(|read| *read != recording.reads[0]);
        self.has_changed_files |=
            recording.points.iter().any(|it| it.operation.is_some() && it.progress.stage > Stage::Open);
        // The check of statics calls each operation, but never crashes.
        for taken in recording.steps.iter().filter(|_| !recording.plan.is_reference) {
            if let Step::Call(call) = &taken.step {
                self.called.insert(call.operation.to_string());
            }
        }
    }

    pub(super) fn note(&mut self, crash: &Crash, level: usize, result: Result) {
        let is_power_loss = crash.stop() == Stop::PowerLoss;
        let is_in_open = crash.point().progress.stage == Stage::Open;
        let name = match level {
            0 => crash.stage_name(),
            _ if is_in_open => "a recovery",
            _ => "calls after a recovery",
        };
        let row = self.rows.entry((level.min(1), name.to_owned())).or_default();
        *match result {
            Result::Holds | Result::Unsure | Result::Fails if is_power_loss => &mut row.power_losses,
            Result::Holds | Result::Unsure | Result::Fails => &mut row.kills,
            Result::Equal => &mut row.equal,
            Result::Not => &mut row.not_tried,
        } += 1;
        self.unsure += u64::from(result == Result::Unsure);

        if level == 0 {
            let class = format!(
                "a {} in {name} after {}",
                if is_power_loss { "power loss" } else { "kill" },
                crash.place()
            );
            *self.classes.entry(class).or_default() |= result != Result::Not;
            self.tried +=
                u64::from(!is_in_open && matches!(result, Result::Holds | Result::Unsure | Result::Fails));
            self.failed += u64::from(!is_in_open && result == Result::Fails);
        }
    }

    pub(super) fn coverage(&self, declaration: &Declaration, node: TokioNode) -> Coverage {
        let mut gaps = Vec::new();
        if !self.has_changed_contents {
            gaps.push("no call has changed the contents of the store".to_owned());
        } else if !self.has_changed_files {
            gaps.push("no call has changed a file".to_owned());
        } else if self.tried == 0 {
            gaps.push("no crash point has been tried".to_owned());
        } else if 2 * self.failed > self.tried {
            gaps.push(format!(
                "known failures have hidden the result of {} of {} crash points",
                self.failed, self.tried
            ));
        }
        if declaration.has_disk_errors && !self.has_disk_error {
            gaps.push("no write or sync has failed, although the test asks for a failing disk".to_owned());
        }

        let never_run =
            declaration.operations.iter().filter(|it| self.seeds > 0 && !self.called.contains(it.name));
        let mut warnings =
            Vec::from_iter(never_run.map(|it| format!("warning: not covered: `{}` has never run", it.name)));
        if declaration.strongest_promise() == Survives::Nothing {
            warnings
                .push("warning: not covered: lost calls, since no operation promises anything".to_owned());
        }
        Coverage { summary: self.summary(declaration, node), obstacle: None, gaps, warnings }
    }

    fn summary(&self, declaration: &Declaration, node: TokioNode) -> String {
        let tried: u64 = self.rows.values().map(|row| row.kills + row.power_losses).sum();
        let mut text = format!(
            "{} in {} without a new failure ({}, as a {})\n",
            counted(tried, "crash point"),
            counted(self.seeds, "seed"),
            counted(self.runs, "run"),
            if node == TokioNode::Task { "task node" } else { "process" }
        );

        let width = self.rows.keys().map(|(_, name)| name.chars().count()).fold("crash in".len(), usize::max);
        let mut line = |name: &str, [kills, power_losses, equal, not_tried]: [String; 4]| {
            let _ = writeln!(
                text,
                "  {name:width$}  {kills:>7}  {power_losses:>12}  {equal:>13}  {not_tried:>9}"
            );
        };
        line("crash in", ["kills", "power losses", "same as tried", "not tried"].map(str::to_owned));
        for ((_, name), row) in &self.rows {
            line(name, [row.kills, row.power_losses, row.equal, row.not_tried].map(grouped));
        }

        if self.unsure > 0 {
            let _ = writeln!(
                text,
                "  not fully judged: the recoveries from {}, whose contents only `not_atomic` allows",
                counted(self.unsure, "crash point")
            );
        }
        for gap in self.left_out(declaration) {
            let _ = writeln!(text, "  not tried: {}", escaped(&gap));
        }
        text
    }

    fn left_out(&self, declaration: &Declaration) -> Vec<String> {
        let never = self.classes.iter().filter(|(_, was_tried)| !**was_tried).map(|(class, _)| class.clone());
        let has_power_losses = declaration.strongest_promise() == Survives::PowerLoss;
        let all = [
            (true, listed(never, SHOWN_CLASSES)),
            (
                self.thinned > 0,
                format!("{} within long series of like ones", counted(self.thinned, "file operation")),
            ),
            (!has_power_losses, "power losses, since no operation promises to survive one".to_owned()),
            (
                has_power_losses && declaration.disk.journalled,
                "other file systems than ext4 (`.posix()`)".to_owned(),
            ),
            (!declaration.has_disk_errors, "writes and syncs that fail (`.failing_disk()`)".to_owned()),
        ];
        all.into_iter().filter(|(applies, text)| *applies && !text.is_empty()).map(|(_, text)| text).collect()
    }
}
