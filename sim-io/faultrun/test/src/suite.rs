//! The tests of a command with tokio, and which of them a run has.
//!
//! One run before the search shows which tests start tasks, threads or processes. Only those have orders to vary, so two seeds in three
//! are *narrow*: they leave out the others. The third lets all tests disturb each other. In both, slow tests take turns.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sim_process::tokio_tasks::Test;
use sim_runtime::rng::hash_name;
use sim_world::circumstances::Selection;

use super::builds::{Executable, Step};
use super::busy::BusyTests;
use super::harness::{Harness, target_of};
use super::seeds::UNDISTURBED;
use super::{nextest, shares};

/// One seed in so many, from seed 1 on, is not narrow.
const SEEDS_PER_WHOLE_RUN: u64 = 3;

/// Whether a run with `selection` holds only the threads of tests that have several.
///
/// Holds of the others can only show races between tests, and make a seed of a usual suite five times as slow. So only every second
/// seed with all tests has them. Those seeds are even, and so none of them lacks holds.
pub(super) fn spares_lone_threads(selection: Option<Selection>) -> bool {
    match selection {
        Some(Selection::Turn { number, is_narrow }) => is_narrow || number % 2 == 1,
        Some(Selection::One(_)) | None => false,
    }
}

/// Whether a run with `selection` needs nextest, so that its tests run at the same time.
///
/// Such a run takes as long as ten others. Its tests share no memory, so it is only every second one of those that hold all threads.
fn needs_nextest(selection: Selection) -> bool {
    match selection {
        Selection::Turn { number, .. } => !spares_lone_threads(Some(selection)) && number.is_multiple_of(4),
        Selection::One(_) => false,
    }
}

/// It has only the targets all of whose tests are known. The others always run whole.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Suite {
    /// By their names. Several executables can share one.
    targets: BTreeMap<String, Target>,
    /// The number of tests that are not concurrent.
    others: usize,
    /// The tests that have failed in that run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    failed: BTreeSet<String>,
    /// Those of them whose failures are not known. Only the search has them.
    #[serde(skip)]
    pub(super) new_failures: BTreeSet<String>,
    /// The most that a step has done: see `TokioWatch::work`.
    work: u64,
    #[serde(default, skip_serializing_if = "BusyTests::is_empty")]
    pub(super) busy: BusyTests,
    /// Whether its runner is nextest, and has run no test that is missing here. Runs can then do without nextest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_exhaustive: bool,
    /// By [`Executable::id`]: the tests of its target's name that nextest has run only in other executables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    elsewhere: BTreeMap<String, BTreeSet<String>>,
    /// Whether a test has begun a job of tokio's blocking pool.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_jobs: bool,
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    concurrent: BTreeSet<String>,
    /// Unless its runs name them, a timeline has at most its failed test here.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    others: BTreeSet<String>,
    /// Those of both that run only in one seed of so many.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    slow: BTreeMap<String, u64>,
}

/// What the run before the search has shown.
#[derive(Default)]
pub(super) struct Survey {
    tests: Vec<Test>,
    work: u64,
    /// The [`Test::work_left`] with which each has begun.
    work_of_each: u64,
    /// The targets whose tests have not all run.
    incomplete: BTreeSet<String>,
    /// See [`Suite::has_jobs`].
    pub(super) has_jobs: bool,
}

impl Survey {
    /// Adds the tests of one step, which has done so much `work`.
    pub(super) fn add(&mut self, tests: Vec<Test>, work: u64, work_of_each: u64, is_complete: bool) {
        self.work_of_each = work_of_each;
        self.work = self.work.max(work);
        self.incomplete.extend(tests.iter().filter(|_| !is_complete).map(|test| target_of(&test.program)));
        self.tests.extend(tests);
    }

    /// The executable and the name of each test.
    pub(super) fn programs_and_names(&self) -> BTreeSet<(PathBuf, String)> {
        self.tests.iter().map(|test| (test.program.clone(), test.name.clone())).collect()
    }

    pub(super) fn tests_out_of_work(&self) -> impl Iterator<Item = &Test> {
        self.tests.iter().filter(|test| test.work_left == 0)
    }

    /// A test that `has_failed` is also in the narrow runs, or it would seem to be flaky.
    pub(super) fn into_suite(self, has_failed: &dyn Fn(&str) -> bool) -> Suite {
        let failed =
            self.tests.iter().map(|test| test.name.clone()).filter(|name| has_failed(name)).collect();
        let mut targets = BTreeMap::<_, Target>::new();
        let mut work = BTreeMap::new();
        for Test { name, program, is_concurrent, work_left, .. } in self.tests {
            // A test runs again if another has hung beside it.
            let most: &mut u64 = work.entry((target_of(&program), name.clone())).or_default();
            *most = (self.work_of_each - work_left).max(*most);

            let target = targets.entry(target_of(&program)).or_default();
            let names =
                if is_concurrent || has_failed(&name) { &mut target.concurrent } else { &mut target.others };
            names.insert(name);
        }

        for ((target, name), period) in shares::periods(work) {
            targets.entry(target).or_default().slow.insert(name, period);
        }

        targets.retain(|name, _| !self.incomplete.contains(name));
        Suite {
            others: targets.values().map(|target| target.others.len()).sum(),
            failed,
            new_failures: BTreeSet::new(),
            work: self.work,
            targets,
            busy: BusyTests::default(),
            is_exhaustive: false,
            elsewhere: BTreeMap::new(),
            has_jobs: self.has_jobs,
        }
    }
}

impl Suite {
    pub(super) fn with_busy(mut self, busy: BusyTests) -> Self {
        self.busy = busy;
        self
    }

    /// Whether a run has listed tests that keep within their limit of work.
    pub(super) fn is_listed(&self) -> bool {
        !self.targets.is_empty()
    }

    /// The numbers of the concurrent tests and of the others. `None` if all runs have all tests.
    pub(super) fn division(&self) -> Option<(usize, usize)> {
        let concurrent = self.targets.values().map(|target| target.concurrent.len()).sum();
        (concurrent > 0 && self.others > 0).then_some((concurrent, self.others))
    }

    /// The most work that a step does in tokio's usual order. `None` unless `test` has passed there, and so has done all of its own.
    pub(super) fn usual_work(&self, test: &Test) -> Option<u64> {
        let is_known = self.targets.contains_key(&target_of(&test.program));
        (is_known && !self.failed.contains(&test.name)).then_some(self.work)
    }

    /// Leaves only what the timeline of the failed `test` needs.
    pub(super) fn for_timeline_of(mut self, test: &str) -> Self {
        // A run without a slow test, or without nextest, names all the others.
        if self.slow_tests().next().is_none() && !self.is_exhaustive {
            self.targets.values_mut().for_each(|target| target.others.retain(|name| name == test));
        }
        self
    }

    /// The names of the tests that take turns.
    pub(super) fn slow_tests(&self) -> impl Iterator<Item = &String> {
        self.targets.values().flat_map(|target| target.slow.keys())
    }

    /// That of a seed of the search. `None` stands for all tests.
    pub(super) fn selection(&self, seed: u64) -> Option<Selection> {
        if seed == UNDISTURBED || !self.is_listed() {
            return None;
        }
        Some(Selection::Turn { number: seed, is_narrow: seed % SEEDS_PER_WHOLE_RUN != UNDISTURBED })
    }

    /// Whether the run of `seed` has the test `name`. One that is not listed is in all.
    pub(super) fn has_test(&self, name: &str, seed: u64) -> bool {
        let Some(selection) = self.selection(seed) else { return true };
        let has_others = self.has_others(selection);

        let mut listing = self.targets.values().filter(|target| target.lists(name)).peekable();
        listing.peek().is_none() || listing.any(|target| target.has(name, selection, has_others))
    }

    /// Whether a run with `selection` has tests that are not concurrent. It needs them if all others are waiting for their turns.
    pub(super) fn has_others(&self, selection: Selection) -> bool {
        match selection {
            Selection::One(_) | Selection::Turn { is_narrow: false, .. } => true,
            Selection::Turn { is_narrow: true, .. } => {
                self.targets.values().all(|target| target.names(selection, false).next().is_none())
            }
        }
    }

    fn len(&self) -> usize {
        self.targets.values().map(|target| target.concurrent.len() + target.others.len()).sum()
    }

    /// Notes that so many `tests` of nextest have passed or failed in the run that has listed these.
    pub(super) fn note_count_of_nextest(&mut self, tests: usize) {
        self.is_exhaustive = self.is_listed() && self.len() == tests;
    }

    /// Notes which of nextest's `executables` have which of the tests that it `ran`. Its filters can tell apart two tests of one name.
    pub(super) fn note_executables(&mut self, executables: &[Executable], ran: &BTreeSet<(PathBuf, String)>) {
        // The name of a file has a hash, so it is unique. Its folder may be behind a link.
        let ran = BTreeSet::from_iter(ran.iter().map(|(program, name)| (program.file_name(), name)));

        let ids = BTreeSet::from_iter(executables.iter().map(|executable| &executable.id));
        let are_all_known =
            ran.iter().all(|(program, _)| executables.iter().any(|it| it.file_name() == *program));
        self.is_exhaustive &= executables.is_empty() || are_all_known && ids.len() == executables.len();

        for executable in executables {
            let Some(target) = self.targets.get(&target_of(Path::new(&executable.step.words[0]))) else {
                continue;
            };
            for name in target.concurrent.iter().chain(&target.others) {
                if !ran.contains(&(executable.file_name(), name)) {
                    self.elsewhere.entry(executable.id.clone()).or_default().insert(name.clone());
                }
            }
        }
    }

    /// The processes that a run with `selection` starts in place of nextest, which has these `executables`. `None` if it needs nextest.
    pub(super) fn without_nextest(
        &self,
        executables: &[Executable],
        selection: Option<Selection>,
    ) -> Option<Vec<Step>> {
        let selection = selection?;
        if self.len() > 1 && needs_nextest(selection) {
            return None;
        }

        let has_others = self.has_others(selection);
        let mut steps = Vec::new();
        for Executable { id, step } in executables {
            let Some(target) = self.targets.get(&target_of(Path::new(&step.words[0]))) else { continue };
            let is_own = |test: &&str| self.elsewhere.get(id).is_none_or(|others| !others.contains(*test));
            steps.extend(
                target.names(selection, has_others).filter(is_own).map(|test| nextest::start_of(step, test)),
            );
        }
        Some(steps).filter(|steps| !steps.is_empty())
    }

    /// What a run with `selection` starts in place of `step`, if anything.
    pub(super) fn selected(
        &self,
        step: &Step,
        harness: Option<Harness>,
        selection: Option<Selection>,
    ) -> Option<Step> {
        let whole = || self.busy.remove_from(step, harness);
        let Some(selection) = selection else { return whole() };
        let has_others = self.has_others(selection);
        if self.targets.values().all(|target| target.names(selection, has_others).next().is_none()) {
            return whole();
        }

        let of_step = target_of(Path::new(&step.words[0]));
        let is_of_step = |name: &&String| harness == Some(Harness::Nextest) || **name == of_step;
        let targets = Vec::from_iter(self.targets.keys().filter(is_of_step).map(String::as_str));
        let is_alone = matches!(selection, Selection::One(_));
        let Some(harness) = harness.filter(|_| !targets.is_empty()) else {
            return if is_alone { None } else { whole() };
        };

        let listed = || targets.iter().map(|name| &self.targets[*name]);
        if let Selection::Turn { number, .. } = selection {
            let are_all_due = listed().all(|it| it.slow.keys().all(|name| it.is_due(name, number)));
            if are_all_due && (has_others || self.others == 0) {
                return whole();
            }
        }

        let names = BTreeSet::from_iter(listed().flat_map(|target| target.names(selection, has_others)));
        let mut words = harness.with_only(&step.words, &names, (!is_alone).then_some(&targets));
        // A test that hangs would keep the panics of its tasks to itself.
        let has_flag = words.iter().any(|word| word == "--nocapture" || word == "--no-capture");
        if harness == Harness::Libtest && is_alone && !has_flag {
            words.push("--nocapture".to_owned());
        }
        (!names.is_empty()).then(|| Step { words, ..step.clone() })
    }
}

impl Target {
    fn lists(&self, name: &str) -> bool {
        self.concurrent.contains(name) || self.others.contains(name)
    }

    fn is_due(&self, name: &str, turn: u64) -> bool {
        self.slow.get(name).is_none_or(|period| shares::is_due(name, *period, turn))
    }

    /// For one of its tests. See [`Suite::has_others`].
    fn has(&self, name: &str, selection: Selection, has_others: bool) -> bool {
        let is_wanted = match selection {
            Selection::Turn { number, .. } => self.is_due(name, number),
            Selection::One(hash) => hash_name(name) == hash,
        };
        is_wanted && (has_others || self.concurrent.contains(name))
    }

    fn names(&self, selection: Selection, has_others: bool) -> impl Iterator<Item = &str> {
        let all = self.concurrent.iter().chain(&self.others).map(String::as_str);
        all.filter(move |name| self.has(name, selection, has_others))
    }
}
