//! `--html` and `--junit` of `campaign` and `merge`, and `--junit` of a repeated command.
//!
//! ```text
//!   command line ──expect──► "no result" replaces earlier reports ──► the result, or the error that ends the command
//! ```
//!
//! Invariant: however a command ends, no earlier report can be taken for its own.
//! Not here: the contents (`report/page.rs`, `report/junit.rs`).

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use clap::{ArgMatches, Args};
use sim_world::test_results::NamedResult;

use super::options::heading;
use crate::files::outcome::Outcome;
use crate::files::verdict::Verdict;
use crate::files::{Destination, Kind, Outputs, write_text};
use crate::report::{junit, page};
use crate::status::{Diagnostic, Error};

pub(super) const HTML: &str = "yielding:html";
/// The id of `--junit`.
pub const JUNIT: &str = "yielding:junit";

const UNFINISHED: &str = "no result: the command was interrupted or killed, or is still running";

/// The reports of this process's command line, until they are written.
static EXPECTED: Mutex<Option<ReportFiles>> = Mutex::new(None);

fn take_expected() -> Option<ReportFiles> {
    EXPECTED.lock().unwrap_or_else(PoisonError::into_inner).take()
}

/// Replaces the earlier reports that the command line `args` names. It may be invalid.
pub(crate) fn expect(commands: &clap::Command, args: &[OsString]) {
    let Some(command) = args.iter().skip(1).find_map(|word| commands.find_subcommand(word)) else { return };
    let path = |id| {
        let long = command.get_arguments().find(|option| option.get_id() == id)?.get_long()?;
        value_of(&format!("--{long}"), args).map(PathBuf::from)
    };
    let files = ReportFiles { html: path(HTML), junit: path(JUNIT) };
    files.mark(UNFINISHED, Destination::has_earlier_output);
    *EXPECTED.lock().unwrap_or_else(PoisonError::into_inner) = Some(files);
}

/// Puts the error that ends the command into the reports that it has not written.
pub(crate) fn note_error(error: &Diagnostic) {
    if let Some(files) = take_expected() {
        files.mark(&format!("no result: {error}"), Destination::has_earlier_output);
    }
}

/// The first value of `option` in a command line.
fn value_of<'a>(option: &str, args: &'a [OsString]) -> Option<&'a OsStr> {
    args.iter().take_while(|word| *word != "--").enumerate().find_map(|(place, word)| {
        match word.as_encoded_bytes().strip_prefix(option.as_bytes())? {
            [] => args.get(place + 1).map(OsString::as_os_str),
            #[cfg(unix)]
            [b'=', value @ ..] => Some(std::os::unix::ffi::OsStrExt::from_bytes(value)),
            #[cfg(not(unix))]
            [b'=', value @ ..] => str::from_utf8(value).ok().map(OsStr::new),
            _ => None,
        }
    })
}

/// The paths of the reports.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct ReportFiles {
    /// Write a report as one HTML page: each kind of failure with its seeds and its cause, the checks, and what was not tested.
    #[arg(id = HTML, long = "html", value_name = "FILE", help_heading = heading::OUTPUT)]
    html: Option<PathBuf>,
    /// Write the result as JUnit XML, for the test reports of a CI system.
    #[arg(id = JUNIT, long = "junit", value_name = "FILE", help_heading = heading::OUTPUT)]
    junit: Option<PathBuf>,
}

impl ReportFiles {
    /// For a command that has only `--junit`.
    pub fn of_junit(matches: &ArgMatches) -> Self {
        Self { html: None, junit: matches.get_one(JUNIT).cloned() }
    }

    /// Those that were given.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.html.iter().chain(&self.junit).map(PathBuf::as_path)
    }

    /// Checks that they can be written, before the work begins.
    pub fn open(&self, outputs: &mut Outputs) -> Result<Reports, Error> {
        let html = outputs.open(self.html.as_deref(), Kind::Page)?;
        Ok(Reports { html, junit: outputs.open(self.junit.as_deref(), Kind::JUnit)? })
    }

    /// Creates those that do not exist, for a command that may be killed. It must have checked all its outputs.
    pub fn create_unfinished(&self) {
        self.mark(UNFINISHED, Destination::is_new_file);
    }

    /// Writes reports without a result to the files that are `chosen`. [`ReportFiles::open`] reports the errors.
    fn mark(&self, why: &str, chosen: fn(&Destination) -> bool) {
        let open = |path: &Option<PathBuf>, kind| {
            // Opening a pipe would be seen by its reader.
            let path = path.as_deref().filter(|path| path.is_file() || !path.exists());
            Outputs::default().open(path, kind).ok().flatten().filter(chosen)
        };
        let _ = write_text(open(&self.junit, Kind::JUnit), || junit::without_result(why));
        let _ = write_text(open(&self.html, Kind::Page), || page::without_result(why));
    }
}

/// The reports that a command will write.
pub struct Reports {
    html: Option<Destination>,
    junit: Option<Destination>,
}

impl Reports {
    pub(crate) fn write(self, outcome: &Outcome, verdict: &Verdict) -> Result<(), Error> {
        take_expected();
        write_text(self.junit, || junit::of(outcome, verdict))?;
        write_text(self.html, || page::of(outcome, verdict))
    }

    /// For a repeated command, whose runs have `named` these tests.
    pub fn write_tests(
        self,
        outcome: &Outcome,
        verdict: &Verdict,
        named: &[NamedResult],
    ) -> Result<(), Error> {
        take_expected();
        write_text(self.junit, || junit::of_tests(outcome, verdict, named))
    }

    /// For a campaign that has no result. The first line of `why` is its verdict.
    pub fn write_without_result(self, why: &str) -> Result<(), Error> {
        take_expected();
        write_text(self.junit, || junit::without_result(why))?;
        write_text(self.html, || page::without_result(why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_of_an_option_is_found_in_both_spellings() {
        for (line, value) in [
            ("--seeds x --html a", Some("a")),
            ("--htmls b --html=a", Some("a")),
            ("--html=", Some("")),
            ("--html", None),
            ("-- --html a", None),
        ] {
            let args: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(value_of("--html", &args), value.map(OsStr::new), "{line}");
        }
    }
}
