//! What one incarnation has done, with a copy of its disk at each crash point.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use sim_calls::parts::Step;
use sim_io::NodeId;
use sim_io::runtime::Handle;
use sim_world::fs::{ChangeId, DiskCopy, FileOperation, Follower};
use sim_world::moments::{MomentKind, path_pattern};

use super::contents::Contents;
use super::program::{Note, Plan, Problem, Stage};
use super::raft::Event;

/// The only node of each run.
pub(super) const NODE: NodeId = NodeId(1);

/// Of like operations within one stage, so many are crash points, and then only the 16th, the 32nd, and so on. A store may fill a file
/// with thousands of writes, and each point costs a copy of its unsynced bytes.
const DENSE_POINTS: u64 = 8;

/// How far an incarnation has come.
#[derive(Copy, Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Progress {
    pub(super) stage: Stage,
    pub(super) is_done: bool,
    /// The number of its [`Recording::events`].
    pub(super) events: usize,
}

impl Progress {
    pub(super) fn has_opened(self) -> bool {
        self.stage > Stage::Open || self.is_done
    }
}

pub(super) struct CrashPoint {
    pub(super) progress: Progress,
    /// Its place among the points of its stage.
    pub(super) number: u64,
    /// The one that it follows. `None` at the end of a stage.
    pub(super) operation: Option<FileOperation>,
    pub(super) disk: Arc<DiskCopy>,
}

/// A step that has begun.
pub(super) struct Taken {
    /// With the arguments that it has chosen.
    pub(super) step: Step,
    pub(super) is_done: bool,
}

pub(super) struct Recording {
    pub(super) plan: Plan,
    /// `None` for the first incarnation.
    pub(super) start: Option<Arc<DiskCopy>>,
    /// The first is that after `open`.
    pub(super) reads: Vec<Contents>,
    pub(super) steps: Vec<Taken>,
    pub(super) events: Vec<(Stage, Event)>,
    pub(super) progress: Progress,
    /// The first one.
    pub(super) problem: Option<(Stage, Problem)>,
    /// A write or sync has failed before that, so the store was right to give up.
    pub(super) has_disk_error: bool,
    pub(super) points: Vec<CrashPoint>,
    /// The file operations that are no crash points, for [`DENSE_POINTS`].
    pub(super) thinned: u64,
    /// Also those of a reference.
    pub(super) syncs: u64,
    /// The stacks of the changes that were asked for.
    pub(super) stacks: Vec<(ChangeId, Stack)>,
}

pub(super) enum Stack {
    /// It is resolved after the run, since that reads files.
    OfTask(Backtrace),
    /// In the form that std prints.
    OfProcess(String),
}

/// Returns the stack of the code that makes an operation of this kind now, if any code does.
pub(super) type TakeStack = fn(MomentKind) -> Option<Stack>;

impl Recording {
    pub(super) fn new(plan: Plan, start: Option<Arc<DiskCopy>>) -> Self {
        Self {
            plan,
            start,
            reads: Vec::new(),
            steps: Vec::new(),
            events: Vec::new(),
            progress: Progress::default(),
            problem: None,
            has_disk_error: false,
            points: Vec::new(),
            thinned: 0,
            syncs: 0,
            stacks: Vec::new(),
        }
    }

    /// The contents after all its steps, if it has steps and has come so far.
    pub(super) fn last_read(&self) -> Option<&Contents> {
        self.reads.get(1..)?.last()
    }

    /// Whether the file of the point `index` has been truncated and then written since its latest sync.
    pub(super) fn has_written_over_cut(&self, index: usize) -> bool {
        let Some(FileOperation { path, .. }) = &self.points[index].operation else { return false };
        let earlier = self.points[..index].iter().rev().filter_map(|point| point.operation.as_ref());
        earlier
            .filter(|operation| operation.path == *path)
            .map(|operation| operation.kind)
            .take_while(|kind| *kind != MomentKind::Synced)
            .skip_while(|kind| *kind != MomentKind::Write)
            .any(|kind| kind == MomentKind::Truncate)
    }

    /// Its problem, unless an error of the disk excuses that.
    pub(super) fn failure(&self) -> Option<&(Stage, Problem)> {
        self.problem
            .as_ref()
            .filter(|(_, problem)| !self.has_disk_error || matches!(problem, Problem::Invalid(_)))
    }
}

/// Hears the notes of the program and its file operations, in their order.
pub(super) struct Recorder(pub(super) RefCell<State>);

pub(super) struct State {
    /// It is taken at the end, so that the teardown adds nothing.
    pub(super) recording: Option<Recording>,
    pub(super) latest_note_ns: u64,
    /// The number of notes and file operations.
    pub(super) signs_of_life: u64,
    pub(super) has_ended: bool,
    has_begun: bool,
    /// The operations of this stage, by their kind and the pattern of their path.
    counts: BTreeMap<(MomentKind, String), u64>,
    /// The writes and syncs of this stage until one fails, with that one.
    until_error: Option<u32>,
    wanted_stacks: Vec<ChangeId>,
    take_stack: TakeStack,
}

impl Recorder {
    pub(super) fn new(recording: Recording, wanted_stacks: Vec<ChangeId>, take_stack: TakeStack) -> Self {
        Self(RefCell::new(State {
            recording: Some(recording),
            latest_note_ns: 0,
            signs_of_life: 0,
            has_ended: false,
            has_begun: false,
            counts: BTreeMap::new(),
            until_error: None,
            wanted_stacks,
            take_stack,
        }))
    }

    pub(super) fn hear(&self, note: Note) {
        let state = &mut *self.0.borrow_mut();
        let Some(recording) = state.recording.as_mut().filter(|_| !state.has_ended) else { return };
        let world = Handle::current();
        state.latest_note_ns = world.now_ns();
        state.signs_of_life += 1;

        let stage = recording.progress.stage;
        match note {
            Note::Begins(stage) => {
                state.has_begun = true;
                state.counts.clear();
                state.until_error = begin(recording, stage);
            }
            Note::Chose(arguments) => {
                if let Some(Taken { step: Step::Call(call), .. }) = recording.steps.last_mut() {
                    call.arguments = arguments;
                }
            }
            Note::Raft(event) => {
                recording.events.push((stage, event));
                recording.progress.events += 1;
            }
            Note::Read(contents) => recording.reads.push(contents),
            Note::Done => {
                recording.progress.is_done = true;
                if let Stage::Step(index) = stage {
                    recording.steps[index].is_done = true;
                }
                add_point(recording, &world, None);
            }
            Note::Fails(problem) => _ = recording.problem.get_or_insert((stage, problem)),
            Note::Ends => {
                state.has_ended = true;
                if !recording.progress.is_done {
                    add_point(recording, &world, None);
                }
            }
        }
    }
}

/// Returns the number of the write or sync that is to fail in `stage`.
fn begin(recording: &mut Recording, stage: Stage) -> Option<u32> {
    recording.progress = Progress { stage, is_done: false, ..recording.progress };
    let Stage::Step(index) = stage else { return None };

    let mut step = recording.plan.steps[index].clone();
    if let Step::Call(call) = &mut step {
        call.arguments.clear();
    }
    recording.steps.push(Taken { step, is_done: false });
    match recording.plan.steps[..index].last() {
        Some(Step::DiskError(number)) => Some(*number),
        _ => None,
    }
}

fn add_point(recording: &mut Recording, world: &Handle, operation: Option<FileOperation>) {
    let progress = recording.progress;
    if recording.plan.is_reference || recording.failure().is_some() || progress.stage == Stage::Read {
        return;
    }

    let earlier = recording.points.last().filter(|point| point.progress.stage == progress.stage);
    let number = earlier.map_or(0, |point| point.number + 1);
    recording.points.push(CrashPoint {
        progress,
        number,
        operation,
        disk: Arc::new(DiskCopy::of(world, NODE)),
    });
}

impl Follower for Recorder {
    fn fails(&self) -> bool {
        let state = &mut *self.0.borrow_mut();
        let Some((left, recording)) = state.until_error.take().zip(state.recording.as_mut()) else {
            return false;
        };
        state.until_error = Some(left - 1).filter(|left| *left > 0);
        recording.has_disk_error |= left == 1;
        left == 1
    }

    fn passed(&self, world: &Handle, operation: FileOperation) {
        let state = &mut *self.0.borrow_mut();
        let Some(recording) = state.recording.as_mut().filter(|_| state.has_begun && !state.has_ended) else {
            return;
        };
        state.signs_of_life += 1;
        if let Some(change) = operation.change.filter(|change| state.wanted_stacks.contains(change)) {
            recording.stacks.extend((state.take_stack)(operation.kind).map(|stack| (change, stack)));
        }
        recording.syncs += u64::from(operation.kind == MomentKind::Sync);

        let pattern = operation.path.as_deref().map(path_pattern).unwrap_or_default();
        let count = state.counts.entry((operation.kind, pattern)).or_default();
        *count += 1;
        if *count <= DENSE_POINTS || count.is_power_of_two() {
            add_point(recording, world, Some(operation));
        } else {
            recording.thinned += 1;
        }
    }
}
