//! The time limit, and the first failure of a search that is killed.
#![expect(clippy::disallowed_methods, reason = "the sequences must take real time")]

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use sim_calls::{Object, Search};

use crate::{kinds, report, run_test};

/// Each sequence takes 20 ms. With `fails`, the first call does.
fn slow(fails: bool) -> Search {
    Search::new(async move |object: &mut Object| {
        std::thread::sleep(Duration::from_millis(20));
        object.handle("it", ()).op("call", async move |(), _| assert!(!fails, "the call fails"));
    })
}

#[test]
#[ignore = "other tests run it"]
fn passes_for_ever() {
    Search::new(async |object| _ = object.handle("it", ()).op("call", async |(), _| ()))
        .sequences(u64::MAX)
        .run();
}

#[test]
fn a_pass_says_that_the_limit_has_ended_it() {
    let (passes, output) = run_test("long_searches::passes_for_ever", &[("SIM_SEARCH_TIME", "1")]);
    let (_, rest) = output.split_once("the time limit of 1 s has ended the search after ").expect(&output);
    let count = rest.split(' ').next().unwrap();
    // A machine can be too busy even for a hundred.
    assert_eq!(passes, count.len() > 2, "{output}");
    assert!(output.contains(&format!("\n{count} sequence")), "{output}");
}

#[test]
#[ignore = "`a_search_that_has_done_next_to_nothing_is_no_pass` runs it"]
fn has_no_time() {
    slow(false).time_limit(Duration::from_millis(1)).run();
}

#[test]
fn a_search_that_has_done_next_to_nothing_is_no_pass() {
    let (passes, output) = run_test("long_searches::has_no_time", &[]);
    assert!(!passes && output.contains("not a pass: the time limit of 0.001 s has ended"), "{output}");
}

#[test]
#[ignore = "`the_limit_ends_a_shrinking` runs it"]
fn has_no_time_to_shrink() {
    slow(true).time_limit(Duration::from_millis(1)).run();
}

#[test]
fn the_limit_ends_a_shrinking() {
    let (passes, output) = run_test("long_searches::has_no_time_to_shrink", &[]);
    assert!(!passes && output.contains("the time limit has ended the shrinking"), "{output}");
    assert!(kinds(&output)[0].starts_with("panic: ") && output.contains("call 1: it.call()"), "{output}");
}

#[test]
fn a_limit_of_zero_is_an_error() {
    assert!(report(slow(false).time_limit(Duration::ZERO)).starts_with("error: invalid time limit"));
}

#[test]
#[ignore = "`a_search_that_is_killed_has_told_its_first_failure` runs it"]
fn fails_slowly() {
    slow(true).run();
}

#[test]
fn a_search_that_is_killed_has_told_its_first_failure() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    // The harness captures the output of this test.
    command.args(["long_searches::fails_slowly", "--exact", "--ignored"]).env_remove("RUST_TEST_NOCAPTURE");
    command.env_remove("SIM_SEED").env_remove("SIM_SEEDS");
    let mut test = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();

    let lines = BufReader::new(test.stderr.take().unwrap()).lines().map(Result::unwrap);
    let output = Vec::from_iter(lines.take_while(|line| !line.contains("reproduce: SIM_SEED="))).join("\n");
    let is_running = test.try_wait().unwrap().is_none();
    test.kill().unwrap();
    test.wait().unwrap();

    assert!(is_running && output.contains("`long_searches::fails_slowly` has a first failure"), "{output}");
    assert!(output.contains("\nseed 1: panic: ") && output.contains("call 1: it.call()"), "{output}");
}
