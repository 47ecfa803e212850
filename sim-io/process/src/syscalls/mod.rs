//! The table of system calls, and their handlers.
//!
//! | module | contents |
//! |---|---|
//! | `table` | one row for each call |
//! | `context` | the caller, and the ways to wait |
//! | `files` | files, paths and mappings |
//! | `host` | messages from the simulator's own code in a node |
//! | `time`, `timer`, `scheduling`, `system` | clocks, timers, processors, and facts about the machine |
//! | `io`, `fd` | transfers, and descriptors |
//! | `aio` | kernel AIO |
//! | `network` | sockets, pipes and readiness |
//! | `clone`, `exec`, `wait` | the start and end of threads and processes |
//! | `process`, `credentials`, `prctl` | their attributes |
//! | `signal`, `futex`, `semaphores` | signals, futexes and System V semaphores |
//! | `tap` | the files of reports that a test listens to |
//! | `tokio` | tells a watch of tokio's tasks about programs and threads |
//! | `attempts` | notes the calls that try to write a file or to reach a server |
//!
//! Invariant: each call, flag and option is modelled, listed as harmless to ignore, or refused.

pub(crate) mod attempts;
pub(crate) mod table;
mod context;
mod files;
mod network;
mod time;
mod timer;
mod scheduling;
mod system;
pub(crate) mod host;
mod fd;
mod clone;
mod exec;
mod wait;
mod process;
mod credentials;
mod prctl;
mod signal;
mod futex;
mod semaphores;
mod io;
mod aio;
mod tap;
pub(crate) mod tokio;

pub(crate) use context::Context;
pub(crate) use tap::is_tapped_write;
pub(crate) use time::delay;
