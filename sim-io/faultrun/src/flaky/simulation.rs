//! A run of the command, and its verdict.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sim_cli::app::Repetition;
use sim_io::circumstances::Current;
use sim_io::fs::DiskConfig;
use sim_io::holds::Holds;
use sim_io::time::{sleep, timeout};
use sim_io::{Category, Findings, Invariant, Node, NodeId, Simulation, View};
use sim_process::copy_rules::CopyRules;
use sim_process::{Activity, Process, ProcessError, SpinWatch, without_colours};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::rng::hash_name;
use sim_runtime::secrets::Secrets;

use super::builds::Step;
use super::seeds::{Seeds, UNDISTURBED};
use super::unjudged::{self, SharedTranscript};
use super::verdict::{TEST, Verdict, of_error, of_test};
use super::{roster, view};
use crate::load::pipelines::Pipelines;
use crate::load::tests::runners::{failed_tests, has_failed_summary, have_all_failed};
use crate::load::tests::{CHECK, Success, results};
use crate::model::prepared::TestTotals;
use crate::services::devices::{usual_disk, usual_network};
use crate::services::status;

const NODE: NodeId = NodeId(1);

/// Limits of virtual time; holds extend the first. `go test` gives up after ten minutes, and prints its goroutines.
const LONGEST_SILENCE: Duration = Duration::from_secs(11 * 60);
const LONGEST_RUN: Duration = Duration::from_secs(2 * 3_600);
const CHECK_EVERY: Duration = Duration::from_secs(1);

const KEPT_LINES: usize = 100_000;
const KEPT_CHARS: usize = 400;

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
}

impl TestCommand {
    pub(super) fn simulation(self) -> Simulation {
        let seeds = self.seeds;
        let rules = self.view.rules();
        let command = Arc::new(self);
        let mut network = usual_network().without_faults();
        (network.tcp.partial_read_per_million, network.tcp.partial_write_per_million) = (0, 0);
        Simulation::new("test")
            .workloads(1, move |me| command.clone().run(rules.clone(), me))
            .node_names(|_, _| "test".to_owned())
            .observe(|run, world| {
                world.handle().check(CHECK).covers(&[TEST, Repetition::START, "exit", "end"]);
                world.attach(HangNotes(run.shared()));
            })
            .custom_fault(sim_process::hold_threads().weight(0))
            .draw_any_faults(move |_, timeline| seeds.draw(timeline, NODE, LONGEST_RUN))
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

        let mut command = Command::new(&step.words[0]);
        command
            .args(&results::begin(CHECK, &step.words)[1..])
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
        unjudged::begin(world.seed(), &output.transcript, &self.secrets);
        // The fault begins first.
        sleep(Duration::from_micros(1)).await;

        let mut of_passed_steps = Vec::new();
        let mut of_all_steps = Vec::new();
        let mut has_passed_test = false;
        let pipelines = Pipelines::default();
        // A debugger still finds the processes of a command that does not end.
        let mut _endless = None;
        for step in &self.steps {
            if step.is_doc_tests && world.seed() != UNDISTURBED && !self.is_about_doc_test {
                world.count(
                    Counter::Note("the documentation tests, which only seed 1 runs, were left out")
                        .interned(),
                    1,
                );
                continue;
            }

            let kept = output.clone();
            let mut process = pipelines.watch(self.process(step, &rules)).on_line(move |line| kept.add(line));
            let ended = wait_for(&mut process, &output).await;
            let mut transcript = output.transcript.lock();
            let printed = std::mem::take(&mut transcript.lines);
            // The totals must be the same for all seeds.
            let is_in_every_run = !step.is_doc_tests || self.is_about_doc_test;
            if is_in_every_run && results::is_wanted() {
                of_all_steps.extend(printed.iter().cloned());
            }

            let lines = Vec::from_iter(printed.iter().map(String::as_str));
            roster::read(&lines, &self.secrets);
            match ended {
                Ok(Ok(())) => {
                    has_passed_test = true;
                    of_passed_steps.extend(printed);
                }
                Ok(Err(error)) => {
                    let tests = failed_tests(&lines);
                    has_passed_test |= !tests.is_empty() && !have_all_failed(&lines, tests.len());
                    transcript.verdicts.extend(of_error(&error, &lines, tests, self.earlier_focus()));
                }
                Err(stuck) => {
                    transcript.verdicts.extend(self.of_stuck_step(stuck, &lines));
                    _endless = Some(process);
                    break;
                }
            }
        }

        results::record(CHECK, &of_all_steps, None);
        let mut verdicts = output.transcript.lock().verdicts.clone();
        if verdicts.is_empty() {
            unjudged::forget(world.seed());
            self.judge_success(&Success::of_output(&of_passed_steps).with_pipelines(&pipelines));
        } else {
            world.count(Repetition::NOTHING_PASSED, (!has_passed_test).into());
        }
        let is_focus = |verdict: &Verdict| Some(hash_name(&verdict.shape)) == self.focus;
        if verdicts.iter().any(is_focus) {
            verdicts.retain(is_focus);
        }
        for Verdict { category, property, shape, details } in verdicts {
            world.fail_with(category, property, &shape, details.on(NODE));
        }
        world.count(Repetition::CONCURRENT, (Activity::threads_started(NODE) > 1).into());
        let programs = Activity::programs_started(NODE);
        roster::add_programs(programs.iter().map(|program| self.view.real_path(program)));
        self.programs.get_or_init(|| programs);
        world.end_run();
        std::future::pending().await
    }

    /// The focus of a timeline from an earlier release. That could not read every runner, and then named the exit status.
    fn earlier_focus(&self) -> Option<u64> {
        self.focus.filter(|_| matches!(self.seeds, Seeds::OnlyHolds { .. }))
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
            world.count(Repetition::NOTHING_PASSED, 1);
        }
        success.report(&world.check(CHECK));
    }

    fn is_started_by_cargo(&self) -> bool {
        let step = &self.steps[0];
        let folder = Path::new(&step.words[0]).parent();
        let is_target = folder.is_some_and(|folder| folder.ends_with("deps") || folder.ends_with("examples"));
        is_target && !self.is_built && step.environment.contains_key("CARGO_MANIFEST_DIR")
    }
}

/// The error is the verdict on a process that does not end.
async fn wait_for(process: &mut Process, output: &Output) -> Result<Result<(), ProcessError>, Verdict> {
    let mut spins = SpinWatch::begin(NODE);
    loop {
        if let Ok(ended) = timeout(CHECK_EVERY, &mut *process).await {
            // Observers see its last lines when this step ends.
            sim_runtime::yield_now().await;
            return Ok(ended);
        }
        if let Some(verdict) = of_endless_run(output, &mut spins) {
            return Err(verdict);
        }
    }
}

/// `None` while the command may still end.
fn of_endless_run(output: &Output, spins: &mut SpinWatch) -> Option<Verdict> {
    let world = Handle::current();
    let now = Duration::from_nanos(world.now_ns());
    let held: Duration = Holds::of(&world).all.borrow().iter().map(|hold| hold.lasts).sum();
    let delayed: Duration = Current::of(&world).delays.borrow().iter().map(|delay| delay.lasts).sum();
    let (shape, why) = if sim_process::is_deadlocked(NODE) {
        ("deadlock", "it is in a deadlock, in which every thread waits without a timeout".to_owned())
    } else if now - output.last_line_at.get() >= LONGEST_SILENCE + held + delayed {
        (
            "time limit",
            format!("it has printed no line for {} minutes of virtual time", LONGEST_SILENCE.as_secs() / 60),
        )
    } else if now >= LONGEST_RUN {
        ("time limit", format!("it still runs after {} hours of virtual time", LONGEST_RUN.as_secs() / 3_600))
    } else {
        return spins.look(held + delayed, output.last_line_at.get()).map(of_endless_spin);
    };
    let details = Details::new(format!("the command does not end: {why}"))
        .notes(status::last_lines(&world, NODE))
        .notes(status::refused_calls(&world));
    Some(Verdict { category: Category::Stuck, property: "end", shape: shape.to_owned(), details })
}

/// The verdict is `hung`, since the user's limit for hangs decides when the run ends.
fn of_endless_spin(length: Duration) -> Verdict {
    let sentence = format!(
        "the command does not end: a thread has spun for {} s of virtual time, and still waits",
        length.as_secs()
    );
    let details = Details::new(sentence)
        .notes(status::last_lines(&Handle::current(), NODE))
        .advice(["if it only needs more time, raise `--hung-after-s`".to_owned()]);
    Verdict { category: Category::Hung, property: "end", shape: "spin".to_owned(), details }
}

#[derive(Default)]
struct Output {
    transcript: SharedTranscript,
    last_line_at: Cell<Duration>,
}

impl Output {
    fn add(&self, line: &str) {
        if let Some(world) = Handle::try_current() {
            self.last_line_at.set(Duration::from_nanos(world.now_ns()));
        }

        let plain: String = without_colours(line).trim_end().chars().take(KEPT_CHARS).collect();
        let lines = &mut self.transcript.lock().lines;
        if lines.len() == KEPT_LINES {
            lines.pop_front();
        }
        lines.extend((!plain.is_empty()).then_some(plain));
    }
}

struct HangNotes(Rc<Output>);

impl Invariant for HangNotes {
    fn name(&self) -> &'static str {
        "output of the command"
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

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
        found.amend(hang, |details| details.notes(notes));
    }
}
