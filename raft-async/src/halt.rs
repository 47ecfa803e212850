//! Reasons why a server stops.

use crate::disk::image::Corrupt;
use std::io;

/// The reason why a server stopped. Each variant needs a different reaction.
#[derive(Debug, thiserror::Error)]
pub enum Halt {
    /// Durable data is missing or damaged. The server must not start again with these files: replace it.
    #[error("refusing to start: {0}")]
    Corrupt(#[from] Corrupt),
    /// A write or sync failed, and the contents of the disk are unknown. Fix the disk, then start the server again: it
    /// rewrites data of unknown durability.
    #[error("the disk failed: {0}")]
    DiskFailed(io::Error),
    /// Its address cannot be bound: correct the configuration.
    #[error("cannot listen: {0}")]
    NoAddress(io::Error),
    /// A task of the server panicked or was aborted. Start the server again, and report the panic.
    #[error("a task of the server ended on its own")]
    TaskFailed,
    /// A shutdown was requested.
    #[error("shut down on request")]
    Shutdown,
}

impl Halt {
    /// The number by which the trace record `Halted` names the reason.
    pub fn code(&self) -> u64 {
        match self {
            Self::Corrupt(_) => 1,
            Self::DiskFailed(_) => 2,
            Self::NoAddress(_) => 3,
            Self::Shutdown => 4,
            Self::TaskFailed => 5,
        }
    }
}
