//! What a replay can be told to do, and what it reports when it stops.

use sim_io::simulation::debugging::At;
use sim_process::inspect::{Ending, Watchpoint};
use sim_runtime::verdict::Failure;
use sim_runtime::{NodeId, World};

use super::position::Position;
use super::programs::{ProcessId, Program, ProgramId, Programs};

#[derive(Clone, Debug)]
pub(crate) enum Order {
    /// Only at the start of a replay.
    Reach { at: At, only_between_steps: bool },
    /// Only at the start: to the end of a process.
    ReachExit(Exit),
    /// To the next hit in `program`, or until the thread `step` has moved. With `is_alone`, hits of other threads do not count.
    Forward { program: ProgramId, traps: Traps, step: Option<u32>, is_alone: bool },
    /// Only at the start: to a position, or to the end of `program` if that comes first.
    Travel { program: ProgramId, to: Position, noting: Noting },
    /// To the end of the run, without a stop.
    Finish,
    /// Ends the run.
    Leave,
}

/// What is found out on the way to a position.
#[derive(Clone, Debug)]
pub(crate) enum Noting {
    Nothing,
    /// [`Stop::hit`]
    LastHit(Traps),
    /// In the last move, stops at the instructions before these addresses. After `steps_from` moves, it steps.
    Predecessor {
        addresses: Vec<u64>,
        steps_from: Option<u64>,
    },
}

/// The breakpoints and watchpoints of the user.
#[derive(Clone, Default, Debug)]
pub(crate) struct Traps {
    pub(crate) breakpoints: Vec<Breakpoint>,
    pub(crate) watchpoints: Vec<Watchpoint>,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Breakpoint {
    pub(crate) address: u64,
    /// It counts only while these bytes are there. Earlier in the run, the address can hold data.
    pub(crate) code: [u8; 4],
}

/// The end of a process.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Exit {
    pub(crate) process: ProcessId,
    pub(crate) ending: Ending,
    pub(crate) time_ns: u64,
    pub(crate) stretch: u64,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    /// The moment or position of the order.
    Arrived,
    Breakpoint,
    Watchpoint(Watchpoint),
    Step,
    /// The process can be looked at for the last time.
    Ended(Ending),
    /// The process runs another program now.
    Replaced,
    RunEnded,
    Interrupted,
}

/// A hit on the way to a position.
#[derive(Clone, Debug)]
pub(crate) struct Hit {
    pub(crate) reason: Reason,
    pub(crate) thread: u32,
    /// For a watchpoint, the position before the access, unless `address_after` is set.
    pub(crate) position: Position,
    /// `position` is just after the access, at this address.
    pub(crate) address_after: Option<u64>,
}

/// The state of a replay that stands still.
#[derive(Clone, Debug)]
pub(crate) struct Stop {
    pub(crate) reason: Reason,
    /// Outside a stretch, the start of the next one.
    pub(crate) position: Position,
    /// The thread that has caused the stop.
    pub(crate) thread: Option<(ProcessId, u32)>,
    pub(crate) is_end_of_run: bool,
    /// The last move was one instruction long.
    pub(crate) has_stepped: bool,
    pub(crate) hit: Option<Hit>,
    /// The program of the order, if it exists.
    pub(crate) program: Option<Program>,
    pub(crate) time_ns: u64,
    pub(crate) records: u64,
    /// The node of the record that was asked for.
    pub(crate) recorder: Option<NodeId>,
    pub(crate) failure: Option<Failure>,
    /// The last ends of processes by a crash, and by an error or a crash.
    pub(crate) exits: [Option<Exit>; 2],
}

/// What can be looked at during a stop, on the thread of the run.
pub(crate) struct Scene<'a> {
    /// Only between two steps.
    pub(crate) world: Option<&'a mut World>,
    pub(crate) programs: &'a Programs,
}

pub(crate) enum Message {
    Order(Order),
    Look(Box<dyn FnOnce(&mut Scene<'_>) + Send>),
}
