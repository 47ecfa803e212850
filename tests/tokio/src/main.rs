//! Runs the tests of tokio or of five other crates, as they were published, on the real kernel and in a node, and compares the results.
//!
//! ```text
//!   cargo run --manifest-path tests/tokio/Cargo.toml [-- [--tasks | --seeds | --crates] [FILTER]]
//!
//!   published, swapped: build the tests ──► main: runs each of them in two processes ──► table, exceptions
//!                                                   └──► node, or `#[sim_tokio::test]`: in a simulation
//! ```
//!
//! It fails when a test that passes on the real kernel fails in a node, unless it is an exception of the [`Mode`]; and when an
//! exception passes. `FILTER` is a part of `FILE::TEST`.

#![allow(clippy::disallowed_methods, reason = "this program runs outside the simulation")]

mod node;
mod published;
mod swapped;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use published::Binary;
use sim_io::runtime::verdict::NEEDS_PROCESS;

/// What the files are about whose tests are run.
const TOPICS: [&str; 10] = ["fs", "io_", "net_", "rt_", "signal_", "sync_", "task_", "tcp_", "time_", "ud"];

/// The topics for task nodes. `ud` is UDP and Unix sockets.
const TASK_TOPICS: [&str; 5] = ["net_lookup_host", "sync_", "tcp_", "time_", "ud"];

/// Crates without a known bug. Their tests show how often a seed fails for a mere assumption.
const CRATES: [&str; 5] = ["bb8", "deadpool", "tokio-stream", "tokio-util", "tower"];

/// Their tests that would take minutes, with the seeds that they get. The one without any has 16 threads, and takes 25 s on Linux.
const FEWER_SEEDS: [(&str, u64); 5] = [
    ("bb8_test::test_lots_of_waiters", 4),
    ("deadpool_managed_cancellation::test_cancellations", 0),
    ("tower_buffer::clears_canceled_requests", 10),
    ("tower_buffer::req_and_res", 10),
    ("tower_buffer::when_inner_is_not_ready", 10),
];

/// Tests that take longer hang, even on a busy machine.
const LONGEST: Duration = Duration::from_secs(600);

/// How the tests run in the simulation.
#[derive(Clone, Copy)]
enum Mode {
    /// The unchanged executable is a process node.
    Processes,
    /// `--tasks`: the body of a test is a task node, under seed 1, which keeps tokio's order of tasks.
    Tasks,
    /// `--seeds`: the same under 20 seeds, most of which reorder the tasks.
    Seeds,
    /// `--crates`: the tests of [`CRATES`] under the default seeds, in the kind of node that the attribute chooses.
    Crates,
}

impl Mode {
    /// Known differences: names of tests, and reasons.
    fn exceptions(self) -> BTreeMap<&'static str, &'static str> {
        let files: &[&str] = match self {
            Self::Processes => &[include_str!("../exceptions.txt")],
            Self::Tasks => &[],
            Self::Seeds => &[include_str!("../seed_exceptions.txt")],
            Self::Crates => &[include_str!("../crate_exceptions.txt")],
        };

        let lines = files.iter().flat_map(|file| file.lines());
        let entries = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        entries.map(|line| line.split_once(": ").expect("a line is `FILE::TEST: REASON`")).collect()
    }

    fn build(self) -> io::Result<Vec<Test>> {
        match self {
            Self::Processes => process_tests(),
            Self::Tasks => task_tests(1),
            Self::Seeds => task_tests(20),
            Self::Crates => crate_tests(),
        }
    }
}

/// A test, and the two commands that run it.
struct Test {
    /// `FILE::TEST`.
    name: String,
    really: Command,
    in_node: Command,
}

/// How a test ended.
struct Ended {
    passed: bool,
    output: String,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (mode, rest) = match &arguments[..] {
        &["node", executable, name] => return node::run(executable.to_owned(), name.to_owned()),
        ["--tasks", rest @ ..] => (Mode::Tasks, rest),
        ["--seeds", rest @ ..] => (Mode::Seeds, rest),
        ["--crates", rest @ ..] => (Mode::Crates, rest),
        rest => (Mode::Processes, rest),
    };

    match rest {
        [] => report(mode, ""),
        [filter] if !filter.starts_with('-') => report(mode, filter),
        _ => {
            eprintln!("error: unexpected arguments: expected `[--tasks | --seeds | --crates] [FILTER]`");
            ExitCode::FAILURE
        }
    }
}

fn report(mode: Mode, filter: &str) -> ExitCode {
    match compare_all(mode, filter) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The tests of an executable that are not ignored.
fn tests_of(binary: &Binary) -> io::Result<Vec<String>> {
    let list = |more: &[&str]| -> io::Result<Vec<String>> {
        let output = Command::new(&binary.path).args(["--list", "--format=terse"]).args(more).output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    };
    let ignored = list(&["--ignored"])?;
    Ok(list(&[])?.into_iter().filter(|name| !ignored.contains(name)).collect())
}

/// The command that runs one test of an executable.
fn command_for(binary: &Binary, name: &str) -> Command {
    let mut command = Command::new(&binary.path);
    command.args(["--exact", name, "--test-threads=1", "--nocapture"]);
    command
}

fn process_tests() -> io::Result<Vec<Test>> {
    let mut tests = Vec::new();
    for binary in published::build(&TOPICS)? {
        for name in tests_of(&binary)? {
            let really = command_for(&binary, &name);
            let mut in_node = Command::new(env::current_exe()?);
            in_node.arg("node").arg(&binary.path).arg(&name);

            tests.push(Test { name: format!("{}::{name}", binary.name), really, in_node });
        }
    }
    Ok(tests)
}

fn task_tests(seeds: u64) -> io::Result<Vec<Test>> {
    let mut tests = swapped_tests(&["tokio"], &TASK_TOPICS)?;
    for test in &mut tests {
        test.in_node.env("SIM_TOKIO", "task").env("SIM_SEEDS", seeds.to_string());
    }
    Ok(tests)
}

fn crate_tests() -> io::Result<Vec<Test>> {
    let mut tests = swapped_tests(&CRATES, &[""])?;
    tests.retain_mut(|test| {
        let Some((_, seeds)) = FEWER_SEEDS.iter().find(|(name, _)| *name == test.name) else { return true };
        test.in_node.env("SIM_SEEDS", seeds.to_string());
        *seeds > 0
    });
    Ok(tests)
}

fn swapped_tests(crates: &[&str], topics: &[&str]) -> io::Result<Vec<Test>> {
    let [native, swapped] = swapped::build(crates, topics)?;
    let names = tests_of(&native)?;

    // The command for a missing or ignored test would succeed.
    if tests_of(&swapped)? != names {
        return Err(io::Error::other("swapping the attribute has changed the list of tests"));
    }

    let tests = names.into_iter().map(|name| {
        let really = command_for(&native, &name);
        let mut in_node = command_for(&swapped, &name);
        in_node.env_remove("SIM_TOKIO").env_remove("SIM_SEEDS").env_remove("SIM_SEED");

        Test { name, really, in_node }
    });
    Ok(tests.collect())
}

/// Runs a command to its end, or to its time limit.
fn run(command: &mut Command) -> io::Result<Ended> {
    let mut log = tempfile::tempfile()?;
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
    let (mut child, begun) = (command.spawn()?, Instant::now());
    let status = loop {
        match child.try_wait()? {
            Some(status) => break Some(status),
            None if begun.elapsed() > LONGEST => {
                child.kill()?;
                child.wait()?;
                break None;
            }
            None => thread::sleep(Duration::from_millis(2)),
        }
    };
    let mut output = Vec::new();
    io::Seek::rewind(&mut log)?;
    io::Read::read_to_end(&mut log, &mut output)?;
    let mut output = String::from_utf8_lossy(&output).into_owned();
    if status.is_none() {
        output += "\nit hangs\n";
    }

    // A refused run must not count as the panic that `#[should_panic]` expects.
    let is_refused = output.contains(NEEDS_PROCESS);
    Ok(Ended { passed: status.is_some_and(|status| status.success()) && !is_refused, output })
}

/// A test on the real kernel and in a node.
struct Compared {
    really: Ended,
    in_node: Ended,
}

impl Compared {
    fn is_same(&self) -> bool {
        self.really.passed == self.in_node.passed
    }
}

/// Runs all tests, as many at once as there are processors. The results are in the order of the tests' names.
fn run_all(tests: Vec<Test>) -> io::Result<BTreeMap<String, Compared>> {
    let queue = Mutex::new(tests.into_iter());
    let next = || queue.lock().expect("nobody panics").next();
    let results = Mutex::new(BTreeMap::new());

    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(mut test) = next() {
                    let both = run(&mut test.really)
                        .and_then(|really| Ok(Compared { really, in_node: run(&mut test.in_node)? }));
                    results.lock().expect("nobody panics").insert(test.name, both);
                }
            });
        }
    });
    let results = results.into_inner().expect("nobody panics");
    results.into_iter().map(|(name, both)| Ok((name, both?))).collect()
}

/// Compares the tests whose names contain `filter`. Whether everything is as expected.
fn compare_all(mode: Mode, filter: &str) -> io::Result<bool> {
    let mut tests = mode.build()?;
    tests.retain(|test| test.name.contains(filter));
    if tests.is_empty() {
        return Err(io::Error::other(format!("no test matches `{filter}`")));
    }

    let results = run_all(tests)?;
    print_table(&results);

    let mut exceptions = mode.exceptions();
    let mut problems = Vec::new();
    for (name, compared) in &results {
        let is_exception = exceptions.remove(name.as_str()).is_some();
        match (compared.is_same(), is_exception) {
            (true, true) => problems.push(format!("{name} is as on the real kernel: remove its exception")),
            (false, false) if compared.in_node.passed => {
                // A test of permissions fails for root, and a node is never root.
                println!("note: {name} passes in a node only");
            }
            (false, false) => problems.push(format!("{name} fails in a node only")),
            _ => {}
        }
    }
    let unknown = exceptions.into_keys().filter(|name| name.contains(filter));
    problems.extend(unknown.map(|name| format!("{name} does not exist: remove its exception")));
    for problem in &problems {
        println!("error: {problem}");
    }
    println!("The output of tests that differ is in {}", write_outputs(&results)?.display());
    Ok(problems.is_empty())
}

fn print_table(results: &BTreeMap<String, Compared>) {
    let mut files: BTreeMap<&str, [usize; 3]> = BTreeMap::new();
    for (name, compared) in results {
        let file = name.split("::").next().unwrap_or_default();
        let [all, pass, same] = files.entry(file).or_default();
        *all += 1;
        *pass += usize::from(compared.really.passed);
        *same += usize::from(compared.is_same());
    }
    let total = [0, 1, 2].map(|column| files.values().map(|counts| counts[column]).sum());
    println!("{:<34} {:>6} {:>20} {:>15}", "file", "tests", "pass on real kernel", "same in a node");
    for (file, [all, pass, same]) in files.into_iter().chain([("total", total)]) {
        println!("{file:<34} {all:>6} {pass:>20} {same:>15}");
    }
}

/// Writes what tests have printed in a node that differ. Returns the folder.
fn write_outputs(results: &BTreeMap<String, Compared>) -> io::Result<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/differences");
    // There is none at first.
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder)?;
    for (name, compared) in results.iter().filter(|(_, compared)| !compared.is_same()) {
        fs::write(folder.join(name.replace("::", "-")), &compared.in_node.output)?;
    }
    Ok(folder)
}
