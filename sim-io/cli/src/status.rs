//! How a command ends: with an exit status, or with an error that makes it impossible.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

use sim_runner::conclusion::Ending;
use sim_runtime::marks;

use crate::out::{escaped, print_error, print_help};
use crate::seed_or_file::SeedOrFile;
use crate::shard::Shard;

static HAS_FIND: AtomicBool = AtomicBool::new(false);

/// The command has found a failure, so its status is 1 even if its time runs out or its results cannot be written.
pub(crate) fn note_find() {
    HAS_FIND.store(true, Ordering::Relaxed);
}

pub(crate) fn has_find() -> bool {
    HAS_FIND.load(Ordering::Relaxed)
}

/// A process can run several commands, one after the other.
pub(crate) fn forget_find() {
    HAS_FIND.store(false, Ordering::Relaxed);
}

/// The exit status of a command.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Status {
    /// No failure was found.
    Clean = 0,
    /// A failure was found.
    Failed = 1,
    /// Arguments or input cannot be used.
    Unusable = 2,
    /// No failure was found, but the result is incomplete or undecided.
    NotAPass = 3,
}

#[doc(hidden)]
impl From<Status> for ExitCode {
    fn from(status: Status) -> Self {
        Self::from(status as u8)
    }
}

impl Status {
    pub(crate) fn of(ending: Ending) -> Self {
        match ending {
            Ending::Passed => Self::Clean,
            Ending::Failed => Self::Failed,
            Ending::NotAPass => Self::NotAPass,
        }
    }

    /// Keeps the status 1 of a failure even if the results cannot be written. A command calls this before it writes them.
    #[doc(hidden)]
    pub fn note(self) {
        if self == Self::Failed {
            note_find();
        }
    }
}

/// An error that ends a command, in one line.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file could not be written.
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, io::Error),
    /// A file could not be read.
    #[error("cannot read {0}: {1}")]
    Read(PathBuf, io::Error),
    /// A file is not a valid timeline.
    #[error("invalid timeline {0}: {1}")]
    Timeline(PathBuf, Unreadable),
    /// A file is not the result of a campaign.
    #[error("invalid campaign result {0}: {1}")]
    Outcome(PathBuf, serde_json::Error),
    /// A file is another one of this program.
    #[error("invalid campaign result {0}: expected the JSON of `campaign --json`, found {1}")]
    NotAResult(PathBuf, &'static str),
    /// A file contradicts itself or the other files.
    #[error("cannot merge {0}: {1}")]
    Parts(PathBuf, String),
    /// The result of a shard was not given.
    #[error("missing result of shard {0}")]
    Missing(Shard),
    /// A timeline file determines the whole run.
    #[error("`{0}` cannot be combined with a timeline file")]
    FlagsWithFile(String),
    /// There is nothing to shrink.
    #[error("nothing to shrink: {0} passes")]
    Passes(SeedOrFile),
    /// Standard output takes one result.
    #[error("only one result can be written to standard output")]
    TwoResults,
    /// Standard output could not be written.
    #[error("cannot write to standard output: {0}")]
    Output(io::Error),
    /// A system call failed.
    #[error("cannot {0}: {1}")]
    System(&'static str, io::Error),
    /// Anything else that makes a command impossible.
    #[error("{0}")]
    Other(String),
}

/// An error as the user sees it: a line with the cause, then advice.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Diagnostic {
    pub(crate) cause: String,
    pub(crate) help: Vec<String>,
}

impl Diagnostic {
    /// Prints it to standard error, and returns the exit status.
    pub(crate) fn report(&self) -> ExitCode {
        // Indented lines are details, such as the output of a program.
        let lines: Vec<_> = self.cause.split("\n  ").map(escaped).collect();
        print_error(&format!("error: {}", lines.join("\n  ")));
        self.help.iter().for_each(|help| print_help(&escaped(&format!("help: {help}"))));
        Status::Unusable.into()
    }
}

impl From<Error> for Diagnostic {
    fn from(error: Error) -> Self {
        let Error::Other(message) = error else { return Self { cause: error.to_string(), help: Vec::new() } };
        // `Error` cannot gain a variant, so programs put their advice into the message, as `Program::try_new` documents.
        let (cause, help) = marks::cause_and_help(&message);
        Self { cause, help }
    }
}

/// The format of timeline files that is written, and read by every program. Only Raft has files of format 1: see
/// [`Program::with_migration`](crate::Program::with_migration).
pub(crate) const TIMELINE_FORMAT: u32 = 2;

/// Why a file cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// It is no JSON, is cut off, or has other fields.
    #[error("not a timeline: {0}")]
    Json(#[from] serde_json::Error),
    /// It is another file of this program.
    #[error("expected a timeline, found {0}")]
    Kind(&'static str),
    /// Its format is not known here.
    #[error("unsupported format {0}: expected format {TIMELINE_FORMAT} or earlier")]
    Format(u32),
    /// It is of another program.
    #[error("it is a timeline of `{0}`, not of `{1}`")]
    Program(String, &'static str),
    /// It is of a program with other flags.
    #[error("unknown arguments `{0}`: {1}")]
    Arguments(String, String),
    /// A value is invalid.
    #[error("{0}")]
    Invalid(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_message_of_a_program_can_contain_advice() {
        let of_program = Diagnostic::from(Error::Other("no file\nhelp: write it".to_owned()));
        assert_eq!(of_program, Diagnostic { cause: "no file".to_owned(), help: vec!["write it".to_owned()] });
        let of_file = Diagnostic::from(Error::Read("a\nhelp: b".into(), io::ErrorKind::NotFound.into()));
        assert_eq!(of_file.help, [""; 0]);
    }
}
