//! The ways to crash at a point, and the incarnations that follow each other.

use std::rc::Rc;
use std::sync::Arc;

use sim_calls::parts::{Step, Stop};
use sim_io::fs::DiskConfig;
use sim_io::runtime::condition::Override;
use sim_io::runtime::rng::mix;
use sim_io::runtime::{Options, World};
use sim_world::fs::{DiskCopy, LostChange, WorstCase};
use sim_world::moments::{MomentAim, MomentKind, path_pattern};

use super::program::Stage;
use super::recording::{CrashPoint, Progress, Recording};

/// The power losses with drawn results at each point. Most is unsynced when a sync begins, so that point gets more.
const DRAWS: u64 = 1;
const DRAWS_AT_SYNC: u64 = 6;

/// What a crash leaves of the disk.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Way {
    Kill,
    Worst(WorstCase),
    /// A truncation is lost, and the writes after it are kept. The old tail of the file then follows new data. ext4 rules this out.
    CutLost,
    Drawn(u64),
}

/// One run of the store, and how it came to its disk.
pub(super) struct Incarnation {
    /// `None` for the first.
    pub(super) after: Option<Crash>,
    pub(super) recording: Rc<Recording>,
}

#[derive(Clone)]
pub(super) struct Crash {
    pub(super) of: Rc<Incarnation>,
    point: usize,
    pub(super) way: Way,
}

/// An incarnation as far as it has come before its crash.
#[derive(Copy, Clone)]
pub(super) struct Part<'a> {
    pub(super) recording: &'a Recording,
    /// `None` for the last.
    pub(super) crash: Option<&'a Crash>,
}

impl Part<'_> {
    pub(super) fn progress(&self) -> Progress {
        self.crash.map_or(self.recording.progress, |crash| crash.point().progress)
    }

    /// The steps that have begun, each with whether it is done.
    pub(super) fn steps(&self) -> impl Iterator<Item = (&Step, bool)> {
        let Progress { stage, is_done, .. } = self.progress();
        let begun = self
            .recording
            .steps
            .iter()
            .enumerate()
            .take_while(move |(index, _)| Stage::Step(*index) <= stage);
        begun.map(move |(index, taken)| {
            (&taken.step, taken.is_done && (Stage::Step(index) < stage || is_done))
        })
    }

    pub(super) fn has_calls(&self) -> bool {
        self.steps().any(|(step, _)| matches!(step, Step::Call(_)))
    }
}

impl Incarnation {
    /// It and those before it, the first one first.
    pub(super) fn parts(&self) -> Vec<Part<'_>> {
        let mut parts = vec![Part { recording: &self.recording, crash: None }];
        let mut after = &self.after;
        while let Some(crash) = after {
            parts.push(Part { recording: &crash.of.recording, crash: Some(crash) });
            after = &crash.of.after;
        }
        parts.reverse();
        parts
    }

    /// A power loss that finds nothing unsynced is left out: it leaves what a kill does, and fewer calls must survive it.
    pub(super) fn crashes(self: &Rc<Self>, power_losses: Option<&PowerLosses>) -> Vec<Crash> {
        let mut crashes = Vec::new();
        for (index, point) in self.recording.points.iter().enumerate() {
            let mut ways = vec![Way::Kill];
            let unsynced = point.disk.unsynced();
            if let Some(PowerLosses { config, .. }) = power_losses.filter(|_| unsynced != (false, false)) {
                let is_at_sync = point.operation.as_ref().is_some_and(|it| it.kind == MomentKind::Sync);
                ways.extend(WorstCase::possible(unsynced).map(Way::Worst));
                ways.extend((0..if is_at_sync { DRAWS_AT_SYNC } else { DRAWS }).map(Way::Drawn));
                if is_at_sync && !config.journalled && self.recording.has_written_over_cut(index) {
                    ways.push(Way::CutLost);
                }
            }
            crashes.extend(ways.into_iter().map(|way| Crash { of: self.clone(), point: index, way }));
        }
        crashes
    }
}

impl Crash {
    pub(super) fn point(&self) -> &CrashPoint {
        &self.of.recording.points[self.point]
    }

    /// Tells it from the other crashes of its incarnation.
    pub(super) fn identity(&self) -> (usize, String) {
        (self.point, format!("{:?}", self.way))
    }

    pub(super) fn stop(&self) -> Stop {
        match (self.way, self.point().progress) {
            (Way::Kill, Progress { stage: Stage::Close, is_done: true, .. }) => Stop::Exit,
            (Way::Kill, _) => Stop::Kill,
            _ => Stop::PowerLoss,
        }
    }

    /// Whether no call has begun before it, in any incarnation.
    pub(super) fn is_in_creation(&self) -> bool {
        let has_calls = Part { recording: &self.of.recording, crash: Some(self) }.has_calls();
        !has_calls && self.stop() != Stop::Exit && self.of.after.as_ref().is_none_or(Self::is_in_creation)
    }

    /// The operation of the step in which it comes, or a word for another stage.
    pub(super) fn stage_name(&self) -> &str {
        match self.point().progress.stage {
            Stage::Open if self.of.after.is_none() => "creation",
            Stage::Open => "recovery",
            Stage::Step(index) => match &self.of.recording.steps[index].step {
                Step::Call(call) => &call.operation,
                _ => "wait",
            },
            Stage::Read | Stage::Close => "close",
        }
    }

    /// The operation of the step before that one, if it is a call.
    pub(super) fn earlier_call(&self) -> Option<&str> {
        let Stage::Step(index) = self.point().progress.stage else { return None };
        match &self.of.recording.steps[..index].last()?.step {
            Step::Call(call) => Some(&call.operation),
            _ => None,
        }
    }

    pub(super) fn as_kill(&self) -> Self {
        Self { way: Way::Kill, ..self.clone() }
    }

    pub(super) fn as_worst_power_loss(&self) -> Self {
        Self { way: Way::Worst(WorstCase::AllLost), ..self.clone() }
    }

    /// As in "a write to /data/log-#". Points with the same text are alike.
    pub(super) fn place(&self) -> String {
        let Some(operation) = &self.point().operation else { return "its end".to_owned() };
        let object =
            operation.path.as_deref().map_or_else(|| "a file without a name".to_owned(), path_pattern);
        // The crate `tempfile` gives its files random names.
        let object = object
            .split_once("/.tmp")
            .map_or_else(|| object.clone(), |(folder, _)| format!("{folder}/.tmp*"));
        MomentAim { kind: operation.kind, nth: 1, object: &object }.to_string()
    }
}

/// Draws the results of power losses. A world has the conditions for that, and these never run.
pub(super) struct PowerLosses {
    config: DiskConfig,
    usual: World,
    data_lost: World,
    all_lost: World,
    cut_lost: World,
}

impl PowerLosses {
    pub(super) fn new(config: DiskConfig) -> Self {
        let world = |overrides: &[Override]| {
            World::new(1, Options { overrides: overrides.to_vec(), ..Options::default() })
        };
        Self {
            config,
            usual: world(&[]),
            data_lost: world(&WorstCase::DataLost.overrides(0)),
            all_lost: world(&WorstCase::AllLost.overrides(0)),
            cut_lost: world(&WorstCase::overrides_of_lost_lengths()),
        }
    }

    /// The disk that `crash` leaves, and the changes that it has undone.
    pub(super) fn disk_after(&self, crash: &Crash) -> (Arc<DiskCopy>, Vec<LostChange>) {
        let point = crash.point();
        let (world, draw) = match crash.way {
            Way::Kill => return (point.disk.clone(), Vec::new()),
            Way::Worst(WorstCase::DataLost) => (&self.data_lost, 0),
            Way::Worst(WorstCase::AllLost) => (&self.all_lost, 0),
            Way::CutLost => (&self.cut_lost, 0),
            Way::Drawn(draw) => (&self.usual, draw),
        };
        // The key has no number of a call, so that shrinking keeps the result.
        let key = mix(mix(crash.of.recording.plan.seed, point.number), draw);
        let (disk, lost) = point.disk.after_power_loss(&world.handle(), key, &self.config);
        (Arc::new(disk), lost)
    }
}
