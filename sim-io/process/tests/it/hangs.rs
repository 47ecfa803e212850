//! Node processes that compute for ever: they are named with their stack, and end with the simulation.

use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

use sim_io::simulation::Simulation;
use sim_process::{exec, process};

#[inline(never)]
fn spin_for_ever() {
    loop {
        std::hint::spin_loop();
    }
}

#[sim_io::test(seeds = 1)]
#[ignore = "it never ends: the test below starts it"]
fn spins() -> Simulation {
    Simulation::new("spins").processes(1, |_| process(spin_for_ever))
}

#[test]
fn the_stack_of_a_spinning_process_is_told() {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["hangs::spins", "--exact", "--ignored", "--nocapture"]).env("SIM_HUNG_AFTER", "1");
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    assert!(text.contains("seed 1: hung") && text.contains("spin_for_ever"), "{text}");
}

/// The last argument of a program that never ends.
const MARK: &str = "MARK_OF_BUSY_PROGRAM";

#[expect(clippy::disallowed_methods, reason = "another process sets it")]
fn mark() -> String {
    env::var(MARK).expect("the test below sets it")
}

#[sim_io::test(seeds = 1)]
#[ignore = "it never ends: the test below starts it"]
fn is_busy() -> Simulation {
    let script = ["-c", "while :; do :; done", &mark()].map(str::to_owned);
    Simulation::new("busy").processes(1, move |_| exec(Command::new("sh").args(&script)))
}

/// Whether a process has `mark` as its last argument.
fn runs(mark: &str) -> bool {
    let processes = fs::read_dir("/proc").expect("there are processes").flatten();
    let mut commands =
        processes.filter_map(|process| fs::read_to_string(process.path().join("cmdline")).ok());
    commands.any(|command| command.starts_with("sh") && command.trim_end_matches('\0').ends_with(mark))
}

/// Whether that happens within ten seconds.
#[expect(clippy::disallowed_methods, reason = "the processes are real")]
fn soon(happens: impl Fn() -> bool) -> bool {
    (0..400).any(|_| {
        thread::sleep(Duration::from_millis(25));
        happens()
    })
}

#[test]
fn a_busy_program_ends_with_the_simulation() {
    let mark = format!("busy-{}", std::process::id());
    let mut command = Command::new(env::current_exe().expect("tests have a path"));
    command.args(["hangs::is_busy", "--exact", "--ignored"]).env(MARK, &mark).stdout(Stdio::null());
    let mut simulation = command.spawn().expect("tests can be started");
    let has_begun = soon(|| runs(&mark));
    simulation.kill().expect("it runs");
    assert!(has_begun && simulation.wait().is_ok());
    assert!(soon(|| !runs(&mark)), "the program is still there");
}
