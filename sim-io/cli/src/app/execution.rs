//! The steps that every command line takes: parsing, choosing the stream for messages, and ending with a status.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::ArgMatches;
use clap::error::ErrorKind;
use sim_runner::variables;

use crate::command::report_files;
use crate::files::{Outputs, is_stdout};
use crate::out::Out;
use crate::reading::only_reading;
use crate::status::{Diagnostic, Error, Status, forget_find, has_find, note_find};

pub(crate) const EXIT_STATUS: &str = "\
Exit status:
  0  no failure was found
  1  a failure was found
  2  the arguments or the input cannot be used
  3  no failure was found, but the result is incomplete or undecided";

/// Parses `args`. The flags that a program requires may be in the timeline file instead; `saved` returns those of the file.
pub(crate) fn parse(
    commands: clap::Command,
    args: &[OsString],
    saved: &dyn Fn() -> Vec<String>,
) -> Result<ArgMatches, clap::Error> {
    match commands.clone().try_get_matches_from(args) {
        Err(error) if error.kind() == ErrorKind::MissingRequiredArgument => {
            let all: Vec<_> = args.iter().cloned().chain(saved().into_iter().map(OsString::from)).collect();
            // A command that runs the file parses its flags again.
            only_reading(|| commands.try_get_matches_from(&all[..])).map_err(|_| error)
        }
        parsed => parsed,
    }
}

/// Runs a command and reports its error. Messages go to standard error where one of its `results` goes to standard output.
pub fn finish(results: &[&Path], run: impl FnOnce(&mut Out) -> Result<ExitCode, Error>) -> ExitCode {
    sim_runtime::status::announce_with(crate::watch::announce);
    forget_find();
    let ended = messages(results).and_then(|mut out| {
        variables::check_for_runs().map_err(Error::of_program)?;
        // Also for a program's own commands, of which nothing else is known.
        let mut outputs = Outputs::default();
        results.iter().try_for_each(|result| outputs.reserve(result))?;
        let status = run(&mut out)?;
        if status == Status::Failed.into() {
            note_find();
        }
        out.finish().map_err(Error::Output)?;
        Ok(status)
    });
    ended.unwrap_or_else(|error| {
        // A job that repeats a command after status 2, or ignores it, would lose the failure.
        let keeps_failure = has_find() && matches!(error, Error::Write(..) | Error::Output(_));
        let status = fail(&error.into());
        if keeps_failure { Status::Failed.into() } else { status }
    })
}

/// Ends a command with an error.
pub(super) fn fail(error: &Diagnostic) -> ExitCode {
    report_files::note_error(error);
    error.report()
}

fn messages(results: &[&Path]) -> Result<Out, Error> {
    match results.iter().filter(|path| is_stdout(path)).count() {
        0 => Ok(Out::default()),
        1 => Ok(Out::on_stderr()),
        _ => Err(Error::TwoResults),
    }
}
