//! Runs the seeds of a campaign on its workers, until they are done or it must stop.
//!
//! Not here: when it stops (`stop.rs`), and what it prints meanwhile (`news.rs`).

use std::time::{Duration, Instant};

use sim_runner::campaign::{self, Event, Observed, Summary};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::{Failure, RunReport};
use sim_runtime::waiting_loops;

use super::early_finds::{EarlyFinds, Tested};
use super::news::News;
use super::outlines::Outlines;
use super::per_seed::PerSeed;
use super::stop::StopCondition;
use super::{Campaign, unfinished};
use crate::command::finds::Finds;
use crate::files::outcome::{Outcome, Stopped};

impl Campaign<'_> {
    /// The part of `--time` that is kept for saving and shrinking, once a run has failed.
    fn reserve(&self) -> Duration {
        const USUAL_KINDS: u32 = 3;
        const LONGEST_SAVING: Duration = Duration::from_secs(120);
        let time = self.options.time.unwrap_or_default();

        if self.options.shrink {
            (time / 2).min(self.options.shrink_time.unwrap_or(time).saturating_mul(USUAL_KINDS))
        } else if self.options.corpus.is_some() || self.test.is_some() {
            (time / 4).min(LONGEST_SAVING)
        } else {
            Duration::ZERO
        }
    }

    fn news(&self, seeds: u64) -> News<'_> {
        let tested = match &self.test {
            Some(test) => Tested::TestCommand(&test.arguments),
            None => Tested::Program(&self.origin.arguments),
        };
        News::new(seeds, EarlyFinds::new(tested, self.simulation.known()), self.can_pass, self.options.quiet)
    }

    /// Runs the seeds that an earlier part with `done` runs has `left` unfinished, and those after them.
    /// `is_enough` sees each run, and can end the campaign. Its caller reports the failures.
    #[expect(clippy::disallowed_methods, reason = "seeds per second are about real time")]
    pub fn run_seeds(
        &self,
        done: u64,
        left: &[u64],
        mut finds: Option<&mut Finds<'_>>,
        mut is_enough: Option<&mut dyn FnMut(&RunReport) -> bool>,
    ) -> (Summary, Outcome) {
        let Self { options, settings, .. } = self;
        let total = options.seeds.count();
        let share = self.shard().share(total) - done;
        let mut news = self.news(share);
        let started = Instant::now();
        let condition = StopCondition::new(
            options,
            self.first_lap.saturating_sub(done),
            started,
            self.reserve(),
            settings,
        );
        let mut per_seed = PerSeed::new(total);
        let skipped = done + left.len() as u64;
        let later = options.seeds.beginning_with(&self.first_seeds, self.shard(), options.reverse, skipped);
        let seeds = condition.limit(Vec::from(left).into_iter().chain(later));
        let mut observe = |event: Event<'_>| match event {
            Event::Found(seed, found) => {
                condition.note(found.report);
                let file = finds
                    .as_mut()
                    .and_then(|finds| finds.save_at_once(&self.simulation.timeline(seed), found));
                news.note_found(seed, found, file.as_deref());
            }
            Event::Judged(seed, findings) => news.note_judged(seed, findings),
            Event::Ended(report, summary) => {
                if let Some(report) = report {
                    per_seed.add(report);
                    if is_enough.as_mut().is_some_and(|is_enough| is_enough(report)) {
                        condition.give_up();
                    }
                }
                news.note_end(report, summary);
            }
            Event::Waiting(seeds) => news.show(seeds),
        };
        let outlines = Outlines::default();
        let run = outlines.run_by_seed(self.simulation.clone(), self.review.clone());
        let judged = self.test.clone().map(|test| (test, self.simulation.clone(), self.review.clone()));
        let of_worker = condition.clone();
        // The worker must know before it takes another seed.
        let run = move |seed, context: &_| {
            let mut report = judged
                .as_ref()
                .and_then(|(test, ..)| (test.finished_run)(seed))
                .unwrap_or_else(|| run(seed, context));
            if let Some((test, simulation, review)) = &judged {
                let examine = |timeline: &_, failure: &_| (test.examine)(simulation, timeline, failure);
                report = review.judge(&**simulation, seed, report, &examine);
            }
            if report.findings.has_new_failure() && !waiting_loops::has_found(&report) {
                of_worker.note(Some(&report));
            }
            report
        };
        let mut observed = campaign::run_observed(run, seeds, settings, &mut observe);
        let none: fn(u64) -> Vec<Failure> = |_| Vec::new();
        unfinished::count_failed(&mut observed, self.test.as_ref().map_or(none, |test| test.failures_so_far));
        let Observed { summary, mut abandoned, late, partial } = observed;
        let elapsed = started.elapsed();
        news.finish();
        let begun = summary.runs as usize + abandoned.len();
        abandoned.extend(left.iter().skip(begun));
        let stopped = if summary.interrupted {
            Some(Stopped::Interrupt)
        } else {
            condition.reason(summary.runs < share)
        };
        let outcome = Outcome {
            abandoned_seeds: abandoned,
            late_seeds: late,
            ..self.outcome(&summary, elapsed, stopped)
        };
        let mut outcome = outlines.complete(per_seed.complete(outcome));
        outcome.run_digests.retain(|seed, _| !partial.contains(seed));
        if self.has_waivers {
            outcome
                .failures
                .iter_mut()
                .for_each(|failed| failed.to_turn_off = failed.offer(&self.simulation));
        }
        (summary, outcome)
    }
}
