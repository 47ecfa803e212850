//! Asserts the faults of stores.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_tokio::stores::Store;

const MOST_CALLS: usize = 6;

/// With default settings, `store` has a failure whose kind contains `kind`, in a story of at most six calls. Returns that story.
#[track_caller]
pub fn expect_fault<S: 'static>(store: Store<S>, kind: &str) -> String {
    let payload = catch_unwind(AssertUnwindSafe(|| store.run())).expect_err("the store must not pass");
    let report: Box<String> = payload.downcast().expect("a report is text");

    let has_kind = |story: &&str| {
        story.lines().next().is_some_and(|line| line.starts_with("seed ") && line.contains(kind))
    };
    let calls = |story: &&str| story.lines().filter(|line| line.starts_with("    call ")).count();
    let story = report.split("\n\n").filter(has_kind).min_by_key(calls);
    let story = story.unwrap_or_else(|| panic!("expected a failure `{kind}`"));
    assert!(calls(&story) <= MOST_CALLS, "the story is too long:\n{story}");
    story.to_owned()
}
