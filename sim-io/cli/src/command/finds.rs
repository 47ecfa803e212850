//! Announces and saves each kind of failure when a search finds it, and saves its final timeline when the search has ended.
//!
//! ```text
//!   first run of a kind ──► standard error, NAME-found.json
//!   end of the search ──► one more run ──► NAME.json ──► NAME-found.json is removed
//! ```
//!
//! Invariants: a search that is killed loses no kind of failure. The first run of a kind depends on the workers; standard output
//! and the files of a finished search do not.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign::Found;
use sim_runtime::verdict::Failure;

use crate::files::timeline::{CoreFile, Origin, free_path};
use crate::files::{Kind, save};
use crate::out::{escaped, print_news};
use crate::status::{Error, note_find};
use crate::{progress, watch};

/// Says that the run with the name `run` has failed, and which file has its timeline. The report has the evidence.
pub(super) fn announce(run: &str, failure: &Failure, file: Option<&Path>) {
    note_find();
    print_news(&headline(run, failure, file));
}

/// The line of [`announce`].
pub(super) fn headline(run: &str, failure: &Failure, file: Option<&Path>) -> String {
    let file = file.map(|file| format!("; timeline: {}", file.display())).unwrap_or_default();
    escaped(&format!("found in {run}: {}: {}{file}", failure.category, failure.property))
}

/// The folder for the failures of one search.
pub struct Finds<'a> {
    simulation: &'a Core,
    origin: &'a Origin,
    folder: &'a Path,
    /// For each fingerprint, the file that was written at once, if that succeeded.
    provisional: BTreeMap<u64, Option<PathBuf>>,
}

impl<'a> Finds<'a> {
    /// For the timelines of `simulation`.
    pub fn new(simulation: &'a Core, origin: &'a Origin, folder: &'a Path) -> Self {
        Self { simulation, origin, folder, provisional: BTreeMap::new() }
    }

    /// Saves and announces a failure, if its kind is new. An error does not end the search.
    pub(super) fn add(&mut self, run: &str, timeline: &CoreTimeline, found: Found<'_>) {
        if !self.provisional.contains_key(&found.failure.fingerprint()) {
            announce(run, found.failure, self.save_at_once(timeline, found).as_deref());
        }
    }

    /// Saves the first failure of a kind without another run. An error is only a warning.
    pub(super) fn save_at_once(
        &mut self,
        timeline: &CoreTimeline,
        Found { failure, report }: Found<'_>,
    ) -> Option<PathBuf> {
        let kind = failure.fingerprint();
        let file = match report {
            Some(report) => self.origin.file_of_run(self.simulation, timeline.clone(), report),
            None => self.origin.file(self.simulation, timeline.clone()),
        };
        let saved = self.write(&format!("{kind:016x}-{}-found.json", timeline.seed), &file, &|_| false);
        if let Err(error) = &saved {
            print_news(&escaped(&format!("warning: {error}")));
        }
        self.provisional.entry(kind).or_insert(saved.ok()).clone()
    }

    /// Saves the final timeline of a kind under `name`, over no file with another timeline. If a signal leaves no time for its run,
    /// the provisional file stays.
    pub(super) fn keep(
        &mut self,
        name: &str,
        timeline: &CoreTimeline,
        failure: &Failure,
    ) -> Result<PathBuf, Error> {
        let step = format!("saving the timeline of seed {}", timeline.seed);
        let run = || self.origin.file_of_failure(self.simulation, timeline.clone(), failure);
        let Some(file) = progress::during(&step, watch::is_quiet(), run)? else {
            return match self.provisional.remove(&failure.fingerprint()).flatten() {
                Some(path) => Ok(path),
                None => self.write(name, &self.origin.file(self.simulation, timeline.clone()), &|_| false),
            };
        };
        self.save(name, &file)
    }

    /// Saves `file` under `name`, over no file with another timeline or other flags.
    pub fn save(&self, name: &str, file: &CoreFile) -> Result<PathBuf, Error> {
        self.write(name, file, &|old| old.timeline() == file.timeline() && old.arguments == file.arguments)
    }

    /// Removes the provisional files, once all final ones are saved.
    pub(super) fn finish(self) {
        for file in self.provisional.into_values().flatten() {
            // The user may have moved it.
            let _ = fs::remove_file(file);
        }
    }

    fn write(
        &self,
        name: &str,
        file: &CoreFile,
        may_replace: &dyn Fn(&CoreFile) -> bool,
    ) -> Result<PathBuf, Error> {
        fs::create_dir_all(self.folder).map_err(|error| Error::Write(self.folder.to_owned(), error))?;
        let path = free_path(self.simulation, &self.folder.join(name), may_replace);
        save(&path, Kind::Timeline, &file.encoded(self.simulation)).map(|()| path)
    }
}
