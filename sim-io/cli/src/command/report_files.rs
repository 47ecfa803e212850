//! `--html` and `--junit` of `campaign` and `merge`.
//!
//! Invariant: a program that has a flag of one of these names keeps it, and its commands lack that option.
//! Not here: the contents (`report/page.rs`, `report/junit.rs`).

use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, Args, FromArgMatches, value_parser};

use super::options::heading;
use crate::files::outcome::Outcome;
use crate::files::{Destination, Kind, Outputs, write_text};
use crate::report::{junit, page};
use crate::status::{Error, Status};

/// Ids that no field of a program's flags can have.
pub(super) const HTML: &str = "report-html";
pub(super) const JUNIT: &str = "report-junit";

/// The paths of the reports.
#[derive(Clone, Default, Debug)]
pub(crate) struct ReportFiles {
    html: Option<PathBuf>,
    junit: Option<PathBuf>,
}

/// It is flattened after the flags of the program.
impl Args for ReportFiles {
    fn augment_args(mut command: clap::Command) -> clap::Command {
        for (id, long, help) in [
            (
                HTML,
                "html",
                "Write a report as one HTML page: each kind of failure with its seeds and its smallest run, and what was not covered",
            ),
            (JUNIT, "junit", "Write the result as JUnit XML, for the test reports of a CI system"),
        ] {
            let is_taken = |flag: &Arg| {
                flag.get_long() == Some(long) || flag.get_all_aliases().is_some_and(|all| all.contains(&long))
            };
            if !command.get_arguments().any(is_taken) {
                let option = Arg::new(id).long(long).value_name("FILE").value_parser(value_parser!(PathBuf));
                command = command.arg(option.help(help).help_heading(heading::OUTPUT));
            }
        }
        command
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ReportFiles {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let path = |id| matches.try_get_one::<PathBuf>(id).ok().flatten().cloned();
        Ok(Self { html: path(HTML), junit: path(JUNIT) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        let Self { html, junit } = Self::from_arg_matches(matches)?;
        *self = Self { html: html.or(self.html.take()), junit: junit.or(self.junit.take()) };
        Ok(())
    }
}

impl ReportFiles {
    /// Those that were given.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.html.iter().chain(&self.junit).map(PathBuf::as_path)
    }

    /// Checks that they can be written, before the work begins.
    pub(crate) fn open(&self, outputs: &mut Outputs) -> Result<Reports, Error> {
        let html = outputs.open(self.html.as_deref(), Kind::Page)?;
        Ok(Reports { html, junit: outputs.open(self.junit.as_deref(), Kind::JUnit)? })
    }
}

/// The reports that a command will write.
pub(crate) struct Reports {
    html: Option<Destination>,
    junit: Option<Destination>,
}

impl Reports {
    pub(crate) fn write(self, outcome: &Outcome, (status, verdict): &(Status, String)) -> Result<(), Error> {
        if self.junit.is_some() {
            write_text(self.junit, &junit::of(outcome, *status, verdict))?;
        }
        if self.html.is_some() {
            write_text(self.html, &page::of(outcome, *status, verdict))?;
        }
        Ok(())
    }

    /// For a campaign that has no result. The reports of an earlier one would be taken for its own.
    pub(crate) fn write_unstarted(self) -> Result<(), Error> {
        const WHY: &str = "the campaign could not start; its output says why";
        write_text(self.junit, &junit::without_result(WHY))?;
        write_text(self.html, &page::without_result(WHY))
    }
}
