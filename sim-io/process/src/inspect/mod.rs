//! A read-only view of node processes, for stacks, core files and debuggers.
//!
//! | module | contents |
//! |---|---|
//! | `mapping` | a range of a process's memory, and its file |
//! | `control` | [`Debugger`] |
//! | `view` | [`ProcessView`] and [`ThreadView`] |
//! | `stacks` | the function by which `sim-debug` reads a stack for this crate |
//! | `crash` | describes a thread that has crashed or hangs |
//! | `location` | tells a program's own frames from those of its language |
//! | `other_systems` | the same interface for systems on which node processes cannot run |
//!
//! Invariant: looking does not change the run. It draws nothing, records nothing and leaves the node's files as they are.
//! Not here: the meaning of the bytes (the crate `sim-debug`).

mod mapping;
mod control;
#[cfg(supported)]
mod view;
mod stacks;
#[cfg(supported)]
pub(crate) mod crash;
#[cfg(supported)]
mod location;
#[cfg(not(supported))]
mod other_systems;

pub use crate::watchpoint::{FunctionFinder, InterpretedFunction, Watchpoint};
#[cfg(supported)]
pub(crate) use control::with_debugger;
pub use control::{Approach, Arrival, Debugger, Ending, Move, debug_with};
#[cfg(supported)]
pub(crate) use location::is_standard_python;
pub use mapping::Mapping;
#[cfg(not(supported))]
pub use other_systems::*;
pub use stacks::{Caller, Fault, FrameReader, Frames, Location, Object};
#[cfg(supported)]
pub use view::{ProcessView, ThreadView, processes};

/// The words of `user_regs_struct`.
pub type Registers = [u64; if cfg!(target_arch = "aarch64") { 34 } else { 27 }];
