//! Refused calls and runs that differ, in the results of the commands.
#![allow(clippy::disallowed_methods, reason = "the commands run in real processes")]

mod at_once;
mod baseline;
mod certainty;
mod fixes;
mod inputs;
mod known;
mod layers;
mod logs;
mod replaying;
mod reports;
mod sweep;
mod shards;
mod tutorial;
mod waivers;

use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::Simulation;
use sim_runtime::Handle;
use tempfile::{TempDir, tempdir};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    #[arg(long)]
    fails_once: bool,
}

fn simulation(&Flags { fails_once }: &Flags) -> Simulation {
    static RUNS: AtomicU64 = AtomicU64::new(0);
    Simulation::new("service").workloads(1, move |_| async move {
        ["bpf", "io_uring_setup", "io_uring_setup"]
            .into_iter()
            .for_each(|call| Handle::current().refuse_call(call));
        assert!(!fails_once || RUNS.fetch_add(1, Ordering::Relaxed) > 0, "the cache is cold");
    })
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() -> std::process::ExitCode {
    let (line, program) = (env::var("COMMAND_LINE").unwrap(), Program::new(simulation));
    let arguments = line.split(' ').map(Into::into);
    sim_cli::internal::run_alone(&program, &Vec::from_iter(arguments))
}

/// The output of a command, and the JSON that it writes to `file`.
fn run(folder: &TempDir, line: &str, file: &str) -> (String, Value) {
    let output = Command::new(env::current_exe().unwrap())
        .args(["command_line", "--exact", "--ignored"])
        .env("COMMAND_LINE", format!("service {line} --json {file}"))
        .current_dir(folder)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let json = serde_json::from_slice(&fs::read(folder.path().join(file)).expect(&text)).unwrap();
    (text, json)
}

#[test]
fn refused_calls_are_in_every_result() {
    let folder = tempdir().unwrap();
    for (line, file, runs) in [
        ("campaign --seeds 5 --shard 1/2 --summary summary.md", "1.json", 3),
        ("campaign --seeds 5 --shard 2/2 --quiet", "2.json", 2),
        ("merge 1.json 2.json", "all.json", 5),
        ("replay 1", "one.json", 1),
    ] {
        let (text, json) = run(&folder, line, file);
        assert!(text.contains(&format!("io_uring_setup ({}), bpf ({runs})", 2 * runs)), "{line}: {text}");
        assert_eq!(json["refused_calls"], json!({ "bpf": runs, "io_uring_setup": 2 * runs }), "{line}");
    }
    let summary = fs::read_to_string(folder.path().join("summary.md")).unwrap();
    assert!(
        summary.contains("no failure in 3 runs; 9 system calls refused") && summary.contains("bpf (3)"),
        "{summary}"
    );
}

#[test]
fn a_failure_that_does_not_repeat_is_reported_as_such() {
    let folder = tempdir().unwrap();
    for (line, verdict) in [("campaign --seeds 3", "/failures/0/verdict"), ("replay 1", "/verdict")] {
        let (text, json) = run(&folder, &format!("{line} --fails-once"), "result.json");
        assert_eq!(json.pointer(verdict), Some(&json!("nondeterministic")), "{text}");
        assert!(
            text.contains("the cache is cold") && text.contains("\n      likely cause: a static"),
            "{text}"
        );
    }
}
