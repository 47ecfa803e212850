//! Makes a command ready for its runs: builds its code, and finds the files that it may see.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use faultrun_common::native;
use sim_io::Scenario;
use sim_io::fs::Side;
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::builds::{self, Products, Step, is_build_tool, may_compile, without_cached_results};
use super::busy::BusyTests;
use super::harness::Harness;
use super::recording::{Recording, find_program};
use super::roster::{self, Collected};
use super::seeds::{Seeds, UNDISTURBED};
use super::simulation::TestCommand;
use super::suite::{Suite, Survey};
use super::tokio_tasks::TaskOrder;
use super::view::View;
use super::{file_times, known, nextest, placeholders};
use faultrun_common::{Environment, Words};

/// The beginning of 2020, when a run starts unless its timeline has a date.
const DATE_IF_UNKNOWN: u64 = 1_577_836_800;

/// The products of the commands that this process has run. Python's caches do not depend on the variables, and have none here.
static COMPILED: Mutex<BTreeMap<Key, Products>> = Mutex::new(BTreeMap::new());
type Key = (PathBuf, Words, Duration, Option<Environment>);

/// The suites that runs have listed, by the folder and the words of their commands.
static SURVEYED: Mutex<BTreeMap<(PathBuf, Words), Suite>> = Mutex::new(BTreeMap::new());

/// The command that this process has prepared first, which is that of its search. The timelines of a corpus can have others.
static SEARCHED: OnceLock<(PathBuf, Words)> = OnceLock::new();

/// The run that has listed its tests, if that was the same as that of the first seed and has passed. A failure needs the second run that confirms it.
static FIRST_RUN: Mutex<Option<(RunReport, Collected)>> = Mutex::new(None);

/// `typed` is the command as the user has given it, and `reads` are the further paths that it may read.
pub(super) fn prepare(
    typed: &Step,
    recording: &Recording,
    reads: &[PathBuf],
    has_holds: bool,
    max_delay: Option<Duration>,
    order: TaskOrder,
) -> Result<TestCommand, String> {
    let will_run = !native::is_only_reading();
    let program = if will_run {
        find_program(&recording.real_program(&typed.words[0])?, &typed.folder, &typed.environment)?
    } else {
        typed.folder.join(&typed.words[0])
    };
    let mut view = View::new(recording, &program, typed, reads)?;
    let work_limit = sim_runner::variables::work_limit()?;
    let known = known::patterns(recording)?;
    let command = |steps: Vec<Step>, view, seeds| TestCommand {
        is_built: steps[0].words != typed.words,
        steps,
        view,
        seeds,
        secrets: placeholders::secrets_of_step(&typed.words, &typed.environment),
        focus: recording.focus,
        is_about_doc_test: recording.is_about_doc_test,
        programs: Arc::default(),
        order,
        harnesses: Vec::new(),
        executables_of_nextest: Vec::new(),
        suite: Suite::default(),
        survey: None,
        work_limit,
        known: known.clone(),
    };

    let date = Duration::from_secs(recording.date.unwrap_or(DATE_IF_UNKNOWN));
    if !will_run {
        return Ok(command(vec![typed.clone()], view, Seeds::Varied { date, has_holds, max_delay }));
    }
    SEARCHED.get_or_init(|| (typed.folder.clone(), typed.words.clone()));
    view.add_files(without_cached_results(&typed.environment));

    let built = builds::build(typed)?;
    let steps = built.as_ref().map_or_else(|| vec![typed.clone()], |built| built.steps(typed));
    steps.iter().for_each(|step| view.add_step(step));
    built.iter().flat_map(|built| &built.folders).for_each(|folder| view.add_build_folder(folder));
    view.go_build = built.as_ref().and_then(|built| built.go_build.clone()).or(view.go_build);

    // cargo and uv write the real path into their products.
    let is_runner_of_cargo = typed.environment.contains_key("CARGO_MANIFEST_DIR");
    if is_runner_of_cargo || built.as_ref().is_some_and(|built| built.go_build.is_none()) {
        view.alias = None;
    }

    let is_compiled = built.is_some() && typed.words[0] != "uv";
    if !is_compiled && may_compile(&program) {
        let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
        let key = |environment| (typed.folder.clone(), typed.words.clone(), date, environment);
        let earlier = compiled.get(&key(None)).or(compiled.get(&key(Some(typed.environment.clone()))));

        let products = earlier.cloned().unwrap_or_else(|| {
            let mut first = typed.clone();
            // The caches stay in memory.
            first.environment.remove("PYTHONDONTWRITEBYTECODE");
            let with_view = |view| command(vec![first.clone()], view, Seeds::Build { date });

            let (products, is_only_bytecode) = products_of(&with_view, &view, date);
            let is_shared = is_only_bytecode && !products.0.is_empty();
            compiled.insert(key((!is_shared).then(|| typed.environment.clone())), products.clone());
            products
        });
        view.add_files(products.0);
    }

    let seeds = Seeds::Varied { date, has_holds, max_delay };
    let harnesses = Vec::from_iter(steps.iter().map(Harness::of));
    let with_steps =
        |steps| TestCommand { harnesses: harnesses.clone(), ..command(steps, view.clone(), seeds) };
    let may_select = order == TaskOrder::Varied && harnesses.iter().any(Option::is_some);
    let suite = recording
        .suite
        .clone()
        .or_else(|| may_select.then(|| suite_of(typed, &|| with_steps(steps.clone()))));
    let suite = suite.unwrap_or_default();
    let executables_of_nextest = if suite.is_exhaustive { nextest::executables(typed) } else { Vec::new() };
    Ok(TestCommand { suite, executables_of_nextest, ..with_steps(steps) })
}

/// Makes one run of the steps whose tests can be selected, unless this process has done so. If tests use up their work, it makes another
/// without them, which shows the usual work of the others.
fn suite_of(typed: &Step, command: &dyn Fn() -> TestCommand) -> Suite {
    let mut surveyed = SURVEYED.lock().unwrap_or_else(PoisonError::into_inner);
    let key = (typed.folder.clone(), typed.words.clone());
    if let Some(suite) = surveyed.get(&key) {
        return suite.clone();
    }

    let mut busy = BusyTests::default();
    let suite = sim_cli::internal::watch::renamed("listing the tests", || {
        loop {
            let survey = Arc::<Mutex<Survey>>::default();
            let suite = Suite::default().with_busy(busy.clone());
            let listing = TestCommand { survey: Some(survey.clone()), focus: None, suite, ..command() };
            let has_all_steps = listing.harnesses.iter().all(Option::is_some);
            let is_nextest = listing.harnesses == [Some(Harness::Nextest)];
            let simulation = listing.simulation();
            let (report, collected) = roster::apart(|| simulation.run_seed(UNDISTURBED));

            let survey = std::mem::take(&mut *survey.lock().unwrap_or_else(PoisonError::into_inner));
            let mut has_news = false;
            for test in survey.tests_out_of_work() {
                has_news |=
                    busy.add(test, &report, &|| TestCommand { survey: Some(Arc::default()), ..command() });
            }
            if !has_news {
                let failures = &report.findings.failures;
                let ran = survey.programs_and_names();
                let mut suite =
                    survey.into_suite(&|test| failures.iter().any(|failure| failure.shape == test));
                if is_nextest {
                    suite.note_count_of_nextest(collected.passed_tests() + failures.len());
                }
                if suite.is_exhaustive {
                    suite.note_executables(&nextest::executables(typed), &ran);
                }
                let is_new =
                    |failure: &&Failure| !simulation.known_failures().is_some_and(|it| it.contains(failure));
                suite.new_failures = failures.iter().filter(is_new).map(|it| it.shape.clone()).collect();

                let is_first_run = has_all_steps && report.findings.category() == Category::Pass;
                if is_first_run && SEARCHED.get() == Some(&key) {
                    *FIRST_RUN.lock().unwrap_or_else(PoisonError::into_inner) = Some((report, collected));
                }
                break suite;
            }
        }
    });
    let suite = suite.with_busy(busy);
    surveyed.insert(key, suite.clone());
    suite
}

/// The tests of the command that this process searches, if they can be selected.
pub(super) fn searched_suite() -> Option<Suite> {
    SURVEYED.lock().unwrap_or_else(PoisonError::into_inner).get(SEARCHED.get()?).cloned()
}

/// The report of `seed`, if the run that has listed the tests stands for it. That serves once.
pub(super) fn finished_run(seed: u64) -> Option<RunReport> {
    let mut first = FIRST_RUN.lock().unwrap_or_else(PoisonError::into_inner);
    let (report, collected) = first.take_if(|_| seed == UNDISTURBED)?;
    roster::adopt(collected);
    Some(report)
}

/// What one run has done.
struct Trial {
    products: Products,
    failures: Vec<u64>,
    programs: Vec<PathBuf>,
}

/// Returns the products that runs can begin with, and whether nothing but Python was compiled.
fn products_of(with_view: &dyn Fn(View) -> TestCommand, view: &View, date: Duration) -> (Products, bool) {
    let first = try_once(with_view(view.clone()), date);
    let bytecode = first.products.bytecode();
    if bytecode.0.len() == first.products.0.len() {
        return (bytecode, true);
    }

    // A rule of `make` that builds a test and runs it would do neither again, and a `mkdir` of a script would fail.
    let mut built = view.clone();
    built.add_files(first.products.0.iter().cloned());
    let second = try_once(with_view(built), date);
    let mut left_out = first.programs.iter().filter(|program| !second.programs.contains(program));

    let is_alike =
        first.failures == second.failures && left_out.all(|program| is_build_tool(program, &first.products));
    (if is_alike { first.products } else { bytecode }, false)
}

fn try_once(command: TestCommand, date: Duration) -> Trial {
    let programs = command.programs.clone();
    let simulation = command.simulation();
    let snapshot = simulation.snapshot(&simulation.timeline(UNDISTURBED), None, Side::Visible);

    let later = file_times::latest().saturating_sub(date);
    Trial {
        products: snapshot.disks.first().map(|(_, disk)| Products::on(disk, later)).unwrap_or_default(),
        failures: snapshot
            .report
            .iter()
            .flat_map(|it| &it.findings.failures)
            .map(Failure::fingerprint)
            .collect(),
        programs: programs.get().cloned().unwrap_or_default(),
    }
}
