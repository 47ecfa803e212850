//! Counts the failing seeds of a test, for `tests/async_bugs/rates`. It is a tool for work on the scheduler, and not for users.
//!
//! A search ends at its first failure, and explains it with hundreds of further runs. So searches cannot measure a rate.

use std::env;
use std::ops::Range;

use super::Forked;

const VARIABLE: &str = "SIM_RATE_OF_SEEDS";

/// `None` for a search.
#[expect(clippy::disallowed_methods, reason = "the variable is read before any run")]
pub(super) fn wanted_seeds() -> Option<Range<u64>> {
    let text = env::var(VARIABLE).ok().filter(|text| !text.is_empty())?;
    let seeds = text.split_once("..").and_then(|(first, end)| Some(first.parse().ok()?..end.parse().ok()?));
    Some(seeds.unwrap_or_else(|| panic!("invalid {VARIABLE} `{text}`: expected a range such as `1..601`")))
}

/// Runs all `seeds`, and fails the test with a list of those that are no pass.
pub(super) fn measure(forked: &Forked, seeds: Range<u64>) {
    let failing = Vec::from_iter(seeds.filter(|seed| forked.run_one(*seed).findings.first().is_some()));
    assert!(failing.is_empty(), "failing seeds: {failing:?}");
}
