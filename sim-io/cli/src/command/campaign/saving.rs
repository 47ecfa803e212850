//! Saves and shrinks the failures of a campaign, after its last seed.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use sim_runner::campaign::{FailedRun, Summary};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::Category;

use super::{Campaign, failure_folder};
use crate::command::finds::Finds;
use crate::command::shrinking;
use crate::files::corpus::file_name;
use crate::files::outcome::Outcome;
use crate::files::suspicion;
use crate::out::{Out, escaped};
use crate::report::run::tell_briefly;
use crate::say;
use crate::status::Error;

impl Campaign<'_> {
    /// Adds the lowest seed of each kind of failure to the corpus, or else the suspicious runs. Known failures are left out.
    pub(super) fn keep_failures(
        &self,
        summary: &Summary,
        outcome: &Outcome,
        mut finds: Finds<'_>,
        out: &mut Out,
    ) -> Result<(), Error> {
        let is_new = |run: &&FailedRun| {
            run.first.category.is_failure() && !self.simulation.known().contains(&run.first)
        };
        let failed = summary.failures.iter().filter(is_new).map(|run| (&run.seed, &run.first));
        let suspicious = suspicion::runs_to_save(&outcome.conclusion(self.options.idle_allowed));
        let has_hung = |seed: u64| summary.failures.iter().any(|run| run.seed == seed && run.has_hung());

        let mut kinds = BTreeSet::new();
        for (seed, first) in failed.chain(&suspicious) {
            if kinds.insert(first.fingerprint()) {
                let name = file_name(first.fingerprint(), &self.origin.arguments, *seed);
                // A run that has hung after its failure is not repeated either.
                let category = if has_hung(*seed) { Category::Hung } else { first.category };
                let mut ending = first.clone();
                ending.category = category;
                let kept = finds.keep(&name, &self.simulation.timeline(*seed), &ending)?;
                say!(out, "saved: {}", escaped(&kept.display().to_string()));
            }
        }
        finds.finish();
        Ok(())
    }

    /// Shrinks the failure of the lowest seed of each kind, the gravest first.
    pub(super) fn shrink_failures(
        &self,
        summary: &Summary,
        outcome: &mut Outcome,
        out: &mut Out,
    ) -> Result<(), Error> {
        let Self { options, simulation, origin, .. } = self;
        let folder = failure_folder(options);
        // A signal that ended the campaign ends shrinking, too.
        let settings = sim_runner::shrink::Settings {
            stop: self.settings.stop.clone(),
            ..shrinking::settings(options.workers.jobs, options.shrink_seeds)
        };
        let mut kinds = BTreeSet::new();
        // A run that hangs would hang again, and take this process with it.
        let is_shrunk = |run: &&FailedRun| run.first.category.is_failure() && !run.has_hung();
        let mut shrunk: Vec<&FailedRun> = summary.failures.iter().filter(is_shrunk).collect();
        shrunk.retain(|run| !simulation.known().contains(&run.first));
        shrunk.sort_by_key(|run| run.first.category.rank());

        // The other fingerprints of a kind have the same origin, so they would explain the same bug again.
        let leading: BTreeSet<_> = outcome.kinds().iter().map(|runs| runs[0].fingerprint.clone()).collect();
        shrunk.retain(|run| leading.contains(&format!("{:016x}", run.first.fingerprint())));

        for run in shrunk {
            let kind = run.first.fingerprint();
            if !kinds.insert(kind) || settings.stop.load(Ordering::Relaxed) {
                continue;
            }
            std::fs::create_dir_all(&folder).map_err(|error| Error::Write(folder.clone(), error))?;
            let file = folder.join(file_name(kind, &origin.arguments, run.seed));
            let shrunk = shrinking::shrink_to(
                simulation,
                shrinking::Start {
                    timeline: &simulation.timeline(run.seed),
                    origin,
                    shortcut: self.conventions.shortcut,
                },
                &settings,
                self.options.shrink_time,
                shrinking::Target::Beside(&file),
                options.quiet,
                out,
            )?;
            let Ok(shrunk) = shrunk else { continue };
            if let Some(story) = shrunk.story.as_ref().filter(|_| !options.quiet) {
                tell_briefly(story, out);
            }
            if let Some(failed) = outcome.failures.iter_mut().find(|failed| failed.seed == run.seed) {
                failed.shrunk = Some(shrunk.in_words());
            }
        }
        Ok(())
    }
}
