//! The run of one incarnation: a world with one node, which begins with a given disk.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::fs::OpenOptions;
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use sim_io::Category;
use sim_io::fs::Disks;
use sim_io::runtime::observer::RunContext;
use sim_io::runtime::time::sleep;
use sim_io::runtime::verdict::{Failure, NEEDS_PROCESS};
use sim_io::runtime::waiting_loops::FoundLoops;
use sim_io::runtime::{Handle, Options};
use sim_process::Activity;
use sim_runner::isolation::isolated;
use sim_runner::variables::TokioNode;
use sim_world::fs::{ChangeId, DiskCopy, follow_files};
use sim_world::moments::MomentKind;

use super::declaration::Declaration;
use super::program::{self, FOLDER, Note, Plan, Problem};
use super::recording::{NODE, Recorder, Recording, Stack};

/// A process writes its notes to this file, which is in memory and so has no crash points.
const NOTES_FILE: &str = "/dev/shm/sim-notes";

/// The time from a crash to the next start. A store may name its files by the second.
const DOWN: Duration = Duration::from_secs(1);
/// A stage that takes longer in virtual time hangs.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);
const LOOKS_EVERY: Duration = Duration::from_millis(20);

/// A process spins if it makes so many system calls without a note, a change of a file, or a byte read. To spin for all of [`PATIENCE`]
/// would take most of a minute in reality, so the node is paused for that time instead, which lets its own timeouts expire.
const CALLS_OF_SPIN: u64 = 10_000;
/// Reads no longer count once they have covered the disk so often, as those of a recovery that follows a cycle of pages.
const MOST_REREADS: u64 = 50;
/// It hangs if it spins again after so many pauses.
const MOST_PAUSES: u32 = 2;

/// Work is counted in units of about a microsecond in a debug build. `results/stores.md` has the times.
const COST_OF_TASK_NODE: u64 = 2_500;
const COST_OF_PROCESS: u64 = 15_000;
/// Only those of a process are counted.
const COST_OF_SYSTEM_CALL: u64 = 100;
const COST_OF_RECORD: u64 = 20;
/// Most steps of a task node switch between its threads, or make a system call. They take 95 µs in fjall and 170 µs in cacache.
const COST_OF_STEP: u64 = 120;
const COST_OF_POINT: u64 = 60;
/// The bytes of the disk are copied, hashed, and mostly read by the store.
const BYTES_PER_COST: u64 = 20;
/// A hang in real time takes the 20 s of the watchdog.
const COST_OF_HANG: u64 = 20_000_000;
/// A task node that hangs may have spun, and its system calls are not counted.
const COST_OF_SPIN: u64 = 1_000_000;

/// The work for a crash before its run: the copy of its disk, and the digest.
pub(super) fn cost_of_crash(disk: &DiskCopy) -> u64 {
    4 * COST_OF_POINT + disk.stored_bytes() / (4 * BYTES_PER_COST)
}

/// Why a run says nothing about its store.
pub(super) enum Obstacle {
    /// The text says what a task node cannot do.
    NeedsProcess(String),
    Other(String),
}

pub(super) struct Ran {
    pub(super) recording: Recording,
    pub(super) work: u64,
    pub(super) obstacle: Option<Obstacle>,
}

pub(super) struct Run<'a> {
    pub(super) declaration: &'a Arc<Declaration>,
    pub(super) node: TokioNode,
    pub(super) loops: &'a FoundLoops,
    pub(super) plan: &'a Plan,
    pub(super) start: Option<&'a Arc<DiskCopy>>,
    pub(super) wanted_stacks: &'a [ChangeId],
}

impl Run<'_> {
    pub(super) fn make(&self) -> Ran {
        self.loops.until_known(self.plan.seed, || isolated(|context| self.make_in(&context)))
    }

    fn make_in(&self, context: &RunContext) -> Ran {
        let options = Options {
            hold_per_million: 0,
            long_hold_per_million: 0,
            panic_ends_run: false,
            ..Options::default()
        };
        let mut world = context.world(self.plan.seed, options);
        let handle = world.handle();
        handle.use_waiting_loops(self.loops);

        let take_stack = if self.node == TokioNode::Task { stack_of_task } else { stack_of_process };
        let recording = Recording::new(self.plan.clone(), self.start.cloned());
        let recorder = Rc::new(Recorder::new(recording, self.wanted_stacks.to_vec(), take_stack));
        self.add_node(&handle, &recorder);

        // A reference begins later than the run that it is compared with, so that contents with the time differ.
        let begins = match self.start {
            Some(disk) => Duration::from_nanos(disk.time_ns) + DOWN,
            None if self.plan.is_reference => DOWN * (1 + self.plan.seed % 7) as u32,
            None => Duration::ZERO,
        };
        let calls = world.run(supervise(recorder.clone(), begins));

        let has_ended = recorder.0.borrow().has_ended;
        let mut recording = recorder.0.borrow_mut().recording.take().expect("only this takes it");
        let mut work = self.work(&handle, &recording, calls.unwrap_or_default());
        let refused = handle.calls_refused_to(NODE);
        drop(handle);

        let report = world.finish();
        let failures = report.findings.failures;
        work += COST_OF_STEP * report.steps;
        if failures.iter().any(|failure| failure.category == Category::Hung) {
            work += COST_OF_HANG;
        }
        if !has_ended {
            recording.problem.get_or_insert((recording.progress.stage, problem_of(&failures)));
        }
        if self.node == TokioNode::Task && matches!(recording.problem, Some((_, Problem::Hang))) {
            work += COST_OF_SPIN;
        }
        Ran { recording, work, obstacle: obstacle_of(&failures, &refused) }
    }

    fn add_node(&self, world: &Handle, recorder: &Rc<Recorder>) {
        let (declaration, plan, node) = (self.declaration.clone(), self.plan.clone(), self.node);
        let of_node = recorder.clone();
        let added = world
            .add_node("store", move || in_node(declaration.clone(), plan.clone(), node, of_node.clone()));
        assert_eq!(added, NODE);

        let disks = world.device::<Disks>();
        disks.configure(self.declaration.disk.clone());
        match self.start {
            Some(disk) => disk.install(world, NODE),
            None => disks.create_initial_folders(NODE, &[FOLDER]).expect("the disk is empty"),
        }
        follow_files(world, recorder.clone());
    }

    fn work(&self, world: &Handle, recording: &Recording, system_calls: u64) -> u64 {
        let of_node = if self.node == TokioNode::Task { COST_OF_TASK_NODE } else { COST_OF_PROCESS };
        of_node
            + COST_OF_SYSTEM_CALL * system_calls
            + COST_OF_RECORD * world.record_count()
            + COST_OF_POINT * recording.points.len() as u64
            + DiskCopy::of(world, NODE).stored_bytes() / BYTES_PER_COST
    }
}

/// Starts the node, and waits until its program has ended or hangs. Returns the number of its system calls.
async fn supervise(recorder: Rc<Recorder>, begins: Duration) -> u64 {
    let world = Handle::current();
    sleep(begins).await;
    recorder.0.borrow_mut().latest_note_ns = world.now_ns();
    world.boot(NODE);

    let is_over = || {
        let state = recorder.0.borrow();
        state.has_ended || Duration::from_nanos(world.now_ns() - state.latest_note_ns) > PATIENCE + DOWN
    };
    let mut headway = Headway::default();
    let mut pauses = 0;
    while !is_over() {
        sleep(LOOKS_EVERY).await;
        let signs_of_life = recorder.0.borrow().signs_of_life;
        if !headway.has_spun(&world, signs_of_life) {
            continue;
        }
        if pauses == MOST_PAUSES {
            break;
        }

        pauses += 1;
        world.pause(NODE);
        sleep(PATIENCE).await;
        world.resume(NODE);
        recorder.0.borrow_mut().latest_note_ns = world.now_ns();
    }
    Activity::of_run().calls
}

/// Tells a process that works from one that spins.
#[derive(Default)]
struct Headway {
    signs_of_life: u64,
    /// The bytes that it had read at its latest sign of life.
    read_at_sign: u64,
    /// Its system calls and bytes read when the current series of calls began.
    calls: u64,
    read_bytes: u64,
}

impl Headway {
    /// Whether a series of [`CALLS_OF_SPIN`] has ended in which it has not got on.
    fn has_spun(&mut self, world: &Handle, signs_of_life: u64) -> bool {
        let Activity { calls, read_bytes, .. } = Activity::of_run();
        if signs_of_life != self.signs_of_life {
            *self = Self { signs_of_life, read_at_sign: read_bytes, calls, read_bytes };
        }
        if calls - self.calls <= CALLS_OF_SPIN {
            return false;
        }

        let has_read = read_bytes > self.read_bytes;
        (self.calls, self.read_bytes) = (calls, read_bytes);
        !has_read || read_bytes - self.read_at_sign > MOST_REREADS * DiskCopy::of(world, NODE).stored_bytes()
    }
}

async fn in_node(declaration: Arc<Declaration>, plan: Plan, node: TokioNode, recorder: Rc<Recorder>) {
    if node == TokioNode::Task {
        let notes = Rc::new(move |note| recorder.hear(note));
        return crate::on_tokio_task(async move { program::run(&declaration, &plan, notes).await }).await;
    }

    let process = crate::on_tokio(async move {
        let file =
            OpenOptions::new().create(true).append(true).open(NOTES_FILE).expect("a node has that folder");
        let write = move |note| {
            let line = serde_json::to_string(&note).expect("a note is plain data") + "\n";
            (&file).write_all(line.as_bytes()).expect("the simulator takes the bytes");
        };
        program::run(&declaration, &plan, Rc::new(write)).await;
    });

    let listener = recorder.clone();
    let line = RefCell::new(Vec::new());
    let receive = move |bytes: &[u8]| {
        line.borrow_mut().extend_from_slice(bytes);
        if bytes.ends_with(b"\n") {
            listener.hear(serde_json::from_slice(&line.take()).expect("each write is one note"));
        }
    };
    let ending = match process.on_file_write(NOTES_FILE, receive).await {
        Ok(()) => "exited with status 0".to_owned(),
        Err(error) => error.to_string().lines().next().unwrap_or_default().to_owned(),
    };
    // The recorder ignores both if the program has come to its end.
    recorder.hear(Note::Fails(Problem::Death(ending)));
    recorder.hear(Note::Ends);
}

/// Of a program that has not come to its end.
fn problem_of(failures: &[Failure]) -> Problem {
    let crash = failures.iter().find(|failure| failure.category == Category::Crash);
    crash.map_or(Problem::Hang, |crash| Problem::Death(first_line(crash)))
}

fn obstacle_of(failures: &[Failure], refused: &[String]) -> Option<Obstacle> {
    if let Some(failure) = failures.iter().find(|failure| failure.property == NEEDS_PROCESS) {
        return Some(Obstacle::NeedsProcess(first_line(failure)));
    }
    if let Some(failure) = failures.iter().find(|failure| failure.category == Category::Undecided) {
        return Some(Obstacle::Other(format!("{}: {}", failure.property, failure.evidence)));
    }
    let text = || format!("the store makes system calls that are not simulated: {}", refused.join(", "));
    (!refused.is_empty()).then(|| Obstacle::Other(text()))
}

fn first_line(failure: &Failure) -> String {
    failure.evidence.lines().next().unwrap_or_default().to_owned()
}

fn stack_of_task(_: MomentKind) -> Option<Stack> {
    Some(Stack::OfTask(Backtrace::force_capture()))
}

fn stack_of_process(kind: MomentKind) -> Option<Stack> {
    #[cfg(nodes)]
    let callers = sim_process::inspect::Location::of_calling_thread().callers;
    #[cfg(not(nodes))]
    let callers = Vec::<sim_process::inspect::Caller>::new();

    // A store to a mapped file reaches the disk later, while its thread is in some other call.
    if kind == MomentKind::Write && !is_in_write(callers.iter().map(|caller| caller.function.as_str())) {
        return None;
    }

    let mut text = String::new();
    for (number, caller) in callers.iter().enumerate() {
        text += &format!("{number}: {}\n", caller.function);
        if !caller.file.is_empty() {
            text += &format!("at {}:{}:0\n", caller.file, caller.line);
        }
    }
    Some(Stack::OfProcess(text))
}

/// Whether a thread with these `functions`, the innermost first, is in a system call that writes to a file.
fn is_in_write<'a>(functions: impl Iterator<Item = &'a str>) -> bool {
    const WRITES: [&str; 5] = ["write", "copy_file_range", "sendfile", "splice", "fallocate"];
    let mut names = functions.filter_map(|function| function.rsplit("::").next());
    let call = names.find(|name| !name.is_empty() && !name.contains("syscall"));
    call.is_some_and(|call| WRITES.iter().any(|write| call.contains(write)))
}
