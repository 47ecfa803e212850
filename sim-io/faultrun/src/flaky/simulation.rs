//! A run of the command, and its verdict.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use sim_cli::app::Repetition;
use sim_io::fs::DiskConfig;
use sim_io::holds::{HOLD_THREADS, Holds, LONGEST_US};
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::time::{sleep, timeout};
use sim_io::{Category, Cursor, Findings, Invariant, Node, NodeId, Simulation, View};
use sim_process::{Activity, Process, ProcessError, without_colours};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::rng::hash_name;
use sim_runtime::secrets::Secrets;

use super::view;
use crate::load::tests::runners::{FailedTest, failed_tests, go_dump, have_all_failed};
use crate::load::tests::{CHECK, Success};
use crate::model::cluster::{Environment, Words};
use crate::model::prepared::TestTotals;
use crate::services::devices::{usual_disk, usual_network};
use crate::services::launch::explained;
use crate::services::status;

/// The property of a failed test, whose shape is its name.
pub(super) const TEST: &str = "test";

const NODE: NodeId = NodeId(1);

/// Seeds 1, 17 and so on have no holds.
const SEEDS_PER_UNDISTURBED_RUN: u64 = 16;
/// A loaded machine stops a thread for about this long. Most seeds draw a lower limit.
const LONGEST_HOLD_US: u64 = 200_000;

/// Limits of virtual time; holds extend the first. `go test` gives up after ten minutes, and prints its goroutines.
const LONGEST_SILENCE: Duration = Duration::from_secs(11 * 60);
const LONGEST_RUN: Duration = Duration::from_secs(2 * 3_600);
const CHECK_EVERY: Duration = Duration::from_secs(1);

const KEPT_LINES: usize = 100_000;
const KEPT_CHARS: usize = 400;

/// A command with its surroundings.
pub(super) struct TestCommand {
    pub(super) words: Words,
    pub(super) environment: Environment,
    pub(super) folder: PathBuf,
    pub(super) view: view::View,
    pub(super) secrets: Secrets,
    /// See `Recording::focus`.
    pub(super) focus: Option<u64>,
    pub(super) has_holds: bool,
}

struct Verdict {
    category: Category,
    property: &'static str,
    shape: String,
    details: Details,
}

impl TestCommand {
    pub(super) fn simulation(self) -> Simulation {
        let (has_holds, command) = (self.has_holds, Arc::new(self));
        let mut network = usual_network().without_faults();
        (network.tcp.partial_read_per_million, network.tcp.partial_write_per_million) = (0, 0);
        Simulation::new("test")
            .workloads(1, move |me| command.clone().run(me))
            .node_names(|_, _| "test".to_owned())
            .observe(|run, world| {
                world.handle().check(CHECK).covers(&[TEST, Repetition::START, "exit", "end"]);
                world.attach(OutputKeeper(run.shared(), Cursor::default()));
            })
            .custom_fault(sim_process::hold_threads().weight(0))
            .draw_any_faults(move |draws, timeline| {
                if has_holds && draws.seed() % SEEDS_PER_UNDISTURBED_RUN != 1 {
                    PlannedCustomFault::new(
                        HOLD_THREADS,
                        When::At { at_ns: 0 },
                        Target::Nodes(vec![NODE]),
                        LONGEST_RUN,
                    )
                    .with(LONGEST_US, LONGEST_HOLD_US)
                    .add_to(timeline);
                }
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

    fn process(&self) -> Process {
        let mut command = Command::new(&self.words[0]);
        command
            .args(&self.words[1..])
            .envs(&self.environment)
            .env("PWD", &self.folder)
            .current_dir(&self.folder);
        // With `init`, a server that a test leaves behind does not keep the run going.
        self.view.apply(sim_process::exec(&mut command)).init().crash_is_failure()
    }

    async fn run(self: Arc<Self>, me: Node) {
        let (world, output) = (Handle::current(), me.shared::<Output>());
        world.mask(&self.secrets);
        // The fault begins first.
        sleep(Duration::from_micros(1)).await;
        let mut process = self.process();
        let mut verdicts = loop {
            if let Ok(ended) = timeout(CHECK_EVERY, &mut process).await {
                // Its last lines are kept when this step ends.
                sim_runtime::yield_now().await;
                let lines = output.lines.take();
                let lines = Vec::from_iter(lines.iter().map(String::as_str));
                if let Err(error) = ended {
                    break of_error(&error, &lines);
                }
                self.judge_success(&Success::of_output(&lines));
                break Vec::new();
            }
            if let Some(verdict) = of_endless_run(&output) {
                break vec![verdict];
            }
        };
        let is_focus = |verdict: &Verdict| Some(hash_name(&verdict.shape)) == self.focus;
        if verdicts.iter().any(is_focus) {
            verdicts.retain(is_focus);
        }
        for Verdict { category, property, shape, details } in verdicts {
            world.fail_with(category, property, &shape, details.on(NODE));
        }
        world.count(Repetition::CONCURRENT, (Activity::threads_started(NODE) > 1).into());
        world.end_run();
        // A debugger still finds the processes of a command that does not end.
        std::future::pending().await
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
        let folder = Path::new(&self.words[0]).parent();
        let is_target = folder.is_some_and(|folder| folder.ends_with("deps") || folder.ends_with("examples"));
        is_target && self.environment.contains_key("CARGO_MANIFEST_DIR")
    }
}

fn of_error(error: &ProcessError, lines: &[&str]) -> Vec<Verdict> {
    let world = Handle::current();
    let mut exit = explained(error, "add `--reads PATH`");
    // This is the error of `execve`.
    if let Some((_, why)) = exit.summary.strip_prefix("cannot start ").and_then(|text| text.rsplit_once(": "))
    {
        exit.summary = format!("{why}; check its format and its interpreter");
    }
    let tests = failed_tests(lines);
    world.count(Repetition::NOTHING_PASSED, (tests.is_empty() || have_all_failed(lines, tests.len())).into());
    let (category, property, sentence) = match error.status() {
        // Shells and the dynamic linker have these statuses for a missing file.
        None | Some(126 | 127) if tests.is_empty() => {
            (Category::Crash, Repetition::START, "the command cannot start:")
        }
        _ if exit.summary.starts_with("signal") => (Category::Crash, "exit", "the command dies of"),
        _ => (Category::Invariant, "exit", "the command ends with"),
    };
    // A test that has failed before does not explain a crash.
    let dump = go_dump(lines).map(|dump| dump.join("\n"));
    let has_crashed = category == Category::Crash || dump.is_some();
    exit.printed = dump.or(exit.printed);
    let details = exit.to_details(sentence.to_owned());
    let whole = (tests.is_empty() || has_crashed).then(|| Verdict {
        category,
        property,
        shape: exit.kind(),
        details,
    });
    let of_test = |FailedTest { name, reason }| {
        let quoted: String = reason.iter().flat_map(|line| ["\n  ", line]).collect();
        let details = Details::new(format!("the test `{name}` fails{quoted}"))
            .notes(exit.hidden_files.as_ref().map(ToString::to_string));
        Verdict { category: Category::Invariant, property: TEST, shape: name, details }
    };
    whole.into_iter().chain(tests.into_iter().map(of_test)).collect()
}

/// `None` while the command may still end.
fn of_endless_run(output: &Output) -> Option<Verdict> {
    let world = Handle::current();
    let now = Duration::from_nanos(world.now_ns());
    let held: Duration = Holds::of(&world).all.borrow().iter().map(|hold| hold.lasts).sum();
    let (shape, why) = if sim_process::is_deadlocked(NODE) {
        ("deadlock", "it is in a deadlock, in which every thread waits without a timeout".to_owned())
    } else if now - output.last_line_at.get() >= LONGEST_SILENCE + held {
        (
            "time limit",
            format!("it has printed no line for {} minutes of virtual time", LONGEST_SILENCE.as_secs() / 60),
        )
    } else if now >= LONGEST_RUN {
        ("time limit", format!("it still runs after {} hours of virtual time", LONGEST_RUN.as_secs() / 3_600))
    } else {
        return None;
    };
    world.count(Repetition::NOTHING_PASSED, 1);
    sim_process::note_all_stacks(NODE);
    let details = Details::new(format!("the command does not end: {why}"))
        .notes(status::last_lines(&world, NODE))
        .notes(status::refused_calls(&world));
    Some(Verdict { category: Category::Stuck, property: "end", shape: shape.to_owned(), details })
}

/// The last lines of both streams.
#[derive(Default)]
struct Output {
    lines: RefCell<VecDeque<String>>,
    last_line_at: Cell<Duration>,
}

struct OutputKeeper(Rc<Output>, Cursor);

impl Invariant for OutputKeeper {
    fn name(&self) -> &'static str {
        "output of the command"
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let mut lines = self.0.lines.borrow_mut();
        for event in view.events(&mut self.1) {
            let Ok(line) = event.text("line") else { continue };
            if lines.len() == KEPT_LINES {
                lines.pop_front();
            }
            lines.push_back(without_colours(line).chars().take(KEPT_CHARS).collect());
            self.0.last_line_at.set(Duration::from_nanos(event.time_ns));
        }
    }
}
