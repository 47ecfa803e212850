//! Where the threads and tasks of a node stand, for the report of a race or a hang.
//!
//! Invariant: a run that takes stacks has the steps of one that does not. So it shows a hang that only one order of threads has, which
//! an examined run (`waits` in crate `sim-runtime`) would miss. In return it tests no cause.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;
use sim_runtime::external::without_watchdog;
use sim_runtime::frames::{Call, DROP, Frames, Owner};
use sim_runtime::work;

use super::Moment;
use crate::task::thread::TaskThread;

/// A poll of a `select!` stores several wakers. One of a large `join_all` stores thousands.
const MOST_WAITS_OF_POLL: usize = 4;
/// To name the frames of a stack takes about a millisecond.
const MOST_STACKS: usize = 200;

/// A function of the program or of a dependency.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Frame {
    /// Its path.
    pub function: String,
    /// Its file and its line, if the build has them.
    pub place: Option<String>,
    /// Otherwise it is of a dependency, or its file is not known.
    pub is_of_program: bool,
}

/// A stack, with the innermost frame first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Stand {
    /// Of a thread.
    Thread {
        /// They count from 1, in the order of their starts. That of the simulation has 0.
        number: usize,
        /// The name that the program has given it.
        name: Option<String>,
        /// Otherwise it waits.
        is_ready: bool,
        /// It would run next.
        is_next: bool,
        /// That of its next atomic operation, or 0.
        address: u64,
        /// Its stack.
        frames: Vec<Frame>,
    },
    /// At which a task that has not ended has stored its waker, in the latest poll that has stored one.
    Wait {
        /// Otherwise it is a spawned task.
        is_of_main: bool,
        /// Its stack.
        frames: Vec<Frame>,
    },
}

#[derive(Default)]
struct Waits {
    stacks: Vec<Backtrace>,
    /// The stacks are of an earlier poll.
    are_old: bool,
    is_running: bool,
}

thread_local! {
    /// The task that this thread polls, if waits are noted.
    static POLLED: Cell<Option<usize>> = const { Cell::new(None) };
}

pub(super) struct Stacks {
    wanted: Option<Moment>,
    /// The thread that is resumed next only takes its stack.
    is_asking: Cell<bool>,
    /// With the name of that thread.
    answer: RefCell<Option<(Option<String>, Backtrace)>>,
    /// By the name of a task.
    waits: RefCell<OrderedMap<usize, Waits>>,
}

impl Stacks {
    pub(super) fn new(wanted: Option<Moment>) -> Self {
        Self { wanted, is_asking: Cell::new(false), answer: RefCell::new(None), waits: RefCell::default() }
    }

    /// A run that has used up its work would take too long to repeat.
    pub(super) fn is_due_at_end(&self) -> bool {
        match self.wanted {
            Some(Moment::End) => true,
            Some(Moment::EndOfWork) => work::must_wait(),
            Some(Moment::Step(_) | Moment::UseAfterFree { .. }) | None => false,
        }
    }

    /// Returns the task within whose poll this one begins.
    pub(super) fn begin_poll(&self, task: usize) -> Option<usize> {
        if matches!(self.wanted, None | Some(Moment::EndOfWork | Moment::UseAfterFree { .. })) {
            return None;
        }
        let waits = &mut *self.waits.borrow_mut();
        let waits = waits.entry(task).or_default();
        (waits.are_old, waits.is_running) = (true, true);
        POLLED.replace(Some(task))
    }

    pub(super) fn end_poll(&self, outer: Option<usize>, has_ended: bool) {
        let Some(task) = POLLED.replace(outer) else { return };
        let waits = &mut *self.waits.borrow_mut();
        if has_ended {
            waits.remove(&task);
        } else if let Some(waits) = waits.get_mut(&task) {
            waits.is_running = false;
        }
    }

    pub(super) fn note_wait(&self) {
        let Some(task) = POLLED.get() else { return };
        let waits = &mut *self.waits.borrow_mut();
        let Some(Waits { stacks, are_old, .. }) = waits.get_mut(&task) else { return };
        if std::mem::take(are_old) {
            stacks.clear();
        }
        if stacks.len() < MOST_WAITS_OF_POLL {
            stacks.push(Backtrace::force_capture());
        }
    }

    /// On a thread that was just resumed. Returns whether that was only for its stack.
    #[inline(always)]
    pub(super) fn take_if_asked(&self) -> bool {
        let is_asked = self.is_asking.get();
        if is_asked {
            let name = std::thread::current().name().map(str::to_owned);
            self.answer.replace(Some((name, Backtrace::force_capture())));
        }
        is_asked
    }

    /// Reads debug information. `next` is the number of the thread that would run, and only ready ones have a `next_address`.
    pub(super) fn take(
        &self,
        threads: &[Rc<TaskThread>],
        next: Option<usize>,
        next_address: &dyn Fn(usize) -> Option<u64>,
    ) -> Vec<Stand> {
        let mut stands = Vec::new();
        self.is_asking.set(true);
        // Any other would run on.
        let suspended = threads.iter().filter(|it| it.has_begun.get() && !it.is_abandoned.get());
        for thread in suspended.take(MOST_STACKS) {
            _ = thread.fiber.resume();
            let Some((name, stack)) = self.answer.take() else { continue };

            let number = thread.member.number.get();
            let address = next_address(number);
            stands.push(Stand::Thread {
                number: number + 1,
                name,
                is_ready: address.is_some(),
                is_next: next == Some(number),
                address: address.unwrap_or(0),
                frames: frames_of(&stack),
            });
        }
        self.is_asking.set(false);

        // The stack of its thread shows a task that is within a poll.
        let waits = self.waits.take();
        let resting = waits.iter().filter(|(_, waits)| !waits.is_running);
        let stacks = resting.flat_map(|(task, waits)| waits.stacks.iter().map(move |stack| (*task, stack)));
        for (task, stack) in stacks.take(MOST_STACKS) {
            stands.push(Stand::Wait { is_of_main: task == 0, frames: frames_of(stack) });
        }
        stands
    }
}

/// Without the frames of std and of the simulator.
pub(super) fn frames_of(stack: &Backtrace) -> Vec<Frame> {
    let text = without_watchdog(|| sim_guard::unwatched(|| stack.to_string()));
    let frame = |Call { function, source, .. }| match source {
        // It names a type whose fields are dropped, and which has no code of its own there.
        Some((Owner::Std, ..))
            if function.strip_prefix(DROP).is_some_and(|it| is_foreign(it) && !it.contains('{')) =>
        {
            Some(Frame { function, place: None, is_of_program: false })
        }
        // It says for which kind of lock a thread waits. An inlined function has only its last name.
        Some((Owner::Std, file, _)) if file.contains("/std/src/sync/") => {
            let is_whole = function.trim_start_matches('<').starts_with("std::");
            let function = if is_whole { function } else { format!("std::{function}") };
            Some(Frame { function, place: None, is_of_program: false })
        }
        Some((Owner::Std | Owner::Simulator, ..)) => None,
        Some((owner, file, line)) => Some(Frame {
            function,
            place: Some(format!("{file}:{line}")),
            is_of_program: owner == Owner::Program,
        }),
        // The program can call the instance of a lock's function that a library without lines has generated.
        None if is_foreign(&function) || function.starts_with("std::sync::") => {
            Some(Frame { function, place: None, is_of_program: false })
        }
        None => None,
    };
    Frames::parse(&text).calls_above("").into_iter().filter_map(frame).collect()
}

/// Whether it is a path of Rust, and neither of std nor of the simulator.
fn is_foreign(path: &str) -> bool {
    let (first, _) = path.trim_start_matches([':', '<']).split_once("::").unwrap_or_default();
    let is_name = !first.is_empty() && first.chars().all(|letter| letter == '_' || letter.is_alphanumeric());
    is_name && !["core", "std", "alloc"].contains(&first) && !first.starts_with("sim_")
}
