//! `merge`: combines the JSON results of all shards of a campaign or a sweep, as if one process had run it.
//!
//! Not here: which results belong together (`files/parts.rs`).

use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches};
use serde_json::Value;

use super::options::{heading, per_million};
use super::report_files::{HTML, JUNIT, ReportFiles, Reports};
use crate::files::input::read_text;
use crate::files::kind::{SWEEP, kind_of};
use crate::files::outcome::Outcome;
use crate::files::parts::{Builds, Part, Parts};
use crate::files::sweep_result::SweepResult;
use crate::files::{Destination, Kind, Outputs, corpus_join, is_stdout, write_json};
use crate::out::{Out, escaped, print_error};
use crate::report::{checks, failures, summary};
use crate::say;
use crate::status::{Error, Status};

const IDLE_ALLOWED: u32 = 10_000;

/// `merge`
#[derive(Args, Clone, Debug)]
pub struct MergeArgs {
    /// Results of `campaign` or `sweep` with `--shard I/N --json FILE`, one for each I; with `--corpus`, also the corpus folders of the shards.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Write the result to this file instead of standard output, and print the failures and the verdict.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub json: Option<PathBuf>,
    // Before the option, because clap takes each value out of the matches.
    #[command(flatten)]
    is_idle_given: IsIdleGiven,
    /// Accepted share of runs in which no message reaches a server, such as 5%, or a number per million; with more, the exit status is 3.
    #[arg(long, value_name = "SHARE", value_parser = per_million, default_value_t = IDLE_ALLOWED)]
    pub(crate) idle_allowed: u32,
    /// Add the timelines in the given folders to this one, without duplicates; it is created if it does not exist.
    #[arg(long, value_name = "FOLDER", help_heading = heading::OUTPUT)]
    corpus: Option<PathBuf>,
    /// Only print the shards that are missing or unfinished, as their scheduler numbers them, for example 3,7-9; if there are
    /// any, the exit status is 3.
    #[arg(long, conflicts_with_all = ["json", "corpus", "idle_allowed", HTML, JUNIT], help_heading = heading::OUTPUT)]
    missing: bool,
    /// Accept results of different executables, for example if each machine has compiled the same source.
    #[arg(long)]
    allow_different_builds: bool,
    #[command(flatten)]
    reports: ReportFiles,
}

/// Whether `--idle-allowed` is on the command line. Its value does not tell, because a program can change the default.
#[derive(Copy, Clone, Debug)]
struct IsIdleGiven(bool);

impl FromArgMatches for IsIdleGiven {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.value_source("idle_allowed") == Some(ValueSource::CommandLine)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0 |= Self::from_arg_matches(matches)?.0;
        Ok(())
    }
}

impl Args for IsIdleGiven {
    fn augment_args(command: clap::Command) -> clap::Command {
        command
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        command
    }
}

impl MergeArgs {
    /// Merges the files.
    ///
    /// # Errors
    /// When a file cannot be read, is not the result of a campaign or a sweep, or contradicts itself or another file, and when the
    /// result of a shard is missing or given twice.
    pub fn run(&self, out: &mut Out) -> Result<Status, Error> {
        let (folders, files) = self.folders_and_files()?;
        let (output, reports) = self.open_outputs()?;
        // A pipe can be read only once.
        if files[0].is_file() && read_text(files[0]).is_ok_and(|text| kind_of(&text) == Some(SWEEP)) {
            return self.merge_sweeps(&files, output, out);
        }
        let parts = Parts::<Outcome>::read(&files, self.builds())?;
        if self.missing {
            return Ok(print_remaining(&parts, out));
        }
        parts.check_none_is_missing()?;

        parts.print_unfinished();
        let mut whole = Outcome { shard: None, scheduler: None, ..parts.sum() };
        let verdict = whole.conclude(self.idle_allowed);
        write(output, &whole.to_json(), out)?;
        if let Some(target) = &self.corpus {
            for file in corpus_join::join(&folders, target, &whole)? {
                print_error(&escaped(&format!("saved: {}", file.display())));
            }
            // The folders of the shards are often on other machines.
            for shrunk in whole.failures.iter_mut().filter_map(|failed| failed.shrunk.as_mut()) {
                let joined = target.join(shrunk.file.file_name().unwrap_or_default());
                if joined.is_file() {
                    shrunk.file = joined;
                }
            }
        }
        reports.write(&whole, &verdict)?;
        if self.json.is_some() {
            failures::print(&whole, out);
            summary::print(&whole, &verdict, &summary::Layout::default(), out);
        } else if let Some(warning) = whole.coverage.refused_calls_warning() {
            print_error(&escaped(&warning));
        }
        if verdict.status == Status::Clean && self.json.is_none() && whole.none_struck() {
            print_error(&verdict.last_line());
        }
        Ok(self.announced((verdict.status, verdict.last_line()), out))
    }

    /// The files for its results.
    pub(crate) fn results(&self) -> Vec<&Path> {
        self.json.as_deref().into_iter().chain(self.reports.paths()).collect()
    }

    fn merge_sweeps(
        &self,
        files: &[&Path],
        output: Option<Destination>,
        out: &mut Out,
    ) -> Result<Status, Error> {
        if self.corpus.is_some() || (self.is_idle_given.0 && self.idle_allowed != IDLE_ALLOWED) {
            let why = "it is the result of `sweep`, and `--corpus` and `--idle-allowed` are for campaigns";
            return Err(Error::Parts(files[0].to_owned(), why.to_owned()));
        }
        if self.reports.paths().next().is_some() {
            let why = "it is the result of `sweep`, and `--html` and `--junit` are for campaigns";
            return Err(Error::Parts(files[0].to_owned(), why.to_owned()));
        }
        let parts = Parts::<SweepResult>::read(files, self.builds())?;
        if self.missing {
            return Ok(print_remaining(&parts, out));
        }
        parts.check_none_is_missing()?;
        parts.print_unfinished();
        let whole = parts.sum().whole();
        whole.status().0.note();
        write(output, &serde_json::to_value(&whole).expect("it was read from JSON"), out)?;
        if self.json.is_some() {
            whole.print_findings(out);
            checks::print_table(&whole.checks, out);
        }
        Ok(self.announced(whole.status(), out))
    }

    fn open_outputs(&self) -> Result<(Option<Destination>, Reports), Error> {
        // Without `--json`, the result goes to standard output.
        if self.json.is_none() && self.reports.paths().any(is_stdout) {
            return Err(Error::TwoResults);
        }
        let mut outputs = Outputs::default();
        self.files.iter().try_for_each(|file| outputs.spare(file))?;
        self.corpus.iter().try_for_each(|corpus| outputs.folder(corpus))?;
        Ok((outputs.open(self.json.as_deref(), Kind::Result)?, self.reports.open(&mut outputs)?))
    }

    fn announced(&self, (status, verdict): (Status, String), out: &mut Out) -> Status {
        if status != Status::Clean {
            print_error(&verdict);
        } else if self.json.is_some() {
            say!(out, "{verdict}");
        }
        status
    }

    fn builds(&self) -> Builds {
        if self.allow_different_builds { Builds::Any } else { Builds::Same }
    }

    fn folders_and_files(&self) -> Result<(Vec<&Path>, Vec<&Path>), Error> {
        let (folders, files): (Vec<_>, Vec<_>) =
            self.files.iter().map(PathBuf::as_path).partition(|path| path.is_dir());
        match (folders.first(), &self.corpus) {
            (Some(folder), None) => {
                let why =
                    "it is a folder: name the results in it, or add `--corpus FOLDER` if it is a corpus";
                Err(Error::Parts(folder.to_path_buf(), why.to_owned()))
            }
            (None, Some(_)) => {
                Err(Error::new("`--corpus` needs the corpus folders of the shards after their results"))
            }
            _ if files.is_empty() => Err(Error::new("missing results: only folders were given")),
            _ => Ok((folders, files)),
        }
    }
}

fn print_remaining(parts: &Parts<impl Part>, out: &mut Out) -> Status {
    let Some(list) = parts.remaining_list() else { return Status::Clean };
    out.verbatim(list);
    Status::NotAPass
}

/// Without a file, standard output has the JSON only.
fn write(file: Option<Destination>, value: &Value, out: &mut Out) -> Result<(), Error> {
    if file.is_none() {
        out.verbatim(format_args!("{value:#}"));
    }
    write_json(file, || value.clone())
}
