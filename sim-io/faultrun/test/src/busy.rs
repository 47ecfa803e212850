//! The tests that use up their work in the run that lists the tests.
//!
//! Each seed would spend as long on such a test. So it is examined once, and the seeds leave it out and repeat that verdict.
//!
//! Invariant: a search that has left out a test is no pass.
//! Not here: the limit (`work` in crate `sim-runtime`).

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use sim_io::{Category, Scenario};
use sim_process::tokio_tasks::Test;
use sim_runner::hang::{Examiner, View};
use sim_runner::scenario::run_in;
use sim_runtime::rng::hash_name;
use sim_runtime::secrets::Secrets;
use sim_runtime::verdict::RunReport;
use sim_runtime::work::{WORK_LIMIT, WorkLimit};

use super::builds::Step;
use super::harness::{self, Harness, target_of};
use super::rust_tests;
use super::seeds::UNDISTURBED;
use super::signature::sign_if_endless;
use super::simulation::TestCommand;
use super::suite::Survey;
use super::verdict::Verdict;
use crate::names;

/// What is known of such tests.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BusyTests {
    /// By the name of their target.
    left_out: BTreeMap<String, BTreeSet<String>>,
    /// Those that hang beside a task which keeps running. They stay in the runs, where the limit of time ends them.
    hanging: BTreeSet<String>,
    /// Those that are left out, and are proved never to end.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    endless: BTreeSet<String>,
    /// By the name of a test that is left out.
    #[serde(skip)]
    views: BTreeMap<String, String>,
}

impl BusyTests {
    pub(super) fn is_empty(&self) -> bool {
        self.left_out.is_empty() && self.hanging.is_empty()
    }

    pub(super) fn is_hanging(&self, test: &Test) -> bool {
        self.hanging.contains(&test.name)
    }

    /// Examines a `test` that has used up its work in the run of `report`. Returns whether that is news.
    pub(super) fn add(&mut self, test: &Test, report: &RunReport, command: &dyn Fn() -> TestCommand) -> bool {
        let target = target_of(&test.program);
        if self.left_out.get(&target).is_some_and(|names| names.contains(&test.name)) {
            return false;
        }

        let view = examine(test, report, command());
        if view.as_ref().is_some_and(View::has_cause) && self.hanging.insert(test.name.clone()) {
            return true;
        }
        if test.is_endless || is_endless_alone(test, command()) {
            self.endless.insert(test.name.clone());
        }
        self.views.extend(view.map(|view| (test.name.clone(), view.text())));
        self.left_out.entry(target).or_default().insert(test.name.clone())
    }

    /// `step` without the tests that are left out. `None` if it has no other.
    pub(super) fn remove_from(&self, step: &Step, harness: Option<Harness>) -> Option<Step> {
        let of_step = target_of(Path::new(&step.words[0]));
        let targets =
            self.left_out.iter().filter(|(name, _)| harness == Some(Harness::Nextest) || **name == of_step);
        let names = BTreeSet::from_iter(targets.flat_map(|(_, names)| names).map(String::as_str));

        let words = match harness {
            Some(Harness::Libtest) if !names.is_empty() => harness::without(&step.words, &names)?,
            Some(Harness::Nextest) if !names.is_empty() => nextest_without(&step.words, &names),
            _ => step.words.clone(),
        };
        Some(Step { words, ..step.clone() })
    }

    /// One for each test that is left out.
    pub(super) fn verdicts(&self, limit: WorkLimit, secrets: &Secrets) -> impl Iterator<Item = Verdict> {
        self.left_out.values().flatten().map(move |name| {
            let mut verdict =
                if self.endless.contains(name) { of_endless_test(name) } else { of_busy_test(name, limit) };
            sign_if_endless(&mut verdict, secrets);
            let view = self.views.get(name).map(|view| view.replace('\n', "\n  "));
            let note = "the seeds have run without this test".to_owned();
            verdict.details = verdict.details.notes(view.into_iter().chain([note]));
            Verdict { property: names::LEFT_OUT, ..verdict }
        })
    }
}

/// The test `name` has used up its work in this run.
pub(super) fn of_busy_test(name: &str, limit: WorkLimit) -> Verdict {
    let details = limit.details(&format!("the test `{name}`"));
    Verdict { category: Category::Undecided, property: WORK_LIMIT, shape: name.to_owned(), details }
}

fn of_endless_test(name: &str) -> Verdict {
    rust_tests::of_hung_test(
        name,
        "its tasks keep running, and return to the same state again and again",
        &[],
    )
}

/// nextest runs the union of its filtersets, so a further one would undo those of the user.
fn nextest_without(words: &[String], names: &BTreeSet<&str>) -> Vec<String> {
    let mut words = words.to_vec();
    if !words.iter().any(|word| word.starts_with("-E") || word.starts_with("--filter")) {
        let sets = Vec::from_iter(names.iter().map(|name| format!("test(={name})")));
        words.splice(3..3, ["-E".to_owned(), format!("not ({})", sets.join(" | "))]);
    }
    words
}

/// `command` with no other test.
fn alone(test: &Test, mut command: TestCommand) -> Option<TestCommand> {
    let target = target_of(&test.program);
    let has_test = |(step, harness): &(&Step, &Option<Harness>)| {
        **harness == Some(Harness::Nextest) || target_of(Path::new(&step.words[0])) == target
    };
    let (step, harness) = command.steps.iter().zip(&command.harnesses).find(has_test)?;
    let harness = (*harness)?;

    let words = harness.with_only(&step.words, &BTreeSet::from([&*test.name]), None);
    command.steps = vec![Step { words, ..step.clone() }];
    command.harnesses = vec![Some(harness)];
    command.focus = Some(hash_name(&test.name));
    Some(command)
}

/// No proof is possible while another test runs in the same process. This repeats only the beginning of `test`.
fn is_endless_alone(test: &Test, command: TestCommand) -> bool {
    /// The proof takes about as long as this part of the default limit.
    const UNITS: u64 = 500;

    let survey = Arc::<Mutex<Survey>>::default();
    let work_limit = WorkLimit { units: command.work_limit.units.min(UNITS) };
    let Some(command) = alone(test, command) else { return false };
    TestCommand { survey: Some(survey.clone()), work_limit, ..command }.simulation().run_seed(UNDISTURBED);

    let survey = survey.lock().unwrap_or_else(PoisonError::into_inner);
    survey.tests_out_of_work().any(|test| test.is_endless)
}

fn examine(test: &Test, report: &RunReport, command: TestCommand) -> Option<View> {
    let core = alone(test, command)?.simulation().into_core();
    let timeline = core.timeline(UNDISTURBED);

    let mut report = report.clone();
    report.findings.failures.retain(|failure| failure.shape == test.name);
    let run = |context: &_| run_in(&core, &timeline, context);
    Examiner { run: &run, report: &report, node_name: &|_| "the test".to_owned() }.of_busy_run()
}
