//! `SIM_DEBUG` in a test whose node is a closure.

use std::process::Command;
use std::time::Duration;

use sim_io::Simulation;
use sim_process::process;

fn writes_and_aborts() {
    std::fs::write("state", "written\n").unwrap();
    std::thread::sleep(Duration::from_secs(1));
    std::process::abort();
}

#[sim_io::test(seeds = 1)]
#[ignore = "it fails; the test below runs it"]
fn subject() -> Simulation {
    Simulation::new("subject").processes(1, |_| process(writes_and_aborts)).duration(Duration::from_secs(2))
}

#[test]
fn the_variable_debugs_the_seed_of_a_test() {
    let ended = "SIM_DEBUG has ended the run";
    for (seed, options, expected) in [
        ("1", "--host n1 --at 500ms -- cat state", &["stopped at ", "written\n", ended][..]),
        ("1", "--stacks", &["dies of SIGABRT", "writes_and_aborts", ended]),
        ("1", "--at 5", &["invalid SIM_DEBUG: expected a time"]),
        ("", "--stacks", &["SIM_DEBUG needs SIM_SEED"]),
    ] {
        let mut test = Command::new(std::env::current_exe().unwrap());
        test.args(["tests::variable::subject", "--exact", "--ignored", "--nocapture"]);
        let output = test.env("SIM_SEED", seed).env("SIM_DEBUG", options).output().unwrap();
        let text = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
        assert!(
            !output.status.success() && expected.iter().all(|part| text.contains(part)),
            "{options}: {text}"
        );
    }
}
