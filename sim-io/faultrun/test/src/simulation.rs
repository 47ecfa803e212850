//! A run of the command, and its verdict.

use std::cell::OnceCell;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use faultrun_common::devices::{usual_disk, usual_network};
use faultrun_common::test_output::pipelines::Pipelines;
use faultrun_common::test_output::runners::{failed_tests, has_failed_summary, have_all_failed};
use faultrun_common::test_output::{CHECK, Success, TestTotals, results};
use sim_io::fs::DiskConfig;
use sim_io::time::sleep;
use sim_io::{Category, Findings, Invariant, Node, Simulation, View};
use sim_process::copy_rules::CopyRules;
use sim_process::tokio_tasks::{self, Test, TokioWatch};
use sim_process::{Activity, Process};
use sim_runner::hang::Deadlock;
use sim_runner::known::{Signature, SparesOtherChecks};
use sim_runtime::Handle;
use sim_runtime::check::Reason;
use sim_runtime::counter::Counter;
use sim_runtime::invariant::AtLimit;
use sim_runtime::rng::hash_name;
use sim_runtime::secrets::Secrets;
use sim_runtime::work::{WORK_LIMIT, WorkLimit};
use sim_world::circumstances::{Current, Selection};

use super::builds::{Executable, Step};
use super::harness::{self, Harness};
use super::nodes::{self, Rest};
use super::scripts::{self, Programs};
use super::seeds::{Seeds, UNDISTURBED};
use super::signature::Signer;
use super::suite::{Suite, Survey, spares_lone_threads};
use super::tokio_tasks::{TaskOrder, TokioUse};
use super::verdict::{ENDLESS_TEST, TEST, Verdict, of_error, of_test, of_unread_failures};
use super::waiting::{LONGEST_RUN, NODE, Output, Unfinished, Watched, wait_for};
use super::{busy, captured, helpers, known, roster, rust_tests, unjudged, view};
use crate::names;

/// A command with its surroundings.
pub(super) struct TestCommand {
    /// The command itself, or the test executables that it has built.
    pub(super) steps: Vec<Step>,
    pub(super) view: view::View,
    pub(super) secrets: Secrets,
    /// See `Recording::focus`.
    pub(super) focus: Option<u64>,
    pub(super) is_about_doc_test: bool,
    pub(super) seeds: Seeds,
    /// Those that its first run has started.
    pub(super) programs: Arc<OnceLock<Vec<PathBuf>>>,
    /// Whether faultrun has let a tool build the steps.
    pub(super) is_built: bool,
    pub(super) order: TaskOrder,
    /// By the index of a step. A step without an entry has none.
    pub(super) harnesses: Vec<Option<Harness>>,
    /// Empty unless the only step is nextest, and its tests can do without it.
    pub(super) executables_of_nextest: Vec<Executable>,
    pub(super) suite: Suite,
    /// In the run that lists the tests. That has only the steps with a harness.
    pub(super) survey: Option<Arc<Mutex<Survey>>>,
    pub(super) work_limit: WorkLimit,
    /// The patterns of known failures.
    pub(super) known: Vec<String>,
}

/// What the steps of a run have shown so far, besides their verdicts.
#[derive(Default)]
struct Progress {
    of_passed_steps: Vec<String>,
    of_all_steps: Vec<String>,
    has_passed_test: bool,
    /// Whether a failure has kept other tests from running.
    is_cut_short: bool,
    hung_tests: Vec<String>,
    /// See `Report::left_out`.
    left_out: u64,
    /// The totals of the steps that have failed only for tests with nodes.
    of_excused_steps: Vec<String>,
    /// See [`Rest::Unknown`].
    has_unknown_rest: bool,
    /// A script that may have left out commands after a failed test.
    stopped_script: Option<String>,
    /// See [`Signer::unclear_helper`].
    unclear_helper: Option<String>,
    pipelines: Pipelines,
    /// A debugger still finds the processes of a command that does not end.
    endless: Option<Process>,
}

/// How a process has ended.
enum Ending {
    /// With whether its harness has run all tests.
    Exit {
        is_complete: bool,
    },
    /// Tests hang. These are they, and those that have passed.
    HungTests {
        settled: Vec<String>,
    },
    Stuck,
}

impl TestCommand {
    pub(super) fn simulation(self) -> Simulation {
        let seeds = self.seeds;
        let rules = self.view.rules();
        // The seeds that check a fix have all tests, as any may have a part in the failure.
        let has_selection = self.focus.is_none();
        let command = Arc::new(self);
        let searched = command.clone();
        let unmarked = Simulation::new("test");
        let marked = command.known.iter().fold(unmarked, |it, pattern| it.known_failure(pattern));
        let mut network = usual_network().without_faults();
        (network.tcp.partial_read_per_million, network.tcp.partial_write_per_million) = (0, 0);
        marked
            .workloads(1, move |me| command.clone().run(rules.clone(), me))
            .node_names(|_, _| "test".to_owned())
            .observe(|run, world| {
                world.handle().check(CHECK).covers(&[TEST, ENDLESS_TEST, names::START, "exit", "end"]);
                world.handle().check(CHECK).covers(&[WORK_LIMIT, names::LEFT_OUT]);
                world.attach(HangNotes(run.shared()));
            })
            .custom_fault(sim_process::hold_threads().weight(0))
            .draw_any_faults(move |_, timeline| {
                let selection = if has_selection { searched.suite.selection(timeline.seed) } else { None };
                seeds.draw(timeline, NODE, LONGEST_RUN, &searched.suite, selection)
            })
            .network(network)
            .disk(DiskConfig { journalled: true, ..usual_disk() })
            .configure(|config| (config.hold_per_million, config.long_hold_per_million) = (0, 0))
            .operations(0)
            .duration(LONGEST_RUN)
            .grace(2 * LONGEST_RUN)
            .without_premises()
            .with_costly_runs()
            .also_checking(|timeline| match (timeline.config.processes, timeline.config.workloads) {
                (0, 1) => Ok(()),
                _ => Err("a command has one workload and no other process".to_owned()),
            })
    }

    fn process(&self, step: &Step, rules: &Arc<CopyRules>) -> Process {
        let translated = self.view.alias.as_ref().map(|alias| alias.step_in_node(step));
        let step = translated.as_ref().unwrap_or(step);

        let words = [&step.runner[..], &step.words[..1], &results::begin(CHECK, &step.words)[1..]].concat();
        let mut command = Command::new(&words[0]);
        command
            .args(&words[1..])
            .envs(&step.environment)
            .envs(results::variables(&step.environment))
            .env("PWD", &step.folder)
            .current_dir(&step.folder);
        // With `init`, a server that a test leaves behind does not keep the run going.
        self.view.apply(sim_process::exec(&mut command), rules).init().crash_is_failure()
    }

    async fn run(self: Arc<Self>, rules: Arc<CopyRules>, me: Node) {
        let (world, output) = (Handle::current(), me.shared::<Output>());
        world.mask(&self.secrets);
        // A repeat can have other draws than its seed, and so other failures.
        let is_own_run = !sim_runner::isolation::is_repeat();
        if is_own_run {
            unjudged::begin(world.seed(), &output.transcript, &self.secrets, &self.known);
        }
        // The fault begins first.
        sleep(Duration::from_micros(1)).await;

        let mut progress = Progress::default();
        let selection = Current::of(&world).given.borrow().selection;
        for (step, harness) in self.steps_with(selection) {
            if step.is_doc_tests && world.seed() != UNDISTURBED && !self.is_about_doc_test {
                world.count(
                    Counter::Note("the documentation tests, which only seed 1 runs, were left out")
                        .interned(),
                    1,
                );
                roster::note_doc_tests_left_out();
                continue;
            }

            if self.run_step(step, harness, &rules, &output, &mut progress).await.is_break() {
                progress.is_cut_short = true;
                break;
            }
        }

        let Progress {
            of_passed_steps,
            of_all_steps,
            has_passed_test,
            is_cut_short,
            hung_tests,
            left_out,
            of_excused_steps,
            has_unknown_rest,
            stopped_script,
            unclear_helper,
            pipelines,
            endless: _endless,
        } = progress;
        results::record(CHECK, &of_all_steps, None);
        results::add_hung_tests(&hung_tests);
        let mut verdicts = output.transcript.lock().verdicts.clone();
        if self.focus.is_none() {
            verdicts.extend(self.suite.busy.verdicts(self.work_limit, &self.secrets));
        }
        if has_unknown_rest {
            world.check(CHECK).undecided(Reason::Inconclusive, nodes::why_unknown());
        }
        if !self.known.is_empty() {
            scripts::report(stopped_script, &world);
        }
        if let Some(helper) = unclear_helper {
            helpers::report(&helper, &world);
        }
        if verdicts.is_empty() {
            if is_own_run {
                unjudged::forget(world.seed());
            }
            let mut success = Success::of_output(&of_passed_steps).with_pipelines(&pipelines);
            if let Some(excused) = Success::of_output(&of_excused_steps).totals {
                let totals = success.totals.get_or_insert(TestTotals { ran: 0, skipped: 0 });
                totals.ran += excused.ran;
                totals.skipped += excused.skipped;
            }
            if !has_unknown_rest {
                self.judge_success(&success.with_left_out(left_out));
            }
        } else {
            world.count(names::NOTHING_PASSED, (!has_passed_test).into());
        }
        let is_focus = |verdict: &Verdict| Some(hash_name(&verdict.shape)) == self.focus;
        if verdicts.iter().any(is_focus) {
            verdicts.retain(is_focus);
        }
        for Verdict { category, property, shape, mut details } in verdicts {
            // A crash, or a command that names no test, may have ended anywhere.
            if !is_cut_short && details.has::<Signature>() {
                details = details.with(SparesOtherChecks);
            }
            world.fail_with(category, property, &shape, details.on(NODE));
        }
        world.count(names::CONCURRENT, (Activity::threads_started(NODE) > 1).into());
        let programs = Activity::programs_started(NODE);
        roster::add_programs(programs.iter().map(|program| self.view.real_path(program)));
        self.programs.get_or_init(|| programs);
        world.end_run();
        std::future::pending().await
    }

    /// What a run with `selection` starts.
    fn steps_with(&self, selection: Option<Selection>) -> Vec<(Step, Option<Harness>)> {
        if let Some(steps) = self.suite.without_nextest(&self.executables_of_nextest, selection) {
            return steps.into_iter().map(|step| (step, Some(Harness::Libtest))).collect();
        }

        let mut steps = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            let harness = self.harnesses.get(index).copied().flatten();
            if self.survey.is_none() || harness.is_some() {
                steps.extend(self.suite.selected(step, harness, selection).map(|step| (step, harness)));
            }
        }
        steps
    }

    /// Runs `step`. If tests hang, it runs again without them, since the harness reports the others only at its end.
    async fn run_step(
        &self,
        mut step: Step,
        harness: Option<Harness>,
        rules: &Arc<CopyRules>,
        output: &Rc<Output>,
        progress: &mut Progress,
    ) -> ControlFlow<()> {
        let mut all = tokio_tasks::Report::default();
        let mut work = 0;
        let work_of_each = self.limit_of_each_test().cost_in(&Handle::current());
        let selection = Current::of(&Handle::current()).given.borrow().selection;
        let is_turn = matches!(selection, Some(Selection::Turn { .. }));
        let replaces_nextest = harness == Some(Harness::Libtest) && !self.executables_of_nextest.is_empty();

        let (flow, is_complete) = loop {
            let watch = TokioWatch::new(self.order == TaskOrder::Varied, self.focus, work_of_each);
            watch.tell(output.transcript.lock().begin_process());
            if self.survey.is_some() {
                watch.look_for_recurrence();
            }
            if spares_lone_threads(selection) || is_turn && replaces_nextest {
                watch.spare_lone_threads();
            }
            if is_turn {
                watch.spend_only_on_tests();
            }

            let ending = self.run_process(&step, harness, &watch, rules, output, progress).await;
            work += watch.work();
            let report = watch.report();
            all.tests.extend(report.tests);
            all.programs.extend(report.programs);
            all.has_unnamed_test |= report.has_unnamed_test;
            all.left_out.extend(report.left_out);
            all.left_out.extend(report.with_nodes.into_iter().flatten());
            all.has_tasks |= report.has_tasks;
            all.has_jobs |= report.has_jobs;

            let has_time = output.counted_time() < LONGEST_RUN / 2;
            match (ending, harness) {
                (Ending::Exit { is_complete }, _) => break (ControlFlow::Continue(()), is_complete),
                (Ending::HungTests { settled }, Some(Harness::Libtest)) if has_time => {
                    match harness::without(&step.words, &settled.iter().map(String::as_str).collect()) {
                        Some(words) => step.words = words,
                        None => break (ControlFlow::Continue(()), true),
                    }
                }
                _ => break (ControlFlow::Break(()), false),
            }
        };

        if let Some(survey) = &self.survey {
            let mut survey = survey.lock().unwrap_or_else(PoisonError::into_inner);
            survey.add(all.tests, work, work_of_each, is_complete && !all.has_unnamed_test);
            survey.has_jobs |= all.has_jobs;
        }
        progress.left_out += all.left_out.len() as u64;
        let programs =
            all.programs.iter().map(|(program, is_known)| (self.view.real_path(program), *is_known));
        roster::add_tokio(TokioUse {
            order: self.order,
            programs: programs.collect(),
            has_tasks: all.has_tasks,
            left_out: all.left_out.into_iter().collect(),
        });
        flow
    }

    /// A test that has kept within its limit in the first run may need more in another order.
    fn limit_of_each_test(&self) -> WorkLimit {
        let times = if self.suite.is_listed() { 2 } else { 1 };
        WorkLimit { units: self.work_limit.units.saturating_mul(times) }
    }

    /// Runs the process of `step` once, and adds its verdicts to the transcript.
    async fn run_process(
        &self,
        step: &Step,
        harness: Option<Harness>,
        watch: &TokioWatch,
        rules: &Arc<CopyRules>,
        output: &Rc<Output>,
        progress: &mut Progress,
    ) -> Ending {
        if progress.endless.take().is_some() {
            output.end_silence();
        }
        let kept = output.clone();
        let process = progress.pipelines.watch(self.process(step, rules)).watched_by(watch.clone());
        let programs = Programs::default();
        let mut process = programs.watch(process, move |line| kept.add(line));
        let suspect = self.focus.filter(|_| self.survey.is_none());
        let ended = wait_for(&mut process, output, &Watched { watch, suite: &self.suite, suspect }).await;

        let mut transcript = output.transcript.lock();
        let printed = std::mem::take(&mut transcript.lines);
        // The totals must be the same for all seeds.
        let is_in_every_run = !step.is_doc_tests || self.is_about_doc_test;
        if is_in_every_run && results::is_wanted() {
            progress.of_all_steps.extend(printed.iter().cloned());
        }

        let lines = Vec::from_iter(printed.iter().map(String::as_str));
        roster::read(&lines, &self.secrets);
        let tokio_tasks::Report { tests: watched, all_tests, with_nodes, .. } = watch.report();
        progress.has_unknown_rest |= with_nodes.contains(&None);
        let has_ended = ended.is_ok();
        let mut of_other_commands = Vec::new();
        let (mut verdicts, ending) = match ended {
            Ok(Ok(())) => {
                progress.has_passed_test = true;
                progress.of_passed_steps.extend(printed);
                return Ending::Exit { is_complete: true };
            }
            Ok(Err(error)) => {
                let tests = failed_tests(&lines);
                progress.has_passed_test |= !tests.is_empty() && !have_all_failed(&lines, tests.len());
                progress.is_cut_short |= known::has_stopped_at_failure(&step.words, &lines);
                if !tests.is_empty() {
                    let hidden = programs.hidden_by_tests(&lines, &self.view, &self.secrets);
                    progress.stopped_script = progress.stopped_script.take().or(hidden.stopped_script);
                    of_other_commands = hidden.failures;
                }
                let is_complete = harness::has_run_all_tests(&lines);
                (of_error(&error, &lines, tests), Ending::Exit { is_complete })
            }
            Err(Unfinished::OutOfWork) => {
                watch.conclude_examination();
                progress.endless = Some(process);
                of_busy_tests(&watched, self.work_limit, &lines, progress)
            }
            Err(Unfinished::Stuck(stuck)) => {
                watch.conclude_examination();
                progress.endless = Some(process);
                match stuck.of_tests.filter(|_| watched.iter().any(|test| test.is_running)) {
                    Some(why) => of_hung_tests(&watched, &why, stuck.is_deadlock, &lines, progress),
                    None => match stuck.of_any_tests.filter(|_| all_tests.iter().any(|(_, runs)| *runs)) {
                        Some(why) => (
                            of_hung_tests_without_tokio(&all_tests, &why, &stuck.verdict, &lines, progress),
                            Ending::Stuck,
                        ),
                        None => (self.of_stuck_step(stuck.verdict, &lines), Ending::Stuck),
                    },
                }
            }
        };

        match nodes::excuse(&mut verdicts, &with_nodes, step, harness, &lines) {
            Rest::Unchanged => {}
            Rest::Passed { totals } => progress.of_excused_steps.push(totals),
            Rest::Unknown => progress.has_unknown_rest = true,
        }

        let with_details = |verdict| {
            let verdict = match watched.len() {
                0 => verdict,
                1 => rust_tests::with_first_panic(rust_tests::with_returned_error(verdict, &lines), &lines),
                _ => rust_tests::with_first_panic(verdict, &lines),
            };
            if has_ended { verdict } else { captured::with_message(verdict, &lines) }
        };
        let unread = of_unread_failures(&verdicts, &lines);
        let signer = Signer {
            tests: failed_tests(&lines),
            folder: &step.folder,
            secrets: &self.secrets,
            known: &self.known,
            unclear_helper: OnceCell::new(),
        };
        let signed = verdicts.into_iter().map(with_details).flat_map(|verdict| signer.sign(verdict));
        let verdicts = Vec::from_iter(signed.chain(unread).chain(of_other_commands));
        progress.unclear_helper = progress.unclear_helper.take().or(signer.unclear_helper.into_inner());

        // A test that has failed beside a hung one has run again.
        let is_repeated = |earlier: &Verdict| {
            let is_same = |later: &Verdict| {
                (later.property, &later.shape) == (earlier.property, &earlier.shape)
                    && (earlier.details.has::<captured::NoMessage>()
                        || later.details.part::<Signature>() == earlier.details.part())
            };
            !progress.hung_tests.is_empty() && earlier.property == TEST && verdicts.iter().any(is_same)
        };
        transcript.verdicts.retain(|earlier| !is_repeated(earlier));
        transcript.verdicts.extend(verdicts);
        ending
    }

    /// A failed test often leaves a thread waiting. If the runner has come to its end, that is no second failure.
    fn of_stuck_step(&self, stuck: Verdict, lines: &[&str]) -> Vec<Verdict> {
        let note = || Some("afterwards, the command does not end".to_owned());
        let tests = Vec::from_iter(failed_tests(lines).into_iter().map(|test| of_test(test, note())));

        let has_finished = has_failed_summary(lines);
        let is_consequence = !tests.is_empty() && has_finished && self.focus != Some(hash_name(&stuck.shape));
        if !is_consequence {
            sim_process::note_all_stacks(NODE);
        }
        tests.into_iter().chain((!is_consequence).then_some(stuck)).collect()
    }

    fn judge_success(&self, success: &Success) {
        let (world, totals) = (Handle::current(), success.totals);
        // Cargo also starts the targets without tests, and would stop at the first one that is no pass.
        if totals == Some(TestTotals { ran: 0, skipped: 0 }) && self.is_started_by_cargo() {
            world.count(Counter::Note("the command has run no test").interned(), 1);
            return world.check(CHECK).not_applicable("this target of cargo has no selected test");
        }

        if totals.is_some_and(|totals| totals.ran == 0) {
            world.count(names::NOTHING_PASSED, 1);
        }
        success.report(&world.check(CHECK));
    }

    fn is_started_by_cargo(&self) -> bool {
        let step = &self.steps[0];
        let program = Path::new(&step.words[0]);
        let is_target = sim_runtime::cargo::folder_of_tests(program).is_some()
            || program.parent().is_some_and(|folder| folder.ends_with("examples"));
        is_target && !self.is_built && step.environment.contains_key("CARGO_MANIFEST_DIR")
    }
}

/// The verdicts on a process in which some of the `watched` tests still run. `why` they are taken to hang is a clause.
fn of_hung_tests(
    watched: &[Test],
    why: &str,
    is_deadlock: bool,
    lines: &[&str],
    progress: &mut Progress,
) -> (Vec<Verdict>, Ending) {
    let failed = failed_tests(lines);
    let has_failed = |test: &&Test| failed.iter().any(|it| it.name == test.name);
    let settled = watched.iter().filter(|test| !has_failed(test)).map(|test| test.name.clone()).collect();
    progress.has_passed_test |= watched.iter().any(|test| !test.is_running && !has_failed(&test));

    let hung = watched.iter().filter(|test| test.is_running);
    // The waits of tasks say more than the stacks of their threads.
    if hung.clone().any(|test| !test.has_tasks) {
        sim_process::note_all_stacks(NODE);
    }
    progress.hung_tests.extend(hung.clone().map(|test| test.name.clone()));
    let of_hung = hung.map(|test| {
        let verdict = rust_tests::of_hung_test(&test.name, why, lines);
        if is_deadlock { Verdict { details: verdict.details.with(Deadlock), ..verdict } } else { verdict }
    });
    (
        of_hung.chain(failed.into_iter().map(|test| of_test(test, None))).collect(),
        Ending::HungTests { settled },
    )
}

/// The same for `tests` without tokio. Earlier releases had one verdict for all of them, that on the `command`.
fn of_hung_tests_without_tokio(
    tests: &[(String, bool)],
    why: &str,
    command: &Verdict,
    lines: &[&str],
    progress: &mut Progress,
) -> Vec<Verdict> {
    sim_process::note_all_stacks(NODE);
    let failed = failed_tests(lines);
    let has_passed =
        |(name, is_running): &(String, bool)| !is_running && failed.iter().all(|it| it.name != *name);
    progress.has_passed_test |= tests.iter().any(has_passed);

    let hung = tests.iter().filter(|(_, is_running)| *is_running).map(|(name, _)| name);
    progress.hung_tests.extend(hung.clone().cloned());
    let of_hung =
        hung.map(|name| rust_tests::in_place_of(rust_tests::of_hung_test(name, why, lines), command));
    of_hung.chain(failed.into_iter().map(|test| of_test(test, None))).collect()
}

/// The verdicts on a process in which some of the `watched` tests have used up their work. Others may wait for those, and run again.
fn of_busy_tests(
    watched: &[Test],
    limit: WorkLimit,
    lines: &[&str],
    progress: &mut Progress,
) -> (Vec<Verdict>, Ending) {
    let failed = failed_tests(lines);
    let has_passed = |test: &Test| !test.is_running && failed.iter().all(|it| it.name != test.name);
    progress.has_passed_test |= watched.iter().any(has_passed);

    let settled = watched.iter().filter(|test| test.work_left == 0 || has_passed(test));
    let settled = settled.map(|test| test.name.clone()).collect();
    let busy = watched.iter().filter(|test| test.work_left == 0);
    progress.hung_tests.extend(busy.clone().map(|test| test.name.clone()));

    let of_busy = busy.map(|test| busy::of_busy_test(&test.name, limit));
    let of_failed = failed.into_iter().map(|test| of_test(test, None));
    (of_busy.chain(of_failed).collect(), Ending::HungTests { settled })
}

struct HangNotes(Rc<Output>);

impl Invariant for HangNotes {
    fn name(&self) -> &'static str {
        "output of the command"
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    /// Tests that keep working have a limit of work in place of one of time.
    fn at_limit(&mut self, view: &View<'_>) -> Option<AtLimit> {
        let is_in_time = self.0.counted_time() < 2 * LONGEST_RUN;
        is_in_time.then(|| AtLimit::Extend { until_ns: view.now_ns() + LONGEST_RUN.as_nanos() as u64 })
    }

    /// A thread that computes for ever ends the run before its output is judged.
    fn finish(&mut self, _view: &View<'_>, found: &mut Findings) {
        let Some(hang) = found.failures.iter().position(|failure| failure.category == Category::Hung) else {
            return;
        };
        let transcript = self.0.transcript.lock();
        let lines = Vec::from_iter(transcript.lines.iter().map(String::as_str));

        let notes = Vec::from_iter(
            failed_tests(&lines)
                .iter()
                .map(|test| format!("before that, the test `{}` has failed", test.name)),
        );
        found.failures[hang].amend(|details| details.notes(notes));
    }
}
