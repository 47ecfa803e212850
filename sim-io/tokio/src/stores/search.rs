//! The calls and crashes of one seed.
//!
//! ```text
//!   first incarnation ──each crash──► second ones ──some crashes──► third ones ──some crashes──► fourth ones, which only open
//! ```
//!
//! The crashes of a level are tried in rounds, as in a sweep: each round has one more of each class, until the work of the level is spent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use sim_calls::parts::{Attempt, Draws, Random, Rule, SIZES_BYTES, Step, Stop};
use sim_io::runtime::rng::mix;

use super::coverage::Result as Tried;
use super::crash::{Crash, Incarnation, Way};
use super::declaration::{Declaration, Survives};
use super::program::{Plan, Stage};
use super::replay::{self, SCHEDULES};
use super::run::cost_of_crash;
use super::tester::{Failed, Tester, Verdict, call_step};
use super::{digest, story};

/// What the crashes of one level may cost. The search has 12,000,000, so an expensive store still gets a dozen seeds: most bugs need
/// certain calls, and then fail at many points.
#[derive(Copy, Clone)]
struct Quota {
    work: u64,
    /// So many are tried beyond that, within [`WORK_OF_SEED`].
    least_crashes: u64,
}

const LEVELS: [Quota; 3] = [
    Quota { work: 450_000, least_crashes: 14 },
    Quota { work: 250_000, least_crashes: 3 },
    Quota { work: 50_000, least_crashes: 1 },
];
/// No crash of a seed is tried after this work. Only a store with very expensive runs reaches it, such as one that spins.
const WORK_OF_SEED: u64 = 6_000_000;
/// The creation is alike in all seeds, so only one seed in so many crashes it.
const SEEDS_PER_CREATION: u64 = 4;
const CREATION: Quota = Quota { work: 350_000, least_crashes: 10 };

/// The plans of the incarnations of `seed`, one more than it has levels.
fn draw_plans(declaration: &Declaration, seed: u64) -> Vec<Plan> {
    let mut random = Random::new(mix(seed, 1));
    let schedule = 1 + seed % SCHEDULES;
    let size_bytes = (seed % 3 != 1).then(|| SIZES_BYTES[seed as usize % SIZES_BYTES.len()]);
    let draws = Some(Draws { seed: mix(seed, 2), size_bytes });

    // A bug that needs one operation three times is likelier among few operations.
    let operations = &declaration.operations;
    let quarters_left_out = if operations.len() < 3 { 0 } else { random.below(2) };
    let kept = operations
        .iter()
        .enumerate()
        .filter(|(index, _)| *index == 0 || random.below(4) >= quarters_left_out);
    let mix =
        Vec::from_iter(kept.flat_map(|(_, operation)| std::iter::repeat_n(operation.name, operation.weight)));

    let lengths = [3 + random.below(8), 1 + random.below(3), 1, 0];
    let mut calls = 0;
    let mut latest = mix[0];
    let mut plans = Vec::new();
    for (depth, length) in lengths.into_iter().enumerate() {
        let mut steps = Vec::new();
        for _ in 0..length {
            calls += 1;
            // Most operations do nothing to an empty store, and many bugs show in the item that is added after them.
            let adds =
                if calls == 1 { random.below(8) > 0 } else { latest != mix[0] && random.below(2) == 0 };
            latest = if adds { mix[0] } else { mix[random.below(mix.len())] };
            steps.push(call_step(calls, latest));
        }
        plans.push(Plan {
            steps,
            draws,
            seed: replay::seed_of_run(schedule, depth),
            is_reference: false,
            has_last_read: true,
        });
    }

    let first = &mut plans[0].steps;
    if declaration.has_disk_errors && !seed.is_multiple_of(4) {
        first.insert(first.len() - 1 - random.below(2), Step::DiskError(1 + random.below(4) as u32));
    } else if random.below(6) == 0 {
        // For a store that flushes or compacts by a timer.
        first.insert(1 + random.below(first.len()), Step::Wait(Duration::from_secs(1)));
    }
    plans
}

/// Returns one attempt for each alarm.
pub(super) fn run_seed(tester: &mut Tester, seed: u64) -> Vec<Attempt> {
    let plans = draw_plans(&tester.declaration, seed);
    tester.tally.seeds += 1;
    let most_work = tester.work + WORK_OF_SEED;
    let mut search = Search { tester, seed, most_work, failures: Vec::new(), seen: BTreeSet::new() };

    let (mut first, _) = search.tester.start(None, &plans[0], true);
    let verdict = search.tester.judge(&first);
    // The calls before one that fails still have their crash points.
    search.note(verdict);
    if search.tester.declaration.promise_of_close() > Survives::Nothing {
        (first, _) = search.tester.start(None, &Plan { has_last_read: false, ..plans[0].clone() }, true);
        let verdict = search.tester.judge(&first);
        search.note(verdict);
    }

    let mut parents = vec![first];
    for (level, quota) in LEVELS.into_iter().enumerate() {
        let has_power_losses = search.tester.declaration.strongest_promise() == Survives::PowerLoss;
        let power_losses = has_power_losses.then_some(&search.tester.power_losses);
        let crashes = parents.iter().flat_map(|parent| parent.crashes(power_losses));
        let (of_creation, others): (Vec<_>, Vec<_>) =
            crashes.partition(|crash| level == 0 && crash.point().progress.stage == Stage::Open);

        let next = search.try_crashes(others, &plans[level + 1], level, quota);
        let of_creation = if seed % SEEDS_PER_CREATION == 1 { of_creation } else { Vec::new() };
        parents = [next, search.try_crashes(of_creation, &plans[level + 1], level, CREATION)].concat();
    }
    search.into_attempts(1 + seed % SCHEDULES)
}

struct Search<'a> {
    tester: &'a mut Tester,
    seed: u64,
    /// The work of the tester at which the seed ends.
    most_work: u64,
    failures: Vec<Failed>,
    /// The crashes so far, by their incarnation, their disk and their promises.
    seen: BTreeSet<(u64, Stop)>,
}

impl Search<'_> {
    /// Returns the incarnations whose own crashes can be tried.
    fn try_crashes(
        &mut self,
        crashes: Vec<Crash>,
        plan: &Plan,
        level: usize,
        quota: Quota,
    ) -> Vec<Rc<Incarnation>> {
        let before = self.tester.work;
        let mut tried = 0;
        let mut next = Vec::new();
        let mut queue = VecDeque::from(self.in_rounds(crashes));
        let mut is_wanted = false;
        while let Some(crash) = queue.pop_front() {
            let is_spent = !std::mem::take(&mut is_wanted)
                && self.tester.work - before >= quota.work
                && tried >= quota.least_crashes;
            if is_spent || self.tester.work >= self.most_work || self.tester.obstacle.is_some() {
                self.tester.tally.note(&crash, level, Tried::Not);
                continue;
            }

            let disk = self.tester.power_losses.disk_after(&crash).0;
            self.tester.work += cost_of_crash(&disk);
            let lineage =
                Vec::from_iter(crash.of.parts().iter().filter_map(|part| part.crash).map(Crash::identity));
            let key = digest((lineage, disk.digest(), crash.point().progress));
            // All calls that must survive a power loss must also survive a kill.
            if self.seen.contains(&(key, Stop::Kill)) || !self.seen.insert((key, crash.stop())) {
                self.tester.tally.note(&crash, level, Tried::Equal);
                continue;
            }

            tried += 1;
            let (incarnation, has_points) = self.tester.start(Some((&crash, &disk)), plan, false);
            let verdict = self.tester.judge(&incarnation);
            let result = match verdict {
                Verdict::Holds => Tried::Holds,
                Verdict::HalfDone | Verdict::Unknown => Tried::Unsure,
                Verdict::Fails(_) => Tried::Fails,
            };
            self.tester.tally.note(&crash, level, result);
            if matches!(verdict, Verdict::Holds) && has_points {
                next.push(incarnation);
            }
            if self.note(verdict)
                && let Some(milder) = self.milder(&crash)
            {
                queue.push_front(milder);
                is_wanted = true;
            }
        }
        next
    }

    /// A kill may be enough for the failure of a power loss, and a close after the same calls for that of a kill. That says more about
    /// the bug.
    fn milder(&mut self, crash: &Crash) -> Option<Crash> {
        if crash.way != Way::Kill {
            return Some(crash.as_kill());
        }
        let (Stage::Step(last), None) = (crash.point().progress.stage, &crash.of.after) else { return None };
        let mut plan = crash.of.recording.plan.clone();
        plan.steps.truncate(last + 1);
        let (closed, _) = self.tester.start(None, &plan, true);
        closed.crashes(None).into_iter().find(|crash| crash.stop() == Stop::Exit)
    }

    fn in_rounds(&self, crashes: Vec<Crash>) -> Vec<Crash> {
        let mut shuffled =
            Vec::from_iter((0..).zip(crashes).map(|(index, crash)| (mix(self.seed, index), crash)));
        shuffled.sort_by_key(|entry| entry.0);

        let mut rounds = BTreeMap::new();
        let mut ranked = Vec::new();
        for (draw, crash) in shuffled {
            // A recovery has most to repair after a crash within a call, or one that has torn a write.
            let before = crash
                .of
                .after
                .as_ref()
                .map(|it| (it.stop(), it.point().progress.is_done, matches!(it.way, Way::Drawn(_))));
            let calls = (crash.earlier_call().map(str::to_owned), crash.stage_name().to_owned());
            let round: &mut u64 = rounds.entry((before, calls, crash.place(), crash.way)).or_default();
            // Each point has one kill and many power losses, and the end of a call has the most promises.
            *round += match (crash.way, &crash.point().operation) {
                // Only few of these find an intact record in the old tail.
                (Way::CutLost, _) => 2,
                (Way::Kill, _) => 16,
                (_, None) => 20,
                _ => 24,
            };
            // Without this, a small quota would never reach a power loss within a call.
            let delay = draw % *round;
            ranked.push((*round / 2 + delay, crash));
        }
        ranked.sort_by_key(|entry| entry.0);
        ranked.into_iter().map(|entry| entry.1).collect()
    }

    /// Returns whether it is a failure with a new alarm.
    fn note(&mut self, verdict: Verdict) -> bool {
        let Verdict::Fails(failed) = verdict else { return false };
        let is_new = self.failures.iter().all(|earlier| !earlier.alarm.is_like(&failed.alarm));
        self.failures.extend(is_new.then_some(failed));
        is_new
    }

    fn into_attempts(mut self, schedule: u64) -> Vec<Attempt> {
        let worst_stop = |failed: &Failed| {
            failed.incarnation.parts().iter().filter_map(|part| part.crash).map(Crash::stop).max()
        };
        self.failures.sort_by_key(|failed| (failed.alarm.rule == Rule::Creation, worst_stop(failed)));

        // A failure that a mild crash shows mostly follows the worse ones too. But a known failure must hide no other, and only its
        // shrunk story tells whether it is known.
        if !self.tester.has_known_failures {
            // Contents that are wrong after a close are also wrong after a crash within any later call.
            let is_wrong = |failed: &Failed| {
                failed.alarm.rule == Rule::WrongContents && failed.breach.stage == Stage::Open
            };
            if self.failures.iter().any(|failed| is_wrong(failed) && worst_stop(failed) == Some(Stop::Exit)) {
                self.failures.retain(|failed| !is_wrong(failed) || worst_stop(failed) == Some(Stop::Exit));
            }

            let mut shown = BTreeSet::new();
            self.failures
                .retain(|failed| shown.insert((failed.alarm.rule as usize, failed.breach.detail.clone())));
        }

        self.tester.hints = self.failures.iter().map(replay::Hint::of).collect();
        self.failures.iter().map(|failed| story::of_failure(self.tester, failed, schedule, false)).collect()
    }
}
