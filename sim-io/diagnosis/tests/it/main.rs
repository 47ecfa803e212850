//! The integration tests of this crate, as one executable. Their programs know nothing of it, and only link it.

mod migrations;
mod transactions;

use sim_diagnosis as _;

/// Whatever the lines and columns of the story are.
fn assert_says(story: &str, parts: &[&str]) {
    let words = story.replace('│', "").split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is missing in:\n{story}");
    }
}
