//! `merge`: combines the JSON results of all shards of a campaign or a sweep, as if one process had run it.
//!
//! Not here: which results belong together (`parts.rs`).

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::Value;

use crate::commands::{Error, Status};
use crate::corpus_join;
use crate::file_kind::{CAMPAIGN, SWEEP, kind_of, other_kind};
use crate::files::{Destination, check_folder, create, write_json};
use crate::input::read_text;
use crate::numbers::{counted, grouped};
use crate::out::{Out, escaped, print_error};
use crate::outcome::{Outcome, digest};
use crate::parts::{Builds, Part, Parts};
use crate::say;
use crate::shard::{Scheduler, Shard};
use crate::summary::print_failures;
use crate::sweep_result::SweepResult;

const IDLE_ALLOWED: u32 = 10_000;

/// `merge`
#[derive(Args, Clone, Debug)]
pub struct MergeArgs {
    /// Results of `campaign` or `sweep` with `--shard I/N --json FILE`, one for each I; with `--corpus`, also the corpus folders of the shards.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Write the result to this file instead of standard output, and print the failures and the verdict.
    #[arg(long)]
    pub json: Option<PathBuf>,
    /// Accepted number of runs per million in which no message reaches a server; with more, the exit status is 3.
    #[arg(long, value_name = "PER_MILLION", default_value_t = IDLE_ALLOWED)]
    pub idle_allowed: u32,
    /// Add the timelines in the given folders to this one, without duplicates; it is created if it does not exist.
    #[arg(long, value_name = "FOLDER")]
    corpus: Option<PathBuf>,
    /// Only print the shards that are missing or unfinished, as their scheduler numbers them, for example 3,7-9; if there are
    /// any, the exit status is 3.
    #[arg(long, conflicts_with_all = ["json", "corpus", "idle_allowed"])]
    missing: bool,
    /// Accept results of different executables, for example if each machine has compiled the same source.
    #[arg(long)]
    allow_different_builds: bool,
}

impl MergeArgs {
    /// Merges the files.
    ///
    /// # Errors
    /// When a file cannot be read, is not the result of a campaign or a sweep, or contradicts itself or another file, and when the
    /// result of a shard is missing or given twice.
    pub fn run(&self, out: &mut Out) -> Result<Status, Error> {
        let (folders, files) = self.folders_and_files()?;
        // A pipe can be read only once.
        if files[0].is_file() && read_text(files[0]).is_ok_and(|text| kind_of(&text) == Some(SWEEP)) {
            return self.merge_sweeps(&files, out);
        }
        let parts = Parts::<Outcome>::read(&files, self.builds())?;
        if self.missing {
            return Ok(print_remaining(&parts, out));
        }
        parts.check_none_is_missing()?;
        let output = create(self.json.as_deref())?;
        self.corpus.as_deref().map(check_folder).transpose()?;

        parts.print_unfinished();
        let whole = Outcome { shard: None, scheduler: None, ..parts.sum() };
        write(output, &whole.to_json(), out)?;
        if let Some(target) = &self.corpus {
            for file in corpus_join::join(&folders, target, &whole)? {
                print_error(&escaped(&format!("saved: {}", file.display())));
            }
        }
        if let Some(warning) = whole.coverage.refused_calls_warning() {
            print_error(&escaped(&warning));
        }
        if self.json.is_some() {
            print_failures(&whole, out);
        }
        Ok(self.announced(whole.status(self.idle_allowed), out))
    }

    fn merge_sweeps(&self, files: &[&Path], out: &mut Out) -> Result<Status, Error> {
        if self.corpus.is_some() || self.idle_allowed != IDLE_ALLOWED {
            let why = "it is the result of `sweep`, and `--corpus` and `--idle-allowed` are for campaigns";
            return Err(Error::Parts(files[0].to_owned(), why.to_owned()));
        }
        let parts = Parts::<SweepResult>::read(files, self.builds())?;
        if self.missing {
            return Ok(print_remaining(&parts, out));
        }
        parts.check_none_is_missing()?;
        let output = create(self.json.as_deref())?;
        parts.print_unfinished();
        let whole = parts.sum().whole();
        write(output, &serde_json::to_value(&whole).expect("it was read from JSON"), out)?;
        if self.json.is_some() {
            whole.print_findings(out);
        }
        Ok(self.announced(whole.status(), out))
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
            (None, Some(_)) => Err(Error::Other(
                "`--corpus` needs the corpus folders of the shards after their results".to_owned(),
            )),
            _ if files.is_empty() => Err(Error::Other("missing results: only folders were given".to_owned())),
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
    write_json(file, value)
}

/// Reads the result of a campaign.
pub(crate) fn read(file: &Path) -> Result<Outcome, Error> {
    let text = read_text(file).map_err(|error| Error::Read(file.to_owned(), error))?;
    let outcome: Outcome =
        serde_json::from_str(&text).map_err(|error| match other_kind(&text, CAMPAIGN) {
            Some(kind) => Error::NotAResult(file.to_owned(), kind),
            None => Error::Outcome(file.to_owned(), error),
        })?;
    let invalid = |why: String| Error::Outcome(file.to_owned(), serde::de::Error::custom(why));
    digest(&outcome.digest).map_err(|error| invalid(error.to_string()))?;
    if outcome.runs > outcome.share() {
        let (runs, seeds) = (counted(outcome.runs, "run"), counted(outcome.share(), "seed"));
        return Err(invalid(format!("it has {runs} for {seeds}")));
    }
    Ok(outcome)
}

/// Why `part` is not of the same campaign as `other`, which the text calls `name`.
pub(crate) fn conflict(part: &Outcome, other: &Outcome, name: &str, builds: Builds) -> Option<String> {
    // Release 97254d4 did not name the simulation, and 0502f30 not the executable. Their seeds mean other runs.
    let release = |outcome: &Outcome| (outcome.simulation.is_empty(), outcome.program.is_none());
    let changed_inputs = part.inputs.changes_since(&other.inputs);
    Some(if release(part) != release(other) {
        format!("it and {name} are of different releases: all shards must run with the same one")
    } else if part.simulation != other.simulation {
        format!("it is of `{}`, but {name} is of `{}`", part.simulation, other.simulation)
    } else if (&part.seeds, &part.flags) != (&other.seeds, &other.flags) {
        format!(
            "it has seeds {} and flags `{}`, but {name} has seeds {} and flags `{}`",
            part.seeds, part.flags, other.seeds, other.flags
        )
    } else if !changed_inputs.is_empty() {
        format!("it has other inputs than {name}: {}", changed_inputs.join(", "))
    } else if part.program.is_some() && part.corpus.is_some() != other.corpus.is_some() {
        format!("it and {name} differ in `--corpus`: all shards must have a corpus, or none")
    } else if builds == Builds::Same && part.program != other.program {
        let [theirs, ours] = [part, other].map(|outcome| outcome.program.as_deref().unwrap_or_default());
        format!("it is of another executable than {name} (checksum {theirs}, not {ours})")
    } else {
        return None;
    })
}

impl Part for Outcome {
    const HOW_TO_FINISH: &str = "`campaign --resume-from FILE` runs the remaining seeds of a shard";

    fn read(file: &Path) -> Result<Self, Error> {
        read(file)
    }

    fn shard(&self) -> Shard {
        self.shard.unwrap_or(Shard::WHOLE)
    }

    fn scheduler(&self) -> Option<Scheduler> {
        self.scheduler
    }

    fn runs(&self) -> u64 {
        self.runs
    }

    fn stopped_after(&self) -> Option<String> {
        (!self.is_finished()).then(|| format!("{} of {}", grouped(self.runs), counted(self.share(), "seed")))
    }

    fn conflict(&self, other: &Self, name: &str, builds: Builds) -> Option<String> {
        conflict(self, other, name, builds)
    }

    fn failure_missing_in(&self, later: &Self) -> Option<String> {
        let has = |seed| later.failures.binary_search_by_key(&seed, |run| run.seed).is_ok();
        self.failures.iter().find(|run| !has(run.seed)).map(|lost| format!("seed {} did not pass", lost.seed))
    }

    fn add(&mut self, other: Self) {
        self.merge(other).expect("`read` has checked the digests");
        // The seeds that remain are no longer all at one end.
        self.unfinished = None;
    }
}
