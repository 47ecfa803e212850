//! Path lookup over all file systems of a node.
//!
//! | module | contents |
//! |---|---|
//! | `lookup` | follows a path and its links |
//! | `tree` | the entries of a folder, from all sources |
//! | `system` | `/dev`, `/sys`, the generated files of `/etc`, and the machine's part of `/proc` |
//! | `network` | `/proc/net` |
//! | `processes` | `/proc/PID` |
//! | `missing` | reports files of `/proc` that are not simulated |
//! | `missed` | copies the real files that the body of a test looks for |
//! | `initial` | the folders and files that a disk starts with |
//! | `image` | an image as the root folder, and the mounts over it |
//! | `mounts` | tmpfs and volumes |
//! | `tools` | the real machine's programs for a debugger's command |
//!
//! Invariant: whether a hidden real file exists has no effect on a run, except in the node of a test's body.

mod lookup;
mod tree;
mod system;
mod network;
mod processes;
mod missing;
mod missed;
mod initial;
mod image;
mod mounts;
pub(crate) mod tools;

use std::rc::Rc;

use crate::abi::{Credentials, Pid, ROOT, Tid};
use crate::machine::Machine;
pub(crate) use initial::{FileSettings, Source, prepare};
pub(crate) use lookup::{LastLink, Place};
pub(crate) use mounts::Mountable;
pub(crate) use processes::location_of;
pub(crate) use system::CGROUP;

/// The file systems of a machine, as one thread sees them.
#[derive(Copy, Clone)]
pub(crate) struct Vfs<'a> {
    pub(crate) machine: &'a Rc<Machine>,
    pub(crate) process: Pid,
    pub(crate) thread: Tid,
    pub(crate) credentials: &'a Credentials,
    /// The `RESOLVE_*` flags of `openat2`.
    pub(crate) restrictions: u64,
}

impl<'a> Vfs<'a> {
    /// The view of the simulator itself, before a program starts.
    pub(crate) fn as_root(machine: &'a Rc<Machine>) -> Self {
        static CREDENTIALS: Credentials = Credentials::in_container(ROOT, ROOT, Vec::new());
        Self { machine, process: Pid::INIT, thread: Tid(0), credentials: &CREDENTIALS, restrictions: 0 }
    }
}
