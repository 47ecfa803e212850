//! The number of attempts that shows a race to be fixed.
//!
//! A race that has shown within `k` attempts is taken to show in one of `k`. If a wrong fix makes it `r` times as rare, `n` attempts
//! miss it with a probability of about `exp(-n / (r * k))`. That is 5 % for `n = 3 * r * k`. The offsets of the attempts spread evenly,
//! which finds a narrow window sooner than chance does.

use sim_io::simulation::attempts::Demand;
use sim_runtime::words::counted;

use super::stored;
use crate::plan::pairs::{FailedPair, Pairs};

/// The factor for a confidence of 95 %.
const EXPECTED_HITS: u32 = 3;
/// The usual `r`: a second check just before the write leaves about this part of a window.
const RARER: u32 = 10;
/// The first attempts have the likeliest offsets, so an earlier hit says little about the others.
const LEAST_WITHIN: u32 = 4;
/// So many attempts take most of a CPU minute in a large application. A rare race has a narrow window already, and gets a lower `r`.
const AFFORDABLE: u32 = 360;
const LEAST_RARER: u32 = 2;
/// A seed of release 89ce7dbb gave a pair at most so many attempts.
const WITHIN_IF_UNKNOWN: u32 = 24;
/// The number comes from a file.
const MOST_WITHIN: u32 = 10_000;
/// The attempts alone limit a run with one pair. Every reader of JSON keeps this number exact.
const ANY_CALLS: u64 = 1 << 50;

/// The `n` and the `r` for a race.
fn attempts_and_rarity(showed_within: Option<u32>) -> (u32, u32) {
    let within = showed_within.unwrap_or(WITHIN_IF_UNKNOWN).clamp(LEAST_WITHIN, MOST_WITHIN);
    let unchanged = EXPECTED_HITS * within;
    let attempts = (unchanged * RARER).min(AFFORDABLE).max(unchanged * LEAST_RARER);
    (attempts, attempts / unchanged)
}

/// The plan that looks only for the failure with this `shape`, which has just taken so many `tries`.
pub(super) fn narrowed(plan: &Pairs, pair: FailedPair, shape: &str, tries: u32) -> Pairs {
    let showed_within = plan.showed_within.max(Some(tries.max(1)));
    let (attempts, _) = attempts_and_rarity(showed_within);
    Pairs { only: Some(shape.to_owned()), showed_within, failed: Some(pair), ..with_attempts(plan, attempts) }
}

/// The only pair that `plan` sends, or `None` if it has all.
pub(super) fn failed_pair(plan: &Pairs) -> Option<FailedPair> {
    let kind = plan.only.as_ref()?;
    Some(plan.failed.clone().unwrap_or_else(|| stored::failed_pair(kind)))
}

/// Whether the attempt with this `number` checks a fix, since the failure has needed fewer.
pub(super) fn is_beyond_failure(plan: &Pairs, number: u32) -> bool {
    plan.only.is_some() && number >= plan.showed_within.unwrap_or(0).max(LEAST_WITHIN)
}

pub fn with_attempts(plan: &Pairs, tries: u32) -> Pairs {
    Pairs { tries, calls: ANY_CALLS, ..plan.clone() }
}

/// `None` if `plan` has all pairs.
pub fn demand(plan: &Pairs) -> Option<Demand> {
    plan.only.as_ref()?;
    let (attempts, rarer) = attempts_and_rarity(plan.showed_within);
    let seen = match plan.showed_within {
        Some(within) => format!("the failure showed within {}", counted(within.into(), "attempt")),
        None => format!(
            "the file does not say how often the failure showed, so 1 in {WITHIN_IF_UNKNOWN} is assumed"
        ),
    };

    let reason = format!("{seen}, and so many find one that is {rarer} times as rare in 95 % of checks");
    Some(Demand { attempts: attempts.into(), reason })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rarer_race_needs_more_attempts() {
        let needed = [Some(0), Some(4), Some(9), None, Some(100), Some(u32::MAX)].map(attempts_and_rarity);
        assert_eq!(needed, [(120, 10), (120, 10), (270, 10), (360, 5), (600, 2), (60_000, 2)]);
    }
}
