//! Runs the threads of a program, one at a time.
//!
//! | module | contents |
//! |---|---|
//! | `shutdown` | the stop signal, and the result of a program |
//! | `scheduler` | polls the threads that are woken, and releases the processes that have ended |
//! | `thread` | the life of a thread: calls, answers and signal handlers |
//! | `watch` | waits while a thread runs |
//! | `holds` | holds threads at seeded places |
//! | `lateness` | delays wake-ups and readings of clocks |
//! | `parking` | keeps idle threads from slowing the others |
//! | `loops` | a thread that waits in a loop without a call |
//! | `hang` | a thread that makes no call for too long |
//! | `endless_spin` | a thread that spins for too long beside others that poll |
//! | `recurrence` | proves that a test with tokio never ends |
//! | `debugged` | stops for a debugger |
//! | `witness` | what threads do around a hold, for explanations |
//! | `passive` | the panics, threads and wakers of a program in Rust, for reports |
//! | `guest` | the effects of a debugger's command |
//! | `call_trace` | prints the calls |
//! | `status`, `waits` | the state of all nodes of a slow run, and what their threads wait for |
//!
//! Invariant: while the simulation runs, all threads sleep, and the other way round.

mod shutdown;
mod scheduler;
mod thread;
mod watch;
mod holds;
mod lateness;
mod parking;
mod loops;
mod hang;
mod endless_spin;
mod recurrence;
mod debugged;
mod witness;
pub(crate) mod passive;
mod guest;
pub(crate) mod call_trace;
mod status;
mod waits;

pub use endless_spin::SpinWatch;
pub(crate) use scheduler::Running;
pub(crate) use shutdown::Supervised;
pub use waits::{is_deadlocked, waits_of};
