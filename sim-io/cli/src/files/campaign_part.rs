//! The result of a campaign as one part among others: of a shard, or from before a stop.

use std::path::Path;

use super::input::read_text;
use super::kind::{CAMPAIGN, other_kind};
use super::outcome::Outcome;
use super::outcome_join::digest;
use super::parts::{Builds, Part};
use super::stored;
use crate::numbers::{counted, grouped};
use crate::shard::{Scheduler, Shard};
use crate::status::Error;

/// Makes a result of `raft-sim engine` one of `faultrun engine`.
fn migrate_flags(outcome: &mut Outcome) {
    let flags = Vec::from_iter(outcome.flags.split(' ').map(str::to_owned));
    let current = stored::flags_of_result(&outcome.simulation, &flags);
    if current == flags {
        return;
    }
    outcome.flags = current.join(" ");

    let of_seeds = outcome.failures.iter_mut().map(|failed| &mut failed.reproduce);
    let of_files =
        outcome.corpus.iter_mut().flat_map(|corpus| &mut corpus.failures).map(|failed| &mut failed.reproduce);
    of_seeds
        .chain(of_files)
        .chain(outcome.suspicious_runs.values_mut())
        .for_each(stored::replay_with_faultrun);
}

impl Part for Outcome {
    const HOW_TO_FINISH: &str = "`campaign --resume-from FILE` runs the remaining seeds of a shard";

    fn read(file: &Path) -> Result<Self, Error> {
        let text = read_text(file).map_err(|error| Error::Read(file.to_owned(), error))?;
        let mut outcome: Outcome =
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
        if outcome.abandoned_seeds.len() as u64 > outcome.share() - outcome.runs {
            return Err(invalid("it has more abandoned seeds than seeds without a run".to_owned()));
        }
        outcome.failures.iter_mut().for_each(super::outcome::Failed::migrate);
        migrate_flags(&mut outcome);
        Ok(outcome)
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
        // Release 97254d4 did not name the simulation, and 0502f30 not the executable. Their seeds mean other runs.
        let release = |outcome: &Outcome| (outcome.simulation.is_empty(), outcome.program.is_none());
        let changed_inputs = self.inputs.changes_since(&other.inputs);
        Some(if release(self) != release(other) {
            format!("it and {name} are of different releases: all shards must run with the same one")
        } else if self.simulation != other.simulation {
            format!("it is of `{}`, but {name} is of `{}`", self.simulation, other.simulation)
        } else if (&self.seeds, &self.flags) != (&other.seeds, &other.flags) {
            format!(
                "it has seeds {} and flags `{}`, but {name} has seeds {} and flags `{}`",
                self.seeds, self.flags, other.seeds, other.flags
            )
        } else if !changed_inputs.is_empty() {
            format!("it has other inputs than {name}: {}", changed_inputs.join(", "))
        } else if self.program.is_some() && self.corpus.is_some() != other.corpus.is_some() {
            format!("it and {name} differ in `--corpus`: all shards must have a corpus, or none")
        } else if builds == Builds::Same && self.program != other.program {
            let [theirs, ours] = [self, other].map(|outcome| outcome.program.as_deref().unwrap_or_default());
            format!("it is of another executable than {name} (checksum {theirs}, not {ours})")
        } else {
            return None;
        })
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
