//! The freedoms of a tokio runtime beyond the order of its ready tasks, as decisions of a run.
//!
//! ```text
//!   run ──Offer: the rates of this seed──► node ──draws at each poll──► asks for a freedom ──► run: grants and logs it
//! ```
//!
//! | file | contents |
//! |---|---|
//! | `offer.rs` | how often a seed takes each freedom |
//! | `grants.rs` | the run's part: obeys a timeline, and logs what is taken |
//! | `controls.rs` | overrides that forbid empty budgets, or draw all freedoms anew |
//! | `occurrence.rs` | where a failure that needs a freedom can happen |
//!
//! The node draws by itself, because a question of a process is a system call. Only under a timeline does it ask at each poll.
//!
//! Invariant: each freedom is one that tokio's documentation or the contract of `Future` gives. `design/run.md` in the manual
//! cites them.
//! Not here: the node's part, which takes freedoms around polls (crate `sim-tasks`), and the words for a decision (`decision/freedoms.rs`).

mod offer;
mod grants;
mod controls;
mod occurrence;

use std::sync::OnceLock;
use std::task::{Context, Poll};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::controls::{draw_anew, forbid_empty_budgets};
pub use self::grants::{Grant, is_taken_in, may_want_stacks, note_stack, take};
pub(crate) use self::grants::{Grants, Reply, Request, TAKEN};
pub use self::occurrence::Occurrence;
pub use self::offer::Offer;
use crate::decision::Decision;
pub use crate::reporting_waker::lend;
use crate::tokio_order::Step;

/// The name of the function below which a stack has no frame of the polled future.
pub(crate) const POLL_FRAME: &str = "poll_freely";

/// Polls a future once.
pub type PollFn<'a> = &'a mut dyn FnMut(&mut Context<'_>) -> Poll<()>;

/// Polls a marked future with the freedoms of the tokio task around it. Only a process that takes freedoms sets it.
pub static POLL_MARKED: OnceLock<fn(&mut Context<'_>, PollFn<'_>) -> Poll<()>> = OnceLock::new();

pub(crate) fn poll_marked(cx: &mut Context<'_>, poll: PollFn<'_>) -> Poll<()> {
    match POLL_MARKED.get() {
        Some(poll_freely) => poll_freely(cx, poll),
        None => poll(cx),
    }
}

/// Something that tokio may do at any time, and usually does not.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Freedom {
    /// After a poll, the tasks that have yielded or were woken from outside compete with the ready ones at once.
    Gather,
    /// A poll begins with little of its cooperative budget. The amount is the number of operations that still succeed.
    Budget,
    /// A future that waits is polled again at once, and its former waker no longer wakes it.
    NewWaker,
    /// A blocking job begins late. The amount is in nanoseconds.
    LateJob,
    /// The threads of a process switch within polls. Each switch is a hold (crate `sim-process`).
    Switches,
}

impl Freedom {
    /// In the order of their numbers in timelines.
    pub const ALL: [Self; 5] = [Self::Gather, Self::Budget, Self::NewWaker, Self::LateJob, Self::Switches];

    /// The freedom that `decision` takes, and its amount. `None` for a value that no run writes.
    pub fn of(decision: Decision) -> Option<(Self, u64)> {
        Some((*Self::ALL.get((decision.value % 10) as usize)?, decision.value / 10))
    }

    /// The value of a decision in a timeline, whose last decimal digit is the freedom.
    pub(crate) fn value(self, amount: u64) -> u64 {
        amount * 10 + self as u64
    }

    /// What a failure needs, as a clause.
    pub fn need(self) -> &'static str {
        match self {
            Self::Gather => {
                "a task that has yielded, or was woken by another thread, runs before other ready ones"
            }
            Self::Budget => {
                "an `.await` that is ready returns `Pending`, as when its task has spent its budget"
            }
            Self::NewWaker => "a future is polled although it was not woken, and gets a new waker",
            Self::LateJob => "a job of `spawn_blocking` or `tokio::fs` begins late",
            Self::Switches => "threads switch within a poll",
        }
    }
}

/// What a freedom is taken with.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Subject {
    /// A step of a node that has one runtime.
    Task(Step),
    /// A step in the [`TestQueue`](crate::tokio_order::TestQueue) with this salt.
    OfTest(u64, Step),
    /// A poll of a marked future within this step. They count from 1.
    Marked(Step, u64),
    /// The jobs of a node count from 1.
    Job(u64),
    /// The node's process as a whole.
    Process,
}

/// How long the blocking job that the calling node is about to begin must wait first.
pub fn delay_of_job() -> Option<Duration> {
    match Request::Job.send() {
        Reply::Granted(Grant { amount, .. }) => Some(Duration::from_nanos(amount)),
        Reply::Nothing | Reply::Offer(_) => None,
    }
}

/// The calling node wants no freedoms from now on.
pub fn renounce() {
    Request::Renounce.send();
}
