//! Tests a log, queue, cache or database at every crash, without a model of it.
//!
//! You say how the store is opened and read, and what each operation promises. Seeds generate calls, and crash the store at its file
//! operations. It must then open, work, and equal the same store after some prefix of the calls, with all that was promised.
//!
//! ```no_run
//! # use std::{io, path::Path};
//! # struct Log;
//! # impl Log {
//! #     fn open(_: &Path) -> io::Result<Self> { Ok(Self) }
//! #     fn records(&self) -> io::Result<Vec<Vec<u8>>> { Ok(Vec::new()) }
//! #     fn append(&mut self, _: &[u8]) -> io::Result<()> { Ok(()) }
//! #     fn sync(&mut self) -> io::Result<()> { Ok(()) }
//! # }
//! use sim_tokio::stores::{Store, Survives};
//!
//! // In a `fn` with `#[sim_tokio::test]`:
//! Store::new(async |folder| Ok(Log::open(folder)?), async |log| Ok(log.records()?))
//!     .op("append", Survives::Kill, async |log, call| Ok(log.append(&call.bytes())?))
//!     .op("sync", Survives::PowerLoss, async |log, _| Ok(log.sync()?))
//!     .run();
//! ```
//!
//! The log store of a Raft needs only `open`: see [`Store::raft_log`]. The manual has a tutorial (`start/stores.md`) and a reference
//! (`reference/stores.md`).

// For contributors: each incarnation of the store is a run of its own, which copies the disk at each crash point. The next incarnation
// begins with such a copy, so the runs of a seed form a tree, and no call is repeated to reach a crash point.
//
// | module | contents |
// |---|---|
// | `declaration` | what a user writes |
// | `raft` | the operations and the model of a Raft's log store |
// | `contents` | what a read of the store gives |
// | `program` | the code within the node, and its notes |
// | `recording`, `run` | one incarnation: what it has done, and its run |
// | `placement` | chooses between a task node and a process |
// | `crash` | the ways to crash at a point, and the incarnations that follow each other |
// | `prefixes` | judges a store without a model |
// | `tester` | runs and judges incarnations, each only once |
// | `search`, `replay` | the crashes of a seed, and those of a story |
// | `losses` | what a power loss has undone |
// | `story`, `coverage` | the words of a failure, and those of a pass |
//
// Not here: steps, shrinking, known failures and reports (crate `sim-calls`); copies of disks (`fs/copy.rs` in crate `sim-world`).

mod declaration;
pub mod raft;
mod contents;
mod program;
mod recording;
mod run;
mod placement;
mod crash;
mod prefixes;
mod tester;
mod search;
mod replay;
mod losses;
mod story;
mod coverage;

use std::error::Error;
use std::hash::{DefaultHasher, Hash, Hasher};

pub use sim_calls::Call;

pub use self::declaration::{Store, Survives};

/// The result of the closures of a [`Store`]. `?` converts any error.
pub type Result<T = (), E = Box<dyn Error>> = std::result::Result<T, E>;

fn digest(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
