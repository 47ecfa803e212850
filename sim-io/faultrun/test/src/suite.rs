//! The tests of a command with tokio, and which of them a run has.
//!
//! One run before the search shows which tests start tasks, threads or processes. Only those have orders to vary, so two seeds in three
//! leave out the others.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};
use sim_io::circumstances::Selection;
use sim_process::tokio_tasks::Test;
use sim_runtime::rng::hash_name;

use super::builds::Step;
use super::busy::BusyTests;
use super::harness::{Harness, target_of};

/// One seed in so many, from seed 1 on, runs all tests.
pub(super) const SEEDS_PER_WHOLE_RUN: u64 = 3;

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
    /// The most that a step has done: see `TokioWatch::work`.
    work: u64,
    #[serde(default, skip_serializing_if = "BusyTests::is_empty")]
    pub(super) busy: BusyTests,
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    concurrent: BTreeSet<String>,
    /// A timeline has at most its failed test here.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    others: BTreeSet<String>,
}

/// What the run before the search has shown.
#[derive(Default)]
pub(super) struct Survey {
    tests: Vec<Test>,
    work: u64,
    /// The targets whose tests have not all run.
    incomplete: BTreeSet<String>,
}

impl Survey {
    /// Adds the tests of one step, which has done so much `work`.
    pub(super) fn add(&mut self, tests: Vec<Test>, work: u64, is_complete: bool) {
        self.work = self.work.max(work);
        self.incomplete.extend(tests.iter().filter(|_| !is_complete).map(|test| target_of(&test.program)));
        self.tests.extend(tests);
    }

    pub(super) fn tests_out_of_work(&self) -> impl Iterator<Item = &Test> {
        self.tests.iter().filter(|test| test.work_left == 0)
    }

    /// A test that `has_failed` is in every run, or it would seem to be flaky.
    pub(super) fn into_suite(self, has_failed: &dyn Fn(&str) -> bool) -> Suite {
        let failed =
            self.tests.iter().map(|test| test.name.clone()).filter(|name| has_failed(name)).collect();
        let mut targets = BTreeMap::<_, Target>::new();
        for Test { name, program, is_concurrent, .. } in self.tests {
            let target = targets.entry(target_of(&program)).or_default();
            let names =
                if is_concurrent || has_failed(&name) { &mut target.concurrent } else { &mut target.others };
            names.insert(name);
        }

        targets.retain(|name, _| !self.incomplete.contains(name));
        Suite {
            others: targets.values().map(|target| target.others.len()).sum(),
            failed,
            work: self.work,
            targets,
            busy: BusyTests::default(),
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
        self.targets.values_mut().for_each(|target| target.others.retain(|name| name == test));
        self
    }

    /// What a run with `selection` starts in place of `step`, if anything.
    pub(super) fn selected(
        &self,
        step: &Step,
        harness: Option<Harness>,
        selection: Option<Selection>,
    ) -> Option<Step> {
        let is_known =
            |selection: &Selection| self.targets.values().any(|target| !target.names(*selection).is_empty());
        let Some(selection) = selection.filter(is_known) else { return self.busy.remove_from(step, harness) };

        let of_step = target_of(Path::new(&step.words[0]));
        let is_of_step = |name: &&String| harness == Some(Harness::Nextest) || **name == of_step;
        let targets = Vec::from_iter(self.targets.keys().filter(is_of_step).map(String::as_str));
        let is_concurrent = selection == Selection::Concurrent;
        let Some(harness) = harness.filter(|_| !targets.is_empty()) else {
            return self.busy.remove_from(step, harness).filter(|_| is_concurrent);
        };

        let names = BTreeSet::from_iter(targets.iter().flat_map(|name| self.targets[*name].names(selection)));
        let mut words = harness.with_only(&step.words, &names, is_concurrent.then_some(&targets));
        // A test that hangs would keep the panics of its tasks to itself.
        let has_flag = words.iter().any(|word| word == "--nocapture" || word == "--no-capture");
        words.extend(
            (harness == Harness::Libtest && !is_concurrent && !has_flag).then(|| "--nocapture".to_owned()),
        );
        (!names.is_empty()).then(|| Step { words, ..step.clone() })
    }
}

impl Target {
    fn names(&self, selection: Selection) -> Vec<&str> {
        let names = self.concurrent.iter().map(String::as_str);
        match selection {
            Selection::Concurrent => names.collect(),
            Selection::One(hash) => names
                .chain(self.others.iter().map(String::as_str))
                .filter(|name| hash_name(name) == hash)
                .collect(),
        }
    }
}
