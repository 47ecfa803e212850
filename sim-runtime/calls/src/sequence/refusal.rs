//! Tells from the `Debug` text of a result whether the object has refused its call.
//!
//! Results have any type, and need only `Debug`. A type of the user's would need a trait, which no declaration should have to implement.

use crate::panics::ON_PURPOSE;

/// The result within them decides.
const WRAPPERS: [&str; 4] = ["Ok(", "Some(", "Ready(", "("];

/// A name with one of these words is a refusal, as are `Err`, `Busy` and `QueueFull`.
const WORDS: [&str; 20] = [
    "None",
    "false",
    "Err",
    "Error",
    "Failed",
    "Refused",
    "Rejected",
    "Denied",
    "Busy",
    "Full",
    "Overloaded",
    "Unavailable",
    "Closed",
    "Closing",
    "Disconnected",
    "Shutdown",
    "Shutting",
    "Stopped",
    "Stopping",
    "Draining",
];

pub(super) fn is_refusal(result: &str) -> bool {
    let mut inner = result;
    while let Some(rest) = WRAPPERS.iter().find_map(|wrapper| inner.strip_prefix(wrapper)) {
        inner = rest;
    }

    let name = inner.split(|letter: char| !letter.is_alphanumeric()).next().unwrap_or_default();
    let has_word = |word: &&str| {
        name.match_indices(word).any(|(start, _)| !name[start + word.len()..].starts_with(char::is_lowercase))
    };
    result == ON_PURPOSE || WORDS.iter().any(has_word)
}

#[cfg(test)]
#[test]
fn the_innermost_name_decides() {
    for result in
        ["Err(\"closed\")", "None", "false", "Ok(Err(1))", "Some(None)", "(false, 1)", "QueueFull(2)", "Busy"]
    {
        assert!(is_refusal(result), "{result}");
    }
    for result in [
        "",
        "()",
        "Ok(())",
        "true",
        "0",
        "Some(token@1)",
        "\"Err\"",
        "Sent",
        "Errand",
        "Ok(Job { error: None })",
    ] {
        assert!(!is_refusal(result), "{result}");
    }
}
