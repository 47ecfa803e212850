//! Errors, one variant for each exit status.

use std::io;
use std::process::ExitCode;

use raft_async::Halt;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The command has failed. A write may still take effect.
    #[error("{0}")]
    Failed(String),
    /// The arguments cannot be used.
    #[error("{0}")]
    Usage(String),
    /// The cluster has answered, and the key is absent or has another value.
    #[error("{0}")]
    Mismatch(String),
}

impl Error {
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Failed(_) => 1,
            Self::Usage(_) => 2,
            Self::Mismatch(_) => 3,
        })
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<Halt> for Error {
    fn from(halt: Halt) -> Self {
        Self::Failed(match halt {
            Halt::Corrupt(_) => format!(
                "{halt}\nhelp: replace the server by one with a new id. Keep this folder if it has the only copy of the data"
            ),
            _ => halt.to_string(),
        })
    }
}
