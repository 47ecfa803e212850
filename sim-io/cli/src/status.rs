//! How a command ends: with an exit status, or with an error that makes it impossible.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io};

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
    pub fn note(self) {
        if self == Self::Failed {
            note_find();
        }
    }
}

/// An error that ends a command.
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
    Other(Diagnostic),
}

impl Error {
    /// An error with this cause, which is shown in one line.
    pub fn new(cause: impl Into<String>) -> Self {
        Self::Other(Diagnostic::new(cause))
    }

    /// The error of a program under test, in the form that [`Program::try_new`](crate::Program::try_new) documents.
    /// The errors of faultrun's cluster files, images and debugger have that form too.
    pub fn of_program(message: impl AsRef<str>) -> Self {
        // Users' programs return their errors as strings. The split is only layout: all parts are shown, each on its line and in its colour.
        let mut parts = message.as_ref().split(marks::HELP);
        let diagnostic = Diagnostic::with_details(parts.next().unwrap_or_default());
        Self::Other(Diagnostic { help: parts.map(str::to_owned).collect(), ..diagnostic })
    }

    /// Adds a piece of advice.
    #[must_use]
    pub fn with_help(self, help: impl Into<String>) -> Self {
        let mut diagnostic = Diagnostic::from(self);
        diagnostic.help.push(help.into());
        Self::Other(diagnostic)
    }
}

/// Begins each detail in the message of a program.
const DETAIL: &str = "\n  ";

/// An error as the user sees it: a line with the cause, then details and advice.
#[derive(PartialEq, Eq, Debug)]
pub struct Diagnostic {
    pub(crate) cause: String,
    /// Such as the lines that a program has printed.
    pub(crate) details: Vec<String>,
    pub(crate) help: Vec<String>,
}

impl Diagnostic {
    pub(crate) fn new(cause: impl Into<String>) -> Self {
        Self { cause: cause.into(), details: Vec::new(), help: Vec::new() }
    }

    /// For a text that a program has written, whose indented lines are details.
    pub(crate) fn with_details(text: &str) -> Self {
        let mut lines = text.split(DETAIL).map(str::to_owned);
        Self { cause: lines.next().unwrap_or_default(), details: lines.collect(), help: Vec::new() }
    }

    /// Prints it to standard error, and returns the exit status.
    pub(crate) fn report(&self) -> ExitCode {
        print_error(&format!("error: {}", escaped(&self.cause)));
        self.details.iter().for_each(|line| print_error(&format!("  {}", escaped(line))));
        self.help.iter().for_each(|help| print_help(&escaped(&format!("help: {help}"))));
        Status::Unusable.into()
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.cause)?;
        self.details.iter().try_for_each(|line| write!(f, "{DETAIL}{line}"))?;
        self.help.iter().try_for_each(|help| write!(f, "{}{help}", marks::HELP))
    }
}

impl From<Error> for Diagnostic {
    fn from(error: Error) -> Self {
        match error {
            Error::Other(diagnostic) => diagnostic,
            error => Self::new(error.to_string()),
        }
    }
}

/// The format of timeline files that is written, and read by every program. Only Raft has files of format 1: see
/// `ProgramExt::with_migration`.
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
    /// It is of a storage engine, and the program is none.
    #[error("it is a timeline of a storage engine: `faultrun replay` runs it")]
    Engine,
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
        let of_program = Diagnostic::from(Error::of_program("no file\n  in /etc\nhelp: write it"));
        assert_eq!(of_program.cause, "no file");
        assert_eq!(of_program.details, ["in /etc"]);
        assert_eq!(of_program.help, ["write it"]);

        assert_eq!(Diagnostic::from(Error::new("a\nhelp: b").with_help("c")).help, ["c"]);
        let of_file = Diagnostic::from(Error::Read("a\nhelp: b".into(), io::ErrorKind::NotFound.into()));
        assert_eq!(of_file.help, [""; 0]);
    }
}
