//! Arguments that say how much to run: ranges of seeds, and durations.
//!
//! `200` is 1 to 200; `5..9` is 5, 6, 7, 8 (half open, as in Rust).

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use crate::shard::Shard;

/// A range of seeds that is not empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Seeds(Range<u64>);

/// An invalid range of seeds.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SeedsError {
    /// Not a whole number, or too large a one.
    #[error("expected a whole number below 2^63, found `{0}`")]
    Number(String),
    /// An empty range.
    #[error("the end must be greater than the start")]
    Empty,
    /// A count of 0.
    #[error("must be greater than zero")]
    Zero,
}

/// Upper limit of seeds and counts.
const LIMIT: u64 = 1 << 63;

impl Seeds {
    /// The number of seeds.
    pub fn count(&self) -> u64 {
        self.0.end - self.0.start
    }

    /// `seed 1`, or `seeds 1 to 2000`.
    pub(crate) fn in_words(&self) -> String {
        let (first, last) = (self.0.start, self.0.end - 1);
        if first == last { format!("seed {first}") } else { format!("seeds {first} to {last}") }
    }

    /// The seeds, in order or in reverse.
    pub fn iter(&self, reverse: bool) -> Box<dyn Iterator<Item = u64> + Send> {
        if reverse { Box::new(self.0.clone().rev()) } else { Box::new(self.0.clone()) }
    }

    /// The seeds of a shard, without the first `skipped`. The direction does not change which seeds a shard has.
    pub(crate) fn of_shard(
        &self,
        shard: Shard,
        reverse: bool,
        skipped: u64,
    ) -> impl Iterator<Item = u64> + use<> {
        let (start, share) = (self.0.start, shard.share(self.count()));
        let places = (skipped..share).map(move |place| if reverse { share - 1 - place } else { place });
        places.map(move |place| start + (shard.number - 1) + place * shard.of)
    }

    /// The same, but with the `first` seeds before the lower ones, if the shard has them and ascends.
    pub(crate) fn beginning_with(
        &self,
        first: &[u64],
        shard: Shard,
        reverse: bool,
        skipped: u64,
    ) -> impl Iterator<Item = u64> + use<> {
        let is_early = |seed: &u64| !reverse && first.iter().any(|first| seed <= first);
        let mut early = Vec::from_iter(self.of_shard(shard, reverse, 0).take_while(is_early));
        early.sort_by_key(|seed| first.iter().position(|first| first == seed).unwrap_or(first.len()));

        let later = self.of_shard(shard, reverse, skipped.max(early.len() as u64));
        early.into_iter().skip(skipped as usize).chain(later)
    }
}

fn number(text: &str) -> Result<u64, SeedsError> {
    let parsed = text.trim().replace('_', "").parse::<u64>();
    parsed.ok().filter(|n| *n < LIMIT).ok_or_else(|| SeedsError::Number(text.to_owned()))
}

impl FromStr for Seeds {
    type Err = SeedsError;

    fn from_str(text: &str) -> Result<Self, SeedsError> {
        match text.split_once("..") {
            Some((start, end)) => {
                let (start, end) = (number(start)?, number(end)?);
                if start < end { Ok(Self(start..end)) } else { Err(SeedsError::Empty) }
            }
            None => match number(text)? {
                0 => Err(SeedsError::Zero),
                count => Ok(Self(1..count + 1)),
            },
        }
    }
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.0.start, self.0.end)
    }
}

/// A duration such as `10m`, `1.5s`, `1h30m` or `500ms`.
///
/// # Errors
/// A message that says what is expected.
pub fn duration(text: &str) -> Result<Duration, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| "expected a number and a unit (ms, s, m, h), for example 10m")?;
    // Timelines and results count in milliseconds.
    match u64::try_from(duration.as_millis()) {
        _ if duration.is_zero() => Err("must be greater than zero".to_owned()),
        Ok(0) => Err("must be at least 1ms".to_owned()),
        Ok(_) => Ok(duration),
        Err(_) => Err("must be less than 2^64 ms".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(text: &str) -> Vec<u64> {
        text.parse::<Seeds>().expect("seeds").iter(false).collect()
    }

    #[test]
    fn a_first_seed_moves_to_the_front_also_for_a_campaign_that_is_resumed() {
        let order = |text: &str, reverse, skipped| {
            let seeds: Seeds = text.parse().expect("seeds");
            Vec::from_iter(seeds.beginning_with(&[6, 3], Shard::WHOLE, reverse, skipped))
        };
        for skipped in 0..=5 {
            assert_eq!(order("5", false, skipped as u64), [3, 1, 2, 4, 5][skipped..]);
        }
        assert_eq!(order("7", false, 0), [6, 3, 1, 2, 4, 5, 7]);
        assert_eq!(order("2", false, 0), [1, 2]);
        assert_eq!(order("4", true, 0), [4, 3, 2, 1]);
    }

    #[test]
    fn a_duration_is_at_least_a_millisecond_and_has_a_unit() {
        for (text, ms) in [("500ms", 500), ("90s", 90_000), ("1.5s", 1_500), ("1h30m", 5_400_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "10", "0", "0s", "1us", "-1s", "18446744073709551615s"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_count_starts_at_one_and_a_range_is_half_open() {
        assert_eq!(all("3"), [1, 2, 3]);
        assert_eq!(all("5..8"), [5, 6, 7]);
        assert_eq!(all("0..1"), [0]);
        assert_eq!("5..8".parse::<Seeds>().expect("seeds").iter(true).collect::<Vec<_>>(), [7, 6, 5]);
    }

    #[test]
    fn nonsense_is_refused_with_a_reason() {
        assert_eq!("0".parse::<Seeds>(), Err(SeedsError::Zero));
        assert_eq!("5..3".parse::<Seeds>(), Err(SeedsError::Empty));
        assert_eq!("5..5".parse::<Seeds>(), Err(SeedsError::Empty));
        for text in
            ["", "x", "-1", "1.5", "..", "1..", "1...3", "99999999999999999999", "1..18446744073709551615"]
        {
            assert!(matches!(text.parse::<Seeds>(), Err(SeedsError::Number(_))), "{text}");
        }
    }
}
