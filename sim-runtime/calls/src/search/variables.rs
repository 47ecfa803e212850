//! The environment variables of a search. Those that the simulator's tests read too have the same meaning. An empty one is not set.

use std::env;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use crate::text::excerpt;

/// A whole sequence takes less than a millisecond, so a poll is hung much sooner than a run of the simulator.
pub(super) const HUNG_AFTER: Duration = Duration::from_secs(3);

const SECONDS: &str = "a number of seconds without a unit, 1 or more";

pub(super) struct Variables {
    pub(super) seed: Option<u64>,
    pub(super) seeds: Option<RangeInclusive<u64>>,
    pub(super) hung_after: Duration,
    pub(super) search_time: Option<Duration>,
    pub(super) summary: Option<PathBuf>,
}

impl Variables {
    pub(super) fn read() -> Result<Self, String> {
        let seconds = |text: &str| text.parse().ok().filter(|seconds| *seconds > 0).map(Duration::from_secs);
        Ok(Self {
            seed: read("SIM_SEED", "a whole number", |text| text.parse().ok())?,
            seeds: read(
                "SIM_SEEDS",
                "a whole number, 1 or more, or a range such as `100..200` whose end is above its start",
                seeds,
            )?,
            hung_after: read("SIM_HUNG_AFTER", SECONDS, seconds)?.unwrap_or(HUNG_AFTER),
            search_time: read("SIM_SEARCH_TIME", SECONDS, seconds)?,
            summary: env::var_os("SIM_SUMMARY").filter(|file| !file.is_empty()).map(PathBuf::from),
        })
    }
}

fn seeds(text: &str) -> Option<RangeInclusive<u64>> {
    let seeds = match text.split_once("..") {
        Some((first, end)) => first.parse().ok()?..=end.parse::<u64>().ok()?.checked_sub(1)?,
        None => 1..=text.parse().ok()?,
    };
    if seeds.is_empty() { None } else { Some(seeds) }
}

fn read<T>(name: &str, expected: &str, parse: fn(&str) -> Option<T>) -> Result<Option<T>, String> {
    let Some(text) = env::var_os(name).filter(|text| !text.is_empty()) else { return Ok(None) };
    let text = text.to_string_lossy();
    parse(&text)
        .map(Some)
        .ok_or_else(|| format!("invalid {name} `{}`: expected {expected}", excerpt(&text, 100)))
}
