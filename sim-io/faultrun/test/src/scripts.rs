//! What a failed test can hide in the script that has started its runner. The exit status of the script shows neither of these:
//! another command has failed too, or the script has left out its later commands.
//!
//! A *runner* is a program that has printed a failed test itself. Its own children may fail. Each program above a runner is a
//! *script*. So is a program that only repeats what a descendant has printed or written to a file, as a build tool
//! does. Two rules apply to a script:
//!
//! 1. Each other command of it that has failed is a failure of the run, unless the script expects that.
//! 2. It may have left out commands, unless it is certain that it had none left. That a script starts a further program proves nothing,
//!    since it may only clean up.
//!
//! Not here: a runner that leaves out its own tests (`known`).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::rc::Rc;

use sim_cli::internal::files::read_text;
use sim_io::Category;
use sim_process::Process;
use sim_process::program_tree::{ProgramTree, StartedProgram};
use sim_runner::known::Signature;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why, acceptance};
use sim_runtime::details::Details;
use sim_runtime::secrets::Secrets;
use sim_runtime::status;
use sim_runtime::words::escaped;

use super::shell_code::ShellCode;
use super::verdict::Verdict;
use super::view::View;
use super::waiting::{KEPT_LINES, plain_line};
use faultrun_common::signals::signal_of;
use faultrun_common::test_output::pipelines::{COPIERS, ORDERLY_SIGNALS, QUERIES, SHELLS};
use faultrun_common::test_output::runners::{failed_tests, has_failed_summary};

const CHECK: &str = "all commands run";

/// These start one command, and pass its status on. One that replaces itself, as `env` does, needs no entry.
const WRAPPERS: [&str; 12] =
    ["timeout", "time", "flock", "setsid", "xvfb-run", "uv", "uvx", "npx", "cross-env", "c8", "nyc", "cargo"];
/// These are runners even if their children print the results, or if a script captures their output.
const RUNNERS: [&str; 11] = [
    "pytest",
    "unittest",
    "jest",
    "vitest",
    "mocha",
    "playwright",
    "go",
    "cargo-nextest",
    "bats",
    "ctest",
    "prove",
];
/// Scripts that can print the output of their commands themselves, and would then look like runners.
const TASK_RUNNERS: [&str; 9] =
    ["make", "gmake", "ninja", "tox", "nox", "pnpm", "yarn", "turbo", "npm-run-all"];
/// Besides the [`COPIERS`], a script prints its own results through these.
const PRINTERS: [&str; 6] = ["echo", "printf", "grep", "awk", "sort", "uniq"];

/// The main classes of build tools. Their tests report to them in private protocols, or run within them.
const MAVEN: [&str; 2] =
    ["org.codehaus.plexus.classworlds.launcher.Launcher", "org.apache.maven.wrapper.MavenWrapperMain"];
const GRADLE: [&str; 2] = ["org.gradle.", "gradle-"];

/// The programs of one process of the command, and the lines that each has printed.
#[derive(Default)]
pub(super) struct Programs {
    tree: Rc<ProgramTree>,
    /// For each of the last lines.
    writers: Rc<RefCell<VecDeque<Option<usize>>>>,
}

/// What the failed tests would hide.
#[derive(Default)]
pub(super) struct Hidden {
    /// Of the commands that have failed, and named no test.
    pub(super) failures: Vec<Verdict>,
    /// The name of a script that may have left out commands.
    pub(super) stopped_script: Option<String>,
}

impl Programs {
    /// Records the programs of `process`. `keep` gets each line, and returns whether it has kept it.
    pub(super) fn watch(&self, process: Process, keep: impl Fn(&str) -> bool + 'static) -> Process {
        let tree = self.tree.clone();
        let writers = self.writers.clone();
        process.with_program_tree(self.tree.clone()).on_line(move |line| {
            let mut writers = writers.borrow_mut();
            if keep(line) {
                writers.push_back(tree.running());
            }
            if writers.len() > KEPT_LINES {
                writers.pop_front();
            }
        })
    }

    /// For a process that has failed, and whose kept `lines` name a failed test.
    pub(super) fn hidden_by_tests(&self, lines: &[&str], view: &View, secrets: &Secrets) -> Hidden {
        let programs = self.tree.programs();
        let mut hidden = Hidden::default();
        if programs.len() < 2 {
            return hidden;
        }

        let mut children = vec![Vec::new(); programs.len()];
        for (index, program) in programs.iter().enumerate() {
            program.parent.into_iter().for_each(|parent| children[parent].push(index));
        }
        let reporters = self.reporters(lines);
        let runners = BTreeSet::new();
        let mut search = Search { programs: &programs, children, reporters, runners, lines, view, secrets };
        search.runners = search.reporters.iter().map(|index| search.runner_behind(*index)).collect();
        search.judge(0, &mut hidden);
        hidden
    }

    /// The programs that have printed a failed test, or totals with one.
    fn reporters(&self, lines: &[&str]) -> BTreeSet<usize> {
        let mut by_writer = BTreeMap::<_, Vec<_>>::new();
        for (writer, line) in self.writers.borrow().iter().rev().zip(lines.iter().rev()).rev() {
            by_writer.entry(writer.unwrap_or_default()).or_default().push(*line);
        }
        by_writer.retain(|_, lines| !failed_tests(lines).is_empty() || has_failed_summary(lines));
        by_writer.into_keys().collect()
    }
}

/// Descends from the command to its runners. Programs are given by their indices.
struct Search<'a> {
    programs: &'a [StartedProgram],
    children: Vec<Vec<usize>>,
    reporters: BTreeSet<usize>,
    runners: BTreeSet<usize>,
    lines: &'a [&'a str],
    view: &'a View,
    secrets: &'a Secrets,
}

impl Search<'_> {
    /// A `reporter` that has succeeded, such as `tee`, has only copied the output of the latest command that has failed before it.
    /// If no command has failed at all, it has copied that of the script itself.
    fn runner_behind(&self, reporter: usize) -> usize {
        let StartedProgram { parent, pid, status, .. } = self.programs[reporter];
        let Some(parent) = parent.filter(|_| status == Some(0)) else { return reporter };
        if self.has_failed(parent) && !self.children[parent].iter().any(|child| self.has_failed(*child)) {
            return parent;
        }
        let last_failed = |script: usize, before_pid: i32| {
            let failed = self.children[script].iter().copied().filter(|child| self.has_failed(*child));
            failed
                .filter(|child| self.programs[*child].pid < before_pid)
                .max_by_key(|it| self.programs[*it].pid)
        };

        let inner = |outer: &usize| {
            let tool = tool(&self.programs[*outer]);
            let is_script = is_shell(&self.programs[*outer])
                || [&WRAPPERS[..], &TASK_RUNNERS, &["npm"]].concat().contains(&tool)
                || self.children[*outer].iter().any(|child| self.replaces(*child, *outer));
            last_failed(*outer, i32::MAX).filter(|_| is_script)
        };
        std::iter::successors(last_failed(parent, pid), inner).last().unwrap_or(reporter)
    }

    fn judge(&self, index: usize, hidden: &mut Hidden) {
        let program = &self.programs[index];
        let (with_tests, others): (Vec<_>, Vec<_>) =
            self.children[index].iter().partition(|child| self.leads_to(**child, &self.runners));
        if self.is_runner(index, &with_tests) {
            return;
        }
        with_tests.iter().for_each(|child| self.judge(*child, hidden));

        // After `exec`, nothing of the script is left to run or to fail.
        let has_become_runner = matches!(with_tests[..], [only] if self.replaces(only, index));
        if has_become_runner || WRAPPERS.contains(&tool(program)) {
            return;
        }

        let code = self.shell_code(program);
        // Other programs probe their surroundings before they begin.
        let runs_only_commands = is_shell(program) || TASK_RUNNERS.contains(&tool(program));
        let is_command = |child: &usize| runs_only_commands || with_tests.first() < Some(child);
        let failed = others.into_iter().filter(is_command).filter(|it| self.is_failure(*it, code.as_ref()));
        if !with_tests.is_empty() && self.has_failed(index) {
            hidden.failures.extend(failed.map(|child| self.verdict(child)));
        }

        let has_started_all = match &code {
            Some(code) => code.program_count() == Some(self.children[index].len()),
            None if is_maven(program) => has_tested_all_modules(program, self.lines),
            None => tool(program) == "npm" && self.has_only_one_script(program),
        };
        // Behind a copier, this script may itself be the runner.
        let has_failed_runner =
            with_tests.iter().any(|child| self.has_failed(*child) && self.leads_to(*child, &self.reporters));
        if !has_started_all {
            hidden.stopped_script.get_or_insert_with(|| self.name(index));
        } else if has_failed_runner && code.is_some_and(|code| code.always_fails()) {
            hidden.failures.push(self.verdict(index));
        }
    }

    /// `with_tests` are its children that are runners, or have started one.
    fn is_runner(&self, index: usize, with_tests: &[usize]) -> bool {
        let program = &self.programs[index];
        let is_replaced = self.children[index].iter().any(|child| self.replaces(*child, index));
        // A shell can print results of its own, and also start a runner.
        let has_other_runner = is_shell(program) && with_tests.iter().any(|child| self.has_failed(*child));
        let is_captured =
            |child: &usize| self.has_failed(*child) && RUNNERS.contains(&tool(&self.programs[*child]));
        let captures_runner = is_interpreter(program) && self.children[index].iter().any(is_captured);

        let is_script =
            is_replaced || has_other_runner || captures_runner || TASK_RUNNERS.contains(&tool(program));
        let is_of_node = word_name(program, 0) == "node" && program.words.iter().any(|word| word == "--test");
        let is_known = is_of_node || RUNNERS.contains(&tool(program));
        is_known || !is_script && self.runners.contains(&index) && !self.repeats_results(index)
    }

    /// Whether the results that it has printed are those of other programs.
    fn repeats_results(&self, index: usize) -> bool {
        let program = &self.programs[index];
        if is_maven(program) || is_gradle(program) {
            return true;
        }

        // The child of a test may run other tests, which are meant to fail.
        let names = BTreeSet::from_iter(failed_tests(self.lines).into_iter().map(|test| test.name));
        let is_source = |other: &StartedProgram| {
            // A harness that isolates its tests starts itself again for each.
            let is_for_one_test = other.words.first() == program.words.first()
                && other.words.iter().any(|word| names.contains(word));
            let is_printer = COPIERS.contains(&tool(other)) || PRINTERS.contains(&tool(other));
            let has_reported = || has_printed_failure(other, &names) || has_written_failure(other, &names);
            !is_for_one_test && !is_printer && has_reported()
        };
        self.descendants(index).into_iter().any(|other| is_source(&self.programs[other]))
    }

    fn descendants(&self, index: usize) -> Vec<usize> {
        let mut all = self.children[index].clone();
        let mut next = 0;
        while let Some(parent) = all.get(next) {
            all.extend(&self.children[*parent]);
            next += 1;
        }
        all
    }

    /// Whether it is one of the `targets`, or an ancestor of one.
    fn leads_to(&self, index: usize, targets: &BTreeSet<usize>) -> bool {
        let line_of = |target: &usize| std::iter::successors(Some(*target), |it| self.programs[*it].parent);
        targets.iter().flat_map(line_of).any(|ancestor| ancestor == index)
    }

    fn replaces(&self, child: usize, parent: usize) -> bool {
        self.programs[child].pid == self.programs[parent].pid
    }

    fn has_failed(&self, index: usize) -> bool {
        let status = self.programs[index].status;
        let was_stopped = signal_of(status, &ORDERLY_SIGNALS).is_some();
        status.is_some_and(|status| status != 0) && !was_stopped
    }

    /// Whether a command has failed, and its script has neither expected that nor repeated it with success.
    fn is_failure(&self, index: usize, code: Option<&ShellCode>) -> bool {
        let program = &self.programs[index];
        let is_retry = |later: &StartedProgram| later.words == program.words && later.status == Some(0);
        let is_expected = || {
            let names = [tool(program), word_name(program, 0)];
            let is_query = QUERIES.contains(&tool(program)) && !self.is_last_command(index);
            is_query || code.is_some_and(|code| names.iter().any(|name| code.expects_failure_of(name)))
        };
        self.has_failed(index) && !is_expected() && !self.programs[index..].iter().any(is_retry)
    }

    /// The status of such a command is that of its script, as in `pytest; git diff --exit-code`.
    fn is_last_command(&self, index: usize) -> bool {
        self.programs[index].parent.is_some_and(|parent| self.children[parent].last() == Some(&index))
    }

    /// The text that `program` runs, if it is a shell.
    fn shell_code(&self, program: &StartedProgram) -> Option<ShellCode> {
        let arguments = program.words.get(1..).filter(|_| is_shell(program))?;
        let takes_value =
            |word: &str| word.starts_with('-') && !word.starts_with("--") && word.ends_with('o');
        let is_option =
            |at: usize| arguments[at].starts_with('-') || at > 0 && takes_value(&arguments[at - 1]);
        let operand = (0..arguments.len()).find(|at| !is_option(*at))?;

        let is_inline =
            |word: &String| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
        if arguments[..operand].iter().any(is_inline) {
            return Some(ShellCode::read(&arguments[operand]));
        }
        Some(ShellCode::read(&self.read(&program.folder.join(&arguments[operand]))?))
    }

    /// After a failure, npm leaves out the scripts `test` and `posttest`, and those of further workspaces.
    fn has_only_one_script(&self, npm: &StartedProgram) -> bool {
        let text = npm.folder.ancestors().find_map(|folder| self.read(&folder.join("package.json")));
        let package = text.and_then(|text| serde_json::from_str::<serde_json::Value>(&text).ok());
        let Some(package) = package else { return false };

        let has_hook = |word: &String| {
            let name = if word == "t" { "test" } else { word };
            ["pre", "post"].iter().any(|hook| package["scripts"].get(format!("{hook}{name}")).is_some())
        };
        let selects_packages =
            |word: &String| ["-w", "--workspace", "--prefix", "-C"].iter().any(|flag| word.starts_with(flag));
        !npm.words.iter().any(|word| has_hook(word) || selects_packages(word))
    }

    fn read(&self, path: &Path) -> Option<String> {
        let real = self.view.real_path(path);
        // In the node, these are other files.
        let is_special = real.starts_with("/dev") || real.starts_with("/proc");
        status::unwatched(|| (!is_special && real.is_file()).then(|| read_text(&real).ok())?)
    }

    /// Its first words, without secrets and without the folders of this machine.
    fn name(&self, index: usize) -> String {
        const MOST_WORDS: usize = 4;

        let command = self.secrets.masked(&self.programs[index].words.join(" ")).into_owned();
        escaped(&Vec::from_iter(command.split_whitespace().take(MOST_WORDS).map(file_name)).join(" "))
    }

    fn verdict(&self, index: usize) -> Verdict {
        let status = self.programs[index].status.unwrap_or_default();
        let shape = format!("the command `{}` ends with status {status}", self.name(index));
        let details = Details::new(format!("{shape}, and names no failed test"))
            .advice(["if the script expects that, add `|| true` to the command".to_owned()])
            .with(Signature(shape.clone()));
        Verdict { category: Category::Invariant, property: "exit", shape, details }
    }
}

/// Whether `program` has reported the failure of a test with one of the `names`.
fn has_printed_failure(program: &StartedProgram, names: &BTreeSet<String>) -> bool {
    let lines = Vec::from_iter(String::from_utf8_lossy(&program.printed).lines().filter_map(plain_line));
    let lines = Vec::from_iter(lines.iter().map(String::as_str));
    failed_tests(&lines).iter().any(|test| names.contains(&test.name))
}

/// The same for a report of any format, such as XML or JSON. It has the last part of such a name, and either has a word for a failure, or
/// its writer has failed. A child of the test may write the like, which then costs a pass but hides nothing.
fn has_written_failure(program: &StartedProgram, names: &BTreeSet<String>) -> bool {
    const FAILURE_WORDS: [&str; 3] = ["fail", "error", "not ok"];

    let has_name = |text: &str, name: &String| {
        let last = name.rsplit([':', '.', '/', '>']).map(str::trim).find(|it| !it.is_empty()).unwrap_or(name);
        let is_of_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let is_whole =
            |at: usize| !text[..at].ends_with(is_of_word) && !text[at + last.len()..].starts_with(is_of_word);
        text.match_indices(last).any(|(at, _)| is_whole(at))
    };
    let is_report = |bytes: &[u8]| {
        let text = String::from_utf8_lossy(bytes);
        let has_failure_word = || {
            let lower = text.to_lowercase();
            FAILURE_WORDS.iter().any(|word| lower.contains(word))
        };
        names.iter().any(|name| has_name(&text, name)) && (program.status != Some(0) || has_failure_word())
    };

    // The standard output may be the file. That of a server which a test has stopped is none.
    let has_exited = program.status.is_some_and(|status| status < 128);
    has_exited && (is_report(&program.written) || is_report(&program.printed))
}

fn is_maven(program: &StartedProgram) -> bool {
    program.words.iter().any(|word| MAVEN.contains(&word.as_str()))
}

fn is_gradle(program: &StartedProgram) -> bool {
    let is_of_gradle = |word: &String| GRADLE.iter().any(|start| file_name(word).starts_with(start));
    word_name(program, 0) == "java" && program.words.iter().any(is_of_gradle)
}

/// After a failed test, Maven leaves out its later phases and goals, and the modules that it lists as skipped.
fn has_tested_all_modules(maven: &StartedProgram, lines: &[&str]) -> bool {
    const LATER_PHASES: [&str; 6] = ["package", "integration-test", "verify", "install", "deploy", "site"];

    let mut arguments = maven.words.iter().skip_while(|word| !MAVEN.contains(&word.as_str()));
    let is_goal = |word: &str| !word.starts_with(['-', ':']) && word.contains(':');
    let has_later_step = arguments.any(|word| LATER_PHASES.contains(&word.as_str()) || is_goal(word));

    // With `--quiet`, it prints no list.
    let has_summary = lines.contains(&"[INFO] BUILD FAILURE");
    let has_skipped = lines.iter().any(|line| line.starts_with("[INFO] ") && line.ends_with(" SKIPPED"));
    has_summary && !has_skipped && !has_later_step
}

fn file_name(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

fn word_name(program: &StartedProgram, place: usize) -> &str {
    program.words.get(place).map_or("", |word| file_name(word))
}

fn is_shell(program: &StartedProgram) -> bool {
    SHELLS.contains(&word_name(program, 0))
}

fn is_interpreter(program: &StartedProgram) -> bool {
    let name = word_name(program, 0);
    is_shell(program) || name == "node" || name.starts_with("python")
}

/// The name of its executable, or of the script or module that an interpreter runs.
fn tool(program: &StartedProgram) -> &str {
    let is_interpreter = is_interpreter(program);
    match word_name(program, 1) {
        "-m" if is_interpreter => word_name(program, 2),
        script if is_interpreter && !script.starts_with('-') => script.split('.').next().unwrap_or(script),
        _ => word_name(program, 0),
    }
}

/// Decides the check for a run of a project with known failures. Other runs test the later commands, unless most have stopped.
pub(super) fn report(stopped_script: Option<String>, world: &Handle) {
    let check = world.check(CHECK);
    let Some(script) = stopped_script else { return check.held(1, "run") };

    let text = format!("`{script}` may have left out commands after a known failure");
    let help = format!(
        "give each runner a `faultrun test` of its own; if the script leaves out nothing, add the line `{}` to {}",
        acceptance(CHECK),
        crate::names::KNOWN_FILE,
    );
    check.undecided(Reason::Incomplete, Why::with_help(text, help));
}
