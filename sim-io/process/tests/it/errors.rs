//! Failures name their cause, and passing tests name their refused calls.
#![allow(unsafe_code, reason = "system calls are C's")]
#![expect(clippy::disallowed_methods, reason = "nodes use std")]

use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs, thread};

use sim_io::{Category, Scenario, Simulation};
use sim_process::{Process, exec, process};
use sim_runner::determinism::confirm;
use sim_runtime::verdict::Failure;

const HIDDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");

pub fn shell(script: &str) -> Process {
    exec(Command::new("/bin/sh").args(["-c", script]))
}

pub fn alone(node: impl Fn() -> Process + Send + Sync + 'static) -> Simulation {
    Simulation::new("alone").workloads(1, move |_| node())
}

/// Runs an ignored test. Returns whether it passes, and its output.
pub fn run_test(name: &str, arguments: &[&str], variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args([name, "--exact", "--ignored"]).args(arguments).envs(variables.iter().copied());
    let output = command.output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[track_caller]
pub fn expect_words(text: &str, words: &[&str]) {
    words.iter().for_each(|word| assert!(text.contains(word), "no `{word}` in:\n{text}"));
}

fn failure(node: fn() -> Process) -> Failure {
    alone(node).run_seed(1).findings.first().expect("it fails").clone()
}

fn use_io_uring() {
    // SAFETY: the call fails.
    unsafe { libc::syscall(libc::SYS_io_uring_setup, 0, 0) };
}

#[sim_io::test]
fn the_signal_has_its_name() {
    // SAFETY: the process is meant to crash.
    let crash = || process(|| unsafe { std::ptr::dangling_mut::<u8>().write_volatile(1) });
    expect_words(&failure(crash).evidence, &["signal 11 (SIGSEGV)"]);
    expect_words(&failure(|| shell("kill -XFSZ $$")).evidence, &["SIGXFSZ"]);
}

#[sim_io::test]
fn both_streams_are_shown_also_without_a_line_end() {
    let failure = failure(|| shell("printf 'bad directive'; printf 'giving up' >&2; exit 3"));
    expect_words(&failure.evidence, &["exit status 3", "giving up", "stdout ended with:\n    bad directive"]);
}

#[sim_io::test]
fn an_error_above_a_long_stack_is_shown() {
    let node = || {
        shell(
            "exec >&2; echo starting; echo 'panic: no log'; for i in $(seq 50); do echo 'gopanic(0x1)'; done; exit 2",
        )
    };
    let evidence = failure(node).evidence;
    assert!(evidence.contains("panic: no log") && !evidence.contains("starting"), "{evidence}");
    assert!(evidence.lines().count() < 10, "{evidence}");
}

#[sim_io::test]
fn notes_do_not_change_the_kind_of_a_failure() {
    let kind = failure(|| shell("echo corrupt >&2; exit 1")).fingerprint();
    assert_eq!(kind, failure(|| shell("echo leader; echo corrupt >&2; exit 1")).fingerprint());
    assert_ne!(kind, failure(|| shell("echo leader; echo corrupt >&2; kill -ABRT $$")).fingerprint());
}

#[sim_io::test]
fn a_proposed_pattern_matches_one_cause_and_a_released_one_all() {
    let exit = |why: &'static str| alone(move || shell(&format!("echo {why} >&2; exit 1")));
    let pattern = |why| sim_runner::known::pattern_of(exit(why).run_seed(1).findings.first().unwrap());
    let is_known = |why, pattern: &str| exit(why).known_failure(pattern).run_seed(1).findings.are_all_known();
    let proposed = pattern("no lock 7").unwrap();
    assert!(is_known("no lock 8", &proposed) && !is_known("no lock table", &proposed), "{proposed}");
    assert_eq!(pattern(""), None);
    assert!(is_known("no lock", "a workload failed: returned exit status it printed"));

    let found = exit("no lock").run_seed(1).findings;
    let mut released = found.failures[0].clone();
    released.shape.clear();
    assert_eq!(found.of_kind(released.fingerprint()), found.first());
}

#[sim_io::test]
fn a_hidden_file_is_named_however_the_program_fails() {
    let nodes: [fn() -> Process; 5] = [
        || process(|| fs::read(HIDDEN).map(drop)),
        || process(|| drop(fs::read(HIDDEN).unwrap())),
        || shell(&format!("cat '{HIDDEN}'")),
        || shell(&format!("test -f '{HIDDEN}'")),
        || process(|| fs::read(HIDDEN).map_or_else(|_| thread::park(), drop)),
    ];
    for node in nodes {
        expect_words(&failure(node).evidence, &[&format!(".reads({HIDDEN:?})")]);
    }
    let evidence = failure(|| shell("cat /etc/host.conf /no/such/file >/dev/null 2>&1; exit 1")).evidence;
    assert!(!evidence.contains("reads"), "{evidence}");
}

#[sim_io::test]
fn a_hidden_file_is_not_blamed_for_another_error() {
    fn after_much_work(error: &str) -> Process {
        shell(&format!(
            "test -f '{HIDDEN}'; for i in $(seq 200); do echo >/dev/null; done; echo '{error}' >&2; exit 1"
        ))
    }
    let blames = |node| failure(node).evidence.contains(".reads(");
    assert!(!blames(|| after_much_work("TypeError: x is undefined")));
    assert!(!blames(|| after_much_work("/data/log: No such file or directory")));
    assert!(!blames(|| shell("cat /etc/ssl/openssl.cnf 2>/dev/null; exit 1")));
    assert!(!blames(|| shell("cd /var/cache && cd /var/log; exit 1")));
    assert!(blames(|| after_much_work("cannot load the settings: No such file or directory")));
    assert!(blames(|| after_much_work("cannot load Cargo.toml")));
}

#[sim_io::test(seeds = 2)]
#[ignore = "the test below starts it"]
fn fails_after_some_output() -> Simulation {
    Simulation::new("talk")
        .workloads(2, |me| shell(&format!("echo from {}; sleep {0}; exit $(({0} - 1))", me.workload())))
}

#[test]
fn a_test_prints_its_log_on_request() {
    let run = |logs| run_test("errors::fails_after_some_output", &["--nocapture"], &[("SIM_LOGS", logs)]).1;
    expect_words(&run(""), &["\n  logs: SIM_LOGS=1 SIM_SEED="]);
    let exit = "n2   exit    sh (process 1000) exited with status 1";
    expect_words(&run("1"), &["n1   stdout  from 1", "n2   stdout  from 2", exit, "failure crash: "]);
    let with_calls = run("n2,calls");
    expect_words(&with_calls, &[r#"n2   call    [1000] write(1, "from 2\n", 7) = 7"#, exit]);
    assert!(!with_calls.contains("from 1"), "{with_calls}");
    expect_words(&run("n3"), &["invalid SIM_LOGS: unknown host `n3`", "n1, n2"]);
}

#[sim_io::test]
fn a_failure_names_the_refused_calls_of_its_node() {
    let fails_on = |node| {
        let simulation = Simulation::new("refused").workloads(2, move |me| {
            process(move || {
                (me.id.0 == 1).then(use_io_uring);
                thread::sleep(std::time::Duration::from_secs(1));
                if me.id.0 == node { Err("no ring") } else { Ok(()) }
            })
        });
        simulation.run_seed(1).findings.first().unwrap().evidence.contains("io_uring_setup")
    };
    assert_eq!([1, 2].map(fails_on), [true, false]);
}

#[sim_io::test]
fn files_of_proc_that_are_not_simulated_are_refusals() {
    const SCRIPT: &str =
        "cd /proc; ! cat zoneinfo self/wchan self/net/arp sys/vm/dirty_ratio nothing 9/stat self/fd/9";
    let report = alone(|| shell(SCRIPT)).run_seed(1);
    let mut refused: Vec<_> = report.coverage.refused_calls().map(|(name, _)| name).collect();
    refused.sort_unstable();
    assert_eq!(refused, ["/proc/PID/wchan", "/proc/net/arp", "/proc/sys/vm/dirty_ratio", "/proc/zoneinfo"]);
}

#[sim_io::test(seeds = 3)]
#[ignore = "the test below starts it"]
fn passes_with_refused_calls() -> Simulation {
    alone(|| process(use_io_uring))
}

#[sim_io::test]
#[ignore = "the test below starts it"]
fn passes_in_its_own_loop() {
    (1..=3).for_each(|seed| drop(alone(|| process(use_io_uring)).run_seed(seed)));
}

#[test]
fn a_passing_test_shows_refused_calls_although_its_output_is_captured() {
    for test in ["errors::passes_with_refused_calls", "errors::passes_in_its_own_loop"] {
        let (passes, text) = run_test(test, &[], &[]);
        assert!(passes, "{text}");
        expect_words(
            &text,
            &[&format!("{test}: warning: refused system calls (not simulated): io_uring_setup (3)")],
        );
    }
}

#[sim_io::test]
fn a_difference_in_a_node_process_has_the_causes_of_a_process() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let simulation =
        alone(|| shell(&format!("echo start {}; exit 1", STARTS.fetch_add(1, Ordering::Relaxed))));
    let report = confirm(&simulation, &simulation.timeline(1), simulation.run_seed(1));
    assert_eq!(report.findings.category(), Category::Nondeterministic);
    expect_words(
        &report.findings.first().unwrap().evidence,
        &["start 2", "start 3", "likely cause: a node process"],
    );
}
