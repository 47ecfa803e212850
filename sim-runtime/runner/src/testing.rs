//! Tests of programs: many seeds of one, with a line that reproduces what fails. For the attribute
//! [`macro@crate::test`].
//!
//! | variable | meaning |
//! |---|---|
//! | `SIM_SEED=17` | this seed only, with its story when it fails |
//! | `SIM_SEEDS=5000` | seeds 1 to 5,000 |
//! | `SIM_SEEDS=100..200` | seeds 100 to 199 |
//! | `SIM_SHRINK=1` | with `SIM_SEED`: the story of the smallest run found in two minutes that fails in the same way |
//! | `SIM_SHRINK=600` | the same, in 600 seconds |
//! | `SIM_HTML=run.html` | write the first failing run, made smaller with `SIM_SHRINK=1`, as an HTML page to this file |
//! | `SIM_LOGS=1` | print the log of the run of `SIM_SEED`, or of the first failing run; `SIM_LOGS=n1,calls` has one node, with its system calls |
//! | `SIM_SUMMARY=FILE` | add the first failure of each test to this file, as Markdown |
//! | `SIM_REPORT=1` | print which faults and events occurred, and which did not (with `--nocapture`) |
//! | `SIM_MEMORY_LIMIT=8g` | let the processes of each node use this much real memory |
//! | `SIM_STRACE=n1,n3` | print the system calls of these node processes, or of `all` |
//! | `SIM_DEBUG="--host n1 --gdb"` | with `SIM_SEED`: a shell, stacks, a core file or gdb, with the options of `faultrun debug` |
//! | `SIM_TOKIO=process` | run the body of each `async fn` with `#[sim_tokio::test]` in a process, with `task` in a task node, or with `native` as under `#[tokio::test]` |
//! | `SIM_UNCONFINED=1` | let a test with `sim-tokio` change real files and reach real servers outside its nodes |
//! | `SIM_HUNG_AFTER=60` | the seconds of real time after which a task that never yields is reported (20) |
//! | `SIM_WORK_LIMIT=100000` | the units of work after which the body of a tokio test is undecided (20,000) |

use std::fmt::Debug;
use std::fs::OpenOptions;
use std::future::Future;
use std::io::Write;
use std::ops::RangeInclusive;
use std::panic::{Location, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_ordered::OrderedMap;
use sim_runtime::Options;
use sim_runtime::ambient::exempt;
use sim_runtime::assert::crate_of;
use sim_runtime::decision::DecisionKind;
use sim_runtime::export::interned;
use sim_runtime::freedom::Occurrence;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, NEEDS_PROCESS, RunReport};
use sim_runtime::words::{counted, printable};
use sim_runtime::{status, tokio_order, work};

use crate::alone;
use crate::campaign::{self, FailedRun, Summary};
use crate::conclusion::{Ending, Evidence, HALF_PER_MILLION};
use crate::determinism::{self, Fresh, Novelty};
use crate::empty_budget::{Kind, Review};
use crate::exercised::{blind_invariants, print_if_asked, print_unfired};
use crate::fork_gate::Running;
use crate::hang::Examiner;
use crate::isolation::as_repeat;
use crate::known::{self, KnownFailures};
use crate::page::is_page;
use crate::printed::Printed;
use crate::refused::{self, Collector};
use crate::scenario::{Scenario, Timeline, run_in};
use crate::should_panic;
use crate::shrink;
use crate::summary::FailureSummary;
use crate::survived::SurvivedPanics;
use crate::traffic::Traffic;
use crate::unusual;
use crate::variables::{self, TokioNode};

/// What is known of a test.
#[derive(Copy, Clone, Debug)]
pub struct Test {
    /// Its name.
    pub name: &'static str,
    /// The module that it is in, with the crate's name first.
    pub module: &'static str,
    /// The package.
    pub package: &'static str,
    /// Its source file.
    pub file: &'static str,
    /// Whether it is in a file of the folder `tests`, and not in the code of the package.
    pub is_integration_test: bool,
    /// How many seeds, when no variable says otherwise.
    pub seeds: u64,
    /// How many of them are checked for determinism.
    pub check_determinism: u64,
    /// Known causes that the check accepts; see [`determinism::KnownCause`].
    pub accept: &'static [&'static str],
}

/// What a test's main future may return: nothing, or an error that makes it fail.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the outcome of a process, workload or test",
    label = "expected `()` or `Result<(), E>` with `E: Debug`",
    note = "an endless loop has no type of its own: use an `async fn` with a return type, or put the type behind the loop: \
            `#[allow(unreachable_code)] io::Result::Ok(())`"
)]
pub trait Outcome {
    /// What went wrong.
    fn error(self) -> Option<String>;
}

impl Outcome for () {
    fn error(self) -> Option<String> {
        None
    }
}

impl<E: Debug> Outcome for Result<(), E> {
    fn error(self) -> Option<String> {
        self.err().map(|error| format!("{error:?}"))
    }
}

/// A scenario that is one future on the host, in a world with the usual options.
struct Main {
    make: MakeMain,
    /// The line of the test, for reports.
    place: &'static Location<'static>,
    crates: [&'static str; 2],
}

impl Scenario for Main {
    type Config = ();
    type Plan = ();

    fn config(&self, _seed: u64) {}

    fn plan(&self, _seed: u64, _config: &()) {}

    fn run(&self, timeline: &Timeline<(), ()>, context: &RunContext) -> RunReport {
        let options =
            Options { overrides: timeline.overrides.clone(), fail_points: true, ..Options::default() };
        let mut world = context.world(timeline.seed, options);
        world.handle().list_fail_points(&self.crates);
        let returned = world.run_from(self.place, (self.make)());
        if let Some(Some(error)) = &returned {
            let evidence = format!("the test returned {error}");
            world.handle().fail(Category::Crash, "the test failed", "", evidence);
        }
        world.handle().note_output("returned", || format!("{returned:?}"));
        world.finish()
    }

    fn explain(&self, timeline: &Timeline<(), ()>) -> (RunReport, Vec<String>) {
        let kinds =
            [DecisionKind::FailPoint, DecisionKind::Firing, DecisionKind::Cancellation, DecisionKind::Order];
        (self.replay(timeline), shrink::blame(self, timeline, &kinds, &|node| node.to_string(), None))
    }

    fn has_cheap_decisions(&self) -> bool {
        true
    }
}

/// Runs a test that is an async function: its future is the main task of a world, on the host.
///
/// # Panics
/// If a seed fails.
#[track_caller]
pub fn run_main<F>(test: &Test, main: fn() -> F)
where
    F: Future<Output: Outcome> + 'static,
{
    let place = Location::caller();
    alone::run(&test.path(), || {
        let make = Box::new(move || main().map(Outcome::error).boxed_local());
        run_main_seeds(test, make, place, &Supervision::default());
    });
}

/// Makes the main future of a test, whose output is its error.
pub(crate) type MakeMain = Box<dyn Fn() -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

/// Runs the seeds of such a test in this process. `place` is its line.
pub fn run_main_seeds(
    test: &Test,
    make: MakeMain,
    place: &'static Location<'static>,
    supervision: &Supervision<'_>,
) {
    run_supervised_seeds(test, Main { make, place, crates: test.crates() }, supervision);
}

/// What the caller of a test wants of its seeds.
#[derive(Default)]
pub struct Supervision<'a> {
    /// One runs after the other, because the test may use statics.
    pub is_serial: bool,
    /// In place of many seeds.
    pub only_seed: Option<u64>,
    /// Is asked when the first seed has ended: how many of the test's seeds are run, unless a variable chooses them.
    pub affordable_seeds: Option<Arc<dyn Fn() -> u64 + Send + Sync>>,
    /// The test has no simulation of its own, to which it could add known failures.
    pub is_body: bool,
    /// The kind of node that the command after `reproduce:` selects, unless `SIM_TOKIO` does.
    pub node: Option<TokioNode>,
    /// The two functions below may [start the test again](alone::start_again), so its output has to wait for them.
    pub may_start_again: bool,
    /// Is called after each run that passes.
    pub after_pass: Option<&'a dyn Fn()>,
    /// Sees the run that ends the test, before anything is printed. Returns further lines for its report.
    pub before_failure: Option<&'a dyn Fn(&FailedRun) -> String>,
}

/// See [`Supervision::node`]. Such a test has a process of its own.
static CHOSEN_NODE: OnceLock<TokioNode> = OnceLock::new();

/// Runs a test that is a function which returns a scenario.
///
/// # Panics
/// If a seed fails.
pub fn run_scenario<S>(test: &Test, scenario: fn() -> S)
where
    S: Scenario + Send + Sync + 'static,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    alone::run(&test.path(), || scenario().run_as_test(test));
}

/// Runs a test that runs its simulations itself, once.
///
/// # Panics
/// If it does.
pub fn run_once(test: &Test, main: fn()) {
    valid(variables::check_for_runs());
    alone::run(&test.path(), || {
        let _refused = alone::is_alone().then(|| Collector::new(test.path()));
        main();
    });
}

/// Which seeds a variable asks for.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Wanted {
    One(u64),
    Many(RangeInclusive<u64>),
}

/// The value of a variable; an invalid one ends the test.
pub fn valid<T>(value: Result<T, String>) -> T {
    value.unwrap_or_else(|error| end_without_verdict(format!("error: {error}")))
}

/// The seed with which a test begins.
pub fn first_seed(test: &Test) -> u64 {
    match wanted(test) {
        Wanted::One(seed) => seed,
        Wanted::Many(seeds) => *seeds.start(),
    }
}

fn wanted(test: &Test) -> Wanted {
    match (valid(variables::seed()), valid(variables::seeds())) {
        (Some(seed), _) => Wanted::One(seed),
        (None, Some(seeds)) => Wanted::Many(seeds),
        (None, None) => Wanted::Many(1..=test.seeds),
    }
}

/// Runs the seeds of a test, and ends it if one fails.
pub fn run_seeds<S: Scenario<Config: PartialEq, Plan: PartialEq> + Send + 'static>(test: &Test, scenario: S) {
    run_supervised_seeds(test, scenario, &Supervision::default());
}

/// The same under `supervision`.
#[expect(clippy::disallowed_methods, reason = "progress is about real time")]
pub fn run_supervised_seeds<S>(test: &Test, scenario: S, supervision: &Supervision<'_>)
where
    S: Scenario<Config: PartialEq, Plan: PartialEq> + Send + 'static,
{
    valid(variables::check_for_tests());
    let wanted = wanted(test);
    let scenario = Arc::new(scenario);
    let seeds = match &wanted {
        Wanted::One(seed) => *seed..=*seed,
        Wanted::Many(seeds) => supervision.only_seed.map_or(seeds.clone(), |seed| seed..=seed),
    };

    let is_direct = matches!(wanted, Wanted::One(_)) && !supervision.may_start_again;
    let printed = Arc::new(Printed::new(*seeds.start(), is_direct));
    if let Some(node) = supervision.node {
        CHOSEN_NODE.get_or_init(|| node);
    }

    // The first seeds are checked before any other run, while the program's statics are still unused.
    let most_checked = usize::try_from(test.check_determinism).unwrap_or(usize::MAX);
    let first_seeds: Vec<u64> = seeds.clone().take(most_checked).collect();
    let last_checked = first_seeds.last().copied();
    if last_checked.is_some() {
        expect_deterministic(test, &*scenario, first_seeds);
        if determinism::is_child() {
            // This process is to make one run of the second check, which brings its own timeline.
            expect_deterministic(test, &*scenario, Vec::new());
        }
    }

    let mut novelty = last_checked.map(|_| Novelty::default());
    let mut settings = campaign::Settings::default();
    if supervision.is_serial {
        settings.jobs = 1;
    }
    let failed = settings.failed.clone();
    // A body that never rests would use up its work on each worker. So the first seed runs alone.
    let (end_of_first, has_first_ended) = mpsc::channel::<()>();
    let mut end_of_first = supervision.is_body.then_some(end_of_first);
    let first_seed_of_runs = *seeds.start();
    let affordable = supervision.affordable_seeds.clone().filter(|_| valid(variables::seeds()).is_none());
    let seeds = seeds.take_while(move |seed| {
        if *seed != first_seed_of_runs {
            _ = has_first_ended.recv();
            if affordable.as_ref().is_some_and(|count| *seed > count()) {
                return false;
            }
        }
        !failed.load(Ordering::Relaxed)
    });
    let began = Instant::now();
    let mut latest = began;
    let mut traffic = Traffic::default();
    let mut survived = SurvivedPanics::default();
    let mut reports = OrderedMap::new();
    let is_one_seed = matches!(wanted, Wanted::One(_));
    let review = Arc::new(if is_one_seed { Review::for_one_seed() } else { Review::default() });
    // `#[should_panic]` wants any failure.
    let may_excuse = should_panic::expected().is_none();
    let run_seed = by_reviewed_seed(scenario.clone(), review.clone(), may_excuse);
    let of_runs = printed.clone();
    let is_over = settings.failed.clone();
    let run_one = move |seed, context: &RunContext| {
        of_runs.begin_run(seed);
        let report = run_seed(seed, context);
        if is_out_of_work(&report) {
            is_over.store(true, Ordering::Relaxed);
        }
        report
    };
    let summary = campaign::run_confirmed(run_one, seeds, &settings, |report, summary| {
        // It takes locks that the body of a test needs too, such as that of the standard error.
        let _no_forks = Running::begin_at_once();
        let ends_test = |report: &&RunReport| report.findings.has_new_failure() || is_out_of_work(report);
        if let Some(report) = report.filter(|report| !ends_test(report)) {
            printed.note_pass(report.seed);
        }
        if report.is_some_and(|report| report.findings.first().is_none()) {
            supervision.after_pass.inspect(|after_pass| after_pass());
        }
        if report.is_some_and(|report| report.findings.failures.iter().any(needs_process)) {
            settings.failed.store(true, Ordering::Relaxed);
        }
        report.into_iter().for_each(|report| traffic.add(report));
        report.into_iter().for_each(|report| survived.add(report));
        reports.extend(report.filter(ends_test).map(|it| (it.seed, it.clone())));
        novelty.iter_mut().zip(report).for_each(|(novelty, report)| novelty.add(report));
        if latest.elapsed() > PROGRESS {
            latest = Instant::now();
            eprintln!("{}: {}, {} failed", test.path(), counted(summary.runs, "run"), summary.failed());
        }
        end_of_first = None;
    });
    let busy = summary.failures.iter().find(|run| work::is_used_up(&run.first));
    let refused = summary.failures.iter().find(|run| needs_process(&run.first));
    let ending = supervision.before_failure.zip(refused.or(summary.first_failure()).or(busy));
    let notes = ending.map(|(see, run)| see(run)).unwrap_or_default();

    print_if_asked(&test.path(), &*scenario, &summary);
    refused::warn(&test.path(), &summary.coverage, &traffic);
    // One seed is run to look at its failure, even if that is known.
    let known =
        scenario.known_failures().filter(|_| matches!(wanted, Wanted::Many(_)) && !supervision.is_body);
    // A refused node stands still, maybe with a lock for which the nodes of other seeds wait.
    let follows_refusal = |run: &FailedRun| refused.is_some() && run.first.category == Category::Stuck;
    let failing = first_new_failure(test, &summary, known).filter(|run| !follows_refusal(run));
    let timeline_of = |seed| review.timeline(&*scenario, seed);
    printed.show(failing.or(busy).map(|run| run.seed));
    if let (None, Some(run)) = (failing, busy) {
        let timeline = timeline_of(run.seed);
        print_log(&*scenario, &timeline, busy);
        let what = verdict_on_busy_run(&*scenario, &timeline, &reports[&run.seed]);
        summarise(test, run.seed, None, &what, Vec::new(), file("SIM_SUMMARY"));
        fail(format!("seed {}: {what}{notes}\n  reproduce: {}", run.seed, test.reproduce(run.seed)));
    }
    let is_logged = match (&wanted, failing) {
        (&Wanted::One(seed), _) | (_, Some(&FailedRun { seed, .. })) => {
            print_log(&*scenario, &timeline_of(seed), failing)
        }
        (Wanted::Many(_), None) => false,
    };
    if !is_one_seed {
        warn_of_excused(test, &review);
    }
    let Some(run) = failing else {
        for (seed, warning) in survived.warnings(first_seed(test)) {
            refused::print_for_test(&test.path(), &format!("{warning}; reproduce: {}", test.reproduce(seed)));
        }
        let novel = novelty.zip(last_checked).map(|(novelty, last)| novelty.seeds_after(last, most_checked));
        if let Some(seeds) = novel.filter(|seeds| !seeds.is_empty()) {
            expect_deterministic(test, &*scenario, seeds);
        }
        return expect_pass(test, &summary, scenario.known_failures());
    };
    let first = &run.first;
    if began.elapsed() > PROGRESS && first.category != Category::Hung {
        let what = format!("{}: {}", first.category, first.property);
        eprintln!(
            "{}: seed {} fails ({}), and is repeated for its report",
            test.path(),
            run.seed,
            printable(&what)
        );
    }
    let evidence = reports
        .get(&run.seed)
        .and_then(|report| evidence_with_waits(&*scenario, &timeline_of(run.seed), report));
    let what =
        format!("{}: {}: {}", first.category, first.property, evidence.as_ref().unwrap_or(&first.evidence));
    let is_reordered = tokio_order::is_changed_in(&summary.coverage);
    let [page, summary] = ["SIM_HTML", "SIM_SUMMARY"].map(file);
    let mut shrinking = None;
    // A run that hangs would hang again.
    if first.category == Category::Hung {
        summarise(test, run.seed, None, &what, Vec::new(), summary);
    } else if matches!(wanted, Wanted::One(_)) || page.is_some() || summary.is_some() {
        shrinking = as_repeat(|| explain(&*scenario, timeline_of(run.seed), test, &what, page, summary));
    }
    let is_controlled = !matches!(first.category, Category::Hung | Category::Nondeterministic);
    let of_fail_points = reports
        .get(&run.seed)
        .filter(|_| is_controlled)
        .and_then(|report| crate::fail_points::note(&*scenario, timeline_of(run.seed), report));
    let unusual =
        if is_reordered && is_controlled { unusual::note(&*scenario, run, &review, test.file) } else { None };
    let is_of_tokio = is_controlled && supervision.node.is_some() && of_fail_points.is_none();
    let order =
        unusual.or_else(|| is_of_tokio.then(|| unusual::line(Occurrence::AsItIs))).unwrap_or_default();
    let reproduce = test.reproduce_shrunk(run.seed, shrinking);
    let notes = notes + &of_fail_points.unwrap_or_default();
    let message = format!("seed {}: {what}{notes}{order}\n  reproduce: {reproduce}", run.seed);
    if shrinking.is_some() {
        eprintln!("\nthe original run, before shrinking:");
    }
    eprintln!("{}", printable(&message));
    if status::has_run_programs() && !is_logged {
        eprintln!("  logs: SIM_LOGS=1 {}", test.reproduce(run.seed));
    }
    if let Some(pattern) = known.and(known::pattern_of(first)) {
        eprintln!("{}", known::advice_line(&known::advice_for_rust(&pattern)));
    }
    // `#[should_panic]` may expect a part of the evidence that the waits have replaced.
    let message = if evidence.is_some() { format!("{message}\n{}", first.evidence) } else { message };
    should_panic::reject_match_of(&test.path(), &message);
    resume_unwind(Box::new(message))
}

/// The function that runs a seed. If it `may_excuse` failures, a seed that fails only for an empty budget runs again without those.
fn by_reviewed_seed<S: Scenario + Send + 'static>(
    scenario: Arc<S>,
    review: Arc<Review>,
    may_excuse: bool,
) -> impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static {
    move |seed, context| {
        let report = run_in(&*scenario, &review.timeline(&*scenario, seed), context);
        if !may_excuse {
            return report;
        }
        review.judge(&*scenario, seed, report, &|timeline, failure| {
            unusual::need_of_empty_budget(&*scenario, timeline, failure)
        })
    }
}

fn warn_of_excused(test: &Test, review: &Review) {
    for Kind { seed, failure, .. } in review.excused() {
        let evidence = failure.evidence.lines().next().unwrap_or_default();
        refused::print_for_test(
            &test.path(),
            &format!(
                "warning: seed {seed} fails, but {}\n  {evidence}\n  {}\n  reproduce: {}",
                Occurrence::NotOnTokio,
                Occurrence::HELP_FOR_WARNING,
                test.reproduce(seed)
            ),
        );
    }
}

/// The evidence of a run that is stuck or has met a timeout, with the tasks that wait. That of a panic in a library, with its caller.
fn evidence_with_waits<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    report: &RunReport,
) -> Option<String> {
    let run = |context: &RunContext| run_in(scenario, timeline, context);
    let examiner = Examiner { run: &run, report, node_name: &|node| node.to_string() };
    let details = report.findings.first()?.details().clone();

    if let Some(view) = examiner.of_stuck_run() {
        return Some(view.applied_to(details).to_string());
    }

    let mut added = crate::callers::of_panics(&run, report);
    added.extend(examiner.of_timeout().map(|view| view.text_of_timeout()));
    (!added.is_empty()).then(|| added.into_iter().fold(details, |it, text| it.postscript(text)).to_string())
}

fn is_out_of_work(report: &RunReport) -> bool {
    report.findings.first().is_some_and(work::is_used_up)
}

/// The category, the property and the evidence of a run that has used up its work.
fn verdict_on_busy_run<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    report: &RunReport,
) -> String {
    let run = |context: &RunContext| run_in(scenario, timeline, context);
    let view = Examiner { run: &run, report, node_name: &|node| node.to_string() }.of_busy_run();
    let first = report.findings.first().expect("it has used up its work");

    let mut details = first.details().clone();
    match view {
        Some(view) if view.has_cause() => {
            return format!("{}: {}: {}", Category::Stuck, first.property, view.text());
        }
        Some(view) => details.sentence += &format!("\n  {}", view.text().replace('\n', "\n  ")),
        None => {}
    }
    format!("{}: {}: {details}", first.category, first.property)
}

fn needs_process(failure: &Failure) -> bool {
    failure.property == NEEDS_PROCESS
}

/// Ends a test if the runs of one of these seeds differ.
fn expect_deterministic<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    test: &Test,
    scenario: &S,
    seeds: Vec<u64>,
) {
    let accept = test.accept.iter().map(|text| text.parse().unwrap_or_else(|error| panic!("{error}")));
    let fresh = Fresh::Test(test.path());
    let settings = determinism::Settings { fresh, accept: accept.collect(), ..Default::default() };

    let checked = determinism::check(scenario, seeds, &settings, |_| {});
    if let Some(first) = checked.divergences.first() {
        fail(format!("{checked}  reproduce: {}", test.reproduce(first.seed)));
    }
}

/// Ends a test that has no new failure, unless its runs are a pass. `known` is `None` if the scenario takes no patterns.
fn expect_pass(test: &Test, summary: &Summary, known: Option<&KnownFailures>) {
    if let Some(run) = summary.failures.iter().find(|run| run.first.is_from_machine()) {
        end_without_verdict(format!(
            "seed {}: undecided: {}: {}",
            run.seed, run.first.property, run.first.evidence
        ));
    }

    let evidence =
        Evidence { has_failure: false, idle_allowed_per_million: HALF_PER_MILLION, ..Evidence::of(summary) };
    let conclusion = evidence.conclude();
    if conclusion.ending == Ending::Passed {
        print_unfired(&test.path(), summary);
        return refused::warn_of_unjudged(&test.path(), &summary.checks);
    }

    let mut lines = vec![format!("not a pass: {}", conclusion.gaps.join("; "))];
    lines.extend(conclusion.explanation(known.and(Some(known::advice_for_rust))));
    lines.extend(blind_invariants(summary));

    let mut examples = conclusion.open_checks.iter().filter_map(|row| row.example.as_ref());
    let suspicious_run = conclusion.open_checks.iter().find_map(|row| row.suspicious_run());
    let undecided_run = suspicious_run.or_else(|| examples.find(|example| example.reason.is_some()));
    lines.extend(undecided_run.map(|run| format!("  reproduce: {}", test.reproduce(run.seed))));

    let message = lines.join("\n");
    should_panic::reject_match_of(&test.path(), &message);
    // The name of an invariant begins with the property that such a test expects to be violated.
    let names_check = |text| conclusion.open_checks.iter().any(|check| check.name.starts_with(text));
    if should_panic::expected().is_some_and(names_check) {
        should_panic::reject();
    }
    end_without_verdict(message)
}

/// Prints the log of a seed, and returns whether `SIM_LOGS` asks for that.
fn print_log<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    failing: Option<&FailedRun>,
) -> bool {
    let Some(logged) = variables::logged() else { return false };
    // A node process that hangs can be stopped. A task would end the process of the tests.
    if failing.is_some_and(|run| run.first.category == Category::Hung) && !status::has_run_programs() {
        println!("no log: the run would hang again");
        return true;
    }
    let lines = as_repeat(|| scenario.log_lines(timeline, &logged));
    for line in valid(lines.map_err(|error| format!("invalid SIM_LOGS: {error}"))) {
        println!("{line}");
    }
    true
}

/// The failure that ends the test. Prints how often the `known` ones have occurred.
fn first_new_failure<'a>(
    test: &Test,
    summary: &'a Summary,
    known: Option<&KnownFailures>,
) -> Option<&'a FailedRun> {
    let Some(known) = known else { return summary.first_failure() };
    let failed = summary.failures.iter().filter(|run| run.first.category.is_failure());
    let new = failed.filter(|run| !known.contains(&run.first)).min_by_key(|run| run.first.category.rank());
    // A test that has stopped early cannot tell that a failure is gone.
    for (pattern, runs) in known::counts(&summary.coverage).filter(|(_, runs)| *runs > 0 || new.is_none()) {
        let matched = || summary.failures.iter().filter(|run| runs > 0 && known.matches(pattern, &run.first));
        let reproduce = matched().next().map(|run| format!(", as in: {}", test.reproduce(run.seed)));
        let (path, line) = (test.path(), known::count_line(pattern, runs));
        refused::print_for_test(&path, &format!("{line}{}", reproduce.unwrap_or_default()));
        if let Some(warning) = known::several_kinds(pattern, matched().map(|run| run.first.fingerprint())) {
            refused::print_for_test(&path, &warning);
        }
    }
    new
}

/// Ends a test as a panic does, without a backtrace of this file.
fn fail(message: String) -> ! {
    eprintln!("{}", printable(&message));
    resume_unwind(Box::new(message))
}

/// Ends a test that has neither passed nor found a failure.
pub fn end_without_verdict(message: String) -> ! {
    should_panic::reject_unless_named();
    fail(message)
}

/// The file that a variable names.
fn file(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).filter(|file| !file.is_empty()).map(PathBuf::from)
}

/// Prints the story of a failing seed, as it is or made smaller, and writes it as a page and as a summary.
///
/// Returns the value of `SIM_SHRINK` if the story is of a shrunk run.
fn explain<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    scenario: &S,
    timeline: Timeline<S::Config, S::Plan>,
    test: &Test,
    what: &str,
    page: Option<PathBuf>,
    summary: Option<PathBuf>,
) -> Option<u64> {
    let seed = timeline.seed;
    let limit = valid(variables::shrink()).filter(|seconds| *seconds > 0);
    let (timeline, story) = match limit {
        Some(1) => scenario.explain_shrunk(smallest(scenario, timeline, SHRINKING)),
        Some(seconds) => scenario.explain_shrunk(smallest(scenario, timeline, Duration::from_secs(seconds))),
        None => {
            let story = scenario.explain(&timeline).1;
            (timeline, story)
        }
    };
    let has_story = !story.is_empty();
    let shrinking = limit.filter(|_| has_story);
    if shrinking.is_some() {
        println!("{SMALLEST_RUN}");
    }
    for line in &story {
        println!("{}", printable(line));
    }
    if let Some(file) = page {
        match scenario.page(&timeline) {
            Some(page) => write_page(&file, &page),
            None => println!("  not written: {}: this run has no page", file.display()),
        }
    }
    summarise(test, seed, shrinking, what, story, summary);
    if has_story && limit.is_none() {
        println!("  shrink: SIM_SHRINK=1 {}", test.reproduce(seed));
    }
    shrinking
}

/// Writes the file of `SIM_HTML`, unless it has other content than a page.
fn write_page(file: &Path, page: &str) {
    // Of the pages of another `Scenario`, only this one is known.
    let is_alike =
        |old: &str| if is_page(page) { is_page(old) } else { old.lines().next() == page.lines().next() };
    let has_content = file.metadata().is_ok_and(|file| file.is_file() && file.len() > 0);
    if has_content && !std::fs::read_to_string(file).is_ok_and(|old| is_alike(&old)) {
        println!("  cannot write {}: it exists, and is not the page of a run", file.display());
        println!("  help: name a new file in SIM_HTML, or remove this one first");
    } else {
        write(file, page, OpenOptions::new().write(true).truncate(true));
    }
}

/// Adds a failure to the file of `SIM_SUMMARY`, if there is one.
fn summarise(
    test: &Test,
    seed: u64,
    shrinking: Option<u64>,
    what: &str,
    story: Vec<String>,
    file: Option<PathBuf>,
) {
    let Some(file) = file else { return };
    let (program, run) = (test.path(), format!("seed {seed}"));
    let reproduce = test.reproduce_shrunk(seed, shrinking);
    let heading = shrinking.map(|_| SMALLEST_RUN.to_owned());
    let story = heading.into_iter().chain(story).collect();
    let summary = FailureSummary { program, run, what: what.to_owned(), reproduce, story };
    write(&file, &summary.to_string(), OpenOptions::new().append(true));
}

/// Precedes the story of a shrunk run.
const SMALLEST_RUN: &str = "smallest run found that fails in the same way:";

/// The time between two lines of progress, which `--nocapture` shows.
const PROGRESS: Duration = Duration::from_secs(5);

/// How long a test looks for a smaller timeline.
const SHRINKING: Duration = Duration::from_secs(120);

/// The smallest timeline found within `limit` that fails like `timeline`.
#[expect(clippy::disallowed_methods, reason = "the limit is one of real time")]
fn smallest<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    scenario: &S,
    timeline: Timeline<S::Config, S::Plan>,
    limit: Duration,
) -> Timeline<S::Config, S::Plan> {
    // Services take longer than other programs, about a second a run.
    let settings = shrink::Settings { seeds: 4, many_seeds: 16, ..Default::default() };
    let (stop, (finished, wait)) = (settings.stop.clone(), mpsc::channel::<()>());
    let timer = thread::spawn(move || {
        if wait.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
            stop.store(true, Ordering::Relaxed);
        }
    });
    let mut latest = Instant::now();
    let shrunk = shrink::shrink(scenario, timeline.clone(), &settings, |best| {
        if latest.elapsed() > PROGRESS {
            latest = Instant::now();
            let (steps, runs) = (counted(best.steps, "step"), counted(best.tried, "run"));
            eprintln!("shrinking: {steps} in {runs}");
        }
    });
    drop(finished);
    timer.join().expect("it does not panic");
    let Some(shrunk) = shrunk else { return timeline };
    if shrunk.interrupted {
        let seconds = limit.as_secs();
        println!("shrinking stopped after {seconds} s; to continue for longer: SIM_SHRINK={}", 5 * seconds);
    }
    shrunk.timeline
}

/// Writes a text at once: other tests may add theirs to the same file.
fn write(file: &Path, text: &str, options: &mut OpenOptions) {
    let written =
        exempt(|| options.create(true).open(file)).and_then(|mut file| file.write_all(text.as_bytes()));
    match written {
        Ok(()) => println!("  written: {}", file.display()),
        Err(error) => println!("  cannot write {}: {error}", file.display()),
    }
}

#[doc(hidden)]
impl Test {
    /// Its name as the test harness knows it.
    pub fn path(&self) -> String {
        match self.module.split_once("::") {
            Some((_, module)) => format!("{module}::{}", self.name),
            None => self.name.to_owned(),
        }
    }

    /// Its own crate, and the library of its package, as in paths.
    pub fn crates(&self) -> [&'static str; 2] {
        [crate_of(self.module), interned(&self.package.replace('-', "_"))]
    }

    /// The line that runs `seed` again.
    fn reproduce(&self, seed: u64) -> String {
        self.reproduce_shrunk(seed, None)
    }

    /// The same with this value of `SIM_SHRINK`, if there is one.
    fn reproduce_shrunk(&self, seed: u64, shrinking: Option<u64>) -> String {
        let name = self.module.split("::").next().unwrap_or_default();
        // The file or folder that the target is named after may have dashes, which names in Rust cannot have.
        let mut parts = self.file.rsplit(['/', '\\']).map(|part| part.trim_end_matches(".rs"));
        let of = parts.find(|part| part.replace('-', "_") == name).unwrap_or(name);
        // The next part is the folder that contains the target.
        let is_example = parts.next() == Some("examples") && !self.is_integration_test;
        let target = match self.is_integration_test {
            _ if is_example => format!(" --example {of}"),
            true => format!(" --test {of}"),
            false => String::new(),
        };
        let kind = variables::tokio_node().ok().flatten().or(CHOSEN_NODE.get().copied());
        let kind = kind.map(TokioNode::variable);
        let kind = kind.map(|(name, value)| format!(" {name}={value}")).unwrap_or_default();
        let shrink = shrinking.map(|value| format!(" SIM_SHRINK={value}")).unwrap_or_default();
        format!(
            "SIM_SEED={seed}{kind}{shrink} cargo test -p {}{target} {} -- --exact --nocapture",
            self.package,
            self.path()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_that_reproduces_names_the_test_and_its_target() {
        let test = Test {
            name: "t",
            module: "own_protocol::a",
            package: "sim-io",
            file: "sim-io/tests/own-protocol/a.rs",
            is_integration_test: true,
            seeds: 1,
            check_determinism: 0,
            accept: &[],
        };
        assert_eq!(
            test.reproduce(7),
            "SIM_SEED=7 cargo test -p sim-io --test own-protocol a::t -- --exact --nocapture"
        );
        // A file in `tests` may be named like its package.
        let namesake = Test { module: "sim_io", file: "sim-io/tests/sim_io.rs", ..test };
        assert_eq!(
            namesake.reproduce(7),
            "SIM_SEED=7 cargo test -p sim-io --test sim_io t -- --exact --nocapture"
        );
        let unit = Test { module: "sim_io::net", is_integration_test: false, ..test };
        assert_eq!(unit.reproduce(7), "SIM_SEED=7 cargo test -p sim-io net::t -- --exact --nocapture");
    }
}
