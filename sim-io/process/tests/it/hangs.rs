//! Node processes that compute for ever: they are named with their stack, and end with the simulation.

use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs, thread};

use sim_io::simulation::Simulation;
use sim_io::{Category, Scenario};
use sim_process::{exec, process};
use sim_runner::campaign::{self, Settings};
use sim_runtime::Handle;

use crate::errors::{alone, run_test, shell};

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

/// The verdicts of seeds 1 to 6, where seed 2 hangs.
fn expect_one_hang(simulation: Simulation, words: &str) {
    let settings = Settings { jobs: 2, hung_after: Duration::from_secs(2), ..Settings::default() };
    let summary = campaign::run(&Arc::new(simulation), 1..=6, &settings, |_, _| {});
    let [hung] = &summary.failures[..] else { panic!("{:?}", summary.failures) };
    assert_eq!((summary.runs, hung.seed, hung.first.category), (6, 2, Category::Hung));
    assert!(hung.first.evidence.contains(words), "{}", hung.first.evidence);
}

#[sim_io::test]
#[ignore = "slow"]
fn slow_a_campaign_goes_on_after_a_process_that_hangs() {
    let script = || format!("while [ {} = 2 ]; do i=$((i + 1)); done | cat", Handle::current().seed());
    expect_one_hang(alone(move || shell(&script())), "(sh)\nat offset 0x");
}

#[sim_io::test]
fn threads_that_spin_and_contend_for_a_lock_hang() {
    let simulation = Simulation::new("contention").workloads(1, |_| {
        let is_done = Mutex::new(Handle::current().seed() != 2);
        process(move || {
            let spin = || while !*is_done.lock().unwrap() {};
            thread::scope(|scope| drop([scope.spawn(spin), scope.spawn(spin)]));
        })
    });
    expect_one_hang(simulation, "only threads that spin and contend for a lock");
}

#[sim_io::test]
#[expect(clippy::disallowed_methods, reason = "the sleep of a process is simulated")]
fn threads_that_contend_for_a_lock_until_a_third_acts_do_not_hang() {
    let simulation = Simulation::new("contention").workloads(1, |_| {
        let is_done = Mutex::new(false);
        process(move || {
            let spin = || while !*is_done.lock().unwrap() {};
            thread::scope(|scope| {
                scope.spawn(spin);
                scope.spawn(spin);
                thread::sleep(Duration::from_micros(100));
                *is_done.lock().unwrap() = true;
            });
        })
    });
    assert_eq!(simulation.run_seed(1).findings.category(), Category::Pass);
}

#[sim_io::test]
fn processes_can_be_started_after_a_task_that_hangs() {
    let simulation = Simulation::new("mixed").processes(1, |_| process(|| ())).workloads(1, |_| async {
        while Handle::current().seed() == 2 {
            thread::park();
        }
    });
    expect_one_hang(simulation, "a task never yields");
}

#[sim_io::test]
#[ignore = "the test below starts it"]
fn hangs_in_a_loop_over_seeds() {
    let report = alone(|| shell("while :; do i=$((i + 1)); done")).run_seed(1);
    assert_eq!(report.findings.category(), Category::Hung);
    let only_logs = || loop {
        tracing::info!("retries")
    };
    assert_eq!(alone(move || process::<()>(only_logs)).run_seed(1).findings.category(), Category::Hung);
}

#[test]
fn a_single_run_returns_when_its_process_hangs() {
    let (passes, text) = run_test("hangs::hangs_in_a_loop_over_seeds", &[], &[("SIM_HUNG_AFTER", "1")]);
    assert!(passes, "{text}");
}
