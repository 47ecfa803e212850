//! Runs the seeds of a search or its replay, and shrinks, confirms and groups their failures.
//!
//! Invariant: a failing sequence counts as known only if it has the steps of a known story and passes without its trigger, or has
//! been shrunk to a known kind, or if a pattern accepts each kind of its panic. On threads nothing is shrunk, and a kind has no trigger.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use super::failure::{Certainty, Failure, Trigger, accepts_each_kind};
use super::first_failure::FirstFailure;
use super::report::Test;
use super::runner::{Budget, Runner};
use super::shrink::{MOST_TRIES, Shrinker};
use super::time_limit::TimeLimit;
use crate::alarm::{Alarm, Rule};
use crate::counts::Counts;
use crate::sequence::{Attempt, Care, Plan};
use crate::step::Step;
use crate::story::Line;
use crate::text::counted;

/// Once the test fails anyway, further sequences with one alarm are only counted. Shrinking costs as much as a few hundred seeds.
const MOST_SHRUNK_OF_ALARM: usize = 12;

/// The search ends when the [`expense`] of its new failures has reached this sum.
const MOST_EXPENSE: u64 = 1_000;

/// An object with `select!` or a race can need several runs of a replay to fail.
const REPLAYS: usize = 20;

/// The time between two lines of progress, which `--nocapture` shows.
const PROGRESS: Duration = Duration::from_secs(5);

pub(super) struct Campaign<'a> {
    runner: Runner<'a>,
    known: &'a [String],
    /// With `Oracle::Rest` off, a hang only ends its sequence.
    checks_hangs: bool,
    pub(super) counts: Counts,
    pub(super) failures: Vec<Failure>,
    /// One for each sequence that was shrunk.
    shrunk: Vec<Alarm>,
    /// A node has neither: its clock is simulated, and its first failure ends it.
    limit: Option<TimeLimit>,
    first_failure: Option<FirstFailure<'a>>,
    has_reached_limit: bool,
}

impl<'a> Campaign<'a> {
    pub(super) fn new(runner: Runner<'a>, known: &'a [String], checks_hangs: bool) -> Self {
        let counts = Counts::default();
        Self {
            runner,
            known,
            checks_hangs,
            counts,
            failures: Vec::new(),
            shrunk: Vec::new(),
            limit: None,
            first_failure: None,
            has_reached_limit: false,
        }
    }

    pub(super) fn use_real_time(&mut self, limit: TimeLimit, test: &'a Test) {
        self.limit = Some(limit);
        self.first_failure = Some(FirstFailure::new(test, matches!(self.runner, Runner::Workers(_))));
    }

    /// The limit, if it has left seeds untried.
    pub(super) fn reached_limit(&self) -> Option<TimeLimit> {
        self.limit.filter(|_| self.has_reached_limit)
    }

    pub(super) fn known(&self) -> &'a [String] {
        self.known
    }

    pub(super) fn can_go_on(&self) -> bool {
        self.runner.has(Budget::Search)
    }

    /// A store's crash test has a table of its own.
    pub(super) fn counts_calls(&self) -> bool {
        !matches!(self.runner, Runner::Store(_))
    }

    /// Whether a sequence could end the process that runs it.
    pub(super) fn may_be_fatal(&self) -> bool {
        !self.checks_hangs || self.failures.iter().any(|failure| failure.alarm.rule.is_fatal())
    }

    pub(super) fn new_failures(&self) -> impl Iterator<Item = &Failure> {
        self.failures.iter().filter(|failure| is_new(failure, self.known))
    }

    /// The error is that of a wrong declaration.
    #[expect(clippy::disallowed_methods, reason = "progress is about real time")]
    pub(super) async fn search(&mut self, mut seeds: RangeInclusive<u64>) -> Result<(), String> {
        // This checks the names.
        valid(&self.runner.replay(&[]).await)?;

        let mut latest_line = Instant::now();
        while !seeds.is_empty() && self.can_go_on() {
            if self.counts.sequences > 0 && self.limit.is_some_and(|limit| limit.is_reached()) {
                self.has_reached_limit = true;
                break;
            }
            self.print_first_failure();
            if !self.runner.is_simulated() && latest_line.elapsed() > PROGRESS {
                latest_line = Instant::now();
                let failed: u64 = self.failures.iter().map(|failure| failure.sequences).sum();
                eprintln!("note: {}, {failed} failed", counted(self.counts.sequences, "sequence"));
            }
            for (seed, attempt) in self.runner.search(&mut seeds, &mut self.counts).await {
                self.print_first_failure();
                self.add(seed, attempt).await?;
                if self
                    .new_failures()
                    .any(|it| it.certainty == Certainty::NotShrunk || it.alarm.is_hung_declaration())
                {
                    return Ok(());
                }
            }

            let spent: u64 = self.new_failures().map(|it| it.sequences * expense(it.alarm.rule)).sum();
            // A report must not depend on the speed of the machine.
            let has_spent_all = spent >= MOST_EXPENSE && !self.runner.is_within_batch();
            // The sequences of a simulated seed share their runtime, which a failure may have left with tasks that panic or spin.
            if has_spent_all || (spent > 0 && matches!(self.runner, Runner::Node(..))) {
                break;
            }
        }
        Ok(())
    }

    fn print_first_failure(&mut self) {
        let failure = self.failures.iter().find(|failure| is_new(failure, self.known));
        if let Some((first_failure, failure)) = self.first_failure.as_mut().zip(failure) {
            first_failure.print(failure);
        }
    }

    /// Returns the first run.
    pub(super) async fn replay(&mut self, steps: &[Step]) -> Result<Attempt, String> {
        let first = self.runner.confirm(steps, Care::ManyTicks).await;
        valid(&first)?;

        let mut attempt = first.clone();
        let replays = if self.runner.is_simulated() && !self.runner.has_threads() { 1 } else { REPLAYS };
        for _ in 1..replays {
            if attempt.alarm.is_none() {
                attempt = self.runner.replay(steps).await;
            }
        }

        if let Some(alarm) = attempt.alarm.clone().filter(|alarm| !alarm.is_hasty || first.alarm.is_some()) {
            let (confirmed, certainty) = self.confirm(attempt, &alarm).await;
            let was_only_slow =
                first.alarm.is_none() && alarm.rule == Rule::Hung && certainty == Certainty::NotRepeated;
            if !was_only_slow {
                self.failures.push(Failure::new(None, confirmed, certainty));
            }
        }
        Ok(first)
    }

    async fn add(&mut self, seed: u64, mut attempt: Attempt) -> Result<(), String> {
        loop {
            valid(&attempt)?;
            let Some(alarm) = attempt.alarm.clone() else { return Ok(()) };
            if alarm.rule == Rule::Hung && !self.checks_hangs {
                self.counts.cut_short += 1;
                return Ok(());
            }
            if self.runner.has_threads() {
                self.merge(Failure::new(Some(seed), attempt, Certainty::NotReplayed));
                return Ok(());
            }
            if let Some(index) = self.failure_for(&mut attempt, &alarm).await {
                self.failures[index].sequences += 1;
                return Ok(());
            }

            if alarm.is_hasty {
                let plan = Plan::Steps(&attempt.steps(), Care::ManyTicks);
                let patient = self.runner.run(plan, &mut Counts::default()).await;
                if !patient.fails_like(&alarm) {
                    attempt = patient;
                    continue;
                }
            }

            let failure = self.shrink(seed, attempt, &alarm).await;
            let was_only_slow = alarm.rule == Rule::Hung
                && !matches!(failure.certainty, Certainty::Confirmed | Certainty::NotShrunk);
            if was_only_slow && self.runner.allow_more_time() {
                attempt = self.runner.run(Plan::Seed(seed), &mut Counts::default()).await;
                continue;
            }

            self.merge(failure);
            return Ok(());
        }
    }

    fn merge(&mut self, failure: Failure) {
        match self.failures.iter_mut().find(|old| old.kind == failure.kind) {
            Some(old) => old.merge(failure),
            None => self.failures.push(failure),
        }
    }

    /// The failure under which `attempt` is counted without shrinking. Otherwise, `attempt` loses the triggers that it does not need.
    async fn failure_for(&mut self, attempt: &mut Attempt, alarm: &Alarm) -> Option<usize> {
        let has_shrunk_enough =
            self.shrunk.iter().filter(|it| it.is_like(alarm)).count() >= MOST_SHRUNK_OF_ALARM;
        // Its kinds matter only for the warning that a pattern covers several.
        if has_shrunk_enough && self.known.iter().any(|pattern| accepts_each_kind(pattern, alarm)) {
            let is_alike = |it: &Failure| it.alarm.is_like(alarm) && !is_new(it, self.known);
            if let Some(index) = self.failures.iter().position(is_alike) {
                return Some(index);
            }
        }

        let mut without_trigger = None;
        for (index, failure) in self.failures.iter().enumerate().filter(|(_, it)| it.alarm.is_like(alarm)) {
            if failure.is_alone {
                let story = &attempt.story;
                let own = story.iter().filter(|line| failure.needs(line, story)).filter_map(Line::own_step);
                let own = Vec::from_iter(own.cloned());
                if failure.is_within(story) && self.runner.replay(&own).await.fails_like(alarm) {
                    return Some(index);
                }
                continue;
            }
            let Some(trigger) = &failure.trigger else {
                without_trigger = Some(index);
                continue;
            };
            if !failure.is_within(&attempt.story) {
                continue;
            }
            let is_trigger = |line: &Line, story: &[Line]| Trigger::of(line, story).as_ref() == Some(trigger);

            let story = &attempt.story;
            if story.iter().any(|line| !line.is_implied && is_trigger(line, story)) {
                let others = story.iter().filter(|line| !is_trigger(line, story)).filter_map(Line::own_step);
                let reduced = self.runner.replay(&Vec::from_iter(others.cloned())).await;
                if !reduced.fails_like(alarm) {
                    return Some(index);
                }
                *attempt = reduced;
            }
            // An oracle's own release or cancellation cannot be left out.
            if attempt.story.iter().any(|line| is_trigger(line, &attempt.story)) {
                return Some(index);
            }
        }

        let is_alike = |failure: &Failure| failure.alarm.is_like(alarm) && is_new(failure, self.known);
        without_trigger.or(if has_shrunk_enough { self.failures.iter().position(is_alike) } else { None })
    }

    async fn shrink(&mut self, seed: u64, attempt: Attempt, alarm: &Alarm) -> Failure {
        self.shrunk.push(alarm.clone());
        let limit = self.limit.map(|limit| limit.of_shrinking());
        let mut has_run_out = false;

        let known = self.known;
        let earlier = self.failures.iter().find(|failure| is_new(failure, known));
        let so_far = |best: &Attempt| {
            let failure = Failure::new(Some(seed), best.clone(), Certainty::BeingShrunk);
            // A step that seems to hang may only be slow.
            let may_pass = alarm.rule == Rule::Hung || known.iter().any(|pattern| failure.may_match(pattern));
            (!may_pass).then_some(failure)
        };
        self.first_failure.iter_mut().for_each(FirstFailure::begin_shrinking);
        let mut has_time = |best: &Attempt| {
            match (&mut self.first_failure, earlier) {
                (Some(first_failure), Some(earlier)) => first_failure.print(earlier),
                (Some(first_failure), None) => first_failure.print_while_shrinking(|| so_far(best)),
                (None, _) => {}
            }
            has_run_out = limit.is_some_and(|limit| limit.is_reached());
            !has_run_out
        };

        let (shrunk, has_repeated) = Shrinker::shrink(&mut self.runner, attempt, alarm, &mut has_time).await;
        if !has_repeated {
            let is_doubtful = alarm.rule.needs_rest() && !self.runner.is_simulated();
            return Failure::new(
                Some(seed),
                shrunk,
                if is_doubtful { Certainty::Doubtful } else { Certainty::NotRepeated },
            );
        }

        // Only a story that will be shown is worth a new process and real time.
        let at_best = if has_run_out { Certainty::NotShrunk } else { Certainty::Confirmed };
        let failure = Failure::new(Some(seed), shrunk, at_best);
        if self.failures.iter().any(|old| old.kind == failure.kind && old.rank() <= failure.rank()) {
            return failure;
        }
        let (confirmed, certainty) = self.confirm(failure.attempt, alarm).await;
        Failure::new(Some(seed), confirmed, certainty.max(at_best))
    }

    async fn confirm(&mut self, attempt: Attempt, alarm: &Alarm) -> (Attempt, Certainty) {
        if self.runner.has_threads() {
            return (attempt, Certainty::NotReplayed);
        }
        if let Runner::Store(store) = &mut self.runner {
            let explained = store.explain(&attempt.steps(), alarm);
            return (if explained.fails_like(alarm) { explained } else { attempt }, Certainty::Confirmed);
        }
        if self.runner.is_simulated() {
            return (attempt, Certainty::Confirmed);
        }

        let steps = attempt.steps();
        let care = if alarm.rule.needs_rest() { Care::RealTime } else { Care::AllTimers };
        for _ in 0..if alarm.rule == Rule::Hung { 2 } else { 2 * MOST_TRIES } {
            let again = self.runner.confirm(&steps, care).await;
            if again.fails_like(alarm) {
                return (again, Certainty::Confirmed);
            }
        }
        (attempt, if alarm.rule.needs_rest() { Certainty::Doubtful } else { Certainty::NotRepeated })
    }
}

fn is_new(failure: &Failure, known: &[String]) -> bool {
    !known.iter().any(|pattern| failure.matches(pattern))
}

/// A failing sequence is replayed once or twice. One without rest takes longer, and one that ends its process much longer.
fn expense(rule: Rule) -> u64 {
    match rule {
        Rule::Hung | Rule::Crash => 100,
        Rule::NoRest => 5,
        // Many stores have such a failure, which must not end the search for others.
        Rule::Creation => 0,
        // A seed of a store has hundreds of crash points.
        _ if rule.is_of_store() => 60,
        _ => 1,
    }
}

fn valid(attempt: &Attempt) -> Result<(), String> {
    match &attempt.alarm {
        Some(alarm) if alarm.rule == Rule::Invalid => Err(alarm.evidence.clone()),
        _ => Ok(()),
    }
}
