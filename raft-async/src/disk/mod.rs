//! The files of a server.
//!
//! ```text
//!   server ──term, vote──► storage ──► hard_state (two slots)
//!          ──snapshots───►         ──► snapshot (one file)
//!          ──entries─────► segments ─► wal (frames)
//!                           │           └──► image: the same recovery, for oracles
//!                           ├──► end_marker: the name of the last file
//!                           └──► remover: compacted segments
//! ```
//!
//! Not here: when to write (`server/`), simulated disks (crate `sim-io`).

pub(crate) mod storage;
pub(crate) mod segments;
mod remover;
mod end_marker;
pub mod hard_state;
pub mod snapshot;
pub mod wal;
pub mod image;
#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod crashes;

use std::path::{Path, PathBuf};

/// The path of the file `name` in `dir`. `Path::join` would allocate three times.
fn path_in(dir: &Path, name: &str) -> PathBuf {
    let mut path = PathBuf::with_capacity(dir.as_os_str().len() + 1 + name.len());

    path.push(dir);
    path.push(name);
    path
}
