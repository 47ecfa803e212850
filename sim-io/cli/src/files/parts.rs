//! The results of the shards of one search: whether they belong together, and which are missing.
//!
//! A shard that was stopped counts with the runs that it made. A later result of the same shard takes its place.
//!
//! Not here: what a result contains (`outcome.rs`, `sweep_result.rs`).

use std::cmp::Reverse;
use std::path::Path;

use crate::out::{print_error, print_help};
use crate::shard::{Scheduler, Shard, ShardSet};
use crate::status::Error;

/// The executables that may have run the parts of a search.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Builds {
    Same,
    Any,
}

/// The result of one shard.
pub(crate) trait Part: Sized {
    /// How to finish a shard that no scheduler has started.
    const HOW_TO_FINISH: &str;

    fn read(file: &Path) -> Result<Self, Error>;
    fn shard(&self) -> Shard;
    fn scheduler(&self) -> Option<Scheduler>;
    fn runs(&self) -> u64;
    /// How far it came, as in "3 of 9 seeds". `None` if it has finished.
    fn stopped_after(&self) -> Option<String>;
    /// Why it is not of the same search as `other`, which the text calls `name`.
    fn conflict(&self, other: &Self, name: &str, builds: Builds) -> Option<String>;
    /// A failure that a `later` result of the same shard lacks, as a clause.
    fn failure_missing_in(&self, later: &Self) -> Option<String>;
    fn add(&mut self, other: Self);
}

/// Results of one search: at least one, at most one for each shard, in the order of the shards.
pub(crate) struct Parts<P> {
    results: Vec<P>,
    of: u64,
}

impl<P: Part> Parts<P> {
    pub(crate) fn read(files: &[&Path], builds: Builds) -> Result<Self, Error> {
        let mut parts =
            files.iter().map(|&file| Ok((file, P::read(file)?))).collect::<Result<Vec<_>, Error>>()?;
        parts.sort_by_key(|(_, part)| (part.shard(), Reverse(part.runs())));
        let (name, first) = (parts[0].0.display().to_string(), &parts[0].1);
        let of = first.shard().of;
        for (file, part) in &parts {
            let refuse = |why: String| Err(Error::Parts(file.to_path_buf(), why));
            if part.shard().of != of {
                return refuse(format!("it is one of {} shards, but {name} is one of {of}", part.shard().of));
            }
            if let Some(why) = part.conflict(first, &name, Builds::Any) {
                return refuse(why);
            }
            if let Some(why) = part.conflict(first, &name, builds) {
                return refuse(
                    why + "; if both were built from the same source, add `--allow-different-builds`",
                );
            }
        }
        for results in parts.chunk_by(|a, b| a.1.shard() == b.1.shard()) {
            let (later_file, later) = &results[0];
            for (file, earlier) in &results[1..] {
                let refuse = |why: String| Err(Error::Parts(file.to_path_buf(), why));
                if earlier.runs() == later.runs() {
                    return refuse(format!("the result of shard {} is given twice", later.shard()));
                }
                if let Some(lost) = earlier.failure_missing_in(later) {
                    let later = later_file.display();
                    return refuse(format!("{lost}, but {later} of the same shard does not list it"));
                }
            }
        }
        parts.dedup_by_key(|(_, part)| part.shard());
        Ok(Self { results: parts.into_iter().map(|(_, part)| part).collect(), of })
    }

    fn scheduler(&self) -> Option<Scheduler> {
        self.results.iter().find_map(P::scheduler)
    }

    /// The shards that are missing or unfinished.
    fn remaining(&self) -> ShardSet {
        let finished = self.results.iter().filter(|part| part.stopped_after().is_none());
        ShardSet::all_but(finished.map(|part| part.shard().number), self.of)
    }

    /// The same, as their scheduler numbers them. `None` if there are none.
    pub(crate) fn remaining_list(&self) -> Option<String> {
        let remaining = self.remaining();
        (!remaining.is_empty()).then(|| remaining.notation(self.scheduler()))
    }

    fn advice(&self) -> Option<String> {
        self.scheduler().map(|scheduler| scheduler.advice(&self.remaining(), self.of))
    }

    pub(crate) fn check_none_is_missing(&self) -> Result<(), Error> {
        let of = self.of;
        let missing = ShardSet::all_but(self.results.iter().map(|part| part.shard().number), of);
        let error = match missing.only() {
            Some(number) => Error::Missing(Shard { number, of }),
            None if missing.is_empty() => return Ok(()),
            None => Error::new(format!("missing results of shards {} of {of}", missing.notation(None))),
        };
        Err(match self.advice() {
            Some(advice) => error.with_help(advice),
            None => error,
        })
    }

    pub(crate) fn print_unfinished(&self) {
        if self.of == 1 || self.remaining().is_empty() {
            return;
        }
        for part in &self.results {
            if let Some(progress) = part.stopped_after() {
                print_error(&format!("shard {} was stopped after {progress}", part.shard()));
            }
        }
        print_help(&format!("help: {}", self.advice().as_deref().unwrap_or(P::HOW_TO_FINISH)));
    }

    pub(crate) fn sum(self) -> P {
        let mut results = self.results.into_iter();
        let mut whole = results.next().expect("there is a file");
        results.for_each(|part| whole.add(part));
        whole
    }
}
