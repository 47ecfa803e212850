//! Stacks, core files and debuggers for the processes of simulated nodes.
//!
//! | module | contents |
//! |---|---|
//! | `bytes` | numbers and strings in bytes that may be damaged |
//! | `binary` | programs and libraries: their unwind tables, symbols and lines |
//! | `stack` | [`stack()`] and [`stacks`] |
//! | `future_names` | [`future_polled_by`] |
//! | `core_file` | [`write_core`] |
//! | `sysroot` | [`write_sysroot`]: the files that a debugger needs beside a core file |
//! | `relay` | [`relay()`]: a program's output on the user's terminal |
//! | `replay` | a run that stops on request |
//! | `session` | the command `debug` |
//! | `gdb` | the server for gdb |
//!
//! This crate serves `faultrun` and `sim-tokio`. Its interface is not stable. A program that links it shows the stacks of
//! processes that crash or hang.
//!
//! It sees processes only through `sim_process::inspect`, which compiles on every system and finds no process where node
//! processes cannot run.

mod bytes;
mod binary;
mod stack;
mod future_names;
mod core_file;
mod sysroot;
mod relay;
#[cfg(target_os = "linux")]
mod replay;
#[cfg(target_os = "linux")]
mod session;
#[cfg(target_os = "linux")]
mod gdb;
#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests;

pub use core_file::write_core;
pub use future_names::future_polled_by;
pub use relay::relay;
pub use stack::{Frame, FrameKind, Stack, stack, stacks};
pub use sysroot::{needs_sysroot, write_sysroot};
