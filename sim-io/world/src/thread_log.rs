//! What the threads of node processes do around holds and before a failure, for the explanation of a race.
//!
//! ```text
//!   any run: `Census` ──► `Focus` ──► the same run again: `Step`s, with lines of code
//! ```
//!
//! Invariant: stacks are slow, so only a run with a focus takes any. It has the same digest as one without.
//! Not here: looking at threads (the crate `sim-process`), and the words (`race` in crate `sim-diagnosis`).

use std::cell::{Cell, OnceCell, RefCell};
use std::ops::Range;
use std::time::Duration;

use sim_runtime::NodeId;

/// That of one run.
#[derive(Default, Debug)]
pub struct ThreadLog {
    /// It is taken in every run.
    pub census: RefCell<Census>,
    /// Without it, no steps are kept.
    pub focus: OnceCell<Focus>,
    /// How many more calls are kept because they follow a hold.
    pub calls_left: Cell<u32>,
    /// In the order in which they happened.
    pub steps: RefCell<Vec<Step>>,
}

/// How much there is to look at.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Census {
    /// The system calls of nodes that had several threads at the time.
    pub calls: u64,
    /// For each hold, the ordinal of the next record.
    pub holds: Vec<u64>,
}

/// The parts of a run whose steps are kept, by their numbers in the [`Census`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Focus {
    /// With some calls after each.
    pub holds: Range<usize>,
    /// The calls from this one on. Of earlier calls, changes, failures and reports of failed tests are kept, without their frames.
    pub first_call: Option<u64>,
    /// Earlier calls that do get their frames.
    pub chosen_calls: Vec<u64>,
}

/// One thing that a thread does.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "as in a record")]
pub struct Step {
    pub time_ns: u64,
    pub node: NodeId,
    pub thread: u32,
    pub process: u32,
    /// The command line of that process, without the folder of its program and without secrets.
    pub command: String,
    /// [`Census::calls`] at that time.
    pub call: u64,
    pub kind: StepKind,
    /// It continues the words "thread 7".
    pub text: String,
    /// The innermost frames of the program's own code.
    pub frames: Vec<String>,
}

/// What a step means for a race.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StepKind {
    /// A hold of this length begins.
    Held(Duration),
    /// After its hold, the thread waits for the lock of its interpreter.
    Displaced,
    /// It goes on after that.
    Released,
    /// It accesses the memory that this held thread was about to access.
    Access(u32),
    /// It enters a function near that of a held thread.
    Entry,
    /// It starts this thread.
    Started(u32),
    /// A sleep or a timeout of the program ends.
    Timeout,
    /// A call has created, removed or closed these.
    Changed(Vec<Resource>),
    /// A call has failed because these exist or do not, or has locked a removed file.
    Failed(Vec<Resource>),
    /// It prints an error.
    Alarm,
    /// Any other system call.
    Call,
}

/// What two threads can use at once.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Resource {
    /// The id of a process, and one of its descriptors.
    Descriptor(i32, i32),
    /// As the call has named it.
    Path(String),
    /// The last part of the path of a file that is unlinked.
    Removed(String),
}
