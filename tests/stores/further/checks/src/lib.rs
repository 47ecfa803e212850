//! Asserts the faults of stores, with the simulator and without it.

pub mod real;

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_tokio::stores::Store;

/// The report of `story`, whose steps are separated by semicolons, contains `text`. Its calls need no numbers.
#[track_caller]
pub fn expect_fault<S: 'static>(store: Store<S>, story: &str, text: &str) {
    let mut numbers = 1..;
    let line = |step: &str| match step.starts_with("store.") {
        true => format!("call {}: {step}\n", numbers.next().unwrap()),
        false => format!("{step}\n"),
    };
    let store = store.replay(&String::from_iter(story.split("; ").map(line)));

    let payload = catch_unwind(AssertUnwindSafe(|| store.run())).expect_err("the story must fail");
    let report: Box<String> = payload.downcast().expect("a report is text");
    assert!(report.contains(text), "expected `{text}`");
}
