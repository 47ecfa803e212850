//! Records where tasks wait, in a run that repeats one which has hung. Such a run is *examined*.
//!
//! ```text
//!   a poll clones its waker ──► a wait, with its stack ──► that clone is woken, or dropped ──► the end of the wait
//! ```
//!
//! A future that returns `Pending` has stored a clone of its waker. At that clone, the stack has every `.await` that leads to the wait.
//! In an examined run each clone is a waker of its own. So `will_wake` is false, and a future that is polled again makes a new clone.
//!
//! | file | contents |
//! |---|---|
//! | `polls.rs` | the task's part: reports its polls and the fate of its wakers, also from a node process |
//! | `remote.rs` | the same for a thread that has none of our code, and whose polls the simulator sees |
//! | `site.rs` | tells equal stacks apart without reading debug information |
//! | `memory.rs` | the queue in which a wait stands, and the tasks that have not begun |
//! | `log.rs` | what an examined run is asked for, and what it finds |
//! | `recorder.rs` | the run's part: writes that log |
//! | `experiment.rs` | polls or drops tasks at the end of the run, to find out why they wait |
//! | `transfers.rs` | futures that are dropped in the middle of I/O |
//! | `times.rs` | how long each task stands at each wait |
//! | `passive` | another kind of run, which only takes stacks: at panics, and at the waits of any executor |
//!
//! Invariant: without an experiment, an examined run has the digest of the plain one.
//! Not here: the report, and the choice of experiments (`hang` in crate `sim-runner`).

mod polls;
mod remote;
mod site;
mod memory;
mod log;
mod recorder;
mod experiment;
mod transfers;
mod times;
pub mod passive;

pub use self::experiment::{Experiment, Intervention, Trial};
pub use self::log::{
    BlockedThread, Bounds, DroppedIo, Examination, Hosts, POLLS_PER_SAMPLE, Plan, SAMPLES, TaskKind, TaskLog,
    Until, Wait, WaitEnd, WaitLog,
};
pub use self::memory::{MemoryReader, QueueEntry};
pub use self::polls::{
    POLL_FRAME, Step, TokioTask, forget_task, is_examined, lend, note_block, note_runtime, note_self_wake,
    poll_tokio_task, track,
};
pub(crate) use self::polls::{is_lent, is_watched, with_lent_waker};
pub use self::recorder::offer_memory;
pub(crate) use self::recorder::{Recorder, Reply, Request};
pub use self::remote::{RemoteProcess, RemoteThread, RemoteWait};
pub use self::site::of_caller as site_of_caller;
pub use self::times::WaitTime;
pub use self::transfers::{Io, Transfer, WaitMark};
