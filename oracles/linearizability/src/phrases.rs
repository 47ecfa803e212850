//! The phrases of an explanation that the crate `histories` changes afterwards.
//!
//! Invariant: an explanation is only a string, so each phrase is written and found by this file alone.

use std::fmt::Display;

/// Precedes the number of an operation.
pub(crate) const OPERATION: char = '#';

/// Returns `text` with another number for each operation for which `number` has one.
pub fn renumbered(text: &str, number: &dyn Fn(usize) -> Option<u64>) -> String {
    let mut parts = text.split(OPERATION);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_digit());
        result += &match part[..part.len() - rest.len()].parse().ok().and_then(number) {
            Some(number) => format!("{OPERATION}{number}{rest}"),
            None => format!("{OPERATION}{part}"),
        };
    }
    result
}

pub(crate) fn never_written(value: &dyn Display) -> String {
    format!("No operation writes {value}.")
}

/// Corrects `explanation` for a `value` that was written to another key.
pub fn never_written_to_key(explanation: &str, value: &str) -> String {
    explanation.replace(&never_written(&value), &format!("No operation writes {value} to this key."))
}
