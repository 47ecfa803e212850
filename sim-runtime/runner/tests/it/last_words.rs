//! Simulated code that ends the process: the process fails, and says which seed, node and task did it.
//!
//! Each case runs in a process of its own, where the test harness captures the output.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::process::Command;
use std::time::Duration;

use sim_runner::isolation::isolated;
use sim_runtime::time::sleep;
use sim_runtime::{Options, task};

/// Runs `end` in a task of a node, under seed 4711.
fn run_on_a_node(end: fn()) {
    isolated(|context| {
        let mut world = context.world(4711, Options::default());
        let handle = world.handle();
        let node = handle.add_node("server", move || async move {
            task("worker").spawn(async move { end() }).await.expect("it returns");
        });
        handle.boot(node);
        world.run(sleep(Duration::from_millis(5)));
    });
}

/// Which case a process of its own is for.
const CASE: &str = "SIM_TEST_LAST_WORDS";

#[test]
#[ignore = "it ends the process: the tests below start it"]
#[expect(clippy::disallowed_methods, reason = "the parent's word")]
fn ends_the_process_where_it_is_asked_to() {
    match std::env::var(CASE).as_deref() {
        Ok("exit") => run_on_a_node(|| std::process::exit(0)),
        Ok("abort") => run_on_a_node(|| std::process::abort()),
        Ok("second panic") => run_on_a_node(|| {
            let _second = PanicsInDrop;
            panic!("the first panic");
        }),
        Ok("stack overflow") => run_on_a_node(|| recurse(&mut 0)),
        other => panic!("unknown case {other:?}"),
    }
}

struct PanicsInDrop;

impl Drop for PanicsInDrop {
    fn drop(&mut self) {
        panic!("the second panic");
    }
}

#[expect(unconditional_recursion, reason = "it overflows the stack")]
fn recurse(depth: &mut u64) {
    let mut deeper = *depth + 1;
    recurse(std::hint::black_box(&mut deeper));
    *depth = deeper;
}

/// What the process of a case says on its standard error, once it has failed.
fn last_words_of(case: &str) -> String {
    let test = std::env::current_exe().expect("the test's own path");
    let output = Command::new(test)
        .args(["--exact", "last_words::ends_the_process_where_it_is_asked_to", "--ignored"])
        .env(CASE, case)
        .output()
        .expect("the test can start itself");
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success(), "{case} passes: {text}");
    for part in ["seed 4711", "worker of n1", "thread `last_words::ends_the_process_where_it_is_asked_to`"] {
        assert!(text.contains(part), "no {part:?} of {case}: {text}");
    }
    assert_eq!(text.matches("reproduce: ").count(), 1, "{text}");
    text
}

#[test]
fn a_call_that_ends_the_process_is_named_with_its_line() {
    for function in ["exit", "abort"] {
        let text = last_words_of(function);
        assert!(text.contains(&format!("`{function}`")), "{text}");
        assert!(text.contains("at sim-runtime/runner/tests/it/last_words.rs:"), "{text}");
    }
}

#[test]
fn a_panic_during_another_names_both() {
    let text = last_words_of("second panic");
    for message in ["the first panic", "the second panic"] {
        let line = text.lines().find(|line| line.contains(message));
        assert!(line.is_some_and(|line| line.contains("tests/it/last_words.rs:")), "{text}");
    }
}

#[test]
fn a_stack_overflow_names_the_seed() {
    assert!(last_words_of("stack overflow").contains("overflowed its stack"));
}
