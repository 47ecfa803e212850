//! Signals: the first one ends a command with its results, the second one at once.

#![expect(clippy::disallowed_methods, reason = "a command line deals with real files and real time")]

use std::process::{self, Child, Command, Stdio};
use std::{env, fs};

use test_support::{quick_or_full, signals};

use crate::common::{command, folder, let_work, stdout, text};

/// The CPU time after which a command has its handlers, and is in the middle of its seeds.
const UNDER_WAY_MS: u64 = quick_or_full(250, 1_000);

/// Starts a command, and sends it a signal when it has worked for `cpu_ms`.
fn signalled(mut command: Command, cpu_ms: u64, signal: &str) -> Child {
    let child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
    let_work(&child, cpu_ms);
    send(signal, &child);
    child
}

fn send(signal: &str, to: &Child) {
    let sent = Command::new("kill").args([signal, &to.id().to_string()]).status();
    assert!(sent.expect("kill exists").success());
}

#[test]
fn every_signal_that_ends_a_campaign_leaves_its_results() {
    let folder = folder(&format!("signals-{}", process::id()));
    for signal in ["-INT", "-TERM", "-HUP"] {
        let file = folder.join(signal);
        // The limit ends a campaign that misses the signal.
        let args = ["campaign", "--seeds", "1000000", "--time", "60s", "--json", text(&file)];
        let campaign = command(&args);
        let output = signalled(campaign, UNDER_WAY_MS, signal).wait_with_output().expect("it ends");
        let told = stdout(&output);
        assert_eq!(output.status.code(), Some(3), "{signal}: {told}");
        assert!(
            told.contains("interrupted: ") && told.contains(" of 1,000,000 seeds run"),
            "{signal}: {told}"
        );
        let result: serde_json::Value =
            serde_json::from_slice(&fs::read(&file).expect("it was written")).expect("it is JSON");
        assert_eq!(result["stopped"], "interrupt", "{signal}");
    }
    fs::remove_dir_all(folder).expect("it is there");
}

#[test]
fn the_test_above_passes_under_nohup_and_in_the_background() {
    let mut test = Command::new(env::current_exe().expect("this executable"));
    test.args(["signals::every_signal_that_ends_a_campaign_leaves_its_results", "--exact"]);
    let output = signals::ignore_and_block(&mut test).output().expect("it starts");
    assert!(stdout(&output).contains("ok. 1 passed"), "{}", stdout(&output));
}

/// One run is made to take long, so that it is still in progress at the second signal.
#[test]
fn a_second_signal_ends_the_process_at_once() {
    let long =
        ["campaign", "--seeds", "2", "--jobs", "1", "--profile", "reference", "--duration-ms", "3600000"];
    // `timeout` repeats its signal, which counts once.
    for (first, statuses) in [("INT", &[130, 143][..]), ("TERM", &[3])] {
        let mut child = command(&long).stdout(Stdio::null()).spawn().expect("it starts");
        let_work(&child, UNDER_WAY_MS);
        let both = format!("kill -{first} {0}; kill -TERM {0}", child.id());
        assert!(Command::new("sh").args(["-c", &both]).status().expect("it starts").success());
        let status = child.wait().expect("it ends");
        assert!(status.code().is_some_and(|code| statuses.contains(&code)), "{first}: {status}");
    }
}

#[test]
fn nohup_keeps_a_campaign_running_when_the_terminal_is_closed() {
    let mut nohup = signals::command("nohup");
    nohup.stdin(Stdio::null());
    nohup.args([env!("CARGO_BIN_EXE_raft-sim"), "campaign", "--seeds", "1000000", "--time", "3s"]);
    nohup.args(["--jobs", "1"]);
    let output = signalled(nohup, UNDER_WAY_MS, "-HUP").wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
    assert!(stdout(&output).contains("time limit reached: "), "{}", stdout(&output));
}

#[test]
fn a_signal_during_a_campaign_prevents_shrinking() {
    let folder = folder("signal-shrink");
    let args =
        ["campaign", "--seeds", "1000000", "--mutant", "kv_no_dedup", "--shrink", "--corpus", text(&folder)];
    // A seed must have failed by then.
    let output = signalled(command(&args), 1_000, "-TERM").wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    let names = fs::read_dir(&folder).expect("it is there").map(|entry| entry.expect("readable").file_name());
    let names: Vec<_> = names.map(|name| name.to_string_lossy().into_owned()).collect();
    assert!(!names.is_empty() && !names.iter().any(|name| name.contains("shrunk")), "{names:?}");
}

#[test]
fn an_interrupted_check_of_determinism_reports_its_progress() {
    let args = ["check-determinism", "--seeds", "100000", "--profile", "reference"];
    let output = signalled(command(&args), UNDER_WAY_MS, "-TERM").wait_with_output().expect("it ends");
    let told = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{told}");
    assert!(told.contains("interrupted: ") && told.contains(" of 100000 seeds checked"), "{told}");
}

#[test]
fn an_abort_names_the_seeds_in_flight_and_ends_the_process() {
    let child = command(&["campaign", "--seeds", "1000000"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let_work(&child, UNDER_WAY_MS);
    send("-ABRT", &child);
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), None, "a signal ended it");
    let error = String::from_utf8_lossy(&output.stderr);
    let seeds = error.split("seeds in flight:").nth(1).expect("they are named");
    assert!(seeds.split_whitespace().next().is_some_and(|seed| seed.parse::<u64>().is_ok()), "{error}");
}
